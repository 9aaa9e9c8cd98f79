/* SPDX-License-Identifier: Apache-2.0 */
/* A lab's key file, which all of its nodes share. */
#ifndef CAIRN_MGMT_LAB_LAB_KEYS_H
#define CAIRN_MGMT_LAB_LAB_KEYS_H

#include "mgmt/lab/lab_state.h"

#define LAB_KEY_FILE "cluster.keys"

/* Returns true if clients need a credential: with --secure, and for an encrypted backup. */
bool lab_keys_secure(const struct ctl_call *call);

/* Creates the file as --secure and --no-auth specify. Prints any error and returns an exit code. */
int lab_keys_create(const struct ctl_call *call, const struct lab *lab);

/* Writes the [cluster] keys setting, if the lab needs one. */
void lab_keys_configure(const struct lab *lab, FILE *f);

/* Returns `out`, holding the path of the most recent local credential of the lab's nodes. */
const char *lab_keys_credential(const struct lab *lab, char out[LAB_PATH_BYTES]);

#endif
