/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/links/path.h"

/* In beats. */
#define WATCH	  10u /* between two looks at a path that carries what it should */
#define CALM	  60u /* the same in an idle cluster */
#define WAIT_MAX  20u /* for answers; late ones make the wait longer */
#define RAISE_MAX 100u
#define IDLE_MAX  160u
#define FORGET	  100u

#define SAFE	      548u /* IPv4 lets no path be narrower than 576 bytes */
#define MISSES_MAX    3u
#define PROOFS_ENOUGH 3u

/* ceiling: no more can come through, whatever lies between the ports. */
static uint16_t ceiling(const struct path *p)
{
	return p->peer != 0 && p->peer < p->port ? p->peer : p->port;
}

void path_init(struct path *p, uint64_t beat_ns)
{
	*p = (struct path) { .beat_ns = beat_ns,
			     .port = FRAME_PAYLOAD_MAX,
			     .size = FRAME_PAYLOAD_MAX,
			     .wait_ns = beat_ns * 2 / 5,
			     .idle_ns = WATCH * beat_ns };
}

static void search(struct path *p, uint16_t from, uint16_t high)
{
	p->searching = true;
	p->size = from;
	p->high = high;
	p->misses = 0;
}

/* follow: a port carries more or less than before; more must show before it counts. */
static void follow(struct path *p, uint16_t before, uint64_t now_ns)
{
	uint16_t now = ceiling(p);

	if (now == before)
		return;
	if (now < p->size || !path_answers(p))
		p->size = now;
	p->searching = false;
	p->proofs = 0;
	p->raise_ns = 0;
	p->raise_wait_ns = p->beat_ns;
	p->asking = false;
	p->due_ns = now_ns;
}

static uint16_t within(uint32_t bytes)
{
	return (uint16_t)max_u64(min_u64(bytes, FRAME_PAYLOAD_MAX), PATH_PROBE_MIN);
}

void path_set_port(struct path *p, uint32_t bytes, uint64_t now_ns)
{
	uint16_t before = ceiling(p);

	p->port = within(bytes);
	follow(p, before, now_ns);
}

void path_told(struct path *p, uint32_t bytes, uint64_t now_ns)
{
	uint16_t before = ceiling(p);

	if (!path_answers(p)) {
		p->known = false;
		p->idle_ns = WATCH * p->beat_ns;
		p->due_ns = min_u64(p->due_ns, now_ns + p->wait_ns);
	}
	p->peer = within(bytes);
	follow(p, before, now_ns);
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static void probe(struct path *p, uint32_t bytes)
{
	if (p->probe_count == 0 || p->asked[p->probe_count - 1] < bytes)
		p->asked[p->probe_count++] = (uint16_t)bytes;
}

/* begin: one small probe shows that the peer lives; the others grow. */
static void begin(struct path *p, uint64_t now_ns)
{
	if (!p->searching && p->size < ceiling(p) && now_ns >= p->raise_ns)
		search(p, p->size, (uint16_t)(ceiling(p) + 1));
	p->probe_count = 0;
	probe(p, PATH_PROBE_MIN);
	probe(p, p->size);
	for (uint32_t i = 1; p->searching && i <= PATH_PROBES - 2; i++)
		probe(p, p->size + (uint32_t)(p->high - 1 - p->size) * i / (PATH_PROBES - 2));
	p->round++;
	p->best = 0;
	p->asking = true;
	p->due_ns = now_ns + p->wait_ns;
}

/* found: the search is over. Nothing gained again and again is certain in the end. */
static void found(struct path *p, uint64_t now_ns)
{
	p->searching = false;
	p->raise_ns = now_ns + p->raise_wait_ns;
	p->raise_wait_ns = min_u64(2 * p->raise_wait_ns, RAISE_MAX * p->beat_ns);
	p->proofs = (uint8_t)min_u64(p->proofs + 1u, PROOFS_ENOUGH);
}

/* narrow: what a round of a search has shown. */
static void narrow(struct path *p, uint64_t now_ns)
{
	for (uint32_t i = p->probe_count; i > 0 && p->asked[i - 1] > p->best; i--)
		p->high = p->asked[i - 1];
	if (p->best > p->size) {
		p->size = p->best;
		p->proofs = 0;
		p->raise_wait_ns = p->beat_ns;
	}
	if (p->size + 1u >= p->high || p->size >= ceiling(p))
		found(p, now_ns);
	p->due_ns = p->searching ? now_ns : min_u64(now_ns + WATCH * p->beat_ns, p->raise_ns);
}

/* silence: nobody answers: not there, or of a release that does not know what is asked. */
static void silence(struct path *p, uint64_t now_ns)
{
	p->due_ns = now_ns + p->idle_ns;
	if (path_answers(p) && now_ns < p->answered_ns + FORGET * p->beat_ns)
		return;
	if (!p->known && ++p->misses < MISSES_MAX) { /* probes get lost, too */
		p->due_ns = now_ns;
		return;
	}
	p->answered_ns = 0;
	p->known = true;
	p->peer = 0;
	p->searching = false;
	p->misses = p->proofs = 0;
	p->size = ceiling(p);
	p->idle_ns = min_u64(2 * p->idle_ns, IDLE_MAX * p->beat_ns);
}

static void end(struct path *p, uint64_t now_ns)
{
	p->asking = false;
	if (p->best == 0) {
		silence(p, now_ns);
	} else if (p->best < p->size) {
		p->due_ns = now_ns;
		if (++p->misses < MISSES_MAX)
			return;
		p->proofs = 0;
		p->raise_wait_ns = p->beat_ns;
		p->known = true;
		search(p, PATH_PROBE_MIN, p->size);
	} else if (p->searching) {
		narrow(p, now_ns);
	} else {
		p->misses = 0;
		p->due_ns = now_ns + WATCH * p->beat_ns;
		if (p->size < ceiling(p))
			p->due_ns = min_u64(p->due_ns, max_u64(p->raise_ns, now_ns));
	}
}

bool path_can_wait(const struct path *p, uint64_t now_ns)
{
	return !p->asking && !p->searching && p->misses == 0 && p->size == ceiling(p) &&
	       path_answers(p) && now_ns < p->answered_ns + CALM * p->beat_ns;
}

bool path_tick(struct path *p, uint64_t now_ns, struct path_probes *ret_probes)
{
	if (now_ns < p->due_ns)
		return false;
	if (p->asking)
		end(p, now_ns);
	if (now_ns < p->due_ns)
		return false;
	begin(p, now_ns);
	ret_probes->round = p->round;
	ret_probes->count = p->probe_count;
	memcpy(ret_probes->bytes, p->asked, sizeof(ret_probes->bytes));
	return true;
}

void path_answer(struct path *p, uint32_t round, uint32_t bytes, uint64_t now_ns)
{
	if (round != p->round || !p->asking) {
		/* Late, if it is one of ours at all: a long path. */
		if (p->round - round <= 2)
			p->wait_ns = min_u64(2 * p->wait_ns, WAIT_MAX * p->beat_ns);
		return;
	}
	if (bytes > p->asked[p->probe_count - 1])
		return;
	p->answered_ns = now_ns;
	p->idle_ns = WATCH * p->beat_ns;
	p->best = (uint16_t)max_u64(p->best, bytes);
	p->known |= bytes >= p->size;
	/* Everything asked about has come: no need to wait for more. */
	if (p->best == p->asked[p->probe_count - 1])
		p->due_ns = now_ns;
}

uint32_t path_carries(const struct path *p)
{
	if (p->size == ceiling(p) || (p->proofs == PROOFS_ENOUGH && path_answers(p)))
		return p->size;
	return FRAME_PAYLOAD_MAX;
}

uint32_t path_sure(const struct path *p)
{
	return p->known ? p->size : (uint32_t)min_u64(p->size, SAFE);
}
