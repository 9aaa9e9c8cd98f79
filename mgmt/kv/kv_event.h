/* SPDX-License-Identifier: Apache-2.0 */
/* Records cairnctl's bulk deletions as events (mgmt/common/deletion_event.h). */
#ifndef CAIRN_MGMT_KV_KV_EVENT_H
#define CAIRN_MGMT_KV_KV_EVENT_H

#include "dataplane/client/include/cairn.h"
#include "mgmt/cli/args.h"

/* Makes kv_event_record() use SSH. The comma-separated list must stay valid. */
void kv_event_use_hosts(const char *hosts);

/*
 * Call this just before the deletion, so that the node's clock dates the event, and an interrupted
 * command leaves one too. If no cairnd of the client's cluster takes it within seconds, this warns.
 */
void kv_event_record(const struct ctl_call *call, const struct cairn *client, const char *command,
		     struct cairn_bytes subject);

/* The handler of `record-deletion`, which kv_event_record() runs on a node. */
int kv_event_serve(const struct ctl_call *call);

#endif
