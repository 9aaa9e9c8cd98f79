#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# build.sh ARCH PACKAGES OUT: an appliance image for amd64 or arm64, from the .deb files of Cairn
# in the folder PACKAGES and Debian 13's packages. Nothing of the other machine is run, and nothing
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
wanted=(cairn cairn-tools cairn-lab) # the last for cairn-bench

case $arch in
amd64)
	triplet=x86_64-linux-gnu efi=x64 start_mib=1
	recommended=(libipsec-mb2) # the fast AES-GCM, which nodes load at run time
	recommended+=(intel-microcode amd64-microcode)
	arguments='console=ttyS0,115200 console=tty0 intel_iommu=on iommu=pt no_timer_check'
	;;
arm64)
	# Boot loaders occupy the start of the disk. Without console=, Linux uses the firmware's.
	# The LX2160A's network firmware needs the SMMU to pass its DMA through.
	triplet=aarch64-linux-gnu efi=aa64 start_mib=64
	recommended=()
	arguments='iommu.passthrough=1 arm-smmu.disable_bypass=0'
	;;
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
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
. "$here/debian.sh"
. "$here/files/usr/lib/cairn/arguments"
. "$here/files/usr/lib/cairn/signature"
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$here" log -1 --format=%ct 2> /dev/null ||
	stat -c %Y "$0")}

# list FILE: its words, without comments.
list() {
	sed 's/#.*//' "$here/$1"
}

# ---- packages --------------------------------------------------------------------------------

# own: the .deb files of Cairn that go in.
own() {
	local name
	for name in "${wanted[@]}"; do
		ls "$packages/${name}_"*"_$arch.deb"
	done
}

# needed: their dependencies.
needed() {
	local deb
	for deb in $(own); do
		dpkg-deb -f "$deb" Depends
	done | sed 's/, /\n/g' | grep -v '^\(lib\)\?cairn' | sort -u | paste -s -d ,
}

# fetch: downloads the packages and lists their files.
fetch() {
	debian_init
	# shellcheck disable=SC2046
	debian_fetch $(list packages.list) "linux-image-$arch" "${recommended[@]}" "$(needed)"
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
			--keep-directory-symlink --exclude-from="$here/left-out.list" \
			--exclude=./usr/bin/age-keygen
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
	# The root file system compresses them better together.
	find "$modules/kernel" -name '*.ko.xz' -exec xz -d {} +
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
	sed -i 's/^u!/u/' "$root"/usr/lib/sysusers.d/*.conf # the host's systemd may predate 257
	quietly systemd-sysusers --root="$root"
	sed -i 's/^\([^:]*:[^:]*\):[0-9]*:/\1:19000:/' "$root/etc/shadow" # not today
	rm -f "$root"/etc/{.pwd.lock,passwd-,group-,shadow-,gshadow-}
	install -D -m 644 "$work/manifest" "$root/usr/share/cairn/manifest"
	xargs -d '\n' -a "$work/debs" "$here/../packaging/sbom.py" "cairn-$arch" "$distribution" \
		> "$root/usr/share/cairn/sbom.cdx.json"
	cat "$root"/usr/share/ca-certificates/mozilla/*.crt |
		install -D -m 644 /dev/stdin "$root/etc/ssl/certs/ca-certificates.crt"
	ln -s mawk "$root/usr/bin/awk"
	: > "$root/etc/machine-id"
	ln -sf /run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
	ln -sf /proc/self/mounts "$root/etc/mtab"
	mkdir -p "$root"/{data,proc,sys,dev,run,tmp,root,mnt,srv,var/lib}
	for unit in $(list units.list); do
		systemctl --root="$root" --quiet enable "$unit"
	done
	systemctl --root="$root" --quiet set-default multi-user.target
	rm -rf "${root:?}/boot" "$root/usr/lib/systemd/boot" "$root"/usr/lib/linux-image-*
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
	local prefix= at section sections=()
	[ "$triplet" = "$(gcc -dumpmachine)" ] || prefix=$triplet-
	printf 'ID=cairn\nNAME=Cairn\nPRETTY_NAME="Cairn %s"\nVERSION_ID=%s\n' "$version" \
		"$version" > "$work/osrel"
	printf '%s %s %-*s cairn.end' "$arguments" "$(< "$here/cmdline")" "$argument_bytes" \
		cairn.revision=0 > "$work/cmdline"
	at=$(($("${prefix}objdump" -p "$work/$stub" |
		awk '$1 == "ImageBase" || $1 == "SizeOfImage" { printf "+0x%s", $2 }')))
	for section in osrel cmdline ucode linux initrd; do
		[[ $section != ucode || $arch == amd64 ]] || continue
		at=$(((at + 0xffff) & ~0xffff))
		sections+=(--add-section ".$section=$work/$section")
		sections+=(--change-section-vma ".$section=$at")
		at=$((at + $(stat -c %s "$work/$section")))
	done
	"${prefix}objcopy" "${sections[@]}" "$work/$stub" "$work/system.efi"
	undated "$work/system.efi"
	# By this the machine knows, before it takes the file, that all of it has come.
	sum_line < "$work/system.efi" > "$work/sum"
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
	"$here/disk.sh" "$d" "$out" "$start_mib"
	# An update is received while two systems are installed. Boards add up to 8 MiB of firmware.
	[ -n "${CAIRN_IMAGE_FAST:-}" ] || (($(du -sb "$d" | cut -f 1) + (start_mib + 16 << 20) +
		2 * $(stat -c %s "$work/system.efi") < $(stat -c %s "$out"))) || {
		echo "build.sh: the boot partition lacks space for updates; trim modules.list" >&2
		return 1
	}
}

# device_trees: copies those of server and board vendors to where U-Boot looks for them.
device_trees() {
	mkdir -p "$work/disk/dtb"
	env -C "$root/usr/lib/linux-image-$kernel" \
		cp -r allwinner amlogic broadcom freescale marvell rockchip "$work/disk/dtb"
}

fetch > "$work/debs"
unpack
version=$(awk '$1 == "cairn" { print $2 }' "$work/manifest")
kernel=$(ls "$root/lib/modules")
cp "$root/boot/vmlinuz-$kernel" "$work/linux"
cp "$root/usr/lib/systemd/boot/efi/"{"$stub","$loader"} "$work"
[ "$arch" != arm64 ] || device_trees
[ "$arch" != amd64 ] || "$here/microcode.sh" "$root/lib/firmware" "$work/ucode"
keep_modules
keep_firmware
settle
first_root
unified
disk
cp "$work/manifest" "${out%.img}.manifest"
cp "$root/usr/share/cairn/sbom.cdx.json" "${out%.img}.cdx.json"
cp "$work/system.efi" "${out%.img}.efi"
"$here/iso.sh" "$out" "${out%.img}.iso"
ls -sh "$out" "${out%.img}".{efi,iso}
