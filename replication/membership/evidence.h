/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Evidence that the cluster has resumed without acknowledged writes (docs/design/membership.md).
 *
 * Each member logs how long its peers' logs are (struct evidence_positions). When nodes resume from
 * their disks without another node, the cluster state records how long their logs were (struct
 * membership_resumption). That node compares the two before it takes part again. A Raft follower
 * can also find that its committed entries contradict its leader (raft/divergence.c).
 *
 * A node with evidence does not get past its identity check, so it writes nothing to its logs and
 * serves nothing. Its probes raise the alarm on its peers. Once the loss is final, its superblock
 * records the evidence, and only an operator can let the node rejoin.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_EVIDENCE_H
#define CAIRN_REPLICATION_MEMBERSHIP_EVIDENCE_H

#include "replication/membership/membership.h"

/* A mark that has changed is logged within this many heartbeats, even if nothing else is. */
#define EVIDENCE_TRAIL_BEATS 4u

/*
 * What a member knew in its last writable view. It is a RAFT_RECORD_USER of the view service:
 *   0  u32 committed   4  u8 holders   5  u8 unsafe   6  2 zero bytes
 *   8  for each node: u64 mark, u32 incarnation
 * With Hermes, `committed` is the view service's applied index at the node's first such view.
 */
struct evidence_positions {
	uint64_t mark[NODES_MAX];	 /* the node's logs were at least this long; 0: unknown */
	uint32_t incarnation[NODES_MAX]; /* as in the view */
	uint32_t committed;		 /* Raft engine: membership_health.committed */
	uint8_t holders;		 /* the write set; 0: nothing is known */
	uint8_t unsafe;			 /* membership_state.unsafe */
};
#define EVIDENCE_POSITIONS_BYTES (8u + 12u * NODES_MAX)

/*
 * A node's own starts lengthen its logs, which would hide what they have lost. A suspect node
 * therefore logs its origin, the length with which it became suspect, before anything else. It
 * reports only that length, across any number of starts, until the cluster state has recorded it.
 * The origin follows the positions in their record, and a record without one ends it:
 *   0  u64 began   8  u32 entries   12  u32 incarnation that wrote the record
 */
#define EVIDENCE_RECORD_BYTES (EVIDENCE_POSITIONS_BYTES + 16u)

/* What a peer's newest probe reports about its copy. It decides how a wait may end (trust.h). */
struct evidence_claim {
	uint32_t entries;	/* its membership_health.entries at that time */
	bool is_current;	/* QUESTION_CURRENT */
	bool lacks_second_copy; /* QUESTION_LACKS_COPY */
};

struct evidence {
	struct evidence_positions known;       /* the newest, which may not be logged yet */
	uint8_t logged[EVIDENCE_RECORD_BYTES]; /* the newest record */
	bool has_origin;		       /* that record has an origin */
	uint64_t origin_end_seq;   /* of the record that ended the origin; 0: none has */
	uint64_t changed_ns;	   /* since when the two differ; 0: they do not */
	uint64_t began[NODES_MAX]; /* from each peer's probes: began and entries */
	uint32_t entries[NODES_MAX];
	struct evidence_claim claim[NODES_MAX];
	uint32_t first_epoch; /* of this incarnation's first writable view as a member */
	uint8_t alarms;	      /* bitmap of the nodes that have evidence */
	bool is_final;	      /* this node's evidence is, or is about to be, in its superblock */
	uint8_t answer_out[32u + MEMBERSHIP_STATE_BYTES];
};

/* Returns the bitmap of the nodes, including this one, that are known to have evidence. */
uint8_t membership_evidence(const struct membership *m);

/* Whether MEMBERSHIP_EVENT_WRITING would log new positions. */
bool membership_has_positions(const struct membership *m);

/* The rest is internal to the view service. */
struct membership_question;

/*
 * Compares sums of indexes modulo 2^32. A node that started without logs reports 0, which is the
 * lowest sum even if the indexes of a restored cluster start far from it.
 */
static inline bool evidence_has_more_entries(uint32_t a, uint32_t b)
{
	return a != 0 && (b == 0 || (int32_t)(a - b) > 0);
}

/* Call every heartbeat. Updates the positions, and logs them if they have waited too long. */
void evidence_look(struct membership *m, struct membership_actions *a);
void evidence_log(struct membership *m, struct membership_actions *a);
void evidence_recover(struct membership *m, const struct raft_record *record);
/* Call once, after recovery. */
void evidence_start(struct membership *m);
/* Fills in the record for a checkpoint. Returns false if there is none. */
bool evidence_restate(const struct membership *m, struct raft_record *ret);

/* Call at the first health report. Sets the length and the entries that the node started with. */
void evidence_find_origin(struct membership *m);
/* Call before this incarnation writes anything else. */
void evidence_keep_origin(struct membership *m, struct membership_actions *a);
/* Returns the length to report. No later start of an intact disk reports less. */
uint64_t evidence_mark(const struct membership *m);

/* Call after every event. Stops the node if a Raft group has diverged. */
void evidence_after_step(struct membership *m, struct membership_actions *a);
/* Whether the node has found evidence while running, and only waits for its restart. */
bool evidence_has_stopped(const struct membership *m);
/* Call before installing the agreed view. If it returns true, the node restarts instead. */
bool evidence_refuses_view(struct membership *m, struct membership_actions *a);

void evidence_on_question(struct membership *m, const struct membership_event *ev,
			  const struct membership_question *q);
/* Sends the verdict in m->answer_out, followed by the state if `to` has a resumption to compare. */
void evidence_send_answer(struct membership *m, uint8_t to, bool asks,
			  struct membership_actions *a);
/* Returns true if the verdict comes with evidence, and so does not admit this node. */
bool evidence_on_answer(struct membership *m, const struct membership_event *ev,
			struct membership_actions *a);

/* resumption.c: the leader's part. resumption_track() is called for every proposal. */
void resumption_track(const struct membership *m, struct membership_state *next);
/* Makes a proposal if the resumption is outdated. Returns whether it did. */
bool resumption_plan(struct membership *m);
/* Whether the resumption in `s` shows that the cluster may lack writes which `node` holds. */
bool resumption_is_contradicted(const struct membership_state *s, uint8_t node,
				const struct evidence_positions *p, uint8_t voters);
void resumption_encode(uint8_t *out, const struct membership_resumption *r);
void resumption_decode(const uint8_t *in, struct membership_resumption *ret);
#define RESUMPTION_BYTES (3u + 13u * NODES_MAX)

#endif
