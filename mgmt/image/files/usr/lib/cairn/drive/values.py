# SPDX-License-Identifier: Apache-2.0
"""YAML values that know their file and line, and whether they were used. Whatever the reader does
not use is therefore reported as ignored, at any depth."""
from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property

import yaml

NULL, MERGE = "tag:yaml.org,2002:null", "tag:yaml.org,2002:merge"
DEPTH_MAX = 32  # an alias can refer to its own parent


@dataclass(frozen=True)
class Place:
    file: str
    line: int = 1  # 0 if unknown

    def after(self, lines: int) -> Place:
        return replace(self, line=self.line + lines) if self.line else self

    def __str__(self) -> str:
        return f"{self.file}:{self.line}" if self.line else self.file


class Malformed(Exception):
    def __init__(self, place: Place, reason: str, fix: str = "correct the file on the drive"):
        super().__init__(f"{place}: {reason}")
        self.reason, self.fix = reason, fix


class Value:
    """A scalar keeps its spelling, so that a MAC address or a host name never becomes a number.
    An absent value behaves like null, and both are false."""

    def __init__(self, node: yaml.Node | None, name: str, start: Place, line: int, depth: int = 0):
        self.node, self.name, self.start, self.depth = node, name, start, depth
        self.place = start.after(line)
        self.is_used = self.is_entered = False
        self.reason: str | None = None  # set by ignore()

    def __bool__(self) -> bool:
        return self.node is not None and self.node.tag != NULL

    @property
    def is_mapping(self) -> bool:
        return isinstance(self.node, yaml.MappingNode)

    @property
    def is_list(self) -> bool:
        return isinstance(self.node, yaml.SequenceNode)

    def child(self, node: yaml.Node, name: str, first: yaml.Node) -> Value:
        return Value(node, name, self.start, first.start_mark.line, self.depth + 1)

    @cached_property
    def children(self) -> list[Value]:
        """Created on demand, so the aliases of an ignored part are never expanded."""
        if self.depth > DEPTH_MAX:
            raise Malformed(self.place, "the values are nested too deeply")
        if isinstance(self.node, yaml.SequenceNode):
            return [self.child(node, self.name, node) for node in self.node.value]
        if not isinstance(self.node, yaml.MappingNode):
            return []
        own: dict[str, Value] = {}
        merged: dict[str, Value] = {}
        repeated = []
        for key, node in self.node.value:
            value = self.child(node, key.value if isinstance(key.value, str) else "?", key)
            if key.tag == MERGE:
                for source in reversed(value.each()):
                    merged.update(source.entries())
                continue
            if value.name in own:
                repeated.append(own[value.name])
                repeated[-1].ignore("it is set again")
            own[value.name] = value
        return repeated + list((merged | own).values())

    def entries(self) -> dict[str, Value]:
        """If a key is repeated, the last one counts."""
        if self and not self.is_mapping:
            raise Malformed(self.place, f'{self.name} must consist of "key: value" pairs')
        self.is_entered = True
        return {value.name: value for value in self.children}

    def get(self, *names: str) -> Value:
        """Returns the first of these entries that is set."""
        entries = self.entries()
        absent = Value(None, names[0], self.place, 0)
        return next((entries[name] for name in names if entries.get(name)), absent)

    def each(self) -> list[Value]:
        """Returns the elements of a list. A single value counts as a list of one."""
        if self and not self.is_list:
            return [self]
        self.is_entered = True
        return [value for value in self.children if value]

    def peek(self) -> str:
        """Returns the text of a scalar, or else "", without using the value."""
        return str(self.node.value) if self and isinstance(self.node, yaml.ScalarNode) else ""

    def text(self) -> str:
        if self.is_mapping or self.is_list:
            raise Malformed(self.place, f"{self.name} must be a single value", "put it in quotes")
        self.is_used = True
        return self.peek()

    def is_true(self) -> bool:
        return self.peek().lower() in ("true", "yes", "on", "y", "1")

    def ignore(self, reason: str = "") -> None:
        self.reason = reason

    def ignored(self) -> Iterator[Value]:
        """Yields the outermost values that had no effect."""
        if self.reason is not None or not (self.is_used or self.is_entered):
            yield self
        elif not self.is_used:
            for value in self.children:
                yield from value.ignored()


class Report:
    """Collects what the console must show about a drive. It names settings, but quotes no values
    other than addresses and host names, because a value may be a password."""

    def __init__(self) -> None:
        self.documents: list[Value] = []
        self.remarks: list[str] = []

    def remark(self, place: Place, text: str) -> None:
        self.remarks.append(f"{place}: {text}")

    def lines(self) -> list[str]:
        files: dict[str, list[str]] = {}
        for document in self.documents:
            for value in sorted(document.ignored(), key=lambda value: value.place.line):
                line = f"line {value.place.line}" if value.place.line else ""
                details = ": ".join(filter(None, (line, value.reason)))
                files.setdefault(value.place.file, []).append(
                    f"{value.name} ({details})" if details else value.name)
        return [f"Ignored in {file}: {', '.join(dict.fromkeys(names))}"
                for file, names in files.items()] + list(dict.fromkeys(self.remarks))


def compose(text: str) -> list[yaml.Node]:
    return list(yaml.compose_all(text, yaml.SafeLoader))  # type: ignore[no-untyped-call]


def syntax_error(error: Exception, text: str, start: Place) -> Malformed:
    line, problem = 0, "it is nested too deeply"
    if isinstance(error, yaml.MarkedYAMLError) and error.problem_mark:
        line = error.problem_mark.line
        problem = re.sub(r"(alias|handle) .*", r"\1", str(error.problem))  # it may be a password
    elif isinstance(error, yaml.reader.ReaderError):
        line, problem = text.count("\n", 0, error.position), "found a control character"
    return Malformed(start.after(line), f"not valid YAML: {problem}")


def parse(text: str, start: Place, report: Report) -> list[Value]:
    """Returns the documents that are not empty. PyYAML is cloud-init's parser. Existing drives
    also have some forms that only libfyaml accepts, such as a tab after a colon."""
    try:
        nodes = compose(text)
    except (yaml.YAMLError, RecursionError) as first:
        error = syntax_error(first, text, start)
        converted = subprocess.run(["fy-tool", "--resolve", "--mode", "json", "-"], input=text,
                                   capture_output=True, text=True, check=False)
        try:
            nodes = compose(converted.stdout) if converted.returncode == 0 else []
        except (yaml.YAMLError, RecursionError):
            nodes = []
        if not nodes:
            raise error from None
        report.remarks.append(f"{error}; accepted, although cloud-init would reject it")
        start = Place(start.file, 0)
    documents = [Value(node, "the file", start, node.start_mark.line) for node in nodes
                 if node.tag != NULL and node.value != ""]
    report.documents += documents
    return documents
