/* SPDX-License-Identifier: Apache-2.0 */
/* The operations of a libcairn handle: the client core (core.h) on a UDP socket (datagrams.c). */
#include "dataplane/client/core/lease/lease.h"
#include "dataplane/client/core/log/clog.h"
#include "dataplane/client/core/pacing.h"
#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"
#include "dataplane/client/handle/long_compare.h"
#include "replication/core/expiry/lease_record.h"

#include <stdlib.h>
#include <time.h>

#define NS_PER_S  1000000000ull
#define NS_PER_MS 1000000ull
#define UPKEEP_NS 100000u /* how often an idle handle that polls does its upkeep */

_Static_assert((int)CAIRN_OK == STATUS_OK, "same numbers");
_Static_assert((int)CAIRN_NOT_FOUND == STATUS_NOT_FOUND, "same numbers");
_Static_assert((int)CAIRN_CONFLICT == STATUS_CONFLICT, "same numbers");
_Static_assert((int)CAIRN_BUSY == STATUS_BUSY, "same numbers");
_Static_assert((int)CAIRN_NO_SPACE == STATUS_NO_SPACE, "same numbers");
_Static_assert(CAIRN_UNDECIDED == CLIENT_UNDECIDED, "same numbers");
_Static_assert((int)CAIRN_NOT_SERVING == STATUS_NOT_SERVING, "same numbers");
_Static_assert((int)CAIRN_TOO_LARGE == STATUS_TOO_LARGE, "same numbers");
_Static_assert((int)CAIRN_DENIED == STATUS_DENIED, "same numbers");
_Static_assert((int)CAIRN_UNKNOWN == STATUS_UNKNOWN, "same numbers");
_Static_assert((int)CAIRN_NOT_A_NUMBER == STATUS_NOT_A_NUMBER, "same numbers");
_Static_assert((int)CAIRN_OVERFLOW == STATUS_OVERFLOW, "same numbers");
_Static_assert((int)CAIRN_BAD_REQUEST == STATUS_BAD_REQUEST, "same numbers");
_Static_assert((int)CAIRN_EVICTED == STATUS_EVICTED, "same numbers");
_Static_assert((int)CAIRN_OLD_RELEASE == STATUS_OLD_RELEASE, "same numbers");
_Static_assert((int)CAIRN_DURABILITY_MEMORY == DURABILITY_MEMORY, "same numbers");
_Static_assert((int)CAIRN_DURABILITY_QUORUM == DURABILITY_QUORUM, "same numbers");
_Static_assert((int)CAIRN_DURABILITY_ALL == DURABILITY_ALL, "same numbers");
_Static_assert(CAIRN_KEY_BYTES_MAX == KEY_BYTES_MAX, "same limit");
_Static_assert(CAIRN_VALUE_BYTES_MAX == VALUE_BYTES_MAX, "same limit");
_Static_assert(CAIRN_LARGE_BYTES_MAX == BODY_BYTES_MAX, "same limit");
_Static_assert(CAIRN_COMPARE_BYTES_MAX == VALUE_BYTES_MAX - META_REFERENCE_BYTES,
	       "beside a reference");
_Static_assert(CAIRN_EDIT_BYTES_MAX == EDIT_BYTES_MAX, "same limit");
_Static_assert(CAIRN_TIME_MAX / NS_PER_MS < DEADLINE_MS_MAX, "within that limit");
_Static_assert((int)CAIRN_IF_VALUE == EDIT_IF_VALUE, "same numbers");
_Static_assert((int)CAIRN_CHANGE_ADD == EDIT_ADD, "same numbers");
_Static_assert((int)CAIRN_EXPIRY_FIRST == EDIT_FIRST, "same numbers");
_Static_assert(CAIRN_SERVERS_MAX + NODES_MAX <= CLIENT_SERVERS_MAX, "those told of, too");
_Static_assert(CAIRN_OPERATIONS_MAX < CLIENT_OPS_MAX, "transactions need the rest");
_Static_assert(CAIRN_ANY_SERVER == CLIENT_NODE_UNKNOWN, "no node has this number");
/* Programs bring these along, and older ones know fewer fields: sizes and offsets stay. */
_Static_assert(offsetof(struct cairn_op, guard) == 96, "what only CAIRN_EDIT may read");
_Static_assert(sizeof(struct cairn_options) == 56, "interface");
_Static_assert(sizeof(struct cairn_result) == 904, "interface");
_Static_assert(offsetof(struct cairn_result, value) == 52, "interface");
_Static_assert(offsetof(struct cairn_result, node) == 900, "what was padding");

/* With the time in which the machine sleeps: nodes go on meanwhile, and forget. */
uint64_t client_clock_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_BOOTTIME, &t);
	return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

static uint64_t add_saturated(uint64_t a, uint64_t b)
{
	return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

/*
 * go_on: what is due, and what is to be sent. Timers may have run out because the program was busy,
 * or stopped, at any place: those count that had run out before the socket was found empty.
 */
static void go_on(struct cairn *c)
{
	uint64_t due_ns = c->now_ns;

	if (client_core_deadline_ns(c->core) <= due_ns)
		datagrams_receive(c, true);
	server_list_poll(c);
	client_core_tick(c->core, due_ns);
	if (c->txns ||
	    (locked_reads_are_offered(locked_reads_of(c->core)) && client_coordinator(c))) {
		client_check_fork(c);
		txn_client_poll(c->txns, c->now_ns);
	}
	if (c->watches) {
		client_check_fork(c);
		watch_client_poll(c->watches, c->now_ns);
	}
	if (c->logs) {
		client_check_fork(c);
		clog_client_poll(c->logs, c->now_ns);
	}
	if (c->leases)
		lease_client_poll(c->leases, c->now_ns);
	datagrams_send(c);
	c->unsent = false;
	c->upkeep_ns = c->now_ns;
}

/* ---- operations ---- */

static uint32_t next_server(const struct cairn *c, uint32_t server)
{
	do {
		server = (server + 1) % c->place_count;
	} while ((c->used & 1u << server) == 0);
	return server;
}

static const enum wire_type wire_types[] = {
	[CAIRN_GET] = WIRE_GET,		 [CAIRN_PUT] = WIRE_PUT,   [CAIRN_DEL] = WIRE_DEL,
	[CAIRN_CAS] = WIRE_CAS,		 [CAIRN_INCR] = WIRE_INCR, [CAIRN_CAS_VALUE] = WIRE_CASV,
	[CAIRN_DEL_VERSION] = WIRE_DELV, [CAIRN_EDIT] = WIRE_EDIT, [CAIRN_TTL] = WIRE_GET,
};

static bool writes(const struct cairn_op *op)
{
	if (op->kind == CAIRN_EDIT)
		return op->change == CAIRN_CHANGE_PUT || op->change == CAIRN_CHANGE_SPLICE;
	return op->kind == CAIRN_PUT || op->kind == CAIRN_CAS || op->kind == CAIRN_CAS_VALUE;
}

/* compared: bytes of the old value that the request carries. */
static size_t compared(const struct cairn_op *op)
{
	bool edit = op->kind == CAIRN_EDIT && op->guard == CAIRN_IF_VALUE;

	return edit || op->kind == CAIRN_CAS_VALUE ? op->compare.bytes : 0;
}

/* is_large: its value does not fit the request. */
static bool is_large(const struct cairn_op *op)
{
	return writes(op) && op->value.bytes > VALUE_BYTES_MAX;
}

static bool is_too_large(const struct cairn_op *op)
{
	size_t bytes = is_large(op) ? META_REFERENCE_BYTES : writes(op) ? op->value.bytes : 0;
	bool values_fit = compared(op) <= VALUE_BYTES_MAX - bytes || long_compare_is_needed(op);
	bool payload_fits = !is_large(op) || op->value.bytes <= BODY_BYTES_MAX;

	if (op->key.bytes > KEY_BYTES_MAX || !values_fit || !payload_fits)
		return true;
	if (op->kind != CAIRN_EDIT)
		return false;
	bool is_large_splice = is_large(op) && op->change != CAIRN_CHANGE_PUT;

	return op->key.bytes + compared(op) + bytes > EDIT_BYTES_MAX || is_large_splice;
}

static bool is_bad_edit(const struct cairn_op *op)
{
	/* A result says 0 for "no deadline": who writes that back does not mean "now". */
	if (op->time_ns == 0 && (op->expiry == CAIRN_EXPIRY_IN || op->expiry == CAIRN_EXPIRY_FIRST))
		return true;
	/* A restore writes the mark of a lease as a date. */
	bool marks = op->expiry == CAIRN_EXPIRY_AT && lease_is_mark(op->time_ns / NS_PER_MS);

	return (unsigned)op->guard > CAIRN_IF_VALUE || (unsigned)op->change > CAIRN_CHANGE_ADD ||
	       (unsigned)op->expiry > CAIRN_EXPIRY_FIRST ||
	       (op->expiry >= CAIRN_EXPIRY_IN && op->time_ns > CAIRN_TIME_MAX && !marks);
}

static struct edit edit_of_op(const struct cairn_op *op)
{
	struct edit edit = { .guard = (uint8_t)op->guard,
			     .change = (uint8_t)op->change,
			     .timing = (uint8_t)op->expiry };

	if (op->change == CAIRN_CHANGE_ADD)
		edit.number = op->delta;
	if (op->change == CAIRN_CHANGE_SPLICE)
		edit.number = op->offset == CAIRN_AT_END ? EDIT_AT_END : (int64_t)op->offset;
	if (op->expiry >= CAIRN_EXPIRY_IN)
		edit.deadline.due_ms = (op->time_ns + NS_PER_MS - 1) / NS_PER_MS;
	return edit;
}

/* place_of: where the operation begins; *ret_any: another server will do, too. NONE: no server. */
static uint32_t place_of(const struct cairn *c, const struct cairn_op *op, bool *ret_any)
{
	uint32_t place = op->server & 0xff;

	*ret_any = true;
	if (op->server == CAIRN_ANY_SERVER)
		return c->current;
	if (op->server == CAIRN_SPREAD)
		return CLIENT_SPREAD;
	*ret_any = op->server >> 8 != 0;
	if (op->server > CAIRN_BEGIN_AT(0xffu) || place >= c->entry_count)
		return NONE;
	if (c->server[place].ip != 0)
		return place;
	return *ret_any && c->server[place].named ? c->current : NONE;
}

static enum cairn_status submit_check(const struct cairn *c, const struct cairn_op *op)
{
	bool version = op->kind == CAIRN_CAS || op->kind == CAIRN_DEL_VERSION ||
		       (op->kind == CAIRN_EDIT && op->guard == CAIRN_IF_VERSION);

	if (op->kind < CAIRN_GET || op->kind > CAIRN_TTL || op->key.bytes == 0 ||
	    (op->kind == CAIRN_EDIT && is_bad_edit(op)))
		return CAIRN_BAD_REQUEST;
	if (version &&
	    (op->expected.node > UINT8_MAX || op->expected.incarnation > INCARNATION_MAX))
		return CAIRN_BAD_REQUEST;
	if (is_too_large(op))
		return CAIRN_TOO_LARGE;
	return c->open == c->slot_count ? CAIRN_BUSY : CAIRN_OK;
}

/*
 * look_at_clock: many operations begin in one tick of the kernel's clock, and the exact time costs
 * as much as a good part of one. Who gives an operation a second or more, and a server ten ticks or
 * more to answer, does not miss one.
 */
static void look_at_clock(struct cairn *c, uint64_t timeout_ns)
{
	struct timespec tick;
	uint64_t tick_ns;

	clock_gettime(CLOCK_MONOTONIC_COARSE, &tick);
	tick_ns = (uint64_t)tick.tv_sec * NS_PER_S + (uint64_t)tick.tv_nsec;
	if (timeout_ns < NS_PER_S || c->short_timeouts || c->tick_ns != tick_ns)
		c->now_ns = client_clock_ns();
	c->tick_ns = tick_ns;
}

uint32_t client_begin(struct cairn *c, struct client_op *op, uint64_t tag, enum cairn_kind kind)
{
	uint32_t slot = c->slot_free;
	struct slot *s = &c->slots[slot];

	client_check_fork(c);
	op->tag = slot;
	look_at_clock(c, op->timeout_ns ? op->timeout_ns : c->timeout_ns);
	must(client_core_submit(c->core, op, c->now_ns) == STATUS_OK);
	c->slot_free = s->next;
	*s = (struct slot) { .tag = tag, .kind = (uint8_t)kind };
	c->open++;
	c->unsent = true;
	return slot;
}

/* `room` receives the value of a GET, unless it is NULL. A value with a splice is not copied. */
static enum cairn_status submit(struct cairn *c, const struct cairn_op *op, void *room,
				size_t bytes, uint16_t splice_bytes)
{
	enum cairn_status status = submit_check(c, op);
	bool large = is_large(op), any;
	uint32_t place = place_of(c, op, &any), slot;
	struct client_op *out = &c->submitted;
	void *copy = NULL;

	if (place == NONE)
		return CAIRN_BAD_REQUEST;
	if (status != CAIRN_OK)
		return status;
	if (large && splice_bytes == 0) {
		copy = malloc(op->value.bytes);
		if (!copy)
			return CAIRN_BUSY;
		memcpy(copy, op->value.data, op->value.bytes);
	}
	out->type = wire_types[op->kind];
	out->server = (uint8_t)place;
	out->any = any;
	out->starts_there = op->server >> 8 == CAIRN_BEGIN_AT(0) >> 8;
	out->key = op->key.data;
	out->key_bytes = (uint32_t)op->key.bytes;
	out->value = op->value.data;
	out->value_bytes = large || !writes(op) ? 0 : (uint32_t)op->value.bytes;
	out->body = !large ? room : copy ? copy : (void *)(uintptr_t)op->value.data;
	out->splice_bytes = large ? splice_bytes : 0;
	out->body_bytes = (uint32_t)(large ? op->value.bytes : min_u64(bytes, BODY_BYTES_MAX));
	out->compare = op->compare.data;
	out->compare_bytes = (uint32_t)compared(op);
	out->expected =
		(struct op_ts) { op->expected.number, writer_make((uint8_t)op->expected.node,
								  op->expected.incarnation) };
	out->delta = op->delta;
	out->only_left = op->kind == CAIRN_TTL;
	out->undecided = c->undecided;
	out->timeout_ns = op->timeout_ns;
	if (op->kind == CAIRN_EDIT)
		out->edit = edit_of_op(op);
	if (long_compare_is_needed(op)) {
		uint64_t timeout_ns = op->timeout_ns ? op->timeout_ns : c->timeout_ns;

		copy = long_compare_begin(out, add_saturated(client_clock_ns(), timeout_ns));
		if (!copy)
			return CAIRN_BUSY;
	}
	slot = client_begin(c, out, op->tag, op->kind);
	c->slots[slot].is_long_compare = copy && !large;
	c->slots[slot].any = op->server == CAIRN_ANY_SERVER;
	c->slots[slot].copy = copy;
	c->slots[slot].room = room;
	c->slots[slot].room_bytes = bytes;
	return CAIRN_OK;
}

enum cairn_status cairn_submit(struct cairn *c, const struct cairn_op *op)
{
	return submit(c, op, NULL, 0, 0);
}

enum cairn_status cairn_submit_read(struct cairn *c, const struct cairn_op *op, void *room,
				    size_t bytes)
{
	return op->kind == CAIRN_GET && room ? submit(c, op, room, bytes, 0) : CAIRN_BAD_REQUEST;
}

enum cairn_status direct_submit_spliced(struct cairn *c, const struct cairn_op *op,
					uint16_t splice_bytes)
{
	return submit(c, op, NULL, 0, splice_bytes);
}

enum cairn_status direct_scan(struct cairn *c, const struct client_scan *s,
			      const struct cairn_op *op)
{
	struct client_op out = { .timeout_ns = op->timeout_ns };
	uint32_t place = place_of(c, op, &out.any);

	if (place == NONE || (!out.any && (c->used & 1u << place) == 0))
		return CAIRN_NOT_SERVING;
	if (!client_has_slot(c))
		return CAIRN_BUSY;
	out.server = (uint8_t)place;
	client_scan_ask(s, &out);
	client_begin(c, &out, op->tag, CAIRN_GET);
	return CAIRN_OK;
}

uint32_t direct_shard_count(const struct cairn *c)
{
	return client_core_shard_count(c->core);
}

void direct_send(struct cairn *c)
{
	c->now_ns = client_clock_ns();
	go_on(c);
}

static void result_fill(const struct cairn *c, struct cairn_result *r, const struct slot *s,
			const struct client_completion *done)
{
	r->tag = s->tag;
	r->kind = (enum cairn_kind)s->kind;
	r->status = (enum cairn_status)done->status;
	r->durability = (enum cairn_durability)done->durability;
	r->server = c->server[done->server].entry;
	r->node = done->node;
	r->version = (struct cairn_version) { done->ts.version, writer_node(done->ts.writer),
					      writer_incarnation(done->ts.writer) };
	r->number = done->number;
	if (done->status == STATUS_OK && (s->kind == CAIRN_GET || s->kind == CAIRN_TTL)) {
		if (lease_is_mark((uint64_t)r->number) && !c->reports_marks &&
		    !locked_reads_of(c->core)->for_backup)
			r->number = 0;
		r->number *= (int64_t)NS_PER_MS;
	}
	r->value_bytes = done->value_bytes;
	if (!done->is_body)
		memcpy(r->value, done->value, done->value_bytes);
	else if (done->value_bytes <= VALUE_BYTES_MAX)
		memcpy(r->value, s->room, done->value_bytes);
	if (!s->room || done->is_body || done->status != STATUS_OK)
		return;
	if (done->value_bytes <= s->room_bytes) {
		memcpy(s->room, done->value, done->value_bytes);
		return;
	}
	r->status = CAIRN_TOO_LARGE;
	r->number = done->value_bytes;
	r->value_bytes = 0;
}

/* prefer: later operations begin at the server that answered, or behind one that did not. */
static void prefer(struct cairn *c)
{
	enum status status = c->completion.status;
	bool has_failed = status == STATUS_NOT_SERVING || status == STATUS_UNKNOWN;

	if (!has_failed || client_is_undecided(status, c->completion.number))
		c->current = client_core_nearer(c->core, c->completion.server);
	else if (c->completion.server == c->current)
		c->current = next_server(c, c->current);
}

/* Returns true if the operation that has just ended continues with another request. */
static bool continues(struct cairn *c)
{
	const struct slot *s = &c->slots[c->completion.tag];

	if (!s->is_long_compare)
		return false;
	c->now_ns = client_clock_ns();
	struct client_op *op = long_compare_next(s->copy, &c->completion, c->now_ns);

	if (!op)
		return false;
	op->tag = c->completion.tag;
	must(client_core_submit(c->core, op, c->now_ns) == STATUS_OK);
	datagrams_send(c);
	return true;
}

/* Frees the slot of c->completion, and returns its index. */
static uint32_t end_operation(struct cairn *c, struct cairn_result *result)
{
	struct slot *s = &c->slots[c->completion.tag];

	if (s->any && !c->completion.to_leader)
		prefer(c);
	result_fill(c, result, s, &c->completion);
	free(s->copy);
	s->copy = NULL;
	s->next = c->slot_free;
	c->slot_free = (uint32_t)(s - c->slots);
	return c->slot_free;
}

static __attribute__((noinline)) void end_detached(struct cairn *c, struct detached *d)
{
	(void)end_operation(c, &d->result);
	d->is_done = true;
	d->to_leader = c->completion.to_leader;
	d->server = c->completion.server;
	d->done_ns = client_clock_ns();
	c->open--;
}

/* Takes the core's next result that is not detached, and its slot. Returns false without one. */
static bool take(struct cairn *c, struct cairn_result *result, uint32_t *ret_slot)
{
	while (client_core_complete(c->core, &c->completion)) {
		struct detached *d = c->slots[c->completion.tag].detached;

		if (continues(c))
			continue;
		if (!d) {
			*ret_slot = end_operation(c, result);
			return true;
		}
		end_detached(c, d);
	}
	return false;
}

/* result_copy: without the bytes of the value that are not there. */
static void result_copy(struct cairn_result *to, const struct cairn_result *from)
{
	memcpy(to, from,
	       offsetof(struct cairn_result, value) +
		       min_u32(from->value_bytes, CAIRN_VALUE_BYTES_MAX));
	to->node = from->node;
}

static bool take_kept(struct cairn *c, struct cairn_result *result)
{
	struct kept *k = c->kept_head;

	if (!k)
		return false;
	c->kept_head = k->next;
	if (!c->kept_head)
		c->kept_tail = &c->kept_head;
	result_copy(result, &k->result);
	k->next = c->kept_free;
	c->kept_free = k;
	return true;
}

void client_keep(struct cairn *c, const struct cairn_result *result)
{
	struct kept *k = c->kept_free;

	must(k != NULL);
	c->kept_free = k->next;
	result_copy(&k->result, result);
	k->next = NULL;
	*c->kept_tail = k;
	c->kept_tail = &k->next;
}

/* collect: results that are there, behind those that were kept. */
static uint32_t collect(struct cairn *c, struct cairn_result *results, uint32_t max)
{
	uint32_t count = 0, slot;

	while (count < max && take_kept(c, &results[count]))
		count++;
	while (count < max && take(c, &results[count], &slot))
		count++;
	return count;
}

/* Returns whether go_on has no work, unless there is input or a new operation. */
static bool is_up_to_date(const struct cairn *c)
{
	bool is_recent = c->now_ns - c->upkeep_ns < UPKEEP_NS;
	bool has_backlog = c->out.count != 0 || c->rings->paused;

	return is_recent && !has_backlog && client_core_deadline_ns(c->core) > c->now_ns;
}

/*
 * Exchanges datagrams for a handle that polls, and returns the number of results. Only the work
 * between a submission and its send, or between a response and its result, adds to the latency.
 * The upkeep therefore follows the send, and is left out while nothing happens.
 */
static uint32_t exchange_polling(struct cairn *c, struct cairn_result *results, uint32_t max)
{
	/* The caller may not return soon, so updates must not wait for their pace. */
	bool has_work = pacing_allow(c->core, false) || c->unsent;
	uint32_t count = 0;

	if (has_work) {
		c->now_ns = client_clock_ns();
		if (is_up_to_date(c))
			datagrams_send(c);
		else
			go_on(c);
	}
	if (datagrams_receive(c, false)) {
		has_work = true;
		count = collect(c, results, max);
	}
	if (count != 0 && client_core_open(c->core) == 0) {
		c->unsent = true; /* no operation waits for the upkeep, so the next call does it */
		return count;
	}
	if (!has_work && is_up_to_date(c))
		return 0;
	go_on(c);
	return count < max ? count + collect(c, &results[count], max - count) : count;
}

uint32_t cairn_poll(struct cairn *c, struct cairn_result *results, uint32_t max)
{
	uint32_t count = collect(c, results, max);
	/* Programs take one result after the other, and after waiting: the socket costs more. */
	bool receive = (count < max || max == 0) && !c->waited;

	c->waited = c->waited && count == max && max != 0;
	if (receive && client_polls(c)) {
		count += exchange_polling(c, count != 0 ? &results[count] : results, max - count);
	} else if (receive || c->unsent) {
		if (receive)
			datagrams_receive(c, false);
		else
			c->now_ns = client_clock_ns();
		(void)pacing_allow(c->core, false); /* the caller may not return soon */
		go_on(c);
		if (count < max)
			count += collect(c, &results[count], max - count);
	}
	must(c->open >= count);
	c->open -= count;
	return count;
}

/* ---- waiting ---- */

uint64_t cairn_sleep_ns(const struct cairn *c)
{
	uint64_t timer_ns;

	if (c->unsent || c->kept_head || client_core_finished(c->core) || client_has_forked(c) ||
	    client_has_transport(c))
		return 0;
	timer_ns = client_core_deadline_ns(c->core);
	if (c->rings->paused)
		timer_ns = min_u64(timer_ns, c->rings->pause_end_ns);
	if (timer_ns != UINT64_MAX)
		timer_ns -= min_u64(client_clock_ns(), timer_ns);
	return c->out.count ? min_u64(timer_ns, NS_PER_S / 1000) : timer_ns;
}

int cairn_wait(struct cairn *c, uint64_t timeout_ns)
{
	bool over = false;
	uint64_t end_ns;
	int status = 0;

	if (c->open == 0)
		return 0;
	if (c->kept_head)
		return 1;
	c->now_ns = client_clock_ns();
	end_ns = add_saturated(c->now_ns, timeout_ns);
	(void)pacing_allow(c->core, timeout_ns != 0);
	go_on(c);
	while (status == 0 && !over && !c->kept_head && !client_core_finished(c->core)) {
		over = c->now_ns >= end_ns;
		status = datagrams_wait(c, over ? 0 : end_ns - c->now_ns);
		go_on(c);
	}
	c->waited = c->kept_head || client_core_finished(c->core);
	return c->waited ? 1 : status;
}

/* place_among: of the operation that has just ended; count: it is none of these. */
static uint32_t place_among(const uint32_t *slots, uint32_t count, uint32_t slot)
{
	uint32_t i = 0;

	while (i < count && slots[i] != slot)
		i++;
	return i;
}

void client_collect(struct cairn *c, const uint32_t *slots, uint32_t count,
		    struct cairn_result *results)
{
	struct cairn_result result;
	uint32_t left = 0, slot;

	for (uint32_t i = 0; i < count; i++)
		left += slots[i] != NONE;
	c->now_ns = client_clock_ns();
	go_on(c);
	while (left > 0) {
		while (left > 0 && take(c, &result, &slot)) {
			uint32_t i = place_among(slots, count, slot);

			if (i == count) {
				client_keep(c, &result);
				continue;
			}
			result_copy(&results[i], &result);
			c->open--;
			left--;
		}
		if (left == 0)
			return;
		(void)datagrams_wait(c, UINT64_MAX);
		go_on(c);
	}
}

void client_begin_detached(struct cairn *c, struct client_op *op, struct detached *d)
{
	d->is_done = false;
	c->slots[client_begin(c, op, 0, CAIRN_GET)].detached = d;
}

/* Reads the socket before any timer runs, because the response may have arrived long ago. */
void client_await(struct cairn *c, const struct detached *d)
{
	struct cairn_result result;
	uint32_t slot;

	for (uint64_t timeout_ns = 0; !d->is_done; timeout_ns = UINT64_MAX) {
		(void)datagrams_wait(c, timeout_ns);
		go_on(c);
		while (take(c, &result, &slot))
			client_keep(c, &result);
	}
}

int client_step(struct cairn *c, uint64_t timeout_ns)
{
	struct cairn_result result;
	uint32_t slot;
	int status;

	while (take(c, &result, &slot))
		client_keep(c, &result);
	status = datagrams_wait(c, timeout_ns);
	go_on(c);
	return status;
}

void client_rest(struct cairn *c, uint64_t ns)
{
	uint64_t end_ns;

	c->now_ns = client_clock_ns();
	end_ns = c->now_ns + ns;
	go_on(c);
	while (c->now_ns < end_ns)
		(void)client_step(c, end_ns - c->now_ns);
}

void client_await_txn(struct cairn *c)
{
	go_on(c);
	while (c->awaited)
		(void)client_step(c, UINT64_MAX);
}

void client_await_watch(struct cairn *c, const struct watch *w, uint64_t timeout_ns)
{
	uint64_t end_ns;
	bool over = false;

	c->now_ns = client_clock_ns();
	end_ns = add_saturated(c->now_ns, timeout_ns);
	go_on(c);
	while (!over && !watch_is_ready(w)) {
		over = c->now_ns >= end_ns;
		over |= datagrams_wait(c, over ? 0 : end_ns - c->now_ns) != 0;
		go_on(c);
	}
}

static enum cairn_status call(struct cairn *c, const struct cairn_op *op, void *room, size_t bytes,
			      struct cairn_result *result)
{
	uint32_t mine = c->slot_free;
	enum cairn_status status = submit(c, op, room, bytes, 0);

	if (status != CAIRN_OK) {
		memset(result, 0, offsetof(struct cairn_result, value));
		result->node = CAIRN_ANY_SERVER;
		result->tag = op->tag;
		result->kind = op->kind;
		result->status = status;
		return status;
	}
	client_collect(c, &mine, 1, result);
	return result->status;
}

enum cairn_status cairn_call(struct cairn *c, const struct cairn_op *op,
			     struct cairn_result *result)
{
	return call(c, op, NULL, 0, result);
}

enum cairn_status cairn_read(struct cairn *c, struct cairn_bytes key, void *room, size_t bytes,
			     struct cairn_result *result)
{
	struct cairn_op op = { .kind = CAIRN_GET, .server = CAIRN_ANY_SERVER, .key = key };

	return call(c, &op, room, bytes, result);
}

int cairn_fd(const struct cairn *c)
{
	rings_watch(c);
	return c->fd;
}

uint32_t cairn_open(const struct cairn *c)
{
	return c->open;
}

void cairn_restores(struct cairn *c)
{
	client_core_restores(c->core);
}

int cairn_unrestored(const struct cairn *c)
{
	return client_core_unrestored(c->core);
}

uint64_t cairn_cluster(const struct cairn *c)
{
	return client_core_cluster(c->core);
}

uint64_t cairn_other_cluster(const struct cairn *c)
{
	return client_core_foreign_cluster(c->core);
}

uint64_t cairn_versions_above(const struct cairn *c)
{
	return c->versions_above;
}
