/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The client side of replicated logs (docs/design/logs.md). It runs on a client core and, like
 * it, performs no I/O and reads no clock. It does allocate memory. cairn_log.h states the
 * guarantees, and each function here is the form of its namesake there with a timeout of 0.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CLOG_H
#define CAIRN_DATAPLANE_CLIENT_CLOG_H

#include "dataplane/client/core/core.h"
#include "dataplane/client/core/log/clog_format.h"

/* The lease of a hosted database's owner. It ends by the time that a standby may take over. */
#define CLOG_HOSTED_LEASE_MS 750u

struct clog_client;
struct clog;

enum clog_purpose {
	CLOG_FOR_APPLICATION,
	/* Pins the latest snapshot and finds the end. clog_range is valid after the SYNCED event.
	 */
	CLOG_FOR_BACKUP,
	/* Cuts off the log before its first missing entry, if any, and then stops as REPLACED. */
	CLOG_FOR_REPAIR,
};

struct clog_config {
	struct cairn_log_options options;
	enum clog_purpose purpose;
	uint8_t server;		  /* the first to try */
	uint32_t value_bytes_max; /* a power of two from 64 that limits entries and chunks, or 0 */
};

/* The keys that make up a log at one moment, and a head without a writer that describes them. */
struct clog_range {
	struct clog_head head;
	struct clog_segment *segments; /* newest first */
	uint32_t segment_count;
};

/*
 * The core must have `slots` operations to spare, at least 8. Returns NULL if memory is exhausted.
 * After clog_client_destroy, the core must not be used again.
 */
struct clog_client *clog_client_create(struct client_core *core, uint32_t slots);
void clog_client_destroy(struct clog_client *c);

/*
 * Processes completed requests and submits new ones. Call it before client_core_output, and after
 * any function below.
 */
void clog_client_poll(struct clog_client *c, uint64_t now_ns);

/* Asserts the invariants of all its logs. Tests call it directly after clog_client_poll. */
void clog_check(const struct clog_client *c);

enum cairn_status clog_open(struct clog_client *c, const struct clog_config *config,
			    struct clog **ret);
void clog_close(struct clog *log);
void clog_status(const struct clog *log, uint64_t now_ns, struct cairn_log_status *ret);

/* Returns CAIRN_OK while the log runs, and otherwise the result that its functions have. */
enum cairn_status clog_failure(const struct clog *log);

enum cairn_status clog_read(struct clog *log, const struct cairn_log_event **ret_event);
void clog_sync(struct clog *log);

enum cairn_status clog_claim(struct clog *log, uint64_t silence_ns);
enum cairn_status clog_release(struct clog *log, const char *successor);
enum cairn_status clog_set_note(struct clog *log, struct cairn_bytes note);

enum cairn_status clog_append(struct clog *log, struct cairn_bytes record, uint64_t *ret_end);
uint64_t clog_confirm(struct clog *log);

/*
 * Like clog_append, but copies only what the buffer has space for, so that a large record does not
 * delay heartbeats. After CAIRN_BUSY, the next append must be this call with the same record. A
 * release waits for it.
 */
enum cairn_status clog_append_gradually(struct clog *log, struct cairn_bytes record);

/*
 * clog_set_lease makes this process hold a lease whenever it is the writer. A later call must not
 * shorten it. While clog_is_leased is true, no other process is the writer, so a confirmation is
 * unnecessary. The clock must also advance while the machine is suspended.
 */
void clog_set_lease(struct clog *log, uint16_t lease_ms);
bool clog_is_leased(const struct clog *log, uint64_t now_ns);

enum cairn_status clog_snapshot_begin(struct clog *log, uint64_t position, uint32_t flags);
enum cairn_status clog_snapshot_write(struct clog *log, struct cairn_bytes data, size_t *ret_bytes);
enum cairn_status clog_snapshot_publish(struct clog *log);
void clog_snapshot_abort(struct clog *log);

/*
 * For callers that prove the writer's liveness by other means. A suspended writer sends a heartbeat
 * only if it has something new to record, so its lease expires. A suspended reader drops its pin.
 * clog_heard postpones a claim like a heartbeat at at_ns.
 */
void clog_suspend(struct clog *log, bool is_suspended);
void clog_heard(struct clog *log, uint64_t at_ns);

enum cairn_status clog_trim(struct clog *log, uint32_t flags);
enum cairn_status clog_delete(struct clog *log);

/*
 * Gives a log that was just opened for a repair the segments to use where a link is missing, oldest
 * first. The log borrows them until it is closed.
 */
void clog_assume_segments(struct clog *log, const struct clog_segment *segments, uint32_t count);

/* Returns whether a log that was opened for a repair has been cut off. */
bool clog_is_repaired(const struct clog *log);

/* Returns NULL if the log does not exist or is being restored. */
const struct clog_range *clog_range(const struct clog *log);

/* Returns the number of entries and chunks in a range. */
uint64_t clog_range_keys(const struct clog_range *range);

/* Returns the key's index among those, or UINT64_MAX if it is not one of them. */
uint64_t clog_range_index(const struct clog_range *range, struct clog_key key);

#endif
