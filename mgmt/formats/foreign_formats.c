/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/formats/foreign_formats.h"

#include <stdio.h>
#include <string.h>

#include "replication/core/base.h"

#define LOOK_BYTES 512u /* the first block of a tar archive */

/* ---- binary files ---- */

struct mark {
	const char *bytes;
	uint16_t count, at;
	bool zero; /* text could match this signature, so also require a NUL byte */
	struct foreign_file file;
};

static const struct mark marks[] = {
	{ "\x1f\x8b", 2, 0, false, { "a gzip file", "unpack it: zcat FILE | cairnctl .. -" } },
	{ "\x1f\x9d",
	  2,
	  0,
	  false,
	  { "a compressed file", "unpack it: zcat FILE | cairnctl .. -" } },
	{ "\xfd"
	  "7zXZ",
	  5,
	  0,
	  false,
	  { "an xz file", "unpack it: xzcat FILE | cairnctl .. -" } },
	{ "\x28\xb5\x2f\xfd",
	  4,
	  0,
	  false,
	  { "a zstd file", "unpack it: zstdcat FILE | cairnctl .. -" } },
	{ "\x04\x22\x4d\x18",
	  4,
	  0,
	  false,
	  { "an lz4 file", "unpack it: lz4cat FILE | cairnctl .. -" } },
	{ "1AY&SY", 6, 4, false, { "a bzip2 file", "unpack it: bzcat FILE | cairnctl .. -" } },
	{ "PK\3\4",
	  4,
	  0,
	  false,
	  { "a zip archive, or a spreadsheet",
	    "save the sheet as CSV, or unpack it: unzip -p FILE | cairnctl .. -" } },
	{ "\xd0\xcf\x11\xe0", 4, 0, false, { "a document or spreadsheet", "save it as CSV" } },
	{ "7z\xbc\xaf", 4, 0, false, { "a 7z archive", "unpack it first" } },
	{ "Rar!\x1a\x07", 6, 0, false, { "a rar archive", "unpack it first" } },
	{ "ustar",
	  5,
	  257,
	  true,
	  { "a tar archive", "unpack it: tar -xOf FILE NAME | cairnctl .. -" } },
	{ "CAIRNBAK", 8, 0, true, { "a Cairn backup", "cairnctl backups restore FILE" } },
	{ "SQLite format 3",
	  15,
	  0,
	  true,
	  { "an SQLite database", "export a table: sqlite3 -csv FILE 'select ..'" } },
	{ "\xed\xda\x0c\xed",
	  4,
	  16,
	  true,
	  { "an etcd snapshot",
	    "export it: etcdctl get --prefix '' -w json; then --format etcd" } },
};

bool foreign_is_rdb(struct cairn_bytes start)
{
	const uint8_t *p = start.data;

	/* The signature is followed by an opcode, which is not valid in UTF-8 text. */
	return start.bytes > 9 && p[9] >= 0xf5 &&
	       (memcmp(p, "REDIS0", 6) == 0 || memcmp(p, "VALKEY", 6) == 0);
}

bool foreign_is_aof_base(struct cairn_bytes start)
{
	static const char base[] = "\372\010aof-base\300\001";
	static const char preamble[] = "\372\014aof-preamble\300\001";
	size_t bytes = min_u64(start.bytes, LOOK_BYTES);

	return memmem(start.data, bytes, base, sizeof(base) - 1) ||
	       memmem(start.data, bytes, preamble, sizeof(preamble) - 1);
}

/* Skips a prefix, a number and a line end. Returns false if the text starts otherwise. */
static bool skip_numbered_line(struct cairn_bytes *text, const char *prefix)
{
	const char *p = text->data;
	size_t end = strlen(prefix);

	if (text->bytes < end || memcmp(p, prefix, end) != 0)
		return false;
	while (end < text->bytes && p[end] >= '0' && p[end] <= '9')
		end++;
	if (end == strlen(prefix) || text->bytes - end < 2 || memcmp(p + end, "\r\n", 2) != 0)
		return false;
	*text = (struct cairn_bytes) { p + end + 2, text->bytes - end - 2 };
	return true;
}

static bool is_aof_commands(struct cairn_bytes start)
{
	(void)skip_numbered_line(&start, "#TS:");
	return skip_numbered_line(&start, "*") && skip_numbered_line(&start, "$");
}

/* Its lines are like "file appendonly.aof.1.base.rdb seq 1 type b". */
static bool is_aof_manifest(struct cairn_bytes start)
{
	char line[LOOK_BYTES], type;

	if (start.bytes < 4 || memcmp(start.data, "file", 4) != 0) /* listings test every key */
		return false;
	snprintf(line, sizeof(line), "%.*s", (int)min_u64(start.bytes, LOOK_BYTES),
		 (const char *)start.data);
	return !strchr(line, '\t') && sscanf(line, "file %*s seq %*u type %c", &type) == 1;
}

const struct foreign_file *foreign_file(struct cairn_bytes start)
{
	static const struct foreign_file rdb = { "an RDB file",
						 "run cairnctl kv import FILE without --format" };
	static const struct foreign_file commands = {
		"an append-only file of Redis, or other Redis commands", FOREIGN_AOF_FIX
	};
	static const struct foreign_file manifest = { "the manifest of Redis's append-only files",
						      FOREIGN_AOF_FIX };
	const char *p = start.data;

	if (foreign_is_rdb(start))
		return &rdb;
	if (is_aof_commands(start))
		return &commands;
	if (is_aof_manifest(start))
		return &manifest;
	for (size_t i = 0; i < ARRAY_LEN(marks); i++) {
		const struct mark *m = &marks[i];

		if (start.bytes < (size_t)m->at + m->count || p[m->at] != m->bytes[0] ||
		    memcmp(p + m->at, m->bytes, m->count) != 0)
			continue;
		if (!m->zero || memchr(p, 0, min_u64(start.bytes, LOOK_BYTES)))
			return &m->file;
	}
	return NULL;
}

bool foreign_is_binary(struct cairn_bytes b)
{
	const uint8_t *p = b.data;
	size_t i = 0;

	while (i < b.bytes && (p[i] >= ' ' || (p[i] >= '\t' && p[i] <= '\r')))
		i++;
	return i < b.bytes && !kv_text_is_utf8(b);
}

/* ---- Consul and etcd exports ---- */

/* Search for the quoted name followed by a colon, with optional spaces in between. */
static bool has_member(struct cairn_bytes text, const char *name)
{
	const char *p = text.data, *end = p + text.bytes;

	while ((p = memmem(p, (size_t)(end - p), name, strlen(name)))) {
		p += strlen(name);
		while (p < end && *p == ' ')
			p++;
		if (p < end && *p == ':')
			return true;
	}
	return false;
}

bool foreign_is_consul(struct cairn_bytes text)
{
	return has_member(text, "\"flags\"") || has_member(text, "\"Flags\"");
}

bool foreign_is_etcd(struct cairn_bytes text)
{
	return has_member(text, "\"create_revision\"");
}

/* Consul's HTTP API capitalizes member names. */
static const json_t *member(const json_t *object, const char *name, const char *capital)
{
	const json_t *found = json_object_get(object, name);

	return found ? found : json_object_get(object, capital);
}

static bool field_read(const json_t *field, bool coded, char *scratch, struct cairn_bytes *ret)
{
	*ret = (struct cairn_bytes) { scratch, 0 };
	if (!field || json_is_null(field))
		return true;
	if (!json_is_string(field))
		return false;
	if (coded)
		return kv_text_base64(json_string_value(field), json_string_length(field), scratch,
				      &ret->bytes);
	*ret = (struct cairn_bytes) { json_string_value(field), json_string_length(field) };
	return true;
}

bool foreign_object(struct cairn_bytes text, char *scratch, bool key_coded, json_t **ret_json,
		    struct cairn_bytes fields[2])
{
	/* Consul's flags may exceed a signed 64-bit integer. */
	json_t *object =
		json_loadb(text.data, text.bytes,
			   JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, NULL);
	struct cairn_bytes key, value;

	if (!object || !field_read(member(object, "key", "Key"), key_coded, scratch, &key) ||
	    key.bytes == 0 ||
	    !field_read(member(object, "value", "Value"), true,
			scratch + (key_coded ? key.bytes : 0), &value)) {
		json_decref(object);
		return false;
	}
	fields[0] = key;
	fields[1] = value;
	*ret_json = object;
	return true;
}
