/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/lease/process_tree.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAMED_MAX 5u
#define GROWTH	  1024u

/* The fields of /proc/PID/stat, numbered as in proc(5). */
enum { FIELD_STATE = 3, FIELD_PARENT = 4, FIELD_GROUP = 5, FIELD_START = 22 };

bool process_tree_is_visible(void)
{
	char link[24] = "";

	return readlink("/proc/self", link, sizeof(link) - 1) > 0 &&
	       strtol(link, NULL, 10) == getpid();
}

/* `state` points to the first field after the name. */
static uint64_t field(const char *state, int number)
{
	for (int i = FIELD_STATE; state && i < number; i++)
		state = strchr(state + 1, ' ');
	return state ? strtoull(state, NULL, 10) : 0;
}

bool process_tree_read(pid_t pid, struct process_tree_entry *ret)
{
	char path[32], line[640] = "";
	const char *name, *end;
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	name = read(fd, line, sizeof(line) - 1) > 0 ? strchr(line, '(') : NULL;
	close(fd);
	end = strrchr(line, ')'); /* the name may contain any character */
	if (!name || !end || strlen(end) < 3)
		return false;
	*ret = (struct process_tree_entry) { .pid = pid,
					     .parent = (pid_t)field(end + 2, FIELD_PARENT),
					     .group = (pid_t)field(end + 2, FIELD_GROUP),
					     .state = end[2],
					     .start_ticks = field(end + 2, FIELD_START) };
	for (size_t i = 0; ++name < end && i < sizeof(ret->name) - 1; i++)
		ret->name[i] = (char)(*name >= ' ' && *name <= '~' ? *name : '?');
	return true;
}

static struct process_tree read_all(void)
{
	struct process_tree all = { 0 };
	DIR *directory = opendir("/proc");
	size_t capacity = 0;

	if (!directory)
		return all;
	for (const struct dirent *d; (d = readdir(directory));) {
		pid_t pid = (pid_t)strtol(d->d_name, NULL, 10);

		if (all.count == capacity) {
			void *more =
				reallocarray(all.entries, capacity + GROWTH, sizeof(*all.entries));

			if (!more)
				break;
			all.entries = more;
			capacity += GROWTH;
		}
		all.count += pid > 0 && process_tree_read(pid, &all.entries[all.count]);
	}
	closedir(directory);
	return all;
}

/* Moves the children of `parent` to the end of the first `found` entries, and returns that end. */
static size_t gather(struct process_tree *all, size_t found, pid_t parent, uint64_t since_ticks)
{
	for (size_t i = found; i < all->count; i++) {
		struct process_tree_entry entry = all->entries[i];

		if (entry.parent == parent && entry.start_ticks >= since_ticks) {
			all->entries[i] = all->entries[found];
			all->entries[found++] = entry;
		}
	}
	return found;
}

struct process_tree process_tree_find(uint64_t since_ticks)
{
	struct process_tree tree = read_all();
	size_t found = gather(&tree, 0, getpid(), since_ticks);

	for (size_t i = 0; i < found; i++)
		found = gather(&tree, found, tree.entries[i].pid, 0);
	tree.count = found;
	return tree;
}

void process_tree_free(struct process_tree *tree)
{
	free(tree->entries);
	*tree = (struct process_tree) { 0 };
}

void process_tree_signal(const struct process_tree *tree, int number)
{
	for (size_t i = 0; i < tree->count; i++)
		kill(tree->entries[i].pid, number);
}

size_t process_tree_describe(const struct process_tree *tree, char *text)
{
	size_t count = 0, used = 0;

	text[0] = '\0';
	for (size_t i = 0; i < tree->count; i++) {
		const struct process_tree_entry *e = &tree->entries[i];

		if (e->state != 'Z' && count++ < NAMED_MAX)
			used += (size_t)snprintf(text + used, PROCESS_TREE_TEXT_BYTES - used,
						 "%s%s (%d)", used ? ", " : "", e->name,
						 (int)e->pid);
	}
	if (count > NAMED_MAX)
		snprintf(text + used, PROCESS_TREE_TEXT_BYTES - used, " and %zu more",
			 count - NAMED_MAX);
	return count;
}
