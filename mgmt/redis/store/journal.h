/* SPDX-License-Identifier: Apache-2.0 */
/*
 * journal.h: a bounded log that all gateways share through one key, for SLOWLOG and ACL LOG.
 *
 * Each process keeps its unshared entries, and merges them into the key at most once per second.
 * Only a reader creates the key, so a cluster in which no client reads the log stores nothing.
 *
 * A process gives its entries increasing stamps, and the value has each node's last merged stamp.
 * A merge can therefore be repeated after any failure, and by any thread.
 *
 *   value   u64 next ID, u64 time of the last reset, a u64 stamp per node, entries (newest first)
 *   entry   u64 ID, stamp, last_us and amount, and the fields (buffer.h) user, subject and client
 */
#ifndef CAIRN_MGMT_REDIS_STORE_JOURNAL_H
#define CAIRN_MGMT_REDIS_STORE_JOURNAL_H

#include <pthread.h>

#include "mgmt/redis/store/queue.h"
#include "replication/core/time_units.h"

#define JOURNAL_KEYS	 LAYOUT_OWN "journal/"
#define JOURNAL_SHARE_NS NSEC_PER_SEC

struct journal_entry {
	uint64_t id;
	uint64_t stamp, last_us; /* Unix times of the first and the last occurrence */
	uint64_t amount;
	struct text user, subject, client;
};

/* The state that a process's threads share. */
struct journal_memory {
	pthread_mutex_t lock;
	struct buffer known;	/* the value as last read */
	struct buffer unshared; /* entries, oldest first */
	uint64_t last_stamp;
	uint64_t offered; /* entries up to this stamp may be stored, so they must not change */
	uint64_t due_ns;  /* of the next merge */
};

struct journal {
	struct queues *queues;
	const char *key;
	const uint64_t *count_max; /* with 0, this gateway adds nothing */
	bool groups; /* entries of one user and subject within a minute add up their amounts */
	struct journal_memory *memory, own;
	uint32_t node;
	struct job job;
	struct buffer result; /* the value that the job leaves */
	struct alarm alarm;
	bool is_busy;
};

enum journal_purpose { JOURNAL_SHARE, JOURNAL_READ, JOURNAL_RESET };

/* Set the first four fields, and zero the rest, first. `memory` may then point to another's. */
void journal_init(struct journal *j);
void journal_free(struct journal *j);

/* Only the entry's amount and texts are used. */
void journal_add(struct journal *j, struct journal_entry e);

/* The `run` function of a job on the key. It writes only what is new. */
void journal_run(struct journal *j, struct item *item, enum journal_purpose purpose);

/* Call this when such a job has succeeded, with the value that it left. */
void journal_learn(struct journal *j, struct text value);

/*
 * Return the entries that this process knows, newest first, including its unshared ones. They are
 * in `buf`, which the caller frees. journal_take() removes one, and returns false at the end.
 */
struct text journal_list(struct journal *j, struct buffer *buf);
bool journal_take(struct text *entries, struct journal_entry *ret_entry);

#endif
