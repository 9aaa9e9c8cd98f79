/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs a session, with its locks and observers, on a handle and a thread of its own. One mutex
 * protects all of them. A caller sends its own requests unless the session is busy, and the thread
 * does everything else.
 */
#include <errno.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sys/syscall.h>

#include "dataplane/client/core/lease/lease_session.h"
#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"
#include "dataplane/client/handle/local_limit.h"
#include "replication/core/time_units.h"

#define SLEEP_MAX_NS	   (NSEC_PER_SEC / 4) /* sleeps do not count the time of a suspension */
#define LAPSE_CHECK_NS	   (SLEEP_MAX_NS / 8)
#define CLOSE_UNGRANTED_NS (NSEC_PER_SEC / 4)
#define WAKING_SLEEP_NS	   NSEC_PER_MSEC /* the thread's, while callers are being woken */
#define WAKING_BUSY	   8u		 /* from this many, their requests are sent together */

/* How the application learns that a session, lock or observer has changed. */
struct notice {
	struct cairn_session *session;
	TAILQ_ENTRY(notice) link; /* in the session's wakeups, if is_queued */
	bool is_queued;
	uint32_t changes; /* a futex */
	uint32_t waiters; /* for the next change */
	uint64_t summary; /* of the object at its last change */
	int fd;		  /* -1 until it is requested */
	bool is_readable;
};

struct cairn_lock {
	struct cairn_session *session;
	LIST_ENTRY(cairn_lock) link;
	struct lease_lock *lock;
	struct notice notice;
	enum cairn_lock_state returned; /* by cairn_lock_poll */
};

struct cairn_observer {
	struct cairn_session *session;
	LIST_ENTRY(cairn_observer) link;
	struct lease_observer *observer;
	struct notice notice;
	uint64_t returned; /* the number of the last change that was returned */
	bool is_cancelled;
};

struct cairn_session {
	pthread_mutex_t mutex;
	pthread_t thread;
	int wake_fd;
	uint64_t wake_ns;    /* when the thread ends its sleep */
	uint64_t checked_ns; /* when it last compared all locks with the clock */
	bool is_stopping;
	struct cairn *c;
	struct lease_session *session;
	uint64_t ttl_ns;
	struct notice notice;
	enum status returned; /* by cairn_session_lease */
	LIST_HEAD(, cairn_lock) locks;
	LIST_HEAD(, cairn_observer) observers;
	TAILQ_HEAD(, notice) wakeups;
	uint32_t waking; /* callers that are still waiting, although their notice has changed */
};

/* ---- notices --------------------------------------------------------------------------------- */

/*
 * The futex may have been freed. Its address then gets a spurious wakeup, which is harmless. It is
 * not private, because Linux may give a process only 16 hash buckets for all of those.
 */
static void wake(uint32_t *futex)
{
	(void)syscall(SYS_futex, futex, FUTEX_WAKE, INT32_MAX, NULL, NULL, 0);
}

static uint32_t *dequeue(struct notice *n)
{
	TAILQ_REMOVE(&n->session->wakeups, n, link);
	n->is_queued = false;
	return &n->changes;
}

/*
 * Releases the mutex, and then wakes the callers of one notice, which wake the next ones in the
 * same way. Hundreds of wakeups would otherwise keep the thread from its requests for milliseconds.
 */
static void unlock(struct cairn_session *s)
{
	uint32_t *futex = TAILQ_EMPTY(&s->wakeups) ? NULL : dequeue(TAILQ_FIRST(&s->wakeups));

	pthread_mutex_unlock(&s->mutex);
	if (futex)
		wake(futex);
}

static void notice_init(struct notice *n, struct cairn_session *s)
{
	n->session = s;
	n->fd = -1;
}

static void notice_destroy(struct notice *n)
{
	if (n->fd >= 0)
		close(n->fd);
}

static void notice_update(struct notice *n, uint64_t summary, bool is_readable)
{
	struct cairn_session *s = n->session;
	eventfd_t ignored;

	if (summary != n->summary && n->waiters != 0) {
		n->changes++;
		s->waking += n->waiters;
		n->waiters = 0;
		if (!n->is_queued)
			TAILQ_INSERT_TAIL(&s->wakeups, n, link);
		n->is_queued = true;
	}
	if (n->fd >= 0 && is_readable != n->is_readable)
		(void)(is_readable ? eventfd_write(n->fd, 1) : eventfd_read(n->fd, &ignored));
	n->summary = summary;
	n->is_readable = is_readable;
}

static int notice_fd(struct notice *n)
{
	if (n->fd < 0)
		n->fd = eventfd(n->is_readable, EFD_CLOEXEC | EFD_NONBLOCK);
	return n->fd >= 0 ? n->fd : -errno;
}

static uint64_t deadline_of(uint64_t timeout_ns)
{
	uint64_t now_ns = client_clock_ns();

	return timeout_ns > UINT64_MAX - now_ns ? UINT64_MAX : now_ns + timeout_ns;
}

static struct timespec timespec_of(uint64_t ns)
{
	return (struct timespec) { (time_t)(ns / NSEC_PER_SEC), (long)(ns % NSEC_PER_SEC) };
}

/* Returns false without waiting if the deadline has passed. It may wake up for no reason. */
static bool notice_wait(struct cairn_session *s, struct notice *n, uint64_t deadline_ns)
{
	uint64_t now_ns = client_clock_ns();
	uint32_t changes = n->changes;
	struct timespec timeout;

	if (now_ns >= deadline_ns)
		return false;
	timeout = timespec_of(min_u64(deadline_ns - now_ns, 60 * NSEC_PER_SEC));
	n->waiters++;
	unlock(s);
	(void)syscall(SYS_futex, &n->changes, FUTEX_WAIT, changes, &timeout, NULL, 0);
	pthread_mutex_lock(&s->mutex);
	if (n->changes == changes)
		n->waiters--;
	else
		s->waking--;
	if (n->is_queued) /* the caller may free the notice */
		wake(dequeue(n));
	return true;
}

/* Returns the lock's state, and announces it if it has changed. */
static struct lease_lock_report examine_lock(struct cairn_lock *l, uint64_t now_ns)
{
	struct lease_lock_report r = lease_lock_report(l->lock, now_ns);

	notice_update(&l->notice, 2u * r.stage + r.is_released, r.stage != l->returned);
	return r;
}

static void on_lock_changed(void *context)
{
	struct cairn_lock *l = context;

	(void)examine_lock(l, l->session->c->now_ns);
}

/* After a suspension, a lock may have lapsed while it still waits for a response. */
static void check_lapses(struct cairn_session *s)
{
	struct cairn_lock *l;

	if (s->c->now_ns - s->checked_ns < LAPSE_CHECK_NS)
		return;
	s->checked_ns = s->c->now_ns;
	LIST_FOREACH (l, &s->locks, link)
		(void)examine_lock(l, s->c->now_ns);
}

/* Returns the result of cairn_observer_next without waiting, and announces it. */
static enum status examine_observer(struct cairn_observer *o)
{
	const struct lease_observer_report *r = lease_observer_report(o->observer);
	enum status status = r->status;

	if (o->is_cancelled)
		status = STATUS_NOT_FOUND;
	else if (status == STATUS_OK || status == STATUS_NOT_SERVING)
		status = r->changes != o->returned ? STATUS_OK : STATUS_BUSY;
	notice_update(&o->notice, r->changes << 8 | status, status != STATUS_BUSY);
	return status;
}

static enum status examine_session(struct cairn_session *s, uint64_t *ret_id)
{
	enum status status = lease_session_status(s->session, ret_id);

	notice_update(&s->notice, 2u * status + lease_session_is_closed(s->session),
		      status != s->returned);
	return status;
}

static void examine_all(struct cairn_session *s)
{
	struct cairn_observer *o;
	uint64_t id;

	check_lapses(s);
	LIST_FOREACH (o, &s->observers, link)
		(void)examine_observer(o);
	(void)examine_session(s, &id);
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* The thread continues the wakeups if a caller is slow to do so, as in a signal handler. */
static uint64_t sleep_ns_of(const struct cairn_session *s)
{
	bool has_chain = !TAILQ_EMPTY(&s->wakeups) && TAILQ_NEXT(TAILQ_FIRST(&s->wakeups), link);

	return min_u64(cairn_sleep_ns(s->c), has_chain ? WAKING_SLEEP_NS : SLEEP_MAX_NS);
}

static void *run(void *argument)
{
	struct cairn_session *s = argument;
	struct pollfd fds[] = { { .events = POLLIN }, { .fd = s->wake_fd, .events = POLLIN } };

	pthread_setname_np(pthread_self(), "cairn-session");
	pthread_mutex_lock(&s->mutex);
	while (!s->is_stopping) {
		struct timespec timeout;
		uint64_t sleep_ns;
		eventfd_t ignored;

		(void)cairn_poll(s->c, NULL, 0);
		examine_all(s);
		fds[0].fd = cairn_fd(s->c);
		(void)client_core_rest(s->c->core, s->c->now_ns);
		sleep_ns = sleep_ns_of(s);
		s->wake_ns = s->c->now_ns + sleep_ns;
		timeout = timespec_of(sleep_ns);
		unlock(s);
		if (ppoll(fds, ARRAY_LEN(fds), &timeout, NULL) > 0 && fds[1].revents)
			(void)eventfd_read(s->wake_fd, &ignored);
		pthread_mutex_lock(&s->mutex);
	}
	unlock(s);
	return NULL;
}

/*
 * Runs what a caller has started, and wakes the thread if a timer is now due sooner. If many other
 * callers are about to follow, the last of them or the thread sends all requests in few packets.
 */
static void advance(struct cairn_session *s)
{
	uint64_t due_ns;

	if (s->waking >= WAKING_BUSY) {
		due_ns = client_clock_ns() + WAKING_SLEEP_NS;
	} else {
		direct_send(s->c);
		examine_all(s);
		due_ns = s->c->now_ns + sleep_ns_of(s);
	}
	if (due_ns < s->wake_ns) {
		s->wake_ns = 0;
		(void)eventfd_write(s->wake_fd, 1);
	}
}

/* Returns 0 or a negative errno. */
static int start_thread(struct cairn_session *s)
{
	sigset_t all, previous;
	int error;

	s->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (s->wake_fd < 0)
		return -errno;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &previous);
	error = pthread_create(&s->thread, NULL, run, s);
	pthread_sigmask(SIG_SETMASK, &previous, NULL);
	if (error != 0)
		close(s->wake_fd);
	return -error;
}

/* ---- sessions -------------------------------------------------------------------------------- */

static bool is_valid_ttl(uint64_t ttl_ns)
{
	return ttl_ns == 0 ||
	       (ttl_ns >= CAIRN_LEASE_TTL_MIN_NS && ttl_ns <= CAIRN_LEASE_TTL_MAX_NS);
}

static void destroy(struct cairn_session *s)
{
	notice_destroy(&s->notice);
	pthread_mutex_destroy(&s->mutex);
	free(s);
}

struct lease_client *direct_sessions(struct cairn *c)
{
	if (!c->watches)
		c->watches = watch_client_create(c->core, client_reserved_ops(c->slot_count));
	return c->watches ? client_leases(c) : NULL;
}

/* After success, the session owns the handle. */
static int adopt(struct cairn *c, uint64_t ttl_ns, struct cairn_session **ret)
{
	struct cairn_session *s;
	int rc = -ENOMEM;

	s = calloc(1, sizeof(*s));
	if (!s)
		return -ENOMEM;
	s->c = c;
	c->follows_when_idle = true;
	s->ttl_ns = ttl_ns != 0 ? ttl_ns : CAIRN_SESSION_TTL_NS;
	s->returned = STATUS_NOT_SERVING;
	pthread_mutex_init(&s->mutex, NULL);
	TAILQ_INIT(&s->wakeups);
	notice_init(&s->notice, s);
	if (direct_sessions(c))
		s->session = lease_session_create(c->leases, s->ttl_ns);
	if (s->session)
		rc = start_thread(s);
	if (rc)
		destroy(s);
	else
		*ret = s;
	return rc;
}

int direct_session_adopt(struct cairn *c, uint64_t ttl_ns, char *error, struct cairn_session **ret)
{
	int rc = adopt(c, ttl_ns, ret);

	if (rc) {
		local_limit_describe(error, "a session", rc);
		cairn_close(c);
	}
	return rc;
}

int cairn_session_open(const struct cairn_options *options, uint64_t ttl_ns,
		       struct cairn_session **ret)
{
	char ignored[CAIRN_ERROR_BYTES], *error = options->error ? options->error : ignored;
	struct cairn *c;
	int rc;

	if (!is_valid_ttl(ttl_ns)) {
		snprintf(error, CAIRN_ERROR_BYTES, "ttl_ns %llu: must be from 1 second to 365 days",
			 (unsigned long long)ttl_ns);
		return -EINVAL;
	}
	rc = known_nodes_connect(options, NULL, &c);
	return rc ? rc : direct_session_adopt(c, ttl_ns, error, ret);
}

static void request_lease(struct cairn_session *s)
{
	uint64_t id;

	if (lease_session_status(s->session, &id) != STATUS_NOT_SERVING)
		return;
	lease_session_start(s->session);
	advance(s);
}

enum cairn_status cairn_session_lease(struct cairn_session *s, uint64_t timeout_ns,
				      uint64_t *ret_id)
{
	uint64_t deadline_ns = deadline_of(timeout_ns);
	enum status status;

	pthread_mutex_lock(&s->mutex);
	request_lease(s);
	do
		s->returned = lease_session_status(s->session, ret_id);
	while (s->returned == STATUS_NOT_SERVING && notice_wait(s, &s->notice, deadline_ns));
	status = examine_session(s, ret_id);
	unlock(s);
	return (enum cairn_status)status;
}

int cairn_session_fd(struct cairn_session *s)
{
	int fd;

	pthread_mutex_lock(&s->mutex);
	request_lease(s);
	fd = notice_fd(&s->notice);
	unlock(s);
	return fd;
}

uint64_t cairn_session_remaining_ns(struct cairn_session *s)
{
	uint64_t until_ns;

	pthread_mutex_lock(&s->mutex);
	until_ns = lease_session_until_ns(s->session);
	unlock(s);
	return until_ns - min_u64(client_clock_ns(), until_ns);
}

void cairn_session_close(struct cairn_session *s)
{
	uint64_t deadline_ns, id;

	if (!s)
		return;
	pthread_mutex_lock(&s->mutex);
	deadline_ns = deadline_of(lease_session_status(s->session, &id) == STATUS_NOT_SERVING
					  ? CLOSE_UNGRANTED_NS
					  : min_u64(s->c->timeout_ns, s->ttl_ns));
	lease_session_close(s->session);
	advance(s);
	while (!lease_session_is_closed(s->session) && notice_wait(s, &s->notice, deadline_ns))
		continue;
	s->is_stopping = true;
	(void)eventfd_write(s->wake_fd, 1);
	unlock(s);
	pthread_join(s->thread, NULL);
	close(s->wake_fd);
	cairn_close(s->c);
	destroy(s);
}

/* ---- locks ----------------------------------------------------------------------------------- */

static enum cairn_status check_name(struct cairn_bytes name)
{
	if (name.bytes == 0)
		return CAIRN_BAD_REQUEST;
	return name.bytes > CAIRN_LOCK_NAME_BYTES_MAX ? CAIRN_TOO_LARGE : CAIRN_OK;
}

enum cairn_status cairn_lock_start(struct cairn_session *s, struct cairn_bytes name,
				   struct cairn_bytes value, uint32_t flags,
				   struct cairn_lock **ret)
{
	struct cairn_lock *l;

	if (flags & ~CAIRN_LOCK_TRY)
		return CAIRN_BAD_REQUEST;
	if (check_name(name) != CAIRN_OK)
		return check_name(name);
	if (value.bytes > CAIRN_LOCK_VALUE_BYTES_MAX)
		return CAIRN_TOO_LARGE;
	l = calloc(1, sizeof(*l));
	if (!l)
		return CAIRN_BUSY;
	l->session = s;
	pthread_mutex_lock(&s->mutex);
	l->lock = lease_lock_start(s->session, name, value, flags & CAIRN_LOCK_TRY);
	if (l->lock) {
		notice_init(&l->notice, s);
		lease_lock_listen(l->lock, on_lock_changed, l);
		LIST_INSERT_HEAD(&s->locks, l, link);
		advance(s);
	}
	unlock(s);
	if (!l->lock) {
		free(l);
		return CAIRN_BUSY;
	}
	*ret = l;
	return CAIRN_OK;
}

/* Waits until the lock has reached at least this state, or the timeout. */
static struct lease_lock_report await_state(struct cairn_lock *l, enum cairn_lock_state wanted,
					    uint64_t timeout_ns)
{
	uint64_t deadline_ns = timeout_ns != 0 ? deadline_of(timeout_ns) : 0;
	struct lease_lock_report r;

	pthread_mutex_lock(&l->session->mutex);
	do
		r = examine_lock(l, client_clock_ns());
	while (r.stage < wanted && notice_wait(l->session, &l->notice, deadline_ns));
	if (r.stage == CAIRN_LOCK_WAITING && wanted == CAIRN_LOCK_HELD)
		r.status = lease_lock_status(l->lock, client_clock_ns());
	unlock(l->session);
	return r;
}

enum cairn_status cairn_lock_wait(struct cairn_lock *lock, uint64_t timeout_ns)
{
	return (enum cairn_status)await_state(lock, CAIRN_LOCK_HELD, timeout_ns).status;
}

int cairn_lock_wait_ended(struct cairn_lock *lock, uint64_t timeout_ns)
{
	return await_state(lock, CAIRN_LOCK_ENDED, timeout_ns).stage == CAIRN_LOCK_ENDED;
}

enum cairn_status cairn_lock_acquire(struct cairn_session *s, struct cairn_bytes name,
				     struct cairn_bytes value, uint64_t timeout_ns,
				     struct cairn_lock **ret)
{
	struct cairn_lock *l;
	enum cairn_status status =
		cairn_lock_start(s, name, value, timeout_ns == 0 ? CAIRN_LOCK_TRY : 0, &l);

	if (status != CAIRN_OK)
		return status;
	status = cairn_lock_wait(l, timeout_ns != 0 ? timeout_ns : s->c->timeout_ns);
	if (status == CAIRN_OK)
		*ret = l;
	else /* a request that is still queued would make the next try fail */
		(void)cairn_lock_release(l, status == CAIRN_NOT_SERVING ? 0 : SLEEP_MAX_NS);
	return status;
}

enum cairn_lock_state cairn_lock_poll(struct cairn_lock *lock)
{
	enum cairn_lock_state stage;
	uint64_t now_ns;

	pthread_mutex_lock(&lock->session->mutex);
	now_ns = client_clock_ns();
	lock->returned = lease_lock_report(lock->lock, now_ns).stage;
	stage = examine_lock(lock, now_ns).stage;
	unlock(lock->session);
	return stage;
}

int cairn_lock_fd(struct cairn_lock *lock)
{
	int fd;

	pthread_mutex_lock(&lock->session->mutex);
	fd = notice_fd(&lock->notice);
	unlock(lock->session);
	return fd;
}

int cairn_lock_held(struct cairn_lock *lock)
{
	return await_state(lock, CAIRN_LOCK_WAITING, 0).stage == CAIRN_LOCK_HELD;
}

uint64_t cairn_lock_remaining_ns(struct cairn_lock *lock)
{
	struct lease_lock_report r = await_state(lock, CAIRN_LOCK_WAITING, 0);

	return r.stage == CAIRN_LOCK_HELD ? r.until_ns - min_u64(client_clock_ns(), r.until_ns) : 0;
}

uint64_t cairn_lock_token(struct cairn_lock *lock)
{
	return await_state(lock, CAIRN_LOCK_WAITING, 0).token;
}

void cairn_lock_cancel(struct cairn_lock *lock)
{
	pthread_mutex_lock(&lock->session->mutex);
	lease_lock_cancel(lock->lock);
	advance(lock->session);
	unlock(lock->session);
}

enum cairn_status cairn_lock_release(struct cairn_lock *lock, uint64_t timeout_ns)
{
	uint64_t deadline_ns = deadline_of(timeout_ns);
	struct cairn_session *s;
	bool is_released;

	if (!lock)
		return CAIRN_OK;
	s = lock->session;
	pthread_mutex_lock(&s->mutex);
	lease_lock_cancel(lock->lock);
	advance(s);
	do
		is_released = examine_lock(lock, s->c->now_ns).is_released;
	while (!is_released && notice_wait(s, &lock->notice, deadline_ns));
	LIST_REMOVE(lock, link);
	lease_lock_close(lock->lock); /* the thread frees it within SLEEP_MAX_NS */
	unlock(s);
	notice_destroy(&lock->notice);
	free(lock);
	return is_released ? CAIRN_OK : CAIRN_UNKNOWN;
}

/* ---- observers ------------------------------------------------------------------------------- */

enum cairn_status cairn_observe(struct cairn_session *s, struct cairn_bytes name,
				struct cairn_observer **ret)
{
	struct cairn_observer *o;

	if (check_name(name) != CAIRN_OK)
		return check_name(name);
	o = calloc(1, sizeof(*o));
	if (!o)
		return CAIRN_BUSY;
	o->session = s;
	pthread_mutex_lock(&s->mutex);
	o->observer = lease_observer_start(s->c->leases, name);
	if (o->observer) {
		notice_init(&o->notice, s);
		LIST_INSERT_HEAD(&s->observers, o, link);
		advance(s);
	}
	unlock(s);
	if (!o->observer) {
		free(o);
		return CAIRN_BUSY;
	}
	*ret = o;
	return CAIRN_OK;
}

enum cairn_status cairn_observer_next(struct cairn_observer *o, uint64_t timeout_ns,
				      struct cairn_leader *ret)
{
	uint64_t deadline_ns = deadline_of(timeout_ns);
	enum status status;

	pthread_mutex_lock(&o->session->mutex);
	do
		status = examine_observer(o);
	while (status == STATUS_BUSY && notice_wait(o->session, &o->notice, deadline_ns));
	if (status == STATUS_OK) {
		*ret = lease_observer_report(o->observer)->leader;
		o->returned = lease_observer_report(o->observer)->changes;
		(void)examine_observer(o);
	}
	unlock(o->session);
	return (enum cairn_status)status;
}

int cairn_observer_fd(struct cairn_observer *o)
{
	int fd;

	pthread_mutex_lock(&o->session->mutex);
	fd = notice_fd(&o->notice);
	unlock(o->session);
	return fd;
}

void cairn_observer_cancel(struct cairn_observer *o)
{
	pthread_mutex_lock(&o->session->mutex);
	o->is_cancelled = true;
	(void)examine_observer(o);
	unlock(o->session);
}

void cairn_observer_close(struct cairn_observer *o)
{
	if (!o)
		return;
	pthread_mutex_lock(&o->session->mutex);
	LIST_REMOVE(o, link);
	lease_observer_close(o->observer);
	advance(o->session);
	unlock(o->session);
	notice_destroy(&o->notice);
	free(o);
}

enum cairn_status cairn_leader_get(struct cairn_session *s, struct cairn_bytes name,
				   uint64_t timeout_ns, struct cairn_leader *ret)
{
	struct cairn_observer *o;
	enum cairn_status status = cairn_observe(s, name, &o);

	if (status != CAIRN_OK)
		return status;
	status = cairn_observer_next(o, timeout_ns, ret);
	cairn_observer_close(o);
	if (status == CAIRN_OK && ret->token == 0)
		return CAIRN_NOT_FOUND;
	return status == CAIRN_BUSY ? CAIRN_NOT_SERVING : status;
}
