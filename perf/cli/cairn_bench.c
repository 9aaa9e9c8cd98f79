/* SPDX-License-Identifier: Apache-2.0 */
/* cairn-bench: load generator and qualification tool. */
#include "perf/cli/cairn_bench.h"
#include "mgmt/common/version.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

int bench_fail(int code, const char *format, ...)
{
	va_list args;

	fputs("cairn-bench: ", stderr);
	va_start(args, format);
	vfprintf(stderr, format, args);
	va_end(args);
	fputc('\n', stderr);
	return code;
}

struct command {
	const char *name;
	int (*run)(int argc, char **argv);
	const char *help; /* NULL: hidden */
};

static const struct command commands[] = {
	{ "run", bench_run, "generate load, verify every response and report latencies" },
	{ "sweep", bench_sweep, "raise the load until saturation and chart the latency" },
	{ "report", bench_report, "compare result files in one chart" },
	{ "client", bench_client, "measure the client-side CPU time per request" },
	{ "floor", bench_floor,
	  "measure this machine's minimum cost of a replicated durable write" },
	{ "latency", bench_latency, "compare durable write latency with that floor" },
	{ "core", bench_core, "measure throughput per CPU core" },
	{ "workers", bench_workers, "measure how a node scales with its workers" },
	{ "qualify", bench_qualify, "check this machine's hardware and report what to fix" },
	{ "floor-switch", bench_floor_switch, NULL },
	{ "floor-node", bench_floor_node, NULL },
};

static void print_help(FILE *out)
{
	fputs("usage: cairn-bench COMMAND [options]\n\n", out);
	for (size_t i = 0; i < ARRAY_LEN(commands); i++)
		if (commands[i].help)
			fprintf(out, "  %-8s %s\n", commands[i].name, commands[i].help);
	fputs("\ncairn-bench COMMAND --help lists the options of a command.\n", out);
}

int main(int argc, char **argv)
{
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (argc > 1 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "help") == 0)) {
		print_help(stdout);
		return BENCH_EXIT_OK;
	}
	if (argc > 1 && strcmp(argv[1], "--version") == 0) {
		printf("cairn-bench %s\n", version_text);
		return BENCH_EXIT_OK;
	}
	for (size_t i = 0; argc > 1 && i < ARRAY_LEN(commands); i++)
		if (strcmp(argv[1], commands[i].name) == 0)
			return commands[i].run(argc - 1, argv + 1);
	if (argc > 1)
		bench_fail(0, "unknown command '%s'", argv[1]);
	print_help(stderr);
	return BENCH_EXIT_USAGE;
}
