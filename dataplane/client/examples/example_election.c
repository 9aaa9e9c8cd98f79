/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-example-election: run several instances and kill the leader. The next one takes over.
 *
 *   cairn-example-election host:port,host:port,host:port NAME [SECONDS]
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#ifdef CAIRN_IN_TREE
#include "dataplane/client/include/cairn_lease.h"
#else
#include <cairn_lease.h>
#endif

#define SECOND_NS 1000000000ull

static int lead(struct cairn_session *session, const char *name, uint64_t term_ns)
{
	struct cairn_lock *lock;
	enum cairn_status status = cairn_lock_acquire(session, cairn_text("example/leader"),
						      cairn_text(name), CAIRN_NEVER, &lock);
	int lost;

	if (status != CAIRN_OK) {
		fprintf(stderr, "cairn-example-election: %s\n", cairn_status_name(status));
		return EXIT_FAILURE;
	}
	printf("%s leads with token %" PRIu64 "\n", name, cairn_lock_token(lock));
	fflush(stdout);
	lost = cairn_lock_wait_ended(lock, term_ns); /* or work while cairn_lock_held(lock) */
	puts(lost ? "lost the leadership" : "resigning");
	cairn_lock_release(lock, SECOND_NS);
	return lost ? EXIT_FAILURE : EXIT_SUCCESS;
}

int main(int argc, char **argv)
{
	char error[CAIRN_ERROR_BYTES];
	struct cairn_options options = { .endpoints = argv[argc > 1], .error = error };
	struct cairn_session *session;
	int status;

	if (argc < 3 || argc > 4) {
		fprintf(stderr, "usage: cairn-example-election host:port,... NAME [SECONDS]\n");
		return 2;
	}
	if (cairn_session_open(&options, 3 * SECOND_NS, &session) < 0) {
		fprintf(stderr, "cairn-example-election: %s\n", error);
		return 2;
	}
	status = lead(session, argv[2],
		      argc == 4 ? strtoull(argv[3], NULL, 10) * SECOND_NS : CAIRN_NEVER);
	cairn_session_close(session);
	return status;
}
