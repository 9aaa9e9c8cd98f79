#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Sourced by quickstart and the test runner, from the repository root: the builds under .build/.
. mgmt/quickstart/process.sh
. mgmt/quickstart/dependencies.sh

host_arch=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')

# configure NAME MESON-OPTION...: creates .build/NAME, or updates it if the options have changed.
configure() {
	local name=$1 dir=.build/$1 mode=()
	set -- --prefix=/usr -Dwerror="${CAIRN_WERROR:-false}" "${@:2}"
	if [ -f "$dir/build.ninja" ]; then
		[ "$(cat "$dir/quickstart-options" 2> /dev/null)" = "$*" ] && return 0
		mode=(--reconfigure)
		# Meson rejects newly added options until it has regenerated the directory.
		ninja -C "$dir" build.ninja > /dev/null 2>&1
	else
		rm -rf "$dir"
	fi
	logged "configure-$name" meson setup "${mode[@]}" "$dir" . "$@" &&
		echo "$*" > "$dir/quickstart-options"
}

configure_sanitized() {
	CC=clang CXX=clang++ configure "$@" --buildtype=debug -Dbenchmarks=disabled \
		-Db_sanitize="${sanitizers:-address,undefined}" -Db_lundef=false
}

configure_cross() {
	logged sysroot tests/cross/arm64.sh && configure "$@" --cross-file .build/arm64.cross
}

# hardening_flags ARCH VARIABLE: the distribution's flags, without its default -g -O2.
# Link-time optimisation of whole programs, which Ubuntu enables, is unreliable with --wrap.
hardening_flags() {
	DEB_HOST_ARCH=$1 DEB_BUILD_MAINT_OPTIONS='hardening=+all optimize=-lto reproducible=-all' \
		DEB_CFLAGS_MAINT_STRIP='-g -O2' dpkg-buildflags --get "$2"
}

configure_package() {
	local arch=$1 how=configure
	[ "$arch" = "$host_arch" ] || how=configure_cross
	$how "package-$arch" -Dtests=false -Dbenchmarks=disabled -Dtuned=true \
		--libdir="lib/$(dpkg-architecture -a "$arch" -q DEB_HOST_MULTIARCH 2> /dev/null)" \
		-Dc_args="$(hardening_flags "$arch" CPPFLAGS) $(hardening_flags "$arch" CFLAGS)" \
		-Dc_link_args="$(hardening_flags "$arch" LDFLAGS)"
}

# One compiler per CPU, but at most one per 512 MiB of available memory.
build_jobs() {
	awk -v cpus="$(nproc)" '$1 == "MemAvailable:" {
		jobs = int($2 / 524288)
		print (jobs < 1 ? 1 : jobs < cpus ? jobs : cpus)
	}' /proc/meminfo
}

# build KIND [TARGET...]: configures and compiles. The first four kinds share .build/release.
# The target build.ninja only configures.
build() {
	local kind=$1 name=$1 develop=(-Dtests=true -Dbenchmarks=enabled)
	case $kind in product | mutants | tuned) name=release ;; esac
	[ "${2:-}" = build.ninja ] || report "Building in .build/$name"
	case $kind in
	product)
		[ -f .build/release/build.ninja ] ||
			configure release -Dtests=false -Dbenchmarks=disabled
		;;
	release) configure release "${develop[@]}" -Dmutants=false -Dtuned=false ;;
	tuned) configure release "${develop[@]}" -Dmutants=false -Dtuned=true ;;
	mutants) configure release "${develop[@]}" -Dmutants=true -Dtuned=false ;;
	asan)
		configure_sanitized asan -Doptimization=1 \
			-Dc_args='-fno-sanitize-recover=all -gline-tables-only'
		;;
	tsan) sanitizers=thread configure_sanitized tsan -Dc_args=-gline-tables-only ;;
	fuzz) configure_sanitized fuzz -Doptimization=1 -Dc_args=-fsanitize=fuzzer-no-link ;;
	coverage) CC=gcc CXX=g++ configure coverage --buildtype=debug -Db_coverage=true ;;
	arm64) configure_cross arm64 ;;
	package-*) configure_package "${kind#package-}" ;;
	esac && logged "build-$name" ninja -j "$(build_jobs)" -C ".build/$name" "${@:2}"
}

build_docs() {
	install_dependencies docs && logged docs env PYTHONDONTWRITEBYTECODE=1 \
		mkdocs build --config-file mgmt/packaging/site/mkdocs.yml || return
	report "The manual is in .build/docs. Open .build/docs/index.html in a browser."
}

# build_packages [ARCH]
build_packages() {
	local arch=${1:-$host_arch} groups=(build package)
	if [ "$arch" != "$host_arch" ]; then
		if [ "$arch" != arm64 ]; then
			report "Cannot build for '$arch' on $host_arch." \
				"Omit the architecture, or cross-compile for arm64 on amd64."
			return 2
		fi
		groups+=(cross)
	fi
	install_dependencies "${groups[@]}" && build "package-$arch" product &&
		logged "package-$arch" mgmt/packaging/build.sh ".build/package-$arch" "$arch" \
			".build/packages/$arch" || return
	report "The packages are in .build/packages/$arch:"
	(cd ".build/packages/$arch" && du -h --apparent-size -- *.deb *.whl)
}

# build_portable [ARCH]: adds the RPM and the archive to the result of build_packages.
build_portable() {
	local arch=${1:-$host_arch} sysroot=/
	if ! grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
		report "Skipping the RPM and the archive, which need the libraries of Debian 12."
		return
	fi
	[ "$arch" = "$host_arch" ] ||
		sysroot=$(sed -n "s/^sysroot = '\(.*\)'/\1/p" ".build/$arch.cross")
	install_dependencies portable && logged "portable-$arch" mgmt/packaging/portable/build.py \
		".build/packages/$arch" "$sysroot" || return
	(cd ".build/packages/$arch" && du -h --apparent-size -- *.rpm *.tar.gz)
}

# build_container [ARCH]
build_container() {
	local arch=${1:-$host_arch} cache=${CAIRN_CACHE:-}
	local archive=.build/container/cairn-$arch.tar
	install_dependencies container && fetch_package_lists && build_packages "$arch" || return
	[[ -n $cache || $(id -u) -eq 0 ]] || cache=$PWD/.build/cache
	report "Building the container image for $arch"
	mkdir -p .build/container
	CAIRN_CACHE=$cache logged "container-$arch" mgmt/container/build.sh "$arch" \
		".build/packages/$arch" "$archive" || return
	report "Load it with: docker load -i $archive"
	du -h -- "$archive"
}

# build_image [ARCH] [--board NAME] [--sector-size 4096] [--sign SECRET_KEY] [--secure-boot KEY.pem]
build_image() {
	local arch='' board='' sector=512 key='' pem='' base variant boards=(mgmt/image/boards/*)
	while [ $# -gt 0 ]; do
		[[ $1 != -* || -n ${2:-} ]] ||
			fail "'$1' is unknown or needs a value. See ./quickstart --help."
		case $1 in
		--board) board=$2 && shift ;;
		--sector-size) sector=$2 && shift ;;
		--sign) key=$2 && shift ;;
		--secure-boot) pem=$2 && shift ;;
		amd64 | arm64) arch=$1 ;;
		*) fail "'$1' is unknown. See ./quickstart --help." ;;
		esac
		shift
	done
	[[ $sector == @(512|4096) ]] || fail "--sector-size $sector: use 512 or 4096."
	[[ -z $key || -r $key ]] || fail "--sign $key: cannot read the file. Use its absolute path."
	[[ -z $pem || -r $pem ]] ||
		fail "--secure-boot $pem: cannot read the file. Use its absolute path."
	if [ -n "$board" ]; then
		[ -f "mgmt/image/boards/$board" ] ||
			fail "--board $board: use one of ${boards[*]##*/}."
		[[ ${arch:=arm64} == arm64 && $sector == 512 ]] ||
			fail "--board $board needs arm64 and 512-byte sectors."
	fi
	base=.build/image/cairn-${arch:=$host_arch}
	install_dependencies image && fetch_package_lists || return
	report "Building the packages for $arch on Debian 13"
	DPKG_DEB_COMPRESSOR_TYPE=none \
		run mgmt/image/in_debian.sh .build/debian13 ./quickstart package "$arch" || return
	report "Building the appliance image for $arch"
	mkdir -p .build/image
	logged "image-$arch" mgmt/image/build.sh "$arch" ".build/debian13/packages/$arch" \
		"$base.img" || return
	if [ -n "$pem" ]; then
		mgmt/image/secure_boot.sh "$pem" "$base".{img,efi} &&
			logged "iso-$arch" mgmt/image/iso.sh "$base".{img,iso} || return
	fi
	variant=${board:-${sector#512}}
	[ -z "$variant" ] || logged "image-$variant" mgmt/image/variant.sh "$base.img" \
		"$base-$variant.img" "$sector" "$board" || return
	[ -z "$key" ] || mgmt/image/sign.sh "$key" "$base.efi" || return
	logged "virtual-$arch" mgmt/image/virtual.sh "$arch" "$base.img" || return
	report "For a hypervisor, import $(echo "$base".[qo]*)"
	report "Write the .img file to a disk. The .efi file updates an existing appliance."
	du -h -- "$base${variant:+-$variant}.img" "$base.efi"
}
