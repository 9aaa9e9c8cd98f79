#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# variant.sh IMAGE OUT SECTOR_BYTES [BOARD]: rewrites a generic image for another sector size or
# with a board's boot firmware. The system file is unchanged, so all variants use the same updates.
# docs/guides/hardware.md describes the files in boards/.
set -eu -o pipefail
here=$(cd "$(dirname "$0")" && pwd)
image=$1 out=$2 sector_bytes=$3 board=${4:-}
arch=arm64 table=gpt
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck source=mgmt/image/debian.sh
. "$here/debian.sh"

# entries KEYWORD: prints the arguments of the board's lines that start with KEYWORD.
entries() {
	[ -z "$board" ] || sed -n "s/^$1 //p" "$here/boards/$board"
}

# locate PACKAGE:PATH: prints a file of a Debian package, and adds its licence and version to the
# image. The package "boot" is the generic image's boot partition.
locate() {
	local package=${1%%:*} directory=$work/boot
	if [ "$package" != boot ]; then
		directory=$(debian_unpack "$package") || return
		install -D "$directory/usr/share/doc/$package/copyright" \
			"$work/boot/licences/$package"
		echo "$package $(sed -n 's/^Version: //p' "$directory/DEBIAN/control") $arch" \
			>> "$work/manifest"
		cp "$directory/DEBIAN/control" "$work/contents/$package"
	fi
	ls "$directory/${1#*:}"
}

start=$(($(sfdisk -d "$image" | sed -n 's/.* start= *\([0-9]*\),.*/\1/p') * 512))
mkdir "$work"/{boot,contents}
mcopy -s -i "$image@@$start" ::/ "$work/boot"
cp "${image%.img}.manifest" "$work/manifest"
cp "${image%.img}.cdx.json" "$work/contents"
while read -r source; do
	file=$(locate "$source")
	cp "$file" "$work/boot"
done < <(entries file)
[ -z "$(entries remove)" ] || rm -r "${work:?}/boot/$(entries remove)"
[ -z "$(entries config)" ] || entries config > "$work/boot/config.txt"
[ -z "$(entries table)" ] || table=$(entries table)
read -r loader offset_kib <<< "$(entries loader)"
[ -z "$loader" ] || loader=$(locate "$loader")

"$here/disk.sh" "$work/boot" "$out" $((start >> 20)) "$sector_bytes" "$table"
[ -z "$loader" ] || dd if="$loader" of="$out" bs=1M seek=$((offset_kib << 10)) oflag=seek_bytes \
	conv=notrunc status=none
LC_ALL=C sort -u "$work/manifest" > "${out%.img}.manifest"
"$here/../packaging/sbom.py" "$(basename "$out" .img)" "$distribution" "$work"/contents/* \
	> "${out%.img}.cdx.json"
