#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# build.sh BUILD_DIR amd64|arm64 OUT_DIR: makes the Debian packages and the Python wheel from a
# build directory, and sets that up to install to /usr. Time stamps are the last commit's, or
# SOURCE_DATE_EPOCH: the same source and tools make the same bytes.
set -euo pipefail
build=$(cd "$1" && pwd)
arch=$2
mkdir -p "$3"
out=$(cd "$3" && pwd)
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$build/packages
distribution=$(. /etc/os-release && echo "$ID-${VERSION_ID:-unstable}")
sysroot=
[ "$arch" = "$(dpkg --print-architecture)" ] ||
	sysroot=$(sed -n "s/^sysroot = '\(.*\)'/\1/p" "$root/.build/$arch.cross")

# Concurrent runs would reconfigure the same build and delete each other's staging directory.
exec 9> "$work.lock"
flock 9

# contained PROGRAM: the Debian packages of the static libraries that are linked into it.
contained() {
	local target libraries owned
	target=$(ninja -C "$build" -t targets all | sed -n "s|^\(.*/$1\): c_LINKER|\1|p")
	libraries=$(ninja -C "$build" -t commands "$target" |
		sed 's/[ ,]/\n/g' | sed -n -E 's#^(-l:|/usr/lib/.*/)(lib.*\.a)$#\2#p' | sort -u)
	[ -n "$libraries" ] || return 0
	owned=$(LC_ALL=C grep -E "/(${libraries//$'\n'/|})\$" /var/lib/dpkg/info/*.list)
	[ "$(sed -n 's|.*/||p' <<< "$owned" | sort -u)" = "$libraries" ] || {
		echo "build.sh: $1 links a static library that no Debian package owns" >&2
		return 1
	}
	sed -n 's|.*/info/\([^:.]*\).*|\1|p' <<< "$owned" | sort -u
}

# copyrights LIST: that of the package, and, of what its programs contain, the file that Debian
# ships. One file: it is the one that small systems keep. Also sets Static-Built-Using.
# shellcheck disable=SC2013,SC2086 # lists of names, without blanks
copyrights() {
	local package program name parts=
	package=$(basename "$1" .install)
	for program in $(sed -n 's|^usr/bin/||p; s|.*/\(.*-dpdk.so\)\..*|\1[.0-9]*|p' "$1"); do
		parts+=" $(contained "$program")"
	done
	parts=$(printf '%s\n' $parts | sort -u)
	[ -n "$parts" ] || return 0
	dpkg-query --admindir="$sysroot/var/lib/dpkg" -W \
		-f '${source:Package} (= ${source:Version})\n' $parts | LC_ALL=C sort -u |
		paste -s -d , | sed 's/,/, /g; s/^/cairn:Linked=/' > "debian/$package.substvars"
	{
		echo "The programs in this package include code from:" $parts
		for name in debian/copyright $parts; do
			printf '\n======== %s\n\n' "${name#debian/}"
			cat "$name" 2> /dev/null || cat "/usr/share/doc/$name/copyright"
		done
	} > "debian/$package.copyright"
}

if [ -z "${SOURCE_DATE_EPOCH:-}" ]; then
	SOURCE_DATE_EPOCH=$(
		git -c safe.directory="$root" -C "$root" log -1 --format=%ct 2> /dev/null ||
			stat -c %Y "$root/meson.build"
	)
fi
export SOURCE_DATE_EPOCH
export DEB_BUILD_OPTIONS=noautodbgsym
eval "$(dpkg-architecture -a "$arch" -f -s 2> /dev/null)"

if ! grep -qx "libdir=.*/lib/$DEB_HOST_MULTIARCH" "$build/meson-private/cairn.pc" ||
	! grep -qx 'prefix=/usr' "$build/meson-private/cairn.pc"; then
	meson configure "$build" -Dprefix=/usr -Dlibdir="lib/$DEB_HOST_MULTIARCH"
fi
ninja -C "$build" product

rm -rf "$work"
mkdir -p "$work"
cp -R "$root/mgmt/packaging/debian" "$work/debian"
DESTDIR=$work/debian/tmp meson install -C "$build" --no-rebuild --quiet
cd "$work"
version=$(sed -n 's/^Version: //p' debian/tmp/usr/lib/*/pkgconfig/cairn.pc)
version+=+$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S)
cat > debian/changelog <<END
cairn ($version) unstable; urgency=medium

  * See /usr/share/doc/cairn-tools/CHANGELOG.md.

 -- Cairn maintainers <cairn@example.org>  $(date -u -R -d "@$SOURCE_DATE_EPOCH")
END
mv debian/tmp/usr/lib/systemd/system/cairn.service debian/
cp -R "$root/docs" "$root"/dataplane/client/examples/*.c .
for list in debian/*.install; do
	copyrights "$list"
done
find . -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} + # also what was built before the commit

# What a library of the other machine type is packaged in: the same as here.
libraries=()
if [ -n "$sysroot" ]; then
	libraries=(-l"$sysroot/usr/lib/$DEB_HOST_MULTIARCH:$sysroot/lib/$DEB_HOST_MULTIARCH")
	sed "s/:$arch//" /var/lib/dpkg/info/*.shlibs | LC_ALL=C sort -u > debian/shlibs.local
fi

dh_install -N libcairn-dev
dh_install -p libcairn-dev -X cairn_dpdk.h -X cairn-dpdk.pc
dh_installdocs
dh_installdocs -p cairn-tools docs/*
dh_installexamples -p libcairn-dev example*.c
dh_installchangelogs -X CHANGELOG.md # the manual links to it under this name
dh_installsysusers
dh_installsystemd
dh_link
dh_missing --fail-missing
dh_strip
dh_compress -X.md
dh_fixperms
dh_makeshlibs
dh_shlibdeps "${libraries[@]}"
dh_installdeb
dh_gencontrol -- -DBuilt-On="$distribution"
dh_md5sums
rm -f "$out"/*.{deb,whl}{,.cdx.json}
dh_builddeb --destdir="$out"
for deb in "$out"/*.deb; do
	"$root/mgmt/packaging/sbom.py" "${deb##*/}" "$distribution" "$deb" > "$deb.cdx.json"
done
"$root/mgmt/packaging/python_wheel.py" debian/libcairn0/usr/lib/*/libcairn.so.0 "$out" \
	"${sysroot:-/}"
