/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/packet_socket.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <sys/socket.h>

#include "dataplane/port/cable.h"

#define ETHERTYPE_OFFSET 12u
#define IP_TARGET_OFFSET 30u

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
