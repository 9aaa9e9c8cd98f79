/* SPDX-License-Identifier: Apache-2.0 */
/* The Redis gateway's part of the status, the health check and the warnings. */
#include "mgmt/cairnd/api/api_priv.h"

#include <time.h>

#include "replication/core/time_units.h"

#define EXPIRY_NOTICE_S (14 * SEC_PER_DAY)
#define ISOLATED_NS	(5 * NSEC_PER_SEC) /* time to notice that the node has returned */

bool api_has_redis(const struct api_view *view)
{
	return view->redis && config_has_redis(view->config);
}

json_t *api_redis_status(const struct api_view *view)
{
	const struct config *c = view->config;
	const struct redis *r = view->redis;
	char listen[CONFIG_ENDPOINT_BYTES], tls_listen[CONFIG_ENDPOINT_BYTES],
		socket[CONFIG_PATH_BYTES + 32];

	config_runtime_path(c, CTL_FILE_REDIS_SOCKET, socket);
	json_t *status =
		json_pack("{s:i, s:i, s:s, s:s, s:o, s:o, s:b, s:o?, s:o?}", "pid",
			  r->supervisor.pid, "restarts", (int)r->supervisor.restarts, "listen",
			  config_endpoint_text(&c->redis_listen, listen), "tls_listen",
			  config_endpoint_text(&c->redis_tls_listen, tls_listen), "socket",
			  api_text(c->redis_socket), "operator_socket", api_text(socket),
			  CTL_FIELD_HEALTHY, redis_is_healthy(r), "connections",
			  r->has_report ? api_number(r->total.connections) : NULL, "memory_bytes",
			  r->has_report ? api_number(r->total.memory_bytes) : NULL);

	api_announce_urls(c, status);
	return status;
}

static void add_outage(const struct redis *r, json_t *list)
{
	struct problem p;

	if (r->silent_ns >= REDIS_STALLED_NS)
		problem_set(&p, PROBLEM_REDIS_STALLED,
			    "the Redis gateway has not responded for %llu s",
			    (unsigned long long)(r->silent_ns / NSEC_PER_SEC));
	else
		problem_set(&p, PROBLEM_REDIS_UNAVAILABLE, "the Redis gateway %s",
			    r->total.cut_off ? "cannot reach a serving node"
					     : "is not accepting connections");
	json_array_append_new(list, api_problem(&p));
}

/* A reload or a failover makes the gateway unhealthy briefly, which needs no warning. */
static bool outage_persists(const struct redis *r)
{
	return r->silent_ns >= REDIS_STALLED_NS || r->isolated_ns >= ISOLATED_NS;
}

bool api_redis_health(const struct api_view *view, json_t *reasons)
{
	if (!api_has_redis(view) || redis_is_healthy(view->redis))
		return true;
	if (!outage_persists(view->redis))
		add_outage(view->redis, reasons);
	return false;
}

static void add_expiry(uint64_t expires_s, const char *verb, json_t *list)
{
	time_t when = (time_t)expires_s;
	char date[32] = "";
	struct problem p;
	struct tm tm;

	if (gmtime_r(&when, &tm))
		strftime(date, sizeof(date), "%F %T UTC", &tm);
	problem_set(&p, PROBLEM_CERTIFICATE_EXPIRY, "the Redis gateway's TLS certificate %s at %s",
		    verb, date);
	json_array_append_new(list, api_problem(&p));
}

static void add_limit(const struct redis *r, json_t *list)
{
	struct problem p;

	problem_set(&p, PROBLEM_REDIS_FULL, "the Redis gateway refuses to add data, because %s",
		    r->total.limits & REDIS_REPORT_AT_MAXMEMORY
			    ? "its maxmemory is reached"
			    : "the rest of the quota is kept for locks and elections");
	if (r->total.limits & REDIS_REPORT_AT_MAXMEMORY)
		problem_cure(&p,
			     "delete keys, or remove the limit with 'cairnctl redis config set "
			     "maxmemory 0'; only a hosted database evicts keys");
	json_array_append_new(list, api_problem(&p));
}

void api_redis_warnings(const struct api_view *view, json_t *list)
{
	const struct redis *r = view->redis;

	if (!r)
		return;
	if (r->trouble.id != PROBLEM_NONE)
		json_array_append_new(list, api_problem(&r->trouble));
	if (outage_persists(r))
		add_outage(r, list);
	if (r->total.limits != 0)
		add_limit(r, list);
	if (r->total.certificate_expires_s != 0 && r->total.certificate_expires_s <= view->unix_s)
		add_expiry(r->total.certificate_expires_s, "expired", list);
}

void api_redis_notices(const struct api_view *view, json_t *list)
{
	uint64_t expires_s = view->redis ? view->redis->total.certificate_expires_s : 0;

	if (expires_s > view->unix_s && expires_s - view->unix_s < EXPIRY_NOTICE_S)
		add_expiry(expires_s, "expires", list);
}
