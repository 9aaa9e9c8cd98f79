/* SPDX-License-Identifier: Apache-2.0 */
/* Opens and closes logs, and runs their parts on the operations that are reserved for them. */
#include <stdlib.h>

#include "dataplane/client/core/log/clog_priv.h"
#include "replication/core/time_units.h"

#define HEARTBEAT_DEFAULT_NS (100 * NSEC_PER_MSEC)
#define BATCH_DEFAULT_NS     (2 * NSEC_PER_MSEC)
#define BUFFER_DEFAULT_BYTES (4u << 20)
#define CHUNK_TIMEOUTS	     5u	 /* a chunk takes several round trips */
#define TIMEOUT_SPANS	     50u /* short, because every request can be repeated */

struct clog_client *clog_client_create(struct client_core *core, uint32_t slots)
{
	struct clog_client *c = calloc(1, sizeof(*c) + sizeof(c->requests[0]) * slots);

	if (!c)
		return NULL;
	c->core = core;
	c->slots = slots;
	TAILQ_INIT(&c->logs);
	for (uint32_t i = 0; i < slots; i++)
		c->requests[i].next_free = i + 1;
	return c;
}

static void destroy(struct clog *log)
{
	TAILQ_REMOVE(&log->client->logs, log, link);
	clog_read_free(log);
	clog_append_free(log);
	clog_snapshot_free(log);
	clog_sweep_free(log);
	free(log->chain.segments);
	free(log->range.segments);
	free(log);
}

void clog_client_destroy(struct clog_client *c)
{
	struct clog *next;

	if (!c)
		return;
	for (struct clog *log = TAILQ_FIRST(&c->logs); log; log = next) {
		next = TAILQ_NEXT(log, link);
		destroy(log);
	}
	free(c);
}

/* ---- the caller's side ----------------------------------------------------------------------- */

static bool fits(const char *text)
{
	return !text || strlen(text) <= CAIRN_LOG_NAME_BYTES_MAX;
}

static void copy_text(char *to, const char *text)
{
	if (text)
		memcpy(to, text, strlen(text) + 1);
}

enum cairn_status clog_open(struct clog_client *c, const struct clog_config *config,
			    struct clog **ret)
{
	const struct cairn_log_options *o = &config->options;
	struct clog *log;

	if (!o->name || !clog_name_is_valid(o->name) || !fits(o->instance) ||
	    !fits(o->application) || (unsigned)o->from > CAIRN_LOG_FROM_NOWHERE ||
	    o->pin_ns > CAIRN_TIME_MAX)
		return CAIRN_BAD_REQUEST;
	log = calloc(1, sizeof(*log));
	if (!log)
		return CAIRN_BUSY;
	log->client = c;
	log->options = *o;
	log->options.name = log->options.instance = log->options.application = NULL;
	log->options.heartbeat_ns = o->heartbeat_ns ? o->heartbeat_ns : HEARTBEAT_DEFAULT_NS;
	log->options.batch_ns = o->batch_ns ? o->batch_ns : BATCH_DEFAULT_NS;
	log->options.buffer_bytes = o->buffer_bytes ? o->buffer_bytes : BUFFER_DEFAULT_BYTES;
	copy_text(log->name, o->name);
	copy_text(log->instance, o->instance);
	copy_text(log->application, o->application);
	log->purpose = config->purpose;
	log->server = config->server;
	log->identity = c->core->identity;
	log->claim.value_bytes =
		config->value_bytes_max ? config->value_bytes_max : CLOG_CHUNK_BYTES_MAX;
	log->pin.slot = (uint32_t)(clog_random(log) % CAIRN_LOG_PINS_MAX);
	log->snapshots.outcome = CAIRN_BAD_REQUEST;
	STAILQ_INIT(&log->reader.groups);
	STAILQ_INIT(&log->reader.unverified);
	STAILQ_INIT(&log->writer.entries);
	TAILQ_INSERT_TAIL(&c->logs, log, link);
	if (o->from == CAIRN_LOG_FROM_NOWHERE)
		log->reader.stage = STAGE_IDLE;
	clog_sync(log);
	*ret = log;
	return CAIRN_OK;
}

void clog_close(struct clog *log)
{
	log->closed = true;
	clog_wake(log);
}

void clog_stop(struct clog *log, enum cairn_log_stop reason)
{
	if (log->stop == CAIRN_LOG_RUNNING)
		log->stop = reason;
}

enum cairn_status clog_failure(const struct clog *log)
{
	if (log->stop == CAIRN_LOG_RUNNING)
		return CAIRN_OK;
	return log->stop == CAIRN_LOG_FORBIDDEN ? CAIRN_DENIED : CAIRN_CONFLICT;
}

static enum cairn_log_role role_of(const struct clog *log)
{
	if (log->stop != CAIRN_LOG_RUNNING)
		return CAIRN_LOG_FOLLOWER;
	if (log->writer.active)
		return CAIRN_LOG_WRITER;
	if (!log->claim.wanted)
		return CAIRN_LOG_FOLLOWER;
	return clog_is_mine(log) ? CAIRN_LOG_CLAIMANT : CAIRN_LOG_CANDIDATE;
}

static enum status error_of(const struct clog *log)
{
	if (log->view.error != STATUS_OK)
		return log->view.error;
	if (log->view.write_error != STATUS_OK)
		return log->view.write_error;
	if (log->claim.wanted && log->claim.error != STATUS_OK)
		return log->claim.error;
	if (log->trim.error != STATUS_OK)
		return log->trim.error;
	if (log->trim.blocked)
		return STATUS_NO_SPACE;
	return log->writer.active ? log->writer.error : log->reader.error;
}

static struct clog_place later(struct clog_place a, struct clog_place b)
{
	return a.entry >= b.entry ? a : b;
}

/* The head of a replaced log says nothing about the records of this process. */
static struct clog_place committed_of(const struct clog *log)
{
	struct clog_place own = later(log->writer.committed, log->reader.verified);

	if (log->stop != CAIRN_LOG_RUNNING || log->writer.active)
		return own;
	return later(own, log->view.head.committed);
}

void clog_status(const struct clog *log, uint64_t now_ns, struct cairn_log_status *ret)
{
	const struct clog_view *v = &log->view;
	struct clog_place committed = committed_of(log);

	*ret = (struct cairn_log_status) {
		.role = role_of(log),
		.stop = v->invalid ? CAIRN_LOG_DAMAGED : log->stop,
		.error = (enum cairn_status)error_of(log),
		.known = v->seen != 0,
		.exists = v->exists,
		.restoring = v->head.phase == CLOG_RESTORING && !v->invalid,
		.caught_up = log->writer.active || clog_read_is_caught_up(log),
		.pinned = log->pin.version.version != 0 && now_ns < log->pin.expires_ns,
		.trim_pending = v->head.trimmed.entry < v->head.snapshot.place.entry,
		.position =
			log->writer.active ? log->writer.appended.position : log->reader.position,
		.committed = committed.position,
		.confirmed = log->writer.confirmed,
		.trimmed = v->head.trimmed.position,
		.entries = committed.entry - min_u64(v->head.trimmed.entry, committed.entry),
		.has_snapshot = v->head.snapshot.token != 0,
		.trimming = log->trim.step != STEP_IDLE || log->trim.requested,
		.snapshot_position = v->head.snapshot.position,
		.snapshot_bytes = v->head.snapshot.bytes,
		.term = v->head.term,
		.has_writer = v->head.token != 0,
		.note_bytes = (uint32_t)v->head.note_bytes,
		.heartbeats = v->head.heartbeats & ((1ull << CLOG_LEASE_SHIFT) - 1),
		.silent_ns = v->seen_ns - min_u64(v->heard_ns, v->seen_ns),
		.contact_ns = v->seen ? now_ns - min_u64(v->seen_ns, now_ns) : CAIRN_NEVER,
	};
	memcpy(ret->writer, v->head.writer, sizeof(ret->writer));
	memcpy(ret->application, v->head.application, sizeof(ret->application));
	memcpy(ret->note, v->head.note, sizeof(ret->note));
}

/* ---- services for the parts ------------------------------------------------------------------ */

void clog_wake(struct clog *log)
{
	log->client->core->owner_due_ns[CLIENT_OWNER_LOG] = 1;
}

uint64_t clog_random(struct clog *log)
{
	return core_random(log->client->core) | 1ull << 63;
}

uint64_t clog_span_ns(const struct clog *log, uint32_t count)
{
	return count * log->client->core->config.retransmit_ns;
}

uint64_t clog_after_ns(const struct clog *log, uint64_t ns)
{
	return log->client->now_ns + min_u64(ns, CAIRN_TIME_MAX);
}

bool clog_is_due(struct clog *log, uint64_t at_ns)
{
	if (log->client->now_ns >= at_ns)
		return true;
	log->client->due_ns = min_u64(log->client->due_ns, at_ns);
	return false;
}

bool clog_has_slot(const struct clog *log, bool urgent)
{
	const struct clog_client *c = log->client;

	return c->used < c->slots - (urgent ? 0 : c->slots / 8);
}

void clog_set_value(struct client_op *op, void *value, uint32_t bytes)
{
	if (bytes > VALUE_BYTES_MAX) {
		op->body = value;
		op->body_bytes = bytes;
	} else {
		op->value = value;
		op->value_bytes = bytes;
	}
}

void clog_take_value(const struct client_completion *done, uint8_t *buffer)
{
	if (!done->is_body)
		memcpy(buffer, done->value, done->value_bytes);
}

void clog_submit(struct clog_request q, struct clog_key key, struct client_op op)
{
	struct clog_client *c = q.log->client;
	uint32_t slot = c->first_free;
	uint8_t text[CLOG_KEY_BYTES];

	must(slot < c->slots);
	c->first_free = c->requests[slot].next_free;
	q.is_poll = op.poll;
	c->requests[slot] = q;
	c->used++;
	c->polls += q.is_poll;
	q.log->requests++;
	if (key.kind != CLOG_KEY_OTHER) {
		op.key = text;
		op.key_bytes = clog_key_write(q.log->name, key, text);
	}
	op.timeout_ns = clog_span_ns(q.log, TIMEOUT_SPANS) + op.hold_ms * NSEC_PER_MSEC;
	if (op.body_bytes > CLOG_ENTRY_BYTES_MAX)
		op.timeout_ns = max_u64(CHUNK_TIMEOUTS * op.timeout_ns, c->core->config.timeout_ns);
	op.server = q.log->server;
	op.any = true;
	op.owner = CLIENT_OWNER_LOG;
	op.tag = slot;
	must(client_core_submit(c->core, &op, c->now_ns) == STATUS_OK);
}

void clog_on_failure(struct clog *log, enum status status, uint64_t *ret_retry_ns)
{
	if (status == STATUS_DENIED)
		clog_stop(log, CAIRN_LOG_FORBIDDEN);
	if (status == STATUS_TOO_LARGE)
		clog_stop(log, CAIRN_LOG_TOO_LARGE);
	*ret_retry_ns = clog_after_ns(log, clog_span_ns(log, 1));
}

/* ---- scheduling ------------------------------------------------------------------------------ */

/*
 * L8: a log stops when its handle moves to a recovered cluster, which may have lost any of its
 * keys. After fork(), the parent continues the log.
 */
static bool is_stranded(struct clog *log)
{
	if (log->identity == log->client->core->identity)
		return false;
	clog_stop(log, CAIRN_LOG_REPLACED);
	return true;
}

/* Later requests start at the server that responded, or after one that did not. */
static void choose_server(struct clog *log, const struct client_completion *done)
{
	const struct client_core_config *config = &log->client->core->config;

	if (done->status != STATUS_NOT_SERVING && done->status != STATUS_UNKNOWN) {
		log->server = done->server;
		return;
	}
	if (done->server != log->server)
		return;
	for (uint32_t i = 0; i < config->server_count; i++) {
		log->server = (uint8_t)((log->server + 1u) % config->server_count);
		if (!(config->servers_unused & server_bit(log->server)))
			return;
	}
}

static void on_completion(struct clog_client *c, const struct client_completion *done)
{
	struct clog_request q = c->requests[done->tag];

	c->requests[done->tag].next_free = c->first_free;
	c->first_free = (uint32_t)done->tag;
	c->used--;
	c->polls -= q.is_poll;
	q.log->requests--;
	if (is_stranded(q.log))
		return;
	if (!q.is_poll)
		choose_server(q.log, done);
	q.done(&q, done);
}

static bool is_running(const struct clog *log)
{
	return log->stop == CAIRN_LOG_RUNNING && !log->closed;
}

/* Parts create barriers and look for segments, so the chain and the head run last. */
static void run(struct clog *log)
{
	static void (*const parts[])(struct clog *) = {
		clog_start_run,	 clog_read_run,	    clog_hint_run, clog_claim_run,
		clog_append_run, clog_snapshot_run, clog_trim_run, clog_chain_run,
	};

	for (size_t i = 0; i < ARRAY_LEN(parts) && is_running(log); i++)
		parts[i](log);
	clog_pin_run(log);
	if (!is_running(log) && log->trim.cleaning) {
		clog_trim_run(log);
		clog_chain_run(log);
	}
	if (is_running(log) || log->trim.cleaning)
		clog_head_run(log);
}

void clog_client_poll(struct clog_client *c, uint64_t now_ns)
{
	struct client_completion done;
	struct clog *log, *next;

	c->now_ns = now_ns;
	c->due_ns = UINT64_MAX;
	while (core_complete(c->core, &c->core->owner_done[CLIENT_OWNER_LOG], &done))
		on_completion(c, &done);
	log = TAILQ_FIRST(&c->logs);
	if (log) { /* the logs take turns at the free slots */
		TAILQ_REMOVE(&c->logs, log, link);
		TAILQ_INSERT_TAIL(&c->logs, log, link);
	}
	for (log = TAILQ_FIRST(&c->logs); log; log = next) {
		bool stranded = is_stranded(log);

		next = TAILQ_NEXT(log, link);
		if (!stranded)
			run(log);
		if (log->closed && log->requests == 0 && (stranded || !log->trim.cleaning))
			destroy(log);
	}
	c->core->owner_due_ns[CLIENT_OWNER_LOG] = c->due_ns == UINT64_MAX ? 0 : c->due_ns;
}
