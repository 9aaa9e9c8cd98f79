/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/lab/lab.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/add_node.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/fit.h"
#include "mgmt/lab/lab_backup.h"
#include "mgmt/lab/lab_folder.h"
#include "mgmt/lab/lab_keys.h"
#include "mgmt/lab/lab_links.h"
#include "mgmt/lab/lab_nodes.h"
#include "mgmt/lab/lab_options.h"
#include "mgmt/lab/lab_process.h"
#include "mgmt/lab/lab_state.h"
#include "mgmt/os/clock.h"
#include "mgmt/os/quote.h"
#include "replication/core/time_units.h"

#define STOP_MS	  5000u
#define SWITCH_MS 20000u
#define START_NS  60000000000ull

/* Signals every process of a program, or of one node's; returns how many there were. */
static unsigned stop_program(const char *dir, enum lab_program program, uint32_t nodes, int signal)
{
	struct lab_processes found;
	unsigned count = 0;
	bool mine;

	lab_process_find(dir, &found);
	for (unsigned i = 0; i < found.count; i++) {
		struct lab_process *p = &found.process[i];

		mine = p->program == program &&
		       (p->node == LAB_NODE_NONE || (nodes >> p->node & 1));
		p->node = mine ? p->node : -2;
		if (mine && lab_process_signal(p, signal) == 0)
			count++;
	}
	for (unsigned i = 0; i < found.count; i++) {
		struct lab_process *p = &found.process[i];

		if (p->node == -2 || lab_process_wait(p, STOP_MS))
			continue;
		lab_process_signal(p, SIGKILL);
		lab_process_wait(p, STOP_MS);
	}
	lab_process_release(&found);
	return count;
}

/* The daemons first: they would start their dataplanes again. */
static unsigned stop_all(const char *dir, int signal)
{
	unsigned count = stop_program(dir, LAB_DAEMON, LAB_ALL_NODES, signal);

	count += stop_program(dir, LAB_HOST, LAB_ALL_NODES, signal);
	count += stop_program(dir, LAB_REDIS, LAB_ALL_NODES, signal);
	count += stop_program(dir, LAB_DATAPLANE, LAB_ALL_NODES, signal);
	return count + stop_program(dir, LAB_SWITCH, LAB_ALL_NODES, signal);
}

static int bring_up(const struct ctl_call *call, struct lab *lab, struct backup_load *backup)
{
	uint64_t patience = START_NS;
	uint32_t all = (1u << lab->nodes) - 1;
	int rc = args_duration(call, "wait", (struct ctl_range) { 1000000, 3600000000000ull },
			       &patience);

	if (!rc)
		rc = lab_state_save(lab);
	if (!rc)
		rc = lab_state_make_run(lab);
	if (!rc)
		rc = lab_state_save(lab); /* with the folder to remove */
	if (!rc)
		rc = lab_keys_create(call, lab);
	if (!rc)
		rc = lab_nodes_create(lab, all);
	if (!rc)
		rc = backup->source ? lab_backup_format(lab, backup) : lab_nodes_format(lab, all);
	if (!rc && lab_state_has_namespaces(lab))
		rc = lab_links_up(lab);
	if (!rc && lab_state_has_switch(lab))
		rc = lab_nodes_switch(lab, SWITCH_MS);
	if (!rc)
		rc = lab_state_save(lab); /* with the gateway's ports */
	if (!rc)
		rc = lab_nodes_add_redis(lab, all);
	if (!rc)
		rc = lab_nodes_start(lab, all);
	if (!rc)
		rc = lab_nodes_wait(lab, all, true, patience / 1000000);
	lab->up = true;
	if (!rc)
		rc = lab_state_save(lab);
	if (rc || !backup->source)
		return rc;
	rc = lab_backup_finish(lab, backup);
	return rc ? rc : lab_nodes_wait(lab, all, true, patience / NSEC_PER_MSEC);
}

/* The endpoint as libcairn and --endpoints accept it. */
static const char *client_endpoint(const struct lab *lab, uint32_t node, char out[LAB_PATH_BYTES])
{
	char address[32];

	lab_state_endpoint(lab, node, address);
	snprintf(out, LAB_PATH_BYTES, "%s%s", lab_state_has_switch(lab) ? "gw:" : "", address);
	return out;
}

static void print_endpoints(const struct lab *lab, bool secure)
{
	char endpoint[LAB_PATH_BYTES], redis[LAB_PATH_BYTES], credential[LAB_PATH_BYTES];

	fputs("UDP clients:   CAIRN_ENDPOINTS=", stderr);
	for (uint32_t i = 0; i < lab->nodes; i++)
		fprintf(stderr, "%s%s", i ? "," : "",
			QUOTE_WORD(client_endpoint(lab, i, endpoint)));
	if (secure)
		fprintf(stderr, " CAIRN_KEY=%s", QUOTE_WORD(lab_keys_credential(lab, credential)));
	fputc('\n', stderr);
	if (!lab_state_has_namespaces(lab))
		output_note("Monitoring:    cairnctl top, or http://%s/",
			    lab_state_metrics(lab, 0, endpoint));
	lab_state_redis(lab, 0, redis);
	if (lab_state_has_namespaces(lab))
		output_note("Redis clients: redis-cli -s %s", QUOTE_WORD(redis));
	else if (secure)
		output_note("Redis clients: %s, with a user from cairnctl app create NAME", redis);
	else
		output_note("Redis clients: redis-cli -h %.*s -p %u", (int)strcspn(redis, ":"),
			    redis, LAB_REDIS_PORT);
}

static int create_lab(const struct ctl_call *call, struct backup_load *backup)
{
	char dir[LAB_DIR_BYTES];
	uint64_t started = clock_now_ms();
	struct lab lab;
	int rc = lab_file_dir(call, dir);

	if (!rc)
		rc = lab_options_read(call, &lab, backup);
	if (!rc && args_option(call, "secure") && args_option(call, "no-auth"))
		rc = output_fail(CTL_EXIT_USAGE, "CAIRN-0703", "omit one of them",
				 "--secure and --no-auth are mutually exclusive");
	if (!rc && lab_state_has_namespaces(&lab))
		rc = lab_links_check(&lab);
	if (!rc)
		rc = lab_folder_prepare(dir);
	if (rc)
		return rc;
	memcpy(lab.dir, dir, sizeof(lab.dir));
	rc = bring_up(call, &lab, backup);
	if (rc) {
		stop_all(dir, SIGTERM);
		lab_links_down(&lab);
		output_note(
			"the directory '%s' was kept for inspection; cairnctl lab down removes it",
			dir);
		return rc;
	}
	if (call->format == CTL_JSON)
		return output_json("cairn.lab/1", lab_state_json(&lab));
	printf("%s\n", dir);
	output_note("%u node%s, %s engine, %s links, %u shard%s, durability %s, up in %.1f s",
		    lab.nodes, lab.nodes == 1 ? "" : "s", lab.engine, lab_state_links(&lab),
		    lab.shards, lab.shards == 1 ? "" : "s",
		    strcmp(lab.engine, "raft") == 0 ? "quorum" : "all",
		    (double)(clock_now_ms() - started) / 1000);
	print_endpoints(&lab, lab_keys_secure(call));
	return output_flush();
}

int lab_up(const struct ctl_call *call)
{
	struct backup_load backup = { 0 };
	int rc = create_lab(call, &backup);

	backup_load_close(&backup);
	return rc;
}

int lab_down(const struct ctl_call *call)
{
	char dir[LAB_DIR_BYTES];
	struct lab lab;
	unsigned count;
	int rc = lab_file_dir(call, dir);

	if (rc)
		return rc;
	if (!lab_file_exists(dir)) {
		if (access(dir, F_OK) < 0) {
			output_note("there is no lab in '%s'", dir);
			return CTL_EXIT_OK;
		}
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0509",
				   "specify the lab directory with --dir",
				   "'%s' is not a lab; nothing was removed", dir);
	}
	rc = lab_state_lock(dir);
	if (!rc)
		rc = lab_state_load(dir, &lab);
	if (rc)
		return rc;
	count = stop_all(dir, SIGTERM);
	lab_links_down(&lab);
	lab_folder_remove_run(&lab);
	output_note("%u processes stopped, '%s' removed", count, dir);
	return lab_folder_remove(dir);
}

/* The nodes that NODE|all means, as a bit set. */
static int read_nodes(const struct ctl_call *call, const struct lab *lab, uint32_t *ret_nodes)
{
	const char *text = call->argument_count ? call->argument[0] : "all";
	uint64_t node;

	*ret_nodes = (1u << lab->nodes) - 1;
	if (strcmp(text, "all") == 0)
		return CTL_EXIT_OK;
	if (!args_u64(text, &node) || node >= lab->nodes)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0523", NULL,
				   "this lab has no node '%s': use 0 to %u, or all", text,
				   lab->nodes - 1);
	*ret_nodes = 1u << node;
	return CTL_EXIT_OK;
}

int lab_kill(const struct ctl_call *call)
{
	const char *which = args_option(call, "only");
	bool daemon = !which || strcmp(which, "daemon") == 0;
	bool dataplane = !which || strcmp(which, "dataplane") == 0;
	bool redis = !which || strcmp(which, "redis") == 0;
	bool hosted = !which || strcmp(which, "hosted") == 0;
	unsigned count = 0;
	struct lab lab;
	uint32_t nodes;
	int rc = lab_state_load_locked(call, &lab);

	if (!rc)
		rc = read_nodes(call, &lab, &nodes);
	if (!rc && !daemon && !dataplane && !redis && !hosted)
		rc = output_fail(CTL_EXIT_USAGE, "CAIRN-0524", NULL,
				 "--only '%s': use daemon, dataplane, redis or hosted", which);
	if (rc)
		return rc;
	/* The daemons first: they would start their dataplanes again. */
	if (daemon)
		count += stop_program(lab.dir, LAB_DAEMON, nodes, SIGKILL);
	if (hosted)
		count += stop_program(lab.dir, LAB_HOST, nodes, SIGKILL);
	if (dataplane)
		count += stop_program(lab.dir, LAB_DATAPLANE, nodes, SIGKILL);
	if (redis)
		count += stop_program(lab.dir, LAB_REDIS, nodes, SIGKILL);
	output_note("%u processes killed", count);
	return CTL_EXIT_OK;
}

static uint32_t running_nodes(const struct lab *lab, enum lab_program program)
{
	struct lab_processes found;
	uint32_t nodes = 0;

	lab_process_find(lab->dir, &found);
	for (unsigned i = 0; i < found.count; i++)
		if (found.process[i].program == program && found.process[i].node >= 0)
			nodes |= 1u << found.process[i].node;
	lab_process_release(&found);
	return nodes;
}

static bool switch_runs(const struct lab *lab)
{
	struct lab_processes found;
	pid_t pid;

	lab_process_find(lab->dir, &found);
	pid = lab_process_of(&found, LAB_SWITCH, LAB_NODE_NONE);
	lab_process_release(&found);
	return pid != 0;
}

int lab_start(const struct ctl_call *call)
{
	uint64_t patience = START_NS;
	struct lab lab;
	uint32_t nodes, all;
	int rc = args_duration(call, "wait", (struct ctl_range) { 1000000, 3600000000000ull },
			       &patience);

	if (!rc)
		rc = lab_state_load_locked(call, &lab);
	if (!rc)
		rc = read_nodes(call, &lab, &nodes);
	if (!rc && lab_state_has_switch(&lab) && !switch_runs(&lab))
		rc = lab_nodes_switch(&lab, SWITCH_MS);
	if (rc)
		return rc;
	all = (1u << lab.nodes) - 1;
	rc = lab_nodes_start(&lab, nodes & ~running_nodes(&lab, LAB_DAEMON));
	/* With a majority of them it serves; with fewer, nodes wait for the others. */
	uint32_t running = running_nodes(&lab, LAB_DATAPLANE) | running_nodes(&lab, LAB_DAEMON);
	bool majority = (uint32_t)__builtin_popcount(running & all) > lab.nodes / 2;
	if (!rc)
		rc = lab_nodes_wait(&lab, nodes, majority, patience / 1000000);
	return rc;
}

/* introduce: the others' daemons take down notices only from where they know a daemon to be. */
static int introduce(const struct lab *lab, uint32_t node)
{
	struct lab_processes found;
	int rc = lab_nodes_introduce(lab, node);

	lab_process_find(lab->dir, &found);
	for (unsigned i = 0; !rc && i < found.count; i++)
		if (found.process[i].program == LAB_DAEMON && found.process[i].node != (int)node)
			lab_process_signal(&found.process[i], SIGHUP);
	lab_process_release(&found);
	return rc;
}

/* A folder, a format to join, a process; it waits to be told who its cluster is. */
static int make_member(struct lab *lab, uint32_t node, uint64_t patience_ms)
{
	uint32_t bit = 1u << node;
	int rc;

	lab->nodes = node + 1;
	rc = lab_nodes_create(lab, bit);
	if (!rc)
		rc = lab_nodes_format(lab, bit);
	if (!rc && lab_state_has_namespaces(lab))
		rc = lab_links_add(lab, node);
	if (!rc)
		rc = lab_state_save(lab);
	if (!rc)
		rc = lab_nodes_add_redis(lab, bit);
	if (!rc)
		rc = lab_nodes_start(lab, bit);
	return rc ? rc : lab_nodes_wait(lab, bit, false, patience_ms);
}

int lab_add(const struct ctl_call *call)
{
	struct new_node add = { .witness = args_option(call, "witness") != NULL,
				.learner = args_option(call, "learner") != NULL,
				.replaces = -1 };
	uint64_t replaces = NODES_MAX, started = clock_now_ms();
	char name[16], address[16];
	struct lab lab;
	int rc = change_options(call);

	if (!rc)
		rc = lab_state_load_locked(call, &lab);
	if (!rc)
		rc = args_number(call, "replaces", (struct ctl_range) { 0, NODES_MAX - 1 },
				 &replaces);
	if (!rc && lab.nodes == lab.ports)
		rc = output_fail(CTL_EXIT_CONFLICT, "CAIRN-0528",
				 "create a lab with more --spare ports",
				 "all %u node ports of this lab are in use", lab.ports);
	if (rc)
		return rc;
	add.node = lab.nodes;
	add.replaces = replaces < NODES_MAX ? (int)replaces : -1;
	lab.witnesses |= (uint32_t)add.witness << add.node;
	snprintf(name, sizeof(name), "node%u", (unsigned)add.node);
	add.name = name;
	add.address = lab_state_address(&lab, (uint32_t)add.node, address);
	if (!add.witness)
		rc = fit_check(call,
			       &(struct fit_sizes) { lab.keys, lab.value_bytes, lab.wal_bytes,
						     lab.workers },
			       name);
	if (!rc)
		rc = make_member(&lab, (uint32_t)add.node, START_NS / 1000000);
	if (!rc)
		rc = introduce(&lab, (uint32_t)add.node);
	if (!rc)
		rc = add_node(call, &add);
	if (rc)
		return rc;
	output_note("node %u %s, %.1f s", (unsigned)add.node,
		    args_option(call, "no-wait") ? "addition committed" : "added",
		    (double)(clock_now_ms() - started) / 1000);
	return CTL_EXIT_OK;
}

static json_t *process_row(const struct lab *lab, const struct lab_processes *found,
			   enum lab_program program, int node)
{
	pid_t pid = lab_process_of(found, program, node);
	json_t *row = json_pack("{s:s, s:s}", "PROGRAM", lab_process_name(program), "STATE",
				pid ? "running" : "gone");
	char endpoint[LAB_PATH_BYTES];

	if (pid)
		json_object_set_new(row, "PID", json_integer(pid));
	if (node >= 0)
		json_object_set_new(row, "NODE", json_integer(node));
	if (node >= 0 && program == LAB_DATAPLANE)
		json_object_set_new(row, "ENDPOINT",
				    json_string(client_endpoint(lab, (uint32_t)node, endpoint)));
	if (program == LAB_REDIS)
		json_object_set_new(row, "ENDPOINT",
				    json_string(lab_state_redis(lab, (uint32_t)node, endpoint)));
	return row;
}

int lab_status(const struct ctl_call *call)
{
	static const char *const columns[] = {
		"PROGRAM", "NODE", "STATE", "PID", "ENDPOINT", NULL
	};
	json_t *rows = json_array(), *o;
	char dir[LAB_DIR_BYTES];
	struct lab_processes found;
	struct lab lab;
	int rc = lab_file_dir(call, dir);

	if (!rc)
		rc = lab_state_load(dir, &lab);
	if (rc) {
		json_decref(rows);
		return rc;
	}
	lab_process_find(dir, &found);
	if (lab_state_has_switch(&lab))
		json_array_append_new(rows, process_row(&lab, &found, LAB_SWITCH, LAB_NODE_NONE));
	for (uint32_t i = 0; i < lab.nodes; i++) {
		json_array_append_new(rows, process_row(&lab, &found, LAB_DAEMON, (int)i));
		json_array_append_new(rows, process_row(&lab, &found, LAB_DATAPLANE, (int)i));
	}
	for (uint32_t i = 0; i < lab.nodes && lab.redis; i++)
		json_array_append_new(rows, process_row(&lab, &found, LAB_REDIS, (int)i));
	lab_process_release(&found);
	if (call->format == CTL_JSON) {
		o = lab_state_json(&lab);
		json_object_set(o, "processes", rows);
		rc = output_json("cairn.lab/1", o);
	} else {
		output_note("lab '%s', links %s, fault %s", dir, lab_state_links(&lab), lab.fault);
		output_rows(call->format, call->no_header, columns, rows);
		rc = output_flush();
	}
	if (!rc && found.count < json_array_size(rows))
		rc = CTL_EXIT_FAILED;
	json_decref(rows);
	return rc;
}
