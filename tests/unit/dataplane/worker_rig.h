/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_rig.h: what the worker tests share: whole workers on simulated disks, their netdevs joined
 * by memory, under one virtual clock. One rig at a time.
 */
#ifndef CAIRN_TESTS_UNIT_DATAPLANE_WORKER_RIG_H
#define CAIRN_TESTS_UNIT_DATAPLANE_WORKER_RIG_H

#include "dataplane/worker.h"
#include "tests/sim/sim_disk.h"

#define RIG_NODES	3u
#define RIG_DISK_BYTES	(8u << 20)
#define RIG_CLUSTER	0xc1u
#define RIG_TURN_NS	20000u
#define RIG_FRAMES_MAX	512u
#define RIG_REPLIES_MAX 2048u

struct netdev {
	struct netdev_link link;
	bool down;	    /* its node is not there */
	uint32_t announced; /* times it asked who has its own address (gratuitous ARP) */
	struct netdev_buf queue[RIG_FRAMES_MAX];
	uint32_t head, tail;
	struct netdev_counters counters;
};

struct reply {
	enum wire_type type;
	uint8_t flags;
	uint64_t id;
	uint64_t session;
	struct op_ts ts;
	uint8_t status;
	uint16_t value_bytes;
	uint8_t value[PIECE_BYTES];
};

struct node {
	struct netdev net;
	struct blockdev *disk;
	struct superblock sb;
	struct worker_config config;
	struct worker_stats stats;
	struct worker *worker;
	void *mem;
	uint64_t lost_ns; /* how long its clock has stopped in rig_pause */
};

struct rig {
	struct node node[RIG_NODES + 1]; /* the last one: a clone */
	uint8_t count;
	uint64_t now_ns;
	uint64_t ahead_ns; /* what the clock shows beyond now_ns: a thread that was stopped */
	struct reply reply[RIG_REPLIES_MAX]; /* what the client heard */
	uint32_t replies, reply_frames;
	uint32_t reply_ip; /* where the last one went */
	/* NULL, or who takes the frames to the client instead of `reply`. */
	void (*to_client)(uint8_t from, const uint8_t *payload, uint32_t bytes);
	/* If set, sees every frame that a node sends and returns true to drop it. */
	bool (*drops)(const struct netdev_buf *buf);
	uint32_t loss_percent; /* of all frames */
	uint64_t random;
};

extern struct rig rig;
extern uint8_t rig_engine; /* enum engine; of rigs made from here on */
extern uint8_t rig_scratch[BLOCK_BYTES];
extern const struct frame_addr rig_client;

/* rig_make: nodes with new disks, not started. rig_end: all stop, and are freed. */
void rig_make(uint8_t nodes, uint16_t shards);
void rig_end(void);

/* rig_format: a new disk for this node. */
void rig_format(uint8_t n, uint16_t shards, uint64_t bytes);

/*
 * rig_start: the next life of a node, its log read. rig_read: the same, for a log that may be
 * refused: 0 or -errno. rig_stop: killed, with what was under way.
 */
void rig_start(uint8_t n);
int rig_read(uint8_t n);
void rig_stop(uint8_t n);

/* rig_install: who runs is given a view, and its members a lease without end. */
void rig_install(const struct view *view);
/* rig_serve: the same with the first view, which all nodes are members of. */
void rig_serve(void);

/* rig_turn: all that run go round, for so long. */
void rig_turn(uint64_t ns);

/* Runs the other nodes for `ns`, while this one and its clock stop. It loses all frames.
 * Only one node of a rig may be paused. */
void rig_pause(uint8_t n, uint64_t ns);

/* rig_addr: where a node hears a shard. rig_deliver: a copy of the frame arrives there. */
struct frame_addr rig_addr(uint8_t n, uint16_t shard);
void rig_deliver(struct netdev *to, const struct netdev_buf *buf);

/*
 * Call before a failed assertion ends a poll. That worker never frees the frames that it holds, so
 * the leak checker ignores frames from here until rig_end.
 */
void rig_expect_stop(void);

#endif
