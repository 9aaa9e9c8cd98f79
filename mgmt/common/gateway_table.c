/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/gateway_table.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "mgmt/common/announce.h"

/* A wildcard in tls_listen includes the address in listen, which is better than a guess. */
static struct config_endpoint tls_address(const struct config *c)
{
	bool has_remote_listen =
		c->redis_listen.port != 0 && !config_endpoint_is_loopback(&c->redis_listen);

	return has_remote_listen && !config_endpoint_is_host(&c->redis_tls_listen)
		       ? c->redis_listen
		       : c->redis_tls_listen;
}

bool gateway_table_set_hosts(const struct config *c, struct gateway_entry *entry)
{
	bool has_tls = c->redis_tls_listen.port != 0;
	const struct announce first =
		announce_choose(c, has_tls ? tls_address(c) : c->redis_listen, has_tls);

	snprintf(entry->host, sizeof(entry->host), "%.*s", (int)GATEWAY_HOST_BYTES - 1, first.host);
	if (!has_tls || c->redis_listen.port == 0)
		return true;
	const struct announce plain = announce_choose(c, c->redis_listen, false);

	return announce_add_host(entry->host, sizeof(entry->host), plain.host);
}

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
