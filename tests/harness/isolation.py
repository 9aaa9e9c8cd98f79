# SPDX-License-Identifier: Apache-2.0
"""Controls the disk and CPU time that a lab gets.

Cairn finds a slow node by comparing it with the other nodes. If unrelated processes slow down the
machine, an injected fault no longer stands out, so tests of that comparison isolate their lab."""
import contextlib
import os
import subprocess
import tempfile

from harness.lab import Skipped, note, until
from harness.namespaces import new_mounts

CGROUPS = "/sys/fs/cgroup"


def write(directory, name, value):
    with open(os.path.join(directory, name), "w") as f:
        f.write(str(value))


def remove_cgroup(group, destination):
    with contextlib.suppress(OSError):
        with open(os.path.join(group, "cgroup.procs")) as f:
            for pid in f.read().split():
                write(destination, "cgroup.procs", pid)
        os.rmdir(group)
    return not os.path.exists(group)


def cgroup_of(pid, controller):
    """The controller is "" for cgroup v2."""
    with open(f"/proc/{pid}/cgroup") as f:
        rows = [line.rstrip("\n").split(":", 2) for line in f]
    return next(path for _, names, path in rows if controller in names.split(","))


@contextlib.contextmanager
def cgroup(pids, controller, v1_settings, v2_settings):
    """Moves processes to a new cgroup. Afterwards, returns them and their new children."""
    is_v2 = os.path.exists(os.path.join(CGROUPS, "cgroup.procs"))
    controller, settings = ("", v2_settings) if is_v2 else (controller, v1_settings)
    root = os.path.join(CGROUPS, controller)
    with contextlib.ExitStack() as cleanup:
        try:
            group = tempfile.mkdtemp(prefix="cairn-test-", dir=root)
            origin = root + cgroup_of(pids[0], controller)
            origin = origin if os.path.isdir(origin) else root  # a container sees a subtree
            cleanup.callback(until, lambda: remove_cgroup(group, origin), 30, f"{group} is removed")
            for name, value in settings.items():
                write(group, name, value)
        except OSError as error:
            raise Skipped(f"cannot create a cgroup with {settings}: {error}") from error
        for pid in pids:
            write(group, "cgroup.procs", pid)
        yield


def limit_writes(pids, path, per_second):
    number = os.stat(path).st_dev
    device = f"{os.major(number)}:{os.minor(number)}"
    return cgroup(pids, "blkio", {"blkio.throttle.write_iops_device": f"{device} {per_second}"},
                  {"io.max": f"{device} wiops={per_second}"})


def limit_cpu(pids, quota_us, period_us):
    return cgroup(pids, "cpu", {"cpu.cfs_period_us": period_us, "cpu.cfs_quota_us": quota_us},
                  {"cpu.max": f"{quota_us} {period_us}"})


def prefer(pids):
    """Gives the processes 20 times the default CPU weight."""
    return cgroup(pids, "cpu", {"cpu.shares": 20480}, {"cpu.weight": 2000})


def run(*command):
    try:
        subprocess.run(command, check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        raise Skipped(str(error)) from error


@contextlib.contextmanager
def memory_disk(path):
    """Mounts ext4 on a loop device in memory. Unlike tmpfs, it can be throttled. The mounts are in
    a private namespace, so they do not outlive the test's processes."""
    try:
        new_mounts()
    except (OSError, subprocess.CalledProcessError) as error:
        raise Skipped(str(error)) from error
    image = os.path.join(path, "disk.img")
    with contextlib.ExitStack() as cleanup:
        run("mount", "-t", "tmpfs", "tmpfs", path)
        cleanup.callback(run, "umount", "--lazy", path)
        run("truncate", "--size", "2G", image)
        run("mkfs.ext4", "-q", "-O", "^has_journal", image)
        run("mount", "-o", "loop", image, path)
        cleanup.callback(run, "umount", "--lazy", path)
        os.chmod(path, 0o700)
        yield


def isolate(lab):
    """Gives a new lab a disk of its own, and 20 times the default CPU weight."""
    for resource in memory_disk(lab.tmp), prefer([os.getpid()]):
        try:
            lab.resources.enter_context(resource)
        except Skipped as reason:
            note(f"the lab is not isolated and needs an idle machine: {reason}")
