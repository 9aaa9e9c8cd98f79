/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/read_modes.h"

#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/common/ctl_proto.h"

static json_t *group_of(json_t *groups, const json_t *mode)
{
	json_t *group;
	size_t i;

	json_array_foreach(groups, i, group)
	{
		if (strcmp(ask_text(group, "text", ""), ask_text(mode, "text", "")) == 0)
			return group;
	}
	group = json_deep_copy(mode);
	json_object_set_new(group, "nodes", json_array());
	json_array_append_new(groups, group);
	return group;
}

json_t *read_modes_merge(const struct status_set *answers)
{
	json_t *groups = json_array();

	STATUS_SET_FOREACH (answer, answers) {
		const json_t *mode = answer->read_mode;

		if (json_is_object(mode))
			json_array_append_new(json_object_get(group_of(groups, mode), "nodes"),
					      json_string(answer->node.name));
	}
	return groups;
}

json_t *read_modes_text(const json_t *mode)
{
	json_t *names = json_string("");
	const json_t *name;
	size_t i;

	json_array_foreach(json_object_get(mode, "nodes"), i, name)
	{
		json_t *longer = json_sprintf("%s%s%s", json_string_value(names),
					      i == 0 ? "" : ", ", json_string_value(name));

		json_decref(names);
		names = longer;
	}
	json_t *text =
		json_sprintf("%s (%s)", ask_text(mode, "text", ""), json_string_value(names));

	json_decref(names);
	return text;
}
