#!/bin/busybox sh
# shellcheck shell=dash
# SPDX-License-Identifier: Apache-2.0
# The init process of pci.py's guest: binds every NIC to vfio-pci, then runs the test's commands.
/bin/busybox --install -s /bin
export PATH=/bin CAIRN_SOCKET=/run/node/cairnd.sock
mount -t proc p /proc
mount -t sysfs s /sys
mount -t devtmpfs d /dev
mkdir -p /dev/shm
for nic in /sys/bus/pci/devices/0000:0[1-9]:*; do echo vfio-pci > "$nic/driver_override"; done
for module in /mod/*; do insmod "$module"; done
echo 1 > /sys/module/vfio_iommu_type1/parameters/allow_unsafe_interrupts
ip link set lo up
stty -echo -onlcr
echo ready
while read -r command; do
	eval "$command"
	echo "finished with $?"
done
