/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore_plan.h"

#include <inttypes.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/restore_select.h"
#include "mgmt/backup/restore_source.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/kv_ttl.h"
#include "mgmt/kv/log/log_access.h"

#define MARK_COUNTED UINT64_MAX /* a backup may have a key twice */

enum outcome { ADD, OVERWRITE, DELETE, KEEP, IDENTICAL, EXPIRED, ACTIONS };

static const char *const names[ACTIONS] = { "add",  "overwrite", "delete",
					    "keep", "identical", "expired" };

struct plan {
	const struct restore_logs *logs;
	const struct backup_set *leases; /* the keys of the backup's lease lists */
	struct backup_set values;	 /* the fingerprint() of each key in the cluster */
	uint64_t now_ms, counts[ACTIONS];
	bool lists;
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

static void count(struct plan *p, enum outcome action, const char *kind, struct cairn_bytes name)
{
	p->counts[action]++;
	if (!p->lists)
		return;
	printf("%s\t%s\t", names[action], kind);
	kv_text_print_key(stdout, name, false);
}

static enum outcome action_for(const struct plan *p, bool exists)
{
	return !exists ? ADD : p->logs->force ? OVERWRITE : KEEP;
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

void restore_plan_note(struct backup_set *leases, const struct backup_record *r)
{
	uint64_t *unused;

	if (lease_record_of(r->key, r->key_bytes) == LEASE_RECORD_LIST &&
	    ((!leases->slots && backup_set_init(leases) != 0) ||
	     backup_set_add(leases, r, &unused) != 0))
		output_no_memory();
}

/* Returns CAIRN_NOT_FOUND if neither the backup nor the cluster has the lease with this mark. */
static enum cairn_status find_lease(const struct plan *p, uint64_t mark)
{
	uint64_t id = (mark - LEASE_MARK_MIN) << LEASE_SLOT_SHIFT, ttl_ns;
	uint8_t key[LEASE_KEY_BYTES];

	lease_record_key(key, LEASE_RECORD_LIST, id);
	if (p->leases->slots && backup_set_find(p->leases, key, sizeof(key)))
		return CAIRN_OK;
	return direct_lease_in_slot(p->logs->pipe->target.client, id, &id, &ttl_ns);
}

/* `existing` is the fingerprint of the cluster's value, or 0. */
static int plan_key(struct plan *p, const struct backup_record *r, uint64_t existing)
{
	enum cairn_status lease =
		lease_is_mark(r->expires_ms) ? find_lease(p, r->expires_ms) : CAIRN_OK;
	enum outcome action = action_for(p, existing != 0);
	bool sets_expiry = action == OVERWRITE && r->expires_ms != 0;

	if (lease != CAIRN_OK && lease != CAIRN_NOT_FOUND)
		return kv_scan_fail(lease);
	if (lease == CAIRN_NOT_FOUND && action == ADD)
		p->counts[EXPIRED]++;
	else if (existing == fingerprint(r->value_bytes, r->value_crc) && !sets_expiry)
		p->counts[IDENTICAL]++;
	else
		count(p, lease == CAIRN_NOT_FOUND && action == OVERWRITE ? DELETE : action, "key",
		      (struct cairn_bytes) { r->key, r->key_bytes });
	return CTL_EXIT_OK;
}

static void plan_leftover(void *context, const struct backup_record *r)
{
	struct plan *p = context;
	uint64_t *mark = backup_set_find(&p->values, r->key, r->key_bytes);

	if (!mark || *mark != fingerprint(r->value_bytes, r->value_crc))
		return;
	count(p, DELETE, "key", (struct cairn_bytes) { r->key, r->key_bytes });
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
		p->counts[EXPIRED]++;
		return CTL_EXIT_OK;
	}
	if (backup_set_add(&p->values, r, &mark) != 0)
		output_no_memory();
	int rc = *mark == MARK_COUNTED ? CTL_EXIT_OK : plan_key(p, r, *mark);

	*mark = MARK_COUNTED;
	return rc;
}

static int print_totals(const struct plan *p)
{
	if (p->lists) {
		int rc = output_flush();

		output_note("dry run: %" PRIu64 " to add, %" PRIu64 " to overwrite, %" PRIu64
			    " to delete, %" PRIu64 " to keep, %" PRIu64 " identical, %" PRIu64
			    " expired; nothing was changed",
			    p->counts[ADD], p->counts[OVERWRITE], p->counts[DELETE],
			    p->counts[KEEP], p->counts[IDENTICAL], p->counts[EXPIRED]);
		return rc;
	}
	json_t *totals = json_object();

	for (size_t i = 0; i < ACTIONS; i++)
		json_object_set_new(totals, names[i], json_integer((json_int_t)p->counts[i]));
	return output_json("cairn.restore-plan/1", totals);
}

int restore_plan_print(const struct ctl_call *call, struct backup_chain *c,
		       const struct restore_logs *logs, const struct backup_set *leases,
		       const struct restore_leftovers *leftovers)
{
	struct plan p = { .logs = logs,
			  .leases = leases,
			  .lists = call->format != CTL_JSON,
			  .now_ms =
				  max_u64(kv_ttl_now_ms(), backup_chain_newest(c)->head.begun_ms) };
	struct backup_record r;
	int more = 0;

	if (backup_set_init(&p.values) != 0)
		output_no_memory();
	int rc = restore_select_scan(call, logs->pipe, note_existing, &p.values);

	while (!rc && (more = backup_chain_next(c, &r)) == 1)
		rc = plan_record(&p, &r);
	if (!rc && more == 0 && logs->force)
		restore_leftovers_each(leftovers, plan_leftover, &p);
	backup_set_free(&p.values);
	return rc ? rc : more < 0 ? restore_source_fail(c, more) : print_totals(&p);
}
