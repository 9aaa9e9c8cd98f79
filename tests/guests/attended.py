# SPDX-License-Identifier: Apache-2.0
"""A guest whose serial console accepts input, and that can have a TPM."""
import os
import re
import shutil
import socket
import subprocess

from created import BOOT_SECS, NO_SCREEN
from guest import Guest
from harness.lab import expect, note, until

DISK_MIB = 2100  # enough for the installer


class AttendedGuest(Guest):
    """It has no screen, so it runs no menu for one. `tpm` names its TPM, whose state persists."""

    def __init__(self, *args, **more):
        super().__init__(*args, **more)
        self.kernel_arguments += NO_SCREEN
        self.tpm = self.swtpm = None

    def command(self):
        chardev = (f"socket,id=console,path={self.path('keyboard')},server=on,wait=off,"
                   f"logfile={self.path('console')},logappend=on")
        words = [chardev if word.startswith("file,id=console") else word
                 for word in super().command()]
        if self.tpm:
            words += ["-chardev", f"socket,id=tpm,path={self.path('tpm')}", "-tpmdev",
                      "emulator,id=tpm,chardev=tpm", "-device", "tpm-crb,tpmdev=tpm"]
        return words

    def start(self):
        self.stop_tpm()
        if self.tpm:
            state, control = self.path(f"tpm-{self.tpm}"), self.path("tpm")
            os.makedirs(state, exist_ok=True)
            self.swtpm = subprocess.Popen(["swtpm", "socket", "--tpm2", "--tpmstate",
                                           f"dir={state}", "--ctrl", f"type=unixio,path={control}"])
            until(lambda: os.path.exists(control), 60, "swtpm listens")
        super().start()

    def stop_tpm(self):
        if self.swtpm:
            self.swtpm.kill()
            self.swtpm.wait()
            self.swtpm = None
        if os.path.exists(self.path("tpm")):
            os.unlink(self.path("tpm"))

    def cut_power(self):
        super().cut_power()
        self.stop_tpm()

    def shows(self, pattern):
        def found():
            self.look()
            return re.search(pattern, self.said(), re.S)
        return until(found, BOOT_SECS, f"{self.name()} shows {pattern}")

    def answer(self, text, response, may_fail=False):
        """Types a line, and returns the match of the pattern that follows it."""
        self.restarts()
        with socket.socket(socket.AF_UNIX) as keyboard:
            keyboard.connect(self.path("keyboard"))
            keyboard.settimeout(BOOT_SECS)
            keyboard.sendall(f"{text}\r".encode())
            shown = ""
            while not (found := re.search(response, shown, re.S)):
                more = keyboard.recv(4096).decode(errors="replace")
                expect(more and (may_fail or "fix:" not in shown + more),
                       f"the menu: {shown}{more}")
                shown += more
        return found

    def select(self, item, response):
        """Chooses an item of the main menu."""
        number = self.answer("", rf"(\d+)  {item}.*then Enter", may_fail=True)[1]
        return self.answer(number, response, may_fail=True)

    def factory_reset(self):
        """Deletes everything, and returns when the machine has shut down."""
        self.select("factory reset", "delete everything.*Number: ")
        self.answer(self.answer("2", r"To confirm, type (\w+): ")[1], ".")
        self.process.wait(BOOT_SECS)
        self.cut_power()


def install_from(guest, medium, kind):
    guest.options = ["-drive", f"if=none,id=medium,format=raw,readonly=on,media={kind},"
                     f"file={medium}", "-device", "qemu-xhci,addr=0x9", "-device",
                     "usb-storage,drive=medium,bootindex=0"]
    guest.start()
    item = guest.shows(r"fix: choose.* (\d+)  install on a disk.*then Enter")[1]
    disk = guest.answer(item, r"(\d)  /dev/vd.*Number: ")[1]
    guest.answer(guest.answer(disk, r"type (\w{8}): ")[1], "Installed")
    guest.cut_power()
    guest.options = []
    shutil.copyfile(guest.kind.variables, guest.path("variables.fd"))  # the default boot order
    note(f"passed: installation from {medium}")


def find_on_disk(path, *texts):
    """Returns those of the texts that are in the file."""
    found = subprocess.run(["grep", "-aoF", *(f"-e{text}" for text in texts), path],
                           env={"LC_ALL": "C"}, capture_output=True, text=True, check=False)
    expect(found.returncode < 2, found.stderr)
    return set(found.stdout.splitlines())
