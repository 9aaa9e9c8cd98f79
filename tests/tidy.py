#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""tidy: the rules of docs/development/style.md that a machine can check, in about a second.

  tests/tidy.py [--root DIR]      check the tree; exit 1 if a rule is broken
  tests/tidy.py --report          the same, with warnings and densities per folder
  tests/tidy.py --self-test       feed it one known-bad snippet per rule; each must be caught
"""
import argparse
import glob
import os
import re
import stat
import sys

sys.dont_write_bytecode = True
import tidy_names  # noqa: E402
import tidy_units  # noqa: E402

TOP = {"meson.build", "dataplane", "replication", "storage", "mgmt", "tests", "perf", "docs",
       "README.md", "LICENSE", "quickstart", "meson_options.txt"}
LINE = ["replication", "storage", "dataplane", "mgmt"]  # include direction: only to the left
# The same for the folders inside one of them. A list is a line, too; in a dict each folder names
# some before it, and may include those and what they may. So there is no circle. Files beside the
# inner folders may include all of them, and are included by none.
INSIDE = {"replication": {"core": [], "raft": ["core"], "membership": ["core", "raft"],
                          "hermes": ["core"], "raft_shard": ["core", "raft"]},
          "dataplane": {"shm": [], "port": ["shm"], "auth": ["port"], "client/include": [],
                        "client/examples": ["client/include"], "client/core": ["auth"],
                        "client/core/txn": ["client/core", "client/include"],
                        "client/core/watch": ["client/core", "client/include"],
                        "client/core/log": ["client/core", "client/include"],
                        "client/core/lease": ["client/core/txn", "client/core/watch"],
                        "client/handle": ["client/core/lease",
                                          "client/core/log"],
                        "client/bridge": ["client/handle"],
                        "telemetry": ["auth"], "base": ["telemetry"],
                        "tx": ["base"], "links": ["tx"], "log": ["base"], "shards": ["tx", "log"],
                        "client/dpdk": ["client/include", "links"],
                        "large": ["shards"], "service": ["links", "shards"],
                        "verify": ["shards"], "sequencer": ["large", "service"],
                        "rx": ["sequencer", "verify"], "local": ["service"]},
          "mgmt": {"os": [], "common": ["os"], "backup/file": ["os"], "formats": ["common"],
                   "credentials": ["common"], "shared": ["credentials"],
                   "backup/destination": ["common", "backup/file"],
                   "status": ["common"], "cli": ["backup/destination", "status"],
                   "lab": ["credentials", "common", "cli"],
                   "telemetry": ["status"],
                   "hosted": ["common"],
                   "cairnd/http": ["common"], "cairnd/monitoring": ["telemetry"],
                   "cairnd/cluster": ["cairnd/http", "cairnd/monitoring", "credentials"],
                   "cairnd/supervision": ["cairnd/monitoring", "hosted"],
                   "cairnd/node": ["cairnd/cluster", "cairnd/supervision", "shared"],
                   "cairnd/api": ["cairnd/node"], "cairnd/config": ["cairnd/api"],
                   "cairnd/daemon": ["cairnd/config"], "cairnd": ["cairnd/daemon"],
                   "cairnutil": ["credentials", "backup/destination"],
                   "dataplane": ["shared", "common"],
                   "redis/resp": [], "redis/data": ["redis/resp"], "redis/store": ["redis/data"],
                   "redis/script": ["redis/resp"],
                   "redis/gateway": ["hosted", "redis/store", "redis/script"],
                   "redis/net": ["common", "redis/resp"],
                   "redis/server": ["credentials", "redis/gateway", "redis/net"],
                   "hosted/host": ["hosted", "redis/server"],
                   "kv": ["formats", "lab"], "backup/take": ["kv"],
                   "backup/restore": ["hosted", "kv"], "backup/schedule": ["backup/take"],
                   "import/redis": ["kv", "redis/store"], "import": ["import/redis"],
                   "cairnctl": ["backup/restore", "backup/schedule", "hosted/host", "import",
                                "shared", "telemetry"]},
          "perf": {"check": [], "cli": [], "results": ["cli"], "load": ["check", "results"],
                   "floor": ["load"],
                   "rigs": ["load"], "qualify": ["load"], "compare": ["load"],
                   "packets": ["compare"], "paced": ["compare"]}}
# Subdirectories that share their parent's state, and so its position in INSIDE. Each names the
# sibling directories that it may include.
PARTS = {"replication/core": {"expiry": [], "session": [], "space": ["expiry", "txn"],
                              "transfer": ["wire"], "txn": ["expiry"], "wire": ["expiry", "txn"]},
         "mgmt/cairnctl": {"cluster": ["credentials", "hosted", "monitoring"],
                           "config": ["cluster"],
                           "credentials": [], "hosted": [], "monitoring": ["hosted"], "nic": [],
                           "backups": ["backups/selection", "context", "provision"],
                           "backups/selection": [], "bench": ["provision"],
                           "context": ["provision", "remote"], "remote": ["backups/selection"],
                           "provision": ["cluster", "config", "context", "credentials", "nic"]},
         "mgmt/cairnutil": {"salvage": []},
         "mgmt/kv": {"lease": [], "log": []},
         "dataplane/client/core/txn": {"locks": []}, "dataplane/shards": {"locks": []},
         "mgmt/redis/gateway": {"admin": [], "acl": ["admin"], "pubsub": ["admin"],
                                "execution": ["acl", "admin"],
                                "connection": ["acl", "admin", "execution", "pubsub"]}}
# Directories that share a sibling's state, and so its position in INSIDE.
BESIDE = {("dataplane", "space"): "shards"}
# What the folders above may include of replication/, besides replica*.h.
OPEN = {"core", "membership"}
# They read and write the records of raft shards without a replica.
MAY_ENTER = {f"mgmt/cairnutil/salvage/{name}.c"
             for name in ("salvage_raft", "survivor_read", "survivor_write")}
MAY_ENTER |= {"mgmt/cairnutil/salvage/survivor.h", "mgmt/cairnutil/load.c"}
CORE_HEADERS = {"stdint.h", "stdbool.h", "stddef.h", "string.h"}
SOURCES_OF = {"rte_": [f"dataplane/port/netdev_{part}.c"
                       for part in ("bond", "dpdk", "flow", "pool", "probe", "queue", "setup",
                                    "reconnect", "udp", "wake", "watchdog")]
              + ["dataplane/client/dpdk/dpdk_queue.c", "tests/unit/dataplane/test_netdev_bond.c",
                 "tests/unit/dataplane/test_netdev_flow.c",
                 "tests/unit/dataplane/test_netdev_xdp.c"],
              "liburing.h": ["storage/blockdev_file.c", "storage/io_core.c",
                             "mgmt/redis/net/batch_io.c", "tests/unit/storage/test_io_transfer.c"]}
USER_PAGES = ("docs/start/", "docs/guides/", "docs/reference/")
LINE_MAX = 100
FUNCTION, FUNCTION_EXCEPTION, EXCEPTIONS_MAX = (50, 70), 120, 6
SOURCE, HEADER = (600, 1000), (300, 500)
PARAMETERS, NESTING = (5, 7), (3, 4)

PRINTS = {"printf", "fprintf", "vprintf", "vfprintf", "dprintf", "puts", "fputs", "putchar",
          "perror", "syslog", "warn", "warnx", "err", "errx"}
ALLOCS = {"malloc", "calloc", "realloc", "reallocarray", "free", "strdup", "strndup",
          "aligned_alloc", "posix_memalign", "asprintf", "vasprintf", "rte_malloc", "rte_zmalloc"}
CLOCKS = {"clock_gettime", "gettimeofday", "time", "getrandom", "rte_rdtsc", "timespec_get",
          "rte_get_timer_cycles", "rte_get_tsc_cycles"}
BANNED = {"strcpy": "use memcpy with a checked length", "strcat": "use snprintf",
          "sprintf": "use snprintf", "vsprintf": "use vsnprintf", "gets": "use fgets",
          "alloca": "memory is sized at start", "assert": "use must()", "strtok": "use strtok_r",
          "rand": "seeds are parameters", "srand": "seeds are parameters",
          "random": "seeds are parameters", "drand48": "seeds are parameters",
          "atoi": "use strtol and check", "atol": "use strtol and check"}
SETS_VARIABLES = {"setenv", "unsetenv", "putenv", "clearenv"}
MAY_SET_VARIABLES = {"mgmt/cli/chosen.c", "mgmt/import/redis/rdb_server.c",
                     "mgmt/kv/lease/lock_job.c"}
# The operations in mgmt/backup take options and return a result. Only command handlers do these.
COMMAND_CALLS = re.compile(r"(args|output|user)_\w+|ask_(sockets|cluster|command)|setenv|putenv"
                           r"|printf|vprintf|puts|putchar|perror|warnx?|errx?|syslog")
COMMAND_NAMES = re.compile(r"\b(ctl_call|stdout|stderr)\b")
SEARCHED_MESSAGES = re.compile(r"\b(str(case)?str|memmem|fnmatch|strn?cmp)\s*\([^;]*?\berrors\b")
# Start-up and program-side files that may do what the rest of their folder may not.
MAY_ALLOC = {"dataplane/client/handle/credential_file.c",
             "storage/blockdev_file.c", "storage/io_core.c", "dataplane/port/netdev_dpdk.c",
             "dataplane/local/gateway_udp.c",
             "dataplane/client/handle/client.c", "dataplane/client/handle/scan.c",
             "dataplane/client/handle/known_nodes.c", "dataplane/client/handle/lock_list.c"}
MAY_ALLOC |= {f"dataplane/client/core/txn/txn{part}.c"
              for part in ("", "_many", "_program")}
MAY_ALLOC |= {f"dataplane/client/core/txn/locks/txn_{part}.c"
              for part in ("combine", "consult", "lists", "record", "resolve")}
MAY_ALLOC |= {f"dataplane/client/core/watch/watch{part}.c" for part in ("", "_expiry", "_keys")}
MAY_ALLOC |= {"dataplane/client/core/watch/watch_lane.c", "dataplane/client/handle/range.c"}
MAY_ALLOC |= {f"dataplane/client/handle/{part}_api.c" for part in ("txn", "watch", "log")}
MAY_ALLOC |= {f"dataplane/client/core/log/clog{part}.c"
              for part in ("", "_append", "_chain", "_range", "_read", "_snapshot",
                           "_sweep")}
MAY_ALLOC |= {f"dataplane/client/handle/{part}_api.c" for part in ("lease", "session")}
MAY_ALLOC |= {"dataplane/client/handle/connect.c", "dataplane/client/handle/long_compare.c"}
MAY_ALLOC |= {f"dataplane/client/core/lease/lease{part}.c"
              for part in ("", "_expirer", "_group", "_list", "_ops", "_queue")}
MAY_ALLOC |= {f"dataplane/client/bridge/bridge{part}.c" for part in
              ("", "_lock", "_message", "_observer", "_scan", "_session", "_txn", "_watch")}
MAY_PRINT = {"dataplane/client/examples/example.c",  # programs, for readers of cairn.h
             "dataplane/client/examples/example_election.c",
             "dataplane/client/examples/example_dpdk.c", "dataplane/client/examples/example_log.c",
             "dataplane/client/examples/example_lock.c", "dataplane/client/examples/example_txn.c"}
MAY_CLOCK = {"dataplane/client/handle/credential_file.c", "dataplane/client/handle/txn_api.c",
             "dataplane/client/handle/session_api.c", "dataplane/client/handle/connect.c",
             "dataplane/poller.c", "dataplane/port/idle.c", "dataplane/port/netdev_dpdk.c",
             "dataplane/client/handle/client.c", "dataplane/client/examples/example_lock.c",
             "storage/blockdev_file.c"}
# Headers that are installed side by side, so they name each other without a folder.
INSTALLED = {"dataplane/client/include/cairn.h", "dataplane/client/include/cairn_scan.h",
             "dataplane/client/include/cairn_lease.h", "dataplane/client/include/cairn_log.h",
             "dataplane/client/include/cairn_txn.h", "dataplane/client/include/cairn_watch.h"}
INSTALLED |= {f"dataplane/client/include/cairn_{part}.h"
              for part in ("bridge", "dpdk", "transport")}
# Writers of a field called `state` besides the movers (*_move) and constructors (*_init).
MAY_SET_STATE = {("storage/store.c", "store_merge"),
                 ("dataplane/worker_publish.c", "worker_publish")}  # a copy in the statistics
# Words of the place where this was written; they mean nothing to a reader of the repository.
WORKSHOP = ["deb." + "debian.org", "regis" + "try", "/wo" + "rk/", "far" + "m-"]
KEYWORDS = {"if", "for", "while", "switch", "return", "sizeof", "_Alignas", "_Alignof", "defined",
            "_Static_assert", "__attribute__", "_Generic", "do", "else", "case"}


class Tidy:
    def __init__(self, root):
        self.root = root
        self.errors, self.warnings = [], []
        self.long_exceptions = 0
        self.density = {}

    def error(self, path, line, text):
        self.errors.append(f"{path}:{line}: {text}")

    def warn(self, path, line, text):
        self.warnings.append(f"{path}:{line}: {text}")

    def budget(self, path, line, what, value, limits):
        if value > limits[1]:
            self.error(path, line, f"{what}: {value}, at most {limits[1]}")
        elif value > limits[0]:
            self.warn(path, line, f"{what}: {value}, better at most {limits[0]}")

    def count(self, path, key, n):
        folder = path.split("/")[0]
        counts = self.density.setdefault(folder, {})
        counts[key] = counts.get(key, 0) + n


def blank(match):
    return re.sub(r"[^\n]", " ", match.group(0))


TOKENS = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', re.S)


def strip_comments(text, strings=True):
    """The text with comments (and strings) as blanks: same lines, same columns."""
    def one(match):
        s = match.group(0)
        if s[0] == "/" or strings:
            return blank(match) if s[0] == "/" else s[0] + blank(match)[1:-1] + s[-1]
        return s
    return TOKENS.sub(one, text)


def strip_preprocessor(code):
    return re.sub(r"^[ \t]*#(?:[^\n]*\\\n)*[^\n]*", blank, code, flags=re.M)


def matching(code, at, opening, closing):
    """Index just after the bracket that closes code[at]."""
    depth = 0
    for match in re.compile("[" + re.escape(opening + closing) + "]").finditer(code, at):
        depth += 1 if match.group(0) == opening else -1
        if depth == 0:
            return match.end()
    return len(code)


def line_of(text, at):
    return text.count("\n", 0, at) + 1


def functions(code):
    """Yields (name, start, body, end, parameters, static) of each function definition."""
    at = 0
    while True:
        at = code.find("{", at)
        if at < 0:
            return
        end = matching(code, at, "{", "}")
        head = code[:at].rstrip()
        begin = max(head.rfind(";"), head.rfind("}"), 0)
        signature = re.sub(r"\s*__attribute__\s*\(\(.*?\)\)\s*$", "", head[begin:], flags=re.S)
        match = re.search(r"([A-Za-z_]\w*)\s*(\((?:[^()]|\([^()]*\))*\))\s*$", signature)
        if match and match.group(1) not in KEYWORDS and "=" not in signature[:match.start()]:
            inner = match.group(2)[1:-1].strip()
            flat = re.sub(r"\([^()]*\)", "", inner)
            count = 0 if inner in ("", "void") else flat.count(",") + 1
            yield (match.group(1), begin + match.start(1), at, end, count,
                   bool(re.search(r"\bstatic\b", signature[:match.start()])))
        at = end


def nesting(body):
    """Deepest block inside a function body, initialisers not counted."""
    deepest, stack = 0, []
    for match in re.finditer(r"[{}]", body):
        if match.group(0) == "}":
            if stack:
                stack.pop()
            continue
        before = body[:match.start()].rstrip()
        block = before.endswith((";", "}", "else", "do", ":")) or not before
        if before.endswith(")"):
            depth, i = 0, len(before) - 1
            while i >= 0:
                depth += {")": 1, "(": -1}.get(before[i], 0)
                if depth == 0:
                    break
                i -= 1
            block = bool(re.search(r"\b(if|for|while|switch|\w*FOREACH\w*)\s*$", before[:i]))
        stack.append(block)
        deepest = max(deepest, sum(stack))
    return deepest - 1


def inner_folder(path):
    """The folder inside a top folder: "cli" of mgmt/cli/args.h; "" of mgmt/x.h."""
    return "/".join(path.split("/")[1:-1])


def below(inside, here):
    """The folders that one may include. Naming one that comes after it allows nothing."""
    before = list(inside)[:list(inside).index(here)]
    if not isinstance(inside, dict):
        return before
    reached = set(inside[here])
    for folder in reversed(before):
        if folder in reached:
            reached.update(inside[folder])
    return [f for f in before if f in reached]


def check_inside(t, path, line, name):
    """An include from one folder to another of the same top folder."""
    top = path.split("/")[0]
    inside = INSIDE.get(top)
    here, there = (BESIDE.get((top, f), f) for f in (inner_folder(path), inner_folder(name)))
    for parent, parts in PARTS.items():
        source, target = (os.path.relpath(os.path.dirname(p), parent) for p in (path, name))
        if source in parts and target in parts and target not in [source, *parts[source]]:
            t.error(path, line, f"{parent}/{source} may not include {name} (PARTS)")
        here = parent.partition("/")[2] if source in parts else here
        there = parent.partition("/")[2] if target in parts else there
    if inside is None or here in ("", there):
        return
    if here not in inside:
        t.error(path, line, f"{top}/{here} is no folder that INSIDE of tests/tidy.py names")
        return
    may = below(inside, here)
    if there not in may:
        t.error(path, line, f"{top}/{here} may not include {name}, only "
                            f"{' and '.join(f'{top}/{f}' for f in [here, *may])}")


def check_includes(t, path, text):
    folder = path.split("/")[0]
    code = strip_comments(text, strings=False)
    for match in re.finditer(r'^[ \t]*#[ \t]*include[ \t]*([<"])([^>"]+)[>"]', code, re.M):
        kind, name = match.groups()
        line = line_of(code, match.start())
        for prefix, owners in SOURCES_OF.items():
            if os.path.basename(name).startswith(prefix) and path not in owners:
                t.error(path, line, f"{name} belongs in {' and '.join(owners)} alone")
        if kind == "<":
            if folder == "replication" and name not in CORE_HEADERS:
                t.error(path, line, f"replication may not include <{name}>")
            continue
        if path in INSTALLED and os.path.join(os.path.dirname(path), name) in INSTALLED:
            continue
        target = name.split("/")[0]
        if "/" not in name or target not in LINE + ["tests", "perf"]:
            t.error(path, line, f'include "{name}": write it from the repository root')
        elif folder in LINE and (target not in LINE or LINE.index(target) > LINE.index(folder)):
            t.error(path, line, f"{folder} may not include {target} ({' < '.join(LINE)})")
        elif folder != target and target in ("tests", "perf"):
            if folder != "tests":
                t.error(path, line, f"nobody includes {target}")
        elif folder == target:
            check_inside(t, path, line, name)
        elif target == "replication" and folder in LINE and name.count("/") > 1 and \
                name.split("/")[1] not in OPEN and path not in MAY_ENTER:
            t.error(path, line, f"{folder} may not include {name}: use replica.h")


def check_calls(t, path, code):
    folder = path.split("/")[0]
    low = folder in LINE[:3]
    for match in re.finditer(r"(?<![\w.])(?<!->)([A-Za-z_]\w*)\s*\(", code):
        name = match.group(1)
        reason = BANNED.get(name)
        if low and name in PRINTS and path not in MAY_PRINT:
            reason = "libraries do not print or log; mgmt/ does"
        elif low and name in ALLOCS and path not in MAY_ALLOC:
            reason = "memory is given by the caller at start"
        elif low and name in CLOCKS and path not in MAY_CLOCK:
            reason = "time and chance are parameters"
        elif folder == "mgmt" and name in SETS_VARIABLES and path not in MAY_SET_VARIABLES:
            reason = "pass a value instead; only a new child process changes its environment"
        if reason:
            t.error(path, line_of(code, match.start()), f"{name}(): {reason}")


def check_operation(t, path, code):
    for match in re.finditer(r"(?<![\w.])(?<!->)(\w+)\s*\(", code):
        if COMMAND_CALLS.fullmatch(match.group(1)):
            t.error(path, line_of(code, match.start()),
                    f"{match.group(1)}(): only command handlers parse arguments or print")
    for match in COMMAND_NAMES.finditer(code):
        t.error(path, line_of(code, match.start()),
                f"{match.group(1)}: only command handlers parse arguments or print")


def check_backup(t, path, code):
    if path.startswith("mgmt/backup/"):
        check_operation(t, path, code)
    if "backup" in path and path.startswith("mgmt/"):
        for match in SEARCHED_MESSAGES.finditer(code):
            t.error(path, line_of(code, match.start()),
                    "searches another program's messages; have it report in JSON")


def check_states(t, path, code, name, body, end):
    if path.split("/")[0] in LINE[:3] and (path, name) not in MAY_SET_STATE:
        if not re.search(r"(_|^)(move|init)$", name):
            for match in re.finditer(r"->state\s*=(?!=)", code[body:end]):
                t.error(path, line_of(code, body + match.start()),
                        f"{name} writes ->state; only the mover does (rule 4)")
    for match in re.finditer(r"\bswitch\s*\(([^{;]*)\)\s*\{", code[body:end]):
        if not re.search(r"\b\w*state\b", match.group(1)):
            continue
        first = body + match.end() - 1
        block = code[first:matching(code, first, "{", "}")]
        hit = re.search(r"\bdefault\s*:", block)
        if hit:
            t.error(path, line_of(code, first + hit.start()),
                    "default: in a switch over states; list every state")


def code_lines(code):
    """Counts the lines that are not blank, in text whose comments have been removed."""
    return sum(1 for line in code.split("\n") if line.strip())


def check_length(t, path, text, name, at, lines):
    start = line_of(text, at)
    near = "\n".join(text.split("\n")[max(0, start - 6):start + 2])
    exception = re.search(r"/\* tidy: long, because \S", near)
    if exception and lines > FUNCTION[1]:
        t.long_exceptions += 1
        if lines > FUNCTION_EXCEPTION:
            t.error(path, start, f"{name}: {lines} lines, {FUNCTION_EXCEPTION} even as exception")
        if t.long_exceptions > EXCEPTIONS_MAX:
            t.error(path, start, f"{name}: more than {EXCEPTIONS_MAX} annotated long functions")
    else:
        t.budget(path, start, f"function {name}: lines", lines, FUNCTION)


def check_functions(t, path, text, code):
    for name, at, body, end, parameters, static in functions(code):
        lines = code_lines(code[body:end + 1])
        check_length(t, path, text, name, at, lines)
        start = line_of(code, at)
        above = "\n".join(text.split("\n")[max(0, start - 4):start])
        if not re.search(r"/\* tidy: callback, because \S", above):  # a library set its signature
            t.budget(path, start, f"function {name}: parameters", parameters, PARAMETERS)
        t.budget(path, start, f"function {name}: nesting", nesting(code[body:end]), NESTING)
        check_states(t, path, code, name, body, end)
        t.count(path, "functions", 1)
        t.count(path, "musts", len(re.findall(r"\bmust(?:_dbg)?\s*\(", code[body:end])))


def check_text(t, path, lines):
    """What holds for every text file."""
    suffix = os.path.splitext(path)[1]
    c_like = suffix in (".c", ".h", ".cc")
    for number, line in enumerate(lines, 1):
        if line != line.rstrip():
            t.error(path, number, "trailing white space")
        if c_like and line.startswith("        "):
            t.error(path, number, "indent with tabs")
        if "\t" in line and (suffix in (".py", ".md") or path.endswith("meson.build")):
            t.error(path, number, "tab")
        if c_like or suffix in (".py", ".sh") or path == "quickstart":
            columns = len(line.expandtabs(8))
            if columns > LINE_MAX:
                t.error(path, number, f"line of {columns} columns, at most {LINE_MAX}")
        lower = line.lower()
        for word in WORKSHOP:
            if word in lower and path != "LICENSE":
                t.error(path, number, f"'{word}' means nothing to a reader of this repository")
        if re.search(r"\b(FIXME|XXX)\b", line) or re.search(r"\bTODO\b(?!\(#\d+\))", line):
            if path != "tests/tidy.py":
                t.error(path, number, "TODO needs an issue number: TODO(#12)")


def check_c(t, path, text, lines):
    header = path.endswith(".h")
    code = strip_comments(text)
    coded = code_lines(code)
    t.budget(path, len(lines), "file: lines of code", coded, HEADER if header else SOURCE)
    check_includes(t, path, text)
    plain = strip_preprocessor(code)
    check_calls(t, path, plain)
    check_backup(t, path, plain)
    check_functions(t, path, text, plain)
    if header:
        stem = re.sub(r"\W", "_", os.path.basename(path)).upper()
        guard = re.search(r"^#ifndef (\w+)\n#define \1\n", code, re.M)
        if not guard or not re.fullmatch(f"CAIRN_(?:\\w+_)?{stem}|{stem}", guard.group(1)):
            t.error(path, 1, f"header guard CAIRN_FOLDER_{stem} missing")
    comment = sum(1 for a, b in zip(lines, code.split("\n")) if a.strip() and not b.strip())
    key = "header" if header else "source"
    t.count(path, key + "_comment", comment)
    t.count(path, key + "_code", coded)


def slug(heading):
    text = re.sub(r"[^\w\- ]", "", heading.strip().lower().replace("`", ""))
    return "#" + text.replace(" ", "-")


def check_links(t, path, text):
    here = os.path.dirname(os.path.join(t.root, path))
    prose = re.sub(r"^```.*?^```", blank, text, flags=re.S | re.M)
    for match in re.finditer(r"\]\(([^)\s]+)\)", prose):
        target, line = match.group(1), line_of(prose, match.start())
        if re.match(r"[a-z]+://|mailto:", target):
            continue
        name, _, anchor = target.partition("#")
        full = os.path.normpath(os.path.join(here, name)) if name else os.path.join(t.root, path)
        if path.startswith(USER_PAGES) and os.path.relpath(full, t.root).startswith("docs/design"):
            t.error(path, line, f"links to a design page: {target}; state what the user needs")
        if not os.path.exists(full):
            t.error(path, line, f"dead link: {target}")
        elif anchor and full.endswith(".md"):
            heads = re.findall(r"^#+ (.*)$", read(full), re.M)
            if "#" + anchor not in [slug(h) for h in heads]:
                t.error(path, line, f"dead anchor: {target}")
    known = "|".join(LINE + ["docs", "tests", "perf", r"\.ci"])
    for match in re.finditer(rf"`((?:{known})/[\w./*-]*\w)`", prose):
        if not glob.glob(os.path.join(t.root, match.group(1))):
            t.error(path, line_of(prose, match.start()), f"no such file: {match.group(1)}")


def check_doc_paths(t, path, text):
    """Every page that a comment, message or script names must exist."""
    if path == "tests/tidy_cases.py":
        return
    # A long C string may be split in the middle of a path.
    for match in re.finditer(r'\bdocs/(?:[\w/-]|"\s+")+\.(?:md|svg|png)\b', text):
        page = re.sub(r'["\s]', "", match.group(0))
        if not os.path.exists(os.path.join(t.root, page)):
            t.error(path, line_of(text, match.start()), f"no such page: {page}")


def check_indexed(t, path):
    """The manual's table of contents must link to every page."""
    index = "docs/README.md"
    if path.startswith("docs/") and path != index and os.path.exists(os.path.join(t.root, index)):
        if f"]({path.removeprefix('docs/')})" not in read(os.path.join(t.root, index)):
            t.error(path, 1, f"page is not listed in {index}")


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def check_file(t, path):
    text = read(os.path.join(t.root, path))
    lines = text.split("\n")
    if lines and lines[-1] == "":
        lines.pop()
    else:
        t.error(path, len(lines), "no newline at the end of the file")
    check_text(t, path, lines)
    suffix = os.path.splitext(path)[1]
    script = suffix in (".sh", ".py") or path in ("quickstart", ".ci/run")
    if suffix in (".c", ".h", ".cc") or script or path.endswith("meson.build"):
        if "SPDX-License-Identifier: Apache-2.0" not in "\n".join(lines[:3]):
            t.error(path, 1, "SPDX-License-Identifier: Apache-2.0 missing in the first lines")
    if script and not os.stat(os.path.join(t.root, path)).st_mode & stat.S_IXUSR:
        t.error(path, 1, "script is not executable")
    if suffix in (".c", ".h", ".cc"):
        check_c(t, path, text, lines)
        tidy_names.check(t, path, lines)
        tidy_units.check(t, path, strip_comments(text))
    if suffix == ".md":
        check_links(t, path, text)
        check_indexed(t, path)
    check_doc_paths(t, path, text)


TEXT = re.compile(r"(\.(c|h|cc|py|sh|md|in|build|toml|job|txt|scd|service|html)|/run|^quickstart"
                  r"|^LICENSE|clang-format)$")


def tree(root):
    for folder, folders, files in os.walk(root):
        inside = os.path.relpath(folder, root)
        folders[:] = sorted(f for f in folders
                            if (not f.startswith(".") or f == ".ci") and f != "__pycache__"
                            and not os.path.exists(os.path.join(folder, f, "meson-private"))
                            and not (inside == "tests/fuzz" and f == "corpus"))
        for name in sorted(files):
            path = os.path.normpath(os.path.join(inside, name))
            if TEXT.search(path):
                yield path


def check_top(t):
    for name in os.listdir(t.root):
        if name.startswith(".") or name in TOP:
            continue
        if os.path.exists(os.path.join(t.root, name, "meson-private")):
            continue
        t.error(name, 1, "the top level holds only " + " ".join(sorted(TOP)))


def check_tree(root):
    t = Tidy(root)
    check_top(t)
    for path in tree(root):
        check_file(t, path)
    return t


def ratio(counts, a, b):
    return f"{counts.get(a, 0) / counts[b]:.2f}" if counts.get(b) else "-"


def report(t):
    for w in sorted(t.warnings):
        print("warning:", w)
    print(f"{'folder':12} {'functions':>9} {'must/function':>13} {'header comment/code':>19} "
          f"{'source comment/code':>19} {'code lines':>10}")
    for folder in LINE + ["tests", "perf"]:
        c = t.density.get(folder, {})
        print(f"{folder:12} {c.get('functions', 0):9} {ratio(c, 'musts', 'functions'):>13} "
              f"{ratio(c, 'header_comment', 'header_code'):>19} "
              f"{ratio(c, 'source_comment', 'source_code'):>19} "
              f"{c.get('header_code', 0) + c.get('source_code', 0):10}")
    print(f"annotated long functions: {t.long_exceptions} of at most {EXCEPTIONS_MAX}")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    here = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    parser.add_argument("--root", default=here)
    parser.add_argument("--report", action="store_true")
    parser.add_argument("--self-test", action="store_true")
    args = parser.parse_args()
    if args.self_test:
        sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
        sys.dont_write_bytecode = True
        import tidy_cases
        return tidy_cases.run(check_tree, INSIDE)
    t = check_tree(args.root)
    if args.report:
        report(t)
    for e in sorted(t.errors):
        print(e)
    print(f"tidy: {len(t.errors)} errors, {len(t.warnings)} warnings")
    return 1 if t.errors else 0


if __name__ == "__main__":
    sys.exit(main())
