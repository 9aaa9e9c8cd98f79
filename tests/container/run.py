#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""run.py ARCHIVE [CASE...]: runs the container image with runc, in private namespaces.

The three nodes get the names and the readiness probe of mgmt/container/kubernetes.yaml. A shared
hosts file stands in for DNS. Needs root.
"""
import base64
import contextlib
import glob
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import ROOT
from harness.lab import Failed, expect, main, note, until
from harness.namespaces import isolate

with open(ROOT / "mgmt/container/kubernetes.yaml") as manifest:
    MANIFEST = manifest.read()
NAMES = re.search(r"CAIRN_NODES\n *value: (.*)", MANIFEST)[1]
PROBE = re.search(r"command: \[(.*)\]", MANIFEST)[1].split(", ")
SMALL = "storage.wal_bytes=32MiB memory.value_bytes=16MiB memory.keys_max=20000"
NETWORK = "10.88.0."
USER = 10001
# Like the default profiles of Docker and containerd, this forbids io_uring.
SECCOMP = {"defaultAction": "SCMP_ACT_ALLOW",
           "syscalls": [{"names": ["io_uring_setup"], "action": "SCMP_ACT_ERRNO"}]}


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    expect(done.returncode == 0, f"{words}: {done.stdout} {done.stderr}")
    return done.stdout


def read(path):
    with open(path) as f:
        return f.read()


def write(path, text):
    with open(path, "w") as f:
        f.write(text)


class Host:
    """The unpacked image, a bridge, and the containers on it."""

    def __init__(self, archive, directory):
        self.dir, self.containers = directory, []
        self.runc = "runc", "--root", self.path("runc")
        os.chmod(directory, 0o755)
        os.mkdir(self.path("layout"))
        run("tar", "-xf", archive, "-C", self.path("layout"))
        tag = run("umoci", "list", "--layout", self.path("layout")).strip()
        run("umoci", "unpack", "--image", f"{self.path('layout')}:{tag}", self.path("bundle"))
        os.chmod(self.path("bundle"), 0o755)
        run("ip", "link", "add", "bridge0", "type", "bridge")
        run("ip", "address", "add", NETWORK + "254/24", "dev", "bridge0")
        run("ip", "link", "set", "bridge0", "up")
        write(self.path("hosts"), "")
        write(self.path("nsswitch.conf"), "hosts: files\n")

    def path(self, name):
        return os.path.join(self.dir, name)

    def volume(self, name):
        os.makedirs(self.path(name), exist_ok=True)
        os.chown(self.path(name), USER, USER)
        return self.path(name)

    def publish(self, *containers):
        write(self.path("hosts"), "".join(f"{c.address} {c.name}.cairn\n" for c in containers))

    def client(self, node, *words, credential=True):
        """Runs cairnctl kv outside the container, through ports that are published by NAT."""
        run("nft", "add table published; flush table published;"
            "add chain published output { type nat hook output priority -100; };"
            f"add rule published output udp dport 7400-7403 dnat to {node.address}")
        key = ["CAIRN_KEY=/key"] * credential
        shutil.copy(node.data + "/cairn.key", self.path("bundle/rootfs/key"))
        return subprocess.run(["unshare", "--root", self.path("bundle/rootfs"), "--pid", "--fork",
                               "--mount-proc", "env", *key, "cairnctl", "kv", *words, "--endpoints",
                               NETWORK + "254:7400", "--timeout", "10s" if credential else "1s"],
                              capture_output=True, text=True, check=False)


class Container:
    links = 0

    def __init__(self, host, name, **env):
        self.host, self.name, self.env = host, name, env
        self.id = f"{os.path.basename(host.dir)}-{name}"  # also names its control group
        self.process = self.address = None
        self.data = host.volume("data-" + name)
        self.mounts = {"/var/lib/cairn": self.data, "/etc/hosts": host.path("hosts"),
                       "/etc/nsswitch.conf": host.path("nsswitch.conf")}
        host.containers.append(self)

    def connect(self, number):
        Container.links += 1
        link = f"veth{Container.links}"
        self.address, self.link = NETWORK + str(number), link
        run("ip", "netns", "add", link)
        run("ip", "link", "add", link, "type", "veth", "peer", "eth0", "netns", link)
        run("ip", "link", "set", link, "master", "bridge0", "up")
        run("ip", "-n", link, "address", "add", self.address + "/24", "dev", "eth0")
        for device in "lo", "eth0":
            run("ip", "-n", link, "link", "set", device, "up")
        run("ip", "neighbour", "flush", "dev", "bridge0")
        return "/run/netns/" + link

    def start(self, number, *command):
        spec = json.loads(read(self.host.path("bundle/config.json")))
        process = spec["process"]
        expect(process["user"]["uid"] == USER, "the image does not run as an ordinary user")
        process.update(terminal=False, capabilities={}, noNewPrivileges=True)
        process["env"] += [f"{name}={value}" for name, value in self.env.items()]
        process["args"][1:] = command or process["args"][1:]
        spec.update(hostname=self.name,
                    root={"path": self.host.path("bundle/rootfs"), "readonly": True})
        spec["mounts"] = [m for m in spec["mounts"]
                          if m["destination"] in ("/proc", "/dev", "/sys")]
        spec["mounts"] += [{"destination": "/run/cairn", "type": "tmpfs", "source": "tmpfs",
                            "options": [f"uid={USER}", "mode=0700"]}]
        spec["mounts"] += [{"destination": to, "type": "bind", "source": source,
                            "options": ["bind"]}
                           for to, source in self.mounts.items()]
        spec["linux"].update(seccomp=SECCOMP, namespaces=[
            {"type": "network", "path": self.connect(number)},
            *({"type": kind} for kind in ("pid", "ipc", "uts", "mount"))])
        bundle = self.host.volume("bundle-" + self.name)
        write(bundle + "/config.json", json.dumps(spec))
        with open(self.host.path(self.name + ".log"), "a") as log:
            self.process = subprocess.Popen([*self.host.runc, "run", "-b", bundle, self.id],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def wait(self):
        code = self.process.wait(60)
        self.process = None
        run("ip", "link", "delete", self.link)
        return code

    def stop(self, signal="KILL"):
        subprocess.run([*self.host.runc, "kill", self.id, signal], check=False)
        return self.wait()

    def log(self):
        path = self.host.path(self.name + ".log")
        return read(path) if os.path.exists(path) else ""

    def execute(self, *words):
        expect(self.process.poll() is None, f"{self.name} has exited")
        return subprocess.run([*self.host.runc, "exec", self.id, *words], text=True, check=False,
                              stdin=subprocess.DEVNULL, capture_output=True)

    def init(self, *options):
        until(lambda: self.log().endswith("to join an existing cluster\n"), 60, "the node waits")
        volume = self.mounts["/var/lib/cairn"]
        expect(not os.path.exists(volume + "/stream-0.wal"), "the node formatted by itself")
        done = self.execute("cairn-container", "init", *options)
        expect(done.returncode == 0, done)

    def await_ready(self):
        until(lambda: time.sleep(0.3) or self.execute(*PROBE).returncode == 0, 120,
              f"{self.name} is ready")

    def redis(self, password, command, port=6379):
        """Returns the last line of the reply."""
        with socket.create_connection((self.address, port), 10) as s, s.makefile("rwb") as f:
            for line in [f"AUTH {password}"] * bool(password) + [command]:
                f.write(line.encode() + b"\r\n")
                f.flush()
                reply = f.readline()
            return (f.readline() if re.match(rb"\$\d", reply) else reply).decode().strip()


def single(host):
    """Without configuration: a password, then a write, a kill and a read."""
    node = Container(host, "single")
    node.start(1)
    until(lambda: node.execute("true").returncode == 0, 60, "the container runs")
    expect(node.execute("cairn-container", "wait").returncode == 0, "wait")
    password = node.execute("cat", "redis-password").stdout.strip()
    expect(len(password) == 32 and password not in node.log(), "the password")
    expect(node.redis(None, "SET greeting intruder").startswith("-NOAUTH"), "the port is open")
    expect(node.redis(password, "SET greeting hello") == "+OK", "the write")
    expect("library=ipsec-mb" in node.log() or " pclmulqdq " not in read("/proc/cpuinfo"),
           "the node does not use the fast AES-GCM library")
    done = node.execute("cairnctl", "health")
    expect(done.returncode == 0 and re.fullmatch(r"reads: .*\n", done.stderr), done)
    expect(host.client(node, "put", "native", "hello").returncode == 0, "the libcairn client")
    expect(host.client(node, "get", "native", credential=False).returncode != 0, "no credential")
    done = node.execute("cairnctl", "hosted", "create", "jobs", "--port", "6390", "--memory",
                        "16MiB", "--wait", "2m")
    expect(done.returncode == 0 and f"{node.address}:6390" in done.stdout, done)
    expect(node.redis(None, "LLEN queue", 6390).startswith("-NOAUTH"), "the database is open")
    expect(node.redis(password, "LPUSH queue job", 6390) == ":1", "the push")
    expect(node.execute("test", "-s", "stream-0.spill").returncode == 0, "a new volume spills")
    node.stop()
    node.start(2)
    node.await_ready()
    until(lambda: node.execute("cairnctl", "api", "/v1/hosted/health?name=jobs").returncode == 0,
          120, "the hosted database serves")
    expect(node.redis(password, "RPOP queue", 6390) == "job", "the push was lost")
    expect(node.execute("cairnctl", "hosted", "delete", "jobs", "--yes").returncode == 0, "delete")
    expect(node.redis(password, "GET greeting") == "hello", "the write was lost")
    expect(node.execute("cairnctl", "get", "greeting").stdout == "hello\n", "cairnctl")
    expect(host.client(node, "get", "native").stdout == "hello\n", "the client at the new address")

    done = node.execute("cairnctl", "config", "set", "memory.keys_max=50000", "--force", "--yes")
    expect(done.returncode == 0, done)
    expect(node.redis(password, "ACL SETUSER default resetpass >changed") == "+OK", "setuser")
    expect(node.stop("TERM") == 0, "the container did not stop cleanly")
    node.env["CAIRN_SETTINGS"] = "memory.keys_max=many"
    node.start(1)
    expect(node.wait() == 2 and '"many"' in node.log(), "an invalid setting was accepted")
    node.env["CAIRN_SETTINGS"] = "memory.value_bytes=1024GiB"
    node.start(1)
    expect(node.wait() != 0, "a setting that does not fit the machine was accepted")
    node.env["CAIRN_SETTINGS"] = "redis.listen=0.0.0.0:6380"
    node.start(1)
    node.await_ready()
    expect(node.redis("changed", "GET greeting", 6380) == "hello", "the setting has no effect")
    node.stop()
    node.env = {}
    node.start(1)
    node.await_ready()
    expect("50000" in node.execute("cairnctl", "config", "get", "memory").stdout, "config set")
    expect(node.redis(password, "GET greeting").startswith("-NOAUTH"), "the old password works")
    expect(node.redis("changed", "GET greeting") == "hello", "the new password")
    expect(node.redis("changed", "ACL SETUSER default off resetpass") in ("+OK", ""), "disable")
    node.stop()

    # A leftover marker neither erases the logs nor restores the initial password.
    write(node.data + "/unformatted", "")
    node.start(1)
    until(lambda: node.execute("cairnctl", "get", "greeting").stdout == "hello\n", 60, "the data")
    time.sleep(3)  # three attempts to set the password
    with contextlib.suppress(ConnectionRefusedError):
        expect(node.redis(password, "GET greeting") != "hello", "the initial password works again")
    expect("already formatted" in node.execute("cairn-container", "init").stderr, "a second init")
    node.stop()

    os.unlink(node.data + "/node.toml")
    node.start(1)
    expect(node.wait() == 2 and "has logs but no node.toml" in node.log(), "formatted over data")


def loopback(host):
    """A volume without a key file, as from release 0.3.0, is not exposed to the network."""
    node = Container(host, "loopback", CAIRN_SETTINGS=SMALL + " cluster.keys=")
    node.start(3)
    node.await_ready()
    node.stop()
    node.env["CAIRN_SETTINGS"] = SMALL
    node.start(3)
    node.await_ready()
    done = node.execute("cairnctl", "kv", "put", "k", "v", "--endpoints", "127.0.0.1:7400")
    expect(done.returncode == 0, done)
    node.stop()


def restored(host):
    """The variables for backups and a restore, with the Raft engine."""
    shared = host.volume("backups")
    first, second = (Container(host, name, CAIRN_SETTINGS=SMALL + " cluster.engine=raft")
                     for name in ("first", "second"))
    first.mounts["/var/tmp"] = second.mounts["/var/tmp"] = shared
    first.start(4, "age-keygen", "-o", "/var/tmp/key")
    expect(first.wait() == 0, first.log())
    recipient = re.search(r"age1\w+", first.log())[0]
    first.env["CAIRN_BACKUPS"] = "/var/tmp/cairn --keep many --recipient " + recipient
    first.start(4)
    expect(first.wait() == 2 and "many" in first.log(), "an invalid schedule was accepted")
    first.env["CAIRN_BACKUPS"] = "/var/tmp/cairn --recipient " + recipient
    first.start(4)
    first.await_ready()
    until(lambda: glob.glob(shared + "/cairn/*.age"), 60, "a backup")
    expect(host.client(first, "put", "k", "v").returncode == 0, "the write")
    done = first.execute("cairnctl", "backups", "take", "--config", "node.toml")
    expect(done.returncode == 0, done)
    first.stop()
    del first.env["CAIRN_BACKUPS"]
    first.start(4)
    first.await_ready()
    expect(first.execute("cairnctl", "backups", "status").returncode == 3, "the schedule remains")
    first.stop()

    second.env.update(CAIRN_RESTORE="/var/tmp/cairn", CAIRN_BACKUP_KEY="/var/tmp/key")
    second.start(5)
    second.await_ready()
    shutil.copy(first.data + "/cairn.key", second.data)
    expect(host.client(second, "get", "k").stdout == "v\n", "the data or the credential was lost")
    expect("raft" in second.execute("cairnctl", "cluster", "info").stdout, "the engine")
    second.stop()


def create_secrets(host):
    """Uses the Kubernetes form, after checking the form that the Compose file uses."""
    maker = Container(host, "secrets")
    maker.mounts["/etc/cairn/secrets"] = directory = host.volume("secrets")
    maker.start(9, "secrets", "/etc/cairn/secrets")
    expect(maker.wait() == 0, maker.log())
    maker.start(9, "secrets")
    expect(maker.wait() == 0, maker.log())
    printed = dict(re.findall(r"(?m)^  (\S+): (\S+)$", maker.log().partition("\ndata:")[2]))
    expect(sorted(printed) == sorted(os.listdir(directory)), printed.keys())
    for name, text in printed.items():
        write(f"{directory}/{name}", base64.b64decode(text).decode())
        os.chown(f"{directory}/{name}", 0, USER)
        os.chmod(f"{directory}/{name}", 0o440)
    return directory


def cluster(host):
    """Three nodes keep their data while their addresses change, and replace a lost volume."""
    secrets = create_secrets(host)
    password = read(secrets + "/redis-password").strip()
    nodes = [Container(host, f"cairn-{i}", CAIRN_NODES=NAMES, CAIRN_SETTINGS=SMALL)
             for i in range(3)]
    written = []

    def check(what, running=nodes):
        for node in running:
            node.await_ready()
        written.append(what)
        until(lambda: running[0].redis(password, f"SET {what} 1") == "+OK", 60, "a write")
        for node in running:
            until(lambda: all(node.redis(password, f"GET {key}") == "1" for key in written), 60,
                  f"{node.name} has every write")
        note(what)

    for i, node in enumerate(nodes):
        node.mounts["/etc/cairn/secrets"] = secrets
        node.start(10 + i)
    host.publish(*nodes)
    for node in nodes:
        node.init()
    check("created")
    expect(nodes[1].redis(None, "GET created").startswith("-NOAUTH"), "the port is open")
    until(lambda: all(os.path.exists(n.data + "/joined") for n in nodes), 60, "all have joined")

    nodes[2].stop()
    check("one-killed", nodes[:2])
    nodes[2].start(22)
    host.publish(*nodes)
    check("one-moved")

    for node in nodes:
        node.stop()
    host.publish()
    for node, number in zip(nodes, (10, 11, 22)):
        node.start(number)
    check("without-dns")

    # The first node starts while the others' names still have their old addresses.
    for node in nodes:
        node.stop()
    nodes[0].start(30)
    host.publish(*nodes)
    until(lambda: nodes[0].execute("cairnctl", "api", "/v1/status").returncode == 0, 60, "cairnd")
    nodes[1].start(31)
    nodes[2].start(32)
    host.publish(*nodes)
    check("all-moved")

    # Two nodes exchange their addresses while the third has no name.
    for node in nodes:
        node.stop()
    nodes[0].start(32)
    nodes[1].start(30)
    host.publish(*nodes[:2])
    check("addresses-reused", nodes[:2])
    nodes[2].start(31)
    host.publish(*nodes)
    check("third-returned")

    nodes[2].stop()
    nodes[2].mounts["/var/lib/cairn"] = host.volume("replacement")
    done = nodes[0].execute("cairnctl", "node", "remove", "node2", "--yes")
    expect(done.returncode == 0, done)
    nodes[2].start(42)
    host.publish(*nodes)
    nodes[2].init("--join")
    done = nodes[0].execute("cairnctl", "node", "register", "node2", "--id", "2", "--address",
                            nodes[2].address, "--wait", "2m")
    expect(done.returncode == 0, done)
    check("volume-replaced")


def test(archive, names):
    with tempfile.TemporaryDirectory(prefix="cairn-container-", dir="/var/tmp") as directory:
        host = Host(archive, directory)
        try:
            for case in single, loopback, restored, cluster:
                if not names or case.__name__ in names:
                    case(host)
                    note(f"{case.__name__}: passed")
        except (Failed, OSError):
            for container in host.containers:
                note(f"---- {container.name}\n{container.log()[-4000:]}")
            raise
        finally:
            for container in host.containers:
                if container.process:
                    container.stop()


isolate()
main(test)
