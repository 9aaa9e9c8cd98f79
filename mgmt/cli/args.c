/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/args.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cli/catalog.h"
#include "mgmt/common/edit_distance.h"
#include "mgmt/common/size.h"
#include "replication/core/base.h"

static const struct ctl_option common_options[] = {
	{ "output", "table|json|plain",
	  "output format (default: table on a terminal, otherwise plain)", 'o' },
	{ "no-header", NULL, "omit the header line", 'H' },
	{ "host", "[USER@]NAME", "run the command on this host over SSH (CAIRN_HOST)", 0 },
	{ "context", "NAME", "use this saved cluster, or lab or local (CAIRN_CONTEXT)", 0 },
	{ "help", NULL, "show this help", 'h' },
	{ 0 },
};

static const char *nearest_option(const struct ctl_command *command, const char *name)
{
	const struct ctl_option *lists[] = { command ? command->options : NULL, common_options };
	const char *best = NULL;
	unsigned best_distance = 4, d;

	for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
		for (const struct ctl_option *o = lists[l]; o && o->name; o++) {
			d = edit_distance(name, o->name);
			if (d < best_distance) {
				best_distance = d;
				best = o->name;
			}
		}
	}
	return best;
}

static const char *nearest_command(const struct ctl_command *table, const char *path)
{
	const char *best = NULL;
	unsigned best_distance = 4, d;

	for (; table->path; table++) {
		d = edit_distance(path, table->path);
		if (d < best_distance && !(table->traits & CTL_HIDDEN)) {
			best_distance = d;
			best = table->path;
		}
	}
	return best;
}

static const struct ctl_command *kv_command_find(const struct ctl_command *table, const char *verb)
{
	for (; table->path; table++)
		if (strncmp(table->path, "kv ", 3) == 0 && strcmp(table->path + 3, verb) == 0)
			return table;
	return NULL;
}

static const struct ctl_command *command_find(const struct ctl_command *table, const char *path)
{
	if (strcmp(path, "get") == 0 || strcmp(path, "put") == 0)
		return kv_command_find(table, path);
	for (; table->path; table++)
		if (strcmp(table->path, path) == 0)
			return table;
	return NULL;
}

static bool group_exists(const struct ctl_command *table, const char *group)
{
	size_t n = strlen(group);

	for (; table->path; table++)
		if (strncmp(table->path, group, n) == 0 && table->path[n] == ' ')
			return true;
	return false;
}

static int fail_option(const struct ctl_command *command, const char *word)
{
	const char *near = nearest_option(command, word + strspn(word, "-"));
	char cure[160];

	if (near)
		snprintf(cure, sizeof(cure), "did you mean --%s?", near);
	else if (strcmp(word, "--json") == 0)
		snprintf(cure, sizeof(cure), "did you mean -o json?");
	else
		snprintf(cure, sizeof(cure), "cairnctl help%s%s", command ? " " : "",
			 command ? command->path : "");
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0702", cure, "unknown option '%s'%s%s", word,
			   command ? " for " : "", command ? command->path : "");
}

static int fail_command(const struct ctl_command *table, const char *path)
{
	const struct ctl_command *kv = kv_command_find(table, path);
	const char *near = kv ? kv->path : nearest_command(table, path);
	char cure[160];

	if (near)
		snprintf(cure, sizeof(cure), "did you mean 'cairnctl %s'?", near);
	else
		snprintf(cure, sizeof(cure), "cairnctl help");
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0701", cure, "unknown command '%s'", path);
}

/* A word that starts with '-' but is data: "-" itself and negative numbers. */
static bool is_argument(const char *word)
{
	return word[0] != '-' || word[1] == '\0' || (word[1] >= '0' && word[1] <= '9');
}

int args_add(struct ctl_call *call, const struct ctl_option *option, const char *value)
{
	if (call->option_count == CTL_OPTIONS_MAX)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0703", "specify each option only once",
				   "more than %u options", CTL_OPTIONS_MAX);
	call->option[call->option_count] = option;
	call->value[call->option_count++] = value;
	return CTL_EXIT_OK;
}

/* One option at argv[*index]; moves *index past its value. */
static int parse_option(struct ctl_call *call, int argc, char **argv, int *index)
{
	const struct ctl_option *own = call->command ? call->command->options : NULL;
	struct options o = {
		.argc = argc, .argv = argv, .lists = { own, common_options }, .index = *index
	};
	enum options_result result = options_read(&o);

	*index = o.index;
	if (!o.option)
		return fail_option(call->command, o.word);
	if (result != OPTIONS_FOUND)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0703", NULL, "option --%s %s%s%s",
				   o.option->name, options_error(result),
				   o.option->value ? ": " : "",
				   o.option->value ? o.option->value : "");
	return args_add(call, o.option, o.value);
}

/* Finds the command from the leading words; *index is left at the first word after it. */
static int parse_path(struct ctl_call *call, int argc, char **argv, int *index)
{
	static char path[128];
	int i = *index;

	snprintf(path, sizeof(path), "%s", argv[i]);
	if (group_exists(call->table, path)) {
		if (i + 1 >= argc || !is_argument(argv[i + 1])) {
			call->argument[0] = path;
			call->argument_count = 1;
			call->help = i + 1 < argc && strcmp(argv[i + 1], "--help") == 0;
			if (call->help || i + 1 >= argc)
				*index = argc;
			return i + 1 >= argc || call->help ? CTL_EXIT_OK
							   : fail_option(NULL, argv[i + 1]);
		}
		snprintf(path + strlen(path), sizeof(path) - strlen(path), " %s", argv[++i]);
	}
	call->command = command_find(call->table, path);
	*index = i + 1;
	return call->command ? CTL_EXIT_OK : fail_command(call->table, path);
}

static int parse_common(struct ctl_call *call)
{
	const char *output = args_option(call, "output");

	call->help = call->help || args_option(call, "help");
	call->no_header = args_option(call, "no-header") != NULL;
	if (!output_format(output, &call->format))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0704", "use table, json or plain",
				   "unknown output format '%s'", output);
	return CTL_EXIT_OK;
}

static int check_count(const struct ctl_call *call, unsigned count)
{
	const struct ctl_command *c = call->command;
	char cure[200], most[24] = "";

	if (call->help || (count >= c->argument_min && count <= c->argument_max))
		return CTL_EXIT_OK;
	snprintf(cure, sizeof(cure), "usage: cairnctl %s%s%s", c->path, *c->arguments ? " " : "",
		 c->arguments);
	if (c->argument_max == CTL_ARGUMENTS_PROGRAM)
		snprintf(most, sizeof(most), " or more");
	else if (c->argument_max != c->argument_min)
		snprintf(most, sizeof(most), " to %u", c->argument_max);
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0705", cure,
			   "%s got %u argument%s, expected %u%s", c->path, count,
			   count == 1 ? "" : "s", c->argument_min, most);
}

static bool starts_program(const struct ctl_command *c, unsigned count)
{
	return c && c->argument_max == CTL_ARGUMENTS_PROGRAM && count == c->argument_min;
}

int args_parse(const struct ctl_command *table, int argc, char **argv, struct ctl_call *ret_call)
{
	struct ctl_call *call = ret_call;
	bool options_end = false, expects_program = false;
	unsigned count = 0;
	int i = 1, rc;

	memset(call, 0, sizeof(*call));
	call->table = table;
	while (i < argc && !is_argument(argv[i])) {
		rc = parse_option(call, argc, argv, &i);
		if (rc)
			return rc;
		i++;
	}
	if (i < argc) {
		rc = parse_path(call, argc, argv, &i);
		if (rc)
			return rc;
	}
	for (; i < argc; i++) {
		if (!options_end && strcmp(argv[i], "--") == 0) {
			options_end = true;
			expects_program = starts_program(call->command, count);
		} else if (!options_end && !is_argument(argv[i])) {
			rc = parse_option(call, argc, argv, &i);
			if (rc)
				return rc;
		} else if (starts_program(call->command, count)) {
			call->program = &argv[i];
			break;
		} else {
			if (count < CTL_ARGUMENTS_MAX)
				call->argument[count] = argv[i];
			count++;
		}
	}
	rc = parse_common(call);
	if (rc || !call->command)
		return rc;
	/* An empty shell variable must not turn a job into a lock that is held for ever. */
	if (expects_program && !call->program && !call->help)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0705",
				   "add the command, or remove '--' to hold until interrupted",
				   "%s got no command after '--'", call->command->path);
	call->argument_count = count < CTL_ARGUMENTS_MAX ? count : CTL_ARGUMENTS_MAX;
	return check_count(call, count);
}

bool args_has_trait(const struct ctl_call *call, enum ctl_trait trait)
{
	return call->command && (call->command->traits & trait) != 0;
}

const char *args_option(const struct ctl_call *call, const char *name)
{
	for (unsigned i = call->option_count; i > 0; i--)
		if (strcmp(call->option[i - 1]->name, name) == 0)
			return call->value[i - 1];
	return NULL;
}

bool args_u64(const char *text, uint64_t *ret_value)
{
	char *end;
	uint64_t value;

	if (*text < '0' || *text > '9')
		return false;
	errno = 0;
	value = strtoull(text, &end, 10);
	if (errno || *end)
		return false;
	*ret_value = value;
	return true;
}

struct suffix {
	const char *name;
	uint64_t factor;
};

static const struct suffix suffix_none[] = { { "", 1 }, { 0 } };
/* Only for printing limits. size_parse defines the accepted units. */
static const struct suffix suffix_bytes[] = {
	{ "", 1 }, { "KiB", 1024 }, { "MiB", 1024 * 1024 }, { "GiB", 1ull << 30 }, { 0 },
};
static const struct suffix suffix_time[] = {
	{ "us", 1000 },
	{ "ms", 1000000 },
	{ "s", 1000000000 },
	{ "m", 60000000000ull },
	{ "h", 3600000000000ull },
	{ "d", 86400000000000ull },
	{ 0 },
};

static bool parse_suffixed(const char *text, const struct suffix *suffixes, uint64_t *ret_value)
{
	size_t digits = strspn(text, "0123456789");
	uint64_t value;

	if (suffixes == suffix_bytes)
		return size_parse(text, ret_value);
	if (digits == 0 || digits > 19)
		return false;
	errno = 0;
	value = strtoull(text, NULL, 10);
	for (; suffixes->name; suffixes++)
		if (strcmp(text + digits, suffixes->name) == 0)
			return !errno &&
			       !__builtin_mul_overflow(value, suffixes->factor, ret_value);
	return false;
}

/* unit_text: a limit as the user would write it: "500ms", "8MiB". */
static const char *unit_text(const struct suffix *suffixes, uint64_t limit, char out[32])
{
	const struct suffix *best = suffixes;

	for (const struct suffix *s = suffixes; s->name; s++)
		if (s->factor > best->factor && s->name[0] != 'd' && limit != 0 &&
		    limit % s->factor == 0)
			best = s;
	snprintf(out, 32, "%" PRIu64 "%s", limit / best->factor, best->name);
	return out;
}

/* A limit that nobody means to reach says nothing. */
#define ENDLESS_NS (1000ull * 24 * 3600 * 1000000000)

static int fail_value(const char *name, const char *text, struct ctl_range range,
		      const struct suffix *suffixes)
{
	bool naked = *text && text[strspn(text, "0123456789")] == 0;
	char low[32], high[32], cure[96];
	uint64_t parsed;

	snprintf(cure, sizeof(cure), "use a value from %s to %s",
		 unit_text(suffixes, range.min, low), unit_text(suffixes, range.max, high));
	if (suffixes == suffix_time && range.max > ENDLESS_NS &&
	    !parse_suffixed(text, suffixes, &parsed))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0706",
				   "use a number with a unit, such as 30s, 10m or 2h",
				   "--%s '%s' is not a valid duration", name, text);
	if (suffixes == suffix_time && naked)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0706",
				   "add a unit (us, ms, s, m or h), as in 500ms or 5s",
				   "--%s '%s' has no unit", name, text);
	if (suffixes == suffix_none && !naked)
		return output_fail(
			CTL_EXIT_USAGE, "CAIRN-0706", cure,
			"--%s '%s' is not a whole number in plain digits, such as %s", name, text,
			unit_text(suffixes, min_u64(max_u64(1000000, range.min), range.max), low));
	if (suffixes == suffix_bytes && !naked && !size_parse(text, &parsed))
		return output_fail(
			CTL_EXIT_USAGE, "CAIRN-0706", cure,
			"--%s '%s' is not a size in whole bytes, such as %s", name, text,
			unit_text(suffixes, min_u64(max_u64(2048, range.min), range.max), low));
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0706", cure, "--%s '%s' is not %s", name, text,
			   suffixes == suffix_time    ? "a duration in the allowed range"
			   : suffixes == suffix_bytes ? "a size in the allowed range"
						      : "a number in the allowed range");
}

static int option_value(const struct ctl_call *call, const char *name, struct ctl_range range,
			const struct suffix *suffixes, uint64_t *value)
{
	const char *text = args_option(call, name);
	uint64_t parsed = 0;

	if (!text)
		return CTL_EXIT_OK;
	if (!parse_suffixed(text, suffixes, &parsed) || parsed < range.min || parsed > range.max)
		return fail_value(name, text, range, suffixes);
	*value = parsed;
	return CTL_EXIT_OK;
}

int args_number(const struct ctl_call *call, const char *name, struct ctl_range range,
		uint64_t *value)
{
	return option_value(call, name, range, suffix_none, value);
}

int args_bytes(const struct ctl_call *call, const char *name, struct ctl_range range,
	       uint64_t *value)
{
	return option_value(call, name, range, suffix_bytes, value);
}

bool args_time(const char *text, uint64_t *ret_ns)
{
	return parse_suffixed(text, suffix_time, ret_ns);
}

int args_duration(const struct ctl_call *call, const char *name, struct ctl_range range,
		  uint64_t *value_ns)
{
	return option_value(call, name, range, suffix_time, value_ns);
}

static void help_options(const struct ctl_option *options, FILE *out)
{
	char left[80];

	for (; options && options->name; options++) {
		snprintf(left, sizeof(left), "--%s%s%s", options->name, options->value ? " " : "",
			 options->value ? options->value : "");
		fprintf(out, "  %c%c %-26s %s\n", options->letter ? '-' : ' ',
			options->letter ? options->letter : ' ', left, options->help);
	}
}

static void help_command(const struct ctl_command *c, FILE *out)
{
	if (c->argument_max == CTL_ARGUMENTS_PROGRAM)
		fprintf(out, "usage: cairnctl %s [OPTIONS] %s\n", c->path, c->arguments);
	else
		fprintf(out, "usage: cairnctl %s%s%s [OPTIONS]\n", c->path,
			*c->arguments ? " " : "", c->arguments);
	fprintf(out, "\n%s.\n", c->summary);
	if (c->help)
		fprintf(out, "\n%s\n", c->help);
	fprintf(out, "\noptions:\n");
	help_options(c->options, out);
	help_options(common_options, out);
}

static void help_group(const struct ctl_command *table, const char *group, FILE *out)
{
	size_t n = strlen(group);

	fprintf(out, "usage: cairnctl %s COMMAND [ARGUMENTS] [OPTIONS]\n\n", group);
	for (; table->path; table++)
		if (strncmp(table->path, group, n) == 0 && table->path[n] == ' ' &&
		    !(table->traits & CTL_HIDDEN))
			fprintf(out, "  %-10s %s\n", table->path + n + 1, table->summary);
	fprintf(out, "\nRun 'cairnctl help %s COMMAND' for details.\n", group);
}

static void help_overview(FILE *out)
{
	fprintf(out, "usage: cairnctl COMMAND [ARGUMENTS] [OPTIONS]\n");
	for (const struct catalog_topic *t = catalog_topics; t->words; t++) {
		if (t->heading)
			fprintf(out, "\n%s:\n", t->heading);
		fprintf(out, "  %-21s %s\n", t->words, t->summary);
	}
	fprintf(out,
		"\nRun 'cairnctl help COMMAND' for its subcommands or options.\n"
		"Run 'cairnctl help PAGE' for a page of the manual that a message names.\n"
		"Exit codes: 0 success, 1 failure, 2 usage error, 3 not found, 4 denied,\n"
		"5 conflict, 6 unreachable, 7 outcome unknown, 8 warnings.\n");
}

int args_help(const struct ctl_command *table, const char *path, FILE *out)
{
	const struct ctl_command *c = path ? command_find(table, path) : NULL;

	if (c) {
		help_command(c, out);
		return CTL_EXIT_OK;
	}
	if (path && !group_exists(table, path))
		return fail_command(table, path);
	if (path)
		help_group(table, path, out);
	else
		help_overview(out);
	return CTL_EXIT_OK;
}

static json_t *dump_options(const struct ctl_option *options)
{
	json_t *list = json_array();
	json_t *o;

	for (; options && options->name; options++) {
		o = json_pack("{s:s, s:s?, s:s}", "name", options->name, "value", options->value,
			      "help", options->help);
		if (options->letter)
			json_object_set_new(o, "letter", json_stringn(&options->letter, 1));
		json_array_append_new(list, o);
	}
	return list;
}

static json_t *dump_command(const struct ctl_command *c)
{
	static const char *const effects[] = { [CTL_UNSAID] = "?",
					       [CTL_LOOKS] = "looks",
					       [CTL_CHANGES] = "changes",
					       [CTL_HERE] = "here" };

	return json_pack("{s:s, s:s, s:s, s:s?, s:o, s:i, s:i, s:s, s:b}", "path", c->path,
			 "arguments", c->arguments, "summary", c->summary, "help", c->help,
			 "options", dump_options(c->options), "argument_min", (int)c->argument_min,
			 "argument_max", (int)c->argument_max, "effect", effects[c->effect],
			 "hidden", (c->traits & CTL_HIDDEN) != 0);
}

void args_dump(const struct ctl_command *table, FILE *out)
{
	json_t *commands = json_array();
	json_t *whole;

	for (; table->path; table++)
		json_array_append_new(commands, dump_command(table));
	whole = json_pack("{s:s, s:o, s:o}", "schema", "cairn.commands/1", "commands", commands,
			  "common_options", dump_options(common_options));
	json_dumpf(whole, out, JSON_INDENT(2));
	fputc('\n', out);
	json_decref(whole);
}
