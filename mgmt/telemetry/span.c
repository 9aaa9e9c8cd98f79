/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/span.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct {
	const char *name, *text;
} whats[] = {
#define SPAN_ROW(what, name, text) { name, text },
	SPAN_WHATS(SPAN_ROW)
#undef SPAN_ROW
};

const char *span_what_name(enum span_what what)
{
	return whats[what].name;
}

const char *span_what_text(enum span_what what)
{
	return whats[what].text;
}

int64_t span_at(const struct span *s, enum span_what what, uint8_t peer)
{
	for (uint32_t i = 0; i < s->step_count; i++)
		if (s->step[i].what == what && (peer == SPAN_NO_PEER || s->step[i].peer == peer))
			return s->step[i].us;
	return -1;
}

json_t *span_json(const struct span *s)
{
	json_t *steps = json_array();

	for (const struct span_step *t = s->step; t < s->step + s->step_count; t++)
		json_array_append_new(
			steps,
			json_pack("[I, s, o]", (json_int_t)t->us, whats[t->what].name,
				  t->peer == SPAN_NO_PEER ? json_null() : json_integer(t->peer)));
	return json_pack("{s:o, s:o, s:I, s:I, s:o}", "client",
			 json_sprintf("%" PRIu64, s->request_id.client), "request",
			 json_sprintf("%" PRIu64, s->request_id.request), "us", (json_int_t)s->us,
			 "waited_us", (json_int_t)s->waited_us, "steps", steps);
}

static uint64_t id_of(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? strtoull(text, NULL, 10) : 0;
}

static void read_step(const json_t *step, struct span *s)
{
	const char *name = json_string_value(json_array_get(step, 1));
	const json_t *peer = json_array_get(step, 2);
	uint64_t node = json_is_integer(peer) ? (uint64_t)json_integer_value(peer) : SPAN_NO_PEER;

	for (uint8_t what = 0; name && what < SPAN_WHAT_COUNT; what++)
		if (strcmp(name, whats[what].name) == 0 && s->step_count < SPAN_STEPS_MAX &&
		    (what <= SPAN_RESENT ? node < NODES_MAX : node == SPAN_NO_PEER))
			s->step[s->step_count++] = (struct span_step) {
				(uint32_t)json_integer_value(json_array_get(step, 0)), what,
				(uint8_t)node
			};
}

void span_read(const json_t *object, struct span *ret_span)
{
	const json_t *steps = json_object_get(object, "steps");

	*ret_span = (struct span) {
		.request_id = { id_of(object, "client"), id_of(object, "request") },
		.us = (uint32_t)json_integer_value(json_object_get(object, "us")),
		.waited_us = (uint32_t)json_integer_value(json_object_get(object, "waited_us")),
	};
	for (size_t i = 0; i < json_array_size(steps); i++)
		read_step(json_array_get(steps, i), ret_span);
}
