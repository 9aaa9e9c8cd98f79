/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/acl/user.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/redis/data/server_commands.h"

#define NAME_BYTES_MAX 256u

#define READ_ONLY "%R~"

#define RULE_FOREACH(rule, u, which)                                  \
	for (struct text rest = buffer_text(&(u)->list[which]), rule; \
	     buffer_take_field(&rest, &rule);)

struct user *user_new(struct text name)
{
	struct user *u = buffer_alloc(NULL, sizeof(*u) + name.bytes);

	*u = (struct user) { .entry.name = { u->name, name.bytes }, .references = 1 };
	memcpy(u->name, name.data, name.bytes);
	user_apply(u, text_of("reset"));
	return u;
}

struct user *user_retain(struct user *u)
{
	u->references++;
	return u;
}

void user_free(struct user *u)
{
	if (--u->references > 0)
		return;
	for (enum user_list i = 0; i < USER_LISTS; i++)
		buffer_free(&u->list[i]);
	buffer_release(NULL, u, 0);
}

static bool is_word(struct text t)
{
	for (size_t i = 0; i < t.bytes; i++)
		if (t.data[i] <= ' ')
			return false;
	return t.bytes > 0;
}

bool user_is_name(struct text name)
{
	return is_word(name) && name.bytes <= NAME_BYTES_MAX;
}

/* Remove a rule from a list. Returns false if it was not there. */
static bool drop(struct user *u, enum user_list which, struct text dropped)
{
	struct buffer *list = &u->list[which];

	RULE_FOREACH (rule, u, which) {
		if (!text_equal(rule, dropped))
			continue;
		list->bytes -= 4 + rule.bytes;
		memmove(list->data + list->bytes - rest.bytes, rest.data, rest.bytes);
		return true;
	}
	return false;
}

static void add(struct user *u, enum user_list which, struct text rule)
{
	drop(u, which, rule);
	buffer_add_field(&u->list[which], rule);
}

struct text user_hash(struct text password, uint8_t buf[USER_HASH_BYTES])
{
	uint8_t digest[SHA256_DIGEST_LENGTH];

	buf[0] = '#';
	text_of_hex(SHA256(password.data, password.bytes, digest), sizeof(digest), buf + 1);
	return (struct text) { buf, USER_HASH_BYTES };
}

static bool is_hash(struct text t)
{
	for (size_t i = 0; i < t.bytes; i++)
		if (!memchr("0123456789abcdef", t.data[i], 16))
			return false;
	return t.bytes == USER_HASH_BYTES - 1;
}

static const char *apply_password(struct user *u, uint8_t sign, struct text given)
{
	uint8_t buf[USER_HASH_BYTES];
	struct text hash = user_hash(given, buf);

	if ((sign == '#' || sign == '!') && !is_hash(given))
		return "The password hash must be exactly 64 characters and contain only lowercase"
		       " hexadecimal characters";
	if (sign == '#' || sign == '!')
		memcpy(buf + 1, given.data, given.bytes);
	if (sign == '<' || sign == '!')
		return drop(u, USER_PASSWORDS, hash) ? NULL
						     : "The password you are trying to remove from "
						       "the user does not exist";
	add(u, USER_PASSWORDS, hash);
	u->needs_no_password = false;
	return NULL;
}

/*
 * A misspelt denial must not pass unnoticed. Only a later server can have other names, and they are
 * accepted for a user that is limited to hosted databases.
 */
static bool is_known(const struct user *u, struct text name)
{
	return server_commands_has(name) ||
	       (name.bytes > 0 && name.data[0] != '@' && u->list[USER_HOSTED].bytes > 0);
}

static const char *apply_commands(struct user *u, struct text rule)
{
	struct text name = text_from(rule, 1);
	bool is_category = name.bytes > 0 && name.data[0] == '@', all = text_is(name, "@all");
	enum command_category category = command_category_named(text_from(name, is_category));
	const struct command *named = command_named(name), *c;

	if (is_category ? !all && category == COMMAND_CATEGORY_COUNT : !named) {
		if (!is_known(u, name))
			return "Unknown command or category name in ACL";
		add(u, USER_COMMANDS, rule);
		return NULL;
	}
	for (size_t i = 0; (c = command_at(i)); i++)
		if (all || (is_category ? command_is(c, category)
					: named && (c == named || command_is_subcommand(c, named))))
			u->may[i] = rule.data[0] == '+';
	if (all)
		u->list[USER_COMMANDS].bytes = 0;
	add(u, USER_COMMANDS, rule);
	return NULL;
}

/* Apply a keyword rule. Returns false if the keyword is unknown. */
static bool apply_word(struct user *u, struct text rule)
{
	static const char *const same[][2] = {
		{ "allkeys", "~*" },
		{ "allchannels", "&*" },
		{ "allcommands", "+@all" },
		{ "nocommands", "-@all" },
		{ "reset", "off resetpass resetkeys resetchannels -@all" },
		{ "sanitize-payload", "" },
		{ "skip-sanitize-payload", "" },
	};

	if (text_is(rule, "reset"))
		u->list[USER_HOSTED].bytes = 0;
	for (size_t i = 0; i < ARRAY_LEN(same); i++) {
		if (!text_is(rule, same[i][0]))
			continue;
		for (struct text rest = text_of(same[i][1]); rest.bytes > 0;)
			user_apply(u, text_split(&rest, ' '));
		return true;
	}
	if (text_is(rule, "on") || text_is(rule, "off")) {
		u->is_on = text_is(rule, "on");
	} else if (text_is(rule, "nopass") || text_is(rule, "resetpass")) {
		u->needs_no_password = text_is(rule, "nopass");
		u->list[USER_PASSWORDS].bytes = 0;
	} else if (text_is(rule, "resetkeys")) {
		u->has_all_keys = false;
		u->list[USER_KEYS].bytes = 0;
	} else if (text_is(rule, "resetchannels")) {
		u->list[USER_CHANNELS].bytes = 0;
	} else {
		return false;
	}
	return true;
}

static const char *apply_hosted(struct user *u, struct text rule)
{
	struct text given = text_from(rule, strlen(HOSTED_USER_RULE));
	char name[HOSTED_NAME_BYTES + 1] = "";

	memcpy(name, given.data, min_u64(given.bytes, HOSTED_NAME_BYTES));
	if (!hosted_name_is_valid(name))
		return "Not the name of a hosted database; see cairnctl hosted list";
	add(u, USER_HOSTED, rule);
	return NULL;
}

const char *user_apply(struct user *u, struct text rule)
{
	uint8_t sign = rule.bytes > 0 ? rule.data[0] : 0;

	if (memchr("><#!", sign, 4))
		return apply_password(u, sign, text_from(rule, 1));
	if (!is_word(rule))
		return "Syntax error";
	if (sign == '+' || sign == '-')
		return apply_commands(u, rule);
	if (text_begins(rule, text_of(HOSTED_USER_RULE)))
		return apply_hosted(u, rule);
	if (text_begins(rule, text_of("%RW~")))
		rule = text_from(rule, 3);
	if (rule.data[0] == '~' || text_begins(rule, text_of(READ_ONLY))) {
		add(u, USER_KEYS, rule);
		u->has_all_keys |= text_is(rule, "~*");
	} else if (sign == '&') {
		add(u, USER_CHANNELS, rule);
	} else if (sign == '%' || sign == '(') {
		return "Selectors and write-only keys are not supported; use ~ or %R~";
	} else if (!apply_word(u, rule)) {
		return "Syntax error";
	}
	return NULL;
}

void user_confine(struct user *u)
{
	static const char rules[] =
		"resetkeys resetchannels -@all +@connection -@admin -@dangerous "
		"+subscribe +unsubscribe +psubscribe +punsubscribe";

	for (struct text rest = text_of(rules); rest.bytes > 0 && u->list[USER_HOSTED].bytes > 0;)
		user_apply(u, text_split(&rest, ' '));
}

void user_write_list(const struct user *u, enum user_list list, struct buffer *out)
{
	RULE_FOREACH (rule, u, list) {
		buffer_add(out, rule);
		buffer_add(out, text_of(rest.bytes > 0 ? " " : ""));
	}
}

void user_write(const struct user *u, struct buffer *out)
{
	buffer_add(out, text_of("user "));
	buffer_add(out, u->entry.name);
	buffer_printf(out, " %s%s", u->is_on ? "on" : "off", u->needs_no_password ? " nopass" : "");
	for (enum user_list i = 0; i < USER_LISTS; i++) {
		buffer_add(out, text_of(u->list[i].bytes > 0 ? " " : ""));
		user_write_list(u, i, out);
	}
}

struct user *user_read(struct text line)
{
	bool is_user = text_is(text_split(&line, ' '), "user"), understood = true;
	struct text name = text_split(&line, ' ');

	if (!is_user || !user_is_name(name))
		return NULL;
	struct user *u = user_new(name);

	while (line.bytes > 0)
		understood &= user_apply(u, text_split(&line, ' ')) == NULL;
	u->is_on &= understood;
	return u;
}

bool user_has_password(const struct user *u, const uint8_t hash[USER_HASH_BYTES])
{
	bool has = false;

	RULE_FOREACH (known, u, USER_PASSWORDS)
		has |= CRYPTO_memcmp(known.data, hash, USER_HASH_BYTES) == 0;
	return has;
}

bool user_may_use(const struct user *u, struct text key, bool writes)
{
	if (u->has_all_keys)
		return true;
	RULE_FOREACH (rule, u, USER_KEYS) {
		bool reads_only = rule.data[0] == '%';

		if (!(reads_only && writes) &&
		    text_matches(text_from(rule, reads_only ? strlen(READ_ONLY) : 1), key))
			return true;
	}
	return false;
}

uint32_t user_write_prefixes(const struct user *u, struct text *prefixes, uint32_t max)
{
	uint32_t count = 0;

	RULE_FOREACH (rule, u, USER_KEYS)
		if (rule.data[0] != '%' && count++ < max)
			prefixes[count - 1] = text_literal(text_from(rule, 1));
	if (!u->has_all_keys && count != 0 && count <= max)
		return count;
	prefixes[0] = text_of("");
	return 1;
}

bool user_may_use_channel(const struct user *u, struct text channel, bool is_pattern)
{
	RULE_FOREACH (rule, u, USER_CHANNELS) {
		struct text pattern = text_from(rule, 1);

		if (text_is(pattern, "*") ||
		    (is_pattern ? text_equal(pattern, channel) : text_matches(pattern, channel)))
			return true;
	}
	return false;
}
