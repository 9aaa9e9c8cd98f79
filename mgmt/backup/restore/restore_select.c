/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/restore_select.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "mgmt/backup/destination/source.h"
#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/common/error_id.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/kv/kv_scan.h"
#include "replication/core/crc.h"

struct extraction {
	const struct restore_selection *selection;
	struct feedback *feedback;
	bool has_match[RESTORE_SELECTORS_MAX];
	struct backup_set leases;      /* the marks of the selected keys */
	struct hosted_catalog catalog; /* the selected definitions */
};

int restore_select_prefix(struct restore_selection *l, const char *text, struct cairn_bytes prefix,
			  struct feedback *o)
{
	must(l->count < RESTORE_SELECTORS_MAX);
	struct restore_selector *s = &l->all[l->count++];

	if (prefix.bytes == 0 || prefix.bytes > sizeof(s->prefix))
		return feedback_fail(o, CTL_EXIT_USAGE, ERROR_SELECTION_INVALID,
				     "to restore all keys, omit --prefix",
				     "--prefix has %zu bytes, but needs 1 to %zu", prefix.bytes,
				     sizeof(s->prefix));
	if (hidden_prefix_bytes(prefix.data, (uint32_t)prefix.bytes) != 0)
		return feedback_fail(o, CTL_EXIT_USAGE, ERROR_SELECTION_INVALID,
				     "use --hosted, or restore the whole backup",
				     "--prefix '%s' names internal records", text);
	*s = (struct restore_selector) { text, .bytes = prefix.bytes };
	memcpy(s->prefix, prefix.data, prefix.bytes);
	return CTL_EXIT_OK;
}

int restore_select_hosted(struct restore_selection *l, const char *name, struct feedback *o)
{
	must(l->count < RESTORE_SELECTORS_MAX);
	struct restore_selector *s = &l->all[l->count++];

	if (!hosted_name_is_valid(name))
		return feedback_fail(o, CTL_EXIT_USAGE, ERROR_SELECTION_INVALID,
				     "cairnctl backups verify lists the databases",
				     "--hosted '%s' is not the name of a database", name);
	*s = (struct restore_selector) { name, .is_hosted = true };
	s->bytes = (size_t)snprintf(s->prefix, sizeof(s->prefix),
				    HIDDEN_LOGS HOSTED_LOG_PREFIX "%s/", name);
	return CTL_EXIT_OK;
}

/* ---- extraction ------------------------------------------------------------------------------ */

static bool match(struct extraction *e, const struct backup_record *r)
{
	bool is_hidden = hidden_prefix_bytes(r->key, r->key_bytes) != 0, found = false;

	if (key_is_disposable((struct cairn_bytes) { r->key, r->key_bytes }))
		return false;
	for (const struct restore_selector *s = e->selection->all;
	     s < e->selection->all + e->selection->count; s++)
		if (s->is_hosted == is_hidden && r->key_bytes >= s->bytes &&
		    memcmp(r->key, s->prefix, s->bytes) == 0)
			found = e->has_match[s - e->selection->all] = true;
	return found;
}

static void note_record(void *context, const struct backup_record *r)
{
	const struct backup_record mark = { .key = (const uint8_t *)&r->expires_ms,
					    .key_bytes = sizeof(r->expires_ms) };
	struct extraction *e = context;
	uint64_t *unused;

	if (match(e, r) && lease_is_mark(r->expires_ms) &&
	    backup_set_add(&e->leases, &mark, &unused) != 0)
		feedback_no_memory();
}

/* Reduces the record to the selected definitions. Returns false if there are none. */
static bool reduce_catalog(struct extraction *e, struct backup_record *r)
{
	struct hosted_catalog all = { 0 };

	(void)hosted_catalog_decode(r->value, r->value_bytes, &all);
	e->catalog.count = 0;
	for (const struct restore_selector *s = e->selection->all;
	     s < e->selection->all + e->selection->count; s++) {
		const struct hosted_definition *d =
			s->is_hosted ? hosted_catalog_find(&all, s->text) : NULL;

		if (d && !hosted_catalog_find(&e->catalog, s->text))
			e->catalog.database[e->catalog.count++] = *d;
	}
	r->value = (const uint8_t *)e->catalog.database;
	r->value_bytes = e->catalog.count * HOSTED_RECORD_BYTES;
	r->value_crc = crc32c(r->value, r->value_bytes);
	return e->catalog.count != 0;
}

static bool select_record(struct extraction *e, struct backup_record *r)
{
	if (lease_record_of(r->key, r->key_bytes) == LEASE_RECORD_LIST &&
	    r->value_bytes >= sizeof(uint64_t)) {
		uint64_t mark = lease_mark(load_u64(r->value));

		return backup_set_find(&e->leases, &mark, sizeof(mark)) != NULL;
	}
	if (hidden_match(r->key, r->key_bytes, HOSTED_CATALOG_KEY) == r->key_bytes)
		return reduce_catalog(e, r);
	return match(e, r);
}

static int fail_temporary(const struct extraction *e, int error)
{
	return feedback_fail(e->feedback, CTL_EXIT_FAILED, ERROR_OUTPUT_UNWRITABLE,
			     "set TMPDIR to a directory with space for the selected data",
			     "cannot write a temporary file: %s", strerror(-error));
}

static int write_selection(struct extraction *e, struct backup_chain *c, int fd)
{
	struct backup_head head = backup_chain_newest(c)->head;
	FILE *out = fdopen(fcntl(fd, F_DUPFD_CLOEXEC, 0), "w");
	struct backup_writer w = { 0 };
	struct backup_record r;
	int rc = 0, error;

	if (!out)
		return fail_temporary(e, -errno);
	head.base = 0;
	head.id++; /* a part must not clear the marker of an unfinished restore of the whole */
	error = backup_begin(&w, out, &head);
	while (!error && (rc = backup_chain_next(c, &r)) == 1)
		error = select_record(e, &r) ? backup_add(&w, &r) : 0;
	w.end.label = backup_chain_newest(c)->end.label;
	if (!error && !rc)
		error = backup_finish(&w, backup_chain_newest(c)->end.ended_ms);
	backup_writer_free(&w);
	if ((fclose(out) != 0 || lseek(fd, 0, SEEK_SET) < 0) && !error)
		error = -errno;
	return error ? fail_temporary(e, error)
	       : rc  ? backup_source_fail(c, rc, e->feedback)
		     : CTL_EXIT_OK;
}

static int extract(struct extraction *e, struct backup_chain *c, int *ret_fd)
{
	int rc = backup_chain_check(c);

	if (rc)
		return backup_source_fail(c, rc, e->feedback);
	for (size_t i = 0; i < e->selection->count; i++)
		if (!e->has_match[i])
			return feedback_fail(e->feedback, CTL_EXIT_NOT_FOUND,
					     ERROR_SELECTION_INVALID,
					     "check the spelling, or choose an earlier backup from "
					     "cairnctl backups list",
					     "the backup has no %s '%s'; nothing was restored",
					     e->selection->all[i].is_hosted ? "hosted database"
									    : "key with the prefix",
					     e->selection->all[i].text);
	int fd = backup_crypt_temporary();

	if (fd < 0)
		return fail_temporary(e, fd);
	rc = write_selection(e, c, fd);
	if (rc)
		close(fd);
	else
		*ret_fd = fd;
	return rc;
}

int restore_select_extract(const struct restore_selection *l, struct backup_chain *c, int *ret_fd,
			   struct feedback *o)
{
	struct extraction e = { l, .feedback = o };

	if (backup_set_init(&e.leases) != 0)
		feedback_no_memory();
	c->visit = note_record;
	c->context = &e;
	int rc = extract(&e, c, ret_fd);

	c->context = NULL;
	backup_set_free(&e.leases);
	return rc;
}

/* ---- the cluster's keys ---------------------------------------------------------------------- */

int restore_select_scan(const struct restore_selection *l, const struct kv_pipe *pipe,
			bool checksums,
			int (*visit)(void *context, const struct cairn_found *found), void *context)
{
	/* Without a selection, the first selector has an empty prefix. */
	for (size_t i = 0; i < max_u64(l->count, 1); i++) {
		const struct cairn_scan_options options = {
			.prefix = { l->all[i].prefix, l->all[i].bytes }, .checksums = checksums
		};
		const struct cairn_found *found;
		enum cairn_status status;
		struct cairn_scan *scan;

		if (l->all[i].is_hosted)
			continue;
		if (cairn_scan_open(pipe->target.client, &options, &scan) != 0)
			feedback_no_memory();
		while ((status = kv_scan_next(scan, pipe->record_ns, &found)) == CAIRN_OK)
			if (visit(context, found) != 0)
				feedback_no_memory();
		cairn_scan_close(scan);
		if (status != CAIRN_NOT_FOUND)
			return kv_scan_report(pipe->target.feedback, status);
	}
	return CTL_EXIT_OK;
}
