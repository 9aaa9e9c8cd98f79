#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""devices.py BUILD_DIR: formats, uses, grows, damages and repairs a log on a block device.

Needs root, for loop devices over the test's own files."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

MIB = 1 << 20


def run(*command, code=0):
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    expect(done.returncode == code, f"wanted exit {code}: {done}")
    return done.stdout + done.stderr


class Device:
    """A loop device over a file."""

    def __init__(self, path, size):
        self.path = path
        with open(path, "wb") as f:
            f.truncate(size)
        self.name = run("losetup", "--find", "--show", path).strip()

    def grow(self, size):
        with open(self.path, "r+b") as f:
            f.truncate(size)
        run("losetup", "--set-capacity", self.name)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        subprocess.run(["losetup", "--detach", self.name], check=False)


def log_of(lab, node):
    return os.path.join(lab.dir, f"node{node}", "data", "stream-0.wal")


def text_of(lab, node):
    """What the node's programs have logged."""
    text, directory = "", os.path.join(lab.dir, f"node{node}")
    for name in os.listdir(directory):
        if name.endswith(".log"):
            with open(os.path.join(directory, name), errors="replace") as f:
                text += f.read()
    return text


def refusals(lab, device):
    """A device that holds any data is refused and left unchanged."""
    util = os.path.join(lab.bin, "cairnutil")
    command = [util, "format", "--data", lab.path("x"), "--cluster", "1", "--node", "0",
               "--device"]
    for what, at, data in (("partition table", 510, b"\x55\xaa"), ("data", 70000, b"x")):
        with open(device.name, "r+b") as f:
            f.seek(at)
            f.write(data)
        output = run(*command, device.name, code=5)
        expect("CAIRN-0814" in output and what in output, output)
        with open(device.name, "r+b") as f:
            f.seek(at)
            expect(f.read(len(data)) == data, "the refused device was modified")
            f.seek(at)
            f.write(bytes(len(data)))
    expect("CAIRN-0804" in run(*command, device.path, code=2), "a regular file must be refused")
    expect(not os.path.exists(lab.path("x")), "a refused command created the data directory")


def initialize(lab, device):
    """cluster init formats a blank device."""
    config = Path(lab.path("own.toml"))
    text = Path(lab.dir, "node0", "node.toml").read_text()
    config.write_text(re.sub(r"(?m)^data = .*", f'data = "{lab.path("own")}"', text))
    lab.ctl("cluster", "init", "--config", config, "--device", device.name, code=0)
    expect(os.readlink(lab.path("own", "stream-0.wal")) == device.name, "the log is the device")


def put(lab, first, count):
    rows = "".join(f"key{i}\t{'x' * 400}\n" for i in range(first, first + count))
    lab.ctl("kv", "import", "-", data=rows, code=0)


def test(build, _args):
    if os.geteuid() != 0 or not shutil.which("losetup") or not os.path.exists("/dev/loop-control"):
        return 77
    with Lab(build) as lab, Device(lab.path("disk"), 64 * MIB) as device:
        refusals(lab, device)
        lab.up("--wal-bytes", "16MiB", "--keys", 20000)
        with Device(lab.path("blank"), 32 * MIB) as blank:
            initialize(lab, blank)
        put(lab, 0, 2000)
        note("devices: node 2 restarts with its log on a device")
        lab.ctl("lab", "kill", 2, code=0)
        path = log_of(lab, 2)
        run("dd", f"if={path}", f"of={device.name}", "bs=1M", "status=none")
        os.unlink(path)
        os.symlink(device.name, path)
        lab.ctl("lab", "start", 2, code=0)
        lab.serving()
        expect("log_grows" in text_of(lab, 2), "the log did not grow to fill the device")
        put(lab, 2000, 2000)
        device.grow(96 * MIB)
        lab.ctl("lab", "kill", 2, code=0)
        lab.ctl("lab", "start", 2, code=0)
        lab.serving()
        expect("to_mib=96" in text_of(lab, 2), "the log did not grow with the device")

        note("devices: a damaged log is repaired from the peers")
        lab.ctl("lab", "kill", 2, code=0)
        with open(device.name, "r+b") as f:
            f.seek(8192 + 100)
            f.write(b"damage")
            os.fsync(f.fileno())
        output = run(os.path.join(lab.bin, "cairnutil"), "verify", "--data", os.path.dirname(path),
                     code=1)
        expect("damaged at offset" in output, f"verify missed the damage: {output}")
        lab.ctl("lab", "kill", "all", code=0)
        lab.ctl("lab", "start", 2, "-w", "1s")
        until(lambda: "log_damaged" in text_of(lab, 2), 30, "node 2 reports the damage")
        with open(path + ".damaged", "rb") as f:
            expect(b"key3999" in f.read(), "the device was not copied before it was reused")
        lab.ctl("lab", "start", code=0)
        lab.serving(60)
        keys = [f"key{i}" for i in range(0, 4000, 100)]
        expect(lab.export(2, keys) == lab.export(0, keys), "node 2 differs after the repair")
        lab.ctl("lab", "kill", 2, code=0)
        lab.ctl("lab", "start", 2, code=0)
        lab.serving()
        lab.ctl("lab", "down", code=0)
    with Lab(build) as lab, Device(lab.path("disk"), 64 * MIB) as device:
        note("devices: a node is formatted on a device")
        lab.up("--nodes", 1)
        lab.ctl("lab", "kill", 0, code=0)
        path = log_of(lab, 0)
        os.unlink(path)
        run(os.path.join(lab.bin, "cairnutil"), "format", "--config",
            os.path.join(lab.dir, "node0", "node.toml"), "--device", device.name)
        expect(os.readlink(path) == device.name, "the log is not a link to the device")
        lab.ctl("lab", "start", 0, code=0)
        lab.serving()
        put(lab, 0, 1000)
        lab.ctl("lab", "kill", 0, code=0)
        lab.ctl("lab", "start", 0, code=0)
        lab.serving()
        expect(len(lab.export(0, ["key1", "key999"])) == 2, "keys are missing after the restart")
        lab.ctl("lab", "down", code=0)
    return 0


if __name__ == "__main__":
    main(test)
