# SPDX-License-Identifier: Apache-2.0
"""The running systems, and the measurement of one row on them."""
import argparse
import contextlib
import functools
import re
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benchlib import rounds
from benchlib.network import Network
from benchlib.servers import Cluster, Redis, await_reply, settings
from benchlib.workspace import Failed, Workspace, outcome, run
from breadthlib import notation
from breadthlib.cases import MIB, Row
from breadthlib.results import CAIRN, Result
from harness import resp
from harness.ports import free_port

Client: Any = resp.Client  # the harness has no annotations
TIMEOUT_SECS = 600
FEW_KEYS = 5000
COLLECTION_SECS = 5
FILL_BYTES = 2 * MIB  # in one pipeline
PEER_LOG_BYTES = 256 * MIB  # a longer log is rewritten between rows, to limit disk use
# A slow request must be timed. With the defaults, the gateway would fail it after 0.9 s.
PATIENCE = "timeout_ms = 15000\nscript_ms = 5000"
# Large values must not make a peer disconnect its replicas.
PEER_OPTIONS = ("--client-output-buffer-limit", "replica 0 0 0", "--rdbcompression", "no")


class Refused(Failed):
    """A server has replied with an error."""


@dataclass
class Side:
    """One system, as its Redis clients see it."""
    name: str
    address: str
    replicas: int = 0  # that a client must wait for, to match Cairn's durability
    tls_address: str = ""


def checked(reply: Any) -> Any:
    if isinstance(reply, resp.Error):
        raise Refused(reply)
    return [checked(element) for element in reply] if isinstance(reply, list) else reply


def call(address: str, *words: object) -> Any:
    with Client(address, timeout=TIMEOUT_SECS) as client:
        return checked(client(*words))


def perform(client: Any, exchanges: list[notation.Exchange], keys: range) -> list[Any]:
    replies = []
    for exchange in exchanges:
        client.socket.sendall(b"".join(exchange.for_key(key) for key in keys))
        replies += [checked(client.read()) for _ in range(len(keys) * len(exchange.patterns))]
    return replies


def fill(side: Side, row: Row) -> None:
    text = row.case.peer_fill if row.case.peer_fill and side.name != CAIRN else row.case.fill
    exchanges = notation.exchanges(row, text)
    keys = range(row.keys if "{k}" in text else 1)
    step = 1 + FILL_BYTES // (1 + sum(len(exchange.text) for exchange in exchanges))
    with Client(side.address, timeout=TIMEOUT_SECS) as client:
        for first in keys[::step]:
            perform(client, exchanges, keys[first:first + step])
        if side.replicas:
            checked(client("WAIT", 2, 0))


def probe(side: Side, row: Row) -> list[Any]:
    """Return the replies to one request, with arrays in a canonical order."""
    with Client(side.address, timeout=TIMEOUT_SECS) as client:
        replies = perform(client, notation.exchanges(row, row.request), range(1))
    return [sorted(reply, key=repr) if isinstance(reply, list) else reply for reply in replies]


def replicas(args: argparse.Namespace) -> int:
    return 2 if args.engine == "hermes" else 1


def start_peer(work: Workspace, name: str, *options: str) -> Redis:
    return Redis(work, durable=True, name=f"{name}-server", options=PEER_OPTIONS + options)


class Stand:
    """Cairn and its peers. `address` is that of the gateway or a hosted database."""

    def __init__(self, lab: Cluster, address: str, peers: list[Redis],
                 args: argparse.Namespace) -> None:
        self.lab, self.work, self.args, self.servers = lab, lab.work, args, peers
        self.cairn = Side(CAIRN, address)
        self.peers = [Side(peer.version, peer.address, replicas(args)) for peer in peers]

    def prepare(self, row: Row) -> list[Side]:
        """Fill the systems and compare their replies. Return those that have the row's commands."""
        sides, replies = [], []
        for side in self.cairn, *self.peers:
            call(side.address, "FLUSHALL")
            if side is self.cairn:
                self.await_collection()
            fill(side, row)
            try:
                if side is not self.cairn or not row.case.call:
                    replies.append(probe(side, row))
                sides.append(side)
            except Refused as e:
                if side is self.cairn or not re.match("ERR unknown (sub)?command", str(e)):
                    raise Failed(f"{side.name} replied {e}") from e
        if not row.case.varies and any(other != replies[0] for other in replies):
            raise Failed(f"the systems' replies differ: {[f'{one!r:.60}' for one in replies]}")
        return sides

    def await_collection(self) -> None:
        """A listing would otherwise have to skip the tombstones of the previous row's keys. The
        count includes keys that a flush keeps, so it may never fall that far."""
        end = time.monotonic() + COLLECTION_SECS
        while self.lab.metrics()["cairn_keys"] > FEW_KEYS and time.monotonic() < end:
            time.sleep(0.1)

    def command(self, side: Side, row: Row) -> list[str]:
        path, case = Path(self.work.path("input")), row.case
        common = settings(input=path, connections=row.clients, keys=row.keys,
                          secs=self.args.secs, warmup=self.args.secs / 4, seed=self.args.seed + 1)
        if case.call and side is self.cairn:
            path.write_text(notation.value(row))
            items = row.size if row.is_batch else 1
            return self.lab.client("paced_load", "calls", self.lab.endpoints(), *common,
                                   *settings(load=case.call, items=items))
        path.write_bytes(notation.template(row, side.replicas if case.writes else 0))
        return self.lab.client("paced_load", "template",
                               side.tls_address if case.tls else side.address, *common,
                               *settings(items=row.size, subscribers=row.subscribers,
                                         tls=int(case.tls), reconnect=int(case.reconnects)))

    def sample(self, side: Side, row: Row) -> float:
        if row.case.grows:
            fill(side, row)
        command = self.command(side, row)
        try:
            return 1 / outcome(run(*command)).rate / row.case.pipeline
        except Failed as e:
            raise Failed(side.name + str(e).removeprefix(" ".join(command))) from e

    @contextlib.contextmanager
    def turns(self, sides: list[Side], row: Row) -> Iterator[list[Callable[[], float]]]:
        """Yield a function for each side that samples its time per request."""
        yield [functools.partial(self.sample, side, row) for side in sides]

    def measure(self, row: Row) -> Result | None:
        """Return None if no peer has the row's commands."""
        try:
            self.settle()
            if len(sides := self.prepare(row)) == 1:
                return None
            with self.turns(sides, row) as turns:
                samples = rounds.interleave(turns, self.args.rounds)
            self.lab.check_members()
        except (Failed, OSError, EOFError) as e:
            return Result(row.name, failure=str(e) or "a server closed the connection")
        return Result(row.name, {side.name: secs for side, secs in zip(sides, samples)})

    def settle(self) -> None:
        """Remove what earlier rows may have left: an excluded node, and the peers' long logs."""
        for _ in range(TIMEOUT_SECS):
            self.lab.members = self.lab.membership()
            if all(role == "member" for role, _ in self.lab.members):
                break
            time.sleep(1)
        for peer in self.servers:
            info = call(peer.address, "INFO", "persistence")
            if int(re.findall(rb"aof_current_size:(\d+)", info)[0]) > PEER_LOG_BYTES:
                call(peer.address, "FLUSHALL")
                for address in peer.addresses:
                    call(address, "BGREWRITEAOF")
                    await_reply(address, "info persistence", "aof_rewrite_in_progress:0")


@contextlib.contextmanager
def start_peers(work: Workspace, args: argparse.Namespace) -> Iterator[list[Redis]]:
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(start_peer(work, name)) for name in args.peers]


def start_lab(work: Workspace, args: argparse.Namespace, *options: object,
              wal_mib: int = 1024) -> Cluster:
    return Cluster(work, Network(), args.engine, wal_bytes=f"{wal_mib}MiB",
                   options=("--reads", args.reads, "--wait", f"{TIMEOUT_SECS}s", *options))


def configure(lab: Cluster, first_gateway: str = "", sections: str = "") -> None:
    """Restart the lab with PATIENCE, further settings of the first gateway, and new sections."""
    lab.reconfigure(lambda node, text: text.replace(
        "[redis]", f"[redis]\n{PATIENCE}\n{first_gateway if node == 0 else ''}") + sections)
    lab.await_gateways()


@contextlib.contextmanager
def gateway(work: Workspace, args: argparse.Namespace, uses_tls: bool = False,
            kind: type[Stand] = Stand) -> Iterator[Stand]:
    with start_lab(work, args, "--keys", 600_000, "--value-bytes", "512MiB") as lab, \
            start_peers(work, args) as peers:
        stand = kind(lab, lab.gateways[0], peers, args)
        configure(lab, enable_tls(stand) if uses_tls else "")
        yield stand


def enable_tls(stand: Stand) -> str:
    """Open a TLS port on each peer, and return the gateway's settings for one."""
    cert, key = stand.work.path("tls.crt"), stand.work.path("tls.key")
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-subj", "/CN=localhost", "-keyout", key, "-out", cert)
    for side in stand.peers:
        port = free_port()
        side.tls_address = f"127.0.0.1:{port}"
        call(side.address, "CONFIG", "SET", "tls-cert-file", cert, "tls-key-file", key,
             "tls-auth-clients", "no", "tls-port", port)
    stand.cairn.tls_address = f"127.0.0.1:{free_port()}"
    return f'tls_listen = "{stand.cairn.tls_address}"\ntls_cert = "{cert}"\ntls_key = "{key}"'
