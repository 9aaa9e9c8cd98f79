/* SPDX-License-Identifier: Apache-2.0 */
/* The failed assertion of a daemon. */
#include <stdlib.h>

#include "mgmt/common/log.h"
#include "replication/core/base.h"

_Noreturn void must_failed(const char *expression, const char *file, int line)
{
	log_event(LOG_LEVEL_ERROR, "abort", "expression=\"%s\" file=%s line=%d", expression, file,
		  line);
	log_queue_flush();
	abort();
}
