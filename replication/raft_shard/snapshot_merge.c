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
 * A receiver that is short of space defers every key that would grow. After one walk and pruning it
 * holds no more than the donor does, so the next walk finds space for the deferred keys.
 */
#include "replication/raft_shard/effects.h"

/* Other up-to-date disks, at least, before a receiver drops anything for lack of space. */
#define OTHER_DISKS_MIN 2u

static void set_void(struct raft_shard *rs, bool is_void)
{
	rs->is_void = is_void;
	raft_set_void(rs->raft, is_void);
}

void snapshot_merge_update_void(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	bool has_gap = rs->applied < max_u64(r->floor, raft_base(rs->raft));

	set_void(rs, rs->erased || (has_gap && !r->config.witness));
}

void snapshot_merge_set_void(struct replica *r)
{
	r->emptied++; /* invalidates the cursors of scans */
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
	return m->ts.version > (e ? e->version : 0) &&
	       !(r->limits.defer_growth && growth(e, m) > 0);
}

static void defer(struct snapshot_receive *p, uint64_t version)
{
	p->deferred = p->deferred == 0 ? version : min_u64(p->deferred, version);
}

void snapshot_merge_key(struct replica *r, struct entry *e, const struct wire_message *m,
			struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	uint64_t version = e ? e->version : 0;

	/* An unsafe recovery has abandoned the local version. Prune it, then fetch the donor's. */
	if (p->whole && m->ts.version < version && version <= p->floor) {
		defer(p, m->ts.version);
		return;
	}
	if (e)
		e->period = p->mark;
	if (m->ts.version <= version)
		return;
	if (!e || !raft_shard_takes_copy(r, e, m) ||
	    (uint32_t)e->key_bytes + m->value_bytes > e->blob_capacity) {
		defer(p, m->ts.version);
		return;
	}
	p->resized |= growth(e, m) != 0;
	entry_set_value(e, m->value, m->value_bytes, m->flags & (ENTRY_FLAGS & ~ENTRY_RMW));
	e->version = m->ts.version;
	e->writer = RAFT_SHARD_WRITER;
	e->base = 0;
	e->outcome = 0;
	replica_persist(r, e, (struct request_id) { 0, 0 }, a);
}

/* An unmarked key above the floor came from a donor that had applied more than this one. */
static bool is_obsolete(const struct snapshot_receive *p, const struct entry *e)
{
	if (e->version == 0 || e->version > p->floor)
		return false;
	return p->whole ? e->period != p->mark : !entry_exists(e);
}

void snapshot_merge_prune(struct replica *r, const struct event *ev, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	effects_log(r, a);
	for (uint32_t i = 0; i < ev->walk_count; i++) {
		struct entry *e = ev->walk[i];
		struct action *action;

		if (!is_obsolete(p, e))
			continue;
		/* Logged as a collected tombstone at the floor, so recovery raises the floor too.
		 */
		action = replica_action(a, ACTION_VOID);
		action->entry = e;
		action->message = (struct wire_message) { .flags = ENTRY_TOMBSTONE,
							  .key_bytes = e->key_bytes,
							  .ts = { p->floor, RAFT_SHARD_WRITER },
							  .key = e->blob };
		action->persist_seq = r->persist_next++;
		r->floor = max_u64(r->floor, p->floor);
		r->counters.join_voided++;
		p->resized = true;
	}
}

bool snapshot_merge_drops_log(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return r->limits.log_exhausted && raft_shard_unapplied(r) != 0 &&
	       raft_last(rs->raft) > raft_base(rs->raft) &&
	       raft_bits(rs->up_to_date & shard_connectivity_heard(r)) >=
		       max_u32(OTHER_DISKS_MIN, r->view.copies_min);
}
