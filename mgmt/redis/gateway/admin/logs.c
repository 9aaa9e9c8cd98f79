/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/logs.h"

#include <stdio.h>

#include "mgmt/redis/gateway/gateway.h"

#define REDACTED      "(redacted)"
#define WORDS_MAX     32u
#define WORD_BYTES    128u
#define COUNT_DEFAULT 10
#define GATHER_NS     (JOURNAL_SHARE_NS * 3 / 2)

/* A subject consists of words. Each is a field that starts with one of these bytes. */
enum visibility { PUBLIC, PRIVATE };

void logs_init(struct gateway *g)
{
	g->logs.slow = (struct journal) { .queues = &g->queues,
					  .key = JOURNAL_KEYS "slow",
					  .count_max = &g->settings.slow_entries };
	g->logs.refused = (struct journal) { .queues = &g->queues,
					     .key = JOURNAL_KEYS "acl",
					     .count_max = &g->settings.refused_entries,
					     .groups = true };
	journal_init(&g->logs.slow);
	journal_init(&g->logs.refused);
}

void logs_free(struct logs *l)
{
	journal_free(&l->slow);
	journal_free(&l->refused);
}

void logs_join(struct logs *l, struct logs *first)
{
	l->slow.memory = &first->slow.own;
	l->refused.memory = &first->refused.own;
}

/* ---- recording ---- */

static void add_word(struct buffer *out, enum visibility visibility, struct text word)
{
	uint8_t field[1 + WORD_BYTES + 48] = { (uint8_t)visibility };
	size_t bytes = 1 + min_u64(word.bytes, WORD_BYTES);

	memcpy(field + 1, word.data, bytes - 1);
	if (word.bytes > WORD_BYTES)
		bytes += (size_t)snprintf((char *)field + bytes, sizeof(field) - bytes,
					  "... (%zu more bytes)", word.bytes - WORD_BYTES);
	buffer_add_field(out, (struct text) { field, bytes });
}

static void add_arguments(struct buffer *out, const struct command *command,
			  const struct text *argv, uint32_t argc)
{
	uint32_t keys = command_takes(command, argc) ? command_key_count(command, argv, argc) : 0;
	uint32_t shown = argc > WORDS_MAX ? WORDS_MAX - 1 : argc, i = 0;
	char more[48];

	for (struct text name = text_of(command->name); name.bytes > 0; i++)
		add_word(out, PUBLIC, text_split(&name, '|'));
	for (uint32_t key = 0; i < shown; i++) {
		bool is_key = key < keys && command_key_at(command, key) == i;

		add_word(out, is_key ? PRIVATE : PUBLIC, is_key ? argv[i] : text_of(REDACTED));
		key += is_key;
	}
	if (shown < argc) {
		snprintf(more, sizeof(more), "... (%u more arguments)", argc - shown);
		add_word(out, PUBLIC, text_of(more));
	}
}

static void add_entry(struct journal *j, const struct connection *c, struct journal_entry e)
{
	struct buffer client = { 0 };

	add_word(&client, PUBLIC, text_of(c->address));
	add_word(&client, PUBLIC, buffer_text(&c->label[CONNECTION_NAME]));
	e.client = buffer_text(&client);
	journal_add(j, e);
	buffer_free(&client);
}

/* Otherwise a slow read of the log would cause a write, which the next scrape would repeat. */
static bool is_about_logs(const struct command *c)
{
	return c->serve == logs_slow_get || c->serve == logs_slow_length ||
	       c->serve == logs_slow_reset;
}

void logs_add_slow(const struct connection *c, const struct command *command,
		   const struct text *argv, uint32_t argc, uint64_t lasted_ns)
{
	struct buffer subject = { 0 };

	if (!command || is_about_logs(command) || c->gateway->settings.slow_entries == 0)
		return;
	add_arguments(&subject, command, argv, argc);
	add_entry(&c->gateway->logs.slow, c,
		  (struct journal_entry) { .amount = lasted_ns / NSEC_PER_USEC,
					   .user = c->user ? c->user->entry.name : text_of(""),
					   .subject = buffer_text(&subject) });
	buffer_free(&subject);
}

void logs_add_refusal(const struct request *r, const struct user *user, const char *reason,
		      struct text object)
{
	const struct connection *c = r->connection;
	bool is_from_script = r->query_bytes == 0;
	bool is_name = strcmp(reason, "key") == 0 || strcmp(reason, "channel") == 0;
	struct buffer subject = { 0 };

	add_word(&subject, PUBLIC, text_of(reason));
	add_word(&subject, PUBLIC,
		 text_of(is_from_script		  ? "lua"
			 : c->transaction.is_open ? "multi"
						  : "toplevel"));
	add_word(&subject, is_name ? PRIVATE : PUBLIC, object);
	/* An unknown name may be a misplaced password. */
	add_entry(&r->gateway->logs.refused, c,
		  (struct journal_entry) { .amount = 1,
					   .user = user ? user->entry.name : text_of(REDACTED),
					   .subject = buffer_text(&subject) });
	buffer_free(&subject);
}

/* ---- replies ---- */

static struct text take_word(struct text *words, bool shows_private)
{
	struct text word;

	if (!buffer_take_field(words, &word) || word.bytes == 0)
		return text_of("");
	return word.data[0] == PUBLIC || shows_private ? text_from(word, 1) : text_of(REDACTED);
}

static bool may_see(const struct request *r, const struct journal_entry *e)
{
	const struct user *u = request_user(r);

	return u && (u->has_all_keys || text_equal(u->entry.name, e->user));
}

static void reply_slow(struct request *r, struct journal_entry e)
{
	struct reply *reply = &r->reply;
	size_t count = 0;

	for (struct text rest = e.subject, word; buffer_take_field(&rest, &word);)
		count++;
	reply_array(reply, 6);
	reply_integer(reply, (int64_t)e.id);
	reply_integer(reply, (int64_t)(e.stamp / USEC_PER_SEC));
	reply_integer(reply, (int64_t)e.amount);
	reply_array(reply, count);
	while (count-- > 0)
		reply_bulk(reply, take_word(&e.subject, may_see(r, &e)));
	reply_bulk(reply, take_word(&e.client, false));
	reply_bulk(reply, take_word(&e.client, false));
}

static void reply_number(struct reply *reply, const char *name, uint64_t number)
{
	reply_string(reply, name);
	reply_integer(reply, (int64_t)number);
}

static void reply_age(struct reply *reply, uint64_t us)
{
	char text[48];

	snprintf(text, sizeof(text), reply->resp3 ? ",%.3f\r\n" : "%.3f",
		 (double)us / USEC_PER_SEC);
	reply_string(reply, "age-seconds");
	if (reply->resp3)
		reply_raw(reply, text_of(text));
	else
		reply_string(reply, text);
}

static void reply_refusal(struct request *r, struct journal_entry e)
{
	static const char *const words[] = { "reason", "context", "object" };
	struct text address = take_word(&e.client, false), name = take_word(&e.client, false);
	struct reply *reply = &r->reply;
	char client[3 * WORD_BYTES];

	reply_map(reply, 10);
	reply_number(reply, "count", e.amount);
	for (size_t i = 0; i < ARRAY_LEN(words); i++) {
		reply_string(reply, words[i]);
		reply_bulk(reply, take_word(&e.subject, may_see(r, &e)));
	}
	reply_string(reply, "username");
	reply_bulk(reply, e.user);
	reply_age(reply, saturating_sub((uint64_t)r->gateway->alarms.unix_us, e.last_us));
	snprintf(client, sizeof(client), "addr=%.*s name=%.*s", TEXT_SHOWN(address),
		 TEXT_SHOWN(name));
	reply_string(reply, "client-info");
	reply_string(reply, client);
	reply_number(reply, "entry-id", e.id);
	reply_number(reply, "timestamp-created", e.stamp / USEC_PER_MSEC);
	reply_number(reply, "timestamp-last-updated", e.last_us / USEC_PER_MSEC);
}

/* ---- commands ---- */

static struct journal *journal_of(const struct request *r)
{
	return r->command->serve == logs_acl ? &r->gateway->logs.refused : &r->gateway->logs.slow;
}

static bool is_reset(const struct request *r)
{
	bool is_acl_reset =
		r->command->serve == logs_acl && r->argc == 3 && text_is(r->argv[2], "reset");

	return r->command->serve == logs_slow_reset || is_acl_reset;
}

static uint64_t count_wanted(const struct request *r)
{
	int64_t count = r->command->serve == logs_slow_length ? -1 : COUNT_DEFAULT;

	if (r->argc == 3)
		(void)text_integer(r->argv[2], &count);
	return r->command->serve == logs_acl ? (uint64_t)max_i64(count, 0) : (uint64_t)count;
}

static void answer(struct request *r)
{
	struct buffer buf = { 0 };
	struct text entries = journal_list(journal_of(r), &buf);
	struct journal_entry e;
	uint64_t count = 0, wanted = count_wanted(r);

	for (struct text rest = entries; count < wanted && journal_take(&rest, &e);)
		count++;
	reply_clear(&r->reply);
	if (r->command->serve == logs_slow_length) {
		reply_integer(&r->reply, (int64_t)count);
	} else {
		reply_array(&r->reply, count);
		while (count-- > 0 && journal_take(&entries, &e))
			(r->command->serve == logs_acl ? reply_refusal : reply_slow)(r, e);
	}
	buffer_free(&buf);
	request_finish(r, OUTCOME_OK);
}

/* Until the job is done, the reply's buffer holds the value. */
static size_t access_run(struct job *j, struct item *item)
{
	struct request *r = CONTAINER(j, struct request, job);

	r->keys_found = item_value(item).bytes > 0;
	journal_run(journal_of(r), item, is_reset(r) ? JOURNAL_RESET : JOURNAL_READ);
	reply_clear(&r->reply);
	buffer_add(&r->reply.out, item_value(item));
	return r->reply.out.bytes;
}

static void start(struct request *r);

static void gathered(struct alarm *t)
{
	start(CONTAINER(t, struct connection, alarm)->waits);
}

static void access_done(struct job *j, enum outcome outcome)
{
	struct request *r = CONTAINER(j, struct request, job);

	if (outcome == OUTCOME_OK)
		journal_learn(journal_of(r), buffer_text(&r->reply.out));
	reply_clear(&r->reply);
	if (is_reset(r)) {
		reply_ok(&r->reply);
		request_finish(r, outcome);
	} else if (outcome == OUTCOME_OK && r->keys_found == 0) {
		/* The other gateways share their entries once they see the new key. */
		connection_wait(r, GATHER_NS, gathered);
	} else {
		answer(r);
	}
}

static void start(struct request *r)
{
	if (r->gateway->cut_off && !is_reset(r)) {
		answer(r);
		return;
	}
	r->job = (struct job) { .run = access_run, .done = access_done };
	queue_add_named(&r->gateway->queues, text_of(journal_of(r)->key), &r->job);
}

static void start_if_valid(struct request *r, int64_t count_min, const char *error)
{
	int64_t count = 0;
	bool has_count = r->argc == 3 && !is_reset(r);

	if (r->argc > 3)
		reply_error(&r->reply, REPLY_ARITY, r->command->name);
	else if (has_count && (!text_integer(r->argv[2], &count) || count < count_min))
		reply_error(&r->reply, "%s", error);
	if (reply_is_error(&r->reply))
		request_finish(r, OUTCOME_OK);
	else
		start(r);
}

void logs_slow_get(struct request *r)
{
	start_if_valid(r, -1, "ERR count should be greater than or equal to -1");
}

void logs_slow_length(struct request *r)
{
	start(r);
}

void logs_slow_reset(struct request *r)
{
	start(r);
}

void logs_acl(struct request *r)
{
	start_if_valid(r, INT64_MIN, REPLY_INTEGER);
}
