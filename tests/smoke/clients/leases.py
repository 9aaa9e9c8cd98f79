#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""leases.py BUILD_DIR [PART...]: cairnctl lease, lock and elect."""
import json
import os
import pty
import select
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

UNKNOWN_LEASE = "00000000000000ff"
SHELL = "lock", "job", "--ttl", "1m", "--", "sh", "-c"
# Prints its PID, and then the name of each signal that it receives.
SIGNAL_PRINTER = """
import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, wanted := {signal.SIGINT, signal.SIGUSR1, signal.SIGTERM})
os.write(1, f"{os.getpid()}\\n".encode())
while (number := signal.sigwait(wanted)) != signal.SIGTERM:
    os.write(1, f"{number.name}\\n".encode())
"""


class LeaseLab(Lab):
    def recorded(self, args):
        return list(map(str, args))  # single-key histories cannot express leases

    def start(self, *args):
        self.up("--shards", 4, "--keys", 20000, "--wal-bytes", "32MiB", *args)

    def out(self, *args, **more):
        return self.ctl(*args, code=0, **more).out.strip()

    def keys(self, prefix=""):
        return sorted(set(self.out("kv", "list", prefix).split()))

    def credential(self, name, *rules):
        self.out("client", "add", name, *rules, "--out", self.path(name))
        return {"env": {"CAIRN_KEY": self.path(name)}}

    def background(self, *args, **more):
        """Returns the process. Its lines() are the complete lines of its output so far."""
        path = Path(self.path(f"output{len(self.children)}"))
        with path.open("w") as out:
            process = self.spawn(*args, stdout=out, **more)
        process.lines = lambda: path.read_text().split("\n")[:-1]
        return process

    def started(self, *args, **more):
        process = self.background(*args, **more)
        until(process.lines, 60, f"the first line of {args}")
        return process

    def watcher(self, *args):
        process = self.background("kv", "watch", *args)
        until(lambda: "synced" in process.lines(), 60, "the watch starts")
        return process

    def await_requests(self, count):
        until(lambda: count == sum(self.ctl("lease", "show", lease, "-o", "json", code=0).json()[
            "locks"] for lease in self.out("lease", "list").split()), 60, f"{count} lock requests")


def state_of(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except OSError:
        return "Z"


def is_running(pid):
    return state_of(pid) != "Z"


def lease_commands(lab):
    lease = lab.out("lease", "grant", "1h")
    lab.out("kv", "put", "a", 1, "--lease", lease)
    lab.out("kv", "put", "b", 1, "--lease", lease, "--if-absent")
    lab.error("CAIRN-0402", 5, "kv", "put", "b", 2, "--lease", lease, "--if-absent")
    lab.out("kv", "put", "d", 1)
    lab.out("kv", "txn", "-", data=f"put c 1 lease {lease}\nattach d {lease}\nput e 1")
    lab.out("kv", "put", "b", "detached")
    lab.out("lease", "renew", lease)
    shown = json.loads(lab.out("lease", "show", lease, "-o", "json"))
    expect(sorted(shown["keys"]) == ["a", "c", "d"] and
           0 < shown["remaining_ms"] <= shown["ttl_ms"] == 3600000, shown)
    expect(sorted(lab.out("lease", "show", lease, "--keys").split()) == ["a", "c", "d"], "--keys")
    expect(lab.out("lease", "show", lease, "-H").split()[:2] == [lease, "3600.000s"], "the table")
    expect(lab.out("lease", "list") == lease and lab.keys() == list("abcde"), "the lists")
    lab.out("lease", "revoke", lease)
    expect(lab.keys() == ["b", "e"] and lab.out("lease", "list") == "", "after the revocation")
    for verb in "renew", "keep-alive", "show", "revoke":
        lab.error("CAIRN-0452", 3, "lease", verb, lease)
    lab.error("CAIRN-0452", 3, "kv", "put", "a", 1, "--lease", lease)
    lab.error("CAIRN-0452", 3, "kv", "txn", "-", data=f"put f 1\nput a 1 lease {lease}")
    expect(lab.keys() == ["b", "e"], "a write with an ended lease has taken effect")


def listing(lab, leader):
    def rows(*prefix):
        return [line.split("\t") for line in lab.out("locks", "-H", *prefix).splitlines()]

    others = [lab.started("elect", "campaign", "a\n", "", "--ttl", "1m")]
    for value in "left", "second":
        others.append(lab.background("elect", "campaign", "job", value, "--ttl", "1m"))
        until(lambda: rows()[-1][4] == value, 60, "the waiter is listed")
    expect([(r[0], r[1], r[4]) for r in rows()] == [
        ("a\\n", "holder", "-"), ("job", "holder", "first"), ("job", "waiter", "left"),
        ("job", "waiter", "second")], rows())
    others[1].terminate()
    others[1].wait(60)
    lock, = json.loads(lab.out("locks", "j", "-o", "json"))["locks"]
    expect((lock["name"], lock["holder"]["token"], [w["value"] for w in lock["waiters"]]) ==
           ("job", leader.lines()[0], ["second"]) and rows("x") == [], lock)
    for other in others:
        other.terminate()
        other.wait(60)


def lock_commands(lab):
    script = 'echo "$CAIRN_LOCK_NAME $CAIRN_LOCK_TOKEN $(cat)"; exit 42'
    name, token, text = lab.ctl("lock", "job", "--ttl", "1m", "--", "sh", "-c", script, data="in",
                                code=42).out.split()
    expect((name, text) == ("job", "in"), "the command's environment and input")
    words = ["-n", "0", "--ttl", "x", "--", "-o", "json", "--help", *map(str, range(1500))]
    for start in ["lock", "job", "-w", "1m"], ["elect", "campaign", "job", "v", "--"]:
        expect(lab.out(*start, "echo", "", *words).split() == words, "the command's arguments")
    lab.out(*SHELL, f"(sleep 0.1; setsid touch {lab.path('late')}) > /dev/null 2>&1 &")
    expect(os.path.exists(lab.path("late")), "cairnctl has not waited for a descendant")
    lab.error("CAIRN-0455", 127, "lock", "job", "--", lab.path("missing"))
    lab.error("CAIRN-0456", 3, "elect", "show", "job")
    observer = lab.started("elect", "show", "job", "--follow")
    leader = lab.started("elect", "campaign", "job", "first", "--ttl", "1m")
    expect(int(leader.lines()[0]) > int(token), "the token has not increased")
    line = f"{leader.lines()[0]}\tfirst"
    expect(lab.out("elect", "show", "job") == line, "elect show")
    until(lambda: observer.lines() == ["none", line], 60, "the observer sees the leader")
    for wait in "0s", "200ms":
        lab.ctl("lock", "job", "--wait", wait, "--", "touch", lab.path("ran"))
    lab.error("CAIRN-0453", 5, "lock", "job", "--wait", "0s")
    expect(not os.path.exists(lab.path("ran")), "a command has run without the lock")
    listing(lab, leader)
    leader.terminate()
    expect(leader.wait(60) == 0, "the leader resigns")
    until(lambda: observer.lines()[-1] == "none", 60, "the observer sees the resignation")


def bad_input(lab):
    for ttl in "60", "999ms", "366d", "":
        lab.error("CAIRN-0706", 2, "lease", "grant", ttl)
    for lease in "ff", "0" * 16, "g" * 16, "":
        lab.error("CAIRN-0706", 2, "lease", "renew", lease)
        lab.error("CAIRN-0706", 2, "kv", "put", "a", 1, "--lease", lease)
    lab.error("CAIRN-0424", 2, "kv", "put", "a", 1, "--lease", UNKNOWN_LEASE, "--ttl", "1s")
    lab.error("only one lease", 2, "kv", "txn", "-",
              data=f"attach a {UNKNOWN_LEASE}\nattach b {'1' * 16}")
    for args in ([], [""], ["n" * 449], ["n", "--ttl", "10ms"], ["n", "--grace", "5s"],
                 ["n", "--min-hold", "1s"]):
        lab.ctl("lock", *args, code=2)
    for start in ["lock", "n"], ["elect", "campaign", "n", "v"]:
        lab.error("no command after '--'", 2, *start, "--")
    lab.error("CAIRN-0406", 2, "elect", "campaign", "n", "v" * 513)


def commands(lab):
    lab.start()
    lease_commands(lab)
    lock_commands(lab)
    bad_input(lab)


def signals(lab):
    """Each signal reaches the command once, and its children only if it was sent to the group."""
    lab.start("--nodes", 1)
    lab.ctl(*SHELL, "kill -KILL $$", code=137)
    lab.ctl(*SHELL, "trap 'kill $!; exit 9' HUP; sleep 600 & kill -HUP $PPID; wait", code=9)
    state = "grep", "-E", "^Sig(Blk|Ign)", "/proc/self/status"
    ignoring = "env", "--ignore-signal=HUP,CHLD", "--block-signal=USR2"
    plain, locked = (subprocess.check_output([*ignoring, *wrapper, *state], env=lab.env)
                     for wrapper in ([], [lab.ctl_path, "lock", "job"]))
    expect(plain == locked, f"the command's signal state is {locked}, not {plain}")
    holder = lab.background(*SHELL, '"$0" -c "$1" & exec "$0" -c "$1"', sys.executable,
                            SIGNAL_PRINTER, start_new_session=True)
    until(lambda: len(holder.lines()) == 2, 60, "both processes start")
    pids = holder.lines()
    os.killpg(holder.pid, signal.SIGINT)
    holder.send_signal(signal.SIGUSR1)
    until(lambda: len(holder.lines()) >= 5, 60, "the signals arrive")
    holder.terminate()
    until(lambda: sum(map(is_running, pids)) == 1, 60, "SIGTERM ends only the first process")
    lab.error("CAIRN-0453", 5, "lock", "job", "--wait", "0s")
    holder.terminate()
    expect(holder.wait(60) == 0 and sorted(holder.lines()[2:]) == ["SIGINT", "SIGINT", "SIGUSR1"],
           holder.lines())


def descendants(lab):
    """A process in another session ends before the lock passes on, and its death is reported."""
    def revoke(holder):
        lab.background("lease", "revoke", holder.lines()[0].split()[2], "--timeout", "60s")

    def kill_keeper(holder):
        os.kill(int(holder.lines()[0].split()[1]), signal.SIGKILL)

    def stop_all(holder):
        os.killpg(holder.pid, signal.SIGSTOP)
        os.kill(int(holder.lines()[0].split()[1]), signal.SIGSTOP)

    lab.start("--nodes", 1)
    step = "trap '' TERM; echo $$ $0 $CAIRN_LOCK_LEASE; exec sleep 600"
    for fault, code in ((revoke, 7), (kill_keeper, 7), (stop_all, 7), (subprocess.Popen.kill, -9),
                        (lambda holder: holder.send_signal(signal.SIGSTOP), 7),
                        (lambda holder: os.killpg(holder.pid, signal.SIGKILL), -9)):
        holder = lab.started("lock", "job", "--ttl", "3s", "sh", "-c",
                             '(setsid sh -c "$0" $PPID &); exec sleep 600', step,
                             stderr=subprocess.PIPE, text=True, start_new_session=True)
        pid = holder.lines()[0].split()[0]
        fault(holder)
        lab.out("lock", "job", "sh", "-c", f"! grep -s '^State:.[^Z]' /proc/{pid}/status")
        errors = holder.communicate(timeout=60)[1]
        expect(holder.returncode == code and "SIGKILL" in errors and f"({pid})" in errors,
               f"{fault}: exit {holder.returncode}, {errors}")
    pid = int(lab.out("lock", "job", "--leave-running", "sh", "-c",
                      "sleep 600 > /dev/null 2>&1 & echo $!"))
    lab.out("lock", "job", "--wait", "0s", "true")
    expect(is_running(pid), "--leave-running has not left the process running")
    os.kill(pid, signal.SIGKILL)


def daemons(lab):
    """Like gpg-agent, a child of Python closes the descriptors that it has inherited."""
    lab.start("--nodes", 1)
    script = ("import os, subprocess as s; "
              "print(s.Popen(['sleep', '600'], stdout=s.DEVNULL, stderr=s.DEVNULL).pid)")
    python = "lock", "job", "--wait", "0s", sys.executable, "-u", "-c"
    pid = int(lab.out(*python, script))
    expect(is_running(pid), "the daemon was stopped")
    os.kill(pid, signal.SIGKILL)
    pid = int(lab.ctl(*python, script + "; os.kill(os.getpid(), 15)", code=143).out)
    expect(not is_running(pid), "a step of a killed command runs without the lock")


def minimum_hold(lab):
    lab.start("--nodes", 1)
    start = time.monotonic()
    lab.ctl("lock", "job", "--min-hold", "1s", "sh", "-c", "exit 3", code=3)
    expect(time.monotonic() - start >= 1, "the lock was released early")
    holder = lab.started("lock", "job", "--min-hold", "1h", "sh", "-c", "echo $$; exit 4")
    until(lambda: not is_running(holder.lines()[0]), 60, "the command ends")
    lab.error("CAIRN-0453", 5, "lock", "job", "--wait", "0s", "true")
    holder.terminate()
    expect(holder.wait(60) == 4, "a signal does not end the hold with the command's exit code")
    lab.out("lock", "job", "--wait", "0s", "true")


def processes(lab):
    """Commands run in the order of their requests, but a stopped waiter loses its place."""
    lab.start()
    holder, waiters = lab.started("lock", "job", "--ttl", "1m"), []
    for number in range(5):
        waiters.append(lab.background(*SHELL, f"echo {number} >> {lab.path('order')}"))
        lab.await_requests(number + 2)
    waiters[2].terminate()
    expect(waiters[2].wait(60) == -signal.SIGTERM, "a waiter has ignored SIGTERM")
    lab.error("CAIRN-0453", 5, "lock", "job", "--wait", "2s")
    waiters[0].send_signal(signal.SIGSTOP)
    holder.terminate()
    waiters[4].wait(60)
    waiters[0].send_signal(signal.SIGCONT)
    expect([w.wait(60) for w in waiters].count(0) == 4, "the waiters' exit codes")
    expect(Path(lab.path("order")).read_text().split() == list("1340"), "the waiters' order")
    expect(lab.out("lease", "list") == "", "a lease remains")
    holder = lab.started("lock", "job", "--ttl", "3s", "--", "sh", "-c", """
        trap 'echo stopping; exit' TERM; sleep 600 & echo $CAIRN_LOCK_LEASE; wait""")
    lab.out("lease", "revoke", holder.lines()[0], "--timeout", "60s")
    expect(holder.wait(60) == 7 and holder.lines()[1:] == ["stopping"], "a revoked holder")
    lab.ctl("lab", "kill", "all", code=0)
    lab.error("CAIRN-0405", 6, "lock", "job", "--timeout", "300ms", "--", "true")
    lab.error("CAIRN-0405", 6, "elect", "show", "job", "--timeout", "300ms", "--follow")


def terminal(lab):
    """Under an interactive shell, the command reads the terminal and obeys Ctrl-Z and Ctrl-C."""
    def converse(typed, wanted):
        os.write(fd, typed.encode())
        seen = b""
        while wanted.encode() not in seen:
            expect(select.select([fd], [], [], 60)[0], f"after {typed!r}, no {wanted!r}: {seen}")
            seen += os.read(fd, 4096)

    lab.start("--nodes", 1)
    pid, fd = pty.fork()
    if pid == 0:
        os.execvpe("bash", ["bash", "--norc", "--noediting", "+o", "history"],
                   dict(lab.env, PS1="prompt>"))
    try:
        lock = f"{lab.ctl_path} lock job --ttl 5m --"
        converse(f"{lock} sed -u s/a/b/\n1a\n", "1b")
        converse("\x1a", "Stopped")
        converse("fg\n2a\n", "2b")
        converse("\x03", "prompt>")
        converse("echo code $?\n", "code 130")
        # Another member of the pipeline reads the terminal while the command runs.
        converse(f"{lock} sh -c 'read l < /dev/tty; echo x$l; exec yes' | "
                 "(head -1; read l < /dev/tty; echo y$l) \n1\n2\n", "y2")
        converse(f"{lab.ctl_path} lock job --ttl 3s sed -u s/a/b/\n3a\n", "3b")
        converse("\x1a", "Stopped")
        lab.error("CAIRN-0453", 5, "lock", "job", "--wait", "4s")  # a suspended job keeps the lock
        converse("fg\n4a\n", "4b")
        converse("\x04echo code $?\n", "code 0")
        converse(f"{lock} sh -c 'echo $((6 * 7))up; exec sleep 600'\n", "42up")
        converse("\x1a", "Stopped")
        converse("kill %%; fg\n", "prompt>")
        lab.out("lock", "job", "--wait", "60s", "--", "true")
    finally:
        os.close(fd)
        os.waitpid(pid, 0)


def outage(lab):
    """Live services stay registered through outages that are longer than their TTL."""
    lab.start()
    keepers, names = [], [f"service/{number}" for number in range(10)]
    for name in names:
        lease = lab.out("lease", "grant", "5s")
        keepers.append(lab.background("lease", "keep-alive", lease))
        lab.out("kv", "put", name, "up", "--lease", lease)
    watcher = lab.watcher("--prefix", "service/", "--changes")
    for down in (1, 2), (0, 1), (0, 1, 2):
        for node in down:
            lab.ctl("lab", "kill", node, code=0)
        time.sleep(6)
        lab.ctl("lab", "start", code=0)
        time.sleep(6)
        expect(lab.keys() == names and watcher.lines() == ["synced"], watcher.lines())
        lab.serving(90)
    keepers[3].kill()
    until(lambda: watcher.lines()[1:] == ["del\tservice/3"], 60, "the dead service disappears")


def quiet_renewals(lab):
    """A renewal changes no version and wakes no watcher."""
    lab.start()
    lease = lab.out("lease", "grant", "30s")
    version = lab.out("kv", "put", "leader", "a", "--if-absent", "--lease", lease)
    standby = lab.watcher("leader", "--changes", "--count", 1)
    for _ in range(10):
        lab.out("lease", "renew", lease)
        time.sleep(0.1)
    expect(lab.out("kv", "get", "leader", "--with-version") == f"a\t{version}", "the version")
    lab.out("lease", "revoke", lease)
    expect(standby.wait(60) == 0 and standby.lines() == ["synced", "del\tleader"], standby.lines())


def backup(lab):
    """Restored keys keep their leases, and tokens keep increasing."""
    lab.start()
    kept, abandoned = lab.out("lease", "grant", "1h"), lab.out("lease", "grant", "10s")
    keeper = lab.background("lease", "keep-alive", abandoned)
    lab.out("kv", "txn", "-", data=f"put a 1 lease {kept}\nput b 1 lease {kept}\nput plain 1")
    lab.out("kv", "put", "c", 1, "--lease", abandoned)
    holder = lab.started("lock", "job", "--ttl", "3s")
    lab.out("backups", "export", lab.path("full"))
    lab.out("kv", "put", "later", 1, "--lease", kept)
    lab.out("backups", "export", lab.path("incremental"), "--since", lab.path("full"))
    holder.terminate()
    for _ in range(3):
        token = int(lab.out("lock", "job", "--", "printenv", "CAIRN_LOCK_TOKEN"))
    keeper.kill()
    lab.ctl("lab", "down", code=0)
    lab.start("--for-backup", lab.path("incremental"))
    lab.out("backups", "restore", lab.path("incremental"))
    expect(sorted(lab.out("lease", "show", kept, "--keys").split()) == ["a", "b", "later"],
           "the restored lease's keys")
    lab.out("lease", "renew", kept)
    expect(int(lab.out("lock", "job", "--wait", "60s", "--", "printenv", "CAIRN_LOCK_TOKEN")) >
           token, "the restored cluster has reused a token")
    until(lambda: lab.keys() == ["a", "b", "later", "plain"], 60, "the abandoned lease expires")
    lab.out("lease", "revoke", kept)
    expect(lab.keys() == ["plain"], "a restored key has outlived its lease")


def live_restore(lab):
    """A key that the lease's list has dropped since the backup is attached again."""
    lab.start()
    lease = lab.out("lease", "grant", "1h")
    lab.out("kv", "txn", "-", data=f"put a 1 lease {lease}\nput b 1 lease {lease}")
    lab.out("backups", "export", lab.path("full"))
    lab.out("kv", "txn", "-", data=f"del a\nput b detached\nput c 1 lease {lease}")
    lab.out("backups", "restore", lab.path("full"), "--missing")
    expect(sorted(lab.out("lease", "show", lease, "--keys").split()) == ["a", "c"], "the keys")
    lab.out("lease", "revoke", lease)
    expect(lab.keys() == ["b"], "a restored key has outlived its lease")


def gateway(lab):
    """Redis commands keep or end an attachment as they would a TTL, and an export warns of it."""
    def redis(*commands):
        with socket.create_connection(lab.description()["redis"][0].split(":"), 60) as peer:
            peer.sendall("\r\n".join([*commands, "quit", ""]).encode())
            with peer.makefile() as replies:
                return replies.read().split()

    lab.start()
    lease = lab.out("lease", "grant", "1h")
    kept, detached = ["append", "float", "multi", "x" * 300], ["getex", "persist", "queued", "set"]
    keys = [*kept, *detached, "renamed"]
    lab.out("kv", "txn", "-", data="".join(f"put {k} 1 lease {lease}\n" for k in keys))
    expect("omits TTLs, so 9 of" in lab.ctl("kv", "export", code=1).err, "the export's error")
    until(lambda: redis("ttl float")[0] == ":-1", 60, "an attached key reports no TTL")
    for command in "incrbyfloat float 1", "append append 1", f"setrange {kept[3]} 1000 v":
        redis(command)
    replies = redis("multi", "incr multi", "persist queued", "ttl multi", "exec")
    expect(replies[-4:-1] == [":2", ":1", ":-1"], replies)
    for command in "rename float new", "renamenx float new", "move float 1", "copy float new":
        replies = redis(command)
        expect(replies[0] == "-ERR" and "lease;" in replies, (command, replies))
    replies = redis("multi", "persist renamed", "rename renamed set", "exec")
    expect(replies[-3:-1] == [":1", "+OK"], replies)
    replies = redis("persist persist") + redis("getex getex persist") + redis("set set 2")
    expect(replies[0] == ":1", replies)
    attached = sorted(lab.out("lease", "show", lease, "--keys").split())
    expect(attached == kept, attached)
    lab.out("lease", "revoke", lease)
    expect(lab.keys() == detached, lab.keys())


def limited_credentials(lab):
    """Renewals need no read permission, and a refused restore leaves no key without its lease."""
    def remaining_ms():
        return lab.ctl("lease", "show", lease, "-o", "json", code=0).json()["remaining_ms"]

    lab.start("--secure")
    writer = lab.credential("writer", "--write", "shop/")
    restorer = lab.credential("restorer", "--read", "", "--write", "")
    lease = lab.out("lease", "grant", "1h", **writer)
    lab.out("kv", "put", "shop/0", 1, "--lease", lease, **writer)
    lab.out("backups", "export", lab.path("full"))
    until(lambda: remaining_ms() < 3597000, 60, "the lease ages")
    before = remaining_ms()
    lab.children.append(subprocess.Popen([lab.ctl_path, "lease", "keep-alive", lease],
                                         env=lab.env | writer["env"]))
    until(lambda: remaining_ms() > before, 60, "keep-alive renews the lease")
    lab.out("kv", "txn", "-", "--timeout", "60s", **writer,
            data="".join(f"put shop/{i} v lease {lease}\n" for i in range(1024)))
    lab.error("CAIRN-0407", 4, "kv", "put", "shop/extra", 1, "--lease", lease, "--timeout", "60s",
              **writer)
    lab.out("lease", "revoke", lease, "--timeout", "60s")
    lab.error("CAIRN-0436", 4, "backups", "restore", lab.path("full"), "--missing", **restorer)
    expect(lab.keys() == [], "a restored key has no lease")


def permissions(lab):
    lab.start("--secure")
    shop = lab.credential("shop", "--read", "shop/", "--write", "shop/")
    other = lab.credential("other", "--read", "other/", "--write", "other/")
    viewer = lab.credential("viewer", "--read", "shop/")
    lease = lab.out("lease", "grant", "1h", **shop)
    lab.out("kv", "put", "shop/a", 1, "--lease", lease, **shop)
    lab.out("lease", "renew", lease, **shop)
    lab.error("CAIRN-0407", 4, "kv", "put", "other/a", 1, "--lease", lease, **shop)
    lab.error("CAIRN-0407", 4, "kv", "put", "other/a", 1, "--lease", lease, **other)
    for verb in "renew", "show", "revoke":
        lab.error("CAIRN-0407", 4, "lease", verb, lease, **other)
    lab.error("CAIRN-0407", 4, "lease", "grant", "1h", **viewer)
    expect([lab.out("lease", "list", **who) for who in (shop, other, {})] == [lease, "", lease],
           "each credential lists its own leases, and the administrator all")
    leader = lab.out("elect", "campaign", "shop/leader", "me", "--", "env",
                     "CAIRN_KEY=" + lab.path("viewer"), lab.ctl_path, "elect", "show",
                     "shop/leader", **shop)
    expect(leader.endswith("\tme"), f"a reader observes the election: {leader}")
    for who in other, viewer:
        lab.error("CAIRN-0407", 4, "lock", "shop/leader", "--", "true", **who)
    lab.error("CAIRN-0407", 4, "elect", "show", "shop/leader", **other)
    lab.error("CAIRN-0407", 4, "locks", **viewer)
    listed = lab.out("lock", "shop/job", "env", "CAIRN_KEY=" + lab.path("viewer"), lab.ctl_path,
                     "locks", "-H", "shop/", **shop)
    expect(listed.startswith("shop/job\tholder"), f"a reader lists its prefix: {listed}")
    lab.out("lease", "revoke", lease, **shop)
    lab.out("kv", "put", "shop/b", 1, "--lease", lab.out("lease", "grant", "3s", **shop), **shop)
    lab.out("client", "remove", "shop")
    until(lambda: lab.keys() == [], 60, "the lease of a removed client expires")


def full_store(lab):
    """A full store refuses new leases, but existing ones are renewed and end."""
    lab.start("--keys", 2000)
    kept, revoked, abandoned = leases = [lab.out("lease", "grant", "5s") for _ in range(3)]
    keepers = [lab.background("lease", "keep-alive", lease) for lease in leases]
    for lease in leases:
        lab.out("kv", "txn", "-", data="".join(f"put k{lease}/{i} 1 lease {lease}\n"
                                               for i in range(3)))
    holder = lab.started("lock", "job", "--ttl", "5s")
    waiter = lab.background("lock", "job", "--ttl", "5s", "--", "true")
    lab.await_requests(2)

    def fill(prefix):
        full = lab.ctl("kv", "import", "-", data="".join(f"{prefix}{i}\tv\n" for i in range(3000)))
        expect("NO_SPACE" in full.err, f"the store is not full: {full}")

    fill("a")
    lab.error("CAIRN-0404", 1, "lease", "grant", "5s")
    lab.error("CAIRN-0404", 1, "lock", "another", "--", "true")
    keepers[2].kill()
    until(lambda: not lab.keys("k" + abandoned), 60, "a lease expires in a full store")
    fill("b")
    lab.out("lease", "revoke", revoked, "--timeout", "60s")
    expect(keepers[1].wait(60) == 3, "keep-alive ends with its lease")
    fill("c")
    expect(holder.poll() is None, "the holder has lost its lock")
    holder.terminate()
    expect(waiter.wait(60) == 0, "the lock is handed over in a full store")
    expect(lab.keys("k") == [f"k{kept}/{i}" for i in range(3)], "the renewed lease's keys")


def many_keys(lab):
    """A lease takes 1,024 keys, and a snapshot sees either all or none of them."""
    def existing():
        script = "".join(f"get k{i}\n" for i in range(1024))
        count = lab.out("kv", "txn", "-", "--timeout", "60s", data=script).count("\t")
        expect(count in (0, 1024), f"{count} keys of the lease exist")
        return count

    lab.start()
    lease = lab.out("lease", "grant", "3s")
    keeper = lab.background("lease", "keep-alive", lease)
    lab.out("kv", "txn", "-", "--timeout", "60s",
            data="".join(f"put k{i} v lease {lease}\n" for i in range(1024)))
    lab.error("CAIRN-0406", 2, "kv", "put", "extra", 1, "--lease", lease)
    expect(existing() == 1024, "the keys are missing")
    keeper.kill()
    until(lambda: existing() == 0, 60, "the lease expires")


PARTS = (commands, signals, descendants, daemons, minimum_hold, processes, terminal, outage,
         quiet_renewals, backup, live_restore, gateway, permissions, limited_credentials,
         full_store, many_keys)


def test(build, args):
    for part in [globals()[name] for name in args] or PARTS:
        with LeaseLab(build) as lab:
            part(lab)
            note(f"{part.__name__}: passed")


main(test)
