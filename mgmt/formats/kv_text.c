/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/formats/kv_text.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define SHOWN_BYTES 60u

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* ---- escapes ---- */

/* character_bytes: of the valid UTF-8 character that begins here; 0: there is none. */
static size_t character_bytes(const uint8_t *p, size_t left)
{
	static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 };
	size_t count = p[0] < 0x80 ? 1 : p[0] >> 5 == 6 ? 2 : p[0] >> 4 == 14 ? 3 : 4;
	uint32_t code = p[0] & (0xffu >> (count + 1));

	if (count == 1)
		return 1;
	if (count > left || (count == 4 && p[0] >> 3 != 30))
		return 0;
	for (size_t i = 1; i < count; i++) {
		if (p[i] >> 6 != 2)
			return 0;
		code = code << 6 | (p[i] & 0x3f);
	}
	return code < least[count] || code > 0x10ffff || code >> 11 == 0x1b ? 0 : count;
}

bool kv_text_is_utf8(struct cairn_bytes b)
{
	const uint8_t *p = b.data;

	for (size_t i = 0, count; i < b.bytes; i += count) {
		count = character_bytes(p + i, b.bytes - i);
		if (count == 0)
			return false;
	}
	return true;
}

/* is_control: in valid UTF-8, a half of U+0080 to U+009F, which command terminals, too. */
static bool is_control(const uint8_t *p, size_t i)
{
	return (p[i] == 0xc2 && p[i + 1] < 0xa0) || (i > 0 && p[i - 1] == 0xc2 && p[i] < 0xa0);
}

/* print_escaped: no spreadsheet takes a cell for a quoted one, so its first quote is escaped. */
static void print_escaped(FILE *out, struct cairn_bytes b)
{
	const uint8_t *p = b.data;
	bool text = kv_text_is_utf8(b);

	for (size_t i = 0; i < b.bytes; i++) {
		if (p[i] == '\t')
			fputs("\\t", out);
		else if (p[i] == '\n')
			fputs("\\n", out);
		else if (p[i] == '\r')
			fputs("\\r", out);
		else if (p[i] == '\\')
			fputs("\\\\", out);
		else if (p[i] < ' ' || p[i] == 0x7f || (i == 0 && p[i] == '"') ||
			 (p[i] > 0x7f && (!text || is_control(p, i))))
			fprintf(out, "\\x%02x", p[i]);
		else
			putc(p[i], out);
	}
}

void kv_text_print(FILE *out, struct cairn_bytes key, struct cairn_bytes value,
		   const struct cairn_version *version, bool escaped)
{
	char text[CAIRN_VERSION_BYTES];

	if (escaped) {
		fputs(KV_TEXT_MARK, out);
		print_escaped(out, key);
		putc('\t', out);
		print_escaped(out, value);
	} else {
		fwrite(key.data, 1, key.bytes, out);
		putc('\t', out);
		fwrite(value.data, 1, value.bytes, out);
	}
	if (version)
		fprintf(out, "\t%s", cairn_version_print(*version, text));
	putc('\n', out);
}

void kv_text_print_key(FILE *out, struct cairn_bytes key, bool escaped)
{
	const char *p = key.data;

	if (escaped || (p[0] == '{' && memchr(p, '"', key.bytes))) {
		fputs(KV_TEXT_MARK, out);
		print_escaped(out, key);
	} else {
		fwrite(key.data, 1, key.bytes, out);
	}
	putc('\n', out);
}

bool kv_text_argument(const char *text, char *room, struct cairn_bytes *ret)
{
	ret->data = escape_argument(text, room, &ret->bytes);
	return ret->data != NULL;
}

const char *kv_text_show(struct cairn_bytes key)
{
	static char shown[4 * SHOWN_BYTES + 4];
	struct cairn_bytes first = key;
	FILE *out = fmemopen(shown, sizeof(shown), "w");

	shown[0] = '\0';
	if (key.bytes > SHOWN_BYTES) /* between two characters */
		for (first.bytes = SHOWN_BYTES;
		     first.bytes > SHOWN_BYTES - 4 &&
		     (((const uint8_t *)key.data)[first.bytes] & 0xc0) == 0x80;)
			first.bytes--;
	if (!out)
		return shown;
	print_escaped(out, first);
	if (key.bytes > SHOWN_BYTES)
		fputs("...", out);
	fclose(out);
	return shown;
}

/* ---- JSON ---- */

json_t *kv_text(const void *bytes, size_t count)
{
	const uint8_t *in = bytes;
	json_t *text = json_stringn(bytes, count);
	json_malloc_t allocate;
	json_free_t release;
	char *out;
	uint32_t three;
	size_t n = 0;

	if (text)
		return text;
	json_get_alloc_funcs(&allocate, &release); /* these decide how a failure is reported */
	out = allocate((count + 2) / 3 * 4 + 1);
	if (!out)
		return NULL;
	for (size_t i = 0; i < count; i += 3) {
		three = (uint32_t)in[i] << 16 | (i + 1 < count ? (uint32_t)in[i + 1] << 8 : 0) |
			(i + 2 < count ? in[i + 2] : 0u);
		out[n++] = digits[three >> 18];
		out[n++] = digits[three >> 12 & 63];
		out[n++] = i + 1 < count ? digits[three >> 6 & 63] : '=';
		out[n++] = i + 2 < count ? digits[three & 63] : '=';
	}
	text = json_pack("{s:s#}", "base64", out, (int)n);
	release(out);
	return text;
}

bool kv_text_base64(const char *text, size_t count, char *out, size_t *ret_bytes)
{
	size_t pad = count >= 1 && text[count - 1] == '=', n = 0;
	uint32_t bits = 0;

	pad += pad && count >= 2 && text[count - 2] == '=';
	if (count % 4 != 0)
		return false;
	for (size_t i = 0; i < count; i++) {
		const char *digit = text[i] ? strchr(digits, text[i]) : NULL;

		if (!digit && i < count - pad)
			return false;
		bits = bits << 6 | (digit && i < count - pad ? (uint32_t)(digit - digits) : 0);
		if (i % 4 != 3)
			continue;
		out[n++] = (char)(bits >> 16);
		out[n++] = (char)(bits >> 8);
		out[n++] = (char)bits;
	}
	*ret_bytes = n - pad;
	return true;
}

/* field_read: a string, or {"base64": string}. */
static bool field_read(const json_t *field, char *scratch, struct cairn_bytes *ret)
{
	const json_t *coded = json_object_get(field, "base64");

	if (json_is_string(field)) {
		*ret = (struct cairn_bytes) { json_string_value(field), json_string_length(field) };
		return true;
	}
	ret->data = scratch;
	return json_is_string(coded) && json_object_size(field) == 1 &&
	       kv_text_base64(json_string_value(coded), json_string_length(coded), scratch,
			      &ret->bytes);
}

bool kv_text_object(struct cairn_bytes line, char *scratch, bool with_value, json_t **ret_json,
		    struct cairn_bytes fields[2])
{
	json_t *object =
		json_loadb(line.data, line.bytes, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);
	struct cairn_bytes found[2] = { { scratch, 0 }, { scratch, 0 } };
	bool good = object && field_read(json_object_get(object, "key"), scratch, &found[0]);

	/* Both in base64 have fewer bytes together than the line. */
	if (good && (with_value || json_object_get(object, "value")))
		good = field_read(json_object_get(object, "value"),
				  scratch + (found[0].data == scratch ? found[0].bytes : 0),
				  &found[1]);
	if (!good || found[0].bytes == 0) {
		json_decref(object);
		return false;
	}
	fields[0] = found[0];
	fields[1] = found[1];
	*ret_json = object;
	return true;
}

bool kv_text_is_version(struct cairn_bytes b)
{
	char text[CAIRN_VERSION_BYTES];
	struct cairn_version version;

	if (b.bytes >= sizeof(text))
		return false;
	memcpy(text, b.data, b.bytes);
	text[b.bytes] = '\0';
	return strlen(text) == b.bytes && cairn_version_parse(text, &version) == 0;
}
