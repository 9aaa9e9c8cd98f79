/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/upgrade_memory.h"

#include <inttypes.h>
#include <string.h>

#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/error_id.h"

#define INDEX_RELEASE "0.5" /* added the ordered index */
#define INDEX_BYTES   13u   /* for each of keys_max, rounded up */
#define OLD_BYTES     84u   /* for each of keys_max without it */
#define MARGIN_BYTES  (16ull << 20)

/* Returns the memory that a limit of the service leaves, which a login session does not share. */
static uint64_t service_available(const struct installer *i)
{
	const char *const argv[] = {
		"/bin/sh", "-c",	 "eval \"exec ${CAIRN_SSH:-ssh}\" '\"$@\"'", "sh", "-T",
		"--",	   i->host.name, "systemctl show -P MemoryAvailable cairn",  NULL
	};
	struct process c = { .options.prepare = chosen_export };
	uint64_t bytes;

	if (i->appliance || pool_run(&c, argv) != 0 || !args_u64(c.output, &bytes))
		return UINT64_MAX;
	return bytes;
}

int upgrade_memory_check(const struct installer *i, const json_t *status)
{
	uint64_t keys = ask_number(json_object_get(status, CTL_FIELD_STORE), "keys_max");
	uint64_t needed = keys * INDEX_BYTES + MARGIN_BYTES, available, excess;
	struct fleet_host host = i->host;
	int rc;

	if (keys == 0 || i->state != INSTALLER_OUTDATED ||
	    strverscmp(i->from, INDEX_RELEASE) >= 0 || strverscmp(i->to, INDEX_RELEASE) < 0)
		return CTL_EXIT_OK;
	rc = fleet_inspect(&host, STEP_DATA_DEFAULT);
	if (rc)
		return rc;
	available = min_u64(ask_number(host.facts, "memory_bytes"), service_available(i));
	if (available < needed) {
		excess = needed - available;
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_TOO_SMALL,
				   pool_text("add memory, or lower [memory] value_bytes by %" PRIu64
					     " MiB or keys_max by %" PRIu64 " and restart the node",
					     (excess >> 20) + 1, excess / OLD_BYTES + 1),
				   "%s has %" PRIu64
				   " MiB of free memory, but the ordered index of release %s "
				   "needs %" PRIu64 " MiB; nothing was changed",
				   host.name, available >> 20, i->to, (needed >> 20) + 1);
	}
	return CTL_EXIT_OK;
}
