# SPDX-License-Identifier: Apache-2.0
"""The job and the producer's loop of the Python applications."""
import os
import sys
import time


def record(job):
    time.sleep(0.2)
    while os.path.exists("wait"):
        time.sleep(0.2)
    with open("done", "a") as f:
        f.write(f"{job}\n")


def produce(version, enqueue):
    print(version, flush=True)
    for line in sys.stdin:
        try:
            enqueue(line.strip())
            print("acknowledged", flush=True)
        except Exception as error:
            print(repr(error), file=sys.stderr)
            print("failed", flush=True)
