/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Schedules passes and keeps their results. Every node repeats the latest result of each shard to
 * its peers, so an alarm is visible on all nodes and outlives the restart of any of them.
 */
#include "dataplane/verify/verify_priv.h"

#define RESULT_SHARE 5u /* results are repeated at this fraction of the timeout */
#define ATTEMPTS_MAX 3u /* of a requested pass over one shard */

/*
 * A stamp is a pass number and a revision. During a pass, the revision is the number of suspects
 * that the driver has found so far.
 */
#define REVISION_BITS	   4u
#define REVISION_UNDECIDED 14u
#define REVISION_COMPLETE  15u

void verify_init(struct verify *v, struct shards *shards)
{
	v->base = shards->base;
	v->tx = shards->tx;
	v->shards = shards;
	v->due_ns = UINT64_MAX;
}

/* ---- results --------------------------------------------------------------------------------- */

static void publish(struct verify *v)
{
	struct verify_slot *slot = v->base->config.verify.slot;
	struct verify_status status = { .verified_ns = base_shown_ns(v->base),
					.passes = v->passes,
					.keys = v->compared };

	for (uint16_t i = 0; i < v->base->shard_count; i++) {
		const struct verify_shard *shard = &v->shard[v->base->shard[i]];

		status.verified_ns = min_u64(status.verified_ns, shard->verified_ns);
		status.differing += shard->result.differing;
		if (shard->result.suspects != 0)
			status.suspects |= shard->result.suspects;
		else
			status.suspects |=
				shard->conflicts | replica_status(v->base->own[i]).suspects;
	}
	if (slot)
		seqlock_write(&slot->status_seq, slot->status, &status, sizeof(status));
}

static void send_result(struct verify *v, uint16_t shard)
{
	const struct verify_result *result = &v->shard[shard].result;
	const struct wire_message m = { .type = WIRE_VERIFY,
					.verify_kind = KIND_RESULT,
					.verify = { .stamp = result->stamp,
						    .suspects = result->suspects },
					.id = result->differing };

	if (result->stamp != 0 && !v->base->apart && !v->base->failed)
		tx_peers(v->tx, shard, replica_progress(v->base->replica[shard]).peers, &m);
}

static bool has_ended(const struct verify_shard *shard, uint64_t number)
{
	return shard->result.stamp >= (number << REVISION_BITS | REVISION_UNDECIDED);
}

static void adopt(struct verify *v, uint16_t number, struct verify_result result)
{
	struct verify_shard *shard = &v->shard[number];

	if (result.stamp <= shard->result.stamp)
		return;
	shard->result = result;
	shard->number = max_u64(shard->number, result.stamp >> REVISION_BITS);
	if (has_ended(shard, shard->number))
		shard->busy_ns = 0;
	if (result.stamp % (1u << REVISION_BITS) == REVISION_COMPLETE) {
		shard->verified_ns = base_shown_ns(v->base);
		shard->interrupted = (struct verify_position) { 0 };
		v->passes++;
	}
}

/* Only a complete pass clears a suspect, and only if it was compared or has left the cluster. */
static void announce(struct verify *v, uint32_t revision)
{
	const struct verify_pass *p = &v->pass;
	const struct view *view = replica_view(v->base->replica[p->shard]);
	uint8_t omitted = (view->homes | view->members) & (uint8_t)~p->round.nodes;
	struct verify_result result = v->shard[p->shard].result;

	if (revision == REVISION_COMPLETE) {
		result.suspects &= omitted;
		v->shard[p->shard].conflicts &= omitted;
	}
	result.differing = max_u64(result.suspects != 0 ? result.differing : 0, p->differing);
	result.suspects |= p->suspects;
	result.stamp = p->number << REVISION_BITS | revision;
	adopt(v, p->shard, result);
	send_result(v, p->shard);
	publish(v);
}

void verify_on_difference(struct verify *v, const uint8_t *item, const struct judge_key *key)
{
	struct verify_pass *p = &v->pass;
	struct verify_run *run = p->requested ? &v->base->config.verify.slot->run : NULL;
	uint8_t suspects = judge_suspects(p->round.nodes, key->sample), known = p->suspects;

	p->differing++;
	p->suspects |= suspects;
	if (p->suspects != known)
		announce(v, (uint32_t)__builtin_popcount(p->suspects));
	if (run && run->listed < VERIFY_LISTED_MAX) {
		struct verify_difference *d = &run->difference[run->listed++];

		*d = (struct verify_difference) { .shard = p->shard,
						  .key_bytes = load_u16(item),
						  .nodes = p->round.nodes,
						  .suspects = suspects };
		memcpy(d->sample, key->sample, sizeof(d->sample));
		memcpy(d->key, item + 2, d->key_bytes);
	}
}

/* ---- the operator's run ---------------------------------------------------------------------- */

static void continue_run(struct verify *v)
{
	struct verify_slot *slot = v->base->config.verify.slot;

	atomic_store_explicit(&slot->run_keys, v->run_keys, memory_order_relaxed);
	v->run_listed = slot->run.listed;
	v->run_attempts = 0;
	if (v->run_index < v->base->shard_count)
		pass_start(v, v->base->shard[v->run_index], true);
	else
		atomic_store_explicit(&slot->completed, v->run, memory_order_release);
}

static void poll_run(struct verify *v, struct verify_slot *slot)
{
	uint32_t requested = atomic_load_explicit(&slot->requested, memory_order_acquire);

	if (v->pass.phase != VERIFY_IDLE && v->pass.requested)
		atomic_store_explicit(&slot->run_keys, v->run_keys + v->pass.compared,
				      memory_order_relaxed);
	if (requested == v->run)
		return;
	v->run = requested;
	v->run_index = 0;
	v->run_keys = 0;
	memset(&slot->run, 0, offsetof(struct verify_run, difference));
	continue_run(v);
}

static void end_requested_pass(struct verify *v, enum pass_end end)
{
	const struct verify_pass *p = &v->pass;
	struct verify_run *run = &v->base->config.verify.slot->run;

	if (end == PASS_INTERRUPTED && p->timeouts == 0 && ++v->run_attempts < ATTEMPTS_MAX) {
		run->listed = v->run_listed;
		pass_start(v, p->shard, true);
		return;
	}
	run->differing += p->differing;
	run->undecided += p->undecided;
	run->unfinished += end != PASS_FINISHED;
	run->omitted |= (uint8_t)~p->round.nodes | p->waiting;
	run->suspects |= p->suspects;
	v->run_keys += p->compared;
	v->run_index++;
	continue_run(v);
}

void verify_on_end(struct verify *v, enum pass_end end)
{
	const struct verify_pass *p = &v->pass;
	struct verify_position *interrupted = &v->shard[p->shard].interrupted;

	if (end == PASS_FINISHED)
		*interrupted = (struct verify_position) { 0 };
	else if (p->phase != VERIFY_PROBE)
		*interrupted = (struct verify_position) { p->listed, p->source, p->cursor };
	if (end == PASS_FINISHED && p->undecided == 0 && !p->resumed)
		announce(v, REVISION_COMPLETE);
	else if (p->differing != 0)
		announce(v, REVISION_UNDECIDED);
	v->shard[p->shard].active_ns = v->base->now_ns;
	pass_stop(v);
	if (p->requested)
		end_requested_pass(v, end);
}

/* ---- background passes ----------------------------------------------------------------------- */

static bool may_start(const struct verify *v, uint16_t shard)
{
	return v->base->now_ns >= v->shard[shard].busy_ns &&
	       replica_progress(v->base->replica[shard]).comparable;
}

/*
 * Returns when this node should start a pass. Each shard has a preferred driver, which spreads the
 * work. The other replicas wait longer, and take over if they see no pass.
 */
static uint64_t start_ns(const struct verify *v, uint16_t shard)
{
	uint8_t nodes = pass_candidates(v, shard), me = verify_bit(v->base->sb.node);
	uint32_t count = (uint32_t)__builtin_popcount(nodes), rank;

	if (!(nodes & me) || !may_start(v, shard))
		return UINT64_MAX;
	rank = ((uint32_t)__builtin_popcount(nodes & (me - 1u)) + shard) % count;
	return v->shard[shard].active_ns + v->base->config.verify.interval_ns * (2 + rank) / 2;
}

/* Starts a pass over the shard that has been due for the longest time. */
static void start_due_pass(struct verify *v)
{
	uint64_t interval_ns = v->base->config.verify.interval_ns;
	uint64_t earliest_ns = v->base->now_ns + 1;
	uint16_t chosen = SHARDS_MAX;

	for (uint16_t i = 0; i < v->base->shard_count; i++) {
		uint16_t shard = v->base->shard[i];

		if (v->shard[shard].active_ns + interval_ns < earliest_ns &&
		    start_ns(v, shard) < earliest_ns) {
			earliest_ns = start_ns(v, shard);
			chosen = shard;
		}
	}
	if (chosen != SHARDS_MAX)
		pass_start(v, chosen, false);
}

/* The engine cannot tell which of two conflicting values is wrong, but a pass can. */
static void investigate_conflict(struct verify *v, uint16_t shard)
{
	const struct replica *r = v->base->replica[shard];

	if (v->pass.phase == VERIFY_IDLE && may_start(v, shard) &&
	    (v->shard[shard].conflicts | replica_status(r).suspects) != 0)
		pass_start(v, shard, false);
}

static void repeat_results(struct verify *v)
{
	for (uint16_t i = 0; i < v->base->shard_count; i++) {
		struct verify_shard *shard = &v->shard[v->base->shard[i]];

		if (v->status_ns == 0) {
			shard->active_ns = v->base->now_ns;
			shard->verified_ns = base_shown_ns(v->base);
		}
		send_result(v, v->base->shard[i]);
		investigate_conflict(v, v->base->shard[i]);
	}
	pass_send_heartbeat(v);
	v->status_ns = v->base->now_ns + v->base->config.verify.timeout_ns / RESULT_SHARE + 1;
	publish(v);
}

void verify_housekeep(struct verify *v)
{
	const struct verify_config *c = &v->base->config.verify;
	uint64_t now_ns = v->base->now_ns;

	sample_expire(v->shards, now_ns - min_u64(now_ns, c->timeout_ns / RESULT_SHARE));
	if (!c->slot)
		return;
	if (now_ns >= v->status_ns)
		repeat_results(v);
	poll_run(v, c->slot);
	if (v->pass.phase == VERIFY_IDLE && c->interval_ns != 0 && !v->base->apart)
		start_due_pass(v);
}

/* ---- messages -------------------------------------------------------------------------------- */

/* A background pass yields to a later pass over the same shard. */
static void on_request(struct verify *v, const struct wire_header *h, const struct wire_message *m)
{
	struct verify_shard *shard = &v->shard[h->shard];
	const struct verify_pass *p = &v->pass;
	struct serve_response response;

	if (m->verify.pass > PASS_NUMBER_MAX)
		return;
	if (m->verify.pass != 0 && !has_ended(shard, m->verify.pass)) {
		shard->active_ns = v->base->now_ns;
		shard->busy_ns = v->base->now_ns + v->base->config.verify.timeout_ns;
	}
	shard->number = max_u64(shard->number, m->verify.pass);
	const bool is_background = p->phase != VERIFY_IDLE && !p->requested;

	if (is_background && p->shard == h->shard && m->verify.pass > p->number)
		pass_stop(v);
	/* The driver must know the latest result before it supersedes it. */
	if (m->verify.pass == 0)
		send_result(v, h->shard);
	if (serve_request(v, h->shard, h->from, m, &response))
		tx_peers(v->tx, h->shard, verify_bit(h->from), &response.message);
}

static void on_result(struct verify *v, uint16_t shard, const struct wire_message *m)
{
	struct verify_result result = { m->verify.stamp, m->id, (uint8_t)m->verify.suspects };

	if (result.stamp >> REVISION_BITS > PASS_NUMBER_MAX ||
	    m->verify.suspects >> NODES_MAX != 0 || result.stamp <= v->shard[shard].result.stamp)
		return;
	adopt(v, shard, result);
	publish(v);
}

void verify_receive(struct verify *v, const struct wire_header *h, const struct wire_message *m)
{
	if (h->cluster != v->base->sb.cluster || h->to_incarnation != v->base->sb.incarnation)
		return;
	switch (m->verify_kind) {
	case KIND_RESULT:
		on_result(v, h->shard, m);
		break;
	case KIND_LIST:
	case KIND_SAMPLE:
		on_request(v, h, m);
		break;
	case KIND_KEYS:
	case KIND_SAMPLES:
		pass_on_response(v, h, m);
		break;
	default:
		v->base->count.drop_wire[WIRE_BAD_FIELD]++;
	}
}
