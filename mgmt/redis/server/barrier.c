/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/barrier.h"

#include "replication/core/time_units.h"

#define GATHER_NS (100 * NSEC_PER_USEC)

static void on_result(struct backend_waiter *w, const struct cairn_result *result)
{
	const struct barrier_request *request = CONTAINER(w, struct barrier_request, waiter);
	struct barrier *barrier = request->barrier;
	struct barriers *all = barrier->all;
	bool has_passed = result->status == CAIRN_OK && result->server == all->node;

	for (uint64_t left = has_passed ? request->shards : 0; left != 0; left &= left - 1) {
		uint64_t *passed = &all->passed[__builtin_ctzll(left)];

		*passed = max_u64(*passed, barrier->number);
	}
	if (--barrier->pending == 0)
		all->ended = max_u64(all->ended, barrier->number);
}

void barriers_want(struct barriers *all, uint64_t number, uint64_t now_ns)
{
	if (all->wanted <= all->sent)
		all->wanted_ns = now_ns;
	all->wanted = max_u64(all->wanted, number);
}

static uint32_t first_unused(const struct barriers *all)
{
	uint32_t index = 0;

	while (index < BARRIERS_MAX && all->barrier[index].pending != 0)
		index++;
	return index;
}

bool barriers_are_due(const struct barriers *all, bool is_busy, uint64_t now_ns)
{
	bool is_gathering = is_busy && now_ns - all->wanted_ns < GATHER_NS;

	return all->wanted > all->sent && first_unused(all) < BARRIERS_MAX && !is_gathering;
}

struct barrier *barriers_start(struct barriers *all, uint64_t shards, bool is_raft)
{
	must(first_unused(all) < BARRIERS_MAX);
	struct barrier *barrier = &all->barrier[first_unused(all)];

	barrier->all = all;
	barrier->number = ++all->sent;
	while (shards != 0) {
		struct barrier_request *request = &barrier->request[barrier->pending++];

		request->waiter.done = on_result;
		request->barrier = barrier;
		request->shards = is_raft ? shards & -shards : shards;
		shards &= ~request->shards;
	}
	if (barrier->pending == 0)
		all->ended = barrier->number;
	return barrier;
}
