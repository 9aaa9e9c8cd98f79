#!/bin/busybox sh
# shellcheck shell=dash
# SPDX-License-Identifier: Apache-2.0
# init.sh: the first process of the emulated machine of nics.sh: gives the NIC cairn.port= of the
# kernel's command line to vfio-pci, and runs a node of cairn.workers= polling threads on it, which
# take turns between two NUMA nodes.
/bin/busybox --install -s /bin
export PATH=/bin
mount -t proc p /proc
mount -t sysfs s /sys
mount -t devtmpfs d /dev
mkdir -p /dev/shm
for d in /run /data /dev/shm; do mount -t tmpfs t $d; done
while read -r m; do [ ! -e /mod/"$m".ko ] || insmod /mod/"$m".ko; done < /mod/order
echo 1 > /sys/module/vfio_iommu_type1/parameters/allow_unsafe_interrupts
port='' workers=''
read -r words < /proc/cmdline
for word in $words; do
	case $word in cairn.*) export "${word#cairn.}" ;; esac
done
cd /sys/bus/pci/devices/"$port" || poweroff -f
echo vfio-pci > driver_override
[ ! -e driver ] || echo "$port" > driver/unbind
echo "$port" > /sys/bus/pci/drivers_probe
cat > /tmp/node.toml <<END
[node]
id = 0
data = "/data/n"
runtime = "/run/n"
[cluster]
id = "c0ffee"
keys = "none"
[cpu]
workers = $workers
idle = "wait"
cores = [$(echo 0, 2, 1, 3 | cut -d, -f"1-$workers")]
[memory]
keys_max = 40000
value_bytes = "8MiB"
[net]
device = "pci:$port"
address = "10.99.0.1/24"
[storage]
wal_bytes = "16MiB"
[timers]
heartbeat_us = 50000
election_us = 750000
lease_us = 1500000
detect_us = 1000000
recover_ms = 2000
holddown_ms = 4000
slow_ms = 4000
END
cairnctl nic list | cat
cairnutil format -c /tmp/node.toml > /dev/null
# show_memory: at which NUMA node each worker takes memory; then, in no order, how many huge pages
# the workers have where.
show_memory() {
	local process thread name policy
	process=/proc/$(pidof cairn-dataplane)
	for thread in "$process"/task/*; do
		read -r name < "$thread"/comm
		read -r _ policy _ < "$thread"/numa_maps
		case $name in cairn-w*) echo "memory: $name $policy" ;; esac
	done
	sed -n '/anon_hugepage/ { s/.*dirty=[0-9]*/memory:/; s/ kernelpage.*//p }' \
		"$process"/numa_maps
}
{
	cairn-dataplane -c /tmp/node.toml 2>&1
	echo "the node ended with $?"
} | while read -r line; do
	case $line in *state=SERVING*) show_memory ;; esac
	echo "$line"
done
poweroff -f
