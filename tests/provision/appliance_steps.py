#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""appliance_steps.py BUILD_DIR: rehearses, applies and withdraws a plan with the appliance's
scripts and a stand-in for systemd. Needs root."""
import json
import os
import socket
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.image.machine import CARD, Machine, enter, make_ports, run
from harness.lab import expect, note


CLUSTER = "0000000000c0ffee"
CONFIG = """[node]
id = {node}
data = "/var/lib/cairn"
[cluster]
id = "c0ffee"
keys = "/data/keys/cluster.keys"
[net]
device = "af_packet:eth1"
address = "10.77.0.1/24"
[storage]
wal_bytes = "8MiB"
"""


def step(machine, name, **request):
    machine.write("test/request", json.dumps({"cluster": CLUSTER, **request}))
    return json.loads(machine.do("sh", "-c", f"cairnctl provision {name} < /test/request").stdout)


def succeed(machine, name, state, **request):
    response = step(machine, name, **request)
    expect("error" not in response, f"{name}: {response}")
    expect(step(machine, "inspect")["state"] == state, f"the machine is {state} after {name}")


def changes_device(machine):
    """A NIC stays bound while a change is on trial, and afterwards only if the node uses it."""
    def is_bound():
        return machine.read(CARD + "/driver_override") == "vfio-pci\n"

    device, path = "pci:0000:03:00.0", "data/config/node.toml"
    original, take = machine.read(path), {"settings": {"net.device": device}}
    machine.write(path, original.replace("eth1", "eth2"))
    expect("error" in step(machine, "take", **take) and not is_bound(), "the node keeps its port")
    machine.write(path, original)
    succeed(machine, "take", "configured", **take)
    machine.write(path + ".trial", "")
    succeed(machine, "release", "configured")
    expect(is_bound(), "the NIC is bound during the trial")
    os.unlink(machine.path(path + ".trial"))
    machine.write(path, original.replace("af_packet:eth1", device))
    succeed(machine, "release", "configured")
    expect(is_bound(), "the node keeps its new NIC")
    succeed(machine, "take", "configured", settings={"net.device": "udp:"})
    machine.write(path, original)
    succeed(machine, "release", "configured")
    expect(not is_bound(), "the kernel has the NIC back")


def takes_leased_nic(machine):
    """A NIC with an address is spare only if that is an unused lease in the subnet of SSH."""
    def is_taken(address, reached_at):
        run("ip", "address", "add", f"{address}/24", "dev", "eth2")
        ports = step(machine, "inspect", reached_at=reached_at)["ports"]
        response = step(machine, "take", reached_at=reached_at,
                        settings={"net.device": "pci:0000:03:00.0"})
        expect(bool(ports) != ("error" in response), f"the steps agree: {ports} {response}")
        succeed(machine, "release", "configured")
        run("ip", "address", "flush", "dev", "eth2")
        return bool(ports)

    run("ip", "link", "set", "eth2", "up")
    expect(not is_taken("10.77.0.8", "10.77.0.9"), "a static address stays")
    machine.write(f"run/systemd/netif/leases/{socket.if_nametoindex('eth2')}", "")
    expect(not is_taken("10.77.0.9", "10.77.0.9"), "the SSH address stays")
    expect(not is_taken("10.77.0.1", "10.77.0.9"), "the node's address stays")
    expect(not is_taken("10.78.0.8", "10.77.0.9"), "another subnet stays")
    expect(is_taken("10.77.0.8", "10.77.0.9"), "a second lease is given up")


def test(machine):
    machine.do("cairnctl", "keys", "new", "/test/keys")
    plan = {"keys": machine.read("test/keys"), "join": True}
    succeed(machine, "stage", "staged", **plan,
            config=CONFIG.format(node=1) + "[cpu]\ncores = [1000]\n")
    response = step(machine, "apply", rehearse=True)
    expect("1000" in response.get("error", {}).get("text", ""), f"the check fails: {response}")
    for node in 1, 2:
        succeed(machine, "stage", "staged", **plan, config=CONFIG.format(node=node),
                previous=CLUSTER)
        machine.calls()
        succeed(machine, "apply", "staged", rehearse=True)
        expect(not any("cairn.service" in call for call in machine.calls()), "nothing starts")
        expect(not any("data" in name for name in machine.names("run/systemd/network")),
               "the port is released")
        succeed(machine, "apply", "configured")
        expect("error" in step(machine, "withdraw", node=node + 1), "another plan is kept")
        succeed(machine, "withdraw", "staged", node=node)
    succeed(machine, "stage", "staged", keys=plan["keys"], previous=CLUSTER,
            versions_above="7654321",
            config=CONFIG.format(node=0) + '[[peer]]\nid = 0\naddr = "10.77.0.1"\n')
    succeed(machine, "apply", "configured")
    expect("error" in step(machine, "withdraw", node=0) and machine.names("var/lib/cairn"),
           "an initial member keeps its logs")
    expect("7654321" in machine.do("cairnutil", "inspect", "--data", "/var/lib/cairn").stdout,
           "the logs have the version floor of a backup")
    expect(step(machine, "describe")["keys"] == step(machine, "keys")["keys"], "the description")
    changes_device(machine)
    takes_leased_nic(machine)
    schedule = {"destination": "far:cairn", "rclone": "[far]\ntype = local\n"}
    expect("error" in step(machine, "schedule", install=schedule), "a local remote is refused")
    schedule["rclone"] = "[far]\ntype = s3\n"
    succeed(machine, "schedule", "configured", install=schedule)
    expect(json.loads(machine.read("data/config/backups.json")) == schedule, "the schedule")
    succeed(machine, "files", "configured", files={"certificate": "secret"})
    expect(machine.read("data/config/certificate") == "secret", "the certificate is stored")
    expect("error" in step(machine, "destroy", cluster="01"), "another cluster's node is kept")
    # A scan that ran meanwhile would take the released NIC again.
    machine.write("test/request", json.dumps({"cluster": CLUSTER}))
    machine.do("sh", "-c", "flock -o /run/cairn-setup/lock timeout 3 cairnctl provision destroy "
               "< /test/request; test $? = 124")
    expect(step(machine, "inspect")["state"] == "configured", "destroy waits for the setup script")
    for _ in range(2):
        succeed(machine, "destroy", "blank")
    expect("certificate" not in machine.names("data/config"), "the certificate is deleted")
    note("passed: the steps on an appliance")


enter(sys.argv)
make_ports()
directory = tempfile.mkdtemp(prefix="cairn-steps-")
run("mount", "-t", "tmpfs", "tmpfs", directory)
try:
    test(Machine(directory, os.path.abspath(sys.argv[1])))
finally:
    run("umount", "-R", "-l", directory)
    os.rmdir(directory)
