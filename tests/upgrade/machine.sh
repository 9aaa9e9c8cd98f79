#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# machine.sh FOLDER HOST_NAME: becomes the first process of a machine of its own, with systemd: its
# root is this machine's, of which it changes a copy in FOLDER/upper. Network interfaces are put in
# from outside. Run as: unshare --pid --fork --mount --cgroup --uts --ipc --net --kill-child ...
set -eu
folder=$1
root=$folder/root
# Each machine needs its own cgroup tree, or one systemd removes the groups of another's services.
if [ $# -eq 2 ]; then
	mkdir -p "$folder/cgroup"
	mount -t cgroup2 cgroup2 "$folder/cgroup"
	# Remove the trees of machines that have exited. Another machine may be doing the same.
	find "$folder/cgroup" -maxdepth 1 -name 'cairn-machine.*' -mmin +10 \
		-exec grep -q 'populated 0' {}/cgroup.events ';' \
		-exec find {} -type d -delete ';' || true
	group=$(mktemp -d "$folder/cgroup/cairn-machine.XXXXXX")
	chmod 755 "$group"
	echo 0 > "$group/cgroup.procs"
	umount "$folder/cgroup"
	exec unshare --cgroup "$0" "$@" isolated
fi
[ -d "$folder/upper" ] && new= || new=yes
mkdir -p "$folder"/{upper,work,root}
mount --make-rprivate /
hostname "$2"
mount -t overlay overlay -o "lowerdir=/,upperdir=$folder/upper,workdir=$folder/work" "$root"
if [ -n "$new" ]; then # none of this machine's services, nor what is for devices and users
	units=$root/etc/systemd/system
	echo "$2" > "$root/etc/hostname"
	rm -rf "$units"/*.wants "$units"/*.requires "$root/usr/sbin/policy-rc.d" "$root/etc/fstab" \
		"$root"/root/.{ssh,bashrc} "$root/var/lib/man-db/auto-update" # nor pages to index
	for name in getty.target dbus.{service,socket} systemd-{logind,udevd,networkd}.service; do
		ln -sf /dev/null "$units/$name"
	done
	echo force-unsafe-io > "$root/etc/dpkg/dpkg.cfg.d/test"
	# dpkg knows what is installed, not the files of that: reading their lists takes it long.
	mkdir -p "$folder/dpkg/info"
	tar -C /var/lib/dpkg --exclude=./info -c . | tar -C "$folder/dpkg" -x
	(cd /var/lib/dpkg/info && printf '%s\0' *.list) | (cd "$folder/dpkg/info" && xargs -0 touch)
	cp /var/lib/dpkg/info/format "$folder/dpkg/info"
fi
mount --bind "$folder/dpkg" "$root/var/lib/dpkg"
[ ! -d "$folder/srv" ] || mount --bind "$folder/srv" "$root/srv" # shared with other machines
mount -t proc proc "$root/proc"
mount --bind "$root/proc/sys" "$root/proc/sys"
mount -o remount,bind,ro "$root/proc/sys" # what systemd would set there is the real machine's
mount -t sysfs -o ro sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
for name in run tmp dev; do
	mount -t tmpfs -o mode=755 tmpfs "$root/$name"
done
chmod 1777 "$root/tmp"
for name in null zero full random urandom tty; do
	touch "$root/dev/$name"
	mount --bind "/dev/$name" "$root/dev/$name"
done
mkdir "$root"/dev/{shm,pts}
mount -t tmpfs tmpfs "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
cd "$root"
mkdir -p run/old
pivot_root . run/old
umount -l /run/old
exec env -i container=cairn-test PATH=/usr/sbin:/usr/bin:/sbin:/bin \
	/lib/systemd/systemd --log-target=journal --show-status=no
