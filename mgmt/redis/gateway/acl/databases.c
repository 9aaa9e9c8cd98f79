/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/acl/databases.h"

#include "mgmt/redis/gateway/admin/basics.h"
#include "mgmt/redis/gateway/gateway.h"

static uint16_t bit_of(uint8_t db)
{
	return (uint16_t)(1u << db);
}

/* The result of EXEC reveals whether a watched key has changed. */
static uint16_t watched_databases(const struct transaction *t)
{
	uint16_t used = 0;

	for (const struct watched_key *w = t->watched; w; w = w->next)
		used |= bit_of(w->key.db);
	return used;
}

uint16_t databases_used(const struct request *r)
{
	const struct command *c = r->command;
	bool scans = (c->flags & COMMAND_ALL_KEYS) || strstr(c->name, "keysinslot");
	uint8_t selected;

	if (c->flags & COMMAND_TO_DB)
		return bit_of(r->db) | bit_of(r->target_db);
	if (r->key_count > 0 || scans)
		return bit_of(r->db);
	if (c->serve == basics_select && basics_find_selected(r, &selected))
		return bit_of(selected);
	return c->serve == transaction_exec ? watched_databases(&r->connection->transaction) : 0;
}
