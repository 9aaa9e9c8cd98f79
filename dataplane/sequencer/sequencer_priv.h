/* SPDX-License-Identifier: Apache-2.0 */
/* The state and the interfaces that the sources in dataplane/sequencer share. */
#ifndef CAIRN_DATAPLANE_SEQUENCER_SEQUENCER_PRIV_H
#define CAIRN_DATAPLANE_SEQUENCER_SEQUENCER_PRIV_H

#include "dataplane/sequencer/sequencer.h"
#include "dataplane/shards/sequence_board.h"
#include "replication/core/txn/replica_group.h"
#include "replication/core/txn/replica_sequence.h"

/* Any client may use the shared part of each limit. share_admits guards the rest. */
#define REQUESTS_SHARED	      256u
#define REQUESTS_MAX	      (REQUESTS_SHARED + REQUESTS_SHARED / 4)
#define LARGE_PROGRAMS_SHARED 8u /* of more than PUSH_BYTES_MAX */
#define LARGE_PROGRAMS_MAX    10u
#define HOLDS_SHARED	      24u
#define KEY_USES_MAX	      (4 * PROGRAM_KEYS_MAX)

/*
 * Returns whether a client that has `own` units of a resource may take one of the `free` ones, once
 * the shared part is used up. No client can therefore take the last one from a client that has
 * none.
 */
static inline bool share_admits(uint32_t own, uint32_t free)
{
	return own < free;
}

/* ---- every worker ---------------------------------------------------------------------------- */

/* A part of the record that belongs to this worker. */
struct own_part {
	uint64_t hash;
	uint32_t offset; /* in the record */
	uint16_t shard;
};

struct parts {
	uint64_t serial;
	uint32_t writer, count;
	uint32_t installed, released; /* so many of the list */
	bool marked;		      /* all that the store held when the record was posted */
	bool lacks;		      /* some part is not in the store */
	bool awaits_record;	      /* as last passed to the shards */
	uint64_t persist_seq;	      /* of the last log record that holds one */
};

/* A key of the batch that belongs to this worker, and whose state has not been copied yet. */
struct own_key {
	uint64_t hash;
	uint32_t index;
};

struct keys {
	uint64_t serial;
	uint32_t waiting, key_budget;
	bool leading; /* a batch of this node is in progress */
};

/* ---- worker 0, or every worker with the Raft engine ------------------------------------------ */

struct record_follower {
	struct op_ts ts; /* of the record on the board, or {0, 0} */
	struct op_ts body_name;
	uint64_t serial;
	enum record_stage stage;
	bool exists, applied, verified;
	uint32_t parts;
	uint64_t lowest, previous_lowest; /* version of a part; UINT64_MAX without parts */
};

/* A program, from its first message to its response. */
struct request {
	struct wire_header header;
	struct wire_message message; /* without its key and value */
	struct frame_addr source;
	uint8_t *data;
	uint32_t bytes;
	uint32_t client; /* the shard, and the slot of the session there */
	bool is_uploading;
	bool is_fenced;	      /* Raft engine: its keys are in the fence */
	bool is_granted;      /* Raft engine: a hold that is answered before the next batch */
	uint64_t locked_hash; /* Raft engine: of a locked key, fenced against the next lock; or 0 */
	uint64_t arrived_ns, expires_ns, retry_ns;
	uint64_t blocked_ns; /* see queue_has_stalled; 0 if never */

	struct sequence_request engine;
	struct program_head head;
	uint32_t first_use; /* of its keys, in leader.uses */
	enum status status; /* its response; STATUS_WAIT leaves it in the queue */
	bool has_written;   /* valid if the program has run */

	uint32_t crc;
	struct pieces pieces;
	uint8_t small[PUSH_BYTES_MAX];
};

struct queue {
	uint32_t shared, capacity, count, uploads;
	uint32_t large_used; /* bitmap */
	/* The first `count` are in use. Those of one client are in order of arrival. */
	struct request *order[REQUESTS_MAX];
};

/*
 *   IDLE --> FENCING --> STARTING --> COMMITTING --> ANSWERING --> IDLE
 *
 * A barrier goes from IDLE to COMMITTING, and a batch in which no program ran from FENCING to
 * ANSWERING. A batch that is abandoned before it has started goes to ANSWERING too.
 */
enum leader_state {
	LEADER_IDLE,
	LEADER_FENCING,
	LEADER_STARTING,
	LEADER_COMMITTING,
	LEADER_ANSWERING,
	LEADER_STATE_COUNT
};

struct leader {
	enum leader_state state;
	uint32_t epoch;		/* in which the batch was begun */
	uint32_t barrier_epoch; /* in which a barrier of this node was last committed */
	struct op_ts ts;	/* of the record in flight */
	struct op_ts body_name;
	uint64_t keys_serial;
	uint64_t began_ns;  /* of the current or the last batch */
	uint64_t select_ns; /* no queued request can run before then */
	uint32_t request_count, use_count, record_bytes;
	struct request *requests[SEQUENCE_REQUESTS_MAX];
	uint16_t hold_serial;
	uint64_t hold_owners[HOLDS_MAX];
	uint32_t hold_clients[HOLDS_MAX]; /* as in struct request */
};

/* Raft engine: the state of one shard between batches. */
struct lane {
	uint64_t select_ns; /* as in struct leader */
	uint64_t prune_ns;
	uint64_t fence_index,
		fence_end_ns; /* the batch waits for that entry; the end is 0 if not */
};

/* Memory of worker 0 that need not be zeroed. */
struct leader_buffers {
	struct sequence_board board;
	struct batch batch;
	uint16_t uses[KEY_USES_MAX]; /* for each key of each request, its index in the batch */
	uint16_t table[2 * SEQUENCE_PARTS_MAX]; /* hash table of the batch's keys: index + 1 */
	uint8_t record[SEQUENCE_BYTES_MAX];
	uint8_t large[LARGE_PROGRAMS_MAX][PROGRAM_BYTES_MAX];
};

/* Owned by its worker's thread. */
struct sequencer {
	struct base *base;
	struct shards *shards;
	struct large *large;
	struct store *store;
	struct sequence_board *board;	/* NULL until the first poll of worker 0 */
	struct leader_buffers *buffers; /* NULL if this worker has no queue */
	uint64_t record_hash;
	uint64_t changes; /* board->changes when the last poll began */
	uint64_t due_ns;  /* of the next poll without a change */
	uint32_t work;	  /* done in this poll */

	struct parts parts;
	struct keys keys;
	struct record_follower record;
	struct queue queue;
	struct leader leader;
	bool is_raft;
	struct lane lanes[SHARDS_MAX];

	/* The rest need not be zeroed. */
	struct own_part own_parts[SEQUENCE_PARTS_MAX];
	struct own_key own_keys[SEQUENCE_PARTS_MAX];
	struct parked_message parked[FENCE_PARKED_MAX];
};

/* sequencer.c */

static inline uint64_t sequencer_word(uint64_t serial, uint32_t stage)
{
	return serial << STAGE_BITS | stage;
}

/* Stores an order or a report, and wakes the other workers if it is new. */
void sequencer_post(struct sequencer *q, _Atomic uint64_t *word, uint64_t value);

/* Delivers a step to a shard. Returns false if the shard cannot take it now. */
bool sequencer_step(struct sequencer *q, uint16_t shard, struct entry *e,
		    const struct sequence_step *step);

/* Asks for another poll by that time. */
static inline void sequencer_wake(struct sequencer *q, uint64_t at_ns)
{
	q->due_ns = min_u64(q->due_ns, at_ns);
}

/* Asks for another poll soon, to retry work that waits for something that wakes no worker. */
void sequencer_retry(struct sequencer *q);

/* Returns false if the engine has ended the request. */
bool sequencer_is_open(const struct sequencer *q, const struct request *r);

/* Returns the entry of the sequence record, or NULL. */
struct entry *sequencer_record(const struct sequencer *q);

/* Returns the entry of a key, with space for a value of `bytes`, or NULL if memory is full. */
struct entry *sequencer_reserve(struct sequencer *q, uint64_t hash, const uint8_t *key,
				uint32_t key_bytes, uint32_t bytes);

/* Each advances its file's work as far as possible. */
void parts_poll(struct sequencer *q);
void keys_poll(struct sequencer *q);
void record_poll(struct sequencer *q);
void leader_poll(struct sequencer *q);
void upload_advance(struct sequencer *q);
void groups_poll(struct sequencer *q);

/* keys.c */

void keys_copy_entry(struct sequencer *q, struct batch_key *k, const struct entry *e);

/* queue.c */

/* Returns the capacity of a queue whose shared part has that size. */
static inline uint32_t queue_capacity(uint32_t shared)
{
	return shared + shared / 4;
}

void queue_init(struct sequencer *q, struct request *requests, uint32_t shared);

/* Passes a complete program to the engine, or refuses it. */
void queue_admit(struct sequencer *q, struct request *r, const struct inbound *named);
void queue_remove(struct sequencer *q, struct request *r);

/* Responds and removes the request. Returns false if the shard cannot take a step now. */
bool queue_answer(struct sequencer *q, struct request *r, enum status status, bool resolved);

/*
 * Notes that a lock or other updates have kept the request from running. Returns whether that first
 * happened so long ago that it is declined. The time that it has waited for its turn does not
 * count.
 */
bool queue_has_stalled(const struct sequencer *q, struct request *r);

/* upload.c: fetches a program that did not arrive with its request. */

void upload_begin(struct sequencer *q, struct request *r, uint32_t crc);
struct request *upload_find(struct sequencer *q, const struct wire_header *h, uint64_t id);
void upload_on_piece(struct sequencer *q, struct request *r, const struct wire_message *m,
		     const struct inbound *named);

/* select.c */

/* Reorders the queue, and fills leader.requests and the board's keys. False if nothing can run. */
bool select_batch(struct sequencer *q, uint16_t shard, uint32_t requests_max);

/* Returns the selected batch's copy of a key, or NULL. */
struct batch_key *select_find(struct sequencer *q, const uint8_t *key, uint16_t key_bytes);

/* holds.c */

uint64_t holds_duration_ns(const struct sequencer *q);

/* Returns whether another client holds a key of the request. */
bool holds_block(struct sequencer *q, const struct request *r);

/* Returns whether the request's hold has a slot, or its client may take another one. */
bool holds_have_slot(const struct sequencer *q, const struct request *r);

/* Starts or renews the hold that the request asks for. Returns false if it must wait. */
bool holds_grant(struct sequencer *q, const struct request *r);
void holds_free(struct sequencer *q, uint64_t owner);

/* leader.c */

/* Starts a barrier if none is in force and the record permits it now. */
void leader_start_barrier(struct sequencer *q);

/* Evaluates a request of the batch, or grants its hold. STATUS_WAIT leaves it in the queue. */
enum status leader_run_request(struct sequencer *q, struct request *r);

#endif
