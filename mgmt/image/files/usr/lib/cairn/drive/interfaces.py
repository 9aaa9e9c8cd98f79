# SPDX-License-Identifier: Apache-2.0
"""Reads the three formats of a network configuration into one list of interfaces."""
import ipaddress
import json
import re
from dataclasses import dataclass, field

from .values import Malformed, Value, compose

IP = ipaddress.IPv4Address | ipaddress.IPv6Address
Address = ipaddress.IPv4Interface | ipaddress.IPv6Interface
Network = ipaddress.IPv4Network | ipaddress.IPv6Network
KINDS = {"ethernets": "physical", "bonds": "bond", "vlans": "vlan", "bridges": "bridge"}
DHCP = {"dhcp": 4, "dhcp4": 4, "dhcp6": 6, "ipv6_dhcpv6-stateful": 6, "ipv6_dhcpv6-stateless": 6}


@dataclass
class Route:
    source: Value
    to: Network
    via: IP | None
    metric: str = ""
    is_on_link: bool = False
    is_special: bool = False  # of another table or type
    is_global: bool = False  # it names no interface


@dataclass
class Interface:
    source: Value
    name: str
    kind: str  # a value of KINDS
    match: dict[str, Value]  # macaddress, name and driver
    members: list[Value]  # the interfaces below it
    option: Value  # a VLAN's ID, or a bond's mode
    addresses: list[tuple[Address, Value]] = field(default_factory=list)
    dhcp: list[tuple[int, Value]] = field(default_factory=list)  # by IP version
    routes: list[Route] = field(default_factory=list)
    name_servers: list[Value] = field(default_factory=list)
    bad_address: Malformed | None = None
    bad_gateway: Malformed | None = None

    def add_address(self, value: Value, text: str, mask: Value | None = None) -> None:
        try:
            address = with_prefix(value, text, mask)
            if not is_host(address.ip) or address.network.prefixlen < 8:
                raise Malformed(value.place, f"{address} is not the address of a host")
            self.addresses.append((address, value))
        except Malformed as error:
            value.ignore(error.reason)
            self.bad_address = self.bad_address or error

    def add_gateway(self, value: Value) -> None:
        try:
            if value and (via := router(value)):
                self.routes.append(Route(value, everywhere(via.version), via))
        except Malformed as error:
            value.ignore(error.reason)
            self.bad_gateway = error

    def add_route(self, value: Value, is_global: bool = False) -> None:
        try:
            self.routes.append(read_route(value, is_global))
        except Malformed as error:
            value.ignore(error.reason)
            if value.is_mapping and value.get("to").peek() in ("default", "0.0.0.0/0"):
                self.bad_gateway = error


def is_host(address: IP) -> bool:
    if address.version == 4:
        return 1 <= address.packed[0] <= 223
    return not str(address).startswith(("::", "ff")) and "%" not in str(address)


def everywhere(version: int) -> Network:
    return ipaddress.ip_network("0.0.0.0/0" if version == 4 else "::/0")


def parse_ip(value: Value, text: str) -> IP:
    try:
        return ipaddress.ip_address(text.strip())
    except ValueError:
        raise Malformed(value.place, f'"{text}" is not an IP address') from None


def router(value: Value) -> IP | None:
    """Returns None for a route that needs no router."""
    address = parse_ip(value, value.text()) if value.text() else None
    if address is None or address.is_unspecified:
        return None
    if not is_host(address):
        raise Malformed(value.place, f"{address} is not the address of a router")
    return address


def with_prefix(value: Value, text: str, mask: Value | None) -> Address:
    """The defaults are cloud-init's."""
    text, _, prefix = text.partition("/")
    address = parse_ip(value, text)
    if mask and not prefix:
        value, prefix = mask, mask.text()
    length = prefix or ("0" if address.is_unspecified else "24" if address.version == 4 else "64")
    try:
        if ":" in length:
            length = str(int(ipaddress.IPv6Address(length)).bit_count())
        return ipaddress.ip_interface(f"{address}/{length}")
    except ValueError:
        raise Malformed(value.place, f'"{prefix}" is not a netmask or prefix length') from None


def read_route(value: Value, is_global: bool) -> Route:
    to, via = value.get("to", "destination", "network"), router(value.get("via", "gateway"))
    if to.text() == "default":
        network = everywhere(via.version if via else 4)
    elif to.name == "to" and "/" not in to.text() and not parse_ip(to, to.text()).is_unspecified:
        network = ipaddress.ip_network(parse_ip(to, to.text()))
    else:
        network = with_prefix(to, to.text(), value.get("prefix", "netmask")).network
    if via and via.version != network.version:
        raise Malformed(value.place, f"{via} cannot be the router for {network}")
    metric, kind, scope = value.get("metric"), value.get("type"), value.get("scope")
    kind.is_used = kind.peek() in ("unicast", "route")
    scope.is_used = scope.peek() == ("global" if via else "link")
    value.get("on-link").is_used = True
    return Route(value, network, via,
                 metric.text() if re.fullmatch("[0-9]{1,9}", metric.peek()) else "",
                 value.get("on-link").is_true(),
                 bool(value.get("table") or (kind and not kind.is_used)), is_global)


def add_subnet(interface: Interface, subnet: Value) -> None:
    kind = subnet.get("type")
    if kind.peek() in DHCP:
        interface.dhcp.append((DHCP[kind.text()], kind))
    elif kind.peek() in ("ipv6_slaac", "manual"):
        kind.is_used = True  # every port accepts router advertisements
    elif address := subnet.get("address", "ip_address"):
        kind.is_used = address.is_used = True
        interface.add_address(address, address.peek(), subnet.get("prefix", "netmask"))
    interface.add_gateway(subnet.get("gateway"))
    for route in subnet.get("routes").each():
        interface.add_route(route)
    interface.name_servers += subnet.get("dns_nameservers").each()


def version1(config: Value) -> list[Interface]:
    if "config" not in config.entries():
        raise Malformed(config.place, '"config" is missing')
    entries, interfaces = config.get("config").each(), []
    for entry in entries:
        kind = entry.get("type").text()
        if kind not in KINDS.values():
            if kind not in ("nameserver", "route"):
                entry.ignore(f"type {kind}")
            continue
        option = entry.get("params").get("bond-mode", "bond_mode") if kind == "bond" else None
        interface = Interface(
            entry, entry.get("name").text(), kind,
            {"macaddress": entry.get("mac_address")} if kind == "physical" else {},
            entry.get("vlan_link", "bond_interfaces", "bridge_interfaces").each(),
            option or entry.get("vlan_id"))
        for subnet in entry.get("subnets").each():
            add_subnet(interface, subnet)
        for other in entries:
            if other.get("type").peek() == "route":
                interface.add_route(other, is_global=True)
            elif other.get("type").peek() == "nameserver":
                interface.name_servers += other.get("address").each()
        interfaces.append(interface)
    return interfaces


def device2(entry: Value, kind: str) -> Interface:
    match = {name: entry.get("match").get(name) for name in ("macaddress", "name", "driver")}
    interface = Interface(entry, entry.name, kind, match, entry.get("link", "interfaces").each(),
                          entry.get("parameters").get("mode") if kind == "bond" else
                          entry.get("id"))
    for address in entry.get("addresses").each():
        if address.is_mapping:  # an address with options
            for text, options in address.entries().items():
                options.is_entered = True
                interface.add_address(address, text)
        else:
            address.is_used = True
            interface.add_address(address, address.peek())
    for version in 4, 6:
        interface.add_gateway(entry.get(f"gateway{version}"))
        switch = entry.get(f"dhcp{version}")
        switch.is_used = True
        if switch.is_true():
            interface.dhcp.append((version, switch))
    for route in entry.get("routes").each():
        interface.add_route(route)
    if entry.get("nameservers").is_mapping:
        interface.name_servers += entry.get("nameservers").get("addresses").each()
    return interface


def version2(config: Value) -> list[Interface]:
    return [device2(entry, KINDS[section.name])
            for section in config.entries().values() if section.name in KINDS
            for entry in section.entries().values() if entry.name != "renderer"]


def read(document: Value) -> list[Interface]:
    if "network" in document.entries():
        document = document.entries()["network"]
        document.is_entered = True
    if not document.entries():
        return []
    if document.get("config").peek() == "disabled":
        document.get("config").is_used = True
        return []
    version = document.get("version")
    if version.text() not in ("1", "2"):
        raise Malformed(version.place, f"the version is {version.text() or 'missing'}",
                        'write "version: 1" or "version: 2"')
    return version1(document) if version.text() == "1" else version2(document)


def from_ifupdown(value: Value) -> Value:
    """Rewrites meta-data's network-interfaces, which is in the format of /etc/network/interfaces,
    as a document of version 1. Each stanza stays on its line of the file."""
    stanzas: list[tuple[int, dict[str, str]]] = []
    for number, line in enumerate(value.text().split("\n")):
        word, *rest = line.partition("#")[0].split() or [""]
        if word == "iface" and len(rest) == 3:
            kind = "dhcp6" if rest[1:] == ["inet6", "dhcp"] else rest[2]
            stanzas.append((number, {"name": rest[0].partition(":")[0], "type": kind}))
        elif stanzas and word not in ("", "auto", "allow-hotplug"):
            stanzas[-1][1][word.replace("dns-", "dns_")] = " ".join(rest)
    devices: dict[str, list[tuple[int, dict[str, str]]]] = {}
    for number, stanza in stanzas:
        devices.setdefault(stanza.pop("name"), []).append((number, stanza))
    devices.pop("lo", None)
    text = "{version: 1, config: ["
    for name, subnets in devices.items():
        macs = [subnet.pop("hwaddress", "").rpartition(" ")[2] for _, subnet in subnets]
        for index, (number, subnet) in enumerate(subnets):
            text += "\n" * (number - text.count("\n"))
            if index == 0:
                text += f"{{type: physical, name: {json.dumps(name)}, "
                text += f'mac_address: {json.dumps(max(macs))}, subnets: ['
            text += json.dumps(subnet) + ", "
        text += "]}, "
    return Value(compose(text + "]}")[0], value.name, value.place.after(1), 0)
