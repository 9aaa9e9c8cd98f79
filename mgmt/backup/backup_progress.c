/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/backup_progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "mgmt/cli/user.h"
#include "mgmt/kv/kv_record.h"
#include "replication/core/base.h"

#define TERMINAL_NS	500000000ull
#define INTERVAL_NS	5000000000ull
#define INTERVAL_MAX_NS 60000000000ull
#define LINE_COLUMNS	72

void backup_progress_step(struct backup_progress *p, const char *step, uint64_t all)
{
	if (!p->step) {
		p->terminal = user_is_terminal(STDERR_FILENO);
		p->interval_ns = p->terminal ? TERMINAL_NS : INTERVAL_NS;
		p->due_ns = kv_record_now() + (p->terminal ? 0 : p->interval_ns);
	}
	p->done = 0;
	p->all = all;
	p->step = step;
}

void backup_progress_show(struct backup_progress *p)
{
	uint64_t now_ns = kv_record_now(), done = p->done, all = p->all;
	char line[LINE_COLUMNS + 1];

	if (now_ns < p->due_ns)
		return;
	snprintf(line, sizeof(line), "%s: %" PRIu64 "%s, %" PRIu64 " MiB written", p->step,
		 all ? min_u64(done * 100 / all, 100) : done, all ? "%" : " keys", p->bytes >> 20);
	if (p->terminal) {
		fprintf(stderr, "\r%-*s\r", LINE_COLUMNS, line);
	} else {
		fprintf(stderr, "%s\n", line);
		p->interval_ns = min_u64(2 * p->interval_ns, INTERVAL_MAX_NS);
	}
	p->shown = true;
	p->due_ns = now_ns + p->interval_ns;
}

void backup_progress_end(struct backup_progress *p)
{
	if (p->terminal && p->shown)
		fprintf(stderr, "\r%*s\r", LINE_COLUMNS, "");
	p->shown = false;
}
