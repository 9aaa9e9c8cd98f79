/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/tx/splice_stage.h"

void splice_stage_add(struct splice_stage *s, const struct stage_key *key,
		      const struct wire_message *m)
{
	if (m->value_bytes < SPLICE_HEAD_BYTES || m->value_bytes > SPLICE_BYTES_MAX)
		return;
	const uint32_t at = s->added++ % SPLICE_STAGE_SLOTS;

	s->slot[at] = (struct staged_splice) { .key = *key, .bytes = m->value_bytes };
	memcpy(s->data[at], m->value, m->value_bytes);
}

struct staged_splice *splice_stage_find(struct splice_stage *s, const struct stage_key *key)
{
	for (uint32_t age = 1; age <= SPLICE_STAGE_SLOTS; age++) {
		struct staged_splice *slot = &s->slot[(s->added - age) % SPLICE_STAGE_SLOTS];

		if (slot->bytes == 0)
			return NULL;
		if (op_ts_same(slot->key.name, key->name) && slot->key.sender == key->sender &&
		    slot->key.shard == key->shard)
			return slot;
	}
	return NULL;
}
