/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairnd: the control daemon of one node. Checks the configuration, runs the dataplane as a process
 * of its own and answers the API. It keeps no data: what it knows is the configuration and what the
 * dataplane's counters' file says, so it can die and come back at any time.
 *
 *   SIGTERM, SIGINT  stop the dataplane, then exit
 *   SIGQUIT          exit, the dataplane goes on serving
 *   SIGHUP           read the [[peer]] blocks, [metrics] and [redis] anew
 */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/cairnd/config_machine.h"
#include "mgmt/cairnd/daemon.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/machine.h"
#include "mgmt/common/version.h"

#define REFERENCE_BYTES 32768u

void must_failed(const char *expression, const char *file, int line)
{
	log_event(LOG_LEVEL_ERROR, "abort", "expression=\"%s\" file=%s line=%d", expression, file,
		  line);
	abort();
}

static void usage(FILE *out)
{
	fputs("usage: cairnd -c FILE [-n] [--dataplane PROGRAM] [--exit-on-failure]\n"
	      "  -c, --config FILE             node configuration file\n"
	      "  -n, --check                   check the configuration and exit\n"
	      "      --dataplane PROGRAM       path of cairn-dataplane (default: next to cairnd)\n"
	      "      --exit-on-failure         exit with code 1 if the dataplane fails "
	      "permanently\n"
	      "                                (default: keep running and report the failure)\n"
	      "      --show-config             print the effective settings and exit\n"
	      "      --print-config-reference  print every setting and its default\n"
	      "      --recommend-shards        print a shard count that suits this machine's CPUs\n"
	      "      --foreground              ignored; cairnd always runs in the foreground\n"
	      "      --version                 print the version\n"
	      "  -h, --help                    show this help\n"
	      "Signals: TERM and INT stop the dataplane and exit. QUIT exits and leaves the\n"
	      "dataplane running. HUP reloads the [[peer]] blocks, [metrics] and [redis].\n"
	      "Exit codes: 0 success, 1 failure, 2 usage or configuration error.\n",
	      out);
}

static int print_reference(void)
{
	static char text[REFERENCE_BYTES];

	must(config_reference(text, sizeof(text)) < sizeof(text));
	fputs(text, stdout);
	return CTL_EXIT_OK;
}

struct options {
	const char *file, *program;
	bool check, show, exit_failed;
};

/* show_config: one setting a line, as TOML, for scripts. */
static int show_config(const struct config *c)
{
	char name[64], value[CONFIG_PATH_BYTES * 2 + 64];

	for (uint32_t i = 0; i < config_key_count(); i++)
		printf("%s = %s\n", config_key_name(i, name),
		       config_key_value(c, i, value, sizeof(value)));
	for (uint32_t i = 0; i < c->peer_count; i++)
		if (c->peer[i].device[0] != 0)
			printf("peer.%u.device = \"%s\"\n", (unsigned)c->peer[i].id,
			       c->peer[i].device);
	return CTL_EXIT_OK;
}

/* Returns -1 to go on, or the exit code. */
static int parse_options(int argc, char **argv, struct options *o)
{
	static const struct option table[] = {
		{ "config", required_argument, NULL, 'c' },
		{ "check", no_argument, NULL, 'n' },
		{ "dataplane", required_argument, NULL, 'd' },
		{ "exit-on-failure", no_argument, NULL, 'e' },
		{ "foreground", no_argument, NULL, 'f' },
		{ "show-config", no_argument, NULL, 'p' },
		{ "print-config-reference", no_argument, NULL, 'r' },
		{ "recommend-shards", no_argument, NULL, 's' },
		{ "version", no_argument, NULL, 'v' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	int c;

	while ((c = getopt_long(argc, argv, "c:nh", table, NULL)) != -1) {
		switch (c) {
		case 'c':
			o->file = optarg;
			break;
		case 'd':
			o->program = optarg;
			break;
		case 'n':
			o->check = true;
			break;
		case 'e':
			o->exit_failed = true;
			break;
		case 'f':
			break;
		case 'p':
			o->show = true;
			break;
		case 'r':
			return print_reference();
		case 's':
			printf("%u\n", config_machine_shards(machine_cpu_count("")));
			return CTL_EXIT_OK;
		case 'v':
			printf("cairnd %s\n", version_text);
			return CTL_EXIT_OK;
		case 'h':
			usage(stdout);
			return CTL_EXIT_OK;
		default:
			usage(stderr);
			return CTL_EXIT_USAGE;
		}
	}
	if (o->file && optind == argc)
		return -1;
	usage(stderr);
	return CTL_EXIT_USAGE;
}

static void print_problem(const struct problem *p)
{
	char code[16];

	fprintf(stderr, "%s [%s]\n  fix: %s\n", p->text, problem_code(p->id, code), p->cure);
}

/*
 * check_machine: --check, of a valid configuration. It may be meant for another machine, or for
 * this one before it has a data folder: then what is missing here is only said.
 */
static int check_machine(const struct config *c, const char *file)
{
	uint32_t shards = config_machine_shard_advice(c, machine_cpu_count(""));
	struct problem problem;

	if (config_machine(c, file, &problem) < 0) {
		print_problem(&problem);
		if (config_machine_is_home(c))
			return CTL_EXIT_USAGE;
		fprintf(stderr,
			"  ignored: %s does not exist, so this file may be meant for another "
			"machine\n",
			c->node_data);
	} else if (config_machine_lacks_port(c, file, &problem)) {
		print_problem(&problem);
	}
	if (!config_is_udp(c) && config_machine_lacks_pages(c, &problem))
		print_problem(&problem);
	if (config_machine_lacks_cpu(c, &problem))
		print_problem(&problem);
	if (c->timers_source == CONFIG_TIMERS_SHARED)
		fprintf(stderr,
			"note: this is a virtual machine or has a CPU limit, so the node uses "
			"longer timers, with a lease of %u ms (see docs/operations/timers.md)\n",
			(unsigned)(c->timers_lease_us / 1000));
	if (shards != 0)
		fprintf(stderr,
			"note: the default shard count permanently limits this machine to %u "
			"workers\n"
			"  fix: for a new cluster, set [cluster] shards = %u on every node before "
			"formatting\n",
			CONFIG_SHARDS_DEFAULT, shards);
	printf("%s: ok\n", file);
	return CTL_EXIT_OK;
}

int main(int argc, char **argv)
{
	static struct daemon d;
	struct options options = { .program = "" };
	struct problem problem;
	int exit_code = parse_options(argc, argv, &options);

	if (exit_code >= 0)
		return exit_code;
	log_start("cairnd");
	if (config_load(options.file, &d.config, &problem) < 0) {
		print_problem(&problem);
		return CTL_EXIT_USAGE;
	}
	if (options.show)
		return show_config(&d.config);
	if (options.check)
		return check_machine(&d.config, options.file);
	d.exit_failed = options.exit_failed;
	return daemon_run(&d, options.program);
}
