/* SPDX-License-Identifier: Apache-2.0 */
/* The invariants of the coordinator (docs/design/state-machines.md). */
#include "dataplane/client/core/txn/locks/txn_combine.h"

/* What the list of all jobs contains. The client's other lists and counts must agree with it. */
struct census {
	uint32_t runnable, waiting, parked, members;
	uint32_t pending, consults, claimed_keys;
};

static void check_coordinator(const struct txn_job *j)
{
	uint64_t read_bytes = 0;

	for (uint32_t i = 0; i < j->count; i++) {
		const struct txn_item *item = &j->items[i];

		/* No key is locked without a record (T-OPEN-FIRST). */
		must(j->id != 0 || item->lock == ITEM_FREE);
		read_bytes += item->value.bytes;
	}
	/* The limit on the values read counts exactly the items' buffers. */
	must(read_bytes == j->reading.bytes);
	/* The locked prefix consists of items, and belongs to the current record. */
	must(j->locked <= (j->id != 0 ? j->count : 0));
	/* A job ends its hold before it takes locks. */
	must(j->sequencing.hold == 0 || j->id == 0);
}

static void check_attempt(const struct txn_job *j)
{
	/* Only a coordinator has a caller, and further attempts. */
	must(j->kind == JOB_COORDINATOR || (!j->txn && !j->retries));
	/* A resolver ends with its last reported lock. */
	must(j->kind != JOB_RESOLVER || j->resolving.count != 0);
	/* Only a record commits locks, and a committed transaction never runs again. */
	must(!j->committed || (j->id != 0 && !j->retries));
	/* A committed transaction reports success. */
	must(!j->committed || j->outcome == STATUS_OK);
	/* An attempt with an unknown outcome is the last one (Q-NO-RERUN). */
	must(!j->retries || !txn_is_unknown(j->outcome));
	/* The lock timeout fits its bits of the transaction ID. */
	must(j->level <= LOCK_LEVEL_MAX);
}

static void check_claim(const struct txn_job *j)
{
	const struct txn_claims *claims = j->client->claims;
	bool is_waiting = j->claim.stage == CLAIM_WAITING;

	if (j->claim.stage == CLAIM_NONE || j->claim.stage == CLAIM_ENDED)
		return;
	/* A claim is unlocking exactly when its job has reported the result. */
	must((j->claim.stage == CLAIM_UNLOCKING) == (j->txn == NULL));
	/* A waiting job has no record, and a pass is due before its wait ends. */
	must(!is_waiting || (j->id == 0 && claims->due_ns <= j->claim.end_ns));
	for (uint32_t i = 0; i < j->count; i++) {
		const struct bucket *b = &claims->buckets[j->items[i].bucket];

		/* A job is counted as waiting in each bucket, or owns those that cannot be taken.
		 */
		must(is_waiting ? b->waiting != 0 : b->owner == j || j->claim.has_yielded);
		/* A bucket has an owner only until that job's claim ends. */
		must(!b->owner || b->owner->claim.stage == CLAIM_HELD ||
		     b->owner->claim.stage == CLAIM_UNLOCKING);
	}
}

static bool is_running(const struct txn_job *j)
{
	return j->pending != 0 || j->next != j->end;
}

static uint32_t count_members(const struct txn_job *j)
{
	const struct txn_carrier *carrier = txn_carrier_of(j);

	if (!carrier)
		return 0;
	/* A carrier has claimed its keys. */
	must(carrier->job == j);
	must(j->claim.stage == CLAIM_HELD);
	for (uint32_t i = 0; i < carrier->member_count; i++) {
		const struct txn_job *member = carrier->members[i].job;

		/* A member awaits its result, and sends no request of its own. */
		must(member->txn);
		must(member->claim.stage == CLAIM_ENDED);
		must(!is_running(member));
	}
	return carrier->member_count;
}

static void count_job(const struct txn_job *j, struct census *n)
{
	uint8_t stage = j->kind == JOB_COORDINATOR ? j->claim.stage : CLAIM_NONE;
	bool is_waiting = stage == CLAIM_WAITING;

	/* A phase has at most one request in flight for each index that it has passed. */
	must(j->pending <= j->next);
	must(j->next <= j->end);
	/* The queue of claims and the list of runnable jobs share one link. */
	must(!is_waiting || !is_running(j));
	n->runnable += j->next != j->end;
	n->waiting += is_waiting;
	n->parked += !is_waiting && !is_running(j);
	n->members += count_members(j);
	n->pending += j->pending;
	n->consults += j->kind == JOB_CONSULT && txn_consult_has_parent(j);
	n->claimed_keys += stage == CLAIM_HELD ? j->claim.busy_keys : 0;
}

static void check_lists(const struct txn_client *c, struct census n)
{
	const struct txn_job *j;

	/* The runnable list has exactly the jobs with unsent requests. */
	for (j = TAILQ_FIRST(&c->runnable); j; j = TAILQ_NEXT(j, runnable)) {
		must(j->next != j->end);
		must(n.runnable-- != 0);
	}
	must(n.runnable == 0);
	/* A job that neither runs a phase nor waits for a claim is a member of one carrier. */
	must(n.parked == n.members);
	if (!c->claims)
		return;
	/* The queue of claims has exactly the waiting jobs. */
	for (j = TAILQ_FIRST(&c->claims->waiting); j; j = TAILQ_NEXT(j, runnable)) {
		must(j->claim.stage == CLAIM_WAITING);
		must(n.waiting-- != 0);
	}
	must(n.waiting == 0);
	/* The count of claimed keys, which makes other jobs wait, is exact. */
	must(c->claims->keys == n.claimed_keys);
}

static void check_slots(const struct txn_client *c, const struct census *n)
{
	uint32_t used = c->config.ops_max;

	for (uint32_t i = c->slot_free; i != c->config.ops_max; i = c->slots[i].index) {
		must(i < c->config.ops_max);
		must(used-- != 0);
	}
	/* Each awaited result has a slot, or a job that reads past a lock for it. */
	must(n->pending == used + n->consults);
	/* Only a lack of slots leaves a request unsent. */
	must(n->runnable == 0 || used == c->config.ops_max);
	/* The coordinator has no timer, so only a request in flight causes its next poll. */
	must(used != 0 || c->config.ops_max == 0);
}

void txn_client_check(const struct txn_client *c)
{
	struct census n = { 0 };
	const struct txn_job *j;

	LIST_FOREACH (j, &c->jobs, all) {
		check_attempt(j);
		count_job(j, &n);
		if (j->kind != JOB_COORDINATOR)
			continue;
		check_coordinator(j);
		check_claim(j);
	}
	check_lists(c, n);
	if (!LIST_EMPTY(&c->jobs))
		check_slots(c, &n);
}
