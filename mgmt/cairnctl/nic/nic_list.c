/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/nic/nic_list.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cairnctl/nic/nic.h"
#include "mgmt/cli/ask.h"
#include "replication/core/base.h"

static json_t *text_or_null(const char *text)
{
	return text && text[0] ? json_string(text) : json_null();
}

static json_t *number_or_null(int64_t n, bool known)
{
	return known ? json_integer(n) : json_null();
}

/* The node whose [net] device is this port, in any of its names; NULL: none that runs here. */
static const char *node_at(const struct status_set *answers, const struct nic *nic)
{
	STATUS_SET_FOREACH (answer, answers) {
		const char *name = strchr(answer->dataplane.device, ':');

		if (name && name[1] &&
		    (strcmp(name + 1, nic->address) == 0 || strcmp(name + 1, nic->interface) == 0))
			return answer->node.name;
	}
	return NULL;
}

static json_t *nic_json(const struct nic *nic, const char *node)
{
	json_t *missing = json_array();

	for (uint32_t i = 0; i < nic->lack_count; i++)
		json_array_append_new(missing, json_pack("{s:s, s:s}", "what", nic->lack[i].what,
							 "cure", nic->lack[i].cure));
	return json_pack(
		"{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "device",
		text_or_null(nic->device), "interface", text_or_null(nic->interface), "address",
		text_or_null(nic->address), "driver", text_or_null(nic->kernel), "dpdk_driver",
		text_or_null(nic->dpdk), "link",
		nic->link < 0 ? json_null() : json_string(nic->link ? "up" : "down"), "speed_mbits",
		number_or_null(nic->speed_mbits, nic->speed_mbits != 0), "mac",
		text_or_null(nic->mac), "queues", number_or_null(nic->queues, nic->queues != 0),
		"numa_node", number_or_null(nic->numa, nic->numa >= 0), "carries",
		text_or_null(nic->carries), "node", text_or_null(node), "missing", missing);
}

static json_t *link_text(const struct nic *nic)
{
	if (nic->link < 0)
		return json_null();
	if (nic->link == 0 || nic->speed_mbits == 0)
		return json_string(nic->link ? "up" : "down");
	return nic->speed_mbits % 1000 == 0 ? json_sprintf("%" PRId64 "G", nic->speed_mbits / 1000)
					    : json_sprintf("%" PRId64 "M", nic->speed_mbits);
}

static json_t *nic_row(const struct nic *nic, const char *node)
{
	char what[NIC_LACKS_MAX * (sizeof(nic->lack[0].what) + 2)] = "";
	json_t *used = node ? json_sprintf("node %s", node) : text_or_null(nic->carries);

	for (size_t i = 0, n = 0; i < nic->lack_count; i++)
		n += (size_t)snprintf(what + n, sizeof(what) - n, "%s%s", i ? ", " : "",
				      nic->lack[i].what);
	return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "PORT",
			 text_or_null(nic->interface[0] ? nic->interface : nic->address), "DEVICE",
			 text_or_null(nic->device), "DRIVER", text_or_null(nic->kernel), "DPDK",
			 text_or_null(nic->dpdk), "LINK", link_text(nic), "MAC",
			 text_or_null(nic->mac), "QUEUES",
			 number_or_null(nic->queues, nic->queues != 0), "NUMA",
			 number_or_null(nic->numa, nic->numa >= 0), "USED", used, "MISSING",
			 text_or_null(what));
}

static void advise(const struct nic *nic, bool in_use)
{
	for (uint32_t i = 0; i < nic->lack_count; i++)
		if (!in_use ||
		    (!nic->interface[0] && strcmp(nic->lack[i].what, NIC_LACK_PAGES) != 0))
			output_note("%s needs %s: %s",
				    nic->interface[0] ? nic->interface : nic->address,
				    nic->lack[i].what, nic->lack[i].cure);
}

int nic_list_list(const struct ctl_call *call)
{
	static const char *const columns[] = { "PORT", "DEVICE",  "DRIVER", "DPDK",
					       "LINK", "MAC",	  "QUEUES", "NUMA",
					       "USED", "MISSING", NULL };
	struct nic *nics = calloc(NIC_PORTS_MAX, sizeof(*nics));
	json_t *sockets = ask_host_sockets(), *rows = json_array();

	must(nics != NULL && rows != NULL);
	const struct status_set *answers = ask_statuses(sockets);
	uint32_t count = nic_scan("", nics);

	for (uint32_t i = 0; i < count; i++) {
		const char *node = node_at(answers, &nics[i]);

		json_array_append_new(rows, call->format == CTL_JSON ? nic_json(&nics[i], node)
								     : nic_row(&nics[i], node));
	}
	int rc = CTL_EXIT_OK;

	if (call->format == CTL_JSON) {
		rc = output_json("cairn.nics/1", json_pack("{s:O}", "nics", rows));
	} else {
		output_rows(call->format, call->no_header, columns, rows);
		rc = output_flush();
		for (uint32_t i = 0; i < count && call->format == CTL_TABLE; i++)
			advise(&nics[i], node_at(answers, &nics[i]) != NULL);
	}
	json_decref(rows);
	status_set_free(answers);
	json_decref(sockets);
	free(nics);
	return rc;
}
