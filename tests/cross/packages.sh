#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# packages.sh [DEB_DIR]: the arm64 packages, without such a machine: apt finds all that they depend
# on among Debian's, dpkg installs and purges them in a clean root, qemu's user emulation runs the
# programs. Needs root, and the net. No program of that root runs but ours; the scripts of our
# packages run here, where everything but the clean root is read-only for them.
set -euo pipefail
cd "$(dirname "$0")/../.."
debs=$(cd "${1:-.build/packages/arm64}" && pwd)
work=$(mktemp -d /var/tmp/cairn-arm64-XXXXXX)
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir "$work/tmp" "$work/repository"
cp "$debs"/*.deb "$work/repository"
(cd "$work/repository" && dpkg-scanpackages . > Packages 2> "$work/log")

step() {
	echo "arm64 packages: $*" >&2
}

# What is there for dpkg: the packages that apt has chosen, but ours.
cat > "$work/known" <<'END'
for deb in "$1"/var/cache/apt/archives/*.deb; do
	case ${deb##*/} in cairn* | libcairn*) continue ;; esac
	dpkg-deb -f "$deb"
	printf 'Status: install ok installed\n\n'
done > "$1/var/lib/dpkg/status"
END
step "apt resolves what they need"
# shellcheck source=/dev/null
mmdebstrap --quiet --arch=arm64 --variant=extract --extract-hook="sh $work/known \"\$1\"" \
	--include=systemd-standalone-sysusers,cairn,cairn-tools,cairn-lab,libcairn-dpdk-dev \
	"$(. /etc/os-release && echo "$VERSION_CODENAME")" "$root" \
	"deb [trusted=yes] copy://$work/repository ./" /etc/apt/sources.list.d/*.sources
rm -rf "$root"/etc/cairn "$root"/usr/bin/cairn* # dpkg brings them

step "dpkg installs them"
# shellcheck disable=SC2016 # the inner shell expands it
of_root() {
	unshare --mount sh -ec 'mount --make-rprivate /; mount --bind "$0" "$0"
		mount -o remount,bind,ro /; export TMPDIR="$0/tmp"; exec "$@"' "$work" \
		dpkg --root="$root" --force-script-chrootless --log=/dev/null "$@" \
		> "$work/log" 2>&1 ||
		{ cat "$work/log" >&2; return 1; }
}
of_root --install "$work"/repository/*.deb
grep -q '^cairn:' "$root/etc/group"

step "the programs run"
arm64() {
	qemu-aarch64-static -L "$root" "$root/usr/bin/$1" "${@:2}"
}
for program in cairnctl cairnd cairn-dataplane; do
	arm64 "$program" --version | grep -q '[0-9]\.[0-9]'
done
cat > "$work/node.toml" <<END
[node]
id = 0
data = "$work/data"
[cluster]
id = "c0ffee"
keys = "none"
[net]
device = "af_packet:eth1"
address = "10.77.0.1/24"
[storage]
wal_bytes = "8MiB"
END
arm64 cairnd -c "$work/node.toml" --check
arm64 cairnutil format --config "$work/node.toml"
arm64 cairnutil inspect --data "$work/data" -o json | grep -q '"cluster": *"0*c0ffee"'
arm64 cairnutil verify --data "$work/data"

step "dpkg purges them"
of_root --purge cairn cairn-lab
[ ! -e "$root/etc/cairn" ]
[ ! -e "$root/usr/bin/cairnd" ]
step "good"
