/* SPDX-License-Identifier: Apache-2.0 */
/* Runs replicated logs on a libcairn handle. */
#include <stdlib.h>

#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"
#include "dataplane/client/handle/direct_log.h"

_Static_assert(sizeof(struct cairn_log_options) == 104, "interface");

struct cairn_log {
	struct cairn *c;
	struct clog *log;
	struct cairn_log_status status;
};

/* The state of a blocking call. */
struct waiter {
	struct cairn *c;
	uint64_t timeout_ns, end_ns;
	bool started;
};

/* Performs I/O until something may have changed. Returns false if the call must end instead. */
static bool keep_waiting(struct waiter *w)
{
	if (w->timeout_ns == 0)
		return false;
	/* The caller examines the log between sending and sleeping, because sending may change it.
	 */
	if (!w->started) {
		w->started = true;
		w->end_ns = client_clock_ns() + min_u64(w->timeout_ns, CAIRN_TIME_MAX);
		direct_send(w->c);
		return true;
	}
	if (client_step(w->c, w->end_ns - min_u64(w->c->now_ns, w->end_ns)) != 0 ||
	    w->c->now_ns >= w->end_ns)
		w->timeout_ns = 0;
	return true;
}

enum cairn_status direct_log_open(struct cairn *c, const struct cairn_log_options *options,
				  enum clog_purpose purpose, struct cairn_log **ret)
{
	struct clog_config config = { *options, purpose, .server = (uint8_t)c->current };
	struct cairn_log *log = calloc(1, sizeof(*log));
	enum cairn_status status = CAIRN_BUSY;

	client_check_fork(c);
	if (!c->logs)
		c->logs = clog_client_create(c->core, client_reserved_ops(c->slot_count));
	if (log && c->logs)
		status = clog_open(c->logs, &config, &log->log);
	if (status != CAIRN_OK) {
		free(log);
		return status;
	}
	log->c = c;
	*ret = log;
	return CAIRN_OK;
}

const struct clog_range *direct_log_range(const struct cairn_log *log)
{
	return clog_range(log->log);
}

void direct_log_assume(struct cairn_log *log, const struct clog_segment *segments, uint32_t count)
{
	clog_assume_segments(log->log, segments, count);
}

bool direct_log_is_repaired(const struct cairn_log *log)
{
	return clog_is_repaired(log->log);
}

enum cairn_status direct_log_append(struct cairn_log *log, struct cairn_bytes record)
{
	return clog_append_gradually(log->log, record);
}

void direct_log_set_lease(struct cairn_log *log, uint16_t lease_ms)
{
	clog_set_lease(log->log, lease_ms);
}

bool direct_log_is_leased(const struct cairn_log *log)
{
	return clog_is_leased(log->log, client_clock_ns());
}

void direct_log_step(struct cairn_log *log, uint64_t timeout_ns)
{
	log->c->now_ns = client_clock_ns();
	(void)client_step(log->c, timeout_ns);
}

enum cairn_status cairn_log_open(struct cairn *c, const struct cairn_log_options *options,
				 struct cairn_log **ret)
{
	return direct_log_open(c, options, CLOG_FOR_APPLICATION, ret);
}

void cairn_log_close(struct cairn_log *log)
{
	if (!log)
		return;
	clog_close(log->log);
	direct_send(log->c); /* the deletion of the pin */
	free(log);
}

const struct cairn_log_status *cairn_log_status(struct cairn_log *log)
{
	clog_status(log->log, client_clock_ns(), &log->status);
	return &log->status;
}

const char *cairn_log_stop_text(enum cairn_log_stop stop)
{
	static const char *const texts[] = {
		[CAIRN_LOG_RUNNING] = "the log is running",
		[CAIRN_LOG_FENCED] = "another process has taken over the log",
		[CAIRN_LOG_TRIMMED] = "the records to be read have been trimmed",
		[CAIRN_LOG_REPLACED] = "the log was deleted, reset, restored or recovered",
		[CAIRN_LOG_DAMAGED] = "a key of the log is missing or invalid",
		[CAIRN_LOG_FOREIGN] = "the log belongs to another application",
		[CAIRN_LOG_FORBIDDEN] = "the credential lacks a permission for the log",
		[CAIRN_LOG_NO_MEMORY] = "out of memory",
		[CAIRN_LOG_TOO_LARGE] = "an entry exceeds the cluster's size limit or the path MTU",
	};

	return (unsigned)stop < ARRAY_LEN(texts) ? texts[stop] : "unknown reason";
}

enum cairn_status cairn_log_read(struct cairn_log *log, uint64_t timeout_ns,
				 const struct cairn_log_event **ret_event)
{
	struct waiter w = { log->c, .timeout_ns = timeout_ns };
	enum cairn_status status;

	do
		status = clog_read(log->log, ret_event);
	while (status == CAIRN_NOT_FOUND && keep_waiting(&w));
	return status;
}

void direct_log_suspend(struct cairn_log *log, bool is_suspended)
{
	clog_suspend(log->log, is_suspended);
}

void direct_log_heard(struct cairn_log *log, uint64_t age_ns)
{
	clog_heard(log->log, client_clock_ns() - age_ns);
}

void cairn_log_sync(struct cairn_log *log)
{
	clog_sync(log->log);
}

enum cairn_status cairn_log_claim(struct cairn_log *log, uint64_t silence_ns)
{
	return clog_claim(log->log, silence_ns);
}

enum cairn_status cairn_log_release(struct cairn_log *log, const char *successor,
				    uint64_t timeout_ns)
{
	struct waiter w = { log->c, .timeout_ns = timeout_ns };
	enum cairn_status status;

	do
		status = clog_release(log->log, successor);
	while (status == CAIRN_BUSY && keep_waiting(&w));
	return status;
}

enum cairn_status cairn_log_set_note(struct cairn_log *log, struct cairn_bytes note)
{
	return clog_set_note(log->log, note);
}

enum cairn_status cairn_log_append(struct cairn_log *log, struct cairn_bytes record,
				   uint64_t timeout_ns, uint64_t *ret_end)
{
	struct waiter w = { log->c, .timeout_ns = timeout_ns };
	enum cairn_status status;

	do
		status = clog_append(log->log, record, ret_end);
	while (status == CAIRN_BUSY && keep_waiting(&w));
	return status;
}

uint64_t cairn_log_confirm(struct cairn_log *log)
{
	return clog_confirm(log->log);
}

static enum cairn_status check_commit(struct cairn_log *log, uint64_t ticket)
{
	const struct cairn_log_status *s = cairn_log_status(log);

	if (clog_failure(log->log))
		return clog_failure(log->log);
	if (s->role != CAIRN_LOG_WRITER)
		return CAIRN_BAD_REQUEST;
	return s->committed == s->position && s->confirmed >= ticket ? CAIRN_OK : CAIRN_UNKNOWN;
}

enum cairn_status cairn_log_commit(struct cairn_log *log, uint64_t timeout_ns)
{
	struct waiter w = { log->c, .timeout_ns = timeout_ns };
	uint64_t ticket = cairn_log_confirm(log);
	enum cairn_status status;

	do
		status = check_commit(log, ticket);
	while (status == CAIRN_UNKNOWN && keep_waiting(&w));
	return status;
}

enum cairn_status cairn_log_snapshot_begin(struct cairn_log *log, uint64_t position, uint32_t flags)
{
	return clog_snapshot_begin(log->log, position, flags);
}

enum cairn_status cairn_log_snapshot_write(struct cairn_log *log, struct cairn_bytes data,
					   uint64_t timeout_ns, size_t *ret_bytes)
{
	struct waiter w = { log->c, .timeout_ns = timeout_ns };
	struct cairn_bytes rest = data;
	enum cairn_status status;
	size_t bytes;

	do {
		status = clog_snapshot_write(log->log, rest, &bytes);
		if (bytes != 0)
			rest = (struct cairn_bytes) { (const uint8_t *)rest.data + bytes,
						      rest.bytes - bytes };
	} while (status == CAIRN_BUSY && keep_waiting(&w));
	if (ret_bytes)
		*ret_bytes = data.bytes - rest.bytes;
	return status;
}

enum cairn_status cairn_log_snapshot_publish(struct cairn_log *log, uint64_t timeout_ns)
{
	struct waiter w = { log->c, .timeout_ns = timeout_ns };
	enum cairn_status status;

	do
		status = clog_snapshot_publish(log->log);
	while (status == CAIRN_BUSY && keep_waiting(&w));
	return status;
}

void cairn_log_snapshot_abort(struct cairn_log *log)
{
	clog_snapshot_abort(log->log);
}

enum cairn_status cairn_log_trim(struct cairn_log *log, uint32_t flags, uint64_t timeout_ns)
{
	struct waiter w = { log->c, .timeout_ns = timeout_ns };
	enum cairn_status status;

	do
		status = clog_trim(log->log, flags);
	while (status == CAIRN_BUSY && keep_waiting(&w));
	return status;
}

enum cairn_status cairn_log_delete(struct cairn_log *log, uint64_t timeout_ns)
{
	struct waiter w = { log->c, .timeout_ns = timeout_ns };
	enum cairn_status status;

	do
		status = clog_delete(log->log);
	while (status == CAIRN_BUSY && keep_waiting(&w));
	return status;
}
