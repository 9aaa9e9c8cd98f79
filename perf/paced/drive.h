/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Each driver connects to a system, starts the schedule and sends its requests until it is over.
 * An error or a wrong value ends the program.
 */
#ifndef CAIRN_PERF_PACED_DRIVE_H
#define CAIRN_PERF_PACED_DRIVE_H

#include "perf/paced/schedule.h"

#define DRIVE_WINDOW	      1000u /* requests of each kind in a handle or a pipeline */
#define DRIVE_CONNECTIONS_MAX 2048u

struct drive {
	const char *address;
	const char *load;		  /* one of the driver's own loads, or "" */
	const char *device, *own_address; /* Cairn: a DPDK port instead of a socket, or NULL */
	uint64_t ttl_ns;		  /* 0 for none */
	bool polls;			  /* never sleep */
	uint32_t connections;		  /* Redis: for reads, and as many again for writes */
	uint32_t pipeline; /* Redis: if not 0, a connection sends this many requests of any kind */
	uint32_t replicas; /* Redis: that each pipeline of writes waits for */

	/* Only for drive_template and drive_calls. */
	const char *input; /* the contents of a file, followed by a NUL */
	size_t input_bytes;
	uint32_t items, subscribers;
	bool reconnects, uses_tls;
};

/* Uses one libcairn handle, and submits each request as it arrives. */
void drive_cairn(const struct drive *d, struct schedule *s);

/* Without `pipeline`, each idle connection sends all queued requests of its kind together. */
void drive_redis(const struct drive *d, struct schedule *s);
void drive_memcached(const struct drive *d, struct schedule *s);

/* Each of the connections repeats the Redis commands of the input, and checks their replies. */
void drive_template(const struct drive *d, struct schedule *s);

/* Repeats one load of calls.h, with as many requests in flight as d->connections. */
void drive_calls(const struct drive *d, struct schedule *s);

/* These run their own closed loops, with s->in_flight clients or requests. */
void drive_ranges(const struct drive *d, struct schedule *s);
void drive_service(const struct drive *d, struct schedule *s);
void drive_floor(const struct drive *d, struct schedule *s);

/* These print their own results (service_flood.c and service_watches.c). */
_Noreturn void drive_watches(const struct drive *d, struct schedule *s);
_Noreturn void drive_flood(const struct drive *d, struct schedule *s);
_Noreturn void drive_neighbour(const struct drive *d, struct schedule *s);

/* Sends a frame for each read to drive_reflect, which returns it. `address` is a DPDK device. */
void drive_echo(const struct drive *d, struct schedule *s);
_Noreturn void drive_reflect(const struct drive *d, struct schedule *s);

/* Times an empty step for each read. `address` names the clock: "cpu" or "wall". */
void drive_control(const struct drive *d, struct schedule *s);

#endif
