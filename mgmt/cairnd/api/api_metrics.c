/* SPDX-License-Identifier: Apache-2.0 */
/* Emits metric samples in table order. A metric whose value is unknown has no sample. */
#include "mgmt/cairnd/api/api_priv.h"

#include "mgmt/cairnd/api/api_capacity.h"
#include "mgmt/cairnd/api/api_hosted.h"
#include "mgmt/cairnd/api/api_ports.h"
#include "mgmt/cairnd/monitoring/applications.h"
#include "mgmt/cairnd/monitoring/exposition.h"
#include "mgmt/cairnd/node/monitor.h"
#include "mgmt/cairnd/node/verification.h"
#include "mgmt/common/version.h"
#include "replication/core/time_units.h"

#define LABELS(...) ((const char *const[]) { __VA_ARGS__ })

struct scrape {
	struct exposition e;
	const struct api_view *view;
	struct cluster_look look;
	const struct control_status *service; /* NULL if the cluster is unknown */
	uint8_t nodes, peers;		      /* bitmaps: all nodes; all except this one */
	bool counts;			      /* the dataplane's counters are available */
	struct totals totals;
	struct worker_stats sum; /* counters that `totals` does not include */
	struct latency stage[LATENCY_STAGES], op[LATENCY_OPS];
};

static void emit_value(struct scrape *s, const char *name, bool known, uint64_t value)
{
	exposition_begin(&s->e, name);
	if (known)
		exposition_sample(&s->e, NULL, value);
}

static void counted(struct scrape *s, const char *name, uint64_t value)
{
	emit_value(s, name, s->counts, value);
}

static void counted_as(struct scrape *s, const char *label, uint64_t value)
{
	if (s->counts)
		exposition_sample(&s->e, &label, value);
}

static void timed_as(struct scrape *s, const char *label, const struct latency *l)
{
	if (s->counts)
		exposition_histogram(&s->e, &label, l);
}

/* Return the first node in `set` with an ID of at least n, or NODES_MAX. */
static uint8_t next(uint8_t set, uint8_t n)
{
	while (n < NODES_MAX && !(set >> n & 1))
		n++;
	return n;
}

#define NODES_FOREACH(n, set) for (uint8_t n = next(set, 0); n < NODES_MAX; n = next(set, n + 1))

static const char *name_of(const struct scrape *s, uint8_t node)
{
	return s->service->state.node[node].name;
}

/* The values of the labels `node` and `member`. */
#define MEMBER(s, node) name_of(s, node), name_of(s, node)

static void timed_peer(struct scrape *s, uint8_t node, const struct latency *l)
{
	if (s->counts)
		exposition_histogram(&s->e, LABELS(MEMBER(s, node)), l);
}

static bool is_state(const struct scrape *s, uint8_t node, const char *state)
{
	return s->service && strcmp(cluster_node_state(&s->look, node), state) == 0;
}

static void emit_warnings(struct scrape *s)
{
	json_t *warnings = api_warnings(s->view), *emitted = json_object(), *w;
	size_t i;

	exposition_begin(&s->e, "cairn_node_warning");
	json_array_foreach(warnings, i, w)
	{
		const char *id = json_string_value(json_object_get(w, CTL_FIELD_ID));

		if (!json_object_get(emitted, id))
			exposition_sample(&s->e, &id, 1);
		api_set(emitted, id, json_true());
	}
	json_decref(emitted);
	json_decref(warnings);
}

static void emit_node(struct scrape *s)
{
	const struct api_view *v = s->view;
	const char *version = monitor_version(v->monitor, v, (uint8_t)v->config->node_id);
	const char *engine = !v->service			 ? ""
			     : v->service->engine == ENGINE_RAFT ? "raft"
								 : "hermes";
	const char id[] = { (char)('0' + v->config->node_id), '\0' };

	exposition_begin(&s->e, "cairn_build_info");
	exposition_sample(&s->e, LABELS(version ? version : "", version_text), 1);
	exposition_begin(&s->e, "cairn_node_info");
	exposition_sample(&s->e, LABELS(v->config->cluster_name, api_name(v), id, engine), 1);
	exposition_begin(&s->e, "cairn_node_state");
	exposition_sample(&s->e, LABELS(api_state(v)), 1);
	emit_value(s, "cairn_node_healthy", true, api_healthy(v));
	emit_warnings(s);
	emit_value(s, "cairn_dataplane_uptime_seconds", v->region != NULL,
		   v->region
			   ? (v->now_ns - min_u64(v->region->started_ns, v->now_ns)) / NSEC_PER_USEC
			   : 0);
	emit_value(s, "cairn_dataplane_restarts_total", true, v->supervisor->restarts);
}

static void emit_cluster(struct scrape *s)
{
	const struct control_status *c = s->service;
	const struct monitor *m = s->view->monitor;

	exposition_begin(&s->e, "cairn_cluster_state");
	exposition_sample(&s->e, LABELS(cluster_client_status(&s->look)), 1);
	emit_value(s, "cairn_cluster_has_quorum", !s->view->foreign, cluster_quorum(&s->look));
	emit_value(s, "cairn_cluster_writes_lost", c != NULL, c && c->evidence != 0);
	emit_value(s, "cairn_cluster_members", c != NULL, c ? raft_bits(c->state.members) : 0);
	emit_value(s, "cairn_cluster_copies_min", c != NULL, c ? c->state.copies_min : 0);
	emit_value(s, "cairn_cluster_single_replica", c != NULL, cluster_is_down_to_one(&s->look));
	emit_value(s, "cairn_cluster_epoch", c != NULL, c ? c->state.epoch : 0);
	exposition_begin(&s->e, "cairn_cluster_version");
	if (c && c->state.revision != 0)
		exposition_sample(&s->e, LABELS(release_name(membership_version(&c->state))), 1);
	emit_value(s, "cairn_server_has_leader", !s->view->foreign, c && c->leader < NODES_MAX);
	emit_value(s, "cairn_server_is_leader", !s->view->foreign, c && c->leader == c->node);
	emit_value(s, "cairn_server_is_learner", c != NULL,
		   c && is_state(s, c->node, CTL_NODE_LEARNER));
	emit_value(s, "cairn_server_leader_changes_seen_total", true, m->leader_changes);
	emit_value(s, "cairn_server_shards_led", c && c->engine == ENGINE_RAFT, s->sum.led);
	emit_value(s, "cairn_server_shards_throttled", c && c->engine == ENGINE_RAFT,
		   s->sum.throttled);
}

static void emit_members(struct scrape *s)
{
	const struct slow *slow = &s->view->monitor->slow;

	exposition_begin(&s->e, "cairn_member_heard");
	NODES_FOREACH (n, s->nodes)
		exposition_sample(&s->e, LABELS(MEMBER(s, n)), cluster_heard(&s->look, n));
	exposition_begin(&s->e, "cairn_member_working");
	NODES_FOREACH (n, s->nodes)
		exposition_sample(&s->e, LABELS(MEMBER(s, n)),
				  is_state(s, n, CTL_STATE_SERVING) ||
					  is_state(s, n, CTL_NODE_VOTING));
	exposition_begin(&s->e, "cairn_member_holds_back_version");
	NODES_FOREACH (n, s->nodes)
		exposition_sample(&s->e, LABELS(MEMBER(s, n)),
				  cluster_version_holders(&s->look) >> n & 1);
	exposition_begin(&s->e, "cairn_member_slow");
	NODES_FOREACH (n, s->nodes)
		for (enum slow_cause cause = SLOW_DISK; cause < SLOW_CAUSES; cause++)
			exposition_sample(&s->e, LABELS(MEMBER(s, n), slow_cause_name(cause)),
					  slow->node[n].cause == cause);
	exposition_begin(&s->e, "cairn_member_lag_updates");
	NODES_FOREACH (n, s->peers)
		if (s->sum.led != 0 && s->sum.lag[n] != STATS_LAG_UNKNOWN)
			exposition_sample(&s->e, LABELS(MEMBER(s, n)), s->sum.lag[n]);
}

static void emit_verification(struct scrape *s)
{
	const struct api_view *v = s->view;
	struct verify_status status = v->verify ? *v->verify : (struct verify_status) { 0 };
	bool known = v->verify && s->service && !is_state(s, s->service->node, CTL_NODE_VOTING);
	uint8_t suspects = verification_suspects(v);

	exposition_begin(&s->e, "cairn_member_inconsistent");
	NODES_FOREACH (n, s->nodes)
		exposition_sample(&s->e, LABELS(MEMBER(s, n)), suspects >> n & 1);
	emit_value(s, "cairn_verify_differing_keys", known, status.differing);
	emit_value(s, "cairn_verify_age_seconds", known,
		   (v->now_ns - min_u64(status.verified_ns, v->now_ns)) / NSEC_PER_USEC);
	emit_value(s, "cairn_verify_passes_total", known, status.passes);
	emit_value(s, "cairn_verify_keys_total", known, status.keys);
}

static void emit_stages(struct scrape *s)
{
	struct latency peers = { 0 }, network = { 0 };

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		latency_merge(&peers, &s->stage[LATENCY_ACKED + n]);
		latency_merge(&network, &s->view->monitor->rtt[n]);
	}
	exposition_begin(&s->e, "cairn_stage_duration_seconds");
	timed_as(s, "worker", &s->stage[LATENCY_APPENDED]);
	timed_as(s, "queue", &s->stage[LATENCY_SUBMITTED]);
	timed_as(s, "disk", &s->stage[LATENCY_DURABLE]);
	timed_as(s, "peers", &peers);
	timed_as(s, "network", &network);
}

static void emit_requests(struct scrape *s)
{
	const struct replica_counters *c = &s->totals.replica;

	exposition_begin(&s->e, "cairn_requests_total");
	counted_as(s, "get", c->reads);
	counted_as(s, "put", c->writes);
	counted_as(s, "delete", c->deletes);
	counted_as(s, "cas", c->cas);
	counted_as(s, "incr", c->incrs);
	exposition_begin(&s->e, "cairn_requests_refused_total");
	counted_as(s, "busy", c->busy);
	counted_as(s, "no_space", c->no_space);
	counted_as(s, "no_lease", c->lease_refused + s->sum.reads_voided);
	counted_as(s, "no_session", c->no_session);
	counted_as(s, "bad_request", c->bad_request);
	exposition_begin(&s->e, "cairn_request_duration_seconds");
	for (enum latency_op op = 0; op < LATENCY_OPS; op++)
		timed_as(s, latency_op_name(op), &s->op[op]);
	emit_stages(s);
	counted(s, "cairn_server_proposals_committed_total", c->commits);
	counted(s, "cairn_server_proposals_pending", s->totals.ops_open);
	counted(s, "cairn_retransmits_total", c->retransmits);
	counted(s, "cairn_sessions_opened_total", c->sessions_opened);
}

static uint64_t millionths(uint64_t part, uint64_t whole)
{
	return whole == 0 ? 0 : (uint64_t)(1e6 * (double)part / (double)whole);
}

static uint64_t interval_us(uint64_t from_s, uint64_t to_s)
{
	return (to_s - min_u64(from_s, to_s)) * USEC_PER_SEC;
}

static void emit_storage(struct scrape *s)
{
	const struct totals *t = &s->totals;
	enum resource exhausted = s->counts ? api_capacity_exhausted(s->view) : RESOURCE_COUNT;

	exposition_begin(&s->e, "cairn_disk_wal_fsync_duration_seconds");
	timed_as(s, NULL, &s->stage[LATENCY_DURABLE]);
	counted(s, "cairn_disk_wal_write_bytes_total", s->sum.wal.bytes);
	counted(s, "cairn_disk_failed", s->sum.disk_error != 0);
	counted(s, "cairn_disk_damaged_total", s->sum.wal.damaged);
	counted(s, "cairn_log_size_bytes", t->log_bytes);
	counted(s, "cairn_log_used_bytes", t->log_bytes - t->log_remaining);
	counted(s, "cairn_log_used_ratio", t->log_permille * 1000u);
	counted(s, "cairn_log_full", exhausted == RESOURCE_LOG);
	counted(s, "cairn_log_stalled_seconds", t->log_wait_ds * 100000ull);
	emit_value(s, "cairn_backup_age_seconds", s->view->backup_s != 0,
		   interval_us(s->view->backup_s, s->view->unix_s));
	emit_value(s, "cairn_backup_loss_seconds", s->view->restorable_s != 0,
		   interval_us(s->view->restorable_s, s->view->unix_s));
	counted(s, "cairn_txn_commits_total", t->extra.txn_commits);
	counted(s, "cairn_txn_aborts_total", t->extra.txn_aborts);
	counted(s, "cairn_txn_locks_resolved_total", t->extra.txn_locks_resolved);
	counted(s, "cairn_leases", t->extra.leases);
	counted(s, "cairn_leases_expired_total", t->extra.leases_expired);
	counted(s, "cairn_leases_revoked_total", t->extra.leases_revoked);
	counted(s, "cairn_watchers", t->extra.watchers);
	counted(s, "cairn_watch_polls_total", t->extra.watch_polls);
	counted(s, "cairn_watch_gaps_total", t->extra.watch_gaps);
	counted(s, "cairn_watch_refusals_total", t->extra.watch_refusals);
	counted(s, "cairn_keys", t->keys);
	counted(s, "cairn_keys_expired_total", s->sum.keys_expired);
	counted(s, "cairn_store_used_bytes", t->blob_used);
	counted(s, "cairn_store_used_ratio",
		max_u64(millionths(t->keys, t->keys_max), millionths(t->blob_used, t->blob_bytes)));
	counted(s, "cairn_store_full", exhausted == RESOURCE_KEYS || exhausted == RESOURCE_MEMORY);
	api_capacity_metrics(s->view, &s->e);
}

static void emit_labelled(struct scrape *s, const char *label, bool known, uint64_t value)
{
	if (known)
		exposition_sample(&s->e, &label, value);
}

static void emit_redis(struct scrape *s)
{
	const struct redis *r = s->view->redis;
	bool wanted = api_has_redis(s->view), known = wanted && r->has_report;
	struct redis_report t = known ? r->total : (struct redis_report) { 0 };

	emit_value(s, "cairn_redis_healthy", wanted, wanted && redis_is_healthy(r));
	emit_value(s, "cairn_redis_restarts_total", wanted, wanted ? r->supervisor.restarts : 0);
	emit_value(s, "cairn_redis_connections", known, t.connections);
	emit_value(s, "cairn_redis_connections_max", known, t.connections_max);
	emit_value(s, "cairn_redis_connections_accepted_total", known, t.accepted);
	exposition_begin(&s->e, "cairn_redis_connections_dropped_total");
	emit_labelled(s, "rejected", known, t.rejected);
	emit_labelled(s, "evicted", known, t.evicted);
	exposition_begin(&s->e, "cairn_redis_commands_total");
	emit_labelled(s, "ok", known, t.commands_ok);
	emit_labelled(s, "failed", known, t.commands_failed);
	emit_labelled(s, "refused", known, t.commands_refused);
	emit_value(s, "cairn_redis_unknown_writes_total", known, t.unknown);
	exposition_begin(&s->e, "cairn_redis_txn_routes_total");
	for (enum txn_reason reason = 0; reason < TXN_REASONS; reason++)
		emit_labelled(s, txn_reason_name(reason), known, t.routed[reason]);
	exposition_begin(&s->e, "cairn_redis_lookups_total");
	emit_labelled(s, "hit", known, t.hits);
	emit_labelled(s, "miss", known, t.misses);
	emit_value(s, "cairn_redis_direct_reads_total", known, t.direct_reads);
	exposition_begin(&s->e, "cairn_redis_direct_fallbacks_total");
	emit_labelled(s, "changing", known, t.direct_changing);
	emit_labelled(s, "unsupported", known, t.direct_unsupported);
	emit_labelled(s, "unavailable", known, t.direct_unavailable);
	emit_value(s, "cairn_redis_auth_failures_total", known, t.wrong_passwords);
	emit_value(s, "cairn_redis_memory_bytes", known, t.memory_bytes);
	emit_value(s, "cairn_redis_received_bytes_total", known, t.bytes_in);
	emit_value(s, "cairn_redis_sent_bytes_total", known, t.bytes_out);
	emit_value(s, "cairn_redis_certificate_remaining_seconds", t.certificate_expires_s != 0,
		   interval_us(s->view->unix_s, t.certificate_expires_s));
}

static void emit_network(struct scrape *s)
{
	const struct netdev_counters *port = &s->sum.netdev;

	exposition_begin(&s->e, "cairn_network_peer_round_trip_time_seconds");
	NODES_FOREACH (n, s->peers)
		timed_peer(s, n, &s->view->monitor->rtt[n]);
	exposition_begin(&s->e, "cairn_network_peer_ack_duration_seconds");
	NODES_FOREACH (n, s->peers)
		timed_peer(s, n, &s->stage[LATENCY_ACKED + n]);
	counted(s, "cairn_network_received_bytes_total", port->rx_bytes);
	counted(s, "cairn_network_sent_bytes_total", port->tx_bytes);
	counted(s, "cairn_network_offload_frames_total", s->totals.extra.offload_frames);
	counted(s, "cairn_network_offload_suspensions_total", s->totals.extra.offload_suspensions);
	exposition_begin(&s->e, "cairn_network_dropped_total");
	counted_as(s, "no_buffer", port->rx_no_buffer + s->sum.drop_no_buffer);
	counted_as(s, "queue_full", port->tx_dropped);
	counted_as(s, "no_room", s->sum.drop_no_room);
	counted_as(s, "damaged", s->sum.drop_wire[WIRE_BAD_CHECKSUM]);
	api_ports_metrics(s->view, &s->e);
	exposition_begin(&s->e, "cairn_auth_rejected_total");
	for (uint32_t why = 0; why < GUARD_REJECTION_COUNT; why++)
		counted_as(s, guard_rejection_name(why), s->totals.extra.auth.rejected[why]);
	counted(s, "cairn_auth_handshakes_total", s->totals.extra.auth.handshakes);
	counted(s, "cairn_auth_anonymous_frames_total", s->totals.extra.auth.anonymous);
	counted(s, "cairn_auth_key_file_mismatches", api_auth_mismatches(s->view));
	emit_value(s, "cairn_worker_wait_seconds_total",
		   s->counts && s->view->monitor->wait.times != 0,
		   s->view->monitor->wait.waited_us);
	counted(s, "cairn_worker_longest_iteration_seconds",
		s->totals.extra.loop.iteration_ns / NSEC_PER_USEC);
	exposition_begin(&s->e, "cairn_worker_longest_step_seconds");
	for (uint32_t i = 0; i < LOOP_STEPS; i++)
		counted_as(s, loop_step_name(i), s->totals.extra.loop.step_ns[i] / NSEC_PER_USEC);
}

static void emit_raw_counter(void *context, const char *group, const char *name, uint64_t value)
{
	char full[64], *at = mempcpy(full, group, strlen(group));

	*at++ = '.';
	must(strlen(name) < (size_t)(full + sizeof(full) - at));
	memcpy(at, name, strlen(name) + 1);
	counted_as(context, full, value);
}

static void add_worker(struct worker_stats *sum, const struct worker_stats *w)
{
	for (uint8_t n = 0; n < NODES_MAX && w->led != 0; n++)
		sum->lag[n] = max_u64(sum->lag[n], w->lag[n]);
	sum->led += w->led;
	sum->throttled += w->throttled;
	sum->disk_error |= w->disk_error;
	sum->reads_voided += w->reads_voided;
	sum->keys_expired += w->keys_expired;
	sum->wal.bytes += w->wal.bytes;
	sum->wal.damaged += w->wal.damaged;
	sum->netdev.rx_bytes += w->netdev.rx_bytes;
	sum->netdev.tx_bytes += w->netdev.tx_bytes;
	sum->netdev.rx_no_buffer += w->netdev.rx_no_buffer;
	sum->netdev.tx_dropped += w->netdev.tx_dropped;
	sum->drop_no_buffer += w->drop_no_buffer;
	sum->drop_no_room += w->drop_no_room;
	sum->drop_wire[WIRE_BAD_CHECKSUM] += w->drop_wire[WIRE_BAD_CHECKSUM];
}

void api_metrics(const struct api_view *view, const struct latency_region *latency, bool open,
		 FILE *out)
{
	struct scrape s = { .e = { .out = out, .open = open },
			    .view = view,
			    .look = api_look(view) };

	s.counts = view->region && !view->foreign && totals_polling(view->region);
	if (cluster_status(&s.look) != CLUSTER_UNKNOWN)
		s.service = s.look.service;
	for (uint8_t n = 0; s.service && n < NODES_MAX; n++)
		s.nodes |= (uint8_t)((s.service->state.node[n].want != WANT_NONE) << n);
	s.peers = s.nodes & (uint8_t) ~(1u << view->config->node_id);
	for (uint16_t i = 0; s.counts && i < totals_workers(view->region); i++)
		add_worker(&s.sum, &view->region->worker[i]);
	if (s.counts)
		totals_sum(view->region, &s.totals);
	if (latency)
		latency_gather(latency, s.stage, s.op);
	emit_node(&s);
	emit_cluster(&s);
	emit_members(&s);
	emit_verification(&s);
	emit_requests(&s);
	emit_storage(&s);
	emit_redis(&s);
	api_hosted_metrics(view, &s.e);
	applications_metrics(view->applications, &s.e);
	emit_network(&s);
	exposition_begin(&s.e, "cairn_counters_total");
	api_each_counter(view, emit_raw_counter, &s);
	exposition_end(&s.e);
}
