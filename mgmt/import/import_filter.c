/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/import_filter.h"

#include <inttypes.h>

#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/common/error_id.h"
#include "mgmt/formats/further_fields.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/redis_users.h"

int import_filter_init(struct import_filter *f, const struct ctl_call *call)
{
	*f = (struct import_filter) { .drops_fields = args_option(call, "drop-fields") != NULL,
				      .drops_ttl = args_option(call, "drop-ttl") != NULL,
				      .skips_leased = args_option(call, "skip-leased") != NULL,
				      .takes_users = args_option(call, "redis-users") != NULL };
	if (f->drops_ttl && f->skips_leased)
		return output_fail(CTL_EXIT_USAGE, ERROR_ARGUMENTS_CONFLICT,
				   "specify only one of them",
				   "--drop-ttl cannot be combined with --skip-leased");
	return CTL_EXIT_OK;
}

bool import_filter_accepts_table(struct import_filter *f, const struct kv_source *in)
{
	bool has_further_columns = in->columns.count > 2u + in->format.version;

	f->columns = has_further_columns && !f->drops_fields ? in->columns.count : 0;
	return f->columns == 0;
}

static bool skip(uint64_t *count, const struct kv_source *in, const char *reason)
{
	kv_pipe_name(++*count, in->line, in->key, reason);
	return false;
}

bool import_filter_accepts(struct import_filter *f, const struct kv_source *in)
{
	const struct further_fields further = further_fields_find(in->json);
	char reason[128];

	if (redis_users_is_key(in->key) && !f->takes_users)
		return skip(&f->internal, in,
			    "skipped, because it would replace all Redis users; --redis-users "
			    "imports it");
	if (key_is_disposable(in->key))
		return skip(&f->internal, in, "skipped, because it is internal to another cluster");
	if (further.is_leased && !f->drops_ttl)
		return skip(&f->leased, in, "skipped, because it has a lease or session");
	if (!further.name || f->drops_fields)
		return true;
	snprintf(reason, sizeof(reason), "skipped, because its field '%.64s' would be lost",
		 kv_text_show(cairn_text(further.name)));
	return skip(&f->with_fields, in, reason);
}

uint64_t import_filter_skipped(const struct import_filter *f)
{
	return f->internal + f->leased + f->with_fields;
}

int import_filter_verdict(const struct import_filter *f)
{
	int rc = CTL_EXIT_OK;

	if (f->columns != 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_DATA_WOULD_BE_LOST,
				   "pass --drop-fields to import only the keys and values",
				   "the header has %u columns, but a record has only a key and a "
				   "value; nothing was imported",
				   f->columns);
	if (f->leased != 0 && !f->skips_leased)
		rc = output_fail(CTL_EXIT_FAILED, ERROR_DATA_WOULD_BE_LOST,
				 "pass --skip-leased and let their owners create them again, or "
				 "--drop-ttl to make them permanent",
				 "%" PRIu64 " keys have a lease or session, and were skipped",
				 f->leased);
	if (f->with_fields != 0)
		rc = output_fail(CTL_EXIT_FAILED, ERROR_DATA_WOULD_BE_LOST,
				 "pass --drop-fields to import only their keys and values",
				 "%" PRIu64 " records have further fields, and were skipped",
				 f->with_fields);
	return rc;
}
