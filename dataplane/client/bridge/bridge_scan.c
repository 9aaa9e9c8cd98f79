/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A bridge's scans, counts and lists of leases. These calls of libcairn block, so each scan has its
 * own handle, and each of its requests is a job.
 */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdlib.h>

#define SCAN_OPERATIONS_MAX 64u

struct scan_stream {
	struct bridge_stream stream;
	bool busy;   /* the job is running, and owns the fields below `closed` */
	bool closed; /* free the scan when the job ends */
	struct bridge_job job;
	struct cairn *c;
	struct cairn_scan *scan;
	enum cairn_status error; /* has ended the scan, or OK */
	struct cairn_scan_options options;
	uint8_t prefix[CAIRN_KEY_BYTES_MAX];
};

/* Exchanges `c`, which may be NULL, for the bridge's spare handle. */
static struct cairn *swap_spare(struct cairn_bridge *b, struct cairn *c)
{
	struct cairn *spare;

	pthread_mutex_lock(&b->mutex);
	spare = b->spare;
	b->spare = c;
	pthread_mutex_unlock(&b->mutex);
	return spare;
}

static void scan_free(struct scan_stream *s)
{
	cairn_scan_close(s->scan);
	if (s->c)
		cairn_close(swap_spare(s->job.bridge, s->c));
	free(s);
}

/* ---- the job's thread ------------------------------------------------------------------------ */

/* An error that follows items is returned for the next request. */
static enum cairn_status fetch_items(struct scan_stream *s, struct bridge_call *call)
{
	const struct cairn_found *found;

	if (!s->scan && cairn_scan_open(s->c, &s->options, &s->scan) != 0)
		return CAIRN_BUSY;
	while (s->error == CAIRN_OK && call->response.bytes < BRIDGE_BATCH_BYTES) {
		s->error = cairn_scan_next(s->scan, &found);
		if (s->error == CAIRN_OK)
			bridge_add_part(call,
					(struct cairn_message) { .kind = CAIRN_MESSAGE_PUT,
								 .version = found->version },
					found->key, found->value);
		if (call->out_of_memory)
			s->error = CAIRN_BUSY;
	}
	return call->response.bytes > sizeof(call->response) ? CAIRN_OK : s->error;
}

static enum cairn_status list_leases(struct scan_stream *s, struct bridge_call *call)
{
	const struct cairn_bytes none = { 0 };
	uint64_t *ids = NULL;
	size_t count = 0;
	enum cairn_status status = cairn_lease_list(s->c, &ids, &count);

	for (size_t i = 0; i < count; i++)
		bridge_add_part(call, (struct cairn_message) { .lease = ids[i] }, none, none);
	free(ids);
	return status;
}

static enum cairn_status execute(struct scan_stream *s, struct bridge_call *call)
{
	char error[CAIRN_ERROR_BYTES];
	struct cairn_sum sum = { 0 };
	enum cairn_status status;

	if (!s->c)
		s->c = swap_spare(s->job.bridge, NULL);
	if (!s->c && bridge_connect(s->job.bridge, SCAN_OPERATIONS_MAX, error, &s->c) != 0)
		return CAIRN_NOT_SERVING;
	if (call->request.header.kind == CAIRN_MESSAGE_NEXT)
		return fetch_items(s, call);
	if (call->request.header.kind == CAIRN_MESSAGE_LEASES)
		return list_leases(s, call);
	status = cairn_count(s->c, s->options.prefix, &sum);
	call->response.number = (int64_t)sum.keys;
	return status;
}

static void work(struct bridge_job *job)
{
	job->status = execute(job->context, job->call);
}

/* ---- the bridge's thread --------------------------------------------------------------------- */

static void finish(struct bridge_job *job)
{
	struct scan_stream *s = job->context;

	bridge_respond(job->bridge, job->call, job->status);
	s->busy = false;
	if (s->closed)
		scan_free(s);
}

static void scan_stream_next(struct cairn_bridge *b, struct bridge_stream *stream,
			     struct bridge_call *call)
{
	struct scan_stream *s = (struct scan_stream *)stream;

	if (s->busy || s->error != CAIRN_OK) {
		bridge_respond(b, call, s->busy ? CAIRN_BUSY : s->error);
		return;
	}
	s->busy = true;
	s->job = (struct bridge_job) { .work = work, .finish = finish, .context = s, .call = call };
	bridge_job_start(b, &s->job);
}

static void scan_stream_close(struct cairn_bridge *b, struct bridge_stream *stream,
			      struct bridge_call *call)
{
	struct scan_stream *s = (struct scan_stream *)stream;

	s->closed = true;
	if (!s->busy)
		scan_free(s);
	if (call)
		bridge_respond(b, call, CAIRN_OK);
}

/* On failure, responds to the call and returns NULL. */
static struct scan_stream *scan_create(struct cairn_bridge *b, struct bridge_call *call)
{
	struct cairn_bytes prefix = call->request.key;
	struct scan_stream *s = prefix.bytes <= CAIRN_KEY_BYTES_MAX ? calloc(1, sizeof(*s)) : NULL;

	if (!s) {
		bridge_respond(b, call,
			       prefix.bytes <= CAIRN_KEY_BYTES_MAX ? CAIRN_BUSY : CAIRN_TOO_LARGE);
		return NULL;
	}
	memcpy(s->prefix, prefix.data, prefix.bytes);
	s->options.prefix = (struct cairn_bytes) { s->prefix, prefix.bytes };
	s->options.values = !(call->request.header.code & CAIRN_MESSAGE_KEYS_ONLY);
	return s;
}

void bridge_scan_open(struct cairn_bridge *b, struct bridge_call *call)
{
	static const struct bridge_stream_type type = { scan_stream_next, scan_stream_close };
	struct scan_stream *s = scan_create(b, call);

	if (!s)
		return;
	bridge_stream_add(b, &s->stream, &type, call);
	bridge_respond(b, call, CAIRN_OK);
}

void bridge_scan_all(struct cairn_bridge *b, struct bridge_call *call)
{
	struct scan_stream *s = scan_create(b, call);

	if (!s)
		return;
	s->closed = true;
	scan_stream_next(b, &s->stream, call);
}
