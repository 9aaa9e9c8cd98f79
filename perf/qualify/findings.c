/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/qualify/qualify.h"

#include <stdarg.h>

const char *qualify_result_name(enum qualify_result result)
{
	static const char *const names[] = { "ok", "skipped", "warning", "failed" };

	return names[result];
}

static void set(struct qualify *q, const char *name, json_t *value)
{
	json_object_set_new(json_array_get(q->findings, json_array_size(q->findings) - 1), name,
			    value ? value : json_string("(not UTF-8)"));
}

void qualify_add(struct qualify *q, const char *check, const char *format, ...)
{
	va_list args;

	json_array_append_new(q->findings, json_pack("{s:s, s:s}", "check", check, "result",
						     qualify_result_name(QUALIFY_OK)));
	va_start(args, format);
	set(q, "text", json_vsprintf(format, args));
	va_end(args);
}

void qualify_flag(struct qualify *q, enum qualify_result result, const char *format, ...)
{
	va_list args;

	set(q, "result", json_string(qualify_result_name(result)));
	va_start(args, format);
	set(q, "fix", json_vsprintf(format, args));
	va_end(args);
	if (result > q->worst)
		q->worst = result;
}

void qualify_figure(struct qualify *q, const char *name, uint64_t value)
{
	set(q, name, json_integer((json_int_t)value));
}
