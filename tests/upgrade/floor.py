#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""floor.py BUILD_DIR [BUILD_DIR_OF_PREVIOUS_RELEASE]: cairnctl and cairnd work with the previous
release, and refuse older ones before any change. Mocks stand in for the older releases."""
import http.server
import json
import os
import socketserver
import struct
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import release
from harness.lab import Lab, expect, main

BELOW_FLOOR = "CAIRN-0954"
FLOOR, OLDER = "0.7.0", "0.6.0"

# ssh -T -- HOST COMMAND. The host "old" greets as an older release. Any other host is a directory
# with a cairnctl, and is a server with the package $INSTALLED.
SSH = r"""#!/bin/bash
if [ "$4" != "cairnctl remote" ]; then
    [[ $4 == *" inspect" ]] || echo "$4" >> "$CAIRN_TEST/received"
    printf '\nformat tar.gz\ncairn %s\narchitecture amd64\n' "$INSTALLED"
elif [ "$3" = old ]; then
    echo "cairn-remote/1 OLDER+unknown"
    exec cat >> "$CAIRN_TEST/received"
else
    exec "$3/cairnctl" remote
fi
""".replace("OLDER", OLDER)


class Daemon(socketserver.UnixStreamServer):
    """A cairnd whose cluster has a second node, which is absent."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = json.dumps(self.server.status if self.path == "/v1/status" else {}).encode()
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + body)

        def do_POST(self):
            self.server.posts.append(self.path)
            self.do_GET()

    def __init__(self, path):
        super().__init__(path, self.Handler)
        self.posts, self.status = [], {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def report(self, own_version, cluster_version):
        self.status = {
            "state": "SERVING", "healthy": True, "node": {"id": 0, "name": "node0"},
            "daemon": {"version": own_version + "+0"},
            "cluster": {"id": "1", "revision": "1", "quorum": True, "version": cluster_version},
            "members": [{"node": 0, "name": "node0", "state": "SERVING", "heard": True},
                        {"node": 1, "name": "node1", "state": "DEAD", "heard": False}]}


def refused(lab, code, words, *args, **more):
    error = lab.error(BELOW_FLOOR, code, *args, **more).err
    expect(all(word in error for word in words), f"wanted {words}: {error}")


def older_hosts_and_daemons(lab, daemon):
    daemon.report(OLDER, OLDER)
    socket = "--socket", daemon.server_address
    for command in ["status"], ["node", "drain", "node1"], ["node", "restart"]:
        refused(lab, 6, [OLDER, f"to {FLOOR} first"], "--host", "old", *command)
        refused(lab, 6, [OLDER, f"to {FLOOR} first"], *command, *socket)
    refused(lab, 6, [OLDER], "config", "set", "log.level=debug", *socket)
    refused(lab, 6, [OLDER], "status", "--hosts", "old")


def upgrades(lab, daemon):
    def upgrade(version, hosts=lab.bin):
        archive = Path(lab.path(f"cairn-{version}-linux-x86_64.tar.gz"))
        archive.touch()
        return "cluster", "upgrade", archive, "--hosts", hosts

    env = {"CAIRN_SOCKET": daemon.server_address, "INSTALLED": FLOOR}
    daemon.report(FLOOR, FLOOR)
    expect("install" in lab.ctl(*upgrade("9.0.0"), "--dry-run", env=env, code=0).out,
           "an absent node alone is no obstacle")
    refused(lab, 5, ["old", OLDER], *upgrade("9.0.0", lab.bin + ",old"), env=env)
    refused(lab, 5, [OLDER], *upgrade("9.0.0"), env=dict(env, INSTALLED=OLDER))
    refused(lab, 5, [OLDER], *upgrade(OLDER), "--downgrade", env=env)
    for version in OLDER, "pre-" + FLOOR:
        daemon.report(FLOOR, version)
        refused(lab, 5, [version, "back: node1"], *upgrade("9.0.0"), env=env)
    lab.ctl(*upgrade(FLOOR), "--downgrade", "--dry-run", env=dict(env, INSTALLED="9.0.0"), code=0)


def older_callers(lab):
    def post(agent):
        return subprocess.run(["curl", "-s", "-A", agent, "--unix-socket", lab.socket(0)[1], "-d",
                               "", "http://localhost/v1/dataplane/unlock?owner=1"],
                              capture_output=True, text=True, check=True).stdout

    expect("CAIRN-0321" in post("cairnctl/" + OLDER), "cairnd refuses an older cairnctl")
    for agent in "", "curl/0.1.0", "cairnctl/" + FLOOR:
        expect("error" not in json.loads(post(agent)), f"cairnd serves '{agent}'")
    words = b"kv\0put\0refused\0value\0"
    request = (struct.pack("<BBHI", 1, 0, 0, len(words)) + words +
               struct.pack("<BBHIIII", 2, 0, 0, 12, 0, 80, 8))
    child = lab.spawn("remote", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    child.stdin.write(request)
    child.stdin.flush()
    expect(BELOW_FLOOR.encode() in child.stdout.read(), "an older caller over SSH is refused")
    lab.ctl("kv", "get", "refused", code=3)


def works_with(lab, ctl_directory, host):
    own, lab.ctl_path = lab.ctl_path, os.path.join(ctl_directory, "cairnctl")
    for route in [], ["--host", host]:
        lab.ctl(*route, "kv", "put", "k", len(route), code=0)
        lab.ctl(*route, "leader", "transfer", code=0)
        expect("node2" in lab.ctl(*route, "status", code=0).out, "the status lists the nodes")
    lab.ctl_path = own


def prepare(lab):
    ssh = Path(lab.path("ssh"))
    ssh.write_text(SSH)
    ssh.chmod(0o755)
    Path(lab.path("received")).touch()
    lab.env.update(CAIRN_SSH=str(ssh), CAIRN_TEST=lab.tmp)
    lab.recorded = lambda args: list(map(str, args))  # --record cannot be used remotely


def test(build, args):
    previous = args[0] if args else release.build(release.previous(build), os.path.abspath(build))
    with Lab(build) as lab, Daemon(lab.path("mock.sock")) as daemon:
        prepare(lab)
        older_hosts_and_daemons(lab, daemon)
        upgrades(lab, daemon)
        received = Path(lab.path("received")).read_bytes()
        expect(not daemon.posts and not received, f"nothing is sent: {daemon.posts} {received}")
        lab.up("--keys", 20000, "--wal-bytes", "16MiB")
        older_callers(lab)
        works_with(lab, os.path.join(previous, "mgmt"), lab.bin)
    with Lab(previous) as old:
        prepare(old)
        old.up("--keys", 20000, "--wal-bytes", "16MiB")
        works_with(old, lab.bin, old.bin)
        for verb in "drain", "undrain":
            subprocess.run([lab.ctl_path, "--host", old.bin, "node", verb, "node2", "--yes"],
                           env=old.env, check=True)


main(test)
