#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""manual_programs.py BUILD_DIR: runs the manual's C, Python and Go code for libcairn as printed,
with only CAIRN_ENDPOINTS and CAIRN_KEY set. A fragment gets the declarations that it leaves to the
reader, and a check of its effect. Needs root."""
import re
import subprocess
import sys
import textwrap
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import dpdk_client
from harness.cabling import run as run_command
from harness.lab import Lab, expect, main, note
from harness.namespaces import isolate

ROOT = Path(__file__).resolve().parents[3]
CLIENT = ROOT / "dataplane/client"

C_START = """
#include <stdio.h>
#include <stdlib.h>
#include <cairn_dpdk.h>
#include <cairn_lease.h>
#include <cairn_log.h>
#include <cairn_txn.h>
#include <cairn_watch.h>
#define DONE(ok) exit(puts((ok) ? "done" : "failed") < 0)
int main(void) {
struct cairn_options options = { 0 };
struct cairn_result result = { .status = CAIRN_UNKNOWN };
struct cairn *c;
if (cairn_connect(&options, &c) != 0) return 1;
"""
# By page: the code before and after the fragment.
C_FRAGMENTS = {
    "kernel-bypass": ('struct cairn_bytes key = cairn_text("config/mode");',
                      "DONE(result.status == CAIRN_OK);"),
    "leases": ("", "DONE(result.status == CAIRN_OK);"),
    "locks": ("#define do_work(token) DONE(token > 0)", ""),
    "logs": ('#define apply(e) (void)e\n#define reply() DONE(1)\n'
             'struct cairn_bytes record = cairn_text("ticket");', ""),
    "transactions": ('struct cairn_bytes from = cairn_text("a"), to = cairn_text("b"), value = to;'
                     "cairn_put(c, from, value, &result);"
                     "struct cairn_version version = result.version;",
                     "DONE(cairn_get(c, to, &(struct cairn_result) { 0 }) == CAIRN_OK);"),
    "watches": ("#define cache_set(key, value) DONE(value.bytes == 2)\n"
                "#define cache_remove(key) DONE(0)", ""),
}
# Printing an event or waiting for the lease's end would otherwise continue forever.
PYTHON_START = """
import asyncio, sys, cairn
from cairn import txn
client, keys = cairn.Client(), ["greeting"]
def print(*words):
    sys.stdout.write(f"{words}\\n")
    sys.exit()
def work_remains():
    return True
def write_to_storage(fencing_token):
    print("token", fencing_token > 0)
cairn.Lease.wait_ended = lambda lease: client.get("services/web/1") or sys.exit(1)
async def main():
"""
# For each block: the expression to print after it, and the output.
PYTHON_OUTPUTS = [("", "b'hello'"), ("", "b'config/mode', b'on'"), ("", "'token', True"),
                  ("client.get('report/body')", "b'done'"), ("values", "[b'hello']")]
GO_START = """package main
import ("cairn"; "context"; "fmt"; "log"; "time")
func main() {
ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
defer cancel()
"""


def blocks(language):
    """The pages about Redis describe other projects' clients."""
    return [(page.stem, code) for page in sorted((ROOT / "docs").rglob("*.md"))
            for code in re.findall(rf"^```{language}\n(.*?)^```", page.read_text(), re.M | re.S)
            if not page.stem.startswith("redis")]


def run(lab, env, *command):
    done = subprocess.run(list(map(str, command)), cwd=lab.tmp, env=env, text=True, timeout=300,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    expect(done.returncode == 0, f"{done.args}: exit {done.returncode}\n{done.stdout}")
    return done.stdout


def c_programs(lab, env, libraries):
    for page, code in blocks("c"):
        wanted = "hello\n"
        if "int main" not in code:
            before, after = C_FRAGMENTS[page]
            code = re.sub(r'"pci:[^"]*", .address = "[^"]*"',
                          f'"af_packet:near0", .address = "{dpdk_client.ADDRESS}"', code)
            code, wanted = f"{C_START}{before}\n{{\n{code}{after}\n}}}}\n", "done\n"
        Path(lab.path("program.c")).write_text(code)
        run(lab, env, "cc", "-Wall", "-Werror", "-Wno-unused", "program.c", f"-I{CLIENT}/include",
            f"-L{libraries}", f"-L{libraries}/dpdk", "-lcairn-dpdk", "-lcairn", "-o", "program")
        output = run(lab, env, "./program")
        expect(output.endswith(wanted), f"{page}: {output}")
        note(f"C, {page}: ok")


def python_programs(lab, env):
    found = blocks("python")
    expect(len(found) == len(PYTHON_OUTPUTS), f"each Python block has an expected output: {found}")
    for (page, code), (effect, wanted) in zip(found, PYTHON_OUTPUTS):
        if not code.startswith("import cairn"):
            code = (PYTHON_START + textwrap.indent(f"{code}print({effect})\n", " ") +
                    "asyncio.run(main())")
        output = run(lab, env, sys.executable, "-Bc", code)
        expect(wanted in output, f"{page}: {output}")
        note(f"Python, {wanted}: ok")


def go_program(lab, env, libraries):
    """The page's fragments continue one another."""
    code = "".join(code for _, code in blocks("go"))
    Path(lab.path("main.go")).write_text(
        f'{GO_START}{code}fmt.Println(version.Number > 0, result.Succeeded)\n}}\n')
    Path(lab.path("cairn.pc")).write_text("Name: cairn\nDescription: -\nVersion: 0\nCflags: "
                                          f"-I{CLIENT}/include\nLibs: -L{libraries} -lcairn\n")
    env = env | {"PKG_CONFIG_PATH": lab.tmp, "GOPROXY": "off", "GOCACHE": lab.path("cache"),
                 "GOPATH": lab.path("go")}
    run(lab, env, "go", "mod", "init", "application")
    run(lab, env, "go", "mod", "edit", "-require=cairn@v0.0.0", f"-replace=cairn={CLIENT}/go")
    output = run(lab, env, "go", "run", "main.go")
    expect("config/mode" in output and output.endswith("true true\n"), output)
    note("Go: ok")


def test(build, _):
    isolate()
    libraries = Path(build).resolve() / "dataplane/client"
    with Lab(build) as lab:
        dpdk_client.start_lab(lab, "veth")
        key = lab.path("cairn.key")  # as from `cluster create`
        lab.ctl("client", "add", "admin", "--read", "", "--write", "", "--write", ".redis/",
                "--out", key, code=0)
        run_command("ip link add near0 type veth peer name near1")
        run_command("ip link set near0 up arp off")
        run_command(f"ip link set near1 master {lab.description()['bridge']} up")
        lab.ctl("kv", "put", "config/mode", "on", code=0)
        lab.ctl("kv", "put", "checking", 100, code=0)
        env = {"PATH": lab.env["PATH"], "PYTHONPATH": str(CLIENT / "python"),
               "LD_LIBRARY_PATH": f"{libraries}:{libraries}/dpdk",
               "CAIRN_ENDPOINTS": dpdk_client.ENDPOINTS, "CAIRN_KEY": key}
        c_programs(lab, env, libraries)
        python_programs(lab, env)
        go_program(lab, env, libraries)


main(test)
