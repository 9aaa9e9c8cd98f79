/* SPDX-License-Identifier: Apache-2.0 */
/* With abbreviations, the option parser reads every command line as getopt_long does. */
#include <getopt.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/common/options.h"

#define WORDS	   4
#define TEXT_BYTES 256

static const struct ctl_option table[] = {
	{ "output", "FORMAT", NULL, 'o' }, { "outdated", NULL, NULL, 'u' },
	{ "keys-max", "N", NULL, 'm' },	   { "keys", "N", NULL, 'k' },
	{ "help", NULL, NULL, 'h' },	   { 0 },
};
static const struct option reference[] = {
	{ "output", 1, NULL, 'o' }, { "outdated", 0, NULL, 'u' }, { "keys-max", 1, NULL, 'm' },
	{ "keys", 1, NULL, 'k' },   { "help", 0, NULL, 'h' },	  { 0 },
};

static void add(char text[TEXT_BYTES], int letter, const char *value)
{
	size_t used = strlen(text);

	snprintf(text + used, TEXT_BYTES - used, "%c(%s) ", letter, value ? value : "");
}

static void parse(int argc, char **argv, bool abbreviated, char text[TEXT_BYTES])
{
	struct options o = { .argc = argc,
			     .argv = argv,
			     .lists = { table },
			     .letters = "oh",
			     .abbreviated = abbreviated };
	enum options_result result;

	text[0] = '\0';
	while ((result = options_next(&o)) == OPTIONS_FOUND)
		add(text, o.option->letter, o.value);
	if (result != OPTIONS_END)
		add(text, result == OPTIONS_VALUE_MISSING ? ':' : '?', NULL);
	for (int i = 1; result == OPTIONS_END && i <= o.argument_count; i++)
		add(text, 'A', argv[i]);
}

static void parse_with_getopt(int argc, char **argv, char text[TEXT_BYTES])
{
	int c;

	text[0] = '\0';
	optind = 0;
	while ((c = getopt_long(argc, argv, ":o:h", reference, NULL)) != -1) {
		add(text, c, strchr("okm", c) ? optarg : NULL);
		if (c == '?' || c == ':')
			return;
	}
	for (int i = optind; i < argc; i++)
		add(text, 'A', argv[i]);
}

static void like_getopt(void **state)
{
	static const char *const words[] = {
		"word",	 "",	   "-",		"--",	  "-5",	     "-h",	  "-k",
		"-o",	 "-ojson", "--out",	"--outp", "--outd",  "--output=", "--outdated=1",
		"--key", "--keys", "--keys-=2", "--=1",	  "--other",
	};
	const unsigned count = sizeof(words) / sizeof(words[0]);
	char actual[TEXT_BYTES], expected[TEXT_BYTES];

	(void)state;
	unsetenv("POSIXLY_CORRECT");
	for (unsigned line = 0; line < count * count * count * count; line++) {
		char *argv[WORDS + 2] = { "program" }, *copy[WORDS + 2];

		for (unsigned i = 1, digits = line; i <= WORDS; i++, digits /= count)
			argv[i] = (char *)words[digits % count];
		memcpy(copy, argv, sizeof(argv));
		parse(WORDS + 1, argv, true, actual);
		parse_with_getopt(WORDS + 1, copy, expected);
		assert_string_equal(actual, expected);
	}
}

static void without_abbreviations(void **state)
{
	char text[TEXT_BYTES];

	(void)state;
	parse(5, (char *[]) { "program", "--keys=1", "-o", "json", "--outp" }, false, text);
	assert_string_equal(text, "k(1) o(json) ?() ");
	parse(2, (char *[]) { "program", "-ojson" }, false, text);
	assert_string_equal(text, "?() ");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(like_getopt),
		cmocka_unit_test(without_abbreviations),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
