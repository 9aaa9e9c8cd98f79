/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage_txn.c: keeps transactions whole (docs/design/data-safety.md). The replay notes each
 * write of a transaction that may have lost other writes, together with the version that it
 * replaces. If the sources together lack a write, the others are rolled back.
 */
#include <stdlib.h>

#include "mgmt/cairnutil/salvage/salvage_priv.h"

struct salvage_noted {
	struct salvage_noted *next;
	const struct salvage_replica *replica;
	struct salvage_key *key;
	struct op_ts ts;
	struct salvage_version *previous; /* NULL if the key was absent */
	bool is_reversible;		  /* `previous` is known */
};

struct salvage_txn *salvage_txn_get(struct salvage *s, uint64_t group, uint64_t number)
{
	const uint64_t name[] = { group, number };

	return salvage_table_get(&s->txns, name, sizeof(name), sizeof(struct salvage_txn));
}

/* Once a segment is freed, a missing version proves no absence, and fragments may be missing. */
void salvage_txn_note(struct salvage_txn *txn, const struct salvage_replica *r,
		      const struct record *write)
{
	const struct salvage_version *old = salvage_keys_find(r, write->key, write->key_bytes);
	struct salvage_noted *w = salvage_alloc(sizeof(*w));
	bool is_small = old && !salvage_value_is_large(old->value, &(struct reference) { 0 });

	w->next = txn->writes;
	w->replica = r;
	w->key = salvage_table_get(&r->source->salvage->keys, write->key, write->key_bytes,
				   sizeof(*w->key));
	w->ts = write->ts;
	w->previous = old ? salvage_version_copy(old) : NULL;
	w->is_reversible = (is_small || !r->source->compacted) &&
			   (!old || op_ts_compare(old->ts, write->ts) < 0);
	txn->writes = w;
}

void salvage_txn_forget(struct salvage_txn *txn)
{
	for (struct salvage_noted *w = txn->writes, *next; w; w = next) {
		next = w->next;
		salvage_version_unlink(&w->previous);
		free(w);
	}
	txn->writes = NULL;
}

static bool has_index(const struct salvage_txn *txn, uint64_t index)
{
	const struct salvage_noted *w = txn->writes;

	while (w && w->ts.version != index)
		w = w->next;
	return w != NULL;
}

void salvage_txn_end_group(struct salvage_txn *txn, uint64_t last)
{
	txn->last = txn->last != 0 ? min_u64(txn->last, last) : last;
	while (txn->lacks < txn->last && has_index(txn, txn->lacks))
		txn->lacks++;
	if (txn->lacks >= txn->last)
		salvage_txn_forget(txn);
}

/* ---- rolling back ---------------------------------------------------------------------------- */

static bool is_reversible(const struct salvage_txn *txn, const struct salvage_key *key,
			  const struct salvage_version *v)
{
	for (const struct salvage_noted *w = txn->writes; w; w = w->next)
		if (w->key == key && w->replica == v->replica && op_ts_same(w->ts, v->ts))
			return w->is_reversible;
	return false;
}

/* A later write of one of its keys may depend on the transaction. */
static bool may_roll_back(const struct salvage_txn *txn)
{
	for (const struct salvage_noted *w = txn->writes; w; w = w->next)
		for (const struct salvage_version *v = w->key->versions; v; v = v->next)
			if (op_ts_compare(v->ts, w->ts) >= 0 && !is_reversible(txn, w->key, v))
				return false;
	return true;
}

static void roll_back(struct salvage_txn *txn)
{
	for (struct salvage_noted *w = txn->writes; w; w = w->next) {
		struct salvage_version **link = &w->key->versions;

		while (*link && ((*link)->replica != w->replica || !op_ts_same((*link)->ts, w->ts)))
			link = &(*link)->next;
		if (!*link || !w->is_reversible)
			continue;
		salvage_version_unlink(link);
		w->key->damage = SALVAGE_ROLLED_BACK;
		if (!w->previous)
			continue;
		w->previous->guessed = true;
		w->previous->next = *link;
		*link = w->previous;
		w->previous = NULL;
	}
	salvage_txn_forget(txn);
}

/* A log without gaps may hold the writes in another form, such as a snapshot. */
static bool is_whole(const struct salvage *s, const struct salvage_txn *txn)
{
	const uint16_t shard = txn->writes->replica->shard;

	if (s->own.engine != ENGINE_RAFT)
		return txn->has_successor && s->summary.incomplete_shards == 0;
	for (const struct salvage_source *source = s->sources; source; source = source->next)
		if (source->replica[shard].gap_at == 0 &&
		    source->replica[shard].raft.applied >= txn->lacks)
			return true;
	return false;
}

void salvage_txn_settle(struct salvage *s)
{
	const struct salvage_row *row;

	for (bool again = true; again;) { /* one rollback can permit that of an earlier one */
		again = false;
		for (row = s->txns.first; row; row = row->next) {
			struct salvage_txn *txn = row->item;

			if (txn->writes && is_whole(s, txn))
				salvage_txn_forget(txn);
			if (!txn->writes || !may_roll_back(txn))
				continue;
			roll_back(txn);
			again = true;
		}
	}
	for (row = s->txns.first; row; row = row->next) {
		const struct salvage_txn *txn = row->item;

		for (const struct salvage_noted *w = txn->writes; w; w = w->next)
			w->key->damage = SALVAGE_PARTIAL;
	}
}

void salvage_txn_free(struct salvage *s)
{
	for (const struct salvage_row *row = s->txns.first; row; row = row->next)
		salvage_txn_forget(row->item);
	salvage_table_free(&s->txns);
}
