/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/op.h"

#include <stdio.h>

#include "mgmt/redis/resp/reply.h"

#define SHOWN_BYTES 16u /* of a word in a description */

/* ARGV holds each step's guard, its number of words, and the words. */
static const char script[] =
	"local replies, i = {}, 1 "
	"while i <= #ARGV do "
	"local last, reply = i + 1 + tonumber(ARGV[i + 1]), {ok = 'SKIPPED'} "
	"if ARGV[i] == '-' or redis.call('exists', ARGV[i]) == 1 then "
	"reply = redis.pcall(unpack(ARGV, i + 2, last)) end "
	"replies[#replies + 1] = reply i = last + 1 end "
	"return replies";

/*
 * K stands for the keys, P for pairs of keys and values, V for the value, N for the number, F for
 * the field, T for the TTL and D for the date.
 */
static const char *const forms[VERBS] = {
	[VERB_GET] = "get K",
	[VERB_STRLEN] = "strlen K",
	[VERB_EXISTS] = "exists K",
	[VERB_MGET] = "mget K",
	[VERB_PTTL] = "pttl K",
	[VERB_HMGET] = "hmget K 0 1",
	[VERB_SET] = "set K V",
	[VERB_SET_NX] = "set K V nx",
	[VERB_SET_XX] = "set K V xx",
	[VERB_SET_PX] = "set K V px T",
	[VERB_SET_KEEPTTL] = "set K V keepttl",
	[VERB_GETSET] = "getset K V",
	[VERB_GETDEL] = "getdel K",
	[VERB_APPEND] = "append K V",
	[VERB_INCRBY] = "incrby K N",
	[VERB_DEL] = "del K",
	[VERB_MSET] = "mset P",
	[VERB_MSETNX] = "msetnx P",
	[VERB_RENAME] = "rename K",
	[VERB_RENAMENX] = "renamenx K",
	[VERB_COPY] = "copy K replace",
	[VERB_PEXPIRE] = "pexpire K T",
	[VERB_PEXPIREAT] = "pexpireat K D",
	[VERB_PERSIST] = "persist K",
	[VERB_HSET] = "hset K F N",
	[VERB_HINCRBY] = "hincrby K F N",
	[VERB_HDEL] = "hdel K F",
};

/* The words of one command. */
struct words {
	struct reply encoded;
	uint32_t count;
	uint32_t history;
};

static struct text padded(char *buf, int bytes, uint32_t wanted)
{
	if (wanted > (uint32_t)bytes)
		memset(buf + bytes, '.', wanted - bytes);
	return (struct text) { (uint8_t *)buf, max_u32(bytes, wanted) };
}

struct text op_value(const struct step *s, uint32_t i)
{
	static char buf[OP_VALUE_BYTES_MAX];

	must(s->value_bytes <= sizeof(buf));
	return padded(buf,
		      snprintf(buf, sizeof(buf), "%s%u%u", s->value_bytes ? "v" : "", s->number, i),
		      s->value_bytes);
}

uint8_t op_keys(const struct op *op)
{
	uint32_t keys = 0;

	for (const struct step *s = op->step; s < op->step + op->step_count; s++) {
		keys |= s->declared | (1u << s->guard >> 1);
		for (uint32_t i = 0; i < s->key_count; i++)
			keys |= 1u << s->key[i];
	}
	return (uint8_t)keys;
}

bool op_may_write(const struct op *op)
{
	for (const struct step *s = op->step; s < op->step + op->step_count; s++)
		if (s->verb >= VERB_SET || s->script_steps > 0)
			return true;
	return false;
}

/* ---- encoding ---- */

static void add_word(struct words *w, struct text word)
{
	reply_bulk(&w->encoded, word);
	w->count++;
}

static void add_number(struct words *w, uint64_t number)
{
	uint8_t buf[TEXT_INTEGER_BYTES];

	add_word(w, text_of_integer((int64_t)number, buf));
}

static void add_key(struct words *w, uint32_t key)
{
	char buf[1024];

	must(plan.key_bytes <= sizeof(buf));
	add_word(w, padded(buf, snprintf(buf, sizeof(buf), "%c%u", 'a' + key, w->history),
			   plan.key_bytes));
}

static void add_keys(struct words *w, const struct step *s, bool with_values)
{
	for (uint32_t i = 0; i < s->key_count; i++) {
		add_key(w, s->key[i]);
		if (with_values)
			add_word(w, op_value(s, i));
	}
}

static void add_step(struct words *w, const struct step *s)
{
	for (struct text rest = text_of(forms[s->verb]); rest.bytes > 0;) {
		struct text word = text_split(&rest, ' ');
		uint8_t c = word.data[0];

		if (c == 'K' || c == 'P')
			add_keys(w, s, c == 'P');
		else if (c == 'V')
			add_word(w, op_value(s, 0));
		else if (c == 'N' || c == 'F')
			add_number(w, c == 'N' ? s->number : s->field);
		else if (c == 'T' || c == 'D')
			add_number(w, s->ms + (c == 'D' ? RUN_UNIX_MS : 0));
		else
			add_word(w, word);
	}
}

static void add_script(struct words *w, const struct step *first)
{
	add_word(w, text_of("eval"));
	add_word(w, text_of(script));
	add_number(w, (uint64_t)__builtin_popcount(first->declared));
	for (uint32_t key = 0; key < OP_KEYS_MAX; key++)
		if (first->declared >> key & 1)
			add_key(w, key);
	for (const struct step *s = first; s < first + first->script_steps; s++) {
		struct words call = { .history = w->history };

		add_step(&call, s);
		if (s->guard)
			add_key(w, s->guard - 1u);
		else
			add_word(w, text_of("-"));
		add_number(w, call.count);
		w->count += call.count;
		reply_take(&w->encoded, &call.encoded);
	}
}

/* Move the words to `out` as one command. Returns 1. */
static uint32_t end_command(struct words *w, struct buffer *out)
{
	buffer_printf(out, "*%u\r\n", w->count);
	buffer_add(out, buffer_text(&w->encoded.out));
	buffer_free(&w->encoded.out);
	w->count = 0;
	return 1;
}

uint32_t op_encode(const struct op *op, struct buffer *out)
{
	struct words w = { .history = op->history };
	uint32_t count = 0;

	if (op->kind == OP_WATCH || op->kind == OP_UNWATCH) {
		add_word(&w, text_of(op->kind == OP_WATCH ? "watch" : "unwatch"));
		add_keys(&w, op->step, false);
		return end_command(&w, out);
	}
	if (op->kind == OP_EXEC) {
		add_word(&w, text_of("multi"));
		count += end_command(&w, out);
	}
	for (uint32_t i = 0; i < op->step_count; i += max_u32(op->step[i].script_steps, 1)) {
		(op->step[i].script_steps ? add_script : add_step)(&w, &op->step[i]);
		count += end_command(&w, out);
	}
	if (op->kind == OP_EXEC) {
		add_word(&w, text_of("exec"));
		count += end_command(&w, out);
	}
	return count;
}

/* ---- descriptions ---- */

/* Show RESP on one line, without padding or the lengths of strings. */
static void show(struct buffer *out, struct text rest, bool is_request)
{
	while (rest.bytes > 0) {
		struct text line = text_split(&rest, '\n');

		line.bytes--;
		if (line.data[0] == '$' && line.data[1] != '-')
			continue;
		if (is_request && line.data[0] == '*')
			line = text_of("|");
		if (text_equal(line, text_of(script)))
			line = text_of("SCRIPT");
		if (line.data[0] != '-' && line.bytes > SHOWN_BYTES)
			buffer_printf(out, " %.*s(%zu)", (int)SHOWN_BYTES / 2, line.data,
				      line.bytes);
		else
			buffer_printf(out, " %.*s", TEXT_SHOWN(line));
	}
}

const char *op_describe(const struct op *op)
{
	static struct buffer line;
	struct buffer request = { 0 };

	line.bytes = 0;
	op_encode(op, &request);
	buffer_printf(&line, "op %u.%u of connection %u, sent at %.3f", op->history, op->index,
		      op->connection, (double)op->began_ns / RUN_MS);
	show(&line, buffer_text(&request), true);
	if (op->result != OP_PENDING)
		buffer_printf(&line, " =>");
	show(&line, buffer_text(&op->reply), false);
	buffer_free(&request);
	*buffer_reserve(&line, 1) = '\0';
	return (const char *)line.data;
}
