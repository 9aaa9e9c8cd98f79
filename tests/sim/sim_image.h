/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_image.h: what a node would recover from its disk if it lost power now. The production
 * recovery code reads the disk into a scratch worker. Reading takes no virtual time and changes
 * neither the disk nor the running node.
 */
#ifndef CAIRN_TESTS_SIM_SIM_IMAGE_H
#define CAIRN_TESTS_SIM_SIM_IMAGE_H

#include "tests/sim/sim_acked.h"
#include "tests/sim/sim_raft.h"

/* The persistent state of one Raft group. All zero if the disk has none. */
struct sim_image_group {
	uint64_t base, last; /* the log holds the entries after base, up to last */
	uint64_t matched;    /* the entries up to this index are committed ones */
	uint64_t commit;     /* the disk shows that they are, up to this index */
	uint64_t last_write; /* the newest entry that may be a client's write */
	uint32_t term, last_term, last_write_term;
	uint8_t vote;
	bool lacks_snapshot;   /* the node has yet to receive the data up to base */
	struct raft_conf conf; /* the newest in the log */
};

struct sim_image_key {
	struct op_ts stored; /* version 0: the store has no entry */
	struct op_ts proven; /* the newest acknowledged write that a record holds or supersedes */
	struct op_ts held;   /* the same, counting tombstones that were garbage-collected */
	bool stranded;	     /* `proven` is a Raft entry that unsafe recovery may not execute */
};

struct sim_image {
	int error[SIM_QUEUES_MAX]; /* by log: 0, or the negative errno that recovery returned */
	bool readable;		   /* every log was recovered */
	bool forgot;		   /* a superblock records that the disk lost acknowledged state */
	bool in_doubt;		   /* the end of a log is unreadable */
	/* The newest cluster state in the log, which may not be committed yet. */
	uint64_t revision;
	uint8_t members, copies_min;
	uint64_t floor[SIM_GROUPS_MAX]; /* by shard: the newest garbage-collected tombstone */
	struct sim_image_group group[SIM_GROUPS_MAX];
	struct sim_image_key key[SIM_ACKED_KEYS];
};

struct sim_images;

/* Allocate the scratch memory, which serves any number of seeds. Aborts when out of memory. */
struct sim_images *sim_images_create(void);
void sim_images_destroy(struct sim_images *images);

/* Read all logs of a node. The result is valid until the same node is read again. */
const struct sim_image *sim_image_read(struct sim *s, uint8_t node);
void sim_image_read_all(struct sim *s);

/*
 * Like sim_image_read(), and check STORE-RECOVERY (sim_stores.h). The node must be running, or have
 * crashed just now.
 */
const struct sim_image *sim_image_audit(struct sim *s, uint8_t node);

/* Record the memory of a node that has crashed just now: the most that its disk could hold. */
void sim_image_save_memory(struct sim *s, uint8_t node);
const struct sim_image *sim_image_memory(const struct sim *s, uint8_t node);

/* Return the result of the node's last sim_image_read(). */
const struct sim_image *sim_image_of(const struct sim *s, uint8_t node);

/* Return a copy of that result which survives further reads, until the next call. */
const struct sim_image *sim_image_save(struct sim *s, uint8_t node);

#endif
