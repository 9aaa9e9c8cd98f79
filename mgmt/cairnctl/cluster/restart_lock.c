/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/cluster/restart_lock.h"

#include <inttypes.h>
#include <sys/random.h>

#include "mgmt/cli/hosts.h"
#include "mgmt/os/waiter.h"
#include "replication/core/base.h"

#define ANSWER_MS 3000ull
#define RENEW_MS  (CTL_RESTART_LOCK_MS / 3)

void restart_lock_init(struct restart_lock *l)
{
	uint32_t owner;

	must(getrandom(&owner, sizeof(owner), 0) == sizeof(owner));
	*l = (struct restart_lock) { .sockets = json_array() };
	snprintf(l->owner, sizeof(l->owner), "%" PRIu32, owner | 1);
}

/* POST to a local daemon, or run the equivalent command, `words`, on a remote host. */
static int post(const struct restart_lock *l, const char *socket, const char *route,
		const char *const *words, char error[HTTP_CLIENT_ERROR_BYTES])
{
	char path[ASK_PATH_BYTES];
	json_t *body;
	long status;

	if (hosts_name(socket)) {
		struct process p = { .timeout_ms = 4ull * ANSWER_MS };
		int rc = hosts_run(hosts_name(socket), words, &p);

		access_error_line(&p, error);
		return rc == CTL_EXIT_OK || rc == CTL_EXIT_CONFLICT ? rc : CTL_EXIT_FAILED;
	}
	snprintf(path, sizeof(path), "%s?owner=%s", route, l->owner);
	if (http_client_request(socket, path, true, ANSWER_MS, &status, &body, error) < 0)
		return CTL_EXIT_FAILED;
	snprintf(error, HTTP_CLIENT_ERROR_BYTES, "%s",
		 ask_trouble(body) ? ask_trouble(body) : "refused");
	json_decref(body);
	if (status == 409)
		return CTL_EXIT_CONFLICT;
	return status < 400 ? CTL_EXIT_OK : CTL_EXIT_FAILED;
}

static const char *socket_at(const struct restart_lock *l, size_t index)
{
	return json_string_value(json_array_get(l->sockets, index));
}

int restart_lock_hold(struct restart_lock *l, char error[HTTP_CLIENT_ERROR_BYTES])
{
	const char *const words[] = { "node", "lock", "--owner", l->owner, NULL };
	uint64_t now_ms = clock_now_ms();
	int result = CTL_EXIT_OK;

	if (l->renewed_ms != 0 && now_ms - l->renewed_ms < RENEW_MS)
		return CTL_EXIT_OK;
	for (size_t i = 0; i < json_array_size(l->sockets); i++) {
		char text[HTTP_CLIENT_ERROR_BYTES] = "";
		int rc = post(l, socket_at(l, i), CTL_PATH_LOCK, words, text);

		l->requested = max_u64(l->requested, i + 1);
		if (!rc)
			continue;
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, "%s", text);
		result = rc;
		/* An unreachable host must not let the leases of the other hosts expire. */
		if (rc == CTL_EXIT_CONFLICT || l->renewed_ms == 0)
			break;
	}
	if (!result)
		l->renewed_ms = now_ms;
	return result;
}

int restart_lock_await(struct restart_lock *l, char error[HTTP_CLIENT_ERROR_BYTES])
{
	struct waiter waiter = waiter_start(CTL_RESTART_LOCK_MS + ANSWER_MS, 1000);
	int rc = restart_lock_hold(l, error);

	if (rc == CTL_EXIT_CONFLICT)
		output_note("waiting for the restart lock, which another command holds");
	waiter.interruptible = true;
	while (rc == CTL_EXIT_CONFLICT && waiter_pause(&waiter))
		rc = restart_lock_hold(l, error);
	return rc;
}

int restart_lock_restart(const struct restart_lock *l, const char *socket,
			 char error[HTTP_CLIENT_ERROR_BYTES])
{
	const char *const words[] = {
		"node", "restart", "--wait", "0s", "--owner", l->owner, NULL
	};

	return post(l, socket, CTL_PATH_RESTART, words, error);
}

void restart_lock_release(struct restart_lock *l)
{
	const char *const words[] = { "node", "lock", "--release", "--owner", l->owner, NULL };
	char error[HTTP_CLIENT_ERROR_BYTES];

	while (l->requested > 0) /* a lease that cannot be released expires */
		(void)post(l, socket_at(l, --l->requested), CTL_PATH_UNLOCK, words, error);
	json_decref(l->sockets);
}
