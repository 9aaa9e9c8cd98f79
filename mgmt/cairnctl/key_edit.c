/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/key_edit.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/file.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/clock.h"
#include "mgmt/cli/lab_file.h"

#define ADOPT_MS    3000u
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
	if (args_option(call, "socket") || getenv("CAIRN_SOCKET") || args_option(call, "dir") ||
	    getenv("CAIRN_LAB_DIR") || lab_file_exists(dir))
		return ask_sockets(call, ret_sockets);
	*ret_sockets = ask_host_sockets();
	return CTL_EXIT_OK;
}

/* Takes the path from the first node that has a key file. */
static int ask_path(struct key_edit *e)
{
	json_t *sockets, *answers, *answer;
	uint32_t answered;
	size_t i;
	int rc = find_sockets(e->call, &sockets);

	if (rc)
		return rc;
	answers = ask_all(sockets, CTL_PATH_STATUS, &answered);
	json_array_foreach(answers, i, answer)
	{
		const char *path =
			ask_text(json_object_get(answer, CTL_FIELD_AUTH), "key_file", "");

		if (!e->path[0])
			snprintf(e->path, sizeof(e->path), "%s", path);
		if (path[0] && strcmp(path, e->path) == 0)
			json_array_append(e->sockets, json_array_get(sockets, i));
	}
	if (answered == 0 && json_array_size(sockets) != 0)
		rc = output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0630",
				 "start the node, or name the key file with --file",
				 "cannot find the key file because cairnd is not responding");
	json_decref(answers);
	json_decref(sockets);
	return rc;
}

int key_edit_locate(const struct ctl_call *call, struct key_edit **ret_edit)
{
	static struct key_edit e;
	const char *path = args_option(call, "file");
	char copy[PATH_MAX];
	int rc, directory;

	e.call = call;
	e.sockets = json_array();
	*ret_edit = &e;
	rc = path ? CTL_EXIT_OK : ask_path(&e);
	if (!e.path[0])
		snprintf(e.path, sizeof(e.path), "%s", path ? path : KEY_FILE_DEFAULT);
	/* Without the lock, a concurrent command could undo a revocation. */
	directory = open(dirname(memcpy(copy, e.path, sizeof(copy))), O_RDONLY | O_CLOEXEC);
	if (directory >= 0)
		(void)flock(directory, LOCK_EX);
	return rc;
}

int key_edit_begin(const struct ctl_call *call, struct key_edit **ret_edit)
{
	struct problem p;
	int rc = key_edit_locate(call, ret_edit);

	if (!rc && key_file_load((*ret_edit)->path, &(*ret_edit)->keys, &p) < 0)
		rc = key_edit_fail(&p);
	return rc;
}

/* A node's own report takes precedence over that of a peer. */
static void collect_states(const struct key_edit *e, const json_t *answer, const char **state)
{
	const json_t *auth = json_object_get(answer, CTL_FIELD_AUTH), *peer;
	uint64_t self = ask_number(json_object_get(answer, CTL_FIELD_NODE), "id") % NODES_MAX;
	bool adopted = strtoull(ask_text(auth, "fingerprint", ""), NULL, 16) == e->keys.fingerprint;
	size_t i;

	if (!auth)
		return;
	state[self] = adopted ? SAME_FILE : NOT_ADOPTED;
	json_array_foreach(json_object_get(auth, "peers"), i, peer)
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
	uint32_t answered;
	json_t *answers = ask_all(e->sockets, CTL_PATH_STATUS, &answered), *rows = json_array();

	for (size_t i = 0; i < json_array_size(answers); i++)
		collect_states(e, json_array_get(answers, i), state);
	for (uint32_t n = 0; n < NODES_MAX; n++)
		if (state[n])
			json_array_append_new(
				rows, json_pack("{s:i, s:s}", "node", (int)n, "state", state[n]));
	json_decref(answers);
	return rows;
}

/*
 * Waits briefly for the local nodes, or for `all` nodes, to use the keys. Lists the nodes that do
 * not, and returns whether the wait succeeded.
 */
static bool await_nodes(const struct key_edit *e, bool all, char list[32])
{
	uint64_t started = clock_now_ms();

	for (;; clock_pause(started)) {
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
		if (done || clock_now_ms() - started >= ADOPT_MS)
			return done;
	}
}

int key_edit_require_agreement(const struct key_edit *e)
{
	char list[32];

	if (args_option(e->call, "force") || await_nodes(e, true, list))
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_CONFLICT, "CAIRN-0631",
		"install the current key file on those nodes and start them, or pass --force",
		"nothing was changed, because this would cut off the nodes that do not use %s yet: "
		"%s",
		e->path, list);
}

int key_edit_commit(struct key_edit *e)
{
	struct problem p;
	char list[32];

	if (e->incoming == 0)
		e->keys.serial++;
	if (key_file_save(e->path, &e->keys, true, &p) < 0)
		return key_edit_fail(&p);
	(void)await_nodes(e, false, list);
	if (json_array_size(e->sockets) == 0)
		output_note("updated %s; next, copy it to every node", e->path);
	else if (list[0])
		output_note("updated %s; next, copy it to the nodes that do not use it yet: %s",
			    e->path, list);
	else
		output_note("updated %s; all nodes use it", e->path);
	return CTL_EXIT_OK;
}
