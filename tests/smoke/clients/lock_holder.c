/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_holder NAME TTL_MS: a contender of fencing.py, at CAIRN_ENDPOINTS. While it holds the lock,
 * it keeps printing "write PID TOKEN", and then "lost PID TOKEN". SIGUSR1 stops the process at the
 * worst moment, between the check of the lock and the write. SIGTERM makes it release the lock.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/client/include/cairn_lease.h"
#include "replication/core/base.h"

#define NS_PER_MS 1000000ull

static volatile sig_atomic_t caught;

static void on_signal(int number)
{
	caught = number;
}

static void report(const char *what, struct cairn_lock *lock)
{
	dprintf(STDOUT_FILENO, "%s %d %" PRIu64 "\n", what, (int)getpid(), cairn_lock_token(lock));
}

int main(int argc, char **argv)
{
	const struct cairn_options options = { .endpoints = getenv("CAIRN_ENDPOINTS") };
	struct cairn_session *session;
	struct cairn_lock *lock;
	enum cairn_status status;

	must(argc == 3);
	must(cairn_session_open(&options, strtoull(argv[2], NULL, 10) * NS_PER_MS, &session) == 0);
	status = cairn_lock_acquire(session, cairn_text(argv[1]), cairn_text(""), CAIRN_NEVER,
				    &lock);
	must(status == CAIRN_OK || status == CAIRN_NOT_FOUND);
	(void)signal(SIGUSR1, on_signal);
	(void)signal(SIGTERM, on_signal);
	if (status == CAIRN_OK) {
		while (caught != SIGTERM && cairn_lock_held(lock)) {
			if (caught == SIGUSR1) {
				caught = 0;
				(void)raise(SIGSTOP);
			}
			report("write", lock);
			cairn_lock_wait_ended(lock, 10 * NS_PER_MS);
		}
		report("lost", lock);
		cairn_lock_release(lock, 1000 * NS_PER_MS);
	}
	cairn_session_close(session);
	return 0;
}
