/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/lab/lab_options.h"

#include <errno.h>
#include <sys/random.h>

#include "mgmt/cli/backup_argument.h"
#include "mgmt/lab/lab_fault.h"

#define PORT_BASE 7400u

static int choose(const struct ctl_call *call, const char *name, const char *const *words,
		  const char **ret_word)
{
	const char *text = args_option(call, name);
	char list[96] = "";
	size_t n = 0;

	*ret_word = text ? text : words[0];
	for (size_t i = 0; words[i]; i++)
		if (strcmp(words[i], *ret_word) == 0)
			return CTL_EXIT_OK;
	for (size_t i = 0; words[i] && n < sizeof(list); i++)
		n += (size_t)snprintf(list + n, sizeof(list) - n, "%s%s", i ? ", " : "", words[i]);
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0706", NULL, "--%s '%s': use one of %s", name,
			   text, list);
}

/*
 * value_bytes: a quarter of the logs, as everywhere, so that a lab takes little memory and disk;
 * who asks for many keys gets room for them.
 */
static uint64_t value_bytes(const struct ctl_call *call, const struct lab *lab)
{
	uint64_t wanted = lab_state_value_bytes(lab->keys);

	if (args_option(call, "keys"))
		return wanted;
	return min_u64(wanted, max_u64(lab->wal_bytes / 4 * lab->workers, LAB_VALUE_BYTES_MIN));
}

static int read_numbers(const struct ctl_call *call, struct lab *lab)
{
	uint64_t nodes = 3, shards = 1, workers = 1, gateway = 0, port_base = PORT_BASE, spare = 2;
	int rc;

	lab->keys = 400000;
	lab->wal_bytes = 256ull << 20;
	rc = args_number(call, "nodes", (struct ctl_range) { 1, NODES_MAX }, &nodes);
	if (!rc)
		rc = args_number(call, "shards", (struct ctl_range) { 1, SHARDS_MAX }, &shards);
	if (!rc)
		rc = args_number(call, "spare", (struct ctl_range) { 0, NODES_MAX }, &spare);
	if (!rc)
		rc = args_number(call, "workers", (struct ctl_range) { 1, WORKERS_MAX }, &workers);
	if (!rc)
		rc = args_number(call, "keys", (struct ctl_range) { 1024, 1u << 31 }, &lab->keys);
	if (!rc)
		rc = args_bytes(call, "wal-bytes", (struct ctl_range) { 8u << 20, 1ull << 40 },
				&lab->wal_bytes);
	if (!rc)
		rc = args_number(call, "gateway-port", (struct ctl_range) { 1024, 65528 },
				 &gateway);
	if (!rc)
		rc = args_number(call, "port-base", (struct ctl_range) { 1024, 65535 - SHARDS_MAX },
				 &port_base);
	if (!rc && workers > shards)
		rc = output_fail(CTL_EXIT_USAGE, "CAIRN-0520", "raise --shards",
				 "there are more workers (%u) than shards (%u)", (unsigned)workers,
				 (unsigned)shards);
	lab->wal_bytes &= ~4095ull;
	lab->nodes = lab->founders = (uint32_t)nodes;
	lab->ports = (uint32_t)min_u64(nodes + spare, NODES_MAX);
	lab->shards = (uint32_t)shards;
	lab->workers = (uint32_t)workers;
	lab->value_bytes = value_bytes(call, lab);
	if (!rc)
		rc = args_bytes(call, "value-bytes", (struct ctl_range) { 1u << 20, 1ull << 40 },
				&lab->value_bytes);
	lab->value_bytes = round_up(lab->value_bytes, 4096);
	lab->port_base = (uint16_t)port_base;
	for (uint32_t i = 0; gateway && i < lab->ports; i++)
		lab->gateway[i] = (uint16_t)(gateway + i);
	return rc;
}

static uint64_t *timer_of(struct lab_timers *timers, const char *name, size_t bytes)
{
#define LAB_TIMER(key, value)                                         \
	if (strlen(#key) == bytes && strncmp(name, #key, bytes) == 0) \
		return &timers->key;
	LAB_TIMERS(LAB_TIMER)
#undef LAB_TIMER
	return NULL;
}

/* fit_heartbeat: as often as the other times need it (common/config_keys.c). */
static void fit_heartbeat(struct lab_timers *t)
{
	uint64_t most_us = min_u64(t->election_us / 5, min_u64(t->lease_us / 8, t->detect_us / 4));

	t->heartbeat_us = min_u64(t->heartbeat_us, most_us);
}

/* Reads a preset, and NAME=VALUE pairs that change single timers. The nodes validate them. */
static int read_timers(const char *text, struct lab_timers *timers)
{
	*timers = (struct lab_timers) {
#define LAB_TIMER(key, value) .key = value,
		LAB_TIMERS(LAB_TIMER)
#undef LAB_TIMER
	};
	for (const char *at = text; at && *at;
	     at += strcspn(at, ",") + (at[strcspn(at, ",")] != 0)) {
		size_t bytes = strcspn(at, ","), name = strcspn(at, "=,");
		uint64_t *timer = timer_of(timers, at, name);
		char value[24] = "";

		if (bytes > name && bytes - name - 1 < sizeof(value))
			memcpy(value, at + name + 1, bytes - name - 1);
		if (bytes == 10 && strncmp(at, "production", 10) == 0)
			*timers = (struct lab_timers) { 2000, 20000, 40000, 30000, 1000,
							2000, 250,   1000,  20 };
		else if (bytes == 4 && strncmp(at, "auto", 4) == 0)
			memset(timers, 0xff, sizeof(*timers)); /* LAB_TIMER_AUTO */
		else if ((bytes != 3 || strncmp(at, "lab", 3) != 0) &&
			 (!timer || !args_u64(value, timer)))
			return output_fail(CTL_EXIT_USAGE, "CAIRN-0706",
					   "use lab, production, auto or [timers] settings such as "
					   "lease_us=200000,detect_us=120000",
					   "--timers '%.*s' is invalid", (int)bytes, at);
	}
	if (timers->heartbeat_us != LAB_TIMER_AUTO && (!text || !strstr(text, "heartbeat_us=")))
		fit_heartbeat(timers);
	return CTL_EXIT_OK;
}

/* Who votes without data, and the times of the view service. */
static int read_service(const struct ctl_call *call, struct lab *lab)
{
	static const char *const engines[] = { "hermes", "raft", NULL };
	static const char *const reads[] = { "lease", "confirmed", "auto", NULL };
	uint64_t witnesses = args_option(call, "witness") ? 1 : 0;
	const char *word;
	int rc = choose(call, "engine", engines, &word);

	snprintf(lab->engine, sizeof(lab->engine), "%.7s", word);
	if (!rc)
		rc = choose(call, "reads", reads, &word);
	snprintf(lab->reads, sizeof(lab->reads), "%.15s", word);
	if (!rc)
		rc = args_number(call, "witnesses", (struct ctl_range) { 0, NODES_MAX },
				 &witnesses);
	if (!rc && witnesses >= lab->nodes)
		rc = output_fail(CTL_EXIT_USAGE, "CAIRN-0527", "lower --witnesses",
				 "%u witnesses among %u nodes would leave no data node",
				 (unsigned)witnesses, lab->nodes);
	lab->witnesses = ((1u << witnesses) - 1) << (lab->nodes - witnesses);
	return rc ? rc : read_timers(args_option(call, "timers"), &lab->timers);
}

/* Enlarges the lab for the backup, except for the sizes that the user has chosen. */
static void fit_backup(const struct ctl_call *call, struct lab *lab,
		       const struct backup_needs *needs)
{
	uint64_t values = backup_needs_value_bytes(needs);

	if (!args_option(call, "wal-bytes"))
		lab->wal_bytes = max_u64(lab->wal_bytes, round_up(4 * values / lab->workers, 4096));
	if (args_option(call, "keys"))
		return;
	lab->keys = max_u64(lab->keys, backup_needs_keys_max(needs));
	if (!args_option(call, "wal-bytes") && !args_option(call, "value-bytes"))
		lab->value_bytes = max_u64(lab->value_bytes, values);
}

/* The lab takes the ID of the cluster that was backed up, so that its clients can continue. */
static int read_backup(const struct ctl_call *call, struct lab *lab, struct backup_load *load)
{
	const char *prepared_for = args_option(call, "for-backup");
	struct backup_heritage backup;
	struct backup_needs needs;
	int rc;

	load->source = args_option(call, "from-backup");
	lab->for_backup = prepared_for || load->source;
	if (!lab->for_backup)
		return CTL_EXIT_OK;
	if (prepared_for && load->source)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0703", "omit one of them",
				   "--for-backup and --from-backup are mutually exclusive");
	rc = load->source ? backup_load_open(load) : backup_argument_for(call, &backup);
	if (rc)
		return rc;
	if (load->source) {
		backup.versions_above = load->versions_above;
		backup.cluster = backup_chain_newest(&load->chain)->head.cluster;
		needs = load->needs;
	} else {
		backup_argument_needs(prepared_for, &needs);
	}
	lab->versions_above = backup.versions_above;
	lab->cluster = backup.cluster;
	fit_backup(call, lab, &needs);
	return CTL_EXIT_OK;
}

int lab_options_read(const struct ctl_call *call, struct lab *lab, struct backup_load *ret_load)
{
	static const char *const idles[] = { "wait", "adaptive", "spin", "auto", NULL };
	static const char *const links[] = { LAB_LINKS_NAMES, NULL };
	const char *fault = args_option(call, "fault"), *word;
	uint32_t random[4];
	int rc;

	memset(lab, 0, sizeof(*lab));
	rc = read_numbers(call, lab);
	if (!rc)
		rc = read_service(call, lab);
	if (!rc)
		rc = choose(call, "idle", idles, &word);
	if (rc)
		return rc;
	snprintf(lab->idle, sizeof(lab->idle), "%s", word);
	rc = choose(call, "links", links, &word);
	lab->links = lab_state_links_named(word);
	lab->redis = true;
	lab->hugepages = args_option(call, "hugepages") != NULL;
	if (!rc)
		rc = lab_fault_check(fault ? fault : "off");
	if (!rc && !lab_state_has_switch(lab) && fault)
		rc = output_fail(CTL_EXIT_USAGE, "CAIRN-0521", "use --links memif",
				 "--fault needs the switch, which a %s lab does not have", word);
	if (!rc && lab->links == LAB_MESH && fault)
		output_note(LAB_FAULT_MESH_NOTE);
	if (!rc && getrandom(random, sizeof(random), 0) != sizeof(random))
		rc = output_fail(CTL_EXIT_FAILED, "CAIRN-0522", NULL, "getrandom: %s",
				 strerror(errno));
	if (rc)
		return rc;
	snprintf(lab->fault, sizeof(lab->fault), "%s", fault ? fault : "off");
	snprintf(lab->tag, sizeof(lab->tag), "%04x", random[0] & 0xffff);
	snprintf(lab->memif_socket, sizeof(lab->memif_socket), "cairn-lab-%08x", random[1]);
	lab->cluster = (uint64_t)random[2] << 32 | random[3] | 1;
	return read_backup(call, lab, ret_load);
}
