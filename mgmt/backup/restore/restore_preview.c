/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/restore_preview.h"

#include "dataplane/client/handle/direct.h"
#include "mgmt/backup/destination/source.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/kv_ttl.h"
#include "mgmt/kv/log/log_access.h"

#define MARK_COUNTED UINT64_MAX /* a backup may have a key twice */

struct plan {
	const struct restore_logs *logs;
	struct restore_preview *preview;
	struct backup_set values; /* the fingerprint() of each key in the cluster */
	uint64_t now_ms;
};

static uint64_t fingerprint(uint64_t bytes, uint32_t crc)
{
	return (bytes + 1) << 32 | crc;
}

static int note_existing(void *context, const struct cairn_found *found)
{
	const struct backup_record r = { .key = found->key.data,
					 .key_bytes = (uint16_t)found->key.bytes };
	uint64_t *mark;
	int rc = backup_set_add(context, &r, &mark);

	if (!rc)
		*mark = fingerprint(found->value_bytes, found->checksum);
	return rc;
}

static void count(struct plan *p, enum restore_action action, const char *kind,
		  struct cairn_bytes name)
{
	p->preview->counts[action]++;
	if (p->preview->visit)
		p->preview->visit(action, kind, name);
}

static enum restore_action action_for(const struct plan *p, bool exists)
{
	return !exists ? RESTORE_ADD : p->logs->force ? RESTORE_OVERWRITE : RESTORE_KEEP;
}

static int plan_log(struct plan *p, const char *name)
{
	size_t skip = strncmp(name, HOSTED_LOG_PREFIX, strlen(HOSTED_LOG_PREFIX)) == 0
			      ? strlen(HOSTED_LOG_PREFIX)
			      : 0;
	bool exists = false;
	int rc = restore_logs_exists(p->logs->pipe, name, &exists);

	if (!rc)
		count(p, action_for(p, exists), skip ? "hosted" : "log", cairn_text(name + skip));
	return rc;
}

void restore_preview_note(struct restore_preview *p, const struct backup_record *r)
{
	struct backup_set *leases = &p->leases;
	uint64_t *unused;

	if (lease_record_of(r->key, r->key_bytes) == LEASE_RECORD_LIST &&
	    ((!leases->slots && backup_set_init(leases) != 0) ||
	     backup_set_add(leases, r, &unused) != 0))
		feedback_no_memory();
}

/* Returns CAIRN_NOT_FOUND if neither the backup nor the cluster has the lease with this mark. */
static enum cairn_status find_lease(const struct plan *p, uint64_t mark)
{
	uint64_t id = (mark - LEASE_MARK_MIN) << LEASE_SLOT_SHIFT, ttl_ns;
	uint8_t key[LEASE_KEY_BYTES];

	lease_record_key(key, LEASE_RECORD_LIST, id);
	if (p->preview->leases.slots && backup_set_find(&p->preview->leases, key, sizeof(key)))
		return CAIRN_OK;
	return direct_lease_in_slot(p->logs->pipe->target.client, id, &id, &ttl_ns);
}

/* `existing` is the fingerprint of the cluster's value, or 0. */
static int plan_key(struct plan *p, const struct backup_record *r, uint64_t existing)
{
	enum cairn_status lease =
		lease_is_mark(r->expires_ms) ? find_lease(p, r->expires_ms) : CAIRN_OK;
	enum restore_action action = action_for(p, existing != 0);
	bool sets_expiry = action == RESTORE_OVERWRITE && r->expires_ms != 0;

	if (lease != CAIRN_OK && lease != CAIRN_NOT_FOUND)
		return kv_scan_report(p->logs->pipe->target.feedback, lease);
	if (lease == CAIRN_NOT_FOUND && action == RESTORE_ADD)
		p->preview->counts[RESTORE_EXPIRED]++;
	else if (existing == fingerprint(r->value_bytes, r->value_crc) && !sets_expiry)
		p->preview->counts[RESTORE_IDENTICAL]++;
	else
		count(p,
		      lease == CAIRN_NOT_FOUND && action == RESTORE_OVERWRITE ? RESTORE_DELETE
									      : action,
		      "key", (struct cairn_bytes) { r->key, r->key_bytes });
	return CTL_EXIT_OK;
}

static void plan_leftover(void *context, const struct backup_record *r)
{
	struct plan *p = context;
	uint64_t *mark = backup_set_find(&p->values, r->key, r->key_bytes);

	if (!mark || *mark != fingerprint(r->value_bytes, r->value_crc))
		return;
	count(p, RESTORE_DELETE, "key", (struct cairn_bytes) { r->key, r->key_bytes });
	*mark = MARK_COUNTED;
}

static int plan_record(struct plan *p, const struct backup_record *r)
{
	const struct cairn_bytes key = { r->key, r->key_bytes };
	char name[CLOG_NAME_BYTES];
	struct clog_key part;
	uint64_t *mark;

	if (clog_key_parse(key, name, &part) && part.kind == CLOG_KEY_HEAD)
		return plan_log(p, name);
	if (key_is_disposable(key) || hidden_prefix_bytes(r->key, r->key_bytes) != 0)
		return CTL_EXIT_OK;
	if (r->expires_ms != 0 && r->expires_ms <= p->now_ms) {
		p->preview->counts[RESTORE_EXPIRED]++;
		return CTL_EXIT_OK;
	}
	if (backup_set_add(&p->values, r, &mark) != 0)
		feedback_no_memory();
	int rc = *mark == MARK_COUNTED ? CTL_EXIT_OK : plan_key(p, r, *mark);

	*mark = MARK_COUNTED;
	return rc;
}

int restore_preview_run(struct restore_preview *preview, const struct restore_selection *selection,
			struct backup_chain *c, const struct restore_logs *logs,
			const struct restore_leftovers *leftovers)
{
	struct plan p = { logs, preview,
			  .now_ms =
				  max_u64(kv_ttl_now_ms(), backup_chain_newest(c)->head.begun_ms) };
	struct backup_record r;
	int more = 0;

	if (backup_set_init(&p.values) != 0)
		feedback_no_memory();
	int rc = restore_select_scan(selection, logs->pipe, true, note_existing, &p.values);

	while (!rc && (more = backup_chain_next(c, &r)) == 1)
		rc = plan_record(&p, &r);
	if (!rc && more == 0 && logs->force)
		restore_leftovers_each(leftovers, plan_leftover, &p);
	backup_set_free(&p.values);
	return rc || more == 0 ? rc : backup_source_fail(c, more, logs->pipe->target.feedback);
}
