#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# build.sh ARCH PACKAGES OUT: builds the container image for amd64 or arm64 as an archive, from
# Cairn's .deb files in the directory PACKAGES and Debian 13's packages. The packages are only
# unpacked, so this needs no container engine, emulator or privileges.
set -eu -o pipefail
umask 022
export LC_ALL=C

usage="usage: build.sh amd64|arm64 PACKAGES OUT"
arch=${1:?$usage}
packages=$(cd "${2:?$usage}" && pwd)
out=${3:?$usage}
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
user=10001
# shellcheck source=mgmt/image/debian.sh
. "$here/../image/debian.sh"
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$here" log -1 --format=%ct 2> /dev/null ||
	stat -c %Y "$0")}
own=("$packages"/cairn{,-tools}_*_"$arch".deb)

# fetch: downloads the libraries that Cairn uses and the entry point's tools, and lists the files.
fetch() {
	local aes deb libraries
	debian_init
	# This has the server for hosted databases. It needs adduser only for its own scripts.
	(cd "$work" && quietly debian download valkey-tools)
	own+=("$work"/valkey-tools_*.deb)
	# A node loads only the AES-GCM library that it was compiled for, which is this system's.
	if [ "$arch" = amd64 ]; then
		aes=$(dpkg-query -W -f '${Depends}' libipsec-mb-dev | grep -o 'libipsec-mb[0-9]*')
		(cd "$work" && quietly apt-get -q -o APT::Sandbox::User=root download "$aes")
		own+=("$work/$aes"_*.deb)
	fi
	libraries=$(for deb in "${own[@]}"; do
		dpkg-deb -f "$deb" Depends
	done | sed 's/, /\n/g' | grep -Ev '^(adduser|cairn|procps|systemd)' | sort -u |
		paste -s -d ,)
	# kubectl cp needs tar, and backups need age and rclone.
	debian_fetch base-files bash coreutils grep sed libc-bin util-linux tar age rclone \
		"$libraries"
	# Only this package's scripts need its dependencies.
	(cd "$work" && quietly debian download ca-certificates)
	own+=("$work"/ca-certificates_*.deb)
	printf '%s\n' "${own[@]}"
}

# Vulnerability scanners read the packages' versions from status.d.
unpack() {
	local deb directory
	mkdir -p "$root"/usr/{bin,sbin,lib,lib64} "$root/var/lib/dpkg/status.d"
	for directory in bin sbin lib lib64; do
		ln -s "usr/$directory" "$root/$directory"
	done
	while read -r deb; do
		dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$root" --no-same-owner \
			--keep-directory-symlink --exclude-from="$here/../image/left-out.list"
		dpkg-deb -f "$deb" > "$root/var/lib/dpkg/status.d/$(dpkg-deb -f "$deb" Package)"
	done < "$work/debs"
}

configure() {
	install -m 755 "$here/cairn-container" "$root/usr/bin/"
	ln -sf bash "$root/usr/bin/sh"
	printf '%s\n' root:x:0:0::/root:/bin/bash \
		"cairn:x:$user:$user::/var/lib/cairn:/bin/bash" > "$root/etc/passwd"
	printf '%s\n' root:x:0: "cairn:x:$user:" > "$root/etc/group"
	printf '%s\n' 'passwd: files' 'group: files' 'hosts: files dns' > "$root/etc/nsswitch.conf"
	mkdir -p "$root/etc/ssl/certs"
	cat "$root"/usr/share/ca-certificates/*/*.crt > "$root/etc/ssl/certs/ca-certificates.crt"
	touch "$root"/etc/{hosts,resolv.conf}
	mkdir -p "$root"/{var/lib/cairn,run/cairn,etc/cairn/secrets,tmp,var/tmp}
	chmod 1777 "$root"/{tmp,var/tmp}
}

list_contents() {
	local control
	# The AES-GCM library comes from the same distribution as the programs.
	for control in "$root"/var/lib/dpkg/status.d/libipsec-mb*; do
		[ ! -e "$control" ] || sed -n '/^Built-On:/p' "${control%/*}/cairn" >> "$control"
	done
	"$here/../packaging/sbom.py" "cairn-container-$arch" "$distribution" \
		"$root"/var/lib/dpkg/status.d/* > "$out.cdx.json"
	install -D -m 644 "$out.cdx.json" "$root/usr/share/cairn/sbom.cdx.json"
}

fetch > "$work/debs"
unpack
configure
list_contents
"$here/archive.py" "$root" "$out" --arch "$arch" --user $user \
	--version "$(dpkg-deb -f "${own[0]}" Version)" \
	--writable var/lib/cairn run/cairn etc/cairn/secrets
