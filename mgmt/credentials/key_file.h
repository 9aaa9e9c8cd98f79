/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, loads and watches the file that [cluster] keys names. */
#ifndef CAIRN_MGMT_CREDENTIALS_KEY_FILE_H
#define CAIRN_MGMT_CREDENTIALS_KEY_FILE_H

#include <sys/types.h>

#include "dataplane/auth/keyring.h"
#include "mgmt/common/problem.h"

#define KEY_FILE_DEFAULT "/etc/cairn/cluster.keys"

/* Unless noted, these functions return 0, or -EINVAL and set *p. `name` is used in messages. */
int key_file_parse(const char *name, const char *text, size_t bytes, struct keyring *k,
		   struct problem *p);
int key_file_load(const char *path, struct keyring *k, struct problem *p);

/* Makes a random secret the newest one. The credential must have a free slot. */
void key_file_add_secret(struct credential *c);

/*
 * Write a file atomically and durably. A new file gets `mode`. An existing file is an error unless
 * `replace` is set, and then keeps its owner and mode. key_file_save calls keyring_finish.
 */
int key_file_save(const char *path, struct keyring *k, bool replace, struct problem *p);
int key_file_save_credential(const char *path, const struct credential *c, mode_t mode,
			     bool replace, struct problem *p);

/*
 * A node stores the cluster's revision in its data directory, as a key file whose first line holds
 * this structure. Saving needs no free space unless the revision has grown, because it overwrites a
 * spare file and exchanges the two.
 */
#define KEY_FILE_STATE "keys.state"
struct key_ballots {
	uint64_t promised, accepted;   /* see mgmt/credentials/key_sync.h */
	uint64_t cluster, incarnation; /* of the process that saved it */
	uint64_t ignored;	       /* unused; it keeps its place in the stored line */
	uint64_t forgotten;	       /* FORGOTTEN_* bits; a stored line may end before it */
};

/* The registers that have not relearned their state since the disk was found to be stale. */
enum { FORGOTTEN_KEYS = 1, FORGOTTEN_SHARED = 2 };

int key_file_load_state(const char *path, struct keyring *k, struct key_ballots *ballots,
			struct problem *p);
int key_file_save_state(const char *path, const struct keyring *k, struct key_ballots ballots,
			struct problem *p);
void key_file_remove_state(const char *path);

/* Locks a key file's directory. Returns the descriptor to close, or -1 and sets errno. */
int key_file_lock(const char *path, bool wait);

/* The last valid contents of a key file. Zero-initialise it. */
struct key_watch {
	uint64_t stamp;
	bool loaded;
	struct problem problem; /* why the file is unusable now, or PROBLEM_NONE */
	struct keyring keys;
};

/* Reloads the file if needed, and returns whether its fingerprint changed. "" unloads it. */
bool key_watch_poll(struct key_watch *w, const char *path);

#endif
