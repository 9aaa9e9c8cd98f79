# SPDX-License-Identifier: Apache-2.0
"""Chooses the management interface, and writes the lines of the file "network" for it.

Other ports get no static addresses, because "cluster create" picks the data port among the ports
that the machine does not use. Lines that start with #networkd go into the interface's
systemd-networkd file. An old image reads them as comments, and keeps the first address."""
from dataclasses import dataclass
from fnmatch import fnmatchcase

from .interfaces import Address, Interface, Route, is_host, parse_ip
from .values import Malformed, Report, Value

BOND_MODES = {"": "", "active-backup": "active-backup", "1": "active-backup", "802.3ad": "lacp",
              "4": "lacp", "lacp": "lacp"}
OTHER_BOND_MODES = "balance-rr", "balance-xor", "broadcast", "balance-tlb", "balance-alb"
ONLY_ONE = "only the management interface is configured"


@dataclass(frozen=True)
class Port:
    name: str
    mac: str
    driver: str


class Unusable(Exception):
    """The machine cannot provide an interface. The next best one is used instead."""


def find_port(interface: Interface, ports: list[Port], report: Report) -> str:
    """A drive often has another distribution's name for a port, which is unambiguous if there is
    only one."""
    match = {name: value.peek() for name, value in interface.match.items() if value.peek()}
    if "macaddress" in match:
        used = ["macaddress"]
        found = [port for port in ports if port.mac == match["macaddress"].lower()]
        wanted = f"the MAC address {match['macaddress']}"
    else:
        used, name = list(match), match.get("name", interface.name)
        found = [port for port in ports if len(ports) == 1 or fnmatchcase(port.name, name)]
        if "driver" in match and len(found) != 1:
            found = [port for port in (found if "name" in match else ports)
                     if fnmatchcase(port.driver, match["driver"])]
        wanted = f"the name {name}"
    if not found:
        raise Unusable(f"none of the ports {', '.join(port.name for port in ports)} has {wanted}")
    if len(found) > 1:
        report.remark(interface.source.place, f"several ports match; only {found[0].name} is used")
    for name in used:
        interface.match[name].is_used = True
    return found[0].name


class Stack:
    """An interface with those below it, as far as the appliance builds them: a VLAN on a bond on
    ports. The settings of a bridge go to its first member."""

    def __init__(self, top: Interface, known: list[Interface], ports: list[Port], report: Report):
        self.known, self.ports, self.report = known, ports, report
        self.layers: list[Interface] = []
        self.lines: list[str] = []
        self.untagged: Interface | None = None
        self.add(top)

    def below(self, name: Value) -> Interface:
        for interface in self.known:
            if interface.name == name.text() and all(interface is not own for own in self.layers):
                return interface
        return Interface(name, name.text(), "physical", {}, [], name)

    def port(self, interface: Interface) -> str:
        if interface.kind != "physical":
            raise Unusable(f"the {interface.kind} {interface.name} cannot be a member of a bond")
        self.layers.append(interface)
        return find_port(interface, self.ports, self.report)

    def add(self, interface: Interface) -> None:
        if interface.kind == "physical":
            self.lines.append(f"port = {self.port(interface)}")
            return
        self.layers.append(interface)
        if not interface.members:
            raise Unusable(f"the {interface.kind} {interface.name} has no port")
        if interface.kind == "bond" and len(interface.members) > 1:
            self.add_bond(interface)
            return
        lower = self.below(interface.members[0])
        if interface.kind == "vlan":
            self.add_vlan(interface.option)
            self.untagged = lower
        else:
            self.report.remark(interface.source.place, f"the {interface.kind} is not created; "
                               f"{lower.name} gets its settings")
        self.add(lower)

    def add_vlan(self, number: Value) -> None:
        if self.untagged:
            raise Unusable("a VLAN within a VLAN is not supported")
        text = number.text()
        if not (text.isdecimal() and 1 <= int(text) <= 4094):
            raise Unusable(f'"{text}" is not a VLAN ID from 1 to 4094')
        self.lines.append(f"vlan = {int(text)}")

    def add_bond(self, bond: Interface) -> None:
        ports = dict.fromkeys(self.port(self.below(name)) for name in bond.members)
        if len(ports) < 2:
            raise Unusable(f"the members of {bond.name} are all the same port")
        self.lines.append(f"bond = {' '.join(ports)}")
        mode = bond.option.text()
        if mode in OTHER_BOND_MODES:
            self.lines.append(f"#networkd-bond Mode={mode}")
        elif mode not in BOND_MODES:
            bond.option.ignore("active-backup is used")
        elif mode:
            self.lines.append(f"bond_mode = {BOND_MODES[mode]}")


def gateway_of(interface: Interface, address: Address) -> Route | None:
    return next((route for route in interface.routes if route.via and route.to.prefixlen == 0 and
                 route.to.version == address.version), None)


def best_address(interface: Interface) -> Address | None:
    addresses = sorted((address for address, _ in interface.addresses),
                       key=lambda address: (not gateway_of(interface, address), address.version))
    return addresses[0] if addresses else None


def rank(interface: Interface) -> tuple[bool, ...]:
    """Prefers a static address, then a gateway, IPv4, and the top of a stack."""
    address = best_address(interface)
    has_gateway = address is not None and gateway_of(interface, address) is not None
    is_idle_bridge = interface.kind == "bridge" and not interface.dhcp
    return (address is None, not has_gateway, address is not None and address.version == 6,
            is_idle_bridge, interface.kind != "bridge", interface.kind != "vlan",
            interface.kind != "bond")


def dhcp_lines(interface: Interface, prefix: str) -> list[str]:
    versions = {version for version, _ in interface.dhcp}
    if not versions:
        return []
    setting = "yes" if len(versions) == 2 else f"ipv{min(versions)}"
    return [f"{prefix} {line}" for line in (f"DHCP={setting}", "[DHCPv4]", "ClientIdentifier=mac")]


def is_nearby(interface: Interface, route: Route) -> bool:
    """Returns true if the router is in one of the interface's subnets."""
    return route.via is not None and (
        (route.via.version == 6 and route.via.is_link_local) or
        any(route.via in address.network for address, _ in interface.addresses))


def route_lines(interface: Interface, gateway: Route | None) -> list[str]:
    """These lines take precedence over the line "gateway"."""
    routes = []
    for route in interface.routes:
        is_elsewhere = route.is_global and not is_nearby(interface, route)
        if route is gateway or not (route.is_special or is_elsewhere):
            routes.append(route)
        else:
            route.source.ignore()
    lines = []
    for route in routes:
        lines += ["[Route]", f"Destination={route.to}"]
        lines += [f"Gateway={route.via}"] if route.via else ["Scope=link"]
        lines += [f"Metric={route.metric}"] if route.metric else []
        if route.via and (route.is_on_link or not is_nearby(interface, route)):
            lines.append("GatewayOnLink=yes")
    return [f"#networkd {line}" for line in lines]


def name_servers(interface: Interface) -> list[str]:
    """Proxmox passes on the name servers of its host, even those that only the host can reach."""
    servers = []
    for value in interface.name_servers:
        value.is_used = True
        for text in value.peek().replace(",", " ").split() or [""]:
            try:
                address = parse_ip(value, text)
                if address.is_loopback or not is_host(address):
                    raise Malformed(value.place, f"{text} is not reachable")
                servers.append(str(address))
            except Malformed as error:
                value.ignore(error.reason)
    return [f"dns = {' '.join(servers)}"] if servers else []


def settings(interface: Interface, device: list[str]) -> list[str]:
    first = best_address(interface)
    gateway = gateway_of(interface, first) if first else None
    if first and not gateway and interface.bad_gateway:
        raise interface.bad_gateway
    lines = [f"address = {first or 'dhcp'}"]
    via = gateway.via if gateway else None
    if first and via and (first.version == 6 or via in first.network):
        lines.append(f"gateway = {via}")
    lines += name_servers(interface) + device
    lines += [f"#networkd Address={address}" for address, _ in interface.addresses
              if address != first]
    lines += dhcp_lines(interface, "#networkd") if first else []
    routes = route_lines(interface, gateway)
    # Three lines describe one route without options, for which "gateway" is enough.
    return lines if len(routes) == 3 and f"gateway = {via}" in lines else lines + routes


def leave_out(interface: Interface, chosen: Interface | None, reason: str) -> None:
    """Marks the addresses, routes and name servers of another interface as ignored."""
    shared = [route.source for route in chosen.routes] + chosen.name_servers if chosen else []
    for address, value in interface.addresses:
        value.ignore(f"{address}; {reason}")
    for value in [route.source for route in interface.routes] + interface.name_servers:
        if value not in shared:
            value.ignore()


def report_others(known: list[Interface], chosen: Interface | None, stack: Stack | None,
                  reasons: dict[int, str], report: Report) -> None:
    for interface in known:
        reason = reasons.get(id(interface), ONLY_ONE)
        is_layer = stack is not None and any(interface is layer for layer in stack.layers)
        if interface is not chosen:
            leave_out(interface, chosen, reason)
        if not is_layer and interface.kind != "physical":
            addresses = [f"{address}; " for address, _ in interface.addresses]
            interface.source.ignore("".join(addresses) + reason)
            continue
        is_member = is_layer and interface is not chosen
        if is_member and stack and interface is not stack.untagged:
            for _, value in interface.dhcp:
                value.ignore("no DHCP below the management interface")
        has_default_dhcp = not is_member and not (interface is chosen and interface.addresses)
        if has_default_dhcp and all(version != 4 for version, _ in interface.dhcp):
            report.remark(interface.source.place, f"{interface.name} uses DHCP")
        if not is_layer:  # every other port uses DHCP, whichever one this is
            for value in interface.match.values():
                value.is_used = True


def translate(known: list[Interface], ports: list[Port], report: Report) -> list[str]:
    if not any(interface.addresses for interface in known):
        for interface in known:
            if interface.bad_address:
                raise interface.bad_address
    chosen, stack, lines, reasons = None, None, [], {}
    for interface in sorted(known, key=rank):
        has_routes = any(not route.is_global for route in interface.routes)
        try:
            if interface.addresses or has_routes or interface.kind != "physical":
                stack = Stack(interface, known, ports, report)
        except Unusable as reason:
            reasons[id(interface)] = str(reason)
            continue
        if not stack:  # these settings apply to every port
            for route in interface.routes:
                route.source.ignore()
            interface.routes = []
        chosen, lines = interface, settings(interface, stack.lines if stack else [])
        if stack and stack.untagged:
            lines += dhcp_lines(stack.untagged, "#networkd-untagged")
        break
    report_others(known, chosen, stack, reasons, report)
    return lines
