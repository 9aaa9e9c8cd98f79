/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Records as text: what export writes import reads, byte for byte; what Windows and spreadsheets
 * make of it is read right or refused, never misread; older exports are read as they always were.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/formats/kv_source.h"
#include "mgmt/formats/kv_text.h"
#include "replication/core/base.h"

#define RECORDS_MAX 8u
#define BYTES_MAX   24u

struct pair {
	uint8_t key[BYTES_MAX], value[BYTES_MAX];
	struct cairn_bytes k, v;
};

static uint64_t state = 88172645463325252ull;

static uint32_t random_below(uint32_t n)
{
	state ^= state << 13;
	state ^= state >> 7;
	state ^= state << 17;
	return (uint32_t)(state >> 20) % n;
}

/* read_all: the records of a text; returns how many, or -EINVAL when it is refused. */
static int read_all(struct cairn_bytes text, const char *format, const struct pair *wanted)
{
	struct kv_source s = { 0 };
	struct kv_format f;
	int count = 0, status;

	assert_true(kv_format_parse(format, &f));
	status = kv_source_open(&s, -1, text, &f);
	while (status == 0) {
		enum kv_taken taken = kv_source_next(&s);

		if (taken == KV_TAKEN_END)
			break;
		if (taken == KV_TAKEN_MALFORMED)
			status = -EBADMSG; /* named, too */
		if (taken == KV_TAKEN_MALFORMED || !wanted)
			continue;
		assert_int_equal(s.key.bytes, wanted[count].k.bytes);
		assert_memory_equal(s.key.data, wanted[count].key, s.key.bytes);
		assert_int_equal(s.value.bytes, wanted[count].v.bytes);
		if (s.value.bytes)
			assert_memory_equal(s.value.data, wanted[count].value, s.value.bytes);
		count++;
	}
	assert_true(status != -EINVAL || (s.cause[0] && s.other[0]));
	kv_source_close(&s);
	return status ? status : count;
}

/* reads: exactly these records: KEY=VALUE, one after the other. */
static void reads(const char *text, size_t bytes, const char *format, const char *const *wanted)
{
	struct pair pairs[RECORDS_MAX] = { 0 };
	int count = 0;

	for (; wanted[count]; count++) {
		const char *equals = strchr(wanted[count], '=');
		struct pair *p = &pairs[count];

		p->k.bytes = (size_t)(equals - wanted[count]);
		p->v.bytes = strlen(equals + 1);
		memcpy(p->key, wanted[count], p->k.bytes);
		memcpy(p->value, equals + 1, p->v.bytes);
	}
	assert_int_equal(read_all((struct cairn_bytes) { text, bytes }, format, pairs), count);
}

#define READS(text, format, ...) \
	reads(text, sizeof(text) - 1, format, (const char *const[]) { __VA_ARGS__, NULL })

/* refused: for this cause, and the format it names reads it. */
static void refused(const char *text, const char *cause, const char *other)
{
	struct cairn_bytes data = cairn_text(text);
	struct kv_source s = { 0 };
	struct kv_format f;

	assert_true(kv_format_parse(NULL, &f));
	assert_int_equal(kv_source_open(&s, -1, data, &f), -EINVAL);
	assert_non_null(strstr(s.cause, cause));
	assert_string_equal(s.other, other);
	assert_true(read_all(data, s.other, NULL) >= 0);
	kv_source_close(&s);
}

static void test_older_exports(void **unused)
{
	(void)unused;
	READS("a\tC:\\new\\table\nb\t\\\nc\t\n", NULL, "a=C:\\new\\table", "b=\\", "c=");
	READS("a\tone\ttwo\nb\t\"x\"\nc\t{\"a\": \"b, c\"}\n", NULL, "a=one\ttwo", "b=\"x\"",
	      "c={\"a\": \"b, c\"}");
	READS("a\tends in CR\r\nb\tand this one does not\n", NULL, "a=ends in CR\r",
	      "b=and this one does not");
	READS("\n\na\tno end", NULL, "a=no end");
	READS("{x}\t1\n{\"key\": \t\"a\"}\n", NULL, "{x}=1", "{\"key\": =\"a\"}");
	READS("a\t\xff\xfe\x01\n", NULL, "a=\xff\xfe\x01");
	READS("a\t1\t2.0.1\nb\t2\t4.0.1\n", "tsv", "a=1\t2.0.1", "b=2\t4.0.1");
	READS("a\t1\r\n", "tsv", "a=1\r");
}

static void test_certain(void **unused)
{
	(void)unused;
	READS("\xef\xbb\xbf"
	      "a\t1\nb\t2\n",
	      NULL, "a=1", "b=2");
	READS("\tescaped\ta\\t\\x62\t\\\\1\\n\n", NULL, "a\tb=\\1\n");
	READS("\tescaped\ta\t1\t2.0.1\nb\t2\t4.0.1\n", NULL, "a=1", "b=2");
	READS("\tescaped\ta\t1\r\nb\t2\r\n", NULL, "a=1", "b=2");
	READS("{\"key\":\"a\",\"value\":{\"base64\":\"/wE=\"},\"version\":\"2.0.1\"}\r\n", NULL,
	      "a=\xff\x01");
	READS("\tescaped\ta\t1\n", "tsv", "a=1");
}

/* Releases without marks exported such values like that. */
static void test_tabs_in_values(void **unused)
{
	(void)unused;
	READS("a\t1\tx\nb\t2\ty\n", NULL, "a=1\tx", "b=2\ty");
}

/* What is no table and no list of objects is not to become one by the format that is named. */
static void test_json_documents(void **unused)
{
	static const char *const texts[] = {
		"[{\"key\":\"a\",\"value\":\"1\"}]\n",
		"[\n  {\n    \"key\": \"a\",\n    \"value\": \"1\"\n  }\n]\n",
		"{\n  \"key\": \"a\",\n  \"value\": \"1\",\n  \"version\": \"1.0.1\"\n}\n",
	};

	(void)unused;
	for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
		struct kv_source s = { 0 };
		struct kv_format f;

		assert_true(kv_format_parse(NULL, &f));
		assert_int_equal(kv_source_open(&s, -1, cairn_text(texts[i]), &f), -EINVAL);
		assert_non_null(strstr(s.cause, "JSON"));
		assert_string_equal(s.other, "json");
		kv_source_close(&s);
	}
}

static void test_refused(void **unused)
{
	(void)unused;
	refused("a\t1\r\nb\t2\r\n", "Windows", "tsv,crlf");
	refused("a\t1\rb\t2\r", "Mac", "tsv,cr");
	refused("\"a\"\t\"1\"\n\"b\"\t\"2\"\n", "quotes", "tsv,quoted");
	refused("a\t\"say \"\"no\"\"\"\nb\t2\n", "quotes", "tsv,quoted");
	refused("a\t\"one\ntwo\"\nb\t2\n", "quotes", "tsv,quoted");
	refused("a\t\"x, y\"\r\nb\t2\r\n", "Windows", "tsv,crlf,quoted");
	refused("a,1\nb,2\n", "commas", "csv");
	refused("a;1,5\nb;2,5\n", "semicolons", "csv,semicolon");
	refused("Key\tValue\na\t1\n", "header", "tsv,header");
	refused("a\t1\t2.0.1\nb\t2\t4.0.1\n", "version", "tsv,version");
	assert_int_equal(read_all((struct cairn_bytes) { "a\0\t\0"
							 "1\0\n\0",
							 8 },
				  NULL, NULL),
			 -EINVAL);
}

static void test_formats(void **unused)
{
	struct kv_format f;

	(void)unused;
	READS("k,v\r\na,\"1, \"\"2\"\"\r\n3\"\r\n", "csv,header", "a=1, \"2\"\r\n3");
	READS("a;1,5\nb;;\n", "csv,semicolon", "a=1,5", "b=");
	READS("\"a\"\t\"1\"\r\nb\t2\r\n", "tsv,quoted", "a=1", "b=2");
	READS("\tescaped\ta\t\"1 \"\"\\n\"\n", "tsv,quoted", "a=1 \"\n");
	READS("a\t1\rb\t2", "tsv,cr", "a=1", "b=2");
	READS("00112233445566778899aabbccddeeff  usr/x\n", "md5sums",
	      "/usr/x=00112233445566778899aabbccddeeff");
	assert_int_equal(read_all(cairn_text("a,1,2\n"), "csv", NULL), -EBADMSG);
	assert_int_equal(read_all(cairn_text("a,\"1\n"), "csv", NULL), -EBADMSG);
	assert_int_equal(read_all(cairn_text("\tescaped\ta\t\\y\n"), NULL, NULL), -EBADMSG);
	for (const char *const *bad =
		     (const char *const[]) { "xml", "tsv,csv", "", "tsv,", "json,semicolon", NULL };
	     *bad; bad++)
		assert_false(kv_format_parse(*bad, &f));
}

static void test_keys(void **unused)
{
	struct kv_source s = { .keys = true };
	struct kv_format f;

	(void)unused;
	assert_true(kv_format_parse(NULL, &f));
	assert_int_equal(kv_source_open(&s, -1,
					cairn_text("plain, key\nb\tvalue\n\tnone\n"
						   "\tescaped\tc\\n\n{\nlast\n"),
					&f),
			 0);
	assert_int_equal(kv_source_next(&s), KV_TAKEN_RECORD);
	assert_memory_equal(s.key.data, "plain, key", s.key.bytes);
	assert_int_equal(kv_source_next(&s), KV_TAKEN_RECORD);
	assert_int_equal(s.key.bytes, 1);
	assert_int_equal(kv_source_next(&s), KV_TAKEN_RECORD);
	assert_memory_equal(s.key.data, "c\n", 2);
	assert_int_equal(s.line, 4);
	assert_int_equal(kv_source_next(&s), KV_TAKEN_RECORD);
	assert_memory_equal(s.key.data, "{", 1);
	assert_int_equal(kv_source_next(&s), KV_TAKEN_RECORD);
	assert_int_equal(s.key.bytes, 4);
	assert_int_equal(kv_source_next(&s), KV_TAKEN_END);
	kv_source_close(&s);
}

/* ---- any records ---- */

static void bytes_make(uint8_t *out, struct cairn_bytes *b, uint32_t least, bool any)
{
	static const char odd[] = "\t\n\r\\\"\",; x{}=\x01";

	b->data = out;
	b->bytes = least + random_below(random_below(2) ? 4 : BYTES_MAX - least);
	for (size_t i = 0; i < b->bytes; i++) {
		out[i] = (uint8_t)('a' + random_below(26));
		if (random_below(3) == 0)
			out[i] = (uint8_t)odd[random_below(sizeof(odd) - 1)];
		if (any && random_below(4) == 0)
			out[i] = (uint8_t)random_below(256);
	}
}

/* print: as export does. Returns the text, which is the caller's. */
static struct cairn_bytes print(struct pair *pairs, uint32_t count, bool any, bool json)
{
	struct cairn_bytes text = { 0 };
	char *out;
	FILE *f = open_memstream(&out, &text.bytes);
	bool header = false;

	for (uint32_t i = 0; i < count; i++) {
		struct pair *p = &pairs[i];

		bytes_make(p->key, &p->k, 1, any);
		bytes_make(p->value, &p->v, 0, any);
		if (json) {
			json_t *o = json_pack("{s:o, s:o}", "key", kv_text(p->key, p->k.bytes),
					      "value", kv_text(p->value, p->v.bytes));

			json_dumpf(o, f, JSON_COMPACT);
			putc('\n', f);
			json_decref(o);
			continue;
		}
		if (i == 0)
			header = kv_ambiguous_header(p->k, p->v);
		kv_text_print(f, p->k, p->v, NULL,
			      kv_ambiguous_record(p->k, p->v) || (i == 1 && header));
	}
	fclose(f);
	text.data = out;
	return text;
}

static void test_every_byte(void **unused)
{
	struct pair pairs[RECORDS_MAX];

	(void)unused;
	for (int round = 0; round < 60000; round++) {
		uint32_t count = 1 + random_below(RECORDS_MAX);
		struct cairn_bytes text = print(pairs, count, round % 2, round % 3 == 0);

		assert_int_equal(read_all(text, NULL, pairs), count);
		free((void *)text.data);
	}
}

/* spoil: the text as Windows (CR LF) or a spreadsheet (quotes, too) saves it again. */
static struct cairn_bytes spoil(struct cairn_bytes text, bool quotes)
{
	struct cairn_bytes spoilt = { 0 };
	const char *p = text.data;
	char *out;
	FILE *f = open_memstream(&out, &spoilt.bytes);

	for (size_t i = 0, end; i < text.bytes; i = end + 1) {
		bool need;

		for (end = i; p[end] != '\t' && p[end] != '\n'; end++)
			;
		need = quotes && (memchr(p + i, '"', end - i) || memchr(p + i, ',', end - i));
		if (need)
			putc('"', f);
		for (size_t at = i; at < end; at++) {
			if (need && p[at] == '"')
				putc('"', f);
			putc(p[at], f);
		}
		fputs(need ? "\"" : "", f);
		fputs(p[end] == '\n' ? "\r\n" : "\t", f);
	}
	fclose(f);
	spoilt.data = out;
	return spoilt;
}

static void test_never_misread(void **unused)
{
	struct pair pairs[RECORDS_MAX];
	int read = 0, refused_count = 0;

	(void)unused;
	for (int round = 0; round < 40000; round++) {
		uint32_t count = 1 + random_below(RECORDS_MAX);
		struct cairn_bytes text = print(pairs, count, false, false);
		struct cairn_bytes spoilt = spoil(text, round % 2);
		int got = read_all(spoilt, NULL, pairs);

		assert_true(got == (int)count || got < 0);
		read += got > 0;
		refused_count += got < 0;
		assert_int_equal(read_all(spoilt, round % 2 ? "tsv,quoted" : "tsv,crlf", pairs),
				 count);
		free((void *)text.data);
		free((void *)spoilt.data);
	}
	assert_true(read > 1000 && refused_count > 1000);
}

/* ---- files and pipes ---- */

static void test_long_file(void **unused)
{
	FILE *f = tmpfile();
	struct kv_source s = { 0 };
	struct kv_format format;
	uint64_t count = 0;

	(void)unused;
	for (int i = 0; i < 20000; i++)
		fprintf(f, "key%d\tvalue %d\r\n", i, i);
	fflush(f);
	rewind(f);
	assert_true(kv_format_parse(NULL, &format));
	assert_int_equal(kv_source_open(&s, fileno(f), (struct cairn_bytes) { 0 }, &format),
			 -EINVAL);
	kv_source_close(&s);
	fseek(f, 0, SEEK_END);
	fprintf(f, "last\tone\n"); /* so the others are data */
	fflush(f);
	rewind(f);
	assert_int_equal(kv_source_open(&s, fileno(f), (struct cairn_bytes) { 0 }, &format), 0);
	while (kv_source_next(&s) == KV_TAKEN_RECORD)
		count++;
	assert_int_equal(count, 20001);
	assert_int_equal(s.reader.error, 0);
	kv_source_close(&s);
	fclose(f);
}

/* The first line of a pipe that goes on is judged as one of several; that of one that ended not. */
static void test_slow_pipe(void **unused)
{
	static const char line[] = "key\tvalue\n";
	struct kv_source s = { 0 };
	struct kv_format format;
	int ends[2];

	(void)unused;
	assert_true(kv_format_parse(NULL, &format));
	for (int ended = 0; ended < 2; ended++) {
		assert_int_equal(pipe(ends), 0);
		assert_int_equal(write(ends[1], line, sizeof(line) - 1), sizeof(line) - 1);
		if (ended)
			close(ends[1]);
		assert_int_equal(kv_source_open(&s, ends[0], (struct cairn_bytes) { 0 }, &format),
				 ended ? 0 : -EINVAL);
		kv_source_close(&s);
		if (!ended)
			close(ends[1]);
		close(ends[0]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_older_exports),  cmocka_unit_test(test_certain),
		cmocka_unit_test(test_tabs_in_values), cmocka_unit_test(test_refused),
		cmocka_unit_test(test_json_documents), cmocka_unit_test(test_formats),
		cmocka_unit_test(test_keys),	       cmocka_unit_test(test_every_byte),
		cmocka_unit_test(test_never_misread),  cmocka_unit_test(test_long_file),
		cmocka_unit_test(test_slow_pipe),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
