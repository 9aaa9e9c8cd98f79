/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_load DIR SERVER SERVER SERVER IN_FLIGHT VALUE_BYTES WARMUP SECS
 *
 * Runs three libraft servers in separate processes, with the library's own disk and TCP backends.
 * libraft has no client protocol, so the leader proposes entries in-process and ends the run.
 * A SERVER is ADDRESS:PORT@NAMESPACE, where the path of its network namespace may be empty.
 * compare.py builds this file, because nothing else needs libraft.
 */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <raft.h>
#include <raft/uv.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "perf/compare/outcome.h"
#include "replication/core/time_units.h"

#define SERVERS	      3u
#define IN_FLIGHT_MAX 1024u
#define FILES_MAX     64
#define TICK_MS	      50u
#define SETTLE_NS     NSEC_PER_SEC /* for the followers to catch up after the election */

struct proposal {
	struct raft_apply apply; /* must be first: the callback receives its address */
	uint64_t sent_ns;
};

static struct {
	struct raft raft;
	struct raft_io io;
	struct raft_uv_transport transport;
	struct raft_fsm machine;
	uv_loop_t loop;
	uv_timer_t timer;
	uint32_t in_flight, value_bytes;
	double warmup, secs;
	uint64_t leader_ns, begin_ns, end_ns;
	struct histogram latency;
	struct proposal proposals[IN_FLIGHT_MAX];
} server;

static void check(int rc, const char *what)
{
	if (rc != 0)
		outcome_fail("libraft: %s: %s", what, raft_strerror(rc));
}

static int apply(struct raft_fsm *machine, const struct raft_buffer *entry, void **ret_result)
{
	(void)machine;
	(void)entry;
	*ret_result = NULL;
	return 0;
}

static void propose(struct proposal *p);

static void on_applied(struct raft_apply *request, int status, void *result)
{
	struct proposal *p = (struct proposal *)request;
	uint64_t now_ns = outcome_clock_ns();

	(void)result;
	check(status, "an entry was not applied");
	if (now_ns >= server.end_ns) {
		outcome_print(&server.latency, server.begin_ns, server.end_ns);
		_exit(0);
	}
	if (now_ns >= server.begin_ns)
		histogram_record(&server.latency, now_ns - p->sent_ns);
	propose(p);
}

static void propose(struct proposal *p)
{
	struct raft_buffer entry = { .len = round_up(server.value_bytes, 8) };

	entry.base = raft_malloc(entry.len);
	if (!entry.base)
		outcome_fail("out of memory");
	memset(entry.base, 'v', entry.len);
	p->sent_ns = outcome_clock_ns();
	check(raft_apply(&server.raft, &p->apply, &entry, 1, on_applied), "raft_apply");
}

/*
 * libraft leaves Nagle's algorithm on, which causes occasional 40 ms delays with several entries in
 * flight. It does not expose its sockets, so try every descriptor.
 */
static void disable_nagle(void)
{
	int on = 1;

	for (int file = 3; file < FILES_MAX; file++)
		(void)setsockopt(file, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
}

static void on_tick(uv_timer_t *timer)
{
	uint64_t now_ns = outcome_clock_ns();

	(void)timer;
	if (server.end_ns != 0)
		return;
	disable_nagle();
	if (raft_state(&server.raft) != RAFT_LEADER) {
		server.leader_ns = now_ns;
		return;
	}
	if (now_ns - server.leader_ns < SETTLE_NS)
		return;
	server.begin_ns = now_ns + (uint64_t)(server.warmup * NSEC_PER_SEC);
	server.end_ns = server.begin_ns + (uint64_t)(server.secs * NSEC_PER_SEC);
	for (uint32_t i = 0; i < server.in_flight; i++)
		propose(&server.proposals[i]);
}

static void enter_namespace(const char *server_text)
{
	const char *at = strchr(server_text, '@');

	if (at && at[1] != '\0' && setns(open(at + 1, O_RDONLY | O_CLOEXEC), CLONE_NEWNET) != 0)
		outcome_fail("%s: %s", at + 1, strerror(errno));
}

static void start(const char *dir, uint32_t id, char **servers)
{
	struct raft_configuration members;
	char path[512], address[SERVERS][32];

	snprintf(path, sizeof(path), "%s/%u", dir, id);
	if (mkdir(path, 0700) != 0)
		outcome_fail("%s: %s", path, strerror(errno));
	enter_namespace(servers[id - 1]);
	raft_configuration_init(&members);
	for (uint32_t i = 0; i < SERVERS; i++) {
		snprintf(address[i], sizeof(address[i]), "%.*s", (int)strcspn(servers[i], "@"),
			 servers[i]);
		check(raft_configuration_add(&members, i + 1, address[i], RAFT_VOTER), "members");
	}
	server.machine = (struct raft_fsm) { .version = 1, .apply = apply };
	check(uv_loop_init(&server.loop), "loop");
	check(raft_uv_tcp_init(&server.transport, &server.loop), "TCP");
	check(raft_uv_init(&server.io, &server.loop, path, &server.transport), "disk");
	check(raft_init(&server.raft, &server.io, &server.machine, id, address[id - 1]), "init");
	check(raft_bootstrap(&server.raft, &members), "bootstrap");
	raft_configuration_close(&members);
	raft_set_snapshot_threshold(&server.raft, 1u << 30); /* no snapshots during the run */
	raft_uv_set_connect_retry_delay(&server.io, 100);
	check(raft_start(&server.raft), "start");
	uv_timer_init(&server.loop, &server.timer);
	uv_timer_start(&server.timer, on_tick, 0, TICK_MS);
	uv_run(&server.loop, UV_RUN_DEFAULT);
	outcome_fail("libraft: server %u exited", id);
}

/* The first child to exit is the leader or has failed. The others die with the parent. */
int main(int argc, char **argv)
{
	int status = 1;

	if (argc != 9)
		outcome_fail(
			"usage: raft_load DIR SERVER SERVER SERVER IN_FLIGHT VALUE_BYTES WARMUP "
			"SECS");
	server.in_flight = (uint32_t)outcome_number(argv[5], 1, IN_FLIGHT_MAX);
	server.value_bytes = (uint32_t)outcome_number(argv[6], 1, 65536);
	server.warmup = outcome_number(argv[7], 0, 3600);
	server.secs = outcome_number(argv[8], 0.01, 3600);
	histogram_init(&server.latency);
	for (uint32_t id = 1; id <= SERVERS; id++) {
		pid_t pid = fork();

		if (pid < 0)
			outcome_fail("fork: %s", strerror(errno));
		if (pid > 0)
			continue;
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		signal(SIGPIPE, SIG_IGN);
		srandom((unsigned)outcome_clock_ns() + id); /* election timeouts */
		start(argv[1], id, argv + 2);
	}
	wait(&status);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}
