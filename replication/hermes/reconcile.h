/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reconcile.h: members compare their keys before a member that restarted from its disk may serve.
 *
 * A disk with a volatile cache can lose acknowledged records without showing any damage. A member
 * that resumes from its disk is therefore unverified: it acknowledges updates, but it serves
 * neither clients nor shadows. While a view has an unverified member, every member runs one pass:
 *
 *   IDLE --> HASHING ------> COMPARING ---------> PUSHING ---------------> DONE
 *            sums its keys   fetches the other    sends an INV for each
 *            into buckets    members' sums        key in a differing bucket
 *
 * A member is verified when all members are DONE, because it then holds the newest update that any
 * of them held. A view change restarts the pass.
 * generation.h covers deletes whose tombstones have been collected.
 *
 * Recovered keys are Invalid. A bucket that is identical on all members needs no replays, so each
 * member validates its keys in the background after the pass, once the view is writable.
 */
#ifndef CAIRN_REPLICATION_HERMES_RECONCILE_H
#define CAIRN_REPLICATION_HERMES_RECONCILE_H

#include "replication/core/replica_common.h"

#define RECONCILE_BUCKETS 4096u
#define RECONCILE_WINDOW  24u /* keys in flight */

enum reconcile_phase {
	RECONCILE_IDLE,
	RECONCILE_HASHING,
	RECONCILE_COMPARING,
	RECONCILE_PUSHING,
	RECONCILE_DONE,
};

struct reconcile_push {
	struct entry *entry; /* stays valid: no tombstone is collected during a pass */
	uint64_t id;	     /* of its INV */
	uint8_t missing;     /* bitmap: nodes that have not acknowledged it */
};

/* Working memory of a pass. */
struct reconcile_pass {
	uint64_t sums[RECONCILE_BUCKETS];
	bool differs[RECONCILE_BUCKETS];
	bool in_flight[RECONCILE_BUCKETS]; /* holds a key that is neither Valid nor recovered */
	bool peer_in_flight[RECONCILE_BUCKETS]; /* at another member; indexed like `differs` */
	bool may_validate;			/* the sums allow it, and it has not started */
	uint32_t epoch;				/* in which the pass started */
	uint32_t keys;				/* hashed so far */
	uint32_t buckets;    /* compared; fewer than RECONCILE_BUCKETS for a small shard */
	uint32_t bucket;     /* first of the chunk that is requested */
	uint8_t to_compare;  /* bitmap: members whose sums are outstanding, lowest first */
	uint32_t cursor;     /* of the walk through the store */
	uint32_t push_count; /* unacknowledged, oldest first */
	uint32_t attempts;   /* retransmissions since the last progress */
	uint64_t resend_ns, progress_ns;
	struct reconcile_push push[RECONCILE_WINDOW];
	uint8_t reply[WIRE_DIGEST_BYTES];
};

struct reconcile {
	enum reconcile_phase phase;
	bool unverified;
	bool validating; /* continues across view changes, until another pass starts */
	uint8_t peers_unverified, peers_done; /* bitmaps, as reported in this epoch */
	struct reconcile_pass *pass;	      /* NULL without config.reconcile */
};

static inline bool reconcile_is_running(const struct reconcile *c)
{
	return c->phase != RECONCILE_IDLE && c->phase != RECONCILE_DONE;
}

/*
 * Whether a peer is still unverified. Its generation cannot advance, so no replica can collect new
 * tombstones.
 */
bool reconcile_pins_tombstones(const struct replica *r);

/* Ends the unverified state if nothing else delays it. */
void reconcile_try_verify(struct replica *r);
void reconcile_on_view(struct replica *r);

/* HELLO carries the generation and the state of the pass. */
void reconcile_fill_hello(struct replica *r);
void reconcile_on_hello(struct replica *r, const struct event *ev);

void reconcile_on_digest(struct replica *r, const struct event *ev, struct actions *a);
void reconcile_on_ack(struct replica *r, const struct event *ev);

/*
 * reconcile_reveals_gap: this INV builds on an update that an unverified member does not hold. The
 * member has lost that record, and with it the ID of the request that wrote it.
 */
bool reconcile_reveals_gap(const struct replica *r, const struct event *ev);

/*
 * reconcile_has_pushed_update: this INV is a push, and this replica already has the update or a
 * successor, or the sender is a shadow. It acknowledges in any state of the key, because such an
 * ACK commits nothing.
 */
bool reconcile_has_pushed_update(const struct replica *r, const struct event *ev);

/* reconcile_validate: handles an EVENT_WALK while `validating` is set. */
void reconcile_validate(struct replica *r, const struct event *ev);

/* The following functions require a running pass. */

/*
 * reconcile_tick: needs an empty action list. Returns true if it retransmitted keys. Those actions
 * point at the values, so no update may start in the same step.
 */
bool reconcile_tick(struct replica *r, struct actions *a);
uint64_t reconcile_deadline_ns(const struct replica *r);
void reconcile_on_walk(struct replica *r, const struct event *ev, struct actions *a);
bool reconcile_wants_entries(const struct replica *r);
/* reconcile_lowest_open: the op number of the oldest INV in flight; UINT64_MAX: none. */
uint64_t reconcile_lowest_open(const struct replica *r);
/* reconcile_stuck: bitmap of the nodes that have held up pushed keys for longer than older_ns. */
uint8_t reconcile_stuck(const struct replica *r, uint64_t older_ns);

#endif
