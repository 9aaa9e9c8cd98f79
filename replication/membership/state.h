/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster state on which the view service agrees (membership.h), and its encoding. */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_STATE_H
#define CAIRN_REPLICATION_MEMBERSHIP_STATE_H

#include "replication/core/space/capacity.h"
#include "replication/core/view.h"

#define MEMBERSHIP_NAME_BYTES 16u /* of a node, zero-terminated */

enum membership_want {
	WANT_NONE = 0,	  /* no node of this number, or it is to go */
	WANT_DATA = 1,	  /* votes, and is to be a member */
	WANT_WITNESS = 2, /* votes, holds no data */
};

/* What an operator asked for, or the service found out, about one node. */
#define MEMBER_DRAINED	   0x01u /* to hold data, but to take no part until undrained */
#define MEMBER_LEARNER	   0x02u /* stays a shadow until promoted by hand */
#define MEMBER_LEAVING	   0x04u /* removed: leaves the view first, then the voters */
#define MEMBER_LEFT_OUT	   0x08u /* left out while alive: slow, unreachable; back after hold-down */
#define MEMBER_UNCOUNTED   0x10u /* was no member yet: copies_min does not reckon with it */
#define MEMBER_COPIES_KEPT 0x20u /* at all nodes: copies_min was chosen, and does not follow */
#define MEMBER_LATE	   0x40u /* with LEFT_OUT: the node lacked CPU time (stall.h) */

struct membership_node {
	uint8_t want;	  /* enum membership_want */
	uint8_t flags;	  /* MEMBER_* */
	uint8_t replaces; /* node + 1 that leaves the moment this one can take its place; 0: none */
	uint8_t evictions;    /* in a row; doubles its hold-down, up to 32 times */
	uint32_t disk_id;     /* of its disk, folded to 32 bits; 0: not seen yet */
	uint32_t ip;	      /* host byte order */
	uint32_t incarnation; /* newest that was ever in a write set */
	uint32_t since;	      /* as in struct view */
	uint32_t floor;	      /* former disks of this number have used incarnations up to it */
	char name[MEMBERSHIP_NAME_BYTES];
};

/* The logs from which nodes resumed while others were absent (resumption.c). */
struct membership_resumption {
	uint8_t awaited; /* bitmap of the data nodes that have yet to compare it */
	uint8_t sources; /* bitmap of the nodes that resumed */
	bool is_open;	 /* Hermes engine: no view has accepted writes since */
	uint8_t copies;	 /* Hermes engine: nodes that copied or reconciled while it was open */
	struct membership_source {
		uint64_t mark;	 /* the length of its logs, modulo 2^40 */
		uint16_t before; /* the incarnation that the view named until then, modulo 2^16 */
		uint8_t span;	 /* the new incarnation minus that one; 0: the mark is unknown */
		uint8_t donors;	 /* for one of the `copies`: the sources whose writes it holds */
		/* For the Raft engine, at the time when this node resumed: */
		uint8_t absent;	  /* bitmap of the nodes that were missing */
		uint32_t entries; /* the highest membership_health.entries of a running voter */
		/* It was suspect with lossy_disk, and no operator has ended its wait since. */
		bool is_guarded;
	} source[NODES_MAX];
};

/*
 * membership_state: what the log agrees on; each DATA entry is a whole one. members, shadows,
 * recovered, epoch: see view.h.
 */
struct membership_state {
	uint64_t revision; /* index of the entry that made it */
	uint32_t epoch;	   /* of the newest one that changed the view */
	uint8_t members, shadows, recovered;
	uint8_t engine;	    /* enum membership_engine */
	uint8_t copies_min; /* fewer members: no updates (M-MIN-SIZE) */
	uint8_t unsafe;	    /* unsafe recoveries since format, audited */
	uint8_t asked_from; /* node + 1 that brought the last command carried out; 0: none */
	/*
	 * With versions_above: the backup is still to be restored, and programs are kept out. It
	 * was padding in releases whose dataplanes today's cairnd reads.
	 */
	bool closed;
	uint32_t asked_at; /* revision it changed */
	uint64_t asked_id; /* its id: asked again, it is answered, not carried out again */
	struct membership_node node[NODES_MAX];
	/*
	 * The versions of all keys begin above it, since a backup knows versions up to there. The
	 * founder that leads first says so for all; then it stays. Releases before have no place
	 * for it, and take such a state for malformed: 0 is what they know.
	 */
	uint64_t versions_above;
	/*
	 * The cluster version (enum release), or 0 until it is first raised. Fields that follow
	 * exist only in the long encoding, and must be zero until then.
	 */
	uint8_t version;
	struct membership_resumption resumption;
	struct capacity capacity[NODES_MAX]; /* of the data nodes; see capacities.h */
};

enum membership_engine { ENGINE_HERMES = 0, ENGINE_RAFT = 1 };

/* Returns the cluster version, which is RELEASE_OUTDATED until it has reached the floor. */
uint8_t membership_version(const struct membership_state *s);

static inline bool membership_supports(const struct membership_state *s, enum feature feature)
{
	return release_supports(membership_version(s), feature);
}

#define MEMBERSHIP_STATE_BYTES	     528u /* the long encoding, and the size of every buffer */
#define MEMBERSHIP_STATE_SHORT_BYTES 320u /* until the version is first raised */
/* Fills MEMBERSHIP_STATE_BYTES at `out`, and returns the length of the encoding. */
uint16_t membership_state_encode(uint8_t *out, const struct membership_state *s);
/* false: malformed (lengths, overlaps, unknown values). */
bool membership_state_decode(const uint8_t *in, uint32_t bytes, struct membership_state *ret_state);
/* Replaces the placeholders for the entry's own index in a state decoded from a log entry. */
void membership_state_resolve(struct membership_state *s, uint32_t index);
/* Whatever copies_min allows, the cluster keeps this many members while their disks work. */
#define MEMBERSHIP_REDUNDANT_COPIES 2u

/* Returns the default copies_min, which is a majority of the data nodes. */
uint8_t membership_copies(uint32_t data_nodes);
/* membership_usual_copies: the same of a state: of its nodes that are there to stay. */
uint8_t membership_usual_copies(const struct membership_state *s);
/* Sets an operator's copies_min. A value other than the default no longer follows the size. */
void membership_set_copies(struct membership_state *s, uint8_t copies);
/*
 * membership_follows: that state can have come from the one before: no number has another disk but
 * by an operator. If neither of two follows from the other, they are of two foundings.
 */
bool membership_follows(const struct membership_state *before, const struct membership_state *s);
/*
 * Whether all members of this Hermes view have resumed from their disks, and no later view records
 * that they have reconciled.
 */
bool membership_is_restart_view(const struct membership_state *s);
/* Returns the bitmap of the data nodes whose current disks a view has admitted at some time. */
uint8_t membership_data_nodes(const struct membership_state *s);
/* Whether no write can commit in this view. */
bool membership_is_read_only(const struct membership_state *s);
/* membership_standbys: bitmap of the excluded Hermes nodes that have missed no write. */
uint8_t membership_standbys(const struct membership_state *s);
/* membership_view: the view that a state means. */
void membership_view(const struct membership_state *s, struct view *ret_view);

#endif
