/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/margin.h"

#define STALE_NS     600000000000ull /* for which figures at the margin outlast the local node */
#define TTL_BYTES    32u
#define RECORD_BYTES 96u /* headers in the store or the log, and a TTL */

struct margin_claim margin_new_key(size_t bytes)
{
	return (struct margin_claim) { 1, (uint32_t)bytes + RECORD_BYTES, .adds_data = true };
}

void margin_add(struct margin_claim *c, const struct item *item, size_t name_bytes,
		size_t old_bytes)
{
	bool was_read = item->known == ITEM_VALUE && item->existed;
	bool sets_ttl = item->deadline.expiry == CAIRN_EXPIRY_IN ||
			item->deadline.expiry == CAIRN_EXPIRY_AT;
	int64_t number;

	if (!item->exists)
		return;
	if (sets_ttl && item->left_ms == 0)
		c->bytes += TTL_BYTES;
	if (!item->new_value || (was_read && item->value.bytes <= old_bytes))
		return;
	if (was_read) {
		c->bytes += (uint32_t)(item->value.bytes - old_bytes);
		c->adds_data |= !text_integer(item->value, &number);
		return;
	}
	c->keys++;
	c->bytes += margin_new_key(max_u64(name_bytes, item->key.bytes) + item->value.bytes).bytes;
	c->adds_data = true;
}

bool margin_is_reached(const struct backend_space *space)
{
	for (enum resource r = 0; r < RESOURCE_COUNT; r++)
		if (space->gateways != 0 && space->free.of[r] <= space->margin.of[r])
			return true;
	return false;
}

/* The node's figures include a write a few intervals after its end. */
static void sample(struct margin *m, struct backend *b, uint64_t now_ns)
{
	const size_t last = ARRAY_LEN(m->ended) - 1;
	const struct backend_space space = backend_facts(b, 0).space;

	m->sampled_ns = now_ns;
	if (space.measured_ns != 0 && space.measured_ns == m->space.measured_ns)
		return;
	m->pending.keys -= m->ended[last].keys;
	m->pending.bytes -= m->ended[last].bytes;
	memmove(m->ended + 1, m->ended, last * sizeof(*m->ended));
	m->ended[0] = (struct margin_sum) { 0 };
	if (space.gateways != 0)
		m->known_ns = now_ns;
	if (space.gateways != 0 || !margin_is_reached(&m->space) ||
	    now_ns - m->known_ns >= STALE_NS)
		m->space = space;
}

static enum margin_verdict judge(const struct margin *m, const struct margin_claim *c,
				 enum resource r)
{
	uint64_t left = m->space.free.of[r], margin = m->space.margin.of[r];
	uint64_t wanted = r == RESOURCE_KEYS ? c->keys : c->bytes;
	uint64_t pending = r == RESOURCE_KEYS ? m->pending.keys : m->pending.bytes;
	uint64_t kept = c->adds_data ? margin / 2 : margin / 4;

	/* A cluster that is full anyway has a reserve for TTLs. */
	if (!c->adds_data && (wanted == 0 || left == 0))
		return MARGIN_GRANTED;
	if (left < kept + wanted || (c->adds_data && left <= margin))
		return MARGIN_REFUSED;
	/* The size of this claim does not count, or a stream of small ones could starve it. */
	return pending * m->space.gateways < left - kept || pending == 0 ? MARGIN_GRANTED
									 : MARGIN_WAIT;
}

enum margin_verdict margin_request(struct margin *m, struct backend *b, uint64_t now_ns,
				   struct margin_claim *c)
{
	enum margin_verdict verdict = MARGIN_GRANTED;

	if (now_ns - m->sampled_ns >= BACKEND_SPACE_NS)
		sample(m, b, now_ns);
	if (m->space.gateways == 0)
		return MARGIN_GRANTED;
	for (enum resource r = 0; r < RESOURCE_COUNT; r++)
		verdict = max_u32(verdict, judge(m, c, r));
	c->is_granted = verdict == MARGIN_GRANTED;
	if (c->is_granted) {
		m->pending.keys += c->keys;
		m->pending.bytes += c->bytes;
	}
	return verdict;
}

void margin_release(struct margin *m, struct margin_claim *c)
{
	if (c->is_granted) {
		m->ended[0].keys += c->keys;
		m->ended[0].bytes += c->bytes;
	}
	*c = (struct margin_claim) { 0 };
}
