#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# install.sh [--remove]: installs the archive in /usr/local with its systemd units, and restarts a
# running node. If it is interrupted, run it again. Removal keeps the configuration and the data.
set -eu
umask 022
PATH=$PATH:/usr/sbin:/sbin
prefix=/usr/local
list=lib/cairn/files
archive=$(dirname "$(readlink -f "$0")")/../..

fail() {
	echo "install.sh: $*" >&2
	exit 1
}

if_booted() {
	[ ! -d /run/systemd/system ] || systemctl "$@"
}

# Deletes the files named on standard input, and Cairn's directories once they are empty.
delete() {
	(cd $prefix && xargs -r rm -f -- &&
		find lib share -depth -type d -path '*cairn*' -empty -delete)
}

# Every file is on disk before the first one is replaced, so a full disk changes nothing.
copy_files() {
	sed 's|/[^/]*$||' "$archive/$list" | sort -u | (cd $prefix && xargs mkdir -p)
	while read -r file; do
		cp -P --remove-destination "$archive/$file" "$prefix/$file.new"
	done < "$archive/$list"
	sync -f $prefix
	[ ! -e $prefix/$list ] || grep -vxFf "$archive/$list" $prefix/$list | delete
	while read -r file; do
		mv -f "$prefix/$file.new" "$prefix/$file"
	done < "$archive/$list"
	sync -f $prefix
}

install_all() {
	[ ! -e /usr/bin/cairnd ] || fail "/usr/bin/cairnd exists. Remove the package cairn first."
	"$archive/bin/cairnd" --version ||
		fail "the programs do not run. They need glibc 2.34 and a build for $(uname -m)."
	! systemctl --quiet is-enabled cairn-backup.timer 2> /dev/null ||
		fail "cairn-backup.timer is enabled, but this release does not have it." \
			"Replace it with cairnctl backups schedule, then run:" \
			"systemctl disable --now cairn-backup.timer"
	[ -e $prefix/$list ] && action=try-restart || action=restart
	copy_files
	ldconfig
	mkdir -p /etc/cairn
	cp $prefix/share/cairn/example.toml /etc/cairn
	systemd-sysusers $prefix/lib/sysusers.d/cairn.conf
	[ "$action" = try-restart ] || systemctl --quiet --no-reload enable cairn.service
	if_booted daemon-reload
	if_booted "$action" cairn.service
}

remove_all() {
	[ -e $prefix/$list ] || fail "the archive is not installed in $prefix."
	if [ -e $prefix/lib/systemd/system/cairn.service ]; then
		if_booted stop cairn.service
		systemctl --quiet --no-reload disable cairn.service
	fi
	delete < $prefix/$list
	rm -f /etc/cairn/example.toml
	ldconfig
	if_booted daemon-reload
}

[ "$(id -u)" = 0 ] || fail "run this as root, or use the programs in bin/ without installing them."
case "$*" in
'') install_all ;;
--remove) remove_all ;;
*) fail "'$*' is unknown. The only option is --remove." ;;
esac
