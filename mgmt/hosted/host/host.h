/* SPDX-License-Identifier: Apache-2.0 */
/*
 * host.h: the state of cairn-host, which one thread owns (docs/design/hosted.md).
 *
 *   STARTING ---> LOADING <---> STANDBY ---> CLAIMING ---> OWNER ---> LEAVING
 *
 * A process passes through these roles once. A server that has been a primary may contain writes
 * that never committed, so a former owner exits, and cairnd starts a new process.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_HOST_H
#define CAIRN_MGMT_HOSTED_HOST_HOST_H

#include "mgmt/hosted/host/admin.h"
#include "mgmt/hosted/host/cluster.h"
#include "mgmt/hosted/host/handover.h"
#include "mgmt/hosted/host/listeners.h"
#include "mgmt/hosted/host/peers.h"
#include "mgmt/hosted/host/primary.h"
#include "mgmt/hosted/host/relay.h"
#include "mgmt/hosted/host/rest.h"
#include "mgmt/hosted/host/snapshot.h"
#include "mgmt/hosted/host/standby.h"
#include "mgmt/hosted/host/status.h"
#include "mgmt/hosted/hosted_catalog.h"

/* Replication offsets equal log positions on every server, so all can share one replication ID. */
#define HOST_REPLICATION_ID "cccccccccccccccccccccccccccccccccccccccc"

struct host {
	const struct config *config;
	const char *name;
	uint64_t instance;
	uint64_t now_ns;
	int poll;
	struct socket signals;
	struct hosted_definition definition; /* `id` is 0 until the database is ready */
	struct cairn_log *log;		     /* NULL until then */

	struct child child;
	struct admin admin;
	struct host_cluster cluster;
	struct peers peers;
	struct rest rest;
	struct standby standby;
	struct primary primary;
	struct snapshot snapshot;
	struct relay relay;
	struct listeners listeners;
	struct handover handover;
	struct host_status status;
};

_Noreturn void host_run(const struct config *config, const char *name);

enum hosted_role host_role(const struct host *h);

/* Return true if the cluster has not responded for longer than an election or a view change. */
bool host_is_cut_off(const struct host *h);

uint64_t host_unix_ms(void);

/*
 * Disconnect the clients without their held replies, release the log, kill the server and exit.
 * `reason` is one word for the log. host_fail() exits with CTL_EXIT_FAILED.
 */
_Noreturn void host_exit(struct host *h, int exit_code, const char *reason);
_Noreturn void host_fail(struct host *h, enum problem_id id, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* Fail with the server's exit status if it has ended, and otherwise with `id` and `what`. */
_Noreturn void host_lose_server(struct host *h, enum problem_id id, const char *what);

#endif
