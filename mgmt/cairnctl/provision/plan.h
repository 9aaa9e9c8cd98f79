/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Chooses the settings of new nodes. Settings are JSON objects that map "section.name" to TOML
 * text. Functions that return an exit code have printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_PLAN_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_PLAN_H

#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/common/config.h"

#define PLAN_LOG_FACTOR 4u /* a node's logs total this multiple of value_bytes */

void plan_set_text(json_t *settings, const char *name, const char *text);

/* Returns a setting without its quotes, or `other` if it is not set. */
const char *plan_text(const json_t *settings, const char *name, const char *other);

/* Adds "SECTION.NAME=VALUE" to the settings, and checks it. */
int plan_assign(const char *text, json_t *settings);

/* Adds the --set options to the settings, and checks their types. */
int plan_read_overrides(const struct ctl_call *call, json_t *settings);

/* Returns the settings with all defaults. The result lasts until the next call of this module. */
const struct config *plan_parsed(const json_t *settings);

/* Like plan_parsed, for a node with a key file and this device. NULL means udp:. */
const struct config *plan_on_device(const json_t *settings, const char *device);

/* Returns true if every data node has the memory and disk space for these settings. */
bool plan_fits(const json_t *settings, const struct fleet_host *hosts, size_t count);

/* Adds the number of workers that suits all hosts and their devices, unless [cpu] is set. */
void plan_choose_workers(json_t *settings, const struct fleet_host *hosts, size_t count);

/* Adds the shard count and the sizes that suit all hosts, unless they are already set. */
void plan_choose_sizes(json_t *settings, const struct fleet_host *hosts, size_t count);

/* Returns a valid node name that resembles the host's name, or NULL if there is none. */
const char *plan_name_after(const struct fleet_host *host);

/*
 * Completes the host's settings from `shared` and its own plan, checks that they fit the machine,
 * and returns its node.toml. The `peers` are the initial members; a joining node has none.
 */
int plan_configure(struct fleet_host *host, const json_t *shared, const struct fleet_host *peers,
		   size_t peer_count, const char **ret_config);

/* Takes the host's plan from the configuration that it already has. */
void plan_recall(struct fleet_host *host);

/*
 * Compares a recalled plan with --device, with the address that the user gave for the host (or
 * NULL) and with `settings`. Returns the first difference as "NAME = OLD, not NEW", or NULL.
 */
const char *plan_difference(const struct ctl_call *call, const struct fleet_host *host,
			    const char *address, const json_t *settings);

/* Fails because a host whose plan is final has this difference from the command's options. */
int plan_refuse(const struct fleet_host *host, const char *difference);

/* Returns the host's address without the prefix length. */
const char *plan_ip(const struct fleet_host *host);

/* Returns the name that the host's settings give its node. */
const char *plan_node_name(const struct fleet_host *host);

/* Prints the plan as a table, unless the output is JSON. Returns its JSON form, from the pool. */
json_t *plan_show(const struct ctl_call *call, const struct fleet_host *hosts, size_t count);

/* Converts --wait to a duration in milliseconds. */
int plan_read_wait(const struct ctl_call *call, uint64_t *ret_wait_ms);

#endif
