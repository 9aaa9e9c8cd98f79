/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Payloads of the view service's own messages, little-endian (docs/design/wire-format.md).
 *
 * REPORT (72 bytes)
 *   0  u64 seq     8  u64 revision   16  u64 sent_ns   24  u64 disk_ns   32  u32 epoch
 *  36  u32 rtt_us, by node           64  u8 flags (REPORT_*)  65 seen  66 stuck  67 heard
 *  68  raft_nodes   69  part, 3 bytes (usage.c)
 *  The index field of the Raft message holds raft_voters. In a REPORT and in a QUESTION, the low
 *  byte of the id field holds the sender's release, and the next byte its version_logged. A
 *  REPORT's commit field holds the heartbeat interval that the sender offers, in nanoseconds
 *  (cadence.h). Both terms and the upper bytes of the index hold its capacity
 *  (capacities_to_report).
 *  Bytes 2 to 7 of a REPORT's id field hold u8 stalls, u8 follows and u32 disk_wait_us.
 * GRANT (40 bytes, plus the state if there is one)
 *   0  u64 seq     8  u64 sent_ns    16  u64 conf_index      24  u32 floor   28  conf, 4 bytes
 *  32  u8 flags (GRANT_*)            33  3 zero bytes        36  u32 lease_us
 *  40  state (GRANT_STATE)
 * COMMAND (40 bytes)
 *   0  u64 id      8  u8 verb, node, flags, want, member flags, replaces, value, zero
 *  16  u32 ip     20  name, 16 bytes 36  u32 seen
 *  The Raft message holds the sender's term, and in its id field a number that grows with each
 *  transmission.
 * RESULT (24 bytes)
 *   0  u64 id      8  u64 index      16  u8 code  17  7 zero bytes
 *  The Raft message holds the sender's term.
 * CONTACT (32 bytes; address.c)
 *   0  u8 node     1  3 zero bytes    4  u32 ip    8  8 zero bytes   16  name, 16 bytes
 */
#include "replication/membership/membership_priv.h"

void membership_report_encode(uint8_t *out, const struct membership_report *r)
{
	memset(out, 0, MEMBERSHIP_REPORT_BYTES);
	store_u64(out, r->seq);
	store_u64(out + 8, r->revision);
	store_u64(out + 16, r->sent_ns);
	store_u64(out + 24, r->disk_ns);
	store_u32(out + 32, r->epoch);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		store_u32(out + 36 + 4 * n, r->rtt_us[n]);
	out[64] = r->flags;
	out[65] = r->seen;
	out[66] = r->stuck;
	out[67] = r->heard;
	out[68] = r->raft_nodes;
	memcpy(out + 69, r->part, USAGE_PART);
}

bool membership_report_decode(const uint8_t *in, uint32_t bytes, struct membership_report *ret)
{
	if (bytes != MEMBERSHIP_REPORT_BYTES)
		return false;
	ret->seq = load_u64(in);
	ret->revision = load_u64(in + 8);
	ret->sent_ns = load_u64(in + 16);
	ret->disk_ns = load_u64(in + 24);
	ret->epoch = load_u32(in + 32);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		ret->rtt_us[n] = load_u32(in + 36 + 4 * n);
	ret->flags = in[64];
	ret->seen = in[65];
	ret->stuck = in[66];
	ret->heard = in[67];
	ret->raft_nodes = in[68];
	memcpy(ret->part, in + 69, USAGE_PART);
	return true;
}

uint64_t membership_report_encode_id(const struct membership_report *r)
{
	return (uint64_t)r->stalls << 16 | (uint64_t)r->follows << 24 |
	       (uint64_t)r->disk_wait_us << 32;
}

void membership_report_decode_id(uint64_t id, struct membership_report *r)
{
	uint8_t follows = (uint8_t)(id >> 24);

	r->stalls = (uint8_t)(id >> 16);
	r->follows = follows <= NODES_MAX ? follows : 0;
	r->disk_wait_us = (uint32_t)(id >> 32);
}

uint32_t membership_grant_encode(uint8_t *out, const struct membership_grant *g)
{
	memset(out, 0, MEMBERSHIP_GRANT_BYTES);
	store_u64(out, g->seq);
	store_u64(out + 8, g->sent_ns);
	store_u64(out + 16, g->conf_index);
	store_u32(out + 24, g->floor);
	raft_conf_encode(out + 28, &g->conf);
	out[32] = g->flags;
	store_u32(out + 36, g->lease_us);
	if (!(g->flags & GRANT_STATE))
		return MEMBERSHIP_GRANT_BYTES;
	return MEMBERSHIP_GRANT_BYTES +
	       membership_state_encode(out + MEMBERSHIP_GRANT_BYTES, &g->state);
}

bool membership_grant_decode(const uint8_t *in, uint32_t bytes, struct membership_grant *ret)
{
	if (bytes < MEMBERSHIP_GRANT_BYTES)
		return false;
	ret->seq = load_u64(in);
	ret->sent_ns = load_u64(in + 8);
	ret->conf_index = load_u64(in + 16);
	ret->floor = load_u32(in + 24);
	ret->flags = in[32];
	ret->lease_us = load_u32(in + 36);
	if (!raft_conf_decode(in + 28, &ret->conf))
		return false;
	if (!(ret->flags & GRANT_STATE))
		return bytes == MEMBERSHIP_GRANT_BYTES;
	return membership_state_decode(in + MEMBERSHIP_GRANT_BYTES, bytes - MEMBERSHIP_GRANT_BYTES,
				       &ret->state) &&
	       membership_state_is_whole(&ret->state);
}

void membership_command_encode(uint8_t *out, const struct membership_command *c)
{
	memset(out, 0, MEMBERSHIP_COMMAND_BYTES);
	store_u64(out, c->id);
	out[8] = c->verb;
	out[9] = c->node;
	out[10] = c->flags;
	out[11] = c->want;
	out[12] = c->member_flags;
	out[13] = c->replaces;
	out[14] = c->value;
	store_u32(out + 16, c->ip);
	memcpy(out + 20, c->name, MEMBERSHIP_NAME_BYTES);
	store_u32(out + 36, c->seen);
}

bool membership_command_decode(const uint8_t *in, uint32_t bytes, struct membership_command *ret)
{
	if (bytes != MEMBERSHIP_COMMAND_BYTES)
		return false;
	ret->id = load_u64(in);
	ret->verb = in[8];
	ret->node = in[9];
	ret->flags = in[10];
	ret->want = in[11];
	ret->member_flags = in[12];
	ret->replaces = in[13];
	ret->value = in[14];
	ret->ip = load_u32(in + 16);
	memcpy(ret->name, in + 20, MEMBERSHIP_NAME_BYTES);
	ret->seen = load_u32(in + 36);
	return ret->name[MEMBERSHIP_NAME_BYTES - 1] == 0;
}
