/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Consecutive ACKs, or consecutive VALs, travel as one message. Its head
 * and key are those of the first, and its value lists the others: ACK  u64 version, u32 writer, u64
 * id VAL  u64 version, u32 writer, u16 key length, the key The worker builds and splits these
 * lists, so a replica sees only single messages.
 */
#ifndef CAIRN_REPLICATION_CORE_WIRE_LIST_H
#define CAIRN_REPLICATION_CORE_WIRE_LIST_H

#include "replication/core/wire/wire.h"

#define LIST_ACK_BYTES 20u
#define LIST_VAL_BYTES 14u /* without the key */
#define LIST_BYTES_MAX VALUE_BYTES_MAX

static inline bool list_is_possible(enum wire_type type)
{
	return type == WIRE_ACK || type == WIRE_VAL;
}

/*
 * Appends an ACK or VAL to the encoded message from `head` to `end`, after which `space` bytes are
 * free. Returns the added length, or 0 if `m` needs a message of its own.
 */
static inline uint32_t list_append(uint8_t *head, uint8_t *end, uint32_t space,
				   const struct wire_message *m)
{
	uint32_t bytes = m->type == WIRE_ACK ? LIST_ACK_BYTES : LIST_VAL_BYTES + m->key_bytes;
	uint32_t value_bytes = load_u16(head + 4) + bytes;

	if (head[0] != m->type || bytes > space || value_bytes > LIST_BYTES_MAX)
		return 0;
	store_u16(head + 4, (uint16_t)value_bytes);
	store_u64(end, m->ts.version);
	store_u32(end + 8, m->ts.writer);
	if (m->type == WIRE_ACK) {
		store_u64(end + 12, m->id);
	} else {
		store_u16(end + 12, m->key_bytes);
		memcpy(end + LIST_VAL_BYTES, m->key, m->key_bytes);
	}
	return bytes;
}

/* Validates the value of an ACK or VAL. wire_message_decode calls it. */
static inline bool list_is_valid(const struct wire_message *m)
{
	uint32_t at = 0;

	if (m->type == WIRE_ACK)
		return m->value_bytes % LIST_ACK_BYTES == 0;
	while (at + LIST_VAL_BYTES <= m->value_bytes) {
		uint32_t key_bytes = load_u16(m->value + at + 12);

		if (key_bytes == 0 || key_bytes > KEY_BYTES_MAX)
			return false;
		at += LIST_VAL_BYTES + key_bytes;
	}
	return at == m->value_bytes;
}

/* Turns a decoded message into the next one of its list. Returns false if there is none. */
static inline bool list_next(struct wire_message *m)
{
	const uint8_t *item = m->value;
	uint16_t bytes = LIST_ACK_BYTES;

	if (m->value_bytes == 0 || !list_is_possible(m->type))
		return false;
	m->ts = (struct op_ts) { load_u64(item), load_u32(item + 8) };
	if (m->type == WIRE_ACK) {
		m->id = load_u64(item + 12);
	} else {
		m->key_bytes = load_u16(item + 12);
		m->key = item + LIST_VAL_BYTES;
		bytes = LIST_VAL_BYTES + m->key_bytes;
	}
	m->value += bytes;
	m->value_bytes -= bytes;
	return true;
}

#endif
