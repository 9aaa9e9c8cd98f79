# SPDX-License-Identifier: Apache-2.0
"""Draws the lines of a script from a seed and the current state of the cluster.

Each seed emphasises a few themes, so that related steps meet far more often than they would in a
uniform mix."""
import random
import re

import faults
from application import KINDS
from commands import COMMANDS, is_scheduled, outsiders

THEMES = "nodes", "settings", "credentials", "backups", "faults"
INVALID = ("node drain node9", "node stop 9", "node remove '' --yes", "node add root@nowhere",
           "node replace node9 root@{blank} --yes", "node wipe root@{node} --yes",
           "node address {node} 10.77.0.999 --yes", "cluster copies 0", "cluster copies 9",
           "cluster copies two", "leader transfer node9", "config set redis.script_ms=fast",
           "config set redis.script_ms=100 redis.scripts_ms=100", "config set node.id=5",
           "config set metrics.listen=nowhere", "config set redis.script_ms=100 --node node9",
           "config unset memory.key_max", "client add 'a b' --read x/", "client remove nobody",
           "client grant nobody --read data/", "keys set --encrypt perhaps", "keys install app.key",
           "backups schedule /srv/absent --recipient $A", "backups schedule --keep -1",
           "backups schedule --continuous 1ms", "backups restore app.key --force",
           "kv put data/0 wrong --ttl 0s", "kv incr ballast/1 one", "kv put data/0 wrong --lease 7",
           "cluster tls app.key", "context use absent",
           "config set redis.address=10.77.0.100", "config set redis.address=10.78.0.50")


class Drawer:
    def __init__(self, seed, world, omitted):
        self.random, self.w, self.previous = random.Random(seed), world, None
        self.has_untried_backups = False  # the backups were disturbed after the last restore
        emphasised = self.random.sample([theme for theme in THEMES if theme != omitted], 2)
        self.weights = {theme: 3 if theme in emphasised else 0.4 for theme in THEMES}
        self.weights |= {"data": 1, "reports": 1}
        if "backups" not in emphasised and self.random.random() < 0.7:
            self.weights["backups"] = 0  # deltas take more CPU time than everything else
        self.weights[omitted] = 0

    def first(self, engine):
        return f"create {engine}" + self.random.choice(("", "", "", " redis", " redis", " witness"))

    def next(self):
        w, weights = self.w, self.weights
        if weights["backups"] and w.is_writable and not is_scheduled(w) and not w.faults:
            return self.command("backups schedule")
        troubled = w.faults or w.lost or w.unfinished or w.health.code
        kinds = {self.any_command: 100, self.repetition: 4, self.invalid: 5, self.application: 8,
                 self.fault: 5 * weights["faults"] * (2 if len(w.faults) == 1 else 1),
                 self.site_fault: 0.5 + weights["backups"] / 2, self.undo: 3 * len(w.faults),
                 self.restore: weights["backups"] * (5 if self.has_untried_backups else 1),
                 self.repair: 50 if not w.is_writable else 10 if troubled else 0}
        while True:
            if line := self.random.choices(list(kinds), list(kinds.values()))[0]():
                if line.startswith("restore") or re.search("backups (take|schedule)|undo", line):
                    self.has_untried_backups = not line.startswith("restore")
                return line

    def command(self, path):
        w, r, command = self.w, self.random, COMMANDS[path]
        arguments = command.draw(w, r) if path in w.table.commands else None
        if arguments is None:
            return None
        options, words = w.table.options(path), [r.choice([path, *w.table.spellings(path)])]
        # Without a quorum, the defaults would make most of a run wait for timeouts.
        limits = {"wait": "15s", "timeout": "3s", "patience": "5s"} if w.is_writable else {
            "wait": "2s", "timeout": "500ms", "patience": "1s"}
        words += [f"--{name} {value}" for name, value in limits.items() if name in options]
        words = " ".join([*words, *arguments.split(" ")]).replace("  ", " ").strip()
        if "yes" in options and "--yes" not in words and r.random() < 0.3:
            words = words.replace(" <<<", " --yes <<<") if "<<<" in words else f"{words} --yes"
        self.previous = f"cairnctl {words}"
        if command.is_long and not w.jobs and r.random() < 0.5:
            return f"cairnctl {words} &"
        if (command.is_long or command.effects) and r.random() < (0.2 if command.is_long else 0.04):
            delay = r.uniform(0, 2.5 if command.is_long else 0.1)
            return f"interrupt {r.choice(('INT', 'KILL'))} {delay:.2f} {words}"
        return self.previous

    def any_command(self):
        weights = [c.weight * self.weights[c.theme] for c in COMMANDS.values()]
        return self.command(self.random.choices(list(COMMANDS), weights)[0])

    def repetition(self):
        """Repeating a removal by ID or during a fault could remove too much."""
        is_safe = self.previous and not {"remove", "replace"} & set(self.previous.split())
        return self.previous if is_safe else None

    def invalid(self):
        members = [n for n in self.w.nodes() if self.w.model.is_surely(("member", n), True)]
        if not self.w.is_writable or self.w.jobs or not members:
            return None
        # With a host that has joined, node replace counts as the repetition of a replacement.
        blank = next(iter(outsiders(self.w, False)), "nowhere")
        return "invalid " + self.random.choice(INVALID).format(node=self.random.choice(members),
                                                               blank=blank)

    def application(self):
        return f"application {self.random.choice(KINDS)}"

    def fault(self):
        r, table = self.random, faults.NODE_FAULTS
        name = r.choices(list(table), [weight for _, weight, _ in table.values()])[0]
        candidates = [node for node in self.w.nodes() if node not in self.w.faults]
        count = r.choice((1, 1, 1, 2, 2, 3)) if table[name][2] else 1
        nodes = sorted(r.sample(candidates, min(count, len(candidates))))
        return nodes and faults.is_possible(self.w, name, nodes) and " ".join([name, *nodes])

    def site_fault(self):
        name = self.random.choice(list(faults.SITE_FAULTS))
        is_relevant = name != "lose-destination" or is_scheduled(self.w)
        return name if is_relevant and faults.is_possible(self.w, name) else None

    def undo(self):
        part = self.random.choice(sorted(self.w.faults))
        return None if part == "store" else f"undo {part}"

    def restore(self):
        r = self.random
        if "destination" in self.w.faults:
            return None
        if r.random() < 0.7:
            return f"restore latest {r.choice(('ab', 'a', 'b'))}"
        return f"restore {r.choice(('time', 'time', 'from', 'to'))} {r.randrange(4)}"

    def repair(self):
        return "repair"
