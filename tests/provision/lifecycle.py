#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""lifecycle.py BUILD_DIR [TEST...]: manages a cluster through its context, as a sudo user on a
fourth machine. Needs root."""
import json
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from hosts import (SMALL, Host, documented, expect, install, machines, main, note, on_all, refused,
                   until)

CREATE = f"cairnctl cluster create alice@node2 alice@node0 alice@node1 {SMALL}"
REMOTE = "guides/remote-access.md"
PING = "REDISCLI_AUTH=$(cat cairn.password) redis-cli --tls --cacert server.pem -p 6380 -h {} ping"


def ctl(desk, words, code=0):
    return desk.shell(f"cairnctl {words}", code=code)


def report(desk, words):
    return json.loads(ctl(desk, f"{words} -o json").stdout)


def hosts(desk):
    listed = report(desk, "context list")
    context, = (c for c in listed["contexts"] if c["name"] == listed["current"])
    return {node["name"]: node["host"] for node in context["nodes"]}


def test_commands(desk, servers):
    """Every kind of command works without --host, even if the first host is down."""
    desk.shell(CREATE)
    names = {m["address"]: m["name"] for m in report(desk, "node list")["members"]}
    expect(names == {s.address: s.name for s in servers[:3]}, f"named after the hosts: {names}")
    ctl(desk, "client add billing --read orders/ --write orders/")
    expect(desk.shell("stat -c %a billing.key").stdout == "600\n", "the credential is private")
    refused(desk, [], "cairnctl client rotate billing", 1, "billing.key: File exists")
    desk.shell("CAIRN_KEY=billing.key cairnctl kv put orders/1 paid")
    desk.shell("CAIRN_KEY=billing.key cairnctl kv put other no", code=4)
    expect(ctl(desk, "lock job -- cairnctl kv get orders/1").stdout == "paid\n", "a lock")
    ctl(desk, "backups export saved && test -s saved")
    ctl(desk, "node restart node1")
    refused(desk, [], "cairnctl node stop", 2, "several nodes")
    refused(desk, [], "cairnctl node remove node1", 2, f"'node1' at {servers[1].address}")

    ctl(desk, "keys rotate --all --out new && test -s new/billing.key")
    until(lambda: ctl(desk, "keys retire --all", None).returncode == 0, 60, "the retirement")
    ctl(desk, "kv put rotated yes")

    ctl(desk, "config set hosted.listen=127.0.0.1 --node node1")
    expect("hosted.listen differs between the nodes" in ctl(desk, "health", None).stderr, "drift")

    first = next(s for s in servers if s.name == next(iter(hosts(desk))))
    first.shell("systemctl stop cairn test-sshd")
    ctl(desk, "client list")
    ctl(desk, "kv put down yes")
    ctl(desk, f"node remove {first.name} --yes")
    expect(first.name not in hosts(desk), "the context follows the membership")
    first.shell("systemctl start test-sshd")
    # A machine that has a node keeps using it, whatever its context says.
    other = next(s for s in servers[:3] if s is not first)
    other.write("/root/cairn.context", ctl(desk, "context export --no-credential").stdout)
    other.shell("cairnctl context import cairn.context")
    expect(other.shell("CAIRN_SSH=false cairnctl kv get down").stdout == "yes\n", "the local node")
    other.shell("CAIRN_SSH=false cairnctl kv get down --context cairn", code=6)
    other.shell("cairnctl context delete cairn")


def test_colleague(desk, servers):
    """An exported context works with an SSH key that has the operator role."""
    desk.shell(CREATE)
    desk.shell("ssh-keygen -q -t ed25519 -N '' -f bob")
    key = desk.shell("cat bob.pub").stdout
    for server in servers[:3]:
        server.shell("useradd -m -p '*' -G cairn bob")
        server.write("/home/bob/.ssh/authorized_keys",
                     f'restrict,command="cairnctl remote --role operator --name bob" {key}')
    export, adopt = documented(REMOTE, "Sharing a context")
    desk.shell(export)
    bob = "export CAIRN_CONFIG_DIR=/root/bobs; "
    desk.shell(f"{bob} export CAIRN_SSH='ssh -i /root/bob'; {adopt}")
    desk.shell(f"{bob} cairnctl kv put greeting hello && cairnctl client add app --read ''")
    expect("bob: client add app" in desk.shell(f"{bob} cairnctl events").stdout, "the audit log")
    refused(desk, servers, f"{bob} cairnctl cluster destroy cairn --yes", 4, "restricted SSH key")
    refused(desk, [], f"{bob} {adopt}", 5, "already a context")
    refused(desk, [], "cairnctl context import cairn.key", 2, "is not a context")
    desk.shell("iconv -t UTF-16 cairn.context > wide")
    refused(desk, [], "cairnctl context import wide", 2, "is in UTF-16")

    refused(desk, [], "cairnctl context set second root@node0\rroot@node1", 2, "a line break")
    ctl(desk, "context set second root@node0")
    refused(desk, servers, "cairnctl cluster destroy second", 2, "on root@node1")
    ctl(desk, "context use second")
    ctl(desk, "context set second --key cairn.key")
    expect(hosts(desk) == {f"node{n}": f"root@node{n}" for n in range(3)}, "all hosts")
    expect(all(c["direct"] for c in report(desk, "context list")["contexts"]), "data uses UDP")
    ctl(desk, "context delete second")
    refused(desk, [], "cairnctl node list", 6, "--host")


def test_access(desk, servers):
    """Any sudo user administers any node, and an access error is not reported as an outage."""
    desk.shell(f"cairnctl cluster create alice@node0 {SMALL} && cairnctl context export > shared")
    on_all(servers[:2], lambda server: server.add_sudo_user("carol"))
    carol = "CAIRN_CONFIG_DIR=/root/carols cairnctl"
    for words in ("context import shared --user carol", "client add web --read web/ --out -",
                  "node add carol@node1"):
        desk.shell(f"{carol} {words}")
    ctl(desk, "--host alice@node1 node restart")
    for user in "alice", "carol":
        expect("cairnd[" in ctl(desk, f"--host {user}@node0 support -").stdout, "the journal")
    servers[0].shell("rm /etc/sudoers.d/carol")
    refused(desk, [], "cairnctl --host carol@node0 status", 4, "CAIRN-0532")
    desk.shell('echo "node0 $(cat .ssh/id_ed25519.pub)" > wrong')
    for options, user, text in (
            ("", "carol", "no permission"), ("", "nobody", "login was refused"),
            ("-o UserKnownHostsFile=wrong", "alice", "host key has changed"),
            ("-o UserKnownHostsFile=none -o StrictHostKeyChecking=yes", "alice", "not trusted"),
            ("-p 23", "alice", "Connection refused")):
        ssh = f"CAIRN_SSH='ssh -o BatchMode=yes {options}'"
        done = refused(desk, [], f"{ssh} cairnctl health --hosts {user}@node0", 6, text)
        expect("cairnd" not in done.stderr, done.stderr)


def certify(desk, *names):
    desk.shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "
               "-subj /CN=test -keyout server.key -out server.pem -addext subjectAltName=" +
               ",".join(f"DNS:{name}" for name in names))


def await_tls(desk, name):
    until(lambda: desk.shell(PING.format(name), code=None).stdout == "PONG\n", 60, f"TLS on {name}")


def renew(desk, servers):
    """The command refuses what the gateway would, and ends when the gateway has the certificate."""
    desk.shell("openssl x509 -in server.pem -signkey server.key -days -1 > expired.pem && "
               "cat server.pem expired.pem > chain.pem && "
               "(cat server.pem && head -3 server.pem && tail -1 server.pem) > damaged.pem && "
               "openssl req -x509 -newkey rsa:512 -nodes -subj /CN=a -keyout weak.key > weak.pem")
    for words, text in (("chain.pem server.key", "of the chain has expired"),
                        ("damaged.pem server.key", "CAIRN-0934"),
                        ("server.pem server.key --ca damaged.pem", "'damaged.pem'"),
                        ("weak.pem weak.key", "too small")):
        refused(desk, servers, f"cairnctl cluster tls {words}", 2, text)
    certify(desk, "node0", "node1")
    gateway = report(desk, "api /v1/status --host alice@node0")["redis"]["pid"]
    servers[0].shell(f"kill -STOP {gateway}; (sleep 1.5; kill -CONT {gateway}) > /dev/null 2>&1 &")
    ctl(desk, "cluster tls server.pem server.key")
    desk.shell("openssl s_client -connect node0:6380 < /dev/null | openssl x509 | cmp - server.pem")


def test_tls(desk, servers):
    """A new node has the listeners and the certificate of the others, or is refused."""
    desk.shell(f"cairnctl cluster create alice@node0 {SMALL} --redis")
    certify(desk, "node0")
    refused(desk, servers, "cairnctl cluster tls server.pem", 2, "private key is missing")
    ctl(desk, "cluster tls server.pem server.key")
    await_tls(desk, "node0")
    add = "cairnctl node add alice@node1"
    refused(desk, servers, add, 5, "names node0 but not node1")
    renew(desk, servers)
    ctl(desk, f"config set metrics.listen={servers[0].address}:7391 redis.announce=cache.example")
    refused(desk, servers, add, 5, "--set redis.announce=VALUE")
    ctl(desk, "config set redis.announce=node0")
    desk.shell(add)
    await_tls(desk, "node1")
    settings = report(desk, "config get --node node1")["nodes"][0]["settings"]
    expect((settings["metrics.listen"], settings["redis.announce"]) ==
           (f"{servers[1].address}:7391", "node1"), f"{settings}")
    expect("CAIRN-0938" not in ctl(desk, "health", None).stderr, "the nodes are equal")
    ctl(desk, "config unset redis.tls_cert redis.tls_listen --node node1")
    expect("redis.tls_cert differs" in ctl(desk, "health", 8).stderr, "the difference is reported")


def test_address(desk, servers):
    """The machine loses the address at which SSH reached it."""
    mover, new = servers[1], "10.77.0.151"
    desk.shell(CREATE.replace("@node1", f"@{mover.address}"))
    name = next(name for name, host in hosts(desk).items() if host.endswith(mover.address))
    expect(name == mover.shell("hostname").stdout.strip(), f"named after its host name: {name}")
    ctl(desk, "kv put kept yes")
    ctl(desk, f"config set metrics.listen={mover.address}:7391 --node {name}")
    refused(desk, servers, f"cairnctl node address node0 {servers[2].address}", 5, "already has")
    mover.shell(f"ip address del {mover.address}/24 dev eth0 && ip address add {new}/24 dev eth0")
    for _ in range(2):
        ctl(desk, f"node address {name} {new}")
    expect(hosts(desk)[name] == f"alice@{new}", "the context has the new host")
    expect(ctl(desk, "kv get kept --node 2").stdout == "yes\n", "the node serves at its address")
    expect(f"{new}:7391" in ctl(desk, "config get metrics").stdout, "the listener has moved")
    mover.shell(f"ip address del {new}/24 dev eth0 && ip address add {mover.address}/24 dev eth0")


def test_rename(desk, servers):
    """The context keeps the host of a renamed node, when another node reports the new name."""
    desk.shell(f"cairnctl cluster create alice@node0 alice@node1 {SMALL}")
    servers[1].shell("systemctl stop cairn && sed -i s/node1/blue/ /etc/cairn/node.toml && "
                     "systemctl start cairn")
    until(lambda: "blue" in servers[0].shell("cairnctl node list").stdout, 120, "the new name")
    ctl(desk, "context set cairn alice@node0")
    expect(hosts(desk) == {"node0": "alice@node0", "blue": "alice@node1"}, hosts(desk))


def test_destroy(desk, servers):
    before = on_all(servers, Host.files)
    desk.shell(CREATE)
    servers[0].write("/var/lib/cairn/trusted-hosts", "not a file of the node")
    refused(desk, servers, "cairnctl cluster destroy cairn", 2, f"node1 at {servers[1].address}")
    refused(desk, servers, "CAIRN_SSH=false cairnctl cluster destroy cairn -y --force", 6,
            "no machine can be reached")
    servers[1].shell("systemctl stop test-sshd")
    refused(desk, servers, "cairnctl cluster destroy cairn --yes", 6, "cannot inspect alice@node1")
    servers[1].shell("systemctl start test-sshd && touch /var/lib/cairn/trusted && "
                     "mount --bind /dev/null /var/lib/cairn/trusted")
    ctl(desk, "cluster destroy cairn --yes", 1)
    servers[1].shell("umount /var/lib/cairn/trusted")
    ctl(desk, "cluster destroy cairn --yes")
    servers[0].shell("rm /var/lib/cairn/trusted-hosts")
    after = on_all(servers, Host.files)
    expect(after == before, f"the machines are blank: {after}")
    expect(report(desk, "context list")["contexts"] == [], "the context is gone")
    desk.shell(f"rm cairn.key cairn.env && {CREATE} --dry-run")


def test_foreign(desk, servers):
    """The machine of a dead member joins another cluster, and its node has the same name."""
    desk.shell(CREATE)
    servers[1].wipe()
    desk.shell(f"mkdir other && cd other && cairnctl cluster create alice@node1 {SMALL}")
    expect(report(desk, "context list")["current"] == "cairn-2", "each cluster has a context")
    refused(desk, servers, "cairnctl cluster destroy cairn", 2, "not the current context")
    refused(desk, servers, "cairnctl --context cairn config set cpu.idle=spin --node node1", 6,
            "alice@node1 is skipped")
    refused(desk, servers, "cairnctl --context cairn node address node1 10.77.0.9 alice@node1",
            5, "belongs to another cluster; nothing")


def test_firewall(desk, servers):
    block = "ip rule {} to {} ipproto udp dport 7402 blackhole"
    servers[0].shell(block.format("add", servers[1].address))
    text = f"UDP from {servers[0].address} to port 7402 of alice@node1"
    refused(desk, servers, CREATE, 5, text)
    desk.shell(f"cairnctl cluster create alice@node0 {SMALL}")
    refused(desk, servers, "cairnctl node add alice@node1", 5, text)
    servers[0].shell(block.format("del", servers[1].address))


def test_capacity(desk, servers):
    """A machine that the data would not fit is refused before it is changed."""
    desk.shell(f"cairnctl cluster create alice@node0 {SMALL}")
    desk.shell("seq 2000 | sed 's/$/\\tv/' | cairnctl kv import - --format tsv")
    add = "cairnctl node add alice@node1 --set memory.keys_max="
    refused(desk, servers, add + "2000", 5, "CAIRN-0205")
    desk.shell(add + "4000")
    until(lambda: report(desk, "status")["capacity"]["limited_by"] == [1], 60, "node1 is the limit")


def test_retention(desk, servers):
    """No change of the schedule deletes backups or drops a recipient unless it says so."""
    servers[0].shell("mkdir -p /srv/retained")
    desk.shell(f"cairnctl cluster create alice@node0 {SMALL} && age-keygen > colleague")
    ctl(desk, "backups schedule /srv/retained --keep 30 --every 6h")
    ctl(desk, "backups schedule --recipient $(age-keygen -y colleague)")
    for _ in range(6):
        ctl(desk, "backups schedule /srv/retained")
    node = report(desk, "backups status")["nodes"][0]
    expect((node["keep"], node["every_s"], len(node["recipients"])) == (30, 21600, 2), f"{node}")
    ctl(desk, "backups stop")
    again = "cairnctl backups schedule /srv/retained --every 1s"  # a period of six seconds
    refused(desk, [], again, 5, "CAIRN-0650")
    refused(desk, [], f"CAIRN_BACKUP_KEY=absent {again} --keep 30", 5, "CAIRN-0652")
    expect("warning: the next backup replaces" in desk.shell(f"{again} --keep 2").stderr, "warned")


def test_schedule(desk, servers):
    """A node that would take no backups is refused or reported, and a restore adds no password."""
    on_all(servers, lambda server: server.shell("mkdir -p /srv/backups"))
    desk.shell(f"cairnctl cluster create alice@node0 {SMALL} --set redis.listen=127.0.0.1:6379")
    ctl(desk, "redis acl setuser default nopass")
    ctl(desk, "backups schedule /srv/backups")
    servers[1].shell("mv $(command -v age) age")
    refused(desk, servers, "cairnctl node add alice@node1", 5, "install age and rclone")
    servers[1].shell("mv age /usr/local/bin")
    ctl(desk, "node add alice@node1")
    servers[1].shell("rm /etc/cairn/backups.json")
    until(lambda: "backup destination differs" in ctl(desk, "health", None).stderr, 60, "a notice")

    schedule = "/etc/cairn/backups.json"  # as an interrupted node add leaves it
    servers[2].write(schedule, servers[0].do("cat", schedule))
    ctl(desk, "backups take sealed")
    ctl(desk, "cluster create alice@node2 --from-backup sealed")
    users = servers[2].shell("cairnctl redis acl list").stdout
    expect("user default on nopass" in users, "the user is as in the backup")
    refused(desk, [], "cairnctl backups stop", 2, "'cairn' or the context 'cairn-2'")
    ctl(desk, "context use cairn-2")
    refused(desk, [], "cairnctl backups status", 3, "no backups are scheduled")


def test_disk(desk, servers):
    """The fix that health prints replaces a lost disk, and the node keeps its own settings."""
    def lose_disk():
        lost.shell("systemctl stop cairn && rm -r /var/lib/cairn/* && systemctl start cairn",
                   code=None)
        until(lambda: "CAIRN-0202" in ctl(desk, "health", None).stderr, 60, "health has the cause")

    def expect_restored():
        expect(lost.shell("cat /etc/cairn/node.toml").stdout == config, "the same configuration")
        expect(lost.shell(f"cairnctl kv get k --node {node}").stdout == "v\n", "the data is back")
        expect(hosts(desk)["node1"] == "alice@node1", f"the context has the host: {hosts(desk)}")

    lost = servers[1]
    desk.shell(CREATE)
    ctl(desk, "kv put k v")
    ctl(desk, "config set net.join_mib_s=77 --node node1")
    config = lost.shell("cat /etc/cairn/node.toml").stdout
    node = json.loads(lost.shell("cairnctl api /v1/status").stdout)["node"]["id"]
    refused(desk, servers, "cairnctl node replace node1 --yes", 5, "CAIRN-0922")
    lose_disk()
    fix = "cairnctl node replace node1"
    expect(f"{fix}. " in ctl(desk, "health", None).stderr, "health names the command")
    refused(desk, [], fix, 2, "not confirmed")
    lost.shell("touch /etc/fstab && cp /etc/fstab fstab && "
               "echo '/dev/new /var/lib/cairn xfs noauto' >> /etc/fstab")
    refused(desk, [], f"{fix} --yes", 5, "is not mounted")
    lost.shell("cp fstab /etc/fstab")
    ctl(desk, "keys rotate")
    desk.shell(f"{fix} --yes")
    expect_restored()

    lose_disk()
    ctl(desk, "node remove node1 --yes")  # as after an interruption
    desk.shell(f"{fix} alice@node1 --yes")
    expect_restored()


def test(build, names):
    with machines(build, 3) as (desk, servers):
        install(desk, "cairn-tools")
        on_all(servers, lambda server: install(server, "cairn", "cairn-tools"))
        on_all(servers, lambda server: server.add_sudo_user("alice"))
        for name in names or ("commands", "colleague", "tls", "address", "destroy", "foreign",
                              "firewall", "capacity", "retention", "schedule", "rename", "access",
                              "disk"):
            globals()["test_" + name](desk, servers)
            note(f"passed: {name}")
            on_all(servers, Host.wipe)
            desk.shell("rm -rf cairn.key cairn.env cairn.password .config/cairn")


main(test)
