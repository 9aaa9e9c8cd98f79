/* SPDX-License-Identifier: Apache-2.0 */
/*
 * membership.h: the view service, one instance per node, on worker 0. One Raft group over all
 * voters agrees on a sequence of states: who is wanted, who takes part, in which incarnation, since
 * when (struct membership_state). From a state follows the view that replicas install (view.h); its
 * epoch is the log index of the entry that made it (M-EPOCH-LOG). The leader of the group watches
 * the nodes and proposes one change at a time, from what is to what is wanted.
 *
 * Leases (docs/design/membership.md). A member asks all voters, again and again; a voter's grant
 * is a promise not to take part in excluding that incarnation for lease_ns. A member may serve
 * while a majority's promises last, counted from when it asked. A voter that has promised
 * acknowledges an entry that excludes the member only once the promise has run out or is void, so
 * no majority, and no leader, can exclude a member whose lease runs (M-LEASE-GAP). No leader is
 * needed for a lease: the death of the leader alone stops no reads.
 *
 * Sans-I/O, as replica.h and raft.h.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_MEMBERSHIP_H
#define CAIRN_REPLICATION_MEMBERSHIP_MEMBERSHIP_H

#include "replication/core/checkpoint.h"
#include "replication/core/incarnation.h"
#include "replication/core/transfer/congestion.h"
#include "replication/membership/state.h"
#include "replication/raft/raft.h"

struct membership;

/* membership_life: a number for a process, from a random one. */
#define MEMBERSHIP_LIFE_MIN 0x800000u
static inline uint32_t membership_life(uint32_t random)
{
	return MEMBERSHIP_LIFE_MIN | (random & (MEMBERSHIP_LIFE_MIN - 1));
}

struct membership_config {
	uint64_t seed;
	uint64_t heartbeat_ns;	/* interval of reports, lease requests and of Raft */
	uint64_t idle_ns;	/* that interval in an idle cluster (cadence.h); 0: the same */
	uint64_t election_ns;	/* as in raft_config */
	uint64_t lease_ns;	/* a grant holds so long; > 2 election_ns is wise, see docs */
	uint64_t detect_ns;	/* a node silent for so long is taken for dead */
	uint64_t recover_ns;	/* restart of the whole cluster: wait so long for more members */
	uint64_t holddown_ns;	/* a node left out alive stays out for so long, at least */
	uint64_t slow_ns;	/* slower than slow_factor x the others for so long: left out */
	uint64_t slow_floor_ns; /* what is faster than this is never slow */
	uint64_t stall_ns;	/* threshold of a stalled disk (disk_stall.h); 0: none */
	uint64_t queue_ns;	/* target of congestion control; 0 leaves all paths unlimited */
	uint32_t slow_factor;	/* 0: nobody is left out for being slow */
	uint32_t incarnation;
	uint32_t disk_id;
	uint16_t drift_ppm;
	uint8_t node;
	uint8_t engine; /* enum membership_engine: what its logs are formatted for */
	uint8_t release; /* enum release that this node reports; 0: RELEASE_CURRENT */
	bool omits_capacity; /* for tests: reports none, so that the data can outgrow this node */
	bool joining;	/* formatted to join: knows nobody, is told */
	/*
	 * By node, host byte order: this one's address, and where its configuration says the others
	 * are; 0: it does not. name: of this node; "": whatever it was given.
	 */
	uint32_t ip[NODES_MAX];
	char name[MEMBERSHIP_NAME_BYTES];
	/*
	 * life: drawn for each process, membership_life(); 0: it does not introduce itself (tests).
	 * previous_life: of the process before it, as this very machine remembers: that one has
	 * ended. 0: not known. forgot: its disk was found to lack what it had promised.
	 */
	uint32_t life, previous_life;
	bool forgot;
	bool has_evidence; /* its superblock records evidence of lost writes (evidence.h) */
	/* trust.h. suspect: the machine may have stopped uncleanly since the disk was trusted. */
	bool suspect;
	bool lossy_disk;	  /* one suspect disk of the cluster may have lost flushed writes */
	uint64_t clean_mark;	  /* health.mark at the previous stop if it was clean, or 0 */
	uint64_t suspect_wait_ns; /* limits a wait, unless membership_wait_is_unlimited */
};

/* What the workers of this node say about the data path; a whole one with every event HEALTH. */
struct membership_health {
	uint32_t epoch;		 /* oldest view installed by any worker */
	bool joined;		 /* all shards: worker_joined */
	bool retired;		 /* this incarnation is over: the process must restart */
	bool failed;		 /* the disk failed */
	bool progress;		 /* every worker went round lately */
	bool unleased;		 /* every worker has taken the newest ACTION_LEASE, and it was 0 */
	uint8_t heard;		 /* bitmap: nodes heard on every shard lately, by data frames */
	uint8_t raft_nodes;	 /* bitmap: raft engine: nodes that take part in any raft shard */
	uint8_t raft_voters;	 /* bitmap: voters of the Raft shards (voter_summary_report) */
	uint8_t stuck;		 /* bitmap: nodes an update awaits for longer than detect_ns */
	bool unverified;	 /* a shard awaits reconciliation (hermes/reconcile.h) */
	uint64_t disk_ns;	 /* a durable write takes so long, now */
	uint64_t progress_count; /* anything that only grows while the workers go round */
	uint64_t mark;		 /* durable length of the logs up to their last data; never falls */
	uint64_t began;		 /* mark, before anything was written in this life */
	uint32_t wrote;		 /* newest incarnation that wrote to the log before this start */
	/* Sums over the Raft shards, modulo 2^32: the last index and the commit index. */
	uint32_t entries, committed;
	bool diverged;		 /* raft_has_diverged, in some shard */
	bool lacks_vote;	 /* a Raft shard has this node as stale or suspect */
	bool stale_disk;	 /* a log is still marked as stale on the disk */
	uint8_t space;		 /* enum space */
	uint8_t late;		 /* stall_encode of the workers' rounds */
	bool lags;		 /* a worker has not run since the last two of these events */
	uint32_t disk_wait_us;	 /* age of the oldest log write in flight; padding before 0.7.0 */
	uint64_t keys;
	uint64_t reads; /* served since the start */
	struct capacity capacity;
};

/* Messages of its own in WIRE_RAFT frames; payloads: wire.c. */
enum membership_type {
	MEMBERSHIP_REPORT = RAFT_TYPE_USER, /* to all voters: health, and: may I have a lease? */
	MEMBERSHIP_GRANT,		    /* the answer: yes or no, conf, newest state */
	MEMBERSHIP_COMMAND,		    /* an operator's, on its way to the leader */
	MEMBERSHIP_RESULT,
	MEMBERSHIP_CONTACT,   /* a node's name, or the address at which it was found */
	MEMBERSHIP_CONFIRM,   /* id: the round; term: the instance ID of the sender */
	MEMBERSHIP_CONFIRMED, /* echoes both; log_term: the newest conf; index: its index */
	MEMBERSHIP_QUESTION = RAFT_TYPE_USER + 16, /* to all: is it all right that this is me? */
	MEMBERSHIP_VERDICT,
	MEMBERSHIP_RESUME = RAFT_TYPE_USER + 24, /* id: the instance that is to trust its disk */
};

/* Commands of operators (cairnctl node ..., leader ...). */
enum membership_verb {
	VERB_ADD = 1,	  /* node, want, ip, name, flags (MEMBER_LEARNER), replaces */
	VERB_PROMOTE = 2, /* node: a learner may become a member */
	VERB_DRAIN = 3,	  /* node: out of the view, its data stays */
	VERB_UNDRAIN = 4,
	VERB_REMOVE = 5,   /* node: for good */
	VERB_TRANSFER = 6, /* node: leads from now on; RAFT_NODE_ANY */
	VERB_COPIES = 7,   /* value: copies_min */
	VERB_ADDRESS = 8,  /* node, ip: it is there */
	VERB_OPEN = 9,	   /* the backup is restored: programs may come */
	VERB_RESUME = 10,  /* trust the disks of the running nodes (trust.h); never forwarded */
};

/* Accept fewer copies than copies_min. With VERB_RESUME: do not wait for founders (founding.h). */
#define COMMAND_FORCE 0x01u
#define COMMAND_AGAIN 0x02u /* it was sent before; the service's own to set */

struct membership_command {
	uint64_t id; /* the asker's, unique at this node */
	uint8_t verb, node, flags;
	uint8_t want, member_flags, replaces, value;
	uint32_t ip;
	uint32_t seen; /* revision the asker knew; the service's own to set */
	char name[MEMBERSHIP_NAME_BYTES];
};

enum membership_result_code {
	COMMAND_DONE = 0,  /* agreed on, at index; what follows takes its time */
	COMMAND_NO_LEADER, /* nothing happened: no leader known; ask again */
	COMMAND_BUSY,	   /* nothing happened: another change is under way; ask again */
	COMMAND_UNKNOWN,   /* the leader changed: may or may not have happened; look */
	COMMAND_NO_SUCH_NODE,
	COMMAND_EXISTS,	     /* the number or the address is taken */
	COMMAND_LAST_MEMBER, /* it would leave no data */
	COMMAND_TOO_FEW,     /* fewer members than copies_min: COMMAND_FORCE */
	COMMAND_QUORUM,	     /* the voters left over are no majority that lives */
	COMMAND_NOT_READY,   /* promote: it has not copied everything yet; transfer: it lags */
	COMMAND_BAD,	     /* a value out of range */
	COMMAND_CODE_COUNT
};

/* Why something happened; what cairnctl events shows. */
enum membership_note {
	NOTE_VIEW = 1, /* the newest view agreed on: value: epoch */
	NOTE_LEADER,   /* node leads; value: term */
	NOTE_DEAD, /* leader: node is dead: silent; value: 0, or the incarnation that is known to be
		      down */
	NOTE_RESTARTED,	  /* leader: a newer incarnation of node is there: value */
	NOTE_UNREACHABLE, /* leader: node cannot be reached by some other members */
	NOTE_SLOW_DISK,	  /* leader: node is slow: value: ns of a durable write */
	NOTE_DISK_FAILED, /* leader: node says that its disk failed */
	NOTE_SHADOW,	  /* leader: node comes in as shadow */
	NOTE_MEMBER,	  /* leader: node becomes a member */
	NOTE_RECOVERED,	  /* leader: the cluster starts anew from disks; value: members */
	NOTE_COMMAND,	  /* leader: a command was carried out: value: verb */
	NOTE_READ_ONLY,	  /* fewer members than copies_min: value: how many */
	NOTE_LEFT_OUT,	  /* this node was left out: it restarts */
	NOTE_SLOW_LINK,	  /* leader: node is slow: value: ns of its best round trip */
	NOTE_MOVED,	  /* leader: node has a new address: value: old << 32 | new */
	NOTE_NAMED,	  /* leader: node has a new name */
	NOTE_STRAY,	  /* who says to be node speaks from address `value`; 0: no longer */
	NOTE_FRAMES,	  /* to node IP packets of `value` bytes get through, no larger ones */
	NOTE_TOO_LARGE,	  /* to node a message of `value` bytes could not be sent */
	NOTE_TWIN,	  /* another process with the disk of node speaks: it is refused */
	NOTE_OLD_COPY,	  /* node's disk knows less than it had promised */
	NOTE_RIVAL,	  /* node has data of another cluster with this id */
	NOTE_LATE,	  /* leader: node is slow: it stands still for `value` ms of each second */
	NOTE_STOPPED_WAITING, /* this node trusts its suspect disk although node is missing */
	NOTE_VERSION,	      /* the cluster version was raised to `value` */
	NOTE_OUTDATED,	      /* node is refused, because it runs the release `value` */
	NOTE_EVIDENCE, /* node has evidence that the cluster has lost writes */
	NOTE_REMOVAL_CANCELLED, /* leader: node stays, because another command relies on it */
	NOTE_DISK_STALLED, /* leader: a write of node has been pending for `value` ns */
	NOTE_DISK_RESUMED, /* this node's disk has completed a write after `value` ns */
	NOTE_OUTDATED_CLIENT, /* a client at address `value` is below the floor */
	NOTE_COUNT
};

enum membership_event_kind {
	MEMBERSHIP_EVENT_TICK,
	MEMBERSHIP_EVENT_MESSAGE, /* from, incarnation, disk_id, message */
	MEMBERSHIP_EVENT_DURABLE, /* durable_seq */
	MEMBERSHIP_EVENT_HEALTH,  /* health */
	MEMBERSHIP_EVENT_COMMAND, /* command; answered by ACTION_RESULT */
	MEMBERSHIP_EVENT_FAIL,	  /* the disk failed */
	/*
	 * The process of node `from` in that incarnation has ended, says its supervisor in a down
	 * notice: it answers nobody any more, so nobody waits for it. A false notice breaks a
	 * promise, like a clock that stops.
	 */
	MEMBERSHIP_EVENT_PEER_DOWN,
	/*
	 * This node stops in good order: none of its workers answers anybody any more, nor will.
	 * The others are told that it is down, so nobody waits for a lease or a timeout. A datagram
	 * may be lost: may be said again. No other event may follow.
	 */
	MEMBERSHIP_EVENT_END,
	MEMBERSHIP_EVENT_CONFIRM, /* starts a round: see confirmation_due_ns */
	MEMBERSHIP_EVENT_WRITING, /* a log write is about to start, and has space for positions */
};

struct membership_event {
	enum membership_event_kind kind;
	uint8_t from;
	uint32_t incarnation, disk_id; /* of the sender, as its frame says */
	uint64_t now_ns;
	uint64_t persist_seq_next;
	uint64_t durable_seq;
	const struct raft_message *message;
	const struct membership_health *health;
	const struct membership_command *command;
};

enum membership_action_kind {
	MEMBERSHIP_ACTION_SEND,	   /* message to the nodes in `to` */
	MEMBERSHIP_ACTION_PERSIST, /* record; its sequence: persist_seq */
	MEMBERSHIP_ACTION_INSTALL, /* membership_installed() has changed: all workers install it */
	MEMBERSHIP_ACTION_LEASE,  /* lease for `epoch` until lease_end_ns (0: given up), all workers
				   */
	MEMBERSHIP_ACTION_RESULT, /* of the command `id`: code, index */
	MEMBERSHIP_ACTION_NOTE,	  /* note, node, value: for the event log */
	MEMBERSHIP_ACTION_PEERS,  /* addresses may have changed: membership_ip() */
	MEMBERSHIP_ACTION_RESTART,   /* this process must end, and start with an incarnation
				      * above `value`; code 1: with less than it had promised */
	MEMBERSHIP_ACTION_KNOWN,     /* this is the node of its number: its workers may speak */
	MEMBERSHIP_ACTION_WHOLE,     /* it has made up for what its disk had forgotten */
	MEMBERSHIP_ACTION_PEER_DOWN, /* node's incarnations up to `value` have ended */
	MEMBERSHIP_ACTION_EVIDENCE, /* record it in the superblock; code 1: stop serving, restart */
};

struct membership_action {
	enum membership_action_kind kind;
	uint8_t to, node;
	uint8_t code; /* RESULT: enum membership_result_code; NOTE: enum membership_note */
	bool is_indispensable; /* LEASE: see struct replica */
	uint32_t epoch;
	uint64_t lease_end_ns;
	uint64_t persist_seq;
	uint64_t id, index, value;
	struct raft_message message;
	struct raft_record record;
};

#define MEMBERSHIP_ACTIONS_MAX 80u
#define MEMBERSHIP_RECORDS_MAX 8u /* of them: what a step persists */

struct membership_actions {
	uint32_t count;
	struct membership_action list[MEMBERSHIP_ACTIONS_MAX];
};

uint64_t membership_size(const struct membership_config *config);
struct membership *membership_init(void *mem, const struct membership_config *config);

/* Recovery: as raft_recover, records of the view service in log order. */
void membership_recover(struct membership *m, const struct raft_record *record);

/*
 * The log is a ring (core/checkpoint.h). membership_restate: the piece at *cursor, from 0 on, of
 * all that a start must know of the view service; false: that was all. They are written in one go,
 * between steps. membership_recover_partly: before the first record: the oldest are gone.
 * membership_recover_restated: a CHECKPOINT_STATE was read; the other pieces follow.
 */
bool membership_restate(const struct membership *m, uint64_t *cursor, struct checkpoint_part *ret);
void membership_recover_partly(struct membership *m);
void membership_recover_restated(struct membership *m);

/*
 * membership_start: recovery is over. first: the state every founding node begins with, the same
 * at all (revision 1, no members yet, disk ids 0; voters: all that are wanted); used when nothing
 * was recovered and the node is not joining; NULL: none.
 */
void membership_start(struct membership *m, const struct membership_state *first, uint64_t now_ns);

/* membership_step: fills *actions (from zero). true: call again with TICK at once. */
bool membership_step(struct membership *m, const struct membership_event *event,
		     struct membership_actions *actions);
uint64_t membership_deadline_ns(const struct membership *m);

/* The newest agreed state; revision 0: none known yet. The view to install; epoch 0: none. */
const struct membership_state *membership_state(const struct membership *m);
const struct view *membership_installed(const struct membership *m);

/*
 * membership_has_wrong_engine: the engine agreed on is not what this node is formatted for: it
 * listens, and says nothing, so to the others it is a node that never came.
 */
bool membership_has_wrong_engine(const struct membership *m);

/*
 * membership_accepts: the frame's head makes sense; whose it really is, the step itself decides, by
 * the disk it names.
 */
bool membership_accepts(const struct membership *m, uint8_t from, uint32_t incarnation);

/* membership_ip: where frames for it go, host byte order; 0: not known. */
uint32_t membership_ip(const struct membership *m, uint8_t node);

/* Who a frame says it is from, and where it came from. */
struct membership_sender {
	uint32_t ip, incarnation, disk_id;
	uint8_t node; /* < NODES_MAX */
	bool asks;    /* membership_asks: it claims nothing yet */
};

/*
 * membership_locate: before anything else is done with a frame: may that node be there? false: drop
 * the frame. Its new address, if that is one, comes with the next step (MEMBERSHIP_ACTION_PEERS).
 */
bool membership_locate(struct membership *m, const struct membership_sender *from);

/*
 * membership_is_current: what this node knows is at least all that it knew before it began. Until
 * then it may go by a state that others, and itself, have left behind.
 */
bool membership_is_current(const struct membership *m);

/* membership_is_quiet: its last life may not serve any more, as far as this node can tell. */
bool membership_is_quiet(const struct membership *m, uint8_t node);

/*
 * membership_self: is this process the one node of that number (identity.c)? Before it is known
 * as that it takes part in nothing, and no frame but the view service's may leave the node.
 */
enum membership_self {
	LIFE_ASKS = 0,
	LIFE_PROVES, /* nothing speaks against it: it writes to its log */
	LIFE_KNOWN,
	LIFE_REFUSED, /* it asks, and another process with the same disk is there */
};
enum membership_self membership_self(const struct membership *m);

/* membership_asks: messages of a frame: their sender only asks whether it is that node. */
bool membership_asks(const uint8_t *messages, uint32_t bytes);

/*
 * membership_apart: two clusters have this id (split_brain.c): one whose disks are left, and one
 * that was founded without them, or is about to be. ret_rivals: bitmap: nodes of the other one.
 */
enum membership_apart {
	APART_NOT = 0,
	APART_WAITS, /* this node does not found: the others have data */
	APART_KEEPS, /* this node has data, and no majority; the others began without them */
	APART_LEADS, /* this node's cluster lives; the others have data that are not in it */
};
enum membership_apart membership_apart(const struct membership *m, uint8_t *ret_rivals);

/*
 * membership_owners: whom shards may listen to. ret_disk: by number, the disk that has it in what
 * is surely agreed on; 0: none yet. Returned: bitmap: under these numbers rivals speak.
 */
uint8_t membership_owners(const struct membership *m, uint32_t ret_disk[NODES_MAX]);

/* membership_unverified: bitmap of the recovered members not yet known to have reconciled. */
uint8_t membership_unverified(const struct membership *m);

/* membership_forgot: its disk was found to know less than it had promised, and still does. */
bool membership_forgot(const struct membership *m);

/* membership_has_twin: lately somebody else with that node's disk wanted to be that node. */
bool membership_has_twin(const struct membership *m, uint8_t node);

const struct raft *membership_raft(const struct membership *m);

/* membership_lease_end_ns: of this node; what the last ACTION_LEASE said. */
uint64_t membership_lease_end_ns(const struct membership *m);

/* membership_promised_ns: until when this voter has promised not to exclude the node; tests. */
uint64_t membership_promised_ns(const struct membership *m, uint8_t node);

/* What a node says of itself: what it holds, for people to see; and how late it is. */
struct membership_usage {
	uint64_t keys;
	uint32_t up_s;
	uint8_t space;	 /* enum space */
	bool known;	 /* false: it has not said yet */
	uint8_t late;	 /* stall.h */
};

/* What a node's last report said; for the status screen. Leader and voters know; others do not. */
struct membership_peer {
	uint64_t heard_ns;    /* 0: never */
	uint32_t incarnation; /* newest heard of */
	uint32_t epoch;
	uint64_t disk_ns, rtt_ns;
	uint8_t heard, stuck;
	uint8_t release; /* enum release; RELEASE_UNKNOWN before the first report */
	bool joined, failed, progress, slow;
	uint64_t holddown_ns; /* stays out until then */
	struct membership_usage usage;
};
const struct membership_peer *membership_peer(const struct membership *m, uint8_t node);

/* Returns the state of the paths to all NODES_MAX nodes. */
const struct congestion_path *membership_paths(const struct membership *m);

/*
 * membership_pause_ns: most nodes stand still for so long now and then, for want of processor time:
 * nobody need be taken for dead for that (raft_set_patience). 0: they do not.
 */
uint64_t membership_pause_ns(const struct membership *m);

/*
 * Returns the leader of the view service, or RAFT_NODE_NONE. A node that cannot reach the leader
 * learns its ID from the other nodes' reports.
 */
uint8_t membership_leader(const struct membership *m);

/* Returns the instance ID of the node's latest known process, or 0 if that is unknown. */
uint32_t membership_instance_id(const struct membership *m, uint8_t node);

/* Returns whether the node's latest known process has announced its end. */
bool membership_has_exited(const struct membership *m, uint8_t node);

/* membership_heard_ns: also an answer by which this node may begin; 0: it was never heard. */
uint64_t membership_heard_ns(const struct membership *m, uint8_t node);

/* clang-format off */
#define MEMBERSHIP_COUNTERS(X) \
	X(reports_sent) X(reports_received) X(grants_sent) X(grants_refused) X(leases) \
	X(leases_lost) X(views) X(exclusions) X(evictions) X(readmissions) X(promotions) \
	X(recoveries) X(acks_withheld) X(foreign) X(commands) X(proposals_lost)
/* clang-format on */

struct membership_counters {
#define MEMBERSHIP_COUNTER(name) uint64_t name;
	MEMBERSHIP_COUNTERS(MEMBERSHIP_COUNTER)
#undef MEMBERSHIP_COUNTER
};
const struct membership_counters *membership_counters(const struct membership *m);

void membership_check(const struct membership *m);

#endif
