/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A load generator that implements netdev.h and netdev_dpdk.h for a single-node benchmark. Each
 * worker's thread also runs its clients: receiving produces their requests, and sending delivers
 * the responses. Any contention between workers therefore comes from the node itself.
 *
 * Each client runs libcairn's client core and uses only keys in its worker's first shard.
 */
#ifndef CAIRN_PERF_LOAD_PORT_H
#define CAIRN_PERF_LOAD_PORT_H

#include "dataplane/port/netdev.h"

#define LOAD_PORT_VALUE_BYTES 64u
#define LOAD_PORT_KEYS	      10000u /* maximum per worker */

enum load_port_request {
	LOAD_PORT_FILL, /* write the keys that the other modes use */
	LOAD_PORT_GET,	/* read random keys */
	LOAD_PORT_PUT,	/* write random keys */
};

/*
 * Control interface for a thread other than the worker:
 * - load_port_begin starts `count` requests on an idle port.
 * - load_port_stop stops issuing new requests.
 * - load_port_is_idle returns whether all requests have completed.
 * - load_port_ended returns the total number of completed requests.
 * - load_port_fault, on an idle port, describes the first incorrect response or returns NULL.
 */
void load_port_begin(struct netdev *dev, enum load_port_request request, uint64_t count);
void load_port_stop(struct netdev *dev);
bool load_port_is_idle(const struct netdev *dev);
uint64_t load_port_ended(const struct netdev *dev);
const char *load_port_fault(const struct netdev *dev);

#endif
