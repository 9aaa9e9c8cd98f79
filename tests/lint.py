#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs one linter. Each linter is a test in the style suite.

  tests/lint.py clang-format       C and Java formatting, configured in .clang-format
  tests/lint.py clang-tidy BUILD   likely bugs in C, configured in .clang-tidy
  tests/lint.py shellcheck         shell scripts
  tests/lint.py flake8             Python style
  tests/lint.py mypy               Python types, outside tests/
  tests/lint.py gofmt              Go formatting
  tests/lint.py go-vet             likely bugs in Go code that needs no third-party module
  tests/lint.py eslint             JavaScript, including that of the status page
  tests/lint.py luacheck           Lua
  tests/lint.py php                PHP syntax
  tests/lint.py ruby               Ruby syntax and warnings
  tests/lint.py yamllint           the workflows, and their commands with ShellCheck
  tests/lint.py headers CC...      every header outside tests/ compiles on its own

All but the last skip the files listed in tests/before-linters.txt. The exit status is 0 if there
are no findings, 1 if there are, and 77 if the tool is not installed.
"""
import concurrent.futures
import glob
import json
import os
import platform
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import textwrap

ROOT = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
MARCH = {"x86_64": "-march=x86-64-v2", "aarch64": "-march=armv8-a+crc"}
FINDING = re.compile(r"^(\S+?)(:\d+:\d+: (?:warning|error|note): )", re.M)


def run(*command, data=None):
    return subprocess.run(command, input=data, capture_output=True, text=True, check=False)


def said(result):
    """What a tool found; one that fails without a finding says why on standard error."""
    return result.stdout or (result.stderr if result.returncode else "")


def all_files(*suffixes):
    """The source files with one of these suffixes, excluding build directories."""
    for folder, folders, names in os.walk("."):
        folders[:] = [f for f in folders if (f == ".ci" or f[0] != ".")
                      and not os.path.exists(os.path.join(folder, f, "meson-private"))]
        for name in names:
            if name.endswith(suffixes):
                yield os.path.normpath(os.path.join(folder, name))


def tree(*suffixes):
    """The files with one of these suffixes that the linters cover."""
    with open("tests/before-linters.txt", encoding="utf-8") as f:
        return sorted(set(all_files(*suffixes)) - set(f.read().splitlines()))


def is_shell(path):
    with open(path, "rb") as f:
        return re.match(rb"#!.*\bsh$|#!.*\bbash$|# shellcheck shell=", f.readline(80).strip())


def is_formatted(path):
    """Versions of clang-format disagree about the spaces around an operator or a string that
    follows a parenthesis, and after a pointer's star, so either form is accepted."""
    with open(path, encoding="utf-8") as f:
        texts = f.read(), run("clang-format", path).stdout
    texts = [re.sub(r"(\}|struct \w+) \* ", r"\1 *", text) for text in texts]
    return len({re.sub(r'\) ?([-~&*"]) ?', r")\1", text) for text in texts}) == 1


def clang_format():
    command = ["clang-format"]
    result = run(*command, "--dry-run", *tree(".c", ".h", ".cc", ".java"))
    files = sorted(set(re.findall(r"^(\S+?):\d+:\d+: warning: ", result.stderr, re.M)))
    files = [path for path in files if not is_formatted(path)]
    found = "".join(f"{path}: not formatted\n" for path in files)
    return found or said(result), " ".join([*command, "-i", *files])


def sources(build):
    """One compiler command for each covered source file, also for those of a unity build."""
    covered = {os.path.join(ROOT, path) for path in tree(".c", ".cc")}
    commands = {}
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as f:
        for entry in json.load(f):
            path = os.path.realpath(os.path.join(entry["directory"], entry["file"]))
            members = [path]
            if "-unity" in os.path.basename(path):
                with open(path, encoding="utf-8") as unit:
                    members = re.findall(r"#include *<(.*)>", unit.read())
            for member in covered.intersection(map(os.path.realpath, members)):
                command = entry["command"].rpartition(" -c ")[0] + " -c " + shlex.quote(member)
                commands.setdefault(member, {**entry, "file": member, "command": command})
    return commands


def clang_tidy(build):
    build = os.path.realpath(build)
    commands = sources(build)
    files = list(commands)
    found = {}
    with tempfile.TemporaryDirectory() as folder, concurrent.futures.ThreadPoolExecutor(
            len(os.sched_getaffinity(0))) as pool:
        with open(os.path.join(folder, "compile_commands.json"), "w", encoding="utf-8") as f:
            json.dump(list(commands.values()), f)
        command = ["clang-tidy", "--quiet", "-p", folder,
                   f"--header-filter=/({'|'.join(tree('.h'))})$"]
        parts = [files[at:at + 8] for at in range(0, len(files), 8)]
        for result in pool.map(lambda part: run(*command, *part), parts):
            text = FINDING.sub(lambda m: os.path.relpath(os.path.realpath(
                os.path.join(build, m[1]))) + m[2], said(result))
            for block in re.split(r"^(?=\S+:\d+:\d+: (?:warning|error): )", text, flags=re.M):
                found[block] = True  # a header's finding comes with each source that includes it
    names = sorted({block.split(":")[0] for block in found if block.strip()})
    again = ["clang-tidy", "-p", os.path.relpath(build), *names]
    return "".join(found), " ".join(again)


def shellcheck():
    command = ["shellcheck", "--external-sources"]
    files = sorted(filter(is_shell, tree("")))
    found = said(run(*command, *files))
    names = sorted(set(re.findall(r"^In (\S+) line \d+:$", found, re.M)))
    return found, " ".join([*command, *names])


def flake8():
    return said(run("flake8", *tree(".py"))), "tests/lint.py flake8"


def mypy():
    files = [path for path in sorted(tree(".py")) if not path.startswith("tests/")]
    command = ["env", "MYPYPATH=tests", "mypy", "--strict", "--follow-imports=silent",
               "--cache-dir=/dev/null", *files]
    result = run(*command)
    return said(result) if result.returncode else "", " ".join(command)


def gofmt():
    result = run("gofmt", "-l", *tree(".go"))
    found = "".join(f"{path}: not formatted\n" for path in result.stdout.split())
    return found or said(result), " ".join(["gofmt", "-w", *result.stdout.split()])


def go_vet():
    """Checks the Go package as a module, and each other file as a package of its own."""
    module = "dataplane/client/go"
    jobs = [(module, "on", "./...")]
    for path in tree(".go"):
        with open(path, encoding="utf-8") as f:
            imports = "".join(re.findall(r"^import \(.*?\)", f.read(), re.M | re.S))
        if not path.startswith(module) and not re.search(r'"\w+\.', imports):
            jobs.append((".", "off", path))
    with tempfile.TemporaryDirectory() as work:
        os.mkdir(f"{work}/src")
        os.symlink(f"{ROOT}/{module}", f"{work}/src/cairn")
        with open(f"{work}/cairn.pc", "w", encoding="utf-8") as f:
            f.write("Name: cairn\nDescription: -\nVersion: 0\n"
                    f"Cflags: -I{ROOT}/dataplane/client/include\n")
        os.environ.update(GOPATH=work, GOCACHE=f"{work}/cache", GOFLAGS="", PKG_CONFIG_PATH=work)
        found = [said(run("env", "-C", directory, f"GO111MODULE={modules}", "go", "vet", target))
                 for directory, modules, target in jobs]
    return "".join(found), "tests/lint.py go-vet"


def eslint():
    command = ["eslint", "--no-eslintrc", "--config", "tests/eslint.json", "--format", "unix"]
    found = said(run(*command, "--env", "node", *tree(".js")))
    for path in tree(".html"):
        with open(path, encoding="utf-8") as f:
            page = f.read()
        for script in re.finditer(r"<script>(.*?)</script>", page, re.S):
            found += said(run(*command, "--env", "browser", "--stdin", "--stdin-filename", path,
                              data="\n" * page.count("\n", 0, script.start()) + script[1]))
    return found, "tests/lint.py eslint"


def luacheck():
    result = run("luacheck", *tree(".lua"), "--formatter", "plain", "--std", "lua51",
                 "--read-globals", "redis", "cmsgpack", "ARGV", "KEYS")
    return said(result) if result.returncode else "", "tests/lint.py luacheck"


def php():
    results = [run("php", "-l", path) for path in tree(".php")]
    return "".join(r.stderr + r.stdout for r in results if r.returncode), "tests/lint.py php"


def ruby():
    return "".join(run("ruby", "-wc", path).stderr for path in tree(".rb")), "tests/lint.py ruby"


def yamllint():
    paths = sorted(glob.glob(".github/workflows/*.yml"))
    rules = "{extends: relaxed, rules: {line-length: disable}}"
    found = said(run("yamllint", "--strict", "--format", "parsable", "-d", rules, *paths))
    for path in paths:
        with open(path, encoding="utf-8") as f:
            text = re.sub(r"\$\{\{.*?\}\}", "expression", f.read()).replace(" - run:", "   run:")
        for step in re.finditer(r"^( +)run: ([|>]-?)?(.*\n(?:\1 .*\n|\n)*)", text, re.M):
            script = textwrap.dedent(step[3]) if "|" in (step[2] or "") else " ".join(
                step[3].split())
            result = run("shellcheck", "--shell=bash", "--severity=warning", "--format=gcc", "-",
                         data="\n" * text.count("\n", 0, step.start()) + script)
            found += re.sub(r"^-:", f"{path}:", said(result), flags=re.M)
    return found, "tests/lint.py yamllint"


def headers(*compiler):
    """The build already checks each header that some source file includes first."""
    unchecked = {path for path in all_files(".h") if not path.startswith("tests/")}
    for path in all_files(".c"):
        with open(path, encoding="utf-8") as f:
            first = re.search(r"^#include .(.*).$", f.read(), re.M)
        if first and not path.startswith("replication/"):  # a unity build proves nothing
            unchecked.discard(first[1])
    command = [*compiler, "-std=gnu17", "-D_GNU_SOURCE", "-I.", "-fsyntax-only",
               "-Werror=implicit-function-declaration", MARCH[platform.machine()]]
    return said(run(*command, *sorted(unchecked))), " ".join([*command, "HEADER"])


def main():
    tools = {"clang-format": clang_format, "clang-tidy": clang_tidy, "shellcheck": shellcheck,
             "flake8": flake8, "mypy": mypy, "gofmt": gofmt, "go-vet": go_vet, "headers": headers,
             "eslint": eslint, "luacheck": luacheck, "php": php, "ruby": ruby, "yamllint": yamllint}
    name, *args = sys.argv[1:] or [""]
    if name not in tools or bool(args) != (name in ("clang-tidy", "headers")):
        sys.exit(__doc__)
    program = "go" if name.startswith("go") else name
    os.environ["PATH"] = f"{ROOT}/.build/eslint/node_modules/.bin:{os.environ['PATH']}"
    if name != "headers" and not shutil.which(program):
        print(f"lint: {program} is not installed; run ./quickstart test --part lint")
        return 77
    if name == "clang-tidy":
        args = [os.path.realpath(args[0])]
    os.chdir(ROOT)
    found, command = tools[name](*args)
    if not found:
        return 0
    print(found)
    fixes = name in ("clang-format", "gofmt")
    print(f"{'To fix this' if fixes else 'To check again'}, run:\n{command}")
    return 1


if __name__ == "__main__":
    sys.exit(main())
