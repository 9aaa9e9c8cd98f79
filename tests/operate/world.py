# SPDX-License-Identifier: Apache-2.0
"""The state of one run: the servers, the model, the injected faults and the running commands."""
import json
import os
import shutil
import signal
import subprocess
import time
from dataclasses import dataclass

from harness.lab import note
from machines import DESTINATION, HOME, Server, on_all
from model import Model
from releases import CURRENT, PREVIOUS

NODES = "node0", "node1", "node2", "node3"
DRILL = "node4"  # the machine for restores
BACKUP_KEYS = "a", "b"
# Short, so that steps are cheap. A busy machine may cause view changes, which every check allows.
SETTINGS = ("timers.heartbeat_us=100000", "timers.election_us=500000", "timers.lease_us=1000000",
            "timers.detect_us=800000", "timers.recover_ms=2000", "timers.holddown_ms=1000",
            "timers.slow_ms=4000", "timers.slow_floor_us=500000", "memory.value_bytes=4MiB",
            "memory.keys_max=2048", "storage.wal_bytes=16MiB", "timers.hello_us=200000",
            "cluster.shards=2", "memory.hugepages=never")
# Two hosted databases of 16 MiB fit into this memory only if their snapshots are in spill files.
HOSTED_SETTINGS = ("memory.value_bytes=80MiB", "memory.keys_max=80000", "storage.wal_bytes=256MiB")
COMMAND_SECONDS = 180
# A report may lag behind the cluster. It is false once it has been wrong for this long, in this
# many consecutive attempts. The count protects against a stalled machine.
GRACE_SECONDS, GRACE_ATTEMPTS = 20, 6


class Violation(Exception):
    def __init__(self, claim, text):
        super().__init__(f"{claim}: {text}")
        self.claim = claim


@dataclass
class Result:
    words: list
    code: int
    out: str
    err: str
    start: float
    end: float
    was_interrupted: bool = False

    def __str__(self):
        out = "" if self.out.startswith("{") else self.out[-400:]
        return f"cairnctl {' '.join(self.words)}: exit {self.code}\n{out}{self.err[-3000:]}".strip()

    def json(self):
        return json.loads(self.out) if self.out.startswith("{") else {}


class World:
    def __init__(self, servers, table, on_violation, previous_table=None):
        self.servers, self.table, self.on_violation = servers, table, on_violation
        self.previous_table = previous_table  # None without the previous release
        self.model = Model()
        self.environment = {"HOME": str(HOME), "PATH": "/srv/bin:/usr/sbin:/usr/bin",
                            "CAIRN_CONTEXT": "cairn", "CAIRN_BACKUP_KEY": f"{HOME}/ab.txt"}
        self.variables = {}  # words of a script that stand for generated values, such as $LEASE
        self.faults = {}  # by node, or by the name of another part of the site
        self.lost = set()  # members whose data is gone
        self.jobs = []  # the futures of commands that run in the background
        self.unfinished = []  # commands that the manual tells the administrator to repeat
        self.exports = {}  # the period in which each backup file was written
        self.touched = set()  # the kinds of fact that may have changed since they were observed
        self.children = set()
        self.health = None  # the latest result of cairnctl health
        self.last_result = None  # of the administrator's commands
        self.members = {}  # by name, as last reported
        self.is_writable = self.has_gateway = self.has_hosted = False
        self.has_wrong_dates = False  # a node's clock has been wrong
        self.has_new_secrets = False  # the applications have the secrets of keys rotate --all
        self.was_filled = False  # the store has been full
        self.witnesses = set()
        self.application = None
        self.count = 0

    def start(self, release=CURRENT):
        on_all(list(self.servers.values()),
               lambda server: server.reset(CURRENT if server.name == DRILL else release))
        for directory in HOME, os.path.dirname(DESTINATION):
            shutil.rmtree(directory, ignore_errors=True)
        HOME.mkdir()
        os.makedirs(DESTINATION)
        for name in BACKUP_KEYS:
            key = subprocess.check_output(["age-keygen"], stderr=subprocess.DEVNULL, text=True)
            self.variables[f"${name.upper()}"] = key.split("public key: ")[1].split()[0]
            for path in f"{name}.txt", "ab.txt":
                with open(HOME / path, "a", opener=lambda p, flags: os.open(p, flags, 0o600)) as f:
                    f.write(key)

    def stop(self):
        for child in list(self.children):
            child.kill()
        on_all(list(self.servers.values()), Server.power_off)
        for job in self.jobs:
            job.exception()
        if self.application:
            self.application.close()

    def unique(self):
        self.count += 1
        return self.count

    def ctl(self, *words, data="", interrupt=None, release=CURRENT, **environment):
        """Runs cairnctl. `interrupt` is a signal, and the seconds after which to send it."""
        words, start = [self.variables.get(word, str(word)) for word in words], time.time()
        environment = {k: str(v) for k, v in (self.environment | environment).items() if v}
        number, seconds = interrupt or (signal.SIGKILL, COMMAND_SECONDS)
        with subprocess.Popen([release / "cairnctl", *words], cwd=HOME, env=environment, text=True,
                              errors="replace", start_new_session=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as child:
            self.children.add(child)
            try:
                output, was_interrupted = child.communicate(data, seconds), False
            except subprocess.TimeoutExpired:
                os.killpg(child.pid, number)
                output, was_interrupted = self.await_interrupted(child), True
            except BaseException:
                child.kill()
                raise
            finally:
                self.children.discard(child)
        result = Result(words, child.returncode, *output, start, time.time(), was_interrupted)
        if time.time() - start >= COMMAND_SECONDS:
            self.violate("exit", f"the command hangs: {result}")
        elif result.code < 0 and not (was_interrupted and result.code == -number):
            self.violate("exit", f"the command crashed: {result}")
        return result

    @staticmethod
    def await_interrupted(child):
        try:
            return child.communicate(timeout=COMMAND_SECONDS)
        except subprocess.TimeoutExpired:
            child.kill()
            return "", "it ignored a signal, or a child process has kept its output open"

    def violate(self, claim, text):
        self.on_violation(Violation(claim, text))

    def insist(self, claim, objection):
        """Calls objection() until it returns nothing, and reports its text if it never does."""
        end, attempts = time.monotonic() + GRACE_SECONDS, 0
        while text := objection():
            attempts += 1
            if time.monotonic() > end and attempts >= GRACE_ATTEMPTS:
                self.violate(claim, text)
                return False
            time.sleep(min(0.1 * attempts, 1))
        return True

    def read_health(self):
        self.health = self.ctl("health", "-o", "json")
        report = self.health.json()
        if report.get("members"):
            self.members = {member["name"]: member for member in report["members"]}
        return report.get("state", "UNREACHABLE")

    def name_of(self, node):
        """Commands accept the name of a node, its ID or its host."""
        names = {str(member["node"]): name for name, member in self.members.items()}
        names |= {address: name for name, server in self.servers.items()
                  for address in (server.address, server.second_address)}
        return names.get(node.removeprefix("root@"), node.removeprefix("root@"))

    def nodes(self):
        """The machines that may be members."""
        return [node for node in NODES if self.model.allows(("member", node), True)]

    def is_upgraded(self):
        return all(self.servers[node].release() != PREVIOUS for node in self.nodes())

    def serving(self):
        """The endpoint of each data node that reported itself as serving, by name."""
        return {answer["node"]["name"]: "{address}:{port}".format(**answer["node"])
                for answer in self.health.json().get("nodes", ())
                if answer.get("state") == "SERVING" and answer["node"]["name"] in self.members}

    def collect_jobs(self, wait=False):
        for job in [job for job in self.jobs if wait or job.done()]:
            self.jobs.remove(job)
            note(f"        finished: {str(job.result()).splitlines()[0]}")
