# SPDX-License-Identifier: Apache-2.0
"""Injects faults into a lab of three nodes while Redis clients run."""
import contextlib
import os
import signal

from harness import lab as labs

KINDS = "redis", "dataplane", "node", "cut", "stopped", "all", "lossy", "apart"
UNCHANGED = "TRYAGAIN", "CLUSTERDOWN", "LOADING", "EXECABORT"  # errors that promise no effect


def inject(lab, load, fault, node):
    """Injects and repairs one fault. load.goes_on() waits until the clients make progress."""
    others = ",".join(str(n) for n in range(3) if n != node)
    if fault in ("redis", "dataplane"):
        lab.ctl("lab", "kill", node, "--only", fault, code=0)
    elif fault in ("node", "all"):
        lab.ctl("lab", "kill", node if fault == "node" else "all", code=0)
    elif fault == "stopped":
        pid = lab.pid("cairn-redis", node)
        os.kill(pid, signal.SIGSTOP)
    elif fault == "cut":
        lab.ctl("lab", "partition", f"{node}|{others}", code=0)
    elif fault == "apart":
        lab.ctl("lab", "partition", "0|1|2", code=0)
    else:
        lab.ctl("lab", "fault", "drop=10%,dup=5%,delay=10%", code=0)
    if fault == "apart":
        refused = load.outcomes["CLUSTERDOWN"]
        labs.until(lambda: load.outcomes["CLUSTERDOWN"] > refused, 60, "clients are told")
    elif fault != "all":
        load.goes_on(f"during '{fault}'")
    if fault == "stopped":
        with contextlib.suppress(ProcessLookupError):  # cairnd kills a gateway that stays silent
            os.kill(pid, signal.SIGCONT)
    lab.ctl("lab", "partition", "off", code=0)
    lab.ctl("lab", "fault", "off", code=0)
    lab.ctl("lab", "start", code=0)
    lab.serving(120)
    lab.await_gateway(node)
    load.goes_on(f"after '{fault}'")
