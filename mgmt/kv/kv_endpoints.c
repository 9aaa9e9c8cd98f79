/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv_endpoints.h"

#include <glob.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/local_node.h"
#include "mgmt/common/error_id.h"
#include "mgmt/lab/lab_keys.h"

static bool other_namespace;
static char credential[KV_ENDPOINTS_BYTES];
static const char *preset;

void kv_endpoints_preset(const char *endpoints)
{
	preset = endpoints;
}

const char *kv_endpoints_credential(void)
{
	return credential[0] && !chosen_cluster()->credential ? credential : NULL;
}

const char *kv_endpoints_hint(void)
{
	return other_namespace
		       ? "this command is outside the node's network namespace, for example in a "
			 "container; run it on the host, or pass reachable --endpoints"
		       : NULL;
}

/* Return true if this machine runs a node, or CAIRN_SOCKET is set. */
static bool has_daemon(void)
{
	bool found = chosen_cluster()->socket != NULL;
	glob_t sockets;

	if (!found && glob(CTL_RUNTIME_DEFAULT "/*/" CTL_SOCKET_NAME, 0, NULL, &sockets) == 0) {
		found = true;
		globfree(&sockets);
	}
	return found;
}

/*
 * Get the endpoints from the local cairnd, with each node at the list position of its ID. If the
 * local node polls its port, the kernel can reach the cluster only through that node.
 */
static void format_endpoints(const struct node_status *answer, const struct node_status *local,
			     char out[KV_ENDPOINTS_BYTES])
{
	size_t n = 0;
	uint64_t next = 0;

	out[0] = '\0';
	snprintf(credential, sizeof(credential), "%s", answer->auth.local_credential);
	other_namespace = !local && answer->local.exists;
	MEMBER_STATUS_FOREACH (member, answer) {
		uint64_t node = member->node;
		uint64_t here = local && node < NODES_MAX ? local->local.port[node] : 0;

		for (; next < node && n + 1 < KV_ENDPOINTS_BYTES; next++)
			out[n++] = ',';
		if (n < KV_ENDPOINTS_BYTES)
			n += (size_t)snprintf(out + n, KV_ENDPOINTS_BYTES - n, "%s:%" PRIu64,
					      here ? "gw:127.0.0.1" : member->address,
					      here ? here : answer->node.port);
	}
}

static int cluster_endpoints(const struct ctl_call *call, char out[KV_ENDPOINTS_BYTES])
{
	const struct node_status *answer;
	int rc = ask_cluster(call, &answer);

	if (rc)
		return rc;
	const struct node_status *local = ask_local(call, answer);

	format_endpoints(answer, local, out);
	node_status_unref(local);
	node_status_unref(answer);
	return CTL_EXIT_OK;
}

static int lab_endpoints(const char *dir, char out[KV_ENDPOINTS_BYTES])
{
	char endpoint[32];
	struct lab lab;
	size_t n = 0;
	int rc = lab_state_load(dir, &lab);

	if (!rc)
		lab_keys_credential(&lab, credential);
	for (uint32_t i = 0; !rc && i < lab.nodes; i++) {
		lab_state_endpoint(&lab, i, endpoint);
		n += (size_t)snprintf(out + n, KV_ENDPOINTS_BYTES - n, "%s%s%s", i ? "," : "",
				      lab_state_has_switch(&lab) ? "gw:" : "", endpoint);
	}
	return rc;
}

/* A lab keeps a node's configuration in LAB/nodeN/. */
int kv_endpoints_of_node(const char *config, const struct node_status *status,
			 char out[KV_ENDPOINTS_BYTES], const char **ret_credential)
{
	char path[PATH_MAX];
	const char *dir = realpath(config, path) ? dirname(dirname(path)) : "/";
	int rc = CTL_EXIT_OK;

	if (lab_file_exists(dir))
		rc = lab_endpoints(dir, out);
	else
		format_endpoints(status, ask_has_local_ports(status) ? status : NULL, out);
	*ret_credential = credential[0] ? credential : NULL;
	return rc;
}

int kv_endpoints(const struct ctl_call *call, char out[KV_ENDPOINTS_BYTES])
{
	char dir[LAB_DIR_BYTES];
	struct local_node_diagnosis word;

	if (preset) {
		snprintf(out, KV_ENDPOINTS_BYTES, "%s", preset);
		return CTL_EXIT_OK;
	}
	int rc = lab_file_dir(call, dir);

	if (!rc && !lab_file_exists(dir) && has_daemon())
		return cluster_endpoints(call, out);
	if (!rc && !lab_file_exists(dir) && local_node_diagnose(&word))
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_NO_ENDPOINTS, word.cure,
				   "no endpoints given, and %s", word.text);
	if (!rc && !lab_file_exists(dir))
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_NO_ENDPOINTS,
				   "run cairnctl lab up, or specify the nodes with --endpoints, "
				   "CAIRN_ENDPOINTS, --host or cairnctl context set",
				   "no endpoints given, and there is no lab in '%s'", dir);
	return rc ? rc : lab_endpoints(dir, out);
}

int kv_endpoints_print(const struct ctl_call *call)
{
	const char *endpoints = chosen_cluster()->endpoints, *host = chosen_cluster()->host;
	char found[KV_ENDPOINTS_BYTES];

	if (!endpoints) {
		int rc;

		/* Other commands would address that host's cluster, and not a local one. */
		if (host)
			return output_fail(
				CTL_EXIT_USAGE, ERROR_NO_ENDPOINTS,
				"set CAIRN_ENDPOINTS, or unset CAIRN_HOST",
				"no endpoints given, and CAIRN_HOST '%s' is reached over "
				"SSH, which clients cannot use",
				host);
		rc = kv_endpoints(call, found);
		if (rc)
			return rc;
		endpoints = found;
	}
	const char *local = kv_endpoints_credential();

	if (call->format == CTL_JSON)
		return output_json("cairn.endpoints/1",
				   json_pack("{s:s?, s:s?, s:s*}", "endpoints", endpoints,
					     "local_credential", local, "credential",
					     local ? local : chosen_cluster()->credential));
	puts(endpoints);
	return output_flush();
}
