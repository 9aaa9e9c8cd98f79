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
NODE = """[node]\nid = 0\ndata = "/var/lib/cairn"\n[cluster]\nid = "c0ffee"\n[net]
device = "af_packet:eth0"\naddress = "10.77.0.1/24"\n[storage]\nwal_bytes = "8MiB"\n"""
USUAL = {"operators": A + "\n", "hostname": "db1\n", "network": STATIC}
ACCEPTED = [
    ({}, {}),
    ({"network": VERSION2}, {}),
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
REJECTED = [
    ({"user": USER.replace("$5$secret", "a: secret")}, "not valid YAML: user-data:6:"),
    ({"user": USER.partition("\n")[2]}, "must be #cloud-config"),
    ({"user": "#cloud-config\n- a\n"}, 'user-data: expected "key: value"'),
    ({"user": USER.encode("utf-16")}, "not UTF-8"),
    ({"user": USER + "#" * (1 << 20)}, "too large"),
    ({"user": TERRAFORM[:-30]}, "truncated"),
    ({"user": USER.replace(A, A[:40])}, "SSH key 1 is not"),
    ({"user": USER.replace("db1", "db 1")}, '"db 1" is not a host name'),
    ({"meta": "local-hostname: a b", "user": ""}, '"a b" is not a host name'),
    ({"meta": "seedfrom: /elsewhere/"}, '"seedfrom" is not supported'),
    ({"meta": "network-interfaces: auto eth0"}, "move the interfaces"),
    ({"network": "version: 3"}, "the version is 3"),
    ({"network": "version: 2\nbridges: {br0: {}}"}, '"bridges" is not supported'),
    ({"network": "version: 2\nethernets: {ens3: {addresses: [10.0.0.2/8]}}"}, "eth0, eth1, eth2"),
    ({"network": VERSION1.replace(":0a", ":0b")}, "no port has the MAC address"),
    ({"network": VERSION1.replace("254.0", "0.255")}, '"255.255.0.255" is not a netmask'),
    ({"network": VERSION1.replace("2.1'", "9.1'")}, "outside the subnet"),
    ({"network": VERSION1.replace("2.3'", "2.300'")}, "not an IPv4 address"),
    ({"network": VERSION2.replace(", via: 192.0.2.1", "")}, "has no gateway"),
    ({"network": VERSION2.replace("/23", "")}, "prefix length is missing"),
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
    text = boot(machine, network=VERSION2)
    expect("drive: password 2001:db8::10/64 route:fe80::1\n" in text, text)
    expect(machine.read("run/cairn-setup/keys/root") == "", "no key gets a shell")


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
    expect_stored(machine, boot(machine, user="broken"))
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
    for case in formats, malformed, later_boots, configured_and_reset:
        with tempfile.TemporaryDirectory() as directory:
            run("mount", "-t", "tmpfs", "tmpfs", directory)
            try:
                case(Machine(directory, build))
            finally:
                run("umount", "-R", "-l", directory)
        note(f"passed: {case.__name__}")


enter(sys.argv)
main(test)
