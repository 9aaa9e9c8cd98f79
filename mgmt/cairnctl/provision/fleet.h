/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Performs the provisioning steps on other machines, through mgmt/cli/hosts.h.
 * Functions that return an exit code have printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_FLEET_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_FLEET_H

#include "mgmt/cli/args.h"
#include "mgmt/cli/hosts.h"
#include "replication/core/types.h"

#include "mgmt/common/problem.h"

struct fleet_host {
	const char *name;	/* as for --host; NULL means this machine */
	const char *lab_config; /* of a lab's node, which supports only the step "schedule" */
	json_t *facts;		/* the response of step_inspect */

	/* The plan for this machine. */
	uint32_t node;
	const char *node_name; /* NULL for the default; --set node.name overrides it */
	bool witness;
	const char *device;
	const char *address;	 /* has a prefix length unless the device is udp: */
	uint16_t vlan;		 /* of the probe */
	json_t *settings;	 /* name to TOML text */
	const char *purpose;	 /* see STEP_PURPOSE; may be NULL */
	uint64_t versions_above; /* not 0 if the cluster is created for a backup */
	uint64_t load_as_of_ms;	 /* not 0 if its logs are to be formatted with the backup's keys */
	bool is_applied;	 /* by fleet_load */
	bool may_be_full;	 /* it holds a backup, so a lack of space is only a warning */

	json_t *request, *response; /* of fleet_step */
};

const char *fleet_name(const struct fleet_host *host);

/* Returns the host's name or address, without the user. */
const char *fleet_machine(const struct fleet_host *host);

/* Reads --hosts, which a context may have supplied. */
int fleet_of_option(const struct ctl_call *call, struct fleet_host hosts[NODES_MAX],
		    size_t *ret_count);

/* Performs a step (step.h) on all hosts concurrently, and waits for all of them. */
int fleet_step(struct fleet_host *hosts, size_t count, const char *step);

/* Sets the host's facts. `data` is the directory for the logs. */
int fleet_inspect(struct fleet_host *host, const char *data);

bool fleet_state_is(const struct fleet_host *host, const char *state);
bool fleet_is_appliance(const struct fleet_host *host);

/* Returns true if the host has a release before this one, such as "0.8.0". */
bool fleet_is_older(const struct fleet_host *host, const char *release);

/* Returns true once the host's plan can no longer be replaced. */
bool fleet_is_committed(const struct fleet_host *host);

/* Stages the host's configuration. `keys` is the text of the key file, or NULL. */
int fleet_stage(struct fleet_host *host, const char *config, const char *keys, bool join);

/* Tries the staged plan on all hosts, while it can still be replaced. */
int fleet_rehearse(struct fleet_host *hosts, size_t count, const char *cluster);

/* Formats and starts the nodes, except those that fleet_load has started. */
int fleet_apply(struct fleet_host *hosts, size_t count, const char *cluster);

/* Like fleet_apply, for the hosts that have load_as_of_ms. `send` writes their keys. */
int fleet_load(struct fleet_host *hosts, size_t count, const char *cluster,
	       int (*send)(void *context, FILE *out), void *context);

/* Discards a node that never joined, so that the host can take another plan. Inspect it again. */
int fleet_withdraw(struct fleet_host *host);

/* Reads a node's key file. *ret_keys is NULL if the cluster has none. */
int fleet_keys(struct fleet_host *host, const char **ret_keys);

/* Reads a node's other secrets (step_collect_files). */
int fleet_files(struct fleet_host *host, json_t **ret_files);

/* Installs such files on hosts that belong to the cluster, or have staged its plan. */
int fleet_put_files(struct fleet_host *hosts, size_t count, const char *cluster, json_t *files);

/* Returns true if the status of the host's node has this warning. */
bool fleet_reports(const struct fleet_host *host, enum problem_id problem);

/* Runs cairnctl health with this option or NULL, and returns its exit code. */
int fleet_health(const struct fleet_host *host, const char *option, struct process *c);

/*
 * Waits until every host reports that all nodes are in service. If `patient`, it also gives any
 * warnings a few seconds to clear, and then prints those that remain. *ret_state is HEALTHY or
 * WARNINGS.
 */
int fleet_await(const struct fleet_host *hosts, size_t count, uint64_t end_ms, bool patient,
		const char **ret_state);

/* Fails for a host that has a configuration or data which this command must not touch. */
int fleet_refuse(const struct fleet_host *host);

#endif
