/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/status.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/common/activity_file.h"
#include "mgmt/common/lock.h"
#include "mgmt/common/log.h"
#include "mgmt/hosted/host/host.h"
#include "mgmt/os/file.h"
#include "replication/core/time_units.h"

#define PATH_BYTES (CONFIG_PATH_BYTES + 64)
#define BUSY_NS	   (5 * NSEC_PER_SEC)
#define STALLED_NS (3 * NSEC_PER_SEC)

static int map_report(struct host_status *s, const char *path)
{
	unlink(path); /* truncating the file would crash a cairnd that still maps it */
	s->region = file_map_shared(path, O_EXCL, 0640, sizeof(*s->region), 0);
	if (!s->region)
		return -errno;
	s->region->pid = getpid();
	atomic_thread_fence(memory_order_release);
	s->region->magic = HOSTED_REPORT_MAGIC;
	return 0;
}

static int map_activity(struct activity *a, const char *path)
{
	struct activity_region *region = activity_file_create(path, 1);

	if (!region)
		return -errno;
	a->slot = region->slot;
	return 0;
}

int status_open(struct host *h, struct problem *p)
{
	const char *runtime = h->config->node_runtime;
	struct host_status *s = &h->status;
	char path[PATH_BYTES];
	int lock, pid = 0;

	snprintf(path, sizeof(path), "%s/" HOSTED_FILE_LOCK, runtime, h->name);
	int rc = lock_take(path, &lock, &pid); /* held until the process ends */

	if (rc == -EBUSY)
		return problem_set(p, PROBLEM_ALREADY_RUNNING,
				   "cairn-host is already running on this node, as process %d",
				   pid);
	if (rc == 0) {
		snprintf(path, sizeof(path), "%s/" HOSTED_FILE_ERROR, runtime, h->name);
		s->error_file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
		rc = s->error_file < 0 ? -errno : 0;
	}
	if (rc == 0) {
		snprintf(path, sizeof(path), "%s/" HOSTED_FILE_REPORT, runtime, h->name);
		rc = map_report(s, path);
	}
	if (rc == 0) {
		snprintf(path, sizeof(path), "%s/" ACTIVITY_FILE_HOSTED, runtime, h->name);
		rc = map_activity(&h->relay.activity, path);
	}
	return rc == 0 ? 0
		       : problem_set(p, PROBLEM_RUNTIME_UNUSABLE, "%s: %s", path, strerror(-rc));
}

/* ---- problems ---- */

void status_report(struct host *h, const struct problem *p)
{
	struct host_status *s = &h->status;
	char code[16], line[PROBLEM_TEXT_BYTES + PROBLEM_CURE_BYTES + 32];
	struct problem named = *p;

	if (p->id == s->reported.id &&
	    (p->id == PROBLEM_NONE || strcmp(p->text, s->reported.text) == 0))
		return;
	bool is_new = p->id != s->reported.id;

	s->reported = *p;
	(void)!ftruncate(s->error_file, 0);
	if (p->id == PROBLEM_NONE)
		return;
	snprintf(named.text, sizeof(named.text), "hosted database %.31s: %.450s", h->name, p->text);
	int bytes = snprintf(line, sizeof(line), "%s\t%s\t%s\n", problem_code(p->id, code),
			     named.text, named.cure);

	(void)!pwrite(s->error_file, line, (size_t)bytes, 0);
	if (is_new)
		log_problem(LOG_LEVEL_WARNING, "trouble", &named);
}

static bool has_lasted(const struct host *h, uint64_t since_ns, uint64_t ns)
{
	return since_ns != 0 && h->now_ns - since_ns >= ns;
}

/* A database that evicts keys is always near its budget, and full only if nothing can be evicted.
 */
static bool is_full(const struct host *h)
{
	uint64_t budget = h->definition.memory_bytes;

	return h->admin.info.memory_bytes >= budget - budget / 50 &&
	       (h->definition.eviction == 0 ||
		h->relay.dialogs.refused_writes > h->status.refused_writes);
}

static void find_owner_problem(struct host *h, struct problem *p)
{
	struct host_status *s = &h->status;
	uint64_t budget = h->definition.memory_bytes;

	if (h->admin.info.evicted_keys != s->evicted_keys ||
	    h->admin.info.memory_bytes < budget - budget / 50)
		s->refused_writes = h->relay.dialogs.refused_writes;
	s->evicted_keys = h->admin.info.evicted_keys;
	if (cairn_log_status(h->log)->error != CAIRN_NO_SPACE)
		s->failing_ns = 0;
	else if (s->failing_ns == 0)
		s->failing_ns = h->now_ns;
	if (admin_busy_ns(h) >= BUSY_NS) {
		problem_set(p, PROBLEM_HOSTED_BUSY,
			    "a script or command has been running for more than 5 seconds");
		problem_cure(p,
			     "send SCRIPT KILL, or discard the script's writes with: cairnctl "
			     "hosted handover %s",
			     h->name);
	} else if (snapshot_is_failing(h)) {
		problem_set(p, PROBLEM_HOSTED_STALLED, "%s, because no snapshot can be stored",
			    snapshot_blocks_commands(h) ? "clients are waiting"
							: "new data is refused");
		problem_cure(p,
			     "delete data from the database, or free space in the cluster; the "
			     "event snapshot_postponed in the log gives the reason");
	} else if (has_lasted(h, s->failing_ns, STALLED_NS)) {
		problem_set(p, PROBLEM_HOSTED_STALLED,
			    "clients are waiting, because a node is full");
	} else if (has_lasted(h, h->snapshot.full_ns, STALLED_NS)) {
		problem_set(p, PROBLEM_HOSTED_STALLED,
			    "clients are waiting for the log to be trimmed");
	} else if (is_full(h)) {
		problem_set(p, PROBLEM_HOSTED_FULL, "it has reached its budget of %llu MiB",
			    (unsigned long long)(budget >> 20));
	}
}

static void find_problem(struct host *h, struct problem *p)
{
	int64_t skew_ms = peers_skew_ms(h);

	if (h->primary.is_attached)
		find_owner_problem(h, p);
	if (h->listeners.problem.id != PROBLEM_NONE)
		*p = h->listeners.problem;
	if (p->id != PROBLEM_NONE)
		return;
	if (h->admin.problem.id != PROBLEM_NONE)
		*p = h->admin.problem;
	else if (llabs(skew_ms) > HOSTED_SKEW_MS)
		problem_set(p, PROBLEM_HOSTED_CLOCK, "this node's clock is %lld s %s the owner's",
			    (llabs(skew_ms) + 500) / MSEC_PER_SEC,
			    skew_ms > 0 ? "ahead of" : "behind");
	else if (h->child.is_root)
		problem_set(p, PROBLEM_HOSTED_UNCONFINED,
			    "%s runs as root, because it cannot be started as another user",
			    h->child.program);
}

/* ---- the report ---- */

static void describe_owner(struct host *h, struct hosted_report *r)
{
	const struct cairn_log_status *log = cairn_log_status(h->log);
	const struct relay *relay = &h->relay;

	r->owner_node = (uint32_t)h->config->node_id;
	r->standbys = peers_standbys(h);
	r->is_listening = h->listeners.is_complete;
	r->lag_ms = 0;
	r->connections = relay->count;
	r->connections_max = relay->count_max;
	r->log_bytes = log->committed - min_u64(log->trimmed, log->committed);
	r->log_entries = log->entries;
	r->snapshot_bytes = log->snapshot_bytes;
	r->snapshot_time_s = h->snapshot.time_s;
	r->accepted = relay->accepted;
	r->rejected = relay->rejected;
	r->commands = relay->dialogs.commands;
	r->bytes_in = relay->bytes_in;
	r->bytes_out = relay->bytes_out;
	r->refused_writes = relay->dialogs.refused_writes;
	r->appended_bytes = h->primary.appended_bytes;
	r->repairs = h->primary.compare.repairs;
	r->evicted_keys = h->admin.info.evicted_keys;
	r->snapshots = h->snapshot.count;
	r->throttled_ms = h->snapshot.throttled_ns / NSEC_PER_MSEC;
}

void status_publish(struct host *h)
{
	const struct hosted_owner *owner = peers_owner(h);
	const struct admin_info *info = &h->admin.info;
	const struct tls *tls = &h->listeners.tls;
	struct problem problem = { .id = PROBLEM_NONE };
	struct hosted_report r = {
		.role = host_role(h),
		.owner_node = owner ? owner->node : HOSTED_NO_NODE,
		.standbys = owner ? owner->standbys : 0,
		.cut_off = host_is_cut_off(h),
		.server_pid = h->child.pid,
		.epoch = h->log ? cairn_log_status(h->log)->term : 0,
		.skew_ms = peers_skew_ms(h),
		.lag_ms = h->standby.caught_up_ns
				  ? (h->now_ns - h->standby.caught_up_ns) / NSEC_PER_MSEC
				  : 0,
		.busy_ms = admin_busy_ns(h) / NSEC_PER_MSEC,
		.certificate_expires_s = tls->context ? (uint64_t)max_i64(tls->valid.until, 1) : 0,
		.certificate_fingerprint = tls->fingerprint,
		.memory_bytes = info->memory_bytes,
		.memory_bytes_max = h->definition.memory_bytes,
		.resident_bytes = info->resident_bytes,
		.keys = info->keys,
		.blocked_connections = info->blocked,
	};

	memcpy(r.server, info->server, sizeof(r.server));
	if (h->primary.is_attached)
		describe_owner(h, &r);
	seqlock_write(&h->status.region->seq, h->status.region->word, &r, sizeof(r));
	if (r.role != h->status.role)
		log_event(LOG_LEVEL_INFO, "role", "database=%s role=%s server=\"%s\"", h->name,
			  hosted_role_name(r.role), r.server);
	h->status.role = r.role;
	find_problem(h, &problem);
	status_report(h, &problem);
}
