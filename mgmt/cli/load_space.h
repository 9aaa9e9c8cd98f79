/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides whether a backup can be written directly to the logs of new nodes. That bypasses
 * admission control, so every worker must certainly stay within its quota.
 */
#ifndef CAIRN_MGMT_CLI_LOAD_SPACE_H
#define CAIRN_MGMT_CLI_LOAD_SPACE_H

#include "mgmt/backup/file/format.h"
#include "mgmt/common/config.h"
#include "replication/core/slot.h"
#include "replication/core/space/capacity.h"

/* Upper bounds on the space that the keys take. Zero-initialise it. */
struct load_space {
	struct space_amount slot[SLOT_COUNT];
	uint32_t value_bytes_max;
};

void load_space_add(struct load_space *s, const struct backup_record *r);

/* Takes the configuration of a data node. */
bool load_space_fits(const struct load_space *s, const struct config *c);

#endif
