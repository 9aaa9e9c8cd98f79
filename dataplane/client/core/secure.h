/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Authentication for the client core. Once it has a credential, client_core_output and
 * client_core_input perform the handshakes and seal and open all frames. Each session has its own
 * channel. The core never falls back to unauthenticated frames.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_SECURE_H
#define CAIRN_DATAPLANE_CLIENT_SECURE_H

#include "dataplane/auth/keyring.h"
#include "dataplane/client/core/core.h"

/*
 * Gives the core a credential. `mem` is 8-byte aligned, has client_secure_size bytes and must
 * outlive the core. `seed` has CRYPTO_SECRET_BYTES random bytes. A core that has already sent
 * requests may only adopt PRINCIPAL_LOCAL, because the principal is part of each request's
 * identity.
 */
uint64_t client_secure_size(const struct client_core *c, const struct cipher *cipher);
void client_secure_init(struct client_core *c, void *mem, const struct cipher *cipher,
			const struct credential *credential, const uint8_t *seed);

/* Moves an unused core's state to `mem`, for another cipher. The caller frees the old memory. */
void client_secure_move(struct client_core *c, void *mem, const struct cipher *cipher);

/* Replaces the secrets. Returns false and changes nothing if the principal differs. */
bool client_secure_rotate(struct client_core *c, const struct credential *credential);

/* Makes a PRINCIPAL_LOCAL core anonymous again. The caller may then free the memory. */
void client_secure_end(struct client_core *c);

#endif
