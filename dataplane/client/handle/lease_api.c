/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the operations on leases on a libcairn handle. */
#include <stdlib.h>

#include "dataplane/client/core/lease/lease_priv.h"
#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/time_units.h"

_Static_assert(sizeof(struct cairn_lease_op) == 96, "interface");

struct lease_client *client_leases(struct cairn *c)
{
	struct lease_client_config config = { .core = c->core,
					      .txns = client_coordinator(c),
					      .watches = c->watches,
					      .ops_max = client_reserved_ops(c->slot_count),
					      .server = (uint8_t)c->current };

	if (!c->leases && config.txns)
		c->leases = lease_client_create(&config);
	return c->leases;
}

static enum cairn_status start(struct cairn *c, const struct cairn_lease_op *op, lease_done *done,
			       void *context)
{
	if (op->kind == CAIRN_LEASE_GRANT && op->ttl_ns < CAIRN_LEASE_TTL_MIN_NS)
		return CAIRN_BAD_REQUEST;
	if (!client_leases(c))
		return CAIRN_BUSY;
	c->now_ns = client_clock_ns();
	c->unsent = true;
	return (enum cairn_status)lease_submit(c->leases, op, done, context, c->now_ns);
}

static void keep_outcome(void *context, const struct lease_outcome *outcome)
{
	client_keep(context, &(struct cairn_result) { .tag = outcome->tag,
						      .kind = CAIRN_LEASE,
						      .status = (enum cairn_status)outcome->status,
						      .number = (int64_t)outcome->id,
						      .node = outcome->node });
}

enum cairn_status cairn_submit_lease(struct cairn *c, const struct cairn_lease_op *op)
{
	enum cairn_status status = client_has_slot(c) ? start(c, op, keep_outcome, c) : CAIRN_BUSY;

	c->open += status == CAIRN_OK;
	return status;
}

/* ---- blocking calls -------------------------------------------------------------------------- */

struct call {
	bool is_done;
	struct lease_outcome outcome;
};

static void end_call(void *context, const struct lease_outcome *outcome)
{
	*(struct call *)context = (struct call) { true, *outcome };
}

static enum cairn_status call(struct cairn *c, const struct cairn_lease_op *op, uint64_t *ret_id)
{
	struct call call = { 0 };
	enum cairn_status status = start(c, op, end_call, &call);

	if (status != CAIRN_OK)
		return status;
	direct_send(c);
	while (!call.is_done)
		(void)client_step(c, UINT64_MAX);
	if (ret_id && call.outcome.status == STATUS_OK)
		*ret_id = call.outcome.id;
	return (enum cairn_status)call.outcome.status;
}

enum cairn_status cairn_lease_grant(struct cairn *c, uint64_t ttl_ns, uint64_t *ret_id)
{
	return call(c, &(struct cairn_lease_op) { CAIRN_LEASE_GRANT, .ttl_ns = ttl_ns }, ret_id);
}

enum cairn_status cairn_lease_renew(struct cairn *c, uint64_t id)
{
	return call(c, &(struct cairn_lease_op) { CAIRN_LEASE_RENEW, .id = id }, NULL);
}

enum cairn_status cairn_lease_revoke(struct cairn *c, uint64_t id)
{
	return call(c, &(struct cairn_lease_op) { CAIRN_LEASE_REVOKE, .id = id }, NULL);
}

enum cairn_status cairn_lease_inspect(struct cairn *c, uint64_t id, struct cairn_lease_info *info)
{
	*info = (struct cairn_lease_info) { 0 };
	return call(c, &(struct cairn_lease_op) { CAIRN_LEASE_INSPECT, id, .info = info }, NULL);
}

enum cairn_status cairn_lease_txn(struct cairn *c, uint64_t id,
				  const struct cairn_txn_request *request,
				  struct cairn_txn_result *result)
{
	const struct cairn_lease_op op = { CAIRN_LEASE_TXN, id, .request = request,
					   .result = result };

	*result = (struct cairn_txn_result) { .node = CAIRN_ANY_SERVER };
	result->status = call(c, &op, NULL);
	return result->status;
}

enum cairn_status cairn_lease_put(struct cairn *c, uint64_t id, struct cairn_bytes key,
				  struct cairn_bytes value, struct cairn_result *result)
{
	const struct cairn_txn_op put = { CAIRN_TXN_PUT, key, value, .ttl_ns = CAIRN_ATTACH };
	const struct cairn_txn_request request = { .then_ops = &put, .then_count = 1 };
	struct cairn_txn_result outcome;

	(void)cairn_lease_txn(c, id, &request, &outcome);
	*result = (struct cairn_result) { .kind = CAIRN_PUT,
					  .status = outcome.status,
					  .node = outcome.node };
	if (outcome.status == CAIRN_OK)
		result->version = outcome.items[0].version;
	cairn_txn_result_free(&outcome);
	return result->status;
}

void direct_report_marks(struct cairn *c, bool enabled)
{
	c->reports_marks = enabled;
}

enum cairn_status direct_lease_in_slot(struct cairn *c, uint64_t id, uint64_t *ret_id,
				       uint64_t *ret_ttl_ns)
{
	uint8_t key[LEASE_KEY_BYTES], *value = malloc(CAIRN_LARGE_BYTES_MAX);
	struct lease_list list = { 0 };
	struct cairn_result r;

	if (!value)
		return CAIRN_BUSY;
	lease_record_key(key, LEASE_RECORD_LIST, id);
	if (cairn_read(c, (struct cairn_bytes) { key, sizeof(key) }, value, CAIRN_LARGE_BYTES_MAX,
		       &r) == CAIRN_OK &&
	    (!lease_list_decode(value, r.value_bytes, &list) ||
	     lease_slot(list.id) != lease_slot(id))) /* L-OWNER */
		r.status = CAIRN_NOT_FOUND;
	free(value);
	*ret_id = list.id;
	*ret_ttl_ns = list.ttl_ms * NSEC_PER_MSEC;
	return r.status;
}

/* ---- listing --------------------------------------------------------------------------------- */

struct ids {
	uint64_t *id;
	size_t count;
};

static bool append(struct ids *ids, uint64_t id)
{
	if ((ids->count & (ids->count - 1)) == 0) { /* grow at each power of two */
		uint64_t *more = realloc(ids->id, 2 * (ids->count + 1) * sizeof(*more));

		if (!more)
			return false;
		ids->id = more;
	}
	ids->id[ids->count++] = id;
	return true;
}

static enum cairn_status scan_timers(struct cairn *c, uint32_t owner_digits, struct ids *ids)
{
	uint8_t prefix[LEASE_KEY_BYTES];
	const struct cairn_bytes timers = { prefix, LEASE_HEAD_BYTES + owner_digits };
	const struct cairn_found *found;
	enum cairn_status status;
	struct cairn_scan *scan;
	uint64_t id;

	lease_record_key(prefix, LEASE_RECORD_TIMER,
			 (uint64_t)client_core_principal(c->core) << LEASE_OWNER_SHIFT);
	if (direct_listing_open(c, timers, false, &scan) != 0)
		return CAIRN_BUSY;
	while ((status = cairn_scan_next(scan, &found)) == CAIRN_OK) {
		if (found->key.bytes == LEASE_KEY_BYTES &&
		    lease_get_digits(found->key.data, LEASE_KEY_BYTES, LEASE_ID_DIGITS, &id) &&
		    !append(ids, id)) {
			status = CAIRN_BUSY;
			break;
		}
	}
	cairn_scan_close(scan);
	return status == CAIRN_NOT_FOUND ? CAIRN_OK : status;
}

static int compare_ids(const void *left, const void *right)
{
	uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;

	return (a > b) - (a < b);
}

enum cairn_status cairn_lease_list(struct cairn *c, uint64_t **ret_ids, size_t *ret_count)
{
	struct ids ids = { 0 };
	enum cairn_status status = scan_timers(c, 0, &ids);
	size_t count = 0;

	if (status == CAIRN_DENIED)
		status = scan_timers(c, LEASE_OWNER_DIGITS, &ids);
	if (status != CAIRN_OK) {
		free(ids.id);
		return status;
	}
	if (ids.count > 1)
		qsort(ids.id, ids.count, sizeof(*ids.id), compare_ids);
	for (size_t i = 0; i < ids.count; i++) /* a scan may repeat keys */
		if (count == 0 || ids.id[i] != ids.id[count - 1])
			ids.id[count++] = ids.id[i];
	*ret_ids = ids.id;
	*ret_count = count;
	return CAIRN_OK;
}
