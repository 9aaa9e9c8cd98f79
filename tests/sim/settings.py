#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""settings.py CAIRN_SIM: every field of worker_config, including those of nested structures,
varies between the simulator's seeds, or settings.txt explains why it does not."""
import re
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent


def structures():
    """The body of each structure in the core's headers, by name."""
    text = "".join(path.read_text() for layer in ("replication", "storage", "dataplane")
                   for path in (HERE.parents[1] / layer).rglob("*.h"))
    text = re.sub(r"/\*.*?\*/", "", text, flags=re.S)
    return dict(re.findall(r"^struct (\w+) \{(.*?)^\};", text, flags=re.S | re.M))


def fields(bodies, structure, prefix=""):
    for declaration in bodies[structure].split(";")[:-1]:
        declaration = re.sub(r"\(\*(\w+)\)\(.*\)", r"*\1", declaration, flags=re.S)
        nested = re.fullmatch(r"\s*struct (\w+) [^*]*", declaration)
        for name in re.findall(r"(\w+)(?:\[.*?\])*(?: : \d+)?(?:,|$)", declaration):
            if nested:
                yield from fields(bodies, nested[1], f"{prefix}{name}.")
            else:
                yield prefix + name


def drawn(program, profile):
    """The plan's fields that differ between seeds."""
    command = [program, "--plans", "--seeds", "200", "--profile", profile]
    text = subprocess.check_output(command, text=True).strip()
    plans = [dict(line.split()[1:] for line in plan.splitlines()) for plan in text.split("\n\n")]
    return {name.split("[")[0] for name in set().union(*plans)
            if len({plan.get(name) for plan in plans}) > 1}


def main():
    present = set(fields(structures(), "worker_config"))
    varied = drawn(sys.argv[1], "swarm") | drawn(sys.argv[1], "scripted")
    words = re.sub(r"#.*", "", (HERE / "settings.txt").read_text()).split()
    listed = dict(word.partition("=")[::2] for word in words)
    errors = [f"settings.txt lists {name}, which is drawn or does not exist" for name in listed
              if name not in present or "worker." + name in varied]
    for name in sorted(present):
        source = listed.get(name, "worker." + name)
        if source and source not in varied:
            errors.append(f"worker_config.{name} is the same in all seeds: draw it in "
                          "tests/sim/plan_settings.c, or give the reason in tests/sim/settings.txt")
    print(f"{len(present)} fields, {list(listed.values()).count('')} listed with a reason")
    sys.exit("\n".join(errors) or None)


main()
