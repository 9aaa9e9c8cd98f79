/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_plan.h"

#include <stdio.h>

#define DESCRIPTORS_MIN 512u /* drivers raise what is less, none above this */
#define WORKER_HOLDS	(4u * NETDEV_BURST)
#define BUFFERS_ROUND	1024u

/* Upper bounds for a buffer with its headers and padding, and for its share of the pool's ring. */
#define OBJECT_BYTES	   2560u
#define JUMBO_OBJECT_BYTES (NETDEV_JUMBO_BUFFER_BYTES + 1024u)
#define RING_SLOT_BYTES	   16u

/* What drivers do not say of their devices. */
static const struct quirk {
	const char *driver;
	bool spreads;	 /* by itself, over all queues that are set up, without being told a hash */
	bool power_of_2; /* other numbers of queues are refused, or some stay empty */
	uint16_t wakes;	 /* netdev_plan_wakes: with so many queues at most */
	uint8_t cpu_megabytes; /* of memory for each CPU of the machine, at most CPUS_COUNTED */
	uint8_t megabytes;     /* of memory besides */
	const char *arguments; /* netdev_plan_arguments */
} quirks[] = {
	{ "virtio", .spreads = true, .wakes = WORKERS_MAX },
	{ "vmxnet3", .power_of_2 = true, .wakes = WORKERS_MAX }, /* its device before version 6 */
	{ "e1000_igb", .wakes = WORKERS_MAX },
	/* With more, who polls a queue turns off the interrupt of the one before. */
	{ "ixgbe", .wakes = 1 },
	/*
	 * While its interrupt is off, it delays a lone frame until further frames arrive. Without
	 * the argument, it changes registers that the card's kernel ports share.
	 */
	{ "i40e", .wakes = 0, .arguments = ",support-multi-driver=1" },
	{ "iavf", .wakes = WORKERS_MAX },
	/* Its firmware lies in a file. Without that it does what we need, on one queue. */
	{ "ice", .wakes = WORKERS_MAX, .arguments = ",safe-mode-support=1" },
	{ "mlx4", .power_of_2 = true },
	/* Copies through 1024 pages for each receive queue and 512 for each other, used or not. */
	{ "gve", .spreads = true, .cpu_megabytes = 6 },
	{ "bnxt", .megabytes = 64 }, /* the NIC keeps its tables in the host's memory */
};

#define CPUS_COUNTED 32u

static const struct quirk *quirk_of(const char *driver)
{
	static const struct quirk none;

	for (size_t i = 0; driver && i < ARRAY_LEN(quirks); i++)
		if (strcmp(driver, quirks[i].driver) == 0)
			return &quirks[i];
	return &none;
}

/* plain: DPDK's name of a driver as the table has it. */
static const char *plain(const char *driver)
{
	return driver + (strncmp(driver, "net_", 4) == 0 ? 4 : 0);
}

bool netdev_plan_wakes(const char *driver, uint16_t queues)
{
	return queues <= quirk_of(plain(driver))->wakes;
}

const char *netdev_plan_arguments(const char *driver)
{
	const char *arguments = quirk_of(driver)->arguments;

	return arguments ? arguments : "";
}

const char *netdev_plan_match(const char *word, const char *driver)
{
	size_t bytes = driver ? strlen(driver) : 0;

	word = plain(word);
	return driver && strncmp(word, driver, bytes) == 0 && word[bytes] == ':' ? word + bytes + 1
										 : NULL;
}

void netdev_plan_add_arguments(char args[NETDEV_ARGS_BYTES], const char *all, const char *driver)
{
	for (const char *word = all; word && driver && *word; word += strspn(word, " ")) {
		const char *values = netdev_plan_match(word, driver);
		size_t used = strlen(args);

		if (values)
			snprintf(args + used, NETDEV_ARGS_BYTES - used, ",%.*s",
				 (int)strcspn(values, " "), values);
		word += strcspn(word, " ");
	}
}

uint16_t netdev_plan_queues(const struct netdev_offer *offer, uint16_t workers)
{
	const struct quirk *quirk = quirk_of(plain(offer->driver));
	uint16_t queues = workers < offer->queues ? workers : offer->queues;

	if (queues <= 1 || !(offer->hashes || quirk->spreads))
		return 1;
	if (quirk->power_of_2)
		queues = (uint16_t)(1u << (31 - __builtin_clz(queues)));
	return queues;
}

uint16_t netdev_plan_pool(const int *node, uint16_t worker)
{
	uint16_t first = 0;

	while (node[first] != node[worker])
		first++;
	return first;
}

uint32_t netdev_plan_megabytes(const char *driver, uint32_t cpus)
{
	const struct quirk *quirk = quirk_of(driver);

	return quirk->megabytes + quirk->cpu_megabytes * (uint32_t)min_u64(cpus, CPUS_COUNTED);
}

/* What the driver keeps of one queue pair: full rings of empty buffers, and sent ones. */
static uint32_t driver_holds(enum netdev_kind kind, uint32_t descriptors)
{
	if (descriptors < DESCRIPTORS_MIN)
		descriptors = DESCRIPTORS_MIN;
	switch (kind) {
	case NETDEV_MEMIF:
	case NETDEV_MEMIF_SERVER:
	case NETDEV_AF_PACKET_IF:
		return 0; /* these copy */
	case NETDEV_UDP:
		return NETDEV_BURST;
	case NETDEV_AF_XDP_IF:
		return NETDEV_XDP_FILL_FRAMES + 2 * descriptors;
	case NETDEV_PCI_NIC:
	case NETDEV_VMBUS_NIC:
		return 3 * descriptors; /* vmxnet3 has two receive rings a queue */
	}
	return 0;
}

uint32_t netdev_plan_buffers(enum netdev_kind kind, uint16_t workers, uint16_t queues,
			     uint16_t descriptors)
{
	uint32_t held = driver_holds(kind, descriptors ? descriptors : NETDEV_DESCRIPTORS);
	/* Besides the workers there are the main thread, and that of programs of this machine. */
	uint32_t caches = (workers + 2u) * (NETDEV_CACHE_BUFFERS + NETDEV_CACHE_BUFFERS / 2);
	uint32_t rings = (2u * workers + 1u) * NETDEV_HANDOFF_RING;

	if (held == 0)
		return 0;
	/* Sockets recover from an empty pool, so only the other threads' buffers count. */
	if (kind == NETDEV_UDP) {
		caches = caches / (workers + 2u) * workers;
		rings -= 2 * NETDEV_HANDOFF_RING;
	}
	return (uint32_t)round_up(held * queues + caches + rings + workers * WORKER_HOLDS,
				  BUFFERS_ROUND);
}

uint64_t netdev_plan_pool_bytes(uint32_t buffers, bool jumbo, uint64_t page_bytes)
{
	uint64_t object_bytes = jumbo ? JUMBO_OBJECT_BYTES : OBJECT_BYTES;
	uint64_t group_bytes = round_up(object_bytes, page_bytes);
	uint64_t per_group = group_bytes / object_bytes;

	return (buffers + per_group - 1) / per_group * group_bytes +
	       (uint64_t)buffers * RING_SLOT_BYTES;
}

enum netdev_pages netdev_plan_pages(enum netdev_memory wanted, bool physical, uint64_t need,
				    uint64_t have)
{
	bool must_have = physical || wanted == NETDEV_MEMORY_HUGE;

	if (wanted == NETDEV_MEMORY_NORMAL)
		return physical ? NETDEV_PAGES_LACKING : NETDEV_PAGES_NORMAL;
	if (have >= (must_have ? need : 2 * need))
		return NETDEV_PAGES_HUGE;
	return must_have ? NETDEV_PAGES_LACKING : NETDEV_PAGES_NORMAL;
}

bool netdev_plan_cores(const cpu_set_t *set, char text[NETDEV_CORES_BYTES])
{
	size_t used = (size_t)snprintf(text, NETDEV_CORES_BYTES, "0@(");
	const char *comma = "";

	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		int last = cpu;

		if (!CPU_ISSET(cpu, set))
			continue;
		while (last + 1 < CPU_SETSIZE && CPU_ISSET(last + 1, set))
			last++;
		used += (size_t)snprintf(text + used, NETDEV_CORES_BYTES - used,
					 last > cpu ? "%s%d-%d" : "%s%d", comma, cpu, last);
		comma = ",";
		cpu = last;
	}
	must(used < NETDEV_CORES_BYTES - 1);
	snprintf(text + used, NETDEV_CORES_BYTES - used, ")");
	return *comma != 0;
}
