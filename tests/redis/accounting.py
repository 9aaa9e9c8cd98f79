#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""accounting.py BUILD_DIR [PART...]: top, the metrics and the events name each application by its
user and its keys. The part `stalled_disk` needs root."""
import contextlib
import os
import pathlib
import re
import shutil
import sys
import threading
import time
import urllib.request

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.disks import StallableDisk, stalled
from harness.lab import expect, note, until
from harness.namespaces import new_mounts
from harness.resp import Client, Lab
from harness.smoke.operations.remote import play_parts

PASSWORD = "a-password-of-sufficient-length"
VALUE = "a-private-value"
PATIENCE = 60


def connect(lab, user, node=0):
    client = Client(lab.redis(node))
    client.says("OK", "auth", user, PASSWORD)
    return client


def public(lab, path):
    with urllib.request.urlopen(f"http://{lab.description()['metrics'][0]}{path}",
                                timeout=20) as response:
        return response.read().decode()


@contextlib.contextmanager
def repeating(client, commands, pause):
    """Yields a function that returns how often per second the commands have run."""
    stop, rounds, started = threading.Event(), [0], time.monotonic()

    def run():
        while not stop.wait(pause):
            client.many(commands)
            rounds[0] += 1

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield lambda: rounds[0] / (time.monotonic() - started)
    finally:
        stop.set()
        thread.join()
        client.close()


def find(rows, **wanted):
    return next((row for row in rows if wanted.items() <= row.items()), None)


def busiest(lab):
    def agrees():
        top = lab.ctl("top", "--count", 1, "-o", "json", code=0).json()
        rows = [(find(top["programs"], user="shop", name="web", database="3"), 200 * shop()),
                (find(top["keys"], key="cart:1", user="shop", database="3"), 150 * shop()),
                (find(top["programs"], user="mail", database="4"), 2 * mail()),
                (find(top["keys"], key="queue", database="4"), 2 * mail())]
        note(f"  top and truth: {[(row and row['requests_s'], round(n)) for row, n in rows]}")
        return all(row and abs(row["requests_s"] / truth - 1) < 0.2 for row, truth in rows) and top

    web = connect(lab, "shop")
    web.says("OK", "client", "setname", "web")
    reads = [("get", "cart:1")] * 150 + [("get", f"item:{i}") for i in range(50)]
    with repeating(web, reads, 0.005) as shop, \
            repeating(connect(lab, "mail", 1), [("incr", "queue"), ("strlen", "queue")],
                      0.005) as mail:
        top = until(agrees, PATIENCE, "top names both applications, with their rates")
        expect(find(top["keys"], key="queue")["writes_s"] > 0, "writes are told from reads")
        table = lab.ctl("top", "--count", 1, "-o", "table", code=0).out
        expect(re.search(r"^cart:1 .* shop +3$", table, re.M), f"so does the table: {table}")
        shown = public(lab, "/v1/overview") + public(lab, "/metrics")
        expect('"shop"' in shown and "cart:1" not in shown, "the open port names users, not keys")


def counters(lab):
    def metric(name):
        return lab.metric(f'cairn_user_{name}{{interface="gateway",user="count"}}', 0)

    with connect(lab, "count") as c:
        c.many([("set", "k", "x" * 1000), *[("get", "k")] * 50, ("incr", "k"), ("nonsense",),
                ("multi",), ("get", "k"), ("exec",)])
        expect(" tot-cmds=57" in c("client", "info").decode(), "CLIENT INFO counts commands")
    until(lambda: metric("commands_total") == 58, PATIENCE, "every command is counted once")
    expect(metric("errors_total") == 2, "so is every error")
    expect(metric("command_duration_seconds_count") == 57, "all but the queued one are timed")
    expect(2000 < metric("received_bytes_total") < 2500, "and the bytes received")
    until(lambda: 51000 < metric("sent_bytes_total") < 53000, PATIENCE, "and the bytes sent")
    with Client(lab.operator(0)) as c:
        stats = c("info", "commandstats").decode()
    expect(re.search(r"cmdstat_set:calls=\d+,usec=[1-9]", stats), f"INFO has times: {stats}")


def many_users(lab):
    with Client(lab.operator(2)) as c:
        for i in range(34):
            c.says("OK", "acl", "setuser", f"u{i}", "on", ">" + PASSWORD, "+ping")
    for i in range(34):
        connect(lab, f"u{i}", 2).close()

    def users():
        return re.findall(r'^cairn_user_commands_total{interface="gateway",user="(.*)"',
                          lab.ctl("metrics", *lab.socket(2), code=0).out, re.M)

    until(lambda: "(others)" in users(), PATIENCE, "further users share a row")
    expect(len(users()) == 32, f"the labels are bounded: {users()}")


def slow_event(lab, since, cause):
    events = lab.ctl("events", "--since", f"@{since:.3f}", "-o", "json", code=0).json()["events"]
    texts = [e["text"] for e in events if e["event"] == "slow_requests"]
    return next((t for t in texts if t.startswith("user shop ") and cause in t), None)


def slow_script(lab):
    since = time.time() - 1
    with connect(lab, "shop") as c:
        c("eval", "while true do end", 1, "report", VALUE)
    text = until(lambda: slow_event(lab, since, "the CPU time"), PATIENCE, "an event names it")
    expect(re.search(r"slowest: eval from 127\.\S+ in db 3: report$", text), text)
    shown = public(lab, "/v1/overview")
    expect("the CPU time" in shown and ": report" not in shown, "the open port omits its key")
    bundle = lab.ctl("support", "-").out
    expect(bundle.count("the CPU time") >= 2 and ": report" not in bundle,
           "so do the events and the log in a support bundle")


def stalled_disk(lab):
    data = os.path.join(lab.dir, "node1", "data")
    lab.ctl("lab", "kill", 1, code=0)
    os.rename(data, data + ".moved")
    with contextlib.closing(StallableDisk(lab.path("disk"), data, 128)) as disk:
        shutil.copytree(data + ".moved", data, dirs_exist_ok=True)
        os.sync()
        lab.ctl("lab", "start", 1, code=0)
        lab.serving(PATIENCE)
        with repeating(connect(lab, "shop"), [("set", "order:7", VALUE)], 0.01):
            def is_blamed():
                since = time.time() - 1
                with stalled([disk]):
                    time.sleep(1)
                with contextlib.suppress(labs.Failed):
                    return until(lambda: slow_event(lab, since, "the disk of node1"), 15, "")
                return None

            text = until(is_blamed, 3 * PATIENCE, "an event names the user and the disk")
        note("  " + text)
        expect(text.endswith("order:7") and VALUE not in text, "it has the key, but no value")
        lab.ctl("lab", "kill", 1, code=0)


def test(build, args):
    is_root = os.geteuid() == 0
    if is_root:
        new_mounts()
    with Lab(build) as lab:
        lab.up_patient("--wal-bytes", "16MiB", threads=2, script_ms=300)
        with Client(lab.operator(0)) as c:
            for user, db in ("shop", 3), ("mail", 4), ("count", 5):
                c.says("OK", "acl", "setuser", user, "on", ">" + PASSWORD, "~*", "+@all",
                       f"db={db}")
        play_parts(lab, args, (busiest, counters, many_users, slow_script,
                               *[stalled_disk] * is_root))


labs.main(test)
