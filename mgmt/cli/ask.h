/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ask.h: asks the control daemons: which ones there are, what each says, and which of them knows
 * the cluster best. Gives commands to the cluster, and tries again what may be tried again.
 */
#ifndef CAIRN_MGMT_CLI_ASK_H
#define CAIRN_MGMT_CLI_ASK_H

#include "mgmt/cli/args.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/status/status_set.h"

#define ASK_UNREACHABLE CTL_CLUSTER_UNREACHABLE
#define ASK_PATH_BYTES	256u

/* ask_text: a member of an object, when it is a string; other when not. */
const char *ask_text(const json_t *object, const char *name, const char *other);

/* ask_number: likewise a number, or its digits; 0 when it is none. */
uint64_t ask_number(const json_t *object, const char *name);

/* ask_trouble: why that is no answer of ask_all, or a refusal; NULL: it is neither. */
const char *ask_trouble(const json_t *answer);

/* Returns whether ask_all has refused this host or daemon because it is below the floor. */
bool ask_is_outdated(const json_t *answer);

/* ask_host_sockets: of the daemons that this host runs as a service; a new array. */
json_t *ask_host_sockets(void);

/* Like ask_sockets, but returns an empty array if this machine has no daemon. */
json_t *ask_local_sockets(const struct ctl_call *call);

/* ask_sockets: of --hosts, --socket, CAIRN_SOCKET, the lab, this host; or an exit code after its
 * error. */
int ask_sockets(const struct ctl_call *call, json_t **ret_sockets);

/* POST to any daemons on this machine, ignoring their responses and their absence. */
void ask_notify(const struct ctl_call *call, const char *path);

/* ask_fail_silent: none of them answers: the exit code, after an error that says what to do. */
int ask_fail_silent(const struct ctl_call *call);

/*
 * ask_all: what each says at the path, in the same order, with "socket" added; of one that does
 * not answer {"state": "UNREACHABLE", "reason", "socket"}. A new array.
 */
json_t *ask_all(const json_t *sockets, const char *path, uint32_t *ret_answered);

/* Returns a new set with the parsed result of ask_all for CTL_PATH_STATUS. */
struct status_set *ask_statuses(const json_t *sockets);

/* ask_cluster: the best status answer there is, or an exit code after its error. */
int ask_cluster(const struct ctl_call *call, const struct node_status **ret_answer);

/*
 * ask_local: the UDP ports on 127.0.0.1 that lead to the nodes, by number, where a node of this
 * machine has such; NULL: none does. answer: what ask_cluster gave. The result is a new
 * reference to the status that has those ports.
 */
const struct node_status *ask_local(const struct ctl_call *call, const struct node_status *answer);

/* Returns whether the node that gave the answer has such ports on this machine. */
bool ask_has_local_ports(const struct node_status *answer);

/* ask_timeout: --timeout, how long the agreement may take. Absent: *timeout_ns stays. */
int ask_timeout(const struct ctl_call *call, uint64_t *timeout_ns);

/*
 * ask_command: a command (arguments of POST /v1/command, e.g. "verb=drain&node=2") to the node
 * that gave the answer; tried again, there or elsewhere, while certainly nothing happened, for as
 * long as --timeout says, else --wait, else 10 s. CTL_EXIT_OK: agreed on; or an exit code after its
 * error.
 */
int ask_command(const struct ctl_call *call, const struct node_status *answer,
		const char *arguments);

#endif
