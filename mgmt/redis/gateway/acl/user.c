/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/acl/user.h"

#include <openssl/crypto.h>

#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/redis/data/server_commands.h"

#define NAME_BYTES_MAX 256u

#define READ_ONLY "%R~"
#define TWO_LIMITS                                                                            \
	"A user is confined either with db= to databases of the gateway, or with hosted= to " \
	"whole hosted databases; create one user for each"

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
	struct text hash = user_line_hash(given, buf);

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
		{ "reset", "off resetpass resetkeys resetchannels alldbs -@all" },
		{ "clearselectors", "" },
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
	} else if (text_is(rule, "alldbs")) {
		u->list[USER_DATABASES].bytes = 0;
		u->databases = UINT16_MAX;
		u->home = USER_NO_HOME;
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
	if (u->home != USER_NO_HOME)
		return TWO_LIMITS;
	add(u, USER_HOSTED, rule);
	return NULL;
}

/* The rule replaces any earlier one. It is stored in lower case, with its first database first. */
static const char *set_databases(struct user *u, struct user_databases databases)
{
	struct buffer rule = { 0 };

	if (u->list[USER_HOSTED].bytes > 0)
		return TWO_LIMITS;
	if (databases.bitmap == 0)
		buffer_add(&rule, text_of(USER_NO_DB_RULE));
	else
		buffer_printf(&rule, USER_DB_RULE "%u", databases.first);
	for (uint8_t db = 0; db < CALL_DATABASES; db++)
		if ((databases.bitmap >> db & 1) && db != databases.first)
			buffer_printf(&rule, ",%u", db);
	u->list[USER_DATABASES].bytes = 0;
	add(u, USER_DATABASES, buffer_text(&rule));
	buffer_free(&rule);
	u->databases = databases.bitmap;
	u->home = databases.first;
	return NULL;
}

static bool is_db_rule(struct text rule)
{
	size_t bytes = strlen(USER_DB_RULE);

	return rule.bytes >= bytes && text_is((struct text) { rule.data, bytes }, USER_DB_RULE);
}

static const char *apply_databases(struct user *u, struct text rule)
{
	struct user_databases databases;
	const char *error =
		user_line_parse_databases(text_from(rule, strlen(USER_DB_RULE)), &databases);

	return error ? error : set_databases(u, databases);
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
	if (is_db_rule(rule))
		return apply_databases(u, rule);
	if (text_is(rule, USER_NO_DB_RULE))
		return set_databases(u, (struct user_databases) { 0 });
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

/* Sentinel clients check a master with ROLE, and many libraries read settings when they start. */
static bool affects_other_databases(const struct command *c)
{
	if (strcmp(c->name, "role") == 0 || strcmp(c->name, "config|get") == 0)
		return false;
	return command_is(c, COMMAND_ADMIN) || strcmp(c->name, "script|flush") == 0;
}

void user_confine(struct user *u)
{
	static const char rules[] =
		"resetkeys resetchannels -@all +@connection -@admin -@dangerous "
		"+subscribe +unsubscribe +psubscribe +punsubscribe";
	const struct command *c;

	for (struct text rest = text_of(rules); rest.bytes > 0 && u->list[USER_HOSTED].bytes > 0;)
		user_apply(u, text_split(&rest, ' '));
	for (size_t i = 0; u->home != USER_NO_HOME && (c = command_at(i)); i++)
		u->may[i] &= !affects_other_databases(c);
	if (u->databases == 0) /* a confined user's channels belong to a database */
		user_apply(u, text_of("resetchannels"));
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

bool user_may_use_hosted(const struct user *u, struct text name)
{
	RULE_FOREACH (rule, u, USER_HOSTED)
		if (text_equal(text_from(rule, strlen(HOSTED_USER_RULE)), name))
			return true;
	return u->list[USER_HOSTED].bytes == 0 && u->home == USER_NO_HOME;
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
