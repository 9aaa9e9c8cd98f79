/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/nic/nic_status.h"

#include "mgmt/cli/ask.h"

static int print_table(const struct ctl_call *call, const json_t *ports)
{
	static const char *const columns[] = { "NODE",	   "DEVICE",   "ROLE", "LINK",	  "PEER",
					       "MTU",	   "RX",       "TX",   "RX_DROP", "TX_DROP",
					       "STEERING", "FALLBACK", NULL };
	static const char *const fields[] = { "node",	    "device",	  "role",      "link",
					      "peer",	    "mtu",	  "rx_frames", "tx_frames",
					      "rx_dropped", "tx_dropped", "steering",  "fallback" };
	json_t *rows = json_array();

	for (size_t i = 0; i < json_array_size(ports); i++) {
		json_t *row = json_object();

		for (size_t c = 0; columns[c]; c++)
			json_object_set(row, columns[c],
					json_object_get(json_array_get(ports, i), fields[c]));
		json_array_append_new(rows, row);
	}
	output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
	return output_flush();
}

static void add_ports(json_t *ports, const struct node_status *answer)
{
	const char *name = node_status_text_or(answer->node.name, answer->socket);
	const char *trouble = answer->trouble;
	json_t *own = answer->ports;

	if (json_array_size(own) == 0)
		output_note("%s: %s", name, trouble ? trouble : "the dataplane is not running");
	for (size_t i = 0; i < json_array_size(own); i++)
		json_object_set_new(json_array_get(own, i), "node", json_string(name));
	json_array_extend(ports, own);
}

int nic_status(const struct ctl_call *call)
{
	json_t *sockets;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	const struct status_set *answers = ask_statuses(sockets);
	json_t *ports = json_array();

	STATUS_SET_FOREACH (answer, answers)
		add_ports(ports, answer);
	if (answers->answered == 0)
		rc = ask_fail_silent(call);
	else if (call->format == CTL_JSON)
		rc = output_json("cairn.ports/1", json_pack("{s:O}", "ports", ports));
	else
		rc = print_table(call, ports);
	json_decref(ports);
	status_set_free(answers);
	json_decref(sockets);
	return rc;
}
