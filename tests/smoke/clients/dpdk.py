#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""dpdk.py BUILD_DIR [CASE...]: libcairn-dpdk on memif and af_packet devices. Needs root."""
import errno
import json
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import dpdk_client
from harness.cabling import run
from harness.dpdk_client import ADDRESS, ENDPOINTS
from harness.lab import Lab, expect, main, note, until
from harness.namespaces import isolate

FIRST = ENDPOINTS.partition(",")[0]


def spawn(lab, key, program, options):
    child = subprocess.Popen([f"{lab.bin}/../{program}", *options.split()], text=True,
                             env=dict(lab.env, CAIRN_KEY=key), stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    lab.children.append(child)
    return child


def output(child, code=0):
    text = child.communicate(timeout=120)[0]
    expect(child.returncode == code, f"{child.args} exited with {child.returncode}: {text}")
    return text


def load_while_node_dies(lab, key, options):
    history = lab.path("load.history")
    load = spawn(lab, key, "perf/cairn-bench",
                 f"run {options} {dpdk_client.LOAD} --record {history}")
    killed = dpdk_client.kill_node_under_load(lab)
    load.send_signal(signal.SIGUSR1)
    dpdk_client.check_result(lab, json.loads(output(load)), history, killed)


def keeps_process(lab, device):
    library = f"{lab.bin}/../dataplane/client/dpdk/libcairn-dpdk.so"
    text = output(spawn(lab, "", "tests/smoke/dpdk_process", f"{library} {device} {ADDRESS}"))
    before, loaded, opened = text.split("----\n")
    expect("billing: logged" in before and before == loaded == opened, f"{device}:\n{text}")


def process(lab):
    """Neither loading the library nor opening a port changes the application's process."""
    for kind in "af_packet", "af_xdp":
        run(f"ip link add {kind}0 up type veth peer name {kind}1")
        run(f"ip link set {kind}1 up")
        keeps_process(lab, f"{kind}:{kind}0")


def memif(lab):
    """The threads share the device's only queue."""
    key = dpdk_client.start_lab(lab, "memif")
    device = "memif:{memif_socket}:{memif_client_first}".format(**lab.description())
    example = "dataplane/client/dpdk/cairn-example-dpdk", f"{device} {ADDRESS} {FIRST}"
    expect(output(spawn(lab, key, *example)) == "hello\n", "the example reads its value")
    expect(output(spawn(lab, "", *example), 1) == "DENIED\n", "a credential is required")
    keeps_process(lab, device)
    load_while_node_dies(lab, key, "--transport memif")


def routed(lab):
    """The client is in another subnet than the nodes."""
    key = dpdk_client.start_lab(lab, "routed")
    router = lab.description()["router"]
    run(f"ip link add far0 up type veth peer name far1 netns {router}")
    run(f"ip -n {router} link set far1 up")
    run(f"ip -n {router} address add 10.77.0.129/28 dev far1")
    load_while_node_dies(lab, key, "--device af_packet:far0 --address 10.77.0.130/28 "
                         f"--gateway 10.77.0.129 --endpoints {ENDPOINTS}")


def api(lab):
    """The interface's MTU is smaller than the one that the client asks for."""
    key = dpdk_client.start_lab(lab, "veth")
    run("ip link add near0 mtu 1480 type veth peer name near1")
    run("ip link set near0 arp off")  # or the kernel would respond there for the bridge's address
    run(f"ip link set near1 master {lab.description()['bridge']} up")
    client = spawn(lab, key, "tests/smoke/dpdk_api", f"af_packet:near0 {ADDRESS} {FIRST} 9000")

    def ask(command):
        print(command, file=client.stdin, flush=True)
        line = client.stdout.readline()
        expect(line.strip("-\n").isdigit(), f"{command}: {line}")
        return int(line)

    count = ask("incr")
    run(f"ping -q -c 1 -w 30 {ADDRESS.partition('/')[0]}")
    run("ip link set near1 down")
    until(lambda: ask("status") == -errno.ENETDOWN, 30, "the link is reported as down")
    run("ip link set near1 up")
    until(lambda: ask("status") == 0, 30, "the link is reported as up")
    lab.ctl("lab", "kill", 0, code=0)
    expect(ask("incr") == count + 1, "the handle fails over to a node that it has discovered")
    output(client)


def test(build, args):
    isolate()
    for case in process, memif, routed, api:
        if case.__name__ in args or not args:
            with Lab(build) as lab:
                case(lab)
            note(f"{case.__name__}: ok")


main(test)
