#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""migration.py BUILD_DIR [PART...]: `cairnctl kv import` from servers and RDB files.

Set CAIRN_REDIS_SERVER to use a different source, such as valkey-server.
"""
import glob
import gzip
import json
import os
import resource
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect
from harness.ports import free_port
from harness.resp import Client, answers
from migration_rig import LOGIN, PASSWORD, Source, Target, lost_replies, proxy

MIB = 1 << 20
HEADER = b"\xff\xfeRedish" + bytes(8)


def script(lab, name, text):
    path = Path(lab.path(name))
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return str(path)


def contents(client, db):
    client("select", db)
    found = {}
    for key in client("keys", "*"):
        value = client("get" if client("type", key) == "string" else "hgetall", key)
        if isinstance(value, list):
            value = dict(zip(value[::2], value[1::2]))
        found[key] = value, round(client("ttl", key) / 86400)
    return found


def data(lab, old, new):
    keys = [b"", bytes(range(256)), b".redis/users", b".redis/3/x", b"%s %b",
            *(b"k" * n for n in (500, 512, 513, 65536))]
    values = {0: b"", 3: HEADER, 4: bytes(840), 5: bytes(5000), 15: None}
    for db, value in values.items():
        old("select", db)
        for key in keys:
            old(*(("hset", key, "", "", "f", HEADER) if value is None else ("set", key, value)))
            if db > 3:
                old("expire", key, db * 86400)
    old("set", "largest", bytes(MIB))
    old("hset", "widest", *(b"%06d" % (i // 2) for i in range(2 * 52428)))
    total = len(keys) * len(values) + 2
    changes = old.info()["rdb_changes_since_last_save"]
    lab.imports(old.url, "--dry-run", importable=total)
    new.says(0, "dbsize")
    lab.imports(old.url, copied=total, verified=total, extra=0, complete=True)
    expect(old.info()["rdb_changes_since_last_save"] == changes, "the source is unchanged")
    for db in values:
        expect(contents(old, db) == contents(new, db), f"database {db} is identical")
    old.says("OK", "save")  # loading the file reorders the fields of large hashes
    counts = lab.imports(old.rdb, verified=total).json()
    expect(counts["unchanged"] >= 2 * len(keys) + 2, f"identical keys are kept: {counts}")
    old.says("OK", "set", "distant", "v", "px", 1 << 62)
    lab.imports(old.url, verified=total + 1)


def skipped(lab, old, new):
    old.many([("set", "fits", 1), ("setrange", "huge", 100 * MIB, "x"), ("set", "k" * 65537, 1),
              ("set", "header", HEADER + bytes(MIB - 16)), ("hset", "long", "f", bytes(MIB - 24)),
              ("hset", "wide", *range(2 * 60000)), ("hset", "giant", "f", bytes(80 * MIB))])
    lab.imports(old.url, "--skip-large", copied=1, too_large=6)
    old("acl", "setuser", "default", "-memory")
    child = lab.spawn("kv", "import", old.url, "--dry-run", "--skip-large",
                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                      preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (48 * MIB,) * 2))
    expect(child.wait(120) == 0, "huge values need little memory, even without MEMORY USAGE")
    old.many([("del", "giant"), ("rpush", b"\xff", 1), ("sadd", "set", 1), ("zadd", "zset", 1, 1),
              ("xadd", "stream", "*", 1, 1), ("hset", "fields", "a", 1, "b", 2)])
    field_ttl = int(old("hexpire", "fields", 9000, "fields", 1, "b") == [1])
    old.many([("select", 256), ("set", "fits", 2)])
    counts = dict(unsupported=4, too_large=5, high_db=1, field_ttl=field_ttl)
    lab.imports(old.url, "--dry-run", code=1, says="db 0 'zset': type zset", **counts)
    lab.imports(old.url, "--skipped", lab.path("list"), code=1, says="CAIRN-0449", **counts)
    listed = [json.loads(line)["key"] for line in Path(lab.path("list")).read_text().splitlines()]
    expect(len(listed) == sum(counts.values()) and {"base64": "/w=="} in listed, "each key, once")
    lab.imports(old.url + "?db=256", "--into-db", 7, copied=1, extra=0)
    expect(new.many([("get", "fits"), ("select", 7), ("get", "fits")]) == [b"1", "OK", b"2"], "db")
    if field_ttl:
        with Source(lab, "--rename-command", "hpttl", "hidden") as renamed:
            renamed("hset", "fields", "a", 1)
            lab.imports(renamed.url, "--dry-run", importable=1)
            renamed("hexpire", "fields", 9000, "fields", 1, "a")
            lab.imports(renamed.url, "--dry-run", code=1, says="enable HPTTL", field_ttl=1)
    lab.imports("-", "--db", 1, data=b"k\tv\n", code=2, says="CAIRN-0424")


def usage(lab, old, _):
    """A queue that happens to be empty would fail only after the cutover."""
    old.many([("set", "plain", 1), ("slowlog", "get"), ("save",)])
    lab.imports(old.url, "--dry-run", importable=1)
    old.many([("rpush", "queue", 1), ("lpop", "queue")])
    lab.imports(old.url, "--dry-run", code=1, says="used rpush, but the gateway has no lists")
    lab.imports(old.url, "--dry-run", "--data-only", importable=1)
    old.many([("config", "resetstat"), ("config", "set", "notify-keyspace-events", "Ex")])
    lab.imports(old.url, "--dry-run", code=1, says="CAIRN-0458")
    lab.imports(old.url, copied=1)


def rerun(lab, old, new):
    old.many([("mset", "a", 1, "b", 1, "c", 1, "d", 1), ("expire", "c", 9000)])
    lab.imports(old.url, copied=4)
    old.many([("set", "a", 2), ("del", "b"), ("persist", "c")])
    lab.imports(old.url, code=8, copied=2, unchanged=1, extra=1, says="'b': exists only in")
    lab.imports(old.url, "--keep-extra", unchanged=3, extra=1)
    new.many([("acl", "setuser", "kept"), ("select", 1), ("set", "other", 1), ("select", 0)])
    old.many([("select", 1), ("set", "a", 1)])
    lab.imports(old.url, "--db", 0, "--prune", 9, pruned=1)
    lab.imports(old.url, "--prune", 1, pruned=1, extra=0)
    lab.ctl("kv", "get", ".redis/users", code=0, text=False)
    old("flushall")
    lab.imports(old.url, "--prune", 9, code=1, says="has no keys")
    new.says([b"2", None, b"1", b"1"], "mget", *"abcd")
    new.says(-1, "ttl", "c")


def pruning(lab, old, new):
    lab.ctl("kv", "put", "native", "v", code=0)
    old.many([("select", 3), ("mset", "a", 1, "b", 1), ("set", "timed", 1, "ex", 9000)])
    lab.imports(old.url, "--prune", code=2)
    for option in "--dry-run", "--cluster-node":
        lab.imports(old.url, "--prune", 9, option, code=2, says="cannot be combined")
    lab.imports(old.url, "--prune", 9, code=8, copied=3, pruned=0, extra=1)
    lab.imports(old.url, "--cluster-node", unchecked=1, says="not checked")
    new.says(b"v", "get", "native")
    new.many([("select", 3), *(("set", i, 1) for i in range(20))])
    refused = lab.imports(old.url, "--prune", 19, code=1, says="20 keys would be deleted")
    expect(refused.err.count(b"to prune: db 3") == 20, "every key is listed")
    with proxy(old, "INFO", 3, lambda _: old("del", "b")) as url:
        lab.imports(url, "--prune", 99, code=5, says="deleted from the source")
    # The keys appear in INFO but in neither scan.
    for code, ttl in (5, ()), (8, ("ex", 9000)):
        with proxy(old, "SCAN", 2, lambda _, ttl=ttl: old("set", "hidden", 1, *ttl)) as url:
            lab.imports(url, "--prune", 99, code=code, says="nothing was pruned")
        old("del", "hidden")
    new.says(23, "dbsize")
    lab.imports(old.url, "--prune", 21, "--keep-extra", pruned=21, extra=1)
    new.says(2, "dbsize")
    old("set", "a", bytes(MIB + 1))
    lab.imports(old.url, "--skip-large", code=5, says="the cluster has another value")


def changing(lab, old, new):
    old.fill(5)
    with proxy(old, "SCAN", 1, lambda page: page[1].extend(page[1] + [b"vanished"])) as url:
        lab.imports(url, copied=5, expired=1, verified=5)
    with proxy(old, "SCAN", 2, lambda page: page[1].pop()) as url:
        lab.imports(url, "--prune", 9, code=5, says="SCAN returned only 4", pruned=0)
    edits = [("set", "key:0", "w"), ("del", "key:1"), ("expire", "key:2", 9000), ("set", "new", 1)]
    with proxy(old, "INFO", 3, lambda _: (old.many(edits), new("del", "key:3"))) as url:
        lab.imports(url, code=5, says="CAIRN-0450", different=5, verified=1)
    old.many([("set", f"brief:{i}", 1, "px", 1 + i // 4) for i in range(2000)])
    lab.imports(old.url, "--prune", 9, different=0)
    labs.until(lambda: not any(new("exists", key) for key in new("keys", "brief:*")), 30, "expiry")
    old.many([("flushall",), ("set", "delayed", 1, "ex", 300)])
    with proxy(old, "PTTL", 1, lambda _: time.sleep(4)) as url:
        lab.imports(url, "--keep-extra", verified=1)


def access(lab, old, _):
    old.many([("set", "a", 1), ("select", 1), ("hset", "b", 1, 1),
              ("acl", "setuser", "reader", "on", ">" + PASSWORD, "~*", "+@read", "+select"),
              ("config", "set", "requirepass", PASSWORD)])
    url = f"unix://{LOGIN}{old.path}"
    lab.imports(old.url, code=4, says="NOAUTH")
    lab.imports(f"unix://reader:s3cret@{old.path}", code=4, says="rejected")
    lab.imports("x" + url, code=2, says="CAIRN-0444")
    lab.imports(url.replace("://", ":/"), code=3, says="CAIRN-0421")
    lab.imports("redis://127.0.0.1,password=s3cret", code=2, says="CAIRN-0444")
    lab.imports(url, code=4, says="+info")
    old("acl", "setuser", "reader", "+info")
    lab.imports(url, copied=2)
    lab.imports(old.url, env={"REDISCLI_AUTH": PASSWORD}, verified=2)
    old("acl", "setuser", "reader", "resetkeys", "~a")
    lab.imports(url, code=1, says="db 1 'b'", denied=1)

    old("save")
    ssh = {"CAIRN_SSH": script(lab, "ssh", "unset CAIRN_REDIS_PASSWORD; SSH_ORIGINAL_COMMAND=$4 "
                               f"CAIRN_LAB_DIR='{lab.path('lab')}' "
                               f"exec '{lab.ctl_path}' remote $ROLE"),
           "CAIRN_LAB_DIR": lab.path("absent"),  # only the remote side has the cluster
           "CAIRN_HOST": "there", "CAIRN_REDIS_PASSWORD": PASSWORD, "ROLE": ""}
    lab.imports(url, "--skipped", lab.path("denied"), env=ssh, code=1, denied=1)
    expect(json.loads(Path(lab.path("denied")).read_text())["key"] == "b", "the list is local")
    for source in old.url, old.rdb:
        lab.imports(source, env=ssh, verified=2)
        lab.imports(source, env=dict(ssh, ROLE="--role operator --name a"), code=4, says="0905")


def network(lab, old, _):
    port = free_port()
    old.fill(3, bytes(100000))
    old.says("OK", "config", "set", "bind", "127.0.0.1 -::1", "port", port)
    lab.imports(f"valkey://127.0.0.1:{port}/0", copied=3)
    if answers(f"[::1]:{port}", "ping"):
        lab.imports(f"redis://[::1]:{port}", verified=3)
    lab.imports(f"rediss://127.0.0.1:{port}", "--patience", "1s", code=6, says="CAIRN-0445")
    for name, kind, other in ("localhost", "DNS", "127.0.0.1"), ("127.0.0.1", "IP", "localhost"):
        cert, key, port = lab.path(kind + ".crt"), lab.path(kind + ".key"), free_port()
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=t",
                        "-addext", f"subjectAltName={kind}:{name}", "-keyout", key, "-out", cert],
                       check=True, capture_output=True)
        old.says("OK", "config", "set", "tls-cert-file", cert, "tls-key-file", key,
                 "tls-ca-cert-file", cert, "tls-port", port)
        url, client = f"rediss://{name}:{port}", ("--cert", cert, "--key", key)
        lab.imports(url, "--cacert", cert, *client, verified=3)
        lab.imports(url, *client, env={"SSL_CERT_FILE": cert}, verified=3)
        lab.imports(url, *client, code=6, says="cannot verify")
        lab.imports(url, "--cacert", cert, code=6, says="--cert")
        lab.imports(url, "--cacert", cert + "x", code=6, says="No such file")
        lab.imports(f"rediss://{other}:{port}", "--cacert", cert, *client, code=6, says="mismatch")
        named = f"rediss://{other}:{port}", "--cacert", cert, *client, "--server-name"
        lab.imports(*named, name, verified=3)
        lab.imports(*named, "wrong.example", code=6, says="mismatch")
        lab.imports(*named, "", code=2, says="CAIRN-0706")
        lab.imports(f"redis://{name}:{port}", code=6, says="rediss://")


def partial_sources(lab, old, new):
    with Source(lab, "--sentinel") as sentinel:
        lab.imports(sentinel.url, code=1, says="is a Sentinel")
    with Source(lab, "--cluster-enabled", "yes", "--cluster-port", free_port()) as node:
        node("cluster", "addslotsrange", 0, 16383)
        labs.until(lambda: node("set", "slot", 1) == "OK", 30, "the Redis Cluster serves")
        lab.imports(node.url, code=1, says="--cluster-node")
        lab.imports(node.url, "--cluster-node", copied=1)
        new.says(1, "del", "slot")
    port = free_port()
    old.fill(3000)
    old.many([("save",), ("config", "set", "port", port, "repl-diskless-sync-delay", 0)])
    with Source(lab, "--dir", old.dir, "--key-load-delay", 20000,
                "--loading-process-events-interval-bytes", 1024) as loading:
        lab.imports(loading.url, "--patience", "100ms", code=None, says="CAIRN-044")
        loading.send("config", "set", "key-load-delay", 300)
        lab.imports(loading.url, copied=3000)
    with Source(lab, "--replicaof", "127.0.0.1", port) as replica:
        labs.until(lambda: replica.info()["master_link_status"] == "up", 60, "replication")
        lab.imports(replica.url, verified=3000, says="may lag")
        old.many([("config", "set", "requirepass", "x"), ("client", "kill", "type", "replica")])
        labs.until(lambda: replica.info()["master_link_status"] == "down", 60, "a broken link")
        lab.imports(replica.url, code=1, says="not synchronised")


def source_faults(lab, old, _):
    old.fill(1500)
    stalled, resume = threading.Event(), threading.Event()
    with proxy(old, "SCAN", 2, lambda _: (stalled.set(), resume.wait())) as url:
        child = lab.spawn("kv", "import", url, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        expect(stalled.wait(60), "the first page is copied")
        child.terminate()
        expect(b"CAIRN-0425" in child.communicate(timeout=20)[1] and child.returncode == 1, "stop")
    with proxy(old, "SCAN", 1, lambda _: resume.wait()) as url:
        lab.imports(url, "--patience", "1s", code=6, says="timed out")
    resume.set()
    expect(0 < lab.imports(old.url, verified=1500).json()["copied"] < 1500, "a rerun resumes")
    old.fill(1500, "w")
    with proxy(old, "SCAN", 2, lambda _: old.close()) as url:
        lab.imports(url, code=1, says="CAIRN-0445", complete=False)


def files(lab, old, new):
    old.fill(300, "abc")
    old("save")
    rdb = Path(old.rdb)
    rdb.chmod(0o400)
    whole, before = rdb.read_bytes(), rdb.stat()
    for broken in whole[:10], whole[:999], whole[:-1], whole.replace(b"abc", b"abd", 1):
        lab.imports("-", data=broken, code=1, says="could not load")
    lab.imports("-", data=b"REDIS0999" + whole[9:], code=1, says="too old")
    lab.imports("-", data=whole * 2, code=2, says="several RDB files")
    lab.imports("-", data=whole + b"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n", code=2, says="has commands")
    lab.imports("-", data=gzip.compress(whole), code=2, says="zcat")
    lab.imports("-", "--format", "rdb", data=b"", code=2, says="not an RDB file")
    lab.imports(rdb, env={"CAIRN_REDIS_SERVER": "", "PATH": old.dir}, code=1, says="cannot run")
    with Source(lab, "--appendonly", "yes") as logged:
        lab.imports(*glob.glob(logged.dir + "/*/*.base.rdb"), code=2, says="append-only")
    new.says(0, "dbsize")
    lab.imports("-", data=whole, copied=300)
    lab.imports(rdb, env={"CAIRN_REDIS_SERVER": "", "PATH": os.path.dirname(lab.server)},
                verified=300)
    lab.env["CAIRN_REDIS_SERVER"] = script(lab, "slow",
                                           f"'{lab.server}' \"$@\" --key-load-delay 900000; exit")
    for number in signal.SIGTERM, signal.SIGKILL:
        child = lab.spawn("kv", "import", rdb, stderr=subprocess.DEVNULL)
        labs.until(lambda: glob.glob(lab.path("spool", "*", "redis.sock")), 30, "the server starts")
        child.send_signal(number)
        expect(child.wait(30) != 0, "an interrupted import fails")
        # The directory is removed only after the server has exited.
        labs.until(lambda: not os.listdir(lab.path("spool")), 30, "the directory is removed")
    lab.env["CAIRN_REDIS_SERVER"] = lab.server
    expect(rdb.read_bytes() == whole and rdb.stat().st_ctime_ns == before.st_ctime_ns, "unchanged")


def unknown_writes(lab, old, _):
    udp = {"CAIRN_TRANSPORT": "udp"}
    old("set", "k", "first marker", "ex", 600)
    with lost_replies(lab, b"marker", 2) as endpoint:
        lab.imports(old.url, "-e", endpoint, "--timeout", "1s", env=udp, copied=1, verified=1)
    old("set", "k", "second marker")
    with lost_replies(lab, b"marker", 600) as endpoint:
        lab.imports(old.url, "-e", endpoint, "--patience", "8s", env=udp, code=7, unknown=1)
    lab.imports(old.url, verified=1)


def target_faults(lab, old, _):
    def signal_nodes(number):
        for pid in filter(None, (lab.pid("cairn-dataplane", node) for node in range(3))):
            os.kill(pid, number)

    old.fill(1500)
    with proxy(old, "SCAN", 2, lambda _: signal_nodes(signal.SIGSTOP)) as url:
        try:
            lab.imports(url, "--patience", "5s", code=1, says="incomplete", complete=False)
        finally:
            signal_nodes(signal.SIGCONT)
    lab.imports(old.url, verified=1500)
    old.fill(30000)
    # A write that fails over in a full cluster can end as UNKNOWN, so use a single node.
    lab.imports(old.url, "--node", 2, code=1, says="CAIRN-0404", complete=False, unknown=0)


def test(build, names):
    with Target(build) as lab:
        lab.up_patient("--shards", 2, "--keys", 10000, "--wal-bytes", "128MiB")
        for part in (data, skipped, usage, rerun, pruning, changing, access, network,
                     partial_sources, source_faults, files, unknown_writes, target_faults):
            if names and part.__name__ not in names:
                continue
            labs.note(part.__name__)
            with Source(lab, "--databases", 300, "--save", "") as old, \
                    Client(lab.operator(0)) as new:
                new.says("OK", "flushall")
                part(lab, old, new)


labs.main(test)
