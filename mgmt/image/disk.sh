#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# disk.sh DIRECTORY OUT [START_MIB [SECTOR_BYTES [gpt|dos]]]: writes a disk image whose boot
# partition holds the files of DIRECTORY.
# The same files make the same bytes; times are SOURCE_DATE_EPOCH.
set -eu -o pipefail
here=$(cd "$(dirname "$0")" && pwd)
out=$(realpath "$2")
start=${3:-1} sector=${4:-512} table=${5:-gpt}
cd "$1"
export TZ=UTC SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-0}
id=0CA1126A-0000-4000-8000-00000000000
# Behind it the data of a machine begin, which an image that is written later must not reach.
size=$(sed -n 's/^image_mib=\([0-9]*\).*/\1/p' "$here/files/usr/lib/cairn/disk")
esp=$(mktemp)
trap 'rm -f "$esp" "$esp.table"' EXIT

truncate -s "$((size - start - 1))M" "$esp"
mkfs.vfat -F 32 -S "$sector" -s $((4096 / sector)) -n CAIRN-ESP --invariant "$esp" > /dev/null
find . -mindepth 1 -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
find . -mindepth 1 | LC_ALL=C sort | while read -r name; do
	if [ -d "$name" ]; then
		mmd -i "$esp" "::${name#.}"
	else
		mcopy -m -i "$esp" "$name" "::${name#.}"
	fi
done
rm -f "$out"
truncate -s "${size}M" "$out"
extent="start=$(((start << 20) / sector)), size=$(($(stat -c %s "$esp") / sector))"
if [ "$table" = gpt ]; then
	printf '%s\n' "label: gpt" "label-id: ${id}1" \
		"$extent, type=uefi, name=cairn-esp, uuid=${id}2"
else
	printf '%s\n' "label: dos" "label-id: 0x${id%%-*}" "$extent, type=c, bootable"
fi > "$esp.table"
# Older versions of sfdisk cannot set the sector size. fdisk can, but does not report failure.
printf '%s\n' I "$esp.table" w | fdisk -b "$sector" "$out" > /dev/null
[ "$(partx -g -r -o START --sector-size "$sector" "$out")" = $((start << 11)) ]
dd if="$esp" of="$out" bs=1M seek="$start" conv=notrunc,sparse status=none
