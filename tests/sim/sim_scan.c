/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Client 0 goes through all keys again and again, in some seeds. S-SCAN: what was there from the
 * beginning to the end of a scan it has met; what was not there at any time it has not.
 */
#include "tests/sim/sim.h"

#define QUESTIONS_MAX 3000u /* of one seed */
#define RETRY_NS      200000ull

static const char *const prefixes[] = { "", "k", "key/" };

/* ask: the next question; of keys that somebody was deleting just then, whether they are there. */
static void ask(struct sim *s)
{
	struct sim_scan *scan = &s->scan;
	struct client_op op = { .server = scan->server, .any = true, .tag = SIM_SCAN_TAG };

	if (scan->range.running) {
		sim_range_ask(s, &op);
	} else if (scan->unsure != 0) {
		uint32_t key = (uint32_t)__builtin_ctz(scan->unsure);

		op.type = WIRE_GET;
		op.key = s->key[key].text;
		op.key_bytes = s->key[key].bytes;
	} else {
		client_scan_ask(&scan->walk, &op);
	}
	must(client_core_submit(s->client[0].core, &op, s->now_ns) == STATUS_OK);
	scan->due_ns = SIM_NEVER;
	scan->questions++;
}

static uint32_t key_of(struct sim *s, const struct scan_item *item)
{
	for (uint32_t k = 0; k < s->plan.keys; k++)
		if (s->key[k].bytes == item->key_bytes &&
		    memcmp(s->key[k].text, item->key, item->key_bytes) == 0)
			return k;
	sim_violation(s, "S-SCAN: '%.*s' is listed, which nobody ever wrote", item->key_bytes,
		      (const char *)item->key);
	return 0;
}

static void take_items(struct sim *s, const struct client_completion *done)
{
	uint32_t offset = SCAN_HEAD_BYTES;
	struct scan_item item;

	if (done->value_bytes == 0)
		return;
	while (scan_item_read(done->value, done->value_bytes, &offset, &item)) {
		uint32_t bit;

		if (sim_is_aside(s, item.key, item.key_bytes))
			continue;
		bit = 1u << key_of(s, &item);
		if (item.unsure)
			s->scan.unsure |= bit;
		else
			s->scan.listed |= bit;
	}
}

/* since: this operation may have taken effect after the scan began. */
static bool since(const struct sim *s, const struct check_op *o)
{
	bool open = o->end_ns == 0;

	return open || o->end_ns >= s->scan.begun_ns || o->outcome == STATUS_UNKNOWN ||
	       o->outcome == STATUS_EVICTED;
}

static void check(struct sim *s)
{
	struct sim_scan *scan = &s->scan;
	uint32_t written = 0, deleted = 0;

	for (uint32_t i = 0; i < s->op_count; i++) {
		const struct check_op *o = &s->op[i];
		uint32_t bit = 1u << o->key;

		if (o->kind == CHECK_GET || !since(s, o))
			continue;
		if (o->kind == CHECK_DEL)
			deleted |= bit;
		else
			written |= bit;
	}
	for (uint32_t k = 0; k < s->plan.keys; k++) {
		const struct sim_key *key = &s->key[k];
		bool listed = scan->listed >> k & 1, was = scan->there >> k & 1;
		bool has_prefix =
			key->bytes >= scan->walk.prefix_bytes &&
			memcmp(key->text, scan->walk.prefix, scan->walk.prefix_bytes) == 0;

		if (has_prefix == ((scan->walk.flags & WIRE_EXCEPT) != 0)) {
			if (listed)
				sim_violation(s, "S-SCAN: key %u does not match", k);
		} else if (was && !listed && !(deleted >> k & 1)) {
			sim_violation(s, "S-SCAN: key %u was there all the time, and is missed", k);
		} else if (!was && listed && !((written | deleted | scan->maybe) >> k & 1)) {
			/* While a delete is under way the key is still there. */
			sim_violation(s, "S-SCAN: key %u was never there, and is listed", k);
		}
		scan->sure += was && !(deleted >> k & 1);
	}
	sim_event(s, scan->listed);
	sim_trace_detail(s, "c0 has listed %x", scan->listed);
}

static void begin(struct sim *s)
{
	struct sim_scan *scan = &s->scan;
	const char *prefix = prefixes[rng_mix(s->seed + scan->count) % ARRAY_LEN(prefixes)];

	scan->count++;
	scan->running = true;
	scan->begun_ns = s->now_ns;
	if (scan->count % 2 == 1 && sim_range_begin(s)) {
		ask(s);
		return;
	}
	scan->listed = scan->there = scan->maybe = 0;
	scan->walk = (struct client_scan) { .prefix_bytes = (uint16_t)strlen(prefix) };
	if (s->plan.worker.scan_keys != 0 && scan->count % 8 == 0)
		scan->walk.flags = WIRE_EXCEPT;
	if (scan->count % 3 == 0)
		scan->walk.flags |= WIRE_BY_KEY;
	memcpy(scan->walk.prefix, prefix, scan->walk.prefix_bytes);
	for (uint32_t k = 0; k < s->plan.keys; k++) {
		const struct sim_key *key = &s->key[k];

		if (op_ts_compare(key->acked, key->deleted) > 0)
			scan->there |= 1u << k;
		else if (key->deleted.version != 0 && !sim_ledger_committed(s, k, key->deleted))
			scan->maybe |= 1u << k; /* the delete may come to nothing */
	}
	sim_trace_detail(s, "c0 begins to list '%s', there are %x", prefix, scan->there);
	ask(s);
}

void sim_scan_reset(struct sim *s)
{
	s->scan = (struct sim_scan) { .due_ns = s->plan.scan_ns ? s->plan.scan_ns : SIM_NEVER };
}

void sim_scan_done(struct sim *s, const struct client_completion *done)
{
	struct sim_scan *scan = &s->scan;
	/* A single key is asked for without room for a large value. */
	bool there = done->status == STATUS_OK || ((scan->unsure != 0 || scan->range.unsure) &&
						   done->status == STATUS_TOO_LARGE);
	bool definite = there || done->status == STATUS_NOT_FOUND;

	scan->due_ns = s->now_ns + (definite ? 0 : RETRY_NS);
	scan->server = done->server;
	if (done->status == STATUS_OLD_RELEASE) { /* a plain scan will follow */
		scan->running = scan->range.running = false;
		scan->range.unsure = false;
	}
	if (!definite) { /* in some seeds the client core looks for no other node */
		scan->server = (uint8_t)((done->server + 1) % s->plan.nodes);
		return;
	}
	if (scan->range.running) {
		sim_range_done(s, done);
		scan->running = scan->range.running;
		scan->due_ns += scan->running ? 0 : s->plan.scan_ns;
		return;
	}
	if (scan->unsure != 0) {
		if (there)
			scan->listed |= scan->unsure & -scan->unsure;
		scan->unsure &= scan->unsure - 1;
	} else {
		take_items(s, done);
		client_scan_answer(&scan->walk, done->ts, done->value, done->value_bytes,
				   client_core_shard_count(s->client[0].core));
	}
	if (!scan->walk.ended || scan->unsure != 0)
		return;
	check(s);
	scan->running = false;
	scan->due_ns = s->now_ns + s->plan.scan_ns;
}

void sim_scan_turn(struct sim *s)
{
	struct sim_scan *scan = &s->scan;

	if (scan->due_ns > s->now_ns)
		return;
	if (scan->running)
		ask(s);
	else if (s->phase == PHASE_FAULTS && scan->questions < QUESTIONS_MAX)
		begin(s);
	else
		scan->due_ns = SIM_NEVER;
}
