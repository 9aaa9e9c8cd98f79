/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes frames from the tap (dataplane/telemetry/tap.h). The worker has not validated them. */
#ifndef CAIRN_MGMT_TELEMETRY_PACKET_H
#define CAIRN_MGMT_TELEMETRY_PACKET_H

#include "dataplane/telemetry/tap.h"
#include "replication/core/wire/raft_wire.h"

/* The node that the tap belongs to. */
struct packet_owner {
	uint64_t cluster;
	uint8_t node;
};

struct packet {
	struct wire_header header;
	const uint8_t *payload;
	uint32_t bytes, offset;
	bool received; /* received rather than sent */
	uint8_t peer;  /* for peer traffic, the other node; below NODES_MAX */
};

/* Returns false unless the record is a client or shard replication frame of this node. */
static inline bool packet_open(const struct tap_record *r, const struct packet_owner *owner,
			       struct packet *p)
{
	const struct wire_header *h = &p->header;

	*p = (struct packet) { .payload = (const uint8_t *)(r + 1),
			       .bytes = r->bytes,
			       .offset = WIRE_HEADER_BYTES,
			       .received = r->kind == TAP_RX };
	if ((!p->received && r->kind != TAP_TX) ||
	    wire_header_parse(p->payload, p->bytes, &p->header) != WIRE_OK ||
	    h->shard >= SHARDS_MAX || (p->received && h->to != owner->node))
		return false;
	p->peer = p->received ? h->from : h->to;
	if (h->kind == WIRE_REQUEST || h->kind == WIRE_REPLY)
		return p->received == (h->kind == WIRE_REQUEST);
	return h->kind != WIRE_PATH && h->cluster == owner->cluster && p->peer < NODES_MAX;
}

/* Decode the next message, or return false. Use packet_next_raft for WIRE_RAFT frames. */
static inline bool packet_next(struct packet *p, struct wire_message *ret_message)
{
	return p->offset < p->bytes && wire_message_decode(p->payload, p->bytes, p->header.kind,
							   &p->offset, ret_message) == WIRE_OK;
}

static inline bool packet_next_raft(struct packet *p, struct raft_message *ret_message)
{
	return p->offset < p->bytes &&
	       raft_message_decode(p->payload, p->bytes, &p->offset, ret_message) == WIRE_OK;
}

static inline bool packet_is_request(const struct wire_message *m)
{
	return wire_is_operation(m->type);
}

/* Hash three numbers. The result is never 0. */
static inline uint64_t packet_hash(uint64_t a, uint64_t b, uint64_t c)
{
	const uint64_t parts[] = { a, b, c };
	uint64_t z = 0;

	for (uint32_t i = 0; i < ARRAY_LEN(parts); i++) {
		z = (z ^ parts[i]) * 0x9e3779b97f4a7c15ull + 1;
		z = (z ^ z >> 32) * 0xbf58476d1ce4e5b9ull;
		z ^= z >> 29;
	}
	return z | 1ull << 63;
}

#endif
