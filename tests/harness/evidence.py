# SPDX-License-Identifier: Apache-2.0
"""evidence.py: what a lab leaves behind when a test with real processes fails: where each thread
was, what each node said of itself, its counters, logs, configuration, and what clients saw."""
import json
import os
import shutil
import subprocess
import tempfile

BYTES_MAX = 32 << 20  # of a file that is worth keeping
NOT_KEPT = (".wal", ".img", ".damaged")
PATHS = "/v1/status", "/v1/counters"


def output(*command):
    """What it says, whatever happens to it."""
    try:
        done = subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=20,
                              check=False)
        return done.stdout + done.stderr
    except (OSError, subprocess.TimeoutExpired) as failure:
        return f"{command[0]}: {failure}\n"


def threads(pid):
    """Name, state, and what in the kernel each thread of a process waits for."""
    lines, folder = [], f"/proc/{pid}/task"
    for thread in os.listdir(folder):
        said = [thread]
        for name in ("comm", "stat", "wchan", "syscall"):
            try:
                with open(os.path.join(folder, thread, name)) as f:
                    said.append(f.read().strip())
            except OSError as failure:
                said.append(failure.strerror)
        lines.append(" | ".join(said))
    return "\n".join(lines) + "\n"


def stacks(pid):
    """Of a process that still runs."""
    try:
        return (output("readlink", f"/proc/{pid}/exe") + threads(pid) +
                output("gdb", "-p", str(pid), "-batch", "-nx", "-ex", "thread apply all bt 30"))
    except OSError:
        return "it has ended\n"


def states(lab):
    """What each node says of itself: {file: text}."""
    said = {}
    try:
        sockets = lab.description()["control"]
    except (OSError, ValueError, KeyError):
        return said
    for node, socket in enumerate(sockets):
        for path in PATHS:
            said[f"node{node}-{os.path.basename(path)}.json"] = output(
                "curl", "-sS", "--max-time", "5", "--unix-socket", socket, "http://node" + path)
    return said


def files(lab):
    """Paths below the lab's folder that are small enough, and no data."""
    for folder, _, names in os.walk(lab.tmp):
        for name in names:
            path = os.path.join(folder, name)
            if (not name.endswith(NOT_KEPT) and os.path.isfile(path) and
                    os.path.getsize(path) <= BYTES_MAX):
                yield path


def keep(lab, why):
    """Before the lab is taken down. Returns the folder."""
    base = os.environ.get("CAIRN_EVIDENCE", "/var/tmp")
    os.makedirs(base, exist_ok=True)
    to = tempfile.mkdtemp(prefix="cairn-failed-", dir=base)
    for name, text in dict(states(lab), why=f"{why}\n").items():
        with open(os.path.join(to, name), "w") as f:
            f.write(text)
    for path in files(lab):
        shutil.copyfile(path, os.path.join(to, os.path.relpath(path, lab.tmp).replace("/", "_")))
    # Stacks come last, because gdb stops each process long enough to cause a failover.
    for pid in lab.processes():
        with open(os.path.join(to, f"stacks-{pid}.txt"), "w") as f:
            f.write(stacks(pid))
    return to


def last_words(folder, lines=8):
    """The end of each log that was kept."""
    for name in sorted(os.listdir(folder)):
        if name.endswith(".log"):
            with open(os.path.join(folder, name), errors="replace") as f:
                yield f"--- {name}\n{''.join(f.readlines()[-lines:])}"


def warnings(folder):
    """What nodes warned of, in a line each."""
    for name in sorted(os.listdir(folder)):
        if not name.endswith("-status.json"):
            continue
        try:
            with open(os.path.join(folder, name)) as f:
                status = json.load(f)
        except ValueError:
            continue
        for warning in status.get("warnings", ()):
            yield f"{name}: {warning.get('id')} {warning.get('text')}"
