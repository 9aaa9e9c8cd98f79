/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/rest.h"

#include "dataplane/client/handle/direct_log.h"
#include "mgmt/common/pulse_file.h"
#include "mgmt/hosted/host/host.h"
#include "replication/core/time_units.h"

#define BEAT_NS	   (100 * NSEC_PER_MSEC)
#define ECHO_BEATS 3u /* the oldest beat that a standby may echo */
/* Well below the time after which a standby takes over. */
#define SILENT_NS    (400 * NSEC_PER_MSEC)
#define TRANSIT_NS   (50 * NSEC_PER_MSEC) /* the usual age of a pulse when it is read */
#define CALM_NS	     NSEC_PER_SEC
#define COMMANDS_MAX 4u /* per beat, in a database that is idle */

/* A pulse is the sender's Unix time, and a word with its tag, the owner's beat and a flag. */
#define TAG_SHIFT  17u
#define BEAT_SHIFT 1u
#define RESTING	   1u

static _Atomic uint64_t *words_of(const struct host *h, uint32_t node)
{
	return &h->rest.region->row[node][(size_t)PULSE_WORDS * h->rest.slot];
}

static void send_pulse(struct host *h)
{
	_Atomic uint64_t *word = words_of(h, h->peers.own.node);

	word[1] = host_unix_ms();
	word[0] = h->instance << TAG_SHIFT | (uint64_t)h->rest.beat << BEAT_SHIFT |
		  h->rest.is_resting;
	h->rest.beat_ns = h->now_ns;
}

static bool is_from(uint64_t pulse, const struct peer *p)
{
	return p->record.instance != 0 &&
	       (pulse ^ p->record.instance << TAG_SHIFT) >> TAG_SHIFT == 0;
}

static uint16_t beat_of(uint64_t pulse)
{
	return (uint16_t)(pulse >> BEAT_SHIFT);
}

/* Returns true if the host with this record has sent a new pulse. */
static bool receive_pulse(struct host *h, struct peer *p)
{
	uint8_t node = p->record.node;

	if (node >= NODES_MAX || node == h->peers.own.node)
		return false;
	uint64_t pulse = words_of(h, node)[0], before = h->rest.seen[node];

	if (!is_from(pulse, p))
		return false;
	h->rest.seen[node] = pulse;
	/* The first one may be a leftover of a dead host. */
	if (pulse == before || !is_from(before, p))
		return false;
	peers_take_beat(h, p, words_of(h, node)[1]);
	return true;
}

static bool all_standbys_echo(const struct host *h)
{
	for (uint32_t node = 0; node < NODES_MAX; node++) {
		uint64_t pulse = h->rest.seen[node];

		if (node != h->peers.own.node && (h->cluster.data_nodes >> node & 1) &&
		    (!is_from(pulse, &h->peers.standby[node]) ||
		     (uint16_t)(h->rest.beat - beat_of(pulse)) > ECHO_BEATS))
			return false;
	}
	return true;
}

/* Frequent reads need the lease. After a write, a snapshot may follow and needs the pins. */
static bool has_work(const struct host *h)
{
	const struct cairn_log_status *log = cairn_log_status(h->log);

	return h->relay.dialogs.commands - h->rest.commands > COMMANDS_MAX ||
	       log->position != h->rest.position || log->committed < log->position ||
	       h->primary.compare.is_requested;
}

/* An owner that may be unable to commit must send heartbeats, or lose the database. */
static bool is_connected(const struct host *h)
{
	const struct cairn_log_status *log = cairn_log_status(h->log);

	return log->error == CAIRN_OK && log->contact_ns < SILENT_NS && all_standbys_echo(h);
}

static void lead(struct host *h)
{
	struct rest *r = &h->rest;

	if (h->now_ns - r->beat_ns < BEAT_NS)
		return;
	r->beat++;
	if (has_work(h) || !is_connected(h))
		r->active_ns = h->now_ns;
	r->commands = h->relay.dialogs.commands;
	r->position = cairn_log_status(h->log)->position;
	r->is_resting = h->now_ns - r->active_ns >= CALM_NS;
	send_pulse(h);
}

static void follow(struct host *h)
{
	struct peer *owner = &h->peers.owner;
	struct rest *r = &h->rest;

	r->active_ns = h->now_ns;
	r->is_resting &= h->now_ns - r->beat_ns < SILENT_NS;
	if (!receive_pulse(h, owner))
		return;
	r->beat = beat_of(r->seen[owner->record.node]);
	r->is_resting = r->seen[owner->record.node] & RESTING;
	if (r->is_resting)
		direct_log_heard(h->log, TRANSIT_NS);
	send_pulse(h);
}

void rest_tick(struct host *h)
{
	enum hosted_role role = host_role(h);
	const struct peer *owner = &h->peers.owner;

	if (!h->rest.region || !h->log)
		return;
	/* The owner's node still has the record from its time as a standby. */
	for (uint32_t node = 0; node < NODES_MAX; node++)
		if (h->peers.standby[node].record.instance != owner->record.instance)
			receive_pulse(h, &h->peers.standby[node]);
	if (role == HOSTED_ROLE_OWNER)
		lead(h);
	else if (role == HOSTED_ROLE_LOADING || role == HOSTED_ROLE_STANDBY)
		follow(h);
	else
		h->rest.is_resting = false;
	direct_log_suspend(h->log, role != HOSTED_ROLE_LOADING && h->rest.is_resting);
}

void rest_init(struct host *h)
{
	h->rest.region = pulse_file_map(h->config);
}
