/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/monitor.h"

#include <sys/mman.h>

#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/cairnd/node/hosted.h"
#include "mgmt/cairnd/node/verification.h"
#include "replication/core/time_units.h"
#include "replication/membership/stall.h"

/* Map the gossip region, and remap it when the dataplane restarts. */
static void attach(struct monitor *m, const struct api_view *view)
{
	int pid = view->supervisor->pid;
	struct gossip_slot *own;

	if (m->gossip && m->gossip->pid != pid) {
		munmap(m->gossip, m->gossip_bytes);
		m->gossip = NULL;
	}
	if (m->gossip || !view->region)
		return;
	m->gossip = region_map(view->config, CTL_FILE_GOSSIP,
			       (struct region_owner) { GOSSIP_MAGIC, pid }, &m->gossip_bytes);
	if (m->gossip && m->gossip_bytes < offsetof(struct gossip_region, page)) {
		munmap(m->gossip, m->gossip_bytes);
		m->gossip = NULL;
	}
	if (!m->gossip)
		return;
	for (uint8_t n = 0; n < NODES_MAX; n++) /* existing entries may be stale */
		m->latest[n].seq = seqlock_version(&m->gossip->node[n].seq);
	own = &m->gossip->node[view->config->node_id];
	own->seq += own->seq % 2; /* a previous cairnd may have crashed in mid-write */
}

static void read_gossip(struct monitor *m, const struct api_view *view)
{
	for (uint8_t n = 0; m->gossip && n < NODES_MAX; n++) {
		const struct gossip_slot *slot = &m->gossip->node[n];
		struct summary s;

		if (n == view->config->node_id || seqlock_version(&slot->seq) == m->latest[n].seq ||
		    !seqlock_read(&slot->seq, slot->word, &s, sizeof(s), &m->latest[n].seq))
			continue;
		summary_check(&s);
		m->latest[n].last = s;
		m->latest[n].at_ns = view->now_ns;
	}
}

static struct gossip_page *page_of(const struct monitor *m, uint8_t node)
{
	return m->gossip && m->gossip_bytes >= sizeof(*m->gossip) ? &m->gossip->page[node] : NULL;
}

void monitor_send_page(struct monitor *m, uint8_t self, const struct address_page *page)
{
	struct gossip_page *own = page_of(m, self);

	if (!own)
		return;
	if (own->seq % 2 != 0) /* a previous cairnd has crashed in mid-write */
		own->seq++;
	seqlock_write(&own->seq, own->word, page, sizeof(*page));
}

bool monitor_receive_page(struct monitor *m, uint8_t node, struct address_page *ret_page)
{
	const struct gossip_page *slot = page_of(m, node);

	return slot && seqlock_version(&slot->seq) != m->latest[node].page_seq &&
	       seqlock_read(&slot->seq, slot->word, ret_page, sizeof(*ret_page),
			    &m->latest[node].page_seq);
}

static void sample_totals(struct monitor *m, const struct api_view *view, const struct totals *t)
{
	const struct replica_counters *c = &t->replica;
	int pid = view->supervisor->pid;

	if (pid != m->pid) {
		m->wait = (struct core_wait) { 0 };
		memset(&m->now, 0, sizeof(m->now));
	}
	m->before = m->now;
	(void)core_wait_read(pid, &m->wait);
	if (region_read_latency(view->config, pid, &m->latency))
		latency_gather(&m->latency, m->now.stage, m->now.op);
	m->now.at_ns = view->now_ns;
	m->now.reads = c->reads;
	m->now.writes = c->writes + c->deletes + c->cas + c->incrs;
	m->now.waited_us = m->wait.waited_us;
	/* A thread that never sleeps is rarely rescheduled, so use the larger of the two counts. */
	m->now.wakes = max_u64(m->wait.times, totals_busy_rounds(view->region));
	m->now.workers = totals_workers(view->region);
	if (pid != m->pid)
		m->before = m->now;
	m->pid = pid;
}

static void send_summary(struct monitor *m, uint8_t self)
{
	struct summary *s = &m->latest[self].last;

	if (!m->gossip)
		return;
	memcpy(s->version, m->gossip->version, sizeof(s->version) - 1);
	seqlock_write(&m->gossip->node[self].seq, m->gossip->node[self].word, s, sizeof(*s));
}

static void publish_summary(struct monitor *m, const struct api_view *view)
{
	struct cluster_look look = api_look(view);
	uint8_t self = (uint8_t)view->config->node_id;
	struct summary *s = &m->latest[self].last;
	struct totals totals;

	totals_sum(view->region, &totals);
	sample_totals(m, view, &totals);
	*s = (struct summary) { .incarnation = view->region->incarnation,
				.gateway = s->gateway,
				.gateway_extra = s->gateway_extra,
				.log_percent = totals.log_permille / 10,
				.memory_permille = max_u32(totals.store_permille, 1) };
	s->suspects = view->verify ? view->verify->suspects : 0;
	if (view->hosted)
		s->hosted = view->hosted->summary;
	s->catch_up = catch_up_measure(&m->catch_up, view->region, view->now_ns);
	summary_measure(s, &m->before, &m->now);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (n == self || !cluster_heard(&look, n) || look.service->peer[n].rtt_ns == 0)
			continue;
		s->rtt_us[n] = (uint32_t)min_u64(look.service->peer[n].rtt_ns / NSEC_PER_USEC + 1,
						 UINT32_MAX);
		latency_add(&m->rtt[n], s->rtt_us[n], 1);
	}
	m->latest[self].at_ns = view->now_ns;
	send_summary(m, self);
}

void monitor_publish_gateway(struct monitor *m, uint8_t self, const struct gateway_table *table)
{
	m->latest[self].last.gateway = table->node[self];
	m->latest[self].last.gateway_extra = table->extra[self];
	send_summary(m, self);
}

static struct slow_measure measure_of(const struct monitor *m, const struct cluster_look *look,
				      uint8_t node)
{
	const struct control_status *s = look->service;
	struct slow_measure measure = { 0 };
	uint8_t flags, late;
	uint64_t disk_ns;

	if (!cluster_heard(look, node) || s->state.node[node].want == WANT_NONE)
		return measure;
	flags = s->state.node[node].flags;
	late = node == s->node ? s->health.late : s->peer[node].usage.late;
	disk_ns = node == s->node ? s->health.disk_ns : s->peer[node].disk_ns;
	measure = (struct slow_measure) {
		.reachable = true,
		.member = s->state.members >> node & 1,
		.excluded = flags & MEMBER_LEFT_OUT,
		.late = stall_share(late) >= STALL_HIGH ||
			((flags & MEMBER_LEFT_OUT) && (flags & MEMBER_LATE)),
		.disk_us = (uint32_t)min_u64(disk_ns / NSEC_PER_USEC, UINT32_MAX),
		.wait_us = m->node[node].wait_us,
		.wait_permille = m->node[node].wait_permille,
	};
	memcpy(measure.rtt_us, m->node[node].rtt_us, sizeof(measure.rtt_us));
	return measure;
}

static void track_leader(struct monitor *m, const struct control_status *s)
{
	if (!s || s->leader >= NODES_MAX || s->leader + 1 == m->leader)
		return;
	m->leader_changes++;
	m->leader = s->leader + 1;
}

void monitor_poll(struct monitor *m, const struct api_view *view, uint64_t unix_ns)
{
	struct cluster_look look = api_look(view);
	struct slow_measure measures[NODES_MAX];

	attach(m, view);
	read_gossip(m, view);
	track_leader(m, look.service);
	if (view->now_ns < m->due_ns)
		return;
	m->due_ns = view->now_ns + MONITOR_EVERY_NS;
	if (view->region && !view->foreign && totals_polling(view->region))
		publish_summary(m, view);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		bool fresh = cluster_heard(&look, n) &&
			     view->now_ns - m->latest[n].at_ns < MONITOR_STALE_NS;

		m->node[n] = fresh ? m->latest[n].last : (struct summary) { 0 };
		measures[n] = measure_of(m, &look, n);
	}
	history_add(&m->history, unix_ns / NSEC_PER_MSEC, m->node);
	slow_update(&m->slow, measures);
}

const char *monitor_version(const struct monitor *m, const struct api_view *view, uint8_t node)
{
	const struct summary *s = m ? &m->latest[node].last : NULL;

	if (m && node == view->config->node_id)
		return m->gossip && m->gossip->pid == view->supervisor->pid ? m->gossip->version
									    : NULL;
	if (!s || !view->service || s->incarnation != view->service->peer[node].incarnation)
		return NULL;
	return s->version[0] ? s->version : NULL;
}
