/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The cluster's backup schedule (docs/design/backups.md). Every node has it as a JSON file next
 * to its configuration file. Only root can read it, because it holds the destination's credentials.
 *
 *   destination   a directory or REMOTE:PATH
 *   rclone        the text of rclone's configuration for it
 *   recipients    the public keys for age
 *   every_s, at_s a backup is due at each Unix time that equals at_s modulo every_s
 *   requested_s   a backup is also due unless one has a state from this time or later
 *   continuous_s  the interval between deltas; absent unless the backup is continuous
 *   marker        a file at a destination on a share, without which a node does not use it
 *   keep, rate    as the options of `cairnctl backups schedule`
 */
#ifndef CAIRN_MGMT_COMMON_BACKUP_SCHEDULE_H
#define CAIRN_MGMT_COMMON_BACKUP_SCHEDULE_H

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define APPLIANCE_CONFIG       "/data/config/node.toml"
#define BACKUPS_RECIPIENTS_MAX 24u
#define BACKUP_SCHEDULE_FILE   "backups.json"
#define BACKUP_SCHEDULE_FIELD  "backups"       /* in a node's status */
#define BACKUP_LOSS_FIELD      "backup_loss_s" /* likewise: the age of the last restorable state */
#define BACKUP_REPORT_BYTES    1024u /* a recorder overwrites this much JSON in its output file */

static inline const char *backup_schedule_path(const char *config_path, char out[PATH_MAX])
{
	/* On an appliance, the file in /etc is a link to the only persistent directory. */
	if (realpath(config_path, out) && strcmp(out, APPLIANCE_CONFIG) == 0)
		config_path = APPLIANCE_CONFIG;
	const char *slash = strrchr(config_path, '/');

	snprintf(out, PATH_MAX, "%.*s" BACKUP_SCHEDULE_FILE,
		 slash ? (int)(slash + 1 - config_path) : 0, config_path);
	return out;
}

#endif
