# SPDX-License-Identifier: Apache-2.0
"""browser.py: headless Chromium, driven through a pipe by its DevTools protocol."""
import base64
import json
import os
import shutil
import subprocess
import tempfile

from harness.lab import Skipped, expect, until

OPTIONS = ("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
           "--disable-background-networking", "--disable-component-update",
           "--hide-scrollbars", "--remote-debugging-pipe")


class Browser:
    """One page. `errors`: what its console has said; `fetched`: every address that it asked."""

    def __init__(self, lab):
        program = shutil.which("chromium")
        if not program:
            raise Skipped("there is no chromium")
        self.folder = tempfile.mkdtemp(prefix="cairn-browser-")
        as_root = ("--no-sandbox",) if os.geteuid() == 0 else ()
        self.process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null', "sh", program, *OPTIONS,
             *as_root, "--user-data-dir=" + self.folder],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        lab.children.append(self.process)
        self.errors, self.fetched, self.unread, self.number, self.session = [], set(), b"", 0, None
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target,
                                 flatten=True)["sessionId"]
        for domain in "Runtime", "Log", "Network":
            self.call(domain + ".enable")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        self.process.wait(60)
        shutil.rmtree(self.folder, ignore_errors=True)

    def message(self):
        while b"\0" not in self.unread:
            more = self.process.stdout.read1(1 << 20)
            expect(more, "chromium has ended")
            self.unread += more
        text, _, self.unread = self.unread.partition(b"\0")
        return json.loads(text)

    def call(self, method, **params):
        self.number += 1
        session = {"sessionId": self.session} if self.session else {}
        self.process.stdin.write(json.dumps({"id": self.number, "method": method, "params": params,
                                             **session}).encode() + b"\0")
        self.process.stdin.flush()
        while (message := self.message()).get("id") != self.number:
            if message.get("method") in ("Runtime.exceptionThrown", "Runtime.consoleAPICalled",
                                         "Log.entryAdded"):
                self.errors.append(message["params"])
            elif message.get("method") == "Network.requestWillBeSent":
                self.fetched.add(message["params"]["request"]["url"].partition("?")[0])
        expect("result" in message, f"{method}: {message}")
        return message["result"]

    def value(self, expression):
        return self.call("Runtime.evaluate", expression=expression,
                         returnByValue=True)["result"].get("value")

    def text(self, selector):
        return self.value(f"document.querySelector('{selector}')?.textContent") or ""

    def open(self, url):
        self.call("Page.navigate", url=url)
        until(lambda: self.text("#nodes"), 60, "the page shows nodes")

    def window(self, width, dark=False):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=900,
                  deviceScaleFactor=1, mobile=False)
        self.call("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def press(self, key, text=""):
        for kind in "keyDown", "keyUp":
            self.call("Input.dispatchKeyEvent", type=kind, key=key, code=key, text=text,
                      windowsVirtualKeyCode={"Tab": 9, "Enter": 13, "ArrowLeft": 37}[key])

    def picture(self, path):
        size = self.call("Page.getLayoutMetrics")["cssContentSize"]
        shot = self.call("Page.captureScreenshot", captureBeyondViewport=True,
                         clip={**size, "scale": 1})
        with open(path, "wb") as f:
            f.write(base64.b64decode(shot["data"]))
