/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/supervision/backups.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "dataplane/auth/secret_file.h"
#include "mgmt/common/backup_clock.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/log.h"
#include "mgmt/os/clock.h"
#include "mgmt/os/process.h"

#define SECOND_NS   1000000000ull
#define POLL_NS	    (SECOND_NS / 2)
#define CHECK_S	    600u /* between checks of the destination */
#define BUSY_S	    20u	 /* while another node takes the backup */
#define RETRY_S	    30u	 /* after the first failure; it doubles up to 32 minutes */
#define TIMEOUT_S   (20 * 3600u)
#define GRACE_MIN_S 10u
#define BEHIND_S    15u /* in addition to two intervals of a continuous backup */
#define FUTURE_MS   5000u
#define ERROR_MARK  "error CAIRN-"

static uint64_t number(const json_t *object, const char *name)
{
	return (uint64_t)max_i64(json_integer_value(json_object_get(object, name)), 0);
}

/* Converts a time of the backup clock, unless it is 0. */
static uint64_t local_s(uint64_t time_s)
{
	int64_t error_s = ((int64_t)clock_unix_ms() - (int64_t)backup_clock_ms()) / 1000;

	return time_s != 0 ? (uint64_t)max_i64((int64_t)time_s + error_s, 1) : 0;
}

uint64_t backups_newest_s(const struct backups *b)
{
	return local_s(number(b->report, "newest_s"));
}

/* A date from before the clocks were set back must not hide a loss. */
static uint64_t past_s(const json_t *report, const char *name)
{
	return number(report, name) <= backup_clock_ms() + FUTURE_MS ? number(report, name) / 1000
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
	b->since_s = backup_clock_ms() / 1000;
}

static void load(struct backups *b, const char *path)
{
	forget_results(b);
	json_decref(b->schedule);
	b->schedule = json_load_file(path, 0, NULL);
	json_object_del(b->schedule, "rclone");
	b->problem = (struct problem) { .id = PROBLEM_NONE };
	b->behind = b->problem;
	b->failures = b->waits = 0;
	b->due_ns = 0;
	b->is_cancelled = b->pid != 0;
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

static pid_t start_command(const struct backups *b, const struct config *c, const char *option,
			   int *ret_output, int *ret_errors)
{
	char directory[PATH_MAX] = "", program[PATH_MAX + 16];
	const char *argv[] = { program, "backups", "run", "--config", c->file, option, NULL };

	*ret_output = memfd_create("report", MFD_CLOEXEC);
	*ret_errors = memfd_create("errors", MFD_CLOEXEC);
	if (*ret_output < 0 || *ret_errors < 0 ||
	    readlink("/proc/self/exe", directory, sizeof(directory) - 1) < 0)
		return -errno;
	*strrchr(directory, '/') = '\0';
	snprintf(program, sizeof(program), "%s/cairnctl", directory);
	return process_start(argv, (const int[]) { PROCESS_NULL, *ret_output, *ret_errors },
			     (struct process_options) { .death_signal = SIGTERM,
							.detached = true,
							.prepare = lower_priority,
							.context = b->schedule });
}

/* `failure` is NULL after a success. */
static void finish(struct backups *b, const char *failure, uint64_t now_ns)
{
	b->waits = json_is_true(json_object_get(b->report, "busy")) ? b->waits + 1 : 0;
	uint64_t pause_s = b->waits != 0 ? min_u64(2ull * b->waits, BUSY_S) : CHECK_S;

	close(b->output_fd);
	close(b->errors_fd);
	b->pid = 0;
	b->due_ns = 0;
	if (b->is_cancelled)
		return;
	b->failures = failure ? b->failures + 1 : 0;
	b->problem = (struct problem) { .id = PROBLEM_NONE };
	if (failure) {
		problem_set(&b->problem, PROBLEM_BACKUP_FAILED,
			    "the scheduled backup failed: %.450s", failure);
		log_problem(LOG_LEVEL_WARNING, "backup_failed", &b->problem);
		pause_s = (uint64_t)RETRY_S
			  << min_u32(b->failures - 1, b->recorder.pid != 0 ? 3 : 6);
	}
	b->due_ns = now_ns + min_u64(pause_s, number(b->schedule, "every_s") / 4 + 1) * SECOND_NS;
}

static void start(struct backups *b, const struct config *c, uint64_t now_ns)
{
	char text[128];

	b->recorder.history = number(b->recorder.report, "history");
	b->is_cancelled = false;
	b->due_ns = now_ns + TIMEOUT_S * SECOND_NS;
	b->pid = start_command(b, c, NULL, &b->output_fd, &b->errors_fd);
	if (b->pid > 0)
		return;
	snprintf(text, sizeof(text), "cannot run cairnctl: %s", strerror(-b->pid));
	finish(b, text, now_ns);
}

static void read_text(int fd, char *text, size_t bytes)
{
	ssize_t got = pread(fd, text, bytes - 1, 0);

	text[got < 0 ? 0 : got] = '\0';
}

/* The command prints a line after its first listing, and another when it ends. */
static void read_report(struct backups *b)
{
	char text[2048], *rest = NULL;

	read_text(b->output_fd, text, sizeof(text));
	for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
		json_t *report = json_loads(line, 0, NULL);

		if (!report)
			continue;
		json_decref(b->report);
		b->report = report;
	}
}

static void watch_command(struct backups *b, uint64_t now_ns)
{
	char text[8192], *error;
	int status = 0;
	bool ended = waitpid(b->pid, &status, WNOHANG) != 0;

	if (!b->is_cancelled)
		read_report(b);
	if (!ended) {
		if (now_ns >= b->due_ns)
			kill(b->pid, SIGKILL);
		return;
	}
	read_text(b->errors_fd, text, sizeof(text));
	error = strstr(text, ERROR_MARK);
	if (error)
		error[strcspn(error, "\n")] = '\0';
	else if (now_ns >= b->due_ns)
		snprintf(text, sizeof(text), "it did not end within %u hours", TIMEOUT_S / 3600);
	else
		snprintf(text, sizeof(text), "cairnctl exited with %d", process_exit_code(status));
	finish(b, status == 0 ? NULL : error ? error + strlen("error ") : text, now_ns);
}

/* This also covers a backup that hangs, here or on the node that holds the lock. */
static void check_age(struct backups *b)
{
	uint64_t every_s = number(b->schedule, "every_s"), now_s = backup_clock_ms() / 1000;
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
}

/* ---- the recorder ---------------------------------------------------------------------------- */

static void end_recorder(struct backups_recorder *r, uint64_t now_ns)
{
	char text[BACKUP_REPORT_BYTES];

	read_text(r->errors_fd, text, sizeof(text));
	text[strcspn(text, "\n")] = '\0';
	r->report = r->report ? r->report : json_object();
	json_object_set_new(r->report, "role", json_string("joining"));
	json_object_set_new(r->report, "trouble",
			    json_string(text[0] ? text : "the recorder has stopped"));
	close(r->output_fd);
	close(r->errors_fd);
	r->pid = 0;
	r->due_ns = now_ns + (text[0] ? 5 * SECOND_NS : 0);
}

/* It outlasts a short loss of service, after which it may still be able to continue the chain. */
static void watch_recorder(struct backups_recorder *r, pid_t dataplane, uint64_t now_ns)
{
	char text[BACKUP_REPORT_BYTES + 1];

	read_text(r->output_fd, text, sizeof(text));
	json_t *report = json_loads(text, 0, NULL);

	if (report) {
		json_decref(r->report);
		r->report = report;
	}
	if (waitpid(r->pid, NULL, WNOHANG) != 0) {
		end_recorder(r, now_ns);
	} else if (dataplane != r->dataplane) {
		kill(r->pid, SIGKILL);
		json_object_set_new(r->report, "role", json_string("joining"));
	}
}

static void start_recorder(struct backups *b, const struct config *c, pid_t dataplane,
			   uint64_t now_ns)
{
	struct backups_recorder *r = &b->recorder;

	r->dataplane = dataplane;
	r->pid = start_command(b, c, "--record", &r->output_fd, &r->errors_fd);
	if (r->pid < 0)
		end_recorder(r, now_ns);
}

static void check_loss(struct backups *b)
{
	uint64_t interval_s = number(b->schedule, "continuous_s"), now_s = backup_clock_ms() / 1000;
	uint64_t last_s = restorable_s(b), limit_s = 2 * interval_s + BEHIND_S;
	const char *trouble = json_string_value(json_object_get(b->recorder.report, "trouble"));

	b->behind = (struct problem) { .id = PROBLEM_NONE };
	if (interval_s == 0 || now_s <= max_u64(last_s, b->since_s) + limit_s)
		return;
	if (!trouble || !trouble[0])
		trouble = now_s <= past_s(b->recorder.report, "cut_ms") + limit_s
				  ? "it is waiting for a full backup"
				  : "no recorder has completed an upload";
	problem_set(&b->behind, PROBLEM_BACKUP_BEHIND,
		    "the continuous backup lacks %s %" PRIu64 " s of writes: %.400s",
		    last_s ? "the last" : "at least", now_s - (last_s ? last_s : b->since_s),
		    trouble);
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
	b->polled_ns = now_ns;
	backup_clock_publish(c->control_socket, serves && correction_ms != 0
							? clock_unix_ms() + (uint64_t)correction_ms
							: 0);
	b->since_s = min_u64(b->since_s, backup_clock_ms() / 1000);
	uint64_t stamp = secret_file_stamp(backup_schedule_path(c->file, path));

	if (stamp != b->stamp) {
		b->stamp = stamp;
		load(b, path);
	}
	if (b->pid != 0)
		watch_command(b, now_ns);
	if (b->recorder.pid != 0)
		watch_recorder(&b->recorder, dataplane, now_ns);
	else if (serves && number(b->schedule, "continuous_s") != 0 && now_ns >= b->recorder.due_ns)
		start_recorder(b, c, dataplane, now_ns);
	if (!b->schedule)
		return;
	if (!serves)
		forget_results(b);
	else if (b->pid == 0 && is_due(b, now_ns))
		start(b, c, now_ns);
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
	json_object_set_new(status, "running", json_boolean(b->pid != 0));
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
