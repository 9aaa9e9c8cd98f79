# SPDX-License-Identifier: Apache-2.0
"""Tries every configured listener and service address as a client would."""
import http.client

from commands import DATABASES, SETTINGS
from harness.resp import Client, Error
from machines import HOME

GATEWAY_PORT = 6379
FINE = "HEALTHY", "WARNINGS"


def connect(address):
    client = Client(address, timeout=2)
    try:
        client("auth", (HOME / "cairn.password").read_text().strip())
    except BaseException:
        client.close()
        raise
    return client


def ask(address, *words):
    """Returns the reply, or the exception that prevented one."""
    try:
        with connect(address) as client:
            return client(*words)
    except (OSError, EOFError) as error:
        return error


def agreed(w, name):
    """Returns the value that the setting surely has on all nodes, or None."""
    return next((value for value in SETTINGS[name] if all(
        w.model.is_surely(("setting", node, name), value) for node in w.nodes())), None)


def object_to_gateway(address):
    reply = ask(f"{address}:{GATEWAY_PORT}", "exists", "ballast/0")
    return reply != 1 and f"a Redis client of {address} gets {reply!r}"


def object_to_metrics(address):
    connection = http.client.HTTPConnection(address, timeout=2)
    try:
        connection.request("GET", "/metrics")
        reply = connection.getresponse().read()
    except (OSError, http.client.HTTPException) as error:
        reply = repr(error).encode()
    finally:
        connection.close()
    return b"cairn_" not in reply and f"Prometheus gets {reply[:200]!r} from {address}"


def object_to_database(w, name, address):
    """The value that this function wrote last shows that the address leads to the right data."""
    fact, value = ("hosted-value", name), f"h{w.unique()}"
    found = ask(address, "get", f"probe-of-{name}")
    if isinstance(found, (Exception, Error)):
        return f"a client of the hosted database {name} at {address} gets {found!r}"
    if not w.model.allows(fact, found and found.decode()):
        w.violate("effect", f"the hosted database {name} at {address} has {found!r} instead of "
                  f"{' or '.join(sorted(map(repr, w.model.possible(fact))))}")
    change = w.model.begin(fact, value)
    reply = ask(address, "set", f"probe-of-{name}", value)
    w.model.finish(fact, change, reply == "OK" or None)
    return reply != "OK" and f"a write to the hosted database {name} at {address} gets {reply!r}"


def object_to_sentinel(w, name, gateway):
    master = ask(f"{gateway}:{GATEWAY_PORT}", "sentinel", "get-master-addr-by-name", name)
    if not isinstance(master, list):
        return f"the Sentinel at {gateway} has no master for {name}: {master!r}"
    host, port = (part.decode() for part in master)
    if not w.model.allows(("hosted", name), port):
        return f"the Sentinel at {gateway} names port {port} for {name}"
    return object_to_database(w, name, f"{host}:{port}")


def can_outvote_faults(w):
    """The nodes can tell whose client link has failed only if two of them reach each other."""
    silenced = [node for node, fault in w.faults.items() if fault.hides_from_clients]
    reached = [node for node in w.serving() if node not in w.faults]
    return not silenced or len(reached) >= max(2, len(silenced) + 1)


def object_to_address(w, address, objection):
    """A service address has one holder that serves. If none can, the status must show an outage."""
    holders = [name for name, server in w.servers.items() if server.has(address)]
    text = objection() if len(holders) == 1 else f"the holders of {address} are {holders}"
    if text and (can_outvote_faults(w) or w.health.json().get("state") in FINE):
        return f"{text}\n{w.health}"
    return None


def objections(w, working):
    for server in working:
        for value in SETTINGS["metrics.listen"]:
            if value.startswith("0.0.0.0") and w.model.is_surely(
                    ("setting", server.name, "metrics.listen"), value):
                yield object_to_metrics(value.replace("0.0.0.0", server.address))
    if not w.has_gateway:
        return
    for server in working:
        yield object_to_gateway(server.address)
        yield object_to_gateway(server.client_address)
    if address := agreed(w, "redis.address"):
        yield object_to_address(w, address, lambda: object_to_gateway(address))
    pairs = (agreed(w, "hosted.addresses") or "").split(",")
    addresses = dict(pair.split("=") for pair in pairs if pair)
    for name in DATABASES:
        ports = w.model.possible(("hosted", name))
        if None in ports:
            continue
        yield object_to_sentinel(w, name, working[w.unique() % len(working)].address)
        if name in addresses and len(ports) == 1:
            at = f"{addresses[name]}:{min(ports)}"
            yield object_to_address(w, addresses[name],
                                    lambda name=name, at=at: object_to_database(w, name, at))


def object_to_services(w):
    working = [w.servers[node] for node in w.serving() if node not in w.faults]
    if not w.is_writable or not working:
        return None
    return next(filter(None, objections(w, working)), None)
