/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decrypts age files (c2sp.org/age) for X25519 identities, with OpenSSL. A restore may need
 * thousands of deltas, and starting the program age for each takes longer than restoring it. That
 * program also does not distinguish a wrong key from a damaged file.
 */
#ifndef CAIRN_MGMT_BACKUP_FILE_AGE_H
#define CAIRN_MGMT_BACKUP_FILE_AGE_H

#include <stdbool.h>
#include <stddef.h>

#define AGE_IDENTITIES_MAX 64u

/* Zero-initialise it. */
struct age_identities {
	struct evp_pkey_st *key[AGE_IDENTITIES_MAX];
	size_t count;
	bool has_bad_checksum; /* on any line that was offered */
};

/*
 * Adds the identity on one line of a key file. Returns false if it is of another kind. An identity
 * with a wrong checksum is added too: if only the checksum is damaged, it still opens the backups.
 */
bool age_add_identity(struct age_identities *ids, const char *line);

/*
 * Decrypts the regular file `from` into `to`, or only tries the keys if `to` is -1. Returns 0,
 * -EKEYREJECTED if no identity fits, -EUCLEAN if the file is damaged, or the negative errno of I/O.
 */
int age_decrypt(const struct age_identities *ids, int from, int to);

#endif
