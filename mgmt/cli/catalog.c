/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/catalog.h"

#include <stddef.h>

const struct catalog_topic catalog_topics[] = {
	{ "Monitoring", "status, health", "Show the state of the cluster and its nodes" },
	{ NULL, "events", "Show elections, failures and operator commands" },
	{ NULL, "top, latency, trace", "Show the load, and find what slows requests down" },
	{ NULL, "metrics, api", "Print metrics, alert rules or an API response" },
	{ NULL, "support", "Collect status and logs in one file" },
	{ "Data", "kv", "Read, write, watch, import and export keys" },
	{ NULL, "lease", "Manage leases, which expire keys together" },
	{ NULL, "lock, locks, elect", "Hold and list locks, and elect leaders" },
	{ NULL, "log", "Read and write replicated logs" },
	{ NULL, "app", "Create the Redis user of an application" },
	{ NULL, "redis", "Run a Redis command as administrator" },
	{ NULL, "hosted", "Manage hosted Valkey and Redis databases" },
	{ "Administration", "cluster", "Create, upgrade, restart, verify or destroy a cluster" },
	{ NULL, "node", "Add, replace, drain, restart and remove nodes" },
	{ NULL, "backups", "Schedule, take, verify and restore backups" },
	{ NULL, "config", "Show and change settings" },
	{ NULL, "client, keys", "Manage client credentials and the nodes' secrets" },
	{ NULL, "leader", "Show or transfer leadership" },
	{ NULL, "context", "Select and share saved clusters" },
	{ "Machines and testing", "nic", "Prepare and inspect ports for kernel bypass" },
	{ NULL, "system", "Update or reboot an appliance" },
	{ NULL, "lab", "Run a test cluster on this machine" },
	{ NULL, "bench", "Measure latency and throughput" },
	{ NULL, "version", "Print the version" },
	{ 0 },
};
