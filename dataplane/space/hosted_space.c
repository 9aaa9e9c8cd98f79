/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps the unused part of the hosted databases' space free (docs/design/hosted-space.md). Other
 * writers see that part as occupied, so they are refused while the hosted databases still fit.
 */
#include "dataplane/shards/shards.h"

#include "dataplane/space/joining.h"
#include "dataplane/telemetry/client_space.h"
#include "replication/core/crc.h"
#include "replication/replica_inspect.h"

#define SHORTAGE_NS  2000000000ull
#define RESERVED_MAX (1ull << 48) /* keeps the sums of a malformed catalog from overflowing */

_Static_assert(VALUE_BYTES_MAX / HOSTED_RECORD_BYTES >= HOSTED_MAX,
	       "workers cannot read a catalog that is a large value");

static struct value find_catalog(const struct shards *s)
{
	static const uint8_t key[] = HOSTED_CATALOG_KEY;
	uint32_t bytes = sizeof(key) - 1;
	const struct entry *e = store_find(s->store, store_hash(s->store, key, bytes), key, bytes);
	struct value none = { key, 0, 0 }, v;

	if (!e || !entry_exists(e))
		return none;
	v = value_plain(value_of_entry(e));
	return v.flags == 0 && v.bytes % HOSTED_RECORD_BYTES == 0 &&
			       v.bytes <= HOSTED_MAX * HOSTED_RECORD_BYTES
		       ? v
		       : none;
}

/* Only the worker that owns the catalog's shard finds it, and it tells the others. */
static struct store_amount reserved_on_node(const struct shards *s, struct value catalog,
					    uint64_t *snapshot_bytes)
{
	const struct worker_config *c = &s->base->config;
	struct store_amount sum = { 0 };

	for (uint32_t at = 0; at < catalog.bytes; at += HOSTED_RECORD_BYTES) {
		uint64_t bytes = min_u64(load_u64(catalog.data + at), RESERVED_MAX);

		*snapshot_bytes += hosted_snapshot_bytes(
			bytes, load_u64(catalog.data + at + HOSTED_BUDGET_AT));
		sum.bytes += bytes;
		sum.keys += min_u64(load_u64(catalog.data + at + 8), RESERVED_MAX);
	}
	if (!c->space)
		return sum;
	if (c->space[c->worker_index].reserved_bytes != sum.bytes ||
	    c->space[c->worker_index].reserved_keys != sum.keys ||
	    c->space[c->worker_index].snapshot_bytes != *snapshot_bytes) {
		c->space[c->worker_index].snapshot_bytes = *snapshot_bytes;
		c->space[c->worker_index].reserved_keys = sum.keys;
		c->space[c->worker_index].reserved_bytes = sum.bytes;
	}
	for (uint16_t w = 0; w < c->worker_count; w++) {
		if (w == c->worker_index)
			continue;
		*snapshot_bytes += c->space[w].snapshot_bytes;
		sum.bytes += c->space[w].reserved_bytes;
		sum.keys += c->space[w].reserved_keys;
	}
	return sum;
}

/* Returns the part of store_hosted that is in the spill file. */
static uint64_t spilled_bytes(const struct shards *s)
{
	const struct bodies *b = s->log->bodies;

	return min_u64(b->spilled_bytes - b->loose_spilled_bytes, b->hosted_bytes);
}

/* The space that the hosted databases use or could use, with the margins of hosted_space_hold. */
static void publish(struct shards *s, struct value catalog)
{
	struct hosted_stats *h = &s->base->extra.hosted;
	struct store_usage u = quota_usage(s);
	struct store_amount used = store_hosted(s->store);

	s->base->extra.spill.used_bytes = spilled_bytes(s);
	h->used_bytes = used.bytes;
	h->used_keys = used.keys;
	h->spare_bytes = (int64_t)(u.blob_bytes - u.blob_used + used.bytes - spilled_bytes(s) -
				   2 * s->low_blob);
	h->spare_keys = (int64_t)(u.keys_max - u.keys + used.keys - 2 * s->low_keys);
	h->spare_log_bytes = log_reservable(s->log) + (int64_t)used.bytes;
	if (h->catalog_bytes == catalog.bytes &&
	    memcmp(h->catalog, catalog.data, catalog.bytes) == 0)
		return;
	memcpy(h->catalog, catalog.data, catalog.bytes);
	h->catalog_bytes = catalog.bytes;
	h->catalog_crc = catalog.bytes != 0 ? crc32c(catalog.data, catalog.bytes) : 0;
}

void hosted_space_housekeep(struct shards *s)
{
	struct value catalog = find_catalog(s);
	struct spill_stats *spill = &s->base->extra.spill;
	uint64_t snapshot_bytes = 0;
	struct store_amount node = reserved_on_node(s, catalog, &snapshot_bytes);
	uint64_t own = s->base->shard_count, all = s->base->sb.shard_count;

	/* A log's keys have no hash tag, so they spread evenly over the shards. */
	s->hosted.reserved = (struct store_amount) { .bytes = (node.bytes * own + all - 1) / all,
						     .keys = (node.keys * own + all - 1) / all };
	spill->file_bytes = (uint64_t)s->base->config.spill.slots * SPILL_SLOT_BYTES;
	spill->reserved_bytes = min_u64(snapshot_bytes * own / all, spill->file_bytes);
	publish(s, catalog);
	hosted_space_hold(s);
}

/*
 * Updates in flight and new TTLs take other writers beyond the level at which they are refused,
 * whereas the hosted databases must stay above the same level. The margins cover the difference.
 */
void hosted_space_hold(struct shards *s)
{
	struct store_amount reserved = s->hosted.reserved, used = store_hosted(s->store);
	uint64_t unused_bytes = reserved.bytes - min_u64(reserved.bytes, used.bytes);
	/* Memory is neither held for the chunks that the spill file will take, nor used by them. */
	uint64_t covered_bytes =
		used.bytes - spilled_bytes(s) + s->base->extra.spill.reserved_bytes;

	s->hosted.held = (struct store_amount) { 0 };
	s->log->held_bytes = 0;
	/* Nothing else writes during a restore, and a backup must fit with the same settings. */
	if (reserved.bytes == 0 || replica_view(s->base->own[0])->closed)
		return;
	s->hosted.held.bytes =
		reserved.bytes - min_u64(reserved.bytes, covered_bytes) + s->low_blob;
	s->hosted.held.keys = reserved.keys - min_u64(reserved.keys, used.keys) + s->low_keys;
	s->log->held_bytes = unused_bytes + log_reserve_margin(s->log);
}

/* Half of the margin is spared, so that a node like the members never counts as too small. */
static bool blocks_join(const struct shards *s)
{
	bool has_unused_space = s->hosted.held.bytes > s->low_blob;

	if (!has_unused_space || !joining_is_shadow(s))
		return false;
	struct store_usage u = store_usage(s->store);
	uint64_t used =
		u.blob_used - min_u64(u.blob_used, bodies_reclaimable_bytes(s->log->bodies));

	return used + s->hosted.held.bytes > u.blob_bytes && joining_members_have_space(s);
}

bool hosted_space_admits_member(struct shards *s)
{
	if (!joining_is_shadow(s))
		return true;
	hosted_space_housekeep(s); /* the catalog may have just arrived */
	return !blocks_join(s);
}

/* Values in transit also take memory, so a shortage counts only if it outlasts the copying. */
bool hosted_space_fails_join(struct shards *s)
{
	uint64_t reserved = s->hosted.reserved.bytes, now_ns = s->base->now_ns;

	if (!blocks_join(s)) {
		s->hosted.short_since_ns = 0;
		return false;
	}
	if (reserved - min_u64(reserved, s->base->extra.spill.reserved_bytes) >
	    store_usage(s->store).blob_bytes)
		return true;
	if (s->hosted.short_since_ns == 0 || !shards_joined(s))
		s->hosted.short_since_ns = now_ns;
	return now_ns - s->hosted.short_since_ns >= SHORTAGE_NS;
}

void hosted_space_report(const struct shards *s, struct scan_answer *answer)
{
	uint8_t figures[CLIENT_SPACE_BYTES];

	store_u64(figures, s->base->shard_count);
	for (size_t r = 0; r < RESOURCE_COUNT; r++) {
		struct client_space space = client_space_of(
			&s->base->extra, s->base->count.store_keys, (enum resource)r,
			r == RESOURCE_KEYS ? s->hosted.reserved.keys : s->hosted.reserved.bytes);

		store_u64(figures + 8 + 16 * r, space.used);
		store_u64(figures + 16 + 16 * r, space.left);
	}
	scan_end_with_report(answer, figures, sizeof(figures));
}
