/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl log trim, repair and delete, and the guards of all commands that change a log. */
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_event.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/log/log_priv.h"
#include "replication/core/space/hosted_space.h"

int log_run(const struct ctl_call *call, log_action *action)
{
	struct log_access a = { .name = call->argument_count ? call->argument[0] : NULL };
	struct kv_target target;
	int rc = a.name ? log_access_check_name(a.name) : CTL_EXIT_OK;

	if (!rc)
		rc = kv_connect(call, 0, &target);
	if (rc)
		return rc;
	a.client = target.client;
	a.patience_ns = target.timeout_ns;
	if (a.name)
		rc = log_access_open(&a,
				     (struct cairn_log_options) { .from = CAIRN_LOG_FROM_NOWHERE },
				     CLOG_FOR_APPLICATION);
	if (!rc)
		rc = action(call, &a);
	log_access_close(&a);
	cairn_close(target.client);
	return rc;
}

/* ---- guards ---------------------------------------------------------------------------------- */

static int refuse_hosted(const struct log_access *a)
{
	if (strncmp(a->name, HOSTED_LOG_PREFIX, strlen(HOSTED_LOG_PREFIX)) != 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_LOG_IN_USE, "use the cairnctl hosted commands",
			   "log '%s' is reserved for the hosted database '%s'", a->name,
			   a->name + strlen(HOSTED_LOG_PREFIX));
}

int log_refuse_foreign(const struct log_access *a)
{
	const char *application = cairn_log_status(a->log)->application;
	int rc = refuse_hosted(a);

	if (rc || application[0] == '\0')
		return rc;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_LOG_IN_USE,
			   "change it through that application",
			   "log '%s' belongs to the application '%s'", a->name,
			   kv_text_show(cairn_text(application)));
}

static int fail_busy(const struct log_access *a)
{
	return output_fail(CTL_EXIT_CONFLICT, ERROR_LOG_IN_USE,
			   "stop that writer first, or add --force",
			   "log '%s' has a live writer, '%s'", a->name,
			   kv_text_show(cairn_text(cairn_log_status(a->log)->writer)));
}

bool log_writer_is_alive(struct log_access *a)
{
	const struct cairn_log_status *s = cairn_log_status(a->log);
	uint64_t heartbeats = s->heartbeats;

	while (s->has_writer && s->heartbeats == heartbeats && s->silent_ns < LOG_SILENCE_NS &&
	       s->stop == CAIRN_LOG_RUNNING && log_access_is_patient(a)) {
		direct_log_step(a->log, LOG_STEP_NS);
		s = cairn_log_status(a->log);
	}
	return s->has_writer && s->heartbeats != heartbeats;
}

static int confirm(const struct ctl_call *call, const struct log_access *a, const char *effect)
{
	char line[8] = "";
	uint32_t unused;

	if (args_option(call, "yes"))
		return CTL_EXIT_OK;
	if (!user_is_terminal(STDIN_FILENO))
		return output_fail(CTL_EXIT_USAGE, ERROR_NOT_CONFIRMED,
				   "add --yes to skip the confirmation",
				   "cannot ask for confirmation because standard input is not a "
				   "terminal");
	fprintf(stderr, "this %s of log '%s'\ntype yes to continue: ", effect, a->name);
	user_open("-", &unused);
	if (fgets(line, sizeof(line), stdin) && strcmp(line, "yes\n") == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_NOT_CONFIRMED, NULL,
			   "not confirmed; nothing was changed");
}

/* ---- writing --------------------------------------------------------------------------------- */

static int claim_at_end(const struct ctl_call *call, struct log_access *a, bool create)
{
	const struct cairn_log_options options = { .instance = "cairnctl",
						   .from = CAIRN_LOG_FROM_RECENT,
						   .create = create };
	int rc = log_access_open(a, options, CLOG_FOR_APPLICATION);

	if (!rc)
		cairn_log_claim(a->log, args_option(call, "force") ? 0 : LOG_SILENCE_NS);
	return rc;
}

/* Concurrent commands take turns, so a live writer is an error only if it stays. */
int log_take_over(const struct ctl_call *call, struct log_access *a, bool create)
{
	int rc = claim_at_end(call, a, create);
	uint64_t term = 0, term_ns = kv_record_now();

	while (!rc) {
		const struct cairn_log_event *e;
		enum cairn_status status = cairn_log_read(a->log, LOG_STEP_NS, &e);
		const struct cairn_log_status *s = cairn_log_status(a->log);

		if (s->role == CAIRN_LOG_WRITER)
			return CTL_EXIT_OK;
		if (s->restoring || (!s->exists && !create))
			return log_access_require(a);
		/* A fast writer can trim records before this command has read them. */
		const bool is_outrun = s->stop == CAIRN_LOG_TRIMMED;
		const bool has_failed =
			status != CAIRN_OK && status != CAIRN_NOT_FOUND && !is_outrun;

		if (has_failed || !log_access_is_patient(a))
			return log_access_fail(a);
		if (s->term != term || s->role == CAIRN_LOG_CLAIMANT || s->error != CAIRN_OK)
			term_ns = kv_record_now();
		term = s->term;
		if (kv_record_now() - term_ns > 2 * LOG_SILENCE_NS && s->has_writer &&
		    s->silent_ns < LOG_SILENCE_NS && s->contact_ns < LOG_SILENCE_NS)
			return fail_busy(a);
		if (is_outrun)
			rc = claim_at_end(call, a, create);
	}
	return rc;
}

int log_hand_back(struct log_access *a)
{
	enum cairn_status status;

	do
		status = cairn_log_release(a->log, NULL, LOG_STEP_NS);
	while (status == CAIRN_BUSY && log_access_is_patient(a));
	return status == CAIRN_OK ? CTL_EXIT_OK : log_access_fail(a);
}

/* ---- trim ------------------------------------------------------------------------------------ */

/* An empty snapshot declares that no reader needs the records before it. */
static int publish_empty(struct log_access *a, uint64_t position)
{
	const struct cairn_log_status *s = cairn_log_status(a->log);
	enum cairn_status status;

	if (s->snapshot_bytes != 0)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_LOG_IN_USE, "omit --before",
				   "log '%s' has a snapshot, which --before would discard",
				   a->name);
	if (position > s->position)
		return output_fail(CTL_EXIT_USAGE, ERROR_LOG_NOT_FOUND,
				   "cairnctl log tail shows positions",
				   "--before %" PRIu64 " is after the end of the log, %" PRIu64,
				   position, s->position);
	if (position <= s->snapshot_position)
		return CTL_EXIT_OK;
	status = cairn_log_snapshot_begin(a->log, position, 0);
	if (status == CAIRN_OK) {
		do
			status = cairn_log_snapshot_publish(a->log, LOG_STEP_NS);
		while (status == CAIRN_BUSY && log_access_is_patient(a));
	}
	return status == CAIRN_OK ? CTL_EXIT_OK : log_access_fail(a);
}

static int discard_before(const struct ctl_call *call, struct log_access *a)
{
	uint64_t position = 0;
	int rc = args_number(call, "before", (struct ctl_range) { 0, INT64_MAX }, &position);
	int refusal;

	if (!rc)
		rc = log_refuse_foreign(a);
	if (!rc)
		rc = log_take_over(call, a, false);
	if (rc)
		return rc;
	refusal = publish_empty(a, position);
	if (refusal) {
		cairn_log_release(a->log, NULL, LOG_SILENCE_NS);
		return refusal;
	}
	return log_hand_back(a);
}

static int sweep(struct log_access *a, uint32_t flags)
{
	enum cairn_status status;
	/* A log that is not read cannot be overtaken by its own trimming. */
	int rc = log_access_open(a, (struct cairn_log_options) { .from = CAIRN_LOG_FROM_NOWHERE },
				 CLOG_FOR_APPLICATION);

	if (rc)
		return rc;
	do
		status = cairn_log_trim(a->log, flags, LOG_STEP_NS);
	while (status == CAIRN_BUSY && log_access_is_patient(a));
	return status == CAIRN_OK ? CTL_EXIT_OK : log_access_fail(a);
}

static int trim(const struct ctl_call *call, struct log_access *a)
{
	uint32_t flags = args_option(call, "ignore-pins") ? CAIRN_LOG_IGNORE_PINS : 0;
	const struct cairn_log_status *s;
	int rc = log_access_require(a);

	if (!rc && args_option(call, "before"))
		rc = discard_before(call, a);
	if (!rc)
		rc = sweep(a, flags);
	if (rc)
		return rc;
	s = cairn_log_status(a->log);
	if (call->format == CTL_JSON)
		return output_json("cairn.log.trim/1",
				   json_pack("{s:s, s:I}", "name", a->name, "trimmed",
					     (json_int_t)s->trimmed));
	printf("%" PRIu64 "\n", s->trimmed);
	return output_flush();
}

int log_command_trim(const struct ctl_call *call)
{
	return log_run(call, trim);
}

/* ---- repair and delete ----------------------------------------------------------------------- */

static int repair(const struct ctl_call *call, struct log_access *a)
{
	bool was_cut = false;
	int rc = log_access_require(a);

	if (!rc)
		rc = confirm(call, a, "discards the records after the first missing entry");
	if (!rc)
		rc = log_repair(a, &was_cut);
	/* The discarded entries would mislead a later repair. */
	return !rc && was_cut ? sweep(a, 0) : rc;
}

int log_command_repair(const struct ctl_call *call)
{
	return log_run(call, repair);
}

static int delete_log(const struct ctl_call *call, struct log_access *a)
{
	bool exists = cairn_log_status(a->log)->exists;
	struct log_summaries remains = { 0 };
	enum cairn_status status =
		exists ? CAIRN_OK : log_access_list(a->client, a->name, a->patience_ns, &remains);
	int rc = status == CAIRN_OK ? CTL_EXIT_OK : kv_scan_fail(status);

	free(remains.logs);
	if (!rc && !exists && remains.count == 0)
		return log_access_require(a);
	if (!rc && exists && !args_option(call, "force"))
		rc = refuse_hosted(a);
	if (!rc && exists)
		rc = confirm(call, a, "deletes all records and the snapshot");
	if (!rc && !args_option(call, "force") && log_writer_is_alive(a))
		rc = fail_busy(a);
	if (!rc)
		kv_event_record(call, a->client, "log delete", cairn_text(call->argument[0]));
	return rc ? rc : log_access_delete(a, false);
}

int log_command_delete(const struct ctl_call *call)
{
	return log_run(call, delete_log);
}
