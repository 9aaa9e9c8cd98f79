/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/config_reads.h"

#include "mgmt/common/machine.h"

void config_reads_choose(struct config *c, const char *root)
{
	c->machine = machine_kind(root);
}

bool config_confirms_reads(const struct config *c)
{
	if (c->cluster_reads == CONFIG_READS_AUTO)
		return c->machine != MACHINE_PHYSICAL;
	return c->cluster_reads == CONFIG_READS_CONFIRMED;
}
