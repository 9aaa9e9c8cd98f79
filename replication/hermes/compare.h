/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compare.h: the first stage of a rejoin. The shadow and its donor find the buckets in which their
 * digests (digest.h) differ, so that the walk (join.c) can skip the keys of all other buckets.
 *
 *   PROBING -----------> HASHING -----> SENDING ----------------> DONE
 *   the donor starts     the shadow     the donor responds with   the walk is filtered
 *   its digest           builds its own the buckets that differ
 *
 * The donor remembers the differing buckets until the epoch ends, in one set for all shadows. It is
 * always safe for it to send more keys than necessary.
 */
#ifndef CAIRN_REPLICATION_HERMES_COMPARE_H
#define CAIRN_REPLICATION_HERMES_COMPARE_H

#include "replication/core/replica_common.h"
#include "replication/core/transfer/fetch_stream.h"

#define COMPARE_BUCKETS (WIRE_COMPARE_BYTES / 8u) /* per request */

enum compare_phase {
	COMPARE_OFF, /* the walk covers every key */
	COMPARE_PROBING,
	COMPARE_HASHING,
	COMPARE_SENDING,
	COMPARE_DONE,
};

/* The shadow's state. */
struct compare {
	enum compare_phase phase;
	uint32_t attempts;  /* digests built during this join */
	uint32_t buckets;   /* compared; at most as many as either digest has */
	uint32_t differing; /* of those */
};

static inline bool compare_is_running(const struct compare *c)
{
	return c->phase != COMPARE_OFF && c->phase != COMPARE_DONE;
}

/* compare_begin: discards any earlier result. Returns false if the walk must cover every key. */
bool compare_begin(struct replica *r);
/* compare_request: sends the stream's next request, in phases PROBING and SENDING. */
void compare_request(struct replica *r, struct fetch_stream *stream, struct actions *a);
/* compare_on_hashed: this replica's digest has become ready. */
void compare_on_hashed(struct replica *r);
/* compare_on_message: a request at the donor, or a response at the shadow. */
void compare_on_message(struct replica *r, const struct event *ev, struct actions *a);

/* compare_matched: the donor had the same update as this unproven entry. */
bool compare_matched(const struct replica *r, const struct entry *e);

/*
 * compare_on_rollback: an older update is about to replace this unproven entry. If its bucket
 * matches, the donor would not send the newer update again, so the comparison starts over.
 */
void compare_on_rollback(struct replica *r, const struct entry *e);

#endif
