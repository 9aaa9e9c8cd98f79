/* SPDX-License-Identifier: Apache-2.0 */
/* The status of one network port. This is a part of the shared statistics, so its layout is fixed.
 */
#ifndef CAIRN_DATAPLANE_PORT_PORT_STATS_H
#define CAIRN_DATAPLANE_PORT_PORT_STATS_H

#include "replication/core/types.h"

#define PORT_STATS_MAX (NODES_MAX + 2u) /* a bond, its two members and a cable to each peer */

enum port_role { PORT_MAIN, PORT_BOND_MEMBER, PORT_CABLE };

enum port_link {
	PORT_UP,
	PORT_STANDBY, /* the backup member of a bond */
	PORT_DOWN,
	PORT_SILENT,   /* has a carrier, but the peer or LACP partner does not respond */
	PORT_MISWIRED, /* the cable leads to another node */
	PORT_MISSING,  /* the device was absent or failed at startup */
	PORT_STALLED,  /* has a carrier, but transmits nothing, or has lost its buffers */
};

/* How a frame reaches the worker that owns its shard. */
enum port_steering {
	PORT_STEERING_NONE,	/* there is only one worker */
	PORT_STEERING_SOFTWARE, /* one queue, then hand-off */
	PORT_STEERING_RSS,	/* a hash selects the queue, then hand-off */
	PORT_STEERING_FLOW,	/* the NIC selects the queue by UDP port */
};

/* How an af_xdp: port receives frames. */
enum port_xdp {
	PORT_XDP_NONE,	    /* another type of port, or not known */
	PORT_XDP_GENERIC,   /* the network stack copies them */
	PORT_XDP_NATIVE,    /* the driver copies them */
	PORT_XDP_ZERO_COPY, /* the NIC writes them to the port's buffers */
};

struct port_stats {
	char device[64]; /* empty if the element is unused */
	char driver[24];
	char fallback[96]; /* why XDP is generic or, otherwise, why flow rules are not used */
	uint64_t rx_frames, rx_bytes, tx_frames, tx_bytes, rx_dropped, tx_dropped;
	uint64_t tx_jumbo; /* frames above the standard size, including probes */
	uint32_t peer_ip;  /* PORT_CABLE */
	uint16_t mtu, queues;
	uint8_t role, link, steering; /* the enums above */
	bool failed;		      /* the port has not worked for a second or more */
	uint8_t xdp;		      /* enum port_xdp */
	bool is_on_trial;	      /* it has not yet sent each buffer of the pool */
	bool zero_copy_failed;	      /* af_xdp: copies frames for that reason */
	uint8_t reserved_bytes[1];
	uint64_t rx_fill_empty; /* af_xdp: how often the kernel found no buffer for the NIC */
	uint8_t reserved[24];
};

static inline bool port_stats_works(const struct port_stats *s)
{
	return s->link == PORT_UP || s->link == PORT_STANDBY;
}

/* Returns true if any direct cable has not failed. */
static inline bool port_stats_has_cable(const struct port_stats stats[PORT_STATS_MAX])
{
	for (const struct port_stats *s = stats; s < stats + PORT_STATS_MAX; s++)
		if (s->role == PORT_CABLE && !s->failed)
			return true;
	return false;
}

/*
 * Returns true if the main port and all cables have failed. A lab node is exempt, because it may
 * run without its switch.
 */
static inline bool port_stats_offline(const struct port_stats stats[PORT_STATS_MAX])
{
	return stats[0].failed && !port_stats_has_cable(stats) &&
	       memcmp(stats[0].device, "memif:", 6) != 0;
}

static inline const char *port_stats_role(const struct port_stats *s)
{
	static const char *const names[] = { "main", "member", "cable" };

	return s->role < ARRAY_LEN(names) ? names[s->role] : "unknown";
}

static inline const char *port_stats_link(const struct port_stats *s)
{
	static const char *const names[] = { "up",	 "standby", "down",   "silent",
					     "miswired", "missing", "stalled" };

	return s->link < ARRAY_LEN(names) ? names[s->link] : "unknown";
}

static inline const char *port_stats_steering(const struct port_stats *s)
{
	static const char *const names[] = { "none", "software", "rss", "flow" };

	return s->steering < ARRAY_LEN(names) ? names[s->steering] : "unknown";
}

/* Returns NULL for PORT_XDP_NONE. */
static inline const char *port_stats_xdp(const struct port_stats *s)
{
	static const char *const names[] = { NULL, "generic", "native", "zero-copy" };

	return s->xdp < ARRAY_LEN(names) ? names[s->xdp] : "unknown";
}

#endif
