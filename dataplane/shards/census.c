/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/census.h"

#include "dataplane/shards/shards.h"
#include "replication/core/time_units.h"
#include "replication/core/txn/sequence.h"
#include "replication/core/undecided.h"
#include "replication/replica_inspect.h"

#define SLICE_ENTRIES 2048u
#define SLICE_NS      NSEC_PER_MSEC	    /* between slices */
#define PASS_NS	      (100 * NSEC_PER_MSEC) /* between passes */

static bool is_counted(const struct entry *e)
{
	return e && undecided_if_read_only(e) && !sequence_is_key(e->blob, e->key_bytes);
}

void census_poll(struct shards *s)
{
	struct census_state *c = &s->census;
	uint64_t *published = &s->base->extra.undecided_keys;
	const struct view *view;
	uint32_t keys_end, end;

	if (s->base->now_ns < c->due_ns || s->base->shard_count == 0)
		return;
	view = replica_view(s->base->own[0]);
	if (s->base->sb.engine == ENGINE_RAFT || !view->read_only ||
	    !(view->members >> s->base->sb.node & 1)) {
		*c = (struct census_state) { .due_ns = s->base->now_ns + PASS_NS };
		*published = 0;
		return;
	}
	keys_end = store_usage(s->store).keys_end;
	end = min_u32(c->cursor + SLICE_ENTRIES, keys_end);
	for (; c->cursor < end; c->cursor++)
		c->count += is_counted(store_entry(s->store, c->cursor));
	if (end < keys_end) {
		*published = max_u64(*published, c->count); /* a large store takes seconds */
		c->due_ns = s->base->now_ns + SLICE_NS;
		return;
	}
	*published = c->count;
	*c = (struct census_state) { .due_ns = s->base->now_ns + PASS_NS };
}
