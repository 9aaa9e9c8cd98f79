/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv.h: `cairnctl kv ...`, a user of the client library like any other. The nodes are found by
 * --endpoints, else CAIRN_ENDPOINTS (the syntax of cairn.h), else in the lab's lab.json.
 */
#ifndef CAIRN_MGMT_KV_KV_H
#define CAIRN_MGMT_KV_KV_H

#include "dataplane/client/include/cairn.h"
#include "mgmt/cli/args.h"

/* Handlers of the command table. */
int kv_get(const struct ctl_call *call);
int kv_put(const struct ctl_call *call);
int kv_del(const struct ctl_call *call);
int kv_cas(const struct ctl_call *call);
int kv_incr(const struct ctl_call *call);
int kv_ttl(const struct ctl_call *call);
int kv_expire(const struct ctl_call *call);
int kv_keep(const struct ctl_call *call);
int kv_txn(const struct ctl_call *call);
int kv_watch(const struct ctl_call *call);
int kv_import(const struct ctl_call *call);
int kv_export(const struct ctl_call *call);
int kv_list(const struct ctl_call *call);
int kv_count(const struct ctl_call *call);

/* What the kv commands share. */
struct kv_target {
	struct cairn *client;
	struct cairn_session *session;	     /* instead of `client`, after kv_open_session */
	uint64_t lease;			     /* --lease, or 0 */
	uint32_t server;		     /* --node, or CAIRN_ANY_SERVER */
	uint32_t servers[CAIRN_SERVERS_MAX]; /* nodes that have an endpoint */
	uint32_t server_count;
	uint64_t timeout_ns;
	bool credential_warned;
	struct feedback *feedback; /* receives the failures and warnings of its operations */
};

/* Long-running commands call this regularly. It reports each unusable credential file once. */
static inline void kv_check_credential(struct kv_target *t)
{
	const char *error = cairn_credential_error(t->client);

	if (error && !t->credential_warned)
		feedback_warn(t->feedback, "still using the previous secret: %s", error);
	t->credential_warned = error != NULL;
}

#define KV_TIMEOUT_NS 5000000000ull /* of a request, by default */

struct kv_options {
	const char *endpoints;
	const char *credential; /* a node's local one, or NULL for that of chosen_cluster() */
	uint32_t operations_max;
	uint32_t server; /* the only one to use, or CAIRN_ANY_SERVER */
	uint64_t timeout_ns;
	uint64_t session_ttl_ns; /* 0 opens a client instead of a session */
};

/* Connects without a command line. Returns an exit code. */
int kv_open(const struct kv_options *options, struct kv_target *ret_target, struct feedback *o);

/* kv_connect: CTL_EXIT_OK, or an exit code after its error. operations_max: open at once. */
int kv_connect(const struct ctl_call *call, uint32_t operations_max, struct kv_target *ret_target);

/* Like kv_connect, but opens a session whose lease has this TTL, which is not 0. */
int kv_open_session(const struct ctl_call *call, uint64_t ttl_ns, struct kv_target *ret_target);

/*
 * kv_key: a key or prefix of the command line: its bytes, or as kv list writes it; NULL: none.
 * Static storage of one. CTL_EXIT_OK, or the exit code of its error.
 */
int kv_key(const char *text, struct cairn_bytes *ret);

/* kv_delete: `kv del --prefix`. */
int kv_delete(const struct ctl_call *call, const char *prefix);

/* The error ID, the explanation and the fix (or NULL) for a failed request. */
struct kv_reason {
	const char *id, *text, *cure;
};

struct kv_reason kv_reason_of(enum cairn_status status);

/* kv_exit: the exit code of an outcome. */
enum ctl_exit kv_exit(enum cairn_status status);

#endif
