/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lab_fault.h: `cairnctl lab fault` and `lab partition`: what the lab's switch does to frames.
 */
#ifndef CAIRN_MGMT_LAB_LAB_FAULT_H
#define CAIRN_MGMT_LAB_LAB_FAULT_H

#include "mgmt/cli/args.h"

#define LAB_FAULT_MESH_NOTE \
	"the direct links of a mesh bypass the switch; use --links memif to disturb replication"

/* Handlers of the command table. */
int lab_fault(const struct ctl_call *call);
int lab_partition(const struct ctl_call *call);

/* lab_fault_check: text says faults, or "off": CTL_EXIT_OK, or CTL_EXIT_USAGE after its error. */
int lab_fault_check(const char *text);

#endif
