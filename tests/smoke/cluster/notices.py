#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""notices.py BUILD_DIR [af_packet]: with a key file, down notices need no configuration.

The nodes use the udp: device, or the named one, which needs root."""
import os
import re
import signal
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.cabling import run
from harness.lab import expect, main, until
from harness.namespaces import isolate
from harness.resp import Lab


def remove_control_addresses(lab):
    lab.ctl("lab", "kill", "all", code=0)
    for node in range(3):
        path = Path(lab.dir, f"node{node}", "node.toml")
        text, count = re.subn(r"(?m)^(\[control]\nlisten|control) = .*\n", "", path.read_text())
        expect(count > 1, f"{path} had no control addresses")
        path.write_text(text)
    lab.ctl("lab", "start", code=0)


def add_host_addresses(lab):
    """Gives each machine an address of its own beside the dataplane's, as a real server has."""
    for node, namespace in enumerate(lab.description()["netns"][:3]):
        run(f"ip -n {namespace} address add 10.77.0.{101 + node}/24 dev eth0")


def has_exited(lab, observer, node):
    status = lab.status(*lab.socket(observer))
    return status["members"][node]["exited"]


def test(build, args):
    if args:
        isolate()
    with Lab(build) as lab:
        if args:
            lab.up_patient("--links", "veth")
            add_host_addresses(lab)
        else:
            lab.up_patient("--links", "udp")
            remove_control_addresses(lab)
        until(lambda: lab.status()["cluster"]["version"] == lab.members()[0]["release"], 60,
              "the cluster has its version")
        lab.ctl("kv", "put", "key", "before", code=0)
        # cairnd cannot restart the dataplane without its log, so only a notice tells the peers.
        data = Path(lab.dir, "node2", "data")
        (data / "stream-0.wal").rename(data / "aside")
        os.kill(lab.pid("cairn-dataplane", 2), signal.SIGKILL)
        for observer in (0, 1):
            until(lambda node=observer: has_exited(lab, node, 2), 30,
                  f"node {observer} learns that the dataplane has exited")
        lab.ctl("kv", "put", "key", "after", code=0)


main(test)
