/* SPDX-License-Identifier: Apache-2.0 */
/* Gathers the facts that decide a transaction's route (txn_route.h), and starts that route. */
#include "dataplane/client/core/txn/txn_priv.h"

#define HOLDS_PER_JOB 4u /* a client that is always slower than a hold needs locks */

/* If it relies on an absent key or space is short, it locks only after deciding to write. */
static bool starts_as_snapshot(const struct txn_job *j)
{
	return j->read_only || j->txn->proves_absence || j->txn->decides_first || j->keeps_charge;
}

static uint32_t facts_of(struct txn_job *j)
{
	const struct txn *t = j->txn;
	uint32_t facts = j->routing.facts | txn_sequencer_facts(j);

	if (t->proves_absence) /* a guard misses a key that was created and deleted again */
		facts |= TXN_FACT(TXN_ABSENCE);
	if (j->count > PROGRAM_KEYS_MAX)
		facts |= TXN_FACT(TXN_OVERSIZED);
	if (j->keeps_charge)
		facts |= TXN_FACT(TXN_LOW_SPACE);
	if (t->code)
		facts |= TXN_FACT(TXN_HAS_CODE);
	if (t->wants_hold)
		facts |= TXN_FACT(TXN_CONTENDED);
	return facts;
}

static bool reads(const struct txn_job *j)
{
	for (uint32_t i = 0; i < j->count; i++)
		if (txn_item_is_wanted(&j->items[i]))
			return true;
	return false;
}

/* Returns whether the client's other jobs on the same keys would conflict with this one. */
static bool needs_claim(const struct txn_job *j)
{
	if (j->routing.route == TXN_ROUTE_SNAPSHOT || j->routing.route == TXN_ROUTE_CODE)
		return false;
	return j->routing.route != TXN_ROUTE_GUARDED || reads(j);
}

static bool ask_for_hold(struct txn_job *j)
{
	if (j->txn->hold != 0) {
		j->sequencing.hold = j->txn->hold;
		j->txn->hold = 0;
		txn_read(j);
		return true;
	}
	if (!txn_send_program(j, PROGRAM_HOLD))
		return false;
	txn_extend(j);
	j->txn->conflicts++;
	j->tries = 0;
	if (j->sequencing.asked_ns == 0)
		j->sequencing.asked_ns = j->client->now_ns;
	return true;
}

/* Returns false if the route's program is too large. */
static bool start_route(struct txn_job *j)
{
	if (j->routing.route == TXN_ROUTE_HOLD)
		return ask_for_hold(j);
	j->sequencing.asked_ns = 0;
	if (j->routing.route == TXN_ROUTE_CODE)
		return txn_send_program(j, PROGRAM_RUN);
	if (j->routing.route == TXN_ROUTE_LOCKS)
		txn_open(j);
	else
		txn_read(j);
	return true;
}

void txn_proceed(struct txn_job *j)
{
	enum txn_reason reason;

	for (;;) {
		reason = txn_route_choose(facts_of(j));
		j->routing.route = (uint8_t)txn_route_of(reason);
		if (j->sequencing.hold != 0 && j->routing.route != TXN_ROUTE_HOLD) {
			txn_free_hold(j);
			return;
		}
		if (needs_claim(j) && txn_combine_waits(j))
			return;
		if (start_route(j))
			break;
		j->routing.facts |= TXN_FACT(j->routing.route == TXN_ROUTE_CODE ? TXN_CODE_UNFIT
										: TXN_OVERSIZED);
	}
	if (reason != j->routing.counted)
		j->client->routed[reason] += txn_combine_count(j);
	j->routing.counted = (uint8_t)reason;
}

void txn_reroute(struct txn_job *j, enum txn_reason fact)
{
	j->routing.facts |= TXN_FACT(fact);
	if (fact == TXN_CONFLICT && j->sequencing.holds >= HOLDS_PER_JOB)
		j->routing.facts |= TXN_FACT(TXN_HOLDS_LAPSED);
	txn_proceed(j);
}

void txn_attempt(struct txn_job *j)
{
	/* Q-NO-RERUN: no earlier attempt has taken effect, or still can. */
	must_dbg(!j->committed);
	must_dbg(!txn_is_unknown(j->outcome));
	for (uint32_t i = 0; i < j->count; i++)
		j->items[i].lock = ITEM_FREE;
	j->id = 0;
	j->locked = j->tries = 0;
	j->split = j->list_count = 0;
	j->retries = false;
	if (starts_as_snapshot(j))
		j->routing.facts =
			(j->routing.facts | TXN_FACT(TXN_READ_ONLY)) & ~TXN_FACT(TXN_CONFLICT);
	txn_proceed(j);
}

/*
 * A Raft group holds no large value. In a group, the delete of an absent key also leaves no
 * tombstone, whereas its unlock does (T-ABSENT).
 */
static uint32_t facts_of_raft_writes(const struct txn_job *j)
{
	uint32_t facts = 0;

	for (const struct txn_item *item = j->items; item < j->items + j->count; item++) {
		if (item->write.value_bytes > VALUE_BYTES_MAX)
			facts |= TXN_FACT(TXN_OVERSIZED);
		if (item->write.change == TXN_DELETE && item->user->was_put &&
		    !(txn_item_is_wanted(item) && item->user->exists))
			facts |= TXN_FACT(TXN_ABSENCE);
	}
	return facts;
}

void txn_commit_unlocked(struct txn_job *j)
{
	j->routing.facts &= ~TXN_FACT(TXN_READ_ONLY);
	if (j->client->by_shard)
		j->routing.facts |= facts_of_raft_writes(j);
	if (txn_route_of(txn_route_choose(facts_of(j))) == TXN_ROUTE_LOCKS)
		txn_proceed(j);
	else if (!txn_send_program(j, PROGRAM_RUN))
		txn_reroute(j, TXN_OVERSIZED);
}

void txn_extend(struct txn_job *j)
{
	if (j->txn->extension_ns != 0)
		j->deadline_ns = j->started_ns + j->txn->timeout_ns + j->txn->extension_ns;
}
