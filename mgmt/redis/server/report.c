/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/report.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "mgmt/common/log.h"
#include "mgmt/os/file.h"
#include "mgmt/redis/server/cluster.h"
#include "replication/core/time_units.h"

#define INTERVAL_NS (250 * NSEC_PER_MSEC)

int report_open(const struct config *config, uint32_t loop_count,
		struct redis_report_region **ret_region, struct problem *p)
{
	struct redis_report_region *region;
	char path[CONFIG_PATH_BYTES + 32];

	must(loop_count <= REDIS_REPORT_LOOPS_MAX);
	config_runtime_path(config, REDIS_REPORT_FILE, path);
	unlink(path); /* truncating the file would crash a cairnd that still maps it */
	region = file_map_shared(path, O_EXCL, 0640, sizeof(*region), 0);
	if (!region)
		return problem_set(p, PROBLEM_RUNTIME_UNUSABLE, "%s: %s", path, strerror(errno));
	region->pid = getpid();
	region->loop_count = loop_count;
	atomic_thread_fence(memory_order_release);
	region->magic = REDIS_REPORT_MAGIC;
	*ret_region = region;
	return 0;
}

/* One line per kind and interval, so that a client cannot flood the log. */
static void log_refusals(struct acl *acl)
{
	static const char *const events[ACL_REFUSAL_KINDS] = {
		[ACL_LOGIN_FAILED] = "login_failed", [ACL_DENIED] = "denied"
	};

	for (size_t i = 0; i < ACL_REFUSAL_KINDS; i++) {
		struct acl_refusals *refusals = &acl->refusals[i];

		if (refusals->count > 0)
			log_event(LOG_LEVEL_WARNING, events[i],
				  "from=%s reason=%s command=%s user=%s count=%llu",
				  refusals->address, refusals->reason, refusals->command,
				  refusals->user, (unsigned long long)refusals->count);
		refusals->count = 0;
	}
}

static uint64_t limits_reached(struct gateway *g)
{
	const struct backend_space space = backend_facts(g->queues.backend, 0).space;

	if (g->settings.maxmemory != 0 && gateway_used_bytes(g) > g->settings.maxmemory)
		return REDIS_REPORT_AT_MAXMEMORY;
	return margin_is_reached(&space) ? REDIS_REPORT_AT_MARGIN : 0;
}

static void publish(struct alarm *t)
{
	struct reporter *r = CONTAINER(t, struct reporter, alarm);
	struct gateway *g = r->gateway;
	struct redis_report report = {
		.certificate_expires_s =
			r->tls && r->tls->context ? (uint64_t)max_i64(r->tls->valid.until, 1) : 0,
		.certificate_fingerprint = r->tls ? r->tls->fingerprint : 0,
		.cut_off = g->cut_off,
		.connections = g->connection_count,
		.connections_max = r->listeners ? g->settings.connections_max : 0,
		.accepted = g->count.connections,
		.rejected = g->count.rejected,
		.evicted = g->count.evicted,
		.memory_bytes = g->memory.bytes,
		.unknown = g->queues.count.unknown,
		.hits = g->count.hits,
		.misses = g->count.misses,
		.wrong_passwords = g->count.wrong_passwords,
		.bytes_in = g->count.bytes_in,
		.bytes_out = g->count.bytes_out,
		.limits = limits_reached(g),
		.is_unverifiable = r->is_unverifiable,
		.direct_reads = g->count.direct[BACKEND_DIRECT_OK],
		.direct_changing = g->count.direct[BACKEND_DIRECT_CHANGING],
		.direct_unsupported = g->count.direct[BACKEND_DIRECT_UNSUPPORTED],
		.direct_unavailable = g->count.direct[BACKEND_DIRECT_UNAVAILABLE],
	};

	for (size_t i = 0; i < COMMANDS_MAX; i++) {
		report.commands_ok += g->count.command[i].done - g->count.command[i].failed;
		report.commands_failed += g->count.command[i].failed;
		report.commands_refused += g->count.command[i].refused;
	}
	for (size_t i = 0; r->listeners && i < LISTENERS_MAX; i++)
		report.closed_listeners += r->listeners[i].is_wanted && r->listeners[i].fd < 0;
	for (enum txn_reason reason = 0; reason < TXN_REASONS; reason++)
		report.routed[reason] = cluster_routed(g->queues.backend, reason);
	seqlock_write(&r->slot->seq, r->slot->word, &report, sizeof(report));
	log_refusals(&g->acl);
	alarm_set(&g->alarms, t, INTERVAL_NS);
}

void report_start(struct reporter *r)
{
	alarm_init(&r->alarm, publish);
	publish(&r->alarm);
}
