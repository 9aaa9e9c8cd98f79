/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/turn.h"

#include <stdio.h>

#include "mgmt/redis/store/queue.h"

#define TICKET_BYTES 8u
#define TICKETS_MS   2000	      /* TTL of the list of tickets */
#define HOT_NS	     (250 * ALARM_MS) /* a key that is written again within this time is checked */
#define CHECK_NS     (5 * ALARM_MS)   /* minimum interval between those checks */
#define POLL_NS	     (ALARM_MS / 4)
#define CONTENDED_NS (50 * ALARM_MS)  /* how long a sign of contention remains valid */
#define ABANDONED_NS (250 * ALARM_MS) /* a ticket that stays first for this long is removed */

enum state {
	IDLE,	/* contended, but this gateway has no ticket */
	QUEUED, /* adding the ticket, or polling until it is first */
	HOLDING,
	LEAVING, /* removing the ticket, if any, and checking for other gateways' tickets */
};

struct turn {
	struct table_entry entry;
	struct queues *all;
	enum state state;
	bool is_contended;
	bool has_conflicts;	     /* reported since the last turn */
	struct list waiting, *ready; /* `ready` is set once a request waits */
	struct backend_waiter waiter;
	struct alarm alarm;
	uint64_t ticket, queued_ns; /* this gateway's ticket or 0, and when it was taken */
	/* The other gateway that is first in line, and since when. first_ticket is 0 if none is. */
	uint32_t first;
	uint64_t first_ticket, first_ns;
	uint8_t name[];
};

static struct turn *find(const struct queues *all, struct text name)
{
	uint64_t hash;
	struct table_entry *e =
		all->turns.by_name.count ? table_find(&all->turns.by_name, name, &hash) : NULL;

	return e ? CONTAINER(e, struct turn, entry) : NULL;
}

/* A request that is still waiting proceeds without a turn. */
static void destroy(struct turn *t)
{
	list_join(t->ready, &t->waiting);
	table_remove(&t->all->turns.by_name, &t->entry);
	buffer_release(NULL, t, 0);
}

static void answered(struct backend_waiter *w, const struct cairn_result *result);

static void submit(struct turn *t, struct cairn_op op)
{
	char name[sizeof(LAYOUT_OWN "turns/") + 16];

	snprintf(name, sizeof(name), LAYOUT_OWN "turns/%016llx",
		 (unsigned long long)text_hash(t->entry.name, 0));
	op.key = (struct cairn_bytes) { name, strlen(name) };
	op.timeout_ns = ABANDONED_NS;
	alarm_stop(&t->alarm);
	t->waiter.done = answered;
	t->all->active++;
	backend_submit(t->all->backend, &op, NULL, 0, &t->waiter);
}

static void read_tickets(struct turn *t, enum state state)
{
	t->state = state;
	submit(t, (struct cairn_op) { .kind = CAIRN_GET });
}

static void write_ticket(struct turn *t, uint32_t gateway, uint64_t ticket)
{
	uint8_t value[TICKET_BYTES];

	store_u64(value, ticket);
	submit(t, (struct cairn_op) { .kind = CAIRN_EDIT,
				      .change = CAIRN_CHANGE_SPLICE,
				      .offset = gateway * TICKET_BYTES,
				      .value = { value, sizeof(value) },
				      .expiry = CAIRN_EXPIRY_IN,
				      .time_ns = TICKETS_MS * ALARM_MS });
}

/* Find the first in line among the other gateways. Returns their highest ticket. */
static uint64_t survey(struct turn *t, struct text tickets)
{
	uint64_t lowest = 0, highest = 0;
	uint32_t first = 0;

	for (uint32_t g = 0; g < tickets.bytes / TICKET_BYTES; g++) {
		uint64_t ticket = load_u64(tickets.data + (size_t)g * TICKET_BYTES);

		if (ticket == 0 || g == t->all->turns.own)
			continue;
		highest = max_u64(highest, ticket);
		if (lowest == 0 || ticket < lowest) {
			lowest = ticket;
			first = g;
		}
	}
	if (first != t->first || lowest != t->first_ticket)
		t->first_ns = t->all->alarms->now_ns;
	t->first = first;
	t->first_ticket = lowest;
	return highest;
}

static bool is_first(const struct turn *t)
{
	return t->first_ticket == 0 || t->ticket < t->first_ticket ||
	       (t->ticket == t->first_ticket && t->all->turns.own < t->first);
}

static void decide(struct turn *t, struct text tickets)
{
	struct queues *all = t->all;
	uint64_t highest = survey(t, tickets), now_ns = all->alarms->now_ns;

	t->is_contended = true;
	if (t->state == LEAVING && highest == 0 && !t->has_conflicts) {
		destroy(t);
	} else if (list_is_empty(&t->waiting)) {
		t->state = IDLE;
		alarm_set(all->alarms, &t->alarm, CONTENDED_NS);
	} else if (t->ticket == 0) {
		t->state = QUEUED;
		t->ticket = max_u64(highest + 1, 1);
		t->queued_ns = now_ns;
		write_ticket(t, all->turns.own, t->ticket);
	} else if (is_first(t) || now_ns - t->queued_ns > all->timeout_ns) {
		t->state = HOLDING;
		list_join(t->ready, &t->waiting);
	} else if (now_ns - t->first_ns > ABANDONED_NS) {
		write_ticket(t, t->first, 0);
	} else {
		alarm_set(all->alarms, &t->alarm, POLL_NS);
	}
}

static void answered(struct backend_waiter *w, const struct cairn_result *result)
{
	struct turn *t = CONTAINER(w, struct turn, waiter);

	t->all->active--;
	if (result->status == CAIRN_NOT_FOUND)
		decide(t, text_of(""));
	else if (result->status != CAIRN_OK)
		destroy(t);
	else if (result->kind == CAIRN_GET)
		decide(t, (struct text) { result->value, result->value_bytes });
	else
		read_tickets(t, t->state);
}

static void alarm_due(struct alarm *a)
{
	struct turn *t = CONTAINER(a, struct turn, alarm);

	if (t->state == QUEUED)
		read_tickets(t, QUEUED);
	else
		destroy(t);
}

static struct turn *create(struct queues *all, struct text name)
{
	struct turn *t = buffer_alloc(NULL, sizeof(*t) + name.bytes);

	*t = (struct turn) { .entry.name = { t->name, name.bytes }, .all = all };
	memcpy(t->name, name.data, name.bytes);
	list_init(&t->waiting);
	alarm_init(&t->alarm, alarm_due);
	table_find(&all->turns.by_name, name, &t->entry.hash);
	table_add(&all->turns.by_name, &t->entry);
	return t;
}

void turn_note_success(struct queues *all, const struct table_entry *key)
{
	struct turn_slot *s = &all->turns.slot[key->hash % TURN_SLOTS];
	uint64_t now_ns = all->alarms->now_ns;
	bool is_hot = s->written_ns != 0 && now_ns - s->written_ns < HOT_NS;

	s->written_ns = now_ns;
	if (!is_hot || (s->hash == key->hash && now_ns - s->checked_ns < CHECK_NS) ||
	    find(all, key->name))
		return;
	s->hash = key->hash;
	s->checked_ns = now_ns;
	read_tickets(create(all, key->name), LEAVING);
}

void turn_note_conflicts(struct queues *all, struct text name)
{
	struct turn *t = find(all, name);

	t = t ? t : create(all, name);
	t->is_contended = t->has_conflicts = true;
	if (t->state == IDLE)
		alarm_set(all->alarms, &t->alarm, all->timeout_ns);
}

struct list *turn_request(struct queues *all, struct text name, struct list *ready)
{
	struct turn *t = find(all, name);

	if (!t || !t->is_contended || t->state == HOLDING)
		return NULL;
	if (t->state == IDLE)
		read_tickets(t, QUEUED);
	t->ready = ready;
	return &t->waiting;
}

void turn_end(struct queues *all, struct text name)
{
	struct turn *t = find(all, name);

	if (!t || t->state != HOLDING)
		return;
	t->state = LEAVING;
	t->ticket = 0;
	t->has_conflicts = false;
	write_ticket(t, all->turns.own, 0);
}
