/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_raft.h: what all members of one Raft group show of themselves, put together: the group of the
 * view service (number 0) and one group per shard (1 + shard). Checked here, by name: R-ONE-LEADER,
 * R-VOTE-ONCE, R-LEADER-COMPLETE, R-STATE-SAFE, R-DURABLE-ACK, R-TERM-MONO, C-EQUAL, M-MIN-SIZE.
 */
#ifndef CAIRN_TESTS_SIM_SIM_RAFT_H
#define CAIRN_TESTS_SIM_SIM_RAFT_H

#include "replication/raft/raft.h"

#define SIM_GROUPS_MAX 5u
#define SIM_GROUP_VIEW 0u
#define SIM_TERMS_KEPT 256u
#define SIM_LOG_MAX    (1u << 24) /* entries of a group: a run makes fewer (EVENTS_MAX) */

struct sim_log_entry {
	uint64_t hash;
	uint32_t term;
	uint32_t decided; /* term of the leader that committed it, perhaps later than `term` */
	uint32_t state;	  /* C-EQUAL: digest after it was applied; 0: not seen */
	uint8_t key;	  /* 1 + the key that a store has shown at this version; 0: none */
	bool deleted;	  /* as a tombstone */
};

/* How long a leader has delayed a change of voters, by its own clock. */
struct sim_voters_wait {
	uint64_t waited_ns, checked_ns;
	uint64_t index; /* the wait restarts when this log index changes */
};

/* What one member has shown and promised. */
struct sim_raft_member {
	uint64_t commit, acked; /* acked: to the leader of acked_term */
	uint32_t term, acked_term, promised_term;
	uint32_t forgotten_term; /* the group's leader_term when this member last lost writes */
	struct sim_held {	 /* the furthest its log was ever durable, on any of its disks */
		uint64_t index;
		uint32_t term; /* of the entry there, or of the leader it said so to */
	} held;
	struct sim_held acked_in[SIM_TERMS_KEPT]; /* the same for each term, modulo the size */
	struct sim_voters_wait voters_wait;
	uint8_t copies; /* that its view asked for when its last round ended */
	uint8_t role;
	uint64_t vote[SIM_TERMS_KEPT]; /* term << 8 | for whom; 0: none */
};

struct sim_group {
	struct sim_log_entry *log;	 /* by index - first, all that are committed; it grows */
	uint64_t first;			 /* the index at which an unsafe recovery restarted it */
	uint64_t room;			 /* entries in log[] */
	uint64_t committed;		 /* anywhere */
	uint64_t data_index;		 /* of the last committed entry that has client data */
	uint64_t leader[SIM_TERMS_KEPT]; /* term << 8 | node; 0: none */
	uint64_t elections;
	uint32_t leader_term;  /* the highest in which a leader was elected */
	struct raft_conf conf; /* the newest that is committed anywhere */
	uint64_t conf_index;
	uint8_t awaited;    /* survivors of an unsafe recovery that have not been voters since */
	uint8_t have_voted; /* nodes whose latest role was voter */
	struct sim_raft_member member[NODES_MAX];
};

struct sim;
struct sim_rafts;
struct wire_header;

/* sim_raft_create: NULL when out of memory. */
struct sim_rafts *sim_raft_create(void);
void sim_raft_destroy(struct sim_rafts *rafts);
void sim_raft_reset(struct sim_rafts *rafts, uint32_t groups);

/* An unsafe recovery has restarted the group at this index. Earlier entries are not checked. */
void sim_raft_recovered(struct sim_rafts *rafts, uint32_t group, uint64_t index,
			const struct raft_conf *conf, uint8_t survivors);
bool sim_raft_awaits_survivors(const struct sim_rafts *rafts, uint32_t group);
uint64_t sim_raft_first(const struct sim_rafts *rafts, uint32_t group);

/* sim_raft_look: after each round of the node; cheap when nothing happened. */
void sim_raft_look(struct sim *s, uint8_t node, uint32_t group, const struct raft *r);

/* sim_raft_frame: the node sends this message of the group. */
void sim_raft_frame(struct sim *s, uint8_t node, const struct wire_header *h, uint32_t group,
		    const struct raft_message *m);

/* sim_raft_started: a new life of the node; sim_raft_lied: on another disk. */
void sim_raft_started(struct sim *s, uint8_t node, uint32_t group, const struct raft *r);
void sim_raft_lied(struct sim *s, uint8_t node);

/*
 * Whether the node may have lost its vote for a leader whose term no committed entry has reached.
 * That leader's log can still win an election, even if the node has caught up with another leader.
 */
bool sim_raft_lost_vote_matters(const struct sim_rafts *rafts, uint32_t group, uint8_t node);

/* sim_raft_applied: the member's state after entry index was applied (C-EQUAL). */
void sim_raft_applied(struct sim *s, uint8_t node, uint32_t group, uint64_t index, uint32_t digest);

/*
 * sim_raft_shown: a store holds the key at version index. sim_raft_key: which one it was, or
 * SIM_NONE.
 */
void sim_raft_shown(struct sim_rafts *rafts, uint32_t group, uint64_t index, uint32_t key,
		    bool deleted);
uint32_t sim_raft_key(const struct sim_rafts *rafts, uint32_t group, uint64_t index,
		      bool *ret_deleted);

/* sim_raft_counts_on: a shard's group that the node is in, as was last committed; 0: none. */
uint32_t sim_raft_counts_on(const struct sim_rafts *rafts, uint8_t node);

/* sim_voters.c: check R-VOTERS-DUE after a poll iteration of the node. */
void sim_voters_check(struct sim *s, uint8_t node, uint32_t group, const struct raft *r,
		      struct sim_voters_wait *wait);

/* Return the nodes that the view service has removed from its voters and not added again. */
uint8_t sim_raft_removed_voters(const struct sim *s);

/* Return the old and new voters of the group's newest committed configuration. */
uint8_t sim_raft_voters(const struct sim_rafts *rafts, uint32_t group);

/* Return the term of a committed entry, or 0 if no node has shown it. */
uint32_t sim_raft_term(const struct sim_rafts *rafts, uint32_t group, uint64_t index);

/* Over all members: committed up to, leaders of all groups so far. */
uint64_t sim_raft_held(const struct sim_rafts *rafts, uint32_t group, uint8_t node);
uint64_t sim_raft_committed(const struct sim_rafts *rafts, uint32_t group);
uint64_t sim_raft_elections(const struct sim_rafts *rafts);
uint64_t sim_raft_elections_of(const struct sim_rafts *rafts, uint32_t group);

#endif
