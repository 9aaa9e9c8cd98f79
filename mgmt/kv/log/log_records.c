/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl log append and tail. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/log/log_priv.h"
#include "replication/core/time_units.h"

#define LINE_BYTES_MAX (16u << 20)

static int append_record(struct log_access *a, struct cairn_bytes record)
{
	enum cairn_status status;

	do
		status = cairn_log_append(a->log, record, LOG_STEP_NS, NULL);
	while (status == CAIRN_BUSY && log_access_is_patient(a));
	return status == CAIRN_OK ? CTL_EXIT_OK : log_access_fail(a);
}

/* Keeps committing and sending heartbeats while the input is idle. */
static int await_input(struct log_access *a)
{
	struct pollfd fds[] = { { STDIN_FILENO, POLLIN, 0 }, { cairn_fd(a->client), POLLIN, 0 } };

	do {
		cairn_poll(a->client, NULL, 0);
		if (cairn_log_status(a->log)->stop != CAIRN_LOG_RUNNING ||
		    !log_access_is_patient(a))
			return log_access_fail(a);
		poll(fds, 2,
		     (int)((min_u64(cairn_sleep_ns(a->client), LOG_STEP_NS) + NSEC_PER_MSEC - 1) /
			   NSEC_PER_MSEC));
	} while (fds[0].revents == 0);
	return CTL_EXIT_OK;
}

/* Appends the complete lines in the buffer, and moves the rest to its start. */
static int append_lines(struct log_access *a, uint8_t *buffer, size_t *bytes, size_t searched)
{
	uint8_t *line = buffer, *end = buffer + searched;
	int rc = CTL_EXIT_OK;

	while (!rc && (end = memchr(end, '\n', (size_t)(buffer + *bytes - end)))) {
		if (end != line)
			rc = append_record(a, (struct cairn_bytes) { line, (size_t)(end - line) });
		line = ++end;
	}
	*bytes -= (size_t)(line - buffer);
	memmove(buffer, line, *bytes);
	return rc;
}

static int append_input(struct log_access *a)
{
	uint8_t *buffer = output_allocate(LINE_BYTES_MAX + 1);
	size_t bytes = 0;
	uint32_t unused;
	int rc = CTL_EXIT_OK;

	user_open("-", &unused);
	for (ssize_t n = 1; !rc && n != 0 && !(rc = await_input(a));) {
		size_t searched = bytes;

		n = read(STDIN_FILENO, buffer + bytes, LINE_BYTES_MAX + 1 - bytes);
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0 || (n == 0 && user_errno(0) != 0)) {
			rc = output_fail(CTL_EXIT_FAILED, ERROR_INPUT_FAILED, NULL,
					 "standard input: %s", strerror(user_errno(errno)));
			break;
		}
		bytes += (size_t)n;
		if (n == 0)
			buffer[bytes++] = '\n';
		rc = append_lines(a, buffer, &bytes, searched);
		if (!rc && bytes > LINE_BYTES_MAX)
			rc = output_fail(CTL_EXIT_USAGE, ERROR_TOO_LARGE,
					 "split it into several lines",
					 "a line on standard input has over 16 MiB");
	}
	free(buffer);
	return rc;
}

static int append_all(const struct ctl_call *call, struct log_access *a)
{
	int rc = CTL_EXIT_OK;

	for (unsigned i = 1; i < call->argument_count && !rc; i++)
		rc = strcmp(call->argument[i], "-") == 0
			     ? append_input(a)
			     : append_record(a, cairn_text(call->argument[i]));
	return rc;
}

static int append(const struct ctl_call *call, struct log_access *a)
{
	int rc = log_refuse_foreign(a);
	uint64_t start, end;

	for (unsigned i = 1; i < call->argument_count && !rc; i++)
		if (call->argument[i][0] == '\0')
			rc = output_fail(CTL_EXIT_USAGE, ERROR_TOO_LARGE,
					 "give it at least one byte", "record %u is empty", i);
	if (!rc)
		rc = log_take_over(call, a, true);
	if (rc)
		return rc;
	start = cairn_log_status(a->log)->position;
	rc = append_all(call, a);
	end = cairn_log_status(a->log)->position;
	if (rc)
		cairn_log_release(a->log, NULL, LOG_SILENCE_NS);
	else
		rc = log_hand_back(a);
	if (rc) {
		output_note("the records before position %" PRIu64
			    " are committed; later ones may or may not be",
			    min_u64(cairn_log_status(a->log)->committed, end));
		return rc;
	}
	if (call->format == CTL_JSON)
		return output_json("cairn.log.append/1",
				   json_pack("{s:s, s:I, s:I}", "name", a->name, "start",
					     (json_int_t)start, "end", (json_int_t)end));
	printf("%" PRIu64 "\n", end);
	return output_flush();
}

int log_command_append(const struct ctl_call *call)
{
	return log_run(call, append);
}

/* ---- tail ------------------------------------------------------------------------------------ */

static void print_record(const struct ctl_call *call, const struct cairn_log_event *e)
{
	char position[24];

	snprintf(position, sizeof(position), "%" PRIu64, e->position);
	if (call->format == CTL_JSON)
		kv_print_json(json_pack("{s:I, s:o}", "position", (json_int_t)e->position, "record",
					kv_text(e->data.data, e->data.bytes)));
	else
		kv_print_record(stdout, cairn_text(position), e->data, NULL);
}

static int print_records(const struct ctl_call *call, struct log_access *a, uint64_t left)
{
	bool follows = args_option(call, "follow") != NULL, synced = false;
	enum cairn_status status = CAIRN_NOT_FOUND;
	const struct cairn_log_event *e;

	while (left != 0 && !output_broken() && (follows || !synced)) {
		status = cairn_log_read(a->log, status == CAIRN_OK ? 0 : LOG_STEP_NS, &e);
		if (status == CAIRN_OK && e->kind == CAIRN_LOG_EVENT_RECORD) {
			print_record(call, e);
			left--;
		}
		if (status == CAIRN_OK) {
			synced |= e->kind == CAIRN_LOG_EVENT_SYNCED;
			continue;
		}
		int rc = output_flush();

		if (rc || output_is_closed())
			return rc;
		const struct cairn_log_status *s = cairn_log_status(a->log);

		if (status != CAIRN_NOT_FOUND || (!follows && !log_access_is_patient(a)))
			return log_access_fail(a);
		if (!follows && s->caught_up && s->silent_ns > a->patience_ns)
			return output_fail(CTL_EXIT_UNREACHABLE, ERROR_LOG_STOPPED,
					   "start a writer, which completes the takeover",
					   "log '%s' may have further records, because its last "
					   "takeover was interrupted",
					   a->name);
	}
	return output_flush();
}

static int tail(const struct ctl_call *call, struct log_access *a)
{
	const struct cairn_log_status *s = cairn_log_status(a->log);
	struct cairn_log_options options = { .from = CAIRN_LOG_FROM_POSITION,
					     .position = s->snapshot_position };
	uint64_t count = UINT64_MAX;
	int rc = args_number(call, "from", (struct ctl_range) { 0, INT64_MAX }, &options.position);

	if (!rc)
		rc = args_number(call, "count", (struct ctl_range) { 1, INT64_MAX }, &count);
	if (!rc && !args_option(call, "follow"))
		rc = log_access_require(a);
	if (!rc && options.position > s->committed && !s->has_writer)
		rc = output_fail(CTL_EXIT_USAGE, ERROR_LOG_NOT_FOUND, "omit --from",
				 "--from %" PRIu64 " is after the end of the log, %" PRIu64,
				 options.position, s->committed);
	if (!rc)
		rc = log_access_open(a, options, CLOG_FOR_APPLICATION);
	return rc ? rc : print_records(call, a, count);
}

int log_command_tail(const struct ctl_call *call)
{
	return log_run(call, tail);
}
