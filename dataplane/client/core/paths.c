/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/paths.h"

#include "dataplane/client/core/core_priv.h"

#define WINDOW_MIN	   2u
#define SLOW_QUEUES	   3u	   /* a mean response time of this many targets is slow */
#define NEAR_NS		   250000u /* a smaller difference in round trips is no reason to move */
#define SURVEY_SAMPLES	   6u	   /* of a server, before it counts as far */
#define SURVEY_ROUNDS	   (2 * SURVEY_SAMPLES)
#define SURVEY_RETRANSMITS 500u /* between surveys */

/* Returns whether a probe or a sample from that time no longer counts. */
static bool is_outdated(const struct client_core *c, uint64_t at_ns)
{
	return c->now_ns - at_ns > c->config.retransmit_ns << BACKOFF_MAX;
}

static void note_least(struct client_path *path, uint64_t took_ns)
{
	if (path->least_ns == 0 || took_ns < path->least_ns)
		path->least_ns = max_u64(took_ns, 1);
}

/* ---- probes and the window ------------------------------------------------------------------- */

void paths_on_poll(struct client_core *c)
{
	struct client_paths *p = &c->paths;

	if (c->now_ns > p->polled_ns + c->config.queue_ns / 2)
		p->gaps_ns += c->now_ns - p->polled_ns;
	p->polled_ns = max_u64(p->polled_ns, c->now_ns);
}

/* During a gap between polls, the response may have waited for the application, not in a queue. */
static uint64_t probe_start_ns(const struct client_core *c, const struct server_session *ss)
{
	const struct session_timing *t = &ss->timing;
	uint64_t base_ns = c->paths.server[ss->server].congestion.base_ns;

	if (base_ns == 0 || c->now_ns - t->probe_ns <= base_ns)
		return t->probe_ns;
	return min_u64(t->probe_ns + (c->paths.gaps_ns - t->gaps_ns), c->now_ns - base_ns);
}

void paths_on_open(const struct client_core *c, struct server_session *ss)
{
	struct session_timing *t = &ss->timing;

	if (t->probes++ != 0 && !is_outdated(c, t->probe_ns))
		return;
	t->probes = 1;
	t->probe_ns = c->now_ns;
	t->gaps_ns = c->paths.gaps_ns;
	t->is_timed = true;
}

/* A shard's request IDs are common to all servers, so the narrowest path in use limits them. */
static void update_window(struct client_core *c)
{
	uint32_t window = 0;

	for (uint32_t i = 0; i < c->config.server_count; i++) {
		const struct client_path *path = &c->paths.server[i];

		if (path->congestion.window != 0 && !is_outdated(c, path->sampled_ns))
			window = congestion_limit(window, path->congestion.window);
	}
	if (window == c->paths.window)
		return;
	c->paths.window = window;
	for (uint32_t i = 0; i < c->shards_max; i++) {
		c->shards[i].window = congestion_limit(window, c->shards[i].window_max);
		shard_check_window(&c->shards[i]);
	}
	for (uint32_t i = 0; i < c->session_count; i++)
		session_wake(c, &c->sessions[i]);
}

void paths_on_opened(struct client_core *c, struct server_session *ss)
{
	const struct congestion_terms terms = { c->config.queue_ns, WINDOW_MIN, SESSION_WINDOW,
						false };
	struct client_path *path = &c->paths.server[ss->server];
	struct session_timing *t = &ss->timing;

	t->probes -= t->probes != 0;
	if (!t->is_timed || terms.queue_ns == 0)
		return;
	t->is_timed = false;
	path->sampled_ns = c->now_ns;
	path->samples++;
	note_least(path, c->now_ns - t->probe_ns);
	paths_on_poll(c);
	congestion_sample(&path->congestion, &terms, probe_start_ns(c, ss), c->now_ns);
	update_window(c);
}

static void send_probe(struct client_core *c, struct server_session *ss)
{
	if (ss->timing.probes != 0 && !is_outdated(c, ss->timing.probe_ns))
		return;
	c->paths.server[ss->server].probe_ns = c->now_ns + c->config.retransmit_ns;
	session_ping(c, ss);
	if (ss->state == SESSION_OPENING && !(c->answered & server_bit(ss->server)))
		ss->ask = (uint8_t)((1u << NODES_MAX) - 1);
}

/* ---- the nearest server ---------------------------------------------------------------------- */

static void end_survey(struct client_core *c, uint8_t current)
{
	struct client_paths *p = &c->paths;
	uint64_t least_ns;

	p->nearest = current;
	for (uint8_t i = 0; i < c->config.server_count; i++)
		if (p->server[i].samples >= SURVEY_SAMPLES / 2 &&
		    p->server[i].least_ns < p->server[p->nearest].least_ns)
			p->nearest = i;
	least_ns = p->server[p->nearest].least_ns;
	p->far = 0;
	if (p->server[current].samples >= SURVEY_SAMPLES &&
	    p->server[current].least_ns > least_ns + max_u64(least_ns, NEAR_NS))
		p->far = server_bit(current);
	p->survey_rounds = 0;
	p->survey_ns = c->now_ns + SURVEY_RETRANSMITS * c->config.retransmit_ns;
}

/* A survey probes the server in use, and then the others too, unless that one proves to be near. */
static void survey(struct client_core *c, uint8_t current)
{
	struct client_paths *p = &c->paths;
	uint64_t least_ns;

	for (uint32_t i = 0; p->survey_rounds == 0 && i < c->config.server_count; i++)
		p->server[i].least_ns = p->server[i].samples = 0;
	least_ns = p->server[current].least_ns;
	if ((least_ns != 0 && least_ns <= NEAR_NS) || p->survey_rounds > SURVEY_ROUNDS) {
		end_survey(c, current);
		return;
	}
	p->survey_ns = c->now_ns + c->config.retransmit_ns;
	if (p->survey_rounds++ == 0) /* a short-lived client sends no probe */
		return;
	for (uint32_t i = 0; i < c->config.server_count; i++)
		if (i == current ||
		    (p->survey_rounds > SURVEY_SAMPLES && (client_core_used(c) & server_bit(i))))
			send_probe(c, &c->sessions[(size_t)i * c->shards_max]);
}

void paths_on_failure(struct client_core *c, uint8_t server)
{
	if (server == c->paths.nearest)
		c->paths.far = 0;
}

uint8_t client_core_nearer(struct client_core *c, uint8_t server)
{
	const struct client_paths *p = &c->paths;

	if (c->config.find_nearest && c->now_ns >= p->survey_ns)
		survey(c, server);
	return (p->far & server_bit(server)) && (client_core_used(c) & server_bit(p->nearest))
		       ? p->nearest
		       : server;
}

/* ---- responses ------------------------------------------------------------------------------- */

void paths_on_response(struct client_core *c, struct server_session *ss, bool is_update,
		       uint64_t sent_ns)
{
	struct client_path *path = &c->paths.server[ss->server];
	struct session_timing *t = &ss->timing;
	uint64_t took_ns = c->now_ns - sent_ns;

	t->answered_sent_ns[is_update] = max_u64(t->answered_sent_ns[is_update], sent_ns);
	if (t->answered_ns[is_update] == c->now_ns || c->config.queue_ns == 0)
		return;
	t->answered_ns[is_update] = c->now_ns;
	paths_on_poll(c);
	note_least(path, took_ns);
	if (c->answer_ns[ss->server] > SLOW_QUEUES * c->config.queue_ns)
		c->paths.slow_until_ns = c->now_ns + SLOW_QUEUES * c->config.queue_ns;
	if (c->now_ns >= path->probe_ns &&
	    (c->paths.window != 0 || took_ns > path->congestion.base_ns + c->config.queue_ns))
		send_probe(c, ss);
}

bool paths_defer(struct client_core *c, struct op *op)
{
	const struct session_timing *t = &op_session(c, op)->timing;
	uint64_t answered_ns = t->answered_ns[op_is_update(op)], wait_ns;

	if (op->state != OP_SENT || op->prior != 0 || op->poll || answered_ns <= op->sent_ns)
		return false;
	/* Under congestion, a failover from a server that responds would only add traffic. */
	if ((c->paths.window != 0 || c->now_ns < c->paths.slow_until_ns) &&
	    !is_outdated(c, op->sent_ns))
		op->silent_ns = max_u64(op->silent_ns, answered_ns + c->config.failover_ns);
	if (t->answered_sent_ns[op_is_update(op)] > op->sent_ns)
		return false;
	wait_ns = op_resend_at(c, op) - c->now_ns;
	if (c->now_ns - answered_ns >= wait_ns / 2)
		return false;
	op_arm(c, op, answered_ns + wait_ns);
	return true;
}
