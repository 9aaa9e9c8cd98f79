/* SPDX-License-Identifier: Apache-2.0 */
/*
 * version.h: which build this is: the release, and behind a plus the commit that it was made from:
 * "0.1.0+39598b6f"; with "-dirty" if files were changed; "unknown" for sources without their
 * history.
 */
#ifndef CAIRN_MGMT_COMMON_VERSION_H
#define CAIRN_MGMT_COMMON_VERSION_H

extern const char version_text[];

#endif
