#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""guide.py BUILD_DIR: runs the steps of Getting started on three servers and a fourth machine, cuts
the power, and then adds and replaces a node as the manual says. Needs root."""
import json
import re
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from hosts import (Host, await_health, documented, expect, install, machines, main, note, on_all,
                   until)

GUIDE = "start/getting-started.md"
MEMBERSHIP = "guides/membership.md"


def follow_guide(desk, servers):
    on_servers, on_desk = documented(GUIDE, "1. Install")
    create = documented(GUIDE, "2. Create the cluster")
    connect = documented(GUIDE, "3. Connect")
    steps = [on_servers, on_desk, *create, *connect]
    expect(len(steps) <= 5 and not re.search(r"scp|\bcp\b", " ".join(steps)), f"{steps}")
    for command, targets in (on_servers, servers), (on_desk, [desk]):
        names = re.findall(r"\./([a-z-]+)_\*\.deb", command)
        expect(command.startswith("apt install ") and names, command)
        on_all(targets, lambda machine, names=names: install(machine, *names))
    done = desk.shell(*create)
    note(done.stderr + done.stdout)
    expect(all(command in done.stdout.replace(" --context cairn", "") for command in connect),
           "the command prints the remaining steps")
    expect(done.stdout.count("\t64MiB\t262144\t256MiB\t-\t") == 3, "the sizes suit the machines")
    desk.shell("\n".join(connect))


def check_secured(desk, servers):
    expect(desk.shell(". ./cairn.env; cairnctl kv get greeting").stdout == "hello\n", "the value")
    done = desk.shell(". ./cairn.env; CAIRN_KEY= cairnctl kv put greeting forged -t 2s", code=None)
    expect(done.returncode != 0, "a client without a credential is refused")
    keys = json.loads(desk.shell("cairnctl --host root@node0 keys status -o json").stdout)
    expect((keys["nodes"], keys["clients"], keys["encrypt"]) == ("required", "required", True),
           f"{keys}")
    expect(desk.shell("stat -c %a cairn.key").stdout == "600\n", "the credential is private")
    for server in servers:
        expect(server.shell("stat -c %a /etc/cairn/cluster.keys").stdout == "600\n", "private")
        server.shell("grep -q '^vm.nr_hugepages=[1-9]' /etc/sysctl.d/cairn.conf")
        server.shell("! test -e /etc/cairn/staged")


def rehearse(desk):
    """A directory stands in for the remote."""
    desk.shell("cairnctl backups take sealed && cairnctl kv put greeting changed")
    for command in documented("guides/backup.md", "Rehearsing a restore"):
        desk.shell(command.replace("far:cairn", "sealed"))
    expect(desk.shell("cairnctl kv get greeting --context lab").stdout == "hello\n", "the lab")
    desk.shell("cairnctl lab down")
    expect(desk.shell("cairnctl kv get greeting").stdout == "changed\n", "the cluster is untouched")
    desk.shell("cairnctl --host root@node0 backups restore sealed --prefix greeting --force")


def check_saved_files(desk):
    """The variables work in systemd, and files survive an editor that adds a mark and CRLF."""
    get = "env CAIRN_CONFIG_DIR=/nonexistent cairnctl kv get greeting"
    windows = r"sed '1s/^/\xef\xbb\xbf/; s/$/\r/'"
    desk.shell(f"{windows} cairn.env > saved.env")
    desk.shell(rf"printf 'root@node0\nroot@node1\nroot@node2\n\n' | {windows} > hosts")
    for name in "cairn.env", "saved.env":
        expect(desk.shell(f". ./{name}; {get}").stdout == "hello\n", f"a shell reads {name}")
        desk.write("/etc/systemd/system/reader.service",
                   f"[Service]\nType=oneshot\nEnvironmentFile=/root/{name}\nExecStart={get}\n")
        desk.shell("systemctl daemon-reload && systemctl start reader")
    desk.shell('cairnctl config get memory --hosts "$(cat hosts)" && '
               "cairnctl cluster create $(cat hosts) --dry-run")


def members(desk):
    listed = desk.shell("cairnctl --host root@node0 node list -o json").stdout
    return {m["address"]: m["state"] for m in json.loads(listed)["members"]}


def test(build, _args):
    with machines(build, 5) as (desk, servers):
        initial = servers[:3]
        follow_guide(desk, initial)
        check_secured(desk, initial)
        rehearse(desk)
        check_saved_files(desk)
        note("passed: a secured write from a fourth machine")

        on_all(initial, Host.power_off)
        on_all(initial, Host.boot)
        await_health(desk, initial)
        check_secured(desk, initial)
        note("passed: a power failure")

        on_all(servers[3:], lambda server: install(server, "cairn", "cairn-tools"))
        servers[2].power_off()
        replace = documented("guides/replace.md", "Replacing a failed machine")
        note(desk.shell(*replace).stderr)
        note(desk.shell(*documented(MEMBERSHIP, "Adding a node")).stderr)
        living = servers[:2] + servers[3:]
        until(lambda: members(desk) == {s.address: "SERVING" for s in living}, 60, "the members")
        await_health(desk, living)
        check_secured(desk, living)
        desk.shell("cairnctl --host root@node0 cluster verify")
        note("passed: replacing and adding a machine")


main(test)
