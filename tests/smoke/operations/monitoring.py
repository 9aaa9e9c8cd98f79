#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""monitoring.py BUILD_DIR [PART...]: metrics and their port, `top`, `trace`, `support` and `cluster
restart`, both locally and through a mock ssh."""
import contextlib
import glob
import http.client
import os
import re
import signal
import socket
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, eventually, expect, main, until
from remote import Remote, play_parts

EVIL = "<img src=x onerror=alert(1)>\x1b[2J"
HOSTS = "--hosts", "0,1,2"
# Host N is the machine of node N, where the key has the role in ROLE.
SSH = r"""#!/bin/bash
export SSH_ORIGINAL_COMMAND=$4 CAIRN_SOCKET=$RUN/node$3/cairnd.sock PATH=$CAIRN_TEST/bin:$PATH
exec cairnctl remote --role "${ROLE:-operator}" --name otto
"""


def fetch(address, path, method="GET", **headers):
    connection = http.client.HTTPConnection(address, timeout=20)
    with contextlib.closing(connection):
        connection.request(method, path, headers=headers)
        response = connection.getresponse()
        return response.status, response.getheader("Content-Type"), response.read().decode()


def samples(lab, node=0):
    lines = lab.ctl("metrics", *lab.socket(node), code=0).out.splitlines()
    return {name: float(value) for name, value in
            (line.rsplit(" ", 1) for line in lines if line[0] != "#")}


@contextlib.contextmanager
def writing(lab, key, node=1):
    feeder = subprocess.Popen(["yes", key + "\tvalue-of-a-secret"], stdout=subprocess.PIPE)
    writer = lab.spawn("kv", "import", "-", "--format", "tsv", "--window", 1, "--node", node,
                       stdin=feeder.stdout, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    lab.children.append(feeder)
    feeder.stdout.close()
    until(lambda: lab.ctl("kv", "get", key).code == 0, 30, "the writer stores its key")
    yield
    writer.terminate()
    writer.wait(30)


def tap_is_off(lab, node):
    """Whether the head of the node's first tap ring stays unchanged during a write."""
    def head():
        with open(os.path.join(lab.env["RUN"], f"node{node}", "tap"), "rb") as f:
            return f.read(256)
    before = head()
    lab.ctl("kv", "put", "some", "thing", "--node", node, code=0)
    return head() == before


def counted(lab, op, *command, data=None, requests=1):
    """Only lower bounds are certain. A retransmitted request can be counted or timed again, and
    the sampler can miss a request, so the command is repeated until one was timed."""
    total, timed = (f'cairn_{name}{{op="{op}"}}'
                    for name in ("requests_total", "request_duration_seconds_count"))
    before = samples(lab)
    expect(op == "get" or before[total] == before[timed] == 0,
           f"another operation was counted as {op}: {before[total]}, {before[timed]}")

    def send():
        lab.ctl("kv", *command, "--node", 0, data=data)
        return samples(lab)[timed] > before[timed]

    until(send, 30, f"{timed} increases")
    until(lambda: samples(lab)[total] >= before[total] + requests, 30, f"{total} increases")


def metrics(lab):
    # The gateway's probe adds one read per second, so only a burst of reads stands out.
    counted(lab, "get", "export", "--keys", "-", requests=1000,
            data="".join(f"absent{i}\n" for i in range(1000)))
    counted(lab, "put", "put", "k", 1)
    counted(lab, "incr", "incr", "k")
    counted(lab, "delete", "del", "k")
    version = lab.ctl("version", "-o", "json").json()["version"]
    expect(re.fullmatch(r"[\d.]+\+([0-9a-f]{8,}(-dirty)?|unknown)", version), version)
    until(lambda: [m["version"] for m in lab.status(*lab.socket(0))["members"]] == [version] * 3,
          30, "node 0 reports every member's version")
    expect(version in lab.ctl("status", "--wide", "-o", "table").out, "status omits the version")
    expect(lab.ctl("metrics", "etcd_mvcc_put_total", "-H").out.startswith("cairn_requests_total\t"),
           "the lookup by etcd's metric name failed")
    lab.error("CAIRN-0615", 3, "metrics", "nonsense")
    lab.error("CAIRN-0616", 2, "metrics", "--alerts", "--dashboard")
    lab.error("CAIRN-0612", 2, "api", "/v1/status")


def port(lab):
    """The port exposes no keys and changes nothing. Flooding it does not block the socket."""
    address = lab.description()["metrics"][0]
    status, kind, text = fetch(address, "/metrics", Accept="application/openmetrics-text")
    expect(status == 200 and "openmetrics" in kind and "# TYPE cairn_requests counter\n" in text and
           text.endswith("# EOF\n"), f"OpenMetrics: {kind}")
    status, kind, text = fetch(address, "/metrics")
    expect(kind.startswith("text/plain") and "# TYPE cairn_requests_total counter\n" in text,
           f"the next request must get the Prometheus text format: {kind}")
    lab.ctl("kv", "put", "k", "2", "--node", 0, code=0)
    puts = re.compile(r'^cairn_requests_total\{op="put"\} (.*)', re.M)
    until(lambda: puts.findall(fetch(address, "/metrics")[2]) != puts.findall(text), 30,
          "repeated scrapes show the new write")
    expect(fetch(address, "/")[2].startswith("<!DOCTYPE html>"), "the status page is not HTML")
    lab.ctl("--host", "0", "kv", "put", "key-of-a-secret", "value-of-a-secret", code=0)
    expect("otto: kv put key-of-a" in lab.ctl("api", "/v1/overview", *lab.socket(0)).out,
           "the control socket's overview omits the user or key")
    text = fetch(address, "/v1/overview")[2]
    expect("somebody: kv put ..." in text and "secret" not in text and "otto" not in text, text)
    for path in "/v1/top", "/v1/trace?for_ms=9", "/v1/events", "/v1/config", "/v1/dataplane/stop":
        for method in "GET", "POST":
            expect(fetch(address, path, method)[0] == 404, f"{method} {path}")
    host, number = address.split(":")
    with contextlib.ExitStack() as stack:
        for _ in range(20):
            stack.enter_context(socket.create_connection((host, int(number))))
        expect(lab.ctl("health", *lab.socket(0)).code in (0, 8), "the control socket is blocked")


def taken(lab):
    """A port that is in use causes a warning until it is free."""
    host = lab.description()["metrics"][1].partition(":")[0]
    path = os.path.join(lab.dir, "node1", "node.toml")
    with socket.create_server((host, 0)) as other, open(path, "r+") as f:
        address = f"{host}:{other.getsockname()[1]}"
        text = f.read().replace(lab.description()["metrics"][1], address)
        f.seek(0)
        f.write(text)
        f.flush()
        os.kill(lab.pid("cairnd", 1), signal.SIGHUP)
        until(lambda: "CAIRN-0140" in lab.ctl("health").err, 30, "health warns of the port")
    until(lambda: "CAIRN-0140" not in lab.ctl("health").err, 30, "the warning ends")
    until(lambda: fetch(address, "/v1/health")[0] == 200, 30, "the new port responds")


def written_keys(seen):
    """The gateways' probes also appear in `top`, but they only read."""
    return [row for row in seen["keys"] if row["writes_s"]]


def one_writer(lab, where):
    """The output of `top`, unless the writer has just moved from UDP to shared memory."""
    seen = lab.ctl("top", "-o", "json", *where, code=0).json()
    keys = written_keys(seen)
    return (keys and (seen["members"][1]["load"] or {}).get("writes_s") and
            keys[0]["requests_s"] == seen["programs"][0]["requests_s"] > 3 and seen)


def top_table(lab):
    """A stalled writer sends nothing while `top` samples."""
    screen = lab.ctl("top", "-o", "table", code=0).out
    expect("onerror" in screen and "node2" in screen, screen)
    return screen


def top(lab):
    with writing(lab, EVIL):
        for where in (), HOSTS:
            seen = until(lambda w=where: one_writer(lab, w), 30, "top shows the writer")
            key, client = written_keys(seen)[0], seen["programs"][0]
            expect(key["key"] == EVIL.replace("\x1b", r"\x1b") and
                   key["writes_s"] == key["requests_s"] == client["requests_s"] and
                   client["bytes_s"] > 100 * client["requests_s"], f"{seen}")
        screen = eventually(lambda: top_table(lab), 30)
        expect("\x1b" not in screen, screen)
        expect("CLIENT" in screen and "OLDEST: " in screen, f"top has no legend: {screen}")
        for style in "table", "plain":
            screen = lab.ctl("latency", "--for", "0s", "-o", style, code=0).out
            expect(("percentile" in screen) == (style == "table"), f"latency legend: {screen}")
    long = "k" * 100 + "\u009b"
    with writing(lab, long + "1"), writing(lab, long + "2", 0), writing(lab, "\u009b2J"):
        os.kill(lab.pid("cairnd", 2), signal.SIGSTOP)
        until(lambda: len(written_keys(lab.ctl("top", "-o", "json", code=0).json())) == 3, 60,
              "top shows all three keys, despite a common prefix and a hung daemon")
        os.kill(lab.pid("cairnd", 2), signal.SIGCONT)
        expect(lab.ctl("api", "/v1/top", *lab.socket(1), code=0).out.isascii(),
               "a key's control characters were not escaped")


def trace(lab):
    with writing(lab, "traced"), writing(lab, "other", 2):
        for where in (), HOSTS:
            seen = lab.ctl("trace", "--key", "traced", "--for", "1s", "--count", 100, "-o", "json",
                           *where, code=0, env={"ROLE": "viewer"}).json()
            expect({(r["key"], r["node"], r["op"]) for r in seen["requests"]} ==
                   {("traced", 1, "put")}, f"{seen}")
            complete = [r["steps"] for r in seen["requests"] if r["status"] == "OK" and
                        {s["node"] for s in r["steps"] if s["step"] == "durable"} == {0, 1, 2}]
            expect(complete, f"no request is durable on all nodes: {seen['requests'][:1]}")
            for steps in complete:
                order = [s["step"] for s in steps]
                disks = order[:order.index("answered")].count("durable")
                expect(order[0] == "asked" and disks >= (2 if ENGINE == "raft" else 3), f"{steps}")
    quiet = lab.ctl("trace", "--slower-than", "1m", "--for", "10ms", code=0)
    expect(quiet.out == "no matching requests\n", f"{quiet}")
    child = lab.spawn("trace", "--for", "50m", stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    expect(b"tracing" in child.stderr.readline(), "the trace did not start")
    lab.ctl("lab", "kill", 1, "--only", "daemon", code=0)
    lab.ctl("lab", "start", 1, code=0)
    child.terminate()
    expect(b"not traced" in child.stderr.read() and child.wait() == 0,
           "after SIGTERM, trace must report the untraced node and succeed")
    for node in range(3):
        until(lambda n=node: tap_is_off(lab, n), 30, f"the tap of node {node} is off")
    lab.error("CAIRN-0406", 2, "trace", "--key", "k" * 513)
    lab.error("CAIRN-0614", 2, "trace", "--hosts", "0,,1")
    lab.error("CAIRN-0904", 2, "--host", "0", "trace", *HOSTS)


def support(lab):
    lab.ctl("--host", "1", "kv", "put", "key-of-a-secret", "value-of-a-secret", code=0)
    with open(os.path.join(lab.dir, "node2", "cairnd.log"), "a") as f:
        f.write("2001-01-01T00:00:00.000Z info cairnd[1] long_ago\n")
    for name, where in ("here", ()), ("far", HOSTS):
        lab.ctl("support", lab.path(name), *where, code=0, env={"ROLE": "viewer"})
        with open(lab.path(name)) as f:
            text = f.read()
        for node in range(3):
            for part in "status", "events", "settings", "counters", "log of the last hour":
                expect(f"======== node{node}: {part}\n" in text, f"{name}: {node}: {part}")
        expect("cairn.nics/1" in text, f"{name}: the NIC report is missing")
        expect(text.count("somebody: kv put ...") >= 2 and text.count("] started node=") >= 3 and
               not re.search("-a-secret|otto|long_ago", text),
               f"{name}: the bundle lacks events, or has private or old data")
    lab.error("CAIRN-0431", 5, "support", lab.path("here"))
    lab.error("CAIRN-0904", 2, "--host", "0", "support", lab.path("there"))
    lab.ctl("lab", "kill", 2, "--only", "daemon", code=0)
    text = lab.error("CAIRN-0618", 1, "support", "-").out
    expect("started node=node2" in text, "the log of a dead daemon is missing")
    if not glob.glob("/run/cairn/*/cairnd.sock"):  # or that node is queried
        lab.error("CAIRN-0618", 1, "support", "-", "--dir", lab.path("nothing"))
    lab.error("CAIRN-0604", 6, "cluster", "restart")
    lab.ctl("lab", "start", 2, code=0)


def incarnations(lab):
    return [int(n["node"]["incarnation"]) for n in lab.nodes()]


def set_copies(lab, count):
    """Status shows a committed change after a short delay."""
    until(lambda: lab.ctl("cluster", "copies", count).code == 0, 60, f"{count} copies")
    until(lambda: all(n["cluster"]["copies_min"] == count for n in lab.nodes()), 60,
          "all nodes report the new copies_min")


def restart(lab):
    lab.serving()
    lab.error("CAIRN-0604", 6, "cluster", "restart", *lab.socket(0))
    lab.error("CAIRN-0620", 1, "cluster", "restart", *HOSTS, env={"ROLE": "viewer"})
    before = incarnations(lab)
    child = lab.spawn("cluster", "restart", *HOSTS, stdout=subprocess.DEVNULL)
    acked = unknown = 0
    while child.poll() is None:
        code = lab.ctl("kv", "incr", "count", "--timeout", "30s").code
        expect(code in (0, 7), f"an increment failed during the restart: exit {code}")
        acked, unknown = acked + (code == 0), unknown + (code == 7)
    expect(child.returncode == 0 and all(a > b for a, b in zip(incarnations(lab), before)),
           "not all nodes were restarted")
    expect(acked <= int(lab.ctl("kv", "get", "count").out) <= acked + unknown,
           "increments were lost or repeated")
    # The first node of the rolling restart fails to start.
    lab.serving()
    before, paths = incarnations(lab), [os.path.join(lab.dir, f"node{n}", "data") for n in range(3)]
    for path in paths:
        os.rename(path, path + ".away")
    lab.error("CAIRN-0620", 1, "cluster", "restart", "--wait", "5s")
    changed = [n for n, incarnation in enumerate(incarnations(lab)) if incarnation != before[n]]
    expect(len(changed) == 1, f"the restart must stop at the first node: {changed}")
    lab.error("CAIRN-0619", 5, "cluster", "restart")
    for path in paths:
        os.rename(path + ".away", path)
    lab.ctl("node", "start", changed[0], code=0)
    lab.serving()
    set_copies(lab, 3)
    lab.serving()
    expect("--force" in lab.error("CAIRN-0619", 5, "cluster", "restart").err,
           "without a redundant node, the error must suggest --force")
    until(lambda: lab.ctl("api", "/v1/health", *lab.socket(0)).json()["healthy"], 30,
          "the API reports a healthy node")


def spared(lab):
    """A node that was redundant when the rolling restart began may be needed later."""
    set_copies(lab, 2)
    lab.serving()
    child = lab.spawn("cluster", "restart", stderr=subprocess.PIPE, text=True)
    first = int(re.match(r"node(\d): restarting", child.stderr.readline())[1])
    child.send_signal(signal.SIGSTOP)
    lab.ctl("node", "start", first, code=0)
    set_copies(lab, 3)
    child.send_signal(signal.SIGCONT)
    said = child.stderr.read()
    expect("no longer serve" in said and child.wait() == 1,
           f"the restart must stop before a node that is needed: {said}")


def test(build, args):
    with Remote(build) as lab:
        with open(lab.path("ssh"), "w") as f:
            f.write(SSH)
        lab.up("--keys", 20000, "--wal-bytes", "32MiB", "--workers", 2, "--shards", 2)
        lab.env["RUN"] = lab.description()["run"]
        lab.serving()
        play_parts(lab, args, (metrics, port, taken, top, trace, support, restart, spared))


main(test)
