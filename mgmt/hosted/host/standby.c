/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/standby.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/hosted/host/host.h"
#include "replication/core/time_units.h"

#define APPLICATION	"cairn-host"
#define FEED_BYTES	(256u << 10) /* queued for the server */
#define HANDSHAKE_BYTES 4096u
#define PIN_NS		(3 * NSEC_PER_SEC)
#define BATCH_NS	(20 * NSEC_PER_MSEC) /* between reads; a takeover reads the rest anyway */
#define LAG_MAX_NS	(1500 * NSEC_PER_MSEC)
#define VALKEY_8_1	(WRITERS_VALKEY | 0x080100u)

/* How long the owner may be silent. */
#define PREFERRED_NS NSEC_PER_SEC
#define OTHERS_NS    (1400 * NSEC_PER_MSEC)
#define UNFIT_NS     (86400 * NSEC_PER_SEC)

/* ---- the server's handshake ---- */

int standby_listen(struct host *h)
{
	struct sockaddr_in address = { .sin_family = AF_INET,
				       .sin_addr = { htonl(INADDR_LOOPBACK) } };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1;
	socklen_t bytes = sizeof(address);

	if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) < 0 ||
	    bind(fd, (struct sockaddr *)&address, bytes) < 0 || listen(fd, 8) < 0 ||
	    getsockname(fd, (struct sockaddr *)&address, &bytes) < 0)
		return -errno;
	socket_watch(&h->standby.listener, h->poll, fd);
	return ntohs(address.sin_port);
}

static bool is_password(const struct host *h, struct text given)
{
	return given.bytes == CHILD_SECRET_BYTES - 1 &&
	       CRYPTO_memcmp(given.data, h->child.feed_password, given.bytes) == 0;
}

/* Any local process can connect. It gets no data without the password, and the server retries. */
static void shake_hands(struct host *h)
{
	struct standby *s = &h->standby;
	int fd = s->listener.readable
			 ? accept4(s->listener.fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)
			 : -1;
	struct text command;

	s->listener.readable = false;
	if (fd >= 0) {
		link_close(&s->feed);
		link_open(&s->feed, h->poll, fd);
	}
	link_receive(&s->feed, HANDSHAKE_BYTES);
	while (!s->wants_data && link_take(&s->feed, &command)) {
		struct text name = framer_word(&s->feed.framer, 0);

		if (text_is(name, "auth") && is_password(h, framer_word(&s->feed.framer, 1))) {
			s->is_authenticated = true;
			socket_close(&s->listener);
		}
		s->wants_data = s->is_authenticated && text_is(name, "psync");
		if (!s->wants_data)
			buffer_add(&s->feed.out,
				   text_of(text_is(name, "ping") ? "+PONG\r\n" : "+OK\r\n"));
	}
	link_flush(&s->feed);
	if (!s->is_authenticated &&
	    (s->feed.is_broken ||
	     link_input(&s->feed).bytes + link_unsent(&s->feed) >= HANDSHAKE_BYTES))
		link_close(&s->feed);
}

/* ---- following ---- */

static struct writers read_note(const struct host *h)
{
	const struct cairn_log_status *log = cairn_log_status(h->log);

	return writers_decode((struct text) { log->note, log->note_bytes });
}

static void open_log(struct host *h)
{
	char name[HOSTED_TEXT_BYTES], instance[16];
	struct cairn_log_options options = { .name = hosted_log_name(h->name, name),
					     .instance = instance,
					     .application = APPLICATION,
					     .pin_ns = PIN_NS,
					     .batch_ns = BATCH_NS };

	snprintf(instance, sizeof(instance), STANDBY_INSTANCE, (unsigned)h->config->node_id);
	enum cairn_status status = cairn_log_open(h->cluster.log.cairn, &options, &h->log);

	if (status != CAIRN_OK)
		host_fail(h, PROBLEM_HOSTED_FAILED, "cannot open the log: %s",
			  cairn_status_name(status));
	cluster_allow_lease(h);
	cluster_poll_log(h);
}

/* Releases disagree on some encodings. A server loads those unchecked, and crashes at a read. */
static bool needs_validation(const struct host *h, const struct cairn_log_event *start)
{
	const struct writers writers = read_note(h);

	return start->snapshot_bytes != 0 && !h->definition.ignores_errors &&
	       !writers_own_snapshot(&writers, h->admin.info.release, start->position);
}

static void start_feed(struct standby *s, const struct cairn_log_event *event)
{
	/* An RDB file without keys, whose checksum of zero is not verified. */
	static const uint8_t empty[18] = "REDIS0009\xff";

	s->start = s->position = event->position;
	s->has_snapshot = event->snapshot_bytes == 0;
	buffer_printf(
		&s->feed.out, "+FULLRESYNC " HOST_REPLICATION_ID " %llu\r\n$%llu\r\n",
		(unsigned long long)event->position,
		(unsigned long long)(s->has_snapshot ? sizeof(empty) : event->snapshot_bytes));
	if (s->has_snapshot)
		buffer_add(&s->feed.out, (struct text) { empty, sizeof(empty) });
	log_event(LOG_LEVEL_INFO, "loading", "position=%llu snapshot_bytes=%llu",
		  (unsigned long long)event->position, (unsigned long long)event->snapshot_bytes);
}

static void take_event(struct host *h, const struct cairn_log_event *event)
{
	struct standby *s = &h->standby;
	struct text data = { event->data.data, event->data.bytes };

	switch (event->kind) {
	case CAIRN_LOG_EVENT_START:
		s->needs_validation = needs_validation(h, event);
		start_feed(s, event);
		break;
	case CAIRN_LOG_EVENT_SNAPSHOT:
		buffer_add(&s->feed.out, data);
		s->has_snapshot = event->snapshot_bytes == 0;
		break;
	case CAIRN_LOG_EVENT_RECORD:
		s->unqueued = data;
		s->position = event->position + data.bytes;
		break;
	case CAIRN_LOG_EVENT_SYNCED:
		break;
	case CAIRN_LOG_EVENT_WRITER:
		s->is_writer = true;
		break;
	}
}

/* Copying a large record in one step would delay the pin and a claimant's heartbeats. */
static void queue_part(struct standby *s)
{
	size_t bytes = min_u64(s->unqueued.bytes, FEED_BYTES);

	buffer_add(&s->feed.out, (struct text) { s->unqueued.data, bytes });
	s->unqueued = text_from(s->unqueued, bytes);
}

/* Returns true once the server may receive the snapshot. */
static bool prepare_server(struct host *h)
{
	struct standby *s = &h->standby;

	if (!s->needs_validation)
		return true;
	s->validates = s->validates || admin_send(h, "CONFIG SET sanitize-dump-payload yes");
	s->needs_validation = !s->validates || h->admin.job != ADMIN_IDLE;
	return !s->needs_validation;
}

static void follow(struct host *h)
{
	struct standby *s = &h->standby;
	const struct cairn_log_event *event;
	bool has_read = false;

	for (; link_unsent(&s->feed) < FEED_BYTES; has_read = true) {
		if (s->unqueued.bytes > 0)
			queue_part(s);
		else if (cairn_log_read(h->log, 0, &event) == CAIRN_OK)
			take_event(h, event);
		else
			break;
	}
	bool is_full = link_unsent(&s->feed) >= FEED_BYTES;

	if (prepare_server(h))
		link_flush(&s->feed);
	if (has_read)
		cluster_poll_log(h);
	s->has_more = (has_read || is_full) && link_unsent(&s->feed) < FEED_BYTES;
}

/* The sockets can hold commands that take the server minutes, so only its offset counts. */
static void measure_lag(struct host *h)
{
	const struct cairn_log_status *log = cairn_log_status(h->log);
	const struct admin_info *info = &h->admin.info;
	struct standby *s = &h->standby;

	if (!info->has_loaded)
		return;
	if (s->awaited_ns != 0 && info->offset >= s->awaited) {
		s->caught_up_ns = s->awaited_ns;
		s->awaited_ns = 0;
	}
	if (!log->caught_up || s->awaited_ns != 0)
		return;
	s->awaited = s->position;
	s->awaited_ns = h->now_ns - min_u64(log->contact_ns, h->now_ns - 1);
	if (info->offset >= s->awaited)
		s->caught_up_ns = s->awaited_ns;
}

/* ---- server releases ---- */

/* The claim publishes the note, so it precedes this server's first record. */
static void update_note(struct host *h)
{
	struct writers writers = read_note(h);
	uint8_t note[WRITERS_NOTE_BYTES];

	writers_open(&writers, h->admin.info.release, h->standby.position);
	if (h->standby.is_writer)
		writers_close_others(&writers, h->admin.info.release, h->standby.position);
	cairn_log_set_note(h->log, (struct cairn_bytes) { note, writers_encode(&writers, note) });
}

/*
 * A replica skips a command that fails. If a later release wrote it, it is probably unknown here,
 * and taking over would lose it. Otherwise the owner has changed its data without replicating the
 * change, and stopping would leave the database without any standby.
 */
static void check_rejections(struct host *h)
{
	const struct admin_info *info = &h->admin.info;
	struct admin_info *checked = &h->standby.checked;
	uint64_t count = info->rejections - checked->rejections;

	if (count != 0) {
		const struct writers writers = read_note(h);

		if (count > info->data_errors - checked->data_errors &&
		    !writers_are_known(&writers, info->release, checked->offset, info->offset) &&
		    !(h->definition.ignores_errors && snapshot_is_requested(h)))
			host_fail(h, PROBLEM_HOSTED_INCOMPATIBLE,
				  "%s cannot apply a command that another server release wrote",
				  info->server);
	}
	if (count != 0 && h->standby.diverged == 0) {
		h->standby.diverged = max_u64(info->offset, h->standby.start + 1);
		log_event(LOG_LEVEL_WARNING, "diverged", "failed_commands=%llu position=%llu",
			  (unsigned long long)info->rejections, (unsigned long long)info->offset);
	}
	*checked = *info;
	checked->offset = max_u64(info->offset, h->standby.start);
}

/* Returns true once the server is prepared for the snapshot, which is not known yet. */
static bool relax(struct host *h)
{
	struct standby *s = &h->standby;

	if (h->admin.info.release == 0)
		return false;
	if (!h->definition.ignores_errors || h->admin.info.release < VALKEY_8_1)
		return true;
	s->is_relaxed = s->is_relaxed || admin_send(h, "CONFIG SET rdb-version-check relaxed");
	return s->is_relaxed && h->admin.job == ADMIN_IDLE;
}

/* ---- taking over ---- */

bool standby_is_ready(const struct host *h)
{
	return admin_is_ready(&h->admin) && admin_busy_ns(h) < LAG_MAX_NS &&
	       h->standby.caught_up_ns != 0 && h->now_ns - h->standby.caught_up_ns < LAG_MAX_NS &&
	       h->primary.stream.greetings + h->primary.barrier.greetings == 0 &&
	       link_is_open(&h->primary.barrier) && !handover_has_started(&h->handover) &&
	       !listeners_lack_certificate(h);
}

bool standby_starves_server(const struct host *h)
{
	const struct standby *s = &h->standby;

	return s->wants_data && !s->has_snapshot && link_unsent(&s->feed) == 0;
}

void standby_tick(struct host *h)
{
	if (!h->log) {
		if (h->standby.wants_data && h->definition.id != 0 && relax(h))
			open_log(h);
		return;
	}
	const struct cairn_log_status *log = cairn_log_status(h->log);

	if (log->known && !log->exists && !log->restoring)
		host_fail(h, PROBLEM_HOSTED_DAMAGED, "its log does not exist");
	if (h->standby.is_writer)
		return;
	const struct hosted_owner *owner = peers_owner(h);

	if (h->standby.diverged != 0 && owner && owner->position >= h->standby.diverged &&
	    (owner->repairable >> h->config->node_id & 1))
		host_exit(h, CTL_EXIT_RESTART, "repair");
	update_note(h);
	if (log->caught_up && h->standby.caught_up_ns == 0)
		admin_hurry(h);
	if (standby_is_ready(h))
		cairn_log_claim(h->log, peers_prefer_self(h) ? PREFERRED_NS : OTHERS_NS);
	else if (log->role == CAIRN_LOG_CANDIDATE)
		cairn_log_claim(h->log, UNFIT_NS);
}

void standby_step(struct host *h)
{
	struct standby *s = &h->standby;

	if (!s->wants_data)
		shake_hands(h);
	if (s->wants_data) {
		link_receive(&s->feed, FEED_BYTES); /* acknowledgements */
		link_skip(&s->feed, link_input(&s->feed).bytes);
	}
	if (h->log)
		follow(h);
	if (s->feed.is_broken && h->log && !h->admin.info.has_loaded)
		host_lose_server(h, PROBLEM_HOSTED_INCOMPATIBLE,
				 "the server cannot load the snapshot");
	if (s->feed.is_broken)
		host_lose_server(h, PROBLEM_HOSTED_SERVER_FAILED, "the server stopped replicating");
	if (h->log) {
		check_rejections(h);
		measure_lag(h);
	}
	if (!s->is_writer)
		return;
	if (h->admin.info.offset == s->position) {
		s->has_more = false;
		update_note(h);
		primary_promote(h, s->position);
	} else {
		admin_hurry(h);
	}
}
