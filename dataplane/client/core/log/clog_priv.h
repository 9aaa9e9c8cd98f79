/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The parts of a log. Each part has a run function that compares its goals with what is known and
 * submits the requests that are missing. A completion only records its result. A failed request
 * therefore needs no special handling beyond a pause.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CLOG_PRIV_H
#define CAIRN_DATAPLANE_CLIENT_CLOG_PRIV_H

#include <sys/queue.h>

#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/log/clog.h"

#define CLOG_WINDOW	  32u /* entries or deletions in flight */
#define CLOG_CHUNK_WINDOW 4u  /* few, so that a snapshot does not delay commits */

struct clog_request;
typedef void clog_done(const struct clog_request *q, const struct client_completion *done);

struct clog_request {
	struct clog *log;
	clog_done *done;
	void *object;
	uint64_t number;
	uint32_t next_free;
	bool is_poll;
};

struct clog_client {
	struct client_core *core;
	uint64_t now_ns, due_ns;
	TAILQ_HEAD(, clog) logs;
	uint32_t slots, used, polls, first_free;
	struct clog_request requests[];
};

/* The progress of one key in a window. */
enum clog_slot { SLOT_EMPTY, SLOT_BUSY, SLOT_DONE, SLOT_ABSENT };

/*
 * A log has one request for its head in flight, either a read or a compare-and-set. These requests
 * are numbered. A barrier is the number of the next one, and has passed when that request or a
 * later one has succeeded. The head is then at least as new as the moment of the barrier's
 * creation.
 */
struct clog_view {
	struct clog_head head; /* an empty, closed log if it does not exist */
	struct clog_head sent;
	struct op_ts version;
	uint64_t started, seen, wanted; /* request numbers */
	uint64_t tenure;		/* counts the observed changes of the writer or phase */
	uint64_t started_ns, seen_ns;	/* when the requests with those numbers were submitted */
	uint64_t heard_ns;		/* when the last heartbeat was observed */
	uint64_t resumed_ns;		/* the end of the first outage since then, or 0 */
	uint64_t read_retry_ns, write_retry_ns, heartbeat_ns;
	enum status error, write_error;
	bool busy, stale, exists, invalid, is_suspended;
};

struct clog_claim {
	uint64_t token; /* of the current attempt, or 0 */
	uint64_t silence_ns, release_barrier;
	bool wanted, releasing;
	char successor[CLOG_NAME_BYTES];
	uint32_t note_bytes;
	uint8_t note[CAIRN_LOG_NOTE_BYTES_MAX];
	/* The search for the largest value that the cluster accepts. */
	uint32_t value_bytes;
	bool probing, probed;
	enum status error;
	uint64_t retry_ns;
};

struct clog_lease {
	uint16_t own_ms;
	uint64_t own_end_ns;   /* of this writer's lease, or 0 */
	uint64_t other_end_ns; /* after which the leases in all heads that were read have ended */
};

/* The known segments before head.last, newest first. */
struct clog_chain {
	struct clog_segment *segments;
	uint32_t count, capacity;
	const struct clog_segment *assumed; /* by a repair, oldest first */
	uint32_t assumed_count;
	uint64_t barrier, retry_ns; /* the barrier follows a link that was absent */
	bool wanted, busy, broken;
	uint8_t buffer[CLOG_ENTRY_BYTES_MAX];
};

/* A binary search for the group that holds a position. `low` is a valid result at any time. */
struct clog_search {
	struct clog_place low;
	uint64_t position, first, end, serial, retry_ns;
	bool busy;
	uint8_t buffer[CLOG_ENTRY_BYTES_MAX];
};

struct clog_group {
	STAILQ_ENTRY(clog_group) link;
	struct clog_place end;
	uint64_t position; /* of the record at `offset` */
	size_t offset, bytes, capacity;
	uint8_t data[];
};

enum clog_stage { STAGE_PIN, STAGE_HEAD, STAGE_SEARCH, STAGE_SNAPSHOT, STAGE_RECORDS, STAGE_IDLE };

/* Reads of consecutive entries, followed by a barrier unless they were known to be committed. */
struct clog_round {
	uint64_t committed, sync; /* at its start */
	uint64_t barrier;
	uint32_t count, pending;
	uint32_t links; /* bitmap of the entries that start a segment */
	bool absent;
	uint8_t slot[CLOG_WINDOW];
	uint32_t bytes[CLOG_WINDOW];
};

struct clog_reader {
	enum clog_stage stage;
	uint64_t barrier;
	uint64_t position; /* of the next byte to deliver */
	bool announced;	   /* the START event was delivered */
	struct clog_snapshot snapshot;
	uint64_t chunk_next;	    /* to deliver */
	bool chunk_lent;	    /* the caller still has the previous chunk */
	struct clog_place verified; /* the groups before it may be delivered */
	struct clog_place fetched;  /* the groups before it are complete */
	uint64_t next;		    /* the entry to read, after those in `partial` */
	STAILQ_HEAD(, clog_group) groups, unverified;
	struct clog_group *partial, *lent;
	uint64_t buffered_bytes;
	struct clog_round round;
	uint32_t ahead;
	uint64_t tenure; /* in which `at_end` and `partial` are valid */
	bool at_end, hinted, waiting, found_hole;
	uint64_t earliest_ns, latest_ns; /* for the next round at the end of the log */
	uint64_t retry_ns;
	enum status error;
	uint64_t sync, sync_barrier, sync_position;
	bool sync_wanted, sync_reached;
	struct cairn_log_event event;
	uint8_t buffer[CLOG_WINDOW * CLOG_ENTRY_BYTES_MAX];
};

struct clog_lane {
	struct op_ts cursor;
	uint64_t earliest_ns;
	bool busy;
};

struct clog_entry {
	STAILQ_ENTRY(clog_entry) link;
	struct clog_place end; /* valid unless `more` */
	uint64_t number;
	uint32_t bytes;
	enum clog_slot slot;
	bool more, sealed;
	uint8_t data[];
};

/* committed <= checking <= stored <= appended */
struct clog_writer {
	bool active;
	struct clog_place committed, checking, stored, appended;
	uint64_t confirmed, ticket;
	STAILQ_HEAD(, clog_entry) entries; /* from the oldest that is not stored */
	struct clog_entry *newest;
	uint64_t buffered_bytes, retry_ns;
	/* The bytes and entries that an unfinished clog_append_gradually has added after
	 * `appended`. */
	uint32_t packed_bytes, packed_entries;
	uint32_t in_flight;
	enum status error;
};

/* A snapshot that is being written. */
struct clog_upload {
	SLIST_ENTRY(clog_upload) link;
	struct clog_snapshot snapshot;
	uint64_t stored;  /* chunks */
	uint64_t history; /* replaces the log's, or is 0 */
	uint64_t retry_ns, full_ns;
	uint32_t in_flight;
	uint8_t slot[CLOG_CHUNK_WINDOW];
	bool ended, searching, placed, offered;
	uint8_t ring[];
};

struct clog_snapshots {
	struct clog_upload *current;
	SLIST_HEAD(, clog_upload) finished; /* until their requests end */
	uint64_t serial;
	uint32_t halvings;	   /* of the chunk size, if the cluster has lowered its limit */
	enum cairn_status outcome; /* of the last one */
};

struct clog_pin {
	struct op_ts version; /* {0, 0} without a pin */
	struct clog_place place, sent;
	uint32_t slot, tries;
	uint64_t due_ns, expires_ns, sent_ns;
	bool busy, tried, failed;
};

enum clog_step { STEP_IDLE, STEP_HEAD, STEP_PINS, STEP_ADVANCE, STEP_SWEEP };

struct clog_trim {
	enum clog_step step;
	struct clog_place target;
	uint64_t history, barrier, delete_barrier;
	uint32_t pin_next, pins_pending;
	uint64_t retry_ns;
	uint64_t due_ns, sweep_ns;  /* of the writer's next automatic trim and sweep */
	bool requested, force_next; /* apply to the next run */
	bool must_sweep, force, failed;
	bool refused;	   /* the cluster had no space to advance the head, so a sweep came first */
	bool blocked;	   /* it still had none after that sweep */
	enum status error; /* of the sweep's last request */
	bool awaited;	   /* by clog_trim with these flags, or by clog_delete with UINT32_MAX */
	uint32_t awaited_flags;
	uint64_t delete_history; /* known when the deletion was requested, or else read first */
	bool deleting;		 /* the head with that history is to be deleted */
	bool delete_conflict;	 /* the deletion found a head with another history */
	bool cleaning;		 /* the writer of a deleted log sweeps, although it has stopped */
	struct clog_sweep *sweep;
};

struct clog {
	TAILQ_ENTRY(clog) link;
	struct clog_client *client;
	struct cairn_log_options options; /* without the strings */
	enum clog_purpose purpose;
	char name[CLOG_NAME_BYTES], instance[CLOG_NAME_BYTES], application[CLOG_NAME_BYTES];
	uint32_t identity; /* of the core when the log was opened */
	uint64_t history;  /* that is being followed, or 0 */
	uint32_t requests;
	uint8_t server;
	bool closed;
	enum cairn_log_stop stop;
	struct clog_view view;
	struct clog_claim claim;
	struct clog_lease lease;
	struct clog_writer writer;
	struct clog_snapshots snapshots;
	struct clog_pin pin;
	struct clog_trim trim;
	struct clog_range range;
	struct clog_lane lanes[SHARDS_MAX];
	struct clog_chain chain;
	struct clog_search search;
	struct clog_reader reader;
};

/* clog.c */
void clog_stop(struct clog *log, enum cairn_log_stop reason);
void clog_wake(struct clog *log);	/* the caller has given it work */
uint64_t clog_random(struct clog *log); /* never 0 */

/* Returns `count` retransmission timeouts, the unit of all pauses. One is 20 ms by default. */
uint64_t clog_span_ns(const struct clog *log, uint32_t count);
uint64_t clog_after_ns(const struct clog *log, uint64_t ns);

/* Returns whether the time has come. If not, the log runs again then. */
bool clog_is_due(struct clog *log, uint64_t at_ns);

/* Returns whether a request may be submitted. Some slots are kept for those that are `urgent`. */
bool clog_has_slot(const struct clog *log, bool urgent);

/* Submits `op` for a key of the log, or for the key in `op` if its kind is CLOG_KEY_OTHER. */
void clog_submit(struct clog_request q, struct clog_key key, struct client_op op);
void clog_set_value(struct client_op *op, void *value, uint32_t bytes);

/* Moves the value of a successful GET into the buffer that it was given, if it is not there. */
void clog_take_value(const struct client_completion *done, uint8_t *buffer);

/* Handles an unexpected status. Stops the log if it is final, and otherwise sets *ret_retry_ns. */
void clog_on_failure(struct clog *log, enum status status, uint64_t *ret_retry_ns);

/* clog_head.c */
void clog_head_run(struct clog *log);
uint64_t clog_barrier(struct clog *log);

static inline bool clog_has_passed(const struct clog *log, uint64_t barrier)
{
	return log->view.seen >= barrier;
}

/* Returns whether the head names this process as the writer or claimant. */
static inline bool clog_is_mine(const struct clog *log)
{
	return log->claim.token != 0 && log->view.head.token == log->claim.token;
}

/* clog_claim.c. The edit functions apply a part's goals to the next head. */
void clog_claim_run(struct clog *log);
void clog_claim_edit(struct clog *log, struct clog_head *h);
void clog_claim_on_tenure(struct clog *log, bool was_mine);

/* Ends the last segment at `end` and starts one with this ID. */
void clog_head_seal(struct clog_head *h, struct clog_place end, uint64_t id);

/* clog_lease.c. Call the first before the view has the new head, and the second afterwards. */
void clog_lease_on_read(struct clog *log, struct clog_head *h);
void clog_lease_on_written(struct clog *log);
bool clog_lease_has_ended(struct clog *log); /* that of another process, if the head has one */

/* clog_chain.c */
void clog_chain_run(struct clog *log);
void clog_chain_on_head(struct clog *log, struct clog_segment old_last);

/* Finds an entry's segment. If it is not known yet, returns NULL and starts looking for it. */
const struct clog_segment *clog_segment_of(struct clog *log, uint64_t entry);

/* Stops the log if the entry's segment can never be found. */
void clog_chain_require(struct clog *log, uint64_t entry);
void clog_search_begin(struct clog *log, struct clog_place low, struct clog_place high,
		       uint64_t position);
bool clog_search_run(struct clog *log); /* returns true when search.low is final */

/* clog_range.c */
void clog_range_freeze(struct clog *log);

/* Makes a head that ends before the hole. Returns false if there is none to write yet. */
bool clog_range_cut(struct clog *log, struct clog_head *ret);

/* clog_start.c */
void clog_start_run(struct clog *log);
bool clog_start_event(struct clog *log);

/* clog_read.c */
void clog_read_run(struct clog *log);
void clog_read_from(struct clog *log, struct clog_place place);
void clog_read_free(struct clog *log);
bool clog_read_is_at_end(const struct clog *log);
bool clog_read_is_caught_up(const struct clog *log);

/* clog_hint.c */
void clog_hint_run(struct clog *log);

/* clog_append.c */
void clog_append_run(struct clog *log);
void clog_append_begin(struct clog *log);
void clog_append_on_head(struct clog *log);
void clog_append_free(struct clog *log);
bool clog_append_is_committed(const struct clog *log);

/* clog_snapshot.c */
void clog_snapshot_run(struct clog *log);
void clog_snapshot_edit(struct clog *log, struct clog_head *h);
void clog_snapshot_on_head(struct clog *log);
void clog_snapshot_free(struct clog *log);

/* clog_pin.c */
void clog_pin_run(struct clog *log);

/* clog_trim.c */
void clog_trim_run(struct clog *log);
void clog_trim_edit(struct clog *log, struct clog_head *h);
void clog_trim_request(struct clog *log);
bool clog_is_doomed(const struct clog *log); /* a deletion applies to the head in the view */
void clog_trim_condemn(struct clog_head *h); /* ends the log, but keeps its lease */

/* clog_sweep.c. Returns true when it has finished. */
bool clog_sweep_run(struct clog *log);
void clog_sweep_free(struct clog *log);

#endif
