#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""verification.py BUILD_DIR [CASE...]: replica verification finds planted differences, names the
node, and clears its alarm after the repairs of docs/guides/verification.md."""
import glob
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

# Adding the CRC32C polynomial to any five bytes changes no checksum of the log.
POLYNOMIAL = bytes.fromhex("f176ec0501")
KEYS = 3000
LARGE = "x" * 150000 + "large-marker" + "y" * 50000


def node_file(lab, node, name):
    return os.path.join(lab.dir, f"node{node}", name)


def configure(lab, nodes, interval_s):
    for node in nodes:
        with open(node_file(lab, node, "node.toml")) as f:
            text = f.read()
        with open(node_file(lab, node, "node.toml"), "w") as f:
            f.write(text.replace("[storage]\n", f"[storage]\nverify_interval_s = {interval_s}\n"))


def logs(lab, node):
    return glob.glob(node_file(lab, node, "**/stream-*.wal"), recursive=True)


def plant(lab, node, *texts):
    """Changes the start of each text in the node's logs, and restarts the node."""
    lab.ctl("lab", "kill", node, code=0)
    found = set()
    for path in logs(lab, node):
        with open(path, "r+b") as f:
            data = f.read()
            for text in map(str.encode, texts):
                changed = bytes(a ^ b for a, b in zip(text, POLYNOMIAL)) + text[len(POLYNOMIAL):]
                found |= {text} if text in data else set()
                data = data.replace(text, changed)
            f.seek(0)
            f.write(data)
    expect(len(found) == len(texts), f"the logs of node {node} hold {texts}")
    lab.ctl("lab", "start", node, code=0)


def verify(lab, *args):
    """Returns the exit code and the result of the first run in which all nodes take part."""
    def complete():
        done = lab.ctl("cluster", "verify", "-o", "json", *args)
        return done if done.out and done.json()["complete"] else None

    done = until(complete, 60, "a complete comparison")
    return done.code, done.json()


def differences(result):
    return {str(d["key"]): (d["kind"], [s["node"] for s in d["suspects"]])
            for d in result["differences"]}


def http_health(lab, node):
    return subprocess.run(["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "--unix-socket",
                           lab.socket(node)[1], "http://node/v1/health"],
                          capture_output=True, text=True, timeout=10, check=True).stdout


def fill(lab):
    lab.ctl("kv", "import", "-", data="".join(f"key{i}\tv{i}\n" for i in range(KEYS)), code=0)
    lab.ctl("kv", "put", "account", "balance-1000", code=0)
    lab.ctl("kv", "put", "timed", "session-token", "--ttl", "1h", code=0)
    lab.ctl("kv", "put", "large", "-", data=LARGE, code=0)
    code, result = verify(lab)
    expect(code == 0 and result["equal"] and result["keys"] == KEYS + 3, f"equal: {result}")


def await_alarm(lab, nodes, text):
    def raised(node):
        health = lab.ctl("health", *lab.socket(node))
        return health.code == 1 and health.out == "INCONSISTENT\n" and text in health.err

    until(lambda: all(map(raised, nodes)), 60, f"every node reports: {text}")


def await_cleared(lab, nodes):
    code, result = verify(lab)
    expect(code == 0 and result["equal"] and not result["differences"], f"repaired: {result}")
    until(lambda: all("CAIRN-0170" not in lab.ctl("health", *lab.socket(n)).err for n in nodes),
          10, "the alarm clears")
    lab.serving()


def rebuild(lab, node):
    lab.ctl("lab", "kill", node, code=0)
    for path in logs(lab, node):
        shutil.move(path, lab.path(os.path.basename(path)))
    until(lambda: lab.ctl("node", "remove", node, "--yes").code == 0, 30, "node remove")
    lab.ctl("cluster", "init", "--join", "--engine", ENGINE, "--config",
            node_file(lab, node, "node.toml"), code=0)
    lab.ctl("lab", "start", node, code=0)
    lab.ctl("node", "register", f"node{node}", "--address", f"10.77.0.{node + 1}", "--id", node,
            code=0)


def alarm(lab):
    """A background pass names the minority, and rebuilding that node repairs it."""
    lab.up("--keys", 20000, "--wal-bytes", "16MiB", "--shards", 2)
    fill(lab)
    configure(lab, range(3), 1)
    with open(node_file(lab, 2, "node.toml")) as f:
        text = f.read()
    with open(node_file(lab, 2, "node.toml"), "w") as f:
        f.write(text.replace("workers = 1", "workers = 2"))
    lab.ctl("cluster", "restart", code=0)
    plant(lab, 1, "balance-1000", "session-token", "large-marker")
    await_alarm(lab, range(3), "CAIRN-0170 the data on node 1 (node1) differs")
    until(lambda: [http_health(lab, n) for n in range(3)] == ["200", "503", "200"], 30,
          "load balancers avoid only the suspect")
    expect(lab.metric('cairn_member_inconsistent{node="node1",member="node1"}') == 1 and
           lab.metric('cairn_member_inconsistent{node="node0",member="node0"}') == 0, "metrics")
    until(lambda: "node 1 (node1) differs" in lab.ctl("events").out, 10, "an event")
    for node in range(3):
        code, result = verify(lab, *lab.socket(node))
        expect(code == 1 and differences(result) ==
               {key: ("value", [1]) for key in ("account", "timed", "large")}, f"{result}")
    listed = lab.error("CAIRN-0170", 1, "cluster", "verify").out
    expect([line.split("\t")[-1] for line in listed.splitlines() if line.startswith("account\t")]
           == ["no", "yes", "no"], f"the text names the key and the node: {listed}")

    lab.ctl("lab", "kill", 1, code=0)
    until(lambda: "node1 was not compared" in lab.ctl("cluster", "verify").err, 30, "incomplete")
    lab.error("CAIRN-0171", 6, "cluster", "verify")
    await_alarm(lab, (0, 2), "node 1 (node1) differs")
    rebuild(lab, 1)
    await_cleared(lab, range(3))
    expect(lab.export(1, ["account"])["account"][0] == "balance-1000", "node 1 has the value")
    until(lambda: "no longer differs" in lab.ctl("events").out, 10, "an event")


def rewrite(lab):
    """Two data nodes have no majority. Rewriting the key repairs it."""
    lab.up("--keys", 20000, "--wal-bytes", "16MiB", "--witness")
    fill(lab)
    lab.error("is a witness", 6, "cluster", "verify", *lab.socket(2))
    plant(lab, 1, "balance-1000")
    code, result = verify(lab)
    expect(code == 1 and differences(result) == {"account": ("value", [0, 1])}, f"{result}")
    await_alarm(lab, range(3), "node 0 (node0), node 1 (node1)")
    expect([http_health(lab, n) for n in range(2)] == ["200", "200"], "both stay in service")
    lab.ctl("kv", "put", "account", "balance-1000", code=0)
    await_cleared(lab, range(3))


def load(lab):
    """Hot keys raise no alarm and hide no difference."""
    lab.up("--keys", 20000, "--wal-bytes", "64MiB")
    fill(lab)
    lab.ctl("kv", "put", "{0}renamed", "value", code=0)
    wanted = {"account": ("value", [2])}
    # A Hermes rejoin would repair a missing key.
    plant(lab, 2, "balance-1000", *(["{0}renamed"] if ENGINE == "raft" else []))
    verify(lab)
    bench = subprocess.Popen([os.path.join(lab.bin, "..", "perf", "cairn-bench"), "run", "--target",
                              f"lab:{lab.dir}", "--secs", "120", "--keys", "20", "--rate", "20k"],
                             stdout=subprocess.DEVNULL)
    lab.children.append(bench)
    until(lambda: verify(lab)[1]["keys"] >= KEYS + 24, 60, "the load has started")
    for node in range(3):
        code, result = verify(lab, *lab.socket(node))
        found = differences(result)
        if ENGINE == "raft":
            expect(found.pop("{0}renamed") == ("existence", [2]) and len(found) == 2, f"{result}")
            found = {key: how for key, how in found.items() if how != ("existence", [2])}
        expect(code == 1 and found == wanted, f"only the planted differences: {result}")
    expect(bench.poll() is None, "the load ran throughout")
    bench.kill()


def test(build, args):
    for case in (alarm, rewrite, load):
        if not args or case.__name__ in args:
            with Lab(build) as lab:
                case(lab)
            note(f"{case.__name__}: passed")


main(test)
