/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/remote/audit.h"

#include <string.h>
#include <strings.h>

#include "mgmt/cairnctl/remote/remote_scope.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/import/redis/redis_url.h"
#include "mgmt/os/waiter.h"

#define ANSWER_MS  3000u
#define POLL_MS	   2u
#define NAME_BYTES 31u
#define TRUNCATED  " [truncated]"

static bool is_plain(char c)
{
	return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
	       c == '-' || c == '.' || c == '_';
}

bool audit_name_ok(const char *name)
{
	size_t n = 0;

	while (is_plain(name[n]) || name[n] == '@' || name[n] == '+')
		n++;
	return n > 0 && n <= NAME_BYTES && name[n] == '\0';
}

/* add: a word, cut where there is no more room. */
static void add(char out[AUDIT_TEXT_BYTES], const char *before, const char *word)
{
	size_t n = strlen(out);

	if ((size_t)snprintf(out + n, AUDIT_TEXT_BYTES - n, "%s%s", before, word) >=
	    AUDIT_TEXT_BYTES - n)
		memcpy(out + AUDIT_TEXT_BYTES - sizeof(TRUNCATED), TRUNCATED, sizeof(TRUNCATED));
}

/* Returns true if the argument may contain a password, although it is not a VALUE. */
static bool may_hold_password(const struct ctl_call *call, unsigned index)
{
	if (!args_has_trait(call, CTL_REDIS_COMMAND))
		return remote_scope_has_url(call);
	/* A user may have quoted several words as one argument. */
	return strpbrk(call->argument[0], " \t\n") ||
	       (index > 0 && strcasecmp(call->argument[0], "auth") == 0) ||
	       (index > 0 && strcasecmp(call->argument[0], "acl") == 0 &&
		strpbrk(call->argument[index], " \t\n<>"));
}

/* describe: the command line without what is stored: that may be a secret. */
static void describe(const struct ctl_call *call, char out[AUDIT_TEXT_BYTES])
{
	const char *name = call->command->arguments;
	bool rest_hidden = false;

	out[0] = '\0';
	add(out, "", call->command->path);
	for (unsigned i = 0; i < call->argument_count; i++) {
		rest_hidden |= strcmp(name, "[VALUE...]") == 0 || strncmp(name, "RECORD", 6) == 0 ||
			       may_hold_password(call, i);
		add(out, " ",
		    rest_hidden || strncmp(name, "VALUE", 5) == 0 ? "..." : call->argument[i]);
		name += strcspn(name, " ");
		name += strspn(name, " ");
	}
	for (unsigned i = 0; i < call->option_count; i++) {
		add(out, " --", call->option[i]->name);
		if (call->option[i]->value && strcmp(call->option[i]->name, "value-is") != 0 &&
		    !redis_url_is(call->value[i]))
			add(out, " ", call->value[i]);
	}
}

/* encode: for a URL. */
static void encode(const char *text, char *out, size_t bytes)
{
	size_t n = 0;

	for (; *text && n + 4 < bytes; text++)
		n += (size_t)snprintf(out + n, bytes - n, is_plain(*text) ? "%c" : "%%%02X",
				      (unsigned char)*text);
	out[n] = '\0';
}

/*
 * is_own_record: the service that does it has the name, and takes it down itself: to restart a
 * machine, or to take its system back, is the cure when cairnd does not run.
 */
static bool is_own_record(const struct ctl_call *call)
{
	/* A new machine runs no cairnd. The step "keys" reveals secrets, and runs on a member. */
	if (args_has_trait(call, CTL_PROVISIONING_STEP))
		return call->argument_count == 0 || strcmp(call->argument[0], "keys") != 0;
	return args_has_trait(call, CTL_APPLIANCE);
}

/* is_kept: on the disk: a power cut must not leave a change that nobody has made. */
static bool is_kept(const char *socket, const json_t *record, char error[HTTP_CLIENT_ERROR_BYTES])
{
	struct waiter waiter = waiter_start(ANSWER_MS, POLL_MS);
	bool kept = false;
	char path[64];
	json_t *body;
	long status;

	snprintf(path, sizeof(path), CTL_PATH_AUDIT "?record=%" JSON_INTEGER_FORMAT,
		 json_integer_value(record));
	do {
		if (http_client_request(socket, path, false, ANSWER_MS, &status, &body, error) < 0)
			return false;
		kept = json_is_true(json_object_get(body, "kept"));
		json_decref(body);
	} while (!kept && waiter_pause(&waiter));
	if (!kept)
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, "its log is stalled or cannot be written");
	return kept;
}

/* take_down: true: that cairnd has it on record. */
static bool take_down(const char *socket, const char *path, char error[HTTP_CLIENT_ERROR_BYTES])
{
	long status = 0;
	json_t *body;
	bool done;

	if (http_client_request(socket, path, true, ANSWER_MS, &status, &body, error) < 0)
		return false;
	done = status / 100 == 2;
	if (!done)
		snprintf(error, HTTP_CLIENT_ERROR_BYTES, "%s",
			 ask_text(json_object_get(body, CTL_FIELD_ERROR), CTL_FIELD_TEXT,
				  "it has refused the record"));
	done = done && is_kept(socket, json_object_get(body, "record"), error);
	json_decref(body);
	return done;
}

int audit_record(const struct ctl_call *call, const char *name)
{
	char text[AUDIT_TEXT_BYTES], error[HTTP_CLIENT_ERROR_BYTES] = "cairnd is not running";
	char what[3 * AUDIT_TEXT_BYTES], who[100], path[sizeof(what) + sizeof(who) + 32];
	const char *socket = "";
	bool done = false, own = is_own_record(call);
	json_t *sockets;
	int rc = CTL_EXIT_OK;

	if (own)
		sockets = ask_host_sockets();
	else
		rc = ask_sockets(call, &sockets);
	if (rc)
		return rc;
	describe(call, text);
	encode(text, what, sizeof(what));
	encode(name, who, sizeof(who));
	snprintf(path, sizeof(path), CTL_PATH_AUDIT "?by=%s&text=%s", who, what);
	/* One of them is enough. */
	for (size_t i = 0; i < json_array_size(sockets) && !done; i++) {
		socket = json_string_value(json_array_get(sockets, i));
		done = take_down(socket, path, error);
	}
	if (!done && !own)
		rc = output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0908",
				 "start or upgrade cairnd on that machine, and check its disk",
				 "cannot write the audit record ('%s': %s); nothing was done",
				 socket, error);
	json_decref(sockets);
	return rc;
}
