# SPDX-License-Identifier: Apache-2.0
"""Generates NoCloud drives from a seed. Each key, address and router occurs only once on a drive,
so a test can tell which input a result came from."""
import base64
import gzip
import itertools
import json
import random
from email.mime.application import MIMEApplication
from email.mime.multipart import MIMEMultipart
from email.mime.text import MIMEText

import yaml

PORTS = {f"eth{number}": f"52:54:00:00:00:1{number}" for number in range(3)}
OPTIONS = ["no-pty ", 'from="192.0.2.0/24,10.*",no-agent-forwarding ', 'command="backup now" ']
UNRELATED = {"runcmd": ["date", ["echo", "a: b"]], "package_upgrade": True, "password": "secret",
             "chpasswd": {"expire": False}, "write_files": [{"path": "/a", "content": "ü\n\n"}],
             "manage_etc_hosts": True, "ntp": {"servers": ["192.0.2.9"]}, "bootcmd": None}


class Drive:
    def __init__(self, seed):
        self.random, self.numbers = random.Random(seed), itertools.count(1)
        self.files = {"meta-data": self.meta_data(), "user-data": self.user_data()}
        if self.chance(0.9):
            config = self.choose(self.version1, self.version2)()
            self.files["network-config"] = self.dump(
                {"network": config} if self.chance(0.3) else config)
        self.files = {name: text if isinstance(text, bytes) else text.encode()
                      for name, text in self.files.items()}

    def chance(self, probability):
        return self.random.random() < probability

    def choose(self, *choices):
        return self.random.choice(choices)

    def some(self, make, most=2):
        return [make() for _ in range(self.random.randint(1, most))]

    def maybe(self, probability, **entries):
        """Keeps each entry with this probability. Two underscores in a name stand for a hyphen."""
        return {name.replace("__", "-"): value for name, value in entries.items()
                if self.chance(probability)}

    def dump(self, document):
        entries = list(document.items())
        self.random.shuffle(entries)
        if self.chance(0.1):
            return json.dumps(dict(entries), indent=self.choose(None, 0, 2)) + "\n"
        return yaml.safe_dump(
            dict(entries), sort_keys=False, allow_unicode=self.chance(0.5),
            default_flow_style=self.choose(False, False, None), indent=self.choose(2, 4),
            default_style=self.choose(None, None, None, '"'), width=self.choose(40, 80, 1000))

    # ---- keys and names ----

    def key(self):
        blob = b"\0\0\0\x0bssh-ed25519\0\0\0 " + self.random.randbytes(32)
        return f"ssh-ed25519 {base64.b64encode(blob).decode()}" + self.choose("", " a@b", " Zoë K")

    def user_key(self):
        return (self.choose(*OPTIONS) if self.chance(0.1) else "") + self.key() + self.choose(
            "", "", "\n")

    def name(self):
        return f"db{next(self.numbers)}" + self.choose("", "", ".example.org")

    def meta_data(self):
        keys = self.choose(self.key(), f"{self.key()}\n{self.key()}\n", self.some(self.key),
                           {"admin": self.key(), "others": self.some(self.key)})
        document = {"instance-id": "i-1"} | self.maybe(
            0.4, local__hostname=self.choose(self.name(), self.name(), "192.0.2.7"),
            public__keys=keys) | self.maybe(0.05, dsmode="local", hostname=self.name())
        if self.chance(0.1):
            document["network-interfaces"] = (
                "auto eth1\niface eth1 inet static\n  address 10.250.0.10\n"
                "  netmask 255.255.255.0\n  gateway 10.250.0.1\n")
        return self.dump(document)

    def cloud_config(self):
        def user():
            return {"name": f"user{next(self.numbers)}"} | self.maybe(
                0.7, ssh_authorized_keys=self.some(self.user_key), sudo="ALL=(ALL) ALL")

        document = self.maybe(0.7, ssh_authorized_keys=self.some(self.user_key, 3)) | self.maybe(
            0.3, hostname=self.name(), fqdn=self.name(), users=["default", *self.some(user)]
        ) | self.maybe(0.2, **UNRELATED) | self.maybe(0.1, user=user())
        text = self.dump(document) if document else ""
        if text[:1] != "{":
            text += self.choose(
                "", "", "", "", "runcmd: [a]\nruncmd: [b]\n", f"hostname: {self.name()}\n",
                f'ssh_authorized_keys: [\n  "{self.key()}"\n]\n',
                f'ssh_authorized_keys:\n  - "{self.key()}\n"\n',
                f"x: &x {{ssh_authorized_keys: [{self.key()}]}}\n<<: *x\n")
        return self.choose("#cloud-config\n", "#cloud-config\n---\n", "\n#cloud-config \n") + text

    def template(self):
        return "## template: jinja\n" + self.choose(
            self.cloud_config().lstrip().replace("{{", "{ {"),
            f"#cloud-config\n{{% if v1.instance_id == 'i-1' %}}\nssh_authorized_keys:\n"
            f"- {self.key()}\n{{% endif %}}\nhostname: x-{{{{ ds.meta_data.instance_id }}}}\n")

    def mime_part(self):
        charset = self.choose("utf-8", None)
        kind, text = self.choose(
            *[("cloud-config", self.cloud_config())] * 3, ("plain", self.cloud_config()),
            ("jinja2", self.template()), ("x-shellscript", "#!/bin/sh\ntrue\n"),
            ("cloud-boothook", "#cloud-boothook\ntrue\n"), ("x-unknown", "text: [\n"))
        # cloud-init loses a compressed part that is not ASCII.
        if self.chance(0.1) and kind in ("cloud-config", "x-shellscript") and text.isascii():
            return MIMEApplication(gzip.compress(text.encode(), mtime=0), "x-gzip")
        return MIMEText(text, kind, charset)

    def mime_archive(self):
        return MIMEMultipart(boundary="PART", _subparts=self.some(self.mime_part, 3)).as_string()

    def yaml_archive(self):
        def part():
            return self.choose({"type": "text/cloud-config", "content": self.cloud_config()},
                               {"content": "#!/bin/sh\ntrue\n"}, self.cloud_config())
        return "#cloud-config-archive\n" + yaml.safe_dump(self.some(part))

    def user_data(self):
        text = self.choose(*[self.cloud_config] * 5, self.template, self.mime_archive,
                           self.mime_archive, self.yaml_archive,
                           lambda: self.choose("", "#!/bin/sh\ntrue\n", "hostname: x\n"))()
        if self.chance(0.1):
            text = text.replace("\n", "\r\n")
        return gzip.compress(text.encode(), mtime=0) if self.chance(0.1) else text

    # ---- networks ----

    def subnet(self):
        """Returns an address, its prefix length and a router."""
        number = next(self.numbers)
        if self.chance(0.25):
            return f"fd00:{number}::10", 64, self.choose(f"fd00:{number}::1", f"fe80::{number}")
        return f"10.{number}.0.10", self.choose(16, 24, 24, 31, 32), f"10.{number}.0.11"

    def destination(self, router):
        number = next(self.numbers)
        return (f"fd01:{number}::", 48) if ":" in router else (f"172.16.{number}.0", 24)

    def layout(self):
        """Returns the kind, name and lower interfaces of each interface, from the bottom up."""
        ports = self.random.sample(list(PORTS), self.choose(1, 1, 2, 3))
        layout, top = [("physical", port, []) for port in ports], ports[0]
        if len(ports) > 1 and self.chance(0.4):
            layout.append(("bond", top := "bond0", ports[:2]))
        if self.chance(0.2):
            layout.append(("vlan", "vlan7", [top]))
        if self.chance(0.1):
            layout.append(("bridge", "br0", [layout[-1][1]]))
        members = [name for kind, _, lower in layout if kind != "vlan" for name in lower]
        return [(*entry, entry[1] not in members) for entry in layout]

    def bond_mode(self):
        return self.choose("active-backup", "802.3ad", "balance-xor")

    def subnet1(self):
        if self.chance(0.3):
            return {"type": self.choose("dhcp", "dhcp4", "dhcp6", "ipv6_slaac", "manual")}
        address, length, router = self.subnet()
        network, bits = self.destination(router)
        forms = [{"address": f"{address}/{length}"}, {"address": address, "prefix": length}]
        if length == 24:
            forms += [{"address": address}, {"address": address, "netmask": "255.255.255.0"}]
        route = self.choose({"network": network, "prefix": bits},
                            {"destination": f"{network}/{bits}"})
        return {"type": "static6" if ":" in address else "static"} | self.choose(*forms) | (
            self.maybe(0.6, gateway=router) | self.maybe(
                0.25, routes=[route | {"gateway": router} | self.maybe(0.4, metric=50)],
                dns_nameservers=["192.0.2.53"], dns_search=["example.org"]))

    def version1(self):
        config = []
        for kind, name, lower, has_addresses in self.layout():
            entry = {"type": kind, "name": name} | self.maybe(0.2, mtu=1400) | {
                "physical": self.maybe(0.7, mac_address=PORTS.get(name)),
                "bond": {"bond_interfaces": lower, "params": {"bond-mode": self.bond_mode()}},
                "vlan": {"vlan_link": "".join(lower), "vlan_id": 7},
                "bridge": {"bridge_interfaces": lower}}[kind]
            config.append(entry | ({"subnets": self.some(self.subnet1)} if has_addresses else {}))
        if self.chance(0.3):
            config.append({"type": "nameserver", "address": ["192.0.2.54"], "search": ["a.org"]})
        return {"version": 1, "config": config}

    def settings2(self):
        entry = self.maybe(0.3, dhcp4=self.chance(0.8), dhcp6=self.chance(0.5)) | self.maybe(
            0.2, mtu=1400, optional=True, dhcp4__overrides={"route-metric": 200},
            nameservers={"addresses": ["192.0.2.53"], "search": ["example.org"]})
        for address, length, router in self.some(self.subnet) if self.chance(0.7) else []:
            entry.setdefault("addresses", []).append(f"{address}/{length}")
            is_ipv6 = ":" in address
            for to in ["default", "::/0" if is_ipv6 else "0.0.0.0/0",
                       "{}/{}".format(*self.destination(router))]:
                if self.chance(0.25):
                    entry.setdefault("routes", []).append(
                        {"to": to, "via": router} | self.maybe(0.3, metric=50, on__link=True) |
                        self.maybe(0.1, table=100))
            if self.chance(0.2):
                entry["gateway6" if is_ipv6 else "gateway4"] = router
        return entry

    def version2(self):
        config = {"version": 2} | self.maybe(0.2, renderer="networkd")
        for kind, name, lower, has_addresses in self.layout():
            section, entry = {
                "physical": ("ethernets", self.choose(
                    {}, {"match": {"name": name}},
                    {"match": {"macaddress": PORTS.get(name)}, "set-name": name})),
                "bond": ("bonds", {"interfaces": lower, "parameters": {"mode": self.bond_mode()}}),
                "vlan": ("vlans", {"id": 7, "link": "".join(lower)}),
                "bridge": ("bridges", {"interfaces": lower})}[kind]
            config.setdefault(section, {})[name] = entry | (
                self.settings2() if has_addresses else {})
        return config
