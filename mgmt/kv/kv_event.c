/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv_event.h"

#include <inttypes.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "dataplane/auth/secret_file.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/common/deletion_event.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

#define LOCAL_MS 1000u
#define SSH_MS	 4000u
#define TOTAL_MS 8000u /* after which no further node is tried */

static const char *context_hosts;

void kv_event_use_hosts(const char *hosts)
{
	context_hosts = hosts;
}

static void add_author(struct deletion_event *e, const struct ctl_call *call)
{
	const char *path = chosen_cluster()->credential, *sudo = getenv("SUDO_USER");
	const struct passwd *user = getpwuid(getuid());
	char host[HOST_NAME_MAX + 1] = "", error[256];
	struct credential credential;

	(void)gethostname(host, sizeof(host) - 1);
	const char *login = sudo ? sudo : user ? user->pw_name : pool_text("%u", getuid());

	deletion_event_add(e, call->by ? call->by : pool_text("%.32s@%.32s", login, host));
	if (path && secret_file_credential(path, &credential, error, sizeof(error)) == 0)
		deletion_event_add(e, pool_text(" (credential %s)", credential.name));
	explicit_bzero(&credential, sizeof(credential));
}

/* With explicit endpoints, the local daemons may belong to another cluster. */
static bool send_locally(const struct ctl_call *call, uint64_t cluster, struct deletion_event *e)
{
	const json_t *sockets = pool_keep(ask_local_sockets(call));
	char error[HTTP_CLIENT_ERROR_BYTES];
	json_t *status;
	long code;

	for (size_t i = 0; i < json_array_size(sockets); i++) {
		const char *socket = json_string_value(json_array_get(sockets, i));

		if (http_client_request(socket, CTL_PATH_STATUS, false, LOCAL_MS, &code, &status,
					error) < 0)
			continue;
		const char *id = pool_status(pool_keep(status))->cluster.id;

		if (strtoull(id, NULL, 16) == cluster && deletion_event_send(socket, e))
			return true;
	}
	return false;
}

static bool send_to_hosts(uint64_t cluster, const struct deletion_event *e)
{
	const char *words[] = { "record-deletion", pool_text("%" PRIx64, cluster), e->text, NULL };
	uint64_t end_ms = clock_now_ms() + TOTAL_MS;
	bool sent = false;

	for (const char *at = context_hosts; *at && !sent && clock_now_ms() < end_ms;) {
		struct process p = { .timeout_ms = SSH_MS, .options.detached = true };
		size_t bytes = strcspn(at, ",");

		hosts_start(pool_text("%.*s", (int)bytes, at), words, &p);
		p.end_ms = clock_now_ms() + SSH_MS; /* including the login */
		sent = process_finish(&p) == CTL_EXIT_OK;
		process_release(&p);
		at += bytes + (at[bytes] == ',');
	}
	return sent;
}

void kv_event_record(const struct ctl_call *call, const struct cairn *client, const char *command,
		     struct cairn_bytes subject)
{
	uint64_t cluster = cairn_cluster(client);
	struct deletion_event e = { 0 };
	char text[32];
	struct tm utc;

	add_author(&e, call);
	deletion_event_add(&e, pool_text(": %s '", command));
	deletion_event_add_bytes(&e, subject.data, subject.bytes);
	deletion_event_add(&e, "'");
	if (context_hosts ? send_to_hosts(cluster, &e) : send_locally(call, cluster, &e))
		return;
	uint64_t before_ms = clock_unix_ms() - 1;

	strftime(text, sizeof(text), "%FT%T",
		 gmtime_r(&(time_t) { (time_t)(before_ms / MSEC_PER_SEC) }, &utc));
	output_note(
		"warning: cairnctl events will not list this deletion, because no cairnd has "
		"recorded it; it starts at %s.%03uZ by this machine's clock",
		text, (unsigned)(before_ms % MSEC_PER_SEC));
}

int kv_event_serve(const struct ctl_call *call)
{
	struct deletion_event e = { 0 };

	snprintf(e.text, sizeof(e.text), "%s", call->argument[1]);
	if (send_locally(call, strtoull(call->argument[0], NULL, 16), &e))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_UNREACHABLE, ERROR_DAEMON_NOT_FOUND, "start or upgrade cairnd",
			   "no cairnd of cluster %s has recorded the event", call->argument[0]);
}
