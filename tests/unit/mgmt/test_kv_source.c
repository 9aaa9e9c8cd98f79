/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where records begin and end: no part of one is ever taken for another, in whatever pieces the
 * input comes. Files of other programs are refused by name, or read as what they are.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/formats/kv_source.h"
#include "mgmt/formats/kv_text.h"
#include "replication/core/base.h"

#define SUM "00112233445566778899aabbccddeeff"

#define LONG_BYTES 40u

/* print: KEY=VALUE, KEY=#BYTES of a long one, !LINE if malformed or >LINE if skipped; then a bar.
 */
static void print(FILE *out, const struct kv_source *s, enum kv_taken taken)
{
	if (taken == KV_TAKEN_MALFORMED || taken == KV_TAKEN_LARGE) {
		fprintf(out, "%c%u|", taken == KV_TAKEN_LARGE ? '>' : '!', (unsigned)s->line);
		return;
	}
	fprintf(out, "%.*s=", (int)s->key.bytes, (const char *)s->key.data);
	if (s->value.bytes > LONG_BYTES)
		fprintf(out, "#%zu|", s->value.bytes);
	else
		fprintf(out, "%.*s|", (int)s->value.bytes, (const char *)s->value.data);
}

/* reads: the text is read so; when it is refused, the format that is named, in angle brackets. */
static void reads(struct cairn_bytes text, const char *format, const char *wanted)
{
	struct kv_source s = { 0 };
	struct kv_format f;
	enum kv_taken taken;
	char *got;
	size_t bytes;
	FILE *out = open_memstream(&got, &bytes);

	assert_true(kv_format_parse(format, &f));
	if (kv_source_open(&s, -1, text, &f) != 0)
		fprintf(out, "<%s>", s.other);
	else
		while ((taken = kv_source_next(&s)) != KV_TAKEN_END)
			print(out, &s, taken);
	assert_true(s.reader.line_size <= 2 * (size_t)KV_READER_LINE_BYTES);
	kv_source_close(&s);
	fclose(out);
	assert_string_equal(got, wanted);
	free(got);
}

#define READS(text, format, wanted) \
	reads((struct cairn_bytes) { text, sizeof(text) - 1 }, format, wanted)

/* ---- cells ---- */

static void test_long_cell(void **unused)
{
	char *text;
	size_t bytes;
	FILE *out = open_memstream(&text, &bytes);

	(void)unused;
	fputs("first,1\nlong,\"", out);
	for (int i = 0; i < 60000; i++)
		fprintf(out, "item%d,price \"\"%d\"\"\n", i, i);
	fputs("\"\nlast,2\n", out);
	fclose(out);
	reads((struct cairn_bytes) { text, bytes }, "csv", "first=1|long=#1417780|last=2|");
	free(text);
}

/* Read `before`, then `count` filler bytes, then `after`. */
static void reads_huge(const char *before, size_t count, const char *after, const char *format,
		       const char *wanted)
{
	size_t at = 0;
	char *text = calloc(strlen(before) + count + strlen(after), 1);

	for (; *before; at++)
		text[at] = *before++;
	for (size_t i = 0; i < count; i++, at++)
		text[at] = 'x';
	for (; *after; at++)
		text[at] = *after++;
	reads((struct cairn_bytes) { text, at }, format, wanted);
	free(text);
}

/* A huge record takes bounded memory, and none of its parts is read as another record. */
static void test_huge_records(void **unused)
{
	const size_t limit = KV_READER_LINE_BYTES;

	(void)unused;
	reads_huge("a\t1\nb\t", 2 * limit, "\tx\nc\t3\nbad\n", "tsv", "a=1|>2|c=3|!4|");
	reads_huge("a\t1\nb\t", limit - 1, "", NULL, "a=1|>2|");
	reads_huge("b\t", limit - 2, "\nc\t3", "tsv", "b=#8388606|c=3|");
	reads_huge("a,1\nb,\"", limit, "\nx,9\n\"\nc,3\n", "csv", "a=1|>2|c=3|");
	reads_huge("a,1\nb,\"", limit, "\nx,9\n", "csv", "a=1|!2|");
	reads_huge("value\tkey\t", limit, "\n1\ta\n", "tsv,header", "!1|");
	reads_huge("{\"key\":\"b\",\"value\":\"", limit, "\"}\n{\"key\":\"c\",\"value\":\"3\"}",
		   "json", ">1|c=3|");
	reads_huge("{\"all\":[{\"key\":\"b\",\"value\":\"", limit, "\"}]}", "json", "!1|");
}

static void test_wrong_cells(void **unused)
{
	(void)unused;
	READS("a,\"x\"y\nb,2\n", "csv", "!1|b=2|");
	READS("a,\"x\"y,\"\nc,3\n\"\nb,2\n", "csv", "!1|b=2|");
	READS("a,1,2,3,4,5,6,\"x\nc,3\n\"\nb,2\n", "csv", "!1|b=2|");
	READS("a,1,,,,,,,,\nb,2\n", "csv", "a=1|b=2|");
	READS("a,1\nb,\"2\nc,3\nd,4\n", "csv", "a=1|!2|");
	READS("a\t\"1\n\tx\"\nb\t2\n", "tsv,quoted", "a=1\n\tx|b=2|");
}

static void test_header_names(void **unused)
{
	(void)unused;
	READS("value,key\n1,a\n2,b\n", "csv,header", "a=1|b=2|");
	READS("\" Value\",user\r\n1,a\r\n", "csv,header", "a=1|");
	READS("code,name\na,1\nkey,value\n", "csv,header", "a=1|key=value|");
	READS("id,value,note,key\n7,1,x,a\n8,2,5,x,b\n9,3\n", "csv,header", "a=1|!3|!4|");
	READS(",key,value\n0,a,1\n,,\n  \n", "csv,header", "a=1|");
	READS("id,name,value\n7,a,1\n", "csv,header", "!1|");
	READS("value\tkey\n\"1\ta\n\tb\n", "tsv,header", "a=\"1|b=|");
	READS("key\tvalue\na\t1\t2\n", "tsv,header", "a=1\t2|");
	READS("key\tvalue\r\na\t1\r\nb\t2\n", "tsv,header", "a=1|b=2|");
	READS("key\tvalue\t\na\t1\t\n", "tsv,header", "a=1|");
	READS("\"key\"\t\"value\"\n\"a\"\t\"1\"\n", "tsv,header", "!1|");
	READS("row\tkey\tpayload\n7\ta\t1\n", "tsv,header", "!1|");
	READS("value\tuser\tnote\n1\ta\tx\n", "tsv,header", "!1|");
	READS("Title,\n\nvalue,key\n1,a\n", "csv,header", "a=1|");
	READS("Title\nMore\nvalue,key\n1,a\n", "csv,header", "!2|!3|");
	READS("\"key,value\na,1\n", "csv,header", "!1|");
}

static void test_spreadsheet_dialects(void **unused)
{
	(void)unused;
	READS("key,value\ra,\"1\n2\"\rb,2\r", "csv,header", "a=1\n2|b=2|");
	READS("key\tvalue\ra\t1\r", "tsv,header", "a=1|");
	READS(SUM "  a\r\n" SUM "  b\r\n", "md5sums", "/a=" SUM "|/b=" SUM "|");
	READS(SUM "  a\r" SUM "  b\r", "md5sums", "/a=" SUM "|/b=" SUM "|");
	READS("a,\"1\r2\"", "csv", "a=1\r2|");
	READS("key,value\ra,1\rb,2\n", "csv,header", "!1|");
	READS("a,5\" disk\nb,\"1\r2\"\n", "csv", "a=5\" disk|b=1\r2|");
	READS("a,5\" disk\rb,2\r", "csv", "a=5\" disk|b=2|");
	READS("sep=,\nkey,value\na,1\n", "csv,header", "a=1|");
	READS("\"sep=;\"\r\na;1,5\r\nsep=;\r\n", "csv", "a=1,5|sep==|");
	READS("\"key\";\"value\"\na;1,5\n", "csv,header", "a=1,5|");
}

/* ---- JSON ---- */

static void test_layouts(void **unused)
{
	(void)unused;
	READS("[{\"key\":\"a\",\"value\":\"1\"},{\"key\":\"b\",\"value\":\"}\\\"{\"}]", "json",
	      "a=1|b=}\"{|");
	READS("[\n  {\n    \"key\": \"a\",\n    \"value\": \"1\"\n  },\n  {\"key\": \"b\",\n"
	      "  \"value\": \"2\"}\n]\n",
	      "json", "a=1|b=2|");
	READS("{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\",\"value\":\"2\"}\n", "json",
	      "a=1|b=2|");
	READS("{\"key\":\"a\",\"value\":\"1\"}\nWarning: {\"key\":\"x\",\"value\":\"y\"}\n"
	      "{\"key\":\"b\",\"value\":\"2\"}\n",
	      "json", "a=1|!2|b=2|");
}

/* What lies in an object, or behind the place where it broke off, is no record. */
static void test_inner_objects(void **unused)
{
	(void)unused;
	READS("{\"key\":\"a\",\"value\":\"1\",\"was\":\n{\"key\":\"x\",\"value\":\"y\"}\n}\n",
	      "json", "a=1|");
	READS("{\"list\":[\n{\"key\":\"x\",\"value\":\"y\"}\n]}\n", "json", "!1|");
	READS("{\"list\":[\n{\"key\":\"x\",\"value\":\"y\"}\n]}\n", NULL, "<json>");
	READS("{\"key\":\"a\",\"value\":\"1\n{\"key\":\"x\",\"value\":\"y\"}\n\"}\n", "json",
	      "!1|");
	READS("a\t1\nb\t2\n{\"list\": [\n{\"key\":\"x\",\"value\":\"y\"}\n]}\n", NULL,
	      "a=1|b=2|!3|");
	READS("[{\"key\":\"a\",\"value\":\"1\"},", "json", "a=1|!1|");
	READS("{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\",\"val", NULL, "a=1|!2|");
}

static void test_consul(void **unused)
{
	static const char file[] =
		"[\n\t{\n\t\t\"key\": \"app/connections\",\n\t\t\"flags\": 0,\n"
		"\t\t\"value\": \"NQ==\"\n\t},\n\t{\n\t\t\"key\": \"app/\",\n"
		"\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t}\n]\n";

	(void)unused;
	READS(file, NULL, "<consul>");
	READS(file, "consul", "app/connections=5|app/=|");
	READS("{\"key\":\"a\",\"flags\":0,\"value\":\"NQ==\"}\n", NULL, "<consul>");
	READS("{\"key\":\"a\",\"flags\":0,\"value\":\"NQ==\"}\n", "consul", "a=5|");
	READS("{\"key\":\"a\",\"flags\":0,\"value\":\"NQ==\"}\n", "json", "a=NQ==|");
	READS("[{\"LockIndex\":0,\"Key\":\"a\",\"Flags\":0,\"Value\":null,\"ModifyIndex\":7}]\n",
	      "consul", "a=|");
	READS("{\"key\":\"flags\",\"value\":\"\\\"flags\\\": 1\"}\n", NULL, "flags=\"flags\": 1|");
	READS("{\"key\":\"a\",\"flags\":0,\"value\":\"no base64\"}\n", "consul", "!1|");
}

static void test_etcd(void **unused)
{
	static const char file[] =
		"{\"header\":{\"revision\":3},\"kvs\":[{\"key\":\"YXBwL25hbWU=\","
		"\"create_revision\":2,\"mod_revision\":2,\"version\":1,\"value\":\"c2hvcA==\"},"
		"{\"key\":\"YQ==\",\"create_revision\":3}],\"count\":2}\n";

	(void)unused;
	READS(file, NULL, "<etcd>");
	READS(file, "etcd", "app/name=shop|a=|");
	READS("{\"key\":\"YQ==\",\"create_revision\":2,\"value\":\"Yg==\"}\n", NULL, "<etcd>");
	READS("{\"key\":\"YQ==\",\"create_revision\":2,\"value\":\"Yg==\"}\n", "etcd", "a=b|");
	READS("{\"header\":{\"revision\":3}}\n", "etcd", "");
	READS("{\"header\":{},\"kvs\":[{\"key\":\"YQ==\"},", "etcd", "a=|!1|");
}

/* ---- files that are no text ---- */

static void test_binary_files(void **unused)
{
	static const struct {
		char start[17];
		const char *what;
		size_t at;
	} files[] = {
		{ "\x1f\x8b\x08\t", "gzip", 0 },
		{ "\xfd\x37zXZ\0\t", "xz", 0 },
		{ "\x28\xb5\x2f\xfd\t", "zstd", 0 },
		{ "BZh91AY&SY\t", "bzip2", 0 },
		{ "PK\3\4\t", "zip", 0 },
		{ "CAIRNBAK\1\0\t", "Cairn", 0 },
		{ "SQLite format 3\0", "SQLite", 0 },
		{ "\x1f\x9d\t", "compressed", 0 },
		{ "\x04\x22\x4d\x18\t", "lz4", 0 },
		{ "\xd0\xcf\x11\xe0\t", "spreadsheet", 0 },
		{ "7z\xbc\xaf\t", "7z", 0 },
		{ "Rar!\x1a\x07\t", "rar", 0 },
		{ "ustar\0", "tar", 257 },
		{ "\xed\xda\x0c\xed", "etcd", 16 },
	};
	static const char *const formats[] = { NULL, "csv", "json" };

	(void)unused;
	for (size_t i = 0; i < ARRAY_LEN(files) * ARRAY_LEN(formats); i++) {
		struct kv_source s = { 0 };
		struct kv_format f;
		char text[512] = { 0 };

		memcpy(text + files[i / 3].at, files[i / 3].start, 16);
		assert_true(kv_format_parse(formats[i % 3], &f));
		assert_int_equal(kv_source_open(&s, -1, (struct cairn_bytes) { text, 512 }, &f),
				 -EINVAL);
		assert_non_null(strstr(s.cause, files[i / 3].what));
		assert_non_null(s.cure);
		kv_source_close(&s);
	}
	READS("PK\3\4\tas it is\n", "tsv", "PK\3\4=as it is|");
	READS("a\0b\t1\nc\t2\n", NULL, "<tsv>");
	READS("\x01\xff\t1\nc\t2\n", NULL, "<tsv>");
	READS("M\xfcller\t1\n", NULL, "M\xfcller=1|"); /* text, of another code page */
	READS("one\ntwo\nthree\t3\nfour\n", NULL, "<tsv>");
}

/* ---- slow pipes ---- */

/* drip: the text comes a byte at a time, and nobody ever waits for the next one. */
static void drip(struct cairn_bytes text, const char *format, const char *wanted)
{
	struct kv_source s = { 0 };
	struct kv_format f;
	enum kv_taken taken = KV_TAKEN_LATER;
	const char *p = text.data;
	char *got;
	size_t bytes;
	FILE *out = open_memstream(&got, &bytes);
	int ends[2];

	assert_true(kv_format_parse(format, &f));
	assert_int_equal(pipe(ends), 0);
	assert_int_equal(write(ends[1], p, 1), 1);
	assert_int_equal(kv_source_open(&s, ends[0], (struct cairn_bytes) { 0 }, &f), 0);
	s.reader.brisk = true;
	for (size_t i = 1; i <= text.bytes; i++) {
		while ((taken = kv_source_next(&s)) < KV_TAKEN_END)
			print(out, &s, taken);
		assert_int_equal(taken, KV_TAKEN_LATER);
		if (i < text.bytes)
			assert_int_equal(write(ends[1], p + i, 1), 1);
	}
	close(ends[1]);
	while ((taken = kv_source_next(&s)) != KV_TAKEN_END)
		print(out, &s, taken);
	kv_source_close(&s);
	close(ends[0]);
	fclose(out);
	assert_string_equal(got, wanted);
	free(got);
}

#define DRIP(text, format, wanted) \
	drip((struct cairn_bytes) { text, sizeof(text) - 1 }, format, wanted)

static void test_dripping_pipes(void **unused)
{
	(void)unused;
	DRIP("a\t1\n\nb\t2\nc\t3", "tsv", "a=1|b=2|c=3|");
	DRIP("a,\"1\r\n\"\"2\"\"\"\r\nb,2\n", "csv", "a=1\r\n\"2\"|b=2|");
	DRIP("[{\"key\":\"a\",\n\"value\":\"}\"},\n{\"key\":\"b\",\"value\":\"2\"}]\n", "json",
	     "a=}|b=2|");
}

static bool names_utf16(const char *text, const char *format)
{
	struct kv_source s = { 0 };
	struct kv_format f;

	assert_true(kv_format_parse(format, &f));
	int rc = kv_source_open(&s, -1, (struct cairn_bytes) { text, 8 }, &f);

	kv_source_close(&s);
	return rc == -EINVAL && strstr(s.cause, "UTF-16") && strstr(s.cure, "iconv");
}

static void test_utf16_is_refused(void **unused)
{
	static const char *const formats[] = {
		NULL, "csv", "json", "tsv,header", "tsv,crlf", "tsv"
	};

	(void)unused;
	for (size_t i = 0; i < ARRAY_LEN(formats); i++) {
		bool is_literal = i + 1 == ARRAY_LEN(formats);

		assert_true(names_utf16("\xff\xfek\0\t\0v\0", formats[i]));
		assert_true(names_utf16("\xfe\xff\0k\0\t\0v", formats[i]));
		assert_int_equal(names_utf16("k\0\t\0v\0\n\0", formats[i]), !is_literal);
		assert_int_equal(names_utf16("\0k\0\t\0v\0\n", formats[i]), !is_literal);
	}
}

/* ---- keys that were typed ---- */

static void test_arguments(void **unused)
{
	struct cairn_bytes key;
	char room[64];

	(void)unused;
	assert_true(kv_text_argument("C:\\new", room, &key));
	assert_int_equal(key.bytes, 6);
	assert_memory_equal(key.data, "C:\\new", 6);
	assert_true(kv_text_argument("\tescaped\ttwo\\nlines\\x00", room, &key));
	assert_int_equal(key.bytes, 10);
	assert_memory_equal(key.data, "two\nlines", 10);
	assert_false(kv_text_argument("\tescaped\ta\\y", room, &key));
	assert_false(kv_text_argument("\tescaped\ta\tvalue", room, &key));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_long_cell),
		cmocka_unit_test(test_wrong_cells),
		cmocka_unit_test(test_header_names),
		cmocka_unit_test(test_spreadsheet_dialects),
		cmocka_unit_test(test_layouts),
		cmocka_unit_test(test_inner_objects),
		cmocka_unit_test(test_consul),
		cmocka_unit_test(test_etcd),
		cmocka_unit_test(test_binary_files),
		cmocka_unit_test(test_dripping_pipes),
		cmocka_unit_test(test_arguments),
		cmocka_unit_test(test_huge_records),
		cmocka_unit_test(test_utf16_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
