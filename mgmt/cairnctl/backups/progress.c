/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <unistd.h>

#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cli/user.h"
#include "mgmt/os/clock.h"

#define TERMINAL_MS	500u
#define INTERVAL_MS	5000u
#define INTERVAL_MAX_MS 60000u
#define LINE_COLUMNS	72

void backups_show_progress(const struct backup_progress *p, bool has_ended)
{
	static uint64_t due_ms, interval_ms = INTERVAL_MS;
	static bool is_terminal, is_shown;
	uint64_t now_ms = clock_now_ms(), done = p->done, all = p->all;
	char line[LINE_COLUMNS + 1];

	if (due_ms == 0) {
		is_terminal = user_is_terminal(STDERR_FILENO);
		due_ms = now_ms + (is_terminal ? 0 : interval_ms);
	}
	if (has_ended && is_terminal && is_shown)
		fprintf(stderr, "\r%*s\r", LINE_COLUMNS, "");
	if (has_ended || now_ms < due_ms)
		return;
	snprintf(line, sizeof(line), "%s: %" PRIu64 "%s, %" PRIu64 " MiB written", p->step,
		 all ? min_u64(done * 100 / all, 100) : done, all ? "%" : " keys", p->bytes >> 20);
	if (is_terminal)
		fprintf(stderr, "\r%-*s\r", LINE_COLUMNS, line);
	else
		fprintf(stderr, "%s\n", line);
	is_shown = true;
	interval_ms = is_terminal ? TERMINAL_MS : min_u64(2 * interval_ms, INTERVAL_MAX_MS);
	due_ms = now_ms + interval_ms;
}
