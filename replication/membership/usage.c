/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What each node says of itself: how much it holds, for people to see, and how late it is. A report
 * has three bytes left for that. Four reports in a row
 * carry a whole, so it costs neither a message nor a byte; a lost one costs a turn.
 *
 *   0  u8 1 + space; 0: not told    1  u48 keys    7  u8 late (stall.h)
 *   8  u32 seconds since it started
 */
#include "replication/membership/membership_priv.h"

#define PARTS (USAGE_BYTES / USAGE_PART)
#define NEVER_LATE 0xf0u /* stands for 0 */

_Static_assert(USAGE_BYTES % USAGE_PART == 0 && PARTS <= 8, "a bitmap has room for them");

void usage_tell(struct membership *m, struct membership_report *r)
{
	uint8_t *out = m->usage_out;
	uint32_t part = (uint32_t)(r->seq % PARTS);

	if (part == 0) {
		store_u64(out, m->health.keys << 8 | (1u + m->health.space));
		store_u32(out + 8, (uint32_t)((m->now_ns - m->start_ns) / 1000000000u));
		out[7] = m->health.late != 0 ? m->health.late : NEVER_LATE;
	}
	memcpy(r->part, out + USAGE_PART * part, USAGE_PART);
}

void usage_hear(struct membership *m, uint8_t node, const struct membership_report *r)
{
	struct membership_usage_parts *h = &m->hearing[node];
	struct membership_usage *whole = &m->peer[node].usage;
	uint32_t part = (uint32_t)(r->seq % PARTS);

	if (part == 0 || r->seq - part != h->first) {
		h->first = r->seq - part;
		h->parts = 0;
	}
	memcpy(h->bytes + USAGE_PART * part, r->part, USAGE_PART);
	h->parts |= (uint8_t)(1u << part);
	if (h->parts != (1u << PARTS) - 1)
		return;
	whole->known = h->bytes[0] != 0;
	whole->space = (uint8_t)(h->bytes[0] - 1);
	whole->keys = load_u64(h->bytes) >> 8 & 0xffffffffffffu;
	whole->up_s = load_u32(h->bytes + 8);
	whole->late = h->bytes[7] != NEVER_LATE ? h->bytes[7] : 0;
}
