#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""disaster_recovery.py BUILD_DIR [PART...]: follows docs/guides/disaster-recovery.md and its pages
after lost, damaged and reformatted disks, full logs and link failures. The nodes' messages must
lead to the right section, whose unmodified commands must restore every key. The parts are disks,
rebuild, drained, salvage and network."""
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
GUIDES = Path(HERE).parents[2] / "docs/guides"
PAGES = ("disaster-recovery", "rebuild-node", "unsafe-recovery", "reformatted-nodes",
         "damaged-logs", "restore-in-place")
FIRST = "Shell setup"  # the heading of the commands that precede every procedure
MOST_LOST = "Recovering from the loss of most disks"
LEFT = 'left="node0 node2"; reports="node0.json node2.json"\n'
KEYS = 60


class Page:
    """The pages' command blocks by heading, and the diagnosis rows as [message, section]."""

    def __init__(self):
        self.blocks, self.rows, heading, before = {}, [], "", ""
        for page in PAGES:
            for line in (GUIDES / f"{page}.md").read_text().splitlines():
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

    def row(self, reported):
        """Returns the sections of the first matching row and of rows with the same code."""
        for symptom, section in self.rows:
            for word in re.findall(r"[A-Z_]{6,}|\b0\d{3}\b", symptom.replace("CAIRN-", "")):
                if re.search(rf"\b{word}\b", reported):
                    return [section for symptom, section in self.rows if word in symptom]
        return []


class Operator:
    """An operator, with the page and SSH."""

    def __init__(self, lab, nodes):
        self.lab, self.nodes, self.left = lab, nodes, ""
        self.wanted, self.executed = "", {(FIRST, 0)}
        self.workdir, programs = lab.path("desk"), lab.path("programs")
        os.mkdir(self.workdir)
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
        return subprocess.run(["bash", "-c", first + text], cwd=self.workdir, capture_output=True,
                              text=True, timeout=180, stdin=subprocess.DEVNULL,
                              env=dict(self.env, **env), check=False)

    def run_block(self, heading, block=0, words=None, **env):
        """Runs a block of the page, with its placeholders replaced."""
        text = fill(PAGE.blocks[heading][block], words or {})
        self.executed.add((heading, block))
        done = self.run(self.left + text, **env)
        note(f"-- {heading}\n{text}{done.stdout}{done.stderr[-1500:]}")
        return done.stdout

    def leads_to(self, heading):
        """Checks that the nodes' messages lead to this section or text."""
        self.run_block("Diagnosis")

        def row():
            done = self.run("cairnctl health")
            return any(section == heading or f"[{heading}]" in section
                       for section in PAGE.row(done.stdout + done.stderr))

        until(row, 60, f"the page leads to: {heading}")


def names(nodes):
    return " ".join(f"node{n}" for n in nodes)


def fill(text, words):
    for old, new in words.items():
        expect(old in text, f"the page no longer has '{old}' in: {text}")
        text = text.replace(old, str(new))
    return text


def data(lab, node):
    return os.path.join(lab.dir, f"node{node}", "data")


def lose(lab, *nodes):
    for node in nodes:
        shutil.rmtree(data(lab, node))
        os.mkdir(data(lab, node))


def write(operator, text):
    rows = "".join(f"key{i}\t{text}{i}\n" for i in range(KEYS))
    with open(os.path.join(operator.workdir, "keys"), "w") as f:
        f.write(rows)
    done = operator.run("ssh root@node0 cairnctl kv import - < keys")
    expect(done.returncode == 0, f"import: {done}")
    operator.wanted = rows


def check_keys(operator, *nodes):
    """Checks that each node returns all acknowledged writes."""
    for node in nodes:
        def is_complete():
            done = operator.run(f"ssh root@node{node} cairnctl kv export key --node {node}")
            return sorted(done.stdout.splitlines()) == sorted(operator.wanted.splitlines())

        until(is_complete, 60, f"node {node} has all keys")


def new_disk(operator, node):
    """For a machine whose disk is lost and whose configuration has the cluster's id."""
    operator.run_block("Rebuilding a node by hand", words={
        "lost=node2": f"lost=node{node}", "id=2": f"id={node}",
        "10.77.0.3": f"10.77.0.{node + 1}",
        "$address": "$address" + (" --witness" if RAFT and node == WITNESS else "")})
    until(lambda: operator.lab.state(node) in ("SERVING", "VOTING"), 60, f"node {node} rejoins")


def await_healthy(operator):
    """Uses three data nodes."""
    def is_healthy():
        reported = operator.run_block("Verifying the cluster")
        return (reported.startswith("HEALTHY\n") and
                "members\t3\n" in reported and "copies_min\t2\n" in reported)

    until(is_healthy, 30, "the cluster is healthy, with three members")


def printed_id(out):
    """Returns the cluster ID that recover has printed, or None."""
    ids = set(re.findall("new cluster id: ([0-9a-f]{16})", out))
    expect(len(ids) < 2, f"several cluster IDs: {ids}")
    return ids.pop() if ids else None


def reports(nodes):
    return " ".join(f"node{n}.json" for n in nodes)


def recover(operator, left, **env):
    operator.left = f'left="{names(left)}"; reports="{reports(left)}"\n'
    reported = operator.run_block(MOST_LOST, words={LEFT: operator.left})
    expect("recover these nodes together" in reported, f"inspect must advise recovery: {reported}")
    return printed_id(operator.run_block(MOST_LOST, 1, **env))


def write_id(operator, cluster):
    """Starts the survivors with the new ID, and records it in the lab."""
    path = os.path.join(operator.lab.dir, "lab.json")
    with open(path) as f:
        text = f.read()
    with open(path, "w") as f:
        f.write(text.replace(json.loads(text)["cluster"], cluster))
    operator.run_block("Setting the new cluster ID", words={"NEW": cluster})
    operator.context = f"recovered-{cluster}"


def damage(lab, node):
    """Both copies of the superblock."""
    with open(os.path.join(data(lab, node), "stream-0.wal"), "r+b") as f:
        for copy in (0, 4096):
            f.seek(copy + 8)
            f.write(b"damaged")


def all_restart(operator):
    operator.lab.ctl("lab", "kill", "all", code=0)
    operator.leads_to("No recovery is needed.")
    check_keys(operator, 0, 1, 2)


def one_lost(operator):
    operator.lab.ctl("lab", "kill", "all", code=0)
    lose(operator.lab, 3)
    operator.leads_to("disk")  # the link to replace-disk.md
    new_disk(operator, 3)
    check_keys(operator, 0, 1, 2, *([] if RAFT else [3]))


def most_damaged(operator):
    """Two of four nodes survive, and their recovery is interrupted."""
    lab, left = operator.lab, (0, 2)
    lab.ctl("lab", "kill", "all", code=0)
    subprocess.run(["cp", "-a", "--sparse=always", data(lab, 1), lab.path("kept")], check=True)
    damage(lab, 1)
    damage(lab, 3)
    operator.leads_to("Recovering from damaged logs")
    shim = os.path.join(lab.bin, "..", "tests", "smoke", "liblast_write.so")
    expect(not recover(operator, left, LD_PRELOAD=shim, LAST_WRITE="3"),
           "the recovery was not interrupted")
    operator.leads_to("A recovery was interrupted")
    new = printed_id(operator.run_block("A recovery was interrupted", words={LEFT: operator.left}))
    write_id(operator, new)
    check_keys(operator, *left)
    new_disk(operator, 3)
    return new


def undo_recovery(operator, old, new):
    """A third disk turns up."""
    operator.run_block("Undoing a recovery", 0, {"ID": new})
    shutil.rmtree(data(operator.lab, 1))
    os.rename(operator.lab.path("kept"), data(operator.lab, 1))
    write_id(operator, old)
    operator.run("ssh root@node1 systemctl start cairn")
    check_keys(operator, 0, 1, 2)


def disks(build):
    """Uses four nodes. With the Raft engine, the last is a witness."""
    with Lab(build) as lab:
        lab.up("--nodes", 4, "--wal-bytes", "16MiB", "--keys", 10000,
               *(["--witness"] if RAFT else []))
        operator, cluster = Operator(lab, range(4)), lab.description()["cluster"]
        write(operator, "first")
        all_restart(operator)
        one_lost(operator)
        undo_recovery(operator, cluster, most_damaged(operator))
    return operator.executed


def reformat(operator, *nodes):
    """Stops all nodes, and formats these as initial members of a new cluster."""
    operator.lab.ctl("lab", "kill", "all", code=0)
    lose(operator.lab, *nodes)
    for node in nodes:
        operator.lab.ctl("cluster", "init", "--engine", ENGINE, "--config",
                         os.path.join(operator.lab.dir, f"node{node}", "node.toml"), code=0)
    operator.leads_to("Recovering from an accidental format")


def keep_old_data(operator):
    reformat(operator, 1, 2)
    write_id(operator, recover(operator, (0,)))
    check_keys(operator, 0)
    new_disk(operator, 1)
    new_disk(operator, 2)
    check_keys(operator, 1, 2)
    await_healthy(operator)


def discard_old_data(operator):
    """The cluster first resumes without the machine, which then gets a new disk."""
    reformat(operator, 1, 2)
    operator.run("ssh root@node0 systemctl stop cairn")
    operator.run_block("Recovering from an accidental format")
    operator.lab.await_word("DEGRADED", seconds=60)
    new_disk(operator, 0)
    operator.wanted = ""
    check_keys(operator, 0, 1, 2)


def backup_left(operator):
    write(operator, "kept")
    operator.run("ssh root@node0 cairnctl backups export - > monday")
    operator.lab.ctl("lab", "kill", "all", code=0)
    lose(operator.lab, 0, 1, 2)
    operator.leads_to("Restoring onto the same nodes")
    operator.run_block("Restoring onto the same nodes", words={"far:cairn": "monday"})
    operator.run_block("Restoring onto the same nodes", 1)
    check_keys(operator, 0, 1, 2)
    await_healthy(operator)


def full(operator):
    """Fills the cluster, then frees space and checks that nothing was lost."""
    with open(os.path.join(operator.workdir, "much"), "w") as f:
        f.writelines(f"much{i}\t{'x' * 4000}\n" for i in range(3000))
    expect("NO_SPACE" in operator.run("ssh root@node0 cairnctl kv import - < much").stderr,
           "the import did not fill the cluster")
    operator.leads_to("Out of space")
    operator.run_block("Out of space", words={"32GiB": "64MiB"})
    write(operator, "more")
    check_keys(operator, 0, 1, 2)


def rebuild(build, keep):
    """Uses three nodes."""
    with Lab(build) as lab:
        lab.up("--wal-bytes", "16MiB", "--keys", 10000)
        operator = Operator(lab, range(3))
        write(operator, "first")
        if keep:
            keep_old_data(operator)
        discard_old_data(operator)
        backup_left(operator)
        full(operator)
    return operator.executed


def drained(build):
    """Of two data nodes and a witness, one data node is drained and the other loses its disk. A
    majority of voters survives but no member of the last view, so the cluster resumes from the
    drained node's data."""
    with Lab(build) as lab:
        lab.up("--witness", "--wal-bytes", "16MiB", "--keys", 10000)
        operator = Operator(lab, range(3))
        write(operator, "first")
        lab.ctl("cluster", "copies", 1, "--yes", code=0)
        lab.ctl("node", "drain", 0, "--force", "--yes", code=0)
        lab.ctl("kv", "put", "key0", "newest", code=0)
        lab.ctl("lab", "kill", 1, code=0)
        lose(lab, 1)
        lab.await_word("RECOVERING")
        operator.leads_to(MOST_LOST)
        operator.run("all systemctl stop cairn")
        operator.run("ssh root@node0 cairnutil inspect --data /var/lib/cairn -o json > node0.json")
        reported = operator.run("cairnutil inspect node0.json").stderr
        command = re.search("stop node 0 and run there: (cairnutil recover .*)\n", reported)
        expect(command, f"inspect suggests no command: {reported}")
        text = command[1].replace("FILE", "/etc/cairn/node.toml") + " --confirm lab"
        new = printed_id(operator.run(f"ssh root@node0 {text}").stdout)
        operator.left = 'left="node0"\n'
        write_id(operator, new)
        check_keys(operator, 0)


def salvage(build):
    """Each node's log loses the value of another key."""
    with Lab(build) as lab:
        lab.up("--wal-bytes", "16MiB", "--keys", 10000)
        operator = Operator(lab, range(3))
        write(operator, "first")
        for i in range(9):  # later batches prove that the keys were durable
            lab.ctl("kv", "put", "later", "x", "--node", i % 3, code=0)
        lab.ctl("lab", "kill", "all", code=0)
        for node in range(3):
            with open(os.path.join(data(lab, node), "stream-0.wal"), "r+b") as f:
                f.seek(f.read().index(f"first1{node}".encode()))
                f.write(b"X")
        operator.leads_to("Recovering from damaged logs")
        output = operator.run_block("Salvaging damaged logs")
        expect(", 0 skipped" in output, f"salvage skipped keys: {output}")
        expect(("no log has the result" if RAFT else "keys in doubt: 0 ") in output,
               f"only the keys of the last Raft entries may be in doubt: {output}")
        operator.left = "left=node0\n"
        write_id(operator, printed_id(output))
        new_disk(operator, 1)
        new_disk(operator, 2)
        check_keys(operator, 0, 1, 2)
        await_healthy(operator)
    return operator.executed


def network(build):
    """All links are down, as after a power failure if they do not come up at boot."""
    with Lab(build) as lab:
        lab.up("--links", "veth", "--wal-bytes", "16MiB", "--keys", 10000)
        operator = Operator(lab, range(3))
        write(operator, "first")
        operator.run("all ip link set eth1 down")
        operator.leads_to("Network failure")
        operator.run_block("Network failure")
        check_keys(operator, 0, 1, 2)
    return operator.executed


def test(build, parts):
    """By default, runs all parts and checks that they cover the whole page."""
    executed = set()
    if not parts or "disks" in parts:
        executed |= disks(build)
    if not parts or "rebuild" in parts:
        executed |= rebuild(build, not parts)
    if ENGINE == "hermes" and (not parts or "drained" in parts):
        drained(build)
    if not parts or "salvage" in parts:
        executed |= salvage(build)
    if not parts or "network" in parts:
        executed |= network(build)
    documented = {(heading, i) for heading,
                  blocks in PAGE.blocks.items() for i in range(len(blocks))}
    expect(parts or executed == documented, f"untested command blocks: {documented - executed}")


PAGE = Page()
main(test)
