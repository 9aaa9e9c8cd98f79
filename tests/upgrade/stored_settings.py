#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""stored_settings.py BUILD_DIR: cairnd accepts every setting of every release. Each fixture is the
output of that release's `cairnd --print-config-reference`, without its comments."""
import subprocess
import sys
import tempfile
from pathlib import Path

files = sorted((Path(__file__).parent / "fixtures").glob("*.toml"))
if not files:
    sys.exit("the fixtures are missing")
with tempfile.TemporaryDirectory() as directory:
    for file in files:
        # Without its data directory, a file may be for another machine, so this one is not checked.
        copy = Path(directory, file.name)
        copy.write_text(file.read_text().replace("/var/lib/cairn", f"{directory}/absent"))
        subprocess.run([f"{sys.argv[1]}/mgmt/cairnd", "-c", copy, "--check"], check=True)
