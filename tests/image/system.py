#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""system.py BUILD_DIR: the two systems of an appliance, as operators change them by `cairnctl
system`: the image's own scripts and units, under systemd, on a boot partition of 24 MiB. Needs
root."""
import hashlib
import json
import os
import platform
import shutil
import signal
import socket
import stat
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import Failed, Result, expect, note, until
from harness.upgrade.machine import Machine, Network, run
from harness.smoke.operations.operators import Played, member

SYSTEMS = "/boot/EFI/Linux"
PROCESSORS = {"x86_64": 0x8664, "aarch64": 0xaa64}
# As sshd does it for a key of the file "operators" or "viewers".
SSH = """#!/bin/sh
exec nsenter -t {pid} --mount --uts --ipc --net --pid --cgroup --root --wdns=/ \\
    env PATH=/usr/bin:/bin SSH_ORIGINAL_COMMAND="cairnctl remote" \\
    setpriv --reuid=cairn --regid=cairn --init-groups \\
    cairnctl remote --role "$ROLE" --name "$NAME"
"""


def system(release, processor=None, size=1 << 20):
    """A program of the firmware, as mgmt/image/build.sh makes it."""
    processor = processor or PROCESSORS[platform.machine()]
    data = b"MZ".ljust(60, b"\0") + (128).to_bytes(4, "little")
    data = data.ljust(128, b"\0") + b"PE\0\0" + processor.to_bytes(2, "little")
    data += f"\nID=cairn\nVERSION_ID={release}\n".encode() + b"cairn.revision=0".ljust(1024)
    data = data.ljust(size, b"\x5a")
    return data + f"cairn-sha256 {hashlib.sha256(data).hexdigest()}\n".encode()


class Appliance(Machine):
    """Release 1.9.0 runs, node 0 of three."""

    def __init__(self, folder, build, network):
        super().__init__(folder, 0, network)
        self.build, self.socket = build, None
        self.cairnd = None

    def begin(self):
        self.boot()
        image = os.path.join(ROOT, "mgmt", "image", "files")
        shutil.copytree(f"{image}/usr/lib/cairn", self.path("/usr/lib/cairn"), dirs_exist_ok=True)
        for unit in ("cairn-system.socket", "cairn-system@.service"):
            shutil.copy(f"{image}/usr/lib/systemd/system/{unit}",
                        self.path("/usr/lib/systemd/system"))
        shutil.copy(f"{image}/usr/lib/sysusers.d/cairn-appliance.conf", self.path("/root"))
        shutil.copy(f"{self.build}/mgmt/cairnctl", self.path("/usr/bin/cairnctl"))
        self.do("systemd-sysusers", "/root/cairn-appliance.conf")
        self.write("/usr/share/cairn/manifest", "cairn 1.9.0 amd64\n")
        self.do("mount", "-t", "tmpfs", "-o", "size=24m", "tmpfs", "/boot")
        self.do("mkdir", "-p", SYSTEMS)
        self.holds("cairn-1.9.0.efi")
        self.do("mount", "-o", "remount,ro", "/boot")
        self.do("systemctl", "daemon-reload")
        self.do("systemctl", "start", "cairn-system.socket")
        self.start_cairnd()
        self.ssh = os.path.join(self.folder, "ssh")
        with open(self.ssh, "w") as f:
            f.write(SSH.format(pid=self.pid))
        os.chmod(self.ssh, 0o755)

    def start_cairnd(self):
        path = self.path("/run/cairn/node0/cairnd.sock")
        os.makedirs(os.path.dirname(path))
        self.cairnd = Played(path)
        os.chmod(path, 0o666)

    def write(self, name, data):
        os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
        with open(self.path(name), "wb") as f:
            f.write(data if isinstance(data, bytes) else data.encode())

    def holds(self, *names):
        """Just these systems, from now on."""
        self.do("mount", "-o", "remount,rw", "/boot")
        for name in self.names():
            os.unlink(self.path(f"{SYSTEMS}/{name}"))
        for name in names:
            self.write(f"{SYSTEMS}/{name}", name)
        self.do("mount", "-o", "remount,ro", "/boot")

    def names(self):
        return sorted(os.listdir(self.path(SYSTEMS)))

    def ctl(self, *words, role="operator", data=None, code=None):
        """From afar, with a key of otto's."""
        env = dict(os.environ, CAIRN_SSH=self.ssh, ROLE=role, NAME="otto")
        done = subprocess.run([f"{self.build}/mgmt/cairnctl", "--host", "there", *map(str, words)],
                              env=env, input=data, capture_output=True, timeout=120, check=False)
        done.stdout, done.stderr = done.stdout.decode(), done.stderr.decode()
        result = Result(words, done)
        expect(code is None or result.code == code, f"wanted exit {code}: {result}")
        return result

    def refused(self, error, code, text, *words, **more):
        """Nothing has changed then, and there is a cure."""
        before = self.names()
        result = self.ctl(*words, **more)
        expect(result.code == code and error in result.err and text in result.err and
               "fix: " in result.err, f"wanted {error}, exit {code}, {text!r}: {result}")
        expect(self.names() == before, f"{words}: {before} became {self.names()}")

    def file(self, name, data):
        path = os.path.join(self.folder, name)
        with open(path, "wb") as f:
            f.write(data)
        return path

    def request(self, line):
        """Somebody who speaks to the socket without cairnctl."""
        peer = socket.socket(socket.AF_UNIX)
        peer.settimeout(60)
        peer.connect(self.path("/run/cairn-system.sock"))
        peer.sendall(line)
        return peer


def answer(peer):
    text = b""
    peer.shutdown(socket.SHUT_WR)
    try:
        while part := peer.recv(4096):
            text += part
    except ConnectionResetError:  # it has not read all that was sent
        pass
    peer.close()
    return text.decode()


def test_update(a):
    """From a file here to the other slot there; who did it is on record, in two places."""
    rows = a.ctl("system", "status", "-o", "plain", role="viewer", code=0).out
    expect(rows == "RELEASE\tSTATE\tRUNS\tNEXT\n1.9.0\tGOOD\tyes\tyes\n", f"one system: {rows}")
    new = a.file("new.efi", system("1.10.0"))
    result = a.ctl("system", "update", new, code=0)
    expect("cairn-1.10.0 will be used at the next boot" in result.err, f"{result}")
    expect(a.names() == ["cairn-1.10.0+3.efi", "cairn-1.9.0.efi"], f"on trial: {a.names()}")
    with open(a.path(f"{SYSTEMS}/cairn-1.10.0+3.efi"), "rb") as f:
        expect(f.read() == system("1.10.0"), "every byte has come")
    expect(a.cairnd.posts[-1] == {"by": "otto", "text": f"system update {new}"[:127]},
           f"on record: {a.cairnd.posts}")

    def is_told():
        log = a.do("journalctl", "-o", "cat", "--no-pager")
        return 0 < log.find("otto: system update") < log.find("otto: update: exit code 0")

    until(is_told, 20, "it is in the journal, before and after")
    shown = a.ctl("system", "status", "-o", "json", code=0).json()["systems"]
    expect({(s["release"], s["state"], s["runs"], s["next"]) for s in shown} ==
           {("1.10.0", "TRIAL", False, True), ("1.9.0", "GOOD", True, False)}, f"{shown}")
    mounts = a.do("cat", "/proc/mounts")
    expect(" /boot tmpfs ro," in mounts, f"read-only again: {mounts}")
    for older in ("1.8.6", "1.8.5"):
        a.ctl("system", "update", "-", data=system(older), code=0)
        expect(a.names() == [f"cairn-{older}+3.efi", "cairn-1.9.0+0.efi"], f"older: {a.names()}")
    a.ctl("system", "update", "-", data=system("1.10.0"), code=0)
    expect(a.names() == ["cairn-1.10.0+3.efi", "cairn-1.9.0.efi"],
           f"the one that runs is back before a newer one that fails: {a.names()}")


def test_refused(a):
    """Files that are none; the system before stays until a new one is whole."""
    a.holds("cairn-1.9.0.efi", "cairn-1.8.0.efi")
    good = system("1.10.0")
    other = next(p for m, p in PROCESSORS.items() if m != platform.machine())
    for text, data in {
            "not a Cairn system image": b"", "not a Cairn": b"<html>Not found</html>" * 9999,
            "damaged or incomplete": good[:-1], "incomplete": good[:700000],
            "damaged": good[:500000] + b"!" + good[500001:],
            "another architecture": system("1.10.0", processor=other),
            "too large": system("1.10.0", size=40 << 20),
            "has no version": system("$(reboot)"),
            "is already running": system("1.9.0")}.items():
        a.refused("CAIRN-0910", 5, text, "system", "update", a.file("x.efi", data))
    a.refused("CAIRN-0421", 3, "No such file", "system", "update", a.folder + "/none.efi")
    # A whole disk of 512 MiB is not carried there first.
    with open(a.folder + "/x.img", "wb") as f:
        f.truncate(512 << 20)
    a.refused("CAIRN-0910", 5, "not a Cairn", "system", "update", a.folder + "/x.img")


def test_keys(a):
    """A viewer looks; who is not in the group does not even that; the socket takes four words."""
    a.holds("cairn-1.9.0.efi", "cairn-1.8.0.efi")
    posts = len(a.cairnd.posts)
    new = a.file("new.efi", system("1.10.0"))
    for words in (["update", new], ["back"], ["restart"], ["restart", "--force", "--yes"]):
        a.refused("CAIRN-0905", 4, "is read-only", "system", *words, role="viewer")
    expect(len(a.cairnd.posts) == posts, f"a viewer's key: {a.cairnd.posts[posts:]}")
    mode = os.stat(a.path("/run/cairn-system.sock"))
    group = a.do("getent", "group", "cairn").split(":")[2]
    expect(stat.S_IMODE(mode.st_mode) == 0o660 and mode.st_uid == 0 and
           str(mode.st_gid) == group, f"the socket is root's and the group's: {mode}")
    done = a.try_do("setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "cairnctl",
                    "system", "status")
    expect(done.returncode == 4 and "CAIRN-0909" in done.stderr, f"nobody is refused: {done}")
    before = a.names()
    for line in (b"", b"\n", b"idle x\n", b"take x\n", b"judge x\n", b"update\n", b"update a b\n",
                 b"restart $(id)\n", b"back ../x\n", b"BACK x\n", b"back x;id\n", b"back " * 99,
                 b"back x\0y z\n", b"status x\r\n", b" back x\n"):
        text = answer(a.request(line))
        expect(text.endswith("\nfailed 2\n"), f"{line} is no request: {text}")
    expect(a.names() == before, "and nothing has changed")
    expect(answer(a.request(b"status x\n")).endswith("\ndone\n"), "it goes on answering")


def test_two(a):
    """While one update comes, no other one and no restart; one that breaks off leaves nothing."""
    a.holds("cairn-1.9.0.efi", "cairn-1.8.0.efi")
    before = a.names()
    for end in (answer, lambda peer: peer.close()):
        peer = a.request(b"update anna\n" + system("1.10.0")[:200000])
        until(lambda: "new" in a.names(), 60, "the first one is being written")
        new = a.file("new.efi", system("1.11.0"))
        for words in (["update", new], ["back"], ["restart"]):
            a.refused("CAIRN-0911", 6, "in progress", "system", *words)
        a.ctl("system", "status", code=0)
        end(peer)
        until(lambda: a.names() == before, 60, "what has come is deleted")
    until(lambda: a.ctl("system", "update", new).code == 0, 60, "the next one is taken")


def test_back(a):
    """To the one before, on trial; never to one that has failed, or from one that may yet."""
    a.holds("cairn-1.9.0.efi")
    a.refused("CAIRN-0910", 5, "no other system", "system", "back")
    a.holds("cairn-1.9.0.efi", "cairn-1.8.0.efi")
    a.ctl("system", "back", code=0)
    expect(a.names() == ["cairn-1.8.0+3.efi", "cairn-1.9.0+0.efi"], f"to an older: {a.names()}")
    a.ctl("system", "back", code=0)
    expect(a.names() == ["cairn-1.8.0+0.efi", "cairn-1.9.0.efi"], f"changed his mind: {a.names()}")
    a.holds("cairn-1.9.0.efi", "cairn-1.10.0+0.efi")
    a.ctl("system", "back", code=0)
    expect(a.names() == ["cairn-1.10.0+3.efi", "cairn-1.9.0.efi"], f"to a newer: {a.names()}")
    a.holds("cairn-1.9.0.efi", "cairn-1.10.0+0-3.efi")
    expect("1.10.0\tFAILED\tno\tno\n" in a.ctl("system", "status", "-o", "plain").out, "it is told")
    a.refused("CAIRN-0910", 5, "failed its trial", "system", "back")
    a.holds("cairn-1.9.0+2-1.efi", "cairn-1.8.0.efi")
    new = a.file("new.efi", system("1.10.0"))
    for words in (["back"], ["update", new]):
        a.refused("CAIRN-0910", 5, "still on trial", "system", *words)
    a.write("/run/cairn-setup/report", "Node node0\n")
    a.write("/data/config/node.toml", "[node]\n")
    a.do("mv", "/run/cairn", "/run/silent")
    done = a.try_do("timeout", 3, "/usr/lib/cairn/system", "judge")
    expect(done.returncode == 124 and "cairn-1.9.0+2-1.efi" in a.names(), f"no node yet: {done}")
    a.do("mv", "/run/silent", "/run/cairn")
    a.cairnd.more = {"state": "STARTING"}
    done = a.try_do("timeout", 3, "/usr/lib/cairn/system", "judge")
    expect(done.returncode == 124, f"the data port is not open: {done}")
    a.cairnd.more = {}
    a.do("/usr/lib/cairn/system", "judge")
    expect(a.names() == ["cairn-1.8.0.efi", "cairn-1.9.0.efi"], f"it works: {a.names()}")
    a.ctl("system", "update", new, code=0)


def test_completed_upgrade(a):
    """A release that is older than the logged cluster version could not open the logs."""
    a.holds("cairn-1.9.0.efi", "cairn-1.8.0.20270101.efi")
    a.cairnd.more = {"cluster": {"version_logged": "1.9.0"}}
    for words in ["back"], ["update", a.file("old.efi", system("1.8.1"))]:
        a.refused("CAIRN-0910", 5, "upgrade to 1.9.0 is complete", "system", *words)
    a.cairnd.more = {"cluster": {"version_logged": "1.8.0"}}
    a.ctl("system", "back", code=0)
    a.cairnd.more = {}


CONFIG = """[node]
id = 0
data = "/root/none"
runtime = "/run/real"
[cluster]
id = "c0ffee"
[net]
device = "memif:none:0"
address = "10.77.0.1/24"
"""


def test_kept(a):
    """Who changes what is on the disk when cairnd says so, not some minutes later."""
    shutil.copy(f"{a.build}/mgmt/cairnd", a.path("/usr/bin/cairnd"))
    a.write("/root/node.toml", CONFIG)
    a.do("systemd-run", "--unit=real", "/usr/bin/cairnd", "-c", "/root/node.toml")
    a.do("sh", "-c", "until [ -S /run/real/cairnd.sock ]; do sleep 0.1; done")

    def ask(method, arguments):
        return json.loads(run("curl", "-s", "-X", method, "--unix-socket",
                              a.path("/run/real/cairnd.sock"), f"http://x/v1/audit?{arguments}",
                              capture_output=True).stdout)

    def is_kept():
        """journald marks a file that is all on the disk, until the next line comes."""
        number = ask("POST", "by=otto&text=kv")["record"]
        until(lambda: ask("GET", f"record={number}")["kept"], 20, "it is kept")
        return "State: OFFLINE" in a.do("journalctl", "--header")

    a.do("systemd-cat", "echo", "something")
    until(lambda: "State: ONLINE" in a.do("journalctl", "--header"), 20, "the journal is written")
    until(is_kept, 20, "the journal is on the disk")
    a.do("systemctl", "stop", "real")


# What others would learn of people from the journal of a machine; and what helps them.
NAMES = {
    "sshd": "Accepted publickey for cairn from 192.168.1.7 port 5 ssh2: ED25519 SHA256:c2VjcmV0",
    "tomorrow": "a program that is not known yet: alice",
    "kernel-like": "audit: type=1112 pid=7 acct=\"alice\" exe=\"/usr/sbin/sshd\" hostname=desk",
}
EVENT = 'event name=operator text="alice: {}"'
HELPS = {
    "cairnd": (EVENT.format("kv put secret ..."), EVENT.format("restore /home/alice/monday"),
               EVENT.format("backups restore /home/alice/tuesday"),
               EVENT.format("node drain node2"), "dataplane_started"),
    "setup": ("the disk X has no file node.toml; it has: alice.pub", "Node node0 of cluster",
              "The configuration from the directory /home/alice was applied."),
}


def test_bundle(a):
    """It has the log, and names nobody in it, nor anybody's keys."""
    a.holds("cairn-1.9.0.efi")
    a.refused("CAIRN-0910", 5, "no other system", "system", "back")
    lines = [(name, text) for name, text in NAMES.items()]
    lines += [(name, text) for name, texts in HELPS.items() for text in texts]
    for name, text in lines:
        a.do("systemd-cat", "-t", name, "echo", text)
    a.write("/root/bin/mount", "#!/bin/sh\n")  # a stick that is a folder
    a.write("/root/bin/umount", "#!/bin/sh\ncp -r \"$1\" /root/stick\n")
    a.do("chmod", "+x", "/root/bin/mount", "/root/bin/umount")
    a.do("journalctl", "--sync")
    a.cairnd.more = {"last": "1", "events": [
        {"time": "now", "unix_ns": "1", "event": "operator", "node": 0, "value": "0",
         "text": "alice: kv del secret"}]}
    a.do("env", "PATH=/root/bin:/usr/sbin:/usr/bin", "/usr/lib/cairn/bundle", "/dev/stick")
    a.cairnd.more = {}
    said = a.do("sh", "-c", "tar -xzOf /root/stick/*.tar.gz --wildcards '*/journal' '*/events'")
    for name in ("alice", "otto", "secret", "SHA256", "192.168.1.7", "desk"):
        at = said.find(name)
        expect(at < 0, f"it names {name}: {said[max(0, at - 200):at + 200]}")
    for part in ("somebody: kv put ...", "somebody: kv del ...", "somebody: restore ...",
                 "somebody: backups restore ...", "somebody: node drain node2",
                 "somebody: system back", "somebody: back: exit code 5", "dataplane_started",
                 "has no file node.toml", "Node node0 of cluster", "systemd[1]: "):
        expect(part in said, f"it helps: {part}: {said[-3000:]}")


def test_count(a):
    """Firmware that cannot rename files: the system on trial counts its starts itself, and after
    three the loader takes the old one. What a loader has counted is left alone."""
    def starts(name, *then):
        a.holds(name, "cairn-1.8.0.efi")
        for wanted in then:
            a.do("/usr/lib/cairn/system", "count")
            expect(a.names() == ["cairn-1.8.0.efi", wanted], f"{name}, then {wanted}: {a.names()}")

    starts("cairn-1.9.0+3.efi", "cairn-1.9.0+2.efi", "cairn-1.9.0+1.efi", "cairn-1.9.0+0-1.efi",
           "cairn-1.9.0+0-1.efi")
    rows = a.ctl("system", "status", "-o", "plain", code=0).out
    expect("1.9.0\tTRIAL\tyes\tno\n" in rows and "1.8.0\tGOOD\tno\tyes\n" in rows, f"{rows}")
    for name in ("cairn-1.9.0+2-1.efi", "cairn-1.9.0+0-3.efi", "cairn-1.9.0.efi"):
        starts(name, name)
    starts("cairn-1.9.0+0.efi", "cairn-1.9.0+0-1.efi")  # it is back, as there is no better one
    a.write("/run/cairn-setup/report", "Node node0\n")
    a.do("/usr/lib/cairn/system", "judge")
    expect(a.names() == ["cairn-1.8.0.efi", "cairn-1.9.0.efi"], f"it works: {a.names()}")
    mounts = a.do("cat", "/proc/mounts")
    expect(" /boot tmpfs ro," in mounts, f"read-only again: {mounts}")


def test_restart(a):
    """Not while another node is away, unless it is meant; and without cairnd it can be."""
    for state in ("DEAD", "SILENT", "JOINING", "DRAINED"):
        a.cairnd.members[2] = member(2, state)
        a.refused("CAIRN-0913", 5, f"node2 is {state}", "system", "restart")
    a.refused("CAIRN-0606", 2, "not confirmed", "system", "restart", "--force")
    a.cairnd.members[0] = member(0, "DRAINED")  # itself
    a.cairnd.members[2] = member(2, "VOTING", "witness")
    a.cairnd.close()
    a.refused("CAIRN-0602", 6, "--force", "system", "restart")
    os.unlink(a.path("/run/cairn/node0/cairnd.sock"))
    os.rmdir(a.path("/run/cairn/node0"))
    a.start_cairnd()
    a.cairnd.members[0] = member(0, "DRAINED")
    a.cairnd.members[2] = member(2, "VOTING", "witness")
    result = a.ctl("system", "restart", code=0)
    expect("rebooting" in result.err, f"{result}")
    expect(a.process.wait(120) != 0, "the machine ends")


def test_signatures(a):
    """With a public key, only unaltered updates from a listed signer are installed."""
    def signed(*signers):
        path = a.file("signed.efi", system("1.10.0"))
        for signer in signers:
            run(f"{ROOT}/mgmt/image/sign.sh", f"{a.folder}/{signer}.sec", path)
        with open(path, "rb") as f:
            return f.read()

    for name in ("old", "new", "other"):
        run("signify-openbsd", "-G", "-n", "-p", f"{a.folder}/{name}.pub", "-s",
            f"{a.folder}/{name}.sec")
    keys = run("cat", f"{a.folder}/old.pub", f"{a.folder}/new.pub", capture_output=True).stdout
    a.holds("cairn-1.9.0.efi", "cairn-1.8.0.efi")
    expect("signatures are not required" in a.ctl("system", "status").err, "no key is installed")
    a.write("/data/config/signers", "\ufeff" + keys.replace("\n", "\r\n"))
    expect(a.ctl("system", "status", "-o", "json").json()["signatures_required"], "keys are in use")
    a.refused("CAIRN-0910", 5, "does not check signatures", "system", "back")
    altered = signed("new")[:-78].replace(b"ZZZZ", b"Z!ZZ", 1)
    altered += f"cairn-sha256 {hashlib.sha256(altered).hexdigest()}\n".encode()
    for text, data in (("not signed", signed()), ("signer is unknown", signed("other")),
                       ("was altered", altered)):
        a.refused("CAIRN-0910", 5, text, "system", "update", "-", data=data)
    a.ctl("system", "update", "-", data=signed("old"), code=0)
    a.ctl("system", "update", "-", data=signed("other", "new"), code=0)
    a.write("/data/config/signers", "damaged\n")
    a.refused("CAIRN-0910", 5, "signer is unknown", "system", "update", "-", data=signed("new"))
    os.unlink(a.path("/data/config/signers"))
    a.ctl("system", "update", "-", data=signed("other"), code=0)


def test_arguments(a):
    """Kernel arguments boot on trial, are not retried after a failure, and survive an update."""
    def change(*words):
        return a.do("sh", "-c", '/usr/lib/cairn/system arguments "$@" 2>&1; true', "-", *words)

    def edit_boot(command):
        a.do("sh", "-ec", f"mount -o remount,rw /boot; cd {SYSTEMS}; {command}")

    a.holds("cairn-1.8.0.efi")
    a.write("/root/system", system("1.9.0"))
    edit_boot("cp /root/system cairn-1.9.0.efi")
    expect("not in effect" in change("a=1") and "cairn-1.8.0.efi" in a.names(), a.names())
    change("a=1", "replace")
    expect(a.names() == ["cairn-1.9.0.1+3.efi", "cairn-1.9.0.efi"], a.names())
    change("", "replace")
    expect(a.names() == ["cairn-1.9.0.1+0.efi", "cairn-1.9.0.efi"], f"cancelled: {a.names()}")
    edit_boot("mv cairn-1.9.0.1+0.efi cairn-1.9.0.1+0-3.efi")
    expect("did not boot" in change("a=1"), a.names())
    change("b=2 c", "replace")
    a.do("grep", "-qF", "cairn.revision=2 b=2 c  ", f"{SYSTEMS}/cairn-1.9.0.2+3.efi")
    edit_boot("mv cairn-1.9.0.2+3.efi cairn-1.9.0.2.efi")
    a.write("/root/cmdline", "quiet cairn.revision=2 b=2 c   cairn.end from=firmware\n")
    a.do("mount", "--bind", "/root/cmdline", "/proc/cmdline")
    expect(change("b=2 c", "replace") == "", "the arguments are in effect")
    a.ctl("system", "update", "-", data=system("1.10.0"), code=0)
    a.do("grep", "-qF", "cairn.revision=0 b=2 c  ", f"{SYSTEMS}/cairn-1.10.0+3.efi")
    expect("pending update" in change("d", "replace"), a.names())
    expect(a.names() == ["cairn-1.10.0+3.efi", "cairn-1.9.0.2.efi"], a.names())
    a.do("umount", "/proc/cmdline")


TESTS = [test_update, test_refused, test_keys, test_two, test_back, test_count, test_kept,
         test_bundle, test_signatures, test_arguments, test_completed_upgrade, test_restart]


def main():
    if os.geteuid() != 0:
        raise Failed("needs root, for namespaces and mounts")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    folder = tempfile.mkdtemp(prefix="cairn-system-", dir="/var/tmp")
    mounted = run("stat", "-f", "-c", "%T", folder, capture_output=True).stdout == "overlayfs\n"
    if mounted:  # a container: an overlay cannot lie on another one
        run("mount", "-t", "tmpfs", "tmpfs", folder)
    network = Network()
    appliance = Appliance(folder, os.path.abspath(sys.argv[1]), network)
    try:
        appliance.begin()
        for test in TESTS:
            if not sys.argv[2:] or test.__name__ in sys.argv[2:]:
                test(appliance)
                note(f"passed: {test.__name__}")
    finally:
        appliance.power_off()
        network.close()
        if mounted:
            run("umount", folder)
        shutil.rmtree(folder, ignore_errors=True)


try:
    main()
except Failed as failure:
    note(f"FAILED: {failure}")
    sys.exit(1)
