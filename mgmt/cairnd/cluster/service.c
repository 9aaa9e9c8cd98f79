/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/cluster/service.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/cairnd/cluster/cluster_priv.h"
#include "mgmt/cairnd/monitoring/totals.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/os/clock.h"
#include "replication/core/since.h"

#define SERVICE_TRIES	  5u /* the writer is never long in the way */
#define SERVICE_EVENTS	  32u
#define ELECTIONS	  2u /* so many elections are no trouble yet */
#define SERVICE_ANSWER_NS 5000000000ull
#define VIEW_WAIT_NS 1000000000ull
#define MISMATCH_NS	  2000000000ull /* allowance for a late HELLO */

/* What every release begins its region with: enough to tell whose it is. */
struct region_head {
	uint64_t magic;
	uint32_t format, bytes;
	uint64_t cluster, started_ns;
};

_Static_assert(offsetof(struct control_region, started_ns) ==
		       offsetof(struct region_head, started_ns),
	       "no release changes the beginning");

void service_init(struct service *s, const struct config *config)
{
	memset(s, 0, sizeof(*s));
	s->config = config;
	liveness_watch_init(&s->watch);
}

/* A restarted dataplane reports the current view again. */
static bool is_repeated_view(const struct service *s, const struct control_event *note)
{
	const struct events_entry *last =
		note->note == NOTE_VIEW ? events_find_newest(&s->events, "view") : NULL;

	return last && last->value == note->value;
}

/* Only a leader reports a failure, so the report can be as late as the return of the quorum. */
static uint64_t time_of(const struct service *s, const struct control_event *note)
{
	bool follows_silence = note->note == NOTE_DEAD && note->node < NODES_MAX &&
			       s->silence[note->node].to_ns + VIEW_WAIT_NS > note->at_ns;

	return follows_silence ? min_u64(s->silence[note->node].from_ns, note->at_ns) : note->at_ns;
}

/* A view's event can precede the status that lists its members. If `may_wait`, it is read later. */
static void take_events(struct service *s, uint64_t now_ns, bool may_wait)
{
	uint64_t wall_ns = clock_unix_ns();
	struct control_event list[SERVICE_EVENTS];
	uint32_t n;

	while ((n = control_events(s->region, s->seen, list, SERVICE_EVENTS)) > 0) {
		for (uint32_t i = 0; i < n; i++) {
			uint64_t age = now_ns > list[i].at_ns ? now_ns - list[i].at_ns : 0;

			if (may_wait && list[i].note == NOTE_VIEW &&
			    list[i].value > s->status.state.epoch && age < VIEW_WAIT_NS)
				return;
			s->seen = list[i].sequence;
			if (is_repeated_view(s, &list[i]))
				continue;
			age += list[i].at_ns - time_of(s, &list[i]);
			events_add_note(&s->events, wall_ns - age, &s->status.state, &list[i]);
			events_log(&s->events);
			if (list[i].note == NOTE_STRAY && list[i].node < NODES_MAX)
				s->stray[list[i].node] = (uint32_t)list[i].value;
			if (list[i].note == NOTE_OUTDATED_CLIENT)
				s->outdated_client = list[i];
			if (list[i].note == NOTE_MOVED && list[i].node == s->config->node_id)
				s->former_ip = (uint32_t)(list[i].value >> 32);
		}
	}
}

static void take_status(struct service *s)
{
	struct control_status status;

	for (uint32_t i = 0; i < SERVICE_TRIES; i++) {
		if (!control_status(s->region, &status))
			continue;
		s->status = status;
		s->known = true;
		return;
	}
}

/*
 * watch_links: which nodes do not hear each other, for people to read. One late HELLO is no cut
 * link. The view service decides without this, and sooner (replication/membership/watch.c).
 */
static void watch_links(struct service *s, uint64_t now_ns)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint8_t heard =
			n == s->status.node ? s->status.health.heard : s->status.peer[n].heard;

		s->disconnected[n] = 0;
		for (uint8_t m = 0; m < NODES_MAX; m++) {
			uint64_t *since_ns = &s->disconnected_ns[n][m];

			since_note(since_ns, !(heard >> m & 1), now_ns);
			if (since_lasts(*since_ns, cluster_patience_ns(s->config), now_ns))
				s->disconnected[n] |= (uint8_t)(1u << m);
		}
	}
}

static void watch_silence(struct service *s, uint64_t now_ns)
{
	struct cluster_look look = { .config = s->config, .service = &s->status, .now_ns = now_ns };

	for (uint8_t n = 0; s->known && n < NODES_MAX; n++) {
		uint64_t age_ns = cluster_heard_age_ns(&look, n);

		if (cluster_heard(&look, n) || age_ns >= now_ns)
			continue;
		s->silence[n].from_ns = now_ns - age_ns + cluster_patience_ns(s->config);
		s->silence[n].to_ns = now_ns;
	}
}

/* follow: engine raft: have all shards of this member a leader, but for the time of elections? */
static void follow(struct service *s, const struct stats_region *region, uint64_t now_ns)
{
	const struct membership_state *state = &s->status.state;
	bool waits = state->engine == ENGINE_RAFT && region->state == DATAPLANE_WAITING &&
		     state->members >> s->config->node_id & 1;

	since_note(&s->leaderless_ns, waits, now_ns);
	s->leaderless = since_lasts(s->leaderless_ns,
				    ELECTIONS * 1000u * s->config->timers_election_us, now_ns);
}

/* With Hermes, every write waits for all members, until a new view excludes a failed one. */
static void watch_view(struct service *s, uint64_t now_ns)
{
	const struct config *c = s->config;
	struct cluster_look look = { .config = c, .service = &s->status, .now_ns = now_ns };
	const struct membership_state *state = &s->status.state;
	bool has_quorum = cluster_quorum(&look);

	since_note(&s->quorum_since_ns, has_quorum, now_ns);
	since_note(&s->stuck_ns,
		   has_quorum && state->engine == ENGINE_HERMES &&
			   (state->members & ~cluster_living(&look)) != 0,
		   now_ns);
	s->view_is_stuck = since_lasts(
		s->stuck_ns, 1000u * (c->timers_lease_us + ELECTIONS * c->timers_election_us),
		now_ns);
}

/* A peer with other cluster parameters keeps sending HELLO messages, which the shards count. */
static void watch_mismatches(struct service *s, const struct stats_region *region, uint64_t now_ns)
{
	struct totals totals;

	totals_sum(region, &totals);
	if (s->mismatch_end_ns == 0)
		s->mismatch_end_ns = now_ns;
	else if (totals.replica.shape_mismatch > s->mismatches)
		s->mismatch_end_ns = now_ns + 1000u * s->config->timers_hello_us + MISMATCH_NS;
	s->mismatches = totals.replica.shape_mismatch;
}

static void close_region(struct service *s)
{
	liveness_watch_stop(&s->watch);
	if (s->region)
		munmap(s->region, sizeof(*s->region));
	s->region = NULL;
	s->seen = 0;
	s->known = false;
	s->command = 0;
	memset(s->peer_down, 0, sizeof(s->peer_down));
	memset(s->disconnected_ns, 0, sizeof(s->disconnected_ns));
	memset(s->disconnected, 0, sizeof(s->disconnected));
	memset(s->stray, 0, sizeof(s->stray));
	s->former_ip = 0;
	s->leaderless_ns = 0;
	s->leaderless = false;
	s->quorum_since_ns = s->stuck_ns = 0;
	s->view_is_stuck = false;
}

/* is_foreign: the file is that dataplane's, and has another shape than ours. */
static bool is_foreign(int fd, const struct stats_region *stats)
{
	struct region_head head;

	return pread(fd, &head, sizeof(head), 0) == (ssize_t)sizeof(head) &&
	       head.magic == CONTROL_MAGIC && head.started_ns == stats->started_ns &&
	       (head.format != CONTROL_FORMAT || head.bytes != sizeof(struct control_region));
}

static void open_region(struct service *s, const struct stats_region *stats)
{
	char path[CONFIG_PATH_BYTES + 32];
	struct stat st;

	config_runtime_path(s->config, CTL_FILE_CONTROL, path);
	int fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return;
	void *map = MAP_FAILED;
	s->foreign = is_foreign(fd, stats);
	if (!s->foreign && fstat(fd, &st) == 0 &&
	    st.st_size == (off_t)sizeof(struct control_region))
		map = mmap(NULL, sizeof(struct control_region), PROT_READ | PROT_WRITE, MAP_SHARED,
			   fd, 0);
	close(fd);
	if (map == MAP_FAILED)
		return;
	s->region = map;
	if (control_valid(s->region) && s->region->started_ns == stats->started_ns)
		liveness_watch_start(&s->watch, &s->region->liveness);
	else
		close_region(s);
}

/* An unsafe recovery shows once, at each daemon that comes to know of it. */
static void audit(struct service *s)
{
	char text[EVENTS_TEXT_BYTES];

	if (s->status.state.revision == 0 || s->status.state.unsafe == s->unsafe)
		return;
	s->unsafe = s->status.state.unsafe;
	snprintf(text, sizeof(text), "unsafe recoveries since this cluster was created: %u",
		 s->unsafe);
	events_add(&s->events, clock_unix_ns(), "unsafe_recovery", -1, text);
	events_log(&s->events);
}

const struct control_status *service_look(struct service *s, const struct stats_region *region,
					  uint64_t now_ns)
{
	bool gone = s->region && (!region || s->region->started_ns != region->started_ns);

	if (s->region)
		take_events(s, now_ns, !gone); /* the last words of a process that is gone, too */
	if (gone)
		close_region(s);
	s->foreign = false;
	if (!s->region && region)
		open_region(s, region);
	s->foreign |= region && stats_is_foreign(region);
	if (!s->region)
		return NULL;
	take_status(s);
	watch_links(s, now_ns);
	watch_silence(s, now_ns);
	follow(s, region, now_ns);
	watch_view(s, now_ns);
	watch_mismatches(s, region, now_ns);
	take_events(s, now_ns, true);
	audit(s);
	return s->known ? &s->status : NULL;
}

bool service_ended(struct service *s)
{
	return liveness_watch_ended(&s->watch);
}

void service_leave(struct service *s)
{
	close_region(s);
}

uint32_t service_command(struct service *s, const struct membership_command *command,
			 uint64_t now_ns, struct problem *p)
{
	struct control_answer answer;

	if (!s->region || !s->known) {
		problem_set(p, PROBLEM_API_NO_SERVICE,
			    "the view service is not running on this node");
		return 0;
	}
	/* The service answers within an election or so; what it never answers is given up. */
	if (s->command != 0 && now_ns - s->command_ns < SERVICE_ANSWER_NS &&
	    !control_answer(s->region, s->command, &answer)) {
		problem_set(p, PROBLEM_COMMAND_BUSY, "another command is still in progress");
		return 0;
	}
	s->command = control_command(s->region, command);
	s->command_ns = now_ns;
	return s->command;
}

bool service_answer(const struct service *s, uint32_t number, struct control_answer *ret_answer,
		    bool *ret_known)
{
	*ret_known = s->region && number != 0 && number == s->command;
	return *ret_known && control_answer(s->region, number, ret_answer);
}

void service_peer_down(struct service *s, uint8_t node, uint32_t incarnation)
{
	const char *name = s->status.state.node[node].name;
	char text[EVENTS_TEXT_BYTES];

	if (s->peer_down[node] >= incarnation)
		return;
	s->peer_down[node] = incarnation;
	control_peer_down(s->region, node, incarnation);
	snprintf(text, sizeof(text),
		 "node %u (%.15s): its cairnd reports that incarnation %u has exited", node, name,
		 incarnation);
	events_add(&s->events, clock_unix_ns(), "obituary", node, text);
	events_log(&s->events);
}
