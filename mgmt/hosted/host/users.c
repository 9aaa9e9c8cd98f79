/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/users.h"

#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/redis/gateway/acl/user_line.h"

#define ENTRY_FOREACH(field, list) \
	for (struct text rest_ = buffer_text(list), field; buffer_take_field(&rest_, &field);)

/* MONITOR is absent, because it would show the host's barriers, each of which causes another. */
static const char *const harmless[] = {
	"acl|dryrun",  "acl|getuser",	 "acl|list",	 "acl|log",    "acl|users",
	"client|list", "client|unblock", "commandlog|*", "config|get", "config|resetstat",
	"lastsave",    "latency|*",	 "module|list",	 "role",       "slowlog|*",
};

/* These are not administrative, but open connections, fork or suspend the server. */
static const char *const harmful[] = { "migrate", "script|debug" };

/* The gateway applies these to the permitted keys, but the server ignores key patterns for them. */
static const char *const read_all[] = { "-keys", "-scan", "-randomkey", "-clusterscan" };
static const char *const write_all[] = { "-flushdb", "-flushall", "-swapdb" };

/* ---- the server's commands ---- */

static bool take_line(struct text *rest, uint8_t type, int64_t *ret_number)
{
	struct text line = text_split(rest, '\n');

	return line.bytes > 2 && line.data[0] == type &&
	       text_integer((struct text) { line.data + 1, line.bytes - 2 }, ret_number) &&
	       *ret_number >= 0;
}

static bool take_strings(struct text reply, struct buffer *out)
{
	int64_t count, bytes;

	if (!take_line(&reply, '*', &count))
		return false;
	for (int64_t i = 0; i < count; i++) {
		if (!take_line(&reply, '$', &bytes) || (uint64_t)bytes + 2 > reply.bytes)
			return false;
		buffer_add_field(out, (struct text) { reply.data, (size_t)bytes });
		reply = text_from(reply, (size_t)bytes + 2);
	}
	return count > 0;
}

static bool has_field(const struct buffer *list, struct text wanted)
{
	ENTRY_FOREACH (field, list) {
		size_t same = 0;

		while (field.bytes == wanted.bytes && same < field.bytes &&
		       text_lower(field.data[same]) == text_lower(wanted.data[same]))
			same++;
		if (same == field.bytes && same == wanted.bytes)
			return true;
	}
	return false;
}

static void deny(struct users *u, struct text name)
{
	store_u32(buffer_reserve(&u->denials, 4), (uint32_t)name.bytes + 1);
	u->denials.bytes += 4;
	buffer_add(&u->denials, text_of("-"));
	buffer_add(&u->denials, name);
}

static bool is_harmless(struct text name)
{
	for (size_t i = 0; i < ARRAY_LEN(harmless); i++)
		if (text_matches(text_of(harmless[i]), name))
			return true;
	return false;
}

bool users_init(struct users *u, struct text commands, struct text administrative)
{
	struct buffer names = { 0 };
	bool is_valid =
		take_strings(commands, &u->commands) && take_strings(administrative, &names);

	ENTRY_FOREACH (name, &names)
		if (!is_harmless(name))
			deny(u, name);
	for (size_t i = 0; i < ARRAY_LEN(harmful); i++)
		if (has_field(&u->commands, text_of(harmful[i])))
			deny(u, text_of(harmful[i]));
	buffer_free(&names);
	return is_valid;
}

bool users_set_writes(struct users *u, struct text writes)
{
	return take_strings(writes, &u->writes);
}

bool users_set_categories(struct users *u, struct text categories)
{
	return take_strings(categories, &u->categories);
}

bool users_is_write(const struct users *u, struct text command)
{
	return has_field(&u->writes, command);
}

void users_free(struct users *u)
{
	buffer_free(&u->writes);
	buffer_free(&u->categories);
	buffer_free(&u->commands);
	buffer_free(&u->denials);
}

/* ---- commands ---- */

static void add_words(struct buffer *words, const char *text)
{
	for (struct text rest = text_of(text); rest.bytes > 0;)
		buffer_add_field(words, text_split(&rest, ' '));
}

/* Append the words as a command, and free them. */
static void emit(struct buffer *words, struct buffer *out)
{
	size_t count = 0;

	ENTRY_FOREACH (word, words)
		count++;
	buffer_printf(out, "*%zu\r\n", count);
	ENTRY_FOREACH (word, words) {
		buffer_printf(out, "$%zu\r\n", word.bytes);
		buffer_add(out, word);
		buffer_add(out, text_of("\r\n"));
	}
	buffer_free(words);
}

static void emit_named(const char *start, struct text name, const char *end, struct buffer *out)
{
	struct buffer words = { 0 };

	add_words(&words, start);
	buffer_add_field(&words, name);
	add_words(&words, end);
	emit(&words, out);
}

uint32_t users_disable(struct text name, struct buffer *out)
{
	emit_named("ACL SETUSER", name, "reset", out);
	emit_named("CLIENT KILL USER", name, "", out);
	return 2;
}

/* ---- the stored users: "user NAME RULE..." per line, as user_write() formats them ---- */

static bool may_use_database(const struct users *u, struct text line)
{
	bool is_limited = false;

	USER_LINE_FOREACH (rule, line) {
		if (text_begins(rule, text_of(HOSTED_USER_RULE)) &&
		    text_equal(text_from(rule, strlen(HOSTED_USER_RULE)), text_of(u->database)))
			return true;
		is_limited |= user_line_is_limit(rule);
	}
	return !is_limited;
}

static bool is_known_rule(struct text rule)
{
	bool is_flag = text_is(rule, "on") || text_is(rule, "nopass");

	return memchr("#~%&+-", rule.data[0], 6) || is_flag || user_line_is_limit(rule);
}

/* As in the gateway, an unknown rule disables its user. A selector would escape the denials. */
static bool is_on(struct text line)
{
	USER_LINE_FOREACH (rule, line)
		if (!is_known_rule(rule))
			return false;
	return user_line_has(line, text_of("on"));
}

static bool is_admitted(const struct users *u, struct text line, bool needs_password)
{
	bool lacks_password = needs_password && user_line_has(line, text_of("nopass"));

	return is_on(line) && may_use_database(u, line) && !lacks_password;
}

static bool is_enabled(const struct users *u, struct text line)
{
	return is_admitted(u, line, u->needs_password);
}

static bool was_enabled(const struct users *u, struct text line)
{
	return is_admitted(u, line, u->needed_password);
}

static void add_denials(const struct users *u, const char *const *rules, size_t count,
			struct buffer *words)
{
	for (size_t i = 0; i < count; i++)
		if (has_field(&u->commands, text_of(rules[i] + 1)))
			buffer_add_field(words, text_of(rules[i]));
}

static bool has_name(const struct users *u, struct text name)
{
	if (!text_begins(name, text_of("@")))
		return has_field(&u->commands, name);
	return text_is(name, "@all") || has_field(&u->categories, text_from(name, 1));
}

static void add_rules(const struct users *u, struct text line, struct buffer *words)
{
	const struct text all_keys = text_of("~*"), all_channels = text_of("&*");
	bool has_all_keys = user_line_has(line, all_keys),
	     has_all_channels = user_line_has(line, all_channels);

	USER_LINE_FOREACH (rule, line) {
		uint8_t sign = rule.data[0];

		/* The server rejects other patterns after one that matches everything. */
		if ((has_all_keys && (sign == '~' || sign == '%') && !text_equal(rule, all_keys)) ||
		    (has_all_channels && sign == '&' && !text_equal(rule, all_channels)))
			continue;
		/* It also rejects a command or category that only other releases have. */
		if ((sign == '+' || sign == '-') && !has_name(u, text_from(rule, 1)))
			continue;
		if (!user_line_is_limit(rule))
			buffer_add_field(words, rule);
	}
	if (!has_all_keys)
		add_denials(u, write_all, ARRAY_LEN(write_all), words);
	if (!has_all_keys && !user_line_has(line, text_of("%R~*")))
		add_denials(u, read_all, ARRAY_LEN(read_all), words);
	buffer_add(words, buffer_text(&u->denials));
}

static void emit_user(const struct users *u, struct text line, struct buffer *out)
{
	struct buffer words = { 0 };

	add_words(&words, "ACL SETUSER");
	buffer_add_field(&words, user_line_name(line));
	add_words(&words, "reset");
	if (is_enabled(u, line))
		add_rules(u, line, &words);
	emit(&words, out);
}

/* As in the gateway, the first line for a name counts. The result is empty if there is none. */
static struct text find_line(struct text stored, struct text name)
{
	while (stored.bytes > 0) {
		struct text line = text_split(&stored, '\n');

		if (text_equal(user_line_name(line), name))
			return line;
	}
	return text_of(text_equal(name, text_of("default")) ? USER_DEFAULT_LINE : "");
}

/* The server does not report which password a client used, so any removal counts. */
static bool revokes(const struct users *u, struct text before, struct text after)
{
	if (!was_enabled(u, before))
		return false;
	if (!is_enabled(u, after) || user_line_has(after, text_of("nopass")))
		return !is_enabled(u, after);
	USER_LINE_FOREACH (rule, before)
		if ((rule.data[0] == '#' || text_is(rule, "nopass")) && !user_line_has(after, rule))
			return true;
	return false;
}

/* A line is empty if the user does not exist. */
static void change_user(const struct users *u, struct text before, struct text after,
			struct buffer *out, struct buffer *names)
{
	struct text name = user_line_name(after.bytes > 0 ? after : before);
	bool is_same = text_equal(before, after) && was_enabled(u, before) == is_enabled(u, after);

	if (is_same || name.bytes == 0 || text_equal(name, text_of(USERS_INTERNAL)))
		return;
	if (after.bytes > 0)
		emit_user(u, after, out);
	else
		emit_named("ACL DELUSER", name, "", out);
	buffer_add_field(names, name);
	if (after.bytes > 0 && revokes(u, before, after)) {
		emit_named("CLIENT KILL USER", name, "", out);
		buffer_add_field(names, name);
	}
}

void users_change(const struct users *u, const struct text *before, struct text after,
		  struct buffer *out, struct buffer *names)
{
	const struct text none = text_of(""), usual = text_of("default");

	change_user(u, before ? find_line(*before, usual) : none, find_line(after, usual), out,
		    names);
	for (struct text rest = after; rest.bytes > 0;) {
		struct text line = text_split(&rest, '\n'), name = user_line_name(line);

		if (!text_equal(name, usual) && find_line(after, name).data == line.data)
			change_user(u, before ? find_line(*before, name) : none, line, out, names);
	}
	for (struct text rest = before ? *before : none; rest.bytes > 0;) {
		struct text line = text_split(&rest, '\n');

		if (find_line(after, user_line_name(line)).bytes == 0)
			change_user(u, line, none, out, names);
	}
}

bool users_have_password(struct text stored)
{
	while (stored.bytes > 0) {
		struct text line = text_split(&stored, '\n');

		USER_LINE_FOREACH (rule, line)
			if (rule.data[0] == '#' && is_on(line))
				return true;
	}
	return false;
}
