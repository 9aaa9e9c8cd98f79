/* SPDX-License-Identifier: Apache-2.0 */
/* Clients of one replicated log on the workers of worker_rig.h, with four shards. */
#ifndef CAIRN_TESTS_UNIT_CLIENT_LOG_RIG_H
#define CAIRN_TESTS_UNIT_CLIENT_LOG_RIG_H

#include "dataplane/client/core/log/clog_priv.h"
#include "tests/unit/dataplane/worker_rig.h"

#define MS	  1000000ull
#define LOG_NAME  "l"
#define PROCESSES 3u

/* An application with its own client. */
struct process {
	struct client_core *core;
	struct clog_client *client;
	struct clog *log;
	bool paused;  /* the log does not run, but requests that it has submitted continue */
	bool reading; /* takes events whenever it runs */
	/* The network loses the client's requests for keys of this kind, unless it is OTHER. */
	enum clog_key_kind loses;
	uint32_t spared; /* but not this many different keys of that kind */
	uint64_t spared_numbers[8];
	uint32_t spared_count;
	bool head_lacks_space; /* the rig answers the client's updates of the head with NO_SPACE */
	char text[4096];       /* the short records that were delivered, each followed by a space */
	uint64_t records, record_bytes, snapshot_bytes, synced;
	uint32_t record_crc, snapshot_crc;
	struct cairn_log_event start;
};

extern struct process *const a, *const b, *const c;

int log_rig_setup(void **state);
int log_rig_teardown(void **state);

/* Starts the cluster again, empty and with a store of this size. */
void log_rig_resize(uint64_t blob_bytes, uint32_t keys_max);

void log_rig_turn(void);
void log_rig_run(uint64_t ns);

/* Runs until the condition holds, and fails the test if that takes long. */
#define AWAIT(condition)                                                              \
	for (uint64_t end_ns = rig.now_ns + 20000 * MS; !(condition); log_rig_turn()) \
	assert_true(rig.now_ns < end_ns)

/* Closes the process's log, if any, and opens it with these options, by default as LOG_NAME. */
void log_rig_open(struct process *p, struct cairn_log_options options, enum clog_purpose purpose);
void log_rig_follow(struct process *p);
void log_rig_take_over(struct process *p);
struct cairn_log_status log_rig_status(const struct process *p);
void log_rig_expect_stop(struct process *p, enum cairn_log_stop stop);
void log_rig_await_trim(struct process *p);

/* log_rig_commit appends the text unless it is NULL, and waits until all records are committed. */
void log_rig_append(struct process *p, const char *text);
void log_rig_commit(struct process *p, const char *text);

/* Returns the checksum of the data. log_rig_snapshot also publishes it at the current position. */
uint32_t log_rig_upload(struct process *p, uint64_t position, uint32_t bytes);
uint32_t log_rig_snapshot(struct process *p, uint32_t bytes);

/* Runs one operation with a client that has no log. */
enum status log_rig_call(struct client_op op);

/* Creates other keys until the cluster refuses one. */
void log_rig_fill_store(void);

/* Returns the value of one of the log's keys, which is empty if it is absent. */
struct cairn_bytes log_rig_read(void *unused, struct clog_key key);

/* Deletes an entry's key without changing the head. */
void log_rig_lose_entry(uint64_t token, uint64_t number);

/* Counts the log's keys of one kind on node 0. log_rig_list also returns up to `capacity`. */
uint32_t log_rig_keys(enum clog_key_kind kind);
uint32_t log_rig_list(enum clog_key_kind kind, struct clog_key *ret, uint32_t capacity);

#endif
