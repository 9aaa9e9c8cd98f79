/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/share.h"

#include "mgmt/redis/gateway/admin/slot_map.h"
#include "mgmt/redis/gateway/gateway.h"

static uint16_t first_slot(uint32_t index, uint32_t count)
{
	return (uint16_t)((index * SLOT_COUNT + count / 2) / count);
}

struct share share_make(uint32_t index, uint32_t count, uint8_t db)
{
	must(index < count && count <= SHARE_COUNT_MAX);
	return (struct share) { .first = first_slot(index, count),
				.end = first_slot(index + 1, count),
				.index = (uint8_t)index,
				.db = db };
}

/* A sharded channel belongs to a slot as a key does. */
static uint32_t name_count(const struct request *r)
{
	if (!(r->command->flags & COMMAND_SHARDED))
		return r->key_count;
	return r->command->serve == pubsub_publish ? 1 : r->argc - 1;
}

static uint16_t slot_at(const struct request *r, uint32_t index)
{
	return share_slot_of(r->key_count == 0 ? r->argv[1 + index] : request_key(r, index).text);
}

int32_t share_request_slot(const struct request *r)
{
	return name_count(r) > 0 ? slot_at(r, 0) : -1;
}

static bool redirect(struct request *r, uint16_t slot)
{
	struct slot_map map;

	if (!slot_map_read(r->connection, &map))
		return reply_error(&r->reply, SLOT_MAP_DOWN);
	const struct slot_server master = slot_map_master_of(&map, slot);

	return reply_error(&r->reply, "MOVED %u %s:%u", slot, master.host, master.port);
}

bool share_admits(struct request *r)
{
	uint32_t count = name_count(r);

	if (count == 0)
		return true;
	uint16_t slot = slot_at(r, 0);

	for (uint32_t i = 1; i < count; i++)
		if (slot_at(r, i) != slot)
			return reply_error(&r->reply, SHARE_CROSS_SLOT);
	return share_has_slot(&r->connection->share, slot) || redirect(r, slot);
}

bool share_has_redirected(const struct request *r)
{
	return text_begins(buffer_text(&r->reply.out), text_of("-MOVED "));
}
