/* SPDX-License-Identifier: Apache-2.0 */
/* `backups restore`. */
#include "mgmt/backup/restore/restore.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cairnctl/backups/selection/selection.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_argument.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/kv_signal.h"

static const char *const actions[RESTORE_ACTIONS] = { "add",  "overwrite", "delete",
						      "keep", "identical", "expired" };

/* A pipe must be verified before any log is deleted. */
static int open_files(const struct ctl_call *call, const struct restore_options *o,
		      struct restore_selection *l)
{
	uint64_t log_keys = 0;
	int rc, fd;

	if (selection_is_partial(call)) {
		rc = selection_extract(call, l, &fd);
		if (rc)
			return rc;
		rc = backup_chain_open(o->chain, call->argument, 1, fd);
		return rc ? backup_source_fail(o->chain, rc, output_feedback()) : CTL_EXIT_OK;
	}
	rc = o->force ? restore_count_logs(&o->pipe, &log_keys) : CTL_EXIT_OK;
	return rc ? rc
		  : backup_argument_open(o->chain, call->argument, call->argument_count,
					 log_keys != 0 || args_option(call, "spool") || o->preview);
}

static void print_action(enum restore_action action, const char *kind, struct cairn_bytes name)
{
	printf("%s\t%s\t", actions[action], kind);
	kv_print_key(name);
}

static int print_totals(const struct ctl_call *call, const uint64_t *counts)
{
	json_t *totals = pool_keep(json_object());

	for (size_t i = 0; i < RESTORE_ACTIONS; i++)
		json_object_set_new(totals, actions[i], json_integer((json_int_t)counts[i]));
	if (call->format == CTL_JSON)
		return output_json("cairn.restore-plan/1", json_incref(totals));
	int rc = output_flush();

	output_note("dry run: %" PRIu64 " to add, %" PRIu64 " to overwrite, %" PRIu64
		    " to delete, %" PRIu64 " to keep, %" PRIu64 " identical, %" PRIu64
		    " expired; nothing was changed",
		    counts[RESTORE_ADD], counts[RESTORE_OVERWRITE], counts[RESTORE_DELETE],
		    counts[RESTORE_KEEP], counts[RESTORE_IDENTICAL], counts[RESTORE_EXPIRED]);
	return rc;
}

/* The local daemon may belong to another cluster than the one that --endpoints refers to. */
static int open_cluster(const struct ctl_call *call, uint64_t cluster)
{
	const struct node_status *answer = NULL;
	int rc = ask_cluster(call, &answer);
	const char *id = node_status_or_empty(answer)->cluster.id;

	if (!rc && strtoull(id, NULL, 16) != cluster)
		rc = output_fail(CTL_EXIT_UNREACHABLE, ERROR_NO_CLUSTER_STATE, NULL,
				 "the local node belongs to another cluster, %s", id);
	if (!rc)
		rc = ask_command(call, answer, "verb=open");
	if (rc)
		output_note(
			"the cluster is still closed to clients; run cairnctl cluster open on one "
			"of its nodes");
	node_status_unref(answer);
	return rc;
}

int backups_restore(const struct ctl_call *call)
{
	struct restore_preview preview = { .visit =
						   call->format == CTL_JSON ? NULL : print_action };
	struct restore_selection selection = { 0 };
	struct backup_chain chain = { 0 };
	struct restore_options o = { { .window = RESTORE_WINDOW,
				       .record_ns = KV_BACKUP_PATIENCE_NS },
				     &chain,
				     &selection,
				     args_option(call, "force") != NULL,
				     args_option(call, "missing") != NULL,
				     args_option(call, "dry-run") ? &preview : NULL,
				     .show_progress = backups_show_progress };
	bool may_open = false;
	int rc = kv_pipe_options(&o.pipe, call);

	direct_set_role(WIRE_ROLE_SERVICE);
	if (!rc)
		rc = kv_pipe_connect(&o.pipe, call);
	if (rc)
		return rc;
	cairn_restores(o.pipe.target.client);
	o.sockets = pool_keep(ask_local_sockets(call));
	rc = open_files(call, &o, &selection);
	if (!rc)
		rc = restore_run(&o, &may_open);
	if (!rc && o.preview)
		rc = print_totals(call, preview.counts);
	if (may_open)
		rc = open_cluster(call, cairn_cluster(o.pipe.target.client));
	backup_chain_close(&chain);
	backup_set_free(&preview.leases);
	cairn_close(o.pipe.target.client);
	if (kv_signal_caught()) /* scripts expect termination by the signal */
		raise(kv_signal_caught());
	return rc;
}
