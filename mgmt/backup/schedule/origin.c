/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/schedule/origin.h"

#include <inttypes.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "replication/core/crc.h"

#define QUERY_MS     5000u
#define PINNED_NS    2000000000ull
#define RANDOM_CHARS 16

json_t *backup_origin_query(const struct backup_origin *origin, struct feedback *o)
{
	char error[HTTP_CLIENT_ERROR_BYTES];
	json_t *status = NULL;
	long code;

	if (http_client_request(origin->node->control_socket, CTL_PATH_STATUS, false, QUERY_MS,
				&code, &status, error) != 0)
		feedback_fail(o, CTL_EXIT_UNREACHABLE, ERROR_BACKUP_NOT_TAKEN, "start the node",
			      "cannot query the node at '%s': %s", origin->node->control_socket,
			      error);
	return status;
}

int backup_origin_connect(const struct backup_origin *origin, uint32_t operations_max,
			  bool is_pinned, struct kv_target *ret, struct feedback *o)
{
	const struct kv_options options = { origin->endpoints, origin->credential, operations_max,
					    is_pinned ? (uint32_t)origin->node->node_id
						      : CAIRN_ANY_SERVER,
					    .timeout_ns = is_pinned ? PINNED_NS : KV_TIMEOUT_NS };
	int rc = kv_open(&options, ret, o);

	if (!rc)
		direct_for_backup(ret->client);
	return rc;
}

json_t *backup_origin_schedule(const char *config)
{
	char path[PATH_MAX];

	return json_load_file(backup_schedule_path(config, path), 0, NULL);
}

const char *backup_origin_marker(const char *destination, uint64_t random,
				 char out[BACKUP_NAME_BYTES])
{
	snprintf(out, BACKUP_NAME_BYTES, ".cairn-%08" PRIx32 "-%016" PRIx64,
		 crc32c(destination, strlen(destination)), random);
	return out;
}

/* A schedule may still name the marker of its previous destination, which does not apply. */
struct backup_store backup_origin_store(const json_t *schedule, bool is_scheduled,
					struct feedback *o)
{
	const char *destination = ask_text(schedule, "destination", "");
	const char *marker = is_scheduled ? ask_text(schedule, "marker", "") : "";
	char own[BACKUP_NAME_BYTES];
	size_t bytes = strlen(backup_origin_marker(destination, 0, own));
	bool applies = strlen(marker) == bytes && strncmp(marker, own, bytes - RANDOM_CHARS) == 0 &&
		       !strchr(marker, '/');

	return (struct backup_store) { destination, o, ask_text(schedule, "rclone", NULL),
				       is_scheduled, .marker = applies ? marker : NULL };
}
