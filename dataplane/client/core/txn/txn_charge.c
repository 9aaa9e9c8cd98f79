/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A full cluster admits a transaction that adds neither keys nor bytes (T-CHARGE). No node sees all
 * of its keys, so the coordinator judges it: first on a snapshot, so that a transaction that needs
 * space takes no locks, and again under its locks.
 */
#include "dataplane/client/core/txn/txn_priv.h"

static int64_t charge_of(const struct txn_item *item, uint32_t value_bytes)
{
	return (int64_t)round_up((uint64_t)item->key_bytes + value_bytes, 8);
}

/* A key that has not been read counts as absent, which can only overstate the growth. */
static bool may_grow(const struct txn_job *j)
{
	int64_t keys = 0, bytes = 0;

	for (const struct txn_item *item = j->items; item < j->items + j->count; item++) {
		if (item->write.change == TXN_PUT) {
			keys++;
			bytes += charge_of(item, item->write.value_bytes);
		} else if (item->write.change != TXN_DELETE) {
			continue;
		}
		if (txn_item_reads_value(item) && item->user->exists) {
			keys--;
			bytes -= charge_of(item, item->user->value_bytes);
		}
	}
	return keys > 0 || bytes > 0;
}

/* Adds the values that such writes replace to the next read. Returns false if it adds none. */
static bool measure(struct txn_job *j, enum txn_change change)
{
	bool added = false;

	for (struct txn_item *item = j->items; item < j->items + j->count; item++)
		if (item->write.change == change && !txn_item_reads_value(item))
			added = item->is_measured = true;
	return added;
}

bool txn_charge_admits(struct txn_job *j)
{
	if (!may_grow(j))
		return true;
	j->split = j->list_count = 0; /* no such record has been stored */
	if (measure(j, TXN_PUT) || measure(j, TXN_DELETE))
		txn_read(j);
	else
		txn_conclude(j, STATUS_NO_SPACE, false);
	return false;
}

enum status txn_charge_read_error(const struct txn_job *j)
{
	if (j->error != STATUS_DENIED && j->error != STATUS_TOO_LARGE)
		return j->error;
	for (uint32_t i = 0; i < j->count; i++)
		if (j->items[i].is_measured)
			return STATUS_NO_SPACE;
	return j->error;
}
