/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Option parsing for cairn-bench. Given an invalid value, each parser prints an error with the
 * expected form and returns false.
 */
#ifndef CAIRN_PERF_BENCH_OPTIONS_H
#define CAIRN_PERF_BENCH_OPTIONS_H

#include <jansson.h>

#include "mgmt/cli/access_error.h"
#include "mgmt/cli/process.h"
#include "mgmt/common/options.h"
#include "perf/cli/cairn_bench.h"

/* Parse a number in min..max with an optional k or m suffix. bench_size requires an integer. */
bool bench_number(const char *option, const char *text, double min, double max, double *ret_value);
bool bench_size(const char *option, const char *text, uint64_t min, uint64_t max,
		uint64_t *ret_value);

/* Parses a size as size_parse does, except that k and m stand for 1,000 and 1,000,000. */
bool bench_bytes(const char *option, const char *text, uint64_t min, uint64_t max,
		 uint64_t *ret_bytes);

/* Accepts either of two keywords. */
bool bench_word(const char *option, const char *text, const char *a, const char *b, bool *ret_is_b);

/* Parses "lab" or "lab:DIR". Sets *ret_lab_dir only for the latter. */
bool bench_target(const char *text, const char **ret_lab_dir);

/* Looks up a context of cairnctl, and selects it and its credential in the environment. */
bool bench_context(const char *name, const char **ret_endpoints);

/* Sets argv[0] to cairnctl and runs it. Returns its JSON output, or NULL and the reason. */
json_t *bench_cairnctl(const char **argv, char error[ACCESS_ERROR_BYTES]);

struct bench_options {
	const char *help; /* printed by --help */
	const struct ctl_option *options;
	bool (*parse)(int option, const char *text, void *settings); /* handles one option */
};

/*
 * Parses a command's options, and moves its other arguments to argv[1] and onwards. Returns their
 * number, or -1 after printing an error. Only -o and -h are short options.
 */
int bench_options_read(int argc, char **argv, const struct bench_options *o, void *settings);

/* Likewise, for a command that takes only options. Returns BENCH_EXIT_OK or BENCH_EXIT_USAGE. */
int bench_options_parse(int argc, char **argv, const struct bench_options *o, void *settings);

#endif
