# SPDX-License-Identifier: Apache-2.0
"""Finds the values of the model's facts in the cluster, on each node that can be reached.

An observer yields a fact, its value and the place where it was found. It omits what it cannot
determine. False and absent are both None."""
from commands import CLIENTS, DATABASES, SCHEDULE, SETTINGS
from machines import HOME
from world import NODES

ADMINISTRATOR_KEY = HOME / ".config/cairn/cairn.key"


def data_command(w, endpoint, *words, key=ADMINISTRATOR_KEY):
    return w.ctl(*words, "--endpoints", endpoint, "--timeout", "2s", CAIRN_KEY=key,
                 CAIRN_CONTEXT=None)


def read_keys(w, endpoint, key=ADMINISTRATOR_KEY):
    """Returns the state of all keys that the model has or should have, or None."""
    result = data_command(w, endpoint, "kv", "export", "data/", "--patience", "2s", key=key)
    if result.code:
        return None
    found = {("key", key): value for key, value in map(str.split, result.out.splitlines())}
    return dict.fromkeys(w.model.facts("key")) | found


def read_credentials(w, endpoint):
    """Tries the newest credential files of each client."""
    for name in CLIENTS:
        for fact in [f for f in w.model.facts("credential", name) if (HOME / f[2]).exists()][-3:]:
            code = data_command(w, endpoint, "kv", "get", f"{name}/x", key=HOME / fact[2]).code
            if code in (3, 4):
                yield fact, code == 3 or None


def keys(w):
    for node, endpoint in w.serving().items() if w.is_writable else ():
        for fact, value in (read_keys(w, endpoint) or {}).items():
            yield fact, value, node


def credentials(w):
    for node, endpoint in w.serving().items() if w.is_writable else ():
        for fact, value in read_credentials(w, endpoint):
            yield fact, value, node


def other_data(w):
    if not w.is_writable:
        return
    result = w.ctl("kv", "ttl", "timed")
    if result.code == 0:
        yield ("ttl",), result.out.strip() != "none" or None, "kv ttl"
    result = w.ctl("log", "tail", "journal")
    if result.code in (0, 3):
        yield ("log",), (result.out.split() or [None])[-1], "log tail"
    for fact in w.model.facts("lease")[-1:]:
        code = w.ctl("lease", "show", fact[1]).code
        if code in (0, 3):
            yield fact, code == 0 or None, "lease show"


def clients(w):
    if not w.is_writable:
        return
    if report := w.ctl("client", "list", "-o", "json").json():
        listed = {client["name"]: client for client in report["clients"]}
        for name in CLIENTS:
            yield ("client", name), name in listed or None, "client list"
            yield ("grant", name), name in listed and "data/" in listed[name]["read"] or None, name


def key_file(w):
    if report := w.is_writable and w.ctl("keys", "status", "-o", "json").json():
        for name in "rotating", "encrypt":
            yield ("keys", name), report[name], "keys status"


def settings(w):
    for node in w.ctl("config", "get", "-o", "json").json().get("nodes", ()):
        for name in SETTINGS if node.get("settings") and node["name"] in w.serving() else ():
            yield ("setting", node["name"], name), str(node["settings"].get(name, "")), node["name"]


def schedule(w):
    if not w.is_writable:
        return
    for node in w.ctl("backups", "status", "-o", "json").json().get("nodes", ()):
        for name in SCHEDULE if node["name"] in w.serving() else ():
            value = node.get(name) or None
            value = frozenset(value) if isinstance(value, list) else value
            yield ("schedule", name), value, node["name"]


def databases(w):
    report = w.is_writable and w.has_hosted and w.ctl("hosted", "list", "-o", "json").json()
    listed = {database["name"]: database for database in report["databases"]} if report else {}
    for name in DATABASES if report else ():
        if name not in listed:
            yield ("hosted", name), None, "hosted list"
        elif listed[name]["phase"] == "ready":
            yield ("hosted", name), str(listed[name]["port"]), "hosted list"


def membership(w):
    """Uses the latest result of cairnctl health, so it costs nothing."""
    report = w.health.json()
    for node in NODES:
        yield ("configured", node), w.servers[node].is_configured() or None, "its disk"
    for answer in report.get("nodes", ()):
        if answer.get("node", {}).get("name") in w.nodes():
            yield (("stopped", answer["node"]["name"]), answer["state"] == "STOPPED" or None,
                   "its status")
    if not w.is_writable or not report.get("members"):
        return
    yield ("copies",), report["cluster"]["copies_min"], "status"
    for node in NODES:
        yield ("member", node), node in w.members or None, "status"
        if node in w.members:
            yield ("drained", node), w.members[node]["drained"] or None, "status"
            yield ("address", node), w.members[node]["address"], "status"


# The kinds of fact that each observer finds.
OBSERVERS = {keys: {"key"}, credentials: {"credential"}, other_data: {"ttl", "log", "lease"},
             clients: {"client", "grant"}, key_file: {"keys"}, settings: {"setting"},
             schedule: {"schedule"}, databases: {"hosted"}}
EVERYTHING = set().union(*OBSERVERS.values())


def observe(w, kinds):
    yield from membership(w)
    for observer, found in OBSERVERS.items():
        if found & kinds:
            yield from observer(w)
