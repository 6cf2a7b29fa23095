#!/usr/bin/env python3
"""The resource agent and distcloud-ha in moments that a real Pacemaker cluster reaches only by chance. Scripts stand for the
programs of Pacemaker, libvirt and ssh, in a mount namespace, and sleep(1) stands for QEMU.

usage: races.py [CASE...]
"""

import contextlib
import fcntl
import os
import pathlib
import subprocess
import sys

SCRIPTS = os.path.realpath(f"{__file__}/../../../../cli/pacemaker")
AGENT = f"{SCRIPTS}/distcloud-guest"
# The agent is not installed.
HELPER = (f"import runpy, sys; sys.dont_write_bytecode = True; sys.path.insert(0, '{SCRIPTS}'); import cib; "
          f"cib.GUEST_AGENT_PATH = '{AGENT}'; runpy.run_path('{SCRIPTS}/distcloud-ha', run_name='__main__')")
CALLS = pathlib.Path("/run/calls")
CIB = """<cib have-quorum='1' dc-uuid='1'><configuration><resources><primitive id='web' type='distcloud-guest'>
<nvpair name='guest' value='web'/><nvpair name='definition' value='/run/web.xml'/></primitive></resources>
<constraints/></configuration></cib>"""
GRAPH = """<graph><action_set><rsc_op operation='migrate_to'><primitive id='web'/>
<attributes guest='web' CRM_meta_migrate_source='hv1' CRM_meta_migrate_target='hv2'/></rsc_op></action_set></graph>"""
NODES = "".join(f"<node name='hv{n}' online='true'/>" for n in (1, 2, 3))


def expect(holds, what):
    if not holds:
        sys.exit(f"FAILED: {what}\nThese programs have run:\n{CALLS.read_text()}")


def write(path, text):
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    pathlib.Path(path).write_text(text)


def program(name, body):
    write(f"/usr/local/sbin/{name}", f'#!/bin/sh\necho "{name} $*" >>{CALLS}\n{body}\n')
    os.chmod(f"/usr/local/sbin/{name}", 0o755)


def pacemaker_has_web_on(host):
    program("crm_mon", f"""echo "<status><nodes>{NODES}</nodes><resources><resource id='web' role='Started' failed='false'>
<node name='{host}'/></resource></resources></status>" """)


def set_up():
    for private in "/run", "/etc", "/usr/local/sbin":
        subprocess.run(["mount", "-t", "tmpfs", "private", private], check=True)
    write(CALLS, "")
    for name in "attrd_updater", "crm_resource", "systemd-run":
        program(name, "")
    program("virsh", '[ "$1" != list ] || echo web')
    program("cibadmin", f'echo "{CIB}"')
    program("crm_node", "echo hv1")
    program("crm_simulate", f'echo "{GRAPH}" >"$5"')
    pacemaker_has_web_on("hv1")


@contextlib.contextmanager
def qemu():
    with subprocess.Popen(["guest=web,", "600"], executable="sleep") as process:
        write("/run/libvirt/qemu/web.pid", str(process.pid))
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def migration_lock():
    write("/run/distcloud-migrate/web", "")
    with open("/run/distcloud-migrate/web") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        yield


def agent(action, **parameters):
    environment = {f"OCF_RESKEY_{name}": value for name, value in {"guest": "web", **parameters}.items()}
    return subprocess.run([AGENT, action], env={**os.environ, **environment, "OCF_RESOURCE_INSTANCE": "web"}, timeout=60).returncode


def fails_with(words, *argv):
    """Its standard input stays open, since a worker would cancel its migration."""
    kept, _ = os.pipe()
    done = subprocess.run([sys.executable, "-c", HELPER, *argv], stdin=kept, capture_output=True, text=True, timeout=60)
    expect(done.returncode == 2 and words in done.stderr, f"{argv} has ended with {done.returncode}: {done.stderr}")


def hand_over_ends(words):
    fails_with(words, "move", "web", "hv2")
    calls = CALLS.read_text()
    expect(0 < calls.find("cibadmin --delete") < calls.find("crm_resource --refresh"),
           "the preference has not been removed before Pacemaker looks for the guest")


def restarted_on_a_third_host():
    """The preference would have Pacemaker try the target again, each time that it forgets the failures there."""
    pacemaker_has_web_on("hv3")
    hand_over_ends("may have been stopped or restarted")


def restarted_on_its_source():
    write("/run/libvirt/qemu/web.xml", "<domstatus><domain/></domstatus>")
    hand_over_ends("may have been stopped or restarted")


def pacemaker_fails_during_the_hand_over():
    program("crm_mon", "exit 102")
    hand_over_ends("web has left hv1")


def target_is_lost_during_the_copy():
    program("virsh", 'case $* in *migrate*) until [ -e /run/aborted ]; do sleep 0.1; done; exit 1 ;; domjobabort*) : >/run/aborted ;; esac')
    program("crm_mon", f"""echo "<status><nodes>{NODES.replace("true", "false")}</nodes></status>" """)
    with qemu():
        fails_with("web stays on hv1, since its migration to hv2 has failed: hv2 takes no guests", "move", "web", "hv2")


def left_paused():
    for reason, job, code in ("user", "", 0), ("migration", "<job async='migration out'/>", 0), ("migration", "", 7):
        write("/run/libvirt/qemu/web.xml", f"<domstatus state='paused' reason='{reason}'>\n{job}</domstatus>")
        with qemu():
            expect(agent("monitor") == code, f"the monitor does not end with {code} after a pause for '{reason}' {job}")


def probe_during_the_hand_over():
    """Pacemaker would reboot a guest that it finds on two hosts."""
    with migration_lock():
        expect(agent("monitor", CRM_meta_interval="10000") == 0, "the monitor reports that the guest has left")
        expect(agent("monitor", CRM_meta_interval="0") == 7, "a probe finds a guest that has left")


def unprotect_during_a_migration():
    with migration_lock():
        fails_with("is migrating", "unprotect", "web")
    expect("--delete" not in CALLS.read_text(), "the protection has ended")


def stop_after_unprotect():
    """Only Pacemaker's plain answer that the resource is gone spares a guest, and only one that libvirt has got back."""
    for is_defined, code, survives in (False, 105, False), (True, 0, False), (True, 102, False), (True, 105, True):
        if is_defined:
            write("/etc/libvirt/qemu/web.xml", "")
        program("cibadmin", f"exit {code}")
        with qemu() as process:
            expect(agent("stop", CRM_meta_timeout="30000") == 0, "the stop has failed")
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(1 if survives else 60)
            expect((process.returncode is None) == survives, f"after exit code {code}, QEMU has {process.returncode}")
    expect(agent("stop", guest="") == 0 and agent("start", guest="") == 6, "a stop without parameters would get the host fenced")


def login_runs_another_command():
    """As with the key for root in some cloud images."""
    program("ssh", "echo 'Please log in as another user.'")
    program("distcloud", "echo '[]'")
    program("distcloud-ha", "exit 1")
    fails_with("web stays on hv1", "migrate", "web")


def watch_without_an_access_server():
    """What it finds reaches nobody, so the next host must not defer to it."""
    subprocess.run(["umount", "--all", "--lazy", "--types", "fuse.distcloud,fuse.glusterfs"], check=True)
    write("/etc/corosync/corosync.conf", "name: hv1\n")
    for name, body in ("corosync-cmapctl", ""), ("corosync-quorumtool", ""), ("ssh", "exit 255"), ("distcloud", "echo '[]'"):
        program(name, body)
    subprocess.run([sys.executable, "-c", HELPER, "watch"], check=True, timeout=60)
    expect(os.listdir("/run/distcloud-pacemaker") == ["risk"], "it claims to have checked")


CASES = {case.__name__: case for case in (
    restarted_on_a_third_host, restarted_on_its_source, pacemaker_fails_during_the_hand_over, target_is_lost_during_the_copy,
    left_paused, probe_during_the_hand_over, unprotect_during_a_migration, stop_after_unprotect, login_runs_another_command,
    watch_without_an_access_server)}


def main():
    if sys.argv[1:2] == ["--inside"]:
        os.environ["PATH"] = "/usr/local/sbin:/usr/sbin:/usr/bin"
        set_up()
        return CASES[sys.argv[2]]()
    return int(any([subprocess.run(["unshare", "--mount", sys.executable, __file__, "--inside", name]).returncode
                    for name in sys.argv[1:] or CASES]))


if __name__ == "__main__":
    sys.exit(main())
