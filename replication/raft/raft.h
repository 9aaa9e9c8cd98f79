/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft.h: one member of one Raft group (Ongaro and Ousterhout, USENIX ATC 2014, and Ongaro's
 * dissertation, 2014: chapter 3 the core, 4 joint consensus and pre-vote, 6.4 reads, 10 batching
 * and the leader's own write in parallel). Sans-I/O: one event in, bounded actions out; no clock,
 * no allocation after raft_init. Two users: the view service (membership.h) and the raft engine
 * (raft_shard.h); to both an entry is opaque bytes.
 *
 * Promises wait for the disk in here (R-DURABLE-ACK): a vote, a candidate's request for votes, an
 * acknowledgement of entries and the leader's own part leave only after EVENT_DURABLE covers the
 * records they rest on. Elections advertise what is durable, nothing else (R-PERSIST-VIEW).
 */
#ifndef CAIRN_REPLICATION_RAFT_RAFT_H
#define CAIRN_REPLICATION_RAFT_RAFT_H

#include "replication/core/raft_types.h"
#include "replication/core/transfer/congestion.h"

struct raft;

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };
const char *raft_role_name(enum raft_role role);

enum raft_event_kind {
	RAFT_EVENT_TICK,
	RAFT_EVENT_MESSAGE,   /* from, message (valid during the step) */
	RAFT_EVENT_DURABLE,   /* the log is durable up to durable_seq */
	RAFT_EVENT_PROPOSE,   /* data, bytes: append; leader only, see raft_can_propose */
	RAFT_EVENT_READ,      /* id (the user's, unique while open): when may it be read? */
	RAFT_EVENT_TRANSFER,  /* node: hand leadership over to it, RAFT_NODE_ANY: to the best */
	RAFT_EVENT_CONFIGURE, /* conf (voters, learners, witnesses): change to it; leader only;
			       * who is to vote must be there already, as a learner, and hold
			       * the entry that took it in (raft_can_promote) */
	RAFT_EVENT_COMPACT,   /* index <= commit: entries up to it go; data: the state there */
	RAFT_EVENT_HOLD,      /* index: acknowledge, and count here, lower entries only; 0: all */
	RAFT_EVENT_RESTORED,  /* index: the snapshot of the last RESTORE is in place */
	RAFT_EVENT_FAIL,      /* the disk failed: step down, promise nothing any more */
	RAFT_EVENT_YIELD,     /* leader: step down: the others are to go on, without what is not
			       * committed here if need be */
};

struct raft_event {
	enum raft_event_kind kind;
	uint8_t from, node;
	uint64_t now_ns;	   /* monotonic; never goes back */
	uint64_t persist_seq_next; /* log sequence the next RAFT_ACTION_PERSIST will get */
	uint64_t durable_seq;
	uint64_t index, id;
	const struct raft_message *message;
	const uint8_t *data;
	uint32_t bytes;
	struct raft_conf conf;
};

enum raft_action_kind {
	RAFT_ACTION_SEND,    /* message to the nodes in `to` */
	RAFT_ACTION_PERSIST, /* append this record to the log; its sequence: persist_seq */
	RAFT_ACTION_READ,    /* the read `id` may be served once `index` is applied; index 0: not
			      * now (no leader, a table is full): ask again later */
	RAFT_ACTION_RESTORE, /* message (SNAPSHOT; its payload: conf, then state): take its state
			      * over, then RESTORED; a newer one may come first and replace it */
	RAFT_ACTION_ROLE,    /* role, term or leader changed; look at raft_role() etc. */
};

struct raft_action {
	enum raft_action_kind kind;
	uint8_t to; /* SEND: bitmap */
	uint64_t id, index;
	uint64_t persist_seq;
	union {
		struct raft_message message; /* SEND, RESTORE; data valid until the next step */
		struct raft_record record;   /* PERSIST; likewise */
	};
};

#define RAFT_ACTIONS_MAX 48u

struct raft_actions {
	uint32_t count;
	uint64_t proposed; /* PROPOSE, CONFIGURE: index of the new entry; 0: refused */
	struct raft_action list[RAFT_ACTIONS_MAX];
};

uint64_t raft_size(const struct raft_config *config);

/* raft_init: in mem, 16-byte aligned, the caller's. A member of nothing: no conf, term 0. */
struct raft *raft_init(void *mem, const struct raft_config *config);

/*
 * raft_recover: records in log order, before raft_start. DATA lies in the log only when all that is
 * open_max before it was committed (a leader waits), so memory need not hold the whole log:
 * raft_recover_apply: > 0: before the next raft_recover apply all entries up to this index, then
 * give a COMPACT event (which makes no actions before raft_start).
 */
void raft_recover(struct raft *r, const struct raft_record *record);
uint64_t raft_recover_apply(const struct raft *r);

/*
 * The log on disk is a ring (core/checkpoint.h). raft_restate: what a start must know beside
 * entries above `index`, which is committed: ret[0]: term and vote; ret[1]: the snapshot that the
 * log goes on from there, its data in `data` (CHECKPOINT_PART_BYTES); its index is 0 if there is
 * none yet. raft_hold_log: until it is called again the log takes no entries. raft_recover_partly:
 * before the first record: the log begins in the midst of things; until raft_recover_restated,
 * behind which these two follow, entries may be missing (raft_recover_lacks). They may again, if a
 * crash cut that short: then it comes once more. raft_recover_room: one more entry fits; else
 * entries up to what is known to be committed (raft_recover_committed) must be compacted first.
 */
void raft_restate(const struct raft *r, uint64_t index, uint8_t *data, struct raft_record ret[2]);
void raft_hold_log(struct raft *r, bool hold);
void raft_recover_partly(struct raft *r);
bool raft_recover_lacks(const struct raft *r);
void raft_recover_restated(struct raft *r);
bool raft_recover_room(const struct raft *r);
void raft_recover_committed(struct raft *r, uint64_t index);

/* Returns whether the records so far suffice for raft_start. A damaged log may end too early. */
bool raft_recover_has_beginning(const struct raft *r);

/*
 * raft_bootstrap: the group begins: as if a snapshot at index 1, term 1 with this conf and state
 * had been recovered; the same at all its first members. After a recovery that found no record at
 * all, before raft_start. The first record this node makes says so. raft_bootstrap_at: at another
 * index. No other snapshot is of term 1: there nobody was ever elected.
 */
void raft_bootstrap(struct raft *r, const struct raft_conf *conf, const uint8_t *state,
		    uint32_t bytes);
void raft_bootstrap_at(struct raft *r, uint64_t index, const struct raft_conf *conf,
		       const uint8_t *state, uint32_t bytes);

/*
 * raft_start: recovery is over. This node answers no vote, and does not stand, for one election_ns
 * from now: it may have promised a leader before it stopped (leases, 6.4.1).
 */
void raft_start(struct raft *r, uint64_t now_ns);

/* raft_step: fills *actions (from zero). true: call again with TICK at once, there is more. */
bool raft_step(struct raft *r, const struct raft_event *event, struct raft_actions *actions);

uint64_t raft_deadline_ns(const struct raft *r);

/*
 * raft_set_copies: a leader from now on commits DATA only when so many voters and learners that are
 * no witnesses hold it durably, beside the quorum (M-MIN-SIZE); 0, 1: the quorum alone counts.
 */
void raft_set_copies(struct raft *r, uint8_t copies);

/* raft_set_commit_max: a leader commits nothing above this index by counting; 0: no limit. */
void raft_set_commit_max(struct raft *r, uint64_t index);

/* Makes a leader commit its next entry only when that entry is also durable on its own disk. */
void raft_require_own_disk(struct raft *r);

/*
 * raft_set_patience: nodes stand still for so long now and then: a follower waits so much longer
 * before it stands, and a leader before it gives up; at most three more election_ns. Leases and
 * promises stay as they are.
 */
void raft_set_patience(struct raft *r, uint64_t pause_ns);

/*
 * Names the nodes whose disks have stalled. A witness stands in for such a follower without delay,
 * and such a leader is replaced as soon as it has been silent for election_ns.
 */
void raft_set_stalled_disks(struct raft *r, uint8_t nodes);

/*
 * Keeps the leaders of several groups on one side of a partial partition. A leader that reaches
 * none of the anchors lets no witness stand in for a data node that could lead instead, and soon
 * steps down. By default every node is an anchor.
 */
void raft_set_anchors(struct raft *r, uint8_t nodes);

/* A node that cannot reach a running anchor stands for election later than the nodes that can. */
void raft_set_cut_off(struct raft *r, bool is_cut_off);

/* Adapts the entries in flight to a follower, and their retransmission, to the path. */
void raft_set_path(struct raft *r, uint8_t node, struct congestion_path path);

/*
 * A leader delays each heartbeat by delay_ns if every follower holds the whole log and has just
 * responded. The interval must stay well below the election timeout of every voter.
 */
void raft_set_idle(struct raft *r, uint64_t delay_ns);

/*
 * Marks the state machine as incomplete until a snapshot is installed. A void node votes with its
 * log, but neither accepts nor acknowledges entries, because they would count as copies. It stands
 * for election only to relay its log (relay.c). A leader must not change the value.
 */
void raft_set_void(struct raft *r, bool is_void);

/* Forgets a pending RAFT_ACTION_RESTORE, as a restart would, and accepts entries again. */
void raft_cancel_restore(struct raft *r);

/* Declares that no earlier disk had this node's ID, so the node may vote with an empty log. */
void raft_set_first_disk(struct raft *r);

/* raft_lacks_vote: config.forgot, and it has not earned its vote yet. */
bool raft_lacks_vote(const struct raft *r);

/* Whether a leader has contradicted this node's committed entries (divergence.c). */
bool raft_has_diverged(const struct raft *r);

/* After recovery: the entries up to `index` were committed. Only raft_has_diverged uses this. */
void raft_set_proven(struct raft *r, uint64_t index);

/*
 * The state machine holds the result of the entry at `index`, which may be beyond the log if it
 * came with a snapshot. This node then supports no candidate whose log ends before that entry.
 */
void raft_note_result(struct raft *r, uint64_t index);

/* Whether config.suspect still holds (suspect.c). raft_trust() accepts the disk as it is. */
bool raft_is_suspect(const struct raft *r);
void raft_trust(struct raft *r);

/*
 * Whether the node must promise nothing that relies on its log. That applies to a stale disk until
 * the node has regained its vote, and with config.lossy_disk also to a suspect disk.
 */
bool raft_withholds_promises(const struct raft *r);

/* raft_renew: the next step writes term and vote once more, whether they changed or not. */
void raft_renew(struct raft *r);
/* raft_renewed: term and vote are durable as they are. */
bool raft_renewed(const struct raft *r);

/* What it knows. leader: RAFT_NODE_NONE: unknown. */
enum raft_role raft_role(const struct raft *r);
uint8_t raft_leader(const struct raft *r);
uint32_t raft_term(const struct raft *r);
const struct raft_conf *raft_conf(const struct raft *r); /* the newest in the log */
uint64_t raft_conf_index(const struct raft *r);		 /* of that one */
uint64_t raft_commit(const struct raft *r);		 /* committed up to */
uint32_t raft_commit_term(const struct raft *r);	 /* of the entry there */
uint32_t raft_last_term(const struct raft *r);		 /* 0 for an empty log */
uint64_t raft_last(const struct raft *r);		 /* last index in the log */
uint64_t raft_reads(const struct raft *r);		 /* reads asked, reads_before, too */
uint64_t raft_base(const struct raft *r);		 /* entries above it are in memory */

/* raft_bytes: of config.bytes_max in use. A user that does not compact in time stops the group. */
uint32_t raft_bytes(const struct raft *r);

/*
 * raft_wants_compact: leader: COMPACT at this index or a later one, soon; 0: no need. A node that
 * was taken into the conf (again) there waits for a snapshot: it is told nothing from before, for
 * in a conf of before its number may have been another's, and decided alone. A user with
 * config.empty_snapshots need not call it.
 */
uint64_t raft_wants_compact(const struct raft *r);

/*
 * raft_entry: base < index <= last. Its data stays until the next step. raft_entry_seq: of its
 * record in the log; 0: recovered.
 */
void raft_entry(const struct raft *r, uint64_t index, struct raft_entry *ret_entry);
uint64_t raft_entry_seq(const struct raft *r, uint64_t index);

/*
 * raft_entry verifies the entry's checksum. A search uses raft_peek, which does not, and calls
 * raft_verify_entry for the entries that it acts on.
 */
void raft_peek(const struct raft *r, uint64_t index, struct raft_entry *ret_entry);
void raft_verify_entry(const struct raft *r, const struct raft_entry *peeked);

/* raft_bytes_after: what the records of all entries above index take in the log, at most. */
uint64_t raft_bytes_after(const struct raft *r, uint64_t index);

/*
 * raft_ready: this node leads, and an entry of its own term is committed: what it has applied by
 * then is everything. raft_can_propose: ready to take one more entry of that size: leads, is not
 * handing over, has room in memory and in open_max.
 */
bool raft_ready(const struct raft *r);

/*
 * raft_settled: this node leads, and a quorum holds an entry of its own term durably: the group can
 * be changed (4.1). Copies (raft_set_copies) may be wanting still, and come by that change.
 */
bool raft_settled(const struct raft *r);
bool raft_can_propose(const struct raft *r, uint32_t bytes);

/* raft_configuring: a change of conf is under way (joint, or not committed). */
bool raft_configuring(const struct raft *r);

/*
 * raft_lease_end_ns: until then (this node's clock) no other node can have become leader, so a
 * leader that is raft_ready may answer reads from what it applied, once raft_commit at the read's
 * arrival is applied. 0: none. Given up before a transfer begins.
 */
uint64_t raft_lease_end_ns(const struct raft *r);

/*
 * Confirms, without relying on any clock, that this node still leads. The first function requests a
 * heartbeat round, which starts at the next tick, and returns a ticket for the second. A node that
 * does not lead, or has not led throughout, gets CONFIRMATION_REFUSED.
 */
uint64_t raft_request_confirmation(struct raft *r);
enum confirmation_state raft_confirmation(const struct raft *r, uint64_t ticket);

/*
 * raft_peer_down: that node's process has surely ended: what this node promised it as its leader is
 * void, and it stands at once. Where leaders answer reads by lease the caller has to know that the
 * node does not lead again already, in its next life.
 */
void raft_peer_down(struct raft *r, uint8_t node, uint64_t now_ns);

/* On the leader: whether the node is a learner whose log includes the entry that added it. */
bool raft_can_promote(const struct raft *r, uint8_t node);

/* On the leader: whether the node can acknowledge no entry until it has received a snapshot. */
bool raft_only_votes(const struct raft *r, uint8_t node);

/* raft_match: leader: durable and matching at that node up to. raft_heard_ns: last word from it. */
uint64_t raft_match(const struct raft *r, uint8_t node);
uint64_t raft_heard_ns(const struct raft *r, uint8_t node);

/* clang-format off */
#define RAFT_COUNTERS(X) \
	X(elections) X(pre_votes) X(leaderships) X(step_downs) X(term_changes) X(proposals) \
	X(proposals_refused) X(appends_sent) X(appends_received) X(appends_rejected) \
	X(entries_truncated) X(snapshots_sent) X(snapshots_restored) X(heartbeats_sent) X(reads) \
	X(reads_refused) X(transfers) X(transfers_failed) X(conf_changes) X(retransmits) \
	X(votes_granted) X(votes_refused) X(disk_step_downs) X(quorum_step_downs)
/* clang-format on */

struct raft_counters {
#define RAFT_COUNTER(name) uint64_t name;
	RAFT_COUNTERS(RAFT_COUNTER)
#undef RAFT_COUNTER
};
const struct raft_counters *raft_counters(const struct raft *r);

/* raft_check: invariants of its own tables; for tests and the simulator. */
void raft_check(const struct raft *r);

/* Majorities, for users that count promises of their own (leases). */
static inline uint32_t raft_bits(uint8_t set)
{
	return (uint32_t)__builtin_popcount(set);
}

static inline bool raft_is_majority(uint8_t set, uint8_t of)
{
	return raft_bits(set & of) > raft_bits(of) / 2;
}

/* raft_conf_quorum: the nodes in set decide for conf. */
static inline bool raft_conf_quorum(const struct raft_conf *conf, uint8_t set)
{
	return raft_is_majority(set, conf->voters) &&
	       (conf->voters_old == 0 || raft_is_majority(set, conf->voters_old));
}

/* Returns whether every majority includes the node, among both the old and the new voters. */
static inline bool raft_conf_requires(const struct raft_conf *conf, uint8_t node)
{
	uint8_t others = (uint8_t) ~(1u << node);

	return !raft_is_majority(others, conf->voters) &&
	       !raft_is_majority(others, conf->voters_old);
}

/* Whether the nodes in `present` cover every majority of `voters` (suspect.c). */
static inline bool raft_covers_majorities(uint8_t voters, uint8_t present, uint8_t suspects)
{
	uint32_t absent = raft_bits(voters & (uint8_t)~present);

	return absent == 0 ||
	       absent + ((voters & present & suspects) != 0) <= raft_bits(voters) / 2;
}

/* A stale disk is known to have lost writes. It covers nothing, but nobody needs to wait for it. */
static inline bool raft_conf_is_covered(const struct raft_conf *conf, uint8_t present,
					uint8_t suspects, uint8_t stale)
{
	const uint8_t sets[] = { conf->voters, conf->voters_old };

	for (uint32_t i = 0; i < ARRAY_LEN(sets); i++)
		if ((sets[i] & ~present) &&
		    !raft_covers_majorities(sets[i], present & (uint8_t)~stale, suspects))
			return false;
	return true;
}

/* Discards matching data entries that were received out of order. The leader resends them. */
typedef bool raft_data_filter(const uint8_t *data, uint32_t bytes, const void *context);
void raft_reorder_discard(struct raft *r, raft_data_filter *matches, const void *context);

#endif
