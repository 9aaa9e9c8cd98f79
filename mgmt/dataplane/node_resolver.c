/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The thread that resolves abandoned locks (docs/design/transactions.md) and ends leases
 * (docs/design/leases.md). Workers report locks through a pipe. The thread is a client of its
 * own node, over shared-memory rings, and sleeps while it has nothing to do.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "dataplane/auth/secret_file.h"
#include "dataplane/client/core/lease/lease_expirer.h"
#include "dataplane/client/core/secure.h"
#include "dataplane/client/core/txn/txn.h"
#include "dataplane/client/handle/shm_link.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/dataplane/node_priv.h"
#include "replication/core/time_units.h"

#define OPS_MAX	      128u /* for transactions */
#define LEASE_OPS_MAX 64u
#define WATCH_SLOTS   SHARDS_MAX
#define PIPE_BYTES    (1 << 20)
#define REPORTS_MAX   256u /* per iteration */
#define BUSY_POLL_MS  1
#define WATCH_POLL_MS 10 /* while the node holds the expirer's polls */
#define RETRY_MS      100
#define RETRANSMIT_NS (20 * NSEC_PER_MSEC)
#define TIMEOUT_NS    (5 * NSEC_PER_SEC)

struct node_resolver {
	struct node *node;
	struct client_core *core;
	struct txn_client *txns;
	struct watch_client *watches;
	struct lease_client *leases;
	struct lease_expirer *expirer; /* NULL unless all of the client exists */
	void *secure;		       /* memory for the core's authentication, or NULL */
	char key_path[CONFIG_PATH_BYTES + 32];
	uint64_t key_stamp;
	struct shm_link link;
	int pipe[2];
	pthread_t thread;
};

void node_resolver_report(void *context, const struct abandoned_lock *lock)
{
	const struct node *node = context;

	if (node->resolver)
		(void)!write(node->resolver->pipe[1], lock, sizeof(*lock));
}

/* A report without a holder only ends the thread's sleep. */
static void wake(void *context)
{
	node_resolver_report(context, &(struct abandoned_lock) { 0 });
}

static void on_txn_done(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	(void)tag;
	must(lease_client_takes(t));
}

static bool create_expirer(struct node_resolver *r)
{
	r->watches = watch_client_create(r->core, WATCH_SLOTS);
	if (r->watches)
		r->leases = lease_client_create(
			&(struct lease_client_config) { r->core, r->txns, r->watches, LEASE_OPS_MAX,
							(uint8_t)r->node->config->node_id });
	if (r->leases)
		r->expirer = lease_expirer_create(r->leases, LEASE_TICK_NS, LEASE_IDLE_NS);
	return r->expirer != NULL;
}

static bool create_client(struct node_resolver *r)
{
	const struct superblock *sb = &r->node->worker[0].sb;
	struct client_core_config config = {
		.retransmit_ns = RETRANSMIT_NS,
		.failover_ns = TIMEOUT_NS, /* there is no other server, but sessions can be lost */
		.timeout_ns = TIMEOUT_NS,
		.ops_max = OPS_MAX + LEASE_OPS_MAX + 2 * WATCH_SLOTS,
		.server_count = sb->node + 1u,
		.servers_unused = (uint16_t)((1u << sb->node) - 1),
		.shard_count = sb->shard_count,
		.role = WIRE_ROLE_SERVICE,
	};
	void *memory = malloc(client_core_size(&config));

	if (!memory)
		return false;
	must(getrandom(&config.seed, sizeof(config.seed), 0) == sizeof(config.seed));
	r->core = client_core_init(memory, &config);
	r->txns = txn_client_create(&(struct txn_client_config) {
		.core = r->core, .ops_max = OPS_MAX, .done = on_txn_done });
	return r->txns && create_expirer(r);
}

static void destroy_client(struct node_resolver *r)
{
	if (r->expirer && !lease_expirer_is_dormant(r->expirer))
		r->node->leases.wanted = true; /* for the next client */
	txn_client_destroy(r->txns);
	lease_client_destroy(r->leases);
	watch_client_destroy(r->watches);
	if (r->secure)
		explicit_bzero(r->secure, client_secure_size(r->core, crypto_fastest()));
	free(r->secure);
	free(r->core);
	r->txns = NULL;
	r->watches = NULL;
	r->leases = NULL;
	r->expirer = NULL;
	r->secure = NULL;
	r->core = NULL;
}

/* Uses the credential of the node's own clients, which exists only if the node has keys. */
static bool authenticate(struct node_resolver *r)
{
	uint8_t seed[CRYPTO_SECRET_BYTES];
	struct credential credential;
	char ignored[256];
	int rc = secret_file_credential(r->key_path, &credential, ignored, sizeof(ignored));

	if (rc == 0 && crypto_fastest())
		r->secure = malloc(client_secure_size(r->core, crypto_fastest()));
	must(getrandom(seed, sizeof(seed), 0) == sizeof(seed));
	if (r->secure)
		client_secure_init(r->core, r->secure, crypto_fastest(), &credential, seed);
	explicit_bzero(&credential, sizeof(credential));
	return r->secure || rc == -ENOENT;
}

/* Replaces the client when the keys change. Workers report its unresolved locks again. */
static bool ensure_client(struct node_resolver *r)
{
	uint64_t stamp = secret_file_stamp(r->key_path);

	if (r->txns && stamp == r->key_stamp)
		return true;
	destroy_client(r);
	r->key_stamp = stamp;
	if (!create_client(r) || !authenticate(r))
		destroy_client(r);
	return r->txns != NULL;
}

static void run_expirer(struct node_resolver *r, uint64_t now_ns)
{
	struct lease_expirer_counts before = lease_expirer_counts(r->expirer), after;
	struct lease_board *board = &r->node->leases;

	lease_client_poll(r->leases, now_ns);
	if (lease_expirer_is_dormant(r->expirer) && atomic_exchange(&board->wanted, false)) {
		lease_expirer_wake(r->expirer);
		lease_client_poll(r->leases, now_ns);
	}
	after = lease_expirer_counts(r->expirer);
	board->count = after.leases;
	board->expired += after.expired - before.expired;
	board->revoked += after.revoked - before.revoked;
}

/* Returns whether it has sent a request. */
static bool step(struct node_resolver *r)
{
	uint8_t payload[SHM_PAYLOAD_MAX], self = (uint8_t)r->node->config->node_id, server;
	struct abandoned_lock lock;
	uint64_t now_ns, resolved = txn_client_resolved(r->txns);
	uint16_t shard;
	uint32_t bytes;
	int32_t received;
	bool sent = false;

	for (uint32_t w = 0; w < r->link.worker_count; w++)
		(void)shm_ring_poll(&r->link.replies[w]);
	now_ns = idle_clock_ns();
	for (uint32_t w = 0; w < r->link.worker_count; w++)
		while ((received = shm_ring_take(&r->link.replies[w], payload)) > 0)
			client_core_input(r->core, self, payload, (uint32_t)received, now_ns);
	for (uint32_t i = 0;
	     i < REPORTS_MAX && read(r->pipe[0], &lock, sizeof(lock)) == sizeof(lock); i++)
		if (lock.holder != 0)
			txn_resolve(r->txns, &lock, self, now_ns);
	client_core_tick(r->core, now_ns);
	run_expirer(r, now_ns); /* also polls the coordinator */
	while ((bytes = client_core_output(r->core, payload, &server, &shard, now_ns)) != 0) {
		(void)shm_link_put(&r->link, shard, payload, bytes);
		sent = true;
	}
	(void)shm_link_flush(&r->link);
	r->node->locks_resolved += txn_client_resolved(r->txns) - resolved;
	return sent;
}

/* Responses do not wake the thread, so it polls for them. */
static int sleep_ms(const struct node_resolver *r, bool sent)
{
	uint64_t now_ns = idle_clock_ns(), due_ns;

	if (!r->txns)
		return r->node->leases.wanted ? RETRY_MS : -1;
	if (sent || !txn_client_is_idle(r->txns) || lease_client_has_requests(r->leases))
		return BUSY_POLL_MS;
	if (client_core_open(r->core) != 0)
		return WATCH_POLL_MS;
	due_ns = client_core_rest(r->core, now_ns);
	if (due_ns == UINT64_MAX)
		return -1;
	return (int)(min_u64(due_ns - min_u64(due_ns, now_ns), TIMEOUT_NS) / NSEC_PER_MSEC + 1);
}

static void *resolver_thread(void *argument)
{
	struct node_resolver *r = argument;
	struct pollfd reports = { .fd = r->pipe[0], .events = POLLIN };
	bool sent = false;

	pthread_setname_np(pthread_self(), "cairn-resolver");
	node_avoid_worker_cores(r->node->config);
	for (;;) {
		(void)poll(&reports, 1, sleep_ms(r, sent));
		if (reports.revents & POLLHUP)
			return NULL;
		if (ensure_client(r))
			sent = step(r);
		else
			(void)poll(NULL, 0, RETRY_MS);
	}
}

/* Returns 0 or an errno value. */
static int start(struct node_resolver *r, struct shm_server *server)
{
	struct shm_pair *pairs = shm_server_attach(server);
	int error;

	if (!pairs || pipe2(r->pipe, O_CLOEXEC | O_NONBLOCK) != 0)
		return errno;
	(void)fcntl(r->pipe[0], F_SETPIPE_SZ, PIPE_BYTES);
	r->link.worker_count = server->worker_count;
	for (uint16_t w = 0; w < server->worker_count; w++) {
		r->link.bell[w] = server->bell;
		r->link.requests[w].ring = &pairs[w].requests;
		r->link.replies[w].ring = &pairs[w].replies;
	}
	error = pthread_create(&r->thread, NULL, resolver_thread, r);
	if (error != 0) {
		close(r->pipe[0]);
		close(r->pipe[1]);
	}
	return error;
}

static void destroy(struct node_resolver *r)
{
	destroy_client(r);
	free(r);
}

int node_resolver_start(struct node *node)
{
	struct node_resolver *r = calloc(1, sizeof(*r));
	int error;

	if (!r)
		return -ENOMEM;
	r->node = node;
	node->leases.context = node;
	node->leases.wake = wake;
	config_runtime_path(node->config, CTL_FILE_CREDENTIAL, r->key_path);
	error = start(r, &node->shm.server);
	if (error != 0)
		destroy(r);
	else
		node->resolver = r;
	return -error;
}

void node_resolver_stop(struct node *node)
{
	struct node_resolver *r = node->resolver;

	if (!r)
		return;
	node->resolver = NULL;
	close(r->pipe[1]);
	pthread_join(r->thread, NULL);
	close(r->pipe[0]);
	destroy(r);
}
