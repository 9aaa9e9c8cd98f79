# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Sourced by the image scripts: a private apt for Debian 13, independent of the host's release.
# The caller sets $arch and a temporary directory $work, and may set $backports to add that suite.
suite=trixie
# shellcheck disable=SC2034 # for the bill of materials
distribution=debian-13
cache=${CAIRN_CACHE:-/var/cache/cairn}/image-$suite${backports:+-backports}-${arch:?}

# quietly COMMAND...: shows the output only if the command fails.
quietly() {
	"$@" > "${work:?}/log" 2>&1 || {
		tail -n 20 "$work/log" >&2
		return 1
	}
}

# host_mirror LABEL: prints the host's mirror of that Debian archive, if it has one.
host_mirror() {
	# shellcheck disable=SC2016 # apt expands the field
	apt-get indextargets --format '$(REPO_URI)' "Label: $1" | sed -n 1p
}

# debian ARGUMENT...: runs apt-get. Nothing counts as installed, so it selects every dependency.
debian() {
	apt-get -q -y -o "Dir::State=$cache" -o "Dir::State::Lists=$cache/lists" \
		-o "Dir::State::status=$work/status" -o "Dir::Cache::archives=$cache/archives" \
		-o "Dir::Cache::pkgcache=$work/packages.bin" -o Dir::Cache::srcpkgcache= \
		-o "Dir::Etc::sourcelist=$work/sources.list" -o Dir::Etc::sourceparts=- \
		-o Dir::Etc::preferences=/dev/null -o Dir::Etc::preferencesparts=/dev/null \
		-o APT::Architecture="$arch" -o APT::Architectures="$arch" \
		-o APT::Default-Release= -o APT::Install-Recommends=false -o Debug::NoLocking=true \
		-o APT::Sandbox::User=root "$@"
}

# debian_init: selects the mirrors, and downloads the package lists at most once a day.
debian_init() {
	local mirror=${CAIRN_DEBIAN_MIRROR:-$(host_mirror Debian)} security
	local entry="deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]"
	[ -n "$mirror" ] || {
		echo "apt has no Debian source. Set CAIRN_DEBIAN_MIRROR to a mirror's URL." >&2
		return 1
	}
	security=${CAIRN_DEBIAN_SECURITY_MIRROR:-$(host_mirror Debian-Security)}
	mkdir -p "$cache"/{lists,archives}/partial
	: > "$work/status"
	printf '%s main non-free-firmware\n' "$entry $mirror $suite" \
		${backports:+"$entry $mirror $suite-backports"} \
		"$entry ${security:-${mirror%/}-security} $suite-security" > "$work/sources.list"
	cmp -s "$work/sources.list" "$cache/updated" &&
		[ -n "$(find "$cache/updated" -mmin -1440)" ] && return 0
	quietly debian update --error-on=any && cp "$work/sources.list" "$cache/updated"
}

# debian_fetch DEPENDENCY...: downloads the packages that satisfy them, and lists their files.
debian_fetch() {
	quietly debian satisfy --download-only "$@" || return
	# Inst NAME (VERSION SUITE [ARCH]); apt writes a colon of the version as %3a.
	debian satisfy --simulate "$@" |
		sed -n 's/^Inst \([^ ]*\) (\([^ ]*\) .*\[\(.*\)\]).*/\1_\2_\3.deb/p' |
		sed "s/:/%3a/; s|^|$cache/archives/|" | sort
}

# debian_unpack PACKAGE: unpacks one package, without its dependencies, and prints the directory.
# The directory also holds the package's control file.
debian_unpack() {
	local directory=$cache/unpacked/$1
	if [ -z "$(find "$directory/DEBIAN/unpacked" -mmin -1440 2> /dev/null)" ]; then
		debian_init && (cd "$work" && quietly debian download "$1") || return
		rm -rf "$directory"
		mkdir -p "$cache/unpacked"
		dpkg-deb -R "$work/$1"_*.deb "$directory" || return
		touch "$directory/DEBIAN/unpacked" || return
	fi
	echo "$directory"
}
