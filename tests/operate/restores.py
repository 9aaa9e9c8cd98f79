# SPDX-License-Identifier: Apache-2.0
"""Tries the promises about backups by restoring them into a new cluster on a spare machine."""
import shutil
import subprocess
import time
from datetime import datetime

from machines import DESTINATION, HOME
from observe import read_credentials, read_keys
from world import DRILL

COPY = "/srv/share/copy"
CONFIG = HOME / "drill"
# Reports round to seconds, and the key file is not part of a cut.
TOLERANCE_SECONDS = 2


def seconds(text):
    return datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def clock(instant):
    return time.strftime("%H:%M:%S", time.gmtime(instant))


def freeze_destination():
    """Keeps the destination as the loss of the site would leave it now. A backup that deletes or
    adds files meanwhile would make the copy inconsistent."""
    def names(directory):
        return sorted(subprocess.run(["find", directory, "-type", "f", "-printf", "%P\\n"],
                                     capture_output=True, check=False).stdout.splitlines())

    while True:
        shutil.rmtree(COPY, ignore_errors=True)
        subprocess.run(["cp", "-al", DESTINATION, COPY], stderr=subprocess.DEVNULL, check=False)
        if names(COPY) == names(DESTINATION):
            return


def check_state(w, promise, start, end):
    """The restored cluster has the data and the credentials of one instant from start to end."""
    endpoint = f"{w.servers[DRILL].address}:7400"
    states = []

    def objection():
        states.append(read_keys(w, endpoint, CONFIG / "cairn.key"))
        return states[-1] is None and f"{promise}, but the restored cluster does not serve"
    if not w.insist("backup", objection):
        return
    instants = w.model.instants(states[-1], start, end)
    if not instants:
        others = w.model.instants(states[-1], 1, time.time())
        found = f"the state of {clock(others[-1])}" if others else "a state that never existed"
        w.violate("backup", f"{promise}, but the restore has {found}: {states[-1]}")
        return
    for fact, value in read_credentials(w, endpoint):
        if not w.model.allows(fact, value, instants[0] - TOLERANCE_SECONDS,
                              instants[-1] + TOLERANCE_SECONDS):
            w.violate("backup", f"the restore has the data of {clock(instants[0])}, but the "
                      f"credential {fact[2]} {'works' if value else 'is denied'}, unlike then")


def restore(w, promise, period, key, *options):
    """A restore with only one of the backup keys may fail, but must not succeed with less.
    Cairn also refuses to choose a backup from after most keys were deleted."""
    shutil.rmtree(CONFIG, ignore_errors=True)
    environment = {"CAIRN_CONFIG_DIR": CONFIG, "CAIRN_CONTEXT": None,
                   "CAIRN_BACKUP_KEY": HOME / f"{key}.txt"}
    result = w.ctl("cluster", "create", f"root@{DRILL}", "--from-backup", COPY, "--device", "udp:",
                   *options, **environment)
    if result.code == 0:
        check_state(w, f"{promise}\n{result}\n", *period)
        if w.ctl("status", "-o", "json", **environment).json().get("addresses"):
            w.violate("backup", f"the restored cluster has the service address: {result}")
        result = w.ctl("cluster", "destroy", "cairn", "--yes", **environment)
        if result.code or w.servers[DRILL].is_configured():
            w.violate("effect", f"the restored cluster is not destroyed: {result}")
    elif key == "ab" and not (w.was_filled and "CAIRN-0435" in result.err):
        w.violate("backup", f"{promise}, but the restore fails: {result}")
    if w.servers[DRILL].is_configured():
        w.servers[DRILL].reset()
    return "refused" if result.code else "restored"


def list_copy(w):
    freeze_destination()
    listed = w.ctl("backups", "list", COPY, "-o", "json").json()
    return [b for b in listed.get("backups", ()) if b["complete"]], listed.get("periods", [])


def restore_latest(w, key):
    """The latest state is no older than the reported loss, or than anything that is listed."""
    status = w.ctl("backups", "status", "-o", "json")
    backups, periods = list_copy(w)
    promises = [(seconds(b["time"]), f"a backup of {b['time']} is listed") for b in backups]
    promises += [(seconds(p["to"]), f"a period up to {p['to']} is listed") for p in periods]
    if w.has_wrong_dates:
        promises = [(TOLERANCE_SECONDS + 1, text) for _, text in promises]
    promises += [(status.start - node["loss_s"],
                  f"at {clock(status.start)}, {node['name']} reported a loss of {node['loss_s']} s")
                 for node in status.json().get("nodes", ()) if node.get("loss_s") is not None]
    if not promises:
        return None
    start, promise = max(promises)
    return restore(w, promise, (start - TOLERANCE_SECONDS, time.time()), key)


def restore_listed(w, kind, index):
    """A listed time selects the state that it is printed beside."""
    backups, periods = list_copy(w)
    times = [b["time"] for b in backups] if kind == "time" else [p[kind] for p in periods]
    if not times:
        return None
    listed = times[index % len(times)]
    period = seconds(listed) - TOLERANCE_SECONDS, seconds(listed) + TOLERANCE_SECONDS
    if kind == "time":  # a backup may be listed with the time at which it started
        period = period[0], time.time()
    if w.has_wrong_dates:
        period = 1, time.time()
    return restore(w, f"{listed} is listed as '{kind}'", period, "ab", "--until", listed)
