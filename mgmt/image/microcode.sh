#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# microcode.sh FIRMWARE_DIRECTORY OUT: writes the cpio archives from which Linux loads Intel's
# and AMD's microcode before it starts the other CPUs. Intel's comes first, as it must stay aligned.
set -eu -o pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
amd=kernel/x86/microcode/AuthenticAMD.bin

iucode_tool --quiet --overwrite --write-earlyfw="$2" "$1/intel-ucode"
cat "$1"/amd-ucode/*.bin | install -D -m 644 /dev/stdin "$work/$amd"
touch -d @0 "$work/$amd"
cpio -o -H newc -R 0:0 --reproducible --quiet -D "$work" <<< $amd >> "$2"
