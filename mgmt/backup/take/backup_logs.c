/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/take/backup_logs.h"

#include <stdlib.h>

#include "mgmt/common/error_id.h"

#define PIN_NS	       60000000000ull
#define ATTEMPTS_MAX   5u
#define KEY_COST_BYTES 256u /* in the spool, in addition to the value */

/* Returns CAIRN_OK at the SYNCED event, and NOT_FOUND if the log is not ready in time. */
static enum cairn_status find_end(struct log_access *a)
{
	for (uint64_t waited_ns = 0; waited_ns < a->patience_ns;) {
		const struct cairn_log_event *e;
		enum cairn_status status = cairn_log_read(a->log, LOG_STEP_NS, &e);

		if (status == CAIRN_OK ? e->kind == CAIRN_LOG_EVENT_SYNCED
				       : status != CAIRN_NOT_FOUND)
			return status;
		if (cairn_log_status(a->log)->restoring)
			break;
		waited_ns += status == CAIRN_NOT_FOUND ? LOG_STEP_NS : 0;
	}
	return CAIRN_NOT_FOUND;
}

static int fail_end(struct backup_log *l)
{
	const struct cairn_log_status *s = cairn_log_status(l->access.log);

	if (s->stop == CAIRN_LOG_DAMAGED)
		return feedback_fail(l->access.feedback, CTL_EXIT_FAILED, ERROR_LOG_COPY_INCOMPLETE,
				     "run cairnctl log repair, or delete the log",
				     "cannot back up log '%s', because it is damaged",
				     l->access.name);
	if (s->stop != CAIRN_LOG_RUNNING || s->error != CAIRN_OK)
		return log_access_fail(&l->access);
	return feedback_fail(l->access.feedback, CTL_EXIT_FAILED, ERROR_LOG_COPY_INCOMPLETE,
			     "run the backup again",
			     "cannot back up log '%s', because its takeover does not finish",
			     l->access.name);
}

static uint64_t spool_bytes(const struct clog_range *range)
{
	const struct clog_head *h = &range->head;

	return h->snapshot.bytes + h->committed.position - h->trimmed.position +
	       clog_range_keys(range) * KEY_COST_BYTES;
}

int backup_log_begin(struct backup_log *l)
{
	const struct cairn_log_options options = { .instance = "backup",
						   .from = CAIRN_LOG_FROM_RECENT,
						   .pin_ns = PIN_NS };
	enum cairn_status status = CAIRN_CONFLICT;

	for (uint32_t i = 0; i < ATTEMPTS_MAX && status == CAIRN_CONFLICT; i++) {
		int rc = log_access_open(&l->access, options, CLOG_FOR_BACKUP);

		if (rc)
			return rc;
		status = find_end(&l->access);
	}
	if (cairn_log_status(l->access.log)->restoring) {
		feedback_warn(l->access.feedback,
			      "log '%s' is omitted, because its restore or deletion is "
			      "unfinished",
			      l->access.name);
		return CTL_EXIT_OK;
	}
	if (status != CAIRN_OK)
		return fail_end(l);
	l->range = direct_log_range(l->access.log);
	l->unlisted = l->range ? clog_range_keys(l->range) : 0;
	l->listed = calloc(l->unlisted / 8 + 1, 1);
	if (!l->listed ||
	    (l->range && backup_spool_open(&l->spool, l->directory, spool_bytes(l->range)) < 0))
		feedback_no_memory();
	return CTL_EXIT_OK;
}

bool backup_log_is_urgent(const struct backup_log *l)
{
	return l->attempts > 0 || cairn_log_status(l->access.log)->snapshot_position >
					  l->range->head.snapshot.position;
}

bool backup_log_wants(struct backup_log *l, const struct cairn_found *found)
{
	char name[CLOG_NAME_BYTES];
	struct clog_key key;
	uint64_t index;

	if (!clog_key_parse(found->key, name, &key))
		return false;
	if (key.kind == CLOG_KEY_HEAD)
		l->head_version = found->version;
	index = clog_range_index(l->range, key);
	if (index == UINT64_MAX || (l->listed[index / 8] >> index % 8 & 1))
		return false;
	l->listed[index / 8] |= (uint8_t)(1u << index % 8);
	l->unlisted--;
	return true;
}

/* The head shows why keys are missing. */
static int fail_incomplete(struct backup_log *l)
{
	struct log_access *a = &l->access;
	uint64_t position = l->range->head.trimmed.position;
	const struct cairn_log_status *s;
	int rc = log_access_open(a, (struct cairn_log_options) { .from = CAIRN_LOG_FROM_NOWHERE },
				 CLOG_FOR_APPLICATION);

	l->range = NULL;
	s = cairn_log_status(a->log);
	if (rc || !s->exists)
		return rc;
	l->must_repeat = s->trimmed > position && !l->is_direct && l->attempts + 1 < ATTEMPTS_MAX;
	if (l->must_repeat) {
		feedback_note(l->access.feedback,
			      "log '%s' was trimmed during the backup; copying it again", a->name);
		return CTL_EXIT_OK;
	}
	if (s->trimmed > position)
		return feedback_fail(
			l->access.feedback, CTL_EXIT_FAILED, ERROR_LOG_COPY_INCOMPLETE,
			l->is_direct
				? "set TMPDIR to a directory with space for the whole log"
				: "run the backup on a node, or when the log gets fewer writes",
			"log '%s' was trimmed before the backup could copy it", a->name);
	return feedback_fail(l->access.feedback, CTL_EXIT_FAILED, ERROR_LOG_COPY_INCOMPLETE,
			     "run the backup again; if it fails again, run cairnctl log repair",
			     "keys of log '%s' are missing", a->name);
}

int backup_log_finish(struct backup_log *l, struct cairn_event *ret_head)
{
	const struct clog_key key = { .kind = CLOG_KEY_HEAD };

	if (l->unlisted != 0 || l->vanished != 0)
		return fail_incomplete(l);
	if (l->head_version.number == 0)
		return CTL_EXIT_OK;
	l->head = l->range->head;
	l->range = NULL;
	log_access_close(&l->access);
	*ret_head = (struct cairn_event) {
		.key = { l->head_key, clog_key_write(l->access.name, key, l->head_key) },
		.value = { &l->head, sizeof(l->head) },
		.version = l->head_version,
	};
	return CTL_EXIT_OK;
}

void backup_log_free(struct backup_log *l)
{
	log_access_close(&l->access);
	backup_spool_close(&l->spool);
	free(l->listed);
}
