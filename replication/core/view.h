/* SPDX-License-Identifier: Apache-2.0 */
/*
 * view.h: who takes part, since when, in which incarnation. Whoever decides on views (the view
 * service; a script in tests) hands each node a sequence of them, epochs growing, some perhaps left
 * out, each node at its own time. An update needs the ACK of every node in the write set, members
 * and shadows; only members serve clients (docs/design/hermes.md, Views).
 *
 * The decider promises: a node leaves the write set, or stops being a member, only after its lease
 * has surely expired or its incarnation can surely not answer (M-LEASE-GAP); who left comes back in
 * a new incarnation only; a shadow becomes a
 * member only after it reported that it has joined in an epoch from which on it was never left out;
 * all nodes that ever see epoch e see the same view e.
 */
#ifndef CAIRN_REPLICATION_CORE_VIEW_H
#define CAIRN_REPLICATION_CORE_VIEW_H

#include "replication/core/release.h"
#include "replication/core/types.h"

/* Always set in membership_health.raft_voters by the Raft engine. */
#define RAFT_VOTERS_REPORTED 0x80u

struct view {
	uint32_t epoch;	 /* > 0 */
	uint8_t members; /* bitmap: coordinate, serve reads, acknowledge */
	uint8_t shadows; /* bitmap: acknowledge, copy what they lack */
	/* Raft engine: data nodes, except learners and nodes that leave or replace another. */
	uint8_t may_vote;
	uint8_t drained; /* subset of may_vote: former members outside the write set */
	/* Of members and shadows; of others the newest that was ever in a write set, 0: none. */
	uint32_t incarnation[NODES_MAX];
	/*
	 * since: the epoch from which on the node, in this incarnation, has been in every write
	 * set. A node that did not install a view at or after it has missed something, drops what
	 * it holds and copies; but see recovered.
	 */
	uint32_t since[NODES_MAX];
	/*
	 * recovered: bitmap, subset of members: begin with what their disks hold (restart of the
	 * whole cluster, 3.11; return of a standby). No write has committed without them.
	 * A node keeps its bit in later views until it is known to have reconciled.
	 */
	uint8_t recovered;
	uint8_t witnesses; /* bitmap: vote without data (raft engine); take no part in Hermes */
	uint8_t slow;	   /* raft engine: bitmap of members that should lead no shard now */
	uint8_t homes;	   /* bitmap of the nodes for data, including absent and drained ones */
	/* Fewer members than copies asked for: updates are refused, none completes (M-MIN-SIZE). */
	bool read_only;
	uint8_t copies_min; /* raft engine: that many copies; updates wait, or are refused */
	/* Of the node that installs it: nobody else ever had its number, on any other disk. */
	bool first_disk;
	bool closed; /* its data are still to be restored: for WIRE_KNOWS_CLOSED alone */
	uint8_t version; /* the cluster version, for release_supports */
	uint64_t versions_above; /* in all views the same: where the versions of all keys begin */
};

/* view_write_set: bitmap of the nodes every update needs. */
static inline uint8_t view_write_set(const struct view *v)
{
	return v->members | v->shadows;
}

/* view_same: whether both say the same; what lies between the fields may differ. */
static inline bool view_same(const struct view *a, const struct view *b)
{
	return a->epoch == b->epoch && a->members == b->members && a->shadows == b->shadows &&
	       memcmp(a->incarnation, b->incarnation, sizeof(a->incarnation)) == 0 &&
	       memcmp(a->since, b->since, sizeof(a->since)) == 0 && a->recovered == b->recovered &&
	       a->witnesses == b->witnesses && a->slow == b->slow && a->homes == b->homes &&
	       a->read_only == b->read_only && a->copies_min == b->copies_min &&
	       a->first_disk == b->first_disk && a->versions_above == b->versions_above &&
	       a->closed == b->closed && a->may_vote == b->may_vote && a->drained == b->drained &&
	       a->version == b->version;
}

#endif
