#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""lost_writes.py BUILD_DIR: the power fails, one disk loses acknowledged writes, and the cluster
resumes without the only other copy. That node must raise the alarm when it returns. The test then
follows docs/guides/lost-writes.md."""
import glob
import os
import pathlib
import shutil
import subprocess
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until
from harness.ports import free_port

ALARM = "CAIRN-0178"
BLOCK = 4096
SUPERBLOCKS = 2 * BLOCK
COPY_CONFIG = """[node]
id = 1
data = "{copy}/data"
runtime = "{copy}/run"
[cluster]
id = "{cluster}"
keys = "{copy}/cluster.keys"
[cpu]
workers = 1
[memory]
keys_max = 20000
value_bytes = "8MiB"
hugepages = "never"
[net]
device = "udp:"
address = "127.0.0.1"
port = {port}
"""


def path(lab, node, *names):
    return pathlib.Path(lab.dir, f"node{node}", *names)


def util(lab, *args, code):
    done = subprocess.run([os.path.join(lab.bin, "cairnutil"), *map(str, args)],
                          capture_output=True, text=True, timeout=60, check=False)
    expect(done.returncode == code, f"wanted exit {code}: {done}")
    return done.stdout + done.stderr


def try_put(lab, key, value, *args):
    """Bypasses the recorded history, which the lost writes would make non-linearizable."""
    command = [lab.ctl_path, "kv", "put", key, value, "--timeout", "1s", *args]
    return subprocess.run(command, env=lab.env, capture_output=True, timeout=60,
                          check=False).returncode == 0


def put(lab, key, value, *args):
    until(lambda: try_put(lab, key, value, *args), 60, f"{key} is written")


def start(lab, *nodes):
    for node in nodes:
        lab.ctl("lab", "start", node, "-w", "1ms")


def cut_power(lab):
    """A reboot changes the boot ID, and empties the runtime directories."""
    runtimes = [os.path.dirname(control) for control in lab.description()["control"]]
    lab.ctl("lab", "kill", "all", code=0)
    boot = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    for node, runtime in enumerate(runtimes):
        trusted = path(lab, node, "data", "trusted")
        trusted.write_text(trusted.read_text().replace(boot, "earlier"))
        for name in os.listdir(runtime):
            if name.startswith("dataplane.") and name != "dataplane.lock":
                os.unlink(os.path.join(runtime, name))


def resume(lab, value):
    """Starts nodes 0 and 2, and ends their wait for node 1."""
    def serves():
        lab.ctl("cluster", "resume", "--yes", *lab.socket(0))
        return try_put(lab, "later", value, "--node", "0")

    start(lab, 0, 2)
    until(serves, 120, "the cluster resumes")


def lose_tail(lab, node, marker):
    log = path(lab, node, "data", "stream-0.wal")
    data = log.read_bytes()
    offset = data.index(marker) // BLOCK * BLOCK
    with open(log, "r+b") as f:
        f.seek(offset)
        f.write(bytes(len(data) - offset))


def await_alarm(lab):
    for node in range(3):
        until(lambda: ALARM in lab.ctl("health", *lab.socket(node)).err, 60,
              f"node {node} reports the alarm")
        expect(lab.ctl("health", *lab.socket(node)).code != 0, f"node {node} is not healthy")
    until(lambda: lab.state(1) == "EVIDENCE", 30, "status shows the node")
    expect(lab.metric("cairn_cluster_writes_lost") == 1, "the metric is set")


def export_copy(lab, logs):
    """Starts a copy of the logs as a cluster of its own, and returns its export."""
    copy = pathlib.Path(lab.path("copy"))
    (copy / "data").mkdir(parents=True)
    for log in logs.glob("stream-*.wal"):
        shutil.copy(log, copy / "data")
    lab.ctl("keys", "new", copy / "cluster.keys", code=0)
    config, cluster = copy / "node.toml", lab.description()["cluster"]
    port = free_port()
    config.write_text(COPY_CONFIG.format(copy=copy, cluster=cluster, port=port))
    util(lab, "recover", "--unsafe", "--outdated", "--no-copy", "--yes", "--config", config, code=0)
    with open(copy / "data" / "stream-0.wal", "rb") as f:
        recovered = f"{int.from_bytes(f.read(32)[24:], 'little'):016x}"
    config.write_text(config.read_text().replace(cluster, recovered))
    with open(copy / "cairnd.log", "w") as log:
        daemon = subprocess.Popen([os.path.join(lab.bin, "cairnd"), "-c", config], stderr=log)
    try:
        control = ("--socket", copy / "run" / "cairnd.sock")
        until(lambda: daemon.poll() is not None or lab.ctl("health", *control).code in (0, 8), 60,
              "the copy serves")
        expect(daemon.poll() is None, f"the copy runs: {(copy / 'cairnd.log').read_text()}")
        done = subprocess.run([lab.ctl_path, "kv", "export", "--endpoints", f"127.0.0.1:{port}"],
                              env=dict(os.environ, CAIRN_KEY=str(copy / "run" / "client.key")),
                              capture_output=True, text=True, timeout=60, check=False)
        expect(done.returncode == 0, f"the export: {done}")
        return done.stdout
    finally:
        daemon.terminate()
        daemon.wait()


def lose_writes(lab):
    put(lab, "account", "old")
    lab.ctl("lab", "kill", 2, code=0)
    put(lab, "other", "value")
    put(lab, "account", "ACKNOWLEDGED")
    # The peers record a write a few heartbeats later, and then stop writing.
    size = None
    while size != (size := path(lab, 1, "data", "stream-0.wal").read_bytes()):
        time.sleep(2)
    cut_power(lab)
    lose_tail(lab, 0, b"ACKNOWLEDGED")
    resume(lab, "value")
    # The proof must survive another restart of the nodes that resumed.
    cut_power(lab)
    resume(lab, "again")


def test(build, _):
    with Lab(build) as lab:
        lab.up("--wal-bytes", "16MiB", "--keys", 20000, "--workers", 1, "--shards", 1)
        config, log = path(lab, 1, "node.toml"), path(lab, 1, "data", "stream-0.wal")
        expect("CAIRN-0179" in util(lab, "rejoin", "--config", config, code=5), "no rejoin yet")
        lose_writes(lab)
        before = log.read_bytes()[SUPERBLOCKS:].rstrip(b"\0")
        start(lab, 1)
        await_alarm(lab)
        expect(lab.ctl("kv", "count", "--node", 1, "--timeout", "1s").code != 0, "it is silent")
        put(lab, "account", "new", "--node", "0")
        note("the alarm survives a power failure")
        cut_power(lab)
        start(lab, 1)
        resume(lab, "last")
        await_alarm(lab)
        expect(log.read_bytes()[SUPERBLOCKS:].startswith(before), "the log is untouched")
        expect(ALARM in path(lab, 1, "cairnd.log").read_text(), "the node logs the alarm")

        expect("account\tACKNOWLEDGED" in export_copy(lab, log.parent), "the write is recovered")
        util(lab, "rejoin", "--config", config, code=0)
        lab.serving(seconds=90)
        expect(lab.metric("cairn_cluster_writes_lost") == 0, "the alarm has ended")
        expect("account\tnew" in subprocess.run(
            [lab.ctl_path, "kv", "export", "--node", "1"], env=lab.env, capture_output=True,
            text=True, timeout=60, check=True).stdout, "the node has caught up")
        kept = glob.glob(str(path(lab, 1, "data", "lost-writes-*", "stream-0.wal")))
        expect(len(kept) == 1 and pathlib.Path(kept[0]).read_bytes()[SUPERBLOCKS:]
               .startswith(before), f"the old log is kept: {kept}")


if __name__ == "__main__":
    main(test)
