/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the requests of a bridge and builds its responses. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <errno.h>
#include <stdlib.h>

#include "replication/core/base.h"

#define HEADER_BYTES sizeof(struct cairn_message)

_Static_assert(sizeof(struct cairn_message) == 80, "interface");
_Static_assert(sizeof(struct cairn_bridge_options) == 72, "interface");

bool bridge_part_take(struct cairn_bytes *rest, struct bridge_part *ret)
{
	const uint8_t *data = rest->data;
	struct cairn_message h;
	uint64_t parts_offset;

	if (rest->bytes < HEADER_BYTES)
		return false;
	memcpy(&h, data, HEADER_BYTES);
	parts_offset = HEADER_BYTES + h.key_bytes + h.value_bytes;
	if (h.bytes > rest->bytes || h.bytes < parts_offset)
		return false;
	*ret = (struct bridge_part) {
		.header = h,
		.key = { data + HEADER_BYTES, h.key_bytes },
		.value = { data + HEADER_BYTES + h.key_bytes, h.value_bytes },
		.parts = { data + parts_offset, h.bytes - parts_offset },
	};
	*rest = (struct cairn_bytes) { data + h.bytes, rest->bytes - h.bytes };
	return true;
}

int bridge_call_create(struct cairn_bytes *rest, struct bridge_call **ret)
{
	const void *start = rest->data;
	struct bridge_part request, part;
	struct bridge_call *call;

	if (!bridge_part_take(rest, &request))
		return -EINVAL;
	while (request.parts.bytes != 0) {
		if (!bridge_part_take(&request.parts, &part))
			return -EINVAL;
	}
	call = malloc(sizeof(*call) + request.header.bytes);
	if (!call)
		return -ENOMEM;
	*call = (struct bridge_call) { .response = { .tag = request.header.tag,
						     .bytes = HEADER_BYTES,
						     .kind = request.header.kind } };
	memcpy(call->data, start, request.header.bytes);
	bridge_part_take(&(struct cairn_bytes) { call->data, request.header.bytes },
			 &call->request);
	*ret = call;
	return 0;
}

void bridge_calls_free(struct bridge_calls *calls)
{
	struct bridge_call *call;

	while ((call = TAILQ_FIRST(calls))) {
		TAILQ_REMOVE(calls, call, link);
		cairn_txn_result_free(&call->txn);
		cairn_lease_info_free(&call->info);
		free(call->body);
		free(call);
	}
}

bool bridge_body_reserve(struct bridge_call *call, size_t bytes)
{
	uint8_t *body;

	if (bytes <= call->body_capacity)
		return true;
	bytes = max_u64(bytes, 2 * call->body_capacity);
	body = realloc(call->body, bytes);
	if (!body) {
		call->out_of_memory = true;
		return false;
	}
	call->body = body;
	call->body_capacity = bytes;
	return true;
}

static void append(struct bridge_call *call, struct cairn_bytes more)
{
	size_t used = call->response.bytes - HEADER_BYTES;

	if (more.bytes == 0 || !bridge_body_reserve(call, used + more.bytes))
		return;
	/* A large value has been read into the body already. */
	if (more.data != call->body)
		memcpy(call->body + used, more.data, more.bytes);
	call->response.bytes += (uint32_t)more.bytes;
}

void bridge_set_value(struct bridge_call *call, struct cairn_bytes value)
{
	call->response.value_bytes = (uint32_t)value.bytes;
	append(call, value);
}

void bridge_add_part(struct bridge_call *call, struct cairn_message header, struct cairn_bytes key,
		     struct cairn_bytes value)
{
	header.key_bytes = (uint32_t)key.bytes;
	header.value_bytes = (uint32_t)value.bytes;
	header.bytes = (uint32_t)(HEADER_BYTES + key.bytes + value.bytes);
	append(call, (struct cairn_bytes) { &header, HEADER_BYTES });
	append(call, key);
	append(call, value);
}
