#!/usr/bin/env python3
"""The page in headless Chromium, while a site is cut off and comes back. History and incidents survive a restart.

usage: page.py BINDIR DIRECTORY
SCREENSHOTS: a directory for pictures of it, after 40 s of history. docs/pictures/page.png is its cut-wide.png.
WIDTH: of the phone, in pixels.
"""

import json
import os
import sys
import time

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.monitoring.browser import Browser
from lab.monitoring.watching import PORT, Writer, cut_off, expect, host, need, request, serve_http
from cluster import Cluster, main_guard, wait_for

SCREENSHOTS = os.environ.get("SCREENSHOTS")
MARKUP, MARKUP_SHOWN = "<img src=x onerror=alert(1)>\n\udcff.qcow2", "<img src=x onerror=alert(1)>\\n\\xff.qcow2"
WIDE, PHONE = (1280, 900, "light"), (int(os.environ.get("WIDTH", 360)), 740, "dark")
# The texts that are broken into lines of fewer than ten letters, or reach beyond their box.
SQUEEZED = """[...document.querySelectorAll('td, li, h1')].filter(e => {
    const range = document.createRange(), box = e.closest('section, header').getBoundingClientRect();
    range.selectNode(e.firstChild ?? e);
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
        shows(browser, "#incidents li", f"to now: {far.site} did not answer.")
        look(browser, "cut")
        browser.open(f"http://{host(far)}:{PORT}/")
        shows(browser, "#sentence", f"This site, {far.site}, is cut off")
        shows(browser, "#sites .site.bad", f"{far.site}✕ cut off1 of 1 vote")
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


def test(cluster):
    serve_http(cluster)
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
        warning(cluster, browser)
        partition(cluster, browser, far)
        shows(browser, "#incidents small", shown)
        expect(shown in cluster.distcloud("incidents"), "distcloud incidents does not name the file")
        expect(not browser.texts("img"), "a file's name has become markup")
        expect(all(writer.stop() for writer in writers), "a writer has failed")
        restart(cluster, browser, far)
        long_remedy(cluster, browser, cluster.of("hint")[2])


if __name__ == "__main__":
    need("chromium", "chromedriver")
    sys.exit(main_guard(test, Cluster(sys.argv[1], sys.argv[2], cores=1,
                                      options={"core": {"capacity": "1GiB", "journal": "8MiB"}})))
