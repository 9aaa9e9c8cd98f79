/* SPDX-License-Identifier: Apache-2.0 */
/* The Grafana dashboard: one row per metric group, and one panel per metric with a title. */
#include <string.h>

#include "mgmt/telemetry/metrics.h"

#define COLUMNS	 3
#define WIDTH	 8 /* of Grafana's 24 grid columns */
#define HEIGHT	 7
#define SELECTOR "{job=\"$job\", instance=~\"$instance\"}"

static json_t *source(void)
{
	return json_pack("{s:s, s:s}", "type", "prometheus", "uid", "${source}");
}

static json_t *query_of(const struct metric *m)
{
	const char *comma = *m->labels ? ", " : "";

	if (m->type == METRIC_HISTOGRAM)
		return json_sprintf(
			"histogram_quantile($quantile, sum by (le, instance%s%s) "
			"(rate(%s_bucket" SELECTOR "[$__rate_interval])))",
			comma, m->labels, m->name);
	if (m->type == METRIC_COUNTER)
		return json_sprintf("rate(%s" SELECTOR "[$__rate_interval])", m->name);
	return json_sprintf("%s" SELECTOR "%s", m->name, *m->labels ? " > 0" : "");
}

/* Build a legend template such as "{{instance}} {{op}}". */
static json_t *legend_of(const struct metric *m)
{
	char text[128] = "{{instance}}";

	for (const char *label = m->labels; *label; label += strspn(label, ", ")) {
		size_t bytes = strcspn(label, ","), n = strlen(text);

		if (strncmp(label, "node,", 5) != 0) /* the label `member` has the same value */
			snprintf(text + n, sizeof(text) - n, " {{%.*s}}", (int)bytes, label);
		label += bytes;
	}
	return json_string(text);
}

static const char *unit_of(const struct metric *m)
{
	if (strcmp(m->unit, "bytes") == 0)
		return m->type == METRIC_COUNTER ? "Bps" : "bytes";
	if (strcmp(m->unit, "seconds") == 0)
		return m->type == METRIC_COUNTER ? "percentunit" : "s";
	if (strcmp(m->unit, "ratio") == 0)
		return "percentunit";
	return m->type == METRIC_COUNTER ? "ops" : "short";
}

static json_t *grid_position(int x, int y, int width, int height)
{
	return json_pack("{s:i, s:i, s:i, s:i}", "x", x, "y", y, "w", width, "h", height);
}

static json_t *panel_of(const struct metric *m, int x, int y)
{
	return json_pack("{s:s, s:o, s:s, s:o, s:o, s:{s:{s:s, s:i}}, s:[{s:s, s:o, s:o}]}", "type",
			 "timeseries", "title",
			 json_sprintf("%s%s", m->panel,
				      m->type == METRIC_HISTOGRAM ? ", quantile $quantile" : ""),
			 "description", m->help, "datasource", source(), "gridPos",
			 grid_position(x, y, WIDTH, HEIGHT), "fieldConfig", "defaults", "unit",
			 unit_of(m), "min", 0, "targets", "refId", "A", "expr", query_of(m),
			 "legendFormat", legend_of(m));
}

static json_t *panels(void)
{
	json_t *list = json_array(), *panel;
	int column = 0, y = 0;
	size_t i;

	for (const struct metric *m = metrics; m->name; m++) {
		if (column == COLUMNS || (m->group && column != 0)) {
			column = 0;
			y += HEIGHT;
		}
		if (m->group)
			json_array_append_new(list,
					      json_pack("{s:s, s:s, s:o}", "type", "row", "title",
							m->group, "gridPos",
							grid_position(0, y++, COLUMNS * WIDTH, 1)));
		if (m->panel)
			json_array_append_new(list, panel_of(m, WIDTH * column++, y));
	}
	json_array_foreach(list, i, panel)
		json_object_set_new(panel, "id", json_integer((json_int_t)i + 1));
	return list;
}

static json_t *query_variable(const char *name, const char *query, int many)
{
	return json_pack("{s:s, s:s, s:o, s:s, s:i, s:b, s:b}", "name", name, "type", "query",
			 "datasource", source(), "query", query, "refresh", 2, "multi", many,
			 "includeAll", many);
}

json_t *dashboard_json(void)
{
	json_t *variables = json_pack(
		"[{s:s, s:s, s:s}, o, o, {s:s, s:s, s:s, s:{s:s, s:s}}]", "name", "source", "type",
		"datasource", "query", "prometheus",
		query_variable("job", "label_values(cairn_node_info, job)", 0),
		query_variable("instance", "label_values(cairn_node_info{job=\"$job\"}, instance)",
			       1),
		"name", "quantile", "type", "custom", "query", "0.5,0.9,0.99", "current", "text",
		"0.99", "value", "0.99");

	return json_pack("{s:s, s:s, s:i, s:s, s:{s:s, s:s}, s:{s:o}, s:o}", "title", "Cairn",
			 "uid", "cairn", "schemaVersion", 36, "refresh", "10s", "time", "from",
			 "now-1h", "to", "now", "templating", "list", variables, "panels",
			 panels());
}
