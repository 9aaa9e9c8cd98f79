#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""shared_config.py BUILD_DIR [TEST...]: the cluster holds its backup schedule, certificate and
hosts. Needs root."""
import json
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from hosts import SMALL, Host, expect, install, machines, main, note, on_all, refused, until

CREATE = f"cairnctl cluster create {SMALL} --redis root@node0 root@node1"
COLLEAGUE = "CAIRN_CONFIG_DIR=/root/colleague cairnctl"
PASSWORD = "only-for-this-test"


def start_store(desk):
    desk.shell("mkdir -p /srv/store && systemd-run -u store rclone serve webdav /srv/store "
               f"--dir-cache-time 0s --addr {desk.address}:8333 && rclone config create far webdav "
               f"url=http://{desk.address}:8333 bearer_token={PASSWORD}")
    until(lambda: desk.shell("rclone lsf far:", code=None).returncode == 0, 60, "the store")


def stored(desk):
    return set(desk.shell("ls /srv/store/cairn").stdout.split())


def await_keep(desk, keep):
    """Wait until all three nodes have completed a run with this retention."""
    def is_done():
        nodes = json.loads(desk.shell("cairnctl backups status -o json", code=None).stdout)["nodes"]
        return [(n["state"], n.get("keep"), "newest" in n) for n in nodes] == [
            ("OK", keep, True)] * 3
    until(is_done, 180, f"all nodes have --keep {keep}")


def certify(desk, name):
    desk.shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 "
               f"-subj /CN={name} -keyout key -out cert && cat cert key > {name}.pem")
    return f"{name}.pem"


def await_certificates(desk, *names):
    for node, name in enumerate(names):
        command = f"openssl s_client -connect node{node}:6380 < /dev/null | grep 'subject.*{name}'"
        until(lambda command=command: desk.shell(command, code=None).stdout, 120, command)


def hosts_from_one(desk):
    """Return the hosts of a new context that was given only one."""
    listed = desk.shell(f"rm -rf colleague && {COLLEAGUE} context set prod bob@node1 && "
                        f"{COLLEAGUE} context list -o json").stdout
    return sorted(node["host"] for node in json.loads(listed)["contexts"][0]["nodes"])


def check_secrets(desk, server):
    secrets = f"-e {PASSWORD} -e 'PRIVATE KEY'"
    desk.shell("mkdir public && cd public && cairnctl support report && "
               "cairnctl backups export plain && "
               "cairnctl kv export > keys && cairnctl keys export > key-file && "
               "cairnctl context export > context")
    desk.shell(f"zgrep -a {secrets} public/*", code=1)
    modes = server.shell(f"grep -rlD skip {secrets} /etc/cairn /var/lib/cairn /run/cairn | "
                         "xargs stat -c %a").stdout
    expect(set(modes.split()) == {"600"}, f"only root can read the secrets: {modes}")


def test_minority(_build, desk, servers):
    """Changes need only a majority. A returning node catches up, and deletes no backup."""
    desk.shell(f"{CREATE} root@node2 && cairnctl backups schedule far:cairn --keep 1")
    expect(hosts_from_one(desk) == [f"bob@{s.name}" for s in servers], "one host is enough")
    servers[2].shell("systemctl stop cairn test-sshd")
    said = desk.shell(f"{COLLEAGUE} backups schedule --keep 0").stderr
    expect("in effect on node0, node1\n" in said and "not yet confirmed by node2" in said, said)
    desk.shell(f"cairnctl cluster tls {certify(desk, 'first')}")
    desk.shell("cairnctl config set metrics.listen=127.0.0.1:7391 redis.connections_max=50")
    servers[2].shell("cairnd -c /etc/cairn/node.toml --set redis.connections_max=60")
    refused(desk, servers, "cairnctl config set cpu.idle=spin", 6, "needs a rolling restart")
    await_certificates(desk, "first", "first")
    backups = stored(desk)
    expect(len(backups) == 2, f"the outdated schedule would delete one of {backups}")

    servers[1].shell("systemctl stop cairn")
    refused(desk, [], "cairnctl backups stop", 6, "CAIRN-0950")
    servers[0].shell("systemctl stop cairn")
    # The returning node cannot replace its schedule at first.
    servers[2].shell("mkdir /etc/cairn/backups.json.new && systemctl start test-sshd")
    # Nor may it form a majority with a node that has lost the change.
    servers[1].shell("truncate -s 40 /var/lib/cairn/shared.state")
    on_all(servers[1:], lambda server: server.shell("systemctl start cairn"))
    expect("CAIRN-0950" in servers[2].shell("echo {} | cairnctl provision schedule").stdout,
           "no majority confirms the outdated schedule")
    servers[0].shell("systemctl start cairn")
    until(lambda: all(code in servers[2].shell("cairnctl health", code=None).stderr
                      for code in ("CAIRN-0197", "CAIRN-0951")), 180, "the node refuses to prune")
    servers[2].shell("rmdir /etc/cairn/backups.json.new")
    await_keep(desk, 0)
    expect(stored(desk) >= backups, "no backup was deleted")
    await_certificates(desk, "first", "first", "first")
    until(lambda: ":7391" in desk.shell("cairnctl config get metrics --node node2").stdout, 120,
          "the node has the setting that it missed")
    servers[2].shell("grep -x 'connections_max = 60' /etc/cairn/node.toml")  # the later change wins
    check_secrets(desk, servers[0])


def test_wipe(_build, desk, servers):
    """A colleague removes and wipes a node that joined after the context was copied."""
    blank = servers[2].files()
    desk.shell(f"{CREATE} && cairnctl cluster tls {certify(desk, 'first')} && "
               "cp -r .config/cairn colleague")
    desk.shell(f"cairnctl node add root@node2 --certificate {certify(desk, 'own')}")
    refused(desk, servers, "cairnctl node wipe root@node2 --yes", 5, "the member node2")
    await_certificates(desk, "first", "first", "own")
    said = desk.shell(f"{COLLEAGUE} node remove node2 --yes").stderr
    expect("cairnctl node wipe root@node2" in said and servers[2].files() != blank, said)
    refused(desk, [], "cairnctl node wipe root@node2", 2, "not confirmed")
    desk.shell("cairnctl node wipe root@node2 --yes")
    expect(servers[2].files() == blank, f"the machine is blank: {servers[2].files()}")

    desk.shell("cairnctl node add root@node2")
    desk.shell("answer() { timeout 120 sh -c \"until grep -qs '$1' typed; do sleep 0.2; done\"; "
               "echo $2; }; (answer 'to confirm' cairn; answer 'wipe it now' y; answer wiped) | "
               "script -qefc 'cairnctl node remove node2' typed")
    expect(servers[2].files() == blank, f"the offer works: {desk.shell('cat typed').stdout}")
    desk.shell(f"mkdir other && cd other && CAIRN_CONFIG_DIR=. cairnctl cluster create {SMALL} "
               "root@node2")
    refused(desk, servers, "cairnctl node wipe root@node2 --yes", 5, "has no node of cluster")


def test(build, names):
    with machines(build, 3) as (desk, servers):
        install(desk, "cairn-tools")
        on_all(servers, lambda server: install(server, "cairn", "cairn-tools"))
        on_all(servers, lambda server: server.add_sudo_user("bob"))
        start_store(desk)
        for name in names or ("minority", "wipe"):
            globals()["test_" + name](build, desk, servers)
            note(f"passed: {name}")
            on_all(servers, Host.wipe)
            desk.shell("rm -rf cairn.key cairn.env cairn.password .config/cairn colleague "
                       "/srv/store/*")


main(test)
