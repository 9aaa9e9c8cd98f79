# SPDX-License-Identifier: Apache-2.0
"""A QEMU guest that runs shell commands from its serial console (pci_init.sh)."""
import pathlib
import re
import socket
import subprocess

import initrd
from harness.lab import expect, until

KERNEL_ARGUMENTS = ("console=ttyS0 loglevel=1 intel_iommu=on no_timer_check mitigations=off "
                    "cryptomgr.notests norandmaps")
PC = "qemu-system-x86_64 -M q35 -cpu Westmere"


class ShellGuest:
    machine, kernel_arguments = PC, KERNEL_ARGUMENTS

    def __init__(self, lab, kernel, files, modules, options):
        self.lab, self.boots = lab, 0
        self.console = pathlib.Path(lab.path("console.log"))
        self.monitor, monitor = socket.socketpair()
        init = pathlib.Path(__file__).with_name("pci_init.sh")
        initrd.pack_files(lab, {**files, "init": init}, kernel, modules)
        args = (f"{self.machine} -accel tcg -nodefaults -display none "
                f"-serial stdio -mon monitor -chardev socket,id=monitor,fd={monitor.fileno()} "
                f"-kernel {next(kernel.rglob('vmlinuz*'))} -initrd {lab.path('initrd')}")
        with self.console.open("wb") as output:
            self.qemu = subprocess.Popen(
                [*args.split(), *options.split(), "-append", self.kernel_arguments],
                pass_fds=[monitor.fileno()], stdin=subprocess.PIPE, stdout=output, bufsize=0)
        lab.children.append(self.qemu)
        self.await_boot()

    def await_boot(self):
        self.boots += 1
        until(lambda: self.console.read_bytes().splitlines().count(b"ready") == self.boots, 300,
              "the guest boots")

    def read_from(self, offset):
        with self.console.open("rb") as console:
            console.seek(offset)
            return console.read()

    def shell(self, command):
        start = self.console.stat().st_size
        self.qemu.stdin.write(f"{command}\n".encode())
        done = until(lambda: re.match(rb"(?s)(.*)finished with (\d+)\n", self.read_from(start)),
                     180, command)
        expect(done[2] == b"0", f"{command}: {done[1]}")
        return done[1].decode(errors="replace")
