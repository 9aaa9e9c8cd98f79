/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/pubsub/pubsub.h"

#include "mgmt/redis/gateway/admin/sentinel.h"
#include "mgmt/redis/gateway/gateway.h"

_Static_assert(PUBSUB_KINDS == CENSUS_KINDS, "the census stores the kind");

/* A channel or pattern that has at least one subscriber. */
struct topic {
	struct table_entry entry;
	struct list subscriptions, page;
	uint32_t page_index; /* in the census, unless it is a guest's */
	enum pubsub_kind kind;
	bool is_guest;
	size_t count;
	uint32_t count_at[SHARE_COUNT_MAX]; /* the part of `count` on each cluster port */
	uint8_t name[];
};

struct subscription {
	struct table_entry
		entry; /* in the connection's table; borrows the end of the topic's name */
	struct list link;
	struct topic *topic;
	struct connection *connection;
};

struct waiting {
	struct bus_waiter waiter;
	struct request *request;
	request_function *reply; /* PUBSUB: runs once the census is current */
	size_t receivers;	 /* PUBLISH */
	struct buffer channel;	 /* PUBLISH, for full_name() */
};

#define ENTRY_FOREACH(e, table) \
	for (struct table_entry *e = table_next(table, NULL); e; e = table_next(table, e))

static struct topic *topic_of(struct table_entry *e)
{
	return e ? CONTAINER(e, struct topic, entry) : NULL;
}

static struct topic *find(const struct pubsub *p, enum pubsub_kind kind, struct text name)
{
	uint64_t hash;

	return topic_of(table_find(&p->topics[kind], name, &hash));
}

/* Return the topic for a name that the client has sent. The result may point into buf. */
static struct text full_name(const struct connection *c, struct text name, struct buffer *buf)
{
	if (c->home == USER_NO_HOME)
		return name;
	buf->bytes = 0;
	buffer_printf(buf, LAYOUT_OWN "%u/", c->home);
	buffer_add(buf, name);
	return buffer_text(buf);
}

/* The inverse of full_name(). Returns false if the topic belongs to another database. */
static bool strip_name(const struct connection *c, struct text *name)
{
	struct buffer buf = { 0 };
	struct text prefix = full_name(c, text_of(""), &buf);
	bool is_own = text_begins(*name, prefix);

	if (is_own)
		*name = text_from(*name, prefix.bytes);
	buffer_free(&buf);
	return is_own;
}

static size_t full_bytes(const struct connection *c, struct text name)
{
	struct buffer buf = { 0 };
	size_t bytes = full_name(c, text_of(""), &buf).bytes + name.bytes;

	buffer_free(&buf);
	return bytes;
}

/* Returns false with an error reply if the topic would be too long for a pattern. */
static bool is_valid_name(struct request *r, struct text name)
{
	size_t bytes_max = TEXT_PATTERN_BYTES_MAX - full_bytes(r->connection, text_of(""));

	if (!call_is_pattern(&r->reply, name))
		return false;
	return name.bytes <= bytes_max ||
	       reply_error(&r->reply,
			   "ERR a channel has %zu bytes; the maximum for this user is %zu",
			   name.bytes, bytes_max);
}

size_t pubsub_count(const struct connection *c)
{
	return c->subscribed[PUBSUB_CHANNEL].count + c->subscribed[PUBSUB_PATTERN].count +
	       c->subscribed[PUBSUB_SHARDED].count;
}

static enum pubsub_kind kind_of(const struct request *r)
{
	if (r->command->flags & COMMAND_SHARDED)
		return PUBSUB_SHARDED;
	return r->command->name[0] == 'p' ? PUBSUB_PATTERN : PUBSUB_CHANNEL;
}

/* As in Redis, confirmations count the sharded channels separately. */
static size_t confirmed_count(const struct request *r)
{
	size_t sharded = r->connection->subscribed[PUBSUB_SHARDED].count;

	return kind_of(r) == PUBSUB_SHARDED ? sharded : pubsub_count(r->connection) - sharded;
}

/* Every subscriber is charged for the topic, because any of them may be the last. */
static size_t cost(struct text name)
{
	return sizeof(struct subscription) + sizeof(struct topic) + name.bytes;
}

static bool is_guest(struct table_entry *subscribed)
{
	return CONTAINER(subscribed, struct subscription, entry)->topic->is_guest;
}

/* `name` is the topic's, and ends with the name that the client has `given`. */
static void subscribe(struct connection *c, enum pubsub_kind kind, struct text given,
		      struct text name)
{
	struct pubsub *p = &c->gateway->pubsub;
	bool as_guest = !c->user;
	struct table *topics = as_guest ? &p->guest_topics[kind] : &p->topics[kind];
	uint64_t hash, given_hash;

	c->subscribed[kind].seed = topics->seed;
	if (table_find(&c->subscribed[kind], given, &given_hash) ||
	    !buffer_may_grow(&c->account, cost(name)))
		return;
	struct topic *t = topic_of(table_find(topics, name, &hash));

	if (!t) {
		t = buffer_alloc(NULL, sizeof(*t) + name.bytes);
		*t = (struct topic) { .entry = { NULL, { t->name, name.bytes }, hash },
				      .kind = kind,
				      .is_guest = as_guest };
		memcpy(t->name, name.data, name.bytes);
		list_init(&t->subscriptions);
		list_init(&t->page);
		table_add(topics, &t->entry);
	}
	struct subscription *s = buffer_alloc(&c->account, cost(name));

	*s = (struct subscription) {
		.entry = { NULL, text_from(t->entry.name, name.bytes - given.bytes), given_hash },
		.topic = t,
		.connection = c,
	};
	list_init(&s->link);
	list_add(&t->subscriptions, &s->link);
	table_add(&c->subscribed[kind], &s->entry);
	t->count++;
	t->count_at[c->share.index] += share_is_partial(&c->share);
	if (as_guest)
		return;
	if (t->count == 1) {
		t->page_index = census_add(&p->census, name);
		list_add(&p->pages[t->page_index], &t->page);
	}
	census_touch(&p->census, t->page_index);
	p->bus.listens = true;
}

static void unsubscribe(struct connection *c, enum pubsub_kind kind, struct table_entry *e)
{
	struct subscription *s = CONTAINER(e, struct subscription, entry);
	struct pubsub *p = &c->gateway->pubsub;
	struct topic *t = s->topic;

	table_remove(&c->subscribed[kind], e);
	list_remove(&s->link);
	buffer_release(&c->account, s, cost(t->entry.name));
	if (!t->is_guest)
		census_touch(&p->census, t->page_index);
	t->count_at[c->share.index] -= share_is_partial(&c->share);
	if (--t->count > 0)
		return;
	if (!t->is_guest)
		census_remove(&p->census, t->page_index, t->entry.name);
	list_remove(&t->page);
	table_remove(t->is_guest ? &p->guest_topics[kind] : &p->topics[kind], &t->entry);
	buffer_release(NULL, t, 0);
	p->bus.listens = p->topics[PUBSUB_CHANNEL].count + p->topics[PUBSUB_PATTERN].count +
				 p->topics[PUBSUB_SHARDED].count >
			 0;
}

/* Confirm a subscription change. name.data is NULL if there was nothing to unsubscribe from. */
static void confirm(struct request *r, struct text name, size_t count)
{
	reply_push(&r->reply, 3);
	reply_string(&r->reply, r->command->name);
	if (name.data)
		reply_bulk(&r->reply, name);
	else
		reply_null(&r->reply);
	reply_integer(&r->reply, (int64_t)count);
}

/* Remove all subscriptions of one kind, and confirm each to r unless it is NULL. */
static void leave_all(struct connection *c, enum pubsub_kind kind, struct request *r)
{
	for (struct table_entry *e = table_next(&c->subscribed[kind], NULL), *next; e; e = next) {
		next = table_next(&c->subscribed[kind], e);
		if (r)
			confirm(r, e->name, confirmed_count(r) - 1);
		unsubscribe(c, kind, e);
	}
	table_free(&c->subscribed[kind]);
}

void pubsub_leave(struct connection *c)
{
	for (enum pubsub_kind kind = 0; kind < PUBSUB_KINDS; kind++)
		leave_all(c, kind, NULL);
}

static bool may_subscribe(const struct connection *c, enum pubsub_kind kind, struct text name)
{
	return c->user && (user_may_use_channel(c->user, name, kind == PUBSUB_PATTERN) ||
			   sentinel_is_event(name));
}

bool pubsub_is_allowed(const struct connection *c)
{
	for (enum pubsub_kind kind = 0; kind < PUBSUB_KINDS; kind++) {
		ENTRY_FOREACH (e, &c->subscribed[kind])
			if (is_guest(e) ? c->user != NULL : !may_subscribe(c, kind, e->name))
				return false;
	}
	return true;
}

/* ---- messages ---- */

/* Return the length of the prefix that the subscriber does not see. */
static size_t hidden_bytes(const struct subscription *s)
{
	return s->topic->entry.name.bytes - s->entry.name.bytes;
}

/* `channel` is the name that the subscriber sees. */
static struct outbox_message *encode(const struct subscription *s, struct text channel,
				     struct text message)
{
	static const char *const types[PUBSUB_KINDS] = { "message", "pmessage", "smessage" };
	const struct topic *t = s->topic;
	bool pattern = t->kind == PUBSUB_PATTERN;
	struct reply m = { 0 };

	reply_push(&m, pattern ? 4 : 3);
	reply_string(&m, types[t->kind]);
	if (pattern)
		reply_bulk(&m, s->entry.name);
	reply_bulk(&m, channel);
	reply_bulk(&m, message);
	struct outbox_message *shared = outbox_message_new(&s->connection->gateway->memory,
							   text_from(buffer_text(&m.out), 1));

	buffer_free(&m.out);
	return shared;
}

void pubsub_send(struct connection *c, enum pubsub_kind kind, struct text name, struct text channel,
		 struct text message)
{
	uint64_t hash;
	struct table_entry *e = table_find(&c->subscribed[kind], name, &hash);

	if (!e)
		return;
	struct outbox_message *m =
		encode(CONTAINER(e, struct subscription, entry), channel, message);

	connection_push_message(c, m);
	outbox_message_release(m);
}

static void push(struct gateway *g, const struct topic *t, struct text channel, struct text message)
{
	struct outbox_message *shared[2] = { NULL }; /* with the full names, and without a prefix */

	LIST_FOREACH (link, &t->subscriptions) {
		const struct subscription *s = CONTAINER(link, struct subscription, link);
		struct outbox_message **m = &shared[hidden_bytes(s) > 0];

		if (!*m)
			*m = encode(s, text_from(channel, hidden_bytes(s)), message);
		connection_push_message(s->connection, *m);
	}
	for (size_t i = 0; i < ARRAY_LEN(shared); i++)
		if (shared[i])
			outbox_message_release(shared[i]);
	/* No connection's account limits messages, and many patterns can multiply one. */
	if (g->memory.bytes > g->memory.limit + g->memory.limit / 2)
		gateway_evict(g);
}

static void deliver(struct bus *b, struct text channel, struct text message, bool is_sharded)
{
	struct gateway *g = CONTAINER(b, struct gateway, pubsub.bus);
	const struct topic *t =
		find(&g->pubsub, is_sharded ? PUBSUB_SHARDED : PUBSUB_CHANNEL, channel);

	if (t)
		push(g, t, channel, message);
	if (is_sharded)
		return;
	ENTRY_FOREACH (e, &g->pubsub.topics[PUBSUB_PATTERN])
		if (text_matches(e->name, channel))
			push(g, topic_of(e), channel, message);
}

/* Count the channel's subscribers at all gateways. receivers() includes matching patterns. */
static size_t subscribers(const struct pubsub *p, enum pubsub_kind kind, struct text channel)
{
	const struct topic *t = find(p, kind, channel);

	return (t ? t->count : 0) + census_count(&p->census, (uint8_t)kind, channel);
}

static size_t receivers(const struct pubsub *p, struct text channel, bool is_sharded)
{
	if (is_sharded)
		return subscribers(p, PUBSUB_SHARDED, channel);
	size_t count = subscribers(p, PUBSUB_CHANNEL, channel);

	ENTRY_FOREACH (e, &p->topics[PUBSUB_PATTERN])
		if (text_matches(e->name, channel))
			count += topic_of(e)->count;
	ENTRY_FOREACH (e, &p->census.remote[PUBSUB_PATTERN])
		if (text_matches(e->name, channel))
			count += census_count(&p->census, PUBSUB_PATTERN, e->name);
	return count;
}

size_t pubsub_receivers(const struct request *publish)
{
	struct buffer buf = { 0 };
	size_t count = receivers(&publish->gateway->pubsub,
				 full_name(publish->connection, publish->argv[1], &buf),
				 publish->command->flags & COMMAND_SHARDED);

	buffer_free(&buf);
	return count;
}

/* Disconnect subscribers so that they notice the loss, as Redis does with slow subscribers. */
static void missed(struct bus *b)
{
	struct gateway *g = CONTAINER(b, struct gateway, pubsub.bus);

	LIST_FOREACH (link, &g->connections) {
		struct connection *c = CONTAINER(link, struct connection, link);

		if (pubsub_count(c) > 0 && !c->is_ending && !c->missed_messages) {
			g->count.evicted++;
			c->missed_messages = true;
			drain_connection(c);
		}
	}
}

static void list_page(struct census *c, uint32_t page, struct buffer *out)
{
	LIST_FOREACH (link, &CONTAINER(c, struct pubsub, census)->pages[page]) {
		const struct topic *t = CONTAINER(link, struct topic, page);

		census_encode(out, (uint8_t)t->kind, t->entry.name, (uint32_t)t->count);
	}
}

void pubsub_init(struct pubsub *p, struct queues *queues, uint64_t seed)
{
	*p = (struct pubsub) { .bus = { .queues = queues, .deliver = deliver, .missed = missed },
			       .census = { .queues = queues, .list = list_page } };
	for (enum pubsub_kind kind = 0; kind < PUBSUB_KINDS; kind++)
		p->topics[kind].seed = p->guest_topics[kind].seed = seed;
	bus_init(&p->bus);
	census_init(&p->census, seed);
	for (uint32_t page = 0; page < CENSUS_PAGES; page++)
		list_init(&p->pages[page]);
}

void pubsub_free(struct pubsub *p)
{
	bus_free(&p->bus);
	census_free(&p->census);
	for (enum pubsub_kind kind = 0; kind < PUBSUB_KINDS; kind++) {
		table_free(&p->topics[kind]);
		table_free(&p->guest_topics[kind]);
	}
}

/* ---- commands ---- */

static struct bus_waiter *waiting_new(struct request *r,
				      void (*done)(struct bus_waiter *, enum outcome))
{
	struct waiting *w = buffer_alloc(&r->connection->account, sizeof(*w));

	*w = (struct waiting) { .waiter.done = done,
				.request = r,
				.channel.account = &r->connection->account };
	return &w->waiter;
}

static struct request *waiting_end(struct bus_waiter *waiter)
{
	struct waiting *w = CONTAINER(waiter, struct waiting, waiter);
	struct request *r = w->request;

	buffer_free(&w->channel);
	buffer_release(&r->connection->account, w, sizeof(*w));
	return r;
}

/* The message is stored, so PUBLISH succeeds even if local delivery is still pending. */
static void delivered(struct bus_waiter *w, enum outcome outcome)
{
	size_t count = CONTAINER(w, struct waiting, waiter)->receivers;
	struct request *r = waiting_end(w);

	(void)outcome;
	r->changed = true;
	reply_integer(&r->reply, (int64_t)count);
	request_finish(r, OUTCOME_OK);
}

static void sent(struct bus_waiter *w, enum outcome outcome)
{
	struct bus *bus = &CONTAINER(w, struct waiting, waiter)->request->gateway->pubsub.bus;

	w->done = delivered;
	if (outcome != OUTCOME_OK)
		request_finish(waiting_end(w), outcome);
	else if (bus->listens)
		bus_catch_up(bus, w);
	else
		delivered(w, outcome);
}

/* Count before sending, because a subscriber may leave as soon as it has the message. */
static void count_and_send(struct bus_waiter *waiter, enum outcome outcome)
{
	struct waiting *w = CONTAINER(waiter, struct waiting, waiter);
	struct pubsub *p = &w->request->gateway->pubsub;

	if (outcome != OUTCOME_OK) {
		request_finish(waiting_end(waiter), outcome);
		return;
	}
	w->receivers = pubsub_receivers(w->request);
	waiter->done = sent;
	bus_send(&p->bus, waiter);
}

bool pubsub_is_valid_message(struct request *r)
{
	size_t bytes = full_bytes(r->connection, r->argv[1]) + r->argv[2].bytes;

	if (bytes > BUS_BYTES_MAX)
		return reply_error(&r->reply,
				   "ERR channel and message have %zu bytes; the maximum is %u",
				   bytes, BUS_BYTES_MAX);
	return is_valid_name(r, r->argv[1]);
}

void pubsub_publish(struct request *r)
{
	if (!pubsub_is_valid_message(r)) {
		request_finish(r, OUTCOME_OK);
		return;
	}
	struct bus_waiter *w = waiting_new(r, count_and_send);

	w->channel = full_name(r->connection, r->argv[1],
			       &CONTAINER(w, struct waiting, waiter)->channel);
	w->message = r->argv[2];
	w->is_sharded = r->command->flags & COMMAND_SHARDED;
	census_refresh(&r->gateway->pubsub.census, w);
}

/* The subscription works even if it could not be added to the census. */
static void counted(struct bus_waiter *w, enum outcome outcome)
{
	struct request *r = waiting_end(w);

	(void)outcome;
	r->connection->output_held = false;
	request_finish(r, OUTCOME_OK);
}

/*
 * The confirmation must precede the first message, but the client must not see it before other
 * gateways count the subscription. It is therefore queued now and released later.
 */
static void confirm_when_counted(struct request *r)
{
	r->connection->output_held = true;
	connection_push(r->connection, buffer_text(&r->reply.out));
	reply_clear(&r->reply);
	census_flush(&r->gateway->pubsub.census, waiting_new(r, counted));
}

/* Subscribe only after catching up, so that the client receives no earlier messages. */
static void caught_up(struct bus_waiter *w, enum outcome outcome)
{
	struct request *r = waiting_end(w);
	struct buffer buf = { 0 };

	for (uint32_t i = 1; i < r->argc && outcome == OUTCOME_OK; i++) {
		/* The ACL may have changed meanwhile. That change has checked the older names. */
		if (may_subscribe(r->connection, kind_of(r), r->argv[i]))
			subscribe(r->connection, kind_of(r), r->argv[i],
				  full_name(r->connection, r->argv[i], &buf));
		else
			connection_kill(r->connection);
		confirm(r, r->argv[i], confirmed_count(r));
	}
	buffer_free(&buf);
	sentinel_subscribed(r->connection);
	/* Consecutive SUBSCRIBE commands share one write of the census. */
	const struct request *next = r->connection->next;

	if (outcome != OUTCOME_OK || r->reply.too_long || (next && next->command == r->command))
		request_finish(r, outcome);
	else
		confirm_when_counted(r);
}

/* Returns false with an error reply if the client would wait for keyspace notifications. */
static bool is_supported(struct request *r, struct text name)
{
	if (text_begins(name, text_of("__keyspace")) || text_begins(name, text_of("__keyevent")) ||
	    text_begins(name, text_of("__key*")))
		return reply_error(
			&r->reply,
			"UNSUPPORTED the gateway sends no keyspace notifications; use a hosted "
			"database with --keyspace-events");
	return true;
}

void pubsub_subscribe(struct request *r)
{
	for (uint32_t i = 1; i < r->argc; i++) {
		if (is_valid_name(r, r->argv[i]) && is_supported(r, r->argv[i]))
			continue;
		request_finish(r, OUTCOME_OK);
		return;
	}
	if (r->connection->user) {
		bus_catch_up(&r->gateway->pubsub.bus, waiting_new(r, caught_up));
		return;
	}
	for (uint32_t i = 1; i < r->argc; i++) {
		subscribe(r->connection, kind_of(r), r->argv[i], r->argv[i]);
		confirm(r, r->argv[i], confirmed_count(r));
	}
	sentinel_subscribed(r->connection);
	request_finish(r, OUTCOME_OK);
}

static void leave(struct request *r)
{
	struct connection *c = r->connection;
	enum pubsub_kind kind = kind_of(r);
	uint64_t hash;

	if (r->argc == 1 && c->subscribed[kind].count == 0)
		confirm(r, (struct text) { NULL, 0 }, confirmed_count(r));
	else if (r->argc == 1)
		leave_all(c, kind, r);
	for (uint32_t i = 1; i < r->argc; i++) {
		struct table_entry *e = table_find(&c->subscribed[kind], r->argv[i], &hash);

		if (e)
			unsubscribe(c, kind, e);
		confirm(r, r->argv[i], confirmed_count(r));
	}
	request_finish(r, OUTCOME_OK);
}

/* A client can unsubscribe while the cluster is unavailable. */
static void leave_caught_up(struct bus_waiter *w, enum outcome outcome)
{
	(void)outcome;
	leave(waiting_end(w));
}

/* As in Redis, the messages that were published before this command precede its confirmation. */
void pubsub_unsubscribe(struct request *r)
{
	const struct connection *c = r->connection;
	struct bus *bus = &r->gateway->pubsub.bus;

	if (c->user && pubsub_count(c) > 0 && bus->receive.complete_ns <= c->received_ns &&
	    bus->receive.outcome == OUTCOME_OK)
		bus_catch_up(bus, waiting_new(r, leave_caught_up));
	else
		leave(r);
}

/* ---- PUBSUB ---- */

static void refreshed(struct bus_waiter *w, enum outcome outcome)
{
	request_function *reply = CONTAINER(w, struct waiting, waiter)->reply;
	struct request *r = waiting_end(w);

	reply(r);
	request_finish(r, outcome);
}

static void report(struct request *r, request_function *reply)
{
	if (share_is_partial(&r->connection->share)) {
		group_lock(r->gateway);
		reply(r);
		group_unlock(r->gateway);
		request_finish(r, OUTCOME_OK);
		return;
	}
	struct bus_waiter *w = waiting_new(r, refreshed);

	CONTAINER(w, struct waiting, waiter)->reply = reply;
	census_refresh(&r->gateway->pubsub.census, w);
}

static enum pubsub_kind reported_kind(const struct request *r)
{
	if (text_is(r->argv[1], "numpat"))
		return PUBSUB_PATTERN;
	return strstr(r->command->name, "|shard") ? PUBSUB_SHARDED : PUBSUB_CHANNEL;
}

/* Count the subscribers on the request's cluster port, in the threads before `end`, or in all. */
static size_t port_subscribers(const struct request *r, struct text name, const struct gateway *end)
{
	size_t count = 0;

	GROUP_FOREACH (m, r->gateway) {
		if (m == end)
			break;
		const struct topic *t = find(&m->pubsub, reported_kind(r), name);

		count += t ? t->count_at[r->connection->share.index] : 0;
	}
	return count;
}

/* Add a channel to `names` if it matches and the user may see it. Patterns are only counted. */
static bool list_topic(const struct request *r, struct text name, struct reply *names)
{
	if (!strip_name(r->connection, &name))
		return false;
	if (!names)
		return true;
	if ((r->argc > 2 && !text_matches(r->argv[2], name)) || !r->connection->user ||
	    !user_may_use_channel(r->connection->user, name, false))
		return false;
	reply_bulk(names, name);
	return true;
}

static size_t list_port_topics(const struct request *r, struct reply *names)
{
	enum pubsub_kind kind = reported_kind(r);
	size_t count = 0;

	GROUP_FOREACH (m, r->gateway)
		ENTRY_FOREACH (e, &m->pubsub.topics[kind])
			count += topic_of(e)->count_at[r->connection->share.index] > 0 &&
				 port_subscribers(r, e->name, m) == 0 &&
				 list_topic(r, e->name, names);
	return count;
}

/* Call list_topic() once for each topic. Returns the number that it accepted. */
static size_t list_topics(const struct request *r, struct reply *names)
{
	const struct pubsub *p = &r->gateway->pubsub;
	enum pubsub_kind kind = reported_kind(r);
	size_t count = 0;

	if (share_is_partial(&r->connection->share))
		return list_port_topics(r, names);
	ENTRY_FOREACH (e, &p->topics[kind])
		count += list_topic(r, e->name, names);
	ENTRY_FOREACH (e, &p->census.remote[kind])
		count += !find(p, kind, e->name) && list_topic(r, e->name, names);
	return count;
}

static void reply_channels(struct request *r)
{
	struct reply names = reply_temporary(&r->reply);

	if (r->argc > 2 && !call_is_pattern(&r->reply, r->argv[2]))
		return;
	reply_array(&r->reply, list_topics(r, &names));
	reply_take(&r->reply, &names);
}

static void reply_numsub(struct request *r)
{
	struct buffer buf = { 0 };

	reply_array(&r->reply, 2 * (r->argc - 2));
	for (uint32_t i = 2; i < r->argc; i++) {
		struct text name = full_name(r->connection, r->argv[i], &buf);
		size_t count = share_is_partial(&r->connection->share)
				       ? port_subscribers(r, name, NULL)
				       : subscribers(&r->gateway->pubsub, reported_kind(r), name);

		reply_bulk(&r->reply, r->argv[i]);
		reply_integer(&r->reply, (int64_t)count);
	}
	buffer_free(&buf);
}

static void reply_numpat(struct request *r)
{
	reply_integer(&r->reply, (int64_t)list_topics(r, NULL));
}

void pubsub_channels(struct request *r)
{
	report(r, reply_channels);
}

void pubsub_numsub(struct request *r)
{
	report(r, reply_numsub);
}

void pubsub_numpat(struct request *r)
{
	report(r, reply_numpat);
}
