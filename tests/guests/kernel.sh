#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# kernel.sh BUILD: prints the directory of an unpacked Debian kernel, downloading it on first use.
set -eu

cache=${CAIRN_CACHE:-/var/cache/cairn}
mkdir -p "$cache" 2> /dev/null || true
[ -w "$cache" ] || cache=$1
kernel=$cache/guest-kernel
if [ ! -d "$kernel" ]; then
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	name=$(apt-cache depends linux-image-amd64 |
		awk '/Depends:.*linux-image/ { print $2; exit }')
	(cd "$work" && apt-get -q download "$name" && dpkg -x linux-image-*.deb unpacked) \
		> "$work/apt" 2>&1 || {
		echo "kernel.sh: cannot download a kernel: $(tail -n 1 "$work/apt")" >&2
		exit 2
	}
	mv -T "$work/unpacked" "$kernel" 2> /dev/null || [ -d "$kernel" ]
fi
echo "$kernel"
