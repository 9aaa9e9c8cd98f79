#!/bin/busybox sh
# shellcheck shell=dash
# SPDX-License-Identifier: Apache-2.0
# The init process of bond.py's guest. The node bonds the NICs in slots 6 and 7. They are cabled to
# eth1 and eth2, behind which the guest's kernel acts as the switch. eth0 is the switch's uplink.
/bin/busybox --install -s /bin
export PATH=/bin
mount -t proc p /proc
mount -t sysfs s /sys
mount -t devtmpfs d /dev
mkdir -p /dev/shm
for slot in 6 7; do echo vfio-pci > /sys/bus/pci/devices/0000:00:0$slot.0/driver_override; done
for module in /mod/*; do insmod "$module"; done
echo 1 > /sys/module/vfio_iommu_type1/parameters/allow_unsafe_interrupts
links="eth0 eth1 eth2"
if grep -q lacp /node.toml; then
	cd /sys/class/net/bond0/bonding || poweroff -f
	echo 802.3ad > mode
	echo 20 > miimon
	echo fast > lacp_rate
	echo +eth1 > slaves
	echo +eth2 > slaves
	links="eth0 bond0"
fi
brctl addbr br0
for link in $links; do
	ip link set "$link" mtu 9000 up
	brctl addif br0 "$link"
done
ip address add 10.77.0.200/24 dev br0
ip link set br0 up
ip link set lo up
# A connection to this port takes the first NIC away from the node.
{
	nc -l -p 7392
	echo 0000:00:06.0 > /sys/bus/pci/drivers/vfio-pci/unbind
} &
cairnd --config /node.toml
poweroff -f
