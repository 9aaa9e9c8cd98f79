/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/txn/txn_program.h"

#include <stdlib.h>

#include "dataplane/client/include/cairn_lease.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/number.h"
#include "replication/core/time_units.h"

_Static_assert(CAIRN_TXN_KEYS_MAX == TXN_KEYS_MAX, "same limit");
_Static_assert(CAIRN_TXN_BYTES_MAX == TXN_BYTES_MAX, "same limit");

/* A comparison or an operation. Its byte strings point into the program. */
struct statement {
	union {
		struct cairn_compare compare;
		struct cairn_txn_op op;
	};
	struct txn_key *key;
	const uint8_t *read; /* the value that a GET has found; valid only during `decide` */
	bool sees_write;     /* its result has the version that the transaction creates */
	uint8_t sum[NUMBER_BYTES_MAX];
};

struct program {
	struct txn txn; /* first, so that the pointers convert */
	struct cairn_txn_result *result;
	size_t compare_count, then_count, else_count;
	struct statement statements[]; /* the three lists, followed by the keys and the bytes */
};

/* ---- evaluation ------------------------------------------------------------------------------ */

static struct cairn_version public_version(struct op_ts ts)
{
	return (struct cairn_version) { ts.version, writer_node(ts.writer),
					writer_incarnation(ts.writer) };
}

static int compare_bytes(const uint8_t *data, size_t bytes, struct cairn_bytes other)
{
	int order = memcmp(data, other.data, min_u64(bytes, other.bytes));

	return order != 0 ? order : (bytes > other.bytes) - (bytes < other.bytes);
}

static bool parse(const struct txn_key *k, int64_t *ret)
{
	*ret = 0;
	return !k->exists || (k->value_bytes <= NUMBER_BYTES_MAX &&
			      number_parse(k->value, (uint16_t)k->value_bytes, ret));
}

static bool holds(const struct cairn_compare *c, const struct txn_key *k)
{
	int64_t number;
	int order;

	if (c->target == CAIRN_TARGET_VERSION)
		order = op_ts_compare(
			k->version,
			(struct op_ts) { c->version.number, writer_make((uint8_t)c->version.node,
									c->version.incarnation) });
	else if (c->target == CAIRN_TARGET_VALUE && k->exists)
		order = compare_bytes(k->value, k->value_bytes, c->value);
	else if (c->target == CAIRN_TARGET_NUMBER && parse(k, &number))
		order = (number > c->number) - (number < c->number);
	else
		return false;
	if (order == 0)
		return c->relation == CAIRN_EQUAL || c->relation == CAIRN_LESS_EQUAL ||
		       c->relation == CAIRN_GREATER_EQUAL;
	if (c->relation == CAIRN_EQUAL || c->relation == CAIRN_NOT_EQUAL)
		return c->relation == CAIRN_NOT_EQUAL;
	return (order > 0) == (c->relation >= CAIRN_GREATER);
}

/* Returns the key's state after the operations so far. */
static struct txn_key current(const struct txn_key *k)
{
	struct txn_key now = *k;

	if (k->write.change == TXN_PUT || k->write.change == TXN_DELETE) {
		now.exists = k->write.change == TXN_PUT;
		now.value = k->write.value;
		now.value_bytes = k->write.value_bytes;
	}
	if (k->write.timing != EDIT_KEEP)
		now.ttl_ms = k->write.ms;
	return now;
}

static void set_value(struct txn_write *w, const void *value, size_t bytes)
{
	w->change = TXN_PUT;
	w->value = value;
	w->value_bytes = (uint32_t)bytes;
}

static void set_ttl(struct txn_write *w, uint64_t ttl_ns)
{
	w->timing = ttl_ns != 0 ? EDIT_IN : EDIT_CLEAR;
	w->ms = (ttl_ns + NSEC_PER_MSEC - 1) / NSEC_PER_MSEC;
	if (ttl_ns == CAIRN_ATTACH) {
		w->timing = EDIT_AT;
		w->ms = LEASE_MARK_MIN;
	}
}

static enum status execute(struct statement *s, struct cairn_item *item)
{
	struct txn_key now = current(s->key);
	struct txn_write *w = &s->key->write;

	if (s->op.kind == CAIRN_TXN_PUT) {
		set_value(w, s->op.value.data, s->op.value.bytes);
		set_ttl(w, s->op.ttl_ns);
	} else if (s->op.kind == CAIRN_TXN_INCR) {
		if (!parse(&now, &item->number))
			return STATUS_NOT_A_NUMBER;
		if (__builtin_add_overflow(item->number, s->op.delta, &item->number))
			return STATUS_OVERFLOW;
		set_value(w, s->sum, number_print(s->sum, item->number));
	} else if (!now.exists) {
		item->status = CAIRN_NOT_FOUND;
	} else if (s->op.kind == CAIRN_TXN_DEL) {
		*w = (struct txn_write) { .change = TXN_DELETE, .timing = EDIT_CLEAR };
	} else if (s->op.kind == CAIRN_TXN_EXPIRE) {
		w->change = w->change == TXN_PUT ? TXN_PUT : TXN_TOUCH;
		set_ttl(w, s->op.ttl_ns);
	} else {
		s->read = now.value;
		item->value.bytes = now.value_bytes;
		item->number = (int64_t)(lease_visible_ttl(now.ttl_ms) * NSEC_PER_MSEC);
		item->version = public_version(now.version);
	}
	return STATUS_OK;
}

static struct statement *branch_of(struct program *p)
{
	return p->statements + p->compare_count + (p->result->succeeded ? 0 : p->then_count);
}

/* Checks the total first, so that an oversized result is refused before it takes any memory. */
static enum status copy_values(const struct statement *branch, struct cairn_txn_result *r)
{
	uint64_t total = 0;

	for (size_t i = 0; i < r->item_count; i++)
		total += r->items[i].value.bytes;
	if (total > CAIRN_TXN_READ_BYTES_MAX)
		return STATUS_TOO_LARGE;
	for (size_t i = 0; i < r->item_count; i++) {
		struct cairn_bytes *value = &r->items[i].value;
		char *copy;

		if (branch[i].op.kind != CAIRN_TXN_GET || r->items[i].status != CAIRN_OK)
			continue;
		copy = malloc(value->bytes + 1);
		if (!copy)
			return STATUS_BUSY;
		if (value->bytes != 0)
			memcpy(copy, branch[i].read, value->bytes);
		copy[value->bytes] = '\0';
		value->data = copy;
	}
	return STATUS_OK;
}

static bool allocate_items(struct program *p)
{
	struct cairn_txn_result *r = p->result;
	size_t count = r->succeeded ? p->then_count : p->else_count;

	cairn_txn_result_free(r);
	r->items = calloc(count + 1, sizeof(*r->items));
	r->item_count = r->items ? count : 0;
	return r->items != NULL;
}

static enum status decide(struct txn *t)
{
	struct program *p = (struct program *)t;
	struct cairn_txn_result *r = p->result;

	r->succeeded = true;
	for (size_t i = 0; i < p->compare_count; i++)
		r->succeeded &= holds(&p->statements[i].compare, p->statements[i].key);
	if (!allocate_items(p))
		return STATUS_BUSY;
	for (uint32_t i = 0; i < r->item_count; i++) {
		struct statement *s = branch_of(p) + i;
		enum status status = execute(s, &r->items[i]);

		if (status != STATUS_OK) {
			r->failed_op = i;
			return status;
		}
		s->sees_write =
			r->items[i].status == CAIRN_OK && s->key->write.change != TXN_UNCHANGED;
	}
	return copy_values(branch_of(p), r);
}

/* ---- evaluation by the sequencer ------------------------------------------------------------- */

static struct program_statement comparison_of(const struct cairn_compare *c)
{
	static const uint8_t orders[] = {
		[CAIRN_EQUAL] = PROGRAM_EQUAL,
		[CAIRN_NOT_EQUAL] = PROGRAM_LESS | PROGRAM_GREATER,
		[CAIRN_LESS] = PROGRAM_LESS,
		[CAIRN_LESS_EQUAL] = PROGRAM_LESS | PROGRAM_EQUAL,
		[CAIRN_GREATER] = PROGRAM_GREATER,
		[CAIRN_GREATER_EQUAL] = PROGRAM_GREATER | PROGRAM_EQUAL,
	};
	struct program_statement s = { PROGRAM_IF_NUMBER, .argument = orders[c->relation] };

	if (c->target == CAIRN_TARGET_VERSION) {
		s.kind = PROGRAM_IF_VERSION;
		s.number = c->version.number;
		s.extra = writer_make((uint8_t)c->version.node, c->version.incarnation);
	} else if (c->target == CAIRN_TARGET_VALUE) {
		s.kind = PROGRAM_IF_VALUE;
		s.value = c->value.data;
		s.value_bytes = (uint32_t)c->value.bytes;
	} else {
		s.number = (uint64_t)c->number;
	}
	return s;
}

static struct program_statement operation_of(const struct cairn_txn_op *op)
{
	static const uint8_t kinds[] = {
		[CAIRN_TXN_GET] = PROGRAM_GET,	    [CAIRN_TXN_PUT] = PROGRAM_PUT,
		[CAIRN_TXN_DEL] = PROGRAM_DELETE,   [CAIRN_TXN_INCR] = PROGRAM_ADD,
		[CAIRN_TXN_EXPIRE] = PROGRAM_TOUCH,
	};
	struct txn_write w = { .timing = op->kind == CAIRN_TXN_DEL ? EDIT_CLEAR : EDIT_KEEP };

	if (op->kind == CAIRN_TXN_PUT)
		set_value(&w, op->value.data, op->value.bytes);
	if (op->kind == CAIRN_TXN_PUT || op->kind == CAIRN_TXN_EXPIRE)
		set_ttl(&w, op->ttl_ns);
	return (struct program_statement) { kinds[op->kind],
					    w.timing,
					    .value_bytes = w.value_bytes,
					    .number = (uint64_t)op->delta,
					    .extra = w.ms,
					    .value = w.value };
}

static void get_statement(const struct txn *t, uint32_t index, struct program_statement *ret)
{
	const struct program *p = (const struct program *)t;
	const struct statement *s = &p->statements[index];

	*ret = index < p->compare_count ? comparison_of(&s->compare) : operation_of(&s->op);
	ret->key = (uint16_t)(s->key - t->keys);
}

static enum status take_details(struct program *p, const struct txn_verdict *v)
{
	struct cairn_txn_result *r = p->result;
	struct program_detail d;

	for (uint32_t offset = 0; offset < v->details_bytes;) {
		struct cairn_item *item;

		if (!program_get_detail(v->details, v->details_bytes, &offset, &d) ||
		    d.index >= r->item_count)
			return STATUS_UNKNOWN;
		if (d.status == STATUS_NOT_A_NUMBER || d.status == STATUS_OVERFLOW) {
			r->failed_op = d.index;
			return (enum status)d.status;
		}
		if (d.status != STATUS_OK && (d.status != STATUS_NOT_FOUND || d.value_bytes != 0))
			return STATUS_UNKNOWN;
		item = &r->items[d.index];
		item->status = (enum cairn_status)d.status;
		item->number = d.number;
		if (branch_of(p)[d.index].op.kind != CAIRN_TXN_GET)
			continue;
		branch_of(p)[d.index].read = d.value;
		item->value.bytes = d.value_bytes;
		item->number = (int64_t)(lease_visible_ttl((uint64_t)d.number) * NSEC_PER_MSEC);
		item->version = public_version(d.version);
	}
	return STATUS_OK;
}

/* The transaction has taken effect, so a lack of memory makes its result unknown. */
static enum status accept_verdict(struct txn *t, const struct txn_verdict *v)
{
	struct program *p = (struct program *)t;
	struct cairn_txn_result *r = p->result;
	enum status status;

	r->succeeded = v->succeeded;
	if (!allocate_items(p))
		return STATUS_UNKNOWN;
	status = take_details(p, v);
	if (status != STATUS_OK)
		return status;
	for (size_t i = 0; i < r->item_count; i++) {
		struct statement *s = branch_of(p) + i;

		s->sees_write = r->items[i].status == CAIRN_OK && s->op.kind != CAIRN_TXN_GET;
		if (s->sees_write)
			s->key->written = v->version;
	}
	return copy_values(branch_of(p), r) == STATUS_OK ? STATUS_OK : STATUS_UNKNOWN;
}

static const struct txn_code code = { get_statement, accept_verdict };

/* Returns whether the details of a branch may fit one response. */
static bool is_brief(const struct cairn_txn_op *ops, size_t count)
{
	size_t details = 0;

	for (size_t i = 0; i < count; i++)
		details += ops[i].kind == CAIRN_TXN_GET || ops[i].kind == CAIRN_TXN_INCR;
	return details * PROGRAM_DETAIL_BYTES <= PROGRAM_DETAILS_BYTES_MAX;
}

/* ---- results --------------------------------------------------------------------------------- */

bool txn_is_program(const struct txn *t)
{
	return t->decide == decide;
}

void txn_program_finish(struct txn *t)
{
	struct program *p = (struct program *)t;
	struct cairn_txn_result *r = p->result;

	r->status = (enum cairn_status)t->status;
	r->node = t->node;
	if (r->status != CAIRN_OK)
		cairn_txn_result_free(r);
	for (size_t i = 0; i < r->item_count; i++)
		if (branch_of(p)[i].sees_write)
			r->items[i].version = public_version(branch_of(p)[i].key->written);
	free(p);
}

void cairn_txn_result_free(struct cairn_txn_result *result)
{
	for (size_t i = 0; i < result->item_count; i++)
		free((void *)(uintptr_t)result->items[i].value.data);
	free(result->items);
	result->items = NULL;
	result->item_count = 0;
}

/* ---- validation ------------------------------------------------------------------------------ */

static size_t compared_bytes(const struct cairn_compare *c)
{
	return c->target == CAIRN_TARGET_VALUE ? c->value.bytes : 0;
}

static size_t written_bytes(const struct cairn_txn_op *op)
{
	return op->kind == CAIRN_TXN_PUT ? op->value.bytes : 0;
}

/* The checks add the size of the byte strings to *bytes. */
static enum cairn_status check_compare(const struct cairn_compare *c, size_t *bytes)
{
	if (c->key.bytes == 0 || (unsigned)c->target > CAIRN_TARGET_NUMBER ||
	    (unsigned)c->relation > CAIRN_GREATER_EQUAL || c->version.node > UINT8_MAX ||
	    c->version.incarnation > INCARNATION_MAX)
		return CAIRN_BAD_REQUEST;
	if (c->key.bytes > KEY_BYTES_MAX || compared_bytes(c) > BODY_BYTES_MAX)
		return CAIRN_TOO_LARGE;
	*bytes += c->key.bytes + compared_bytes(c);
	return CAIRN_OK;
}

static enum cairn_status check_branch(const struct cairn_txn_op *ops, size_t count, bool leased,
				      size_t *bytes)
{
	size_t written = 0;

	for (size_t i = 0; i < count; i++) {
		const struct cairn_txn_op *op = &ops[i];
		size_t value = op->kind == CAIRN_TXN_INCR ? NUMBER_BYTES_MAX : written_bytes(op);

		if (op->key.bytes == 0 || op->kind < CAIRN_TXN_GET || op->kind > CAIRN_TXN_EXPIRE ||
		    (op->ttl_ns > CAIRN_TIME_MAX && !(leased && op->ttl_ns == CAIRN_ATTACH)))
			return CAIRN_BAD_REQUEST;
		if (op->key.bytes > KEY_BYTES_MAX || value > TXN_BYTES_MAX - written ||
		    (op->ttl_ns != 0 && value <= VALUE_BYTES_MAX &&
		     op->key.bytes + value > EDIT_BYTES_MAX))
			return CAIRN_TOO_LARGE;
		written += value;
		*bytes += op->key.bytes + value;
	}
	return CAIRN_OK;
}

static enum cairn_status check(const struct cairn_txn_request *q, bool leased, size_t *bytes)
{
	enum cairn_status status;

	if (max_u64(q->compare_count, max_u64(q->then_count, q->else_count)) > TXN_KEYS_MAX)
		return CAIRN_TOO_LARGE;
	status = check_branch(q->then_ops, q->then_count, leased, bytes);
	if (status == CAIRN_OK)
		status = check_branch(q->else_ops, q->else_count, leased, bytes);
	for (size_t i = 0; i < q->compare_count && status == CAIRN_OK; i++)
		status = check_compare(&q->compares[i], bytes);
	return status;
}

/* ---- construction ---------------------------------------------------------------------------- */

struct builder {
	struct txn *txn;
	uint8_t *bytes;	  /* the unused part of the program */
	uint16_t *sorted; /* indexes of the keys, in key order */
};

static const uint8_t *copy_bytes(struct builder *b, const void *data, size_t bytes)
{
	if (bytes != 0)
		memcpy(b->bytes, data, bytes);
	b->bytes += bytes;
	return b->bytes - bytes;
}

static struct txn_key *declare_key(struct builder *b, struct cairn_bytes key, uint8_t access)
{
	uint32_t low = 0, high = b->txn->key_count;
	struct txn_key *k;

	while (low < high) {
		uint32_t middle = (low + high) / 2;
		int order;

		k = &b->txn->keys[b->sorted[middle]];
		order = compare_bytes(k->key, k->key_bytes, key);
		if (order == 0) {
			k->access |= access;
			return k;
		}
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	memmove(b->sorted + low + 1, b->sorted + low,
		(b->txn->key_count - low) * sizeof(*b->sorted));
	b->sorted[low] = (uint16_t)b->txn->key_count;
	k = &b->txn->keys[b->txn->key_count++];
	*k = (struct txn_key) { .key = copy_bytes(b, key.data, key.bytes),
				.key_bytes = (uint16_t)key.bytes,
				.access = access };
	return k;
}

static void add_op(struct builder *b, struct statement *s, const struct cairn_txn_op *op)
{
	static const uint8_t access[] = {
		[CAIRN_TXN_GET] = TXN_READ,
		[CAIRN_TXN_PUT] = TXN_WRITE,
		[CAIRN_TXN_DEL] = TXN_STAT | TXN_WRITE,
		[CAIRN_TXN_INCR] = TXN_READ | TXN_WRITE,
		[CAIRN_TXN_EXPIRE] = TXN_STAT | TXN_WRITE,
	};

	s->op = *op;
	s->op.value.data = copy_bytes(b, op->value.data, written_bytes(op));
	s->key = declare_key(b, op->key, access[op->kind]);
	if (op->kind == CAIRN_TXN_EXPIRE && op->key.bytes + VALUE_BYTES_MAX > EDIT_BYTES_MAX)
		s->key->access |= TXN_READ; /* the value may be too long for a TTL */
}

static void add_compare(struct builder *b, struct statement *s, const struct cairn_compare *c)
{
	s->compare = *c;
	s->compare.value.data = copy_bytes(b, c->value.data, compared_bytes(c));
	s->key = declare_key(b, c->key, c->target == CAIRN_TARGET_VERSION ? TXN_STAT : TXN_READ);
}

static uint32_t record_bytes_of(const struct cairn_txn_op *ops, size_t count)
{
	uint32_t writes = 0, keys = 0, values = 0;

	for (size_t i = 0; i < count; i++) {
		if (ops[i].kind == CAIRN_TXN_GET)
			continue;
		writes++;
		keys += (uint32_t)ops[i].key.bytes;
		values += ops[i].kind == CAIRN_TXN_INCR ? NUMBER_BYTES_MAX
							: (uint32_t)written_bytes(&ops[i]);
	}
	return txn_record_bytes(writes, keys, values);
}

static struct txn *create(const struct cairn_txn_request *request, bool leased,
			  struct cairn_txn_result *result)
{
	size_t count = request->compare_count + request->then_count + request->else_count,
	       bytes = 0;
	uint16_t sorted[3 * TXN_KEYS_MAX];
	struct statement *s;
	struct program *p;
	struct builder b;

	*result = (struct cairn_txn_result) { .status = check(request, leased, &bytes),
					      .node = CAIRN_ANY_SERVER };
	if (result->status != CAIRN_OK)
		return NULL;
	p = malloc(sizeof(*p) + count * (sizeof(*s) + sizeof(struct txn_key)) + bytes);
	if (!p) {
		result->status = CAIRN_BUSY;
		return NULL;
	}
	p->txn = (struct txn) { .keys = (struct txn_key *)(p->statements + count),
				.timeout_ns = request->timeout_ns,
				.read_bytes_max = CAIRN_TXN_READ_BYTES_MAX,
				.decide = decide,
				.statement_count = (uint16_t)count,
				.else_count = (uint16_t)request->else_count,
				.node = CLIENT_NODE_UNKNOWN };
	if (is_brief(request->then_ops, request->then_count))
		p->txn.code = &code;
	p->txn.record_bytes = max_u32(record_bytes_of(request->then_ops, request->then_count),
				      record_bytes_of(request->else_ops, request->else_count));
	p->result = result;
	p->compare_count = request->compare_count;
	p->then_count = request->then_count;
	p->else_count = request->else_count;
	b = (struct builder) { &p->txn, (uint8_t *)(p->txn.keys + count), sorted };
	s = p->statements;
	for (size_t i = 0; i < request->compare_count; i++)
		add_compare(&b, s++, &request->compares[i]);
	for (size_t i = 0; i < request->then_count; i++)
		add_op(&b, s++, &request->then_ops[i]);
	for (size_t i = 0; i < request->else_count; i++)
		add_op(&b, s++, &request->else_ops[i]);
	return &p->txn;
}

struct txn *txn_program_create(const struct cairn_txn_request *request,
			       struct cairn_txn_result *result)
{
	return create(request, false, result);
}

struct txn *txn_program_create_leased(const struct cairn_txn_request *request,
				      struct cairn_txn_result *result)
{
	return create(request, true, result);
}
