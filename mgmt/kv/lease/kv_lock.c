/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairnctl lock and elect campaign. If renewals stop, these events follow the last successful one:
 *
 *   90% of the TTL, minus --grace   the command gets SIGTERM
 *   90%                             libcairn reports the loss, and the command gets SIGKILL
 *   95%                             the kernel kills cairnctl and the command (lock_job.h)
 *   100%                            another client can acquire the lock
 */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/lease/kv_lease.h"
#include "mgmt/kv/lease/lock_job.h"
#include "replication/core/base.h"

#define NS_PER_MS	     1000000u
#define RECHECK_NS	     10000000u
#define EXIT_CANNOT_EXECUTE  126 /* as in the shell */
#define EXIT_NO_SUCH_COMMAND 127
#define EXIT_SIGNAL	     128

struct holder {
	const struct ctl_call *call;
	struct cairn_bytes name, value;
	const char *argv[CTL_ARGUMENTS_MAX + 1]; /* empty if there is no command */
	uint64_t ttl_ns, grace_ns, wait_ns;
	struct kv_target target;
	struct cairn_lock *lock;
	sigset_t blocked, original_mask;
	int signals;	  /* a signalfd for `blocked` */
	int fatal_signal; /* ends this process after the release, unless it is 0 */
};

int kv_lock_name(const char *text, struct cairn_bytes *ret_name)
{
	int rc = kv_key(text, ret_name);

	if (rc || (ret_name->bytes != 0 && ret_name->bytes <= CAIRN_LOCK_NAME_BYTES_MAX))
		return rc;
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0406", "use another name",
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
	return fail(h, CTL_EXIT_FAILED, (struct kv_reason) { "CAIRN-0422", strerror(error), NULL });
}

static int fail_lost(const struct holder *h)
{
	return fail(h, CTL_EXIT_UNKNOWN,
		    (struct kv_reason) {
			    "CAIRN-0454",
			    h->argv[0]
				    ? "the lease was revoked or could not be renewed in time, so "
				      "the command was stopped"
				    : "the lease was revoked or could not be renewed in time",
			    "check cairnctl health; a longer --ttl tolerates longer outages" });
}

/* Routes these signals to h->signals. A signal that the parent process ignores stays ignored. */
static int catch_signals(struct holder *h, const int *numbers, size_t count)
{
	struct sigaction old;

	for (size_t i = 0; i < count; i++)
		if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
			sigaddset(&h->blocked, numbers[i]);
	sigprocmask(SIG_BLOCK, &h->blocked, NULL);
	h->signals = signalfd(h->signals, &h->blocked, SFD_CLOEXEC | SFD_NONBLOCK);
	return h->signals < 0 ? fail_system(h, errno) : CTL_EXIT_OK;
}

/* Waits for a change of the lock's state, a signal or the deadline. Returns the signal, or 0. */
static int await(struct holder *h, uint64_t deadline_ns)
{
	struct pollfd fds[] = { { h->signals, POLLIN, 0 }, { cairn_lock_fd(h->lock), POLLIN, 0 } };
	uint64_t now_ns = lock_job_now_ns(), left_ns = max_u64(deadline_ns, now_ns) - now_ns;
	struct signalfd_siginfo info;

	poll(fds, ARRAY_LEN(fds), (int)min_u64(left_ns / NS_PER_MS + 1, INT_MAX));
	(void)cairn_lock_poll(h->lock);
	return read(h->signals, &info, sizeof(info)) == sizeof(info) ? (int)info.ssi_signo : 0;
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
			    (struct kv_reason) { "CAIRN-0453", "another client holds the lock",
						 "cairnctl elect show NAME prints the holder" });
	return fail(h, kv_exit(status), kv_lease_reason(status));
}

/* Without --wait, only a cluster that has never accepted the request is a reason to give up. */
static int acquire(struct holder *h)
{
	bool patient = h->wait_ns == CAIRN_NEVER;
	int rc = enqueue(h);
	uint64_t deadline_ns = lock_job_now_ns() +
			       (patient || h->wait_ns == 0 ? h->target.timeout_ns : h->wait_ns);

	while (!rc) {
		enum cairn_status status = cairn_lock_wait(h->lock, 0);
		bool waiting = status == CAIRN_BUSY || status == CAIRN_NOT_SERVING;

		if (status == CAIRN_OK && cairn_lock_remaining_ns(h->lock) > h->grace_ns)
			return CTL_EXIT_OK;
		if (patient && (status == CAIRN_BUSY || status == CAIRN_NOT_FOUND))
			deadline_ns = CAIRN_NEVER;
		if (status == CAIRN_NOT_FOUND) {
			output_note("the lease has ended; joining the queue again");
			release(h);
			rc = enqueue(h);
		} else if (status != CAIRN_OK && (!waiting || lock_job_now_ns() >= deadline_ns)) {
			rc = fail_acquire(h, status);
		} else {
			/* If the lock is held, a command would be stopped unless a renewal
			 * succeeds. */
			h->fatal_signal =
				await(h, waiting ? deadline_ns : lock_job_now_ns() + RECHECK_NS);
			rc = h->fatal_signal ? CTL_EXIT_FAILED : CTL_EXIT_OK;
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
		if (await(h, CAIRN_NEVER) != 0)
			return CTL_EXIT_OK;
	return rc ? rc : fail_lost(h);
}

/* The clock is read first, so that a delay in between can only make the result earlier. */
static uint64_t held_until(const struct holder *h)
{
	uint64_t now_ns = lock_job_now_ns();

	return now_ns + cairn_lock_remaining_ns(h->lock);
}

static uint64_t watchdog_margin(const struct holder *h)
{
	return h->ttl_ns / 20;
}

/* Returns true if the job has ended while the lock was safe. *until_ns follows held_until. */
static bool supervise(struct holder *h, struct lock_job *job, uint64_t *until_ns)
{
	while (!lock_job_reap(job)) {
		*until_ns = max_u64(*until_ns, held_until(h));
		uint64_t now_ns = lock_job_now_ns();

		if (!cairn_lock_held(h->lock) || now_ns + h->grace_ns >= *until_ns)
			return false;
		lock_job_extend(job, *until_ns + watchdog_margin(h));
		int number = await(h, min_u64(*until_ns - h->grace_ns, now_ns + h->ttl_ns / 20));

		if (number != 0 && number != SIGCHLD)
			lock_job_signal(job, number);
	}
	return true;
}

/* If a process cannot be killed, the watchdog ends this one without releasing the lock. */
static void stop(struct holder *h, struct lock_job *job, uint64_t until_ns)
{
	uint64_t kill_ns = min_u64(until_ns, lock_job_now_ns() + h->grace_ns);

	lock_job_signal(job, SIGTERM);
	lock_job_signal(job, SIGCONT);
	while (!lock_job_reap(job)) {
		if (lock_job_now_ns() >= kill_ns) {
			lock_job_signal(job, SIGKILL);
			kill_ns = CAIRN_NEVER;
		}
		await(h, kill_ns);
	}
}

static int start(struct holder *h, const struct cairn_leader *self, struct lock_job *job,
		 uint64_t until_ns)
{
	static const int more[] = { SIGCHLD, SIGUSR1, SIGUSR2, SIGWINCH, SIGTSTP, SIGTTOU };
	char token[48], lease[48], name[32 + CAIRN_LOCK_NAME_BYTES_MAX];
	const struct lock_job_command command = { (char *const *)h->argv,
						  (char *const[]) { token, lease, name, NULL },
						  &h->original_mask };
	int rc;

	snprintf(token, sizeof(token), "CAIRN_LOCK_TOKEN=%" PRIu64, self->token);
	snprintf(lease, sizeof(lease), "CAIRN_LOCK_LEASE=" LEASE_ID_FORMAT, self->lease);
	snprintf(name, sizeof(name), "CAIRN_LOCK_NAME=%.*s", (int)h->name.bytes,
		 (const char *)h->name.data);
	(void)signal(SIGCHLD, SIG_DFL);
	rc = catch_signals(h, more, ARRAY_LEN(more));
	if (rc)
		return rc;
	rc = lock_job_start(job, &command, until_ns + watchdog_margin(h));
	if (rc == 0)
		return CTL_EXIT_OK;
	return output_fail(rc == -ENOENT ? EXIT_NO_SUCH_COMMAND : EXIT_CANNOT_EXECUTE, "CAIRN-0455",
			   "name a program and its arguments; for a shell command, use sh -c '...'",
			   "cannot run '%s': %s", h->argv[0], strerror(-rc));
}

static int run_command(struct holder *h, const struct cairn_leader *self)
{
	uint64_t until_ns = held_until(h);
	struct lock_job job;
	int rc = cairn_lock_held(h->lock) ? start(h, self, &job, until_ns) : fail_lost(h);

	if (rc)
		return rc;
	bool completed = supervise(h, &job, &until_ns);

	if (!completed)
		stop(h, &job, until_ns);
	lock_job_close(&job);
	if (!completed)
		return fail_lost(h);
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
	return h->argv[0] ? run_command(h, &self) : hold(h, &self);
}

static int read_options(struct holder *h)
{
	const struct ctl_range ttls = { CAIRN_LEASE_TTL_MIN_NS, CAIRN_LEASE_TTL_MAX_NS };
	int rc = kv_lock_name(h->call->argument[0], &h->name);

	if (!rc && h->value.bytes > CAIRN_LOCK_VALUE_BYTES_MAX)
		rc = output_fail(CTL_EXIT_USAGE, "CAIRN-0406", "make it shorter",
				 "the value has %zu bytes; expected 0 to %u", h->value.bytes,
				 CAIRN_LOCK_VALUE_BYTES_MAX);
	if (!rc)
		rc = args_duration(h->call, "ttl", ttls, &h->ttl_ns);
	if (!rc)
		rc = args_duration(h->call, "wait", (struct ctl_range) { 0, CAIRN_TIME_MAX },
				   &h->wait_ns);
	h->grace_ns = h->ttl_ns / 10;
	return rc ? rc
		  : args_duration(h->call, "grace", (struct ctl_range) { 0, h->ttl_ns / 5 * 2 },
				  &h->grace_ns);
}

/* The command starts at argument number `first`. */
static int run(const struct ctl_call *call, const char *value, unsigned first)
{
	static const int endings[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT };
	struct holder h = { .call = call,
			    .value = cairn_text(value),
			    .ttl_ns = CAIRN_SESSION_TTL_NS,
			    .wait_ns = CAIRN_NEVER,
			    .signals = -1 };
	int rc = read_options(&h);

	for (unsigned i = first; i < call->argument_count; i++)
		h.argv[i - first] = call->argument[i];
	sigemptyset(&h.blocked);
	sigprocmask(SIG_BLOCK, NULL, &h.original_mask);
	if (!rc)
		rc = catch_signals(&h, endings, ARRAY_LEN(endings));
	if (!rc)
		rc = acquire(&h);
	if (!rc)
		rc = use_lock(&h);
	release(&h);
	if (h.fatal_signal != 0) {
		sigprocmask(SIG_SETMASK, &h.original_mask, NULL);
		(void)raise(h.fatal_signal);
	}
	return rc;
}

int kv_lock(const struct ctl_call *call)
{
	char host[HOST_NAME_MAX + 1] = "", value[sizeof(host) + 16];

	gethostname(host, sizeof(host) - 1);
	snprintf(value, sizeof(value), "%s:%d", host, (int)getpid());
	return run(call, value, 1);
}

int kv_lock_campaign(const struct ctl_call *call)
{
	return run(call, call->argument[1], 2);
}
