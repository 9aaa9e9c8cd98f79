#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""libcairn_users.py BUILD_DIR [PART...]: top, trace, the metrics and the events name libcairn
clients by their credentials, and tell them from Cairn's own traffic."""
import contextlib
import os
import re
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import expect, main, note, until
from harness.resp import Client, Lab
from harness.smoke.operations.remote import play_parts

PATIENCE = 60


def credential(lab, user):
    return {"CAIRN_KEY": lab.path(user + ".key")}


@contextlib.contextmanager
def repeating(action):
    """Yields a function that returns how often per second the action has run."""
    stop, rounds, started = threading.Event(), [0], time.monotonic()

    def run():
        while not stop.wait(0.01):
            action()
            rounds[0] += 1

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield lambda: rounds[0] / (time.monotonic() - started)
    finally:
        stop.set()
        thread.join()


@contextlib.contextmanager
def libcairn_writer(lab, user, key):
    with subprocess.Popen([lab.ctl_path, "kv", "import", "-", "--format", "tsv", "--node", "0"],
                          env=lab.env | credential(lab, user), bufsize=0, stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as writer, \
            repeating(lambda: writer.stdin.write(f"{key}\tvalue\n".encode())) as rate:
        yield rate


@contextlib.contextmanager
def redis_writer(lab, node):
    with Client(lab.operator(node)) as client:
        client.says("OK", "select", 3)
        with repeating(lambda: client("set", "cart:1", "value")) as rate:
            yield rate


def having(rows, **wanted):
    return [row for row in rows if wanted.items() <= row.items()]


def top(lab):
    def agrees():
        seen = lab.ctl("top", "--count", 1, "-o", "json", code=0).json()
        rows = [having(seen["programs"], user="shop", interface="libcairn"),
                having(seen["keys"], user="shop", interface="libcairn", key="shop/cart"),
                having(seen["programs"], user="mail"), having(seen["keys"], user="mail")]
        rates = [sum(row["requests_s"] for row in found) for found in rows]
        truth = [shop(), shop(), mail(), mail()]
        note(f"  top: {rates}, truth: {[round(rate) for rate in truth]}")
        return all(abs(rate / true - 1) < 0.2 for rate, true in zip(rates, truth)) and seen

    with libcairn_writer(lab, "shop", "shop/cart") as shop, redis_writer(lab, 0), \
            libcairn_writer(lab, "mail", "mail/queue") as mail, redis_writer(lab, 1):
        seen = until(agrees, PATIENCE, "top names both credentials, with their rates")
    expect(len(having(seen["programs"], user="(cairn)")) == 1, f"one own row: {seen['programs']}")
    users = {row["user"] for row in having(seen["programs"], interface="libcairn")}
    expect(users == {"shop", "mail", "(cairn)"}, f"no own client is an application: {users}")
    keys = {row["key"] for row in seen["keys"]}
    expect(keys == {"shop/cart", "mail/queue", "cart:1"}, f"no internal key is listed: {keys}")


def trace(lab):
    def names_both():
        shown = lab.ctl("trace", "--for", "300ms", "--count", 100, code=0).out
        return (re.search(r"put 'shop/cart' from shop at [\d.]+:\d+: OK", shown) and
                re.search(r" 'cart:1' in database 3 from the gateway at [\d.]+:\d+: OK", shown))

    with libcairn_writer(lab, "shop", "shop/cart"), redis_writer(lab, 1):
        until(names_both, PATIENCE, "trace names the credential, and the Redis client's key")


def counters(lab):
    def metric(name, user="count"):
        return lab.metric(f'cairn_user_{name}{{interface="libcairn",user="{user}"}}', 0) or 0

    def run(*args, code=0):
        lab.ctl("kv", *args, "--node", 0, code=code, env=credential(lab, "count"))

    run("put", "count/a", "x" * 1000)
    run("get", "count/a")
    run("get", "shop/cart", code=4)
    lab.ctl("kv", "put", "other", "value", "--node", 0, code=0)
    until(lambda: metric("errors_total") >= 1, PATIENCE, "the denied request is an error")
    for name, least in (("commands_total", 3), ("command_duration_seconds_count", 1),
                        ("received_bytes_total", 1000), ("sent_bytes_total", 1000)):
        expect(metric(name) >= least, f"{name} is {metric(name)}")
    until(lambda: metric("commands_total", "(local)"), PATIENCE, "cairnctl is an application")


def slow_requests(lab):
    def reports():
        events = lab.ctl("events", "-o", "json", code=0).json()["events"]
        return [e["text"] for e in events if e["event"] == "slow_requests"]

    def is_reported():
        paused = [lab.pid("cairn-dataplane", node) for node in (1, 2)]
        for number in signal.SIGSTOP, signal.SIGCONT:
            for pid in paused:
                os.kill(pid, number)
            time.sleep(0.25)
        return [text for text in reports() if text.startswith("user shop (libcairn)")]

    with libcairn_writer(lab, "shop", "shop/order"), redis_writer(lab, 0):
        text = until(is_reported, PATIENCE, "an event names the credential")[-1]
    note("  " + text)
    expect(re.search(r"slowest: put from [\d.]+: shop/\w+$", text), "it has an address and a key")
    expect(not any("(cairn)" in text for text in reports()), "the gateway reports for itself")


def test(build, args):
    with Lab(build) as lab:
        lab.up_patient("--secure", "--shards", 2, "--workers", 2, "--wal-bytes", "16MiB")
        for user in "shop", "mail", "count":
            lab.ctl("client", "add", user, "--read", user + "/", "--write", user + "/", "--out",
                    lab.path(user + ".key"), code=0)
        play_parts(lab, args, (top, trace, counters, slow_requests))


main(test)
