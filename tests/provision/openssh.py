# SPDX-License-Identifier: Apache-2.0
"""Puts Debian's OpenSSH server into the root directory of a test machine."""
import glob
import os
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def fetch_openssh():
    """Download the server and sudo. Installing them would start a server on this machine."""
    directory = ROOT / ".build/fetched/openssh"
    if not glob.glob(f"{directory}/sudo_*.deb"):
        os.makedirs(directory / "partial", exist_ok=True)
        subprocess.run(["apt-get", "-qq", "install", "--reinstall", "--download-only",
                        "--no-install-recommends", "-o", f"Dir::Cache::archives={directory}",
                        "-o", "Debug::NoLocking=true", "-o", "APT::Sandbox::User=root",
                        "openssh-server", "sudo"], check=True)
    return glob.glob(f"{directory}/*.deb")


def install_openssh(root):
    for package in fetch_openssh():
        subprocess.run(["sh", "-c", 'dpkg-deb --fsys-tarfile "$0" | '
                        'tar -x --keep-directory-symlink -C "$1"', package, root], check=True)
