/* SPDX-License-Identifier: Apache-2.0 */
/* The thread of a bridge, and the queues between that thread and the application. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>

#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/credential_file.h"
#include "dataplane/client/handle/local_limit.h"
#include "replication/core/time_units.h"

#define TIMEOUT_DEFAULT_NS (5 * NSEC_PER_SEC)
#define DISCOVERY_SLEEP_NS NSEC_PER_SEC
#define RESULTS_MAX	   64u

_Static_assert(BRIDGE_RUNNING_MAX == 256, "an error message names it");

/* ---- calls ----------------------------------------------------------------------------------- */

uint64_t bridge_time_left_ns(const struct cairn_bridge *b, const struct bridge_call *call)
{
	uint64_t timeout_ns = call->request.header.timeout_ns;
	uint64_t age_ns = client_clock_ns() - call->submitted_ns;

	if (timeout_ns == 0 || timeout_ns > b->timeout_ns)
		timeout_ns = b->timeout_ns;
	return timeout_ns > age_ns ? timeout_ns - age_ns : 1;
}

static void finish(struct cairn_bridge *b, struct bridge_call *call, enum cairn_status status)
{
	call->response.code = (uint16_t)status;
	b->running_count -= call->limited;
	TAILQ_INSERT_TAIL(&b->finished, call, link);
}

void bridge_fail(struct cairn_bridge *b, struct bridge_call *call, enum cairn_status status,
		 const char *text)
{
	call->response.bytes = sizeof(call->response);
	call->response.value_bytes = 0;
	if (bridge_body_reserve(call, strlen(text)))
		bridge_set_value(call, cairn_text(text));
	finish(b, call, status);
}

void bridge_fail_memory(struct cairn_bridge *b, struct bridge_call *call)
{
	char error[CAIRN_ERROR_BYTES];

	local_limit_describe(error, "a response", -ENOMEM);
	/* A transaction has been executed by then, and BUSY would deny that. */
	bridge_fail(b, call, call->response.kind == CAIRN_MESSAGE_TXN ? CAIRN_UNKNOWN : CAIRN_BUSY,
		    error);
}

void bridge_respond(struct cairn_bridge *b, struct bridge_call *call, enum cairn_status status)
{
	if (call->out_of_memory)
		bridge_fail_memory(b, call);
	else if (status != CAIRN_OK)
		bridge_fail(b, call, status, "");
	else
		finish(b, call, status);
}

enum cairn_status bridge_status_of(int error)
{
	return local_limit_is_cause(error) ? CAIRN_BUSY : CAIRN_NOT_SERVING;
}

void bridge_await(struct cairn_bridge *b, struct bridge_call *call, enum cairn_status status)
{
	if (status == CAIRN_OK)
		TAILQ_INSERT_TAIL(&b->awaiting, call, link);
	else
		bridge_respond(b, call, status);
}

/* ---- threads --------------------------------------------------------------------------------- */

int bridge_spawn(void *(*function)(void *), void *argument)
{
	sigset_t all, old;
	pthread_t thread;
	int status;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	status = pthread_create(&thread, NULL, function, argument);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	if (status == 0)
		pthread_detach(thread);
	return -status;
}

/* Signals before unlocking, because the bridge may be freed as soon as the mutex is free. */
static void wake_and_unlock(struct cairn_bridge *b)
{
	if (b->sleeping)
		eventfd_write(b->wake_fd, 1);
	b->sleeping = false;
	pthread_mutex_unlock(&b->mutex);
}

void bridge_scanner_return(struct bridge_scanner *scanner)
{
	struct cairn_bridge *b = scanner->bridge;

	pthread_mutex_lock(&b->mutex);
	SLIST_INSERT_HEAD(&b->worked, scanner, link);
	wake_and_unlock(b);
}

/* ---- the bridge's thread --------------------------------------------------------------------- */

/* Requests about streams are not limited, so that they start in the order of submission. */
static const struct {
	void (*start)(struct cairn_bridge *b, struct bridge_call *call);
	bool limited;
} handlers[] = {
	[CAIRN_MESSAGE_GET] = { bridge_key_start, true },
	[CAIRN_MESSAGE_PUT] = { bridge_key_start, true },
	[CAIRN_MESSAGE_DELETE] = { bridge_key_start, true },
	[CAIRN_MESSAGE_INCR] = { bridge_key_start, true },
	[CAIRN_MESSAGE_EXPIRE] = { bridge_key_start, true },
	[CAIRN_MESSAGE_TTL] = { bridge_key_start, true },
	[CAIRN_MESSAGE_TXN] = { bridge_txn_start, true },
	[CAIRN_MESSAGE_COUNT] = { bridge_scan_all, false },
	[CAIRN_MESSAGE_GRANT] = { bridge_lease_start, true },
	[CAIRN_MESSAGE_RENEW] = { bridge_lease_start, true },
	[CAIRN_MESSAGE_REVOKE] = { bridge_lease_start, true },
	[CAIRN_MESSAGE_INSPECT] = { bridge_lease_start, true },
	[CAIRN_MESSAGE_LEASES] = { bridge_scan_all, false },
	[CAIRN_MESSAGE_LEADER] = { bridge_observer_get, false },
	[CAIRN_MESSAGE_NEXT] = { bridge_stream_next, false },
	[CAIRN_MESSAGE_CLOSE] = { bridge_stream_close, false },
	[CAIRN_MESSAGE_SYNC] = { bridge_stream_sync, false },
	[CAIRN_MESSAGE_RANGE] = { bridge_scan_open, false },
	[CAIRN_MESSAGE_SCAN] = { bridge_scan_open, false },
	[CAIRN_MESSAGE_WATCH] = { bridge_watch_open, false },
	[CAIRN_MESSAGE_OBSERVE] = { bridge_observer_open, false },
	[CAIRN_MESSAGE_LOCK] = { bridge_lock_open, false },
	[CAIRN_MESSAGE_SESSION] = { bridge_session_open, false },
};

static void dispatch(struct cairn_bridge *b, struct bridge_call *call)
{
	uint16_t kind = call->request.header.kind;

	if (kind >= ARRAY_LEN(handlers) || !handlers[kind].start)
		bridge_respond(b, call, CAIRN_BAD_REQUEST);
	else if (handlers[kind].limited)
		TAILQ_INSERT_TAIL(&b->queued, call, link);
	else
		handlers[kind].start(b, call);
}

/* Returns the semaphore of cairn_bridge_close, if that has been called. */
static sem_t *take_submitted(struct cairn_bridge *b)
{
	struct bridge_calls calls = TAILQ_HEAD_INITIALIZER(calls);
	struct bridge_scanner *scanner;
	struct bridge_scanners worked;
	struct bridge_call *call;
	sem_t *closed;

	pthread_mutex_lock(&b->mutex);
	TAILQ_CONCAT(&calls, &b->submitted, link);
	worked = b->worked;
	SLIST_INIT(&b->worked);
	b->sleeping = false;
	closed = b->closed;
	b->closed = NULL;
	pthread_mutex_unlock(&b->mutex);
	while ((scanner = SLIST_FIRST(&worked))) {
		SLIST_REMOVE_HEAD(&worked, link);
		bridge_scanner_finish(scanner);
	}
	while ((call = TAILQ_FIRST(&calls))) {
		TAILQ_REMOVE(&calls, call, link);
		dispatch(b, call);
	}
	return closed;
}

static void start_queued(struct cairn_bridge *b)
{
	struct bridge_call *call;

	while (b->running_count < BRIDGE_RUNNING_MAX && (call = TAILQ_FIRST(&b->queued))) {
		TAILQ_REMOVE(&b->queued, call, link);
		call->limited = true;
		b->running_count++;
		if (bridge_time_left_ns(b, call) == 1)
			bridge_fail(
				b, call, CAIRN_BUSY,
				"the timeout passed before the request was sent, because a client "
				"has at most 256 in flight; send fewer, or check cairnctl health");
		else
			handlers[call->request.header.kind].start(b, call);
	}
}

static void poll_handle(struct cairn_bridge *b)
{
	struct cairn_result results[RESULTS_MAX];
	uint32_t count = cairn_poll(b->c, results, RESULTS_MAX);

	b->cluster = cairn_cluster(b->c);
	for (uint32_t i = 0; i < count; i++) {
		struct bridge_call *call = (struct bridge_call *)(uintptr_t)results[i].tag;

		TAILQ_REMOVE(&b->awaiting, call, link);
		call->resume(b, call, &results[i]);
	}
}

/* Publishes the responses. Then sleeps, unless there is more to do. */
static void publish_and_wait(struct cairn_bridge *b, uint64_t sleep_ns)
{
	struct pollfd fds[] = { { .fd = b->wake_fd, .events = POLLIN },
				{ .fd = b->leases ? cairn_fd(b->leases) : -1, .events = POLLIN },
				{ .fd = b->c ? cairn_fd(b->c) : -1, .events = POLLIN } };
	struct timespec timeout = { (time_t)min_u64(sleep_ns / NSEC_PER_SEC, INT32_MAX),
				    (long)(sleep_ns % NSEC_PER_SEC) };
	bool notify, sleeping;
	eventfd_t ignored;

	pthread_mutex_lock(&b->mutex);
	notify = TAILQ_EMPTY(&b->ready) && !TAILQ_EMPTY(&b->finished);
	TAILQ_CONCAT(&b->ready, &b->finished, link);
	sleeping = b->sleeping = sleep_ns != 0 && TAILQ_EMPTY(&b->submitted) &&
				 SLIST_EMPTY(&b->worked) && !b->closed;
	pthread_mutex_unlock(&b->mutex);
	if (notify)
		eventfd_write(b->ready_fd, 1);
	if (!sleeping)
		timeout = (struct timespec) { 0 };
	if ((sleeping || b->leases) && ppoll(fds, ARRAY_LEN(fds), &timeout, NULL) > 0 &&
	    fds[0].revents)
		eventfd_read(b->wake_fd, &ignored);
	b->leases_have_input = fds[1].revents != 0;
}

static void bridge_free(struct cairn_bridge *b)
{
	cairn_close(b->c);
	for (size_t i = 0; i < ARRAY_LEN(b->scanners); i++)
		cairn_close(b->scanners[i].c);
	bridge_calls_free(&b->queued);
	bridge_calls_free(&b->awaiting);
	bridge_calls_free(&b->finished);
	bridge_calls_free(&b->ready);
	if (b->wake_fd >= 0)
		close(b->wake_fd);
	if (b->ready_fd >= 0)
		close(b->ready_fd);
	pthread_mutex_destroy(&b->mutex);
	free(b->endpoints);
	free(b->credential);
	free(b);
}

static void end_leases(struct cairn_bridge *b)
{
	bridge_sessions_trim(b, NULL);
	bridge_monitors_wake(b);
	for (bridge_monitors_poll(b); bridge_monitors_have_deadline(b); bridge_monitors_poll(b)) {
		publish_and_wait(b, bridge_monitors_sleep_ns(b));
		take_submitted(b);
	}
	bridge_sessions_free(b);
	cairn_close(b->leases);
	b->leases = NULL;
}

static void shut_down(struct cairn_bridge *b, sem_t *closed)
{
	b->is_closing = true;
	bridge_streams_close(b);
	bridge_scanners_cancel(b);
	cairn_close(b->c);
	b->c = NULL;
	end_leases(b);
	if (b->scanning_count == 0) {
		bridge_free(b);
		sem_post(closed);
		return;
	}
	/* A scan cannot be interrupted, and may take long. */
	sem_post(closed);
	while (b->scanning_count != 0) {
		publish_and_wait(b, CAIRN_NEVER);
		take_submitted(b);
	}
	bridge_free(b);
}

static void *run(void *argument)
{
	struct cairn_bridge *b = argument;
	sem_t *closed;

	pthread_setname_np(pthread_self(), "cairn-bridge");
	b->c->follows_when_idle = true;
	while (!(closed = take_submitted(b))) {
		uint64_t sleep_ns;
		bool can_start;

		start_queued(b);
		poll_handle(b);
		bridge_monitors_poll(b);
		can_start = b->running_count < BRIDGE_RUNNING_MAX && !TAILQ_EMPTY(&b->queued);
		sleep_ns = min_u64(cairn_sleep_ns(b->c), bridge_monitors_sleep_ns(b));
		if (b->c->known)
			sleep_ns = min_u64(sleep_ns, DISCOVERY_SLEEP_NS);
		publish_and_wait(b, can_start ? 0 : sleep_ns);
	}
	shut_down(b, closed);
	return NULL;
}

/* ---- other threads --------------------------------------------------------------------------- */

int bridge_connect(const struct cairn_bridge *b, uint32_t operations_max, char *error,
		   struct cairn **ret)
{
	struct cairn_options options = { .endpoints = b->endpoints,
					 .timeout_ns = b->timeout_ns,
					 .operations_max = operations_max,
					 .preferred_server = (uint32_t)strspn(b->endpoints, ","),
					 .error = error };
	struct cairn *c = NULL;
	int status = known_nodes_connect(&options, b->credential_is_local ? b->credential : "", &c);

	if (status == 0)
		server_list_join(c, b->cluster);
	if (status == 0 && !b->credential_is_local)
		status = credential_file_use(c, b->credential, false, error);
	if (local_limit_is_cause(status))
		local_limit_describe(error, "a handle", status);
	if (status == 0)
		*ret = c;
	else
		cairn_close(c);
	return status;
}

/* Scans and leases connect later, when the environment and the working directory may have changed.
 */
static int copy_options(struct cairn_bridge *b, const struct cairn_bridge_options *options)
{
	const char *endpoints = endpoint_list_or_default(options->endpoints);
	const char *path = options->credential;

	if (!path || !path[0]) {
		b->credential_is_local = options->local_credential && options->local_credential[0];
		path = b->credential_is_local ? options->local_credential
					      : secure_getenv("CAIRN_KEY");
	}
	b->credential = path && path[0] ? credential_file_absolute(path) : strdup("");
	b->endpoints = strdup(endpoints ? endpoints : "");
	b->timeout_ns = options->timeout_ns ? min_u64(options->timeout_ns, CAIRN_TIME_MAX)
					    : TIMEOUT_DEFAULT_NS;
	return b->credential && b->endpoints ? 0 : -ENOMEM;
}

int cairn_bridge_open(const struct cairn_bridge_options *options, struct cairn_bridge **ret)
{
	char ignored[CAIRN_ERROR_BYTES];
	char *error = options->error ? options->error : ignored;
	struct cairn_bridge *b = calloc(1, sizeof(*b));
	int status = -ENOMEM;

	error[0] = '\0';
	if (!b)
		goto describe;
	b->pid = getpid();
	pthread_mutex_init(&b->mutex, NULL);
	TAILQ_INIT(&b->submitted);
	TAILQ_INIT(&b->ready);
	TAILQ_INIT(&b->queued);
	TAILQ_INIT(&b->awaiting);
	TAILQ_INIT(&b->finished);
	bridge_scanners_init(b);
	b->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	b->ready_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	status = b->wake_fd < 0 || b->ready_fd < 0 ? -errno : 0;
	if (status == 0)
		status = copy_options(b, options);
	if (status == 0)
		status = bridge_connect(b, BRIDGE_OPERATIONS_MAX, error, &b->c);
	if (status == 0)
		status = bridge_spawn(run, b);
	if (status == 0) {
		*ret = b;
		return 0;
	}
	bridge_free(b);
describe:
	if (!error[0])
		local_limit_describe(error, "a client", status);
	return status;
}

void cairn_bridge_close(struct cairn_bridge *b)
{
	sem_t closed;

	/* The parent's threads may have been changing any structure, so a child frees none. */
	if (!b || b->pid != getpid())
		return;
	sem_init(&closed, 0, 0);
	pthread_mutex_lock(&b->mutex);
	b->closed = &closed;
	wake_and_unlock(b);
	while (sem_wait(&closed) != 0)
		continue;
	sem_destroy(&closed);
}

int cairn_bridge_submit(struct cairn_bridge *b, const void *requests, size_t bytes)
{
	struct bridge_calls calls = TAILQ_HEAD_INITIALIZER(calls);
	struct cairn_bytes rest = { requests, bytes };
	uint64_t now_ns = client_clock_ns();
	bool sleeping;

	if (!b)
		return -EBADF;
	while (rest.bytes != 0) {
		struct bridge_call *call;
		int status = bridge_call_create(&rest, &call);

		if (status != 0) {
			bridge_calls_free(&calls);
			return status;
		}
		call->submitted_ns = now_ns;
		TAILQ_INSERT_TAIL(&calls, call, link);
	}
	pthread_mutex_lock(&b->mutex);
	TAILQ_CONCAT(&b->submitted, &calls, link);
	sleeping = b->sleeping;
	b->sleeping = false;
	pthread_mutex_unlock(&b->mutex);
	if (sleeping)
		eventfd_write(b->wake_fd, 1);
	return 0;
}

size_t cairn_bridge_collect(struct cairn_bridge *b, void *buffer, size_t bytes)
{
	struct bridge_calls calls = TAILQ_HEAD_INITIALIZER(calls);
	struct bridge_call *call;
	uint8_t *next = buffer;
	eventfd_t ignored;
	size_t total = 0;

	pthread_mutex_lock(&b->mutex);
	while ((call = TAILQ_FIRST(&b->ready)) && call->response.bytes <= bytes - total) {
		TAILQ_REMOVE(&b->ready, call, link);
		TAILQ_INSERT_TAIL(&calls, call, link);
		total += call->response.bytes;
	}
	if (!call)
		eventfd_read(b->ready_fd, &ignored);
	else if (total == 0)
		total = call->response.bytes;
	pthread_mutex_unlock(&b->mutex);
	for (call = TAILQ_FIRST(&calls); call; call = TAILQ_NEXT(call, link)) {
		size_t body_bytes = call->response.bytes - sizeof(call->response);

		next = mempcpy(next, &call->response, sizeof(call->response));
		if (body_bytes != 0)
			next = mempcpy(next, call->body, body_bytes);
	}
	bridge_calls_free(&calls);
	return total;
}

int cairn_bridge_fd(const struct cairn_bridge *b)
{
	return b->ready_fd;
}
