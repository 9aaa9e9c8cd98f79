/* SPDX-License-Identifier: Apache-2.0 */
/*
 * library.h: stores the sources from SCRIPT LOAD in the cluster, so that every gateway knows them.
 *
 *   .redis/scripts/X   the scripts whose SHA-1 starts with the digit X, oldest first. Each is a
 *                      field (buffer.h) of the 40 digits and the source.
 *   .redis/scripts     the u64 generation, which SCRIPT FLUSH changes; 0 if absent
 *
 * A shelf (one key of the first kind) drops its oldest scripts when it is full. The library thus
 * has a fixed bound, and every update concerns one key.
 *
 * A command that names an uncached script waits until its shelf has been read into the cache. The
 * cache is valid for commands received within LIBRARY_LEASE_NS of the start of a read of the
 * generation, and SCRIPT FLUSH is acknowledged only after that interval, like an ACL change.
 * While the cluster cannot serve those reads, the gateway uses its cache as it is.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_LIBRARY_H
#define CAIRN_MGMT_REDIS_GATEWAY_LIBRARY_H

#include "mgmt/redis/gateway/request.h"
#include "mgmt/redis/store/refusal.h"
#include "replication/core/time_units.h"

#define LIBRARY_SHELVES	 16u
#define LIBRARY_LEASE_NS (200 * NSEC_PER_MSEC)

/* The reads of one key. All times are 0 until they apply. */
struct library_reader {
	struct job job;
	struct gateway *gateway;
	struct buffer value;
	uint64_t reading_ns; /* start of the read in flight */
	uint64_t asked_ns;   /* start of the last successful read */
	uint64_t failed_ns;  /* end of the last read, if it failed */
	uint64_t generation; /* of the cache, when the last read started */
};

struct library {
	struct library_reader generation, shelf[LIBRARY_SHELVES];
	struct refusal generation_refusal, shelf_refusal[LIBRARY_SHELVES];
	struct list waiting; /* connections waiting for any of the reads */
};

enum library_state {
	LIBRARY_READY,
	LIBRARY_WAIT, /* the connection is woken when a read ends */
};

/* Initialize gateway.library, which must be zeroed. An idle library holds no memory. */
void library_init(struct gateway *g);

/* Check whether the cache can serve the connection's next request, and start any missing reads. */
enum library_state library_state(struct connection *c);

/*
 * Pass every SCRIPT LOAD to this function before it finishes. If the result is true, the library
 * stores the script and then calls request_finish().
 */
bool library_store(struct request *r, enum outcome outcome);

request_function library_flush;

#endif
