/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/sentinel.h"

#include <stdio.h>

#include "mgmt/redis/gateway/admin/basics.h"
#include "mgmt/redis/gateway/admin/sentinel_peers.h"
#include "mgmt/redis/gateway/gateway.h"

#define HOSTED_PREFIX  "hosted:"
#define SERVICE_BYTES  (sizeof(HOSTED_PREFIX) + HOSTED_NAME_BYTES)
#define SWITCH_MASTER  "+switch-master"
#define NO_MASTER      "ERR No such master with that name"
#define NAME_BYTES_MAX 256u /* of a service name that a connection remembers */

/* ---- addresses and names ---- */

struct address {
	struct text host, port;
	uint8_t digits[TEXT_INTEGER_BYTES];
};

/*
 * Find the address at which the client reaches this gateway. A UNIX socket has none. The host that
 * the client has used is better than an automatic choice.
 */
static bool address_of(const struct connection *c, struct address *a)
{
	const struct settings *s = &c->gateway->settings;
	const struct announce *given = c->is_tls ? &s->tls_announce : &s->announce;
	const char *own = c->own_address, *colon = strrchr(own, ':');
	size_t bracket = own[0] == '[';

	if (!colon || strcmp(colon, ":0") == 0)
		return false;
	if (given->host[0] != 0 && !given->is_automatic)
		a->host = text_of(given->host);
	else if (c->label[CONNECTION_SERVER_NAME].bytes > 0)
		a->host = buffer_text(&c->label[CONNECTION_SERVER_NAME]);
	else
		a->host = (struct text) { (const uint8_t *)own + bracket,
					  (size_t)(colon - own) - 2 * bracket };
	a->port = given->port != 0 ? text_of_integer(given->port, a->digits) : text_of(colon + 1);
	return true;
}

/* Like address_of(), but returns false with an error reply. */
static bool address_for(struct request *r, struct address *a)
{
	if (address_of(r->connection, a))
		return true;
	reply_error(&r->reply,
		    "ERR SENTINEL needs a TCP connection; connect to [redis] listen or tls_listen");
	return false;
}

/* A TLS client gets the TLS port. If the database has only one port, every client gets that. */
static void address_of_owner(const struct connection *c, const struct hosted_owner *o,
			     struct address *a)
{
	bool tls = o->port == 0 || (c->is_tls && o->tls_port != 0);

	a->host = text_of(tls ? o->tls_host : o->host);
	a->port = text_of_integer(tls ? o->tls_port : o->port, a->digits);
}

static struct text service_of(const struct owner_entry *e, char out[SERVICE_BYTES])
{
	snprintf(out, SERVICE_BYTES, HOSTED_PREFIX "%.*s", (int)HOSTED_NAME_BYTES - 1, e->name);
	return text_of(out);
}

static bool is_hosted(struct text service)
{
	return text_begins(service, text_of(HOSTED_PREFIX));
}

/* Remove the next name from a list that is separated by spaces. Returns false at the end. */
static bool take_name(struct text *rest, struct text *ret_name)
{
	while (rest->bytes > 0) {
		*ret_name = text_split(rest, ' ');
		if (ret_name->bytes > 0)
			return true;
	}
	return false;
}

/* A hosted database also has its bare name, which fits into a URL, unless the gateway has that. */
static bool is_of_gateway(const struct gateway *g, struct text service)
{
	struct text rest = text_of(g->settings.service_names), name;

	while (take_name(&rest, &name))
		if (text_equal(name, service))
			return true;
	return false;
}

/* ---- the key spaces that a client may discover ---- */

/* Return the user as which the client has logged in, or NULL. */
static const struct user *known_user(const struct connection *c)
{
	return c->login.bytes > 0 ? c->user : NULL;
}

static bool may_find_gateway(const struct connection *c)
{
	struct text names = text_of(c->gateway->settings.service_names), name;
	const struct user *u = known_user(c);

	return take_name(&names, &name) && (!u || u->list[USER_HOSTED].bytes == 0);
}

static bool may_find_hosted(const struct connection *c, const struct owner_entry *e)
{
	return !known_user(c) || user_may_use_hosted(known_user(c), text_of(e->name));
}

/* ---- commands ---- */

struct field {
	const char *name;
	struct text value;
};

static void reply_fields(struct reply *reply, const struct field *fields, size_t count)
{
	reply_map(reply, count);
	for (size_t i = 0; i < count; i++) {
		reply_string(reply, fields[i].name);
		reply_bulk(reply, fields[i].value);
	}
}

static void describe(struct request *r, struct text name, const struct address *a)
{
	struct sentinel_peers peers;
	uint8_t digits[TEXT_INTEGER_BYTES];

	sentinel_peers_read(r->connection, &peers);
	const struct field fields[] = {
		{ "name", name },
		{ "ip", a->host },
		{ "port", a->port },
		{ "flags", text_of("master") },
		{ "role-reported", text_of("master") },
		{ "config-epoch", text_of("0") },
		{ "num-slaves", text_of("0") },
		{ "num-other-sentinels", text_of_integer(peers.count, digits) },
		{ "quorum", text_of("1") },
	};

	reply_fields(&r->reply, fields, ARRAY_LEN(fields));
}

/* Replies with the master of a service, or with none if `a` is NULL. */
typedef void reply_function(struct request *r, struct text name, const struct address *a);

struct lookup {
	struct bus_waiter waiter;
	struct request *request;
	reply_function *reply;
};

static struct bus_waiter *start_lookup(struct request *r, reply_function *reply,
				       void (*done)(struct bus_waiter *w, enum outcome outcome))
{
	struct lookup *l = buffer_alloc(&r->connection->account, sizeof(*l));

	*l = (struct lookup) { .waiter.done = done, .request = r, .reply = reply };
	return &l->waiter;
}

static struct lookup end_lookup(struct bus_waiter *w)
{
	struct lookup *l = CONTAINER(w, struct lookup, waiter), copy = *l;

	buffer_release(&l->request->connection->account, l, sizeof(*l));
	return copy;
}

/* The address is correct even if the gateway could not join. */
static void joined(struct bus_waiter *w, enum outcome outcome)
{
	(void)outcome;
	request_finish(end_lookup(w).request, OUTCOME_OK);
}

/*
 * The reply waits for the roster, because the other gateways must notice if this one fails after
 * naming itself.
 */
static void name_gateway(struct request *r, reply_function *reply)
{
	struct connection *c = r->connection;
	struct address a;

	if (!address_for(r, &a)) {
		request_finish(r, OUTCOME_OK);
		return;
	}
	reply(r, r->argv[2], &a);
	c->label[CONNECTION_SERVICE].bytes = 0;
	if (r->argv[2].bytes <= NAME_BYTES_MAX)
		buffer_add(&c->label[CONNECTION_SERVICE], r->argv[2]);
	roster_join(&r->gateway->roster, start_lookup(r, NULL, joined));
}

static void claimed(struct bus_waiter *w, enum outcome outcome)
{
	struct lookup l = end_lookup(w);
	struct request *r = l.request;

	(void)outcome;
	if (!claims_is_hosted(&r->gateway->claims, r->argv[2])) {
		name_gateway(r, l.reply);
		return;
	}
	l.reply(r, r->argv[2], NULL);
	request_finish(r, OUTCOME_OK);
}

/* Without a catalog, the gateway cannot tell whether a name belongs to a hosted database. */
static void refreshed(struct bus_waiter *w, enum outcome outcome)
{
	struct lookup l = end_lookup(w);
	struct request *r = l.request;
	const struct owners *owners = &r->gateway->owners;
	struct text service = r->argv[2];
	const struct owner_entry *e = owners_find(
		owners, text_from(service, is_hosted(service) ? strlen(HOSTED_PREFIX) : 0));
	struct address a;
	bool is_unknown =
		!is_hosted(service) && owners->has_catalog && !owners_has(owners, service);

	if (is_unknown && may_find_gateway(r->connection)) {
		claims_request(&r->gateway->claims, service, start_lookup(r, l.reply, claimed));
		return;
	}
	bool is_found = e && may_find_hosted(r->connection, e);

	if (is_found)
		address_of_owner(r->connection, &e->owner, &a);
	l.reply(r, service, is_found ? &a : NULL);
	request_finish(r, outcome);
}

/* Find the master of the service in argv[2], which is this gateway unless it is hosted. */
static void look_up(struct request *r, reply_function *reply)
{
	if (is_hosted(r->argv[2]) || !is_of_gateway(r->gateway, r->argv[2])) {
		owners_refresh(&r->gateway->owners, start_lookup(r, reply, refreshed));
	} else if (may_find_gateway(r->connection)) {
		name_gateway(r, reply);
	} else {
		reply(r, r->argv[2], NULL);
		request_finish(r, OUTCOME_OK);
	}
}

static void reply_address(struct request *r, struct text name, const struct address *a)
{
	(void)name;
	if (!a) {
		reply_null_array(&r->reply);
		return;
	}
	reply_array(&r->reply, 2);
	reply_bulk(&r->reply, a->host);
	reply_bulk(&r->reply, a->port);
}

void sentinel_address(struct request *r)
{
	look_up(r, reply_address);
}

static void reply_master(struct request *r, struct text name, const struct address *a)
{
	if (a)
		describe(r, name, a);
	else
		reply_error(&r->reply, NO_MASTER);
}

void sentinel_master(struct request *r)
{
	look_up(r, reply_master);
}

/* A gateway that looks a name up reaches its cluster, and needs no other gateway to fail over. */
static void reply_quorum(struct request *r, struct text name, const struct address *a)
{
	struct sentinel_peers peers;

	(void)name;
	sentinel_peers_read(r->connection, &peers);
	if (a)
		buffer_printf(&r->reply.out,
			      "+OK %u usable Sentinels. Quorum and failover authorization can be "
			      "reached\r\n",
			      peers.count + 1);
	else
		reply_error(&r->reply, NO_MASTER);
}

void sentinel_quorum(struct request *r)
{
	look_up(r, reply_quorum);
}

static void reply_masters(struct request *r)
{
	const struct connection *c = r->connection;
	struct text names = text_of(may_find_gateway(c) ? c->gateway->settings.service_names : "");
	struct text name;
	const struct owner_entry *entries = r->gateway->owners.entry;
	char service[SERVICE_BYTES];
	struct address a;
	size_t count = 0;

	if (!address_for(r, &a))
		return;
	for (struct text rest = names; take_name(&rest, &name);)
		count++;
	for (uint32_t i = 0; i < HOSTED_MAX; i++)
		if (entries[i].is_known && may_find_hosted(c, &entries[i]))
			count += 1u + !is_of_gateway(r->gateway, text_of(entries[i].name));
	reply_array(&r->reply, count);
	while (take_name(&names, &name))
		describe(r, name, &a);
	for (const struct owner_entry *e = entries; e < entries + HOSTED_MAX; e++) {
		if (!e->is_known || !may_find_hosted(c, e))
			continue;
		address_of_owner(c, &e->owner, &a);
		describe(r, service_of(e, service), &a);
		if (!is_of_gateway(r->gateway, text_of(e->name)))
			describe(r, text_of(e->name), &a);
	}
}

/* The list includes the gateway, which is right whatever the outcome. */
static void masters_refreshed(struct bus_waiter *w, enum outcome outcome)
{
	struct request *r = end_lookup(w).request;

	(void)outcome;
	reply_masters(r);
	request_finish(r, OUTCOME_OK);
}

/* A read-only cluster may block an owner record. That must not fail a load balancer's check. */
void sentinel_masters(struct request *r)
{
	if (!r->gateway->owners.has_failed) {
		owners_refresh(&r->gateway->owners, start_lookup(r, NULL, masters_refreshed));
		return;
	}
	owners_follow(&r->gateway->owners);
	reply_masters(r);
	request_finish(r, OUTCOME_OK);
}

void sentinel_others(struct request *r)
{
	struct sentinel_peers peers;
	uint8_t digits[TEXT_INTEGER_BYTES];

	sentinel_peers_read(r->connection, &peers);
	reply_array(&r->reply, peers.count);
	for (const struct sentinel_peer *p = peers.peer; p < peers.peer + peers.count; p++) {
		const struct field fields[] = {
			{ "name", text_of(p->id) },
			{ "ip", text_of(p->host) },
			{ "port", text_of_integer(p->port, digits) },
			{ "runid", text_of(p->id) },
			{ "flags", text_of("sentinel") },
		};

		reply_fields(&r->reply, fields, ARRAY_LEN(fields));
	}
}

void sentinel_none(struct request *r)
{
	reply_array(&r->reply, 0);
}

/* ---- events ---- */

bool sentinel_is_event(struct text name)
{
	static const char *const events[] = {
		SWITCH_MASTER, "switch-master", "[-+]sdown",	      "[-+]odown",
		"+slave",      "+sentinel",	"+slave-reconf-done", "+replica-reconf-done",
	};

	for (size_t i = 0; i < ARRAY_LEN(events); i++)
		if (text_equal(name, text_of(events[i])))
			return true;
	return false;
}

/*
 * Lettuce subscribes to the pattern "*" after HELLO 3. A RESP2 client that does so without a
 * Sentinel command has probably forgotten its password, and needs the error.
 */
static bool may_subscribe(const struct request *r, struct text name)
{
	const struct connection *c = r->connection;

	return sentinel_is_event(name) || (r->command->name[0] == 'p' && text_is(name, "*") &&
					   (c->resp3 || c->label[CONNECTION_SERVICE].bytes > 0));
}

bool sentinel_allows(const struct request *r)
{
	request_function *serve = r->command->serve;

	if (r->command->flags & COMMAND_SHARDED)
		return false;
	if (serve == basics_ping || serve == pubsub_unsubscribe)
		return pubsub_count(r->connection) > 0;
	for (uint32_t i = 1; i < r->argc && serve == pubsub_subscribe; i++)
		if (!may_subscribe(r, r->argv[i]))
			return false;
	return serve == pubsub_subscribe;
}

static bool has(const struct connection *c, enum pubsub_kind kind, const char *name)
{
	uint64_t hash;

	return table_find(&c->subscribed[kind], text_of(name), &hash) != NULL;
}

static bool is_listener(const struct connection *c)
{
	return pubsub_count(c) > 0 &&
	       (has(c, PUBSUB_CHANNEL, SWITCH_MASTER) || has(c, PUBSUB_PATTERN, SWITCH_MASTER) ||
		has(c, PUBSUB_PATTERN, "*"));
}

void sentinel_subscribed(struct connection *c)
{
	if (!is_listener(c))
		return;
	roster_start(&c->gateway->roster);
	owners_follow(&c->gateway->owners);
}

/* Send an event to each of the connection's subscriptions that cover it. Frees the message. */
static void send_event(struct connection *c, const char *channel, struct buffer *message)
{
	struct text name = text_of(channel), text = buffer_text(message);

	pubsub_send(c, PUBSUB_CHANNEL, name, name, text);
	pubsub_send(c, PUBSUB_PATTERN, name, name, text);
	pubsub_send(c, PUBSUB_PATTERN, text_of("*"), name, text);
	buffer_free(message);
}

static void send_switch(struct connection *c, struct text name, const struct address *from,
			const struct address *to)
{
	const struct address *const both[] = { from, to };
	struct buffer message = { 0 };

	buffer_add(&message, name);
	for (uint32_t i = 0; i < 2; i++)
		buffer_printf(&message, " %.*s %.*s", (int)both[i]->host.bytes,
			      (const char *)both[i]->host.data, (int)both[i]->port.bytes,
			      (const char *)both[i]->port.data);
	send_event(c, SWITCH_MASTER, &message);
}

/*
 * Clients ignore events for other service names. Jedis has looked its name up on this connection.
 * Lettuce has not, but "failover-end" makes it repeat the lookup whatever its name is. This
 * gateway named itself before the event too, so the old address equals the new one.
 */
static void announce_to(struct connection *c, const struct address *a)
{
	struct text names = text_of(c->gateway->settings.service_names), name;
	struct text asked = buffer_text(&c->label[CONNECTION_SERVICE]);
	struct buffer message = { 0 };

	if (asked.bytes > 0 &&
	    (is_of_gateway(c->gateway, asked) || !owners_has(&c->gateway->owners, asked)))
		send_switch(c, asked, a, a);
	while (take_name(&names, &name))
		if (!text_equal(name, asked))
			send_switch(c, name, a, a);
	buffer_printf(&message, "master");
	send_event(c, "failover-end", &message);
}

static void lost(struct roster *roster)
{
	struct gateway *g = CONTAINER(roster, struct gateway, roster);
	struct address a;

	LIST_FOREACH (link, &g->connections) {
		struct connection *c = CONTAINER(link, struct connection, link);
		bool is_recipient = is_listener(c) && may_find_gateway(c);

		if (g->drain.stage == DRAIN_NONE && is_recipient && address_of(c, &a))
			announce_to(c, &a);
	}
}

static void moved(struct owners *owners, const struct owner_entry *e,
		  const struct hosted_owner *old)
{
	char service[SERVICE_BYTES];
	struct address from, to;

	LIST_FOREACH (link, &CONTAINER(owners, struct gateway, owners)->connections) {
		struct connection *c = CONTAINER(link, struct connection, link);

		if (!is_listener(c) || !may_find_hosted(c, e))
			continue;
		address_of_owner(c, old, &from);
		address_of_owner(c, &e->owner, &to);
		send_switch(c, service_of(e, service), &from, &to);
		if (!is_of_gateway(c->gateway, text_of(e->name)))
			send_switch(c, text_of(e->name), &from, &to);
	}
}

static bool has_listener(struct gateway *g)
{
	LIST_FOREACH (link, &g->connections)
		if (is_listener(CONTAINER(link, struct connection, link)))
			return true;
	return false;
}

static bool wants_roster(struct roster *roster)
{
	return has_listener(CONTAINER(roster, struct gateway, roster));
}

static bool wants_owners(struct owners *owners)
{
	return has_listener(CONTAINER(owners, struct gateway, owners));
}

void sentinel_init(struct gateway *g)
{
	g->roster =
		(struct roster) { .queues = &g->queues, .is_wanted = wants_roster, .lost = lost };
	roster_init(&g->roster);
	g->owners =
		(struct owners) { .queues = &g->queues, .is_wanted = wants_owners, .moved = moved };
	owners_init(&g->owners);
	claims_init(&g->claims, &g->queues);
}

void sentinel_free(struct gateway *g)
{
	claims_free(&g->claims);
	owners_free(&g->owners);
	roster_free(&g->roster);
}
