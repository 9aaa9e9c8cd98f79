/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairnctl lock and elect campaign. If renewals stop, these events follow the last successful one:
 *
 *   90% of the TTL, minus --grace   the command gets SIGTERM
 *   90%                             libcairn reports the loss, and the command gets SIGKILL
 *   95%                             the kernel kills the keeper, and the relay kills the command
 *   100%                            another client can acquire the lock
 *
 * With a command, this code runs in the keeper (lock_relay.h).
 */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/lease/kv_lease.h"
#include "mgmt/kv/lease/lock_job.h"
#include "mgmt/os/clock.h"
#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define RECHECK_NS	     (10 * NSEC_PER_MSEC)
#define STOPPED_RECHECK_MS   100u
#define LINGER_NOTE_NS	     (5 * NSEC_PER_SEC)
#define WATCHDOG_SHARE	     20u /* of the TTL */
#define EXIT_CANNOT_EXECUTE  126 /* as in the shell */
#define EXIT_NO_SUCH_COMMAND 127
#define EXIT_SIGNAL	     128

struct holder {
	const struct ctl_call *call;
	struct cairn_bytes name, value;
	uint8_t name_copy[CAIRN_LOCK_NAME_BYTES_MAX]; /* lock_job_start overwrites the arguments */
	uint64_t ttl_ns, grace_ns, wait_ns, min_hold_ns;
	bool leave_running;
	struct kv_target target;
	struct cairn_lock *lock;
	struct lock_relay relay; /* only with a command */
	int signals;		 /* a signalfd */
	int fatal_signal;	 /* ends cairnctl after the release, unless it is 0 */
	bool is_interrupted;	 /* a signal has asked cairnctl to end */
	uint64_t until_ns;	 /* the job must have ended by then */
};

static const int endings[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT };

int kv_lock_name(const char *text, struct cairn_bytes *ret_name)
{
	int rc = kv_key(text, ret_name);

	if (rc || (ret_name->bytes != 0 && ret_name->bytes <= CAIRN_LOCK_NAME_BYTES_MAX))
		return rc;
	return output_fail(CTL_EXIT_USAGE, ERROR_TOO_LARGE, "use another name",
			   "the name has %zu bytes; expected 1 to %u", ret_name->bytes,
			   CAIRN_LOCK_NAME_BYTES_MAX);
}

static int fail(const struct holder *h, int code, struct kv_reason r)
{
	return output_fail(code, r.id, r.cure, "%s '%s': %s", h->call->command->path,
			   kv_text_show(h->name), r.text);
}

static int fail_system(const struct holder *h, int error)
{
	return fail(h, CTL_EXIT_FAILED,
		    (struct kv_reason) { ERROR_OUT_OF_MEMORY, strerror(error), NULL });
}

static int fail_lost(const struct holder *h)
{
	return fail(h, CTL_EXIT_UNKNOWN,
		    (struct kv_reason) {
			    ERROR_LOCK_LOST,
			    h->call->program
				    ? "the lease was revoked or could not be renewed in time, so "
				      "the command was stopped"
				    : "the lease was revoked or could not be renewed in time",
			    "check cairnctl health; a longer --ttl tolerates longer outages" });
}

/* ---- signals --------------------------------------------------------------------------------- */

/* A signal that the caller ignores stays ignored. */
static bool is_ignored(int number)
{
	struct sigaction action;

	return sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

static bool is_ending(int number)
{
	for (size_t i = 0; i < ARRAY_LEN(endings); i++)
		if (number == endings[i])
			return !is_ignored(number);
	return number == SIGKILL;
}

static bool is_stopping(int number)
{
	return number == SIGTSTP || number == SIGTTIN || number == SIGTTOU;
}

/* Takes a signal's default action while there is no command. Returns whether that ends cairnctl. */
static bool act_on(struct holder *h, int number)
{
	if (number == 0 || number == SIGCONT || number == SIGWINCH || number == SIGURG ||
	    is_ignored(number))
		return false;
	if (is_stopping(number))
		lock_relay_stop(&h->relay, number);
	else
		h->fatal_signal = number;
	return h->fatal_signal != 0;
}

static int start_relay(struct holder *h)
{
	int rc;

	if (!process_tree_is_visible())
		return output_fail(EXIT_CANNOT_EXECUTE, ERROR_JOB_NOT_STARTED,
				   "mount /proc for this PID namespace",
				   "cannot run '%s': its processes would not be visible in /proc",
				   h->call->program[0]);
	rc = lock_relay_start(&h->relay, h->call->program);
	return rc ? fail_system(h, -rc) : CTL_EXIT_OK;
}

static int catch_signals(struct holder *h)
{
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_LEN(endings); i++)
		if (is_ending(endings[i]))
			sigaddset(&set, endings[i]);
	sigprocmask(SIG_BLOCK, &set, NULL);
	if (h->call->program)
		sigfillset(&set);
	h->signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	return h->signals < 0 ? fail_system(h, errno) : CTL_EXIT_OK;
}

static struct lock_relay_signal next_signal(struct holder *h)
{
	struct signalfd_siginfo info;
	int number = read(h->signals, &info, sizeof(info)) > 0 ? (int)info.ssi_signo : 0;

	if (!h->call->program)
		return (struct lock_relay_signal) { .number = number };
	/* A command that signals its parent means cairnctl. */
	if (number != 0 && number != SIGCHLD && number != SIGPIPE && number != SIGCONT &&
	    !is_stopping(number) && getppid() == h->relay.pid)
		kill(h->relay.pid, number);
	return lock_relay_receive(&h->relay);
}

/* Waits for a change of the lock or the job, a signal for cairnctl, `fd` or the deadline. */
static struct lock_relay_signal await_fd(struct holder *h, int fd, uint64_t deadline_ns)
{
	struct pollfd fds[] = { { h->signals, POLLIN, 0 },
				{ h->relay.fd, POLLIN, 0 },
				{ fd, POLLIN, 0 },
				{ cairn_lock_fd(h->lock), POLLIN, 0 } };
	uint64_t now_ns = lock_job_now_ns(), left_ns = max_u64(deadline_ns, now_ns) - now_ns;
	struct lock_relay_signal signal;

	poll(fds, ARRAY_LEN(fds), (int)min_u64(left_ns / NSEC_PER_MSEC + 1, INT_MAX));
	(void)cairn_lock_poll(h->lock);
	signal = next_signal(h);
	h->is_interrupted |= is_ending(signal.number);
	return signal;
}

static struct lock_relay_signal await(struct holder *h, uint64_t deadline_ns)
{
	return await_fd(h, -1, deadline_ns);
}

static void die_by(const struct holder *h, int number)
{
	sigset_t set;

	if (h->call->program) {
		lock_relay_die_by(&h->relay, number);
		return;
	}
	sigemptyset(&set);
	sigaddset(&set, number);
	sigprocmask(SIG_UNBLOCK, &set, NULL);
	(void)raise(number);
}

/* ---- acquiring ------------------------------------------------------------------------------- */

static int enqueue(struct holder *h)
{
	int rc = kv_open_session(h->call, h->ttl_ns, &h->target);

	if (rc)
		return rc;
	if (cairn_lock_start(h->target.session, h->name, h->value,
			     h->wait_ns == 0 ? CAIRN_LOCK_TRY : 0, &h->lock) != CAIRN_OK)
		return fail_system(h, ENOMEM);
	rc = cairn_lock_fd(h->lock);
	return rc < 0 ? fail_system(h, -rc) : CTL_EXIT_OK;
}

static void release(struct holder *h)
{
	/* Closing the session waits for the release. */
	cairn_lock_release(h->lock, 0);
	cairn_session_close(h->target.session);
	h->lock = NULL;
	h->target.session = NULL;
}

static int fail_acquire(const struct holder *h, enum cairn_status status)
{
	if (status == CAIRN_BUSY || status == CAIRN_CONFLICT)
		return fail(h, CTL_EXIT_CONFLICT,
			    (struct kv_reason) { ERROR_LOCK_HELD, "another client holds the lock",
						 "cairnctl elect show NAME prints the holder" });
	return fail(h, kv_exit(status), kv_lease_reason(status));
}

/* While cairnctl is stopped, it neither starts a command nor blocks the other waiters. */
static int enqueue_again(struct holder *h)
{
	release(h);
	while (lock_relay_is_stopped(&h->relay))
		clock_sleep_ms(STOPPED_RECHECK_MS);
	output_note("the lease has ended; joining the queue again");
	return enqueue(h);
}

/* Without --wait, only a cluster that has never granted the lease is a reason to give up. */
static int acquire(struct holder *h)
{
	bool patient = h->wait_ns == CAIRN_NEVER;
	int rc = enqueue(h);
	uint64_t deadline_ns = lock_job_now_ns() +
			       (patient || h->wait_ns == 0 ? h->target.timeout_ns : h->wait_ns);

	while (!rc) {
		enum cairn_status status = cairn_lock_wait(h->lock, 0);
		bool waiting = status == CAIRN_BUSY || status == CAIRN_NOT_SERVING;
		uint64_t lease;

		if (status == CAIRN_OK && lock_relay_is_stopped(&h->relay))
			status = CAIRN_NOT_FOUND;
		if (status == CAIRN_OK && cairn_lock_remaining_ns(h->lock) > h->grace_ns)
			return CTL_EXIT_OK;
		if (patient && (status == CAIRN_NOT_FOUND ||
				cairn_session_lease(h->target.session, 0, &lease) == CAIRN_OK))
			deadline_ns = CAIRN_NEVER;
		if (status == CAIRN_NOT_FOUND) {
			rc = enqueue_again(h);
		} else if (status != CAIRN_OK && (!waiting || lock_job_now_ns() >= deadline_ns)) {
			rc = fail_acquire(h, status);
		} else {
			/* If the lock is held, a command would be stopped unless a renewal
			 * succeeds. */
			uint64_t wake_ns = waiting ? deadline_ns : lock_job_now_ns() + RECHECK_NS;

			rc = act_on(h, await(h, wake_ns).number) ? CTL_EXIT_FAILED : CTL_EXIT_OK;
		}
	}
	return rc;
}

/* ---- holding --------------------------------------------------------------------------------- */

static int hold(struct holder *h, const struct cairn_leader *self)
{
	int rc;

	if (h->call->format == CTL_JSON) {
		rc = output_json("cairn.lock/1", kv_elect_json(h->name, self));
	} else {
		printf("%" PRIu64 "\n", self->token);
		rc = output_flush();
	}
	while (!rc && cairn_lock_held(h->lock))
		if (await(h, CAIRN_NEVER).number != 0)
			return CTL_EXIT_OK;
	return rc ? rc : fail_lost(h);
}

/* The clock is read first, so that a delay in between can only make the result earlier. */
static uint64_t held_until(const struct holder *h)
{
	uint64_t now_ns = lock_job_now_ns();

	return now_ns + cairn_lock_remaining_ns(h->lock);
}

/* Moves the job's deadline, and the watchdog's, as far as the lock permits. */
static void extend(struct holder *h, struct lock_job *job)
{
	h->until_ns = max_u64(h->until_ns, held_until(h));
	lock_job_extend(job, h->until_ns + h->ttl_ns / WATCHDOG_SHARE);
}

static void note_lingering(const struct holder *h)
{
	struct process_tree tree = process_tree_find(0);
	char text[PROCESS_TREE_TEXT_BYTES];

	if (process_tree_describe(&tree, text) != 0)
		output_note(
			"the command has exited; holding the lock '%s' until these processes "
			"end (see --leave-running): %s",
			kv_text_show(h->name), text);
	process_tree_free(&tree);
}

enum outcome { JOB_ENDED, LOCK_LOST, RELAY_KILLED };

static enum outcome supervise(struct holder *h, struct lock_job *job)
{
	uint64_t note_ns = 0;

	while (!lock_job_reap(job) && !lock_job_is_over(job) &&
	       !(job->exited && h->leave_running)) {
		if (!lock_job_is_unattended(job))
			extend(h, job);
		uint64_t now_ns = lock_job_now_ns();

		if (!cairn_lock_held(h->lock) || now_ns + h->grace_ns >= h->until_ns)
			return LOCK_LOST;
		if (job->exited && note_ns == 0)
			note_ns = now_ns + LINGER_NOTE_NS;
		if (job->exited && now_ns >= note_ns) {
			note_lingering(h);
			note_ns = CAIRN_NEVER;
		}
		uint64_t wake_ns = now_ns + min_u64(h->ttl_ns / WATCHDOG_SHARE, LINGER_NOTE_NS);
		struct lock_relay_signal signal =
			await_fd(h, job->pipe, min_u64(h->until_ns - h->grace_ns, wake_ns));

		if (signal.number == SIGKILL)
			return RELAY_KILLED;
		if (signal.number != 0)
			lock_job_forward(job, signal);
	}
	return JOB_ENDED;
}

/* If a process cannot be killed, the lock is kept until the watchdog ends this process. */
static void stop(struct holder *h, struct lock_job *job, uint64_t grace_ns)
{
	uint64_t kill_ns = min_u64(h->until_ns, lock_job_now_ns() + grace_ns);
	uint64_t pause_ns = NSEC_PER_MSEC;

	if (grace_ns != 0)
		lock_job_terminate();
	while (!lock_job_reap(job)) {
		extend(h, job);
		if (lock_job_now_ns() >= kill_ns) {
			lock_job_kill(job);
			kill_ns = lock_job_now_ns() + pause_ns;
			pause_ns = min_u64(2 * pause_ns, h->ttl_ns / WATCHDOG_SHARE);
		}
		await(h, kill_ns);
	}
}

static int start(struct holder *h, const struct cairn_leader *self, struct lock_job *job)
{
	char token[48], lease[48], name[32 + CAIRN_LOCK_NAME_BYTES_MAX];
	const char *context = args_option(h->call, "context");
	/* Any cairnctl in the command must address the cluster that has the lock. */
	char *selection = context ? (char *)pool_text("CAIRN_CONTEXT=%s", context) : NULL;
	int rc;

	snprintf(token, sizeof(token), "CAIRN_LOCK_TOKEN=%" PRIu64, self->token);
	snprintf(lease, sizeof(lease), "CAIRN_LOCK_LEASE=" LEASE_ID_FORMAT, self->lease);
	snprintf(name, sizeof(name), "CAIRN_LOCK_NAME=%.*s", (int)h->name.bytes,
		 (const char *)h->name.data);
	h->until_ns = held_until(h);
	if (!cairn_lock_held(h->lock))
		return fail_lost(h);
	rc = lock_job_start(job, &h->relay, (char *const[]) { token, lease, name, selection, NULL },
			    h->until_ns + h->ttl_ns / WATCHDOG_SHARE);
	if (rc == 0)
		return CTL_EXIT_OK;
	return output_fail(rc == -ENOENT ? EXIT_NO_SUCH_COMMAND : EXIT_CANNOT_EXECUTE,
			   ERROR_JOB_NOT_STARTED,
			   "name a program and its arguments; for a shell command, use sh -c '...'",
			   "cannot run '%s': %s", h->call->program[0], strerror(-rc));
}

static void hold_until(struct holder *h, uint64_t end_ns)
{
	while (!h->is_interrupted && lock_job_now_ns() < end_ns) {
		if (!cairn_lock_held(h->lock)) {
			output_note(
				"warning: the lock '%s' was lost after the command had ended, "
				"but before the end of --min-hold",
				kv_text_show(h->name));
			return;
		}
		int number = await(h, end_ns).number;

		if (is_stopping(number))
			lock_relay_stop(&h->relay, number);
	}
}

static int run_command(struct holder *h, const struct cairn_leader *self)
{
	uint64_t start_ns = lock_job_now_ns();
	struct lock_job job = { 0 };
	int rc = start(h, self, &job);

	if (rc)
		return rc;
	enum outcome outcome = supervise(h, &job);

	/* A killed command may have been waiting for a step that closed its descriptors. */
	if (outcome != JOB_ENDED || (WIFSIGNALED(job.status) && !h->leave_running))
		stop(h, &job, outcome == RELAY_KILLED ? 0 : h->grace_ns);
	lock_job_close(&job);
	if (job.killed[0])
		output_note("%ssent SIGKILL to %s",
			    outcome == RELAY_KILLED ? "cairnctl was killed; " : "", job.killed);
	if (outcome != JOB_ENDED)
		return outcome == LOCK_LOST ? fail_lost(h) : CTL_EXIT_FAILED;
	hold_until(h, start_ns + h->min_hold_ns);
	if (WIFEXITED(job.status))
		return WEXITSTATUS(job.status);
	/* A shell leaves its loop after Ctrl-C only if its child has died from the signal. */
	if (WTERMSIG(job.status) == SIGINT)
		h->fatal_signal = SIGINT;
	return EXIT_SIGNAL + WTERMSIG(job.status);
}

static int use_lock(struct holder *h)
{
	struct cairn_leader self = { .token = cairn_lock_token(h->lock),
				     .value_bytes = (uint32_t)h->value.bytes };

	memcpy(self.value, h->value.data, h->value.bytes);
	if (cairn_session_lease(h->target.session, 0, &self.lease) != CAIRN_OK)
		return fail_lost(h);
	return h->call->program ? run_command(h, &self) : hold(h, &self);
}

static int read_options(struct holder *h)
{
	const struct ctl_range ttls = { CAIRN_LEASE_TTL_MIN_NS, CAIRN_LEASE_TTL_MAX_NS };
	int rc = kv_lock_name(h->call->argument[0], &h->name);

	if (!rc && h->value.bytes > CAIRN_LOCK_VALUE_BYTES_MAX)
		rc = output_fail(CTL_EXIT_USAGE, ERROR_TOO_LARGE, "make it shorter",
				 "the value has %zu bytes; expected 0 to %u", h->value.bytes,
				 CAIRN_LOCK_VALUE_BYTES_MAX);
	if (!rc)
		rc = args_duration(h->call, "ttl", ttls, &h->ttl_ns);
	if (!rc)
		rc = args_duration(h->call, "wait", (struct ctl_range) { 0, CAIRN_TIME_MAX },
				   &h->wait_ns);
	if (!rc)
		rc = args_duration(h->call, "min-hold", (struct ctl_range) { 0, CAIRN_TIME_MAX },
				   &h->min_hold_ns);
	h->leave_running = args_option(h->call, "leave-running") != NULL;
	if (!rc && !h->call->program && (h->min_hold_ns != 0 || h->leave_running))
		rc = output_fail(CTL_EXIT_USAGE, ERROR_ARGUMENT_COUNT,
				 "add a command, or remove the option", "--%s needs a command",
				 h->leave_running ? "leave-running" : "min-hold");
	h->grace_ns = h->ttl_ns / 10;
	return rc ? rc
		  : args_duration(h->call, "grace", (struct ctl_range) { 0, h->ttl_ns / 5 * 2 },
				  &h->grace_ns);
}

static int run(const struct ctl_call *call, const char *value)
{
	struct holder h = { .call = call,
			    .value = cairn_text(value),
			    .ttl_ns = CAIRN_SESSION_TTL_NS,
			    .wait_ns = CAIRN_NEVER,
			    .relay = { .fd = -1 } };
	int rc = read_options(&h);

	if (rc)
		return rc;
	h.name.data = memcpy(h.name_copy, h.name.data, h.name.bytes);
	if (call->program)
		rc = start_relay(&h);
	if (!rc)
		rc = catch_signals(&h);
	if (!rc)
		rc = acquire(&h);
	if (!rc)
		rc = use_lock(&h);
	release(&h);
	if (h.fatal_signal != 0)
		die_by(&h, h.fatal_signal);
	return rc;
}

int kv_lock(const struct ctl_call *call)
{
	char host[HOST_NAME_MAX + 1] = "", value[sizeof(host) + 16];

	gethostname(host, sizeof(host) - 1);
	snprintf(value, sizeof(value), "%s:%d", host, (int)getpid());
	if (!call->program && strcmp(call->argument[0], "list") == 0)
		output_note("acquiring the lock named 'list'; to list locks, run cairnctl locks");
	return run(call, value);
}

int kv_lock_campaign(const struct ctl_call *call)
{
	return run(call, call->argument[1]);
}
