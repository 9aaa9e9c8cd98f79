/* SPDX-License-Identifier: Apache-2.0 */
/*
 * task.h: an atomic function of any number of keys. A task with one key runs in that key's queue
 * (queue.h), and a task with several keys runs in a transaction (executor.h).
 */
#ifndef CAIRN_MGMT_REDIS_STORE_TASK_H
#define CAIRN_MGMT_REDIS_STORE_TASK_H

#include "mgmt/redis/store/queue.h"

#define TASK_KEYS_MAX	    TXN_BULK_KEYS_MAX
#define TASK_READ_BYTES_MAX (66u << 20) /* BITOP's input and its destination */

/* Independent commands are combined up to these limits. A larger task is a *bulk* task. */
#define TASK_GROUP_KEYS_MAX  TXN_KEYS_MAX
#define TASK_GROUP_BYTES_MAX TXN_BYTES_MAX /* of the new values that are known in advance */

/* How a task uses a key. */
struct task_use {
	enum item_knowledge needs;
	bool writes;
	uint32_t value_bytes; /* size of the new value if it is known in advance, or 0 */
};

static inline void task_extend_use(struct task_use *use, struct task_use later)
{
	if (later.needs > use->needs)
		use->needs = later.needs;
	if (later.writes)
		use->value_bytes = later.value_bytes;
	use->writes |= later.writes;
}

struct task_key {
	struct table_entry entry; /* has the key's name in the cluster */
	struct task *task;
	struct task_key *next;
	struct key key;
	struct task_use use;
	struct item *item; /* NULL except during `run` */
	const struct absence
		*absence; /* during `run`, if the task proves absence and runs in a transaction */
	void *context;	  /* for the task's owner */

	/* Private to the executor. */
	struct gate *gate; /* NULL if the key was added after the start */
	struct list waiting;
	uint8_t text[];
};

struct task {
	/*
	 * May be called repeatedly, and from within the backend; only the last call counts. It may
	 * add keys for a later start. Returns the bytes that the task holds.
	 */
	size_t (*run)(struct task *t);
	void (*done)(struct task *t, enum outcome outcome);
	bool proves_absence; /* `run` needs each key's `absence` */
	bool needs_version;  /* run only on unmodified items, as in struct job */
	uint64_t barrier;    /* as in struct job */

	struct executor *executor;
	struct account *account;
	struct table by_name;
	struct task_key *keys, **end; /* in the order of their first use */
	size_t value_bytes;	      /* the sum over all uses */

	/* Results of the last run. */
	bool wrote;
	bool is_oversized; /* see task_has_memory(); `run` may set it too */
	size_t work;	   /* the growth of item.work */

	/* Private. */
	struct job job;
	struct list link;
	uint32_t behind;     /* number of keys for which an earlier task is waiting */
	uint32_t read_scale; /* multiplies the limit on the values read */
	bool is_alone;	     /* shares no transaction */
	uint64_t since_ns;
	uint64_t blocked_ns; /* when its shared transaction failed to get a lock, or 0 */
};

/* Initialize a task without keys. Set `run` and `done` afterwards. */
void task_init(struct task *t, struct executor *e, struct account *account);

/* Add a copy of the key, or extend its use. task_find() returns NULL if the task lacks the key. */
struct task_key *task_add(struct task *t, struct key key, struct task_use use);
struct task_key *task_find(const struct task *t, struct key key);

/* Remove the key that *link points to, or all keys. The task must not be in flight. */
void task_remove(struct task *t, struct task_key **link);
void task_clear(struct task *t);

static inline uint32_t task_key_count(const struct task *t)
{
	return (uint32_t)t->by_name.count;
}

static inline bool task_is_bulk(const struct task *t)
{
	return task_key_count(t) > TASK_GROUP_KEYS_MAX || t->value_bytes > TASK_GROUP_BYTES_MAX;
}

/* Return false if the task's keys or its known values exceed the limits of a transaction. */
bool task_fits(const struct task *t);

/*
 * Start a task that fits. `done` is called once, and before this returns if there are no keys.
 * After OUTCOME_UNKNOWN all changes take effect or none; after other failures, none.
 */
void task_start(struct task *t);

/*
 * Return false if the run has built far more data than a transaction can write. The run should then
 * stop, and a task with several keys fails with OUTCOME_TOO_LARGE.
 */
bool task_has_memory(struct task *t);

/* Initialize an item whose memory task_has_memory() counts. Free it directly after the run. */
void task_init_item(struct executor *e, struct item *item);

/* Call `run` and record its results. The caller first sets each key's item. */
size_t task_run(struct task *t);

#endif
