/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv_guard.h"

#include "mgmt/cli/output.h"
#include "mgmt/common/error_id.h"
#include "mgmt/formats/kv_text.h"
#include "replication/core/hidden.h"

/* An operator may have to remove a damaged list of hosted databases (CAIRN-0487). */
bool kv_guard_covers(struct cairn_bytes key)
{
	return hidden_prefix_bytes(key.data, (uint32_t)key.bytes) != 0 &&
	       !hidden_match(key.data, (uint32_t)key.bytes, HIDDEN_HOSTED) &&
	       !hidden_match(key.data, (uint32_t)key.bytes, HIDDEN_CUTS);
}

int kv_guard(struct cairn_bytes key)
{
	const char *owner =
		hidden_match(key.data, (uint32_t)key.bytes, HIDDEN_LOGS) ? "log" : "lease";
	char fix[48];

	if (!kv_guard_covers(key))
		return CTL_EXIT_OK;
	snprintf(fix, sizeof(fix), "use the cairnctl %s commands", owner);
	return output_fail(CTL_EXIT_USAGE, ERROR_KEY_RESERVED, fix,
			   "'%s' is reserved for the records of a %s; nothing was changed",
			   kv_text_show(key), owner);
}
