/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/local_limit.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "dataplane/client/include/cairn.h"

bool local_limit_is_cause(int status)
{
	return status == -EMFILE || status == -ENFILE || status == -EAGAIN || status == -ENOMEM;
}

static const char *cause_of(int status)
{
	switch (status) {
	case -ENFILE:
		return "the machine has reached its limit of open files; raise fs.file-max";
	case -EAGAIN:
		return "no further thread can start; raise the limit on processes (ulimit -u, "
		       "TasksMax) or on memory (ulimit -v)";
	case -ENOMEM:
		return "this process is out of memory; check its limit (ulimit -v)";
	default:
		return strerror(-status);
	}
}

void local_limit_describe(char *error, const char *what, int status)
{
	struct rlimit files;

	if (status == -EMFILE && getrlimit(RLIMIT_NOFILE, &files) == 0)
		snprintf(error, CAIRN_ERROR_BYTES,
			 "cannot create %s: this process has reached its limit of %llu open files; "
			 "raise it (ulimit -n, LimitNOFILE)",
			 what, (unsigned long long)files.rlim_cur);
	else
		snprintf(error, CAIRN_ERROR_BYTES, "cannot create %s: %s", what, cause_of(status));
}
