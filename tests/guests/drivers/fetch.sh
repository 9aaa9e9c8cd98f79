#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# fetch.sh amd64|arm64: downloads what the rig needs for a guest of that architecture, and prints
# three directories: QEMU with its libraries, the kernel and BusyBox. Nothing is installed.
#
# QEMU is Debian 13's, because Debian 12's has no igb. The kernel is from Debian 13's backports,
# because virtio_net and igb have zero-copy AF_XDP only from Linux 6.14 on.
set -eu -o pipefail

guest=${1:?usage: fetch.sh amd64|arm64}
here=$(dirname "$0")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
backports=yes

use_architecture() {
	arch=$1
	# shellcheck source=mgmt/image/debian.sh
	. "$here/../../../mgmt/image/debian.sh"
	debian_init
}

# unpack_once NAME FILE...: unpacks the packages into one directory, and prints it.
unpack_once() {
	local directory=$cache/unpacked/$1 file
	shift
	if [ "$(cat "$directory/packages" 2> /dev/null)" != "$*" ]; then
		rm -rf "$directory"
		mkdir -p "$directory"
		for file in "$@"; do dpkg-deb -x "$file" "$directory"; done
		echo "$*" > "$directory/packages"
	fi
	echo "$directory"
}

use_architecture amd64
debian_fetch qemu-system-x86 qemu-system-arm > "$work/files"
mapfile -t files < "$work/files"
unpack_once qemu "${files[@]}"

use_architecture "$guest"
debian -t "$suite-backports" satisfy --simulate "linux-image-$arch" > "$work/plan"
mapfile -t packages < <(grep -oP '^Inst \Klinux-(image|binary|modules)-\d\S+' "$work/plan")
for package in "${packages[@]}"; do
	file=$cache/archives/$package.deb
	[ -f "$file" ] || (cd "$work" && quietly debian download "$package" &&
		mv "$package"_*.deb "$file")
	kernel+=("$file")
done
unpack_once kernel "${kernel[@]}"
debian_unpack busybox-static
