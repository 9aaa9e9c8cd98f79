/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides which cluster a command addresses, by the rules in docs/guides/remote-access.md.
 * Functions that return an exit code have printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_CONTEXT_TARGET_H
#define CAIRN_MGMT_CAIRNCTL_CONTEXT_TARGET_H

#include "mgmt/cairnctl/context/source.h"
#include "mgmt/cli/args.h"

/* What a command needs from its cluster. This follows from the options that it accepts. */
enum target_need { NEED_NOTHING, NEED_ENDPOINTS, NEED_ALL_HOSTS, NEED_ANY_HOST, NEED_NAMED_HOST };

struct target {
	enum target_need need;
	struct source source;
	bool was_named; /* the user has been shown the cluster */
};

/*
 * Chooses the source. If others disagree with it, prints a warning or, for a destructive command,
 * requires confirmation. Then removes those sources from chosen_cluster(), so that neither
 * the command nor its child processes can reach a second cluster.
 */
int target_resolve(const struct ctl_call *call, struct target *ret_target);

/* Names the cluster if the command has refused a change. Returns `code`, its exit code. */
int target_conclude(const struct ctl_call *call, const struct target *target, int code);

/* Makes a saved context the target of later commands, or fails and names what overrides it. */
int target_select(const char *name);

/*
 * Makes a new context current, and warns if something overrides it. A restored cluster may be a
 * drill or a replacement, so it only competes with the current context until the user selects one.
 */
int target_adopt(const char *name, bool is_restored);

#endif
