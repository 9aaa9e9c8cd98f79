/* SPDX-License-Identifier: Apache-2.0 */
/* kv_endpoints.h: where the nodes are, for who has named none: by the lab, or by a cairnd here. */
#ifndef CAIRN_MGMT_KV_KV_ENDPOINTS_H
#define CAIRN_MGMT_KV_KV_ENDPOINTS_H

#include "mgmt/cli/args.h"

#define KV_ENDPOINTS_BYTES 1024u

/*
 * kv_endpoints: in the syntax of cairn.h; of a lab every node behind its gateway (memif) or itself
 * (veth). CTL_EXIT_OK, or an exit code after its error.
 */
int kv_endpoints(const struct ctl_call *call, char out[KV_ENDPOINTS_BYTES]);

/*
 * kv_endpoints_apart: the node polls its port, so that its own machine has a way in that is not to
 * be had here: a cure, if nobody answers. NULL: that is not so.
 */
const char *kv_endpoints_apart(void);

#endif
