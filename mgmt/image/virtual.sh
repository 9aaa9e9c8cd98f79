#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# virtual.sh ARCH IMAGE: writes a qcow2 disk next to a generic image and, for amd64, an OVA.
set -eu -o pipefail
umask 022
here=$(cd "$(dirname "$0")" && pwd)
image=$(realpath "${2:?usage: virtual.sh ARCH IMAGE}")
base=${image%.img} disk_bytes=$((20 << 30))
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

cp --sparse=always "$image" disk
truncate -s $disk_bytes disk
sfdisk --quiet --relocate gpt-bak-std disk 2> log || { cat log >&2 && exit 1; }
qemu-img convert -f raw -O qcow2 disk "$base.qcow2"
[ "$1" = amd64 ] || exit 0

qemu-img convert -f raw -O vmdk -o subformat=streamOptimized,adapter_type=lsilogic disk cairn.vmdk
# The descriptor, in the second sector, has a random content ID. Replace it to be reproducible.
dd if=cairn.vmdk skip=1 count=1 status=none | tr -d '\0' |
	sed "s/^CID=.*/CID=$(sha256sum < "$image" | cut -c 1-8)/" > descriptor
dd if=descriptor of=cairn.vmdk seek=1 conv=notrunc,sync status=none
sed "s/@DISK_BYTES@/$disk_bytes/; s/@FILE_BYTES@/$(stat -c %s cairn.vmdk)/" \
	"$here/cairn.ovf" > cairn.ovf
sha256sum cairn.{ovf,vmdk} | sed -E 's/(.*)  (.*)/SHA256(\2)= \1/' > cairn.mf
tar -c -f "$base.ova" --format=ustar --owner=0 --group=0 --mtime=@0 cairn.{ovf,mf,vmdk}
