#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""disaster_recovery.py BUILD_DIR [PART...]: follows docs/operations/disaster-recovery.md after
lost, damaged and reformatted disks, full logs and link failures. The nodes' messages must lead to
the right section, whose unmodified commands must restore every key. The parts are disks, anew,
drained, salvage and network."""
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

RAFT = ENGINE == "raft"
WITNESS = 3
HERE = os.path.dirname(os.path.abspath(__file__))
SOURCE = os.path.join(HERE, "..", "..", "..", "docs/operations/disaster-recovery.md")
FIRST = "Disaster recovery"  # the heading of the commands that precede every procedure
LEFT = 'left="node0 node2"; reports="node0.json node2.json"\n'
KEYS = 60


class Page:
    """The page's command blocks by heading, and its diagnosis rows as [message, section]."""

    def __init__(self):
        self.blocks, self.rows, heading, before = {}, [], "", ""
        with open(SOURCE) as f:
            for line in f.read().splitlines():
                if line.startswith("#"):
                    heading = line.lstrip("# ")
                    self.blocks[heading] = []
                elif line.startswith("    "):
                    if not before.startswith("    "):
                        self.blocks[heading].append("")
                    self.blocks[heading][-1] += line[4:] + "\n"
                elif line.startswith("| ") and not line.startswith("| Output"):
                    self.rows.append(line.strip("| ").split(" | "))
                before = line

    def row(self, said):
        """Returns the sections of the first matching row and of rows with the same code."""
        for says, go in self.rows:
            for word in re.findall(r"[A-Z_]{6,}|\b0\d{3}\b", says.replace("CAIRN-", "")):
                if re.search(rf"\b{word}\b", said):
                    return [go for says, go in self.rows if word in says]
        return []


class Night:
    """An operator, with the page and SSH."""

    def __init__(self, lab, nodes):
        self.lab, self.nodes, self.left = lab, nodes, ""
        self.wanted, self.typed = "", {(FIRST, 0)}
        self.desk, programs = lab.path("desk"), lab.path("programs")
        os.mkdir(self.desk)
        os.mkdir(programs)
        for name in ("ssh", "scp", "systemctl", "ip"):
            os.symlink(os.path.join(HERE, "..", "machines.sh"), os.path.join(programs, name))
        description = lab.description()
        self.env = dict(lab.env, MACHINES=lab.path("machines"), LAB=lab.dir,
                        SOCKETS=" ".join(description["control"]),
                        NETWORKS=f"cairn-{description['tag']}-n",
                        PATH=f"{programs}:{lab.bin}:{os.environ['PATH']}")
        self.context = "cairn"
        lab.ctl("context", "set", self.context, *(f"root@node{n}" for n in nodes), env=self.env,
                code=0)

    def run(self, text, **env):
        """Runs commands in a shell that has run the page's preamble."""
        first = fill(PAGE.blocks[FIRST][0], {
            "node0 node1 node2": names(self.nodes), "name=cairn": "name=lab",
            "engine=hermes": f"engine={ENGINE}", "CONTEXT=cairn": f"CONTEXT={self.context}"})
        return subprocess.run(["bash", "-c", first + text], cwd=self.desk, capture_output=True,
                              text=True, timeout=180, stdin=subprocess.DEVNULL,
                              env=dict(self.env, **env), check=False)

    def type(self, heading, block=0, words=None, **env):
        """Runs a block of the page, with its placeholders replaced."""
        text = fill(PAGE.blocks[heading][block], words or {})
        self.typed.add((heading, block))
        done = self.run(self.left + text, **env)
        note(f"-- {heading}\n{text}{done.stdout}{done.stderr[-1500:]}")
        return done.stdout

    def leads(self, heading):
        """Checks that the nodes' messages lead to this section or text."""
        self.type("Diagnosis")

        def row():
            done = self.run("cairnctl health")
            return any(go == heading or f"[{heading}]" in go
                       for go in PAGE.row(done.stdout + done.stderr))

        until(row, 60, f"the page leads to: {heading}")


def names(nodes):
    return " ".join(f"node{n}" for n in nodes)


def fill(text, words):
    for old, new in words.items():
        expect(old in text, f"the page has no more '{old}' in: {text}")
        text = text.replace(old, str(new))
    return text


def data(lab, node):
    return os.path.join(lab.dir, f"node{node}", "data")


def lose(lab, *nodes):
    for node in nodes:
        shutil.rmtree(data(lab, node))
        os.mkdir(data(lab, node))


def write(night, text):
    rows = "".join(f"key{i}\t{text}{i}\n" for i in range(KEYS))
    with open(os.path.join(night.desk, "keys"), "w") as f:
        f.write(rows)
    done = night.run("ssh root@node0 cairnctl kv import - < keys")
    expect(done.returncode == 0, f"import: {done}")
    night.wanted = rows


def has_all(night, *nodes):
    """Checks that each node returns all acknowledged writes."""
    for node in nodes:
        def whole():
            done = night.run(f"ssh root@node{node} cairnctl kv export key --node {node}")
            return sorted(done.stdout.splitlines()) == sorted(night.wanted.splitlines())

        until(whole, 60, f"node {node} has all keys")


def new_disk(night, node):
    """For a machine whose disk is lost and whose configuration has the cluster's id."""
    night.type("A disk is lost", 1, words={
        "lost=node2": f"lost=node{node}", "id=2": f"id={node}",
        "10.77.0.3": f"10.77.0.{node + 1}",
        "$address": "$address" + (" --witness" if RAFT and node == WITNESS else "")})
    until(lambda: night.lab.state(node) in ("SERVING", "VOTING"), 60, f"node {node} is back")


def all_well(night):
    """Uses three data nodes."""
    def well():
        said = night.type("Verifying the cluster")
        return (said.startswith("HEALTHY\n") and
                "members\t3\n" in said and "copies_min\t2\n" in said)

    until(well, 30, "all is well")


def told_id(out):
    """Returns the cluster ID that recover has printed, or None."""
    ids = set(re.findall("new cluster id: ([0-9a-f]{16})", out))
    expect(len(ids) < 2, f"one cluster: {ids}")
    return ids.pop() if ids else None


def reports(nodes):
    return " ".join(f"node{n}.json" for n in nodes)


def recover(night, left, **env):
    night.left = f'left="{names(left)}"; reports="{reports(left)}"\n'
    said = night.type("Most disks are lost", words={LEFT: night.left})
    expect("recover these nodes together" in said, f"no majority is left: {said}")
    return told_id(night.type("Most disks are lost", 1, **env))


def write_id(night, cluster):
    """Starts the survivors with the new ID, and records it in the lab."""
    path = os.path.join(night.lab.dir, "lab.json")
    with open(path) as f:
        text = f.read()
    with open(path, "w") as f:
        f.write(text.replace(json.loads(text)["cluster"], cluster))
    night.type("Setting the new cluster ID", words={"NEW": cluster})
    night.context = f"recovered-{cluster}"


def damage(lab, node):
    """Both copies of the superblock."""
    with open(os.path.join(data(lab, node), "stream-0.wal"), "r+b") as f:
        for copy in (0, 4096):
            f.seek(copy + 8)
            f.write(b"damaged")


def all_back(night):
    night.lab.ctl("lab", "kill", "all", code=0)
    night.leads("No recovery is needed.")
    has_all(night, 0, 1, 2)


def one_lost(night):
    night.lab.ctl("lab", "kill", "all", code=0)
    lose(night.lab, 3)
    night.leads("A disk is lost")
    new_disk(night, 3)
    has_all(night, 0, 1, 2, *([] if RAFT else [3]))


def most_damaged(night):
    """Two of four nodes survive, and their recovery is interrupted."""
    lab, left = night.lab, (0, 2)
    lab.ctl("lab", "kill", "all", code=0)
    subprocess.run(["cp", "-a", "--sparse=always", data(lab, 1), lab.path("kept")], check=True)
    damage(lab, 1)
    damage(lab, 3)
    night.leads("Damaged disks")
    shim = os.path.join(lab.bin, "..", "tests", "smoke", "liblast_write.so")
    expect(not recover(night, left, LD_PRELOAD=shim, LAST_WRITE="3"), "it was interrupted")
    night.leads("A recovery was interrupted")
    new = told_id(night.type("A recovery was interrupted", words={LEFT: night.left}))
    write_id(night, new)
    has_all(night, *left)
    new_disk(night, 3)
    return new


def going_back(night, old, new):
    """A third disk turns up."""
    night.type("Undoing a recovery", 0, {"ID": new})
    shutil.rmtree(data(night.lab, 1))
    os.rename(night.lab.path("kept"), data(night.lab, 1))
    write_id(night, old)
    night.run("ssh root@node1 systemctl start cairn")
    has_all(night, 0, 1, 2)


def disks(build):
    """Uses four nodes. With the Raft engine, the last is a witness."""
    with Lab(build) as lab:
        lab.up("--nodes", 4, "--wal-bytes", "16MiB", "--keys", 10000,
               *(["--witness"] if RAFT else []))
        night, cluster = Night(lab, range(4)), lab.description()["cluster"]
        write(night, "first")
        all_back(night)
        one_lost(night)
        going_back(night, cluster, most_damaged(night))
    return night.typed


def as_on_the_first_day(night, *nodes):
    """Stops all nodes, and formats these as initial members of a new cluster."""
    night.lab.ctl("lab", "kill", "all", code=0)
    lose(night.lab, *nodes)
    for node in nodes:
        night.lab.ctl("cluster", "init", "--engine", ENGINE, "--config",
                      os.path.join(night.lab.dir, f"node{node}", "node.toml"), code=0)
    night.leads("Nodes were reformatted by mistake")


def keep_old_data(night):
    as_on_the_first_day(night, 1, 2)
    write_id(night, recover(night, (0,)))
    has_all(night, 0)
    new_disk(night, 1)
    new_disk(night, 2)
    has_all(night, 1, 2)
    all_well(night)


def give_old_data_up(night):
    """The cluster first resumes without the machine, which then gets a new disk."""
    as_on_the_first_day(night, 1, 2)
    night.run("ssh root@node0 systemctl stop cairn")
    night.type("Nodes were reformatted by mistake")
    night.lab.await_word("DEGRADED", seconds=60)
    new_disk(night, 0)
    night.wanted = ""
    has_all(night, 0, 1, 2)


def backup_left(night):
    write(night, "kept")
    night.run("ssh root@node0 cairnctl backup - > monday")
    night.lab.ctl("lab", "kill", "all", code=0)
    lose(night.lab, 0, 1, 2)
    night.leads("Only a backup is left")
    night.type("Only a backup is left")
    has_all(night, 0, 1, 2)
    all_well(night)


def full(night):
    """Fills the cluster, then frees space and checks that nothing was lost."""
    with open(os.path.join(night.desk, "much"), "w") as f:
        f.writelines(f"much{i}\t{'x' * 4000}\n" for i in range(3000))
    expect("NO_SPACE" in night.run("ssh root@node0 cairnctl kv import - < much").stderr, "full")
    night.leads("Out of space")
    night.type("Out of space", words={"32GiB": "64MiB"})
    write(night, "more")
    has_all(night, 0, 1, 2)


def anew(build, keep):
    """Uses three nodes."""
    with Lab(build) as lab:
        lab.up("--wal-bytes", "16MiB", "--keys", 10000)
        night = Night(lab, range(3))
        write(night, "first")
        if keep:
            keep_old_data(night)
        give_old_data_up(night)
        backup_left(night)
        full(night)
    return night.typed


def drained(build):
    """Of two data nodes and a witness, one data node is drained and the other loses its disk. A
    majority of voters survives but no member of the last view, so the cluster resumes from the
    drained node's data."""
    with Lab(build) as lab:
        lab.up("--witness", "--wal-bytes", "16MiB", "--keys", 10000)
        night = Night(lab, range(3))
        write(night, "first")
        lab.ctl("member", "drain", 0, "--force", "--yes", code=0)
        lab.ctl("kv", "put", "key0", "newest", code=0)
        lab.ctl("lab", "kill", 1, code=0)
        lose(lab, 1)
        lab.await_word("RECOVERING")
        night.leads("Most disks are lost")
        night.run("all systemctl stop cairn")
        night.run("ssh root@node0 cairnutil inspect --data /var/lib/cairn -o json > node0.json")
        said = night.run("cairnutil inspect node0.json").stderr
        command = re.search("stop node 0 and run there: (cairnutil recover .*)\n", said)
        expect(command, f"what to type: {said}")
        text = command[1].replace("FILE", "/etc/cairn/node.toml") + " --confirm lab"
        new = told_id(night.run(f"ssh root@node0 {text}").stdout)
        night.left = 'left="node0"\n'
        write_id(night, new)
        has_all(night, 0)


def salvage(build):
    """Each node's log loses the value of another key."""
    with Lab(build) as lab:
        lab.up("--wal-bytes", "16MiB", "--keys", 10000)
        night = Night(lab, range(3))
        write(night, "first")
        for i in range(9):  # later batches prove that the keys were durable
            lab.ctl("kv", "put", "later", "x", "--node", i % 3, code=0)
        lab.ctl("lab", "kill", "all", code=0)
        for node in range(3):
            with open(os.path.join(data(lab, node), "stream-0.wal"), "r+b") as f:
                f.seek(f.read().index(f"first1{node}".encode()))
                f.write(b"X")
        night.leads("Damaged disks")
        output = night.type("Salvaging damaged logs")
        expect(", 0 skipped" in output, f"the logs repair each other: {output}")
        expect(("no log has the result" if RAFT else "keys in doubt: 0 ") in output,
               f"only the keys of the last Raft entries are in doubt: {output}")
        night.left = "left=node0\n"
        write_id(night, told_id(output))
        new_disk(night, 1)
        new_disk(night, 2)
        has_all(night, 0, 1, 2)
        all_well(night)
    return night.typed


def network(build):
    """All links are down, as after a power failure if they do not come up at boot."""
    with Lab(build) as lab:
        lab.up("--links", "veth", "--wal-bytes", "16MiB", "--keys", 10000)
        night = Night(lab, range(3))
        write(night, "first")
        night.run("all ip link set eth1 down")
        night.leads("Network failure")
        night.type("Network failure")
        has_all(night, 0, 1, 2)
    return night.typed


def test(build, parts):
    """By default, runs all parts and checks that they cover the whole page."""
    typed = {("A disk is lost", 0)}  # needs servers, so tests/provision/guide.py runs it
    typed |= {("Acknowledged writes were lost", i) for i in range(4)}  # see lost_writes.py
    if not parts or "disks" in parts:
        typed |= disks(build)
    if not parts or "anew" in parts:
        typed |= anew(build, not parts)
    if ENGINE == "hermes" and (not parts or "drained" in parts):
        drained(build)
    if not parts or "salvage" in parts:
        typed |= salvage(build)
    if not parts or "network" in parts:
        typed |= network(build)
    there = {(heading, i) for heading, blocks in PAGE.blocks.items() for i in range(len(blocks))}
    expect(parts or typed == there, f"nobody has typed: {there - typed}")


PAGE = Page()
main(test)
