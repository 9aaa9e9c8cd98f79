#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""ranges.py BUILD_DIR: ranges against a real etcd, in cairnctl, and across a failover."""
import base64
import http.client
import importlib
import json
import os
import random
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import expect, main, note, until
from harness.ports import free_ports
from harness.resp import Client, Lab

ROOT = Path(__file__).resolve().parents[3]
SYMBOLS = [b"\0", b"\1", b"a", b"{", b"}", b"\x7f", b"\x80", b"\xfe", b"\xff"]
ORDERS = [f"orders/{i:05}" for i in range(6000)]


def encoded(**fields):
    return {name: base64.b64encode(value).decode() if isinstance(value, bytes) else value
            for name, value in fields.items()}


class Etcd:
    def __init__(self, lab):
        program = shutil.which("etcd", path=f"{ROOT}/.build/peers/usr/bin:{os.environ['PATH']}")
        expect(program, "etcd is missing; ./quickstart test --part clients downloads it")
        ports = free_ports(2)
        client, peer = (f"http://127.0.0.1:{port}" for port in ports)
        lab.children.append(subprocess.Popen(
            [program, "--data-dir", lab.path("etcd"), "--listen-client-urls", client,
             "--advertise-client-urls", client, "--listen-peer-urls", peer,
             "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"],
            env=os.environ | {"ETCD_UNSUPPORTED_ARCH": "arm64"}, stderr=subprocess.DEVNULL))
        self.link = http.client.HTTPConnection("127.0.0.1", ports[0], timeout=60)
        until(self.listens, 60, "etcd listens")

    def listens(self):
        try:
            self.link.connect()
        except OSError:
            return False
        return True

    def call(self, name, **fields):
        self.link.request("POST", f"/v3/kv/{name}", json.dumps(encoded(**fields)))
        reply = json.loads(self.link.getresponse().read())
        expect("header" in reply, f"etcd: {reply}")
        return reply

    def range(self, prefix, limit, reverse, values, start=b"", after=b"", before=b""):
        stem = prefix.rstrip(b"\xff")
        reply = self.call("range", key=after + b"\0" if after else start or prefix or b"\0",
                          range_end=before or (stem[:-1] + bytes([stem[-1] + 1]) if stem
                                               else b"\0"),
                          limit=limit or 0, keys_only=not values,
                          sort_order="DESCEND" if reverse else "ASCEND")
        return [(base64.b64decode(kv["key"]), base64.b64decode(kv.get("value", "")))
                for kv in reply.get("kvs", [])]


def draw_key(rng, prefix=b""):
    key = prefix + b"".join(rng.choices(SYMBOLS, k=rng.randint(0 if prefix else 1, 4)))
    return key.ljust(rng.choice([511, 512]), key[-1:]) if rng.random() < 0.05 else key


def draw_range(rng):
    prefix = b"".join(rng.choices(SYMBOLS, k=rng.randint(0, 2))) if rng.random() < 0.97 else b"{a}"
    low, high = sorted(draw_key(rng, prefix) for _ in range(2))
    options = {"prefix": prefix, "limit": rng.choice([None, 1, 7, 100]),
               "reverse": rng.random() < 0.5, "values": rng.random() < 0.7}
    if rng.random() < 0.7:
        options[rng.choice(["start", "after"])] = low
    if rng.random() < 0.6 and high != b"\0":  # which means "no end" to etcd
        options["before"] = high
    return options


def equals_etcd(lab, cairn, client):
    rng, etcd, compared = random.Random(1), Etcd(lab), 0
    for _ in range(25):
        keys = list(dict.fromkeys(draw_key(rng) for _ in range(120)))
        gone = keys[:20]
        puts = {key: rng.randbytes(rng.choice([0, 9, 9, 90, 90, 848, 1200, 5000]))
                for key in keys[20:]}
        client.txn(then=[*map(cairn.txn.delete, gone), *map(cairn.txn.put, puts, puts.values())])
        etcd.call("txn", success=[{"request_delete_range": encoded(key=key)} for key in gone] +
                  [{"request_put": encoded(key=key, value=value)} for key, value in puts.items()])
        for _ in range(40):
            options = draw_range(rng)
            ours = [(e.key, e.value) for e in client.range(**options)]
            theirs = etcd.range(**options)
            expect(ours == theirs, f"{options}: {len(ours)} keys, and {len(theirs)} in etcd")
            compared += len(ours)
    expect(compared > 10000, f"only {compared} keys were compared")
    note(f"1,000 ranges with {compared} keys equal those of etcd")


def commands(lab):
    def listed(*args, verb="list", **more):
        return lab.ctl("kv", verb, "orders/", *args, code=0, **more).out.splitlines()

    expect(listed() == ORDERS, "a listing is ordered")
    expect(listed("--after", ORDERS[417], "--limit", 50) == ORDERS[418:468], "a page")
    expect(listed("--start", ORDERS[1], "--before", ORDERS[4], "--reverse") == ORDERS[3:0:-1],
           "bounds in reverse")
    for limit in 1, 700:
        expect(listed("--reverse", "--limit", limit, verb="export") ==
               [f"{key}\tv" for key in ORDERS[::-1][:limit]], "an export with a limit")
    for bad in (("--after", "0417"), ("--before", "p"),
                ("--start", ORDERS[1], "--after", ORDERS[1]),
                ("--after", ORDERS[2], "--before", ORDERS[1])):
        expect(bad[1] in lab.error("CAIRN-0424", 2, "kv", "list", "orders/", *bad).err, bad)
    lab.error("CAIRN-0406", 2, "kv", "list", "--after", "k" * 513)
    lab.error("CAIRN-0424", 2, "kv", "export", "--keys", "-", "--limit", 1, data="")
    lab.ctl("kv", "list", "--limit", 0, code=2)
    reader = {"CAIRN_KEY": lab.path("reader.key")}
    lab.ctl("client", "add", "reader", "--read", "orders/", "--out", reader["CAIRN_KEY"], code=0)
    expect(listed("--limit", 1, env=reader) == ORDERS[:1], "a reader lists its prefix")
    denied = lab.ctl("kv", "list", "--start", "orders/", env=reader)
    expect("DENIED" in denied.err and not denied.out, denied)


def databases(lab, client):
    """With more than 512 keys per shard, the nodes' counters serve DBSIZE."""
    lab.await_gateway(0)
    with Client(lab.redis(0)) as r:
        size = client.count()
        expect(r("dbsize") == size, "the size of database 0")
        r("select", 12)
        for n in range(1, 9):
            r("mset", *[word for i in range(500) for word in (f"k{n}/{i}", "")])
            expect(r("dbsize") == 500 * n, "DBSIZE follows MSET")
        r("del", "k1/1", "k1/2")
        r("set", "k1/1", "", "ex", 1000)
        expect(r("dbsize") == len(set(r("keys", "k*"))) == 3999, "DBSIZE equals KEYS")
        r("flushdb")
        expect(r("dbsize") == 0 and client.count() == size, "FLUSHDB empties only its database")


def failover(lab, client):
    with client.watch("orders/", prefix=True) as watch:
        expect(sorted(watch.next().key.decode() for _ in ORDERS) == ORDERS, "a watch of many pages")
    found = []
    for entry in client.range("orders/"):
        found.append(entry.key.decode())
        if len(found) == 1000:
            lab.ctl("lab", "kill", 0, code=0)
    expect(found == ORDERS, "a range continues at another node")
    lab.ctl("lab", "start", 0, code=0)
    expect(lab.ctl("kv", "list", "orders/", "--reverse", "--node", 0, code=0).out.split() ==
           ORDERS[::-1], "a restarted node indexes its keys")


def test(build, _):
    with Lab(build) as lab:
        wheel = subprocess.check_output(
            [ROOT / "mgmt/packaging/python_wheel.py",
             Path(build).resolve() / "dataplane/client/libcairn.so.0", lab.tmp], text=True)
        with zipfile.ZipFile(wheel.strip()) as archive:
            archive.extractall(lab.path("python"))
        sys.path.insert(0, lab.path("python"))
        cairn = importlib.import_module("cairn")
        lab.up_patient("--shards", 4)
        os.environ.update(lab.env, PATH=f"{lab.bin}:{lab.env['PATH']}")
        with cairn.Client(timeout=30) as client:
            equals_etcd(lab, cairn, client)
            lab.ctl("kv", "import", "-", "--retry", code=0,
                    data="".join(f"{key}\tv\n" for key in reversed(ORDERS)))
            commands(lab)
            databases(lab, client)
            failover(lab, client)


main(test)
