/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/context/credentials.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dataplane/auth/keyring.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/remote/remote.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/file.h"

#define LAST_LINE "\nend\n"
#define ANSWER_MS 10000u

bool credentials_are_issued(const struct ctl_call *call)
{
	const char *out = args_option(call, "out");
	bool uses_stdout = out && strcmp(out, "-") == 0;
	bool reissues_all =
		args_has_trait(call, CTL_REISSUES_CREDENTIALS) && args_option(call, "all");

	return !uses_stdout && (args_has_trait(call, CTL_ISSUES_CREDENTIAL) || reissues_all);
}

const char *credentials_name(const char *text)
{
	struct credential credential;
	uint32_t line;

	if (!text || credential_parse(text, strlen(text), &credential, &line))
		return NULL;
	return pool_text("%s", credential.name);
}

static int fail_write(const char *path, int error, const char *cure)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_CONTEXT_STORAGE, cure, "cannot write %s: %s",
			   path, strerror(error));
}

static const char *default_directory(const char *host)
{
	const char *const words[] = { "keys", "status", "-o", "json", NULL };
	struct process p = { .timeout_ms = ANSWER_MS };

	(void)hosts_run(host, words, &p);
	return pool_text("credentials-%" PRIu64, ask_number(pool_json(&p), "serial") + 1);
}

/* The secret is issued only once, so the destination must be known to be free and writable. */
static int check_destination(const char *path, bool is_directory)
{
	int rc = is_directory && rmdir(path) < 0 && errno != ENOENT ? -1 : mkdir(path, 0700);

	if (rc < 0)
		return fail_write(path, errno, "choose a new name with --out; nothing was changed");
	rmdir(path);
	return CTL_EXIT_OK;
}

static int run_captured(const struct ctl_call *call, const char *host, const char **ret_output)
{
	int output = memfd_create("credentials", MFD_CLOEXEC);
	int saved = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3), rc;

	*ret_output = NULL;
	if (output < 0 || dup2(output, STDOUT_FILENO) < 0)
		return fail_write("a temporary file", errno, NULL);
	rc = remote_run(call, host);
	(void)dup2(saved, STDOUT_FILENO);
	close(saved);
	if (lseek(output, 0, SEEK_SET) == 0)
		*ret_output = pool_read(output);
	close(output);
	return rc;
}

static int save(const char *path, const char *text)
{
	int rc =
		file_replace(path, text, (struct file_options) { .mode = 0600, .exclusive = true });

	if (rc < 0)
		return fail_write(path, -rc, "retire or remove the client, and issue it again");
	output_note("created %s; give it to the application and set CAIRN_KEY to its path", path);
	return CTL_EXIT_OK;
}

int credentials_run(struct ctl_call *call, const json_t *context, const char *host)
{
	static const struct ctl_option out = { .name = "out", .value = "PATH|-" };
	const char *path = args_option(call, "out"), *own = context_credential(context), *text,
		   *end;
	bool all = args_has_trait(call, CTL_REISSUES_CREDENTIALS);
	int rc, saved = CTL_EXIT_OK;

	if (!path)
		path = all ? default_directory(host) : pool_text("%s.key", call->argument[0]);
	own = own ? credentials_name(pool_read_file(own)) : NULL;
	rc = check_destination(path, all);
	if (!rc)
		rc = args_add(call, &out, "-");
	if (rc)
		return rc;
	rc = run_captured(call, host, &text);
	if (rc && rc != CTL_EXIT_UNKNOWN)
		return rc;
	for (; text && (end = strstr(text, LAST_LINE)); text = end + strlen(LAST_LINE)) {
		const char *one = pool_text("%.*s" LAST_LINE, (int)(end - text), text);
		const char *name = credentials_name(one);

		if (!name)
			continue;
		if (all)
			(void)mkdir(path, 0700);
		if (save(all ? pool_text("%s/%s.key", path, name) : path, one) ||
		    (!rc && own && strcmp(own, name) == 0 && context_save_credential(context, one)))
			saved = CTL_EXIT_FAILED;
	}
	return rc ? rc : saved;
}
