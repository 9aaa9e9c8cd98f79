/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/formats/kv_ambiguous.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "mgmt/formats/foreign_formats.h"
#include "mgmt/formats/kv_text.h"

/* ---- quotes ---- */

/* cell_next: a cell that needs no quotes has them only where all have: then the keys do, too. */
static void cell_next(struct kv_ambiguous *d, char c, bool first)
{
	switch (d->cell) {
	case KV_CELL_START:
		d->cell = c == '"' ? KV_CELL_QUOTED : KV_CELL_PLAIN;
		return;
	case KV_CELL_PLAIN:
		d->unquoted |= c == '"';
		return;
	case KV_CELL_QUOTED:
		if (c == '"')
			d->cell = KV_CELL_AFTER;
		d->quoted |= first || c == ',' || c == ';' || c == '\t';
		return;
	case KV_CELL_AFTER:
		d->cell = KV_CELL_QUOTED;
		d->quoted |= c == '"';
		d->unquoted |= c != '"';
		return;
	}
}

static void cells(struct kv_ambiguous *d, struct cairn_bytes line, uint32_t column)
{
	const char *p = line.data;

	if (d->unquoted)
		return;
	d->quoted |= d->cell == KV_CELL_QUOTED; /* a line end in a cell */
	for (size_t i = 0; i < line.bytes; i++) {
		if (p[i] == '\t' && d->cell != KV_CELL_QUOTED) {
			d->cell = KV_CELL_START;
			column++;
		} else {
			cell_next(d, p[i], column == 0);
		}
	}
	/* A quoted cell may go on in the next line. */
	if (d->cell != KV_CELL_QUOTED)
		d->cell = KV_CELL_START;
}

/* ---- lines ---- */

bool kv_ambiguous_is_named(struct cairn_bytes b, const char *const *words)
{
	const char *p = b.data;

	while (b.bytes > 0 && (*p == ' ' || *p == '"')) {
		p++;
		b.bytes--;
	}
	while (b.bytes > 0 && (p[b.bytes - 1] == ' ' || p[b.bytes - 1] == '"'))
		b.bytes--;
	for (; *words; words++) {
		if (strlen(*words) == b.bytes && strncasecmp(*words, p, b.bytes) == 0)
			return true;
	}
	return false;
}

bool kv_ambiguous_header(struct cairn_bytes key, struct cairn_bytes value)
{
	static const char *const keys[] = { "key", "keys", "name", "id", NULL };
	static const char *const values[] = { "value", "values", "val", "data", NULL };

	return (kv_ambiguous_is_named(key, keys) && kv_ambiguous_is_named(value, values)) ||
	       (kv_ambiguous_is_named(key, values) && kv_ambiguous_is_named(value, keys));
}

static void columns(struct kv_ambiguous *d, struct cairn_bytes line)
{
	const char *p = line.data, *end = p + line.bytes, *first = NULL, *last = NULL;
	const char *second = end;
	uint32_t count = 1;

	for (const char *tab = p; (tab = memchr(tab, '\t', (size_t)(end - tab))); tab++) {
		if (!first)
			first = tab;
		else if (second == end)
			second = tab;
		last = tab;
		count++;
	}
	d->tabs += first && first != p; /* without a key it is no record */
	d->versions +=
		count == 3 &&
		kv_text_is_version((struct cairn_bytes) { last + 1, (size_t)(end - last - 1) });
	if (d->lines == 1 && first)
		d->header = kv_ambiguous_header(
			(struct cairn_bytes) { p, (size_t)(first - p) },
			(struct cairn_bytes) { first + 1, (size_t)(second - first - 1) });
}

/* is_json: "[{..", braces or brackets alone, {"name": .., or "name": .. */
static bool is_json(struct cairn_bytes line)
{
	const char *p = line.data, *end = p + line.bytes;
	bool name;

	while (p < end && (*p == ' ' || *p == '\t'))
		p++;
	if (p == end || !memchr("[]{}\"", *p, 5) || memchr(p, '\t', (size_t)(end - p)))
		return false;
	name = *p == '"';
	while (p < end && memchr("[]{}, ", *p, 6))
		p++;
	return p == end || (*p == '"' && (!name || memmem(p, (size_t)(end - p), "\":", 2)));
}

/* key: of a plain line. */
static void key(struct kv_ambiguous *d, struct cairn_bytes line)
{
	const char *tab = memchr(line.data, '\t', line.bytes);

	if (tab)
		line.bytes = (size_t)(tab - (const char *)line.data);
	d->zeros += memchr(line.data, 0, line.bytes) != NULL;
	d->odd += foreign_is_binary(line);
}

void kv_ambiguous_object(struct kv_ambiguous *d, struct cairn_bytes line)
{
	d->consul += foreign_is_consul(line);
	d->etcd += foreign_is_etcd(line);
}

void kv_ambiguous_line(struct kv_ambiguous *d, struct cairn_bytes line, bool ended)
{
	const char *p = line.data, *inner;
	bool ends_in_return = line.bytes > 0 && p[line.bytes - 1] == '\r';

	line.bytes -= ends_in_return;
	if (line.bytes == 0 && d->cell != KV_CELL_QUOTED)
		return;
	d->lines++;
	d->ended += ended;
	d->returns += ended && ends_in_return;
	d->binary += !kv_text_is_utf8(line);
	inner = memchr(p, '\r', line.bytes);
	d->inner_returns |=
		inner && (d->keys || memchr(inner, '\t', line.bytes - (size_t)(inner - p)));
	cells(d, line, 0);
	if (line.bytes >= KV_TEXT_MARK_BYTES && memcmp(p, KV_TEXT_MARK, KV_TEXT_MARK_BYTES) == 0) {
		d->marked++;
		return;
	}
	columns(d, line);
	d->commas += memchr(p, ',', line.bytes) != NULL;
	d->semicolons += memchr(p, ';', line.bytes) != NULL;
	key(d, line);
	if (!is_json(line))
		return;
	d->json++;
	kv_ambiguous_object(d, line);
}

/* ---- verdict ---- */

struct text {
	char *cause, *format;
};

static void add(const struct text *t, const char *cause, const char *word)
{
	size_t n = strlen(t->cause), m = strlen(t->format);

	snprintf(t->cause + n, KV_AMBIGUOUS_BYTES - n, "%s%s", n ? ", and " : "", cause);
	snprintf(t->format + m, KV_AMBIGUOUS_BYTES - m, "%s", word);
}

/* More columns alone are no reason to doubt: a value may hold tabs, and always could. */
static void add_versions(const struct kv_ambiguous *d, const struct text *t)
{
	if (d->versions > 0 && d->versions == d->lines)
		add(t, "every line ends in a version, as written by --with-version and --acked",
		    ",version");
}

bool kv_ambiguous_returns(const struct kv_ambiguous *d)
{
	return d->marked > 0 && d->returns == d->ended;
}

bool kv_ambiguous_cause(const struct kv_ambiguous *d, char *cause, char *format)
{
	const struct text t = { cause, format };
	bool table = !d->keys && d->tabs == 0 && d->marked == 0;
	bool semicolons = d->semicolons >= d->commas;

	cause[0] = '\0';
	snprintf(format, KV_AMBIGUOUS_BYTES, "tsv");
	if (d->zeros > 0 || (d->marked == 0 && 4 * d->odd > d->lines)) {
		add(&t, "it contains binary data", "");
		return true;
	}
	if (table && d->consul + d->etcd > 0) {
		snprintf(format, KV_AMBIGUOUS_BYTES, d->etcd ? "etcd" : "consul");
		add(&t,
		    d->etcd ? "it looks like an etcd export, with keys and values in base64"
			    : "it looks like a Consul export, with values in base64",
		    "");
		return true;
	}
	if (table && 2 * d->json > d->lines) {
		snprintf(format, KV_AMBIGUOUS_BYTES, "json");
		add(&t, "it looks like JSON, but not with one object per line", "");
		return true;
	}
	if (table && 2 * (semicolons ? d->semicolons : d->commas) > d->lines) {
		snprintf(format, KV_AMBIGUOUS_BYTES, "csv");
		add(&t, semicolons ? "it has semicolons and no tabs" : "it has commas and no tabs",
		    semicolons ? ",semicolon" : "");
		return true;
	}
	if (d->lines == 1 && d->ended == 0 && d->inner_returns) {
		add(&t, "its lines end in CR, as on an old Mac", ",cr");
		return true;
	}
	if (d->returns > 0 && d->returns == d->ended && d->marked == 0)
		add(&t, "every line ends in CR LF, as on Windows", ",crlf");
	if (d->quoted && !d->unquoted && d->cell != KV_CELL_QUOTED)
		add(&t, "cells are in quotes, as in a spreadsheet export", ",quoted");
	if (!d->keys && d->marked == 0)
		add_versions(d, &t);
	if (!d->keys && d->marked == 0 && d->header && (d->lines > 1 || d->more))
		add(&t, "its first line looks like a header", ",header");
	if (!d->keys && !cause[0] && 2 * (d->tabs + d->marked) < d->lines)
		add(&t, "most of its lines have no tab", "");
	return cause[0] != '\0';
}

bool kv_ambiguous_record(struct cairn_bytes key, struct cairn_bytes value)
{
	static const char never[] = "\t\n\r"; /* and the zero behind them */
	struct kv_ambiguous d = { 0 };
	const uint8_t *p = key.data;

	for (size_t i = 0; i < sizeof(never); i++) {
		if (memchr(key.data, never[i], key.bytes) ||
		    (value.bytes > 0 && memchr(value.data, never[i], value.bytes)))
			return true;
	}
	/* What a file may begin with is no plain key. */
	if (key.bytes >= 2 && ((p[0] == 0xff && p[1] == 0xfe) || (p[0] == 0xfe && p[1] == 0xff) ||
			       (p[0] == 0xef && p[1] == 0xbb)))
		return true;
	if (foreign_file(key) || foreign_is_binary(key))
		return true;
	if (value.bytes > 0 && memchr(value.data, '"', value.bytes))
		cells(&d, value, 1);
	return p[0] == '"' || d.quoted || d.cell == KV_CELL_QUOTED;
}
