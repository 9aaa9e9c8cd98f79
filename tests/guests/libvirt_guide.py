#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""libvirt_guide.py BUILD_DIR IMAGE_DIR: runs the libvirt commands of docs/guides/hypervisors.md
against a private libvirtd. Needs root."""
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import textwrap
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from created import NO_SCREEN
from deployment import BOOT_SECS, ROOT, run_scenarios
from guest_cluster import expect, note, run, until

PAGE = (ROOT / "docs/guides/hypervisors.md").read_text()
SSH = ("ssh -F none -i admin -o BatchMode=yes -o StrictHostKeyChecking=no "
       "-o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -o ConnectTimeout=60")
QEMU_CONF = """user = "root"
group = "root"
swtpm_user = "root"
swtpm_group = "root"
security_driver = "none"
cgroup_controllers = []
namespaces = []
stdio_handler = "file"
"""
# An emulated machine needs less than the manual's, and the test reads its console from a file.
EMULATION = ("--vcpus 1 --memory 1024 --serial file,path={console} --sysinfo " + shlex.quote(
    "oemStrings.entry0=io.systemd.stub.kernel-cmdline-extra=norandmaps tsc=reliable "
    f"mitigations=off{NO_SCREEN}"))


def commands(word):
    """Returns the manual's block of commands that has this word."""
    blocks = [block for block in re.findall(r"(?:^    .*\n)+", PAGE, re.M) if word in block]
    expect(len(blocks) == 1, f"the manual has {len(blocks)} blocks with {word}")
    return textwrap.dedent(blocks[0])


def isolate_libvirt():
    """In this mount namespace, libvirt sees neither this machine's state nor its devices."""
    for directory in "/etc", "/var/lib", "/var/log", "/var/cache":
        layer = tempfile.mkdtemp(dir=".")
        os.mkdir(f"{layer}/upper")
        os.mkdir(f"{layer}/work")
        run("mount", "-t", "overlay", "overlay", "-o",
            f"lowerdir={directory},upperdir={layer}/upper,workdir={layer}/work", directory)
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("mount", "-t", "sysfs", "sysfs", "/sys")
    for directory in "/etc/libvirt", "/var/lib/libvirt", "/var/log/libvirt":
        os.makedirs(directory, exist_ok=True)
        run("mount", "--bind", tempfile.mkdtemp(dir="."), directory)
    shell("mkdir dev; mount -t tmpfs tmpfs dev; mkdir dev/net dev/pts; ln -s /proc/self/fd dev/fd; "
          "cp -a /dev/null /dev/zero /dev/random /dev/urandom dev; cp -a /dev/net/tun dev/net; "
          "mount --rbind dev /dev")
    os.mkdir("/var/lib/libvirt/images")
    Path("/etc/libvirt/qemu.conf").write_text(QEMU_CONF)
    Path("/etc/libvirt/libvirtd.conf").write_text('auth_unix_rw = "none"\nauth_unix_ro = "none"\n')
    with open("/etc/passwd", "a") as users, open("/etc/group", "a") as groups:
        users.write("libvirt-qemu:x:64055:64055::/:/bin/false\n")
        groups.write("libvirt-qemu:x:64055:\n")


def shell(script):
    return run("sh", "-ec", script, timeout=BOOT_SECS)


def await_status():
    def status():
        done = subprocess.run("cairnctl --host cairn@192.168.1.11 system status -o json".split(),
                              capture_output=True, text=True, check=False)
        return done.returncode == 0 and json.loads(done.stdout)
    return until(status, BOOT_SECS, "the key from the drive logs in at the drive's address")


def guide(build, images):
    os.environ.update(PATH=f"{build}/mgmt:/usr/sbin:/usr/bin", CAIRN_SSH=SSH, HOME=os.getcwd(),
                      LIBVIRT_DEFAULT_URI="qemu:///system")
    console = Path("console").resolve()

    def shows(pattern):
        return until(lambda: re.search(pattern, console.read_text(errors="replace"), re.S),
                     BOOT_SECS, f"the console shows {pattern}")

    isolate_libvirt()
    shell("ip link set lo up; ip link add br0 up type bridge; ip address add 192.168.1.1/24 dev br0"
          f"; ssh-keygen -q -t ed25519 -N '' -f admin; ln -s {images}/cairn-amd64.qcow2")
    shell("libvirtd -d")
    try:
        shell(commands("virt-install").rstrip() + " " + EMULATION.format(console=console))
        shows("db1 +disks encrypted.*In use from the NoCloud drive: hostname network operators")
        expect(await_status()["encryption"] == "on", "the disk is encrypted")
        note("passed: virt-install starts an encrypted appliance with its key and address")
        shell(commands("blockresize").rstrip() + " --force")  # the machine has no node
        shows("enlarging the data partition.*then Enter")
        expect(await_status()["encryption"] == "on", "the enlarged disk opens")
        note("passed: after virsh blockresize and a restart, the data partition has grown")
    except BaseException:
        note(console.read_text(errors="replace")[-3000:] if console.exists() else "no console")
        raise
    finally:
        subprocess.run(["virsh", "-q", "destroy", "db1"], check=False)


def reap_orphans():
    """This process is init in its namespace. libvirt waits until its daemons have been reaped."""
    if child := os.fork():
        while (ended := os.wait())[0] != child:
            pass
        sys.exit(ended[1] != 0)


def libvirt(build, images):
    reap_orphans()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        os.chdir(directory)
        guide(build, images)


if __name__ == "__main__":
    run_scenarios(__doc__, libvirt)
