/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the state of authentication in the status, its warnings and its notices. */
#include "mgmt/cairnd/api/api_priv.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/credentials/key_file.h"
#include "mgmt/credentials/key_status.h"

/* Returns NULL unless the dataplane is running with a key file. */
static const struct guard_stats *stats_of(const struct api_view *view)
{
	const struct guard_stats *stats = view->region ? &view->region->extra[0].stats.auth : NULL;

	return stats && stats->fingerprint != 0 ? stats : NULL;
}

/* Returns a static copy, or NULL if the running dataplane reports none. */
static const struct key_status *key_status_of(const struct api_view *view)
{
	static struct key_status status;
	struct key_status_region *region = MAP_FAILED;
	char path[CONFIG_PATH_BYTES + 32];
	uint32_t version;
	bool valid = false;
	struct stat st;
	int fd;

	config_runtime_path(view->config, KEY_STATUS_FILE, path);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return NULL;
	if (fstat(fd, &st) == 0 && st.st_size == sizeof(*region))
		region = mmap(NULL, sizeof(*region), PROT_READ, MAP_SHARED, fd, 0);
	close(fd);
	if (region == MAP_FAILED)
		return NULL;
	for (int tries = 0; tries < 3 && !valid; tries++)
		valid = seqlock_read(&region->version, region->words, &status, sizeof(status),
				     &version);
	munmap(region, sizeof(*region));
	return valid && status.pid == view->region->pid ? &status : NULL;
}

static json_t *revision_json(const struct key_status *s)
{
	static const char *const states[] = {
		[KEY_FILE_CURRENT] = "current",	  [KEY_FILE_PENDING] = "pending",
		[KEY_FILE_OUTDATED] = "outdated", [KEY_FILE_READ_ONLY] = "read_only",
		[KEY_FILE_DIVERGED] = "diverged", [KEY_FILE_INVALID] = "invalid",
	};
	json_t *uses = json_array();
	char ip[16];

	for (uint32_t i = 0; i < min_u32(s->use_count, KEYRING_CLIENTS_MAX); i++)
		json_array_append_new(uses,
				      json_pack("{s:i, s:s, s:I}", "client", s->use[i].principal,
						"address", config_ip_text(s->use[i].ip, ip),
						"age_ms", (json_int_t)s->use[i].age_ms));
	return json_pack("{s:I, s:b, s:b, s:o, s:o, s:{s:I, s:o, s:s, s:b}, s:o}", "serial",
			 (json_int_t)s->serial, "committed", s->committed, "settled", s->settled,
			 "lacking", api_node_list(s->lacking), "manual", api_node_list(s->manual),
			 "file", "serial", (json_int_t)s->file.serial, "fingerprint",
			 api_id_text(s->file.fingerprint, "%016llx"), "state",
			 states[s->file_state % ARRAY_LEN(states)], "included", s->file_included,
			 "old_secrets", uses);
}

/* Before a node has joined, it knows only the peers in its configuration. */
static bool is_peer(const struct api_view *view, uint8_t node)
{
	if (node == view->config->node_id)
		return false;
	if (view->service && view->service->state.revision != 0)
		return view->service->state.node[node].want != WANT_NONE;
	return view->config->ip[node] != 0;
}

json_t *api_auth_status(const struct api_view *view, const struct totals *totals)
{
	static const char *const states[] = { [GUARD_PEER_SILENT] = "no_handshake",
					      [GUARD_PEER_SAME_FILE] = "same_file",
					      [GUARD_PEER_OTHER_FILE] = "different_file",
					      [GUARD_PEER_WRONG_KEY] = "wrong_key" };
	const struct guard_stats *stats = stats_of(view);
	const struct key_status *status = stats ? key_status_of(view) : NULL;
	char credential[CONFIG_PATH_BYTES + 32], state[CONFIG_PATH_BYTES + 32];
	json_t *object, *peers;

	config_runtime_path(view->config, CTL_FILE_CREDENTIAL, credential);
	object = json_pack("{s:b, s:o, s:o}", "enabled", stats != NULL, "key_file",
			   api_text(view->config->cluster_keys), "local_credential",
			   api_text(credential));
	snprintf(state, sizeof(state), "%s/" KEY_FILE_STATE, view->config->node_data);
	api_set(object, "state_file", api_text(state));
	if (!stats)
		return object;
	if (status)
		api_set(object, "revision", revision_json(status));
	peers = json_array();
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (is_peer(view, n))
			json_array_append_new(
				peers,
				json_pack("{s:i, s:o, s:s}", "node", n, "fingerprint",
					  api_id_text(stats->peer_fingerprint[n], "%016llx"),
					  "state", states[stats->peer[n] % ARRAY_LEN(states)]));
	api_set(object, "fingerprint", api_id_text(stats->fingerprint, "%016llx"));
	api_set(object, "nodes", json_string(stats->nodes_required ? "required" : "optional"));
	api_set(object, "clients", json_string(stats->clients_required ? "required" : "optional"));
	api_set(object, "encrypt", json_boolean(stats->encrypt));
	api_set(object, "anonymous_frames", api_number(totals->extra.auth.anonymous));
	api_set(object, "peers", peers);
	return object;
}

uint32_t api_auth_mismatches(const struct api_view *view)
{
	const struct guard_stats *stats = stats_of(view);
	uint32_t count = 0;

	for (uint8_t n = 0; stats && n < NODES_MAX; n++)
		count += stats->peer[n] >= GUARD_PEER_OTHER_FILE && is_peer(view, n);
	return count;
}

static void add(json_t *list, const struct problem *p)
{
	must(json_array_append_new(list, api_problem(p)) == 0);
}

/* A peer that has a key file would have responded to the handshake. */
static bool lacks_key_file(const struct api_view *view, const struct guard_stats *stats, uint8_t n)
{
	return stats->peer[n] == GUARD_PEER_SILENT && (stats->unsealed_peers >> n & 1) &&
	       is_peer(view, n);
}

static void warn_about_revision(const struct api_view *view, json_t *list)
{
	const struct key_status *s = key_status_of(view);
	struct problem p;

	if ((s && s->outdated) || api_refuses_credentials(view)) {
		problem_set(&p, PROBLEM_KEYS_DIFFER,
			    "no majority confirms that the node's key file is current, so the node "
			    "serves only clients with its local credential");
		problem_cure(&p,
			     "run cairnctl keys status, and install the current key file on each "
			     "node that lacks it; if none does, check the other nodes and the "
			     "network");
		add(list, &p);
	}
	if (s && s->file_state == KEY_FILE_DIVERGED && s->committed) {
		problem_set(&p, PROBLEM_KEY_FILE,
			    "%.300s (serial %u) is ignored, because it is not a successor of the "
			    "cluster's revision (serial %u) and could undo a revocation",
			    view->config->cluster_keys, s->file.serial, s->serial);
		problem_cure(&p,
			     "after a manual edit, increase its serial; to adopt a new file, run "
			     "on every node: cairnctl keys install --force FILE; to discard the "
			     "file, run: cairnctl keys export | cairnctl keys install -");
		add(list, &p);
	}
	if (s && s->unsaved) {
		problem_set(&p, PROBLEM_KEY_FILE, "cannot write %.300s/" KEY_FILE_STATE,
			    view->config->node_data);
		problem_cure(&p, "check that the directory is writable and has free space");
		add(list, &p);
	}
}

void api_auth_warnings(const struct api_view *view, json_t *list)
{
	const struct guard_stats *stats = stats_of(view);
	struct problem p;

	if (!stats)
		return;
	warn_about_revision(view, list);
	if (view->keys && view->keys->id != PROBLEM_NONE) {
		problem_set(&p, PROBLEM_KEY_FILE,
			    "%.400s; the node keeps its previous keys but cannot restart",
			    view->keys->text);
		problem_cure(&p, "%s", view->keys->cure);
		add(list, &p);
	}
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (lacks_key_file(view, stats, n))
			problem_set(&p, PROBLEM_KEYS_MISMATCH,
				    "node %u has no key file, so its frames are rejected", n);
		else if (stats->peer[n] == GUARD_PEER_WRONG_KEY && is_peer(view, n))
			problem_set(&p, PROBLEM_KEYS_MISMATCH,
				    "the key files of nodes %u and %u have no secret in common",
				    min_u32(n, (uint32_t)view->config->node_id),
				    max_u32(n, (uint32_t)view->config->node_id));
		else
			continue;
		add(list, &p);
	}
}

void api_auth_notices(const struct api_view *view, json_t *list)
{
	const struct guard_stats *stats = stats_of(view);
	struct problem p = { .id = PROBLEM_NONE };

	if (!stats && !view->config->cluster_keys[0]) {
		problem_set(&p, PROBLEM_UNAUTHENTICATED,
			    "authentication is off, so any host on the data network can read and "
			    "write all keys");
	} else if (stats && !stats->nodes_required) {
		problem_set(&p, PROBLEM_UNAUTHENTICATED,
			    "unauthenticated nodes and clients are still accepted");
		problem_cure(
			&p,
			"when all nodes use the key file, run: cairnctl keys set --nodes required");
	} else if (stats && !stats->clients_required) {
		problem_set(&p, PROBLEM_UNAUTHENTICATED,
			    "clients without a credential can read and write all keys");
		problem_cure(&p,
			     "create credentials with cairnctl client add, then run: cairnctl keys "
			     "set --clients required");
	}
	if (p.id != PROBLEM_NONE)
		add(list, &p);
	for (uint8_t n = 0; stats && n < NODES_MAX; n++) {
		if (stats->peer[n] != GUARD_PEER_OTHER_FILE || !is_peer(view, n))
			continue;
		problem_set(&p, PROBLEM_KEYS_DIFFER,
			    "the key files of nodes %u and %u differ, so a new or revoked client "
			    "is not known to both",
			    min_u32(n, (uint32_t)view->config->node_id),
			    max_u32(n, (uint32_t)view->config->node_id));
		add(list, &p);
	}
}
