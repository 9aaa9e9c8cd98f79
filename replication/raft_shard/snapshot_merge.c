/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Merges a snapshot into the keys that the receiver already has. A key is only ever replaced by a
 * newer version, or removed because a committed entry deleted it. If the donor is lost during the
 * transfer, the receiver therefore still holds every write that it held before, or a successor.
 *
 * Deletes normally arrive as tombstones. If the donor has collected some that the receiver needs, a
 * full pass marks every key that the donor sends and then prunes the unmarked ones. Pruning raises
 * the tombstone floor above the applied index, in memory and on disk. Such a state is void: the
 * entries that follow the applied index would miss the pruned keys, so none is applied until a full
 * pass completes.
 *
 * A receiver that follows the log but lacks the space to apply it must not become void, because no
 * other follower may have its entries. It prunes ahead instead. Its log holds every entry up to the
 * floor, so it removes only keys that none of those entries can create, and turns the other
 * obsolete keys into tombstones. Applying the entries then still leads to the donor's keys. Such a
 * node keeps acknowledging, and can lead and send snapshots.
 *
 * A receiver that is short of space defers every key that would grow. After one walk and pruning it
 * holds no more than the donor does, so the next walk finds space for the deferred keys.
 */
#include "replication/raft_shard/effects.h"

/* Other up-to-date disks, at least, before a receiver drops anything for lack of space. */
#define OTHER_DISKS_MIN 2u

/* Flag of the FORGET record of a key that was pruned ahead. */
#define FORGET_AHEAD ENTRY_RMW

static void set_void(struct raft_shard *rs, bool is_void)
{
	rs->is_void = is_void;
	raft_set_void(rs->raft, is_void);
}

/* Pruning matters only to the entries up to the floor. */
static void expire_pruning(struct replica *r)
{
	if (!raft_shard_is_below_floor(r))
		raft_shard_of(r)->pruned_input = raft_shard_of(r)->pruned_lock = false;
}

void snapshot_merge_update_void(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	bool has_gap = rs->applied < raft_base(rs->raft) ||
		       (raft_shard_is_below_floor(r) && !rs->pruned_ahead);

	expire_pruning(r);
	set_void(rs, rs->erased || (has_gap && !r->config.witness));
}

void snapshot_merge_set_void(struct replica *r)
{
	r->emptied++; /* invalidates the cursors of scans */
	if (!raft_shard_of(r)->is_void)
		snapshot_backlog_add_keys(r);
	set_void(raft_shard_of(r), true);
}

/* Bytes that the key would gain, including the payload of a large value. */
static int64_t growth(const struct entry *e, const struct wire_message *m)
{
	int64_t bytes = value_length(m->flags, m->value, m->value_bytes);

	if (!e || e->version == 0)
		return m->key_bytes + bytes;
	return bytes - value_length(e->flags, entry_value(e), e->value_bytes);
}

bool raft_shard_takes_copy(const struct replica *r, const struct entry *e,
			   const struct wire_message *m)
{
	return m->ts.version > (e ? e->version : 0) && m->status != STATUS_NO_SPACE &&
	       !((r->limits.defer_growth || snapshot_backlog_goes_first(r, m)) && growth(e, m) > 0);
}

/* The donor lacked every obsolete key at this index. Its floor is higher if it has pruned ahead. */
static uint64_t prune_index(const struct snapshot_receive *p)
{
	return min_u64(p->floor, p->start);
}

static void defer(struct snapshot_receive *p, const struct wire_message *m)
{
	uint64_t version = m->ts.version;

	snapshot_backlog_on_defer(p, m);
	p->deferred = p->deferred == 0 ? version : min_u64(p->deferred, version);
}

/*
 * Returns whether two copies of one version differ. A tombstone with ENTRY_EXPIRED may stand for a
 * key that was pruned ahead, so it says nothing about the value at its version.
 */
static bool conflicts(const struct entry *e, const struct wire_message *m)
{
	uint8_t flags = ENTRY_TOMBSTONE | ENTRY_META;

	if ((e->flags | m->flags) & ENTRY_EXPIRED)
		return false;
	return (e->flags & flags) != (m->flags & flags) || e->value_bytes != m->value_bytes ||
	       memcmp(entry_value(e), m->value, m->value_bytes) != 0;
}

void snapshot_merge_key(struct replica *r, struct entry *e, const struct wire_message *m,
			struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	uint64_t version = e ? e->version : 0;

	/* An unsafe recovery has abandoned the local version. Prune it, then fetch the donor's. */
	if (p->whole && m->ts.version < version && version <= prune_index(p)) {
		defer(p, m);
		return;
	}
	if (e)
		e->period = p->mark;
	if (e && m->ts.version == version && conflicts(e, m))
		replica_note_conflict(r, p->donor);
	if (m->ts.version <= version)
		return;
	if (!e || !raft_shard_takes_copy(r, e, m) ||
	    (uint32_t)e->key_bytes + m->value_bytes > e->blob_capacity) {
		defer(p, m);
		return;
	}
	p->resized |= growth(e, m) != 0;
	entry_set_value(e, m->value, m->value_bytes, m->flags & (ENTRY_FLAGS & ~ENTRY_RMW));
	e->version = m->ts.version;
	e->writer = RAFT_SHARD_WRITER;
	e->base = 0;
	e->outcome = 0;
	raft_note_result(raft_shard_of(r)->raft, e->version);
	replica_persist(r, e, (struct request_id) { 0, 0 }, a);
}

/* An unmarked key above the floor came from a donor that had applied more than this one. */
static bool is_obsolete(const struct snapshot_receive *p, const struct entry *e)
{
	if (e->version == 0 || e->version > prune_index(p))
		return false;
	return p->whole ? e->period != p->mark : !entry_exists(e);
}

static uint8_t up_to_date_peers(const struct replica *r)
{
	return raft_shard_of(r)->up_to_date & shard_connectivity_heard(r);
}

static bool are_enough_disks(const struct replica *r, uint8_t nodes)
{
	return raft_bits(nodes) >= max_u32(OTHER_DISKS_MIN, r->view.copies_min);
}

bool snapshot_merge_begin_prune(struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint64_t index = rs->receive.floor;
	/* An entry committed without this node, so a quorum of other nodes has a better log. */
	bool lags = rs->restore != 0 || index > raft_last(rs->raft);

	/* The tombstones that remain after pruning ahead may be what keeps the snapshot out. */
	if (rs->is_void || lags ||
	    (rs->receive.exhausted && are_enough_disks(r, up_to_date_peers(r))))
		snapshot_merge_set_void(r);
	return rs->is_void || index <= raft_commit(rs->raft);
}

/*
 * Returns the index of the key's last unapplied entry up to `limit`, or 0 if none of those entries
 * can create the key. A donor that has pruned ahead may lack the key because of a later delete, so
 * the search continues towards the floor until an entry can create the key again.
 */
static uint64_t tombstone_index(const struct raft_shard *rs, const struct entry *e, uint64_t limit)
{
	bool creates = false;
	uint64_t last = 0;

	for (uint64_t index = rs->applied + 1; index <= rs->receive.floor; index++) {
		struct raft_entry entry;
		struct command c;

		raft_peek(rs->raft, index, &entry);
		if (entry.kind != RAFT_ENTRY_DATA ||
		    !shard_apply_decode(entry.data, entry.bytes, &c) ||
		    c.key_bytes != e->key_bytes || memcmp(c.key, e->blob, e->key_bytes) != 0)
			continue;
		raft_verify_entry(rs->raft, &entry);
		if (index > limit && shard_apply_may_change(NULL, &c))
			break;
		creates |= shard_apply_may_change(NULL, &c);
		last = index;
	}
	return creates ? last : 0;
}

/* Returns false if the key needs no tombstone and can be removed. */
static bool keep_tombstone(struct replica *r, struct entry *e, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint64_t index;

	if (rs->is_void || (!entry_exists(e) && e->version <= rs->applied))
		return false;
	rs->receive.prune_steps = 1; /* searching the log is slow, so yield after this step */
	index = tombstone_index(rs, e, prune_index(&rs->receive));
	if (index > e->version) {
		/* ENTRY_EXPIRED, because the entry at this index may not be the delete. */
		entry_set_value(e, NULL, 0, ENTRY_TOMBSTONE | ENTRY_EXPIRED);
		e->version = index;
		replica_persist(r, e, (struct request_id) { 0, 0 }, a);
		rs->receive.resized = true;
	}
	return index != 0;
}

void snapshot_merge_on_forget(struct replica *r, const struct wire_message *forget)
{
	struct raft_shard *rs = raft_shard_of(r);

	expire_pruning(r);
	if (forget->ts.version <= rs->applied)
		return;
	rs->pruned_ahead = (forget->flags & FORGET_AHEAD) != 0;
	rs->pruned_input |= !(forget->flags & FORGET_HARMLESS);
	rs->pruned_lock |= (forget->flags & FORGET_LOCKED) != 0;
}

uint8_t snapshot_merge_forget_flags(const struct replica *r, const struct entry *e)
{
	const struct raft_shard *rs = raft_shard_of(r);

	if (!rs->is_void || !snapshot_backlog_may_use(&rs->receive, e))
		return ENTRY_TOMBSTONE | FORGET_HARMLESS;
	if (entry_is_locked(e) || e->version > rs->applied)
		return ENTRY_TOMBSTONE | FORGET_LOCKED;
	return ENTRY_TOMBSTONE;
}

/* The key is logged as a collected tombstone at the floor, so recovery raises the floor too. */
static void remove_key(struct replica *r, struct entry *e, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_receive *p = &rs->receive;
	uint64_t floor = rs->is_void ? prune_index(p) : p->floor;
	bool ahead = !rs->is_void && floor > rs->applied;
	struct action *action = replica_action(a, ACTION_VOID);

	action->entry = e;
	action->message = (struct wire_message) { .flags = snapshot_merge_forget_flags(r, e),
						  .key_bytes = e->key_bytes,
						  .ts = { floor, RAFT_SHARD_WRITER },
						  .key = e->blob };
	if (ahead)
		action->message.flags |= FORGET_AHEAD;
	action->persist_seq = r->persist_next++;
	snapshot_merge_on_forget(r, &action->message);
	r->floor = max_u64(r->floor, floor);
	r->emptied += ahead; /* invalidates the cursors of scans */
	r->counters.join_voided++;
	p->resized = true;
}

void snapshot_merge_prune(struct replica *r, const struct event *ev, struct actions *a)
{
	effects_log(r, a);
	for (uint32_t i = 0; i < ev->walk_count; i++) {
		struct entry *e = ev->walk[i];

		if (is_obsolete(&raft_shard_of(r)->receive, e) && !keep_tombstone(r, e, a))
			remove_key(r, e, a);
	}
}

/*
 * The awaited snapshot committed without this node, on a quorum and on copies_min data nodes.
 * Unless a witness stood in for one, that makes two other disks, which hold the data even while
 * they are down. A report of a damaged disk ends that assumption.
 */
static uint8_t snapshot_holders(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	/* A drained node is no member, but it keeps replicating. */
	uint8_t replicas = r->view.members | (raft_conf(rs->raft)->voters & r->view.homes);
	uint8_t holders = up_to_date_peers(r);

	if ((rs->stale_disks & ~rs->up_to_date & r->view.homes) || raft_lacks_vote(rs->raft) ||
	    (r->view.witnesses != 0 && r->view.copies_min < OTHER_DISKS_MIN))
		return holders;
	/* A new leader reports that it is up to date only after this node has caught up. */
	if (rs->leader < r->config.node_count)
		holders |= replica_bit(rs->leader);
	holders |= replicas & (uint8_t)~shard_connectivity_heard(r);
	return holders & (uint8_t)~r->view.witnesses;
}

static bool is_any_body(struct op_ts name, void *context)
{
	(void)name;
	(void)context;
	return true;
}

/* Whether a pass has failed for lack of space while unapplied entries retain large values. */
static bool bodies_keep_snapshot_out(const struct replica *r)
{
	const struct snapshot_receive *p = &raft_shard_of(r)->receive;

	return !p->active && p->exhausted && p->deferred != 0 && !r->limits.defer_growth &&
	       raft_shard_visit_bodies(r, is_any_body, NULL);
}

bool snapshot_merge_drops_log(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	if (!r->limits.log_exhausted && !bodies_keep_snapshot_out(r))
		return false;
	return raft_shard_unapplied(r) != 0 && raft_last(rs->raft) > raft_base(rs->raft) &&
	       r->linked &&
	       (rs->receive.backlog.superseded || are_enough_disks(r, snapshot_holders(r)));
}
