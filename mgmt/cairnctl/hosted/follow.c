/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/hosted/follow.h"

#include <poll.h>
#include <unistd.h>

#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/hosted/host/changes.h"
#include "mgmt/import/redis/redis_link.h"
#include "mgmt/os/clock.h"

#define READ_BYTES 65536u
#define POLL_MS	   10
#define BATCH_MS   100u /* between small records, each of which takes a key */
#define ACK_MS	   1000u

struct stream {
	struct changes changes; /* whose positions are the source's offsets */
	uint64_t appended_ms, acknowledged_ms, received_ms;
};

static int fail(const char *fix, const char *text)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_SOURCE_UNUSABLE, fix,
			   "%s; no database was created", text);
}

static int append(struct follow *f, struct stream *s)
{
	changes_gate(&s->changes, false);
	s->appended_ms = clock_now_ms();
	for (struct text record; (record = changes_peek(&s->changes)).bytes > 0;) {
		enum cairn_status status;

		do
			status = cairn_log_append(
				f->log, (struct cairn_bytes) { record.data, record.bytes },
				MANAGER_STEP_NS, NULL);
		while (manager_must_repeat(status, CAIRN_BUSY, s->appended_ms));
		if (status != CAIRN_OK)
			return manager_fail_log(f->log, status);
		changes_take(&s->changes, record.bytes);
	}
	return CTL_EXIT_OK;
}

static bool has_input(const struct follow *f)
{
	struct pollfd input = { f->input, POLLIN, 0 };

	return poll(&input, 1, 0) > 0;
}

static int sample(struct follow *f)
{
	int rc = rdb_source_read_activity(f->m->call, false, &f->end);

	if (rc || (f->end.offset >= f->source->offset && f->end.server == f->source->copied.server))
		return rc;
	return output_fail(CTL_EXIT_FAILED, ERROR_SOURCE_CHANGING, "run the command again",
			   "%s has restarted or failed over, or reports no replication offset",
			   f->source->stream->url.shown);
}

/* At a terminal, the operator can stop a forgotten writer without starting a new copy. */
static int check_writers(struct follow *f)
{
	const struct redis_activity before = f->end;
	int rc = sample(f);
	enum redis_activity_verdict verdict = redis_activity_between(&before, &f->end);

	if (rc || verdict == REDIS_ACTIVITY_UNKNOWN)
		return rc;
	f->is_quiet = verdict == REDIS_ACTIVITY_QUIET;
	if (f->is_quiet && f->end.blocked != 0)
		output_note("warning: %llu consumers are still waiting at the source",
			    (unsigned long long)f->end.blocked);
	if (f->is_quiet)
		return CTL_EXIT_OK;
	if (!user_is_terminal(STDIN_FILENO))
		return fail(
			"find the client with CLIENT LIST or MONITOR, stop it, and run the command "
			"again",
			"a client is still writing to the source");
	output_note(
		"warning: a client is still writing to the source; find it with CLIENT LIST or "
		"MONITOR");
	f->is_cutting_over = f->has_prompted = false;
	return CTL_EXIT_OK;
}

static int read_input(struct follow *f)
{
	char byte = 0;

	if (!has_input(f))
		return CTL_EXIT_OK;
	if (read(f->input, &byte, 1) != 1)
		return fail("keep standard input open, and send a line after stopping the writers",
			    "the input ended before the cutover");
	/* An Enter that was typed during the copy does not mean that the writers have stopped. */
	f->is_cutting_over = byte == '\n' && (f->has_prompted || !user_is_terminal(STDIN_FILENO));
	return f->is_cutting_over ? sample(f) : CTL_EXIT_OK;
}

static int wait_for_source(struct follow *f, const struct stream *s)
{
	struct redis_link *link = f->source->stream;
	struct pollfd source = { link->context->fd, POLLIN, 0 };

	if (!f->has_prompted && !f->is_cutting_over && !has_input(f)) {
		output_note("following %s; stop its writers, then press Enter to cut over",
			    link->url.shown);
		f->has_prompted = true;
	}
	if (f->is_quiet &&
	    clock_now_ms() - max_u64(s->received_ms, f->end.taken_ms) >= link->timeout_ms)
		return fail("check the source, then run the command again",
			    "the source has not sent its last writes");
	poll(&source, 1, POLL_MS);
	return CTL_EXIT_OK;
}

static int step(struct follow *f, struct stream *s)
{
	static uint8_t data[READ_BYTES];
	struct redis_link *link = f->source->stream;
	struct changes *c = &s->changes;
	uint64_t now_ms = clock_now_ms();
	int rc = CTL_EXIT_OK;

	if (now_ms - s->acknowledged_ms >= ACK_MS) {
		redis_link_send(link, "REPLCONF ACK %llu", (unsigned long long)c->received);
		s->acknowledged_ms = now_ms;
	}
	size_t bytes = redis_link_try_receive(link, data, sizeof(data));

	if (link->rc == CTL_EXIT_UNREACHABLE)
		output_note(
			"if the source has disconnected its replica, raise its "
			"client-output-buffer-limit for replicas");
	if (link->rc)
		return link->rc;
	if (bytes > 0 && !changes_add(c, (struct text) { data, bytes }))
		return fail("copy the source without --follow",
			    "its replication stream is invalid");
	if (c->database_max >= RDB_SOURCE_DATABASES)
		return fail("use only the databases 0 to 15, then run the command again",
			    "the source has written to a database above 15");
	if (bytes > 0)
		s->received_ms = now_ms;
	else
		rc = wait_for_source(f, s);
	if (!rc && !f->is_cutting_over)
		rc = read_input(f);
	else if (!rc && !f->is_quiet && now_ms >= f->end.taken_ms + REDIS_ACTIVITY_QUIET_MS)
		rc = check_writers(f);
	f->is_complete = !rc && f->is_quiet && c->complete >= f->end.offset;
	if (!rc && (f->is_complete || c->complete - c->taken >= READ_BYTES ||
		    now_ms - s->appended_ms >= BATCH_MS))
		rc = append(f, s);
	cairn_poll(f->m->target.client, NULL, 0);
	return rc;
}

static bool is_full(const struct follow *f)
{
	const struct cairn_log_status *log = cairn_log_status(f->log);

	return log->position - log->snapshot_position >= hosted_log_bytes_max(f->definition) ||
	       log->entries >= hosted_entries_max(f->definition);
}

int follow_source(struct follow *f)
{
	struct stream s = { .received_ms = clock_now_ms() };
	int rc = CTL_EXIT_OK;

	redis_keepalive_stop(&f->source->keepalive);
	changes_init(&s.changes, f->source->offset);
	while (!rc && !f->is_complete && !is_full(f))
		rc = cairn_log_status(f->log)->stop == CAIRN_LOG_RUNNING
			     ? step(f, &s)
			     : manager_fail_log(f->log, CAIRN_CONFLICT);
	changes_free(&s.changes);
	f->source->copied = f->end;
	return rc;
}
