/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/schedule/seal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/backup/destination/source.h"
#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/take/backup_take.h"
#include "mgmt/cli/ask.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/process.h"
#include "replication/core/crc.h"

struct seal {
	struct feedback *feedback;
	struct process age;
	FILE *to_age;
	int fd;	   /* of the result */
	int error; /* in writing to age */
};

static int fail_age(const struct seal *s, const char *reason)
{
	return feedback_fail(s->feedback, CTL_EXIT_FAILED, ERROR_BACKUP_ENCRYPTION,
			     "install the package age, and check the recipients and that TMPDIR "
			     "(default /var/tmp) has space for the backup",
			     "cannot encrypt the backup: %.*s", (int)strcspn(reason, "\n"), reason);
}

static int begin(struct seal *s, const json_t *schedule)
{
	const json_t *recipients = json_object_get(schedule, "recipients");
	const char *argv[2 * BACKUPS_RECIPIENTS_MAX + 3] = { "age", "--encrypt" };
	int ends[2];

	for (size_t i = 0; i < json_array_size(recipients) && i < BACKUPS_RECIPIENTS_MAX; i++) {
		argv[2 * i + 2] = "--recipient";
		argv[2 * i + 3] = json_string_value(json_array_get(recipients, i));
	}
	s->fd = backup_crypt_temporary();
	if (s->fd < 0)
		return fail_age(s, strerror(-s->fd));
	signal(SIGPIPE, SIG_IGN);
	must(pipe2(ends, O_CLOEXEC) == 0);
	s->age.stdio = (const int[]) { ends[0], s->fd, PROCESS_CAPTURE };
	process_launch(&s->age, argv);
	s->age.stdio = NULL;
	close(ends[0]);
	s->to_age = fdopen(ends[1], "w");
	must(s->to_age != NULL);
	return CTL_EXIT_OK;
}

/* `rc` is the producer's result. A failure of age causes the producer's, and replaces it. */
static int end(struct seal *s, int rc, const struct failure *cause, int *ret_fd)
{
	if (fclose(s->to_age) != 0 && !s->error)
		s->error = -errno;
	if (process_finish(&s->age) != 0)
		rc = fail_age(s, s->age.error == ENOENT ? "age is not installed" : s->age.errors);
	else if (rc && cause->code)
		feedback_fail(s->feedback, cause->code, cause->id, cause->fix, "%s", cause->text);
	else if (!rc && s->error)
		rc = fail_age(s, strerror(-s->error));
	process_release(&s->age);
	if (rc)
		close(s->fd);
	else
		*ret_fd = s->fd;
	return rc;
}

int backup_seal_describe(const struct backup_origin *origin, struct backup_writer *w,
			 struct feedback *o)
{
	const json_t *description = origin->describe(origin, o);
	char *text = description ? json_dumps(description, JSON_COMPACT) : NULL;

	if (!text)
		return CTL_EXIT_FAILED;
	size_t bytes = strlen(text);
	int error =
		bytes > BACKUP_VALUE_MAX
			? -EFBIG
			: backup_add(w, &(struct backup_record) {
						BACKUP_VALUE, strlen(RESTORE_DESCRIPTION_KEY),
						(uint32_t)bytes, .value_crc = crc32c(text, bytes),
						.key = (const uint8_t *)RESTORE_DESCRIPTION_KEY,
						.value = (const uint8_t *)text });

	free(text);
	return !error ? CTL_EXIT_OK
		      : feedback_fail(o, CTL_EXIT_FAILED, ERROR_OUTPUT_UNWRITABLE,
				      "check the space in TMPDIR",
				      "cannot store the settings and credentials: %s",
				      strerror(-error));
}

static int add_record(void *writer, const struct backup_record *r)
{
	return backup_add(writer, r);
}

int backup_seal_delta(const json_t *schedule, const struct backup_head *head,
		      struct backup_merge *changes, int *ret_fd, struct feedback *o)
{
	struct backup_writer w = { 0 };
	struct seal s = { .feedback = o };
	int rc = begin(&s, schedule);

	if (rc)
		return rc;
	rc = backup_begin(&w, s.to_age, head);
	if (!rc)
		rc = backup_merge_index(changes);
	if (!rc)
		rc = backup_merge_visit(changes, add_record, &w);
	s.error = rc ? rc : backup_finish(&w, head->begun_ms);
	backup_writer_free(&w);
	return end(&s, CTL_EXIT_OK, NULL, ret_fd);
}

/* ---- full backups ---------------------------------------------------------------------------- */

struct production {
	const struct backup_seal_options *options;
	struct feedback feedback; /* holds a failure back until age has ended */
	struct backup_take_result result;
	uint64_t cluster;
};

static int describe(void *context, struct backup_writer *w)
{
	struct production *p = context;

	return backup_seal_describe(p->options->origin, w, &p->feedback);
}

static int take_here(struct seal *s, struct production *p)
{
	const struct backup_seal_options *options = p->options;
	struct backup_take_options take = { .window = BACKUP_TAKE_WINDOW,
					    .patience_ns = KV_BACKUP_PATIENCE_NS,
					    .rate = ask_number(options->schedule, "rate"),
					    .out = s->to_age,
					    .name = "age",
					    .wants_cut = true,
					    .numbered = options->numbered,
					    .show_progress = options->show_progress,
					    .at_cut = describe,
					    .context = p };
	struct kv_target watch = { 0 };
	int rc = backup_origin_connect(options->origin, KV_PIPE_OPERATIONS(take.window), false,
				       &take.target, &p->feedback);

	if (!rc)
		rc = backup_origin_connect(options->origin, BACKUP_TAKE_WATCH_OPS, false, &watch,
					   &p->feedback);
	take.watch = watch.client;
	if (!rc)
		rc = backup_take(&take, &p->result);
	if (!rc)
		p->cluster = cairn_cluster(take.target.client);
	cairn_close(watch.client);
	cairn_close(take.target.client);
	return rc;
}

/* The description follows the data, so it has every change of credentials before the cut. */
static int relay(struct seal *s, struct production *p, struct backup_reader *r)
{
	struct backup_writer w = { 0 };
	struct backup_record record;
	int rc = CTL_EXIT_OK, more = 0;

	s->error = backup_begin(&w, s->to_age, &r->head);
	while (!s->error && (more = backup_next(r, &record)) == 1)
		s->error = backup_add(&w, &record);
	if (!s->error && more == 0)
		rc = describe(p, &w);
	w.end.corrected = r->end.corrected;
	w.end.label = r->end.label;
	if (!s->error && more == 0 && !rc)
		s->error = backup_finish(&w, r->end.ended_ms);
	p->result = (struct backup_take_result) { w.end, .keys = w.keys };
	p->cluster = r->head.cluster;
	backup_writer_free(&w);
	return more < 0 ? more : rc;
}

/* The command shows its own progress and errors to the user. */
static int take_there(struct seal *s, struct production *p)
{
	struct backup_chain c = { .path = "-" };
	int ends[2];

	must(pipe2(ends, O_CLOEXEC) == 0);
	struct process export = { .stdio = (const int[]) { PROCESS_NULL, ends[1], STDERR_FILENO },
				  .options = p->options->origin->export_options };

	process_launch(&export, p->options->origin->export);
	close(ends[1]);
	int rc = backup_open(&c.reader, ends[0]);

	rc = rc ? rc : relay(s, p, &c.reader);
	close(ends[0]);
	backup_reader_free(&c.reader);
	if (s->error)
		process_signal(&export, SIGTERM);
	int code = process_finish(&export);

	process_release(&export);
	/* The label shows whether the backup is a snapshot. */
	if (code != 0 && code != CTL_EXIT_WARNINGS && !s->error)
		return feedback_fail(
			&p->feedback,
			code <= CTL_EXIT_UNKNOWN ? (enum ctl_exit)code : CTL_EXIT_FAILED,
			ERROR_BACKUP_NOT_TAKEN, "correct any cause shown above, and try again",
			"the backup did not complete (status %d)", code);
	return rc < 0 ? backup_source_fail(&c, rc, &p->feedback) : rc;
}

int backup_seal_full(const struct backup_seal_options *options, struct backup_file *ret_file,
		     int *ret_fd, struct feedback *o)
{
	const struct backup_origin *origin = options->origin;
	struct production p = { options, .feedback.on_note = o->on_note };
	const struct backup_end *e = &p.result.end;
	struct seal s = { .feedback = o };
	int rc = begin(&s, options->schedule);

	if (rc)
		return rc;
	rc = origin->node ? take_here(&s, &p) : take_there(&s, &p);
	if (!rc && !s.error && p.cluster != origin->cluster)
		rc = feedback_fail(&p.feedback, CTL_EXIT_CONFLICT, ERROR_BACKUP_NOT_TAKEN,
				   "unset CAIRN_ENDPOINTS there",
				   "the data came from cluster %016" PRIx64 ", not %016" PRIx64,
				   p.cluster, origin->cluster);
	if (p.feedback.warnings[0])
		memcpy(o->warnings, p.feedback.warnings, sizeof(o->warnings));
	rc = end(&s, rc, &p.feedback.failure, ret_fd);
	if (!rc)
		*ret_file = (struct backup_file) { .kind = BACKUP_FULL,
						   .is_snapshot = e->label.is_snapshot,
						   .is_complete = true,
						   .cluster = origin->cluster,
						   .history = e->label.history,
						   .cut = e->label.cut,
						   .time_ms = e->ended_ms,
						   .keys = p.result.keys,
						   .bytes = (uint64_t)lseek(*ret_fd, 0, SEEK_END) };
	return rc;
}
