/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stale, suspect and blank disks, and cold starts. This file plays the part of the view service,
 * which marks a disk at its start and keeps the mark until the Raft core has cleared it. It also
 * decides which waits and losses the fault model permits (docs/start/guarantees.md).
 */
#include "tests/raft/fuzz.h"

void fuzz_disk_plan(struct fuzz *f, const struct raft_conf *conf, struct raft_config *config)
{
	struct fuzz_disks *d = &f->disks;
	struct rng *r = &d->rng;

	*d = (struct fuzz_disks) { .rng = rng_make(f->seed, 10), .level = 'A' };
	if (f->reorder || (rng_below(r, 2) == 0 && !f->only_disks))
		return;
	d->mode = (enum fuzz_disk_mode)rng_range(r, DISKS_HONEST, DISKS_SILENT);
	/* No protocol survives the loss of a write's only copy. */
	if (raft_bits(conf->voters) < 2)
		d->mode = DISKS_HONEST;
	if (config->strip && d->mode != DISKS_HONEST)
		f->plan.conf_weight = 0; /* a change of configuration suspends raft_set_copies() */
	d->trust_ns = rng_range(r, 2, 8) * config->election_ns;
	d->stale_max = rng_below(r, 4) == 0 ? NODES_MAX : 1;
	config->restart_wait_ns = rng_range(r, 1, 4) * config->election_ns;
	config->relays = true;
	config->lossy_disk =
		d->mode == DISKS_LOSSY || (d->mode != DISKS_SILENT && rng_below(r, 4) == 0);
	f->plan.fault[FAULT_crash] += 10;
	f->plan.fault[FAULT_crash_many] += 10;
	f->plan.fault_sum += 20;
	d->outage_ppm = (uint32_t)rng_below(r, 4) * 333333;
	/* Elections matter here, so spend the events on more faults instead of more entries. */
	f->plan.chaos_ns = rng_range(r, 40, 80) * config->election_ns;
	f->plan.load_ns *= 8;
	if (rng_below(r, 4) != 0)
		f->plan.fault_ns = rng_range(r, 4, 8) * config->election_ns;
}

static void reach_level(struct fuzz_disks *d, char level)
{
	if (level > d->level)
		d->level = level;
}

/* The disk loses its entire log, a random tail, or all records since the last outage began. */
static void roll_back(struct fuzz *f, struct rig_node *n)
{
	struct fuzz_disks *d = &f->disks;
	uint32_t keep = n->record_count, most = keep - n->checkpoint_count;
	uint64_t lot = rng_below(&d->rng, 8);

	if (lot == 0) {
		keep = 0;
		n->first &= rng_below(&d->rng, 4) == 0; /* it bootstraps again, or is blank */
	} else if (lot < 3 || d->outage_ns == 0) {
		keep -= (uint32_t)rng_range(&d->rng, 0, lot % 2 ? min_u32(most, 8) : most);
	} else {
		while (keep > n->checkpoint_count && n->records[keep - 1].at_ns > d->outage_ns)
			keep--;
	}
	fuzz_note(f, "%c rolls back to %u of %u records", 'a' + n->node, keep, n->record_count);
	rig_roll_back(f->rig, n->node, keep);
	d->damaged |= (uint8_t)(1u << n->node);
}

/* Whether every other voter in the node's log has been removed and has replaced its disk since. */
static bool names_only_replaced_disks(const struct rig *rig, const struct rig_node *n)
{
	const struct rig_entry *last = &n->mirror.log[n->mirror.last];
	uint8_t voters = last->conf.voters | last->conf.voters_old;

	for (uint32_t i = 0; i < rig->nodes; i++)
		if ((voters >> i & 1) && i != n->node &&
		    rig->node[i].wiped_index <= last->conf_index)
			return false;
	return voters != 0;
}

void fuzz_disk_before_start(struct fuzz *f, uint8_t node)
{
	struct fuzz_disks *d = &f->disks;
	struct rig_node *n = &f->rig->node[node];
	uint32_t others = raft_bits(d->damaged & (uint8_t) ~(1u << node));

	/* After a crash of the process alone, the disk keeps the marks that it had. */
	if (d->mode == DISKS_PLAIN || n->life == 0 || rng_below(&d->rng, 4) == 0)
		return;
	n->config.suspect = true;
	if (d->mode == DISKS_HONEST || others >= (d->mode == DISKS_STALE ? d->stale_max : 1) ||
	    rng_below(&d->rng, 4) == 0)
		return;
	roll_back(f, n);
	n->config.forgot = d->mode == DISKS_STALE;
	if (d->mode == DISKS_SILENT)
		reach_level(d, 'C');
	else if (d->mode == DISKS_LOSSY ||
		 !raft_conf_quorum(&f->rig->committed[f->rig->commit_max].conf,
				   (uint8_t)~d->damaged))
		reach_level(d, 'B');
}

void fuzz_disk_after_step(struct fuzz *f, uint8_t node)
{
	struct fuzz_disks *d = &f->disks;
	struct rig_node *n = &f->rig->node[node];
	uint8_t bit = (uint8_t)(1u << node);

	if (d->mode == DISKS_PLAIN)
		return;
	raft_check(n->raft);
	if (raft_has_diverged(n->raft))
		rig_fail(f->rig, "R-STATE-SAFE: a leader contradicts what %c has committed",
			 'a' + node);
	if (n->config.strip && d->mode != DISKS_HONEST)
		raft_set_copies(n->raft, 2);
	if ((d->damaged & bit) && !n->config.forgot && n->role == RAFT_CANDIDATE &&
	    names_only_replaced_disks(f->rig, n)) {
		d->no_intact_voter = true;
		reach_level(d, 'C');
	}
	if (d->mode == DISKS_SILENT && (d->damaged & bit) && n->leader != RAFT_NODE_NONE &&
	    n->term < max_u32(n->lost_term, f->rig->leader_term_max))
		d->followed_deposed = true;
	if (raft_is_suspect(n->raft) && !n->config.lossy_disk &&
	    rig_clock(f->rig, node) >= n->start_ns + d->trust_ns) {
		fuzz_note(f, "%c is trusted without proof", 'a' + node);
		raft_trust(n->raft);
		d->trusted_loss |= d->mode == DISKS_SILENT && (d->damaged & bit);
	}
	/* The rig has checked that this term's leader is complete, so nothing was lost. */
	if ((d->damaged & bit) && raft_commit_term(n->raft) > n->lost_term &&
	    raft_commit_term(n->raft) == f->rig->leader_term_max &&
	    n->told_count == n->record_count)
		d->trusted_loss = d->followed_deposed = false;
	if (!raft_renewed(n->raft))
		return;
	n->config.suspect = raft_is_suspect(n->raft);
	n->config.forgot = raft_lacks_vote(n->raft);
	if (!n->config.suspect && !n->config.forgot && !d->trusted_loss && !d->followed_deposed)
		d->damaged &= (uint8_t)~bit;
}

static bool is_behind(const struct rig_mirror *a, const struct rig_mirror *b)
{
	uint32_t a_term = a->log[a->last].term, b_term = b->log[b->last].term;

	return a_term != b_term ? a_term < b_term : a->last < b->last;
}

/* Returns NULL for an empty set. */
static const struct rig_mirror *newest_log(const struct rig *rig, uint8_t nodes)
{
	const struct rig_mirror *newest = NULL;

	for (uint32_t i = 0; i < rig->nodes; i++)
		if ((nodes >> i & 1) && (!newest || is_behind(newest, &rig->node[i].mirror)))
			newest = &rig->node[i].mirror;
	return newest;
}

static bool lacks_commit(const struct rig *rig, const struct rig_mirror *m)
{
	return m->last < rig->commit_max ||
	       m->log[rig->commit_max].chain != rig->committed[rig->commit_max].chain;
}

/* The running nodes, and those of them whose disks are intact, suspect or blank. */
struct census {
	uint8_t running, intact, suspect, stale, blank;
};

static struct census take_census(const struct rig *rig)
{
	struct census c = { 0 };

	for (uint32_t i = 0; i < rig->nodes; i++) {
		const struct rig_node *n = &rig->node[i];
		uint8_t bit = (uint8_t)(n->up << i);

		c.running |= bit;
		c.intact |= !n->config.forgot && n->mirror.last != 0 ? bit : 0;
		c.suspect |=
			n->config.lossy_disk && (n->config.suspect || n->config.forgot) ? bit : 0;
		c.stale |= n->config.lossy_disk && n->config.forgot ? bit : 0;
		c.blank |= !n->config.forgot && n->mirror.last == 0 ? bit : 0;
	}
	return c;
}

/*
 * A quorum of intact disks must serve. So must a quorum that includes a blocking set of intact
 * disks, unless a change of voters is pending.
 */
static bool must_serve(const struct census *c, const struct raft_conf *conf, bool is_changing)
{
	uint8_t voting = conf->voters & ~c->running ? c->running & (uint8_t)~c->blank : c->running;

	if (is_changing)
		voting = c->intact;
	return raft_conf_quorum(conf, voting) &&
	       raft_conf_is_covered(conf, voting, c->suspect, c->stale) &&
	       !raft_is_majority((uint8_t)~c->intact, conf->voters);
}

bool fuzz_disk_may_wait(const struct fuzz *f)
{
	struct census c = take_census(f->rig);
	const struct rig_mirror *newest = newest_log(f->rig, c.running);
	const struct rig_mirror *intact = newest_log(f->rig, c.intact);
	const struct rig_mirror *data = newest_log(f->rig, c.intact & (uint8_t)~f->plan.witnesses);
	const struct raft_conf *a, *b;
	bool is_changing;

	if (f->disks.damaged == 0 && (c.suspect == 0 || f->absent == 0))
		return false;
	if (!data)
		return true;
	/* A witness may know of an entry whose data was only on a damaged disk. */
	if (f->rig->node[0].config.strip && is_behind(data, intact) &&
	    (c.intact != c.running || intact->log[intact->last].conf.learners != 0))
		return true;
	if (f->absent != 0 && f->disks.level == 'C' && lacks_commit(f->rig, newest))
		return true;
	if (newest->last == 1)
		c.running &= (uint8_t)~c.blank; /* a blank node never helps to bootstrap a group */
	a = &newest->log[newest->last].conf;
	b = &intact->log[intact->last].conf;
	is_changing = a->voters != b->voters || a->voters_old != 0 || b->voters_old != 0;
	return !must_serve(&c, a, is_changing) || !must_serve(&c, b, is_changing);
}

static bool has_violated(const struct rig *rig, const char *invariant)
{
	return strncmp(rig->failure, invariant, strlen(invariant)) == 0;
}

bool fuzz_disk_permits_failure(const struct fuzz *f)
{
	const struct fuzz_disks *d = &f->disks;
	const struct rig *rig = f->rig;

	/* A no-op needs no second data node, so only an abstaining witness may still have it. */
	if (d->damaged != 0 && rig->node[0].config.strip && rig->lost_no_data)
		return true;
	if (!d->trusted_loss && !d->followed_deposed && !d->no_intact_voter)
		return false;
	/*
	 * A reused term makes different logs look equal, so no node could detect the loss. A skip
	 * must prevent that, within the limits that docs/design/raft.md lists.
	 */
	if (has_violated(rig, "R-ONE-LEADER") || has_violated(rig, "R-LOG-MATCH"))
		return rig->skip_collided || d->followed_deposed || d->no_intact_voter;
	return has_violated(rig, "R-LEADER-COMPLETE") || has_violated(rig, "R-STATE-SAFE") ||
	       has_violated(rig, "R-READ-FENCE");
}
