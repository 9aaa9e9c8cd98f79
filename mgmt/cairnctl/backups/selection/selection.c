/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/backups/selection/selection.h"

#include <stdlib.h>
#include <string.h>

#include "mgmt/cairnctl/redis.h"
#include "mgmt/cli/backup_argument.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv.h"
#include "mgmt/redis/store/layout.h"

_Static_assert(CTL_OPTIONS_MAX <= RESTORE_SELECTORS_MAX, "every option may be a selector");

bool selection_is_partial(const struct ctl_call *call)
{
	return args_option(call, "prefix") || args_option(call, "hosted") ||
	       args_option(call, "db");
}

static int select_prefix(struct restore_selection *l, uint8_t db, const char *text)
{
	const char *mark = db != 0 ? pool_text(LAYOUT_OWN "%u/", db) : "";
	struct cairn_bytes prefix;
	int rc = kv_key(text, &prefix);

	if (rc)
		return rc;
	size_t bytes = strlen(mark) + prefix.bytes;
	char *name = output_allocate(bytes + 1);

	memcpy(stpcpy(name, mark), prefix.data, prefix.bytes);
	rc = restore_select_prefix(l, pool_text("%s%s", mark, text),
				   (struct cairn_bytes) { name, bytes }, output_feedback());
	free(name);
	return rc;
}

int selection_extract(const struct ctl_call *call, struct restore_selection *l, int *ret_fd)
{
	struct backup_chain c = { 0 };
	uint8_t db;
	int rc = redis_read_db(call, 1, &db); /* database 0 has no prefix that would select it */

	if (!rc && db != 0 && args_option(call, "hosted"))
		rc = output_fail(CTL_EXIT_USAGE, ERROR_SELECTION_INVALID, "omit one of them",
				 "--db selects a database of the gateway, and cannot be combined "
				 "with --hosted");
	if (!rc && db != 0 && !args_option(call, "prefix"))
		rc = select_prefix(l, db, "");
	for (unsigned i = 0; i < call->option_count && !rc; i++) {
		const char *name = call->option[i]->name, *text = call->value[i];

		if (strcmp(name, "hosted") == 0)
			rc = restore_select_hosted(l, text, output_feedback());
		else if (strcmp(name, "prefix") == 0)
			rc = select_prefix(l, db, text);
	}
	if (!rc)
		rc = backup_argument_open(&c, call->argument, call->argument_count, true);
	if (!rc)
		rc = restore_select_extract(l, &c, ret_fd, output_feedback());
	backup_chain_close(&c);
	return rc;
}
