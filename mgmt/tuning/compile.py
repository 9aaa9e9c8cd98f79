#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compile a worker's libraries again, into one object that replaces their members at link time.

Run this in the build directory. Each source keeps its flags from compile_commands.json. The
libraries themselves stay ordinary ones, because other programs link them with --wrap."""
import argparse
import json
import os
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

# Both stages must give an object the same name, because GCC finds its profile by that name.
OBJECTS = Path("tuning-objects")
# Only branch counts are used. Profiles of values would include addresses, which vary.
PROFILE_USE = ["-fprofile-use", "-fprofile-partial-training", "-fno-profile-values", "-fno-vpt",
               "--param=max-inline-insns-auto=200"]
# These files choose their code by the CPU, so their profile would depend on the build machine.
EXCLUDED = re.compile(r"/crypto\w*\.c$")


class Unit(NamedTuple):
    compiler: list[str]
    flags: list[str]
    source: str
    output: str


def units_of(libraries: list[str]) -> list[Unit]:
    directories = tuple(os.path.relpath(library) + ".p/" for library in libraries)
    units = []
    for entry in json.loads(Path("compile_commands.json").read_text()):
        if not entry["output"].startswith(directories) or EXCLUDED.search(entry["file"]):
            continue
        words = shlex.split(entry["command"])
        first = next(i for i, word in enumerate(words) if word.startswith("-I"))
        compiler = [word for word in words[:first] if not word.endswith("ccache")]
        # The ordinary build has already reported the warnings. With ipa-modref, GCC deletes the
        # calls to a function that only prefetches, which LTO extends to calls between files.
        flags = [*words[first:words.index("-MD")], "-w", "-fPIE", "-fno-ipa-modref"]
        name = re.sub(r"\W", "_", entry["output"]) + ".o"
        units.append(Unit(compiler, flags, entry["file"], str(OBJECTS / name)))
    return sorted(units, key=lambda unit: unit.output)


def build(units: list[Unit], flags: list[str], link_flags: list[str], output: str) -> None:
    def compile_unit(unit: Unit) -> None:
        subprocess.run([*unit.compiler, *unit.flags, *flags, f"-frandom-seed={unit.output}",
                        "-c", unit.source, "-o", unit.output], check=True)

    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        list(pool.map(compile_unit, units))
    subprocess.run([*units[0].compiler, *units[0].flags, *link_flags, "-r", "-nostdlib",
                    *(unit.output for unit in units), "-o", output], check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("stage", choices=["instrument", "optimise"])
    parser.add_argument("output")
    parser.add_argument("libraries", nargs="+")
    parser.add_argument("--trainer", help="run this instrumented program and use its profile")
    args = parser.parse_args()
    units = units_of(args.libraries)
    OBJECTS.mkdir(exist_ok=True)
    for profile in OBJECTS.glob("*.gcda"):
        profile.unlink()
    if args.stage == "instrument":
        build(units, ["-fprofile-arcs", "-fprofile-update=single"], [], args.output)
        return
    if args.trainer:
        subprocess.run([os.path.abspath(args.trainer)], check=True)
        if not any(OBJECTS.glob("*.gcda")):
            parser.error(f"{args.trainer} wrote no profile to {OBJECTS}; unset GCOV_PREFIX")
    build(units, ["-flto", *(PROFILE_USE if args.trainer else [])],
          ["-flto", "-flto-partition=none", "-flinker-output=nolto-rel", "-frandom-seed=worker"],
          args.output)


if __name__ == "__main__":
    main()
