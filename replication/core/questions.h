/* SPDX-License-Identifier: Apache-2.0 */
/* questions.h: what a replica is told beside events, and what it answers (replica.h). */
#ifndef CAIRN_REPLICATION_CORE_QUESTIONS_H
#define CAIRN_REPLICATION_CORE_QUESTIONS_H

#include "replication/core/types.h"

/* replica_limits: the caller's part of a replica; it writes there between steps. */
struct replica_limits {
	/*
	 * What the network carries now. An update of a larger key and value than carry_bytes is
	 * refused as TOO_LARGE. One above sure_bytes, which is no more than that, may be too large:
	 * it is taken as lost on its way here; its client sends it again, and by then more is
	 * known.
	 */
	uint16_t carry_bytes, sure_bytes;
	uint16_t payload_bytes; /* of the largest frame that this node's port takes, for clients */
	uint8_t values; /* it takes values of up to 1 << values bytes; 0: what a message holds */
	/* The wall clock, less now_ns, in ms. A node without one takes no part in keeping time. */
	bool has_wall;
	int64_t wall_offset_ms;
	/* Engine raft: the store fills up: tombstones go though a node that is away could use them.
	 */
	bool tight;
	/*
	 * Engine raft: the view may be one from before this node began. The shard does not follow
	 * that: a node that it names may be gone, and its number be given away.
	 */
	bool old_view;
};

struct replica_status {
	bool linked;  /* this node is a member of the view; engine raft: it knows who leads */
	bool joined;  /* this shadow holds, durably, everything committed: it may become a member */
	bool retired; /* it was in the write set, and was left out: it must be started again */
	bool copying; /* engine raft: it lacks more than the log in memory holds; reads wait */
	bool others_have_room; /* all other members are heard, and say so */
	uint8_t there;	       /* bitmap: the others that were heard lately */
	/* Who has to get an update, this node too; engine raft: who follows sends to the leader. */
	uint8_t holders;
	uint8_t raft_nodes; /* that a raft shard may count on: they must not be forgotten yet */
	uint8_t old_node;   /* one whose release knows no large values; RAFT_NODE_NONE: all do */
	uint32_t
		value_bytes; /* the largest that all of the view take; 0: one has not said it yet */
	uint64_t unapplied;  /* engine raft: entries of the log */
	uint64_t floor;	     /* no tombstone that this node has forgotten had a larger version */
};

/* replica_client: of a session's number. */
struct replica_client {
	bool known;    /* the session exists, so its requests may cost memory */
	bool moved;    /* it does but for the upper half: its client speaks from another address */
	uint8_t knows; /* WIRE_KNOWS_* */
	uint32_t ip;   /* where it was opened from: nobody else is sent much for a short question */
};

/* What an update whose value is still to come would meet. */
enum judgement {
	JUDGED_ANSWERED, /* it is answered without the value, from what is known */
	JUDGED_DROPPED,	 /* it is sent again */
	JUDGED_WAITS,	 /* the node asked before may still execute it: the answer is WAIT */
	JUDGED_NEWS,	 /* it may have to be executed here */
};

enum tombstone {
	TOMBSTONE_STAYS,  /* or it is none */
	TOMBSTONE_UNSURE, /* word that all have it was lost, or was before this life: EVENT_ASSURE
			   */
	TOMBSTONE_GOES,
};

#endif
