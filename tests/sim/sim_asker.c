/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Clients in a disaster: each asks one machine, whatever that is by then. They only read and put,
 * so what an answer may say follows from versions alone: none is older than what was known when it
 * was asked for, and one version has one value.
 */
#include "tests/sim/sim.h"

#define KNOWN_MAX 1024u

/* A version of a key that a client was told. */
struct known {
	struct op_ts ts;
	uint64_t value; /* as check.h has it; 0: was not told */
};

struct asker {
	uint64_t next_ns;
	bool is_open, puts;
	uint32_t key;
	uint64_t value;			    /* to be put */
	struct op_ts floor[SIM_LINE_COUNT]; /* when it asked */
};

static struct asker asker[SIM_NODES_MAX]; /* one process, one simulation */
static struct known known[SIM_KEYS_MAX][KNOWN_MAX];
static uint32_t known_count[SIM_KEYS_MAX];
static struct op_ts floors[SIM_LINE_COUNT][SIM_KEYS_MAX];
static uint32_t read_keys[SIM_LINE_COUNT], put_keys[SIM_LINE_COUNT]; /* since _count */
static struct rng rng;
static uint32_t questions;
static bool resting;

void sim_asker_floor(enum sim_line line, uint32_t key, struct op_ts ts)
{
	if (op_ts_compare(ts, floors[line][key]) > 0)
		floors[line][key] = ts;
}

struct op_ts sim_asker_kept(uint32_t key, struct op_ts held)
{
	struct op_ts best = { 0 };

	for (uint32_t i = 0; i < known_count[key]; i++)
		if (op_ts_compare(known[key][i].ts, held) <= 0 &&
		    op_ts_compare(known[key][i].ts, best) > 0)
			best = known[key][i].ts;
	return best;
}

/* learn: false: the version has another value. */
static bool learn(uint32_t key, struct op_ts ts, uint64_t value)
{
	for (uint32_t i = 0; i < known_count[key]; i++) {
		struct known *k = &known[key][i];

		if (op_ts_compare(k->ts, ts) != 0)
			continue;
		if (k->value == 0)
			k->value = value;
		return k->value == value || value == 0;
	}
	if (known_count[key] < KNOWN_MAX)
		known[key][known_count[key]++] = (struct known) { ts, value };
	return true;
}

/* learn_history: what the seed's clients saw. */
static void learn_history(const struct sim *s)
{
	for (uint32_t i = 0; i < s->op_count; i++) {
		const struct check_op *o = &s->op[i];
		struct op_ts ts = { .version = o->version, .writer = o->writer };

		if (o->outcome == STATUS_OK && o->kind == CHECK_GET &&
		    op_ts_compare(ts, s->key[o->key].acked) == 0)
			(void)learn((uint32_t)o->key, ts, o->value);
	}
}

void sim_askers_start(struct sim *s)
{
	rng = rng_make(s->seed, 8);
	questions = 0;
	resting = false;
	memset(asker, 0, sizeof(asker));
	memset(known_count, 0, sizeof(known_count));
	memset(floors, 0, sizeof(floors));
	for (uint32_t key = 0; key < s->plan.keys; key++) {
		(void)learn(key, s->key[key].acked, 0);
		sim_asker_floor(SIM_LINE_OLD, key, s->key[key].acked);
	}
	learn_history(s);
	sim_askers_count(s);
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		sim_asker_reset(s, n);
}

void sim_asker_reset(struct sim *s, uint8_t machine)
{
	struct sim_client *c = &s->client[machine];
	struct client_core_config config = {
		.seed = rng_next(&rng),
		.retransmit_ns = s->plan.retransmit_ns,
		.timeout_ns = s->plan.timeout_ns,
		.ops_max = 1,
		.server_count = s->plan.nodes,
		.shard_count = s->plan.shards,
	};

	if (machine >= s->plan.clients)
		return;
	must(client_core_size(&config) <= c->mem_bytes);
	c->core = client_core_init(c->mem, &config);
	asker[machine].is_open = false;
	asker[machine].next_ns = s->now_ns;
	c->due_ns = s->now_ns + 1;
}

static void ask(struct sim *s, uint8_t machine)
{
	struct asker *a = &asker[machine];
	char text[32];
	struct client_op op = { .type = WIRE_GET, .server = machine };
	struct check_op o = { 0 };

	a->key = (uint32_t)rng_below(&rng, s->plan.keys);
	a->puts = rng_chance(&rng, 300000);
	op.key = s->key[a->key].text;
	op.key_bytes = s->key[a->key].bytes;
	if (a->puts) {
		op.type = WIRE_PUT;
		op.value = (const uint8_t *)text;
		op.value_bytes = (uint32_t)snprintf(text, sizeof(text), "night%u", questions++);
		check_value(&o, op.value, op.value_bytes);
	}
	a->value = o.value;
	for (uint32_t line = 0; line < SIM_LINE_COUNT; line++)
		a->floor[line] = floors[line][a->key];
	must(client_core_submit(s->client[machine].core, &op, s->now_ns) == STATUS_OK);
	a->is_open = true;
}

/* told: an answer of a cluster whose history is known. */
static void told(struct sim *s, uint8_t machine, const struct client_completion *done,
		 enum sim_line line)
{
	struct asker *a = &asker[machine];
	struct check_op o = { .value = a->value };
	const struct op_ts *floor = &a->floor[line];

	if (!a->puts && done->status == STATUS_OK && !done->is_body)
		check_value(&o, done->value, done->value_bytes);
	if (op_ts_compare(done->ts, *floor) < 0)
		sim_disaster_fail(
			s, FAILURE_WRONG_ANSWER,
			"machine %u answers a %s of key %u with %s, version %llu.%u, after "
			"%llu.%u was acknowledged",
			machine, a->puts ? "put" : "get", a->key, status_name(done->status),
			(unsigned long long)done->ts.version, done->ts.writer,
			(unsigned long long)floor->version, floor->writer);
	else if (done->status == STATUS_OK && !learn(a->key, done->ts, o.value))
		sim_disaster_fail(s, FAILURE_WRONG_ANSWER,
				  "machine %u has another value of key %u at version %llu.%u",
				  machine, a->key, (unsigned long long)done->ts.version,
				  done->ts.writer);
	sim_asker_floor(line, a->key, done->ts);
	*(a->puts ? &put_keys[line] : &read_keys[line]) |= 1u << a->key;
}

static void answered(struct sim *s, uint8_t machine, const struct client_completion *done)
{
	struct asker *a = &asker[machine];
	enum sim_line line;

	a->is_open = false;
	a->next_ns = s->now_ns + rng_below(&rng, s->plan.service.election_ns);
	if ((done->status != STATUS_OK && done->status != STATUS_NOT_FOUND) || !s->node[machine].up)
		return;
	line = sim_disaster_line(s, machine);
	sim_trace_detail(s, "asker %u: %s key %u: %s %llu.%u, line %u", machine,
			 a->puts ? "put" : "get", a->key, status_name(done->status),
			 (unsigned long long)done->ts.version, done->ts.writer, line);
	s->disasters.reads += !a->puts;
	s->disasters.writes += a->puts;
	if (line == SIM_LINE_NEW)
		s->disasters.answers_of_new_disks++;
	else
		told(s, machine, done, line);
}

void sim_asker_turn(struct sim *s, uint32_t client)
{
	struct sim_client *c = &s->client[client];
	struct client_completion done;

	c->due_ns = SIM_NEVER;
	if (client >= s->plan.nodes || s->loss.has_begun) /* sim_loss.c starts no askers */
		return;
	if (client_core_deadline_ns(c->core) <= s->now_ns)
		client_core_tick(c->core, s->now_ns);
	while (client_core_complete(c->core, &done))
		answered(s, (uint8_t)client, &done);
	if (!asker[client].is_open && !resting && s->node[client].up &&
	    asker[client].next_ns <= s->now_ns)
		ask(s, (uint8_t)client);
	sim_load_send(s, c);
	c->due_ns = client_core_deadline_ns(c->core);
	if (!asker[client].is_open && !resting && s->node[client].up)
		c->due_ns = min_u64(c->due_ns, asker[client].next_ns);
	c->due_ns = max_u64(c->due_ns, s->now_ns + 1);
}

void sim_askers_rest(struct sim *s, bool rest)
{
	resting = rest;
	for (uint32_t c = 0; !rest && c < s->plan.clients; c++)
		s->client[c].due_ns = s->now_ns + 1;
}

void sim_askers_count(struct sim *s)
{
	memset(read_keys, 0, sizeof(read_keys));
	memset(put_keys, 0, sizeof(put_keys));
	sim_trace(s, "answers are counted from here");
}

bool sim_askers_content(const struct sim *s, enum sim_line line, bool writes)
{
	uint32_t all = (1u << s->plan.keys) - 1;

	return (read_keys[line] | put_keys[line]) == all && read_keys[line] != 0 &&
	       (!writes || put_keys[line] != 0);
}
