# SPDX-License-Identifier: Apache-2.0
"""Turns the SSH keys of a drive into the lines of the file "operators"."""
import re
import subprocess
from collections.abc import Iterator

from .values import Report, Value

NAMES = "ssh_authorized_keys", "ssh-authorized-keys"
OPTION = r'([\w-]+)(?:="(?:[^"\\]|\\.)*")?'
KEY = rf"(?:(?P<options>{OPTION}(?:,{OPTION})*)\s+)??(?P<key>(?:ssh|ecdsa|sk)-\S+\s+AAAA.*)"
# sshd enforces these limits. The script "keys" accepts the same forms.
LIMIT = r'(from|expiry-time)="[^"\\\s]*"|verify-required'
# An operator's key can run only cairnctl, which these options would neither prevent nor change.
HARMLESS = r"(no-)?(\w+-forwarding|pty|user-rc)|restrict|permit\w+|environment|tunnel"


def is_public_key(key: str) -> bool:
    return subprocess.run(["ssh-keygen", "-l", "-f", "-"], input=key + "\n", text=True,
                          capture_output=True, check=False).returncode == 0


def translate(line: str, value: Value, report: Report) -> Iterator[str]:
    """Dropping an option such as command= would give a key more rights than its owner has."""
    found = re.fullmatch(KEY, line.strip())
    if not found or not is_public_key(found["key"]):
        report.remark(value.place, "ignored, because it is not an SSH public key; copy the line of "
                      "a .pub file")
        return
    limits = []
    for option in re.finditer(OPTION, found["options"] or ""):
        if re.fullmatch(LIMIT, option[0]):
            limits.append(option[0])
        elif re.fullmatch(HARMLESS, option[1], re.I):
            report.remark(value.place, "the SSH key's options for shell sessions are ignored")
        else:
            report.remark(value.place, "the SSH key is ignored, because the appliance cannot "
                          f"enforce its option {option[1]}")
            return
    key = found["key"].replace("\t", " ")
    yield f"#limited {','.join(limits)} {key}" if limits else key


def read(value: Value, report: Report) -> Iterator[str]:
    """Reads a string with one key per line, or a list of such strings."""
    for entry in value.each():
        if entry.is_mapping or entry.is_list:
            entry.ignore("not a string; put the SSH key in quotes")
            continue
        for line in entry.text().split("\n"):
            if line.strip() and not line.lstrip().startswith("#"):
                yield from translate(line, entry, report)


def of_users(value: Value, report: Report) -> Iterator[str]:
    """cloud-init accepts users as a list, and as a mapping by name."""
    if value.is_list:
        for user in value.each():
            yield from of_users(user, report)
    elif value.is_mapping:
        for name, entry in value.entries().items():
            if name in NAMES:
                yield from read(entry, report)
            elif entry.is_mapping:
                yield from of_users(entry, report)


def of_user_data(documents: list[Value], report: Report) -> list[str]:
    """Unlike in cloud-init, the keys of all parts count."""
    lines: list[str] = []
    for document in documents:
        if lines and document.get(*NAMES, "user", "users"):
            report.remark(document.place, "the SSH keys of earlier parts stay valid, although "
                          "cloud-init may replace them")
        for name in NAMES:
            lines += read(document.get(name), report)
        for name in "user", "users":
            lines += of_users(document.get(name), report)
    return lines


def of_meta_data(value: Value, report: Report) -> Iterator[str]:
    if value.is_mapping or value.is_list:
        for entry in value.entries().values() if value.is_mapping else value.each():
            yield from of_meta_data(entry, report)
    else:
        yield from read(value, report)
