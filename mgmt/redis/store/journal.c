/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/journal.h"

#define BYTES_MAX    (64u << 10) /* of the stored entries, and of the unshared ones */
#define GROUP_US     (60ull * USEC_PER_SEC)
#define NUMBER_BYTES 32u

struct head {
	uint64_t next_id, reset_us, merged[NODES_MAX];
};

/* ---- encoding ---- */

bool journal_take(struct text *entries, struct journal_entry *ret_entry)
{
	if (entries->bytes < NUMBER_BYTES)
		return false;
	const uint8_t *at = entries->data;
	struct text rest = text_from(*entries, NUMBER_BYTES);
	struct journal_entry e = { .id = load_u64(at),
				   .stamp = load_u64(at + 8),
				   .last_us = load_u64(at + 16),
				   .amount = load_u64(at + 24) };

	if (!buffer_take_field(&rest, &e.user) || !buffer_take_field(&rest, &e.subject) ||
	    !buffer_take_field(&rest, &e.client))
		return false;
	*ret_entry = e;
	*entries = rest;
	return true;
}

static void put(struct buffer *out, const struct journal_entry *e)
{
	const uint64_t numbers[] = { e->id, e->stamp, e->last_us, e->amount };

	buffer_add(out, (struct text) { (const uint8_t *)numbers, NUMBER_BYTES });
	buffer_add_field(out, e->user);
	buffer_add_field(out, e->subject);
	buffer_add_field(out, e->client);
}

/* Leaves the entries in *value. */
static struct head take_head(struct text *value)
{
	struct head head = { 0 };

	if (value->bytes >= sizeof(head))
		memcpy(&head, value->data, sizeof(head));
	*value = text_from(*value, min_u64(sizeof(head), value->bytes));
	return head;
}

static void remove_part(struct buffer *b, const uint8_t *start, const uint8_t *end)
{
	memmove(b->data + (start - b->data), end, b->bytes - (size_t)(end - b->data));
	b->bytes -= (size_t)(end - start);
}

/* ---- lists of entries, oldest first ---- */

/* Appends the entry. It absorbs a like one whose stamp exceeds `after`; if so, returns true. */
static bool append(const struct journal *j, struct buffer *list, struct journal_entry e,
		   uint64_t after)
{
	struct text rest = buffer_text(list);
	struct journal_entry old;
	bool is_like = false;

	for (const uint8_t *at = rest.data; j->groups && !is_like && journal_take(&rest, &old);
	     at = rest.data) {
		bool is_recent = old.stamp > after && e.stamp < old.last_us + GROUP_US;

		is_like = is_recent && text_equal(old.user, e.user) &&
			  text_equal(old.subject, e.subject);
		if (!is_like)
			continue;
		e.id = old.id;
		e.stamp = min_u64(e.stamp, old.stamp);
		e.last_us = max_u64(e.last_us, old.last_us);
		e.amount += old.amount;
		remove_part(list, at, rest.data);
	}
	put(list, &e);
	return is_like;
}

static void trim(const struct journal *j, struct buffer *list)
{
	struct text rest = buffer_text(list);
	struct journal_entry e;
	uint64_t count = 0;

	while (journal_take(&rest, &e))
		count++;
	for (rest = buffer_text(list); count > *j->count_max || rest.bytes > BYTES_MAX; count--)
		must(journal_take(&rest, &e));
	if (rest.bytes < list->bytes)
		remove_part(list, list->data, rest.data);
}

/* Appends the valid entries in the opposite order. */
static void reverse(struct text entries, struct buffer *out)
{
	struct text rest = entries;
	struct journal_entry e;

	while (journal_take(&rest, &e))
		continue;
	entries.bytes -= rest.bytes;
	uint8_t *to = buffer_reserve(out, entries.bytes);

	out->bytes += entries.bytes;
	for (rest = entries; journal_take(&rest, &e); entries = rest)
		memcpy(to + rest.bytes, entries.data, entries.bytes - rest.bytes);
}

/* ---- merging, under the lock ---- */

static uint64_t *own_stamp(const struct journal *j, struct head *head)
{
	return &head->merged[j->node];
}

/* Appends the value with the unshared entries to `out`. */
static void merge(const struct journal *j, struct text value, bool resets, struct buffer *out)
{
	struct head head = take_head(&value);
	uint64_t *merged = own_stamp(j, &head);
	const uint64_t after = max_u64(*merged, head.reset_us);
	struct buffer list = { 0 };
	struct journal_entry e;
	bool has_grown = false;

	reverse(value, &list);
	for (struct text rest = buffer_text(&j->memory->unshared); journal_take(&rest, &e);) {
		*merged = max_u64(*merged, e.stamp);
		if (e.stamp <= after)
			continue;
		e.id = head.next_id;
		head.next_id += !append(j, &list, e, 0);
		has_grown = true;
	}
	if (has_grown)
		trim(j, &list);
	if (resets)
		head.reset_us = (uint64_t)j->queues->alarms->unix_us;
	buffer_add(out, (struct text) { (const uint8_t *)&head, sizeof(head) });
	if (!resets)
		reverse(buffer_text(&list), out);
	buffer_free(&list);
}

void journal_run(struct journal *j, struct item *item, enum journal_purpose purpose)
{
	struct text old = item_value(item);
	struct buffer value = { 0 };

	if (old.bytes == 0 && purpose == JOURNAL_SHARE)
		return;
	pthread_mutex_lock(&j->memory->lock);
	j->memory->offered = j->memory->last_stamp;
	merge(j, old, purpose == JOURNAL_RESET, &value);
	pthread_mutex_unlock(&j->memory->lock);
	if (!text_equal(old, buffer_text(&value)))
		item_copy(item, ITEM_STRING, buffer_text(&value), ITEM_CLEAR);
	buffer_free(&value);
}

void journal_learn(struct journal *j, struct text value)
{
	struct journal_memory *m = j->memory;
	struct journal_entry e;
	struct buffer kept = { 0 };

	pthread_mutex_lock(&m->lock);
	m->known.bytes = 0;
	buffer_add(&m->known, value);
	struct head head = take_head(&value);
	uint64_t merged = *own_stamp(j, &head);

	m->last_stamp = max_u64(m->last_stamp, max_u64(merged, head.reset_us));
	for (struct text rest = buffer_text(&m->unshared); journal_take(&rest, &e);)
		if (e.stamp > merged)
			put(&kept, &e);
	buffer_free(&m->unshared);
	m->unshared = kept;
	pthread_mutex_unlock(&m->lock);
}

struct text journal_list(struct journal *j, struct buffer *buf)
{
	pthread_mutex_lock(&j->memory->lock);
	merge(j, buffer_text(&j->memory->known), false, buf);
	pthread_mutex_unlock(&j->memory->lock);
	return text_from(buffer_text(buf), sizeof(struct head));
}

/* ---- sharing in the background ---- */

static size_t share_run(struct job *job, struct item *item)
{
	struct journal *j = CONTAINER(job, struct journal, job);

	journal_run(j, item, JOURNAL_SHARE);
	j->result.bytes = 0;
	buffer_add(&j->result, item_value(item));
	return 0;
}

static void share_done(struct job *job, enum outcome outcome)
{
	struct journal *j = CONTAINER(job, struct journal, job);

	j->is_busy = false;
	if (outcome == OUTCOME_OK)
		journal_learn(j, buffer_text(&j->result));
	buffer_free(&j->result);
	alarm_set(j->queues->alarms, &j->alarm, JOURNAL_SHARE_NS);
}

static void share(struct alarm *t)
{
	struct journal *j = CONTAINER(t, struct journal, alarm);
	struct journal_memory *m = j->memory;
	uint64_t now_ns = j->queues->alarms->now_ns;

	pthread_mutex_lock(&m->lock);
	uint64_t wait_ns = saturating_sub(m->due_ns, now_ns);
	bool has_news = m->unshared.bytes > 0;

	if (has_news && wait_ns == 0)
		m->due_ns = now_ns + JOURNAL_SHARE_NS;
	pthread_mutex_unlock(&m->lock);
	if (has_news && wait_ns > 0) {
		alarm_set(j->queues->alarms, t, wait_ns);
	} else if (has_news) {
		j->is_busy = true;
		j->job = (struct job) { .run = share_run, .done = share_done, .is_periodic = true };
		queue_add_named(j->queues, text_of(j->key), &j->job);
	}
}

void journal_add(struct journal *j, struct journal_entry e)
{
	struct journal_memory *m = j->memory;

	if (*j->count_max == 0)
		return;
	pthread_mutex_lock(&m->lock);
	m->last_stamp = max_u64(m->last_stamp + 1, (uint64_t)j->queues->alarms->unix_us);
	e.stamp = e.last_us = m->last_stamp;
	append(j, &m->unshared, e, m->offered);
	trim(j, &m->unshared);
	pthread_mutex_unlock(&m->lock);
	if (!j->is_busy && list_is_empty(&j->alarm.link))
		alarm_set(j->queues->alarms, &j->alarm, ALARM_SOONEST_NS);
}

void journal_init(struct journal *j)
{
	j->memory = &j->own;
	j->node = backend_facts(j->queues->backend, 0).node % NODES_MAX;
	pthread_mutex_init(&j->own.lock, NULL);
	alarm_init(&j->alarm, share);
}

void journal_free(struct journal *j)
{
	alarm_stop(&j->alarm);
	buffer_free(&j->own.known);
	buffer_free(&j->own.unshared);
}
