/* SPDX-License-Identifier: Apache-2.0 */
/*
 * keep.h: a copy of a node's logs as they are, in a folder inside the data folder, before unsafe
 * recovery changes them. The folder is a data folder itself: cairnutil inspect reads it, and its
 * files may be moved back.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_KEEP_H
#define CAIRN_MGMT_CAIRNUTIL_KEEP_H

#include <stdbool.h>
#include <stdint.h>

#define KEEP_PATH_BYTES 4200u

/* keep_path: of the copy made before the cluster of that id. keep_exists: there is one, whole. */
void keep_path(const char *data, uint64_t cluster, char out[KEEP_PATH_BYTES]);
bool keep_exists(const char *path);

/*
 * keep_logs: copies so many logs, durably. What is zero takes no room, and where the file system
 * can share blocks nothing does. 0; -ENOSPC: the file system would be nearly full; or another
 * negative errno. An earlier copy at that path is replaced only by a complete one.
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
