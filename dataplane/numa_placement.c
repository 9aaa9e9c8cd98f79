/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/numa_placement.h"

#include <numa.h>
#include <numaif.h>

#define SAMPLES	  256u /* pages, spread evenly over the memory */
#define NODES	  1024u
#define WORD_BITS (8u * sizeof(unsigned long))

int numa_node_of_core(int core)
{
	if (core < 0 || numa_available() < 0 || numa_num_configured_nodes() < 2)
		return -1;
	return numa_node_of_cpu(core);
}

void numa_prefer_node(int node)
{
	unsigned long mask[NODES / WORD_BITS] = { 0 };

	if (node < 0 || node >= (int)NODES)
		return;
	mask[(unsigned)node / WORD_BITS] = 1ul << (unsigned)node % WORD_BITS;
	/* If a container forbids this, the kernel uses the node that the thread runs on. */
	(void)set_mempolicy(MPOL_PREFERRED, mask, NODES);
}

uint32_t numa_remote_percent(const void *mem, uint64_t bytes, int node)
{
	void *page[SAMPLES];
	int page_node[SAMPLES];
	uint32_t remote = 0;

	if (node < 0)
		return 0;
	for (uint32_t i = 0; i < SAMPLES; i++)
		page[i] = (uint8_t *)(uintptr_t)mem + bytes / SAMPLES * i;
	if (move_pages(0, SAMPLES, page, NULL, page_node, 0) != 0)
		return 0;
	for (uint32_t i = 0; i < SAMPLES; i++)
		remote += page_node[i] >= 0 && page_node[i] != node;
	return (remote * 100 + SAMPLES - 1) / SAMPLES;
}
