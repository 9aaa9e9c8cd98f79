#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""status_page.py BUILD_DIR [PART...]: in Chromium, the status page shows only what its node knows,
and the events tell the start and end of each outage. CAIRN_PICTURES names a directory for
screenshots."""
import os
import signal
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from browser import Browser
from harness.lab import Lab, expect, main, until
from remote import play_parts

PATIENCE = 90


def shows(lab, selector, text):
    until(lambda: text in lab.browser.text(selector), PATIENCE, f"{selector} shows '{text}'")


def fits(lab, name):
    for width in 390, 1280:
        lab.browser.window(width)
        until(lambda w=width: lab.browser.value(
            f"innerWidth == {w} && document.documentElement.scrollWidth <= {w}"), PATIENCE,
            f"the page fits {width} pixels")
        if folder := os.environ.get("CAIRN_PICTURES"):
            lab.browser.picture(os.path.join(folder, f"{name}-{width}.png"))


def links_to_peers(lab):
    links = lab.browser.value("[...document.querySelectorAll('#pages a')].map(a => a.href)")
    expect(links == lab.pages[1:], f"the links lead to the other nodes: {links}")


def events(lab, name, *period):
    listed = lab.ctl("events", "-o", "json", *period, code=0).json()["events"]
    return [e for e in listed if e["event"] == name and e["at"] == "node0"]


def healthy(lab):
    lab.serving(PATIENCE)
    until(lambda: len(events(lab, "outage_started")) == len(events(lab, "outage_ended")), PATIENCE,
          "every outage has ended")
    shows(lab, "#about", "3 of 3")


def isolated(lab):
    lab.ctl("lab", "partition", "0|1,2", code=0)
    shows(lab, "#about", "node0 reaches 1 of 3 nodes")
    labels = lab.browser.value(
        "[...document.querySelectorAll('#picture .label')].map(l => l.textContent)")
    expect(labels == ["down", "down", "unknown"], f"the far link is unknown: {labels}")
    expect(lab.browser.text("#nodes").count("UNKNOWN") == 2, "so are the other nodes")
    links_to_peers(lab)
    fits(lab, "isolated")
    lab.ctl("lab", "partition", "off", code=0)
    healthy(lab)


def stopped(lab):
    lab.ctl("node", "stop", "node0", "--yes", code=0)
    shows(lab, "h1", "node0 is STOPPED")
    expect(not lab.browser.value("$('nodes').checkVisibility()"), "empty panels are hidden")
    links_to_peers(lab)
    fits(lab, "stopped")
    lab.ctl("node", "start", "node0", code=0)
    healthy(lab)
    epochs = [int(e["value"]) for e in events(lab, "view")]
    expect(epochs == sorted(set(epochs)), f"each view is listed once, in order: {epochs}")


def outage(lab):
    lab.browser.value("$('pause').click()")
    shows(lab, "#word", "PAUSED")
    shows(lab, "#lost", "The data below is from")
    started = time.time()
    for node in 1, 2:
        lab.ctl("lab", "kill", node, code=0)
    since = ("--since", f"@{started:.3f}")
    until(lambda: events(lab, "outage_started", *since), PATIENCE, "the outage is recorded")
    lab.browser.value("$('pause').click()")
    shows(lab, "#word", "NO_QUORUM")
    during = f"@{time.time():.3f}"
    for node in 1, 2:
        lab.ctl("lab", "start", node, code=0)
    healthy(lab)
    expect(events(lab, "outage_started", "--since", during, "--until", during),
           "a period within the outage lists it")
    expect(not events(lab, "outage_ended", *since, "--until", during), "its end is later")
    shows(lab, "#events", "outage on node0 ended after")
    late = events(lab, "dead", "--since", during)
    expect(not late, f"a failure is not dated at the node's return: {late}")


def power_failure(lab):
    before = events(lab, "view")
    for pid in [lab.pid(program, node) for program in ("cairnd", "cairn-dataplane")
                for node in range(3)]:
        os.kill(pid, signal.SIGKILL)
    failed = f"@{time.time():.3f}"
    shows(lab, "#word", "UNREACHABLE")
    for node in range(3):
        lab.ctl("lab", "start", node, code=0)
    healthy(lab)
    expect(events(lab, "view")[:len(before)] == before, "the earlier events remain")
    found = events(lab, "outage_started", "--since", failed, "--until", failed)
    expect(len(found) == 1 and "abruptly" in found[0]["text"], f"the outage is listed: {found}")
    lab.browser.errors.clear()  # the refused connections


def filled(lab):
    lab.ctl("kv", "import", "-", "--format", "tsv", code=0,
            data="".join(f"key{i}\tvalue\n" for i in range(4000)))
    shows(lab, "#capacity-text", "keys_max")
    shows(lab, "#columns", "Key limit used")
    for width, scrolls in (390, True), (1280, False):
        lab.browser.window(width)
        until(lambda s=scrolls: lab.browser.value(
            "document.querySelector('.more').checkVisibility()") == s, PATIENCE,
            f"at {width} pixels, the page says whether the table scrolls")
    fits(lab, "filled")


def test(build, args):
    with Lab(build) as lab:
        lab.up("--keys", 5000, "--wal-bytes", "32MiB")
        lab.serving()
        lab.pages = [f"http://{address}/" for address in lab.description()["metrics"]]
        with Browser(lab) as lab.browser:
            lab.browser.open(lab.pages[0])
            play_parts(lab, args, (isolated, stopped, outage, power_failure, filled))
            expect(not lab.browser.errors, f"the console: {lab.browser.errors}")


main(test)
