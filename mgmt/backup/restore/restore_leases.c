/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/restore_leases.h"

#include <errno.h>
#include <stdlib.h>

#include "dataplane/client/handle/direct.h"
#include "dataplane/client/include/cairn_lease.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/clock.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/time_units.h"

#define RETRY_MS 20u

struct restore_marked {
	uint64_t mark;
	size_t key_bytes;
	uint8_t key[];
};

static int add_marked(struct restore_leases *l, const struct backup_record *r)
{
	struct restore_marked *m;

	if ((l->marked_count & (l->marked_count - 1)) == 0) { /* grow at each power of two */
		struct restore_marked **more = realloc(
			l->marked, 2 * (l->marked_count + 1) * sizeof(struct restore_marked *));

		if (!more)
			return -ENOMEM;
		l->marked = more;
	}
	m = malloc(sizeof(*m) + r->key_bytes);
	if (!m)
		return -ENOMEM;
	*m = (struct restore_marked) { r->expires_ms, r->key_bytes };
	memcpy(m->key, r->key, r->key_bytes);
	l->marked[l->marked_count++] = m;
	return 0;
}

static int add_list(struct restore_leases *l)
{
	if ((l->count & (l->count - 1)) == 0) { /* grow at each power of two */
		struct cairn_bytes *more = realloc(l->lists, 2 * (l->count + 1) * sizeof(*more));

		if (!more)
			return -ENOMEM;
		l->lists = more;
	}
	l->lists[l->count++] = (struct cairn_bytes) { 0 };
	return 0;
}

/* A later record of a piped backup replaces or deletes an earlier one. */
int restore_leases_take(struct restore_leases *l, const struct backup_record *r)
{
	struct cairn_bytes *list;
	uint64_t *position;
	void *copy;

	if (lease_record_of(r->key, r->key_bytes) != LEASE_RECORD_LIST)
		return lease_is_mark(r->expires_ms) ? add_marked(l, r) : 0;
	if ((l->count == 0 && backup_set_init(&l->index) != 0) ||
	    backup_set_add(&l->index, r, &position) != 0 || (*position == 0 && add_list(l) != 0))
		return -ENOMEM;
	if (*position == 0)
		*position = l->count;
	list = &l->lists[*position - 1];
	free((void *)(uintptr_t)list->data);
	*list = (struct cairn_bytes) { 0 };
	if (r->kind != BACKUP_VALUE || r->value_bytes < sizeof(uint64_t))
		return 1;
	copy = malloc(r->value_bytes);
	if (!copy)
		return -ENOMEM;
	*list = (struct cairn_bytes) { memcpy(copy, r->value, r->value_bytes), r->value_bytes };
	return 1;
}

bool restore_leases_must_wait(const struct restore_leases *l)
{
	return l->count != 0 && (l->next == 0 || l->next == l->count);
}

int restore_leases_next(struct restore_leases *l, struct kv_record *record)
{
	bool is_timer = l->next < l->count;
	uint8_t key[LEASE_KEY_BYTES];
	struct cairn_bytes list;
	uint64_t id;

	if (l->next == 2 * l->count)
		return 0;
	list = l->lists[l->next++ % l->count];
	if (!list.data)
		return -EAGAIN;
	id = load_u64(list.data);
	lease_record_key(key, is_timer ? LEASE_RECORD_TIMER : LEASE_RECORD_LIST, id);
	if (!kv_record_set(record, 0, (struct cairn_bytes) { key, sizeof(key) },
			   is_timer ? (struct cairn_bytes) { 0 } : list))
		return -ENOMEM;
	record->ttl_ns = (is_timer ? LEASE_METER_MS : lease_mark(id)) * NSEC_PER_MSEC;
	return 1;
}

/* ---- settling -------------------------------------------------------------------------------- */

static bool is_temporary(enum cairn_status status)
{
	return status == CAIRN_NOT_SERVING || status == CAIRN_BUSY || status == CAIRN_UNKNOWN ||
	       status == CAIRN_EVICTED || status == CAIRN_CONFLICT;
}

static int compare_keys(const void *left, const void *right)
{
	const struct cairn_bytes *a = left, *b = right;

	return a->bytes != b->bytes ? (a->bytes > b->bytes) - (a->bytes < b->bytes)
				    : memcmp(a->data, b->data, a->bytes);
}

static int compare_marks(const void *left, const void *right)
{
	uint64_t a = (*(struct restore_marked *const *)left)->mark;
	uint64_t b = (*(struct restore_marked *const *)right)->mark;

	return (a > b) - (a < b);
}

static enum cairn_status attach(struct cairn *c, uint64_t id, struct cairn_bytes key,
				struct cairn_version version)
{
	const struct cairn_compare same = { .key = key, .version = version };
	const struct cairn_txn_op op = { CAIRN_TXN_EXPIRE, key, .ttl_ns = CAIRN_ATTACH };
	const struct cairn_txn_request request = { &same, 1, &op, .then_count = 1 };
	struct cairn_txn_result result;
	enum cairn_status status = cairn_lease_txn(c, id, &request, &result);

	if (status == CAIRN_OK && !result.succeeded)
		status = CAIRN_CONFLICT;
	cairn_txn_result_free(&result);
	return status;
}

/* `lease` is empty if it has ended. A key that it refuses is deleted, and the refusal returned. */
static enum cairn_status settle_key(struct restore_leases *l, struct cairn *c,
				    const struct restore_marked *m,
				    const struct cairn_lease_info *lease)
{
	const struct cairn_bytes key = { m->key, m->key_bytes };
	enum cairn_status status;
	struct cairn_result r;

	if (lease->key_count != 0 &&
	    bsearch(&key, lease->keys, lease->key_count, sizeof(key), compare_keys))
		return CAIRN_OK;
	if (cairn_ttl(c, key, &r) != CAIRN_OK || (uint64_t)r.number != m->mark * NSEC_PER_MSEC)
		return r.status == CAIRN_NOT_FOUND ? CAIRN_OK : r.status;
	status = lease->id != 0 ? attach(c, lease->id, key, r.version) : CAIRN_NOT_FOUND;
	if (status == CAIRN_OK || is_temporary(status))
		return status;
	if (cairn_del_version(c, key, r.version, &r) != CAIRN_OK && r.status != CAIRN_NOT_FOUND)
		return r.status;
	l->removed += r.status == CAIRN_OK;
	return status == CAIRN_NOT_FOUND ? CAIRN_OK : status;
}

/* Settles the keys from *at on that have its mark, and advances *at unless it must be repeated. */
static enum cairn_status settle_lease(struct restore_leases *l, struct cairn *c, uint64_t *at,
				      enum cairn_status *refusal)
{
	uint64_t mark = l->marked[*at]->mark, id, ttl_ns;
	struct cairn_lease_info lease = { 0 };
	enum cairn_status status =
		direct_lease_in_slot(c, (mark - LEASE_MARK_MIN) << LEASE_SLOT_SHIFT, &id, &ttl_ns);

	if (status == CAIRN_OK)
		status = cairn_lease_inspect(c, id, &lease);
	if (status != CAIRN_OK && status != CAIRN_NOT_FOUND)
		return status;
	if (lease.key_count != 0)
		qsort(lease.keys, lease.key_count, sizeof(*lease.keys), compare_keys);
	for (; *at < l->marked_count && l->marked[*at]->mark == mark; ++*at) {
		status = settle_key(l, c, l->marked[*at], &lease);
		if (is_temporary(status))
			break;
		if (*refusal == CAIRN_OK)
			*refusal = status;
	}
	cairn_lease_info_free(&lease);
	return is_temporary(status) ? status : CAIRN_OK;
}

enum cairn_status restore_leases_settle(struct restore_leases *l, const struct kv_pipe *pipe)
{
	enum cairn_status status = CAIRN_OK, refusal = CAIRN_OK;
	uint64_t progress_ns = kv_record_now();

	if (l->marked_count == 0)
		return CAIRN_OK;
	qsort(l->marked, l->marked_count, sizeof(struct restore_marked *), compare_marks);
	direct_report_marks(pipe->target.client, true);
	for (uint64_t at = 0, before = 0; at < l->marked_count; before = at) {
		status = settle_lease(l, pipe->target.client, &at, &refusal);
		if (at != before)
			progress_ns = kv_record_now();
		if (status == CAIRN_OK)
			continue;
		if (!is_temporary(status) || kv_signal_caught() || pipe->gave_up_ns != 0 ||
		    kv_record_now() - progress_ns >= pipe->record_ns)
			break;
		clock_sleep_ms(RETRY_MS);
	}
	direct_report_marks(pipe->target.client, false);
	return status != CAIRN_OK ? status : refusal;
}

void restore_leases_free(struct restore_leases *l)
{
	for (uint64_t i = 0; i < l->marked_count; i++)
		free(l->marked[i]);
	free(l->marked);
	for (uint64_t i = 0; i < l->count; i++)
		free((void *)(uintptr_t)l->lists[i].data);
	free(l->lists);
	backup_set_free(&l->index);
	*l = (struct restore_leases) { 0 };
}
