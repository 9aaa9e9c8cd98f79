/* SPDX-License-Identifier: Apache-2.0 */
/* What the rest of the engine needs to know about the sequence record (sequence_steps.c). */
#ifndef CAIRN_REPLICATION_HERMES_SEQUENCE_H
#define CAIRN_REPLICATION_HERMES_SEQUENCE_H

#include "replication/core/replica_common.h"

struct op;

struct sequence {
	uint64_t missing; /* the tag of a recovered part whose record this node lacks, or 0 */
	bool is_orphaned; /* no member has that record */

	/* The rest is used in shard 0 only. */
	struct op_ts applied; /* the latest record whose parts are durable on this node */
	struct op_ts invited; /* the latest record whose coordinator has asked for an ACK */
	uint64_t admitted;    /* see replica_sequence_admitted */
	uint8_t deferred;     /* bitmap of the nodes that await an ACK of the record */
	uint32_t view_count;  /* when they asked for it */
	uint64_t ack_id[NODES_MAX];
};

enum step_next sequence_on(struct replica *r, const struct event *ev, struct actions *a);

/* Returns whether the update is a part that this cluster has logged with its record's version. */
bool sequence_is_part(const struct replica *r, const struct wire_message *m);

/* Returns whether `e` is a record that this node may neither acknowledge nor commit yet. */
bool sequence_is_unapplied(const struct replica *r, const struct entry *e);

/* Acknowledges the record to that node once it is applied. */
void sequence_defer_ack(struct replica *r, uint8_t to, uint64_t id);

/* Returns why this member refuses a WIRE_TXN, or STATUS_OK. *ret_hint goes into the response. */
enum status sequence_refusal(const struct replica *r, struct op_ts *ret_hint);

/* Leaves the operation of a WIRE_TXN to the sequencer. `e` is the entry of the record. */
void sequence_admit(struct replica *r, struct entry *e, struct op *op);

#endif
