/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decrypts backups. An encrypted backup is an ordinary age file whose plaintext is a full backup or
 * a delta. Functions that return an int return a descriptor or a negative errno.
 */
#ifndef CAIRN_MGMT_BACKUP_CRYPT_H
#define CAIRN_MGMT_BACKUP_CRYPT_H

#include <stdbool.h>

/* Returns false for a pipe or a directory. */
bool backup_crypt_is_encrypted(int fd);

/* Returns CAIRN_BACKUP_KEY or the default path, in static storage. */
const char *backup_crypt_key_path(void);

/*
 * Opens the backup key for age, without the byte order mark and white space that age would reject.
 * Fails with -ENOKEY if the key is unreadable, or -EILSEQ if it is in UTF-16.
 */
int backup_crypt_open_key(void);

/* Returns TMPDIR, or /var/tmp. */
const char *backup_crypt_directory(void);

/* Creates a file without a name in that directory. */
int backup_crypt_temporary(void);

/*
 * Decrypts and authenticates a regular file into a temporary one. Fails as backup_crypt_open_key()
 * and age_decrypt() do. A key that is not of X25519 needs the program age, or fails with -ENOPKG.
 */
int backup_crypt_decrypt(int fd);

/* Returns true if the backup key decrypts a file, given its first BACKUP_CRYPT_PROBE_BYTES. */
#define BACKUP_CRYPT_PROBE_BYTES 131072u
bool backup_crypt_probe(int fd);

/* Returns true if a decryption has read the backup key, and has found a wrong checksum in it. */
#define BACKUP_CRYPT_DAMAGED_KEY \
	"has a wrong checksum, so age rejects it; replace it with an intact copy"
bool backup_crypt_key_is_damaged(void);

/* Opens a file for reading, and decrypts it if necessary. */
int backup_crypt_open(const char *path);

#endif
