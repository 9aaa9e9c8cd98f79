/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore_select.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/restore_source.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/kv/kv_scan.h"
#include "replication/core/crc.h"

/* One option. The prefix of a hosted database is that of its log. */
struct selector {
	const char *text;
	bool is_hosted, has_match;
	size_t bytes;
	char prefix[CAIRN_KEY_BYTES_MAX];
};

struct selection {
	struct selector all[CTL_OPTIONS_MAX];
	size_t count;
	struct backup_set leases;      /* the marks of the selected keys */
	struct hosted_catalog catalog; /* the selected definitions */
};

bool restore_select_is_partial(const struct ctl_call *call)
{
	return args_option(call, "prefix") || args_option(call, "hosted");
}

static int read_prefix(struct selector *s)
{
	struct cairn_bytes prefix;
	int rc = kv_key(s->text, &prefix);

	if (rc)
		return rc;
	if (prefix.bytes == 0 || prefix.bytes > sizeof(s->prefix))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0653",
				   "to restore all keys, omit --prefix",
				   "--prefix has %zu bytes, but needs 1 to %zu", prefix.bytes,
				   sizeof(s->prefix));
	if (hidden_prefix_bytes(prefix.data, (uint32_t)prefix.bytes) != 0)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0653",
				   "use --hosted, or restore the whole backup",
				   "--prefix '%s' names internal records", s->text);
	s->bytes = prefix.bytes;
	memcpy(s->prefix, prefix.data, prefix.bytes);
	return CTL_EXIT_OK;
}

static int read_hosted(struct selector *s)
{
	if (!hosted_name_is_valid(s->text))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0653",
				   "cairnctl backups verify lists the databases",
				   "--hosted '%s' is not the name of a database", s->text);
	s->bytes = (size_t)snprintf(s->prefix, sizeof(s->prefix),
				    HIDDEN_LOGS HOSTED_LOG_PREFIX "%s/", s->text);
	return CTL_EXIT_OK;
}

static int read_options(const struct ctl_call *call, struct selection *l)
{
	int rc = CTL_EXIT_OK;

	for (unsigned i = 0; i < call->option_count && !rc; i++) {
		struct selector *s = &l->all[l->count];

		s->text = call->value[i];
		s->is_hosted = strcmp(call->option[i]->name, "hosted") == 0;
		if (!s->is_hosted && strcmp(call->option[i]->name, "prefix") != 0)
			continue;
		rc = s->is_hosted ? read_hosted(s) : read_prefix(s);
		l->count++;
	}
	return rc;
}

/* ---- extraction ------------------------------------------------------------------------------ */

static bool match(struct selection *l, const struct backup_record *r)
{
	bool is_hidden = hidden_prefix_bytes(r->key, r->key_bytes) != 0, found = false;

	if (key_is_disposable((struct cairn_bytes) { r->key, r->key_bytes }))
		return false;
	for (struct selector *s = l->all; s < l->all + l->count; s++)
		if (s->is_hosted == is_hidden && r->key_bytes >= s->bytes &&
		    memcmp(r->key, s->prefix, s->bytes) == 0)
			found = s->has_match = true;
	return found;
}

static void note_record(void *context, const struct backup_record *r)
{
	const struct backup_record mark = { .key = (const uint8_t *)&r->expires_ms,
					    .key_bytes = sizeof(r->expires_ms) };
	struct selection *l = context;
	uint64_t *unused;

	if (match(l, r) && lease_is_mark(r->expires_ms) &&
	    backup_set_add(&l->leases, &mark, &unused) != 0)
		output_no_memory();
}

/* Reduces the record to the selected definitions. Returns false if there are none. */
static bool reduce_catalog(struct selection *l, struct backup_record *r)
{
	struct hosted_catalog all = { 0 };

	(void)hosted_catalog_decode(r->value, r->value_bytes, &all);
	l->catalog.count = 0;
	for (const struct selector *s = l->all; s < l->all + l->count; s++) {
		const struct hosted_definition *d =
			s->is_hosted ? hosted_catalog_find(&all, s->text) : NULL;

		if (d && !hosted_catalog_find(&l->catalog, s->text))
			l->catalog.database[l->catalog.count++] = *d;
	}
	r->value = (const uint8_t *)l->catalog.database;
	r->value_bytes = l->catalog.count * HOSTED_RECORD_BYTES;
	r->value_crc = crc32c(r->value, r->value_bytes);
	return l->catalog.count != 0;
}

static bool select_record(struct selection *l, struct backup_record *r)
{
	if (lease_record_of(r->key, r->key_bytes) == LEASE_RECORD_LIST &&
	    r->value_bytes >= sizeof(uint64_t)) {
		uint64_t mark = lease_mark(load_u64(r->value));

		return backup_set_find(&l->leases, &mark, sizeof(mark)) != NULL;
	}
	if (hidden_match(r->key, r->key_bytes, HOSTED_CATALOG_KEY) == r->key_bytes)
		return reduce_catalog(l, r);
	return match(l, r);
}

static int fail_temporary(int error)
{
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0432",
			   "set TMPDIR to a directory with space for the selected data",
			   "cannot write a temporary file: %s", strerror(-error));
}

static int write_selection(struct selection *l, struct backup_chain *c, int fd)
{
	struct backup_head head = backup_chain_newest(c)->head;
	FILE *out = fdopen(fcntl(fd, F_DUPFD_CLOEXEC, 0), "w");
	struct backup_writer w = { 0 };
	struct backup_record r;
	int rc = 0, error;

	if (!out)
		return fail_temporary(-errno);
	head.base = 0;
	head.id++; /* a part must not clear the marker of an unfinished restore of the whole */
	error = backup_begin(&w, out, &head);
	while (!error && (rc = backup_chain_next(c, &r)) == 1)
		error = select_record(l, &r) ? backup_add(&w, &r) : 0;
	if (!error && !rc)
		error = backup_finish(&w, backup_chain_newest(c)->end.ended_ms);
	backup_writer_free(&w);
	if ((fclose(out) != 0 || lseek(fd, 0, SEEK_SET) < 0) && !error)
		error = -errno;
	return error ? fail_temporary(error) : rc ? restore_source_fail(c, rc) : CTL_EXIT_OK;
}

static int extract(struct selection *l, struct backup_chain *c, int *ret_fd)
{
	int rc = backup_chain_check(c);

	if (rc)
		return restore_source_fail(c, rc);
	for (const struct selector *s = l->all; s < l->all + l->count; s++)
		if (!s->has_match)
			return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0653",
					   "check the spelling, or choose an earlier backup from "
					   "cairnctl backups list",
					   "the backup has no %s '%s'; nothing was restored",
					   s->is_hosted ? "hosted database" : "key with the prefix",
					   s->text);
	int fd = backup_crypt_temporary();

	if (fd < 0)
		return fail_temporary(fd);
	rc = write_selection(l, c, fd);
	if (rc)
		close(fd);
	else
		*ret_fd = fd;
	return rc;
}

int restore_select_extract(const struct ctl_call *call, int *ret_fd)
{
	struct selection l = { 0 };
	struct backup_chain c = { .visit = note_record, .context = &l };
	int rc = read_options(call, &l);

	if (backup_set_init(&l.leases) != 0)
		output_no_memory();
	if (!rc)
		rc = restore_source_open(&c, call->argument, call->argument_count, true);
	if (!rc)
		rc = extract(&l, &c, ret_fd);
	backup_chain_close(&c);
	backup_set_free(&l.leases);
	return rc;
}

/* ---- the cluster's keys ---------------------------------------------------------------------- */

int restore_select_scan(const struct ctl_call *call, const struct kv_pipe *pipe,
			int (*visit)(void *context, const struct cairn_found *found), void *context)
{
	struct selection l = { 0 };
	int rc = read_options(call, &l);

	/* Without a selection, the first selector has an empty prefix. */
	for (size_t i = 0; i < max_u64(l.count, 1) && !rc; i++) {
		const struct cairn_scan_options options = {
			.prefix = { l.all[i].prefix, l.all[i].bytes },
			.checksums = args_option(call, "dry-run") != NULL
		};
		const struct cairn_found *found;
		enum cairn_status status;
		struct cairn_scan *scan;

		if (l.all[i].is_hosted)
			continue;
		if (cairn_scan_open(pipe->target.client, &options, &scan) != 0)
			output_no_memory();
		while ((status = kv_scan_next(scan, pipe->record_ns, &found)) == CAIRN_OK)
			if (visit(context, found) != 0)
				output_no_memory();
		cairn_scan_close(scan);
		rc = status == CAIRN_NOT_FOUND ? CTL_EXIT_OK : kv_scan_fail(status);
	}
	return rc;
}
