/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev_plan.h: what can be worked out about a port before hardware is touched: how many queues
 * to ask a driver for, how many frame buffers the process needs, which CPUs DPDK may use. Pure
 * functions. Internal to netdev_dpdk.c and its test.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_PLAN_H
#define CAIRN_DATAPLANE_PORT_NETDEV_PLAN_H

#include <sched.h>

#include "dataplane/port/netdev_device.h"

#define NETDEV_DESCRIPTORS   1024u /* of each queue, when nobody says otherwise */
#define NETDEV_HANDOFF_RING  1024u /* frames on their way from one worker to another */
#define NETDEV_CACHE_BUFFERS 256u  /* kept by each thread; DPDK lets it have half as many more */
#define NETDEV_CORES_BYTES   6144u /* of text: every second CPU of CPU_SETSIZE */

/* Data bytes of a buffer for jumbo frames. Some NICs round the size down to a multiple of 1 KiB. */
#define NETDEV_JUMBO_BUFFER_BYTES 9216u

/* With an af_xdp: port, each buffer and its headers fill an aligned block of this size. */
#define NETDEV_XDP_BUFFER_BYTES 4096u
#define NETDEV_XDP_FILL_FRAMES	2048u /* buffers that the driver gives to each socket */

/* What a driver says of its device. */
struct netdev_offer {
	const char *driver;
	uint16_t queues; /* the lesser of its receive and transmit queues */
	bool hashes;	 /* it can be told to spread what comes in over several queues */
};

/*
 * netdev_plan_queues: queue pairs to set up for so many workers: 1..workers. Which of them a frame
 * comes in at does not matter: the workers pass it on (netdev_dpdk.h).
 */
uint16_t netdev_plan_queues(const struct netdev_offer *offer, uint16_t workers);

/*
 * netdev_plan_wakes: such a NIC can interrupt for each of so many queues, and soon enough after a
 * frame has come. driver: DPDK's name of it.
 */
bool netdev_plan_wakes(const char *driver, uint16_t queues);

/*
 * netdev_plan_arguments: what DPDK is to be told of such a NIC, behind its address; "": nothing.
 * driver: without "net_", or NULL.
 */
const char *netdev_plan_arguments(const char *driver);

/*
 * netdev_plan_buffers: so many that the port's driver can always fill its queues again, whatever
 * the workers hold: one that once finds none may never ask again. queues: device queues of the
 * port; descriptors: of each, 0: NETDEV_DESCRIPTORS. 0: a driver that copies can do with few.
 */
uint32_t netdev_plan_buffers(enum netdev_kind kind, uint16_t workers, uint16_t queues,
			     uint16_t descriptors);

/*
 * Returns the memory for a pool of frame buffers. DPDK lets no buffer cross a page boundary, so a
 * 4 KiB page holds only one, and a buffer that is larger than a page takes whole pages.
 */
uint64_t netdev_plan_pool_bytes(uint32_t buffers, bool jumbo, uint64_t page_bytes);

/*
 * netdev_plan_pool: the first worker at the same NUMA node as this one: both take frame buffers
 * from one pool. node: by worker, -1: any.
 */
uint16_t netdev_plan_pool(const int *node, uint16_t worker);

/*
 * netdev_plan_megabytes: what a NIC's driver takes of DPDK's memory for itself, rings aside.
 * driver: without "net_", or NULL; cpus: the machine's, by which some devices size themselves.
 */
uint32_t netdev_plan_megabytes(const char *driver, uint32_t cpus);

/*
 * netdev_plan_pages: which memory, with `have` of `need` MiB of huge pages free. physical: a NIC
 * without an IOMMU, which cannot do without them. Twice the need makes them worth while where they
 * are only wished for: others may start at this moment.
 */
enum netdev_pages { NETDEV_PAGES_NORMAL, NETDEV_PAGES_HUGE, NETDEV_PAGES_LACKING };
enum netdev_pages netdev_plan_pages(enum netdev_memory wanted, bool physical, uint64_t need,
				    uint64_t have);

/*
 * netdev_plan_cores: "0@(0,2-5,130)": the one DPDK thread may run wherever the set allows. false:
 * the set is empty.
 */
bool netdev_plan_cores(const cpu_set_t *set, char text[NETDEV_CORES_BYTES]);

#define NETDEV_ARGS_BYTES 400u

/*
 * If a word of driver_args names the driver, with or without DPDK's prefix "net_", returns the
 * start of its arguments. Otherwise, or if `driver` is NULL, returns NULL.
 */
const char *netdev_plan_match(const char *word, const char *driver);

/* Appends the arguments that `all` (driver_args) has for the driver. Either may be NULL. */
void netdev_plan_add_arguments(char args[NETDEV_ARGS_BYTES], const char *all, const char *driver);

#endif
