/* SPDX-License-Identifier: Apache-2.0 */
/* `hosted snapshot`. */
#include "mgmt/cairnctl/hosted/hosted.h"

#include "mgmt/cairnctl/hosted/manager.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

static int store_request(struct manager *m, struct hosted_catalog *catalog, void *status)
{
	const struct cairn_log_status *log = status;
	struct hosted_definition *d = hosted_catalog_find(catalog, m->name);

	if (!d || d->phase != HOSTED_READY)
		return manager_fail_missing(m);
	d->outdated_snapshot = hosted_snapshot_tag(log->snapshot_position);
	d->ignores_errors = args_option(m->call, "ignore-errors") != NULL;
	return CTL_EXIT_OK;
}

/* A snapshot that was already in progress satisfies the request, but may lack recent writes. */
static int await_snapshot(struct manager *m, const struct cairn_log_status *before)
{
	struct waiter waiter = waiter_start(m->wait_ms, WAITER_BACKOFF);
	uint64_t position = before->snapshot_position;
	struct cairn_log_status now;
	int rc;

	while ((rc = manager_read_log(m, &now)) == CTL_EXIT_OK) {
		if (now.snapshot_position != position) {
			if (now.snapshot_position >= before->committed)
				return CTL_EXIT_OK;
			position = now.snapshot_position;
			rc = manager_update(m, store_request, &now);
		}
		if (rc)
			return rc;
		if (!waiter_pause(&waiter))
			return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_WAIT_EXPIRED,
					   "run cairnctl hosted status",
					   "the request was stored, but %s has no new snapshot yet",
					   m->name);
	}
	return rc;
}

int hosted_command_snapshot(const struct ctl_call *call)
{
	struct cairn_log_status before;
	struct hosted_definition d;
	struct manager m;
	int rc = manager_open(&m, call);

	if (!rc)
		rc = manager_read_definition(&m, &d);
	if (!rc)
		rc = manager_read_log(&m, &before);
	if (!rc)
		rc = manager_update(&m, store_request, &before);
	if (!rc && m.wait_ms != 0)
		rc = await_snapshot(&m, &before);
	if (!rc)
		rc = show_result(&m);
	manager_close(&m);
	return rc;
}
