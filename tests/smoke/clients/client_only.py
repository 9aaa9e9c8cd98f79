#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""client_only.py BUILD_DIR: a client-only build installs although pkg-config finds no library, and
a program compiled against that installation works with a cluster."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))


def test(build, _args):
    with Lab(build) as lab:
        env = dict(os.environ, PKG_CONFIG_LIBDIR=lab.path("prefix/lib/pkgconfig"),
                   PKG_CONFIG_PATH="", LD_LIBRARY_PATH=lab.path("prefix/lib"))

        def run(*command, data=""):
            done = subprocess.run(command, cwd=lab.tmp, env=env, input=data, capture_output=True,
                                  text=True, check=False)
            expect(done.returncode == 0, f"{done}")
            return done.stdout

        run("meson", "setup", "build", ROOT, "-Dclient_only=true", "--libdir=lib",
            "--prefix", lab.path("prefix"))
        run("meson", "install", "-C", "build")
        shutil.rmtree(lab.path("build"))
        expect(not os.path.exists(lab.path("prefix/bin")), "no server program is installed")

        flags = run("pkg-config", "--cflags", "--libs", "cairn").split()
        version = run("pkg-config", "--modversion", "cairn").strip()
        major, minor, patch = map(int, version.split("."))
        macros = run("cc", "-E", "-P", "-", *flags,
                     data="#include <cairn.h>\nLIBCAIRN_VERSION LIBCAIRN_VERSION_NUMBER\n").split()
        expect(macros[-2:] == [f'"{version}"', str(major * 10000 + minor * 100 + patch)],
               f"the version macros of {version} are {macros[-2:]}")

        lab.up()
        endpoints = ",".join("gw:" + address for address in lab.description()["gateway"])
        shutil.copy(os.path.join(ROOT, "dataplane/client/examples/example.c"), lab.tmp)
        for linking in "-Wl,-Bdynamic", "-Wl,-Bstatic":
            run("cc", "example.c", "-o", "example", linking, *flags, "-Wl,-Bdynamic")
            output = run("./example", endpoints)
            expect("100 of 100 OK" in output, f"the example, linked with {linking}: {output}")


main(test)
