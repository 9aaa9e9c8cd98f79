/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge's requests for a lease that the application renews itself. */
#include "dataplane/client/bridge/bridge_priv.h"

_Static_assert(CAIRN_MESSAGE_RENEW - CAIRN_MESSAGE_GRANT == CAIRN_LEASE_RENEW - CAIRN_LEASE_GRANT &&
		       CAIRN_MESSAGE_INSPECT - CAIRN_MESSAGE_GRANT ==
			       CAIRN_LEASE_INSPECT - CAIRN_LEASE_GRANT,
	       "same order");

static void on_result(struct cairn_bridge *b, struct bridge_call *call,
		      const struct cairn_result *result)
{
	if (call->request.header.kind == CAIRN_MESSAGE_GRANT)
		call->response.lease = (uint64_t)result->number;
	call->response.ttl_ns = call->info.ttl_ns;
	call->response.number = (int64_t)call->info.remaining_ns;
	for (size_t i = 0; i < call->info.key_count; i++)
		bridge_add_part(call, (struct cairn_message) { 0 }, call->info.keys[i],
				(struct cairn_bytes) { 0 });
	bridge_respond(b, call, result->status);
}

void bridge_lease_start(struct cairn_bridge *b, struct bridge_call *call)
{
	const struct cairn_message *request = &call->request.header;
	struct cairn_lease_op op = {
		.kind = (enum cairn_lease_kind)(request->kind - CAIRN_MESSAGE_GRANT +
						CAIRN_LEASE_GRANT),
		.id = request->lease,
		.ttl_ns = request->ttl_ns,
		.timeout_ns = bridge_time_left_ns(b, call),
		.tag = bridge_tag(call),
		.info = &call->info,
	};

	call->resume = on_result;
	bridge_await(b, call, cairn_submit_lease(b->c, &op));
}
