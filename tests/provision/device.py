#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""device.py BUILD_DIR: a sudo user moves a cluster from udp: to another device and back, with a
rollback and power failures. These machines have no PCI NICs; see appliance_steps.py. Needs root."""
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import expect, note, until
from hosts import SMALL, Host, await_health, install, machines, main, on_all, refused

DEVICE = "af_packet:eth1"
MOVE = f"cairnctl cluster device {DEVICE}"
ADDRESSES = "--addresses 10.77.0.1/24,10.77.0.2/24,10.77.0.3/24"
# The node keeps its link, but its peers ignore the VLAN.
BREAK = f"{MOVE} --node node1 --set net.vlan=7"


def expect_device(desk, servers, device):
    await_health(desk, servers)
    for server in servers:
        status = json.loads(server.shell("cairnctl api /v1/status").stdout)
        expect(status["dataplane"]["device"] == device, f"{server.name} uses {device}: {status}")
    expect(desk.shell("cairnctl kv get kept").stdout.strip() == "yes", "the data is there")


def bad_input(desk, servers):
    for command, code, text in (
            ("cairnctl cluster device eth1", 2, "not a device"),
            (MOVE, 2, "--addresses"),
            (f"{MOVE} --addresses 10.77.0.1", 2, "needs 3"),
            (f"{MOVE} --addresses {desk.address},10.77.0.2,10.77.0.3", 5, "in use"),
            (f"{MOVE} --addresses 10.77.0.1,10.77.0.1,10.77.0.3", 5, "two nodes"),
            (f"cairnctl cluster device bypass {ADDRESSES}", 5, "no spare NIC"),
            (f"cairnctl cluster device pci:0000:ee:00.0 {ADDRESSES}", 5, "not a NIC"),
            ("cairnctl cluster device udp: --set redis.socket=/run/x", 5, "cannot set"),
            (f"{MOVE} {ADDRESSES} --dry-run", 0, "nothing was changed")):
        refused(desk, servers, command, code, text)


def concurrent(desk, servers):
    """One command stalls in its first step for longer than the lease of the restart lock."""
    lock = "/run/cairn-provision.lock"
    servers[2].shell(f"systemd-run --unit stall flock {lock} sleep infinity")
    until(lambda: servers[2].shell(f"flock -n {lock} true", code=None).returncode, 60, "the stall")
    first = ThreadPoolExecutor().submit(desk.shell, f"{MOVE} {ADDRESSES}")
    until(lambda: servers[2].shell("pgrep -f 'cairnctl [p]rovision$'", code=None).stdout, 120,
          "the first command's step")
    second = refused(desk, servers, f"{MOVE} --node node0 --addresses 10.77.0.9", 5, "CAIRN-0619")
    expect("inspecting" not in second.stderr, f"the second command runs no step: {second.stderr}")
    servers[2].shell("systemctl stop stall")
    note(first.result().stdout + first.result().stderr)


def rolls_back(desk, servers):
    """A firewall blocks the first node's sockets."""
    servers[0].shell("ip rule add ipproto udp dport 7400-7463 blackhole")
    done = desk.shell("cairnctl cluster device udp: --node node0 --wait 8s", code=1)
    expect("node0 rolled back" in done.stderr, done.stderr)
    servers[0].shell("ip rule del ipproto udp dport 7400-7463 blackhole")
    expect_device(desk, servers, DEVICE)


def loses_power_on_trial(desk, servers):
    desk.shell(f"systemd-run --unit move -E HOME=/root {BREAK}")
    until(lambda: "vlan" in servers[1].shell("cat /etc/cairn/node.toml").stdout, 120, "the trial")
    desk.shell("systemctl stop move")
    on_all(servers, Host.power_off)
    on_all(servers, Host.boot)
    expect_device(desk, servers, DEVICE)


def test(build, _):
    with machines(build, 3) as (desk, servers):
        on_all([desk, *servers], lambda machine: install(machine, "cairn-tools", "cairn"))
        on_all(servers, lambda server: server.add_sudo_user("admin"))
        desk.shell(f"cairnctl cluster create admin@node0 admin@node1 admin@node2 {SMALL} "
                   "--set memory.hugepages=never && cairnctl kv put kept yes")
        bad_input(desk, servers)
        concurrent(desk, servers)
        expect_device(desk, servers, DEVICE)
        expect("restarting" not in refused(desk, servers, f"{MOVE} {ADDRESSES}", 0, "").stderr,
               "a second run does nothing")
        for case in rolls_back, loses_power_on_trial:
            case(desk, servers)
            note(f"passed: {case.__name__}")
        desk.shell("cairnctl cluster device udp:")
        expect_device(desk, servers, "udp:")


main(test)
