/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/config/config_node.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/common/error_id.h"

#define ANSWER_MS 20000u /* cairnd syncs several files before it responds */

static json_t *post_locally(const struct ctl_call *call, const char *socket, const char *request,
			    char error[HTTP_CLIENT_ERROR_BYTES])
{
	char path[HTTP_CLIENT_PATH_BYTES];
	json_t *body = NULL;
	long status;
	/* A key with a role must not gain the rights of the account that its command runs as. */
	size_t n = (size_t)snprintf(path, sizeof(path),
				    CTL_PATH_CONFIG "?%srequest=", call->by ? "operator=1&" : "");

	for (; *request && n + 4 < sizeof(path); request++) {
		unsigned char c = (unsigned char)*request;

		n += (size_t)snprintf(path + n, 4, isalnum(c) || strchr("._-", c) ? "%c" : "%%%02X",
				      c);
	}
	if (*request) {
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, "the request has too many settings");
		return NULL;
	}
	return http_client_request(socket, path, true, ANSWER_MS, &status, &body, error) < 0 ? NULL
											     : body;
}

json_t *config_node_post(const struct ctl_call *call, const char *socket, const json_t *request,
			 char error[HTTP_CLIENT_ERROR_BYTES])
{
	char *text = json_dumps(request, JSON_COMPACT);
	const char *const words[] = { "node", "configure", text, NULL };
	json_t *body = NULL;

	if (hosts_name(socket)) {
		struct process p = { .timeout_ms = ANSWER_MS };

		(void)hosts_run(hosts_name(socket), words, &p);
		access_error_line(&p, error);
		body = json_loads(p.output, 0, NULL);
	} else {
		body = post_locally(call, socket, text, error);
	}
	free(text);
	return body;
}

int config_node_serve(const struct ctl_call *call)
{
	char error[HTTP_CLIENT_ERROR_BYTES];
	json_t *sockets, *body = NULL;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	if (json_array_size(sockets) == 1)
		body = post_locally(call, json_string_value(json_array_get(sockets, 0)),
				    call->argument[0], error);
	else
		rc = output_fail(CTL_EXIT_USAGE, ERROR_NODE_AMBIGUOUS, "specify --socket",
				 "several nodes are reachable from this machine");
	json_decref(sockets);
	if (rc)
		return rc;
	if (!body)
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_DAEMON_NO_RESPONSE,
				   "cairnctl status", "cairnd: %s", error);
	rc = json_object_get(body, CTL_FIELD_ERROR) ? CTL_EXIT_FAILED : CTL_EXIT_OK;
	json_dumpf(body, stdout, JSON_INDENT(2) | JSON_ENSURE_ASCII);
	putchar('\n');
	json_decref(body);
	return output_flush() ? CTL_EXIT_FAILED : rc;
}
