# SPDX-License-Identifier: Apache-2.0
"""Releases in all three package formats, and a stand-in for an RPM distribution's base system."""
import re
import shutil
import tempfile
from pathlib import Path

from hosts import ROOT, run

BUILD = ROOT / "mgmt/packaging/portable/build.py"
BASE_SPEC = """Name: glibc
Version: {version}
Release: 1
Summary: base system
License: none
BuildArch: noarch
Provides: systemd, /bin/sh
%description
%files
"""


def one(directory, pattern):
    path, = Path(directory).glob(pattern)
    return path


def repack(packages, out, suffix, change=lambda tree: None):
    """Copy the Debian packages with a later version and without dependencies, because the test
    machines have no package archive. `change` modifies the contents of the package cairn."""
    out.mkdir()
    for package in Path(packages).glob("*.deb"):
        if not package.name.startswith(("cairn_", "cairn-tools_", "cairn-lab_")):
            shutil.copy(package, out)
            continue
        with tempfile.TemporaryDirectory() as work:
            tree = Path(work, "tree")
            run("dpkg-deb", "--raw-extract", package, tree)
            control = re.sub("(?m)^Depends:.*\n", "", (tree / "DEBIAN/control").read_text())
            (tree / "DEBIAN/control").write_text(
                re.sub("(?m)^Version:.*", rf"\g<0>.{suffix}", control))
            if package.name.startswith("cairn_"):
                change(tree)
            run("dpkg-deb", "-Znone", "--build", tree, out, capture_output=True)


def two_releases(packages, directory):
    """Return two directories. Only the first release has the file lib/cairn/obsolete."""
    first, second = Path(directory, "1"), Path(directory, "2")
    repack(packages, first, 1, lambda tree: (tree / "usr/lib/cairn/obsolete").touch())
    repack(packages, second, 2)
    for release in first, second:
        run(BUILD, release)
    return first, second


def base_rpm(directory, version):
    with tempfile.TemporaryDirectory() as work:
        Path(work, "base.spec").write_text(BASE_SPEC.format(version=version))
        run("rpmbuild", "-bb", "--quiet", f"--define=_topdir {work}", f"--define=_dbpath {work}/db",
            f"{work}/base.spec")
        return shutil.copy(one(work, "RPMS/noarch/*.rpm"), directory)
