/* SPDX-License-Identifier: Apache-2.0 */
/*
 * nic.h: the network ports of a machine as sysfs shows them: what each is, what it carries, and
 * what keeps a node from polling it past the kernel. Nothing is changed, and no node need run.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_NIC_H
#define CAIRN_MGMT_CAIRNCTL_NIC_H

#include <stdbool.h>
#include <stdint.h>

#define NIC_PORTS_MAX 64u
#define NIC_LACKS_MAX 4u

/* Requirements that do not keep a NIC from being bound. */
#define NIC_LACK_PAGES	  "huge pages"
#define NIC_LACK_GROUP	  "its own IOMMU group"
#define NIC_LACK_FIRMWARE "firmware"

/* One thing that is missing. */
struct nic_lack {
	char what[40];
	char cure[400]; /* as a rule a command for root's shell */
};

struct nic {
	char device[64];     /* [net] device that works as the port is now; "": none does */
	char address[48];    /* on its bus: PCI address, or UUID; "": neither */
	char interface[32];  /* the kernel's name; "": the kernel does not have it */
	char kernel[32];     /* the kernel's driver; "": none */
	const char *dpdk;    /* DPDK's driver that Cairn has for it; NULL: none */
	char mac[24];	     /* "": unknown */
	char carries[64];    /* of the machine's own: "default route", a network; "": nothing */
	int link;	     /* 1: up, 0: down, -1: unknown */
	int64_t speed_mbits; /* 0: unknown */
	uint32_t queues;     /* receive queues that the kernel uses; 0: unknown */
	int numa;	     /* node; -1: none */
	bool is_bindable; /* it lacks at most a driver and huge pages, even if the host uses it */
	uint32_t lack_count;
	struct nic_lack lack[NIC_LACKS_MAX]; /* to be polled past the kernel */
};

/*
 * nic_scan: all ports with hardware behind them, in the order of their names, those that the kernel
 * does not have last. root: "" or the folder that has sys/ and proc/ in it. Returns how many.
 */
uint32_t nic_scan(const char *root, struct nic ret_nics[NIC_PORTS_MAX]);

#endif
