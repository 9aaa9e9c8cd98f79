/* SPDX-License-Identifier: Apache-2.0 */
/* The option lists of `cairnctl backups`. Only main.c includes this file. */
#ifndef CAIRN_MGMT_CAIRNCTL_OPTIONS_BACKUPS_H
#define CAIRN_MGMT_CAIRNCTL_OPTIONS_BACKUPS_H

#include "mgmt/cairnctl/options.h"

/* clang-format off */
#define OPTIONS_BACKUPS \
	{"recipient", "KEY", "age public key that can decrypt the backups; repeatable", 0}, \
	{"rate", "SIZE", "bytes per second; 0 means unlimited (default 16MiB)", 0}, \
	{"wait", "TIME", "time to wait for a node to take the backup (default 10m)", 'w'}, \
	OPTION_HOSTS, OPTION_DIR
static const struct ctl_option options_backups_schedule[] = {
	{"every", "TIME", "interval between backups, at most 24h (default 24h)", 0},
	{"at", "HH:MM", "time in UTC from which the intervals count (default 02:00)", 0},
	{"keep", "N", "intervals of backups to retain; 0 deletes none (default 7)", 0},
	{"continuous", "TIME", "also upload the changes this often, 1s to 1h, or off", 0},
	{"remove-recipient", "KEY", "stop encrypting for this public key; repeatable", 0},
	{"yes", NULL, "do not ask for confirmation", 'y'},
	{"config", "FILE", "schedule only the local node that has this configuration", 0},
	OPTIONS_BACKUPS, {0},
};
static const struct ctl_option options_backups_take[] = {
	{"keep", "N", "delete this cluster's backups before the last N (default: none)", 0},
	{"config", "FILE", "back up through the local node that has this configuration", 0},
	OPTIONS_BACKUPS, {0},
};
static const struct ctl_option options_backups_status[] = {
	OPTION_HOSTS, OPTION_SOCKET, OPTION_DIR, {0},
};
static const struct ctl_option options_backups_list[] = {
	{"deltas", NULL, "also list each delta, with the size that shows how much changed", 0},
	OPTION_HOSTS, OPTION_SOCKET, OPTION_DIR, {0},
};
static const struct ctl_option options_backups_verify[] = {
	OPTION_UNTIL, OPTION_HOSTS, OPTION_SOCKET, OPTION_DIR, {0},
};
static const struct ctl_option options_backups_stop[] = {OPTION_HOSTS, OPTION_DIR, {0}};
static const struct ctl_option options_backups_run[] = {
	{"config", "FILE", "configuration of the node (default /etc/cairn/node.toml)", 0},
	{"thorough", NULL, "check all deltas since the last full backup, not a sample", 0},
	{"record", NULL, "run the recorder of the continuous backup instead", 0}, {0},
};
/* clang-format on */

#endif
