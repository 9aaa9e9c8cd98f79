# SPDX-License-Identifier: Apache-2.0
"""Builds the initramfs of a guest that takes over node 2 of a stopped lab."""
import lzma
import pathlib
import shutil
import subprocess


def pack(lab, files, kernel, modules, configuration):
    """Writes lab.path("initrd"). `files` maps paths in the guest to their sources.

    /mod holds the modules in load order, except those that are built into the kernel."""
    root = pathlib.Path(lab.path("root"))
    for name in "mod", "proc", "sys", "dev", "run", "tmp", "var/run":
        (root / name).mkdir(parents=True)
    keys = f"{lab.dir}/cluster.keys"
    for name, source in {**files, keys: keys}.items():
        target = root / name.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, target)
    found = {path.name.partition(".")[0]: path for path in kernel.rglob("*.ko*")}
    for i, path in enumerate(found[name] for name in modules if name in found):
        data = path.read_bytes()
        (root / f"mod/{i:02}.ko").write_bytes(lzma.decompress(data) if path.suffix == ".xz"
                                              else data)
    shutil.copytree(f"{lab.dir}/node2/data", f"{root}{lab.dir}/node2/data")
    (root / "node.toml").write_text(configuration)
    subprocess.run("find . | cpio -o -H newc --quiet > ../initrd", shell=True, cwd=root, check=True)
