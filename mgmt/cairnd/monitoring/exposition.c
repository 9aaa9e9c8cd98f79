/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/monitoring/exposition.h"

#include <string.h>

#include "dataplane/telemetry/buckets.h"

/* Lines are built by hand because printf would dominate a scrape of about 1000 lines. */
struct line {
	size_t bytes;
	char text[640];
};

static void add(struct line *l, const char *text, size_t bytes)
{
	must(bytes <= sizeof(l->text) - l->bytes);
	memcpy(l->text + l->bytes, text, bytes);
	l->bytes += bytes;
}

static void add_text(struct line *l, const char *text)
{
	add(l, text, strlen(text));
}

/* Append n, or n / 1e6 without trailing zeros if `millionths` is set. */
static void add_number(struct line *l, uint64_t n, bool millionths)
{
	char digits[24], *at = digits + sizeof(digits);
	int places = millionths ? 6 : 0;

	for (; places > 1 && n % 10 == 0; places--)
		n /= 10;
	do {
		*--at = (char)('0' + n % 10);
		n /= 10;
		if (--places == 0)
			*--at = '.';
	} while (n != 0 || places >= 0);
	add(l, at, (size_t)(digits + sizeof(digits) - at));
}

/* Append a sanitised label value. Node names come from the network and are untrusted. */
static void add_value(struct line *l, const char *value)
{
	for (size_t i = 0; value[i] && i < 64; i++)
		add(l,
		    value[i] < ' ' || value[i] > '~' || value[i] == '"' || value[i] == '\\'
			    ? "?"
			    : value + i,
		    1);
}

/* Start a line with the name and labels. Returns the separator for a further label. */
static const char *name_line(struct line *l, const struct metric *m, const char *suffix,
			     const char *const *values)
{
	const char *before = "{";

	l->bytes = 0;
	add_text(l, m->name);
	add_text(l, suffix);
	for (const char *name = m->labels; *name; name += strspn(name, ", ")) {
		size_t bytes = strcspn(name, ",");

		add_text(l, before);
		add(l, name, bytes);
		add_text(l, "=\"");
		add_value(l, *values++);
		add_text(l, "\"");
		name += bytes;
		before = ",";
	}
	return before;
}

static void end_line(struct exposition *e, struct line *l, uint64_t value, bool millionths)
{
	add_number(l, value, millionths);
	add_text(l, "\n");
	fwrite_unlocked(l->text, 1, l->bytes, e->out);
}

static void put(struct exposition *e, const char *suffix, const char *const *labels, uint64_t value,
		bool millionths)
{
	struct line l;

	add_text(&l, *name_line(&l, e->metric, suffix, labels) == '{' ? " " : "} ");
	end_line(e, &l, value, millionths);
}

static void describe(struct exposition *e, const char *what, const char *text)
{
	const struct metric *m = e->metric;
	/* OpenMetrics metadata names a counter without its _total suffix. */
	size_t cut = e->open && m->type == METRIC_COUNTER ? strlen("_total") : 0;
	struct line l;

	l.bytes = 0;
	add_text(&l, what);
	add(&l, m->name, strlen(m->name) - cut);
	add_text(&l, " ");
	add_text(&l, text);
	if (text == m->help && m->etcd) {
		add_text(&l, " In etcd: ");
		add_text(&l, m->etcd);
	}
	add_text(&l, "\n");
	fwrite_unlocked(l.text, 1, l.bytes, e->out);
}

void exposition_begin(struct exposition *e, const char *name)
{
	/* Metrics must be emitted in table order. */
	const struct metric *m = e->metric ? e->metric + 1 : metrics;

	must(m->name && strcmp(m->name, name) == 0);
	e->metric = m;
	describe(e, "# HELP ", m->help);
	describe(e, "# TYPE ", metrics_type_name(m->type));
	if (e->open && *m->unit)
		describe(e, "# UNIT ", m->unit);
}

void exposition_sample(struct exposition *e, const char *const *labels, uint64_t value)
{
	const char *unit = e->metric->unit;

	put(e, "", labels, value, strcmp(unit, "seconds") == 0 || strcmp(unit, "ratio") == 0);
}

/* Samples are truncated to microseconds, so buckets below 2^n hold only times below 2^n us. */
void exposition_histogram(struct exposition *e, const char *const *labels, const struct latency *l)
{
	struct line line;
	uint64_t count = 0;
	uint32_t bucket = 0;
	size_t head;

	add_text(&line, name_line(&line, e->metric, "_bucket", labels));
	add_text(&line, "le=\"");
	head = line.bytes;
	for (uint32_t bits = 1; bits < LATENCY_MAX_BITS; bits++) {
		for (; bucket < buckets_of(1u << bits, LATENCY_SUB_BITS); bucket++)
			count += l->bucket[bucket];
		add_number(&line, 1u << bits, true);
		add_text(&line, "\"} ");
		end_line(e, &line, count, false);
		line.bytes = head;
	}
	count = latency_count(l);
	add_text(&line, "+Inf\"} ");
	end_line(e, &line, count, false);
	put(e, "_count", labels, count, false);
	put(e, "_sum", labels, count == 0 ? 0 : latency_sum_us(l), true);
}

void exposition_end(struct exposition *e)
{
	must(e->metric && !e->metric[1].name);
	fputs("# EOF\n", e->out);
}
