/* SPDX-License-Identifier: Apache-2.0 */
/* check.c: inspect and verify: read every log as recovery does, change nothing. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <jansson.h>

#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/cairnutil/report.h"
#include "mgmt/common/streams.h"
#include "mgmt/os/waiter.h"
#include "storage/blockdev_file.h"
#include "storage/wal.h"

#define BUSY_MS	      500u
#define BUSY_WRITE_MS 3000u

struct stream_report {
	char path[STREAMS_PATH_BYTES];
	struct superblock sb;
	uint64_t records, bytes; /* of the log that could be read */
	uint64_t kinds[RECORD_KIND_COUNT];
	uint32_t places, first, last; /* of segments: how many; those in use, 0: none */
	uint64_t torn_bytes;
	uint64_t damage_offset; /* of rot, or of what cannot be read at the end */
	const char *state;	/* one word, stable */
	const char *what;	/* the same for people */
	bool damaged;
	int error; /* negative errno of the device */
};

/* What all logs together tell of the cluster. */
static struct survivor found;

static void judge(struct stream_report *r, const char *state, const char *what, bool damaged)
{
	r->state = state;
	r->what = what;
	r->damaged = damaged;
}

/* look_at: counts it; what it tells of the cluster is worth showing, too. */
static void look_at(struct stream_report *r, uint16_t index, const struct record *record,
		    uint32_t first_segment)
{
	r->records++;
	r->kinds[record->kind]++;
	survivor_add_record(&found, index, record, first_segment);
}

/* read_log: all records; each has been checked when recovery hands it out. */
static void read_log(struct stream_report *r, struct blockdev *dev, uint16_t index)
{
	const struct wal_config config = { .batch_bytes_max = BLOCK_BYTES,
					   .batches_in_flight_max = 1 };
	void *mem = aligned_alloc(BLOCK_BYTES, round_up(wal_size(&config), BLOCK_BYTES));
	struct record record;
	struct wal *w;
	int rc;

	if (mem == NULL) {
		r->error = -ENOMEM;
		judge(r, "error", strerror(ENOMEM), true);
		return;
	}
	r->sb.blank_from = 0; /* all is read: who checks a disk does not take its word for it */
	w = wal_init(mem, &config, dev, &r->sb);
	while ((rc = wal_recover_next(w, &record, &r->damage_offset)) == 1)
		look_at(r, index, &record, wal_first(w));
	survivor_end_log(&found, index);
	r->bytes = wal_used_bytes(w);
	r->places = wal_segments(w);
	if (r->places != 0 && wal_segment(w) != 0) {
		r->first = wal_first(w);
		r->last = wal_segment(w);
		r->kinds[RECORD_SEGMENT] = r->last - r->first + 1;
	}
	r->torn_bytes = wal_recovered_torn(w);
	if (rc == 0)
		r->damage_offset = wal_recovered_doubt(w);
	free(mem);
	if (rc == 0 && r->damage_offset != 0)
		judge(r, "unreadable",
		      "the latest writes may be missing, because the end of the log is unreadable",
		      true);
	else if (rc == 0 && r->torn_bytes == 0)
		judge(r, "clean", "clean", false);
	else if (rc == 0)
		judge(r, "torn", "clean, apart from a torn tail left by a crash", false);
	else if (rc == -EBADMSG)
		judge(r, "rot", "durable data is damaged", true);
	else
		judge(r, "error", strerror(-rc), true);
	r->error = rc == -EBADMSG ? 0 : rc;
}

static void read_stream(struct stream_report *r, struct blockdev *dev, uint16_t index)
{
	static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	const struct superblock *sb = &r->sb;
	int rc = superblock_read(dev, scratch, &r->sb);

	found.stream[index].sb = r->sb;
	if (rc == -ENODATA)
		judge(r, "blank", "never formatted", true);
	else if (rc == -EBADMSG)
		judge(r, "superblock", "no intact superblock", true);
	else if (rc == -EPROTONOSUPPORT && sb->format > SUPERBLOCK_FORMAT)
		judge(r, "newer", "written by a newer release", true);
	else if (rc == -EPROTONOSUPPORT)
		judge(r, "older",
		      "written by an older release; export the data with that release, then "
		      "reformat and import",
		      true);
	else if (rc == -ENXIO)
		judge(r, "short", "the file was truncated", true);
	else if (rc < 0)
		judge(r, "error", strerror(-rc), true);
	else if (sb->stream != index || sb->fingerprint != superblock_shape(sb))
		judge(r, "foreign", "belongs to another worker or cluster configuration", true);
	else
		read_log(r, dev, index);
	if (rc < 0 || r->damaged)
		return;
	rc = superblock_damaged_copy(dev, scratch);
	if (rc >= 0)
		judge(r, "copy",
		      rc == 0 ? "superblock copy 0 (offset 0) is damaged; the data is intact, and "
				"the next start repairs the copy"
			      : "superblock copy 1 (offset 4096) is damaged; the data is intact, "
				"and the next start repairs the copy",
		      true);
}

int cairnutil_open_log(const char *path, bool read_only, struct blockdev **ret_dev)
{
	const struct blockdev_file_options options = { .read_only = read_only };
	struct waiter waiter = waiter_start(read_only ? BUSY_MS : BUSY_WRITE_MS, WAITER_BACKOFF);
	int rc = blockdev_file_open(path, &options, ret_dev);

	while (rc == -EBUSY && waiter_pause(&waiter))
		rc = blockdev_file_open(path, &options, ret_dev);
	return rc;
}

/* survey: fills reports, *ret_count of them. 0, or an exit code after saying why. */
static int survey(const char *data, struct stream_report *reports, uint32_t *ret_count)
{
	uint32_t count = 0, wanted = 1;

	memset(reports, 0, WORKERS_MAX * sizeof(*reports));
	found = (struct survivor) { 0 };

	for (; count < wanted && count < WORKERS_MAX; count++) {
		struct stream_report *r = &reports[count];
		struct blockdev *dev;
		int rc;

		streams_path(data, count, r->path);
		rc = cairnutil_open_log(r->path, true, &dev);
		if (rc == -EBUSY)
			return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0809",
					      "stop the node's dataplane first",
					      "%s: in use by a running dataplane", r->path);
		if (rc == -ENOENT && count == 0)
			return cairnutil_fail(CAIRNUTIL_NOT_FOUND, "CAIRN-0810",
					      "check the path of the data directory, and that its "
					      "disk is mounted",
					      "%s: no such file; the node is not formatted",
					      r->path);
		if (rc == -EACCES || rc == -EPERM)
			return cairnutil_fail(CAIRNUTIL_DENIED, "CAIRN-0806",
					      "run the command as the node's user", "%s: %s",
					      r->path, strerror(-rc));
		if (rc == -ENXIO || rc == -EISDIR || rc == -ENOTBLK) {
			judge(r, rc == -ENXIO ? "short" : "error",
			      rc == -ENXIO ? "the file was truncated"
					   : "not a regular file or block device",
			      true);
			continue;
		}
		if (rc < 0) {
			judge(r, rc == -ENOENT ? "missing" : "error", strerror(-rc), true);
			continue;
		}
		read_stream(r, dev, (uint16_t)count);
		blockdev_file_close(dev);
		if (r->sb.stream_count > wanted)
			wanted = r->sb.stream_count;
	}
	*ret_count = count;
	return 0;
}

static const char *const kind_names[] = { "update",	"note",	     "reset",	      "forget",
					  "raft_entry", "raft_hard", "raft_snapshot", "raft_user",
					  "segment",	"state",     "session",	      "stated",
					  "body",	"clocks",    "splice" };

_Static_assert(ARRAY_LEN(kind_names) == RECORD_KIND_COUNT, "a name for every kind");

static void add_service(const struct stream_report *r, json_t *j)
{
	const struct survivor_group *view = &found.stream[0].group[SURVIVOR_VIEW];
	const struct membership_state *s = &found.state;
	json_t *kinds = json_object();

	for (size_t i = 0; i < ARRAY_LEN(kind_names); i++)
		json_object_set_new(kinds, kind_names[i], json_integer((json_int_t)r->kinds[i]));
	json_object_set_new(j, "kinds", kinds);
	json_object_set_new(j, "shards", report_shards(&found, r->sb.stream));
	if (r->sb.stream != 0 || !found.agreed)
		return;
	json_object_set_new(
		j, "view",
		json_pack("{so so sI sI so so sI sI sI so so so}", "revision",
			  report_u64("u", found.state_index), "last", report_u64("u", view->last),
			  "term", (json_int_t)view->term, "epoch", (json_int_t)s->epoch, "members",
			  report_nodes(s->members), "shadows", report_nodes(s->shadows),
			  "copies_min", (json_int_t)s->copies_min, "unsafe_recoveries",
			  (json_int_t)s->unsafe, "state_term", (json_int_t)found.state_term,
			  "state", report_state(&found), "voters", report_nodes(view->conf.voters),
			  "voters_before", report_nodes(view->conf.voters_old)));
}

static json_t *report_json(const struct stream_report *r)
{
	json_t *j = json_pack("{ss ss sb sI sI sI}", "file", r->path, "state", r->state, "damaged",
			      r->damaged, "records", (json_int_t)r->records, "log_bytes",
			      (json_int_t)r->bytes, "torn_bytes", (json_int_t)r->torn_bytes);

	if (r->damaged && r->damage_offset != 0)
		json_object_set_new(j, "damage_offset_bytes",
				    json_integer((json_int_t)r->damage_offset));
	if (r->sb.format != 0)
		json_object_set_new(j, "format", json_integer(r->sb.format));
	if (r->sb.generation == 0)
		return j;
	json_object_set_new(j, "cluster", report_u64("x", r->sb.cluster));
	json_object_set_new(j, "device_id", report_u64("x", r->sb.disk_id));
	json_object_set_new(j, "generation", report_u64("u", r->sb.generation));
	json_object_set_new(j, "incarnation", json_integer(r->sb.incarnation));
	json_object_set_new(j, "node", json_integer(r->sb.node));
	json_object_set_new(j, "engine", json_string(r->sb.engine ? "raft" : "hermes"));
	json_object_set_new(j, "joining", json_boolean(r->sb.flags & SUPERBLOCK_JOINING));
	json_object_set_new(j, "witness", json_boolean(r->sb.flags & SUPERBLOCK_WITNESS));
	json_object_set_new(j, "old_copy", json_boolean(r->sb.forgot));
	json_object_set_new(j, "evidence", json_boolean(r->sb.features & FEATURE_EVIDENCE));
	json_object_set_new(j, "recovery_begun", json_boolean(r->sb.features & FEATURE_BEGUN));
	if (r->sb.before != 0)
		json_object_set_new(j, "cluster_before", report_u64("x", r->sb.before));
	json_object_set_new(j, "versions_above", report_u64("u", r->sb.versions_above));
	json_object_set_new(j, "shard_count", json_integer(r->sb.shard_count));
	json_object_set_new(j, "stream_count", json_integer(r->sb.stream_count));
	json_object_set_new(j, "device_bytes", json_integer((json_int_t)r->sb.device_bytes));
	if (r->places != 0)
		json_object_set_new(j, "segments",
				    json_pack("{sI sI sI sI}", "first", (json_int_t)r->first,
					      "last", (json_int_t)r->last, "places",
					      (json_int_t)r->places, "bytes",
					      (json_int_t)r->sb.segment_bytes));
	add_service(r, j);
	return j;
}

static void print_json(const struct stream_report *reports, uint32_t count)
{
	json_t *streams = json_array();
	json_t *top;

	for (uint32_t i = 0; i < count; i++)
		json_array_append_new(streams, report_json(&reports[i]));
	top = json_pack("{si so}", "schema", 1, "streams", streams);
	json_dumpf(top, stdout, JSON_INDENT(2));
	putchar('\n');
	json_decref(top);
}

static void print_service(const struct stream_report *r)
{
	const struct survivor_group *view = &found.stream[0].group[SURVIVOR_VIEW];
	const struct membership_state *s = &found.state;

	printf("  kinds       ");
	for (size_t i = 0; i < ARRAY_LEN(kind_names); i++)
		if (r->kinds[i] != 0)
			printf(" %s %" PRIu64, kind_names[i], r->kinds[i]);
	putchar('\n');
	if (r->sb.stream != 0 || !found.agreed)
		return;
	printf("  view service last index %" PRIu64 ", term %u, newest state %" PRIu64
	       ": epoch %u,"
	       " members",
	       view->last, view->term, found.state_index, s->epoch);
	for (int n = 0; n < (int)NODES_MAX; n++)
		if (s->members >> n & 1)
			printf(" %d", n);
	printf("%s, copies_min %u", s->members ? "" : " none", s->copies_min);
	if (s->unsafe != 0)
		printf(", %u UNSAFE RECOVERIES", s->unsafe);
	putchar('\n');
}

static void print_format(const struct stream_report *r)
{
	if (r->sb.format == SUPERBLOCK_FORMAT_GROW) {
		printf("  format       %u; the next start converts it to format %u\n", r->sb.format,
		       SUPERBLOCK_FORMAT);
		return;
	}
	printf("  format       %u, %u segments of %u KiB", r->sb.format,
	       superblock_segments(&r->sb), r->sb.segment_bytes >> 10);
	if (r->last != 0)
		printf("; %u in use, starting at segment %u", r->last - r->first + 1, r->first);
	putchar('\n');
}

static void print_report(const struct stream_report *r)
{
	printf("%s: %s", r->path, r->what);
	if (r->damage_offset != 0)
		printf(" at offset %" PRIu64, r->damage_offset);
	if (strcmp(r->state, "newer") == 0 || strcmp(r->state, "older") == 0)
		printf(" (format %u; this release uses format %u)", r->sb.format,
		       SUPERBLOCK_FORMAT);
	putchar('\n');
	if (r->sb.generation == 0)
		return;
	printf("  cluster      %016" PRIx64 ", %s, node %u%s%s, %u shards, stream %u of %u\n",
	       r->sb.cluster, r->sb.engine ? "raft" : "hermes", r->sb.node,
	       r->sb.flags & SUPERBLOCK_WITNESS ? ", a witness" : "",
	       r->sb.flags & SUPERBLOCK_JOINING ? ", formatted to join" : "", r->sb.shard_count,
	       r->sb.stream, r->sb.stream_count);
	printf("  device       %016" PRIx64 ", generation %" PRIu64 ", incarnation %u\n",
	       r->sb.disk_id, r->sb.generation, r->sb.incarnation);
	print_format(r);
	if (r->sb.versions_above != 0)
		printf("  versions     start above %" PRIu64
		       " if this node bootstraps the cluster\n",
		       r->sb.versions_above);
	if (r->sb.before != 0)
		printf("  recovered    by unsafe recovery from cluster %016" PRIx64 "%s\n",
		       r->sb.before,
		       r->sb.features & FEATURE_BEGUN ? "; NOT FINISHED: repeat the recover command"
						      : "");
	if (r->sb.forgot)
		printf("  stale        a log was rolled back or replaced, and the node has not "
		       "caught up\n");
	if (r->sb.features & FEATURE_EVIDENCE)
		printf("  evidence     holds writes that the cluster has lost (CAIRN-0178)\n");
	printf("  log          %" PRIu64 " records in %" PRIu64 " of %" PRIu64 " bytes\n",
	       r->records, r->bytes, r->sb.device_bytes - LOG_OFFSET);
	print_service(r);
	if (r->torn_bytes != 0)
		printf("  torn tail    %" PRIu64 " bytes, never acknowledged\n", r->torn_bytes);
}

int cairnutil_look(const char *data, struct report *ret_report)
{
	static struct stream_report reports[WORKERS_MAX];
	uint32_t count = 0;
	int rc = survey(data, reports, &count);

	if (rc != 0)
		return rc;
	survivor_report(&found, ret_report);
	for (uint32_t i = 0; i < count; i++)
		report_add_log_state(ret_report, reports[i].state, reports[i].damaged);
	return 0;
}

static int check(const struct cairnutil_options *o, bool all)
{
	static struct stream_report reports[WORKERS_MAX];
	uint32_t count = 0, damaged = 0;
	int rc = survey(o->data, reports, &count);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < count; i++)
		damaged += reports[i].damaged;
	if (o->json)
		print_json(reports, count);
	for (uint32_t i = 0; !o->json && i < count; i++) {
		if (all || reports[i].damaged)
			print_report(&reports[i]);
	}
	if (!o->json && !all)
		printf("%s: %u of %u logs damaged\n", o->data, damaged, count);
	return damaged == 0 ? CAIRNUTIL_DONE : CAIRNUTIL_FAILED;
}

int cairnutil_inspect(const struct cairnutil_options *o)
{
	if (o->backup && !report_detect(o->backup))
		return cairnutil_backup(o, true);
	return o->file_count != 0 || o->folder_count > 1 ? cairnutil_compare(o) : check(o, true);
}

int cairnutil_verify(const struct cairnutil_options *o)
{
	if (o->restore)
		return cairnutil_rehearse(o);
	return o->backup ? cairnutil_backup(o, false) : check(o, false);
}
