/* SPDX-License-Identifier: Apache-2.0 */
/* What happens, one line per event, for people who replay a seed. */
#include <stdarg.h>

#include "replication/core/replica_common.h"
#include "replication/core/wire/list.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/membership/membership.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

void sim_trace(struct sim *s, const char *format, ...)
{
	va_list args;

	if (!s->trace)
		return;
	fprintf(s->trace, "%12llu ", (unsigned long long)s->now_ns);
	va_start(args, format);
	vfprintf(s->trace, format, args);
	va_end(args);
	fputc('\n', s->trace);
}

static const char *type_name(enum wire_type type)
{
	static const char *const names[] = {
		[WIRE_INV] = "INV",
		[WIRE_ACK] = "ACK",
		[WIRE_VAL] = "VAL",
		[WIRE_HELLO] = "HELLO",
		[WIRE_FETCH] = "FETCH",
		[WIRE_COPY] = "COPY",
		[WIRE_COPY_SESSION] = "COPY_SESSION",
		[WIRE_COPIED] = "COPIED",
		[WIRE_OFFER] = "OFFER",
		[WIRE_WANT] = "WANT",
		[WIRE_PIECE] = "PIECE",
		[WIRE_CASV] = "CASV",
		[WIRE_OPEN] = "OPEN",
		[WIRE_GET] = "GET",
		[WIRE_PUT] = "PUT",
		[WIRE_DEL] = "DEL",
		[WIRE_CAS] = "CAS",
		[WIRE_DELV] = "DELV",
		[WIRE_INCR] = "INCR",
		[WIRE_SCAN] = "SCAN",
		[WIRE_MANIFEST] = "MANIFEST",
		[WIRE_COMPARE] = "COMPARE",
		[WIRE_DIGEST] = "DIGEST",
		[WIRE_CLOCKS] = "CLOCKS",
		[WIRE_EDIT] = "EDIT",
		[WIRE_EDIT_DEL] = "EDIT",
		[WIRE_CHANGES] = "CHANGES",
		[WIRE_VERIFY] = "VERIFY",
		[WIRE_PAUSE] = "PAUSE",
		[WIRE_WAITING] = "WAITING",
		[WIRE_UNLOCK] = "UNLOCK",
		[WIRE_EXPIRE] = "EXPIRE",
		[WIRE_OPENED] = "OPENED",
		[WIRE_RESULT] = "RESULT",
		[WIRE_GET_MANY] = "GET_MANY",
		[WIRE_VALUES] = "VALUES",
	};

	return type < ARRAY_LEN(names) && names[type] ? names[type] : "?";
}

static const char *port_name(const struct sim *s, uint16_t port, char *buffer, size_t bytes)
{
	bool node = port < s->plan.nodes;

	snprintf(buffer, bytes, "%c%u", node ? 'n' : 'c', node ? port : port - s->plan.nodes);
	return buffer;
}

static void trace_message(const struct sim *s, const struct wire_message *m)
{
	fprintf(s->trace, " %s", type_name(m->type));
	if (m->key_bytes != 0)
		fprintf(s->trace, " %.*s", m->key_bytes, (const char *)m->key);
	fprintf(s->trace, " %llu.%u.%u", (unsigned long long)m->ts.version,
		writer_node(m->ts.writer), writer_incarnation(m->ts.writer));
	if (m->type == WIRE_RESULT)
		fprintf(s->trace, " %s", status_name((enum status)m->status));
	if (m->flags != 0)
		fprintf(s->trace, " flags %u", m->flags);
	if (m->request_id.client != 0)
		fprintf(s->trace, " by %llx/%llu", (unsigned long long)m->request_id.client,
			(unsigned long long)m->request_id.request);
	if (m->prior != 0)
		fprintf(s->trace, " prior %u.%u", writer_node(m->prior),
			writer_incarnation(m->prior));
	if (m->flags & WIRE_META)
		fputs(" large", s->trace);
	else if (m->value_bytes != 0 &&
		 (m->type == WIRE_INV || m->type == WIRE_PUT || m->type == WIRE_CAS ||
		  m->type == WIRE_RESULT || m->type == WIRE_COPY))
		fprintf(s->trace, " '%.*s'", m->value_bytes < 12 ? m->value_bytes : 12,
			(const char *)m->value);
	fprintf(s->trace, " #%llx;", (unsigned long long)m->id);
}

static const char *raft_type_name(uint8_t type)
{
	static const char *const names[] = {
		[RAFT_PRE_VOTE] = "PRE_VOTE",
		[RAFT_PRE_VOTE_ACK] = "PRE_VOTE_ACK",
		[RAFT_VOTE] = "VOTE",
		[RAFT_VOTE_ACK] = "VOTE_ACK",
		[RAFT_APPEND] = "APPEND",
		[RAFT_APPEND_ACK] = "APPEND_ACK",
		[RAFT_HEARTBEAT] = "HEARTBEAT",
		[RAFT_HEARTBEAT_ACK] = "HEARTBEAT_ACK",
		[RAFT_SNAPSHOT] = "SNAPSHOT",
		[RAFT_SNAPSHOT_ACK] = "SNAPSHOT_ACK",
		[RAFT_TIMEOUT_NOW] = "TIMEOUT_NOW",
		[RAFT_READ] = "READ",
		[RAFT_READ_ACK] = "READ_ACK",
		[MEMBERSHIP_REPORT] = "REPORT",
		[MEMBERSHIP_GRANT] = "GRANT",
		[MEMBERSHIP_COMMAND] = "COMMAND",
		[MEMBERSHIP_RESULT] = "RESULT",
	};

	return type < ARRAY_LEN(names) && names[type] ? names[type] : "USER";
}

static void trace_raft(const struct sim *s, const struct wire_header *h, const uint8_t *payload,
		       uint32_t bytes)
{
	uint32_t offset = WIRE_HEADER_BYTES;
	struct raft_message m;

	fprintf(s->trace, " disk %x->%x", h->disk_id, h->to_disk_id);
	while (offset < bytes && raft_message_decode(payload, bytes, &offset, &m) == WIRE_OK) {
		fprintf(s->trace, " %s%s term %u index %llu.%u commit %llu id %llx",
			raft_type_name(m.type), m.flags & RAFT_REJECT ? " NO" : "", m.term,
			(unsigned long long)m.index, m.log_term, (unsigned long long)m.commit,
			(unsigned long long)m.id);
		if (m.entry.index != 0)
			fprintf(s->trace, " entry %llu.%u kind %u, %u bytes",
				(unsigned long long)m.entry.index, m.entry.term, m.entry.kind,
				m.entry.bytes);
		fputc(';', s->trace);
	}
}

static void trace_datagram(struct sim *s, const struct sim_delivery *delivery,
			   const uint8_t *payload, uint32_t bytes)
{
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_header h;
	struct wire_message m;
	char from[8], to[8];

	fprintf(s->trace, "%12llu %s->%s", (unsigned long long)s->now_ns,
		port_name(s, delivery->from, from, sizeof(from)),
		port_name(s, delivery->to, to, sizeof(to)));
	if (bundle_is_control(payload, bytes)) {
		fprintf(s->trace, " bundle control of %u bytes\n", bytes);
		return;
	}
	if (wire_header_decode(payload, bytes, &h) != WIRE_OK) {
		fprintf(s->trace, " frame of %u bytes\n", delivery->bytes);
		return;
	}
	fprintf(s->trace, " shard %u inc %u->%u", h.shard, h.from_incarnation, h.to_incarnation);
	if (h.kind == WIRE_PEER)
		fprintf(s->trace, " epoch %u", h.epoch);
	if (h.kind == WIRE_RAFT)
		trace_raft(s, &h, payload, bytes);
	else if (h.kind != WIRE_PEER)
		fprintf(s->trace, " session %llx", (unsigned long long)h.session);
	while (h.kind != WIRE_RAFT && offset < bytes &&
	       wire_message_decode(payload, bytes, h.kind, &offset, &m) == WIRE_OK) {
		do
			trace_message(s, &m);
		while (list_next(&m));
	}
	fputc('\n', s->trace);
}

void sim_trace_frame(struct sim *s, const struct sim_delivery *delivery)
{
	uint8_t copy[NETDEV_FRAME_MAX], *payload = copy;
	uint32_t bytes;

	if (!s->trace || !s->trace_all)
		return;
	/* Padding is not ours to know here: the UDP length says where the payload ends. */
	bytes = delivery->bytes < FRAME_HEADERS_BYTES
			? 0
			: (uint32_t)delivery->data[38] << 8 | delivery->data[39];
	bytes = bytes < 8 || bytes - 8 + FRAME_HEADERS_BYTES > delivery->bytes ? 0 : bytes - 8;
	memcpy(copy, delivery->data + FRAME_HEADERS_BYTES, bytes);
	do {
		uint32_t first = bundle_split(payload, &bytes);

		trace_datagram(s, delivery, payload, first);
		payload += first;
	} while (bytes != 0);
}

static void trace_group(struct sim *s, uint8_t node, const char *name, const struct raft *r)
{
	const struct raft_conf *c = raft_conf(r);

	sim_trace(s,
		  "node %u %s: term %u, leader %d, log %llu..%llu, commit %llu, "
		  "voters %02x, old %02x, learners %02x since %llu%s",
		  node, name, raft_term(r), raft_leader(r) < NODES_MAX ? raft_leader(r) : -1,
		  (unsigned long long)raft_base(r), (unsigned long long)raft_last(r),
		  (unsigned long long)raft_commit(r), c->voters, c->voters_old, c->learners,
		  (unsigned long long)raft_conf_index(r), raft_lacks_vote(r) ? ", no vote" : "");
}

static void trace_shard(struct sim *s, uint8_t node, uint16_t shard, const struct replica *r)
{
	struct worker *w = s->node[node].worker[shard % sim_workers(s, node)].worker;
	struct store_usage u = store_usage(worker_store(w));
	struct replica_status status = replica_status(r);
	char name[16];

	snprintf(name, sizeof(name), "shard %u", shard);
	if (replica_raft(r))
		trace_group(s, node, name, replica_raft(r));
	sim_trace(s,
		  "node %u %s: view %u, keys %u/%u, values %llu/%llu KiB, log slack %lld%s%s%s%s",
		  node, name, replica_view(r)->epoch, u.keys, u.keys_max,
		  (unsigned long long)u.blob_used >> 10, (unsigned long long)u.blob_bytes >> 10,
		  (long long)worker_log_slack(w), r->failed ? ", failed" : "",
		  status.copying ? ", lagging" : "", status.unverified ? ", unverified" : "",
		  status.retired ? ", retired" : "");
}

void sim_trace_nodes(struct sim *s)
{
	for (uint8_t n = 0; s->trace && n < s->plan.nodes; n++) {
		if (sim_node_service(s, n))
			trace_group(s, n, "views", membership_raft(sim_node_service(s, n)));
		for (uint16_t shard = 0; s->node[n].up && shard < s->plan.shards; shard++)
			if (sim_node_replica(s, n, shard))
				trace_shard(s, n, shard, sim_node_replica(s, n, shard));
	}
}
