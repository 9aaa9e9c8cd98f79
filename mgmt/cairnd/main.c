/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairnd: the control daemon of one node. Checks the configuration, runs the dataplane as a process
 * of its own and answers the API. It keeps no data: what it knows is the configuration and what the
 * dataplane's counters' file says, so it can die and come back at any time.
 *
 *   SIGTERM, SIGINT  stop the dataplane, then exit
 *   SIGQUIT          exit, the dataplane goes on serving
 *   SIGHUP           reload the [[peer]] blocks, [control] listen, [metrics], [redis] and [hosted]
 */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/port/hugepage.h"
#include "dataplane/port/netdev_device.h"
#include "mgmt/cairnd/daemon/daemon.h"
#include "mgmt/cairnd/node/config_machine.h"
#include "mgmt/cairnd/node/driver_args.h"
#include "mgmt/common/config_edit.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/machine.h"
#include "mgmt/common/pages.h"
#include "mgmt/common/version.h"
#include "mgmt/os/quote.h"

#define EDITS_MAX	128u
#define REFERENCE_BYTES 32768u

static void usage(FILE *out)
{
	fputs("usage: cairnd -c FILE [-n] [--dataplane PROGRAM] [--exit-on-failure]\n"
	      "  -c, --config FILE             node configuration file\n"
	      "  -n, --check                   check the configuration and exit\n"
	      "      --dataplane PROGRAM       path of cairn-dataplane (default: next to cairnd)\n"
	      "      --exit-on-failure         exit with code 1 if the dataplane fails "
	      "permanently\n"
	      "                                (default: keep running and report the failure)\n"
	      "      --set SETTING=VALUE       change a setting in the file and exit; repeatable\n"
	      "      --unset SETTING           remove a setting from the file and exit; "
	      "repeatable\n"
	      "      --show-config             print the effective settings and exit\n"
	      "      --print-config-reference  print every setting and its default\n"
	      "      --print-hugepages         print how many huge pages the node uses\n"
	      "      --recommend-shards        print a shard count that suits this machine's CPUs\n"
	      "      --foreground              ignored; cairnd always runs in the foreground\n"
	      "      --version                 print the version\n"
	      "  -h, --help                    show this help\n"
	      "Signals: TERM and INT stop the dataplane and exit. QUIT exits and leaves the\n"
	      "dataplane running. HUP reloads the [[peer]] blocks, [control] listen, [metrics],\n"
	      "[redis] and [hosted].\n"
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
	bool check, show, pages, exit_failed;
	uint32_t edit_count;
	struct {
		const char *name, *value; /* a NULL value removes the setting */
	} edit[EDITS_MAX];
};

static bool add_edit(struct options *o, char *text, bool has_value)
{
	char *equals = has_value ? strchr(text, '=') : NULL;

	if (o->edit_count == EDITS_MAX || (has_value && !equals)) {
		fprintf(stderr, "--set or --unset '%s': expected at most %u times SETTING=VALUE\n",
			text, EDITS_MAX);
		return false;
	}
	if (equals)
		*equals = '\0';
	o->edit[o->edit_count].name = text;
	o->edit[o->edit_count++].value = equals ? equals + 1 : NULL;
	return true;
}

/* show_config: one setting a line, as TOML, for scripts. */
static int show_config(const struct config *c)
{
	char name[64], value[CONFIG_PATH_BYTES * 2 + 64];

	for (uint32_t i = 0; i < config_key_count(); i++)
		printf("%s = %s\n", config_key_name(i, name),
		       config_key_value(c, i, value, sizeof(value)));
	for (uint32_t i = 0; i < c->peer_count; i++)
		if (c->peer[i].device[0] != 0)
			printf("peer.%u.device = %s\n", (unsigned)c->peer[i].id,
			       QUOTE_STRING(c->peer[i].device));
	return CTL_EXIT_OK;
}

static const struct option option_table[] = {
	{ "config", required_argument, NULL, 'c' },
	{ "check", no_argument, NULL, 'n' },
	{ "dataplane", required_argument, NULL, 'd' },
	{ "exit-on-failure", no_argument, NULL, 'e' },
	{ "foreground", no_argument, NULL, 'f' },
	{ "set", required_argument, NULL, 'S' },
	{ "unset", required_argument, NULL, 'U' },
	{ "show-config", no_argument, NULL, 'p' },
	{ "print-config-reference", no_argument, NULL, 'r' },
	{ "print-hugepages", no_argument, NULL, 'g' },
	{ "recommend-shards", no_argument, NULL, 's' },
	{ "version", no_argument, NULL, 'v' },
	{ "help", no_argument, NULL, 'h' },
	{ 0 },
};

/* Returns -1 to go on, or the exit code. */
static int parse_options(int argc, char **argv, struct options *o)
{
	int c;

	while ((c = getopt_long(argc, argv, "c:nh", option_table, NULL)) != -1) {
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
		case 'S':
		case 'U':
			if (!add_edit(o, optarg, c == 'S'))
				return CTL_EXIT_USAGE;
			break;
		case 'p':
			o->show = true;
			break;
		case 'g':
			o->pages = true;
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
	struct netdev_error error;
	struct problem problem;

	if (config_machine(c, file, &problem) < 0) {
		print_problem(&problem);
		if (config_machine_is_home(c))
			return CTL_EXIT_USAGE;
		fprintf(stderr,
			"  ignored: %s does not exist, so this file may be meant for another "
			"machine\n",
			c->node_data);
	} else {
		if (config_machine_lacks_port(c, file, &problem))
			print_problem(&problem);
		if (config_machine_lacks_memory(c, file, &problem))
			print_problem(&problem);
	}
	if (!config_is_udp(c) && config_machine_lacks_pages(c, &problem))
		print_problem(&problem);
	if (config_machine_lacks_cpu(c, &problem))
		print_problem(&problem);
	if (driver_args_check(c, &problem) < 0 || driver_args_are_ignored(c, &problem))
		print_problem(&problem);
	if (netdev_forwarding_check(c->net_device, c->net_address.ip, &error) < 0)
		fprintf(stderr, "warning: %s\n", error.text);
	if (c->timers_source == CONFIG_TIMERS_SHARED)
		fprintf(stderr,
			"note: the workers have no dedicated physical cores, so the node uses "
			"longer timers, with a lease of %u ms (see docs/guides/timers.md)\n",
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

/* The file stays as it is unless the result is valid. */
static int edit_file(const struct options *o, struct config *c)
{
	json_t *names = json_object();
	struct config_file f;
	struct problem p;
	int rc = config_file_open(&f, o->file, &p);
	char *text = rc == 0 && config_file_lock(&f, &p) == 0 ? config_file_read(f.path, &p) : NULL;

	rc = text ? 0 : -1;
	for (uint32_t i = 0; rc == 0 && i < o->edit_count; i++) {
		rc = config_edit(&text, o->file, o->edit[i].name, o->edit[i].value, &p);
		json_object_set_new(names, o->edit[i].name, json_null());
	}
	if (rc == 0)
		rc = config_edit_load(text, o->file, c, &p);
	if (rc == 0)
		rc = config_file_note_request(&f, names, &p);
	if (rc == 0)
		rc = config_file_write(&f, text, NULL, &p);
	if (rc < 0)
		print_problem(&p);
	config_file_close(&f);
	json_decref(names);
	free(text);
	return rc < 0 ? CTL_EXIT_USAGE : CTL_EXIT_OK;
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
	if (options.edit_count > 0)
		return edit_file(&options, &d.config);
	if (config_load(options.file, &d.config, &problem) < 0) {
		print_problem(&problem);
		return CTL_EXIT_USAGE;
	}
	if (options.show)
		return show_config(&d.config);
	if (options.pages) {
		printf("%llu\n",
		       (unsigned long long)pages_needed(&d.config, hugepage_default_bytes("")));
		return CTL_EXIT_OK;
	}
	if (options.check)
		return check_machine(&d.config, options.file);
	d.exit_failed = options.exit_failed;
	return daemon_run(&d, options.program);
}
