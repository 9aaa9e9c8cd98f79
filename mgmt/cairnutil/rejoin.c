/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairnutil rejoin only leaves a request in the data directory. The dataplane carries it out
 * (mgmt/dataplane/node_evidence.c), so the node may be running and owns the files that it creates.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/common/config.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/problem.h"
#include "mgmt/common/streams.h"

/* The superblock records the evidence only once no absent node can restore the writes. */
static bool has_evidence(const struct config *c)
{
	char path[CONFIG_PATH_BYTES + 32];
	struct superblock sb;

	config_stream_path(c, 0, path);
	if (streams_superblock(path, &sb) && (sb.features & FEATURE_EVIDENCE))
		return true;
	config_runtime_path(c, CTL_FILE_EVIDENCE, path);
	return access(path, F_OK) == 0;
}

static int request(const struct config *c)
{
	char path[STREAMS_PATH_BYTES];
	int fd;

	snprintf(path, sizeof(path), "%s/" CTL_FILE_REJOIN, c->node_data);
	fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
	if (fd < 0)
		return -errno;
	close(fd);
	return streams_sync(c->node_data);
}

int cairnutil_rejoin(const struct cairnutil_options *o)
{
	static struct config c;
	struct problem p;
	char code[16];
	int rc;

	if (!o->config || o->folder_count != 0 || o->file_count != 0)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_USAGE,
				      "cairnutil rejoin --config FILE",
				      "rejoin takes only the node's configuration file");
	if (config_load(o->config, &c, &p) < 0)
		return cairnutil_fail(CAIRNUTIL_USAGE, problem_code(p.id, code), p.cure, "%s",
				      p.text);
	rc = access(c.node_data, W_OK) < 0 ? -errno : 0;
	if (rc == 0 && !has_evidence(&c))
		return cairnutil_fail(CAIRNUTIL_CONFLICT, problem_code(PROBLEM_NO_EVIDENCE, code),
				      problem_default_cure(PROBLEM_NO_EVIDENCE),
				      "the logs in %s hold no evidence of lost writes",
				      c.node_data);
	if (rc == 0)
		rc = request(&c);
	if (rc < 0)
		return cairnutil_fail(rc == -EACCES ? CAIRNUTIL_DENIED : CAIRNUTIL_FAILED,
				      problem_code(PROBLEM_DATA_UNUSABLE, code),
				      "run the command as root, on the node's own machine",
				      "cannot write to %s: %s", c.node_data, strerror(-rc));
	printf("%s will move its logs to %s/lost-writes-N and catch up from the other nodes.\n"
	       "If the node is stopped, start it. Follow its progress with cairnctl status.\n",
	       c.node_name, c.node_data);
	return CAIRNUTIL_DONE;
}
