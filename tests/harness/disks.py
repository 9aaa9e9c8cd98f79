# SPDX-License-Identifier: Apache-2.0
"""Disks that a test can stall. They need root, and should be made in a private mount namespace."""
import contextlib
import fcntl
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness.isolation import run

FIFREEZE, FITHAW = 0xc0045877, 0xc0045878


class StallableDisk:
    """An ext4 file system at `path`. Its block device is a file in a second file system, so that
    freezing the second one holds every write in the device's queue, as a network volume may."""

    def __init__(self, directory, path, mebibytes):
        self.outer = os.path.join(directory, "outer")
        self.cleanup = contextlib.ExitStack()
        self._mount(os.path.join(directory, "outer.img"), self.outer, mebibytes * 5 // 4 + 64)
        self._mount(os.path.join(self.outer, "inner.img"), path, mebibytes)

    def _mount(self, image, path, mebibytes):
        os.makedirs(os.path.dirname(image), exist_ok=True)
        os.makedirs(path, exist_ok=True)
        run("truncate", "--size", f"{mebibytes}M", image)
        # Otherwise the kernel would initialise the file system during the measurement.
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
        run("mount", "-o", "loop", image, path)
        self.cleanup.callback(subprocess.run, ["umount", "--lazy", path], check=False)

    def control(self, request):
        descriptor = os.open(self.outer, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, request, 0)
        finally:
            os.close(descriptor)

    def close(self):
        with contextlib.suppress(OSError):
            self.control(FITHAW)
        self.cleanup.close()


@contextlib.contextmanager
def stalled(disks):
    """Stalls the disks together, and resumes them together."""
    with ThreadPoolExecutor(len(disks)) as pool:
        try:
            list(pool.map(lambda disk: disk.control(FIFREEZE), disks))
            yield
        finally:
            list(pool.map(lambda disk: disk.control(FITHAW), disks))
