#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""offload.py BUILD_DIR: segmentation offload is used where a path carries it, and no request fails
where it does not. Needs root and nft."""
import contextlib
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.cabling import config, enable_offload, run
from harness.lab import ENGINE, Lab, expect, main, note, until
from harness.namespaces import isolate

NODES = range(3)
CLIENT = None  # in place of a node: the namespace of this script and its clients
OFFLOADED, SENT = "worker.offload_frames", "port.tx_frames"
SUSPENDED = "worker.offload_suspensions"
# No fault may exclude a node, so the timers must tolerate a busy machine.
TIMERS = ("election_us=1000000,detect_us=2000000,lease_us=2400000,recover_ms=5000,"
          "holddown_ms=2400,slow_ms=20000,slow_factor=0")
# Uniform keys keep all shards busy.
GENERATOR = ("run --transport udp --closed --mix get:80,put:20 --value 1024 --keys 1000 "
             "--warmup 0 --secs 0.7 --timeout 30")
LIBCAIRN = "client --op put --value 800 --keys 1000 --warmup 0 --requests 6000"


def enter(lab, node):
    return [] if node is CLIENT else ["ip", "netns", "exec", lab.description()["netns"][node]]


def run_at(lab, node, command):
    run(" ".join([*enter(lab, node), command]))


def restart(lab, nodes, device, workers=1):
    """With udp, the address belongs to the kernel, and otherwise to the dataplane."""
    for node in nodes:
        lab.ctl("lab", "kill", node, code=0)
        address, is_udp = f"10.77.0.{node + 1}", device == "udp:"
        run_at(lab, node, "ip address flush dev eth0")
        if is_udp:
            run_at(lab, node, f"ip address add {address}/24 dev eth0")
        text = config(lab, node).read_text()
        for name, value in (("device", f'"{device}"'), ("workers", workers),
                            ("address", f'"{address}{"" if is_udp else "/24"}"')):
            text = re.sub(f"(?m)^{name} = .*", f"{name} = {value}", text)
        config(lab, node).write_text(text)
        lab.ctl("lab", "start", node, code=0)
        lab.serving(60)


@contextlib.contextmanager
def firewall(lab, nodes, hook, rule, kind="filter"):
    """A filter on a veth interface sees a train as one long packet."""
    table = f"table ip fault {{ chain c {{ type {kind} hook {hook} priority 0; {rule}; }}; }}"
    for node in nodes:
        subprocess.run([*enter(lab, node), "nft", table], check=True, timeout=60)
    yield
    for node in nodes:
        run_at(lab, node, "nft delete table ip fault")


def start_load(lab, command, **env):
    child = subprocess.Popen([os.path.join(lab.bin, "..", "perf", "cairn-bench"), *command.split(),
                              "--target", f"lab:{lab.dir}", "--inflight", "128"],
                             env=dict(lab.env, **env), stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, text=True)
    lab.children.append(child)
    return child


def finish_load(child):
    """cairn-bench checks every response."""
    output = child.communicate(timeout=120)[0]
    expect(child.returncode == 0 and not re.search("TIMEOUT|UNKNOWN", output),
           f"every request succeeds: {output[-1500:]}")


def sample(lab):
    counters = lab.counters()
    for node in NODES:
        link = subprocess.check_output([*enter(lab, node), "cat", "/proc/self/net/dev"], text=True)
        counters[node]["messages"] = int(link.partition("eth0:")[2].split()[9])
    return counters


def load(lab, commands=(GENERATOR, LIBCAIRN), **env):
    """Returns the increase of each node's counters."""
    before = sample(lab)
    for command in commands:
        finish_load(start_load(lab, command, **env))
    rise = [{name: new[name] - old[name] for name in old} for old, new in zip(before, sample(lab))]
    expect(not any(n["worker.drop_shard"] for n in rise), "no datagram reaches the wrong worker")
    return rise


def in_use(lab, what, nodes=NODES, commands=(GENERATOR, LIBCAIRN)):
    """A stalled machine lets confirmations expire, so one good run is enough."""
    def observed():
        rise = load(lab, commands)
        note(f"{what}: " + ", ".join(f"{n.get(OFFLOADED, 0)} of {n[SENT]} frames in "
                                     f"{n['messages']} messages" for n in rise))
        expect(not any(rise[n].get(OFFLOADED) for n in NODES if n not in nodes),
               f"{what}: only the nodes {nodes} use offload")
        return all(rise[n][OFFLOADED] > rise[n][SENT] / 4 and rise[n]["messages"] < rise[n][SENT]
                   for n in nodes)

    until(observed, 60, f"{what}: offload is in use")


def fall_back(lab, what):
    """Confirmations from before the fault may last into the first run."""
    def observed():
        frames = [n[OFFLOADED] for n in load(lab)]
        note(f"{what}: {frames} frames")
        return not any(frames)

    until(observed, 20, f"{what}: offload is not in use")


def during_load(lab, fault):
    """Starts a fault while trains are in flight."""
    before = sum(lab.counted(OFFLOADED))
    child = start_load(lab, GENERATOR + " --secs 2")
    until(lambda: sum(lab.counted(OFFLOADED)) > before + 1000, 60, "trains are in flight")
    with fault:
        finish_load(child)


@contextlib.contextmanager
def small_routes(lab):
    """The kernel refuses trains whose segments exceed the MTU, but fragments single packets."""
    for node in NODES:
        run_at(lab, node, "ip route replace 10.77.0.0/25 dev eth0 mtu lock 1000")
        run_at(lab, node, "ip route replace 10.77.0.128/25 dev eth0 mtu lock 1000")
    yield
    for node in NODES:
        run_at(lab, node, "ip route flush proto boot")


def check_faults(lab):
    everywhere = [*NODES, CLIENT]
    faults = {
        "refused by the route": lambda: small_routes(lab),
        "refused by a firewall": lambda: firewall(lab, everywhere, "output",
                                                  "meta l4proto udp meta length > 1500 drop"),
        "dropped": lambda: firewall(lab, NODES, "input", "meta length > 1500 drop"),
        "dropped towards clients": lambda: firewall(lab, [CLIENT], "input",
                                                    "meta l4proto udp meta length > 1500 drop"),
    }
    for what, fault in faults.items():
        during_load(lab, fault())
        with fault():
            if what.endswith("clients"):
                load(lab)
            else:
                fall_back(lab, what)
    for nodes in NODES, [CLIENT]:
        with firewall(lab, nodes, "input", "meta l4proto udp meta length > 3000 drop"):
            rise = load(lab)
        expect(nodes != NODES or any(n[SUSPENDED] for n in rise), "the loss is noticed")
    note("only long trains dropped: suspended")
    in_use(lab, "after the faults")


def check_networks(lab):
    ports = "udp dport != 7400-7403 udp sport != 7400-7403 drop"
    with firewall(lab, NODES, "input", ports):
        in_use(lab, "only the shards' ports are open")
    nat = "ip saddr 10.77.0.254 meta l4proto udp masquerade fully-random"
    with firewall(lab, [CLIENT], "postrouting", nat, "nat"):
        in_use(lab, "a NAT with one mapping per port")
    # The kernel now segments each train before the link, as for a NIC.
    for node in NODES:
        run_at(lab, node, "ip link set eth0 gso_max_segs 1")
    run(f"ip link set {lab.description()['bridge']} gso_max_segs 1")
    until(lambda: all(n[OFFLOADED] > n[SENT] / 4 for n in load(lab)), 60, "trains on a wire")
    for node in NODES:
        run_at(lab, node, "ip link set eth0 gso_max_segs 65535")
    run(f"ip link set {lab.description()['bridge']} gso_max_segs 65535")


def check_restarts(lab):
    """One client stays busy while a node changes its workers and its device."""
    restart(lab, [1], "udp:", workers=2)
    child = start_load(lab, "run --transport udp --op get --value 1024 --keys 1000 --client 1 "
                       "--closed --warmup 0 --secs 6 --timeout 30")
    before = lab.counted(OFFLOADED)[2]
    until(lambda: lab.counted(OFFLOADED)[2] > before + 5000, 60, "trains are in flight")
    restart(lab, [2], "udp:", workers=3)
    finish_load(child)
    in_use(lab, "1, 2 and 3 workers")
    restart(lab, [0], "af_packet:eth0")
    in_use(lab, "one DPDK device", [1, 2])
    restart(lab, [1], "af_packet:eth0", workers=2)
    in_use(lab, "libcairn alone", [2], ["client --op get --value 800 --keys 1000 --requests 50k"])
    expect(not load(lab, CAIRN_GSO="off")[2][OFFLOADED], "CAIRN_GSO=off disables it")


def test(build, _args):
    isolate()
    os.environ["CAIRN_TRANSPORT"] = "udp"  # shared memory would bypass the device
    with Lab(build) as lab:
        lab.ctl("lab", "up", "--engine", ENGINE, "--timers", TIMERS, "--links", "veth",
                "--shards", 4, "--wal-bytes", "64MiB", "--keys", 20000, code=0)
        enable_offload(lab.description()["bridge"])
        restart(lab, NODES, "udp:")
        in_use(lab, "one worker")
        check_faults(lab)
        check_networks(lab)
        check_restarts(lab)


main(test)
