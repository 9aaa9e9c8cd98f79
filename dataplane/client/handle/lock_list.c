/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the requests for locks, by scanning the queues and reading their waiter records. */
#include <stdlib.h>

#include "dataplane/client/core/lease/lease_queue.h"
#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"
#include "replication/core/time_units.h"

#define RETRY_NS NSEC_PER_MSEC

struct queue_key {
	uint32_t bytes;
	uint8_t data[LEASE_HEAD_BYTES + CAIRN_LOCK_NAME_BYTES_MAX];
};

struct lister {
	struct cairn *c;
	direct_lock_visit *visit;
	void *context;
	struct queue_key *keys;
	size_t key_count;
	struct lease_queue queue; /* only for decoding; its task never runs */
	uint8_t buffer[CAIRN_LARGE_BYTES_MAX];
};

static bool add_key(struct lister *l, struct cairn_bytes key)
{
	if ((l->key_count & (l->key_count - 1)) == 0) { /* grow at each power of two */
		struct queue_key *more = reallocarray(l->keys, 2 * l->key_count + 1, sizeof(*more));

		if (!more)
			return false;
		l->keys = more;
	}
	l->keys[l->key_count].bytes = (uint32_t)key.bytes;
	memcpy(l->keys[l->key_count++].data, key.data, key.bytes);
	return true;
}

static int compare_keys(const void *left, const void *right)
{
	const struct queue_key *a = left, *b = right;
	int order = memcmp(a->data, b->data, min_u32(a->bytes, b->bytes));

	return order != 0 ? order : (int)a->bytes - (int)b->bytes;
}

static enum cairn_status find_queues(struct lister *l, struct cairn_bytes prefix)
{
	const struct cairn_bytes queues = { l->buffer, LEASE_HEAD_BYTES + prefix.bytes };
	const struct cairn_found *found;
	enum cairn_status status;
	struct cairn_scan *scan;

	lease_record_key(l->buffer, LEASE_RECORD_QUEUE, 0);
	memcpy(l->buffer + LEASE_HEAD_BYTES, prefix.data, prefix.bytes);
	if (direct_listing_open(l->c, queues, false, &scan) != 0)
		return CAIRN_BUSY;
	do {
		status = cairn_scan_next(scan, &found);
		if (status == CAIRN_OK && found->key.bytes >= LEASE_HEAD_BYTES &&
		    found->key.bytes <= sizeof(l->keys->data) && !add_key(l, found->key))
			status = CAIRN_BUSY;
	} while (status == CAIRN_OK);
	cairn_scan_close(scan);
	if (l->key_count > 1)
		qsort(l->keys, l->key_count, sizeof(*l->keys), compare_keys);
	return status == CAIRN_NOT_FOUND ? CAIRN_OK : status;
}

/* Returns NOT_FOUND if the queue does not exist, and BUSY if it must be read again. */
static enum cairn_status read_queue(struct lister *l)
{
	struct lease_queue *q = &l->queue;
	struct txn_key k = { .value = l->buffer };
	struct cairn_result r;

	if (cairn_read(l->c, (struct cairn_bytes) { q->key, q->key_bytes }, l->buffer,
		       sizeof(l->buffer), &r) != CAIRN_OK)
		return r.status;
	k.value_bytes = r.value_bytes;
	k.version = (struct op_ts) { r.version.number,
				     writer_make((uint8_t)r.version.node, r.version.incarnation) };
	return (enum cairn_status)lease_queue_load(q, &k);
}

/* A dead entry stays dead, so the first one that is found alive holds the lock at that moment. */
static enum cairn_status visit_entries(struct lister *l, bool *has_holder)
{
	const struct lease_queue *q = &l->queue;
	const struct cairn_bytes name = { q->key + LEASE_HEAD_BYTES,
					  q->key_bytes - LEASE_HEAD_BYTES };

	for (const struct lease_entry *e = q->entries; e < q->entries + q->count; e++) {
		struct cairn_leader request = { .token = e->token, .lease = e->lease };
		uint8_t key[KEY_BYTES_MAX];
		struct cairn_result r;

		cairn_read(l->c, (struct cairn_bytes) { key, lease_queue_waiter(q, e, key) },
			   l->buffer, sizeof(l->buffer), &r);
		if (r.status != CAIRN_OK && r.status != CAIRN_NOT_FOUND)
			return r.status;
		if (r.status != CAIRN_OK || !lease_entry_is_live(e, l->buffer, r.value_bytes))
			continue;
		request.value_bytes = min_u32(r.value_bytes - LEASE_WAITER_HEAD_BYTES,
					      CAIRN_LOCK_VALUE_BYTES_MAX);
		memcpy(request.value, l->buffer + LEASE_WAITER_HEAD_BYTES, request.value_bytes);
		l->visit(l->context, name, &request, !*has_holder);
		*has_holder = true;
	}
	return CAIRN_OK;
}

/* If all entries are dead but the queue has changed meanwhile, a later entry may be live. */
static enum cairn_status visit_lock(struct lister *l, const struct queue_key *key)
{
	uint64_t start_ns = client_clock_ns();
	struct op_ts visited = { 0 };
	bool has_holder = false;

	l->queue.key_bytes = key->bytes;
	memcpy(l->queue.key, key->data, key->bytes);
	while (client_clock_ns() - start_ns < l->c->timeout_ns) {
		enum cairn_status status = read_queue(l);

		if (status == CAIRN_BUSY) {
			client_rest(l->c, RETRY_NS);
			continue;
		}
		if (status != CAIRN_OK || op_ts_same(visited, l->queue.version))
			return status == CAIRN_NOT_FOUND ? CAIRN_OK : status;
		visited = l->queue.version;
		status = visit_entries(l, &has_holder);
		if (status != CAIRN_OK || has_holder)
			return status;
	}
	return CAIRN_BUSY;
}

enum cairn_status direct_lock_list(struct cairn *c, struct cairn_bytes prefix,
				   direct_lock_visit *visit, void *context)
{
	struct lister *l = calloc(1, sizeof(*l));
	enum client_undecided before;
	enum cairn_status status;

	must(prefix.bytes <= CAIRN_LOCK_NAME_BYTES_MAX);
	if (!l)
		return CAIRN_BUSY;
	l->c = c;
	l->visit = visit;
	l->context = context;
	before = direct_on_undecided(c, UNDECIDED_ACCEPT); /* like the listing of the queues */
	status = find_queues(l, prefix);
	for (size_t i = 0; status == CAIRN_OK && i < l->key_count; i++)
		if (i == 0 ||
		    compare_keys(&l->keys[i - 1], &l->keys[i]) != 0) /* scans repeat keys */
			status = visit_lock(l, &l->keys[i]);
	direct_on_undecided(c, before);
	lease_queue_cleanup(&l->queue.task);
	free(l->keys);
	free(l);
	return status;
}
