#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""shared_nic.py BUILD_DIR [CASE]...: servers with one NIC move to af_xdp:, and stay reachable for
OpenSSH and Redis clients. A network change that prevents new logins rolls back. Needs root."""
import json
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from faults import send
from harness.lab import expect, main, note, until
from harness.resp import Client, answers
from harness.upgrade.machine import run
from machines import HOME, machines, on_all
from openssh import fetch_openssh
from world import SETTINGS, World

ADDRESSES = "--addresses", "10.77.0.1/24,10.77.0.2/24,10.77.0.3/24"
MOVE = "cluster", "device", "af_xdp:eth0", "--yes"
# Attaches a program that passes every frame to eth0, until this process ends.
OTHER_PROGRAM = """import ctypes, socket, struct, time
bpf, code = ctypes.CDLL("libbpf.so.1"), struct.pack("<4I", 0xb7, 2, 0x95, 0)
program = bpf.bpf_prog_load(6, b"firewall", b"MIT", code, ctypes.c_size_t(2), None)
assert bpf.bpf_link_create(program, socket.if_nametoindex("eth0"), 37, None) >= 0
time.sleep(3600)
"""


def fail(violation):
    raise violation


def ctl(w, *words, code=0, text="", **environment):
    result = w.ctl(*words, **environment)
    expect(result.code == code and text in result.out + result.err, str(result))
    return result


def install_nic(server, queues, key):
    port, sizes = f"m{server.pid}p0", f"numrxqueues {queues} numtxqueues {queues}"
    server.shell("ip link del eth0 && ip link del eth1")
    run(*f"ip link add {port} up master br0 {sizes} type veth peer name eth0 {sizes} "
        f"netns {server.pid}".split())
    server.shell(f"ip address add {server.address}/24 dev eth0 && ip link set eth0 up && "
                 "rm -f /etc/ssh/ssh_host_ed25519_key")
    server.serve_ssh(key)


def create(w, queues, *options):
    w.start()
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", HOME / "key")
    on_all(list(w.servers.values()),
           lambda server: install_nic(server, queues, (HOME / "key.pub").read_text()))
    run("ip", "neighbour", "flush", "dev", "br0")
    w.environment |= {"PATH": "/usr/sbin:/usr/bin", "CAIRN_SSH": (
        f"ssh -F none -i {HOME}/key -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no "
        "-o LogLevel=ERROR -o KexAlgorithms=curve25519-sha256")}
    ctl(w, "cluster", "create", *(f"root@{server.address}" for server in w.servers.values()),
        *options, *(f"--set={setting}" for setting in (
            *SETTINGS, "redis.listen=0.0.0.0:6379", "redis.open=true")),
        CAIRN_CONTEXT=None)


def program_of(server):
    return json.loads(server.shell("ip -j link show eth0").stdout)[0].get("xdp")


def status_of(server, route="status"):
    return json.loads(server.shell(f"cairnctl api /v1/{route}").stdout)


def move(w, queues, vlan):
    """The test kernel need not support VLANs, so tagged nodes start with packet sockets."""
    create(w, queues, "--device",
           *(("af_packet:eth0", *ADDRESSES, f"--set=net.vlan={vlan}") if vlan else ("udp:",)))
    ctl(w, *MOVE, *ADDRESSES)
    for server in w.servers.values():
        until(lambda: answers(f"{server.address}:6379", "set", "k", 1) == "OK", 60,
              f"the gateway of {server.name} writes")
        status = status_of(server)
        expect((status["ports"][0]["xdp"], status["dataplane"]["path"]) ==
               ("native", "partial-bypass") and "CAIRN-0168" not in str(status), str(status))
    ctl(w, "status", "-o", "table", text="uses af_xdp:eth0 in native mode")


def kills(w):
    create(w, 4, "--device", "af_xdp:eth0", *ADDRESSES)
    server = w.servers["node1"]
    with Client(f"{server.address}:6379") as client:
        def is_replaced():
            client.says("PONG", "ping")
            expect(program_of(server), "the filter stays attached")
            return program_of(server) != before

        for _ in range(20):
            before, pid = program_of(server), status_of(server)["dataplane"]["pid"]
            send(server.pids("cairn-dataplane"), signal.SIGKILL)
            until(lambda: status_of(server)["dataplane"]["pid"] != pid, 60, "the dataplane exits")
            server.shell("cairnctl node start --wait 0s", code=None)  # skips the backoff
            until(is_replaced, 60, "a new dataplane attaches its filter")
    until(lambda: status_of(server)["healthy"], 60, "the node serves again")
    server.shell("cairnctl node stop")
    expect(program_of(server) and answers(f"{server.address}:6379", "ping") == "PONG",
           "the host is reachable while the dataplane is stopped")
    server.shell("systemctl stop cairn")
    expect(not program_of(server), "stopping the service removes the filter")


def refusals(w):
    create(w, 1, "--device", "udp:")
    server, one = w.servers["node1"], ("--node", "1", "--addresses", "10.77.0.2/24")
    ctl(w, "cluster", "device", "bypass", code=5, text="cluster device af_xdp:eth0")
    ctl(w, "config", "set", "--node", "1", "net.device=af_xdp:eth0",
        f"net.address={server.address}/24", code=5, text="would cut off the host's address")
    server.do("systemd-run", "--unit", "firewall", "python3", "-c", OTHER_PROGRAM)
    other = until(lambda: program_of(server), 60, "the other program is attached")
    ctl(w, *MOVE, *one, code=1, text="already has the XDP program 'firewall'")
    expect(program_of(server) == other, "the other program stays")
    server.shell("systemctl stop firewall")
    server.switch_port("ip", "link", "set", "PORT", "mtu", "65535")  # too large for veth's XDP
    ctl(w, *MOVE, *one)
    status = status_of(server)
    expect((status["ports"][0]["xdp"], status["dataplane"]["path"]) == ("generic", "kernel"),
           f"generic XDP is no bypass: {status}")
    notices = {notice["id"]: str(notice) for notice in status["notices"]}
    expect("MTU" in notices.get("CAIRN-0168", "").partition("refuses XDP")[2].partition("'")[0],
           f"a notice has the driver's reason: {notices}")
    ctl(w, "cluster", "device", "udp:", "--yes")
    expect(not program_of(server), "leaving af_xdp: removes the filter")


def confirmation(w):
    """The firewall admits the command's established connection, but no new one."""
    create(w, 1, "--device", "udp:")
    server = w.servers["node1"]
    w.environment["CAIRN_SSH"] += (f" -o ControlMaster=auto -o ControlPath={HOME}/%C"
                                   " -o ControlPersist=120")
    ctl(w, "status")
    server.shell("nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }"
                 "; add rule ip cut in tcp dport 22 tcp flags == syn drop'")
    change = "config", "set", "--node", "1", "net.join_mib_s=7", "--wait"
    ctl(w, *change, "20s", code=1, text="over a new connection")
    expect("join_mib_s" not in server.shell("cat /etc/cairn/node.toml").stdout, "it rolled back")
    pending = ThreadPoolExecutor().submit(ctl, w, *change, "120s")
    until(lambda: status_of(server, "config")["trial"]["unconfirmed"], 60,
          "the node awaits the confirmation")
    server.shell("nft delete table ip cut")
    pending.result()
    expect("join_mib_s" in server.shell("cat /etc/cairn/node.toml").stdout, "the change is kept")
    for path in HOME.iterdir():
        if path.is_socket():
            run("ssh", "-q", "-F", "none", "-O", "exit", "-S", path, "unused")


CASES = {"one_queue": lambda w: move(w, 1, 0), "four_queues": lambda w: move(w, 4, 0),
         "one_queue_vlan": lambda w: move(w, 1, 7), "four_queues_vlan": lambda w: move(w, 4, 7),
         "kills": kills, "refusals": refusals, "confirmation": confirmation}


def test(build, names):
    fetch_openssh()
    with machines(Path(build).resolve(), 3) as servers:
        for name in names or CASES:
            try:
                CASES[name](World(servers, None, fail))
            except Exception:
                note(servers["node1"].try_do("journalctl", "-u", "cairn", "-n", "30").stdout)
                raise
            note(f"passed: {name}")


main(test)
