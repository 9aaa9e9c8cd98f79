# SPDX-License-Identifier: Apache-2.0
"""A lab with a continuous backup to an object store on loopback, and a load to check it with."""
import json
import random
import shutil
import subprocess
import threading
import time
from pathlib import Path

import rig
from harness import fetched
from harness.ports import free_port
from rig import Client, expect, note, until

FAR, USER, SECRET = "far:cairn", "backups", "only-for-this-test"
ACCOUNTS, BALANCE = [f"account{i}" for i in range(50)], 1000
TRANSFER = """redis.call('decrby', KEYS[1], ARGV[1]) redis.call('incrby', KEYS[2], ARGV[1])
return redis.call('set', KEYS[3], ARGV[2])"""


class Lab(rig.Lab):
    def recorded(self, args):
        return list(map(str, args))  # restores contradict any history

    def tool(self, *command, check=True):
        return subprocess.run(command, env=self.env, capture_output=True, text=True, check=check,
                              input="probe", timeout=120)

    def store_command(self, port):
        data = Path(self.path("store"))
        data.mkdir()
        if not shutil.which("micromamba"):
            note("micromamba is not installed, so rclone's WebDAV server replaces SeaweedFS")
            return (["rclone", "serve", "webdav", data, "--addr", f"127.0.0.1:{port}"],
                    f"type = webdav\nurl = http://127.0.0.1:{port}")
        (data / "users.json").write_text(json.dumps({"identities": [{
            "name": USER, "actions": ["Admin", "Read", "Write", "List"],
            "credentials": [{"accessKey": USER, "secretKey": SECRET}]}]}))
        ports = [f"-{name}={free_port()}" for name in (
            "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port",
            "filer.port.grpc", "s3.port.grpc")]
        return ([fetched.seaweedfs(Path(self.bin).parent), "server", f"-dir={data}", *ports,
                 "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
                 "-master.volumeSizeLimitMB=64", "-volume.max=32", "-s3", f"-s3.port={port}",
                 "-s3.port.iceberg=0", f"-s3.config={data}/users.json"],
                f"type = s3\nprovider = SeaweedFS\naccess_key_id = {USER}\n"
                f"secret_access_key = {SECRET}\nendpoint = http://127.0.0.1:{port}")

    def start_store(self):
        command, remote = self.store_command(free_port())
        self.env["RCLONE_CONFIG"] = self.path("rclone.conf")
        self.env.pop("AWS_CA_BUNDLE", None)
        Path(self.env["RCLONE_CONFIG"]).write_text(f"[far]\n{remote}\n")
        self.children.append(subprocess.Popen(command, stdout=subprocess.DEVNULL,
                                              stderr=subprocess.DEVNULL))
        until(lambda: self.tool("rclone", "rcat", f"{FAR}/notes.txt", check=False).returncode == 0,
              180, "the store accepts a file")

    def schedule(self, destination, *options):
        key = self.env["CAIRN_BACKUP_KEY"] = self.path("backup-key.txt")
        self.tool("age-keygen", "-o", key, check=False)
        recipient = self.tool("age-keygen", "-y", key).stdout.strip()
        for node in range(self.description()["nodes"]):
            self.ctl("backups", "schedule", destination, "--recipient", recipient, *options,
                     "--config", f"{self.dir}/node{node}/node.toml", code=0)

    def recorders(self):
        time.sleep(0.2)
        nodes = self.ctl("backups", "status", "-o", "json").json()["nodes"]
        return [{**node.get("recorder", {}), "chain": node.get("history")} for node in nodes]

    def await_cut(self):
        """Waits until the present state is restorable. Returns the time of a cut that has it."""
        after_ms = time.time() * 1000 + 200  # a cut is dated slightly after its instant
        return until(lambda: [r["cut_ms"] for r in self.recorders()
                              if r.get("cut_ms", 0) > after_ms and r["chain"] == r["history"]],
                     150, "a restorable cut")[0]


def deltas(far):
    return sorted(far.glob("deltas-*/*.age"), key=lambda path: path.name)


def put(lab, value):
    lab.ctl("kv", "put", "marker", value, code=0)
    return lab.await_cut()


def restores(lab, far, value, *options):
    said = lab.ctl("backups", "restore", far, "--prefix", "marker", "--force", *options, code=0).err
    expect(lab.ctl("kv", "get", "marker", code=0).out == f"{value}\n", f"not {value}: {said}")
    return said


class Load:
    """Transfers between accounts, and a job queue in a hosted database. After each job, the
    producer stores its number in the gateway, so a snapshot has the job if it has the number."""

    def __init__(self, lab, jobs):
        self.is_running, self.rng = True, random.Random(1)
        self.threads = [threading.Thread(target=self.repeat, daemon=True,
                                         args=(step, Client(lab.redis(node)), jobs.connect()))
                        for node, step in enumerate((self.transfer, self.produce, self.consume))]
        for thread in self.threads:
            thread.start()

    def repeat(self, step, gateway, queue):
        with gateway, queue:
            try:
                while self.is_running:
                    step(gateway, queue)
                    time.sleep(0.002)
            except (OSError, EOFError):
                pass  # the nodes are gone

    def transfer(self, gateway, _):
        gateway("EVAL", TRANSFER, 3, *self.rng.sample(ACCOUNTS, 2), "time",
                self.rng.randrange(100), repr(time.time()))

    @staticmethod
    def produce(gateway, queue):
        job = queue("EVAL", "local n = redis.call('incr', 'made') redis.call('lpush', 'todo', n) "
                    "redis.call('set', 'time', ARGV[1]) return n", 0, repr(time.time()))
        if isinstance(job, int):
            gateway("SET", "announced", job)

    @staticmethod
    def consume(_, queue):
        queue("RPOPLPUSH", "todo", "done")

    def stop(self):
        self.is_running = False
        for thread in self.threads:
            thread.join()


def open_accounts(lab):
    with Client(lab.redis(0)) as gateway:
        gateway.says("OK", "MSET", *(word for name in ACCOUNTS for word in (name, BALANCE)))


def audit(lab, jobs):
    """Checks the data of Load, and returns the time of the last transfer or job, if earlier."""
    with Client(lab.redis(0)) as gateway, jobs.connect() as queue:
        total = sum(map(int, gateway("MGET", *ACCOUNTS)))
        expect(total == BALANCE * len(ACCOUNTS), f"the accounts total {total}")
        made, announced = int(queue("GET", "made")), int(gateway("GET", "announced"))
        found = queue("LRANGE", "todo", 0, -1) + queue("LRANGE", "done", 0, -1)
        expect(list(map(int, found)) == list(range(made, 0, -1)), "each job is in one list")
        expect(made - announced in (0, 1), f"{made} jobs, of which {announced} were announced")
        return min(float(gateway("GET", "time")), float(queue("GET", "time")))
