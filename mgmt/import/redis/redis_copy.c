/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_copy.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/import/redis/redis_scan.h"
#include "mgmt/kv/kv_scan.h"
#include "replication/core/time_units.h"

#define NAMED_MAX	     10u
#define PROGRESS_TERMINAL_MS 200
#define PROGRESS_LOG_MS	     5000
#define ID_BYTES	     (4 + LAYOUT_NAME_BYTES)

/* Flags in a key's mark. */
enum { SEEN_BY_COPY = 1, SEEN_BY_VERIFY = 2, SKIPPED = 4, UNSTORABLE = 8 };

/* ---- messages ---- */

static void clear_progress(struct redis_copy *c)
{
	if (c->progress_visible)
		fputs("\033[K", stderr);
	c->progress_visible = false;
}

static void show_progress(struct redis_copy *c)
{
	bool terminal = user_is_terminal(STDERR_FILENO);
	int64_t now_ms = redis_entry_now_ms();

	if (now_ms - c->progress_ms < (terminal ? PROGRESS_TERMINAL_MS : PROGRESS_LOG_MS))
		return;
	clear_progress(c);
	fprintf(stderr, "%s: %" PRIu64 " of about %" PRIu64 " keys%c",
		c->dry_run     ? "checking"
		: c->verifying ? "verifying"
			       : "copying",
		c->visited, c->expected, terminal ? '\r' : '\n');
	c->progress_ms = now_ms;
	c->progress_visible = terminal;
}

/* Report the count-th key of its kind. */
static void name_key(struct redis_copy *c, uint64_t count, uint32_t db, struct text key,
		     const char *what)
{
	if (count > NAMED_MAX + 1)
		return;
	clear_progress(c);
	if (count <= NAMED_MAX)
		output_note("db %u '%s': %s", db,
			    kv_text_show((struct cairn_bytes) { key.data, key.bytes }), what);
	else
		output_note("(further keys of this kind are only counted)");
}

static void list_skipped(struct redis_copy *c, const struct redis_entry *e)
{
	c->counts.skipped++;
	c->counts.skipped_for[e->status]++;
	if (!c->skipped) {
		clear_progress(c);
		output_note("skipped db %u '%s': %s", c->link.db,
			    kv_text_show((struct cairn_bytes) { e->key.data, e->key.bytes }),
			    e->detail);
		return;
	}
	json_t *o = json_pack("{s:I, s:o, s:o}", "db", (json_int_t)c->link.db, "key",
			      kv_text(e->key.data, e->key.bytes), "reason",
			      kv_text(e->detail, strlen(e->detail)));

	json_dumpf(o, c->skipped, 0);
	putc('\n', c->skipped);
	json_decref(o);
}

/* ---- the source's keys ---- */

/* The name alone does not identify a key in a database that the cluster lacks. */
static struct backup_record id_of(uint32_t db, struct text name, uint8_t buf[ID_BYTES])
{
	store_u32(buf, db);
	memcpy(buf + 4, name.data, name.bytes);
	return (struct backup_record) { .key = buf, .key_bytes = (uint16_t)(4 + name.bytes) };
}

static bool fail_memory(struct redis_copy *c)
{
	c->target.rc = output_fail(CTL_EXIT_FAILED, ERROR_OUT_OF_MEMORY,
				   "free some memory, or import one database at a time",
				   "cannot track the keys: %s", strerror(ENOMEM));
	return false;
}

/* Set a flag in the entry's mark. If ret_old is not NULL, it receives the previous mark. */
static bool add_flag(struct redis_copy *c, const struct redis_entry *e, uint64_t flag,
		     uint64_t *ret_old)
{
	uint8_t name[LAYOUT_NAME_BYTES], buf[ID_BYTES];
	struct backup_record id = id_of(e->db, redis_entry_name(e, name), buf);
	uint64_t *mark;

	if (backup_set_add(&c->seen, &id, &mark) != 0)
		return fail_memory(c);
	if (ret_old)
		*ret_old = *mark;
	*mark |= flag;
	return true;
}

static void count_copied(struct redis_copy *c, const struct redis_entry *e)
{
	struct redis_counts *n = &c->counts;

	n->keys++;
	if (e->status >= REDIS_UNSUPPORTED)
		return;
	n->bytes += e->key.bytes + e->value.bytes;
	if (e->status == REDIS_GONE)
		n->expired++;
	else if (e->status == REDIS_UNKNOWN)
		name_key(c, ++n->unknown, c->link.db, buffer_text(&e->key),
			 "may or may not have been stored");
	else if (c->dry_run || (e->written && e->status != REDIS_FAILED))
		n->copied++;
	else if (e->status == REDIS_SAME)
		n->unchanged++;
	else
		n->failed++;
}

static bool consume(void *user, struct redis_entry *entries, size_t count)
{
	struct redis_copy *c = user;
	uint64_t flag = c->verifying ? SEEN_BY_VERIFY : SEEN_BY_COPY, old = 0;
	bool ok = true;

	for (struct redis_entry *e = entries; e < entries + count; e++) {
		if (!add_flag(c, e, e->status == REDIS_GONE ? 0 : flag, &old))
			return false;
		c->visited += !(old & flag);
		c->visited_with_ttl +=
			!(old & flag) && (e->expires_ms != 0 || e->status == REDIS_GONE);
		if (e->status == REDIS_PENDING)
			c->filled_dbs |= 1u << e->db;
		if (old & (flag | SKIPPED))
			e->status = REDIS_IGNORED;
	}
	if (c->verifying)
		ok = redis_target_verify(&c->target, entries, count);
	else if (!c->dry_run)
		ok = redis_target_copy(&c->target, entries, count);
	for (const struct redis_entry *e = entries; e < entries + count; e++) {
		if (e->status == REDIS_IGNORED)
			continue;
		if (e->status >= REDIS_UNSUPPORTED) {
			list_skipped(c, e);
			ok = ok &&
			     add_flag(c, e, SKIPPED | (e->status == REDIS_DENIED ? 0 : UNSTORABLE),
				      NULL);
		}
		if (!c->verifying)
			count_copied(c, e);
		else if (e->status == REDIS_DIFFERENT)
			name_key(c, ++c->counts.different, c->link.db, buffer_text(&e->key),
				 e->detail);
		else
			c->counts.verified += e->status == REDIS_SAME;
	}
	show_progress(c);
	return ok;
}

static bool imports_all(const struct redis_copy *c)
{
	return c->link.url.db == REDIS_URL_ALL_DATABASES;
}

static bool next_database(const struct redis_copy *c, uint32_t from, struct redis_database *db)
{
	uint32_t only = c->link.url.db;

	if (imports_all(c))
		return redis_info_database(&c->info, from, db);
	if (!redis_info_database(&c->info, only, db) || db->number != only)
		*db = (struct redis_database) { .number = only };
	return from <= only;
}

/* Count the keys that INFO reports, and return how many of them have no TTL. */
static uint64_t count_expected(struct redis_copy *c)
{
	struct redis_database db;
	uint64_t permanent = 0;

	c->expected = 0;
	for (uint32_t from = 0; next_database(c, from, &db); from = db.number + 1) {
		c->expected += db.keys;
		permanent += db.keys - min_u64(db.keys, db.keys_with_ttl);
	}
	return permanent;
}

static bool scan_source(struct redis_copy *c)
{
	struct redis_scan scan = { .link = &c->link, .consume = consume, .user = c };
	struct redis_database db;

	c->visited = c->visited_with_ttl = 0;
	count_expected(c);
	for (uint32_t from = 0; next_database(c, from, &db); from = db.number + 1) {
		scan.target_db = imports_all(c) ? db.number : c->into_db;
		scan.has_field_ttls = db.has_field_ttls;
		if (!redis_link_select(&c->link, db.number) || !redis_scan_run(&scan))
			return false;
	}
	return redis_info_refresh(&c->info, &c->link);
}

static bool verify(struct redis_copy *c)
{
	c->verifying = true;
	if (!scan_source(c))
		return false;
	/* Detect keys that were added behind the cursor, or that SCAN hides from this user. */
	uint64_t permanent = count_expected(c), listed = c->visited - c->visited_with_ttl;

	clear_progress(c);
	if (permanent > listed) {
		output_note("the source reports %" PRIu64
			    " keys without a TTL, but SCAN returned only %" PRIu64,
			    permanent, listed);
		c->counts.different += permanent - listed;
	} else if (c->expected > c->visited) {
		/* SCAN deletes expired keys, except on a replica or while writes are paused. */
		c->counts.unlisted = c->expected - c->visited;
	}
	return true;
}

/* ---- keys that only the cluster has ---- */

static const uint64_t *source_mark(const struct redis_copy *c, uint32_t db, struct text name)
{
	uint8_t buf[ID_BYTES];
	struct backup_record id = id_of(db, name, buf);

	return backup_set_find(&c->seen, id.key, id.key_bytes);
}

static bool is_unexpected(struct redis_copy *c, struct text name)
{
	struct key key;

	if (!layout_key(name, &key) || (!imports_all(c) && key.db != c->into_db))
		return false;
	const uint64_t *mark = source_mark(c, key.db, name);

	if (mark)
		return !(*mark & SEEN_BY_VERIFY) || (*mark & UNSTORABLE);
	/* With --cluster-node, keys from the other nodes are expected. */
	c->counts.unchecked += c->info.cluster_node;
	return !c->info.cluster_node;
}

static uint64_t version_mark(const struct redis_copy *c, struct cairn_version version)
{
	struct backup_record r = { .version = version.number,
				   .writer = version.incarnation << 8 | version.node };

	return backup_set_value(&c->prunable, &r);
}

static void report_rewritten(struct redis_copy *c, struct text name)
{
	struct key key = { 0 };

	layout_key(name, &key);
	name_key(c, ++c->counts.different, key.db, key.text,
		 "not pruned, because a client has just written it");
}

/* Return true, once, for a listed key that has not changed since it was listed. */
static bool take_prunable(struct redis_copy *c, struct text name, struct cairn_version version)
{
	uint64_t *mark = backup_set_find(&c->prunable, name.data, name.bytes);

	if (!mark || *mark == 0)
		return false;
	bool unchanged = *mark == version_mark(c, version);

	*mark = 0;
	if (!unchanged)
		report_rewritten(c, name);
	return unchanged;
}

static bool extra_next(void *user, struct kv_record *record)
{
	struct redis_copy *c = user;
	const struct cairn_found *found;
	enum cairn_status status = CAIRN_NOT_FOUND;
	bool pruning = c->target.pipe.kind == CAIRN_DEL_VERSION;

	while (redis_link_ok(&c->link) &&
	       (status = kv_scan_next(c->scan, c->target.pipe.record_ns, &found)) == CAIRN_OK) {
		struct text name = { found->key.data, found->key.bytes };

		if (pruning ? !take_prunable(c, name, found->version) : !is_unexpected(c, name))
			continue;
		kv_record_set(record, 0, found->key, (struct cairn_bytes) { 0 });
		record->expected = found->version;
		return true;
	}
	if (status != CAIRN_OK && status != CAIRN_NOT_FOUND)
		c->target.failure = status;
	return false;
}

static bool list_prunable(struct redis_copy *c, const struct kv_record *r, struct key key)
{
	struct backup_record id = { .key = r->key, .key_bytes = (uint16_t)r->key_bytes };
	uint64_t *mark;

	if (backup_set_add(&c->prunable, &id, &mark) != 0)
		return fail_memory(c);
	if (*mark != 0)
		return true;
	*mark = version_mark(c, r->expected);
	c->counts.extra++;
	output_note("to prune: db %u '%s'", key.db,
		    kv_text_show((struct cairn_bytes) { key.text.data, key.text.bytes }));
	return true;
}

static bool extra_done(void *user, const struct kv_record *r, const struct cairn_result *result)
{
	struct redis_copy *c = user;
	struct text name = { r->key, r->key_bytes };
	struct key key = { 0 };

	if (result->status == CAIRN_NOT_FOUND)
		return true;
	if (result->status != CAIRN_OK) {
		c->target.failure = result->status;
		return false;
	}
	/* A key that has expired in the source may last slightly longer in the cluster. */
	if (result->number > 0 &&
	    result->number / NSEC_PER_MSEC <=
		    redis_target_tolerance_ms(&c->target, redis_entry_now_ms()))
		return true;
	layout_key(name, &key);
	const uint64_t *mark = source_mark(c, key.db, name);

	if (mark)
		name_key(c, ++c->counts.different, key.db, key.text,
			 *mark & UNSTORABLE
				 ? "skipped, but the cluster has another value; delete that value"
				 : "deleted from the source during the import");
	else if (c->prune && (c->filled_dbs & (1u << key.db)))
		return list_prunable(c, r, key);
	else
		name_key(c, ++c->counts.extra - c->prunable.count, key.db, key.text,
			 "exists only in the cluster");
	return true;
}

static bool prune_done(void *user, const struct kv_record *r, const struct cairn_result *result)
{
	struct redis_copy *c = user;

	if (result->status == CAIRN_CONFLICT && result->version.number != 0) {
		report_rewritten(c, (struct text) { r->key, r->key_bytes });
	} else if (result->status == CAIRN_OK || result->status == CAIRN_CONFLICT ||
		   result->status == CAIRN_NOT_FOUND) {
		c->counts.pruned++;
		c->counts.extra--;
	} else {
		c->target.failure = result->status;
	}
	return c->target.failure == CAIRN_OK;
}

static bool scan_cluster(struct redis_copy *c, enum cairn_kind kind)
{
	struct redis_target *t = &c->target;

	t->pipe.user = c;
	t->pipe.next = extra_next;
	t->pipe.done = kind == CAIRN_DEL_VERSION ? prune_done : extra_done;
	c->scan = kv_range_open(t->pipe.target.client, &(struct kv_range) { 0 });
	direct_listing_in_any_order(c->scan);
	bool ok = redis_target_run(t, kind);

	cairn_scan_close(c->scan);
	c->scan = NULL;
	return ok;
}

static bool prune(struct redis_copy *c)
{
	struct redis_target *t = &c->target;

	if (!c->prune)
		return true;
	if (c->counts.different || c->counts.unlisted)
		output_note("nothing was pruned, because the copy could not be verified");
	else if (c->visited == 0)
		t->rc = output_fail(CTL_EXIT_FAILED, ERROR_SOURCE_CHANGING,
				    "check the source, or omit --prune",
				    "%s has no keys; nothing was pruned", c->link.url.shown);
	else if (c->prunable.count > c->prune_max)
		t->rc = output_fail(
			CTL_EXIT_FAILED, ERROR_SOURCE_CHANGING,
			"check that no application needs the listed keys, then raise the limit",
			"%" PRIu64 " keys would be deleted, but --prune allows %" PRIu64
			"; nothing was pruned",
			c->prunable.count, c->prune_max);
	else if (c->prunable.count > 0)
		return scan_cluster(c, CAIRN_DEL_VERSION);
	return !t->rc;
}

bool redis_copy_run(struct redis_copy *c)
{
	c->progress_ms = c->target.started_ms = redis_entry_now_ms();
	bool ok = (backup_set_init(&c->seen) == 0 && backup_set_init(&c->prunable) == 0) ||
		  fail_memory(c);

	ok = ok && scan_source(c) &&
	     (c->dry_run || (verify(c) && scan_cluster(c, CAIRN_TTL) && prune(c)));
	clear_progress(c);
	backup_set_free(&c->seen);
	backup_set_free(&c->prunable);
	return ok;
}
