/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_recovery.h"

#include "dataplane/client/core/core_priv.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_quorum.h"
#include "tests/sim/sim_survivor.h"

#define LEAD_UP_PPM    400000u
#define CUT_WRITES_MAX 8u /* a recovery usually writes less to one log */

static struct sim_logs logs_of(const struct sim *s, uint8_t node)
{
	struct sim_logs logs = { .count = sim_workers(s, node) };

	for (uint16_t i = 0; i < sim_workers(s, node); i++)
		logs.disk[i] = s->node[node].worker[i].disk;
	return logs;
}

static uint32_t collect_logs(const struct sim *s, uint8_t nodes, struct sim_logs *ret_logs)
{
	uint32_t count = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (nodes & sim_bit(n))
			ret_logs[count++] = logs_of(s, n);
	return count;
}

/* ---- the tools ------------------------------------------------------------------------------- */

/* Return `least` or more random nodes that hold every committed write, or 0. */
static uint8_t choose_survivors(const struct sim *s, struct rng *r, uint32_t least)
{
	uint8_t candidates = sim_quorum_intact_data_nodes(s), chosen = 0;

	while (chosen != candidates) {
		chosen |= candidates & sim_bit((uint8_t)rng_below(r, s->plan.nodes));
		if ((raft_bits(chosen) >= least || chosen == candidates) &&
		    sim_quorum_is_complete(s, chosen))
			return chosen;
	}
	return 0;
}

/* The power may fail at any write, after which the operator repeats the command. */
static enum sim_recovery recover_node(struct sim *s, struct rng *r, uint8_t node, bool together)
{
	struct sim_logs logs = logs_of(s, node);
	enum sim_recovery result;
	uint64_t cluster;

	do {
		struct sim_cut cut = { .log = (uint16_t)rng_below(r, logs.count) };

		if (rng_chance(r, 300000))
			cut.n = (uint32_t)rng_range(r, 1, CUT_WRITES_MAX);
		cluster = s->node[node].cluster;
		result = sim_survivor_recover(&logs, together, &cut, &cluster);
	} while (result == SIM_RECOVERY_CUT);
	if (result == SIM_RECOVERY_DONE) {
		s->node[node].cluster = cluster;
		s->node[node].recovered = true;
	}
	return result;
}

/* Returns false if the tool refuses before it has changed anything. */
static bool recover_in_place(struct sim *s, struct rng *r, uint8_t survivors)
{
	struct sim_logs logs[SIM_NODES_MAX];
	uint32_t count = collect_logs(s, survivors, logs);
	bool together = count > 1 || rng_chance(r, 300000);

	if (together && !sim_survivors_plan(logs, count))
		return false;
	for (uint32_t i = 0; i < count; i++)
		if (!sim_survivor_accepts(&logs[i], together))
			return false;
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if ((survivors & sim_bit(n)) &&
		    recover_node(s, r, n, together) != SIM_RECOVERY_DONE)
			sim_fail(s, FAILURE_STALL,
				 "DISASTER: the recovery of node %u cannot be resumed", n);
	return true;
}

/*
 * A Hermes node may log an update and stop before it sends it. A salvage then moves the update to
 * `node` without any message. The writer's disk must confirm the update, unless it is unreadable.
 */
static void see_salvaged_updates(struct sim *s, uint8_t node, uint8_t sources)
{
	const struct sim_image *merged = sim_image_read(s, node);

	for (uint32_t key = 0; key < s->plan.keys; key++) {
		struct op_ts ts = merged->key[key].stored;
		uint8_t writer = writer_node(ts.writer);
		const struct sim_image *source;

		if (ts.version == 0 || writer == node || !(sources & sim_bit(writer)))
			continue;
		source = sim_image_of(s, writer);
		if (!source->readable || source->in_doubt ||
		    op_ts_same(source->key[key].stored, ts))
			sim_ledger_logged(s, key, ts);
	}
}

/* Merge the logs of `sources`, and of any corrupt disk, into new logs of `node`. */
static bool salvage(struct sim *s, uint8_t node, uint8_t sources)
{
	struct sim_logs logs[SIM_NODES_MAX], own = logs_of(s, node);
	struct sim_salvage job = { .sources = logs,
				   .initial = &s->service.first,
				   .log_bytes = sim_log_bytes(s, node),
				   .tables = &s->plan.worker,
				   .options = &s->plan.disk };

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].corrupt && !s->node[n].lost_state && sim_view_holds(s, n))
			sources |= sim_bit(n);
	job.source_count = collect_logs(s, sources, logs);
	if (!sim_survivor_salvage(&own, &job, &s->node[node].cluster))
		return false;
	s->service.node[node].disk_id = sim_survivor_state()->node[node].disk_id;
	s->overlaps.salvages++;
	sim_watch_lied(s, node);
	if (!sim_is_raft(s))
		see_salvaged_updates(s, node, sources);
	return true;
}

/* ---- the new cluster ------------------------------------------------------------------------- */

/* The recovery has ended each Raft log with a snapshot. The checks start again from there. */
static void restart_checks(struct sim *s, uint8_t survivors)
{
	uint32_t groups = sim_is_raft(s) ? s->plan.shards + 1u : 1;

	sim_image_read_all(s);
	for (uint32_t group = 0; group < groups; group++) {
		const struct sim_image_group *newest = NULL;

		for (uint8_t n = 0; n < s->plan.nodes; n++) {
			const struct sim_image_group *g = &sim_image_of(s, n)->group[group];

			if ((survivors & sim_bit(n)) && (!newest || g->base > newest->base))
				newest = g;
		}
		must(newest != NULL);
		sim_raft_recovered(s->rafts, group, newest->base, &newest->conf, survivors);
	}
	sim_service_recovered(s, sim_survivor_state());
}

static void start_new_cluster(struct sim *s, uint8_t survivors)
{
	uint64_t cluster = s->node[__builtin_ctz(survivors)].cluster;

	sim_trace(s, "unsafe recovery: nodes %02x become cluster %llx", survivors,
		  (unsigned long long)cluster);
	s->overlaps.unsafe_recoveries++;
	s->at_risk = true;
	s->plan.service.careless_ppm = 0; /* the configuration of the first day is gone */
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct sim_node *node = &s->node[n];

		node->careless = false;
		node->blank = !(survivors & sim_bit(n));
		sim_durability_excuse(s, n);
		if (!node->blank)
			continue;
		node->cluster = cluster;
		node->joining = true;
		node->witness = sim_service_is_witness(s, n);
		sim_node_reformat(s, n);
	}
	restart_checks(s, survivors);
	for (uint8_t n = 0; n < s->plan.nodes && !s->violated; n++)
		if (survivors & sim_bit(n))
			sim_node_start(s, n);
	if (!s->violated)
		sim_lap_start(s);
}

void sim_recovery_inject(struct sim *s, const struct script_event *e)
{
	struct rng rng = rng_make(e->arg, 83);
	uint8_t survivors, first;

	if (!s->plan.service.on || s->service.next_witness != 0 || sim_move_is_pending(s) ||
	    !sim_fault_stop_all(s, e))
		return;
	sim_image_read_all(s);
	survivors = choose_survivors(s, &rng, (uint32_t)RNG_PICK(&rng, 1, 1, 2, 3));
	first = survivors & (uint8_t)-survivors;
	if (survivors != 0 && e->more && salvage(s, (uint8_t)__builtin_ctz(first), survivors))
		start_new_cluster(s, first);
	else if (survivors != 0 && recover_in_place(s, &rng, survivors))
		start_new_cluster(s, survivors);
	else
		sim_trace(s, "no unsafe recovery: %s",
			  survivors != 0 ? "the tool refuses" : "it would lose writes");
}

static bool force(struct sim *s, uint8_t node, bool salvages)
{
	const struct sim_image *image = sim_image_read(s, node);
	struct sim_logs own = logs_of(s, node);
	struct sim_salvage job = { .sources = &own,
				   .source_count = 1,
				   .initial = &s->service.first,
				   .log_bytes = sim_log_bytes(s, node),
				   .tables = &s->plan.worker,
				   .accepts_loss = true,
				   .options = &s->plan.disk };
	struct rng rng = rng_make(s->seed, 85);

	if (s->node[node].witness || s->node[node].damaged ||
	    (image->readable && image->revision <= 1))
		return false;
	if (salvages)
		return sim_survivor_salvage(&own, &job, &s->node[node].cluster);
	return recover_in_place(s, &rng, sim_bit(node));
}

/* The first node whose disk is not marked as stale, as cairnutil inspect would recommend. */
static uint8_t first_choice(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (!s->node[n].witness && !sim_image_read(s, n)->forgot)
			return n;
	return 0;
}

uint32_t sim_recovery_force(struct sim *s)
{
	uint8_t first = first_choice(s);

	for (uint32_t i = 0; i < 2u * s->plan.nodes; i++) {
		uint8_t node = (uint8_t)((first + i) % s->plan.nodes);
		bool salvages = i >= s->plan.nodes;

		if (!force(s, node, salvages))
			continue;
		sim_image_read_all(s);
		sim_trace(s, "%s of node %u; outdated keys: %u",
			  salvages ? "salvage" : "unsafe recovery", node,
			  sim_quorum_missing_keys(s, sim_bit(node)));
		s->overlaps.unsafe_recoveries++;
		s->service.newest = *sim_survivor_state();
		s->service.node[node].disk_id = s->service.newest.node[node].disk_id;
		s->node[node].told = false;
		for (uint8_t n = 0; n < s->plan.nodes; n++)
			s->node[n].cluster = s->node[node].cluster;
		return node;
	}
	return SIM_NONE;
}

static void recover_after_lap(struct sim *s, struct rng *r)
{
	struct script_event e = { .length_ns = s->plan.unsafe_recovery.length_ns };

	e.arg = rng_next(r);
	e.more = rng_chance(r, SIM_SALVAGE_PPM);
	sim_recovery_inject(s, &e);
}

void sim_recovery_lead_up(struct sim *s)
{
	struct rng rng = rng_make(s->seed, 84);

	if (s->plan.unsafe_recovery.every_ns != 0 && rng_chance(&rng, LEAD_UP_PPM))
		sim_lap_lead_up(s, recover_after_lap);
}

void sim_recovery_follow(struct sim *s, uint32_t client)
{
	struct client_core *core = s->client[client].core;
	uint64_t next[SIM_GROUPS_MAX], spare_next[SIM_GROUPS_MAX];

	if (s->overlaps.unsafe_recoveries == 0 ||
	    client_core_foreign_cluster(core) != s->node[0].cluster)
		return;
	sim_trace(s, "client %u moves to the new cluster", client);
	for (uint32_t i = 0; i < s->plan.shards; i++) {
		next[i] = core->shards[i].id_next;
		spare_next[i] = core->shards[i].spare_next;
	}
	client_core_reset_identity(core, rng_mix(s->now_ns + client), false,
				   sim_client_clock(s, client));
	/* The checks identify a request by its client and ID, so the IDs must not repeat. */
	for (uint32_t i = 0; i < s->plan.shards; i++) {
		core->shards[i].id_next = core->shards[i].id_low = next[i];
		core->shards[i].spare_next = spare_next[i];
	}
	s->client[client].began_ns = s->now_ns;
}
