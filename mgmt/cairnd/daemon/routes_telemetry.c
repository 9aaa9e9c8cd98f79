/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/routes_telemetry.h"

#include <ctype.h>
#include <stdlib.h>

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/telemetry/page.h"
#include "replication/core/time_units.h"

#define OPENMETRICS "application/openmetrics-text"
#define CACHE_NS    (500 * NSEC_PER_MSEC)

/* Prometheus requests OpenMetrics. Other clients get the text format, which promtool needs. */
static bool wants_openmetrics(const struct http_request *request)
{
	const char *accept = http_header(request, "Accept");

	return accept && strstr(accept, OPENMETRICS);
}

static struct http_body copy_of(const char *type, const void *text, size_t bytes)
{
	char *copy = malloc(bytes);

	must(copy != NULL);
	memcpy(copy, text, bytes);
	return (struct http_body) { .type = type, .text = copy, .bytes = bytes };
}

unsigned routes_telemetry_metrics(struct daemon *d, const struct http_request *request,
				  struct http_body *body)
{
	bool open = wants_openmetrics(request);
	bool timed = region_read_latency(&d->config, d->supervisor.pid, &d->latency);
	FILE *out = open_memstream(&body->text, &body->bytes);
	struct api_view view;

	must(out != NULL);
	daemon_look(d, &view);
	api_metrics(&view, timed ? &d->latency : NULL, open, out);
	must(fclose(out) == 0);
	body->type = open ? OPENMETRICS "; version=1.0.0; charset=utf-8"
			  : "text/plain; version=0.0.4; charset=utf-8";
	return 200;
}

/* Bound the cost of scraping by rendering each format at most twice per second. */
unsigned routes_telemetry_cached(struct daemon *d, const struct http_request *request,
				 struct http_body *body)
{
	bool open = wants_openmetrics(request);
	struct http_body *cached = &d->scraped[open].body;
	uint64_t now = daemon_now_ns();

	if (now >= d->scraped[open].until_ns) {
		free(cached->text);
		routes_telemetry_metrics(d, request, cached);
		d->scraped[open].until_ns = now + CACHE_NS;
	}
	*body = copy_of(cached->type, cached->text, cached->bytes);
	return 200;
}

unsigned routes_telemetry_page(struct daemon *d, const struct http_request *request,
			       struct http_body *body)
{
	(void)d;
	(void)request;
	*body = copy_of("text/html; charset=utf-8", page_html, strlen(page_html));
	return 200;
}

/* Parse a numeric query argument. Returns UINT64_MAX if it is malformed. */
static uint64_t number_of(const struct http_request *request, const char *name, uint64_t absent)
{
	const char *text = http_argument(request, name);

	if (!text)
		return absent;
	return *text && text[strspn(text, "0123456789")] == '\0' ? strtoull(text, NULL, 10)
								 : UINT64_MAX;
}

static unsigned overview(struct daemon *d, const struct http_request *request, bool redacted,
			 struct http_body *body)
{
	struct api_view view;

	daemon_look(d, &view);
	body->json =
		api_overview(&view, &d->service.events, number_of(request, "after", 0), redacted);
	body->compact = true;
	return 200;
}

unsigned routes_telemetry_overview(struct daemon *d, const struct http_request *request,
				   struct http_body *body)
{
	return overview(d, request, false, body);
}

unsigned routes_telemetry_redacted(struct daemon *d, const struct http_request *request,
				   struct http_body *body)
{
	return overview(d, request, true, body);
}

/* Respond with `json`, or with the problem if `json` is NULL. */
static unsigned respond(json_t *json, const struct problem *p, struct http_body *body)
{
	body->json = json ? json : api_error(p);
	body->compact = json != NULL;
	return json ? 200 : p->id == PROBLEM_API_ARGUMENT ? 400 : 409;
}

unsigned routes_telemetry_top(struct daemon *d, const struct http_request *request,
			      struct http_body *body)
{
	struct problem p;

	(void)request;
	return respond(capture_top(&d->capture, daemon_now_ns(), &p), &p, body);
}

static bool read_key(const char *hex, struct spans_filter *f)
{
	for (; isxdigit((unsigned char)hex[0]) && isxdigit((unsigned char)hex[1]) &&
	       f->key_bytes < KEY_BYTES_MAX;
	     hex += 2)
		f->key[f->key_bytes++] =
			(uint8_t)strtoul((char[]) { hex[0], hex[1], '\0' }, NULL, 16);
	return *hex == '\0' && f->key_bytes != 0;
}

static json_t *begin_trace(struct daemon *d, const struct http_request *request, struct problem *p)
{
	struct spans_filter filter = { .slower_us = number_of(request, "slower_us", 0) };
	uint64_t ms = number_of(request, "for_ms", 0), now = daemon_now_ns();
	const char *key = http_argument(request, "key");
	json_t *json;

	if (ms == 0 || ms > CAPTURE_TRACE_MS_MAX || filter.slower_us == UINT64_MAX ||
	    (key && !read_key(key, &filter))) {
		problem_set(
			p, PROBLEM_API_ARGUMENT,
			"for_ms must be 1 to %u, slower_us a number, and key 1 to %u bytes in hex",
			CAPTURE_TRACE_MS_MAX, KEY_BYTES_MAX);
		return NULL;
	}
	if (capture_trace(&d->capture, &filter, now, now + ms * NSEC_PER_MSEC, p) < 0)
		return NULL;
	json = api_answer(CTL_SCHEMA_TRACE);
	api_set(json, "trace", api_id_text(d->capture.trace.number, "%llu"));
	return json;
}

unsigned routes_telemetry_trace(struct daemon *d, const struct http_request *request,
				struct http_body *body)
{
	struct problem p;

	if (!http_argument(request, "end"))
		return respond(begin_trace(d, request, &p), &p, body);
	return respond(capture_trace_end(&d->capture, number_of(request, "end", 0), daemon_now_ns(),
					 daemon_unix_ns(), &p),
		       &p, body);
}
