#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# nics.sh BUILD [--records N] [NIC:WORKERS[:QUEUES]]...
# A node in an emulated machine polls a PCI NIC through vfio-pci, behind an IOMMU; this machine's
# kernel puts N records (default 10000) and gets them back. NIC: e1000e, virtio, vmxnet3. QUEUES:
# what it must have come up with. One line a case; exit code 0 when every record of each came back,
# and the workers' memory lay at the NUMA nodes of their cores.
# Needs root, x86-64, the programs below, and once the network: for a stock kernel of Debian's.
set -eu

here=$(cd "$(dirname "$0")" && pwd)
build=$(cd "${1:?usage: nics.sh BUILD [--records N] [NIC:WORKERS[:QUEUES]]...}" && pwd)
shift
records=10000
[ "${1:-}" != --records ] || {
	records=$2
	shift 2
}
[ $# -gt 0 ] || set -- e1000e:1:1 virtio:1:1 virtio:2:2 virtio:4:4 vmxnet3:3:2 vmxnet3:4:4
for program in qemu-system-x86_64:qemu-system-x86 busybox:busybox-static cpio:cpio ip:iproute2 \
	xz:xz-utils; do
	command -v "${program%:*}" > /dev/null && continue
	echo "nics.sh: no ${program%:*}: apt install ${program#*:}" >&2
	exit 2
done

work=$(mktemp -d)
ns=cairn-nics-$$
guest='' port=''
stop_guest() {
	[ -z "$guest" ] || { kill "$guest" && wait "$guest"; } 2> /dev/null || true
	guest=
}
# shellcheck disable=SC2317 # the trap calls it
cleanup() {
	stop_guest
	ip netns del "$ns" 2> /dev/null || true
	rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM HUP

kernel=$("$here/kernel.sh" "$build")

make_initrd() {
	local root=$work/root module file program
	mkdir -p "$root"/{bin,mod,proc,sys,dev,run,data,tmp}
	cp "$here/init.sh" "$root/init"
	cp "$(command -v busybox)" "$root/bin"
	for program in cairn-dataplane cairnctl cairnutil; do
		strip -o "$root/bin/$program" "$build/mgmt/$program"
		ldd "$build/mgmt/$program" | grep -o '/[^ ]*' | while read -r file; do
			mkdir -p "$root$(dirname "$file")"
			cp -L "$file" "$root$file"
		done
	done
	for module in irqbypass vfio_virqfd vfio vfio_iommu_type1 vfio-pci-core vfio-pci; do
		echo $module >> "$root/mod/order"
		file=$(find "$kernel" -name "$module.ko*" -print -quit)
		case $file in
		*.xz) xz -dc "$file" > "$root/mod/$module.ko" ;;
		?*) cp "$file" "$root/mod/" ;;
		esac # none: built into the kernel
	done
	(cd "$root" && find . | cpio -o -H newc --quiet | gzip -1) > "$work/initrd"
}

make_network() {
	local t queues
	ip netns add $ns
	ip -n $ns link add name bridge0 type bridge
	ip -n $ns addr add 10.99.0.254/24 dev bridge0
	ip -n $ns link set lo up
	ip -n $ns link set bridge0 up
	for t in 0 1 2; do
		queues=()
		[ $t != 1 ] || queues=(multi_queue)
		ip netns exec $ns ip tuntap add tap$t mode tap "${queues[@]}"
		ip -n $ns link set tap$t master bridge0 up
	done
}

# boot NIC WORKERS: sets port; returns when the node serves, or has ended, or after five minutes. A
# boot takes ten seconds of a machine that has nothing else to do.
boot() {
	local virtio=virtio-net-pci,mq=on,vectors=10,iommu_platform=on,disable-legacy=on
	local tap=script=no,downscript=no
	case $1 in
	e1000e) port=0000:00:03.0 ;;
	virtio) port=0000:00:04.0 ;;
	vmxnet3) port=0000:00:05.0 ;;
	*)
		echo "nics.sh: no NIC '$1': e1000e, virtio or vmxnet3" >&2
		exit 2
		;;
	esac
	: > "$work/console"
	ip netns exec $ns qemu-system-x86_64 -accel tcg,thread=multi -M q35 -cpu max -smp 4 \
		-m 1600 -numa node,cpus=0-1,memdev=m0 -numa node,cpus=2-3,memdev=m1 \
		-object memory-backend-ram,id=m0,size=800M \
		-object memory-backend-ram,id=m1,size=800M \
		-nodefaults -display none -no-reboot -serial "file:$work/console" \
		-device intel-iommu,intremap=off,caching-mode=on,aw-bits=48 \
		-kernel "$kernel"/boot/vmlinuz-* -initrd "$work/initrd" \
		-append "console=ttyS0 quiet intel_iommu=on hugepages=300 panic=-1 \
			cairn.port=$port cairn.workers=$2" \
		-netdev tap,id=a,ifname=tap0,$tap -device e1000e,netdev=a,addr=3 \
		-netdev tap,id=b,ifname=tap1,$tap,queues=4 -device $virtio,netdev=b,addr=4 \
		-netdev tap,id=c,ifname=tap2,$tap -device vmxnet3,netdev=c,addr=5 \
		> "$work/qemu" 2>&1 &
	guest=$!
	for _ in $(seq 1500); do
		grep -q 'state=SERVING\|the node ended' "$work/console" && return
		kill -0 $guest 2> /dev/null || return 0
		sleep 0.2
	done
}

# An emulated machine may lose its processor for a while: what is missing is asked for again.
put_and_get() {
	local ctl="ip netns exec $ns $build/mgmt/cairnctl"
	export CAIRN_ENDPOINTS=10.99.0.1:7400
	for _ in 1 2 3; do
		$ctl kv import "$work/in" --retry --window 64 > "$work/said" 2>&1 &&
			$ctl kv export --keys "$work/keys" --window 64 > "$work/out" \
				2>> "$work/said"
		! cmp -s "$work/in" "$work/out" || return 0
		! grep -q 'the node ended' "$work/console" || return 1
	done
	return 1
}

# memory_is_near WORKERS: that of each lies at its core's NUMA node: they take turns.
memory_is_near() {
	local worker
	for ((worker = 0; worker < $1; worker++)); do
		grep -aq "^memory: cairn-w$worker prefer:$((worker % 2))" "$work/console" ||
			return 1
	done
	[ "$(grep -Eac '^memory: N0=[0-9]+\s*$' "$work/console")" = $((($1 + 1) / 2)) ] &&
		[ "$(grep -Eac '^memory: N1=[0-9]+\s*$' "$work/console")" = $(($1 / 2)) ]
}

# try NIC WORKERS QUEUES
try() {
	local began=$SECONDS booted has result=FAILED why
	: > "$work/out"
	boot "$1" "$2"
	booted=$((SECONDS - began))
	has=$(grep -o ' driver=.* queues=[0-9]*' "$work/console" || true)
	if ! put_and_get; then
		why="$(wc -l < "$work/out") of $records came back: $(tail -n 1 "$work/said")"
		grep -a 'error\|ended\|fix' "$work/console" | head -n 3 >&2 || true
	elif ! grep -aq "pci:$port.*[[:space:]]-[[:space:]]*$" "$work/console"; then
		why="'cairnctl nic list' does not say that it is ready"
	elif [ -n "$3" ] && [ "${has##*=}" != "$3" ]; then
		why="$3 queues are wanted"
	elif ! memory_is_near "$2"; then
		why="memory lies at the wrong NUMA node: "
		why+=$(grep -a '^memory' "$work/console" | tr -d '\r' | tr '\n' ';')
	else
		result="ok    "
		why="$records records put and got"
	fi
	why+=", boot $booted s, data $((SECONDS - began - booted)) s"
	echo "$result $1, $2 workers,$has: $why"
	[ -z "${KEEP:-}" ] || cp "$work/console" "$KEEP/$1-$2.log"
	stop_guest
	[ "$result" != FAILED ]
}

make_initrd
make_network
seq "$records" | awk '{ print "key" $1 "\tvalue" $1 }' > "$work/in"
cut -f1 "$work/in" > "$work/keys"
failed=0
for case in "$@"; do
	IFS=: read -r nic workers queues <<< "$case"
	try "$nic" "$workers" "$queues" || failed=1
done
exit $failed
