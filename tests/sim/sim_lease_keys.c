/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A tenant grants a lease, attaches three keys and detaches the last again. It then renews the
 * lease a few times, reads the keys after each step, and abandons or revokes the lease. Its next
 * lease takes over the same keys, often while the previous one still exists.
 */
#include "replication/core/time_units.h"
#include "tests/sim/sim_lease_priv.h"

#define KEYS		3u
#define GENERATIONS_MAX 6u

static void grant(struct lease_task *task);
static void read_keys(struct lease_task *task);

static struct lease_tenant *tenant_of(struct lease_task *task)
{
	return (struct lease_tenant *)task;
}

static struct rng *rng_of(const struct lease_tenant *t)
{
	return &t->sim->lease->rng;
}

static void submit(struct lease_tenant *t, struct cairn_lease_op op, lease_done *done)
{
	op.id = t->id;
	op.timeout_ns = 3 * t->sim->plan.timeout_ns;
	t->sent_ns = t->sim->now_ns;
	must(lease_submit(t->task.client, &op, done, t, t->sim->now_ns) == STATUS_OK);
}

static void note_end(struct lease_tenant *t, const char *what)
{
	struct sim *s = t->sim;

	if (s->now_ns < t->until_ns && !t->is_revoked && !s->clock_has_raced)
		sim_violation(s, "L-EARLY: %s of lease %llx is gone %llu ns early", what,
			      (unsigned long long)t->id,
			      (unsigned long long)(t->until_ns - s->now_ns));
	t->renewals = 0;
}

static void note_renewal(struct lease_tenant *t)
{
	t->until_ns = max_u64(t->until_ns, t->sent_ns + t->ttl_ns);
}

static void next_lease(struct lease_tenant *t)
{
	t->until_ns = 0;
	lease_sleep(&t->task, t->sim->now_ns + rng_below(rng_of(t), t->ttl_ns / 2) + 1, grant);
}

static void on_revoked(void *context, const struct lease_outcome *outcome)
{
	struct lease_tenant *t = context;

	if (outcome->status == STATUS_OK)
		read_keys(&t->task);
	else
		next_lease(t);
}

static void on_renewed(void *context, const struct lease_outcome *outcome)
{
	struct lease_tenant *t = context;

	if (outcome->status == STATUS_OK)
		note_renewal(t);
	if (outcome->status == STATUS_NOT_FOUND)
		note_end(t, "the timer");
	lease_sleep(&t->task, t->sim->now_ns + rng_below(rng_of(t), t->ttl_ns / 2), read_keys);
}

static void renew(struct lease_task *task)
{
	submit(tenant_of(task), (struct cairn_lease_op) { .kind = CAIRN_LEASE_RENEW }, on_renewed);
}

/* Half of the renewals race with the expirer. */
static void on_read(struct lease_task *task)
{
	struct lease_tenant *t = tenant_of(task);
	uint64_t tick_ns = t->sim->lease->tick_ns;

	if (t->renewals != 0 && !sim_lease_is_ending(t->sim)) {
		t->renewals--;
		lease_sleep(task,
			    rng_chance(rng_of(t), 500000)
				    ? t->until_ns - rng_below(rng_of(t), t->ttl_ns / 2)
				    : t->until_ns + 2 * NSEC_PER_MSEC +
					      rng_below(rng_of(t), 4 * tick_ns),
			    renew);
	} else if (!t->is_revoked && rng_chance(rng_of(t), 300000)) {
		t->is_revoked = true;
		t->renewals = 0;
		submit(t, (struct cairn_lease_op) { .kind = CAIRN_LEASE_REVOKE }, on_revoked);
	} else {
		next_lease(t);
	}
}

static enum status check_keys(struct lease_task *task)
{
	struct lease_tenant *t = tenant_of(task);
	const struct txn_key *k = task->txn.keys;

	if (!t->is_attached || task->txn.is_tentative)
		return STATUS_OK;
	if (k[0].exists != k[1].exists || (k[0].exists && t->is_revoked))
		sim_violation(t->sim, "L-ATOMIC: lease %llx has the keys %u and %u",
			      (unsigned long long)t->id, k[0].exists, k[1].exists);
	if (t->is_detached && !k[2].exists)
		sim_violation(t->sim, "L-DETACHED: a key has gone with lease %llx",
			      (unsigned long long)t->id);
	if (!k[0].exists)
		note_end(t, "a key");
	return STATUS_OK;
}

static void read_keys(struct lease_task *task)
{
	struct lease_tenant *t = tenant_of(task);

	lease_keys_begin(task, KEYS, sizeof(t->name));
	for (uint32_t i = 0; i < KEYS; i++)
		lease_keys_add(task, t->name[i], sizeof(t->name[i]), TXN_STAT);
	lease_transact(task, check_keys, on_read);
}

static void write_keys(struct lease_tenant *t, uint32_t first, uint64_t ttl_ns, lease_done *done)
{
	struct cairn_txn_op ops[KEYS];
	const struct cairn_txn_request request = { .then_ops = ops + first,
						   .then_count = KEYS - first };

	for (uint32_t i = 0; i < KEYS; i++)
		ops[i] = (struct cairn_txn_op) { CAIRN_TXN_PUT,
						 { t->name[i], sizeof(t->name[i]) },
						 cairn_text("up"),
						 .ttl_ns = ttl_ns };
	submit(t,
	       (struct cairn_lease_op) { CAIRN_LEASE_TXN, .request = &request,
					 .result = &t->result },
	       done);
}

/* A write with an unknown outcome may take effect at any time, so its keys are given up. */
static bool has_written(struct lease_tenant *t, enum status status)
{
	cairn_txn_result_free(&t->result);
	if (status == STATUS_NOT_FOUND)
		note_end(t, "the list");
	for (uint32_t i = 0; i < KEYS && lease_is_unknown(status); i++)
		t->name[i][2]++;
	if (status != STATUS_OK)
		next_lease(t);
	return status == STATUS_OK;
}

static void on_detached(void *context, const struct lease_outcome *outcome)
{
	struct lease_tenant *t = context;

	t->is_detached = has_written(t, outcome->status);
	if (t->is_detached)
		read_keys(&t->task);
}

static void on_attached(void *context, const struct lease_outcome *outcome)
{
	struct lease_tenant *t = context;

	t->is_attached = has_written(t, outcome->status);
	if (t->is_attached)
		write_keys(t, KEYS - 1, 0, on_detached);
}

static void on_granted(void *context, const struct lease_outcome *outcome)
{
	struct lease_tenant *t = context;

	if (outcome->status != STATUS_OK) {
		next_lease(t);
		return;
	}
	t->id = outcome->id;
	note_renewal(t);
	write_keys(t, 0, CAIRN_ATTACH, on_attached);
}

static void grant(struct lease_task *task)
{
	struct lease_tenant *t = tenant_of(task);

	t->is_over = sim_lease_is_ending(t->sim) || t->name[0][2] == '0' + GENERATIONS_MAX;
	if (t->is_over) {
		lease_sleep(task, LEASE_NEVER, grant);
		return;
	}
	t->ttl_ns = sim_lease_draw_ttl(t->sim->lease);
	t->renewals = (uint32_t)rng_below(rng_of(t), 6);
	t->is_attached = t->is_detached = t->is_revoked = false;
	submit(t, (struct cairn_lease_op) { CAIRN_LEASE_GRANT, .ttl_ns = t->ttl_ns }, on_granted);
}

struct lease_tenant *sim_lease_tenant(struct sim *s, struct lease_client *c, uint32_t index)
{
	struct lease_tenant *t = lease_task_create(c, sizeof(*t), grant);

	must(t != NULL);
	t->sim = s;
	for (uint32_t i = 0; i < KEYS; i++)
		memcpy(t->name[i],
		       (uint8_t[]) { SIM_LEASE_PREFIX, (uint8_t)('a' + index), '0',
				     (uint8_t)('a' + i) },
		       sizeof(t->name[i]));
	return t;
}
