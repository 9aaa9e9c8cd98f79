/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/session.h"

#include "replication/core/base.h"

/* These never block, and can be repeated. */
static const char *const reads[] = { "get",	"mget",	     "exists",	 "strlen", "ttl",
				     "pttl",	"type",	     "hget",	 "hmget",  "hgetall",
				     "hexists", "hlen",	     "llen",	 "lindex", "lrange",
				     "scard",	"sismember", "smembers", "zcard",  "zscore",
				     "zrange",	"xlen",	     NULL };
static const char *const setups[] = { "auth", "hello", "select", NULL };
static const char *const transactions[] = { "multi", "exec", "discard", NULL };
static const char *const endings[] = { "reset", "quit", NULL };
/* The subcommands of CLIENT that are known not to affect reads. */
static const char *const labels[] = { "setname", "getname", "setinfo", "id",
				      "info",	 "list",    "capa",    NULL };

static bool is_among(struct text word, const char *const *names)
{
	uint8_t initial = word.bytes > 0 ? text_lower(word.data[0]) : 0;

	for (; *names; names++)
		if (initial == (uint8_t)(*names)[0] && text_is(word, *names))
			return true;
	return false;
}

static void add_setup(struct session *s, struct text input, uint64_t bytes)
{
	s->is_private = s->in_transaction || bytes > input.bytes ||
			s->setup.bytes + bytes > SESSION_SETUP_BYTES;
	if (s->is_private)
		return;
	buffer_add(&s->setup, text_from(input, input.bytes - bytes));
	s->setup_count++;
}

static void note_change(struct session *s, uint64_t number)
{
	uint64_t distance = number + 1 - s->stable_from;

	s->setups = (distance < 64 ? s->setups << distance : 0) | 1;
	s->stable_from = number + 1;
}

void session_take_command(struct session *s, uint64_t number, const struct framer *f,
			  struct text input)
{
	struct text name = framer_word(f, 0);

	if (s->is_private || is_among(name, reads))
		return;
	s->reads_from = number + 1;
	if (is_among(name, setups)) {
		note_change(s, number);
		add_setup(s, input, f->bytes);
	} else if (is_among(name, transactions)) {
		note_change(s, number);
		s->in_transaction = text_is(name, "multi");
	} else if (text_is(name, "client") && !is_among(framer_word(f, 1), labels)) {
		s->is_private = s->doubtful != 0;
		s->doubtful = number + 1;
	} else {
		s->is_private = is_among(name, endings);
	}
}

/*
 * R13: a setup command that has failed here might succeed on another connection. Any other refused
 * command has changed no state.
 */
void session_take_error(struct session *s, uint64_t number)
{
	uint64_t age = s->stable_from - 1 - number;

	if (number + 1 == s->doubtful)
		s->doubtful = 0;
	s->is_private |= number < s->stable_from && (age >= 64 || (s->setups >> age & 1));
}

/* Remove a header such as "$5\r\n" from a command that the framer has accepted. */
static size_t take_length(struct text *rest)
{
	struct text line = text_split(rest, '\n');
	int64_t length = 0;

	if (line.bytes > 2)
		(void)text_integer((struct text) { line.data + 1, line.bytes - 2 }, &length);
	return min_u64((uint64_t)length, rest->bytes);
}

struct text session_user(const struct session *s)
{
	struct text rest = s->setup.bytes != 0 ? buffer_text(&s->setup) : text_of("");
	struct text user = text_of("default");

	while (rest.bytes > 0) {
		size_t count = take_length(&rest);
		struct text name = text_of(""), previous = name;

		for (size_t i = 0; i < count; i++) {
			size_t bytes = take_length(&rest);
			struct text word = { rest.data, bytes };

			rest = text_from(rest, min_u64(bytes + 2, rest.bytes));
			name = i == 0 ? word : name;
			/* AUTH [USER] PASSWORD, or HELLO N [SETNAME NAME] AUTH USER PASSWORD */
			if (text_is(name, "auth") && i == 1)
				user = count == 3 ? word : text_of("default");
			else if (text_is(name, "hello") && text_is(previous, "auth") &&
				 (i == 3 || (i == 5 && count == 7)))
				user = word;
			previous = word;
		}
	}
	return s->is_private ? text_of("") : user;
}

bool session_can_share(const struct session *s, uint64_t first)
{
	return !s->is_private && s->doubtful == 0 && !s->in_transaction && first >= s->reads_from;
}
