/* SPDX-License-Identifier: Apache-2.0 */
/* A workload on three nodes (service_rig.h), and the means to damage and salvage their logs. */
#ifndef CAIRN_TESTS_UNIT_MGMT_SALVAGE_RIG_H
#define CAIRN_TESTS_UNIT_MGMT_SALVAGE_RIG_H

#include "mgmt/cairnutil/salvage/salvage_priv.h"
#include "replication/core/wire/raft_wire.h"
#include "tests/unit/dataplane/service_rig.h"

#define REPLICAS   3u
#define KEYS	   60u
#define COUNTERS   10u /* the first keys */
#define TEXT_BYTES 24u
#define LOG_BYTES  (LOG_OFFSET + 12 * (256u << 10))
#define TRIALS	   24u

/* A copy of a log, in a file. */
struct image {
	int fd;
	char path[32];
	uint32_t count;
	uint64_t record[8192]; /* offsets of the live records */
};

extern struct image images[REPLICAS][WORKERS];
extern char expected[KEYS][TEXT_BYTES]; /* "" if the key is absent */
extern uint32_t
	reported_keys[2]; /* by `recover`: keys that are damaged, and keys that were rolled back */

uint32_t rnd(uint32_t below);

const char *key_name(uint32_t k);

uint8_t request(uint8_t node, enum wire_type type, uint32_t k, const char *value);

/* Low key numbers are hot. The cold keys survive only through compaction. */
void run_workload(uint32_t operations);

void start_cluster(uint8_t engine, uint64_t seed);

/*
 * Node 1 is isolated, logs writes that never commit, and misses others. It catches up unless it is
 * to be `stale`.
 */
void make_history(uint8_t engine, uint64_t seed, bool stale);

void restore_images(void);

void index_images(void);

void flip(const struct image *image, uint64_t offset);

void damage(const struct image *image);

const char *salvaged(const struct salvage *s, uint32_t k, enum salvage_verdict *ret_verdict);

struct salvage *merge_unchecked(uint32_t nodes);

/* Merges the logs of the nodes in the bitmap. If `exact`, every key must be right. */
struct salvage *merge(uint32_t nodes, bool exact);

/* Runs an unsafe recovery of node 0, on the salvaged logs unless `s` is NULL, and starts it. */
void recover(const struct salvage *s);

/* Node 0 starts on the salvaged logs, serves every key and issues only new versions. */
void serve(const struct salvage *s);

/* Appends the records to a stopped node's log as one batch, and then a later batch. */
void append_batch(uint8_t node, const struct record *records, uint32_t count);

struct record update_of(const char *key, uint64_t version);

/* Appends a PUT of "key0" after `entry`, whose index advances. append_put uses node 0. */
void append_put_to(uint8_t node, struct raft_record *entry, uint64_t client, uint8_t flags,
		   const char *value);
void append_put(struct raft_record *entry, uint64_t client, uint8_t flags, const char *value);

/* Creates the files for `images`. Call it before the first test. */
void create_images(void);

#endif
