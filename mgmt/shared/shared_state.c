/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/shared/shared_state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/os/clock.h"
#include "mgmt/os/file.h"
#include "replication/core/crc.h"

/* The first line has this word, a checksum of all that follows it, and the four numbers. */
#define MAGIC	   "cairn-shared/1 "
#define CHECKED_AT (sizeof(MAGIC) - 1 + 8)

static char buffer[SHARED_TEXT_BYTES + 128];

const char *shared_state_path(const struct config *c, char out[SHARED_PATH_BYTES])
{
	snprintf(out, SHARED_PATH_BYTES, "%s/" SHARED_STATE_FILE, c->node_data);
	return out;
}

bool shared_state_exists(const struct config *c)
{
	char path[SHARED_PATH_BYTES];

	return access(shared_state_path(c, path), F_OK) == 0;
}

static uint32_t checksum(void)
{
	return crc32c(buffer + CHECKED_AT, strlen(buffer + CHECKED_AT));
}

int shared_state_load(const char *path, struct shared_state *ret_state)
{
	ssize_t bytes = file_read_text(path, buffer, sizeof(buffer));
	const char *line_end = strchr(buffer, '\n');
	char *at;

	if (bytes < 0)
		return (int)bytes;
	if ((size_t)bytes < CHECKED_AT || strncmp(buffer, MAGIC, strlen(MAGIC)) != 0 || !line_end ||
	    strlen(line_end) > SHARED_TEXT_BYTES ||
	    strtoul(buffer + strlen(MAGIC), &at, 16) != checksum())
		return -EBADMSG;
	ret_state->cluster = strtoull(at, &at, 16);
	ret_state->promised = strtoull(at, &at, 16);
	ret_state->accepted = strtoull(at, &at, 16);
	ret_state->base = strtoull(at, NULL, 16);
	memcpy(ret_state->text, line_end + 1, strlen(line_end));
	return 0;
}

int shared_state_save(const char *path, const struct shared_state *state)
{
	char head[CHECKED_AT + 1], temporary[SHARED_PATH_BYTES + 8];
	bool is_proposal = state->base != 0; /* which has several writers */

	snprintf(buffer + CHECKED_AT, sizeof(buffer) - CHECKED_AT,
		 " %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 "\n%s", state->cluster,
		 state->promised, state->accepted, state->base, state->text);
	snprintf(head, sizeof(head), MAGIC "%08x", checksum());
	memcpy(buffer, head, CHECKED_AT);
	snprintf(temporary, sizeof(temporary), "%s.new", path);
	return file_replace(path, buffer,
			    (struct file_options) { .mode = 0600,
						    .temporary = is_proposal ? NULL : temporary,
						    .transient = is_proposal });
}

bool shared_state_is_current(const struct config *c, uint64_t since_ns,
			     struct shared_status *ret_status)
{
	struct shared_status_region *region = MAP_FAILED;
	char path[SHARED_PATH_BYTES];
	struct shared_status status;
	uint32_t version;
	struct stat st;

	config_runtime_path(c, SHARED_STATUS_FILE, path);
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return false;
	if (fstat(fd, &st) == 0 && st.st_size == sizeof(*region))
		region = mmap(NULL, sizeof(*region), PROT_READ, MAP_SHARED, fd, 0);
	close(fd);
	if (region == MAP_FAILED)
		return false;
	/* A time in the future is from before a reboot. */
	bool current =
		seqlock_read(&region->version, region->words, &status, sizeof(status), &version) &&
		status.digest != 0 && status.confirmed_ns >= since_ns &&
		status.confirmed_ns <= clock_now_ns();

	munmap(region, sizeof(*region));
	if (current)
		*ret_status = status;
	return current;
}
