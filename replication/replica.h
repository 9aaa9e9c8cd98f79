/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replica.h: the door to the protocol. One replica is one shard at one node, with either engine.
 * Events in, bounded actions out; no clock, no allocation after replica_init, no I/O. It holds back
 * every message that promises durability (an ACK, a client's OK) until EVENT_DURABLE covers the
 * record the promise rests on.
 */
#ifndef CAIRN_REPLICATION_REPLICA_H
#define CAIRN_REPLICATION_REPLICA_H

#include "replication/core/replica_config.h"
#include "replication/core/restate.h"
#include "replication/core/step.h"
#include "replication/core/value_meta.h"

struct replica;

/* replica_size: bytes of memory replica_init needs for this configuration; 16-byte aligned use. */
uint64_t replica_size(const struct replica_config *config);

/* replica_init: builds a replica in mem, which the caller owns and frees. Out-of-range: must(). */
struct replica *replica_init(void *mem, const struct replica_config *config);

/*
 * replica_step: one event. Fills *actions (from zero). The caller executes them, and then does what
 * the return value says until it is STEP_DONE.
 */
enum step_next replica_step(struct replica *r, const struct event *event, struct actions *actions);

/*
 * replica_deadline_ns: when the next EVENT_TICK is useful; UINT64_MAX never. Ticks may come
 * earlier or later.
 */
uint64_t replica_deadline_ns(const struct replica *r);

/*
 * replica_set_space: room of this node, as the worker sees it. keys: engine raft: how many updates
 * may be applied until it is called again, each of which may need a new entry; UINT32_MAX: any.
 */
void replica_set_space(struct replica *r, enum space space, uint32_t keys);

/*
 * replica_set_tight: engine raft: the store fills up: tombstones go although a node that is away
 * could do with them. Say so before there is no room for clients.
 */
void replica_set_tight(struct replica *r, bool tight);

/*
 * replica_set_old_view: engine raft: the view may be one from before this node began. The shard
 * does not follow that: a node that it names may be gone, and its number be given away.
 */
void replica_set_old_view(struct replica *r, bool is_old);

/*
 * replica_set_patience: engine raft: nodes stand still for so long now and then, and no shard needs
 * another leader for that (raft_set_patience).
 */
void replica_set_patience(struct replica *r, uint64_t pause_ns);

/*
 * replica_set_carry: what the network carries now: an update of a larger key and value is refused
 * as TOO_LARGE; payload_bytes: of the largest frame that this node's port takes, for clients to
 * know. replica_set_sure, after it: one above so many bytes may be too large: it is taken as lost
 * on its way here; its client sends it again, and by then more is known.
 * replica_holders: bitmap of those who have to get an update, this node too; engine raft: who does
 * not lead sends it to the leader. replica_there: the others that were heard lately.
 */
void replica_set_carry(struct replica *r, uint32_t update_bytes, uint32_t payload_bytes);
void replica_set_sure(struct replica *r, uint32_t update_bytes);
uint8_t replica_holders(const struct replica *r);
uint8_t replica_there(const struct replica *r);

/*
 * Bodies (docs/large-values.md): the caller keeps them, and gives no message to a replica whose
 * reference leads to a body that is not here whole.
 *
 * replica_set_values: this node takes values of up to 1 << log2 bytes; 0: none but those that a
 * message holds. replica_values: the largest that all nodes of the view take; 0: one has just come,
 * and has not said it yet; *ret_old: one that is of an earlier release and knows no references,
 * RAFT_NODE_NONE: all do.
 * replica_knows_bodies: so does the client of this session. replica_serves_bodies: it asks from
 * where it got the session: nobody else is sent much for a short question. replica_takes_value: the
 * value of this INV or COPY would become e's (NULL: no entry yet). replica_is_news: the update of
 * this request may have to be executed here: its value is needed. replica_answers: without it, from
 * what is known. If neither, it is dropped, and sent again. replica_defers: not yet: the node
 * asked before may still execute it, and the answer is WAIT. replica_needs_body: something
 * that waits here may yet write this reference into a key. replica_reference: that of an update in
 * a Raft message; false: there is none, or it is applied. replica_leads: engine raft: the term
 * in which this node leads; else 0.
 */
void replica_set_values(struct replica *r, uint8_t log2);
uint32_t replica_values(const struct replica *r, uint8_t *ret_old);
bool replica_knows_bodies(struct replica *r, uint64_t session);
bool replica_serves_bodies(struct replica *r, const struct wire_header *h, uint32_t ip);
bool replica_takes_value(const struct replica *r, const struct entry *e,
			 const struct wire_message *m);
bool replica_is_news(struct replica *r, const struct wire_header *h, const struct wire_message *m);
bool replica_answers(struct replica *r, const struct wire_header *h, const struct wire_message *m);
bool replica_defers(const struct replica *r, const struct wire_message *m);
bool replica_needs_body(const struct replica *r, struct op_ts name);
bool replica_reference(const struct replica *r, const struct raft_message *m,
		       struct reference *ret);
uint32_t replica_leads(const struct replica *r);

/*
 * replica_peer_down: that node's process, in that incarnation, will never send anything again.
 * Engine raft: who followed it stands at once. Call it before the step of a TICK.
 */
void replica_peer_down(struct replica *r, uint8_t node, uint32_t incarnation, uint64_t now_ns);

/*
 * replica_unapplied: engine raft: entries of the log that are not applied; else 0.
 */
uint64_t replica_unapplied(const struct replica *r);

/* replica_fail: the disk failed. No more promises: every request gets NOT_SERVING from here on. */
void replica_fail(struct replica *r);

/*
 * replica_apply_message: what STEP_APPLY is about: a key, and by type GET: the entry of it, NULL if
 * there is none; PUT: made when missing, with room for value_bytes, NULL only for want of room.
 */
const struct wire_message *replica_apply_message(const struct replica *r);

/*
 * replica_walk: how many entries of the store this FETCH wants at most, those with a version above
 * *ret_above (store_walk); 0: no walk. At most WALK_STUBS_MAX.
 */
uint32_t replica_walk(const struct replica *r, const struct wire_message *fetch,
		      uint64_t *ret_above);

/*
 * replica_scan: the place in the store from which this SCAN goes on; false: its cursor is none of
 * this node's life (scan.h).
 */
bool replica_scan(const struct replica *r, const struct wire_message *scan, uint32_t *ret_place);

/* replica_walk_from: STEP_WALK: the store index at which the walk goes on. */
uint32_t replica_walk_from(const struct replica *r);

/*
 * replica_proven: false: this node has not heard yet whether what e holds, from before it was left
 * out, still stands: a joiner treats it as absent.
 */
bool replica_proven(const struct replica *r, const struct entry *e);

/* replica_raft: the shard's Raft core, NULL with engine Hermes. For tests and status. */
const struct raft *replica_raft(const struct replica *r);

/*
 * replica_raft_nodes: engine raft: bitmap of the nodes that a raft shard may count on, as far as
 * this node knows; they must not be forgotten yet. 0 with engine Hermes.
 */
uint8_t replica_raft_nodes(const struct replica *r);

/* replica_can_hold: false when the next INV could not be acknowledged for want of room; drop it. */
bool replica_can_hold(const struct replica *r);

/*
 * replica_peer_incarnation: the peer's incarnation this node talks to, 0: none. The worker puts it
 * into the header of peer frames.
 */
uint32_t replica_peer_incarnation(const struct replica *r, uint8_t node);

/*
 * replica_epoch: of the installed view; 0: none yet. Goes into the header of peer frames. Frames of
 * another epoch are dropped, so that an ACK from before a change never meets one from after it.
 */
uint32_t replica_epoch(const struct replica *r);

/* replica_view: the view installed; epoch 0: none yet. */
const struct view *replica_view(const struct replica *r);

/*
 * replica_retired: this node was in the write set and was then left out. It takes part in no view
 * any more: it must be restarted, with a new incarnation.
 */
bool replica_retired(const struct replica *r);

/*
 * replica_lease_ns: when the lease for the installed view ends. A read reply (action.lease) may
 * leave only when the clock, read after its value was copied, is below; otherwise it becomes
 * NOT_SERVING.
 */
uint64_t replica_lease_ns(const struct replica *r);

/*
 * replica_joined: this shadow holds, durably, everything committed (H-LAG-JOIN); the view service
 * may make it a member.
 */
bool replica_joined(const struct replica *r);

/*
 * replica_copying: engine raft: it lacks more than the log in memory holds, and copies it, or is
 * about to; until it has, reads there wait.
 */
bool replica_copying(const struct replica *r);

/*
 * replica_makes_way: a node that copies and lacks room: what it holds from before goes first.
 * False: there is none.
 */
bool replica_makes_way(struct replica *r);

/*
 * replica_alone_short: for a shadow that lacks room, and has nothing to make way: all members have
 * room, so their data does not fit it.
 */
bool replica_alone_short(const struct replica *r);

/*
 * Tombstones. replica_can_collect: the entry is one that can be forgotten now. replica_collect: it
 * is; the caller removes the entry next. replica_unsure: it could be, but for word that all have
 * it, which was lost, or was before this life: EVENT_ASSURE asks for it. replica_floor: no
 * tombstone that this node has forgotten had a larger version; a key without entry gets its next
 * versions above it.
 */
bool replica_can_collect(const struct replica *r, const struct entry *e);
bool replica_unsure(const struct replica *r, const struct entry *e);
void replica_collect(struct replica *r, const struct entry *e);
uint64_t replica_floor(const struct replica *r);

/*
 * Recovery, records in log order, before the first step. replica_recover: this update (message as
 * an INV would carry it) is about to be merged into e, NULL if the key has none; returns what
 * entry->outcome is to be if it is merged; hash: the key's, as the store knows it; moved: it was
 * written again (replica_restate). _note, _reset: for the other kinds of records; a note without
 * client carries a floor.
 */
uint32_t replica_recover(struct replica *r, const struct entry *e, const struct wire_message *m,
			 uint64_t hash, bool moved);
void replica_recover_note(struct replica *r, const struct request_id *request_id, struct op_ts ts);
void replica_recover_reset(struct replica *r);
/* replica_recover_rejoin: keys stay, what is known about clients goes. */
void replica_recover_rejoin(struct replica *r);
/*
 * replica_recover_raft: a Raft record of this shard. STEP_APPLY: before the next record, entries
 * must be applied as in replica_step, whose actions are none then. Merged entries of UPDATE records
 * are to be Valid with engine raft.
 */
enum step_next replica_recover_raft(struct replica *r, const struct raft_record *record);
/*
 * replica_recover_told: those entries do what the log says that they did; else what they say.
 */
bool replica_recover_told(const struct replica *r);
/*
 * replica_recover_forget: a tombstone of this version was forgotten, which is to be removed next.
 * STEP_APPLY: before that, as above: entries up to it had been applied, and find it there.
 */
enum step_next replica_recover_forget(struct replica *r, uint64_t version);

/*
 * The log's oldest part is given up now and then (core/restate.h), between steps.
 * replica_restate: the piece at *cursor, from 0 on, of what must be written again first; false:
 * that was all. The first three are written in one go. replica_hold_log: engine raft: until it is
 * called again the shard's log takes no entries.
 * replica_copy_waits: engine raft: a copy of the shard is there but for its end in the log;
 * *ret_bytes: what replica_restate_bytes will be by that. replica_log_copy: it may go there, and is
 * counted from now on. replica_log_copy_anew: it goes there once more: what it began with is to go.
 * replica_copies_clients: engine hermes: what is known of clients comes from another node now, and
 * counts in replica_restate_bytes at once; replica_copy_later: the next of it is asked for then.
 * replica_tell_effects: engine raft: a record that must come before those, and before a key of the
 * shard that is written again; false: none.
 * replica_log_needs: sequence of the oldest record that must stay beside keys and pieces; 0: one of
 * before this start; UINT64_MAX: none. entries: also those that the pieces have if asked for.
 * replica_logged_again: they have been written, from this sequence on.
 * replica_restate_bytes: what the pieces take in the log, at most, but for entries: those take
 * replica_open_bytes. replica_told_bytes: what of that a start found told already.
 * replica_is_counted: that takes no time to say.
 * replica_request_id: whose update the key's newest is; {0, 0}: not known.
 */
bool replica_restate(const struct replica *r, uint64_t *cursor, struct restatement *ret);
bool replica_tell_effects(struct replica *r, struct restatement *ret);
uint64_t replica_log_needs(const struct replica *r, bool entries);
uint64_t replica_restate_bytes(const struct replica *r);
uint64_t replica_told_bytes(const struct replica *r);
bool replica_is_counted(const struct replica *r);
uint64_t replica_open_bytes(const struct replica *r);
void replica_logged_again(struct replica *r, uint64_t seq);
void replica_hold_log(struct replica *r, bool hold);
bool replica_copy_waits(const struct replica *r, uint64_t *ret_bytes);
void replica_log_copy(struct replica *r);
void replica_log_copy_anew(struct replica *r);
bool replica_copies_clients(const struct replica *r);
void replica_copy_later(struct replica *r, uint64_t until_ns);
struct request_id replica_request_id(const struct replica *r, const struct entry *e);

/*
 * replica_recover_begin: before the first record; _end: after the last one. _state, _session: what
 * was restated; false: malformed. goes_on: with what was restated before this state. _stated: that
 * was all.
 */
void replica_recover_begin(struct replica *r, enum log_kind kind);
void replica_recover_end(struct replica *r);
bool replica_recover_state(struct replica *r, const uint8_t *data, uint32_t bytes, bool goes_on);
bool replica_recover_session(struct replica *r, const uint8_t *data, uint32_t bytes);
void replica_recover_stated(struct replica *r);

/* replica_entry_key: of the command in a Raft entry of a shard; its length, 0: there is none. */
uint32_t replica_entry_key(const uint8_t *data, uint32_t bytes, const uint8_t **ret_key);

/*
 * replica_carried: the client's update that a Raft message of a shard carries, to the leader or
 * from it: its key and request_id, for whoever watches. false: it carries none.
 */
bool replica_carried(const struct raft_message *m, struct wire_message *ret_update);

/* replica_linked: this node is a member of the view; engine raft: it knows who leads. */
bool replica_linked(const struct replica *r);

/* replica_peers_heard: peers that spoke recently (within 50 HELLO intervals of the last event). */
uint32_t replica_peers_heard(const struct replica *r);

/*
 * replica_heard: bitmap of this node and of the nodes in the view that spoke, in this epoch, less
 * than within_ns ago. replica_stuck: bitmap of nodes whose acknowledgement some update has awaited
 * for longer than older_ns, give or take a factor of two; looks only when something was sent again.
 */
uint8_t replica_heard(const struct replica *r, uint64_t now_ns, uint64_t within_ns);
uint8_t replica_stuck(struct replica *r, uint64_t older_ns);

/*
 * replica_entry_can_shrink: no op of this node still counts on more room in the entry's blob than
 * its value takes now; a number may become any other.
 */
bool replica_entry_can_shrink(const struct entry *e);

/* replica_session_known: the session of a request exists, so that it may cost memory. */
bool replica_session_known(struct replica *r, const struct wire_header *header);

/*
 * replica_session_moved: the session of this number is there but for the upper half, which is told
 * to one address alone: its client speaks from another one.
 */
bool replica_session_moved(const struct replica *r, uint64_t number);

const struct replica_config *replica_config(const struct replica *r);
const struct replica_counters *replica_counters(const struct replica *r);

/* replica_ops: ops under way or queued now; 0 when quiet. */
uint32_t replica_ops(const struct replica *r);

/* replica_check: full invariant check of the replica's own tables (debug, simulator). */
void replica_check(const struct replica *r);

#endif
