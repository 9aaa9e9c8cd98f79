/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The backlog of a snapshot receiver is its unapplied entries. With a witness, they may be the only
 * copy of acknowledged writes besides the donor's, yet take log space that the snapshot needs.
 *
 * The awaited snapshot includes every committed entry of the backlog. Once the receiver has merged
 * or pruned each key that the backlog names, it holds those writes or their successors, and can
 * drop the entries. A receiver that may run out of space therefore fetches these keys first.
 *
 * If the donor is lost earlier, unsafe recovery executes the backlog. It can take an absent key for
 * one that never existed only as long as the receiver has removed no key that the backlog names. A
 * void receiver therefore keeps the tombstones of these keys, unless it is short of space.
 */
#include "replication/core/crc.h"
#include "replication/raft_shard/raft_shard_priv.h"

#define FILTER_HASHES 6u /* 0.1% false positives with 8,192 keys */

static uint32_t next_bit(uint64_t *hash)
{
	*hash = (*hash + 1) * 0x9e3779b97f4a7c15ull;
	return (uint32_t)(*hash >> 40) % BACKLOG_FILTER_BITS;
}

static void add_key(struct snapshot_backlog *b, const struct command *c)
{
	uint64_t hash = crc32c(c->key, c->key_bytes);

	for (uint32_t i = 0; i < FILTER_HASHES; i++) {
		uint32_t bit = next_bit(&hash);

		b->filter[bit / 8] |= (uint8_t)(1u << bit % 8);
	}
}

static bool may_name(const struct snapshot_backlog *b, const uint8_t *key, uint32_t key_bytes)
{
	uint64_t hash = crc32c(key, key_bytes);

	for (uint32_t i = 0; i < FILTER_HASHES; i++) {
		uint32_t bit = next_bit(&hash);

		if (!(b->filter[bit / 8] >> bit % 8 & 1))
			return false;
	}
	return true;
}

bool snapshot_backlog_add_keys(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	bool added = false;

	for (uint64_t i = shard_recover_index(rs) + 1; i <= raft_last(rs->raft); i++) {
		struct raft_entry entry;
		struct command c;

		raft_entry(rs->raft, i, &entry);
		if (entry.kind != RAFT_ENTRY_DATA ||
		    !shard_apply_decode(entry.data, entry.bytes, &c))
			continue;
		add_key(&rs->receive.backlog, &c);
		added = true;
	}
	return added;
}

void snapshot_backlog_begin(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);

	/* The log takes no entries while a snapshot is awaited. */
	if (rs->restore != 0 && r->view.witnesses != 0 && snapshot_backlog_add_keys(r))
		rs->receive.backlog.awaited = rs->restore;
}

bool snapshot_backlog_may_use(const struct snapshot_receive *p, const struct entry *e)
{
	return may_name(&p->backlog, e->blob, e->key_bytes);
}

bool snapshot_backlog_keeps(const struct replica *r, const struct entry *e)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return e->version > rs->applied && r->space == SPACE_OK && !r->limits.defer_growth &&
	       snapshot_backlog_may_use(&rs->receive, e);
}

static bool is_pending(const struct snapshot_receive *p)
{
	return p->backlog.awaited != 0 && p->start >= p->backlog.awaited && !p->backlog.superseded;
}

bool snapshot_backlog_goes_first(const struct replica *r, const struct wire_message *copy)
{
	const struct snapshot_receive *p = &raft_shard_of(r)->receive;

	return (r->limits.tight || r->limits.backlogged) && is_pending(p) &&
	       !may_name(&p->backlog, copy->key, copy->key_bytes);
}

void snapshot_backlog_on_defer(struct snapshot_receive *p, const struct wire_message *copy)
{
	p->backlog.deferred |= is_pending(p) && may_name(&p->backlog, copy->key, copy->key_bytes);
}

bool snapshot_backlog_end_walk(struct snapshot_receive *p)
{
	bool done = is_pending(p) && !p->backlog.deferred;

	p->backlog.superseded |= done;
	p->backlog.deferred = false;
	return done;
}

void snapshot_backlog_forget(struct snapshot_receive *p)
{
	p->backlog.awaited = 0;
	p->backlog.superseded = false;
}
