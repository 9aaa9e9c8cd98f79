/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/backup_load.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/cli/backup_argument.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"
#include "mgmt/os/fan_out.h"
#include "mgmt/os/process.h"

enum part { PART_LOGS, PART_REST, PART_COUNT };

static void visit(void *context, const struct backup_record *r)
{
	struct backup_load *l = context;

	if (key_is_description((struct cairn_bytes) { r->key, r->key_bytes })) {
		l->description =
			pool_keep(json_loadb((const char *)r->value, r->value_bytes, 0, NULL));
		return;
	}
	backup_needs_add(&l->needs, r);
	load_space_add(l->space, r);
	if (l->visit)
		l->visit(l->context, r);
}

static int fail_chain(const struct backup_chain *c, int error)
{
	return c->piped ? output_fail(CTL_EXIT_FAILED, ERROR_BACKUP_INVALID,
				      "save the backup to a file",
				      "--from-backup cannot read a pipe")
			: backup_source_fail(c, error, output_feedback());
}

int backup_load_open(struct backup_load *l)
{
	struct backup_chain *c = &l->chain;
	int rc = backup_argument_open(c, &l->source, 1, false);

	if (rc)
		return rc;
	l->space = memset(output_allocate(sizeof(*l->space)), 0, sizeof(*l->space));
	c->largest_first = true;
	c->visit = visit;
	c->context = l;
	int error = c->piped ? -ESPIPE : backup_chain_check(c);

	if (error)
		return fail_chain(c, error);
	l->versions_above =
		backup_argument_floor(&backup_chain_newest(c)->head, &backup_chain_newest(c)->end);
	return l->versions_above != 0 ? CTL_EXIT_OK : fail_chain(c, -EOVERFLOW);
}

void backup_load_close(struct backup_load *l)
{
	backup_chain_close(&l->chain);
	free(l->space);
	l->space = NULL;
}

/* The clock of a freshly booted machine may still read 1970. */
uint64_t backup_load_as_of_ms(const struct backup_load *l)
{
	return max_u64(clock_unix_ms(), backup_chain_newest(&l->chain)->head.begun_ms);
}

/* ---- splitting ------------------------------------------------------------------------------- */

/* A restore has to rewrite leases and logs, and to check the space of hosted databases. */
static bool needs_running_cluster(const struct backup_record *r)
{
	return hidden_prefix_bytes(r->key, r->key_bytes) != 0 || lease_is_mark(r->expires_ms) ||
	       key_is_disposable((struct cairn_bytes) { r->key, r->key_bytes });
}

/* A log must not have two values with one version. A restore skips a key that already exists. */
static uint32_t choose_part(void *context, const struct backup_record *r)
{
	struct backup_set *loaded = context;
	const uint64_t count = loaded->count;
	uint64_t *unused;

	if (needs_running_cluster(r))
		return PART_REST;
	if (backup_set_add(loaded, r, &unused) != 0)
		output_no_memory();
	return loaded->count != count ? PART_LOGS : PART_REST;
}

static int fail_temporary(int error)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_FROM_BACKUP_INCOMPLETE,
			   "set TMPDIR to a directory with space for the backup",
			   "cannot write a temporary file in '%s': %s", backup_crypt_directory(),
			   strerror(-error));
}

/* Replaces the chain with the backup in this temporary file. */
static int reopen(struct backup_load *l, int fd)
{
	backup_chain_close(&l->chain);
	l->chain = (struct backup_chain) { .largest_first = true };
	lseek(fd, 0, SEEK_SET);
	int error = backup_chain_open(&l->chain, &l->source, 1, fd);

	error = error ? error : backup_chain_check(&l->chain);
	return error ? fail_chain(&l->chain, error) : CTL_EXIT_OK;
}

int backup_load_split(struct backup_load *l, FILE *out)
{
	struct backup_set loaded = { 0 };
	const int fd = backup_crypt_temporary();

	if (fd < 0)
		return fail_temporary(fd);
	FILE *const parts[PART_COUNT] = {
		[PART_LOGS] = out, [PART_REST] = fdopen(fcntl(fd, F_DUPFD_CLOEXEC, 0), "w")
	};

	if (!parts[PART_REST] || backup_set_init(&loaded) != 0)
		output_no_memory();
	const int error = backup_chain_split(&l->chain, parts, PART_COUNT, choose_part, &loaded);

	fclose(parts[PART_REST]);
	backup_set_free(&loaded);
	if (!error)
		return reopen(l, fd);
	close(fd);
	if (l->chain.path)
		return fail_chain(&l->chain, error);
	if (!ferror(out))
		return fail_temporary(error);
	return output_fail(CTL_EXIT_FAILED, ERROR_FROM_BACKUP_INCOMPLETE,
			   "correct the cause shown below, then run this command again",
			   "a node has stopped reading the backup");
}

/* ---- restoring ------------------------------------------------------------------------------- */

/*
 * The node receives the chain as one full backup without corrections. Whatever part of it arrives
 * is therefore final, and --missing completes it.
 */
int backup_load_finish(struct backup_load *l, const char *const *argv, const char *fix)
{
	struct fan_out pipe = { 0 };
	const int input = fan_out_add(&pipe);
	const pid_t pid = process_start(
		argv, (const int[]) { input, STDERR_FILENO, STDERR_FILENO },
		(struct process_options) { .death_signal = SIGTERM, .prepare = chosen_export });
	FILE *out = fan_out_open(&pipe);

	close(input);
	if (!out)
		output_no_memory();
	const int error = backup_chain_join(&l->chain, out);

	fclose(out);
	close(pipe.fd[0]);
	const int code = pid < 0 ? pid : process_wait(pid);

	if (error && l->chain.path)
		return fail_chain(&l->chain, error);
	return code == 0
		       ? CTL_EXIT_OK
		       : output_fail(CTL_EXIT_FAILED, ERROR_FROM_BACKUP_INCOMPLETE, fix,
				     "the restore is incomplete, and the cluster refuses clients");
}
