/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Connects key_sync.h and node_shared.h to the node's files and workers, publishes the local
 * credential and logs rejections.
 *
 * The workers serve named clients only under the key file's lease. The main thread normally renews
 * it, but may block on a disk, a NIC or the log. The lease thread then takes over, and performs no
 * I/O. Neither thread makes a blocking call while it holds the mutex.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "dataplane/auth/secret_file.h"
#include "mgmt/common/config_reads.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/credentials/key_history.h"
#include "mgmt/credentials/key_sync.h"
#include "mgmt/dataplane/node_priv.h"
#include "mgmt/dataplane/node_shared.h"
#include "replication/core/time_units.h"

#define ALIVE_NS    NSEC_PER_SEC	/* a peer that was heard this recently is running */
#define RETRY_NS    NSEC_PER_SEC	/* after a failure to read or write a file */
#define OUTDATED_NS (5 * NSEC_PER_SEC)	/* before the node reports that it refuses clients */
#define LOG_NS	    (60 * NSEC_PER_SEC) /* between messages about one kind of rejection */

#define TAKEOVER_NS PAXOS_HEARTBEAT_NS /* without a step, before the lease thread takes one */
/* Time between the lease thread's steps, because a mailbox holds only one message. */
#define STANDIN_NS (3 * NSEC_PER_MSEC)

/* A file operation that is repeated until it succeeds. */
struct attempt {
	uint64_t due_ns;
	bool failing; /* the current problem has been logged */
};

/* The register after the main thread's latest step. The files are written from this copy. */
struct snapshot {
	uint64_t now_ns;
	struct keyring keys;
	struct paxos_acceptor own;
	struct key_cluster cluster;
	uint64_t forgotten; /* see struct key_ballots */
	bool unsaved, committed, has_manual_peers;
	bool is_current, is_busy, must_restart;
};

/* Owned by the main thread, except where the mutex applies. */
struct node_keys {
	pthread_mutex_t mutex; /* for the next three fields, and for posting keys and their mail */
	struct key_sync sync;
	struct key_cluster cluster;
	bool is_stopping;
	pthread_cond_t stopping;
	pthread_t thread;
	bool has_thread;

	struct snapshot seen;
	struct key_watch watch; /* of the file in [cluster] keys */
	uint64_t known_stamp;	/* of that file when the cluster was last known to include it */
	uint64_t cluster_id;
	struct key_board board;
	struct key_exchange exchange;
	struct node_shared shared;
	struct key_status status;
	struct key_status_region *region;
	uint64_t excused_ns; /* when the node was last current, or without a majority */
	bool publish;	     /* the local credential file is out of date */
	struct attempt reading, saving, rewriting, publishing;
	char state_path[CONFIG_PATH_BYTES + 32];
	uint64_t logged[GUARD_REJECTION_COUNT], log_ns[GUARD_REJECTION_COUNT];
};

static bool is_due(const struct node_keys *k, const struct attempt *a)
{
	return k->seen.now_ns >= a->due_ns;
}

/* Records the result of an attempt, and returns whether it succeeded. */
static bool attempted(const struct node_keys *k, struct attempt *a, int rc, const struct problem *p)
{
	if (rc < 0 && !a->failing)
		log_problem(LOG_LEVEL_WARNING, "keys_failed", p);
	*a = (struct attempt) { rc < 0 ? k->seen.now_ns + RETRY_NS : 0, rc < 0 };
	return rc == 0;
}

/*
 * While nodes are optional, some peers may have no key file. Local clients then stay anonymous, so
 * that they can fail over to those peers.
 */
static int publish_credential(const struct node *node, struct problem *p)
{
	const struct keyring *keys = node->keys ? &node->keys->seen.keys : NULL;
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(node->config, CTL_FILE_CREDENTIAL, path);
	if (keys && keys->nodes_required)
		return key_file_save_credential(path, &keys->local.credential, 0640, true, p);
	unlink(path);
	return 0;
}

/* The logs' `forgot` flag can be cleared first, so keys.state records this for both registers. */
static uint64_t forgotten_registers(const struct node_keys *k)
{
	return (k->sync.paxos.has_forgotten ? FORGOTTEN_KEYS : 0) |
	       (k->shared.is_file_stale ? FORGOTTEN_SHARED : 0);
}

/* Returns whether the keys have changed. Needs the mutex. */
static bool take_snapshot(struct node_keys *k)
{
	const struct paxos *paxos = &k->sync.paxos;
	struct snapshot *seen = &k->seen;
	bool changed = k->sync.changed || paxos->own.digest != seen->own.digest;

	if (changed)
		seen->keys = k->sync.keys;
	seen->now_ns = paxos->now_ns;
	seen->own = paxos->own;
	seen->cluster = k->cluster;
	seen->unsaved = paxos->unsaved;
	seen->committed = paxos->committed;
	seen->has_manual_peers = key_sync_manual(&k->sync) != 0;
	seen->is_current = paxos->now_ns < paxos->current_until_ns;
	seen->is_busy = paxos->now_ns < paxos->busy_until_ns;
	return changed;
}

static void post(struct node_keys *k)
{
	k->sync.changed = false;
	key_board_post(&k->board, &k->sync.keys);
}

static void log_keys(const struct node_keys *k)
{
	const struct keyring *keys = &k->seen.keys;

	log_event(LOG_LEVEL_INFO, "keys_loaded",
		  "fingerprint=%016" PRIx64
		  " nodes=%s clients=%s encrypt=%s credentials=%u library=%s serial=%u",
		  keys->fingerprint, keys->nodes_required ? "required" : "optional",
		  keys->clients_required ? "required" : "optional", keys->encrypt ? "yes" : "no",
		  keys->client_count, k->board.cipher->name, keys->serial);
}

static int save_state(const struct node *node, struct problem *p)
{
	const struct node_keys *k = node->keys;
	struct key_ballots ballots = { .promised = k->seen.own.promised,
				       .accepted = k->seen.own.accepted,
				       .cluster = k->cluster_id,
				       .incarnation = node->incarnation,
				       .forgotten = k->seen.forgotten };

	return key_file_save_state(k->state_path, &k->seen.keys, ballots, p);
}

/* ---- startup --------------------------------------------------------------------------------- */

static int load(struct node *node, struct problem *p)
{
	static struct keyring stored;
	const struct superblock *sb = &node->worker[0].sb;
	const struct config *config = node->config;
	struct node_keys *k = node->keys;
	struct key_ballots ballots = { 0 };
	uint8_t seed[CRYPTO_SECRET_BYTES];
	struct problem unsaved;
	bool replaced, is_stale;

	if (!key_watch_poll(&k->watch, config->cluster_keys)) {
		*p = k->watch.problem;
		return -EINVAL;
	}
	if (access(k->state_path, F_OK) == 0 &&
	    key_file_load_state(k->state_path, &stored, &ballots, p) < 0)
		return problem_cure(
			p,
			"restore its mode 0600, or delete it; the node then starts from "
			"%s and fetches any newer revision from its peers",
			config->cluster_keys);
	must(TEMP_FAILURE_RETRY(getrandom(seed, sizeof(seed), 0)) == sizeof(seed));
	is_stale = node->forgot || ballots.forgotten != 0;
	replaced = key_sync_resume(&stored, &ballots, &k->watch.keys, sb->cluster, sb->incarnation);
	if (node->forgot)
		ballots.forgotten = FORGOTTEN_KEYS | FORGOTTEN_SHARED;
	key_sync_init(&k->sync, (uint8_t)config->node_id, &stored, ballots, seed);
	explicit_bzero(&stored, sizeof(stored));
	(void)take_snapshot(k);
	k->cluster_id = sb->cluster;
	k->seen.forgotten = ballots.forgotten;
	if (replaced)
		log_event(LOG_LEVEL_WARNING, "keys_replaced", "serial=%u", k->sync.keys.serial);
	else if (k->watch.keys.fingerprint == k->sync.keys.fingerprint)
		k->known_stamp = k->watch.stamp;
	/* The incarnation and `forgotten` must be stored here before the log is written. */
	if (replaced || ballots.accepted != 0 || is_stale)
		k->sync.paxos.unsaved =
			!attempted(k, &k->saving, save_state(node, &unsaved), &unsaved);
	return 0;
}

static int create_region(struct node_keys *k, const struct config *config, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	int rc;

	config_runtime_path(config, KEY_STATUS_FILE, path);
	rc = node_region_map(path, sizeof(*k->region), (void **)&k->region);
	if (rc == 0)
		rc = node_region_publish(path);
	if (rc < 0)
		return problem_set(p, PROBLEM_RUNTIME_UNUSABLE, "%s: cannot create the file: %s",
				   path, strerror(-rc));
	k->status.pid = getpid();
	return 0;
}

static void *lease_thread(void *argument);

int node_keys_start(struct node *node, struct problem *p)
{
	char state_path[sizeof(node->keys->state_path)];
	struct node_keys *k;
	int rc;

	snprintf(state_path, sizeof(state_path), "%s/" KEY_FILE_STATE, node->config->node_data);
	if (!node->config->cluster_keys[0]) {
		key_file_remove_state(state_path);
		unlink(shared_state_path(node->config, state_path));
		return publish_credential(node, p);
	}
	k = node->keys = calloc(1, sizeof(*k));
	if (!k)
		return problem_set(p, PROBLEM_NO_MEMORY, "out of memory during startup");
	memcpy(k->state_path, state_path, sizeof(state_path));
	if (load(node, p) < 0 || create_region(k, node->config, p) < 0 ||
	    node_shared_start(&k->shared, node, &k->seen.keys, k->seen.forgotten & FORGOTTEN_SHARED,
			      p) < 0)
		return -EINVAL;
	k->board.cipher = crypto_fastest();
	k->board.exchange = &k->exchange;
	node->key_board = &k->board;
	post(k);
	log_keys(k);
	pthread_mutex_init(&k->mutex, NULL);
	pthread_cond_init(&k->stopping, NULL);
	rc = pthread_create(&k->thread, NULL, lease_thread, node);
	if (rc != 0)
		return problem_set(p, PROBLEM_NO_MEMORY, "cannot start a thread: %s", strerror(rc));
	k->has_thread = true;
	return publish_credential(node, p);
}

void node_keys_stop(struct node *node)
{
	struct node_keys *k = node->keys;

	if (!k || !k->has_thread)
		return;
	pthread_mutex_lock(&k->mutex);
	k->is_stopping = true;
	pthread_cond_signal(&k->stopping);
	pthread_mutex_unlock(&k->mutex);
	pthread_join(k->thread, NULL);
}

/* ---- agreement ------------------------------------------------------------------------------- */

static void observe_cluster(const struct node *node, struct key_cluster *c)
{
	static struct control_status status;
	const struct key_exchange *x = &node->keys->exchange;
	/* Read first, because it applies to the status that was published before it. */
	bool has_vote = atomic_load_explicit(&x->has_vote, memory_order_acquire);
	uint64_t lag_ns;

	if (!control_status(node->control, &status) || status.self != LIFE_KNOWN)
		return;
	lag_ns = idle_shown_ns();
	lag_ns -= min_u64(lag_ns, status.updated_ns);
	*c = (struct key_cluster) { .voters = status.conf.voters,
				    .voters_old = status.conf.voters_old,
				    .may_be_outdated = !has_vote };
	c->members = status.engine == ENGINE_HERMES ? status.state.members : 0;
	c->keyless = atomic_load_explicit(&x->keyless_peers, memory_order_relaxed);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (n == status.node || (status.state.node[n].want == WANT_NONE &&
					 !((c->voters | c->voters_old) >> n & 1)))
			continue;
		c->peers |= (uint8_t)(1u << n);
		if (lag_ns < ALIVE_NS && status.peer[n].age_ns < ALIVE_NS - lag_ns)
			c->alive |= (uint8_t)(1u << n);
		c->fingerprint[n] = node->region->extra[0].stats.auth.peer_fingerprint[n];
	}
}

static void receive_mail(struct paxos *paxos, struct key_mailboxes *x)
{
	struct key_mail mail;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct key_mailbox *box = &x->in[n];

		if (seqlock_version(&box->version) != x->received[n] &&
		    seqlock_read(&box->version, box->words, &mail, sizeof(mail), &x->received[n]))
			paxos_receive(paxos, n, &mail);
	}
}

static void receive(struct node_keys *k)
{
	receive_mail(&k->sync.paxos, &k->exchange.keys);
	for (uint32_t i = 0; i < KEYRING_CLIENTS_MAX; i++) {
		uint64_t use = atomic_load_explicit(&k->exchange.old_uses[i], memory_order_relaxed);

		if (use == 0)
			continue;
		atomic_store_explicit(&k->exchange.old_uses[i], 0, memory_order_relaxed);
		key_sync_old_use(&k->sync, (uint16_t)(use >> 32), (uint32_t)use);
	}
}

/*
 * Returns whether it has stored the snapshot. A revision takes effect even if it cannot be stored.
 * The node then does not count as a vote.
 */
static bool write_files(struct node *node, bool changed)
{
	struct node_keys *k = node->keys;
	struct problem p;

	if (changed)
		k->publish = true;
	if (k->publish && is_due(k, &k->publishing))
		k->publish = !attempted(k, &k->publishing, publish_credential(node, &p), &p);
	if (changed)
		log_keys(k);
	return k->seen.unsaved && is_due(k, &k->saving) &&
	       attempted(k, &k->saving, save_state(node, &p), &p);
}

static void send_mail(struct node *node, struct paxos *paxos, struct key_mailboxes *x)
{
	struct key_mail mail;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct key_mailbox *box = &x->out[n];

		if (!paxos_output(paxos, n, &mail))
			continue;
		seqlock_write(&box->version, box->words, &mail, sizeof(mail));
		sleeper_ring(&node->worker[0].poller.sleeper);
	}
}

/* Needs the mutex. `file` is as for key_sync_advance. */
static void step(struct node *node, const struct keyring *file)
{
	struct node_keys *k = node->keys;

	observe_cluster(node, &k->cluster);
	key_sync_begin(&k->sync, &k->cluster, idle_clock_ns());
	receive(k);
	key_sync_advance(&k->sync, file);
}

/* Needs the mutex. */
static bool must_restart(const struct node *node)
{
	return config_confirms_reads(node->config) &&
	       key_sync_has_missed_revision(&node->keys->sync);
}

/* Passes the result of a step to the workers and the peers. Needs the mutex. */
static void announce(struct node *node)
{
	struct node_keys *k = node->keys;

	if (k->sync.changed)
		post(k);
	atomic_store_explicit(&k->exchange.current_until_ns, k->sync.paxos.current_until_ns,
			      memory_order_release);
	atomic_store_explicit(&k->exchange.fenced_peers, k->sync.paxos.fenced,
			      memory_order_relaxed);
	if (!must_restart(node)) /* the peers must keep this process fenced */
		send_mail(node, &k->sync.paxos, &k->exchange.keys);
}

/* It adopts revocations too, but the node casts no vote until the main thread has stored them. */
static void *lease_thread(void *argument)
{
	struct node *node = argument;
	struct node_keys *k = node->keys;
	struct timespec end;

	pthread_setname_np(pthread_self(), "cairn-lease");
	node_avoid_worker_cores(node->config);
	pthread_mutex_lock(&k->mutex);
	while (!k->is_stopping) {
		uint64_t pause_ns = TAKEOVER_NS;

		/* The main thread takes its first step once the workers poll. */
		if (k->seen.now_ns != 0 && idle_clock_ns() - k->seen.now_ns >= TAKEOVER_NS) {
			step(node, NULL);
			announce(node);
			pause_ns = STANDIN_NS;
		}
		clock_gettime(CLOCK_MONOTONIC, &end);
		end.tv_nsec += (long)pause_ns;
		end.tv_sec += end.tv_nsec / NSEC_PER_SEC;
		end.tv_nsec %= NSEC_PER_SEC;
		(void)pthread_cond_clockwait(&k->stopping, &k->mutex, CLOCK_MONOTONIC, &end);
	}
	pthread_mutex_unlock(&k->mutex);
	return NULL;
}

static void advance_shared(struct node *node)
{
	static struct control_status status;
	struct node_keys *k = node->keys;

	if (control_status(node->control, &status) && status.self == LIFE_KNOWN)
		node_shared_observe(&k->shared, &status.state);
	if (!node_shared_begin(&k->shared, &k->seen.cluster))
		return;
	receive_mail(&k->shared.paxos, &k->exchange.shared);
	node_shared_advance(&k->shared);
	send_mail(node, &k->shared.paxos, &k->exchange.shared);
}

/* ---- the file in [cluster] keys -------------------------------------------------------------- */

/* The lock and the stamp keep this from overwriting a change that cairnctl has just made. */
static void rewrite_file(struct node_keys *k, const char *path)
{
	int lock = key_file_lock(path, false);
	struct problem p;

	if (lock < 0 && errno == EWOULDBLOCK)
		return;
	if (secret_file_stamp(path) == k->watch.stamp)
		(void)attempted(k, &k->rewriting, key_file_save(path, &k->seen.keys, true, &p), &p);
	if (lock >= 0)
		close(lock);
}

static enum key_file_state reconcile_file(struct node_keys *k, const char *path)
{
	const struct keyring *file = &k->watch.keys, *keys = &k->seen.keys;
	enum key_order order = key_history_compare(file, keys, k->seen.has_manual_peers);

	k->status.file = (struct keyring_revision) { file->fingerprint, file->serial };
	k->status.file_included = order == KEY_SAME || order == KEY_ANCESTOR;
	if (k->watch.problem.id != PROBLEM_NONE)
		return KEY_FILE_INVALID;
	if (order == KEY_NEWER)
		return KEY_FILE_PENDING;
	/* No history names an unrecorded revision, so only the stamp shows that it was superseded.
	 */
	if (order == KEY_DIVERGED &&
	    (key_history_is_recorded(file) || k->watch.stamp != k->known_stamp))
		return KEY_FILE_DIVERGED;
	if (k->seen.committed)
		k->known_stamp = k->watch.stamp;
	if (order == KEY_SAME && file->serial == keys->serial &&
	    file->history_count == keys->history_count)
		return KEY_FILE_CURRENT;
	if (k->seen.committed && is_due(k, &k->rewriting))
		rewrite_file(k, path);
	return k->rewriting.failing ? KEY_FILE_READ_ONLY : KEY_FILE_OUTDATED;
}

/* ---- reporting ------------------------------------------------------------------------------- */

static void report(struct node_keys *k, enum key_file_state file_state)
{
	const struct snapshot *s = &k->seen;
	uint32_t running = s->cluster.voters & (s->cluster.alive | 1u << k->shared.config->node_id);
	struct key_status *status = &k->status;
	bool outdated;

	if (s->is_current ||
	    2 * __builtin_popcount(running) <= __builtin_popcount(s->cluster.voters))
		k->excused_ns = s->now_ns;
	outdated = s->now_ns - k->excused_ns >= OUTDATED_NS;
	if (outdated && !status->outdated)
		log_event(LOG_LEVEL_WARNING, "keys_outdated", "serial=%u", s->keys.serial);
	if (file_state == KEY_FILE_DIVERGED && status->file_state != file_state)
		log_event(LOG_LEVEL_WARNING, "keys_ignored", "serial=%u cluster_serial=%u",
			  status->file.serial, s->keys.serial);
	status->outdated = outdated;
	status->file_state = (uint8_t)file_state;
	seqlock_write(&k->region->version, k->region->words, status, sizeof(*status));
}

static void log_rejections(const struct node *node, enum guard_rejection why, uint64_t now_ns)
{
	const struct guard_stats *most = &node->region->extra[0].stats.auth;
	const struct keyring_identity *client = NULL;
	struct node_keys *k = node->keys;
	uint64_t total = 0;
	char ip[16];

	for (uint16_t i = 0; i < node->worker_count; i++) {
		const struct guard_stats *stats = &node->region->extra[i].stats.auth;

		total += stats->rejected[why];
		if (stats->rejected[why] > most->rejected[why])
			most = stats;
	}
	if (total <= k->logged[why] || now_ns < k->log_ns[why])
		return;
	if (why == GUARD_denied)
		client = keyring_find(&k->seen.keys, most->denied_principal);
	log_event(why == GUARD_unknown_channel || why == GUARD_replayed ? LOG_LEVEL_INFO
									: LOG_LEVEL_WARNING,
		  "auth_rejected", "reason=%s count=%" PRIu64 " source=%s client=%s",
		  guard_rejection_name(why), total - k->logged[why],
		  config_ip_text(most->rejected_ip[why], ip),
		  client ? client->credential.name : "");
	k->logged[why] = total;
	k->log_ns[why] = now_ns + LOG_NS;
}

void node_keys_watch(struct node *node)
{
	const char *path = node->config->cluster_keys;
	struct node_keys *k = node->keys;
	bool changed, saved;

	if (!k)
		return;
	if (is_due(k, &k->reading) || secret_file_stamp(path) != k->watch.stamp) {
		(void)key_watch_poll(&k->watch, path);
		(void)attempted(k, &k->reading, k->watch.problem.id == PROBLEM_NONE ? 0 : -EINVAL,
				&k->watch.problem);
	}
	pthread_mutex_lock(&k->mutex);
	step(node, k->reading.failing ? NULL : &k->watch.keys);
	if (k->seen.forgotten != forgotten_registers(k)) {
		k->seen.forgotten = forgotten_registers(k);
		k->sync.paxos.unsaved = true;
	}
	changed = take_snapshot(k);
	key_sync_status(&k->sync, &k->status);
	pthread_mutex_unlock(&k->mutex);

	saved = write_files(node, changed);
	if (!k->saving.failing) /* the status reports only a failure to save */
		k->status.unsaved = false;

	pthread_mutex_lock(&k->mutex);
	/* The lease thread may have promised or accepted more during the write. */
	if (saved && memcmp(&k->seen.own, &k->sync.paxos.own, sizeof(k->seen.own)) == 0)
		k->sync.paxos.unsaved = false;
	announce(node);
	k->seen.must_restart = must_restart(node);
	pthread_mutex_unlock(&k->mutex);

	if (k->seen.must_restart)
		log_event(LOG_LEVEL_WARNING, "keys_missed", "serial=%u", k->seen.keys.serial);
	advance_shared(node);
	if (k->excused_ns == 0)
		k->excused_ns = k->seen.now_ns;
	report(k, reconcile_file(k, path));
	for (uint32_t why = 0; why < GUARD_REJECTION_COUNT; why++)
		log_rejections(node, (enum guard_rejection)why, k->seen.now_ns);
}

bool node_keys_need_restart(const struct node *node)
{
	return node->keys && node->keys->seen.must_restart;
}

bool node_is_exchanging_keys(const struct node *node)
{
	const struct node_keys *k = node->keys;

	return k && (k->seen.is_busy || k->shared.paxos.now_ns < k->shared.paxos.busy_until_ns);
}
