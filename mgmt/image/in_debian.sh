#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# in_debian.sh BUILD_DIR COMMAND...: runs the command in a Debian 13 chroot, from the repository
# root, with BUILD_DIR in place of .build. The appliance's programs are compiled there because they
# link DPDK statically, and would otherwise contain the build host's version and drivers.
set -eu -o pipefail
here=$(cd "$(dirname "$0")" && pwd)
repository=$(cd "$here/../.." && pwd -P)
mkdir -p "${1:?usage: in_debian.sh BUILD_DIR COMMAND...}" "$repository/.build"
build=$(cd "$1" && pwd)
shift
unshare --mount true 2> /dev/null || {
	echo "in_debian.sh: cannot create a mount namespace. Run as root, and start a container" \
		"with --privileged." >&2
	exit 1
}
arch=$(dpkg --print-architecture)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck source=mgmt/image/debian.sh
. "$here/debian.sh"
root=$cache/chroot

create() {
	rm -rf --one-file-system "$root.partial"
	mmdebstrap --quiet --variant=apt --include=ca-certificates,debian-archive-keyring \
		"$suite" "$root.partial" "$work/sources.list"
	mv "$root.partial" "$root"
}

# The chroot reaches the same mirrors as the host, in the same way.
configure_network() {
	rm -f "$root"/etc/apt/sources.list.d/*
	cp "$work/sources.list" "$root/etc/apt/sources.list"
	cp -L --remove-destination /etc/hosts /etc/resolv.conf "$root/etc/"
	apt-config dump | sed -n '/^Acquire::https\?::Proxy[ :]/Ip' \
		> "$root/etc/apt/apt.conf.d/proxy"
}

# enter COMMAND...: the mounts are private, and disappear when the command ends.
enter() {
	local git
	# The version names the commit, and a worktree's Git directory is outside the repository.
	git=$(git -C "$repository" rev-parse --path-format=absolute --git-common-dir \
		2> /dev/null) || git=$repository
	# shellcheck disable=SC2016 # the inner shell expands the variables
	unshare --mount bash -euc '
		root=$1 repository=$2 git=$3 build=$4
		shift 4
		mount --bind "$root" "$root"
		for directory in /dev /proc "$git" "$repository"; do
			mkdir -p "$root$directory"
			mount --rbind "$directory" "$root$directory"
		done
		mount --bind "$build" "$root$repository/.build"
		exec chroot "$root" env -C "$repository" -u TMPDIR -u CAIRN_CACHE -u CC -u CXX \
			PATH=/usr/sbin:/usr/bin LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"
	' bash "$root" "$repository" "$git" "$build" "$@"
}

debian_init
exec 8> "$root.lock"
flock 8
[ -d "$root" ] || create
configure_network
# Statically linked libraries must receive Debian's security updates too.
if [ ! "$root/upgraded" -nt "$cache/updated" ]; then
	quietly enter sh -c 'dpkg --configure -a && apt-get -q update && apt-get -q -y dist-upgrade'
	touch "$root/upgraded"
fi
enter "$@"
