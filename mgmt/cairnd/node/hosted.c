/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/hosted.h"

#include <dirent.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/cairnd/node/addresses.h"
#include "mgmt/cairnd/node/monitor.h"
#include "mgmt/cairnd/node/resources.h"
#include "mgmt/cairnd/node/view.h"
#include "mgmt/common/machine.h"
#include "mgmt/os/clock.h"
#include "replication/core/crc.h"
#include "replication/core/time_units.h"

#define GAP_MAX_NS    NSEC_PER_SEC /* after a longer gap, the whole machine may have been paused */
#define SPILL_MIB_MAX 0xffffffu	   /* fits summary_hosted.spill_mib */
#define SURVEY_NS     NSEC_PER_SEC

#define HOSTS_FOREACH(host, h)                                                                  \
	for (__typeof__(&(h)->host[0]) host = (h)->host; host < (h)->host + HOSTED_MAX; host++) \
		if (host->supervisor.database[0])

/* ---- slots ----------------------------------------------------------------------------------- */

const struct host *hosted_find(const struct hosted *h, const char *name)
{
	HOSTS_FOREACH (host, h)
		if (strcmp(host->supervisor.database, name) == 0)
			return host;
	return NULL;
}

static void clear(struct host *host)
{
	if (host->region)
		munmap(host->region, host->region_bytes);
	*host = (struct host) { .supervisor = { .pidfd = -1, .deadline_ns = UINT64_MAX } };
}

/* Returns NULL while the hosts of deleted databases occupy all slots. */
static struct host *add(struct hosted *h, const struct config *config, const char *name)
{
	for (struct host *host = h->host; host < h->host + HOSTED_MAX; host++) {
		if (host->supervisor.database[0])
			continue;
		supervise_init_as(&host->supervisor, SUPERVISE_HOST, config, "");
		snprintf(host->supervisor.database, sizeof(host->supervisor.database), "%s", name);
		return host;
	}
	return NULL;
}

void hosted_init(struct hosted *h, const struct config *config, uint64_t now_ns)
{
	DIR *runtime = opendir(config->node_runtime);
	const struct dirent *entry;

	memset(h, 0, sizeof(*h));
	for (uint32_t i = 0; i < HOSTED_MAX; i++)
		clear(&h->host[i]);
	while (runtime && (entry = readdir(runtime))) {
		char name[HOSTED_NAME_BYTES], lock[HOSTED_TEXT_BYTES];

		if (sscanf(entry->d_name, "hosted-%31[^.]", name) != 1)
			continue;
		snprintf(lock, sizeof(lock), HOSTED_FILE_LOCK, name);
		struct host *host = strcmp(lock, entry->d_name) == 0 ? add(h, config, name) : NULL;

		if (host && !supervise_attach(&host->supervisor, now_ns))
			clear(host);
	}
	if (runtime)
		closedir(runtime);
}

bool hosted_is_running(const struct hosted *h)
{
	HOSTS_FOREACH (host, h)
		if (host->supervisor.pid != 0)
			return true;
	return false;
}

uint64_t hosted_deadline_ns(const struct hosted *h)
{
	uint64_t deadline = UINT64_MAX;

	HOSTS_FOREACH (host, h)
		deadline = min_u64(deadline, min_u64(host->supervisor.deadline_ns,
						     h->polled_ns + HOSTED_POLL_NS));
	return deadline;
}

void hosted_reconfigure(struct hosted *h, uint64_t now_ns)
{
	HOSTS_FOREACH (host, h) {
		struct supervisor *s = &host->supervisor;

		if (s->state == SUPERVISOR_RUNNING)
			supervise_hang_up(s, now_ns);
		else if (s->state == SUPERVISOR_WAITING || s->state == SUPERVISOR_FAILED)
			(void)supervise_start(s, now_ns); /* the status reports any failure */
	}
}

void hosted_suspend(struct hosted *h, uint64_t now_ns)
{
	h->is_suspended = true;
	HOSTS_FOREACH (host, h)
		supervise_stop(&host->supervisor, now_ns);
}

/* ---- reports --------------------------------------------------------------------------------- */

const struct hosted_report *hosted_report_of(const struct host *host)
{
	if (!host || host->pid == 0 || host->pid != host->supervisor.pid || host->seq == 0)
		return NULL;
	return host->silent_ns < HOSTED_STALLED_NS ? &host->report : NULL;
}

bool hosted_is_healthy(const struct host *host)
{
	const struct hosted_report *r = hosted_report_of(host);

	return r && !r->cut_off && host->supervisor.state == SUPERVISOR_RUNNING &&
	       (r->role == HOSTED_ROLE_STANDBY ||
		(r->role == HOSTED_ROLE_OWNER && r->is_listening));
}

bool hosted_is_warming(const struct host *host)
{
	const struct hosted_report *r = hosted_report_of(host);

	if (!host || host->supervisor.state == SUPERVISOR_STOPPED)
		return false;
	if (r && r->role == HOSTED_ROLE_OWNER)
		return false;
	if (!hosted_is_healthy(host))
		return host->trouble.id == PROBLEM_NONE;
	return r->owner_node == HOSTED_NO_NODE ||
	       !(r->standbys >> host->supervisor.config->node_id & 1);
}

static void read_report(struct host *host, uint64_t elapsed_ns)
{
	const struct supervisor *s = &host->supervisor;
	char file[HOSTED_TEXT_BYTES];
	struct hosted_report report;
	uint32_t seq;

	if (host->pid != s->pid) {
		if (host->region)
			munmap(host->region, host->region_bytes);
		host->region = NULL;
		host->pid = s->pid;
		host->seq = 0;
		host->silent_ns = 0;
	}
	if (host->pid == 0)
		return;
	host->silent_ns += elapsed_ns;
	snprintf(file, sizeof(file), HOSTED_FILE_REPORT, s->database);
	if (!host->region)
		host->region = region_map(s->config, file,
					  (struct region_owner) { HOSTED_REPORT_MAGIC, host->pid },
					  &host->region_bytes);
	if (!host->region || host->region_bytes < sizeof(*host->region) ||
	    !seqlock_read(&host->region->seq, host->region->word, &report, sizeof(report), &seq) ||
	    seq == host->seq)
		return;
	report.server[sizeof(report.server) - 1] = '\0';
	host->report = report;
	host->seq = seq;
	host->silent_ns = 0;
}

static void examine(struct host *host, uint64_t elapsed_ns)
{
	struct supervisor *s = &host->supervisor;

	read_report(host, elapsed_ns);
	if (s->state == SUPERVISOR_RUNNING &&
	    host->silent_ns >= (host->seq != 0 ? HOSTED_HUNG_NS : HOSTED_START_NS))
		supervise_kill_hung(s);
	if (s->state == SUPERVISOR_STOPPED)
		host->trouble = (struct problem) { .id = PROBLEM_NONE };
	else if (s->state != SUPERVISOR_RUNNING || !supervise_last_words(s, &host->trouble))
		host->trouble = s->failure;
}

/* ---- the cluster's view ---------------------------------------------------------------------- */

const uint8_t *hosted_state_at(const struct api_view *view, uint8_t node, uint32_t index)
{
	const struct summary_hosted *own = &view->hosted->summary, *s;

	if (node == view->config->node_id)
		return &own->state[index];
	if (!view->monitor || view->monitor->node[node].incarnation == 0)
		return NULL;
	s = &view->monitor->latest[node].last.hosted;
	return (s->flags & SUMMARY_HOSTED_KNOWN) && s->layout == own->layout ? &s->state[index]
									     : NULL;
}

uint8_t hosted_owner_of(const struct api_view *view, uint32_t index)
{
	const char *name = view->hosted->catalog.database[index].name;
	const struct hosted_report *r = hosted_report_of(hosted_find(view->hosted, name));

	if (r && !r->cut_off && r->role != HOSTED_ROLE_STARTING)
		return r->owner_node < NODES_MAX ? (uint8_t)r->owner_node : HOSTED_NO_NODE;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const uint8_t *state = hosted_state_at(view, n, index);

		if (state && (*state & SUMMARY_HOSTED_ROLE) == HOSTED_ROLE_OWNER + 1)
			return n;
	}
	return HOSTED_NO_NODE;
}

bool hosted_is_served(const struct api_view *view, uint32_t index)
{
	uint8_t owner = hosted_owner_of(view, index);
	const uint8_t *state = owner != HOSTED_NO_NODE ? hosted_state_at(view, owner, index) : NULL;

	return owner != HOSTED_NO_NODE && !(state && (*state & SUMMARY_HOSTED_PORT));
}

/* ---- the catalog and the space --------------------------------------------------------------- */

struct hosted_spare hosted_reserved(const struct hosted *h)
{
	struct hosted_spare sum = { 0 };
	uint64_t snapshot_bytes = 0;

	for (uint32_t i = 0; i < h->catalog.count; i++) {
		uint64_t bytes = min_u64(h->catalog.database[i].reserved_bytes, 1ull << 48);

		snapshot_bytes += hosted_snapshot_bytes(bytes, h->catalog.database[i].memory_bytes);
		sum.bytes += (int64_t)bytes;
		sum.keys += (int64_t)min_u64(h->catalog.database[i].reserved_keys, 1ull << 48);
	}
	sum.log_bytes = sum.bytes;
	sum.bytes -= (int64_t)min_u64(snapshot_bytes, h->spill_bytes);
	return sum;
}

/* A node that is catching up may lack the catalog, or hold an old one. */
static void read_catalog(struct hosted *h, const struct stats_region *r)
{
	const struct hosted_stats *found = &r->extra[0].stats.hosted;

	if (totals_copying(r) != 0)
		return;
	for (uint16_t w = 1; w < totals_workers(r); w++)
		if (r->extra[w].stats.hosted.catalog_bytes != 0)
			found = &r->extra[w].stats.hosted;
	if (found->catalog_bytes > sizeof(found->catalog) ||
	    (found->catalog_bytes != 0 &&
	     found->catalog_crc != crc32c(found->catalog, found->catalog_bytes)))
		return;
	h->has_catalog |= hosted_catalog_decode(found->catalog, found->catalog_bytes, &h->catalog);
}

/* Each worker reserves in proportion to its shards, so the fullest worker limits the node. */
static void read_space(struct hosted *h, const struct stats_region *r)
{
	h->spare = (struct hosted_spare) { INT64_MAX, INT64_MAX, INT64_MAX };
	h->used_bytes = h->used_keys = 0;
	h->spill_bytes = (uint64_t)SPILL_MIB_MAX << 20;
	for (uint16_t w = 0; w < totals_workers(r); w++) {
		const struct hosted_stats *s = &r->extra[w].stats.hosted;
		int64_t own = r->worker[w].shards, all = r->shard_count;

		if (own == 0)
			continue;
		h->spare.bytes = min_i64(h->spare.bytes, s->spare_bytes * all / own);
		h->spare.keys = min_i64(h->spare.keys, s->spare_keys * all / own);
		h->spare.log_bytes = min_i64(h->spare.log_bytes, s->spare_log_bytes * all / own);
		h->spill_bytes =
			min_u64(h->spill_bytes, r->extra[w].stats.spill.file_bytes * all / own);
		h->used_bytes += s->used_bytes;
		h->used_keys += s->used_keys;
	}
}

static int32_t narrow(int64_t n)
{
	return (int32_t)max_i64(min_i64(n, INT32_MAX), INT32_MIN);
}

/* Reads files, so it runs only once per second. */
static void survey(struct hosted *h, const struct api_view *view)
{
	const struct config *c = view->config;
	uint64_t ram = min_u64(machine_memory_available(""), 1ull << 48);
	struct problem unused;

	HOSTS_FOREACH (host, h)
		ram += hosted_report_of(host) ? min_u64(host->report.resident_bytes, 1ull << 48)
					      : 0;
	ram -= min_u64(ram, resources_unpopulated_bytes(view));
	h->summary.ram_mib = (uint32_t)min_u64(ram >> 20, UINT32_MAX);
	h->summary.flags &= (uint8_t)~SUMMARY_HOSTED_SERVER;
	if (hosted_find_server(c, h->program, &unused) == 0)
		h->summary.flags |= SUMMARY_HOSTED_SERVER;
	else
		h->program[0] = '\0';
}

static bool is_port_taken(const struct config *c, uint16_t port)
{
	struct config_endpoint at = hosted_listen_address(c, port);
	bool is_redis_port = port == c->redis_listen.port || port == c->redis_tls_listen.port;

	if (port == 0)
		return false;
	if (is_redis_port || port == c->metrics_listen.port || config_is_cluster_port(c, port))
		return true;
	int fd = config_endpoint_bind(&at, SOCK_STREAM);

	if (fd >= 0)
		close(fd);
	return fd < 0;
}

static bool overlaps_range(const struct config_endpoint *at, struct config_endpoint listener,
			   uint64_t first, uint64_t count)
{
	bool is_in_range = first != 0 && at->port >= first && at->port < first + count;

	listener.port = at->port;
	return is_in_range && config_endpoint_overlap(at, &listener);
}

const char *hosted_port_rival(const struct config *c, uint16_t port)
{
	const struct config_endpoint at = hosted_listen_address(c, port);

	if (config_endpoint_overlap(&at, &c->redis_listen))
		return "redis.listen";
	if (config_endpoint_overlap(&at, &c->redis_tls_listen))
		return "redis.tls_listen";
	if (overlaps_range(&at, c->redis_listen, c->redis_cluster_port, c->redis_cluster_masters))
		return "redis.cluster_port";
	if (overlaps_range(&at, c->redis_tls_listen, c->redis_cluster_tls_port,
			   c->redis_cluster_masters))
		return "redis.cluster_tls_port";
	return config_endpoint_overlap(&at, &c->metrics_listen) ? "metrics.listen" : NULL;
}

static bool is_port_unusable(const struct config *c, const struct hosted_definition *d,
			     uint16_t port)
{
	return d->phase == HOSTED_CREATING ? is_port_taken(c, port)
					   : hosted_port_rival(c, port) != NULL;
}

static uint8_t state_of(const struct hosted *h, const struct api_view *view,
			const struct hosted_definition *d)
{
	const struct host *host = hosted_find(h, d->name);
	const struct hosted_report *r = hosted_report_of(host);
	uint8_t state = r ? (uint8_t)min_u32(r->role + 1, SUMMARY_HOSTED_ROLE) : 0;
	bool is_mute = r && r->role == HOSTED_ROLE_OWNER && (!r->is_listening || r->cut_off);

	if (host && host->trouble.id != PROBLEM_NONE)
		state |= SUMMARY_HOSTED_TROUBLE;
	if (is_mute || is_port_unusable(view->config, d, d->port))
		state |= SUMMARY_HOSTED_PORT;
	if (is_port_unusable(view->config, d, d->tls_port))
		state |= SUMMARY_HOSTED_TLS_PORT;
	if (addresses_complain(view, d->name))
		state |= SUMMARY_HOSTED_COMPLAINS;
	return state;
}

static void summarise(struct hosted *h, const struct api_view *view, bool serves)
{
	struct summary_hosted *s = &h->summary;
	uint32_t layout = 0;

	if (view->now_ns - h->surveyed_ns >= SURVEY_NS) {
		h->surveyed_ns = view->now_ns;
		survey(h, view);
	}
	s->flags &= SUMMARY_HOSTED_SERVER;
	s->flags |= SUMMARY_HOSTED_KNOWN | (serves && h->has_catalog ? SUMMARY_HOSTED_SERVES : 0) |
		    (view->config->redis_tls_cert[0] ? SUMMARY_HOSTED_TLS : 0);
	s->spare_kib = narrow(h->spare.bytes / 1024);
	s->spill_mib = (uint32_t)(h->spill_bytes >> 20) & SPILL_MIB_MAX;
	s->spare_keys = narrow(h->spare.keys);
	s->spare_log_kib = narrow(h->spare.log_bytes / 1024);
	memset(s->state, 0, sizeof(s->state));
	for (uint32_t i = 0; i < h->catalog.count; i++) {
		const struct hosted_definition *d = &h->catalog.database[i];

		layout = crc32c_u64(crc32c_u64(layout, d->id), d->memory_bytes);
		s->state[i] = state_of(h, view, d);
	}
	s->layout = layout;
}

/* ---- supervision ----------------------------------------------------------------------------- */

static bool is_out_of_service(const struct api_view *view)
{
	const struct supervisor *s = view->supervisor;
	const char *state = api_state(view);

	return s->state == SUPERVISOR_STOPPED || strcmp(state, CTL_NODE_DRAINED) == 0 ||
	       strcmp(state, CTL_NODE_LEAVING) == 0 || strcmp(state, CTL_NODE_REMOVED) == 0;
}

/* An owner on a drained node keeps serving, through the other nodes, until it has a successor. */
static bool must_stop(const struct hosted *h, const struct host *host, const struct api_view *view)
{
	const struct hosted_definition *d =
		hosted_catalog_find(&h->catalog, host->supervisor.database);
	const struct hosted_report *r = hosted_report_of(host);

	if (h->has_catalog && (!d || d->phase != HOSTED_READY))
		return true;
	return is_out_of_service(view) &&
	       !(r && r->role == HOSTED_ROLE_OWNER && r->standbys == 0 && !r->cut_off);
}

static void start_missing(struct hosted *h, const struct api_view *view)
{
	for (uint32_t i = 0; i < h->catalog.count; i++) {
		const struct hosted_definition *d = &h->catalog.database[i];
		struct host *host = d->phase == HOSTED_READY && !hosted_find(h, d->name)
					    ? add(h, view->config, d->name)
					    : NULL;

		if (host) /* the status reports any failure */
			(void)supervise_start(&host->supervisor, view->now_ns);
	}
}

static void note_role(struct host *host, const struct api_view *view, struct events *events)
{
	bool is_owner = host->pid != 0 && host->seq != 0 && host->report.role == HOSTED_ROLE_OWNER;
	char text[EVENTS_TEXT_BYTES];

	if (is_owner == host->was_owner)
		return;
	host->was_owner = is_owner;
	snprintf(text, sizeof(text), "%s %s the hosted database %s", api_name(view),
		 is_owner ? "now owns" : "no longer owns", host->supervisor.database);
	events_add(events, clock_unix_ns(), is_owner ? "hosted_acquired" : "hosted_released",
		   (int)view->config->node_id, text);
	events_log(events);
}

static void note_repairs(struct host *host, const struct api_view *view, struct events *events)
{
	uint64_t before = host->repairs;
	char text[EVENTS_TEXT_BYTES];

	host->repairs = host->seq != 0 ? host->report.repairs : 0;
	if (host->repairs <= before)
		return;
	snprintf(text, sizeof(text),
		 "%s repairs a standby of the hosted database %s, whose data differs",
		 api_name(view), host->supervisor.database);
	events_add(events, clock_unix_ns(), "hosted_diverged", (int)view->config->node_id, text);
	events_log(events);
}

static void time_outages(struct hosted *h, struct host *host, const struct api_view *view,
			 uint64_t elapsed_ns)
{
	const struct hosted_definition *d =
		hosted_catalog_find(&h->catalog, host->supervisor.database);
	const struct hosted_report *r = hosted_report_of(host);
	bool ownerless = d && (h->summary.flags & SUMMARY_HOSTED_SERVES) &&
			 !hosted_is_served(view, (uint32_t)(d - h->catalog.database));
	bool alone = r && r->role == HOSTED_ROLE_OWNER && r->standbys == 0;

	host->ownerless_ns = ownerless ? host->ownerless_ns + elapsed_ns : 0;
	host->alone_ns = alone ? host->alone_ns + elapsed_ns : 0;
}

void hosted_poll(struct hosted *h, const struct api_view *view, struct events *events)
{
	uint64_t elapsed_ns = min_u64(view->now_ns - h->polled_ns, GAP_MAX_NS);
	bool serves =
		view->region && !view->foreign && strcmp(api_state(view), CTL_STATE_SERVING) == 0;

	HOSTS_FOREACH (host, h)
		supervise_tick(&host->supervisor, view->now_ns);
	if (elapsed_ns < HOSTED_POLL_NS)
		return;
	h->polled_ns = view->now_ns;
	if (serves) {
		read_catalog(h, view->region);
		read_space(h, view->region);
	}
	HOSTS_FOREACH (host, h) {
		examine(host, elapsed_ns);
		note_role(host, view, events);
		note_repairs(host, view, events);
		time_outages(h, host, view, elapsed_ns);
		if (must_stop(h, host, view))
			supervise_stop(&host->supervisor, view->now_ns);
		if (host->supervisor.state == SUPERVISOR_STOPPED)
			clear(host);
	}
	if (serves && !h->is_suspended)
		start_missing(h, view);
	summarise(h, view, serves);
}
