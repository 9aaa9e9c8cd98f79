#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""beside_cloud_init.py CLOUD_INIT_ROOT [DRIVES [FIRST_SEED]]: on generated NoCloud drives, the
appliance's keys, host name, addresses, DHCP and routes equal cloud-init's, or the console lists the
difference. CLOUD_INIT_ROOT is Debian's unpacked package. Needs root, to leave the network."""
import collections
import ipaddress
import re
import sys
import tempfile
from pathlib import Path

import yaml

sys.dont_write_bytecode = True
TESTS = Path(__file__).resolve().parents[1]
sys.path[1:1] = [str(TESTS), str(TESTS.parent / "mgmt/image/files/usr/lib/cairn"),
                 f"{sys.argv[1]}/usr/lib/python3/dist-packages"]
import cloud_init
from drive import management, read, values
from drives import PORTS, Drive
from harness.lab import Failed, expect, note
from machine import enter

MACHINE = [management.Port(name, mac, "virtio_net") for name, mac in PORTS.items()]


def route(to, via, metric):
    to = to if to != "default" else "::/0" if ":" in via else "0.0.0.0/0"
    return "route", str(ipaddress.ip_network(to)), via, int(metric or 0)


def wanted_facts(settings):
    facts = {("address", address) for address in settings.get("addresses", [])}
    facts |= {route("default", settings[name], 0) for name in ("gateway4", "gateway6")
              if name in settings}
    return facts | {route(entry["to"], entry["via"], entry.get("metric"))
                    for entry in settings.get("routes", [])}


def applied_facts(text):
    facts = {("address", address)
             for address in re.findall(r"(?:^address = |Address=)(.*/.*)", text, re.M)}
    routes = re.findall(r"Destination=(.*)\n.*Gateway=(.*)(?:\n.*Metric=(.*))?", text) or [
        ("default", via, 0) for via in re.findall("gateway = (.*)", text)]
    return facts | {route(*entry) for entry in routes}


def ignored_text(drive, console):
    """Returns the text of the entries of network-config that the console lists as ignored."""
    text = drive.files.get("network-config", b"").decode()
    listed = "".join(re.findall("Ignored in network-config: (.*)", console))
    places = set(re.findall(r"([\w-]+) \(line (\d+)", listed))

    def search(node, name, first):
        if (name, str(first.start_mark.line + 1)) in places:
            yield yaml.serialize(node)
        elif isinstance(node, yaml.MappingNode):
            for key, child in node.value:
                yield from search(child, key.value, key)
        elif isinstance(node, yaml.SequenceNode):
            for child in node.value:
                yield from search(child, name, child)

    root = yaml.compose(text)
    return " ".join(search(root, "", root)) if root else ""


def compare_keys(wanted, lines, console):
    applied = {re.search(r"AAAA\S+", line)[0]: line for line in lines}
    for key, options in wanted.items():
        if "command=" in options:
            expect(key not in applied and "its option command" in console, f"restricted: {key}")
            yield "a key with a forced command"
        else:
            expect(key in applied, f"the key {key} is missing")
            expect(("from=" in options) == ("from=" in applied[key]), f"the limits of {key}")
    if applied.keys() - wanted.keys():
        expect("cloud-init may replace them" in console, f"{applied.keys() - wanted.keys()}")
        yield "the keys of several parts"


def compare_network(drive, wanted, text, console):
    applied, ignored = applied_facts(text), ignored_text(drive, console)
    facts = {name: wanted_facts(settings) for name, settings in wanted.items()}
    every = set().union(*facts.values())
    # Some releases of cloud-init keep only the last gateway of an interface.
    for fact in applied - every:
        expect(fact[0] == "route" and fact[2].encode() in drive.files["network-config"] and
               any(other[:2] == fact[:2] for other in every), f"{fact} is not cloud-init's")
    for fact in every - applied:
        word = fact[2] if fact[0] == "route" else fact[1].partition("/")[0]
        expect(word in ignored, f"{fact} is neither applied nor listed")
        yield "a route" if fact[0] == "route" else "an address of another interface"
    owners = [name for name in facts if any(fact[0] == "address" for fact in facts[name] & applied)]
    has_addresses = any(fact[0] == "address" for fact in every)
    expect(len(owners) == has_addresses, f"the interfaces {owners} have addresses")
    for name in owners:
        expect(all(fact in applied for fact in facts[name] if fact[0] == "address"), "addresses")
        device = {"bond0": "bond = ", "vlan7": "vlan = 7", "br0": ""}.get(name, f"port = {name}")
        expect(device in text, f"the addresses are not on {name}")
        has_dhcp = bool(re.search("#networkd DHCP=(yes|ipv4)", text))
        expect(has_dhcp == bool(wanted[name].get("dhcp4")), f"DHCP on {name}")
    for name in PORTS.keys() & wanted.keys() - set(owners):
        if wanted[name].get("dhcp4") and re.search(f"^(port|bond) = .*{name}", text, re.M):
            expect(re.search("address = dhcp|untagged DHCP=(yes|ipv4)", text) or
                   "no DHCP below" in console, f"{name} has lost DHCP")


def compare(drive, directory):
    """Returns the kinds of difference that the console has listed."""
    for name, data in drive.files.items():
        Path(directory, name).write_bytes(data)
    report = values.Report()
    files = read.translate(Path(directory), MACHINE, report)
    console = "\n".join(report.lines())
    keys, name, interfaces = cloud_init.meaning(drive.files, directory)
    try:
        expect("secret" not in console, "the console shows a password")
        differences = {*compare_keys(keys, files.get("operators", []), console),
                       *compare_network(drive, interfaces, "\n".join(files.get("network", [])),
                                        console)}
        if files.get("hostname", [""]) != [name]:
            expect("needs local-hostname" in console, f"the host name is not {name}")
            differences.add("hostname in meta-data")
        return differences
    except Failed:
        note(f"cloud-init: {keys} {name} {interfaces}\nthe appliance: {files}\n{console}")
        raise


def main(count=2000, first=0):
    totals = collections.Counter()
    for seed in range(first, first + count):
        drive = Drive(seed)
        with tempfile.TemporaryDirectory() as directory:
            try:
                totals.update(compare(drive, directory) or ["none"])
            except Exception:
                for name, data in drive.files.items():
                    note(f"seed {seed}, {name}:\n{data.decode(errors='replace')}")
                raise
    note(f"passed: {count} drives. Listed differences: {dict(totals)}")


if __name__ == "__main__":
    enter(sys.argv)
    main(*map(int, sys.argv[2:]))
