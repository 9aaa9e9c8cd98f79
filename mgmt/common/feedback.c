/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/feedback.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WARNING "warning: "

int feedback_fail(struct feedback *o, enum ctl_exit code, const char *id, const char *fix,
		  const char *format, ...)
{
	struct failure f = { .code = code };
	va_list args;

	snprintf(f.id, sizeof(f.id), "%s", id);
	snprintf(f.fix, sizeof(f.fix), "%s", fix ? fix : "");
	va_start(args, format);
	vsnprintf(f.text, sizeof(f.text), format, args);
	va_end(args);
	if (o->failure.code == CTL_EXIT_OK)
		o->failure = f;
	if (o->on_failure)
		o->on_failure(&f);
	return code;
}

void feedback_warn(struct feedback *o, const char *format, ...)
{
	char line[FEEDBACK_TEXT_BYTES] = WARNING;
	size_t used = strlen(o->warnings);
	va_list args;

	va_start(args, format);
	vsnprintf(line + strlen(WARNING), sizeof(line) - strlen(WARNING), format, args);
	va_end(args);
	if (snprintf(o->warnings + used, sizeof(o->warnings) - used, "%s%s", used ? "; " : "",
		     line + strlen(WARNING)) >= (int)(sizeof(o->warnings) - used))
		o->warnings[used] = '\0';
	if (o->on_note)
		o->on_note(line);
}

void feedback_note(struct feedback *o, const char *format, ...)
{
	char line[FEEDBACK_TEXT_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(line, sizeof(line), format, args);
	va_end(args);
	if (o->on_note)
		o->on_note(line);
}

void feedback_no_memory(void)
{
	fflush(stdout);
	fprintf(stderr,
		"%s: error CAIRN-0422: out of memory; the output is incomplete, and any changes "
		"already made remain\n  fix: raise the memory limit, or request less data\n",
		program_invocation_short_name);
	exit(CTL_EXIT_FAILED);
}
