/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/lab/lab_keys.h"

#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/destination/source.h"
#include "mgmt/common/error_id.h"
#include "mgmt/credentials/key_file.h"
#include "mgmt/os/quote.h"
#include "replication/core/time_units.h"

bool lab_keys_secure(const struct ctl_call *call)
{
	const char *backup = args_option(call, "for-backup");

	backup = backup ? backup : args_option(call, "from-backup");
	if (args_option(call, "no-auth"))
		return false;
	return args_option(call, "secure") || (backup && backup_source_is_encrypted(backup));
}

int lab_keys_create(const struct ctl_call *call, const struct lab *lab)
{
	static struct keyring keys;
	char path[LAB_PATH_BYTES];
	struct problem p;

	if (args_option(call, "no-auth"))
		return CTL_EXIT_OK;
	keys.nodes_required = true;
	keys.clients_required = keys.encrypt = lab_keys_secure(call);
	key_file_add_secret(&keys.node.credential);
	lab_state_path(lab, LAB_KEY_FILE, path);
	if (key_file_save(path, &keys, false, &p) < 0)
		return output_fail(CTL_EXIT_FAILED, ERROR_LAB_UNWRITABLE, p.cure, "%s", p.text);
	return CTL_EXIT_OK;
}

void lab_keys_configure(const struct lab *lab, FILE *f)
{
	char path[LAB_PATH_BYTES];

	lab_state_path(lab, LAB_KEY_FILE, path);
	if (access(path, F_OK) == 0)
		fprintf(f, "keys = %s\n", QUOTE_STRING(path));
	else if (lab->links == LAB_VETH || lab->links == LAB_ROUTED)
		fputs("keys = \"none\"\n", f);
}

/* The credential of a stopped node may predate a rotation. */
const char *lab_keys_credential(const struct lab *lab, char out[LAB_PATH_BYTES])
{
	char path[LAB_PATH_BYTES];
	int64_t newest_ms = -1;

	out[0] = 0;
	for (uint32_t i = 0; i < lab->nodes; i++) {
		struct stat st;
		int64_t ms;

		snprintf(path, sizeof(path), "%s/node%u/" CTL_FILE_CREDENTIAL, lab->run, i);
		ms = stat(path, &st) == 0
			     ? st.st_mtim.tv_sec * MSEC_PER_SEC + st.st_mtim.tv_nsec / NSEC_PER_MSEC
			     : 0;
		if (ms > newest_ms) {
			newest_ms = ms;
			memcpy(out, path, sizeof(path));
		}
	}
	return out;
}
