#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""settings.py BUILD_DIR [CASE...]: cairnctl config get, set, unset and apply."""
import fcntl
import itertools
import json
import os
import re
import signal
import socket
import subprocess
import sys
import threading
import urllib.parse
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until
from harness.ports import free_port

NODES = range(3)
HOSTS = "--hosts", "0,1,2"

# Stands in for ssh with an operator key. Host N is node N of the lab. It lists the requests that
# lock or configure a node, and kills the process in the file "victim" after request number STEP.
SSH = r"""#!/bin/bash
socket=SOCKET_$3
request=$(tr '\0' ' ' < /proc/$PPID/cmdline)
step=-1
if [[ $request == *' node '* ]]; then
    echo "$request" >> "$SCRATCH/requests"
    step=$(wc -l < "$SCRATCH/requests")
fi
CAIRN_SOCKET=${!socket} SSH_ORIGINAL_COMMAND=$4 "$CAIRNCTL" remote --role "$ROLE" --name otto
[ "$step" != "$(cat "$SCRATCH/step" 2> /dev/null)" ] || kill -KILL "$(< "$SCRATCH/victim")"
"""


def read(path):
    with open(path, newline="") as f:
        return f.read()


def write(path, text):
    with open(path, "w", newline="") as f:
        f.write(text)


def file_of(lab, node):
    return os.path.join(lab.dir, f"node{node}", "node.toml")


def files(lab):
    return [read(file_of(lab, node)) for node in NODES]


def dataplanes(lab):
    return [node["dataplane"]["pid"] for node in lab.nodes()]


def values(lab, name):
    nodes = lab.ctl("config", "get", name, "-o", "json", code=0).json()["nodes"]
    return [node["settings"][name] for node in nodes]


def prepare(lab):
    lab.up("--shards", 2, "--keys", 20000, "--wal-bytes", "16MiB")
    write(lab.path("ssh"), SSH)
    os.chmod(lab.path("ssh"), 0o755)
    lab.env.update({f"SOCKET_{node}": lab.socket(node)[1] for node in NODES},
                   CAIRN_SSH=lab.path("ssh"), SCRATCH=lab.tmp, CAIRNCTL=lab.ctl_path,
                   ROLE="operator")
    lab.ctl("kv", "put", "kept", "value", code=0)


def refusals(lab):
    """A change that any node rejects changes no node."""
    before = files(lab), dataplanes(lab)
    for error, code, text, *words in (
            ("0003", 2, 'did you mean "keys_max"', "memory.keys_mx=1"),
            ("0643", 2, "has no value", "memory.keys_max"),
            ("0004", 2, '"many"', "memory.keys_max=many"),
            ("0004", 2, "control characters", 'cluster.name=a"\n[node]'),
            ("0005", 2, "out of range", "memory.keys_max=5"),
            ("0210", 5, "MiB", "memory.value_bytes=1024GiB", "memory.keys_max=2000000000"),
            ("0008", 2, "formatted", "cluster.id=abc"),
            ("0008", 2, "cluster copies", "cluster.copies_min=3"),
            ("0008", 2, "stop all nodes", "net.port=9000"),
            ("0008", 2, "restart cairnd", "node.data=" + lab.tmp),
            ("0641", 2, "same on every node", "cluster.lossy_disks=1", "--node", 1),
            ("0310", 4, "operator", "redis.socket=" + lab.path("redis"), *HOSTS),
            ("0310", 4, "operator", "cluster.keys=" + lab.path("other.keys"), *HOSTS),
            ("0310", 4, "directory", "redis.tls_ca=" + lab.path("ca"), *HOSTS),
            ("0604", 6, "node2", "memory.keys_max=30000", "--hosts", "0,1")):
        result = lab.error("CAIRN-" + error, code, "config", "set", *words)
        expect(text in result.err, f"wanted '{text}': {result}")
    lab.error("CAIRN-0620", 1, "config", "set", "memory.keys_max=30000", *HOSTS,
              env={"ROLE": "viewer"})
    lab.ctl("config", "get", "memory", *HOSTS, env={"ROLE": "viewer"}, code=0)
    lab.error("CAIRN-0643", 3, "config", "get", "memory.keys")

    # Only the last node finds a conflict with its own file.
    write(file_of(lab, 2), before[0][2].replace("[cpu]\n", "[cpu]\ncores = [0]\n"))
    expect("node2" in lab.error("CAIRN-0008", 2, "config", "set", "cpu.workers=2").err, "node2")
    write(file_of(lab, 2), before[0][2])
    plan = lab.ctl("config", "set", "cpu.workers=2", "--dry-run", "-o", "json", code=0).json()
    expect([node["action"] for node in plan["nodes"]] == ["restart"] * 3, plan)
    expect((files(lab), dataplanes(lab)) == before, "a refused change had an effect")


def local_users(lab):
    """cairnd itself refuses paths from another user of its socket. Needs root."""
    path = lab.socket(0)[1]
    os.chmod(path, 0o666)
    handle = os.open(path, os.O_PATH)  # the lab's directory is private
    for name, value, status in (("redis.socket", lab.path("redis"), b"403"),
                                ("memory.keys_max", "30000", b"200")):
        with socket.socket(socket.AF_UNIX) as s:
            os.seteuid(65534)
            try:
                s.connect(f"/proc/self/fd/{handle}")
            finally:
                os.seteuid(0)
            request = urllib.parse.quote(json.dumps({"settings": {name: value}}))
            s.sendall(f"POST /v1/config?request={request} HTTP/1.0\r\n\r\n".encode())
            expect(s.recv(100).split()[1] == status, f"{name}: wanted status {status}")
    os.close(handle)


def reloads(lab):
    """Gateway settings need no dataplane restart, and a gateway that fails rolls back."""
    before = dataplanes(lab)
    port = free_port()
    directory = os.open(os.path.dirname(file_of(lab, 0)), os.O_RDONLY)
    fcntl.flock(directory, fcntl.LOCK_EX)  # as a command that edits the key file does
    lab.ctl("config", "set", f"redis.listen=127.0.0.1:{port}", "--node", 0, code=0)
    os.close(directory)
    with socket.create_connection(("127.0.0.1", port)) as s:
        s.sendall(b"GET kept\r\n")
        expect(s.recv(100) == b"$5\r\nvalue\r\n", "the gateway does not serve")
    lab.error("CAIRN-0008", 2, "config", "set", f"metrics.listen=127.0.0.1:{port}", "--node", 1)
    text = files(lab)
    write(lab.path("bad.pem"), "not a certificate")
    lab.error("CAIRN-0309", 1, "config", "set", f"redis.tls_listen=127.0.0.1:{free_port()}",
              "redis.tls_cert=" + lab.path("bad.pem"), "--node", 0)
    expect(files(lab) == text, "the file was not restored")
    expect(lab.ctl("redis", "get", "kept", *lab.socket(0), code=0).out == "value\n", "gateway")
    lab.ctl("config", "unset", "redis.listen", code=0)
    expect(values(lab, "redis.listen") == [""] * 3, "unset")
    expect(dataplanes(lab) == before, "a reload restarted a dataplane")


def restarts(lab):
    """A rolling change keeps comments, and a repetition changes nothing."""
    path = file_of(lab, 1)
    write(path, "# first\n" + re.sub(r"(keys_max = \d+)", r"\1  # sized in May", read(path)))
    before, pids = read(path), dataplanes(lab)
    lab.ctl("config", "apply", "-", *HOSTS, data="[memory]\nkeys_max = 30_000\n", code=0)
    expect(read(path) == re.sub(r"keys_max = \d+", "keys_max = 30000", before), read(path))
    expect([n["store"]["keys_max"] for n in lab.nodes()] == [30000] * 3, "not in effect")
    expect(not set(pids) & set(dataplanes(lab)), "a dataplane did not restart")
    expect(lab.ctl("config", "get", "memory.keys_max", "-H", code=0).out ==
           "memory.keys_max\t30000\tnode0,node1,node2\n", "config get")
    expect("memory.keys_max = 30000" in lab.ctl("events", code=0).out, "no event")
    pids = dataplanes(lab)
    lab.ctl("config", "set", "memory.keys_max=30000", code=0)
    expect(dataplanes(lab) == pids, "a repetition restarted a node")

    write(path, read(path).replace("30000", "31000"))
    expect("31000" in lab.ctl("config", "get", code=0).err, "an edit is not reported")
    lab.ctl("config", "apply", code=0)
    expect(values(lab, "memory.keys_max") == [30000, 31000, 30000], "the edit was not applied")


def unavailable(lab):
    """A node that is stopped or drained can be changed, but the others then do not restart."""
    lab.ctl("node", "stop", 2, code=0)
    request = urllib.parse.quote(json.dumps({"settings": {}, "needs_trial": True}))
    for node, status in (0, b"200"), (2, b"409"):
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(lab.socket(node)[1])
            s.sendall(f"POST /v1/config?request={request} HTTP/1.0\r\n\r\n".encode())
            expect(s.recv(100).split()[1] == status, f"node {node}: wanted status {status}")
    pids = dataplanes(lab)
    lab.error("CAIRN-0619", 1, "config", "set", "storage.scrub_hours=5")
    expect(dataplanes(lab) == pids, "a node restarted while another was down")
    lab.ctl("node", "start", 2, code=0)
    lab.serving()
    lab.ctl("node", "drain", 1, code=0)
    lab.ctl("config", "set", "storage.scrub_hours=5", "--node", 1, code=0)
    lab.ctl("node", "undrain", 1, code=0)
    lab.ctl("config", "set", "storage.scrub_hours=5", code=0)
    expect(values(lab, "storage.scrub_hours") == [5] * 3, "not in effect")


def rollback(lab):
    """A node that loses its network rolls back, even if the cause was an edit of its file."""
    before = files(lab)
    lab.error("CAIRN-0309", 1, "config", "set", "net.vlan=5", "--wait", "4s")
    lab.serving()
    expect(files(lab) == before, "the file was not restored")
    write(file_of(lab, 2), before[2].replace("[net]\n", "[net]\nvlan = 5\n"))
    lab.error("CAIRN-0309", 1, "config", "apply", "--wait", "4s")
    lab.serving()
    expect(values(lab, "net.vlan") == [0] * 3, "the edit was not undone")
    expect("vlan = 5" in read(file_of(lab, 2) + ".rejected"), "the edit was lost")


def isolate(lab, node):
    """Restarts the node's dataplane with a setting that keeps it from reaching its peers."""
    path = file_of(lab, node)
    text = re.sub(r"(?m)^vlan = .*\n", "", read(path))
    write(path, text.replace("[net]\n", f"[net]\nvlan = {5 + node}\n"))
    before = dataplanes(lab)[node]
    os.kill(lab.pid("cairnd", node), signal.SIGHUP)
    os.kill(before, signal.SIGKILL)
    until(lambda: dataplanes(lab)[node] not in (None, 0, before), 60, "the dataplane restarts")


def unhealthy(lab):
    """A node that is unhealthy for lack of the new settings changes out of turn."""
    isolate(lab, 2)
    err = lab.ctl("config", "set", "net.vlan=0", "storage.scrub_hours=6", code=0, timeout=300).err
    expect(err.index("node2: not in service") < err.index(": restarting"), err)

    child = lab.spawn("config", "set", "net.vlan=0", "storage.scrub_hours=7", "--wait", "60s")
    first, = until(lambda: [n for n in NODES if os.path.exists(file_of(lab, n) + ".trial")], 60,
                   "a trial begins")
    child.send_signal(signal.SIGSTOP)
    waiting = [n for n in NODES if n != first and "scrub_hours = 7" not in read(file_of(lab, n))]
    if waiting:
        isolate(lab, waiting[-1])
    child.send_signal(signal.SIGCONT)
    expect(child.wait(300) == 0, "a node that became unhealthy has stopped the rollout")
    expect(values(lab, "storage.scrub_hours") == [7] * 3, "not in effect")
    lab.serving()

    # Without a healthy majority, a restart could take away a vote that the cluster needs.
    isolate(lab, 1)
    isolate(lab, 2)
    pids = dataplanes(lab)
    lab.error("CAIRN-0619", 5, "config", "set", "net.vlan=0")
    expect(dataplanes(lab) == pids, "a node restarted without --force")
    lab.ctl("config", "set", "net.vlan=0", "--force", "--yes", code=0, timeout=300)
    lab.serving()


def repair(lab):
    """Settings can be changed while no node is able to start."""
    lab.ctl("kv", "import", "-", data="".join(f"k{i}\tv\n" for i in range(4000)), code=0)
    lab.error("CAIRN-0205", 5, "config", "set", "memory.keys_max=1024")
    lab.ctl("lab", "kill", "all", code=0)
    for node in NODES:
        path = file_of(lab, node)
        write(path, re.sub(r"keys_max = \d+", "keys_max = 1024", read(path)))
    lab.ctl("lab", "start", "--wait", "1s")
    # A Raft dataplane keeps running if only entries that it had not yet applied do not fit.
    states = {"FAILED", "WAITING"} if ENGINE == "raft" else {"FAILED"}
    force = ["--force", "--yes"] if ENGINE == "raft" else []
    until(lambda: {n["state"] for n in lab.nodes()} <= states, 60, "no node serves")
    lab.ctl("config", "set", "memory.keys_max=20000", *HOSTS, *force, code=0)
    lab.serving()
    expect(lab.ctl("kv", "get", "k3999", code=0).out == "v\n", "data was lost")


class Writer(threading.Thread):
    """Writes keys until it is stopped, and remembers those that were acknowledged."""

    def __init__(self, lab):
        super().__init__(daemon=True)
        self.lab, self.acknowledged, self.stop = lab, set(), threading.Event()

    def run(self):
        for i in itertools.count():
            if self.stop.wait(0.05):
                return
            if self.lab.ctl("kv", "put", f"w{i}", i).code == 0:
                self.acknowledged.add(f"w{i}\t{i}")


class Change:
    """A change of the worker count, which rewrites every log."""
    count = itertools.count(21000, 2)

    def __init__(self, lab):
        self.lab, self.keys_max = lab, next(self.count)
        self.workers = 3 - values(lab, "cpu.workers")[0]
        write(lab.path("change.toml"),
              f"[cpu]\nworkers = {self.workers}\n[memory]\nkeys_max = {self.keys_max}\n")
        write(lab.path("requests"), "")
        self.words = "config", "apply", lab.path("change.toml"), *HOSTS

    def start(self):
        child = self.lab.spawn(*self.words, stdout=subprocess.DEVNULL)
        write(self.lab.path("victim"), str(child.pid))
        return child

    def release_lock(self):
        """Saves the minute for which the next command would wait."""
        owner = re.search(r"--owner (\d+)", read(self.lab.path("requests")))[1]
        for node in NODES:
            self.lab.ctl("node", "lock", "--release", "--owner", owner, *self.lab.socket(node))

    def complete(self):
        lab = self.lab
        lab.ctl(*self.words, code=0, timeout=300)
        running = [(n["dataplane"]["workers"], n["store"]["keys_max"]) for n in lab.nodes()]
        expect(running == [(self.workers, self.keys_max)] * 3, f"incomplete: {running}")
        expect(all(f"keys_max = {self.keys_max}" in text for text in files(lab)), "files")
        expect(not any(os.path.exists(file_of(lab, n) + ".trial") for n in NODES), "trial")


def kill_the_command(lab):
    for step in itertools.count(1):
        change = Change(lab)
        write(lab.path("step"), str(step))
        code = change.start().wait(300)
        os.unlink(lab.path("step"))
        if code == 0:
            expect(step > 12, f"only {step - 1} requests were interrupted")
            return
        expect(code == -signal.SIGKILL, f"exit code {code}")
        note("killed after " + read(lab.path("requests")).splitlines()[-1].partition("--host")[2])
        if step != 8:
            change.release_lock()
        change.complete()


def kill_a_node(lab, how):
    """Interrupts a node's trial."""
    change = Change(lab)
    child = change.start()
    trials = []
    until(lambda: trials.extend(n for n in NODES if os.path.exists(file_of(lab, n) + ".trial")) or
          trials, 60, "a trial begins")
    if how == "command":
        child.send_signal(signal.SIGTERM)
        expect(child.wait(300) == -signal.SIGTERM, "the command ignored the signal")
    else:
        lab.ctl("lab", "kill", *(["all"] if how == "all" else [trials[0]]),
                *(["--only", "daemon"] if how == "daemon" else []), code=0)
        lab.ctl("lab", "start", code=0)
    note(f"interrupted {how} during a trial: exit code {child.wait(300)}")
    lab.serving()
    change.complete()


def crash_between_writes(lab):
    """Starts a node from each combination of files that a crash can leave."""
    path = file_of(lab, 0)
    old = read(path)
    new = old.replace("[net]\n", "[net]\nvlan = 5\n")
    for state in ({"": old, ".previous": old}, {"": old, ".previous": old, ".trial": new},
                  {"": new, ".previous": old, ".trial": new}, {"": old, ".trial": new},
                  {"": old + "# edited\n", ".previous": new, ".trial": new}):
        lab.ctl("lab", "kill", 0, code=0)
        if os.path.exists(path + ".previous"):
            os.unlink(path + ".previous")
        for suffix, text in state.items():
            write(path + suffix, text)
        lab.ctl("lab", "start", code=0)
        lab.serving()
        expect(read(path) == (old if state[""] == new else state[""]), f"after {list(state)}")
        expect(not os.path.exists(path + ".trial"), "the trial did not end")
    Change(lab).complete()


def interruptions(lab):
    """No interruption loses an acknowledged write, and repeating the command completes it."""
    writer = Writer(lab)
    writer.start()
    try:
        kill_the_command(lab)
        for how in "command", "daemon", "node", "all":
            kill_a_node(lab, how)
        crash_between_writes(lab)
    finally:
        writer.stop.set()
        writer.join()
    expect(len(writer.acknowledged) > 50, "too few writes succeeded")
    for node in NODES:
        stored = set(lab.ctl("kv", "export", "w", "--node", node, code=0).out.splitlines())
        expect(writer.acknowledged <= stored, f"node {node} lacks {writer.acknowledged - stored}")
    note(f"all {len(writer.acknowledged)} acknowledged writes are on every node")


def test(build, names):
    with Lab(build) as lab:
        prepare(lab)
        for case in refusals, local_users, reloads, restarts, unavailable, rollback, unhealthy, \
                repair, interruptions:
            if case.__name__ in names or (not names and case is not interruptions):
                note(case.__name__)
                case(lab)


main(test)
