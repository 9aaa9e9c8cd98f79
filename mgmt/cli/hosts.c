/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/hosts.h"

#include <errno.h>
#include <string.h>

#include "mgmt/cli/access_error.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/os/saved_text.h"
#include "replication/core/types.h"

#define PREFIX "ssh:"
#define SSH_MS 7000u

static void share_connections(const json_t *sockets)
{
	for (size_t i = 0; i < json_array_size(sockets); i++)
		if (!ssh_may_share(hosts_name(json_string_value(json_array_get(sockets, i)))))
			return;
	ssh_share();
}

int hosts_sockets(const char *list, json_t **ret_sockets)
{
	json_t *sockets = json_array();
	const char *at = list;

	do {
		size_t bytes = strcspn(at, ",");

		if (bytes == 0 || json_array_size(sockets) == NODES_MAX ||
		    json_array_append_new(sockets, json_sprintf(PREFIX "%.*s", (int)bytes, at)) <
			    0) {
			json_decref(sockets);
			return output_fail(CTL_EXIT_USAGE, "CAIRN-0614",
					   "--hosts root@a,root@b,root@c",
					   "--hosts '%s': expected 1 to %u comma-separated hosts",
					   list, NODES_MAX);
		}
		at += bytes;
	} while (*at++ == ',');
	share_connections(sockets);
	*ret_sockets = sockets;
	return CTL_EXIT_OK;
}

static int check_encoding(const char *text)
{
	if (!saved_text_is_utf16(text, strlen(text)))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0901", "save the file as UTF-8",
			   "the list of hosts comes from a file in UTF-16");
}

/* The text is part of argv, and can only shrink. */
static void join_with_commas(char *list)
{
	const char *from = saved_text_trim(list);
	char *to = list;

	while (*from) {
		size_t blank = saved_text_blank_bytes(from);

		from += blank;
		if (blank == 0)
			*to++ = *from++;
		else if (to[-1] != ',' && *from != ',')
			*to++ = ',';
	}
	*to = '\0';
}

int hosts_normalize(struct ctl_call *call)
{
	unsigned count = 0;
	int rc = CTL_EXIT_OK;

	for (unsigned i = 0; i < call->option_count && !rc; i++) {
		const char *name = call->option[i]->name;

		if (strcmp(name, "host") != 0 && strcmp(name, "hosts") != 0)
			continue;
		rc = check_encoding(call->value[i]);
		call->value[i] = saved_text_trim((char *)call->value[i]);
		if (strcmp(name, "hosts") == 0)
			join_with_commas((char *)call->value[i]);
	}
	if (!call->command || !strstr(call->command->arguments, "HOST"))
		return rc;
	for (unsigned i = 0; i < call->argument_count && !rc; i++) {
		bool was_empty = call->argument[i][0] == '\0';

		rc = check_encoding(call->argument[i]);
		call->argument[count] = saved_text_trim((char *)call->argument[i]);
		if (!rc && strpbrk(call->argument[count], "\r\n"))
			return output_fail(CTL_EXIT_USAGE, "CAIRN-0901",
					   "pass each host as a separate argument; a file of hosts "
					   "needs LF or CRLF",
					   "the host '%.*s' continues after a line break",
					   (int)strcspn(call->argument[count], "\r\n"),
					   call->argument[count]);
		count += was_empty || call->argument[count][0] != '\0';
	}
	if (!rc && count < call->argument_count && count < call->command->argument_min)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0901", "use [USER@]NAME, as for ssh",
				   "the host name consists of white space");
	call->argument_count = count;
	return rc;
}

const char *hosts_name(const char *socket)
{
	return strncmp(socket, PREFIX, strlen(PREFIX)) == 0 ? socket + strlen(PREFIX) : NULL;
}

void hosts_start(const char *host, const char *const *words, struct process *p)
{
	const char *argv[SSH_ARGV_MAX];

	ssh_command("/proc/self/exe", host, words, argv);
	process_launch(p, argv);
	if (p->timeout_ms != 0)
		p->end_ms += SSH_MS;
}

int hosts_run(const char *host, const char *const *words, struct process *p)
{
	hosts_start(host, words, p);
	return pool_finish(p);
}

int hosts_get(const char *host, const char *path, uint64_t timeout_ms, long *ret_status,
	      json_t **ret_body, char error[ACCESS_ERROR_BYTES])
{
	struct process p = { .timeout_ms = max_u64(timeout_ms, 1) };

	hosts_start(host, (const char *[]) { "api", path, NULL }, &p);
	int code = process_finish(&p);
	json_t *body = json_loads(p.output, 0, NULL);

	access_error_line(&p, error);
	process_release(&p);
	if (p.error == ETIMEDOUT)
		snprintf(error, ACCESS_ERROR_BYTES, ACCESS_ERROR_TIMEOUT);
	if (p.error || !json_is_object(body)) {
		json_decref(body);
		return p.error ? -p.error : -EIO;
	}
	*ret_status = code == CTL_EXIT_OK ? 200 : 400;
	*ret_body = body;
	return 0;
}
