/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/executor.h"

/* A transaction may read this much at first. If that is too little, it retries with more. */
#define READ_BYTES     (128u << 10)
#define READ_KEY_BYTES (8u << 10)
#define READ_GROWTH    8u
#define READ_BYTES_MAX (66u << 20) /* BITOP's input and its destination */

#define LOAD_MAX     ((size_t)BACKEND_TXNS_MAX / 2 * READ_BYTES)
#define WRITE_WEIGHT 8u /* load per byte written; more large writes would only time out */
#define OLD_NS	     (1000 * ALARM_MS)
#define PAUSE_NS     (20 * ALARM_MS)

#define LOAD_PER_TIMEOUT   (4u << 20) /* a transaction gets one more timeout for this much load */
#define CONTENDED_TIMEOUTS 4u	      /* and this many more if it has to wait for a lock */
#define SMALL_KEYS_MAX	   32u
#define SMALL_BYTES_MAX	   16384u

/* Fractions of the timeout. */
#define SHORT_WAIT_DIVISOR   8u	 /* for holds, and for the locks of divisible tasks */
#define BLOCKED_WAIT_DIVISOR 64u /* for the locks of a task whose shared transaction got none */

struct gate {
	struct table_entry entry;
	struct list waiting; /* of task_key */
	struct batch *batch; /* the transaction that uses the key, or NULL */
	struct gate *next;   /* in the batch */
	struct task_use use; /* by the batch */
	struct queue_hold hold;
	struct item item; /* during decide() */
	uint8_t name[];
};

/* The tasks that share a transaction. */
struct batch {
	struct executor *executor;
	struct executor_lane *lane;
	struct list tasks;
	struct list *unrun; /* the first task that decide() left out; NULL before decide() */
	struct gate *gates; /* in the order of txn.keys */
	size_t value_bytes, load;
	uint32_t task_count, divisible_count, read_scale;
	bool reads_values;
	bool writes_too_much;
	bool is_contended; /* divisible tasks should continue without a transaction */
	uint32_t unheld;   /* queues that have yet to pause */
	uint64_t since_ns; /* of the newest task */
	uint64_t began_ns, timeout_ns;
	uint64_t turn; /* from contention_enter() */
	struct txn txn;
	struct backend_waiter waiter;
	struct alarm pause, hold_limit;
};

void executor_init(struct executor *e, struct queues *queues)
{
	*e = (struct executor) { .queues = queues, .gates.seed = queues->by_name.seed };
	list_init(&e->small.candidates);
	list_init(&e->large.candidates);
	list_init(&e->deferred);
	contention_init(&e->contention, queues);
}

void executor_free(struct executor *e)
{
	must(e->small.load == 0 && e->large.load == 0 && e->items.bytes == 0);
	table_free(&e->gates);
	buffer_free(&e->values);
}

/* ---- gates ---- */

static struct gate *gate_of(struct executor *e, const struct table_entry *key)
{
	struct table_entry *found = table_find_entry(&e->gates, key);

	if (found)
		return CONTAINER(found, struct gate, entry);
	struct gate *g = pool_take(&e->queues->pool, sizeof(*g) + key->name.bytes);

	g->entry = (struct table_entry) { NULL, { g->name, key->name.bytes }, key->hash };
	g->batch = NULL;
	memcpy(g->name, key->name.data, key->name.bytes);
	list_init(&g->waiting);
	table_add(&e->gates, &g->entry);
	return g;
}

static struct task *first_at(const struct gate *g)
{
	return list_is_empty(&g->waiting)
		       ? NULL
		       : CONTAINER(g->waiting.next, struct task_key, waiting)->task;
}

static struct executor_lane *lane_of(const struct task *t)
{
	bool is_small = task_key_count(t) <= SMALL_KEYS_MAX && t->value_bytes <= SMALL_BYTES_MAX &&
			t->read_scale == 1;

	return is_small ? &t->executor->small : &t->executor->large;
}

static void nominate(struct task *t)
{
	if (t->behind == 0 && list_is_empty(&t->link))
		list_add(&lane_of(t)->candidates, &t->link);
}

void executor_add(struct executor *e, struct task *t)
{
	t->since_ns = e->queues->alarms->now_ns;
	t->read_scale = 1;
	t->is_alone = false;
	t->blocked_ns = 0;
	for (struct task_key *k = t->keys; k; k = k->next) {
		k->gate = gate_of(e, &k->entry);
		t->behind += first_at(k->gate) != NULL;
		list_add(&k->gate->waiting, &k->waiting);
	}
	nominate(t);
}

/* Return the batch's tasks, starting with `from`, to the front of their gates. */
static void put_back(struct batch *b, struct list *from)
{
	for (const struct list *last_kept = from->prev; b->tasks.prev != last_kept;) {
		struct task *t = CONTAINER(b->tasks.prev, struct task, link);

		list_remove(&t->link);
		for (struct task_key *k = t->keys; k && k->gate; k = k->next) {
			struct task *first = first_at(k->gate);

			if (first)
				first->behind++;
			list_add(k->gate->waiting.next, &k->waiting);
		}
	}
}

static void open_gates(struct batch *b)
{
	struct executor *e = b->executor;

	for (struct gate *g = b->gates, *next; g; g = next) {
		struct task *first = first_at(g);

		next = g->next;
		g->batch = NULL;
		queue_release(&g->hold);
		if (first) {
			nominate(first);
		} else {
			table_remove(&e->gates, &g->entry);
			pool_give(&e->queues->pool, g, sizeof(*g) + g->entry.name.bytes);
		}
	}
}

/* ---- running the tasks ---- */

static void load_item(struct executor *e, struct item *item, const struct txn_key *k)
{
	task_init_item(e, item);
	if (!(k->access & (TXN_STAT | TXN_READ)))
		return;
	item->known = k->access & TXN_READ ? ITEM_VALUE : ITEM_EXPIRY;
	item->exists = item->existed = k->exists;
	if (!k->exists)
		return;
	item->version = (struct cairn_version) { k->version.version, writer_node(k->version.writer),
						 writer_incarnation(k->version.writer) };
	item->left_ms = (int64_t)k->ttl_ms;
	if (item->known == ITEM_VALUE && k->value_bytes > 0)
		layout_decode(item, (struct text) { k->value, k->value_bytes });
}

/* With a TTL, the value of such a key may have to be padded (layout_encode). */
static bool may_need_padding(struct text name)
{
	return name.bytes + CAIRN_VALUE_BYTES_MAX > CAIRN_EDIT_BYTES_MAX;
}

/* Set the key's write, and append its value to e->values. Returns false if that is full. */
static bool store_item(struct executor *e, const struct item *item, struct txn_key *k)
{
	struct text name = { k->key, k->key_bytes };
	bool rewrites = may_need_padding(name);
	struct buffer buf = { 0 };

	must(item->relied <= item->known);
	if (!item_differs(item))
		return true;
	k->write.change = !item->exists			? TXN_DELETE
			  : item->new_value || rewrites ? TXN_PUT
							: TXN_TOUCH;
	k->write.timing = (uint8_t)item->deadline.expiry;
	k->write.ms = min_u64((uint64_t)item->deadline.ms, CAIRN_TIME_MAX / ALARM_MS);
	if (k->write.change != TXN_PUT)
		return true;
	if (k->write.timing == EDIT_KEEP && item->left_ms == 0)
		k->write.timing = EDIT_CLEAR;
	struct text value = layout_encode(item, name, k->write.timing != EDIT_CLEAR, &buf);
	bool fits = e->values.bytes + value.bytes <= TASK_BYTES_MAX;

	if (fits) {
		/* Reserving the maximum keeps the earlier values in place. */
		k->write.value = buffer_reserve(&e->values, TASK_BYTES_MAX - e->values.bytes);
		k->write.value_bytes = (uint32_t)value.bytes;
		buffer_add(&e->values, value);
	}
	buffer_free(&buf);
	return fits;
}

/* Only the cluster can decide whether an expiry time that an earlier task has set has passed. */
static bool may_follow(const struct task *t)
{
	for (const struct task_key *k = t->keys; k && k->gate; k = k->next)
		if (item_seems_expired(&k->gate->item, t->executor->queues->alarms->unix_us / 1000))
			return false;
	return true;
}

/* Run as many tasks as a batch's limits allow. Returns false if one has built too much data. */
static bool run_tasks(struct batch *b)
{
	size_t bytes = 0, work = 0;

	for (b->unrun = b->tasks.next; b->unrun != &b->tasks; b->unrun = b->unrun->next) {
		struct task *t = CONTAINER(b->unrun, struct task, link);

		if (bytes >= QUEUE_BATCH_BYTES_MAX || work >= QUEUE_BATCH_WORK_MAX ||
		    !may_follow(t))
			break;
		for (struct task_key *k = t->keys; k && k->gate; k = k->next)
			k->item = &k->gate->item;
		bytes += task_run(t);
		work += t->work;
		if (!task_has_memory(t))
			return false;
	}
	return true;
}

static enum status decide(struct txn *txn)
{
	struct batch *b = CONTAINER(txn, struct batch, txn);
	struct executor *e = b->executor;
	struct txn_key *k = txn->keys;

	for (struct gate *g = b->gates; g; g = g->next)
		load_item(e, &g->item, k++);
	bool fits = run_tasks(b);

	e->values.bytes = 0;
	k = txn->keys;
	for (struct gate *g = b->gates; g; g = g->next)
		fits = fits && store_item(e, &g->item, k++);
	for (struct gate *g = b->gates; g; g = g->next)
		item_free(&g->item);
	b->writes_too_much = !fits;
	return fits ? STATUS_OK : STATUS_TOO_LARGE;
}

/* ---- transactions ---- */

static bool is_read_only(const struct batch *b)
{
	return b->txn.record_bytes == 0;
}

static void note_conflicts(const struct batch *b)
{
	uint64_t total_ns = 0;

	LIST_FOREACH (link, &b->tasks)
		total_ns += b->executor->queues->alarms->now_ns -
			    CONTAINER(link, struct task, link)->since_ns;
	contention_note(&b->executor->contention, b->task_count, b->txn.conflicts,
			total_ns / b->task_count);
}

/* Passing the turn on takes about as long as the unlocks. */
static void leave_turn(struct txn *txn)
{
	struct batch *b = CONTAINER(txn, struct batch, txn);

	contention_leave(&b->executor->contention, b->turn);
	b->turn = 0;
}

static void finish(struct batch *b, enum outcome outcome)
{
	struct queues *all = b->executor->queues;
	struct list *link;

	leave_turn(&b->txn);
	open_gates(b);
	alarm_stop(&b->hold_limit);
	b->lane->load -= b->load;
	while ((link = list_take(&b->tasks))) {
		struct task *t = CONTAINER(link, struct task, link);

		all->count.changes += t->wrote && outcome == OUTCOME_OK;
		if (b->is_contended && t->is_divisible)
			t->done(t, OUTCOME_CONTENDED);
		else
			t->done(t,
				outcome == OUTCOME_UNKNOWN && !t->wrote ? OUTCOME_BUSY : outcome);
	}
	pool_give(&all->pool, b->txn.keys, b->txn.key_count * sizeof(*b->txn.keys));
	pool_give(&all->pool, b, sizeof(*b));
}

/*
 * Retry with a higher read limit or, since one task may be the cause, with separate tasks. The read
 * limit may be the cause even if decide() has run, because values can grow between attempts.
 */
static void retry_refused(struct batch *b, enum outcome outcome)
{
	bool reads_more = outcome == OUTCOME_TOO_LARGE && b->reads_values && !b->writes_too_much &&
			  b->txn.read_bytes_max < READ_BYTES_MAX;

	if (!reads_more && b->task_count == 1)
		return;
	LIST_FOREACH (link, &b->tasks) {
		struct task *t = CONTAINER(link, struct task, link);

		t->read_scale = reads_more ? b->read_scale * READ_GROWTH : 1;
		t->is_alone |= !reads_more;
		t->since_ns = b->executor->queues->alarms->now_ns;
		if (outcome == OUTCOME_BUSY)
			t->blocked_ns = t->since_ns;
	}
	put_back(b, b->tasks.next);
}

static void answered(struct backend_waiter *w, const struct cairn_result *result)
{
	struct batch *b = CONTAINER(w, struct batch, waiter);
	struct queues *all = b->executor->queues;
	uint64_t now_ns = all->alarms->now_ns;
	enum outcome outcome = result->status == CAIRN_OK ? OUTCOME_OK : outcome_of(result->status);

	/* Divisible tasks give up early. Others fail only at a lasting lock, where no turn helps.
	 */
	if (!is_read_only(b) && (outcome == OUTCOME_OK ||
				 (outcome == OUTCOME_BUSY && b->divisible_count == b->task_count)))
		note_conflicts(b);
	if (outcome == OUTCOME_OK) {
		all->served_ns = now_ns;
		put_back(b, b->unrun);
	} else if (outcome == OUTCOME_OLD_RELEASE) {
		b->executor->old_until_ns = now_ns + OLD_NS;
	} else if (outcome == OUTCOME_BUSY && b->txn.lock_wait_ns != 0) {
		b->is_contended = true;
	} else if (outcome_is_retryable(outcome) && now_ns - b->began_ns < b->timeout_ns / 4 * 3) {
		alarm_set(all->alarms, &b->pause, PAUSE_NS);
		return;
	} else if (outcome == OUTCOME_BUSY || !outcome_is_timeout(outcome)) {
		retry_refused(b, outcome);
	} else {
		all->count.unknown += outcome == OUTCOME_UNKNOWN;
		all->failed_ns = now_ns;
		/* The cluster may only be too slow for a transaction's several rounds. */
		b->is_contended =
			outcome == OUTCOME_DOWN && now_ns - all->served_ns < all->timeout_ns / 2;
	}
	finish(b, outcome);
}

static void submit(struct alarm *pause)
{
	struct batch *b = CONTAINER(pause, struct batch, pause);
	struct queues *all = b->executor->queues;

	b->txn.timeout_ns =
		b->timeout_ns - min_u64(all->alarms->now_ns - b->began_ns, b->timeout_ns / 8 * 7);
	b->unrun = NULL;
	b->executor->count.snapshots += is_read_only(b);
	b->executor->count.transactions += !is_read_only(b);
	backend_txn(all->backend, &b->txn, is_read_only(b) && b->read_scale == 1, &b->waiter);
}

/* As in a queue, waiting counts towards the timeout only if other operations have timed out. */
static void begin(struct batch *b)
{
	struct queues *all = b->executor->queues;
	uint64_t blocked_ns = CONTAINER(b->tasks.next, struct task, link)->blocked_ns;

	b->began_ns = all->alarms->now_ns;
	if (blocked_ns != 0)
		b->txn.lock_wait_ns = all->timeout_ns / BLOCKED_WAIT_DIVISOR;
	else if (b->divisible_count == b->task_count)
		b->txn.lock_wait_ns = all->timeout_ns / SHORT_WAIT_DIVISOR;
	else
		b->txn.extension_ns = all->timeout_ns * CONTENDED_TIMEOUTS;
	b->is_contended = blocked_ns != 0 && b->began_ns - blocked_ns > all->timeout_ns;
	if (b->is_contended || (all->failed_ns > b->since_ns + all->timeout_ns / 2 &&
				b->began_ns - all->served_ns > all->timeout_ns / 2))
		finish(b, OUTCOME_BUSY);
	else if (b->began_ns < b->executor->old_until_ns)
		finish(b, OUTCOME_OLD_RELEASE);
	else
		submit(&b->pause);
}

static void held(struct queue_hold *hold)
{
	struct batch *b = CONTAINER(hold, struct gate, hold)->batch;

	if (--b->unheld == 0)
		begin(b);
}

/* One stalled key must not stall the single-key commands on the batch's other keys. */
static void end_holds(struct alarm *hold_limit)
{
	struct batch *b = CONTAINER(hold_limit, struct batch, hold_limit);

	for (struct gate *g = b->gates; g; g = g->next)
		queue_release(&g->hold);
	if (b->unheld > 0)
		begin(b);
}

static uint8_t access_of(const struct gate *g)
{
	uint8_t writes = g->use.writes ? TXN_WRITE : 0;

	if (g->use.needs == ITEM_NOTHING)
		return writes;
	if (g->use.needs == ITEM_VALUE || (writes && may_need_padding(g->entry.name)))
		return writes | TXN_READ;
	return writes | TXN_STAT;
}

static void start(struct batch *b)
{
	struct queues *all = b->executor->queues;
	struct txn *txn = &b->txn;
	struct txn_key *k = pool_take(&all->pool, txn->key_count * sizeof(*k));
	uint64_t read_bytes = READ_BYTES + (uint64_t)READ_KEY_BYTES * txn->key_count;
	uint32_t writes = 0, key_bytes = 0;

	txn->keys = k;
	b->turn = contention_enter(&b->executor->contention);
	b->unheld = txn->key_count + 1;
	for (struct gate *g = b->gates; g; g = g->next, k++) {
		*k = (struct txn_key) { .key = g->name,
					.key_bytes = (uint16_t)g->entry.name.bytes,
					.access = access_of(g) };
		writes += g->use.writes;
		key_bytes += g->use.writes ? k->key_bytes : 0;
		b->reads_values |= (k->access & TXN_READ) != 0;
		g->hold.held = held;
		queue_hold(all, g->entry.name, &g->hold);
	}
	if (writes > 0)
		txn->record_bytes = txn_record_bytes(writes, key_bytes, (uint32_t)b->value_bytes);
	txn->read_bytes_max = min_u64(read_bytes * b->read_scale, READ_BYTES_MAX);
	b->load = txn->read_bytes_max + WRITE_WEIGHT * b->value_bytes;
	b->lane->load += b->load;
	b->timeout_ns = all->timeout_ns * (1 + b->load / LOAD_PER_TIMEOUT);
	alarm_set(all->alarms, &b->hold_limit, all->timeout_ns / SHORT_WAIT_DIVISOR);
	if (--b->unheld == 0)
		begin(b);
}

/* ---- forming batches ---- */

static struct batch *batch_new(struct executor *e)
{
	struct batch *b = pool_take(&e->queues->pool, sizeof(*b));

	*b = (struct batch) { .executor = e,
			      .txn.decide = decide,
			      .txn.unlocking = leave_turn,
			      .waiter.done = answered };
	alarm_init(&b->hold_limit, end_holds);
	list_init(&b->tasks);
	alarm_init(&b->pause, submit);
	return b;
}

static void join_key(struct batch *b, struct task_key *k)
{
	struct gate *g = k->gate;

	if (!g->batch) {
		g->batch = b;
		g->use = (struct task_use) { 0 };
		g->next = b->gates;
		b->gates = g;
		b->txn.key_count++;
	}
	b->value_bytes -= g->use.value_bytes;
	task_extend_use(&g->use, k->use);
	b->value_bytes += g->use.value_bytes;
	list_remove(&k->waiting);
	struct task *next = first_at(g);

	if (next) {
		next->behind--;
		nominate(next);
	}
}

static struct batch *join(struct batch *b, struct task *t)
{
	list_add(&b->tasks, &t->link);
	b->task_count++;
	b->divisible_count += t->is_divisible;
	b->read_scale = max_u32(b->read_scale, t->read_scale);
	if (b->lane != &b->executor->large)
		b->lane = lane_of(t);
	b->since_ns = max_u64(b->since_ns, t->since_ns);
	for (struct task_key *k = t->keys; k && k->gate; k = k->next)
		join_key(b, k);
	return b;
}

/*
 * Start the task alone if no other task wants its keys, and otherwise add it to the shared batch,
 * which may be NULL. A blocked task is nominated again when a gate opens. Returns the shared batch.
 */
static struct batch *place(struct batch *shared, struct task *t)
{
	bool follows = false, is_followed = false, writes = false;
	uint32_t new_keys = 0;

	for (const struct task_key *k = t->keys; k && k->gate; k = k->next) {
		if (first_at(k->gate) != t || (k->gate->batch && k->gate->batch != shared))
			return shared;
		follows |= k->gate->batch != NULL;
		is_followed |= k->waiting.next != &k->gate->waiting;
		new_keys += !k->gate->batch;
		writes |= k->use.writes;
	}
	if (writes && !contention_admits(&t->executor->contention)) {
		list_add(&t->executor->deferred, &t->link);
		return shared;
	}
	if (!shared && is_followed && !t->is_alone)
		return join(batch_new(t->executor), t);
	if (shared && (follows || is_followed) && !t->is_alone &&
	    shared->txn.key_count + new_keys <= TASK_KEYS_MAX &&
	    shared->value_bytes + t->value_bytes <= TASK_BYTES_MAX &&
	    shared->task_count < QUEUE_BATCH_JOBS_MAX)
		return join(shared, t);
	if (!follows)
		start(join(batch_new(t->executor), t));
	return shared;
}

static bool is_due(const struct executor_lane *lane)
{
	return !list_is_empty(&lane->candidates) && lane->load < LOAD_MAX;
}

static bool may_resume(const struct executor *e)
{
	return !list_is_empty(&e->deferred) && contention_may_admit(&e->contention);
}

bool executor_is_due(const struct executor *e)
{
	return is_due(&e->small) || is_due(&e->large) || may_resume(e) ||
	       contention_is_due(&e->contention);
}

void executor_run(struct executor *e)
{
	struct batch *shared = NULL;

	if (!executor_is_due(e))
		return;
	while (may_resume(e))
		nominate(CONTAINER(list_take(&e->deferred), struct task, link));
	contention_begin(&e->contention);
	while (is_due(&e->small) || is_due(&e->large)) {
		struct executor_lane *lane = is_due(&e->small) ? &e->small : &e->large;

		shared = place(shared, CONTAINER(list_take(&lane->candidates), struct task, link));
	}
	if (shared)
		start(shared);
	contention_end(&e->contention);
}
