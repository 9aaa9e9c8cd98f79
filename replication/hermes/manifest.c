/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/hermes/manifest.h"

#include "replication/hermes/hermes_priv.h"

#define STAGED_MAX    64u
#define ATTACHED_MAX  256u
#define ATTACH_PROBES 16u

_Static_assert(STAGED_MAX >= ACTIONS_MAX, "a step does not overwrite a manifest that it sends");
_Static_assert(COMBINE_MAX + ACTIONS_PER_EVENT <= ACTIONS_MAX, "one step logs a manifest");

static uint32_t staged_slots(uint32_t ops_max)
{
	return min_u32(ops_max + 1, STAGED_MAX);
}

uint32_t manifest_slots(uint32_t ops_max)
{
	return staged_slots(ops_max) + min_u32(ops_max, ATTACHED_MAX);
}

void manifest_init(struct manifests *t, struct manifest *slots, uint32_t ops_max)
{
	t->staged = slots;
	t->staged_count = staged_slots(ops_max);
	t->attached = slots + t->staged_count;
	t->attached_count = manifest_slots(ops_max) - t->staged_count;
	for (uint32_t i = 0; i < manifest_slots(ops_max); i++)
		memset(&slots[i], 0, offsetof(struct manifest, item));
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
	struct manifest *f = &t->staged[t->staged_next++ % t->staged_count];

	must(count >= 1 && count <= COMBINE_MAX);
	memcpy(f->item, items, count * sizeof(f->item[0]));
	f->ts = ts;
	f->count = count;
	f->tag = tag_of(f);
	return f;
}

void manifest_on_message(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;

	(void)a;
	if (m->value_bytes % WIRE_MANIFEST_ITEM_BYTES != 0 ||
	    manifest_stage(r, m->ts, m->value, m->value_bytes / WIRE_MANIFEST_ITEM_BYTES)->tag == 0)
		r->counters.bad_request++;
}

const struct manifest *manifest_staged(const struct replica *r, const struct wire_message *m)
{
	const struct manifests *t = &hermes_of(r)->manifests;

	if (!manifest_is_named(m))
		return NULL;
	for (uint32_t age = 1; age <= min_u64(t->staged_count, t->staged_next); age++) {
		const struct manifest *f = &t->staged[(t->staged_next - age) % t->staged_count];

		if (f->tag == m->request_id.request && op_ts_same(f->ts, m->ts))
			return f;
	}
	return NULL;
}

uint32_t manifest_attach(struct replica *r, const struct manifest *f, uint64_t key)
{
	struct manifests *t = &hermes_of(r)->manifests;
	struct manifest *slot = &t->attached[t->attached_next++ % t->attached_count];

	/* Prefer a settled slot, and otherwise evict the oldest of those probed. */
	for (uint32_t i = 1; i < ATTACH_PROBES && slot->serial != 0; i++) {
		struct manifest *other = &t->attached[t->attached_next++ % t->attached_count];

		if (other->serial < slot->serial)
			slot = other;
	}
	memcpy(slot, f, offsetof(struct manifest, item) + f->count * sizeof(f->item[0]));
	slot->key = key;
	slot->serial = t->attached_next;
	return (uint32_t)(slot - t->attached) + 1;
}

struct manifest *manifest_of(const struct replica *r, const struct entry *e)
{
	const struct manifests *t = &hermes_of(r)->manifests;
	struct manifest *f;

	if (e->outcome == 0 || e->outcome > t->attached_count)
		return NULL;
	f = &t->attached[e->outcome - 1];
	return f->key == e->hash && op_ts_same(f->ts, entry_ts(e)) ? f : NULL;
}

/* A note cannot have a value, so the result takes the place of the key, which recovery ignores. */
void manifest_log(struct replica *r, const struct manifest *f, struct actions *a)
{
	for (uint32_t i = 0; i < f->count; i++) {
		struct action *note = replica_add(a, ACTION_NOTE);

		note->request_id = f->item[i].request_id;
		note->persist_seq = r->persist_next++;
		note->message = (struct wire_message) {
			.flags = NOTE_MANIFEST,
			.ts = manifest_item_ts(f->ts, f->count, i),
			.key = (const uint8_t *)&f->item[i].number,
			.key_bytes = sizeof(f->item[i].number),
		};
	}
}

void manifest_recover_note(struct replica *r, const struct wire_message *note)
{
	struct manifests *t = &hermes_of(r)->manifests;

	t->recovered[t->recovered_count++ % COMBINE_MAX] =
		(struct manifest_item) { note->request_id, (int64_t)load_u64(note->key) };
}

void manifest_recover_update(struct replica *r, const struct wire_message *update)
{
	const struct manifests *t = &hermes_of(r)->manifests;
	uint32_t count = (uint32_t)(update->request_id.request & MANIFEST_COUNT_MASK);
	struct manifest_item items[COMBINE_MAX];

	if (count == 0 || count > COMBINE_MAX)
		return;
	for (uint32_t i = 0; i < count; i++)
		items[i] = t->recovered[(t->recovered_count - count + i) % COMBINE_MAX];
	manifest_stage(r, update->ts, items, count); /* if notes are missing, the tag differs */
}
