/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_priv.h: the inside of a Raft member, shared by raft.c (door, timers), log.c (entries in
 * memory), election.c, append.c (replication), reorder.c (entries out of order), read.c (heartbeat
 * rounds, leases, reads), conf.c (who takes part), old_copy.c (a disk that has forgotten) and
 * snapshot.c. Nobody else includes it, except tests that look inside.
 *
 * A handler changes what this node knows and owes; functions called _settle draw the conclusions
 * (won, commit, next configuration); raft_pump then sends what is owed and may go out: nothing of
 * this term before the record of the term and vote is durable, no acknowledgement beyond what is.
 */
#ifndef CAIRN_REPLICATION_RAFT_RAFT_PRIV_H
#define CAIRN_REPLICATION_RAFT_RAFT_PRIV_H

#include "replication/core/wire/raft_wire.h"
#include "replication/raft/reader.h"
#include "replication/raft/tally.h"

#define RAFT_ROUNDS 64u /* heartbeat rounds whose begin is remembered; a power of two */

/* raft_slot: one entry in memory. */
struct raft_slot {
	uint64_t seq; /* of its record in the log; 0: recovered */

	uint64_t offset; /* free running, of its data */
	uint32_t term;
	uint16_t bytes;
	uint8_t kind, flags;
};

/* raft_open_write: records up to seq were handed out at `since_ns` or a little later. */
struct raft_open_write {
	uint64_t seq, since_ns;
};

#define RAFT_WRITES 32u /* open ones told apart; a power of two */

/* raft_sent: what had been sent when a round began: `next` of each peer. */
struct raft_sent {
	uint64_t round, ns;
	uint64_t next[NODES_MAX];
};

#define RAFT_SENTS 64u /* kept, half of raft_late_ns apart at least; a power of two */

/* What a leader does about a follower (the same three states as etcd's progress). */
enum raft_progress {
	RAFT_PROBE,	/* where do our logs part? One message at a time */
	RAFT_REPLICATE, /* entries go out as soon as they are there */
	RAFT_SNAPSHOTS, /* what it lacks is gone: it is sent the snapshot */
};

/* RAFT_READ_OLD_COPY: id of a read that is not the user's. */
#define RAFT_READ_OLD_COPY UINT64_MAX

enum raft_owed { RAFT_OWED_NOTHING, RAFT_OWED_YES, RAFT_OWED_NO };

struct raft_peer {
	uint64_t match; /* durable and matching there */
	uint64_t next;	/* index of the next entry to send */
	uint64_t since; /* index of the conf that took it in; 0: it is older than the log here */
	uint64_t heard_ns, acked_ns; /* last word; last acknowledgement of what this leader sent */
	uint64_t progress_ns;	     /* when a heartbeat last found match advanced or complete */
	uint64_t progress_match;     /* match at that time */
	uint64_t round;		     /* newest heartbeat round it answered */
	uint64_t resent_round;	     /* what was sent in rounds up to this one counts no more */
	uint64_t retry_ns;	     /* PROBE, SNAPSHOTS: when to send again */
	uint64_t rewind_ns;	     /* REPLICATE: goes back for what was lost not before */
	uint32_t window;	     /* entries under way at most: halved by a loss, grows slowly */
	struct congestion_path path;
	enum raft_progress state;
	enum raft_owed pre_vote, vote; /* answers it waits for */
	uint32_t pre_vote_term;
	uint32_t pre_vote_id;  /* echoed in the response */
	uint32_t promise_us;   /* what it said last; 0: nothing yet */
	bool awaited_state;    /* it has reported a log that reaches `since`, but no state for it */
	uint64_t regain_id;    /* its question (old_copy.c), answered when a quorum has answered */
	uint64_t regain_round; /* this round; 0: it has not asked */
	uint64_t suspect_round; /* newest round that it answered as a suspect (suspect.c) */
	bool is_stale;		/* according to that response */
};

/* Whether the peer can vote, but cannot acknowledge entries until it has received a snapshot. */
static inline bool raft_peer_only_votes(const struct raft_peer *p)
{
	return p->awaited_state && p->match < max_u64(p->since, 1);
}

/* raft_read: a read that waits for its index; a ring of them, in order of arrival. */
enum raft_read_state {
	RAFT_READ_DONE,	  /* answered, still in the ring */
	RAFT_READ_HERE,	  /* of this node's user */
	RAFT_READ_REMOTE, /* of `from` */
};

struct raft_read {
	uint64_t id;	/* the user's, or of the message */
	uint64_t index; /* leader: commit at its arrival; 0: not ready then */
	uint64_t round; /* leader: a quorum must have answered this one */
	uint64_t until_ns;
	uint8_t from;
	enum raft_read_state what;
};

struct raft {
	struct raft_config config;
	struct raft_counters counters;
	uint64_t random;
	uint64_t now_ns;
	bool started, failed, is_void, diverged;
	bool lacks_vote;       /* it came back with less than it had promised (old_copy.c) */
	bool suspect;	       /* suspect.c */
	uint64_t regain_index; /* trusted once it holds the log up to there; 0: it asks */
	uint32_t regain_term;  /* in which it was told that; 0: never */
	uint64_t regain_asked; /* position behind the question under way */
	uint8_t regain_pair;   /* the only other voter, by its own word; else RAFT_NODE_NONE */

	/* Term and vote; hard_seq: of the record that says so. */
	uint32_t term;
	uint32_t sealed_term; /* the latest term in which this node sealed its log (seal.c) */
	uint8_t vote;
	bool hard_dirty;
	uint64_t hard_seq;
	uint64_t persist_next, durable_seq;
	struct raft_open_write writes[RAFT_WRITES]; /* not durable yet; positions free running */
	uint64_t write_head, write_tail;

	/* The log. */
	struct raft_slot *slots;
	uint8_t *data;
	uint64_t data_head, data_tail; /* free running */
	uint64_t data_lap;	       /* data_tail, rounded down to a multiple of bytes_max */
	uint64_t base, last;	       /* entries base < index <= last are here */
	uint32_t base_term;
	uint64_t base_seq;	   /* of the record of the snapshot at base */
	uint64_t durable;	   /* the log is durable up to this index */
	uint64_t commit, proven;   /* proven: see raft_set_proven */
	uint64_t newest_result;	   /* see raft_note_result */
	uint64_t matched;	   /* follower: up to here the log is that of this term's leader */
	struct raft_reader reader; /* during recovery */
	bool held;		   /* raft_hold_log */
	uint32_t stripped;	   /* entries here without their data */
	struct raft_conf conf, base_conf; /* newest in the log; at base */
	uint64_t conf_index, base_conf_index;
	uint8_t snap[RAFT_PAYLOAD_MAX]; /* conf at base, the user's state there */
	uint32_t snap_bytes;
	bool unrecorded; /* the log does not begin with a snapshot record yet */

	/* A snapshot that the user is taking over; restoring: its index, 0: none. */
	uint64_t restoring;
	uint32_t restoring_term;
	bool restore_due; /* the user does not know yet */
	uint8_t restore[RAFT_PAYLOAD_MAX];
	uint32_t restore_bytes;

	/* Role; told: what the user knows of it. */
	enum raft_role role, told_role;
	uint8_t leader, told_leader;
	uint32_t told_term;
	struct raft_peer peers[NODES_MAX];
	uint64_t hold;		 /* acknowledge lower entries only; 0: all */
	uint64_t commit_max;	 /* 0: no limit */
	uint64_t own_disk_index; /* see raft_require_own_disk */
	uint8_t copies;		 /* of DATA, to be committed */
	uint64_t silent_ns;	 /* no votes and no standing before */
	uint64_t protected_ns;	 /* a leader was heard: votes for nobody else before (9.6, 6.4.1) */
	uint64_t promised_round; /* then: in this round of its */
	uint32_t promised_term;
	uint64_t election_at_ns;
	uint64_t patience_ns;	 /* raft_set_patience */
	uint64_t retry_ns;	 /* candidates: ask again */
	struct raft_tally tally; /* empty unless this node stands */
	uint8_t asked_by;	 /* bitmap: who waits for an answer to a vote or a pre-vote */
	bool by_transfer;	 /* candidate: the leader asked for it */
	bool leader_down;	 /* the last leader is down, and there is none yet */
	bool first_disk;	 /* raft_set_first_disk */
	uint64_t transfer_id;	 /* then: the leader's round */
	uint8_t resign_to;	 /* node that shall stand at once: this one cannot lead on */
	uint64_t resign_id;

	/* cold_start.c */
	bool cold;		/* it has known no leader since it started */
	bool cold_outranked;	/* a voter has rejected its log */
	uint64_t cold_until_ns; /* end of the wait for all voters; 0: not started */

	/* relay.c; both are 0 except at a witness, a learner or a node that was void */
	uint64_t relay_ns;    /* when it may stand; as leader, when it resigns */
	uint64_t relay_above; /* as leader it can send only entries above this index */

	/* Follower: owed to the leader. */
	bool ack_due, ack_now, reject_due, beat_ack_due;
	uint64_t acked; /* last acknowledged to this leader */
	uint64_t reject_index, reject_hint;
	uint32_t reject_term;
	uint8_t stale_to;    /* bitmap: who does not know our term */
	uint64_t beat_round; /* newest round heard of this term's leader */
	bool agreed;	     /* it has sent something that matched: what is between comes */
	struct raft_reorder_slot *early; /* reorder.c: entries behind matched + 1, by index */
	uint32_t early_places;		 /* a power of two */
	uint64_t early_last;		 /* highest of this term; <= matched: there are none */
	bool early_more;		 /* some whose turn has come wait for the next step */
	uint64_t early_after, early_ns;	 /* what follows this one has been missing since */

	/* Leader. */
	bool noop_due;
	uint8_t sealed_peers;		/* bitmap: followers that are sealed in this term */
	bool ready;			/* an entry of this term is committed */
	bool settled;			/* a quorum holds one; copies may be wanting still */
	uint64_t noop_index;		/* first of this term */
	uint64_t round, quorum_round;	/* newest begun; newest that a quorum answered */
	uint64_t round_ns[RAFT_ROUNDS]; /* when it began */
	struct raft_sent sent[RAFT_SENTS];
	uint64_t sent_tail; /* free running */
	bool round_wanted;
	uint8_t regaining;	      /* bitmap: whose regain_round is not 0 */
	uint8_t beat_due, notice_due; /* bitmaps: heartbeat of this round, word of the commit */
	uint64_t beat_ns, idle_ns;    /* the next round is due; raft_set_idle */
	uint64_t lease_end_ns;
	uint8_t stalled_disks, anchors; /* raft_set_stalled_disks, raft_set_anchors */
	bool is_cut_off;		/* raft_set_cut_off */
	uint8_t vain_step_downs;	/* since an anchor last led (witness.c) */
	uint8_t leaving;		/* bitmap: left the conf, and shall hear so */
	uint64_t leaving_ns;
	uint8_t transfer_to;
	bool transfer_sent, transfer_due; /* TIMEOUT_NOW went out; is to go out */
	uint64_t transfer_ns;		  /* given up then */
	uint64_t transfer_round;	  /* no lease from rounds up to this one */

	/* Reads; positions free running. */
	struct raft_read *reads;
	uint64_t read_head, read_tail;
	uint64_t read_refuse;  /* those below are to be refused */
	uint64_t read_indexed; /* leader: those below have an index */
	uint64_t read_sent;    /* follower: those below are with the leader */
	uint64_t read_retry_ns;
};

static inline uint8_t raft_bit(uint8_t node)
{
	return (uint8_t)(1u << node);
}

static inline uint8_t raft_voters(const struct raft *r)
{
	return r->conf.voters | r->conf.voters_old;
}

/* raft_targets: whom a leader sends its log. */
static inline uint8_t raft_targets(const struct raft *r)
{
	return (uint8_t)((raft_voters(r) | r->conf.learners | r->leaving) &
			 ~raft_bit(r->config.node));
}

/* raft_late_ns: what has been overtaken for so long is taken for lost. */
static inline uint64_t raft_late_ns(const struct raft *r)
{
	return r->config.heartbeat_ns / 4;
}

/* raft_promise_us: a voter votes for nobody else for so long after it heard its leader (9.6). */
static inline uint32_t raft_promise_us(const struct raft *r)
{
	return (uint32_t)min_u64(r->config.election_ns / 1000u, UINT32_MAX);
}

/* raft_hard_durable: term and vote may be spoken of. */
static inline bool raft_hard_durable(const struct raft *r)
{
	return !r->hard_dirty && r->hard_seq <= r->durable_seq;
}

static inline bool raft_room(const struct raft_actions *a)
{
	return a->count < RAFT_ACTIONS_MAX;
}

/* raft_acked: what this node may acknowledge, and count as its own part. */
static inline uint64_t raft_acked(const struct raft *r)
{
	uint64_t held = r->hold == 0 ? UINT64_MAX : max_u64(r->hold - 1, r->commit);

	if (r->durable < r->base || r->is_void)
		return 0; /* a snapshot is on its way to the disk; or what it stands for is */
	return min_u64(r->durable, held);
}

/* raft.c */
struct raft_action *raft_act(struct raft_actions *a, enum raft_action_kind kind);
struct raft_message *raft_send(const struct raft *r, struct raft_actions *a, uint8_t to,
			       enum raft_type type);
struct raft_record *raft_persist(struct raft *r, struct raft_actions *a,
				 enum raft_record_kind kind);
struct raft_record raft_hard_record(const struct raft *r);
void raft_persist_hard(struct raft *r, struct raft_actions *a);
uint64_t raft_random(struct raft *r, uint64_t below);
/* raft_disk_ns: when the oldest write will have taken too long; UINT64_MAX: none open. */
uint64_t raft_disk_ns(const struct raft *r);
/* raft_open: a leader may make one more entry of this size. */
bool raft_open(const struct raft *r, uint32_t bytes);
/* raft_kth: the largest value that a quorum of the conf has reached. _passed: it is above limit. */
uint64_t raft_kth(const struct raft *r, const uint64_t value[NODES_MAX]);
bool raft_passed(const struct raft *r, const uint64_t value[NODES_MAX], uint64_t limit);

/* log.c */
static inline struct raft_slot *raft_log_slot(const struct raft *r, uint64_t index)
{
	return &r->slots[index & (r->config.entries_max - 1)];
}

/* raft_log_term: base <= index <= last. */
static inline uint32_t raft_log_term(const struct raft *r, uint64_t index)
{
	must(index >= r->base);
	must(index <= r->last);
	return index == r->base ? r->base_term : raft_log_slot(r, index)->term;
}

/* Call with an APPEND or SNAPSHOT of this term's leader. If it returns true, drop the message. */
bool raft_divergence_check(struct raft *r, const struct raft_message *m);
uint64_t raft_log_size(const struct raft_config *config);
/* raft_log_below: the highest index <= index whose term is <= term; base - 1: none known. */
uint64_t raft_log_below(const struct raft *r, uint64_t index, uint32_t term);
struct raft_extent raft_log_extent(const struct raft *r, uint64_t index);
bool raft_log_room(const struct raft *r, uint32_t bytes);
/* raft_log_append: at last + 1; there is room. actions NULL: recovered. */
void raft_log_append(struct raft *r, const struct raft_entry *e, struct raft_actions *a);
void raft_log_truncate(struct raft *r, uint64_t last);
/* raft_log_conf_at: the conf in force when the log ended at index, and where it is. */
uint64_t raft_log_conf_at(const struct raft *r, uint64_t index, struct raft_conf *ret_conf);
void raft_log_compact(struct raft *r, uint64_t index);
/* raft_log_reset: nothing but a snapshot at index. */
void raft_log_reset(struct raft *r, uint64_t index, uint32_t term);
void raft_log_durable(struct raft *r);
/* raft_log_add: a leader's own new entry. */
void raft_log_add(struct raft *r, enum raft_entry_kind kind, const uint8_t *data, uint32_t bytes,
		  struct raft_actions *a);

/* election.c */
void raft_election_move(struct raft *r, enum raft_role to);
void raft_election_rearm(struct raft *r, uint64_t least_ns);
void raft_election_adopt(struct raft *r, uint32_t term);
void raft_election_step_down(struct raft *r);
/* raft_election_resign: steps down, and asks the best of the others to stand at once. */
void raft_election_resign(struct raft *r);
/*
 * raft_election_heard_leader: a message of this term's leader, sent in that round; false: it cannot
 * be that, or it is late. Only a round that was not heard before says that the leader lives: the
 * network may bring old messages of a dead one again and again.
 */
bool raft_election_heard_leader(struct raft *r, uint8_t from, uint64_t round);
void raft_election_on_pre_vote(struct raft *r, uint8_t from, const struct raft_message *m);
void raft_election_on_vote(struct raft *r, uint8_t from, const struct raft_message *m);
void raft_election_on_vote_ack(struct raft *r, uint8_t from, const struct raft_message *m);
void raft_election_on_timeout_now(struct raft *r, uint8_t from, const struct raft_message *m);
/* raft_election_tick: it is time for this node to stand, if it can. */
void raft_election_tick(struct raft *r);

/* raft_election_stands: it wants to lead; _settle: then, has it won? */
static inline bool raft_election_stands(const struct raft *r)
{
	return r->role == RAFT_PRE_CANDIDATE || r->role == RAFT_CANDIDATE;
}

void raft_election_settle(struct raft *r);
bool raft_election_asking(const struct raft *r);
bool raft_election_pump(struct raft *r, struct raft_actions *a);
bool raft_election_pump_resign(struct raft *r, struct raft_actions *a);

/* cold_start.c */
void raft_cold_start_on_refusal(struct raft *r);
bool raft_cold_start_waits(struct raft *r, enum raft_verdict verdict);

/* suspect.c. raft_suspect_pump() is for a follower that acknowledges nothing. */
uint8_t raft_suspect_flag(const struct raft *r);
uint8_t raft_suspect_abstention(const struct raft *r);
bool raft_suspect_pump(struct raft *r, struct raft_actions *a);
void raft_suspect_on_heartbeat_ack(struct raft *r, uint8_t from, const struct raft_message *m);
bool raft_suspect_confirms(const struct raft *r, uint8_t followers, uint64_t round);

/* witness.c. Returns whether the leader may send uncommitted entries to witnesses. */
bool raft_witness_stands_in(const struct raft *r);
/* A leader that has waited too long for an anchor steps down. */
void raft_witness_tick(struct raft *r);

/* relay.c */
void raft_relay_on_shorter_log(struct raft *r, const struct raft_message *pre_vote);
void raft_relay_on_timeout(struct raft *r);
bool raft_relay_is_due(const struct raft *r);
void raft_relay_lead(struct raft *r);
void raft_relay_settle(struct raft *r);

/* append.c */
void raft_append_lead(struct raft *r);
void raft_append_follow(struct raft *r);
void raft_append_fresh(struct raft *r, uint8_t node);
/* raft_append_lost: what was sent behind `received` did not arrive; it goes again. */
void raft_append_lost(struct raft *r, struct raft_peer *p, uint64_t received);
/* raft_append_received: what an answer says the follower has, durable or not. */
uint64_t raft_append_received(const struct raft_message *m);
/* raft_append_take: the entry behind a place where the logs agree; false: not now. */
bool raft_append_take(struct raft *r, const struct raft_entry *e, struct raft_actions *a);
/* raft_append_ask: asks a follower in REPLICATE anew where the logs agree. */
void raft_append_ask(struct raft *r, struct raft_peer *p);
void raft_append_on_append(struct raft *r, uint8_t from, const struct raft_message *m,
			   struct raft_actions *a);
void raft_append_on_ack(struct raft *r, uint8_t from, const struct raft_message *m);
/* raft_append_matched: a follower says that it holds the log durably up to index. */
void raft_append_matched(struct raft *r, uint8_t from, const struct raft_message *m);
/* raft_append_learn: a leader says that this much is committed. */
void raft_append_learn(struct raft *r, uint64_t commit);
/* The last entry that may be sent to this node now. */
uint64_t raft_append_limit(const struct raft *r, uint8_t node);
/* raft_append_settle: of a leader. */
void raft_append_settle(struct raft *r, struct raft_actions *a);
bool raft_append_pump_leader(struct raft *r, struct raft_actions *a);
bool raft_append_pump_follower(struct raft *r, struct raft_actions *a);
uint64_t raft_append_deadline_ns(const struct raft *r);

/*
 * reorder.c. _keep: of an entry that does not follow what is here: it will wait for what is
 * between; false: the leader must hear that this is missing. _take: those whose turn has come, as
 * many as fit this step; _go_on: the next ones.
 */
uint64_t raft_reorder_size(const struct raft_config *config);
void raft_reorder_init(struct raft *r, void *mem);
bool raft_reorder_insert(struct raft *r, const struct raft_message *m);
void raft_reorder_drain(struct raft *r, struct raft_actions *a);
void raft_reorder_resume(struct raft *r, struct raft_actions *a);

/* read.c */
void raft_read_lead(struct raft *r);
void raft_read_refuse_all(struct raft *r);
void raft_read_on_heartbeat(struct raft *r, uint8_t from, const struct raft_message *m);
void raft_read_on_heartbeat_ack(struct raft *r, uint8_t from, const struct raft_message *m);
void raft_read_on_event(struct raft *r, uint64_t id, struct raft_actions *a);
void raft_read_on_read(struct raft *r, uint8_t from, const struct raft_message *m);
void raft_read_on_read_ack(struct raft *r, uint8_t from, const struct raft_message *m,
			   struct raft_actions *a);
void raft_read_round(struct raft *r);
void raft_read_settle(struct raft *r);
uint64_t raft_read_deadline_ns(const struct raft *r);
bool raft_read_pump(struct raft *r, struct raft_actions *a);

/* raft_read_ask: a read of this node's own; false: there is no room. */
bool raft_read_ask(struct raft *r, uint64_t id);

/*
 * old_copy.c. _silent: it acknowledges nothing. _has_no_vote: for that node. _told: a read of ours
 * was answered. _hear: of every message, and _settle, while it lacks its vote. _flag: what ours of
 * that type say. _asked, _pump: the leader's side.
 */
static inline bool raft_old_copy_silent(const struct raft *r)
{
	return (r->lacks_vote || (r->suspect && r->config.lossy_disk)) && r->regain_index == 0 &&
	       r->regain_pair != r->leader;
}

bool raft_old_copy_has_no_vote(const struct raft *r, uint8_t to, const struct raft_message *m);
/* Whether every election in which this node may have voted before it started is over. */
bool raft_old_copy_votes_expired(const struct raft *r);
void raft_old_copy_hear(struct raft *r, uint8_t from, const struct raft_message *m);
uint8_t raft_old_copy_flag(const struct raft *r, uint8_t to, enum raft_type type);
void raft_old_copy_told(struct raft *r, uint64_t index);
void raft_old_copy_settle(struct raft *r);
void raft_old_copy_asked(struct raft *r, uint8_t from, uint64_t id);
void raft_old_copy_pump(struct raft *r, struct raft_actions *a);

/* seal.c. All but raft_seal_on_request() are for a leader that has not appended an entry yet. */
void raft_seal(struct raft *r);
void raft_seal_settle(struct raft *r);
void raft_seal_request(const struct raft *r, struct raft_message *heartbeat);
void raft_seal_on_request(struct raft *r, const struct raft_message *heartbeat);
/* The index that a sealed quorum has committed, or 0. */
uint64_t raft_seal_committed(const struct raft *r);

/* conf.c */
/* raft_conf_set: in force from now on; index: of its entry. */
void raft_conf_set(struct raft *r, const struct raft_conf *conf, uint64_t index);
/* raft_conf_lead: a new leader: who has left shall still hear that it may. */
void raft_conf_lead(struct raft *r);
void raft_conf_on_configure(struct raft *r, const struct raft_conf *conf, struct raft_actions *a);
void raft_conf_on_transfer(struct raft *r, uint8_t node);
/* raft_conf_leaving_ns: until then who has left hears of it; as long as a leader may not begin. */
static inline uint64_t raft_conf_leaving_ns(const struct raft *r)
{
	return r->leaving != 0 && !r->noop_due ? r->leaving_ns : UINT64_MAX;
}
/* raft_conf_best: who could lead best instead; RAFT_NODE_NONE: nobody. */
uint8_t raft_conf_best(const struct raft *r);
/* raft_conf_tick, _settle: of a leader. */
void raft_conf_tick(struct raft *r);
void raft_conf_settle(struct raft *r, struct raft_actions *a);
bool raft_conf_pump(struct raft *r, struct raft_actions *a);

/* snapshot.c */
void raft_snapshot_on_snapshot(struct raft *r, uint8_t from, const struct raft_message *m);
void raft_snapshot_on_restored(struct raft *r, uint64_t index, struct raft_actions *a);
void raft_snapshot_on_compact(struct raft *r, const struct raft_event *ev, struct raft_actions *a);
void raft_snapshot_record(const struct raft *r, struct raft_record *record);
void raft_snapshot_recover(struct raft *r, const struct raft_entry *e);
void raft_snapshot_keep(struct raft *r, const struct raft_conf *conf, const uint8_t *state,
			uint32_t bytes);

#endif
