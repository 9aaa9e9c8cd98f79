/* SPDX-License-Identifier: Apache-2.0 */
/*
 * service_rig.h: whole nodes with the view service, one or two workers each on simulated disks,
 * under one virtual clock, and a client that asks them.
 */
#ifndef CAIRN_TESTS_UNIT_DATAPLANE_SERVICE_RIG_H
#define CAIRN_TESTS_UNIT_DATAPLANE_SERVICE_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/tx/confirm.h"
#include "dataplane/worker.h"
#include "replication/core/slot.h"
#include "replication/raft_shard/raft_shard.h"
#include "tests/sim/sim_disk.h"

#define NODES	   5u
#define WORKERS	   2u
#define SHARDS	   2u
#define DISK_BYTES (8u << 20)
#define CLUSTER	   0xc2u
#define PORT	   4420u
#define TURN_NS	   50000u
#define FRAMES_MAX 1024u
#define MS	   1000000ull
#define NO_ANSWER  0xffu

struct netdev {
	struct netdev_link link;
	struct netdev_buf queue[FRAMES_MAX];
	uint32_t head, tail;
	struct netdev_counters counters;
};

struct node {
	struct netdev net[WORKERS];
	struct blockdev *disk[WORKERS];
	struct superblock sb[WORKERS];
	struct worker_config config;
	struct worker_stats stats[WORKERS];
	struct worker *worker[WORKERS];
	void *mem[WORKERS];
	struct view_board board;
	struct control_region control;
	uint8_t cut; /* bitmap: nodes no frames come from */
	bool frozen[WORKERS];
	bool is_paused; /* like a virtual machine: it does not run, and its clock stands still */
	uint64_t paused_ns;	      /* in total */
	struct confirm_board confirm; /* for config.confirm */
	uint64_t peer_bytes;	      /* received from other nodes, including frame headers */
	bool forgot;		  /* its last life ended because it had an older copy of its disk */
	uint32_t restarts, disks; /* it has had before this one */
};

struct rig {
	struct node node[NODES];
	uint8_t count, workers, engine;
	bool shared; /* a node's port has one queue, of worker 0, which passes frames on */
	uint64_t now_ns;
	uint64_t ahead_ns; /* what the clock shows beyond now_ns: a thread that was stopped */
	uint64_t cluster;  /* its id */
	struct membership_state first;
	uint64_t session[NODES][SHARDS];
	bool restores;	/* its client restores a backup */
	uint8_t status; /* of the last answer, and its session when it was OPENED */
	uint64_t number;
	uint64_t asked; /* the last request: answers to others do not count */
	char value[64];
	uint8_t loses; /* frames between nodes that hold this enum wire_type are lost; 0: none */
	uint8_t keeps; /* node + 1: frames to it are kept, 0: none */
	uint32_t kept_count;
	struct netdev_buf kept[2048];
	/* If set, it decides which frames between nodes are lost. */
	bool (*drops)(uint8_t to, const struct netdev_buf *buf);
	/* If set, it gets all frames to nodes, and passes them on with arrive(). */
	void (*carries)(uint8_t to, uint8_t from, const struct netdev_buf *buf);
	void (*on_turn)(void); /* if set, it runs whenever the clock has advanced */
	uint32_t disk_bytes;   /* for make_node */
	/* If set, it gets the datagrams to the client. */
	void (*to_client)(uint8_t from, const uint8_t *payload, uint32_t bytes);
};

extern struct rig rig;

/* to_node: a frame reaches a node: UDP by its port; ARP comes to one worker, the last. */
void to_node(uint8_t n, uint8_t from, const struct netdev_buf *buf);
void arrive(uint8_t n, const struct netdev_buf *buf);
/* Sends a client's datagram, which starts FRAME_HEADERS_BYTES into `frame`. */
void from_client(uint8_t n, uint16_t shard, uint8_t *frame, uint32_t bytes);
struct worker_config config_of(uint8_t n);
/* make_node: formats its disks; start: its process begins, in an incarnation above `above`. */
void make_node(uint8_t n, uint8_t flags);
/* make_rig: founding nodes, of which those in `witnesses` hold no data; then one that joins. */
void make_rig_of(uint8_t engine, uint8_t founders, uint8_t witnesses, uint8_t workers, bool joiner);
#define make_rig(...) make_rig_of(ENGINE_HERMES, __VA_ARGS__)
/* Returns the status with which the node responds to an OPEN from a client of that release. */
uint8_t open_as(uint8_t n, uint8_t release);
/* Makes the nodes report no capacity, so that the data can outgrow a node. Call before start. */
void withhold_quota(void);
void start(uint8_t n, uint32_t above);
void stop(uint8_t n);
void end_rig(void);
/* turn: time passes; as the program does, a node that asks for it is started again. */
void turn(uint64_t ns);
uint64_t node_clock_ns(uint8_t n);
const struct membership *service(uint8_t n);
uint8_t leader(void);
/*
 * settled: those who are up have, at every worker, a view of exactly these members, and leases.
 * await: until then; returns how long it took.
 */
bool settled(uint8_t members);
uint64_t await(uint8_t members);
/* ask: a client asks that node, and goes on. */
void ask(uint8_t n, enum wire_type type, const char *key, const char *value);
/* call: a client asks that node: the status, or NO_ANSWER within 10 ms. */
uint8_t call(uint8_t n, enum wire_type type, const char *key, const char *value);
/* Like call, for any request. The rig assigns its ID. */
uint8_t call_with(uint8_t n, struct wire_message m);
/* fill: writes keys of both shards at that node. expect_all: it has them. */
void fill(uint8_t n, const char *value);
void expect_all(uint8_t n, const char *value);
void start_all(uint8_t founders);

#endif
