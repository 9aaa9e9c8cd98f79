#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# iso.sh IMAGE OUT: repackages a generic image as an installation CD, for virtual media.
set -eu -o pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export TZ=UTC SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-315532800}

start=$(($(partx -g -r -n 1 -o START "$1") * 512))
mkdir "$work"/{boot,iso}
mcopy -s -m -i "$1@@$start" ::/ "$work/boot"
# A CD takes no updates, so its file system needs little free space.
truncate -s "$(($(du -sm --apparent-size "$work/boot" | cut -f 1) + 40))M" "$work/iso/boot.img"
mkfs.vfat --invariant "$work/iso/boot.img" > /dev/null
mcopy -s -m -i "$work/iso/boot.img" "$work"/boot/* ::/
xorriso -no_rc -report_about SORRY -as mkisofs -r -V CAIRN-INSTALL -e boot.img -no-emul-boot \
	-o "$2" "$work/iso"
