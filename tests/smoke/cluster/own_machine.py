#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""own_machine.py BUILD_DIR: keys and values from the machines of the nodes themselves, whose kernel
has no way through the data port: from each to every node, with nothing configured. Needs root."""
import os
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Failed, Lab, Result, expect, main, note, until
from harness.smoke.clients.shared_memory import rings

RECORDS = 3000
# Whoever else uses this machine: no node is to be left out for being late.
TIMERS = ("heartbeat_us=50000,election_us=1500000,lease_us=3000000,detect_us=2000000,"
          "recover_ms=4000,holddown_ms=4000")


class Machine:
    """The machine of one node, with no lab to be seen."""

    def __init__(self, lab, node):
        self.lab, self.node = lab, node
        description = lab.description()
        self.inside = ["ip", "netns", "exec", f"cairn-{description['tag']}-n{node}"]
        self.env = dict(lab.env, CAIRN_SOCKET=description["control"][node],
                        CAIRN_LAB_DIR=lab.path("no-lab"))

    def kv(self, *args, data=None, code=0, container=()):
        """container: the command that makes one, if there is to be one."""
        command = [*self.inside, *container, self.lab.ctl_path, *self.lab.recorded(("kv", *args))]
        done = subprocess.run(command, input=data, capture_output=True, text=True, timeout=120,
                              env=self.env, check=False)
        expect(done.returncode == code, f"on the machine of node {self.node}: {Result(args, done)}")
        return done.stdout + (done.stderr if code else "")


def everyone_to_everyone(machines):
    for here in machines:
        for there in range(len(machines)):
            key, value = f"from{here.node}to{there}", f"value{here.node}{there}"
            here.kv("put", key, value, "--node", there)
            expect(here.kv("get", key, "--node", there).strip() == value, f"{key} is read")


def in_containers(lab, machine):
    """Told of another boot, or of none, as by systemd-nspawn: the network is the machine's all the
    same. In a network of its own nobody is reached, and the command says that it is for that."""
    for name, text in ("other", "01234567-89ab-4cde-8f01-23456789abcd\n"), ("none", ""):
        with open(lab.path(name), "w") as f:
            f.write(text)
        masked = ["unshare", "--mount", "sh", "-c", f"mount --bind '{lab.path(name)}' "
                  "/proc/sys/kernel/random/boot_id && exec \"$@\"", "sh"]
        machine.kv("put", "contained", name, container=masked)
        expect(machine.kv("get", "contained", container=masked).strip() == name, f"boot: {name}")
    said = machine.kv("get", "contained", "--timeout", "300ms", code=6,
                      container=["unshare", "--net"])
    expect("NOT_SERVING" in said and "network namespace" in said,
           f"it says what is wrong: {said}")


def many(machines):
    records = {f"record{i}": f"{i}" * 20 for i in range(RECORDS)}
    text = "".join(f"{k}\t{v}\n" for k, v in records.items())
    keys = "".join(f"{k}\n" for k in records)
    machines[1].kv("import", "-", data=text)
    for here in machines:
        out = here.kv("export", "--keys", "-", "--node", (here.node + 1) % 3, data=keys)
        expect(dict(line.split("\t") for line in out.splitlines()) == records,
               f"all records, on the machine of node {here.node}")


def shared_memory(lab, machine):
    """A long import moves from the relay to the local node's rings."""
    child = subprocess.Popen([*machine.inside, lab.ctl_path, "kv", "import", "-", "--node",
                              str(machine.node)], env=machine.env, stdin=subprocess.PIPE, bufsize=0)
    lab.children.append(child)
    records = "".join(f"ring{i}\t{'v' * 800}\n" for i in range(100)).encode()
    until(lambda: child.stdin.write(records) and rings(child.pid), 60, "the import maps rings")
    child.communicate(records * 10, timeout=100)
    expect(child.returncode == 0, "the import failed")


def restarted(lab, machine):
    """A client under way finds the way in where it was when its node comes back."""
    path, acked = lab.path("long"), lab.path("long.acked")
    with open(path, "w") as f:
        f.writelines(f"long{i}\t{i}\n" for i in range(5000))
    args = ("kv", "import", path, "--acked", acked, "--retry", "--window", "8")
    child = subprocess.Popen([*machine.inside, lab.ctl_path, *lab.recorded(args)],
                             env=machine.env, stdout=subprocess.DEVNULL)
    lab.children.append(child)
    until(lambda: os.path.exists(acked) and os.path.getsize(acked) > 100, 60, "a start")
    child.send_signal(signal.SIGSTOP)  # most is still to come
    expect(child.poll() is None, "still under way")
    lab.ctl("lab", "kill", machine.node, code=0)
    lab.ctl("lab", "start", machine.node, code=0)
    child.send_signal(signal.SIGCONT)
    expect(child.wait(100) == 0, "all is stored")
    expect(machine.kv("get", "long4999").strip() == "4999", "and read")


def test(build, _args):
    if os.geteuid() != 0:
        raise Failed("namespaces and veth need root: this test did not run")
    with Lab(build) as lab:
        lab.up("--links", "veth", "--shards", 4, "--workers", 2, "--timers", TIMERS)
        lab.serving()
        machines = [Machine(lab, node) for node in range(3)]
        everyone_to_everyone(machines)
        in_containers(lab, machines[0])
        many(machines)
        shared_memory(lab, machines[1])
        restarted(lab, machines[2])
        note("own_machine: every node is reached from the machines of all")
        lab.ctl("lab", "down", code=0)


main(test)
