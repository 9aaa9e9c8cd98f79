/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The end of a seed whose cluster has lost writes or cannot recover by itself. The operator applies
 * the remedies that health names: cluster resume, cairnutil rejoin, the replacement of lost disks
 * and, if those do not help, an unsafe recovery or a salvage. Only two invariants apply:
 *
 *   REMEDY      Every shard accepts a write again, unless no disk with data is left.
 *   LOSS-AGREE  The serving replicas hold the same keys and values.
 */
#ifndef CAIRN_TESTS_SIM_SIM_REMEDY_H
#define CAIRN_TESTS_SIM_SIM_REMEDY_H

#include <stdbool.h>
#include <stdint.h>

struct sim_remedy {
	bool is_active;
	bool in_flight;
	uint8_t retired; /* bitmap of the nodes that an unsafe recovery has left behind */
	uint8_t server;
	uint16_t shard; /* the first one that has yet to accept a write */
	uint8_t key[2];
	uint64_t value;
};

struct sim;

void sim_remedy_run(struct sim *s);

#endif
