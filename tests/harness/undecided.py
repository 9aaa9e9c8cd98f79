# SPDX-License-Identifier: Apache-2.0
"""Makes keys undecided, in a lab of two data nodes and a witness that requires two copies."""
import contextlib
import ctypes
import importlib
import os
import re
import signal
import sys
import threading
from pathlib import Path

from harness import ROOT
from harness.lab import until


def python_package(lab):
    """Imports the Python client, with the libcairn of the lab's build."""
    ctypes.CDLL(str(Path(lab.bin).parent / "dataplane/client/libcairn.so.0"))
    sys.path.append(str(ROOT / "dataplane/client/python"))
    return importlib.import_module("cairn")


def connect(lab, **options):
    """Returns a Python client that uses only node 0."""
    found = lab.ctl("kv", "endpoints", "-o", "json", code=0).json()
    return python_package(lab).Client(found["endpoints"].split(",")[0],
                                      credential=found["local_credential"], **options)


def counted(lab):
    found = re.search(r"(\d+) keys? (is|are) undecided", lab.ctl("health").err)
    return int(found[1]) if found else 0


@contextlib.contextmanager
def losing_node_1(lab, keys):
    """Kills node 1 while rewrites of the keys, and the writes of the body, wait for it."""
    cairn = python_package(lab)

    def rewrite(key, value):
        with contextlib.suppress(cairn.UnknownOutcomeError):
            client.put(key, value)

    with connect(lab) as client:
        threads = [threading.Thread(target=rewrite, args=(key, client.get(key))) for key in keys]
        os.kill(lab.pid("cairn-dataplane", 1), signal.SIGSTOP)
        for thread in threads:
            thread.start()
        yield
        lab.ctl("lab", "kill", 1, code=0)
        for thread in threads:
            thread.join()
    until(lambda: counted(lab) >= len(keys), 60, "health counts the undecided keys")
