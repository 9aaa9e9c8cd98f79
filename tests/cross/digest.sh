#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Checks that the same simulator seeds produce the same digest on x86-64 and on emulated arm64.
set -eu
cd "$(dirname "$0")/../../.build"
sysroot=$(sed -n "s/^sysroot = '\(.*\)'/\1/p" arm64.cross)
seeds=(--seeds 24 --from 1 --digest-only)
x86=$(release/tests/sim/cairn-sim "${seeds[@]}")
arm=$(qemu-aarch64-static -L "$sysroot" arm64/tests/sim/cairn-sim "${seeds[@]}")
echo "x86-64: $x86, arm64: $arm"
[ -n "$x86" ] && [ "$x86" = "$arm" ]
