/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/recovery_key.h"

#include <stdio.h>

#include "mgmt/cairnctl/system.h"

/* The request is "recovery-key NAME rotate", and its response is that of "recovery-key NAME". */
int recovery_key_rotate(const struct ctl_call *call)
{
	struct ctl_call request = *call;
	char arguments[48];

	snprintf(arguments, sizeof(arguments), "%s rotate", call->by ? call->by : "local");
	request.by = arguments;
	return system_recovery_key(&request);
}
