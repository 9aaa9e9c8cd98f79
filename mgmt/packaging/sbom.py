#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Usage: sbom.py NAME DISTRIBUTION FILE...

Print the bill of materials of the artifact NAME as CycloneDX JSON. Each FILE is a Debian package,
its control file, or an earlier bill (*.json). A package belongs to DISTRIBUTION, such as debian-13,
unless its Built-On field names another. The output depends only on the input."""
import email
import json
import platform
import re
import subprocess
import sys
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

Component = dict[str, Any]


def host_distribution() -> str:
    release = platform.freedesktop_os_release()
    return f"{release['ID']}-{release.get('VERSION_ID', 'unstable')}"


def component(name: str, version: str, arch: str, source: str, distribution: str) -> Component:
    """Debian tracks vulnerabilities by source package. Grype takes that from the package URL, and
    Trivy from its own properties."""
    source, _, source_version = source.rstrip(")").partition(" (")
    source_version = source_version or version
    vendor = "cairn" if source == "cairn" else distribution.partition("-")[0]
    purl = f"pkg:deb/{vendor}/{quote(name)}@{quote(version)}?" + urlencode(
        {"arch": arch, "distro": distribution, "upstream": f"{source}@{source_version}"})
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl,
            "properties": [{"name": "aquasecurity:trivy:SrcName", "value": source},
                           {"name": "aquasecurity:trivy:SrcVersion", "value": source_version}]}


def from_control(text: str, distribution: str) -> list[Component]:
    """Return a package, and the source packages that are statically linked into it."""
    field = email.message_from_string(text)
    distribution = field.get("Built-On", distribution)
    linked = re.findall(r"([^\s,]+)\s+\(=\s*(\S+)\)",
                        f"{field['Built-Using']}, {field['Static-Built-Using']}")
    return [component(field["Package"], field["Version"], field["Architecture"],
                      field.get("Source", field["Package"]), distribution),
            *(component(name, version, "source", name, distribution) for name, version in linked)]


def from_file(path: Path, distribution: str) -> list[Component]:
    if path.suffix == ".json":
        return [item for item in json.loads(path.read_text())["components"] if "purl" in item]
    data = (subprocess.check_output(["dpkg-deb", "--field", path]) if path.suffix == ".deb"
            else path.read_bytes())
    return from_control(data.decode(), distribution)


def from_installed(root: Path, packages: list[str]) -> list[Component]:
    """`root` is this system or the sysroot of a cross build."""
    controls = (root / "var/lib/dpkg/status").read_bytes().decode().split("\n\n")
    found = []
    for name in packages:
        # Debian 13 has added a suffix to the names of many libraries.
        matches = [text for text in controls if "ok installed\n" in text and
                   re.match(f"Package: {re.escape(name)}(t64)?\n", text)]
        if not matches:
            sys.exit(f"The package {name} is not installed in {root}. Install it.")
        found += from_control(matches[0], host_distribution())
    return found


def document(name: str, distribution: str, components: list[Component]) -> str:
    unique = {item["purl"]: item for item in components}
    system, _, release = distribution.partition("-")
    version = next((item["version"] for item in components if "/cairn/" in item["purl"]), None)
    return json.dumps({
        "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
        "metadata": {"component": {"type": "file", "bom-ref": name, "name": name,
                                   **({"version": version} if version else {})}},
        "components": [{"type": "operating-system", "bom-ref": distribution, "name": system,
                        "version": release}, *(unique[purl] for purl in sorted(unique))],
        "dependencies": [{"ref": name, "dependsOn": [distribution]},
                         {"ref": distribution, "dependsOn": sorted(unique)}]}, indent=1) + "\n"


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    sys.stdout.write(document(sys.argv[1], sys.argv[2], [
        item for file in sys.argv[3:] for item in from_file(Path(file), sys.argv[2])]))
