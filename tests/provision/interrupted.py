#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""interrupted.py BUILD_DIR [TEST...]: kills cluster create, also with --from-backup, and cluster
replace at each of their steps, and checks that running them again completes them without losing
data. Also checks what they refuse. Needs root."""
import itertools
import json
import os
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import ENGINE
from hosts import (SMALL, TIMERS, Host, await_health, expect, install, machines, main, note, on_all,
                   refused, until)

CREATE = f"cairnctl cluster create root@node0 root@node1 root@node2 {SMALL}"
# Stands in for ssh. Kills the command instead of making its Nth distinct request.
KILLER = r"""#!/bin/bash
exec 9>> /root/requests
flock 9
request=$(tr '\0' ' ' < /proc/$PPID/cmdline)
grep -qxF "$request" /root/requests || echo "$request" >&9
if [ "$(wc -l < /root/requests)" -ge "$KILL_AT" ]; then
    kill -KILL "$(awk '/^PPid:/ { print $2 }' /proc/$PPID/status)"
    exit 255
fi
exec ssh "$@" 9>&-
"""
# Stands in for ssh. Kills the command instead of making a request that contains $KILL_AT.
STOPPER = r"""#!/bin/bash
if [[ $(tr '\0' ' ' < /proc/$PPID/cmdline) == *"$KILL_AT"* ]]; then
    kill -KILL "$(awk '/^PPid:/ { print $2 }' /proc/$PPID/status)"
    exit 255
fi
exec ssh "$@"
"""
# Stands in for ssh. Runs $MEANWHILE once, before the first request that contains $BEFORE.
MEDDLER = r"""#!/bin/bash
if [[ $(tr '\0' ' ' < /proc/$PPID/cmdline) == *"$BEFORE"* ]] && mkdir /root/meddled 2> /dev/null
then
    env -u CAIRN_SSH bash -c "$MEANWHILE" < /dev/null >&2 || exit 255
fi
exec ssh "$@"
"""
# Stands in for ssh. Passes on the first BYTES of a REQUEST, reports that, and waits for the test.
THROTTLE = r"""#!/bin/bash
[[ $(tr '\0' ' ' < /proc/$PPID/cmdline) == *"REQUEST"* ]] || exec ssh "$@"
{ stdbuf -o0 head -c BYTES; touch /root/paused; while [ -e /root/paused ]; do sleep 0.1; done; } |
    ssh "$@"
"""
UNSECURED = """[node]
id = 0
data = "/var/lib/cairn"
[cluster]
id = "00000000000000c2"
keys = "none"
shards = 4
[net]
device = "udp:"
address = "{address}"
[memory]
value_bytes = "4MiB"
keys_max = 16384
[storage]
wal_bytes = "16MiB"
[redis]
listen = "127.0.0.1:6379"
announce = "{address}:6379"
[[peer]]
id = 0
addr = "{address}"
[timers]
""" + TIMERS.replace("--set timers.", "").replace(" ", "\n") + "\n"
# Stands in for a program that the step "apply" runs. Reports the moment, and then waits.
PAUSE = """#!/bin/sh
case "$*" in *"{word}"*) ;; *) exec /root/real "$@" ;; esac
{before}
touch /root/paused
exec sleep 1000
"""
POWER_CUTS = {  # the program, a word among its arguments, and whether it has done its work
    "before the check": ("cairnd", "--check", False),
    "after formatting": ("cairnutil", "format", True),
    "before the start": ("systemctl", "--now", False),
}


def interruptions(desk, command):
    """Run the command until it completes. Each run is killed at the first request that no earlier
    run has made, and that request is yielded. The first three requests only read."""
    desk.shell("rm -f requests")
    for number in itertools.count(4):
        done = desk.shell(f"KILL_AT={number} CAIRN_SSH=/root/killer {command}; exit $?", code=None)
        expect(done.returncode in (0, 137), f"{command}: {done}")
        if done.returncode == 0:
            return
        request = desk.shell(f"sed -n {number}p requests").stdout.split("--host ")[1].strip()
        note(f"interrupted at {request}")
        yield request


def cut_power(desk, command, server, moment):
    program, word, after = POWER_CUTS[moment]
    path = server.shell(f"command -v {program}").stdout.strip()
    server.write("/root/pause", PAUSE.format(word=word, before='/root/real "$@"' * after), "755")
    server.shell(f"rm -f paused; cp {path} real && mount --bind pause {path}")
    desk.shell(f"rm -f ended; ({command}; echo $? > ended) > log 2>&1 < /dev/null &")
    until(lambda: os.path.exists(server.path("/root/paused")), 300, moment)
    server.power_off()
    server.boot()
    until(lambda: os.path.exists(desk.path("/root/ended")), 300, "the command ends")
    expect(desk.shell("cat ended").stdout != "0\n", "the command fails")
    note(f"interrupted by a power failure of {server.name} {moment}")


def reset(desk, servers):
    on_all(servers, Host.wipe)
    desk.shell("rm -rf cairn.key cairn.env cairn.password .config/cairn")


def test_refusals(desk, servers):
    for options, code, text in (
            ("--dry-run", 0, "nothing was changed"),
            ("--set memory.nothing=1", 2, "does not assign a setting"),
            ("--set cpu.workers=many", 2, "--set 'cpu.workers=many'"),
            ("--set cpu.workers=8 --set cluster.shards=4", 2, "is invalid"),
            ("--set memory.value_bytes=1GiB", 5, "MiB of free memory"),
            ("--set storage.wal_bytes=16000GiB", 5, "the logs need"),
            ("--addresses 10.1.0.1,10.1.0.2", 2, "must have 3"),
            ("--addresses 10.1.0.1,10.1.0.2,10.1.0.3", 5, "no spare NIC"),
            ("--witnesses 2", 2, "--witnesses"),
            ("root@node0", 2, "the same address")):
        refused(desk, servers, f"{CREATE} {options}", code, text)
    servers[2].write("/var/lib/cairn/stream-1.wal", "the last copy")
    refused(desk, servers, CREATE, 5, "already has /var/lib/cairn/stream-1.wal")
    servers[2].wipe()
    # A failure on the first host leaves the plan open.
    desk.shell(f"{CREATE} --set 'cpu.cores=[1000]'", code=1)
    # So does a failed check on a later host.
    servers[2].shell("touch /run/blocked")
    servers[0].shell("mkdir /run/blocked")
    servers[1].shell("mkdir /run/blocked")
    expect("root@node2: " in desk.shell(f"{CREATE} --set node.runtime=/run/blocked", code=1).stderr
           .split("CAIRN-0925")[1], "the last host fails")
    desk.shell(CREATE)
    for option in "--device af_packet:eth1", "--witnesses 1":
        refused(desk, servers, f"{CREATE} {option}", 5, "already set up with")
    desk.shell(". ./cairn.env; cairnctl kv put kept yes")
    desk.shell(CREATE)
    refused(desk, servers, "cairnctl cluster create root@node3", 5, "cairn.key already exists")
    refused(desk, servers, "cairnctl cluster create root@node0 root@node1", 5, "is configured as")
    refused(desk, servers, "cairnctl node add root@node1 --hosts root@node0", 5,
            "is configured as node 1")
    refused(desk, servers, "cairnctl node replace node7 root@node3 --hosts root@node0 -y", 3,
            "node7")
    refused(desk, servers, "cairnctl node replace node1 root@node3 --hosts root@node0", 2,
            "not confirmed")
    # An initial member that has lost its disk must not come back with empty votes.
    servers[1].shell("systemctl stop cairn && rm /var/lib/cairn/*")
    refused(desk, servers, CREATE, 5, "but has no log")
    lose(desk, servers[1], servers[1])
    refused(desk, servers, CREATE, 5, "cairnctl node replace 1 root@node1")
    desk.shell("cairnctl node replace 1 root@node1 --hosts root@node0 --yes")
    refused(desk, servers, "cairnctl node replace node2 root@node1 --hosts root@node0 -y", 5,
            "is not replacing 'node2'")
    expect(desk.shell(". ./cairn.env; cairnctl kv get kept").stdout == "yes\n", "the data is kept")


def test_options(desk, servers):
    """A dedicated network, the Raft engine, a witness and the Redis gateway."""
    create = (f"{CREATE} --device af_packet:eth1 --set memory.hugepages=never --engine raft "
              "--witnesses 1 --redis --addresses 10.77.0.1,10.77.0.2,10.77.0.")
    for server in servers:  # the kernel would otherwise answer for eth0 here
        server.shell("ip link set eth1 down arp off")
    refused(desk, servers, create + desk.address.split(".")[3], 5, "is in use")
    servers[0].shell("ip link add loose type veth peer name end && ip link set end up")
    refused(desk, servers, create.replace(":eth1", ":loose") + "3", 5, "not connected")
    servers[0].shell("! ip link show loose | grep -q ,UP")
    done = desk.shell(create + "3")
    expect("redis-cli -h 10.77.0.101" in done.stdout, done.stdout)
    expect("cairnctl cluster copies 1" in done.stderr, f"create states the trade: {done.stderr}")
    desk.shell(". ./cairn.env; cairnctl kv put greeting hello")
    get = "redis-cli -h node1 get greeting"
    until(lambda: desk.shell(f"REDISCLI_AUTH=$(cat cairn.password) {get}", code=None).stdout ==
          "hello\n", 30, "the password works")
    expect("hello" not in desk.shell(get, code=None).stdout, "Redis needs the password")
    added = json.loads(desk.shell("cairnctl node add root@node3 --hosts root@node2,root@node1 "
                                  "--device af_packet:eth1 -o json").stdout)["nodes"][0]
    expect(added["address"] == "10.77.0.4/24" and 'engine = "raft"' in added["config"] and
           "[redis]" in added["config"], f"{added}")
    await_health(desk, servers)


def test_sudo(desk, servers):
    create = f"cairnctl cluster create alice@node0 {SMALL}"
    servers[0].shell("useradd -m -p '*' alice && cp -r .ssh ~alice && chown -R alice: ~alice")
    refused(desk, servers, create, 4, "this user is not root")
    servers[0].write("/etc/sudoers.d/alice", "alice ALL=NOPASSWD: ALL\n", "440")
    desk.shell(create)
    desk.shell("cairnctl --host alice@node0 kv put greeting hello")


def write_early(servers):
    """Two of the three nodes accept writes, which the next run must keep."""
    until(lambda: servers[0].shell("cairnctl kv put early yes", code=None).returncode == 0, 120,
          "a write")


def check_created(desk, servers):
    desk.shell(". ./cairn.env; cairnctl kv put late yes && cairnctl kv get early")
    await_health(desk, servers[:3])


def test_create(desk, servers):
    requests = []
    for request in interruptions(desk, CREATE):
        requests.append(request)
        if request == "root@node0 health --full":
            write_early(servers)
    for step in "provision stage", "provision apply", "health --full":
        expect(sum(step in request for request in requests) == 3, f"{step} is in {requests}")
    check_created(desk, servers)


def test_power(desk, servers):
    cut_power(desk, CREATE, servers[0], "before the check")
    cut_power(desk, CREATE, servers[2], "after formatting")
    until(lambda: servers[0].shell("cairnctl cluster resume --bootstrap --yes",
                                   code=None).returncode == 0, 120, "a start without node2")
    write_early(servers)
    cut_power(desk, CREATE, servers[1], "before the start")
    desk.shell(CREATE)
    check_created(desk, servers)


def members(desk):
    listed = desk.shell("cairnctl --host root@node0 node list -o json").stdout
    return {member["address"]: member for member in json.loads(listed)["members"]}


def lose(desk, lost, new):
    """Return the command that replaces the lost machine."""
    lost.wipe()
    until(lambda: not members(desk)[lost.address]["heard"], 60, "the node is missed")
    return (f"cairnctl node replace {members(desk)[lost.address]['name']} root@{new.name} "
            "--hosts root@node0 --yes")


def check_replaced(desk, living):
    found = members(desk)
    expect(set(found) == {server.address for server in living}, f"{found}")
    await_health(desk, living)
    desk.shell(f"cairnctl --host root@{living[-1].name} kv export --patience 2m --node "
               f"{found[living[-1].address]['node']} | sort | cmp - records")


def test_replace(desk, servers):
    desk.shell(CREATE)
    desk.shell("seq 2000 | sed 's/.*/key&\\tvalue&/' | sort > records; . ./cairn.env; "
               "cairnctl kv import records --retry --patience 2m")
    for lost, new, last in ((servers[2], servers[3], "--replaces"),
                            (servers[3], servers[3], "node register")):
        committed = False
        for request in interruptions(desk, lose(desk, lost, new)):
            if last in request:  # as if the command had been killed while it waited
                committed = desk.shell(f"cairnctl --host {request} --no-wait")
        expect(committed, f"the command was interrupted at {last}")
        check_replaced(desk, [*servers[:2], new])
    command = lose(desk, servers[3], servers[2])
    cut_power(desk, command, servers[2], "after formatting")
    for _ in range(2):
        desk.shell(command)
    check_replaced(desk, servers[:3])


def interrupt_at(desk, command, request):
    """Run the command, and kill it instead of making a request that has these words."""
    desk.write("/root/stopper", STOPPER, "755")
    desk.shell(f"KILL_AT='{request}' CAIRN_SSH=/root/stopper {command}; exit $?", code=137)


def add(server):
    return f"cairnctl node add root@{server.name} --hosts root@node0"


def check_copy(desk, server):
    node = members(desk)[server.address]["node"]
    found = desk.shell(f"cairnctl --host root@{server.name} kv export --patience 2m --node {node}")
    expect(found.stdout == "kept\tyes\n", f"{server.name} has the data: {found.stdout}")


def test_changed_options(desk, servers):
    """Once a host has formatted its log, create refuses every option that contradicts the plan."""
    create = f"cairnctl cluster create root@node0 {SMALL}"
    interrupt_at(desk, create, "health --full")
    servers[0].shell("systemctl stop cairn")  # a starting node writes files of its own
    for options, text in (
            ("--engine raft", 'cluster.engine = "hermes", not "raft"'),
            ("--redis", "redis.listen"),
            ("--encrypt no", "--encrypt yes, not no"),
            ("--addresses 10.1.0.1", f"net.address = {servers[0].address}, not 10.1.0.1"),
            ("--set memory.value_bytes=8MiB", "memory.value_bytes")):
        refused(desk, servers[:1], f"{create} {options}", 5, text)
    desk.shell(f"{create} --engine hermes --encrypt yes --witnesses 0 --device udp: "
               f"--addresses {servers[0].address}/24 --set memory.value_bytes=4096KiB")


def test_outdated(desk, servers):
    """The cluster or the options change between an interrupted command and the next one."""
    desk.shell(f"cairnctl cluster create root@node0 {SMALL} --engine raft")
    desk.shell(". ./cairn.env; cairnctl kv put kept yes")
    interrupt_at(desk, add(servers[1]), "node register")
    desk.shell(add(servers[2]))  # takes the same ID
    refused(desk, servers[1:2], f"{add(servers[1])} --dry-run", 0, "another node has its ID")
    interrupt_at(desk, add(servers[1]), "node register")
    desk.shell(f"{add(servers[1])} --set node.name=late")
    expect(members(desk)[servers[1].address]["name"] == "late", "the new option is applied")
    check_copy(desk, servers[1])
    for option in "--set node.name=later", "--witness":
        done = desk.shell(f"{add(servers[1])} {option}", code=5)
        expect("already set up with" in done.stderr, done.stderr)

    replace = lose(desk, servers[2], servers[2])
    interrupt_at(desk, replace, "node register")  # the old node has been removed
    servers[0].shell("cairnctl keys rotate --all")
    until(lambda: servers[0].shell("cairnctl keys retire --all", code=None).returncode == 0, 60,
          "the old secrets are retired")
    interrupt_at(desk, replace, "provision stage")
    desk.shell(f"{replace} --wait 2m")
    check_copy(desk, servers[2])

    # A former member keeps its logs, although it is stopped and cannot report its removal.
    servers[1].shell("systemctl stop cairn")
    desk.shell("cairnctl --host root@node0 node remove late --yes --force")
    refused(desk, servers[1:2], f"{add(servers[1])} --set node.name=later", 5, "may hold data")


def test_changed_meanwhile(desk, servers):
    """Settings change after node add has made its plan. The two timers are valid only together."""
    desk.shell(f"cairnctl cluster create root@node0 root@node2 {SMALL} --set net.join_mib_s=7")
    desk.write("/root/meddler", MEDDLER, "755")
    change = ("cairnctl config set timers.heartbeat_us=160000 timers.election_us=800000 --force -y "
              "&& cairnctl config unset net.join_mib_s --force -y")
    desk.shell(f"BEFORE='provision apply' MEANWHILE='{change}' CAIRN_SSH=/root/meddler "
               f"{add(servers[1])}; code=$?; rmdir meddled && exit $code")
    config = servers[1].shell("cat /etc/cairn/node.toml").stdout
    expect("heartbeat_us = 160000" in config and "election_us = 800000" in config, config)
    expect("join_mib_s" not in config, config)
    await_health(desk, servers[:3])


def test_reused(desk, servers):
    """A new node takes the ID and name of the one that an interrupted command was to replace."""
    desk.shell(CREATE)
    replace = lose(desk, servers[2], servers[3])
    interrupt_at(desk, replace, "--replaces")
    desk.shell("cairnctl --host root@node0 node remove node2 --yes")
    desk.shell(add(servers[2]))
    expect(members(desk)[servers[2].address]["name"] == "node2", "the name is reused")
    for command in replace, replace.replace("replace node2", "replace 2"):
        refused(desk, servers[3:], command, 5, "may have joined after")
    desk.shell(add(servers[3]))
    expect(len(members(desk)) == 4, "no node was removed")


def test_unsecured(desk, servers):
    """A new node gets no key file if the cluster has none, and its own announced address."""
    servers[0].write("/etc/cairn/node.toml", UNSECURED.format(address=servers[0].address))
    servers[0].shell("cairnctl cluster init -c /etc/cairn/node.toml && systemctl start cairn")
    until(lambda: servers[0].shell("cairnctl kv put kept yes", code=None).returncode == 0, 120,
          "a write")
    command = f"{add(servers[1])} {TIMERS}"
    interrupt_at(desk, command, "node register")
    desk.shell(f"{command} --set node.name=second")
    config = servers[1].shell("cat /etc/cairn/node.toml").stdout
    expect(f'announce = "{servers[1].address}:6379"' in config and "\nkeys =" not in config, config)
    servers[1].shell("test ! -e /etc/cairn/cluster.keys")
    check_copy(desk, servers[1])


def pause_restore(desk, command, sent, request=" restore "):
    """Start the command, and return when it has sent this many bytes of the backup to the node."""
    desk.write("/root/throttle", THROTTLE.replace("BYTES", str(sent)).replace("REQUEST", request),
               "755")
    desk.shell(f"rm -f paused; CAIRN_SSH=/root/throttle {command} > log 2>&1 < /dev/null & "
               "echo $! > pid")
    until(lambda: os.path.exists(desk.path("/root/paused")), 300, "the restore has begun")


def make_chain(desk):
    """Back up a cluster that is larger than a new one would be. Return its last fencing token."""
    desk.shell(f"cairnctl cluster create root@node3 {TIMERS} --set memory.value_bytes=48MiB")
    desk.shell("{ seq 3000 | sed 's/.*/key&\\tvalue&/'; for i in $(seq 170); do "
               "printf 'key-large%s\\t%0200000d\\n' $i $i; done; } | sort > records")
    desk.shell("rm -rf chain && mkdir chain && head -n 1500 records | cairnctl kv import - && "
               "cairnctl backups export chain/old --rate 0 && cairnctl kv import records && "
               "cairnctl log append orders first second && "
               "cairnctl backups export chain/new --since chain/old --rate 0")
    return int(desk.shell("cairnctl lock job -- printenv CAIRN_LOCK_TOKEN").stdout)


def test_restore(desk, servers):
    """Until cluster create --from-backup has restored everything, clients see nothing."""
    def is_closed():
        return servers[0].shell("cairnctl kv get key1 -t 500ms", code=None).returncode not in (0, 3)

    token = make_chain(desk)
    for server in servers[:3]:  # for the usual size, 32 MiB, the data is too large
        server.write("/run/meminfo", "MemAvailable: 196000 kB\n")
    create = (f"cairnctl cluster create root@node0 root@node1 root@node2 {TIMERS} "
              "--set cluster.shards=1 --set memory.keys_max=30000 --from-backup")
    refused(desk, servers, f"{create} chain --set memory.value_bytes=16MiB", 5, "the backup needs")
    refused(desk, servers, f"{create} records", 1, "not a Cairn backup")
    requests = interruptions(desk, f"{create} chain")
    for request in requests:
        if " restore " in request:
            break
    expect(is_closed(), "the cluster waits for its data")
    refused(desk, servers, f"{create} chain/old", 5, "not created from this backup")
    for sent, victims in (2 << 20, []), (9 << 20, servers[:1]), (16 << 20, servers[:3]):
        pause_restore(desk, f"{create} chain", sent)
        on_all(victims, Host.power_off)
        desk.shell("kill -KILL $(cat pid); rm paused")
        on_all(victims, Host.boot)
        expect(is_closed(), f"clients are refused after {sent} bytes")
        note(f"interrupted after {sent} bytes, with a power failure of {len(victims)} machines")
    expect(list(requests), "the steps after the restore are interrupted too")
    desk.shell("cairnctl context use cairn-2")
    desk.shell("cairnctl kv export key | sort | cmp - records")
    expect(desk.shell("cairnctl log tail orders | cut -f 2").stdout == "first\nsecond\n", "the log")
    expect(int(desk.shell("cairnctl lock job -- printenv CAIRN_LOCK_TOKEN").stdout) > token,
           "fencing tokens increase")
    desk.shell(f"cairnctl kv del key1 && {create} chain")
    desk.shell("cairnctl kv get key1", code=3)


def test_load(desk, servers):
    """No node starts with a part of the backup, whichever machine fails while the logs are written.
    The hosts use sudo."""
    make_chain(desk)
    for server in servers[:3]:
        server.add_sudo_user("loader")
    create = (f"cairnctl cluster create loader@node0 loader@node1 loader@node2 {TIMERS} "
              "--set memory.value_bytes=64MiB --set storage.wal_bytes=80MiB --set cpu.workers=1 "
              f"--engine {ENGINE} --from-backup chain")
    for victims in [], servers[1:2]:
        pause_restore(desk, create, 9 << 20, "node1 provision load")
        on_all(victims, Host.power_off)
        desk.shell("kill -KILL $(cat pid); rm paused")
        on_all(victims, Host.boot)
        for server in servers[:3]:
            server.shell("flock /run/cairn-provision.lock true && ! ls /var/lib/cairn/*.wal")
    done = desk.shell(create)
    expect("continuing with" in done.stderr and done.stderr.count("writing the backup") == 3,
           f"the nodes keep the plan to write their logs: {done.stderr}")
    desk.shell("cairnctl context use cairn-2 && cairnctl cluster verify")
    desk.shell("cairnctl kv export key | sort | cmp - records")
    expect(desk.shell("cairnctl log tail orders | cut -f 2").stdout == "first\nsecond\n", "the log")


def test_restore_hosted(desk, servers):
    """The new machine has enough memory only if the database's snapshots spill."""
    for server in servers[0], servers[3]:
        server.shell("ln -sf redis-check-rdb /usr/bin/redis-server")
    desk.shell(f"cairnctl cluster create root@node3 {TIMERS} --set memory.value_bytes=128MiB")
    desk.shell("cairnctl hosted create jobs --port 6390 --memory 64MiB --force && "
               "cairnctl backups export hosted.backup --rate 0")
    servers[0].write("/run/meminfo", "MemAvailable: 450000 kB\n")
    create = f"cairnctl cluster create root@node0 {TIMERS} --from-backup hosted.backup"
    refused(desk, servers[:1], f"{create} --set storage.spill=false", 5, "memory")
    desk.shell(create)
    servers[0].shell("test -s /var/lib/cairn/stream-0.spill && cairnctl kv put other fits")
    until(lambda: servers[0].shell("cairnctl api /v1/hosted/health?name=jobs",
                                   code=None).returncode == 0, 60, "the database serves")


def test_single_xdp(desk, servers):
    """A one-node cluster can share its NIC, although no other node answers the probe."""
    desk.shell(f"cairnctl cluster create root@node0 {SMALL} --set memory.hugepages=never && "
               "cairnctl kv put kept yes")
    move = "cairnctl cluster device af_xdp:{} --addresses {}/24 --force --yes"
    refused(desk, servers, move.format("eth0", desk.address), 5, "in use")
    refused(desk, servers, move.format("absent0", "10.77.0.201"), 5, "CAIRN-0923")
    desk.shell(move.format("eth0", "10.77.0.201"))
    status = json.loads(servers[0].shell("cairnctl api /v1/status").stdout)
    expect(status["dataplane"]["device"] == "af_xdp:eth0", status)
    expect(desk.shell("cairnctl kv get kept").stdout == "yes\n", "the data is there")


def test_abandoned(desk, servers):
    """A machine is lost for good before a restore ends, and the restore starts over without it."""
    desk.shell(f"cairnctl cluster create root@node3 {SMALL} && cairnctl kv put kept yes && "
               "cairnctl backups export abandoned")
    create = f"cairnctl cluster create {SMALL} --from-backup abandoned"
    desk.write("/root/stopper", STOPPER, "755")
    desk.shell(f"KILL_AT=' restore ' CAIRN_SSH=/root/stopper {create} root@node0 root@node1; "
               "exit $?", code=137)
    expect(desk.shell("cairnctl kv get kept").stdout == "yes\n", "the context has not switched")
    servers[0].power_off()
    desk.shell("CAIRN_SSH=ssh cairnctl cluster destroy cairn-2 --force --yes")
    desk.shell(f"{create} root@node1")
    expect(servers[1].shell("cairnctl kv get kept").stdout == "yes\n", "the data is back")
    servers[0].boot()


def test_restore_full(desk, servers):
    """The encrypted backup of a full store fits the same sizes again."""
    desk.shell(f"cairnctl cluster create root@node3 {TIMERS} --set memory.value_bytes=16MiB")
    for size in 900000, 200000, 20000, 500:
        desk.shell(f"for i in $(seq {min(8000000 // size, 4000)}); do "
                   f"printf 'key{size}-%s\\t%0{size}d\\n' $i $i; done | "
                   "cairnctl kv import - --patience 1s", code=None)
    expect("NO_SPACE" in desk.shell("cairnctl kv put more x", code=1).stderr, "the store is full")
    desk.shell("cairnctl kv export | sort > records && cairnctl backups take sealed --rate 0")
    done = desk.shell("cairnctl cluster create root@node0 --from-backup sealed")
    expect("\t16MiB\t" in done.stdout, f"the sizes are the original ones: {done.stdout}")
    desk.shell("cairnctl cluster create root@node0 --from-backup sealed --wait 60s")
    desk.shell("cairnctl context use cairn-2")
    refused(desk, servers, "cairnctl backups schedule /srv/unmounted", 1, "mount or create it")
    servers[0].shell("mkdir /srv/share && echo 'nas:/ /srv/share/ nfs noauto' >> /etc/fstab")
    for mount_point in "/srv/share", "/run":
        refused(desk, servers, f"cairnctl backups schedule {mount_point}", 1, "is a mount point")
    refused(desk, servers, "cairnctl backups stop --hosts root@node0,root@node3", 5,
            "belongs to another cluster")
    desk.shell("CAIRN_KEY=cairn.key cairnctl kv export | sort | cmp - records")
    desk.shell("cairnctl kv del --prefix key900000 --yes && "
               "cairnctl kv del --prefix key200000-1 --yes")
    desk.shell("cairnctl --host root@node0 backups restore sealed --missing", code=None)
    desk.shell("cairnctl kv get key900000-1 > /dev/null")


def test_until(desk, servers):
    """A new cluster gets the state before a mistake, which only a delta has."""
    def put(value):
        desk.shell(f"cairnctl kv put state {value}")
        after_ms = int(desk.shell("date +%s%3N").stdout) + 500
        until(lambda: json.loads(desk.shell("cairnctl backups status -o json").stdout)["nodes"][0]
              .get("recorder", {}).get("cut_ms", 0) > after_ms, 60, "a delta is stored")
        return int(desk.shell("date +%s%3N").stdout)

    servers[3].shell("mkdir /srv/far")
    desk.shell(f"cairnctl cluster create root@node3 {SMALL} && "
               "cairnctl backups schedule /srv/far --continuous 1s")
    before_ms = put("right")
    put("wrong")
    desk.shell("ssh root@node3 tar -C /srv -c far | tar -x")
    create = f"cairnctl cluster create root@node0 {TIMERS} --from-backup far --until"
    for _ in range(2):
        expect("using the state as of" in desk.shell(f"{create} {before_ms}").stderr, "the instant")
        expect(servers[0].shell("cairnctl kv get state").stdout == "right\n", "the earlier value")
    refused(desk, servers, f"{create} now", 5, "not created from this backup")


def test(build, names):
    with machines(build, 4) as (desk, servers):
        install(desk, "cairn-tools")
        on_all(servers, lambda server: install(server, "cairn", "cairn-tools"))
        desk.write("/root/killer", KILLER, "755")
        for name in names or ("refusals", "options", "sudo", "create", "power", "replace",
                              "changed_options", "outdated", "changed_meanwhile", "reused",
                              "unsecured", "restore", "load", "restore_hosted", "single_xdp",
                              "abandoned", "restore_full", "until"):
            globals()["test_" + name](desk, servers)
            note(f"passed: {name}")
            reset(desk, servers)


main(test)
