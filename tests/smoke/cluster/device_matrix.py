#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""device_matrix.py BUILD_DIR [TYPE]...: runs each device type that needs no PCI bus, with and
without huge pages and with one and three workers. tests/guests/pci.py covers pci: devices.

A kernel interface starts administratively down, and later loses its link. The type "memory"
starts a node whose huge pages are scarce. "programs" alternates between libxdp's XDP program and
Cairn's filter, and prints their read rates. Needs root."""
import contextlib
import itertools
import os
import pathlib
import re
import signal
import statistics
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.buffers import POOL_CYCLES, cycle_buffers
from harness.cabling import config, run
from harness.lab import Lab, expect, main, note, until
from harness.namespaces import isolate

LINKS = {"memif": "memif", "udp": "udp", "af_packet": "veth", "af_xdp": "veth"}  # by device type
HUGE_PAGES = pathlib.Path("/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages")
SURPLUS = "surplus_hugepages"
POOL_BUFFERS = {1: 8192, 3: 14336}  # the largest pool with one queue, by number of workers


@contextlib.contextmanager
def huge_pages(count):
    # The total includes surplus pages, such as those of a process that is still exiting.
    before = int(HUGE_PAGES.read_text()) - int(HUGE_PAGES.with_name(SURPLUS).read_text())
    HUGE_PAGES.write_text(str(before + count))
    try:
        yield
    finally:
        HUGE_PAGES.write_text(str(before))


def status(lab):
    return lab.status(*lab.socket(0))["nodes"][0]


def health_code(lab):
    return int(subprocess.check_output(["curl", "-so", os.devnull, "-w", "%{http_code}",
                                        "--unix-socket", lab.socket(0)[1], "http://n/v1/health"]))


def restart_with(lab, kind, queues):
    """Gives the node a new interface, and leaves it down as it would be after a reboot."""
    about = lab.description()
    outside, sizes = f"{about['bridge']}-v0", f"numrxqueues {queues} numtxqueues {queues}"
    lab.ctl("lab", "kill", 0, code=0)
    run(f"ip link del {outside}")
    run(f"ip link add {outside} {sizes} type veth "
        f"peer name eth0 {sizes} address 02:ca:1a:00:00:01 netns {about['netns'][0]}")
    run(f"ip link set {outside} master {about['bridge']} up")
    config(lab, 0).write_text(re.sub("(?m)^device = .*", f'device = "{kind}:eth0"',
                                     config(lab, 0).read_text()))
    lab.ctl("lab", "start", 0, code=0)
    lab.serving()


def lose_link(lab):
    """Even the only node of a cluster must not claim to serve without a network."""
    for link, state, code in ("down", "WAITING", 503), ("up", "SERVING", 200):
        run(f"ip link set {lab.description()['bridge']}-v0 {link}")
        until(lambda state=state: status(lab)["state"] == state, 30, f"the node is {state}")
        until(lambda code=code: health_code(lab) == code, 30, f"/v1/health returns {code}")


def check(build, kind, huge, workers, queues=1):
    with Lab(build) as lab:
        lab.up("--nodes", 1, "--shards", 6, "--workers", workers, "--wal-bytes", "32MiB",
               "--keys", 20000, "--links", LINKS[kind], *(["--hugepages"] if huge else []))
        if LINKS[kind] == "veth":
            restart_with(lab, kind, queues)
        before = status(lab)["dataplane"]
        expect(before["hugepages"] == huge, f"the node uses the intended pages: {before}")
        cycle_buffers(lambda *args, data: lab.ctl(*args, data=data, code=0).out,
                      POOL_BUFFERS[workers])
        port = status(lab)["ports"][0]
        expect(min(port["rx_frames"], port["tx_frames"]) >= POOL_CYCLES * POOL_BUFFERS[workers],
               f"the traffic went through the device: {port}")
        if LINKS[kind] == "veth" and workers == 1:
            lose_link(lab)
        expect(status(lab)["dataplane"]["pid"] == before["pid"], "the dataplane did not restart")
    note(f"{kind}, {'huge' if huge else 'normal'} pages, {workers} workers, {queues} queues: ok")


def compare_programs(build):
    """Compares Cairn's XDP program with libxdp's default one."""
    default = next(pathlib.Path("/usr/lib").glob("*/bpf/xsk_def_xdp_prog.o"))
    settings = {"xsk_def_prog": f'driver_args = "af_xdp:xdp_prog={default}"\n', "cairn_": ""}
    rates = {name: [] for name in settings}
    with Lab(build) as lab:
        lab.up("--nodes", 1, "--links", "veth")
        restart_with(lab, "af_xdp", 1)
        text = config(lab, 0).read_text()
        for name in [*settings] * 15:
            lab.ctl("lab", "kill", 0, code=0)
            subprocess.run(["ip", "-n", lab.description()["netns"][0], "link", "set", "eth0", "xdp",
                            "off"], check=True)
            config(lab, 0).write_text(text.replace("[net]\n", f"[net]\n{settings[name]}"))
            lab.ctl("lab", "start", 0, code=0)
            lab.serving()
            link = subprocess.getoutput(f"ip -d -n {lab.description()['netns'][0]} link show eth0")
            expect(name in link, f"the interface has the program {name}: {link}")
            rates[name].append(round(lab.bench("--closed", "--op", "get", "--keys", 1000)[0]))
    for name, found in rates.items():
        note(f"{name}: median {statistics.median(found)} GETs per second of {sorted(found)}")


def free_pages():
    return int(HUGE_PAGES.with_name("free_hugepages").read_text())


def restart_beside_hung_gateway(lab):
    """The gateway holds the old store's pages, and the frame buffers need some of them."""
    gateway, old = lab.pid("cairn-redis", 0), lab.pid("cairn-dataplane", 0)
    until(lambda: "cairn-store" in pathlib.Path(f"/proc/{gateway}/maps").read_text(), 30,
          "the gateway maps the store")
    os.kill(gateway, signal.SIGSTOP)
    os.kill(old, signal.SIGKILL)
    until(lambda: lab.pid("cairn-dataplane", 0) not in (0, old), 30, "a new dataplane")
    lab.serving(60)
    log = "".join(path.read_text() for path in config(lab, 0).parent.glob("*.log"))
    expect(re.search("(?s)awaiting_memory.*port_opened", log), "the port opens after the wait")
    expect(status(lab)["dataplane"]["hugepages"], "the new dataplane uses huge pages")
    expect(lab.pid("cairn-redis", 0) != gateway, "the hung gateway was killed")


def start_with_too_few_pages(lab):
    """The store fits neither in the huge pages nor in the normal ones, but it fits in both."""
    lab.ctl("lab", "kill", 0, code=0)
    text = config(lab, 0).read_text()
    config(lab, 0).write_text(re.sub("(?m)^value_bytes = .*",
                                     f"value_bytes = {(free_pages() + 128) << 21}", text))
    lab.ctl("lab", "start", 0, code=0)
    lab.serving(60)
    expect(not status(lab)["dataplane"]["hugepages"], "the node reports the normal pages")


def check_scarce_pages(build):
    with huge_pages(256), Lab(build) as lab:
        lab.up("--nodes", 1, "--wal-bytes", "32MiB", "--keys", 20000, "--hugepages")
        restart_beside_hung_gateway(lab)
        meminfo = pathlib.Path(lab.path("meminfo"))
        meminfo.write_text(re.sub("MemAvailable:.*", f"MemAvailable: {640 << 10} kB",
                                  pathlib.Path("/proc/meminfo").read_text()))
        run(f"mount --bind {meminfo} /proc/meminfo")
        try:
            start_with_too_few_pages(lab)
        finally:
            run("umount --lazy /proc/meminfo")
    note("scarce huge pages: ok")


def test(build, kinds):
    isolate()
    os.environ["CAIRN_TRANSPORT"] = "udp"  # shared memory would bypass the device
    kinds = kinds or [*LINKS, "memory", "programs"]
    if "programs" in kinds:
        compare_programs(build)
    if "memory" in kinds:
        check_scarce_pages(build)
    devices = [kind for kind in kinds if kind not in ("memory", "programs")]
    for kind, huge, workers in itertools.product(devices, (False, True), POOL_BUFFERS):
        with huge_pages(256 if huge else 0):
            check(build, kind, huge, workers)
    if "af_xdp" in kinds:
        check(build, "af_xdp", False, 1, queues=8)


main(test)
