/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv_ttl.h"

#include "mgmt/backup/destination/moment.h"
#include "mgmt/common/backup_clock.h"
#include "mgmt/common/error_id.h"
#include "replication/core/time_units.h"

/* The time zone is mandatory, because the nodes may be in a different one from this machine. */
static bool parse_date(const char *text, uint64_t *ret_ns)
{
	uint64_t ms;

	if (!backup_moment_parse_absolute(text, &ms) || ms > CAIRN_TIME_MAX / NSEC_PER_MSEC)
		return false;
	*ret_ns = ms * NSEC_PER_MSEC;
	return true;
}

int kv_ttl_options(const struct ctl_call *call, struct cairn_op *op)
{
	const char *ttl = args_option(call, "ttl"), *at = args_option(call, "at");

	if (!ttl && !at)
		return CTL_EXIT_OK;
	if (ttl && at)
		return output_fail(CTL_EXIT_USAGE, ERROR_ARGUMENTS_CONFLICT,
				   "specify only one of them", "--ttl and --at cannot be combined");
	kv_ttl_edit(op);
	op->expiry = at				      ? CAIRN_EXPIRY_AT
		     : op->change == CAIRN_CHANGE_ADD ? CAIRN_EXPIRY_FIRST
						      : CAIRN_EXPIRY_IN;
	if (ttl)
		return args_duration(call, "ttl", (struct ctl_range) { 1, CAIRN_TIME_MAX },
				     &op->time_ns);
	if (parse_date(at, &op->time_ns))
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_USAGE, ERROR_VALUE_INVALID,
		"use the format 2031-05-01T12:00:00Z or 2031-05-01T14:00:00+02:00",
		"--at '%s' is not a date and time, with a time zone, between 1970 and 2222", at);
}

uint64_t kv_ttl_now_ms(void)
{
	return backup_clock_ms();
}
