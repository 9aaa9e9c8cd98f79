/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the `hosted` commands share. They change the catalog and the logs as a client of the
 * cluster, and learn the state of the nodes from cairnd. A function that returns an int returns an
 * exit code, and has printed any error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_HOSTED_MANAGER_H
#define CAIRN_MGMT_CAIRNCTL_HOSTED_MANAGER_H

#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/hosted/owner.h"
#include "mgmt/kv/kv.h"

#define MANAGER_SIZE_BYTES 32u
#define MANAGER_STEP_NS	   100000000ull /* between checks for signals and timeouts */
#define MANAGER_REPORT_MS  15000u	/* for every node to report on a change */

struct manager {
	const struct ctl_call *call;
	const char *name; /* of the database, or NULL */
	uint64_t began_ms, wait_ms;
	bool force;

	json_t *sockets;
	json_t *answers;    /* of each cairnd, to GET CTL_PATH_HOSTED */
	const json_t *best; /* one of those, from a serving node if there is one; may be NULL */

	struct kv_target target;
	struct hosted_catalog catalog; /* as last read or written */
	struct cairn_version version;  /* of the catalog; unused while it is empty */
};

/* Checks the name and --wait, and queries the daemons. Always call manager_close afterwards. */
int manager_open(struct manager *m, const struct ctl_call *call);
int manager_open_named(struct manager *m, const struct ctl_call *call, const char *name);
void manager_close(struct manager *m);

/* Runs a command between manager_open and manager_close. */
int manager_run(const struct ctl_call *call, int (*command)(struct manager *m));

/* Queries the daemons again. */
void manager_refresh(struct manager *m);

/* Connects to the cluster, if necessary, and reads the catalog. */
int manager_read_catalog(struct manager *m);

/* Like manager_read_catalog, but the database must exist and be ready. */
int manager_read_definition(struct manager *m, struct hosted_definition *ret_definition);

/*
 * Applies `edit` to the current catalog and stores the result. After a conflict or an unknown
 * outcome it starts again, so `edit` must tolerate a catalog that already has its change.
 */
typedef int manager_edit(struct manager *m, struct hosted_catalog *catalog, void *context);
int manager_update(struct manager *m, manager_edit *edit, void *context);

/* Returns false if there is no owner record. A record outlives an owner that has failed. */
bool manager_read_owner(struct manager *m, const char *name, struct hosted_owner *ret_owner);

/* Returns whether to repeat a call on a log that returned `status`, which is so after `again`. */
bool manager_must_repeat(enum cairn_status status, enum cairn_status again, uint64_t progress_ms);
int manager_fail_log(struct cairn_log *log, enum cairn_status status);

/* Opens the database's log, and waits until its status is known. */
int manager_open_log(struct manager *m, enum cairn_log_from from, struct cairn_log **ret_log);
int manager_read_log(struct manager *m, struct cairn_log_status *ret_status);

/*
 * Removes the database with this ID, its log and its records. With ID 0, it has no definition.
 * Unless `even_ready` is set, it leaves a database alone that has become ready.
 */
int manager_remove(struct manager *m, uint64_t id, bool even_ready);

/* Returns the entry for a database in one cairnd's answer, or NULL. */
const json_t *manager_database(const json_t *answer, const char *name);

/* Returns the entry for d in the best answer once that cairnd knows d as it is, or NULL. */
const json_t *manager_current(const struct manager *m, const struct hosted_definition *d);

/* Prints the problems that the daemons on this machine report for the database. */
void manager_print_problems(const struct manager *m, const char *name);

int manager_fail_request(enum cairn_status status, const char *what);
int manager_fail_missing(const struct manager *m);

/* Returns `out`, filled with a rounded size such as "1.5GiB". */
const char *manager_size(int64_t bytes, char out[MANAGER_SIZE_BYTES]);

/* ---- check.c ---- */

/* Applies the options that `hosted create` and `hosted set` share. */
int check_read_options(const struct ctl_call *call, struct hosted_definition *d);

/* Sets keyspace_events from these letters, ignoring unknown ones. */
void check_set_events(struct hosted_definition *d, const char *letters);

/* Checks the ports of d against the other databases in the catalog. */
int check_ports(const struct hosted_catalog *catalog, const struct hosted_definition *d);

/* Fails if this element of a database's "nodes" cannot listen on a port of d. */
int check_node_ports(const json_t *node, const struct hosted_definition *d);

/* Waits until every data node reports, and checks that each could run d. */
int check_nodes(struct manager *m, const struct hosted_definition *d);

/* Checks the nodes' last reports against the catalog, with d added or replaced. */
int check_capacity(const struct manager *m, const struct hosted_catalog *catalog,
		   const struct hosted_definition *d);

/* Waits until every data node has reserved the space of d, and checks its space and ports. */
int check_reservation(struct manager *m, const struct hosted_definition *d);

/* Returns true if the reservation for the budget of d holds this log and the next snapshot. */
bool check_log_fits(const struct cairn_log_status *log, const struct hosted_definition *d);

/* ---- show.c ---- */

/* Waits until a node serves d and the others are ready or have failed, and prints the result. */
int show_when_ready(struct manager *m, const struct hosted_definition *d);

/* Prints the database's row of `hosted list`. */
int show_result(struct manager *m);

#endif
