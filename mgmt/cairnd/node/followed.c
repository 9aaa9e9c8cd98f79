/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/followed.h"

json_t *config_follow_status(const struct config_follow *f)
{
	json_t *hosts = json_array();

	for (uint32_t node = 0; node < NODES_MAX; node++) {
		json_t *host = shared_config_of_node(&f->shared, "host", node);

		json_array_append(hosts, host ? host : json_null());
	}
	return json_pack("{s:I, s:o}", "revision", f->revision, "hosts", hosts);
}
