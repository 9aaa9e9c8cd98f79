/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The remotes that an appliance accepts. Its operators have no shell, but rclone runs as root, and
 * other types and options can name local files or commands.
 */
#ifndef CAIRN_MGMT_BACKUP_FILE_REMOTES_H
#define CAIRN_MGMT_BACKUP_FILE_REMOTES_H

#include <stdbool.h>
#include <stddef.h>

/*
 * Returns true if `location` is on the only remote that the rclone configuration defines, and that
 * remote uses nothing but the network. Otherwise writes the reason, which contains no secret.
 */
bool backup_remote_is_confined(const char *location, const char *configuration, char *reason,
			       size_t reason_bytes);

#endif
