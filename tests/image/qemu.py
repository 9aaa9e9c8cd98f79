#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""qemu.py: the commands of docs/guides/appliance.md for QEMU can be copied.
It takes them all, and has the data port where the page says.
The machine is built, and stays off."""
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import Failed, expect, note, until
from harness.ports import free_port

HERE = os.path.dirname(os.path.abspath(__file__))


def read_page():
    """(its commands, the data port)"""
    with open(os.path.join(HERE, "../../docs/guides/appliance.md"), encoding="utf-8") as f:
        part = f.read().partition("## In QEMU")[2].partition("\n## ")[0]
    device = re.search(r'`device = "pci:([0-9a-f:.]+)"`', part)
    commands = "\n".join(line[4:] for line in part.splitlines() if line.startswith("    "))
    expect(device and "qemu-system-x86_64 " in commands, f"the page has both: {part}")
    return commands, device[1]


def ask(folder, command):
    with socket.socket(socket.AF_UNIX) as monitor:
        monitor.settimeout(60)
        monitor.connect(folder + "/monitor")
        lines = monitor.makefile("rw")
        lines.readline()  # the greeting
        for word in "qmp_capabilities", command:
            lines.write(json.dumps({"execute": word}) + "\n")
            lines.flush()
            answer = json.loads(lines.readline())
        expect("return" in answer, f"QEMU: {command}: {answer}")
        return answer["return"]


def test(folder):
    commands, device = read_page()
    commands = commands.replace(":2201-", f":{free_port()}-")
    with open(f"{folder}/cairn-amd64.img", "wb") as f:
        f.write(b"#" * (1 << 20))
    with open(folder + "/log", "w+b") as log:
        machine = subprocess.Popen(
            ["bash", "-e", "-c", commands + " -S -qmp unix:monitor,server=on,wait=off"],
            cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            until(lambda: machine.poll() is not None or os.path.exists(folder + "/monitor"), 60,
                  "QEMU is there")
            log.seek(0)
            expect(machine.poll() is None, f"QEMU takes it all: {log.read().decode()}")
            found = [f"0000:{bus['bus']:02x}:{d['slot']:02x}.{d['function']}"
                     for bus in ask(folder, "query-pci") for d in bus["devices"]
                     if d["class_info"]["class"] == 0x200]
            expect(len(found) == 2 and device in found, f"the data port is {device}: {found}")
        finally:
            machine.kill()
            machine.wait()
    expect(os.path.getsize(folder + "/cairn-amd64.img") == 20 << 30, "the disk is larger")


try:
    with tempfile.TemporaryDirectory(prefix="cairn-qemu-", dir="/var/tmp") as temporary:
        test(temporary)
    note("qemu: the page's commands are taken")
except Failed as failure:
    note(f"FAILED: {failure}")
    sys.exit(1)
