/* SPDX-License-Identifier: Apache-2.0 */
/*
 * load_port.h: a port without a wire. Behind the netdev of each worker are clients that the
 * worker's own thread plays: it receives their requests, and what it sends are their answers. So
 * nothing but the node itself is between two workers. The whole of netdev.h and netdev_dpdk.h for a
 * program that plays one node.
 *
 * Each client is a client core, as libcairn has it. The keys of a worker's clients are all in its
 * first shard.
 */
#ifndef CAIRN_PERF_LOAD_PORT_H
#define CAIRN_PERF_LOAD_PORT_H

#include "dataplane/port/netdev.h"

#define LOAD_PORT_VALUE_BYTES 64u
#define LOAD_PORT_KEYS	      10000u /* of each worker, at most */

enum load_port_request {
	LOAD_PORT_FILL, /* writes that many keys: the others then take these */
	LOAD_PORT_GET,	/* keys at random */
	LOAD_PORT_PUT,	/* likewise */
};

/*
 * For another thread than the worker's. load_port_begin: so many requests, when it rests.
 * load_port_stop: no new ones. load_port_rests: all that were wanted have their answers.
 * load_port_ended: how many so far, ever. load_port_fault: when it rests: NULL, or what was wrong
 * with the first answer that was.
 */
void load_port_begin(struct netdev *dev, enum load_port_request request, uint64_t count);
void load_port_stop(struct netdev *dev);
bool load_port_rests(const struct netdev *dev);
uint64_t load_port_ended(const struct netdev *dev);
const char *load_port_fault(const struct netdev *dev);

#endif
