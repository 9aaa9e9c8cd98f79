#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""monitoring.py BUILD_DIR [PART...]: the gateway in health checks, metrics and INFO."""
import contextlib
import http.client
import os
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import sys
import time


sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect, until
from harness.resp import Client, Lab, answers
from harness.smoke.operations.remote import play_parts

DAY = 86400
AUTHORITY = """[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
serial = serial
default_md = sha256
policy = names
[names]
commonName = supplied
"""


def health(address, method="GET"):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=20)) as connection:
        connection.request(method, "/v1/health")
        return connection.getresponse().status


def await_health(lab, status, why):
    address = lab.description()["metrics"][0]
    until(lambda: all(health(address, m) == status for m in ("GET", "HEAD", "OPTIONS")), 60, why)


def await_message(lab, text):
    until(lambda: text in lab.ctl("health").err, 60, f"cairnctl health reports '{text}'")


def statistics(lab):
    with Client(lab.redis(0)) as c:
        c.says("OK", "config", "resetstat")
        c.many([("mset", "a", 1, "b", 2, "c", 3), ("get", "a"), ("get", "x"), ("del", "c"),
                ("multi",), ("mget", "a", "b", "c"), ("ttl", "a"), ("exec",)])
        info = c.info()
        expect((info["keyspace_hits"], info["keyspace_misses"]) == ("4", "2"), f"INFO: {info}")
        until(lambda: c.info().get("db0", "").startswith("keys=2,"), 60, "INFO counts two keys")
        until(lambda: lab.metric('cairn_redis_lookups_total{result="hit"}') == 4 and
              lab.metric('cairn_redis_txn_routes_total{reason="txn_snapshot"}') > 0 and
              lab.metric("cairn_redis_connections") == 1, 60, "the metrics agree")


def expiring_keys(lab):
    def await_count(low, high):
        until(lambda: low <= int(re.search(r"expires=(\d+)", c.info().get("db0", "expires=0"))[1])
              <= high, 60, f"INFO counts {low} to {high} keys with a TTL")

    with Client(lab.redis(0)) as c:
        c.many([("set", "plain", 1), ("setex", "small", 900, 1), ("hset", "hash", "f", 1),
                ("expire", "hash", 900), ("setex", "large", 900, "x" * 20000)])
        await_count(3, 3)
        c.many([("persist", "small"), ("del", "large")])
        await_count(1, 1)
        for start in range(0, 1000, 100):  # more keys than the sample has
            c.many([command for n in range(start, start + 100)
                    for command in (("set", f"p{n}", 1), ("setex", f"t{n}", 900, 1))])
        await_count(800, 1200)


def databases(lab):
    def lines(client):
        return {name: text for name, text in client.info().items() if re.fullmatch(r"db\d+", name)}

    with Client(lab.redis(0)) as c, Client(lab.redis(0)) as confined:
        c.many([("flushall",), *[("set", n, 1) for n in range(3000)], ("select", 3),
                ("setex", "a", 900, 1), ("select", 12), ("mset", "a", 1, "b", 2),
                ("acl", "setuser", "app", "on", ">secret", "~*", "+@all", "db=3")])
        wanted = {"db0": "keys=3000,expires=0", "db3": "keys=1,expires=1",
                  "db12": "keys=2,expires=0"}
        until(lambda: lines(c) == wanted, 60, "INFO counts each database, without Cairn's keys")
        confined.says("OK", "auth", "app", "secret")
        expect(lines(confined) == {"db3": wanted["db3"]}, "a confined user sees only its own")
        c.many([("flushall",), ("acl", "deluser", "app")])


def redis_cli(lab):
    host, _, port = lab.redis(0).rpartition(":")
    cli = ["redis-cli", "-h", host, "-p", port]

    def run(*options):
        return subprocess.check_output([*cli, *options], text=True, timeout=60)

    with Client(lab.redis(0)) as c:
        c.many([("flushall",), ("set", "small", "x"), ("set", "big", "x" * 5000),
                ("hset", "hash", "a", 1, "b", 2), ("select", 1), ("set", "other", 1)])
        report = run("--bigkeys")
        for text in "Sampled 3 keys", "has 5000 bytes", "has 2 fields", "2 strings with 5001 bytes":
            expect(text in report, f"--bigkeys reports '{text}': {report}")
        c.says("OK", "config", "resetstat")
        samples = int(run("--latency", "--raw", "-i", "1").split()[3])
        stats = c("info", "commandstats").decode()
        expect(f"cmdstat_ping:calls={samples}," in stats, f"--latency has {samples}: {stats}")
        with subprocess.Popen(["stdbuf", "-oL", *cli, "--stat", "-i", "0.1"], text=True,
                              stdout=subprocess.PIPE) as stat:
            try:  # keys, memory, clients, blocked, requests, their increase, connections
                until(lambda: re.match(r"4 +[\d.]+[KM] +2 +0 +\d+ \(\+1\) +2\b",
                                       stat.stdout.readline()), 60, "--stat shows true figures")
            finally:
                stat.kill()
        c.says("OK", "flushall")


def hung(lab):
    await_health(lab, 200, "healthy at first")
    os.kill(lab.pid("cairn-redis", 0), signal.SIGSTOP)
    await_health(lab, 503, "a frozen gateway fails the check")
    await_message(lab, "stopped responding and was killed")
    await_health(lab, 200, "its replacement is healthy")
    expect(answers(lab.redis(0), "ping") == "PONG", "the replacement serves")
    expect(lab.metric("cairn_redis_restarts_total") == 1, "the restart is counted")


def port_in_use(lab):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        lab.configure([0], listen=f'"127.0.0.1:{taken.getsockname()[1]}"')
        await_message(lab, "CAIRN-0142")
        await_health(lab, 503, "a gateway that cannot listen fails the check")
    await_health(lab, 200, "the port is free")
    lab.configure([0], listen=f'"{lab.redis(0)}"')


def cut_off(lab):
    """The node serves, but the gateway's only endpoint is a socket that never responds."""
    path = pathlib.Path(lab.dir, "node0", "node.toml")
    text = path.read_text()
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 0))
        path.write_text(re.sub("endpoints = .*",
                               f'endpoints = "gw:127.0.0.1:{silent.getsockname()[1]}"',
                               re.sub("(?m)^timeout_ms = .*", "", text)))
        os.kill(lab.pid("cairnd", 0), signal.SIGHUP)
        await_message(lab, "cannot reach a serving node")
        await_health(lab, 503, "a gateway that reaches no node fails the check")
        pid = lab.pid("cairn-redis", 0)
        time.sleep(12)  # longer than cairnd tolerates a hung gateway
        expect(lab.pid("cairn-redis", 0) == pid != 0, "an outage does not restart the gateway")
    path.write_text(text)
    os.kill(lab.pid("cairnd", 0), signal.SIGHUP)
    await_health(lab, 200, "the gateway reaches its node again")


def install_certificate(lab, name, start, end):
    """Install a certificate whose validity is given in seconds from now, and return it."""
    def openssl(command):
        return subprocess.run(["openssl", *command.split()], cwd=lab.path(), check=True,
                              capture_output=True, text=True).stdout

    start, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + s))
                  for s in (start, end))
    for file, text in ("index", ""), ("ca.conf", AUTHORITY):
        with open(lab.path(file), "w") as f:
            f.write(text)
    openssl("req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout next.pem "
            f"-out request -subj /CN={name}")
    pem = openssl("ca -config ca.conf -batch -notext -selfsign -keyfile next.pem -in request "
                  f"-startdate {start} -enddate {end}")
    with open(lab.path("next.pem"), "a") as f:
        f.write(pem)
    os.rename(lab.path("next.pem"), lab.path("server.pem"))
    return pem


def certificates(lab):
    host = lab.redis(0).partition(":")[0]

    def served():
        with contextlib.suppress(OSError):
            return ssl.get_server_certificate((host, 7380))
        return None

    install_certificate(lab, "lapsed", -2 * DAY, -DAY)
    lab.configure([0], tls_listen=f'"{host}:7380"', tls_cert=f'"{lab.path("server.pem")}"')
    await_message(lab, "certificate expired at")
    valid = install_certificate(lab, "valid", -DAY, 3 * DAY)
    await_message(lab, "certificate expires at")
    expect(2 * DAY < lab.metric("cairn_redis_certificate_remaining_seconds") <= 3 * DAY,
           "the metric shows the remaining validity")
    for start, text in (-2 * DAY, "has expired"), (DAY, "is not valid yet"):
        install_certificate(lab, "invalid", start, start + DAY)
        await_message(lab, text)
        until(lambda: served() == valid, 60, "the valid certificate stays in use")
    early = install_certificate(lab, "early", 3, 90 * DAY)
    until(lambda: served() == early, 60, "a certificate is loaded once it becomes valid")


def test(build, args):
    with Lab(build) as lab:
        lab.up_patient("--nodes", 1, "--wal-bytes", "16MiB", threads=2)
        play_parts(lab, args, (statistics, expiring_keys, databases, redis_cli, hung, port_in_use,
                               cut_off, certificates))


labs.main(test)
