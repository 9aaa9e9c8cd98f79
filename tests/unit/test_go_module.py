#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""test_go_module.py COMPILER...: the published Go module contains every C source that it needs."""
import platform
import re
import subprocess
import sys
import tempfile
from pathlib import Path

GENERATOR = Path(__file__).resolve().parents[2] / "mgmt/packaging/go_module.py"
ARCH = "amd64" if platform.machine() == "x86_64" else "arm64"

with tempfile.TemporaryDirectory() as directory:
    module = Path(directory, "module")
    subprocess.run([sys.executable, GENERATOR, "example.org/cairn/go", module], check=True)
    text = "".join(path.read_text() for path in module.glob("*.go"))
    flags = " ".join(re.findall(rf"#cgo (?:{ARCH} )?\w+FLAGS: (.*)", text)).split()
    sys.exit(subprocess.call([*sys.argv[1:], "-shared", "-fPIC", "-Wl,--no-undefined", "-I.",
                              *module.glob("*.c"), *flags], cwd=module))
