/* SPDX-License-Identifier: Apache-2.0 */
/*
 * change.h: a change of the cluster, as the commands that make one have it in common: their
 * options, the confirmation, and waiting until what was agreed on is done, with each step on
 * standard error.
 */
#ifndef CAIRN_MGMT_CLI_CHANGE_H
#define CAIRN_MGMT_CLI_CHANGE_H

#include "mgmt/cli/args.h"
#include "mgmt/status/node_status.h"

/*
 * change_options: CTL_EXIT_OK, or CTL_EXIT_USAGE after the error: --wait or --timeout cannot be
 * read. Comes before anything that cannot be taken back.
 */
int change_options(const struct ctl_call *call);

/*
 * change_confirm: what cannot be undone, or may stop the cluster, wants the cluster's name
 * typed, or --yes. answer: of a node that knows it; NULL: none. CTL_EXIT_OK, or CTL_EXIT_USAGE
 * after the error.
 */
int change_confirm(const struct ctl_call *call, const struct node_status *answer, const char *what);

/* Like change_confirm, for a caller that knows the cluster's name. */
int change_confirm_name(const struct ctl_call *call, const char *name, const char *what);

/* What is waited for. The last three fields are change_await's own. */
struct change_goal {
	uint64_t node;	/* NODES_MAX: it is about none */
	uint64_t other; /* a second node, NODES_MAX: none */
	/* true: reached, as the answer shows. */
	bool (*reached)(const struct change_goal *goal, const struct node_status *answer);
	/* true: this member is still to come there; NULL: no other command takes it back. */
	bool (*wanted)(const struct member_status *member);
	/* The arguments of a command that the cluster may abandon and that can be repeated; NULL */
	const char *repeat;
	bool needs_data;  /* fail as soon as the node is reported to be too small for the data */
	const char *hint; /* printed when the node is not heard for a while; NULL */
	bool alive;	  /* the node was a member that was heard, before */
	uint64_t incarnation;
	uint64_t hint_ms;
	bool seen_wanted; /* in the state of that revision */
	uint64_t revision;
};

/*
 * change_await: as long as --wait says, not at all with --no-wait. CTL_EXIT_OK, or an exit code
 * after its error.
 */
int change_await(const struct ctl_call *call, struct change_goal *goal);

/* change_report: what was done, and how long it took. An exit code. */
int change_report(const struct ctl_call *call, const char *what, uint64_t started_ms);

/* change_done_text: the display form of a "done" value. The JSON values are a stable interface. */
const char *change_done_text(const char *done);

#endif
