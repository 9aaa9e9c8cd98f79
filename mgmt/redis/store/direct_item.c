/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/direct_item.h"

#include "mgmt/redis/store/budget.h"
#include "mgmt/redis/store/layout.h"

#define READ_NS 500u /* for item.work */

void direct_item_decode(const struct backend *b, struct text stored, struct item *ret)
{
	item_init(ret);
	ret->known = ITEM_VALUE;
	ret->exists = ret->existed = stored.data != NULL;
	if (ret->exists)
		layout_decode(ret, stored);
	if (stored.bytes > CAIRN_VALUE_BYTES_MAX && !backend_is_cached(b, stored, &ret->fields))
		ret->work = stored.bytes / BUDGET_BYTES_PER_NS;
}

enum backend_direct direct_item_read(struct backend *b, uint64_t barrier, struct text name,
				     enum item_knowledge wanted, struct item *ret)
{
	const bool wants_value = wanted == ITEM_VALUE;
	struct backend_key key;
	enum backend_direct result = backend_read_key(b, barrier, name, wants_value, &key);

	if (result != BACKEND_DIRECT_OK)
		return result;
	direct_item_decode(b, wants_value || !key.value.data ? key.value : text_of(""), ret);
	ret->work += READ_NS;
	if (ret->exists) {
		ret->known = wants_value ? ITEM_VALUE : ITEM_EXPIRY;
		ret->version = key.version;
		ret->left_ms = key.left_ms;
	}
	return BACKEND_DIRECT_OK;
}
