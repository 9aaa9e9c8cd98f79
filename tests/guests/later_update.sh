#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# later_update.sh UPDATE OUT VERSION: copies an appliance's .efi file, and gives the copy another
# version. This is much faster than building a second image. Needs root.
set -eu -o pipefail
version=${3:?usage: later_update.sh UPDATE OUT VERSION}
update=$(realpath "$1") out=$(realpath "$2")
# shellcheck source=mgmt/image/files/usr/lib/cairn/signature
. "$(dirname "$0")/../../mgmt/image/files/usr/lib/cairn/signature"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

objcopy --dump-section .osrel=osrel --dump-section .initrd=initrd "$update" system.efi
mkdir first
cpio -i -D first --quiet < initrd
unsquashfs -quiet -no-progress -dest root first/system
sed -i "s/^VERSION_ID=.*/VERSION_ID=$version/" osrel
sed -i "s/^cairn [^ ]*/cairn $version/" root/usr/share/cairn/manifest
mksquashfs root first/system -noappend -quiet -no-progress -b 1M -comp zstd -Xcompression-level 1
(cd first && find . | cpio -o -H newc --quiet) > initrd

sections=()
for name in osrel initrd; do
	address=$(objdump -h "$update" | awk -v name=".$name" '$2 == name { print $4 }')
	sections+=(--add-section ".$name=$name" --change-section-vma ".$name=0x$address")
done
objcopy --remove-section .osrel --remove-section .initrd system.efi
objcopy "${sections[@]}" system.efi
sum_line < system.efi > sum
cat system.efi sum > "$out"
