/* SPDX-License-Identifier: Apache-2.0 */
/* The steps that only read: what a machine has, and how far it has been provisioned. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <mntent.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "mgmt/cairnctl/nic/nic.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/host_routes.h"
#include "mgmt/common/machine.h"
#include "mgmt/common/streams.h"
#include "mgmt/common/topology.h"
#include "mgmt/common/version.h"
#include "mgmt/credentials/key_file.h"
#include "mgmt/hosted/hosted_catalog.h"

static bool exists(const char *path)
{
	return access(path, F_OK) == 0;
}

/* ---- state ----------------------------------------------------------------------------------- */

/*
 * Returns a log in the directory, or NULL. With `planned`, skips the logs that were formatted for
 * that configuration. A log that cannot be read belongs to no plan.
 */
static const char *find_log(const char *data, const struct config *planned)
{
	char path[STREAMS_PATH_BYTES];
	struct superblock sb;

	for (uint32_t i = 0; i < WORKERS_MAX; i++) {
		streams_path(data, i, path);
		if (faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) < 0 && errno == ENOENT)
			continue;
		if (!planned || !streams_superblock(path, &sb) ||
		    sb.cluster != planned->cluster_id || sb.node != planned->node_id)
			return pool_text("%s", path);
	}
	return NULL;
}

static void classify(struct step_machine *m, bool installed, const char *data)
{
	const char *log = find_log(data, NULL);
	bool has_keys = exists(m->keys_path);

	if (installed) {
		/* The appliance stores the configuration first, and resumes formatting at boot. */
		m->state = log || (m->appliance && m->staged) ? STEP_CONFIGURED : STEP_NO_LOGS;
		return;
	}
	if (m->staged)
		m->obstacle = find_log(data, &m->config);
	else
		m->obstacle = log || !has_keys ? log : m->keys_path;
	if (!m->obstacle && exists(pool_text("%s/" KEY_FILE_STATE, data)))
		m->obstacle = pool_text("%s/" KEY_FILE_STATE, data); /* a node has run here */
	if (m->obstacle)
		m->state = STEP_OCCUPIED;
	else if (m->staged)
		m->state = log || has_keys ? STEP_BEGUN : STEP_STAGED;
	else
		m->state = STEP_BLANK;
}

json_t *step_read_state(struct step_machine *m, const char *data)
{
	bool installed = exists(m->config_path);
	struct problem p;
	const char *text;
	int rc = 0;

	m->staged = pool_keep(json_load_file(m->staged_path, 0, NULL));
	text = ask_text(m->staged, "config", "");
	config_defaults(&m->config);
	if (installed)
		rc = config_load(m->config_path, &m->config, &p);
	else if (m->staged)
		rc = config_parse_text(text, strlen(text), m->staged_path, &m->config, &p);
	if (rc < 0)
		return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
				  "correct or remove that file", p.text);
	classify(m, installed, installed || m->staged ? m->config.node_data : data);
	return NULL;
}

const char *step_cluster(const struct step_machine *m)
{
	if (!m->staged && !exists(m->config_path))
		return "";
	return pool_text("%016" PRIx64, m->config.cluster_id);
}

static int load_keys(const struct step_machine *m, struct keyring *keys, struct problem *p)
{
	const char *state = pool_text("%s/" KEY_FILE_STATE, m->config.node_data);
	const char *staged = ask_text(m->staged, "keys", NULL);
	struct key_ballots ballots;

	if (staged && !exists(m->config_path))
		return key_file_parse(m->staged_path, staged, strlen(staged), keys, p);
	/* The key file may be stale. The node's state, if it has one, is the cluster's revision. */
	if (key_file_load_state(state, keys, &ballots, p) == 0 && ballots.accepted != 0)
		return 0;
	return key_file_load(m->config.cluster_keys, keys, p);
}

static void add_keys(json_t *facts, const struct step_machine *m)
{
	static struct keyring keys;
	struct problem p;

	if (!m->config.cluster_keys[0] || load_keys(m, &keys, &p) < 0)
		return;
	json_object_set_new(facts, "fingerprint", json_sprintf("%016" PRIx64, keys.fingerprint));
	json_object_set_new(facts, "encrypt", json_string(keys.encrypt ? "yes" : "no"));
}

/* Returns the length of the longest mount point in the table that contains the path. */
static size_t find_mount_point(const char *table, const char *path)
{
	FILE *f = setmntent(table, "re");
	size_t longest = 0;

	for (const struct mntent *e; f && (e = getmntent(f));) {
		size_t bytes = strlen(e->mnt_dir);

		while (bytes > 0 && e->mnt_dir[bytes - 1] == '/')
			bytes--;
		if (strncmp(path, e->mnt_dir, bytes) == 0 && (path[bytes] == '/' || !path[bytes]))
			longest = max_u64(longest, bytes);
	}
	if (f)
		endmntent(f);
	return longest;
}

static void add_unmounted(json_t *facts, const char *data)
{
	char resolved[PATH_MAX];
	const char *path = realpath(data, resolved) ? resolved : data;
	size_t wanted = find_mount_point("/etc/fstab", path);

	if (wanted > find_mount_point("/proc/self/mounts", path))
		json_object_set_new(facts, "unmounted", json_stringn(path, wanted));
}

static void add_purpose(json_t *facts, const struct step_machine *m)
{
	const char *text = pool_read_file(m->config_path);

	if (!text)
		text = ask_text(m->staged, "config", "");
	if (!string_starts_with(text, STEP_PURPOSE))
		return;
	text += strlen(STEP_PURPOSE);
	json_object_set_new(facts, "purpose", json_stringn(text, strcspn(text, "\n")));
}

static void add_configuration(json_t *facts, const struct step_machine *m)
{
	char name[64], value[CONFIG_PATH_BYTES * 2 + 64], ip[16];
	json_t *settings = json_object(), *peers = json_array();
	const struct config *c = &m->config;
	char path[STREAMS_PATH_BYTES];
	struct superblock sb;

	streams_path(c->node_data, 0, path);
	bool join = streams_superblock(path, &sb)
			    ? sb.flags & SUPERBLOCK_JOINING
			    : json_is_true(json_object_get(m->staged, "join"));

	for (uint32_t i = 0; i < config_key_count(); i++)
		if (!config_key_is_default(c, i))
			json_object_set_new(
				settings, config_key_name(i, name),
				json_string(config_key_value(c, i, value, sizeof(value))));
	for (uint32_t i = 0; i < c->peer_count; i++)
		json_array_append_new(peers, json_string(config_ip_text(c->peer[i].ip, ip)));
	json_object_update_new(facts, json_pack("{s:s, s:i, s:b, s:o, s:o}", "cluster",
						step_cluster(m), "node", (int)c->node_id, "join",
						join, "settings", settings, "peers", peers));
	add_keys(facts, m);
	add_purpose(facts, m);
	add_unmounted(facts, c->node_data);
}

/* ---- hardware -------------------------------------------------------------------------------- */

static uint64_t free_disk_bytes(const char *data)
{
	char path[CONFIG_PATH_BYTES], *at = path;
	struct statvfs disk;

	snprintf(path, sizeof(path), "%s", data);
	while (statvfs(at, &disk) < 0) {
		if (errno != ENOENT || strlen(at) <= 1)
			return 0;
		at = dirname(at);
	}
	return (uint64_t)disk.f_bavail * disk.f_frsize;
}

/* The preferred address comes first, and "interface" names the interface of the first. */
static json_t *kernel_addresses(json_t *facts, const char *preferred)
{
	json_t *addresses = json_array();
	struct ifaddrs *all;
	char text[16];

	if (getifaddrs(&all) < 0)
		return addresses;
	for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
		struct sockaddr_in in;

		if (!a->ifa_addr || a->ifa_addr->sa_family != AF_INET || !(a->ifa_flags & IFF_UP))
			continue;
		memcpy(&in, a->ifa_addr, sizeof(in));
		if (!config_ip_is_host(ntohl(in.sin_addr.s_addr)) ||
		    host_routes_is_service(ntohl(in.sin_addr.s_addr)))
			continue;
		config_ip_text(ntohl(in.sin_addr.s_addr), text);
		if (strcmp(text, preferred) == 0 || json_array_size(addresses) == 0)
			json_object_set_new(facts, "interface",
					    json_stringn(a->ifa_name, strcspn(a->ifa_name, ":")));
		json_array_insert_new(addresses,
				      strcmp(text, preferred) == 0 ? 0 : json_array_size(addresses),
				      json_string(text));
	}
	freeifaddrs(all);
	return addresses;
}

static void add_nics(json_t *facts, const struct step_machine *m, const json_t *request)
{
	static struct nic nics[NIC_PORTS_MAX];
	uint32_t count = nic_scan("", nics);
	json_t *ports = json_array(), *leased = pool_keep(json_array()), *places = json_object();

	for (const struct nic *nic = nics; nic < nics + count; nic++) {
		json_t *place =
			json_pack("{s:i, s:i}", "numa", nic->numa, "queues", (int)nic->queues);

		json_object_set(places, nic->interface, place);
		json_object_set_new(places, nic->address, place);
		if (!nic->is_bindable || !nic->interface[0] ||
		    exists(pool_text("/sys/class/net/%s/master", nic->interface)) ||
		    (nic->carries[0] && !step_has_surplus_lease(m, request, nic->interface)))
			continue;
		const char *bus = strcmp(nic->dpdk, "netvsc") == 0 ? "vmbus" : "pci";

		json_array_append_new(nic->carries[0] ? leased : ports,
				      json_pack("{s:s, s:s, s:s}", "device",
						pool_text("%s:%s", bus, nic->address), "interface",
						nic->interface, "mac", nic->mac));
	}
	json_array_extend(ports, leased); /* the plan prefers a NIC without an address */
	json_object_set_new(facts, "ports", ports);
	json_object_set_new(facts, "nics", places);
	json_object_set_new(facts, "shares_nics", json_boolean(!m->appliance || count < 2));
}

/* Under a CPU quota, no core is the node's own. */
static json_t *physical_cores(void)
{
	json_t *cores = json_array();
	cpu_set_t usable;

	if (machine_cpu_quota("") != MACHINE_UNLIMITED || !machine_cores(&usable))
		return cores;
	for (uint32_t cpu = 0; cpu < CPU_SETSIZE; cpu++)
		if (CPU_ISSET(cpu, &usable) && topology_is_first_thread("", cpu) &&
		    topology_is_fast("", cpu))
			json_array_append_new(cores,
					      json_pack("{s:i, s:i}", "cpu", (int)cpu, "numa",
							topology_node_of_cpu("", cpu)));
	return cores;
}

static bool has_server(void)
{
	static const struct config defaults;
	char path[CONFIG_PATH_BYTES];
	struct problem p;

	return hosted_find_server(&defaults, path, &p) == 0;
}

/* Unlike systemd, sudo may omit /usr/local/bin from the PATH. */
static bool has_backup_tools(void)
{
	const char *script = "PATH=$PATH:/usr/local/bin; command -v age && command -v rclone";
	struct process c = { 0 };

	return pool_run(&c, (const char *[]) { "/bin/sh", "-c", script, NULL }) == 0;
}

static bool supports_io_core(void)
{
	struct utsname system;

	return uname(&system) == 0 && strverscmp(system.release, "6.12") >= 0;
}

json_t *step_inspect(struct step_machine *m, const json_t *request)
{
	const char *data = ask_text(request, "data", STEP_DATA_DEFAULT);
	uint64_t memory = min_u64(machine_memory_available(""), INT64_MAX), shards;
	json_t *error = step_read_state(m, data), *facts;
	struct process cairnd = { 0 };
	char hostname[HOST_NAME_MAX + 1] = "";

	if (error)
		return error;
	pool_run(&cairnd, (const char *[]) { step_program("cairnd"), "--recommend-shards", NULL });
	if (!args_u64(cairnd.output, &shards))
		return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_UNSUITABLE,
				  "install the package cairn", cairnd.errors);
	facts = json_pack("{s:s, s:b, s:s, s:s, s:s*, s:I, s:I, s:I, s:o}", "version", version_text,
			  "appliance", m->appliance, "keys_path", m->keys_path, "state", m->state,
			  "obstacle", m->obstacle, "shards", (json_int_t)shards, "memory_bytes",
			  (json_int_t)memory, "disk_bytes", (json_int_t)free_disk_bytes(data),
			  "cores", physical_cores());
	json_object_set_new(facts, "addresses",
			    kernel_addresses(facts, ask_text(request, "reached_at", "")));
	add_nics(facts, m, request);
	(void)gethostname(hostname, sizeof(hostname) - 1);
	json_object_set_new(facts, "hostname", json_string(hostname));
	json_object_set_new(facts, "supports_io_core", json_boolean(supports_io_core()));
	json_object_set_new(facts, "has_server", json_boolean(has_server()));
	json_object_set_new(facts, "has_backup_tools", json_boolean(has_backup_tools()));
	json_object_set_new(facts, "can_load", json_boolean(!m->appliance));
	if (strcmp(m->state, STEP_CONFIGURED) != 0)
		json_object_set(facts, "load_as_of_ms",
				json_object_get(m->staged, "load_as_of_ms"));
	if (step_cluster(m)[0])
		add_configuration(facts, m);
	return pool_keep(facts);
}

json_t *step_keys(struct step_machine *m, const json_t *request)
{
	static char text[KEYRING_TEXT_BYTES];
	static struct keyring keys;
	json_t *error = step_read_state(m, STEP_DATA_DEFAULT);
	struct problem p;

	if (error)
		return error;
	if (json_object_get(request, "files"))
		return pool_keep(json_pack("{s:O}", "files", step_collect_files(m)));
	if (!m->config.cluster_keys[0])
		return pool_keep(json_object());
	if (load_keys(m, &keys, &p) < 0)
		return step_error(CTL_EXIT_FAILED, ERROR_HOST_SETUP_FAILED, p.cure, p.text);
	return pool_keep(json_pack("{s:s%}", "keys", text, keyring_format(&keys, text)));
}
