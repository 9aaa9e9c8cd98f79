/* SPDX-License-Identifier: Apache-2.0 */
/* The failed assertion of a command-line program. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "replication/core/base.h"

_Noreturn void must_failed(const char *expression, const char *file, int line)
{
	fprintf(stderr, "%s: %s:%d: must(%s) failed; please report this bug\n",
		program_invocation_short_name, file, line, expression);
	abort();
}
