/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/api_read_mode.h"

#include "mgmt/common/config_reads.h"

static json_t *describe(bool confirms, const char *reason, const char *explanation)
{
	const char *mode = confirms ? "confirmed" : "lease";

	return json_pack("{s:s, s:s, s:s++}", "mode", mode, "reason", reason, "text", mode,
			 ", because ", explanation);
}

json_t *api_read_mode(const struct api_view *view)
{
	const struct config *c = view->config;
	bool confirms = config_confirms_reads(c);
	bool is_voting = view->service && view->service->conf.voters != 0;

	if (c->node_witness)
		return json_null();
	if (confirms && is_voting && raft_conf_requires(&view->service->conf, (uint8_t)c->node_id))
		return describe(false, "every_majority", "every majority includes the node");
	if (c->cluster_reads != CONFIG_READS_AUTO)
		return describe(confirms, "configured", "[cluster] reads selects it");
	if (c->machine == MACHINE_PHYSICAL)
		return describe(confirms, "physical_machine", "the machine is physical");
	if (c->machine == MACHINE_VIRTUAL)
		return describe(confirms, "virtual_machine", "the machine is virtual");
	return describe(confirms, "unknown_machine", "the machine is not known to be physical");
}
