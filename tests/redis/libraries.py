#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""libraries.py BUILD_DIR [NAME...]: checks the gateway's rows in
docs/reference/redis-applications.md. Without names, it also runs Django's own cache tests and kills
a node under the Node.js clients.

A program in applications/ takes a row's name and three addresses, prints the library's version, and
exits with 0 if the library works. Every row must work on Redis. With REDIS_CLUSTER in its
environment, it uses the library's cluster client (cluster_clients.py)."""
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import program
from harness import fetched, lab as labs, reference
from harness.lab import expect, note
from harness.resp import Client, Lab

NPM_PACKAGES = """ioredis@6.2.0 redis@6.4.0 connect-redis@9.0.0 express-session@1.19.0
    redlock4@npm:redlock@4.2.0 redlock5@npm:redlock@5.0.0-beta.2 redis-semaphore@5.8.0
    rate-limit-redis@6.0.1 rate-limit-redis4@npm:rate-limit-redis@4.3.1 express-rate-limit@8
    rate-limiter-flexible@11.7.1 fastify@5.12.10 @fastify/rate-limit@11.3.0 bullmq@6.9.0
    socket.io@4.8.4 @socket.io/redis-adapter@8.3.0""".split()
DEBIAN_PACKAGES = """python3-redis python3-limits python3-django-redis python3-rq python3-celery
    php-laravel-framework php-predis ruby-redis-clustering""".split()
MANUAL = os.path.join(program.HERE, "..", "..", "docs", "reference", "redis-applications.md")
SETTINGS = """
DATABASES = {{"default": {{"ENGINE": "django.db.backends.sqlite3"}}}}
CACHES = {{"default": {{"BACKEND": "django.core.cache.backends.redis.RedisCache",
                        "LOCATION": "redis://{}"}}}}
SECRET_KEY, USE_TZ = "tests", False
"""


def django(lab, build):
    tree = fetched.source(build, "python-django", "trixie")
    with open(lab.path("with_cairn.py"), "w") as f:
        f.write(SETTINGS.format(lab.redis(2)))
    done = subprocess.run(
        [program.DEBIAN_PYTHON, "runtests.py", "--settings", "with_cairn", "--parallel", "1",
         "cache.tests.RedisCacheTests"], cwd=os.path.join(tree, "tests"), capture_output=True,
        env=dict(os.environ, PYTHONPATH=f"{tree}:{lab.tmp}"), text=True, timeout=600, check=False)
    ran = re.search(r"Ran (\d+) tests.*\n\nOK(?: \(skipped=(\d+)\))?", done.stderr)
    expect(ran and int(ran[1]) - int(ran[2] or 0) >= 50, f"Django: {done.stderr[-4000:]}")
    note(f"Django: {ran[1]} tests, {ran[2] or 0} of them skipped by Django, none failed")


def rows():
    """Yields name, language, version and the missing command or Lua library, or None."""
    with open(MANUAL) as f:
        supported, unsupported = f.read().split("## Unsupported\n")
    for text in supported, unsupported:
        found = re.findall(r"^\| (?!Application)(.+?) \| (.+?) \| (.+?) \| (\w+)", text, re.M)
        expect(found, f"{MANUAL} lacks a table")
        for *row, command in found:
            yield *row, command if text is unsupported else None


def clear(addresses):
    for address in addresses:
        with Client(address) as client:
            client.says("OK", "FLUSHALL")
            client.says("OK", "SCRIPT", "FLUSH")


def run(command, addresses, env):
    return subprocess.run([*command, *addresses], cwd=os.path.join(program.HERE, "applications"),
                          env=dict(os.environ, **env), capture_output=True, text=True,
                          errors="replace", timeout=120, check=False)


def problem_of(on_redis, on_cairn, version, missing):
    if on_redis.returncode != 0:
        return f"fails on Redis: {on_redis.stderr[-2000:]}"
    if not re.match(rf"v?{re.escape(version)}\b", on_redis.stdout):
        return f"has version {on_redis.stdout}"
    if on_cairn.returncode == 0:
        return missing and "works, but is listed as unsupported"
    if missing and re.search(rf"{missing}.*Cairn|global variable '{missing}'",
                             on_cairn.stderr, re.I):
        return None
    return f"fails: {on_cairn.stderr[-2000:]}"


def install(build):
    """Returns the command for each language, and the environment in which they run."""
    modules = os.path.join(fetched.npm(build, "node-2", NPM_PACKAGES), "node_modules")
    root = fetched.unpacked(build, "applications-2", "trixie", DEBIAN_PACKAGES)
    commands = {"Python": [program.DEBIAN_PYTHON, "python.py"], "Node.js": ["node", "node.js"],
                "PHP": ["php", "-d", f"include_path={root}/usr/share/php", "php.php"],
                "Ruby": ["ruby", "ruby.rb"]}
    return commands, {"PYTHONPATH": f"{root}/usr/lib/python3/dist-packages", "NODE_PATH": modules,
                      "GEM_PATH": f"{root}/usr/share/rubygems-integration/all:"}


def applications(lab, commands, env, names):
    chosen, failed = [row for row in rows() if not names or row[0] in names], []
    expect(len(chosen) >= len(names), f"the manual lacks one of {names}")
    with reference.redis(lab.tmp) as redis:
        for name, language, version, missing in chosen:
            clear([redis, *lab.description()["redis"]])
            results = [run([*commands[language], name], addresses, env)
                       for addresses in ([redis] * 3, lab.description()["redis"])]
            problem = problem_of(*results, version, missing)
            note(f"{name} {version}: {problem or (f'needs {missing}' if missing else 'works')}")
            if problem:
                failed.append(name)
    expect(not failed, f"the manual is wrong about {failed}")


def test(build, names):
    commands, env = install(build)
    with Lab(build) as lab:
        lab.up_patient("--wal-bytes", "64MiB")
        applications(lab, commands, env, names)
        if not names:
            program.with_death(lab, 0, "node", "with_node.js", NODE_PATH=env["NODE_PATH"])
            lab.serving()
            django(lab, build)


if __name__ == "__main__":
    labs.main(test)
