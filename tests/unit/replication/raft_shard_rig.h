/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_shard_rig.h: replicas of the raft engine in memory: a few keys, a log each that a crash cuts
 * back to what was durable, a network that can lose, delay, double and cut. Clients that count with
 * INCR and repeat what was not answered, at other nodes too, so that sums tell whether every update
 * took effect once, and reads whether they are current.
 */
#ifndef CAIRN_TESTS_UNIT_REPLICATION_RAFT_SHARD_RIG_H
#define CAIRN_TESTS_UNIT_REPLICATION_RAFT_SHARD_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/wire/raft_wire.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"

#define RIG_KEYS	40u
#define RIG_COUNTERS	20u  /* the first keys: INCR alone; the others: PUT, DEL, CAS */
#define RIG_CLIENTS	24u  /* a busy cluster */
#define RIG_CLIENTS_MAX 200u /* more under way than a log in memory likes */
#define RIG_MS		1000000ull
#define RIG_CLUSTER	77u

struct rig_record {
	enum action_kind kind; /* PERSIST, FORGET, RESET, RAFT_PERSIST */
	struct raft_record raft;
	uint8_t key, flags;
	uint16_t bytes;
	uint64_t version;
	uint8_t *data;
};

struct rig_node {
	void *mem;
	struct replica *r; /* NULL: down */
	bool present[RIG_KEYS];
	struct entry e[RIG_KEYS];
	uint8_t blob[RIG_KEYS][KEY_BYTES_MAX + 64];
	struct rig_record *log;
	uint32_t log_count, log_durable; /* records */
	uint32_t log_start;		 /* of this life: sequence 1 is log[log_start] */
	uint32_t incarnation, founders;
	uint64_t durable_at_ns; /* the next write ends */
	uint32_t writing;	/* records it makes durable */
	uint64_t session[RIG_CLIENTS_MAX + 1];
	uint64_t opening_ns[RIG_CLIENTS_MAX + 1];
	uint64_t sure_ns[RIG_CLIENTS_MAX + 1]; /* wire_sure_from_ns */
	uint32_t forgotten;
	uint32_t keys_max;	      /* capacity of its store; 0: unlimited */
	uint64_t paused_ns, stale_ns; /* stopped until; and what it takes the time for then */
};

/* A client, number i + 1: one request at a time. */
struct rig_client {
	uint64_t id;	     /* of the request under way, or the last one */
	enum wire_type type; /* 0: idle */
	uint8_t key, node, home;
	bool moved; /* the request was sent to more than its home */
	uint64_t sent_ns, begun_ns, prior;
	uint64_t first_used[NODES_MAX]; /* id when the session there was opened */
	int64_t floor_ok;		/* GET: increments acknowledged before it was asked */
	uint64_t done, unknown, refused, evicted;
};

struct rig_world {
	uint8_t nodes;
	uint64_t now, random;
	struct rig_node node[NODES_MAX];
	struct rig_client client[RIG_CLIENTS_MAX];
	uint32_t clients;
	uint8_t cut[NODES_MAX]; /* by sender: bitmap of nodes it does not reach */
	uint32_t loss_permille, delay_max_us, disk_us;
	uint32_t carries; /* bytes of the largest message that gets through; 0: any does */
	bool in_order;	  /* links keep the order, as real ones do, and take delay_max_us */
	int64_t ok[RIG_KEYS], maybe[RIG_KEYS]; /* INCR by key */
	int64_t seen[RIG_KEYS];		       /* highest number any answer has told */
	uint64_t reads, last_progress;
	uint32_t hand;		    /* client whose requests are made by hand */
	struct wire_message result; /* of the last reply to one of them */
	uint8_t result_value[VALUE_BYTES_MAX];
	uint32_t results;
	uint32_t prior;	  /* of requests made by hand */
	uint64_t old_ns;  /* likewise: first sent then, before this session was open; 0: now */
	bool by_hand;	  /* no client does anything by itself */
	uint64_t hand_id; /* the first of those requests: what is older the client made itself */
	bool greedy;	  /* tombstones are collected as soon as can be */
	uint32_t room;	  /* for new keys in each store; 0: it never runs out */
	bool has_conflict; /* the test has planted one, which replica_check would reject */
	bool quiet;	  /* clients begin nothing new */
	bool old_logs; /* starts read logs as those of format 3, which do not say what entries did
			*/
	uint8_t asked; /* bitmap: nodes that clients use */
	struct view view; /* each node gets it when it starts; epoch 0: none */
};

extern struct rig_world rig;
extern void (*rig_adjust)(struct replica_config *config);

/* rig_begin: founders 0: all nodes are, in one view that stays; else they wait for rig_view. */
void rig_begin(uint8_t nodes, uint64_t seed, uint8_t founders);
void rig_end(void);
void rig_start(uint8_t n, uint8_t founders);
void rig_crash(uint8_t n);
void rig_wipe(uint8_t n);
/* rig_record: one more record in the log of a node that is down. */
void rig_record(uint8_t n, const struct raft_record *raft);
/* Appends the RESET record of release 0.1.0 to the log of a node that is down. */
void rig_erase(uint8_t n);
void rig_pause(uint8_t n, uint64_t ms);
/* rig_run: so much time passes. rig_until: until cond, or the test fails after ms. */
void rig_run(uint64_t ms);
bool rig_all_applied(void);
int rig_leader(void);
void rig_settle(uint64_t ms);
void rig_cut(uint8_t a, uint8_t b, bool on);
void rig_heal(void);
void rig_view(const struct view *v);
uint64_t rig_rand(uint64_t below);
uint32_t rig_keys(uint8_t n); /* including tombstones */
int64_t rig_value(uint8_t n, uint8_t key);
/* rig_check_same: all nodes hold the same, sessions included. */
void rig_check_same(void);
void rig_check_counts(void);
/* rig_finish: faults end, all nodes start, clients finish; then both checks. */
void rig_finish(void);
/* One request by hand, of client gr.hand, to a node. */
void rig_request(uint8_t n, enum wire_type type, uint8_t key, uint64_t id, const char *value,
		 struct op_ts expected);

#endif
