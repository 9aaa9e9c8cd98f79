/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/upgrade_report.h"

#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/output.h"
#include "mgmt/cli/pool.h"

static json_t *find(const json_t *report, const char *text)
{
	for (size_t i = 0; i < json_array_size(report); i++)
		if (strcmp(ask_text(json_array_get(report, i), CTL_FIELD_TEXT, ""), text) == 0)
			return json_array_get(report, i);
	return NULL;
}

void upgrade_report_add(const struct upgrade_node *n, enum upgrade_impact impact, const char *text,
			const char *fix)
{
	json_t *finding = find(n->report, text);

	if (!finding) {
		finding = json_pack("{s:b, s:s, s:s, s:[]}", "certain", impact == UPGRADE_BREAKS,
				    CTL_FIELD_TEXT, text, CTL_FIELD_CURE, fix, "hosts");
		json_array_append_new(n->report, finding);
	}
	json_array_append_new(json_object_get(finding, "hosts"), json_string(n->host));
}

static bool is_certain(const json_t *finding)
{
	return json_is_true(json_object_get(finding, "certain"));
}

static const char *host_list(const json_t *finding)
{
	const json_t *hosts = json_object_get(finding, "hosts");
	const char *list = "";

	for (size_t i = 0; i < json_array_size(hosts); i++)
		list = pool_text("%s%s%s", list, i ? ", " : "",
				 json_string_value(json_array_get(hosts, i)));
	return list;
}

void upgrade_report_print(const json_t *report)
{
	for (size_t i = 0; i < json_array_size(report); i++) {
		const json_t *finding = json_array_get(report, i);

		output_note("%s on %s: %s", is_certain(finding) ? "will break" : "may break",
			    host_list(finding), ask_text(finding, CTL_FIELD_TEXT, ""));
		output_note("  fix: %s", ask_text(finding, CTL_FIELD_CURE, ""));
	}
}

bool upgrade_report_breaks(const json_t *report)
{
	for (size_t i = 0; i < json_array_size(report); i++)
		if (is_certain(json_array_get(report, i)))
			return true;
	return false;
}
