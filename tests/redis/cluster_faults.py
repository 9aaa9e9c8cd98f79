#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""cluster_faults.py BUILD_DIR [FAULTS [SEED]]: the cluster ports while shares move. Histories stay
linearizable, a client with an old map covers every key exactly once, and the gateways agree on the
map through a broken link. With TLS, health reports a host that clients could not verify."""
import contextlib
import itertools
import os
import random
import signal
import ssl
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from cluster_rig import PORT, Cairn, Router, slot_map
from failover import ADDRESSES, cut_data_network
from harness import lab as labs
from harness.lab import expect, note, until
from harness.namespaces import isolate
from harness.resp import Client, Error, Lab, answers
from histories import Load

KEYS = sorted(b"key%d" % i for i in range(300))


class ClusterLoad(Load):
    """Half of the clients keep their map until a connection fails. The others often reload it."""

    def __init__(self, places, seed):
        self.maps = set()
        super().__init__(places, seed)

    def run(self, number):
        rng = random.Random(self.seed * 100 + number)
        while not self.stops:
            try:
                with Router(rng.choice(self.places), timeout=3) as router:
                    self.maps.add(tuple(servers[0] for _, _, servers in router.map))
                    while not self.stops and (number % 2 or rng.random() > 0.02):
                        key, words = self.draw(rng)
                        self.ask(router.master_of(key), [(key, words)])
                        time.sleep(0.002)
            except (OSError, EOFError):
                time.sleep(0.05)


@contextlib.contextmanager
def killed(cairn, node):
    cairn.lab.ctl("lab", "kill", node, code=0)
    yield
    cairn.lab.ctl("lab", "start", code=0)


@contextlib.contextmanager
def paused(cairn, node, program):
    pid = cairn.lab.pid(program, node)
    os.kill(pid, signal.SIGSTOP)
    yield
    os.kill(pid, signal.SIGCONT)


FAULTS = (killed, lambda cairn, node: cut_data_network(None, cairn.namespaces[node]),
          lambda cairn, node: paused(cairn, node, "cairn-redis"),
          lambda cairn, node: paused(cairn, node, "cairnd"))


def await_move(cairn, node):
    seed, home = cairn.seeds[(node + 1) % 3], f"{ADDRESSES[node]}:{PORT + node}"
    until(lambda: (slots := slot_map(seed)) and slots[node][2][0] != home, 30,
          f"the share of node {node} moves")


def check_histories(cairn, count, seed):
    rng, load = random.Random(seed), ClusterLoad(cairn.seeds, seed)
    for fault in itertools.islice(itertools.cycle(FAULTS), count):
        node = rng.randrange(3)
        with fault(cairn, node):
            await_move(cairn, node)
            load.goes_on("while a share has moved")
        cairn.lab.serving(120)
        cairn.await_formed()
        load.goes_on("after the share has returned")
    load.check(f"{ADDRESSES[0]}:6379", database=15)
    expect(len(load.maps) > 1, "shares have moved")
    note(f"{count} faults, {len(load.maps)} maps, {len(load.history)} keys, all linearizable: "
         f"{dict(load.outcomes)}")


def scan(client):
    cursor, keys = client("scan", 0)
    while cursor != b"0":
        cursor, more = client("scan", cursor)
        keys += more
    return set(keys)


def expect_keys(router, keys):
    masters = router.masters()
    expect(sorted(key for master in masters for key in master("keys", "*")) == keys, "KEYS")
    expect(sorted(key for master in masters for key in scan(master)) == keys, "SCAN")
    expect(sum(master("dbsize") for master in masters) == len(keys), "DBSIZE")


def check_old_map(cairn):
    cairn.clear()
    cairn.lab.ctl("kv", "put", "native", "1", code=0)
    cairn.kill(0)
    await_move(cairn, 0)
    expect(cairn.masters()[1:] == [f"{ADDRESSES[n]}:{PORT + n}" for n in (1, 2)], "no other moves")
    with Router(cairn.seeds[1]) as old:
        cairn.start(0)
        cairn.lab.serving(60)
        cairn.await_formed()
        with Router(cairn.seeds[1]) as new:
            expect(new.map[0][2][0] == cairn.seeds[0], "the share returns")
            for key in KEYS:
                new("set", key, key)
            expect(all(old("get", key) == key for key in KEYS), "the old map finds every value")
            expect_keys(old, KEYS)
            for master in old.masters():
                master.says("OK", "flushall")
            expect_keys(new, [])
    cairn.lab.ctl("kv", "get", "native", code=0)


def check_broken_link(cairn):
    def nft(script):
        subprocess.run(["nft", "-f", "-"], input=script, text=True, check=True)

    def agree():
        serving = [seed for seed in cairn.seeds if answers(seed, "set", "b", 1) == "OK"]
        maps = [slot_map(seed) for seed in serving]
        return len(maps) >= 2 and maps[0] and maps == maps[:1] * len(maps)

    ends = [f'"{cairn.lab.description()["bridge"]}-v{node}"' for node in (0, 1)]
    rules = "".join(f"iifname {one} oifname {other} drop; " for one, other in (ends, ends[::-1]))
    nft(f"table bridge cut {{ chain c {{ type filter hook forward priority 0; {rules}}}; }}")
    time.sleep(4)  # until the entries from before the fault are outdated
    until(lambda: all(agree() and not time.sleep(0.3) for _ in range(5)), 60, "the maps agree")
    note(f"without the link between nodes 0 and 1, the masters are {cairn.masters()}")
    nft("delete table bridge cut")
    cairn.lab.serving(120)
    cairn.await_formed()


def check_tls(cairn):
    lab, certificate = cairn.lab, cairn.lab.path("both.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=cairn", "-addext",
                    "subjectAltName=DNS:node0,DNS:node1,DNS:node2", "-keyout", certificate, "-out",
                    certificate], check=True, capture_output=True)
    lab.configure(range(3), tls_listen='"0.0.0.0:6380"', tls_cert=f'"{certificate}"',
                  cluster_tls_port=7100)
    until(lambda: "CAIRN-0169" in lab.ctl("health").err, 30, "health reports the host")
    for node in range(3):
        lab.configure([node], announce=f'"node{node}"')
    until(lambda: "CAIRN-0169" not in lab.ctl("health").err, 30, "the finding ends")
    cairn.await_formed()
    context = ssl.create_default_context(cafile=certificate)
    context.check_hostname = False
    with Client("node0:7100", tls=context) as client:
        labs.eventually(lambda: client.says(Error("MOVED 15495 node2:7102"), "get", "a"), 30)


def check_withdrawal(cairn):
    """A node that closes its cluster ports must stop reporting the gateways that it once heard."""
    cairn.lab.configure([2], cluster_port=None, cluster_tls_port=None)
    cairn.kill(0)
    until(lambda: cairn.masters() == [f"node1:{PORT + share}" for share in range(3)], 30,
          "node 1 is the master of all shares")
    cairn.start(0)


def test(build, args):
    count = int(args[0]) if args else len(FAULTS)
    seed = int(args[1]) if args[1:] else 1
    isolate()
    with Lab(build) as lab:
        cairn = Cairn(lab, "--shards", "2")
        check_histories(cairn, count, seed)
        check_old_map(cairn)
        check_broken_link(cairn)
        check_tls(cairn)
        check_withdrawal(cairn)


labs.main(test)
