# SPDX-License-Identifier: Apache-2.0
"""The faults that the operator test injects. A node has at most one at a time."""
import contextlib
import os
import signal
import subprocess
import sys
import time
from dataclasses import dataclass

from harness.lab import expect
from machines import DESTINATION, on_all
from model import Maybe

# PTRACE_SEIZE and PTRACE_INTERRUPT stop one thread. It continues when this program ends.
BLOCK_THREAD = """import ctypes, os, sys
for request in 0x4206, 0x4207:
    ctypes.CDLL(None).ptrace(request, int(sys.argv[1]), None, None)
while os.WIFSTOPPED(os.waitpid(int(sys.argv[1]), 0)[1]):
    pass
"""
LONGEST_LEASE_SECONDS = 3.5
NO_LOG = "CAIRN-0202|CAIRN-0106.* not formatted"  # the latter after the node was stopped


@dataclass
class Fault:
    undo: object
    cause: str = ""  # a pattern for what health must report about the node; None if nothing
    is_latent: bool = False  # the node continues to serve
    hides_from_clients: bool = False  # only the other nodes can notice a failure of eth1


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def forget_stop(w, server):
    """A new cairnd may start a dataplane that was stopped."""
    w.model.set(("stopped", server.name), Maybe([None]))


def power_off(w, server):
    server.power_off()

    def undo():
        server.power_on()
        forget_stop(w, server)
    return Fault(undo)


def power_cycle(w, server):
    power_off(w, server).undo()


def boot_without_disk(w, server):
    server.power_off()
    server.power_on(with_disk=False)
    forget_stop(w, server)
    return Fault(lambda: power_cycle(w, server), NO_LOG)


def swap_disk(w, server):
    """The machine returns with its configuration and an empty disk."""
    server.power_off()
    server.erase_disk()
    w.lost.add(server.name)
    power_cycle(w, server)


def lose_machine(w, server):
    """Undoing this provides a blank machine with the same name and address."""
    server.erase()
    w.lost.add(server.name)
    w.model.set(("configured", server.name), None)
    return power_off(w, server)


def stop_service(w, server):
    server.shell("systemctl stop cairn")
    forget_stop(w, server)

    def undo():
        server.shell("systemctl start cairn", code=None)
        forget_stop(w, server)
    return Fault(undo)


def unplug(_w, server):
    server.disconnect()
    return Fault(server.connect)


def block_udp(_w, server):
    """A firewall drops the node's traffic, but SSH still works. XDP bypasses the firewall."""
    has_xdp = "af_xdp" in server.shell("cat /etc/cairn/node.toml*", code=None).stdout
    server.shell("nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }"
                 "; add chain ip cut out { type filter hook output priority 0; }"
                 "; add rule ip cut in iif eth0 meta l4proto udp drop"
                 "; add rule ip cut out oif eth0 meta l4proto udp drop'")
    return Fault(lambda: server.shell("nft delete table ip cut"), None if has_xdp else "")


def silence_clients(_w, server):
    """The switch port of the client network stops forwarding, but keeps its carrier."""
    server.switch_port("ip", "link", "set", "CLIENT_PORT", "nomaster")
    return Fault(lambda: server.switch_port("ip", "link", "set", "CLIENT_PORT", "master", "br1"),
                 None, is_latent=True, hides_from_clients=True)


def unplug_clients(_w, server):
    server.switch_port("ip", "link", "set", "CLIENT_PORT", "down")
    return Fault(lambda: server.switch_port("ip", "link", "set", "CLIENT_PORT", "up"), None,
                 is_latent=True, hides_from_clients=True)


def occupy_memory(w, server):
    """Other programs take the memory that the node has not touched yet."""
    server.set_available_memory(1)
    is_running = server.name in w.serving() and not w.jobs
    return Fault(lambda: server.set_available_memory(server.MEMORY_MIB),
                 "" if is_running and w.has_hosted else None, is_latent=True)


def slow_link(_w, server):
    server.switch_port(*"tc qdisc add dev PORT root tbf rate 2mbit burst 8k latency 200ms".split())
    return Fault(lambda: server.switch_port(*"tc qdisc del dev PORT root".split()), None)


def kill_dataplane(_w, server):
    send(server.pids("cairn-dataplane"), signal.SIGKILL)


def kill_daemon(w, server):
    send(server.pids("cairnd"), signal.SIGKILL)
    forget_stop(w, server)


def freeze(_w, server):
    """cairnd may replace the process, so health need not report anything."""
    pids = server.pids("cairn-dataplane")
    send(pids, signal.SIGSTOP)
    return Fault(lambda: send(set(pids) & set(server.pids("cairn-dataplane")), signal.SIGCONT),
                 None)


def block_thread(w, server):
    """The dataplane's main thread hangs, as in a call to a driver. Its workers continue."""
    tracers = [subprocess.Popen([sys.executable, "-c", BLOCK_THREAD, str(pid)],
                                stderr=subprocess.DEVNULL)
               for pid in server.pids("cairn-dataplane")]
    w.children.update(tracers)
    time.sleep(LONGEST_LEASE_SECONDS)

    def undo():
        for tracer in tracers:
            tracer.kill()
            tracer.wait()
            w.children.discard(tracer)
    return Fault(undo, None)


def clock_jump(seconds):
    def jump(w, server):
        server.skew_clock(seconds)
        w.has_wrong_dates = True
        return Fault(lambda: server.skew_clock(0), None)
    return jump


def lose_destination(_w):
    os.rename(DESTINATION, DESTINATION + ".away")
    return Fault(lambda: os.rename(DESTINATION + ".away", DESTINATION))


def fill_store(w):
    w.was_filled = True
    w.ctl("kv", "import", "-", "--patience", "2s",
          data="".join(f"filler/{n}\tx\n" for n in range(2500)))
    for n in range(100):
        if w.ctl("kv", "put", f"filler/last{n}", "x", "--timeout", "1s").code:
            break
    return Fault(lambda: None)  # the repair deletes the keys once the cluster serves


# The function and weight of each fault, and whether it can strike several nodes together.
NODE_FAULTS = {
    "power-off": (power_off, 4, True), "power-cycle": (power_cycle, 4, True),
    "boot-without-disk": (boot_without_disk, 2, True), "swap-disk": (swap_disk, 1.5, False),
    "lose-machine": (lose_machine, 1, False), "stop-service": (stop_service, 1, True),
    "unplug": (unplug, 2, False), "block-udp": (block_udp, 2, True),
    "slow-link": (slow_link, 1, False), "kill-dataplane": (kill_dataplane, 1, True),
    "kill-daemon": (kill_daemon, 1, True), "freeze": (freeze, 1, False),
    "block-thread": (block_thread, 1.5, False),
    "silence-clients": (silence_clients, 4, False), "unplug-clients": (unplug_clients, 1, False),
    "occupy-memory": (occupy_memory, 3, False),
    "clock-ahead": (clock_jump(400 * 86400), 0.7, False),
    "clock-behind": (clock_jump(-3600), 0.7, False),
}
SITE_FAULTS = {"lose-destination": (lose_destination, "destination"),
               "fill-store": (fill_store, "store")}


def is_possible(w, name, nodes=()):
    expect(name in SITE_FAULTS or name in NODE_FAULTS, f"'{name}' is not a step")
    if name in SITE_FAULTS:
        is_too_large = name == "fill-store" and w.has_hosted  # filling it would take minutes
        return SITE_FAULTS[name][1] not in w.faults and w.is_writable and not is_too_large
    if not all(node in w.nodes() and node not in w.faults and node not in w.lost for node in nodes):
        return False
    # The cluster promises to survive the loss of one copy, but not of the only one.
    return name not in ("swap-disk", "lose-machine") or (
        w.health.json().get("state") in ("HEALTHY", "WARNINGS") and len(w.nodes()) >= 3 and
        not (w.faults or w.lost or w.jobs or w.unfinished or w.witnesses & set(w.nodes())))


def inject(w, name, nodes):
    if name in SITE_FAULTS:
        function, part = SITE_FAULTS[name]
        w.faults[part] = function(w)
        return
    found = on_all(nodes, lambda node: NODE_FAULTS[name][0](w, w.servers[node]))
    w.faults |= {node: fault for node, fault in zip(nodes, found) if fault}


def undo(w, parts):
    on_all([w.faults.pop(part) for part in parts], lambda fault: fault.undo())
