#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""starting_services.py BUILD_DIR: networkd receives the settings of the data port even if it is
still starting, as it may be during a boot. tests/guests/first_day.py covers the real systemd.
Needs root."""
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import expect, main, note
from machine import Machine, enter, make_ports, run

# While /test/starting exists, networkd has read its files but has not finished starting. As in
# systemd, a reload then merges with the start and has no effect.
SYSTEMCTL = """verb=${*: -2:1}
    if [[ $verb == restart || ($verb != start && ! -e /test/starting) ]]; then
        cat /run/systemd/network/* > /test/settings 2> /dev/null
    fi
    rm -f /test/starting
    """


def data_port(machine):
    """If networkd configured the port with DHCP, the node could not bind the NIC."""
    for action, is_reserved in ("take", True), ("give", False):
        machine.write("test/starting", "")
        done = machine.do("/usr/lib/cairn/port", action, "af_packet:eth1")
        expect(done.returncode == 0, f"'{action}' succeeds: {done}")
        settings = machine.read("test/settings") or ""
        expect(("Name=eth1" in settings) == is_reserved, f"networkd after '{action}': {settings}")
        note(f"passed: {action}")


def test(build, _):
    enter(sys.argv)
    make_ports()
    with tempfile.TemporaryDirectory() as directory:
        run("mount", "-t", "tmpfs", "tmpfs", directory)
        try:
            machine = Machine(directory, build)
            machine.play({"systemctl": SYSTEMCTL})
            data_port(machine)
        finally:
            run("umount", "-R", "-l", directory)


main(test)
