/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Resolves [cluster] reads. A read lease is measured on the node's clock, which a hypervisor can
 * stop, so "auto" relies on leases only where the machine is known to be physical.
 */
#ifndef CAIRN_MGMT_COMMON_CONFIG_READS_H
#define CAIRN_MGMT_COMMON_CONFIG_READS_H

#include "mgmt/common/config.h"

/* Sets c->machine. `root` is as in machine.h. */
void config_reads_choose(struct config *c, const char *root);

/* Returns true if no reply of this node may depend on its clock having run. */
bool config_confirms_reads(const struct config *c);

static inline bool config_same_reads(const struct config *a, const struct config *b)
{
	return config_confirms_reads(a) == config_confirms_reads(b);
}

#endif
