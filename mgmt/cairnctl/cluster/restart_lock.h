/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The cluster-wide lock of a rolling restart. It consists of one lease per cairnd
 * (mgmt/cairnd/config/restart_guard.h), so it survives dataplane restarts and needs no space in
 * the store. Callers list the nodes in ID order, so that one of two competing commands gets every
 * lease.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_CLUSTER_RESTART_LOCK_H
#define CAIRN_MGMT_CAIRNCTL_CLUSTER_RESTART_LOCK_H

#include "mgmt/cli/ask.h"
#include "mgmt/cli/http_client.h"

struct restart_lock {
	json_t *sockets;  /* the daemons to lock; the caller appends to this array */
	size_t requested; /* number of daemons that may have granted a lease */
	char owner[24];
	uint64_t renewed_ms;
};

void restart_lock_init(struct restart_lock *l);

/*
 * Take the lock, or renew it if that is due. Returns CTL_EXIT_OK, CTL_EXIT_CONFLICT if another
 * command holds the lock, or CTL_EXIT_FAILED. Sets `error` on failure.
 */
int restart_lock_hold(struct restart_lock *l, char error[HTTP_CLIENT_ERROR_BYTES]);

/*
 * Like restart_lock_hold, but waits until the lock of a killed command would have expired, or until
 * a signal is caught (kv_signal.h).
 */
int restart_lock_await(struct restart_lock *l, char error[HTTP_CLIENT_ERROR_BYTES]);

/* Request a restart as the lock's holder. After CTL_EXIT_FAILED, the node may still restart. */
int restart_lock_restart(const struct restart_lock *l, const char *socket,
			 char error[HTTP_CLIENT_ERROR_BYTES]);

/* Release the lock and free its memory. */
void restart_lock_release(struct restart_lock *l);

#endif
