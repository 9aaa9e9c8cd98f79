/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/txn_script.h"

#include "mgmt/cli/args.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/lease/lease_id.h"
#include "mgmt/os/saved_text.h"
#include "replication/core/number.h"

#define WORDS_MAX 6u
#define BLANKS	  " \t"

/* The words of one line, each followed by a NUL. */
struct line {
	struct txn_script *script;
	struct cairn_bytes word[WORDS_MAX + 2];
	unsigned count, next;
};

static const char *const verbs[] = { "get", "put", "del", "incr", "expire", "persist", NULL };

const char *txn_script_verb(const struct cairn_txn_op *op)
{
	if (op->kind == CAIRN_TXN_EXPIRE && op->ttl_ns == CAIRN_ATTACH)
		return "attach";
	return verbs[op->kind - CAIRN_TXN_GET + (op->kind == CAIRN_TXN_EXPIRE && op->ttl_ns == 0)];
}

static bool fail(struct txn_script *script, const char *message)
{
	snprintf(script->error, sizeof(script->error), "%s", message);
	return false;
}

/* Consumes the next word if it is `valid`, and otherwise reports what was expected. */
static bool expect(struct line *l, bool valid, const char *expected)
{
	char *error = l->script->error;

	if (l->next == l->count)
		snprintf(error, sizeof(l->script->error), "expected %s, but the line ends",
			 expected);
	else if (!valid)
		snprintf(error, sizeof(l->script->error), "expected %s, but found '%.100s'",
			 expected, kv_text_show(l->word[l->next]));
	return l->next++ != l->count && valid;
}

/* Splits off a word in double quotes. Returns the rest of the line, or NULL if it is invalid. */
static char *quoted_word(char *in, struct cairn_bytes *word)
{
	char *start = in, *out = in;

	for (in++; *in != '"'; *out++ = *in++) {
		if (in[0] == '\\' && in[1] == '"')
			in++;
		else if (in[0] == '\\')
			*out++ = *in++;
		if (*in == '\0')
			return NULL;
	}
	*word = (struct cairn_bytes) { start, (size_t)(out - start) };
	if (!strchr(BLANKS, in[1]) || !escape_undo(start, &word->bytes))
		return NULL;
	start[word->bytes] = '\0';
	return in + 1;
}

static bool split(struct line *l, char *text)
{
	while (l->count <= WORDS_MAX) {
		text += strspn(text, BLANKS);
		if (*text == '\0')
			break;
		if (*text == '\'')
			return fail(l->script, "use double quotes instead of single quotes");
		if (*text == '"') {
			text = quoted_word(text, &l->word[l->count++]);
			if (!text)
				return fail(l->script,
					    "a quoted word has an invalid escape or a misplaced or "
					    "missing closing quote");
			continue;
		}
		l->word[l->count] = (struct cairn_bytes) { text, strcspn(text, BLANKS) };
		text += l->word[l->count++].bytes;
		if (*text != '\0')
			*text++ = '\0';
	}
	l->word[l->count] = cairn_text("");
	return true;
}

static bool take_word(struct line *l, const char *name)
{
	bool same =
		l->word[l->next].bytes == strlen(name) && strcmp(l->word[l->next].data, name) == 0;

	l->next += same;
	return same;
}

static bool take_choice(struct line *l, const char *const *names, const char *expected,
			unsigned *ret)
{
	for (*ret = 0; names[*ret]; ++*ret)
		if (take_word(l, names[*ret]))
			return true;
	return expect(l, false, expected);
}

static bool take_key(struct line *l, struct cairn_bytes *ret)
{
	*ret = l->word[l->next];
	return expect(l, ret->bytes != 0 && ret->bytes <= CAIRN_KEY_BYTES_MAX,
		      "a key of 1 to 512 bytes");
}

static bool take_value(struct line *l, struct cairn_bytes *ret)
{
	*ret = l->word[l->next];
	return expect(l, ret->bytes <= CAIRN_LARGE_BYTES_MAX, "a value of at most 1 MiB");
}

static bool take_number(struct line *l, int64_t *ret)
{
	struct cairn_bytes w = l->word[l->next];

	return expect(l,
		      w.bytes <= NUMBER_BYTES_MAX && number_parse(w.data, (uint16_t)w.bytes, ret),
		      "a 64-bit integer");
}

static bool take_ttl(struct line *l, uint64_t *ret_ns)
{
	return expect(l,
		      args_time(l->word[l->next].data, ret_ns) && *ret_ns != 0 &&
			      *ret_ns <= CAIRN_TIME_MAX,
		      "a TTL such as 30s");
}

static bool take_lease(struct line *l, struct cairn_txn_op *op)
{
	uint64_t earlier = l->script->lease;

	op->ttl_ns = CAIRN_ATTACH;
	return expect(l, lease_id_parse(l->word[l->next], &l->script->lease),
		      "a lease ID of 16 hexadecimal digits") &&
	       (earlier == 0 || earlier == l->script->lease ||
		fail(l->script, "a transaction can attach keys to only one lease"));
}

static bool take_compare(struct line *l, struct cairn_compare *c)
{
	static const char *const targets[] = { "version", "value", "number", NULL };
	static const char *const relations[] = { "=", "!=", "<", "<=", ">", ">=", NULL };
	unsigned target, relation;

	*c = (struct cairn_compare) { .relation = take_word(l, "exists") ? CAIRN_NOT_EQUAL
									 : CAIRN_EQUAL };
	if (c->relation == CAIRN_NOT_EQUAL || take_word(l, "absent"))
		return take_key(l, &c->key);
	if (!take_choice(l, targets, "exists, absent, version, value or number", &target) ||
	    !take_key(l, &c->key) || !take_choice(l, relations, "=, !=, <, <=, > or >=", &relation))
		return false;
	c->target = (enum cairn_target)target;
	c->relation = (enum cairn_relation)relation;
	if (c->target == CAIRN_TARGET_VALUE)
		return take_value(l, &c->value);
	if (c->target == CAIRN_TARGET_NUMBER)
		return take_number(l, &c->number);
	return take_word(l, "0") ||
	       expect(l, cairn_version_parse(l->word[l->next].data, &c->version) == 0,
		      "a version such as 18.2.3");
}

static bool take_op(struct line *l, struct cairn_txn_op *op)
{
	unsigned verb;

	*op = (struct cairn_txn_op) { .kind = CAIRN_TXN_EXPIRE, .delta = 1 };
	if (take_word(l, "persist"))
		return take_key(l, &op->key);
	if (take_word(l, "attach"))
		return take_key(l, &op->key) && take_lease(l, op);
	if (!take_choice(l, verbs, "get, put, del, incr, expire, persist or attach", &verb) ||
	    !take_key(l, &op->key))
		return false;
	op->kind = (enum cairn_txn_kind)(CAIRN_TXN_GET + verb);
	if (op->kind == CAIRN_TXN_PUT)
		return take_value(l, &op->value) &&
		       (take_word(l, "lease") ? take_lease(l, op)
					      : !take_word(l, "ttl") || take_ttl(l, &op->ttl_ns));
	if (op->kind == CAIRN_TXN_INCR && l->next != l->count)
		return take_number(l, &op->delta);
	return op->kind != CAIRN_TXN_EXPIRE || take_ttl(l, &op->ttl_ns);
}

static bool has_capacity(struct txn_script *script, size_t count)
{
	return count < CAIRN_TXN_KEYS_MAX || fail(script,
						  "at most 1024 lines each may be comparisons, "
						  "then-operations and else-operations");
}

/* The order is fixed, or a line without a keyword after `else` would seem to be in that branch. */
static bool take_statement(struct line *l)
{
	struct txn_script *s = l->script;
	struct cairn_txn_request *q = &s->request;

	if (take_word(l, "if")) {
		if (q->then_count + q->else_count != 0)
			return fail(s, "all comparisons must precede the operations");
		return has_capacity(s, q->compare_count) &&
		       take_compare(l, &s->compares[q->compare_count++]);
	}
	if (take_word(l, "else"))
		return has_capacity(s, q->else_count) && take_op(l, &s->else_ops[q->else_count++]);
	if (q->else_count != 0)
		return fail(s, "after the first else line, every line must start with else");
	(void)take_word(l, "then");
	return has_capacity(s, q->then_count) && take_op(l, &s->then_ops[q->then_count++]);
}

static bool parse_line(struct txn_script *script, char *text)
{
	struct line l = { .script = script };

	text += strspn(text, BLANKS);
	if (*text == '#' || *text == '\0')
		return true;
	return split(&l, text) && take_statement(&l) &&
	       (l.next == l.count ||
		expect(&l, false, "the end of the line (quote words that contain spaces)"));
}

bool txn_script_parse(struct txn_script *script, char *text, size_t bytes)
{
	struct cairn_txn_request *q = &script->request;
	const char *end = text + bytes;

	*q = (struct cairn_txn_request) { .compares = script->compares,
					  .then_ops = script->then_ops,
					  .else_ops = script->else_ops };
	script->lease = 0;
	text += saved_text_mark_bytes(text);
	for (script->line = 1; text < end; script->line++) {
		char *line_end = text + strcspn(text, "\r\n");
		bool crlf = line_end[0] == '\r' && line_end[1] == '\n';

		if (*line_end == '\0' && line_end != end)
			return fail(script,
				    "found a NUL byte; convert the input to UTF-8, or write \\x00 "
				    "in quotes");
		*line_end = '\0';
		if (!parse_line(script, text))
			return false;
		text = line_end + 1 + crlf;
	}
	return q->compare_count + q->then_count + q->else_count != 0 ||
	       fail(script, "the transaction is empty");
}
