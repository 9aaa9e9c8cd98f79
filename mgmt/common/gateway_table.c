/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/gateway_table.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

void gateway_table_write(const struct config *c, const struct gateway_table *table)
{
	char path[CONFIG_PATH_BYTES + 32], next[sizeof(path)];

	config_runtime_path(c, GATEWAY_TABLE_FILE, path);
	config_runtime_path(c, GATEWAY_TABLE_FILE ".new", next);
	int fd = open(next, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0640);

	if (fd < 0)
		return;
	if (write(fd, table, sizeof(*table)) == sizeof(*table))
		(void)rename(next, path);
	close(fd);
}

bool gateway_table_read(const struct config *c, struct gateway_table *ret_table)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(c, GATEWAY_TABLE_FILE, path);
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return false;
	*ret_table = (struct gateway_table) { 0 };
	bool is_complete = read(fd, ret_table, sizeof(*ret_table)) >=
			   (ssize_t)offsetof(struct gateway_table, extra);

	close(fd);
	return is_complete && ret_table->own == c->node_id;
}
