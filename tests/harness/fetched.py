# SPDX-License-Identifier: Apache-2.0
"""Downloads third-party programs and tests from this machine's package sources. They are cached
next to the build directory, and never installed."""
import fcntl
import glob
import os
import re
import shutil
import subprocess
import tempfile


def run(command, directory):
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=900,
                          check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(command)}: {done.stdout[-1000:]} {done.stderr[-2000:]}")
    return done.stdout


def once(build, name, make):
    """Returns the cached directory of that name, which make(directory) fills on first use."""
    cache = os.path.join(os.path.dirname(os.path.abspath(build)), "fetched")
    directory = os.path.join(cache, name)
    os.makedirs(cache, exist_ok=True)
    with open(directory + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # another test may be fetching the same files
        if os.path.exists(directory):
            return directory
        partial = tempfile.mkdtemp(dir=cache)
        try:
            make(partial)
            os.chmod(partial, 0o755)
            os.rename(partial, directory)
        finally:
            shutil.rmtree(partial, ignore_errors=True)
    return directory


def mirror():
    """Returns the first apt source that provides Debian 12."""
    for path in ["/etc/apt/sources.list", *sorted(glob.glob("/etc/apt/sources.list.d/*"))]:
        if os.path.isfile(path):
            with open(path) as f:
                found = re.search(r"^(?:deb (?:\[.*\] )?|URIs: )(\S+)(?: |\nSuites: )bookworm\s",
                                  f.read(), re.M)
            if found:
                return found[1]
    raise RuntimeError("no source of Debian 12 in /etc/apt")


def private_apt(directory, kind, suite):
    """Returns an apt-get command that keeps its state in `directory` and sees no packages."""
    for part in ("lists/partial", "cache", "tree"):
        os.makedirs(os.path.join(directory, part))
    with open(os.path.join(directory, "sources.list"), "w") as f:
        f.write(f"{kind} [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] "
                f"{mirror()} {suite} main\n")
    apt = ["apt-get", "-q", f"-oDir::Etc::SourceList={directory}/sources.list",
           "-oDir::Etc::SourceParts=/nonexistent", f"-oDir::State::Lists={directory}/lists",
           "-oDir::State::status=/dev/null", f"-oDir::Cache={directory}/cache"]
    run([*apt, "update"], directory)
    return apt


def unpacked(build, name, suite, packages):
    """Returns a root directory with these packages and their pure Python, PHP and Ruby parts."""
    def make(directory):
        apt = private_apt(directory, "deb", suite)
        plan = run([*apt, "install", "--simulate", "--no-install-recommends", *packages], directory)
        pure = re.findall(r"^Inst ((?:python3|php|ruby)-\S+) .*\[all\]", plan, re.M)
        run([*apt, "download", *pure], directory)
        for archive in glob.glob(os.path.join(directory, "*.deb")):
            run(["dpkg-deb", "--extract", archive, "tree"], directory)
        # Make the autoloaders use PHP's include path.
        run(["find", "tree", "-name", "[Aa]utoload*.php", "-exec", "sed", "-i",
             "s|/usr/share/php/||g", "{}", "+"], directory)
        shutil.rmtree(os.path.join(directory, "lists"))

    return os.path.join(once(build, name, make), "tree")


def source(build, package, suite):
    """The upstream tree of a source package."""
    def make(directory):
        apt = private_apt(directory, "deb-src", suite)
        run([*apt, "source", "--download-only", "--tar-only", package], directory)
        archive, = glob.glob(os.path.join(directory, "*.orig.tar.*z"))
        run(["tar", "-xf", archive, "-C", "tree", "--strip-components=1"], directory)
        shutil.rmtree(os.path.join(directory, "lists"))

    return os.path.join(once(build, f"{package}-{suite}", make), "tree")


def npm(build, name, packages):
    """Returns a directory in which Node.js finds these packages."""
    return once(build, name, lambda directory: run(
        ["npm", "install", "--prefix", directory, "--ignore-scripts", "--legacy-peer-deps",
         "--no-audit", "--no-fund", *packages], directory))


def redis_py(build):
    """A directory with conda-forge's redis-py, or without micromamba that of Debian 13."""
    if not shutil.which("micromamba"):
        return unpacked(build, "redis-py-1", "trixie", ["python3-redis"]) + \
            "/usr/lib/python3/dist-packages"
    root = once(build, "redis-py-current", lambda directory: run(
        ["micromamba", "create", "-y", "-p", f"{directory}/tree", "--override-channels", "-c",
         "conda-forge", "python=3.11", "redis-py", "async-timeout"], directory))
    return f"{root}/tree/lib/python3.11/site-packages"


def redis_server(directory):
    """redis-tools includes the server, whose mode depends on its program name."""
    path = os.path.join(directory, "redis-server")
    if not os.path.exists(path):
        os.symlink(shutil.which("redis-check-rdb"), path)
    return path


def seaweedfs(build):
    """The path of conda-forge's SeaweedFS, an S3 server. It needs micromamba."""
    return once(build, "seaweedfs", lambda directory: run(
        ["micromamba", "create", "-y", "-p", f"{directory}/prefix", "--override-channels", "-c",
         "conda-forge", "seaweedfs"], directory)) + "/prefix/bin/weed"
