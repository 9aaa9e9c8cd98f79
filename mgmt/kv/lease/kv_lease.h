/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl lease`, `lock`, `locks` and `elect`. Functions that return an int return an exit code.
 */
#ifndef CAIRN_MGMT_KV_LEASE_KV_LEASE_H
#define CAIRN_MGMT_KV_LEASE_KV_LEASE_H

#include "dataplane/client/include/cairn_lease.h"
#include "mgmt/kv/kv.h"
#include "mgmt/kv/lease/lease_id.h"

/* Handlers of the command table. */
int kv_lease_grant(const struct ctl_call *call);
int kv_lease_renew(const struct ctl_call *call);
int kv_lease_keep_alive(const struct ctl_call *call);
int kv_lease_show(const struct ctl_call *call);
int kv_lease_list(const struct ctl_call *call);
int kv_lease_revoke(const struct ctl_call *call);
int kv_lock(const struct ctl_call *call);
int kv_lock_campaign(const struct ctl_call *call);
int kv_locks(const struct ctl_call *call);
int kv_elect_show(const struct ctl_call *call);

/* Parses a lease ID from the command line. */
int kv_lease_id(const char *text, uint64_t *ret_id);

/* Like kv_reason_of, for a request that uses a lease. */
struct kv_reason kv_lease_reason(enum cairn_status status);

/* Executes a PUT, or a CAS that expects an absent key, and attaches the key to the lease. */
void kv_lease_put(struct cairn *client, uint64_t id, const struct cairn_op *op,
		  struct cairn_result *ret_result);

/* Validates the name of a lock or election. */
int kv_lock_name(const char *text, struct cairn_bytes *ret_name);

/* Returns the JSON fields that describe a lock's holder. */
json_t *kv_elect_json(struct cairn_bytes name, const struct cairn_leader *leader);

#endif
