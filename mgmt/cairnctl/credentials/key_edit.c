/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/credentials/key_edit.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/cli/lab_file.h"
#include "mgmt/common/config.h"
#include "mgmt/common/error_id.h"
#include "mgmt/credentials/key_history.h"
#include "mgmt/os/file.h"
#include "mgmt/os/waiter.h"

#define ADOPT_MS    3000u
#define INSTALL_MS  5000u
#define COMMIT_MS   15000u
#define SAME_FILE   "same_file"
#define NOT_ADOPTED "not_loaded"

int key_edit_fail(const struct problem *p)
{
	char code[16];

	return output_fail(CTL_EXIT_FAILED, problem_code(p->id, code), p->cure, "%s", p->text);
}

/* Like ask_sockets, except that finding no node is not an error. */
static int find_sockets(const struct ctl_call *call, json_t **ret_sockets)
{
	char dir[LAB_DIR_BYTES];
	int rc = lab_file_dir(call, dir);

	if (rc)
		return rc;
	if (args_option(call, "socket") || chosen_cluster()->socket || args_option(call, "dir") ||
	    chosen_cluster()->lab || lab_file_exists(dir))
		return ask_sockets(call, ret_sockets);
	*ret_sockets = ask_host_sockets();
	return CTL_EXIT_OK;
}

const struct status_set *key_edit_ask(const struct key_edit *e)
{
	return ask_statuses(e->sockets);
}

static bool file_is(const json_t *revision, const char *state)
{
	return strcmp(ask_text(json_object_get(revision, "file"), "state", ""), state) == 0;
}

/* Gives the node time to write the cluster's latest revision to the file. */
static void inspect_file(struct key_edit *e)
{
	struct waiter waiter = waiter_start(ADOPT_MS, WAITER_BACKOFF);

	for (bool waiting = true; waiting;) {
		const struct status_set *answers = key_edit_ask(e);
		const json_t *revision = node_status_or_empty(answers->node[0])->auth.revision;

		e->mixed = !revision || json_array_size(json_object_get(revision, "manual")) != 0;
		e->file_is_stale = file_is(revision, "diverged") || file_is(revision, "read_only");
		if (file_is(revision, "pending"))
			output_note("warning: %s has a change that no majority has confirmed yet",
				    e->path);
		waiting = file_is(revision, "outdated") && waiter_pause(&waiter);
		status_set_free(answers);
	}
}

/* A stopped service leaves no socket, so its configuration has to name the files. */
static void read_paths(struct key_edit *e)
{
	static struct config config;
	struct problem ignored;

	if (config_load(CTL_CONFIG_PACKAGED, &config, &ignored) < 0 || !config.cluster_keys[0])
		return;
	snprintf(e->path, sizeof(e->path), "%s", config.cluster_keys);
	snprintf(e->state_path, sizeof(e->state_path), "%s/" KEY_FILE_STATE, config.node_data);
}

static bool lacks_node_and_key_file(void)
{
	return access(CTL_CONFIG_PACKAGED, F_OK) < 0 && access(KEY_FILE_DEFAULT, F_OK) < 0 &&
	       errno == ENOENT;
}

/* Takes the paths from the first node that has a key file. */
static int ask_path(struct key_edit *e)
{
	json_t *sockets;
	int rc = find_sockets(e->call, &sockets);

	if (rc)
		return rc;
	const struct status_set *answers = ask_statuses(sockets);

	for (size_t i = 0; i < answers->count; i++) {
		const char *path = answers->node[i]->auth.key_file;

		if (!e->path[0]) {
			snprintf(e->path, sizeof(e->path), "%s", path);
			snprintf(e->state_path, sizeof(e->state_path), "%s",
				 answers->node[i]->auth.state_file);
		}
		if (path[0] && strcmp(path, e->path) == 0)
			json_array_append(e->sockets, json_array_get(sockets, i));
	}
	if (json_array_size(sockets) == 0 && lacks_node_and_key_file() &&
	    !args_has_trait(e->call, CTL_CREATES_KEY_FILE))
		rc = output_fail(
			CTL_EXIT_FAILED, ERROR_KEY_FILE_NOT_FOUND,
			"name a node with --host, save its cluster with cairnctl context set, "
			"or name a key file with --file",
			"this machine has neither a node nor " KEY_FILE_DEFAULT);
	else if (json_array_size(sockets) == 0)
		read_paths(e);
	else if (answers->answered == 0)
		rc = output_fail(CTL_EXIT_UNREACHABLE, ERROR_KEY_FILE_NOT_FOUND,
				 "start the node, or name the key file with --file",
				 "cannot find the key file because cairnd cannot be queried: %s",
				 answers->node[0]->trouble);
	status_set_free(answers);
	json_decref(sockets);
	return rc;
}

int key_edit_locate(const struct ctl_call *call, struct key_edit **ret_edit)
{
	static struct key_edit e;
	const char *path = args_option(call, "file");
	int rc;

	e.call = call;
	e.sockets = json_array();
	*ret_edit = &e;
	rc = path ? CTL_EXIT_OK : ask_path(&e);
	if (!e.path[0])
		snprintf(e.path, sizeof(e.path), "%s", path ? path : KEY_FILE_DEFAULT);
	inspect_file(&e);
	/* Without the lock, a concurrent command could undo a revocation. */
	(void)key_file_lock(e.path, true);
	return rc;
}

/* A member of the group cairn may use the control socket, but not the node's private files. */
static bool needs_daemon(const struct key_edit *e)
{
	return json_array_size(e->sockets) > 0 && access(e->path, R_OK) < 0 && errno == EACCES;
}

/* Returns a new reference to the response, or NULL and sets *p. */
static json_t *post_to_daemon(const struct key_edit *e, const char *body, struct problem *p)
{
	const char *socket = json_string_value(json_array_get(e->sockets, 0));
	char error[HTTP_CLIENT_ERROR_BYTES], token[64], path[ASK_PATH_BYTES];
	json_t *response = http_client_post(socket, CTL_PATH_KEY_FILE, "", COMMIT_MS, error);

	if (file_read_line(ask_text(response, "token_file", ""), token, sizeof(token))) {
		json_decref(response);
		snprintf(path, sizeof(path), CTL_PATH_KEY_FILE "?token=%s", token);
		response = http_client_post(socket, path, body, COMMIT_MS, error);
	}
	if (response && !ask_trouble(response))
		return response;
	problem_set(p, PROBLEM_KEY_FILE, "key file %s is private, and cairnd cannot help: %s",
		    e->path, response ? ask_trouble(response) : error);
	problem_cure(p, "run as root, or as a member of the group cairn");
	json_decref(response);
	return NULL;
}

/* Loads the file into e->keys and the cluster's revision into e->before, as far as possible. */
static int load_both(struct key_edit *e, struct problem *p)
{
	struct key_ballots ballots;
	struct problem ignored;
	int rc;

	if (!needs_daemon(e)) {
		rc = key_file_load_state(e->state_path, &e->before, &ballots, &ignored);
		e->replicated = rc == 0 && ballots.accepted != 0;
		return key_file_load(e->path, &e->keys, p);
	}
	json_t *response = post_to_daemon(e, "", p);
	const char *file = ask_text(response, "file", "");
	const char *revision = ask_text(response, "revision", NULL);

	e->replicated = revision && key_file_parse(e->state_path, revision, strlen(revision),
						   &e->before, &ignored) == 0;
	rc = response ? key_file_parse(e->path, file, strlen(file), &e->keys, p) : -EINVAL;
	json_decref(response);
	return rc;
}

static int save(const struct key_edit *e, struct keyring *keys, struct problem *p)
{
	static char text[KEYRING_TEXT_BYTES + 1];

	if (!needs_daemon(e))
		return key_file_save(e->path, keys, true, p);
	keyring_finish(keys);
	text[keyring_format(keys, text)] = '\0';
	json_t *response = post_to_daemon(e, text, p);
	int rc = response ? 0 : -EINVAL;

	json_decref(response);
	return rc;
}

int key_edit_load(struct key_edit *e, struct problem *p)
{
	int rc = load_both(e, p);

	if (e->replicated) {
		enum key_order order =
			rc < 0 ? KEY_DIVERGED : key_history_compare(&e->keys, &e->before, e->mixed);

		if (order == KEY_DIVERGED)
			output_note("warning: using the cluster's revision instead of %s, which %s",
				    e->path, rc < 0 ? "is unusable" : "has diverged from it");
		if (order != KEY_NEWER)
			e->keys = e->before;
		return 0;
	}
	if (rc == 0 && e->file_is_stale) {
		problem_set(p, PROBLEM_KEY_FILE, "key file %s is not the cluster's revision",
			    e->path);
		rc = problem_cure(p, "run the command as root, or on another node");
	}
	e->before = e->keys;
	return rc;
}

int key_edit_read(const struct ctl_call *call, struct key_edit **ret_edit)
{
	struct problem p;
	int rc = key_edit_locate(call, ret_edit);

	if (!rc && key_edit_load(*ret_edit, &p) < 0)
		rc = key_edit_fail(&p);
	return rc;
}

static int fail_unconfirmed(const char *text)
{
	return output_fail(
		CTL_EXIT_UNKNOWN, ERROR_KEYS_UNCONFIRMED,
		"run the command on a running node that reaches a majority, or repeat it "
		"when the cluster is healthy",
		"%s", text);
}

/* Returns true if a local node runs. Sets *ret_idle unless those that run are busy with a change.
 */
static bool ask_progress(const struct key_edit *e, bool *ret_idle)
{
	const struct status_set *answers = key_edit_ask(e);
	bool running = false, idle = false;

	for (size_t i = 0; i < answers->count; i++) {
		const json_t *revision = answers->node[i]->auth.revision;

		running |= revision != NULL;
		idle |= !file_is(revision, "pending") &&
			json_is_true(json_object_get(revision, "settled"));
	}
	status_set_free(answers);
	*ret_idle = idle || !running;
	return running;
}

int key_edit_begin(const struct ctl_call *call, struct key_edit **ret_edit)
{
	int rc = key_edit_locate(call, ret_edit);
	struct key_edit *e = *ret_edit;
	struct problem p;

	if (rc)
		return rc;
	for (struct waiter waiter = waiter_start(COMMIT_MS, WAITER_BACKOFF);;) {
		bool idle, running = ask_progress(e, &idle);

		if (idle && key_edit_load(e, &p) < 0)
			return key_edit_fail(&p);
		/* The file may hold a change that the node has not seen yet. */
		if (idle && e->keys.fingerprint == e->before.fingerprint)
			return CTL_EXIT_OK;
		if (!running || !waiter_pause(&waiter))
			return fail_unconfirmed(
				"the cluster has not confirmed this node's key file, so the "
				"command made no further change to it");
	}
}

/* A node's own report takes precedence over that of a peer. */
static void collect_states(const struct key_edit *e, const struct node_status *answer,
			   const char **state)
{
	const json_t *peer;
	uint64_t self = answer->node.id % NODES_MAX;
	bool adopted = answer->auth.fingerprint == e->keys.fingerprint;
	size_t i;

	if (!answer->auth.json)
		return;
	state[self] = adopted ? SAME_FILE : NOT_ADOPTED;
	json_array_foreach(answer->auth.peers, i, peer)
	{
		uint64_t node = ask_number(peer, "node") % NODES_MAX;
		bool ahead = e->incoming != 0 &&
			     strtoull(ask_text(peer, "fingerprint", ""), NULL, 16) == e->incoming;

		if (adopted && !state[node])
			state[node] = ahead ? SAME_FILE : ask_text(peer, "state", "");
	}
}

json_t *key_edit_nodes(const struct key_edit *e)
{
	const char *state[NODES_MAX] = { 0 };
	const struct status_set *answers = key_edit_ask(e);
	json_t *rows = json_array();

	for (size_t i = 0; i < answers->count; i++)
		collect_states(e, answers->node[i], state);
	for (uint32_t n = 0; n < NODES_MAX; n++)
		if (state[n])
			json_array_append_new(
				rows, json_pack("{s:i, s:s}", "node", (int)n, "state", state[n]));
	status_set_free(answers);
	return rows;
}

/*
 * Waits briefly for the local nodes, or for `all` nodes, to use the keys. Lists the nodes that do
 * not, and returns whether the wait succeeded.
 */
static bool await_nodes(const struct key_edit *e, bool all, char list[32])
{
	struct waiter waiter = waiter_start(ADOPT_MS, WAITER_BACKOFF);

	for (;;) {
		json_t *rows = key_edit_nodes(e), *row;
		size_t i, used = 0;
		bool done = true;

		list[0] = 0;
		json_array_foreach(rows, i, row)
		{
			const char *state = ask_text(row, "state", "");

			if (strcmp(state, SAME_FILE) == 0)
				continue;
			done &= !all && strcmp(state, NOT_ADOPTED) != 0;
			used += (size_t)snprintf(list + used, 32 - used, "%s%u", used ? ", " : "",
						 (unsigned)ask_number(row, "node"));
		}
		json_decref(rows);
		if (done || !waiter_pause(&waiter))
			return done;
	}
}

int key_edit_require_agreement(const struct key_edit *e)
{
	char list[32];

	if (args_option(e->call, "force") || await_nodes(e, true, list))
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_CONFLICT, ERROR_KEYS_CUT_OFF_NODE,
		"start those nodes, or pass "
		"--force",
		"nothing was changed, because this would cut off the nodes that do not use %s yet: "
		"%s",
		e->path, list);
}

/* ---- committing ------------------------------------------------------------------------------ */

/* In order of precedence among the local nodes. */
enum outcome { OUTCOME_NO_NODE, OUTCOME_WAITING, OUTCOME_REFUSED, OUTCOME_SETTLED };

static enum outcome outcome_at(const struct key_edit *e, const json_t *revision)
{
	const json_t *file = json_object_get(revision, "file");

	if (!revision)
		return OUTCOME_NO_NODE;
	if (strtoull(ask_text(file, "fingerprint", ""), NULL, 16) != e->keys.fingerprint ||
	    ask_number(file, "serial") != e->keys.serial || file_is(revision, "pending") ||
	    !json_is_true(json_object_get(revision, "settled")))
		return OUTCOME_WAITING;
	return json_is_true(json_object_get(file, "included")) ? OUTCOME_SETTLED : OUTCOME_REFUSED;
}

/* Lists the nodes that lack the revision, and that do or do not need a copy by hand. */
static const char *lacking_nodes(const json_t *revision, bool manual, char list[32])
{
	const json_t *node, *other;
	size_t i, j, used = 0;

	json_array_foreach(json_object_get(revision, "lacking"), i, node)
	{
		bool found = false;

		json_array_foreach(json_object_get(revision, "manual"), j, other)
		{
			found |= json_equal(node, other);
		}
		if (found == manual && i < NODES_MAX)
			used += (size_t)snprintf(list + used, 32 - used, "%s%u", used ? ", " : "",
						 (unsigned)json_integer_value(node) % NODES_MAX);
	}
	return used ? list : NULL;
}

static void report_settled(const struct key_edit *e, const json_t *revision)
{
	char absent[32], manual[32];

	if (lacking_nodes(revision, true, manual))
		output_note("updated %s; next, copy it to the nodes that do not use it yet: %s",
			    e->path, manual);
	else if (lacking_nodes(revision, false, absent))
		output_note(
			"updated the cluster's key file; these nodes will fetch it before they "
			"serve a named client: %s",
			absent);
	else
		output_note("updated the cluster's key file; all nodes use it");
}

static enum outcome await_outcome(const struct key_edit *e)
{
	struct waiter waiter = waiter_start(e->incoming ? INSTALL_MS : COMMIT_MS, WAITER_BACKOFF);
	/* The other nodes keep serving while this one is stopped, so an edit is not complete. */
	enum outcome best = e->replicated && !e->incoming ? OUTCOME_WAITING : OUTCOME_NO_NODE;

	for (;;) {
		const struct status_set *answers = key_edit_ask(e);

		for (size_t i = 0; i < answers->count && best != OUTCOME_SETTLED; i++) {
			const json_t *revision = answers->node[i]->auth.revision;
			enum outcome outcome = outcome_at(e, revision);

			best = outcome > best ? outcome : best;
			if (best == OUTCOME_SETTLED)
				report_settled(e, revision);
		}
		status_set_free(answers);
		if (best != OUTCOME_WAITING || json_array_size(e->sockets) == 0 ||
		    !waiter_pause(&waiter))
			return best;
	}
}

/* The file was named with --file, or the local node is stopped. */
static void report_local(const struct key_edit *e)
{
	char list[32];

	if (json_array_size(e->sockets) == 0)
		output_note(
			"updated %s; it takes effect once a running node has it as its key file",
			e->path);
	else if (!await_nodes(e, false, list) && e->state_path[0])
		output_note("warning: updated %s, but it takes effect only when this node starts",
			    e->path);
	else if (list[0])
		output_note("updated %s; next, copy it to the nodes that do not use it yet: %s",
			    e->path, list);
	else
		output_note("updated %s; all nodes use it", e->path);
}

int key_edit_commit(struct key_edit *e)
{
	enum outcome outcome;
	struct problem p;

	if (e->incoming == 0) {
		key_history_record(&e->keys); /* the fingerprint is still that of the original */
		e->keys.serial++;
		keyring_finish(&e->keys);
		key_history_record(&e->keys);
	}
	if (save(e, &e->keys, &p) < 0)
		return key_edit_fail(&p);
	outcome = await_outcome(e);
	if (outcome == OUTCOME_NO_NODE)
		report_local(e);
	if (outcome == OUTCOME_REFUSED) {
		if (e->before.node.credential.secret_count != 0)
			(void)save(e, &e->before, &p);
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_KEYS_NOT_SUCCESSOR,
			"check the result with cairnctl client list, and run the command "
			"again",
			"nothing was changed, because the cluster has a change to its key "
			"file that this one does not include");
	}
	/* Installing a file is also the way to reconnect a node that is cut off. */
	if (outcome == OUTCOME_WAITING && e->incoming != 0)
		output_note("warning: updated %s, but the cluster has not confirmed it yet",
			    e->path);
	else if (outcome == OUTCOME_WAITING)
		return fail_unconfirmed(
			"the cluster has not confirmed the change; whenever this node runs, it "
			"proposes the change until it succeeds or another change comes first");
	return CTL_EXIT_OK;
}
