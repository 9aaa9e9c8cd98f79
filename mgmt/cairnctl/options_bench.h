/* SPDX-License-Identifier: Apache-2.0 */
/* The options of `bench report` and its hidden steps. Only the command table includes this file. */
#ifndef CAIRN_MGMT_CAIRNCTL_OPTIONS_BENCH_H
#define CAIRN_MGMT_CAIRNCTL_OPTIONS_BENCH_H

#include "mgmt/cairnctl/options.h"

/* clang-format off */
static const struct ctl_option options_bench_report[] = {
	{"save", "NAME", "write NAME.html and NAME.json (default cairn-bench-DATE-TIME)", 0},
	{"clients", "LIST", "SSH hosts that generate the load, or local (default: the nodes)", 0},
	{"threads", "N", "load threads on each of those machines (default 1)", 0},
	{"device", "DEVICE", "NIC with which the clients bypass the kernel", 0},
	{"addresses", "LIST", "an unused IP/PREFIX for each client's --device", 0},
	{"keys", "N", "number of keys (default 10000)", 0},
	{"value", "SIZE", "value size (default 64)", 0},
	{"secs", "N", "seconds of measurement at each rate (default 2)", 0},
	{"from", "N", "first rate, in operations per second (default 1000)", 0},
	{"to", "N", "highest rate (default: until the cluster saturates)", 0},
	{"yes", NULL, "do not ask before loading a cluster that is in use", 'y'},
	OPTION_HOSTS, OPTION_DIR, {0},
};

static const struct ctl_option options_bench_gateway[] = {
	{"op", "fill|set|get", "write each key once, or measure SET or GET", 0},
	{"prefix", "P", "prefix of the keys, which are not deleted", 0},
	{"connections", "N", "number of connections (default 1)", 0},
	{"pipeline", "N", "commands in flight on each connection (default 1)", 0},
	{"keys", "N", "number of keys (default 1)", 0},
	{"value", "SIZE", "value size (default 64)", 0},
	{"secs", "N", "seconds of measurement (default 1)", 0},
	{"rate", "N", "highest rate, in commands per second (default: unlimited)", 0},
	OPTION_DIR, OPTION_SOCKET, {0},
};

#define OPTION_PASSED(name) {name, "VALUE", "as for cairn-bench run", 0}
static const struct ctl_option options_bench_load[] = {
	{"endpoints", "LIST", "load these nodes, with the credential on standard input", 0},
	{"closed", NULL, "as for cairn-bench run", 0},
	OPTION_PASSED("address"), OPTION_PASSED("client"), OPTION_PASSED("device"),
	OPTION_PASSED("inflight"), OPTION_PASSED("keys"), OPTION_PASSED("op"),
	OPTION_PASSED("prefix"), OPTION_PASSED("preload"), OPTION_PASSED("rate"),
	OPTION_PASSED("secs"), OPTION_PASSED("seed"), OPTION_PASSED("start-after"),
	OPTION_PASSED("threads"), OPTION_PASSED("value"), OPTION_PASSED("warmup"), {0},
};
/* clang-format on */

#endif
