/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/settings.h"

#include <ctype.h>

#include "mgmt/redis/gateway/gateway.h"

#define AT(field) offsetof(struct settings, field)
#define MIB(n)	  ((uint64_t)(n) << 20)

enum kind { FIXED, NUMBER, SIGNED, TEXT };

static const struct setting {
	const char *name;
	enum kind kind;
	bool may_change;
	bool is_hosted; /* a hosted database supports other values */
	const char *fixed;
	size_t offset;
	uint64_t min; /* the lowest number that CONFIG SET accepts */
} all[] = {
	{ "bind", TEXT, .offset = AT(bind) },
	{ "port", NUMBER, .offset = AT(port) },
	{ "maxclients", NUMBER, .offset = AT(connections_max) },
	{ "maxmemory", NUMBER, true, .offset = AT(maxmemory) },
	{ "maxmemory-clients", NUMBER, true, .offset = AT(memory_bytes), .min = MIB(16) },
	{ "client-query-buffer-limit", NUMBER, .offset = AT(query_bytes) },
	{ "save", TEXT, true, .offset = AT(save) },
	{ "repl-backlog-size", NUMBER, true, .offset = AT(backlog_bytes) },
	{ "slowlog-log-slower-than", SIGNED, true, .offset = AT(slow_us) },
	{ "slowlog-max-len", NUMBER, true, .offset = AT(slow_entries) },
	{ "acllog-max-len", NUMBER, true, .offset = AT(refused_entries) },
	{ "maxmemory-policy", .fixed = "noeviction", .is_hosted = true },
	{ "maxmemory-samples", .fixed = "0" },
	{ "proto-max-bulk-len", .fixed = "1048576" },
	{ "appendonly", .fixed = "yes" },
	{ "appendfsync", .fixed = "always" },
	{ "databases", .fixed = "16" },
	{ "daemonize", .fixed = "no" },
	{ "timeout", .fixed = "0" },
	{ "cluster-enabled", .fixed = "no" },
	{ "replicaof", .fixed = "" },
	{ "slaveof", .fixed = "" },
	{ "notify-keyspace-events", .fixed = "", .is_hosted = true },
};

static struct text value_of(const struct settings *from, const struct setting *s, uint8_t *buf)
{
	const uint8_t *at = (const uint8_t *)from + s->offset;

	if (s->kind == NUMBER || s->kind == SIGNED)
		return text_of_integer((int64_t)load_u64(at), buf);
	return text_of(s->kind == TEXT ? (const char *)at : s->fixed);
}

static bool is_asked_for(const struct request *r, const struct setting *s)
{
	for (uint32_t i = 2; i < r->argc; i++)
		if (text_is(r->argv[i], s->name) || text_matches(r->argv[i], text_of(s->name)))
			return true;
	return false;
}

void settings_get(struct request *r)
{
	struct reply pairs = reply_temporary(&r->reply);
	uint8_t buf[TEXT_INTEGER_BYTES];
	size_t count = 0;

	for (uint32_t i = 2; i < r->argc; i++)
		if (!call_is_pattern(&r->reply, r->argv[i]))
			return;
	for (const struct setting *s = all; s < all + ARRAY_LEN(all); s++) {
		if (!is_asked_for(r, s))
			continue;
		reply_string(&pairs, s->name);
		reply_bulk(&pairs, value_of(&r->gateway->settings, s, buf));
		count++;
	}
	reply_map(&r->reply, count);
	reply_take(&r->reply, &pairs);
}

/* Parse a size such as 100, 1k, 1kb or 10% (of maxmemory). Returns NULL or an error message. */
static const char *read_bytes(struct text t, uint64_t maxmemory, uint64_t *ret_bytes)
{
	static const char *const units[] = { "", "b", "k", "kb", "m", "mb", "g", "gb" };
	static const int64_t factors[] = { 1,	    1,	     1000,	 1 << 10,
					   1000000, 1 << 20, 1000000000, 1 << 30 };
	struct text digits = { t.data, 0 };
	int64_t number;

	while (digits.bytes < t.bytes && isdigit(t.data[digits.bytes]))
		digits.bytes++;
	t = text_from(t, digits.bytes);
	if (!text_integer(digits, &number))
		return "argument must be a memory value";
	if (text_is(t, "%")) {
		*ret_bytes = maxmemory / 100 * (uint64_t)number;
		return number <= 100 ? NULL : "percentage argument must be less or equal to 100";
	}
	for (size_t i = 0; i < ARRAY_LEN(units); i++) {
		if (text_is(t, units[i]) && number <= INT64_MAX / factors[i]) {
			*ret_bytes = (uint64_t)(number * factors[i]);
			return NULL;
		}
	}
	return "argument must be a memory value";
}

/* Apply one setting. Returns NULL or an error message. */
static const char *change(struct settings *to, const struct setting *s, struct text value)
{
	uint8_t buf[TEXT_INTEGER_BYTES], *at = (uint8_t *)to + s->offset;
	uint64_t bytes = 0;

	if (text_equal(value, value_of(to, s, buf)))
		return NULL;
	if (s->is_hosted)
		return "can't set immutable config: the gateway supports no other "
		       "value" REPLY_USE_HOSTED;
	if (!s->may_change)
		return s->kind == FIXED
			       ? "can't set immutable config: Cairn supports no other value"
			       : "can't set immutable config: see [redis] in node.toml";
	if (s->kind == TEXT) {
		if (value.bytes >= SETTINGS_TEXT_BYTES)
			return "argument is too long";
		memcpy(at, value.data, value.bytes);
		at[value.bytes] = 0;
		return NULL;
	}
	if (s->kind == SIGNED)
		return text_integer(value, (int64_t *)at)
			       ? NULL
			       : "argument couldn't be parsed into an integer";
	const char *error = read_bytes(value, to->maxmemory, &bytes);

	store_u64(at, bytes);
	return error ? error : bytes < s->min ? "argument must be at least 16mb" : NULL;
}

static bool change_all(struct request *r, struct settings *to)
{
	uint32_t seen = 0;

	for (uint32_t i = 2; i < r->argc; i += 2) {
		uint32_t n = 0;

		while (n < ARRAY_LEN(all) && !text_is(r->argv[i], all[n].name))
			n++;
		if (n == ARRAY_LEN(all))
			return reply_error(
				&r->reply,
				"ERR Unknown option or number of arguments for CONFIG SET - '%.*s'",
				TEXT_SHOWN(r->argv[i]));
		const char *error =
			seen >> n & 1 ? "duplicate parameter" : change(to, &all[n], r->argv[i + 1]);

		if (error)
			return reply_error(
				&r->reply,
				"ERR CONFIG SET failed (possibly related to argument '%s') - %s",
				all[n].name, error);
		seen |= 1u << n;
	}
	return true;
}

static void apply(struct request *r)
{
	group_lock(r->gateway);
	struct settings changed = r->gateway->settings;

	if (change_all(r, &changed)) {
		GROUP_FOREACH (m, r->gateway) {
			m->settings = changed;
			m->memory.limit = changed.memory_bytes;
		}
		reply_ok(&r->reply);
	}
	group_unlock(r->gateway);
}

static size_t store_maxmemory(struct job *j, struct item *item)
{
	struct request *r = CONTAINER(j, struct request, job);
	struct settings changed = r->gateway->settings;

	reply_clear(&r->reply);
	if (change_all(r, &changed))
		acl_store_maxmemory(item, changed.maxmemory);
	return 0;
}

static void stored(struct job *j, enum outcome outcome)
{
	struct request *r = CONTAINER(j, struct request, job);

	if (outcome == OUTCOME_OK && !reply_is_error(&r->reply))
		apply(r);
	acl_finish_job(j, outcome);
}

void settings_set(struct request *r)
{
	for (uint32_t i = 2; r->argc % 2 == 0 && i < r->argc; i += 2) {
		if (!text_is(r->argv[i], "maxmemory"))
			continue;
		r->job = (struct job) { .run = store_maxmemory, .done = stored };
		queue_add_urgent(&r->gateway->queues, text_of(ACL_KEY), &r->job);
		return;
	}
	if (r->argc % 2 != 0)
		reply_error(&r->reply, REPLY_ARITY, r->command->name);
	else
		apply(r);
	request_finish(r, OUTCOME_OK);
}

void settings_rewrite(struct request *r)
{
	reply_error(&r->reply,
		    "ERR the gateway cannot rewrite its configuration; edit [redis] in node.toml, "
		    "then run systemctl reload cairn");
}
