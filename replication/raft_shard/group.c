/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a group's writes take effect. Only the committed log determines that. */
#include "replication/raft_shard/group.h"

#include "replication/core/txn/replica_group.h"

static bool decode(const struct raft_entry *entry, struct command *ret)
{
	return entry->kind == RAFT_ENTRY_DATA && !(entry->flags & RAFT_STRIPPED) &&
	       shard_apply_decode(entry->data, entry->bytes, ret);
}

enum group_link group_link(const struct raft_entry *write, const struct raft_entry *next)
{
	struct command c;

	if (next->term != write->term || !decode(next, &c) ||
	    c.seen != load_u32(write->data + RAFT_SHARD_SEEN_AT))
		return GROUP_BROKEN;
	if (command_is_group_write(&c))
		return GROUP_CONTINUES;
	return command_is_group_result(&c) ? GROUP_COMPLETE : GROUP_BROKEN;
}

/* Unsafe recovery executes a log up to its end, so no result can follow there. */
bool shard_group_decide(struct raft_shard *rs, uint64_t limit)
{
	struct group *g = &rs->group;
	uint64_t index = rs->applied + 1, last = g->awaited == index ? g->undecided_to : index;
	enum group_link link = GROUP_CONTINUES;
	struct raft_entry write, next;

	/* G-WHOLE: a new leader may replace uncommitted entries, so they decide nothing. */
	must_dbg(rs->recovering || limit <= raft_commit(rs->raft));
	if (index >= g->decided_from && index <= g->decided_to)
		return true;
	raft_entry(rs->raft, index, &write);
	while (link == GROUP_CONTINUES && last < limit) {
		raft_entry(rs->raft, last + 1, &next);
		link = group_link(&write, &next);
		last += link == GROUP_CONTINUES;
	}
	if (link == GROUP_CONTINUES && !rs->recovering) { /* G-AWAIT */
		g->awaited = index;
		g->undecided_to = last;
		return false;
	}
	g->decided_from = index;
	g->decided_to = last;
	g->is_complete = link == GROUP_COMPLETE; /* G-WHOLE */
	return true;
}

/* The version in the outcome of a result is the index of its entry. */
void shard_group_add_details(const struct raft_shard *rs, struct wire_message *response)
{
	uint64_t index = response->ts.version;
	struct raft_entry entry;
	struct command c;

	if (response->value_bytes != 8 || index <= raft_base(rs->raft) ||
	    index > raft_commit(rs->raft))
		return;
	raft_entry(rs->raft, index, &entry);
	if (!decode(&entry, &c) || !command_is_group_result(&c))
		return;
	response->value = c.value;
	response->value_bytes = c.value_bytes;
}

uint64_t replica_group_last(const struct replica *r)
{
	return raft_last(raft_shard_of(r)->raft);
}

uint16_t replica_group_key_at(const struct replica *r, uint64_t index, const uint8_t **ret_key)
{
	struct raft_entry entry;
	struct command c;

	raft_entry(raft_shard_of(r)->raft, index, &entry);
	if (!decode(&entry, &c))
		return 0;
	*ret_key = c.key;
	return c.key_bytes;
}

bool replica_group_wrote(const struct replica *r, const struct entry *e)
{
	return e->version == raft_shard_of(r)->group.written;
}

void replica_group_check(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct group *g = &rs->group;

	/* The sequencer has taken every request that the engine has admitted. */
	must(g->admitted == 0);
	must(g->decided_from <= g->decided_to);
	must(g->awaited <= g->undecided_to);
	/* A write is applied only once the end of its group is known (G-AWAIT). */
	must(g->awaited <= g->decided_to || g->written < g->awaited);
	/* A leader keeps the results that it has appended in its term (G-ONCE). */
	must(g->term == 0 || g->term != raft_term(rs->raft) || !raft_shard_leads(rs) ||
	     g->appended <= raft_last(rs->raft));
}
