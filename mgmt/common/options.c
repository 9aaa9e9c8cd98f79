/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/options.h"

#include <string.h>

/* Sets o->option to the option with this letter, or if the letter is 0, with this name. */
static enum options_result find(struct options *o, char letter, const char *name, size_t bytes)
{
	const struct ctl_option *longer = NULL;
	unsigned longer_count = 0;

	for (size_t i = 0; i < 2; i++) {
		for (const struct ctl_option *c = o->lists[i]; c && c->name; c++) {
			if (letter ? c->letter != letter : strncmp(c->name, name, bytes) != 0)
				continue;
			if (letter || c->name[bytes] == '\0') {
				o->option = c;
				return OPTIONS_FOUND;
			}
			longer = c;
			longer_count++;
		}
	}
	if (!o->abbreviated || longer_count == 0)
		return OPTIONS_UNKNOWN;
	o->option = longer_count == 1 ? longer : NULL;
	return o->option ? OPTIONS_FOUND : OPTIONS_AMBIGUOUS;
}

enum options_result options_read(struct options *o)
{
	const char *word = o->argv[o->index], *rest = word + 2, *value = NULL;
	enum options_result result = OPTIONS_UNKNOWN;

	o->word = word;
	o->option = NULL;
	if (word[1] == '-') {
		size_t bytes = strcspn(rest, "=");

		result = find(o, 0, rest, bytes);
		value = rest[bytes] ? rest + bytes + 1 : NULL;
	} else if ((!*rest || o->abbreviated) && (!o->letters || strchr(o->letters, word[1]))) {
		result = find(o, word[1], "", 0);
		value = *rest ? rest : NULL;
	}
	if (!o->option)
		return result;
	if (o->option->value && !value && o->index + 1 < o->argc)
		value = o->argv[++o->index];
	o->value = value ? value : "";
	if (o->option->value)
		return value ? OPTIONS_FOUND : OPTIONS_VALUE_MISSING;
	return value ? OPTIONS_VALUE_UNEXPECTED : OPTIONS_FOUND;
}

enum options_result options_next(struct options *o)
{
	bool ended = false;

	while (++o->index < o->argc) {
		char *word = o->argv[o->index];

		if (ended || word[0] != '-' || word[1] == '\0')
			o->argv[++o->argument_count] = word;
		else if (strcmp(word, "--") == 0)
			ended = true;
		else
			return options_read(o);
	}
	return OPTIONS_END;
}

const char *options_error(enum options_result result)
{
	return result == OPTIONS_VALUE_MISSING	    ? "needs a value"
	       : result == OPTIONS_VALUE_UNEXPECTED ? "takes no value"
	       : result == OPTIONS_AMBIGUOUS	    ? "abbreviates more than one option"
						    : "is an unknown option";
}
