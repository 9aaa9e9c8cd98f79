/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/access_error.h"

#include <errno.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/output.h"
#include "mgmt/common/error_id.h"
#include "replication/core/base.h"

enum { KEY_CHANGED, KEY_UNKNOWN, LOGIN, CONNECTION, TIMEOUT, PROGRAM, PERMISSION, OUTDATED };

static const struct {
	const char *text, *cure;
	const char *signs[2]; /* what OpenSSH prints */
} errors[] = {
	[KEY_CHANGED] = { "the SSH host key has changed",
			  "verify the new fingerprint on that machine, and only then remove the "
			  "old key with 'ssh-keygen -R HOST'",
			  { "IDENTIFICATION HAS CHANGED" } },
	[KEY_UNKNOWN] = { "the SSH host key is not trusted",
			  "run 'ssh HOST' once, and verify the fingerprint that it shows",
			  { "Host key verification failed" } },
	[LOGIN] = { "the SSH login was refused",
		    "check the user name and your SSH key until 'ssh HOST' works",
		    { "Permission denied (", "Too many authentication failures" } },
	[CONNECTION] = { "SSH cannot connect",
			 "check the host name, the network and the machine until 'ssh HOST' works",
			 { NULL } },
	[TIMEOUT] = { ACCESS_ERROR_TIMEOUT,
		      "check that 'ssh HOST' logs in without a prompt or a delay",
		      { NULL } },
	[PROGRAM] = { ERROR_REMOTE_INCOMPATIBLE,
		      "check that 'ssh HOST cairnctl version' works",
		      { NULL } },
	[PERMISSION] = { "no permission to use the node's control socket",
			 "add the user to the group cairn, or use sudo, which over SSH must work "
			 "without a password",
			 { NULL } },
	[OUTDATED] = { ACCESS_ERROR_OUTDATED,
		       "upgrade that machine to " FLOOR_VERSION
		       " first, with the cairnctl of that release",
		       { NULL } },
};

bool access_error_is_denied(const char *socket)
{
	if (socket)
		return access(socket, W_OK) < 0 && errno == EACCES;
	return access(CTL_RUNTIME_DEFAULT, R_OK | X_OK) < 0 && errno == EACCES;
}

int access_error_fail_denied(void)
{
	const struct passwd *user = getpwuid(geteuid());

	return output_fail(CTL_EXIT_DENIED, ERROR_SOCKET_DENIED, errors[PERMISSION].cure,
			   "%s as user '%s'", errors[PERMISSION].text, user ? user->pw_name : "?");
}

int access_error_fail_ssh(const char *host, const char *messages)
{
	/* As in "ssh: connect to host a port 22: Connection refused". */
	const char *cause = strrchr(messages, ':');
	size_t i = 0;

	while (i < CONNECTION && !strstr(messages, errors[i].signs[0]) &&
	       !(errors[i].signs[1] && strstr(messages, errors[i].signs[1])))
		i++;
	if (!cause || i != CONNECTION)
		cause = "";
	return output_fail(CTL_EXIT_UNREACHABLE, ERROR_SSH_FAILED, errors[i].cure,
			   "%s%.*s (host '%s'); nothing was done", errors[i].text,
			   (int)strcspn(cause, "\r\n"), cause, host);
}

int access_error_fail_outdated(const char *where, const char *reason)
{
	return output_fail(CTL_EXIT_UNREACHABLE, ERROR_BELOW_FLOOR, errors[OUTDATED].cure,
			   "'%s': %s; nothing was done", where, reason);
}

const char *access_error_find(const char *text)
{
	for (size_t i = 0; i < ARRAY_LEN(errors); i++)
		if (strstr(text, errors[i].text))
			return strstr(text, errors[i].text);
	return NULL;
}

const char *access_error_cure(const char *text)
{
	for (size_t i = 0; i < ARRAY_LEN(errors); i++)
		if (strstr(text, errors[i].text))
			return errors[i].cure;
	return NULL;
}

/* An access error follows what ssh has printed, which may start with a banner. */
const char *access_error_line(const struct process *p, char out[ACCESS_ERROR_BYTES])
{
	const char *line = p->error ? strerror(p->error) : access_error_find(p->errors);

	if (!line && !p->errors[0])
		line = "the command ended without a message";
	snprintf(out, ACCESS_ERROR_BYTES, "%.*s", ACCESS_ERROR_BYTES - 1, line ? line : p->errors);
	out[strcspn(out, line ? ";\r\n" : "\r\n")] = '\0';
	return out;
}
