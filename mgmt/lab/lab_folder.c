/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/lab/lab_folder.h"

#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/lab/lab_links.h"
#include "mgmt/lab/lab_process.h"

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st;
	(void)type;
	return ftw->level == 0 ? 0 : remove(path);
}

static int remove_contents(const char *dir)
{
	if (nftw(dir, remove_entry, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0503", "remove it manually",
			   "cannot remove the contents of '%s': %s", dir, strerror(errno));
}

int lab_folder_remove(const char *dir)
{
	int rc = remove_contents(dir);

	if (rc || rmdir(dir) == 0)
		return rc;
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0503", "remove it manually",
			   "cannot remove '%s': %s", dir, strerror(errno));
}

/* Only a folder that lab_state_make_run can have made: the name comes from a file. */
void lab_folder_remove_run(const struct lab *lab)
{
	static const char prefix[] = "/dev/shm/cairn-lab-";
	struct stat st;

	if (strncmp(lab->run, prefix, sizeof(prefix) - 1) != 0 ||
	    strchr(lab->run + sizeof(prefix) - 1, '/') || lstat(lab->run, &st) < 0 ||
	    !S_ISDIR(st.st_mode) || (geteuid() != 0 && st.st_uid != geteuid()))
		return;
	lab_folder_remove(lab->run);
}

static bool folder_empty(const char *dir)
{
	DIR *d = opendir(dir);
	struct dirent *e = NULL;

	while (d && (e = readdir(d)))
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
			break;
	bool empty = d && !e;
	if (d)
		closedir(d);
	return empty;
}

/* The folder is locked before anything in it is looked at. */
int lab_folder_prepare(const char *dir)
{
	struct lab_processes found;
	struct lab old;
	int rc;

	if (mkdir(dir, 0700) < 0 && errno != EEXIST)
		return output_fail(errno == EACCES ? CTL_EXIT_DENIED : CTL_EXIT_FAILED,
				   "CAIRN-0503", "use another --dir", "cannot create '%s': %s", dir,
				   strerror(errno));
	rc = lab_state_lock(dir);
	if (rc)
		return rc;
	if (lab_file_exists(dir)) {
		lab_process_find(dir, &found);
		lab_process_release(&found);
		rc = lab_state_load(dir, &old);
		if (!rc && (old.up || found.count > 0))
			return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0508",
					   "run cairnctl lab down, or use another --dir",
					   "there is already a lab in '%s', with %u processes", dir,
					   found.count);
		if (!rc) {
			lab_links_down(&old);
			lab_folder_remove_run(&old);
			rc = remove_contents(dir);
		}
		return rc;
	}
	if (!folder_empty(dir))
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0507", "use an empty or new directory",
				   "'%s' is not empty and not a lab", dir);
	if (chmod(dir, 0700) == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_DENIED, "CAIRN-0503", "use another --dir",
			   "cannot make '%s' private: %s", dir, strerror(errno));
}
