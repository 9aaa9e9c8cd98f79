#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""stale_registers.py BUILD_DIR [CASE...]: the key file and the shared configuration on a node that
starts from an older copy of its data directory, which a peer detects.

The stale node must not help to confirm or commit an old text. The cluster must serve named
clients again when the node has reached enough peers.
"""
import pathlib
import shutil
import struct
import subprocess
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.lab import Lab, crc32c, expect, main, note, until

STALE = 2
BOTH_MARKS = 3
SETTING = '{"revision":1}'
ROUND_S = 3  # a node without a committed text starts a round after 1 s


def path(lab, node, name):
    return pathlib.Path(lab.dir, f"node{node}", name)


def runtime_path(lab, node, name):
    return pathlib.Path(lab.description()["run"], f"node{node}", name)


def start(lab, *nodes):
    for node in nodes:
        lab.ctl("lab", "start", node, "-w", "1ms")


def kill(lab, *nodes):
    for node in nodes:
        lab.ctl("lab", "kill", node, code=0)


def create(lab, count):
    """Each node keeps its own key file in its data directory, as in a container."""
    lab.up("--secure", "--nodes", count, "--wal-bytes", "16MiB", "--keys", 10000)
    lab.ctl("client", "add", "app", "--write", "app/", "--out", lab.path("app.key"), code=0)
    kill(lab, "all")
    common = pathlib.Path(lab.dir, "cluster.keys")
    for node in range(count):
        own, config = path(lab, node, "data/cluster.keys"), path(lab, node, "node.toml")
        shutil.copy(common, own)
        config.write_text(config.read_text().replace(str(common), str(own)))
    start(lab, *range(count))
    lab.serving(60)
    await_shared(lab, range(count))


def take_copy(lab, node):
    kill(lab, node)
    shutil.copytree(path(lab, node, "data"), path(lab, node, "copy"))
    lab.ctl("lab", "start", node, code=0)
    lab.serving()


def restore_copy(lab, node):
    shutil.rmtree(path(lab, node, "data"))
    path(lab, node, "copy").rename(path(lab, node, "data"))


def shared_status(lab, node):
    """Returns the committed text's digest or 0, and the time of the latest confirmation."""
    return struct.unpack_from("<QQ", runtime_path(lab, node, "shared.status").read_bytes(), 8)


def await_shared(lab, nodes):
    before = {node: shared_status(lab, node)[1] for node in nodes}

    def is_confirmed(node):
        digest, confirmed_ns = shared_status(lab, node)
        return digest != 0 and confirmed_ns > before[node]

    until(lambda: all(map(is_confirmed, nodes)), 30, "the shared configuration is confirmed")


def shared_text(lab, node):
    return path(lab, node, "data/shared.state").read_text().partition("\n")[2]


def change_shared(lab, node):
    """Writes a proposal as cairnctl does on an installed host (mgmt/shared/shared_state.c)."""
    base = until(lambda: shared_status(lab, node)[0], 30, "a committed text")
    body = f" 0 0 0 {base:x}\n{SETTING}"
    draft = runtime_path(lab, node, "draft")
    draft.write_text(f"cairn-shared/1 {crc32c(body.encode()):08x}{body}")
    draft.rename(runtime_path(lab, node, "shared.proposal"))
    until(lambda: shared_status(lab, node)[0] not in (0, base), 30, "the change is committed")


def has_client(lab, node):
    return "client app" in path(lab, node, "data/keys.state").read_text()


def put_as_client(lab, node):
    return lab.ctl("kv", "put", "app/k", "v", "--node", node, "--timeout", "1s",
                   env={"CAIRN_KEY": lab.path("app.key")}).code


def await_warning(lab, node, text):
    until(lambda: text in lab.ctl("health", *lab.socket(node)).err, 30, f"node {node}: {text}")


def await_old_copy(lab):
    logs = list(pathlib.Path(lab.dir).glob("node*/cairnd.log"))
    until(lambda: any("name=old_copy" in log.read_text() for log in logs), 30, "the detection")


def marks(lab, node):
    """Returns the FORGOTTEN_* bits of mgmt/credentials/key_file.h."""
    return int(path(lab, node, "data/keys.state").read_text().partition("\n")[0].split()[-1])


def forget_changes(lab):
    """Nodes 0 and 2 commit without node 1. Node 2 then forgets that, and node 0 is down."""
    create(lab, 3)
    take_copy(lab, STALE)
    expect(has_client(lab, 0), "the client exists")
    lab.ctl("lab", "partition", "0,2|1", code=0)
    change_shared(lab, 0)
    lab.ctl("client", "remove", "app", *lab.socket(0), code=0)
    kill(lab, 0, STALE)
    restore_copy(lab, STALE)
    lab.ctl("lab", "partition", "off", code=0)
    start(lab, STALE)
    await_warning(lab, STALE, "CAIRN-0127")


def expect_changes(lab):
    start(lab, 0)
    lab.serving(60)
    await_shared(lab, range(3))
    for node in range(3):
        expect(shared_text(lab, node) == SETTING, f"node {node} has lost the shared setting")
        expect(not has_client(lab, node), f"node {node} has lost the revocation")
    expect(put_as_client(lab, 1) == 4, "the revoked client is denied")


def expect_no_confirmation(lab):
    before = shared_status(lab, 1)[1]
    await_warning(lab, 1, "no majority confirms that the node's key file is current")
    expect(shared_status(lab, 1)[1] == before, "node 1 confirms the old shared configuration")


def no_confirmation(lab):
    forget_changes(lab)
    expect_no_confirmation(lab)
    expect(marks(lab, STALE) == BOTH_MARKS, "the stale node has marked both registers")
    expect_changes(lab)
    until(lambda: marks(lab, STALE) == 0, 30, "the marks are cleared")


def marks_outlive_the_flag(lab):
    """The node restarts after its logs have caught up, but before its registers have."""
    create(lab, 3)
    kill(lab, 0, STALE)
    state = path(lab, STALE, "data/keys.state")
    state.write_text(state.read_text().replace(" 0\n", f" {BOTH_MARKS}\n", 1))
    start(lab, STALE)
    until(lambda: lab.ctl("kv", "put", "k", "v").code == 0, 60, "the local credential is served")
    expect_no_confirmation(lab)
    lab.ctl("node", "remove", 0, "--yes", *lab.socket(1), code=0)
    expect_service(lab, (1, STALE))


def no_round(lab):
    """A node that starts in isolation has a round due when it first reaches a peer."""
    forget_changes(lab)
    kill(lab, STALE)
    lab.ctl("lab", "partition", "0,2|1", code=0)
    start(lab, STALE)
    time.sleep(ROUND_S)
    lab.ctl("lab", "partition", "off", code=0)
    await_warning(lab, STALE, "2 of 3 voters")
    time.sleep(ROUND_S)
    expect_changes(lab)


def expect_service(lab, nodes):
    for node in nodes:
        until(lambda n=node: put_as_client(lab, n) == 0, 60, f"node {node} serves a named client")
    await_shared(lab, nodes)


def two_nodes(lab):
    create(lab, 2)
    take_copy(lab, 1)
    change_shared(lab, 0)
    kill(lab, 1)
    restore_copy(lab, 1)
    start(lab, 1)
    await_old_copy(lab)
    expect_service(lab, (0, 1))
    expect(shared_text(lab, 1) == SETTING, "the stale node has the shared setting")


def half_of_four(lab):
    """Two intact voters of four continue with a stale one, also after it has restarted."""
    create(lab, 4)
    take_copy(lab, STALE)
    change_shared(lab, 0)
    kill(lab, 3, STALE)
    restore_copy(lab, STALE)
    start(lab, STALE)
    await_old_copy(lab)
    expect_service(lab, (0, 1, STALE))
    expect(shared_text(lab, STALE) == SETTING, "the stale node has the shared setting")
    kill(lab, STALE)
    start(lab, STALE)
    expect_service(lab, (0, 1, STALE))


def util(lab, *args):
    return subprocess.run([pathlib.Path(lab.bin, "cairnutil"), *args], capture_output=True,
                          text=True, timeout=60, check=True).stdout


def unsafe_recovery(lab):
    """Two stale nodes of three stop the cluster. The recovered cluster serves named clients."""
    nodes, stale = range(3), (0, STALE)
    create(lab, 3)
    for node in stale:
        take_copy(lab, node)
    lab.ctl("kv", "put", "k", "v", code=0)
    kill(lab, *stale)
    for node in stale:
        restore_copy(lab, node)
    start(lab, *stale)
    for node in stale:
        await_warning(lab, node, "CAIRN-0127")
    kill(lab, "all")
    reports = [path(lab, node, "report.json") for node in nodes]
    for node, report in zip(nodes, reports):
        report.write_text(util(lab, "inspect", "--data", path(lab, node, "data"), "-o", "json"))
    configs = [path(lab, node, "node.toml") for node in nodes]
    outputs = [util(lab, "recover", "--unsafe", "--confirm", "lab", "--config", config, *reports)
               for config in configs]
    old, new = lab.description()["cluster"], outputs[0].partition("new cluster id: ")[2].split()[0]
    for file in (*configs, pathlib.Path(lab.dir, "lab.json")):
        file.write_text(file.read_text().replace(old, new))
    start(lab, *nodes)
    lab.serving(60)
    expect_service(lab, nodes)


def test(build, args):
    for case in (no_confirmation, no_round, marks_outlive_the_flag, two_nodes, half_of_four,
                 unsafe_recovery):
        if args and case.__name__ not in args:
            continue
        note(case.__name__)
        with Lab(build) as lab:
            case(lab)


main(test)
