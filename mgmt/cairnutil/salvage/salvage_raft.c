/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage_raft.c: turns the Raft entries of a source into versions of keys.
 *
 * An entry is a command, not a value. If an effects record covers it, its result is known whatever
 * else was lost. Otherwise the command is executed again, and its key is in doubt: the replicas
 * may have skipped the entry, or a leader may have replaced it.
 */
#include <stdlib.h>

#include "mgmt/cairnutil/salvage/plan.h"
#include "mgmt/cairnutil/salvage/salvage_priv.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/raft/reader.h"
#include "replication/raft_shard/offline.h"
#include "replication/raft_shard/offline_sessions.h"
#include "replication/raft_shard/raft_shard.h"

static void mark_gap(struct salvage_replica *r)
{
	r->gap_at = ++r->source->position;
}

/* The table is allocated on first use, because a source has only some of the shards. */
static struct offline_sessions *sessions_of(struct salvage_replica *r)
{
	const uint32_t count = r->source->salvage->sessions_max;
	const uint32_t window = r->source->salvage->session_window;

	if (!r->raft.sessions)
		r->raft.sessions = offline_sessions_init(
			salvage_resize(NULL, offline_sessions_size(count, window)), count, window);
	return r->raft.sessions;
}

/* ---- applying an entry ----------------------------------------------------------------------- */

static struct salvage_version *set_key(const struct salvage_replica *r,
				       const struct offline_command *c, uint64_t index,
				       struct value value)
{
	const struct record update = { .key = c->key,
				       .key_bytes = c->key_bytes,
				       .value = value.data,
				       .value_bytes = value.bytes,
				       .flags = value.flags,
				       .ts = offline_timestamp(index) };

	return salvage_keys_set(r, &update);
}

/* ---- groups ---------------------------------------------------------------------------------- */

static struct salvage_txn *group_of(const struct salvage_replica *r, const struct raft_entry *entry,
				    const struct offline_command *c)
{
	return salvage_txn_get(r->source->salvage, (uint64_t)entry->term * SHARDS_MAX + r->shard,
			       entry->index - c->age);
}

/* Takes each entry before it is applied. Any entry outside the open group bounds that group. */
static void track_group(struct salvage_replica *r, const struct raft_entry *entry)
{
	struct salvage_txn *open = r->raft.group, *group = NULL;
	struct offline_command c = { 0 };

	if (r->source->salvage->lost == 0)
		return;
	if (offline_decode(entry, &c) && (c.is_grouped || c.ends_group))
		group = group_of(r, entry, &c);
	if (open && open != group)
		salvage_txn_end_group(open, entry->index - 1);
	if (group)
		group->lacks = max_u64(group->lacks, entry->index - c.age + 1);
	if (group && !open && r->gap_at == 0) /* compaction has replaced any earlier entries */
		group->lacks = max_u64(group->lacks, entry->index);
	if (group && c.ends_group)
		salvage_txn_end_group(group, entry->index);
	r->raft.group = c.ends_group ? NULL : group;
}

static void note_write(const struct salvage_replica *r, const struct offline_command *c,
		       uint64_t index)
{
	const struct record write = { .key = c->key,
				      .key_bytes = c->key_bytes,
				      .ts = offline_timestamp(index) };
	struct salvage_txn *group = r->raft.group;

	if (group && (group->last == 0 || group->lacks < group->last))
		salvage_txn_note(group, r, &write);
}

/* ---- commands -------------------------------------------------------------------------------- */

static void redo(struct salvage_replica *r, const struct raft_entry *entry,
		 const struct raft_entry *effects)
{
	const struct salvage_version *old;
	struct offline_command c;
	struct edit_result result;
	enum offline_effect effect;

	track_group(r, entry);
	if (!offline_decode(entry, &c))
		return;
	note_write(r, &c, entry->index);
	effect = offline_redo(entry, effects, &result);
	offline_sessions_redo(sessions_of(r), entry, effects);
	old = salvage_keys_find(r, c.key, c.key_bytes);
	if (old && old->ts.version >= entry->index)
		return;
	if (effect == OFFLINE_WRITTEN)
		(void)set_key(r, &c, entry->index, result.value);
	else if (effect == OFFLINE_SEPARATE && r->gap_at != 0)
		mark_gap(r); /* the update record is lost */
}

static bool is_complete(const struct salvage_replica *r, const struct raft_entry *write,
			const struct salvage_raft *newest);

/* The entry belongs to the log `newest`, or to the replica's own if that is NULL. */
static void execute(struct salvage_replica *r, const struct raft_entry *entry,
		    const struct salvage_raft *newest)
{
	struct entry before = { 0 };
	struct salvage_version *old, *written;
	struct offline_command c;
	struct edit_result result;
	uint8_t blob[KEY_BYTES_MAX + FIELD_BYTES_MAX];
	bool guessed = false, is_retry;

	track_group(r, entry);
	if (!offline_decode(entry, &c) || (c.is_grouped && !is_complete(r, entry, newest)))
		return;
	note_write(r, &c, entry->index);
	old = salvage_keys_find(r, c.key, c.key_bytes);
	is_retry = !offline_sessions_admit(sessions_of(r), entry);
	if (old && old->ts.version >= entry->index)
		return;
	if (old)
		old->executed = true; /* even if the command seems to change nothing */
	if (is_retry)
		return;
	/* A lock can refuse any command. */
	if (c.reads_key || (r->source->scan.sb.features & FEATURE_LOCKS))
		guessed = old ? old->guessed || old->position < r->gap_at : r->gap_at != 0;
	before.blob = memcpy(blob, c.key, c.key_bytes);
	before.blob_capacity = sizeof(blob);
	before.key_bytes = c.key_bytes;
	if (old) {
		before.version = old->ts.version;
		before.writer = old->ts.writer;
		entry_set_value(&before, old->value->data, old->value->bytes, old->value->flags);
	}
	if (!offline_execute(entry, &before, &result))
		return;
	written = set_key(r, &c, entry->index, result.value);
	written->executed = true;
	written->guessed = guessed;
}

/* ---- pending entries ------------------------------------------------------------------------- */

/* Returns the number of pending entries below `index`. */
static size_t count_below(const struct salvage_raft *raft, uint64_t index)
{
	size_t low = 0, high = raft->count;

	while (low < high) {
		size_t middle = (low + high) / 2;

		if (raft->pending[middle].index < index)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static const struct raft_entry *pending_at(const struct salvage_raft *raft, uint64_t index)
{
	size_t i = count_below(raft, index);

	return i < raft->count && raft->pending[i].index == index ? &raft->pending[i] : NULL;
}

static void drop_pending(struct salvage_raft *raft, size_t from, size_t to)
{
	if (from == to)
		return;
	for (size_t i = from; i < to; i++)
		free((void *)(uintptr_t)raft->pending[i].data);
	memmove(raft->pending + from, raft->pending + to,
		(raft->count - to) * sizeof(*raft->pending));
	raft->count -= to - from;
}

static void skip_to(struct salvage_raft *raft, uint64_t index)
{
	drop_pending(raft, 0, count_below(raft, index + 1));
	raft->applied = max_u64(raft->applied, index);
}

static void skip_to_snapshot(struct salvage_raft *raft, uint64_t index)
{
	if (raft->copied_from == 0 && index > raft->applied)
		raft->copied_from = raft->applied + 1;
	raft->copied_to = index;
	skip_to(raft, index);
}

static void note_committed(struct salvage_raft *raft, const struct raft_entry *e)
{
	if (e->index > raft->committed.index)
		raft->committed = (struct raft_entry) { .index = e->index, .term = e->term };
}

/*
 * Applies the committed entries up to `index`, by their effects if these are given. Entries that
 * are missing before the first gap were compacted, and update records replace them.
 */
static void apply_to(struct salvage_replica *r, uint64_t index, const struct raft_entry *effects)
{
	struct salvage_raft *raft = &r->raft;

	for (size_t i = 0; i < raft->count && raft->pending[i].index <= index; i++) {
		const struct raft_entry *entry = &raft->pending[i];

		if ((entry->index != raft->applied + 1 && r->gap_at != 0) ||
		    entry->index == raft->suspect_below)
			mark_gap(r);
		if (effects)
			redo(r, entry, effects);
		else if (!raft->erased)
			execute(r, entry, NULL);
		raft->applied = entry->index;
		note_committed(raft, entry);
	}
	if (raft->applied < index && r->gap_at != 0)
		mark_gap(r);
	skip_to(raft, index);
}

/* The node had applied entries up to `index`. If some are still pending, their effects are lost. */
static void catch_up(struct salvage_replica *r, uint64_t index)
{
	if (r->gap_at == 0 || index <= r->raft.applied) {
		skip_to(&r->raft, index);
		return;
	}
	apply_to(r, index, NULL);
	mark_gap(r); /* the gap may instead hide a snapshot that superseded these entries */
}

/* Discards the entries that `e` overwrites, and those after them. */
static void truncate_log(struct salvage_raft *raft, const struct raft_entry *e)
{
	drop_pending(raft, count_below(raft, e->index), raft->count);
	log_terms_truncate(&raft->terms, e->index, e->term);
}

/*
 * Describes the log for reading an entry. Any record may be missing here, so the reader's state
 * means nothing. Instead, an applied entry of unknown term counts as part of the base, and an
 * entry that is not applied has a term only if its data is pending.
 */
static struct raft_extent extent_at(const struct salvage_raft *raft, uint64_t index)
{
	struct raft_extent log = { .last = raft->terms.last };

	if (index <= raft->applied || pending_at(raft, index))
		log.term = log_terms_at(&raft->terms, index);
	if (log.term == 0) {
		log.base = raft->applied;
		log.last = max_u64(log.last, log.base);
	}
	return log;
}

static void append(struct salvage_replica *r, const struct raft_entry *e)
{
	struct salvage_raft *raft = &r->raft;
	const enum raft_entry_reading reading =
		raft_reader_entry(&(struct raft_reader) { 0 }, extent_at(raft, e->index), e);
	const uint32_t last_term = raft->terms.last_term;
	const bool replaces =
		reading != RAFT_READ_KNOWN && (e->index <= raft->terms.last || e->term < last_term);
	struct raft_entry *added;

	/* A leader sent this entry, and has thereby checked the log before it. */
	if (e->index > raft->terms.last || (replaces && log_terms_at(&raft->terms, e->index) != 0))
		raft->copied_to = 0;
	if (replaces)
		truncate_log(raft, e);
	log_terms_add(&raft->terms, e->index, e->term);
	if (reading == RAFT_READ_KNOWN || e->index <= raft->applied)
		return;
	if (raft->intact_from == 0 && r->gap_at != 0 && e->term != last_term)
		raft->suspect_below = e->index;
	if (raft->intact_from == 0)
		raft->intact_from = e->index;
	if (raft->count == raft->capacity) {
		raft->capacity = 2 * raft->capacity + 64;
		raft->pending = salvage_resize(raft->pending, raft->capacity * sizeof(*added));
	}
	added = &raft->pending[raft->count++];
	*added = *e;
	added->data = memcpy(salvage_alloc(e->bytes + 1u), e->data, e->bytes);
}

/* If the entry at the snapshot's index is missing, only a later term is evidence of a conflict. */
static bool replaces_log(const struct salvage_raft *raft, const struct raft_entry *snapshot)
{
	struct raft_extent log = { .last = raft->terms.last,
				   .term = log_terms_at(&raft->terms, snapshot->index) };

	if (log.term == 0 && snapshot->term <= raft->terms.last_term)
		return false;
	return raft_reader_snapshot(&(struct raft_reader) { 0 }, log, snapshot) ==
	       RAFT_READ_REPLACES;
}

static void replay_snapshot(struct salvage_raft *raft, const struct raft_entry *e)
{
	struct raft_entry first = { .index = min_u64(raft->applied + 1, e->index),
				    .term = e->term };

	if (raft->copied_from != 0 && raft->copied_from <= e->index) {
		first.index = raft->copied_from;
		raft->copied_from = 0;
	}
	/* Entries that do not lead up to the snapshot may never have been committed. */
	if (replaces_log(raft, e))
		truncate_log(raft, &first);
	if (e->index > raft->terms.last && raft->intact_from != 0)
		raft->intact_from = e->index + 1;
	raft->snapshot = max_u64(raft->snapshot, e->index);
	raft->snapshot_term = max_u32(raft->snapshot_term, e->term);
	if (e->term == 1) /* the bootstrap snapshot, which has no keys */
		skip_to(raft, e->index);
	note_committed(raft, e);
	log_terms_add(&raft->terms, e->index, e->term);
}

static void replay_user(struct salvage_replica *r, const struct raft_entry *e)
{
	if (e->term == RAFT_SHARD_RECORD_EFFECTS && e->bytes >= 8 && load_u64(e->data) != 0) {
		r->raft.erased = false;
		catch_up(r, load_u64(e->data) - 1);
		apply_to(r, e->index, e);
	} else if (e->term == RAFT_SHARD_RECORD_BEGIN && !r->raft.erased) {
		apply_to(r, min_u64(e->index, r->raft.terms.last), NULL);
	} else if (e->term == RAFT_SHARD_RECORD_END) {
		if (r->source->scan.sb.format == SUPERBLOCK_FORMAT_GROW &&
		    e->bytes == RAFT_SHARD_END_BYTES)
			apply_to(r, load_u64(e->data + 16), NULL);
		r->raft.erased = false;
		skip_to_snapshot(&r->raft, e->index);
		if (e->index < r->raft.applied) /* its sessions are older than the table */
			return;
	}
	offline_sessions_on_snapshot(sessions_of(r), e);
}

void salvage_raft_replay(struct salvage_replica *r, const struct record *record)
{
	struct raft_record raft = { 0 };

	if (record_is_raft(record))
		record_to_raft(record, &raft);
	if (record->kind == RECORD_RAFT_ENTRY) {
		append(r, &raft.entry);
	} else if (record->kind == RECORD_RAFT_SNAPSHOT) {
		replay_snapshot(&r->raft, &raft.entry);
	} else if (record->kind == RECORD_RAFT_HARD) {
		r->raft.term = raft.term;
		r->raft.sealed_term = raft.sealed_term;
	} else if (record->kind == RECORD_RAFT_USER) {
		replay_user(r, &raft.entry);
	} else if (record->kind == RECORD_SESSION) {
		offline_sessions_on_session(sessions_of(r), record->value, record->value_bytes);
	} else if (record->kind == RECORD_STATE && record->value_bytes >= 8) {
		r->raft.erased = raft_shard_state_is_void(record->value, record->value_bytes);
		catch_up(r, load_u64(record->value));
		offline_sessions_on_state(sessions_of(r), record->value, record->value_bytes);
	} else if (record->kind == RECORD_RESET) {
		r->raft.erased = true;
	}
}

void salvage_raft_free(struct salvage_raft *raft)
{
	drop_pending(raft, 0, raft->count);
	free(raft->pending);
	free(raft->sessions);
	log_terms_free(&raft->terms);
}

/* ---- the end of the log ---------------------------------------------------------------------- */

/* Returns whether the entry is a configuration that has one voter and omits `node`. */
static bool makes_other_node_sole_voter(const struct raft_entry *e, uint8_t node)
{
	struct raft_conf conf;

	if (e->kind != RAFT_ENTRY_CONF || e->bytes < RAFT_CONF_BYTES ||
	    !raft_conf_decode(e->data, &conf))
		return false;
	return raft_bits(conf.voters) == 1 &&
	       !((conf.voters | conf.voters_old | conf.learners) >> node & 1);
}

/*
 * An unsafe recovery appends a configuration to a lagging survivor's log (append_follower). No
 * leader created that entry, so other logs may have a write with the same index and term.
 */
static void drop_recovery_entries(struct salvage_replica *r)
{
	struct salvage_raft *raft = &r->raft;

	while (raft->count != 0) {
		const struct raft_entry e = raft->pending[raft->count - 1];

		if (e.index != raft->terms.last ||
		    !makes_other_node_sole_voter(&e, r->source->scan.sb.node))
			return;
		truncate_log(raft, &e);
	}
}

/* By log matching, `newest` contains an entry if it contains a later one of the same term. */
static bool contains(const struct salvage_raft *newest, const struct raft_entry *e)
{
	if (e->index <= newest->snapshot && e->term > newest->snapshot_term)
		return false; /* the snapshot replaced it */
	return e->index <= log_terms_end(&newest->terms, e->term);
}

/* Returns the entry of the log `newest` from any source, or NULL. */
static const struct raft_entry *entry_at(const struct salvage_replica *r,
					 const struct salvage_raft *newest, uint64_t index)
{
	const struct salvage_source *source = r->source->salvage->sources;
	const struct raft_entry *next = NULL;

	for (; source; source = source->next) {
		const struct raft_entry *e = pending_at(&source->replica[r->shard].raft, index);

		if (e && contains(newest, e) && (!next || e->term > next->term))
			next = e;
	}
	return next;
}

/* Returns whether the log has the result of this write's group, even if it is after a gap. */
static bool is_complete(const struct salvage_replica *r, const struct raft_entry *write,
			const struct salvage_raft *newest)
{
	const struct salvage_raft *log = newest ? newest : &r->raft;
	/* A group ends with its term. An unsafe recovery starts the next one 2^40 entries later. */
	const uint64_t last = min_u64(log_terms_end(&log->terms, write->term), log->terms.last);
	enum group_link link = GROUP_CONTINUES;

	for (uint64_t index = write->index + 1; index <= last && link == GROUP_CONTINUES; index++) {
		const struct raft_entry *next =
			newest ? entry_at(r, newest, index) : pending_at(&r->raft, index);

		if (next)
			link = group_link(write, next);
	}
	return link == GROUP_COMPLETE;
}

/* Returns the next entry from any source, or else the replica's own first entry after the hole. */
static const struct raft_entry *next_entry(const struct salvage_replica *r,
					   const struct salvage_raft *newest)
{
	const uint64_t index = r->raft.applied + 1;
	const struct raft_entry *next = entry_at(r, newest, index);
	const size_t own = count_below(&r->raft, index);

	if (!next && own < r->raft.count && contains(newest, &r->raft.pending[own]))
		next = &r->raft.pending[own];
	return next;
}

/* Entries from index `unverified` on may have been replaced, unless it is 0. */
static void execute_tail(struct salvage_replica *r, const struct salvage_raft *newest,
			 uint64_t unverified)
{
	struct salvage_raft *raft = &r->raft;
	const struct raft_entry *entry;

	if (raft->erased)
		mark_gap(r);
	while ((entry = next_entry(r, newest)) != NULL) {
		if (entry->index != raft->applied + 1 || entry->index == raft->suspect_below)
			mark_gap(r);
		execute(r, entry, newest);
		raft->applied = entry->index;
		if (unverified != 0 && entry->index >= unverified)
			mark_gap(r); /* the entry that replaced it may have changed any key */
	}
	if (r->gap_at != 0 && raft->intact_from == 0)
		mark_gap(r);
}

/* If the newest log lacks the keys up to `index`, entries that it cannot verify are the best guess.
 */
static void execute_unverified(struct salvage_replica *r, uint64_t index)
{
	const struct salvage_raft *raft = &r->raft;

	for (size_t i = count_below(raft, raft->applied + 1); i < count_below(raft, index + 1);
	     i++) {
		execute(r, &raft->pending[i], NULL);
		mark_gap(r);
	}
}

/*
 * A gap after a member's last entry may hide committed entries, unless every quorum includes a node
 * whose log ends intact.
 */
static bool is_tail_lost(const struct salvage *s, uint16_t shard)
{
	uint8_t hidden = 0, intact = 0, voters = 0;

	for (const struct salvage_source *source = s->sources; source; source = source->next) {
		const struct salvage_replica *r = &source->replica[shard];
		const uint8_t node = (uint8_t)(1u << source->scan.sb.node);

		if (!source->member || !salvage_has_shard(source, shard))
			continue;
		if (r->gap_at != 0 && r->raft.intact_from == 0)
			hidden |= node;
		else
			intact |= node;
	}
	for (uint8_t n = 0; n < NODES_MAX; n++)
		voters |= (uint8_t)((s->view.state.node[n].want != WANT_NONE) << n);
	return hidden != 0 && raft_conf_quorum(&(struct raft_conf) { .voters = voters },
					       voters & (uint8_t)~intact);
}

static struct report_shard log_end(const struct salvage_raft *raft)
{
	return (struct report_shard) { .sealed_term = raft->sealed_term,
				       .log_term = raft->terms.last_term,
				       .last = raft->terms.last };
}

/* The most up-to-date log, as Raft compares logs in an election. */
static const struct salvage_raft *newest_log(const struct salvage *s, uint16_t shard)
{
	const struct salvage_raft *newest = &s->sources->replica[shard].raft;

	for (const struct salvage_source *source = s->sources; source; source = source->next) {
		const struct salvage_raft *raft = &source->replica[shard].raft;
		const struct report_shard best = log_end(newest), end = log_end(raft);

		if (plan_ends_before(&best, &end))
			newest = raft;
	}
	return newest;
}

/*
 * A snapshot brings committed keys without their entries, so it may stem from a leader that
 * replaced the end of `newest`. Returns the first index at which that is possible, or 0 if `newest`
 * is known to contain everything that the sources show to be committed.
 */
static uint64_t first_unverified(const struct salvage *s, uint16_t shard,
				 const struct salvage_raft *newest)
{
	uint64_t verified = newest->snapshot, committed = 0;

	for (const struct salvage_source *source = s->sources; source; source = source->next) {
		const struct salvage_raft *raft = &source->replica[shard].raft;

		if (contains(newest, &raft->committed))
			verified = max_u64(verified, raft->committed.index);
		committed = max_u64(committed, raft->copied_to);
		/* An unfinished snapshot leaves only its keys and the term of its sender. */
		if (raft->term > max_u32(newest->terms.last_term, newest->sealed_term))
			committed =
				max_u64(committed, max_u64(raft->applied, s->version_max[shard]));
	}
	return committed > verified ? verified + 1 : 0;
}

static void finish_replicas(struct salvage *s, uint16_t shard)
{
	const struct salvage_raft *newest = newest_log(s, shard);
	const uint64_t unverified_from = first_unverified(s, shard, newest);
	struct salvage_source *source;
	/* The keys of an unfinished snapshot can be newer than any log. */
	uint64_t needed = max_u64(newest->terms.last, s->version_max[shard]);
	const bool awaits_snapshot =
		newest->applied < newest->snapshot && !pending_at(newest, newest->applied + 1);
	bool member = false;

	for (source = s->sources; source; source = source->next) {
		struct salvage_replica *r = &source->replica[shard];

		if (!salvage_has_shard(source, shard))
			continue;
		r->raft.committed_to = r->raft.applied;
		execute_tail(r, newest, unverified_from);
		if (awaits_snapshot)
			execute_unverified(r, newest->snapshot);
		member |= source->member;
		/* Effects and snapshots prove that entries exist, even if no source has them. */
		needed = max_u64(needed, max_u64(r->raft.applied, r->floor));
		s->version_max[shard] =
			max_u64(s->version_max[shard], max_u64(needed, r->raft.terms.last));
		s->term_max = max_u32(s->term_max, r->raft.terms.last_term);
	}
	s->tail_lost[shard] = is_tail_lost(s, shard);
	/* A lagging replica is current if the newest log supplies every entry that it lacks. */
	if (newest->intact_from != 0 && newest->applied == needed)
		needed = newest->intact_from - 1;
	for (source = s->sources; source; source = source->next) {
		struct salvage_replica *r = &source->replica[shard];

		r->current =
			member && salvage_has_shard(source, shard) && r->raft.applied >= needed;
	}
}

void salvage_raft_finish(struct salvage *s, uint16_t shard)
{
	for (struct salvage_source *source = s->sources; source; source = source->next)
		drop_recovery_entries(&source->replica[shard]);
	finish_replicas(s, shard);
}
