#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""fencing.py BUILD_DIR [FAULT...]: real lock holders write to a resource that checks fencing
tokens, while holders and nodes are killed, paused and partitioned. Each fault meets a holder that
uses libcairn and one that runs under `cairnctl lock`."""
import contextlib
import os
import selectors
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

TTL_SECS = 3
# The writer is a grandchild of cairnctl and survives SIGTERM, so only SIGKILL of all descendants
# stops it. It is known by the PID of cairnctl, which is the parent of the command's parent.
COMMAND = """
trap : TERM; trap 'kill -KILL $!; exit 0' USR2
read -r _ _ _ holder _ < /proc/$PPID/stat
(trap 'echo lost $holder $CAIRN_LOCK_TOKEN' TERM
 while :; do echo write $holder $CAIRN_LOCK_TOKEN; sleep 0.02; done) 2> /dev/null &
while :; do wait; done
"""


class Resource(threading.Thread):
    """Holders share one pipe, which puts their lines in real-time order. The order of their first
    lines shows which holder is stale, independently of the tokens."""

    def __init__(self):
        super().__init__(daemon=True)
        self.input, self.pipe = os.pipe()
        self.holders, self.tokens = [], {}
        self.paused, self.lost, self.rejected = set(), set(), set()
        self.highest, self.accepted, self.violations = 0, 0, []
        self.start()

    def run(self):
        with open(self.input) as lines:
            for line in lines:
                what, pid, token = line.split()
                self.receive(what, int(pid), int(token))

    def receive(self, what, pid, token):
        if what == "write" and pid not in self.tokens:
            self.tokens[pid] = token
            self.holders.append(pid)
            if token <= self.highest:
                self.violations.append(f"the new holder {pid} has the old token {token}")
        stale = pid in self.holders[:-1]
        if stale and pid not in self.paused:
            self.violations.append(f"{pid} reports '{what}' after its successor has started")
        if what == "lost":
            self.lost.add(pid)
        elif token < self.highest:
            self.rejected.add(pid)
        else:
            self.highest = token
            self.accepted += 1
            if stale:
                self.violations.append(f"accepted the stale holder {pid} with token {token}")


class Link(threading.Thread):
    """Relays one contender's datagrams to the nodes, unless it is cut."""

    def __init__(self, gateways):
        super().__init__(daemon=True)
        self.selector, self.clients = selectors.DefaultSelector(), {}
        self.requests = self.responses = self.running = True
        names = []
        for gateway in gateways:
            host, port = gateway.split(":")
            relay = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            relay.bind(("127.0.0.1", 0))
            self.selector.register(relay, selectors.EVENT_READ, (host, int(port)))
            names.append(f"gw:127.0.0.1:{relay.getsockname()[1]}")
        self.endpoints = ",".join(names)
        self.start()

    def run(self):
        while self.running:
            for key, _ in self.selector.select(0.2):
                data, source = key.fileobj.recvfrom(65536)
                if source != key.data:
                    self.clients[key.data] = source
                    if self.requests:
                        key.fileobj.sendto(data, key.data)
                elif self.responses and key.data in self.clients:
                    key.fileobj.sendto(data, self.clients[key.data])
        for key in self.selector.get_map().values():
            key.fileobj.close()
        self.selector.close()


class Contest:
    def __init__(self, lab):
        self.lab, self.resource, self.contenders = lab, Resource(), {}
        self.gateways = lab.description()["gateway"]
        self.shell = False  # whether new contenders are cairnctl

    def add(self):
        first = len(self.lab.children) % len(self.gateways)
        link = Link(self.gateways[first:] + self.gateways[:first])
        command = [os.path.join(self.lab.bin, "..", "tests", "smoke", "lock_holder"), "resource",
                   str(TTL_SECS * 1000)]
        if self.shell:
            command = [self.lab.ctl_path, "lock", "resource", "--ttl", f"{TTL_SECS}s", "--timeout",
                       "60s", "--", "sh", "-c", COMMAND]
        process = subprocess.Popen(command, stdout=self.resource.pipe, env=dict(
            self.lab.env, CAIRN_ENDPOINTS=link.endpoints, CAIRN_TRANSPORT="udp"))
        process.link, process.shell, process.first_node = link, self.shell, first
        self.lab.children.append(process)
        self.contenders[process.pid] = process

    def tend(self):
        """Replaces contenders that have exited. Returns the latest holder, or None."""
        expect(not self.resource.violations, self.resource.violations[:5])
        for pid, process in list(self.contenders.items()):
            if process.poll() is not None:
                expect(process.returncode in (0, 7, -signal.SIGKILL), f"exit {process.returncode}")
                process.link.running = False
                del self.contenders[pid]
        while len(self.contenders) < 3:
            self.add()
        return self.contenders.get(self.resource.holders[-1]) if self.resource.holders else None

    def holder(self):
        """Waits for a holder that is writing."""
        accepted = self.resource.accepted
        return until(lambda: (found := self.tend()) and self.resource.accepted > accepted + 5 and
                     found.pid not in self.resource.lost and found, 90, "a holder writes")

    def successor(self, old):
        until(lambda: self.tend() not in (None, old), 90, "another client acquires the lock")

    def choose(self, shell):
        self.shell = shell
        while (holder := self.holder()).shell != shell:
            release(self, holder)
        return holder

    def pass_time(self, secs):
        end = time.monotonic() + secs
        until(lambda: (self.tend(), time.monotonic() > end)[1], secs + 60, "time passes")

    def learns(self, holder):
        """Resource.receive checks that the notice precedes the successor."""
        until(lambda: holder.pid in self.resource.lost or holder.poll() == 7, 60,
              "the holder learns of its loss")


def release(contest, holder):
    holder.send_signal(signal.SIGUSR2 if holder.shell else signal.SIGTERM)
    contest.successor(holder)


def kill_holder(contest, holder):
    holder.kill()
    contest.successor(holder)


def pause_holder(contest, holder):
    """The command of a paused cairnctl keeps running, and gets no exemption."""
    if holder.shell:
        holder.send_signal(signal.SIGSTOP)
        contest.successor(holder)
        expect(holder.wait(60) == 7, "the paused cairnctl has not reported its loss")
        return
    contest.resource.paused.add(holder.pid)
    holder.send_signal(signal.SIGUSR1)
    contest.successor(holder)
    holder.send_signal(signal.SIGCONT)
    until(lambda: holder.pid in contest.resource.rejected, 60, "the stale write is rejected")
    contest.learns(holder)


def partition_holder(contest, holder):
    holder.link.requests = holder.link.responses = False
    contest.learns(holder)
    contest.successor(holder)


def drop_responses(contest, holder):
    """The cluster keeps receiving renewals, but the holder cannot know."""
    holder.link.responses = False
    contest.learns(holder)
    contest.successor(holder)


def revoke_lease(contest, holder):
    leader = contest.lab.ctl("elect", "show", "resource", "-o", "json", code=0).json()
    expect(int(leader["token"]) == contest.resource.tokens[holder.pid], f"the leader: {leader}")
    contest.lab.ctl("lease", "revoke", leader["lease"], "--timeout", "60s", code=0)
    contest.learns(holder)
    contest.successor(holder)


def kill_node(contest, holder):
    contest.lab.ctl("lab", "kill", holder.first_node, code=0)
    release(contest, contest.holder())
    contest.lab.ctl("lab", "start", code=0)


def pause_node(contest, holder):
    pid = contest.lab.pid("cairn-dataplane", holder.first_node)
    os.kill(pid, signal.SIGSTOP)
    try:
        kill_holder(contest, contest.holder())
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def partition_node(contest, holder):
    """The holder's link fails too, after the holder has had to change nodes."""
    others = ",".join(str(n) for n in range(3) if n != holder.first_node)
    contest.lab.ctl("lab", "partition", f"{holder.first_node}|{others}", code=0)
    contest.pass_time(TTL_SECS / 2)
    partition_holder(contest, contest.holder())
    contest.lab.ctl("lab", "partition", "off", code=0)


def partition_all(contest, holder):
    contest.lab.ctl("lab", "partition", "0|1|2", code=0)
    contest.learns(holder)
    contest.lab.ctl("lab", "partition", "off", code=0)
    contest.successor(holder)


def kill_all(contest, holder):
    contest.lab.ctl("lab", "kill", "all", code=0)
    contest.learns(holder)
    contest.lab.ctl("lab", "start", code=0)
    contest.successor(holder)


def lose_frames(contest, holder):
    contest.lab.ctl("lab", "fault", "seed=1,drop=5%,dup=5%,delay=10%", code=0)
    for _ in range(10):
        release(contest, contest.holder())
    contest.lab.ctl("lab", "fault", "off", code=0)


FAULTS = (release, kill_holder, pause_holder, partition_holder, drop_responses, revoke_lease,
          kill_node, pause_node, partition_node, partition_all, kill_all, lose_frames)


def test(build, args):
    with Lab(build) as lab:
        lab.up("--shards", 4, "--keys", 20000, "--wal-bytes", "32MiB")
        contest = Contest(lab)
        for shell in False, True:
            for fault in [globals()[name] for name in args] or FAULTS:
                lab.serving(90)
                fault(contest, contest.choose(shell))
                contest.holder()
                note(f"{fault.__name__}, {'cairnctl' if shell else 'libcairn'}: passed")
        resource = contest.resource
        note(f"{len(resource.holders)} holders, {resource.accepted} writes accepted, "
             f"{len(resource.rejected)} stale holders rejected")


main(test)
