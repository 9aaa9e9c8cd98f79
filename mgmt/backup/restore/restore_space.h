/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that the nodes can reserve the space of the hosted databases in a backup. */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_SPACE_H
#define CAIRN_MGMT_BACKUP_RESTORE_SPACE_H

#include "mgmt/backup/file/format.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/kv/kv.h"

/* Set the first four fields, and zero the rest. */
struct restore_space {
	const struct kv_target *target;
	const json_t *sockets; /* of the daemons on this machine */
	bool force;	       /* the backup's definitions replace those of the cluster */
	bool is_empty;	       /* the backup's other keys all need new space */

	struct hosted_catalog catalog; /* in the backup */
	uint64_t keys, bytes;	       /* of the other keys */
};

/* Takes account of a record of the backup. */
void restore_space_note(struct restore_space *s, const struct backup_record *r);

/*
 * Returns an exit code. The figures come from the cairnd on this
 * machine. If that is not a node of the cluster, the function only warns.
 */
int restore_space_check(const struct restore_space *s);

#endif
