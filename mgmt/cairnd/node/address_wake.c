/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/address_wake.h"

#include <arpa/inet.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "replication/core/time_units.h"

#define PASSES	  12u			/* three for each choice of sequence numbers */
#define PASS_NS	  (600 * NSEC_PER_MSEC) /* Linux responds to two such segments per second */
#define BATCH_MAX 256u
#define BATCH_NS  (30 * NSEC_PER_MSEC)

struct segment {
	struct iphdr ip; /* the kernel fills in its length and checksum */
	struct tcphdr tcp;
};

void address_wake_stop(struct address_wake *w)
{
	address_clients_free(&w->clients);
}

void address_wake_start(struct address_wake *w, struct address_clients *clients)
{
	address_wake_stop(w);
	*w = (struct address_wake) { .clients = *clients };
	w->clients.next = 0;
	*clients = (struct address_clients) { 0 };
}

/* The pseudo-header's addresses directly precede the TCP header. */
static uint16_t checksum(const struct segment *s)
{
	uint32_t sum = htons(IPPROTO_TCP) + (uint32_t)htons(sizeof(s->tcp));

	for (size_t at = offsetof(struct iphdr, saddr); at < sizeof(*s); at += 2)
		sum += load_u16((const uint8_t *)s + at);
	while (sum > UINT16_MAX)
		sum = (sum & UINT16_MAX) + (sum >> 16);
	return (uint16_t)~sum;
}

/*
 * Connection tracking, as in a container's NAT, passes old segments but not those from the future.
 * The sequence numbers are unknown, so four passes try both halves of both number spaces.
 */
static void send_segment(int fd, uint32_t ip, uint64_t connection, uint32_t pass)
{
	const struct sockaddr_in to = { .sin_family = AF_INET,
					.sin_addr.s_addr = htonl((uint32_t)(connection >> 32)) };
	struct segment s = {
		.ip = { .version = IPVERSION,
			.ihl = sizeof(s.ip) / 4,
			.ttl = IPDEFTTL,
			.protocol = IPPROTO_TCP,
			.saddr = htonl(ip),
			.daddr = to.sin_addr.s_addr },
		.tcp = { .th_sport = htons((uint16_t)connection),
			 .th_dport = htons((uint16_t)(connection >> 16)),
			 .th_seq = htonl((pass & 1) << 31 | 1),
			 .th_ack = htonl((pass & 2) << 30 | 1),
			 .th_off = sizeof(s.tcp) / 4,
			 .th_flags = TH_ACK,
			 .th_win = htons(UINT16_MAX) },
	};

	s.tcp.th_sum = checksum(&s);
	(void)sendto(fd, &s, sizeof(s), 0, (const struct sockaddr *)&to, sizeof(to));
}

/* Binding selects the routes of the address. */
static int open_socket(uint32_t ip)
{
	const struct sockaddr_in from = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(ip) };
	int fd = socket(AF_INET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_RAW);

	if (fd < 0 || bind(fd, (const struct sockaddr *)&from, sizeof(from)) == 0)
		return fd;
	close(fd);
	return -1;
}

void address_wake_poll(struct address_wake *w, uint32_t ip, uint64_t now_ns)
{
	struct address_clients *c = &w->clients;

	if (c->count == 0 || now_ns < w->due_ns)
		return;
	int fd = open_socket(ip);

	w->due_ns = now_ns + BATCH_NS;
	if (fd < 0)
		return;
	for (uint32_t i = 0; i < BATCH_MAX && c->next < c->count; i++)
		send_segment(fd, ip, c->connection[c->next++], w->pass);
	close(fd);
	if (c->next < c->count)
		return;
	c->next = 0;
	w->due_ns = now_ns + PASS_NS;
	if (++w->pass == PASSES)
		address_wake_stop(w);
}
