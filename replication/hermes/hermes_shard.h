/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hermes_shard.h: a shard with engine Hermes (hermes.h), as replica.c sees it. The functions are
 * what replica.h says of those named alike.
 */
#ifndef CAIRN_REPLICATION_HERMES_HERMES_SHARD_H
#define CAIRN_REPLICATION_HERMES_HERMES_SHARD_H

#include "replication/core/checkpoint.h"
#include "replication/core/replica_config.h"
#include "replication/core/replica_query.h"
#include "replication/core/value_meta.h"

struct replica;

uint64_t hermes_shard_size(const struct replica_config *config);
struct replica *hermes_shard_init(void *mem, const struct replica_config *config);

enum step_next hermes_shard_step(struct replica *r, const struct event *ev, struct actions *a);
uint64_t hermes_shard_deadline_ns(const struct replica *r);
bool hermes_shard_can_hold(const struct replica *r);

/* _status: the fields that are not alike with both engines. */
void hermes_shard_status(const struct replica *r, struct replica_status *s);
uint8_t hermes_shard_stuck(struct replica *r, uint64_t older_ns);
uint32_t hermes_shard_ops(const struct replica *r);
bool hermes_shard_next_rmw(const struct replica *r, uint32_t *cursor, struct wire_message *ret);
void hermes_shard_check(const struct replica *r);

/*
 * Bulk copy. _proven: false: this node has not heard yet whether what e holds, from before it was
 * left out, still stands: it counts as absent. _settled: this shadow holds nothing that is to go.
 */
uint32_t hermes_shard_walk(const struct wire_message *fetch);
uint32_t hermes_shard_filter_end(const struct wire_message *fetch);
bool hermes_shard_skips(const struct replica *r, const struct entry *e);
bool hermes_shard_proven(const struct replica *r, const struct entry *e);
bool hermes_shard_joined(const struct replica *r);
bool hermes_shard_settled(const struct replica *r);
void hermes_shard_retire(struct replica *r);
/* hermes_shard_defers: this COPY would grow the data while space is short. e may be NULL. */
bool hermes_shard_defers(const struct replica *r, const struct entry *e,
			 const struct wire_message *m);

/* Bodies. */
struct session;
enum judgement hermes_shard_judge(struct replica *r, struct session *s,
				  const struct wire_message *m);
bool hermes_shard_visit_bodies(const struct replica *r, body_visitor *visit, void *context);

/* Tombstones (tombstone.c). _collect: what follows for the client whose update it was. */
bool hermes_shard_can_collect(const struct replica *r, const struct entry *e);
bool hermes_shard_unsure(const struct replica *r, const struct entry *e);
bool hermes_shard_pins_tombstones(const struct replica *r);
void hermes_shard_collect(struct replica *r, const struct entry *e);

struct recover_result hermes_shard_recover(struct replica *r, const struct recovered *in);
struct request_id hermes_shard_request_id(const struct replica *r, const struct entry *e);
bool hermes_shard_restate(const struct replica *r, uint64_t *cursor, struct checkpoint_part *ret);
bool hermes_shard_copies_clients(const struct replica *r);
void hermes_shard_copy_later(struct replica *r, uint64_t until_ns);

#endif
