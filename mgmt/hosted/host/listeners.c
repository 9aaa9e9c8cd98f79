/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/listeners.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/service_link.h"
#include "mgmt/hosted/host/host.h"
#include "replication/core/time_units.h"

#define BACKLOG	    65535 /* the kernel caps this at somaxconn */
#define ACCEPTS_MAX 32u	  /* per step, so that existing clients are not starved */
#define RELOAD_NS   NSEC_PER_SEC
#define GIVE_UP_NS  (3 * NSEC_PER_SEC)
#define ADDRESS_NS  (500 * NSEC_PER_MSEC) /* between checks of the service address */

void listeners_init(struct listeners *l, const struct config *config)
{
	for (size_t kind = 0; kind < LISTENERS_KINDS; kind++)
		l->socket[kind].fd = -1;
	l->tls.config = config;
	tls_reload(&l->tls); /* while the process may still read other users' files */
}

static bool is_exposed(const struct config *config)
{
	struct config_endpoint at = hosted_listen_address(config, 1);

	return !config_endpoint_is_loopback(&at) && !config->redis_open;
}

bool listeners_need_password(const struct host *h)
{
	return is_exposed(h->config) ||
	       (h->cluster.node.requires_credentials && !h->config->redis_open);
}

bool listeners_lack_certificate(const struct host *h)
{
	return h->definition.tls_port != 0 && !h->listeners.tls.context;
}

void listeners_close(struct listeners *l)
{
	for (size_t kind = 0; kind < LISTENERS_KINDS; kind++)
		socket_close(&l->socket[kind]);
	l->is_complete = l->had_address = false;
}

static void open_port(struct host *h, enum listeners_kind kind, uint16_t port)
{
	struct listeners *l = &h->listeners;
	struct config_endpoint at = hosted_listen_address(h->config, port);
	char where[CONFIG_ENDPOINT_BYTES];
	int fd = config_endpoint_bind(&at, SOCK_STREAM);

	l->is_refused[kind] = fd < 0 || listen(fd, BACKLOG) < 0;
	if (!l->is_refused[kind]) {
		socket_watch(&l->socket[kind], h->poll, fd);
		l->port[kind] = port;
		log_event(LOG_LEVEL_INFO, "listens", "at=%s", config_endpoint_text(&at, where));
		return;
	}
	int error = errno;

	problem_set(&l->problem, PROBLEM_REDIS_LISTEN, "cannot listen on %s: %s",
		    config_endpoint_text(&at, where), strerror(error));
	problem_cure(&l->problem,
		     "free the port, or correct [hosted] listen and run: systemctl "
		     "reload cairn");
	if (fd >= 0)
		close(fd);
}

static void reload_certificate(struct host *h)
{
	struct listeners *l = &h->listeners;

	if (h->definition.tls_port == 0)
		return;
	if (h->config->redis_tls_cert[0] == 0) {
		problem_set(&l->problem, PROBLEM_REDIS_CERTIFICATE,
			    "it has a TLS port, but [redis] tls_cert is not set");
		return;
	}
	if (h->now_ns >= l->reload_ns) {
		l->reload_ns = h->now_ns + RELOAD_NS;
		tls_reload(&l->tls);
	}
	if (l->tls.problem.id != PROBLEM_NONE)
		l->problem = l->tls.problem;
}

/* Another node may have a free port or a certificate. */
static void give_up_if_useless(struct host *h)
{
	struct listeners *l = &h->listeners;

	if ((l->socket[LISTENERS_PLAIN].fd >= 0 || l->socket[LISTENERS_TLS].fd >= 0) &&
	    !listeners_lack_certificate(h))
		l->failing_ns = 0;
	else if (l->failing_ns == 0)
		l->failing_ns = h->now_ns;
	else if (h->now_ns - l->failing_ns >= GIVE_UP_NS && peers_successor(h) != HOSTED_NO_NODE)
		handover_start(h, HOSTED_ANY_NODE, CTL_EXIT_FAILED);
}

/*
 * The address disappears if the link fails or cairnd hangs. An owner that has a link but never had
 * the address stays, because the database would keep moving while a foreign machine uses it.
 */
static void check_address(struct host *h)
{
	struct listeners *l = &h->listeners;

	if (h->now_ns < l->address_check_ns)
		return;
	uint32_t ip = service_address_of(h->config, h->definition.name);

	l->address_check_ns = h->now_ns + ADDRESS_NS;
	if (ip == 0)
		return;
	const struct service_link link = service_link_find(ip);
	uint8_t successor = peers_successor(h);

	if (!link.is_known)
		return;
	l->lacks_link = !link.has_carrier;
	l->had_address |= l->is_complete && link.is_assigned;
	if (!l->is_complete || successor == HOSTED_NO_NODE)
		return;
	const struct hosted_owner *next = &h->peers.standby[successor].record;
	bool is_unreachable = l->lacks_link || (l->had_address && !link.is_assigned);

	if (is_unreachable && !next->lacks_link && !next->differs)
		handover_start(h, successor, CTL_EXIT_RESTART);
}

void listeners_tick(struct host *h)
{
	struct listeners *l = &h->listeners;
	const uint16_t ports[LISTENERS_KINDS] = { h->definition.port, h->definition.tls_port };
	bool is_locked = h->admin.has_users && !h->admin.has_password && is_exposed(h->config);

	check_address(h);
	if (handover_has_started(&h->handover))
		return;
	l->problem.id = PROBLEM_NONE;
	reload_certificate(h);
	if (is_locked)
		problem_set(&l->problem, PROBLEM_REDIS_NO_USERS,
			    "not listening, because other machines can reach the address and no "
			    "user has a password");
	if (!h->primary.is_attached || host_is_cut_off(h) || is_locked) {
		listeners_close(l);
		l->failing_ns = 0;
		return;
	}
	l->is_complete = true;
	for (enum listeners_kind kind = 0; kind < LISTENERS_KINDS; kind++) {
		if (l->port[kind] != ports[kind])
			socket_close(&l->socket[kind]);
		if (ports[kind] != 0 && l->socket[kind].fd < 0 &&
		    (kind == LISTENERS_PLAIN || l->tls.context))
			open_port(h, kind, ports[kind]);
		l->is_complete &= ports[kind] == 0 || l->socket[kind].fd >= 0;
	}
	give_up_if_useless(h);
}

void listeners_step(struct host *h)
{
	struct listeners *l = &h->listeners;

	for (enum listeners_kind kind = 0; kind < LISTENERS_KINDS; kind++) {
		struct socket *s = &l->socket[kind];

		for (uint32_t i = 0; i < ACCEPTS_MAX && s->readable; i++) {
			int fd = accept4(s->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

			s->readable = fd >= 0;
			if (fd >= 0)
				relay_accept(&h->relay, fd,
					     kind == LISTENERS_TLS ? l->tls.context : NULL);
		}
	}
}
