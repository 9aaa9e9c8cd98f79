/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A voter confirms a member only if no entry in its log excludes that member. An exclusion that was
 * committed before a round started is in the log of at least one voter of any majority, so that
 * round cannot succeed. Likewise, at least one of them would name a newer set of voters.
 *
 * A round normally goes only to the peers that completed the majority in the latest round that went
 * to all of them. Clocks decide which peers are asked and when, but never what is confirmed.
 */
#include "replication/membership/confirmation.h"

#include "replication/core/time_units.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/membership/membership_priv.h"

#define TIMEOUT_MIN_NS	      NSEC_PER_MSEC
#define BROADCAST_INTERVAL_NS (100 * NSEC_PER_MSEC) /* finds the nearest peers again */

uint64_t confirmation_started(const struct membership *m)
{
	return m->confirmation.started;
}

uint64_t confirmation_done(const struct membership *m)
{
	return m->confirmation.done;
}

static bool may_start(const struct membership *m)
{
	return identity_is_known(m) && m->agreed.revision != 0 && !evidence_has_stopped(m);
}

uint64_t confirmation_due_ns(const struct membership *m, uint64_t wanted)
{
	const struct confirmation *c = &m->confirmation;
	bool has_capacity = c->started - c->done < CONFIRMATION_ROUNDS_MAX;

	if (wanted <= c->done || !may_start(m))
		return UINT64_MAX;
	return wanted > c->started && has_capacity ? 0 : c->retry_ns;
}

/* ---- the member ------------------------------------------------------------------------------ */

static bool has_messages(const struct membership *m)
{
	return membership_supports(&m->agreed, FEATURE_CONFIRMATIONS);
}

static uint64_t timeout_ns(const struct membership *m)
{
	uint8_t peers = m->confirmation.nearest;
	uint64_t rtt_ns = 0;

	if (peers == 0)
		return m->config.heartbeat_ns;
	for (; peers != 0; peers &= peers - 1)
		rtt_ns = max_u64(rtt_ns, m->peer[__builtin_ctz(peers)].rtt_ns);
	return min_u64(TIMEOUT_MIN_NS + 2 * rtt_ns, m->config.detect_ns);
}

/* Returns the peers that have confirmed the latest successful round. */
static uint8_t responders(const struct membership *m)
{
	uint8_t peers = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != m->config.node && m->confirmation.votes.since[n] >= m->confirmation.done)
			peers |= membership_bit(n);
	return peers;
}

static void count_votes(struct membership *m)
{
	struct confirmation *c = &m->confirmation;
	uint64_t round = lease_granted(m, &c->votes);

	if (round <= c->done)
		return;
	c->done = round;
	if (c->nearest == 0 && round >= c->first_broadcast)
		c->nearest = responders(m);
	c->retry_ns = m->now_ns + timeout_ns(m);
}

/* Starts the round, and casts this node's own vote. Returns false if the node has withheld it. */
static bool start_round(struct membership *m, uint64_t round)
{
	struct confirmation *c = &m->confirmation;

	c->started = round;
	if (!lease_may_request(m))
		return false;
	if (lease_may_grant(m, m->config.node, m->config.incarnation))
		c->votes.since[m->config.node] = round;
	return true;
}

static void send_request(struct membership *m, struct membership_actions *a)
{
	const struct raft_conf *conf = raft_conf(m->raft);
	uint8_t to = m->reach & (conf->voters | conf->voters_old);
	struct raft_message *request;

	if (m->confirmation.nearest != 0)
		to &= m->confirmation.nearest;
	if (to == 0)
		return;
	request = membership_send(a, to, MEMBERSHIP_CONFIRM, NULL, 0);
	request->id = m->confirmation.started;
	request->term = identity_life(m);
}

void confirmation_start(struct membership *m, struct membership_actions *a)
{
	struct confirmation *c = &m->confirmation;
	bool is_first = c->started == c->done;
	bool has_timed_out = !is_first && m->now_ns >= c->retry_ns;

	if (!may_start(m))
		return;
	if (has_timed_out || m->now_ns >= c->broadcast_ns) {
		c->nearest = 0;
		c->first_broadcast = c->started + 1;
		c->broadcast_ns = m->now_ns + BROADCAST_INTERVAL_NS;
	}
	if (is_first || has_timed_out)
		c->retry_ns = m->now_ns + timeout_ns(m);
	if (!has_messages(m))
		lease_report_to_voters(m, a);
	else if (start_round(m, c->started + 1))
		send_request(m, a);
	if (c->nearest == 0)
		count_votes(m); /* this node may be the only voter */
}

void confirmation_on_response(struct membership *m, const struct membership_event *ev)
{
	const struct raft_message *response = ev->message;
	struct membership_grant vote = { .conf_index = response->index };
	uint8_t conf[RAFT_CONF_BYTES];

	store_u32(conf, response->log_term);
	if (response->term != identity_life(m) || response->id > m->confirmation.started ||
	    !raft_conf_decode(conf, &vote.conf))
		return;
	lease_take_grant(&m->confirmation.votes, ev->from, response->id, &vote);
	count_votes(m);
}

/* Until all nodes have the messages above, each report is a round, and its grants are the votes. */

static uint64_t round_of_report(uint64_t seq)
{
	return seq & ((1ull << MEMBERSHIP_LIFE_SHIFT) - 1);
}

void confirmation_on_report(struct membership *m, uint64_t seq)
{
	if (!has_messages(m) && start_round(m, round_of_report(seq)))
		count_votes(m);
}

void confirmation_on_grant(struct membership *m, uint8_t from, const struct membership_grant *g)
{
	if (has_messages(m))
		return;
	lease_take_grant(&m->confirmation.votes, from,
			 min_u64(round_of_report(g->seq), m->confirmation.started), g);
	count_votes(m);
}

/* ---- the voter ------------------------------------------------------------------------------- */

void confirmation_on_request(struct membership *m, const struct membership_event *ev,
			     struct membership_actions *a)
{
	const struct raft_message *request = ev->message;
	uint64_t instance = (uint64_t)request->term << MEMBERSHIP_LIFE_SHIFT;
	struct raft_message *response;
	uint8_t conf[RAFT_CONF_BYTES];

	if (!identity_speaks(m, ev, instance) || ev->incarnation < m->peer[ev->from].incarnation ||
	    !lease_may_grant(m, ev->from, ev->incarnation))
		return;
	raft_conf_encode(conf, raft_conf(m->raft));
	response = membership_send(a, membership_bit(ev->from), MEMBERSHIP_CONFIRMED, NULL, 0);
	response->id = request->id;
	response->term = request->term;
	response->index = raft_conf_index(m->raft);
	response->log_term = load_u32(conf);
}
