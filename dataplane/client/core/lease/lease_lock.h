/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a request for a lock (lease_lock.c), which lease_check.c also examines. */
#ifndef CAIRN_DATAPLANE_CLIENT_LEASE_LOCK_H
#define CAIRN_DATAPLANE_CLIENT_LEASE_LOCK_H

#include "dataplane/client/core/lease/lease_queue.h"

#define LEASE_INDEXES CAIRN_LEASE_KEYS_MAX /* of the waiter records of one group */

/* A session's requests for one name. They enter the name's queue one at a time, in order. */
struct lease_group {
	LIST_ENTRY(lease_group) link;
	TAILQ_HEAD(, lease_lock) arriving;    /* not yet enqueued; it is the first one's turn */
	LIST_HEAD(, lease_lock) assigned;     /* those that have the name of a waiter record */
	uint64_t indexes[LEASE_INDEXES / 64]; /* bitmap of those names */
	uint32_t requests;
	bool needs_tidy; /* a record was removed, whose entry may still be in the queue */
	uint32_t name_bytes;
	uint8_t name[];
};

struct lease_lock {
	struct lease_queue queue; /* once enqueued, it ends with `self` */
	struct lease_session *session;
	LIST_ENTRY(lease_lock) link;
	struct lease_group *group;
	TAILQ_ENTRY(lease_lock) arriving;
	LIST_ENTRY(lease_lock) assigned;
	bool is_arriving, is_assigned;
	struct lease_entry self;
	struct lease_lock_report report;
	void (*changed)(void *context); /* see lease_lock_listen */
	void *context;
	uint64_t verified_until_ns; /* the session's until_ns before the check in flight */
	uint64_t hold;		    /* which it keeps while it samples the queue */
	uint32_t earlier_serial;    /* of the request whose waiter record this one took over */
	uint32_t awaited_serial;    /* of its predecessor, while that is in the group; or 0 */
	bool only_try, is_cancelled, is_closed;
	bool has_record; /* the waiter record may exist */
	bool is_unsure;	 /* an attempt to enqueue may still take effect */
	bool is_first;	 /* all earlier entries are dead */
	bool is_listed;	 /* the record is expected to be attached already */
	bool is_lingering;
	bool awaits_audit; /* the last attempt to enqueue has kept obsolete names in the list */
	bool saw_predecessor, has_tidied, has_sampled;
	uint32_t key_bytes, value_bytes;
	uint8_t key[KEY_BYTES_MAX];
	uint8_t value[LEASE_WAITER_HEAD_BYTES + CAIRN_LOCK_VALUE_BYTES_MAX];
	uint8_t handed_over[LEASE_WAITER_HEAD_BYTES];
};

/* lease_group.c. Adds a new request as the last to arrive. Returns false without memory. */
bool lease_group_join(struct lease_lock *l, struct cairn_bytes name);
void lease_group_leave(struct lease_lock *l);

/* Ends the request's arrival, unless that has ended, and wakes the next request. */
void lease_group_pass_turn(struct lease_lock *l);

/*
 * Gives the request a waiter record, which it takes over from a lingering one if possible. Returns
 * OK, BUSY if it must wait until the session has removed a record, or TOO_LARGE.
 */
enum status lease_group_assign(struct lease_lock *l);
void lease_group_unassign(struct lease_lock *l);

/* Returns the group's request that has this entry and a record, or NULL. */
struct lease_lock *lease_group_find(const struct lease_group *g, const struct lease_entry *e);

/* Returns whether a request of the session has the waiter record with this key. */
bool lease_group_has_record(struct lease_session *s, struct cairn_bytes key);

#endif
