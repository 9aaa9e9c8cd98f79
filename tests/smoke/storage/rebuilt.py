#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""rebuilt.py BUILD_DIR: all nodes are down, and two of three are reformatted with their initial
configuration. No empty cluster may replace the third node's data. The advice in the messages
recovers or discards that data.

rebuilt.py BUILD_DIR measure [COUNT]: the same with 3, 4 and 5 nodes, any number of lost disks, with
and without a witness, short and long histories, and any order. COUNT draws a sample."""
import itertools
import os
import random
import re
import shutil
import subprocess
import sys
from ctypes import byref
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import libcairn
from harness.lab import ENGINE, Lab, expect, main, note, until

KEYS = 20
ANY_SERVER = 0xff


def config(lab, node):
    return os.path.join(lab.dir, f"node{node}", "node.toml")


def data_dir(lab, node):
    return os.path.join(lab.dir, f"node{node}", "data")


def util(lab, *args):
    """Run a cairnutil command that must be refused, and return its error."""
    done = subprocess.run([os.path.join(lab.bin, "cairnutil"), *args], capture_output=True,
                          text=True, timeout=60, check=False)
    expect(done.returncode == 5, f"the command was not refused: {done}")
    return done.stderr


def reformat(lab, node, *args):
    shutil.rmtree(data_dir(lab, node))
    os.mkdir(data_dir(lab, node))
    lab.ctl("cluster", "init", "--config", config(lab, node), "--engine", ENGINE, *args, code=0)


def own_status(lab, node):
    """Return the state and the warning IDs that the node itself reports."""
    status = lab.status(*lab.socket(node))["nodes"][0]
    return status["state"], {w["id"] for w in status.get("warnings", ())}


def await_split_brain(lab, node, state):
    until(lambda: own_status(lab, node)[0] == state and "CAIRN-0135" in own_status(lab, node)[1],
          30, f"node {node} is {state}, and reports two clusters")


def start(lab, *nodes):
    """Start without waiting, so that the caller can check the outcome."""
    for node in nodes:
        started = lab.ctl("lab", "start", node, "-w", "100ms")
        expect(started.code == 0 or "CAIRN-0518" in started.err,
               f"the node did not start: {started}")


def check_keys(lab, node):
    found = lab.ctl("kv", "count", "key", "--node", node, code=0).out
    expect(str(KEYS) in found, f"node {node} should have {KEYS} keys: {found}")


def rename(lab, cluster):
    old, nodes = lab.description()["cluster"], lab.description()["nodes"]
    for path in [config(lab, n) for n in range(nodes)] + [os.path.join(lab.dir, "lab.json")]:
        with open(path) as f:
            text = f.read()
        with open(path, "w") as f:
            f.write(text.replace(old, cluster))


def recover_alone(lab, node):
    """Recover the node without its peers."""
    lab.ctl("lab", "kill", "all", code=0)
    done = subprocess.run([os.path.join(lab.bin, "cairnutil"), "recover", "--unsafe", "--config",
                           config(lab, node), "--yes", "--outdated"], capture_output=True,
                          text=True, timeout=60, check=False)
    expect(done.returncode == 0, f"recover: {done}")
    rename(lab, re.search("new cluster id: ([0-9a-f]{16})", done.stdout)[1])
    lab.ctl("lab", "start", node, code=0)


def connect_reader(lab):
    """Connect a client, and return a function that reads a key and returns the status."""
    lib = libcairn.library(os.path.dirname(lab.bin))
    handle = libcairn.connect(lib, libcairn.endpoints_of(lab), timeout_ns=10**9)
    result = libcairn.Outcome()
    read = libcairn.Op(libcairn.GET, ANY_SERVER, libcairn.Key(b"key1", 4))
    return lambda: lib.cairn_call(handle, byref(read), byref(result))


def keep_old_data(lab, read):
    """The old node starts first, and no node serves until the old data is chosen."""
    for node in (1, 2):
        reformat(lab, node)
    start(lab, 0)
    until(lambda: own_status(lab, 0)[0] == "WAITING", 30, "node 0 waits for its peers")
    start(lab, 2, 1)
    for node in range(3):
        await_split_brain(lab, node, "APART")
    expect(lab.word() in ("NO_QUORUM", "RECOVERING"), lab.word())
    lab.ctl("lab", "kill", 0, code=0)  # the state must survive a restart
    start(lab, 0)
    await_split_brain(lab, 0, "APART")
    lab.ctl("lab", "kill", "all", code=0)
    for node in (1, 2):
        output = util(lab, "recover", "--unsafe", "--yes", "--config", config(lab, node))
        expect("its disk is new" in output, f"recover must reject an empty disk: {output}")
        output = util(lab, "inspect", "--data", data_dir(lab, 0), "--data", data_dir(lab, node))
        expect("its disk is new" in output, f"inspect must reject an empty disk: {output}")
    recover_alone(lab, 0)
    check_keys(lab, 0)
    until(lambda: read() == libcairn.OK, 30, "the existing client can read again")
    for node in (1, 2):
        reformat(lab, node, "--join")
        lab.ctl("lab", "start", node, code=0)
        lab.ctl("node", "register", f"node{node}", "--address", f"10.77.0.{node + 1}", "--id", node,
                code=0)
    lab.serving()
    check_keys(lab, 2)


def discard_old_data(lab):
    """The empty nodes bootstrap only on an override, and then warn until node 0 is formatted."""
    lab.ctl("lab", "kill", "all", code=0)
    for node in (1, 2):
        reformat(lab, node)
    start(lab, 1, 2)
    until(lambda: all("CAIRN-0175" in own_status(lab, n)[1] for n in (1, 2)), 30,
          "both wait for node 0")
    health = lab.ctl("health", judge=False)
    expect(re.search("waiting for node ?0", health.out + health.err),
           f"health does not name node 0: {health}")
    expect("CAIRN-0175" in lab.ctl("cluster", "resume", "--yes", code=5).err, "wrong error ID")
    lab.ctl("cluster", "resume", "--bootstrap", "--yes", code=0)
    lab.await_word("DEGRADED")
    start(lab, 0)
    await_split_brain(lab, 0, "APART")
    await_split_brain(lab, 1, "SERVING")
    await_split_brain(lab, 2, "SERVING")
    expect(lab.word() != "HEALTHY", "the cluster is HEALTHY without an operator's decision")
    lab.ctl("lab", "kill", 0, code=0)
    reformat(lab, 0, "--join")
    lab.ctl("lab", "start", 0, code=0)
    lab.serving()
    until(lambda: all("CAIRN-0135" not in own_status(lab, n)[1] for n in range(3)), 30,
          "the warning ends")


def write(lab, text):
    lab.ctl("kv", "import", "-", data="".join(f"key{i}\t{text}{i}\n" for i in range(KEYS)), code=0)
    return {f"key{i}": f"{text}{i}" for i in range(KEYS)}


def history(lab, data, long):
    """Return the last acknowledged values. With `long`, each node has also rejoined once."""
    keys = write(lab, "first")
    for node in data if long else ():
        lab.ctl("lab", "kill", node, code=0)
        until(lambda: lab.ctl("kv", "put", "away", node).code == 0, 30, "writes resume")
        keys = write(lab, f"without{node}-")
        lab.ctl("lab", "start", node, code=0)
        lab.serving()
    return keys


def wrong_keys(lab, node, keys):
    """Return the keys for which the node does not return the last acknowledged value."""
    found = lab.export(node, keys, code=None)
    return [key for key, value in keys.items() if found.get(key, "?")[0] != value]


def never_absent(lab, node):
    """A surviving node may refuse a read, but must never report the key as absent."""
    found = lab.ctl("kv", "get", "key1", "--node", node, "--timeout", "300ms", judge=False)
    expect(found.code != 3, f"node {node} reports a key as absent: {found}")


def many_lost(build, nodes, lost, witness, long):
    """A surviving majority resumes with all data. Otherwise, each old disk stays recoverable."""
    note(f"{ENGINE}: {nodes} nodes, {lost} lost, {'a witness' if witness else 'no witness'}, "
         f"{'long' if long else 'short'} history")
    data = range(nodes - witness)
    with Lab(build) as lab:
        lab.up("--keys", 20000, "--wal-bytes", "16MiB", "--nodes", nodes, "--witnesses",
               int(witness))
        keys = history(lab, data, long)
        lab.ctl("lab", "kill", "all", code=0)
        gone = random.sample(data, lost)
        left = [node for node in data if node not in gone]
        for node in gone:
            reformat(lab, node)
        start(lab, *random.sample(range(nodes), nodes))
        for _ in range(20):
            for node in left:
                never_absent(lab, node)
        if 2 * (nodes - lost) > nodes:
            lab.await_word("DEGRADED", "READ_ONLY", "WARNINGS")
            if lab.word() == "READ_ONLY":  # fewer than the usual number of copies
                lab.ctl("cluster", "copies", len(left), code=0)
            until(lambda: not any(wrong_keys(lab, n, keys) for n in left), 30,
                  f"{left} serve with every key")
            return
        expect(lab.word() != "HEALTHY", "the cluster is HEALTHY without an operator's decision")
        node = random.choice(left)
        recover_alone(lab, node)
        expect(not wrong_keys(lab, node, keys),
               f"node {node} has lost {wrong_keys(lab, node, keys)}")


def measure(build, count):
    cases = [(nodes, lost, witness, long) for nodes, witness, long
             in itertools.product((3, 4, 5), (False, True), (False, True))
             for lost in range(1, nodes - witness)]
    for case in random.sample(cases, min(count, len(cases))):
        many_lost(build, *case)


def test(build, args):
    if args[:1] == ["measure"]:
        measure(build, int(args[1]) if args[1:] else 1000)
        return
    with Lab(build) as lab:
        lab.up("--keys", 20000, "--wal-bytes", "64MiB")
        with open(lab.path("keys"), "w") as f:
            f.writelines(f"key{i}\t{i}\n" for i in range(KEYS))
        lab.ctl("kv", "import", lab.path("keys"), code=0)
        read = connect_reader(lab)
        expect(read() == libcairn.OK, "the client's first read failed")
        lab.ctl("lab", "kill", "all", code=0)
        keep_old_data(lab, read)
        discard_old_data(lab)


main(test)
