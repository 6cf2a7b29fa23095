#!/usr/bin/env python3
"""The page in headless Chromium, while a site is cut off and comes back. History and incidents survive a restart.
It lists machines and disks, and tells of space, scrubs, schedules, backups and the trash.

usage: page.py BINDIR DIRECTORY
SCREENSHOTS: a directory for pictures of it, after 40 s of history.
WIDTH: of the phone, in pixels.
"""

import json
import os
import re
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.browser import Browser
from lab.monitoring.watching import PORT, Writer, cut_off, expect, host, name_machines, need, request, serve_http
from lab.snapshots.backing_up import backup
from cluster import Cluster, main_guard, wait_for

SCREENSHOTS = os.environ.get("SCREENSHOTS")
MARKUP, MARKUP_SHOWN = "<img src=x onerror=alert(1)>\n\udcff.qcow2", "<img src=x onerror=alert(1)>\\n\\xff.qcow2"
WIDE, PHONE = (1280, 900, "light"), (int(os.environ.get("WIDTH", 360)), 740, "dark")
# The texts that are broken into lines of fewer than ten letters, or reach beyond their box.
SQUEEZED = """[...document.querySelectorAll('td, dd, li, h1')].filter(e => {
    const range = document.createRange(), box = e.closest('section, header').getBoundingClientRect();
    range.selectNode(document.createTreeWalker(e.querySelector('[open] p') ?? e, NodeFilter.SHOW_TEXT).nextNode() ?? e);
    const lines = range.getClientRects().length;
    return (lines > 1 && range.toString().length < 10 * (lines - 1)) || e.getBoundingClientRect().right > box.right;
}).map(e => e.textContent)"""


def shows(browser, selector, words):
    wait_for(f"{selector} to show '{words}'", lambda: any(words in text for text in browser.texts(selector)), 40, 0.3)


def look(browser, name):
    """Wide and narrow; nothing is wider than the screen, and no text is squeezed."""
    backgrounds = set()
    for screen, label in ((PHONE, "phone"), (WIDE, "wide")):
        browser.screen(*screen)
        wait_for(f"the page to fit {screen}", lambda: browser.value("document.documentElement.scrollWidth") <= screen[0])
        expect(not browser.value(SQUEEZED), f"at {screen[0]} px one cannot read {browser.value(SQUEEZED)}")
        backgrounds.add(browser.value("getComputedStyle(document.body).backgroundColor"))
        if SCREENSHOTS:
            time.sleep(2.5)     # the charts take new colours with the next update
            browser.screenshot(f"{SCREENSHOTS}/{name}-{label}.png")
    expect(len(backgrounds) == 2, "dark and light look the same")


def all_well(browser):
    shows(browser, "#sentence", "All is well.")
    for site in ("hiroshima", "kanazawa", "nara"):
        shows(browser, "#sites .site:not(.bad)", f"{site}✓ 3 servers1 of 1 vote")
    shows(browser, "#sites .free", "MiB free")
    wait_for("three round trips", lambda: sum(t.endswith(" ms") for t in browser.texts("#sites .link")) == 3)
    shows(browser, "#margin", "1 more vote may fail")
    shows(browser, "#images td", "/web.qcow2")


def charts(browser):
    for span in ("month", "day", "hour"):
        browser.click(f"button[value={span}]")
        wait_for(f"the {span}", lambda: browser.texts(f".chart[data-span={span}] canvas"))
    wait_for("history", lambda: browser.value("document.getElementById('latency').dataset.known > 0"), 30, 0.3)
    shows(browser, "#throughput .dygraph-axis-label-y", "iB/s")
    shows(browser, "#latency-key .flush", " ms")


def machines_and_space(cluster, browser):
    for i, site in enumerate(cluster.sites, 1):
        shows(browser, "#machines tr", f"st{i}{site}✓ up1 disk, access, ")
        shows(browser, "#disks tr", f"core server {i}1st{i} in {site}✓ up")
    expect(len(browser.texts("#machines tr")) == len(browser.texts("#disks tr")) == 4, "other rows than these")
    shows(browser, "#space", " free of ")
    free, total = (float(n) * {"MiB": 1 << 20, "GiB": 1 << 30}[unit]
                   for n, unit in re.findall(r"([\d.]+) (.iB)", browser.texts("#space")[0]))
    df = os.statvfs(cluster.mount(cluster.sites[0]))
    expect(abs(total / (df.f_blocks * df.f_frsize) - 1) < 0.01 and 0 < free < total, f"{free} of {total}, but {df}")


def scrubs(cluster, browser):
    shows(browser, "#scrubs", "No disk has been scrubbed yet. The next one begins in ")
    shows(browser, "#disks tr", "neverin ")
    cluster.distcloud("policy", "set", "--scrub-every", "never")
    shows(browser, "#scrubs", "None is scheduled.")
    cluster.distcloud("policy", "set", "--scrub-every", "14d")
    cluster.distcloud("scrub")
    shows(browser, "#scrubs", "3 of 3 disks have been scrubbed")
    wait_for("the next scrubs", lambda: browser.texts("#disks td").count("in 14 days") == 3)


def schedules(cluster, browser):
    """That of a directory with markup in its name has not run for two days. Then it has."""
    def last_turn(seconds_ago):
        os.setxattr(path, "user.distcloud.schedule.day", b"%d 7 %d 0 " % (os.stat(path).st_ino, time.time() - seconds_ago))
    path = f"{cluster.mount(cluster.sites[0])}/{MARKUP}.d"
    shows(browser, "#schedules", "There is no schedule.")
    os.mkdir(path)
    last_turn(2 * 86400)
    shows(browser, "#schedules li", f"/{MARKUP_SHOWN}.d, every day: stopped")
    expect(not browser.texts("img"), "a directory's name has become markup")
    look(browser, "schedule")
    last_turn(0)
    shows(browser, "#schedules", "1 schedule, which is ok.")


def trash(cluster, browser):
    path = f"{cluster.mount(cluster.sites[0])}/{MARKUP}.old"
    shows(browser, "#trash", "Off")
    cluster.distcloud("policy", "set", "--trash", "7d")
    shows(browser, "#trash", "Empty. Deleted files are kept for 7 days.")
    with open(path, "wb") as f:
        f.write(os.urandom(3 << 20))
        os.fsync(f.fileno())
    os.unlink(path)
    shows(browser, "#trash", "1 entry with 3 MiB.")
    metrics = request(host(cluster.of("hint")[1]), "/metrics")[1]
    expect("\ndistcloud_schedules 1\n" in metrics and "\ndistcloud_trash_keep_seconds 604800\n" in metrics, "no metrics")


def backups(cluster, browser):
    """A guest gets its first backup. Other files of this test may count as a guest without one."""
    os.mkdir(guest := f"{cluster.mount(cluster.sites[0])}/guest")
    os.mkdir(target := f"{cluster.root}/target")
    open(f"{guest}/disk.raw", "w").close()
    shows(browser, "#backups strong", "! 0 of ")
    backup(cluster, "run", guest, "--to", target)
    shows(browser, "#backups", "has a fresh backup. The oldest last backup is ")


def opens_an_incident(cluster, browser, file):
    """It is one line until it is clicked, and stays open when the list changes."""
    def visible():
        return browser.value("document.getElementById('incidents').innerText")
    shows(browser, "#incidents small", file)
    browser.screen(*PHONE)
    expect(browser.value("[...document.querySelectorAll('#incidents li')].every(e => e.offsetHeight < 45)"), "not a line each")
    row = next(i for i, text in enumerate(browser.texts("#incidents small"), 1) if file in text)
    before = visible().count(file)
    browser.click(f"#incidents li:nth-child({row}) summary")
    expect(visible().count(file) > before, "a click does not show its files")
    look(browser, "incident")
    opened = browser.texts("#incidents [open] p")
    core = cluster.of("core")[2]
    core.stop()
    core.start()
    shows(browser, "#incidents li", f"{core.id} on st3 in {core.site} restarted")
    expect(browser.texts("#incidents [open] p") == opened, "it has closed")


def history(hint):
    status, text = request(host(hint), "/history.json?span=hour")
    return [row for row in json.loads(text).get("rows", []) if row[2]] if status == 200 else []


def warning(cluster, browser):
    cluster.distcloud("project", "create", "bio", "--files", "1")
    os.mkdir(f"{cluster.mount(cluster.sites[0])}/bio/one")
    shows(browser, "#sentence", "Healthy, with a warning: project bio has used 100 %")
    shows(browser, "#mark", "!")
    cluster.distcloud("project", "set", "bio", "--files", "100")
    all_well(browser)


def partition(cluster, browser, far):
    with cut_off(cluster, far.site):
        shows(browser, "#sentence", f"site {far.site} is down")
        shows(browser, "#sites .site.bad", f"{far.site}✕ no answer0 of 1 vote")
        shows(browser, "#margin", "No further vote may fail")
        shows(browser, "#machines tr", f"st2{far.site}✕ no answer")
        shows(browser, "#disks tr", f"st2 in {far.site}✕ no answer")
        shows(browser, "#incidents li", f"to now: {far.site} did not answer.")
        look(browser, "cut")
        browser.open(f"http://{host(far)}:{PORT}/")
        shows(browser, "#sentence", f"This site, {far.site}, is cut off")
        shows(browser, "#sites .site.bad", f"{far.site}✕ cut off1 of 1 vote")
        shows(browser, "#space", "Not known without a leader.")
        look(browser, "alone")
    all_well(browser)
    shows(browser, "#incidents li", "Nothing was lost.")
    shows(browser, "#incidents li", f"{far.site} did not answer.")
    look(browser, "back")
    expect(not browser.errors(), "the page has errors")
    expect(browser.value("performance.getEntriesByType('resource').every(r => r.name.startsWith(location.origin))"),
           "it loads something from elsewhere")
    said = cluster.distcloud("incidents", "--since", "10min")
    expect(said.count(f"{far.site} did not answer.") == 1 and "cut off" not in said, said)
    print(said, flush=True)


def restart(cluster, browser, hint):
    """Of all servers, so that only files can remember."""
    before = history(hint)[0]
    cluster.kill_all()
    damaged = cluster.of("hint")[0]
    os.truncate(f"{damaged.directory}/history.rrd", 100)
    shows(browser, "#sentence", "This hint server does not answer")
    hint.start()
    wait_for("the old history", lambda: before in history(hint))
    shows(browser, "#incidents li", "Nothing was lost.")
    expect("Nothing was lost." in cluster.distcloud("--timeout", "300ms", "incidents"), "the incident is gone")
    for server in cluster.servers:
        if server is not hint:
            server.start()
    shows(browser, "#incidents li", " hint servers were down.")
    shows(browser, "#incidents li", "Whether writes that were not flushed are lost is not known.")
    wait_for("the log to name the damaged history", lambda: "history.damaged" in damaged.log_tail(1000))


def long_remedy(cluster, browser, hint):
    cluster.wait_healthy()
    hint.kill()
    remedy, = wait_for("status to miss it", lambda: [c["remedy"] for c in cluster.status()["checks"] if c["code"] == "hint-down"])
    expect(remedy.endswith(f"vote remove {hint.id}"), remedy)
    shows(browser, "header", remedy)
    look(browser, "remedy")
    hint.start()


def dead_disk(cluster, browser):
    core = cluster.of("core")[2]
    cluster.distcloud("policy", "set", "--rebuild-after", "1h")
    core.kill()
    shows(browser, "#problems li", "be rebuilt")
    shows(browser, "#disks tr", f"st3 in {core.site}✕ no answer–")
    shows(browser, "#space", "assumes that the missing disks return")
    for part in ("#machines tr", "#sites .site"):
        expect(sum(" free" in text for text in browser.texts(part)) == 2, f"a dead disk has space: {browser.texts(part)}")
    look(browser, "disk")


def full_and_emptied(browser):
    """The hint server's answers are edited on their way: all disks are 98 % full, and a fourth site has no servers."""
    browser.value("""void (Response.prototype.json = async function () {
        const view = JSON.parse(await this.text());
        view.servers?.forEach(s => { s.free_bytes = s.space_bytes / 64; });
        view.links?.push({a: view.site, b: 'emptied', rtt_us: 0, bytes: 0});
        view.sites?.push('emptied');
        return view;
    })""")
    for part in ("#disks strong", "#machines strong", "#sites .low"):
        shows(browser, part, "! 98 % used")
    expect(browser.value("new Set([...document.querySelectorAll('.bar rect')].map(e => getComputedStyle(e).fill)).size") == 2,
           "a full bar has the colour of the others")
    expect("emptied" not in str(browser.texts("#sites, #links")), "a site without servers is shown")
    look(browser, "full")


def test(cluster):
    serve_http(cluster)
    name_machines(cluster)
    cluster.start()
    near, far = cluster.of("hint")[0], cluster.of("hint")[1]
    images = [("hiroshima", "web.qcow2"), ("kanazawa", "mail.qcow2" if SCREENSHOTS else MARKUP), ("nara", "db.raw")]
    writers = [Writer(i + 1, f"{cluster.mount(site)}/{name}", pace=0.02 * (i + 1))
               for i, (site, name) in enumerate(images)]
    for writer in writers:
        writer.start()
    with Browser(cluster.root) as browser:
        time.sleep(40 if SCREENSHOTS else 0)
        browser.screen(*WIDE)
        browser.open(f"http://{host(near)}:{PORT}/")
        all_well(browser)
        shown = "mail.qcow2" if SCREENSHOTS else MARKUP_SHOWN
        shows(browser, "#images td", shown)
        cluster.distcloud("project", "create", "geology-and-climate", "--quota", "2G", "--files", "1000000")
        shows(browser, "#projects td", "0 B of 2")
        charts(browser)
        for part in (machines_and_space, scrubs, schedules, trash, backups, warning):
            part(cluster, browser)
        partition(cluster, browser, far)
        opens_an_incident(cluster, browser, shown)
        expect(shown in cluster.distcloud("incidents"), "distcloud incidents does not name the file")
        expect(not browser.texts("img"), "a file's name has become markup")
        expect(all(writer.stop() for writer in writers), "a writer has failed")
        restart(cluster, browser, far)
        long_remedy(cluster, browser, cluster.of("hint")[2])
        dead_disk(cluster, browser)
        full_and_emptied(browser)


if __name__ == "__main__":
    need("chromium", "chromedriver")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1,
                                      options={"core": {"capacity": "1GiB", "journal": "8MiB"}})))
