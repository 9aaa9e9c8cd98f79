# SPDX-License-Identifier: Apache-2.0
"""Builds the initramfs of a guest, as lab.path("initrd")."""
import lzma
import pathlib
import re
import shutil
import subprocess


def with_libraries(program):
    """Returns the `files` that install the program in /bin."""
    linked = subprocess.run(["ldd", program], capture_output=True, text=True, check=False)
    return {f"bin/{pathlib.Path(program).name}": program,
            **{library: library for library in re.findall(r"/\S+", linked.stdout)}}


def read_module(path):
    return lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes()


def pack_files(lab, files, kernel, modules):
    """`files` maps paths in the guest to their sources.

    /mod holds the modules in load order, except those that are built into the kernel."""
    root = pathlib.Path(lab.path("root"))
    for name in "mod", "proc", "sys", "dev", "run", "tmp", "var/run":
        (root / name).mkdir(parents=True, exist_ok=True)
    for name, source in files.items():
        target = root / name.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, target)
    found = {path.name.partition(".")[0]: path for path in kernel.rglob("*.ko*")}
    for i, path in enumerate(found[name] for name in modules if name in found):
        (root / f"mod/{i:02}.ko").write_bytes(read_module(path))
    subprocess.run("find . | cpio -o -H newc --quiet > ../initrd", shell=True, cwd=root, check=True)


def pack(lab, files, kernel, modules, configuration):
    """Like pack_files, for a guest that takes over node 2 of a stopped lab."""
    root, keys = lab.path("root"), f"{lab.dir}/cluster.keys"
    shutil.copytree(f"{lab.dir}/node2/data", f"{root}{lab.dir}/node2/data")
    pathlib.Path(root, "node.toml").write_text(configuration)
    pack_files(lab, {**files, keys: keys}, kernel, modules)
