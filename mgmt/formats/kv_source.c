/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/formats/kv_source.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "mgmt/formats/foreign_formats.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/os/saved_text.h"

#define MD5_DIGITS 32u

/* ---- formats ---- */

static bool word_parse(const char *word, struct kv_format *f)
{
	static const char *const kinds[] = {
		"", "tsv", "csv", "json", "md5sums", "consul", "etcd"
	};

	for (int i = KV_KIND_TSV; i <= KV_KIND_ETCD; i++) {
		if (strcmp(word, kinds[i]) != 0)
			continue;
		if (f->kind != KV_KIND_AUTO)
			return false;
		f->kind = (enum kv_kind)i;
		return true;
	}
	if (strcmp(word, "header") == 0)
		f->header = true;
	else if (strcmp(word, "version") == 0)
		f->version = true;
	else if (strcmp(word, "rdb") == 0)
		f->rdb = true;
	else if (strcmp(word, "crlf") == 0)
		f->crlf = true;
	else if (strcmp(word, "cr") == 0)
		f->cr = true;
	else if (strcmp(word, "quoted") == 0)
		f->quoted = true;
	else if (strcmp(word, "semicolon") == 0)
		f->separator = ';';
	else
		return false;
	return true;
}

bool kv_format_parse(const char *text, struct kv_format *ret)
{
	struct kv_format f = { .kind = KV_KIND_AUTO };
	char word[16];

	while (text) {
		size_t bytes = strcspn(text, ",");

		if (bytes >= sizeof(word))
			return false;
		memcpy(word, text, bytes);
		word[bytes] = '\0';
		if (!word_parse(word, &f))
			return false;
		text = text[bytes] ? text + bytes + 1 : NULL;
		if (!text && f.kind == KV_KIND_AUTO)
			f.kind = f.separator ? KV_KIND_CSV : KV_KIND_TSV;
	}
	if (f.separator && f.kind != KV_KIND_CSV)
		return false;
	if (f.kind == KV_KIND_CSV)
		f.quoted = true;
	if (f.kind == KV_KIND_MD5SUMS) /* md5sum escapes a CR in a path */
		f.crlf = true;
	if (!f.separator)
		f.separator = f.kind == KV_KIND_CSV ? ',' : '\t';
	*ret = f;
	return true;
}

const char *kv_source_wanted(const struct kv_source *s)
{
	if (s->wrong)
		return s->wrong;
	switch (s->format.kind) {
	case KV_KIND_AUTO:
	case KV_KIND_TSV:
		return s->format.version  ? "KEY<TAB>VALUE<TAB>VERSION"
		       : s->format.quoted ? "KEY<TAB>VALUE, each either fully quoted or unquoted"
					  : "KEY<TAB>VALUE";
	case KV_KIND_CSV:
		return s->format.separator == ';' ? "KEY;VALUE" : "KEY,VALUE";
	case KV_KIND_JSON:
		return "{\"key\": ..., \"value\": ...}";
	case KV_KIND_CONSUL:
		return "{\"key\": ..., \"value\": base64}";
	case KV_KIND_ETCD:
		return "{\"key\": base64, \"value\": base64}";
	case KV_KIND_MD5SUMS:
		break;
	}
	return "32 hex digits, two spaces, a path";
}

/* ---- open ---- */

/* is_object: a line that no plain record can be: with its braces, and without a tab. */
static bool is_object(const char *text, size_t bytes)
{
	return bytes > 0 && text[0] == '{' && !memchr(text, '\t', bytes);
}

/* The first part of a long line may end inside a character, which must not look like binary. */
static size_t complete_bytes(const struct kv_reader *r)
{
	size_t bytes = r->line_bytes;

	if (!r->cut)
		return bytes;
	while (bytes > r->line_bytes - 3 && (r->line[bytes - 1] & 0xc0) == 0x80)
		bytes--;
	return bytes - ((r->line[bytes - 1] & 0xc0) == 0xc0);
}

/* look: at everything that can be looked at before the first record. false: refused. */
static bool look(struct kv_source *s)
{
	struct kv_ambiguous d = { .keys = s->keys };
	struct cairn_bytes line;
	uint64_t objects = 0;

	kv_reader_look(&s->reader);
	while (kv_reader_next(&s->reader)) {
		if (s->reader.continued)
			continue;
		line = (struct cairn_bytes) { s->reader.line, complete_bytes(&s->reader) };
		/* The last line may have been cut short: that is said when its turn comes. */
		if (is_object(s->reader.line, line.bytes) &&
		    (s->reader.cut || kv_json_is_one_object(line) ||
		     (objects > 0 && !s->reader.line_ended))) {
			kv_ambiguous_object(&d, line);
			objects++;
		} else {
			kv_ambiguous_line(&d, line, s->reader.line_ended);
		}
	}
	d.more = s->reader.start < 0 && !s->reader.stopped;
	kv_reader_back(&s->reader);
	s->binary = d.binary;
	s->format.crlf = kv_ambiguous_returns(&d);
	s->returns = s->format.crlf ? 0 : d.returns;
	s->own_columns = d.marked > 0 && d.versions + d.marked == d.lines;
	return !kv_ambiguous_cause(&d, s->cause, s->other);
}

static bool is_json(const struct kv_source *s)
{
	return s->format.kind == KV_KIND_JSON || s->format.kind == KV_KIND_CONSUL ||
	       s->format.kind == KV_KIND_ETCD;
}

/* is_text: false: it is a file of another kind, and was not to be taken byte by byte. */
static bool is_text(struct kv_source *s)
{
	const struct foreign_file *other =
		foreign_file((struct cairn_bytes) { s->reader.buffer, s->reader.bytes });

	if (!other || s->format.kind == KV_KIND_TSV)
		return true;
	snprintf(s->cause, sizeof(s->cause), "it is %s", other->what);
	snprintf(s->other, sizeof(s->other), "tsv");
	s->cure = other->cure;
	return false;
}

/* A binary key may have a NUL among its first two bytes, so plain tsv refuses only a mark. */
static bool is_utf16(struct kv_source *s)
{
	const struct kv_format *f = &s->format;
	const char *start = (const char *)s->reader.buffer;
	bool is_literal = f->kind == KV_KIND_TSV && !f->header && !f->quoted && !f->crlf && !f->cr;

	if (!saved_text_is_utf16(start, s->reader.bytes))
		return false;
	if (start[0] && start[1]) {
		snprintf(s->cause, sizeof(s->cause), "it is in UTF-16");
		s->cure = "convert it: iconv -f UTF-16 -t UTF-8 FILE | cairnctl .. -";
		return true;
	}
	if (is_literal)
		return false;
	snprintf(s->cause, sizeof(s->cause), "it looks like UTF-16 without a byte order mark");
	snprintf(s->other, sizeof(s->other), "tsv");
	s->cure = start[0] ? "convert it: iconv -f UTF-16LE -t UTF-8 FILE | cairnctl .. -"
			   : "convert it: iconv -f UTF-16BE -t UTF-8 FILE | cairnctl .. -";
	return true;
}

int kv_source_open(struct kv_source *s, int fd, struct cairn_bytes data,
		   const struct kv_format *format)
{
	bool keys = s->keys;
	int status;

	*s = (struct kv_source) { .format = *format,
				  .keys = keys,
				  .cells.literal = !format->quoted };
	status = kv_reader_open(&s->reader, fd, data.data, data.bytes);
	if (status)
		return status;
	bool detects_cr = format->quoted || format->header || format->kind == KV_KIND_MD5SUMS;

	if (format->cr || (detects_cr && kv_reader_ends_in_cr(&s->reader, format->quoted)))
		s->reader.line_end = '\r';
	if (is_json(s))
		s->reader.line_end = '}';
	if (format->kind == KV_KIND_ETCD)
		s->objects.list = "kvs";
	s->own_columns = format->looked && format->own_columns;
	if (!keys && format->kind == KV_KIND_AUTO)
		s->format.rdb =
			foreign_is_rdb((struct cairn_bytes) { s->reader.buffer, s->reader.bytes });
	if (s->format.rdb)
		return 0;
	if ((!format->looked && !is_text(s)) || is_utf16(s))
		return -EINVAL;
	return format->looked || format->kind != KV_KIND_AUTO || look(s) ? 0 : -EINVAL;
}

void kv_source_close(struct kv_source *s)
{
	kv_reader_close(&s->reader);
	csv_free(&s->cells);
	kv_json_free(&s->objects);
	json_decref(s->json);
	free(s->scratch);
	s->json = NULL;
	s->scratch = NULL;
	s->scratch_size = 0;
}

/* ---- one record ---- */

static bool is_marked(const char *text, size_t bytes)
{
	return bytes >= KV_TEXT_MARK_BYTES && memcmp(text, KV_TEXT_MARK, KV_TEXT_MARK_BYTES) == 0;
}

static struct cairn_bytes between(const char *from, const char *to)
{
	return (struct cairn_bytes) { from, (size_t)(to - from) };
}

/* take_columns: KEY, VALUE and perhaps VERSION; of a list of keys only the first matters. */
static bool take_columns(struct kv_source *s, const struct cairn_bytes *column, uint32_t count)
{
	if (s->format.version && count == 3 && !kv_text_is_version(column[2]))
		return false;
	if (!s->keys && count != (s->format.version ? 3 : 2))
		return false;
	s->key = column[0];
	s->value = count > 1 ? column[1] : (struct cairn_bytes) { "", 0 };
	return s->key.bytes > 0;
}

/* take_escaped: KEY<TAB>VALUE, perhaps <TAB>VERSION, behind the mark. */
static bool take_escaped(struct kv_source *s, char *text, char *end)
{
	struct cairn_bytes column[3];
	uint32_t count = 0;

	if (end > text && end[-1] == '\r') /* ours would be escaped */
		end--;
	for (char *tab; text <= end; text = tab + 1, count++) {
		size_t bytes;

		tab = memchr(text, '\t', (size_t)(end - text));
		tab = tab ? tab : end;
		bytes = (size_t)(tab - text);
		if (count == 3 || !escape_undo(text, &bytes))
			return false;
		column[count] = (struct cairn_bytes) { text, bytes };
	}
	if (count == 3 && !kv_text_is_version(column[2]))
		return false;
	if (count < 2 && !s->keys)
		return false;
	s->key = column[0];
	s->value = count > 1 ? column[1] : (struct cairn_bytes) { "", 0 };
	return s->key.bytes > 0;
}

static bool take_object(struct kv_source *s, struct cairn_bytes text, bool with_value)
{
	bool etcd = s->format.kind == KV_KIND_ETCD;
	struct cairn_bytes field[2];

	if (text.bytes > s->scratch_size) {
		free(s->scratch);
		s->scratch_size = 2 * text.bytes;
		s->scratch = malloc(s->scratch_size);
	}
	if (!s->scratch) {
		s->scratch_size = 0;
		return false;
	}
	if (etcd || s->format.kind == KV_KIND_CONSUL
		    ? !foreign_object(text, s->scratch, etcd, &s->json, field)
		    : !kv_text_object(text, s->scratch, with_value, &s->json, field))
		return false;
	s->key = field[0];
	s->value = field[1];
	return true;
}

/* is_part: of an object that goes on, or lies in another one: each line was to have a whole one. */
static bool is_part(struct cairn_bytes line)
{
	const char *p = line.data, *end = p + line.bytes;

	for (p++; p < end && *p == ' ';)
		p++;
	return (p == end || *p == '"') && !kv_json_is_one_object(line);
}

static bool take_line(struct kv_source *s, char *text, size_t bytes)
{
	char *end = text + bytes, *tab = memchr(text, '\t', bytes), *last;

	if (is_marked(text, bytes))
		return take_escaped(s, text + KV_TEXT_MARK_BYTES, end);
	if (s->format.kind == KV_KIND_AUTO && is_object(text, bytes)) {
		if (take_object(s, between(text, end), true))
			return true;
		s->over = !s->keys && is_part(between(text, end));
		s->wrong = s->over ? "a complete object; the rest of the input is ignored" : NULL;
	}
	if (tab == text || (!tab && !s->keys))
		return false;
	s->key = between(text, tab ? tab : end);
	if (!tab)
		return true;
	last = memrchr(tab + 1, '\t', (size_t)(end - tab - 1));
	if (last && (s->format.version || s->own_columns) &&
	    kv_text_is_version(between(last + 1, end)))
		end = last;
	else if (s->format.version && !s->keys)
		return false;
	s->value = between(tab + 1, end);
	return true;
}

/* "md5  path" as KEY "/path": Debian's lists leave out the slash. */
static bool take_md5sum(struct kv_source *s, char *text, size_t bytes)
{
	char *path = text + MD5_DIGITS + 2;

	if (bytes < MD5_DIGITS + 3 || path[-2] != ' ' || (path[-1] != ' ' && path[-1] != '*'))
		return false;
	for (uint32_t i = 0; i < MD5_DIGITS; i++)
		if (!isxdigit((unsigned char)text[i]))
			return false;
	if (*path != '/')
		*--path = '/'; /* the second separator gives it room */
	s->value = (struct cairn_bytes) { text, MD5_DIGITS };
	s->key = between(path, text + bytes);
	return true;
}

/* Pick the columns that the header names. A surplus cell suggests an unquoted separator. */
static bool take_named(struct kv_source *s)
{
	const struct columns *c = &s->columns;

	s->wrong = "a key, and as many columns as the header has";
	if (s->cells.wrong || s->cells.count < c->count || columns_used(&s->cells) > c->count)
		return false;
	s->key = csv_column(&s->cells, c->key);
	if (!s->keys)
		s->value = csv_column(&s->cells, c->value);
	return s->key.bytes > 0;
}

static bool take_cells(struct kv_source *s)
{
	struct cairn_bytes all[CSV_COLUMNS], *column = all;
	uint32_t count = 0;

	if (s->cells.wrong || s->cells.count == 0)
		return false;
	for (; count < s->cells.count && count < CSV_COLUMNS; count++)
		all[count] = csv_column(&s->cells, count); /* further ones are empty */
	/* An export that a spreadsheet has saved again: its cells are as they were. */
	if (count > (s->keys ? 2 : 3) && all[0].bytes == 0 && all[1].bytes == 7 &&
	    memcmp(all[1].data, "escaped", 7) == 0) {
		column += 2;
		count -= 2;
		for (uint32_t i = 0; i < count; i++) {
			if (!escape_undo((char *)column[i].data, &column[i].bytes))
				return false;
		}
	}
	while (count > 2 && (column[count - 1].bytes == 0 || (column != all && !s->format.version &&
							      kv_text_is_version(column[2]))))
		count--;
	return take_columns(s, column, count);
}

/* ---- next ---- */

static bool take(struct kv_source *s)
{
	char *text = s->reader.line;
	size_t bytes = s->reader.line_bytes;
	bool cr = bytes > 0 && text[bytes - 1] == '\r';

	if (s->columns.count != 0)
		return take_named(s);
	if (s->format.quoted)
		return take_cells(s);
	if (s->format.kind == KV_KIND_MD5SUMS)
		return take_md5sum(s, text, bytes - cr);
	return take_line(s, text, bytes - (cr && s->format.crlf));
}

/* is_empty: a line without anything, or, in a list of keys, without a key. */
static bool is_empty(const struct kv_source *s)
{
	const char *text = s->reader.line;
	size_t bytes = s->reader.line_bytes;

	if (s->format.kind == KV_KIND_CSV && !s->keys && strspn(text, " \r") == bytes)
		return true;
	return bytes == 0 || (bytes == 1 && text[0] == '\r') ||
	       (s->keys && !s->format.header && s->columns.count == 0 && text[0] == '\t' &&
		!is_marked(text, bytes));
}

/* ended: there is no more, or not now. open: in the midst of a record. */
static enum kv_taken ended(struct kv_source *s, bool open, const char *wrong)
{
	if (s->reader.later)
		return KV_TAKEN_LATER;
	s->over = true;
	s->wrong = wrong;
	return open && !s->reader.error ? KV_TAKEN_MALFORMED : KV_TAKEN_END;
}

/* A first line such as "sep=;" tells spreadsheets the separator. It may be quoted. */
static bool take_separator(struct kv_source *s)
{
	const char *text = s->reader.line + (s->reader.line[0] == '"');

	if (strncasecmp(text, "sep=", 4) != 0 || !text[4] || !strchr(",;\t|:^~ ", text[4]) ||
	    text[5 + strspn(text + 5, "\"\r")] != '\0')
		return false;
	s->format.separator = text[4];
	return true;
}

/* Return true if a long line starts like a record, rather than like a whole file of them. */
static bool is_one_record(const struct kv_source *s)
{
	const struct kv_reader *r = &s->reader;

	return s->format.kind == KV_KIND_MD5SUMS || memchr(r->line, '\t', r->line_bytes) ||
	       (s->format.kind == KV_KIND_AUTO && strncmp(r->line, "{\"key\"", 6) == 0) ||
	       s->format.header;
}

/* A row without quoting. In a list of keys, the start of a long line is enough. */
static enum kv_taken plain_row(struct kv_source *s)
{
	bool by_header = s->format.header || s->columns.count != 0;

	if (s->reader.cut && (by_header || !s->keys))
		return is_one_record(s) ? KV_TAKEN_LARGE : KV_TAKEN_MALFORMED;
	if (by_header || s->header_unnamed)
		csv_line(&s->cells, s->shown, s->format.separator);
	return by_header && s->cells.large ? KV_TAKEN_LARGE : KV_TAKEN_RECORD;
}

/* Read the next row into s->reader.line and, if its cells are needed, into s->cells. */
static enum kv_taken next_row(struct kv_source *s)
{
	struct csv *c = &s->cells;

	for (;;) {
		if (!kv_reader_next(&s->reader))
			return ended(s, c->open,
				     "a closing quote; the rest of the input was read as one cell");
		if (!c->open && (s->reader.continued || is_empty(s)))
			continue;
		if (!c->open)
			s->line = s->reader.lines;
		s->shown = (struct cairn_bytes) { s->reader.line, s->reader.line_bytes };
		bool is_first = !s->begun;

		s->begun = true;
		if (is_first && (s->format.quoted || s->format.header) && take_separator(s))
			continue;
		if (!s->format.quoted)
			return plain_row(s);
		(s->reader.cut ? csv_part : csv_line)(c, s->shown, s->format.separator);
		s->shown = (struct cairn_bytes) { c->text, c->bytes };
		if (!c->open && (c->bytes > 0 || c->wrong || c->large))
			return c->large && !c->wrong ? KV_TAKEN_LARGE : KV_TAKEN_RECORD;
	}
}

/* ---- header ---- */

static enum columns_match match_header(struct kv_source *s, struct columns *ret_columns)
{
	struct cairn_bytes line = { s->reader.line, s->reader.line_bytes };
	enum columns_match match = columns_find(&s->cells, s->keys, ret_columns);
	struct csv other = { 0 };

	if (s->format.kind != KV_KIND_CSV || s->cells.count > 1 || s->has_records)
		return match;
	/* Spreadsheets choose the separator by locale. */
	for (const char *c = ",;\t|"; *c && match == COLUMNS_UNNAMED; c++) {
		csv_line(&other, line, *c);
		match = columns_find(&other, s->keys, ret_columns);
		if (match != COLUMNS_UNNAMED)
			s->format.separator = *c;
		csv_free(&other);
	}
	return match;
}

static bool has_bare_cr(const struct kv_source *s)
{
	return s->reader.line_bytes > 0 && memchr(s->reader.line, '\r', s->reader.line_bytes - 1);
}

/* Return true if the row is the header or a title above it. Sets s->wrong if it is unusable. */
static bool take_header(struct kv_source *s)
{
	struct columns c = { 0 };
	enum columns_match match = match_header(s, &c);

	if (!s->format.header && match != COLUMNS_NAMED)
		return false;
	if (s->has_records)
		s->wrong =
			"this header on the first line; remove the rows above it, which were read "
			"as records";
	else if (has_bare_cr(s))
		s->wrong = "lines that end in LF; add ',cr' to the format";
	else if (!s->format.quoted && s->reader.line[0] == '"')
		s->wrong = "a header without quotation marks; add ',quoted' to the format";
	else if (match == COLUMNS_AMBIGUOUS)
		s->wrong = "a header with one column named 'key' and one named 'value'";
	s->format.crlf |=
		s->reader.line_bytes > 0 && s->reader.line[s->reader.line_bytes - 1] == '\r';
	s->format.header = false;
	s->header_padded = s->cells.count > 1 && csv_column(&s->cells, 1).bytes > 0 &&
			   *(const char *)csv_column(&s->cells, 1).data == ' ';
	s->header_unnamed = match == COLUMNS_UNNAMED && columns_used(&s->cells) < 2;
	if (match == COLUMNS_UNNAMED)
		c = (struct columns) { .key = 0, .value = 1, .count = columns_used(&s->cells) };
	/* With only the usual columns, plain values may contain tabs and rows may be escaped. */
	uint32_t usual = 2u + s->format.version;
	bool ends_in_tab = !s->format.quoted && c.count == usual && s->cells.count > usual;

	if (c.key != 0 || (!s->keys && (c.value != 1 || c.count > usual || ends_in_tab)))
		s->columns = c;
	return true;
}

static enum kv_taken next_line(struct kv_source *s)
{
	enum kv_taken taken;

	while ((taken = next_row(s)) == KV_TAKEN_RECORD) {
		if (!(s->format.header || s->header_unnamed) || !take_header(s)) {
			s->has_records = true;
			return take(s) ? KV_TAKEN_RECORD : KV_TAKEN_MALFORMED;
		}
		s->over = s->wrong != NULL;
		if (s->over)
			return KV_TAKEN_MALFORMED;
	}
	if (taken != KV_TAKEN_LARGE || !s->format.header)
		return taken;
	s->over = true;
	s->wrong = "a shorter header; the rest of the input is ignored";
	return KV_TAKEN_MALFORMED;
}

/* is_answer: what etcdctl writes when there are no keys. */
static bool is_answer(const struct kv_source *s)
{
	return s->format.kind == KV_KIND_ETCD && s->objects.bytes > 10 &&
	       memcmp(s->objects.text, "{\"header\":", 10) == 0;
}

static enum kv_taken next_object(struct kv_source *s)
{
	struct kv_json *j = &s->objects;
	enum kv_json_found found;

	while ((found = kv_json_next(j)) == KV_JSON_MORE ||
	       (found == KV_JSON_OBJECT && is_answer(s))) {
		struct kv_reader *r = &s->reader;

		if (found == KV_JSON_OBJECT)
			continue;
		if (!kv_reader_next(r)) {
			s->line = j->line;
			s->shown = (struct cairn_bytes) { j->text, j->bytes };
			return ended(s, kv_json_open(j), "more input; the JSON is truncated");
		}
		r->line[r->line_bytes] = r->line_end; /* where its zero was */
		kv_json_piece(j, r->line, r->line_bytes + r->line_ended);
	}
	s->line = j->line;
	s->shown = (struct cairn_bytes) { j->text, j->bytes };
	if (found == KV_JSON_OTHER)
		s->shown = between(j->piece + j->at - 1, j->piece + j->piece_bytes);
	s->over = found == KV_JSON_LOST;
	if (s->over)
		s->wrong = "a closing quote on this line; the rest of the input is ignored";
	if (found != KV_JSON_OBJECT)
		return KV_TAKEN_MALFORMED;
	/* A wrapper around many records must not pass for one oversized record. */
	if (j->cut)
		return j->nested ? KV_TAKEN_MALFORMED : KV_TAKEN_LARGE;
	return take_object(s, s->shown, !s->keys) ? KV_TAKEN_RECORD : KV_TAKEN_MALFORMED;
}

enum kv_taken kv_source_next(struct kv_source *s)
{
	enum kv_taken taken;
	bool header;

	do {
		if (s->over)
			return KV_TAKEN_END;
		json_decref(s->json);
		s->json = NULL;
		s->wrong = NULL;
		s->value = (struct cairn_bytes) { "", 0 };
		taken = is_json(s) ? next_object(s) : next_line(s);
		header = is_json(s) && s->format.header && taken <= KV_TAKEN_LARGE;
		s->format.header &= !header;
	} while (header);
	return taken;
}
