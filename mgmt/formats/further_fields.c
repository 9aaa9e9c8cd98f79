/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/formats/further_fields.h"

#include <strings.h>

static const char *const lease_names[] = { "lease", "session", NULL };
static const char *const ordinary_names[] = { "key",	      "value",		 "version",
					      "mod_revision", "create_revision", "ModifyIndex",
					      "CreateIndex",  "LockIndex",	 NULL };

static bool is_listed(const char *name, const char *const *names)
{
	while (*names && strcasecmp(*names, name) != 0)
		names++;
	return *names != NULL;
}

static bool is_empty(const json_t *value)
{
	return json_is_null(value) || (json_is_number(value) && json_number_value(value) == 0) ||
	       (json_is_string(value) && json_string_length(value) == 0);
}

struct further_fields further_fields_find(json_t *record)
{
	struct further_fields found = { 0 };
	const char *name;
	json_t *value;

	json_object_foreach(record, name, value)
	{
		if (is_empty(value) || is_listed(name, ordinary_names))
			continue;
		if (is_listed(name, lease_names))
			found.is_leased = true;
		else
			found.name = name;
	}
	return found;
}
