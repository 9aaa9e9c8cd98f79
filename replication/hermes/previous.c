/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/hermes/previous.h"

#include "replication/core/crc.h"
#include "replication/core/value_meta.h"
#include "replication/hermes/hermes_priv.h"

#define SLOTS_MAX    256u
#define OPS_PER_SLOT 8u

uint32_t previous_slot_count(uint32_t ops_max)
{
	uint32_t count = 1;

	while (count < SLOTS_MAX && 2 * count * OPS_PER_SLOT <= ops_max)
		count *= 2;
	return count;
}

void previous_init(struct previous *p, const struct entry **hot, struct previous_slot *slots,
		   uint32_t count)
{
	*p = (struct previous) { .hot = hot, .slots = slots, .mask = count - 1 };
	for (uint32_t i = 0; i < count; i++)
		hot[i] = NULL;
}

static struct previous_slot *slot_of(const struct replica *r, const struct entry *e)
{
	const struct previous *p = &hermes_of(r)->previous;

	return &p->slots[e->hash & p->mask];
}

static void empty(struct previous_slot *slot)
{
	slot->copy.version = 0;
	slot->first_seq = 0;
	slot->is_own = false;
}

static uint32_t crc_of(const struct entry *e)
{
	return crc32c_update(~(e->flags & ENTRY_FLAGS), e->blob,
			     (size_t)e->key_bytes + e->value_bytes);
}

/* A large value may be freed once it is replaced, and a lock needs the complete read path. */
static bool is_self_contained(const struct entry *e)
{
	struct reference reference;

	return entry_exists(e) && value_lock_bits(e->flags, entry_value(e)) == 0 &&
	       !((e->flags & ENTRY_META) && reference_decode(entry_value(e), &reference));
}

/* A checksum taken only at the commit would cover any damage that the entry suffers until then. */
void previous_on_value(struct replica *r, const struct entry *e, struct op_ts ts)
{
	struct previous_slot *slot = slot_of(r, e);

	slot->next_ts = ts;
	slot->next_crc = crc_of(e);
}

void previous_on_valid(struct replica *r, const struct entry *e)
{
	struct previous_slot *slot = slot_of(r, e);

	empty(slot);
	if (!op_ts_same(slot->next_ts, entry_ts(e)) ||
	    e->key_bytes + e->value_bytes > sizeof(slot->blob) || !is_self_contained(e))
		return;
	memcpy(slot->blob, e->blob, (size_t)e->key_bytes + e->value_bytes);
	slot->copy = *e;
	slot->copy.blob = slot->blob;
	slot->copy.op = slot->copy.wait = OP_NONE;
	slot->view_count = r->view_count;
	slot->crc = slot->next_crc;
}

void previous_on_update(struct replica *r, const struct entry *e, bool is_own)
{
	struct previous_slot *slot = slot_of(r, e);

	must_dbg(e->state == HERMES_VALID);
	if (slot->copy.version == 0 || !op_ts_same(entry_ts(&slot->copy), entry_ts(e))) {
		empty(slot);
		return;
	}
	slot->first_seq = r->persist_next;
	slot->is_own = is_own;
}

void previous_on_ack(struct replica *r, const struct entry *e)
{
	slot_of(r, e)->is_own = false;
}

struct entry *previous_find(struct replica *r, const struct entry *e)
{
	struct previous *p = &hermes_of(r)->previous;
	struct previous_slot *slot = slot_of(r, e);
	bool is_current;

	if (!previous_is_hot(p, e)) {
		p->hot[e->hash & p->mask] = e;
		empty(slot);
		previous_on_value(r, e, entry_ts(e));
		return NULL;
	}
	/* An ACK leaves only when the key's newest record is durable. */
	is_current = r->durable_seq < slot->first_seq || (slot->is_own && e->state == HERMES_WRITE);
	if (!is_current || slot->view_count != r->view_count || slot->crc != crc_of(&slot->copy))
		return NULL;
	return &slot->copy;
}
