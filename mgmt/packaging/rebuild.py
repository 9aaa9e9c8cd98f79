#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Usage: rebuild.py plan | changes OLD_DIR NEW_DIR | source TAG

Decides about the weekly rebuilds, whose tags are rebuild-VERSION-TIME. "plan" and "source" read
the output of `gh release list --json tagName,isDraft,isPrerelease`, and print a step's outputs.

plan     Name the release to rebuild, the build to compare with, and the new time and tag.
changes  Print the differences between two sets of bills of materials, as a Markdown list.
source   Name the release that TAG was built from. Fail for a rebuild that has been superseded."""
import json
import re
import sys
import time
from pathlib import Path
from typing import Any


def find_latest(releases: list[dict[str, Any]]) -> str:
    tags = [item["tagName"] for item in releases if not item["isDraft"] and
            not item["isPrerelease"] and re.fullmatch(r"v\d+\.\d+\.\d+", item["tagName"])]
    return max(tags, key=lambda tag: [int(part) for part in tag[1:].split(".")], default="")


def find_last_build(releases: list[dict[str, Any]]) -> str:
    latest = find_latest(releases)
    return max((item["tagName"] for item in releases
                if item["tagName"].startswith(f"rebuild-{latest[1:]}-")), default=latest)


def plan(releases: list[dict[str, Any]]) -> None:
    """A draft counts as the last build, so that the same changes are not drafted twice."""
    if latest := find_latest(releases):
        now = int(time.time())
        print(f"release={latest}\nprevious={find_last_build(releases)}\nepoch={now}\n"
              f"tag=rebuild-{latest[1:]}-{time.strftime('%Y%m%d%H%M%S', time.gmtime(now))}")


def source(releases: list[dict[str, Any]], tag: str) -> None:
    if tag.startswith("rebuild-"):
        last = find_last_build([item for item in releases if not item["isDraft"]])
        if tag != last:
            sys.exit(f"{tag} is superseded by {last}. Delete it.")
        tag = find_latest(releases)
    print(f"release={tag}")


def read_contents(directory: str) -> set[tuple[str, str, str]]:
    """Return (package, version, artifact), without Cairn, whose version changes in each build."""
    contents = {(item["name"], item["version"], re.sub(r".\d{14}", "", path.name))
                for path in Path(directory).glob("*.cdx.json")
                for item in json.loads(path.read_text())["components"]
                if item.get("purl", "").startswith("pkg:deb/debian/")}
    if not contents:
        sys.exit(f"{directory} has no bill of materials (*.cdx.json) that lists a Debian package.")
    return contents


def changes(old_directory: str, new_directory: str) -> None:
    old, new = read_contents(old_directory), read_contents(new_directory)
    for name in sorted({item[0] for item in old ^ new}):
        before, after = (", ".join(sorted({f"`{item[1]}`" for item in side if item[0] == name}))
                         for side in (old - new, new - old))
        print(f"- {name}: {before or 'absent'} to {after or 'absent'}")


match sys.argv[1:]:
    case ["plan"]:
        plan(json.load(sys.stdin))
    case ["source", published]:
        source(json.load(sys.stdin), published)
    case ["changes", first, second]:
        changes(first, second)
    case _:
        sys.exit(__doc__)
