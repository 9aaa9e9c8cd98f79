/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover.c: recover --unsafe: when a majority of the voters is lost for good, makes one
 * node that is left the only one of its cluster. Here it is found out whether that may be, and a
 * copy is kept; survivor.h does it. The cluster gets a new id: an old node that is started by
 * mistake speaks to nobody.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/cairnutil/report.h"
#include "mgmt/cairnutil/rollback.h"
#include "mgmt/cairnutil/salvage_files.h"
#include "mgmt/common/config.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/lock.h"
#include "mgmt/common/quarantine.h"
#include "mgmt/os/quote.h"
#include "storage/blockdev_file.h"

#define WHO_BYTES 32u

/* To copy so much may take long enough to wonder. */
#define SLOW_BYTES (4ull << 30)

static const char salvage_cure[] =
	"choose a node whose logs are intact, or pass --salvage to use the valid records, and"
	" --merge PATH to add the logs of other nodes";

struct recovery {
	struct config config;
	struct survivor survivor;
	uint16_t streams;
	char kept[ROLLBACK_PATH_BYTES]; /* where the copy of the logs is, or would be */
};

static const struct superblock *first(const struct recovery *r)
{
	return &r->survivor.stream[0].sb;
}

static const char *cure_of(const struct recovery *r, int rc)
{
	if (rc == -EBUSY || rc == -EAGAIN)
		return "stop the node's dataplane and its cairnd first";
	if (rc == -ENOSPC && !r->survivor.begun)
		return "raise [storage] wal_bytes, then start and stop the node once";
	if (rc == -EPROTONOSUPPORT)
		return "start and stop the node once to convert the log, or recover with the "
		       "release that wrote it";
	if (rc == -EBADMSG || rc == -ENXIO)
		return salvage_cure;
	return "run cairnutil verify for details";
}

static int fail_stream(const struct recovery *r, uint16_t i, int rc)
{
	bool busy = rc == -EBUSY || rc == -EAGAIN;

	return cairnutil_fail(rc == -ENOENT ? CAIRNUTIL_NOT_FOUND
			      : busy	    ? CAIRNUTIL_CONFLICT
					    : CAIRNUTIL_FAILED,
			      rc == -ENOENT ? "CAIRN-0810"
			      : busy	    ? "CAIRN-0809"
					    : "CAIRN-0812",
			      cure_of(r, rc), "%s/" CTL_FILE_STREAM ": %s", r->config.node_data, i,
			      rc == -EBADMSG ? "the log is damaged" : strerror(-rc));
}

/* ---- what is there --------------------------------------------------------------------------- */

static int fail_owner(const char *path)
{
	return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0203",
			      "use the configuration with which this directory was formatted",
			      "%s: the log belongs to another node or cluster", path);
}

static int read_stream(struct recovery *r, uint16_t i)
{
	void *mem = aligned_alloc(BLOCK_BYTES, survivor_log_bytes());
	struct blockdev *dev = NULL;
	char path[CONFIG_PATH_BYTES + 32];
	uint32_t format;
	int rc;

	config_stream_path(&r->config, i, path);
	rc = mem == NULL ? -ENOMEM : cairnutil_open_log(path, false, &dev);
	if (rc == 0)
		rc = survivor_read(&r->survivor, i, dev, mem);
	format = r->survivor.stream[i].sb.format;
	if (rc == -ESTALE)
		return fail_owner(path);
	if (rc == -EPROTONOSUPPORT)
		return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0812", cure_of(r, rc),
				      "%s: the log has format %u, but recovery requires format %u",
				      path, format, SUPERBLOCK_FORMAT);
	return rc < 0 ? fail_stream(r, i, rc) : 0;
}

static int fail_recovered(const struct recovery *r)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_stream_path(&r->config, 0, path);
	return cairnutil_fail(
		CAIRNUTIL_CONFLICT, "CAIRN-0203",
		"if the other nodes are lost, set [cluster] id to that ID; if they are back, undo "
		"the recovery (" CAIRNUTIL_RUNBOOK ")",
		"%s: the node was already recovered, and its cluster ID is %016" PRIx64, path,
		first(r)->cluster);
}

/* check_owner: of the configuration that is given, or of that which an earlier recovery was. */
static int check_owner(const struct recovery *r)
{
	const struct superblock *sb = first(r);
	char path[CONFIG_PATH_BYTES + 32];

	config_stream_path(&r->config, 0, path);
	if (sb->node != r->config.node_id ||
	    (sb->cluster != r->config.cluster_id &&
	     (sb->before == 0 || sb->before != r->config.cluster_id)))
		return fail_owner(path);
	if (sb->cluster == r->config.cluster_id || r->survivor.begun ||
	    survivor_is_done(&r->survivor))
		return 0;
	return fail_recovered(r);
}

static int read_all(struct recovery *r)
{
	int rc = 0;

	r->streams = 1;
	for (uint16_t i = 0; rc == 0 && i < r->streams; i++) {
		rc = read_stream(r, i);
		r->streams = first(r)->stream_count;
	}
	return rc != 0 ? rc : check_owner(r);
}

/* fail_served: the reports tell nothing of what the new cluster has stored since. */
static int fail_served(const struct recovery *r)
{
	char cure[CONFIG_PATH_BYTES + 200];

	snprintf(cure, sizeof(cure),
		 "set [cluster] id = \"%016" PRIx64
		 "\" in %s and start the node; if more nodes have been lost, create new reports on "
		 "the survivors",
		 first(r)->cluster, r->config.file);
	return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0816", cure,
			      "%s: the node was recovered with these reports and has served since",
			      r->config.node_data);
}

/* join: it goes on with the nodes that these reports are on; one of them is on this node. */
static int join(const struct cairnutil_options *o, struct recovery *r)
{
	static struct report reports[NODES_MAX];
	const char *from[NODES_MAX];
	const struct report *own = NULL;
	struct plan plan;
	struct cairnutil_options files = *o;
	uint32_t count = 0;
	int rc;

	files.folder_count = 0; /* --data says which one is to be recovered */
	rc = report_gather(&files, reports, from, &count);

	if (rc == 0)
		rc = report_plan(reports, from, count, &plan);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < count; i++)
		if (reports[i].node == first(r)->node && reports[i].disk_id == first(r)->disk_id)
			own = &reports[i];
	if (!own || (first(r)->cluster != plan.cluster && own->generation != first(r)->generation &&
		     !r->survivor.begun))
		return cairnutil_fail(
			CAIRNUTIL_CONFLICT, "CAIRN-0816",
			survivor_is_done(&r->survivor)
				? "the node was recovered with other reports; pass those, or undo "
				  "that recovery first (" CAIRNUTIL_RUNBOOK ")"
				: "undo any recovery that used these reports (" CAIRNUTIL_RUNBOOK
				  "), then create new reports on all nodes: cairnutil inspect "
				  "--data DIR -o json",
			"%s: none of the reports matches the current state of this node",
			r->config.node_data);
	rc = survivor_adopt_plan(&r->survivor, &plan);
	if (rc == 0)
		return 0;
	if (rc == -EALREADY)
		return fail_served(r);
	return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0816",
			      "pass the reports with which the recovery was started",
			      "%s: a recovery was started with other reports", r->config.node_data);
}

static int join_if_asked(const struct cairnutil_options *o, struct recovery *r)
{
	if (o->file_count != 0)
		return join(o, r);
	if (!survivor_needs_plan(&r->survivor))
		return 0;
	if (o->outdated && !r->survivor.begun) {
		survivor_drop_plan(&r->survivor);
		return 0;
	}
	return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0816",
			      r->survivor.begun ? "pass the same reports again"
						: "pass the same reports again; if more nodes have "
						  "been lost, create new reports on the survivors",
			      "%s: a recovery was started together with other nodes",
			      r->config.node_data);
}

/* is_alone: no other node goes on with it. */
static bool is_alone(const struct recovery *r)
{
	return r->survivor.nodes == 1u << first(r)->node;
}

/* refuse: what confirming does not make good. */
static int refuse(const struct cairnutil_options *o, const struct recovery *r)
{
	const struct survivor *s = &r->survivor;

	if (first(r)->flags & SUPERBLOCK_WITNESS)
		return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0813", "choose a data node",
				      "node %u is a witness and stores no data",
				      (unsigned)r->config.node_id);
	if (first(r)->forgot && is_alone(r) && salvage_files_has_quarantined(&r->config))
		return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0813", salvage_cure,
				      "node %u replaced a damaged log and has not caught up",
				      (unsigned)r->config.node_id);
	if (!s->agreed && (first(r)->flags & SUPERBLOCK_JOINING))
		return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0813",
				      "choose a node that was a member",
				      first(r)->forgot ? "node %u has no cluster data, because its "
							 "damaged log was replaced"
						       : "node %u never joined the cluster",
				      (unsigned)r->config.node_id);
	if (!s->agreed && !o->outdated)
		return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0813",
				      "choose a node that has data; if there is none, restore a "
				      "backup (" CAIRNUTIL_RUNBOOK ")",
				      "node %u has no cluster data, because its disk is new",
				      (unsigned)r->config.node_id);
	for (uint16_t shard = 0; shard < first(r)->shard_count; shard++)
		if (survivor_is_partial(s, shard) && s->from[shard] == first(r)->node)
			return cairnutil_fail(
				CAIRNUTIL_CONFLICT, "CAIRN-0813",
				"choose another node, or pass --salvage to use the partial replica",
				"node %u has only a partial replica of shard %u",
				(unsigned)r->config.node_id, shard);
	return 0;
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* who: "node 1", or "nodes 1 2". */
static const char *who(const struct recovery *r, char text[WHO_BYTES])
{
	uint8_t nodes = r->survivor.nodes;
	int at = snprintf(text, WHO_BYTES, "node%s", (nodes & (nodes - 1)) != 0 ? "s" : "");

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (nodes >> n & 1)
			at += snprintf(text + at, WHO_BYTES - (size_t)at, " %u", n);
	return text;
}

static int confirm(const struct cairnutil_options *o, const struct recovery *r)
{
	const char *name = r->config.cluster_name;
	const struct survivor *s = &r->survivor;
	bool member =
		!s->agreed ||
		((s->state.members | membership_standbys(&s->state)) >> r->config.node_id & 1);
	char line[CONFIG_NAME_BYTES + 2] = "", text[WHO_BYTES];

	if (!member && !o->outdated && is_alone(r))
		return cairnutil_fail(
			CAIRNUTIL_CONFLICT, "CAIRN-0813",
			"choose a node that was a member; if none is left, pass --outdated",
			"node %u was not a member of its last known view (epoch %u), so its data "
			"may be stale or incomplete",
			(unsigned)r->config.node_id, s->state.epoch);
	if (o->yes || (o->confirm && strcmp(o->confirm, name) == 0))
		return 0;
	if (!o->confirm && isatty(STDIN_FILENO)) {
		fprintf(stderr,
			"%s %s the only %s of cluster %s. Acknowledged writes that%s not\n"
			"hold will be lost. The other nodes must never start again with their old "
			"data.\n"
			"Type the cluster name to confirm: ",
			who(r, text), is_alone(r) ? "becomes" : "become",
			is_alone(r) ? "node" : "nodes", name,
			is_alone(r) ? " it does" : " they do");
		if (fgets(line, sizeof(line), stdin) != NULL) {
			line[strcspn(line, "\n")] = 0;
			if (strcmp(line, name) == 0)
				return 0;
		}
	}
	return cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0811",
			      "read " CAIRNUTIL_RUNBOOK ", then pass --confirm NAME",
			      "not confirmed: the cluster is named \"%s\"", name);
}

static int check(const struct cairnutil_options *o, struct recovery *r)
{
	struct problem p;
	char code[16];

	if (!o->unsafe)
		return cairnutil_fail(
			CAIRNUTIL_USAGE, "CAIRN-0811",
			"start the missing nodes if possible; otherwise read " CAIRNUTIL_RUNBOOK,
			"recover can lose acknowledged writes and requires --unsafe");
	if (!o->config)
		return cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0803", "pass --config FILE",
				      "no configuration file was specified");
	if (o->salvage && o->file_count != 0)
		return cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0802",
				      "pass each additional log or data directory as --merge PATH",
				      "\"%s\": --salvage and --merge take no reports", o->file[0]);
	if (o->merge_count > ARRAY_LEN(o->merge))
		return cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0802",
				      "name directories instead of files",
				      "--merge was given %u times; the limit is %zu",
				      o->merge_count, ARRAY_LEN(o->merge));
	if (config_load(o->config, &r->config, &p) < 0)
		return cairnutil_fail(CAIRNUTIL_USAGE, problem_code(p.id, code), p.cure, "%s",
				      p.text);
	if (strlen(o->data) >= sizeof(r->config.node_data))
		return cairnutil_fail(CAIRNUTIL_USAGE, "CAIRN-0804", "use a shorter, relative path",
				      "--data: the path is too long");
	memmove(r->config.node_data, o->data, strlen(o->data) + 1);
	return 0;
}

static int fail_lock(const char *path, int rc)
{
	static const struct {
		int error;
		enum cairnutil_exit code;
		const char *id, *cure;
	} said[] = {
		{ -EACCES, CAIRNUTIL_DENIED, "CAIRN-0806", "run the command as the node's user" },
		{ -ENOENT, CAIRNUTIL_NOT_FOUND, "CAIRN-0810",
		  "check [node] data or --data, and that the disk is mounted" },
		{ -ENOSPC, CAIRNUTIL_FAILED, "CAIRN-0812", "free some space on that file system" },
		{ -EROFS, CAIRNUTIL_FAILED, "CAIRN-0812",
		  "remount it read-write; if the disk is failing, copy the directory to another "
		  "disk and update [node] data" },
	};

	for (size_t i = 0; i < ARRAY_LEN(said); i++)
		if (said[i].error == rc)
			return cairnutil_fail(said[i].code, said[i].id, said[i].cure, "%s: %s",
					      path, strerror(-rc));
	return cairnutil_fail(CAIRNUTIL_FAILED, "CAIRN-0812", "check the disk", "%s: %s", path,
			      strerror(-rc));
}

static int lock(const struct recovery *r)
{
	char path[CONFIG_PATH_BYTES + 32];
	int fd, pid = 0;

	snprintf(path, sizeof(path), "%s/" CTL_FILE_LOCK, r->config.node_data);
	int rc = lock_take(path, &fd, &pid); /* held until the process ends */
	if (rc == -EBUSY)
		return cairnutil_fail(CAIRNUTIL_CONFLICT, "CAIRN-0809",
				      "stop the node's dataplane and its cairnd first",
				      "%s is in use by process %d", r->config.node_data, pid);
	if (rc < 0)
		return fail_lock(path, rc);
	rc = streams_settle(r->config.node_data);
	return rc < 0 ? fail_stream(r, 0, rc) : 0;
}

/* ---- doing ----------------------------------------------------------------------------------- */

/* keep: the logs as they are. One that has begun has changed them, and made its copy before. */
static int keep(const struct cairnutil_options *o, struct recovery *r)
{
	int rc;

	if (r->survivor.begun || o->no_copy)
		return 0;
	rollback_path(r->config.node_data, r->survivor.cluster, r->kept);
	if (r->streams * first(r)->device_bytes >= SLOW_BYTES)
		fprintf(stderr, "copying the logs to %s (--no-copy skips this step)\n", r->kept);
	rc = rollback_copy_logs(r->config.node_data, r->streams, r->kept);
	if (rc == 0)
		return 0;
	return cairnutil_fail(CAIRNUTIL_FAILED, "CAIRN-0815",
			      "free some space or repair the disk; or pass --no-copy, after which "
			      "the recovery cannot be undone",
			      "cannot copy the logs to %s: %s; the logs are unchanged", r->kept,
			      strerror(-rc));
}

static void report_key(const uint8_t *key, uint32_t key_bytes, bool is_rolled_back)
{
	printf(is_rolled_back ? "rolled back, because the rest of its transaction is lost: "
			      : "damaged, because only part of its transaction is left: ");
	salvage_print_key(stdout, key, key_bytes);
}

static int begin_anew(struct recovery *r)
{
	struct survivor *s = &r->survivor;
	struct membership_node *self = &s->state.node[first(r)->node];
	struct membership_state initial;
	int rc;

	config_founding(&r->config, (enum membership_engine)first(r)->engine, &initial);
	if (is_alone(r) && self->want == WANT_NONE) /* its removal erased its name and address */
		*self = initial.node[first(r)->node];
	if (!s->agreed) {
		/* Founded, and nothing happened since. */
		s->state = initial;
		s->state.versions_above = first(r)->versions_above;
		s->state.closed = s->state.versions_above != 0;
		s->stream[0].group[SURVIVOR_VIEW].last = 1;
		s->stream[0].group[SURVIVOR_VIEW].term = 1;
	}
	s->report_key = report_key;
	rc = survivor_recover(s);
	if (rc == 0)
		return 0;
	return cairnutil_fail(CAIRNUTIL_FAILED, "CAIRN-0812",
			      rc == -ENOSPC ? "free some space, then repeat the command to resume"
					    : "check the disk, then repeat the command to resume",
			      "%s: %s; the node will not start until the recovery is finished",
			      r->config.node_data, strerror(-rc));
}

static void report(const struct cairnutil_options *o, const struct recovery *r)
{
	const struct membership_state *state = &r->survivor.state;
	char text[WHO_BYTES], damaged[STREAMS_PATH_BYTES] = "";
	char findings[ROLLBACK_PATH_BYTES + sizeof(SALVAGE_FILES_REPORT)];
	bool alone = is_alone(r);

	printf("unsafe recovery finished: %s %s of cluster %s, epoch %u, copies_min 1, unsafe "
	       "recoveries %u\n"
	       "keep all other nodes stopped: a majority of them would serve as the old cluster\n"
	       "new cluster id: %016" PRIx64 "\n",
	       who(r, text), alone ? "is the only node" : "are the only nodes",
	       r->config.cluster_name, state->epoch, state->unsafe, first(r)->cluster);
	if (alone)
		printf("next: set it as [cluster] id in %s and start the node.\n", r->config.file);
	else
		printf("next: recover each of these nodes with the same reports, and check that "
		       "the IDs match.\n"
		       "  Set the ID as [cluster] id in %s on each node, and start them.\n",
		       r->config.file);
	printf("  Before starting any other node, give it the new ID and reformat it with\n"
	       "  --join --engine %s. Then add it with cairnctl node register.\n",
	       state->engine == ENGINE_RAFT ? "raft" : "hermes");
	if (o->file_count == 0 && o->merge_count == 0)
		printf("other surviving disks may hold writes that this node lacks; compare them "
		       "before\n"
		       "  reformatting: cairnutil inspect --data DIR -o json > REPORT; cairnutil "
		       "inspect REPORT ...\n");
	while (quarantine_next(r->config.node_data, damaged))
		printf("a damaged log was kept: %s\n", damaged);
	snprintf(findings, sizeof(findings), "%s/" SALVAGE_FILES_REPORT, r->kept);
	if (access(findings, F_OK) == 0)
		printf("salvage report: %s\n", findings);
	if (rollback_exists(r->kept))
		printf("original logs: %s; to undo the recovery, stop the node and run\n"
		       "  mv %s/stream-*.wal %s/\n"
		       "  then set [cluster] id back to %016" PRIx64 "\n",
		       r->kept, QUOTE_WORD(r->kept), QUOTE_WORD(r->config.node_data),
		       first(r)->before);
}

static int recover(const struct cairnutil_options *o, struct recovery *r)
{
	int rc = refuse(o, r);

	if (rc == 0 && !r->survivor.begun && first(r)->cluster != r->config.cluster_id)
		rc = fail_recovered(r); /* by another plan: it would not know the way back */
	if (rc == 0)
		rc = confirm(o, r);
	if (rc == 0 && !survivor_fits(&r->survivor))
		rc = fail_stream(r, 0, -ENOSPC);
	if (rc == 0)
		rc = keep(o, r);
	return rc == 0 ? begin_anew(r) : rc;
}

static int recover_in_place(const struct cairnutil_options *o, struct recovery *r)
{
	int rc = read_all(r);

	if (rc == 0)
		rc = join_if_asked(o, r);
	if (rc == 0 && !survivor_is_done(&r->survivor))
		rc = recover(o, r);
	for (uint16_t i = 0; i < r->streams; i++)
		blockdev_file_close(r->survivor.stream[i].dev);
	return rc;
}

static int recover_by_salvage(const struct cairnutil_options *o, struct recovery *r)
{
	struct salvage_files files = { .config = &r->config };
	int rc = salvage_files_read(&files, o);

	r->survivor.stream[0].sb = files.own;
	r->survivor.nodes = (uint8_t)(1u << files.own.node);
	if (rc == 0)
		rc = confirm(o, r);
	if (rc == 0)
		rc = salvage_files_install(&files, &r->survivor);
	if (files.salvage)
		salvage_destroy(files.salvage);
	return rc;
}

/* --outdated accepts incomplete data, so it also permits a salvage if the logs need one. */
static int choose_and_recover(const struct cairnutil_options *o, struct recovery *r)
{
	static struct report found;
	char path[STREAMS_PATH_BYTES];
	struct superblock sb;
	int rc;

	streams_path(r->config.node_data, 0, path);
	if (streams_superblock(path, &sb) &&
	    (sb.cluster != r->config.cluster_id || (sb.features & FEATURE_BEGUN))) {
		if (o->salvage && sb.before != 0)
			fprintf(stderr,
				"warning CAIRN-0203: a recovery has already run here; undo it"
				" before you salvage or merge more logs\n");
		return recover_in_place(o, r);
	}
	if (o->salvage)
		return recover_by_salvage(o, r);
	if (!o->outdated || o->file_count != 0)
		return recover_in_place(o, r);
	rc = cairnutil_look(r->config.node_data, &found);
	if (rc != 0)
		return rc;
	if (found.damaged || (found.forgot && salvage_files_has_quarantined(&r->config)))
		return recover_by_salvage(o, r);
	return recover_in_place(o, r);
}

int cairnutil_recover(const struct cairnutil_options *o)
{
	static struct recovery r;
	int rc = check(o, &r);

	if (rc == 0)
		rc = lock(&r);
	if (rc == 0)
		rc = choose_and_recover(o, &r);
	if (rc != 0)
		return rc;
	rollback_path(r.config.node_data, first(&r)->cluster, r.kept);
	report(o, &r);
	return CAIRNUTIL_DONE;
}
