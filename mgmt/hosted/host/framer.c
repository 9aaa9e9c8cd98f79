/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/framer.h"

#define DIGITS_MAX  12u
#define MISSING_MAX (1ull << 60)

enum kind { KIND_INVALID, KIND_LINE, KIND_BULK, KIND_LIST, KIND_MAP };

static const uint8_t kinds[256] = {
	['+'] = KIND_LINE, ['-'] = KIND_LINE, [':'] = KIND_LINE, ['_'] = KIND_LINE,
	['#'] = KIND_LINE, [','] = KIND_LINE, ['('] = KIND_LINE, ['$'] = KIND_BULK,
	['='] = KIND_BULK, ['!'] = KIND_BULK, ['*'] = KIND_LIST, ['~'] = KIND_LIST,
	['>'] = KIND_LIST, ['%'] = KIND_MAP,
};

static void consume(struct framer *f, struct text *input, size_t bytes)
{
	f->bytes += bytes;
	*input = text_from(*input, bytes);
}

static void scan_bulk(struct framer *f, struct text *input)
{
	size_t bytes = min_u64(f->bulk_left, input->bytes);
	uint64_t index = f->strings - 1;

	if (index < FRAMER_WORDS && f->word_bytes[index] <= FRAMER_WORD_BYTES && f->bulk_left > 2)
		memcpy(f->word[index] + (f->word_bytes[index] + 2 - f->bulk_left), input->data,
		       min_u64(bytes, f->bulk_left - 2));
	consume(f, input, bytes);
	f->bulk_left -= bytes;
	f->missing -= f->bulk_left == 0;
}

static void scan_line(struct framer *f, struct text *input)
{
	const uint8_t *end = memchr(input->data, '\n', input->bytes);

	consume(f, input, end ? (size_t)(end - input->data) + 1 : input->bytes);
	if (end) {
		f->line = 0;
		f->missing--;
	}
}

static bool take_length(struct framer *f)
{
	enum kind kind = kinds[f->line];
	uint64_t length = f->is_negative ? 0 : f->number;

	f->line = 0;
	if (kind == KIND_BULK && !f->is_negative) {
		if (f->strings < FRAMER_WORDS)
			f->word_bytes[f->strings] = length;
		f->strings++;
		f->bulk_left = length + 2;
		return true;
	}
	if (f->count == 0)
		f->count = length;
	f->missing += (kind == KIND_MAP ? 2 * length : length) - 1;
	return f->missing < MISSING_MAX;
}

static bool scan_length(struct framer *f, struct text *input)
{
	for (size_t at = 0; at < input->bytes; at++) {
		uint8_t c = input->data[at];

		if (f->has_return) {
			consume(f, input, at + 1);
			return c == '\n' && take_length(f);
		}
		if (c >= '0' && c <= '9' && f->digits++ < DIGITS_MAX)
			f->number = 10 * f->number + (c - '0');
		else if (c == '\r' && f->digits > 0)
			f->has_return = true;
		else if (c == '-' && f->digits == 0 && !f->is_negative)
			f->is_negative = true;
		else
			return false;
	}
	consume(f, input, input->bytes);
	return true;
}

static bool start_line(struct framer *f, struct text *input)
{
	f->line = input->data[0];
	f->number = f->digits = 0;
	f->is_negative = f->has_return = false;
	if (f->missing == 0) {
		f->bytes = f->count = f->strings = 0;
		f->type = f->line;
		f->missing = 1;
	}
	consume(f, input, 1);
	return kinds[f->line] != KIND_INVALID;
}

enum framer_verdict framer_scan(struct framer *f, struct text *input)
{
	while (input->bytes > 0) {
		if (f->bulk_left > 0)
			scan_bulk(f, input);
		else if (kinds[f->line] == KIND_LINE)
			scan_line(f, input);
		else if (!(f->line ? scan_length(f, input) : start_line(f, input)))
			return FRAMER_BAD;
		if (f->missing == 0)
			return FRAMER_COMPLETE;
	}
	return FRAMER_MORE;
}

struct text framer_word(const struct framer *f, uint32_t index)
{
	must(index < FRAMER_WORDS);
	if (index >= f->strings || f->word_bytes[index] > FRAMER_WORD_BYTES)
		return text_of("");
	return (struct text) { f->word[index], f->word_bytes[index] };
}
