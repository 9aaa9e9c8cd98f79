/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The properties that a row of cairnctl's command table can give its command. Routing, auditing and
 * other shared code test these with args_has_trait, and never compare a command's name.
 */
#ifndef CAIRN_MGMT_CLI_TRAIT_H
#define CAIRN_MGMT_CLI_TRAIT_H

enum ctl_trait {
	/* Lists of commands omit it. It still works and has its own help. */
	CTL_HIDDEN = 1 << 0,
	/* It overwrites, deletes and stops nothing, although its effect is not CTL_LOOKS. */
	CTL_HARMLESS = 1 << 1,

	/* ---- choosing the cluster and the host ---- */

	/* It uses the cluster as a client, although it has no --endpoints for that purpose. */
	CTL_CLIENT = 1 << 2,
	/* It addresses an appliance's system service, which needs no cluster and logs the call. */
	CTL_APPLIANCE = 1 << 3,
	/* It runs on the node that its argument names. */
	CTL_ON_NAMED_NODE = 1 << 4,
	/* It shows or changes the membership, preferably on another node than its argument names.
	 */
	CTL_MEMBERSHIP = 1 << 5,
	/* It runs best on the owner of the hosted database that its argument names. */
	CTL_ON_OWNER = 1 << 6,
	/* It runs on this machine, but --host may name an existing node of the cluster. */
	CTL_ADDS_NODE = 1 << 7,
	/* Afterwards, cairnctl offers to wipe the host of the node that its argument names. */
	CTL_REMOVES_NODE = 1 << 8,
	/* It creates the default lab, which no other cluster may hide. */
	CTL_CREATES_LAB = 1 << 9,

	/* ---- credentials ---- */

	/* It issues a client's credential, which is saved on the user's machine. */
	CTL_ISSUES_CREDENTIAL = 1 << 10,
	/* With --all, it issues the credential of every client. */
	CTL_REISSUES_CREDENTIALS = 1 << 11,
	/* It also works on a machine that has neither a node nor a key file. */
	CTL_CREATES_KEY_FILE = 1 << 12,

	/* ---- the meaning of arguments ---- */

	/* Its arguments are a Redis command, which may be a read and may contain a password. */
	CTL_REDIS_COMMAND = 1 << 13,
	/* Its argument is a provisioning step, and the machine may not run cairnd yet. */
	CTL_PROVISIONING_STEP = 1 << 14,
	/* Its input is a file of records, which is inspected before it is sent to a host. */
	CTL_READS_RECORDS = 1 << 15,
	/* Its argument may be the URL of a Redis server. */
	CTL_URL_ARGUMENT = 1 << 16,
	/* Its --from may be the URL of a Redis server. */
	CTL_URL_IN_FROM = 1 << 17,
	/* It restores the backup that its arguments name, into a cluster that may still be forming.
	 */
	CTL_RESTORES = 1 << 18,
	/* It reads the backups that its argument names, or else those of the cluster's schedule. */
	CTL_INSPECTS_BACKUPS = 1 << 19,
	/* Its --until ends a period, and selects no backup. */
	CTL_SELECTS_PERIOD = 1 << 20,
};

#endif
