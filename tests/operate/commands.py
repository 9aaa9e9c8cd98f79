# SPDX-License-Identifier: Apache-2.0
"""For each command of cairnctl: how to draw its arguments, and what its success promises.

Every command of the table is in COMMANDS or EXEMPT, which covered.py checks."""
import time
from dataclasses import dataclass
from urllib.parse import urlsplit

from harness.resp import Client, Error
from machines import DESTINATION, HOME
from model import ANY, Maybe, OneOf
from releases import ARCHIVES
from world import NODES

KEYS = [f"data/{n}" for n in range(6)]
CLIENTS = "billing", "search"
DATABASES = "jobs", "cache"
HOSTED_PORTS = 6390, 6391, 6392, 6379, 7392  # the last two may belong to other listeners
SERVICE_ADDRESSES = "10.77.0.50", "10.79.0.50", "10.79.0.51"
# The default comes first. Only the last two settings need a restart.
SETTINGS = {"metrics.listen": ["", "127.0.0.1:7391", "0.0.0.0:7392"],
            "redis.script_ms": ["250", "100", "200"],
            "redis.address": ["", *SERVICE_ADDRESSES, *SERVICE_ADDRESSES],
            "hosted.addresses": ["", "jobs=10.79.0.60", "jobs=10.77.0.60,cache=10.79.0.61"],
            "net.join_mib_s": ["0", "50"],
            "storage.scrub_hours": ["72", "24", "48"]}
SCHEDULE = "destination", "keep", "continuous_s", "recipients"

EXEMPT = {
    "it manages a lab, and this test has servers": (
        "lab up", "lab down", "lab status", "lab kill", "lab start", "lab add", "lab fault",
        "lab partition"),
    "it needs an appliance or a PCI NIC": (
        "system status", "system update", "system back", "system restart",
        "system recovery-key", "system rotate-recovery-key", "nic bind"),
    "other commands of this test run it": (
        "cluster init", "node register", "node lock", "node configure",
        "backups run", "remote", "provision", "keys new", "record-deletion"),
    "every run and every restore uses it": ("cluster create", "cluster destroy"),
    "it saturates the machine": (
        "bench report", "bench gateway", "bench load", "bench run", "bench sweep"),
    "it runs until it is interrupted; the application makes the same calls": (
        "kv watch", "lease keep-alive"),
}


@dataclass
class Command:
    theme: str
    weight: float
    draw: object  # (world, random) -> the arguments, or None if the command makes no sense now
    effects: object = None  # (world, call) -> {fact: value after success}
    then: object = None  # (world, call, result), which may check the output
    is_long: bool = False  # worth overlapping and interrupting
    is_resumable: bool = False  # the manual says to repeat it after an interruption


COMMANDS = {}


def command(path, theme, weight, draw, effects=None, **more):
    COMMANDS[path] = Command(theme, weight, draw if callable(draw) else lambda *_: draw, effects,
                             **more)


# ---- Data ---------------------------------------------------------------------------------------

def key_and_value(w, r):
    return f"{r.choice(KEYS)} v{w.unique()}"


def put_effects(_w, c):
    return {("key", c.arguments[0]): c.arguments[1]}


def draw_cas(w, r):
    key = r.choice(KEYS)
    old = r.choice(sorted(w.model.possible(("key", key)) - {None, ANY}) + ["other"])
    return f"{key} v{w.unique()} --value-is {old}"


def del_effects(_w, c):
    if "prefix" in c.options:
        return {("key", key): None for key in KEYS if key.startswith(c.options["prefix"])}
    return {("key", c.arguments[0]): None}


def incr_effects(w, c):
    old = w.model.possible(("key", c.arguments[0]))
    is_known = len(old) == 1 and ANY not in old
    return {("key", c.arguments[0]): str(int(old.pop() or 0) + 1) if is_known else ANY}


def draw_records(prefix, separator):
    return lambda w, r: "- <<< '{}'".format(";".join(
        f"{prefix}{key}{separator}v{w.unique()}" for key in r.sample(KEYS, 3)))


def record_effects(_w, c):
    return {("key", line.split()[-2]): line.split()[-1] for line in c.input.splitlines()}


def check_get(w, c, result):
    value = result.out.strip() if result.code == 0 else None
    if result.code in (0, 3) and not w.model.allows(("key", c.arguments[0]), value, result.start):
        w.violate("effect", f"the value is wrong: {result}")


def save_lease(w, _c, result):
    if result.code == 0:
        w.variables["$LEASE"] = result.out.strip()


def with_lease(w, _r):
    return "$LEASE" if "$LEASE" in w.variables else None


def lease_effects(value):
    return lambda w, _c: {("lease", w.variables.get("$LEASE")): value}


def check_lock(w, _c, result):
    if result.code == 5:
        w.violate("exit", f"a lock that has no holder is reported as taken: {result}")


command("kv put", "data", 8, key_and_value, put_effects)
command("kv cas", "data", 2, draw_cas, put_effects)
command("kv del", "data", 3, lambda w, r: r.choice([*KEYS, "--prefix data/1 --yes"]), del_effects)
command("kv incr", "data", 2, "data/counter", incr_effects)
command("kv txn", "data", 3, draw_records("put ", " "), record_effects)
command("kv import", "data", 2, draw_records("", "\\t"), record_effects)
command("kv expire", "data", 1, "timed --ttl 1h", lambda w, c: {("ttl",): True})
command("kv persist", "data", 1, "timed", lambda w, c: {("ttl",): None})
command("kv get", "data", 2, lambda w, r: r.choice(KEYS), then=check_get)
command("lease grant", "data", 1, "1h", then=save_lease)
command("lease renew", "data", 0.5, with_lease, lease_effects(True))
command("lease revoke", "data", 0.5, with_lease, lease_effects(None))
command("lease show", "data", 0.3, with_lease)
command("lock", "data", 1, lambda w, r: f"job{w.unique()} -- true", then=check_lock)
command("elect campaign", "data", 0.5, lambda w, r: f"job{w.unique()} me -- true", then=check_lock)
command("log append", "data", 1, lambda w, r: f"journal r{w.unique()}",
        lambda w, c: {("log",): c.arguments[1]})
command("log delete", "data", 0.3, "journal --yes", lambda w, c: {("log",): None})
command("log trim", "data", 0.3, "journal")
command("log repair", "data", 0.3, "journal --yes")
command("redis", "data", 2, lambda w, r: f"set {key_and_value(w, r)}" if w.has_gateway else None,
        lambda w, c: {("key", c.arguments[1]): c.arguments[2]})


# ---- Nodes --------------------------------------------------------------------------------------

def any_node(w, r):
    node = r.choice(w.nodes())
    return str(w.members[node]["node"]) if node in w.members and r.random() < 0.2 else node


def node_with(kind):
    return lambda w, r: r.choice(
        [node for node in w.nodes() if w.model.allows((kind, node), True)] or [any_node(w, r)])


def node_effects(kind, value):
    return lambda w, c: {(kind, w.name_of(c.arguments[0])): value} if c.arguments else {}


def restart_effects(w, c):
    """A restart that overlaps node stop may undo it."""
    return {("stopped", node): Maybe([None]) for node in w.nodes() if "&" in c.options}


def outsiders(w, is_configured):
    return [node for node in NODES if node not in w.faults and node not in w.nodes() and
            w.servers[node].is_configured() == is_configured]


def draw_outsider(is_configured, suffix=""):
    return lambda w, r: next((f"root@{node}{suffix}" for node in outsiders(w, is_configured)), None)


def may_shrink(w):
    """Removing a node while another one's data is gone, or may be, can leave no copy."""
    return not w.lost and not w.jobs and not w.unfinished


def draw_add(w, r):
    """A node of an older cairnctl, or one that was set up by hand, may not spill."""
    host = draw_outsider(False)(w, r)
    is_without_spilling = host and w.has_hosted and r.random() < 0.5
    return f"{host} --set storage.spill=false" if is_without_spilling else host


def draw_upgrade(w, r):
    if w.is_upgraded() and r.random() < 0.9:
        return None
    return f"{ARCHIVES}" + (f" --node {r.choice(w.nodes())}" if r.random() < 0.4 else "")


def draw_replace(w, r):
    if w.lost and w.table.commands["node replace"]["argument_min"] == 1 and r.random() < 0.5:
        return f"{min(w.lost)} --yes"
    if outsiders(w, False) and (w.lost or may_shrink(w)):
        return f"{r.choice(sorted(w.lost) or w.nodes())} root@{outsiders(w, False)[0]} --yes"
    return None


def draw_remove(w, r):
    return f"{any_node(w, r)} --yes" if may_shrink(w) and len(w.nodes()) > 2 else None


def join_effects(w, node):
    effects = {("member", node): True, ("configured", node): True, ("drained", node): None,
               ("stopped", node): None, ("address", node): ANY, ("copies",): ANY}
    for name in SETTINGS:
        effects["setting", node, name] = OneOf(
            value for other in w.nodes() for value in w.model.possible(("setting", other, name)))
    return effects


def add_effects(w, c):
    node = w.name_of(c.arguments[0])
    effects = join_effects(w, node)
    if node in w.nodes():  # a repetition
        effects |= {("drained", node): Maybe([None]), ("stopped", node): Maybe([None])}
    return effects


def remove_effects(w, c):
    node = w.name_of(c.arguments[0])
    return {("member", node): None, ("drained", node): ANY, ("copies",): ANY}


def replace_effects(w, c):
    old, new = w.name_of(c.arguments[0]), w.name_of(c.arguments[-1])
    effects = remove_effects(w, c) | join_effects(w, new)
    if old == new:  # the machine is briefly blank, and no member
        effects |= {(kind, new): OneOf([True, None]) for kind in ("member", "configured")}
    return effects


def forget_loss(w, c, result):
    if result.code == 0:
        w.lost.discard(w.name_of(c.arguments[0]))


def draw_address(w, r):
    """Two of the initial addresses stay, so that an idle application can find the cluster."""
    server = w.servers[r.choice(NODES[1::2])]
    address = r.choice([server.address, server.second_address])
    return f"{server.name} {address} --yes" if server.name in w.nodes() else None


def draw_device(w, r):
    """Moves the same nodes as draw_address."""
    server = w.servers[r.choice(NODES[1::2])]
    if server.name not in w.nodes() or r.random() < 0.3:
        return "udp: --yes"
    return f"af_xdp:eth0 --node {server.name} --addresses 10.77.0.{server.number + 1}/24 --yes"


def device_effects(w, c):
    effects = restart_effects(w, c)
    if "addresses" in c.options:
        return effects | {("address", c.options["node"]): c.options["addresses"].split("/")[0]}
    return effects | {("address", node): Maybe([w.servers[node].address,
                                                w.servers[node].second_address])
                      for node in NODES[1::2]}


def draw_locate(w, r):
    member = w.members[r.choice(sorted(w.members))]
    return None if w.jobs or w.unfinished else f"{member['name']} {member['address']} --yes"


def check_verify(w, _c, result):
    if result.code == 1:
        w.violate("effect", f"the replicas differ: {result}")


command("node stop", "nodes", 3, any_node, node_effects("stopped", True))
command("node start", "nodes", 2, node_with("stopped"), node_effects("stopped", None))
command("node restart", "nodes", 2, any_node, node_effects("stopped", None), is_long=True)
command("node drain", "nodes", 2, any_node, node_effects("drained", True), is_long=True)
command("node undrain", "nodes", 2, node_with("drained"), node_effects("drained", None))
command("node add", "nodes", 3, draw_add, add_effects, is_long=True, is_resumable=True)
command("node replace", "nodes", 1, draw_replace, replace_effects, then=forget_loss, is_long=True,
        is_resumable=True)
command("node remove", "nodes", 1, draw_remove, remove_effects, then=forget_loss, is_long=True,
        is_resumable=True)
command("node wipe", "nodes", 4, draw_outsider(True, " --yes"), node_effects("configured", None))
command("node address", "nodes", 0.5, draw_address,
        lambda w, c: restart_effects(w, c) | {("address", c.arguments[0]): c.arguments[1],
                                              ("stopped", c.arguments[0]): Maybe([None])},
        is_long=True, is_resumable=True)
command("node locate", "nodes", 0.3, draw_locate)
command("node promote", "nodes", 0.3, any_node)
command("leader transfer", "nodes", 1, any_node)
command("cluster copies", "nodes", 1, lambda w, r: f"{r.choice((2, 2, 3))}",
        lambda w, c: {("copies",): int(c.arguments[0])})
command("cluster restart", "nodes", 0.4, "", restart_effects, is_long=True)
command("cluster device", "nodes", 1, draw_device, device_effects, is_long=True, is_resumable=True)
command("cluster upgrade", "nodes", 1, draw_upgrade, restart_effects, is_long=True,
        is_resumable=True)
command("cluster resume", "nodes", 0.5, "--yes")
command("cluster open", "nodes", 0.2, "--yes")
command("cluster verify", "nodes", 0.5, "", then=check_verify)


# ---- Settings -----------------------------------------------------------------------------------

def draw_setting(form):
    def draw(w, r):
        name = r.choices(list(SETTINGS),
                         (5, 5, 10 * w.has_gateway, 8 * w.has_hosted, 1, 1))[0]
        words = form.format(*name.split("."), value=r.choice(SETTINGS[name]))
        is_for_one = "address" not in name and r.random() < 0.2
        return f"--node {r.choice(w.nodes())} {words}" if is_for_one else words
    return draw


def setting_effects(w, c, name, value):
    effects = restart_effects(w, c)
    for node in [w.name_of(c.options["node"])] if "node" in c.options else w.nodes():
        is_member = w.model.is_surely(("member", node), True)
        effects["setting", node, name] = value if is_member else Maybe([value])
    return effects if name in SETTINGS else {}


def draw_file(w, r):
    return f"- <<< '[redis];script_ms = {r.choice(SETTINGS['redis.script_ms'])}'"


command("config set", "settings", 4, draw_setting("{}.{}={value}"),
        lambda w, c: setting_effects(w, c, *c.arguments[0].split("=", 1)),
        is_long=True, is_resumable=True)
command("config unset", "settings", 1, draw_setting("{}.{}"),
        lambda w, c: setting_effects(w, c, c.arguments[0], SETTINGS.get(c.arguments[0], [""])[0]),
        is_long=True, is_resumable=True)
command("config apply", "settings", 1, draw_file,
        lambda w, c: c.input and setting_effects(w, c, "redis.script_ms", c.input.split()[-1]),
        is_resumable=True)
command("cluster tls", "settings", 0.5, lambda w, r: "server.pem" if w.has_gateway else None,
        is_resumable=True)


def save_output(name):
    def then(_w, _c, result):
        if result.code == 0:
            (HOME / name).touch(0o600)
            (HOME / name).write_text(result.out)
    return then


def with_file(name, words=""):
    return lambda w, r: f"{name} {words}" if (HOME / name).exists() else None


command("context use", "settings", 0.3, "cairn")
command("context set", "settings", 0.5, lambda w, r: f"cairn root@{r.choice(w.nodes())}")
command("context export", "settings", 0.5, "", then=save_output("saved.context"))
command("context import", "settings", 0.3, with_file("saved.context", "copy"))
command("context delete", "settings", 0.3, "copy")


# ---- Credentials --------------------------------------------------------------------------------

def draw_client(exists, form="{name}"):
    """Usually draws a client for which the command should succeed."""
    def draw(w, r):
        names = [name for name in CLIENTS if w.model.allows(("client", name), exists)]
        if not names and r.random() < 0.8:
            return None
        return form.format(name=r.choice(names or CLIENTS), n=w.unique())
    return draw


def credential_effects(_w, c):
    name, path = c.arguments[0], c.options["out"]
    return {} if (HOME / path).exists() else {("credential", name, path): True}


def client_add_effects(w, c):
    name = c.arguments[0]
    return credential_effects(w, c) | {("client", name): True, ("grant", name): None}


def client_remove_effects(w, c):
    name = c.arguments[0]
    return dict.fromkeys([("client", name), ("grant", name), *w.model.facts("credential", name)])


def retire_effects(w, name):
    valid = [fact for fact in w.model.facts("credential", name) if w.model.allows(fact, True)]
    if valid and w.model.is_surely(valid[-1], True):
        return dict.fromkeys(valid[:-1])
    return dict.fromkeys(valid, Maybe([None]))


def rotate_all_effects(w, c):
    effects = {("keys", "rotating"): True}
    if "all" in c.options and not (HOME / c.options["out"]).exists():
        w.has_new_secrets = False
        effects |= {("credential", name, f"{c.options['out']}/{name}.key"): True
                    for name in CLIENTS if w.model.allows(("client", name), True)}
    return effects


def hand_out_secrets(w, c, result):
    if "all" in c.options and result.code == 0:
        (HOME / c.options["out"] / "app.key").replace(HOME / "app.key")
        w.has_new_secrets = True


def retire_all_effects(w, c):
    effects = {("keys", "rotating"): False}
    for name in CLIENTS if "all" in c.options else ():
        effects |= retire_effects(w, name)
    return effects


def grant_effects(value):
    return lambda w, c: {("grant", c.arguments[0]): value}


command("client add", "credentials", 4,
        draw_client(None, "{name} --read {name}/ --out {name}{n}.key"), client_add_effects)
command("client remove", "credentials", 3, draw_client(True), client_remove_effects)
command("client grant", "credentials", 1, draw_client(True, "{name} --read data/"),
        grant_effects(True))
command("client revoke", "credentials", 1, draw_client(True, "{name} --read data/"),
        grant_effects(None))
command("client rotate", "credentials", 2, draw_client(True, "{name} --out {name}{n}.key"),
        credential_effects)
command("client retire", "credentials", 2, draw_client(True, "{name} --force"),
        lambda w, c: retire_effects(w, c.arguments[0]))
command("keys rotate", "credentials", 1,
        lambda w, r: r.choice(("", f"--all --out new{w.unique()}")), rotate_all_effects,
        then=hand_out_secrets)
command("keys retire", "credentials", 1, lambda w, r: "--all" if w.has_new_secrets else "",
        retire_all_effects)
command("keys set", "credentials", 1, lambda w, r: f"--encrypt {r.choice(('yes', 'no'))}",
        lambda w, c: {("keys", "encrypt"): c.options["encrypt"] == "yes"})
command("keys export", "credentials", 0.5, "", then=save_output("saved.keys"))
command("keys install", "credentials", 0.5, with_file("saved.keys"))


# ---- Hosted databases ---------------------------------------------------------------------------

def draw_database(exists, form="{name}"):
    def draw(w, r):
        names = [name for name in DATABASES
                 if w.model.possible(("hosted", name)) != {None} or not exists
                 if w.model.allows(("hosted", name), None) or exists]
        if not w.has_hosted or not names:
            return None
        return form.format(name=names[0] if r.random() < 0.6 else names[-1], n=w.unique(),
                           port=r.choice(HOSTED_PORTS), node=r.choice(w.nodes()))
    return draw


def draw_hosted_set(w, r):
    option = r.choice(3 * ["--port {port}"] + ["--pops held", "--eviction allkeys-lru"])
    return draw_database(True, "{name} " + option)(w, r)


def port_effects(_w, c):
    return {("hosted", c.arguments[0]): c.options["port"]} if "port" in c.options else {}


def hosted_delete_effects(_w, c):
    return {("hosted", c.arguments[0]): None, ("hosted-value", c.arguments[0]): None}


command("hosted create", "hosted", 4, draw_database(False, "{name} --port {port} --memory 16MiB"),
        port_effects, is_long=True, is_resumable=True)
command("hosted set", "hosted", 4, draw_hosted_set, port_effects, is_long=True, is_resumable=True)
command("hosted handover", "hosted", 2,
        lambda w, r: draw_database(True, r.choice(("{name}", "{name} {node}")))(w, r), is_long=True)
command("hosted snapshot", "hosted", 1, draw_database(True))
command("hosted export", "hosted", 0.5, draw_database(True, "{name} export{n}.rdb"))
command("hosted status", "hosted", 0.5, draw_database(True))
command("hosted delete", "hosted", 0.7, draw_database(True, "{name} --yes"), hosted_delete_effects,
        is_resumable=True)


# ---- Applications -------------------------------------------------------------------------------

def draw_app(w, r):
    if r.random() < 0.5 and (hosted := draw_database(True, "app{n} --hosted {name}")(w, r)):
        return hosted
    return f"app{w.unique()}" if w.has_gateway else None


def try_app(url):
    """Returns the user's name and the replies for a native key, or None during a fault."""
    try:
        with Client(f"{url.hostname}:{url.port}", timeout=2) as client:
            client("auth", url.password)
            return client.many([("acl", "whoami"), ("select", 0), ("exists", "ballast/0")])
    except (OSError, EOFError):
        return None


def check_app(w, c, result):
    """The password alone identifies the user, who cannot see the native keys."""
    url = urlsplit(result.out.strip())
    if result.code != 0 or url.scheme == "rediss":
        return
    end = time.monotonic() + 5
    while (replies := try_app(url)) and isinstance(replies[0], Error) and time.monotonic() < end:
        time.sleep(0.1)
    if not replies:
        return
    name, _, found = replies
    is_undisturbed = w.is_writable and not w.faults and not w.jobs and "&" not in c.options
    if found == 1 or (is_undisturbed and name != c.arguments[0].encode()):
        w.violate("effect", f"the new user gets {replies}: {result}")


command("app create", "data", 1.5, draw_app, then=check_app)


# ---- Backups ------------------------------------------------------------------------------------

def is_scheduled(w):
    return w.model.allows(("schedule", "destination"), DESTINATION)


def if_scheduled(words):
    return lambda w, r: words if is_scheduled(w) else None


def draw_schedule(w, r):
    """The low rate makes a full backup last long enough for other steps to overlap it."""
    if not w.model.is_surely(("schedule", "destination"), DESTINATION):
        return (f"{DESTINATION} --recipient $A --rate 16KiB --keep 3 "
                f"--continuous {r.choice(('3s', '3s', '3s', 'off'))} --yes")
    has_a = w.model.allows(("schedule", "recipients"), frozenset([w.variables["$A"]]))
    old, new = ("$A", "$B") if has_a else ("$B", "$A")
    return r.choice([f"--keep {r.randint(1, 4)}", "--continuous 3s", "--continuous off",
                     *2 * [f"--recipient {new} --remove-recipient {old}"]]) + " --yes"


def schedule_effects(w, c):
    effects = {"destination": DESTINATION}
    if "keep" in c.options:
        effects["keep"] = int(c.options["keep"])
    if "continuous" in c.options:
        effects["continuous_s"] = {"off": None, "3s": 3}.get(c.options["continuous"], ANY)
    if "recipient" in c.options:
        added, removed = (w.variables.get(c.options.get(name))
                          for name in ("recipient", "remove-recipient"))
        effects["recipients"] = OneOf(
            old if old == ANY else (frozenset(old or ()) | {added}) - {removed}
            for old in w.model.possible(("schedule", "recipients")))
    return {("schedule", name): value for name, value in effects.items()}


def save_export(w, c, result):
    if result.code == 0:
        w.exports[c.arguments[0]] = result.start, result.end


def draw_restore(w, r):
    if not w.exports:
        return None
    return f"{r.choice(sorted(w.exports))} --prefix data/ {r.choice(('--missing', '--force'))}"


def restore_effects(w, c):
    effects = {}
    for fact in w.model.facts("key") if c.arguments[0] in w.exports else ():
        if fact[1].startswith(c.options["prefix"]):
            saved, now = w.model.possible(fact, *w.exports[c.arguments[0]]), w.model.possible(fact)
            winner, loser = (now, saved) if "missing" in c.options else (saved, now)
            effects[fact] = OneOf(winner - {None} | (loser if None in winner else set()))
    return effects


command("backups schedule", "backups", 1.5, draw_schedule, schedule_effects, is_resumable=True)
command("backups take", "backups", 2, if_scheduled(""), is_long=True)
command("backups stop", "backups", 0.2, if_scheduled(""),
        lambda w, c: {("schedule", name): None for name in SCHEDULE}, is_resumable=True)
command("backups status", "backups", 0.5, "")
command("backups list", "backups", 0.3, if_scheduled("--deltas"))
command("backups verify", "backups", 0.3, if_scheduled(""))
command("backups export", "data", 1, lambda w, r: f"export{w.unique()}", then=save_export)
command("backups restore", "data", 1, draw_restore, restore_effects)


# ---- Commands that only read. They must end, explain a failure and change nothing. ---------------

for line in ("cluster info", "context list", "config get", "node list", "leader show", "events",
             "events: --since 00:00 --until now",
             "status", "health", "latency: --for 100ms", "top: --count 1", "trace: --for 100ms",
             "metrics", "support: -", "api: /v1/counters", "keys status", "client list", "nic list",
             "nic status", "kv ttl: timed", "kv list: data/", "kv count", "kv endpoints",
             "kv export: data/", "lease list", "locks", "elect show: job", "log list",
             "log info: journal", "log tail: journal", "hosted list", "help", "version",
             "cluster size: --keys 100000 --value-size 200 --hosted 64MiB"):
    command(line.partition(":")[0], "reports", 0.3, line.partition(":")[2])
