/* SPDX-License-Identifier: Apache-2.0 */
/* What a store holds of the data that older backups omit (replication/core/hidden_data.h). */
#ifndef CAIRN_STORAGE_STORE_HIDDEN_H
#define CAIRN_STORAGE_STORE_HIDDEN_H

#include "storage/store.h"

/* Returns whether any logged entry, other than a tombstone, satisfies hidden_is_data. */
bool store_has_hidden_data(const struct store *s);

#endif
