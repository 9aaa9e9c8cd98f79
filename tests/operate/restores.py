# SPDX-License-Identifier: Apache-2.0
"""Tries the promises about backups by restoring them into a new cluster on a spare machine."""
import re
import shutil
import signal
import socket
import subprocess
import time
from datetime import datetime

import claims
from machines import DESTINATION, HOME
from observe import read_credentials, read_keys
from releases import CURRENT, PREVIOUS
from world import DRILL, SETTINGS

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


def drill_environment(key):
    shutil.rmtree(CONFIG, ignore_errors=True)
    return {"CAIRN_CONFIG_DIR": CONFIG, "CAIRN_CONTEXT": None,
            "CAIRN_BACKUP_KEY": HOME / f"{key}.txt"}


def end_drill(w, result, environment):
    if result.code == 0:
        if w.ctl("status", "-o", "json", **environment).json().get("addresses"):
            w.violate("backup", f"the restored cluster has the service address: {result}")
        destroyed = w.ctl("cluster", "destroy", "cairn", "--yes", **environment)
        if destroyed.code or w.servers[DRILL].is_configured():
            w.violate("effect", f"the restored cluster is not destroyed: {destroyed}")
    if w.servers[DRILL].is_configured():
        w.servers[DRILL].reset()
    return "refused" if result.code else "restored"


def is_excused(w, result):
    """Cairn refuses to choose a backup from after most keys were deleted."""
    return (w.was_filled or w.has_hosted) and "CAIRN-0435" in result.err


def restore(w, promise, period, key, *options, release=CURRENT):
    """A restore with only one of the backup keys, or with the previous cairnctl, may fail, but must
    not succeed with less."""
    environment = drill_environment(key)
    result = w.ctl("cluster", "create", f"root@{DRILL}", "--from-backup", COPY, "--device", "udp:",
                   *options, release=release, **environment)
    if result.code == 0:
        check_state(w, f"{promise}\n{result}\n", *period)
    elif key == "ab" and release == CURRENT and not is_excused(w, result):
        w.violate("backup", f"{promise}, but the restore fails: {result}")
    return end_drill(w, result, environment)


def list_copy(w):
    freeze_destination()
    listed = w.ctl("backups", "list", COPY, "-o", "json").json()
    return [b for b in listed.get("backups", ()) if b["complete"]], listed.get("periods", [])


def restore_latest(w, key, release=CURRENT):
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
    return restore(w, promise, (start - TOLERANCE_SECONDS, time.time()), key, release=release)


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


def await_later_backup(w):
    """Gives a continuous backup the time to store one more write."""
    def latest():
        listed = w.ctl("backups", "list", DESTINATION, "-o", "json").json()
        return max((seconds(period["to"]) for period in listed.get("periods", ())), default=None)

    claims.check_status(w)
    start = time.time()
    while (found := latest()) and found < start and time.time() < start + 8:
        time.sleep(0.5)


def check_finished(w, words, environment):
    """On another machine, the command must not pass the finished restore off as a new one."""
    other = HOME / "other"
    result = w.ctl(*words, "--dry-run", **environment | {"CAIRN_CONFIG_DIR": other})
    shutil.rmtree(other, ignore_errors=True)
    if "although a later one exists" in result.err:
        w.violate("backup", f"a finished restore is repeated with its old state: {result}")


def restore_interrupted(w, name, delay):
    """The same command completes an interrupted restore, although the backups have continued."""
    if not list_copy(w)[0]:
        return None
    environment = drill_environment("ab")
    words = "cluster", "create", f"root@{DRILL}", "--from-backup", DESTINATION, "--device", "udp:"
    first = w.ctl(*words, interrupt=(signal.Signals["SIG" + name], delay), **environment)
    await_later_backup(w)
    result = w.ctl(*words, **environment)
    # Retention may have deleted the state that the first command began to restore.
    is_deleted = re.search("CAIRN-0680.*has no backup as of", result.err)
    if result.code == 0:
        check_state(w, f"{first}\n{result}\n", 1, time.time())
        check_finished(w, words, environment)
    elif not is_excused(w, result) and not is_deleted:
        w.violate("backup", f"an interrupted restore cannot be repeated: {first}\n{result}")
    return end_drill(w, result, environment)


def object_to_host(server):
    try:
        socket.create_connection((server.address, 22), 2).close()
    except ConnectionRefusedError:  # the machine responds, and has no real SSH server
        pass
    except OSError as error:
        return f"{server.name} no longer responds at {server.address}: {error}"
    return None


def create_spare(w, release):
    """A new cluster that shares the machine's NIC leaves the machine reachable, or is refused."""
    server, environment = w.servers[DRILL], drill_environment("ab")
    server.install_release(PREVIOUS if release == "previous" else CURRENT)
    result = w.ctl("cluster", "create", f"root@{DRILL}", "--device", "af_xdp:eth0", "--addresses",
                   "10.77.0.5/24", "--set=cluster.name=spare",
                   *(f"--set={setting}" for setting in SETTINGS), **environment)
    for path in HOME.glob("spare.*"):
        path.unlink()
    w.insist("access", lambda: (text := object_to_host(server)) and f"{text}\n{result}")
    if result.code and release != "previous":
        w.violate("exit", f"the cluster is not created: {result}")
    server.reset()
    return f"exit {result.code}"
