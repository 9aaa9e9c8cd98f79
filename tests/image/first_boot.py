#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""first_boot.py BUILD_DIR [TEST...]: the appliance's first start and its menu, by the scripts as
the image has them: every source of a configuration, none, wrong ones. Needs root."""
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from machine import CARD, PLAYED, Machine, Menu, enter, make_ports, run
from harness.lab import Failed, expect, note, until
from harness.smoke.operations.operators import Played

CONFIG = """[node]
id = 0
data = "/var/lib/cairn"
[cluster]
id = "c0ffee"
keys = "none"
[net]
device = "af_packet:eth1"
address = "10.77.0.1/24"
[storage]
wal_bytes = "8MiB"
[[peer]]
id = 1
addr = "10.77.0.2"
"""
KEYS = ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + letter * 43 for letter in "ABC"]


def taken(machine, says="Node node0 of cluster"):
    code, text = machine.setup()
    expect(code == 0 and says in text, f"taken over, and says {says!r}: {code} {text}")
    return text


def refused(machine, what, place):
    """With file, line and column, or where else it is, and a cure."""
    code, text = machine.setup()
    expect(code == 1 and re.search(rf"^{place}.*\n  fix: \S", text, re.M),
           f"{what} is refused, with place and cure: {code} {text}")
    return text


def is_running(machine, config, logs=1):
    """Taken over, formatted, started."""
    expect(machine.read("data/config/node.toml") == config, "the configuration is kept")
    expect(machine.do("cat", "/etc/cairn/node.toml").stdout == config, "the node finds it")
    expect(machine.names("var/lib/cairn") == [f"stream-{i}.wal" for i in range(logs)], "its logs")
    expect(any(call.endswith("start cairn.service") for call in machine.calls()), "it is started")


def is_untouched(machine):
    expect("node.toml" not in machine.names("data/config"), "nothing is kept")
    expect(machine.names("var/lib/cairn") == [], "nothing is formatted")
    expect(not any("cairn.service" in call for call in machine.calls()), "nothing is started")


def test_sources(machine):
    """None: it waits. Strings that a hypervisor sets; a disk comes first."""
    code, text = machine.setup()
    expect(code == 1 and "waiting" in text and "CAIRN-CONFIG" in text, f"it waits: {text}")
    expect('\n    device = "af_packet:eth1"' in text, f"it names the ports for node.toml: {text}")
    for strings, place in (({"config": CONFIG, "joins": ""}, "the firmware.*joins is unknown"),
                           ({"config": CONFIG + "x"}, "node.toml:15:2: ")):
        machine.firmware(**strings)
        refused(machine, strings, place)
    is_untouched(machine)
    machine.firmware(config=CONFIG, join="")
    machine.plug(node_toml=CONFIG + "x")
    refused(machine, "the disk's", "node.toml:15:2: ")
    machine.unplug()
    taken(machine, "from the firmware strings was applied")
    is_running(machine, CONFIG)
    shown = machine.do("cairnutil", "inspect", "--data", "/var/lib/cairn").stdout
    expect("join" in shown, f"formatted to join: {shown}")


def test_next_start(machine):
    """What was taken over stays in force, whatever is plugged in; a power cut cannot halve it."""
    machine.plug(node_toml=CONFIG)
    taken(machine)
    is_running(machine, CONFIG)
    machine.plug(node_toml=CONFIG.replace("c0ffee", "c0ffee2"))
    taken(machine, "c0ffee:")
    is_running(machine, CONFIG)
    log = machine.path("var/lib/cairn/stream-0.wal")
    os.unlink(log)
    machine.setup()
    expect(not os.path.exists(log), "a log that is lost is not made anew")
    machine.write("data/config/unformatted", "")
    machine.write("var/lib/cairn/stream-0.wal.tmp", "half")
    machine.setup()
    is_running(machine, CONFIG)


def test_power_cut(machine):
    """Whichever file is being written when it comes: each is the old or the new one."""
    old = {"node.toml": CONFIG, "network": "port = eth0\n", "operators": KEYS[0] + "\n"}
    new = {"node.toml": CONFIG + "[timers]\nheartbeat_us = 4000\n", "network": "port = eth2\n",
           "operators": KEYS[1] + "\n"}
    for name, text in old.items():
        machine.write("data/config/" + name, text)
    machine.write("var/lib/cairn/stream-0.wal", "")
    for last in ("network", "operators", "node.toml"):
        machine.play({"cp": f"""case "${{@:$#}}" in
            /data/config/{last}*) head -c 9 "${{@:$#-1:1}}" > "${{@:$#}}"; kill -9 $PPID ;;
            *) exec /bin/cp "$@" ;;
            esac"""})
        machine.plug(replace="node0", **{n.replace(".", "_"): text for n, text in new.items()})
        machine.calls()
        machine.do("/usr/lib/cairn/setup", "once")
        expect(machine.calls()[-2:] == [
            "on record: the disk CAIRN-CONFIG: the configuration of node node0", "on the disk"],
            "who changes it is on record before it is changed")
        for name in old:
            text = machine.read("data/config/" + name)
            expect(text in (old[name], new[name]), f"cut at {last}: {name} is half: {text!r}")
        expect(machine.read("data/config/" + last) == old[last], f"{last} was cut")


def test_words(machine):
    """Whatever the machine is doing, cairnctl and the menu have words for it; none is of a lab, and
    none of the last run."""
    def says(*words):
        for command in (["status"], ["health"], ["events"], ["node", "start"], ["kv", "get", "a"]):
            done = machine.do("cairnctl", *command)
            expect(done.returncode == 6 and all(w in done.stderr for w in words) and
                   "fix: " in done.stderr and " lab" not in done.stderr, f"{words}: {done}")

    os.makedirs(machine.path("run/cairn-setup"))
    says("this machine is starting", "fix: wait")
    machine.write("run/cairn-setup/report.new", "A\nCreating the log files\n")
    says("this machine is starting: Creating the log files", "fix: wait")
    os.unlink(machine.path("run/cairn-setup/report.new"))
    machine.setup()
    says("no node yet: This machine is waiting for a configuration", "console")
    machine.plug(node_toml=CONFIG)
    taken(machine)
    says("the local node is not running", "console")
    machine.play({"journalctl": """case "$*" in
        *-b*) echo "of this run" ;;
        *) echo "of the last run" ;;
        esac"""})
    for state, word in (("ActiveState=inactive\\nJob=12", "The node is starting"),
                        ("ActiveState=activating", "The node is starting"),
                        ("ActiveState=deactivating", "The node is stopping"),
                        ("ActiveState=failed", r"The node is not running:\s+of this run")):
        machine.play({"systemctl": f"printf '{state}\\n'"})
        menu = Menu(machine)
        menu.see(word)
        menu.close()
    run("rm", "-r", machine.path("run/cairn-setup"))  # a server: there is no menu
    says("the local node is not running", "systemctl")
    os.makedirs(machine.path("run/cairn/node0"))
    machine.write("run/cairn/node0/cairnd.sock", "")  # left by one that was killed
    done = machine.do("cairnctl", "status")
    expect(done.returncode == 6 and "systemctl" in done.stderr and " lab" not in done.stderr,
           f"a socket without a cairnd: {done}")


def test_reset(machine):
    """Cut short while it deletes: no node begins with half of its logs."""
    config = CONFIG + "[cpu]\nworkers = 2\n"
    machine.plug(node_toml=config)
    taken(machine)
    machine.play({"rm": """case "$*" in
        *stream*) /bin/rm /var/lib/cairn/stream-0.wal; kill -9 $PPID ;;
        *) exec /bin/rm "$@" ;;
        esac"""})
    machine.do("/usr/lib/cairn/reset", "everything")
    expect(machine.names("var/lib/cairn") == ["stream-1.wal"], "half is there")
    os.unlink(machine.path("test/bin/rm"))
    machine.calls()
    taken(machine)
    is_running(machine, config, logs=2)


# What is wrong: the file, and what is shown.
WRONG = {
    "syntax": (CONFIG.replace("[cluster]", "[cluster"), r"node\.toml:4:9: .*"),
    "unknown key": (CONFIG.replace("data =", "dta ="),
                    r"node\.toml:3:1: unknown setting \"dta\""),
    "wrong type": (CONFIG.replace("id = 0", 'id = "a"'), r"node\.toml:2:6: "),
    "out of range": (CONFIG.replace("id = 0", "id = 9"), r"node\.toml:2:6: "),
    "missing key": (CONFIG.replace('address = "10.77.0.1/24"\n', ""), r"node\.toml:\d+:\d+: "),
    "peer without an address": (CONFIG.replace('addr = "10.77.0.2"\n', ""),
                                r"node\.toml:\d+:\d+: "),
    "two nodes with one address": (CONFIG.replace("10.77.0.2", "10.77.0.1"),
                                   r"node\.toml:\d+:\d+: "),
    "two nodes with one number": (CONFIG + '[[peer]]\nid = 1\naddr = "10.77.0.3"\n',
                                  r"node\.toml:\d+:\d+: "),
    "a port that is not there": (CONFIG.replace("eth1", "eth7"), r"node\.toml:8:10: .*eth7"),
    "a card that is not there": (CONFIG.replace("af_packet:eth1", "pci:0000:09:00.0"),
                                 r"node\.toml:8:10: .*0000:09:00\.0"),
    "a disk that is not there": (CONFIG.replace("/var/lib/cairn", "/mnt/nvme"),
                                 r"node\.toml:3:8: .*/mnt/nvme"),
    "more memory than there is": (CONFIG + '[memory]\nvalue_bytes = "900GiB"\n',
                                  r"node\.toml:\d+:\d+: "),
    "a log larger than the disk": (CONFIG.replace("8MiB", "9000GiB"), r"node\.toml:11:13: "),
    "empty": ("", r"node\.toml:1:1: "),
    "UTF-16": (CONFIG.encode("utf-16"), r"node\.toml:1:1: (?=.*\n  fix: .*plain text)"),
    "a word processor's quotes": (CONFIG.replace('"', "\u201c"),
                                  r"node\.toml:3:8: (?=.*\n  fix: .*straight quotes)"),
    "a word processor's file": (b"PK\3\4\x14\0\6\0\x08\0\0\0",
                                r"node\.toml:1:3: (?=.*\n  fix: .*plain text)"),
}


def test_wrong(machine):
    """Each is refused whole; then the corrected one is taken."""
    for name, (config, place) in WRONG.items():
        machine.plug(node_toml=config)
        text = refused(machine, name, place)
        note(f"{name}:\n{text}")
        expect("was rejected" in text, f"it says so: {text}")
        is_untouched(machine)
    machine.plug(node_toml=CONFIG)
    taken(machine)
    is_running(machine, CONFIG)


ADDRESS = "address = 192.168.1.10/24\n"
WRONG_FILES = {
    "network": {"address = 192.168.1.10\n": "1:1: .*prefix length is missing",
                "\n address = 192.168.1.300/24\n": "2:2: .*not an IPv4 address",
                ADDRESS + "router = 192.168.1.1\n": "2:1: unknown key",
                ADDRESS + "port = eth0\ngateway = 192.168.2.1\n": "3:1: .*outside the subnet",
                "gateway = 192.168.1.1\n": "1:1: .*static address",
                ADDRESS: "1:1: .*a port is required.*eth0 eth2",
                "port = eth8\n": "1:1: .*not a management port",
                "port = eth1\n": "1:1: .*not a management port",
                "bond = eth0\n": "1:1: .*several ports",
                "bond = eth0 eth1\n": "1:1: .*not a management port",
                "bond = eth0 eth2\nbond_mode = fast\n": "2:1: .*unknown mode",
                "port = eth0\nvlan = 4095\n": "2:1: .*not valid",
                "dhcp\n": "1:1: not of the form"},
    "kernel": {'a="b c"\n': "1:1: invalid kernel", "x" * 600: "1:1: invalid kernel"},
    "signers": {"untrusted comment: x\nRW" + "A" * 138: "2:1: not a signify public key",
                "untrusted comment: x RW" + "A" * 54: "1:1: not a signify public key"},
    "disk": {"id = ../../null\n": "1:1: there is no disk", "sdb\n": "1:1: not of the form"},
    "operators": {"-----BEGIN OPENSSH PRIVATE KEY-----\n": "1:1: .*private key",
                  f"{KEYS[0]} alice\nssh-ed25519 AAAA bob\n": "2:1: not an SSH key"},
    "shell": {f'command="x" {KEYS[0]}\n': "1:1: not an SSH key"},
    "viewers": {f"\n{KEYS[2]} bob\n": "2:1: this key is also an operator key"},
}


def test_other_files(machine):
    """What is wrong in them is told in the same way, and refused with the rest."""
    for name, texts in WRONG_FILES.items():
        for text, place in texts.items():
            machine.plug(**{"node_toml": CONFIG, "operators": KEYS[2] + " otto\n", name: text})
            refused(machine, f"{name} {text!r}", f"{name}:{place}")
    for files, place in (({"node_toml": CONFIG, "join_txt": ""}, "the disk.*join.txt"),
                         ({"node_toml_txt": CONFIG}, "the disk.*node.toml.txt"),
                         ({"readme": ""}, "the disk.*no file node.toml")):
        machine.plug(**files)
        refused(machine, files, place)
    machine.plug(node_toml=CONFIG)
    os.makedirs(machine.path("test/CAIRN-CONFIG/join"))  # as unreadable as a stick that is gone
    refused(machine, "what cannot be read", "the disk.*join cannot be read")
    machine.plug(node_toml=CONFIG)
    machine.plug("CAIRN-CONF", node_toml=CONFIG.replace("id = 0", "id = 2"))
    refused(machine, "a second stick", "There are several disks")
    is_untouched(machine)


def test_management(machine):
    """The address of the management port, and who comes in there."""
    machine.write("data/ssh/ssh_host_ed25519_key", "")  # left by a power cut
    machine.plug(node_toml=CONFIG, network='address = "192.168.1.10/24" # fixed\r\nport=eth0',
                 operators=KEYS[0] + " alice@desk of hers\n", shell="",
                 viewers=f"\ufeff# none\r\n\r{KEYS[1]}\r")
    taken(machine)
    shown = machine.read("run/systemd/network/20-management.network")
    expect("Name=eth0" in shown and "Address=192.168.1.10/24" in shown, f"network: {shown}")
    way = 'restrict,command="cairnctl remote --role {} --name {}" {}\n'
    shown = machine.read("run/cairn-setup/keys/cairn")
    expect(shown == way.format("operator", "alice@desk-of-hers", KEYS[0]) +
           way.format("viewer", "viewer-3", KEYS[1]), f"keys open cairnctl only: {shown}")
    expect(machine.read("run/cairn-setup/keys/root") == "", "nobody gets a shell")
    expect(machine.read("data/ssh/ssh_host_ed25519_key.pub").startswith("ssh-ed25519 ") and
           machine.read("data/ssh/ssh_host_ed25519_key"), "the machine has a key of its own")
    expect("--no-block restart ssh.service" in machine.calls(), "the SSH server runs")
    machine.plug(node_toml=CONFIG, viewers=KEYS[0] + " alice\n", replace="node0")
    machine.setup()
    expect(machine.read("run/cairn-setup/keys/cairn") == shown, "an operator is not a viewer, too")
    machine.plug(node_toml=CONFIG, viewers=KEYS[0] + " alice\n", operators="", replace="node0")
    taken(machine, "was applied")
    expect("operator" not in machine.read("run/cairn-setup/keys/cairn"), "now she is")
    os.rename(machine.path("sys/class/net/eth0"), machine.path("sys/eth0"))
    os.unlink(machine.path("run/systemd/network/20-management.network"))
    taken(machine)
    shown = machine.read("run/systemd/network/20-management.network")
    expect("Name=eth0" in shown, f"a port that comes late gets its address: {shown}")


def sshd(machine, names):
    """An SSH server that takes the keys as the machine has them. Makes a key for each name. The
    server, and how ssh gets there as somebody."""
    folder = machine.path("test/ssh")
    os.makedirs(folder, 0o700)
    for name in names:
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", f"{folder}/{name}")
    os.makedirs(machine.path("home/cairn/.ssh"))
    os.makedirs(machine.path("etc/dropbear"), exist_ok=True)
    machine.write("etc/passwd", "root:x:0:0::/root:/bin/sh\ncairn:x:0:0::/home/cairn:/bin/sh\n")
    os.symlink("/run/cairn-setup/keys/cairn", machine.path("home/cairn/.ssh/authorized_keys"))
    os.symlink("/test/build/mgmt/cairnctl", machine.path("usr/local/bin/cairnctl"))
    server = subprocess.Popen(machine.command("dropbear", "-F", "-E", "-R", "-s", "-p",
                                              "127.0.0.1:22"), stderr=subprocess.PIPE, text=True)
    expect("Not backgrounding" in server.stderr.readline(), "the SSH server runs")
    return server, lambda name: [
        "ssh", "-F", "none", "-i", f"{folder}/{name}", "-o", "BatchMode=yes", "-o",
        "IdentitiesOnly=yes", "-o", "StrictHostKeyChecking=accept-new", "-o",
        f"UserKnownHostsFile={folder}/known", "-o", "LogLevel=ERROR"]


def test_keys(machine):
    """Keys open what cairnctl allows them, and nothing else, whatever is asked for."""
    server, ssh = sshd(machine, ("otto", "vera", "eve"))
    machine.plug(node_toml=CONFIG, **{f"{role}s": machine.read(f"test/ssh/{name}.pub")
                                      for role, name in (("operator", "otto"), ("viewer", "vera"))})
    taken(machine)
    os.makedirs(machine.path("run/cairn/node0"))
    played = Played(machine.path("run/cairn/node0/cairnd.sock"))
    cairnctl = os.path.abspath(sys.argv[1]) + "/mgmt/cairnctl"
    word = "$(touch /hacked)`touch /hacked`; touch /hacked; '"

    def ctl(name, *words):
        quoted = " ".join(f"'{part}'" for part in ssh(name))
        return subprocess.run([cairnctl, "--host", "cairn@127.0.0.1", *words], text=True,
                              env=dict(os.environ, CAIRN_SSH=quoted), capture_output=True,
                              stdin=subprocess.DEVNULL, timeout=300, check=False)

    for name, words, code, says in (
            ("vera", ("node", "list"), 0, "node2"),
            ("vera", ("node", "drain", "node2"), 4, "CAIRN-0905"),
            ("vera", ("node", "drain", word), 4, "CAIRN-0905"),
            ("eve", ("node", "list"), 6, "CAIRN-0902"),
            ("otto", ("node", "drain", word), 3, word)):
        done = ctl(name, *words)
        expect(done.returncode == code and says in done.stdout + done.stderr, f"{name}: {done}")
        expect(name == "otto" or played.posts == [], f"{name} changed something: {played.posts}")
    expect(played.posts[0]["by"] == "otto", f"on record: {played.posts}")
    for words in (["id"], ["cairnctl remote; id"], ["-tt"], ["-s", "sftp"], ["sh", "-c", word]):
        done = subprocess.run([*ssh("vera"), "cairn@127.0.0.1", *words], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=300, check=False)
        expect(done.returncode != 0 and "uid=" not in done.stdout, f"vera has a shell: {done}")
    expect(not os.path.exists(machine.path("hacked")), "a shell has read an argument")
    played.close()
    server.kill()
    server.wait()


def test_preparation(machine):
    """Without a node, the machine offers a one-time code until it has an SSH key."""
    machine.setup()
    code = machine.read("run/cairn-setup/code")
    expect(re.fullmatch(r"\w{4}-\w{4}-\w{4}\n", code), f"a code: {code}")
    expect(os.stat(machine.path("run/cairn-setup/code")).st_mode & 0o077 == 0, "for root only")
    expect("--no-block restart ssh.service" in machine.calls(), "the SSH server runs")
    machine.firmware(operators=KEYS[0] + "\n", network="address = nowhere\n")
    expect("was rejected" in machine.setup()[1] and machine.read("run/cairn-setup/code") == code,
           "an invalid file changes nothing")
    machine.firmware(operators=KEYS[0] + "\n")
    taken(machine, "waiting for a configuration")
    expect(KEYS[0] in machine.read("run/cairn-setup/keys/cairn"), "the key is authorized")
    expect(machine.read("run/cairn-setup/code") is None and
           machine.read("run/cairn-setup/keys/code.conf") is None, "the code is withdrawn")
    is_untouched(machine)


def test_code(machine):
    """The code authorizes one key. A configured machine offers a code only on request."""
    def enroll(code, key):
        return machine.do("env", "PAM_USER=cairn", f"SSH_AUTH_INFO_0=publickey {key}\n", "sh", "-c",
                          'printf %s "$0" | /usr/lib/cairn/enroll check', code).returncode

    machine.setup()
    code = machine.read("run/cairn-setup/code").strip()
    for wrong in "", code[:-1], "*":
        expect(enroll(wrong, KEYS[0]) != 0, f"{wrong!r} is refused")
    expect(enroll(code.lower(), KEYS[1]) == 0, "the code is accepted")
    expect(enroll(code, KEYS[2]) != 0 and enroll("", KEYS[2]) != 0, "only once")
    expect(machine.read("data/config/operators") == KEYS[1] + " admin\n", "the key is stored")
    machine.plug(node_toml=CONFIG, operators="")
    taken(machine)
    expect(machine.read("run/cairn-setup/code") is None, "a configured machine has no code")


def test_menu_access(machine):
    """The menu sets SSH keys, a client credential and the Redis listener."""
    machine.do("cairnctl", "keys", "new", "/test/keys")
    keys = machine.read("test/keys")
    machine.plug(node_toml=CONFIG.replace('"none"', '"/data/keys/cluster.keys"'),
                 cluster_keys=keys)
    taken(machine)
    machine.plug("KEYS", id_pub=KEYS[1] + " bob\n")
    menu = Menu(machine)
    menu.answer("then Enter: ", "12")
    menu.answer("Number: ", "1")
    menu.answer("Public key: ", "ssh-ed25519 AAAA")
    menu.answer("not an SSH public key.*?Public key: ", KEYS[0] + " alice")
    menu.answer("Done.*?back to the menu", "")
    menu.answer("then Enter: ", "12")
    menu.answer("Number: ", "2")
    menu.answer("Number: ", menu.see(r" (\d)  KEYS")[1])
    menu.answer("1  id.pub.*?Number: ", "1")
    menu.answer("Done.*?back to the menu", "")
    authorized = machine.read("run/cairn-setup/keys/cairn")
    expect(KEYS[0] in authorized and KEYS[1] in authorized, f"both keys: {authorized}")
    menu.answer("then Enter: ", "12")
    menu.answer("Number: ", "3")
    menu.answer("type yes: ", "yes")
    menu.answer("Done.*?back to the menu", "")
    expect(menu.see(r"One-time code: +(\S+) ")[1] == machine.read("run/cairn-setup/code").strip()
           and machine.read("run/cairn-setup/keys/cairn") == "", "only the code is left")
    menu.answer("then Enter: ", "14")
    menu.answer("Number: ", "1")
    menu.answer("port 6379.*?back to the menu", "")
    expect('[redis]\nlisten = "0.0.0.0:6379"' in machine.read("data/config/node.toml") and
           "reload cairn.service" in machine.calls(), "the gateway is configured")
    # No node runs here, so these commands must name the key file or are only recorded.
    machine.play({"cairnctl": """case $1 in
        client)
            exec /test/build/mgmt/cairnctl "$1" "$2" --file /data/keys/cluster.keys "${@:3}" ;;
        redis) echo "$* $(cat)" >> /test/calls ;; esac"""})
    menu.answer("then Enter: ", "14")
    menu.answer("Number: ", "2")
    password = menu.see(r"is now: (\w{32})")[1]
    menu.answer("back to the menu", "")
    expect(f"redis --password-file - acl setuser default on resetpass {password}"
           in machine.calls(), "the password is set")
    menu.answer("then Enter: ", "13")
    menu.answer("Name: ", "shop")
    menu.answer("Prefix: ", "shop/")
    menu.answer("Number: ", "2")
    menu.answer("Number: ", menu.see(r" (\d)  KEYS")[1])
    menu.see("back to the menu")
    menu.close()
    expect("shop" in machine.read("test/KEYS/shop.key") and
           "shop/" in machine.read("data/keys/cluster.keys"), "the client has a credential")


def test_install_menu(machine):
    """Only the disk's code confirms an installation. tests/guests/installer.py covers the rest."""
    machine.write("dev/vdb", "precious")
    machine.write("boot/EFI/BOOT/BOOTX64.EFI", "")
    machine.play({"lsblk": 'echo "/dev/vdb disk 0 $((4 << 30))"', "blockdev": "echo 512",
                  "sfdisk": "echo partitioned >> /test/calls; false"})
    menu = Menu(machine)
    menu.answer("15  install on a disk.*?then Enter: ", "15")
    menu.answer("1  /dev/vdb.*?Number: ", "1")
    code = menu.see(r"destroy all data on /dev/vdb, type (\w{8})")[1]
    menu.answer(": ", "yes")
    menu.see("that is not")
    expect("partitioned" not in machine.calls(), "the disk is untouched")
    menu.answer(f"{code}: ", code)
    menu.see("installation on /dev/vdb failed.*back to the menu")
    expect("partitioned" in machine.calls(), "the installer ran")
    menu.close()


def test_card(machine):
    """The node's card leaves the kernel; it goes back when the rest of the file is refused, or when
    the new driver does not take it."""
    config = CONFIG.replace("af_packet:eth1", "pci:0000:03:00.0")
    machine.play({"modprobe": f"ln -sfn none /{CARD}/driver"})
    machine.do("/usr/lib/cairn/port", "take", "pci:0000:03:00.0")
    expect(machine.read(CARD + "/driver_override") == "\n", "any driver may have it again")
    machine.play(PLAYED)
    machine.bind_card("ixgbe")
    machine.plug(node_toml=config + "[cpu]\nworkers = 1\ncores = [70]\n")
    refused(machine, "no such core", "node.toml:.*lists core 70")
    expect(machine.read(CARD + "/driver_override") == "\n" and
           machine.read("sys/bus/pci/drivers_probe") == "0000:03:00.0\n", "the kernel has it back")
    machine.bind_card("ixgbe")
    run("rm", "-r", machine.path("sys/class/net/eth1"))  # one port is left for management
    machine.plug(node_toml=config, network="address = 192.168.1.10/24")
    taken(machine)
    expect(machine.read(CARD + "/driver_override") == "vfio-pci\n", "the card is the node's")
    is_running(machine, config)


def test_server_card(machine):
    """On a server with packages, cluster create binds the NIC and reserves huge pages."""
    def step(name, **request):
        machine.write("test/request", json.dumps(request))
        response = json.loads(machine.do("sh", "-c",
                                         f"cairnctl provision {name} < /test/request").stdout)
        expect("error" not in response, f"{name}: {response}")
        return response

    run("umount", machine.path("usr/lib/cairn"))
    os.makedirs(machine.path("etc/cairn"), exist_ok=True)
    device = "pci:0000:03:00.0"
    expect([port["device"] for port in step("inspect")["ports"]] == [device], "the NIC is spare")
    step("stage", config=CONFIG.replace("af_packet:eth1", device))
    step("apply", cluster="0000000000c0ffee")
    expect(re.search(r"\nvm.nr_hugepages=[1-9]\d+\n", machine.read("etc/sysctl.d/cairn.conf")),
           "huge pages are reserved at boot")
    expect(os.readlink(machine.path(CARD + "/driver")).endswith("vfio-pci"), "the NIC is bound")
    machine.bind_card("ixgbe")  # as after a reboot
    # The reboot has interrupted a move to another device, which cairnd will roll back.
    machine.write("etc/cairn/node.toml.previous", machine.read("etc/cairn/node.toml"))
    for name in "node.toml", "node.toml.trial":
        machine.write("etc/cairn/" + name, CONFIG)
    done = machine.do("cairnctl", "nic", "bind", "--config", "/etc/cairn/node.toml")
    expect(done.returncode == 0 and
           os.readlink(machine.path(CARD + "/driver")).endswith("vfio-pci"), f"bound again: {done}")


def test_cable(machine):
    """The port of a direct cable is prepared like the main port, and released after a rejection."""
    config = CONFIG + 'device = "pci:0000:03:00.0"\n'
    machine.plug(node_toml=config, network="port = eth2\n")
    refused(machine, "the cable's port", "network:1:1: .*not a management port")
    expect(machine.read(CARD + "/driver_override") == "\n", "the kernel has the NIC back")
    machine.bind_card("ixgbe")
    machine.plug(node_toml=config)
    taken(machine)
    expect(machine.read(CARD + "/driver_override") == "vfio-pci\n", "the node has the NIC")


def test_replace(machine):
    """Only a stick that names the node replaces its configuration, and only a right one."""
    machine.plug(node_toml=CONFIG)
    taken(machine)
    machine.calls()
    better = CONFIG + "[timers]\nheartbeat_us = 4000\n"
    for name, config in ("node1", better), ("node0", better + "x"), ("node0", CONFIG):
        machine.plug(node_toml=config, replace=name)
        machine.setup()
        expect(machine.read("data/config/node.toml") == CONFIG, f"{name}: the old one stays")
    quiet = machine.names("run/systemd/network")
    machine.plug(node_toml=CONFIG.replace("id = 0", "id = 3").replace("eth1", "eth2"),
                 replace="node0")
    text = machine.setup()[1]
    expect("CAIRN-0203" in text, f"the data are another node's: {text}")
    expect(machine.names("run/systemd/network") == quiet, "the node keeps its port")
    is_running(machine, CONFIG)
    machine.plug(node_toml=CONFIG, operators=KEYS[0] + "\n", replace="node0")
    machine.setup()
    expect(KEYS[0] in machine.read("run/cairn-setup/keys/cairn"), "a stick brings a key")
    expect(not any("restart cairn.service" in call for call in machine.calls()), "and no restart")
    machine.plug(node_toml=better, replace="node0\r\n")
    taken(machine)
    is_running(machine, better)


def test_watch(machine):
    """The service itself: a stick is looked at when it comes, a card when it comes back."""
    config = CONFIG.replace("af_packet:eth1", "pci:0000:03:00.0")
    service = subprocess.Popen(machine.command("/usr/lib/cairn/setup"), stdout=subprocess.DEVNULL,
                               start_new_session=True)

    def says(text):
        until(lambda: text in (machine.read("run/cairn-setup/report") or ""), 120, text)

    try:
        says("is waiting for a configuration")
        machine.plug(node_toml=config + "x")
        says("node.toml:15:2: ")
        machine.plug(node_toml=config)
        says("Node node0 of cluster")
        is_running(machine, config)
        # The card comes back at the end of the next look, in which lsblk is asked.
        machine.play({"lsblk": "[ ! -e /test/late ] || mv /test/late /test/now", "udevadm": f"""
            [ -e /test/now ] || exit 0
            rm /test/now /{CARD}/driver_override
            ln -sfn /sys/bus/pci/drivers/ixgbe /{CARD}/driver
            mkdir /sys/class/net/eth3"""})
        machine.write("test/late", "")
        machine.plug("CAIRN-CONF")
        until(lambda: "eth3" in machine.names("sys/class/net") and
              machine.read(CARD + "/driver_override") == "vfio-pci\n", 120, "it is bound")
        expect(machine.read("test/calls").count("cairn.service") == 0, "the node goes on")
    finally:
        os.killpg(service.pid, signal.SIGKILL)
        service.wait()


def test_create(machine):
    """The menu makes the first of three nodes; wrong answers are told, and asked again."""
    machine.setup()
    menu = Menu(machine)
    menu.see("waiting for a configuration")
    menu.answer("Number, then Enter: ", "3")
    port = menu.see(r" (\d)  eth1")[1]
    menu.answer("Number: ", "9")
    menu.see("fix: enter a number from 1 to 3")
    menu.answer("Number: ", port)
    menu.answer("Addresses: ", "10.77.0.1 10.77.0.300")
    menu.see("not an IPv4 address")
    menu.answer("Addresses: ", "10.77.0.1 10.77.0.2 10.77.0.3")
    menu.answer("Number: ", "2")
    menu.answer("ID .*?: ", "c0ffee")
    menu.answer("MiB .*?: ", "4")
    menu.answer("MiB .*?: ", "8")
    menu.answer("Bits .24.: ", "")
    menu.answer("Shards .*?: ", "8")
    machine.plug("KEYS")
    menu.answer("3  create it.*?Number: ", "3")
    menu.answer("1  KEYS.*?Number: ", "1")
    menu.see("Node node1 of cluster 0000000000c0ffee:\\s+10.77.0.2/24 at af_packet:eth1")
    menu.answer("back to the menu ", "")
    menu.see("Number, then Enter: ")
    menu.close()
    is_running(machine, machine.read("data/config/node.toml"))
    expect('shards = 8\nkeys = "/data/keys/' in machine.read("data/config/node.toml"), "settings")
    expect("spill = true" in machine.read("data/config/node.toml"), "a new cluster spills")
    expect(machine.read("test/KEYS/cluster.keys") == machine.read("data/keys/cluster.keys"),
           "the drive has a copy of the node's keys")


def test_cluster_keys(machine):
    """A key file is validated and installed privately. An old drive does not undo a rotation."""
    live = "/data/keys/cluster.keys"
    config = CONFIG.replace('"none"', f'"{live}"')
    machine.do("cairnctl", "keys", "new", "/test/keys")
    keys = machine.read("test/keys")
    machine.plug(node_toml=CONFIG, cluster_keys=keys)
    refused(machine, "unused keys", "node.toml:1:1: .*keys")
    machine.plug(node_toml=config, cluster_keys="nonsense")
    refused(machine, "invalid keys", ".*cluster.keys")
    machine.do("cairnctl", "keys", "new", "/test/other")
    machine.plug(node_toml=config.replace("eth1", "eth7"), cluster_keys=machine.read("test/other"))
    refused(machine, "another machine's drive", "node.toml:.*eth7")
    expect(machine.read(live) is None, "a rejected configuration left its keys")
    machine.plug(node_toml=config, cluster_keys=keys)
    taken(machine)
    for path in (live, "data/config/cluster.keys"):
        expect(machine.read(path) == keys and os.stat(machine.path(path)).st_mode & 7 == 0, path)
    machine.do("cairnctl", "keys", "rotate", "--file", live)
    machine.plug(node_toml=config + "\n", cluster_keys=keys, replace="node0")
    taken(machine, "was applied")
    expect(machine.read(live) != keys, "the rotation was undone")


def test_menu(machine):
    """A fixed address; a stick taken on purpose; what support needs; a reset that is meant."""
    machine.plug(node_toml=CONFIG)
    machine.setup()
    menu = Menu(machine)
    menu.see("Node node0 of cluster")
    menu.answer("then Enter: ", "2")
    menu.answer("Number: ", "2")
    port = menu.see(r" (\d)  eth0")[1]
    menu.answer("Number: ", port)
    menu.answer("Address: ", "192.168.1.10/24")
    menu.answer("Router .none.: ", "192.168.1")
    menu.see("not an IPv4 address")
    menu.answer("Router .none.: ", "192.168.1.1")
    menu.answer("Name server .none.: ", "")
    menu.answer("Time server.*?: ", "192.168.1.2")
    menu.answer("Done.*?back to the menu", "")
    expect("address = 192.168.1.10/24\nport = eth0\ngateway = 192.168.1.1\n"
           "ntp = 192.168.1.2\n" == machine.read("data/config/network"), "the address is kept")
    better = CONFIG + "[timers]\nheartbeat_us = 4000\n"
    machine.plug(node_toml=better)
    menu.answer("then Enter: ", "5")
    menu.answer("type node0: ", "node1")
    menu.see("that is not node1|that is not node0")
    menu.answer("type node0: ", "node0")
    menu.answer("was applied.*?back to the menu", "")
    is_running(machine, better)
    menu.answer("then Enter: ", "6")
    menu.answer("1  CAIRN-CONFIG.*?Number: ", "1")
    name = menu.see("Saved as (.*gz)")[1]
    menu.answer("back to the menu", "")
    listed = run("tar", "-tf", machine.path("test/CAIRN-CONFIG/" + name), capture_output=True)
    expect("/settings" in listed.stdout and "/journal" in listed.stdout, f"has {listed.stdout}")
    machine.write("boot/EFI/Linux/cairn-1.2.3.efi", "")
    menu.answer("then Enter: ", "10")
    menu.answer("cairn-1.2.3: good, running.*?Number: ", "1")
    menu.answer("1  CAIRN-CONFIG.*?Number: ", "1")
    menu.answer("no .efi file.*?back to the menu", "")
    menu.answer("then Enter: ", "10")
    menu.answer("Number: ", "2")
    menu.answer("no other system.*?back to the menu", "")
    menu.answer("then Enter: ", "9")
    menu.answer("Number: ", "2")
    menu.answer("type node0: ", "")
    expect(machine.read("data/config/node.toml") == better, "nothing is deleted yet")
    menu.answer("then Enter: ", "9")
    menu.answer("Number: ", "2")
    menu.answer("type node0: ", "node0")
    menu.see("back to the menu")
    menu.close()
    expect(machine.calls()[-1] == "reboot", "the machine begins anew")
    expect(machine.names("var/lib/cairn") == machine.names("data/config") == [], "all is gone")


def add_disk(machine, name, data=b""):
    """A disk is a file. Mounting it binds a directory that stands for its file system."""
    machine.write(f"dev/disk/by-id/{name}", data)
    os.truncate(machine.path(f"dev/disk/by-id/{name}"), 64 << 20)
    machine.play({
        "blockdev": 'stat -c %s "$2"',
        "lsblk": 'case $2 in RO,TYPE) echo 0 disk ;; SIZE) echo 64M ;; LABEL,MOUNTPOINT) ;; '
                 f'*) {PLAYED["lsblk"]} ;; esac',
        "mount": '[ "$1" != -t ] || exec /bin/mount --bind "/var/${5##*/}" "$6"\n'
                 + PLAYED["mount"]})
    os.makedirs(machine.path(f"var/{name}"), exist_ok=True)


def test_data_disk(machine):
    """Other data need confirmation; a node's own data are never formatted or left behind."""
    add_disk(machine, "used", bytes(32 << 20) + b"someone's data")
    add_disk(machine, "blank")
    machine.plug(node_toml=CONFIG, disk="id = used\nerase = yes\n")
    code = refused(machine, "a used disk", "disk:1:1: .*holds other data").split("erase = ")[1][:8]
    expect("someone's data" in machine.read("dev/disk/by-id/used"), "the disk was changed")
    is_untouched(machine)
    confirmed = f"id = used\nerase = {code}\n"
    machine.plug(node_toml=CONFIG, disk=confirmed)
    taken(machine, "Formatted the disk used")
    is_running(machine, CONFIG)
    log = run("sha256sum", machine.path("var/used/stream-0.wal"), capture_output=True).stdout
    for other in ("id = blank\n", ""):
        machine.plug(node_toml=CONFIG, disk=other, replace="node0")
        expect("logs are on another disk" in machine.setup()[1], f"{other!r} was accepted")
    machine.unplug()

    machine.do("/usr/lib/cairn/data-disk", "detach")
    os.rename(machine.path("dev/disk/by-id/used"), machine.path("dev/away"))
    machine.calls()
    refused(machine, "a missing disk", "disk:1:1: there is no disk used")
    expect(not any("cairn.service" in call for call in machine.calls()), "started without its disk")
    os.rename(machine.path("dev/away"), machine.path("dev/disk/by-id/used"))

    with open(machine.path("dev/disk/by-id/used"), "r+b") as f:
        f.write(bytes(2048))
    taken(machine)  # despite the corrupt primary superblock
    machine.do("/usr/lib/cairn/data-disk", "detach")

    # A new system disk, with an interrupted format of its own.
    run("rm", "-r", machine.path("data/config"))
    machine.write("data/config/unformatted", "")
    machine.plug(node_toml=CONFIG.replace("c0ffee", "beef"), disk=confirmed)
    text = machine.setup()[1]
    expect("CAIRN-0203" in text and "erase = " in text and code not in text, text)
    machine.plug(node_toml=CONFIG, disk=confirmed)
    expect("Formatted" not in taken(machine), "the node's disk was formatted")
    is_running(machine, CONFIG)
    run("sha256sum", "--check", "--quiet", input=log)


def test_menu_disk(machine):
    """The menu offers the other disks and asks before it erases one."""
    add_disk(machine, "used", b"someone's data")
    menu = Menu(machine)
    menu.answer("Number, then Enter: ", "3")
    menu.answer("Number: ", menu.see(r" (\d)  eth1")[1])
    for question, text in (("Addresses: ", "10.77.0.1"), ("Number: ", "1"), ("ID .*?: ", ""),
                           ("2  used.*?Number: ", "2"), ("MiB .*?: ", "4"), ("MiB .*?: ", "8"),
                           ("Bits .24.: ", ""), ("Shards .*?: ", ""), ("Number: ", "2")):
        menu.answer(question, text)
    menu.answer(": ", menu.see(r"destroy all data on used, type (\w{8})")[1])
    menu.see("back to the menu")
    menu.close()
    expect(machine.names("var/used") == ["stream-0.wal"], "the log is on the chosen disk")


TESTS = [value for name, value in list(globals().items()) if name.startswith("test_")]


def run_test(test, folder, build):
    test(Machine(folder, build))
    note(f"passed: {test.__name__}")


def main():
    enter(sys.argv)
    build = os.path.abspath(sys.argv[1])
    folder = tempfile.mkdtemp(prefix="cairn-first-boot-")
    run("mount", "-t", "tmpfs", "tmpfs", folder)
    make_ports()
    try:
        wanted = [t for t in TESTS if t.__name__ in sys.argv[2:] or len(sys.argv) == 2]
        with ThreadPoolExecutor(4) as pool:
            for _ in pool.map(lambda t: run_test(t, os.path.join(folder, t.__name__), build),
                              wanted):
                pass
    finally:
        run("umount", "-R", "-l", folder)
        os.rmdir(folder)


try:
    main()
except Failed as failure:
    note(f"FAILED: {failure}")
    sys.exit(1)
