#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""rolling_upgrade.py BUILD_DIR [TEST...]: kills cluster upgrade at each step while a client writes,
cuts the power during an installation, and installs a release that does not start. Needs root."""
import itertools
import json
import os
import re
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from hosts import (SMALL, await_health, expect, install, machines, main, note, on_all, refused,
                   repack, until, upgraded)

# Stands in for ssh. Kills the command at the first step that no earlier run has reached. The first
# installation is interrupted while it runs, and the others when they have ended.
KILLER = r"""#!/bin/bash
request="$(tr '\0' ' ' < /proc/$PPID/cmdline) ${*: -2:1} $(tail -n 1 <<< "${*: -1}")"
[[ $request =~ (lock --release|lock --owner|\ upload\ |\ check\ |\ install\ ) ]] ||
    exec /usr/bin/ssh "$@"
step="${BASH_REMATCH[1]} ${*: -2:1}"
[[ $request =~ --owner\ ([0-9]+) ]] && echo "${BASH_REMATCH[1]}" > /root/owner
interrupt() {
    grep -qxF "$1" /root/steps && return
    echo "$1" >> /root/steps
    kill -KILL "$(< /root/pid)" $!
    exit 255
}
interrupt "before $step"
[[ $step == *install* ]] || exec /usr/bin/ssh "$@"
/usr/bin/ssh "$@" &
if ! grep -q ^during /root/steps; then
    until /usr/bin/ssh "${*: -2:1}" test -e /var/cache/cairn-upgrade/begun; do sleep 0.1; done
    interrupt "during $step"
fi
wait $!
interrupt "after $step"
"""
WRITER = ("for i in $(seq 100000); do [ ! -e stop ] || break; "
          "cairnctl kv put key$i $i > /dev/null && echo key$i >> acked; sleep 0.5; done; rm stop")
LOCKER = """#!/usr/bin/python3
import fcntl, signal
with open("/var/lib/dpkg/lock-frontend", "w") as lock:
    fcntl.lockf(lock, fcntl.LOCK_EX)
    open("/root/locked", "w").close()
    signal.pause()
"""
# Stands in for the appliance's cairn-system@.service. The image "9.1" fails its trial.
SYSTEM = r"""#!/bin/bash
read -r verb _
cd /root
case $verb in
status) ! rm busy 2> /dev/null || sleep 15; cat systems ;;
update) sed -n 's/^VERSION_ID=//p' | tr + . > staged; [ ! -e slow ] || read -r < slow ;;
restart)
    if [ "$(< staged)" = 9.1 ]; then
        printf '9.0\tGOOD\tyes\tyes\n9.1\tFAILED\tno\tno\n' > systems
    else
        printf '%s\tGOOD\tyes\tyes\n' "$(< staged)" > systems
    fi
    systemctl restart cairn ;;
esac
echo done
"""


def incarnations(desk):
    listed = json.loads(desk.shell("cairnctl node list -o json").stdout)["members"]
    return [int(member["incarnation"]) for member in listed]


def test_interrupted(desk, servers):
    command = repack(desk, 1)
    desk.write("/root/bin/ssh", KILLER, "755")
    desk.shell("touch steps")
    for _ in itertools.count():
        done = desk.shell(f"PATH=/root/bin:$PATH sh -c 'echo $$ > pid; exec {command}'; exit $?",
                          code=None)
        expect(done.returncode in (0, 137), f"{done}")
        if done.returncode == 0:
            break
        note("interrupted " + desk.shell("tail -n 1 steps").stdout.strip())
        desk.shell("cairnctl kv put serving yes --timeout 20s")
        # The next run would otherwise wait a minute for the lock to expire.
        for server in servers if os.path.exists(desk.path("/root/owner")) else []:
            owner = desk.shell("cat owner").stdout
            server.shell(f"cairnctl node lock --release --owner {owner}", code=None)
    steps = desk.shell("cat steps").stdout
    for step, count in ("upload", 3), ("check", 3), ("lock --owner", 3), ("install", 6):
        expect(len(re.findall(step, steps)) == count, f"{step} in {steps}")
    expect(upgraded(servers, 1) == servers, "all machines have the release")
    before = incarnations(desk)
    expect("nothing to change" in desk.shell(command).stderr and incarnations(desk) == before,
           "another run restarts nothing")


def test_power(desk, servers):
    """The power fails between unpacking and configuring the packages, with the node stopped."""
    command = repack(desk, 2, "sed -i '1a [ -e /root/paused ] || { systemctl disable --now cairn; "
                     "touch /root/paused; sleep 999; }; systemctl enable cairn' DEBIAN/postinst")
    for server in servers[:1] + servers[2:]:
        server.shell("touch paused")
    desk.shell(f"rm -f ended; ({command}; echo $? > ended) > log 2>&1 < /dev/null &")
    until(lambda: os.path.exists(servers[1].path("/root/paused")), 300, "the installation")
    servers[1].power_off()
    servers[1].boot()
    until(lambda: os.path.exists(desk.path("/root/ended")), 300, "the command ends")
    expect("stopped at alice@node1" in desk.shell("cat log").stdout, "the command fails")
    desk.shell(command)
    expect(upgraded(servers, 2) == servers, "all machines have the release")


def test_failure(desk, servers):
    good = repack(desk, 3)
    bad = repack(desk, 4, "cp /bin/false usr/bin/cairn-dataplane")
    refused(desk, [], "cairnctl cluster upgrade cairn.env", 2, "not a Debian package")
    refused(desk, [], "cairnctl cluster upgrade 3/cairn-tools_*", 2, "exactly one package cairn")
    refused(desk, [], "cairnctl cluster upgrade 3/cairn_*", 1, "cannot install the packages")
    desk.shell("cairnctl node stop node2")
    refused(desk, [], f"{good} --wait 1s", 5, "node2 is STOPPED")
    desk.shell("cairnctl node start node2 && cairnctl health --wait 60s", code=None)
    expect(not upgraded(servers, 3), "an unhealthy cluster is not changed")
    desk.shell(f"{bad} --wait 15s", code=1)
    desk.shell(f"{bad} --wait 1s", code=5)
    broken, = upgraded(servers, 4)
    refused(desk, [], f"{good} --node {broken.name}", 5, "--downgrade")
    desk.shell(f"{good} --node {broken.name} --downgrade")
    drained = next(server for server in servers if server is not broken)
    desk.shell("cairnctl health --wait 60s", code=None)
    desk.shell(f"cairnctl node drain {drained.name} && {good} --force --yes && "
               f"cairnctl node undrain {drained.name}")
    expect(upgraded(servers, 3) == servers, "all machines have the release")


def test_busy(desk, servers):
    """A node fails while the command waits for dpkg's lock on another machine."""
    def find_waiting():
        return [server for server in servers
                if server.shell("pgrep -f '^apt-get .*Timeout=300'", code=None).stdout]

    command = repack(desk, 5)
    for server in servers:
        server.write("/root/locker", LOCKER, "755")
        server.shell("systemd-run -u locker /root/locker && "
                     "until test -e locked; do sleep 0.1; done")
    desk.shell(f"rm -f ended; ({command} --wait 10s; echo $? > ended) > log 2>&1 < /dev/null &")
    waiting = until(find_waiting, 300, "apt waits for the lock")
    other = next(server for server in servers if server not in waiting)
    other.shell("cairnctl node stop")
    on_all(servers, lambda server: server.shell("systemctl stop locker"))
    until(lambda: os.path.exists(desk.path("/root/ended")), 300, "the command ends")
    log = desk.shell("cat log").stdout
    expect(not upgraded(servers, 5) and "CAIRN-0620" in log, f"no second node stops: {log}")
    other.shell("cairnctl node start")
    await_health(desk, servers)


def check_failure_during_upload(desk, servers, was_down):
    """Even with --force, no appliance reboots if another node has failed during the upload."""
    servers[0].shell("rm -f staged; mkfifo slow" + ("; cairnctl node stop" if was_down else ""))
    desk.shell("rm -f ended; (cairnctl cluster upgrade 9+0.efi --node node0 --force --yes "
               "--wait 10s; echo $? > ended) > log 2>&1 < /dev/null &")
    until(lambda: os.path.exists(servers[0].path("/root/staged")), 300, "the upload")
    if was_down:
        servers[0].shell("cairnctl node start")
        await_health(desk, servers)
    servers[1].shell("cairnctl node stop")
    servers[0].shell("echo > slow; rm slow")
    until(lambda: os.path.exists(desk.path("/root/ended")), 300, "the command ends")
    log = desk.shell("cat log").stdout
    code = "CAIRN-0619" if was_down else "CAIRN-0620"
    expect(servers[0].shell("cat systems").stdout.startswith("8.0") and code in log, log)
    servers[1].shell("cairnctl node start")
    await_health(desk, servers)


def test_images(desk, servers):
    for server in servers:
        server.write("/root/system", SYSTEM, "755")
        server.write("/root/systems", "8.0.20260101120000.2\tGOOD\tyes\tyes\n")
        server.shell("systemd-run -u test-system systemd-socket-activate --inetd -a "
                     "-l /run/cairn-system.sock /root/system && "
                     "until chmod 666 /run/cairn-system.sock; do sleep 0.1; done")
    for version in "8.0", "8.0+20260101120000", "9+0", "9+1":
        desk.write(f"/root/{version}.efi", f"MZ\nVERSION_ID={version}\n")
    servers[0].shell("touch busy")  # a slow appliance must not be mistaken for a server
    refused(desk, [], "cairnctl cluster upgrade 8.0+*.efi", 0, "nothing to change")
    refused(desk, [], "cairnctl cluster upgrade 8.0.efi", 5, "which is newer than 8.0;")
    for was_down in False, True:
        check_failure_during_upload(desk, servers, was_down)
    before = incarnations(desk)
    desk.shell("cairnctl cluster upgrade 9+0.efi")
    expect(all(new > old for new, old in zip(incarnations(desk), before)), "all have restarted")
    refused(desk, [], "cairnctl cluster upgrade 9+1.efi", 1, "the appliance rolled back")
    systems = [server.shell("cat systems; systemctl stop test-system; rm /run/cairn-system.sock")
               .stdout for server in servers]
    expect(sorted(text.count("\n") for text in systems) == [1, 1, 2], f"one has tried: {systems}")


def test(build, names):
    with machines(build, 3) as (desk, servers):
        install(desk, "cairn-tools")
        on_all(servers, lambda server: install(server, "cairn", "cairn-tools"))
        on_all(servers, lambda server: server.add_sudo_user("alice"))
        desk.shell(f"cairnctl cluster create alice@node0 alice@node1 alice@node2 {SMALL}")
        desk.shell(f"({WRITER}) > /dev/null 2>&1 < /dev/null &")
        for name in names or ("interrupted", "power", "failure", "busy", "images"):
            globals()["test_" + name](desk, servers)
            note(f"passed: {name}")
        desk.shell("touch stop; while [ -e stop ]; do sleep 0.1; done; test -s acked")
        for node in range(3):
            desk.shell(f"cairnctl kv export --keys acked --node {node} --patience 2m")
        note("passed: every node has every acknowledged write")


main(test)
