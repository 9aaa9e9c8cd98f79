/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Marks prove, without comparing clocks, that a client first sent an update after a node's eviction
 * horizon (docs/design/hermes.md, Session table). A mark names an instant in the life of one
 * replica. Only marks of the same replica are compared, so a clock that stops can make the proof
 * fail, but cannot make it wrong.
 */
#ifndef CAIRN_REPLICATION_CORE_SESSION_MARK_H
#define CAIRN_REPLICATION_CORE_SESSION_MARK_H

#include "replication/core/base.h"

/* A mark is the incarnation, followed by the milliseconds since the replica started. 0 is none. */
#define MARK_MS_BITS 40u
#define MARK_MS_MASK ((1ull << MARK_MS_BITS) - 1)

static inline uint64_t mark_make(uint32_t incarnation, uint64_t ms)
{
	return (uint64_t)incarnation << MARK_MS_BITS | min_u64(ms, MARK_MS_MASK);
}

/* Returns true only if the replica certainly issued `later` after the instant `earlier`. */
static inline bool mark_follows(uint64_t later, uint64_t earlier)
{
	return later >> MARK_MS_BITS == earlier >> MARK_MS_BITS && later > earlier;
}

/* When the peer issued its mark `theirs`, it had received our mark `ours`. */
struct mark_echo {
	uint64_t theirs, ours;
};

#define MARK_ECHOES 16u

/* What a replica knows about the marks of one peer. Zero it before use. */
struct mark_history {
	uint64_t received; /* the peer's last mark, which the replica echoes */
	uint32_t count;
	/* Slot i is replaced by every 2^(i+1)th echo, so the slots cover ages of all magnitudes. */
	struct mark_echo echoes[MARK_ECHOES];
};

void mark_history_add(struct mark_history *history, struct mark_echo echo);

/* Returns true only if the peer certainly issued `theirs` after our instant `ours`. */
bool mark_history_follows(const struct mark_history *history, uint64_t theirs, uint64_t ours);

/* What OPENED reports about the session table. */
struct mark_report {
	uint64_t ms;	       /* the replica's present mark, without its incarnation */
	uint64_t retention_ms; /* the age of the horizon, up to MARK_RETENTION_MS_MAX; a hint */
	bool is_sure;	       /* the mark in OPEN follows the horizon, or there is no horizon */
};

#define MARK_RETENTION_MS_MAX ((1ull << (63 - MARK_MS_BITS)) - 1)

static inline uint64_t mark_report_encode(struct mark_report report)
{
	return (uint64_t)report.is_sure << 63 |
	       min_u64(report.retention_ms, MARK_RETENTION_MS_MAX) << MARK_MS_BITS |
	       (report.ms & MARK_MS_MASK);
}

static inline struct mark_report mark_report_decode(uint64_t word)
{
	return (struct mark_report) { .ms = word & MARK_MS_MASK,
				      .retention_ms = word >> MARK_MS_BITS & MARK_RETENTION_MS_MAX,
				      .is_sure = word >> 63 != 0 };
}

#endif
