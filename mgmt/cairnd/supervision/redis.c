/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/supervision/redis.h"

#include <sys/mman.h>

#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

#define POLL_NS (100 * NSEC_PER_MSEC)
/* After a longer gap between polls, the whole machine may have been paused. */
#define GAP_MAX_NS NSEC_PER_SEC
#define START_NS   NSEC_PER_SEC /* a dataplane normally opens its disks and ports sooner */
/* More CPU time than idle event loops use in REDIS_HUNG_NS. */
#define PROGRESS_NS (100 * NSEC_PER_MSEC)

void redis_init(struct redis *r, const struct config *config, uint64_t now_ns)
{
	*r = (struct redis) { .read_cpu_ns = clock_cpu_ns };
	supervise_init_as(&r->supervisor, SUPERVISE_REDIS, config, "");
	supervise_attach(&r->supervisor, now_ns);
}

void redis_reconfigure(struct redis *r, bool wanted, uint64_t now_ns)
{
	if (!wanted)
		supervise_stop(&r->supervisor, now_ns);
	else if (r->supervisor.state == SUPERVISOR_RUNNING)
		supervise_hang_up(&r->supervisor, now_ns);
	else
		(void)supervise_start(&r->supervisor, now_ns); /* the status reports any failure */
}

static void unmap(struct redis *r)
{
	if (r->region)
		munmap(r->region, r->region_bytes);
	r->region = NULL;
}

static void follow_process(struct redis *r)
{
	const struct supervisor *s = &r->supervisor;

	if (r->pid != s->pid) {
		unmap(r);
		memset(r->loop, 0, sizeof(r->loop));
		r->pid = s->pid;
	}
	if (r->region || r->pid == 0)
		return;
	r->region =
		region_map(s->config, REDIS_REPORT_FILE,
			   (struct region_owner) { REDIS_REPORT_MAGIC, r->pid }, &r->region_bytes);
	if (r->region_bytes < sizeof(*r->region))
		unmap(r);
}

static void read_slot(struct redis_loop *loop, const struct redis_report_slot *slot)
{
	struct redis_report report;
	uint32_t seq;

	if (seqlock_read(&slot->seq, slot->word, &report, sizeof(report), &seq) && seq != loop->seq)
		*loop = (struct redis_loop) { .report = report, .seq = seq };
}

static void add_report(struct redis_report *total, const struct redis_report *report)
{
#define ADD(name) total->name += report->name;
	REDIS_REPORT_SUMS(ADD)
#undef ADD
	for (uint32_t i = 0; i < TXN_REASONS; i++)
		total->routed[i] += report->routed[i];
	total->closed_listeners |= report->closed_listeners;
	total->is_unverifiable |= report->is_unverifiable;
	total->limits |= report->limits;
	total->cut_off |= report->cut_off;
	if (total->certificate_expires_s == 0)
		total->certificate_expires_s = report->certificate_expires_s;
	if (total->certificate_fingerprint == 0)
		total->certificate_fingerprint = report->certificate_fingerprint;
}

static void read_reports(struct redis *r, uint64_t elapsed_ns)
{
	uint32_t loops = r->region ? min_u32(r->region->loop_count, REDIS_REPORT_LOOPS_MAX) : 1;

	r->total = (struct redis_report) { 0 };
	r->silent_ns = 0;
	r->has_report = r->region != NULL;
	for (uint32_t i = 0; i < loops && r->pid != 0; i++) {
		struct redis_loop *loop = &r->loop[i];

		loop->silent_ns += elapsed_ns;
		if (r->region)
			read_slot(loop, &r->region->loop[i]);
		add_report(&r->total, &loop->report);
		r->has_report &= loop->seq != 0;
		r->silent_ns = max_u64(r->silent_ns, loop->silent_ns);
	}
	r->isolated_ns = r->total.cut_off && r->node_serves ? r->isolated_ns + elapsed_ns : 0;
}

bool redis_is_healthy(const struct redis *r)
{
	if (r->supervisor.state != SUPERVISOR_RUNNING || r->pid != r->supervisor.pid)
		return false;
	return r->has_report && r->silent_ns < REDIS_STALLED_NS && r->total.closed_listeners == 0 &&
	       !r->total.cut_off;
}

/* Killing a gateway that is only slow would drop the commands that it has received. */
static bool detect_hang(struct redis *r, uint64_t elapsed_ns)
{
	uint64_t cpu_ns = r->read_cpu_ns(r->pid);

	r->idle_ns += elapsed_ns;
	if (r->silent_ns == 0 || cpu_ns - r->cpu_ns >= PROGRESS_NS) {
		r->cpu_ns = cpu_ns;
		r->idle_ns = 0;
	}
	r->starting_ns = r->node_starts ? r->starting_ns + elapsed_ns : 0;
	/* The dataplane may be waiting for the gateway to unmap the previous store. */
	if (r->has_report && r->starting_ns >= START_NS && r->silent_ns >= REDIS_STALLED_NS)
		return true;
	return r->silent_ns >= REDIS_BUSY_NS ||
	       (r->has_report && min_u64(r->idle_ns, r->silent_ns) >= REDIS_HUNG_NS);
}

void redis_poll(struct redis *r, uint64_t now_ns)
{
	struct supervisor *s = &r->supervisor;
	uint64_t elapsed_ns = min_u64(now_ns - r->polled_ns, GAP_MAX_NS);

	supervise_tick(s, now_ns);
	if (now_ns - r->polled_ns < POLL_NS && r->pid == s->pid)
		return;
	follow_process(r);
	read_reports(r, elapsed_ns);
	r->polled_ns = now_ns;
	if (s->state == SUPERVISOR_RUNNING && detect_hang(r, elapsed_ns))
		supervise_kill_hung(s);
	if (s->state == SUPERVISOR_STOPPED)
		r->trouble = (struct problem) { .id = PROBLEM_NONE };
	else if (s->state != SUPERVISOR_RUNNING || !supervise_last_words(s, &r->trouble))
		r->trouble = s->failure;
}
