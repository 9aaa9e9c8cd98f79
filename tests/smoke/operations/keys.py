#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""keys.py BUILD_DIR [PART...]: an SSH key whose forced command is `cairnctl remote` opens cairnctl
and nothing else: viewers look, operators change things and are on record, others do not come in."""
import contextlib
import json
import os
import shutil
import struct
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import expect, main, note, until
from operators import play
from remote import Remote, play_parts

VIEWER, OPERATOR = (f"cairnctl remote --role {role} --name {name}"
                    for role, name in (("viewer", "vera"), ("operator", "otto@laptop")))
# A new command belongs into one of the three, or is not for other machines.
LOOK = {"lease show", "lease list", "locks", "elect show", "log list", "log info", "log tail",
        "hosted list", "hosted status",
        "cluster info", "node list", "leader show", "events", "status", "health", "latency",
        "top", "trace", "metrics", "support", "api", "nic status",
        "nic list", "system status", "version", "kv get", "kv list", "kv count", "kv export",
        "kv ttl", "kv watch", "backups export", "keys status", "client list", "cluster verify",
        "config get", "backups status"}
CHANGE = {"lease grant", "lease renew", "lease keep-alive", "lease revoke",
          "log append", "log trim", "log repair", "log delete",
          "hosted create", "hosted set", "hosted handover", "hosted snapshot", "hosted delete",
          "bench gateway", "bench load", "bench run", "bench sweep",
          "cluster restart", "cluster resume", "node lock",
          "config set", "config unset", "config apply", "node configure",
          "cluster copies", "cluster open", "node register", "node promote", "node drain",
          "node undrain", "node remove", "node locate", "node start",
          "node stop", "node restart", "leader transfer", "system update", "system back",
          "system restart", "kv put", "kv del", "kv cas", "kv incr", "kv expire",
          "kv persist", "kv txn", "kv import", "backups restore", "redis", "keys install",
          "keys set", "keys rotate", "keys retire", "keys export", "client add", "client grant",
          "client revoke", "client rotate", "client retire", "client remove", "provision",
          "app create", "record-deletion", "system recovery-key", "system rotate-recovery-key"}
HERE = {"hosted export", "bench report",
        "lock", "elect campaign",
        "lab up", "lab down", "lab status", "lab kill", "lab start", "lab add", "lab fault",
        "lab partition", "cluster init", "remote", "help", "keys new", "cluster create",
        "node add", "node replace", "node wipe", "nic bind", "kv endpoints",
        "cluster device", "cluster size",
        "node address", "cluster tls", "cluster upgrade", "cluster destroy", "context list",
        "context use", "context set", "context export", "context import", "context delete",
        "backups schedule", "backups take", "backups stop", "backups run",
        "backups list", "backups verify"}


class Answer:
    def __init__(self):
        self.out, self.err, self.code, self.opened = b"", b"", None, []


def raw(lab, forced, *words, asked="cairnctl remote"):
    """What a key opens to somebody who speaks the protocol without cairnctl on this side."""
    env = dict(lab.env, SSH_ORIGINAL_COMMAND=asked, PATH=lab.path("bin") + ":" + os.environ["PATH"])
    child = subprocess.Popen(["bash", "-c", forced], env=env, stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    answer = Answer()
    if child.stdout.readline().startswith(b"cairn-remote/1 "):
        data = b"".join(str(w).encode() + b"\0" for w in words)
        child.stdin.write(struct.pack("<BBHI", 1, 0, 0, len(data)) + data +
                          struct.pack("<BBHIII", 2, 0, 0, 8, 0, 80))
        child.stdin.flush()
        while len(head := child.stdout.read(8)) == 8:
            kind, channel, _, size = struct.unpack("<BBHI", head)
            data = child.stdout.read(size)
            if kind == 5:
                answer.out += data if channel == 1 else b""
                answer.err += data if channel == 2 else b""
            elif kind == 7:
                answer.opened.append(data.decode())
                child.stdin.write(struct.pack("<BBHIII", 3, 0, 0, 8, 13, 0))
                child.stdin.flush()
            elif kind == 10:
                answer.code = struct.unpack("<II", data)[0]
                break
    child.stdin.close()
    answer.err += child.stderr.read()
    code = child.wait(30)
    answer.code = code if answer.code is None else answer.code
    return answer


def refused(answer, error, code):
    expect(answer.code == code and error.encode() in answer.err and not answer.out,
           f"wanted {error}, exit {code}: {vars(answer)}")


def table(lab):
    """Every command says what it does, and that is true."""
    commands = json.loads(lab.ctl("--dump-commands", code=0).out)["commands"]
    played = play(lab)
    for c in commands:
        path, effect = c["path"], c["effect"]
        wanted = {"looks": LOOK, "changes": CHANGE, "here": HERE}
        expect(path in wanted.get(effect, ()), f"'{path}' is for whom? The table says {effect}")
        words = c["path"].split() + ["node1", "10.77.0.9"][:c["argument_min"]]
        if effect == "here":
            answer = raw(lab, OPERATOR, *words)
            refused(answer, "CAIRN-0904", 2)
            expect(b"with --host" not in answer.err, "a context may have selected the machine")
        elif effect == "changes":
            refused(raw(lab, VIEWER, *words), "CAIRN-0905", 4)
        elif path == "system status":
            answer = raw(lab, VIEWER, *words)
            refused(answer, "CAIRN-0909", 2)  # this is no appliance
            expect(b"cairnctl status" in answer.err, "the hint names the node's status command")
        elif path == "backups export":
            expect(raw(lab, VIEWER, "backups", "export", "-").out.startswith(b"CAIRNBAK"),
                   "a viewer may copy")
            refused(raw(lab, VIEWER, *path.split(), "/tmp/x"), "CAIRN-0904", 2)
        elif path == "support":
            expect(b"======== " in raw(lab, VIEWER, path, "-").out, "a viewer may pack it")
            refused(raw(lab, VIEWER, path, "/tmp/x"), "CAIRN-0904", 2)
        elif path in ("keys status", "client list"):
            refused(raw(lab, VIEWER, *words, "--file", lab.path("keys")), "CAIRN-0905", 4)
        elif path.startswith(("lease ", "locks", "elect ", "log ", "hosted ")):  # no node responds
            briefly = ["--timeout", "1ms"] * any(o["name"] == "timeout" for o in c["options"])
            expect(b"CAIRN-090" not in raw(lab, VIEWER, *words, *briefly).err, path)
        elif path == "backups status":
            expect(b"CAIRN-0943" in raw(lab, VIEWER, *words).err, "a viewer sees no schedule")
        elif path == "api":
            expect(raw(lab, VIEWER, path, "/v1/status").code == 0, "a viewer may ask the daemon")
        elif not path.startswith(("kv", "cluster verify")):  # these need real nodes: on_record
            expect(raw(lab, VIEWER, *words).code == 0, f"a viewer may ask for {path}")
    expect(played.posts == [], f"a viewer has changed something: {played.posts}")
    raw(lab, OPERATOR, "node", "remove", "--yes", "--no-wait", "node1")
    expect(played.posts[0] == {"by": "otto@laptop", "text": "node remove node1 --yes --no-wait"}
           and played.posts[1]["verb"] == "remove", f"on record before it is done: {played.posts}")
    for played.kept in False, True:  # a power cut leaves no change that nobody has made
        played.posts.clear()
        answer = raw(lab, OPERATOR, "node", "remove", "--yes", "--no-wait", "node1")
        if not played.kept:
            refused(answer, "CAIRN-0908", 6)
        expect(["verb" in post for post in played.posts] == [False, True][:1 + played.kept],
               f"the record is kept: {played.kept}, and then {played.posts}")
    played.close()
    refused(raw(lab, OPERATOR, "node", "remove", "--yes", "node1"), "CAIRN-0908", 6)
    refused(raw(lab, OPERATOR, "provision", "keys"), "CAIRN-0908", 6)
    refused(raw(lab, OPERATOR, "provision"), "CAIRN-0920", 2)
    del lab.env["CAIRN_SOCKET"]


def nothing_else(lab):
    """No file, socket, program or other machine is reached from there."""
    for option in (("--socket", "/run/x"), ("--dir", "/etc"), ("--endpoints", "127.0.0.1:1")):
        refused(raw(lab, OPERATOR, "kv" if option[0] == "--endpoints" else "status",
                    *(["get", "x"] if option[0] == "--endpoints" else []), *option),
                "CAIRN-0905", 4)
    refused(raw(lab, OPERATOR, "status", "--host", "other"), "CAIRN-0905", 4)
    refused(raw(lab, OPERATOR, "kv", "put", "a", "b", "--record", "/tmp/x"), "CAIRN-0904", 2)
    for words in (("kv", "import", "/etc/passwd"), ("kv", "export", "--keys", "/etc/passwd")):
        answer = raw(lab, OPERATOR, *words)
        expect(answer.opened == ["/etc/passwd"] and b"root" not in answer.out + answer.err,
               f"files are the caller's: {vars(answer)}")
    for asked in ("", "cat /etc/passwd", "cairnctl remote; id", "/usr/lib/openssh/sftp-server"):
        refused(raw(lab, VIEWER, asked=asked), "CAIRN-0906", 4)
    for forced in ("cairnctl remote --role boss --name x", "cairnctl remote --role viewer",
                   "cairnctl remote --name x", "cairnctl remote --role viewer --name 'a b'"):
        refused(raw(lab, forced, "status"), "CAIRN-0706", 2)


def on_record(lab):
    env = {"CAIRN_TEST_FORCED": OPERATOR}
    lab.there("kv", "put", "a key", "a secret", code=0, env=env)
    lab.there("kv", "cas", "a key", "new", "--value-is", "a secret", code=0, env=env)
    events = [e for e in lab.there("events", "-o", "json", env=env).json()["events"]
              if e["event"] == "operator"]
    expect([e["text"] for e in events[-2:]] == ["otto@laptop: kv put a key ...",
                                                "otto@laptop: kv cas a key ... --value-is"], events)
    lab.there("redis", "--password-file", "-", "acl", "setuser", "u", "on", data="hunter2\n",
              code=0, env=env)
    lab.there("redis", "auth", "u", "hunter2", code=0, env=env)
    lab.there("redis", "AUTH", "hunter2", code=1, env=env)
    for words in ["auth hunter2"], ["acl", "setuser u >hunter2"]:
        lab.there("redis", *words, code=1, env=env)
    events = lab.there("events", env=env).out
    expect("redis AUTH ..." in events and "hunter2" not in events, events)
    add = "--host", "there", "client", "add", "app", "--read", "app/"
    lab.error("CAIRN-0904", 2, *add, "--out", lab.path("far.key"), env=env)
    expect(not os.path.exists(lab.path("far.key")), "an operator cannot create a file")
    expect("credential app" in lab.ctl(*add, "--out", "-", code=0, env=env).out, "a credential")
    lab.there("client", "remove", "app", code=0, env=env)
    env["CAIRN_TEST_FORCED"] = VIEWER
    lab.error("CAIRN-0905", 4, "--host", "there", "kv", "put", "a key", "x", env=env)
    expect(lab.there("kv", "get", "a key", code=0, env=env).out == "new\n", "a viewer reads")
    expect(lab.there("redis", "GET", "a key", code=0, env=env).out == "new\n", "a Redis read")
    for words in ("getdel", "a key"), ("acl", "list"), ("config", "set", "maxmemory", 1):
        lab.error("CAIRN-0905", 4, "--host", "there", "redis", *words, env=env)
    lab.there("cluster", "verify", code=0, env=env)


def everywhere(lab):
    """One cairnd alone tells what all nodes hold."""
    lab.there("kv", "put", "one", "1", code=0)
    for socket in lab.description()["control"]:
        end = time.monotonic() + 10
        while True:
            rows = [line.split("\t") for line in
                    lab.ctl("status", "-H", "--socket", socket, code=0).out.splitlines()]
            if all(row[10] not in ("-", "0") and row[11] == "OK" and row[12].endswith("s")
                   for row in rows):
                break
            expect(time.monotonic() < end, f"KEYS, SPACE and UP of all: {rows}")


def of_the_node(lab):
    """Where there is no lab, kv finds the nodes by the cairnd of the machine."""
    lab.ctl("kv", "put", "found", "here", code=0)
    played = play(lab)
    port = int(lab.description()["gateway"][0].rpartition(":")[2])
    played.members = [dict(played.members[0], address="127.0.0.1")]
    played.more = {"node": {"id": 0, "name": "node0", "port": port}}
    out = lab.ctl("kv", "get", "found", env={"CAIRN_LAB_DIR": lab.path("none")}, code=0).out
    expect(out == "here\n", out)
    played.close()
    del lab.env["CAIRN_SOCKET"]


SSHD = """
mount -t tmpfs tmpfs /run && mkdir -m 755 /run/sshd && mount --bind {dir}/passwd /etc/passwd &&
exec {sshd} -i -e -f {dir}/sshd_config 2>> {dir}/sshd.log
"""


def shared_connections(lab, home, ssh):
    """--hosts logs in once per host and leaves nothing behind, unless the user shares already."""
    logins = Path(home, "logins")
    start = Path(home, "start")
    start.write_text(f"echo $$ >> {logins}\n{start.read_text()}")
    hosts = "--hosts", "root@a,root@b"

    def count_logins(ssh_command):
        logins.write_text("")
        lab.ctl("top", "--count", 2, *hosts, code=0, env={"CAIRN_SSH": ssh_command})
        return len(logins.read_text().split())

    def connected():
        states = (Path("/proc", pid, "cmdline") for pid in logins.read_text().split())
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return any(state.exists() and state.read_bytes() for state in states)
        return True

    expect(count_logins(ssh) == 2, "one login per host")
    until(lambda: not connected(), 10, "the connections close with the command")
    expect(count_logins(f"env {ssh}") > 2, "another command gets no options")
    expect(count_logins(f"{ssh} -o ControlPath={home}/mine") > 2, "the user's setup is kept")

    logins.write_text("")
    with subprocess.Popen([lab.ctl_path, "top", "--count", "1000", *hosts],
                          stdout=subprocess.PIPE, env=dict(lab.env, CAIRN_SSH=ssh)) as top:
        top.stdout.readline()
        expect(connected(), "top keeps its connections")
        top.kill()
    until(lambda: not connected(), 10, "the connections close after a signal")


def real(lab):
    """The same through OpenSSH: no port is opened, ssh talks to sshd through a pipe."""
    sshd = shutil.which("sshd", path=os.environ["PATH"] + ":/usr/sbin:/sbin")
    if not sshd or os.geteuid() != 0 or subprocess.run(["unshare", "-m", "true"]).returncode:
        note("real: left out, it needs root and openssh-server")
        return
    home = lab.path("keys")
    os.mkdir(home, 0o700)
    for name in ("host", "vera", "otto", "foreign"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{home}/{name}"],
                       check=True)
    with open(f"{home}/passwd", "w") as f:
        f.write(f"root:x:0:0::{home}:/bin/sh\nsshd:x:100:65534::/run/sshd:/usr/sbin/nologin\n")
    with open(f"{home}/allowed", "w") as f:
        for name, role in (("vera", VIEWER), ("otto", OPERATOR)):
            role = (f"CAIRN_LAB_DIR={lab.dir} CAIRN_SOCKET={lab.socket(0)[1]} "
                    f"{lab.path('bin')}/{role}")
            with open(f"{home}/{name}.pub") as key:
                f.write(f'restrict,command="{role}" {key.read()}')
    with open(f"{home}/sshd_config", "w") as f:
        f.write(f"HostKey {home}/host\nAuthorizedKeysFile {home}/allowed\nStrictModes no\n"
                "PermitRootLogin yes\nPasswordAuthentication no\nUsePAM no\n"
                "KbdInteractiveAuthentication no\nSubsystem sftp internal-sftp\n")
    with open(f"{home}/start", "w") as f:
        f.write(SSHD.format(dir=home, sshd=sshd))
    options = ["-F", "none", "-o", f"ProxyCommand=unshare -m sh {home}/start", "-o",
               "StrictHostKeyChecking=no", "-o", f"UserKnownHostsFile={home}/known", "-o",
               "IdentitiesOnly=yes", "-o", "BatchMode=yes", "-o", "LogLevel=ERROR"]

    def ssh(key):
        quoted = " ".join(f"'{o}'" for o in options)
        return {"CAIRN_SSH": f"ssh {quoted} -i {home}/{key}"}

    word = "$(touch hacked); `id` 'x\" \n"
    lab.ctl("--host", "root@node", "kv", "put", "real", word, code=0, env=ssh("otto"))
    expect(lab.ctl("--host", "root@node", "kv", "get", "--raw", "real", code=0,
                   env=ssh("vera")).out == word, "bytes through OpenSSH")
    lab.error("CAIRN-0905", 4, "--host", "root@node", "kv", "del", "real", env=ssh("vera"))
    lab.error("CAIRN-0902", 6, "--host", "root@node", "status", env=ssh("foreign"))
    data = "".join(f"real/{i}\t{i:0600}\n" for i in range(3000))
    lab.ctl("--host", "root@node", "kv", "import", "-", data=data, code=0, env=ssh("otto"))
    expect(lab.ctl("kv", "export", "--keys", "-", data=data, code=0).out == data, "an import")
    shared_connections(lab, home, ssh("vera")["CAIRN_SSH"])
    for asked in (["-t", "id"], ["-s", "sftp"]):
        done = subprocess.run(["ssh", *options, "-i", f"{home}/otto", "root@node", *asked],
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=30,
                              check=False)
        expect(done.returncode == 4 and not done.stdout and
               (b"CAIRN-0906" in done.stderr or "sftp" in asked),  # whose errors nobody sees
               f"{asked}: {done}")


def test(build, args):
    with Remote(build) as lab:
        lab.up("--nodes", "2")
        lab.serving()
        play_parts(lab, args, (table, nothing_else, on_record, everywhere, of_the_node, real))


if __name__ == "__main__":
    sys.exit(main(test))
