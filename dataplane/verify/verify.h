/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replica verification (docs/design/verification.md). In a pass over a shard, one node, the
 * driver, compares every key that any replica holds. A worker drives one pass at a time, responds
 * to the passes of other nodes, and shares the latest result of each shard with its peers.
 */
#ifndef CAIRN_DATAPLANE_VERIFY_VERIFY_H
#define CAIRN_DATAPLANE_VERIFY_VERIFY_H

#include "dataplane/shards/shards.h"
#include "dataplane/verify/judge.h"

#define VERIFY_BATCH_MAX    38u	 /* keys in one message */
#define VERIFY_NARROW_STEPS 128u /* added between batches on a narrow link */

/* A list of keys as messages carry it: for each key, a u16 length and the bytes. */
struct verify_keys {
	uint16_t count, bytes;
	uint8_t data[VALUE_BYTES_MAX];
};

/*
 *   IDLE --> PROBE --> LIST <--> COMPARE       Every phase can end the pass.
 */
enum verify_phase {
	VERIFY_IDLE,
	VERIFY_PROBE,	/* finds the replicas that can take part */
	VERIFY_LIST,	/* fetches the next keys of one replica */
	VERIFY_COMPARE, /* samples those keys on all replicas, in rounds, until each is decided */
};

/* How far a pass has listed the keys of the replicas. All zero for a pass that has not begun. */
struct verify_position {
	uint8_t listed, source; /* as in struct verify_pass */
	uint32_t cursor;
};

struct verify_pass {
	enum verify_phase phase;
	uint16_t shard;
	bool requested;	 /* part of an operator's run, and therefore not paced */
	bool resumed;	 /* it continues an interrupted pass, so it cannot become complete */
	uint64_t number; /* orders the passes of all drivers; 0 during the probe */
	uint32_t incarnation[NODES_MAX];
	uint8_t listed;	 /* bitmap of the nodes whose keys have all been listed */
	uint8_t source;	 /* the node whose keys are being listed */
	uint32_t cursor; /* in the source's store */

	/* The request in flight. */
	uint64_t id, sent_ns;
	uint32_t epoch;
	uint8_t waiting; /* bitmap of the nodes that have not responded; 0: no request */
	uint64_t hashed; /* bytes that this node hashed for it */

	/* The undecided keys of the current batch. */
	struct verify_keys keys;
	struct judge_key key[VERIFY_BATCH_MAX];
	struct judge_round round;
	uint32_t rounds;
	uint32_t follow_id, follow_rounds; /* of the first key; ID 0: it is not followed */
	uint64_t decided_ns;

	uint64_t compared, differing, undecided;
	uint32_t timeouts;
	uint8_t suspects;
};

/* The result of a shard's latest pass. Nodes adopt the result with the highest stamp. */
struct verify_result {
	uint64_t stamp;
	uint64_t differing;
	uint8_t suspects;
};

struct verify_shard {
	struct verify_result result;
	uint8_t conflicts;    /* replica_status.suspects that no pass of this node has covered */
	uint64_t number;      /* highest pass number seen */
	uint64_t active_ns;   /* when any node last worked on a pass */
	uint64_t busy_ns;     /* until then, another node's pass is presumed to be running */
	uint64_t verified_ns; /* when the last complete pass became known, on the telemetry clock */
	struct verify_position interrupted; /* where this node's next background pass resumes */
};

struct verify {
	struct base *base;
	struct tx *tx;
	struct shards *shards;
	uint64_t due_ns;    /* when verify_step must run; UINT64_MAX without a pass */
	uint64_t status_ns; /* when to send the results to the peers again; 0 before the start */
	uint64_t ids;	    /* the last ID of a request */
	uint64_t passes, compared; /* as in verify_status */
	struct verify_shard shard[SHARDS_MAX];

	/* The operator's run. */
	uint32_t run;	       /* its number in verify_slot.requested */
	uint16_t run_index;    /* in base.own, of the shard whose turn it is */
	uint32_t run_attempts; /* interrupted passes over that shard */
	uint32_t run_listed;   /* differences listed before that shard */
	uint64_t run_keys;     /* compared before that shard */

	struct verify_pass pass;
};

/* As for every component, *v must be zeroed first. */
void verify_init(struct verify *v, struct shards *shards);

/* Starts passes, exchanges results and publishes them. Call at housekeeping. */
void verify_housekeep(struct verify *v);

/* Sends or repeats one request. Call when due_ns has come. */
void verify_step(struct verify *v);

/* Handles a WIRE_VERIFY message from a validated source. */
void verify_receive(struct verify *v, const struct wire_header *h, const struct wire_message *m);

#endif
