/* SPDX-License-Identifier: Apache-2.0 */
/* The load generator of perf/scenarios, which gives every system the same schedule. */
#include <errno.h>
#include <stdio.h>
#include <sys/prctl.h>

#include "perf/paced/drive.h"
#include "replication/core/time_units.h"

static const char usage[] =
	"usage: paced_load DRIVER ADDRESS [NAME=VALUE...]\n"
	"Drivers: cairn, redis, memcached, ranges, service, flood, neighbour, echo, reflect, "
	"floor, control,\n"
	"         template, calls, watches\n"
	"  load=NAME      Redis: multi (MULTI and EXEC), merged (MGET or MSET), queue (LPUSH and\n"
	"                 RPOP) or absent. The drivers ranges, service, flood and calls have "
	"others.\n"
	"  rate=R         Poisson arrivals per second (default: a closed loop)\n"
	"  inflight=N     requests in the closed loop (default 1)\n"
	"  writes=SHARE   from 0 (the default) to 1\n"
	"  keys=N         default 10000\n"
	"  zipf=1         YCSB's popularity of keys (default: uniform)\n"
	"  value=BYTES    default 64\n"
	"  preload=1      first write every key\n"
	"  fill=1         request each key once\n"
	"  secs=S, warmup=S, seed=N\n"
	"  poll=1         never sleep\n"
	"  device=DEVICE, address=IP/PREFIX  Cairn: use DPDK\n"
	"  ttl=S          Cairn: half of the writes create further keys, which expire\n"
	"                 Redis: every SET has this TTL\n"
	"  pipeline=N     Redis: each connection repeats a pipeline of N reads and writes\n"
	"  connections=N  Redis: for reads, and for writes (default 1)\n"
	"  replicas=N     Redis: WAIT for N replicas after writes\n"
	"  input=FILE     template: the commands and their replies; calls: the value\n"
	"  items=N        template: fields of a hash; calls: keys of a request\n"
	"  subscribers=N, reconnect=1, tls=1  template: see drive_template.c";

/* Returns the value of a setting, or NULL, and removes it from the NULL-terminated list. */
static const char *take(char **words, const char *name)
{
	size_t bytes = strlen(name);
	const char *value = NULL;

	for (; *words; words++) {
		if (!value && strncmp(*words, name, bytes) == 0 && (*words)[bytes] == '=')
			value = *words + bytes + 1;
		if (value)
			words[0] = words[1];
	}
	return value;
}

static double number(char **words, const char *name, double standard, double min, double max)
{
	const char *text = take(words, name);

	return text ? outcome_number(text, min, max) : standard;
}

static void read_input(const char *path, struct drive *d)
{
	static char input[32 << 20];
	FILE *file = fopen(path, "rb");

	if (!file)
		outcome_fail("%s: %s", path, strerror(errno));
	d->input = input;
	d->input_bytes = fread(input, 1, sizeof(input) - 1, file);
	if (!feof(file))
		outcome_fail("%s is unreadable, or larger than 32 MiB", path);
	fclose(file);
}

static void parse(char **words, struct drive *d, struct schedule *s)
{
	s->rate = number(words, "rate", 0, 1, 1e7);
	s->in_flight = (uint32_t)number(words, "inflight", 1, 1, 1e5);
	s->write_share = number(words, "writes", 0, 0, 1);
	s->keys = (uint32_t)number(words, "keys", 10000, 1, 5e7);
	s->popularity = zipf_make(s->keys, number(words, "zipf", 0, 0, 1) * ZIPF_YCSB);
	s->value_bytes = (uint32_t)number(words, "value", 64, 1, SCHEDULE_VALUE_MAX);
	s->fills = number(words, "fill", 0, 0, 1) != 0;
	s->secs = number(words, "secs", 1, 0.01, 86400);
	s->warmup = number(words, "warmup", 0.15, 0, 3600);
	s->random = (uint64_t)number(words, "seed", 1, 0, 1e15);
	d->load = take(words, "load");
	d->load = d->load ? d->load : "";
	d->pipeline = (uint32_t)number(words, "pipeline", 0, 1, DRIVE_CONNECTIONS_MAX);
	d->device = take(words, "device");
	d->own_address = take(words, "address");
	d->ttl_ns = (uint64_t)(number(words, "ttl", 0, 0, 86400) * NSEC_PER_SEC);
	d->polls = number(words, "poll", 0, 0, 1) != 0;
	d->connections = (uint32_t)number(words, "connections", 1, 1, DRIVE_CONNECTIONS_MAX);
	d->replicas = (uint32_t)number(words, "replicas", 0, 0, 9);
	d->items = (uint32_t)number(words, "items", 1, 1, 1e7);
	d->subscribers = (uint32_t)number(words, "subscribers", 0, 0, DRIVE_CONNECTIONS_MAX);
	d->reconnects = number(words, "reconnect", 0, 0, 1) != 0;
	d->uses_tls = number(words, "tls", 0, 0, 1) != 0;
	const char *input = take(words, "input");

	read_input(input ? input : "/dev/null", d);
	if (*words)
		outcome_fail("'%s' is unknown or repeated\n%s", *words, usage);
}

static void preload(void (*run)(const struct drive *d, struct schedule *s), struct drive d,
		    const struct schedule *measured)
{
	static struct schedule s;

	s.keys = measured->keys;
	s.value_bytes = measured->value_bytes;
	s.in_flight = 256;
	s.write_share = 1;
	s.fills = true;
	d.load = "";
	d.connections = 4;
	d.pipeline = 0;
	run(&d, &s);
}

int main(int argc, char **argv)
{
	static const struct {
		const char *name;
		void (*run)(const struct drive *d, struct schedule *s);
	} drivers[] = { { "cairn", drive_cairn },	  { "redis", drive_redis },
			{ "memcached", drive_memcached }, { "ranges", drive_ranges },
			{ "service", drive_service },	  { "flood", drive_flood },
			{ "neighbour", drive_neighbour }, { "floor", drive_floor },
			{ "echo", drive_echo },		  { "reflect", drive_reflect },
			{ "control", drive_control },	  { "template", drive_template },
			{ "calls", drive_calls },	  { "watches", drive_watches } };
	static struct schedule schedule;

	for (size_t i = 0; argc >= 3 && i < ARRAY_LEN(drivers); i++) {
		struct drive d = { .address = argv[2] };

		if (strcmp(argv[1], drivers[i].name) != 0)
			continue;
		bool preloads = number(argv + 3, "preload", 0, 0, 1) != 0;

		parse(argv + 3, &d, &schedule);
		if (preloads)
			preload(drivers[i].run, d, &schedule);
		prctl(PR_SET_TIMERSLACK, 1); /* the default would delay each arrival by 50 us */
		drivers[i].run(&d, &schedule);
		schedule_print(&schedule);
		return 0;
	}
	outcome_fail("%s", usage);
}
