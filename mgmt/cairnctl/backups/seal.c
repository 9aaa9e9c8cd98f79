/* SPDX-License-Identifier: Apache-2.0 */
/* Pipes `backups export -` through this process to age. No plaintext reaches a disk. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "dataplane/client/core/watch/watch_cut.h"
#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/file/format.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_file.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/os/process.h"
#include "replication/core/crc.h"

struct seal {
	pid_t backup, age;
	struct backup_reader reader;
	struct backup_writer writer;
	struct backup_delta *anchor;
	uint64_t cancelled; /* 1 + the checksum of the last record's key, if it lowered the count */
	FILE *to_age;
	int read_error, write_error;
};

static pid_t start(const char *const *argv, int input, int output)
{
	return process_start(argv, (const int[]) { input, output, STDERR_FILENO },
			     (struct process_options) { .death_signal = SIGTERM });
}

static void start_backup(struct seal *s, const char *host, const json_t *schedule)
{
	const char *rate = pool_text("%" PRIu64, ask_number(schedule, "rate"));
	const char *argv[SSH_ARGV_MAX];
	int ends[2];

	must(pipe2(ends, O_CLOEXEC) == 0);
	ssh_command(step_program("cairnctl"), host,
		    (const char *[]) { "backup", "-", "--rate", rate,
				       s->anchor->history ? "--numbered" : NULL, NULL },
		    argv);
	s->backup = start(argv, PROCESS_NULL, ends[1]);
	close(ends[1]);
	s->reader.fd = ends[0];
}

static void start_age(struct seal *s, const json_t *schedule, int output)
{
	const json_t *recipients = json_object_get(schedule, "recipients");
	const char *argv[BACKUPS_RECIPIENTS_MAX + 3] = { "age", "--encrypt" };
	int ends[2];

	for (size_t i = 0; i < json_array_size(recipients) && i < BACKUPS_RECIPIENTS_MAX; i++)
		argv[i + 2] = pool_text("--recipient=%s",
					json_string_value(json_array_get(recipients, i)));
	must(pipe2(ends, O_CLOEXEC) == 0);
	s->age = start(argv, ends[0], output);
	close(ends[0]);
	s->to_age = fdopen(ends[1], "w");
	must(s->to_age != NULL);
}

static int add_description(struct seal *s, const json_t *description)
{
	const char *text = pool_dump(description);
	size_t bytes = strlen(text);

	if (bytes > BACKUP_VALUE_MAX)
		return -EFBIG;
	return backup_add(&s->writer, &(struct backup_record) {
					      .kind = BACKUP_VALUE,
					      .key = (const uint8_t *)RESTORE_DESCRIPTION_KEY,
					      .key_bytes = strlen(RESTORE_DESCRIPTION_KEY),
					      .value = (const uint8_t *)text,
					      .value_bytes = (uint32_t)bytes,
					      .value_crc = crc32c(text, bytes),
				      });
}

/* A correction that has a value leaves the count as it is. */
static void count_key(struct seal *s, const struct backup_record *r, struct backup_copy *copy)
{
	uint64_t key = crc32c(r->key, r->key_bytes) + 1ull;

	if (key_is_of_log((struct cairn_bytes) { r->key, r->key_bytes }))
		return;
	copy->keys += r->kind == BACKUP_VALUE && (r->expires_ms == 0 || key == s->cancelled);
	s->cancelled = r->kind == BACKUP_DELETED && copy->keys != 0 ? key : 0;
	copy->keys -= s->cancelled != 0;
}

static void copy_records(struct seal *s, const json_t *description, struct backup_copy *copy)
{
	struct backup_record r;
	int rc = 0;

	s->write_error = backup_begin(&s->writer, s->to_age, &s->reader.head);
	if (!s->write_error)
		s->write_error = add_description(s, description);
	while (!s->write_error && (rc = backup_next(&s->reader, &r)) == 1) {
		if (hidden_match(r.key, r.key_bytes, WATCH_CUT_COUNTER) == r.key_bytes)
			s->anchor->to = r.version;
		else
			count_key(s, &r, copy);
		s->write_error = backup_add(&s->writer, &r);
	}
	s->read_error = rc < 0 ? rc : 0;
	s->anchor->time_ms = s->reader.end.ended_ms;
	s->writer.end.corrected = s->reader.end.corrected;
	if (!s->write_error && !s->read_error)
		s->write_error = backup_finish(&s->writer, s->reader.end.ended_ms);
}

static int fail_age(int error)
{
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0941",
			   "install the package age, and check the recipients and that TMPDIR "
			   "(default /var/tmp) has space for the backup",
			   "cannot encrypt the backup: %s",
			   error == -ENOENT ? "age is not installed"
			   : error < 0	    ? strerror(-error)
					    : "age failed, perhaps for lack of temporary space");
}

/* Ends both children. The one that failed first explains the other's failure. */
static int finish(struct seal *s, uint64_t cluster)
{
	bool is_foreign = s->reader.chunk && s->reader.head.cluster != cluster;

	if (fclose(s->to_age) != 0 && !s->write_error)
		s->write_error = -errno;
	if (s->reader.fd >= 0)
		close(s->reader.fd);
	if (s->backup > 0 && (s->write_error || is_foreign))
		kill(s->backup, SIGTERM);
	int backup = s->backup > 0 ? process_wait(s->backup) : s->backup;
	int age = s->age > 0 ? process_wait(s->age) : s->age;

	backup_reader_free(&s->reader);
	backup_writer_free(&s->writer);
	if (age != 0 || s->write_error)
		return fail_age(age != 0 ? age : s->write_error);
	if (is_foreign)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0942", "unset CAIRN_ENDPOINTS there",
				   "the data came from cluster %016" PRIx64 ", not %016" PRIx64,
				   s->reader.head.cluster, cluster);
	if (backup > 0 && backup <= CTL_EXIT_UNKNOWN)
		return backup; /* it has printed its error */
	if (backup != 0)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0942", "try again",
				   "the backup did not complete (status %d)", backup);
	return s->read_error ? backup_file_fail("-", &s->reader, s->read_error) : CTL_EXIT_OK;
}

static int fail_temporary(int error)
{
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0941",
			   "set TMPDIR to a directory with space for the backup",
			   "cannot create a temporary file: %s", strerror(-error));
}

static int add_change(void *writer, const struct backup_record *r)
{
	return backup_add(writer, r);
}

int backups_seal_delta(const json_t *schedule, const json_t *description,
		       const struct backup_head *head, struct backup_merge *changes, int *ret_fd)
{
	int fd = backup_crypt_temporary(), rc;
	struct seal s = { .reader.fd = -1 };

	if (fd < 0)
		return fail_temporary(fd);
	signal(SIGPIPE, SIG_IGN);
	start_age(&s, schedule, fd);
	rc = backup_begin(&s.writer, s.to_age, head);
	if (!rc && description)
		rc = add_description(&s, description);
	if (!rc)
		rc = backup_merge_index(changes);
	if (!rc)
		rc = backup_merge_visit(changes, add_change, &s.writer);
	s.write_error = rc ? rc : backup_finish(&s.writer, head->begun_ms);
	rc = finish(&s, head->cluster);
	if (rc)
		close(fd);
	else
		*ret_fd = fd;
	return rc;
}

int backups_seal(const char *host, const json_t *schedule, const json_t *description,
		 struct backup_copy *copy, struct backup_delta *anchor, int *ret_fd)
{
	int fd = backup_crypt_temporary(), rc;
	struct seal s = { .anchor = anchor };

	if (fd < 0)
		return fail_temporary(fd);
	signal(SIGPIPE, SIG_IGN);
	start_age(&s, schedule, fd);
	start_backup(&s, host, schedule);
	s.read_error = backup_open(&s.reader, s.reader.fd);
	if (!s.read_error && s.reader.head.cluster == copy->cluster)
		copy_records(&s, description, copy);
	rc = finish(&s, copy->cluster);
	if (rc) {
		close(fd);
		return rc;
	}
	copy->bytes = (uint64_t)lseek(fd, 0, SEEK_END);
	*ret_fd = fd;
	return CTL_EXIT_OK;
}
