# SPDX-License-Identifier: Apache-2.0
"""guest.py: one emulated machine: its disks, ports, serial console, and the monitor that stops it,
cuts its power and pulls its cables."""
import json
import os
import re
import shutil
import socket
import subprocess
from dataclasses import dataclass

from harness.lab import Failed, expect, note, until

MANAGEMENT_SLOT, DATA_SLOT = 3, 16
DATA_PORT = f"0000:00:{DATA_SLOT:02x}.0"
# Of the kernel, on an emulated machine that lost its processor for a while as it started.
TIMER_PANIC = "timer doesn't work through Interrupt-remapped IO-APIC"


@dataclass(frozen=True)
class Kind:
    """An architecture: what QEMU is to build, with an IOMMU before the ports."""
    program: str
    machine: tuple[str, ...]
    firmware: str
    variables: str


KINDS = {
    "amd64": Kind("qemu-system-x86_64",
                  ("-M", "q35,kernel-irqchip=split", "-cpu", "max", "-device",
                   "intel-iommu,intremap=on,caching-mode=on,device-iotlb=on"),
                  "/usr/share/OVMF/OVMF_CODE_4M.fd", "/usr/share/OVMF/OVMF_VARS_4M.fd"),
    "arm64": Kind("qemu-system-aarch64",
                  ("-M", "virt,gic-version=3,iommu=smmuv3", "-cpu", "cortex-a72"),
                  "/usr/share/AAVMF/AAVMF_CODE.fd", "/usr/share/AAVMF/AAVMF_VARS.fd"),
}


@dataclass(frozen=True)
class Ports:
    """The taps of this machine that the guest's two ports end at; their number in MAC addresses."""
    number: int
    management: str
    data: str


class Guest:
    """Off until start(). Its folder keeps disk, firmware variables and console."""

    def __init__(self, folder: str, architecture: str, image: str, ports: Ports,
                 memory_mib: int = 1024, disk_mib: int = 1500):
        os.makedirs(folder)
        self.folder, self.kind, self.ports = folder, KINDS[architecture], ports
        self.memory_mib = memory_mib
        self.process: subprocess.Popen | None = None
        self.sticks: list[str] = []
        self.options: list[str] = []  # further arguments for QEMU
        # Random addresses make QEMU translate every program again on each start. On a busy host,
        # Linux would replace the TSC with the HPET, which is very slow under emulation.
        self.kernel_arguments = "norandmaps tsc=reliable mitigations=off"
        self.bios: str | None = None  # replaces the UEFI firmware
        self.cores, self.sector_bytes = 1, 512
        self.said_before = 0  # bytes on the console, at earlier starts
        self.disk = self.path("disk.img")
        self.install(image, disk_mib)

    def install(self, image: str, disk_mib: int = 1500) -> None:
        """Replace the system disk and reset the firmware."""
        subprocess.run(["cp", "--sparse=always", image, self.disk], check=True)
        os.truncate(self.disk, disk_mib << 20)
        shutil.copyfile(self.kind.variables, self.path("variables.fd"))

    def path(self, name: str) -> str:
        return os.path.join(self.folder, name)

    def name(self) -> str:
        return os.path.basename(self.folder)

    # ---- power ----

    def command(self) -> list[str]:
        def port(name: str, tap: str, slot: int, more: str) -> list[str]:
            return ["-netdev", f"tap,id={name},ifname={tap},script=no,downscript=no", "-device",
                    f"virtio-net-pci,netdev={name},addr={slot:#x},romfile=,{more}"
                    f"mac=02:00:00:00:{slot:02x}:{self.ports.number:02x}"]

        kind = self.kind
        drives = [f"if=pflash,format=raw,readonly=on,file={kind.firmware}",
                  f"if=pflash,format=raw,file={self.path('variables.fd')}"]
        drives = [] if self.bios else drives
        drives += [f"if=none,id=system,format=raw,cache=unsafe,file={self.disk}"]
        drives += [f"if=virtio,format=raw,readonly=on,file={stick}" for stick in self.sticks]
        return [kind.program, *kind.machine, "-accel", "tcg", "-smp", str(self.cores),
                *(["-bios", self.bios] if self.bios else []), "-device",
                f"virtio-blk-pci,drive=system,addr=0x8,logical_block_size={self.sector_bytes},"
                f"physical_block_size={self.sector_bytes}", *self.options,
                "-smbios", "type=11,"
                f"value=io.systemd.stub.kernel-cmdline-extra={self.kernel_arguments},"
                "value=io.systemd.credential:sysctl.extra=kernel.randomize_va_space=0",
                "-m", str(self.memory_mib), "-nodefaults", "-display", "none",
                "-device", "virtio-rng-pci",  # the other processor has no such instruction
                *(word for drive in drives for word in ("-drive", drive)),
                *port("management", self.ports.management, MANAGEMENT_SLOT, ""),
                *port("data", self.ports.data, DATA_SLOT,
                      "disable-legacy=on,iommu_platform=on,ats=on,"),
                "-chardev", f"file,id=console,append=on,path={self.path('console')}",
                "-serial", "chardev:console",
                # A restart without new memory takes an hour: see look.
                "-action", "reboot=shutdown",
                "-qmp", f"unix:{self.path('monitor')},server=on,wait=off"]

    def start(self) -> None:
        expect(self.process is None, f"{self.name()} is off")
        if os.path.exists(self.path("console")):
            self.restarts()
        with open(self.path("qemu"), "ab") as log:
            # Linux divides the CPU among sessions, so each guest has its own, like a lab's nodes.
            self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, start_new_session=True)

    def cut_power(self) -> None:
        """In the middle of whatever it does."""
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def look(self) -> None:
        """It runs. One that restarts, or that the emulation kept from starting, is started."""
        if self.process and self.process.poll() == 0:
            self.process = None
            self.start()
        if self.process and self.process.poll() is not None:
            with open(self.path("qemu"), errors="replace") as log:
                raise Failed(f"{self.name()} is off: {log.read()[-1000:]}")
        if TIMER_PANIC in self.said():
            note(f"{self.name()}: the emulated timer did not work; starting it again")
            self.cut_power()
            self.start()

    def has_menu(self) -> bool:
        """The last thing that a start brings up."""
        self.look()
        return "Number, then Enter" in self.said()

    # ---- console and monitor ----

    def restarts(self) -> None:
        """By itself: what it says from now on counts."""
        self.said_before = os.path.getsize(self.path("console"))

    def said(self) -> str:
        """What came out of the serial line since the last start."""
        try:
            with open(self.path("console"), "rb") as console:
                console.seek(self.said_before)
                text = console.read().decode(errors="replace")
        except FileNotFoundError:
            return ""
        return re.sub(r"\x1b\[[0-9;?=]*[A-Za-z]", "", text)

    def ask(self, command: str, **arguments: object) -> object:
        """A command of QEMU's monitor protocol."""
        with socket.socket(socket.AF_UNIX) as monitor:
            monitor.settimeout(60)
            until(lambda: os.path.exists(self.path("monitor")), 10, "QEMU's monitor")
            monitor.connect(self.path("monitor"))
            lines = monitor.makefile("rw")
            lines.readline()  # the greeting
            for question in ({"execute": "qmp_capabilities"},
                             {"execute": command, "arguments": arguments}):
                lines.write(json.dumps(question) + "\n")
                lines.flush()
                answer = json.loads(lines.readline())
                while "event" in answer:
                    answer = json.loads(lines.readline())
                expect("return" in answer, f"QEMU: {question}: {answer}")
            return answer["return"]

    def stop(self) -> None:
        """Its time stands still."""
        self.ask("stop")

    def go_on(self) -> None:
        self.ask("cont")

    def link(self, port: str, up: bool) -> None:
        self.ask("set_link", name=port, up=up)
