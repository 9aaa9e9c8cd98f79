/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/backup_clock.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/os/clock.h"
#include "mgmt/os/file.h"
#include "replication/core/expiry/clocks.h"
#include "replication/core/time_units.h"

#define PATH_FORMAT "%s.clock"
#define REREAD_MS   200
#define JITTER_MS   100

static int64_t offset_ms; /* from the boot clock to the agreed time, or 0 if that is unknown */
static int64_t reread_ms;
static char followed[PATH_MAX]; /* the file with the offset, or "" */

static int64_t boot_ms(void)
{
	return (int64_t)(clock_read_ns(CLOCK_BOOTTIME) / NSEC_PER_MSEC);
}

uint64_t backup_clock_ms(void)
{
	int64_t now_ms = boot_ms(), own_ms = (int64_t)clock_unix_ms();

	if (now_ms >= reread_ms) {
		char text[32];

		reread_ms = now_ms + REREAD_MS;
		if (followed[0] && file_read_line(followed, text, sizeof(text)))
			offset_ms = strtoll(text, NULL, 10);
	}
	now_ms += offset_ms;
	return (uint64_t)(offset_ms != 0 && llabs(now_ms - own_ms) > CLOCKS_AGREE_MS ? now_ms
										     : own_ms);
}

void backup_clock_follow(const char *control_socket)
{
	snprintf(followed, sizeof(followed), PATH_FORMAT, control_socket);
	reread_ms = 0;
}

/* A change needs two samples, because one may stem from delayed messages or precede a step. */
void backup_clock_publish(const char *control_socket, uint64_t agreed_ms)
{
	static int64_t previous_ms, written_ms = INT64_MIN;
	int64_t sample_ms = agreed_ms != 0 ? (int64_t)agreed_ms - boot_ms() : offset_ms;
	char path[PATH_MAX], text[32];

	if (llabs(sample_ms - offset_ms) > JITTER_MS &&
	    (offset_ms == 0 || llabs(sample_ms - previous_ms) <= JITTER_MS))
		offset_ms = sample_ms;
	previous_ms = sample_ms;
	if (written_ms == offset_ms)
		return;
	snprintf(path, sizeof(path), PATH_FORMAT, control_socket);
	snprintf(text, sizeof(text), "%" PRId64 "\n", offset_ms);
	if (file_replace(path, text, (struct file_options) { 0644, .transient = true }) == 0)
		written_ms = offset_ms;
}
