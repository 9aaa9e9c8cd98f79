/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/listener.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"

#define BACKLOG 65535 /* the kernel caps this at somaxconn */

static void init(struct listener *l, enum listener_kind kind, const struct config *c)
{
	*l = (struct listener) { .kind = kind, .fd = -1, .origin = CONNECTION_TRUSTED };
	if (kind == LISTENER_OPERATOR) {
		config_runtime_path(c, CTL_FILE_REDIS_SOCKET, l->where);
		l->origin = CONNECTION_OPERATOR;
	} else if (kind == LISTENER_UNIX) {
		snprintf(l->where, sizeof(l->where), "%s", c->redis_socket);
	} else {
		l->at = kind == LISTENER_TCP ? c->redis_listen : c->redis_tls_listen;
		config_endpoint_text(&l->at, l->where);
		if (!c->redis_open)
			l->origin = config_endpoint_is_loopback(&l->at) ? CONNECTION_LOOPBACK
									: CONNECTION_REMOTE;
	}
	l->is_wanted = l->where[0] != 0;
}

static void init_cluster_port(struct listener *l, enum listener_kind kind, uint32_t share,
			      const struct config *c)
{
	uint64_t first = kind == LISTENER_TCP ? c->redis_cluster_port : c->redis_cluster_tls_port;

	init(l, kind, c);
	l->is_wanted = first != 0 && share < c->redis_cluster_masters;
	if (!l->is_wanted)
		return;
	l->share = share_make(share, (uint32_t)c->redis_cluster_masters,
			      (uint8_t)c->redis_cluster_database);
	l->at.port = (uint16_t)(first + share);
	config_endpoint_text(&l->at, l->where);
}

void listener_init_all(struct listener all[LISTENERS_MAX], const struct config *c)
{
	for (enum listener_kind kind = 0; kind < LISTENER_KINDS; kind++)
		init(all++, kind, c);
	for (uint32_t share = 0; share < SHARE_COUNT_MAX; share++) {
		init_cluster_port(all++, LISTENER_TCP, share, c);
		init_cluster_port(all++, LISTENER_TLS, share, c);
	}
}

/* Return true if the path is a socket without a listener. No other file may be removed. */
static bool is_stale_socket(const struct sockaddr_un *address)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct stat st;
	bool stale = lstat(address->sun_path, &st) == 0 && S_ISSOCK(st.st_mode) &&
		     connect(fd, (const struct sockaddr *)address, sizeof(*address)) < 0 &&
		     errno == ECONNREFUSED;

	close(fd);
	return stale;
}

static int bind_unix(const struct listener *l, mode_t mode)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };

	if (strlen(l->where) >= sizeof(address.sun_path)) {
		errno = ENAMETOOLONG;
		return -1;
	}
	memcpy(address.sun_path, l->where, strlen(l->where));
	if (is_stale_socket(&address))
		unlink(l->where);
	mode_t before = umask(~mode & 0777);
	int rc = bind(l->fd, (const struct sockaddr *)&address, sizeof(address));

	umask(before);
	return rc;
}

bool listener_open(struct listener *l, const struct config *c)
{
	bool is_tcp = l->kind >= LISTENER_TCP;
	uint64_t mode = l->kind == LISTENER_UNIX ? c->redis_socket_mode : c->control_socket_mode;

	l->fd = is_tcp ? config_endpoint_bind(&l->at, SOCK_STREAM)
		       : socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (l->fd >= 0 && (is_tcp || bind_unix(l, (mode_t)mode) == 0) &&
	    listen(l->fd, BACKLOG) == 0) {
		l->problem = (struct problem) { .id = PROBLEM_NONE };
		return true;
	}
	problem_set(&l->problem, PROBLEM_REDIS_LISTEN, "[redis]: cannot listen on %.300s: %s",
		    l->where, strerror(errno));
	listener_close(l);
	return false;
}

bool listener_pause(struct listener *l, bool pause)
{
	l->is_paused = pause;
	if ((pause ? shutdown(l->fd, SHUT_RD) : listen(l->fd, BACKLOG)) < 0)
		listener_close(l);
	return l->fd >= 0;
}

void listener_close(struct listener *l)
{
	if (l->fd >= 0)
		close(l->fd);
	l->fd = -1;
	l->is_paused = false;
}
