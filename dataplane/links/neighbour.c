/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/links/neighbour.h"

/* In beats. */
#define SILENT	  2u   /* unheard of for so long: it may have moved */
#define ASK_MAX	  40u  /* between two questions to everybody; it begins with a tenth */
#define DOUBT	  20u  /* between two doubts because of frames */
#define REFRESH	  200u /* a known address is asked about so often */
#define TRIES_MAX 3u

void neighbour_init(struct neighbour *n, uint64_t beat_ns)
{
	*n = (struct neighbour) { .beat_ns = beat_ns, .ask_wait_ns = beat_ns / 10 };
}

/* settle: it is there. */
static void settle(struct neighbour *n, uint64_t mac, uint64_t now_ns)
{
	n->mac = mac;
	n->rival = n->source = 0;
	n->tries = 0;
	n->confirm_ns = now_ns + REFRESH * n->beat_ns;
}

/* doubt: ask the holder, unless that is being done already. */
static void doubt(struct neighbour *n, uint64_t now_ns)
{
	if (n->tries == 0)
		n->confirm_ns = min_u64(n->confirm_ns, now_ns);
}

void neighbour_claim(struct neighbour *n, uint64_t mac, uint64_t now_ns)
{
	if (n->mac == 0 || n->mac == mac) {
		settle(n, mac, now_ns);
		return;
	}
	n->rival = mac;
	if (n->source == mac)
		settle(n, mac, now_ns);
	else
		doubt(n, now_ns);
}

static bool is_silent(const struct neighbour *n, uint64_t now_ns)
{
	return now_ns >= n->heard_ns + SILENT * n->beat_ns;
}

void neighbour_request_now(struct neighbour *n, uint64_t now_ns)
{
	n->ask_ns = min_u64(n->ask_ns, now_ns);
	n->ask_wait_ns = n->beat_ns / 10;
}

void neighbour_heard(struct neighbour *n, uint64_t now_ns)
{
	if (is_silent(n, now_ns))
		neighbour_request_now(n, now_ns);
	n->heard_ns = now_ns;
}

void neighbour_frame(struct neighbour *n, uint64_t mac, uint64_t now_ns)
{
	neighbour_heard(n, now_ns);
	if (n->mac == mac)
		return;
	if (n->mac == 0 || n->rival == mac) {
		settle(n, mac, now_ns);
		return;
	}
	/* Some bonds send from another address than they listen to: only ARP tells which. */
	if (now_ns < n->doubt_ns)
		return;
	n->doubt_ns = now_ns + DOUBT * n->beat_ns;
	n->source = mac;
	doubt(n, now_ns);
}

static enum neighbour_request ask_all(struct neighbour *n, uint64_t now_ns)
{
	if (now_ns < n->ask_ns)
		return NEIGHBOUR_NO_REQUEST;
	n->ask_ns = now_ns + n->ask_wait_ns;
	n->ask_wait_ns = min_u64(2 * n->ask_wait_ns, ASK_MAX * n->beat_ns);
	return NEIGHBOUR_BROADCAST;
}

enum neighbour_request neighbour_tick(struct neighbour *n, uint64_t now_ns)
{
	if (n->mac == 0)
		return ask_all(n, now_ns);
	if (now_ns >= n->confirm_ns) {
		if (n->tries < TRIES_MAX) {
			n->tries++;
			n->confirm_ns = now_ns + n->beat_ns / 5;
			return NEIGHBOUR_UNICAST;
		}
		if ((n->rival | n->source) != 0) {
			settle(n, n->rival != 0 ? n->rival : n->source, now_ns);
			return NEIGHBOUR_NO_REQUEST;
		}
	}
	if (n->tries == TRIES_MAX || is_silent(n, now_ns))
		return ask_all(n, now_ns);
	return NEIGHBOUR_NO_REQUEST;
}
