/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scope.h: gives a script access to keys that it has not declared, to key listings and to PUBLISH.
 *
 * A script runs inside a task (store/task.h) and cannot wait. If it needs something that the task
 * lacks, the run becomes incomplete. Its changes and replies are then dropped, and the task starts
 * again with what was missing.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_SCOPE_H
#define CAIRN_MGMT_REDIS_GATEWAY_SCOPE_H

#include "mgmt/redis/gateway/request.h"
#include "mgmt/redis/store/task.h"

#define SCOPE_UNDECLARED_MAX TASK_GROUP_KEYS_MAX /* keys that the scripts of a task may add */

struct scope {
	struct task *task;
	struct request *request;
	uint32_t starts;   /* of the task, not counting the first */
	uint32_t keys_max; /* of the task */
	struct user *user;
	int64_t now_us;
	bool uses_time, is_time_frozen;
	uint64_t random;
	struct scope_listing *listings;
	bool needs_census, has_census; /* the owner refreshes the subscriber counts once */

	/* Set by the owner. */
	uint64_t cpu_ns; /* limit for each script, and for the work before a script starts */
	bool is_trial;	 /* cpu_ns is reduced (throttle.h) */

	/* The current run. */
	enum outcome failure;	 /* a script may set this to undo and fail the whole run */
	struct task_key *missed; /* the last key that the run has lacked, or NULL */
	bool is_incomplete;
	bool is_overfull; /* scope_item() has returned NULL */
	size_t work;
	struct buffer messages; /* for each script: a size, then 3 fields per command */
	size_t messages_at;	/* where those of the current script start */
	struct scope_key *used; /* by the current script */
};

/* ---- for scripts ---- */

static inline struct request *scope_request(const struct scope *s)
{
	return s->request;
}

/* An incomplete run may stop at any time. Continuing lets it discover more keys. */
static inline bool scope_is_incomplete(const struct scope *s)
{
	return s->is_incomplete;
}

/*
 * Return a key's item, valid until the script ends. A missing key makes the run incomplete and
 * appears absent. Returns NULL beyond a task's limits; the script must then discard its changes.
 */
struct item *scope_item(struct scope *s, struct key key, bool writes);

/*
 * Append one field for each matching key that the user may read. The listing precedes the task, and
 * is corrected for the task's own keys. Returns false if the run is incomplete for lack of it.
 */
bool scope_keys(struct scope *s, uint8_t db, struct text pattern, struct buffer *out);

/*
 * Publish a copy of the message after the commit, and return the number of subscribers. The caller
 * has checked the ACL and the sizes.
 */
size_t scope_publish(struct scope *s, const struct request *publish);

/* Return the Unix time of this run. It stops advancing if key names seem to depend on it. */
int64_t scope_time_us(struct scope *s);

/* Undo the script's changes and drop its messages. */
void scope_discard(struct scope *s);

/* Report CPU time, so that a batch of slow scripts ends early. */
void scope_add_work(struct scope *s, size_t ns);

/* ---- for the task's owner ---- */

/* Call scope_init() after adding the declared keys, and scope_free() before clearing the task. */
void scope_init(struct scope *s, struct task *t, uint64_t random);
void scope_free(struct scope *s);

/* These enclose each run. If scope_begin_run() returns false, skip the run; another one follows. */
bool scope_begin_run(struct scope *s);
void scope_end_run(struct scope *s);

/* Run a script's call. The user must outlive the task. */
void scope_call(struct scope *s, struct request *r, struct user *user, struct call *call);

/*
 * After an incomplete run, scope_missing_listing() returns a KEYS request, or NULL if none is
 * needed. Run it and pass it to scope_add_listing(). Call scope_restart() before the next start.
 */
struct request *scope_missing_listing(const struct scope *s, struct connection *c);
void scope_add_listing(struct scope *s, struct request *keys);
void scope_restart(struct scope *s);

/* Return true if scripts used an undeclared key in an earlier start but not in this one. */
bool scope_has_stale_key(const struct scope *s);

/* Replaces scope_restart() after a long wait. Keeps only the declared keys and the first key. */
void scope_reset(struct scope *s);

#endif
