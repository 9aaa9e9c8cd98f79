#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# machines.sh: the nodes of a lab as machines, so that a page can be typed as it stands. Linked as
# ssh, scp, systemctl and ip, it does what these do, with node I of the lab for the machine nodeI.
# Needs MACHINES, a folder for their homes; SOCKETS, the nodes' control sockets; NETWORKS, what
# the names of their network namespaces begin with; LAB, the lab's directory.
set -u
export CAIRN_LAB_DIR=$LAB
unset CAIRN_CONTEXT

# machine root@nodeI: sets node and home.
machine() {
	node=${1#root@node}
	home=$MACHINES/node$node
	if [[ ! $node =~ ^[0-6]$ ]] || [ ! -d "$CAIRN_LAB_DIR/node$node" ]; then
		echo "there is no machine $1" >&2
		exit 255
	fi
	mkdir -p "$home"
}

# here TEXT: with that machine's paths as this one has them.
here() {
	local text=${1//\/etc\/cairn/$CAIRN_LAB_DIR/node$node}
	echo "${text//\/var\/lib\/cairn/$CAIRN_LAB_DIR/node$node/data}"
}

# daemon: the process id of the machine's cairnd, if one runs.
daemon() {
	local pid words
	for pid in $(pidof cairnd); do
		mapfile -d '' -t words < "/proc/$pid/cmdline" || continue
		[[ " ${words[*]} " != *" $CAIRN_LAB_DIR/node$node/node.toml "* ]] || echo "$pid"
	done 2> /dev/null
}

stop() {
	local pid
	pid=$(daemon)
	[ -z "$pid" ] || kill "$pid"
	while [ -n "$pid" ] && [ -d "/proc/$pid" ]; do sleep 0.02; done
}

# start: whether it serves yet or not. What is linked to this file comes first in PATH.
start() {
	PATH=${PATH#*:} cairnctl lab start "$node" -w 100ms > /dev/null 2>&1
	[ -n "$(daemon)" ]
}

case ${0##*/} in
ssh)
	[ "$1" != -G ] || exit 1
	[ "$1" != -T ] || shift 2
	machine "$1"
	shift
	read -ra control <<< "$SOCKETS"
	cd "$home" || exit 255
	MACHINE=$node CAIRN_SOCKET=${control[node]} exec sh -c "$(here "$*")"
	;;
scp)
	machine "${!#%%:*}"
	to=$(here "${!##*:}")
	[[ $to == /* ]] || to=$home/$to
	cp "${@:1:$#-1}" "$to"
	;;
systemctl)
	node=$MACHINE
	case "$*" in
	"start cairn") start ;;
	"stop cairn") stop ;;
	"restart cairn") stop && start ;;
	*) echo "systemctl $*: not here" >&2 && exit 1 ;;
	esac
	;;
ip)
	PATH=${PATH#*:} ip -n "$NETWORKS$MACHINE" "${@//eth1/eth0}"
	;;
esac
