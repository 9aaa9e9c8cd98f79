/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/raft_shard/offline_sessions.h"

#include "replication/raft_shard/effects.h"
#include "replication/raft_shard/group.h"
#include "replication/raft_shard/recover.h"
#include "replication/raft_shard/verdict.h"

uint64_t offline_sessions_size(uint32_t count, uint32_t window)
{
	return sizeof(struct offline_sessions) + 2 * session_table_size(count, window);
}

struct offline_sessions *offline_sessions_init(void *mem, uint32_t count, uint32_t window)
{
	struct offline_sessions *os = mem;
	uint8_t *tables = (uint8_t *)(os + 1);

	os->dropped = 0;
	session_table_init(&os->table, tables, count, window, 0);
	session_table_init(&os->stage, tables + session_table_size(count, window), count, window,
			   0);
	return os;
}

void offline_sessions_on_state(struct offline_sessions *os, const uint8_t *data, uint32_t bytes)
{
	shard_recover_evictions(&os->table, &os->dropped, data, bytes);
}

void offline_sessions_on_session(struct offline_sessions *os, const uint8_t *data, uint32_t bytes)
{
	(void)shard_recover_session(&os->table, data, bytes);
}

static void install_stage(struct offline_sessions *os, uint64_t dropped)
{
	const struct session_table replaced = os->table;

	os->table = os->stage;
	os->table.complete = dropped == 0;
	os->dropped = dropped;
	os->stage = replaced;
	session_table_clear(&os->stage, true); /* the next BEGIN record may be lost */
}

void offline_sessions_on_snapshot(struct offline_sessions *os, const struct raft_entry *record)
{
	if (record->term == RAFT_SHARD_RECORD_BEGIN)
		session_table_clear(&os->stage, true);
	else if (record->term == RAFT_SHARD_RECORD_SESSION)
		(void)snapshot_receive_session(&os->stage, record->data, record->bytes);
	else if (record->term == RAFT_SHARD_RECORD_END &&
		 record->bytes >= RAFT_SHARD_END_BYTES_SHORT)
		install_stage(os, load_u64(record->data + 8));
}

/* Returns false if the command belongs to no session. */
static bool decode_request(const struct raft_entry *entry, struct command *ret_command)
{
	must(shard_apply_decode(entry->data, entry->bytes, ret_command));
	return ret_command->type != WIRE_EXPIRE && !command_is_group_write(ret_command);
}

/*
 * The record that created the client's session may be lost. A substitute still detects retries of
 * its later requests, and any record of the real session replaces it. If the table is full, the
 * node must have evicted a session for this client, so the substitute does the same.
 */
static void substitute_session(struct offline_sessions *os, uint64_t client)
{
	const uint32_t slot = verdict_next_slot(&os->table);
	const struct session *victim = &os->table.list[slot];

	if (victim->client != 0) {
		os->dropped = max_u64(os->dropped, victim->used_ns);
		os->table.complete = false;
	}
	(void)session_put(&os->table, slot, client);
}

void offline_sessions_redo(struct offline_sessions *os, const struct raft_entry *entry,
			   const struct raft_entry *effects)
{
	struct effects_replay replay, again;
	struct command c;
	int64_t number;

	if (!decode_request(entry, &c) || !effects_replay_begin(&replay, effects))
		return;
	again = replay;
	(void)effects_replay_sessions(&replay, &os->table, &os->dropped, &c, entry->index);
	if (session_of(&os->table, c.request_id.client) ||
	    effects_lookup(effects, entry->index, &number) == OFFLINE_SKIPPED)
		return;
	substitute_session(os, c.request_id.client);
	(void)effects_replay_sessions(&again, &os->table, &os->dropped, &c, entry->index);
}

/*
 * If a checkpoint's state record is lost, its sessions can be ahead of the entries. The request is
 * then a retry only if an earlier entry has executed or displaced it.
 */
static bool is_first_execution(const struct session_outcome *o, uint64_t request, uint64_t index)
{
	return o->request < request || o->ts.version >= index;
}

bool offline_sessions_admit(struct offline_sessions *os, const struct raft_entry *entry)
{
	struct session_table *t = &os->table;
	const uint64_t index = entry->index;
	enum verdict verdict;
	struct session *s;
	struct command c;

	if (!decode_request(entry, &c))
		return true;

	const uint64_t request = c.request_id.request;

	s = session_of(t, c.request_id.client);
	if (s && s->used_ns >= index)
		return is_first_execution(session_outcome_of(t, s, request), request, index);
	verdict = verdict_judge(t, os->dropped, s, &c, index);
	if (verdict == VERDICT_NEW_CLIENT) {
		s = verdict_open_session(t, &os->dropped, &c, index);
		verdict = verdict_by_floor(s, &c);
	}
	if (s && verdict == VERDICT_FORGOTTEN)
		session_forget(t, s, request);
	if (s && verdict == VERDICT_RUN)
		*session_outcome_of(t, s, request) = (struct session_outcome) {
			.request = request, .ts = offline_timestamp(index), .fate = OUTCOME_DONE
		};
	return verdict == VERDICT_RUN;
}
