#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""supervised.py BUILD: what a manager and an operator hear of a dataplane that cannot start,
or dies again and again. One cairnd, no network, no root."""
import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time

CONFIG = """
[node]
id = 0
data = "{dir}"
runtime = "{dir}/run"
[cluster]
id = "5e1f"
[memory]
keys_max = 1024
value_bytes = "1MiB"
[net]
device = "memif:cairn-supervised-{pid}:0"
address = "10.77.0.1/24"
"""
SECS = 30


class Local(http.client.HTTPConnection):
    """HTTP over a UNIX socket."""

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect(self.host)


class Daemon:
    """cairnd, and the manager's end of its socket."""

    started = []

    def __init__(self, build, folder, *options):
        self.folder = folder
        name = f"{folder}/manager"
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        if os.path.exists(name):
            os.unlink(name)
        self.manager.bind(name)
        self.manager.settimeout(SECS)
        self.process = subprocess.Popen(
            [f"{build}/mgmt/cairnd", "-c", f"{folder}/node.toml", *options],
            env={**os.environ, "NOTIFY_SOCKET": name}, stderr=subprocess.DEVNULL)
        self.started.append(self.process)

    def hear(self, part):
        """Until the manager is told this; returns the lines."""
        while True:
            lines = self.manager.recv(4096).decode()
            if part in lines:
                return lines

    def status(self):
        connection = Local(f"{self.folder}/run/cairnd.sock")
        connection.request("GET", "/v1/status")
        return json.load(connection.getresponse())


def given_up(build, folder):
    """Not formatted: waiting cures nothing. It stays and tells, or ends where that is asked for."""
    daemon = Daemon(build, folder)
    daemon.hear("READY=1")
    assert "not formatted" in daemon.hear("STATUS=FAILED")
    assert daemon.status()["state"] == "FAILED"
    daemon.process.send_signal(signal.SIGTERM)
    daemon.hear("STOPPING=1")
    assert daemon.process.wait(SECS) == 0
    daemon = Daemon(build, folder, "--exit-on-failure")
    daemon.hear("STATUS=FAILED")
    assert daemon.process.wait(SECS) == 1


def killed(build, folder):
    """A dataplane that is killed at once, each time: five times and more, and it is tried again."""
    program = f"{folder}/program"
    with open(program, "w", encoding="utf-8") as f:
        f.write("#!/bin/sh\nkill -KILL $$\n")
    os.chmod(program, 0o700)
    daemon = Daemon(build, folder, "--exit-on-failure", "--dataplane", program)
    assert "signal 9" in daemon.hear("will restart after a delay")
    end = time.monotonic() + SECS
    while True:
        status = daemon.status()
        assert status["state"] == "STARTING", status
        if status["dataplane"]["restarts"] >= 5:
            break
        assert time.monotonic() < end, status
        time.sleep(0.05)
    daemon.process.send_signal(signal.SIGTERM)
    assert daemon.process.wait(SECS) == 0


def main():
    build = sys.argv[1]
    with tempfile.TemporaryDirectory(prefix="cairn-supervised-") as folder:
        with open(f"{folder}/node.toml", "w", encoding="utf-8") as f:
            f.write(CONFIG.format(dir=folder, pid=os.getpid()))
        try:
            given_up(build, folder)
            killed(build, folder)
        finally:
            for process in Daemon.started:
                if process.poll() is None:
                    process.terminate()
                    process.wait(SECS)
    print("supervised: ok")


if __name__ == "__main__":
    main()
