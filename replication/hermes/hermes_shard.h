/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hermes_shard.h: a shard with engine Hermes (hermes.h), as replica.c sees it. The functions are
 * what replica.h says of those named alike.
 */
#ifndef CAIRN_REPLICATION_HERMES_HERMES_SHARD_H
#define CAIRN_REPLICATION_HERMES_HERMES_SHARD_H

#include "replication/core/replica_config.h"
#include "replication/core/restate.h"
#include "replication/core/step.h"

struct replica;

uint64_t hermes_shard_size(const struct replica_config *config);
struct replica *hermes_shard_init(void *mem, const struct replica_config *config);

enum step_next hermes_shard_step(struct replica *r, const struct event *ev, struct actions *a);
uint64_t hermes_shard_deadline_ns(const struct replica *r);
bool hermes_shard_can_hold(const struct replica *r);

bool hermes_shard_retired(const struct replica *r);
uint8_t hermes_shard_stuck(struct replica *r, uint64_t older_ns);
uint32_t hermes_shard_ops(const struct replica *r);
void hermes_shard_check(const struct replica *r);

/* Bulk copy. _settled: this shadow holds nothing that is about to go. */
uint32_t hermes_shard_walk(const struct wire_message *fetch);
uint32_t hermes_shard_walk_from(const struct replica *r);
bool hermes_shard_proven(const struct replica *r, const struct entry *e);
bool hermes_shard_joined(const struct replica *r);
bool hermes_shard_settled(const struct replica *r);

/* Bodies. */
struct session;
bool hermes_shard_is_news(struct replica *r, struct session *s, uint64_t request);
bool hermes_shard_answers(struct replica *r, struct session *s, uint64_t request);
bool hermes_shard_defers(const struct replica *r, uint32_t prior);
bool hermes_shard_needs_body(const struct replica *r, struct op_ts name);

/* Tombstones (tombstone.c). _collect: what follows for the client whose update it was. */
bool hermes_shard_can_collect(const struct replica *r, const struct entry *e);
bool hermes_shard_unsure(const struct replica *r, const struct entry *e);
void hermes_shard_collect(struct replica *r, const struct entry *e);
bool hermes_shard_can_shrink(const struct entry *e);

uint32_t hermes_shard_recover(struct replica *r, const struct entry *e,
			      const struct wire_message *m, uint64_t hash, bool moved);
void hermes_shard_recover_note(struct replica *r, const struct request_id *request_id,
			       struct op_ts ts);
void hermes_shard_recover_reset(struct replica *r);
void hermes_shard_recover_rejoin(struct replica *r);

struct request_id hermes_shard_request_id(const struct replica *r, const struct entry *e);
bool hermes_shard_restate(const struct replica *r, uint64_t *cursor, struct restatement *ret);
bool hermes_shard_copies_clients(const struct replica *r);
void hermes_shard_copy_later(struct replica *r, uint64_t until_ns);
void hermes_shard_recover_begin(struct replica *r, enum log_kind kind);
bool hermes_shard_recover_state(struct replica *r, const uint8_t *data, uint32_t bytes,
				bool goes_on);
void hermes_shard_recover_stated(struct replica *r);

#endif
