/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-sequencer-model runs three whole nodes and a client, all production code, one event at a
 * time. In the default schedule, events run in the order of their creation, and time passes only
 * when none is left. The search runs every schedule that departs from it by the deviations that a
 * configuration permits (docs/development/testing.md).
 *
 * Each schedule starts from one snapshot of an idle cluster, so each configuration needs a process
 * of its own.
 */
#ifndef CAIRN_TESTS_MODEL_SEQUENCER_MODEL_H
#define CAIRN_TESTS_MODEL_SEQUENCER_MODEL_H

#include "dataplane/client/include/cairn.h"
#include "dataplane/worker.h"

#define NODES	   3u
#define CLIENT	   NODES /* in place of a node ID */
#define WORKERS	   2u	 /* of each node; worker w has shard w */
#define CLUSTER_ID 0xc2u
#define MS	   1000000ull

/* ---- configs.c ------------------------------------------------------------------------------- */

/* Key k belongs to shard k % WORKERS. Values are positive numbers, and 0 stands for no value. */
enum key { A, B, C, D, E, KEYS };

#define STATEMENTS_MAX 3u
#define DEVIATIONS_MAX 4u

struct statement {
	enum cairn_txn_kind kind; /* 0 ends the list */
	enum key key;
	int64_t number; /* the value of a PUT, or the increment */
};

enum route {
	AS_SINGLE = 1, /* a single-key request */
	AS_CODE,
	AS_GUARDED, /* or as a snapshot read if it has no writes */
	AS_LOCKS,
};

struct operation {
	enum route route; /* 0 ends the list */
	struct statement thens[STATEMENTS_MAX], elses[STATEMENTS_MAX];
	uint8_t node;	/* which the client tries first */
	bool overlaps;	/* it starts with the previous operation, instead of after it */
	bool has_guard; /* `elses` runs if the key `absent` exists */
	enum key absent;
};

/* Each deviation applies to the next event, or to the link, worker or node of that event. */
enum deviation {
	START,	      /* the next operation starts early */
	REORDER,      /* the event follows all others that need no timer */
	DELAY,	      /* it takes until after a retransmission */
	DELAY_LONG,   /* it takes until after a view change or an election */
	LOSE,	      /* the frame is lost */
	CUT,	      /* its link loses all frames until after a retransmission */
	CUT_LONG,     /* likewise, until after a view change or an election */
	STALL,	      /* the worker stops until after a retransmission */
	STALL_LONG,   /* likewise, until after a view change or an election */
	RESTART,      /* the node crashes, loses its writes in flight, and restarts promptly */
	RESTART_KEPT, /* likewise, but the disk keeps the write that is about to complete */
	CRASH,	      /* like RESTART, but the node returns after a view change or an election */
	POWER,	      /* all nodes crash and restart */
	POWER_CACHED, /* likewise, and the last node to flush loses the last write of its log 0 */
	DEVIATION_COUNT
};

/* Permits one deviation. A deviation uses the first allowance that fits it. */
struct allowance {
	uint16_t kinds; /* bitmap of enum deviation; 0 ends the list */
	uint8_t nodes;	/* bitmap of the nodes of the event, or 0 for any */
};

struct config {
	const char *name, *what;
	const struct operation *operations;
	struct allowance allowances[DEVIATIONS_MAX];
	bool is_raft;
	bool has_long_keys; /* a program, record or group of three keys exceeds one frame */
	bool is_long;	    /* only --long runs it */
};

extern const struct config configs[];
extern const uint32_t config_count;

/* ---- search.c -------------------------------------------------------------------------------- */

extern const struct config *config;

/* The search repeats a schedule that has failed, and only then prints its trace. */
extern bool search_is_tracing;
__attribute__((format(printf, 1, 2))) void search_note(const char *format, ...);

/* Ends the search. */
__attribute__((format(printf, 1, 2))) _Noreturn void search_violation(const char *format, ...);

/* ---- events.c -------------------------------------------------------------------------------- */

extern uint64_t now_ns;

void events_create(void);

/* Frames come from a pool, so that the snapshot includes those that a worker holds. */
uint8_t *events_allocate_frame(void);
void events_free_frame(uint8_t *frame); /* ignores NULL */

/* Each of these creates an event. The schedule copies the frame. */
void events_frame(uint8_t from, uint8_t to, const uint8_t *frame, uint32_t bytes);
void events_flush(uint8_t node, uint8_t worker);

/* Selects the next event, and returns false if time must pass first. */
bool events_select(void);

/* Returns the bitmap of the deviations that apply to the selected event, and its node. */
uint16_t events_deviations(uint8_t *ret_node);

/* Each of these ends the selection. */
void events_run(void);
void events_deviate(enum deviation deviation);

/* Advances the time to the next timer, or to the end of a deviation. */
void events_wait(void);

/* Returns whether all deviations have ended. */
bool events_is_healthy(void);

/* Returns whether some node has restarted, or a deviation has outlasted failure detection. */
bool events_had_failure(void);

/* ---- cluster.c ------------------------------------------------------------------------------- */

/* Formats the disks and starts all nodes. */
void cluster_create(void);
void cluster_start(uint8_t node);
void cluster_stop(uint8_t node);

/* These return NULL while the node is down, and the disk at all times. */
struct worker *cluster_worker(uint8_t node, uint8_t worker);
struct blockdev *cluster_disk(uint8_t node, uint8_t worker);

/* Polls a worker, which receives the frame unless it is NULL. Returns as worker_poll does. */
uint32_t cluster_poll(uint8_t node, uint8_t worker, uint8_t *frame, uint32_t bytes);

/* Returns whether every shard of every node is a member of a view of all nodes. */
bool cluster_is_complete(void);

struct frame_addr cluster_address(uint8_t node, uint16_t shard);

/* Returns the worker that receives a frame. */
uint8_t cluster_worker_of(const uint8_t *frame);

/* ---- snapshot.c ------------------------------------------------------------------------------ */

/* Each adds memory to the snapshot before it is taken. The first returns zeroed, aligned blocks. */
void *snapshot_allocate(size_t bytes);
void snapshot_include(void *address, size_t bytes);

void snapshot_take(void);
void snapshot_restore(void);

/* ---- disk.c ---------------------------------------------------------------------------------- */

#define DISK_BYTES (4u << 20)

/* Its writes complete in order. Each asks for a flush event, unless the caller waits for it. */
struct blockdev *disk_create(uint8_t node, uint8_t worker);

/* Completes the oldest write in flight. */
void disk_flush(struct blockdev *dev);

/* Discards the writes in flight. */
void disk_crash(struct blockdev *dev);

/* Reverts the last completed write if it went to the log, as a volatile write cache may. */
void disk_revert(struct blockdev *dev);

/* ---- workload.c ------------------------------------------------------------------------------ */

void workload_create(void);

/* The coordinator lives on the heap, outside the snapshot, so each schedule has its own. */
void workload_connect(void);
void workload_disconnect(void);

/* Replaces the finished list of operations. Those that are `pinned` use only their own node. */
void workload_run(const struct operation *operations, bool pinned);

/* Returns whether an operation is waiting for its turn, and starts the first such operation. */
bool workload_has_waiting(void);
void workload_start_next(void);

bool workload_is_done(void);

/* Lets the client work. It receives the frame unless that is NULL. */
void workload_poll(uint8_t from, uint8_t *frame, uint32_t bytes);
uint64_t workload_deadline_ns(void);

/* Returns a worker's entry for a key of its shard, or NULL. */
const struct entry *workload_entry(struct worker *w, enum key key);

/* Returns the number in an entry, which may be NULL. */
int64_t workload_number(const struct entry *e);

/* ---- history.c ------------------------------------------------------------------------------- */

enum fate { FATE_UNKNOWN, FATE_DONE, FATE_REFUSED };

struct outcome {
	enum fate fate;
	bool succeeded;			 /* `thens` ran */
	int64_t results[STATEMENTS_MAX]; /* of each GET and INCR */
};

void history_create(void);

/* Records the start of an operation, which must outlive the history. Returns its handle. */
uint32_t history_begin(const struct operation *operation);
void history_end(uint32_t handle, const struct outcome *outcome);

/* Call it whenever a worker has run or stopped. It records every value that a read could return. */
void history_observe(uint8_t node, uint8_t worker);

/* Reports a violation unless the history, from an empty store on, is strictly serializable. */
void history_check(void);

#endif
