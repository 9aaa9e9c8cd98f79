/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/take/recording_client.h"

#include "mgmt/os/waiter.h"

#define AWAIT_MS 20000u
#define POLL_MS	 100u

enum cairn_status recording_read(struct cairn *client, struct recording *ret,
				 struct cairn_version *ret_version)
{
	const struct cairn_op get = { CAIRN_GET, CAIRN_ANY_SERVER,
				      .key = cairn_text(RECORDING_KEY) };
	struct cairn_result result;
	enum cairn_status status = cairn_call(client, &get, &result);

	if (status != CAIRN_OK && status != CAIRN_NOT_FOUND)
		return status;
	*ret = (struct recording) { 0 };
	if (status == CAIRN_OK && result.value_bytes >= sizeof(*ret))
		memcpy(ret, result.value, sizeof(*ret));
	if (!recording_is_valid(ret)) /* a new history starts */
		*ret = (struct recording) { 0 };
	if (ret_version)
		*ret_version = status == CAIRN_OK ? result.version : (struct cairn_version) { 0 };
	return CAIRN_OK;
}

/* The record alone may stem from before a recovery that has lost writes (X-HISTORY). */
uint64_t recording_await(struct cairn *client)
{
	const struct waiter waiter = waiter_start(AWAIT_MS, POLL_MS);
	uint64_t heartbeats = UINT64_MAX;
	struct recording r;

	do {
		if (recording_read(client, &r, NULL) != CAIRN_OK)
			continue;
		if (r.heartbeats > heartbeats && r.mode != RECORDING_RESTARTS)
			return r.history;
		heartbeats = r.heartbeats;
	} while (waiter_pause(&waiter));
	return 0;
}
