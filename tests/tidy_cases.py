#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Known-bad snippets for tidy.py: each must be caught, and the good file must pass."""
import os
import shutil
import tempfile

C = "/* SPDX-License-Identifier: Apache-2.0 */\n"
GOOD = C + '#include "replication/core/types.h"\n\nint f(int a)\n{\n\treturn a;\n}\n'


def lines(n, text="\ta = 1;\n"):
    return C + "int f(int a)\n{\n" + text * n + "}\n"


def body(text):
    return C + "int f(struct x *e)\n{\n" + text + "}\n"


# (path, content, part of the message that must appear)
CASES = [
    ("mgmt/x.c", body('\treturn fail("CAIRN-0401");\n'), "bare error ID CAIRN-0401"),
    ("mgmt/x.c", C + "#define MS 1000000ull\n", "private time unit"),
    ("mgmt/x.c", C + "#define NS_PER_S (1000 * NSEC_PER_MSEC)\n", "private time unit"),
    ("mgmt/x.c", C + "#define SECOND_NS NSEC_PER_SEC\n", "private time unit"),
    ("mgmt/x.c", C + "#define HOST_MS 1000000ull\n", "private time unit"),
    ("storage/x.c", C + "#define RETRY_NS 1000000000u\n", "bare time conversion"),
    ("storage/x.c", body("\treturn e->now_ns / 1000000;\n"), "bare time conversion"),
    ("storage/x.c", body("\treturn 1000ull * e->every_s;\n"), "bare time conversion"),
    ("storage/x.c", body("\te->tv_nsec %= 1000;\n"), "bare time conversion"),
    ("perf/x.c", body("\treturn e->warmup * 1e9;\n"), "bare time conversion"),
    ("replication/x.c", C + "#include <stdio.h>\n", "may not include <stdio.h>"),
    ("replication/x.c", C + '#include "storage/wal.h"\n', "replication may not include storage"),
    ("storage/x.c", C + '#include "dataplane/port/frame.h"\n', "storage may not include dataplane"),
    ("dataplane/x.c", C + '#include "mgmt/common/toml.h"\n', "dataplane may not include mgmt"),
    ("mgmt/x.c", C + '#include "tests/sim/sim.h"\n', "mgmt may not include tests"),
    ("dataplane/x.c", C + '#include "replication/hermes/hermes.h"\n', "use replica.h"),
    ("mgmt/cli/x.c", C + '#include "mgmt/lab/lab.h"\n', "mgmt/cli may not include mgmt/lab/lab.h"),
    ("perf/x.c", C + '#include "tests/sim/sim.h"\n', "nobody includes tests"),
    ("mgmt/cairnd/node/x.c", C + '#include "mgmt/cairnd/api/api.h"\n', "node may not include"),
    ("mgmt/cairnd/x.c", C + '#include "mgmt/cairnctl/kv.h"\n', "only mgmt/cairnd and"),
    ("mgmt/common/x.c", C + '#include "mgmt/x.h"\n', "mgmt/common may not include mgmt/x.h"),
    ("dataplane/log/x.c", C + '#include "dataplane/shards/shards.h"\n', "dataplane/log may not"),
    ("dataplane/large/x.c", C + '#include "dataplane/links/links.h"\n', "dataplane/large may not"),
    ("dataplane/rx/x.c", C + '#include "dataplane/worker.h"\n', "dataplane/rx may not"),
    ("dataplane/client/core/x.c", C + '#include "dataplane/client/handle/rings.h"\n',
     "dataplane/client/core may not"),
    ("mgmt/kv/x.c", C + '#include "mgmt/backup/take/backup_take.h"\n', "mgmt/kv may not"),
    ("mgmt/redis/gateway/acl/x.c", C + '#include "mgmt/redis/gateway/execution/eval.h"\n',
     "gateway/acl may not"),
    ("perf/load/x.c", C + '#include "perf/rigs/trio.h"\n', "perf/load may not"),
    ("mgmt/new/x.c", C + '#include "mgmt/common/log.h"\n', "no folder that INSIDE"),
    ("replication/hermes/x.c", C + '#include "replication/raft_shard/raft_shard.h"\n',
     "replication/hermes may not include"),
    ("replication/core/x.c", C + '#include "replication/replica.h"\n',
     "replication/core may not include"),
    ("storage/low/x.c", C + '#include "storage/high/x.h"\n', "storage/low may not include"),
    ("storage/high/x.c", C + '#include "storage/x.h"\n', "storage/high may not include"),
    ("storage/x.c", C + '#include "wal.h"\n', "from the repository root"),
    ("dataplane/x.c", C + "#include <rte_mbuf.h>\n", "belongs in dataplane/port/netdev_"),
    ("storage/x.c", C + "#include <liburing.h>\n", "belongs in storage/blockdev_file.c"),
    ("storage/x.c", lines(80), "function f: lines"),
    ("storage/x.c", C + "/* tidy: long, because it is a table */\n" + lines(130)[len(C):],
     "even as exception"),
    ("storage/x.c", C + "int a;\n" * 1001, "file: lines"),
    ("storage/x.h", C + "int a;\n" * 501, "file: lines"),
    ("storage/x.c", C + "int f(int a, int b, int c, int d, int e, int g, int h, int i)\n{\n}\n",
     "function f: parameters: 8"),
    ("storage/x.c", body("\tif (e) {\n" * 5 + "\t}\n" * 5), "function f: nesting: 5"),
    ("storage/x.c", C + "/* " + "x" * 100 + " */\n", "columns"),
    ("storage/x.c", body('\tprintf("x");\n'), "printf()"),
    ("dataplane/x.c", body('\tfprintf(f, "x");\n'), "fprintf()"),
    ("storage/x.c", body("\te = malloc(1);\n"), "malloc()"),
    ("dataplane/x.c", body("\tfree(e);\n"), "free()"),
    ("storage/x.c", body("\tclock_gettime(0, e);\n"), "clock_gettime()"),
    ("replication/x.c", body("\ttime(0);\n"), "time()"),
    ("mgmt/backup/take/x.c", body('\toutput_note("x");\n'), "only command handlers"),
    ("mgmt/backup/take/x.c", body('\tfputs("x", stderr);\n'), "only command handlers"),
    ("mgmt/backup/take/x.c", C + "int f(const struct ctl_call *call);\n", "only command handlers"),
    ("mgmt/cairnd/backups.c", body('\tstrstr(p.errors, "x");\n'), "another program's messages"),
    ("mgmt/x.c", body("\trand();\n"), "rand()"),
    ("mgmt/x.c", body("\tstrcpy(a, b);\n"), "strcpy()"),
    ("mgmt/x.c", body("\tstrcat(a, b);\n"), "strcat()"),
    ("perf/x.c", body("\tsprintf(a, b);\n"), "sprintf()"),
    ("perf/x.c", body("\tgets(a);\n"), "gets()"),
    ("perf/x.c", body("\talloca(9);\n"), "alloca()"),
    ("tests/x.c", body("\tassert(e);\n"), "assert()"),
    ("replication/x.c", body("\te->state = 3;\n"), "only the mover"),
    ("replication/x.c", body("\tswitch (e->state) {\n\tdefault:\n\t\tbreak;\n\t}\n"), "default:"),
    ("mgmt/x.c", C + "/* TO" + "DO: later */\n", "issue number"),
    ("mgmt/x.c", C + "/* FIX" + "ME */\n", "issue number"),
    ("mgmt/x.c", "int a;\n", "SPDX"),
    ("mgmt/x.h", C + "int a;\n", "header guard CAIRN_FOLDER_X_H"),
    ("docs/x.md", "[a](nowhere.md)\n", "dead link"),
    ("docs/x.md", "# A\n\n[a](#b)\n", "dead anchor"),
    ("docs/x.md", "see `storage/nothing.c`\n", "no such file"),
    ("storage/x.c", C + "/* See docs/design/gone.md. */\n", "no such page"),
    ("mgmt/x.c", body('\tputs("docs/guides/"\n\t     "gone.md");\n'), "no such page"),
    ("docs/guides/x.md", "[a](../design/y.md)\n", "links to a design page"),
    ("docs/unlisted.md", "# A\n", "not listed"),
    ("docs/x.md", "see deb." + "debian.org\n", "means nothing"),
    ("docs/x.md", "in /wo" + "rk/main\n", "means nothing"),
    ("mgmt/x.sh", "#!/bin/sh\n# SPDX-License-Identifier: Apache-2.0\n", "not executable"),
    ("mgmt/x.c", C + "int a; \n", "trailing white space"),
    ("mgmt/x.c", C + "        int a;\n", "indent with tabs"),
    ("mgmt/x.py", "\tx\n", "tab"),
    ("mgmt/x.c", C + "int a;", "no newline"),
    ("stray/x.c", GOOD, "the top level holds only"),
]

# Must not be flagged: what looks bad but is in a comment, a string or another word.
INNOCENT = [
    ("storage/x.c", GOOD),
    ("storage/x.c", body("\treturn e->now_ns / NSEC_PER_MSEC; /* not now_ns / 1000000 */\n")),
    ("storage/x.c", body("\treturn e->bytes / 1000 * e->permille;\n")),
    ("storage/x.c", C + "#define RETRY_MS 1000u\n#define RETRY_NS (5 * NSEC_PER_SEC)\n"),
    ("storage/x.c", C + "#define LINES_PER_SECOND 20u\n"),
    ("tests/x.c", C + "#define MS 1000000ull\n"),
    ("mgmt/cairnctl/x.c", C + '#include "mgmt/cairnctl/kv.h"\n#include "mgmt/cli/args.h"\n'),
    ("storage/high/x.c", C + '#include "storage/high/x.h"\n#include "storage/low/x.h"\n'),
    ("storage/x.c", C + '#include "storage/high/x.h"\n'),
    ("storage/x.c", C + "/* printf(), malloc() and ->state = 1 are banned */\n"),
    ("mgmt/x.c", body('\tprintf("strcpy(a)");\n')),
    ("storage/x.c", body("\te->free(1);\n\tmust(e);\n\tif (e->state == 3)\n\t\treturn 1;\n")),
    ("replication/x.c", C + "void x_move(struct x *e)\n{\n\te->state = 3;\n}\n"),
    ("storage/x.c", C + "/* tidy: long, because it is a table */\n" + lines(110)[len(C):]),
    ("storage/x.c", lines(68)),
    ("storage/x.c", lines(68, "\t/* A comment. */\n\ta = 1;\n\n")),
    ("storage/x.c", C + "/* A comment. */\nint a;\n\n" * 1000),
    ("docs/x.md", "# A b\n\n[a](#a-b) and `docs/x.md`\n"),
]


def errors_of(check_tree, path, content):
    root = tempfile.mkdtemp(prefix="tidy-")
    try:
        full = os.path.join(root, path)
        os.makedirs(os.path.dirname(full))
        with open(full, "w", encoding="utf-8") as f:
            f.write(content)
        if path.startswith("docs/"):
            with open(os.path.join(root, "docs/README.md"), "w", encoding="utf-8") as f:
                f.write("[x](x.md)\n" if path == "docs/x.md" else "# Empty\n")
        return check_tree(root).errors
    finally:
        shutil.rmtree(root)


def circles(inside):
    """Folders of the table that may include one that does not come before them."""
    return [f"{top}/{name}" for top, table in inside.items() if isinstance(table, dict)
            for i, name in enumerate(table) if not set(table[name]) <= set(list(table)[:i])]


def run(check_tree, inside):
    failed = 0
    for name in circles(inside):
        print(f"INSIDE: {name} may include a folder that does not come before it")
        failed += 1
    inside["storage"] = ["low", "high"]  # the table's other shape, for the cases above
    for path, content, expected in CASES:
        if not any(expected in e for e in errors_of(check_tree, path, content)):
            print(f"not caught: {expected!r} in {path}")
            failed += 1
    for path, content in INNOCENT:
        found = errors_of(check_tree, path, content)
        if found:
            print(f"wrongly flagged: {found}")
            failed += 1
    print(f"tidy self-test: {len(CASES) + len(INNOCENT)} cases, {failed} failed")
    return 1 if failed else 0
