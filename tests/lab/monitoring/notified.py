#!/usr/bin/env python3
"""Notifications on three bootstrapped machines. The test stands in for the timer, and a script for sendmail:
install/unattended.py has the real ones.

usage: notified.py BINDIR DIRECTORY [PART]

Without PART:  a server dies and returns: one mail each, and a program's input; a refused address; a reboot; a sendmail that fails
PART instead:  page     docs/how-to/get-notified.md, with the webhook; bad addresses and programs; a member; a drill; leave
               faults   a site that is cut off and reboots; a dead disk whose site dies; reminders; a hostile file name; a removed voter that boots
"""

import email
import email.policy
import json
import os
import shlex
import sys

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.install import cities as world
from lab.install.bootstrapped import FAILED, FOURTH
from lab.install.cities import expect
from lab.install.page_reader import IMAGES, Reader
from lab.install.without_systemd import START
from cluster import wait_for

SENDMAIL = """#!/bin/sh
[ ! -e /run/no-mail ] || { echo "the relay is away" >&2; exit 75; }
[ ! -e "/run/refuse-$3" ] || { echo "no such user" >&2; exit 67; }
echo "$*" >/run/arguments
{ cat; printf '\\0'; } >>"/run/mails$([ "$3" != root ] || echo -root)"
"""
HOOK = """
import http.server
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open("/run/posted", "ab") as f:
            f.write(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(204)
        self.end_headers()
server = http.server.HTTPServer(("127.0.0.1", 8080), Hook)
open("/run/posted", "w").close()
server.serve_forever()
"""
DEAF = """
import os, signal, socket
os.umask(0)
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("/run/distcloud-fault.socket")
open("/run/deaf", "w").close()
signal.pause()
"""
PROGRAMS = "/etc/distcloud/notify.d"
PATIENT = "60s"     # where there is a leader, a slow answer must not count as none
NO, USAGE = (1,), (64,)


def begin(cities):
    reader = Reader(cities, "get-notified")
    hosts = reader.cluster()
    for host in hosts:
        host.write("/usr/local/sbin/sendmail", SENDMAIL, 0o755)
        host.run(": >/run/mails; : >/run/mails-root")
    return reader, hosts


def look(hosts, timeout="3s"):
    return [host.json(f"--timeout {timeout} notify run") for host in hosts]


def mails(host, words, box="mails"):
    """Those with a line that begins so."""
    found = [email.message_from_bytes(text.encode(), policy=email.policy.default)
             for text in host.run(f"cat /run/{box}").split("\0")[:-1]]
    return [mail for mail in found if f"\n{words}" in f"\n{mail.get_content()}"]


def until_mailed(hosts, by, words, timeout="3s"):
    return wait_for(f"{by.name} to mail '{words}'", lambda: look(hosts, timeout) and mails(by, words), 120, 0.1)[0]


def until_settled(hosts, text, is_open):
    """Each has judged that problem, and has no mail about it left. Others, which a busy machine causes, may wait for
    minutes until it is a voter's turn."""
    def settled(host):
        state = json.loads(host.run("cat /run/distcloud-notify/*.json"))
        return (any(p["text"] == text and p.get("open") for p in state["problems"].values()) == is_open and
                all(e["text"] != text for e in state["ways"]["/mail"]["events"].values()))
    for host in hosts:
        wait_for(f"{host.name} to be done with '{text}'", lambda: look([host], PATIENT) and settled(host), 120, 0.1)


def events(host):
    return [event for line in host.run("cat /run/input").splitlines() for event in json.loads(line)["events"]]


def keep_input(host):
    host.write(f"{PROGRAMS}/keep", "#!/bin/sh\n[ $# = 0 ] && cat >>/run/input\n", 0o700)
    host.run(": >/run/input")


def warned(host):
    return [check["text"] for check in host.json("status")["checks"] if check["code"].startswith("notify-")]


def daily(cities):
    _, hosts = begin(cities)
    first, second, third = hosts
    down = "core server 31 on st3 is down"
    keep_input(second)
    third.run("distcloud notify set --after 1s ops@example.org root")
    look(hosts, PATIENT)
    third.stop("core", "KILL")
    first.run("touch /run/refuse-root")
    mail = until_mailed([first], first, f"error: {down}", PATIENT)
    first.says("cat /run/arguments", "-i -- ops@example.org")
    third.says("distcloud notify show", "fails: mail to root fails: sendmail has ended with 67")
    first.run("rm /run/refuse-root")
    (late,) = wait_for("root's mail", lambda: look([first], PATIENT) and mails(first, f"error: {down}", "mails-root"), 60, 0.1)
    expect("root" not in late["To"] and not late.defects, str(late))
    # The others see the problem only after that mail, and one of them after a reboot.
    third.run("rm -r /run/distcloud-notify")
    expect(mail["To"] == "ops@example.org" and "distcloud disk replace 31" in mail.get_content(), str(mail))
    until_settled(hosts, down, is_open=True)

    first.run("touch /run/no-mail")
    first.says("distcloud notify test", "not sent by mail: sendmail has ended with 75: the relay is away", well=NO)
    third.soon_says("distcloud status", "machine of hint server 18 on st1 cannot send notifications: sendmail has ended", well=NO)
    third.run(START.format("core"))
    until_mailed(hosts, second, f"ended: {down}", PATIENT)
    first.run("rm /run/no-mail")
    until_mailed([first], first, "test: ", PATIENT)
    wait_for("the warning to end", lambda: look([first], PATIENT) and not warned(third), 60, 0.1)
    until_settled(hosts, down, is_open=False)
    counts = [[len(mails(host, words)) for host in hosts] for words in (f"error: {down}", f"ended: {down}", "test: ")]
    expect(counts == [[1, 0, 0], [0, 1, 0], [1, 1, 1]], f"the machines have mailed {counts}")
    told = [event["event"] for event in events(second) if event["text"] == down]
    expect(told == ["began", "ended"], f"the program has heard {told}")


# --- page ---

def bad_programs(first, second):
    second.write(f"{PROGRAMS}/secret-name", "#!/bin/sh\necho secret-word; exit 7\n", 0o700)
    second.says("distcloud notify test", "secret-name: a program in notify.d has ended with 7: secret-word", well=NO)
    said = first.says("distcloud notify show; distcloud status || true", "fails: a program in notify.d has ended with 7")
    expect("secret" not in said, f"the cluster knows a program:\n{said}")
    second.write("/run/other", "#!/bin/sh\ntouch /run/ran\n", 0o700)
    for how, why in (("install -o nobody", "is not root's"), ("install -m 777", "others may write"), ("ln -s", "is a link")):
        second.says(f"rm {PROGRAMS}/secret-name; {how} /run/other {PROGRAMS}/secret-name; distcloud notify test", why, well=NO)
    second.run(f"rm {PROGRAMS}/secret-name; cp /run/other {PROGRAMS}/old~; distcloud notify test; ! test -e /run/ran")
    expect(not warned(first), "the warning outlasts its program")


def member(cities, first):
    guest = cities.installed("guest", FOURTH)
    first.run("distcloud project create geo")
    guest.run(f"distcloud join {first.invite('--project geo')} --site hiroshima")
    for words in ("set eve@example.org", "unset", "show", "test", "run"):
        guest.says(f"distcloud notify {words}", "needs an administrator", well=FAILED)
    expect("example.org" not in guest.run("distcloud --json status", (0, 1)), "a member sees the addresses")


def page(cities):
    reader, hosts = begin(cities)
    first, second, third = hosts
    first.says("distcloud notify test", "no addresses", well=NO)
    for address in ("|/bin/sh", "/etc/passwd", "a@b\nBcc: c@d", "a@b,|c", "-oQ/tmp"):
        first.says(f"distcloud notify set -- {shlex.quote(address)}", "is no mail address", well=USAGE)
    for time in ("never", "0s", "8d", "1500ms"):
        first.says(f"distcloud notify set --remind {time}", "--remind takes off", well=USAGE)
    second.write("/run/hook.py", HOOK)
    second.run("/usr/bin/python3 /run/hook.py >/dev/null 2>&1 & until [ -e /run/posted ]; do kill -0 $!; sleep 0.05; done; "
               "ln -sT /usr/local/share/distcloud /usr/share/distcloud || true")
    reader.follow("2.", "3.", "4.", "To call")
    posted = json.loads(second.run("cat /run/posted").splitlines()[0])
    expect(posted["host"] == "st2" and "this is a test" in posted["text"], f"the webhook has got {posted}")
    bad_programs(first, second)
    member(cities, first)

    look(hosts)
    for host in hosts:
        host.run(f"/usr/bin/python3 -c '{DEAF}' >/dev/null 2>&1 & until [ -e /run/deaf ]; do kill -0 $!; sleep 0.05; done")
    first.soon_says("distcloud drill schedule --server 11", "drills run", well=NO)
    first.says("rm /run/distcloud-fault.socket; distcloud drill now --scheduled", "skipped", well=NO)
    for host in hosts:
        expect("    why: " in until_mailed(hosts, host, "drill: the scheduled drill was skipped").get_content(), "it lacks the report")
    third.run("distcloud leave --accept-less-safety")
    third.is_clean()
    reader.follow("To end")
    reader.page.check_all_taken()
    first.says("distcloud notify test", "no addresses", well=NO)


# --- faults ---

def cut_off(hosts):
    first, _, third = hosts
    third.firewall(f"ip saddr != {{ {third.address}, 127.0.0.0/8 }} drop")
    third.run("rm -r /run/distcloud-notify")        # as a reboot does
    mail = until_mailed(hosts, third, "critical: st3 reaches no leader")
    expect("repair the network" in mail.get_content(), str(mail))
    until_mailed(hosts, first, "error: site nara is down")
    third.run("rm -r /run/distcloud-notify")
    third.firewall()
    until_mailed(hosts, third, "ended: st3 reaches no leader")
    until_mailed(hosts, first, "ended: site nara is down")
    expect(len(mails(third, "critical: st3 reaches no leader")) == 1, "a reboot repeats a mail")
    first.healthy(9)


def worse(hosts):
    """A dead disk has not ended when its site dies, and is mailed again while it lasts."""
    first, _, third = hosts
    down = "core server 31 on st3 is down"
    first.run(": >/run/mails")
    third.stop("core", "KILL")
    until_mailed([first], first, f"error: {down}", PATIENT)
    first.says("distcloud notify set --remind 3s", "remind: of open errors every 3s")
    mail = until_mailed([first], first, "    it still lasts", PATIENT)
    expect(down in mail["Subject"] and mail["Subject"].endswith("(reminder)"), str(mail))
    third.firewall(f"ip saddr != {{ {third.address}, 127.0.0.0/8 }} drop")
    # A reminder of the site comes later than the disk's end would.
    wait_for("a reminder of the site", lambda: look([first]) and any(
        "site nara is down" in mail["Subject"] and f"{down} (as last seen)" in mail.get_content()
        for mail in mails(first, "    it still lasts")), 120, 0.1)
    expect(not mails(first, f"ended: {down}"), "the disk has ended with its site")
    first.says("distcloud notify set --remind off", "remind: off")
    third.firewall()
    third.run(START.format("core"))
    until_mailed([first], first, f"ended: {down}")
    first.healthy(9)


def hostile_name(hosts):
    first, second, third = hosts
    name = "x\nBcc: eve@example.org\n\n.\n$(touch ran)\x1b[2J 広島"
    shown = "x\\nBcc: eve@example.org\\n\\n.\\n$(touch ran)\\x1b[2J 広島"
    keep_input(first)
    first.run(f"f={IMAGES}/{shlex.quote(name)}; echo a >\"$f\"; sync \"$f\"; mkfifo /run/go; "
              "{ cat /run/go >&3; sync \"$f\"; } 3>>\"$f\" >/dev/null 2>&1 &")
    for host in (second, third):
        host.stop("core", "KILL")
    first.run("echo b >/run/go")
    mail = until_mailed([first], first, "critical: a program on access server 19 on st1 has waited")
    expect(shown in mail.get_content() and not mail["Bcc"] and not mail.defects, str(mail))
    expect(any(shown in event["text"] for event in events(first)), f"the program has got {events(first)}")
    for host in (second, third):
        host.run(START.format("core"))
    first.healthy(9)


def removed_voter(hosts):
    first, _, third = hosts
    expect(look([third], PATIENT)[0]["vote"], "it has no vote to lose")
    third.firewall(f"ip saddr != {{ {third.address}, 127.0.0.0/8 }} drop")
    wait_for("the others to miss it", lambda: "site nara is down" in first.run("distcloud status", (0, 1, 2)), 60, 0.5)
    first.run("distcloud machine remove st3 --yes --accept-less-safety")
    third.firewall()
    third.run("rm -r /run/distcloud-notify; : >/run/mails")
    for _ in range(2):
        third.says("distcloud --timeout 3s --json notify run", '"vote": false', "is revoked")
    expect(not mails(third, ""), "a removed voter mails")


def faults(cities):
    _, hosts = begin(cities)
    hosts[0].run("distcloud notify set --after 2s ops@example.org")
    look(hosts)
    cut_off(hosts)
    worse(hosts)
    hostile_name(hosts)
    removed_voter(hosts)


if __name__ == "__main__":
    sys.exit(world.main({"": daily, "page": page, "faults": faults}["".join(sys.argv[3:])]))
