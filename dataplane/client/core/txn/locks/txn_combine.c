/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Queues and combines one client's transactions (docs/design/transactions.md). A job claims its
 * keys before it reads them for a commit, or asks for a hold or for locks. It waits if they are
 * claimed, or if it needs locks while the client is busy with many others. The jobs that have
 * waited become the members of a carrier, which is one transaction that reads all their keys, lets
 * each member decide in turn, and commits the combined writes.
 *
 * Claims only order the jobs. The carrier's guards or locks provide the isolation.
 */
#include "dataplane/client/core/txn/locks/txn_combine.h"

#include <stdlib.h>

#include "dataplane/client/core/core_priv.h"
#include "replication/core/crc.h"
#include "replication/core/expiry/lease_record.h"

#define CARRIER_BYTES_MAX TXN_SPLIT_BYTES /* of its members' records */
#define MEMBER_BYTES_MAX  (CARRIER_BYTES_MAX / 2)
#define BUSY_KEYS	  32u /* with this many claimed, further jobs wait and are combined */
#define MIXED_WAIT_FACTOR \
	2u	       /* of retransmit_ns, for which one locked key may delay unrelated jobs */
#define STUCK_SHARE 4u /* of a job's timeout, for which one owner may keep it waiting */

/* ---- claims ---------------------------------------------------------------------------------- */

static struct bucket *bucket_of(const struct txn_job *j, uint32_t index)
{
	return &j->client->claims->buckets[j->items[index].bucket];
}

static void find_buckets(struct txn_job *j)
{
	for (struct txn_item *item = j->items; item < j->items + j->count; item++)
		item->bucket = (uint16_t)(crc32c(item->key, item->key_bytes) % BUCKETS);
}

static bool is_common(const struct txn_item *item)
{
	return (item->user->access & TXN_COMMON) != 0;
}

static uint64_t mixed_wait_ns(const struct txn_client *c)
{
	return MIXED_WAIT_FACTOR * c->config.core->config.retransmit_ns;
}

/* A job that waits long for a hold, as on a busy lock, lets others have its common keys. */
static struct txn_job *owner_of(const struct txn_job *j, uint32_t index)
{
	struct txn_job *owner = bucket_of(j, index)->owner;

	if (owner && is_common(&j->items[index]) && owner->claim.stage == CLAIM_HELD &&
	    owner->sequencing.asked_ns != 0 &&
	    j->client->now_ns - owner->sequencing.asked_ns >= mixed_wait_ns(j->client))
		return NULL;
	return owner;
}

static void claim(const struct txn_job *j, struct txn_job *owner)
{
	for (uint32_t i = 0; i < j->count; i++) {
		struct bucket *b = bucket_of(j, i);

		if (b->owner && b->owner != owner)
			b->owner->claim.has_yielded = true;
		b->is_written &= b->owner == owner;
		b->is_written |= (j->items[i].user->access & TXN_WRITE) != 0;
		b->owner = owner;
	}
}

static void hold(struct txn_job *j)
{
	struct txn_client *c = j->client;

	claim(j, j);
	j->claim.stage = CLAIM_HELD;
	j->claim.since_ns = c->now_ns;
	j->claim.has_yielded = false;
	if (j->routing.route != TXN_ROUTE_LOCKS)
		return;
	j->claim.busy_keys = j->count;
	c->claims->keys += j->claim.busy_keys;
	c->claims->busy_end_ns = c->now_ns + c->config.core->config.retransmit_ns / 2;
}

static bool is_busy(const struct txn_client *c)
{
	return c->claims->keys >= BUSY_KEYS && c->now_ns < c->claims->busy_end_ns;
}

/* The sequencer combines unrelated transactions itself, so only those that take locks are mixed. */
static bool may_mix(const struct txn_job *j)
{
	return j->routing.route == TXN_ROUTE_LOCKS && !j->claim.is_single && !j->claim.is_apart;
}

static bool awaits_others(const struct txn_job *j)
{
	return may_mix(j) && is_busy(j->client);
}

/* Returns when a waiting job must be examined again, even if no claim ends. */
static uint64_t due_ns_of(const struct txn_job *j)
{
	const struct txn_client *c = j->client;

	return min_u64(j->claim.end_ns, awaits_others(j) ? c->claims->busy_end_ns
							 : c->now_ns + mixed_wait_ns(c) / 2);
}

static void release(const struct txn_job *j, const struct txn_job *owner)
{
	for (uint32_t i = 0; i < j->count; i++) {
		struct bucket *b = bucket_of(j, i);

		if (b->owner != owner)
			continue;
		b->owner = NULL;
		if (b->waiting != 0)
			j->client->claims->due_ns = 0;
	}
}

static void enqueue(struct txn_job *j, bool first)
{
	struct txn_claims *claims = j->client->claims;

	if (first)
		TAILQ_INSERT_HEAD(&claims->waiting, j, runnable);
	else
		TAILQ_INSERT_TAIL(&claims->waiting, j, runnable);
	for (uint32_t i = 0; i < j->count; i++)
		bucket_of(j, i)->waiting++;
	j->claim.stage = CLAIM_WAITING;
	claims->due_ns = first ? 0 : min_u64(claims->due_ns, due_ns_of(j));
}

static void dequeue(struct txn_job *j)
{
	TAILQ_REMOVE(&j->client->claims->waiting, j, runnable);
	for (uint32_t i = 0; i < j->count; i++)
		bucket_of(j, i)->waiting--;
	j->claim.stage = CLAIM_ENDED;
}

static bool has_claims(struct txn_client *c)
{
	if (c->claims)
		return true;
	c->claims = calloc(1, sizeof(*c->claims));
	if (c->claims)
		TAILQ_INIT(&c->claims->waiting);
	return c->claims != NULL;
}

static uint64_t left_ns(const struct txn_job *j)
{
	return max_u64(j->deadline_ns - min_u64(j->deadline_ns, j->client->now_ns), 1);
}

static uint64_t stuck_ns(const struct txn_job *j)
{
	return (j->deadline_ns - j->started_ns) / STUCK_SHARE + 1;
}

static void set_claim_end(struct txn_job *j)
{
	uint64_t wait_ns = min_u64(stuck_ns(j), left_ns(j));

	if (j->txn->lock_wait_ns != 0)
		wait_ns = min_u64(wait_ns, j->txn->lock_wait_ns);
	j->claim.end_ns = j->client->now_ns + wait_ns;
}

/* Competing with a queue that moves would only slow it down, however long it is. */
static bool should_compete(const struct txn_job *j)
{
	for (uint32_t i = 0; i < j->count; i++) {
		const struct txn_job *owner = bucket_of(j, i)->owner;

		if (owner && owner->claim.stage != CLAIM_ENDED &&
		    j->client->now_ns - owner->claim.since_ns >= stuck_ns(j))
			return true;
	}
	return j->txn->lock_wait_ns != 0;
}

bool txn_combine_waits(struct txn_job *j)
{
	bool is_free = true;

	if (j->claim.stage != CLAIM_NONE || !has_claims(j->client))
		return false;
	find_buckets(j);
	for (uint32_t i = 0; i < j->count; i++)
		is_free &= !bucket_of(j, i)->owner && bucket_of(j, i)->waiting == 0;
	j->claim.is_single = j->txn->proves_absence || j->txn->uses_reserve ||
			     j->txn->record_bytes > MEMBER_BYTES_MAX ||
			     j->count > CARRIER_KEYS_MAX / 2;
	if (is_free && !awaits_others(j)) {
		hold(j);
		return false;
	}
	txn_extend(j);
	set_claim_end(j);
	enqueue(j, false);
	return true;
}

/* ---- deciding -------------------------------------------------------------------------------- */

/* Returns whether later members can be shown the result of the write. */
static bool is_plain(const struct txn_write *w)
{
	return w->change != TXN_TOUCH &&
	       (w->timing == EDIT_CLEAR || w->timing == EDIT_KEEP || w->timing == EDIT_IN ||
		(w->timing == EDIT_AT && lease_is_mark(w->ms)));
}

/* Shows a member's key as the earlier members have left it. Returns false if that is unknown. */
static bool show(const struct txn_carrier *carrier, const struct txn_item *item)
{
	const struct txn_key *from = &carrier->keys[item->carried];
	const struct txn_write *w = &from->write;
	struct txn_key *k = item->user;

	if (w->change != TXN_UNCHANGED && !is_plain(w))
		return false;
	/* G-VERSIONS: a write that is replaced may have no version. */
	if (w->change != TXN_UNCHANGED && !carrier->has_versions && !carrier->txn.skips_versions &&
	    !(is_common(item) && (carrier->writers[item->carried]->access & TXN_COMMON)))
		return false;
	if (!txn_item_is_wanted(item))
		return true;
	k->is_tentative = w->change != TXN_UNCHANGED;
	k->exists = w->change != TXN_UNCHANGED ? w->change == TXN_PUT : from->exists;
	k->value = w->change != TXN_UNCHANGED ? w->value : from->value;
	k->value_bytes = w->change != TXN_UNCHANGED ? w->value_bytes : from->value_bytes;
	k->version = w->change != TXN_UNCHANGED ? carrier->versions[item->carried] : from->version;
	k->ttl_ms = w->change == TXN_UNCHANGED || w->timing == EDIT_KEEP ? from->ttl_ms
		    : w->timing != EDIT_CLEAR				 ? max_u64(w->ms, 1)
									 : 0;
	if (!k->exists)
		k->version = (struct op_ts) { 0, 0 };
	if (!k->exists || !(k->access & TXN_READ)) {
		k->value = NULL;
		k->value_bytes = 0;
	}
	return true;
}

static bool is_overwritten(const struct txn_carrier *carrier, const struct txn_item *item)
{
	return carrier->keys[item->carried].write.change != TXN_UNCHANGED;
}

/*
 * A member that has read an earlier member's write must replace it (G-REPLACE). The real version of
 * a key's last write is not known before the commit.
 */
static bool follows(const struct txn_carrier *carrier, const struct txn_job *j, bool writes)
{
	for (const struct txn_item *item = j->items; item < j->items + j->count; item++) {
		if (!is_overwritten(carrier, item))
			continue;
		if (writes && item->write.change != TXN_UNCHANGED ? !is_plain(&item->write)
								  : txn_item_is_wanted(item))
			return false;
	}
	return true;
}

/* Returns the size of the writes, without the values of common keys, which replace each other. */
static uint32_t add_writes(struct txn_carrier *carrier, const struct txn_job *j, uint32_t position)
{
	uint32_t bytes = j->record[LOCK_RECORD_MAIN].bytes + j->record[LOCK_RECORD_VALUES].bytes;

	for (const struct txn_item *item = j->items; item < j->items + j->count; item++) {
		struct txn_write *w = &carrier->keys[item->carried].write, before = *w;

		if (item->write.change == TXN_UNCHANGED)
			continue;
		/* G-REPLACE: the member has seen the result of the write that it replaces. */
		must_dbg(before.change == TXN_UNCHANGED || is_plain(&before));
		*w = item->write;
		bytes -= is_common(item) ? w->value_bytes : 0;
		carrier->keys[item->carried].was_put |=
			item->user->was_put || before.change == TXN_PUT;
		if (w->timing == EDIT_KEEP && before.change != TXN_UNCHANGED) {
			w->timing = before.timing;
			w->ms = before.ms;
		}
		carrier->versions[item->carried].writer = writer_make(0, 2 + position);
		carrier->writers[item->carried] = item->user;
	}
	return bytes;
}

static void decide_member(struct txn_carrier *carrier, uint32_t position, uint32_t *bytes)
{
	struct member *m = &carrier->members[position];
	struct txn_job *j = m->job;
	bool writes;

	m->fate = MEMBER_POSTPONED;
	j->txn->is_tentative = false;
	j->claim.is_apart |=
		*bytes > CARRIER_BYTES_MAX; /* carriers would commit such jobs one by one */
	for (const struct txn_item *item = j->items; item < j->items + j->count; item++) {
		if (*bytes > CARRIER_BYTES_MAX || !show(carrier, item))
			return;
		j->txn->is_tentative |= item->user->is_tentative;
	}
	m->status = txn_evaluate(j, &writes);
	writes &= m->status == STATUS_OK;
	if (!follows(carrier, j, writes))
		return;
	m->fate = writes ? MEMBER_WRITES : MEMBER_DECIDED;
	if (writes)
		*bytes += add_writes(carrier, j, position);
}

/*
 * With Raft, a write that is replaced gets the index of the key's lock, which no visible value has.
 * Otherwise its version only differs from the key's earlier ones, and is not reported.
 */
static enum status decide(struct txn *t)
{
	struct txn_carrier *carrier = (struct txn_carrier *)t;
	const struct txn_job *j = carrier->job;
	uint32_t bytes = 0;

	carrier->has_versions = j->id != 0 && j->client->by_shard;
	for (const struct txn_item *item = j->items; item < j->items + j->count; item++) {
		item->user->was_put = false;
		carrier->versions[item->user - carrier->keys].version =
			j->id != 0 ? item->lock_version : item->user->version.version + 1;
	}
	for (uint32_t i = 0; i < carrier->member_count; i++)
		decide_member(carrier, i, &bytes);
	return STATUS_OK;
}

const struct txn_carrier *txn_carrier_of(const struct txn_job *j)
{
	return j->txn && j->txn->decide == decide ? (const struct txn_carrier *)j->txn : NULL;
}

uint32_t txn_combine_count(const struct txn_job *j)
{
	return txn_carrier_of(j) ? txn_carrier_of(j)->member_count : 1;
}

/* ---- results --------------------------------------------------------------------------------- */

static void set_versions(const struct txn_carrier *carrier, uint32_t position)
{
	const struct txn_job *j = carrier->members[position].job;

	for (const struct txn_item *item = j->items; item < j->items + j->count; item++) {
		if (item->write.change == TXN_UNCHANGED)
			continue;
		if (carrier->writers[item->carried] == item->user)
			item->user->written = carrier->keys[item->carried].written;
		else if (carrier->has_versions)
			item->user->written =
				(struct op_ts) { carrier->versions[item->carried].version,
						 writer_make(0, 2 + position) };
	}
}

static void requeue(struct txn_job *j)
{
	j->txn->is_tentative = false;
	for (uint32_t i = 0; i < j->count; i++)
		j->items[i].user->is_tentative = false;
	enqueue(j, true);
}

/*
 * After a failure, the members that have had no effect run singly, so each gets its own error. If a
 * locked key has stopped unrelated members, those that share keys may still be combined.
 */
static void end_carrier(struct txn_carrier *carrier, enum status status)
{
	/* G-NO-RERUN: after any other status, the members that have written run again. */
	must_dbg(!carrier->job->committed || status == STATUS_OK || status == STATUS_UNKNOWN);
	for (uint32_t i = carrier->member_count; i-- > 0;) {
		struct member *m = &carrier->members[i];

		m->job->txn->aborts = carrier->txn.aborts;
		if (status == STATUS_OK ? m->fate != MEMBER_POSTPONED
					: status == STATUS_UNKNOWN && m->fate == MEMBER_WRITES)
			continue; /* G-NO-RERUN */
		m->job->claim.is_apart |= status != STATUS_OK;
		m->job->claim.is_single |=
			status != STATUS_OK && !(status == STATUS_BUSY && carrier->is_mixed);
		requeue(m->job);
		m->job = NULL;
	}
	for (uint32_t i = 0; i < carrier->member_count; i++) {
		struct member *m = &carrier->members[i];

		if (!m->job)
			continue;
		if (status == STATUS_OK && m->fate == MEMBER_WRITES)
			set_versions(carrier, i);
		m->job->txn->conflicts += carrier->txn.conflicts;
		txn_report(m->job, status == STATUS_OK ? m->status : status);
		txn_job_end(m->job);
	}
	free(carrier);
}

bool txn_combine_report(struct txn_job *j, struct txn *t)
{
	if (j->claim.stage == CLAIM_WAITING)
		dequeue(j);
	if (j->claim.stage == CLAIM_HELD) {
		struct txn_claims *claims = j->client->claims;

		claims->keys -= j->claim.busy_keys;
		if (!TAILQ_EMPTY(&claims->waiting) && !is_busy(j->client))
			claims->due_ns = 0;
	}
	j->claim.stage = j->claim.stage == CLAIM_HELD ? CLAIM_UNLOCKING : CLAIM_ENDED;
	if (t->decide != decide)
		return false;
	end_carrier((struct txn_carrier *)t, t->status);
	return true;
}

void txn_combine_release(struct txn_job *j)
{
	if (j->claim.stage != CLAIM_UNLOCKING)
		return;
	release(j, j);
	j->claim.stage = CLAIM_ENDED;
}

/* ---- starting the jobs whose turn has come --------------------------------------------------- */

/* Returns the carrier's key for the item, which it adds if necessary. */
static struct txn_key *carry(struct txn *t, struct bucket *b, const struct txn_item *item)
{
	struct txn_key *k = t->keys + min_u32(b->carried + 1u, t->key_count);

	while (b->is_carried && k-- != t->keys)
		if (k->key_bytes == item->key_bytes && memcmp(k->key, item->key, k->key_bytes) == 0)
			return k;
	b->is_carried = true;
	b->carried = (uint16_t)t->key_count;
	t->keys[t->key_count] = (struct txn_key) { .key = item->key, .key_bytes = item->key_bytes };
	return &t->keys[t->key_count++];
}

static void add_member(struct txn_carrier *carrier, struct txn_job *j)
{
	struct txn *t = &carrier->txn;

	for (struct txn_item *item = j->items; item < j->items + j->count; item++) {
		struct txn_key *k = carry(t, &j->client->claims->buckets[item->bucket], item);

		k->access |= item->user->access;
		item->carried = (uint16_t)(k - t->keys);
	}
	t->timeout_ns = min_u64(t->timeout_ns, left_ns(j));
	t->earlier_aborts = (uint8_t)max_u32(t->earlier_aborts, j->txn->aborts);
	t->skips_versions &= j->txn->skips_versions;
	t->wants_hold |= j->txn->wants_hold;
	if (j->txn->read_bytes_max != 0)
		t->read_bytes_max = min_u64(t->read_bytes_max, j->txn->read_bytes_max);
	if (j->txn->lock_wait_ns != 0)
		t->lock_wait_ns = min_u64(t->lock_wait_ns, j->txn->lock_wait_ns);
	carrier->members[carrier->member_count++].job = j;
}

/* Returns false without memory. */
static bool start_carrier(struct txn_job *first)
{
	struct txn_carrier *carrier = calloc(1, sizeof(*carrier));

	if (!carrier)
		return false;
	carrier->txn = (struct txn) { .keys = carrier->keys,
				      .timeout_ns = UINT64_MAX,
				      .lock_wait_ns = UINT64_MAX,
				      .read_bytes_max = UINT64_MAX,
				      .decide = decide,
				      .skips_versions = true };
	carrier->is_mixed = first->list.is_mixed;
	if (first->list.is_mixed)
		carrier->txn.lock_wait_ns = mixed_wait_ns(first->client);
	for (struct txn_job *j = first; j; j = j->list.next)
		for (uint32_t i = 0; i < j->count; i++)
			bucket_of(j, i)->is_carried = false;
	for (struct txn_job *j = first; j; j = j->list.next)
		add_member(carrier, j);
	if (txn_job_of(first->client, &carrier->txn, first->server, &carrier->job) != STATUS_OK) {
		free(carrier);
		return false;
	}
	find_buckets(carrier->job);
	for (const struct txn_job *j = first; j; j = j->list.next)
		carrier->job->routing.facts |= j->routing.facts;
	carrier->job->routing.route = first->routing.route;
	hold(carrier->job);
	txn_proceed(carrier->job);
	return true;
}

/* `first` owns the keys of all jobs in its list. */
static void start(struct txn_job *first)
{
	first->list.count = 0;
	if (first->list.next && start_carrier(first))
		return;
	for (struct txn_job *j = first->list.next; j; j = j->list.next) {
		release(j, first);
		enqueue(j, true);
	}
	hold(first);
	txn_proceed(first);
}

static bool may_join(const struct txn_job *first, const struct txn_job *j)
{
	if (first->list.count == 0 || first->list.count == MEMBERS_MAX || first->claim.is_single ||
	    j->claim.is_single || (j->claim.is_apart && first->list.is_mixed) ||
	    first->list.keys + j->count > CARRIER_KEYS_MAX ||
	    first->list.bytes + j->txn->record_bytes > CARRIER_BYTES_MAX)
		return false;
	/* The carrier ends with the earliest deadline, which must not cost the others too much. */
	return left_ns(j) / 2 <= left_ns(first) && left_ns(first) / 2 <= left_ns(j);
}

/* Returns whether the job could probably not follow the list's other jobs on this key. */
static bool is_postponed(const struct txn_job *first, const struct txn_job *j, uint32_t index)
{
	const struct txn_item *item = &j->items[index];

	if (first->routing.route == TXN_ROUTE_LOCKS && j->client->by_shard)
		return false;
	return bucket_of(j, index)->is_written && !is_common(item) &&
	       (first->list.needs_versions || !j->txn->skips_versions);
}

/*
 * Returns the job of this pass whose list `j` joins, `j` to start a list, or NULL if it must wait.
 * `open` is the latest list that takes unrelated jobs, or NULL.
 */
static struct txn_job *list_for(struct txn_job *j, struct txn_job *open)
{
	struct txn_job *first = j;

	for (uint32_t i = 0; i < j->count; i++) {
		struct txn_job *owner = owner_of(j, i);

		if (bucket_of(j, i)->skipped == j->client->claims->pass ||
		    (owner && ((first != j && owner != first) || is_postponed(owner, j, i))))
			return NULL;
		first = owner ? owner : first;
	}
	if (first != j)
		return may_join(first, j) ? first : NULL;
	if (awaits_others(j))
		return NULL;
	if (!open || open->claim.is_apart || !may_mix(j) || !may_join(open, j))
		return j;
	open->list.is_mixed = true;
	return open;
}

static void join(struct txn_job *first, struct txn_job *j)
{
	struct txn_job **end = &first->list.next;

	dequeue(j);
	claim(j, first);
	j->list.next = NULL;
	if (first == j) {
		first->list.keys = first->list.bytes = 0;
		first->list.is_mixed = first->list.needs_versions = false;
	}
	while (*end)
		end = &(*end)->list.next;
	if (first != j)
		*end = j;
	first->list.count++;
	first->list.keys += j->count;
	first->list.bytes += j->txn->record_bytes;
	first->claim.is_apart |= j->claim.is_apart;
	first->list.needs_versions |= !j->txn->skips_versions;
}

/* Returns true if the job has left the queue. One from before a fork() ends in its first phase. */
static bool stops_waiting(struct txn_job *j)
{
	const struct txn_client *c = j->client;
	bool is_orphan = j->identity != c->identity;

	if (!is_orphan && c->now_ns < j->claim.end_ns)
		return false;
	if (!is_orphan && !txn_is_late(j) && !should_compete(j)) {
		set_claim_end(j);
		return false;
	}
	dequeue(j);
	if (txn_is_late(j))
		txn_abort(j, STATUS_BUSY);
	else
		txn_proceed(j);
	return true;
}

/* Later jobs must not pass it, except on its common keys. */
static void keep_waiting(const struct txn_job *j)
{
	struct txn_claims *claims = j->client->claims;

	for (uint32_t i = 0; i < j->count; i++)
		if (!is_common(&j->items[i]))
			bucket_of(j, i)->skipped = claims->pass;
	claims->due_ns = min_u64(claims->due_ns, due_ns_of(j));
}

void txn_combine_poll(struct txn_client *c)
{
	TAILQ_HEAD(, txn_job) ready = TAILQ_HEAD_INITIALIZER(ready);
	struct txn_claims *claims = c->claims;
	struct txn_job *next, *first, *open = NULL;

	if (!claims || c->now_ns < claims->due_ns)
		return;
	claims->due_ns = UINT64_MAX;
	claims->pass = claims->pass % UINT32_MAX + 1;
	for (struct txn_job *j = TAILQ_FIRST(&claims->waiting); j; j = next) {
		next = TAILQ_NEXT(j, runnable);
		if (stops_waiting(j))
			continue;
		first = list_for(j, open);
		if (!first) {
			keep_waiting(j);
			continue;
		}
		join(first, j);
		if (first == j)
			TAILQ_INSERT_TAIL(&ready, j, runnable);
		if (first == j && may_mix(j))
			open = j;
	}
	while ((first = TAILQ_FIRST(&ready)) != NULL) {
		TAILQ_REMOVE(&ready, first, runnable);
		start(first);
	}
}

bool txn_combine_is_due(const struct txn_client *c)
{
	return c->claims && c->claims->due_ns <= c->now_ns;
}
