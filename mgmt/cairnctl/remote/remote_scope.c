/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/remote/remote_scope.h"

#include <string.h>

#include "mgmt/cli/effect.h"
#include "mgmt/import/redis/redis_url.h"
#include "replication/core/base.h"

enum ctl_naming remote_scope_option(const struct ctl_option *option)
{
	static const struct {
		const char *name, *value;
		enum ctl_naming naming;
	} table[] = {
		{ "keys", "FILE", CTL_NAMES_INPUT },
		{ "password-file", "FILE", CTL_NAMES_INPUT },
		{ "from", "FILE|URL", CTL_NAMES_INPUT },
		{ "acked", "FILE", CTL_NAMES_FILE },
		{ "skipped", "FILE", CTL_NAMES_FILE },
		{ "cacert", "PEM", CTL_NAMES_MACHINE },
		{ "cert", "PEM", CTL_NAMES_MACHINE },
		{ "key", "PEM", CTL_NAMES_MACHINE },
		{ "socket", "PATH", CTL_NAMES_MACHINE },
		{ "file", "PATH", CTL_NAMES_MACHINE },
		{ "dir", "DIR", CTL_NAMES_MACHINE },
		{ "endpoints", "LIST", CTL_NAMES_MACHINE },
		/* Histories hold times of one machine's clock. */
		{ "record", "FILE", CTL_NAMES_HERE },
		{ "since", "FILE", CTL_NAMES_HERE },
		{ "config", "FILE", CTL_NAMES_HERE },
		{ "hosts", "LIST", CTL_NAMES_HERE },
	};

	for (size_t i = 0; i < ARRAY_LEN(table) && option->value; i++)
		if (strcmp(table[i].name, option->name) == 0 &&
		    strcmp(table[i].value, option->value) == 0)
			return table[i].naming;
	return CTL_NAMES_NOTHING;
}

const char *remote_scope_file(const struct ctl_call *call, enum ctl_naming naming)
{
	for (unsigned i = call->option_count; i > 0; i--)
		if (remote_scope_option(call->option[i - 1]) == naming)
			return call->value[i - 1];
	/* Only a first argument is ever a file. */
	if (naming == CTL_NAMES_INPUT && call->argument_count > 0 &&
	    strncmp(call->command->arguments + (call->command->arguments[0] == '['), "FILE", 4) ==
		    0)
		return call->argument[0];
	return NULL;
}

bool remote_scope_has_url(const struct ctl_call *call)
{
	return args_has_trait(call, CTL_URL_ARGUMENT) && redis_url_is(call->argument[0]);
}

static int check_option(const struct ctl_option *option, enum ctl_role role)
{
	enum ctl_naming naming = remote_scope_option(option);

	if (naming == CTL_NAMES_HERE)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0904",
				   "omit the option, or run the command on that machine",
				   "--%s cannot be used remotely", option->name);
	if (naming == CTL_NAMES_MACHINE && role != CTL_ROLE_NONE)
		return output_fail(CTL_EXIT_DENIED, "CAIRN-0905",
				   "omit the option; the remote machine uses its own setting",
				   "this SSH key is not allowed to use --%s", option->name);
	return CTL_EXIT_OK;
}

static bool writes_named_file(const struct ctl_call *call)
{
	return strncmp(call->command->arguments, "TO", 2) == 0 &&
	       strcmp(call->argument[0], "-") != 0;
}

static bool reads_several_files(const struct ctl_call *call)
{
	return strcmp(call->command->arguments, "FILE...") == 0 && call->argument_count > 1;
}

bool remote_scope_is_possible(const struct ctl_call *call)
{
	for (unsigned i = 0; i < call->option_count; i++)
		if (remote_scope_option(call->option[i]) >= CTL_NAMES_MACHINE)
			return false;
	return call->command->effect != CTL_HERE && !writes_named_file(call) &&
	       !reads_several_files(call);
}

/* check_files: one file can be read from there, and none be written by its name. */
static int check_files(const struct ctl_call *call)
{
	char cure[64];

	snprintf(cure, sizeof(cure), "cairnctl --host HOST %s - > FILE", call->command->path);
	if (writes_named_file(call))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0904", cure,
				   "'%s' cannot write a file on another machine",
				   call->command->path);
	if (reads_several_files(call))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0904", "run the command on that machine",
				   "'%s' accepts only one file when run remotely",
				   call->command->path);
	return CTL_EXIT_OK;
}

int remote_scope_check(const struct ctl_call *call, enum ctl_role role)
{
	const struct ctl_command *c = call->command;
	int rc = CTL_EXIT_OK;

	if (c->effect != CTL_LOOKS && c->effect != CTL_CHANGES)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0904",
				   "log in to the machine and run the command there",
				   "'%s' cannot be run remotely", c->path);
	if (effect_of(call) != CTL_LOOKS && role == CTL_ROLE_VIEWER)
		return output_fail(CTL_EXIT_DENIED, "CAIRN-0905",
				   "use an SSH key with the operator role",
				   "'%s' makes changes, but this SSH key is read-only", c->path);
	if (role != CTL_ROLE_NONE && remote_scope_has_url(call))
		return output_fail(
			CTL_EXIT_DENIED, "CAIRN-0905",
			"run the import on your own machine, with --endpoints instead of --host",
			"this SSH key is not allowed to connect to other servers");
	if (args_has_trait(call, CTL_URL_IN_FROM) && args_option(call, "from") &&
	    redis_url_is(args_option(call, "from")))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0904",
				   "run the command on that machine, or pass an RDB file",
				   "--from with a URL cannot be used remotely");
	rc = check_files(call);
	for (unsigned i = 0; !rc && i < call->option_count; i++)
		rc = check_option(call->option[i], role);
	return rc;
}
