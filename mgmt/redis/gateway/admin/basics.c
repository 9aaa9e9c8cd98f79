/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/basics.h"

#include "mgmt/redis/gateway/gateway.h"
#include "replication/core/time_units.h"

#define POLL_NS		(NSEC_PER_MSEC / 2)
#define VIEW_TIMEOUT_NS (100 * NSEC_PER_MSEC) /* longest wait for the local node's current view */

void basics_ok(struct request *r)
{
	reply_ok(&r->reply);
}

void basics_not_busy(struct request *r)
{
	reply_error(&r->reply, "NOTBUSY No scripts in execution right now.");
}

void basics_ping(struct request *r)
{
	if (r->argc > 2) {
		reply_error(&r->reply, REPLY_ARITY, "ping");
	} else if (!r->reply.resp3 && pubsub_count(r->connection) > 0) {
		reply_array(&r->reply, 2);
		reply_string(&r->reply, "pong");
		reply_bulk(&r->reply, r->argc == 2 ? r->argv[1] : text_of(""));
	} else if (r->argc == 2) {
		reply_bulk(&r->reply, r->argv[1]);
	} else {
		reply_status(&r->reply, "PONG");
	}
}

void basics_echo(struct request *r)
{
	reply_bulk(&r->reply, r->argv[1]);
}

bool basics_find_selected(const struct request *r, uint8_t *ret_db)
{
	int64_t db;
	bool is_database = text_integer(r->argv[1], &db) && db >= 0 && db < CALL_DATABASES;

	if (share_is_partial(&r->connection->share) || !is_database)
		return false;
	*ret_db = (uint8_t)db;
	return true;
}

bool basics_reply_to_select(struct request *r, uint8_t *ret_db)
{
	bool selects = basics_find_selected(r, ret_db);
	int64_t db;

	if (!text_integer(r->argv[1], &db))
		reply_error(&r->reply, REPLY_INTEGER);
	else if (selects || db == 0)
		reply_ok(&r->reply);
	else if (share_is_partial(&r->connection->share))
		reply_error(&r->reply, "ERR SELECT is not allowed in cluster mode");
	else
		reply_error(&r->reply, REPLY_NO_DB);
	return selects;
}

void basics_select(struct request *r)
{
	r->connection->has_selected |= basics_reply_to_select(r, &r->connection->db);
}

void basics_quit(struct request *r)
{
	connection_end(r->connection);
	reply_ok(&r->reply);
}

void basics_reset(struct request *r)
{
	struct connection *c = r->connection;

	transaction_clear(&c->transaction);
	pubsub_leave(c);
	acl_log_out(c);
	buffer_free(&c->label[CONNECTION_NAME]);
	c->resp3 = c->replies_off = r->silent = false;
	reply_status(&r->reply, "RESET");
}

/* ---- WAIT and WAITAOF: writes are already durable, so only the replica count is needed ---- */

static void reply_disk_count(struct request *r);

static void poll_disk_count(struct alarm *t)
{
	reply_disk_count(CONTAINER(t, struct connection, alarm)->waits);
}

static void reply_disk_count(struct request *r)
{
	uint64_t wrote_ns = r->connection->wrote_ns;
	struct backend_facts facts = backend_facts(r->gateway->queues.backend, wrote_ns);
	int64_t wanted = 0;

	text_integer(r->argv[r->argc - 2], &wanted);
	if (!facts.exact && wanted >= facts.disks &&
	    r->gateway->alarms.now_ns - wrote_ns < VIEW_TIMEOUT_NS) {
		connection_wait(r, POLL_NS, poll_disk_count);
		return;
	}
	if (r->argc == 4) {
		reply_array(&r->reply, 2);
		reply_integer(&r->reply, 1);
	}
	reply_integer(&r->reply, facts.disks - 1);
	request_finish(r, OUTCOME_OK);
}

void basics_wait(struct request *r)
{
	int64_t number = 0;

	for (uint32_t i = 1; i < r->argc && !reply_is_error(&r->reply); i++)
		if (!text_integer(r->argv[i], &number))
			reply_error(&r->reply, REPLY_INTEGER);
	if (number < 0 && !reply_is_error(&r->reply))
		reply_error(&r->reply, "ERR timeout is negative");
	if (reply_is_error(&r->reply))
		request_finish(r, OUTCOME_OK);
	else
		reply_disk_count(r);
}
