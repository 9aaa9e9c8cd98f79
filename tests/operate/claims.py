# SPDX-License-Identifier: Apache-2.0
"""The claims that are tried after every step."""
import re
import time

from observe import EVERYTHING, data_command, observe
from services import object_to_services

ACCEPTING = "HEALTHY", "WARNINGS", "DEGRADED"
REFUSING = "READ_ONLY", "RECOVERING", "NO_QUORUM"
EXIT_CODES = {"HEALTHY": 0, "WARNINGS": 8, "DEGRADED": 8, "UNREACHABLE": 6}
LEASE_SECONDS = 2  # after the loss of their quorum, the members serve until their leases end
TICK = "key", "data/tick"


def try_write(w, timeout):
    """Each write has a new value, so the key also dates the state in a backup."""
    value = f"t{w.unique()}"
    change = w.model.begin(TICK, value)
    result = w.ctl("kv", "put", TICK[1], value, "--timeout", timeout)
    w.model.finish(TICK, change, {0: True, 4: False, 6: False}.get(result.code))
    return result


def object_to_status(w):
    status = w.read_health()
    write = try_write(w, "1500ms" if status in ACCEPTING else "300ms")
    w.is_writable = write.code == 0
    if status == "INCONSISTENT" or w.health.code != EXIT_CODES.get(status, 1):
        return f"the status is {status}: {w.health}"
    if status in ACCEPTING and not w.is_writable:
        return f"the status is {status}, but writes fail: {write}\n{w.health}"
    # A full store refuses only writes that need more space.
    if status in REFUSING and w.is_writable and "store" not in w.faults:
        return f"the status is {status}, but writes succeed: {w.health}"
    for answer in () if w.is_writable else w.health.json().get("nodes", ()):
        if (answer.get("cluster") or {}).get("state") in ACCEPTING:  # as in its metrics and page
            return (f"writes fail, but {answer['node']['name']} reports "
                    f"{answer['cluster']['state']}: {write}\n{w.health}")
    if status == "HEALTHY" and w.faults:
        for node, endpoint in w.serving().items():
            if (read := data_command(w, endpoint, "kv", "get", TICK[1])).code:
                return f"the status is HEALTHY, but {node} does not serve a client: {read}"
    return None


def check_status(w):
    """A status that accepts writes, or refuses them, agrees with a real write."""
    return w.insist("status", lambda: object_to_status(w))


def check_status_after_leases(w):
    """For steps that may cost the quorum. A write that succeeds at once does not disprove that."""
    time.sleep(LEASE_SECONDS)
    check_status(w)


def check_recent_status(w):
    """For steps that should not change the status. Asking for it is the most expensive part of a
    step, so a recent one is used again if the cluster is at rest and a write agrees with it."""
    is_recent = time.time() - w.health.start < (3 if w.faults or w.jobs else 15)
    if not (is_recent and w.is_writable and try_write(w, "1500ms").code == 0):
        check_status(w)


def expected_causes(w):
    """Returns a pattern for each part of the site that health must report."""
    causes = {}
    for node in w.nodes():
        if not w.model.is_surely(("member", node), True):
            continue
        if node in w.faults:
            causes[node] = w.faults[node].cause
        elif node in w.lost:
            causes[node] = ""
        elif w.model.is_surely(("stopped", node), True):
            causes[node] = "CAIRN-0108"
        elif w.model.is_surely(("drained", node), True) and w.is_writable:
            # Health names the drain only once the node runs.
            may_be_stopped = w.model.allows(("stopped", node), True)
            causes[node] = "CAIRN-0113|CAIRN-0108" if may_be_stopped else "CAIRN-0113"
    return {node: cause for node, cause in causes.items() if cause is not None}


def retrying(w, objection):
    """Returns an objection that first uses the latest status, and afterwards a new one."""
    attempts = []

    def attempt():
        if attempts:
            object_to_status(w)
        attempts.append(None)
        return objection()
    return attempt


def check_causes(w):
    """Health names each faulty node, and its cause if the node can know it."""
    def objection():
        lines = [line for line in w.health.err.splitlines() if not line.startswith("  fix:")]
        for node, cause in expected_causes(w).items():
            if not any(re.search(rf"\b{node}\b", line) and re.search(cause, line)
                       for line in lines):
                return f"health does not report {cause or 'a problem'} for {node}: {w.health}"
        return None
    return w.insist("cause", retrying(w, objection))


def check_effects(w):
    """Every running node has the effects of the commands that succeeded, and none of those that
    were refused."""
    kinds, w.touched = w.touched, set()

    def objection():
        start = time.time()
        for fact, value, place in observe(w, kinds):
            if not w.model.allows(fact, value, start if fact[0] in EVERYTHING else w.health.start):
                text = (f"{' '.join(fact)} is {value!r} according to {place}, but must be "
                        f"{' or '.join(sorted(map(repr, w.model.possible(fact))))}")
                if fact[0] != "key":
                    return text
                w.violate("effect", text)  # reads are linearizable, and get no second attempt
        return None
    return w.insist("effect", retrying(w, objection))


def check_access(w):
    """Clients reach each listener of a serving node whatever its device, and each address."""
    return w.insist("access", retrying(w, lambda: object_to_services(w)))


def check_nodes_remain(w, result, before):
    """A command takes only those nodes out of service for which that is its purpose."""
    def is_wanted(node):
        is_idle = w.model.allows(("stopped", node), True) or w.model.allows(("drained", node), True)
        is_faulty = node in w.faults and not w.faults[node].is_latent
        return w.model.is_surely(("member", node), True) and not is_idle and not is_faulty

    def objection():
        missing = [node for node in before if is_wanted(node) and node not in w.serving()]
        return w.is_writable and missing and (
            f"{missing[0]} has not served since this command: {result}\n{w.health}")
    w.insist("outage", retrying(w, objection))


def check_still_serving(w, result):
    """A command that stops a cluster's writes has been forced to, or prints a warning."""
    if "--force" in result.words or re.search(r"\bwarning\b", result.err):
        check_status_after_leases(w)
        return

    def objection():
        return not w.is_writable and f"writes have failed since this command: {result}\n{w.health}"
    w.insist("outage", retrying(w, objection))
