/* SPDX-License-Identifier: Apache-2.0 */
/* Passes the key file to the workers, publishes the local credential and logs rejections. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/base/key_board.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/key_file.h"
#include "mgmt/common/log.h"
#include "mgmt/dataplane/node_priv.h"

#define CHECK_NS 200000000ull
#define LOG_NS	 60000000000ull /* between messages about one kind of rejection */

/* Owned by the main thread. */
struct node_keys {
	struct key_watch watch;
	struct key_board board;
	uint64_t check_ns;
	bool publish; /* the local credential file is out of date */
	bool failing; /* the current problem has been logged */
	uint64_t logged[GUARD_REJECTION_COUNT], log_ns[GUARD_REJECTION_COUNT];
};

/*
 * While nodes are optional, some peers may have no key file. Local clients then stay anonymous, so
 * that they can fail over to those peers.
 */
static int publish_credential(const struct node *node, struct problem *p)
{
	const struct keyring *keys = node->keys ? &node->keys->watch.keys : NULL;
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(node->config, CTL_FILE_CREDENTIAL, path);
	if (keys && keys->nodes_required)
		return key_file_save_credential(path, &keys->local.credential, 0640, true, p);
	unlink(path);
	return 0;
}

static void post(struct node_keys *k)
{
	const struct keyring *keys = &k->watch.keys;

	key_board_post(&k->board, keys);
	log_event(LOG_LEVEL_INFO, "keys_loaded",
		  "fingerprint=%016" PRIx64
		  " nodes=%s clients=%s encrypt=%s credentials=%u library=%s",
		  keys->fingerprint, keys->nodes_required ? "required" : "optional",
		  keys->clients_required ? "required" : "optional", keys->encrypt ? "yes" : "no",
		  keys->client_count, k->board.cipher->name);
}

int node_keys_start(struct node *node, struct problem *p)
{
	struct node_keys *k;

	if (!node->config->cluster_keys[0])
		return publish_credential(node, p);
	k = node->keys = calloc(1, sizeof(*k));
	if (!k)
		return problem_set(p, PROBLEM_NO_MEMORY, "out of memory during startup");
	if (!key_watch_poll(&k->watch, node->config->cluster_keys)) {
		*p = k->watch.problem;
		return -EINVAL;
	}
	k->board.cipher = crypto_fastest();
	node->key_board = &k->board;
	post(k);
	return publish_credential(node, p);
}

static void log_rejections(const struct node *node, enum guard_rejection why, uint64_t now_ns)
{
	const struct guard_stats *most = &node->region->extra[0].stats.auth;
	const struct keyring_identity *client = NULL;
	struct node_keys *k = node->keys;
	uint64_t total = 0;
	char ip[16];

	for (uint16_t i = 0; i < node->worker_count; i++) {
		const struct guard_stats *stats = &node->region->extra[i].stats.auth;

		total += stats->rejected[why];
		if (stats->rejected[why] > most->rejected[why])
			most = stats;
	}
	if (total <= k->logged[why] || now_ns < k->log_ns[why])
		return;
	if (why == GUARD_denied)
		client = keyring_find(&k->watch.keys, most->denied_principal);
	log_event(why == GUARD_unknown_channel || why == GUARD_replayed ? LOG_LEVEL_INFO
									: LOG_LEVEL_WARNING,
		  "auth_rejected", "reason=%s count=%" PRIu64 " source=%s%s%s",
		  guard_rejection_name(why), total - k->logged[why],
		  config_ip_text(most->rejected_ip[why], ip), client ? " client=" : "",
		  client ? client->credential.name : "");
	k->logged[why] = total;
	k->log_ns[why] = now_ns + LOG_NS;
}

void node_keys_watch(struct node *node)
{
	struct node_keys *k = node->keys;
	uint64_t now_ns = idle_clock_ns();
	struct problem problem;
	bool changed;

	if (!k || now_ns < k->check_ns)
		return;
	k->check_ns = now_ns + CHECK_NS;
	changed = key_watch_poll(&k->watch, node->config->cluster_keys);
	problem = k->watch.problem;
	if (changed || k->publish)
		k->publish = publish_credential(node, &problem) < 0;
	if (changed)
		post(k);
	if (problem.id != PROBLEM_NONE && !k->failing)
		log_problem(LOG_LEVEL_WARNING, "keys_failed", &problem);
	k->failing = problem.id != PROBLEM_NONE;
	for (uint32_t why = 0; why < GUARD_REJECTION_COUNT; why++)
		log_rejections(node, (enum guard_rejection)why, now_ns);
}
