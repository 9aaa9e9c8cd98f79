/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The steps that `cairnctl provision` performs on a machine, as root and under a lock. Each takes a
 * JSON request and returns a JSON response from the pool. A failure is a response of the form
 * {"error": {"exit", "id", "text", "cure"}}.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_STEP_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_STEP_H

#include "mgmt/cli/args.h"
#include "mgmt/shared/shared_config.h"

#define STEP_DATA_DEFAULT   "/var/lib/cairn"
#define STEP_APPLIANCE_PORT "/usr/lib/cairn/port"
#define STEP_OLD_NIC_UNIT   "/etc/systemd/system/cairn.service.d/nic.conf" /* no longer written */

/* The values of "state" in the response of step_inspect. */
#define STEP_BLANK	"blank"
#define STEP_STAGED	"staged"     /* holds a plan that may still be replaced */
#define STEP_BEGUN	"begun"	     /* has begun to apply its plan, and has never run the node */
#define STEP_CONFIGURED "configured" /* has a configuration and its logs */
#define STEP_NO_LOGS	"no_logs"    /* has a configuration, but no logs */
#define STEP_OCCUPIED	"occupied"   /* has no configuration, but logs or a key file */

/* Another name for step_apply, under which a backup follows the request on standard input. */
#define STEP_LOAD "load"

/* The fixes for a machine that has data. */
#define STEP_CURE_APPLIANCE                                                                  \
	"use another machine or, to destroy the data on this one, delete everything with a " \
	"factory reset at its console"
#define STEP_CURE_SERVER                                                                         \
	"use another machine or, to destroy the data on this one, remove its node from its "     \
	"cluster and run cairnctl node wipe HOST; without that cluster, stop cairn.service and " \
	"delete /etc/cairn/* and the data directory"

/*
 * Starts the first line of a new configuration. The rest of that line is the fact "purpose", from
 * which a repeated command learns what the first one resolved its arguments to.
 */
#define STEP_PURPOSE "# Created by cairnctl to "

struct step_machine {
	bool appliance;
	const char *config_path, *staged_path, *keys_path;

	/* Set by step_read_state. */
	const char *state;
	const char *obstacle; /* the file that causes STEP_OCCUPIED */
	json_t *staged;	      /* the request of step_stage, or NULL */
	struct config config; /* the installed or staged one, or the defaults */
};

/*
 * Request: "data", the directory for the logs, and "reached_at", the address of the SSH server.
 * Response: "version", "hostname", "has_server" (for hosted databases), "has_backup_tools",
 * "appliance", "keys_path", "state", "obstacle", "shards", "memory_bytes", "disk_bytes",
 * "addresses" (the preferred one first), "ports" (the spare NICs), "cores" (the "cpu" and "numa"
 * of each physical core), "nics" ("numa" and "queues" by address and interface) and, if there is a
 * configuration, "cluster", "node", "join", "settings" (name to TOML text) and "peers". If there
 * is a key file, it also has that file's "fingerprint" and "encrypt". "unmounted" is a mount point
 * of /etc/fstab that should hold the data directory, but is not mounted. "can_load" is true if the
 * machine supports STEP_LOAD, and "load_as_of_ms" exists while its plan awaits that step.
 */
json_t *step_inspect(struct step_machine *m, const json_t *request);

/*
 * Sends ARP probes for the addresses in "targets" on each of "interfaces", tagged with any "vlan",
 * until "expected" other machines have been seen or the time is up. Response: "ports", with "mac",
 * "link", "heard" (the MAC addresses that probed too) and "answered" (the targets in use) for each
 * interface.
 */
json_t *step_probe(struct step_machine *m, const json_t *request);

/*
 * Stores "config", "keys", "join", "versions_above" and "load_as_of_ms" without using them.
 * "previous" must be the "cluster" that step_inspect returned, so that two administrators cannot
 * mix their plans. A plan with "load_as_of_ms" cannot be applied without a backup (STEP_LOAD).
 */
json_t *step_stage(struct step_machine *m, const json_t *request);

/*
 * Configures, formats and starts the node that was staged for "cluster". It is idempotent.
 * Response: "new_group", true if the user must log in again to be in the group cairn. With
 * "rehearse", a machine that has never run the node only binds its NIC and checks the
 * configuration, and then returns to STEP_STAGED.
 */
json_t *step_apply(struct step_machine *m, const json_t *request);

/*
 * Returns a machine that was prepared to join "cluster" as "node" to STEP_STAGED. Fails, and leaves
 * the node as it was, unless the logs prove that the cluster has never stored anything in them.
 */
json_t *step_withdraw(struct step_machine *m, const json_t *request);

/*
 * Stops "node" of "cluster", which the cluster has removed, and deletes its data. Stages its own
 * configuration with "keys", so that step_apply formats it to join. "state" is from step_inspect.
 */
json_t *step_renew(struct step_machine *m, const json_t *request);

/*
 * Stops the node of "cluster", and deletes its data, its secrets and finally its configuration. It
 * is idempotent. Response: "devices", the block devices that keep their logs.
 */
json_t *step_destroy(struct step_machine *m, const json_t *request);

/* Binds the devices that "settings" names, in addition to those of the running node. */
json_t *step_take(struct step_machine *m, const json_t *request);

/* Releases those of the old and new devices that the node does not use, except during a trial. */
json_t *step_release(struct step_machine *m, const json_t *request);

/* Posts a "change" of network or CPU settings to cairnd as root. Response: its "reply". */
json_t *step_configure(struct step_machine *m, const json_t *request);

/*
 * Sends UDP probes from "address" to "count" ports from "port" at each of "targets", and listens
 * on those ports if there are "sources". Response: "blocked", with the "from" and "port" of a probe
 * that did not arrive, if any.
 */
json_t *step_reach(struct step_machine *m, const json_t *request);

/*
 * Response: "keys", the text of the node's key file, if it has one. If the request has "files", the
 * response has those of step_collect_files instead.
 */
json_t *step_keys(struct step_machine *m, const json_t *request);

/*
 * Writes "files", which maps file names to a text or to null, on a machine of "cluster". With
 * "publish", a node that has the shared configuration passes the TLS files to step_publish instead.
 */
json_t *step_files(struct step_machine *m, const json_t *request);

/* Returns the node's own "files" in that form, from the pool. */
json_t *step_collect_files(const struct step_machine *m);
void step_remove_files(const struct step_machine *m);
const char *step_file_path(bool appliance, const char *name);

/*
 * Response: what an encrypted backup records about the node. That is the response of step_inspect,
 * with "keys", the "files" for TLS and any "schedule".
 */
json_t *step_describe(struct step_machine *m, const json_t *request);

/*
 * Reads the backup schedule, tests the one in "check", or stores the one in "install", where null
 * removes it. Storing goes through step_publish if possible, and fails if the schedule is no longer
 * "previous". Response: "cluster", "now_s", the Unix time, and "schedule" if the node has one.
 * A test creates the marker if "mark" is true, and adds "marked", and the numbers of "existing" and
 * "obsolete" backups.
 */
json_t *step_schedule(struct step_machine *m, const json_t *request);

/*
 * Changes the shared configuration of "cluster". "hosts" has a host or null for each node ID, and
 * overwrites a known host only with "replace". "change" (shared_settings.h) is queued for the nodes
 * in the bitmap "absent". Response: as for step_publish.
 */
json_t *step_share(struct step_machine *m, const json_t *request);

/*
 * Refuses a schedule that an appliance would not run. It would spread to any servers in the
 * cluster, where the appliance's operator must not gain root access. Returns NULL or an error
 * response.
 */
json_t *step_check_remote(const struct step_machine *m, const json_t *schedule);

/* Response: the JSON of `cairn-bench qualify`, for the machine's node or for that of a lab. */
json_t *step_qualify(struct step_machine *m, const json_t *request);
json_t *step_qualify_config(const char *config);

/* Returns the path of cairn-bench, or its name if it is not installed next to cairnctl. */
const char *step_bench_program(void);

/* Reads the shared configuration linearizably. Returns NULL or an error response. */
json_t *step_read_shared(const struct config *c, struct shared_config *ret_shared);

/*
 * Commits entries (shared_config_entry), unless another command has changed one of them since
 * `shared` was read. Response: "revision".
 */
json_t *step_publish(const struct config *c, const struct shared_config *shared, json_t *entries);

/* Fills in the state of the machine. Returns NULL or an error response. */
json_t *step_read_state(struct step_machine *m, const char *data);

/* Returns the cluster ID as 16 hex digits, or "" for a machine without a configuration. */
const char *step_cluster(const struct step_machine *m);

/*
 * An appliance runs DHCP on every port, so a spare NIC on the management network has an address
 * too. Returns true if the interface has such a lease in the subnet of the request's "reached_at",
 * and neither that SSH session nor the node's configuration uses the address.
 */
bool step_has_surplus_lease(const struct step_machine *m, const json_t *request,
			    const char *interface);

/* Binds a pci: or vmbus: device to its bypass driver. Returns NULL or the reason for a failure. */
const char *step_bind_nic(const char *device);

/* Returns a pci: or vmbus: device to its kernel driver. */
void step_release_nic(const char *device);

/* Likewise for any device, on a server or an appliance. */
void step_release_device(const struct step_machine *m, const char *device);

/* Returns the path of a program that is installed next to cairnctl. */
const char *step_program(const char *name);

json_t *step_error(enum ctl_exit code, const char *id, const char *cure, const char *text);

#endif
