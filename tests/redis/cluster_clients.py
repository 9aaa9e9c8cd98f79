#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""cluster_clients.py BUILD_DIR [applications|tools|failover]...: real cluster clients, on Cairn's
cluster ports and on a real Redis Cluster.

applications  the rows of docs/reference/redis-applications.md that name a cluster client
tools         redis-cli --cluster check and redis-benchmark --cluster, which must load all gateways
failover      the manual's clients pause no longer than with Redis when a machine loses power"""
import os
import re
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import libraries
from cluster_rig import PORT, Cairn, Redis
from failover import blocks
from harness import fetched, lab as labs
from harness.lab import expect, note, until
from harness.namespaces import isolate
from harness.resp import Client, Lab

LIMIT_S = 5
# A client has recovered once it has written this many keys, because some learn one slot at a time.
RECOVERED_WRITES = 30

# Each writer sets one new key after another, retries it after an error, and prints a line for it.
WRITERS = {
    "python": """
import itertools, time, redis
%s
for i in itertools.count():
    while not time.sleep(0.01):
        try:
            print(client.set(f"shop:{i}", 1), flush=True)
            break
        except (redis.RedisError, redis.exceptions.RedisClusterException):
            pass
""",
    "js": """
const Redis = require("ioredis"), { createCluster } = require("redis");
(async () => {
  %s;
  for (let i = 0; ; await new Promise((resolve) => setTimeout(resolve, 10)))
    await client.set(`shop:${i}`, "1").then(() => console.log(i++), () => {});
})();
""",
    "php": """
require "Predis/autoload.php";
%s
for ($i = 0; ; usleep(10000)) {
    try {
        if (@$client->set("shop:$i", "1"))
            echo $i++, "\\n";
    } catch (Exception $e) {
    }
}
""",
    "ruby": """
require "redis-clustering"
%s
$stdout.sync = true
(0..).each do |i|
  sleep 0.01
  puts client.set("shop:#{i}", 1)
rescue Redis::BaseError, RedisClient::Error
  retry
end
"""}
CLIENTS = {"python": ["redis-py"], "js": ["ioredis", "node-redis"], "php": ["phpredis", "Predis"],
           "ruby": ["redis-rb"]}


def applications(systems, commands, env):
    with open(libraries.MANUAL) as f:
        rows = re.findall(r"^\| (.+?) \| (.+?) \|.*\| Yes \|$", f.read(), re.M)
    expect(rows, "the manual lists applications with a cluster client")
    failed = []
    for name, language in rows:
        for system in systems:
            system.clear()
            done = libraries.run([*commands[language], name], system.seeds,
                                 env | {"REDIS_CLUSTER": "1"})
            note(f"{name} on {system.name}: {done.stderr[-900:] if done.returncode else 'works'}")
            failed += [f"{name} on {system.name}"] * (done.returncode != 0)
    expect(not failed, f"the manual is wrong about {failed}")


def command_counts(cairn):
    counts = []
    for seed in cairn.seeds:
        with Client(seed) as client:
            counts.append(int(client.info()["total_commands_processed"]))
    return counts


def expect_spread(cairn, name, command, env):
    before = command_counts(cairn)
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=300, check=True)
    expect(not re.search("error", done.stdout + done.stderr, re.I), done.stdout + done.stderr)
    counts = [after - count for count, after in zip(before, command_counts(cairn))]
    parts = [count / sum(counts) for count in counts]
    note(f"{name}: the gateways serve " + ", ".join(f"{part:.1%}" for part in parts))
    expect(all(0.25 <= part <= 0.42 for part in parts), "each gateway serves 25% to 42%")


def tools(cairn, commands, env):
    for seed in cairn.seeds:
        report = subprocess.run(["redis-cli", "--cluster", "check", seed], capture_output=True,
                                text=True, check=True).stdout
        expect("All nodes agree" in report and "All 16384 slots covered" in report, report)
    host = cairn.seeds[0].split(":")[0]
    expect_spread(cairn, "redis-benchmark", [
        "redis-benchmark", "--cluster", "-h", host, "-p", str(PORT), "-q", "-c", "3", "-n", "9000",
        "-r", "100000", "-t", "ping,set,get,incr,hset,mset"], env)
    expect_spread(cairn, "redis-py", [commands["Python"][0], "-c", f"""if True:
        import redis
        client = redis.RedisCluster("{host}", {PORT})
        for i in range(3000):
            assert client.set(i, i) and client.get(i) == b"%d" % i"""], env)


class Writer:
    def __init__(self, lab, command, env):
        with open(lab.path("clients.log"), "a") as log:
            self.child = subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=log)
        lab.children.append(self.child)
        self.times = []
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for _ in self.child.stdout:
            self.times.append(time.monotonic())

    def recovered_at(self, lost_at):
        return [at for at in self.times if at > lost_at][RECOVERED_WRITES:][:1]


def start_writers(lab, system, commands, env):
    """Most clients know only the machine that will fail."""
    interpreters = {"python": [commands["Python"][0], "-c"], "js": ["node", "-e"],
                    "php": [*commands["PHP"][:-1], "-r"], "ruby": ["ruby", "-e"]}
    writers = {}
    for language, names in CLIENTS.items():
        for name, block in zip(names, blocks(language, "Redis Cluster clients"), strict=True):
            source = WRITERS[language] % re.sub(
                rf"node(\d):{PORT}", lambda found: system.seeds[int(found[1])], block)
            writers[name] = Writer(lab, [*interpreters[language], source], env)
    return writers


def measure_pauses(lab, system, commands, env):
    writers = start_writers(lab, system, commands, env)
    for name, writer in writers.items():
        until(lambda: len(writer.times) > RECOVERED_WRITES, 60, f"{name} writes to {system.name}")
    began = time.monotonic()
    system.power_off(0)
    lost_at = time.monotonic()
    while time.monotonic() - began < 60 and \
            not all(writer.recovered_at(lost_at) for writer in writers.values()):
        time.sleep(0.1)
    for writer in writers.values():
        writer.child.kill()
        writer.child.wait()
    system.power_on(0)
    return {name: min([*writer.recovered_at(lost_at), float("inf")]) - began
            for name, writer in writers.items()}


def failover(lab, systems, commands, env):
    on_redis, on_cairn = (measure_pauses(lab, system, commands, env) for system in systems)
    for name, pause in on_cairn.items():
        note(f"{name} pauses for {pause:.1f} s, and with Redis for {on_redis[name]:.1f} s")
    slow = [name for name, pause in on_cairn.items() if pause >= min(on_redis[name], 2 * LIMIT_S)]
    expect(not slow, f"{slow} pause for too long")


def test(build, parts):
    commands, env = libraries.install(build)
    env = dict(os.environ, **env)
    env["PYTHONPATH"] = f"{fetched.redis_py(build)}:{env['PYTHONPATH']}"
    isolate()
    with Lab(build) as lab:
        systems = _, cairn = Redis(lab), Cairn(lab)
        if not parts or "applications" in parts:
            applications(systems, commands, env)
        if not parts or "tools" in parts:
            tools(cairn, commands, env)
        if not parts or "failover" in parts:
            failover(lab, systems, commands, env)
            cairn.await_formed()


labs.main(test)
