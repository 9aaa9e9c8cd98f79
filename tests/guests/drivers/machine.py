# SPDX-License-Identifier: Apache-2.0
"""A guest with a current QEMU and kernel. It reads programs from this machine's file system, which
it mounts read-only at /host."""
import pathlib
import re
import subprocess

import initrd
from shell_guest import KERNEL_ARGUMENTS, ShellGuest

BOARDS = {"amd64": "qemu-system-x86_64 -M q35 -cpu Westmere "
                   "-device intel-iommu,intremap=off,caching-mode=on,aw-bits=48",
          "arm64": "qemu-system-aarch64 -M virt,iommu=smmuv3,gic-version=3 -cpu cortex-a72"}
SHARE = ("-fsdev local,id=host,path=/,security_model=none,readonly=on,multidevs=remap "
         "-device virtio-9p-pci,fsdev=host,mount_tag=host")


def with_dependencies(kernel, modules):
    """Returns the modules and those that they need, in load order."""
    found = {path.name.partition(".")[0].replace("-", "_"): path
             for path in kernel.rglob("*.ko*")}
    ordered = []

    def add(name):
        path = found.get(name.replace("-", "_"))  # None if it is built into the kernel
        if path and path not in ordered:
            needed = re.search(rb"\0depends=([^\0]*)", initrd.read_module(path))[1]
            for dependency in needed.decode().split(","):
                add(dependency)
            ordered.append(path)

    for module in modules:
        add(module)
    return [path.name.partition(".")[0] for path in ordered]


def architecture_of(build):
    """Returns the build's architecture, and the directory that contains its libraries."""
    sysroot = re.search(r"--sysroot=(\S+)", (build / "compile_commands.json").read_text())
    return ("arm64", sysroot[1]) if sysroot else ("amd64", "")


def fetch(build):
    """Returns the directories of QEMU, the kernel and BusyBox. This needs the network."""
    script = pathlib.Path(__file__).with_name("fetch.sh")
    output = subprocess.check_output([script, architecture_of(build)[0]], text=True)
    return [pathlib.Path(line) for line in output.splitlines()]


class Machine(ShellGuest):
    def __init__(self, lab, build, fetched, modules, options, arguments=""):
        qemu, kernel, busybox = fetched
        architecture, self.sysroot = architecture_of(build)
        self.build = build
        libraries = qemu / "usr/lib/x86_64-linux-gnu"
        self.machine = (f"{libraries}/ld-linux-x86-64.so.2 --library-path {libraries} "
                        f"{qemu}/usr/bin/{BOARDS[architecture]} "
                        f"-L {qemu}/usr/share/qemu -L {qemu}/usr/share/seabios")
        console = "ttyAMA0" if architecture == "arm64" else "ttyS0"
        self.kernel_arguments = f"{KERNEL_ARGUMENTS.replace('ttyS0', console)} {arguments}"
        super().__init__(lab, kernel, {"bin/busybox": busybox / "usr/bin/busybox"},
                         with_dependencies(kernel, ["virtio_pci", "9pnet_virtio", "9p", *modules]),
                         f"{SHARE} {options}")

    def await_boot(self):
        super().await_boot()
        self.shell("mkdir /host && mount -t 9p -o ro,cache=loose,msize=512000 host /host")
        root = f"/host{self.sysroot}"
        self.shell(f"rm -rf /usr /lib /lib64; ln -s {root}/usr {root}/lib* /")
        # BusyBox comes first, so that its commands work even if the share does not.
        self.shell(f"export PATH=/bin:/host{self.build}/mgmt:/usr/sbin:/usr/bin")

    def versions(self):
        qemu = subprocess.check_output([*self.machine.split(), "--version"], text=True)
        return {"qemu": re.search(r"\d+\.\d+", qemu)[0],
                "linux": re.match(r"\d+\.\d+", self.shell("uname -r"))[0]}
