/* SPDX-License-Identifier: Apache-2.0 */
/* The option lists for credentials, contexts and whole clusters. Only main.c includes this file. */
#ifndef CAIRN_MGMT_CAIRNCTL_OPTIONS_ADMIN_H
#define CAIRN_MGMT_CAIRNCTL_OPTIONS_ADMIN_H

#include "mgmt/cairnctl/options.h"

/* clang-format off */
#define OPTIONS_KEY_FILE \
	{"file", "PATH", "key file (default: that of the local node)", 'f'}, \
	OPTION_SOCKET, OPTION_DIR
#define OPTIONS_KEY_SETTINGS \
	{"nodes", "required|optional", "whether nodes must authenticate", 0}, \
	{"clients", "required|optional", "whether clients must authenticate", 0}, \
	{"encrypt", "yes|no", "whether authenticated traffic is encrypted", 0}
#define OPTION_KEY_FORCE {"force", NULL, "proceed even if a node may be cut off", 0}
#define OPTION_KEY_OUT {"out", "PATH|-", "credential file to create (default NAME.key)", 0}

static const struct ctl_option options_key_file[] = { OPTIONS_KEY_FILE, {0} };
static const struct ctl_option options_keys_new[] = { OPTIONS_KEY_SETTINGS, {0} };
static const struct ctl_option options_keys_force[] = { OPTION_KEY_FORCE, OPTIONS_KEY_FILE, {0} };
static const struct ctl_option options_keys_set[] = {
	OPTIONS_KEY_SETTINGS, OPTION_KEY_FORCE, OPTIONS_KEY_FILE, {0},
};
static const struct ctl_option options_keys_rotate[] = {
	{"all", NULL, "also rotate the secret of every client", 0},
	{"out", "DIR|-", "directory for the new credentials (default credentials-SERIAL)", 0},
	OPTIONS_KEY_FILE, {0},
};
static const struct ctl_option options_keys_retire[] = {
	{"all", NULL, "also remove the previous secret of every client", 0},
	OPTION_KEY_FORCE, OPTIONS_KEY_FILE, {0},
};
static const struct ctl_option options_client_retire[] = {
	{"force", NULL, "proceed even if the previous secret is in use", 0}, OPTIONS_KEY_FILE, {0},
};
static const struct ctl_option options_client_rules[] = {
	{"read", "PREFIX", "reads and scans of these keys; repeatable", 0},
	{"write", "PREFIX", "updates and deletes of these keys; repeatable", 0},
	{"read-log", "NAME", "following this log; repeatable", 0},
	{"write-log", "NAME", "following, writing and deleting this log; repeatable", 0},
	OPTIONS_KEY_FILE, {0},
};
static const struct ctl_option options_client_rotate[] = { OPTION_KEY_OUT, OPTIONS_KEY_FILE, {0} };
static const struct ctl_option options_client_add[] = {
	{"read", "PREFIX", "allow reads and scans of these keys; repeatable", 0},
	{"write", "PREFIX", "allow updates and deletes of these keys; repeatable", 0},
	{"read-log", "NAME", "allow following this log; repeatable", 0},
	{"write-log", "NAME", "allow following, writing and deleting it; repeatable", 0},
	OPTION_KEY_OUT, OPTIONS_KEY_FILE, {0},
};

#define OPTIONS_ROLLOUT \
	OPTION_HOSTS, \
	{"dry-run", NULL, "show the plan, but change nothing", 0}, \
	{"wait", "TIME", "time to wait for each node to become healthy (default 10m)", 'w'}, \
	{"force", NULL, "proceed even if a restart interrupts service", 0}, \
	{"yes", NULL, "do not ask for confirmation", 'y'}
static const struct ctl_option options_cluster_address[] = {OPTIONS_ROLLOUT, {0}};
static const struct ctl_option options_cluster_device[] = {
	{"addresses", "LIST", "the nodes' new addresses, in the order of their IDs", 0},
	{"set", "NAME=VALUE", "also change a [net] or [cpu] setting; repeatable", 0},
	{"node", "NODE", "move only this node", 'n'},
	OPTIONS_ROLLOUT, {0},
};
static const struct ctl_option options_cluster_upgrade[] = {
	{"node", "NODE", "upgrade only this node, even if it is down", 'n'},
	{"downgrade", NULL, "allow an older version", 0},
	OPTIONS_ROLLOUT, {0},
};
static const struct ctl_option options_cluster_tls[] = {
	{"port", "PORT", "TLS port of the gateways (default: unchanged, or 6380)", 'p'},
	{"ca", "PEM", "CAs that clients must use (default: unchanged)", 0},
	OPTION_HOSTS, {0},
};
static const struct ctl_option options_cluster_destroy[] = {
	{"force", NULL, "skip machines that cannot be reached", 0},
	{"yes", NULL, "do not ask for confirmation", 'y'},
	{0},
};
static const struct ctl_option options_nic_bind[] = {
	{"config", "FILE", "bind every device of this node configuration", 'c'}, {0},
};
static const struct ctl_option options_node_wipe[] = {
	{"yes", NULL, "do not ask for confirmation", 'y'}, OPTION_HOSTS, {0},
};
static const struct ctl_option options_context_set[] = {
	{"key", "FILE", "credential for data commands, such as cairn.key", 0}, {0},
};
static const struct ctl_option options_context_export[] = {
	{"no-credential", NULL, "omit the credential", 0}, {0},
};
static const struct ctl_option options_context_import[] = {
	{"user", "USER", "log in to the hosts as this user", 0}, {0},
};
/* clang-format on */

#endif
