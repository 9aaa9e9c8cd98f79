/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The build version: the release and the commit, such as "0.8.0+39598b6f". The commit has the
 * suffix "-dirty" if the tree was modified, and is "unknown" outside a Git checkout.
 */
#ifndef CAIRN_MGMT_COMMON_VERSION_H
#define CAIRN_MGMT_COMMON_VERSION_H

extern const char version_text[];

#endif
