/* SPDX-License-Identifier: Apache-2.0 */
/*
 * login.h: adds the user's name to an AUTH or HELLO command whose password identifies a confined
 * user (user_line_identify). The server still checks the password.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_LOGIN_H
#define CAIRN_MGMT_HOSTED_HOST_LOGIN_H

#include "mgmt/redis/resp/buffer.h"

#define LOGIN_BYTES_MAX 2048u /* a longer command is forwarded unchanged */

/* Return true if a command that starts with these bytes is or can become such a login. */
bool login_may_be(struct text start);

/*
 * If the complete command needs a name, append its replacement to *out and return true. `users` is
 * the stored value of the users.
 */
bool login_rewrite(struct text command, struct text users, struct buffer *out);

#endif
