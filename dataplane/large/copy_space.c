/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds space for the body of a COPY, or of a Raft entry that cannot commit without this node
 * (docs/design/large-values.md, Lack of space).
 *
 * A node that is catching up keeps a key's old body until the new one is complete. The store and
 * the log each have spare space for one body of maximum size, so that both versions fit.
 */
#include "dataplane/large/large_priv.h"
#include "replication/core/space/prune.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"

static uint64_t free_memory(const struct large *l)
{
	struct store_usage u = store_usage(l->log->store);

	return u.blob_bytes - u.blob_used;
}

static bool fits_memory(const struct large *l, uint32_t bytes)
{
	return free_memory(l) > transfer_memory_needed(l, bytes, NEED_NOW);
}

static bool fits_log(const struct large *l, uint32_t bytes, uint64_t spare_bytes)
{
	return log_live(l->log) + body_log_bytes(bytes) <= log_usable(l->log) + spare_bytes;
}

/* Returns whether pruning may still free space. */
static bool expects_space(const struct large *l, uint16_t shard)
{
	if (l->base->sb.engine == ENGINE_HERMES)
		return prune_is_running(l->base->replica[shard]);
	for (uint16_t i = 0; i < l->base->shard_count; i++)
		if (replica_makes_way(l->base->own[i]))
			return true;
	return false;
}

/*
 * A body that would keep the spare space occupied may use it only after pruning, so that a node
 * that is too small becomes full. A pruning Hermes shadow has already deferred such a body.
 */
static bool may_use_spare(const struct large *l, uint16_t shard, const struct entry *e,
			  uint32_t bytes)
{
	uint32_t old_bytes = e ? value_length(e->flags, entry_value(e), e->value_bytes) : 0;

	if (l->base->sb.engine == ENGINE_HERMES || bytes <= old_bytes)
		return true;
	return (bytes - old_bytes <= free_memory(l) && fits_log(l, bytes - old_bytes, 0)) ||
	       !expects_space(l, shard);
}

static bool make_space(struct large *l, uint16_t shard, const struct entry *e, uint32_t bytes)
{
	if (fits_memory(l, bytes) && fits_log(l, bytes, 0))
		return true;
	log_body_collect(l->log, 0, 0);
	if (!may_use_spare(l, shard, e, bytes) || !fits_log(l, bytes, l->log->body_bytes_max))
		return false;
	if (!fits_memory(l, bytes) && l->base->count.space != SPACE_OK)
		blob_pool_borrow(l->bodies->pool, transfer_memory_needed(l, bytes, NEED_NOW));
	return fits_memory(l, bytes);
}

/* Returns whether the body of another COPY is in flight. That COPY may release an old body. */
static bool is_copying(const struct large *l)
{
	for (uint32_t i = 0; i < l->end; i++) {
		const struct transfer *t = &l->transfers[i];
		struct wire_message m;
		uint32_t offset = 0;

		if (t->state == TRANSFER_NONE || t->header.kind != WIRE_PEER ||
		    t->message_bytes == 0)
			continue;
		must(wire_message_decode(t->message, t->message_bytes, WIRE_PEER, &offset, &m) ==
		     WIRE_OK);
		if (m.type == WIRE_COPY)
			return true;
	}
	return false;
}

/*
 * A body above this node's size limit may fail to fit although the node is not full, so admission
 * control would never report the shortage.
 */
static bool is_hopeless(const struct large *l, uint16_t shard, uint32_t bytes)
{
	uint8_t shadows = replica_view(l->base->replica[shard])->shadows;

	if (l->base->sb.engine == ENGINE_HERMES && !(shadows & 1u << l->base->sb.node))
		return false;
	return body_log_bytes(bytes) > l->log->body_bytes_max && !expects_space(l, shard);
}

void copy_space_for_entry(struct large *l, uint16_t shard, const struct reference *r)
{
	if (body_find(l->bodies, r->name) != BODY_NONE || l->base->failed ||
	    !transfer_has_slot(l, NEED_NOW))
		return;
	if (!make_space(l, shard, NULL, r->bytes) && is_hopeless(l, shard, r->bytes))
		shards_fail(l->shards);
}

bool copy_space_admits(struct large *l, const struct frame_info *info, const struct wire_header *h,
		       const struct entry *e, const struct wire_message *m,
		       const struct reference *r)
{
	struct wire_message refused = prune_refused_copy(m);

	if (body_find(l->bodies, r->name) != BODY_NONE)
		return true;
	if (l->base->failed || !transfer_has_slot(l, NEED_NOW))
		return false;
	if (make_space(l, h->shard, e, r->bytes))
		return true;
	if (is_copying(l))
		return false;
	if (is_hopeless(l, h->shard, r->bytes))
		shards_fail(l->shards);
	else if (l->base->sb.engine == ENGINE_RAFT || expects_space(l, h->shard))
		(void)deliver_late(l->shards, info, h, &refused);
	else
		return true; /* a Hermes node that cannot defer the key can only try */
	return false;
}
