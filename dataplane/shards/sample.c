/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/log/content_hash.h"
#include "dataplane/shards/shards.h"
#include "replication/replica_inspect.h"

static void add_body(struct shards *s, const struct reference *reference, struct key_sample *sample)
{
	const struct bodies *bodies = store_bodies(s->store);
	uint32_t body = body_find(bodies, reference->name);

	/* A Raft follower applies an entry without its payload if a later entry supersedes it. */
	if (body == BODY_NONE || !body_is_whole(bodies, body)) {
		sample->flags |=
			s->base->sb.engine == ENGINE_RAFT ? SAMPLE_UNKNOWN : SAMPLE_DAMAGED;
		return;
	}
	if (body_at(bodies, body)->is_corrupt)
		sample->flags |= SAMPLE_DAMAGED;
	if (!content_hash_body(bodies, body, &sample->hash))
		sample->flags |= SAMPLE_UNKNOWN;
}

struct key_sample sample_entry(struct shards *s, uint16_t shard, const struct entry *e,
			       uint64_t *bytes)
{
	struct key_sample sample = { 0 };
	struct reference reference;

	if (!e || e->version == 0 || replica_is_settled(s->base->replica[shard], e))
		sample.flags = SAMPLE_SETTLED;
	if (!e || !entry_exists(e))
		return sample;
	sample.flags |= SAMPLE_EXISTS;
	sample.version = e->version;
	sample.writer = e->writer;
	sample.hash = content_hash_entry(e);
	*bytes += e->value_bytes;
	if ((e->flags & ENTRY_META) && reference_decode(entry_value(e), &reference)) {
		add_body(s, &reference, &sample);
		*bytes += reference.bytes;
	}
	return sample;
}

/* Returns the slot of this node and shard, or else a free slot or the least recently used one. */
static struct follow *slot_for(struct follows *f, const struct follow_request *request)
{
	struct follow *oldest = f->list;

	for (struct follow *slot = f->list; slot < f->list + f->count; slot++) {
		if (slot->request.shard == request->shard && slot->request.node == request->node)
			return slot;
		if (slot->used_ns < oldest->used_ns)
			oldest = slot;
	}
	if (f->count < FOLLOWS_MAX)
		oldest = &f->list[f->count++];
	*oldest = (struct follow) { 0 };
	return oldest;
}

struct follow_result sample_follow(struct shards *s, const struct follow_request *request,
				   const struct entry *e)
{
	const struct replica *r = s->base->replica[request->shard];
	struct replica_progress progress = replica_progress(r);
	struct follow *f = slot_for(&s->follows, request);

	/* After a snapshot, the shard skips the versions up to the one that it has copied. */
	if (f->request.id != request->id || f->request.key_hash != request->key_hash ||
	    f->copies != progress.copies || (f->result.pick.flags & SAMPLE_UNKNOWN)) {
		*f = (struct follow) { .request = *request,
				       .result.from_index = progress.index,
				       .copies = progress.copies };
		if (replica_raft(r) && e && !replica_is_settled(r, e))
			f->result.pick.flags = SAMPLE_UNKNOWN;
	}
	f->used_ns = s->base->now_ns;
	s->observed = true;
	return f->result;
}

void sample_note(struct shards *s, uint16_t shard, const struct entry *e)
{
	for (uint32_t i = 0; i < s->follows.count; i++) {
		struct follow *f = &s->follows.list[i];
		struct key_sample *pick = &f->result.pick;
		uint64_t bytes = 0;

		if (f->request.key_hash != e->hash || f->request.shard != shard ||
		    !entry_exists(e) || (pick->flags & SAMPLE_UNKNOWN))
			continue;
		if (!(pick->flags & SAMPLE_EXISTS) ||
		    op_ts_tie_break(entry_ts(e)) <
			    op_ts_tie_break((struct op_ts) { pick->version, pick->writer }))
			*pick = sample_entry(s, shard, e, &bytes);
	}
}

void sample_expire(struct shards *s, uint64_t before_ns)
{
	struct follows *f = &s->follows;

	for (uint32_t i = f->count; i-- > 0;)
		if (f->list[i].used_ns < before_ns)
			f->list[i] = f->list[--f->count];
}
