/* SPDX-License-Identifier: Apache-2.0 */
/* How far a node's incarnation may be ahead of what the cluster has recorded. */
#ifndef CAIRN_REPLICATION_CORE_INCARNATION_H
#define CAIRN_REPLICATION_CORE_INCARNATION_H

/*
 * A node is assumed to start at most this often without a given peer hearing from it. A node whose
 * disk does not record its latest incarnation skips this many, so that it never reuses one.
 */
#define UNHEARD_STARTS 256u

#endif
