/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Counts and times the clients' commands by command, connection and user (activity.h). A command
 * lasts from the arrival of its last byte until its reply is ready, so its time includes waiting
 * for the cluster. The time of an EXEC or a script includes that of its commands.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_METER_H
#define CAIRN_MGMT_REDIS_GATEWAY_METER_H

#include "dataplane/telemetry/activity.h"
#include "mgmt/redis/gateway/request.h"

struct meter {
	struct activity activity;     /* without a slot, nothing is counted by user */
	uint64_t (*read_clock)(void); /* if NULL, time passes only between iterations */
	/* Like commands that began together. They share two readings of the clock. */
	struct {
		struct activity_user *user;
		const struct command *command;
		uint64_t began_ns, count;
	} batch;
	uint64_t now_ns; /* the last reading */
};

struct meter_client {
	const struct user *user; /* for which `row` was found */
	struct activity_user *row;
	uint64_t commands, bytes_in, bytes_out;
	uint64_t sampled_bytes; /* bytes_in + bytes_out at the last sample */
	uint32_t watch;		/* in which that was taken */
};

/* Call these at the start and the end of the gateway's work in a loop iteration. */
void meter_begin_turn(struct gateway *g);
void meter_end_turn(struct gateway *g);

/* Counts a command that has its reply, or that MULTI has queued. */
void meter_count(const struct request *r);

/* Counts a run of direct reads (direct.h), whose keys need meter_sample_key. */
void meter_count_run(struct connection *c, uint32_t count, uint32_t errors, size_t bytes);
void meter_sample_key(struct connection *c, struct text key);

void meter_count_output(struct connection *c, size_t bytes);

#endif
