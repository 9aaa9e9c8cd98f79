/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Preserves a node's logs so that an unsafe recovery can be undone. They go into before-<ID>/ in
 * the data directory, which cairnutil can read like any other data directory.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_ROLLBACK_H
#define CAIRN_MGMT_CAIRNUTIL_ROLLBACK_H

#include <stdbool.h>
#include <stdint.h>

#define ROLLBACK_PATH_BYTES 4200u

/*
 * rollback_path: the directory for the recovery that creates `cluster`. rollback_exists: whether it
 * holds logs.
 */
void rollback_path(const char *data, uint64_t cluster, char out[ROLLBACK_PATH_BYTES]);
bool rollback_exists(const char *path);

/*
 * rollback_copy_logs: durably copies the logs, as reflinks if possible and otherwise as sparse
 * files. Only a complete copy replaces an earlier one at `path`. Returns 0, -ENOSPC if the file
 * system would be nearly full, or another negative errno.
 */
int rollback_copy_logs(const char *data, uint16_t streams, const char *path);

/*
 * rollback_link_logs: preserves logs that will be replaced rather than modified, as hard links in
 * the new directory `path`. Returns 0 or a negative errno.
 */
int rollback_link_logs(const char *data, const char *path);

/* rollback_set_owner: gives a file to the owner of the data directory, so that the node can use it.
 */
int rollback_set_owner(const char *path, const char *data);

#endif
