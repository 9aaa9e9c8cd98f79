/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/user.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static const struct user_far *elsewhere; /* NULL: the user is here */

void user_is_far(const struct user_far *far)
{
	elsewhere = far;
}

bool user_is_remote(void)
{
	return elsewhere != NULL;
}

int user_open(const char *path, uint32_t *ret_known)
{
	int fd;

	*ret_known = 0;
	if (!elsewhere)
		return strcmp(path, "-") == 0 ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
	fd = elsewhere->open(path, ret_known);
	if (fd >= 0)
		return fd;
	errno = -fd;
	return -1;
}

FILE *user_append(const char *path)
{
	FILE *file = NULL;
	int rc;

	if (!elsewhere)
		return fopen(path, "ae");
	rc = elsewhere->append(path, &file);
	errno = -rc;
	return file;
}

int user_errno(int error)
{
	int reason = elsewhere ? elsewhere->reason() : 0;

	return reason ? reason : error;
}

bool user_is_terminal(int fd)
{
	return elsewhere ? elsewhere->terminals >> fd & 1 : isatty(fd) == 1;
}

uint32_t user_columns(void)
{
	return elsewhere && user_is_terminal(STDOUT_FILENO) ? elsewhere->columns : 0;
}
