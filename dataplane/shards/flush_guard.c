/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/flush_guard.h"

#include "replication/core/slot.h"
#include "replication/core/space/reserve.h"
#include "replication/core/txn/lock.h"
#include "replication/core/txn/program.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"

/* A rule of 0 ends the list. */
static _Atomic uint64_t *rules_of(struct shards *s)
{
	return s->base->config.space ? s->base->config.space[0].flush_rules : s->flush_rules;
}

void flush_guard_housekeep(struct shards *s)
{
	static const uint8_t key[] = FLUSH_MARKER_KEY;
	const uint32_t bytes = sizeof(key) - 1;
	struct replica *r =
		s->base->replica[slot_shard_of_key(key, bytes, s->base->sb.shard_count)];
	_Atomic uint64_t *rules = rules_of(s);
	struct flush_marker marker = { 0 };
	const struct entry *e;

	if (!r)
		return;
	e = store_find(s->store, store_hash(s->store, key, bytes), key, bytes);
	if (e && entry_exists(e) && value_is_timed(e->flags, entry_value(e)) &&
	    replica_left_ms(r, value_of_entry(e), s->base->now_ns) > 0) {
		struct value v = value_plain(value_of_entry(e));

		marker = flush_marker_decode(v.data, v.flags == 0 ? v.bytes : 0);
	}
	if (marker.stage != FLUSH_ENFORCED && rules[0] == 0)
		return;
	for (uint32_t i = 0; i < FLUSH_RULES_MAX; i++) {
		uint64_t rule = marker.stage == FLUSH_ENFORCED ? marker.rules[i] : 0;

		if (rules[i] != rule)
			rules[i] = rule;
	}
}

static bool is_covered(struct shards *s, const uint8_t *key, uint32_t key_bytes)
{
	uint32_t database = database_of(key, key_bytes);
	uint32_t at = database == 0 ? 0 : database_prefix_bytes(database);
	const _Atomic uint64_t *rules = rules_of(s);

	if (database == DATABASE_NONE || lock_is_record(key, key_bytes))
		return false;
	for (uint32_t i = 0; i < FLUSH_RULES_MAX && rules[i] != 0; i++)
		if (flush_rule_covers(rules[i], database, key + at, key_bytes - at))
			return true;
	return false;
}

/* A transaction that has its locks may finish, and so may the end of a lease, which only deletes.
 */
static bool may_keep_contents(const struct wire_message *m)
{
	struct edit edit = edit_of(m);

	if (edit_is_txn(&edit))
		return edit.change == EDIT_LOCK_WRITE && !reserve_is_cleanup(m);
	if (edit.change == EDIT_DELETE)
		return false;
	if (edit.guard == EDIT_IF_ABSENT) /* with a TTL, it is a lock that could not be renewed */
		return edit.timing > EDIT_CLEAR;
	return edit.change != EDIT_PUT || edit.guard >= EDIT_IF_VERSION ||
	       edit.timing == EDIT_KEEP || edit.timing >= EDIT_LATER;
}

bool flush_guard_refuses(struct shards *s, const struct wire_message *m)
{
	return rules_of(s)[0] != 0 &&
	       (m->type == WIRE_CAS || m->type == WIRE_CASV || m->type == WIRE_INCR ||
		m->type == WIRE_EDIT) &&
	       may_keep_contents(m) && is_covered(s, m->key, m->key_bytes);
}

static bool writes_covered_key(struct shards *s, const uint8_t *program, uint32_t bytes)
{
	bool covered[PROGRAM_KEYS_MAX] = { false };
	struct program_head head;
	const uint8_t *in = program_get_head(program, &head);

	for (uint32_t i = 0; i < head.keys; i++) {
		const uint8_t *key;
		uint16_t key_bytes;

		in = program_get_key(in, &key, &key_bytes);
		covered[i] = is_covered(s, key, key_bytes);
	}
	while (in < program + bytes) {
		struct program_statement statement;

		in = program_get_statement(in, &statement);
		if (statement.kind > PROGRAM_GET && statement.kind != PROGRAM_DELETE &&
		    covered[statement.key])
			return true;
	}
	return false;
}

bool flush_guard_refuses_program(struct shards *s, const uint8_t *program, uint32_t bytes)
{
	return rules_of(s)[0] != 0 && writes_covered_key(s, program, bytes);
}
