/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The thread that accepts shared-memory clients (dataplane/local/shm_server.h). If it fails,
 * clients use UDP. In a lab the switch owns the relay port, and reports it only while clients may
 * bypass the switch (mgmt/lab/switch_bypass.h).
 */
#include <errno.h>
#include <sys/eventfd.h>

#include "dataplane/port/netdev_device.h"
#include "dataplane/shm/handshake.h"
#include "mgmt/common/log.h"
#include "mgmt/dataplane/node_priv.h"

#define RECONNECT_MS 1000

static void report(int rc)
{
	if (rc < 0)
		log_event(LOG_LEVEL_WARNING, "shared_memory_failed",
			  "reason=\"%s\" effect=\"clients on this machine use UDP\"",
			  strerror(-rc));
}

/* Applies one message from the switch. Returns the connection, or -1 if it has ended. */
static int follow_switch(struct shm_server *server, int fd)
{
	uint16_t port;
	bool received = recv(fd, &port, sizeof(port), 0) == sizeof(port);

	report(shm_server_listen(server, received ? port : 0));
	if (received)
		return fd;
	close(fd);
	return -1;
}

static void *shm_thread(void *argument)
{
	enum { STOP, SERVER, SWITCH };
	struct node *node = argument;
	struct shm_server *server = &node->shm.server;
	struct pollfd fds[] = { [STOP] = { .fd = node->shm.stop_fd, .events = POLLIN },
				[SERVER] = { .fd = server->events, .events = POLLIN },
				[SWITCH] = { .fd = -1, .events = POLLIN } };
	struct netdev_device device;
	struct netdev_error error;
	bool lab = netdev_device_parse(node->config->net_device, &device, &error) == 0 &&
		   device.kind == NETDEV_MEMIF;

	pthread_setname_np(pthread_self(), "cairn-shm");
	node_avoid_worker_cores(node->config);
	if (node->local.started)
		report(shm_server_listen(server, node->local.region->port[node->config->node_id]));
	while (fds[STOP].revents == 0) {
		int timeout_ms = shm_server_poll(server);

		if (lab && fds[SWITCH].fd < 0) {
			fds[SWITCH].fd = shm_connect(device.name, device.id);
			timeout_ms = timeout_ms < 0 ? RECONNECT_MS : timeout_ms;
		}
		if (poll(fds, ARRAY_LEN(fds), timeout_ms) > 0 && fds[SWITCH].revents != 0)
			fds[SWITCH].fd = follow_switch(server, fds[SWITCH].fd);
	}
	if (fds[SWITCH].fd >= 0)
		close(fds[SWITCH].fd);
	return NULL;
}

static int start_thread(struct node *node)
{
	struct node_shm *shm = &node->shm;

	shm->stop_fd = eventfd(0, EFD_CLOEXEC);
	if (shm->stop_fd < 0)
		return -errno;
	int rc = -pthread_create(&shm->thread, NULL, shm_thread, node);

	if (rc < 0)
		close(shm->stop_fd);
	return rc;
}

void node_shm_start(struct node *node)
{
	struct shm_server *server = &node->shm.server;
	int rc = shm_server_open(server, node->worker_count, node->config->net_address.ip,
				 (uint16_t)node->config->net_port);

	if (rc == 0)
		rc = node_resolver_start(node);
	if (rc == 0)
		rc = start_thread(node);
	if (rc < 0) {
		report(rc);
		log_event(
			LOG_LEVEL_WARNING, "resolver_failed",
			"reason=\"%s\" effect=\"only other nodes resolve abandoned transactions\"",
			strerror(-rc));
		node_resolver_stop(node);
		shm_server_close(server);
		return;
	}
	node->shm.started = true;
	for (uint16_t i = 0; i < node->worker_count; i++)
		node->worker[i].poller.shm = &server->queue[i];
}

void node_shm_stop(struct node *node)
{
	struct node_shm *shm = &node->shm;

	if (!shm->started)
		return;
	node_resolver_stop(node);
	(void)eventfd_write(shm->stop_fd, 1);
	pthread_join(shm->thread, NULL);
	close(shm->stop_fd);
	shm_server_close(&shm->server);
}
