# SPDX-License-Identifier: Apache-2.0
"""Translates the files of a drive into the appliance's files."""
import re
from pathlib import Path
from typing import Any

from . import interfaces, management, ssh_keys
from .user_data import BYTES_MAX, UserData, decode
from .values import Malformed, Place, Report, Value, parse


def load(directory: Path, name: str) -> str:
    """A missing file counts as empty."""
    try:
        with open(directory / name, "rb") as file:
            return decode(file.read(BYTES_MAX), Place(name, 0))
    except FileNotFoundError:
        return ""
    except OSError:
        raise Malformed(Place(name, 0), "the file cannot be read",
                        "create the drive again") from None


def last(documents: list[Value], name: str) -> Value:
    """A later document overrides an earlier one."""
    found = [document.get(name) for document in documents if document.get(name)]
    return found[-1] if found else Value(None, name, Place(""), 0)


def meta_data(directory: Path, report: Report) -> list[Value]:
    """Like cloud-init, the appliance uses the rest of a drive whose meta-data is invalid."""
    try:
        documents = parse(load(directory, "meta-data"), Place("meta-data"), report)
        for document in documents:
            document.entries()
        return documents
    except Malformed as error:
        report.documents.clear()
        report.remarks.append(f"{error}; the file is ignored")
        return []


def instance_id(meta: list[Value]) -> str:
    value = last(meta, "instance-id")
    value.is_used = bool(value.peek())
    return value.peek()


def template_variables(meta: list[Value]) -> dict[str, Any]:
    """Returns those of cloud-init's variables that the drive determines."""
    def plain(value: Value) -> Any:
        if value.is_mapping:
            entries = {child.name: plain(child) for child in value.children}
            return {name.replace("-", "_"): entry for name, entry in entries.items()} | entries
        return [plain(child) for child in value.children] if value.is_list else value.peek()

    data = {name: entry for document in meta for name, entry in plain(document).items()}
    v1 = {"instance_id": instance_id(meta) or "nocloud", "platform": "nocloud",
          "cloud_name": "unknown", "distro": "debian", "variant": "debian",
          "local_hostname": last(meta, "local-hostname").peek().partition(".")[0] or "localhost"}
    return {"v1": v1, "ds": {"meta_data": data, "meta-data": data}, **v1}


def host_name(user: list[Value], meta: list[Value], report: Report) -> list[str]:
    """The appliance uses no domain. Any source that is not chosen is reported as ignored."""
    for value in (last(user, "hostname"), last(user, "fqdn"), last(meta, "local-hostname"),
                  last(meta, "hostname")):
        name = value.peek().strip()
        if not name:
            continue
        if value.name == "local-hostname" and re.fullmatch(r"\d+(\.\d+){3}", name):
            name = "ip-" + name.replace(".", "-")
        if not re.match(r"[A-Za-z0-9][A-Za-z0-9_-]{0,62}(\.|$)", name):
            value.ignore(f'"{name}" is not a host name of up to 63 letters, digits and hyphens')
            continue
        if value.name == "hostname" and value.place.file == "meta-data":
            report.remark(value.place, "hostname is used, although cloud-init needs local-hostname")
        value.is_used = True
        return [name.partition(".")[0]]
    return []


def network(directory: Path, meta: list[Value], ports: list[management.Port],
            report: Report) -> list[str]:
    documents = parse(load(directory, "network-config"), Place("network-config"), report)
    if not documents and (old_format := last(meta, "network-interfaces")).peek():
        documents = [interfaces.from_ifupdown(old_format)]
        report.documents += documents
    known = [interface for document in documents for interface in interfaces.read(document)]
    return management.translate(known, ports, report)


def translate(directory: Path, ports: list[management.Port],
              report: Report) -> dict[str, list[str]]:
    """Returns the lines of each file that the drive sets. Raises Malformed."""
    if not (directory / "user-data").exists() and not (directory / "meta-data").exists():
        raise Malformed(Place("The drive", 0), "it has neither user-data nor meta-data",
                        "name the files exactly so")
    meta = meta_data(directory, report)
    user = list(UserData(template_variables(meta), report).documents(
        load(directory, "user-data"), Place("user-data")))
    keys = ssh_keys.of_user_data(user, report)
    keys += ssh_keys.of_meta_data(last(meta, "public-keys"), report)
    files = {"operators": list(dict.fromkeys(keys)), "hostname": host_name(user, meta, report),
             "network": network(directory, meta, ports, report)}
    for path in sorted(directory.iterdir()):
        is_known = path.name.lower() in ("user-data", "meta-data", "network-config")
        if not is_known and path.is_file() and path.stat().st_size > 0:
            report.remark(Place(path.name, 0), "the file is ignored")
    return {name: lines for name, lines in files.items() if lines}
