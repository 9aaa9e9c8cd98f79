/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/hermes/manifest.h"

#include "replication/hermes/hermes_priv.h"

#define STAGED_MAX    64u
#define ATTACHED_MAX  256u
#define ATTACH_PROBES 16u
#define NOTE_ITEMS    22u /* of a wide manifest: as many as fit a note */

_Static_assert(STAGED_MAX >= ACTIONS_MAX, "a step does not overwrite a manifest that it sends");
_Static_assert(COMBINE_MAX + ACTIONS_PER_EVENT <= ACTIONS_MAX, "one step logs a manifest");
_Static_assert(SEQUENCE_REQUESTS_MAX <= NOTE_ITEMS * COMBINE_MAX, "even a wide one");
_Static_assert(SEQUENCE_REQUESTS_MAX <= MANIFEST_COUNT_MASK, "a tag holds the count");

static uint32_t staged_slots(uint32_t ops_max)
{
	return min_u32(ops_max + 1, STAGED_MAX);
}

static uint32_t narrow_slots(const struct replica_config *c)
{
	return staged_slots(c->ops_max) + min_u32(c->ops_max, ATTACHED_MAX);
}

/* Each request of a record takes an operation, and all nodes have the same number of those. */
static uint32_t wide_slots(const struct replica_config *c)
{
	return c->shard == 0 && c->ops_max > COMBINE_MAX ? 1u + c->node_count : 0;
}

static uint32_t items_max(const struct replica_config *c)
{
	return wide_slots(c) != 0 ? SEQUENCE_REQUESTS_MAX : COMBINE_MAX;
}

uint64_t manifest_size(const struct replica_config *c)
{
	uint32_t items = narrow_slots(c) * COMBINE_MAX + (wide_slots(c) + 1) * items_max(c);

	return (narrow_slots(c) + wide_slots(c)) * sizeof(struct manifest) +
	       items * sizeof(struct manifest_item);
}

void manifest_init(struct manifests *t, void *mem, const struct replica_config *c)
{
	uint32_t narrow = narrow_slots(c), count = narrow + wide_slots(c);
	struct manifest *slots = mem;
	struct manifest_item *items = (struct manifest_item *)(slots + count);

	t->staged = slots;
	t->staged_count = staged_slots(c->ops_max);
	t->attached = slots + t->staged_count;
	t->attached_count = narrow - t->staged_count;
	t->wide = count > narrow ? slots + narrow : NULL;
	t->items_max = items_max(c);
	for (uint32_t i = 0; i < count; i++) {
		slots[i] = (struct manifest) { .item = items };
		items += i < narrow ? COMBINE_MAX : t->items_max;
	}
	t->recovered = memset(items, 0, t->items_max * sizeof(*items));
}

static uint64_t mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15ull;
	return hash ^ hash >> 32;
}

/* Returns 0 for a malformed manifest, so that no INV can refer to it. */
static uint64_t tag_of(const struct manifest *f)
{
	uint64_t hash = mix(mix(0, f->ts.version), f->ts.writer);

	for (uint32_t i = 0; i < f->count; i++) {
		const struct request_id *id = &f->item[i].request_id;

		if (id->client == 0 || id->request == 0)
			return 0;
		hash = mix(mix(mix(hash, id->client), id->request), (uint64_t)f->item[i].number);
	}
	return f->ts.version > COMBINE_MAX ? (hash & ~MANIFEST_COUNT_MASK) | f->count : 0;
}

const struct manifest *manifest_stage(struct replica *r, struct op_ts ts, const void *items,
				      uint32_t count)
{
	struct manifests *t = &hermes_of(r)->manifests;
	struct manifest *f;

	must(count >= 1 && count <= t->items_max);
	f = count > COMBINE_MAX ? &t->wide[1 + r->config.node]
				: &t->staged[t->staged_next++ % t->staged_count];
	memcpy(f->item, items, count * sizeof(f->item[0]));
	f->ts = ts;
	f->count = count;
	f->tag = tag_of(f);
	return f;
}

/* Fragments arrive in any order. While one is missing, its items are zero, and so is the tag. */
static bool stage_fragment(struct manifests *t, uint8_t from, const struct wire_message *m)
{
	uint64_t total = m->id >> 32, first = (uint32_t)m->id;
	uint32_t count = m->value_bytes / WIRE_MANIFEST_ITEM_BYTES;
	struct manifest *f;

	if (total <= COMBINE_MAX || total > t->items_max || first + count > total)
		return false;
	f = &t->wide[1 + from];
	if (!op_ts_same(f->ts, m->ts) || f->count != total) {
		*f = (struct manifest) { .ts = m->ts, .count = (uint32_t)total, .item = f->item };
		memset(f->item, 0, total * sizeof(f->item[0]));
	}
	memcpy(f->item + first, m->value, m->value_bytes);
	f->received = min_u32(f->received + count, f->count);
	if (f->received == f->count)
		f->tag = tag_of(f);
	return true;
}

void manifest_on_message(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	uint32_t count = m->value_bytes / WIRE_MANIFEST_ITEM_BYTES;

	(void)a;
	if (m->value_bytes % WIRE_MANIFEST_ITEM_BYTES != 0 ||
	    (m->id != 0 ? !stage_fragment(&hermes_of(r)->manifests, ev->header->from, m)
			: manifest_stage(r, m->ts, m->value, count)->tag == 0))
		r->counters.bad_request++;
}

static bool belongs_to(const struct manifest *f, const struct wire_message *m)
{
	return f->tag == m->request_id.request && op_ts_same(f->ts, m->ts);
}

static const struct manifest *staged_wide(const struct replica *r, const struct wire_message *m)
{
	const struct manifest *wide = hermes_of(r)->manifests.wide;

	if (!wide || !(m->flags & WIRE_RMW) || !sequence_is_key(m->key, m->key_bytes))
		return NULL;
	for (uint32_t node = 0; node < r->config.node_count; node++)
		if (belongs_to(&wide[1 + node], m))
			return &wide[1 + node];
	return NULL;
}

const struct manifest *manifest_staged(const struct replica *r, const struct wire_message *m)
{
	const struct manifests *t = &hermes_of(r)->manifests;

	if (!manifest_is_named(m))
		return NULL;
	if ((m->request_id.request & MANIFEST_COUNT_MASK) > COMBINE_MAX)
		return staged_wide(r, m);
	for (uint32_t age = 1; age <= min_u64(t->staged_count, t->staged_next); age++) {
		const struct manifest *f = &t->staged[(t->staged_next - age) % t->staged_count];

		if (belongs_to(f, m))
			return f;
	}
	return NULL;
}

static struct manifest *next_attached(struct manifests *t)
{
	struct manifest *slot = &t->attached[t->attached_next++ % t->attached_count];

	/* Prefer a settled slot, and otherwise evict the oldest of those probed. */
	for (uint32_t i = 1; i < ATTACH_PROBES && slot->serial != 0; i++) {
		struct manifest *other = &t->attached[t->attached_next++ % t->attached_count];

		if (other->serial < slot->serial)
			slot = other;
	}
	return slot;
}

uint32_t manifest_attach(struct replica *r, const struct manifest *f, uint64_t key)
{
	struct manifests *t = &hermes_of(r)->manifests;
	struct manifest *slot = f->count > COMBINE_MAX ? t->wide : next_attached(t);

	memcpy(slot, f, offsetof(struct manifest, item));
	memcpy(slot->item, f->item, f->count * sizeof(f->item[0]));
	slot->key = key;
	slot->serial = t->attached_next;
	return (uint32_t)(slot - t->attached) + 1;
}

struct manifest *manifest_of(const struct replica *r, const struct entry *e)
{
	const struct manifests *t = &hermes_of(r)->manifests;
	struct manifest *f;

	if (e->outcome == 0 || e->outcome > t->attached_count + (t->wide != NULL))
		return NULL;
	f = &t->attached[e->outcome - 1];
	return f->key == e->hash && op_ts_same(f->ts, entry_ts(e)) ? f : NULL;
}

/* A note cannot have a value, so its key holds the result and any further items. */
void manifest_log(struct replica *r, const struct manifest *f, struct actions *a)
{
	uint32_t step = f->count > COMBINE_MAX ? NOTE_ITEMS : 1;

	for (uint32_t i = 0; i < f->count; i += step) {
		struct action *note = replica_add(a, ACTION_NOTE);
		uint32_t bytes = min_u32(step, f->count - i) * WIRE_MANIFEST_ITEM_BYTES;

		note->request_id = f->item[i].request_id;
		note->persist_seq = r->persist_next++;
		note->message = (struct wire_message) {
			.flags = NOTE_MANIFEST,
			.ts = manifest_item_ts(f->ts, f->count, i),
			.key = (const uint8_t *)&f->item[i] + sizeof(struct request_id),
			.key_bytes = (uint16_t)(bytes - sizeof(struct request_id)),
		};
	}
}

void manifest_recover_note(struct replica *r, const struct wire_message *note)
{
	struct manifests *t = &hermes_of(r)->manifests;

	t->recovered[t->recovered_count++ % t->items_max] =
		(struct manifest_item) { note->request_id, (int64_t)load_u64(note->key) };
	for (uint32_t at = sizeof(int64_t); at < note->key_bytes; at += WIRE_MANIFEST_ITEM_BYTES)
		memcpy(&t->recovered[t->recovered_count++ % t->items_max], note->key + at,
		       WIRE_MANIFEST_ITEM_BYTES);
}

void manifest_recover_update(struct replica *r, const struct wire_message *update)
{
	const struct manifests *t = &hermes_of(r)->manifests;
	uint32_t count = (uint32_t)(update->request_id.request & MANIFEST_COUNT_MASK);
	struct manifest_item items[SEQUENCE_REQUESTS_MAX];

	if (count == 0 || count > t->items_max)
		return;
	for (uint32_t i = 0; i < count; i++)
		items[i] = t->recovered[(t->recovered_count - count + i) % t->items_max];
	manifest_stage(r, update->ts, items, count); /* if notes are missing, the tag differs */
}
