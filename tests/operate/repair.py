# SPDX-License-Identifier: Apache-2.0
"""Undoing the injected faults, and running only the fixes that health prints, ends in HEALTHY."""
import re
import time

import claims
import faults
from commands import outsiders
from execute import execute
from harness.lab import note
from model import ANY
from observe import EVERYTHING, observe
from releases import CURRENT
from world import GRACE_ATTEMPTS, NODES

REPAIR_SECONDS = 90
REPEAT_SECONDS = 6  # before the administrator tries a fix again
# These warnings need no fix. They describe a recent crash, and a busy machine.
PASSING = {"CAIRN-0106", "CAIRN-0138"}
# Fixes offer these commands on the condition that a node is lost for good.
FOR_A_LOSS = {"node replace", "node remove", "node wipe", "node add", "cluster resume"}
# These accept a loss or need a shell on the node, and no fault of this test calls for them.
DECLINED = {"cluster init", "node register", "node locate", "cluster open"}
ARGUMENT = re.compile(r"--?[a-z-]+|\S*[\d@=/]\S*|[A-Z]{1,8}")


def printed_fixes(w):
    """Yields the nodes that each report of health names, and each command in its fix. A report
    starts with the node that makes it, which need not be the faulty one."""
    for report, fix in re.findall(r"^(\S.*)\n  fix: (.*)", w.health.err, re.M):
        for text in re.findall(r"cairnctl ((?:(?!cairnctl |[.,;:] |['&|]).)*)", fix):
            words = text.rstrip(".").split()
            if not (call := w.table.parse(words)):
                continue
            start = words.index(call.path.split()[-1]) + 1 if call.path.split()[-1] in words else 2
            end = next((i for i in range(start, len(words)) if not ARGUMENT.fullmatch(words[i])),
                       len(words))
            if call.path == "redis":  # its arguments are ordinary words
                end = len(words)
            yield re.findall(r"\bnode\d\b", report)[::-1], words[:end]


def complete(w, named, words):
    """Returns the command as the administrator types it, or None if it does not apply. Only the
    host of a replacement, which Cairn cannot know, may be left to the administrator."""
    call = w.table.parse(words)
    command = w.table.commands[call.path]
    if call.path in DECLINED or command["effect"] == "looks":
        return None
    if call.path == "config set" and "".join(call.arguments).endswith("=VALUE"):
        return None  # the value is the administrator's choice
    if call.path == "cluster tls":
        words = ["server.pem" if word == "CERT" else word for word in words]
    if call.path == "cluster copies" and len(w.nodes()) >= w.health.json()["cluster"]["copies_min"]:
        return None  # the administrator prefers to restore the members
    if call.path == "node wipe" and call.arguments and w.name_of(call.arguments[0]) in NODES:
        if w.name_of(call.arguments[0]) in w.nodes():
            return None
    elif call.path in FOR_A_LOSS:
        named = [node for node in named + call.arguments if node in w.lost]
        if not named or {w.name_of(a) for a in call.arguments} & set(w.nodes()) - w.lost:
            return None
    node = (named or w.nodes())[0]
    words = [f"root@{node}" if re.fullmatch(r"(\w+@)?(NEW_?)?(HOST|NEW)", word) else word
             for word in words]
    values = {"NODE": node, "OLD": node, "ID": node, "HOST": f"root@{node}", "N": len(w.nodes())}
    wanted = re.findall(r"[A-Z]+", command["arguments"])[len(call.arguments):]
    if "host" in call.options or call.arguments or call.path.startswith("backups"):
        wanted = wanted[:max(command["argument_min"] - len(call.arguments), 0)]
    typed = [str(values.get(word, word)) for word in words + wanted]
    if typed != words:
        w.violate("incomplete fix", f"'cairnctl {' '.join(words)}' lacks an argument: {w.health}")
    options = w.table.options(call.path)
    return typed + [word for name, extra in (("yes", ["--yes"]), ("wait", ["--wait", "20s"]))
                    if name in options and name not in call.options for word in extra]


def is_healthy(w):
    report = w.health.json()
    warnings = {warning["id"] for node in report.get("nodes", ())
                for warning in node.get("warnings", ())}
    return w.is_writable and (report["state"] == "HEALTHY" or (
        report["state"] == "WARNINGS" and warnings and warnings <= PASSING))


def run_fix(w, words, results):
    results[" ".join(words)] = result = execute(w, words)
    note(f"        cairnctl {' '.join(words)}: exit {result.code}")
    return result


def follow_advice(w, results):
    """Runs the first printed fix that is due. Returns whether there was one."""
    for named, printed in printed_fixes(w):
        words = complete(w, named, printed)
        previous = words and results.get(" ".join(words))
        if words and (not previous or time.time() - previous.end > REPEAT_SECONDS):
            if run_fix(w, words, results).code == 2:
                w.violate("fix", f"a printed fix is invalid: {results[' '.join(words)]}")
            return True
    return False


def repair(w):
    """Returns whether the cluster is healthy."""
    is_full = "store" in w.faults
    faults.undo(w, [part for part in w.faults if part != "store"])
    w.collect_jobs(wait=True)
    for node in outsiders(w, False):  # a replacement needs the cluster's release
        if w.is_upgraded() and w.servers[node].release() != CURRENT:
            w.servers[node].install_release(CURRENT)
    results, end, attempts = {}, time.monotonic() + REPAIR_SECONDS, 0
    while True:
        claims.object_to_status(w)
        if is_full and w.ctl("kv", "del", "--prefix", "filler/", "--yes", "-t", "1s").code == 0:
            is_full = False
            faults.undo(w, ["store"])
        elif is_healthy(w) and time.time() < w.model.pending_until:
            time.sleep(0.3)
        elif is_healthy(w) and not is_full and not w.unfinished:
            break
        elif is_full and w.is_writable:
            time.sleep(0.3)
        elif is_healthy(w) or not follow_advice(w, results):
            if w.unfinished and w.is_writable:
                run_fix(w, w.unfinished.pop(0), results)
            else:
                time.sleep(0.3)
        attempts += 1
        if time.monotonic() > end and attempts > 2 * GRACE_ATTEMPTS:
            tried = "".join(f"\n{result}" for result in results.values())
            w.violate("fix", f"the printed fixes do not repair the cluster: {w.health}{tried}")
            return False
    w.lost.clear()
    w.touched |= EVERYTHING
    if claims.check_effects(w):
        settle(w)
    return True


def settle(w):
    """Ends the uncertainty that failed and interrupted commands have left in the model."""
    uncertain = {fact[0] for fact in w.model.facts()
                 if len(w.model.possible(fact)) > 1 or w.model.allows(fact, ANY)}
    found = {}
    for fact, value, _ in observe(w, uncertain):
        found.setdefault(fact, set()).add(value)
    for fact, values in found.items():
        if len(values) == 1 and w.model.allows(fact, *values):
            w.model.settle(fact, *values)
