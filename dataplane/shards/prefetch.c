/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/prefetch.h"

#include "replication/replica_inspect.h"

#define CACHED_KEYS 16384u /* a smaller store stays in the CPU's cache */

void prefetch_messages(const struct store *store, struct keyed_message *list, uint32_t count)
{
	for (struct keyed_message *in = list; in < list + count; in++) {
		in->hash = store_hash(store, in->m.key, in->m.key_bytes);
		store_prefetch(store, in->hash);
	}
	for (struct keyed_message *in = list; in < list + count; in++)
		in->likely = store_prefetch_entry(store, in->hash);
}

void prefetch_committed(struct shards *s, uint16_t shard, uint64_t first_index)
{
	const struct raft *raft = replica_raft(s->base->replica[shard]);
	uint64_t last = min_u64(first_index + PREFETCH_KEYS - 1, raft_commit(raft));
	struct keyed_message list[PREFETCH_KEYS];
	uint32_t count = 0;

	s->prefetched_index[shard] = last;
	if (first_index <= raft_base(raft) || store_usage(s->store).keys < CACHED_KEYS)
		return;
	for (uint64_t index = first_index; index <= last; index++) {
		struct wire_message *m = &list[count].m;
		struct raft_entry entry;

		raft_peek(raft, index, &entry);
		if (entry.kind != RAFT_ENTRY_DATA)
			continue;
		m->key_bytes = (uint16_t)replica_entry_key(entry.data, entry.bytes, &m->key);
		count += m->key_bytes != 0;
	}
	prefetch_messages(s->store, list, count);
	for (uint32_t i = 0; i < count; i++) {
		store_prefetch_value(list[i].likely);
		store_prefetch_update(s->store, list[i].likely);
	}
}
