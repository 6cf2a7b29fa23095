#!/usr/bin/env python3
"""The manual's site in Chromium, from files and without a network: each of the field's terms finds its page, pages fit
a phone, and nothing is loaded from elsewhere. A broken manual does not build.

usage: manual_site.py DIRECTORY [QUERY...]        as root
With queries it tests nothing, and prints the first hits of each. The query - reads one from each line of standard input.
SCREENSHOTS: a directory for pictures of some pages.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab import folders
from lab.monitoring.browser import Browser
from lab.monitoring.watching import expect
from cluster import Failure, run, wait_for
from isolate import isolate

SITE = "common/package/site"
SCREENS = {"wide": (1400, 900, "light"), "phone": (360, 740, "dark")}
SAMPLES = ("index.html", "reference/planning.html", "how-to/upgrade.html", "reference/problems.html",
           "search.html?q=split+brain")
# The page has to be the first or second hit.
TERMS = {
    "full backup": "reference/backups",
    "incremental backup": "reference/backups",
    "crash-consistent": "reference/promises",
    "split brain": "reference/failures",
    "synchronous replication": "reference/planning",
    "asynchronous replication": "reference/durability",
    "RPO": "reference/planning",
    "RTO": "reference/planning",
    "stretched cluster": "how-to/set-up-two-rooms",
    "quorum": "how-to/change-the-votes",
    "failover": "how-to/site-is-gone",
    "high availability": "how-to/high-availability",
    "dashboard": "how-to/serve-the-page",
    "usable capacity": "reference/planning",
    "replace an OSD": "how-to/replace-a-disk",
    "backup-no-space": "reference/problems",
    "ok-to-stop": "how-to/restart-a-server",
    "--data-on": "how-to/add-a-disk",
    "--since": "how-to/back-up-a-guest",
    "make a VM disk bigger": "how-to/resize-a-disk",
    "minimum number of nodes": "reference/planning",
    "where are the log files": "reference/monitoring",
    "migrate from Ceph": "how-to/bring-guests-in",
    "restore a single file from a backup": "how-to/restore-one-file",
    "limit the IOPS of a VM": "how-to/limit-a-guest",
    "postgr": "how-to/postgresql",
    "postgrsql": "how-to/postgresql",
}


def hits(browser, query):
    browser.value(f"(e => {{ e.value = {json.dumps(query)}; e.dispatchEvent(new Event('input')); }})"
                  "(document.getElementById('query'))")
    return browser.value("[...document.querySelectorAll('#hits a')].map(a => a.getAttribute('href').replace('.html', ''))")


def finds_terms(browser):
    missed = []
    for term, page in TERMS.items():
        found = [hit.partition("#")[0] for hit in hits(browser, term)]
        if page not in found[:2]:
            missed.append(f"'{term}' finds {found[:4]}: name it in a heading of {page}")
    expect(not missed, "\n".join(missed))
    for query in ("", "xqzzyx", "*:^~ +-", "the"):
        expect(not hits(browser, query) and browser.texts("#summary")[0], f"'{query}' has hits, or no answer")


def searches_and_navigates(browser, site):
    def arrives(page):
        wait_for(page, lambda: page in browser.value("document.readyState == 'complete' ? location.href : ''"), 120)
    browser.open(f"{site.as_uri()}/how-to/upgrade.html")
    browser.click("#query")
    browser.devtools("Input.insertText", text="RPO")
    browser.click("form button")
    arrives("search.html")
    browser.click("#hits a[href*=planning]")
    arrives("reference/planning.html")
    browser.click("#menu details:first-child summary")
    browser.click("#menu a[href$='replace-a-disk.html']")
    arrives("how-to/replace-a-disk.html")
    expect(browser.texts("[aria-current]") == browser.texts("h1"), "the menu does not mark the page")


def fits_screens(browser, site):
    for page in SAMPLES:
        browser.open(f"{site.as_uri()}/{page}")
        for name, screen in SCREENS.items():
            browser.screen(*screen)
            wait_for(f"{page} to fit {screen}", lambda: browser.value("document.documentElement.scrollWidth") <= screen[0])
            if pictures := os.environ.get("SCREENSHOTS"):
                browser.screenshot(f"{pictures}/{Path(page).stem}-{name}.png")


def is_self_contained(site):
    """Only a link that a reader follows may lead to another host."""
    files = {str(path) for path in site.rglob("*") if not path.is_symlink()}
    for page in site.rglob("*.html"):
        for tag, url in re.findall(r'<(\w+) [^>]*?\b(?:href|src|action)="([^"#]+)', page.read_text()):
            expect(os.path.normpath(f"{page.parent}/{url}") in files or url == "data:," or (tag == "a" and "://" in url),
                   f"{page} needs {url}")


def refuses_a_broken_manual(tree):
    shutil.copytree(f"{folders.SOURCE}/{SITE}", tree / SITE, dirs_exist_ok=True)
    (tree / "docs").mkdir(exist_ok=True)
    (tree / "docs/README.md").write_text("# Index\n\n## Part\n\n[a](gone.md) [b](#nowhere) [c](../lost.c) ![d](http://127.0.0.1/far.png)\n")
    (tree / "docs/orphan.md").write_text("# Orphan\n")
    built = subprocess.run([tree / SITE / "build", tree], capture_output=True, text=True)
    faults = ("gone.md", "#nowhere", "lost.c", "far.png", "links to orphan.md")
    expect(built.returncode and all(fault in built.stderr for fault in faults), f"a broken manual gives:\n{built.stderr}")


def main(directory, queries):
    isolate()
    run([f"{folders.SOURCE}/{SITE}/build", str(directory)])
    site = directory / "html"
    shutil.rmtree(directory / "chromium", ignore_errors=True)
    with Browser(directory) as browser:
        browser.screen(*SCREENS["wide"])
        browser.open(f"{site.as_uri()}/search.html")
        for query in queries:
            print(query, *(f"  {n}. {hit}" for n, hit in enumerate(hits(browser, query)[:3], 1)), sep="\n")
        if queries:
            return
        searches_and_navigates(browser, site)
        fits_screens(browser, site)
        finds_terms(browser)
        expect(not (errors := browser.errors()), f"the site has errors: {errors}")
    is_self_contained(site)
    refuses_a_broken_manual(directory / "broken")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    try:
        main(Path(sys.argv[1]).resolve(), sys.stdin.read().splitlines() if sys.argv[2:] == ["-"] else sys.argv[2:])
    except Failure as failure:
        sys.exit(str(failure))
