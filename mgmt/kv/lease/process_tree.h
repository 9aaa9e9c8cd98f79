/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds and signals the descendants of this process, whatever their process group or session. It
 * reads /proc and needs no privilege. The caller must be a subreaper, so that orphans remain its
 * descendants.
 */
#ifndef CAIRN_MGMT_KV_LEASE_PROCESS_TREE_H
#define CAIRN_MGMT_KV_LEASE_PROCESS_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define PROCESS_TREE_TEXT_BYTES 200u

struct process_tree_entry {
	pid_t pid, parent, group;
	char state;	      /* as ps shows it */
	uint64_t start_ticks; /* since boot */
	char name[16];	      /* printable */
};

/* A parent precedes its children. Processes that start during the search may be missing. */
struct process_tree {
	struct process_tree_entry *entries;
	size_t count;
};

/* Returns whether /proc shows this process's PID namespace. Nothing else works otherwise. */
bool process_tree_is_visible(void);

/* Reads one process. Returns false if it does not exist. */
bool process_tree_read(pid_t pid, struct process_tree_entry *ret);

/* Finds the descendants, except children that started before since_ticks and their descendants. */
struct process_tree process_tree_find(uint64_t since_ticks);
void process_tree_free(struct process_tree *tree);

void process_tree_signal(const struct process_tree *tree, int number);

/*
 * Lists the processes that have not exited, as in "gzip (812), tee (811) and 3 more", in
 * PROCESS_TREE_TEXT_BYTES. Returns their number.
 */
size_t process_tree_describe(const struct process_tree *tree, char *text);

#endif
