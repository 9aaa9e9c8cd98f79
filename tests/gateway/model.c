/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/model.h"

#define MS	      ((int64_t)RUN_MS)
#define MOVE_SHIFT_MS 2 /* RENAME and COPY round the remaining TTL */

/* The execution of one operation. */
struct run {
	struct model *model;
	const struct op *op;
	struct text rest; /* of the reply */
	bool compares, differs;
	uint8_t written;
};

/* ---- comparing the reply ---- */

static uint64_t extend_digest(uint64_t digest, struct text t)
{
	for (size_t i = 0; i < t.bytes; i++)
		digest = (digest + t.data[i]) * 0x100000001b3ull;
	return digest;
}

static void expect_line(struct run *r, const char *prefix)
{
	if (r->compares && !r->differs)
		r->differs = !text_begins(text_split(&r->rest, '\n'), text_of(prefix));
}

static void expect_range(struct run *r, uint8_t type, int64_t low, int64_t high)
{
	int64_t number;

	if (!r->compares || r->differs)
		return;
	struct text line = text_split(&r->rest, '\n');

	r->differs = line.bytes < 3 || line.data[0] != type ||
		     !text_integer((struct text) { line.data + 1, line.bytes - 2 }, &number) ||
		     number < low || number > high;
}

static void expect_number(struct run *r, uint8_t type, int64_t number)
{
	expect_range(r, type, number, number);
}

static bool is_string(const struct model_key *k)
{
	return k->type == MODEL_STRING || k->type == MODEL_NUMBER;
}

/* Expect null unless the key is a string. */
static void expect_value(struct run *r, const struct model_key *k)
{
	expect_number(r, '$', is_string(k) ? (int64_t)k->bytes : -1);
	if (is_string(k) && r->compares && !r->differs) {
		r->differs =
			extend_digest(0, (struct text) { r->rest.data, k->bytes }) != k->digest;
		r->rest = text_from(r->rest, k->bytes + 2);
	}
}

/* ---- changing keys ---- */

static struct model_key *modify(struct run *r, uint8_t key)
{
	r->written |= (uint8_t)(1u << key);
	return &r->model->key[key];
}

static void remove_key(struct run *r, uint8_t key)
{
	if (r->model->key[key].type != MODEL_ABSENT)
		*modify(r, key) = (struct model_key) { 0 };
}

/* Keeps the TTL. */
static void set_text(struct model_key *k, struct text value)
{
	k->number = 0;
	k->type = text_integer(value, &k->number) ? MODEL_NUMBER : MODEL_STRING;
	k->bytes = (uint32_t)value.bytes;
	k->digest = extend_digest(0, value);
	memset(k->field, 0, sizeof(k->field));
}

static void set_number(struct model_key *k, int64_t number)
{
	uint8_t buf[TEXT_INTEGER_BYTES];

	set_text(k, text_of_integer(number, buf));
}

static void replace(struct run *r, const struct step *s, uint32_t i)
{
	remove_key(r, s->key[i]);
	set_text(modify(r, s->key[i]), op_value(s, i));
}

/* A TTL starts at some instant of its operation, which has no end if its outcome is unknown. */
static void set_ttl(struct run *r, struct model_key *k, int64_t ttl_ms, int64_t earliest_ns)
{
	k->ttl_ms = max_i64(ttl_ms, 1);
	k->earliest_ns = earliest_ns;
	k->latest_ns = r->compares ? (int64_t)r->op->ended_ns + k->ttl_ms * MS : INT64_MAX;
}

static void expire_in(struct run *r, const struct step *s)
{
	set_ttl(r, modify(r, s->key[0]), s->ms, (int64_t)r->op->began_ns + s->ms * MS / 1000 * 999);
}

/* ---- commands; k is the first key ---- */

static void read_many(struct run *r, const struct step *s, const struct model_key *k)
{
	int64_t count = 0;

	if (s->verb == VERB_MGET)
		expect_number(r, '*', s->key_count);
	for (uint32_t i = 0; i < s->key_count; i++) {
		k = &r->model->key[s->key[i]];
		count += k->type != MODEL_ABSENT;
		if (s->verb == VERB_MGET)
			expect_value(r, k);
		if (s->verb == VERB_DEL)
			remove_key(r, s->key[i]);
	}
	if (s->verb != VERB_MGET)
		expect_number(r, ':', count);
}

static void get(struct run *r, const struct step *s, const struct model_key *k)
{
	if (s->verb == VERB_STRLEN)
		expect_number(r, ':', k->bytes);
	else
		expect_value(r, k);
	if (s->verb == VERB_GETSET)
		replace(r, s, 0);
	if (s->verb == VERB_GETDEL)
		remove_key(r, s->key[0]);
}

static void set(struct run *r, const struct step *s, const struct model_key *k)
{
	if (s->verb == (k->type == MODEL_ABSENT ? VERB_SET_XX : VERB_SET_NX)) {
		expect_number(r, '$', -1);
		return;
	}
	if (s->verb == VERB_SET_KEEPTTL)
		set_text(modify(r, s->key[0]), op_value(s, 0));
	else
		replace(r, s, 0);
	if (s->verb == VERB_SET_PX)
		expire_in(r, s);
	expect_line(r, "+OK");
}

static void set_many(struct run *r, const struct step *s, const struct model_key *k)
{
	bool writes = true;

	for (uint32_t i = 0; i < s->key_count && s->verb == VERB_MSETNX; i++) {
		k = &r->model->key[s->key[i]];
		writes &= k->type == MODEL_ABSENT;
	}
	for (uint32_t i = 0; i < s->key_count && writes; i++)
		replace(r, s, i);
	if (s->verb == VERB_MSETNX)
		expect_number(r, ':', writes);
	else
		expect_line(r, "+OK");
}

static void append(struct run *r, const struct step *s, const struct model_key *k)
{
	struct model_key *changed = modify(r, s->key[0]);
	struct text value = op_value(s, 0);

	changed->type = MODEL_STRING;
	changed->number = 0;
	changed->digest = extend_digest(k->digest, value);
	changed->bytes += (uint32_t)value.bytes;
	expect_number(r, ':', changed->bytes);
}

static void increment(struct run *r, const struct step *s, const struct model_key *k)
{
	if (k->type == MODEL_STRING) {
		expect_line(r, "-ERR value is not an integer");
		return;
	}
	set_number(modify(r, s->key[0]), k->number + s->number);
	expect_number(r, ':', k->number);
}

static void move(struct run *r, const struct step *s, const struct model_key *k)
{
	bool is_taken = r->model->key[s->key[1]].type != MODEL_ABSENT;
	bool moves = k->type != MODEL_ABSENT && !(s->verb == VERB_RENAMENX && is_taken);

	if (k->type == MODEL_ABSENT && s->verb != VERB_COPY)
		expect_line(r, "-ERR no such key");
	else if (s->verb == VERB_RENAME)
		expect_line(r, "+OK");
	else
		expect_number(r, ':', moves);
	if (!moves)
		return;
	*modify(r, s->key[1]) = *k;
	if (k->ttl_ms != 0)
		set_ttl(r, modify(r, s->key[1]), k->ttl_ms, k->earliest_ns - MOVE_SHIFT_MS * MS);
	if (s->verb != VERB_COPY)
		remove_key(r, s->key[0]);
}

static void read_ttl(struct run *r, const struct step *s, const struct model_key *k)
{
	(void)s;
	if (k->ttl_ms != 0)
		expect_range(r, ':', 0, k->ttl_ms);
	else
		expect_number(r, ':', k->type == MODEL_ABSENT ? -2 : -1);
}

static void change_ttl(struct run *r, const struct step *s, const struct model_key *k)
{
	bool changes = s->verb == VERB_PERSIST ? k->ttl_ms != 0 : k->type != MODEL_ABSENT;

	expect_number(r, ':', changes);
	if (!changes)
		return;
	struct model_key *changed = modify(r, s->key[0]);

	if (s->verb == VERB_PEXPIRE)
		expire_in(r, s);
	else if (s->verb == VERB_PEXPIREAT)
		set_ttl(r, changed, s->ms - (int64_t)r->op->began_ns / MS + 1, (s->ms - 1) * MS);
	else
		changed->ttl_ms = changed->earliest_ns = changed->latest_ns = 0;
}

static void read_fields(struct run *r, const struct step *s, const struct model_key *k)
{
	(void)s;
	expect_number(r, '*', OP_FIELDS);
	for (uint32_t i = 0; i < OP_FIELDS; i++) {
		struct model_key field = { 0 };

		if (k->field[i] != 0)
			set_number(&field, k->field[i]);
		expect_value(r, &field);
	}
}

static void set_field(struct run *r, const struct step *s, const struct model_key *k)
{
	int64_t before = k->field[s->field];
	struct model_key *changed = modify(r, s->key[0]);

	changed->type = MODEL_HASH;
	changed->field[s->field] = s->number + (s->verb == VERB_HINCRBY ? before : 0);
	expect_number(r, ':', s->verb == VERB_HINCRBY ? changed->field[s->field] : before == 0);
}

static void delete_field(struct run *r, const struct step *s, const struct model_key *k)
{
	expect_number(r, ':', k->field[s->field] != 0);
	if (k->field[s->field] != 0)
		modify(r, s->key[0])->field[s->field] = 0;
	if (k->field[0] == 0 && k->field[1] == 0)
		remove_key(r, s->key[0]);
}

static const struct {
	void (*run)(struct run *r, const struct step *s, const struct model_key *k);
	enum model_type needs; /* MODEL_ABSENT if any type will do */
} commands[VERBS] = {
	[VERB_GET] = { get, MODEL_STRING },
	[VERB_STRLEN] = { get, MODEL_STRING },
	[VERB_EXISTS] = { .run = read_many },
	[VERB_MGET] = { .run = read_many },
	[VERB_PTTL] = { .run = read_ttl },
	[VERB_HMGET] = { read_fields, MODEL_HASH },
	[VERB_SET] = { .run = set },
	[VERB_SET_NX] = { .run = set },
	[VERB_SET_XX] = { .run = set },
	[VERB_SET_PX] = { .run = set },
	[VERB_SET_KEEPTTL] = { .run = set },
	[VERB_GETSET] = { get, MODEL_STRING },
	[VERB_GETDEL] = { get, MODEL_STRING },
	[VERB_APPEND] = { append, MODEL_STRING },
	[VERB_INCRBY] = { increment, MODEL_STRING },
	[VERB_DEL] = { .run = read_many },
	[VERB_MSET] = { .run = set_many },
	[VERB_MSETNX] = { .run = set_many },
	[VERB_RENAME] = { .run = move },
	[VERB_RENAMENX] = { .run = move },
	[VERB_COPY] = { .run = move },
	[VERB_PEXPIRE] = { .run = change_ttl },
	[VERB_PEXPIREAT] = { .run = change_ttl },
	[VERB_PERSIST] = { .run = change_ttl },
	[VERB_HSET] = { set_field, MODEL_HASH },
	[VERB_HINCRBY] = { set_field, MODEL_HASH },
	[VERB_HDEL] = { delete_field, MODEL_HASH },
};

static void run_step(struct run *r, const struct step *s)
{
	const struct model_key *k = &r->model->key[s->key[0]];
	enum model_type needs = commands[s->verb].needs;

	if (s->script_steps > 0)
		expect_number(r, '*', s->script_steps);
	if (s->guard != 0 && r->model->key[s->guard - 1].type == MODEL_ABSENT)
		expect_line(r, "+SKIPPED");
	else if ((needs == MODEL_STRING && k->type == MODEL_HASH) ||
		 (needs == MODEL_HASH && is_string(k)))
		expect_line(r, "-WRONGTYPE");
	else
		commands[s->verb].run(r, s, k);
}

bool model_apply(struct model *m, const struct op *op, uint8_t *ret_written)
{
	struct run r = { m, op, buffer_text(&op->reply), .compares = op->result == OP_OK };
	int64_t replies = 0;

	for (uint32_t i = 0; i < op->step_count; i += max_u32(op->step[i].script_steps, 1))
		replies++;
	if (op->kind == OP_EXEC)
		expect_number(&r, '*', replies);
	for (uint32_t i = 0; i < op->step_count && !r.differs; i++)
		run_step(&r, &op->step[i]);
	*ret_written = r.written;
	return !r.compares || (!r.differs && r.rest.bytes == 0);
}
