/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/log/splicing.h"

#include <errno.h>

#include "dataplane/log/log_priv.h"
#include "replication/core/release.h"
#include "replication/replica_inspect.h"
#include "storage/body_splice.h"

/*
 * A short record can make recovery copy a whole value. To keep the startup time proportional to the
 * log, splices may copy at most this many bytes for each byte that the worker writes to it.
 */
#define COPIED_PER_LOGGED 128u
#define LOGGED_ADVANCE	  (64u << 10) /* lets a burst of splices precede those writes */
#define SHARED_COST	  64u	      /* sharing a fragment takes as long as copying this much */

static bool is_replay_affordable(const struct log *l)
{
	return l->splices_paid_at <= wal_counters(l->wal)->bytes + LOGGED_ADVANCE;
}

static void charge_replay(struct log *l, const struct reference *r, uint64_t copied_bytes)
{
	l->splices_paid_at = max_u64(l->splices_paid_at, wal_counters(l->wal)->bytes) +
			     (copied_bytes + pieces_of(r->bytes) * SHARED_COST) / COPIED_PER_LOGGED;
}

/*
 * The log must retain the base's records. If compaction has begun to empty the base's segment, a
 * stream of splices could refill that segment faster than compaction relocates their results.
 */
static bool is_retained(const struct log *l, const struct body *base)
{
	return !base->idle && base->segment >= l->ring.below && base->segment > l->ring.upto;
}

/* Leaves space for the step that processes the body's message. */
static bool has_space(struct log *l, uint32_t body)
{
	if (!log_body_prepare(l, body))
		return false;
	const bool records_fit =
		space_keeps_batch_reserve(l, 1) && space_fits(l, 1 + ACTIONS_MAX, APPEND_NEW);

	return records_fit &&
	       space_can_hold(l, body_log_bytes(body_at(l->bodies, body)->reference.bytes));
}

static bool is_usable_base(const struct log *l, uint32_t base)
{
	return base != BODY_NONE && !body_at(l->bodies, base)->is_corrupt &&
	       is_retained(l, body_at(l->bodies, base));
}

uint32_t splicing_make(struct log *l, uint16_t shard, const struct reference *r, struct splice s)
{
	const uint8_t version = replica_view(l->base->replica[shard])->version;
	uint64_t copied_bytes = 0;
	struct record record;

	if (!release_supports(version, FEATURE_SPLICES) || !splice_is_valid(s, r->bytes))
		return BODY_NONE;
	const uint32_t base = body_splice_base(l->bodies, shard, s);

	if (!is_usable_base(l, base) || !is_replay_affordable(l))
		return BODY_NONE;
	const uint32_t body = body_splice(l->bodies, r, base, s, &copied_bytes);

	if (body == BODY_NONE)
		return BODY_NONE;
	const bool is_wrong =
		body_is_whole(l->bodies, body) && !body_splice_is_intact(l->bodies, body, base);

	if (is_wrong || !has_space(l, body)) {
		body_free(l->bodies, body);
		return BODY_NONE;
	}
	record_of_splice(&record, shard, r, s);
	wal_append(l->wal, &record);
	body_set_segment(l->bodies, body, body_at(l->bodies, base)->segment);
	space_refresh(l);
	charge_replay(l, r, copied_bytes);
	return body;
}

/* Frees an earlier copy of the body, whose drop was not logged. Returns its owner, or NULL. */
static const struct entry *free_earlier_copy(struct log *l, struct op_ts name)
{
	const uint32_t body = body_find(l->bodies, name);

	if (body == BODY_NONE)
		return NULL;
	const uint32_t owner = body_at(l->bodies, body)->owner;

	body_disown(l->bodies, body);
	body_free(l->bodies, body);
	return owner == BODY_NO_OWNER ? NULL : store_entry(l->store, owner);
}

/*
 * If the log starts after the base's fragments, the record is obsolete. Compaction has then
 * relocated the result further on, or the result has been dropped.
 */
int splicing_recover(struct log *l, const struct record *record)
{
	const struct splice s = { record->value, record->value_bytes };
	const struct reference r = record_reference(record);
	const uint32_t base = body_splice_base(l->bodies, record->shard, s);
	uint64_t copied_bytes = 0;
	uint32_t body;

	if (op_ts_same(splice_base(s).name, r.name))
		return -EBADMSG;
	if (base == BODY_NONE)
		return 0;
	const struct entry *owner = free_earlier_copy(l, r.name);

	l->bodies->pool->borrows = true;
	body_at(l->bodies, base)->coming = true; /* so that it is not evicted */
	do
		body = body_splice(l->bodies, &r, base, s, &copied_bytes);
	while (body == BODY_NONE && log_body_evict(l));
	body_at(l->bodies, base)->coming = false;
	if (body == BODY_NONE)
		return -ENOSPC;
	log_body_place_with(l, body, base);
	if (owner)
		(void)store_settle(l->store, owner);
	return 0;
}
