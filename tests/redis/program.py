# SPDX-License-Identifier: Apache-2.0
"""program.py: runs a program of a client library, and kills its node when it asks for that."""
import os
import subprocess

from harness import lab as labs

HERE = os.path.dirname(os.path.abspath(__file__))
DEBIAN_PYTHON = "/usr/bin/python3"


def with_death(lab, node, interpreter, name, **env):
    child = subprocess.Popen([interpreter, os.path.join(HERE, name), lab.redis(node)], text=True,
                             env=dict(os.environ, **env), stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE)
    lab.children.append(child)
    labs.expect(child.stdout.readline() == "kill\n", f"{name} has failed")
    lab.ctl("lab", "kill", node, code=0)
    lab.ctl("lab", "start", node, code=0)
    lab.await_gateway(node)
    child.communicate("back\n", timeout=120)
    labs.expect(child.returncode == 0, f"{name} has failed after its node's death")
    labs.note(f"{name}: passed")
