#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Usage: build.py PACKAGE_DIR [SYSROOT]

Repackage the Debian packages in PACKAGE_DIR as a relocatable archive and an RPM, in the same
directory. Both include every shared library except glibc, copied from SYSROOT or from this system.
The build fails if any file needs a newer glibc than RHEL 9 has."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import sbom  # noqa: E402

HERE = Path(__file__).resolve().parent
GLIBC_MINOR_MAX = 34
GLIBC_LIBRARY = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv))\.so\.\d+")
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
PRIVATE = "lib/cairn/private"
# Loaded with dlopen, so no ELF header names them.
LOADED = {"x86_64": ["libcurl.so.4", "libnettle.so.8", "libIPSec_MB.so.1"],
          "aarch64": ["libcurl.so.4", "libnettle.so.8"]}
STATIC_PACKAGES = ["libdpdk-dev", "libibverbs-dev", "libhiredis-dev", "lua-cjson-dev"]


def run(*command: str | Path) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True,
                          env=dict(os.environ, LC_ALL="C")).stdout


def files_of(tree: Path) -> list[Path]:
    return sorted(path for path in tree.rglob("*") if path.is_symlink() or path.is_file())


def binaries_of(tree: Path) -> list[Path]:
    return [*(tree / "bin").iterdir(), *(tree / "lib").glob("libcairn*.so.*.*")]


def substitute(path: Path, pattern: str, replacement: str) -> None:
    path.write_text(re.sub(pattern, replacement, path.read_text(), flags=re.M))


def unpack(packages: Path, root: Path, machine: str) -> Path:
    """Return a directory with the packages' files, without Debian's own conventions."""
    for package in packages.glob("*.deb"):
        run("dpkg-deb", "--extract", package, root)
    tree = root / "usr"
    for source in (root / "lib/systemd", *(tree / f"lib/{machine}-linux-gnu").iterdir()):
        source.rename(tree / "lib" / source.name)
    (tree / f"lib/{machine}-linux-gnu").rmdir()
    (root / "etc/cairn").rename(tree / "share/cairn")
    (tree / "share/zsh/vendor-completions").rename(tree / "share/zsh/site-functions")
    for link in (tree / "lib/cairn").glob("*-server"):
        link.unlink()
    for path in (tree / "lib/pkgconfig").iterdir():
        substitute(path, "^prefix=.*", "prefix=${pcfiledir}/../..")
        substitute(path, "^libdir=.*", "libdir=${pcfiledir}/..")
    return tree


def needed_by(path: Path) -> list[str]:
    return re.findall(r"\(NEEDED\).*\[(.*)\]", run("readelf", "--dynamic", path))


def add_libraries(tree: Path, sysroot: Path, machine: str) -> None:
    """The copies are unmodified, because a program's DT_RPATH also applies to its libraries."""
    sources = [sysroot / prefix / f"{machine}-linux-gnu" for prefix in ("usr/lib", "lib")]
    (tree / PRIVATE).mkdir()
    pending = LOADED[machine] + [name for path in binaries_of(tree) for name in needed_by(path)]
    while pending:
        copy = tree / PRIVATE / pending.pop()
        if copy.exists() or copy.name == "libcairn.so.0" or GLIBC_LIBRARY.fullmatch(copy.name):
            continue
        found = [source / copy.name for source in sources if (source / copy.name).exists()]
        if not found:
            sys.exit(f"{sources[0] / copy.name} is missing. Install its Debian package.")
        shutil.copyfile(found[0], copy)
        pending += needed_by(copy)
    for path in binaries_of(tree):
        run("patchelf", "--force-rpath", "--set-rpath", f"$ORIGIN/../{PRIVATE}", path)


def check_glibc(tree: Path) -> None:
    """Also reject versions without a number, such as GLIBC_PRIVATE and GLIBC_ABI_DT_RELR."""
    for path in [*binaries_of(tree), *(tree / PRIVATE).iterdir()]:
        needs = run("readelf", "--version-info", path).partition("Version needs section")[2]
        for version in re.findall(r"Name: (GLIBC_\S+)", needs):
            number = re.match(r"GLIBC_2\.(\d+)", version)
            if not number or int(number[1]) > GLIBC_MINOR_MAX:
                sys.exit(f"{path.relative_to(tree)} needs {version}, but the limit is glibc "
                         f"2.{GLIBC_MINOR_MAX}. Build on Debian 12, and avoid the functions that "
                         f"'objdump -T' lists with that version.")


def bundled_packages(tree: Path) -> list[str]:
    """The libraries of another architecture have the same packages as those of this system."""
    patterns = [f"*/lib/*-linux-gnu/{path.name}" for path in (tree / PRIVATE).iterdir()]
    return sorted(set(re.findall(r"^([^: ]+):", run("dpkg-query", "--search", *patterns), re.M)))


def bundled_provides(tree: Path) -> str:
    """Vulnerability scanners find private and statically linked libraries by these names."""
    sources = run("dpkg-query", "--show", "--showformat",
                  "${source:Package} ${source:Upstream-Version}\n", *bundled_packages(tree),
                  *STATIC_PACKAGES)
    return ", ".join(f"bundled({name}) = {re.split('[-+~]', version)[0]}"
                     for name, version in map(str.split, sorted(set(sources.splitlines()))))


def add_copyrights(tree: Path) -> None:
    owners = bundled_packages(tree)
    directory = tree / "share/doc/cairn/libraries"
    shutil.copytree("/usr/share/common-licenses", directory / "common-licenses")
    for owner in owners + STATIC_PACKAGES:
        shutil.copyfile(f"/usr/share/doc/{owner}/copyright", directory / f"{owner}.copyright")
    (directory / "README").write_text(
        f"The files in {PRIVATE} are unmodified copies from these Debian\n"
        "packages. You may replace them. Their sources are at https://snapshot.debian.org.\n\n" +
        run("dpkg-query", "--show", "--showformat",
            "${Package}: ${source:Package} ${source:Version}\n", *owners))


def list_contents(tree: Path, packages: Path, sysroot: Path, machine: str) -> str:
    distribution = sbom.host_distribution()
    own = [item for path in packages.glob("*.deb") for item in sbom.from_file(path, distribution)]
    return sbom.document(f"cairn-linux-{machine}", distribution,
                         own + sbom.from_installed(sysroot, bundled_packages(tree)))


def make_archive(tree: Path, version: str, machine: str, out: Path) -> None:
    for unit in (tree / "lib/systemd/system").glob("*.service"):
        substitute(unit, "(?<=[=+])/usr/bin/cairn", "/usr/local/bin/cairn")
    shutil.copy(HERE / "install.sh", tree / "lib/cairn")
    (tree / "lib/cairn/version").write_text(version + "\n")
    (tree / "lib/cairn/files").write_text("".join(
        f"{path.relative_to(tree)}\n" for path in [*files_of(tree), tree / "lib/cairn/files"]))
    (tree / "install.sh").symlink_to("lib/cairn/install.sh")
    tree = tree.rename(tree.with_name(f"cairn-{version}"))
    run("tar", "--create", "--gzip", "--sort=name", "--owner=0", "--group=0", "--numeric-owner",
        "--mode=go-w", f"--mtime=@{os.environ['SOURCE_DATE_EPOCH']}",
        "--file", out / f"{tree.name}-linux-{machine}.tar.gz", "-C", tree.parent, tree.name)


def make_rpm(tree: Path, version: str, machine: str, out: Path) -> None:
    work = tree.parent / "rpm"
    root = work / "root"
    shutil.copytree(tree, root / "usr", symlinks=True)
    (root / "etc").mkdir()
    (root / "usr/share/cairn").rename(root / "etc/cairn")
    (root / "usr/lib64").mkdir()
    for path in [*(root / "usr/lib").glob("libcairn*"), root / "usr/lib/pkgconfig"]:
        path.rename(root / "usr/lib64" / path.name)
    files = [f"/{path.relative_to(root)}" for path in files_of(root)]
    directories = {str(parent) for file in files for parent in Path(file).parents
                   if "cairn" in str(parent)}
    (work / "files").write_text("\n".join(files + [f"%dir {name}" for name in sorted(directories)]))
    macros = {"_topdir": work, "_dbpath": work / "db", "_rpmdir": out, "cairn_version": version,
              "cairn_work": work, "cairn_glibc": f"2.{GLIBC_MINOR_MAX}",
              "cairn_bundled": bundled_provides(tree)}
    run("rpmbuild", "-bb", "--quiet", "--target", f"{machine}-linux", HERE / "cairn.spec",
        *(f"--define={name} {value}" for name, value in macros.items()))


def main() -> None:
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    os.umask(0o022)
    packages = Path(sys.argv[1]).resolve()
    found = list(packages.glob("cairn_*.deb"))
    if len(found) != 1:
        sys.exit(f"{packages} needs exactly one cairn_*.deb. Run ./quickstart package.")
    version, architecture = run("dpkg-deb", "--show", "--showformat", "${Version} ${Architecture}",
                                found[0]).split()
    machine = MACHINES[architecture]
    for old in [*packages.glob("cairn-*.rpm*"), *packages.glob("cairn-*.tar.gz*")]:
        old.unlink()
    with tempfile.TemporaryDirectory() as work:
        tree = unpack(packages, Path(work), machine)
        os.environ["SOURCE_DATE_EPOCH"] = str(int((tree / "bin/cairnd").stat().st_mtime))
        sysroot = Path(sys.argv[2] if sys.argv[2:] else "/")
        add_libraries(tree, sysroot, machine)
        check_glibc(tree)
        add_copyrights(tree)
        contents = list_contents(tree, packages, sysroot, machine)
        (tree / "share/doc/cairn/sbom.cdx.json").write_text(contents)
        make_rpm(tree, version, machine, packages)
        make_archive(tree, version, machine, packages)
    for path in [*packages.glob("cairn-*.rpm"), *packages.glob("cairn-*.tar.gz")]:
        Path(f"{path}.cdx.json").write_text(contents)


main()
