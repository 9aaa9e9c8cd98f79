# SPDX-License-Identifier: Apache-2.0
"""Runs a command of the administrator, and enters what its exit code promises into the model."""
import re
from concurrent.futures import ThreadPoolExecutor

from commands import COMMANDS
from releases import CURRENT

UNCHANGED = 2, 3, 4, 5, 6  # exit codes
UNCHANGED_TEXT = re.compile(r"nothing (was|has been) changed")
RETRY_SECONDS = 11  # a node retries a membership command for 20 election timeouts

background = ThreadPoolExecutor()


def has_happened(call, result):
    """Returns None if the command may have had all, some or none of its effects."""
    if result.code == 0:
        return True
    if result.was_interrupted or "CAIRN-0610" in result.err:  # a later command cancelled it
        return None
    if call.path == "kv del" and "prefix" in call.options and result.code == 5:
        return None
    if UNCHANGED_TEXT.search(result.err):
        return False
    # The cluster may refuse a machine that has been prepared. Repeating the command resumes.
    is_prepared = call.path in ("node add", "node replace") and "writing the conf" in result.err
    return False if result.code in UNCHANGED and not is_prepared else None


def prepare(w, words, in_background=False, interrupt=None, release=CURRENT):
    """Returns a function that runs the command. After the word <<< comes the standard input, with
    semicolons for line breaks."""
    line, data = words, ""
    if "<<<" in words:
        words, data = words[:-2], words[-1].replace(";", "\n").replace("\\t", "\t") + "\n"
    call = w.table.parse(words)
    call.input = data
    if in_background or interrupt:
        call.options["&"] = True
    command = COMMANDS.get(call.path)
    effects = command and command.effects and command.effects(w, call) or {}
    changes = {fact: w.model.begin(fact, value) for fact, value in effects.items()}

    def run():
        result = w.ctl(*words, data=data, interrupt=interrupt, release=release)
        happened = has_happened(call, result)
        for fact, change in changes.items():
            w.model.finish(fact, change, happened, RETRY_SECONDS * ("CAIRN-0313" in result.err))
        w.touched |= {fact[0] for fact in changes}
        if command and command.is_resumable and happened is None and line not in w.unfinished:
            w.unfinished.append(line)
        if result.code and not result.was_interrupted and not (result.err or result.out):
            w.violate("exit", f"the command fails without an explanation: {result}")
        if command and command.then:
            command.then(w, call, result)
        return result

    return run


def execute(w, words, interrupt=None, release=CURRENT):
    return prepare(w, words, interrupt=interrupt, release=release)()


def start(w, words):
    w.jobs.append(background.submit(prepare(w, words, in_background=True)))


def execute_wrong(w, words):
    """The command has an invalid argument, so it must fail, and the model stays as it is."""
    result = w.ctl(*words)
    # A host that an older release prepared cannot tell a repeated command from a misspelt one.
    is_warned = "warning CAIRN-0604" in result.err
    if (result.code == 0 and not is_warned) or "CAIRN-" not in result.err:
        w.violate("exit", f"an invalid argument is not refused with an error ID: {result}")
    return result
