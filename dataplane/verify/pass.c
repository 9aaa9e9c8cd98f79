/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Drives a pass. The driver lists its own keys and compares them on all replicas. It then lists
 * the keys of each peer, and compares those that it lacks. One request is in flight at a time, and
 * a background pass pauses after each in proportion to the work that the request caused.
 */
#include "dataplane/verify/verify_priv.h"
#include "replication/core/transfer/narrow.h"
#include "replication/replica.h"

#define BYTES_PER_STEP 16384u /* hashing this much costs about as much as one request */
#define FOLLOW_AFTER   2u     /* rounds; most keys that were being written are decided by then */
#define FOLLOW_ROUNDS  4u     /* at least, before following starts again */
#define PROBE_SHARE    5u     /* the probe takes at most this fraction of the timeout */
#define TIMEOUTS_MAX   4u     /* batches that may stay undecided in one pass */

static uint8_t self(const struct verify *v)
{
	return v->base->sb.node;
}

static const struct replica *replica_of(const struct verify *v)
{
	return v->base->replica[v->pass.shard];
}

static struct congestion_path worst_path(const struct verify *v)
{
	return replica_limits(v->base->replica[v->pass.shard])->worst_path;
}

/* With the Raft engine, a drained node keeps replicating. */
static uint8_t replicas(const struct verify *v, uint16_t shard)
{
	const struct view *view = replica_view(v->base->replica[shard]);
	uint8_t drained = v->base->sb.engine == ENGINE_RAFT ? view->drained : 0;

	return (view->members | drained) & (uint8_t)~view->witnesses & v->shards->nodes;
}

uint8_t pass_candidates(const struct verify *v, uint16_t shard)
{
	const struct replica *r = v->base->replica[shard];

	return replicas(v, shard) & (verify_bit(self(v)) | replica_progress(r).peers);
}

void pass_start(struct verify *v, uint16_t shard, bool requested)
{
	v->shard[shard].conflicts |= replica_status(v->base->replica[shard]).suspects;
	replica_clear_suspects(v->base->replica[shard]);
	v->pass = (struct verify_pass) {
		.phase = VERIFY_PROBE,
		.shard = shard,
		.requested = requested,
		.source = self(v),
		.round = { .nodes = pass_candidates(v, shard),
			   .has_log = v->base->sb.engine == ENGINE_RAFT },
	};
	v->due_ns = v->base->now_ns;
}

void pass_stop(struct verify *v)
{
	v->pass.phase = VERIFY_IDLE;
	v->due_ns = UINT64_MAX;
}

/* Schedules the next request. A requested pass pauses only while it waits for keys to settle. */
static void pause_for(struct verify *v, uint64_t steps)
{
	if (v->pass.requested)
		steps = v->pass.phase == VERIFY_COMPARE && v->pass.rounds > FOLLOW_AFTER;
	else if (v->pass.phase == VERIFY_LIST && congestion_is_narrow(worst_path(v).window))
		steps += VERIFY_NARROW_STEPS;
	v->due_ns = v->base->now_ns + steps * v->base->config.verify.step_ns;
}

/* ---- the end of a request -------------------------------------------------------------------- */

/*
 * A pass over a large shard takes hours. If every interruption sent it back to the first key, the
 * last keys might never be compared.
 */
static void resume(struct verify_pass *p, const struct verify_position *at)
{
	if (p->requested || (at->listed == 0 && at->cursor == 0) ||
	    !(p->round.nodes & verify_bit(at->source)))
		return;
	p->resumed = true;
	p->listed = at->listed & p->round.nodes;
	p->source = at->source;
	p->cursor = at->cursor;
}

/* A single replica proves nothing, unless the cluster has no other. */
static void end_probe(struct verify *v)
{
	struct verify_pass *p = &v->pass;
	uint8_t peers = (uint8_t)~verify_bit(self(v));
	uint8_t homes = replica_view(replica_of(v))->homes;

	p->round.nodes &= (uint8_t)~p->waiting;
	p->waiting = 0;
	if (!(p->round.nodes & verify_bit(self(v))) ||
	    ((p->round.nodes & peers) == 0 && ((homes | replicas(v, p->shard)) & peers) != 0)) {
		verify_on_end(v, PASS_REFUSED);
		return;
	}
	p->number = (v->shard[p->shard].number / NODES_MAX + 1) * NODES_MAX + self(v);
	v->shard[p->shard].number = p->number;
	p->phase = VERIFY_LIST;
	resume(p, &v->shard[p->shard].interrupted);
	pause_for(v, 1);
}

static void end_list(struct verify *v)
{
	struct verify_pass *p = &v->pass;

	if (p->keys.count != 0) {
		p->phase = VERIFY_COMPARE;
		memset(p->key, 0, p->keys.count * sizeof(p->key[0]));
		p->round.barrier = 0;
		p->rounds = p->follow_id = 0;
		p->decided_ns = v->base->now_ns;
	}
	pause_for(v, p->source != self(v) || p->keys.count == 0);
}

/* A key is reported only for the first replica that lists it. */
static bool was_listed(const struct verify_pass *p, const struct judge_key *key)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if ((p->listed & verify_bit(n)) && (key->sample[n].flags & SAMPLE_EXISTS))
			return true;
	return false;
}

static enum judge_verdict judge(struct verify_pass *p, uint32_t i)
{
	enum judge_verdict verdict = judge_samples(&p->round, &p->key[i]);

	if (i != 0 || p->follow_id == 0)
		return verdict;
	if (verdict == VERDICT_OPEN)
		verdict = judge_picks(&p->round, &p->key[0]);
	if (verdict != VERDICT_OPEN ||
	    (++p->follow_rounds >= FOLLOW_ROUNDS && judge_picks_are_stuck(&p->round)))
		p->follow_id = 0;
	return verdict;
}

/* Removes the keys that this round has decided from the batch. */
static void judge_batch(struct verify *v)
{
	struct verify_pass *p = &v->pass;
	uint32_t count = p->keys.count;
	const uint8_t *item = p->keys.data;

	p->keys.count = p->keys.bytes = 0;
	for (uint32_t i = 0, bytes; i < count; i++, item += bytes) {
		enum judge_verdict verdict = judge(p, i);

		bytes = 2u + load_u16(item);
		if (verdict == VERDICT_OPEN) {
			memmove(p->keys.data + p->keys.bytes, item, bytes);
			memmove(&p->key[p->keys.count++], &p->key[i], sizeof(p->key[i]));
			p->keys.bytes += (uint16_t)bytes;
			continue;
		}
		p->decided_ns = v->base->now_ns;
		if (was_listed(p, &p->key[i]))
			continue;
		p->compared++;
		v->compared++;
		if (verdict == VERDICT_DIFFERENT)
			verify_on_difference(v, item, &p->key[i]);
	}
}

static void end_round(struct verify *v)
{
	struct verify_pass *p = &v->pass;
	uint64_t peers = (uint64_t)__builtin_popcount(p->round.nodes) - 1;

	judge_end_round(&p->round);
	judge_batch(v);
	p->rounds++;
	if (v->base->now_ns - p->decided_ns >= v->base->config.verify.timeout_ns) {
		p->undecided += p->keys.count;
		p->keys.count = 0;
		if (++p->timeouts == TIMEOUTS_MAX) {
			verify_on_end(v, PASS_INTERRUPTED);
			return;
		}
	}
	if (p->keys.count == 0)
		p->phase = VERIFY_LIST;
	pause_for(v, max_u64(peers, 1) + p->hashed / BYTES_PER_STEP);
}

/* ---- responses ------------------------------------------------------------------------------- */

/* Of a peer's keys, those that exist here have been compared, or were written during the pass. */
static bool on_keys(struct verify *v, const struct wire_message *m)
{
	struct verify_pass *p = &v->pass;

	if (m->verify_kind != KIND_KEYS || m->verify.cursor <= p->cursor ||
	    serve_count_keys(m->value, m->value_bytes) < 0)
		return false;
	p->cursor = m->verify.cursor;
	p->keys.count = p->keys.bytes = 0;
	for (uint32_t at = 0, bytes; at < m->value_bytes; at += bytes) {
		const struct entry *e = p->source == self(v) ? NULL : serve_find(v, m->value + at);

		bytes = 2u + load_u16(m->value + at);
		if (e && entry_exists(e))
			continue;
		memcpy(p->keys.data + p->keys.bytes, m->value + at, bytes);
		p->keys.bytes += (uint16_t)bytes;
		p->keys.count++;
	}
	return true;
}

static bool on_samples(struct verify *v, uint8_t node, const struct wire_message *m)
{
	struct verify_pass *p = &v->pass;
	struct verify_shard *shard = &v->shard[p->shard];

	if (m->verify_kind != KIND_SAMPLES ||
	    m->value_bytes != SAMPLES_HEAD_BYTES + p->keys.count * SAMPLE_BYTES ||
	    !serve_decode_sample(m->value + 16, &p->round.follow[node].pick))
		return false;
	for (size_t i = 0; i < p->keys.count; i++)
		if (!serve_decode_sample(m->value + SAMPLES_HEAD_BYTES + i * SAMPLE_BYTES,
					 &p->key[i].sample[node]))
			return false;
	if (load_u64(m->value) <= PASS_NUMBER_MAX)
		shard->number = max_u64(shard->number, load_u64(m->value));
	p->round.follow[node].from_index = load_u64(m->value + 8);
	p->round.index[node] = m->verify.applied;
	return true;
}

static void take(struct verify *v, uint8_t node, const struct wire_message *m)
{
	struct verify_pass *p = &v->pass;

	if (!(p->phase == VERIFY_LIST ? on_keys(v, m) : on_samples(v, node, m))) {
		v->base->count.drop_wire[WIRE_BAD_FIELD]++;
		return;
	}
	p->waiting &= (uint8_t)~verify_bit(node);
	if (p->waiting != 0)
		return;
	if (p->phase == VERIFY_PROBE)
		end_probe(v);
	else if (p->phase == VERIFY_LIST)
		end_list(v);
	else
		end_round(v);
}

void pass_on_response(struct verify *v, const struct wire_header *h, const struct wire_message *m)
{
	struct verify_pass *p = &v->pass;

	if (p->phase == VERIFY_IDLE || h->shard != p->shard || m->id != p->id ||
	    !(p->waiting & verify_bit(h->from)) || h->epoch != p->epoch)
		return;
	if (p->phase == VERIFY_PROBE)
		p->incarnation[h->from] = h->from_incarnation;
	/* Cursors and versions of different incarnations are unrelated. */
	if (h->from_incarnation != p->incarnation[h->from])
		verify_on_end(v, PASS_INTERRUPTED);
	else
		take(v, h->from, m);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Returns the largest value of a message that all paths carry. */
static uint16_t value_bytes_max(const struct verify *v)
{
	const uint32_t headers = WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES;
	uint32_t bytes = headers + VALUE_BYTES_MAX;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != self(v) && (v->pass.round.nodes & verify_bit(n)))
			bytes = min_u32(bytes, v->tx->path[n].size);
	return (uint16_t)(max_u32(bytes, headers + SAMPLES_HEAD_BYTES) - headers);
}

static void send_request(struct verify *v)
{
	struct verify_pass *p = &v->pass;
	uint8_t me = verify_bit(self(v)), limit[2];
	struct wire_message m = { .type = WIRE_VERIFY,
				  .verify_kind = KIND_SAMPLE,
				  .id = p->id,
				  .verify = { .pass = p->number, .follow_id = p->follow_id },
				  .value = p->keys.data,
				  .value_bytes = p->keys.bytes };
	struct serve_response response;

	if (p->phase == VERIFY_LIST) {
		store_u16(limit, value_bytes_max(v));
		m.verify_kind = KIND_LIST;
		m.verify.cursor = p->cursor;
		m.value = limit;
		m.value_bytes = sizeof(limit);
	}
	v->due_ns = v->base->now_ns +
		    max_u64(v->base->config.retransmit_ns, congestion_timeout_ns(worst_path(v)));
	tx_peers(v->tx, p->shard, p->waiting & (uint8_t)~me, &m);
	if ((p->waiting & me) && serve_request(v, p->shard, self(v), &m, &response)) {
		p->hashed = response.hashed;
		take(v, self(v), &response.message);
	}
}

/* The heartbeat is a request for no samples, with an ID that matches no response. */
void pass_send_heartbeat(struct verify *v)
{
	const struct verify_pass *p = &v->pass;
	const struct wire_message m = { .type = WIRE_VERIFY,
					.verify_kind = KIND_SAMPLE,
					.verify.pass = p->number };

	if (p->phase != VERIFY_IDLE && p->number != 0 && !v->base->apart)
		tx_peers(v->tx, p->shard, p->round.nodes & (uint8_t)~verify_bit(self(v)), &m);
}

/* Returns false if all replicas have been listed. */
static bool choose_source(struct verify_pass *p)
{
	if (p->cursor != STORE_END)
		return true;
	p->listed |= verify_bit(p->source);
	if (p->listed == p->round.nodes)
		return false;
	p->source = (uint8_t)__builtin_ctz(p->round.nodes & (uint8_t)~p->listed);
	p->cursor = 0;
	return true;
}

static void begin_request(struct verify *v)
{
	struct verify_pass *p = &v->pass;
	uint32_t epoch = replica_view(replica_of(v))->epoch;

	if (p->epoch != epoch)
		memset(p->key, 0, sizeof(p->key));
	p->epoch = epoch;
	p->id = ++v->ids;
	p->sent_ns = v->base->now_ns;
	p->waiting = p->phase == VERIFY_LIST ? verify_bit(p->source) : p->round.nodes;
	if (p->phase == VERIFY_COMPARE && p->rounds >= FOLLOW_AFTER && p->follow_id == 0) {
		p->follow_id = (uint32_t)p->id | 1u << 31;
		p->follow_rounds = 0;
	}
}

void verify_step(struct verify *v)
{
	struct verify_pass *p = &v->pass;
	uint64_t timeout_ns = v->base->config.verify.timeout_ns;
	uint64_t waited_ns = p->waiting != 0 ? v->base->now_ns - p->sent_ns : 0;

	v->shard[p->shard].active_ns = v->base->now_ns;
	if (v->base->apart || !(p->round.nodes & verify_bit(self(v)))) {
		verify_on_end(v, PASS_REFUSED);
	} else if (p->phase == VERIFY_PROBE && waited_ns >= timeout_ns / PROBE_SHARE) {
		end_probe(v);
	} else if (waited_ns >= timeout_ns || (p->round.nodes & ~pass_candidates(v, p->shard))) {
		verify_on_end(v, PASS_INTERRUPTED);
	} else if (p->phase == VERIFY_LIST && !choose_source(p)) {
		verify_on_end(v, PASS_FINISHED);
	} else {
		if (p->waiting == 0 || p->epoch != replica_view(replica_of(v))->epoch)
			begin_request(v);
		send_request(v);
	}
}
