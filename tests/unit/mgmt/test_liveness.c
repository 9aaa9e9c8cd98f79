/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_liveness.c: the end of a process's polling threads is known before the end of the process.
 * The process under test is a fork of this one, whose threads hold their mutexes in shared memory.
 */
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/common/liveness.h"
#include "tests/unit/mgmt/robust_lists.h"

#define WORKERS	 3u
#define BALLAST	 (256u << 20) /* for the kernel to take down when the threads are gone */
#define NEVER_MS 50	      /* in which nothing may come; a late false word is no failure */

static struct control_liveness *line;
static int go[2]; /* closed by the test: the workers may end */

static int make(void **state)
{
	(void)state;
	line = mmap(NULL, sizeof(*line), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	assert_true(line != MAP_FAILED);
	assert_int_equal(liveness_init(line, WORKERS), 0);
	assert_int_equal(pipe(go), 0);
	return 0;
}

static int end(void **state)
{
	(void)state;
	close(go[0]);
	return munmap(line, sizeof(*line));
}

/* Lives until the pipe is closed, or the process killed. */
static void *worker(void *argument)
{
	char c;

	liveness_hold(line, (uint16_t)(uintptr_t)argument);
	while (read(go[0], &c, 1) > 0)
		;
	liveness_drop(line, (uint16_t)(uintptr_t)argument);
	return NULL;
}

/* A dataplane of so many workers, in a process of its own. */
static pid_t start(uint32_t workers)
{
	pthread_t thread[WORKERS];
	pid_t pid = fork();

	assert_true(pid >= 0);
	if (pid > 0)
		return pid;
	prctl(PR_SET_PDEATHSIG, SIGKILL); /* a test that fails leaves nothing behind */
	close(go[1]);
	if (mmap(NULL, BALLAST, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE,
		 -1, 0) == MAP_FAILED)
		_exit(1);
	for (uint32_t i = 0; i < workers; i++)
		if (pthread_create(&thread[i], NULL, worker, (void *)(uintptr_t)i) != 0)
			_exit(1);
	for (uint32_t i = 0; i < workers; i++)
		pthread_join(thread[i], NULL);
	pause(); /* its workers are over, the process is not */
	_exit(0);
}

static void await_held(uint32_t count)
{
	while (atomic_load(&line->held) != count)
		usleep(1000);
}

static bool told(struct liveness_watch *w, int patience_ms)
{
	struct pollfd fd = { .fd = w->fd, .events = POLLIN };

	return poll(&fd, 1, patience_ms) == 1 && liveness_watch_ended(w);
}

static void reap(pid_t pid)
{
	kill(pid, SIGKILL);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
}

static void a_killed_process_is_told_of(void **state)
{
	struct liveness_watch w;
	pid_t pid = start(WORKERS);

	(void)state;
	liveness_watch_init(&w);
	liveness_watch_start(&w, line); /* perhaps before any worker holds its mutex */
	await_held(WORKERS);
	assert_false(told(&w, NEVER_MS));
	kill(pid, SIGKILL);
	/* It is not reaped yet: only the mutexes can tell. Without lists nobody says a word. */
	assert_int_equal(told(&w, has_robust_lists() ? -1 : NEVER_MS), has_robust_lists());
	assert_false(told(&w, 0)); /* once */
	liveness_watch_stop(&w);
	/* Whoever comes later sees the same: a cairnd that was started again. */
	liveness_watch_start(&w, line);
	assert_int_equal(told(&w, has_robust_lists() ? -1 : NEVER_MS), has_robust_lists());
	liveness_watch_stop(&w);
	reap(pid);
	close(go[1]);
	close(w.fd);
}

static void workers_that_end_in_order_are_over(void **state)
{
	struct liveness_watch w;
	pid_t pid = start(WORKERS);

	(void)state;
	liveness_watch_init(&w);
	liveness_watch_start(&w, line);
	await_held(WORKERS);
	close(go[1]);
	assert_true(told(&w, -1));
	assert_int_equal(waitpid(pid, NULL, WNOHANG), 0);
	liveness_watch_stop(&w);
	reap(pid);
	close(w.fd);
}

/* A watcher that leaves takes nothing from the living, nor does one that comes too early. */
static void the_living_are_left_alone(void **state)
{
	struct liveness_watch w;
	pid_t pid = start(WORKERS - 1);

	(void)state;
	liveness_watch_init(&w);
	await_held(WORKERS - 1);
	for (uint32_t i = 0; i < 3; i++) {
		liveness_watch_start(&w, line);
		assert_false(told(&w, NEVER_MS));
		liveness_watch_stop(&w);
	}
	reap(pid);
	/* One worker never began: nobody can say that all are over. */
	liveness_watch_start(&w, line);
	assert_false(told(&w, NEVER_MS));
	liveness_watch_stop(&w);
	assert_false(liveness_watch_ended(&w));
	close(go[1]);
	close(w.fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_killed_process_is_told_of, make, end),
		cmocka_unit_test_setup_teardown(workers_that_end_in_order_are_over, make, end),
		cmocka_unit_test_setup_teardown(the_living_are_left_alone, make, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
