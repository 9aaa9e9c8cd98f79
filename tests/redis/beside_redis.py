#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""beside_redis.py BUILD_DIR [ROUNDS [SEED]]: random commands on a few keys, good and bad ones, in
pipelines of any length. A gateway and Debian's Redis must reply the same."""
import random
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs, reference
from harness.lab import expect, note
from harness.resp import Client, Error, Lab

# K: a key, V: a value, F: a field, N: a small number, T: a time that does not pass, [..]: perhaps.
FORMS = """get K; mget K K K; set K V [nx|xx] [get] [keepttl|ex T|px T000|ex N|bad]; setnx K V;
    setex K T V; getset K V; getdel K; getex K [persist|ex T]; mset K V K V; msetnx K V K V;
    append K V; strlen K; getrange K N N; setrange K N V; incr K; decr K; incrby K V; decrby K N;
    incrbyfloat K 0.5|N|x; del K [K]; exists K K; type K; expire K T|0 [nx|xx]; persist K;
    rename K K; renamenx K K; copy K K [db 0|db 1|db 16] [replace]; move K 0|1; select 0|1;
    setbit K N|77 0|1|2; getbit K N; bitcount K [N N|N N bit]; bitpos K 0|1 [N|N N|N N bit];
    bitop and|or|xor K K K; bitop not K K; lcs K K [len|idx|idx withmatchlen minmatchlen 2];
    bitfield K [overflow sat|overflow fail] get|set|incrby i5|u7|i64|u63 3|#1 V; hset K F V [F V];
    hget K F; hmget K F F; hdel K F F; hgetall K; hkeys K; hlen K; hexists K F; hstrlen K F;
    hsetnx K F V; hincrby K F V; hincrbyfloat K F 0.25; hscan K 0 [match F]; dbsize; keys *|[ab]|?;
    ttl K; multi; exec; exec; discard; hello 2|3; ping [V]"""
KEYS = [b"a", b"b", b"", b"k" * 1024, b"m" * 500, b".redis/0/a"]
VALUES = [b"", b"1", b"-5", b"9223372036854775807", b"abc", b"1.5", b"\xff\xfeRedish" + bytes(8),
          b"v" * 840, b"w" * 900]


def draw(rng, form, keys=KEYS):
    if "[ab]" not in form:
        while "[" in form:
            before, rest = form.split("[", 1)
            inner, after = rest.split("]", 1)
            form = before + rng.choice(["", *inner.split("|")]) + after
    word = {"K": lambda: rng.choice(keys), "V": lambda: rng.choice(VALUES),
            "F": lambda: rng.choice("fgh"), "N": lambda: rng.randint(-9, 12),
            "T": lambda: 90000, "T000": lambda: 90000000}
    words = [rng.choice(w.split("|")) for w in form.split()]
    words = [word[w]() if w in word else w for w in words]
    if words[-2:-1] == ["ex"] and 0 < words[-1] < 100:
        words[-1] = 0  # it would pass
    return words


def plain(words, reply, queued):
    """What both must agree on. Of errors that is their kind."""
    if isinstance(reply, Error):
        return reply.split()[0]
    if words[0] == "exec" and isinstance(reply, list):
        return [plain(w, r, []) for w, r in zip(queued, reply)]
    if reply == "QUEUED":
        return reply
    if words[0] == "ttl":
        return min(reply, 1)
    return sorted(reply) if words[0] == "keys" else None if words[0] == "hello" else reply


def test(build, args):
    rounds, seed = int(args[0]) if args else 1500, int(args[1]) if args[1:] else 1
    rng, forms, queued, count = random.Random(seed), FORMS.split(";"), None, 0
    settings = "hash-max-listpack-value 100000"  # then its fields keep their order, too
    with Lab(build) as lab, reference.redis(lab.tmp, settings) as where, Client(where) as theirs:
        lab.up_patient("--wal-bytes", "64MiB")
        with Client(lab.redis(0)) as ours:
            for _ in range(rounds):
                batch = [draw(rng, rng.choice(forms)) for _ in range(rng.choice([1, 2, 5, 30]))]
                batch = [w for w in batch if w[0] not in ("hello", "dbsize", "keys") or
                         (queued is None and ["multi"] not in batch)]
                for words, own, other in zip(batch, ours.many(batch), theirs.many(batch)):
                    expect(plain(words, own, queued) == plain(words, other, queued),
                           f"seed {seed}: {words!r:.300}: {own!r:.300}, Redis: {other!r:.300};"
                           f" queued {queued!r:.900}")
                    if other == "QUEUED":
                        queued.append(words)
                    elif words[0] in ("exec", "discard") or (words[0], other) == ("multi", "OK"):
                        queued = [] if words[0] == "multi" else None
                count += len(batch)
        note(f"{count} commands, the same replies")


if __name__ == "__main__":
    labs.main(test)
