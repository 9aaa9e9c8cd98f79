/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/barrier.h"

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

struct barrier *barriers_start(struct barriers *all, uint64_t shards, bool is_raft)
{
	struct barrier *barrier = all->barrier;

	while (barrier->pending != 0)
		if (++barrier == all->barrier + BARRIERS_MAX)
			return NULL;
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
