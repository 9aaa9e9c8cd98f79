/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The internals of a watch. watch_lane.c learns which keys may have changed and marks them as
 * stale, as watch_expiry.c does with keys whose TTL has ended. watch_keys.c reads stale keys and
 * produces events, and watch.c schedules all three. watch_renewal.c keeps idle lanes silent.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_WATCH_PRIV_H
#define CAIRN_DATAPLANE_CLIENT_WATCH_PRIV_H

#include <sys/queue.h>

#include "dataplane/client/core/client_scan.h"
#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/watch/watch_cut.h"

#define WATCH_EVENTS_MAX     64u /* reads in flight plus events that have not been taken */
#define WATCH_CUT_EVENTS_MAX 256u

/* In units of the core's retransmit_ns. */
#define WATCH_HOLD_RETRANSMITS	  12u
#define WATCH_BARRIER_RETRANSMITS 50u

struct watch_key {
	struct watch_key *next; /* in its bucket */
	STAILQ_ENTRY(watch_key) queue;
	struct op_ts version; /* the last one delivered, or {0, 0} if the key is absent */
	uint64_t due_ns;      /* when it must be read again because of its TTL */
	uint32_t timer;	      /* its index in watch.timers plus 1, or 0 */
	uint32_t crc;	      /* of the value last delivered */
	uint32_t hash;
	uint32_t scan;	     /* the last scan of its lane that listed it */
	uint32_t body_bytes; /* the buffer that its next read needs for a large value */
	uint32_t generation; /* cut.generation when it was last named */
	uint16_t bytes;
	uint8_t lane;
	uint8_t overdue; /* consecutive reads that found it about to expire */
	uint8_t owed;	 /* reads that must succeed before the SYNCED event */
	bool stale;	 /* needs a new read; it is queued unless one is in flight */
	bool reading;
	bool failed; /* its last read did */
	uint8_t name[];
};

/* A lane's progress towards a SYNCED event. Each state names the request that it needs next. */
enum lane_sync { SYNC_BARRIER, SYNC_POLL, SYNC_DONE };

/* The part of a watch that follows one shard, at one node at a time. */
struct lane {
	struct op_ts origin; /* the response to the last barrier: a cursor that starts a scan */
	struct op_ts cursor; /* in the change feed; {0, 0} before the first poll at this node */
	struct op_ts scan_cursor;
	struct scan_resume *resume; /* NULL until a scan needs more than one page */
	uint64_t barrier_ns;	    /* when the next barrier is due */
	uint64_t failed_ns;	    /* since when the lane has been failing, if it is */
	uint64_t served_ns;	    /* that time, or when the stall was last reported */
	uint32_t scan;		    /* counts the scans */
	uint32_t operation;	    /* the poll in flight, for core_hurry, or NONE */
	uint16_t shard;
	uint8_t server;
	uint8_t first;	  /* the server that the next barrier tries first */
	uint8_t sync;	  /* enum lane_sync */
	uint8_t failures; /* in a row, up to UINT8_MAX */
	bool polling;	  /* a barrier or poll is in flight */
	bool listing;	  /* a request of a scan is in flight */
	bool scanning;
	bool scan_due;
	bool failing;
	bool has_more;	/* the last poll did not reach the end of the feed */
	bool pause_due; /* the shard has yet to be sent the current pause, or its end */
};

struct queued_event {
	STAILQ_ENTRY(queued_event) queue;
	struct watch_event event;
	uint8_t data[]; /* the key, the value and a NUL */
};

enum cut_step { CUT_IDLE, CUT_MARKING, CUT_CATCHING_UP, CUT_CLOSING };

/* The part of a cut watch that belongs to watch_cut.c. */
struct cut {
	enum cut_step step;
	struct watch_cut_options options;
	struct watch_cut_result result;
	uint64_t from, mark; /* 0 if there is none; valid while watch.gaps equals from_gaps */
	uint32_t from_gaps;
	uint32_t generation;	/* counts the marks */
	uint64_t written, seen; /* versions of the counter */
	uint32_t round_gaps;	/* watch.gaps at the start of the round */
	uint32_t round_reads, fewest_reads, rounds_left;
	uint64_t pause_start_ns, repaid_ns;
	uint64_t increment_sent_ns;
	uint64_t commit_ns[2]; /* how long the last two increments of the counter took */
	uint32_t pause_id, doublings;
	bool is_paused, number_due;
	bool has_delivered; /* states that belong to no numbered cut yet */
	bool has_dropped;   /* a name, since the last scan */
};

struct watch {
	struct watch_client *client;
	struct watch_config config;
	LIST_ENTRY(watch) all;
	TAILQ_ENTRY(watch) runnable;
	bool is_runnable, closed;
	bool stalled; /* NOT_SERVING is to be reported */
	enum status error;
	uint8_t node;
	uint32_t cluster;	 /* client_core.clusters when the watch was opened */
	uint32_t requests;	 /* in flight */
	uint64_t read_failed_ns; /* since when reads have been failing, or 0 */

	struct lane *lanes;
	uint32_t lane_count; /* 0 until the number of shards is known */
	struct lane probe;   /* learns that number */
	uint32_t gaps;
	uint32_t scan_credit; /* keys read since the last request of a scan */
	uint32_t scan_turn;   /* the lane after the one that sent it */

	uint32_t sync_number;
	bool syncing;
	bool counted; /* all lanes are in SYNC_DONE, and `owed` is valid */
	bool synced;  /* `synced_event` follows after `synced_after` more events */
	bool quiet, draining, pausing;
	uint32_t owed, synced_after;
	struct watch_event synced_event;
	struct cut cut;

	struct watch_key **buckets;
	uint32_t bucket_count, key_count;
	uint32_t stale_count, reads, event_count;
	STAILQ_HEAD(, watch_key) stale;
	STAILQ_HEAD(, queued_event) events;
	struct queued_event *taken;
	struct watch_key **timers; /* a binary heap of the keys that have a TTL, by due_ns */
	uint32_t timer_count, timer_capacity;
	uint8_t key[];
};

/* A request in flight. */
struct watch_request {
	struct watch *watch; /* NULL if the slot is free */
	void (*done)(struct watch_request *q, const struct client_completion *done);
	struct lane *lane;
	struct watch_key *key;
	struct queued_event *event; /* receives a large value; freed unless `done` clears it */
	uint64_t sent_ns;
	uint32_t number; /* watch.sync_number, or lane.scan in a scan */
	uint32_t next_free;
	bool is_poll; /* uses the lane's poll slot instead of a read slot */
};

struct watch_client {
	struct client_core *core;
	uint64_t now_ns;
	uint64_t seed;
	uint32_t slots, lanes, reads; /* lanes and reads are each limited to `slots` */
	uint32_t open_count;	      /* watches that are not closed */
	uint32_t lane_owners;	      /* watches that have lanes, at most CAIRN_WATCHES_MAX */
	uint32_t closing;	      /* closed watches with requests in flight */
	uint32_t first_free;
	uint64_t *served_ns; /* for each of the core's sessions: when a barrier last succeeded */
	uint64_t renewal_ns; /* when the next renewals are due, or 0 if none are planned */
	LIST_HEAD(, watch) all;
	TAILQ_HEAD(, watch) runnable;
	struct watch_request requests[];
};

/* watch.c */

static inline bool watch_may_read(const struct watch *w)
{
	return w->client->reads < w->client->slots && w->error == STATUS_OK;
}

/* A watch that delivers values also compares their checksums, not only their versions. */
static inline bool watch_has_sums(const struct watch *w)
{
	return !w->config.keys_only && w->config.kind != CHANGES_LOCKS;
}

/* Returns the time after which a request to an unresponsive node fails. */
uint64_t watch_timeout_ns(const struct watch *w);

/* Returns how long a node may hold an idle poll, unless the watch is pausing transactions. */
uint8_t watch_hold_ms(const struct watch *w);

/* Has watch_client_poll run the timers no later than at_ns. */
void watch_call_at(const struct watch_client *c, uint64_t at_ns);

/* Returns the operation's index in the core. */
uint32_t watch_submit(const struct watch_request *q, struct client_op *op);

/* Ends the watch and returns true if retrying cannot overcome this failure. */
bool watch_check_fatal(struct watch *w, const struct client_completion *done);

/* Reports NOT_SERVING and resets *since_ns if a failure has lasted for the handle's timeout. */
void watch_check_stall(struct watch *w, uint64_t *since_ns);

/* Queues the SYNCED event. */
void watch_report_synced(struct watch *w, bool quiet, uint32_t gaps);

/* watch_cut.c */

static inline bool watch_is_cut(const struct watch *w)
{
	return w->config.cut_names_max != 0;
}

/* Returns whether a cut watch keeps a name that a node has reported. */
bool watch_cut_keeps(struct watch *w, struct cairn_bytes name);

/* Notes the result of a read, and returns whether to deliver it. */
bool watch_cut_on_read(struct watch *w, const struct watch_key *k, struct op_ts version);

/* Continues a cut or a mark after a sync. */
void watch_cut_on_round(struct watch *w);

/* Submits the requests for the counter and the pause. */
void watch_cut_run(struct watch *w);

/* watch_lane.c */

/* Submits the lane's next requests. */
void lane_run(struct watch *w, struct lane *l);

/* watch_renewal.c */

/* Call these when a poll is sent that the node may hold, and when a barrier has succeeded. */
void watch_renewal_plan(const struct watch *w);
void watch_renewal_note_barrier(struct watch_client *c, const struct lane *l);

/* Sends the renewals if they are due, and requests the next call. */
void watch_renewal_run(struct watch_client *c);

/* watch_expiry.c */

/* Sets the key's timer from the TTL that a read has found, or clears it if ttl_ms is 0. */
void watch_expiry_set(struct watch *w, struct watch_key *k, uint64_t sent_ns, uint64_t ttl_ms);

/* Marks the keys whose timers have run out as stale, and requests a call for the next timer. */
void watch_expiry_run(struct watch *w);

/* watch_keys.c */

void watch_keys_mark_stale(struct watch *w, struct watch_key *k);

/* Overlaps the cache misses of looking up these names, of which there may be WATCH_BATCH. */
#define WATCH_BATCH 32u
void watch_keys_prefetch(const struct watch *w, const struct cairn_bytes *names, uint32_t count);

/* Marks a key as stale, unless `listed` is not NULL and matches the state last delivered. */
void watch_keys_note(struct watch *w, struct lane *l, struct cairn_bytes name,
		     const struct scan_item *listed);

/* Marks the lane's keys that its scan did not list as stale. */
void watch_keys_note_unlisted(struct watch *w, const struct lane *l);

/* Drops the stale keys that were last named before this generation. */
void watch_keys_forget_before(struct watch *w, uint32_t generation);

/* Sets w->owed to the number of reads that the keys noted so far still need. */
void watch_keys_count_owed(struct watch *w);

/* Starts to read stale keys. */
void watch_keys_read(struct watch *w);
void watch_keys_free(struct watch *w);

#endif
