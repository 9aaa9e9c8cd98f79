/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/address_peers.h"

#include "mgmt/cairnd/node/hosted.h"
#include "mgmt/cairnd/node/monitor.h"

static bool is_running_peer(const struct api_view *view, uint8_t node)
{
	bool is_data = view->service && view->service->state.node[node].want == WANT_DATA;
	bool is_running = view->monitor && view->monitor->node[node].incarnation != 0;

	return is_data && is_running && node != view->config->node_id;
}

struct address_peers address_peers_poll(const struct api_view *view,
					const struct service_address *address)
{
	const struct hosted_catalog *catalog = &view->hosted->catalog;
	const struct hosted_definition *d = hosted_catalog_find(catalog, address->database);
	uint32_t index = d ? (uint32_t)(d - catalog->database) : 0, peers = 0, complaints = 0;
	struct address_peers result = { .holder = -1 };

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (!is_running_peer(view, n))
			continue;
		const uint8_t *state = d ? hosted_state_at(view, n, index) : NULL;
		uint8_t flags = view->monitor->latest[n].last.gateway.flags;
		bool should_hold = false, complains = false;

		if (!address->database[0]) {
			should_hold = flags & GATEWAY_PRIMARY;
			complains = flags & GATEWAY_COMPLAINS;
		} else if (state) {
			should_hold = (*state & SUMMARY_HOSTED_ROLE) == HOSTED_ROLE_OWNER + 1;
			complains = *state & SUMMARY_HOSTED_COMPLAINS;
		}
		peers++;
		complaints += complains && !should_hold;
		result.has_holder |= should_hold;
		if (should_hold && !complains)
			result.holder = n;
	}
	result.is_outvoted = 2 * complaints > peers;
	return result;
}
