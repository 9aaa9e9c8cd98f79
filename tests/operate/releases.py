# SPDX-License-Identifier: Apache-2.0
"""The two releases of the operator test: the build under test, and the release before it.

Each is a directory in /srv with copies of the programs, so that a build does not disturb the test.
Its install.sh links them into a server, and is also the script of the archive that
`cluster upgrade` uploads."""
import json
import platform
import re
import shutil
import tarfile
from pathlib import Path

from harness.upgrade import release as history

PROGRAMS = "cairnctl", "cairnutil", "cairnd", "cairn-dataplane", "cairn-redis", "cairn-host"
CURRENT, PREVIOUS = Path("/srv/bin"), Path("/srv/previous")
ARCHIVES = Path("/srv/archives")

INSTALL = """#!/bin/sh -e
for program in {programs}; do ln -sf {directory}/$program /usr/bin; done
cp {directory}/cairn.service /etc/systemd/system
mkdir -p /usr/local/lib/cairn
echo {version} > /usr/local/lib/cairn/version
systemctl daemon-reload
"""
# The unit's sandbox mounts a new /proc, which lacks the files that the test replaces.
SERVICE = """[Service]
Environment=LD_PRELOAD=/srv/bin/libskew.so SKEW_FILE=/etc/skew
BindReadOnlyPaths=/run/meminfo:/proc/meminfo /run/boot_id:/proc/sys/kernel/random/boot_id
"""


def source_of(build):
    info = json.loads(Path(build, "meson-info/meson-info.json").read_text())
    return Path(info["directories"]["source"])


def build_previous(build):
    """Builds the last release that is older than this build, from the Git history."""
    return history.build_targets(history.previous(build), build,
                                 *(f"mgmt/{name}" for name in PROGRAMS))


def unit_of(build):
    unit = (source_of(build) / "mgmt/packaging/cairn.service.in").read_text()
    unit = unit.replace("@bindir@", "/usr/bin").replace("@sysconfdir@", "/etc")
    # The node starts once power_on has connected the network and the disk.
    unit = re.sub(r"^\[Unit]$", "[Unit]\nConditionPathExists=/run/boot_id", unit, flags=re.M)
    return unit + SERVICE


def provide(build, directory):
    directory.mkdir(exist_ok=True)
    for name in PROGRAMS:
        shutil.copy(f"{build}/mgmt/{name}", directory)
    (directory / "cairn.service").write_text(unit_of(build))
    (directory / "install.sh").write_text(INSTALL.format(
        programs=" ".join(PROGRAMS), directory=directory, version=history.version_of(build)))
    (directory / "install.sh").chmod(0o755)


def pack_current(build):
    ARCHIVES.mkdir()
    name = f"cairn-{history.version_of(build)}-linux-{platform.machine()}"
    with tarfile.open(ARCHIVES / f"{name}.tar.gz", "w:gz") as archive:
        archive.add(CURRENT / "install.sh", f"{name}/install.sh")
        link = tarfile.TarInfo(f"{name}/bin/cairnd")
        link.type, link.linkname = tarfile.SYMTYPE, str(CURRENT / "cairnd")
        archive.addfile(link)
