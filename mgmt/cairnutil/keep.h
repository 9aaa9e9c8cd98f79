/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Preserves a node's logs so that an unsafe recovery can be undone. They go into before-<ID>/ in
 * the data directory, which cairnutil can read like any other data directory.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_KEEP_H
#define CAIRN_MGMT_CAIRNUTIL_KEEP_H

#include <stdbool.h>
#include <stdint.h>

#define KEEP_PATH_BYTES 4200u

/*
 * keep_path: the directory for the recovery that creates `cluster`. keep_exists: whether it holds
 * logs.
 */
void keep_path(const char *data, uint64_t cluster, char out[KEEP_PATH_BYTES]);
bool keep_exists(const char *path);

/*
 * keep_logs: durably copies the logs, as reflinks if possible and otherwise as sparse files. Only a
 * complete copy replaces an earlier one at `path`. Returns 0, -ENOSPC if the file system would be
 * nearly full, or another negative errno.
 */
int keep_logs(const char *data, uint16_t streams, const char *path);

/*
 * keep_links: preserves logs that will be replaced rather than modified, as hard links in the new
 * directory `path`. Returns 0 or a negative errno.
 */
int keep_links(const char *data, const char *path);

/* keep_set_owner: gives a file to the owner of the data directory, so that the node can use it. */
int keep_set_owner(const char *path, const char *data);

#endif
