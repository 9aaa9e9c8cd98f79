# SPDX-License-Identifier: Apache-2.0
"""Draws the lines of a script from a seed and the current state of the cluster.

Each seed emphasises a few themes, so that related steps meet far more often than they would in a
uniform mix."""
import random
import re

import faults
import mistakes
from application import KINDS
from commands import COMMANDS, DATABASES, is_scheduled, outsiders
from releases import PREVIOUS

THEMES = "nodes", "settings", "credentials", "backups", "faults"
# The features of a cluster, each with its probability.
FEATURES = {"redis": 0.5, "hosted": 0.4, "witness": 0.15, "previous": 0.3, "queues": 0.25}


class Drawer:
    def __init__(self, seed, world, omitted):
        self.random, self.w, self.previous = random.Random(seed), world, None
        self.has_set_address = False
        self.has_untried_backups = False  # the backups were disturbed after the last restore
        emphasised = self.random.sample([theme for theme in THEMES if theme != omitted], 2)
        self.weights = {theme: 3 if theme in emphasised else 0.4 for theme in THEMES}
        self.weights |= {"data": 1, "reports": 1, "hosted": 2}
        if "backups" not in emphasised and self.random.random() < 0.7:
            self.weights["backups"] = 0  # deltas take more CPU time than everything else
        self.weights[omitted] = 0

    def first(self, engine):
        features = [name for name, share in FEATURES.items() if self.random.random() < share]
        if not self.w.previous_table and "previous" in features:
            features.remove("previous")
        if "previous" in features:  # old and new programs meet in the backups
            self.weights["backups"] = max(self.weights["backups"], 1)
        return " ".join(["create", engine, *features])

    def first_use(self):
        """Most of a run should happen while the cluster's services are in use."""
        w = self.w
        if not w.is_writable or w.faults or self.random.random() < 0.3:
            return None
        if self.weights["backups"] and not is_scheduled(w):
            return self.command("backups schedule")
        if w.has_hosted and all(w.model.is_surely(("hosted", name), None) for name in DATABASES):
            return self.command("hosted create")
        if w.has_gateway and w.is_upgraded() and not self.has_set_address:
            self.has_set_address = True
            return "cairnctl config set --wait 15s redis.address=10.79.0.50"
        return None

    def before_upgrade(self):
        """The previous release has faults that are fixed by now, so it only gets ordinary work."""
        paths = [path for path, c in COMMANDS.items() if c.theme in ("data", "reports")]
        while True:
            path = "cluster upgrade" if self.random.random() < 0.3 else self.random.choice(paths)
            if line := self.command(path):
                return line

    def next(self):
        w, weights = self.w, self.weights
        if line := self.first_use():
            return line
        if not w.is_upgraded():
            return self.before_upgrade()
        troubled = w.faults or w.lost or w.unfinished or w.health.code
        kinds = {self.any_command: 100, self.repetition: 4, self.invalid: 8, self.application: 8,
                 self.older_command: 6, self.host_change: 3,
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
        options, words = w.table.options(path), [path]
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
        words = mistakes.draw(self.w, self.random, members)
        return words and f"invalid {words}"

    def older_command(self):
        """A colleague or a script still has the previous cairnctl."""
        table, line = self.w.previous_table, self.any_command()
        if not table or not line or not line.startswith("cairnctl") or line.endswith("&"):
            return None
        call = table.parse(line.split()[1:])
        is_known = call and set(call.options) <= set(table.options(call.path))
        return line.replace("cairnctl", "previous", 1) if is_known else None

    def host_change(self):
        w, r = self.w, self.random
        release = r.choice(("current", "previous")) if w.previous_table else "current"
        outdated = [node for node in outsiders(w, False) if w.servers[node].release() == PREVIOUS]
        if outdated:
            return f"install current {outdated[0]}"
        return r.choice([f"tune {node}" for node in w.nodes() if w.servers[node].queues > 1] +
                        [f"install {release} {node}" for node in outsiders(w, False)] +
                        [f"spare {release}"])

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
        if r.random() < 0.25:
            return f"restore interrupted {r.choice(('INT', 'KILL'))} {r.uniform(0.3, 2.5):.2f}"
        if self.w.previous_table and r.random() < 0.3:
            return "restore previous"
        if r.random() < 0.7:
            return f"restore latest {r.choice(('ab', 'a', 'b'))}"
        return f"restore {r.choice(('time', 'time', 'from', 'to'))} {r.randrange(4)}"

    def repair(self):
        return "repair"
