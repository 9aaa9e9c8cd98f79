#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""starting_services.py BUILD_DIR: a service receives new settings even if it is still starting, as
it may be during a boot. tests/guests/first_day.py covers the real systemd. Needs root."""
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import expect, main, note
from machine import Machine, enter, make_ports, run

# A service has already read its files while /test/starting/UNIT exists. As in systemd, a reload
# then merges with the start, and a try-restart does nothing.
SYSTEMCTL = """unit=${*: -1} verb=${*: -2:1}
    if [[ $verb == restart || ($verb != start && ! -e /test/starting/$unit) ]]; then
        cat /run/systemd/network/* /run/chrony-dhcp/* > "/test/settings/$unit" 2> /dev/null
    fi
    [[ $verb == try-restart ]] || rm -f "/test/starting/$unit"
    """


def settings_after(machine, unit, script, *arguments):
    """Run the script while the unit is starting, and return the settings that the unit has read."""
    machine.write(f"test/starting/{unit}", "")
    done = machine.do(f"/usr/lib/cairn/{script}", *arguments)
    expect(done.returncode == 0, f"{script} succeeds: {done}")
    return machine.read(f"test/settings/{unit}") or ""


def data_port(machine):
    """If networkd configured the port with DHCP, the node could not bind the NIC."""
    for action, is_reserved in ("take", True), ("give", False):
        settings = settings_after(machine, "systemd-networkd.service",
                                  "port", action, "af_packet:eth1")
        expect(("Name=eth1" in settings) == is_reserved, f"networkd after '{action}': {settings}")


def time_server(machine):
    machine.write("test/network", "address = dhcp\nntp = 192.0.2.7\n")
    settings = settings_after(machine, "chrony.service", "network", "use", "/test/network")
    expect("server 192.0.2.7" in settings, f"chrony uses the time server: {settings}")


def test(build, _):
    enter(sys.argv)
    make_ports()
    for case in data_port, time_server:
        with tempfile.TemporaryDirectory() as directory:
            run("mount", "-t", "tmpfs", "tmpfs", directory)
            try:
                machine = Machine(directory, build)
                machine.play({"systemctl": SYSTEMCTL})
                Path(machine.path("test/settings")).mkdir()
                case(machine)
            finally:
                run("umount", "-R", "-l", directory)
        note(f"passed: {case.__name__}")


main(test)
