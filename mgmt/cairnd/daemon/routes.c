/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/routes.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/cairnd/api/api_hosted.h"
#include "mgmt/cairnd/daemon/daemon.h"
#include "mgmt/cairnd/daemon/routes_capacity.h"
#include "mgmt/cairnd/daemon/routes_config.h"
#include "mgmt/cairnd/daemon/routes_keys.h"
#include "mgmt/cairnd/daemon/routes_telemetry.h"
#include "mgmt/cairnd/daemon/routes_verify.h"
#include "mgmt/cairnd/http/command.h"
#include "mgmt/cairnd/monitoring/last_backup.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/floor.h"
#include "mgmt/common/log.h"

static unsigned do_action(struct daemon *d, const char *action, struct http_body *body)
{
	struct supervisor *s = &d->supervisor;
	struct api_view view;
	int rc;

	log_event(LOG_LEVEL_INFO, "request", "action=%s", action);
	if (d->leaving) {
		struct problem p;
		problem_set(&p, PROBLEM_API_REFUSED, "cairnd is stopping");
		body->json = api_error(&p);
		return 409;
	}
	rc = daemon_command(d, strcmp(action, "stop") == 0    ? DAEMON_STOP
			       : strcmp(action, "start") == 0 ? DAEMON_START
							      : DAEMON_RESTART);
	if (rc < 0) {
		body->json = api_error(&s->failure);
		return 500;
	}
	daemon_look(d, &view);
	body->json = api_action(&view, action);
	return 202;
}

static unsigned refuse(const struct problem *p, unsigned status, struct http_body *body)
{
	body->json = api_error(p);
	return status;
}

/* What a command's answer means, with the numbers it is about. */
static unsigned get_command(struct daemon *d, const struct http_request *request,
			    struct http_body *body)
{
	const char *text = http_argument(request, "command");
	uint32_t number = text ? (uint32_t)strtoul(text, NULL, 10) : 0;
	struct control_answer answer = { 0 };
	struct problem p;
	bool known;
	bool done = service_answer(&d->service, number, &answer, &known);

	if (!known) {
		problem_set(&p, PROBLEM_COMMAND_UNKNOWN, "there is no record of command %u",
			    number);
		return refuse(&p, 404, body);
	}
	enum problem_id id = done ? cluster_result_problem(answer.code) : PROBLEM_NONE;
	if (id != PROBLEM_NONE) {
		problem_set(&p, id, "%s", cluster_result_text(answer.code));
		return refuse(&p, 409, body);
	}
	body->json = api_command(number, done, answer.index);
	return 200;
}

static unsigned post_command(struct daemon *d, const struct http_request *request,
			     struct http_body *body)
{
	struct membership_command command;
	struct api_view view;
	struct problem p;

	if (command_read(request, &d->config, &command, &p) < 0)
		return refuse(&p, 400, body);
	daemon_look(d, &view);
	if (view.foreign) {
		api_foreign(d->supervisor.pid, &p);
		return refuse(&p, 409, body);
	}
	log_event(LOG_LEVEL_INFO, "request", "command=%s node=%u", command_name(command.verb),
		  command.node);
	uint32_t number = service_command(&d->service, &command, daemon_now_ns(), &p);
	if (number == 0)
		return refuse(&p, 409, body);
	body->json = api_command(number, false, 0);
	return 202;
}

static unsigned get_events(struct daemon *d, const struct http_request *request,
			   struct http_body *body)
{
	const char *after = http_argument(request, "after");
	const char *since = http_argument(request, "since");
	const char *until = http_argument(request, "until");
	struct api_view view;

	daemon_look(d, &view);
	body->json = events_json_between(&d->service.events, after ? strtoull(after, NULL, 10) : 0,
					 since ? strtoull(since, NULL, 10) : 0,
					 until ? strtoull(until, NULL, 10) : UINT64_MAX);
	return 200;
}

static unsigned get_latency(struct daemon *d, const struct http_request *request,
			    struct http_body *body)
{
	int pid = d->supervisor.pid;
	struct core_wait wait;
	struct api_view view;

	(void)request;
	daemon_look(d, &view);
	body->json = api_latency(
		&view, region_read_latency(&d->config, pid, &d->latency) ? &d->latency : NULL,
		core_wait_read(pid, &wait) ? &wait : NULL);
	return 200;
}

/* Somebody's key is about to change something: it waits until that is on the disk (get_audit). */
static unsigned post_audit(struct daemon *d, const struct http_request *request,
			   struct http_body *body)
{
	const char *by = http_argument(request, "by"), *what = http_argument(request, "text");
	char text[EVENTS_TEXT_BYTES];
	struct api_view view;
	struct problem p;
	uint32_t record;

	if (!by || !*by || !what || !*what) {
		problem_set(&p, PROBLEM_API_ARGUMENT,
			    "the arguments 'by' (operator name) and 'text' (command) are required");
		return refuse(&p, 400, body);
	}
	snprintf(text, sizeof(text), "%.31s: %s", by, what);
	daemon_add_event(d, "operator", text);
	if (!events_record(&d->service.events, &record)) {
		problem_set(&p, PROBLEM_API_REFUSED, "cairnd cannot write to its log");
		problem_cure(
			&p,
			"check that the disk has free space and that the log collector is running");
		return refuse(&p, 500, body);
	}
	daemon_look(d, &view);
	body->json = api_action(&view, "audit");
	json_object_set_new(body->json, "record", json_integer(record));
	return 200;
}

static unsigned get_audit(struct daemon *d, const struct http_request *request,
			  struct http_body *body)
{
	const char *record = http_argument(request, "record");
	uint32_t number = record ? (uint32_t)strtoul(record, NULL, 10) : 0;
	bool is_kept = log_queue_is_stored(number) && log_sync_done(&d->log_sync, number);
	struct api_view view;

	daemon_look(d, &view);
	body->json = api_action(&view, "audit");
	json_object_set_new(body->json, "kept", json_boolean(is_kept));
	return 200;
}

/* Load balancers use only the HTTP status. HAProxy's default method is OPTIONS. */
static unsigned get_health(struct daemon *d, const struct http_request *request,
			   struct http_body *body)
{
	struct api_view view;

	(void)request;
	daemon_look(d, &view);
	body->json = api_health(&view);
	return json_is_true(json_object_get(body->json, CTL_FIELD_HEALTHY)) ? 200 : 503;
}

static unsigned get_hosted_health(struct daemon *d, const struct http_request *request,
				  struct http_body *body)
{
	const char *name = http_argument(request, "name");
	struct api_view view;
	struct problem p;

	daemon_look(d, &view);
	body->json = name ? api_hosted_health(&view, name) : NULL;
	if (body->json)
		return json_is_true(json_object_get(body->json, CTL_FIELD_HEALTHY)) ? 200 : 503;
	problem_set(&p, PROBLEM_API_ARGUMENT,
		    "the argument 'name' must be a hosted database that this node knows");
	return refuse(&p, name ? 404 : 400, body);
}

static unsigned acknowledge(struct daemon *d, const char *action, struct http_body *body)
{
	struct api_view view;

	daemon_look(d, &view);
	body->json = api_action(&view, action);
	return 200;
}

/* Returns 0 if the argument is missing or malformed. */
static uint64_t number_argument(const struct http_request *request, const char *name, int base)
{
	const char *text = http_argument(request, name);
	char *end;

	if (!text)
		return 0;
	uint64_t number = strtoull(text, &end, base);

	return *end == '\0' ? number : 0;
}

static unsigned post_lock(struct daemon *d, const struct http_request *request,
			  struct http_body *body)
{
	uint64_t owner = number_argument(request, "owner", 10);
	struct problem p;

	if (owner == 0) {
		problem_set(&p, PROBLEM_API_ARGUMENT,
			    "the argument 'owner' must be a positive number");
		return refuse(&p, 400, body);
	}
	if (restart_guard_lock(&d->guard, owner, daemon_now_ns(), &p) < 0)
		return refuse(&p, 409, body);
	return acknowledge(d, "lock", body);
}

static unsigned post_unlock(struct daemon *d, const struct http_request *request,
			    struct http_body *body)
{
	restart_guard_unlock(&d->guard, number_argument(request, "owner", 10));
	return acknowledge(d, "unlock", body);
}

static unsigned post_restart(struct daemon *d, const struct http_request *request,
			     struct http_body *body)
{
	struct api_view view;
	struct problem p;

	daemon_look(d, &view);
	if (restart_guard_check(&d->guard, number_argument(request, "owner", 10), &view, &p) < 0)
		return refuse(&p, 409, body);
	return do_action(d, "restart", body);
}

static unsigned get_check(struct daemon *d, const struct http_request *request,
			  struct http_body *body)
{
	struct api_view view;
	struct problem p;

	(void)request;
	daemon_look(d, &view);
	if (restart_guard_check_file(&view, &p) < 0)
		return refuse(&p, 409, body);
	return acknowledge(d, "check", body);
}

static unsigned post_backup(struct daemon *d, const struct http_request *request,
			    struct http_body *body)
{
	struct problem p;

	if (number_argument(request, "cluster", 16) != d->config.cluster_id) {
		problem_set(&p, PROBLEM_API_ARGUMENT,
			    "the argument 'cluster' must be this cluster's ID, %llx",
			    (unsigned long long)d->config.cluster_id);
		return refuse(&p, 400, body);
	}
	d->backup_s = daemon_unix_ns() / 1000000000u;
	int rc = last_backup_save(&d->config, d->backup_s);

	if (rc < 0)
		log_event(LOG_LEVEL_WARNING, "backup_time_not_saved", "errno=%d", -rc);
	return acknowledge(d, "backup", body);
}

struct route {
	const char *path, *method;
	json_t *(*get)(const struct api_view *view); /* or */
	const char *action;			     /* or */
	unsigned (*run)(struct daemon *d, const struct http_request *request,
			struct http_body *body);
};

static const struct route routes[] = {
	{ CTL_PATH_STATUS, "GET", api_status, NULL, NULL },
	{ CTL_PATH_HEALTH, "GET", NULL, NULL, get_health },
	{ CTL_PATH_HEALTH, "OPTIONS", NULL, NULL, get_health },
	{ CTL_PATH_HOSTED, "GET", api_hosted, NULL, NULL },
	{ CTL_PATH_HOSTED_HEALTH, "GET", NULL, NULL, get_hosted_health },
	{ CTL_PATH_HOSTED_HEALTH, "OPTIONS", NULL, NULL, get_hosted_health },
	{ CTL_PATH_COUNTERS, "GET", api_counters, NULL, NULL },
	{ CTL_PATH_LATENCY, "GET", NULL, NULL, get_latency },
	{ CTL_PATH_CONFIG, "GET", NULL, NULL, routes_config_get },
	{ CTL_PATH_CONFIG, "POST", NULL, NULL, routes_config_post },
	{ CTL_PATH_KEY_FILE, "POST", NULL, NULL, routes_keys_post },
	{ CTL_PATH_EVENTS, "GET", NULL, NULL, get_events },
	{ CTL_PATH_COMMAND, "GET", NULL, NULL, get_command },
	{ CTL_PATH_COMMAND, "POST", NULL, NULL, post_command },
	{ CTL_PATH_AUDIT, "GET", NULL, NULL, get_audit },
	{ CTL_PATH_AUDIT, "POST", NULL, NULL, post_audit },
	{ CTL_PATH_STOP, "POST", NULL, "stop", NULL },
	{ CTL_PATH_START, "POST", NULL, "start", NULL },
	{ CTL_PATH_RESTART, "POST", NULL, NULL, post_restart },
	{ CTL_PATH_LOCK, "POST", NULL, NULL, post_lock },
	{ CTL_PATH_UNLOCK, "POST", NULL, NULL, post_unlock },
	{ CTL_PATH_CHECK, "GET", NULL, NULL, get_check },
	{ "/v1/capacity/check", "GET", NULL, NULL, routes_capacity_check },
	{ CTL_PATH_VERIFY, "GET", NULL, NULL, routes_verify_get },
	{ CTL_PATH_VERIFY, "POST", NULL, NULL, routes_verify_post },
	{ CTL_PATH_BACKUP, "POST", NULL, NULL, post_backup },
	{ CTL_PATH_METRICS, "GET", NULL, NULL, routes_telemetry_metrics },
	{ CTL_PATH_PAGE, "GET", NULL, NULL, routes_telemetry_page },
	{ CTL_PATH_OVERVIEW, "GET", NULL, NULL, routes_telemetry_overview },
	{ CTL_PATH_TOP, "GET", NULL, NULL, routes_telemetry_top },
	{ CTL_PATH_TRACE, "GET", NULL, NULL, routes_telemetry_trace },
	{ 0 },
};

static const struct route routes_of_strangers[] = {
	{ CTL_PATH_HEALTH, "GET", NULL, NULL, get_health },
	{ CTL_PATH_HEALTH, "OPTIONS", NULL, NULL, get_health },
	{ CTL_PATH_HOSTED_HEALTH, "GET", NULL, NULL, get_hosted_health },
	{ CTL_PATH_HOSTED_HEALTH, "OPTIONS", NULL, NULL, get_hosted_health },
	{ CTL_PATH_METRICS, "GET", NULL, NULL, routes_telemetry_cached },
	{ CTL_PATH_PAGE, "GET", NULL, NULL, routes_telemetry_page },
	{ CTL_PATH_OVERVIEW, "GET", NULL, NULL, routes_telemetry_redacted },
	{ 0 },
};

static unsigned handle(struct daemon *d, const struct route *table,
		       const struct http_request *request, struct http_body *body)
{
	const struct route *route = NULL;
	/* The library leaves out the body. */
	const char *method = strcmp(request->method, "HEAD") == 0 ? "GET" : request->method;
	struct api_view view;
	struct problem p;
	bool path_known = false;

	for (const struct route *r = table; r->path && !route; r++) {
		if (strcmp(r->path, request->path) != 0)
			continue;
		path_known = true;
		if (strcmp(r->method, method) == 0)
			route = r;
	}
	if (!path_known) {
		problem_set(&p, PROBLEM_API_NO_SUCH_PATH, "unknown path %.200s", request->path);
		if (table == routes_of_strangers)
			problem_cure(&p,
				     "this port serves GET /, /metrics and /v1/health; use the "
				     "control socket for other paths");
		return refuse(&p, 404, body);
	}
	if (!route) {
		problem_set(&p, PROBLEM_API_METHOD, "%s does not support %.20s", request->path,
			    request->method);
		return refuse(&p, 405, body);
	}
	if (route->run)
		return route->run(d, request, body);
	if (route->action)
		return do_action(d, route->action, body);
	daemon_look(d, &view);
	body->json = route->get(&view);
	return 200;
}

/* Any site can point its own DNS name at a forwarded port, and so become the page's origin. */
static bool is_dns_name(const char *host)
{
	char name[INET_ADDRSTRLEN + 1];
	struct in_addr address;

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(host, ":"), host);
	return host[0] != '[' && strcmp(name, "localhost") != 0 &&
	       inet_pton(AF_INET, name, &address) != 1;
}

/*
 * Returns true if a browser may have sent the request for another site. Browsers add Sec-Fetch-Site
 * only for HTTPS and loopback URLs. Other clients send none of these headers, and any Host.
 */
static bool is_cross_site(const struct http_request *request)
{
	const char *site = http_header(request, "Sec-Fetch-Site");
	const char *agent = http_header(request, "User-Agent");
	const char *host = http_header(request, "Host");

	if (site)
		return strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0;
	return http_header(request, "Origin") ||
	       (agent && strncmp(agent, "Mozilla/", 8) == 0 && host && is_dns_name(host));
}

/* Other programs may use the API whatever their age. So may 0.7.0's cairnctl, which has no name. */
static bool is_outdated_cairnctl(const struct http_request *request)
{
	const char *agent = http_header(request, "User-Agent");

	return agent && strncmp(agent, FLOOR_AGENT, strlen(FLOOR_AGENT)) == 0 &&
	       floor_exceeds(agent + strlen(FLOOR_AGENT));
}

unsigned routes_handle(void *context, const struct http_request *request, struct http_body *body)
{
	struct problem p;

	/* The page itself contains no data, and other sites may link to it. */
	if (strcmp(request->path, CTL_PATH_PAGE) != 0 && is_cross_site(request)) {
		problem_set(&p, PROBLEM_API_CROSS_SITE,
			    "the control socket does not accept requests from other web sites");
		return refuse(&p, 403, body);
	}
	if (is_outdated_cairnctl(request)) {
		problem_set(&p, PROBLEM_API_OLD_CAIRNCTL, "cairnctl is older than " FLOOR_VERSION);
		return refuse(&p, 400, body);
	}
	return handle(context, routes, request, body);
}

unsigned routes_handle_stranger(void *context, const struct http_request *request,
				struct http_body *body)
{
	return handle(context, routes_of_strangers, request, body);
}
