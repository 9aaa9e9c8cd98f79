/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/fit.h"

#include <inttypes.h>

#include "mgmt/common/error_id.h"

const char *fit_path(const struct fit_sizes *sizes, char out[ASK_PATH_BYTES])
{
	snprintf(out, ASK_PATH_BYTES,
		 "/v1/capacity/check?keys_max=%" PRIu64 "&value_bytes=%" PRIu64
		 "&wal_bytes=%" PRIu64 "&workers=%" PRIu64,
		 sizes->keys_max, sizes->value_bytes, sizes->wal_bytes, sizes->workers);
	return out;
}

int fit_verdict(const json_t *response, const char *node_name)
{
	const json_t *reason = json_object_get(response, "refusal");

	if (!json_is_false(json_object_get(response, "fits")))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_STORE_TOO_SMALL,
			   ask_text(reason, CTL_FIELD_CURE, NULL),
			   "%s would be too small: %s; nothing was changed", node_name,
			   ask_text(reason, CTL_FIELD_TEXT, "the data does not fit"));
}

int fit_check(const struct ctl_call *call, const struct fit_sizes *sizes, const char *node_name)
{
	char path[ASK_PATH_BYTES];
	json_t *sockets, *responses;
	uint32_t count;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	responses = ask_all(sockets, fit_path(sizes, path), &count);
	for (size_t i = 0; !rc && i < json_array_size(responses); i++)
		rc = fit_verdict(json_array_get(responses, i), node_name);
	json_decref(responses);
	json_decref(sockets);
	return rc;
}
