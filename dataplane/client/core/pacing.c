/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/core_priv.h"

#define VALID_INTERVALS 16u /* an announcement expires after this many */
#define TIMER_SHARE	2u  /* the wait takes at most this fraction of an operation's timer */

void pacing_on_hint(struct client_core *c, uint32_t prior)
{
	struct client_pacing *p = &c->pacing;

	if ((uint8_t)prior == 0)
		return;
	p->interval_ns = (uint64_t)(uint8_t)prior * WIRE_PACE_UNIT_NS;
	p->expiry_ns = c->now_ns + VALID_INTERVALS * p->interval_ns;
}

static bool may_wait(const struct client_core *c, uint32_t index)
{
	const struct op *op = &c->ops[index];

	return !op->txn && !op->body && op->type != WIRE_TXN &&
	       c->wheel.timers[index].at_ns > c->now_ns + TIMER_SHARE * c->pacing.interval_ns;
}

bool pacing_holds(struct client_core *c, const struct server_session *ss)
{
	struct client_pacing *p = &c->pacing;
	const struct op *last = &c->ops[p->last];
	bool is_busy = p->release_ns != 0 || (last->state == OP_SENT && op_is_update(last));

	/* If a datagram leaves anyway, the updates go with it. */
	if (ss->open_due || ss->resend.head != NONE || ss->reads.head != NONE)
		return false;
	must(ss->updates.head != NONE);
	if (p->is_allowed && !p->is_sending && is_busy &&
	    c->now_ns < p->round_ns + p->interval_ns &&
	    ss->order_next - c->ops[ss->updates.head].order < PACING_UPDATES_MAX &&
	    may_wait(c, ss->updates.head) && may_wait(c, ss->updates.tail)) {
		p->release_ns = p->round_ns + p->interval_ns;
		return true;
	}
	if (!p->is_sending)
		pacing_release(c);
	p->last = ss->updates.head;
	return false;
}

void pacing_release(struct client_core *c)
{
	struct client_pacing *p = &c->pacing;

	for (uint32_t i = 0; i < c->session_count && p->release_ns != 0; i++)
		if (c->sessions[i].updates.head != NONE)
			session_wake(c, &c->sessions[i]);
	p->release_ns = 0;
	p->round_ns = c->now_ns;
	p->is_sending = true;
}

bool pacing_allow(struct client_core *c, bool is_allowed)
{
	c->pacing.is_allowed = is_allowed;
	if (is_allowed || c->pacing.release_ns == 0)
		return false;
	pacing_release(c);
	return true;
}
