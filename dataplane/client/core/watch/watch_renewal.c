/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Renews the holds of all idle polls in a session with one request (CHANGES_RENEW). If a renewal
 * fails or omits a poll, that poll ends or is retransmitted as usual.
 *
 * A lane sends no barrier while its poll is held. Polls are therefore renewed only while some lane
 * of the session passes its barriers, and one poll is left to end whenever a barrier is due.
 */
#include "dataplane/client/core/watch/watch_priv.h"
#include "replication/core/time_units.h"

#define POLLS_MIN	  3u /* fewer polls cost less than their renewals */
#define STALE_RETRANSMITS (WATCH_BARRIER_RETRANSMITS + 2 * WATCH_HOLD_RETRANSMITS)

static uint32_t session_of(const struct watch_client *c, const struct lane *l)
{
	return l->server * c->core->shards_max + l->shard;
}

/* The polls of a lock watch also pause transactions, so they must be repeated. */
static bool has_renewals(const struct watch *w)
{
	return w->config.kind != CHANGES_LOCKS && !w->closed && w->error == STATUS_OK;
}

void watch_renewal_plan(const struct watch *w)
{
	struct watch_client *c = w->client;

	if (c->renewal_ns != 0 || c->lane_owners < POLLS_MIN || !has_renewals(w))
		return;
	c->renewal_ns = c->now_ns + watch_hold_ms(w) * NSEC_PER_MSEC * 3 / 4;
	watch_call_at(c, c->renewal_ns);
}

void watch_renewal_note_barrier(struct watch_client *c, const struct lane *l)
{
	c->served_ns[session_of(c, l)] = c->now_ns;
}

/* Any other lane relies on the end of its poll to make progress. */
static bool is_idle(const struct watch *w, const struct lane *l)
{
	const bool is_current = l->sync == SYNC_DONE && !l->scanning && !l->scan_due;
	const bool has_work = l->failing || w->stale_count != 0 || w->reads != 0;

	return has_renewals(w) && is_current && !has_work;
}

/* Returns the idle poll that has this short ID and has been sent in the session, or NULL. */
static struct op *find_poll(const struct watch_client *c, uint32_t session, uint32_t short_id)
{
	struct client_core *core = c->core;
	uint32_t index =
		session_shard(core, &core->sessions[session])->ring[id_slot(ID_POLL | short_id)];
	struct op *op = index == NONE ? NULL : &core->ops[index];
	const bool is_sent_in_session = op && op->state == OP_SENT && op->session == session;

	if (!is_sent_in_session || !op->watch)
		return NULL;
	return is_idle(c->requests[op->tag].watch, c->requests[op->tag].lane) ? op : NULL;
}

static void on_renewal(struct watch_request *q, const struct client_completion *done)
{
	struct watch_client *c = q->watch->client;
	const uint32_t bytes = done->status == STATUS_OK ? done->value_bytes : 0;

	for (uint32_t at = 0; at + CHANGES_ID_BYTES <= bytes; at += CHANGES_ID_BYTES) {
		const uint32_t short_id = changes_load_id(done->value + at);
		struct op *op = find_poll(c, q->number, short_id);

		if (op && changes_short_id(op->id) == short_id)
			core_prolong(c->core, op, watch_hold_ms(q->watch) * NSEC_PER_MSEC,
				     watch_timeout_ns(q->watch));
	}
}

static void renew(struct watch_client *c, uint32_t session, bool omits_first)
{
	uint8_t ids[SESSION_WINDOW * CHANGES_ID_BYTES];
	const struct watch_request *poll = NULL;
	uint32_t count = 0;

	for (uint32_t slot = 0; slot < SESSION_WINDOW; slot++) {
		const struct op *op = find_poll(c, session, slot);

		if (!op)
			continue;
		poll = &c->requests[op->tag];
		changes_store_id(ids + CHANGES_ID_BYTES * count++, op->id);
	}
	if (count < POLLS_MIN || !watch_may_read(poll->watch))
		return;
	struct watch *w = poll->watch;

	count = min_u32(count - omits_first,
			(VALUE_BYTES_MAX - w->config.key_bytes) / CHANGES_ID_BYTES);
	struct client_op op = { .type = WIRE_SCAN,
				.renews = true,
				.flags = CHANGES_RENEW,
				.key = w->key,
				.key_bytes = w->config.key_bytes,
				.value = ids + CHANGES_ID_BYTES * omits_first,
				.value_bytes = CHANGES_ID_BYTES * count,
				.timeout_ns = watch_hold_ms(w) * NSEC_PER_MSEC / 2 };

	watch_submit(&(struct watch_request) { w, on_renewal, poll->lane, .number = session }, &op);
	watch_renewal_plan(w);
}

void watch_renewal_run(struct watch_client *c)
{
	const struct client_core *core = c->core;

	if (c->renewal_ns > c->now_ns)
		watch_call_at(c, c->renewal_ns);
	if (c->renewal_ns == 0 || c->renewal_ns > c->now_ns)
		return;
	c->renewal_ns = 0;
	for (uint32_t i = 0; i < core->session_count; i++) {
		const uint64_t age = (c->now_ns - c->served_ns[i]) / core->config.retransmit_ns;
		const bool is_served = c->served_ns[i] != 0 && age < STALE_RETRANSMITS;

		if (is_served && release_supports(core->sessions[i].release, FEATURE_RENEWALS))
			renew(c, i, age >= WATCH_BARRIER_RETRANSMITS);
	}
}
