/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/bus.h"

#include <stdio.h>

#include "replication/core/time_units.h"

#define COUNTER	    LAYOUT_OWN "messages"
#define BATCH_BYTES (256u << 10)
#define KEPT_MS	    5000
#define CLAIM_MS    1000 /* by which a claimed key may be older than its number */
/* An empty batch must still be there when a publisher resumes from a pause. */
#define EMPTY_KEPT_MS (30 * 24 * 3600 * MSEC_PER_SEC)
/* No key expires sooner, despite clock drift. */
#define SAFE_NS ((KEPT_MS - 100) * NSEC_PER_MSEC)

#define SHARE	     16u
#define BURST_NS     (KEPT_MS / 4 * NSEC_PER_MSEC)
#define BEHIND_MAX   1000000 /* more sequence numbers than a cluster can use in KEPT_MS */
#define CONTENDED_NS (100 * NSEC_PER_MSEC)
#define GATHER_NS    NSEC_PER_MSEC
#define GAP_NS	     (250 * NSEC_PER_MSEC)
#define VERIFY_NS    NSEC_PER_SEC /* interval for checking that the watch does not lag */
#define REOPEN_NS    NSEC_PER_SEC
/* Without a working watch: */
#define ACTIVE_NS NSEC_PER_SEC /* poll frequently for this long after a message */
#define OFTEN_NS  NSEC_PER_MSEC
#define SELDOM_NS (10 * NSEC_PER_MSEC)

static uint64_t now_ns(const struct bus *b)
{
	return b->queues->alarms->now_ns;
}

static int64_t number_in(struct text counter)
{
	int64_t number = 0;

	return text_integer(counter, &number) && number < INT64_MAX ? number : 0;
}

static void add_at(struct bus *b, int64_t number, struct job *j)
{
	char name[sizeof(COUNTER) + TEXT_INTEGER_BYTES + 1];

	snprintf(name, sizeof(name), COUNTER "/%lld", (long long)number);
	queue_add_named(b->queues, text_of(name), j);
}

void bus_complete(struct list *waiters, enum outcome outcome)
{
	struct list completed, *link;

	list_init(&completed);
	list_join(&completed, waiters);
	while ((link = list_take(&completed))) {
		struct bus_waiter *w = CONTAINER(link, struct bus_waiter, link);

		w->done(w, outcome);
	}
}

/* ---- sending ---- */

static void allocate(struct bus *b);

/*
 * Busy clients publish again as soon as they have their replies. If the next batch left without
 * them, each message would wait for two batches.
 */
static void gather(struct bus *b)
{
	b->send.expected = b->send.taken_count > 1 ? b->send.taken_count : 0;
	b->send.gather_ns = now_ns(b) + min_u64((now_ns(b) - b->send.began_ns) / 2, GATHER_NS);
	b->send.taken_count = 0;
}

static void sent(struct bus *b, enum outcome outcome)
{
	gather(b);
	buffer_free(&b->send.batch);
	if (outcome_is_retryable(outcome) || outcome == OUTCOME_UNKNOWN)
		bus_complete(&b->send.waiting, OUTCOME_BUSY);
	bus_complete(&b->send.taken, outcome);
}

static size_t fill_run(struct job *j, struct item *item)
{
	struct bus *b = CONTAINER(j, struct bus, send.job);

	/* Give up an old number, because the outcome of writing it would probably be UNKNOWN. */
	b->send.was_free =
		now_ns(b) - b->send.numbered_ns < SAFE_NS / 2 && !item_exists(item, false);
	if (b->send.was_free)
		item_set(item, ITEM_STRING, buffer_text(&b->send.batch),
			 item_in(KEPT_MS + (b->send.is_claimed ? CLAIM_MS : 0)));
	return 0;
}

static size_t check_run(struct job *j, struct item *item)
{
	struct bus *b = CONTAINER(j, struct bus, send.claim);

	b->send.is_retained =
		item_has_version(item, b->send.job.version) &&
		item_left_ms(item, b->queues->alarms->unix_us / USEC_PER_MSEC) >= KEPT_MS;
	return 0;
}

static void check_done(struct job *j, enum outcome outcome)
{
	struct bus *b = CONTAINER(j, struct bus, send.claim);

	sent(b, outcome == OUTCOME_OK && b->send.is_retained ? OUTCOME_OK : OUTCOME_UNKNOWN);
}

/* Readers find the batch once any sender raises the counter, so it may be delivered in any case. */
static void stored(struct bus *b)
{
	if (b->send.claim_outcome != OUTCOME_OK || now_ns(b) - b->send.numbered_ns >= SAFE_NS) {
		sent(b, OUTCOME_UNKNOWN);
	} else if (b->send.is_claimed) {
		b->send.claim = (struct job) { .run = check_run, .done = check_done };
		add_at(b, b->send.number, &b->send.claim);
	} else {
		sent(b, OUTCOME_OK);
	}
}

static void note_race(struct bus *b)
{
	b->send.contended_ns = now_ns(b) + CONTENDED_NS;
}

static void end_write(struct bus *b)
{
	if (--b->send.pending > 0)
		return;
	if (b->send.outcome != OUTCOME_OK) {
		sent(b, b->send.outcome);
	} else if (b->send.was_free) {
		stored(b);
	} else if (now_ns(b) - b->send.began_ns < b->queues->timeout_ns) {
		note_race(b);
		allocate(b);
	} else {
		sent(b, OUTCOME_BUSY);
	}
}

static void fill_done(struct job *j, enum outcome outcome)
{
	struct bus *b = CONTAINER(j, struct bus, send.job);

	b->send.outcome = outcome;
	end_write(b);
}

static void fill(struct bus *b)
{
	b->send.pending++;
	b->send.job = (struct job) { .run = fill_run, .done = fill_done };
	add_at(b, b->send.number, &b->send.job);
}

/* The first run that knows the counter chooses the number. */
static size_t claim_run(struct job *j, struct item *item)
{
	struct bus *b = CONTAINER(j, struct bus, send.claim);
	int64_t last = number_in(item_value(item));
	uint8_t buf[TEXT_INTEGER_BYTES];

	if (item->known != ITEM_VALUE)
		return 0;
	if (!b->send.is_claimed) {
		b->send.is_claimed = true;
		b->send.number = last + 1;
		fill(b);
	}
	if (last < b->send.number)
		item_copy(item, ITEM_STRING, text_of_integer(b->send.number, buf), ITEM_KEEP);
	else
		note_race(b);
	return 0;
}

static void claim_done(struct job *j, enum outcome outcome)
{
	struct bus *b = CONTAINER(j, struct bus, send.claim);

	b->send.claim_outcome = outcome;
	if (!b->send.is_claimed) /* the counter could not be read */
		b->send.outcome = outcome;
	end_write(b);
}

static size_t allocate_run(struct job *j, struct item *item)
{
	struct bus *b = CONTAINER(j, struct bus, send.job);
	uint8_t buf[TEXT_INTEGER_BYTES];

	b->send.number = number_in(item_value(item)) + 1;
	item_copy(item, ITEM_STRING, text_of_integer(b->send.number, buf), ITEM_KEEP);
	return 0;
}

static void allocate_done(struct job *j, enum outcome outcome)
{
	struct bus *b = CONTAINER(j, struct bus, send.job);

	if (outcome == OUTCOME_OK)
		fill(b);
	else
		sent(b, outcome == OUTCOME_UNKNOWN ? OUTCOME_DOWN : outcome);
}

/* The gateway nearest to the leader would win every race for a claim, but increments queue. */
static void allocate(struct bus *b)
{
	b->send.numbered_ns = now_ns(b);
	b->send.is_claimed = false;
	b->send.claim_outcome = OUTCOME_OK;
	if (now_ns(b) >= b->send.contended_ns) {
		b->send.pending++;
		b->send.claim = (struct job) { .run = claim_run, .done = claim_done };
		queue_add_named(b->queues, text_of(COUNTER), &b->send.claim);
		return;
	}
	b->send.job = (struct job) {
		.run = allocate_run, .done = allocate_done, .adds = true, .delta = 1
	};
	queue_add_named(b->queues, text_of(COUNTER), &b->send.job);
}

void bus_send(struct bus *b, struct bus_waiter *w)
{
	b->send.expected -= b->send.expected > 0;
	w->since_ns = now_ns(b);
	list_init(&w->link);
	list_add(&b->send.waiting, &w->link);
}

static struct bus_waiter *first_waiting(const struct bus *b)
{
	return list_is_empty(&b->send.waiting)
		       ? NULL
		       : CONTAINER(b->send.waiting.next, struct bus_waiter, link);
}

uint64_t bus_due_ns(const struct bus *b)
{
	if (!first_waiting(b) || !list_is_empty(&b->send.taken))
		return UINT64_MAX;
	uint64_t start_ns = max_u64(b->send.throttle_ns, b->send.expected ? b->send.gather_ns : 0);

	return min_u64(start_ns, first_waiting(b)->since_ns + b->queues->timeout_ns);
}

static void throttle(struct bus *b, size_t bytes)
{
	uint64_t share = backend_facts(b->queues->backend, 0).store_bytes_max / SHARE;

	b->send.throttle_ns =
		max_u64(b->send.throttle_ns, now_ns(b) - min_u64(now_ns(b), BURST_NS)) +
		bytes * KEPT_MS * NSEC_PER_MSEC / share;
}

static void send_batch(struct bus *b)
{
	struct buffer *batch = &b->send.batch, sharded = { 0 };
	struct bus_waiter *w;

	while (bus_due_ns(b) <= now_ns(b) && b->send.throttle_ns > now_ns(b)) {
		w = CONTAINER(list_take(&b->send.waiting), struct bus_waiter, link);
		w->done(w, OUTCOME_BUSY);
	}
	if (bus_due_ns(b) > now_ns(b))
		return;
	while ((w = first_waiting(b))) {
		size_t bytes = batch->bytes + sharded.bytes;
		uint8_t position[sizeof(uint32_t)];

		if (bytes > 0 && bytes + w->channel.bytes + w->message.bytes > BATCH_BYTES)
			break;
		store_u32(position, (uint32_t)batch->bytes);
		if (w->is_sharded)
			buffer_add_field(&sharded, (struct text) { position, sizeof(position) });
		buffer_add_field(w->is_sharded ? &sharded : batch, w->channel);
		buffer_add_field(w->is_sharded ? &sharded : batch, w->message);
		list_add(&b->send.taken, &w->link);
		b->send.taken_count++;
	}
	if (sharded.bytes > 0)
		buffer_add_field(batch, buffer_text(&sharded));
	buffer_free(&sharded);
	throttle(b, batch->bytes);
	b->send.began_ns = now_ns(b);
	allocate(b);
}

/* ---- receiving ---- */

static void count(struct bus *b);

/* Start the next round, or set its alarm. */
static void schedule(struct bus *b)
{
	bool succeeded = b->receive.outcome == OUTCOME_OK;
	uint64_t delay_ns = SELDOM_NS;

	if (b->watch.is_new && b->watch.counter > b->receive.last) {
		count(b);
		return;
	}
	if (succeeded && b->watch.counter == b->receive.last)
		delay_ns = VERIFY_NS - min_u64(VERIFY_NS, now_ns(b) - b->receive.asked_ns);
	else if (succeeded && now_ns(b) - b->receive.delivered_ns < ACTIVE_NS)
		delay_ns = OFTEN_NS;
	alarm_set(b->queues->alarms, &b->receive.alarm, delay_ns);
}

static void watch_changed(struct backend_watcher *w, struct text value)
{
	struct bus *b = CONTAINER(w, struct bus, watch.watcher);

	b->watch.counter = max_i64(number_in(value), 0);
	b->watch.is_new = true;
	if (!b->receive.busy)
		schedule(b);
}

static void watch_failed(struct backend_watcher *w)
{
	struct bus *b = CONTAINER(w, struct bus, watch.watcher);

	b->watch.is_open = false;
	b->watch.counter = -1;
	b->watch.retry_ns = now_ns(b) + REOPEN_NS;
	if (!b->receive.busy)
		schedule(b);
}

static void set_watching(struct bus *b, bool wanted)
{
	if (wanted && !b->watch.is_open && now_ns(b) >= b->watch.retry_ns) {
		b->watch.is_open =
			backend_watch(b->queues->backend, text_of(COUNTER), &b->watch.watcher);
	} else if (!wanted && b->watch.is_open) {
		backend_unwatch(b->queues->backend);
		b->watch.is_open = false;
		b->watch.counter = -1;
	}
}

static void round_over(struct bus *b, enum outcome outcome)
{
	b->receive.outcome = outcome;
	if (outcome == OUTCOME_OK) {
		b->receive.complete_ns = b->receive.asked_ns;
		b->receive.witness = b->receive.asked_witness;
	}
	bus_complete(&b->receive.taken, outcome);
	b->receive.busy = false;
	b->receive.follows &= b->listens;
	set_watching(b, b->listens);
	if (!list_is_empty(&b->receive.waiting))
		count(b);
	else if (b->listens)
		schedule(b);
}

static size_t fetch_run(struct job *j, struct item *item)
{
	struct bus_slot *p = CONTAINER(j, struct bus_slot, job);

	p->batch.bytes = 0;
	buffer_add(&p->batch, item_value(item));
	p->found = item_exists(item, true);
	if (!p->found && now_ns(p->bus) - p->bus->receive.counted_ns > GAP_NS)
		item_set(item, ITEM_STRING, text_of(""), item_in(EMPTY_KEPT_MS));
	return 0;
}

static void skip(struct bus *b)
{
	b->missed(b);
	b->receive.last = b->receive.counter;
}

/* Return the field that follows the last pair of fields, or an empty text. */
static struct text sharded_part(struct text batch)
{
	struct text first, second;

	while (buffer_take_field(&batch, &first))
		if (!buffer_take_field(&batch, &second))
			return first;
	return text_of("");
}

/* Take a sharded message's position, and return true if it is at or before `offset`. */
static bool take_position_until(struct text *sharded, size_t offset)
{
	struct text position;

	return buffer_take_field(sharded, &position) && position.bytes == sizeof(uint32_t) &&
	       load_u32(position.data) <= offset;
}

/* Deliver and remove the sharded messages that precede the ordinary one at `offset`. */
static void deliver_sharded(struct bus *b, struct text *sharded, size_t offset)
{
	struct text rest = *sharded, channel, message;

	while (take_position_until(&rest, offset) && buffer_take_field(&rest, &channel) &&
	       buffer_take_field(&rest, &message)) {
		b->deliver(b, channel, message, true);
		*sharded = rest;
	}
}

static void deliver_batch(struct bus *b, struct text batch)
{
	struct text rest = batch, sharded = sharded_part(batch), channel, message;

	deliver_sharded(b, &sharded, 0);
	while (buffer_take_field(&rest, &channel) && buffer_take_field(&rest, &message)) {
		b->deliver(b, channel, message, false);
		deliver_sharded(b, &sharded, batch.bytes - rest.bytes);
	}
}

/* Deliver the fetched batches in order. Returns false at a gap that may still be filled. */
static bool deliver(struct bus *b)
{
	/* After this long, an absent or empty batch may be one that has expired. */
	bool is_late = now_ns(b) - b->receive.complete_ns >= SAFE_NS;

	for (const struct bus_slot *p = b->receive.slot;
	     p < b->receive.slot + b->receive.slot_count; p++) {
		if (p->batch.bytes == 0 && is_late) {
			skip(b);
			return true;
		}
		if (!p->found && !p->job.wrote)
			return false;
		b->receive.doubts_gap =
			p->batch.bytes == 0 && backend_clock_may_stop(b->queues->backend);
		if (b->receive.doubts_gap)
			return false;
		deliver_batch(b, buffer_text(&p->batch));
		b->receive.delivered_ns = now_ns(b);
		b->receive.last++;
		if (p->batch.bytes != 0)
			b->receive.delivered = b->receive.last;
	}
	return true;
}

static void fetch(struct bus *b);

/*
 * A gateway whose clock may stop cannot know whether it is late. The witness is older than the
 * missing batch. If the witness has much of its TTL left, that batch cannot have expired.
 */
static size_t witness_run(struct job *j, struct item *item)
{
	struct bus *b = CONTAINER(j, struct bus, receive.job);
	int64_t left_ms = item_left_ms(item, b->queues->alarms->unix_us / USEC_PER_MSEC);

	b->receive.is_witness_young = item_value(item).bytes != 0 && left_ms >= KEPT_MS / 2;
	return 0;
}

static void witness_done(struct job *j, enum outcome outcome)
{
	struct bus *b = CONTAINER(j, struct bus, receive.job);

	if (outcome != OUTCOME_OK) {
		round_over(b, outcome);
		return;
	}
	if (b->receive.is_witness_young)
		b->receive.last++;
	else
		skip(b);
	fetch(b);
}

static void fetch_done(struct job *j, enum outcome outcome)
{
	struct bus *b = CONTAINER(j, struct bus_slot, job)->bus;

	if (outcome != OUTCOME_OK)
		b->receive.outcome = outcome == OUTCOME_UNKNOWN ? OUTCOME_DOWN : outcome;
	if (--b->receive.pending > 0)
		return;
	bool continues = b->receive.outcome == OUTCOME_OK && deliver(b);

	for (uint32_t i = 0; i < b->receive.slot_count; i++)
		buffer_free(&b->receive.slot[i].batch);
	/* In a full store a gap cannot be closed, and would block new subscribers indefinitely. */
	if (b->receive.outcome == OUTCOME_FULL) {
		skip(b);
		fetch(b);
	} else if (b->receive.outcome != OUTCOME_OK) {
		round_over(b, b->receive.outcome);
	} else if (continues) {
		fetch(b);
	} else if (b->receive.doubts_gap) {
		b->receive.job = (struct job) { .run = witness_run, .done = witness_done };
		add_at(b, b->receive.witness, &b->receive.job);
	} else {
		alarm_set(b->queues->alarms, &b->receive.alarm, OFTEN_NS);
	}
}

static void fetch(struct bus *b)
{
	alarm_stop(&b->receive.alarm);
	b->receive.awaits_lease = b->receive.doubts_gap = false;
	if (!b->listens)
		b->receive.last = b->receive.counter;
	if (b->receive.last == b->receive.counter) {
		round_over(b, OUTCOME_OK);
	} else if (b->receive.counted_ns < b->trusted_ns) {
		b->receive.slot_count =
			(uint32_t)min_i64(b->receive.counter - b->receive.last, BUS_WINDOW);
		b->receive.pending = b->receive.slot_count;
		b->receive.outcome = OUTCOME_OK;
		for (uint32_t i = 0; i < b->receive.slot_count; i++) {
			struct bus_slot *p = &b->receive.slot[i];

			*p = (struct bus_slot) { .job = { .run = fetch_run, .done = fetch_done },
						 .bus = b };
			add_at(b, b->receive.last + 1 + i, &p->job);
		}
	} else if (now_ns(b) - b->receive.counted_ns < b->queues->timeout_ns) {
		b->receive.awaits_lease = true;
		alarm_set(b->queues->alarms, &b->receive.alarm, OFTEN_NS);
	} else {
		round_over(b, OUTCOME_DOWN);
	}
}

static size_t count_run(struct job *j, struct item *item)
{
	CONTAINER(j, struct bus, receive.job)->receive.counter =
		max_i64(number_in(item_value(item)), 0);
	return 0;
}

static void count_done(struct job *j, enum outcome outcome)
{
	struct bus *b = CONTAINER(j, struct bus, receive.job);
	int64_t behind = b->receive.counter - b->receive.last;

	if (outcome != OUTCOME_OK) {
		round_over(b, outcome);
		return;
	}
	/* The counter goes backwards if the cluster was restored from a backup. */
	if (!b->receive.follows)
		b->receive.last = b->receive.counter;
	else if (behind < 0 || behind > BEHIND_MAX)
		skip(b);
	b->receive.follows = true;
	b->receive.counted_ns = now_ns(b);
	fetch(b);
}

static void count(struct bus *b)
{
	alarm_stop(&b->receive.alarm);
	list_join(&b->receive.taken, &b->receive.waiting);
	b->receive.busy = true;
	b->watch.is_new = false;
	b->receive.asked_ns = now_ns(b);
	b->receive.asked_witness = b->receive.delivered;
	b->receive.job = (struct job) { .run = count_run, .done = count_done };
	queue_add_named(b->queues, text_of(COUNTER), &b->receive.job);
}

static void alarm_due(struct alarm *t)
{
	struct bus *b = CONTAINER(t, struct bus, receive.alarm);

	(b->receive.busy ? fetch : count)(b);
}

void bus_catch_up(struct bus *b, struct bus_waiter *w)
{
	list_init(&w->link);
	list_add(&b->receive.waiting, &w->link);
	if (!b->receive.busy)
		count(b);
}

void bus_run(struct bus *b)
{
	if (b->receive.awaits_lease && b->receive.counted_ns < b->trusted_ns)
		fetch(b);
	send_batch(b);
}

void bus_init(struct bus *b)
{
	list_init(&b->send.waiting);
	list_init(&b->send.taken);
	list_init(&b->receive.waiting);
	list_init(&b->receive.taken);
	alarm_init(&b->receive.alarm, alarm_due);
	b->watch.watcher = (struct backend_watcher) { watch_changed, watch_failed };
	b->watch.counter = -1;
}

void bus_free(struct bus *b)
{
	set_watching(b, false);
	alarm_stop(&b->receive.alarm);
}
