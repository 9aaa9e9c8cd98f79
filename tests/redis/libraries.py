#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""libraries.py BUILD_DIR: Node's clients and what is built on them; and Django's own tests of its
cache. Debian 12's Django has no backend for Redis, so they are those of Debian 13's."""
import os
import re
import subprocess

import fetched
import program
from resp import Lab, labs
from lab import expect, note

PACKAGES = """ioredis@6.2.0 redis@6.4.0 connect-redis@9.0.0 express-session@1.19.0
    redlock4@npm:redlock@4.2.0 redlock5@npm:redlock@5.0.0-beta.2 redis-semaphore@5.8.0
    rate-limit-redis@6.0.1 rate-limit-redis4@npm:rate-limit-redis@4.3.1 express-rate-limit@8
    rate-limiter-flexible@11.7.1""".split()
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


def test(build, _):
    modules = os.path.join(fetched.npm(build, "node-1", PACKAGES), "node_modules")
    with Lab(build) as lab:
        lab.up_patient("--wal-bytes", "64MiB")
        program.with_death(lab, 0, "node", "with_node.js", NODE_PATH=modules)
        lab.serving()
        django(lab, build)


labs.main(test)
