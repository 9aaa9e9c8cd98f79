/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command_head.h: reads the start of a command that the framer has accepted. The text may end
 * anywhere, and the words that it lacks are empty.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_COMMAND_HEAD_H
#define CAIRN_MGMT_HOSTED_HOST_COMMAND_HEAD_H

#include "dataplane/telemetry/activity.h"
#include "mgmt/redis/resp/text.h"

/* Word 0 is the command's name. */
struct text command_head_word(struct text head, uint32_t index);

/*
 * Set the record's command, its first key and `writes`. Any word of an unknown command might be a
 * secret, so none is recorded.
 */
void command_head_describe(struct text head, struct activity_record *r);

#endif
