/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore_leases.h"

#include <errno.h>
#include <stdlib.h>

#include "replication/core/lease_record.h"

#define NS_PER_MS 1000000u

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
		return 0;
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
	record->ttl_ns = (is_timer ? LEASE_METER_MS : lease_mark(id)) * NS_PER_MS;
	return 1;
}

void restore_leases_free(struct restore_leases *l)
{
	for (uint64_t i = 0; i < l->count; i++)
		free((void *)(uintptr_t)l->lists[i].data);
	free(l->lists);
	backup_set_free(&l->index);
	*l = (struct restore_leases) { 0 };
}
