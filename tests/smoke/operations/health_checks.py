#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""health_checks.py BUILD_DIR: what load balancers and scripts ask a node, while nodes come and
go."""
import json
import os
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import UnixStreamServer

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, until


def ask(lab, path, *args):
    """The status code, and the answer."""
    out = subprocess.run(["curl", "-s", "-m", "5", "-w", "\n%{http_code}", "--unix-socket",
                          lab.description()["control"][0], *args, "http://node" + path],
                         capture_output=True, text=True, check=False)
    body, code = out.stdout.rsplit("\n", 1)
    return int(code), body


def health(lab):
    """By the status alone, also without a body."""
    def well(code):
        return (ask(lab, "/v1/health")[0], ask(lab, "/v1/health", "-I")[0]) == (code, code)
    until(lambda: well(200), 20, "200 at work")
    lab.ctl("node", "stop", 0, code=0)
    until(lambda: well(503), 20, "503 when it is stopped")
    expect(not json.loads(ask(lab, "/v1/health")[1])["healthy"], "the body says so, too")
    lab.ctl("node", "start", 0, code=0)
    until(lambda: well(200), 20, "200 when it is back")


def waits(lab):
    """A rolling restart goes on when the node is a member again."""
    lab.ctl("health", "--wait", "30s", code=0)
    lab.ctl("lab", "kill", 1, code=0)
    back = threading.Timer(2, lambda: lab.ctl("lab", "start", 1, code=0))
    back.start()
    found = lab.ctl("health", "--wait", "40s", "-o", "json", code=0).json()
    back.join()
    expect(found["cluster"]["members"] == 3, f"all are there: {found['cluster']}")


def warnings(lab):
    """--wait outlasts a brief warning, but does not spend all its time on a lasting one."""
    healthy = until(lambda: not (status := json.loads(ask(lab, "/v1/status")[1]))["warnings"]
                    and status, 20, "a status without warnings")
    warned = dict(healthy, warnings=[{"id": "CAIRN-0102", "text": "no response", "cure": "wait"}])
    statuses = []

    class Node(BaseHTTPRequestHandler):
        def do_GET(self):
            body = json.dumps(statuses.pop() if statuses else healthy).encode()
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    with UnixStreamServer(lab.path("node.sock"), Node) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for count, code in (3, 0), (100000, 8):
            statuses[:] = [warned] * count
            lab.ctl("health", "--wait", "1h", "--socket", server.server_address, code=code,
                    timeout=30)
        server.shutdown()


def settings(lab):
    """Those in force are what the dataplane that runs has read."""
    path = os.path.join(lab.dir, "node0", "node.toml")
    with open(path) as f:
        text = f.read()
    was = json.loads(ask(lab, "/v1/config")[1])["settings"]["memory.keys_max"]
    expect(f"keys_max = {was}" in text, f"keys_max is in the file: {was}")
    with open(path, "w") as f:
        f.write(text.replace(f"keys_max = {was}", f"keys_max = {was // 2}"))
    lab.ctl("node", "restart", 0, code=0)

    def now():
        return json.loads(ask(lab, "/v1/config")[1])["settings"]["memory.keys_max"]
    until(lambda: now() == was // 2, 20, "the new setting is in force")


def test(build, _args):
    with Lab(build) as lab:
        lab.up()
        health(lab)
        waits(lab)
        warnings(lab)
        settings(lab)


main(test)
