#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""hypervisor.py BUILD_DIR IMAGE_DIR: three qcow2 disks with only NoCloud drives become a cluster.
One machine then gets a TPM, and is encrypted with the manual's procedure. Needs root."""
import re
import shutil
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from attended import AttendedGuest, find_on_disk
from created import BOOT_SECS, SLOW_TIMERS, Fresh
from deployment import SCRIPTS, run_scenarios
from guest import MANAGEMENT_SLOT
from guest_cluster import expect, note, run, until

MARKER = "marker-5b1f0c9e7d"


class VirtualMachine(AttendedGuest):
    def install(self, image, _):
        shutil.copyfile(image, self.disk)
        shutil.copyfile(self.kind.variables, self.path("variables.fd"))

    def command(self):
        return [word.replace("id=system,format=raw", "id=system,format=qcow2")
                for word in super().command()]

    def holds(self, text):
        """The copy has only the clusters that the guest can read."""
        run("qemu-img", "convert", "-O", "qcow2", self.disk, self.path("copy"))
        return bool(find_on_disk(self.path("copy"), text))


def attach_nocloud(c, node):
    files = Path(c.path(f"nocloud{node}"))
    files.mkdir()
    key = Path(c.path("key.pub")).read_text().strip()
    (files / "meta-data").write_text(f"instance-id: i{node}\n")
    (files / "user-data").write_text(
        f"#cloud-config\nhostname: db{node}\nssh_authorized_keys:\n  - {key}\n")
    (files / "network-config").write_text(
        "version: 2\nethernets:\n  main:\n"
        f"    match: {{macaddress: '02:00:00:00:{MANAGEMENT_SLOT:02x}:{node:02x}'}}\n"
        f"    addresses: [{c.management(node)}/24]\n")
    run("xorriso", "-as", "mkisofs", "-r", "-J", "-V", "cidata", "-o", f"{files}.iso", files)
    c.guests[node].options += ["-drive", f"if=ide,media=cdrom,file={files}.iso"]


def create(c):
    c.start(0, 1, 2)
    for node in range(3):
        c.await_ssh(node)
        c.console(node, f"db{node} +disks not encrypted")
    hosts = " ".join(f"cairn@{c.management(node)}" for node in range(3))
    done = c.desk(f"cairnctl cluster create {hosts} {SLOW_TIMERS}")
    expect("The cluster is HEALTHY" in done.stdout, done.stdout + done.stderr)
    c.share_logins()
    c.desk(f". ./cairn.env; cairnctl kv put {MARKER} {MARKER} --timeout 60s")
    note("passed: qcow2 disks with NoCloud drives become a cluster")


def convert(c):
    guest, host = c.guests[2], f"cairn@{c.management(2)}"
    c.power_off(2)
    expect(guest.holds(MARKER), "the search finds the marker on an unencrypted disk")
    guest.tpm = "first"
    c.start(2)
    c.await_health()
    page = (SCRIPTS.parents[1] / "docs/guides/encryption.md").read_text()
    remove, add = re.findall(r"^ +(cairnctl node .*)", page, re.M)
    done = c.desk(remove.replace("node2", c.query("node list")["members"][2]["name"]))
    note(done.stderr + done.stdout)
    guest.factory_reset()
    c.power_off(2)
    c.start(2)
    c.await_ssh(2)
    done = c.desk(add.replace("cairn@192.168.1.13", host))
    note(done.stderr + done.stdout)
    c.await_health()
    expect(c.query(f"--host {host} system status")["encryption"] == "on", "it is encrypted")
    node = c.query(f"--host {host} api /v1/status")["node"]["id"]
    read = f"cairnctl --host {host} kv get {MARKER} --node {node}"
    until(lambda: c.desk(read, code=None).stdout == f"{MARKER}\n", BOOT_SECS, read)
    c.power_off(2)
    expect(not guest.holds(MARKER), "the converted disk has plain text")
    note("passed: a node is converted, has the data, and its disk does not reveal it")


def cluster(build, images):
    with Fresh(build, f"{images}/cairn-amd64.img") as c:
        c.dhcp.kill()
        c.ssh += " -o BatchMode=yes"
        c.guests = [VirtualMachine(c.path(f"m{node}"), "amd64", f"{images}/cairn-amd64.qcow2",
                                   guest.ports) for node, guest in enumerate(c.guests[:3])]
        for node in range(3):
            attach_nocloud(c, node)
        create(c)
        convert(c)


if __name__ == "__main__":
    run_scenarios(__doc__, cluster)
