/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/rdb_translate.h"

#include "mgmt/import/redis/rdb_reader.h"

#define SIGNATURE_BYTES	    9u
#define LISTPACK_HEAD_BYTES 6u

enum {
	TYPE_STREAM = 21,
	TYPE_EARLY_TABLE = 22, /* the release candidates of Redis 7.4 store no earliest expiry */
	TYPE_EARLY_LISTPACK = 23,
	TYPE_EXPIRING_TABLE = 24,
	TYPE_EXPIRING_LISTPACK = 25,
	TYPE_STREAM_IDMP = 26, /* adds the state of idempotent producers */
	TYPE_STREAM_NACK = 27, /* also adds each group's released entries */
	OPCODE_FIRST = 240,
	OPCODE_SLOT = 244,
	OPCODE_FUNCTION = 245,
	OPCODE_IDLE = 248,
	OPCODE_FREQUENCY = 249,
	OPCODE_AUX = 250,
	OPCODE_RESIZE = 251,
	OPCODE_EXPIRY = 252,
	OPCODE_SELECT = 254,
	OPCODE_END = 255,
};

/*
 * What follows a type and its key, or an opcode: 'l' is a length, 's' a string, 'i' a stream ID and
 * a digit that many bytes. Parentheses stand for a count and that many repetitions. The translation
 * omits 'L', which is a length, and 'Z', which is a count that must be zero.
 */
#define STREAM(group_end) "(ss)llllllll(slll(i8l)(s88(i))" group_end ")"

static const char *const layouts[256] = {
	[0] = "s",     /* string */
	[2] = "(s)",   /* set */
	[4] = "(ss)",  /* hash */
	[5] = "(s8)",  /* sorted set */
	[11] = "s",    /* set of integers */
	[16] = "s",    /* small hash */
	[17] = "s",    /* small sorted set */
	[18] = "(ls)", /* list */
	[20] = "s",    /* small set */
	[TYPE_STREAM] = (STREAM("")),
	[TYPE_STREAM_IDMP] = (STREAM("") "LLZLL"),
	[TYPE_STREAM_NACK] = (STREAM("Z") "LLZLL"),
	[OPCODE_SLOT] = "lll",
	[OPCODE_FUNCTION] = "s",
	[OPCODE_IDLE] = "l",
	[OPCODE_FREQUENCY] = "1",
	[OPCODE_AUX] = "ss",
	[OPCODE_RESIZE] = "ll",
};

/* Commands must follow all RDB data, so one pass writes to `data` and another to `commands`. */
struct pass {
	struct rdb_reader in;
	FILE *data, *commands; /* either may be NULL */
	const uint8_t *copied; /* the input before this has been written or omitted */
	const uint8_t *record; /* the start of the current key, including its expiry time */
	uint64_t db, expiry_ms;
	struct buffer key, field, value, time, listpack;
	int64_t rewritten;
	const char *obstacle; /* in the current key */
};

/* Replaces the input from `from` up to the reader's position. */
static void replace(struct pass *p, const uint8_t *from, struct text with)
{
	if (p->data) {
		(void)fwrite(p->copied, 1, (size_t)(from - p->copied), p->data);
		(void)fwrite(with.data, 1, with.bytes, p->data);
	}
	p->copied = p->in.rest.data;
}

static void refuse(struct pass *p, const char *obstacle)
{
	if (!p->in.is_bad)
		p->obstacle = obstacle;
	p->in.is_bad = true;
}

static const char *end_of_group(const char *layout)
{
	for (int depth = 0;; layout++) {
		depth += (*layout == '(') - (*layout == ')');
		if (depth == 0)
			return layout;
	}
}

static void walk(struct pass *p, const char *layout)
{
	for (; *layout && *layout != ')'; layout++) {
		const uint8_t *from = p->in.rest.data;

		if (*layout == '(') {
			for (uint64_t n = rdb_reader_length(&p->in); n > 0 && !p->in.is_bad; n--)
				walk(p, layout + 1);
			layout = end_of_group(layout);
		} else if (*layout == 's') {
			rdb_reader_string(&p->in, NULL);
		} else if (*layout == 'l') {
			rdb_reader_length(&p->in);
		} else if (*layout == 'L' || *layout == 'Z') {
			if (rdb_reader_length(&p->in) != 0 && *layout == 'Z')
				refuse(p, "is a stream that uses XNACK or IDMP");
			replace(p, from, text_of(""));
		} else {
			rdb_reader_bytes(&p->in, *layout == 'i' ? 16 : (uint64_t)(*layout - '0'));
		}
	}
}

/* ---- hashes with expiring fields ---- */

#define EMIT(p, ...) emit(p, (struct text[]) { __VA_ARGS__, { NULL, 0 } })

static void emit(const struct pass *p, const struct text *words)
{
	size_t count = 0;

	if (!p->commands)
		return;
	while (words[count].data)
		count++;
	fprintf(p->commands, "*%zu\r\n", count);
	for (; words->data; words++) {
		fprintf(p->commands, "$%zu\r\n", words->bytes);
		(void)fwrite(words->data, 1, words->bytes, p->commands);
		fputs("\r\n", p->commands);
	}
}

static void emit_field(const struct pass *p, struct text expiry_ms)
{
	struct text key = buffer_text(&p->key), field = buffer_text(&p->field);

	EMIT(p, text_of("HSET"), key, field, buffer_text(&p->value));
	if (!text_is(expiry_ms, "0"))
		EMIT(p, text_of("HPEXPIREAT"), key, expiry_ms, text_of("FIELDS"), text_of("1"),
		     field);
}

static void emit_table(struct pass *p, uint64_t earliest_ms)
{
	uint8_t digits[TEXT_INTEGER_BYTES];

	for (uint64_t n = rdb_reader_length(&p->in); n > 0 && !p->in.is_bad; n--) {
		uint64_t delay = rdb_reader_length(&p->in); /* 0 without a TTL */

		rdb_reader_string(&p->in, &p->field);
		rdb_reader_string(&p->in, &p->value);
		emit_field(p,
			   text_of_integer(delay ? (int64_t)(earliest_ms + delay - 1) : 0, digits));
	}
}

static void emit_listpack(struct pass *p)
{
	rdb_reader_string(&p->in, &p->listpack);
	struct rdb_reader r = { .rest = buffer_text(&p->listpack) };

	rdb_reader_bytes(&r, LISTPACK_HEAD_BYTES);
	while (r.rest.bytes > 1 && !r.is_bad) {
		rdb_reader_element(&r, &p->field);
		rdb_reader_element(&r, &p->value);
		rdb_reader_element(&r, &p->time);
		emit_field(p, buffer_text(&p->time));
	}
	p->in.is_bad |= rdb_reader_number(&r, 1) != 0xff;
}

static void emit_hash(struct pass *p, uint8_t type)
{
	/* A table's times count from the earliest, which is 1 if they are absolute. */
	uint64_t earliest_ms = type >= TYPE_EXPIRING_TABLE ? rdb_reader_number(&p->in, 8) : 1;
	uint8_t digits[TEXT_INTEGER_BYTES];

	EMIT(p, text_of("SELECT"), text_of_integer((int64_t)p->db, digits));
	if (type == TYPE_EXPIRING_TABLE || type == TYPE_EARLY_TABLE)
		emit_table(p, earliest_ms);
	else
		emit_listpack(p);
	if (p->expiry_ms != 0)
		EMIT(p, text_of("PEXPIREAT"), buffer_text(&p->key),
		     text_of_integer((int64_t)p->expiry_ms, digits));
	replace(p, p->record, text_of(""));
}

/* ---- the file ---- */

static void take_key(struct pass *p, uint8_t type)
{
	if (type == TYPE_STREAM_IDMP || type == TYPE_STREAM_NACK)
		replace(p, p->in.rest.data - 1, (struct text) { &(uint8_t) { TYPE_STREAM }, 1 });
	rdb_reader_string(&p->in, &p->key);
	if (type >= TYPE_EARLY_TABLE && type <= TYPE_EXPIRING_LISTPACK)
		emit_hash(p, type);
	else if (layouts[type])
		walk(p, layouts[type]);
	else
		refuse(p, "has a type such as an array, a vector set or a module's");
	p->rewritten += type > TYPE_STREAM;
	p->expiry_ms = 0;
}

static void take_records(struct pass *p)
{
	for (uint8_t code;
	     !p->in.is_bad && (code = (uint8_t)rdb_reader_number(&p->in, 1)) != OPCODE_END;) {
		if (code < OPCODE_FIRST)
			take_key(p, code);
		else if (code == OPCODE_EXPIRY)
			p->expiry_ms = rdb_reader_number(&p->in, 8);
		else if (code == OPCODE_SELECT)
			p->db = rdb_reader_length(&p->in);
		else if (layouts[code])
			walk(p, layouts[code]);
		else
			p->in.is_bad = true;
		if (code != OPCODE_EXPIRY && code != OPCODE_IDLE && code != OPCODE_FREQUENCY)
			p->record = p->in.rest.data;
	}
}

static int64_t run(struct text file, struct pass p, char problem[RDB_TRANSLATE_PROBLEM_BYTES])
{
	static const uint8_t no_checksum[8];
	struct buffer *const buffers[] = { &p.key, &p.field, &p.value, &p.time, &p.listpack };

	p.in.rest = file;
	p.copied = rdb_reader_bytes(&p.in, SIGNATURE_BYTES).data;
	p.record = p.in.rest.data;
	take_records(&p);
	file.bytes -= p.in.rest.bytes;
	uint64_t checksum = rdb_reader_number(&p.in, 8);

	replace(&p, file.data + file.bytes, (struct text) { no_checksum, sizeof(no_checksum) });
	p.in.is_bad |= p.data && checksum != 0 && checksum != rdb_reader_checksum(file);
	if (p.obstacle)
		snprintf(problem, RDB_TRANSLATE_PROBLEM_BYTES,
			 "the key '%.*s' %s, which Valkey lacks", TEXT_SHOWN(buffer_text(&p.key)),
			 p.obstacle);
	else if (p.in.is_bad)
		snprintf(problem, RDB_TRANSLATE_PROBLEM_BYTES,
			 "the data is corrupt, or has a module's or an unknown record before byte "
			 "%zu",
			 file.bytes);
	for (size_t i = 0; i < ARRAY_LEN(buffers); i++)
		buffer_free(buffers[i]);
	return p.in.is_bad ? -1 : p.rewritten;
}

int64_t rdb_translate(struct text file, FILE *out, char problem[RDB_TRANSLATE_PROBLEM_BYTES])
{
	int64_t count = run(file, (struct pass) { .data = out }, problem);

	return count > 0 && out ? run(file, (struct pass) { .commands = out }, problem) : count;
}
