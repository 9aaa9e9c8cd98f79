#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""first_day.py BUILD_DIR IMAGE: three machines go from the appliance image to a bypass cluster and
a benchmark report, with the commands of the manual. One installs from a USB stick, and one from the
ISO image next to IMAGE. Needs root."""
import json
import os
import re
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from attended import DISK_MIB, AttendedGuest, install_from
from created import BOOT_SECS, SLOW_TIMERS, Fresh
from guest import DATA_PORT
from guest_cluster import enter, expect, note, run, until
from harness.smoke.operations.browser import Browser

DOCS = Path(__file__).resolve().parents[2] / "docs/guides"


def documented(page, start):
    return re.search(rf"^    ({start}[^#\n]*)", (DOCS / page).read_text(), re.M)[1]


def install(c):
    image = Path(c.images["amd64"])
    c.guests = [AttendedGuest(c.path(f"m{node}"), "amd64", image, guest.ports)
                for node, guest in enumerate(c.guests[:3])]
    for guest in c.guests[:2]:
        os.truncate(guest.disk, 0)
        os.truncate(guest.disk, DISK_MIB << 20)
    from_stick = ThreadPoolExecutor().submit(install_from, c.guests[0], image, "disk")
    install_from(c.guests[1], image.with_suffix(".iso"), "cdrom")
    from_stick.result()


def create(c):
    """All NICs are on one switch, so the spare ones also get addresses from DHCP."""
    plug_spare_nics("master", "management")
    for guest in c.guests:
        guest.start()
    command = documented("appliance.md", "cairnctl cluster create")
    for node in range(3):
        c.await_ssh(node)
        code = c.console(node, r"One-time code: +(\S+) ")[1]
        Path(c.path(f"code-{c.management(node)}")).write_text(code + "\n")
        command = command.replace(f"192.168.1.1{node + 1}", c.management(node))
    c.desk(f"{command} {SLOW_TIMERS}")
    c.share_logins()
    c.await_health()
    c.desk("cairnctl kv put greeting hello")
    note("passed: a cluster on sockets")


def expect_device(c, device):
    c.await_health()
    for node in range(3):
        status = c.query(f"--host cairn@{c.management(node)} api /v1/status")
        expect(status["dataplane"]["device"] == device, f"node {node} uses {device}: {status}")
    expect(c.desk("cairnctl kv get greeting").stdout.strip() == "hello", "the data is there")


def bypass_command():
    command = documented("networking.md", "cairnctl cluster device bypass")
    return command.replace("10.0.1.", "192.168.77.")


def plug_spare_nics(*bridge):
    for node in range(3):
        run("ip", "link", "set", f"data{node}", *bridge)


def roll_back(c):
    """The switch stops forwarding for the new NICs after they have passed the probe."""
    plan = Path(c.path("plan"))
    plan.write_text("")
    move = ThreadPoolExecutor().submit(c.desk, f"{bypass_command()} --wait 90s > plan", 1)
    until(lambda: move.done() or "net.device" in plan.read_text(), BOOT_SECS, "the plan")
    plug_spare_nics("nomaster")
    errors = move.result().stderr
    plug_spare_nics("master", "management")
    expect("rolled back" in errors, errors)
    expect_device(c, "udp:")
    note(f"{errors}passed: a rollback from kernel bypass")


def move_to_bypass(c):
    done = c.desk(bypass_command())
    expect_device(c, f"pci:{DATA_PORT}")
    note(f"{done.stdout}{done.stderr}passed: the move to kernel bypass")


def reboot(c):
    c.power_off(0)
    c.start(0)
    c.await_ssh(0)
    expect_device(c, f"pci:{DATA_PORT}")
    note("passed: a reboot")


def report(c):
    c.desk(documented("load-tests.md", "cairnctl bench report") +
           " --yes --keys 200 --from 100 --to 400 --save report")
    result = json.loads(Path(c.path("report.json")).read_text())
    expect(result["complete"] and
           [node["device"] for node in result["nodes"]] == 3 * [f"pci:{DATA_PORT}"], str(result))
    with Browser(c) as browser:
        browser.call("Page.navigate", url=f"file://{c.path('report.html')}")
        until(lambda: "net_virtio" in browser.text("body"), 120, "the report shows the hardware")
        expect(browser.value("document.querySelector('svg').getBoundingClientRect().height") > 0
               and not browser.errors, f"the report shows a chart: {browser.errors}")
    note("passed: the report")


def main():
    if len(sys.argv) != 3 or os.geteuid() != 0:
        sys.exit(__doc__)
    enter()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    image = os.path.abspath(sys.argv[2])
    with Fresh(os.path.abspath(sys.argv[1]), image) as c:
        for step in install, create, roll_back, move_to_bypass, report, reboot:
            step(c)


if __name__ == "__main__":
    main()
