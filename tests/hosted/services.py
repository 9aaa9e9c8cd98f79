#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""services.py BUILD_DIR [PART...]: a hosted database beside the gateway: Sentinel names, the
command line, an evicting cache, and the figures of redis_exporter."""
import itertools
import os
import re
import subprocess
import sys
import urllib.request
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Client, Error, Lab, eventually, expect, free_port, labs, note, resp, until


def metric(text, name):
    found = re.search(rf"^{name}(?:{{.*}})? (\S+)$", text, re.M)
    expect(found, f"there is no metric {name}")
    return float(found[1])


def names(lab):
    def port_of(name):
        address = resp.answers(lab.redis(0), "SENTINEL", "get-master-addr-by-name", name)
        return address and int(address[1])

    gateway = int(lab.redis(0).rpartition(":")[2])
    expect(port_of("app") == port_of("other") == gateway, "the gateway serves unknown names")
    for args in ["app"], ["mymaster"], ["mymaster", "--take-name"]:
        lab.error("CAIRN-0482", 5, "hosted", "create", *args, "--port", free_port(), "--memory",
                  "16MiB", "--force")
    expect(port_of("app") == gateway, "a refusal changes nothing")
    for options in ["--take-name"], []:
        database = lab.create("app", "--memory", "16MiB", *options)
        expect((port_of("app"), port_of("other")) == (database.port, gateway), "one name moves")
        lab.ctl("backups", "export", lab.path(f"backup{len(options)}"), code=0)
        lab.ctl("kv", "del", ".redis/hosted/names", code=0)  # as after an upgrade
        lab.ctl("hosted", "delete", "app", "--yes", code=0)
        expect(port_of("app") is None, "a deleted database's clients do not reach the gateway")
    eventually(lambda: expect("CAIRN-0192" not in lab.ctl("health").err, "names need no space"))
    lab.ctl("kv", "del", ".redis/hosted/names", code=0)  # as in a new cluster
    expect(port_of("app") == gateway, "a client is faster than the restore")
    said = lab.error("CAIRN-0482", 5, "backups", "restore", lab.path("backup0"), "--missing").err
    expect("--take-name" in said and port_of("app") == gateway, said)
    database = lab.create("app", "--memory", "16MiB", "--take-name")
    expect(port_of("app") == database.port, "the restored database has the name")


def command_line(lab):
    database, hosted = lab.create("jobs", "--memory", "16MiB"), ("redis", "--hosted", "jobs")
    table = lab.ctl("status", "-o", "table", code=0).out
    expect(re.search(rf"jobs +SERVING +node0 +{database.port}", table), table)
    lab.ctl(*hosted, "rpush", "queue", "a", "b" * 20000, code=0)
    expect(lab.ctl(*hosted, "lrange", "queue", 0, 1).out.split() == ["a", "b" * 20000], "the list")
    expect("--hosted" in lab.error("CAIRN-0441", 1, "redis", "llen", "queue").err, "the advice")
    lab.error("CAIRN-0441", 1, *hosted, "get", "queue")
    lab.error("CAIRN-0481", 3, "redis", "--hosted", "other", "ping")
    lab.error("CAIRN-0480", 2, "redis", "--user", "shop", "ping")
    lab.ctl("redis", "acl", "setuser", "shop", "on", ">secret", "~*", "+@all", code=0)
    lab.ctl("redis", "acl", "setuser", "default", "off", code=0)
    eventually(lambda: lab.error("CAIRN-0446", 4, *hosted, "llen", "queue"))
    login = *hosted, "--user", "shop", "--password-file", "-", "llen", "queue"
    lab.error("CAIRN-0446", 4, *login, data="wrong\n")
    expect(lab.ctl(*login, data="secret\n", code=0).out == "2\n", "the user's reply")
    key, certificate = lab.path("key.pem"), lab.path("certificate.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=jobs",
                    "-keyout", key, "-out", certificate], check=True, capture_output=True)
    lab.configure([0], tls_listen=f'"127.0.0.1:{free_port()}"', tls_cert=f'"{certificate}"',
                  tls_key=f'"{key}"')
    lab.ctl("hosted", "set", database.name, "--tls-port", free_port(), code=0)
    eventually(lambda: lab.ctl(*login, "--cacert", certificate, "--server-name", "jobs",
                               data="secret\n", code=0))
    lab.error("CAIRN-0445", 6, *login, "--cacert", certificate, data="secret\n")


def cache(lab):
    database = lab.create("cache", "--memory", "24MiB", "--eviction", "volatile-lru")
    with database.connect() as client:
        for start in range(0, 2000, 100):
            client.many([("SET", start + n, os.urandom(10000)) for n in range(100)])
        until(lambda: lab.hosted_state(0)["databases"][0]["keys"] == 2000, 30, "a report")
        lower = "hosted", "set", "cache", "--memory", "16MiB"
        expect("--force" in lab.error("CAIRN-0483", 5, *lower).err, "nothing is evicted unasked")
        lab.error("CAIRN-0483", 5, *lower, "--force")  # no key has a TTL
        eventually(lambda: client.says("OK", "SET", "more", 1))
        lab.ctl(*lower, "--eviction", "allkeys-lru", code=0)
        client.says("OK", "SET", "more", 2)
        expect(1000 < client("DBSIZE") < 1700, "the cache keeps what fits")
        eventually(lambda: expect(metric(lab.ctl("metrics").out, "cairn_hosted_evicted_keys_total")
                                  == 2001 - client("DBSIZE"), "the evictions are counted"))
    expect(not database.problem(0), database.problem(0))


def exporter(lab):
    def scrape(target):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://{listen}/scrape?target=redis://{target}") as page:
            return page.read().decode()

    def has_caught_up():
        page = scrape(database.address(0))
        return metric(page, "redis_connected_slave_offset_bytes") == metric(
            page, "redis_master_repl_offset")

    database, listen = lab.create("jobs", "--memory", "24MiB"), f"127.0.0.1:{free_port()}"
    lab.children.append(subprocess.Popen(
        [os.path.join(lab.bin, "../../peers/usr/bin/prometheus-redis-exporter"), "-redis.addr=",
         "-web.listen-address", listen], stderr=subprocess.DEVNULL))
    with database.connect() as client:
        for number in range(100):
            client.says("OK", "SET", number, os.urandom(50000))
        replies = client.many([("MULTI",), ("INCR", "n"), ("WAIT", 1, 0), ("EXEC",)])
        expect(replies[-1] == [1, 1], f"WAIT in MULTI counts the replica: {replies}")
        until(lambda: int(client.info()["uptime_in_seconds"]) > 5, 30, "the server ages")
    eventually(lambda: expect(metric(scrape(database.address(0)),
                                     "redis_connected_slave_lag_seconds") <= 1, "no lag"))
    until(has_caught_up, 30, "the replica's offset is that of the primary")
    expect(metric(scrape(database.address(0)), "redis_memory_max_bytes") == 24 << 20, "the budget")
    empty = scrape(lab.redis(0))
    expect(metric(empty, "redis_memory_used_bytes") < 1 << 20, "hosted data does not count")
    with Client(lab.redis(0)) as client:
        client.many([("SELECT", 2), ("SET", "a", 1), ("SETEX", "b", 900, 1), ("GET", "a"),
                     ("SLOWLOG", "RESET"), ("CONFIG", "SET", "slowlog-log-slower-than", 0),
                     ("PING",), ("CONFIG", "SET", "slowlog-log-slower-than", -1)])
        page = scrape(lab.redis(0))
        for line in ("redis_up 1", 'redis_db_keys{db="db0"} 0', 'redis_db_keys{db="db2"} 2',
                     'redis_db_keys_expiring{db="db2"} 1', 'redis_commands_total{cmd="setex"} 1',
                     "redis_keyspace_hits_total 1", "redis_slowlog_length 2"):
            expect(line in page.splitlines(), f"the gateway's page has '{line}': {page}")
        client.many([("FLUSHDB",), ("SELECT", 0)])
        for size in 20000, 500:
            next(n for n in itertools.count()
                 if client("SET", f"{size}:{n}", bytes(size)).startswith("OOM"))
        client.says(Error("WRONGPASS"), "AUTH", "nobody", "wrong")
        expect(client("ACL", "LOG")[0][:2] == [b"count", 1], "ACL LOG works in a full store")
    share = metric(scrape(lab.redis(0)), "redis_memory_used_bytes") / metric(
        empty, "redis_memory_max_bytes")
    expect(0.95 < share < 1.05, f"the gateway is full at {share:.0%} of its reported limit")
    lab.ctl("lock", "job", "--", "true", code=0)


def test(build, args):
    for part in args or ("names", "command_line", "cache", "exporter"):
        with Lab(build) as lab:
            lab.up("--nodes", 1)
            globals()[part](lab)
            note(f"{part}: passed")


labs.main(test)
