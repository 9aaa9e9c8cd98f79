/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/backup_argument.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/destination/moment.h"
#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/file/versions.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"

static struct backup_request request = { .until_ms = BACKUP_LATEST };
static struct backup_fetched fetched = { .fd = -1 };

struct backup_request *backup_argument_request(void)
{
	return &request;
}

const struct backup_fetched *backup_argument_fetched(void)
{
	return &fetched;
}

static const char *source_of(const struct ctl_call *call)
{
	static const char *const options[] = { "from-backup", "for-backup", "backup" };

	for (size_t i = 0; i < ARRAY_LEN(options); i++)
		if (args_option(call, options[i]))
			return args_option(call, options[i]);
	bool reads_backups =
		args_has_trait(call, CTL_RESTORES) || args_has_trait(call, CTL_INSPECTS_BACKUPS);

	return reads_backups && call->argument_count == 1 ? call->argument[0] : NULL;
}

static const char *until_of(const struct ctl_call *call)
{
	return args_has_trait(call, CTL_SELECTS_PERIOD) ? NULL : args_option(call, "until");
}

bool backup_argument_is_relative(const struct ctl_call *call)
{
	const char *text = until_of(call);
	uint64_t now_ms = clock_unix_ms(), first, second;

	return text && backup_moment_parse(text, now_ms, &first) &&
	       backup_moment_parse(text, now_ms + 1, &second) && first != second;
}

int backup_argument_read_until(const struct ctl_call *call, uint64_t now_ms)
{
	const char *text = until_of(call), *source = source_of(call);

	request.now_ms = now_ms != 0 ? now_ms : clock_unix_ms();
	int rc = backup_source_parse_time(text, &request, output_feedback());

	if (now_ms == 0 && backup_argument_is_relative(call))
		output_note(
			"warning: --until '%s' counts from this machine's clock, because no node "
			"with a backup schedule was asked for its own",
			text);
	if (rc || !text ||
	    (source ? backup_source_is_encrypted(source)
		    : args_has_trait(call, CTL_INSPECTS_BACKUPS)))
		return rc;
	return output_fail(CTL_EXIT_USAGE, ERROR_RESTORE_TIME_INVALID,
			   "specify the destination of cairnctl backups schedule",
			   source ? "--until needs encrypted backups, but '%s' has none"
				  : "--until '%s' needs one source of backups",
			   source ? source : text);
}

void backup_argument_rewind(uint64_t until_ms)
{
	if (fetched.fd >= 0)
		close(fetched.fd);
	fetched = (struct backup_fetched) { .fd = -1 };
	request.until_ms = until_ms;
	request.is_explicit = true;
}

int backup_argument_decrypt(const char *source, int *ret_fd)
{
	request.now_ms = request.now_ms != 0 ? request.now_ms : clock_unix_ms();
	int rc = fetched.fd < 0 ? backup_source_fetch(source, &request, &fetched, output_feedback())
				: CTL_EXIT_OK;

	if (rc)
		return rc;
	lseek(fetched.fd, 0, SEEK_SET);
	*ret_fd = fcntl(fetched.fd, F_DUPFD_CLOEXEC, 0);
	if (*ret_fd < 0)
		output_no_memory();
	return CTL_EXIT_OK;
}

/* Replaces a pipe with a temporary copy. */
static int spool_pipe(int *fd)
{
	static uint8_t data[65536];
	ssize_t got = 1, put = 0;

	if (lseek(*fd, 0, SEEK_CUR) >= 0)
		return CTL_EXIT_OK;
	int copy = backup_crypt_temporary();

	while (copy >= 0 && put >= 0 && (got = read(*fd, data, sizeof(data))) > 0)
		for (ssize_t at = 0; at < got && put >= 0; at += put)
			put = write(copy, data + at, (size_t)(got - at));
	if (got != 0 || lseek(copy, 0, SEEK_SET) < 0)
		return output_fail(CTL_EXIT_FAILED, ERROR_LOG_COPY_INCOMPLETE,
				   "restore from a file, or set TMPDIR to a directory with space "
				   "for the backup",
				   "this piped backup must be verified first, but cannot be copied "
				   "to '%s': %s",
				   backup_crypt_directory(), strerror(copy < 0 ? -copy : errno));
	*fd = copy;
	return CTL_EXIT_OK;
}

int backup_argument_open(struct backup_chain *c, const char *const *names, uint32_t count,
			 bool spool)
{
	int rc = CTL_EXIT_OK, fd = -1;
	uint32_t known;

	c->path = names[0];
	if (!user_is_remote() && backup_source_is_encrypted(c->path))
		rc = backup_argument_decrypt(c->path, &fd);
	else if ((fd = user_open(c->path, &known)) < 0)
		return backup_source_fail(c, -errno, output_feedback());
	if (!rc && spool)
		rc = spool_pipe(&fd);
	return rc ? rc : backup_source_open(c, names, count, fd, false, output_feedback());
}

/* ---- --for-backup ---------------------------------------------------------------------------- */

uint64_t backup_argument_floor(const struct backup_head *head, const struct backup_end *end)
{
	uint64_t now_ms = clock_unix_ms(), random;

	must(getrandom(&random, sizeof(random), 0) == sizeof(random));
	if (!backup_clock_is_plausible(head->begun_ms, now_ms))
		output_note(
			"warning: this machine's clock or the backup's date is wrong. If the backup"
			" has been restored before, new versions may be lower than that cluster's");
	return backup_version_floor(end->version_max, head->begun_ms, now_ms, random);
}

/* Even an incremental backup lists all versions, so its bases are not needed. */
static int read_heritage(const char *path, struct backup_heritage *ret)
{
	struct backup_chain c = { .path = path };
	struct backup_record r;
	int fd = -1, rc;

	if (!backup_source_is_encrypted(path))
		fd = open(path, O_RDONLY | O_CLOEXEC);
	else if ((rc = backup_argument_decrypt(path, &fd)) != CTL_EXIT_OK)
		return rc;
	rc = fd < 0 ? -errno : backup_open(&c.reader, fd);
	while (rc >= 0 && (rc = backup_next(&c.reader, &r)) == 1)
		if (key_is_description((struct cairn_bytes) { r.key, r.key_bytes }))
			ret->description = pool_keep(
				json_loadb((const char *)r.value, r.value_bytes, 0, NULL));
	ret->cluster = c.reader.head.cluster;
	if (!rc &&
	    (ret->versions_above = backup_argument_floor(&c.reader.head, &c.reader.end)) == 0)
		rc = -EOVERFLOW;
	rc = rc ? backup_source_fail(&c, rc, output_feedback()) : CTL_EXIT_OK;
	backup_reader_free(&c.reader);
	if (fd >= 0)
		close(fd);
	return rc;
}

int backup_argument_for(const struct ctl_call *call, struct backup_heritage *ret)
{
	const char *path = args_option(call, "for-backup");
	struct backup_chain c = { 0 };
	struct stat st;

	*ret = (struct backup_heritage) { 0 };
	if (!path)
		return CTL_EXIT_OK;
	if (stat(path, &st) < 0 || !S_ISDIR(st.st_mode) || backup_source_is_encrypted(path))
		return read_heritage(path, ret);
	int rc = backup_source_open(&c, &path, 1, -1, true, output_feedback());

	rc = rc ? CTL_EXIT_FAILED : read_heritage(backup_chain_newest(&c)->path, ret);
	backup_chain_close(&c);
	return rc;
}

void backup_argument_needs(const char *source, struct backup_needs *ret_needs)
{
	struct backup_chain c = { .visit = backup_needs_add, .context = ret_needs };
	struct stat st;
	int fd = -1;

	*ret_needs = (struct backup_needs) { 0 };
	if (backup_source_is_encrypted(source) &&
	    backup_argument_decrypt(source, &fd) != CTL_EXIT_OK)
		return;
	if (fd < 0 && (stat(source, &st) < 0 || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode))))
		return;
	if (backup_chain_open(&c, &source, 1, fd) == 0)
		(void)backup_chain_check(&c); /* the restore reports any damage */
	backup_chain_close(&c);
	if (fd >= 0)
		close(fd);
}
