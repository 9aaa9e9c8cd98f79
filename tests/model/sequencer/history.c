/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks a schedule's history for strict serializability. Besides the client's operations, the
 * history holds every read that any node could have served in any state. A transaction that takes
 * effect twice or in part therefore leaves no serial order.
 */
#include "replication/replica_inspect.h"
#include "tests/model/sequencer/model.h"

#define CALLS_MAX  128u
#define UNREADABLE (-1)

struct call {
	const struct operation *operation;
	uint64_t start, end;
	struct outcome outcome;
	bool is_placed;
};

struct values {
	int64_t of[KEYS];
};

static const struct operation gets[KEYS] = {
	{ AS_SINGLE, .thens = { { CAIRN_TXN_GET, A, 0 } } },
	{ AS_SINGLE, .thens = { { CAIRN_TXN_GET, B, 0 } } },
	{ AS_SINGLE, .thens = { { CAIRN_TXN_GET, C, 0 } } },
	{ AS_SINGLE, .thens = { { CAIRN_TXN_GET, D, 0 } } },
	{ AS_SINGLE, .thens = { { CAIRN_TXN_GET, E, 0 } } },
};

static struct history {
	uint64_t clock;
	uint32_t count;
	struct call *latest[KEYS];	   /* the last possible read of each key */
	struct values readable[NODES];	   /* without a message, as of the worker's last poll */
	uint64_t lease_ns[NODES][WORKERS]; /* until then */
	struct call calls[CALLS_MAX];
} h;

void history_create(void)
{
	snapshot_include(&h, sizeof(h));
}

uint32_t history_begin(const struct operation *operation)
{
	must(h.count < CALLS_MAX);
	h.calls[h.count] = (struct call) { operation, .start = ++h.clock, .end = UINT64_MAX };
	return h.count++;
}

void history_end(uint32_t handle, const struct outcome *outcome)
{
	h.calls[handle].outcome = *outcome;
	if (outcome->fate == FATE_DONE)
		h.calls[handle].end = ++h.clock;
}

/* ---- possible reads -------------------------------------------------------------------------- */

static struct call *add_read(enum key key, int64_t value, uint64_t at)
{
	must(h.count < CALLS_MAX);
	h.calls[h.count] =
		(struct call) { &gets[key], at, at, { FATE_DONE, true, { value } }, false };
	return &h.calls[h.count++];
}

/* The first and the last read of a value stand for all others. */
static void read_everywhere(enum key key)
{
	int64_t value = UNREADABLE;

	for (uint8_t n = 0; n < NODES; n++) {
		int64_t here = h.readable[n].of[key];

		if (here == UNREADABLE || now_ns >= h.lease_ns[n][key % WORKERS])
			continue;
		if (value != UNREADABLE && here != value)
			search_violation("nodes serve both %lld and %lld for key %c",
					 (long long)value, (long long)here, 'A' + key);
		value = here;
	}
	if (value == UNREADABLE)
		return;
	if (!h.latest[key] || h.latest[key]->outcome.results[0] != value) {
		search_note("key %c reads as %lld", 'A' + key, (long long)value);
		(void)add_read(key, value, h.clock + 1);
		h.latest[key] = add_read(key, value, 0);
	}
	h.latest[key]->start = h.latest[key]->end = h.clock + 2;
}

void history_observe(uint8_t node, uint8_t worker)
{
	struct worker *w = cluster_worker(node, worker);

	h.lease_ns[node][worker] = w ? replica_local_reads_end_ns(worker_replica(w, worker)) : 0;
	for (uint32_t key = worker; key < KEYS && now_ns < h.lease_ns[node][worker];
	     key += WORKERS) {
		const struct entry *e = workload_entry(w, key);
		bool is_readable = !e || (entry_is_settled(e) && !entry_is_locked(e));

		h.readable[node].of[key] = is_readable ? workload_number(e) : UNREADABLE;
	}
	for (uint32_t key = 0; key < KEYS; key++)
		read_everywhere(key);
	h.clock += 2;
}

/* ---- the serial order ------------------------------------------------------------------------ */

/* Returns false if the call would have had another result. */
static bool execute(const struct call *call, struct values *v, bool *ret_writes)
{
	const struct operation *o = call->operation;
	bool is_known = call->outcome.fate == FATE_DONE;
	bool succeeds = !o->has_guard || v->of[o->absent] == 0;
	const struct statement *list = succeeds ? o->thens : o->elses;

	*ret_writes = false;
	for (uint32_t i = 0; i < STATEMENTS_MAX && list[i].kind != 0; i++) {
		enum cairn_txn_kind kind = list[i].kind;
		int64_t *value = &v->of[list[i].key];

		if (kind != CAIRN_TXN_GET) {
			*value = list[i].number + (kind == CAIRN_TXN_INCR ? *value : 0);
			*ret_writes = true;
		}
		if (is_known && (kind == CAIRN_TXN_GET || kind == CAIRN_TXN_INCR) &&
		    call->outcome.results[i] != *value)
			return false;
	}
	return !is_known || succeeds == call->outcome.succeeded;
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most CALLS_MAX */
static bool extend(const struct values *before)
{
	uint64_t first_end = UINT64_MAX;

	for (const struct call *call = h.calls; call < h.calls + h.count; call++)
		if (!call->is_placed)
			first_end = min_u64(first_end, call->end);
	if (first_end == UINT64_MAX)
		return true;
	for (struct call *call = h.calls; call < h.calls + h.count; call++) {
		struct values after = *before;
		bool writes, is_found;

		if (call->is_placed || call->start > first_end ||
		    call->outcome.fate == FATE_REFUSED || !execute(call, &after, &writes))
			continue;
		call->is_placed = true;
		is_found = extend(&after);
		call->is_placed = false;
		/* It never hurts to place a read as early as possible. */
		if (is_found || (!writes && call->outcome.fate == FATE_DONE))
			return is_found;
	}
	return false;
}

void history_check(void)
{
	if (!extend(&(struct values) { 0 }))
		search_violation("the history is not strictly serializable");
}
