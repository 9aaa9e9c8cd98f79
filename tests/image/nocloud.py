#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""nocloud.py BUILD_DIR: the appliance's scripts read NoCloud drives in the forms that Proxmox,
cloud-localds and Terraform write. Needs root."""
import base64
import gzip
import socket
import sys
import tempfile
from email.mime.multipart import MIMEMultipart
from email.mime.text import MIMEText
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import expect, main, note
from machine import Machine, enter, make_ports, run

A, B, C = (f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{letter * 43} a@b" for letter in "ABC")
MAC = "bc:24:11:00:00:0a"  # of eth1
USER = f"""#cloud-config
hostname: db1
manage_etc_hosts: true
fqdn: db1.example.org
user: admin
password: $5$secret
ssh_authorized_keys:
  - {A}
chpasswd:
  expire: False
users:
  - default
package_upgrade: true
"""
VERSION1 = f"""version: 1
config:
    - type: physical
      name: eth0
      mac_address: '{MAC}'
      subnets:
      - type: static
        address: '192.0.2.10'
        netmask: '255.255.254.0'
        gateway: '192.0.2.1'
      - type: ipv6_slaac
    - type: nameserver
      address:
      - '127.0.0.53'
      - '192.0.2.2'
      - '192.0.2.3'
      search:
      - 'example.org'
"""
VERSION2 = f"""network:
  version: 2
  ethernets:
    eth0: {{dhcp4: yes}}
    main:
      match: {{macaddress: "{MAC.upper()}"}}
      addresses: ["2001:db8::10/64", 192.0.2.10/23]
      routes: [{{to: "::/0", via: "fe80::1"}}, {{to: default, via: 192.0.2.1}}]
      nameservers: {{addresses: [192.0.2.2, 192.0.2.3]}}
"""
STATIC = "address = 192.0.2.10/23\ngateway = 192.0.2.1\ndns = 192.0.2.2 192.0.2.3\nport = eth1\n"
STACKED = "address = dhcp\nvlan = 7\nbond = eth0 eth1\nbond_mode = lacp\n"
TERRAFORM = ('Content-Type: multipart/mixed; boundary="MIMEBOUNDARY"\nMIME-Version: 1.0\r\n\r\n'
             "--MIMEBOUNDARY\r\nContent-Type: text/x-shellscript\r\n\r\n#!/bin/sh\ntrue\r\n"
             f"--MIMEBOUNDARY\r\nContent-Type: text/cloud-config\r\n\r\n---\n{USER}\r\n"
             "--MIMEBOUNDARY--\r\n")
NODE = """[node]\nid = 0\ndata = "/var/lib/cairn"\n[cluster]\nid = "c0ffee"\nkeys = "none"\n[net]
device = "af_packet:eth0"\naddress = "10.77.0.1/24"\n[storage]\nwal_bytes = "8MiB"\n"""
FURTHER = """#networkd Address=2001:db8::10/64
#networkd [Route]
#networkd Destination=::/0
#networkd Gateway=fe80::1
#networkd [Route]
#networkd Destination=0.0.0.0/0
#networkd Gateway=192.0.2.1
"""
USUAL = {"operators": A + "\n", "hostname": "db1\n", "network": STATIC}
ACCEPTED = [
    ({}, {}),
    ({"network": VERSION2}, {"network": STATIC + FURTHER}),
    ({"user": USER.encode("utf-16")}, {}),
    ({"user": USER.encode() + b"# Zo\xeb\n"}, {}),
    ({"user": USER + "x: &a [*a, *a]\ny: " + "z" * (1 << 20)}, {}),
    ({"user": "## template: jinja\n" + USER.replace("db1", "db{{ v1.instance_id[0] }}")}, {}),
    ({"network": VERSION1.replace("'" + MAC + "'", MAC)}, {}),
    ({"network": "", "meta": "network-interfaces: |\n  iface eth1 inet static\n"
      "  address 192.0.2.10\n  netmask 255.255.254.0\n  gateway 192.0.2.1\n"
      "  dns-nameservers 192.0.2.2 192.0.2.3\n"}, {}),
    ({"user": "\ufeff" + USER.replace("\n", "\r\n")}, {}),
    ({"user": f"---\n{USER}# Zoë\n"}, {}),
    ({"user": TERRAFORM}, {}),
    ({"user": base64.b64encode(gzip.compress(TERRAFORM.encode()))}, {}),
    ({"user": str(MIMEMultipart(_subparts=[MIMEText(USER, "cloud-config", "utf-8")]))}, {}),
    ({"user": "", "network": "", "meta": f'{{"local-hostname": 101, "public-keys": ["{A}"]}}'},
     {"hostname": "101\n", "network": None}),
    ({"user": f"#cloud-config\nusers:\n- name: root\n  ssh-authorized-keys: |\n    {A}\n    {B}\n"},
     {"operators": f"{A}\n{B}\n", "hostname": None}),
    ({"network": "network: {config: disabled}"}, {"network": None}),
    ({"network": "version: 1\nconfig:\n- type: nameserver\n"}, {"network": None}),
    ({"network": "version: 2\nethernets: {ens3: {dhcp4: true}}"}, {"network": "address = dhcp\n"}),
    ({"network": "version: 2\nethernets: {x: {match: {name: 'e*2'}, addresses: ['fd00::2/64'], "
                 "gateway6: 'fe80::1'}}"},
     {"network": "address = fd00::2/64\ngateway = fe80::1\nport = eth2\n"}),
    ({"network": "version: 2\nethernets: {eth0: {}, eth1: {}}\nvlans: {v: {id: 7, link: b}}\n"
                 "bonds: {b: {interfaces: [eth0, eth1], parameters: {mode: 802.3ad}}}"},
     {"network": STACKED}),
    ({"network": "version: 1\nconfig:\n- {type: physical, name: eth0}\n"
                 "- {type: physical, name: eth1}\n- {type: vlan, vlan_link: b, vlan_id: 7}\n"
                 "- {type: bond, name: b, bond_interfaces: [eth0, eth1], "
                 "params: {bond-mode: 802.3ad}}"}, {"network": STACKED}),
]
# The drive, what the console reports, and the files that differ from the usual ones.
PARTLY_IGNORED = [
    ({}, "Ignored in user-data: manage_etc_hosts (line 3), fqdn (line 4), user (line 5), password "
     "(line 6), chpasswd (line 9), users (line 12), package_upgrade (line 13)\n"
     "Ignored in network-config: address (line 14: 127.0.0.53 is not reachable), search (line",
     {}),
    ({"user": USER + "users:\n- name: a\n  sudo: secret\n"},
     "users (line 11: it is set again), package_upgrade (line 13), name (line 15), sudo (", {}),
    ({"user": TERRAFORM}, "user-data:7: a script is ignored", {}),
    ({"user": TERRAFORM}, "password (line 18)", {}),
    ({"user": TERRAFORM[:-18]}, "user-data:1: the MIME archive is damaged", {}),
    ({"user": USER.replace("hostname: ", "hostname:\t")}, "user-data:2: not valid YAML", {}),
    ({"user": USER.partition("\n")[2]}, "its first line is not #cloud-config",
     {"operators": None, "hostname": None}),
    ({"user": "## template: jinja\n#cloud-config\n{% if %}\n"},
     "user-data:3: the template is ignored", {"operators": None, "hostname": None}),
    ({"user": USER.replace(A, f"{B[:40]}\n  - {A}")}, "user-data:8: ignored, because it is", {}),
    ({"user": USER.replace(A, f'command="secret" {B}\n  - no-pty {A}')},
     "user-data:8: the SSH key is ignored, because the appliance cannot enforce", {}),
    ({"user": USER.replace(": db1\n", ": db 1\n")}, 'hostname (line 2: "db 1" is not a host', {}),
    ({"meta": "seedfrom: /elsewhere/"}, "Ignored in meta-data: seedfrom (line 1)", {}),
    ({"meta": "a: b\nc: d: secret"}, "meta-data:2: not valid YAML", {}),
    ({"network": VERSION2.replace("main:", "main:\n      dhcp4-overrides: {use-dns: no}")},
     "dhcp4-overrides (line 6)", {"network": STATIC + FURTHER}),
    ({"network": VERSION1 + "    - {type: infiniband, name: ib0}"}, "line 19: type infiniband", {}),
    ({"network": VERSION1.replace("127.0.0.53", "192.0.2.300")}, 'line 14: "192.0.2.300" is', {}),
    ({"network": VERSION1.replace(":0a", ":0b")},
     "line 8: 192.0.2.10/23; none of the ports eth0, eth1, eth2 has the MAC", {"network": None}),
    ({"network": "version: 2\nbridges: {br0: {interfaces: [eth2], addresses: [10.0.0.2/8]}}"},
     "network-config:2: the bridge is not", {"network": "address = 10.0.0.2/8\nport = eth2\n"}),
]
REJECTED = [
    ({"user": USER.replace("$5$secret", "a: secret")}, "user-data:6: not valid YAML"),
    ({"user": USER.replace("$5$secret", "*secret")}, "user-data:6: not valid YAML"),
    ({"user": TERRAFORM.replace("$5$secret", "a: secret")}, "user-data:18: not valid YAML"),
    ({"user": "#cloud-config\n- a\n"}, 'user-data:2: the file must consist of "key: value"'),
    ({"user": gzip.compress(b"#" * (17 << 20))}, "user-data: the file is too large"),
    ({"user": gzip.compress(USER.encode())[:-20]}, "user-data: the compressed data is damaged"),
    ({"network": "\nversion: 3"}, "network-config:2: the version is 3"),
    ({"network": VERSION1.replace("254.0", "0.255")}, 'config:9: "255.255.0.255" is not a netmask'),
    ({"network": VERSION1.replace("2.10'", "2.300'")}, 'config:8: "192.0.2.300" is not an IP'),
    ({"network": VERSION1.replace("2.1'", "2'")}, 'config:10: "192.0.2" is not an IP'),
]
PORT = "version: 2\nethernets:\n  eth1: "
# network-config, and lines of the systemd-networkd files by the end of their names.
UNITS = [
    (PORT + "{dhcp4: yes, addresses: [10.0.0.2/8]}",
     {"": "Address=10.0.0.2/8 DHCP=ipv4 [DHCPv4] ClientIdentifier=mac"}),
    (PORT + "{dhcp4: yes}\nvlans: {v: {id: 7, link: eth1, addresses: [10.0.0.2/8]}}",
     {"": "Name=mgmt-vlan [Network] Address=10.0.0.2/8", "-vlan": "VLAN=mgmt-vlan DHCP=ipv4"}),
    (PORT + "{addresses: [10.0.0.2/32], routes: [{to: default, via: 192.0.2.1, on-link: true}]}",
     {"": "Address=10.0.0.2/32 [Route] Destination=0.0.0.0/0 Gateway=192.0.2.1 GatewayOnLink=yes"}),
    (PORT + "{addresses: [10.0.0.2/8], routes: [{to: default, via: 10.0.0.1, metric: 9}]}",
     {"": "Address=10.0.0.2/8 [Route] Destination=0.0.0.0/0 Gateway=10.0.0.1 Metric=9"}),
]


def boot(machine, user=USER, meta="instance-id: 1e5\n", network=VERSION1, label="cidata"):
    machine.plug(label, **{"user-data": user, "meta-data": meta, "network-config": network})
    return machine.setup()[1]


def expect_stored(machine, text, **changes):
    stored = {name: machine.read(f"data/config/{name}") for name in USUAL}
    expect(stored == USUAL | changes, f"expected {changes}, but found {stored}: {text}")


def formats(machine):
    for drive, changes in ACCEPTED:
        expect_stored(machine, boot(machine, **drive), **changes)
        machine.do("sh", "-c", "rm /data/config/*")
    boot(machine, USER.replace(A, f'from="10.*",no-pty {A}'))
    expect(f'a@b",from="10.*" {A[:-4]}\n' in machine.read("run/cairn-setup/keys/cairn"), "limits")
    expect(machine.read("run/cairn-setup/keys/root") == "", "no key gets a shell")


def ignored_parts(machine):
    for drive, remark, changes in PARTLY_IGNORED:
        text = boot(machine, **drive)
        expect(remark in text and "secret" not in text, f"{remark}: {text}")
        expect_stored(machine, text, **changes)
        machine.do("sh", "-c", "rm /data/config/*")


def networkd(machine):
    def expect_unit(suffix, lines):
        unit = machine.read(f"run/systemd/network/20-management{suffix}.network")
        expect(lines in " ".join(unit.split()), f"{lines}: {unit}")

    for network, units in UNITS:
        boot(machine, network=network)
        for suffix, lines in units.items():
            expect_unit(suffix, lines)
    machine.plug(operators=A, network="address = 10.0.0.2/32\ngateway = 192.0.2.1\nport = eth1\n")
    machine.setup()
    expect_unit("", "Address=10.0.0.2/32 [Route] Gateway=192.0.2.1 GatewayOnLink=yes")


def clones(machine):
    def start(uuid, instance, **drive):
        """Returns the host key."""
        machine.write("sys/class/dmi/id/product_uuid", uuid)
        boot(machine, meta=f"instance-id: {instance}", **drive)
        return machine.read("data/ssh/ssh_host_ed25519_key")

    for before, after, is_clone in ((("", ""), ("", 1), True), (("", 1), ("a", 1), True),
                                    (("a", ""), ("a", 1), False)):
        machine.do("rm", "-f", "/data/identity")
        expect((start(*before) != start(*after)) == is_clone, f"{before} and {after}")
    template = start("a", 1)
    machine.write("data/config/signers", "kept")
    machine.write("data/config/certificate", "private")
    expect(template and start("a", 1) == start("", 1) == start("a", "") == template, "no clone")
    expect(start("a", 9) == template, "a new instance-id alone makes no clone")
    keys = {template, start("b", 1)}
    for number in range(3):
        run("ip", "link", "set", f"eth{number}", "address", f"02:00:00:00:01:0{number}")
    keys.add(start("b", 2, user="", network=""))
    run("ip", "link", "set", "eth1", "address", MAC)
    expect(len(keys) == 3 and None not in keys, "each clone has its own host key")
    expect_stored(machine, "a clone whose drive is empty", hostname=None, network=None)
    expect(machine.read("data/config/signers") and not machine.read("data/config/certificate"),
           "a clone keeps the settings, but not the secrets")
    expect("reboot" not in machine.calls(), "an unencrypted clone needs no restart")
    key = start("b", 2)
    machine.write("var/lib/cairn/stream-0.wal", "")
    expect(start("c", 3) == key, "a machine with data is no template")
    machine.do("rm", "/var/lib/cairn/stream-0.wal", "/data/config/signers")
    machine.write("sys/class/tpm/tpm0/tpm_version_major", "2\n")
    expect(start("c", 3) is None and "reboot" in machine.calls(), "with a TPM, a clone restarts")
    machine.do("rm", "/run/cairn-setup/restarting")
    expect(start("d", 3) and "reboot" not in machine.calls(), "a failed renewal causes no loop")
    machine.plug(node_toml=NODE)
    key = start("d", 3)
    expect(machine.read("data/config/node.toml") and start("e", 4) == key, "a node may move")
    machine.unplug()
    machine.do("sh", "-c", "rm /data/config/node.toml /var/lib/cairn/*")
    expect(start("e", 4) == key, "a node that has moved is no clone once its data is unavailable")


def malformed(machine):
    for drive, error in REJECTED:
        text = boot(machine, **drive)
        expect(error in text and "fix:" in text and "secret" not in text, f"{error}: {text}")
        expect(text == machine.read("run/cairn-setup/report"), "the console shows the error")
        expect(not machine.names("data/config"), f"nothing is applied: {text}")
    expect("several NoCloud" in boot(machine, label="CIDATA"), "two drives are ambiguous")
    machine.unplug("cidata")
    expect_stored(machine, machine.setup()[1])


def later_boots(machine):
    boot(machine)
    expect_stored(machine, boot(machine, user="#cloud-config\n["))
    expect_stored(machine, boot(machine, user="", network=""))
    expect_stored(machine, boot(machine, USER.replace(A, B)), operators=B + "\n")
    expect(B.split()[1] in machine.read("run/cairn-setup/keys/cairn"), "the new key is authorized")
    machine.write("data/config/operators", C)
    expect_stored(machine, boot(machine, USER.replace("db1", "db2")), operators=C, hostname="db2\n")
    machine.do("rm", "/data/config/operators")
    expect_stored(machine, boot(machine), operators=None)


def configured_and_reset(machine):
    machine.plug(node_toml=NODE, operators=C)
    expect_stored(machine, boot(machine), operators=C)
    machine.unplug()
    socket.sethostname("localhost")
    text = boot(machine, network=VERSION1.replace("2.10", "2.11"))
    expect("Node node0" in text and socket.gethostname() == "db1", text)
    expect_stored(machine, text, operators=C)
    machine.do("/usr/lib/cairn/reset", "configuration")
    expect_stored(machine, "after a reset", **dict.fromkeys(USUAL))
    expect_stored(machine, boot(machine))


def test(build, _):
    make_ports()
    run("ip", "link", "set", "eth1", "address", MAC)
    for case in (formats, ignored_parts, networkd, malformed, later_boots, clones,
                 configured_and_reset):
        with tempfile.TemporaryDirectory() as directory:
            run("mount", "-t", "tmpfs", "tmpfs", directory)
            try:
                case(Machine(directory, build))
            finally:
                run("umount", "-R", "-l", directory)
        note(f"passed: {case.__name__}")


enter(sys.argv)
main(test)
