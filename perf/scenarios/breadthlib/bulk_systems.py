# SPDX-License-Identifier: Apache-2.0
"""How Cairn and its peers perform each bulk operation. Each method returns the time of the
operation, without its preparation."""
import abc
import argparse
import contextlib
import functools
import json
import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import scale
from benchlib.servers import Redis
from benchlib.workspace import Failed, Workspace, run
from breadthlib.cases import MIB
from breadthlib.results import CAIRN
from breadthlib.stand import TIMEOUT_SECS, Client, Refused, call, replicas, start_peer
from scale import timed

HOLD_DOWN_SECS = 2.5  # a node that restarts sooner must wait before it rejoins
LAB_KEYS_MIN = 10_000
RESTORE_LOG_MIB_MIN = 16


@dataclass
class Data:
    keys: int
    value_bytes: int
    tsv: str
    resp: str  # the same records as SET commands
    matching: int = 0  # keys that end with "ff"


def expect(what: str, found: int, wanted: int) -> None:
    if found != wanted:
        raise Failed(f"{what}: found {found:,} keys instead of {wanted:,}")


def until(condition: Callable[[], bool]) -> None:
    """Poll often enough to time a short operation. A server may be down or loading meanwhile."""
    end = time.monotonic() + TIMEOUT_SECS
    while time.monotonic() < end:
        with contextlib.suppress(Refused, ConnectionError, EOFError):
            if condition():
                return
        time.sleep(0.005)
    raise Failed(f"a server was not ready after {TIMEOUT_SECS} s")


def send_data(address: str, data: Data, copies: int) -> None:
    with Client(address, timeout=TIMEOUT_SECS) as client, open(data.resp, "rb") as commands:
        client.socket.sendfile(commands)
        expect("SET", client.file.read(len("+OK\r\n") * data.keys).count(b"+OK\r\n"), data.keys)
        if client("WAIT", copies, 0) < copies:
            raise Failed("the replicas did not acknowledge the data")


class System(abc.ABC):
    name: str
    address: str
    replicas = 0

    def __init__(self, work: Workspace, args: argparse.Namespace, data: Data, peer: str) -> None:
        self.work, self.args, self.data, self.peer = work, args, data, peer
        self.backup = work.path("backup")
        self.keys = data.keys  # expected after the latest operation
        self.start()

    def close(self) -> None:
        self.stop()
        Path(self.backup).unlink(missing_ok=True)

    def check(self) -> None:
        expect(self.name, call(self.address, "DBSIZE"), self.keys)

    def count(self) -> float:
        with Client(self.address, timeout=TIMEOUT_SECS) as client:
            return timed(lambda: expect("DBSIZE", client("DBSIZE"), self.keys))

    def find_keys(self) -> float:
        return timed(lambda: expect("KEYS", len(call(self.address, "KEYS", "*ff")),
                                    self.data.matching))

    def scan(self, matches: bool = False) -> float:
        """All keys have the same length, so a page is read without parsing each of them."""
        item, cursor, found = b"$15\r\nuser:0123456789\r\n", b"0", 0
        with Client(self.address, timeout=TIMEOUT_SECS) as client:
            start = time.monotonic()
            while True:
                client.send("SCAN", cursor, "COUNT", 1000, *(("MATCH", "*ff") if matches else ()))
                if (head := client.file.readline()) != b"*2\r\n":
                    raise Failed(f"SCAN returned {head!r}")
                cursor, count = client.read(), int(client.file.readline()[1:])
                found += client.file.read(count * len(item)).count(b"user:")
                if cursor == b"0":
                    break
            secs = time.monotonic() - start
        expect("SCAN", found, self.data.matching if matches else self.keys)
        return secs

    def flush(self) -> float:
        self.keys = 0
        commands = [("FLUSHDB", "SYNC"), ("WAIT", self.replicas, 0)]
        with Client(self.address, timeout=TIMEOUT_SECS) as client:
            start, replies = time.monotonic(), client.many(commands)
        if replies[0] != "OK":
            raise Failed(f"FLUSHDB returned {replies[0]}")
        return time.monotonic() - start

    @contextlib.contextmanager
    def source(self) -> Iterator[str]:
        """Replace the system by an empty one, and yield the address of a server with the data."""
        self.stop()
        self.start()
        self.keys = self.data.keys
        with Redis(self.work, name=f"{self.peer}-server",
                   options=("--repl-diskless-sync-delay", "0", "--rdbcompression", "no")) as server:
            send_data(server.address, self.data, 0)
            yield server.address

    @abc.abstractmethod
    def start(self) -> None: ...
    @abc.abstractmethod
    def stop(self) -> None: ...
    @abc.abstractmethod
    def settle(self) -> None: ...
    @abc.abstractmethod
    def import_file(self) -> float: ...
    @abc.abstractmethod
    def list_keys(self) -> float: ...
    @abc.abstractmethod
    def export(self) -> float: ...
    @abc.abstractmethod
    def back_up(self) -> float: ...
    @abc.abstractmethod
    def verify(self) -> float: ...
    @abc.abstractmethod
    def restart(self, count: int) -> float: ...
    @abc.abstractmethod
    def join(self) -> float: ...
    @abc.abstractmethod
    def restore(self) -> float: ...
    @abc.abstractmethod
    def restore_online(self) -> float: ...
    @abc.abstractmethod
    def import_server(self) -> float: ...


class CairnSystem(System):
    name = CAIRN

    def capacity(self) -> int:
        """A lab is sized for keys with values of the usual length."""
        keys = self.data.keys * max(1, self.data.value_bytes // scale.VALUE_BYTES)
        return max(keys, LAB_KEYS_MIN)

    def start(self, *options: str) -> None:
        self.lab = scale.Lab(self.work, self.args.engine, self.capacity(),
                             "--reads", self.args.reads, *options)
        self.lab.keys, self.address = self.data.keys, self.lab.gateways[0]
        self.cairnctl = f"{self.lab.build}/mgmt/cairnctl"

    def stop(self) -> None:
        self.lab.stop()

    def settle(self) -> None:
        """The status is an error once a node has been replaced, but still lists the processes."""
        command = [self.cairnctl, "lab", "status", "-o", "json", "--dir", self.lab.dir]
        status = subprocess.run(command, capture_output=True, check=False).stdout
        self.lab.pids = [p["PID"] for p in json.loads(status)["processes"] if p.get("PID")]
        self.lab.wait_until_idle()

    def check(self) -> None:
        until(lambda: bool(call(self.address, "PING")))
        super().check()

    def import_file(self) -> float:
        return timed(lambda: self.lab.ctl("kv", "import", self.data.tsv, "--format", "tsv"))

    def print_records(self, verb: str) -> float:
        output = self.work.path("records")
        secs = timed(lambda: run("sh", "-c", 'exec "$@" > "$0"', output,
                                 self.cairnctl, "kv", verb, "--dir", self.lab.dir))
        with open(output, "rb") as lines:
            expect(f"kv {verb}", sum(line.startswith(b"user:") for line in lines), self.keys)
        os.unlink(output)
        return secs

    def list_keys(self) -> float:
        return self.print_records("list")

    def export(self) -> float:
        return self.print_records("export")

    def back_up(self) -> float:
        return timed(lambda: self.lab.ctl("backups", "export", self.backup, "--rate", 0))

    def verify(self) -> float:
        return timed(self.lab.verify)

    def restart(self, count: int) -> float:
        nodes = "all" if count > 1 else "2"
        self.lab.ctl("lab", "kill", nodes)
        time.sleep(HOLD_DOWN_SECS)
        return timed(lambda: self.lab.ctl("lab", "start", nodes, "--wait", f"{TIMEOUT_SECS}s"))

    def join(self) -> float:
        return self.lab.join()

    def restore(self) -> float:
        """Like `cluster create --from-backup`, this includes creating the log files and starting
        the nodes. The logs are sized for the data, without the usual minimum."""
        log_mib = max(self.capacity() * scale.LOG_BYTES_PER_KEY // MIB, RESTORE_LOG_MIB_MIN)
        self.stop()
        self.keys = self.data.keys
        return timed(lambda: self.start("--from-backup", self.backup,
                                        "--wal-bytes", f"{log_mib}MiB"))

    def restore_online(self) -> float:
        self.stop()
        self.start("--for-backup", self.backup)
        self.keys = self.data.keys
        return timed(lambda: self.lab.ctl("backups", "restore", self.backup))

    def import_server(self) -> float:
        with self.source() as address:
            return timed(lambda: self.lab.ctl("kv", "import", f"redis://{address}"))


class PeerSystem(System):
    def start(self) -> None:
        self.redis = start_peer(self.work, self.peer, "--enable-debug-command", "local")
        self.name, self.address = self.redis.version, self.redis.address
        self.replicas = replicas(self.args)

    def stop(self) -> None:
        self.redis.stop()
        for directory in self.redis.commands:
            shutil.rmtree(directory, ignore_errors=True)

    def settle(self) -> None:
        """A restart leaves three independent servers."""
        self.follow(self.redis.addresses[1:], self.address)

    def follow(self, addresses: list[str], primary: str) -> None:
        def is_durable(address: str) -> bool:
            info = call(address, "INFO")
            return all(line in info for line in (
                b"master_link_status:up", b"aof_rewrite_in_progress:0", b"aof_rewrite_scheduled:0"))

        for address in addresses:
            call(address, "REPLICAOF", *primary.split(":"))
        until(lambda: all(map(is_durable, addresses)))

    def import_file(self) -> float:
        return timed(lambda: send_data(self.address, self.data, self.replicas))

    def list_keys(self) -> float:
        return self.scan()

    def export(self) -> float:
        return timed(lambda: call(self.address, "SAVE"))

    def back_up(self) -> float:
        secs = self.export()
        Path(next(iter(self.redis.commands)), "dump.rdb").rename(self.backup)
        return secs

    def verify(self) -> float:
        call(self.address, "WAIT", 2, 0)
        with ThreadPoolExecutor(3) as pool:
            start = time.monotonic()
            jobs = [pool.submit(call, peer, "DEBUG", "DIGEST") for peer in self.redis.addresses]
            digests = {job.result() for job in jobs}
        if len(digests) != 1:
            raise Failed("the replicas differ")
        return time.monotonic() - start

    def launch(self, count: int, *options: str) -> None:
        """Start the first `count` servers again, and wait until they have loaded all keys."""
        for directory, command in list(self.redis.commands.items())[:count]:
            self.redis.pids.append(
                self.work.spawn(os.path.basename(directory), [*command, *options]).pid)
        until(lambda: all(call(address, "DBSIZE") == self.keys
                          for address in self.redis.addresses[:count]))

    def restart(self, count: int) -> float:
        """The logs are rewritten first, and dropped from the page cache, which Cairn bypasses."""
        def is_rewritten(address: str) -> bool:
            return b"aof_rewrite_in_progress:0" in call(address, "INFO", "persistence")

        for address in self.redis.addresses:
            call(address, "BGREWRITEAOF")
            until(functools.partial(is_rewritten, address))
        self.redis.stop()
        for directory in self.redis.commands:
            for path in Path(directory).glob("*/*"):
                with open(path, "rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        secs = timed(lambda: self.launch(count))
        if count < len(self.redis.addresses):
            self.redis.stop()
            self.launch(len(self.redis.addresses))
        return secs

    def join(self) -> float:
        """A replica that has diverged from its primary needs a full synchronization."""
        address = self.redis.addresses[-1]
        call(address, "REPLICAOF", "NO", "ONE")
        call(address, "FLUSHALL", "SYNC")
        secs = timed(lambda: self.follow([address], self.address))
        expect("the new replica", call(address, "DBSIZE"), self.keys)
        return secs

    def restore(self) -> float:
        def copy_and_load() -> None:
            for directory in self.redis.commands:
                run("dd", f"if={self.backup}", f"of={directory}/dump.rdb", "bs=4M", "conv=fsync")
            self.launch(len(self.redis.addresses), "--appendonly", "no")

        self.redis.stop()
        self.keys = self.data.keys
        return timed(copy_and_load)

    def restore_online(self) -> float:
        return self.restore()

    def import_server(self) -> float:
        with self.source() as address:
            return timed(lambda: self.follow(self.redis.addresses, address))
