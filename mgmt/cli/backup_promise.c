/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/backup_promise.h"

#include <inttypes.h>
#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/os/waiter.h"
#include "replication/core/time_units.h"

#define INTERVAL_MAX_S 30u /* for which a command waits */
#define UPLOAD_S       10u
#define POLL_MS	       250u

const char *backup_promise_interval(uint64_t seconds)
{
	if (seconds % SEC_PER_HOUR == 0)
		return pool_text("%" PRIu64 "h", seconds / SEC_PER_HOUR);
	return seconds % SEC_PER_MIN == 0 ? pool_text("%" PRIu64 "m", seconds / SEC_PER_MIN)
					  : pool_text("%" PRIu64 "s", seconds);
}

const char *backup_promise_arguments(const json_t *schedule)
{
	uint64_t at_s = ask_number(schedule, "at_s"),
		 continuous_s = ask_number(schedule, "continuous_s");

	return pool_text("%s --every %s --at %02" PRIu64 ":%02" PRIu64 " --keep %" PRIu64 "%s%s",
			 pool_word(ask_text(schedule, "destination", "")),
			 backup_promise_interval(ask_number(schedule, "every_s")),
			 at_s / SEC_PER_HOUR, at_s / SEC_PER_MIN % 60, ask_number(schedule, "keep"),
			 continuous_s ? " --continuous " : "",
			 continuous_s ? backup_promise_interval(continuous_s) : "");
}

void backup_promise_resume(const json_t *description, const char *context)
{
	const json_t *schedule = json_object_get(description, "schedule");
	const json_t *recipients = json_object_get(schedule, "recipients");
	const char *text = context ? pool_text(" --context %s", pool_word(context)) : "";

	for (size_t i = json_array_size(recipients); i-- > 0;)
		if (json_is_string(json_array_get(recipients, i)))
			text = pool_text(
				" --recipient %s%s",
				pool_word(json_string_value(json_array_get(recipients, i))), text);
	if (schedule)
		output_note(
			"the new cluster has no backup schedule. Unless this is a rehearsal, "
			"resume the original one:\n"
			"  cairnctl backups schedule %s --rate %" PRIu64 "%s",
			backup_promise_arguments(schedule), ask_number(schedule, "rate"), text);
	else
		output_note(
			"the new cluster has no backup schedule, and the backup records none; see "
			"cairnctl help backups schedule");
}

/* Returns the interval of the continuous backup, or 0. Sets the least loss of any node. */
static uint64_t query(struct status_set *(*ask)(const void *), const void *nodes,
		      uint64_t *ret_loss_s)
{
	const struct status_set *answers = ask(nodes);
	uint64_t interval_s = 0;

	*ret_loss_s = STATUS_UNKNOWN;
	STATUS_SET_FOREACH (answer, answers) {
		uint64_t own_s = ask_number(answer->backups, "continuous_s");

		interval_s = own_s > interval_s ? own_s : interval_s;
		*ret_loss_s = min_u64(*ret_loss_s, answer->backup_loss_s);
	}
	status_set_free(answers);
	return interval_s;
}

/* The loss is in whole seconds, so it must be a second less than the wait. */
void backup_promise_settle_with(struct status_set *(*ask)(const void *), const void *nodes)
{
	uint64_t loss_s, interval_s = query(ask, nodes, &loss_s);
	const struct waiter waiter =
		waiter_start((2 * interval_s + UPLOAD_S) * MSEC_PER_SEC, POLL_MS);
	bool waits = interval_s <= INTERVAL_MAX_S && loss_s <= interval_s + UPLOAD_S;

	if (interval_s != 0 && waits)
		output_note("waiting until the continuous backup has the latest writes");
	while (interval_s != 0 && waits && waiter_pause(&waiter) && query(ask, nodes, &loss_s) != 0)
		if (loss_s < (clock_now_ms() - waiter.started_ms) / MSEC_PER_SEC)
			return;
	if (interval_s != 0)
		output_note(
			"warning: the continuous backup ends without %s; cairnctl backups take "
			"stores them while the cluster serves",
			loss_s == STATUS_UNKNOWN
				? "the latest writes"
				: pool_text("the last %" PRIu64 " s of writes", loss_s));
}

static struct status_set *ask_daemons(const void *sockets)
{
	return ask_statuses(sockets);
}

void backup_promise_settle(const json_t *sockets)
{
	backup_promise_settle_with(ask_daemons, sockets);
}
