#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""data_network.py BUILD_DIR: the probe with spanning tree and VLANs, and the warning about IP
forwarding. Needs root."""
import json
import pathlib
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from harness.cabling import run
from harness.lab import expect, main
from harness.namespaces import isolate

VLANS = 0, 0, 7, 7, 8, 8
PRIVATE = 'mount -t tmpfs none /run; [ ! -d /etc/cairn ] || mount -t tmpfs none /etc/cairn; "$@"'
CONFIG = """[node]
id = 0
data = "/nonexistent"
[cluster]
id = "c0ffee"
[net]
device = "af_packet:nic0"
address = "10.77.0.1/24"
"""


def probe(build, number):
    request = {"interfaces": [f"nic{number}"], "targets": ["10.77.0.1"], "expected": 1,
               "vlan": VLANS[number]}
    return json.loads(subprocess.check_output(
        ["unshare", "-m", "sh", "-ec", PRIVATE, "sh", f"{build}/mgmt/cairnctl", "provision",
         "probe"], input=json.dumps(request), text=True))["ports"][0]


def warns(build):
    done = subprocess.run(["unshare", "-m", "sh", "-ec", PRIVATE, "sh", "sh", "-c",
                           f"cat > /run/node.toml; {build}/mgmt/cairnd -n -c /run/node.toml"],
                          input=CONFIG, text=True, capture_output=True, check=True)
    return "ip route add blackhole 10.77.0.1" in done.stderr


def test(build, _):
    isolate()
    run("ip link add switch up type bridge stp_state 1")
    for i in range(len(VLANS)):
        run(f"ip link add nic{i} type veth peer name port{i}")
        run(f"ip link set port{i} master switch up")
    with ThreadPoolExecutor(len(VLANS)) as pool:
        ports = list(pool.map(lambda i: probe(build, i), range(len(VLANS))))
    for i, port in enumerate(ports):
        expect(list(port["heard"]) == [ports[i ^ 1]["mac"]], f"only its own VLAN: {ports}")
    run("ip route add default dev switch")
    for enabled in False, True:
        pathlib.Path("/proc/sys/net/ipv4/conf/nic0/forwarding").write_text(str(int(enabled)))
        expect(warns(build) == enabled, f"the warning with forwarding={enabled}")
    run("ip route add blackhole 10.77.0.1")
    expect(not warns(build), "the fix ends the warning")


main(test)
