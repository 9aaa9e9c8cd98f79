/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/backups/selection/selection.h"

#include <string.h>

#include "mgmt/cli/backup_argument.h"
#include "mgmt/kv/kv.h"

_Static_assert(CTL_OPTIONS_MAX <= RESTORE_SELECTORS_MAX, "every option may be a selector");

bool selection_is_partial(const struct ctl_call *call)
{
	return args_option(call, "prefix") || args_option(call, "hosted");
}

int selection_extract(const struct ctl_call *call, struct restore_selection *l, int *ret_fd)
{
	struct backup_chain c = { 0 };
	struct cairn_bytes prefix;
	int rc = CTL_EXIT_OK;

	for (unsigned i = 0; i < call->option_count && !rc; i++) {
		const char *name = call->option[i]->name, *text = call->value[i];

		if (strcmp(name, "hosted") == 0)
			rc = restore_select_hosted(l, text, output_feedback());
		else if (strcmp(name, "prefix") == 0 && (rc = kv_key(text, &prefix)) == CTL_EXIT_OK)
			rc = restore_select_prefix(l, text, prefix, output_feedback());
	}
	if (!rc)
		rc = backup_argument_open(&c, call->argument, call->argument_count, true);
	if (!rc)
		rc = restore_select_extract(l, &c, ret_fd, output_feedback());
	backup_chain_close(&c);
	return rc;
}
