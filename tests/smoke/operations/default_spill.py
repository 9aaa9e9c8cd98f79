#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""default_spill.py BUILD_DIR: a node whose file omits [storage] spill creates spill files if its
disk has the space, and starts without them otherwise. Needs root."""
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main
from harness.namespaces import new_mounts

LOG_MIB = 32


def mount(data, options):
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "none", data], check=True)


def spills_with(lab, data, free_logs):
    """Restarts the node on a disk whose free space, without spill files, is that many logs."""
    lab.ctl("lab", "kill", 0, code=0)
    mount(data, f"remount,size={round(LOG_MIB * (1 + free_logs))}m")
    lab.ctl("lab", "start", 0, code=0)
    lab.serving(60)
    expect(lab.ctl("kv", "get", "key", code=0).out == "value\n", "the node has its data")
    return (data / "stream-0.spill").exists()


def test(build, _):
    new_mounts()
    with Lab(build) as lab:
        lab.up("--nodes", 1, "--wal-bytes", f"{LOG_MIB}MiB")
        lab.ctl("kv", "put", "key", "value", code=0)
        lab.ctl("lab", "kill", 0, code=0)
        config, data = Path(lab.dir, "node0", "node.toml"), Path(lab.dir, "node0", "data")
        config.write_text(config.read_text().replace("spill = false\n", ""))
        shutil.copytree(data, lab.path("saved"))
        mount(data, f"size={2 * LOG_MIB}m")
        try:
            shutil.copytree(lab.path("saved"), data, dirs_exist_ok=True)
            lab.ctl("lab", "start", 0, code=0)
            expect(not spills_with(lab, data, 0.25), "the file does not fit")
            expect(not spills_with(lab, data, 1.25), "the file would leave no space for a repair")
            expect(spills_with(lab, data, 1.75), "the default is to spill")
            expect(spills_with(lab, data, 0.75), "a node that has spilled continues to")
        finally:
            subprocess.run(["umount", "--lazy", data], check=True)


main(test)
