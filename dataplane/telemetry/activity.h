/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What each application does, as seen where its requests enter: in a thread of the gateway, in the
 * host of a database, or in a worker. Each such thread writes one slot of a file that cairnd maps.
 *
 * Counters by user are always kept. Requests are sampled only while cairnd asks for them. A record
 * never contains a value or a password. Nothing here reads a clock, blocks or allocates.
 */
#ifndef CAIRN_DATAPLANE_TELEMETRY_ACTIVITY_H
#define CAIRN_DATAPLANE_TELEMETRY_ACTIVITY_H

#include "dataplane/telemetry/latency.h"
#include "dataplane/telemetry/seqlock.h"
#include "replication/core/time_units.h"

#define ACTIVITY_MAGIC	    0x315443414e524143ull
#define ACTIVITY_USERS	    32u /* the last row is shared by all further users */
#define ACTIVITY_OTHERS	    "(others)"
#define ACTIVITY_ANONYMOUS  "(anonymous)"
#define ACTIVITY_NAME_BYTES 48u
#define ACTIVITY_KEY_BYTES  64u
#define ACTIVITY_SAMPLES    1024u
#define ACTIVITY_SLOW_NS    (100 * NSEC_PER_MSEC)
#define ACTIVITY_NO_DB	    0xffu

/* The files in the runtime directory. */
#define ACTIVITY_FILE_DATAPLANE "activity"
#define ACTIVITY_FILE_GATEWAY	"redis.activity"
#define ACTIVITY_FILE_HOSTED	"hosted-%s.activity"

/* One request. Strings are terminated, and empty if unknown. */
struct activity_record {
	uint64_t ended_ns, lasted_ns; /* of a slow request; CLOCK_MONOTONIC */
	uint64_t bytes;		      /* of a sample: its connection's traffic since the last one */
	uint32_t weight;	      /* of a sample: the number of requests that it stands for */
	uint32_t key_count;	      /* `key` is one of them, chosen at random for a sample */
	uint32_t key_bytes, key_crc;  /* of the whole key */
	uint8_t db;		      /* the client's number, or ACTIVITY_NO_DB */
	uint8_t writes;
	uint8_t was_running; /* a slow request spent its time on the CPU of the recording thread */
	char command[21];
	char user[ACTIVITY_NAME_BYTES];
	char address[ACTIVITY_NAME_BYTES]; /* without the port, so that a pool is one client */
	char name[ACTIVITY_NAME_BYTES];	   /* from CLIENT SETNAME */
	uint8_t key[ACTIVITY_KEY_BYTES];
};

/* These only increase, and a reader may miss the latest increments. */
struct activity_counts {
	uint64_t commands, errors, bytes_in, bytes_out;
	uint64_t slow; /* commands that took at least ACTIVITY_SLOW_NS */
	struct latency latency;
};

struct activity_user {
	char name[ACTIVITY_NAME_BYTES];
	struct activity_counts count;
	_Atomic uint64_t slow_taken; /* cairnd sets it to count.slow when it has read `slowest` */
	uint64_t slowest_ns;
	_Atomic uint32_t seq;
	_Atomic uint64_t slowest[sizeof(struct activity_record) / 8];
};

struct activity_slot {
	/* Written by cairnd. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t watch_until_ns;
	_Atomic uint32_t samples_taken;

	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t samples_added;
	_Atomic uint32_t user_count;
	struct activity_user user[ACTIVITY_USERS];
	struct activity_record sample[ACTIVITY_SAMPLES];
};

/* A change to any of these structures needs a new magic number. */
struct activity_region {
	uint64_t magic;
	int32_t pid;
	struct activity_slot slot[]; /* as many as the file holds */
};

/* The state of a recording thread. Set `slot`, and zero the rest. */
struct activity {
	struct activity_slot *slot;
	uint32_t watch;	    /* numbers the periods of sampling; 0 outside them */
	uint32_t watches;   /* the last such number */
	uint32_t countdown; /* requests until the next sample */
	uint32_t gap;	    /* its initial value */
	uint32_t stride;    /* the mean gap */
	uint32_t unsampled; /* the weight of the samples that did not fit */
	uint64_t period_ns, period_weight;
	uint64_t random;
};

/* Call in each iteration of the thread's loop, before it handles requests. */
void activity_tick(struct activity *a, uint64_t now_ns);

/* Returns the row of a user, which never moves. Takes time in proportion to the number of rows. */
struct activity_user *activity_find_user(struct activity *a, const void *name, size_t bytes);

/* Call for each request. If it returns true, the caller must call activity_add_sample. */
static inline bool activity_wants_sample(struct activity *a)
{
	return a->watch != 0 && --a->countdown == 0;
}

uint32_t activity_random(struct activity *a, uint32_t below);

/* Sets the weight of the record, and publishes it. */
void activity_add_sample(struct activity *a, struct activity_record *r);

/* Counts a slow request. If it returns true, the caller must call activity_set_slowest. */
bool activity_count_slow(struct activity_user *u, uint64_t lasted_ns);
void activity_set_slowest(struct activity_user *u, const struct activity_record *r);

/* These fill in a zeroed record. Text is truncated, and unprintable bytes are replaced. */
void activity_set_text(char out[ACTIVITY_NAME_BYTES], const void *text, size_t bytes);
void activity_set_key(struct activity_record *r, const uint8_t *key, size_t bytes);

#endif
