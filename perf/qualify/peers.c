/* SPDX-License-Identifier: Apache-2.0 */
/* Round-trip times: from the node's heartbeats if it has joined a cluster, otherwise from ICMP. */
#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <netinet/ip_icmp.h>
#include <poll.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/os/clock.h"
#include "perf/load/histogram.h"
#include "perf/qualify/qualify.h"
#include "replication/core/time_units.h"

#define PINGS	   20u
#define PING_NS	   NSEC_PER_SEC /* for all pings to one peer */
#define RTT_US_MAX 1000u

static void report(struct qualify *q, uint64_t node, uint64_t rtt_us, const char *source)
{
	qualify_add(q, "peer", "round trip to node %" PRIu64 ": %" PRIu64 " us (%s)", node, rtt_us,
		    source);
	qualify_figure(q, "node", node);
	qualify_figure(q, "rtt_us", rtt_us);
	if (rtt_us > min_u64(q->config->timers_election_us, q->config->timers_lease_us) / 2)
		qualify_flag(q, QUALIFY_FAILED,
			     "this is too slow for [timers] election_us and lease_us; raise them "
			     "or use a faster network");
	else if (rtt_us > RTT_US_MAX)
		qualify_flag(
			q, QUALIFY_WARNING,
			"connect the nodes to one switch, and give their workers dedicated cores");
}

/* Returns false if no reply arrives by end_ns. A raw socket also delivers the IP header. */
static bool ping_once(int fd, bool raw, uint16_t sequence, uint64_t end_ns)
{
	struct icmphdr echo = { .type = ICMP_ECHO,
				.un.echo.sequence = htons(sequence),
				.checksum = htons((uint16_t) ~((ICMP_ECHO << 8) + sequence)) };
	struct pollfd readable = { .fd = fd, .events = POLLIN };
	uint8_t packet[128] = { 0 };
	uint64_t now_ns;

	if (send(fd, &echo, sizeof(echo), MSG_DONTWAIT) < 0)
		return false;
	while ((now_ns = clock_now_ns()) < end_ns &&
	       poll(&readable, 1, (int)((end_ns - now_ns) / NSEC_PER_MSEC) + 1) > 0) {
		ssize_t bytes = recv(fd, packet, sizeof(packet), MSG_DONTWAIT);
		size_t offset = raw ? (size_t)(packet[0] & 15) * 4 : 0;

		memcpy(&echo, packet + offset, sizeof(echo));
		if (bytes >= (ssize_t)(offset + sizeof(echo)) && echo.type == ICMP_ECHOREPLY &&
		    echo.un.echo.sequence == htons(sequence))
			return true;
	}
	return false;
}

/* Returns the median round-trip time in microseconds, or a negative errno. */
static int64_t ping(uint32_t ip)
{
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(ip) };
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, IPPROTO_ICMP);
	uint64_t end_ns = clock_now_ns() + PING_NS;
	static struct histogram h;
	bool raw = fd < 0;

	if (raw)
		fd = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMP);
	if (fd < 0)
		return -errno;
	int rc = connect(fd, (struct sockaddr *)&to, sizeof(to)) < 0 ? -errno : 0;

	histogram_init(&h);
	while (rc == 0 && h.count < PINGS) {
		uint64_t start_ns = clock_now_ns();

		if (ping_once(fd, raw, (uint16_t)h.count, end_ns))
			histogram_record(&h, clock_now_ns() - start_ns);
		else
			rc = -ETIMEDOUT;
	}
	close(fd);
	return h.count ? (int64_t)(histogram_percentile(&h, 50) / NSEC_PER_USEC) : rc;
}

static void ping_peer(struct qualify *q, const struct config_peer *peer)
{
	/* A lab's addresses exist only behind its switch. */
	int64_t us =
		strncmp(q->config->net_device, "memif", 5) == 0 ? -ENETUNREACH : ping(peer->ip);
	char ip[16];

	if (us >= 0) {
		report(q, peer->id, (uint64_t)us, "ping");
		return;
	}
	qualify_add(q, "peer", "cannot ping node %" PRIu64 " at %s: %s", peer->id,
		    config_ip_text(peer->ip, ip), strerror((int)-us));
	qualify_flag(q, QUALIFY_SKIPPED, "repeat with both nodes running");
}

/* Returns the round-trip time if writes are replicated to this member, and 0 otherwise. */
static uint64_t check_member(struct qualify *q, const json_t *member)
{
	uint64_t node = (uint64_t)json_integer_value(json_object_get(member, "node"));
	uint64_t us = (uint64_t)json_number_value(json_object_get(member, "rtt_us"));
	const char *state = json_string_value(json_object_get(member, CTL_FIELD_STATE));

	if (node == q->config->node_id)
		return 0;
	if (!json_is_true(json_object_get(member, "heard"))) {
		qualify_add(q, "peer", "node %" PRIu64 " does not respond", node);
		qualify_flag(q, QUALIFY_FAILED,
			     "start that node, or check the cable, the VLAN and the firewall");
		return 0;
	}
	if (us == 0) {
		qualify_add(q, "peer", "node %" PRIu64 " responds, but its round trip is unknown",
			    node);
		qualify_flag(q, QUALIFY_SKIPPED, "run this command on that node");
		return 0;
	}
	report(q, node, us, "heartbeats");
	return state && strcmp(state, CTL_STATE_SERVING) == 0 ? us : 0;
}

void qualify_peers(struct qualify *q)
{
	const json_t *members = json_object_get(q->status, CTL_FIELD_MEMBERS);
	bool raft = json_object_get(q->status, "leaders") != NULL;
	static struct histogram replicas;

	histogram_init(&replicas);
	for (size_t i = 0; i < json_array_size(members); i++) {
		uint64_t us = check_member(q, json_array_get(members, i));

		if (us != 0)
			histogram_record(&replicas, us);
	}
	/* With the leader, half of the peers make a majority. Hermes waits for all of them. */
	q->rtt_us = histogram_percentile(&replicas, raft ? 50 : 100);
	for (uint32_t i = 0; json_array_size(members) == 0 && i < q->config->peer_count; i++)
		if (q->config->peer[i].id != q->config->node_id)
			ping_peer(q, &q->config->peer[i]);
}
