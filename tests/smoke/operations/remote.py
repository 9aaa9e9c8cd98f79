#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""remote.py BUILD_DIR [PART...]: cairnctl --host does what the local command does: the same bytes,
files, signals and exit codes. The ssh is the test's own: it runs here what a real one would run
there."""
import os
import pty
import re
import select
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, eventually, expect, main, note, until

SSH = r"""#!/bin/bash
# ssh -T -- HOST COMMAND: as sshd would, in a session of its own, read by the user's shell.
[ "$1" = -T ] && [ "$2" = -- ] && [ $# = 4 ] || exit 64
echo $$ > "$CAIRN_TEST/ssh.pid"
[ "$3" = nowhere ] && { echo "ssh: Could not resolve hostname nowhere" >&2; exit 255; }
[ "$3" = chatty ] && printf 'Welcome!\ncairn-remote/x\n\nno newline '
[ "$3" = chatty ] && echo
export SSH_ORIGINAL_COMMAND=$4 CAIRN_HOST=elsewhere PATH=$CAIRN_TEST/bin:$PATH
[ "$3" = bare ] && PATH=/usr/bin:/bin
cd /
mkfifo "$CAIRN_TEST/in.$$"
cat <&0 > "$CAIRN_TEST/in.$$" &
setsid --wait bash -c "${CAIRN_TEST_FORCED:-$4}" < "$CAIRN_TEST/in.$$" | cat
code=${PIPESTATUS[0]}
kill $! 2> /dev/null
exit $code
"""

WORDS = ["two words", "$(touch hacked)`touch hacked`; touch hacked\ntouch hacked\n", "--host=x",
         "'\"\\*~%s%n\t\u2028|&<>(){}[]!#$HOME ", "'; touch hacked; '"]


class Remote(Lab):
    """A lab on `there`, the machine that the test's ssh leads to."""

    def __init__(self, build):
        super().__init__(build)
        os.makedirs(self.path("bin"))
        os.symlink(self.ctl_path, self.path("bin", "cairnctl"))
        with open(self.path("ssh"), "w") as f:
            f.write(SSH)
        os.chmod(self.path("ssh"), 0o755)
        self.env.update(CAIRN_SSH=self.path("ssh"), CAIRN_TEST=self.tmp)
        self.env.pop("CAIRN_HOST", None)

    def recorded(self, args):
        """Nothing is: a history must have all that was done, and none can be had from there."""
        return list(map(str, args))

    def there(self, *args, **more):
        return self.ctl("--host", "there", *args, **more)


def steady(text):
    """Without what time changes from one call to the next."""
    text = re.sub(r"target: .*", "target:", text)
    text = re.sub(r"\b\d+(ms|us)\b|\"\w+_ms\": \d+|\b\d{3,}\b", "#", text)
    return re.sub(r"[* ]+", " ", text)  # the leader may change


def same_output(lab, line):
    here, there = lab.ctl(*line.split(), judge=False), lab.there(*line.split())
    expect((here.code, steady(here.out), steady(here.err)) ==
           (there.code, steady(there.out), steady(there.err)), f"{line}:\n{here}\n{there}")


def healthy_row(lab):
    row = lab.there("status", "-H").out.partition("\n")[0].split("\t")
    expect(row[0] == "node0" and row[-1] == "HEALTHY", f"status: {row}")


def alike(lab):
    """Output, errors and exit codes are those of the local command."""
    lab.ctl("kv", "put", "known", "value", code=0)
    with open(lab.path("keys"), "w") as f:
        f.write("known\nunknown\n")
    with open(lab.path("windows"), "w") as f:
        f.write("a\t1\r\nb\t2\r\n")
    for line in ("health", "node list", "cluster verify", "kv get known", "kv get unknown",
                 "kv get known -o json", "kv put known", "status --nonsense",
                 "kv get known --timeout 5", "node remove node1",
                 f"kv export --keys {lab.path('keys')}", "kv export",
                 f"kv import {lab.path('windows')}", f"kv import {lab.path('none')}",
                 f"kv import {lab.tmp}", "kv import /dev/null --format odd", "kv put --help"):
        eventually(lambda line=line: same_output(lab, line), 10)  # the cluster's state may change
    eventually(lambda: healthy_row(lab), 10)


def words(lab):
    """No shell reads an argument, and none is lost."""
    for i, word in enumerate(WORDS):
        lab.there("kv", "put", "--", "key" + word, word, code=0)
        expect(lab.there("kv", "get", "--raw", "--", "key" + word, code=0).out == word, f"{word!r}")
    lab.there("kv", "put", "empty", "", code=0)
    expect(lab.ctl("kv", "get", "--raw", "empty", code=0).out == "", "an empty argument")
    lab.there("kv", "put", "input", "-", data=b"\0\xff\r\n", text=False, code=0)
    expect(lab.ctl("kv", "get", "--raw", "input", text=False).out == b"\0\xff\r\n", "its bytes")
    for folder in (lab.tmp, "/", os.getcwd()):
        expect(not os.path.exists(os.path.join(folder, "hacked")), "a shell has read an argument")


def files(lab):
    """Files are opened here, whatever their size."""
    path, acked = lab.path("many"), lab.path("acked")
    with open(path, "w") as f:
        f.writelines(f"many/{i}\t{'v' * (i % 800)}{i}\n" for i in range(8000))
    with open(path, "rb") as f:
        data = f.read()
    lab.there("kv", "import", path, "--acked", acked, code=0)
    with open(acked) as f:
        expect(len(f.readlines()) == 8000, "all records were acknowledged here")
    out = lab.there("kv", "export", "--keys", path, text=False, code=0).out
    expect(out == data, "what was imported is exported")
    out = lab.there("kv", "export", "--keys", "-", data=data, text=False, code=0).out
    expect(out == data, "through pipes, too")
    with open(lab.path("txn"), "w") as f:
        f.write("if absent many/none\nthen get many/0\n")
    out = lab.there("kv", "txn", f.name, code=0).out
    expect(out == "many/0\t0\n", f"a transaction file is not checked as records: {out}")
    lab.error("CAIRN-0417", 1, "--host", "there", "kv", "import", path, "--acked", "/dev/full")
    with open("/dev/full", "w") as full:
        done = subprocess.run([lab.ctl_path, "--host", "there", "kv", "export", "--keys", path],
                              stdout=full, stderr=subprocess.PIPE, env=lab.env, timeout=60,
                              check=False)
    expect(done.returncode == 1 and b"CAIRN-0709" in done.stderr, f"a full disk here: {done}")
    child = lab.spawn("--host", "there", "kv", "export", "--keys", path, stdout=subprocess.PIPE)
    child.stdout.read(1)
    child.stdout.close()
    expect(child.wait(30) == -signal.SIGPIPE, f"a broken pipe ends it: {child.returncode}")


def untouched(lab):
    """A command that reads no input leaves it to the next one."""
    lab.ctl("kv", "put", "known", "value", code=0)
    out, into = os.pipe()
    os.write(into, b"next")
    child = lab.spawn("--host", "there", "kv", "get", "known", stdin=out, stdout=subprocess.DEVNULL)
    expect(child.wait(30) == 0 and os.read(out, 10) == b"next", "standard input was eaten")
    os.close(out)
    os.close(into)


def half(lab, name, end):
    """An import that is cut in the middle of a record: that one is not stored."""
    child = lab.spawn("--host", "there", "kv", "import", "-", "--format", "tsv",
                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    child.stdin.write("".join(f"{name}/{i}\tone\n" for i in range(600)).encode())
    child.stdin.write(f"{name}/half\ttw".encode())
    child.stdin.flush()
    until(lambda: lab.ctl("kv", "get", f"{name}/0").code == 0, 20, "the first record is stored")
    end(child)
    out, err = child.communicate(timeout=30)
    got = lab.ctl("kv", "get", f"{name}/half")
    expect(got.code == 3, f"half a record was stored: {got}")
    return child.returncode, out, err


def ends(lab):
    """Ctrl-C, and a connection that breaks."""
    code, out, err = half(lab, "signal", lambda child: child.send_signal(signal.SIGINT))
    expect(code == 1 and b"CAIRN-0425" in err and b"acknowledged" in out, f"Ctrl-C: {code} {err}")

    def cut(_):
        with open(lab.path("ssh.pid")) as f:
            ssh = int(f.read())
        parts = [ssh, *map(int, subprocess.run(["ps", "-o", "pid=", "--ppid", str(ssh)], text=True,
                                               capture_output=True, check=False).stdout.split())]
        # Both ways at once: or the far side sees its input end, and its last words get through.
        for pid in parts:
            os.kill(pid, signal.SIGSTOP)
        for pid in parts[1:] + parts[:1]:
            os.kill(pid, signal.SIGKILL)

    code, out, err = half(lab, "cut", cut)
    expect(code == 7 and b"CAIRN-0907" in err, f"a cut connection: {code} {err}")
    child = lab.spawn("--host", "there", "events", "-f", stdout=subprocess.PIPE)
    child.stdout.readline()
    child.send_signal(signal.SIGINT)
    expect(child.wait(30) == -signal.SIGINT, f"Ctrl-C of what does not catch it: {child}")
    for name in ("large0", "large1"):
        lab.ctl("kv", "put", name, "-", data="x" * 200000, code=0)
    child = lab.spawn("--host", "there", "backups", "export", "-", "--rate", "20KiB",
                      stdout=subprocess.PIPE,
                      stderr=subprocess.PIPE)
    child.stdout.read(1)  # one of them is there
    child.send_signal(signal.SIGINT)
    err = child.communicate(timeout=30)[1]
    expect(child.returncode == -signal.SIGINT and not err, f"and of a backup: {child} {err}")


def silent(lab):
    """Nobody answers any more, before the command begins or after: a signal ends it all the same,
    and one that is repeated ends it at once."""
    path = lab.path("silent-ssh")
    with open(path, "w") as f:
        f.write('#!/bin/sh\n[ "$3" = mute ] || echo "cairn-remote/1 9.0.0"\nexec sleep 600\n')
    os.chmod(path, 0o755)
    long = ("y" * 120000, "x" * 120000)  # more than a pipe takes
    for host, words, signals, seconds in (("mute", ("k", "v"), 1, 5), ("there", ("k", "v"), 1, 20),
                                          ("there", long, 1, 5), ("there", ("k", "v"), 2, 5)):
        child = subprocess.Popen([lab.ctl_path, "--host", host, "kv", "put", *words],
                                 env=dict(lab.env, CAIRN_SSH=path), stderr=subprocess.PIPE)
        time.sleep(1)
        began = time.monotonic()
        for _ in range(signals):
            child.send_signal(signal.SIGINT)
            time.sleep(1.5 if signals > 1 else 0)
        err = child.communicate(timeout=60)[1]
        expect(child.returncode == -signal.SIGINT, f"{host}: {child.returncode} {err}")
        begun = host == "there" and words != long
        expect((b"CAIRN-0907" in err) == begun, f"{host}: {err}")
        expect(time.monotonic() - began < seconds, f"{host}: {time.monotonic() - began:.1f} s")


def terminal(lab, *args, typed=b""):
    """(exit code, what a terminal shows)."""
    pid, fd = pty.fork()
    if pid == 0:
        os.environ.update(lab.env)
        os.execv(lab.ctl_path, [lab.ctl_path, *args])
    shown, end = b"", time.monotonic() + 30
    while time.monotonic() < end:
        if not select.select([fd], [], [], 1)[0]:
            continue
        try:
            shown += os.read(fd, 65536)
        except OSError:
            break
        if typed and b"type the" in shown:
            os.write(fd, typed)
            typed = b""
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), shown.decode()


def same_table(lab):
    here, there = terminal(lab, "node", "list"), terminal(lab, "--host", "there", "node",
                                                            "list")
    expect(steady(here[1]) == steady(there[1]) and "\t" not in there[1], f"{here}\n{there}")


def terminals(lab):
    eventually(lambda: same_table(lab), 10)
    name = lab.status()["cluster"]["name"]
    for typed, code in ((name, 0), ("no", 2)):
        result = terminal(lab, "--host", "there", "cluster", "copies", "2", "--force",
                          typed=typed.encode() + b"\n")
        expect(result[0] == code, f"typed {typed}: {result}")


def hosts(lab):
    lab.error("CAIRN-0901", 2, "--host", "-oProxyCommand=touch hacked", "status")
    lab.error("CAIRN-0901", 2, "--host=", "status")
    lab.error("CAIRN-0902", 6, "--host", "nowhere", "status")
    lab.error("CAIRN-0903", 6, "--host", "bare", "status")
    lab.error("CAIRN-0903", 6, "status", env={"CAIRN_HOST": "there", "CAIRN_TEST_FORCED": "true"})
    lab.error("CAIRN-0904", 2, "--host", "there", "lab", "down")
    lab.error("CAIRN-0904", 2, "--host", "there", "kv", "get", "known", "--record", "x")
    expect(lab.ctl("--host", "chatty", "version", code=0).out.startswith("cairnctl "), "a banner")
    lab.error("CAIRN-0902", 6, "status", env={"CAIRN_HOST": "nowhere"})
    lab.ctl("lab", "status", env={"CAIRN_HOST": "nowhere"}, code=0)


def play_parts(lab, args, parts):
    """Those named in args, or all; says how long each took."""
    for part in parts:
        if args and part.__name__ not in args:
            continue
        began = time.monotonic()
        part(lab)
        note(f"{part.__name__}: {time.monotonic() - began:.1f} s")


def test(build, args):
    with Remote(build) as lab:
        lab.up("--nodes", "2" if ENGINE == "hermes" else "3")
        lab.serving()
        play_parts(lab, args, (alike, words, files, untouched, ends, silent, terminals, hosts))


if __name__ == "__main__":
    sys.exit(main(test))
