/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A bridge's scans, counts and lists of leases. These calls of libcairn block, so they run on
 * scanners. A scan stays with one scanner, whose handle it refers to. Counts and lists have their
 * own scanners, because one request can take as long as a whole scan.
 */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdio.h>
#include <stdlib.h>

#include "dataplane/client/handle/direct.h"
#include "dataplane/client/handle/local_limit.h"

#define SCAN_OPERATIONS_MAX 64u
#define SHOWN_KEY_BYTES	    48u

struct bridge_scan {
	struct bridge_stream stream;
	TAILQ_ENTRY(bridge_scan) link;
	struct bridge_scanner *scanner;
	struct bridge_call *call; /* is queued or running; or NULL */
	bool closed;		  /* free the scan when the call ends */

	/* While the call is running, the scanner's thread owns these. */
	enum cairn_status status;
	char reason[CAIRN_ERROR_BYTES]; /* of a local failure, or empty */
	struct cairn_scan *scan;
	enum cairn_status error;	     /* has ended the scan, or OK */
	char undecided[SHOWN_KEY_BYTES + 1]; /* the key that caused `error`, or empty */
	bool is_range;
	struct cairn_range_options options;
	uint8_t keys[4][CAIRN_KEY_BYTES_MAX]; /* the prefix and the bounds */
};

/* ---- the scanner's thread -------------------------------------------------------------------- */

static int open_items(struct bridge_scan *s)
{
	if (s->is_range)
		return cairn_range_open(s->scanner->c, &s->options, &s->scan);
	return direct_listing_open(s->scanner->c, s->options.prefix, s->options.values, &s->scan);
}

/* The bindings expect an error message to be UTF-8, but a key may have any bytes. */
static void show_key(struct cairn_bytes key, char text[SHOWN_KEY_BYTES + 1])
{
	const uint8_t *data = key.data;
	size_t bytes = min_u64(key.bytes, SHOWN_KEY_BYTES);

	for (size_t i = 0; i < bytes; i++)
		text[i] = data[i] >= ' ' && data[i] <= '~' ? (char)data[i] : '?';
	text[bytes] = '\0';
}

/*
 * A range ends at an undecided key, which cairn_range_skip identifies. If it continued, a program
 * that takes only the first items would get the wrong ones without an error.
 */
static enum cairn_status next_item(struct bridge_scan *s, const struct cairn_found **ret_found)
{
	enum cairn_status status = cairn_scan_next(s->scan, ret_found);
	struct cairn_bytes key;

	if (cairn_range_skip(s->scan, &key))
		show_key(key, s->undecided);
	return status;
}

/* An error that follows items is returned for the next request. */
static enum cairn_status fetch_items(struct bridge_scan *s, struct bridge_call *call)
{
	const struct cairn_found *found;

	if (!s->scan && open_items(s) != 0) {
		call->out_of_memory = true;
		return CAIRN_BUSY;
	}
	while (s->error == CAIRN_OK && call->response.bytes < BRIDGE_BATCH_BYTES) {
		s->error = next_item(s, &found);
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

static enum cairn_status list_leases(struct bridge_scan *s, struct bridge_call *call)
{
	const struct cairn_bytes none = { 0 };
	uint64_t *ids = NULL;
	size_t count = 0;
	enum cairn_status status = cairn_lease_list(s->scanner->c, &ids, &count);

	for (size_t i = 0; i < count; i++)
		bridge_add_part(call, (struct cairn_message) { .lease = ids[i] }, none, none);
	free(ids);
	return status;
}

static enum cairn_status execute(struct bridge_scan *s, struct bridge_call *call)
{
	struct bridge_scanner *scanner = s->scanner;
	struct cairn_sum sum = { 0 };
	enum cairn_status status;
	int error = 0;

	if (!scanner->c)
		error = bridge_connect(scanner->bridge, SCAN_OPERATIONS_MAX, s->reason,
				       &scanner->c);
	if (error != 0)
		return bridge_status_of(error);
	if (call->request.header.kind == CAIRN_MESSAGE_NEXT)
		return fetch_items(s, call);
	if (call->request.header.kind == CAIRN_MESSAGE_LEASES)
		return list_leases(s, call);
	status = cairn_count(s->scanner->c, s->options.prefix, &sum);
	call->response.number = (int64_t)sum.keys;
	return status;
}

static void *work(void *argument)
{
	struct bridge_scan *s = argument;

	s->status = execute(s, s->call);
	bridge_scanner_return(s->scanner);
	return NULL;
}

/* ---- the bridge's thread --------------------------------------------------------------------- */

/* The first scanner of each kind keeps its handle. */
static void scan_free(struct bridge_scan *s)
{
	struct bridge_scanner *scanner = s->scanner;

	cairn_scan_close(s->scan);
	free(s);
	if (--scanner->user_count == 0 &&
	    (size_t)(scanner - scanner->bridge->scanners) % BRIDGE_SCANNERS != 0) {
		cairn_close(scanner->c);
		scanner->c = NULL;
	}
}

static void respond(const struct bridge_scan *s, struct bridge_call *call, enum cairn_status status)
{
	char text[CAIRN_ERROR_BYTES];

	if (status == CAIRN_OK || s->undecided[0] == '\0') {
		bridge_respond(s->scanner->bridge, call, status);
		return;
	}
	snprintf(text, sizeof(text),
		 "the range ended at the undecided key '%s'; run `cairnctl health`", s->undecided);
	bridge_fail(s->scanner->bridge, call, status, text);
}

static void end_call(struct bridge_scan *s, enum cairn_status status)
{
	if (s->reason[0])
		bridge_fail(s->scanner->bridge, s->call, status, s->reason);
	else
		respond(s, s->call, status);
	s->reason[0] = '\0';
	s->call = NULL;
	if (s->closed)
		scan_free(s);
}

static void fail_queued(struct bridge_scanner *scanner, enum cairn_status status)
{
	struct bridge_scan *next;

	for (struct bridge_scan *s = TAILQ_FIRST(&scanner->queued); s; s = next) {
		next = TAILQ_NEXT(s, link);
		end_call(s, status);
	}
	TAILQ_INIT(&scanner->queued);
}

/* The bridge's timeout limits each step of a scan, but a caller's own limits the whole request. */
static bool is_abandoned(const struct cairn_bridge *b, const struct bridge_call *call)
{
	return call->request.header.timeout_ns != 0 && bridge_time_left_ns(b, call) == 1;
}

static void start(struct bridge_scan *s)
{
	struct bridge_scanner *scanner = s->scanner;
	int error;

	if (is_abandoned(scanner->bridge, s->call)) {
		end_call(s, CAIRN_BUSY);
		return;
	}
	error = bridge_spawn(work, s);
	if (error != 0) {
		local_limit_describe(s->reason, "a scan", error);
		end_call(s, CAIRN_BUSY);
		return;
	}
	scanner->running = s;
	scanner->bridge->scanning_count++;
}

void bridge_scanner_finish(struct bridge_scanner *scanner)
{
	struct bridge_scan *s = scanner->running, *next;

	scanner->running = NULL;
	scanner->bridge->scanning_count--;
	/* During an outage, each request would otherwise add a timeout to the wait of the next. */
	if (s->status == CAIRN_NOT_SERVING && s->undecided[0] == '\0')
		fail_queued(scanner, CAIRN_NOT_SERVING);
	end_call(s, s->status);
	for (s = TAILQ_FIRST(&scanner->queued); s && !scanner->running; s = next) {
		next = TAILQ_NEXT(s, link);
		TAILQ_REMOVE(&scanner->queued, s, link);
		start(s);
	}
}

void bridge_scanners_init(struct cairn_bridge *b)
{
	for (size_t i = 0; i < ARRAY_LEN(b->scanners); i++) {
		b->scanners[i].bridge = b;
		TAILQ_INIT(&b->scanners[i].queued);
	}
}

void bridge_scanners_cancel(struct cairn_bridge *b)
{
	for (size_t i = 0; i < ARRAY_LEN(b->scanners); i++)
		fail_queued(&b->scanners[i], CAIRN_NOT_SERVING);
}

static void scan_stream_next(struct cairn_bridge *b, struct bridge_stream *stream,
			     struct bridge_call *call)
{
	struct bridge_scan *s = (struct bridge_scan *)stream;

	if (s->call) {
		bridge_respond(b, call, CAIRN_BUSY);
		return;
	}
	if (s->error != CAIRN_OK) {
		respond(s, call, s->error);
		return;
	}
	s->call = call;
	if (s->scanner->running)
		TAILQ_INSERT_TAIL(&s->scanner->queued, s, link);
	else
		start(s);
}

static void scan_stream_close(struct cairn_bridge *b, struct bridge_stream *stream,
			      struct bridge_call *call)
{
	struct bridge_scan *s = (struct bridge_scan *)stream;

	s->closed = true;
	if (!s->call) {
		scan_free(s);
	} else if (s != s->scanner->running) {
		TAILQ_REMOVE(&s->scanner->queued, s, link);
		end_call(s, CAIRN_NOT_FOUND);
	}
	if (call)
		bridge_respond(b, call, CAIRN_OK);
}

/* Returns why the request is invalid, or NULL. The keys of *o point into the request. */
static const char *parse_options(const struct bridge_part *request, struct cairn_range_options *o)
{
	struct cairn_bytes *bounds[] = { &o->start, &o->after, &o->before };
	struct cairn_bytes parts = request->parts;
	struct bridge_part part;

	o->prefix = request->key;
	o->values = !(request->header.code & CAIRN_MESSAGE_KEYS_ONLY);
	if (request->header.kind != CAIRN_MESSAGE_RANGE)
		return NULL;
	o->reverse = request->header.code & CAIRN_MESSAGE_REVERSE;
	o->limit = (uint64_t)request->header.number;
	for (size_t i = 0; i < ARRAY_LEN(bounds) && bridge_part_take(&parts, &part); i++)
		*bounds[i] = part.key;
	return request->header.number < 0 ? "the limit must not be negative" : cairn_range_error(o);
}

static void copy_keys(struct bridge_scan *s)
{
	struct cairn_bytes *keys[] = { &s->options.prefix, &s->options.start, &s->options.after,
				       &s->options.before };

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		if (keys[i]->bytes != 0)
			memcpy(s->keys[i], keys[i]->data, keys[i]->bytes);
		keys[i]->data = s->keys[i];
	}
}

/* Takes the least used of BRIDGE_SCANNERS. On failure, responds to the call and returns NULL. */
static struct bridge_scan *scan_create(struct cairn_bridge *b, struct bridge_call *call,
				       struct bridge_scanner *scanners)
{
	struct cairn_range_options options = { 0 };
	const char *error = parse_options(&call->request, &options);
	struct bridge_scan *s;

	if (options.prefix.bytes > CAIRN_KEY_BYTES_MAX) {
		bridge_respond(b, call, CAIRN_TOO_LARGE);
		return NULL;
	}
	if (error) {
		bridge_fail(b, call, CAIRN_BAD_REQUEST, error);
		return NULL;
	}
	s = calloc(1, sizeof(*s));
	if (!s) {
		bridge_fail_memory(b, call);
		return NULL;
	}
	s->scanner = scanners;
	for (uint32_t i = 1; i < BRIDGE_SCANNERS; i++)
		if (scanners[i].user_count < s->scanner->user_count)
			s->scanner = &scanners[i];
	s->scanner->user_count++;
	s->is_range = call->request.header.kind == CAIRN_MESSAGE_RANGE;
	s->options = options;
	copy_keys(s);
	return s;
}

void bridge_scan_open(struct cairn_bridge *b, struct bridge_call *call)
{
	static const struct bridge_stream_type type = { .next = scan_stream_next,
							.close = scan_stream_close };
	struct bridge_scan *s = scan_create(b, call, b->scanners);

	if (!s)
		return;
	bridge_stream_add(b, &s->stream, &type, call);
	bridge_respond(b, call, CAIRN_OK);
}

void bridge_scan_all(struct cairn_bridge *b, struct bridge_call *call)
{
	struct bridge_scan *s = scan_create(b, call, b->scanners + BRIDGE_SCANNERS);

	if (!s)
		return;
	s->closed = true;
	scan_stream_next(b, &s->stream, call);
}
