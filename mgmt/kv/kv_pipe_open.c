/* SPDX-License-Identifier: Apache-2.0 */
/* kv_pipe_open.c: options, connection setup, input files and diagnostics for bulk commands. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_pipe.h"
#include "replication/core/time_units.h"

#define NAMED_MAX      10u
#define PATIENCE_RANGE ((struct ctl_range) { NSEC_PER_MSEC, SEC_PER_DAY * NSEC_PER_SEC })

int kv_pipe_options(struct kv_pipe *pipe, const struct ctl_call *call)
{
	uint64_t window = pipe->window;
	int rc = args_number(call, "window", (struct ctl_range) { 1, KV_PIPE_WINDOW_MAX }, &window);

	pipe->window = (uint32_t)window;
	return rc ? rc : args_duration(call, "patience", PATIENCE_RANGE, &pipe->record_ns);
}

int kv_pipe_connect(struct kv_pipe *pipe, const struct ctl_call *call)
{
	int rc = kv_connect(call, KV_PIPE_OPERATIONS(pipe->window), &pipe->target);

	pipe->attempt_ns = pipe->target.timeout_ns;
	return rc;
}

void kv_pipe_name(uint64_t count, uint64_t line, struct cairn_bytes key, const char *what)
{
	if (count <= NAMED_MAX && line != 0)
		output_note("line %" PRIu64 ": '%s': %s", line, kv_text_show(key), what);
	else if (count <= NAMED_MAX)
		output_note("'%s': %s", kv_text_show(key), what);
	if (count == NAMED_MAX)
		output_note("(further errors of this kind are only counted)");
}

void kv_pipe_tell_stop(const struct kv_pipe *pipe, const struct kv_source *source)
{
	if (pipe->gave_up_ns)
		output_note("no progress for %" PRIu64 " s; stopped at line %" PRIu64,
			    pipe->gave_up_ns / NSEC_PER_SEC, source->reader.lines);
}

const char *kv_fix(enum cairn_status status, const char *otherwise)
{
	return status == CAIRN_DENIED || status == CAIRN_OLD_RELEASE ? kv_reason_of(status).cure
								     : otherwise;
}

static int fail_open(const char *path)
{
	/* The path may be a mistyped URL that contains USER:PASSWORD@. */
	const char *colon = strchr(path, ':'), *at = colon ? strrchr(colon, '@') : NULL;

	return output_fail(errno == EACCES ? CTL_EXIT_DENIED : CTL_EXIT_NOT_FOUND,
			   ERROR_INPUT_UNREADABLE,
			   "specify a readable file, or - for standard input", "'%s%s': %s",
			   at ? "..." : "", at ? at : path, strerror(errno));
}

/* Report an ambiguous input format, and suggest the options that resolve it. */
static int fail_refused(const char *path, const char *option, const struct kv_source *s)
{
	const char *as_it_is = "tsv to read the bytes literally";
	char cure[2 * KV_AMBIGUOUS_BYTES];

	if (s->cure && !s->other[0])
		snprintf(cure, sizeof(cure), "%s", s->cure);
	else if (s->cure)
		snprintf(cure, sizeof(cure), "%s; or %s %s", s->cure, option, as_it_is);
	else if (strcmp(s->other, "tsv") == 0)
		snprintf(cure, sizeof(cure),
			 "use %s tsv if everything after the first tab is the value; otherwise "
			 "remove the extra columns",
			 option);
	else if (strcmp(s->other, "consul") == 0 || strcmp(s->other, "etcd") == 0)
		snprintf(cure, sizeof(cure), "use %s %s, or %s json if the data is not base64",
			 option, s->other, option);
	else if (strncmp(s->other, "csv", 3) == 0)
		snprintf(cure, sizeof(cure),
			 "%s %s, or %s %.20s,header if the first row names the columns", option,
			 s->other, option, s->other);
	else
		snprintf(cure, sizeof(cure), "use %s %s, or %s %s", option, s->other, option,
			 as_it_is);
	return output_fail(CTL_EXIT_USAGE, ERROR_FORMAT_AMBIGUOUS, cure,
			   "'%s' does not look like a plain %s: %s; nothing was done", path,
			   s->keys ? "list of keys" : "KEY<TAB>VALUE file", s->cause);
}

/* Mention unusual lines that were read literally because the rest of the file is normal. */
static void note_odd(const char *option, const struct kv_source *s)
{
	if (s->binary)
		output_note("%" PRIu64 " lines are not valid UTF-8 and are read as raw bytes",
			    s->binary);
	if (s->returns)
		output_note("only %" PRIu64
			    " lines end in CR, so the CR is treated as data; use %s tsv,crlf to "
			    "strip it",
			    s->returns, option);
}

int kv_open_source(const char *path, const char *option, const char *format, bool keys,
		   struct kv_source *ret_source)
{
	struct kv_format parsed;
	uint32_t known;
	int fd, status;

	if (!kv_format_parse(format, &parsed) || (keys && parsed.rdb))
		return output_fail(CTL_EXIT_USAGE, ERROR_FORMAT_UNKNOWN, "use " KV_FORMAT_WORDS,
				   "unknown %s '%s'", option, format);
	fd = user_open(path, &known);
	if (fd < 0)
		return fail_open(path);
	parsed.looked = known & CTL_INPUT_LOOKED;
	parsed.own_columns = known & CTL_INPUT_COLUMNS;
	parsed.crlf |= (known & CTL_INPUT_CRLF) != 0;
	ret_source->keys = keys;
	status = kv_source_open(ret_source, fd, (struct cairn_bytes) { 0 }, &parsed);
	if (status == 0) {
		note_odd(option, ret_source);
		return CTL_EXIT_OK;
	}
	kv_close_source(ret_source);
	return status == -EINVAL ? fail_refused(path, option, ret_source)
				 : output_fail(CTL_EXIT_FAILED, ERROR_OUT_OF_MEMORY, NULL,
					       "'%s': %s", path, strerror(-status));
}

void kv_close_source(struct kv_source *source)
{
	if (source->reader.fd > STDIN_FILENO)
		close(source->reader.fd);
	kv_source_close(source);
}

int kv_fail_read(const char *path, const struct kv_source *source)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_INPUT_FAILED,
			   "check the file; the lines before the error have been processed",
			   "'%s': reading failed after line %" PRIu64 ": %s", path,
			   source->reader.lines, strerror(user_errno(source->reader.error)));
}
