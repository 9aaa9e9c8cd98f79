/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds the large-value payloads that entries and pending requests refer to
 * (docs/design/large-values.md).
 */
#include "replication/raft_shard/raft_shard_priv.h"

/* Whether the request is neither pending nor known to have been executed. */
bool raft_shard_is_new_request(const struct replica *r, uint64_t client, uint64_t request)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct request_id id = { client, request };
	bool old;

	return !pending_find(rs, client, request, false) && !shard_apply_outcome(rs, id, &old) &&
	       !old;
}

/* Decodes the payload reference of an entry. Returns false if the value is inline. */
static bool reference_of(const uint8_t *data, uint32_t bytes, struct reference *ret)
{
	struct wire_message m;
	struct command c;

	/* Most values are inline, so check the flags before decoding. */
	if (bytes == 0 || !(data[0] >> 4 & RAFT_SHARD_META) || !shard_apply_decode(data, bytes, &c))
		return false;
	m = shard_apply_update(&c);
	return reference_decode(m.value + edit_written_at(&m), ret);
}

static bool visit_body(const uint8_t *data, uint32_t bytes, body_visitor *visit, void *context)
{
	struct reference own;

	return reference_of(data, bytes, &own) && visit(own.name, context);
}

static bool refers_to(const uint8_t *data, uint32_t bytes, const void *name)
{
	struct reference own;

	return reference_of(data, bytes, &own) && op_ts_same(own.name, *(const struct op_ts *)name);
}

/*
 * An entry that arrived out of order must not enter the log once its payload is gone. It does not
 * retain the payload, because the entries before it may need that memory.
 */
void raft_shard_on_body_dropped(struct replica *r, struct op_ts name)
{
	raft_reorder_discard(raft_shard_of(r)->raft, refers_to, &name);
}

/* Applied entries are not searched: the keys that they wrote retain their payloads. */
bool raft_shard_visit_bodies(const struct replica *r, body_visitor *visit, void *context)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint64_t from = max_u64(rs->applied, raft_base(rs->raft)) + 1;
	struct raft_entry re;
	struct reference own;

	for (uint64_t i = from; i <= raft_last(rs->raft); i++) {
		raft_peek(rs->raft, i, &re);
		if (re.kind != RAFT_ENTRY_DATA || !reference_of(re.data, re.bytes, &own))
			continue;
		raft_verify_entry(rs->raft, &re);
		if (visit(own.name, context))
			return true;
	}
	for (uint32_t i = rs->oldest; i != OP_NONE; i = rs->pending[i].after) {
		const struct pending_request *k = &rs->pending[i];

		if (k->type != WIRE_GET &&
		    visit_body(pending_data(rs, k), k->bytes, visit, context))
			return true;
	}
	for (uint32_t i = 0; rs->deletes_count != 0 && i < PENDING_DELETES_MAX; i++)
		if (visit_body(rs->deletes[i].data, rs->deletes[i].bytes, visit, context))
			return true;
	return false;
}

uint8_t raft_shard_recipients(const struct replica *r, uint8_t to, const struct raft_message *m)
{
	const uint8_t *data = m->type == RAFT_SHARD_FORWARD ? m->payload : m->entry.data;
	uint32_t bytes = m->type == RAFT_SHARD_FORWARD ? m->payload_bytes : m->entry.bytes;

	if ((m->type != RAFT_SHARD_FORWARD &&
	     (m->type != RAFT_APPEND || m->entry.kind != RAFT_ENTRY_DATA)) ||
	    bytes == 0 ||
	    !(data[0] & (RAFT_SHARD_META << 4 | RAFT_ENTRY_EDITS | RAFT_ENTRY_GROUPED)))
		return to;
	return to & replica_introduced(r);
}

bool raft_shard_reference(const struct raft_message *m, struct reference *ret)
{
	if (m->type == RAFT_SHARD_FORWARD)
		return reference_of(m->payload, m->payload_bytes, ret);
	return m->type == RAFT_APPEND && m->entry.kind == RAFT_ENTRY_DATA &&
	       reference_of(m->entry.data, m->entry.bytes, ret);
}
