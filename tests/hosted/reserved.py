#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""reserved.py BUILD_DIR [keys|memory|log]: other writers fill the cluster, but a hosted database
still commits, snapshots, serves pops and fails over, also after a restart and on a new node."""
import os
import signal
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import SERVER, Error, Lab, expect, free_port, labs, note, until

# The lab's options, and the size of the values that exhaust that resource first.
CASES = {"keys": (("--wal-bytes", "512MiB"), 10),
         "memory": (("--wal-bytes", "512MiB", "--workers", 2), 200000),
         "log": (("--wal-bytes", "160MiB"), 800)}
ELEMENT_BYTES = 30000
FEW_KEYS = "memory.keys_max=60000"


class Filler:
    def __init__(self, lab, value_bytes):
        self.lab, self.value, self.next = lab, "x" * value_bytes, 0

    def fill(self):
        """Writes until a new key is refused. Large values are refused slightly earlier."""
        for value in dict.fromkeys((self.value, self.value[:800])):
            self.fill_with(value)

    def fill_with(self, value):
        count = min(20000, 20_000_000 // len(value))
        for _ in range(100):
            self.next += 1
            self.lab.ctl("kv", "import", "-", "--patience", "2s", data="".join(
                f"filler{self.next}-{n}\t{value}\n" for n in range(count)))
            if "CAIRN-0404" in self.lab.ctl("kv", "put", f"probe{self.next}", "-",
                                            data=value).err:
                return
        expect(False, "the cluster never became full")


def churn(jobs, filler):
    """Fills the database with incompressible data, and replaces all of it twice."""
    with jobs.connect() as client:
        snapshots = {jobs.report(jobs.owner()).snapshot_time_s}
        while not isinstance(client("LPUSH", "queue", os.urandom(ELEMENT_BYTES)), Error):
            pass
        length = client("LLEN", "queue")
        expect(length * ELEMENT_BYTES > 11 << 20, f"the database holds only {length} elements")
        for _ in range(20):
            expect(len(client("RPOP", "queue")) == ELEMENT_BYTES, "a pop at the budget")
        for number in range(2 * length):
            expect(len(client("BRPOP", "queue", 1)[1]) == ELEMENT_BYTES, "a pop")
            client.says(length - 20, "LPUSH", "queue", os.urandom(ELEMENT_BYTES))
            if number % (length // 2) == 0:  # others try to take what trimming has freed
                filler.fill()
                snapshots.add(jobs.report(jobs.owner()).snapshot_time_s)
        expect(len(snapshots) > 1, "no snapshot was stored")
        return length - 20


def expect_length(jobs, length):
    with jobs.connect() as client:
        client.says(length, "LLEN", "queue")
        expect(len(client("RPOP", "queue")) == ELEMENT_BYTES, "a pop")
        client.says(length, "LPUSH", "queue", os.urandom(ELEMENT_BYTES))


def run(build, name):
    options, value_bytes = CASES[name]
    with Lab(build) as lab:
        lab.up(*options)
        if name != "memory":
            setting = FEW_KEYS if name == "keys" else "memory.value_bytes=256MiB"
            lab.ctl("config", "set", setting, code=0, timeout=300)
        jobs = lab.create("jobs", "--memory", "16MiB")
        filler = Filler(lab, value_bytes)
        filler.fill()
        said = lab.ctl("health", code=1).err
        setting = {"keys": "keys_max", "memory": "value_bytes", "log": "wal_bytes"}[name]
        expect("hosted databases reserve" in said and setting in said, said)
        expect("CAIRN-0192" not in said, said)
        lab.error("CAIRN-0483", 5, "hosted", "create", "more", "--port", free_port(), "--memory",
                  "16MiB")
        length = churn(jobs, filler)
        note(f"{name}: the database works in a full cluster")

        owner = jobs.settle()
        epoch = jobs.report(owner).epoch
        jobs.signal(owner, signal.SIGKILL)
        jobs.await_takeover(epoch)
        jobs.settle()
        expect_length(jobs, length)
        lab.ctl("lab", "kill", "all", code=0)
        lab.ctl("lab", "start", "all", "--wait", "5m", timeout=400)
        jobs.settle()
        filler.fill()
        expect_length(jobs, length)
        note(f"{name}: after a takeover and a restart")

        if name == "keys":
            lab.ctl("lab", "add", "--wait", "5m", code=0, timeout=400)
            lab.set_hosted(3, server=lab.program(SERVER))
            until(lambda: lab.nodes()[3]["store"].get("reserved_keys"), 60, "the reservation")
            until(lambda: jobs.role(3) == "standby", 120, "the new node has a standby")
            expect_length(jobs, length)
        lab.ctl("hosted", "delete", "jobs", "--yes", code=0)
        until(lambda: lab.ctl("kv", "put", "after", "1").code == 0, 60, "the space is free again")


def test(build, args):
    for name in args or CASES:
        run(build, name)


labs.main(test)
