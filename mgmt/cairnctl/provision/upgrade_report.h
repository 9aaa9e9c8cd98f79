/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reports what an upgrade would break, before it changes anything. To report another incompatible
 * change, add a check to the table in upgrade_checks.c.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_UPGRADE_REPORT_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_UPGRADE_REPORT_H

#include "mgmt/cli/args.h"
#include "mgmt/status/node_status.h"

/* A running node that is about to be upgraded. It still runs the release `from`. */
struct upgrade_node {
	const char *host;
	const char *from, *to;
	const struct node_status *status;
	const json_t
		*settings; /* every setting by name, such as "redis.open", with its JSON type */
	json_t *report;	   /* an array of findings, shared by all nodes */
};

enum upgrade_impact {
	UPGRADE_BREAKS,	   /* the cluster uses the feature, so the upgrade needs a confirmation */
	UPGRADE_MAY_BREAK, /* only the clients could show whether they use it */
};

/* Runs the checks of every release after n->from, up to n->to. */
void upgrade_checks_run(const struct upgrade_node *n);

/* Equal findings of several nodes become one, which lists their hosts. */
void upgrade_report_add(const struct upgrade_node *n, enum upgrade_impact impact, const char *text,
			const char *fix);

/* Prints the findings on standard error. */
void upgrade_report_print(const json_t *report);

/* Returns true if a finding has the impact UPGRADE_BREAKS. */
bool upgrade_report_breaks(const json_t *report);

#endif
