/* SPDX-License-Identifier: Apache-2.0 */
/* Command lookup and accessors. The table itself is in command_table.c. */
#include "mgmt/redis/gateway/command.h"

#define NAME_BYTES 32u
#define SLOTS	   (4 * COMMANDS_MAX)

static uint32_t slot_of(struct text name)
{
	uint32_t hash = 0;

	for (size_t i = 0; i < name.bytes; i++)
		hash = hash * 31 + (name.data[i] | 0x20u);
	return hash % SLOTS;
}

const struct command *command_named(struct text name)
{
	static const struct command *slots[SLOTS];
	static size_t count;
	uint32_t slot;

	for (const struct command *c; count < COMMANDS_MAX && (c = command_at(count)); count++) {
		for (slot = slot_of(text_of(c->name)); slots[slot]; slot = (slot + 1) % SLOTS)
			continue;
		slots[slot] = c;
	}
	if (count < COMMANDS_MAX) /* the first call precedes the start of other threads */
		count = COMMANDS_MAX;
	if (name.bytes > NAME_BYTES)
		return NULL;
	for (slot = slot_of(name); slots[slot] && !text_is(name, slots[slot]->name);)
		slot = (slot + 1) % SLOTS;
	return slots[slot];
}

const struct command *command_find(const struct text *argv, uint32_t argc)
{
	const struct command *c = command_named(argv[0]), *below;
	uint8_t name[2 * NAME_BYTES + 1];

	if (c && memchr(argv[0].data, '|', argv[0].bytes))
		return NULL;
	if (!c || c->run || argc < 2 || argv[1].bytes > NAME_BYTES)
		return c;
	memcpy(name, argv[0].data, argv[0].bytes);
	name[argv[0].bytes] = '|';
	memcpy(name + argv[0].bytes + 1, argv[1].data, argv[1].bytes);
	below = command_named((struct text) { name, argv[0].bytes + 1 + argv[1].bytes });
	return below ? below : c;
}

bool command_is_subcommand(const struct command *c, const struct command *parent)
{
	size_t bytes = strlen(parent->name);

	return strncmp(c->name, parent->name, bytes) == 0 && c->name[bytes] == '|';
}

bool command_is(const struct command *c, enum command_category category)
{
	if (category == COMMAND_SLOW)
		return !(c->categories >> COMMAND_FAST & 1);
	return c->categories >> category & 1;
}

bool command_writes(const struct command *c)
{
	return command_is(c, COMMAND_WRITE) || (c->flags & COMMAND_MAY_WRITE);
}

bool command_takes(const struct command *c, uint32_t argc)
{
	if (c->key_step == 2 && argc % 2 == 0)
		return false;
	return c->arity < 0 ? argc >= (uint32_t)-c->arity : argc == (uint32_t)c->arity;
}

/* Return the numkeys argument, or 0 if it is invalid. */
static uint32_t declared_keys(const struct text *argv, uint32_t argc)
{
	int64_t count;

	if (!text_integer(argv[2], &count) || count < 0 || count > argc - 3)
		return 0;
	return (uint32_t)count;
}

uint32_t command_key_count(const struct command *c, const struct text *argv, uint32_t argc)
{
	uint32_t last = c->last_key < 0 ? argc - 1 : (uint32_t)c->last_key;

	if (c->flags & COMMAND_NUMKEYS)
		return declared_keys(argv, argc);
	return c->key_step == 0 ? 0 : ((last - (uint32_t)c->first_key) >> (c->key_step - 1)) + 1;
}

uint32_t command_key_at(const struct command *c, uint32_t key)
{
	return c->flags & COMMAND_NUMKEYS ? 3 + key
					  : (uint32_t)c->first_key + key * (uint32_t)c->key_step;
}

const char *command_category_name(enum command_category category)
{
	static const char *const names[] = {
#define COMMAND_CATEGORY(name, word) word,
		COMMAND_CATEGORIES(COMMAND_CATEGORY)
#undef COMMAND_CATEGORY
	};

	return names[category];
}

enum command_category command_category_named(struct text name)
{
	enum command_category category = 0;

	while (category < COMMAND_CATEGORY_COUNT && !text_is(name, command_category_name(category)))
		category++;
	return category;
}
