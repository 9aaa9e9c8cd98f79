/* SPDX-License-Identifier: Apache-2.0 */
/* The report as one page, without scripts or external resources. */
#include <math.h>
#include <stdlib.h>

#include "mgmt/cairnctl/bench/report_priv.h"
#include "mgmt/cli/chart.h"

static const char head[] =
	"<!DOCTYPE html>\n<html lang='en'><head><meta charset='utf-8'>\n"
	"<meta name='viewport' content='width=device-width, initial-scale=1'>\n"
	"<title>Cairn benchmark report</title>\n<style>\n"
	"body { font: 15px/1.5 sans-serif; color: #1f2328; max-width: 900px; margin: 2em auto;\n"
	"  padding: 0 1em }\n"
	"h2 { margin-top: 1.8em } div { overflow-x: auto } svg { max-width: 100%; height: auto }\n"
	"table { border-collapse: collapse; width: 100%; margin: 1em 0; font-size: 14px }\n"
	"th, td { border-bottom: 1px solid #d8dee4; padding: 4px 10px; text-align: left;\n"
	"  vertical-align: top }\n"
	"th { background: #f6f8fa } .figures * { text-align: right }\n"
	".notice { background: #fff8c5; border-left: 4px solid #d4a72c; padding: 8px 12px }\n"
	"</style></head><body>\n<h1>Cairn benchmark report</h1>\n";

struct field {
	const char *name, *title; /* a NULL name ends a list */
};

/* clang-format off */
static const struct field summary_fields[] = {
	{ "title", "" }, { "p50_us", "One in flight, p50 (&micro;s)" },
	{ "p99_us", "One in flight, p99 (&micro;s)" }, { "sustained_rate", "Sustained per second" },
	{ "resource", "Bottleneck" }, { "text", "Evidence" }, { "fix", "Next step" }, { 0 },
};
static const struct field step_fields[] = {
	{ "rate", "Offered/s" }, { "completed_s", "Completed/s" }, { "p50_us", "p50 (&micro;s)" },
	{ "p99_us", "p99 (&micro;s)" }, { "p99_9_us", "p99.9 (&micro;s)" }, { "failed", "Failed" },
	{ "retransmits", "Retransmitted" }, { "saturation", "Saturation" }, { 0 },
};
static const struct field load_fields[] = {
	{ "node", "Node" }, { "busy_percent", "Busy polls (%)" },
	{ "cpu_wait_percent", "CPU wait (%)" }, { "mbit_s", "Mbit/s" },
	{ "link_percent", "Link use (%)" }, { "dropped_percent", "Dropped frames (%)" }, { 0 },
};
static const struct field gateway_fields[] = {
	{ "op", "Command" }, { "connections", "Connections" }, { "pipeline", "Pipeline" },
	{ "completed_s", "Completed/s" }, { "p50_us", "p50 (&micro;s)" },
	{ "p99_us", "p99 (&micro;s)" }, { "failed", "Failed" }, { "saturation", "Saturation" },
	{ 0 },
};
static const struct field floor_fields[] = {
	{ "node", "Node" }, { "rtt_us", "Heartbeat round trip (&micro;s)" },
	{ "flush_p50_us", "Flush p50 (&micro;s)" }, { "flush_p99_us", "Flush p99 (&micro;s)" },
	{ 0 },
};
static const struct field node_fields[] = {
	{ "node", "Node" }, { "state", "State" }, { "qualification", "Qualification" },
	{ "system", "System" }, { "cpu", "CPU" }, { "cpus", "Logical CPUs" },
	{ "numa_nodes", "NUMA nodes" }, { "memory_mib", "Memory (MiB)" }, { "kernel", "Kernel" },
	{ "nics", "NICs" }, { "disks", "Log disks" }, { "file_system", "File system" },
	{ "version", "Cairn" }, { "device", "Device" }, { "path", "Packet path" },
	{ "xdp", "XDP mode" },
	{ "driver", "Driver" }, { "link_mbit_s", "Link (Mbit/s)" }, { "mtu", "MTU" },
	{ "queues", "Queues" }, { "workers", "Workers" }, { "idle", "Idle policy" },
	{ "hugepages", "Huge pages" }, { 0 },
};
static const struct field finding_fields[] = {
	{ "nodes", "Nodes" }, { "result", "Result" }, { "text", "Finding" }, { "fix", "Fix" },
	{ 0 },
};
static const struct field cluster_fields[] = {
	{ "engine", "Engine" }, { "nodes", "Nodes" }, { "shards", "Shards" },
	{ "durability", "Durability" }, { "authenticated", "Authenticated" },
	{ "encrypted", "Encrypted" }, { "in_use", "In use" }, { 0 },
};
static const struct field setting_fields[] = {
	{ "keys", "Keys" }, { "value_bytes", "Value (bytes)" }, { "secs", "Seconds per rate" },
	{ "clients", "Load generators" }, { "threads", "Threads each" }, { 0 },
};
static const struct field client_fields[] = {
	{ "cpu", "Load generator's CPU" }, { "cpus", "Logical CPUs" }, { "kernel", "Kernel" },
	{ "version", "Cairn" }, { "transport", "Transport" }, { 0 },
};
/* clang-format on */

static void write_number(FILE *out, double value)
{
	const char *digits = pool_text("%.0f", value);

	if (value < 100) {
		fprintf(out, "%g", round(10 * value) / 10);
		return;
	}
	for (size_t left = strlen(digits); left-- > 0; digits++)
		fprintf(out, "%c%s", *digits, left != 0 && left % 3 == 0 ? "," : "");
}

static void write_scalar(FILE *out, const json_t *value)
{
	if (json_is_string(value))
		chart_write_escaped(out, json_string_value(value));
	else if (json_is_number(value))
		write_number(out, json_number_value(value));
	else if (json_is_boolean(value))
		fputs(json_is_true(value) ? "yes" : "no", out);
	else
		fputs("&ndash;", out);
}

static void write_cell(FILE *out, const char *tag, const json_t *value)
{
	fprintf(out, "<%s>", tag);
	write_scalar(out, json_is_array(value) ? json_array_get(value, 0) : value);
	for (size_t i = 1; i < json_array_size(value); i++) {
		fputs(json_is_string(json_array_get(value, i)) ? "<br>" : ",&nbsp;", out);
		write_scalar(out, json_array_get(value, i));
	}
	fprintf(out, "</%s>", tag);
}

/* Writes a table with a row for each object. */
static void write_rows(FILE *out, const char *class, const struct field *fields,
		       const json_t *objects)
{
	if (json_array_size(objects) == 0)
		return;
	fprintf(out, "<div><table class='%s'><tr>", class);
	for (const struct field *f = fields; f->name; f++)
		fprintf(out, "<th>%s</th>", f->title);
	for (size_t i = 0; i < json_array_size(objects); i++) {
		fputs("</tr>\n<tr>", out);
		for (const struct field *f = fields; f->name; f++)
			write_cell(out, "td", json_object_get(json_array_get(objects, i), f->name));
	}
	fputs("</tr></table></div>\n", out);
}

/* Writes a table with a column for each object. */
static void write_columns(FILE *out, const struct field *fields, const json_t *objects)
{
	if (json_array_size(objects) == 0)
		return;
	fputs("<div><table>", out);
	for (const struct field *f = fields; f->name; f++) {
		fprintf(out, "<tr><th style='white-space: nowrap'>%s</th>", f->title);
		for (size_t i = 0; i < json_array_size(objects); i++)
			write_cell(out, f == fields ? "th" : "td",
				   json_object_get(json_array_get(objects, i), f->name));
		fputs("</tr>\n", out);
	}
	fputs("</table></div>\n", out);
}

static const char *title_of(const json_t *sweep)
{
	return strcmp(ask_text(sweep, "op", ""), "get") == 0 ? "Reads" : "Durable writes";
}

static void write_notice(FILE *out, bool applies, const char *text)
{
	if (applies)
		fprintf(out, "<p class='notice'>%s</p>\n", text);
}

static void write_summary(FILE *out, const json_t *result)
{
	const json_t *sweeps = json_object_get(result, "sweeps");
	const json_t *nodes = json_object_get(result, "nodes");
	json_t *columns = pool_keep(json_array());
	bool has_failed = false;

	for (size_t i = 0; i < json_array_size(nodes); i++)
		has_failed |= strcmp(ask_text(json_array_get(nodes, i), "qualification", ""),
				     "failed") == 0;
	fprintf(out, "<p>Measured at %s with cairnctl %s.</p>\n", ask_text(result, "started", ""),
		ask_text(result, "version", ""));
	write_notice(out, json_object_get(result, "violation"),
		     "<b>A history was not linearizable.</b> Please report this as a bug.");
	write_notice(out, !json_is_true(json_object_get(result, "complete")),
		     "<b>This report is incomplete.</b> The run failed or was interrupted.");
	write_notice(out, has_failed, "<b>A node failed its qualification.</b> See the findings.");
	write_notice(
		out, json_is_true(json_object_get(json_object_get(result, "settings"), "on_nodes")),
		"The nodes' own machines generated the load, so requests need not have crossed "
		"a NIC. To measure what applications see, use <code>--clients</code>.");
	for (size_t i = 0; i < json_array_size(sweeps); i++) {
		json_t *sweep = json_array_get(sweeps, i), *column = json_copy(sweep);

		json_object_set_new(column, "title", json_string(title_of(sweep)));
		json_object_update(column, json_object_get(sweep, "bottleneck"));
		json_object_update(column, json_object_get(json_object_get(result, "lone"),
							   ask_text(sweep, "op", "")));
		json_array_append_new(columns, column);
	}
	write_columns(out, summary_fields, columns);
}

static void write_chart(FILE *out, const json_t *steps, size_t count, uint32_t colour)
{
	static const struct chart_panel panel = { "Latency against offered load",
						  "solid: p50, dashed: p99, hollow: saturated",
						  "offered operations per second",
						  CHART_COUNT,
						  CHART_LATENCY,
						  260 };
	struct chart_point *points = output_allocate(2 * count * sizeof(*points));
	const struct chart_line lines[] = { { points, count, colour, CHART_SOLID },
					    { points + count, count, colour, CHART_DASHED } };
	struct chart chart;

	for (size_t i = 0; i < 2 * count; i++) {
		const json_t *step = json_array_get(steps, i % count);

		points[i] = (struct chart_point) {
			report_number(step, "rate"),
			report_number(step, i < count ? "p50_us" : "p99_us"),
			json_is_string(json_object_get(step, "saturation"))
		};
	}
	if (!chart_open(&chart))
		output_no_memory();
	chart_add_panel(&chart, &panel, lines, ARRAY_LEN(lines));
	if (!chart_close(&chart, out))
		output_no_memory();
	free(points);
}

/* The chart ends at the step that shows the bottleneck. */
static void write_sweep(FILE *out, const json_t *sweep, uint32_t colour)
{
	double rate = report_number(json_object_get(sweep, "bottleneck"), "rate");
	const json_t *steps = json_object_get(sweep, "steps"), *last = NULL;
	size_t count = 0;

	while (count < json_array_size(steps) && (rate == 0 || report_number(last, "rate") < rate))
		last = json_array_get(steps, count++);
	if (count == 0)
		return;
	fprintf(out, "<h2>%s</h2>\n", title_of(sweep));
	write_chart(out, steps, count, colour);
	write_rows(out, "figures", step_fields, steps);
	if (!json_object_get(last, "nodes"))
		return;
	fputs("<p>The nodes at ", out);
	write_number(out, report_number(last, "rate"));
	fputs(" operations per second:</p>\n", out);
	write_rows(out, "figures", load_fields, json_object_get(last, "nodes"));
}

static void write_gateway(FILE *out, const json_t *gateway)
{
	if (!gateway)
		return;
	fprintf(out,
		"<h2>Redis gateway</h2>\n<p>One thread on node %.0f loaded that node's gateway "
		"through a UNIX socket, so the figures exclude the client's network and TLS. Each "
		"connection sent its next commands after the last reply, up to the highest rate "
		"that was allowed.</p>\n",
		report_number(gateway, "node"));
	write_rows(out, "figures", gateway_fields, json_object_get(gateway, "loads"));
}

static void write_floor(FILE *out, const json_t *result)
{
	const json_t *floor = json_object_get(result, "floor"),
		     *lone = json_object_get(result, "lone");
	double flush = report_number(floor, "flush_p50_us"), rtt = report_number(floor, "rtt_us");
	double put = report_number(json_object_get(lone, "put"), "p50_us");

	fputs("<h2>Floor of network and disk</h2>\n", out);
	if (flush > 0 && put > 0)
		fprintf(out,
			"<p>A write needs a round trip to the replicas (at best "
			"%.0f&nbsp;&micro;s, %s) and a flush (%.0f&nbsp;&micro;s). Including the "
			"client's own "
			"round trip, a lone write took %.0f&nbsp;&micro;s, or <b>%.1f times that "
			"floor</b>.</p>\n",
			rtt,
			strcmp(ask_text(floor, "rtt_source", ""), "read") == 0
				? "the time of a lone read"
				: "by heartbeats",
			flush, put, put / (rtt + flush));
	write_notice(out, put > 0 && put < rtt + flush,
		     "The writes were faster than the floor, so other work or sleeping cores "
		     "delayed its measurement.");
	write_rows(out, "figures", floor_fields, json_object_get(result, "nodes"));
}

/* Returns the checks that did not pass. Nodes with the same finding share a row. */
static json_t *group_findings(const json_t *nodes)
{
	json_t *rows = pool_keep(json_array()), *by_text = pool_keep(json_object());

	for (size_t n = 0; n < json_array_size(nodes); n++) {
		const json_t *node = json_array_get(nodes, n),
			     *all = json_object_get(node, "findings");

		for (size_t i = 0; i < json_array_size(all); i++) {
			json_t *row = pool_keep(json_copy(json_array_get(all, i)));
			const char *text = ask_text(row, "text", "");

			if (strcmp(ask_text(row, "result", ""), "ok") == 0)
				continue;
			if (!json_object_get(by_text, text)) {
				json_object_set_new(by_text, text, json_array());
				json_object_set(row, "nodes", json_object_get(by_text, text));
				json_array_append(rows, row);
			}
			json_array_append(json_object_get(by_text, text),
					  json_object_get(node, "node"));
		}
	}
	return rows;
}

static void write_method(FILE *out, const json_t *result)
{
	fputs("<h2>Method</h2>\n<p>Requests arrive at random times for uniformly chosen keys. "
	      "Latency "
	      "counts from the arrival, and percentiles are those of the slowest load generator. "
	      "Each generator checks its history for linearizability. A rate is saturated if over "
	      "1% of its operations fail, under 95% complete in time, or a node is excluded.</p>\n",
	      out);
	write_rows(out, "", cluster_fields,
		   pool_keep(json_pack("[O*]", json_object_get(result, "cluster"))));
	write_rows(out, "", setting_fields,
		   pool_keep(json_pack("[O*]", json_object_get(result, "settings"))));
	write_rows(out, "", client_fields, json_object_get(result, "clients"));
}

const char *report_html(const json_t *result)
{
	const json_t *sweeps = json_object_get(result, "sweeps");
	const json_t *findings = group_findings(json_object_get(result, "nodes"));
	char *text = NULL;
	size_t bytes;
	FILE *out = open_memstream(&text, &bytes);

	if (!out)
		output_no_memory();
	write_summary(out, result);
	for (uint32_t i = 0; i < json_array_size(sweeps); i++)
		write_sweep(out, json_array_get(sweeps, i), i % CHART_COLOURS);
	write_gateway(out, json_object_get(result, "gateway"));
	write_floor(out, result);
	fputs("<h2>Hardware and settings</h2>\n", out);
	write_columns(out, node_fields, json_object_get(result, "nodes"));
	if (json_array_size(findings) > 0)
		fputs("<h2>Findings</h2>\n", out);
	write_rows(out, "", finding_fields, findings);
	write_method(out, result);
	if (fclose(out) != 0)
		output_no_memory();
	const char *page = pool_text("%s%s</body></html>\n", head, text);

	free(text);
	return page;
}
