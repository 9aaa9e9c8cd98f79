/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/cli/bench_options.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/common/size.h"

bool bench_number(const char *option, const char *text, double min, double max, double *ret_value)
{
	char *end;
	double v = strtod(text, &end);

	if (end != text && (*end == 'k' || *end == 'm'))
		v *= *end++ == 'k' ? 1e3 : 1e6;
	if (end == text || *end || !(v >= min && v <= max)) {
		bench_fail(
			0,
			"--%s '%s': expected a number from %.10g to %.10g (suffix k or m allowed)",
			option, text, min, max);
		return false;
	}
	*ret_value = v;
	return true;
}

bool bench_size(const char *option, const char *text, uint64_t min, uint64_t max,
		uint64_t *ret_value)
{
	double v;

	if (!bench_number(option, text, (double)min, (double)max, &v))
		return false;
	if (v != (double)(uint64_t)v) {
		bench_fail(0, "--%s '%s': expected an integer", option, text);
		return false;
	}
	*ret_value = (uint64_t)v;
	return true;
}

bool bench_bytes(const char *option, const char *text, uint64_t min, uint64_t max,
		 uint64_t *ret_bytes)
{
	char *unit;
	uint64_t bytes;

	(void)strtod(text, &unit);
	if (unit != text && (!*unit || strcmp(unit, "k") == 0 || strcmp(unit, "m") == 0))
		return bench_size(option, text, min, max, ret_bytes);
	if (!size_parse(text, &bytes) || bytes < min || bytes > max)
		return bench_fail(
			0, "--%s '%s': expected a size from %" PRIu64 " to %" PRIu64 " bytes",
			option, text, min, max);
	*ret_bytes = bytes;
	return true;
}

bool bench_word(const char *option, const char *text, const char *a, const char *b, bool *ret_is_b)
{
	if (strcmp(text, a) != 0 && strcmp(text, b) != 0)
		return bench_fail(0, "--%s '%s': expected %s or %s", option, text, a, b);
	*ret_is_b = strcmp(text, b) == 0;
	return true;
}

bool bench_target(const char *text, const char **ret_lab_dir)
{
	if (strcmp(text, "lab") == 0)
		return true;
	if (strncmp(text, "lab:", 4) != 0 || !text[4])
		return bench_fail(0, "--target '%s': expected lab or lab:DIR", text);
	*ret_lab_dir = text + 4;
	return true;
}

int bench_options_read(int argc, char **argv, const struct bench_options *o, void *settings)
{
	struct options in = { .argc = argc,
			      .argv = argv,
			      .lists = { o->options },
			      .letters = "oh",
			      .abbreviated = true };
	enum options_result result;

	while ((result = options_next(&in)) == OPTIONS_FOUND) {
		if (in.option->letter == 'h') {
			fputs(o->help, stdout);
			exit(BENCH_EXIT_OK);
		}
		if (!o->parse(in.option->letter, in.value, settings))
			break;
	}
	if (result == OPTIONS_END)
		return in.argument_count;
	if (result != OPTIONS_FOUND)
		bench_fail(0, "'%s' %s", in.word, options_error(result));
	return bench_fail(-1, "see cairn-bench %s --help", argv[0]);
}

int bench_options_parse(int argc, char **argv, const struct bench_options *o, void *settings)
{
	int count = bench_options_read(argc, argv, o, settings);

	if (count > 0)
		bench_fail(0, "unexpected argument '%s': this command takes only options", argv[1]);
	return count == 0 ? BENCH_EXIT_OK : BENCH_EXIT_USAGE;
}
