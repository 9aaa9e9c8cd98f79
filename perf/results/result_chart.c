/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/results/result_chart.h"

#include <math.h>
#include <stdarg.h>
#include <stdlib.h>

/* One curve that is drawn for every result. */
struct curve {
	json_t *(*rows)(json_t *result); /* returns a new reference to an array */
	struct chart_point (*point)(const json_t *result, const json_t *row, const char *field);
	const char *field;
	enum chart_stroke stroke;
};

#define CURVES_MAX 2u

struct panel {
	struct chart_panel chart;
	struct curve curves[CURVES_MAX]; /* an unused curve is zeroed */
};

double result_number(const json_t *object, const char *name)
{
	const json_t *value = json_object_get(object, name);

	return json_is_number(value) ? json_number_value(value) : NAN;
}

double result_throughput(const json_t *step)
{
	double completed = result_number(step, "completed_s"); /* a stored result may lack it */

	return isnan(completed) ? result_number(json_object_get(step, "all"), "ops_s") : completed;
}

/* ---- descriptions ---- */

__attribute__((format(printf, 2, 3))) static void add_part(char *out, const char *format, ...)
{
	size_t used = strlen(out);
	va_list args;

	if (used + 3 >= RESULT_TEXT_BYTES)
		return;
	if (used > 0)
		used += (size_t)snprintf(out + used, 3, ", ");
	va_start(args, format);
	vsnprintf(out + used, RESULT_TEXT_BYTES - used, format, args);
	va_end(args);
}

static void add_text(char *out, const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	if (text)
		add_part(out, "%s", text);
}

static void add_count(char *out, double count, const char *noun)
{
	if (count > 0)
		add_part(out, "%.0f %s%s", count, noun, count == 1 ? "" : "s");
}

static void add_mix(char *out, json_t *mix)
{
	const char *kind;
	json_t *weight;
	double sum = 0;

	json_object_foreach(mix, kind, weight)
	{
		sum += json_number_value(weight);
	}
	json_object_foreach(mix, kind, weight)
	{
		add_part(out, "%.3g%% %s", 100 * json_number_value(weight) / sum, kind);
	}
}

static json_t *step_rows(json_t *result)
{
	json_t *steps = json_object_get(result, "steps");

	return steps ? json_incref(steps) : json_pack("[O]", result);
}

void result_describe(const json_t *result, char out[RESULT_TEXT_BYTES])
{
	const json_t *cluster = json_object_get(result, "cluster");
	json_t *steps = step_rows((json_t *)result);
	const json_t *first = json_array_get(steps, 0);

	out[0] = '\0';
	for (size_t i = 0; i < json_array_size(steps) && !out[0]; i++)
		if (json_is_false(json_object_get(json_array_get(steps, i), "linearizable")))
			add_part(out, "CONSISTENCY VIOLATION");
	if (json_is_false(json_object_get(result, "complete")))
		add_part(out, "incomplete");
	if (json_is_true(json_object_get(result, "client_limited")))
		add_part(out, "limited by the client");
	if (json_object_get(result, "in_flight"))
		add_part(out, "closed loop of %.0f", result_number(result, "in_flight"));
	add_mix(out, json_object_get(json_object_get(result, "settings"), "mix"));
	add_count(out, result_number(first, "value_bytes"), "byte");
	add_count(out, result_number(first, "keys"), "key");
	if (result_number(first, "zipf") > 0)
		add_part(out, "Zipf %g", result_number(first, "zipf"));
	add_text(out, first, "transport");
	add_count(out, result_number(first, "nodes"), "node");
	add_count(out, result_number(cluster, "shards"), "shard");
	add_text(out, cluster, "engine");
	add_text(out, json_array_get(json_object_get(cluster, "members"), 0), "version");
	json_decref(steps);
}

/* ---- curves ---- */

static bool is_saturated(const json_t *step)
{
	return json_is_string(json_object_get(step, "saturation"));
}

/* Ends the curve at the first saturated step, because throughput beyond it is erratic. */
static json_t *curve_rows(json_t *result)
{
	json_t *steps = step_rows(result), *rows = json_copy(steps);

	for (size_t n = json_array_size(rows); n > 1; n--) {
		if (!is_saturated(json_array_get(rows, n - 1)) ||
		    !is_saturated(json_array_get(rows, n - 2)))
			break;
		json_array_remove(rows, n - 1);
	}
	json_decref(steps);
	return rows;
}

static json_t *series_rows(json_t *result)
{
	return json_incref(json_object_get(result, "series"));
}

static json_t *histogram_rows(json_t *result)
{
	return json_incref(json_object_get(result, "histogram"));
}

static struct chart_point step_point(const json_t *result, const json_t *row, const char *field)
{
	(void)result;
	return (struct chart_point) { result_throughput(row),
				      result_number(json_object_get(row, "all"), field),
				      is_saturated(row) };
}

static struct chart_point series_point(const json_t *result, const json_t *row, const char *field)
{
	(void)result;
	return (struct chart_point) { result_number(row, "end_s"), result_number(row, field),
				      result_number(row, "failed") > 0 };
}

static struct chart_point bucket_point(const json_t *result, const json_t *row, const char *field)
{
	double total = result_number(json_object_get(result, "all"), "count");

	return (struct chart_point) { result_number(row, "le_us"),
				      100 * result_number(row, field) / total, false };
}

static const struct panel sweep_panels[] = {
	{ { "Latency against throughput", "solid: p50, dashed: p99, hollow: saturated",
	    "completed operations per second", CHART_COUNT, CHART_LATENCY, 400 },
	  { { curve_rows, step_point, "p50_us", CHART_SOLID },
	    { curve_rows, step_point, "p99_us", CHART_DASHED } } },
};

static const struct panel run_panels[] = {
	{ { "Completed operations per second", "hollow: some operations failed", "seconds",
	    CHART_COUNT, CHART_COUNT, 170 },
	  { { series_rows, series_point, "ops_s", CHART_SOLID } } },
	{ { "Latency over time", "solid: p50, dashed: maximum", "seconds", CHART_COUNT,
	    CHART_LATENCY, 170 },
	  { { series_rows, series_point, "p50_us", CHART_SOLID },
	    { series_rows, series_point, "max_us", CHART_DASHED } } },
	{ { "Latency histogram", "percent of operations, ten buckets per decade", "latency",
	    CHART_LATENCY, CHART_COUNT, 170 },
	  { { histogram_rows, bucket_point, "count", CHART_SOLID } } },
};

static bool fill_line(const struct curve *curve, json_t *result, struct chart_line *line)
{
	json_t *rows = curve->rows(result);

	line->stroke = curve->stroke;
	line->count = json_array_size(rows);
	line->points = calloc(line->count + 1, sizeof(*line->points));
	for (size_t i = 0; line->points && i < line->count; i++)
		line->points[i] = curve->point(result, json_array_get(rows, i), curve->field);
	json_decref(rows);
	return line->points != NULL;
}

static bool draw_panel(struct chart *chart, const struct panel *panel, const struct result *results,
		       size_t count)
{
	struct chart_line lines[RESULT_CHART_MAX * CURVES_MAX];
	size_t line_count = 0;
	bool ok = true;

	for (uint32_t i = 0; i < count; i++) {
		for (size_t c = 0; c < CURVES_MAX && panel->curves[c].rows; c++) {
			lines[line_count].colour = i;
			ok &= fill_line(&panel->curves[c], results[i].json, &lines[line_count++]);
		}
	}
	if (ok)
		chart_add_panel(chart, &panel->chart, lines, line_count);
	for (size_t i = 0; i < line_count; i++)
		free(lines[i].points);
	return ok;
}

bool result_chart_write(FILE *out, const struct result *results, size_t count)
{
	bool runs = true, ok = true;
	struct chart chart;

	must(count <= RESULT_CHART_MAX);
	for (size_t i = 0; i < count; i++)
		runs &= json_is_array(json_object_get(results[i].json, "series"));
	const struct panel *panels = runs ? run_panels : sweep_panels;
	size_t panel_count = runs ? ARRAY_LEN(run_panels) : ARRAY_LEN(sweep_panels);

	if (!chart_open(&chart))
		return false;
	for (size_t i = 0; i < panel_count; i++)
		ok &= draw_panel(&chart, &panels[i], results, count);
	for (uint32_t i = 0; i < count; i++) {
		char text[RESULT_TEXT_BYTES];

		result_describe(results[i].json, text);
		chart_add_legend(&chart, i, results[i].label, text);
	}
	return chart_close(&chart, out) && ok;
}
