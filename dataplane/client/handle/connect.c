/* SPDX-License-Identifier: Apache-2.0 */
/* Opens and closes a libcairn handle, and gives it a new identity after fork(). */
#include "dataplane/client/core/lease/lease.h"
#include "dataplane/client/core/log/clog.h"
#include "dataplane/client/core/pacing.h"
#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/credential_file.h"
#include "dataplane/client/handle/direct.h"
#include "dataplane/client/handle/local_limit.h"
#include "replication/core/time_units.h"
#include "replication/core/transfer/congestion.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/random.h>

#define TIMEOUT_DEFAULT_NS    (5 * NSEC_PER_SEC)
#define RETRANSMIT_DEFAULT_NS (20 * NSEC_PER_MSEC)
#define INTERVAL_MAX_NS	      (3600 * NSEC_PER_SEC) /* for retransmission and failover */
#define SHORT_FAILOVER_NS     (100 * NSEC_PER_MSEC) /* see `short_timeouts` */
#define FAILOVER_RETRANSMITS  7u /* three requests: after 0, 1 and 3 times the first wait */
#define OPERATIONS_DEFAULT    256u
#define AWAY_NS		      (250 * NSEC_PER_MSEC) /* exceeds the delays of a busy machine */
#define OWN_BYTES	      4096u

static int options_check(const struct cairn_options *o, struct cairn *c, char *error)
{
	const char *endpoints = endpoint_list_or_default(o->endpoints);
	int count;

	if (!endpoints) {
		snprintf(error, CAIRN_ERROR_BYTES,
			 "endpoints: missing; pass host:port,... or set CAIRN_ENDPOINTS");
		return -EINVAL;
	}
	count = endpoint_parse(endpoints, c->server, error);
	if (count < 0)
		return count;
	error[0] = '\0';
	c->entry_count = (uint32_t)count;
	snprintf(c->endpoints, sizeof(c->endpoints), "%s", endpoints);
	for (uint32_t i = 0; i < c->entry_count; i++)
		c->named |= c->server[i].named;
	c->server_count = c->named ? CAIRN_SERVERS_MAX : c->entry_count;
	c->named &= strlen(endpoints) < ENDPOINTS_BYTES;
	if (o->preferred_server >= c->entry_count || c->server[o->preferred_server].port == 0) {
		snprintf(error, CAIRN_ERROR_BYTES,
			 "preferred_server %u: no endpoint for it; %u entries given",
			 o->preferred_server, c->entry_count);
		return -EINVAL;
	}
	if (o->operations_max > CAIRN_OPERATIONS_MAX) {
		snprintf(error, CAIRN_ERROR_BYTES, "operations_max %u: must be at most %u",
			 o->operations_max, CAIRN_OPERATIONS_MAX);
		return -EINVAL;
	}
	return 0;
}

/*
 * Returns whether the handle may discover nodes that the endpoint list omits. Their addresses are
 * unreachable through a gateway, and an empty entry marks the list as complete.
 */
static bool may_find(const struct cairn *c, uint64_t failover_ns)
{
	for (uint32_t i = 0; i < c->entry_count; i++) {
		if (c->server[i].port == 0 || c->server[i].gateway)
			return false;
	}
	return failover_ns != 0;
}

static enum wire_role process_role;

void direct_set_role(enum wire_role role)
{
	process_role = role;
}

static int memory_make(struct cairn *c, const struct client_core_config *config)
{
	struct client_core_config core = *config;
	void *memory;

	core.role = (uint8_t)process_role;
	core.ops_max += CLIENT_POOLS * client_reserved_ops(config->ops_max);
	memory = malloc(client_core_size(&core));
	c->slots = calloc(config->ops_max, sizeof(*c->slots));
	c->kept = calloc(config->ops_max, sizeof(*c->kept));
	if (!memory || !c->slots || !c->kept) {
		free(memory);
		return -ENOMEM;
	}
	c->core = client_core_init(memory, &core);
	locked_reads_of(c->core)->consults = true;
	c->slot_count = config->ops_max;
	c->kept_tail = &c->kept_head;
	for (uint32_t i = 0; i < config->ops_max; i++) {
		c->slots[i].next = i + 1 < config->ops_max ? i + 1 : NONE;
		c->kept[i].next = c->kept_free;
		c->kept_free = &c->kept[i];
	}
	return 0;
}

/* Maps a page that the kernel zeroes in a forked child, whichever call creates the child. */
static void own_begin(struct cairn *c)
{
	void *page =
		mmap(NULL, OWN_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	c->pid = getpid();
	if (page == MAP_FAILED)
		return;
	/* Emulators accept any advice, and ignore it. */
	if (madvise(page, OWN_BYTES, -1) == 0 || madvise(page, OWN_BYTES, MADV_WIPEONFORK) != 0) {
		munmap(page, OWN_BYTES);
		return;
	}
	c->own = page;
	*c->own = 1;
}

void client_reset_identity(struct cairn *c, bool copied)
{
	uint64_t seed = client_clock_ns() ^ (uint64_t)getpid() << 40;

	(void)!getrandom(&seed, sizeof(seed), 0);
	if (copied) {
		c->pid = getpid();
		if (c->own)
			*c->own = 1;
		if (c->lookup)
			lookup_end(c->lookup, NULL, true);
		c->lookup = NULL;
		datagrams_reopen(c);
	}
	c->now_ns = client_clock_ns();
	c->unsent = true;
	client_core_reset_identity(c->core, seed, copied, c->now_ns);
}

void cairn_close(struct cairn *c)
{
	if (!c)
		return;
	bool forked = client_has_forked(c);

	if (!forked && c->open != 0 && pacing_allow(c->core, false))
		datagrams_send(c);
	txn_client_destroy(c->txns);
	lease_client_destroy(c->leases);
	watch_client_destroy(c->watches);
	clog_client_destroy(c->logs);
	datagrams_close(c);
	credential_file_close(c);
	if (c->lookup)
		lookup_end(c->lookup, NULL, forked);
	if (c->own)
		munmap(c->own, OWN_BYTES);
	for (uint32_t i = 0; i < c->slot_count; i++)
		free(c->slots[i].copy);
	if (c->rings)
		rings_close(c->rings, forked);
	free(c->rings);
	free(c->core);
	free(c->slots);
	free(c->kept);
	free(c);
}

static uint64_t failover_ns(const struct cairn_options *o, uint64_t retransmit_ns)
{
	if (o->failover_ns == CAIRN_NEVER)
		return 0;
	if (o->failover_ns == 0)
		return FAILOVER_RETRANSMITS * retransmit_ns;
	return min_u64(o->failover_ns, INTERVAL_MAX_NS);
}

static int open_handle(const struct cairn_options *options, const char *credential, bool is_local,
		       struct cairn **ret)
{
	char ignored[CAIRN_ERROR_BYTES];
	char *error = options->error ? options->error : ignored;
	struct cairn *c = calloc(1, sizeof(*c));
	struct client_core_config config = {
		.cluster = options->cluster,
		.retransmit_ns =
			options->retransmit_ns ? options->retransmit_ns : RETRANSMIT_DEFAULT_NS,
		.timeout_ns = options->timeout_ns ? options->timeout_ns : TIMEOUT_DEFAULT_NS,
		.ops_max = options->operations_max ? options->operations_max : OPERATIONS_DEFAULT,
	};
	int status;

	error[0] = '\0';
	if (!c)
		return -ENOMEM;
	c->fd = -1;
	c->timeout_ns = config.timeout_ns;
	c->rings = calloc(1, sizeof(*c->rings));
	status = c->rings ? rings_init(c->rings, error) : -ENOMEM;
	if (!status)
		status = gso_init(&c->gso, error);
	if (!status)
		status = options_check(options, c, error);
	if (status)
		goto fail;
	config.retransmit_ns = min_u64(config.retransmit_ns, INTERVAL_MAX_NS);
	config.failover_ns = failover_ns(options, config.retransmit_ns);
	c->short_timeouts = config.failover_ns != 0 && config.failover_ns < SHORT_FAILOVER_NS;
	config.away_ns = AWAY_NS;
	config.follow_leaders = config.merge_reads = true;
	config.find_peers = may_find(c, config.failover_ns);
	config.find_nearest = config.find_peers && !options->preferred_server && !is_local;
	config.queue_ns = CONGESTION_QUEUE_NS;
	c->place_count = c->server_count + (config.find_peers ? NODES_MAX : 0);
	config.server_count = c->place_count;
	for (uint32_t i = 0; i < config.server_count; i++)
		config.servers_unused |= (uint16_t)((c->server[i].ip == 0) << i);
	c->current = options->preferred_server;
	while (c->server[c->current].ip == 0)
		c->current = (c->current + 1) % c->server_count;
	status = getrandom(&config.seed, sizeof(config.seed), 0) < 0 ? -errno : 0;
	if (!status)
		status = memory_make(c, &config);
	if (!status)
		status = datagrams_open(c);
	if (!status)
		status = credential_file_use(c, credential, is_local, error);
	if (status) {
		if (!error[0])
			local_limit_describe(error, "a handle", status);
		goto fail;
	}
	own_begin(c);
	c->known = config.find_peers ? known_nodes_of(c->endpoints) : NULL;
	c->now_ns = c->asked_ns = client_clock_ns();
	server_list_poll(c);
	*ret = c;
	return 0;
fail:
	cairn_close(c);
	return status;
}

int direct_connect_as(const struct cairn_options *options, const char *credential,
		      struct cairn **ret)
{
	return open_handle(options, credential, false, ret);
}

int direct_connect(const struct cairn_options *options, const char *local_credential,
		   struct cairn **ret)
{
	return local_credential ? open_handle(options, local_credential, true, ret)
				: direct_connect_as(options, secure_getenv("CAIRN_KEY"), ret);
}

int cairn_connect(const struct cairn_options *options, struct cairn **ret)
{
	return direct_connect(options, NULL, ret);
}
