/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/admit.h"

#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"

/* An appliance with several NICs removes its addresses from the node's interface. */
static bool takes_login(const struct fleet_host *host, const char *device)
{
	return json_is_false(json_object_get(host->facts, "shares_nics")) &&
	       strcmp(strchrnul(device, ':'),
		      pool_text(":%s", ask_text(host->facts, "interface", "?"))) == 0;
}

int admit_device(const struct fleet_host *host, const char *device)
{
	if (device && takes_login(host, device))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK, "choose another NIC, or udp:",
			"%s would take the management interface of %s; nothing was changed", device,
			fleet_name(host));
	return CTL_EXIT_OK;
}

int admit_address(const struct node_status *status, uint32_t exempt, const char *ip,
		  const char *fix)
{
	for (uint32_t node = 0; node < NODES_MAX; node++) {
		const struct member_status *member = members_at(status, node);

		if (!(exempt >> node & 1) && member && strcmp(member->address, ip) == 0)
			return output_fail(
				CTL_EXIT_CONFLICT, ERROR_COMMAND_EXISTS, fix,
				"node %u already has the address %s; nothing was changed", node,
				ip);
	}
	return CTL_EXIT_OK;
}
