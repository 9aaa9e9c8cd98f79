#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""manual_site.py BUILD_DIR [PICTURE_DIR]: in Chromium and from a local directory, the manual's
search finds the right page first, and its pages fit a phone."""
import json
import os
import subprocess
import sys
import tempfile
import types
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from browser import Browser
from harness import ROOT
from harness.lab import expect, main, until

SEARCHES = {
    "CAIRN-0104": "reference/error-codes.html#CAIRN-0104",
    "0166": "reference/error-codes.html#CAIRN-0166",
    "timers.lease_us": "reference/configuration.html#timers.lease_us",
    "value_bytes": "reference/configuration.html#memory.value_bytes",
    "[redis] address": "reference/configuration.html#redis.address",
    "replace a disk": "guides/replace-disk.html",
    "troublesh": "guides/troubleshooting.html",
    "GET": "reference/redis-commands.html",
    "NO_QUORUM": "reference/status.html#--no_quorum",
    "DEGRADED": "reference/status.html#--degraded",
    "DEAD": "reference/status.html#node-states--dead",
}
PAGES = ("index", "start/choosing-a-redis-service", "start/getting-started",
         "guides/monitoring", "reference/error-codes",
         "reference/configuration", "reference/benchmarks", "design/architecture",
         "design/diagrams")
PHONE, DESKTOP = 375, 1280


def open_page(browser, url):
    browser.call("Page.navigate", url=url)
    until(lambda: browser.value("document.readyState == 'complete' && location.href") == url, 60,
          f"{url} loads")


def search(browser, text):
    """Returns the address of the first result."""
    browser.value("results.replaceChildren(); input.focus(); input.select()")
    browser.call("Input.insertText", text=text)
    return until(lambda: browser.value("results.querySelector('a')?.href"), 120, f"{text} is found")


def check_layout(browser, site, pictures):
    for width in PHONE, DESKTOP:
        browser.window(width)
        for page in PAGES:
            open_page(browser, f"{site}/{page}.html")
            expect(browser.value("document.documentElement.scrollWidth") <= width,
                   f"{page} fits into {width} pixels")
            expect(browser.value("[...document.images].every(image => image.naturalWidth > 0)"),
                   f"the images of {page} load")
            expect(browser.value("[...document.images].every(i => !i.src.endsWith('.svg') || "
                                 "i.width > 0.8 * i.naturalWidth)"),
                   f"the diagrams of {page} are legible at {width} pixels")
            if pictures:
                browser.picture(f"{pictures}/{Path(page).name}-{width}.png")


def check_wide_table(browser, site):
    browser.window(PHONE)
    open_page(browser, f"{site}/reference/benchmarks.html")
    moved, width = browser.value("""(() => {
        const box = [...document.querySelectorAll(".table:not(.prose)")].find(
            t => t.scrollWidth > t.clientWidth + 100);
        box.scrollLeft = 100;
        const cell = box.querySelector("td").getBoundingClientRect();
        return [box.getBoundingClientRect().left - cell.left, cell.width];
    })()""")
    expect(moved < 2 and width > 120, f"a table's first column stays readable: {moved}, {width}")


def check_navigation(browser, site):
    open_page(browser, f"{site}/index.html")
    browser.value("""input.value = "CAIRN-0104";
                     input.dispatchEvent(new KeyboardEvent("keydown", {key: "Enter"}))""")
    until(lambda: browser.text("tr:target").strip().startswith("CAIRN-0104"), 60,
          "Enter waits for the index, and opens the first result")
    browser.value("history.back()")
    until(lambda: browser.value("location.href.endsWith('index.html') && input.value + "
                                "results.hidden") == "CAIRN-0104false", 60,
          "going back shows the results again")
    browser.value("input.focus(); input.select()")
    browser.call("Input.insertText", text="CAIRN-9999")
    until(lambda: browser.text("#results").startswith("No page matches"), 60,
          "an unknown ID has no match")


def test(_build, args):
    no_lab = types.SimpleNamespace(children=[])
    with tempfile.TemporaryDirectory() as out, Browser(no_lab) as browser:
        subprocess.run(["mkdocs", "build", "-q", "-f", ROOT / "mgmt/packaging/site/mkdocs.yml",
                        "-d", out], env=os.environ | {"PYTHONDONTWRITEBYTECODE": "1"}, check=True)
        site = Path(out).as_uri()
        check_layout(browser, site, args and args[0])
        found = {text: search(browser, text).removeprefix(f"{site}/") for text in SEARCHES}
        expect(found == SEARCHES, json.dumps(found, indent=1))
        check_wide_table(browser, site)
        check_navigation(browser, site)
        expect(not browser.errors, browser.errors)
        expect(all(url.startswith((site, "data:")) for url in browser.fetched), browser.fetched)


main(test)
