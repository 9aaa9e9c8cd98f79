/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-example-lock: a lock with a renewable lease. Run two instances and kill the lock holder.
 * The other instance acquires the lock when the lease expires.
 *
 *   cairn-example-lock host:port,host:port,host:port [STEPS]
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

#ifdef CAIRN_IN_TREE
#include "dataplane/client/include/cairn.h"
#else
#include <cairn.h>
#endif

#define LEASE_NS 3000000000ull
#define SURE_NS	 (LEASE_NS - LEASE_NS / 100) /* allow for clock drift */
#define STEP_NS	 100000000

struct lock {
	struct cairn *c;
	struct cairn_bytes key;
	char mine[17];		    /* unique value that identifies this holder */
	uint64_t until_ns;	    /* the lock is certainly held until this local time */
	struct cairn_version token; /* fencing token; increases with each holder */
};

static uint64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_BOOTTIME, &t);
	return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static void step(void)
{
	nanosleep(&(struct timespec) { .tv_nsec = STEP_NS }, NULL);
}

/*
 * Acquires the lock (CAIRN_IF_ABSENT) or renews it (CAIRN_IF_VALUE). The lease is measured from
 * before the call. An UNKNOWN outcome grants nothing, and a late effect is harmless: it can only
 * give us the lock or extend our lease, which then expires.
 */
static enum cairn_status lease(struct lock *l, enum cairn_guard guard)
{
	struct cairn_op op = { .key = l->key,
			       .guard = guard,
			       .compare = cairn_text(l->mine),
			       .change = CAIRN_CHANGE_PUT,
			       .value = cairn_text(l->mine),
			       .expiry = CAIRN_EXPIRY_IN,
			       .time_ns = LEASE_NS,
			       .timeout_ns = LEASE_NS / 3 };
	uint64_t asked_ns = now_ns();
	struct cairn_result r;

	if (cairn_edit(l->c, &op, &r) == CAIRN_OK) {
		l->until_ns = asked_ns + SURE_NS;
		l->token = r.version;
	}
	return r.status;
}

/* Renews the lease after a third of its duration. On 0 the lock is lost and work must stop. */
static int holds(struct lock *l)
{
	if (now_ns() + LEASE_NS * 2 / 3 > l->until_ns && lease(l, CAIRN_IF_VALUE) == CAIRN_CONFLICT)
		return 0;
	return now_ns() < l->until_ns;
}

static int work(struct lock *l, long steps)
{
	char version[CAIRN_VERSION_BYTES];
	enum cairn_status status;
	struct cairn_result r;
	int unsure = 0;

	while ((status = lease(l, CAIRN_IF_ABSENT)) != CAIRN_OK) {
		unsure |= status == CAIRN_UNKNOWN || status == CAIRN_EVICTED;
		if (unsure && lease(l, CAIRN_IF_VALUE) == CAIRN_OK)
			break; /* an earlier attempt had succeeded */
		if (status != CAIRN_CONFLICT)
			fprintf(stderr, "no lock yet: %s\n", cairn_status_name(status));
		step();
	}
	printf("locked, token %s\n", cairn_version_print(l->token, version));
	fflush(stdout);
	for (; steps > 0 && holds(l); steps--)
		step();
	printf("%s\n", steps == 0 ? "done" : "lost the lock");
	fflush(stdout);
	/* If this fails, the lease expires anyway. */
	cairn_del_value(l->c, l->key, cairn_text(l->mine), &r);
	return steps == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

int main(int argc, char **argv)
{
	char error[CAIRN_ERROR_BYTES] = "getrandom failed";
	struct cairn_options options = { .endpoints = argc > 1 ? argv[1] : NULL, .error = error };
	struct lock l = { .key = cairn_text("example/lock") };
	unsigned long long nonce;
	int status;

	if (argc < 2 || argc > 3) {
		fprintf(stderr, "usage: cairn-example-lock host:port,host:port,... [STEPS]\n");
		return 2;
	}
	if (getrandom(&nonce, sizeof(nonce), 0) < 0 || cairn_connect(&options, &l.c) < 0) {
		fprintf(stderr, "cairn-example-lock: %s\n", error);
		return 2;
	}
	snprintf(l.mine, sizeof(l.mine), "%016llx", nonce);
	status = work(&l, argc == 3 ? strtol(argv[2], NULL, 10) : 100);
	cairn_close(l.c);
	return status;
}
