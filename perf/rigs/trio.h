/* SPDX-License-Identifier: Apache-2.0 */
/*
 * trio.h: three replicas and their stores in one thread's memory, messages delivered at once and in
 * order, every record durable at once: the cost of the protocol alone.
 */
#ifndef CAIRN_PERF_TRIO_H
#define CAIRN_PERF_TRIO_H

#include "replication/replica.h"
#include "storage/store.h"

struct trio;

/* trio_create: all members of one view, with a client session at each. NULL: no memory. */
struct trio *trio_create(uint32_t keys_max);
void trio_destroy(struct trio *t);

/*
 * trio_request: one client operation at a node, run until nothing is left to deliver. Returns the
 * status of the reply. key, value as in the message, whose id is set here.
 */
enum status trio_request(struct trio *t, uint8_t node, struct wire_message *m);

#endif
