/* SPDX-License-Identifier: Apache-2.0 */
/* The pending events, virtual time, and the effect of each deviation. */
#include "replication/core/wire/raft_wire.h"
#include "tests/model/sequencer/model.h"

#define EVENTS_MAX 1024u
#define FRAMES_MAX 1024u
#define SLOT_BYTES round_up(NETDEV_FRAME_MAX, 64)
#define TICK_NS	   (MS / 4) /* timers are rounded up to this */
#define INSTANT_NS 1u
#define BRIEF_NS   (3 * MS / 2)
#define LONG_NS	   (14 * MS)

#define BIT(deviation) (1u << (deviation))

enum pending_kind { FRAME, FLUSH, WAKE };

struct pending {
	enum pending_kind kind;
	uint8_t from, node, worker;
	bool is_choice; /* the search may deviate here; false for periodic work */
	uint32_t bytes;
	uint8_t *frame;
	uint64_t due_ns;
};

uint64_t now_ns = MS;

static struct events {
	uint32_t count, selected;
	bool had_failure;
	bool follows_flush;		       /* the last choice that has run was a flush */
	uint8_t flushed_node;		       /* of the last flush */
	uint64_t healthy_ns;		       /* when the last deviation ends */
	uint64_t start_ns[NODES];	       /* of a node that is down */
	uint64_t cut_ns[NODES + 1][NODES + 1]; /* by sender and receiver: until when */
	uint64_t stall_ns[NODES + 1][WORKERS], disk_ns[NODES][WORKERS];
	struct pending *events;
	uint8_t *pool;
	uint32_t free_count;
	uint16_t free[FRAMES_MAX];
} s;

void events_create(void)
{
	snapshot_include(&now_ns, sizeof(now_ns));
	snapshot_include(&s, sizeof(s));
	s.events = snapshot_allocate(EVENTS_MAX * sizeof(*s.events));
	s.pool = snapshot_allocate((size_t)FRAMES_MAX * SLOT_BYTES);
	for (; s.free_count < FRAMES_MAX; s.free_count++)
		s.free[s.free_count] = (uint16_t)s.free_count;
}

/* ---- frames ---------------------------------------------------------------------------------- */

uint8_t *events_allocate_frame(void)
{
	must(s.free_count != 0);
	return s.pool + (size_t)s.free[--s.free_count] * SLOT_BYTES;
}

/* NOLINTNEXTLINE(readability-non-const-parameter) */
void events_free_frame(uint8_t *frame)
{
	if (frame)
		s.free[s.free_count++] = (uint16_t)((frame - s.pool) / SLOT_BYTES);
}

static const char *const wire_names[] = {
	[WIRE_INV] = "INV",	      [WIRE_ACK] = "ACK",	[WIRE_VAL] = "VAL",
	[WIRE_OFFER] = "OFFER",	      [WIRE_WANT] = "WANT",	[WIRE_PIECE] = "PIECE",
	[WIRE_MANIFEST] = "MANIFEST", [WIRE_GET] = "GET",	[WIRE_PUT] = "PUT",
	[WIRE_DEL] = "DEL",	      [WIRE_INCR] = "INCR",	[WIRE_EDIT] = "EDIT",
	[WIRE_EDIT_DEL] = "EDIT_DEL", [WIRE_UNLOCK] = "UNLOCK", [WIRE_CAS] = "CAS",
	[WIRE_RESULT] = "RESULT",     [WIRE_VALUES] = "VALUES", [WIRE_GET_MANY] = "GET_MANY",
	[WIRE_TXN] = "TXN",	      [WIRE_COPY] = "COPY",
};

static const char *raft_name(const struct raft_message *m)
{
	if (m->type == RAFT_APPEND || m->type == RAFT_APPEND_ACK)
		return m->type == RAFT_APPEND ? "APPEND" : "APPEND_ACK";
	if (m->type == RAFT_HEARTBEAT && m->id == 0)
		return "COMMIT";
	return m->type == RAFT_TYPE_USER ? "FORWARD" : NULL;
}

/* Names the first message of the frame that concerns keys. Returns NULL if there is none. */
static const char *name_of(const struct pending *e)
{
	uint32_t offset = WIRE_HEADER_BYTES;
	const char *name = NULL;
	struct raft_message raft;
	struct frame_info f;
	struct wire_message m;
	struct wire_header h;

	if (!frame_is_udp(e->frame, e->bytes, &f) ||
	    wire_header_decode(f.payload, f.payload_bytes, &h) != WIRE_OK || h.kind == WIRE_PATH ||
	    h.shard == WIRE_SHARD_VIEW)
		return NULL;
	while (!name && offset < f.payload_bytes && h.kind == WIRE_RAFT) {
		must(raft_message_decode(f.payload, f.payload_bytes, &offset, &raft) == WIRE_OK);
		name = raft_name(&raft);
	}
	while (!name && offset < f.payload_bytes) {
		must(wire_message_decode(f.payload, f.payload_bytes, h.kind, &offset, &m) ==
		     WIRE_OK);
		name = m.type < ARRAY_LEN(wire_names) ? wire_names[m.type] : NULL;
	}
	return name;
}

static void note(const char *verb, const struct pending *e)
{
	static const char *const names[] = { "n0", "n1", "n2", "the client" };

	if (!search_is_tracing)
		return;
	if (e->node == CLIENT)
		search_note("%s%s from %s to the client", verb, name_of(e), names[e->from]);
	else if (e->kind == FRAME)
		search_note("%s%s from %s to %s, worker %u", verb, name_of(e), names[e->from],
			    names[e->node], e->worker);
	else
		search_note("%s%s of %s, worker %u", verb, e->kind == FLUSH ? "flush" : "poll",
			    names[e->node], e->worker);
}

/* ---- the list of events ---------------------------------------------------------------------- */

static struct pending *add(enum pending_kind kind, uint8_t node, uint8_t worker)
{
	must(s.count < EVENTS_MAX);
	s.events[s.count] = (struct pending) { kind, .node = node, .worker = worker };
	return &s.events[s.count++];
}

static struct pending take(uint32_t index)
{
	const struct pending e = s.events[index];

	memmove(s.events + index, s.events + index + 1, (--s.count - index) * sizeof(e));
	return e;
}

void events_frame(uint8_t from, uint8_t to, const uint8_t *frame, uint32_t bytes)
{
	struct pending *e;

	if (now_ns < s.cut_ns[from][to] || (to != CLIENT && !cluster_worker(to, 0)))
		return;
	e = add(FRAME, to, to == CLIENT ? 0 : cluster_worker_of(frame));
	e->from = from;
	e->bytes = bytes;
	e->frame = events_allocate_frame();
	memcpy(e->frame, frame, bytes);
	e->is_choice = name_of(e) != NULL;
}

void events_flush(uint8_t node, uint8_t worker)
{
	add(FLUSH, node, worker)->is_choice = true;
}

/* Removes the worker's pending poll. Returns whether it was a choice. */
static bool cancel_wake(uint8_t node, uint8_t worker)
{
	for (uint32_t i = 0; i < s.count; i++)
		if (s.events[i].kind == WAKE && s.events[i].node == node &&
		    s.events[i].worker == worker)
			return take(i).is_choice;
	return false;
}

static void wake(uint8_t node, uint8_t worker, bool is_choice)
{
	is_choice |= cancel_wake(node, worker);
	add(WAKE, node, worker)->is_choice = is_choice;
}

static uint64_t due_ns(const struct pending *e)
{
	return max_u64(max_u64(e->due_ns, s.stall_ns[e->node][e->worker]),
		       e->kind == FLUSH ? s.disk_ns[e->node][e->worker] : 0);
}

bool events_select(void)
{
	for (s.selected = 0; s.selected < s.count; s.selected++)
		if (due_ns(&s.events[s.selected]) <= now_ns)
			return true;
	return false;
}

/* ---- running --------------------------------------------------------------------------------- */

static uint64_t until(uint64_t ns)
{
	s.had_failure |= ns == LONG_NS;
	s.healthy_ns = max_u64(s.healthy_ns, now_ns + ns);
	return now_ns + ns;
}

static void crash(uint8_t node, uint64_t ns)
{
	cluster_stop(node);
	for (uint32_t i = s.count; i-- > 0;)
		if (s.events[i].node == node)
			events_free_frame(take(i).frame);
	memset(s.stall_ns[node], 0, sizeof(s.stall_ns[node]));
	memset(s.disk_ns[node], 0, sizeof(s.disk_ns[node]));
	s.start_ns[node] = until(ns);
	s.had_failure = true;
}

/* A poll is a choice if it continues the work of one, or installs a view. */
static void run_worker(const struct pending *e)
{
	struct worker *w = cluster_worker(e->node, e->worker);
	uint32_t epoch = worker_epoch(w), above, work;
	bool is_choice;

	if (e->kind == FLUSH)
		disk_flush(cluster_disk(e->node, e->worker));
	(void)cancel_wake(e->node, e->worker);
	work = cluster_poll(e->node, e->worker, e->frame, e->bytes);
	is_choice = e->is_choice || worker_epoch(w) != epoch;
	if (worker_has_news(w))
		wake(e->node, !e->worker, is_choice);
	if (work != 0 && worker_deadline_ns(w) <= now_ns)
		wake(e->node, e->worker, false);
	if (e->worker == 0 && worker_wants_restart(w, &above)) {
		search_note("n%u stops in order to restart", e->node);
		crash(e->node, TICK_NS);
	}
}

void events_run(void)
{
	const struct pending e = take(s.selected);

	if (e.is_choice) {
		note("", &e);
		s.follows_flush = e.kind == FLUSH;
	}
	if (e.kind == FLUSH)
		s.flushed_node = e.node;
	if (e.node != CLIENT) {
		run_worker(&e);
		return;
	}
	workload_poll(e.from, e.frame, e.bytes);
	events_free_frame(e.frame);
}

static uint64_t timer_ns(uint64_t deadline_ns)
{
	uint64_t at_ns = max_u64(min_u64(deadline_ns, now_ns + LONG_NS), now_ns + 1);

	return (at_ns + TICK_NS - 1) / TICK_NS * TICK_NS;
}

void events_wait(void)
{
	uint64_t next_ns = timer_ns(workload_deadline_ns()), timers_ns[NODES][WORKERS];

	for (uint32_t i = 0; i < s.count; i++)
		next_ns = min_u64(next_ns, due_ns(&s.events[i]));
	for (uint8_t i = 0; i < NODES * WORKERS; i++) {
		uint8_t node = i / WORKERS, worker = i % WORKERS;
		const struct worker *w = cluster_worker(node, worker);

		timers_ns[node][worker] = timer_ns(w ? worker_deadline_ns(w) : s.start_ns[node]);
		next_ns = min_u64(next_ns, timers_ns[node][worker]);
	}
	now_ns = next_ns;
	for (uint8_t i = 0; i < NODES * WORKERS; i++) {
		uint8_t node = i / WORKERS, worker = i % WORKERS;

		if (timers_ns[node][worker] > now_ns)
			continue;
		if (!cluster_worker(node, worker) && now_ns >= s.start_ns[node])
			cluster_start(node);
		if (cluster_worker(node, worker))
			wake(node, worker, false);
	}
	workload_poll(0, NULL, 0);
}

bool events_is_healthy(void)
{
	return now_ns >= s.healthy_ns;
}

bool events_had_failure(void)
{
	return s.had_failure;
}

/* ---- deviations ------------------------------------------------------------------------------ */

/* Only the disks and the client survive a power failure, so it matters only when they change. */
uint16_t events_deviations(uint8_t *ret_node)
{
	const struct pending *e = &s.events[s.selected];
	uint32_t kinds = BIT(REORDER) | (workload_has_waiting() ? BIT(START) : 0);

	*ret_node = e->node == CLIENT ? e->from : e->node;
	if (e->kind != WAKE)
		kinds |= BIT(DELAY) | BIT(DELAY_LONG);
	if (e->kind == FRAME)
		kinds |= BIT(LOSE) | BIT(CUT) | BIT(CUT_LONG);
	if (e->kind == FLUSH)
		kinds |= BIT(RESTART_KEPT);
	if (s.follows_flush || e->node == CLIENT)
		kinds |= BIT(POWER) | BIT(POWER_CACHED);
	if (e->node != CLIENT)
		kinds |= BIT(STALL) | BIT(STALL_LONG);
	if (cluster_worker(*ret_node, 0))
		kinds |= BIT(RESTART) | BIT(CRASH);
	return e->is_choice ? (uint16_t)kinds : 0;
}

static void delay(struct pending *e, uint64_t ns)
{
	if (e->kind == FRAME)
		e->due_ns = until(ns);
	else
		(e->kind == FLUSH ? s.disk_ns : s.stall_ns)[e->node][e->worker] = until(ns);
}

static void cut(uint8_t from, uint8_t to, uint64_t ns)
{
	s.cut_ns[from][to] = until(ns);
	for (uint32_t i = s.count; i-- > s.selected;)
		if (s.events[i].kind == FRAME && s.events[i].from == from && s.events[i].node == to)
			events_free_frame(take(i).frame);
}

/* A node that crashes at its response to the client has not sent that response. */
static void crash_at(const struct pending *e, uint64_t ns)
{
	uint8_t node = e->node == CLIENT ? e->from : e->node;

	if (e->node == CLIENT)
		events_free_frame(take(s.selected).frame);
	crash(node, ns);
}

static const struct {
	const char *verb;
	uint64_t ns;
} deviations[DEVIATION_COUNT] = {
	[START] = { "* an operation starts before: ", 0 },
	[REORDER] = { "* reordered: ", INSTANT_NS },
	[DELAY] = { "* delayed: ", BRIEF_NS },
	[DELAY_LONG] = { "* delayed for long: ", LONG_NS },
	[LOSE] = { "* lost: ", 0 },
	[CUT] = { "* the link is cut at: ", BRIEF_NS },
	[CUT_LONG] = { "* the link is cut for long at: ", LONG_NS },
	[STALL] = { "* the worker stalls before: ", BRIEF_NS },
	[STALL_LONG] = { "* the worker stalls for long before: ", LONG_NS },
	[RESTART] = { "* the node restarts before: ", TICK_NS },
	[RESTART_KEPT] = { "* the node restarts during: ", TICK_NS },
	[CRASH] = { "* the node crashes before: ", LONG_NS },
	[POWER] = { "* the power fails before: ", TICK_NS },
	[POWER_CACHED] = { "* the power fails, and the last node to flush loses a write, before: ",
			   TICK_NS },
};

void events_deviate(enum deviation deviation)
{
	struct pending *e = &s.events[s.selected];
	uint8_t node = e->node == CLIENT ? e->from : e->node;
	uint64_t ns = deviations[deviation].ns;

	note(deviations[deviation].verb, e);
	switch (deviation) {
	case START:
		workload_start_next();
		break;
	case REORDER:
	case DELAY:
	case DELAY_LONG:
		delay(e, ns);
		break;
	case LOSE:
		events_free_frame(take(s.selected).frame);
		break;
	case CUT:
	case CUT_LONG:
		cut(e->from, e->node, ns);
		break;
	case STALL:
	case STALL_LONG:
		s.stall_ns[e->node][e->worker] = until(ns);
		break;
	case RESTART_KEPT:
		disk_flush(cluster_disk(node, e->worker));
		crash(node, ns);
		break;
	case RESTART:
	case CRASH:
		crash_at(e, ns);
		break;
	case POWER:
	case POWER_CACHED:
		for (uint8_t n = 0; n < NODES; n++)
			crash(n, ns);
		if (deviation == POWER_CACHED)
			disk_revert(cluster_disk(s.flushed_node, 0));
		break;
	case DEVIATION_COUNT:
		break;
	}
}
