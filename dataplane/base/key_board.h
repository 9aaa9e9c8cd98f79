/* SPDX-License-Identifier: Apache-2.0 */
/* Passes the key file's contents from the thread that reads it to the workers. */
#ifndef CAIRN_DATAPLANE_BASE_KEY_BOARD_H
#define CAIRN_DATAPLANE_BASE_KEY_BOARD_H

#include "dataplane/auth/keyring.h"
#include "dataplane/telemetry/seqlock.h"

/* Zero it, set the cipher and post a keyring before creating the workers. */
struct key_board {
	const struct cipher *cipher;
	_Atomic uint32_t version;
	_Atomic uint64_t words[SEQLOCK_WORDS(struct keyring)];
};

/* Each worker adopts the keys during its next housekeeping. */
static inline void key_board_post(struct key_board *board, const struct keyring *keys)
{
	seqlock_write(&board->version, board->words, keys, sizeof(*keys));
}

#endif
