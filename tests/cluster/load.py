# SPDX-License-Identifier: Apache-2.0
"""load.py: one cairn-recorder at work: its process, its history, and how far it is."""
import json
import signal
import subprocess

from harness.lab import expect, until


class Load:
    def __init__(self, recorder, history, **options):
        """options: those of cairn-recorder; True for one without a value."""
        self.history, self.progress_path = history, history + ".progress"
        args = [recorder, "--history", history, "--progress", self.progress_path, "--secs", 600]
        for name, value in options.items():
            args += ["--" + name.replace("_", "-")] + ([] if value is True else [value])
        self.process = subprocess.Popen(list(map(str, args)), stdout=subprocess.PIPE,
                                        stderr=subprocess.PIPE, text=True)

    def progress(self):
        """How many operations have ended, and how many of them were answered OK."""
        try:
            with open(self.progress_path) as f:
                return tuple(map(int, f.read().split()))
        except (OSError, ValueError):
            return (0, 0)

    def more(self, operations, seconds=60):
        """Waits until so many more operations were acknowledged."""
        ok = self.progress()[1]
        until(lambda: self.progress()[1] >= ok + operations or self.process.poll(), seconds,
              f"{operations} more operations acknowledged")
        expect(self.process.poll() is None, "the recorder goes on")

    def stop(self):
        """Lets what is under way end; returns the recorder's counts."""
        self.process.send_signal(signal.SIGTERM)
        out, err = self.process.communicate(timeout=120)
        expect(self.process.returncode == 0, f"the recorder: {err[-1500:]}")
        return json.loads(out)
