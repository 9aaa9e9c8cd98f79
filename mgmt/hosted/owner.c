/* SPDX-License-Identifier: Apache-2.0 */
/*
 *    0  u64 instance    8  u64 epoch   16  u64 beat       24  u64 time_ms   32  u64 release
 *   40  u8 role        41  u8 node     42  u8 standbys    43  u8 successor
 *   44  u16 port       46  u16 tls_port                   48  server        80  host
 *  336  u64 position  344  u8 differs  345  struct hosted_comparison, a byte per field
 *  349  u8 repairable  350  u8 lacks_link
 *
 * The field `host` also holds tls_host, as its second host (announce.h).
 */
#include "mgmt/hosted/owner.h"

#include "replication/core/base.h"

#define AT_SERVER   48u
#define AT_HOST	    (AT_SERVER + HOSTED_SERVER_BYTES)
#define AT_POSITION 336u

_Static_assert(AT_HOST + ANNOUNCE_HOST_BYTES <= AT_POSITION, "the host must fit");

void hosted_owner_encode(const struct hosted_owner *owner, uint8_t out[HOSTED_OWNER_BYTES])
{
	memset(out, 0, HOSTED_OWNER_BYTES);
	store_u64(out, owner->instance);
	store_u64(out + 8, owner->epoch);
	store_u64(out + 16, owner->beat);
	store_u64(out + 24, owner->time_ms);
	store_u64(out + 32, owner->release);
	out[40] = (uint8_t)owner->role;
	out[41] = owner->node;
	out[42] = owner->standbys;
	out[43] = owner->successor;
	store_u16(out + 44, owner->port);
	store_u16(out + 46, owner->tls_port);
	store_u64(out + AT_POSITION, owner->position);
	out[344] = owner->differs;
	out[345] = owner->comparison.is_supported;
	out[346] = owner->comparison.request;
	out[347] = owner->comparison.compared;
	out[348] = owner->comparison.differing;
	out[349] = owner->repairable;
	out[350] = owner->lacks_link;
	memcpy(out + AT_SERVER, owner->server, strnlen(owner->server, HOSTED_SERVER_BYTES - 1));
	memcpy(out + AT_HOST, owner->host, strnlen(owner->host, ANNOUNCE_HOST_BYTES - 1));
	(void)announce_add_host((char *)out + AT_HOST, ANNOUNCE_HOST_BYTES, owner->tls_host);
}

static bool take_string(const uint8_t *in, char *out, size_t bytes)
{
	for (size_t i = 0; i < bytes; i++) {
		out[i] = (char)in[i];
		if (in[i] < ' ' || in[i] > '~')
			return in[i] == 0;
	}
	return false;
}

bool hosted_owner_decode(const void *value, size_t bytes, struct hosted_owner *ret_owner)
{
	const uint8_t *in = value;

	if (bytes < HOSTED_OWNER_BYTES || in[40] > HOSTED_ROLE_LEAVING)
		return false;
	struct hosted_owner owner = {
		.instance = load_u64(in),
		.epoch = load_u64(in + 8),
		.beat = load_u64(in + 16),
		.time_ms = load_u64(in + 24),
		.release = load_u64(in + 32),
		.role = in[40],
		.node = in[41],
		.standbys = in[42],
		.successor = in[43],
		.port = load_u16(in + 44),
		.tls_port = load_u16(in + 46),
		.position = load_u64(in + AT_POSITION),
		.differs = in[344] != 0,
		.repairable = in[349],
		.lacks_link = in[350] != 0,
		.comparison = { in[345] != 0, in[346], in[347], in[348] },
	};
	const char *tls_host =
		announce_second_host((const char *)in + AT_HOST, ANNOUNCE_HOST_BYTES);
	bool has_strings =
		take_string(in + AT_SERVER, owner.server, sizeof(owner.server)) &&
		take_string(in + AT_HOST, owner.host, sizeof(owner.host)) &&
		take_string((const uint8_t *)tls_host, owner.tls_host, sizeof(owner.tls_host));

	if (owner.instance == 0 || !has_strings)
		return false;
	*ret_owner = owner;
	return true;
}

const char *hosted_role_name(enum hosted_role role)
{
	static const char *const names[] = { "starting", "loading", "standby",
					     "claiming", "owner",   "leaving" };

	return (size_t)role < ARRAY_LEN(names) ? names[role] : "unknown";
}
