# shellcheck shell=dash
# SPDX-License-Identifier: Apache-2.0
# Runs on a server with the arguments `SCRIPT VERB FILE...`. The file "begun" exists from the first
# change of a package until the node has restarted. The output goes to a file, so that a lost
# connection cannot stop the installation, and the lock makes the next command wait for it.
#
# A server's format is the one that it has installed or, failing that, its distribution's. The
# Debian packages need the libraries of Debian 12, which has glibc 2.36.
[ "$(id -u)" = 0 ] || exec sudo -n sh -c 'eval "$1"' sh "$@"
export PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/bin
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
dir=/var/cache/cairn-upgrade archive=/usr/local/lib/cairn/version
verb=$2; shift 2; trap '' HUP; umask 022
exec 9> /run/cairn-upgrade.lock && flock 9 || exit
main() { systemctl show -P MainPID cairn; }
logged() { "$@" > log 2>&1 < /dev/null || { tail -n 12 log >&2; exit 1; }; }
# shellcheck disable=SC2086 # $first is a list of options
apt() { apt-get install -qy --reinstall --allow-downgrades --no-remove --no-install-recommends \
	-o DPkg::Lock::Timeout=5 -o Dpkg::Use-Pty=0 \
	-o Dpkg::Options::=--force-confold $first "$@"; }
packages() {
	if [ -e $archive ]; then echo 'format tar.gz'; echo "cairn $(cat $archive)"
	elif [ -e /var/lib/dpkg/info/cairn.list ] || dpkg --compare-versions \
		"$(dpkg-query -W -f '${Version}' libc-bin)" ge 2.36; then echo 'format deb'
		dpkg-query -W -f '${db:Status-Status} ${Package} ${Version}\n' '*cairn*' |
			sed -n '/^not-installed\|^config-files/d; s/^[^ ]* //p'
	elif rpm -q --quiet glibc; then echo 'format rpm'
		rpm -qa --qf 'cairn %{VERSION}\n' cairn
	else echo 'format tar.gz'; fi
}
receive() { cat > "$1" && case $1 in
	*.deb) dpkg-deb -c "$1" ;;
	*.rpm) rpm -K --nosignature "$1" ;;
	*) rm -rf tree && mkdir tree && tar -xzf "$1" -C tree --strip-components=1 ;;
esac; }
check() { case $1 in
	*.deb) [ -e begun ] || apt --simulate "$@" ;;
	*.rpm) rpm -U --oldpackage --replacepkgs --test "$1" ;;
	*) tree/bin/cairnd --version ;;
esac; }
change() { case $1 in
	*.deb) [ -z "$first" ] || apt-get -q update
		[ ! -e begun ] || dpkg --force-confold -i "$@" || dpkg --configure -a || apt -f
		: > begun && sync . && apt "$@" ;;
	*.rpm) : > begun && sync . && rpm -U --oldpackage --replacepkgs "$1" && sync -f /usr ;;
	*) : > begun && sync . && tree/install.sh ;;
esac; }
install() {
	pid=$(main)
	change "$@" && { [ "$(main)" != "$pid" ] || systemctl restart cairn; } &&
		systemctl is-active cairn
}
first=
case $verb in
inspect) echo; packages 2> /dev/null
	echo "architecture $(dpkg --print-architecture 2> /dev/null || uname -m)"
	[ ! -e $dir/begun ] || echo 'begun yes'
	[ ! -e /etc/cairn/node.toml ] || echo 'configured yes'
	! systemctl --quiet is-enabled cairn-backup.timer 2> /dev/null || echo 'timer yes'
	! cairnd=$(command -v cairnd) || echo 'present yes'
	[ "$(main)" = 0 ] || [ "/proc/$(main)/exe" -ef "$cairnd" ] || echo 'stale yes' ;;
upload) mkdir -p $dir && cd $dir && receive "$1" > /dev/null ;;
check) cd $dir && logged check "$@" ;;
await) ! apt-get check -o DPkg::Lock::Timeout=300 2>&1 |
	grep 'Unable to acquire' >&2 ;;
install) cd $dir && logged install "$@" && rm -r $dir ;;
first) first='--install-recommends -o DPkg::Lock::Timeout=300'
	cd $dir && logged change "$@" && rm -r $dir ;;
esac
