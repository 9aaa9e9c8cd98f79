/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_quorum.h"

#include "tests/sim/sim.h"

static uint32_t group_count(const struct sim *s)
{
	return sim_is_raft(s) ? s->plan.shards + 1u : 1;
}

/*
 * A disk that was replaced, or has lost state, cannot vouch for its earlier votes. A founder's
 * replacement can be registered before it has received a log.
 */
static uint8_t intact_disks(const struct sim *s)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct sim_image *image = sim_image_of(s, n);
		/* A forgot flag is no excuse on a disk that no fault has affected. */
		bool forgot = (image->forgot && s->node[n].durability.fault_ns != 0) ||
			      sim_loss_has_spread_to(s, n);
		bool is_damaged = s->node[n].lost_state || s->node[n].old || s->node[n].damaged;
		bool is_replacement =
			s->service.newest.node[n].disk_id != s->service.node[n].disk_id ||
			(s->node[n].joining && image->group[SIM_GROUP_VIEW].last == 0);

		if (image->readable && !forgot && !is_damaged && !is_replacement)
			set |= sim_bit(n);
	}
	return set;
}

static uint8_t data_nodes(const struct sim *s)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (sim_view_holds(s, n))
			set |= sim_bit(n);
	return set;
}

/* Raft's order of logs (section 5.4.1 of the paper). */
static bool is_behind(const struct sim_image_group *a, const struct sim_image_group *b)
{
	return a->last_term != b->last_term ? a->last_term < b->last_term : a->last < b->last;
}

static const struct sim_image_group *newest_log(const struct sim *s, uint8_t nodes, uint32_t group)
{
	static const struct sim_image_group empty;
	const struct sim_image_group *newest = &empty;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if ((nodes & sim_bit(n)) && is_behind(newest, &sim_image_of(s, n)->group[group]))
			newest = &sim_image_of(s, n)->group[group];
	return newest;
}

/* ---- availability ---------------------------------------------------------------------------- */

const char *sim_exemption_text(enum sim_exemption exemption)
{
	static const char *const texts[] = {
		[EXEMPT_NONE] = "no exemption applies",
		[EXEMPT_NO_QUORUM] = "the intact disks are no majority",
		[EXEMPT_NO_SHARD_QUORUM] = "the intact disks are no majority of a shard's voters",
		[EXEMPT_DATA_MISSING] = "an acknowledged write is on no intact disk",
		[EXEMPT_UNPROVABLE] = "the intact disks cannot prove that they are up to date",
		[EXEMPT_FEW_COPIES] = "fewer than copies_min data nodes are left",
	};

	return texts[exemption];
}

uint32_t sim_quorum_missing_keys(const struct sim *s, uint8_t nodes)
{
	uint32_t missing = 0;

	for (uint32_t key = 0; key < sim_acked_keys(s); key++) {
		struct op_ts newest = sim_acked_key(s, key)->newest;
		bool held = false;

		for (uint8_t n = 0; n < s->plan.nodes && !held; n++)
			held = (nodes & sim_bit(n)) &&
			       op_ts_compare(sim_image_of(s, n)->key[key].held, newest) >= 0;
		missing += !held;
	}
	return missing;
}

/* The data nodes that have only the position of a snapshot which none of `nodes` can supply. */
static uint8_t without_snapshot(const struct sim *s, uint8_t nodes, uint32_t group)
{
	uint8_t data = nodes & data_nodes(s), set = 0;
	uint64_t supplied = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct sim_image_group *g = &sim_image_of(s, n)->group[group];

		if ((data & sim_bit(n)) && !g->lacks_snapshot)
			supplied = max_u64(supplied, g->last);
	}
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if ((data & sim_bit(n)) && sim_image_of(s, n)->group[group].base > supplied)
			set |= sim_bit(n);
	return set;
}

static uint8_t leaving_nodes(const struct sim *s)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->service.newest.node[n].flags & MEMBER_LEAVING)
			set |= sim_bit(n);
	return set;
}

/*
 * With Hermes, every acknowledged write reached all members of the last view that could accept
 * writes. With Raft, a write that only a witness knows of may have been acknowledged.
 */
static bool is_provable(const struct sim *s, uint8_t nodes)
{
	if (!sim_is_raft(s))
		return sim_quorum_missing_keys(s, nodes & s->service.up_to_date) == 0;
	for (uint32_t group = 1; group < group_count(s); group++) {
		/* A node that the shard has removed at the operator's request cannot lead it. */
		uint8_t removed = leaving_nodes(s) & (uint8_t)~sim_raft_voters(s->rafts, group);
		uint8_t staying = nodes & (uint8_t)~removed;
		uint8_t usable = staying & (uint8_t)~without_snapshot(s, staying, group);
		const struct sim_image_group *newest = newest_log(s, usable, group);
		struct sim_image_group needed = { .last = newest->last_write,
						  .last_term = newest->last_write_term };

		if (is_behind(newest_log(s, usable & data_nodes(s), group), &needed))
			return false;
	}
	return true;
}

/*
 * A drained node serves no clients. With the Raft engine it still counts as a copy, unless the
 * operator has forced the number of members, including those that can join, below copies_min.
 */
static bool has_enough_copies(const struct sim *s, uint8_t nodes)
{
	const struct membership_state *state = &s->service.newest;
	uint8_t members = state->members;
	uint32_t serving = 0, drained = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct membership_node *m = &state->node[n];

		if (!(nodes & sim_bit(n)) || m->want != WANT_DATA ||
		    m->disk_id != s->service.node[n].disk_id ||
		    (m->flags & (MEMBER_LEARNER | MEMBER_LEAVING)))
			continue;
		if (!(m->flags & MEMBER_DRAINED)) {
			serving++;
			members |= sim_bit(n);
		} else if (sim_is_raft(s) && !(m->flags & MEMBER_UNCOUNTED)) {
			drained++;
		}
	}
	return serving != 0 && min_u32(serving + drained, raft_bits(members)) >= state->copies_min;
}

/* Test whether every majority of the old and of the new voters includes one of the nodes. */
static bool is_blocking_set(const struct raft_conf *conf, uint8_t nodes)
{
	return !raft_is_majority((uint8_t)~nodes, conf->voters) &&
	       !raft_is_majority((uint8_t)~nodes, conf->voters_old);
}

/* Whether `conf` is joint, or the newest log of these nodes has changed it. */
static bool is_changing(const struct sim *s, uint32_t group, const struct raft_conf *conf,
			uint8_t nodes)
{
	const struct raft_conf *newest = &newest_log(s, nodes, group)->conf;

	return conf->voters_old != 0 || newest->voters_old != 0 || newest->voters != conf->voters;
}

/*
 * Level A needs an intact majority. At level B, damaged disks may complete a quorum if no decision
 * can have been taken without an intact one. During a change of voters, that is promised only once
 * all nodes run. A replacement disk is a different node, and has no vote until it is added.
 */
static bool can_elect(const struct sim *s, uint32_t group, const struct raft_conf *conf,
		      uint8_t nodes)
{
	uint8_t intact = nodes & intact_disks(s);

	if (nodes != UINT8_MAX && is_changing(s, group, conf, nodes))
		return raft_conf_quorum(conf, intact);
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->service.newest.node[n].disk_id != s->service.node[n].disk_id)
			nodes &= (uint8_t)~sim_bit(n);
	return raft_conf_quorum(conf, nodes) && is_blocking_set(conf, intact);
}

/* Test whether a shard has added or removed a voter, and the view service has yet to follow. */
static bool is_ahead(const struct sim *s, const struct raft_conf *shard, uint8_t view_voters)
{
	uint8_t leaving = leaving_nodes(s), missing;

	/* That excuses no missing voter, except a former tiebreaker or the one that joined early.
	 */
	missing = view_voters & (uint8_t) ~(shard->voters | leaving | s->service.newest.shadows);
	if (raft_bits(missing) > (raft_bits(view_voters) + 1) % 2)
		return false;
	return ((shard->voters | shard->voters_old) &
		~(view_voters | sim_raft_removed_voters(s))) ||
	       (view_voters & leaving & ~shard->voters);
}

/*
 * For a majority of the view service's voters. They are excused if their damaged disks may have
 * lost a commit, or if they are no majority of newer voters. A shard that lags has no excuse,
 * except after an unsafe recovery, which makes the most up-to-date survivor its only voter.
 */
static bool lacks_shard_quorum(const struct sim *s, uint32_t group, uint8_t nodes)
{
	uint8_t intact = nodes & intact_disks(s);
	const struct raft_conf *conf = &newest_log(s, intact, group)->conf;

	return !can_elect(s, group, conf, nodes) &&
	       ((raft_conf_quorum(conf, nodes) &&
		 (!is_blocking_set(conf, intact) || is_changing(s, group, conf, nodes))) ||
		sim_raft_awaits_survivors(s->rafts, group) ||
		is_ahead(s, conf, newest_log(s, intact, SIM_GROUP_VIEW)->conf.voters));
}

enum sim_exemption sim_quorum_exemption(const struct sim *s, uint8_t nodes)
{
	uint8_t intact = nodes & intact_disks(s);

	if (!can_elect(s, SIM_GROUP_VIEW, &newest_log(s, intact, SIM_GROUP_VIEW)->conf, nodes))
		return EXEMPT_NO_QUORUM;
	for (uint32_t group = 1; group < group_count(s); group++)
		if (lacks_shard_quorum(s, group, nodes))
			return EXEMPT_NO_SHARD_QUORUM;
	if (sim_quorum_missing_keys(s, intact) != 0)
		return EXEMPT_DATA_MISSING;
	if (!is_provable(s, intact))
		return EXEMPT_UNPROVABLE;
	if (!has_enough_copies(s, nodes))
		return EXEMPT_FEW_COPIES;
	return EXEMPT_NONE;
}

bool sim_quorum_survives_promotion(const struct sim *s, uint8_t nodes)
{
	struct raft_conf conf = newest_log(s, nodes & intact_disks(s), SIM_GROUP_VIEW)->conf;

	conf.voters |= conf.learners;
	return can_elect(s, SIM_GROUP_VIEW, &conf, nodes);
}

bool sim_quorum_survives_next_view(const struct sim *s, uint8_t nodes)
{
	uint8_t intact = nodes & intact_disks(s);

	for (uint8_t n = 0; !sim_is_raft(s) && n < s->plan.nodes; n++) {
		const struct sim_image *image = sim_image_of(s, n);
		bool is_proposed = image->revision > s->service.newest.revision;

		if (is_proposed && image->members != 0 && !(image->members & intact))
			return false;
	}
	return true;
}

void sim_quorum_note_damage(struct sim *s, uint8_t node)
{
	uint8_t intact;

	if (s->level != LEVEL_A)
		return;
	sim_image_read_all(s);
	intact = intact_disks(s) & (uint8_t)~sim_bit(node);
	if (!raft_conf_quorum(&newest_log(s, intact, SIM_GROUP_VIEW)->conf, intact))
		s->level = LEVEL_B;
}

/* ---- unsafe recovery ------------------------------------------------------------------------- */

uint8_t sim_quorum_intact_data_nodes(const struct sim *s)
{
	return intact_disks(s) & data_nodes(s);
}

bool sim_quorum_is_complete(const struct sim *s, uint8_t nodes)
{
	for (uint32_t group = 0; group < group_count(s); group++) {
		uint64_t committed = sim_raft_committed(s->rafts, group);
		uint8_t usable = nodes;

		for (uint8_t n = 0; n < s->plan.nodes; n++)
			if (sim_image_of(s, n)->group[group].lacks_snapshot)
				usable &= (uint8_t)~sim_bit(n);
		if (committed <= 1 || newest_log(s, usable, group)->matched < committed)
			return false;
	}
	return (nodes & s->service.newest.members) != 0;
}

/* ---- silent rollback ------------------------------------------------------------------------- */

/* Test whether the nodes outside `informed` are a majority by any configuration on their disks. */
static bool can_be_outvoted(const struct sim *s, uint32_t group, uint8_t informed)
{
	uint8_t others = (uint8_t) ~(informed & intact_disks(s));

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (raft_conf_quorum(&sim_image_of(s, n)->group[group].conf, others))
			return true;
	return false;
}

/* A lost vote is harmless once its election is over, as an entry of that term shows. */
static bool group_survives(const struct sim *s, uint8_t node, uint32_t group,
			   const struct sim_image_group *before)
{
	const struct sim_image_group *after = &sim_image_of(s, node)->group[group];
	bool lost_vote = after->term != before->term || after->vote != before->vote;
	uint8_t informed = 0;

	if (!lost_vote && !is_behind(after, before))
		return true;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct sim_image_group *g = &sim_image_of(s, n)->group[group];

		if (!is_behind(g, before) && (!lost_vote || g->last_term >= before->term))
			informed |= sim_bit(n);
	}
	return !can_be_outvoted(s, group, informed);
}

bool sim_quorum_may_be_sole_member(const struct sim *s, uint8_t node)
{
	for (uint8_t n = 0; !sim_is_raft(s) && n < s->plan.nodes; n++) {
		const struct sim_image *image = sim_image_of(s, n);

		if (image->revision > s->service.newest.revision &&
		    image->members == sim_bit(node) && image->copies_min == 1)
			return true;
	}
	return false;
}

/* The node may have acknowledged any version on its disk to a coordinator that is still running. */
static bool key_survives(const struct sim *s, uint8_t node, uint32_t key,
			 const struct sim_image_key *before)
{
	uint8_t informed = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct sim_image_key *k = &sim_image_of(s, n)->key[key];

		if (op_ts_compare(k->held, before->held) >= 0 &&
		    (op_ts_compare(k->stored, before->stored) >= 0 ||
		     op_ts_compare(k->held, before->stored) >= 0))
			informed |= sim_bit(n);
	}
	return (informed & sim_bit(node)) || (!can_be_outvoted(s, SIM_GROUP_VIEW, informed) &&
					      !sim_quorum_may_be_sole_member(s, node));
}

bool sim_quorum_survives_rollback(const struct sim *s, uint8_t node, const struct sim_image *before)
{
	for (uint32_t group = 0; group < group_count(s); group++)
		if (!group_survives(s, node, group, &before->group[group]))
			return false;
	/* The images do not list these workloads' keys. Only the members are sure to have them. */
	if (!sim_is_raft(s) &&
	    (s->plan.edits_ms != 0 || s->plan.txn_think_ns != 0 || s->plan.logs) &&
	    can_be_outvoted(s, SIM_GROUP_VIEW, s->service.newest.members & (uint8_t)~sim_bit(node)))
		return false;
	for (uint32_t key = 0; !sim_is_raft(s) && key < sim_acked_keys(s); key++)
		if (!key_survives(s, node, key, &before->key[key]))
			return false;
	return true;
}
