/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/backups/continuity.h"

#include <inttypes.h>
#include <sys/mman.h>
#include <unistd.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/cli/pool.h"
#include "mgmt/os/clock.h"

#define OPERATIONS 512u
#define AWAIT_MS   20000u
#define POLL_MS	   200u
#define REPAIR_S   5ull

int continuity_connect(const struct ctl_call *call, const struct config *node,
		       struct cairn **ret_client)
{
	static const struct ctl_option options[] = { { .name = "node" }, { .name = "timeout" } };
	const struct ctl_call own = { .command = call->command,
				      .option = { &options[0], &options[1] },
				      .value = { pool_text("%" PRIu64, node->node_id), "2s" },
				      .option_count = 2 };
	struct kv_target target;
	int rc = kv_connect(&own, OPERATIONS, &target);

	if (rc)
		return rc;
	direct_for_backup(target.client);
	*ret_client = target.client;
	return CTL_EXIT_OK;
}

enum cairn_status continuity_read(struct cairn *client, struct recording *ret,
				  struct cairn_version *ret_version)
{
	const struct cairn_op get = { CAIRN_GET, CAIRN_ANY_SERVER,
				      .key = cairn_text(RECORDING_KEY) };
	struct cairn_result result;
	enum cairn_status status = cairn_call(client, &get, &result);

	if (status != CAIRN_OK && status != CAIRN_NOT_FOUND)
		return status;
	*ret = (struct recording) { 0 };
	if (status == CAIRN_OK && result.value_bytes >= sizeof(*ret))
		memcpy(ret, result.value, sizeof(*ret));
	if (ret_version)
		*ret_version = status == CAIRN_OK ? result.version : (struct cairn_version) { 0 };
	return CAIRN_OK;
}

/* The record alone may stem from before a recovery that has lost writes (X-HISTORY). */
uint64_t continuity_await(struct cairn *client)
{
	uint64_t end_ms = clock_now_ms() + AWAIT_MS, heartbeats = UINT64_MAX;
	struct recording r;

	for (; clock_now_ms() < end_ms; clock_sleep_ms(POLL_MS)) {
		if (continuity_read(client, &r, NULL) != CAIRN_OK)
			continue;
		if (r.heartbeats > heartbeats && r.mode != RECORDING_RESTARTS)
			return r.history;
		heartbeats = r.heartbeats;
	}
	return 0;
}

bool continuity_holds(const struct backup_store *s, const struct recording *r)
{
	for (size_t i = 0; i < s->copies.count; i++) {
		const struct backup_delta *anchor =
			backup_deltas_anchor(&s->deltas, &s->copies.all[i]);

		if (anchor && anchor->history == r->history &&
		    backup_deltas_end(&s->deltas, anchor, UINT64_MAX)->to >= r->stored)
			return true;
	}
	return false;
}

bool continuity_may_repair(const struct backup_store *s, uint64_t every_s, uint64_t now_s)
{
	uint64_t wait_s = REPAIR_S, last_s = 0;

	for (size_t i = 0; i < s->copies.count; i++) {
		const struct backup_copy *c = &s->copies.all[i];

		if (!c->complete || c->cluster != s->deltas.cluster ||
		    c->time_s + every_s < now_s || c->time_s > now_s + BACKUP_COPY_SKEW_S)
			continue;
		wait_s = min_u64(2 * wait_s, every_s / 8);
		last_s = max_u64(last_s, c->time_s);
	}
	return now_s >= last_s + wait_s;
}

int continuity_anchor(struct backup_store *s, const struct backup_delta *anchor)
{
	int fd = memfd_create("anchor", MFD_CLOEXEC);

	if (fd < 0 ||
	    dprintf(fd, "This file's name links a full backup to the deltas after it.\n") < 0)
		output_no_memory();
	bool is_stored = backup_store_put_delta(s, anchor, fd) &&
			 backup_store_list_deltas(s, s->deltas.cluster);

	close(fd);
	return is_stored ? CTL_EXIT_OK : backup_store_fail(s);
}
