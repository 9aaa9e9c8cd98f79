/* SPDX-License-Identifier: Apache-2.0 */
/* The contenders and observers of the workload. Contender i runs on host i modulo their number. */
#include "replication/core/time_units.h"
#include "tests/sim/sim_lease_priv.h"

#define SLOW_SHARE 20u /* a holder's clock is slow by up to this share */

static const char *const names[LEASE_NAMES] = { "lock/a", "lock/b" };

/* ---- checks ---------------------------------------------------------------------------------- */

static void note_token(struct sim_lease *l, uint32_t name, uint64_t request, uint64_t token)
{
	struct lease_token *known = &l->name[name].known[request % LEASE_TOKENS];

	if (known->request == request && known->token != token)
		sim_violation(l->sim, "K-OBSERVE: request %llu has the tokens %llu and %llu",
			      (unsigned long long)request, (unsigned long long)known->token,
			      (unsigned long long)token);
	known->request = request;
	known->token = token;
}

static bool holds(const struct sim_lease *l, const struct lease_contender *c, uint32_t name)
{
	return c->lock && c->name == name &&
	       lease_lock_report(c->lock, l->sim->now_ns).stage == CAIRN_LOCK_HELD;
}

static void check_holder(struct sim_lease *l, const struct lease_contender *c, uint64_t token)
{
	struct lease_name *name = &l->name[c->name];
	uint32_t holders = 0;

	for (uint32_t i = 0; i < LEASE_CONTENDERS; i++)
		holders += holds(l, &l->contender[i], c->name) + holds(l, &l->dead[i], c->name);
	sim_trace(l->sim, "request %llu holds lock %u with token %llu",
		  (unsigned long long)c->request, c->name, (unsigned long long)token);
	sim_event(l->sim, token);
	l->holders++;
	note_token(l, c->name, c->request, token);
	if (token == name->token)
		sim_violation(l->sim, "K-TOKEN: token %llu is reused", (unsigned long long)token);
	if (l->sim->clock_has_raced)
		return;
	if (holders > 1)
		sim_violation(l->sim, "K-EXCLUDE: lock %u has %u holders", c->name, holders);
	if (token < name->token)
		sim_violation(l->sim, "K-TOKEN: token %llu follows %llu", (unsigned long long)token,
			      (unsigned long long)name->token);
	name->token = token;
}

static void observe(struct sim_lease *l, uint32_t index, struct lease_client *client)
{
	struct lease_name *name = &l->name[index];
	const struct cairn_leader *leader;

	if (!name->observer && !sim_lease_is_ending(l->sim))
		name->observer = lease_observer_start(client, cairn_text(names[index]));
	if (!name->observer)
		return;
	leader = &lease_observer_report(name->observer)->leader;
	if (leader->token != 0 && leader->token < name->observed)
		sim_violation(l->sim, "K-OBSERVE: token %llu follows %llu",
			      (unsigned long long)leader->token,
			      (unsigned long long)name->observed);
	if (leader->token > name->observed)
		note_token(l, index, load_u64(leader->value), leader->token);
	name->observed = max_u64(name->observed, leader->token);
	/* At the end it must learn that the lock is free. */
	if (sim_lease_is_ending(l->sim) && leader->token == 0) {
		lease_observer_close(name->observer);
		name->observer = NULL;
	}
}

/* ---- contenders ------------------------------------------------------------------------------ */

static bool has_ended(const struct lease_session *session)
{
	return session->status != STATUS_OK && session->status != STATUS_NOT_SERVING;
}

static bool any_request(const struct sim_lease *l)
{
	for (uint32_t i = 0; i < LEASE_CONTENDERS; i++)
		if (l->contender[i].lock)
			return true;
	return false;
}

static void request(struct sim_lease *l, struct lease_contender *c, struct lease_client *client)
{
	if (!c->session) {
		c->session = lease_session_create(client, sim_lease_draw_ttl(l));
		must(c->session != NULL);
		/* The cluster gets only the whole milliseconds, so the rest is a slow clock. */
		c->session->ttl_ns +=
			rng_below(&l->rng, min_u64(c->session->ttl_ns / SLOW_SHARE, NSEC_PER_MSEC));
	}
	c->request = ++l->requests;
	c->name = (uint32_t)rng_below(&l->rng, l->name_count);
	c->has_held = false;
	c->lock = lease_lock_start(c->session, cairn_text(names[c->name]),
				   (struct cairn_bytes) { &c->request, sizeof(c->request) },
				   rng_chance(&l->rng, 100000));
	must(c->lock != NULL);
	c->due_ns = rng_chance(&l->rng, 250000)
			    ? l->sim->now_ns + rng_exponential(&l->rng, 3 * l->tick_ns)
			    : SIM_NEVER;
}

static void release(struct sim_lease *l, struct lease_contender *c)
{
	lease_lock_close(c->lock);
	c->lock = NULL;
	c->due_ns = l->sim->now_ns + 1 +
		    rng_exponential(&l->rng, l->tick_ns * RNG_PICK(&l->rng, 1, 1, 10));
}

static void use_lock(struct sim_lease *l, struct lease_contender *c)
{
	struct lease_lock_report r = lease_lock_report(c->lock, l->sim->now_ns);

	if (r.stage == CAIRN_LOCK_HELD && !c->has_held) {
		c->has_held = true;
		check_holder(l, c, r.token);
		c->due_ns = l->sim->now_ns +
			    rng_exponential(&l->rng, l->tick_ns * RNG_PICK(&l->rng, 1, 1, 1, 15));
	}
	if (r.stage == CAIRN_LOCK_ENDED || l->sim->now_ns >= c->due_ns)
		release(l, c);
}

/* Sessions outlive all requests, so that an entry that was left behind blocks the others. */
static void run_contender(struct sim_lease *l, struct lease_contender *c,
			  struct lease_client *client)
{
	bool is_ending = sim_lease_is_ending(l->sim);

	if (c->lock)
		use_lock(l, c);
	if (c->lock)
		return;
	if (c->session && (has_ended(c->session) || (is_ending && !any_request(l)))) {
		lease_session_close(c->session);
		c->session = NULL;
	}
	if (is_ending)
		c->due_ns = c->session ? l->sim->now_ns + l->tick_ns : SIM_NEVER;
	else if (l->sim->now_ns >= c->due_ns)
		request(l, c, client);
}

uint64_t sim_lease_contend(struct sim_lease *l, uint32_t host)
{
	struct lease_client *client = l->host[host].client;
	uint64_t due_ns = SIM_NEVER;

	for (uint32_t i = host; i < LEASE_CONTENDERS; i += l->host_count) {
		run_contender(l, &l->contender[i], client);
		due_ns = min_u64(due_ns, l->contender[i].due_ns);
	}
	for (uint32_t i = host; i < l->name_count; i += l->host_count)
		observe(l, i, client);
	return due_ns;
}

/* ---- faults ---------------------------------------------------------------------------------- */

/* A session that sleeps until its next renewal has no request in flight. */
void sim_lease_kill(struct sim_lease *l, uint32_t contender)
{
	struct lease_contender *c = &l->contender[contender];
	struct lease_session *session = c->session;

	if (!session || session->status != STATUS_OK ||
	    session->task.on != &session->task.client->sleeping)
		return;
	session->renew_ns = LEASE_NEVER;
	l->dead[contender] = *c;
	*c = (struct lease_contender) { .due_ns = l->sim->now_ns };
}

static void ignore(void *context, const struct lease_outcome *outcome)
{
	(void)context;
	(void)outcome;
}

void sim_lease_revoke(struct sim_lease *l, uint32_t contender)
{
	struct cairn_lease_op op = { .kind = CAIRN_LEASE_REVOKE };
	const struct lease_session *session = l->contender[contender].session;

	if (session && lease_session_status(session, &op.id) == STATUS_OK)
		must(lease_submit(l->host[0].client, &op, ignore, NULL, l->sim->now_ns) ==
		     STATUS_OK);
}
