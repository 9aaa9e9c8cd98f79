/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/hosts.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/access_error.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/fan_out.h"
#include "mgmt/os/saved_text.h"
#include "mgmt/os/waiter.h"
#include "replication/core/types.h"

#define PREFIX	 "ssh:"
#define SSH_MS	 7000u
#define GUARD_MS 20u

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
			return output_fail(CTL_EXIT_USAGE, ERROR_HOSTS_INVALID,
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
	return output_fail(CTL_EXIT_USAGE, ERROR_HOST_INVALID, "save the file as UTF-8",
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
			return output_fail(CTL_EXIT_USAGE, ERROR_HOST_INVALID,
					   "pass each host as a separate argument; a file of hosts "
					   "needs LF or CRLF",
					   "the host '%.*s' continues after a line break",
					   (int)strcspn(call->argument[count], "\r\n"),
					   call->argument[count]);
		count += was_empty || call->argument[count][0] != '\0';
	}
	if (!rc && count < call->argument_count && count < call->command->argument_min)
		return output_fail(CTL_EXIT_USAGE, ERROR_HOST_INVALID,
				   "use [USER@]NAME, as for ssh",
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

	ssh_command(program_invocation_name, host, words, argv);
	p->options.program = "/proc/self/exe";
	p->options.prepare = chosen_export;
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

/* ---- steps ----------------------------------------------------------------------------------- */

static int finish_step(struct hosts_step *call, const char *step, struct process *p)
{
	const char *name = call->host ? call->host : "this machine";
	int code = call->response ? CTL_EXIT_OK : pool_finish(p);

	if (!call->response)
		call->response = pool_json(p);
	const json_t *error = json_object_get(call->response, CTL_FIELD_ERROR);
	uint64_t refusal = ask_number(error, "exit");

	if (error)
		return output_fail(refusal >= CTL_EXIT_FAILED && refusal <= CTL_EXIT_UNKNOWN
					   ? (enum ctl_exit)refusal
					   : CTL_EXIT_FAILED,
				   ask_text(error, CTL_FIELD_ID, ERROR_HOST_SETUP_FAILED),
				   ask_text(error, CTL_FIELD_CURE, NULL), "%s: %s", name,
				   ask_text(error, CTL_FIELD_TEXT, "failed"));
	if (code == CTL_EXIT_OK && json_is_object(call->response))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_UNREACHABLE, ERROR_HOST_UNSUITABLE,
			   code == CTL_EXIT_USAGE
				   ? "check the host's name, and that it has Cairn " FLOOR_VERSION
				     " or later"
				   : "correct the cause shown above, then run the command again",
			   "%s: the step '%s' did not complete", name, step);
}

static int (*step_guard)(void *context);
static void *step_guard_context;

void hosts_guard_steps(int (*guard)(void *context), void *context)
{
	step_guard = guard;
	step_guard_context = context;
}

int hosts_step(struct hosts_step *calls, size_t count, const char *step)
{
	struct waiter waiter = waiter_start(WAITER_FOREVER, GUARD_MS);
	struct process children[NODES_MAX];
	int rc = step_guard ? step_guard(step_guard_context) : CTL_EXIT_OK;

	if (rc)
		return rc;
	must(count <= NODES_MAX);
	for (size_t i = 0; i < count; i++) {
		children[i] = (struct process) { .input = pool_dump(calls[i].request),
						 .show_errors = true };
		if (!calls[i].response)
			hosts_start(calls[i].host, (const char *[]) { "provision", step, NULL },
				    &children[i]);
	}
	for (size_t i = 0; i < count && step_guard; i++)
		while (!rc && process_is_running(&children[i]) && waiter_pause(&waiter))
			rc = step_guard(step_guard_context);
	for (size_t i = 0; i < count; i++) {
		int one = finish_step(&calls[i], step, &children[i]);

		rc = rc ? rc : one;
	}
	return rc;
}

int hosts_step_with_backup(struct hosts_step *calls, size_t count, const char *step,
			   int (*send)(void *context, FILE *out), void *context)
{
	struct process children[NODES_MAX];
	struct fan_out pipes = { 0 };
	FILE *out = fan_out_open(&pipes);

	if (!out)
		output_no_memory();
	must(count <= NODES_MAX);
	for (size_t i = 0; i < count; i++) {
		const int stdio[] = { fan_out_add(&pipes), PROCESS_CAPTURE, PROCESS_CAPTURE };

		children[i] = (struct process) { .stdio = stdio, .show_errors = true };
		hosts_start(calls[i].host, (const char *[]) { "provision", step, NULL },
			    &children[i]);
		children[i].stdio = NULL;
		close(stdio[0]);
		dprintf(pipes.fd[i], "%s", pool_dump(calls[i].request));
	}
	int rc = send(context, out);

	fclose(out);
	/* A backup is valid only if nothing follows its trailer, so the other hosts wait. */
	close(pipes.fd[0]);
	const int first_rc = finish_step(&calls[0], step, &children[0]);

	for (size_t i = 1; i < count; i++) {
		if (first_rc)
			dprintf(pipes.fd[i], "cancelled");
		close(pipes.fd[i]);
	}
	rc = first_rc ? first_rc : rc;
	for (size_t i = 1; i < count; i++) {
		const int one = finish_step(&calls[i], step, &children[i]);

		rc = rc ? rc : one;
	}
	return rc;
}
