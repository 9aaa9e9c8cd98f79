/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/barrier.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "replication/core/base.h"
#include "replication/core/time_units.h"

static const char text[] =
	"This is not a backup. The later backups here need cairnctl 0.6.0 or later.\n";

_Static_assert(sizeof(text) - 1 == BACKUP_BARRIER_BYTES, "a barrier is recognised by its size");

static const struct backup_file *find_last_legacy(const struct backup_catalog *c, uint64_t cluster)
{
	const struct backup_file *last = NULL;

	for (const struct backup_file *f = c->files; f < c->files + c->count; f++) {
		bool is_legacy_full =
			f->is_legacy && f->kind == BACKUP_FULL && f->cluster == cluster;

		if (is_legacy_full && (!last || f->named_s >= last->named_s))
			last = f;
	}
	return last;
}

/* Returns the earliest time of a listed file that release 0.5.0 ignores, or UINT64_MAX. */
static uint64_t find_first_hidden_ms(const struct backup_catalog *c, uint64_t cluster)
{
	uint64_t first_ms = UINT64_MAX;

	for (const struct backup_file *f = c->files; f < c->files + c->count; f++)
		if (!f->is_legacy && f->cluster == cluster && f->kind != BACKUP_ANCHOR)
			first_ms = min_u64(first_ms, f->time_ms);
	return first_ms;
}

/* Release 0.5.0 can still restore any earlier instant, so the barrier is dated as late as it can.
 */
static void put(struct backup_store *s, uint64_t cluster, uint64_t next_ms)
{
	char name[BACKUP_NAME_BYTES];

	if (backup_store_list(s) != CTL_EXIT_OK)
		return;
	for (size_t i = 0; i < s->segment_count; i++) {
		struct backup_segment *g = &s->segments[i];
		bool starts_history = i == 0 || g[-1].history != g->history;

		g->is_wanted = g->cluster == cluster && g->history != 0 && starts_history;
	}
	if (backup_store_list_deltas(s) != CTL_EXIT_OK)
		return;
	const struct backup_file *last = find_last_legacy(&s->catalog, cluster);
	uint64_t first_ms =
		min_u64(find_first_hidden_ms(&s->catalog, cluster), next_ms ? next_ms : UINT64_MAX);

	if (!last || first_ms == UINT64_MAX)
		return;
	struct backup_file barrier = *last;
	int fd = memfd_create("barrier", MFD_CLOEXEC);

	if (fd < 0 || write(fd, text, BACKUP_BARRIER_BYTES) < 0)
		feedback_no_memory();
	barrier.named_s = max_u64(last->named_s + 1, first_ms / MSEC_PER_SEC);
	barrier.bytes = BACKUP_BARRIER_BYTES;
	(void)backup_store_put(s, backup_file_name(&barrier, name), fd);
	close(fd);
}

static bool has_hidden_files(const struct backup_store *s, uint64_t cluster)
{
	for (size_t i = 0; i < s->segment_count; i++)
		if (s->segments[i].cluster == cluster && s->segments[i].history != 0)
			return true;
	return find_first_hidden_ms(&s->catalog, cluster) != UINT64_MAX;
}

void backup_barrier_update(const struct backup_store *listed, uint64_t cluster, uint64_t next_ms)
{
	const struct backup_file *last = find_last_legacy(&listed->catalog, cluster);
	struct feedback ignored = { 0 };
	struct backup_store s = { listed->location, &ignored, listed->configuration,
				  listed->is_scheduled, .marker = listed->marker };
	bool is_blocked = false;

	for (size_t i = 0; i < listed->barrier_count; i++) {
		struct backup_file barrier = listed->barriers[i];

		if (barrier.cluster != cluster)
			continue;
		if (last && barrier.named_s > last->named_s)
			is_blocked = true;
		barrier.is_obsolete = true;
		if (!last)
			backup_store_add(&s, barrier);
	}
	bool is_unprotected = last && !is_blocked;

	if (s.catalog.count != 0)
		(void)backup_store_delete_obsolete(&s);
	else if (is_unprotected && (next_ms != 0 || has_hidden_files(listed, cluster)))
		put(&s, cluster, next_ms);
	backup_store_free(&s);
}
