/* SPDX-License-Identifier: Apache-2.0 */
/* cairnutil: the offline tool. Works on the files alone; refuses while a dataplane holds them. */
#include "mgmt/cairnutil/cairnutil.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/common/config.h"
#include "mgmt/common/options.h"
#include "mgmt/common/problem.h"
#include "mgmt/common/size.h"

#define WAL_BYTES_DEFAULT (1ull << 30)

struct command {
	const char *name;
	const char *usage;
	const char *help;
	int (*run)(const struct cairnutil_options *o);
};

static const struct command commands[] = {
	{ "format",
	  "cairnutil format --config FILE [--engine E] [--join] [--witness]\n"
	  "  cairnutil format --data DIR --cluster HEX64 --node I [--shards S]\n"
	  "                   [--streams W] [--wal-bytes SIZE] [--engine E] [--join]\n"
	  "                   [--device DEV ...] [--versions-above N]",
	  "Create a node's logs. Existing logs are never overwritten.", cairnutil_format },
	{ "inspect",
	  "cairnutil inspect --data DIR | BACKUP [-o table|json]\n"
	  "  cairnutil inspect [--data DIR ...] [REPORT ...]",
	  "Describe a node's logs or a backup. Given several directories, or reports made with\n"
	  "      -o json, compare the nodes and print the recovery command.",
	  cairnutil_inspect },
	{ "verify",
	  "cairnutil verify --data DIR | BACKUP [-o table|json]\n"
	  "  cairnutil verify --restore BACKUP|DIR ... [-o table|json]",
	  "Verify every checksum. On corruption, print the file and offset and exit with 1.",
	  cairnutil_verify },
	{ "join", "cairnutil join OUTPUT BACKUP|DIR ...",
	  "Combine an incremental backup and its base backups, found in the same directory,\n"
	  "      into a full backup. Later incremental backups also apply to the result.",
	  cairnutil_join },
	{ "get", "cairnutil get KEY BACKUP|DIR ...",
	  "Print a key's value from a backup, even if it has expired. Exit with 3 if it is absent.",
	  cairnutil_get },
	{ "recover",
	  "cairnutil recover --unsafe --config FILE [--data DIR] [--confirm NAME | --yes]\n"
	  "                    [--outdated] [--no-copy] [REPORT ...]\n"
	  "  cairnutil recover --unsafe --salvage --config FILE [--merge PATH ...]",
	  "Form a new cluster after a majority of the disks is lost or damaged. It consists of\n"
	  "      this node, or of all survivors if a REPORT on each is given. Writes may be lost.",
	  cairnutil_recover },
	{ "rejoin", "cairnutil rejoin --config FILE",
	  "Let a node that holds lost writes (CAIRN-0178) rejoin the cluster. The node, which may\n"
	  "      be running, keeps its logs in a subdirectory and catches up from its peers.",
	  cairnutil_rejoin },
};

int cairnutil_fail(enum cairnutil_exit code, const char *id, const char *cure, const char *format,
		   ...)
{
	va_list args;

	fprintf(stderr, "cairnutil: error %s: ", id);
	va_start(args, format);
	vfprintf(stderr, format, args);
	va_end(args);
	fprintf(stderr, "\n  fix: %s\n", cure);
	return (int)code;
}

static void usage(FILE *out)
{
	fputs("usage:\n", out);
	for (size_t i = 0; i < ARRAY_LEN(commands); i++)
		fprintf(out, "  %s\n      %s\n", commands[i].usage, commands[i].help);
	fputs("options:\n"
	      "  -c, --config FILE       node configuration; the other options override it\n"
	      "  -d, --data DIR          data directory, which holds the logs stream-<i>.wal\n"
	      "  -o, --output FORMAT     table or json\n"
	      "  -h, --help              show this help\n"
	      "format options:\n"
	      "      --cluster HEX64     cluster ID, 1 to 16 hexadecimal digits\n"
	      "      --node I            node ID, 0 to 6\n"
	      "      --shards S          number of shards, 1 to 64 (default 4)\n"
	      "      --streams W         number of logs, one per worker, 1 to 16 (default 1)\n"
	      "      --wal-bytes SIZE    size of each log, a multiple of 4K, at least 8M (default "
	      "1G)\n"
	      "      --device DEV        use a whole block device as a log; repeat for each "
	      "worker\n"
	      "      --versions-above N  start the versions of a new cluster above N\n"
	      "      --load-as-of MS     used by --from-backup to store keys from standard input\n"
	      "      --engine E          hermes or raft (default hermes)\n"
	      "      --join              the node will be added with cairnctl node register\n"
	      "      --witness           the node votes but stores no data\n"
	      "verify options:\n"
	      "      --restore           check that the backup and its bases can be restored\n"
	      "      --until TIME        use the last state of a destination up to this time\n"
	      "recover options (see " CAIRNUTIL_RUNBOOK
	      "):\n"
	      "      --unsafe            accept that acknowledged writes may be lost (required)\n"
	      "      --confirm NAME      confirm by giving the cluster name\n"
	      "      --yes               do not ask for confirmation\n"
	      "      --salvage           rebuild the logs from their valid records\n"
	      "      --merge PATH        also salvage this log or data directory; may be repeated\n"
	      "      --outdated          accept stale or damaged logs, salvaging them if "
	      "necessary\n"
	      "      --no-copy           do not copy the logs before modifying them\n"
	      "Exit codes: 0 success, 1 failure or corruption, 2 usage error, 3 not found,\n"
	      "            4 permission denied, 5 conflict (already formatted, or in use).\n",
	      out);
}

static bool parse_hex(const char *text, uint64_t *ret)
{
	char *end;

	errno = 0;
	*ret = strtoull(text, &end, 16);
	return end != text && *end == 0 && errno == 0 && !strchr("-+ ", text[0]);
}

enum option_id {
	OPTION_CLUSTER = 1, /* not letters, so that they cannot collide with the short options */
	OPTION_NODE,
	OPTION_SHARDS,
	OPTION_STREAMS,
	OPTION_WAL_BYTES,
	OPTION_ENGINE,
	OPTION_JOIN,
	OPTION_WITNESS,
	OPTION_UNSAFE,
	OPTION_CONFIRM,
	OPTION_YES,
	OPTION_OUTDATED,
	OPTION_NO_COPY,
	OPTION_DEVICE,
	OPTION_VERSIONS_ABOVE,
	OPTION_LOAD_AS_OF,
	OPTION_RESTORE,
	OPTION_SALVAGE,
	OPTION_MERGE,
	OPTION_UNTIL,
};

static const struct ctl_option long_options[] = {
	{ "config", "VALUE", NULL, 'c' },
	{ "data", "VALUE", NULL, 'd' },
	{ "output", "VALUE", NULL, 'o' },
	{ "help", NULL, NULL, 'h' },
	{ "cluster", "VALUE", NULL, OPTION_CLUSTER },
	{ "node", "VALUE", NULL, OPTION_NODE },
	{ "shards", "VALUE", NULL, OPTION_SHARDS },
	{ "streams", "VALUE", NULL, OPTION_STREAMS },
	{ "wal-bytes", "VALUE", NULL, OPTION_WAL_BYTES },
	{ "engine", "VALUE", NULL, OPTION_ENGINE },
	{ "join", NULL, NULL, OPTION_JOIN },
	{ "witness", NULL, NULL, OPTION_WITNESS },
	{ "unsafe", NULL, NULL, OPTION_UNSAFE },
	{ "confirm", "VALUE", NULL, OPTION_CONFIRM },
	{ "yes", NULL, NULL, OPTION_YES },
	{ "outdated", NULL, NULL, OPTION_OUTDATED },
	{ "no-copy", NULL, NULL, OPTION_NO_COPY },
	{ "device", "VALUE", NULL, OPTION_DEVICE },
	{ "versions-above", "VALUE", NULL, OPTION_VERSIONS_ABOVE },
	{ "load-as-of", "VALUE", NULL, OPTION_LOAD_AS_OF },
	{ "restore", NULL, NULL, OPTION_RESTORE },
	{ "salvage", NULL, NULL, OPTION_SALVAGE },
	{ "merge", "VALUE", NULL, OPTION_MERGE },
	{ "until", "VALUE", NULL, OPTION_UNTIL },
	{ 0 },
};

static int fail_number(const char *name, const char *text, uint64_t min, uint64_t max, bool hex)
{
	if (hex)
		return cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0801",
				      "use the digits 0 to 9 and a to f, as in c0ffee",
				      "--%s \"%s\": expected 1 to 16 hexadecimal digits", name,
				      text);
	return cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0801", "cairnutil --help lists the ranges",
			      "--%s \"%s\": expected a number from %" PRIu64 " to %" PRIu64, name,
			      text, min, max);
}

static int set_number(struct cairnutil_options *o, int id, const char *text)
{
	struct {
		int id;
		const char *name;
		uint64_t *value;
		bool *has;
		uint64_t min, max;
	} table[] = {
		{ OPTION_CLUSTER, "cluster", &o->cluster, &o->has_cluster, 0, UINT64_MAX },
		{ OPTION_NODE, "node", &o->node, &o->has_node, 0, NODES_MAX - 1 },
		{ OPTION_SHARDS, "shards", &o->shards, &o->has_shards, 1, SHARDS_MAX },
		{ OPTION_STREAMS, "streams", &o->streams, &o->has_streams, 1, WORKERS_MAX },
		{ OPTION_WAL_BYTES, "wal-bytes", &o->wal_bytes, &o->has_wal_bytes, WAL_BYTES_MIN,
		  1ull << 50 },
		{ OPTION_VERSIONS_ABOVE, "versions-above", &o->versions_above,
		  &o->has_versions_above, 0, VERSIONS_ABOVE_MAX },
		{ OPTION_LOAD_AS_OF, "load-as-of", &o->load_as_of_ms, &o->has_load_as_of, 0,
		  INT64_MAX },
	};

	for (size_t i = 0; i < ARRAY_LEN(table); i++) {
		if (table[i].id != id)
			continue;
		if (!(id == OPTION_CLUSTER ? parse_hex : size_parse)(text, table[i].value) ||
		    *table[i].value < table[i].min || *table[i].value > table[i].max)
			return fail_number(table[i].name, text, table[i].min, table[i].max,
					   id == OPTION_CLUSTER);
		*table[i].has = true;
	}
	return 0;
}

/* set_option: one that is not a number; false: not known here. */
static bool set_option(struct cairnutil_options *o, int c, const char *text)
{
	switch (c) {
	case 'c':
		o->config = text;
		return true;
	case 'd':
		o->data = text;
		if (o->folder_count <= NODES_MAX)
			o->folder[o->folder_count++] = text;
		return true;
	case OPTION_ENGINE:
		o->engine = text;
		return true;
	case OPTION_CONFIRM:
		o->confirm = text;
		return true;
	case OPTION_UNTIL:
		o->until = text;
		return true;
	case OPTION_JOIN:
		return o->join = true;
	case OPTION_WITNESS:
		return o->witness = true;
	case OPTION_UNSAFE:
		return o->unsafe = true;
	case OPTION_YES:
		return o->yes = true;
	case OPTION_OUTDATED:
		return o->outdated = true;
	case OPTION_NO_COPY:
		return o->no_copy = true;
	case OPTION_RESTORE:
		return o->restore = true;
	case OPTION_SALVAGE:
		return o->salvage = true;
	case OPTION_MERGE:
		if (o->merge_count < ARRAY_LEN(o->merge))
			o->merge[o->merge_count] = text;
		o->merge_count++;
		return o->salvage = true;
	case OPTION_DEVICE:
		if (o->device_count < WORKERS_MAX)
			o->device[o->device_count] = text;
		return ++o->device_count != 0;
	default:
		return false;
	}
}

static int parse(int argc, char **argv, struct cairnutil_options *o)
{
	struct options in = { .argc = argc,
			      .argv = argv,
			      .lists = { long_options },
			      .letters = "cdoh",
			      .abbreviated = true };
	enum options_result result;
	int at = 1, rc = 0;

	while (rc == 0 && (result = options_next(&in)) != OPTIONS_END) {
		int c = result == OPTIONS_FOUND ? in.option->letter : '?';

		if (c == 'h') {
			usage(stdout);
			exit(CAIRNUTIL_DONE);
		} else if (c == 'o') {
			o->json = strcmp(in.value, "json") == 0;
			if (!o->json && strcmp(in.value, "table") != 0)
				rc = cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0801",
						    "use table or json",
						    "-o \"%s\": unknown output format", in.value);
		} else if (c == '?') {
			rc = cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0802", "cairnutil --help",
					    "%s %s", in.word, options_error(result));
		} else if (!set_option(o, c, in.value)) {
			rc = set_number(o, c, in.value);
		}
	}
	argc = 1 + in.argument_count;
	if (rc == 0 && o->engine && strcmp(o->engine, "hermes") != 0 &&
	    strcmp(o->engine, "raft") != 0)
		rc = cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0801", "use hermes or raft",
				    "--engine \"%s\": no such engine", o->engine);
	if (rc == 0 && o->folder_count > 1 && argv[0][0] != 'i')
		rc = cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0802", "pass --data only once",
				    "%s takes one data directory, but %u were given", argv[0],
				    o->folder_count);
	if (rc == 0 && o->restore && (argv[0][0] != 'v' || at == argc))
		rc = cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0802",
				    "cairnutil verify --restore BACKUP",
				    "--restore requires the verify command and a backup");
	if (rc == 0 && (o->restore || argv[0][0] == 'j' || argv[0][0] == 'g')) {
		o->name = (const char *const *)argv + at;
		o->name_count = (uint32_t)(argc - at);
		return 0;
	}
	if (rc == 0 && o->until)
		rc = cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0802", "omit it",
				    "--until applies only to get, join and verify --restore");
	if (rc == 0 && at + 1 == argc && (argv[0][0] == 'i' || argv[0][0] == 'v'))
		o->backup = argv[at];
	while (rc == 0 && at < argc && (argv[0][0] == 'i' || argv[0][0] == 'r') &&
	       o->file_count <= NODES_MAX)
		o->file[o->file_count++] = argv[at++];
	if (rc == 0 && o->backup)
		return 0;
	if (rc == 0 && at < argc)
		rc = cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0802", "cairnutil --help",
				    "\"%s\": unexpected argument", argv[at]);
	return rc;
}

static void number_from(uint64_t value, uint64_t *to, bool *has)
{
	if (!*has && value != 0)
		*to = value;
	*has = true;
}

static int fill_engine(struct cairnutil_options *o, const struct config *c)
{
	static const char *const engines[] = { NULL, "hermes", "raft" };
	const char *wanted = engines[c->cluster_engine];

	if (o->engine && wanted && strcmp(o->engine, wanted) != 0)
		return cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0804",
				      "omit --engine, or change the configuration",
				      "--engine %s, but [cluster] engine is \"%s\" in %s",
				      o->engine, wanted, c->file);
	o->engine = o->engine ? o->engine : wanted;
	o->witness |= c->node_witness != 0;
	return 0;
}

/* fill: what the command line left open comes from the configuration file, then from defaults. */
static int fill(struct cairnutil_options *o)
{
	static struct config c;
	struct problem p;
	char code[16];
	int rc = 0;

	if (o->config != NULL) {
		if (config_load(o->config, &c, &p) < 0)
			return cairnutil_fail(CAIRNUTIL_USAGE, problem_code(p.id, code), p.cure,
					      "%s", p.text);
		o->settings = &c;
		o->data = o->data != NULL ? o->data : c.node_data;
		number_from(c.cluster_id, &o->cluster, &o->has_cluster);
		number_from(c.node_id, &o->node, &o->has_node);
		number_from(c.cluster_shards, &o->shards, &o->has_shards);
		number_from(c.cpu_workers, &o->streams, &o->has_streams);
		number_from(c.storage_wal_bytes, &o->wal_bytes, &o->has_wal_bytes);
		rc = fill_engine(o, &c);
	}
	if (rc == 0 && o->data == NULL && o->file_count == 0 && o->backup == NULL &&
	    o->name == NULL)
		rc = cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0803",
				    o->unsafe ? "pass --config FILE"
					      : "pass --data DIR or --config FILE",
				    "no data directory was specified");
	o->engine = o->engine ? o->engine : "hermes";
	return rc;
}

/* Jansson would otherwise omit from a report whatever it cannot allocate. */
static void *allocate_or_exit(size_t bytes)
{
	void *memory = malloc(bytes ? bytes : 1);

	if (!memory)
		exit(cairnutil_fail(CAIRNUTIL_FAILED, "CAIRN-0422", "raise the memory limit",
				    "out of memory; the output is incomplete"));
	return memory;
}

int main(int argc, char **argv)
{
	struct cairnutil_options o = { .shards = CONFIG_SHARDS_DEFAULT,
				       .streams = 1,
				       .wal_bytes = WAL_BYTES_DEFAULT };
	int rc;

	json_set_alloc_funcs(allocate_or_exit, free);
	signal(SIGXFSZ, SIG_IGN); /* report a file size limit as a write error */
	if (argc >= 2 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)) {
		usage(stdout);
		return CAIRNUTIL_DONE;
	}
	for (size_t i = 0; argc >= 2 && i < ARRAY_LEN(commands); i++) {
		if (strcmp(argv[1], commands[i].name) != 0)
			continue;
		rc = parse(argc - 1, argv + 1, &o);
		if (rc == 0)
			rc = fill(&o);
		return rc != 0 ? rc : commands[i].run(&o);
	}
	if (argc >= 2)
		return cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0802", "cairnutil --help",
				      "\"%s\": no such command", argv[1]);
	usage(stderr);
	return CAIRNUTIL_USAGE;
}
