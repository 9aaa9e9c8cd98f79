/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/txn/lock.h"

_Static_assert(sizeof(LOCK_RECORD_PREFIX) - 1 == LOCK_RECORD_PREFIX_BYTES, "length of the prefix");

void lock_record_key(uint8_t key[LOCK_RECORD_KEY_BYTES], uint64_t id, enum lock_record record)
{
	memcpy(key, LOCK_RECORD_PREFIX, sizeof(LOCK_RECORD_PREFIX));
	store_u64(key + LOCK_RECORD_PREFIX_BYTES, id);
	key[LOCK_RECORD_KEY_BYTES - 1] = (uint8_t)record;
}

bool lock_is_step(const struct wire_message *m)
{
	struct edit edit;

	if (!wire_is_edit(m->type))
		return m->type == WIRE_UNLOCK;
	edit = edit_of(m);
	return edit_is_txn(&edit) && edit.change <= EDIT_RECORD;
}

enum lock_access lock_access_of(const struct wire_message *m, uint64_t *ret_id)
{
	bool record = lock_is_record(m->key, m->key_bytes);
	struct edit edit;

	if (record && m->type == WIRE_GET && m->get.mode == WIRE_READ_HELD) {
		*ret_id = lock_record_id(m->key);
		return LOCK_ACCESS_OWN;
	}
	if (!wire_is_edit(m->type) || !lock_is_step(m))
		return LOCK_ACCESS_NONE;
	edit = edit_of(m);
	*ret_id = (uint64_t)edit.number;
	if (record || edit.change == EDIT_RELEASE)
		return LOCK_ACCESS_OWN;
	return edit.change == EDIT_LOCK_READ ? LOCK_ACCESS_READ : LOCK_ACCESS_WRITE;
}

bool lock_edit_ok(const struct edit *edit, const struct wire_message *m)
{
	bool record = lock_is_record(m->key, m->key_bytes);

	if (edit->number == 0 || edit->compare.bytes != 0 ||
	    (record && lock_record_id(m->key) != (uint64_t)edit->number))
		return false;
	if (edit_locks(edit))
		return edit->guard == EDIT_IF_ANY && (!record || edit->change == EDIT_LOCK_WRITE);
	if (edit->change == EDIT_RECORD)
		return record && (edit->guard == EDIT_IF_PENDING || edit->guard == EDIT_IF_ABSENT);
	if (record)
		return edit->guard >= EDIT_IF_HOLDER && edit_shrinks(edit);
	return edit->guard == EDIT_IF_HOLDER && !edit_counts(edit);
}

bool lock_permits(const struct edit *edit, const struct entry *e)
{
	struct lock lock = value_lock(value_of_entry(e));
	uint64_t holder = edit->short_id ? lock.holder & LOCK_NONCE_MASK : lock.holder;

	if (edit->guard < EDIT_IF_HOLDER || !entry_is_locked(e))
		return false;
	if (holder != (uint64_t)edit->number) /* T-HOLDER */
		return false;
	return edit->guard == EDIT_IF_HOLDER || lock.absent; /* T-DECIDE-ONCE */
}

/* Placeholders and records have no saved version, and end with their lock. */
static struct value released(struct value old, uint8_t *room)
{
	struct lock saved = { .version = value_lock(old).version };

	if (saved.version.version == 0)
		return (struct value) { NULL, 0, ENTRY_TOMBSTONE };
	return value_with_lock(old, &saved, room);
}

bool lock_run(const struct edit *edit, const struct entry *e, struct edit_result *ret)
{
	struct value old = e ? value_of_entry(e) : (struct value) { NULL, 0, 0 };
	struct lock lock = { .holder = (uint64_t)edit->number,
			     .writable = edit->change != EDIT_LOCK_READ };
	struct lock held = value_lock(old);

	if (edit_locks(edit)) {
		lock.absent = !e;
		if (e)
			lock.version = entry_visible_ts(e);
		ret->value = value_with_lock(old, &lock, ret->room);
		ret->is_derived = e != NULL;
	} else if (edit->change == EDIT_RECORD) {
		ret->value = value_with_lock(edit->value, &lock, ret->room);
		ret->is_derived = false;
	} else if (edit->change == EDIT_RELEASE) {
		ret->value = released(old, ret->room);
		ret->is_derived = ret->value.flags != ENTRY_TOMBSTONE;
	} else if (!held.writable || (held.absent && edit->change == EDIT_NONE)) {
		/* Permissions were checked only for the lock, so a read lock permits no write. */
		ret->value = released(old, ret->room);
		ret->is_derived = true;
	} else {
		return false;
	}
	ret->number = 0;
	return true;
}

enum status lock_read_status(const struct entry *e, struct op_ts request)
{
	struct lock lock = value_lock(value_of_entry(e));

	if (request.writer == WIRE_READ_HELD) {
		if ((lock.holder & LOCK_NONCE_MASK) != request.version >> WIRE_GRANT_BITS)
			return STATUS_CONFLICT; /* T-READ-HELD */
	} else if (lock.writable) {
		return STATUS_BUSY; /* T-EXCLUDE */
	}
	return lock.absent ? STATUS_NOT_FOUND : STATUS_OK;
}
