/* SPDX-License-Identifier: Apache-2.0 */
/* Selects keys by a prefix and the options --start, --after, --before, --limit and --reverse. */
#include <string.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_scan.h"

#define BOUNDS 3u

static const char *const names[] = { "start", "after", "before", "limit", "reverse" };

const char *kv_range_option(const struct ctl_call *call)
{
	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (args_option(call, names[i]))
			return names[i];
	return NULL;
}

static int parse_key(const char *what, const char *text, uint8_t *copy, struct cairn_bytes *key)
{
	int rc = kv_key(text, key);

	if (rc)
		return rc;
	if (key->bytes > CAIRN_KEY_BYTES_MAX)
		return output_fail(CTL_EXIT_USAGE, ERROR_TOO_LARGE, "make it shorter",
				   "the %s has %zu bytes; the maximum is %u", what, key->bytes,
				   CAIRN_KEY_BYTES_MAX);
	key->data = memcpy(copy, key->data, key->bytes);
	return CTL_EXIT_OK;
}

static int fail_bounds(const struct ctl_call *call, const char *prefix, const char *rule)
{
	char given[BOUNDS][128] = { "" };

	for (size_t i = 0; i < BOUNDS; i++)
		if (args_option(call, names[i]))
			snprintf(given[i], sizeof(given[i]), " --%s '%.100s'", names[i],
				 args_option(call, names[i]));
	return output_fail(CTL_EXIT_USAGE, ERROR_ARGUMENTS_CONFLICT, rule,
			   "invalid bounds for the prefix '%s':%s%s%s", prefix ? prefix : "",
			   given[0], given[1], given[2]);
}

int kv_range_parse(const struct ctl_call *call, const char *prefix, struct kv_range *range)
{
	struct cairn_range_options *o = &range->options;
	struct cairn_bytes *bounds[BOUNDS] = { &o->start, &o->after, &o->before };
	int rc;

	*o = (struct cairn_range_options) { .reverse = args_option(call, "reverse") != NULL };
	range->needs_order = kv_range_option(call) != NULL;
	rc = parse_key("prefix", prefix, range->keys[BOUNDS], &o->prefix);
	for (size_t i = 0; i < BOUNDS && !rc; i++)
		rc = parse_key("bound", args_option(call, names[i]), range->keys[i], bounds[i]);
	if (!rc)
		rc = args_number(call, "limit", (struct ctl_range) { 1, INT64_MAX }, &o->limit);
	if (!rc && cairn_range_error(o))
		rc = fail_bounds(call, prefix, cairn_range_error(o));
	return rc;
}

struct cairn_scan *kv_range_open(struct cairn *client, const struct kv_range *range)
{
	struct cairn_scan *scan = NULL;

	if (range->needs_order ? cairn_range_open(client, &range->options, &scan)
			       : direct_listing_open(client, range->options.prefix, false, &scan))
		output_no_memory();
	direct_scan_read_ahead(scan);
	return scan;
}
