/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage_files.h: the files of `cairnutil recover --salvage`. The caller holds the lock of the
 * data directory. Functions that return int print their error and return an exit code.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_SALVAGE_FILES_H
#define CAIRN_MGMT_CAIRNUTIL_SALVAGE_FILES_H

#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/cairnutil/salvage/salvage.h"
#include "mgmt/cairnutil/salvage/survivor.h"
#include "mgmt/common/config.h"

#define SALVAGE_FILES_REPORT "salvage-report.txt" /* in the directory of the original logs */

struct salvage_files {
	const struct config *config;
	struct superblock own;
	struct salvage *salvage; /* the caller destroys it, if it is set */
};

/* salvage_files_has_quarantined: whether the node has a quarantined log of its present cluster. */
bool salvage_files_has_quarantined(const struct config *config);

/* salvage_files_read: merges the node's logs and those given with --merge. Prints a summary. */
int salvage_files_read(struct salvage_files *f, const struct cairnutil_options *o);

/*
 * salvage_files_install: writes new logs and runs the unsafe recovery on them, which fills
 * *survivor. It then links the original logs into before-<ID>/ and replaces them atomically.
 */
int salvage_files_install(const struct salvage_files *f, struct survivor *survivor);

#endif
