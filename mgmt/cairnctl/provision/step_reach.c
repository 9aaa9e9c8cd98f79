/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds UDP ports that a firewall blocks. Probes leave from an ephemeral port, because traffic
 * between equal ports in both directions would open a stateful firewall. Only the receiver's report
 * counts. Its echo merely lets a sender stop early.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"
#include "replication/core/base.h"

#define REACH_MS      10000u
#define LINGER_MS     500u /* lets the other machines receive this one's probes too */
#define INTERVAL_MS   100u
#define DATAGRAMS_MAX 256u /* read per socket and interval */
#define TEXT_BYTES    64u

struct reach {
	const char *address;
	uint16_t port;
	uint32_t count; /* of ports */
	int sender, listener[SHARDS_MAX];
	json_t *awaited; /* the set of "FROM>TO:PORT" that have not arrived or been echoed yet */
};

static struct sockaddr_in endpoint(const char *address, uint32_t port)
{
	struct sockaddr_in in = { .sin_family = AF_INET, .sin_port = htons((uint16_t)port) };

	inet_pton(AF_INET, address ? address : "", &in.sin_addr);
	return in;
}

static int open_socket(const char *address, uint32_t port)
{
	struct sockaddr_in in = endpoint(address, port);
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	return fd < 0 || bind(fd, (struct sockaddr *)&in, sizeof(in)) < 0 ? -errno : fd;
}

static const char *probe_text(const char *from, const char *to, uint32_t port)
{
	return pool_text("%s>%s:%u", from ? from : "", to ? to : "", port);
}

static void send_probes(const struct reach *r, const json_t *targets)
{
	char text[TEXT_BYTES];

	for (size_t i = 0; i < json_array_size(targets); i++) {
		const char *target = json_string_value(json_array_get(targets, i));

		for (uint32_t port = r->port; target && port < r->port + r->count; port++) {
			struct sockaddr_in to = endpoint(target, port);

			snprintf(text, sizeof(text), "%s>%s:%u", r->address, target, port);
			(void)sendto(r->sender, text, strlen(text), 0, (struct sockaddr *)&to,
				     sizeof(to));
		}
	}
}

static void receive(struct reach *r, int fd)
{
	for (uint32_t i = 0; i < DATAGRAMS_MAX; i++) {
		struct sockaddr_in from;
		socklen_t from_bytes = sizeof(from);
		char text[TEXT_BYTES];
		ssize_t bytes = recvfrom(fd, text, sizeof(text) - 1, 0, (struct sockaddr *)&from,
					 &from_bytes);

		if (bytes < 0)
			return;
		text[bytes] = '\0';
		if (json_object_del(r->awaited, text) == 0 && fd != r->sender)
			(void)sendto(fd, text, (size_t)bytes, 0, (struct sockaddr *)&from,
				     from_bytes);
	}
}

/* A machine that listens waits for its sources. One that only sends waits for the echoes. */
static void expect_probes(struct reach *r, const json_t *sources, const json_t *targets)
{
	const json_t *peers = json_array_size(sources) > 0 ? sources : targets;

	for (size_t i = 0; i < json_array_size(peers); i++) {
		const char *peer = json_string_value(json_array_get(peers, i));

		for (uint32_t port = r->port; port < r->port + r->count; port++)
			json_object_set_new(r->awaited,
					    peers == sources ? probe_text(peer, r->address, port)
							     : probe_text(r->address, peer, port),
					    json_pack("{s:s?, s:i}", "from", peer, "port", port));
	}
}

static json_t *fail_bind(const struct reach *r, uint32_t port, int error)
{
	return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK,
			  "stop the program that uses the port, or choose others with --set "
			  "net.port=PORT",
			  pool_text("cannot bind UDP port %u on %s: %s; nothing was changed", port,
				    r->address, strerror(error)));
}

json_t *step_reach(struct step_machine *m, const json_t *request)
{
	const json_t *sources = json_object_get(request, "sources");
	const json_t *targets = json_object_get(request, "targets");
	struct reach r = { .address = ask_text(request, "address", ""),
			   .port = (uint16_t)ask_number(request, "port"),
			   .count = (uint32_t)min_u64(ask_number(request, "count"), SHARDS_MAX),
			   .awaited = pool_keep(json_object()) };
	uint32_t listeners = json_array_size(sources) > 0 ? r.count : 0;
	struct waiter waiter = waiter_start(REACH_MS, INTERVAL_MS);

	(void)m;
	for (uint32_t i = 0; i < listeners; i++) {
		r.listener[i] = open_socket(r.address, r.port + i);
		if (r.listener[i] < 0)
			return fail_bind(&r, r.port + i, -r.listener[i]);
	}
	r.sender = open_socket(r.address, 0);
	if (r.sender < 0)
		return fail_bind(&r, 0, -r.sender);
	expect_probes(&r, sources, targets);
	do {
		send_probes(&r, targets);
		receive(&r, r.sender);
		for (uint32_t i = 0; i < listeners; i++)
			receive(&r, r.listener[i]);
		if (json_object_size(r.awaited) == 0)
			waiter.end_ms = min_u64(waiter.end_ms, clock_now_ms() + LINGER_MS);
	} while (waiter_pause(&waiter));
	return pool_keep(
		json_pack("{s:O*}", "blocked",
			  listeners ? json_object_iter_value(json_object_iter(r.awaited)) : NULL));
}
