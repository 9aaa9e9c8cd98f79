/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The parts of `cairnctl bench report`. Users publish its result, so each field is copied by name,
 * and host names, addresses and error messages go only to the terminal.
 *
 * JSON values belong to the pool. Functions that return an exit code have printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_BENCH_REPORT_PRIV_H
#define CAIRN_MGMT_CAIRNCTL_BENCH_REPORT_PRIV_H

#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/status/status_set.h"

#define REPORT_CLIENTS_MAX 16u
#define REPORT_OBSERVE_MS  1500u

struct report_client {
	struct fleet_host host;
	const char *address; /* for the device */
};

struct report {
	const struct ctl_call *call;
	uint64_t threads, keys, value_bytes, secs, from, to;
	json_t *sockets; /* of the nodes, in the same order as "nodes" in the result */
	const struct status_set *statuses; /* in that order too */
	const struct node_status *status;  /* the best-informed one, or an empty one */
	struct fleet_host admin;	   /* runs the commands that need any one node */
	bool is_lab, may_have_credential;

	struct report_client clients[REPORT_CLIENTS_MAX];
	size_t client_count;
	const char *name;		       /* of the credential, and the prefix of all keys */
	const char *endpoints, *credential;    /* NULL if the nodes' machines generate the load */
	uint64_t startup_ms;		       /* time after which every load generator is ready */
	uint64_t query_ms;		       /* time to query all nodes */
	const struct node_status *last_status; /* of report_lost_member */

	json_t *result;
};

/* Returns a number, or 0 if it is missing. */
static inline double report_number(const json_t *object, const char *name)
{
	return json_number_value(json_object_get(object, name));
}

/* Returns an object with those of the NULL-terminated fields that `from` has. */
json_t *report_pick(const json_t *from, const char *const *names);

/* Adds "nodes", with each one's settings, inventory and findings, and "floor". */
void report_qualify(struct report *r);

/*
 * Observes the nodes, and adds "nodes" and "slowest_stage" to a step of a sweep. This takes
 * REPORT_OBSERVE_MS and five queries.
 */
void report_observe(const struct report *r, json_t *step);

/* Returns true if a node is excluded, or has been since the last call. Sets query_ms. */
bool report_lost_member(struct report *r);

/* Waits up to a minute until no node is excluded. */
int report_await_members(struct report *r);

/* Writes the keys and adds "lone", the latency with one request in flight. */
int report_measure_lone(struct report *r);

/* Appends to "sweeps". `op` is get or put. The completed steps remain after a failure. */
int report_sweep(struct report *r, const char *op);

bool report_has_gateway(const struct report *r);

/* Adds "gateway". It writes as many keys again, with the same prefix. */
int report_measure_gateway(struct report *r);

/* Returns a self-contained page. Any part of the result may be missing. */
const char *report_html(const json_t *result);

#endif
