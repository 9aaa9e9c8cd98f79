/* SPDX-License-Identifier: Apache-2.0 */
/* Raft messages in frames: the one place that knows their byte layout. */
#include "replication/core/wire/raft_wire.h"

#define RAFT_TYPE_USER_MAX 63u

/* raft_wire_known: the types of raft.h, or the user's own. */
static bool raft_wire_known(uint8_t type)
{
	return (type >= RAFT_PRE_VOTE && type <= RAFT_READ_ACK) ||
	       (type >= RAFT_TYPE_USER && type <= RAFT_TYPE_USER_MAX);
}

void raft_message_encode(uint8_t *out, const struct raft_message *m)
{
	bool entry = m->entry.index != 0;
	uint32_t bytes = entry ? m->entry.bytes : m->payload_bytes;
	const uint8_t *from = entry ? m->entry.data : m->payload;

	must(bytes <= RAFT_PAYLOAD_MAX);
	must(!entry || m->entry.index == m->index + 1);
	out[0] = m->type;
	out[1] = m->flags;
	store_u16(out + 2, (uint16_t)bytes);
	store_u32(out + 4, m->term);
	store_u64(out + 8, m->index);
	store_u32(out + 16, m->log_term);
	store_u32(out + 20, entry ? m->entry.term : 0);
	store_u64(out + 24, m->commit);
	store_u64(out + 32, m->id);
	out[40] = entry ? m->entry.kind : 0;
	out[41] = entry ? m->entry.flags : 0;
	out[42] = entry;
	out[43] = 0;
	store_u32(out + 44, m->promise_us);
	if (bytes)
		memcpy(out + RAFT_HEAD_BYTES, from, bytes);
}

/* raft_wire_entry: the fields of an entry, zero where there is none, and the bytes behind them. */
static enum wire_verdict raft_wire_entry(const uint8_t *in, uint16_t bytes)
{
	if (in[42] == 0) {
		if (load_u32(in + 20) != 0 || in[40] != 0 || in[41] != 0)
			return WIRE_BAD_FIELD;
		return bytes != 0 && in[0] != RAFT_SNAPSHOT && in[0] < RAFT_TYPE_USER
			       ? WIRE_BAD_LENGTH
			       : WIRE_OK;
	}
	if (in[42] != 1 || in[0] != RAFT_APPEND || in[40] > RAFT_ENTRY_CONF)
		return WIRE_BAD_FIELD;
	if ((in[41] & ~RAFT_STRIPPED) != 0 || load_u64(in + 8) > RAFT_INDEX_MAX ||
	    load_u32(in + 20) == 0)
		return WIRE_BAD_FIELD;
	if ((in[41] & RAFT_STRIPPED) && (bytes != 0 || in[40] != RAFT_ENTRY_DATA))
		return WIRE_BAD_FIELD;
	if (in[40] == RAFT_ENTRY_CONF && bytes != RAFT_CONF_BYTES)
		return WIRE_BAD_LENGTH;
	return WIRE_OK;
}

enum wire_verdict raft_message_decode(const uint8_t *payload, uint32_t bytes, uint32_t *offset,
				      struct raft_message *ret_message)
{
	const uint8_t *in = payload + *offset;
	uint32_t left = bytes - *offset;
	enum wire_verdict verdict;
	uint16_t behind;

	if (left < RAFT_HEAD_BYTES)
		return WIRE_SHORT;
	if (!raft_wire_known(in[0]))
		return WIRE_BAD_KIND;
	behind = load_u16(in + 2);
	if (behind > RAFT_PAYLOAD_MAX)
		return WIRE_BAD_LENGTH;
	if (left < RAFT_HEAD_BYTES + behind)
		return WIRE_SHORT;
	if (in[43] != 0 || (load_u32(in + 44) != 0 && in[0] != RAFT_HEARTBEAT_ACK))
		return WIRE_BAD_FIELD;
	if (in[0] == RAFT_SNAPSHOT && load_u64(in + 8) != 0 && load_u32(in + 16) == 0)
		return WIRE_BAD_FIELD;
	verdict = raft_wire_entry(in, behind);
	if (verdict != WIRE_OK)
		return verdict;
	*offset += RAFT_HEAD_BYTES + behind;
	*ret_message = (struct raft_message) { .type = in[0],
					       .flags = in[1],
					       .term = load_u32(in + 4),
					       .index = load_u64(in + 8),
					       .log_term = load_u32(in + 16),
					       .commit = load_u64(in + 24),
					       .id = load_u64(in + 32),
					       .promise_us = load_u32(in + 44) };
	if (in[42] != 0) {
		ret_message->entry = (struct raft_entry) { .index = ret_message->index + 1,
							   .term = load_u32(in + 20),
							   .kind = in[40],
							   .flags = in[41],
							   .bytes = behind,
							   .data = in + RAFT_HEAD_BYTES };
	} else {
		ret_message->payload = in + RAFT_HEAD_BYTES;
		ret_message->payload_bytes = behind;
	}
	return WIRE_OK;
}

bool raft_conf_valid(const struct raft_conf *conf)
{
	uint8_t all = conf->voters | conf->voters_old | conf->learners;

	if (conf->voters == 0 || (all >> NODES_MAX) != 0 || (conf->witnesses & ~all) != 0)
		return false;
	if (conf->voters & conf->learners)
		return false;
	return (conf->voters & ~conf->witnesses) != 0; /* somebody must lead */
}

void raft_conf_encode(uint8_t *out, const struct raft_conf *conf)
{
	out[0] = conf->voters;
	out[1] = conf->voters_old;
	out[2] = conf->learners;
	out[3] = conf->witnesses;
}

bool raft_conf_decode(const uint8_t *in, struct raft_conf *ret_conf)
{
	struct raft_conf conf = { in[0], in[1], in[2], in[3] };

	if (!raft_conf_valid(&conf))
		return false;
	*ret_conf = conf;
	return true;
}
