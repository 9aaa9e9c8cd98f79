/* SPDX-License-Identifier: Apache-2.0 */
/* kv_list.c: `cairnctl kv list` and `cairnctl kv count`. */
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/kv_scan.h"

int kv_scan_report(struct feedback *o, enum cairn_status status)
{
	const char *fix = status == CAIRN_BUSY
				  ? "retry; a node that has just started must first index its keys"
				  : "check cairnctl health, then retry";

	return feedback_fail(o, kv_exit(status), ERROR_SCAN_INCOMPLETE, kv_fix(status, fix),
			     "the key scan did not complete: %s", cairn_status_name(status));
}

int kv_scan_fail(enum cairn_status status)
{
	return kv_scan_report(output_feedback(), status);
}

static void print_key(const struct ctl_call *call, const struct cairn_found *found)
{
	const struct cairn_bytes key = found->key;
	char version[CAIRN_VERSION_BYTES];

	if (call->format != CTL_JSON) {
		kv_print_key(key);
		return;
	}
	kv_print_json(json_pack("{s:o, s:s, s:I}", "key", kv_text(key.data, key.bytes), "version",
				cairn_version_print(found->version, version), "value_bytes",
				(json_int_t)found->value_bytes));
}

int kv_list(const struct ctl_call *call)
{
	const struct cairn_found *found;
	struct kv_target target;
	struct cairn_scan *scan;
	enum cairn_status status;
	struct kv_range range;
	int rc = kv_range_parse(call, call->argument[0], &range);

	if (!rc)
		rc = kv_connect(call, KV_PIPE_OPERATIONS(64), &target);
	if (rc)
		return rc;
	kv_print_enlarge_buffer();
	scan = kv_range_open(target.client, &range);
	while ((status = kv_scan_next(scan, 0, &found)) == CAIRN_OK && !output_broken())
		print_key(call, found);
	cairn_scan_close(scan);
	rc = output_flush();
	if (!rc && status != CAIRN_NOT_FOUND)
		rc = kv_scan_fail(status);
	cairn_close(target.client);
	return rc;
}

int kv_count(const struct ctl_call *call)
{
	static const char *const columns[] = { "keys", "key_bytes", "value_bytes", NULL };
	struct cairn_bytes prefix;
	enum cairn_status status;
	struct kv_target target;
	struct cairn_sum sum;
	json_t *o;
	int rc = kv_key(call->argument[0], &prefix);

	if (!rc)
		rc = kv_connect(call, 64, &target);
	if (rc)
		return rc;
	status = cairn_count(target.client, prefix, &sum);
	cairn_close(target.client);
	if (status != CAIRN_OK)
		return kv_scan_fail(status);
	o = json_pack("{s:I, s:I, s:I}", columns[0], (json_int_t)sum.keys, columns[1],
		      (json_int_t)sum.key_bytes, columns[2], (json_int_t)sum.value_bytes);
	return output_record(call, "cairn.count/1", columns, o);
}
