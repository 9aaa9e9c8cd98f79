# SPDX-License-Identifier: Apache-2.0
"""A hosted database, with one write and one read of each data type. It runs the first peer's server
program, so the rows show the cost of hosting rather than that of each command."""
import argparse
import contextlib
from collections.abc import Iterator
from functools import partial

from benchlib.servers import program
from benchlib.workspace import Workspace
from breadthlib import gateway_cases, stand
from breadthlib.cases import BYTES, Case, Scale
from redis_hosted import Database

BUDGET_MIB = 128
MEMBERS = Scale("member", 1, 100_000)
SHARED = ("GET", "GET, pipelined", "SET", "SET, pipelined", "SET, 1 client", "INCR", "APPEND",
          "MSET", "HGET", "HINCRBY", "MULTI, INCR, EXPIRE and EXEC", "EVALSHA, rate limiter",
          "PUBLISH")
ZSET = "ZADD {k} [ {i} m{i} ]"

write = partial(Case, scale=BYTES, writes=True)

CASES = [
    *(case for case in gateway_cases.CASES if case.name in SHARED),
    write("LPUSH and RPOP", "LPUSH {c} {v} -> :1 then RPOP {c} -> ${size}"),
    Case("LRANGE", "LRANGE {k} 0 -1 -> *{size}", MEMBERS, "RPUSH {k} [ m{i} ]"),
    write("SADD and SREM", "SADD {c} {v} -> :1 then SREM {c} {v} -> :1"),
    Case("SISMEMBER", "SISMEMBER {k} m000000 -> :1", MEMBERS, "SADD {k} [ m{i} ]"),
    write("ZINCRBY", "ZINCRBY {k} 1 m000000 -> $", scale=MEMBERS, fill=ZSET),
    Case("ZRANGE", "ZRANGE {k} 0 9 -> *", MEMBERS, ZSET),
    write("XADD", "XADD {c} MAXLEN 1 * field {v} -> $", varies=True),
    Case("XRANGE", "XRANGE {k} - + -> *1", BYTES, "XADD {k} 1 field {v}"),
]


class Stand(stand.Stand):
    def settle(self) -> None:
        """Trim the log, so that no row pays for the writes of earlier ones."""
        super().settle()
        stand.call(self.cairn.address, "FLUSHDB")
        self.lab.ctl("hosted", "snapshot", "bench")


@contextlib.contextmanager
def database(work: Workspace, args: argparse.Namespace) -> Iterator[stand.Stand]:
    with stand.start_lab(work, args, "--keys", 400_000, "--value-bytes", "640MiB") as lab, \
            stand.start_peers(work, args) as peers:
        server = program(f"{args.peers[0]}-server")
        stand.configure(lab, sections=f'\n[hosted]\nserver = "{server}"\n')
        hosted = Database(lab, BUDGET_MIB)
        host, port = hosted.addresses[hosted.settle()]
        yield Stand(lab, f"{host}:{port}", peers, args)
