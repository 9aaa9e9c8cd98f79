#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""portable.py BUILD_DIR [TEST...]: the archive, the RPM and the signed repositories, in root file
systems that have only glibc. That is conda-forge's 2.34 if micromamba is installed, and otherwise
this machine's. Needs root."""
import os
import platform
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import fetched, resp
from harness.libcairn import endpoints_of
from harness.namespaces import isolate
from hosts import ROOT, expect, main, make_packages, note, run
from releases import BUILD, base_rpm, one, repack, two_releases

GLIBC = ["ld-linux*", "libc.so.6", "libm.so.6", "libdl.so.2", "libpthread.so.0", "libresolv.so.2"]
HOME = "/srv/any place"


def find_glibc(build):
    if not shutil.which("micromamba"):
        note("micromamba is not installed, so the roots get this machine's glibc")
        return Path(f"/lib/{platform.machine()}-linux-gnu")
    package = f"sysroot_linux-{platform.machine().removeprefix('x86_')}=2.34"
    return one(fetched.once(build, "glibc-2.34", lambda directory: fetched.run(
        ["micromamba", "create", "-y", "-p", f"{directory}/env", "--override-channels", "-c",
         "conda-forge", package], directory)), "env/*-conda-linux-gnu/sysroot/lib64")


def attempt(*command, **options):
    return subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          check=False, **options)


def output(*command, **options):
    done = attempt(*command, **options)
    expect(done.returncode == 0, f"{done}")
    return done.stdout


def refused(text, *command, **options):
    done = attempt(*command, **options)
    expect(done.returncode != 0 and text in done.stdout + done.stderr, f"wanted '{text}': {done}")


class Bench:
    def __init__(self, build, work):
        self.work, self.glibc, self.mounts = work, find_glibc(build), []
        self.packages = os.environ.get("CAIRN_PACKAGES", work / "packages")
        if "CAIRN_PACKAGES" not in os.environ:
            make_packages(build, self.packages)
        self.first, self.second = two_releases(self.packages, work)

    def root(self, name):
        root = self.work / name
        for directory in "usr/lib64", "usr/bin", "etc", "tmp", "var/tmp", "proc", "sys", "dev":
            (root / directory).mkdir(parents=True)
        for link, target in ("lib64", "usr/lib64"), ("lib", "usr/lib64"), ("bin", "usr/bin"):
            (root / link).symlink_to(target)
        for pattern in GLIBC:
            for library in self.glibc.glob(pattern):
                shutil.copy(library, root / "usr/lib64")
        self.bind(root, "/proc")  # the dynamic linker reads $ORIGIN from it
        return root

    def bind(self, root, *directories):
        for directory in directories:
            self.mounts.append(f"{root}{directory}")
            run("mount", "--rbind", directory, self.mounts[-1])

    def rpm_root(self, name, glibc="2.34"):
        """Scriptlets need a shell. tests/provision/fresh.py runs them with systemd."""
        root = self.root(name)
        shutil.copy(shutil.which("busybox"), root / "bin/sh")
        rpm = ["rpm", "--root", root]
        output(*rpm, "--install", base_rpm(self.work, glibc))
        return root, rpm


def test_archive(bench):
    """The programs run in the root. Only the scripts that drive them run outside it."""
    root, build = bench.root("archive"), bench.work / "wrappers"
    os.makedirs(f"{root}{HOME}")
    run("tar", "-xf", one(bench.first, "*.tar.gz"), "-C", f"{root}{HOME}", "--strip-components=1")
    note(output("chroot", root, "/lib64/libc.so.6").splitlines()[0])
    bench.bind(root, "/sys", "/dev", "/var/tmp")
    for wrapper in build / "mgmt/cairnctl", build / "perf/cairn-bench":
        wrapper.parent.mkdir(parents=True)
        wrapper.write_text(f'#!/bin/sh\nexec chroot {root} "{HOME}/bin/{wrapper.name}" "$@"\n')
        wrapper.chmod(0o755)
    for program in Path(f"{root}{HOME}/bin").iterdir():
        output("chroot", root, f"{HOME}/bin/{program.name}", "--help")
    run(ROOT / "tests/smoke/quickstart_job.sh", build, env=dict(os.environ, TMPDIR="/var/tmp"))
    check_clients(root, build)


def check_clients(root, build):
    """The demo uses neither Lua nor libcairn.so, which must find the private Nettle."""
    flags = output("pkg-config", "--cflags", "--libs", "cairn",
                   env=dict(os.environ, PKG_CONFIG_PATH=f"{root}{HOME}/lib/pkgconfig"))
    source = f"{root}{HOME}/share/doc/libcairn-dev/examples/example.c"
    output("sh", "-c", f"cc -o {root}/example '{source}' {flags}")
    with resp.Lab(build) as lab:
        lab.up("--nodes", 1, "--secure", "--wal-bytes", "32MiB")
        lab.await_gateway(0)
        with resp.Client(lab.operator(0)) as client:
            client.says(b"[3]", "EVAL", "return cjson.encode({bit.bor(1, 2)})", 0)
        key = Path(lab.description()["run"], "node0/client.key")
        output("chroot", root, "/example", endpoints_of(lab),
               env=dict(os.environ, LD_LIBRARY_PATH=f"{HOME}/lib", CAIRN_KEY=key))


def test_symbols(bench):
    def add_program(tree):
        output("cc", "-xc", "-", "-o", tree / "usr/bin/newer",
               input="#include <stdlib.h>\nint main(void) { return arc4random() > 0; }")

    repack(bench.packages, bench.work / "newer", 3, add_program)
    refused("bin/newer needs GLIBC_2.36", BUILD, bench.work / "newer")
    expect(all(name.endswith(".deb") for name in os.listdir(bench.work / "newer")), "no output")


def test_rpm(bench):
    _, rpm = bench.rpm_root("old", glibc="2.28")
    refused("glibc >= 2.34 is needed", *rpm, "--install", one(bench.first, "*.rpm"))
    root, rpm = bench.rpm_root("rpm")
    for release, option in (bench.first, "--install"), (bench.second, "--upgrade"):
        output(*rpm, option, one(release, "*.rpm"))
        expect(output(*rpm, "--query", "cairn") == one(release, "*.rpm").stem + "\n", "the version")
        expect((root / "usr/lib/cairn/obsolete").exists() == (release == bench.first), "the files")
        output(*rpm, "--verify", "cairn")
        for program in (root / "usr/bin").glob("cairn*"):
            output("chroot", root, program.name, "--help")
    (root / "etc/cairn/node.toml").touch()
    output(*rpm, "--erase", "cairn")
    left = output("find", ".", "-xdev", "-path", "*cairn*", cwd=root).split()
    expect(left == ["./etc/cairn", "./etc/cairn/node.toml"], f"only the settings stay: {left}")


def check_apt(work, site):
    state = work / "apt"
    for directory in "lists/partial", "cache":
        (state / directory).mkdir(parents=True)
    apt = ["apt-get", "-oDir::Etc::SourceList=/dev/null", f"-oDir::Etc::SourceParts={site}",
           f"-oDir::State::Lists={state}/lists", f"-oDir::Cache={state}/cache",
           "-oAPT::Sandbox::User=root", "-oAPT::Update::Error-Mode=any"]
    output(*apt, "update")
    output(*apt, "download", "cairn", cwd=state)
    expect(one(state, "*.deb").read_bytes() == one(site, "apt/cairn_*").read_bytes(), "the package")
    run("sed", "-i", "s/^Origin: Cairn/Origin: Other/", site / "apt/InRelease")
    one(state, "lists/*InRelease").unlink()
    refused("BADSIG", *apt, "update")


def check_dnf(bench, site):
    def install(name):
        root, _ = bench.rpm_root(name)
        return root, ["dnf", "--assumeyes", f"--installroot={root}", "--releasever=9",
                      f"--setopt=reposdir={site}", "install", "cairn"]

    root, command = install("dnf")
    output(*command)
    output("chroot", root, "cairnd", "--version")
    with open(site / "rpm/repodata/repomd.xml", "a") as index:
        index.write("\n")
    refused("Bad GPG signature", *install("dnf-damaged")[1])


def test_contents(bench):
    """The bills name statically linked and bundled libraries by their source packages."""
    for pattern in "*.rpm", "*.tar.gz":
        bill = Path(f"{one(bench.second, pattern)}.cdx.json").read_text()
        for source in "cairn", "dpdk", "rdma-core", "hiredis", "lua-cjson", "openssl", "nettle":
            expect(f"upstream={source}%40" in bill, f"the bill of {pattern} lists {source}")
    expect(output("tar", "-xOf", one(bench.second, "*.tar.gz"), "--wildcards",
                  "*/sbom.cdx.json").strip() == bill.strip(), "the archive contains its bill")


def test_repositories(bench):
    release, site = shutil.copytree(bench.second, bench.work / "release"), bench.work / "site"
    (bench.work / "gnupg").mkdir(0o700)
    env = dict(os.environ, GNUPGHOME=str(bench.work / "gnupg"))
    command = [ROOT / "mgmt/packaging/repositories.sh", release, site, f"file://{site}"]
    try:
        refused("0 secret keys", *command, env=env)
        output("gpg", "--batch", "--passphrase=", "--quick-generate-key", "test", "rsa2048",
               env=env)
        output(*command, env=env)
        output("gpg", "--verify", "SHA256SUMS.asc", "SHA256SUMS", cwd=release, env=env)
    finally:
        run("gpgconf", "--kill", "gpg-agent", env=env)
    checked = output("sha256sum", "--check", "SHA256SUMS", cwd=release)
    expect(len(checked.splitlines()) == len(os.listdir(release)) - 2, f"all files: {checked}")
    check_apt(bench.work, site)
    check_dnf(bench, site)


def test(build, names):
    expect(os.geteuid() == 0, "chroot needs root: this test did not run")
    work = Path(tempfile.mkdtemp(prefix="cairn-portable-", dir="/tmp"))
    mounts = []
    try:
        bench = Bench(build, work)
        mounts = bench.mounts
        isolate()
        for name in names or ("symbols", "archive", "rpm", "contents", "repositories"):
            globals()["test_" + name](bench)
            note(f"passed: {name}")
    finally:
        for mount in mounts:
            run("umount", "--lazy", mount)
        shutil.rmtree(work)


main(test)
