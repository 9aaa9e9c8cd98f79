/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/seen_values.h"

#include <openssl/sha.h>
#include <search.h>
#include <stdlib.h>

#include "mgmt/cli/output.h"

struct seen_value {
	struct cairn_bytes key; /* points to `name` */
	uint8_t digest[SHA256_DIGEST_LENGTH];
	uint8_t name[];
};

static int compare_keys(const void *left, const void *right)
{
	const struct cairn_bytes *a = left, *b = right;

	if (a->bytes != b->bytes)
		return a->bytes < b->bytes ? -1 : 1;
	return memcmp(a->data, b->data, a->bytes);
}

static struct seen_value *find(struct seen_values *seen, struct cairn_bytes key)
{
	struct seen_value **found = tfind(&key, &seen->root, compare_keys);

	return found ? *found : NULL;
}

bool seen_values_put(struct seen_values *seen, struct cairn_bytes key, struct cairn_bytes value)
{
	struct seen_value *entry = find(seen, key);
	uint8_t digest[SHA256_DIGEST_LENGTH];

	if (!SHA256(value.data, value.bytes, digest))
		output_no_memory();
	if (entry && memcmp(entry->digest, digest, sizeof(digest)) == 0)
		return false;
	if (!entry) {
		entry = output_allocate(sizeof(*entry) + key.bytes);
		entry->key = (struct cairn_bytes) { memcpy(entry->name, key.data, key.bytes),
						    key.bytes };
		if (!tsearch(entry, &seen->root, compare_keys))
			output_no_memory();
	}
	memcpy(entry->digest, digest, sizeof(digest));
	return true;
}

void seen_values_delete(struct seen_values *seen, struct cairn_bytes key)
{
	struct seen_value *entry = find(seen, key);

	tdelete(&key, &seen->root, compare_keys);
	free(entry);
}

void seen_values_free(struct seen_values *seen)
{
	tdestroy(seen->root, free);
	seen->root = NULL;
}
