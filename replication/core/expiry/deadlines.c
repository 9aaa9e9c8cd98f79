/* SPDX-License-Identifier: Apache-2.0 */
/* Expiry logic shared by both engines: the wall-clock quorum and clock gossip. */
#include "replication/core/expiry/lease_record.h"
#include "replication/core/replica_common.h"
#include "replication/core/time_units.h"

#define WALL_ROUNDED_MS 2   /* maximum rounding lag of own_wall_ms() */
#define WALL_AGREES_MS	100 /* a clock further ahead of the majority is considered wrong */
#define REPORT_NS	(3 * NSEC_PER_MSEC) /* a held clock is reported this soon after a new TTL */
#define CLOCKS_MAY_STOP 1u		    /* in ts.writer of WIRE_CLOCKS */

/* Return the nodes that report wall clocks. Witnesses do so only with the Raft engine. */
static uint8_t present(const struct replica *r)
{
	return r->view.members | (r->config.engine != 0 ? r->view.witnesses : 0);
}

static uint64_t own_wall_ms(const struct replica *r, uint64_t now_ns)
{
	int64_t ms = (int64_t)(now_ns / NSEC_PER_MSEC) + r->limits.wall_offset_ms;

	return r->limits.has_wall ? min_u64((uint64_t)max_i64(ms, 1), DEADLINE_MS_MAX) : 0;
}

static uint64_t wall_ms(const struct replica *r, uint8_t nodes, uint64_t now_ns)
{
	return clocks_wall_ms(&r->clocks, nodes, own_wall_ms(r, now_ns), r->silent_ns, now_ns);
}

uint64_t deadlines_agreed_ms(const struct replica *r, uint64_t now_ns)
{
	return clocks_agreed_ms(&r->clocks, present(r) | r->view.homes, own_wall_ms(r, now_ns),
				r->silent_ns, now_ns);
}

uint64_t deadlines_wall_ms(const struct replica *r, uint64_t now_ns)
{
	uint64_t majority_ms = wall_ms(r, present(r) | r->view.homes, now_ns);

	return majority_ms != 0 ? majority_ms : own_wall_ms(r, now_ns);
}

/*
 * Any other node starts a new clock before it commits a TTL again: with Hermes it needs a new
 * incarnation, and with Raft an election.
 */
void deadlines_update_writers(struct replica *r, uint64_t now_ns)
{
	bool follows_view = r->config.engine == 0 && r->view.epoch != 0;

	clocks_set_writers(&r->clocks, follows_view ? r->view.members : (uint8_t)~r->deposed,
			   now_ns);
}

/* Peers have advanced their bounds of the former clock, which may have stopped meanwhile. */
void deadlines_on_elected(struct replica *r)
{
	if (r->config.confirm_reads)
		r->clocks.generation = 0;
}

struct deadline deadlines_begin(struct replica *r, uint64_t ms, uint64_t now_ns)
{
	/* Peers do not count this TTL down until they have a later reading of a held clock. */
	for (uint8_t n = 0; r->config.confirm_reads && n < r->config.node_count; n++)
		r->peers[n].hello_ns = min_u64(r->peers[n].hello_ns, now_ns + REPORT_NS);
	deadlines_update_writers(r, now_ns);
	return clocks_begin(&r->clocks, ms, now_ns);
}

static int64_t left_by_clock_ms(struct replica *r, struct value v, uint64_t now_ns)
{
	struct deadline d;
	uint64_t now_ms;

	if (!value_deadline(v, &d))
		return INT64_MAX;
	if (d.clock != 0) {
		deadlines_update_writers(r, now_ns);
		return clocks_left_ms(&r->clocks, &d, now_ns);
	}
	if (lease_is_mark(d.due_ms))
		return (int64_t)d.due_ms;
	/* Count absent nodes too, or a sole survivor would be a majority by itself. */
	now_ms = wall_ms(r, present(r) | r->view.homes, now_ns);
	if (now_ms == 0) /* without a majority, estimate the time left but never expire */
		return max_i64((int64_t)d.due_ms - (int64_t)own_wall_ms(r, now_ns), 1);
	return (int64_t)d.due_ms - (int64_t)now_ms;
}

/* A locked key expires only after it is unlocked (T-EXCLUDE). */
int64_t deadlines_left_ms(struct replica *r, struct value v, uint64_t now_ns)
{
	int64_t left_ms = left_by_clock_ms(r, v, now_ns);

	return value_lock_bits(v.flags, v.data) & META_HELD ? max_i64(left_ms, 1) : left_ms;
}

/*
 * Expiry times are rounded up and remote clocks lag, so that no key expires early. Remove that
 * margin from the reported TTL, which must not exceed what the client requested.
 */
int64_t deadlines_ttl_ms(struct replica *r, struct value v, uint64_t now_ns)
{
	int64_t left_ms = deadlines_left_ms(r, v, now_ns), most_ms;
	struct deadline d;

	if (!value_deadline(v, &d) || (d.clock == 0 && lease_is_mark(d.due_ms)))
		return left_ms;
	if (d.clock != 0)
		return min_i64(left_ms, (int64_t)(d.due_ms - d.began_ms) - 1);
	most_ms = (int64_t)d.due_ms - (int64_t)own_wall_ms(r, now_ns) - WALL_ROUNDED_MS;
	return left_ms - most_ms <= WALL_AGREES_MS ? min_i64(left_ms, most_ms) : left_ms;
}

bool deadlines_may_begin(const struct replica *r)
{
	return r->clocks.generation != 0 || wall_ms(r, present(r), r->now_ns) != 0;
}

enum status deadlines_refusal(const struct replica *r, const struct wire_message *m)
{
	struct edit edit = edit_of(m);

	return edit_is_relative(&edit) && !deadlines_may_begin(r) ? STATUS_BUSY : STATUS_OK;
}

void deadlines_send_clocks(struct replica *r, uint8_t to, struct actions *a)
{
	uint16_t bytes;

	to &= replica_introduced(r);
	if (to == 0 || !r->limits.has_wall)
		return;
	deadlines_update_writers(r, r->now_ns);
	bytes = clocks_pack(&r->clocks, own_wall_ms(r, r->now_ns), r->now_ns, r->packed_clocks);
	for (; to != 0 && actions_room(a); to &= to - 1) {
		uint8_t node = (uint8_t)__builtin_ctz(to);
		struct wire_message *m = replica_send(r, a, replica_bit(node), WIRE_CLOCKS);

		m->ts.version = replica_mark(r, r->now_ns);
		m->ts.writer = r->config.confirm_reads ? CLOCKS_MAY_STOP : 0;
		m->id = r->marks[node].received;
		m->value = r->packed_clocks;
		m->value_bytes = bytes;
	}
}

void deadlines_on_clocks(struct replica *r, const struct event *ev)
{
	const struct wire_header *h = ev->header;
	const struct wire_message *m = ev->message;

	if (h->from_incarnation != r->peers[h->from].incarnation) {
		r->counters.stale_incarnation++;
		return;
	}
	mark_history_add(&r->marks[h->from], (struct mark_echo) { m->ts.version, m->id });
	r->clocks.unstoppable &= (uint8_t)~replica_bit(h->from);
	if (!(m->ts.writer & CLOCKS_MAY_STOP))
		r->clocks.unstoppable |= replica_bit(h->from);
	deadlines_update_writers(r, r->now_ns);
	if (!clocks_merge(&r->clocks, h->from, m->value, m->value_bytes, r->now_ns))
		r->counters.bad_request++;
}
