/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/supervision/backups.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "dataplane/auth/secret_file.h"
#include "mgmt/common/backup_clock.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/log.h"
#include "mgmt/os/clock.h"
#include "mgmt/os/process.h"
#include "replication/core/time_units.h"

#define POLL_NS	    (NSEC_PER_SEC / 2)
#define CHECK_S	    600u /* between checks of the destination */
#define BUSY_S	    20u	 /* while another node takes the backup */
#define RETRY_S	    30u	 /* after the first failure; it doubles up to 32 minutes */
#define TIMEOUT_S   (20 * SEC_PER_HOUR)
#define GRACE_MIN_S 10u
#define BEHIND_S    15u /* in addition to two intervals of a continuous backup */
#define FUTURE_MS   5000u
#define RESTART_NS  (2 * NSEC_PER_SEC) /* after a recorder has failed */

static uint64_t number(const json_t *object, const char *name)
{
	return (uint64_t)max_i64(json_integer_value(json_object_get(object, name)), 0);
}

/* Converts a time of the backup clock, unless it is 0. */
static uint64_t local_s(uint64_t time_s)
{
	int64_t error_s = ((int64_t)clock_unix_ms() - (int64_t)backup_clock_ms()) / MSEC_PER_SEC;

	return time_s != 0 ? (uint64_t)max_i64((int64_t)time_s + error_s, 1) : 0;
}

uint64_t backups_newest_s(const struct backups *b)
{
	return local_s(number(b->report, "newest_s"));
}

/* A date from before the clocks were set back must not hide a loss. */
static uint64_t past_s(const json_t *report, const char *name)
{
	return number(report, name) <= backup_clock_ms() + FUTURE_MS
		       ? number(report, name) / MSEC_PER_SEC
		       : 0;
}

/* The recorders' cuts count only if a full backup at the destination leads to them. */
static uint64_t restorable_s(const struct backups *b)
{
	const json_t *recorder = b->recorder.report;
	bool counts = b->report && number(b->report, "history") == number(recorder, "history");

	return max_u64(past_s(b->report, "restorable_ms"), counts ? past_s(recorder, "cut_ms") : 0);
}

uint64_t backups_restorable_s(const struct backups *b)
{
	return local_s(restorable_s(b));
}

static void forget_results(struct backups *b)
{
	json_decref(b->report);
	b->report = NULL;
	b->recorder.history = 0;
	b->since_s = backup_clock_ms() / MSEC_PER_SEC;
}

static bool has_same(const json_t *a, const json_t *b, const char *name)
{
	return json_object_get(a, name) == json_object_get(b, name) ||
	       json_equal(json_object_get(a, name), json_object_get(b, name));
}

/* A request for a backup changes the file too, but must not hide that the backup is late. */
static void load(struct backups *b, const char *path, bool is_start)
{
	json_t *schedule = json_load_file(path, 0, NULL);

	if (!has_same(schedule, b->schedule, "destination") ||
	    !has_same(schedule, b->schedule, "continuous_s")) {
		forget_results(b);
		b->changed_s = is_start ? 0 : b->since_s;
	}
	if (b->is_running && (!has_same(schedule, b->schedule, "destination") ||
			      !has_same(schedule, b->schedule, "rate")))
		process_signal(&b->command, SIGKILL); /* it may be hung or far too slow */
	json_decref(b->schedule);
	b->schedule = schedule;
	json_object_del(b->schedule, "rclone");
	b->problem = (struct problem) { .id = PROBLEM_NONE };
	b->behind = b->problem;
	b->failures = b->waits = 0;
	b->due_ns = 0;
	b->is_cancelled = b->is_running;
	if (b->stamp == 0 || number(b->schedule, "every_s") != 0)
		return;
	json_decref(b->schedule);
	b->schedule = NULL;
	problem_set(&b->problem, PROBLEM_BACKUP_FAILED, "%.400s is unreadable or invalid", path);
	problem_cure(&b->problem, "run cairnctl backups schedule again");
}

/* The backup must yield the CPU and memory to the node, but a continuous one must keep up. */
static int lower_priority(const void *schedule)
{
	int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);

	if (fd >= 0)
		(void)!write(fd, "0", 1);
	if (number(schedule, "continuous_s") == 0)
		(void)setpriority(PRIO_PROCESS, 0, 19);
	else /* keeps its share of the CPU, but does not preempt a worker whenever it wakes up */
		(void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param) { 0 });
	return 0;
}

static void launch(const struct backups *b, const struct config *c, const char *option,
		   struct process *p)
{
	char directory[PATH_MAX] = "/", program[PATH_MAX + 16];

	(void)!readlink("/proc/self/exe", directory, sizeof(directory) - 1);
	*strrchr(directory, '/') = '\0';
	snprintf(program, sizeof(program), "%s/cairnctl", directory);
	p->options = (struct process_options) { .detached = true,
						.prepare = lower_priority,
						.context = b->schedule };
	process_launch(p, (const char *[]) { program, "backups", "run", "--config", c->file, option,
					     NULL });
}

/* Returns the caller's reference to why a finished command has failed, or NULL. */
static json_t *find_failure(const struct process *p, int code, const json_t *end)
{
	if (code == 0)
		return NULL;
	if (p->error)
		return p->error == ETIMEDOUT
			       ? json_sprintf("it did not end within %u hours",
					      (unsigned)(TIMEOUT_S / SEC_PER_HOUR))
			       : json_sprintf("cannot run cairnctl: %s", strerror(p->error));
	return json_is_string(json_object_get(end, "error"))
		       ? json_incref(json_object_get(end, "error"))
		       : json_sprintf("cairnctl exited with %d", code);
}

/* `failure` is NULL after a success. */
static void finish(struct backups *b, const char *failure, uint64_t now_ns)
{
	b->waits = json_is_true(json_object_get(b->report, "busy")) ? b->waits + 1 : 0;
	uint64_t pause_s = b->waits != 0 ? min_u64(2ull * b->waits, BUSY_S) : CHECK_S;

	b->failures = failure ? b->failures + 1 : 0;
	b->problem = (struct problem) { .id = PROBLEM_NONE };
	if (failure) {
		problem_set(&b->problem, PROBLEM_BACKUP_FAILED,
			    "the scheduled backup failed: %.450s", failure);
		log_problem(LOG_LEVEL_WARNING, "backup_failed", &b->problem);
		pause_s = (uint64_t)RETRY_S
			  << min_u32(b->failures - 1, b->recorder.is_running ? 3 : 6);
	}
	b->due_ns =
		now_ns + min_u64(pause_s, number(b->schedule, "every_s") / 4 + 1) * NSEC_PER_SEC;
}

/* A check that has found a gap must be followed by one that cannot miss it. */
static void start(struct backups *b, const struct config *c)
{
	b->recorder.history = number(b->recorder.report, "history");
	b->is_cancelled = false;
	b->is_running = true;
	b->command = (struct process) { .timeout_ms = TIMEOUT_S * MSEC_PER_SEC };
	launch(b, c, json_is_true(json_object_get(b->report, "broken")) ? "--thorough" : NULL,
	       &b->command);
}

/* Keeps the last state that the command has printed. Returns its line with an error or warning. */
static json_t *read_report(struct backups *b)
{
	char text[8192], *rest = NULL;
	json_t *end = NULL;

	process_peek(&b->command, text, sizeof(text));
	for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
		json_t *report = json_loads(line, 0, NULL);
		json_t **kept = json_object_get(report, "newest_s") ? &b->report : &end;

		json_decref(*kept);
		*kept = report;
	}
	return end;
}

static void watch_command(struct backups *b, uint64_t now_ns)
{
	bool has_ended = !process_is_running(&b->command);
	json_t *end = b->is_cancelled ? NULL : read_report(b);

	if (has_ended) {
		json_t *failure = find_failure(&b->command, process_finish(&b->command), end);

		if (json_is_string(json_object_get(end, "warning")))
			log_event(LOG_LEVEL_WARNING, "backup_warning", "reason=\"%s\"",
				  json_string_value(json_object_get(end, "warning")));
		if (!b->is_cancelled)
			finish(b, json_string_value(failure), now_ns);
		json_decref(failure);
		process_release(&b->command);
		b->is_running = false;
	}
	json_decref(end);
}

/* This also covers a backup that hangs, here or on the node that holds the lock. */
static void check_age(struct backups *b)
{
	uint64_t every_s = number(b->schedule, "every_s"), now_s = backup_clock_ms() / MSEC_PER_SEC;
	uint64_t last_s = b->report ? number(b->report, "newest_s") : b->since_s;

	if (b->problem.id == PROBLEM_BACKUP_FAILED)
		return;
	if (last_s == 0)
		last_s = number(b->schedule, "requested_s");
	b->problem = (struct problem) { .id = PROBLEM_NONE };
	if (now_s > last_s + every_s + max_u64(every_s / 2, GRACE_MIN_S))
		problem_set(&b->problem, PROBLEM_BACKUP_MISSING,
			    "no backup has reached the destination for %" PRIu64
			    " minutes, although one is due every %" PRIu64,
			    (now_s - last_s + 59) / 60, (every_s + 59) / 60);
	else if (json_is_false(json_object_get(b->report, "snapshot"))) {
		problem_set(&b->problem, PROBLEM_BACKUP_MISSING,
			    "the newest backup is not a snapshot");
		problem_cure(&b->problem, "run cairnctl backups take under a lighter write load");
	}
}

/* ---- the recorder ---------------------------------------------------------------------------- */

/* It outlasts a short loss of service, after which it may still be able to continue the chain. */
static void watch_recorder(struct backups_recorder *r, pid_t dataplane, uint64_t now_ns)
{
	bool has_ended = !process_is_running(&r->process);
	char text[BACKUP_REPORT_BYTES + 1];

	process_peek(&r->process, text, sizeof(text));
	json_t *line = json_loads(text, 0, NULL);

	r->report = r->report ? r->report : json_object();
	if (json_object_get(line, "role"))
		json_object_update(r->report, line);
	if (has_ended || dataplane != r->dataplane)
		json_object_set_new(r->report, "role", json_string("joining"));
	if (has_ended) {
		json_t *failure = find_failure(&r->process, process_finish(&r->process), line);

		json_object_set_new(r->report, "trouble", failure ? failure : json_string(""));
		r->due_ns = now_ns + (dataplane == r->dataplane ? RESTART_NS : 0);
		r->is_running = false;
		process_release(&r->process);
	} else if (dataplane != r->dataplane) {
		process_signal(&r->process, SIGKILL);
	}
	json_decref(line);
}

static void start_recorder(struct backups *b, const struct config *c, pid_t dataplane)
{
	struct backups_recorder *r = &b->recorder;

	r->dataplane = dataplane;
	r->is_running = true;
	r->process = (struct process) { 0 };
	launch(b, c, "--record", &r->process);
}

/* Until the node knows what is restorable, it counts from when it started to serve. */
static void check_loss(struct backups *b)
{
	uint64_t interval_s = number(b->schedule, "continuous_s"),
		 now_s = backup_clock_ms() / MSEC_PER_SEC;
	uint64_t last_s = restorable_s(b), limit_s = 2 * interval_s + BEHIND_S;
	const char *trouble = json_string_value(json_object_get(b->recorder.report, "trouble"));

	b->behind = (struct problem) { .id = PROBLEM_NONE };
	bool is_known = b->report && number(b->recorder.report, "cut_ms") != 0;

	if (interval_s == 0 ||
	    now_s <= max_u64(last_s, is_known ? b->changed_s : b->since_s) + limit_s)
		return;
	bool needs_base = (!trouble || !trouble[0]) &&
			  now_s <= past_s(b->recorder.report, "cut_ms") + limit_s;

	if (!trouble || !trouble[0])
		trouble = needs_base ? "it is waiting for a full backup"
				     : "no recorder has completed an upload";
	problem_set(&b->behind, PROBLEM_BACKUP_BEHIND,
		    "the continuous backup lacks %s %" PRIu64 " s of writes: %.400s",
		    last_s ? "the last" : "at least", now_s - (last_s ? last_s : b->since_s),
		    trouble);
	if (needs_base && !b->is_running)
		problem_cure(&b->behind, "run: cairnctl backups take");
}

/* A new history needs a full backup. */
static bool is_due(const struct backups *b, uint64_t now_ns)
{
	uint64_t history = number(b->recorder.report, "history");

	return now_ns >= b->due_ns ||
	       (history != b->recorder.history && history != number(b->report, "history"));
}

void backups_poll(struct backups *b, const struct config *c, bool serves, pid_t dataplane,
		  int64_t correction_ms, uint64_t now_ns)
{
	char path[PATH_MAX];

	if (c->node_witness || now_ns < b->polled_ns + POLL_NS)
		return;
	bool is_start = b->polled_ns == 0;

	b->polled_ns = now_ns;
	b->is_paused = !serves;
	backup_clock_publish(c->control_socket, serves && correction_ms != 0
							? clock_unix_ms() + (uint64_t)correction_ms
							: 0);
	b->since_s = min_u64(b->since_s, backup_clock_ms() / MSEC_PER_SEC);
	b->changed_s = min_u64(b->changed_s, b->since_s);
	uint64_t stamp = secret_file_stamp(backup_schedule_path(c->file, path));

	if (stamp != b->stamp) {
		b->stamp = stamp;
		load(b, path, is_start);
	}
	if (b->is_running)
		watch_command(b, now_ns);
	if (b->recorder.is_running)
		watch_recorder(&b->recorder, dataplane, now_ns);
	else if (serves && number(b->schedule, "continuous_s") != 0 && now_ns >= b->recorder.due_ns)
		start_recorder(b, c, dataplane);
	if (!b->schedule)
		return;
	if (!serves)
		forget_results(b);
	else if (!b->is_running && is_due(b, now_ns))
		start(b, c);
	check_age(b);
	check_loss(b);
}

json_t *backups_status(const struct backups *b)
{
	json_t *status = b->stamp != 0 ? json_object() : NULL;

	if (!status)
		return NULL;
	json_object_update(status, b->schedule);
	json_object_update(status, b->report);
	json_object_set_new(status, "running", json_boolean(b->is_running));
	json_object_set_new(status, "paused", json_boolean(b->is_paused));
	json_object_set_new(status, "now_ms", json_integer((json_int_t)backup_clock_ms()));
	if (number(b->schedule, "continuous_s") != 0)
		json_object_set(status, "recorder", b->recorder.report);
	if (b->behind.id != PROBLEM_NONE)
		json_object_set_new(status, "late", json_string(b->behind.text));
	if (b->problem.id != PROBLEM_NONE)
		json_object_set_new(status,
				    b->problem.id == PROBLEM_BACKUP_FAILED ? "error" : "late",
				    json_string(b->problem.text));
	return status;
}
