/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-redis: the gateway for Redis clients (docs/guides/redis.md). cairnd starts it if the
 * [redis] section configures a listener. It stores no data.
 *
 * Signals:
 *   SIGTERM, SIGINT   finish the received commands, then exit
 *   SIGHUP            do the same and request a restart, if [redis] or the binary has changed
 */
#include <getopt.h>
#include <stdio.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/version.h"
#include "mgmt/redis/gateway/admin/command_info.h"
#include "mgmt/redis/server/server.h"

static int usage(FILE *out, int exit_code)
{
	fputs("usage: cairn-redis -c FILE\n"
	      "The gateway for Redis clients. cairnd normally starts it.\n"
	      "  -c, --config FILE  the node's configuration file\n"
	      "      --commands     list supported and unsupported commands and scripts\n"
	      "      --version      print the version\n"
	      "  -h, --help         print this help\n"
	      "Signals: TERM and INT finish the received commands and exit. HUP does the\n"
	      "same if the [redis] section or the binary has changed.\n"
	      "Exit codes: 0 success, 1 failure, 2 usage or configuration error, 9 restart.\n",
	      out);
	return exit_code;
}

static int print_commands(void)
{
	struct buffer text = { 0 };

	command_info_manual(&text);
	fwrite(text.data, 1, text.bytes, stdout);
	buffer_free(&text);
	return fflush(stdout) == 0 ? CTL_EXIT_OK : CTL_EXIT_FAILED;
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{ "config", required_argument, NULL, 'c' },
		{ "commands", no_argument, NULL, 'l' },
		{ "version", no_argument, NULL, 'v' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	static struct config config;
	const char *file = NULL;
	struct problem problem;

	for (int c; (c = getopt_long(argc, argv, "c:h", options, NULL)) != -1; file = optarg) {
		if (c == 'l')
			return print_commands();
		if (c == 'v')
			return printf("cairn-redis %s\n", version_text) < 0;
		if (c != 'c')
			return c == 'h' ? usage(stdout, CTL_EXIT_OK)
					: usage(stderr, CTL_EXIT_USAGE);
	}
	if (!file || optind != argc)
		return usage(stderr, CTL_EXIT_USAGE);
	log_start("cairn-redis");
	direct_set_role(WIRE_ROLE_GATEWAY);
	log_queue_hold();
	if (config_load(file, &config, &problem) < 0) {
		log_problem(LOG_LEVEL_ERROR, "start_failed", &problem);
		return CTL_EXIT_USAGE;
	}
	return server_run(&config);
}
