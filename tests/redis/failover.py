#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""failover.py BUILD_DIR: the manual's client examples and HAProxy configuration write again within
5 s after their node is killed, loses power or loses its data network. The test runs in its own
network and mount namespaces, with a client network that is separate from the data network."""
import contextlib
import os
import re
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import program
from harness import fetched, lab as labs
from harness.lab import expect, note, until
from harness.namespaces import isolate
from harness.resp import Lab, answers

LIMIT_S = 5
DOCS = os.path.join(program.HERE, "..", "..", "docs", "guides")
ADDRESSES = [f"10.78.{node}.2" for node in range(3)]

# A writer reconnects until it is at node 0, and then prints its node after each successful write.
PYTHON = """
import redis, time
while True:
    exec(%r)
    if client.info("consensus")["node"] == 0:
        break
while not time.sleep(0.1):
    try:
        client.set("shop:k", 1)
        print(client.info("consensus")["node"], flush=True)
    except redis.RedisError:
        pass
"""
NODE = """
const Redis = require("ioredis"), { createClient, createSentinel } = require("redis");
const open = async () => { %s; return client; };
const node = async (client) => (await client.info("consensus")).match(/node:(.)/)[1];
(async () => {
  let client;
  do client = await open(); while (await node(client) !== "0");
  for (;;) {
    await client.set("shop:k", "1").then(() => node(client)).then(console.log, () => {});
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
})();
"""


def page(name):
    with open(os.path.join(DOCS, name)) as f:
        return f.read()


def blocks(language, heading="Sentinel mode"):
    section = page("redis-failover.md").split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(rf"```{language}\n(.*?)```", section, re.S)


def examples():
    """Returns {name: command}."""
    rows = dict(re.findall(r"\| \w+, (\S+) \| `(.*)` \|", page("redis.md")))
    python = {"redis-py, HAProxy": "client = " + rows["redis-py"],
              "redis-py, DNS": "client = " + rows["redis-py"].replace("@cairn:", "@all-nodes:"),
              "redis-py, Sentinel": blocks("python")[0]}
    node = {}
    for name, block in zip(("ioredis", "node-redis"), blocks("js"), strict=True):
        node[f"{name}, HAProxy"] = "const client = " + rows[name]
        node[f"{name}, Sentinel"] = block
    return {**{name: [program.DEBIAN_PYTHON, "-c", PYTHON % code] for name, code in python.items()},
            **{name: ["node", "-e", NODE % code] for name, code in node.items()}}


def ip(arguments):
    subprocess.run(["ip", *arguments.split()], check=True)


def add_client_network(lab):
    for node, namespace in enumerate(lab.description()["netns"][:3]):
        ip(f"link add client{node} up type veth peer name clients netns {namespace}")
        ip(f"address add 10.78.{node}.1/24 dev client{node}")
        ip(f"-n {namespace} address add {ADDRESSES[node]}/24 dev clients")
        ip(f"-n {namespace} link set clients up")
    with open(lab.path("hosts"), "w") as f:
        f.write("127.0.0.1 localhost cairn\n")
        f.writelines(f"{address} node{n} all-nodes\n" for n, address in enumerate(ADDRESSES))
    subprocess.run(["mount", "--bind", lab.path("hosts"), "/etc/hosts"], check=True)


@contextlib.contextmanager
def killed_processes(lab, _):
    lab.ctl("lab", "kill", 0, code=0)
    yield
    lab.ctl("lab", "start", 0, code=0)


@contextlib.contextmanager
def power_loss(lab, namespace):
    ip(f"-n {namespace} route add blackhole 10.78.0.1/32")  # not even a reset reaches the clients
    with killed_processes(lab, namespace):
        yield
    ip(f"-n {namespace} route del blackhole 10.78.0.1/32")


@contextlib.contextmanager
def cut_data_network(_, namespace):
    ip(f"-n {namespace} link set eth0 down")
    yield
    ip(f"-n {namespace} link set eth0 up")


class Process:
    """Records when each distinct line of output first appeared."""

    def __init__(self, lab, command):
        with open(lab.path("clients.log"), "a") as log:
            self.child = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True)
        lab.children.append(self.child)
        self.seen = {}
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.child.stdout:
            self.seen.setdefault(line.strip(), time.monotonic())

    def moved_at(self):
        return min((self.seen[node] for node in "12" if node in self.seen), default=None)


def await_gateways():
    for address in ADDRESSES:
        until(lambda: isinstance(answers(f"{address}:6379", "sentinel", "masters"), list), 60,
              f"the gateway at {address} serves")


def survive(lab, failure, clients):
    lab.serving(60)
    await_gateways()
    proxy = Process(lab, ["haproxy", "-db", "-f", lab.path("haproxy.cfg")])
    until(lambda: answers("cairn:6379", "ping"), 30, "HAProxy listens")
    writers = {name: Process(lab, command) for name, command in clients.items()}
    for name, writer in writers.items():
        until(lambda: writer.seen, 60, f"{name} writes")
    began = time.monotonic()
    with failure(lab, lab.description()["netns"][0]):
        for name, writer in writers.items():
            until(writer.moved_at, 30, f"{failure.__name__}: {name} moves to another node")
            seconds = writer.moved_at() - began
            note(f"{failure.__name__}: {name}: {seconds:.1f} s")
            expect(0 < seconds < LIMIT_S, f"the failover takes less than {LIMIT_S} s")
        for process in proxy, *writers.values():
            process.child.kill()
            process.child.wait()


def test(build, _):
    modules = fetched.npm(build, "node-failover-1", ["ioredis@6.2.0", "redis@6.4.0"])
    os.environ.update(RESOLV_MULTI="on", NODE_PATH=os.path.join(modules, "node_modules"))
    os.environ["CURRENT_REDIS_PY"] = fetched.redis_py(build)
    isolate()
    with Lab(build) as lab:
        lab.up("--links", "veth", "--wal-bytes", "32MiB")
        add_client_network(lab)
        lab.configure(range(3), listen='"0.0.0.0:6379"')
        lab.ctl("app", "create", "shop", "--password-file", "-", data="PASSWORD\n", code=0)
        with open(lab.path("haproxy.cfg"), "w") as f:
            f.write(blocks("haproxy", "HAProxy")[0])
        for failure in killed_processes, power_loss, cut_data_network:
            survive(lab, failure, examples())
        await_gateways()


if __name__ == "__main__":
    labs.main(test)
