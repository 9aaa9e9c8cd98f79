#!/bin/busybox sh
# shellcheck shell=dash
# SPDX-License-Identifier: Apache-2.0
# The init process of mixed.py's guest. A line on the console restarts the node with Nettle's use
# of the AES, PMULL and SHA instructions disabled.
/bin/busybox --install -s /bin
export PATH=/bin NETTLE_FAT_VERBOSE=1
mount -t proc p /proc
mount -t sysfs s /sys
mount -t devtmpfs d /dev
mkdir -p /dev/shm
for module in /mod/*; do insmod "$module"; done
ip link set eth0 up
cairn-dataplane -c /node.toml &
read -r _
kill -KILL $!
wait
NETTLE_FAT_OVERRIDE=none cairn-dataplane -c /node.toml
poweroff -f
