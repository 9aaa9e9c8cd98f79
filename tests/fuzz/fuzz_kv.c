/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fuzz_kv.c: any bytes as a file for kv import; the first byte says in which format, and whether as
 * a list of keys. A record that is accepted, written as kv export does, is read again as it was.
 */
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/formats/kv_source.h"
#include "mgmt/formats/kv_text.h"
#include "tests/fuzz/fuzz.h"

static const char *const formats[] = {
	NULL,	      "tsv",	"tsv,version",		"tsv,crlf",
	"tsv,quoted", "csv",	"csv,semicolon,header", "json",
	"md5sums",    "tsv,cr", "tsv,header",		"tsv,quoted,header",
	"consul",     "etcd",
};

static void again(const struct kv_source *first)
{
	struct kv_source s = { 0 };
	struct kv_format format;
	char *text;
	size_t bytes;
	FILE *out = open_memstream(&text, &bytes);

	must(out && kv_format_parse(NULL, &format));
	kv_text_print(out, first->key, first->value, NULL,
		      kv_ambiguous_record(first->key, first->value));
	must(fclose(out) == 0);
	must(kv_source_open(&s, -1, (struct cairn_bytes) { text, bytes }, &format) == 0);
	must(kv_source_next(&s) == KV_TAKEN_RECORD);
	must(s.key.bytes == first->key.bytes && s.value.bytes == first->value.bytes);
	must(memcmp(s.key.data, first->key.data, s.key.bytes) == 0);
	must(s.value.bytes == 0 || memcmp(s.value.data, first->value.data, s.value.bytes) == 0);
	must(kv_source_next(&s) == KV_TAKEN_END);
	kv_source_close(&s);
	free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	struct kv_source s = { .keys = bytes > 0 && (data[0] & 0x80) };
	struct kv_format format;
	enum kv_taken taken;

	if (bytes == 0)
		return 0;
	must(kv_format_parse(formats[(data[0] & 0x7f) % ARRAY_LEN(formats)], &format));
	if (kv_source_open(&s, -1, (struct cairn_bytes) { data + 1, bytes - 1 }, &format) != 0) {
		/* A refusal names its cause, and a valid format or another remedy. */
		must(s.cause[0] != '\0');
		must(s.other[0] != '\0' ? kv_format_parse(s.other, &format) : s.cure != NULL);
		kv_source_close(&s);
		return 0;
	}
	while ((taken = kv_source_next(&s)) != KV_TAKEN_END) {
		if (taken != KV_TAKEN_RECORD)
			continue;
		fuzz_accepted++;
		must(s.key.bytes > 0 && s.line > 0);
		if (s.key.bytes <= CAIRN_KEY_BYTES_MAX && s.value.bytes <= CAIRN_VALUE_BYTES_MAX)
			again(&s);
	}
	kv_source_close(&s);
	return 0;
}
