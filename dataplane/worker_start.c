/* SPDX-License-Identifier: Apache-2.0 */
/* worker_start.c: the worker's memory, and what its log brings back. */
#include "dataplane/worker_priv.h"

#include <errno.h>

/*
 * Such a part of the log may be what is known of clients, if they are many. They are not refused in
 * time as keys are, so it is well below what is left free when those are (worker_space.c).
 */
#define TOLD_SHARE 32u

static void set_space_limits(struct worker *w)
{
	const struct store_config *store = &w->config.store;
	uint64_t low = w->config.space_low_permille;

	w->low_blob = max_u64(store->blob_bytes / 1000 * low, 1);
	/* The largest value that begins elsewhere at the same moment must fit, too. */
	w->low_blob = max_u64(w->low_blob, min_u64(BODY_BYTES_MAX, store->blob_bytes / 16) * 5 / 4);
	/* Each shard may always have one update of a new key under way: half of it is for those. */
	w->low_keys = max_u64(store->keys_max * low / 1000, 1);
	w->low_keys = max_u64(w->low_keys, min_u64(2ull * w->shard_count, store->keys_max / 4));
}

static uint64_t owned_shards(const struct worker_config *c, const struct superblock *sb)
{
	if ((sb->flags & SUPERBLOCK_WITNESS) && sb->engine == ENGINE_HERMES)
		return 0;
	return (sb->shard_count + c->worker_count - 1u - c->worker_index) / c->worker_count;
}

static struct replica_config replica_config_of(const struct worker_config *c,
					       const struct superblock *sb, uint16_t shard)
{
	const struct membership_state *first = c->first;
	struct raft_config raft = c->raft;
	uint8_t founders = 0, witnesses = 0;

	for (uint8_t n = 0; first && n < NODES_MAX; n++) {
		founders |= (uint8_t)((first->node[n].want != WANT_NONE) << n);
		witnesses |= (uint8_t)((first->node[n].want == WANT_WITNESS) << n);
	}
	raft.forgot = c->membership.forgot;
	return (struct replica_config) {
		.cluster = sb->cluster,
		.before = sb->before,
		.fingerprint = sb->fingerprint,
		.seed = c->seed + shard,
		.secret = { c->secret[0], c->secret[1] },
		.incarnation = sb->incarnation,
		.shard = shard,
		.shard_count = sb->shard_count,
		.node = sb->node,
		.node_count = sb->node_count,
		.ops_max = c->ops_max,
		.held_max = c->held_max,
		.sessions_max = c->sessions_max,
		.clients_max = c->clients_max,
		.session_window = c->session_window,
		.told_max = sb->device_bytes / TOLD_SHARE / max_u64(owned_shards(c, sb), 1),
		.confirm_reads = c->confirm != NULL,
		.retransmit_ns = c->retransmit_ns,
		.replay_ns = c->replay_ns,
		.hello_ns = c->hello_ns,
		.join_delta = c->join_delta,
		.join_bytes_per_s = c->join_bytes_per_s,
		.join_streams = c->join_streams,
		.join_places = c->join_places,
		.engine = sb->engine,
		.founders = founders,
		.witnesses = witnesses,
		.witness = (sb->flags & SUPERBLOCK_WITNESS) != 0,
		.raft = raft,
	};
}

uint64_t worker_size(const struct worker_config *config, const struct superblock *sb)
{
	struct replica_config rc = replica_config_of(config, sb, 0);
	uint64_t bytes = round_up(wal_size(&config->wal), BLOCK_BYTES);

	must(config->worker_index < config->worker_count);
	/* The log comes first: it alone needs whole blocks. */
	bytes += round_up(sizeof(struct worker), 64);
	bytes += round_up(store_size(&config->store), 64);
	bytes += round_up(worker_service_size(config), 64);
	bytes += round_up(worker_confirm_size(config, sb), 64);
	return bytes + owned_shards(config, sb) * round_up(replica_size(&rc), 64);
}

/* complete_membership: what the superblock knows. */
static void complete_membership(struct worker *w)
{
	struct membership_config *c = &w->config.membership;

	c->node = w->sb.node;
	c->incarnation = w->sb.incarnation;
	c->engine = w->sb.engine;
	c->joining = (w->sb.flags & SUPERBLOCK_JOINING) != 0;
	if (c->disk_id == 0 && w->sb.stream == 0)
		c->disk_id = worker_disk_id(&w->sb);
	if (w->config.service && w->config.worker_index == 0)
		w->reserve = MEMBERSHIP_RECORDS_MAX;
}

struct worker *worker_init(void *mem, const struct worker_config *config,
			   const struct superblock *sb, struct netdev *net, struct blockdev *disk,
			   struct worker_stats *stats)
{
	uint8_t *wal_mem = mem;
	uint8_t *p = wal_mem + round_up(wal_size(&config->wal), BLOCK_BYTES);
	struct worker *w = (struct worker *)(void *)p;

	must(((uintptr_t)mem & (BLOCK_BYTES - 1)) == 0);
	must(config->wal.batch_bytes_max >= WORKER_BATCH_BYTES_MIN);
	must(config->clock_ns != NULL);
	must(sb->format == SUPERBLOCK_FORMAT_GROW || sb->segment_bytes >= WORKER_SEGMENT_BYTES_MIN);
	memset(w, 0, offsetof(struct worker, wait.frame));
	p += round_up(sizeof(*w), 64);
	w->config = *config;
	w->config.store.shard_count = sb->shard_count;
	w->sb = *sb;
	w->logs.features = sb->features;
	w->net = net;
	w->stats = stats;
	follow_init(&w->follow, config->latency, config->latency_ops);
	w->wal = wal_init(wal_mem, &config->wal, disk, sb);
	w->store = store_init(p, &w->config.store);
	p += round_up(store_size(&config->store), 64);
	complete_membership(w);
	worker_service_init(w, p);
	p += round_up(worker_service_size(config), 64);
	worker_confirm_init(w, p);
	p += round_up(worker_confirm_size(config, sb), 64);
	for (uint64_t i = 0; i < owned_shards(config, sb); i++) {
		uint16_t s = (uint16_t)(config->worker_index + i * config->worker_count);
		struct replica_config rc = replica_config_of(config, sb, s);

		w->replica[s] = replica_init(p, &rc);
		w->shards[w->shard_count++] = s;
		p += round_up(replica_size(&rc), 64);
	}
	set_space_limits(w);
	worker_body_init(w);
	worker_rx_init(w);
	w->ring.below = 1;
	w->client_last = w->to_client;
	struct netdev_link link = netdev_link(net);
	memcpy(w->self.mac, link.mac, sizeof(w->self.mac));
	w->self.ip = config->ip[sb->node];
	worker_links_init(w);
	return w;
}

static int recover_update(struct worker *w, struct replica *r, const struct record *record)
{
	bool valid = w->sb.engine == ENGINE_RAFT;
	uint8_t state = valid ? HERMES_VALID : HERMES_INVALID;
	struct wire_message m = {
		.type = WIRE_INV,
		.flags = record->flags,
		.key_bytes = record->key_bytes,
		.value_bytes = record->value_bytes,
		.ts = record->ts,
		.prior = record->base,
		.request_id = record->request_id,
		.key = record->key,
		.value = record->value,
	};
	uint64_t hash = store_hash(w->store, record->key, record->key_bytes);
	struct entry *e = store_find(w->store, hash, record->key, record->key_bytes);
	uint32_t link = replica_recover(r, e, &m, hash, record->moved);
	int rc = store_merge(w->store, record, state, &e);

	if (rc == 1)
		e->outcome = link;
	if (rc < 0 || !e || op_ts_compare(entry_ts(e), record->ts) != 0)
		return rc < 0 ? rc : 0;
	rc = worker_body_recover_entry(w, record->shard, e);
	store_logged(w->store, e, wal_segment(w->wal));
	return rc;
}

/* recover_entries: the log's entries, as far as recovery needs them now. */
static void recover_entries(struct worker *w, uint16_t shard, enum step_next next)
{
	const bool told = replica_recover_told(w->replica[shard]);
	struct event ev = { .persist_seq_next = 1 };

	while (next != STEP_DONE) {
		uint64_t version = 0;

		ev.kind = EVENT_TICK;
		if (next == STEP_APPLY) {
			worker_apply(w, shard, &ev);
			version = ev.entry ? ev.entry->version : 0;
		}
		next = replica_step(w->replica[shard], &ev, &w->actions);
		if (ev.kind == EVENT_APPLY && ev.entry && ev.entry->version != version) {
			(void)worker_body_recover_entry(w, shard, ev.entry);
			if (told)
				worker_ring_applied(w, shard, ev.entry);
			else /* all that the key ever was counts, until its value is written */
				store_set_segment(w->store, ev.entry, wal_first(w->wal));
		}
		must(w->actions.count == 0);
	}
}

static void recover_forget(struct worker *w, struct replica *r, const struct record *record)
{
	uint64_t hash = store_hash(w->store, record->key, record->key_bytes);
	struct entry *e;

	if (record->flags & ENTRY_TOMBSTONE)
		recover_entries(w, record->shard, replica_recover_forget(r, record->ts.version));
	e = store_find(w->store, hash, record->key, record->key_bytes);
	/* Of a key that was deleted an older value may have been written again meanwhile. */
	if (e &&
	    (op_ts_compare(entry_ts(e), record->ts) == 0 ||
	     ((record->flags & ENTRY_TOMBSTONE) && op_ts_compare(entry_ts(e), record->ts) < 0)))
		store_remove(w->store, e);
	if (record->flags & ENTRY_TOMBSTONE)
		replica_recover_note(r, &(struct request_id) { 0, 0 }, record->ts);
}

static int recover_raft(struct worker *w, struct replica *r, const struct record *record)
{
	struct raft_record raft;

	if (w->sb.engine != ENGINE_RAFT)
		return -EBADMSG;
	record_to_raft(record, &raft);
	recover_entries(w, record->shard, replica_recover_raft(r, &raft));
	return 0;
}

/* recover_restated: what was written again before the oldest part of the log went. */
static int recover_restated(struct worker *w, const struct record *record)
{
	bool service = record->shard == RECORD_SHARD_VIEW;
	struct replica *r;
	bool ok;

	if (service ? !w->service.membership
		    : record->shard >= w->sb.shard_count || !w->replica[record->shard])
		return -EBADMSG;
	if (record->kind == RECORD_STATED) {
		worker_ring_recover_stated(w, record);
		if (!service)
			replica_recover_stated(w->replica[record->shard]);
		return 0;
	}
	if (record->kind == RECORD_STATE && record->ts.version < wal_first(w->wal))
		return 0; /* a newer one follows */
	if (service) {
		membership_recover_restated(w->service.membership);
		return 0;
	}
	r = w->replica[record->shard];
	ok = record->kind == RECORD_STATE
		     ? replica_recover_state(r, record->value, record->value_bytes,
					     worker_ring_recover_state(w, record))
		     : replica_recover_session(r, record->value, record->value_bytes);
	return ok ? 0 : -EBADMSG;
}

/* is_elsewhere: the log was several workers', and this record is another one's now. */
static bool is_elsewhere(const struct worker *w, const struct record *record)
{
	if (w->config.old_count == 0)
		return false;
	if (record->shard == RECORD_SHARD_VIEW)
		return w->config.worker_index != 0;
	return record->shard % w->config.worker_count != w->config.worker_index;
}

static int recover_record(struct worker *w, const struct record *record)
{
	struct replica *r;

	if (record_is_raft(record) && record->shard == RECORD_SHARD_VIEW)
		return worker_service_recover(w, record) ? 0 : -EBADMSG;

	if (record->kind >= RECORD_STATE && record->kind <= RECORD_STATED)
		return recover_restated(w, record);
	if (record->shard >= w->sb.shard_count || !w->replica[record->shard])
		return -EBADMSG;
	r = w->replica[record->shard];
	switch ((enum record_kind)record->kind) {
	case RECORD_UPDATE:
		return recover_update(w, r, record);
	case RECORD_NOTE:
		replica_recover_note(r, &record->request_id, record->ts);
		break;
	case RECORD_RESET:
		if (record->ts.version == RECORD_RESET_CLIENTS) {
			replica_recover_rejoin(r);
			break;
		}
		store_drop_shard(w->store, record->shard);
		replica_recover_reset(r);
		break;
	case RECORD_FORGET:
		recover_forget(w, r, record);
		break;
	case RECORD_BODY:
		return worker_body_recover(w, record);
	case RECORD_RAFT_ENTRY:
	case RECORD_RAFT_HARD:
	case RECORD_RAFT_SNAPSHOT:
	case RECORD_RAFT_USER:
		return recover_raft(w, r, record);
	case RECORD_SEGMENT:
	case RECORD_STATE:
	case RECORD_SESSION:
	case RECORD_STATED:
		break;
	}
	return 0;
}

/*
 * begin: the first record is here: now the log knows where it begins. It tells of all our shards,
 * or, with old_count, of those that were its worker's.
 */
static void begin(struct worker *w)
{
	enum log_kind kind = wal_segments(w->wal) == 0 ? LOG_OLD
			     : wal_first(w->wal) > 1   ? LOG_PARTLY
						       : LOG_WHOLE;
	uint16_t old = w->config.old_count;

	for (uint16_t i = 0; i < w->shard_count; i++)
		if (old == 0 || w->shards[i] % old == w->logs.read)
			replica_recover_begin(w->replica[w->shards[i]], kind);
	if (kind == LOG_PARTLY && w->service.membership && w->logs.read == 0)
		membership_recover_partly(w->service.membership);
	w->ring.below = wal_first(w->wal);
	for (uint32_t i = 0; i <= w->shard_count; i++)
		w->ring.stated_in[i] = w->ring.below;
}

/* end: of the log at hand. True: there is no other. */
static bool end(struct worker *w)
{
	struct worker_logs *logs = &w->logs;

	if (w->config.old_count == 0 || w->config.worker_index == 0)
		logs->extent += wal_extent(w->wal);
	if (logs->read == 0)
		logs->wrote = wal_last_incarnation(w->wal);
	logs->segment = max_u32(logs->segment, wal_segment(w->wal));
	logs->read++;
	logs->begun = false;
	worker_body_placed(w);
	if (w->config.old_count != 0) /* copies do not go on from one log to the next */
		memset(w->body.copies, 0, sizeof(w->body.copies));
	return logs->read >= w->config.old_count;
}

void worker_next_log(struct worker *w, const struct superblock *sb, struct blockdev *disk)
{
	must(w->logs.read != 0 && w->logs.read < w->config.old_count);
	w->logs.features |= sb->features;
	w->wal = wal_init(w->wal, &w->config.wal, disk, sb);
}

static uint64_t hash_of(const struct worker *w, const struct record *record)
{
	const uint8_t *key = record->key;
	uint32_t bytes = record->key_bytes;

	if (record->kind == RECORD_RAFT_ENTRY)
		bytes = replica_entry_key(record->value, record->value_bytes, &key);
	return bytes == 0 ? 0 : store_hash(w->store, key, bytes);
}

/* look_ahead: one more record is at hand. A key passes three steps: its place, entry, bytes. */
static void look_ahead(struct worker *w)
{
	struct worker_ahead *a = &w->ahead;
	struct record record;

	a->done++;
	if ((int32_t)(a->seen - a->done) < 0)
		a->seen = a->done;
	while (a->seen - a->done < AHEAD_MAX && wal_recover_ahead(w->wal, &record)) {
		uint64_t *hash = &a->hash[a->seen++ % AHEAD_MAX];

		*hash = hash_of(w, &record);
		store_prefetch(w->store, *hash);
	}
	if (a->seen - a->done > AHEAD_MAX / 2)
		store_prefetch_entry(w->store, a->hash[(a->done + AHEAD_MAX / 2) % AHEAD_MAX]);
	if (a->seen - a->done > AHEAD_MAX / 4)
		store_prefetch_blob(w->store, a->hash[(a->done + AHEAD_MAX / 4) % AHEAD_MAX]);
}

int worker_recover(struct worker *w, uint32_t records_max, uint64_t *ret_offset)
{
	struct record record;
	int rc;

	for (uint32_t i = 0; i < records_max; i++) {
		rc = wal_recover_next(w->wal, &record, ret_offset);
		w->count.recovered_torn_bytes = wal_recovered_torn(w->wal);
		if (rc == 0 && end(w)) {
			rc = worker_body_recovered(w);
			if (rc < 0) {
				*ret_offset = 0;
				return rc;
			}
			worker_ring_recovered(w);
			worker_service_start(w);
			*w->stats = w->count; /* what was recovered; the rest is still zero */
		}
		if (rc <= 0)
			return rc;
		if (!w->logs.begun)
			begin(w);
		w->logs.begun = true;
		look_ahead(w);
		if (is_elsewhere(w, &record))
			continue;
		w->count.recovered_records++;
		worker_ring_look(w);
		rc = recover_record(w, &record);
		if (rc != 0)
			return rc;
	}
	return 1;
}
