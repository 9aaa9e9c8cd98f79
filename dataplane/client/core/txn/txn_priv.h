/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The internals of the coordinator and the resolver. A job runs a transaction, resolves one, or
 * opens a record in advance. It consists of phases, each of which sends a range of requests in
 * parallel and waits for all results.
 *
 *   txn.c          schedules the requests of all jobs
 *   txn_route.c    chooses a transaction's route
 *   txn_attempt.c  gathers the facts for that choice, and starts the route
 *   txn_lock.c     opens the record and locks the keys
 *   txn_read.c     reads the keys, under locks or as a snapshot
 *   txn_many.c     combines a snapshot's reads into multi-gets
 *   txn_commit.c   commits or aborts, unlocks the keys and deletes the record
 *   txn_sequenced.c  commits through the sequencer instead
 *   txn_charge.c   decides whether a full cluster may admit the writes
 *   txn_record.c   encodes the record
 *   txn_lists.c    encodes the writes that do not fit the main record
 *   txn_resolve.c  finishes the transactions of other clients
 *   txn_combine.c  queues and combines the jobs that need the same keys
 *   txn_consult.c  reads a key past another transaction's lock
 *   txn_check.c    asserts the invariants
 */
#ifndef CAIRN_DATAPLANE_CLIENT_TXN_PRIV_H
#define CAIRN_DATAPLANE_CLIENT_TXN_PRIV_H

#include <sys/queue.h>

#include "dataplane/client/core/txn/txn.h"

#define TXN_SPLIT_BYTES	 32768u
#define TXN_ITEMS_MAX	 (TXN_KEYS_MAX + 2) /* with has_lease */
#define TXN_SPARES_MAX	 256u
#define TXN_SPARE_LEVELS 4u	     /* higher ones follow only an abort */
#define TXN_RETRY_NS	 10000000ull /* pause after a failure that is no conflict */

enum item_lock { ITEM_FREE, ITEM_HELD, ITEM_UNSURE };

/* A job claims its keys among the client's jobs at most once. */
enum txn_claim_stage { CLAIM_NONE, CLAIM_WAITING, CLAIM_HELD, CLAIM_UNLOCKING, CLAIM_ENDED };

struct txn_buffer {
	uint8_t *data;
	uint32_t bytes;
};

struct txn_item {
	struct txn_key *user; /* NULL in a resolver */
	const uint8_t *key;
	uint16_t key_bytes;
	uint8_t lock; /* enum item_lock */
	bool is_read;
	bool is_measured;    /* its value is read only to learn its length */
	bool has_grown;	     /* its buffer was enlarged in this read */
	bool in_batch;	     /* a multi-get reads it in this phase */
	bool needs_get;	     /* a multi-get has failed to read it */
	uint32_t batch_next; /* the next item of its batch */
	uint16_t bucket;     /* of its claim */
	uint16_t carried;    /* its index among the keys of the job's carrier */
	uint64_t lock_version;
	struct txn_buffer value;
	struct txn_write write; /* its value is part of the job's records */
};

/* The items of one multi-get. */
struct txn_batch {
	uint32_t first, last;
	uint16_t count, request_bytes;
	struct client_many response;
};

/* What a server has reported in its responses to multi-gets. */
struct txn_many_server {
	uint64_t unreadable; /* bitmap of shards, valid until retry_ns */
	uint64_t retry_ns;
	uint8_t workers; /* 0 if unknown */
};

struct txn_job;
struct txn_consult;

/* Receives OK, NOT_FOUND if a record is gone, BAD_REQUEST if it is invalid, or another failure. */
typedef void txn_fetched(struct txn_job *j, enum status status);

typedef void txn_item_result(struct txn_job *j, uint32_t index,
			     const struct client_completion *done);

struct txn_phase {
	/* Fills in request `index` of the range, or returns false to skip it. */
	bool (*request)(struct txn_job *j, uint32_t index, struct client_op *op);
	void (*result)(struct txn_job *j, uint32_t index, const struct client_completion *done);
	/* Called after the last result. It starts another phase or ends the job. */
	void (*finish)(struct txn_job *j);
	bool cleans_up; /* may run for a while after the deadline */
};

/* A coordinator's reads. */
struct txn_reading {
	uint64_t bytes;		   /* total size of the items' buffers */
	struct txn_batch *batches; /* request `count + i` of a reading phase is batch i */
	uint32_t batch_count;
	bool is_snapshot; /* one multi-get has read all items */
};

struct txn_routing {
	uint32_t facts;	 /* that the job has learned; see txn_route_choose */
	uint8_t route;	 /* enum txn_route */
	uint8_t counted; /* the enum txn_reason that was last counted, or TXN_REASONS */
};

/* A coordinator's use of the sequencer. */
struct txn_sequencing {
	uint16_t shard; /* that takes its programs */
	uint8_t holds;	/* that it was granted */
	uint8_t redirects;
	uint8_t redirect;  /* the server that the last response named */
	bool is_hold;	   /* `program` asks for a hold */
	uint64_t hold;	   /* identifies its hold; 0 if it has none */
	uint64_t sent_ns;  /* of `program` */
	uint64_t asked_ns; /* since when it has been waiting for a hold, or 0 */
	struct txn_buffer program;
};

/* While a coordinator waits for its claim, `runnable` links it to the other waiting jobs. */
struct txn_claim {
	uint8_t stage;	    /* enum txn_claim_stage */
	bool is_single;	    /* it joins no carrier */
	bool is_apart;	    /* it joins only jobs that need some of its keys */
	bool has_yielded;   /* another job has taken over one of its common keys */
	uint32_t busy_keys; /* its share of txn_claims.keys */
	uint64_t since_ns;  /* since when it has held the claim */
	uint64_t end_ns;    /* when it next checks whether it should stop waiting */
};

/* The future members of a carrier. All fields but `next` are valid only in the first one. */
struct txn_list {
	struct txn_job *next;
	uint32_t count, keys, bytes;
	bool is_mixed;	     /* some members share no key */
	bool needs_versions; /* some member does */
};

/* The locks that a resolver releases once their transaction has ended. */
struct txn_resolving {
	struct abandoned_lock *locks;
	uint32_t count;
	uint32_t examined; /* how many of them were reported before the record was examined */
};

enum txn_job_kind {
	JOB_COORDINATOR, /* runs a caller's transaction, or a carrier */
	JOB_RESOLVER,
	JOB_CONSULT, /* reads a key past a lock */
	JOB_SPARE,   /* opens a record in advance, or deletes such a record */
};

struct txn_job {
	struct txn_client *client;
	LIST_ENTRY(txn_job) all;
	TAILQ_ENTRY(txn_job) runnable;
	struct txn *txn; /* NULL once the result has been reported, and in other kinds of jobs */
	uint64_t started_ns, deadline_ns, grace_ns;
	uint32_t identity; /* of the core when the job started */
	uint8_t server;
	struct txn_item *items; /* in key order */
	uint32_t count;

	/* The current phase. */
	const struct txn_phase *phase;
	uint32_t next, end, pending;
	uint32_t tries; /* consecutive rounds without progress */
	uint64_t delay_ns;
	enum status error; /* its first failure */
	bool conflict;	   /* a key was locked or has changed */

	/* The attempt that it runs, resolves or examines. */
	uint64_t id;   /* 0 if it takes no locks */
	uint8_t level; /* for the next ID */
	enum status outcome;
	bool committed;
	bool keeps_charge;	     /* the cluster has refused an earlier attempt with NO_SPACE */
	bool retries;		     /* another attempt follows the cleanup */
	uint8_t split;		     /* number of separate records that hold the values */
	uint8_t list_count;	     /* number of lists, which then hold the writes */
	struct txn_buffer record[2]; /* the main record, and those values */
	struct txn_buffer lists;     /* one after the other */
	struct txn_buffer part; /* the record being fetched, or the keys after an early report */
	txn_fetched *fetched;

	enum txn_job_kind kind; /* selects the member of the union */
	union {
		struct {
			uint64_t tag;
			bool read_only;
			uint32_t locked; /* all items below this index are locked */
			uint32_t window; /* number of locks to request at a time */
			struct txn_reading reading;
			struct txn_routing routing;
			struct txn_sequencing sequencing;
			struct txn_claim claim;
			struct txn_list list;
		};
		struct txn_resolving resolving;
		struct txn_consult *consult;
	};
};

struct txn_slot {
	struct txn_job *job;
	uint32_t index; /* of the request, or of the next free slot */
	bool consults;	/* the request is a GET that may read past a lock */
};

/* The records that were opened in advance with one lock timeout. */
struct txn_spares {
	uint32_t head, tail; /* free running */
	struct txn_spare {
		uint64_t id, opened_ns;
	} ring[TXN_SPARES_MAX];
};

struct txn_client {
	struct txn_client_config config;
	uint64_t now_ns;
	uint32_t identity;
	LIST_HEAD(, txn_job) jobs;
	TAILQ_HEAD(, txn_job) runnable; /* jobs with unsent requests */
	uint64_t resolved;
	struct txn_claims *claims;     /* NULL until a job claims keys */
	bool by_shard;		       /* each shard has its own sequencer, as with Raft */
	uint8_t sequencer[SHARDS_MAX]; /* the server that probably is the sequencer */
	uint64_t sequencer_retry_ns;   /* jobs use locks until then */
	uint8_t sequencer_lack;	       /* the enum txn_reason for that */
	uint64_t hold_wait_ns;	       /* that the latest hold has taken to be granted */
	uint64_t routed[TXN_REASONS];
	uint64_t locked_ns; /* start of the latest attempt that took locks, or 0 */
	struct txn_spares spares[TXN_SPARE_LEVELS];
	uint8_t record_key[LOCK_RECORD_KEY_BYTES]; /* of the request being built */
	uint8_t key_list[UPDATE_BYTES_MAX];	   /* likewise */
	struct txn_many_server many[CLIENT_SERVERS_MAX];
	uint32_t slot_free; /* config.ops_max if there is none */
	struct txn_slot slots[];
};

/* txn.c. txn_job_create returns NULL without memory. The job needs txn_run or txn_job_end. */
struct txn_job *txn_job_create(struct txn_client *c, enum txn_job_kind kind, uint8_t server,
			       uint64_t timeout_ns);
void txn_job_end(struct txn_job *j);

/* Creates the job of a transaction without starting it. Fails like txn_start. */
enum status txn_job_of(struct txn_client *c, struct txn *t, uint8_t server, struct txn_job **ret);

/* Reports the result to the caller, unless that was done before. The keys are then invalid. */
void txn_report(struct txn_job *j, enum status status);

/* Starts a phase for the indexes from..to - 1, which must not be empty. */
void txn_run(struct txn_job *j, const struct txn_phase *phase, uint32_t from, uint32_t to);

/* Passes the result of request `index` to the job's phase. The job may end. */
void txn_deliver(struct txn_job *j, uint32_t index, const struct client_completion *done);

/* Delays the next phase by a random time between ns / 2 and ns, or less with fast timers. */
void txn_delay(struct txn_job *j, uint64_t ns);

/* Delays the next phase after a conflict, for longer with each try. */
void txn_back_off(struct txn_job *j);

/* A `result` function that records the phase's first failure. */
void txn_note(struct txn_job *j, uint32_t index, const struct client_completion *done);

/* These fill in a request: its key, its kind and its value. */
void txn_op_item(const struct txn_item *item, struct client_op *op);
void txn_op_record(struct txn_job *j, enum lock_record record, struct client_op *op);
void txn_op_edit(const struct txn_job *j, enum edit_guard guard, enum edit_change change,
		 struct client_op *op);
void txn_op_value(const uint8_t *value, uint32_t bytes, struct client_op *op);

/* Replaces the buffer with an uninitialised one. Returns false, leaving it empty, without memory.
 */
bool txn_buffer_resize(struct txn_buffer *buffer, uint32_t bytes);

/*
 * Takes the value of a GET, or enlarges the buffer for another try after TOO_LARGE. Returns false
 * without memory.
 */
bool txn_buffer_take(struct txn_buffer *buffer, const struct client_completion *done);

static inline bool txn_is_late(const struct txn_job *j)
{
	return j->client->now_ns + j->delay_ns >= j->deadline_ns;
}

static inline bool txn_may_clean_up(const struct txn_job *j)
{
	return j->client->now_ns + j->delay_ns < j->deadline_ns + j->grace_ns;
}

static inline bool txn_is_unknown(enum status status)
{
	return status == STATUS_UNKNOWN || status == STATUS_EVICTED;
}

/*
 * txn_many.c. txn_many_plan assigns the wanted items, or only the unread ones, to batches where
 * that is possible. It returns the number of requests of the phase, including j->count single ones.
 */
uint32_t txn_many_plan(struct txn_job *j, bool unread_only);
void txn_many_free(struct txn_job *j);

/* Fills in the request of a batch. */
void txn_many_request(struct txn_job *j, uint32_t index, bool with_values, struct client_op *op);

/*
 * Passes each item that the batch has read to `result`, as if a GET had. Returns false if some
 * items need a GET instead.
 */
bool txn_many_result(struct txn_job *j, uint32_t index, const struct client_completion *done,
		     txn_item_result *result);

static inline bool txn_item_is_wanted(const struct txn_item *item)
{
	return (item->user->access & (TXN_STAT | TXN_READ)) != 0 || item->is_measured;
}

static inline bool txn_item_reads_value(const struct txn_item *item)
{
	return (item->user->access & TXN_READ) != 0 || item->is_measured;
}

/*
 * txn_charge.c. Returns true if the decided writes need no more space than they free. Otherwise it
 * reads further values for another decision, or ends the transaction with NO_SPACE.
 */
bool txn_charge_admits(struct txn_job *j);

/* Returns the status for a failed read. It is NO_SPACE if the job cannot measure its keys. */
enum status txn_charge_read_error(const struct txn_job *j);

/*
 * txn_attempt.c. txn_attempt starts an attempt. txn_proceed continues one that holds no locks, on
 * the route that the job's facts now lead to, and txn_reroute does so after adding a fact.
 * txn_commit_unlocked commits the writes that were decided without locks, or takes locks instead.
 */
void txn_attempt(struct txn_job *j);
void txn_proceed(struct txn_job *j);
void txn_reroute(struct txn_job *j, enum txn_reason fact);
void txn_commit_unlocked(struct txn_job *j);

/* Lets the job use its extension, because it has met a conflict. */
void txn_extend(struct txn_job *j);

/* The steps of an attempt with locks, in order. The other routes omit txn_open. */
void txn_open(struct txn_job *j);
void txn_read(struct txn_job *j);
void txn_decide(struct txn_job *j);
void txn_unlock(struct txn_job *j);
void txn_delete_records(struct txn_job *j);

/* txn_sequenced.c. Returns the facts about the sequencer of the job's keys, and sets j->shard. */
uint32_t txn_sequencer_facts(struct txn_job *j);

/*
 * Sends the job's code or guarded commit, or asks for a hold and then reads the keys. Returns
 * false, having started nothing, if the program is too large.
 */
bool txn_send_program(struct txn_job *j, enum program_mode mode);

/* Ends the job's hold, which would delay its own lock requests, and calls txn_proceed. */
void txn_free_hold(struct txn_job *j);

/* Calls `decide`, and validates and copies its writes. */
enum status txn_evaluate(struct txn_job *j, bool *ret_writes);

/* txn_combine.c. Returns true if the job must wait. txn_combine_poll continues it later. */
bool txn_combine_waits(struct txn_job *j);
void txn_combine_poll(struct txn_client *c);
bool txn_combine_is_due(const struct txn_client *c);

/* Returns the number of transactions that the job runs. */
uint32_t txn_combine_count(const struct txn_job *j);

/* Returns true if `t` was a carrier, whose members now have its result. */
bool txn_combine_report(struct txn_job *j, struct txn *t);

/* Ends the claim of a job that has reported its result. */
void txn_combine_release(struct txn_job *j);

/* Fills in a request that ends the job's hold. Returns false if it has none. */
bool txn_free_request(struct txn_job *j, struct client_op *op);

/* Ends an attempt with this outcome. `committed` says that its locks must apply their writes. */
void txn_conclude(struct txn_job *j, enum status outcome, bool committed);

/* Ends an attempt that cannot commit, and starts another one if the cause may be temporary. */
void txn_abort(struct txn_job *j, enum status cause);

/* The `result` function for a request to abort the record. It sets j->committed. */
void txn_abort_result(struct txn_job *j, uint32_t index, const struct client_completion *done);

/* The resolver's last step, once the transaction has no write left to apply. */
void txn_release_reported(struct txn_job *j);

/* Builds j->record from the items' writes, and points those at the copied values. */
enum status txn_record_encode(struct txn_job *j);

/* Sets j->split and j->list_count from the main record. */
void txn_record_count(struct txn_job *j);

/* A phase addresses the records by index: the main one, those of values, and then the lists. */
static inline uint32_t txn_record_end(const struct txn_job *j)
{
	return 1u + j->split + j->list_count;
}

static inline enum lock_record txn_record_at(const struct txn_job *j, uint32_t index)
{
	return index <= j->split ? index : LOCK_RECORD_LISTS + (index - j->split - 1);
}

/* Returns the contents of a record. *ret_earlier is the size of those that are stored before it. */
struct txn_buffer txn_record_contents(const struct txn_job *j, uint32_t index,
				      uint32_t *ret_earlier);

/* Converts between an item and the TXN_RECORD_ITEM_BYTES that describe its write. */
void txn_record_put_item(const struct txn_item *item, uint8_t *out);
struct txn_item txn_record_get_item(const uint8_t *in);

/* Returns the error for a write that a node would refuse, or STATUS_OK. */
enum status txn_record_check(const struct txn_item *item);

/* txn_lists.c. Builds j->lists from the items' writes. Returns false without memory. */
bool txn_lists_encode(struct txn_job *j);

/* Builds the items from j->lists and the values. Returns like txn_record_decode. */
enum status txn_lists_decode(struct txn_job *j);

/* Returns one of the lists that txn_lists_encode has built. */
struct txn_buffer txn_lists_get(const struct txn_job *j, uint32_t index);

/*
 * Reads the records of the committed transaction j->id, and builds the items from them. A job that
 * reads past a lock needs only one item, so it gets STATUS_TOO_LARGE if there are lists.
 */
void txn_fetch_records(struct txn_job *j, txn_fetched *fetched);

/*
 * txn_consult.c. txn_consult_for_job starts a job that delivers the result of a snapshot's refused
 * GET, or returns false. txn_consult_for_core starts one for each GET that the core offers.
 * txn_consult_end reports the result of such a job, and txn_consult_free makes it end without one.
 */
bool txn_consult_for_job(struct txn_job *j, uint32_t index, const struct client_op *get);
void txn_consult_for_core(struct txn_client *c);
void txn_consult_end(struct txn_job *j);
void txn_consult_free(struct txn_job *j);

/* Returns whether such a job reads for another job, and not for the core. */
bool txn_consult_has_parent(const struct txn_job *j);

/* Return how such a job's requests treat an undecided key, and record that one has met it. */
enum client_undecided txn_consult_undecided(const struct txn_job *j);
void txn_consult_note_undecided(struct txn_job *j);

/* txn_read.c. Describes the GET of a snapshot's item that was last sent. */
void txn_read_describe(struct txn_job *j, uint32_t index, struct client_op *op);

/* Builds the items from j->record. Returns OK, BUSY without memory, or BAD_REQUEST if invalid. */
enum status txn_record_decode(struct txn_job *j);

/* Returns the size of the key and value of the request that applies the item's write. */
uint32_t txn_unlock_bytes(const struct txn_item *item);

#endif
