#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that a seed of cairn-gateway-sim gives the same trace alone as after another seed.

usage: repeat.py CAIRN_GATEWAY_SIM
"""
import subprocess
import sys


def trace(*options):
    done = subprocess.run([sys.argv[1], *options, "--trace"], check=True, text=True,
                          stdout=subprocess.PIPE)
    return done.stdout.splitlines()[:-1]  # without the summary


alone, second = trace("--seed", "3"), trace("--from", "2", "--seeds", "2")
if len(alone) < 1000 or second[-len(alone):] != alone:
    sys.exit("seed 3 depends on something other than its number")
