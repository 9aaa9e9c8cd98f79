/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Identifies the files of a release, without needing the tools of any distribution. A file is a
 * JSON object with "path" and "version". Unless it is an appliance's image, it also has "package",
 * "architecture" and "format". All results belong to the pool.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_RELEASE_FILES_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_RELEASE_FILES_H

#include <jansson.h>

/* A format is the suffix of the file's name. */
#define RELEASE_DEB	"deb"
#define RELEASE_RPM	"rpm"
#define RELEASE_ARCHIVE "tar.gz"

/*
 * A path may be a directory, which stands for Cairn's packages and archives in it. Returns an exit
 * code, and has then printed its error.
 */
int release_files_read(const char *const *paths, size_t count, json_t **ret_files);

/* `package` may be NULL for any. `architecture` is as dpkg or uname reports it. */
json_t *release_files_match(const json_t *files, const char *package, const char *format,
			    const char *architecture);

#endif
