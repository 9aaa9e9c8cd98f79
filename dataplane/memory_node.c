/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/memory_node.h"

#include <numa.h>
#include <numaif.h>

#define LOOKS	  256u /* pages, spread evenly over the memory */
#define NODES	  1024u
#define WORD_BITS (8u * sizeof(unsigned long))

int memory_node_of(int core)
{
	if (core < 0 || numa_available() < 0 || numa_num_configured_nodes() < 2)
		return -1;
	return numa_node_of_cpu(core);
}

void memory_node_prefer(int node)
{
	unsigned long mask[NODES / WORD_BITS] = { 0 };

	if (node < 0 || node >= (int)NODES)
		return;
	mask[(unsigned)node / WORD_BITS] = 1ul << (unsigned)node % WORD_BITS;
	/* If a container forbids this, the kernel uses the node that the thread runs on. */
	(void)set_mempolicy(MPOL_PREFERRED, mask, NODES);
}

uint32_t memory_node_elsewhere(const void *mem, uint64_t bytes, int node)
{
	void *page[LOOKS];
	int lies[LOOKS];
	uint32_t away = 0;

	if (node < 0)
		return 0;
	for (uint32_t i = 0; i < LOOKS; i++)
		page[i] = (uint8_t *)(uintptr_t)mem + bytes / LOOKS * i;
	if (move_pages(0, LOOKS, page, NULL, lies, 0) != 0)
		return 0;
	for (uint32_t i = 0; i < LOOKS; i++)
		away += lies[i] >= 0 && lies[i] != node;
	return (away * 100 + LOOKS - 1) / LOOKS;
}
