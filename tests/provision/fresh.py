#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""fresh.py BUILD_DIR: creates, upgrades and extends a cluster of servers that lack Cairn. They all
run this machine's Debian, with package databases that make them resemble other distributions.
Needs root."""
import os
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from hosts import (SMALL, await_health, expect, machines, main, make_packages, note, on_all,
                   refused, run)
from releases import base_rpm, one, two_releases

CREATE = f"cairnctl cluster create root@node0 alice@node1 alice@node2 {SMALL}"
REMOVE_LIBRARIES = ("cd /usr/lib/*-linux-gnu/bpf/.. && rm -r bpf "
                    "lib{uring,jansson,microhttpd,xdp,numa,lua5.1,curl,IPSec_MB}.so*")


def prepare(desk, servers, directory, releases):
    """node1 resembles RHEL 9, node2 Ubuntu 22.04, and the administrator's machine has no dpkg."""
    for machine in desk, *servers:
        machine.shell("rm -rf /root/.rpmdb *.deb")
    for server in servers[1:3]:
        server.add_sudo_user("alice")
        server.write("/etc/hosts", f"127.0.0.1 localhost m{server.number}\n")  # for sudo
    for machine in desk, *servers[1:4]:
        machine.do("bash", "-c", REMOVE_LIBRARIES)
    # Otherwise eth1 answers ARP for the SSH address, and SSH stalls when the node takes that NIC.
    servers[3].shell("ip link set eth1 arp off")
    run("cp", base_rpm(directory, "2.34"), servers[1].path("/root/base.rpm"))
    servers[1].shell("rpm --install base.rpm && rm /usr/bin/dpkg* /usr/bin/apt*")
    servers[2].shell("sed -i '/^Package: libc-bin$/,/^$/s/^Version: .*/Version: 2.35-0ubuntu3/' "
                     "/var/lib/dpkg/status")
    run("cp", "-r", *releases, desk.path("/root"))
    desk.shell("rm /usr/bin/dpkg* && tar -xf 1/*.tar.gz && "
               "ln -s /root/cairn-*/bin/cairnctl /usr/bin")


def check_versions(servers, release):
    version = one(release, "cairn_*.deb").name.split("_")[1]
    for server, query in zip(servers, ("dpkg-query -W -f '${Version}' cairn",
                                       "rpm -q --qf '%{VERSION}' cairn",
                                       "cat /usr/local/lib/cairn/version")):
        expect(server.shell(query).stdout.strip() == version, f"{server.name} has {version}")


def pids(servers):
    return [server.shell("pidof cairnd").stdout for server in servers]


def create(desk, servers):
    desk.shell("mkdir empty only-deb && cp 1/*.deb only-deb")
    for options, code, text in (("", 6, "--install"), ("--install empty", 2, "has no package"),
                                ("--install only-deb", 2, "as a .rpm file"),
                                ("--install 1 --dry-run", 5, "node2: would install 1/cairn-")):
        refused(desk, servers, f"{CREATE} {options}", code, text)
    on_all(servers, lambda server: server.shell("! ls /usr/bin /usr/local/bin | grep cairn"))
    servers[2].shell("mkdir /usr/local/lib/cairn && mount -t tmpfs -o size=1m none "
                     "/usr/local/lib/cairn")
    expect("No space left" in desk.shell(f"{CREATE} --install 1", code=1).stderr, "the cause")
    servers[2].shell("umount /usr/local/lib/cairn")
    note(desk.shell(f"{CREATE} --install 1").stderr)
    desk.shell("cairnctl kv put greeting hello")
    before = pids(servers)
    desk.shell(f"{CREATE} --install 2")
    expect(pids(servers) == before, "--install does not touch a node")


def upgrade(desk, servers):
    before = pids(servers)
    refused(desk, servers, "cairnctl cluster upgrade 2/*.deb 2/*.rpm", 2, "as a .tar.gz file")
    desk.shell("cairnctl cluster upgrade 2")
    expect(all(new != old for new, old in zip(pids(servers), before)), "all have restarted")
    on_all(servers, lambda server: server.shell(
        "! test -e /usr/lib/cairn/obsolete -o -e /usr/local/lib/cairn/obsolete"))
    expect("nothing to change" in desk.shell("cairnctl cluster upgrade 2").stderr, "a second run")
    for server in servers:
        refused(desk, [], f"cairnctl cluster upgrade 1 --node {server.name}", 5, "--downgrade")


def reboot(desk, servers):
    for server in servers[1:]:
        server.power_off()
        server.boot()
    await_health(desk, servers)


def extend(desk):
    """A Debian server gets the archive if that is the only file."""
    desk.shell("cairnctl node replace node2 root@node3 --install 2/*.tar.gz --yes "
               "--device af_xdp:eth1 --address 10.77.0.4/24")
    desk.shell("cairnctl node add root@node4 --install 2")
    for node in range(4):  # node4 has the ID of node2, which is still running
        expect(desk.shell(f"cairnctl kv get greeting --node {node}").stdout == "hello\n", node)


def test(build, _args):
    with tempfile.TemporaryDirectory(prefix="cairn-fresh-") as directory:
        if "CAIRN_PACKAGES" not in os.environ:
            os.environ["CAIRN_PACKAGES"] = directory + "/packages"
            make_packages(build, os.environ["CAIRN_PACKAGES"])
        releases = two_releases(os.environ["CAIRN_PACKAGES"], directory)
        with machines(build, 5) as (desk, servers):
            initial = servers[:3]
            prepare(desk, servers, directory, releases)
            create(desk, initial)
            check_versions(initial, releases[0])
            note("passed: create")
            upgrade(desk, initial)
            check_versions(initial, releases[1])
            reboot(desk, initial)
            note("passed: upgrade and reboot")
            extend(desk)
            note("passed: replace and add")


main(test)
