# SPDX-License-Identifier: Apache-2.0
"""Runs one line of a script, and then tries the claims.

    create ENGINE [FEATURE...]       the first step: a cluster on node0, node1 and node2. The
                                     features are redis, witness, hosted (space for databases),
                                     previous (that release) and queues (NICs with many)
    cairnctl WORDS [&]               a command; with &, the following steps overlap it
    previous WORDS                   a command of the previous release's cairnctl
    interrupt INT|KILL SECONDS WORDS a command that gets this signal
    invalid WORDS                    a command that must be refused
    FAULT [NODE...]                  a fault of faults.py
    undo NODE|destination            the end of one fault
    repair                           the end of all faults, and the fixes that health prints
    restore latest a|b|ab            a restore of the latest state, with these backup keys
    restore time|from|to INDEX       a restore of an instant that backups list prints
    restore previous                 a restore of the latest state by the previous cairnctl
    restore interrupted SIGNAL SECONDS   a restore that gets this signal, and is repeated
    spare current|previous           a new af_xdp: cluster on a spare machine with that release
    install current|previous NODE    that release on a blank machine
    tune NODE                        fewer queues for its NIC, until the next boot
    application KIND                 a call of application.py
    printed TEXT                     for regression scripts: the last command has printed this

A step that makes no sense in the current state is skipped, so any line but the first can be
dropped."""
import re
import shlex
import signal
import subprocess

import claims
import execute
import faults
import restores
from application import PREFIX, Application
from commands import COMMANDS, SETTINGS
from harness.lab import expect, note
from machines import HOME, MANY_QUEUES
from model import ANY
from observe import EVERYTHING
from releases import CURRENT, PREVIOUS
from repair import repair
from world import HOSTED_SETTINGS, NODES
from world import SETTINGS as INITIAL_SETTINGS


def must(w, *words, **options):
    result = w.ctl(*words, **options)
    expect(result.code == 0, str(result))


def create(w, engine, *features):
    release = PREVIOUS if "previous" in features else CURRENT
    for node in NODES:
        w.servers[node].queues = MANY_QUEUES if "queues" in features else 1
    w.start(release)
    w.has_hosted = "hosted" in features
    w.has_gateway = "redis" in features or w.has_hosted
    settings = INITIAL_SETTINGS + (HOSTED_SETTINGS if w.has_hosted else ())
    w.witnesses = {NODES[2]} if "witness" in features else set()
    must(w, "cluster", "create", *(f"root@{node}" for node in NODES[:3]), "--device", "udp:",
         "--engine", engine, *(f"--set={setting}" for setting in settings),
         "--witnesses", len(w.witnesses), *(["--redis"] if w.has_gateway else []),
         release=release, CAIRN_CONTEXT=None)
    # The ballast makes a full backup last a few seconds.
    must(w, "kv", "import", "-", "--retry",
         data="timed\tx\n" + "".join(f"ballast/{n}\t{n:0500}\n" for n in range(100)))
    w.insist("exit", lambda: not (HOME / "app.key").exists() and (
        result := w.ctl("client", "add", "app", "--read", PREFIX, "--write", PREFIX)).code and
        str(result))
    subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 "
                   "-subj /CN=cache.example -keyout - > server.pem", shell=True, cwd=HOME,
                   stderr=subprocess.DEVNULL, check=True)
    for node in NODES[:3]:
        for kind, value in (("member", True), ("configured", True),
                            ("address", w.servers[node].address)):
            w.model.set((kind, node), value)
        for name, values in SETTINGS.items():
            w.model.set(("setting", node, name), values[0])
    w.model.set(("copies",), ANY)
    w.model.set(("keys", "encrypt"), True)
    w.model.set(("keys", "rotating"), False)
    w.application = Application(f"{w.servers[NODES[0]].address}:7400")
    claims.check_status(w)
    call_application(w, "put")


def call_application(w, kind):
    def objection():
        problem = w.application.attempt(kind, f"k{w.unique()}")
        if isinstance(problem, str):
            w.violate("application", f"{kind}: {problem}")
        elif problem and w.is_writable and "store" not in w.faults:
            return f"the cluster accepts writes, but '{kind}' fails: {problem!r}\n{w.health}"
        return None
    w.insist("application", claims.retrying(w, objection))


def run_command(w, words, interrupt=None, release=CURRENT):
    # Without other faults in progress, only the command can be the cause of an outage.
    was_serving = w.is_writable and not w.jobs and not w.unfinished
    serving, is_known = set(w.serving()), w.is_upgraded() and release == CURRENT
    result = w.last_result = execute.execute(w, words, interrupt, release)
    expect(not is_known or not re.search("CAIRN-070[1235]", result.err),
           f"the test's command is invalid: {result}")
    for error in re.findall(r"error (CAIRN-.*)", result.err)[:1]:
        note(f"        {error}")
    if COMMANDS[w.table.parse(words).path].theme in ("data", "reports"):
        claims.check_recent_status(w)
    else:
        claims.check_status(w)
    if was_serving and not result.was_interrupted:
        claims.check_still_serving(w, result)
        claims.check_nodes_remain(w, result, serving)
    return f"exit {result.code}"


def inject_fault(w, name, nodes):
    was_healthy = w.health.code == 0
    faults.inject(w, name, nodes)
    claims.check_status(w)
    if w.is_writable and not was_healthy:
        claims.check_status_after_leases(w)


def perform_restore(w, kind, *words):
    if kind == "latest":
        return restores.restore_latest(w, *words)
    if kind == "previous":
        return restores.restore_latest(w, "ab", PREVIOUS)
    if kind == "interrupted":
        return restores.restore_interrupted(w, words[0], float(words[1]))
    return restores.restore_listed(w, kind, int(words[0]))


def change_host(w, verb, words):
    server = w.servers[words[-1]]
    if not server.is_on() or server.name in w.faults:
        return None
    if verb == "tune":
        server.try_do("ethtool", "-L", "eth0", "rx", 1, "tx", 1)  # fails while AF_XDP uses them
    elif not server.is_configured() and not w.jobs:
        server.install_release(PREVIOUS if words[0] == "previous" else CURRENT)
    return "done"


def perform(w, verb, words):
    """Returns a short description of the outcome, or None if the step was skipped."""
    if verb == "cairnctl" and words[-1] != "&":
        return run_command(w, words)
    if verb == "previous":
        return run_command(w, words, release=PREVIOUS)
    if verb in ("install", "tune"):
        return change_host(w, verb, words)
    if verb == "spare":
        return restores.create_spare(w, *words)
    if verb == "interrupt":
        return run_command(w, words[2:], (signal.Signals["SIG" + words[0]], float(words[1])))
    outcome = "done"
    if verb == "printed":
        expect(" ".join(words) in w.last_result.err, f"the text is missing: {w.last_result}")
        return outcome
    if verb == "create":
        create(w, *words)
    elif verb == "cairnctl":
        execute.start(w, words[:-1])
    elif verb == "invalid":
        outcome = f"exit {execute.execute_wrong(w, words).code}"
    elif verb == "application":
        call_application(w, *words)
        claims.check_recent_status(w)
        return outcome
    elif verb == "repair":
        expect(repair(w), "the cluster cannot be repaired")
        return outcome
    elif verb == "restore" and "destination" not in w.faults:
        outcome = perform_restore(w, *words)
    elif verb == "undo" and words[0] in w.faults:
        faults.undo(w, words)
    elif verb not in ("restore", "undo") and faults.is_possible(w, verb, words):
        inject_fault(w, verb, words)
        return outcome
    else:
        return None
    claims.check_status(w)
    return outcome


def run_step(w, line, number):
    verb, *words = shlex.split(line)
    w.collect_jobs()
    outcome = perform(w, verb, words)
    if number % 20 == 0:  # finds effects on facts that no command should have touched
        w.touched |= EVERYTHING
    claims.check_causes(w)
    claims.check_effects(w)
    claims.check_access(w)
    return outcome or "skipped"
