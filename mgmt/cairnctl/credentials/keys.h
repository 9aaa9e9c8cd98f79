/* SPDX-License-Identifier: Apache-2.0 */
/* The commands "keys ..." and "client ...". Each returns an exit code. */
#ifndef CAIRN_MGMT_CAIRNCTL_CREDENTIALS_KEYS_H
#define CAIRN_MGMT_CAIRNCTL_CREDENTIALS_KEYS_H

#include "mgmt/cli/args.h"

int keys_new(const struct ctl_call *call);
int keys_status(const struct ctl_call *call);
int keys_set(const struct ctl_call *call);
int keys_rotate(const struct ctl_call *call);
int keys_retire(const struct ctl_call *call);
int keys_install(const struct ctl_call *call);
int keys_export(const struct ctl_call *call);

/* Call after a node was removed. Prints how to replace the secrets, and asks on a terminal. */
int keys_offer_rotation(const struct ctl_call *call);

int keys_client_add(const struct ctl_call *call);
int keys_client_grant(const struct ctl_call *call);
int keys_client_revoke(const struct ctl_call *call);
int keys_client_list(const struct ctl_call *call);
int keys_client_remove(const struct ctl_call *call);
int keys_client_rotate(const struct ctl_call *call);
int keys_client_retire(const struct ctl_call *call);

struct key_edit;

/* Gives every client a new secret, writes the credentials to --out and commits the edit. */
int keys_client_rotate_all(struct key_edit *e);

/* Removes the previous secret of one client, or of all if `name` is NULL, unless it is in use. */
int keys_client_drop_previous(struct key_edit *e, const char *name);

#endif
