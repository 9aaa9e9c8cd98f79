#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bindings.py BUILD_DIR short|python|go: the Python or Go package, installed outside the checkout.

`short` runs the Python cases that need no fault. The others run all cases of their language, and
then its election example while the leader and a node are killed."""
import importlib.util
import itertools
import os
import queue
import re
import shutil
import subprocess
import sys
import threading
import zipfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note

CASES = Path(__file__).resolve().parent / "bindings"
ROOT = CASES.parents[3]
CLIENT = ROOT / "dataplane/client"


def run(lab, *command, **env):
    done = subprocess.run(list(map(str, command)), cwd=lab.tmp, env=lab.env | env, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    expect(done.returncode == 0, f"{done.args}: exit {done.returncode}\n{done.stdout[-6000:]}")
    return done.stdout.strip()


def fault_env(lab):
    """Lets the cases pause the cluster and use a restricted credential."""
    lab.ctl("client", "add", "reader", "--read", "public/", "--out", lab.path("reader.key"), code=0)
    return {"TEST_CREDENTIAL": lab.path("reader.key"), "TEST_FAULTS": "1"}


def python_with(module):
    """Debian installs its packages only for its own interpreter."""
    return sys.executable if importlib.util.find_spec(module) else "/usr/bin/python3"


def python(lab, library, short):
    wheel = run(lab, ROOT / "mgmt/packaging/python_wheel.py", library, lab.tmp)
    shutil.copy(CASES / "python_cases.py", lab.tmp)
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(lab.tmp if short else lab.path("unpacked"))
    if short:
        note(run(lab, sys.executable, "-Werror", "python_cases.py"))
        return None
    for threads, mode in itertools.product(("gevent", "eventlet"), ("all", "threads", "late")):
        run(lab, python_with(threads), CASES / "green_cases.py", threads, mode,
            PYTHONPATH=lab.path("unpacked"))
    run(lab, sys.executable, "-m", "venv", "venv")
    run(lab, lab.path("venv/bin/pip"), "install", "--no-index", wheel)
    interpreter = lab.path("venv/bin/python")
    note(run(lab, interpreter, "-Werror", "python_cases.py", **fault_env(lab)))
    example = shutil.copy(CLIENT / "python/examples/election.py", lab.tmp)
    expect(len(Path(example).read_text().splitlines()) <= 10, "the example has at most 10 lines")
    return [interpreter, example]


def go(lab, library):
    """Follows docs/reference/go.md, with the files that libcairn-dev installs."""
    prefix = Path(lab.path("prefix"))
    shutil.copytree(CLIENT / "include", prefix)
    shutil.copytree(CLIENT / "go", prefix / "cairn")
    for name in "libcairn.so", "libcairn.so.0":
        shutil.copy(library, prefix / name)
    (prefix / "cairn.pc").write_text("Name: cairn\nDescription: -\nVersion: 0\n"
                                     f"Cflags: -I{prefix}\nLibs: -L{prefix} -lcairn\n")
    lab.env |= {"PKG_CONFIG_PATH": str(prefix), "LD_LIBRARY_PATH": str(prefix), "GOPROXY": "off",
                "GOCACHE": lab.path("cache"), "GOPATH": lab.path("go"), "GOFLAGS": ""}
    os.mkdir(lab.path("cases"))
    shutil.copy(CASES / "cases_test.go", lab.path("cases"))
    example = shutil.copy(CLIENT / "go/examples/election/main.go", lab.tmp)
    body = re.search(r"^func main\(\) {\n(.*)^}", Path(example).read_text(), re.M | re.S)[1]
    expect(len(body.splitlines()) <= 10, "the example's main has at most 10 lines")
    run(lab, "go", "mod", "init", "application")
    run(lab, "go", "mod", "edit", "-require=cairn@v0.0.0", f"-replace=cairn={prefix}/cairn")
    run(lab, "go", "build", "-o", "election", ".")
    note(run(lab, "go", "test", "-race", "-v", "./cases", **fault_env(lab)))
    for name in "PKG_CONFIG_PATH", "LD_LIBRARY_PATH":
        del lab.env[name]
    return published_go_module(lab)


def published_go_module(lab):
    """Builds the example from a vendored copy of the module, without an installed libcairn."""
    module, directory = "example.org/cairn/go", lab.path("published")
    run(lab, ROOT / "mgmt/packaging/go_module.py", module, directory)
    shutil.rmtree(lab.path("cases"))
    shutil.copy(f"{directory}/examples/election/main.go", lab.tmp)
    run(lab, "go", "mod", "edit", "-droprequire=cairn", "-dropreplace=cairn",
        f"-require={module}@v0.0.0", f"-replace={module}={directory}")
    run(lab, "go", "mod", "vendor")
    shutil.rmtree(directory)
    advice = run(lab, "sh", "-c", "! go build .", CGO_ENABLED="0")
    expect("set_CGO_ENABLED_to_1" in advice and advice.count("undefined") == 1, advice)
    run(lab, "go", "build", "-o", "election", ".")
    return [lab.path("election")]


def election(lab, command):
    terms, candidates = queue.Queue(), {}

    def report(candidate):
        for line in candidate.stdout:
            terms.put((line.split()[0], int(line.split()[-1])))

    def next_leader(token):
        """A busy machine may make a leader lose its term, so several terms may have begun."""
        while True:
            try:
                name, newer = terms.get(timeout=60)
            except queue.Empty:
                expect(False, f"no candidate leads after the token {token}")
            expect(newer > token, f"the token {newer} follows {token}")
            token = newer
            if name in candidates and terms.empty():
                note(f"{name} leads with the token {token}")
                return name, token

    lab.serving()
    for name in "a", "b", "c":
        candidates[name] = subprocess.Popen([*command, name], cwd=lab.tmp, env=lab.env, text=True,
                                            stdout=subprocess.PIPE)
        lab.children.append(candidates[name])
        threading.Thread(target=report, args=[candidates[name]], daemon=True).start()
    leader, token = next_leader(0)
    candidates.pop(leader).kill()
    leader, token = next_leader(token)
    lab.ctl("lab", "kill", 0, code=0)  # the first endpoint, which the candidates are using
    lab.ctl("kv", "put", "probe", "the cluster serves", "--timeout", "30s", code=0)
    expect(all(c.poll() is None for c in candidates.values()), "the candidates survive the node")
    candidates.pop(leader).kill()
    next_leader(token)


def test(build, args):
    library = Path(build).resolve() / "dataplane/client/libcairn.so.0"
    with Lab(build) as lab:
        for name in "PYTHONPATH", "LD_LIBRARY_PATH", "CAIRN_KEY", "CAIRN_HOST":
            lab.env.pop(name, None)
        lab.env["PATH"] = f"{lab.bin}:{lab.env['PATH']}"  # the packages ask cairnctl for the lab
        lab.up("--shards", 4)
        example = go(lab, library) if args == ["go"] else python(lab, library, args == ["short"])
        if example:
            election(lab, example)


main(test)
