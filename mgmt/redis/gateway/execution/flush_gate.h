/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A flush keeps the keys that change while it runs. An *edit*, which is any write but a plain
 * SET or DEL of one key, could thereby preserve old contents. Each gateway therefore caches the
 * flush marker, and delays the edits of the keys that it covers.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_FLUSH_GATE_H
#define CAIRN_MGMT_REDIS_GATEWAY_FLUSH_GATE_H

#include "mgmt/redis/store/flush_lease.h"

struct request;

struct flush_gate {
	struct flush_marker marker, fresh;
	uint64_t read_ns;    /* start of the read that filled `marker`, or end of one that failed */
	uint64_t reading_ns; /* start of the read in flight, or 0 */
	bool has_failed;
	struct job job;
	struct list held; /* connections */
	struct alarm poll;
};

void flush_gate_init(struct flush_gate *gate);

/* Returns whether a connection's next command may start. If not, it gets another turn later. */
bool flush_gate_admits(struct request *r);

/* Nodes refuse transactions during a flush, so its plain writes must not be grouped into one. */
bool flush_gate_covers(const struct request *r);

#endif
