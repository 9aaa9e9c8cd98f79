# SPDX-License-Identifier: Apache-2.0
"""An object store on a test machine's loopback interface, with a relay for the other machines."""
import json
import os
import shutil

from harness import fetched
from harness.lab import note, until

PORT = 8333
USER, SECRET = "backups", "only-for-this-test"
IDENTITIES = {"identities": [{"name": USER, "actions": ["Admin", "Read", "Write", "List"],
                              "credentials": [{"accessKey": USER, "secretKey": SECRET}]}]}


def start_seaweedfs(build, machine):
    program = fetched.seaweedfs(build)
    if not os.path.exists(machine.path(program)):  # it is on another file system
        os.makedirs(os.path.dirname(machine.path(program)))
        shutil.copy(program, machine.path(program))
    machine.write("/srv/store/identities.json", json.dumps(IDENTITIES))
    machine.shell(f"systemd-run -u store {program} server -dir=/srv/store -ip=127.0.0.1 "
                  "-master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=32 "
                  f"-s3 -s3.port={PORT} -s3.config=/srv/store/identities.json")
    return (f"s3 provider=SeaweedFS access_key_id={USER} secret_access_key={SECRET} "
            f"endpoint=http://{machine.address}:{PORT}")


def start_webdav(machine):
    note("micromamba is not installed, so rclone's WebDAV server replaces SeaweedFS")
    machine.shell("mkdir -p /srv/store && "
                  f"systemd-run -u store rclone serve webdav /srv/store --addr 127.0.0.1:{PORT}")
    return f"webdav url=http://{machine.address}:{PORT}"


def connect(machine):
    machine.shell(f"systemd-run -u relay --socket-property=ListenStream={machine.address}:{PORT} "
                  f"/lib/systemd/systemd-socket-proxyd 127.0.0.1:{PORT}")


def disconnect(machine):
    machine.shell("systemctl stop relay.socket relay.service; systemctl reset-failed")


def start(build, machine, run):
    """Start the store, and define the remote `far` for the user whose commands `run` executes."""
    has_conda = shutil.which("micromamba")
    remote = start_seaweedfs(build, machine) if has_conda else start_webdav(machine)
    connect(machine)
    run(f"rclone config create far {remote}")
    until(lambda: run("echo mine | rclone --low-level-retries 1 rcat far:cairn/notes.txt",
                      code=None).returncode == 0, 180, "the store accepts a file")
