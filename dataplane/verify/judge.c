/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/verify/judge.h"

#define NODES_FOREACH(n, nodes) \
	for (uint8_t n = next_node(nodes, 0); n < NODES_MAX; n = next_node(nodes, n + 1u))

static uint8_t next_node(uint32_t nodes, uint32_t from)
{
	return (uint8_t)__builtin_ctz((nodes | 1u << NODES_MAX) >> from << from);
}

static bool same_version(const struct key_sample *a, const struct key_sample *b)
{
	return a->version == b->version && a->writer == b->writer;
}

static bool same(const struct key_sample *a, const struct key_sample *b)
{
	return same_version(a, b) && a->hash == b->hash &&
	       ((a->flags ^ b->flags) & ~SAMPLE_SETTLED) == 0;
}

/* Returns the nodes whose sample has the flag. */
static uint8_t nodes_with(uint8_t nodes, const struct key_sample *sample, uint8_t flag)
{
	uint8_t found = 0;

	NODES_FOREACH (n, nodes)
		found |= (uint8_t)(((sample[n].flags & flag) != 0) << n);
	return found;
}

static bool have_one_version(uint8_t nodes, const struct key_sample *sample)
{
	NODES_FOREACH (n, nodes)
		if (!same_version(&sample[n], &sample[__builtin_ctz(nodes)]))
			return false;
	return true;
}

uint8_t judge_suspects(uint8_t nodes, const struct key_sample sample[NODES_MAX])
{
	uint8_t intact = nodes & (uint8_t)~nodes_with(nodes, sample, SAMPLE_DAMAGED);

	NODES_FOREACH (n, intact) {
		uint8_t group = 0;

		NODES_FOREACH (other, intact)
			group |= (uint8_t)(same(&sample[n], &sample[other]) << other);
		if (2 * __builtin_popcount(group) > __builtin_popcount(intact))
			return nodes & (uint8_t)~group;
	}
	return nodes;
}

static uint64_t lowest_index(const struct judge_round *round)
{
	uint64_t lowest = UINT64_MAX;

	NODES_FOREACH (n, round->nodes)
		lowest = min_u64(lowest, round->index[n]);
	return lowest;
}

void judge_end_round(struct judge_round *round)
{
	round->counts = lowest_index(round) >= round->barrier;
	NODES_FOREACH (n, round->counts ? round->nodes : 0)
		round->barrier = max_u64(round->barrier, round->index[n]);
}

enum judge_verdict judge_samples(const struct judge_round *round, struct judge_key *key)
{
	uint8_t nodes = round->nodes;
	bool unchanged = key->stable_rounds != 0;

	if (nodes_with(nodes, key->sample, SAMPLE_UNKNOWN) != 0)
		return VERDICT_OPEN;
	if (judge_suspects(nodes, key->sample) == 0)
		return VERDICT_EQUAL;
	if (!round->counts)
		return VERDICT_OPEN;
	/* In Hermes, a timestamp identifies one value whether or not it is committed. */
	if (nodes_with(nodes, key->sample, SAMPLE_SETTLED) != nodes &&
	    (round->has_log || !have_one_version(nodes, key->sample)))
		return VERDICT_OPEN;
	NODES_FOREACH (n, nodes)
		unchanged &= same(&key->sample[n], &key->stable[n]);
	memcpy(key->stable, key->sample, sizeof(key->stable));
	key->stable_rounds = unchanged ? key->stable_rounds + 1 : 1;
	return key->stable_rounds >= JUDGE_ROUNDS ? VERDICT_DIFFERENT : VERDICT_OPEN;
}

/* Returns whether every replica followed the key while it applied every picked version. */
static bool share_window(const struct judge_round *round)
{
	uint64_t from = 0, to = lowest_index(round);

	NODES_FOREACH (n, round->nodes)
		from = max_u64(from, round->follow[n].from_index);
	NODES_FOREACH (n, round->nodes) {
		const struct key_sample *pick = &round->follow[n].pick;

		if ((pick->flags & SAMPLE_EXISTS) && (pick->version <= from || pick->version > to))
			return false;
	}
	return true;
}

enum judge_verdict judge_picks(const struct judge_round *round, struct judge_key *key)
{
	struct key_sample pick[NODES_MAX] = { 0 };
	uint8_t nodes = round->nodes;

	NODES_FOREACH (n, nodes)
		pick[n] = round->follow[n].pick;
	if (nodes_with(nodes, pick, SAMPLE_UNKNOWN) != 0 ||
	    nodes_with(nodes, pick, SAMPLE_EXISTS) == 0)
		return VERDICT_OPEN;
	if (!have_one_version(nodes, pick) && !(round->has_log && share_window(round)))
		return VERDICT_OPEN;
	memcpy(key->sample, pick, sizeof(pick));
	return judge_suspects(nodes, pick) == 0 ? VERDICT_EQUAL : VERDICT_DIFFERENT;
}

bool judge_picks_are_stuck(const struct judge_round *round)
{
	bool any = false;

	NODES_FOREACH (n, round->nodes) {
		const struct key_sample *pick = &round->follow[n].pick;

		if (round->has_log && pick->version > lowest_index(round))
			return false;
		any |= (pick->flags & SAMPLE_EXISTS) != 0;
	}
	return any;
}
