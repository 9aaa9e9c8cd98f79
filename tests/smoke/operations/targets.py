#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""targets.py BUILD_DIR: checks for every command of cairnctl's table which cluster it addresses.
A new command counts as destructive unless it is listed here. Needs root, for a private default lab
and a private local node."""
import contextlib
import json
import os
import pty
import re
import select
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

# These concern one machine, or take their cluster as an argument.
NO_TARGET = ("lab ", "context ", "system ", "cluster create", "cluster destroy", "cluster init",
             "cluster size", "keys new", "nic list", "nic bind", "backups run", "provision",
             "remote", "version")
HARMLESS = {"lock", "elect campaign", "lease grant", "lease renew", "lease keep-alive",
            "keys export", "kv endpoints", "hosted export", "backups list", "backups verify"}
SAMPLES = {"N": "1", "ADDRESS": "10.77.0.9", "TTL": "5s", "ID": "1", "PATH": "/v1/status",
           "TO": "-", "FILE": "-", "HOST": "spare", "SETTING": "cpu.idle", "JSON": "{}",
           "SETTING=VALUE": "cpu.idle=wait", "NODE": "node0"}
DEFAULT_LAB = Path("/var/tmp/cairn-lab-0")
LOCAL_SOCKET = Path("/run/cairn/node/cairnd.sock")
# Stands in for ssh. The host NAME is the lab, the FIFO or the error message in $HOSTS/NAME.
SSH = """#!/bin/sh
[ ! -d "$HOSTS/$3" ] || exec env -i PATH="$PATH" CAIRN_LAB_DIR="$HOSTS/$3" $4
[ ! -p "$HOSTS/$3" ] || echo > "$HOSTS/$3"
[ ! -f "$HOSTS/$3" ] || cat "$HOSTS/$3" >&2
exit 255
"""


class Desk(Lab):
    """An administrator's machine, which has no cluster to begin with."""

    def __init__(self, build):
        super().__init__(build)
        self.env = {name: value for name, value in self.env.items() if "CAIRN_" not in name}
        self.env.update(HOSTS=self.tmp, CAIRN_SSH=f"sh {self.path('ssh')}", HOME=self.tmp,
                        CAIRN_CONFIG_DIR=self.tmp, PATH=f"{self.bin}:{os.environ['PATH']}")
        Path(self.path("ssh")).write_text(SSH)
        self.table = self.ctl("--dump-commands", code=0).json()["commands"]
        self.commands = [c for c in self.table if not c["path"].startswith((*NO_TARGET, "help"))]

    def recorded(self, args):
        return list(map(str, args))

    @contextlib.contextmanager
    def cluster(self, directory, *options):
        self.up("--dir", directory, "--nodes", 1, "--keys", 2000, "--wal-bytes", "16MiB", *options)
        try:
            yield json.loads(Path(directory, "lab.json").read_text())
        finally:
            self.ctl("lab", "down", "--dir", directory)

    @contextlib.contextmanager
    def running(self, words, env):
        with subprocess.Popen([self.ctl_path, *words], env=dict(self.env, **env), cwd=self.tmp,
                              stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, text=True,
                              stderr=subprocess.PIPE, start_new_session=True) as child:
            try:
                yield child
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(child.pid, signal.SIGKILL)


class Decoy:
    """Has the addresses of a cluster, and only notices that one of them is contacted."""

    def __init__(self, desk, name, cluster):
        self.name, self.control, self.cluster = name, desk.path(name + ".run/node0"), cluster
        os.makedirs(self.control)
        self.udp, self.unix = socket.socket(type=socket.SOCK_DGRAM), socket.socket(socket.AF_UNIX)
        self.udp.bind(("127.0.0.1", 0))
        self.unix.bind(self.control + "/cairnd.sock")
        self.unix.listen()
        os.mkfifo(desk.path(name))
        self.ssh = os.open(desk.path(name), os.O_RDWR)
        self.endpoint = f"127.0.0.1:{self.udp.getsockname()[1]}"
        self.variables = {"CAIRN_HOST": name, "CAIRN_ENDPOINTS": "gw:" + self.endpoint,
                          "CAIRN_SOCKET": self.unix.getsockname()}
        Path(desk.path(name + ".json")).write_text(json.dumps({  # as release 0.4.0 saves it
            "schema": "cairn.context/1", "cluster": cluster, "endpoints": "gw:" + self.endpoint,
            "direct": True, "nodes": [{"node": 0, "name": "node0", "host": name}]}))

    def become_default_lab(self, model):
        DEFAULT_LAB.mkdir(exist_ok=True)
        (DEFAULT_LAB / "lab.json").write_text(json.dumps(dict(
            model, cluster=self.cluster, dir=str(DEFAULT_LAB), run=os.path.dirname(self.control),
            gateway=[self.endpoint], gateway_ports=[self.udp.getsockname()[1]],
            control=[self.unix.getsockname()])))

    def was_contacted(self, seconds=0):
        contacted = False
        while ready := select.select([self.udp.fileno(), self.ssh, self.unix], [], [], seconds)[0]:
            contacted, seconds = True, 0
            if ready[0] is self.unix:
                self.unix.accept()[0].close()
            else:
                os.read(ready[0], 65536)
        return contacted


def accepts(command, option):
    return any(o["name"] == option for o in command["options"])


def words_of(command):
    names = [re.match(r"\[?([\w=]*)", word)[1] for word in command["arguments"].split()]
    return [*command["path"].split(), *["--yes"] * accepts(command, "yes"),
            *(SAMPLES.get(name, "sample") for name in names[:command["argument_min"]])]


def check_help(desk):
    overview = desk.ctl("help", code=0).out
    expect(len(overview.splitlines()) <= 40, overview)
    listed = set(", ".join(re.findall(r"(?m)^  (\S.*?)  ", overview)).split(", "))
    visible = {c["path"].split()[0] for c in desk.table if not c["hidden"]} - {"help"}
    expect(listed == visible, f"the overview and the table differ in {listed ^ visible}")
    groups = {c["path"].split()[0] for c in desk.table if " " in c["path"]}
    for text in overview, *(desk.ctl("help", group, code=0).out for group in groups):
        expect(max(map(len, text.splitlines())) <= 80, f"wider than 80 columns: {text}")


def check_no_target(desk):
    """A command never ignores --context."""
    for command in desk.table:
        if command["path"].startswith(NO_TARGET):
            desk.error("does not use --context", 2, *words_of(command), "--context", "lab")


def check_ambiguous(desk, first, second, **env):
    for command in desk.commands:
        harmless = command["effect"] == "looks" or command["path"] in HARMLESS
        with desk.running(words_of(command), env) as child:
            line = child.stderr.readline()
            expect(first in line and second in line and (
                line.startswith("warning: using ") if harmless
                else "CAIRN-0530" in line and child.wait() == 2), f"{command['path']}: {line}")
    note(f"passed: {len(desk.commands)} commands with {first} and {second}")


def check_only(desk, wanted, other, options, env):
    """A few commands reject the sample arguments before they contact any cluster."""
    commands = [c for c in desk.commands if "--dir" not in options or accepts(c, "dir")]
    reached = 0
    for command in commands:
        with desk.running([*words_of(command), *options], env) as child:
            contacted, end = False, time.monotonic() + 30
            while not contacted and child.poll() is None:
                expect(time.monotonic() < end, f"{command['path']} {options} contacts no cluster")
                contacted = wanted.was_contacted(0.01)
                expect(not other.was_contacted(), f"{command['path']} {options}: wrong cluster")
            child.kill()
            os.set_blocking(child.stderr.fileno(), False)
            errors = child.stderr.buffer.read() or b""
        reached += wanted.was_contacted() or contacted
        expect(not other.was_contacted() and not re.search(b"CAIRN-053|warning: using", errors),
               f"{command['path']} {options}: {errors}")
    note(f"{reached} of {len(commands)} commands contacted the cluster of {options or list(env)}")
    expect(reached > 0.7 * len(commands), "too few commands got as far as their cluster")


def check_explicit(desk, model):
    wanted, other = Decoy(desk, "wanted", "a1"), Decoy(desk, "other", "b2")
    desk.ctl("context", "use", "wanted", code=0)
    check_only(desk, wanted, other, [], {"CAIRN_ENDPOINTS": "gw:" + wanted.endpoint})
    desk.ctl("context", "use", "other", code=0)
    other.become_default_lab(model)
    LOCAL_SOCKET.symlink_to(other.unix.getsockname())
    check_only(desk, wanted, other, ["--context", "wanted"],
               dict(other.variables, CAIRN_CONTEXT="other"))
    check_only(desk, wanted, other, [], dict(other.variables, CAIRN_CONTEXT="wanted"))
    check_only(desk, wanted, other, ["--host", "wanted"], other.variables)
    wanted.become_default_lab(model)
    check_only(desk, wanted, other, ["--context", "lab"], other.variables)
    check_only(desk, wanted, other, ["--dir", str(DEFAULT_LAB)],
               dict(other.variables, CAIRN_HOST="", CAIRN_CONTEXT="other"))
    (DEFAULT_LAB / "lab.json").unlink()
    desk.error("CAIRN-0504", 3, "kv", "del", "key", "--dir", DEFAULT_LAB)
    LOCAL_SOCKET.unlink()


def check_overridden(desk, text, **env):
    expect(text in desk.error("CAIRN-0531", 5, "context", "use", "staging", env=env).err, text)


def on_terminal(desk, typed, *words):
    master, slave = pty.openpty()
    os.write(master, typed)
    code = desk.spawn(*words, stdin=slave, stdout=slave, stderr=slave).wait(60)
    shown = os.read(master, 65536).decode()
    os.close(slave)
    os.close(master)
    return code, shown


def check_two_clusters(desk, production):
    endpoints, control = "gw:" + production["gateway"][0], production["control"][0]
    desk.ctl("context", "use", "staging", code=0)
    check_ambiguous(desk, "CAIRN_ENDPOINTS", "'staging'", CAIRN_ENDPOINTS=endpoints)
    check_ambiguous(desk, "CAIRN_SOCKET", "CAIRN_LAB_DIR", CAIRN_SOCKET=control,
                    CAIRN_LAB_DIR=desk.path("staging"))
    for name, value in (("ENDPOINTS", endpoints), ("SOCKET", control), ("HOST", "production"),
                        ("LAB_DIR", production["dir"]), ("CONTEXT", "production")):
        env = {"CAIRN_" + name: value}
        check_overridden(desk, "CAIRN_" + name, **env)
        desk.ctl("context", "use", "production", env=env, code=0)
        change = ("node", "start") if name == "SOCKET" else ("kv", "put", "same", name)
        expect("warning" not in desk.ctl(*change, env=env, code=0).err, "there is one cluster")
    desk.error("CAIRN-0531", 5, "lab", "up", env={"CAIRN_CONTEXT": "production"})
    Path(desk.path("candidate")).write_text("staging\n")  # as cluster create --from-backup does
    check_ambiguous(desk, "'production'", "'staging'")
    desk.ctl("context", "use", "staging", code=0)
    desk.ctl("kv", "put", "key", "staging", code=0)
    desk.error("target: the context 'staging'", 2, "kv", "del", "--prefix", "k", data="")
    code, shown = on_terminal(desk, b"no\n", "kv", "del", "--prefix", "k")
    expect(code == 2 and re.search(r"(?s)'staging'.*type yes", shown), shown)
    LOCAL_SOCKET.symlink_to(control)
    check_ambiguous(desk, "this machine's node", "'staging'")
    check_overridden(desk, "this machine's node")
    LOCAL_SOCKET.unlink()


def check_rehearsal(desk, production):
    """A lab for a backup has the cluster ID of production, and is still another cluster."""
    env = {"CAIRN_ENDPOINTS": "gw:" + production["gateway"][0]}
    desk.ctl("context", "use", "production", code=0)
    desk.ctl("backups", "export", desk.path("monday"), env=env, code=0)
    desk.ctl("lab", "kill", "all", "--dir", production["dir"], code=0)  # frees its listeners
    with desk.cluster(DEFAULT_LAB, "--for-backup", desk.path("monday")):
        check_ambiguous(desk, "the lab in", "'production'")
        check_overridden(desk, "the lab in")
        desk.error("CAIRN-0530", 2, "backups", "take", desk.tmp, "--keep", 1)
        desk.error("CAIRN-0530", 6, "backups", "restore", desk.path("monday"), env=env)
        desk.ctl("backups", "restore", desk.path("monday"), "--context", "lab", env=env, code=0)
        for typed, code, found in (b"no\n", 2, 0), (b"yes\n", 0, 3):
            expect(on_terminal(desk, typed, "kv", "del", "key")[0] == code, f"typed {typed}")
            desk.ctl("kv", "get", "key", code=found)
    desk.ctl("lab", "start", "--dir", production["dir"], code=0)
    until(lambda: desk.ctl("kv", "get", "key").out == "production\n", 30, "production is intact")


def check_job_environment(desk):
    """A job keeps its own variables, and gets none that the choice of the cluster needed."""
    own = {"CAIRN_ENDPOINTS": "gw:127.0.0.1:9", "CAIRN_KEY": desk.path("job.key")}
    printed = desk.ctl("lock", "--context", "lab", "nightly", "--", "env", code=0,
                       env=own | {"CAIRN_LAB_DIR": desk.path("production")})
    seen = dict(line.split("=", 1) for line in printed.out.splitlines() if "=" in line)
    expect(own.items() <= seen.items() and "CAIRN_HOST" not in seen, seen)


def check_ssh_errors(desk):
    for printed, reported in (
            ("@@@@\nREMOTE HOST IDENTIFICATION HAS CHANGED!\nHost key verification failed.",
             "host key has changed"),
            ("Host key verification failed.", "host key is not trusted"),
            ("A banner\n" * 900 + "a@b: Permission denied (publickey).", "login was refused"),
            ("ssh: connect to host b port 22: Connection refused", "connect: Connection refused")):
        Path(desk.path("broken")).write_text(printed + "\r\n")
        for words in "status --host", "status --hosts", "health --hosts", "context set new":
            errors = desk.error(reported, 6, *words.split(), "broken").err
            expect("cairnd" not in errors and "running" not in errors, errors)


def check_import(desk):
    """A node ID that is not a number must not be read as 0."""
    text = json.dumps({"schema": "cairn.context/1", "name": "edited", "cluster": "a1",
                       "nodes": [{"node": "1", "name": "node1", "host": "edited"}]})
    desk.error("is not a context", 2, "context", "import", "-", data=text)


def test(build, _args):
    for directory in filter(os.path.isdir, ("/run", "/var/tmp", "/etc/cairn")):
        subprocess.run(["mount", "-t", "tmpfs", "none", directory], check=True)
    LOCAL_SOCKET.parent.mkdir(parents=True)
    with Desk(build) as desk:
        check_no_target(desk)
        check_ssh_errors(desk)
        check_import(desk)
        with desk.cluster(desk.path("production")) as production:
            desk.ctl("context", "set", "production", "production", code=0)
            desk.ctl("kv", "put", "key", "production", code=0)
            check_job_environment(desk)
            with desk.cluster(desk.path("staging")):
                desk.ctl("context", "set", "staging", "staging", code=0)
                check_two_clusters(desk, production)
            check_rehearsal(desk, production)
        check_explicit(desk, production)
        check_help(desk)


if sys.argv[-1] != "--inside":
    os.execvp("unshare", ["unshare", "--mount", sys.executable, *sys.argv, "--inside"])
main(test)
