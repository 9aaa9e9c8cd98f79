/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/history.h"

void history_add(struct history *h, uint64_t unix_ms, const struct summary node[NODES_MAX])
{
	struct history_sample *s = &h->ring[h->count++ % HISTORY_SAMPLES];

	s->unix_ms = unix_ms;
	memcpy(s->node, node, sizeof(s->node));
}

static json_t *node_json(const struct summary *s)
{
	if (s->incarnation == 0)
		return json_null();
	return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "reads_s", (json_int_t)s->reads_s,
			 "writes_s", (json_int_t)s->writes_s, "read_p99_us",
			 (json_int_t)s->read_p99_us, "write_p50_us", (json_int_t)s->write_p50_us,
			 "write_p99_us", (json_int_t)s->write_p99_us, "disk_us",
			 (json_int_t)s->disk_us);
}

json_t *history_json(const struct history *h, uint64_t after)
{
	uint64_t oldest = h->count - min_u64(h->count, HISTORY_SAMPLES);
	json_t *list = json_array();

	for (uint64_t i = after > h->count ? oldest : max_u64(after, oldest); i < h->count; i++) {
		const struct history_sample *s = &h->ring[i % HISTORY_SAMPLES];
		json_t *nodes = json_array();

		for (uint32_t n = 0; n < NODES_MAX; n++)
			json_array_append_new(nodes, node_json(&s->node[n]));
		json_array_append_new(list,
				      json_pack("{s:I, s:I, s:o}", "number", (json_int_t)i + 1,
						"unix_ms", (json_int_t)s->unix_ms, "nodes", nodes));
	}
	return list;
}
