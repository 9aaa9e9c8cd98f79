/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/command_info.h"

#include <ctype.h>

#include "mgmt/redis/data/server_commands.h"

#define COMMAND_FOREACH(c) for (const struct command *c = command_at(0); c; c = next_command(c))

static const struct command *next_command(const struct command *c)
{
	return command_at(command_index(c) + 1);
}

static bool is_top(const struct command *c)
{
	return !strchr(c->name, '|');
}

/* Count a command's subcommands, or the top-level commands if parent is NULL. */
static size_t count_subcommands(const struct command *parent)
{
	size_t count = 0;

	COMMAND_FOREACH (c)
		count += parent ? command_is_subcommand(c, parent) : is_top(c);
	return count;
}

/* Return the Redis command group. A container command takes that of its first subcommand. */
static const char *group_of(const struct command *c)
{
	static const struct {
		enum command_category category;
		const char *name;
	} groups[] = { { COMMAND_STRING, "string" },	   { COMMAND_KEYSPACE, "generic" },
		       { COMMAND_BITMAP, "bitmap" },	   { COMMAND_HASH, "hash" },
		       { COMMAND_PUBSUB, "pubsub" },	   { COMMAND_TRANSACTION, "transactions" },
		       { COMMAND_SCRIPTING, "scripting" }, { COMMAND_CONNECTION, "connection" } };

	for (size_t i = 0; i < ARRAY_LEN(groups); i++)
		if (command_is(c->run || c->serve ? c : next_command(c), groups[i].category))
			return groups[i].name;
	return "server";
}

static void reply_flags(struct reply *r, const struct command *c)
{
	const struct {
		bool set;
		const char *name;
	} flags[] = {
		{ command_is(c, COMMAND_WRITE), "write" },
		{ command_is(c, COMMAND_READ), "readonly" },
		{ c->flags & COMMAND_GROWS, "denyoom" },
		{ command_is(c, COMMAND_ADMIN), "admin" },
		{ command_is(c, COMMAND_PUBSUB), "pubsub" },
		{ command_is(c, COMMAND_FAST), "fast" },
		{ c->flags & COMMAND_OFFLINE, "stale" },
		{ c->flags & COMMAND_NO_AUTH, "no_auth" },
		{ c->flags & COMMAND_NO_MULTI, "no_multi" },
		{ c->flags & COMMAND_NUMKEYS, "movablekeys" },
	};
	size_t count = 0;

	for (size_t i = 0; i < ARRAY_LEN(flags); i++)
		count += flags[i].set;
	reply_set(r, count);
	for (size_t i = 0; i < ARRAY_LEN(flags); i++)
		if (flags[i].set)
			reply_status(r, flags[i].name);
}

static void reply_categories(struct reply *r, const struct command *c)
{
	reply_set(r, (size_t)__builtin_popcount(c->categories) + command_is(c, COMMAND_SLOW));
	for (enum command_category k = 0; k < COMMAND_CATEGORY_COUNT; k++)
		if (command_is(c, k))
			buffer_printf(&r->out, "+@%s\r\n", command_category_name(k));
}

/* Report key access as the ACL treats it: a write may also reveal the value. */
static void reply_access(struct reply *r, const struct command *c)
{
	reply_set(r, command_writes(c) ? 3 : 2);
	reply_status(r, command_writes(c) ? "RW" : "RO");
	reply_status(r, "access");
	if (command_writes(c))
		reply_status(r, "update");
}

/* Write one step of a key specification. `names` labels the numbers, separated by spaces. */
static void reply_search(struct reply *r, const char *type, const char *names,
			 const int64_t *number)
{
	struct text rest = text_of(names);

	reply_map(r, 2);
	reply_string(r, "type");
	reply_string(r, type);
	reply_string(r, "spec");
	reply_map(r, strchr(names, ' ') ? 3 : 1);
	while (rest.bytes > 0) {
		reply_bulk(r, text_split(&rest, ' '));
		reply_integer(r, *number++);
	}
}

static void reply_key_specs(struct reply *r, const struct command *c)
{
	bool counts = c->flags & COMMAND_NUMKEYS;
	int64_t last = c->last_key < 0 ? -1 : c->last_key - c->first_key;

	reply_set(r, counts || c->key_step != 0);
	if (!counts && c->key_step == 0)
		return;
	reply_map(r, 3);
	reply_string(r, "flags");
	reply_access(r, c);
	reply_string(r, "begin_search");
	reply_search(r, "index", "index", (int64_t[]) { counts ? 2 : c->first_key });
	reply_string(r, "find_keys");
	if (counts)
		reply_search(r, "keynum", "keynumidx firstkey keystep", (int64_t[]) { 0, 1, 1 });
	else
		reply_search(r, "range", "lastkey keystep limit",
			     (int64_t[]) { last, c->key_step, 0 });
}

/* Cluster clients route a sharded channel by the positions that they use for keys. */
static struct command with_channels_as_keys(struct command c)
{
	if (c.flags & COMMAND_SHARDED) {
		c.first_key = c.key_step = 1;
		c.last_key = c.arity < 0 ? -1 : 1;
	}
	return c;
}

static void reply_command(struct reply *r, const struct command *c)
{
	const struct command routed = with_channels_as_keys(*c);

	reply_array(r, 10);
	reply_string(r, c->name);
	reply_integer(r, c->arity);
	reply_flags(r, c);
	reply_integer(r, routed.first_key);
	reply_integer(r, routed.last_key);
	reply_integer(r, routed.key_step);
	reply_categories(r, c);
	reply_set(r, 0);
	reply_key_specs(r, &routed);
	reply_array(r, count_subcommands(c));
	for (const struct command *s = next_command(c); s && command_is_subcommand(s, c);
	     s = next_command(s))
		reply_command(r, s);
}

static void reply_all(struct reply *r)
{
	reply_array(r, count_subcommands(NULL));
	COMMAND_FOREACH (c)
		if (is_top(c))
			reply_command(r, c);
}

void command_info_all(struct request *r)
{
	if (r->argc > 1)
		request_unknown_subcommand(r);
	else
		reply_all(&r->reply);
}

void command_info_count(struct request *r)
{
	reply_integer(&r->reply, (int64_t)count_subcommands(NULL));
}

void command_info_some(struct request *r)
{
	if (r->argc == 2) {
		reply_all(&r->reply);
		return;
	}
	reply_array(&r->reply, r->argc - 2);
	for (uint32_t i = 2; i < r->argc && !r->reply.too_long; i++) {
		const struct command *c = command_named(r->argv[i]);

		if (c)
			reply_command(&r->reply, c);
		else
			reply_null(&r->reply);
	}
}

static bool passes(const struct command *c, struct text filter, struct text argument)
{
	if (text_is(filter, "pattern"))
		return text_matches(argument, text_of(c->name));
	return text_is(filter, "aclcat") && command_is(c, command_category_named(argument));
}

void command_info_list(struct request *r)
{
	const struct text *a = r->argv;
	struct reply names = reply_temporary(&r->reply);
	size_t count = 0;

	if (r->argc != 2 &&
	    (r->argc != 5 || !text_is(a[2], "filterby") ||
	     !(text_is(a[3], "pattern") || text_is(a[3], "aclcat") || text_is(a[3], "module")))) {
		reply_error(&r->reply, REPLY_SYNTAX);
		return;
	}
	if (r->argc == 5 && !call_is_pattern(&r->reply, a[4]))
		return;
	COMMAND_FOREACH (c) {
		if (r->argc == 5 && !passes(c, a[3], a[4]))
			continue;
		reply_string(&names, c->name);
		count++;
	}
	reply_array(&r->reply, count);
	reply_take(&r->reply, &names);
}

static void reply_docs(struct reply *r, const struct command *c)
{
	size_t below = count_subcommands(c);

	reply_string(r, c->name);
	reply_map(r, below ? 4 : 3);
	reply_string(r, "summary");
	reply_string(r, c->summary);
	reply_string(r, "since");
	reply_string(r, "1.0.0"); /* required by redis-cli */
	reply_string(r, "group");
	reply_string(r, group_of(c));
	if (below == 0)
		return;
	reply_string(r, "subcommands");
	reply_map(r, below);
	for (const struct command *s = next_command(c); s && command_is_subcommand(s, c);
	     s = next_command(s))
		reply_docs(r, s);
}

void command_info_docs(struct request *r)
{
	bool named[COMMANDS_MAX] = { false };
	struct reply docs = reply_temporary(&r->reply);
	size_t count = 0;

	for (uint32_t i = 2; i < r->argc; i++)
		if (command_named(r->argv[i]))
			named[command_index(command_named(r->argv[i]))] = true;
	COMMAND_FOREACH (c) {
		if (r->argc == 2 ? !is_top(c) : !named[command_index(c)])
			continue;
		reply_docs(&docs, c);
		count++;
	}
	reply_map(&r->reply, count);
	reply_take(&r->reply, &docs);
}

void command_info_keys(struct request *r)
{
	const struct text *argv = &r->argv[2];
	const struct command *c = command_find(argv, r->argc - 2);
	bool flags = text_is(r->argv[1], "getkeysandflags");

	if (!c) {
		reply_error(&r->reply, "ERR Invalid command specified");
	} else if (c->key_step == 0 && !(c->flags & COMMAND_NUMKEYS)) {
		reply_error(&r->reply, "ERR The command has no key arguments");
	} else if (!command_takes(c, r->argc - 2)) {
		reply_error(&r->reply, "ERR Invalid number of arguments specified for command");
	} else {
		uint32_t count = command_key_count(c, argv, r->argc - 2);

		reply_array(&r->reply, count);
		for (uint32_t i = 0; i < count; i++) {
			if (flags)
				reply_array(&r->reply, 2);
			reply_bulk(&r->reply, argv[command_key_at(c, i)]);
			if (flags)
				reply_access(&r->reply, c);
		}
	}
}

/* Append command names in upper case. */
static void add_names(struct buffer *out, const char *names)
{
	for (; *names; names++)
		buffer_printf(out, "%c", *names == '|' ? ' ' : toupper(*names));
}

void command_info_help(struct request *r)
{
	const struct command *parent = command_named(r->argv[0]);

	reply_array(&r->reply, count_subcommands(parent) + 1);
	reply_status(&r->reply, parent->summary);
	COMMAND_FOREACH (c) {
		if (!command_is_subcommand(c, parent))
			continue;
		buffer_printf(&r->reply.out, "+");
		add_names(&r->reply.out, c->name);
		buffer_printf(&r->reply.out, ": %s\r\n", c->summary);
	}
}

/* ---- the manual ---- */

static void add_commands(struct buffer *out)
{
	const char *group = "";

	buffer_printf(out,
		      "| Group | Commands |\n"
		      "|---|---|");
	COMMAND_FOREACH (c) {
		bool is_first = strcmp(group, group_of(c)) != 0;

		if (!is_top(c))
			continue;
		if (is_first)
			buffer_printf(out, "%s\n| %s | ", *group ? " |" : "", group_of(c));
		group = group_of(c);
		buffer_printf(out, is_first ? "" : ", ");
		add_names(out, c->name);
		for (const struct command *s = next_command(c); s && command_is_subcommand(s, c);
		     s = next_command(s))
			buffer_printf(out, "%s%s", s == next_command(c) ? " (" : " ",
				      strchr(s->name, '|') + 1);
		buffer_printf(out, count_subcommands(c) ? ")" : "");
	}
	buffer_printf(out, " |\n");
}

void command_info_manual(struct buffer *out)
{
	const struct command_refusal *refusal;

	add_commands(out);
	buffer_printf(out,
		      "\n"
		      "| Unsupported | Reason or alternative |\n"
		      "|---|---|\n");
	for (size_t i = 0; (refusal = command_refusal_at(i)); i++) {
		buffer_printf(out, "| ");
		add_names(out, refusal->names);
		buffer_printf(out, " | %s |\n", refusal->reason);
	}
}
