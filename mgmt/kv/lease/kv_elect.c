/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl elect show: prints the leader of an election, or the holder of a lock. */
#include <poll.h>
#include <unistd.h>

#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/lease/kv_lease.h"

#define IDLE_NS 250000000u /* between checks for a closed pipe */

/* The token is a string, because many JSON parsers round integers above 2^53. */
json_t *kv_elect_json(struct cairn_bytes name, const struct cairn_leader *leader)
{
	json_t *o = json_pack("{s:o, s:b}", "name", kv_text(name.data, name.bytes), "held",
			      leader->token != 0);

	if (leader->token != 0) {
		json_object_set_new(o, "token", json_sprintf("%" PRIu64, leader->token));
		json_object_set_new(o, "lease", json_sprintf(LEASE_ID_FORMAT, leader->lease));
		json_object_set_new(o, "value", kv_text(leader->value, leader->value_bytes));
	}
	return o;
}

static int print_leader(const struct ctl_call *call, struct cairn_bytes name,
			const struct cairn_leader *leader)
{
	char token[24];

	snprintf(token, sizeof(token), "%" PRIu64, leader->token);
	if (call->format == CTL_JSON && !args_option(call, "follow"))
		return output_json("cairn.lock/1", kv_elect_json(name, leader));
	if (call->format == CTL_JSON)
		kv_print_json(kv_elect_json(name, leader));
	else if (leader->token == 0)
		puts("none");
	else
		kv_print_record(stdout, cairn_text(token),
				(struct cairn_bytes) { leader->value, leader->value_bytes }, NULL);
	return output_flush();
}

static int fail(struct cairn_bytes name, enum cairn_status status)
{
	struct kv_reason r = kv_lease_reason(status);

	if (status == CAIRN_NOT_FOUND)
		r = (struct kv_reason) { ERROR_ELECTION_NO_LEADER, "there is no leader", NULL };
	return output_fail(kv_exit(status), r.id, r.cure, "elect show '%s': %s: %s",
			   kv_text_show(name), cairn_status_name(status), r.text);
}

static int follow(const struct ctl_call *call, const struct kv_target *target,
		  struct cairn_bytes name)
{
	struct cairn_observer *observer = NULL;
	enum cairn_status status = cairn_observe(target->session, name, &observer);
	struct cairn_leader leader;
	int rc = CTL_EXIT_OK;

	if (status != CAIRN_OK)
		return fail(name, status);
	status = cairn_observer_next(observer, target->timeout_ns, &leader);
	if (status == CAIRN_BUSY)
		status = CAIRN_NOT_SERVING;
	while (!rc && poll(&(struct pollfd) { .fd = STDOUT_FILENO }, 1, 0) <= 0) {
		if (status != CAIRN_BUSY)
			rc = status == CAIRN_OK ? print_leader(call, name, &leader)
						: fail(name, status);
		if (!rc)
			status = cairn_observer_next(observer, IDLE_NS, &leader);
	}
	cairn_observer_close(observer);
	return rc;
}

static int show(const struct ctl_call *call, const struct kv_target *target,
		struct cairn_bytes name)
{
	struct cairn_leader leader;
	enum cairn_status status =
		cairn_leader_get(target->session, name, target->timeout_ns, &leader);

	return status == CAIRN_OK ? print_leader(call, name, &leader) : fail(name, status);
}

int kv_elect_show(const struct ctl_call *call)
{
	struct kv_target target;
	struct cairn_bytes name;
	int rc = kv_lock_name(call->argument[0], &name);

	if (!rc)
		rc = kv_open_session(call, CAIRN_SESSION_TTL_NS, &target);
	if (rc)
		return rc;
	rc = args_option(call, "follow") ? follow(call, &target, name) : show(call, &target, name);
	cairn_session_close(target.session);
	return rc;
}
