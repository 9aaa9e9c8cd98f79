/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/raft_shard/raft_shard_priv.h"

/* In a HELLO: u64 index, then a u32 for each resource. */
#define HELLO_INDEX  24u
#define HELLO_CHARGE 32u
#define MARK	     1u /* in log_term, which a plain acknowledgement does not use */

_Static_assert(HELLO_CHARGE + 4 * RESOURCE_COUNT <= WIRE_HELLO_HEARD, "the bytes are unused");

struct space_amount sharing_exchange(struct replica *r, struct space_amount local)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct space_amount missing = { 0 };

	if (raft_shard_leads(rs) && !rs->is_void && !r->config.witness &&
	    rs->applied >= rs->sharing.index) {
		rs->sharing.charge = local;
		rs->sharing.index = rs->applied;
	}
	if (rs->sharing.index <= rs->applied || !r->member || r->config.witness)
		return missing;
	for (enum resource i = 0; i < RESOURCE_COUNT; i++)
		missing.of[i] = max_u64(rs->sharing.charge.of[i], local.of[i]) - local.of[i];
	return missing;
}

void sharing_fill_hello(const struct replica *r, uint8_t *value)
{
	const struct sharing *s = &raft_shard_of(r)->sharing;

	store_u64(value + HELLO_INDEX, s->index);
	for (enum resource i = 0; i < RESOURCE_COUNT; i++)
		store_u32(value + HELLO_CHARGE + 4 * i,
			  (uint32_t)min_u64(s->charge.of[i] / capacity_unit(i), UINT32_MAX));
}

void sharing_on_hello(struct replica *r, uint8_t from, const uint8_t *value)
{
	struct sharing *s = &raft_shard_of(r)->sharing;
	uint64_t index = load_u64(value + HELLO_INDEX);

	s->full &= (uint8_t)~replica_bit(from);
	/* The leader's charge also falls between entries, when it collects tombstones. */
	if (index <= s->index && (index == 0 || from != raft_leader(raft_shard_of(r)->raft)))
		return;
	s->index = index;
	for (enum resource i = 0; i < RESOURCE_COUNT; i++)
		s->charge.of[i] = load_u32(value + HELLO_CHARGE + 4 * i) * capacity_unit(i);
}

static bool is_plain_ack(const struct raft_message *m)
{
	return (m->type == RAFT_APPEND_ACK || m->type == RAFT_HEARTBEAT_ACK) && m->flags == 0;
}

void sharing_mark(const struct replica *r, struct raft_message *m)
{
	if (is_plain_ack(m) && !r->admits_hosted && !replica_disk_hangs(r))
		m->log_term = MARK;
}

void sharing_on_message(struct replica *r, uint8_t from, const struct raft_message *m)
{
	if (m->log_term == MARK && is_plain_ack(m) && r->peers[from].space == SPACE_OK)
		raft_shard_of(r)->sharing.full |= replica_bit(from);
}

bool sharing_awaits_hello(const struct replica *r)
{
	for (uint8_t left = raft_shard_of(r)->sharing.full; left != 0; left &= left - 1)
		if (peer_is_heard(r, &r->peers[__builtin_ctz(left)]))
			return true;
	return false;
}
