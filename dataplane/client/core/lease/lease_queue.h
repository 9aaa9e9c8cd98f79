/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The records of a lock, and the state that sessions share with their locks.
 *
 * A queue is a sequence of entries, in the order of the requests:
 *
 *   0  u64 lease   8  u64 token, or 0 for the version number of the record   16  u32 serial
 *  20  u16 index
 *
 * Each entry refers to a waiter record, which is attached to the entry's lease:
 *
 *   0  u32 serial, or 0 after a release   4  u32 serial of the last request that held the lock
 *   8  the application's value
 *
 * An entry is live while its waiter record has its serial, and never becomes live again. The first
 * live entry holds the lock.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_LEASE_QUEUE_H
#define CAIRN_DATAPLANE_CLIENT_LEASE_QUEUE_H

#include "dataplane/client/core/lease/lease_priv.h"
#include "dataplane/client/core/lease/lease_session.h"

#define LEASE_WAITER_HEAD_BYTES 8u
#define LEASE_ENTRY_BYTES	22u
#define LEASE_SMALL_ENTRIES	(VALUE_BYTES_MAX / LEASE_ENTRY_BYTES) /* more make a large value */
#define LEASE_GROUP_BUCKETS	256u

struct lease_entry {
	uint64_t lease, token;
	uint32_t serial;
	uint16_t index;
	bool is_dead, is_surveyed;
};

/* A task that works on the queue of one name. */
struct lease_queue {
	struct lease_task task;
	uint8_t key[LEASE_HEAD_BYTES + CAIRN_LOCK_NAME_BYTES_MAX];
	uint32_t key_bytes;
	struct lease_entry *entries; /* as last read, with their tokens */
	uint32_t count;
	struct op_ts version;
	struct lease_buffer encoded;
	struct cairn_leader first; /* the first live entry of the last survey */
	struct lease_entry passed; /* it and all earlier entries are dead; its lease may be 0 */
	bool has_changed;	   /* the survey has found another version of the queue */
	lease_step *after_read, *after_tidy;
};

/* Like lease_task_create, for a structure that starts with a queue. */
void *lease_queue_create(struct lease_client *c, size_t bytes, struct cairn_bytes name,
			 lease_step *first);
void lease_queue_cleanup(struct lease_task *t);

/* Writes the key of an entry's waiter record, of up to KEY_BYTES_MAX, and returns its length. */
uint32_t lease_queue_waiter(const struct lease_queue *q, const struct lease_entry *e, uint8_t *out);

static inline bool lease_entry_same(const struct lease_entry *a, const struct lease_entry *b)
{
	return a->lease == b->lease && a->serial == b->serial;
}

static inline bool lease_entry_is_live(const struct lease_entry *e, const uint8_t *waiter,
				       size_t bytes)
{
	return bytes >= LEASE_WAITER_HEAD_BYTES && load_u32(waiter) == e->serial;
}

/* Returns whether the waiter record shows that this entry has held the lock and released it. */
static inline bool lease_entry_has_held(const struct lease_entry *e, const uint8_t *waiter,
					size_t bytes)
{
	return bytes >= LEASE_WAITER_HEAD_BYTES && load_u32(waiter + 4) == e->serial;
}

/* For `decide`: replaces the entries, leaving space for one more. Returns OK or BUSY. */
enum status lease_queue_load(struct lease_queue *q, const struct txn_key *k);

/* For `decide`: writes the entries that are not dead, or deletes the record. Returns OK or BUSY. */
enum status lease_queue_store(struct lease_queue *q, struct txn_key *k);

/* Marks the dead ones among the entries, at one instant. */
void lease_queue_survey(struct lease_queue *q, lease_step *next);

/* Reads a few waiter records, and sets q->passed to the latest entry that has held the lock. */
void lease_queue_sample(struct lease_queue *q, lease_step *next);

/* Reads the queue and surveys it. */
void lease_queue_read(struct lease_queue *q, lease_step *next);

/*
 * Removes the dead entries from the record. It may fail, which leaves them for a later attempt. In
 * a small queue with a live entry, it leaves them to that entry's owner.
 */
void lease_queue_tidy(struct lease_queue *q, lease_step *next);

/* Starts a task that tidies the queue to which this waiter record has belonged. */
void lease_queue_tidy_after(struct lease_client *c, const uint8_t *waiter, uint32_t bytes,
			    bool uses_reserve);

struct lease_session {
	struct lease_task task;
	uint64_t ttl_ns, id;
	enum status status;
	uint64_t sent_ns;  /* of the request in flight */
	uint64_t renew_ns; /* when the next renewal is due */
	uint64_t until_ns; /* the lease certainly lasts longer than this */
	uint32_t serial;   /* of the latest request */
	bool is_wanted, is_closing, is_closed;
	LIST_HEAD(, lease_lock) locks;
	uint32_t records;	   /* the waiter records that are assigned to its requests */
	uint32_t leaving;	   /* those of them whose requests are cancelled */
	bool is_crowded;	   /* a request waits for a record, so none lingers */
	bool had_record;	   /* a waiter record has ever been assigned */
	uint32_t audited;	   /* the core's server_changes before the last complete audit */
	struct lease_audit *audit; /* in progress, or NULL */
	LIST_HEAD(, lease_group) groups[LEASE_GROUP_BUCKETS]; /* by the hash of the name */
};

/* lease_lock.c: makes all locks of the session examine it again. */
void lease_lock_wake_all(struct lease_session *s);

/*
 * lease_audit.c: returns whether the session has checked its waiter records since the client last
 * connected to a node. If not, starts that check.
 */
bool lease_audit_ensure(struct lease_session *s);

/* Call before the session is freed. */
void lease_audit_detach(struct lease_session *s);

#endif
