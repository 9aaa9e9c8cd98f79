#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""udp.py BUILD_DIR [SCENARIO]...: clusters of udp: nodes. Needs root to create their networks."""
import ctypes
import os
import pathlib
import platform
import resource
import shutil
import socket
import struct
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from rig import Lab, Rig, expect, note, until

BUILD = sys.argv[1]
ENGINE = os.environ.get("CAIRN_SMOKE_ENGINE", "hermes")
NOBODY = 65534


def ip(namespace, *words):
    subprocess.run(["ip", *(["-n", namespace] if namespace else []), *map(str, words)], check=True)


def routed(*options, **more):
    return Rig(BUILD, engine=ENGINE, up=["--links", "routed", *options], **more)


def paths(lab):
    return [n["dataplane"]["path"] + " " + n["ports"][0]["device"] for n in lab.nodes()]


def expect_no_capabilities(lab):
    for pid in lab.processes():
        status = pathlib.Path(f"/proc/{pid}/status").read_text()
        expect("CapPrm:\t0000000000000000" in status, f"process {pid} has capabilities")


def redis(address, *words):
    """Returns the first line of the reply or, for a string, its value."""
    host, _, port = address.partition(":")
    with socket.socket(socket.AF_INET if port else socket.AF_UNIX) as s:
        s.settimeout(30)
        s.connect((host, int(port)) if port else host)
        s.sendall(f"*{len(words)}\r\n".encode() +
                  "".join(f"${len(word)}\r\n{word}\r\n" for word in words).encode())
        with s.makefile() as reply:
            line = reply.readline().strip()
            return reply.readline().strip() if line[:1] == "$" and line != "$-1" else line


def expect_redis(lab, key, value):
    first, *_, last = lab.description()["redis"]

    def replies(address, wanted, *words):
        try:
            return redis(address, *words) == wanted
        except (ConnectionRefusedError, FileNotFoundError):
            return False

    until(lambda: replies(first, "+OK", "SET", key, value), 30, "SET succeeds")
    until(lambda: replies(last, value, "GET", key), 30, "GET returns the value")


def move():
    """Under load, a node moves to af_packet:, with a /32 address and an on-link router."""
    with routed("--shards", 3, "--workers", 2) as rig:
        rig.start_lab()
        rig.healthy()
        expect_no_capabilities(rig)
        expect(paths(rig) == ["kernel udp:"] * 3, paths(rig))
        rig.start_load()
        namespace = rig.description()["netns"][2]
        config = pathlib.Path(rig.dir, "node2", "node.toml")
        config.write_text(config.read_text().replace(
            'device = "udp:"\naddress = "10.77.0.3"',
            'device = "af_packet:eth0"\naddress = "10.77.0.3/32"\ngateway = "10.77.0.253"'))
        rig.ctl("node", "stop", *rig.socket(2), code=0)
        rig.ctl("lab", "kill", 2, code=0)
        rig.more_load(300)
        ip(namespace, "address", "flush", "dev", "eth0")
        with open(config.with_name("cairnd.log"), "a") as log:
            rig.children.append(subprocess.Popen(
                ["ip", "netns", "exec", namespace, f"{rig.bin}/cairnd", "--config", config],
                stdout=log, stderr=log))
        until(lambda: len(rig.nodes()) == 3 and rig.nodes()[2].get("ports"), 30, "node 2 starts")
        rig.healthy()
        expect(paths(rig) == ["kernel udp:"] * 2 + ["kernel af_packet:eth0"], paths(rig))
        expect_redis(rig, "moved", "v" * 100_000)
        rig.kill_node(0)  # now every write depends on the moved node
        rig.more_load(1000)
        rig.start_nodes()
        rig.healthy()
        note(rig.finish()["check"])


def ip_counter(pid, name):
    names, values = pathlib.Path(f"/proc/{pid}/net/snmp").read_text().splitlines()[:2]
    return int(dict(zip(names.split(), values.split()))[name])


def vpn():
    """With an MTU of 1280, the largest entries work, and bulk traffic is not fragmented."""
    with routed() as rig:
        rig.start_lab()
        lab = rig.description()
        for host, namespace, name in ((254, None, lab["bridge"]),
                                      *((n + 1, lab["netns"][n], "eth0") for n in range(3))):
            ip(namespace, "link", "set", name, "mtu", 1280)
            ip(lab["router"], "link", "set", f"to{host}", "mtu", 1280)
        until(lambda: all(n["ports"][0]["mtu"] == 1280 for n in rig.nodes()), 30, "the new MTU")
        for node in range(3):
            key, value = str(node) * 512, "v" * 848
            rig.ctl("kv", "put", key, value, "--node", node, code=0)
            expect(rig.ctl("kv", "get", key, "--node", 2 - node, code=0).out.strip() == value, key)
        expect_redis(rig, "k" * 400, "v" * 800)
        expect_redis(rig, "large", "v" * 500_000)
        pid = rig.pid("cairn-dataplane", 0)
        before = {name: ip_counter(pid, name) for name in ("FragOKs", "OutRequests")}
        rig.load_records(5000, 200, "bulk", nodes=(0,))
        fragmented, sent = (ip_counter(pid, name) - count for name, count in before.items())
        expect(fragmented < 150, f"{fragmented} of {sent} datagrams were fragmented")
        rig.check_records("bulk", 2)
        rig.healthy()
        expect("CAIRN-0125" not in rig.ctl("health").err, rig.ctl("health"))


def address():
    """A node waits for its address, and works again when a lost address returns."""
    with routed() as rig:
        rig.start_lab()
        namespace = rig.description()["netns"][1]

        def restore():
            ip(namespace, "address", "add", "10.77.0.2/32", "dev", "eth0")
            ip(namespace, "route", "add", "10.77.0.0/24", "via", "10.77.0.253", "dev", "eth0",
               "onlink")
            rig.healthy()
            rig.ctl("kv", "put", "k", "v", "--node", 1, code=0)

        for restart in (False, True):
            ip(namespace, "address", "flush", "dev", "eth0")
            if restart:
                rig.kill_node(1, only="cairn-dataplane")
            until(lambda: "10.77.0.2 is not an address of this host" in rig.ctl("status").err, 30,
                  "the status names the missing address")
            restore()


def confine():
    """Imitates a container: no root, no locked memory, and no io_uring or NUMA system calls."""
    numa = (237, 238, 239) if platform.machine() == "x86_64" else (235, 236, 237)
    denied = (425, 426, 427, *numa)
    program = [(0x20, 0, 0, 0)]  # load the call's number
    program += [(0x15, len(denied) - i, 0, number) for i, number in enumerate(denied)]
    program += [(0x06, 0, 0, 0x7fff0000), (0x06, 0, 0, 0x50001)]  # allow; fail with EPERM
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *row) for row in program))
    libc, zero = ctypes.CDLL(None), ctypes.c_ulong(0)
    resource.setrlimit(resource.RLIMIT_MEMLOCK, (0, 0))
    header = struct.pack("HP", len(program), ctypes.addressof(code))
    expect(libc.prctl(22, ctypes.c_ulong(2), header, zero, zero) == 0, "seccomp is enabled")
    os.setgroups([])
    os.setgid(NOBODY)
    os.setuid(NOBODY)


def container():
    """A confined user runs a cluster, and local clients find it through a node's socket."""
    with Lab(BUILD) as lab:
        for name in ("cairnctl", "cairnd", "cairnutil", "cairn-dataplane", "cairn-redis"):
            shutil.copy(f"{lab.bin}/{name}", lab.tmp)
        os.chown(lab.tmp, NOBODY, NOBODY)
        subprocess.run([lab.path("cairnctl"), "lab", "up", "--links", "udp", "--engine", ENGINE,
                        "--shards", "4", "--workers", "2", "--wal-bytes", "16MiB"],
                       env=lab.env, preexec_fn=confine, check=True)
        expect_no_capabilities(lab)
        expect({n["dataplane"]["disk"] for n in lab.nodes()} == {"pwritev2"}, "the disk backend")
        direct = lab.nodes()[0]["dataplane"]["direct"]
        expect(("CAIRN-0110" in lab.ctl("status").err) != direct, "only the page cache is reported")
        expect_redis(lab, "greeting", "hello")
        local = {"CAIRN_LAB_DIR": lab.path("none"), "CAIRN_SOCKET": lab.socket(1)[1]}
        ports = lab.nodes()[1]["local"]["ports"]
        expect([n for n, port in enumerate(ports) if port] == [1], f"the relay's ports: {ports}")
        for node in range(3):
            lab.ctl("kv", "put", "k", node, "--node", node, code=0, env=local)
            expect(lab.ctl("kv", "get", "k", "--node", 1, env=local).out.strip() == str(node), node)


SCENARIOS = {s.__name__: s for s in (move, vpn, address, container)}

if os.geteuid() != 0:
    sys.exit(77)
for chosen in sys.argv[2:] or SCENARIOS:
    note(chosen)
    SCENARIOS[chosen]()
