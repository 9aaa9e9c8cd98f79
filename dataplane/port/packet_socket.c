/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/packet_socket.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "dataplane/port/cable.h"

#define ETHERTYPE_OFFSET 12u
#define IP_TARGET_OFFSET 30u
#define DISCARDS_MAX	 64u /* per call: one burst */

/* The kernel removes a VLAN tag before it runs the filter. */
int packet_socket_filter(int fd, uint32_t ip)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, ETHERTYPE_OFFSET),
		BPF_JUMP(BPF_JMP | BPF_JEQ, ETH_P_ARP, 4, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ, CABLE_ETHERTYPE, 3, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ, ETH_P_IP, 0, 3),
		BPF_STMT(BPF_LD | BPF_ABS, IP_TARGET_OFFSET),
		BPF_JUMP(BPF_JMP | BPF_JEQ, ip, 0, 1),
		BPF_STMT(BPF_RET, UINT32_MAX), /* accept */
		BPF_STMT(BPF_RET, 0),
	};
	struct sock_fprog program = { ARRAY_LEN(code), code };

	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) < 0 ? -errno
											   : 0;
}

uint32_t packet_socket_drops(int fd)
{
	struct tpacket_stats stats;
	socklen_t bytes = sizeof(stats);

	return getsockopt(fd, SOL_PACKET, PACKET_STATISTICS, &stats, &bytes) == 0 ? stats.tp_drops
										  : 0;
}

static size_t map_bytes(const struct packet_ring *ring)
{
	return (size_t)2 * ring->frame_count * ring->frame_bytes;
}

void packet_socket_map(struct packet_ring *ring, int fd)
{
	void *map = mmap(NULL, map_bytes(ring), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	ring->fd = fd;
	ring->map = map == MAP_FAILED ? NULL : map;
}

void packet_socket_unmap(struct packet_ring *ring)
{
	if (ring->map)
		munmap(ring->map, map_bytes(ring));
	ring->map = NULL;
}

/* frame_count is a power of two, so the index may wrap. */
static struct tpacket2_hdr *tx_slot(const struct packet_ring *ring, uint32_t index)
{
	return (void *)(ring->map + (size_t)(ring->frame_count + index % ring->frame_count) *
					    ring->frame_bytes);
}

static bool is_queued(const struct packet_ring *ring, uint32_t index)
{
	return tx_slot(ring, index)->tp_status == TP_STATUS_SEND_REQUEST;
}

/* Gives the oldest queued frame an invalid length, which makes the kernel skip it (PACKET_LOSS). */
static uint32_t invalidate_oldest(struct packet_ring *ring)
{
	for (uint32_t i = 0; i < ring->frame_count; i++, ring->cursor++) {
		if (is_queued(ring, ring->cursor) && !is_queued(ring, ring->cursor - 1)) {
			tx_slot(ring, ring->cursor)->tp_len = UINT16_MAX;
			return 1;
		}
	}
	if (!is_queued(ring, 0))
		return 0;
	/* In a full ring, the oldest frame cannot be identified. */
	for (uint32_t i = 0; i < ring->frame_count; i++)
		tx_slot(ring, i)->tp_len = UINT16_MAX;
	return ring->frame_count;
}

uint32_t packet_socket_discard(struct packet_ring *ring)
{
	uint32_t discarded = 0;

	for (uint32_t i = 0; i < DISCARDS_MAX && ring->map; i++) {
		discarded += invalidate_oldest(ring);
		if (send(ring->fd, NULL, 0, MSG_DONTWAIT) >= 0 || errno != ENOBUFS)
			break;
	}
	return discarded;
}
