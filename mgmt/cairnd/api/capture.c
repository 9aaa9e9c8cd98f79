/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/capture.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "replication/core/time_units.h"

/*
 * Limit the bytes drained per ring and poll to under a millisecond of work, so that crash notices
 * are not delayed. `top` then pauses and accepts sampling; a trace continues immediately.
 */
#define POLL_BYTES (128u << 10)
#define PAUSE_NS   (2 * NSEC_PER_MSEC)
/* Top requests within this window get the cached result. */
#define WINDOW_NS (500 * NSEC_PER_MSEC)

static void gap(struct capture *c, uint32_t worker)
{
	if (c->top.busiest)
		busiest_gap(c->top.busiest);
	if (c->trace.spans)
		spans_gap(c->trace.spans, worker);
}

static uint64_t frames_of(const struct tap_ring *ring)
{
	return ring->taken + ring->missed;
}

static uint64_t waited_us(const struct capture_worker *w)
{
	struct core_wait wait = { 0 };

	return core_wait_add(w->wait_fd, &wait) ? wait.waited_us : w->waited_us[0];
}

static void set_tap_level(struct capture *c, enum tap_want want)
{
	int fd[WORKERS_MAX];

	if (want == TAP_ALL)
		core_wait_open(c->tap->pid, fd);
	for (uint32_t i = 0; i < WORKERS_MAX; i++) {
		struct capture_worker *w = &c->worker[i];

		if (c->want == TAP_ALL && w->wait_fd >= 0)
			close(w->wait_fd);
		w->wait_fd = want == TAP_ALL ? fd[i] : -1;
		w->waited_us[0] = w->waited_us[1] = waited_us(w);
		if (i >= c->tap->worker_count)
			continue;
		if (c->want == TAP_NOTHING) {
			tap_clear(&c->tap->ring[i]);
			w->received = frames_of(&c->tap->ring[i]);
		}
		atomic_store_explicit(&c->tap->ring[i].want, want, memory_order_release);
	}
	c->want = want;
}

void capture_close(struct capture *c)
{
	if (!c->tap)
		return;
	set_tap_level(c, TAP_NOTHING);
	for (uint32_t i = 0; i < c->tap->worker_count; i++)
		gap(c, i);
	munmap(c->tap, c->tap_bytes);
	c->tap = NULL;
	c->trace.broken = true;
}

static void attach(struct capture *c, int pid)
{
	if (c->tap && c->tap->pid != pid)
		capture_close(c);
	if (c->tap || pid == 0)
		return;
	c->tap = region_map(c->config, CTL_FILE_TAP, (struct region_owner) { TAP_MAGIC, pid },
			    &c->tap_bytes);
	if (c->tap && (c->tap->worker_count > WORKERS_MAX ||
		       c->tap_bytes != tap_region_bytes(c->tap->worker_count))) {
		munmap(c->tap, c->tap_bytes);
		c->tap = NULL;
	}
	if (c->tap)
		set_tap_level(c, TAP_NOTHING); /* reset what a previous cairnd requested */
}

/* Allocate the rings' backing store. A worker would get SIGBUS if a page could not be backed. */
static int allocate_rings(const struct capture *c, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	struct tap_region head;

	if (!c->tap)
		return problem_set(p, PROBLEM_API_NO_SERVICE,
				   "the dataplane is not running, or its release does not support "
				   "top and trace");
	config_runtime_path(c->config, CTL_FILE_TAP, path);
	int fd = open(path, O_RDWR | O_CLOEXEC);
	int error = fd < 0 ? errno : ESTALE;
	if (fd >= 0 && read(fd, &head, sizeof(head)) == (ssize_t)sizeof(head) &&
	    head.pid == c->tap->pid)
		error = posix_fallocate(fd, 0, (off_t)c->tap_bytes);
	if (fd >= 0)
		close(fd);
	if (error == 0)
		return 0;
	return problem_set(p, error == ENOSPC ? PROBLEM_DISK_FULL : PROBLEM_RUNTIME_UNUSABLE,
			   "%s needs %zu MiB: %s", path, c->tap_bytes >> 20, strerror(error));
}

/* Drain about `bytes` from a worker's ring. Returns the next record's time, or 0 if empty. */
static uint64_t drain(struct capture *c, uint32_t worker, uint32_t bytes)
{
	struct capture_worker *w = &c->worker[worker];
	struct tap_ring *ring = &c->tap->ring[worker];
	struct spans_source from = { worker, w->waited_us[1], waited_us(w) };
	uint64_t received = frames_of(ring);
	const struct tap_record *r;

	w->waited_us[1] = w->waited_us[0];
	w->waited_us[0] = from.after_us;
	c->frames.received += received - w->received;
	w->received = received;
	for (uint32_t taken = 0; (r = tap_first(ring)) != NULL && taken < bytes;
	     tap_drop(ring, r)) {
		taken += (uint32_t)sizeof(*r) + r->bytes;
		w->in_gap = false;
		c->frames.seen += r->kind == TAP_RX &&
				  ((const uint8_t *)(r + 1))[WIRE_KIND_AT] == WIRE_REQUEST;
		if (r->kind == TAP_GAP)
			gap(c, worker);
		if (c->top.busiest)
			busiest_add(c->top.busiest, r);
		if (c->trace.spans)
			spans_add(c->trace.spans, &from, r);
	}
	if (!r && ring->full && !w->in_gap) { /* the gap marker arrives only with the next record */
		gap(c, worker);
		w->in_gap = true;
	}
	return r ? r->at_ns : 0;
}

static void drain_all(struct capture *c, uint64_t now_ns, uint32_t bytes)
{
	c->seen_ns = now_ns;
	for (uint32_t i = 0; c->tap && c->want != TAP_NOTHING && i < c->tap->worker_count; i++) {
		uint64_t left_ns = drain(c, i, bytes);

		if (left_ns != 0)
			c->seen_ns = min_u64(c->seen_ns, left_ns);
	}
}

/* Set the tap to the level that the active consumers need, and schedule the next poll. */
static void adjust(struct capture *c, uint64_t now_ns)
{
	enum tap_want want = c->trace.spans ? TAP_ALL : c->top.busiest ? TAP_CLIENTS : TAP_NOTHING;
	/* Just after startup the worker threads do not exist yet, so retry opening their stats. */
	bool blind = want == TAP_ALL && c->worker[0].wait_fd < 0;
	struct problem p;

	if (c->tap && (want != c->want || blind) &&
	    (c->want != TAP_NOTHING || allocate_rings(c, &p) == 0))
		set_tap_level(c, want);
	c->due_ns = want == TAP_NOTHING			     ? 0
		    : want == TAP_ALL && c->seen_ns < now_ns ? now_ns
							     : now_ns + PAUSE_NS;
}

static void end_trace(struct capture *c)
{
	free(c->trace.spans);
	c->trace.spans = NULL;
}

void capture_poll(struct capture *c, int pid, uint64_t now_ns)
{
	if (now_ns < c->due_ns)
		return;
	drain_all(c, now_ns, POLL_BYTES);
	attach(c, pid);
	if (c->top.busiest)
		applications_take_samples(c->applications, c->top.until_ns, sampled_add,
					  &c->top.sampled);
	if (c->top.busiest && now_ns >= c->top.until_ns) {
		sampled_report(&c->top.sampled, 0, NULL);
		free(c->top.busiest);
		json_decref(c->top.response);
		memset(&c->top, 0, sizeof(c->top));
	}
	if (now_ns >= c->trace.until_ns)
		end_trace(c);
	adjust(c, now_ns);
}

static struct packet_owner owner_of(const struct capture *c)
{
	return (struct packet_owner) { c->config->cluster_id, (uint8_t)c->config->node_id };
}

/* The fraction of received frames that were captured since the given snapshot. */
static double captured_fraction(const struct capture *c, const struct capture_frames *since)
{
	uint64_t received = c->frames.received - since->received,
		 seen = c->frames.seen - since->seen;

	return seen >= received ? 1 : (double)seen / (double)received;
}

/* Build a response. Steals the reference to `more`. */
static json_t *make_response(const struct capture *c, const char *schema, double seen, json_t *more)
{
	json_t *answer = api_answer(schema);

	api_set(answer, CTL_FIELD_NODE, json_integer((json_int_t)c->config->node_id));
	api_set(answer, "seen_permille", json_integer((json_int_t)(1000 * seen + 0.5)));
	json_object_update_new(answer, more);
	return answer;
}

static void *fail_memory(struct problem *p)
{
	problem_set(p, PROBLEM_NO_MEMORY, "cairnd is out of memory");
	problem_cure(p, "free some memory on that machine");
	return NULL;
}

json_t *capture_top(struct capture *c, uint64_t now_ns, struct problem *p)
{
	struct packet_owner owner = owner_of(c);
	double seen = captured_fraction(c, &c->top.frames),
	       seconds = (double)(now_ns - c->top.since_ns) / NSEC_PER_SEC;

	if (c->want == TAP_NOTHING && allocate_rings(c, p) < 0)
		return NULL;
	c->top.until_ns = now_ns + CAPTURE_TOP_NS;
	if (c->top.busiest && now_ns < c->top.since_ns + WINDOW_NS)
		return json_incref(c->top.response);
	if (!c->top.busiest && !(c->top.busiest = busiest_new(&owner)))
		return fail_memory(p);
	applications_take_samples(c->applications, c->top.until_ns,
				  c->top.since_ns ? sampled_add : NULL, &c->top.sampled);
	json_decref(c->top.response);
	c->top.response = make_response(
		c, CTL_SCHEMA_TOP, c->top.since_ns ? seen : 0,
		busiest_report(c->top.busiest, c->seen_ns, seen > 0 ? 1 / seen / seconds : 0));
	sampled_report(&c->top.sampled, 1 / seconds, c->top.response);
	c->top.since_ns = now_ns;
	c->top.frames = c->frames;
	adjust(c, now_ns);
	return json_incref(c->top.response);
}

int capture_trace(struct capture *c, const struct spans_filter *filter, uint64_t now_ns,
		  uint64_t until_ns, struct problem *p)
{
	struct packet_owner owner = owner_of(c);

	if (allocate_rings(c, p) < 0)
		return -EINVAL;
	end_trace(c);
	drain_all(c, now_ns, TAP_RING_BYTES); /* records queued for top predate the trace */
	c->trace.spans = spans_new(&owner, filter);
	if (!c->trace.spans) {
		fail_memory(p);
		return -EINVAL;
	}
	c->trace.number = now_ns;
	c->trace.broken = false;
	c->trace.until_ns = until_ns;
	c->trace.frames = c->frames;
	adjust(c, now_ns);
	return 0;
}

json_t *capture_trace_end(struct capture *c, uint64_t number, uint64_t now_ns, uint64_t unix_ns,
			  struct problem *p)
{
	json_t *answer;

	if (!c->trace.spans || number != c->trace.number) {
		problem_set(p, PROBLEM_API_NO_TRACE,
			    "the trace no longer exists: a newer trace replaced it, or cairnd "
			    "restarted");
		return NULL;
	}
	drain_all(c, now_ns, TAP_RING_BYTES);
	answer = make_response(
		c, CTL_SCHEMA_TRACE, captured_fraction(c, &c->trace.frames),
		spans_report(c->trace.spans, c->seen_ns, unix_ns - (now_ns - c->seen_ns)));
	api_set(answer, "restarted", json_boolean(c->trace.broken));
	end_trace(c);
	adjust(c, now_ns);
	return answer;
}
