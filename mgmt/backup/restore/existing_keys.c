/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/existing_keys.h"

#include <errno.h>
#include <stdlib.h>

int existing_keys_init(struct existing_keys *t)
{
	return backup_set_init(&t->keys);
}

int existing_keys_add(struct existing_keys *t, const struct cairn_found *found)
{
	const struct backup_record r = { .key = found->key.data,
					 .key_bytes = (uint16_t)found->key.bytes };
	uint64_t count = t->keys.count, *mark;

	if (backup_set_add(&t->keys, &r, &mark) != 0)
		return -ENOMEM;
	if (*mark != 0)
		return 0;
	if ((count & (count - 1)) == 0) { /* grow at each power of two */
		struct cairn_version *more = realloc(t->version, 2 * (count + 1) * sizeof(*more));

		if (!more)
			return -ENOMEM;
		t->version = more;
	}
	t->version[count] = found->version;
	*mark = count + 1;
	return 0;
}

struct cairn_version existing_keys_version(const struct existing_keys *t, struct cairn_bytes key)
{
	const uint64_t *mark = backup_set_find(&t->keys, key.data, key.bytes);

	return mark ? t->version[*mark - 1] : (struct cairn_version) { 0 };
}

void existing_keys_free(struct existing_keys *t)
{
	backup_set_free(&t->keys);
	free(t->version);
	t->version = NULL;
}
