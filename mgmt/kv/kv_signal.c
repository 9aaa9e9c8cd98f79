/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv_signal.h"

#include <signal.h>
#include <unistd.h>

#include "mgmt/cli/output.h"
#include "mgmt/os/waiter.h"
#include "replication/core/base.h"

static const char *volatile partial_path;

static void set_handler(void (*handler)(int))
{
	static const int signals[] = { SIGINT, SIGTERM, SIGHUP };
	const struct sigaction action = { .sa_handler = handler };
	struct sigaction old;

	for (size_t i = 0; i < ARRAY_LEN(signals); i++)
		if (sigaction(signals[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
			sigaction(signals[i], &action, NULL);
}

static void on_first(int signal)
{
	waiter_interrupt(signal);
	set_handler(SIG_DFL);
}

static void on_discard(int signal)
{
	static const char message[] =
		"\n"
		"cairnctl: error CAIRN-0425: interrupted by a signal; no backup was created\n"
		"  fix: run the backup again\n";

	(void)signal;
	if (partial_path[0])
		unlink(partial_path);
	if (write(STDERR_FILENO, message, sizeof(message) - 1) < 0)
		_exit(CTL_EXIT_FAILED);
	_exit(CTL_EXIT_FAILED);
}

void kv_signal_catch(void)
{
	set_handler(on_first);
}

int kv_signal_caught(void)
{
	return waiter_signal();
}

void kv_signal_discard(const char *path)
{
	partial_path = path;
	set_handler(on_discard);
}

void kv_signal_release(void)
{
	set_handler(SIG_DFL);
}
