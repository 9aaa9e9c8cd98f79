/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A flush keeps the keys that change while it runs. An *edit*, such as INCR, HSET, EXPIRE, EXEC or
 * a script, would thereby preserve old contents. In all threads of the process, edits of a database
 * therefore wait for its flush, and a flush waits for the edits that are in flight.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_FLUSH_GATE_H
#define CAIRN_MGMT_REDIS_GATEWAY_FLUSH_GATE_H

#include "mgmt/redis/data/call.h"
#include "mgmt/redis/store/alarm.h"

#define FLUSH_GATE_POLL_NS (2 * ALARM_MS)

struct request;

/* The gateway's thread writes it, and the other threads read the counters. */
struct flush_gate {
	_Atomic uint32_t edits[CALL_DATABASES];
	struct list held; /* connections */
	struct alarm poll;
	_Atomic uint32_t flushes[CALL_DATABASES];
};

void flush_gate_init(struct flush_gate *gate);

/*
 * Returns whether a connection's next command may start. If so, call flush_gate_leave when it has
 * ended. If not, the connection gets another turn later.
 */
bool flush_gate_enter(struct request *r);
void flush_gate_leave(struct request *r);

/*
 * Start and end the flush `r` of a bitmap of databases. flush_gate_close returns whether other
 * flushes are already running in all of them.
 */
bool flush_gate_close(struct request *r, uint32_t databases);
void flush_gate_open(struct request *r, uint32_t databases);
bool flush_gate_has_edits(const struct request *r, uint32_t databases);

#endif
