/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/connection/clients.h"

#include <inttypes.h>

#include "mgmt/redis/gateway/gateway.h"
#include "replication/core/time_units.h"

#define LABEL_BYTES_MAX 512u

/* An id of 0, or a text whose data is NULL, matches every connection. */
struct filter {
	int64_t id;
	struct text type, user, address, own_address;
	bool spares_self;
};

void clients_id(struct request *r)
{
	reply_integer(&r->reply, (int64_t)r->connection->id);
}

bool clients_label(struct request *r, enum connection_label label, struct text text)
{
	struct buffer *kept = &r->connection->label[label];
	bool is_plain = text.bytes <= LABEL_BYTES_MAX;

	for (size_t i = 0; i < text.bytes && is_plain; i++)
		is_plain = text.data[i] > ' ' && text.data[i] <= '~';
	if (!is_plain)
		return reply_error(&r->reply,
				   "ERR Client names cannot contain spaces, newlines or special "
				   "characters, and are limited to %u bytes.",
				   LABEL_BYTES_MAX);
	kept->bytes = 0;
	buffer_add(kept, text);
	return true;
}

void clients_setname(struct request *r)
{
	if (clients_label(r, CONNECTION_NAME, r->argv[2]))
		reply_ok(&r->reply);
}

void clients_getname(struct request *r)
{
	struct text name = buffer_text(&r->connection->label[CONNECTION_NAME]);

	if (name.bytes > 0)
		reply_bulk(&r->reply, name);
	else
		reply_null(&r->reply);
}

void clients_setinfo(struct request *r)
{
	bool is_name = text_is(r->argv[2], "lib-name");

	if (!is_name && !text_is(r->argv[2], "lib-ver"))
		reply_error(&r->reply, "ERR Unrecognized option '%.*s'", TEXT_SHOWN(r->argv[2]));
	else if (clients_label(r, is_name ? CONNECTION_LIBRARY : CONNECTION_VERSION, r->argv[3]))
		reply_ok(&r->reply);
}

void clients_reply(struct request *r)
{
	struct connection *c = r->connection;
	bool skips = text_is(r->argv[2], "skip");

	if (!skips && !text_is(r->argv[2], "on") && !text_is(r->argv[2], "off")) {
		reply_error(&r->reply, REPLY_SYNTAX);
		return;
	}
	c->skips_reply = skips;
	c->replies_off = skips ? c->replies_off : text_is(r->argv[2], "off");
	r->silent = skips || c->replies_off;
	reply_ok(&r->reply);
}

void clients_tracking(struct request *r)
{
	if (text_is(r->argv[2], "off"))
		reply_ok(&r->reply);
	else
		reply_error(
			&r->reply,
			"ERR Cairn does not support key tracking at the gateway" REPLY_USE_HOSTED
			", or disable client-side caching");
}

/* ---- CLIENT INFO, LIST and KILL ---- */

static void add_field(struct buffer *out, const char *name, struct text value)
{
	buffer_printf(out, " %s=", name);
	buffer_add(out, value);
}

/* Clients expect all of Redis's fields. Those that describe Redis internals are 0. */
static void describe(const struct connection *c, struct buffer *out)
{
	const struct transaction *t = &c->transaction;
	uint64_t now_ns = c->gateway->alarms.now_ns;
	const char *flags = pubsub_count(c) > 0 ? "P" : t->is_open ? "x" : "N";

	buffer_printf(out, "id=%" PRIu64 " addr=%s laddr=%s fd=%d", c->id, c->address,
		      c->own_address, c->fd);
	add_field(out, "name", buffer_text(&c->label[CONNECTION_NAME]));
	buffer_printf(out,
		      " age=%" PRIu64 " idle=%" PRIu64
		      " flags=%s db=%d sub=%zu psub=%zu ssub=%zu multi=%d"
		      " qbuf=%zu qbuf-free=%zu argv-mem=%zu multi-mem=%zu rbs=0 rbp=0 obl=0 oll=0"
		      " omem=%zu tot-mem=%zu events=r cmd=%s",
		      (now_ns - c->opened_ns) / NSEC_PER_SEC,
		      (now_ns - c->received_ns) / NSEC_PER_SEC, flags,
		      share_is_partial(&c->share) ? 0 : c->db, c->subscribed[PUBSUB_CHANNEL].count,
		      c->subscribed[PUBSUB_PATTERN].count, c->subscribed[PUBSUB_SHARDED].count,
		      t->is_open ? (int)t->count : -1, c->in.bytes, c->in.capacity - c->in.bytes,
		      c->in_flight_bytes, t->bytes, c->out.bytes, c->account.bytes,
		      c->command ? c->command->name : "NULL");
	add_field(out, "user", connection_user_name(c));
	buffer_printf(out, " redir=-1 resp=%d", c->resp3 ? 3 : 2);
	add_field(out, "lib-name", buffer_text(&c->label[CONNECTION_LIBRARY]));
	add_field(out, "lib-ver", buffer_text(&c->label[CONNECTION_VERSION]));
	buffer_printf(out, " tot-net-in=%" PRIu64 " tot-net-out=%" PRIu64 " tot-cmds=%" PRIu64 "\n",
		      c->received_bytes, c->meter.bytes_out, c->meter.commands);
}

void clients_info(struct request *r)
{
	struct buffer line = { 0 };

	describe(r->connection, &line);
	reply_lines(&r->reply, buffer_text(&line));
	buffer_free(&line);
}

static bool is_same(struct text wanted, struct text is)
{
	return !wanted.data || text_equal(wanted, is);
}

static bool passes(const struct connection *c, const struct filter *f)
{
	return !connection_is_over(c) && (f->id == 0 || (uint64_t)f->id == c->id) &&
	       (!f->type.data || text_is(f->type, pubsub_count(c) > 0 ? "pubsub" : "normal")) &&
	       is_same(f->user, connection_user_name(c)) &&
	       is_same(f->address, text_of(c->address)) &&
	       is_same(f->own_address, text_of(c->own_address));
}

static bool read_option(struct request *r, struct text name, struct text value, struct filter *f)
{
	uint64_t hash;

	if (text_is(name, "id"))
		return (text_integer(value, &f->id) && f->id > 0) ||
		       reply_error(&r->reply, "ERR client-id should be greater than 0");
	if (text_is(name, "type") && !text_is(value, "normal") && !text_is(value, "pubsub") &&
	    !text_is(value, "master") && !text_is(value, "replica") && !text_is(value, "slave"))
		return reply_error(&r->reply, "ERR Unknown client type '%.*s'", TEXT_SHOWN(value));
	if (text_is(name, "user") && !table_find(&r->gateway->acl.users, value, &hash))
		return reply_error(&r->reply, "ERR No such user '%.*s'", TEXT_SHOWN(value));
	if (text_is(name, "type"))
		f->type = value;
	else if (text_is(name, "user"))
		f->user = value;
	else if (text_is(name, "addr"))
		f->address = value;
	else if (text_is(name, "laddr"))
		f->own_address = value;
	else if (text_is(name, "skipme") && (text_is(value, "yes") || text_is(value, "no")))
		f->spares_self = text_is(value, "yes");
	else
		return reply_error(&r->reply, REPLY_SYNTAX);
	return true;
}

static bool read_filter(struct request *r, struct filter *f)
{
	for (uint32_t i = 2; i + 1 < r->argc; i += 2)
		if (!read_option(r, r->argv[i], r->argv[i + 1], f))
			return false;
	return r->argc % 2 == 0 || reply_error(&r->reply, REPLY_SYNTAX);
}

static bool is_named(const struct request *r, const struct connection *c)
{
	int64_t id;

	for (uint32_t i = 3; i < r->argc; i++)
		if (text_integer(r->argv[i], &id) && (uint64_t)id == c->id)
			return true;
	return false;
}

void clients_list(struct request *r)
{
	bool by_ids = r->argc > 3 && r->argc < 1024 && text_is(r->argv[2], "id");
	struct buffer lines = { 0 };
	struct filter f = { 0 };

	if (!by_ids && !read_filter(r, &f))
		return;
	group_lock(r->gateway);
	GROUP_FOREACH (m, r->gateway) {
		LIST_FOREACH (link, &m->connections) {
			const struct connection *c = CONTAINER(link, struct connection, link);

			if (passes(c, &f) && (!by_ids || is_named(r, c)))
				describe(c, &lines);
		}
	}
	group_unlock(r->gateway);
	reply_lines(&r->reply, buffer_text(&lines));
	buffer_free(&lines);
}

void clients_kill(struct request *r)
{
	struct filter f = { .spares_self = r->argc > 3 };
	int64_t count = 0;

	if (r->argc == 3)
		f.address = r->argv[2];
	else if (!read_filter(r, &f))
		return;
	group_lock(r->gateway);
	GROUP_FOREACH (m, r->gateway) {
		LIST_FOREACH (link, &m->connections) {
			struct connection *c = CONTAINER(link, struct connection, link);

			if (!passes(c, &f) || (c == r->connection && f.spares_self))
				continue;
			(c == r->connection ? connection_end : connection_kill)(c);
			count++;
		}
	}
	group_unlock(r->gateway);
	if (r->argc > 3)
		reply_integer(&r->reply, count);
	else if (count > 0)
		reply_ok(&r->reply);
	else
		reply_error(&r->reply, "ERR No such client");
}
