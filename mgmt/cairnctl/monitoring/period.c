/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/period.h"

#include "mgmt/backup/destination/moment.h"
#include "mgmt/cli/args.h"
#include "mgmt/cli/output.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/error_id.h"
#include "replication/core/base.h"
#include "replication/core/time_units.h"

static int parse(const char *option, const char *text, uint64_t now_ms, uint64_t *ret_ms)
{
	uint64_t age_ns;

	if (args_time(text, &age_ns))
		*ret_ms = now_ms - min_u64(age_ns / NSEC_PER_MSEC, now_ms);
	else if (!backup_moment_parse(text, now_ms, ret_ms))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_VALUE_INVALID,
			"write it like 03:00, 2027-01-31T14:05:00Z or 10m",
			"--%s '%s' is not a valid time, or needs a zone because daylight "
			"saving time changes then",
			option, text);
	if (*ret_ms == UINT64_MAX)
		*ret_ms = now_ms;
	return CTL_EXIT_OK;
}

static bool is_time_of_day(const char *text)
{
	size_t digits = strspn(text, "0123456789");

	return digits >= 1 && digits <= 2 && text[digits] == ':';
}

static uint64_t to_ns(uint64_t ms)
{
	return min_u64(ms, UINT64_MAX / NSEC_PER_MSEC - 1) * NSEC_PER_MSEC;
}

static int parse_past(const char *option, const char *text, uint64_t now_ms, uint64_t *ret_ms)
{
	int rc = parse(option, text, now_ms, ret_ms);

	return !rc && is_time_of_day(text) && *ret_ms > now_ms
		       ? parse(option, text, now_ms - SEC_PER_DAY * MSEC_PER_SEC, ret_ms)
		       : rc;
}

static int parse_next(const char *text, uint64_t since_ms, uint64_t *ret_ms)
{
	int rc = parse("until", text, since_ms, ret_ms);

	return !rc && *ret_ms < since_ms
		       ? parse("until", text, since_ms + SEC_PER_DAY * MSEC_PER_SEC, ret_ms)
		       : rc;
}

int period_parse(const char *since, const char *until, uint64_t now_ms, struct period *ret)
{
	uint64_t since_ms = 0, until_ms = UINT64_MAX;
	char from[BACKUP_MOMENT_BYTES], to[BACKUP_MOMENT_BYTES];
	int rc = since ? parse_past("since", since, now_ms, &since_ms) : CTL_EXIT_OK;

	if (!rc && until)
		rc = since && is_time_of_day(until) ? parse_next(until, since_ms, &until_ms)
						    : parse_past("until", until, now_ms, &until_ms);
	if (rc)
		return rc;
	if (until_ms < since_ms)
		return output_fail(CTL_EXIT_USAGE, ERROR_VALUE_INVALID, "swap the two times",
				   "--until %s is earlier than --since %s",
				   backup_moment_text(until_ms, to),
				   backup_moment_text(since_ms, from));
	ret->since_ns = to_ns(since_ms);
	ret->until_ns = until ? to_ns(until_ms) + NSEC_PER_MSEC - 1 : UINT64_MAX;
	return CTL_EXIT_OK;
}
