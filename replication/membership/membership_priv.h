/* SPDX-License-Identifier: Apache-2.0 */
/*
 * membership_priv.h: the inside of the view service, shared by membership.c (door, states), log.c,
 * lease.c (reports, grants, promises), plan.c (the leader's next step), watch.c (the leader's
 * picture of the nodes), address.c (their addresses and names), identity.c (is this the one process
 * of its node?), split_brain.c (is there another cluster?), usage.c (what nodes hold), command.c
 * (operators), state.c and wire.c (bytes).
 * Nobody else includes it, except tests that look inside.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_MEMBERSHIP_PRIV_H
#define CAIRN_REPLICATION_MEMBERSHIP_MEMBERSHIP_PRIV_H

#include "replication/core/wire/raft_wire.h"
#include "replication/membership/cadence.h"
#include "replication/membership/disk_stall.h"
#include "replication/membership/evidence.h"
#include "replication/membership/founding.h"
#include "replication/membership/version.h"
#include "replication/membership/wire.h"

#define MEMBERSHIP_SELF UINT32_MAX /* in an entry, epoch and since: the entry's own index */

/* The view service's log is tiny: states of a few hundred bytes, few of them open. */
#define MEMBERSHIP_ENTRIES_MAX 256u
#define MEMBERSHIP_OPEN_MAX    8u
#define MEMBERSHIP_COMPACT     64u /* applied entries kept for members that lag a little */
#define MEMBERSHIP_COMMANDS    8u  /* of operators, under way or just answered */
#define MEMBERSHIP_NOTES       16u /* waiting to be told */
#define COMMAND_ATTEMPTS       20u
#define EVICTIONS_SHIFT_MAX    5u

/* ---- the service ----------------------------------------------------------------------------- */

/* promise: what this voter promised a member. */
struct membership_promise {
	uint32_t incarnation; /* 0: nothing */
	uint64_t until_ns;
};

/* grants: what this member was granted, by voter. */
struct membership_grants {
	uint64_t since[NODES_MAX];	  /* 0: nothing */
	struct raft_conf conf[NODES_MAX]; /* what that voter's newest grant named */
	uint64_t conf_index[NODES_MAX];
};

/* See confirmation.h. */
struct confirmation {
	uint64_t started, done;
	struct membership_grants votes; /* `since` is the latest round that the voter confirmed */
	uint8_t nearest;		/* bitmap of the peers to ask; 0: all voters */
	uint64_t first_broadcast;	/* the round from which all voters were last asked */
	uint64_t retry_ns;		/* when the rounds in flight count as lost */
	uint64_t broadcast_ns;		/* when to ask all voters again */
};

/* watch: what the leader has been noticing about one node, and since when (0: not). */
struct membership_watch {
	uint64_t apart_ns[NODES_MAX]; /* one of the two does not hear the other */
	uint64_t stuck_ns[NODES_MAX]; /* its updates wait for that one */
	uint64_t slow_ns;
	uint64_t hung_ns;     /* its workers do not go round */
	uint64_t well_ns;     /* out of the view, and nothing speaks against its return, since */
	uint64_t left_out_ns; /* left out while alive */
	uint64_t copies_ns;   /* it copies since, or has done so since */
	uint64_t joined_ns;   /* since when it has caught up, but is no voter yet */
	uint64_t in_vain_ns;  /* it copied for so long, and was left out soon after */
	uint64_t disk_ns;     /* what its disk takes, as it said last */
	uint64_t write_ns;    /* the same when it last rose, at wrote_ns */
	uint64_t wrote_ns;
	bool late;	/* it stands still too much, and most others do not */
	bool ghost;	/* left out as dead, it spoke again, in the same life */
	bool told_dead; /* NOTE_DEAD was said */
};

/* address: where another node is, or may be. Addresses in host byte order. */
struct membership_address {
	uint32_t ip;   /* frames go there; 0: not known */
	uint32_t home; /* its newest life, `incarnation`, spoke from there; 0: none */
	uint32_t incarnation;
	uint32_t told;	      /* by the state agreed on, or on its way */
	uint32_t reported_ip; /* another node has found it there; 0: no */
	uint32_t shown;	      /* its disk, as this node was told while it asked; 0: it was not */
	uint32_t stray;	      /* who says to be it, and is not believed, speaks from there */
	uint64_t since_ns;    /* that frames go to ip */
	uint64_t stuck_ns;    /* its last identity question after a long wait; 0: none */
	uint64_t stray_ns, strayed_ns; /* heard there first, last */
	bool stray_told;
};

/* hearing: what a node holds, as far as it has come. */
struct membership_usage_parts {
	uint64_t first; /* sequence of the report that brought its first part */
	uint8_t parts;	/* bitmap */
	uint8_t bytes[USAGE_BYTES];
};

/* life: the process that counts as the node of that number. */
struct membership_life {
	uint32_t life;	  /* 0: none was heard of */
	uint32_t disk_id; /* of its disk */
	uint32_t next;	  /* has asked, and may begin; 0: nobody */
	uint64_t next_ns;
	uint64_t mark; /* its logs are at least so long */
	/* When that process last introduced itself. */
	uint64_t heard_ns;
	bool forgot;   /* it is still making up for what its disk had forgotten */
	bool suspect, overridden; /* trust.h */
	uint32_t resumed; /* the life whose disk an operator has accepted */
	uint32_t founder; /* the unregistered disk to which an operator has given a vote */
	uint32_t twin; /* the last one refused, and what it said */
	uint32_t twin_count, twin_words;
	uint64_t twin_ns; /* it surely lived then; 0: never */
};

/* rival: a disk of another founding that has that number there. */
struct membership_rival {
	uint32_t disk_id, words; /* 0: none; so often it was heard to be one */
	uint64_t heard_ns;
	bool data, led; /* as it says */
};

/* self: what this node has been told of itself. */
struct membership_own_life {
	enum membership_self state;
	bool counted; /* began, wrote are known */
	bool forgot, suspect, overridden, may_found;
	uint64_t waited_ns, waited_at_ns; /* the timer of the wait (trust.c), and its last update */
	uint32_t wrote, entries, count;
	uint32_t settled; /* count when it was known: answers to older questions are late */
	uint64_t began;
	uint64_t asked_ns, answered_ns; /* first */
	struct logged_conf {
		struct raft_conf conf;
		uint32_t last_term; /* of that log */
		uint64_t index;
	} told; /* the newest one that a peer has reported */
	uint8_t verdict[NODES_MAX]; /* enum membership_verdict */
	uint64_t verdict_ns[NODES_MAX];
	uint32_t voter[NODES_MAX];    /* the incarnation that said it */
	uint32_t question[NODES_MAX]; /* the count of the question that it answers */
	bool voter_asks[NODES_MAX];   /* it was not known itself */
};

/* asked: a command, where it was given and at the leader. Answered ones stay, for copies. */
struct membership_asked {
	bool used, answered;
	bool decided; /* refused, or done at once: code is the answer */
	bool sent;    /* to some leader */
	uint8_t from; /* own node: an operator here */
	uint8_t code;
	uint8_t attempts; /* forwarded so often */
	uint64_t index;	  /* of the entry it became; 0: none */
	uint32_t term;
	uint64_t due_ns; /* the next attempt */
	uint64_t used_ns;
	struct membership_command command;
};

/* Identifies a forwarded command, or one transmission of it, within a term. */
struct command_stamp {
	uint32_t term;
	uint64_t seq;
};

/* What the next TICKs have to give to the Raft core, one at a time. */
struct membership_pending {
	bool propose, configure, transfer, restored, compact;
	uint8_t transfer_to;
	uint64_t restored_index;
	struct raft_conf conf;
	struct membership_state state;
	int32_t asked; /* index of the command it carries out, or -1 */
};

struct membership {
	struct membership_config config;
	struct membership_counters counters;
	struct raft *raft;
	struct raft_actions raft_actions;

	struct membership_state agreed; /* the newest one known to be agreed on */
	struct membership_state latest; /* the newest in this node's log, agreed on or not */
	struct membership_state sure;	/* the newest there that another one was made of */
	uint64_t applied;
	struct view view;
	uint8_t reach; /* bitmap: nodes with an address, this one excepted */

	uint64_t now_ns, start_ns;
	uint64_t awake_ns;  /* start_ns, and as much later as it did not run since */
	uint64_t report_ns; /* the next one is due */
	uint64_t report_seq;
	uint64_t persist_next;
	bool started, failed, restart_told, peers_changed;
	bool partly;	 /* recovery: its state was not read yet, and what came before it is gone */
	bool raft_again; /* the core has more to say */
	bool lead;	 /* NOTE_LEADER was said */
	bool ready;	 /* membership_leads, when last looked at */
	uint32_t lead_term;
	uint64_t lead_ns;

	/* Voter. */
	uint64_t boot_ns; /* what its last life promised has run out by then */
	struct membership_promise promise[NODES_MAX];
	uint64_t joint_index; /* of the entry that entered a joint conf, waited for below */
	uint32_t joint_term;
	uint64_t joint_ns;	/* promises made before it have run out by then */
	uint64_t hold;		/* told to the Raft core */
	uint64_t hold_wanted;	/* to be told next */
	uint64_t durable;	/* of this node's log, as last heard */
	uint64_t durable_given; /* told to the Raft core */

	/* Member. */
	struct membership_grants leased; /* since: ns: when it was asked for */
	struct confirmation confirmation;
	uint64_t lease_end_ns;
	uint32_t lease_epoch;
	uint64_t gave_up_seq; /* grants for reports up to it are void */
	bool giving_up;
	uint8_t release_asked_by; /* bitmap of the leader whose last grant had GRANT_RELEASE */

	struct membership_health health;
	struct membership_peer peer[NODES_MAX];
	struct membership_usage_parts hearing[NODES_MAX];
	uint8_t usage_out[USAGE_BYTES];
	uint64_t peer_seq[NODES_MAX];
	uint8_t announced[NODES_MAX]; /* see version_release_of */
	uint8_t logged[NODES_MAX];    /* see version_logged_at */
	uint32_t peer_disk_id[NODES_MAX];
	uint32_t peer_down[NODES_MAX];		  /* incarnations up to it are known to be over */
	struct membership_report last[NODES_MAX]; /* reports, as they came */
	struct membership_address address[NODES_MAX];
	char called[NODES_MAX][MEMBERSHIP_NAME_BYTES]; /* others, by themselves; "": not known */

	struct membership_life life[NODES_MAX];
	struct membership_own_life self;
	struct evidence evidence;
	struct cadence cadence;
	struct disk_stall disk_stall;
	struct membership_rival rival[NODES_MAX];
	uint8_t strangers; /* bitmap: they asked, and say that they have data: they are asked, too
			    */

	/* Leader. */
	struct membership_watch watch[NODES_MAX];
	struct congestion congestion[NODES_MAX];
	struct congestion_path paths[NODES_MAX];
	uint64_t pause_ns;   /* membership_pause_ns */
	uint64_t stopped_ns; /* plan_look: since when */
	uint64_t renewal_ns; /* renew_view: not before then */
	uint64_t proposed;   /* index of the proposal under way; 0: none */
	uint64_t all_gone_ns;  /* every member of the view is gone, since */
	uint64_t hand_over_ns; /* it asked another one to lead; until then it waits */
	uint32_t hand_overs;   /* in vain, in a row */
	uint64_t give_way_ns;  /* not before then it looks for a better leader again */
	struct membership_pending pending;
	struct membership_asked asked[MEMBERSHIP_COMMANDS];
	struct command_stamp command_accepted[NODES_MAX]; /* latest transmission from each node */
	struct command_stamp command_taken[NODES_MAX];	  /* latest new command; seq is its ID */
	uint32_t commands_sent;

	uint64_t leader_commit; /* highest that any leader has spoken of in this life */
	bool current;		/* membership_is_current */
	bool view_untold;	/* no NOTE_VIEW of the installed view yet */
	struct membership_action note[MEMBERSHIP_NOTES];
	uint32_t notes;

	/* Bytes that actions point at until they are executed. */
	uint8_t report_out[MEMBERSHIP_REPORT_BYTES];
	uint8_t grant_out[MEMBERSHIP_GRANT_MAX];
	uint8_t command_out[MEMBERSHIP_COMMANDS][MEMBERSHIP_COMMAND_BYTES];
	uint8_t result_out[MEMBERSHIP_COMMANDS][MEMBERSHIP_RESULT_BYTES];
	uint8_t entry_out[MEMBERSHIP_STATE_BYTES];
	uint8_t contact_out[MEMBERSHIP_CONTACT_BYTES];
	uint8_t question_out[MEMBERSHIP_QUESTION_BYTES];
	uint8_t answer_out[MEMBERSHIP_ANSWER_BYTES];
};

static inline uint8_t membership_bit(uint8_t node)
{
	return (uint8_t)(1u << node);
}

static inline bool membership_has(uint8_t set, uint8_t node)
{
	return (set >> node & 1) != 0;
}

/* membership_witness: it is one now; who is to replace one comes when that one goes. */
static inline bool membership_witness(const struct membership_state *s, uint8_t node)
{
	const struct membership_node *n = &s->node[node];

	return n->want == WANT_WITNESS && n->replaces == 0 && !(n->flags & MEMBER_LEAVING);
}

static inline uint8_t membership_write_set(const struct membership_state *s)
{
	return s->members | s->shadows;
}

/* membership.c, for the others */
struct membership_action *membership_act(struct membership_actions *a,
					 enum membership_action_kind kind);
struct raft_message *membership_send(struct membership_actions *a, uint8_t to, uint8_t type,
				     const uint8_t *payload, uint32_t bytes);
void membership_note(struct membership *m, enum membership_note note, uint8_t node, uint64_t value);
/* Returns whether a state that a peer shows, outside the Raft log, follows the agreed one. */
bool membership_is_newer(const struct membership *m, const struct membership_state *s);
/* membership_adopt: this state is agreed on; installs what follows from it. */
void membership_adopt(struct membership *m, const struct membership_state *s,
		      struct membership_actions *a);
bool membership_leads(const struct membership *m);
void membership_want_restart(struct membership *m, uint32_t floor, struct membership_actions *a);
/* The same for an excluded node. It does nothing while the node's disk is stalled. */
void membership_restart_to_rejoin(struct membership *m, uint32_t floor,
				  struct membership_actions *a);
/*
 * membership_entry_state: the state an entry makes out of the one before; false: it was made from
 * another one, and makes nothing.
 */
bool membership_entry_state(const struct raft_entry *e, const struct membership_state *before,
			    struct membership_state *ret_state);

/*
 * membership_node_of: as agreed on; of a newcomer, whose votes that may take, as in the log. Also
 * if that names another disk: nobody does before all agree that the number has none (plan.c).
 */
const struct membership_node *membership_node_of(const struct membership *m, uint8_t node);
/*
 * membership_disk_id_of: the disk agreed on; else the one that the log names: who starts again does
 * not know that the last entries of its log are agreed on. 0: not named yet.
 */
uint32_t membership_disk_id_of(const struct membership *m, uint8_t node);
/* membership_believes_all: it is not itself named by what it knows, and reads others' history. */
bool membership_believes_all(const struct membership *m);

/*
 * membership_is_owner: the sender is the node of that number, on the disk agreed on, or may yet be
 * named as that. Nobody else is told to begin above an incarnation. membership_is_known: it is
 * listened to; who believes everybody listens to all.
 */
bool membership_is_owner(const struct membership *m, const struct membership_event *ev);
bool membership_is_known(const struct membership *m, const struct membership_event *ev);

/*
 * Returns whether another disk is registered for the sender's ID, as far as this node knows. An
 * unregistered node still accepts history from such a sender, but never counts it as that node.
 */
bool membership_has_other_disk(const struct membership *m, const struct membership_event *ev);
/* membership_is_settled: that number has no owner, or one whose disk is known. */
bool membership_is_settled(const struct membership_node *node);

/*
 * membership_show: the state agreed on, to a disk that knows no newer one than `revision`.
 * membership_dismiss: the same, where that state does without it. _show_state: that one.
 */
void membership_dismiss(struct membership *m, const struct membership_event *ev, uint64_t revision,
			struct membership_actions *a);
void membership_show(struct membership *m, const struct membership_event *ev, uint64_t revision,
		     struct membership_actions *a);
void membership_show_state(struct membership *m, const struct membership_event *ev,
			   const struct membership_state *s, struct membership_actions *a);

/*
 * membership_state_is_whole: nothing in it is left to the entry that brings it, and a view follows
 * from it. What others show, and what an entry has made, must be that.
 */
bool membership_state_is_whole(const struct membership_state *s);

/* membership_same_peers: the same nodes at the same addresses. */
bool membership_same_peers(const struct membership_state *a, const struct membership_state *b);

/*
 * log.c. membership_give: one event for the Raft core, and all that follows from it; returns what
 * was proposed. _pending: the next of what waits; false: nothing does. _durable: what is durable.
 */
uint64_t membership_give(struct membership *m, struct raft_event *ev, struct membership_actions *a);
bool membership_give_pending(struct membership *m, struct membership_actions *a);
void membership_give_durable(struct membership *m, struct membership_actions *a);
bool membership_has_pending(const struct membership *m);

/*
 * identity.c. identity_turn: after every event, until this node is known. identity_on_message:
 * true: the message is not for anybody else. identity_speaks: a report of that sequence is by the
 * life that counts. identity_send: to all, what this one is. identity_others: voters that it was
 * told of, and whom its own log does not know: they have the newest state. identity_knows_disk: to
 * one that asks that disk is the node's, as the end of its log has it, or as it was told: what is
 * agreed on it reads later.
 */
void identity_start(struct membership *m);
uint32_t identity_life(const struct membership *m); /* what its reports are numbered with */
bool identity_is_known(const struct membership *m);
/* Whether the node's disk is marked as stale, so that the node has no vote after a restart. */
bool identity_is_stale(const struct membership *m, uint8_t node);
bool identity_knows_disk(const struct membership *m, uint8_t node, uint32_t disk_id);
void identity_turn(struct membership *m, struct membership_actions *a);
bool identity_on_message(struct membership *m, const struct membership_event *ev,
			 struct membership_actions *a);
void identity_on_health(struct membership *m, struct membership_actions *a);
bool identity_speaks(const struct membership *m, const struct membership_event *ev, uint64_t seq);
void identity_send(struct membership *m, struct membership_actions *a);
uint8_t identity_others(const struct membership *m);

/* lease.c. lease_newer_life: what was promised to the last one is void: it has ended. */
void lease_newer_life(struct membership *m, uint8_t node, uint32_t incarnation);
uint64_t lease_promise_ns(const struct membership *m); /* how long a grant binds the voter */
void lease_start(struct membership *m);
void lease_look_at_log(struct membership *m); /* entries have come or gone: what must be held */
void lease_send_report(struct membership *m, struct membership_actions *a);
void lease_report_to_voters(struct membership *m, struct membership_actions *a);
/* Returns whether this node is a working member as far as it knows. */
bool lease_may_request(const struct membership *m);
/* Returns whether this node is a voter whose log, committed or not, keeps that member. */
bool lease_may_grant(const struct membership *m, uint8_t node, uint32_t incarnation);
void lease_take_grant(struct membership_grants *grants, uint8_t from, uint64_t since,
		      const struct membership_grant *g);
/* Returns the highest `since` that a majority has reached, or 0. */
uint64_t lease_granted(const struct membership *m, const struct membership_grants *grants);
void lease_on_report(struct membership *m, const struct membership_event *ev,
		     struct membership_actions *a);
void lease_on_grant(struct membership *m, const struct membership_event *ev,
		    struct membership_actions *a);
void lease_update(struct membership *m, struct membership_actions *a);
void lease_on_peer_down(struct membership *m, uint8_t node, uint32_t incarnation,
			struct membership_actions *a);
/* lease_send_end: to all, that this node has ended. */
void lease_send_end(struct membership *m, struct membership_actions *a);

/* confirmation.c */
void confirmation_start(struct membership *m, struct membership_actions *a);
void confirmation_on_request(struct membership *m, const struct membership_event *ev,
			     struct membership_actions *a);
void confirmation_on_response(struct membership *m, const struct membership_event *ev);
void confirmation_on_report(struct membership *m, uint64_t seq);
void confirmation_on_grant(struct membership *m, uint8_t from, const struct membership_grant *g);

/* watch.c */
bool watch_alive(const struct membership *m, uint8_t node);
uint8_t watch_running(const struct membership *m); /* bitmap of the nodes that are alive */
/* watch_silent_ns: how long nothing has come from it while this node ran. */
uint64_t watch_silent_ns(const struct membership *m, uint8_t node);
/* watch_is_down: the life that was last heard of is over, says its supervisor. */
bool watch_is_down(const struct membership *m, uint8_t node);
/* watch_hears_majority: of the voters. */
bool watch_hears_majority(const struct membership *m);
/*
 * watch_patience_ns: the node is dead when it is silent for longer: longer than nodes stand still
 * here. watch_was_away: this node itself did not run for so long.
 */
uint64_t watch_patience_ns(const struct membership *m, uint8_t node);
void watch_was_away(struct membership *m, uint64_t ns);
/* watch_has_down_member: one such node is still in the write set. */
bool watch_has_down_member(const struct membership *m);
void watch_look(struct membership *m);
void watch_measure(struct membership *m, uint8_t node, uint64_t sent_ns); /* of a report */
/* watch_worst_connected: nodes of `set` that cannot stay in a view with the others. */
uint8_t watch_worst_connected(struct membership *m, uint8_t set);
bool watch_is_slow(const struct membership *m, uint8_t node);
/* watch_is_late: it is slow for want of processor time. */
bool watch_is_late(const struct membership *m, uint8_t node);
/* watch_tell_slow: notes what makes it slow: its processor, its disk or its links. */
void watch_tell_slow(struct membership *m, uint8_t node);
bool watch_is_hung(const struct membership *m, uint8_t node);
/* watch_holddown_ns: as often as it was left out in a row. */
uint64_t watch_holddown_ns(const struct membership *m, uint8_t node);
bool watch_may_return(struct membership *m, uint8_t node);

/* address.c. address_follow: what is agreed on, or in the log, has changed. */
void address_start(struct membership *m);
void address_follow(struct membership *m);
/* address_look: every heartbeat. */
void address_look(struct membership *m, struct membership_actions *a);
void address_on_contact(struct membership *m, const struct membership_event *ev);
/* Handles identity question number `count` of a node that the voters have not accepted yet. */
void address_on_question(struct membership *m, uint8_t asker, uint32_t count,
			 struct membership_actions *a);
/* address_shown: a state that this node, which only asks so far, may not take for its own yet. */
void address_shown(struct membership *m, const struct membership_state *s);
/* address_plan: the leader writes down what is new. address_command: VERB_ADDRESS. */
bool address_plan(struct membership *m);
uint8_t address_command(const struct membership *m, struct membership_state *s,
			const struct membership_command *c);

/* usage.c. usage_tell: a part of what this node holds; r->seq says which. _hear: of another. */
void usage_tell(struct membership *m, struct membership_report *r);
void usage_hear(struct membership *m, uint8_t node, const struct membership_report *r);

/* shard_voters.c. Whether the voters of the view service follow those of Raft shards. */
bool shard_voters_are_followed(const struct membership *m);
/* Returns the next voters on the way to `wanted`, which may be the present ones. */
uint8_t shard_voters_next(const struct membership *m, uint8_t wanted);

/*
 * plan.c. plan_edit: the state the leader proposes next, to be changed. plan_look: every heartbeat,
 * whoever leads: do members stop all updates, whom others could replace?
 */
void plan_next(struct membership *m);
void plan_look(struct membership *m);
struct membership_state *plan_edit(struct membership *m);
/* plan_has_restarted: the node runs on its own disk, in an incarnation that no view has named. */
bool plan_has_restarted(const struct membership *m, uint8_t node);
bool plan_is_unwanted(const struct membership_node *node);
/*
 * Raft engine: whether a node that is being removed must serve because every member that is to stay
 * is down. The shards may still have a quorum, but only a member serves clients.
 */
bool plan_is_last_resort(const struct membership *m, uint8_t node);
/* plan_admit: records in s that the node's newest incarnation enters the write set. */
void plan_admit(struct membership *m, struct membership_state *s, uint8_t node);

/* restart.c. restart_track_standbys: called for every proposal that changes the view. */
void restart_track_standbys(const struct membership_state *before, struct membership_state *next);
/* restart_candidates: bitmap of the nodes whose disks should hold every acknowledged write. */
uint8_t restart_candidates(const struct membership *m);
/*
 * restart_plan: waits up to recover_ns for all candidates, then proposes those that are present as
 * members. survivors: the unverified members that still run. Returns true if it proposed or waits.
 */
bool restart_plan(struct membership *m, uint8_t survivors);
/* Whether these members are sure to have every acknowledged write once they have reconciled. */
bool restart_may_continue(const struct membership *m, uint8_t members);
/* Proposes the view that follows a restart view, once its members have reconciled. */
bool restart_finish(struct membership *m);

/*
 * copies.c. copies_follow: s was made from `before`, and has other nodes: copies_min, too, if it
 * was as usual before. copies_choose: an operator wants so many. copies_plan: nodes are there that
 * were awaited: makes that the next proposal. true: done so.
 */
void copies_follow(const struct membership *m, const struct membership_state *before,
		   struct membership_state *s);
void copies_choose(const struct membership *m, struct membership_state *s, uint8_t copies);
bool copies_plan(struct membership *m);

/* command.c */
void command_on_event(struct membership *m, const struct membership_event *ev,
		      struct membership_actions *a);
void command_on_message(struct membership *m, const struct membership_event *ev,
			struct membership_actions *a);
/* command_applied: the entry at index was applied; took: its state counts. */
void command_applied(struct membership *m, uint64_t index, uint32_t term, bool took,
		     struct membership_actions *a);
void command_tick(struct membership *m, struct membership_actions *a);
/* command_plan: a command waits for the leader: makes it the next proposal. true: done so. */
bool command_plan(struct membership *m);

#endif
