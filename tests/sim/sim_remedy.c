/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_remedy.h"

#include "replication/core/slot.h"
#include "replication/membership/membership_priv.h"
#include "replication/membership/trust.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

#define WRITE_TAG  (SIM_CANARY_TAG | 1)
#define PATIENCE   3u /* times sim_loss_settle_ns(), before the operator gives up on a majority */
#define TEXT_BYTES 768u

static void fail(struct sim *s, enum sim_failure failure, const char *invariant, const char *detail)
{
	s->is_disaster = s->loss.is_exposed = false;
	sim_fail(s, failure, "%s%s", invariant, detail);
	s->is_disaster = true;
}

/* ---- the client ------------------------------------------------------------------------------ */

static bool serves(struct sim *s, uint8_t node, uint16_t shard)
{
	const struct membership *m = sim_node_service(s, node);
	struct replica_status status;

	if (!m || s->node[node].witness || s->node[node].retired || m->evidence.is_final ||
	    !(m->view.members & sim_bit(node)) ||
	    m->view.incarnation[node] != s->node[node].incarnation)
		return false;
	status = replica_status(sim_node_replica(s, node, shard));
	if (sim_is_raft(s))
		return status.linked && status.joined && !status.copying;
	return !status.unverified && membership_lease_end_ns(m) > sim_node_clock(s, node);
}

static void submit_write(struct sim *s)
{
	struct sim_remedy *r = &s->remedy;
	struct client_op op = { .type = WIRE_PUT,
				.key = r->key,
				.key_bytes = sizeof(r->key),
				.value = (const uint8_t *)&r->value,
				.value_bytes = sizeof(r->value),
				.tag = WRITE_TAG };

	op.server = r->server = (uint8_t)((r->server + 1) % s->plan.nodes);
	if (!serves(s, op.server, r->shard))
		return;
	r->key[0] = SIM_CANARY_PREFIX;
	while (slot_shard_of_key(r->key, sizeof(r->key), s->plan.shards) != r->shard)
		r->key[1]++;
	r->value++;
	r->in_flight = client_core_submit(s->client[0].core, &op, s->now_ns) == STATUS_OK;
}

/* Client 0 also finishes the requests that it had in flight, and discards their results. */
static void run_client(struct sim *s)
{
	struct sim_remedy *r = &s->remedy;
	struct client_completion done;

	sim_recovery_follow(s, 0);
	client_core_tick(s->client[0].core, s->now_ns);
	while (client_core_complete(s->client[0].core, &done)) {
		if (done.tag != WRITE_TAG)
			continue;
		sim_trace(s, "a write to shard %u ends %s", r->shard, status_name(done.status));
		r->in_flight = false;
		if (done.status == STATUS_OK ||
		    (done.status == STATUS_NO_SPACE && sim_space_is_used(s)))
			r->shard++;
	}
	if (!r->in_flight && r->shard < s->plan.shards)
		submit_write(s);
	sim_load_send(s, &s->client[0]);
}

/* ---- the operator ---------------------------------------------------------------------------- */

static void rejoin(struct sim *s, uint8_t node)
{
	sim_trace(s, "the operator lets node %u rejoin", node);
	s->overlaps.remedy_rejoins++;
	sim_node_crash(s, node);
	for (uint16_t log = 0; log < sim_workers(s, node); log++)
		sim_damage_set_aside(s, node, log);
}

static void attend(struct sim *s, uint8_t node)
{
	const struct membership *m = sim_node_service(s, node);
	const struct sim_node *n = &s->node[node];

	if (m && membership_leads(m))
		s->service.newest = m->agreed;
	if (sim_loss_alarm_remains(s, node))
		rejoin(s, node);
	else if (m && n->disk_error_ns <= s->now_ns)
		sim_node_crash(s, node);
	else if (!m && n->restart_ns != SIM_NEVER && !(s->remedy.retired & sim_bit(node)))
		sim_node_start(s, node);
}

static void run_heartbeat(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		attend(s, n);
	if (s->remedy.retired == 0)
		sim_operator_turn(s);
	run_client(s);
	sim_pass(s, s->now_ns + s->plan.service.heartbeat_ns);
}

/* Returns whether every shard has accepted a write within that time. */
static bool await_writes(struct sim *s, uint64_t limit_ns)
{
	uint64_t end_ns = s->now_ns + limit_ns;

	s->remedy.shard = 0;
	while (s->remedy.shard < s->plan.shards && s->now_ns < end_ns)
		run_heartbeat(s);
	return s->remedy.shard == s->plan.shards;
}

static void recover_unsafely(struct sim *s)
{
	char state[TEXT_BYTES];
	uint32_t survivor;

	sim_trace_nodes(s);
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].up)
			sim_node_crash(s, n);
	survivor = sim_recovery_force(s);
	if (survivor == SIM_NONE) {
		sim_trace(s, "no disk has data, so only a backup can help");
		s->overlaps.remedy_backups++;
		return;
	}
	s->overlaps.remedy_recoveries++;
	s->remedy.retired = (uint8_t)~sim_bit((uint8_t)survivor);
	sim_node_start(s, (uint8_t)survivor);
	if (s->node[survivor].up && await_writes(s, sim_recovery_bound_ns(s)))
		return;
	sim_service_explain(s, state, sizeof(state));
	fail(s, FAILURE_STALL, "REMEDY: the cluster accepts no write after an unsafe recovery",
	     state);
}

/* ---- agreement ------------------------------------------------------------------------------- */

/* Whether both nodes would serve the key now, with different results. Describes them in `text`. */
static bool differs(struct sim *s, uint8_t node, const struct entry *e, uint8_t other, char *text)
{
	uint16_t shard = slot_shard_of_key(e->blob, e->key_bytes, s->plan.shards);
	char first[SIM_ENTRY_TEXT_BYTES], second[SIM_ENTRY_TEXT_BYTES];
	const struct entry *found;

	if (!serves(s, node, shard) || !serves(s, other, shard))
		return false;
	found = sim_stores_find(sim_stores_of(s, other, e->blob, e->key_bytes), e->blob,
				e->key_bytes);
	if (sim_stores_digest(e) == sim_stores_digest(found))
		return false;
	if (sim_is_raft(s) ? sim_node_applied(s, node, shard) != sim_node_applied(s, other, shard)
			   : e->state != HERMES_VALID || (found && found->state != HERMES_VALID))
		return false;
	snprintf(text, TEXT_BYTES, "node %u serves %s, but node %u serves %s", node,
		 sim_stores_describe(e, first), other, sim_stores_describe(found, second));
	return true;
}

static void compare_store(struct sim *s, uint8_t node, struct store *store)
{
	char text[TEXT_BYTES];

	for (uint32_t i = store_usage(store).keys_end; i-- > 0;) {
		const struct entry *e = store_entry(store, i);

		for (uint8_t other = 0; e && e->version != 0 && other < s->plan.nodes; other++)
			if (other != node && differs(s, node, e, other, text))
				fail(s, FAILURE_WRONG_ANSWER, "LOSS-AGREE: ", text);
	}
}

static void compare_replicas(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		for (uint16_t w = 0; s->node[n].up && w < sim_workers(s, n); w++)
			compare_store(s, n, worker_store(s->node[n].worker[w].worker));
}

void sim_remedy_run(struct sim *s)
{
	bool has_served;

	sim_trace(s, "the operator applies the remedies");
	s->loss.has_begun = s->is_disaster = s->remedy.is_active = true;
	s->availability.active = false;
	sim_loss_end_faults(s);
	sim_move_complete(s);
	sim_move_update_peer_blocks(s);
	sim_operator_stop(s);
	compare_replicas(s);
	has_served = await_writes(s, PATIENCE * sim_loss_settle_ns(s));
	for (uint64_t end_ns = s->now_ns + sim_loss_settle_ns(s); has_served && s->now_ns < end_ns;)
		run_heartbeat(s);
	compare_replicas(s);
	s->overlaps.remedy_served += has_served;
	if (!has_served && !s->violated)
		recover_unsafely(s);
	s->is_disaster = false;
}
