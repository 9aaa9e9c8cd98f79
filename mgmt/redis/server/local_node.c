/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/local_node.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/common/config_reads.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/credentials/key_file.h"
#include "mgmt/redis/server/local_space.h"

#define LOOPBACK  0x7f000001u
#define SILENT_NS 250000000u /* without a new status, after which the dataplane counts as hung */

/* An unreadable key file counts as the strictest one. */
static bool key_file_requires_credentials(const char *path)
{
	struct keyring *keys = calloc(1, sizeof(*keys));
	struct problem ignored; /* the dataplane reports it */

	must(keys != NULL);
	bool is_required = key_file_load(path, keys, &ignored) < 0 || keys->clients_required;

	explicit_bzero(keys, sizeof(*keys));
	free(keys);
	return is_required;
}

int local_node_init(struct local_node *n, const struct config *config, struct problem *p)
{
	char error[CAIRN_ERROR_BYTES];

	*n = (struct local_node) { .config = config };
	n->requires_credentials =
		config->cluster_keys[0] && key_file_requires_credentials(config->cluster_keys);
	n->scratch = aligned_alloc(_Alignof(struct stats_region), sizeof(*n->scratch));
	must(n->scratch != NULL);
	memset(n->scratch, 0, STATS_HEAD);
	/* The gateway resolves names only here, so it must not skip one. */
	error[0] = '\0';
	if (config->redis_endpoints[0] == 0 ||
	    (endpoint_parse(config->redis_endpoints, n->given, error) > 0 && error[0] == '\0'))
		return 0;
	return problem_set(p, PROBLEM_REDIS_FAILED, "[redis] %s", error);
}

static int open_file(const struct local_node *n, const char *name)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(n->config, name, path);
	return open(path, O_RDONLY | O_CLOEXEC);
}

/* Read the start of a runtime file. Returns false if it is missing or empty. */
static bool read_file(const struct local_node *n, const char *name, void *data, size_t bytes)
{
	int fd = open_file(n, name);
	bool has = fd >= 0 && read(fd, data, bytes) > 0;

	if (fd >= 0)
		close(fd);
	return has;
}

static void unmap(struct local_node *n)
{
	if (n->control)
		munmap((void *)n->control, sizeof(*n->control));
	if (n->stats)
		munmap((void *)n->stats, sizeof(*n->stats));
	n->control = NULL;
	n->stats = NULL;
}

static const void *map_file(const struct local_node *n, const char *name, size_t bytes)
{
	int fd = open_file(n, name);
	void *region = MAP_FAILED;
	struct stat st;

	if (fd >= 0 && fstat(fd, &st) == 0 && st.st_size >= (off_t)bytes)
		region = mmap(NULL, bytes, PROT_READ, MAP_SHARED, fd, 0);
	if (fd >= 0)
		close(fd);
	return region == MAP_FAILED ? NULL : region;
}

static void map(struct local_node *n, uint64_t started_ns)
{
	unmap(n);
	n->control = map_file(n, CTL_FILE_CONTROL, sizeof(*n->control));
	n->stats = map_file(n, CTL_FILE_STATS, sizeof(*n->stats));
	if (n->control && (!control_valid(n->control) || n->control->started_ns != started_ns))
		unmap(n);
}

static void read_status(struct local_node *n)
{
	struct control_status status;

	if (n->control && control_status(n->control, &status) && status.state.revision != 0)
		n->status = status;
	if (!n->stats || stats_is_foreign(n->stats))
		return;
	const struct guard_stats *auth = &n->stats->extra[0].stats.auth;

	/* The fingerprint is 0 while the dataplane starts. */
	if (auth->fingerprint == 0)
		return;
	atomic_thread_fence(memory_order_acquire);
	n->requires_credentials = auth->clients_required;
}

static void follow(struct local_node *n)
{
	struct stats_region *head = n->scratch;
	struct local_region local = { 0 };

	if (!read_file(n, CTL_FILE_STATS, head, STATS_HEAD) || head->magic != STATS_MAGIC)
		return;
	n->pid = head->pid > 0 && (kill(head->pid, 0) == 0 || errno == EPERM) ? head->pid : 0;
	if (!n->control || n->control->started_ns != head->started_ns)
		map(n, head->started_ns);
	read_status(n);
	if (read_file(n, CTL_FILE_LOCAL, &local, sizeof(local)) && local.magic == LOCAL_MAGIC)
		n->local = local;
}

void local_node_endpoints(struct local_node *n, struct endpoint ret_endpoint[NODES_MAX])
{
	const struct config *c = n->config;
	const struct membership_state *state = &n->status.state;

	follow(n);
	for (uint32_t i = 0; i < NODES_MAX; i++) {
		bool is_known = state->revision != 0;
		bool has_data =
			is_known ? state->node[i].want == WANT_DATA || (state->members >> i & 1)
				 : (c->nodes & ~c->witnesses) >> i & 1;

		if (!has_data)
			ret_endpoint[i] = (struct endpoint) { 0 };
		else if (c->redis_endpoints[0] != 0)
			ret_endpoint[i] = n->given[i];
		else if (n->local.port[i] != 0 && (n->pid == n->local.pid || i == c->node_id))
			ret_endpoint[i] = (struct endpoint) { .ip = LOOPBACK,
							      .port = n->local.port[i],
							      .gateway = true };
		else if (i != c->node_id)
			ret_endpoint[i] =
				(struct endpoint) { .ip = is_known ? state->node[i].ip : c->ip[i],
						    .port = (uint16_t)c->net_port };
		else
			ret_endpoint[i] = (struct endpoint) { 0 };
	}
}

/* Where the clock may stop, only a lease that was requested after since_ns proves anything. */
static bool was_member_after(const struct local_node *n, uint64_t since_ns)
{
	uint64_t lease_end_ns = n->status.updated_ns + n->status.lease_left_ns;

	return !config_confirms_reads(n->config) ||
	       lease_end_ns > since_ns + n->config->timers_lease_us * NSEC_PER_USEC;
}

/*
 * With the Hermes engine, every member stores every write. A member that holds a lease took part in
 * all earlier writes, so its view is at least as new as theirs and gives the replica count. In
 * every other case only copies_min is guaranteed.
 */
struct backend_facts local_node_facts(struct local_node *n, uint64_t since_ns, uint64_t now_ns)
{
	const struct control_status *s = &n->status;

	read_status(n);
	bool is_fresh = s->updated_ns > since_ns && now_ns < s->updated_ns + s->lease_left_ns &&
			was_member_after(n, since_ns);
	bool is_running = n->pid != 0 && now_ns < s->updated_ns + SILENT_NS;
	bool is_member = s->installed.members >> n->config->node_id & 1;
	struct backend_facts facts = {
		.disks = max_u32(s->state.copies_min, 1),
		.raft = s->state.engine == ENGINE_RAFT,
		.requires_credentials = n->requires_credentials,
		.cluster_version =
			s->updated_ns != 0 ? membership_version(&s->state) : RELEASE_UNKNOWN,
		.node = (uint32_t)n->config->node_id,
		.store_bytes_max = n->config->memory_value_bytes,
	};
	uint32_t gateways = (uint32_t)__builtin_popcount(s->installed.members) *
			    (uint32_t)n->config->redis_threads;

	/* The store of any other node is outdated, and must not be a reason to refuse writes. */
	if (n->stats && !stats_is_foreign(n->stats))
		local_space_measure(n->stats, is_member && is_running ? gateways : 0, &facts);
	facts.exact = facts.raft || !is_member || is_fresh;
	if (!facts.raft && is_member && is_fresh)
		facts.disks = (uint32_t)__builtin_popcount(s->installed.members);
	return facts;
}
