#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# build.sh ARCH PACKAGES OUT: an appliance image for amd64 or arm64, from the .deb files of Cairn
# in the folder PACKAGES and Debian's own packages. Nothing of the other machine is run, and nothing
# is mounted: packages are unpacked, the system becomes one squashfs inside one unified kernel file,
# and that lies on the first partition of the image. The second one is made at first boot (files/).
set -eu -o pipefail
umask 022
export LC_ALL=C

usage="usage: build.sh amd64|arm64 PACKAGES OUT"
arch=${1:?$usage}
packages=$(cd "${2:?$usage}" && pwd)
out=${3:?$usage}
here=$(cd "$(dirname "$0")" && pwd)
wanted=(cairn cairn-tools)

case $arch in
amd64) triplet=x86_64-linux-gnu efi=x64 ;;
arm64) triplet=aarch64-linux-gnu efi=aa64 ;;
*)
	echo "build.sh: there is no image for '$arch'; $usage" >&2
	exit 2
	;;
esac
stub=linux$efi.efi.stub loader=systemd-boot$efi.efi
[ "$(id -u)" -eq 0 ] || {
	echo "build.sh: needs root: the files of the image belong to root" >&2
	exit 1
}
cache=${CAIRN_CACHE:-/var/cache/cairn}/image-$arch
mkdir -p "$cache/lists/partial" "$cache/archives/partial"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$here" log -1 --format=%ct 2> /dev/null ||
	stat -c %Y "$0")}

# list FILE: its words, without comments.
list() {
	sed 's/#.*//' "$here/$1"
}

# quietly COMMAND...: its output is shown on failure only.
quietly() {
	"$@" > "$work/log" 2>&1 || {
		tail -n 20 "$work/log" >&2
		return 1
	}
}

# ---- packages --------------------------------------------------------------------------------

# sources: those of this machine's apt, and besides from each the part that has firmware.
sources() {
	mkdir -p "$work/apt/sources.list.d"
	cp -r /etc/apt/sources.list* "$work/apt"
	find "$work/apt" -type f -exec sed -i -E '/^(deb |Components:)/ {
		/ non-free-firmware/! s/ main( |$)/ main non-free-firmware\1/
	}' {} +
}

# An apt of its own: no package is installed there, so it names all that are needed.
debian() {
	apt-get -q -y -o "Dir::State=$cache" -o "Dir::State::Lists=$cache/lists" \
		-o "Dir::State::status=$work/status" -o "Dir::Cache::archives=$cache/archives" \
		-o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= -o APT::Architecture="$arch" \
		-o "Dir::Etc::sourcelist=$work/apt/sources.list" \
		-o "Dir::Etc::sourceparts=$work/apt/sources.list.d" \
		-o APT::Architectures="$arch" -o APT::Install-Recommends=false \
		-o Debug::NoLocking=true -o APT::Sandbox::User=root "$@"
}

# own: the .deb files of Cairn that go in.
own() {
	local name
	for name in "${wanted[@]}"; do
		ls "$packages/${name}_"*"_$arch.deb"
	done
}

# needed: what they ask for, by name.
needed() {
	local deb
	for deb in $(own); do
		dpkg-deb -f "$deb" Depends Pre-Depends
	done | sed 's/^[A-Z][A-Za-z-]*: //; s/([^)]*)//g; s/|[^,]*//g' | tr ',' '\n' |
		tr -d ' ' | grep -v '^\(lib\)\?cairn' | sort -u
}

# fetch: names all .deb files, in order. Package lists are good for a day.
fetch() {
	: > "$work/status"
	sources
	# shellcheck disable=SC2046
	set -- $(list packages.list) "linux-image-$arch" $(needed)
	[ -n "$(find "$cache/lists" -name '*_non-free-*_Packages*' -mmin -1440 -print -quit)" ] ||
		quietly debian update
	quietly debian install --download-only "$@"
	# Inst NAME (VERSION SUITE [ARCH]); apt writes a colon of the version as %3a.
	debian install --simulate "$@" |
		sed -n 's/^Inst \([^ ]*\) (\([^ ]*\) .*\[\(.*\)\]).*/\1_\2_\3.deb/p' |
		sed "s/:/%3a/; s|^|$cache/archives/|" | sort
	own
}

unpack() {
	local deb d
	mkdir -p "$root"/usr/{bin,sbin,lib,lib64}
	for d in bin sbin lib lib64; do
		ln -s "usr/$d" "$root/$d"
	done
	while read -r deb; do
		dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$root" --numeric-owner \
			--keep-directory-symlink --exclude-from="$here/left-out.list"
		dpkg-deb -f "$deb" Package Version Architecture | paste -s -d ' ' |
			sed 's/[A-Z][a-z]*: //g'
	done < "$work/debs" | sort > "$work/manifest"
}

# ---- drivers ---------------------------------------------------------------------------------

# keep_modules: those that the list names, and what they need.
keep_modules() {
	local modules="$root/lib/modules/$kernel"
	depmod -b "$root" "$kernel"
	list modules.list | tr -s ' ' '\n' | sed '/^$/d; s|^|kernel/|' > "$work/wanted"
	awk 'FNR == NR { wanted[++n] = $1; next }
		{ module = substr($1, 1, length($1) - 1); $1 = ""; needs[module] = $0 }
		END {
			for (m in needs)
				for (i = 1; i <= n; i++)
					if (index(m, wanted[i]) == 1)
						print m needs[m]
		}' "$work/wanted" "$modules/modules.dep" |
		tr -s ' ' '\n' | sort -u > "$work/modules"
	(cd "$modules" && find kernel -name '*.ko*' | sort | comm -23 - "$work/modules" |
		xargs -r rm -f)
	find "$modules/kernel" -type d -empty -delete
	depmod -b "$root" "$kernel"
}

# keep_firmware: what these drivers ask for. A link leads to the file of one release. A network card
# whose driver has none of its files may be silent, so some package must have them.
keep_firmware() {
	local firmware module wanted found file
	firmware=$(realpath "$root/lib/firmware")
	find "$root/lib/modules/$kernel" -name '*.ko*' | while read -r module; do
		wanted=$(modinfo -F firmware "$module")
		found=$(for file in $wanted; do
			[ ! -e "$firmware/$file" ] ||
				printf '%s\n' "$firmware/$file" "$(realpath "$firmware/$file")"
		done)
		if [ -n "$found" ]; then
			echo "$found"
		elif [ -n "$wanted" ] && [[ $module == */drivers/net/@(ethernet|usb)/* ]]; then
			echo "build.sh: packages.list has no firmware for ${module##*/}" >&2
			return 1
		fi
	done > "$work/firmware"
	find "$firmware" ! -type d | grep -v -x -F -f "$work/firmware" | xargs -r -d '\n' rm
	find "$firmware" -type d -empty -delete
}

# ---- the system ------------------------------------------------------------------------------

# settle: what the packages' scripts would have done, as far as an appliance needs it.
settle() {
	local unit
	cp "$root/usr/share/base-passwd/passwd.master" "$root/etc/passwd"
	cp "$root/usr/share/base-passwd/group.master" "$root/etc/group"
	cp "$root"/usr/share/{libc-bin/nsswitch.conf,base-files/profile} "$root/etc/"
	sed 's/^\([^:]*\):.*/\1:!:19000::::::/' "$root/etc/passwd" > "$root/etc/shadow"
	chmod 600 "$root/etc/shadow"
	tar -c -C "$here/files" --owner=0 --group=0 --mode=u+rw,go=rX \
		--mtime="@$SOURCE_DATE_EPOCH" . | tar -x -C "$root" --keep-directory-symlink
	systemd-sysusers --root="$root" > /dev/null 2>&1
	sed -i 's/^\([^:]*:[^:]*\):[0-9]*:/\1:19000:/' "$root/etc/shadow" # not today
	rm -f "$root"/etc/{.pwd.lock,passwd-,group-,shadow-,gshadow-}
	install -D -m 644 "$work/manifest" "$root/usr/share/cairn/manifest"
	ln -s mawk "$root/usr/bin/awk"
	cp "$root/usr/share/systemd/tmp.mount" "$root/usr/lib/systemd/system/"
	: > "$root/etc/machine-id"
	ln -sf /run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
	ln -sf /proc/self/mounts "$root/etc/mtab"
	mkdir -p "$root"/{data,proc,sys,dev,run,tmp,root,mnt,srv,var/lib}
	for unit in $(list units.list); do
		systemctl --root="$root" --quiet enable "$unit"
	done
	systemctl --root="$root" --quiet set-default multi-user.target
	rm -rf "${root:?}/boot" "$root/usr/lib/systemd/boot"
	mkdir "$root/boot"
	find "$root" -newermt "@$SOURCE_DATE_EPOCH" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
}

# first_root: what the kernel unpacks: a shell, the drivers that open the system, and the system.
first_root() {
	local d=$work/first module compress=(-comp xz)
	[ -z "${CAIRN_IMAGE_FAST:-}" ] || compress=(-comp zstd -Xcompression-level 1)
	mkdir -p "$d"/{bin,modules,proc,dev}
	cp "$root/usr/bin/busybox" "$d/bin/busybox"
	cp "$here/init" "$d/init"
	for module in loop squashfs overlay; do
		modprobe -d "$root" -S "$kernel" --show-depends "$module" | sed -n 's/^insmod //p'
	done | awk '!seen[$1]++' | while read -r module; do
		echo "${module##*/}" >> "$d/modules/order"
		cp "$module" "$d/modules/"
	done
	# Times inside are SOURCE_DATE_EPOCH.
	mksquashfs "$root" "$d/system" -noappend -quiet -no-progress -b 1M "${compress[@]}"
	find "$d" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
	(cd "$d" && find . | sort | cpio -o -H newc -R 0:0 --reproducible --quiet) > "$work/initrd"
}

# ---- the image -------------------------------------------------------------------------------

# undated FILE: objcopy notes when it ran, and a sum over all, which firmware does not ask for.
undated() {
	local at header
	header=$(od -A n -t u4 -j 60 -N 4 "$1")
	for at in 8 88; do
		printf '\0\0\0\0' | dd of="$1" bs=1 seek=$((header + at)) conv=notrunc status=none
	done
}

# unified: one file that the firmware starts: stub, kernel, command line and first root.
unified() {
	local objcopy=objcopy at=$((0x2000000)) next
	[ "$triplet" = "$(gcc -dumpmachine)" ] || objcopy=$triplet-objcopy
	printf 'ID=cairn\nNAME=Cairn\nPRETTY_NAME="Cairn %s"\nVERSION_ID=%s\n' "$version" \
		"$version" > "$work/os-release"
	tr -s '\n' ' ' < "$here/cmdline" > "$work/cmdline"
	next=$(((at + $(stat -c %s "$work/kernel") + 0xffff) & ~0xffff))
	"$objcopy" --add-section .osrel="$work/os-release" \
		--change-section-vma .osrel=0x1000000 \
		--add-section .cmdline="$work/cmdline" --change-section-vma .cmdline=0x1010000 \
		--add-section .linux="$work/kernel" --change-section-vma .linux=$at \
		--add-section .initrd="$work/initrd" --change-section-vma .initrd=$next \
		"$work/$stub" "$work/system.efi"
	undated "$work/system.efi"
	# By this the machine knows, before it takes the file, that all of it has come.
	sha256sum "$work/system.efi" | sed 's/ .*//; s/^/cairn-sha256 /' > "$work/sum"
	cat "$work/sum" >> "$work/system.efi"
}

# disk: the boot loader, and that system.
disk() {
	local d=$work/disk
	mkdir -p "$d"/{EFI/BOOT,EFI/Linux,loader}
	cp "$work/$loader" "$d/EFI/BOOT/BOOT${efi^^}.EFI"
	printf 'timeout 3\nconsole-mode keep\neditor no\n' > "$d/loader/loader.conf"
	# A plus in its name would be the beginning of the loader's count.
	cp "$work/system.efi" "$d/EFI/Linux/cairn-${version//+/.}.efi"
	"$here/disk.sh" "$d" "$out"
}

fetch > "$work/debs"
unpack
version=$(awk '$1 == "cairn" { print $2 }' "$work/manifest")
kernel=$(ls "$root/lib/modules")
cp "$root/boot/vmlinuz-$kernel" "$work/kernel"
cp "$root/usr/lib/systemd/boot/efi/"{"$stub","$loader"} "$work"
keep_modules
keep_firmware
settle
first_root
unified
disk
cp "$work/manifest" "${out%.img}.manifest"
cp "$work/system.efi" "${out%.img}.efi"
ls -sh "$out" "${out%.img}.efi"
