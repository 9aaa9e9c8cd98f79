#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""accounting.py BUILD_DIR [PART...]: top, the metrics and the events name the applications of a
hosted database by their users and keys."""
import json
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Client, Error, Lab, expect, labs, note, until

PASSWORD = "a-password-of-sufficient-length"
VALUE = "a-private-value"
PATIENCE = 60
USERS = "shop", "count", "worker", "report"


def connect(database, user):
    client = Client(database.address(0))
    client.says("OK", "auth", user, PASSWORD)
    return client


def metric(lab, user, name):
    return lab.metric(f'cairn_user_{name}{{interface="hosted/jobs",user="{user}"}}', 0)


def busiest(lab, database):
    def run():
        while not stop.wait(0.005):
            client.many(commands)
            rounds.append(None)

    def agrees():
        before, started = len(rounds), time.monotonic()
        top = lab.ctl("top", "--count", 1, "-o", "json", code=0).json()
        rate = (len(rounds) - before) / (time.monotonic() - started)
        expect(VALUE not in json.dumps(top) and PASSWORD not in json.dumps(top), f"secrets: {top}")
        rates = {(row.get("key", row.get("name")), row.get("user"), row.get("database")):
                 row["requests_s"] for row in top["programs"] + top["keys"]}
        pairs = [(rates.get((name, "shop", "jobs/2"), 0), count * rate)
                 for name, count in (("web", 100), ("cart:1", 50), ("queue", 30))]
        note(f"  top and truth: {pairs}")
        return all(abs(shown - truth) < 0.2 * truth for shown, truth in pairs) and top

    commands = [("get", "cart:1")] * 50 + [("eval", "return 1", 1, "queue", VALUE)] * 30 + [
        ("echo", VALUE), ("eval", "return 1", 0, VALUE), ("auth", PASSWORD, "x"), (VALUE,)] * 5
    stop, rounds, thread = threading.Event(), [], threading.Thread(target=run)
    with Client(database.address(0)) as client:
        client.many([("hello", 2, "auth", "shop", PASSWORD, "setname", "web"), ("select", 2),
                     ("select", 99)])
        thread.start()
        try:
            top = until(agrees, PATIENCE, "top names the application and its keys")
        finally:
            stop.set()
            thread.join()
    expect(any(row.get("name") == "web" and row["address"].startswith("127.")
               for row in top["programs"]), f"and its address: {top}")


def counters(lab, database):
    with connect(database, "count") as c:
        c.says(Error("WRONGPASS"), "auth", PASSWORD, "count")
        c.many([("set", "k", "x" * 1000), *[("get", "k")] * 50, ("incr", "k"),
                ("multi",), ("auth", PASSWORD, "count"), ("discard",)])
    until(lambda: metric(lab, "count", "command_duration_seconds_count") == 57, PATIENCE,
          "every command is timed once")
    expect(metric(lab, "count", "commands_total") == 57, "and counted")
    expect(metric(lab, "count", "errors_total") == 2, "so is every error")
    expect(2000 < metric(lab, "count", "received_bytes_total") < 2500, "and the bytes received")
    expect(50000 < metric(lab, "count", "sent_bytes_total") < 52000, "and the bytes sent")
    expect(PASSWORD not in lab.ctl("metrics", code=0).out, "a refused name is no user")


def blocking(lab, database):
    with connect(database, "worker") as c:
        c.many([("blpop", "empty", 3), ("ping",)])
    until(lambda: metric(lab, "worker", "command_duration_seconds_count") == 2, PATIENCE,
          "only AUTH and PING are timed")
    expect(metric(lab, "worker", "commands_total") == 3, "BLPOP is counted")
    expect(metric(lab, "worker", "command_duration_seconds_sum") < 3, "PING's time omits the wait")


def slow(lab, database):
    def event():
        events = lab.ctl("events", "-o", "json", code=0).json()["events"]
        return next((e["text"] for e in events if e["event"] == "slow_requests" and
                     e["text"].startswith("user report (hosted/jobs)") and "eval" in e["text"]), "")

    script = "local s = redis.call('time')[1] while redis.call('time')[1] - s < 2 do end"
    with connect(database, "report") as c:
        c("eval", script, 1, "totals", VALUE * 20000)  # it arrives in several reads
    text = until(event, PATIENCE, "an event names the slow command")
    expect("slowest: eval from 127." in text and text.endswith(": totals"), text)


def test(build, args):
    with Lab(build) as lab:
        lab.up("--nodes", 1)
        for user in USERS:
            lab.ctl("redis", "--", "acl", "setuser", user, "on", ">" + PASSWORD, "~*", "+@all",
                    code=0)
        database = lab.create("jobs", "--memory", "24MiB")
        for part in args or ("busiest", "counters", "blocking", "slow"):
            globals()[part](lab, database)
            note(f"{part}: passed")


labs.main(test)
