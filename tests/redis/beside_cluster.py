#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""beside_cluster.py BUILD_DIR [COMMANDS [SEED]]: the cluster ports and a real Redis Cluster must
reply the same to random commands. That many go through redis-py's cluster client. As many again go
to each master in turn, which also compares redirections, transactions and subscriber counts."""
import contextlib
import random
import re
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from beside_redis import FORMS, draw, plain
from cluster_rig import Cairn, Redis, Router, slot_of
from harness import fetched, lab as labs
from harness.lab import expect, note
from harness.namespaces import isolate
from harness.resp import PATIENT_MS, Client, Error, Lab

TAGS = [b"b", b"c", b"a"]  # one in each share
DATA_FORMS = [form for form in FORMS.split(";")
              if form.split()[0] not in ("multi", "exec", "discard", "hello", "ping")]
PORT_FORMS = """multi; exec; exec; discard; asking; readonly; cluster keyslot K; spublish K V;
    cluster countkeysinslot 3300|7365|15495|16384; cluster getkeysinslot 3300|7365|15495 0|99;
    pubsub numsub K K; pubsub shardnumsub K; pubsub channels; pubsub shardchannels; pubsub numpat;
    eval return(redis.call('mget',unpack(KEYS))) 1|2 K K;
    eval return(redis.call('dbsize')) 0""".split(";")
FLUSHES = "flushdb", "flushall"


def keys_of(tag):
    return [tag, *(b"{%s}%s" % (tag, rest) for rest in (b"1", b"2", b"k" * 600))]


def draw_command(rng, forms, tag):
    """Most commands use only keys with this tag. Long keys without one have any slot."""
    others = [*TAGS, b"", b".redis/0/a", b"m" * rng.randint(500, 503)]
    form = rng.choice(FLUSHES) if rng.random() < 0.001 else rng.choice(forms)
    return draw(rng, form, keys_of(tag) if rng.random() < 0.85 else others)


def undo_leading_zeros(clients, words):
    """Only the gateway increments a number such as 007. Returns True if that has just happened."""
    value = words[0] in ("incr", "decr", "incrby", "decrby") and clients[0].get(words[1])
    if not value or not re.fullmatch(rb"-?0\d+", value):
        return False
    note(f"the documented difference: {words[0]} of {value}")
    return clients[1].set(words[1], value, keepttl=True)


def through_client(systems, rng, count):
    import redis

    def result(client, words):
        try:
            reply = client.execute_command(*words, **(
                {"target_nodes": client.PRIMARIES} if words[0] in ("keys", "dbsize") else {}))
        except (redis.ResponseError, redis.exceptions.RedisClusterException) as error:
            return type(error)
        return list(reply.values()) if words[0] in FLUSHES else plain(words, reply, [])

    clients = [redis.RedisCluster.from_url(f"redis://{system.seeds[0]}") for system in systems]
    for client in clients:
        for node in client.get_nodes():
            node.redis_connection.response_callbacks.clear()
    for _ in range(count):
        words = draw_command(rng, DATA_FORMS, rng.choice(TAGS))
        theirs, ours = (result(client, words) for client in clients)
        if ours != theirs and undo_leading_zeros(clients, words):
            continue
        expect(ours == theirs, f"{words!r:.300}: {ours!r:.300}, Redis: {theirs!r:.300}")
    scans = [sorted(set(client.scan_iter())) for client in clients]
    expect(scans[0] == scans[1], f"SCAN: {scans!r:.900}")
    note(f"{count} commands through redis-py, the same results")


def comparable(words, reply, queued):
    if isinstance(reply, Error) and reply.startswith("MOVED"):
        return reply.replace("10.79.", "10.78.").rsplit(":", 1)[0]  # the same slot and machine
    if words[0] == "exec" and isinstance(reply, list):
        return [comparable(w, r, []) for w, r in zip(queued, reply)]
    is_unordered = words[0] in ("cluster", "pubsub") and "numsub" not in words[1]
    if is_unordered and isinstance(reply, list):
        return sorted(reply)
    return plain(words, reply, queued)


def subscribe(stack, system):
    for tag, master in zip(TAGS, system.masters()):
        client = stack.enter_context(Client(master))
        client.many([("subscribe", tag), ("psubscribe", tag + b"*"), ("ssubscribe", tag)])


def at_each_master(systems, rng, count):
    with contextlib.ExitStack() as stack:
        for system in systems:
            subscribe(stack, system)
        masters = [stack.enter_context(Router(system.seeds[0])).masters() for system in systems]
        queued, sent = [None] * 3, 0
        while sent < count:
            share = rng.randrange(3)
            batch = [draw_command(rng, DATA_FORMS + PORT_FORMS, TAGS[share])
                     for _ in range(rng.choice([1, 2, 5, 30]))]
            if queued[share] is not None or ["multi"] in batch:  # refused in a transaction
                batch = [w for w in batch if w[0] not in ("dbsize", "keys", *FLUSHES) and
                         not (w[0] == "cluster" and "keysinslot" in w[1])]
            for words, theirs, ours in zip(batch, *(m[share].many(batch) for m in masters)):
                expect(comparable(words, ours, queued[share]) ==
                       comparable(words, theirs, queued[share]),
                       f"master {share}: {words!r:.300}: {ours!r:.300}, Redis: {theirs!r:.300};"
                       f" queued {queued[share]!r:.900}")
                if theirs == "QUEUED":
                    queued[share].append(words)
                elif words[0] in ("exec", "discard") or (words[0], theirs) == ("multi", "OK"):
                    queued[share] = [] if words[0] == "multi" else None
            sent += len(batch)
    note(f"{sent} commands at the masters, the same replies")


def test(build, args):
    count, seed = int(args[0]) if args else 20000, int(args[1]) if args[1:] else 1
    expect([slot_of(tag) for tag in TAGS] == [3300, 7365, 15495], "the slots of the forms")
    sys.path.insert(1, fetched.redis_py(build))
    isolate()
    with Lab(build) as lab:
        # With that setting, the fields of a hash keep their order in Redis too.
        systems = (Redis(lab, "hash-max-listpack-value 100000"),
                   Cairn(lab, "--shards", "2", timeout_ms=PATIENT_MS, threads=2))
        at_each_master(systems, random.Random(seed), count)
        through_client(systems, random.Random(seed), count)


labs.main(test)
