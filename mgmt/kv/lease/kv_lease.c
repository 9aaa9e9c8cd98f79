/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl lease, and the --lease option of kv put. */
#include "mgmt/kv/lease/kv_lease.h"

#include "dataplane/client/handle/direct.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_endpoints.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/os/clock.h"
#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define OPERATIONS	 64u
#define RENEWALS_PER_TTL 3u
#define RETRY_MS	 50u

int kv_lease_id(const char *text, uint64_t *ret_id)
{
	if (lease_id_parse(cairn_text(text), ret_id))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_VALUE_INVALID,
			   "use the 16 hexadecimal digits that cairnctl lease grant printed",
			   "'%s' is not a lease ID", text);
}

struct kv_reason kv_lease_reason(enum cairn_status status)
{
	struct kv_reason r = kv_reason_of(status);

	if (status == CAIRN_NOT_FOUND) {
		r = (struct kv_reason) { ERROR_LEASE_ENDED, "the lease has ended or never existed",
					 "grant a new lease and write its keys again" };
	} else if (status == CAIRN_DENIED) {
		r.text =
			"the credential is missing, unknown or revoked, lacks a permission, or did "
			"not grant the lease";
	} else if (status == CAIRN_TOO_LARGE) {
		r.text = "a lease may have 1024 keys, and each has the size limits of a key with a "
			 "TTL; nothing was changed";
		r.cure = "use another lease, or a shorter key or value";
	} else if (status == CAIRN_NOT_SERVING && kv_endpoints_hint()) {
		r.cure = kv_endpoints_hint();
	}
	return r;
}

static int fail(const struct ctl_call *call, enum cairn_status status)
{
	struct kv_reason r = kv_lease_reason(status);

	if (kv_exit(status) == CTL_EXIT_UNKNOWN)
		r.cure = "run the command again";
	return output_fail(kv_exit(status), r.id, r.cure, "%s%s%s: %s: %s", call->command->path,
			   call->argument_count ? " " : "",
			   call->argument_count ? call->argument[0] : "", cairn_status_name(status),
			   r.text);
}

void kv_lease_put(struct cairn *client, uint64_t id, const struct cairn_op *op,
		  struct cairn_result *ret_result)
{
	const struct cairn_compare absent = { .key = op->key };
	const struct cairn_txn_op put = { CAIRN_TXN_PUT, op->key, op->value,
					  .ttl_ns = CAIRN_ATTACH };
	const struct cairn_txn_request request = { &absent, 1, &put, .then_count = 1 };
	struct cairn_txn_result result;

	if (op->kind == CAIRN_PUT) {
		cairn_lease_put(client, id, op->key, op->value, ret_result);
		return;
	}
	*ret_result = (struct cairn_result) { .kind = op->kind, .node = CAIRN_ANY_SERVER };
	ret_result->status = cairn_lease_txn(client, id, &request, &result);
	if (ret_result->status == CAIRN_OK && result.succeeded)
		ret_result->version = result.items[0].version;
	else if (ret_result->status == CAIRN_OK)
		ret_result->status = CAIRN_CONFLICT;
	cairn_txn_result_free(&result);
}

static json_t *id_json(uint64_t id)
{
	return json_sprintf(LEASE_ID_FORMAT, id);
}

int kv_lease_grant(const struct ctl_call *call)
{
	enum cairn_status status;
	struct kv_target target;
	uint64_t ttl_ns, id;
	int rc;

	if (!args_time(call->argument[0], &ttl_ns) || ttl_ns < CAIRN_LEASE_TTL_MIN_NS ||
	    ttl_ns > CAIRN_LEASE_TTL_MAX_NS)
		return output_fail(CTL_EXIT_USAGE, ERROR_VALUE_INVALID,
				   "use a duration from 1s to 365d, with a unit",
				   "'%s' is not a valid TTL for a lease", call->argument[0]);
	rc = kv_connect(call, OPERATIONS, &target);
	if (rc)
		return rc;
	status = cairn_lease_grant(target.client, ttl_ns, &id);
	cairn_close(target.client);
	if (status != CAIRN_OK)
		return fail(call, status);
	if (call->format == CTL_JSON)
		return output_json("cairn.lease/1",
				   json_pack("{s:o, s:I}", "id", id_json(id), "ttl_ms",
					     (json_int_t)(ttl_ns / NSEC_PER_MSEC)));
	printf(LEASE_ID_FORMAT "\n", id);
	return output_flush();
}

static int open_lease(const struct ctl_call *call, struct kv_target *ret_target, uint64_t *ret_id)
{
	int rc = kv_lease_id(call->argument[0], ret_id);

	return rc ? rc : kv_connect(call, OPERATIONS, ret_target);
}

static int change(const struct ctl_call *call,
		  enum cairn_status (*request)(struct cairn *client, uint64_t id))
{
	enum cairn_status status;
	struct kv_target target;
	uint64_t id = 0;
	int rc = open_lease(call, &target, &id);

	if (rc)
		return rc;
	status = request(target.client, id);
	cairn_close(target.client);
	if (status != CAIRN_OK)
		return fail(call, status);
	if (call->format == CTL_JSON)
		return output_json("cairn.lease/1", json_pack("{s:o}", "id", id_json(id)));
	return CTL_EXIT_OK;
}

int kv_lease_renew(const struct ctl_call *call)
{
	return change(call, cairn_lease_renew);
}

int kv_lease_revoke(const struct ctl_call *call)
{
	return change(call, cairn_lease_revoke);
}

/* A short timeout keeps retransmissions frequent when the cluster returns after an outage. */
static enum cairn_status renew_within(struct cairn *client, uint64_t id, uint64_t timeout_ns)
{
	const struct cairn_lease_op op = { CAIRN_LEASE_RENEW, id, .timeout_ns = timeout_ns };
	struct cairn_result result = { .status = cairn_submit_lease(client, &op) };

	while (result.status == CAIRN_OK && cairn_poll(client, &result, 1) == 0)
		cairn_wait(client, CAIRN_NEVER);
	return result.status;
}

/* Unlike an inspection, this needs no permission to read the attached keys. */
static enum cairn_status read_period(struct cairn *client, uint64_t id, uint64_t *ret_ns)
{
	uint64_t found, ttl_ns;
	enum cairn_status status = direct_lease_in_slot(client, id, &found, &ttl_ns);

	if (status == CAIRN_OK)
		*ret_ns = ttl_ns / RENEWALS_PER_TTL;
	return status == CAIRN_OK && found != id ? CAIRN_NOT_FOUND : status;
}

/* Returns only when the lease can no longer be renewed. */
static enum cairn_status keep_alive(struct kv_target *target, uint64_t id)
{
	uint64_t period_ns = 0;

	for (bool warned = false;;) {
		enum cairn_status status =
			period_ns == 0 ? read_period(target->client, id, &period_ns) : CAIRN_OK;
		uint64_t next_ms = clock_now_ms() + period_ns / NSEC_PER_MSEC, now_ms;

		if (status == CAIRN_OK)
			status = renew_within(target->client, id,
					      min_u64(period_ns, target->timeout_ns));
		now_ms = clock_now_ms();
		if (status == CAIRN_NOT_FOUND || status == CAIRN_DENIED)
			return status;
		kv_check_credential(target);
		if (status != CAIRN_OK && !warned)
			output_note("cannot renew the lease (%s); retrying",
				    cairn_status_name(status));
		warned = status != CAIRN_OK;
		clock_sleep_ms(warned ? RETRY_MS : max_u64(next_ms, now_ms) - now_ms);
	}
}

int kv_lease_keep_alive(const struct ctl_call *call)
{
	enum cairn_status status;
	struct kv_target target;
	uint64_t id = 0;
	int rc = open_lease(call, &target, &id);

	if (rc)
		return rc;
	status = keep_alive(&target, id);
	cairn_close(target.client);
	return fail(call, status);
}

static json_t *seconds_json(uint64_t ns)
{
	return json_sprintf("%" PRIu64 ".%03" PRIu64 "s", ns / NSEC_PER_MSEC / MSEC_PER_SEC,
			    ns / NSEC_PER_MSEC % MSEC_PER_SEC);
}

static int print_json(const struct cairn_lease_info *info)
{
	json_t *keys = json_array();

	for (size_t i = 0; i < info->key_count; i++)
		json_array_append_new(keys, kv_text(info->keys[i].data, info->keys[i].bytes));
	return output_json("cairn.lease/1",
			   json_pack("{s:o, s:I, s:I, s:o, s:I}", "id", id_json(info->id), "ttl_ms",
				     (json_int_t)(info->ttl_ns / NSEC_PER_MSEC), "remaining_ms",
				     (json_int_t)(info->remaining_ns / NSEC_PER_MSEC), "keys", keys,
				     "locks", (json_int_t)info->lock_count));
}

static int print_info(const struct ctl_call *call, const struct cairn_lease_info *info)
{
	static const char *const columns[] = { "ID", "TTL", "REMAINING", "KEYS", "LOCKS", NULL };
	json_t *rows;

	if (call->format == CTL_JSON)
		return print_json(info);
	if (args_option(call, "keys")) {
		for (size_t i = 0; i < info->key_count; i++)
			kv_print_key(info->keys[i]);
		return output_flush();
	}
	rows = json_pack("[{s:o, s:o, s:o, s:I, s:I}]", "ID", id_json(info->id), "TTL",
			 seconds_json(info->ttl_ns), "REMAINING", seconds_json(info->remaining_ns),
			 "KEYS", (json_int_t)info->key_count, "LOCKS",
			 (json_int_t)info->lock_count);
	return output_table(call, columns, rows);
}

int kv_lease_show(const struct ctl_call *call)
{
	struct cairn_lease_info info;
	enum cairn_status status;
	struct kv_target target;
	uint64_t id = 0;
	int rc = open_lease(call, &target, &id);

	if (rc)
		return rc;
	status = cairn_lease_inspect(target.client, id, &info);
	cairn_close(target.client);
	rc = status == CAIRN_OK ? print_info(call, &info) : fail(call, status);
	cairn_lease_info_free(&info);
	return rc;
}

static int print_ids(const struct ctl_call *call, const uint64_t *ids, size_t count)
{
	json_t *list;

	if (call->format != CTL_JSON) {
		for (size_t i = 0; i < count; i++)
			printf(LEASE_ID_FORMAT "\n", ids[i]);
		return output_flush();
	}
	list = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, id_json(ids[i]));
	return output_json("cairn.leases/1", json_pack("{s:o}", "leases", list));
}

int kv_lease_list(const struct ctl_call *call)
{
	enum cairn_status status;
	struct kv_target target;
	uint64_t *ids = NULL;
	size_t count = 0;
	int rc = kv_connect(call, OPERATIONS, &target);

	if (rc)
		return rc;
	status = cairn_lease_list(target.client, &ids, &count);
	cairn_close(target.client);
	rc = status == CAIRN_OK ? print_ids(call, ids, count) : fail(call, status);
	free(ids);
	return rc;
}
