# SPDX-License-Identifier: Apache-2.0
"""A redis-py client. clients.py describes the interface."""
import itertools
import sys
import time

import redis

scope = {"redis": redis}
exec(sys.argv[2], scope)
print(redis.__version__, flush=True)
for number in itertools.count():
    try:
        scope["client"].set(f"{sys.argv[1]}:{number}", number)
        print(number, flush=True)
    except redis.RedisError as error:
        print(error, file=sys.stderr)
    time.sleep(0.05)
