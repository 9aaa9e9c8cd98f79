/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/txn_load.h"

#include <stdio.h>

#define GROUP_OPS     150u
#define GROUP_UNKNOWN 5u
#define LARGE_BYTES   1000u /* the length of a large value encodes its number */

void txn_load_init(struct txn_load *l, const struct txn_load_options *options, uint64_t seed,
		   const uint64_t *now_ns)
{
	memset(l, 0, sizeof(*l));
	l->options = *options;
	l->rng = rng_make(seed, 70);
	l->now_ns = now_ns;
}

static void violate(struct txn_load *l, const struct txn_group *g, uint32_t op, const char *what)
{
	if (l->violation[0] == '\0')
		snprintf(l->violation, sizeof(l->violation),
			 "%s: group %u, operation %u, %llu to %llu ns", what,
			 (uint32_t)(g - l->group), op, (unsigned long long)g->op[op].start_ns,
			 (unsigned long long)g->op[op].end_ns);
}

uint16_t txn_load_name(const struct txn_load *l, uint32_t index, uint8_t *name)
{
	uint16_t bytes = l->options.long_keys && index % CHECK_TXN_KEYS == 1 ? KEY_BYTES_MAX : 3;

	memset(name, (int)('0' + index % CHECK_TXN_KEYS), bytes);
	name[0] = TXN_LOAD_PREFIX;
	name[1] = (uint8_t)('a' + index / CHECK_TXN_KEYS);
	return bytes;
}

/* ---- values ---------------------------------------------------------------------------------- */

static uint32_t writer_of(uint16_t value)
{
	return (value - 1u) % CHECK_TXN_OPS_MAX;
}

static struct check_txn *add_op(struct txn_load *l, struct txn_group *g, uint64_t start_ns)
{
	must(g->count < CHECK_TXN_OPS_MAX);
	g->op[g->count] = (struct check_txn) { .start_ns = start_ns, .end_ns = *l->now_ns };
	return &g->op[g->count++];
}

static void note_version(struct txn_load *l, struct txn_group *g, uint32_t key, uint16_t value,
			 struct op_ts version)
{
	bool is_final = version.writer != LOCK_PROVISIONAL_WRITER;
	struct op_ts *known = &(is_final ? g->version : g->provisional)[writer_of(value)][key];

	if (value == 0 || version.version == 0)
		return;
	if (known->version != 0 && !op_ts_same(*known, version))
		violate(l, g, writer_of(value), "T-VERSION: a value has two versions");
	*known = version;
	if (is_final)
		g->latest[key] = value;
}

/* Records that the slot's operation has read its i-th key. */
static void note_read(struct txn_load_slot *s, uint32_t i, const struct txn_key *k)
{
	uint16_t value = k->exists && k->value_bytes >= 2 ? load_u16(k->value) : 0;
	bool intact = k->exists == (value != 0) && (k->ttl_ms != 0) == (value >= CHECK_TXN_EXPIRES);

	for (uint32_t at = 2; at < k->value_bytes; at++)
		intact &= k->value[at] == (uint8_t)(value + at + s->number[i]);
	if (!intact)
		violate(s->load, s->group, (uint32_t)(s->op - s->group->op),
			"T-VERSION: wrong content or TTL");
	s->op->equal |= (uint8_t)(1u << s->number[i]);
	s->op->seen[s->number[i]] = value;
	if (!s->is_tentative)
		note_version(s->load, s->group, s->number[i], value, k->version);
}

static struct txn_write draw_put(struct txn_load_slot *s, uint32_t i, bool may_expire)
{
	struct txn_write w = { .change = TXN_PUT, .timing = EDIT_CLEAR, .value = s->value[i] };
	const struct txn_load_options *o = &s->load->options;
	uint16_t value = (uint16_t)(s->op - s->group->op + 1);
	struct rng *r = &s->load->rng;

	w.value_bytes = (uint32_t)RNG_PICK(r, 2, 2, 40, o->full_values ? VALUE_BYTES_MAX : 9,
					   o->large_values ? LARGE_BYTES + value : 100);
	if (may_expire && o->ttl_ms != 0 && rng_chance(r, 250000)) {
		w.timing = EDIT_IN;
		w.ms = rng_range(r, 1, o->ttl_ms);
		value |= CHECK_TXN_EXPIRES;
		if (w.value_bytes == VALUE_BYTES_MAX)
			w.value_bytes =
				min_u32(VALUE_BYTES_MAX, EDIT_BYTES_MAX - s->keys[i].key_bytes);
	}
	store_u16(s->value[i], value);
	for (uint32_t at = 2; at < w.value_bytes; at++)
		s->value[i][at] = (uint8_t)(value + at + s->number[i]);
	s->op->written[s->number[i]] = value;
	return w;
}

/* ---- transactions ---------------------------------------------------------------------------- */

/* The reads of an attempt without effect were consistent when it decided, unless tentative. */
static void drop_writes(struct txn_load_slot *s)
{
	s->op->writes = 0;
	s->op->unknown = false;
	if (s->is_tentative)
		s->op->equal = 0;
}

static void draw_write(struct txn_load_slot *s, uint32_t i)
{
	struct rng *r = &s->load->rng;

	if (!(s->keys[i].access & TXN_WRITE) || rng_chance(r, 200000))
		return;
	s->keys[i].write = rng_chance(r, 250000) ? (struct txn_write) { .change = TXN_DELETE }
						 : draw_put(s, i, true);
	s->op->writes |= (uint8_t)(1u << s->number[i]);
	s->op->unknown = true;
}

static enum status decide(struct txn *t)
{
	struct txn_load_slot *s = (struct txn_load_slot *)t;

	t->code = NULL; /* the writes are drawn again, so it is no longer equivalent */
	if (s->op)
		drop_writes(s);
	s->is_tentative = t->is_tentative;
	s->op = add_op(s->load, s->group, s->start_ns);
	for (uint32_t i = 0; i < t->key_count; i++) {
		if (t->keys[i].access & TXN_READ)
			note_read(s, i, &t->keys[i]);
		draw_write(s, i);
	}
	return STATUS_OK;
}

static void get_statement(const struct txn *t, uint32_t index, struct program_statement *ret)
{
	*ret = ((const struct txn_load_slot *)t)->statements[index];
}

static enum status accept_verdict(struct txn *t, const struct txn_verdict *v)
{
	struct txn_load_slot *s = (struct txn_load_slot *)t;
	struct program_detail d;

	for (uint32_t offset = 0; program_get_detail(v->details, v->details_bytes, &offset, &d);)
		note_read(s, s->statements[d.index].key,
			  &(struct txn_key) { .exists = d.status == STATUS_OK,
					      .value = d.value,
					      .value_bytes = d.value_bytes,
					      .version = d.version,
					      .ttl_ms = (uint64_t)d.number });
	for (uint32_t i = 0; i < t->key_count; i++)
		t->keys[i].written = v->version;
	s->op->end_ns = *s->load->now_ns;
	s->load->verdicts++;
	return STATUS_OK;
}

/* Makes code that reads and then writes each key. If it is declined, `decide` draws again. */
static void draw_code(struct txn_load_slot *s)
{
	static const struct txn_code code = { get_statement, accept_verdict };
	struct program_statement *next = s->statements;

	s->op = add_op(s->load, s->group, s->start_ns);
	for (uint16_t i = 0; i < s->txn.key_count; i++) {
		const struct txn_write *w = &s->keys[i].write;

		draw_write(s, i);
		if (s->keys[i].access & TXN_READ)
			*next++ = (struct program_statement) { PROGRAM_GET, .key = i };
		if (w->change != TXN_UNCHANGED)
			*next++ =
				(struct program_statement) { w->change == TXN_PUT ? PROGRAM_PUT
										  : PROGRAM_DELETE,
							     w->timing | PROGRAM_QUIET,
							     i,
							     w->value_bytes,
							     .extra = w->ms,
							     .value = w->value };
	}
	s->txn.code = &code;
	s->txn.statement_count = (uint16_t)(next - s->statements);
}

static void start_txn(struct txn_load_slot *s, const struct txn_load_route *route)
{
	struct rng *r = &s->load->rng;
	bool mostly_code = s->load->options.mostly_code;
	bool snapshot = rng_chance(r, mostly_code ? 150000 : 300000);

	s->txn = (struct txn) { .keys = s->keys,
				.key_count = (uint32_t)RNG_PICK(r, 1, 2, 2, 2, 3, 4),
				.timeout_ns = route->timeout_ns,
				.skips_versions = (s - s->load->slot) % 2 != 0,
				.decide = decide };
	for (uint32_t i = 0; i < s->txn.key_count; i++)
		s->keys[i].access =
			snapshot ? TXN_READ
				 : (uint8_t)RNG_PICK(r, TXN_READ, TXN_WRITE, TXN_READ | TXN_WRITE,
						     TXN_READ | TXN_WRITE);
	if (s->load->options.code && !snapshot && rng_chance(r, mostly_code ? 900000 : 500000))
		draw_code(s);
	must(txn_start(route->txns, &s->txn, (uint64_t)(s - s->load->slot), route->server,
		       s->start_ns - route->clock_lag_ns) == STATUS_OK);
}

void txn_load_end_txn(struct txn_load *l, uint32_t slot)
{
	struct txn_load_slot *s = &l->slot[slot];

	if (s->is_tentative && !s->txn.is_tentative) /* the last decision was discarded */
		drop_writes(s);
	if (!s->op || s->op->writes == 0) {
		l->snapshots += s->txn.status == STATUS_OK;
	} else if (s->txn.status == STATUS_UNKNOWN) {
		s->group->unknown++;
	} else if (s->txn.status != STATUS_OK) {
		drop_writes(s);
	} else {
		s->op->unknown = false;
		s->op->end_ns = *l->now_ns;
		l->commits++;
		for (uint32_t i = 0; i < s->txn.key_count; i++)
			note_version(l, s->group, s->number[i], s->op->written[s->number[i]],
				     s->keys[i].written);
	}
}

/* ---- single-key operations ------------------------------------------------------------------- */

/* Sometimes replaces the expected version with a provisional one, which must never match. */
static bool draw_provisional(struct txn_load_slot *s, struct op_ts *expected)
{
	for (uint32_t i = s->group->count; i-- > 0;) {
		struct op_ts version = s->group->provisional[i][s->number[0]];

		if (version.version != 0 && rng_chance(&s->load->rng, 500000)) {
			*expected = version;
			return true;
		}
	}
	return false;
}

static void start_single(struct txn_load_slot *s, const struct txn_load_route *route)
{
	struct client_op op = { .server = route->server,
				.any = true,
				.key = s->name[0],
				.key_bytes = s->keys[0].key_bytes,
				.timeout_ns = route->timeout_ns,
				.tag = TXN_LOAD_TAG + (uint64_t)(s - s->load->slot) };
	uint8_t key = s->number[0], bit = (uint8_t)(1u << key);
	uint16_t latest = s->group->latest[key];
	struct txn_write w = { 0 };

	op.type = s->type = (enum wire_type)RNG_PICK(&s->load->rng, WIRE_GET, WIRE_GET, WIRE_GET,
						     WIRE_PUT, WIRE_PUT, WIRE_EDIT, WIRE_CAS,
						     WIRE_DEL, latest != 0 ? WIRE_DELV : WIRE_CAS);
	s->op = add_op(s->load, s->group, s->start_ns);
	s->op->unknown = true;
	s->op->writes = op.type == WIRE_GET ? 0 : bit;
	s->op->differs = op.type == WIRE_DEL ? bit : 0;
	if (op.type == WIRE_CAS || op.type == WIRE_DELV) {
		s->op->equal = bit;
		s->op->seen[key] = latest;
		if (latest != 0)
			op.expected = s->group->version[writer_of(latest)][key];
		s->expects_provisional = draw_provisional(s, &op.expected);
	}
	if (op.type == WIRE_PUT || op.type == WIRE_EDIT || op.type == WIRE_CAS)
		w = draw_put(s, 0, op.type == WIRE_EDIT);
	if (op.type == WIRE_EDIT && w.timing == EDIT_CLEAR)
		op.type = WIRE_PUT;
	op.edit = (struct edit) { .change = EDIT_PUT, .timing = w.timing, .deadline.due_ms = w.ms };
	if (op.type == WIRE_GET || w.value_bytes > VALUE_BYTES_MAX) {
		op.body = s->value[0];
		op.body_bytes = op.type == WIRE_GET ? TXN_LOAD_VALUE_BYTES : w.value_bytes;
	} else {
		op.value = w.value;
		op.value_bytes = w.value_bytes;
	}
	must(client_core_submit(route->core, &op, s->start_ns - route->clock_lag_ns) == STATUS_OK);
}

void txn_load_end_single(struct txn_load *l, const struct client_completion *done)
{
	struct txn_load_slot *s = &l->slot[done->tag - TXN_LOAD_TAG];
	bool refused = done->status == STATUS_NOT_FOUND || done->status == STATUS_CONFLICT;
	struct check_txn *op = s->op, was = *op;

	op->end_ns = *l->now_ns;
	op->unknown = done->status == STATUS_UNKNOWN || done->status == STATUS_EVICTED;
	s->group->unknown += op->unknown;
	if (s->expects_provisional) {
		if (done->status == STATUS_OK)
			violate(l, s->group, (uint32_t)(op - s->group->op),
				"T-PROVISIONAL: a guard has matched");
		op->writes = op->equal = 0;
	} else if (s->type == WIRE_GET && (refused || done->status == STATUS_OK)) {
		struct txn_key k = { .exists = !refused,
				     .value = done->is_body ? s->value[0] : done->value,
				     .value_bytes = done->value_bytes,
				     .version = done->ts,
				     .ttl_ms = (uint64_t)done->number };

		note_read(s, 0, &k);
	} else if (done->status == STATUS_OK) {
		note_version(l, s->group, s->number[0], op->written[s->number[0]], done->ts);
	} else if (!op->unknown) {
		op->writes = 0;
		op->equal = refused ? was.differs : 0;
		op->differs = refused ? was.equal : 0;
	}
}

/* ---- groups ---------------------------------------------------------------------------------- */

bool txn_load_start(struct txn_load *l, uint32_t slot, const struct txn_load_route *route)
{
	uint64_t order = rng_below(&l->rng, CHECK_TXN_KEYS), step = RNG_PICK(&l->rng, 1, 3);
	struct txn_load_slot *s = &l->slot[slot];

	if (l->group[l->current].count >= GROUP_OPS ||
	    l->group[l->current].unknown >= GROUP_UNKNOWN) {
		if (l->current + 1 == TXN_LOAD_GROUPS)
			return false;
		l->current++;
	}
	s->load = l;
	s->group = &l->group[l->current];
	s->start_ns = *l->now_ns;
	s->op = NULL;
	s->is_tentative = s->expects_provisional = false;
	for (uint32_t i = 0; i < CHECK_TXN_KEYS; i++) {
		s->number[i] = (uint8_t)((order + i * step) % CHECK_TXN_KEYS);
		s->keys[i] = (struct txn_key) {
			.key = s->name[i],
			.key_bytes = txn_load_name(l, l->current * CHECK_TXN_KEYS + s->number[i],
						   s->name[i])
		};
	}
	if (l->options.only_txns ||
	    (!l->options.no_txns && (l->options.mostly_code || slot % 3 != 2) &&
	     rng_chance(&l->rng, 800000)))
		start_txn(s, route);
	else
		start_single(s, route);
	return true;
}

void txn_load_final(struct txn_load *l, uint32_t index, const struct entry *e)
{
	struct txn_group *g = &l->group[index / CHECK_TXN_KEYS];
	struct check_txn *op = add_op(l, g, *l->now_ns);
	uint32_t key = index % CHECK_TXN_KEYS;
	struct value v;

	op->equal = (uint8_t)(1u << key);
	if (!e || !entry_exists(e))
		return;
	v = value_plain(value_of_entry(e));
	op->seen[key] = v.flags == 0
				? load_u16(v.data)
				: (uint16_t)(value_length(v.flags, v.data, v.bytes) - LARGE_BYTES);
	op->seen[key] |= value_is_timed(e->flags, entry_value(e)) ? CHECK_TXN_EXPIRES : 0;
	note_version(l, g, key, op->seen[key], entry_visible_ts(e));
}

void txn_load_observe(struct txn_load *l, uint32_t group, uint8_t keys, const uint16_t *values,
		      uint64_t start_ns)
{
	struct check_txn *op;

	if (l->group[group].count >= GROUP_OPS)
		return;
	op = add_op(l, &l->group[group], start_ns);
	op->equal = keys;
	memcpy(op->seen, values, sizeof(op->seen));
}

static void check_provisional(struct txn_load *l, const struct txn_group *g, uint32_t op,
			      uint32_t key)
{
	struct op_ts early = g->provisional[op][key], final = g->version[op][key];

	if (early.version == 0 || final.version == 0)
		return;
	if (op_ts_compare(early, final) >= 0)
		violate(l, g, op, "T-PROVISIONAL: the final version is not higher");
	for (uint32_t other = 0; other < g->count; other++) {
		struct op_ts version = g->version[other][key];

		if (op_ts_compare(early, version) <= 0 && op_ts_compare(version, final) < 0)
			violate(l, g, op,
				"T-PROVISIONAL: another value lies before the final version");
	}
}

bool txn_load_check(struct txn_load *l)
{
	for (const struct txn_group *g = l->group; g <= l->group + l->current; g++) {
		const struct check_txn *stuck = check_txns(g->op, g->count);

		if (stuck)
			violate(l, g, (uint32_t)(stuck - g->op), "T-SERIAL: no serial order");
		for (uint32_t i = 0; i < g->count * CHECK_TXN_KEYS; i++)
			check_provisional(l, g, i / CHECK_TXN_KEYS, i % CHECK_TXN_KEYS);
	}
	return l->violation[0] == '\0';
}
