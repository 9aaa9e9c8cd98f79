/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the counters of a libcairn handle by name. */
#include "dataplane/client/handle/client_priv.h"

const char *cairn_counter(const struct cairn *c, uint32_t index, uint64_t *ret_value)
{
	static const char *const names[] = {
#define CLIENT_COUNTER_NAME(name) #name,
		CLIENT_COUNTERS(CLIENT_COUNTER_NAME)
#undef CLIENT_COUNTER_NAME
	};
	const struct client_counters *counters = client_core_counters(c->core);
	const struct {
		const char *name;
		uint64_t value;
	} own[] = {
		{ "drop_oversized", c->oversized },
		{ "drop_foreign_source", c->foreign_source },
		{ "send_errors", c->send_errors },
		{ "shm_datagrams_sent", c->rings->sent },
		{ "shm_wakeups_sent", c->rings->wakeups },
		{ "shm_links_lost", c->rings->links_lost },
		{ "drop_unauthentic", counters->drop_unauthentic },
		{ "reads_merged", counters->reads_merged },
	};

	if (index < ARRAY_LEN(names)) {
		*ret_value = ((const uint64_t *)counters)[index];
		return names[index];
	}
	index -= (uint32_t)ARRAY_LEN(names);
	if (index < WIRE_VERDICT_COUNT - 1) { /* WIRE_OK is no drop */
		*ret_value = counters->drop_wire[index + 1];
		return wire_verdict_name((enum wire_verdict)(index + 1));
	}
	index -= WIRE_VERDICT_COUNT - 1;
	if (index < ARRAY_LEN(own)) {
		*ret_value = own[index].value;
		return own[index].name;
	}
	index -= (uint32_t)ARRAY_LEN(own);
	if (index >= TXN_REASONS)
		return NULL;
	*ret_value = txn_client_routed(c->txns, (enum txn_reason)index);
	return txn_reason_name((enum txn_reason)index);
}
