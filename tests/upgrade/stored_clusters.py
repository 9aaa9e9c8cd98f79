#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""stored_clusters.py BUILD_DIR [RELEASE...]: the disks and backups of every release open with all
their data, and the cluster reaches the current version.

stored_clusters.py BUILD_DIR_OF_RELEASE --write RELEASE stores the fixture of that release: the
files of three nodes after a crash, with each kind of data that the release could store."""
import os
import shutil
import struct
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import ENGINE, eventually, expect, main, note, until
from harness.resp import answers
from stored_lab import FIXTURES, StoredLab

# Each release, with the superblock's feature bits for its cluster version.
RELEASES = {"0.1.0-1": 0, "0.1.0-2": 0, "0.1.0-3": 0, "0.2.0": 0, "0.3.0": 0, "0.4.0": 0x200,
            "0.5.0": 0x1200, "0.6.0": 0x3200, "0.7.0": 0x7200, "0.8.0": 0xf200}
CURRENT = max(RELEASES)
NODES = range(3)
SIZE = "--shards", 2, "--wal-bytes", "320MiB"  # enough for a hosted database
HOSTED_PORT = 6390  # on the loopback addresses of one lab
LONG, LARGE = "0123456789" * 120, "0123456789" * 1000
CENTURY, DECADE_MS = "876000h", 10 * 365 * 86400 * 1000


class Cluster(StoredLab):
    def out(self, *args, **more):
        return self.ctl(*args, code=0, **more).out.strip()

    def expect_out(self, wanted, *args, **more):
        got = self.out(*args, **more)
        expect(got == wanted, f"{args} prints {got[:80]!r} instead of {wanted[:80]!r}")

    def has(self, command):
        return any(c["path"] == command for c in self.ctl("--dump-commands").json()["commands"])

    def hosted(self, *command):
        """Waits for the hosted database's owner, and returns its reply."""
        def reply():
            hosts = (address.rpartition(":")[0] for address in self.description()["redis"])
            replies = (answers(f"{host}:{HOSTED_PORT}", *command) for host in hosts)
            return next((r for r in replies if isinstance(r, (int, list))), None)

        return until(reply, 60, f"the hosted database executes {command}")

    def version_bits(self):
        features = max(struct.unpack_from("<I", block, 84)[0] for block in self.superblocks())
        return features & RELEASES[CURRENT]


class Keys:
    since = "0.1.0-1"

    def write(lab):
        for number in range(50):  # long enough for the nodes to log their peers' marks
            lab.out("kv", "put", "key", number)
        lab.out("kv", "incr", "counter", 42)
        lab.out("kv", "put", "deleted", "x")
        lab.out("kv", "del", "deleted")

    def check(lab):
        for node in NODES:
            lab.expect_out("49", "kv", "get", "key", "--node", node)
            lab.expect_out("42", "kv", "get", "counter", "--node", node)
            lab.ctl("kv", "get", "deleted", "--node", node, code=3)


class LargeValues:
    since = "0.1.0-2"

    def write(lab):
        lab.out("kv", "put", "long", LONG)
        lab.out("kv", "put", "large", LARGE)

    def check(lab):
        for node in NODES:
            lab.expect_out(LONG, "kv", "get", "long", "--node", node)
            lab.expect_out(LARGE, "kv", "get", "large", "--node", node)


class Expiry:
    since = "0.1.0-3"

    def write(lab):
        lab.out("kv", "put", "timed", "stored", "--ttl", CENTURY)

    def check(lab):
        lab.expect_out("stored", "kv", "get", "timed")
        left_ms = lab.ctl("kv", "ttl", "timed", "-o", "json", code=0).json()["ttl_ms"]
        expect(5 * DECADE_MS < left_ms < 11 * DECADE_MS, f"{left_ms} ms are left of a century")


class Gateway:
    since = "0.1.0-3"

    def write(lab):
        lab.out("redis", "hset", "hash", "field", "stored")
        lab.out("redis", "set", "k" * 1000, "long key")
        lab.out("redis", "acl", "setuser", "shop", "on", ">secret", "~shop:*", "+get")

    def check(lab):
        eventually(lambda: lab.expect_out("stored", "redis", "hget", "hash", "field"), 20)
        lab.expect_out("long key", "redis", "get", "k" * 1000)
        eventually(lambda: expect("~shop:*" in lab.out("redis", "acl", "list"), "the user"), 20)


class Transactions:
    since = "0.2.0"

    def write(lab):
        lab.out("kv", "txn", "-", data="if absent left\nput left 1\nput right 2\n")

    def check(lab):
        lab.expect_out("left\t1\nright\t2", "kv", "export", "--keys", "-", data="left\nright\n")


class LeasesAndLogs:
    since = "0.3.0"

    def write(lab):
        lease = lab.out("lease", "grant", "24h")
        lab.out("kv", "put", "leased", lease, "--lease", lease)
        for entry in "first", "second":
            lab.out("log", "append", "orders", entry)

    def check(lab):
        entries = lab.out("log", "tail", "orders").splitlines()
        expect([entry.split()[-1] for entry in entries] == ["first", "second"], f"{entries}")
        lab.out("lease", "revoke", lab.out("kv", "get", "leased"))
        until(lambda: lab.ctl("kv", "get", "leased").code == 3, 30, "the key ends with its lease")


class Hosted:
    since = "0.3.0"

    def write(lab):
        eventually(lambda: lab.out("hosted", "create", "jobs", "--port", HOSTED_PORT, "--memory",
                                   "16MiB", "--force"), 30)
        lab.hosted("RPUSH", "queue", "first")
        if lab.has("hosted snapshot"):
            eventually(lambda: lab.out("hosted", "snapshot", "jobs"), 30)
        lab.hosted("RPUSH", "queue", "second")

    def check(lab):
        queue = lab.hosted("LRANGE", "queue", 0, -1)
        expect(queue == [b"first", b"second"], f"the queue is {queue}")


class Splices:
    since = "0.8.0"

    def write(lab):
        lab.out("redis", "set", "spliced", LARGE)
        lab.out("redis", "setrange", "spliced", 5000, "changed")
        lab.out("redis", "append", "spliced", LONG * 2)
        expect(lab.counted("worker.splices") == [2, 2, 2], "each node has logged two splices")

    def check(lab):
        wanted = LARGE[:5000] + "changed" + LARGE[5007:] + LONG * 2
        for node in NODES:
            lab.expect_out(wanted, "kv", "get", "spliced", "--node", node)


def contents(release):
    kinds = Keys, LargeValues, Expiry, Gateway, Transactions, LeasesAndLogs, Hosted, Splices
    return [kind for kind in kinds if kind.since <= release]


def fixture_of(release):
    return FIXTURES / f"{release}-{ENGINE}.tar.xz"


def write_backups(lab, release):
    export = ("backups", "export") if lab.has("backups export") else ("backup",)
    lab.out(*export, lab.file("full.backup"))
    lab.out("kv", "put", "later", "stored")
    lab.out(*export, lab.file("incremental.backup"), "--since", lab.file("full.backup"))
    if release >= "0.4.0":
        lab.file("encrypted").mkdir()
        lab.out("backups", "take", lab.file("encrypted"), "--config", lab.file("node0/node.toml"))


def write(lab, release):
    lab.out("lab", "up", "--engine", ENGINE, *SIZE)
    if release >= "0.4.0":
        until(lambda: lab.version_bits() == RELEASES[release], 20, "the cluster version rises")
    for kind in contents(release):
        kind.write(lab)
    if release >= "0.3.0":
        lab.out("client", "add", "reader", "--read", "key", "--out", lab.file("reader.key"),
                *lab.socket(0))
    if release >= "0.1.0-2":
        write_backups(lab, release)
    lab.store(fixture_of(release), "*.key", "*.keys", "*.backup", "encrypted")


def check_disks(lab, release):
    lab.up(*SIZE)
    until(lambda: lab.version_bits() == RELEASES[CURRENT], 20, "a new log has the current bits")
    lab.load(fixture_of(release))
    expect(lab.version_bits() == RELEASES[release], f"feature bits {lab.version_bits():#x}")
    lab.out("lab", "start")
    lab.serving()
    for kind in contents(release):
        kind.check(lab)
    if release >= "0.3.0":
        reader = {"CAIRN_KEY": str(lab.file("reader.key"))}
        lab.expect_out("49", "kv", "get", "key", env=reader)
        lab.ctl("kv", "get", "counter", env=reader, code=4)
    lab.expect_out("43", "kv", "incr", "counter")
    until(lambda: lab.ctl("cluster", "info", "-o", "json").json()["cluster"]["version"] == CURRENT,
          20, f"the cluster version is {CURRENT}")


def check_restore(lab, release, files):
    lab.up(*SIZE, "--for-backup", files[-1])
    lab.out("backups", "restore", *files)
    if files[0].suffix == ".age":  # the lab is then secured, and its databases need a password
        lab.out("keys", "set", "--clients", "optional", *lab.socket(0))
    lab.expect_out("stored", "kv", "get", "later")
    for kind in contents(release):
        kind.check(lab)


def check(build, release):
    with Cluster(build) as stored:
        check_disks(stored, release)
        stored.out("lab", "kill", "all")
        chain = sorted(Path(stored.dir).glob("*.backup"))
        encrypted = sorted(Path(stored.dir).glob("encrypted/*.age"))
        for files in filter(None, (chain, encrypted)):
            with Cluster(build) as lab:
                lab.env["CAIRN_BACKUP_KEY"] = str(stored.file("backup.key"))
                check_restore(lab, release, files)
    note(f"{release}: the disks and {len(chain + encrypted)} backups are complete")


def test(build, args):
    if args[:1] == ["--write"]:
        with Cluster(build) as lab:
            lab.env["CAIRN_BACKUP_KEY"] = str(lab.file("backup.key"))
            write(lab, args[1])
        return
    # Valkey 9 wrote the snapshots of several fixtures, and no Redis can load those.
    os.environ["PATH"] = f"{Path(build).resolve().parent}/peers/current:{os.environ['PATH']}"
    expect(shutil.which("valkey-server"),
           "valkey-server is not installed; run: ./quickstart test --part upgrade")
    for release in args or RELEASES:
        check(build, release)


main(test)
