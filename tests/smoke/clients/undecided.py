#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""undecided.py BUILD_DIR: an undecided key affects only the requests for that key."""
import os
import re
import signal
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import expect, main, note, until
from harness.resp import Client, Lab, encode

KEYS = [f"order/{i:03}" for i in range(200)]
UNDECIDED = {"order/000", "order/100", "order/150"}
OTHERS = [key for key in KEYS if key not in UNDECIDED]
IN_FLIGHT = [("SET", "order/000", "paid"), ("SET", "order/100", "paid"), ("DEL", "order/150"),
             ("ACL", "SETUSER", "clerk", "on", ">secret", "~*", "+@all")]


class UndecidedLab(Lab):
    def recorded(self, args):
        return list(map(str, args))  # the history would lack the gateway's writes


def interrupt_writes(lab):
    """Leaves node 0 as the only member, with three keys and the gateway's users undecided."""
    clients = [Client(lab.redis(0)) for _ in IN_FLIGHT]
    for client in clients:
        client("PING")
    os.kill(lab.pid("cairn-dataplane", 1), signal.SIGSTOP)
    for client, command in zip(clients, IN_FLIGHT):
        client.socket.sendall(encode(*command))
    lab.ctl("lab", "kill", 1, code=0)
    until(lambda: counted(lab) >= len(IN_FLIGHT), 60, "health counts the undecided keys")
    for client in clients:
        client.socket.close()


def counted(lab):
    found = re.search(r"(\d+) keys? (is|are) undecided", lab.ctl("health").err)
    return int(found[1]) if found else 0


def check_cairnctl(lab):
    lab.error("CAIRN-1175", 1, "kv", "get", "order/000", "--timeout", "3s")
    listed = lab.ctl("kv", "list", "order/", code=0).out.split()
    expect(set(listed) - UNDECIDED == set(OTHERS), f"the listing has {len(listed)} keys")
    ranged = lab.ctl("kv", "list", "order/", "--start", "order/000", "--timeout", "3s")
    expect(ranged.out.split() == OTHERS, f"the range has {len(ranged.out.split())} keys")
    expect(ranged.code != 0 and all(key in ranged.err for key in UNDECIDED),
           f"the range does not report that it is incomplete: {ranged}")
    first = lab.ctl("kv", "list", "order/", "--start", "order/100", "--limit", 1,
                    "--timeout", "3s")
    expect(first.code != 0 and not first.out, f"the limit omits an undecided key: {first}")
    clear = lab.ctl("kv", "list", "order/", "--after", "order/150", code=0)
    expect(clear.out.split() == KEYS[151:], "a range without undecided keys is incomplete")
    lab.ctl("backup", lab.path("backup"), code=0)


def check_gateway(lab):
    """The gateway reads its users every second, and closes its port after two failed seconds."""
    end = time.monotonic() + 8
    while time.monotonic() < end:
        with Client(lab.redis(0)) as client:
            reply = client("GET", "order/001")
            expect(reply == b"open", f"the gateway does not serve other keys: {reply}")
            reply = client("SCAN", 0, "MATCH", "order/*", "COUNT", 10000, "TYPE", "string")
            expect(isinstance(reply, list) and b"order/001" in reply[1], f"SCAN returns {reply}")
        time.sleep(0.2)
    with Client(lab.redis(0)) as client:
        replies = client.many([("GET", "order/000"), ("GET", "order/001")])
        expect("TRYAGAIN" in str(replies[0]) and replies[1] == b"open", f"the replies: {replies}")


def test(build, _args):
    with UndecidedLab(build) as lab:
        lab.up_patient("--witness")
        lab.ctl("cluster", "copies", 2, "--yes", code=0)
        lab.await_gateway(0)
        with Client(lab.redis(0)) as client:
            client.many([("SET", key, "open") for key in KEYS])
        expect(counted(lab) == 0, "a healthy cluster has undecided keys")
        interrupt_writes(lab)
        note(lab.ctl("health").err)
        check_cairnctl(lab)
        check_gateway(lab)
        lab.ctl("lab", "start", code=0)
        until(lambda: lab.ctl("kv", "get", "order/000").out.strip() == "paid", 60,
              "the write completes")
        until(lambda: counted(lab) == 0, 60, "health counts no undecided key")


main(test)
