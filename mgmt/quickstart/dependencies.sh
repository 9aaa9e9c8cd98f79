#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Sourced by quickstart: installs the packages that a command needs, or lists the missing ones.

# Each word is a Debian package, optionally followed by "=" and the probe that detects it on a
# system without apt (see is_available). The default probe is a program named like the package.
declare -A dependencies=(
	[build]="gcc libc6-dev=libc.so meson ninja-build=ninja pkg-config python3 iproute2=-
		libdpdk-dev=libdpdk.pc liburing-dev=liburing.pc libnuma-dev=numa.pc
		libbsd-dev=libbsd.pc libbpf-dev=libbpf.pc libxdp-dev=libxdp.pc
		libibverbs-dev=libibverbs.a libnl-route-3-dev=libnl-route-3.0.pc
		libjansson-dev=jansson.pc libmicrohttpd-dev=libmicrohttpd.pc
		libcurl4-openssl-dev=libcurl.pc libsmartcols-dev=smartcols.pc libssl-dev=openssl.pc
		nettle-dev=nettle.pc libhiredis-dev=hiredis.pc liblua5.1-0-dev=lua5.1.pc
		lua-cjson-dev=liblua5.1-cjson.a lua-bitop-dev=lua5.1-bitop.pc"
	[develop]="g++ libcmocka-dev=cmocka.pc libbenchmark-dev=benchmark.pc"
	[clang]="clang llvm=llvm-symbolizer libclang-rt-dev=-"
	[lint]="clang-format clang-tidy shellcheck flake8 mypy golang-go=go lua-check=luacheck
		php-cli=php ruby yamllint ca-certificates=- python3-typeshed=-
		python3-jinja2=jinja2.py"
	[lab]="curl gdb procps=ps util-linux=setsid redis-tools=redis-cli python3-redis=redis.py
		strace"
	[network]="iproute2=ip iputils-ping=ping mount nftables=nft tcpdump openssh-client=ssh
		dropbear-bin=dropbear systemd=systemctl ethtool"
	[bindings]="golang-go=go python3-venv=ensurepip.py python3-hiredis=hiredis.py
		python3-gevent=gevent.py python3-eventlet=eventlet.py
		golang-gopkg-redis.v5-dev=- golang-github-gomodule-redigo-dev=-"
	[backups]="age rclone openssl"
	[docs]="mkdocs libjs-lunr=- python3-markdown-it=-"
	[browser]="chromium fonts-dejavu-core=-"
	[redis]="haproxy ca-certificates=- tcl=tclsh openssl xz-utils=xz python3-asgiref=asgiref.py
		python3-sqlparse=sqlparse.py php-cli=php php-redis=- php-mbstring=- nutcracker ruby"
	[queues]="ruby"
	[cost]="valgrind"
	[guest]="qemu-system-x86=qemu-system-x86_64 ovmf=- busybox-static=busybox cpio xz-utils=xz
		openssh-client=ssh efibootmgr swtpm cryptsetup-bin=cryptsetup
		efitools=sign-efi-sig-list"
	[drivers]="cpio debian-archive-keyring=- iproute2=ip ethtool"
	[volumes]="btrfs-progs=mkfs.btrfs xfsprogs=mkfs.xfs e2fsprogs=mkfs.ext4 dmsetup"
	[cross]="gcc-aarch64-linux-gnu=aarch64-linux-gnu-gcc mmdebstrap
		g++-aarch64-linux-gnu=aarch64-linux-gnu-g++ qemu-user-static=qemu-aarch64-static"
	[package]="debhelper=dh git"
	[portable]="binutils=readelf patchelf rpm=rpmbuild"
	[repositories]="apt-utils=apt-ftparchive createrepo-c=createrepo_c gnupg=gpg dnf
		busybox-static=busybox"
	[image]="squashfs-tools=mksquashfs mtools dosfstools=mkfs.fat fdisk kmod cpio xorriso
		systemd=systemctl xz-utils=xz signify-openbsd debian-archive-keyring=- mmdebstrap
		python3 qemu-utils=qemu-img libfyaml-utils=fy-tool sbsigntool=sbsign openssl
		python3-yaml=yaml.py python3-jinja2=jinja2.py"
	[cloudinit]="python3-configobj=configobj.py python3-jsonpatch=jsonpatch.py
		python3-jsonschema=jsonschema.py python3-netifaces=netifaces.py
		python3-oauthlib=oauthlib.py python3-requests=requests.py python3-serial=serial.py"
	[libvirt]="libvirt-daemon=libvirtd libvirt-daemon-driver-qemu=- libvirt-clients=virsh
		virtinst=virt-install cloud-image-utils=cloud-localds swtpm-tools=swtpm_setup"
	[container]="debian-archive-keyring=-"
	[runtime]="runc umoci iproute2=ip nftables=nft"
	[boards]="qemu-system-arm=qemu-system-aarch64 qemu-efi-aarch64=-"
	[libraft]="libraft-dev=raft.pc libuv1-dev=libuv.pc"
	[etcd]="golang-go=go golang-etcd-server-dev=-"
	[caches]="redis-tools=redis-cli libevent-2.1-7=- libsasl2-2=-"
)
[ "$(uname -m)" != x86_64 ] || dependencies[image]+=" iucode-tool=iucode_tool"
# Debian's npm would remove a Node.js from another source, which includes its own npm.
command -v npm > /dev/null || dependencies[redis]+=" npm" dependencies[lint]+=" npm"

has_apt() {
	command -v apt-get > /dev/null && command -v dpkg-query > /dev/null
}

# is_available PROBE: a pkg-config module, a library, a Python module or a program.
is_available() {
	case $1 in
	-) ;; # optional, or packaged separately only on Debian
	*.pc) pkg-config --exists "${1%.pc}" ;;
	*.a | *.so) [ -f "$(gcc -print-file-name="$1")" ] ;;
	*.py) python3 -c "import ${1%.py}" ;;
	*) command -v "$1" ;;
	esac > /dev/null 2>&1
}

# list_missing GROUP...: prints one line for each missing dependency.
list_missing() {
	local group entry installed
	has_apt && installed=$(dpkg-query -W -f=' ${Package}=${db:Status-Status} ')
	for group in "$@"; do
		for entry in ${dependencies[$group]}; do
			if has_apt; then
				[[ $installed = *" ${entry%=*}=installed "* ]] || echo "${entry%=*}"
			elif ! is_available "${entry#*=}"; then
				echo "${entry#*=} (Debian package ${entry%=*})"
			fi
		done
	done | sort -u
}

# install_dependencies GROUP...
install_dependencies() {
	local missing
	mapfile -t missing < <(list_missing "$@")
	[ ${#missing[@]} -eq 0 ] && return 0
	if ! has_apt; then
		report "This system has no apt. Install the following, then run the command again:"
		printf '  %s\n' "${missing[@]}" >&2
		return 1
	fi
	report "Installing ${#missing[@]} packages: ${missing[*]}"
	as_root apt-install sh -c \
		"apt-get -q update && apt-get -q -y install --no-install-recommends ${missing[*]}"
}

# A fresh container has no package lists.
fetch_package_lists() {
	! has_apt || compgen -G '/var/lib/apt/lists/*_Packages*' > /dev/null ||
		as_root apt-update apt-get -q update
}

# unpack_programs PACKAGE...: unpacks servers into .build/peers, because installing them would start
# a system service. Without apt, the servers must already be on the PATH.
unpack_programs() {
	local package status=0 peers=$PWD/.build/peers
	has_apt || return 0
	mkdir -p "$peers/packages"
	for package in "$@"; do
		compgen -G "$peers/packages/${package}_*.deb" > /dev/null && continue
		report "Downloading $package"
		fetch_package_lists
		logged "fetch-$package" env -C "$peers/packages" apt-get -q download "$package" &&
			dpkg-deb -x "$peers/packages/$package"_*.deb "$peers" || status=1
	done
	return $status
}

# fetch_current_programs PROGRAM...: if micromamba is installed, links conda-forge's release of each
# program into .build/peers/current. Each has its own prefix, as Valkey also installs redis-server.
fetch_current_programs() {
	local program peers=$PWD/.build/peers
	command -v micromamba > /dev/null || return 0
	mkdir -p "$peers/current"
	for program in "$@"; do
		[ ! -x "$peers/current/$program" ] || continue
		report "Downloading $program from conda-forge"
		if logged "fetch-current-$program" micromamba create -y -p "$peers/conda/$program" \
			--override-channels -c conda-forge "$program"; then
			ln -sf "../conda/$program/bin/$program" "$peers/current/$program"
		else
			report "Using the distribution's $program instead, if there is one"
		fi
	done
}

# fetch_eslint: installs ESLint into .build, because Debian's cannot parse current JavaScript.
fetch_eslint() {
	[ -x .build/eslint/node_modules/.bin/eslint ] || logged fetch-eslint \
		npm install --no-audit --ignore-scripts --prefix .build/eslint eslint@8.57.1
}

# fetch_kubernetes: downloads the programs of a single-machine Kubernetes into .build/peers.
fetch_kubernetes() {
	local prefix=$PWD/.build/peers/conda/kubernetes
	unpack_programs containerd containernetworking-plugins || return
	[ ! -x "$prefix/bin/kubelet" ] || return 0
	command -v micromamba > /dev/null || {
		report "Kubernetes comes from conda-forge. Install micromamba, and try again."
		return 1
	}
	report "Downloading Kubernetes from conda-forge"
	logged fetch-kubernetes micromamba create -y -p "$prefix" --override-channels \
		-c conda-forge kubernetes-{server,node,client}=1.34 kubernetes-helm etcd coredns
}

# fetch_current_etcd: links Debian 13's etcd, which is newer than conda-forge's, into
# .build/peers/current, provided that it runs on this system.
fetch_current_etcd() {
	local peers=$PWD/.build/peers
	has_apt && [ ! -x "$peers/current/etcd" ] || return 0
	mkdir -p "$peers/current"
	report "Downloading etcd from Debian 13"
	# shellcheck disable=SC2016 # the inner shell expands the variables
	CAIRN_CACHE=$peers/debian logged fetch-current-etcd bash -ec '
		arch=$(dpkg --print-architecture) work=$(mktemp -d)
		trap "rm -rf $work" EXIT
		. mgmt/image/debian.sh
		server=$(debian_unpack etcd-server)/usr/bin/etcd
		client=$(debian_unpack etcd-client)/usr/bin/etcdctl
		"$server" --version
		ln -sf "$server" "$client" "$0"' "$peers/current" ||
		report "Using the distribution's etcd instead"
}

# use_etcd: installs etcd and its Go client library, and puts the newest server on the PATH.
use_etcd() {
	install_dependencies etcd
	unpack_programs etcd-server etcd-client
	fetch_current_etcd
	export PATH=$PWD/.build/peers/current:$PATH:$PWD/.build/peers/usr/bin
}
