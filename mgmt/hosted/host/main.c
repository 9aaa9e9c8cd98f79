/* SPDX-License-Identifier: Apache-2.0 */
/* cairn-host: runs Valkey or Redis on a replicated log. hosted/report.h describes its interface. */
#include <getopt.h>
#include <stdio.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/version.h"
#include "mgmt/hosted/host/host.h"

static int usage(FILE *out, int exit_code)
{
	fputs("usage: cairn-host -c FILE -n NAME\n"
	      "Runs this node's server of a hosted database. cairnd normally starts it.\n"
	      "  -c, --config FILE  the node's configuration file\n"
	      "  -n, --name NAME    the database, as created with cairnctl hosted create\n"
	      "      --version      print the version\n"
	      "  -h, --help         print this help\n"
	      "Signals: TERM and INT hand the database over and exit. HUP does the same if\n"
	      "the [redis] or [hosted] section, the binary or the server program has changed.\n"
	      "Exit codes: 0 success, 1 failure, 2 usage or configuration error, 9 restart.\n",
	      out);
	return exit_code;
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{ "config", required_argument, NULL, 'c' },
		{ "name", required_argument, NULL, 'n' },
		{ "version", no_argument, NULL, 'v' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	static struct config config;
	const char *file = NULL, *name = NULL;
	struct problem problem;

	for (int c; (c = getopt_long(argc, argv, "c:n:h", options, NULL)) != -1;) {
		if (c == 'c')
			file = optarg;
		else if (c == 'n')
			name = optarg;
		else if (c == 'v')
			return printf("cairn-host %s\n", version_text) < 0;
		else
			return c == 'h' ? usage(stdout, CTL_EXIT_OK)
					: usage(stderr, CTL_EXIT_USAGE);
	}
	if (!file || !name || optind != argc)
		return usage(stderr, CTL_EXIT_USAGE);
	if (!hosted_name_is_valid(name)) {
		fprintf(stderr,
			"cairn-host: '%s' is not the name of a database; see cairnctl hosted "
			"list\n",
			name);
		return CTL_EXIT_USAGE;
	}
	log_start("cairn-host");
	direct_set_role(WIRE_ROLE_HOSTED);
	log_queue_hold();
	if (config_load(file, &config, &problem) < 0) {
		log_problem(LOG_LEVEL_ERROR, "start_failed", &problem);
		return CTL_EXIT_USAGE;
	}
	host_run(&config, name);
}
