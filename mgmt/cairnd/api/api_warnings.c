/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/api_priv.h"

#include <stdarg.h>
#include <stdio.h>

#include "mgmt/cairnd/api/api_capacity.h"
#include "mgmt/cairnd/api/api_hosted.h"
#include "mgmt/cairnd/api/api_ports.h"
#include "mgmt/cairnd/api/api_undecided.h"
#include "mgmt/cairnd/node/config_machine.h"
#include "mgmt/cairnd/node/driver_args.h"
#include "mgmt/cairnd/node/followed.h"
#include "mgmt/cairnd/node/hosted.h"
#include "mgmt/cairnd/node/resources.h"
#include "mgmt/cairnd/node/verification.h"
#include "mgmt/cairnd/supervision/backups.h"

#define OUTDATED_CLIENT_NS 600000000000ull /* for how long health reports such a client */

__attribute__((format(printf, 3, 4))) static void warn(json_t *list, enum problem_id id,
						       const char *format, ...)
{
	char text[PROBLEM_TEXT_BYTES];
	struct problem p;
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	problem_set(&p, id, "%s", text);
	must(json_array_append_new(list, api_problem(&p)) == 0);
}

static void warn_text(void *context, enum problem_id id, const char *text, uint8_t about)
{
	warn(context, id, "%s", text);
	if (about < NODES_MAX)
		api_set(json_array_get(context, json_array_size(context) - 1), CTL_FIELD_ABOUT,
			json_integer(about));
}

static bool port_missing(const struct api_view *view)
{
	return view->port && view->port->id != PROBLEM_NONE;
}

/* starting_text: what it does until it polls; "" when it does. */
static void starting_text(const struct api_view *view, char text[PROBLEM_TEXT_BYTES])
{
	const struct supervisor *s = view->supervisor;
	const struct stats_region *r = view->region;
	unsigned read = 0;

	text[0] = 0;
	if (s->state == SUPERVISOR_WAITING && s->returning)
		snprintf(text, PROBLEM_TEXT_BYTES,
			 "the node was excluded from the view and is restarting to rejoin");
	if (s->state != SUPERVISOR_RUNNING || (r && r->state > DATAPLANE_RECOVERING))
		return;
	if (!r || r->state == DATAPLANE_STARTING) {
		snprintf(text, PROBLEM_TEXT_BYTES, "the node is %s the port %.200s",
			 port_missing(view) ? "waiting for" : "opening its log files and",
			 view->config->net_device);
		return;
	}
	for (uint16_t i = 0; i < totals_workers(r); i++)
		read += r->worker[i].state > DATAPLANE_RECOVERING;
	snprintf(text, PROBLEM_TEXT_BYTES, "the node is replaying its logs: %u of %u done", read,
		 totals_workers(r));
}

void api_foreign(int pid, struct problem *p)
{
	problem_set(p, PROBLEM_OTHER_RELEASE,
		    "the dataplane (process %d) runs a different release than cairnd; it keeps "
		    "serving, but only limited status is available",
		    pid);
}

static void add_problem(json_t *list, const struct problem *p)
{
	must(json_array_append_new(list, api_problem(p)) == 0);
}

/* It died: when it is tried again, and why it died, with the cure if that is known. */
static void warn_died(const struct api_view *view, json_t *list)
{
	const struct supervisor *s = view->supervisor;
	uint64_t left_ns = s->deadline_ns - min_u64(s->deadline_ns, view->now_ns);
	struct problem p = s->failure;

	if (s->state == SUPERVISOR_WAITING)
		problem_set(&p, PROBLEM_DATAPLANE_RESTARTED,
			    "the dataplane will restart in %llu s after %u early exits; last "
			    "failure: %.400s",
			    (unsigned long long)((left_ns + 999999999u) / 1000000000u),
			    s->quick_deaths, s->failure.text);
	else
		problem_set(&p, PROBLEM_DATAPLANE_RESTARTED,
			    "the dataplane was restarted %u times; last failure: %.400s",
			    s->restarts, s->failure.text);
	problem_cure(&p, "%s", s->failure.cure);
	add_problem(list, &p);
}

static void warn_process(const struct api_view *view, json_t *list)
{
	const struct supervisor *s = view->supervisor;
	char text[PROBLEM_TEXT_BYTES];

	if (s->state == SUPERVISOR_STOPPED || s->state == SUPERVISOR_STOPPING)
		warn(list, PROBLEM_DATAPLANE_STOPPED, "the dataplane was stopped by an operator");
	if (s->state == SUPERVISOR_FAILED) {
		warn(list, PROBLEM_DATAPLANE_FAILED,
		     "the dataplane failed and will not be restarted: %.400s", s->failure.text);
		add_problem(list, &s->failure);
	} else if (s->failure.id == PROBLEM_ALREADY_RUNNING) {
		add_problem(list, &s->failure); /* nobody died: another one has the data */
	} else if (s->failure.id != PROBLEM_NONE) {
		warn_died(view, list);
	}
	starting_text(view, text);
	if (text[0])
		warn(list, PROBLEM_STARTING, "%s", text);
}

void api_reason(const struct api_view *view, char text[PROBLEM_TEXT_BYTES])
{
	const struct supervisor *s = view->supervisor;

	starting_text(view, text);
	if (s->state == SUPERVISOR_WAITING && !text[0])
		snprintf(text, PROBLEM_TEXT_BYTES,
			 "the dataplane will restart after a delay; %.400s", s->failure.text);
	if (s->state == SUPERVISOR_FAILED)
		snprintf(text, PROBLEM_TEXT_BYTES, "%.300s; %.200s", s->failure.text,
			 s->failure.cure);
}

/* A watch that no node serves keeps retrying, so the warning lasts as long as the problem. */
static void warn_watches(const struct api_view *view, const struct totals *t, json_t *list)
{
	const uint64_t recent_ns = 10000000000ull;

	if (t->extra.watch_refusals != 0 && view->now_ns < t->extra.watch_refused_ns + recent_ns)
		warn(list, PROBLEM_WATCHES_REFUSED,
		     "the node is refusing watches because its watch table is full; they move to "
		     "other nodes, or receive no events until there is space");
}

static void too_small(const struct api_view *view, const struct totals *t, struct problem *p)
{
	bool has_hosted = view->hosted && view->hosted->catalog.count != 0;

	problem_set(p, PROBLEM_STORE_TOO_SMALL,
		    "the cluster's data%s does not fit in %llu keys and %llu bytes, so this node "
		    "abandoned catch-up and is excluded",
		    has_hosted ? ", with the space that hosted databases reserve," : "",
		    (unsigned long long)t->keys_max, (unsigned long long)t->blob_bytes);
	if (has_hosted && !view->config->storage_spill)
		problem_cure(p,
			     "give this node the [memory] sizes and the [storage] spill setting of "
			     "the others, with cairnctl config set --node %u",
			     (unsigned)view->config->node_id);
}

/* Call for a failure without a disk error. One large value may not fit a store that is not low. */
static bool blames_store(const struct totals *t)
{
	return t->store_low || t->log_permille < LOG_TIGHT;
}

bool api_too_small(const struct api_view *view, struct problem *p)
{
	const struct stats_region *r = view->region;
	struct totals totals;
	bool failed = false, disk = false;

	for (uint16_t i = 0; r && i < totals_workers(r); i++) {
		failed |= r->worker[i].state == DATAPLANE_DISK_FAILED;
		disk |= r->worker[i].disk_error != 0;
	}
	if (!failed || disk)
		return false;
	totals_sum(r, &totals);
	if (blames_store(&totals))
		too_small(view, &totals, p);
	return blames_store(&totals);
}

/* A worker fails without an error of its disk when what it must hold does not fit. */
static void warn_failed(const struct api_view *view, const struct totals *t, json_t *list)
{
	const struct stats_region *r = view->region;
	bool disk = false;
	struct problem p;

	for (uint16_t i = 0; i < totals_workers(r); i++) {
		if (r->worker[i].disk_error == 0)
			continue;
		disk = true;
		warn(list, PROBLEM_DISK_FAILED, "the log of worker %u failed: %s", i,
		     strerror(-r->worker[i].disk_error));
	}
	if (!disk && blames_store(t)) {
		too_small(view, t, &p);
		must(json_array_append_new(list, api_problem(&p)) == 0);
	}
}

/* A log that takes no new records, for longer than a moment: updates stand still with it. */
static void warn_log_waits(const struct stats_region *r, json_t *list)
{
	for (uint16_t i = 0; i < totals_workers(r); i++) {
		const struct worker_stats *w = &r->worker[i];
		bool disk = w->log_wait == STATS_WAIT_DISK;
		struct problem p;

		if (w->log_wait == STATS_WAIT_NONE)
			continue;
		problem_set(&p, PROBLEM_LOG_WAITS,
			    "the log of worker %u has been stalled for %u.%u s: %s; live data uses "
			    "%u%% of its usable capacity",
			    i, w->log_wait_ds / 10, w->log_wait_ds % 10,
			    disk ? "a disk write has not completed"
				 : "compaction is still freeing space",
			    totals_log_permille(w) / 10);
		if (!disk)
			problem_cure(&p,
				     "writes resume automatically. If this recurs, delete keys, or "
				     "run: cairnctl config set storage.wal_bytes=SIZE");
		add_problem(list, &p);
	}
}

/* Which shards know no leader here: those of engine raft, at a member. */
static void warn_leaderless(const struct api_view *view, json_t *list)
{
	const struct stats_region *r = view->region;
	char shards[4 * SHARDS_MAX + 1] = "";
	size_t n = 0;

	for (uint16_t s = 0; s < r->shard_count && s < SHARDS_MAX; s++)
		if (totals_leader(r, s) >= NODES_MAX)
			n += (size_t)snprintf(shards + n, sizeof(shards) - n, " %u", s);
	if (n != 0)
		warn(list, PROBLEM_LEADERLESS, "no leader is known for shards%s", shards);
	else
		warn(list, PROBLEM_LEADERLESS, "some shards are catching up or have no leader");
}

/* What the log lies on: whether it lasts, and whether it is as fast as it could be. */
static void warn_disk(const struct stats_region *r, json_t *list)
{
	struct problem p;

	if (r->disk_note == MEDIUM_FORGETS) {
		warn(list, PROBLEM_DISK_FORGETS,
		     "the log is on %.20s, an in-memory file system, and will be lost at the next "
		     "reboot",
		     r->disk_type);
		return;
	}
	if (r->disk_note == MEDIUM_UNSAFE) {
		problem_set(&p, PROBLEM_DISK_FORGETS,
			    "the log's file system (%.20s) is mounted with %.23s and does not "
			    "flush to disk, so a power failure can lose acknowledged writes",
			    r->disk_type, r->disk_option);
		problem_cure(&p, "mount it without %.23s", r->disk_option);
		add_problem(list, &p);
	}
	if (r->disk_note == MEDIUM_UNCHECKED_MIRROR) {
		problem_set(&p, PROBLEM_DISK_FORGETS,
			    "the log has no checksums on a btrfs mirror, so a disk that was absent "
			    "can bring back old data and lose acknowledged writes");
		problem_cure(&p,
			     "mount it without nodatacow or nodatasum, stop the node, and run for "
			     "each stream-N.wal: touch new; chattr -C new; cp -p --reflink=never "
			     "stream-N.wal new && sync new && mv new stream-N.wal");
		add_problem(list, &p);
	}
	if (r->disk_note == MEDIUM_SD_CARD)
		warn(list, PROBLEM_SD_CARD,
		     "the log is on an SD card, which may stall, wear out or lose acknowledged "
		     "writes in a power failure");
	if (r->disk_note == MEDIUM_JOURNAL && r->idle_spin == 1 && r->disk_uring) {
		problem_set(&p, PROBLEM_DISK_BACKEND,
			    "the log's file system is mounted without lazytime, so a polling "
			    "worker can pause for milliseconds while the journal commits");
		problem_cure(&p,
			     "add lazytime to its options in /etc/fstab, remount it, and run "
			     "cairnctl node restart NODE");
		add_problem(list, &p);
	}
	if (r->disk_note == MEDIUM_COPIES) {
		problem_set(&p, PROBLEM_DISK_BACKEND,
			    "the log is on btrfs with copy-on-write, so writes take a slower path "
			    "through kernel threads and the page cache");
		problem_cure(&p,
			     "move the data to ext4 or xfs, or stop the node and run for each "
			     "stream-N.wal in its data directory: touch new; chattr +C new; cat "
			     "stream-N.wal > new; mv new stream-N.wal");
		add_problem(list, &p);
	} else if (!r->disk_direct) {
		warn(list, PROBLEM_DISK_BACKEND,
		     "the log on %.20s is written through the page cache, which is slower than "
		     "direct I/O",
		     r->disk_type[0] ? r->disk_type : "its disk");
	}
}

/* warn_name: two nodes want one name: who had it keeps it. */
static void warn_name(const struct config *c, const struct control_status *s, json_t *list)
{
	const struct membership_node *self = api_agreed_self(s);

	for (uint8_t n = 0; self && c->node_named && n < NODES_MAX; n++)
		if (n != s->node && s->state.node[n].want != WANT_NONE &&
		    strcmp(self->name, c->node_name) != 0 &&
		    strcmp(s->state.node[n].name, c->node_name) == 0)
			warn(list, PROBLEM_NAME_TAKEN,
			     "[node] name = \"%s\" is already used by node %u, so the cluster "
			     "still calls this node %.15s",
			     c->node_name, n, self->name);
}

/* warn_place: this node is elsewhere than agreed on; or somebody says to be another one. */
static void warn_place(const struct api_view *view, json_t *list)
{
	const struct control_status *s = view->service;
	struct cluster_look look = api_look(view);
	bool is_udp = config_is_udp(view->config);
	uint32_t known = api_former_ip(view);
	char there[16], told[16];

	if (known != 0)
		warn(list, PROBLEM_OTHER_ADDRESS,
		     "this node is registered at %s, but its [net] address is now %s",
		     config_ip_text(known, told),
		     config_ip_text(view->config->net_address.ip, there));
	for (uint8_t n = 0; s && view->stray && n < NODES_MAX; n++) {
		struct problem p;

		if (view->stray[n] == 0 || s->state.node[n].want == WANT_NONE)
			continue;
		problem_set(&p, PROBLEM_STRAY,
			    "ignoring a sender at %s that claims to be node %u (%.15s), which is "
			    "registered at %s",
			    config_ip_text(view->stray[n], there), n, s->state.node[n].name,
			    config_ip_text(s->state.node[n].ip, told));
		/* Only with udp: is the node's address also that of its machine. */
		if (cluster_heard(&look, n))
			problem_cure(&p,
				     "if the sender runs on a clone of the node's disk, stop it. "
				     "If it is a removed node, run: cairnctl node wipe %s%s",
				     is_udp ? "root@" : "HOST", is_udp ? there : "");
		else
			problem_cure(&p,
				     "if the sender runs on a clone of the node's disk, stop it. "
				     "If it is the real node and was added with the wrong address, "
				     "run: cairnctl node locate %u %s",
				     n, there);
		add_problem(list, &p);
	}
}

static void warn_pages(const struct config *c, json_t *list)
{
	struct problem p;

	problem_set(&p, PROBLEM_NO_HUGEPAGES,
		    "not enough huge pages were free, so the node uses normal pages");
	config_machine_cure_pages(c, &p);
	add_problem(list, &p);
}

static void warn_node(const struct api_view *view, const struct totals *t, json_t *list)
{
	const struct stats_region *r = view->region;
	struct cluster_look look = api_look(view);

	if (r->state == DATAPLANE_DISK_FAILED)
		warn_failed(view, t, list);
	if (api_stalled(view, t))
		warn(list, PROBLEM_DATAPLANE_STALLED, "a worker has been stalled for %llu ms",
		     (unsigned long long)((view->now_ns - t->updated_ns) / 1000000u));
	else if (api_main_blocked_ns(view) != 0)
		warn(list, PROBLEM_MAIN_THREAD_BLOCKED,
		     "the dataplane's main thread has been blocked for %llu s",
		     (unsigned long long)(api_main_blocked_ns(view) / 1000000000u));
	if (view->now_ns < view->mismatch_end_ns)
		warn(list, PROBLEM_SHARDS_DIFFER,
		     "this node has [cluster] shards = %u and cannot replicate with a node that "
		     "was "
		     "formatted with a different shard count or engine",
		     r->shard_count);
	if (totals_polling(r)) {
		warn_log_waits(r, list);
		cluster_reasons(&look, warn_text, list);
		warn_place(view, list);
		api_ports_warn(view, list);
		warn_name(view->config, view->service, list);
	}
	if (totals_polling(r) && view->leaderless)
		warn_leaderless(view, list);
	if (api_is_copying(view))
		warn(list, PROBLEM_COPYING,
		     "the node is catching up on %u shards after a long absence",
		     totals_copying(r));
	api_capacity_warnings(view, list);
	warn_watches(view, t, list);
	api_undecided_warn(t, list);
	if (totals_polling(r) && !r->memory_huge && !config_is_udp(view->config) &&
	    view->config->memory_hugepages == CONFIG_HUGEPAGES_AUTO)
		warn_pages(view->config, list);
	if (totals_polling(r))
		warn_disk(r, list);
}

/* Fewer copies than is usual are enough, though there are members for more. */
static void say_copies(const struct api_view *view, json_t *list)
{
	struct cluster_look look = api_look(view);
	uint32_t usual = cluster_few_copies(&look);
	struct problem p;

	if (usual == 0)
		return;
	problem_set(&p, PROBLEM_FEW_COPIES,
		    "copies_min is %u, below the default of %u for a cluster of this size, so "
		    "writes can continue on a minority of the data nodes",
		    view->service->state.copies_min, usual);
	problem_cure(&p, "unless this is intended, run: cairnctl cluster copies %u", usual);
	add_problem(list, &p);
}

static void say_outdated_client(const struct api_view *view, json_t *list)
{
	const struct control_event *note = &view->outdated_client;
	struct problem p = { .id = PROBLEM_UPGRADE_UNFINISHED };

	if (note->at_ns == 0 || view->now_ns > note->at_ns + OUTDATED_CLIENT_NS)
		return;
	cluster_outdated_client_text((uint32_t)note->value, p.text, sizeof(p.text));
	problem_cure(&p, "upgrade that client, or stop it");
	add_problem(list, &p);
}

json_t *api_notices(const struct api_view *view)
{
	json_t *list = json_array();
	struct cluster_look look = api_look(view);
	struct problem p;

	must(list != NULL);
	api_redis_notices(view, list);
	api_announce_notices(view, list);
	if (driver_args_check(view->config, &p) == 0 && driver_args_are_ignored(view->config, &p))
		add_problem(list, &p);
	if (!view->region || view->foreign)
		return list;
	api_capacity_notices(view, list);
	api_ports_notices(view, list);
	if (view->resources && view->resources->disk.id != PROBLEM_NONE)
		add_problem(list, &view->resources->disk);
	if (view->resources && view->resources->pages.id != PROBLEM_NONE)
		add_problem(list, &view->resources->pages);
	if (totals_polling(view->region)) {
		say_copies(view, list);
		if (cluster_is_down_to_one(&look))
			warn(list, PROBLEM_SINGLE_REPLICA,
			     "the cluster is down to one replica, so the only copy of each new "
			     "write is on one disk");
		if (look.config->cluster_lossy_disks != 0 && look.service &&
		    look.service->state.copies_min == 1)
			warn(list, PROBLEM_LOSSY_SINGLE_COPY,
			     "lossy_disks is 1, but copies_min is 1, so a write may be on the "
			     "lossy disk alone");
		cluster_pauses(&look, warn_text, list);
		cluster_version_notice(&look, warn_text, list);
		say_outdated_client(view, list);
		api_auth_notices(view, list);
	}
	return api_complete_fixes(view, list);
}

json_t *api_warnings(const struct api_view *view)
{
	json_t *list = json_array();
	struct totals totals;
	struct problem now;

	must(list != NULL);
	if (verification_warning(view, &now))
		add_problem(list, &now);
	warn_process(view, list);
	if (port_missing(view))
		add_problem(list, view->port);
	if (driver_args_check(view->config, &now) < 0)
		add_problem(list, &now);
	if (view->sender && view->sender->id != PROBLEM_NONE)
		must(json_array_append_new(list, api_problem(view->sender)) == 0);
	if (view->metrics && view->metrics->id != PROBLEM_NONE)
		add_problem(list, view->metrics);
	if (view->follow && view->follow->problem.id != PROBLEM_NONE)
		add_problem(list, &view->follow->problem);
	if (view->backups && view->backups->problem.id != PROBLEM_NONE)
		add_problem(list, &view->backups->problem);
	if (view->backups && view->backups->behind.id != PROBLEM_NONE)
		add_problem(list, &view->backups->behind);
	if (view->resources && view->resources->memory.id != PROBLEM_NONE)
		add_problem(list, &view->resources->memory);
	api_redis_warnings(view, list);
	api_hosted_warnings(view, list);
	api_addresses_warnings(view, list);
	api_auth_warnings(view, list);
	if (view->small && view->small->id != PROBLEM_NONE && !api_too_small(view, &now))
		must(json_array_append_new(list, api_problem(view->small)) == 0);
	if (view->region && view->foreign) {
		api_foreign(view->region->pid, &now);
		add_problem(list, &now);
	}
	if (view->region) {
		totals_sum(view->region, &totals);
		warn_node(view, &totals, list);
	}
	return api_complete_fixes(view, list);
}
