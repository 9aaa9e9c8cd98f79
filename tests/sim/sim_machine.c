/* SPDX-License-Identifier: Apache-2.0 */
/* The machines of a disaster: their disks, formatting, starts and stops. */
#include <errno.h>

#include "tests/sim/sim.h"
#include "tests/sim/sim_survivor.h"

#define RESTARTS_MAX 4u
#define WRITES_MAX   8u /* to one log; a recovery mostly has fewer */

static struct sim_disaster *active_disaster;		      /* of the machines that run now */
static struct blockdev *shelf[SIM_NODES_MAX][SIM_QUEUES_MAX]; /* old disks, and spare ones */
static bool was_refused;

/* ---- starts and stops ------------------------------------------------------------------------ */

int sim_machine_owns(struct sim *s, uint8_t machine, uint16_t log, const struct superblock *sb)
{
	struct sim_node *n = &s->node[machine];

	if (!sim_survivor_owns(sb, log)) {
		was_refused = true;
		return -EPERM;
	}
	if (log != 0)
		return 0;
	n->cluster = sb->cluster;
	n->number = sb->node;
	n->engine = sb->engine;
	n->joining = (sb->flags & SUPERBLOCK_JOINING) != 0;
	n->witness = (sb->flags & SUPERBLOCK_WITNESS) != 0;
	s->service.node[machine].disk_id = worker_disk_id(sb);
	return 0;
}

void sim_machines_begin(struct sim_disaster *d)
{
	active_disaster = d;
}

void sim_machine_stop(struct sim *s, uint8_t machine)
{
	struct sim_node *n = &s->node[machine];

	if (n->up)
		sim_node_crash(s, machine);
	n->restart_ns = n->disk_error_ns = SIM_NEVER;
}

void sim_machine_start(struct sim *s, uint8_t machine)
{
	was_refused = false;
	sim_node_start(s, machine);
	s->node[machine].restart_ns = SIM_NEVER;
	if (s->node[machine].up) {
		sim_asker_reset(s, machine);
		return;
	}
	s->disasters.starts_refused++;
	sim_trace(s, "machine %u does not start", machine);
	if (!was_refused)
		sim_disaster_fail(s, FAILURE_STALL, "machine %u does not start", machine);
}

/* ---- formatting ------------------------------------------------------------------------------ */

/* Returns the address that this machine's configuration has for a node ID, or 0. */
static uint32_t address_of(const struct sim *s, const struct sim_disaster *d, uint8_t machine,
			   uint8_t number)
{
	if (number == s->node[machine].number)
		return s->move.ip[machine];
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (!d->machine[n].has_old && s->node[n].number == number && n != machine)
			return s->move.ip[n];
	return s->node[number].number == number ? s->move.ip[number] : 0;
}

/* Returns whether a reformatted machine has this node ID. */
static bool is_new(const struct sim *s, const struct sim_disaster *d, uint8_t number)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (!d->machine[n].has_old && s->node[n].number == number)
			return true;
	return false;
}

/* Sets the initial membership. With `apart`, it consists of new machines only. */
static void set_initial_members(struct sim *s, struct sim_disaster *d, uint8_t machine, bool apart)
{
	struct membership_state *first = &d->machine[machine].first;
	struct membership_node *own = &first->node[s->node[machine].number];
	uint32_t data = 0;

	*first = s->service.first;
	own->want = own->want == WANT_NONE ? WANT_DATA : own->want;
	snprintf(own->name, sizeof(own->name), "n%u", s->node[machine].number);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct membership_node *node = &first->node[n];

		node->ip = n < s->plan.nodes ? address_of(s, d, machine, n) : 0;
		if (node->ip == 0 || (apart && !is_new(s, d, n)))
			*node = (struct membership_node) { 0 };
	}
	for (uint8_t n = 0; n < NODES_MAX; n++)
		data += first->node[n].want == WANT_DATA;
	if (data == 0)
		own->want = WANT_DATA;
	first->engine = s->node[machine].engine;
	first->copies_min = (uint8_t)min_u64(first->copies_min, data == 0 ? 1 : data);
	s->node[machine].first = first;
}

/* Removes the machine's disk. Its replacement will be formatted. */
void sim_machine_shelve(struct sim *s, struct sim_disaster *d, uint8_t machine)
{
	struct sim_node *n = &s->node[machine];
	struct sim_machine *m = &d->machine[machine];

	for (uint16_t w = 0; w < s->plan.workers; w++) {
		struct blockdev *old = n->worker[w].disk;

		if (!shelf[machine][w])
			shelf[machine][w] = sim_disk_create(SIM_DEVICE_BYTES, 0, NULL);
		n->worker[w].disk = shelf[machine][w];
		shelf[machine][w] = old;
	}
	m->is_kept = m->has_old;
	m->has_old = !m->has_old;
	n->floor = 0;
	n->told = false;
	n->number = machine; /* until it is formatted; the old disk's */
	for (uint8_t i = 0; i < s->plan.nodes; i++)
		s->move.file[machine][i] = s->move.ip[i];
}

void sim_machine_format(struct sim *s, struct sim_disaster *d, uint8_t machine)
{
	struct sim_node *n = &s->node[machine];
	struct sim_disasters *count = &s->disasters;
	struct rng *r = &d->rng;
	bool as_documented = d->recovered_id != 0 && rng_chance(r, 600000);
	bool as_before = d->first_day && !as_documented;
	bool apart = rng_chance(r, 200000) && !as_before;
	uint8_t number = (uint8_t)rng_below(r, s->plan.nodes);

	n->joining = as_documented || (rng_chance(r, 300000) && !as_before);
	n->cluster =
		as_documented || (rng_chance(r, 200000) && !as_before) ? d->new_id : SIM_CLUSTER;
	n->engine = s->plan.service.engine;
	if (rng_chance(r, 50000) && !as_before)
		n->engine ^= ENGINE_HERMES ^ ENGINE_RAFT;
	if (!d->first_day && !as_documented && rng_chance(r, 200000) && number != machine) {
		n->number = number;
		count->other_number++;
		count->living_number += d->machine[number].has_old;
	}
	for (uint8_t i = 0; i < s->plan.nodes; i++)
		s->move.file[machine][i] = address_of(s, d, machine, i);
	set_initial_members(s, d, machine, apart);
	n->witness = n->first->node[n->number].want == WANT_WITNESS;
	count->to_join += n->joining;
	count->to_found += !n->joining;
	count->found_apart += !n->joining && apart;
	count->other_cluster += n->cluster != SIM_CLUSTER;
	count->other_engine += n->engine != s->plan.service.engine;
	sim_node_reformat(s, machine);
	sim_trace(s, "machine %u is formatted: number %u, cluster %llx, %s%s%s", machine, n->number,
		  (unsigned long long)n->cluster, n->joining ? "to join" : "to bootstrap",
		  n->witness ? ", a witness" : "",
		  n->engine != s->plan.service.engine ? ", for the other engine" : "");
}

/* ---- unsafe recovery ------------------------------------------------------------------------- */

static struct sim_logs logs_of(const struct sim *s, uint8_t machine)
{
	struct sim_logs logs = { .count = s->plan.workers };

	for (uint16_t w = 0; w < s->plan.workers; w++)
		logs.disk[w] = s->node[machine].worker[w].disk;
	return logs;
}

/* Repeats the recovery until it completes or, with `may_postpone`, is postponed. */
static enum sim_recovery recover(struct sim *s, struct sim_disaster *d, uint8_t machine,
				 bool may_postpone)
{
	struct sim_logs logs = logs_of(s, machine);
	struct sim_machine *m = &d->machine[machine];
	enum sim_recovery rc;
	uint64_t cluster;

	m->left_half = false;
	for (uint32_t tries = 0; !m->left_half; tries++) {
		struct sim_cut cut = { .log = (uint16_t)rng_below(&d->rng, s->plan.workers) };

		if (rng_chance(&d->rng, 600000))
			cut.n = (uint32_t)rng_range(&d->rng, 1, WRITES_MAX);
		cluster = SIM_CLUSTER; /* the configuration is still unchanged */
		rc = sim_survivor_recover(&logs, d->together, &cut, &cluster);
		if (rc != SIM_RECOVERY_REFUSED)
			d->recovered_id = cluster;
		sim_trace(s, "machine %u has an unsafe recovery: %s", machine,
			  rc == SIM_RECOVERY_DONE  ? "done"
			  : rc == SIM_RECOVERY_CUT ? "power failure"
						   : "refused");
		s->disasters.unsafe_repeated += tries != 0;
		if (rc != SIM_RECOVERY_CUT)
			return rc;
		s->disasters.unsafe_cut++;
		m->left_half = may_postpone && rng_chance(&d->rng, 250000);
	}
	s->disasters.unsafe_left_half++;
	return SIM_RECOVERY_CUT;
}

void sim_machine_recover(struct sim *s, struct sim_disaster *d)
{
	struct sim_logs logs[SIM_NODES_MAX];
	uint32_t count = 0;
	bool refused;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (d->machine[n].recovers)
			logs[count++] = logs_of(s, n);
	d->together = count > 1 || rng_chance(&d->rng, 300000);
	refused = d->together && !sim_survivors_plan(logs, count);
	for (uint8_t n = 0; n < s->plan.nodes && !refused; n++)
		if (d->machine[n].recovers)
			refused = recover(s, d, n, true) == SIM_RECOVERY_REFUSED;
	s->disasters.unsafe_refused += refused;
	if (d->recovered_id == 0) {
		sim_trace(s, "unsafe recovery is refused");
		for (uint8_t n = 0; n < s->plan.nodes; n++)
			d->machine[n].recovers = false;
		return;
	}
	s->disasters.unsafe++;
	s->disasters.unsafe_together += count > 1;
	d->new_id = d->recovered_id;
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		d->machine[n].is_off = d->machine[n].has_old && !d->machine[n].recovers;
}

/* ---- scheduling ------------------------------------------------------------------------------ */

/* Inserts a new disk or the original one, or repeats the recovery. */
static void act(struct sim *s, uint8_t machine)
{
	struct sim_machine *m = &active_disaster->machine[machine];

	m->act_ns = SIM_NEVER;
	sim_machine_stop(s, machine);
	if (m->left_half) {
		(void)recover(s, active_disaster, machine, false);
	} else if (m->is_kept) {
		sim_machine_shelve(s, active_disaster, machine);
		m->is_kept = false;
		s->disasters.old_disks_back++;
		sim_trace(s, "machine %u has its old disk again", machine);
	} else {
		s->disasters.formatted_twice++;
		sim_machine_format(s, active_disaster, machine);
	}
	s->node[machine].restart_ns = s->now_ns;
}

void sim_machines_schedule(struct sim *s, struct sim_disaster *d)
{
	struct rng *r = &d->rng;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct sim_machine *m = &d->machine[n];
		bool late = rng_chance(r, 200000);

		s->node[n].restart_ns = s->now_ns + rng_below(r, d->spread_ns);
		m->again = (uint32_t)rng_below(r, RESTARTS_MAX + 1);
		m->act_ns = SIM_NEVER;
		if (m->is_off) {
			s->node[n].restart_ns = SIM_NEVER;
			continue;
		}
		s->disasters.late_machines += late;
		if (late)
			s->node[n].restart_ns += d->spread_ns;
		if (m->left_half || m->is_kept || (!m->has_old && rng_chance(r, 200000)))
			m->act_ns = s->now_ns + rng_below(r, 2 * d->spread_ns);
	}
	sim_machines_turn(s);
}

void sim_machines_turn(struct sim *s)
{
	s->fault_due_ns = SIM_NEVER;
	for (uint8_t n = 0; n < s->plan.nodes && !s->violated; n++) {
		struct sim_machine *m = &active_disaster->machine[n];
		struct sim_node *node = &s->node[n];

		if (m->act_ns <= s->now_ns)
			act(s, n);
		if (node->up && node->disk_error_ns <= s->now_ns) {
			sim_machine_stop(s, n);
			node->restart_ns = s->now_ns;
		}
		if (!node->up && node->restart_ns <= s->now_ns) {
			sim_machine_start(s, n);
			if (node->up && m->again != 0) {
				m->again--;
				s->disasters.restarts++;
				node->disk_error_ns = s->now_ns + 1 +
						      rng_below(&active_disaster->rng,
								active_disaster->spread_ns);
			}
		}
		s->fault_due_ns =
			min_u64(s->fault_due_ns, min_u64(m->act_ns, node->up ? node->disk_error_ns
									     : node->restart_ns));
	}
}

void sim_machines_mend(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct sim_machine *m = &active_disaster->machine[n];

		m->again = 0;
		m->act_ns = m->act_ns == SIM_NEVER ? SIM_NEVER : s->now_ns;
		if (!s->node[n].up && !m->is_off)
			s->node[n].restart_ns = s->now_ns;
	}
	sim_machines_turn(s);
}
