#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""first_year.py BUILD_DIR: a cluster's life, from its creation through the loss of every machine to
its end. An ordinary user on another machine runs one command from the manual for each event, and
reaches the servers through sudo. No file is edited or copied. A colleague helps while a host is
down. His own cluster and her forgotten lab must never change. Needs root."""
import json
import re
import shlex
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import off_site
from hosts import (ROOT, SMALL, TIMERS, Host, expect, install, machines, main, note, on_all, repack,
                   until, upgraded)

BACKUPS = "guides/backup.md"
REMOTE = "guides/remote-access.md"
NEW_ADDRESS = "10.77.0.151"  # as in the manual
REDIS = "REDISCLI_AUTH=$(cat cairn.password) redis-cli --tls --cacert server.pem"


class Administrator:
    def __init__(self, desk, name):
        self.desk, self.name = desk, name
        self.context = ""  # the value of CAIRN_CONTEXT in this user's shell
        desk.shell(f"useradd -m {name} && cp -r .ssh ~{name} && chown -R {name}: ~{name}")

    def run(self, command, code=0):
        if self.context:
            command = f"export CAIRN_CONTEXT={self.context}; {command}"
        return self.desk.shell(f"runuser -l {self.name} -c {shlex.quote(command)}", code=code)

    def certify(self, name):
        self.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "
                 f"-subj /CN={name} -keyout server.key -out server.pem")

    def send(self, name, colleague):
        self.desk.shell(f"install -D -o {colleague.name} ~{self.name}/{name} "
                        f"~{colleague.name}/{name}")

    def follow(self, page, start, changes=None, options=""):
        """Run the page's first example that starts with these words, with this site's values."""
        found = re.search(rf"^    (cairnctl {start}\b[^#\n]*)", (ROOT / "docs" / page).read_text(),
                          re.M)
        expect(found, f"{page} shows cairnctl {start}")
        command = found[1].replace("root@", f"{self.name}@").strip()
        for pattern, value in (changes or {}).items():
            expect(re.search(pattern, command), f"{command} has {pattern}")
            command = re.sub(pattern, value, command)
        note(f"$ {command} {options}")
        done = self.run(f"{command} {options}")
        note(done.stderr + done.stdout)
        return done

    def redis(self, servers, port, command):
        """Return the reply of whichever server listens on the port."""
        def attempt():
            for server in servers:
                done = self.run(f"{REDIS} -e -h {server.address} -p {port} {command}", code=None)
                if done.returncode == 0:
                    return done.stdout.strip()
            return None
        return until(attempt, 120, f"{command} on port {port}")

    def application(self, command, code=0):
        return self.run(f"CAIRN_KEY=billing.key cairnctl {command}", code=code).stdout.strip()

    def token(self):
        return int(self.application("lock orders/paid/job -- printenv CAIRN_LOCK_TOKEN"))

    def backup_states(self):
        listed = json.loads(self.run("cairnctl backups status -o json", code=None).stdout)
        return {node["name"]: node["state"] for node in listed["nodes"]}

    def stored(self):
        return set(self.run("rclone lsf --files-only far:cairn").stdout.split())


def prepare(server):
    install(server, "cairn", "cairn-tools")
    server.add_sudo_user("alice")
    server.add_sudo_user("bob")
    server.shell("rm .ssh/authorized_keys")


def first_day(admin, servers):
    admin.follow("start/getting-started.md", "cluster create", options=f"--redis {TIMERS}")
    admin.follow("guides/client-credentials.md", "client add")
    admin.certify("cache.example")
    admin.follow("guides/redis-users.md", "cluster tls")
    admin.follow("guides/hosted-databases.md", "hosted create", {"512MiB": "16MiB"},
                 "--tls-port 6391")
    admin.application("kv put orders/paid/1 january")
    admin.redis(servers, 6380, "set session open")
    admin.redis(servers, 6391, "rpush queue first")
    expect("backup key" in admin.follow(BACKUPS, "backups schedule").stderr, "the key is announced")
    expect(len(admin.stored()) == 2, f"one backup is stored: {admin.stored()}")


def create_bystanders(admin, colleague, server):
    """Create the colleague's own cluster and a lab. Return a function that reads their state."""
    colleague.run("mkdir -p .config/rclone")
    admin.send(".config/rclone/rclone.conf", colleague)
    colleague.run(f"cairnctl cluster create bob@{server.name} {SMALL} --set cluster.name=staging")
    colleague.run("cairnctl kv put orders/paid/1 staged")
    much_later = time.strftime("%H:%M", time.gmtime(time.time() + 12 * 3600))
    colleague.run(f"cairnctl backups schedule far:staging --keep 1 --at {much_later}")
    colleague.follow(REMOTE, "context set", {" bob@.*": " bob@node1"})

    admin.follow(BACKUPS, "lab up", options="--nodes 1")
    expect("CAIRN-0530" in admin.run("cairnctl kv del --prefix orders/ --yes", code=2).stderr,
           "the forgotten lab makes the target ambiguous")
    admin.context, colleague.context = "cairn", "prod"
    return lambda: (
        server.files(), server.shell("pidof cairn-dataplane").stdout,
        colleague.run("cairnctl kv export --context staging && rclone lsl far:staging").stdout,
        sorted(admin.run("cairnctl kv export orders/ --context lab").stdout.splitlines()))


def host_is_down(admin, colleague, servers):
    """The colleague renews the certificate and extends the retention. Then the host returns."""
    # A continuous schedule deletes no recent backup, so an outdated one would do no harm.
    admin.run("cairnctl backups schedule --keep 1 --continuous off")
    servers[0].power_off()
    colleague.certify("renewed.example")
    colleague.follow("guides/redis-users.md", "cluster tls")
    colleague.send("server.pem", admin)
    colleague.run("cairnctl backups schedule --keep 30 --continuous 10s")
    admin.run("cairnctl backups take")
    stored = admin.stored()
    servers[0].boot()
    for server in servers:
        expect(admin.redis([server], 6380, "get session") == "open", "the new certificate")
    admin.run(f"cairnctl backups take --hosts alice@{servers[0].name}")
    until(lambda: set(admin.backup_states().values()) == {"OK"}, 120, "all nodes are idle")
    expect(stored < admin.stored(), "the returning node has deleted no backup")
    admin.run("cairnctl backups verify")


def outage_of_the_store(admin):
    off_site.disconnect(admin.desk)
    admin.run("cairnctl backups take", code=1)
    expect("CAIRN-0198" in admin.run("cairnctl health", code=8).stderr, "the failure is a warning")
    off_site.connect(admin.desk)
    admin.run("cairnctl backups take")
    admin.run("cairnctl backups stop")
    until(lambda: set(admin.backup_states().values()) == {"NONE"}, 30, "the schedule is removed")
    admin.follow(BACKUPS, "backups schedule")


def maintenance(admin, colleague, servers):
    first, mover, dead, spare = servers
    dead.power_off()
    colleague.follow("guides/replace.md", "node replace")
    admin.redis([spare], 6380, "ping")
    until(lambda: admin.backup_states() == {s.name: "OK" for s in (first, mover, spare)}, 120,
          "the new node has the schedule")
    admin.run(f"cairnctl backups take --hosts alice@{spare.name}")

    # The site's DHCP and DNS servers renumber the machine.
    mover.shell(f"ip address del {mover.address}/24 dev eth0 && "
                f"ip address add {NEW_ADDRESS}/24 dev eth0")
    admin.desk.shell(f"sed -i 's/^{mover.address} /{NEW_ADDRESS} /' /etc/hosts")
    mover.address = NEW_ADDRESS
    admin.follow("guides/change-address.md", "node address")

    repack(admin.desk, 1)
    admin.desk.shell("mv 1/*.deb ~alice")
    admin.follow("guides/upgrades.md", "cluster upgrade")
    expect(len(upgraded([first, mover, spare], 1)) == 3, "all machines have the new release")


def disaster(admin, old, new):
    admin.application("kv put orders/paid/2 december")
    admin.redis(old, 6391, "rpush queue second")
    admin.run("cairnctl backups take")
    token, stored = admin.token(), admin.stored()
    on_all(old, Host.power_off)
    admin.follow("guides/restore.md", "cluster create")
    admin.context = "cairn-2"

    expect(admin.application("kv get orders/paid/1") == "january", "the oldest value is back")
    expect(admin.application("kv get orders/paid/2") == "december", "the newest value is back")
    admin.application("kv put orders/open/3 forbidden", code=4)
    expect(admin.token() > token, "fencing tokens increase, even over those after the backup")
    expect(admin.redis(new, 6380, "get session") == "open", "the password and certificate work")
    expect(admin.redis(new, 6391, "lrange queue 0 -1") == "first\nsecond", "the hosted database")
    admin.follow(BACKUPS, "backups schedule", {r" --continuous \S+": ""}, "--keep 1")
    expect(stored < admin.stored(), "the new cluster deletes nothing that it did not write")


def test(build, _args):
    Host.MEMORY_MIB = 508
    with machines(build, 8) as (desk, servers):
        install(desk, "cairn", "cairn-tools", "cairn-lab")
        on_all(servers, prepare)
        staging = servers.pop()
        admin, colleague = Administrator(desk, "alice"), Administrator(desk, "bob")
        off_site.start(build, desk, admin.run)
        blank = on_all(servers[4:], Host.files)

        first_day(admin, servers[:3])
        outage_of_the_store(admin)
        bystanders = create_bystanders(admin, colleague, staging)
        before = bystanders()
        host_is_down(admin, colleague, servers[:3])
        maintenance(admin, colleague, servers[:4])
        disaster(admin, servers[:2] + servers[3:4], servers[4:])
        stored = admin.stored()
        admin.follow("guides/create-cluster.md", "cluster destroy", {"cairn$": "cairn-2"}, "--yes")
        expect(on_all(servers[4:], Host.files) == blank, "the machines are blank again")
        expect(admin.stored() == stored, "the backups outlive the cluster")
        expect(bystanders() == before, f"the other cluster and the lab still have {before}")
        note("passed: the first year")


main(test)
