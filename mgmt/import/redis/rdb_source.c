/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/rdb_source.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/formats/foreign_formats.h"
#include "mgmt/import/redis/rdb_server.h"
#include "mgmt/import/redis/redis_info.h"

#define TIMEOUT_MS 60000u /* a server sends a newline every second while it prepares the data */
#define MARK_BYTES 40u	  /* of the random text that ends a transfer of unknown length */
#define MIB	   (1u << 20)

int rdb_source_check_options(const struct ctl_call *call)
{
	static const char *const names[] = { "cacert", "server-name", "cert", "key" };
	const char *from = args_option(call, "from"), *name = args_option(call, "server-name");
	struct redis_url url = { .db = REDIS_URL_ALL_DATABASES };
	int rc = from && redis_url_is(from) ? redis_url_parse(from, &url) : CTL_EXIT_OK;

	/* Loading an untrusted RDB file is not safe enough for a key that grants no shell. */
	if (from && call->by)
		return output_fail(CTL_EXIT_DENIED, ERROR_SSH_KEY_RESTRICTED,
				   "run the command in a shell on a node",
				   "this SSH key is not allowed to import from Redis");
	if (!rc && args_option(call, "follow") && !(from && redis_url_is(from)))
		return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID, "omit the option",
				   "--follow needs --from with the URL of a running server");
	if (!rc && url.db != REDIS_URL_ALL_DATABASES)
		return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID,
				   "remove the number from the URL",
				   "--from copies all databases of a server");
	for (size_t i = 0; !rc && i < ARRAY_LEN(names); i++)
		if (!url.tls && args_option(call, names[i]))
			rc = output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID, "omit the option",
					 "--%s needs --from with a rediss:// URL", names[i]);
	return rc ? rc : redis_link_check_name(name);
}

static int fail_size(const char *name, uint64_t bytes)
{
	char fix[96];

	snprintf(fix, sizeof(fix), "use --memory %" PRIu64 "MiB or more, plus space for growth",
		 bytes / MIB + 1);
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_SOURCE_UNUSABLE, fix,
			   "the data of %s needs %" PRIu64 "MiB, which exceeds --memory", name,
			   bytes / MIB + 1);
}

/* ---- download -------------------------------------------------------------------------------- */

/* Returns the first line of the reply to SYNC, without its line end. Empty lines are keepalives. */
static bool receive_line(struct redis_link *l, char *line, size_t capacity)
{
	size_t bytes = 0;
	char c;

	while (redis_link_receive(l, &c, 1) == 1) {
		if (c == '\n' && bytes != 0)
			break;
		if (c != '\r' && c != '\n' && bytes + 1 < capacity)
			line[bytes++] = c;
	}
	line[bytes] = '\0';
	return !l->rc;
}

static bool ends_with(int fd, uint64_t bytes, const char *mark)
{
	char last[MARK_BYTES];

	return bytes >= MARK_BYTES &&
	       pread(fd, last, MARK_BYTES, (off_t)(bytes - MARK_BYTES)) == MARK_BYTES &&
	       memcmp(last, mark, MARK_BYTES) == 0;
}

static int fail_refused(const struct redis_link *l, const char *line)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_SOURCE_UNUSABLE,
			   "grant the user +sync +psync +replconf +info, or export an RDB file and "
			   "load that",
			   "%s refused to send its data: %s", l->url.shown,
			   line + (line[0] != '\0'));
}

/* The reply to PSYNC is "+FULLRESYNC ID OFFSET". */
static int receive_offset(struct redis_link *l, uint64_t *ret_offset)
{
	char line[256];

	if (!receive_line(l, line, sizeof(line)))
		return l->rc;
	return strncmp(line, "+FULLRESYNC ", 12) == 0 &&
			       args_u64(strrchr(line, ' ') + 1, ret_offset)
		       ? CTL_EXIT_OK
		       : fail_refused(l, line);
}

/* The data has a given length, or ends with a mark after which the server waits for an ACK. */
static int receive_data(struct redis_link *l, int fd, uint64_t memory_bytes)
{
	static char data[65536];
	uint64_t bytes = 0, total = UINT64_MAX;
	char line[256];

	if (!receive_line(l, line, sizeof(line)))
		return l->rc;
	bool has_mark = strncmp(line, "$EOF:", 5) == 0 && strlen(line) == 5 + MARK_BYTES;

	if (!has_mark && (line[0] != '$' || !args_u64(line + 1, &total)))
		return fail_refused(l, line);
	while (has_mark ? !ends_with(fd, bytes, line + 5) : bytes < total) {
		size_t n = redis_link_receive(l, data, min_u64(sizeof(data), total - bytes));

		if (n == 0)
			return l->rc;
		if (write(fd, data, n) != (ssize_t)n)
			return rdb_server_fail_temporary();
		bytes += n;
		if (bytes > memory_bytes + MARK_BYTES)
			return fail_size(l->url.shown, has_mark ? bytes : total);
	}
	if (ftruncate(fd, (off_t)(bytes - (has_mark ? MARK_BYTES : 0))) < 0 ||
	    lseek(fd, 0, SEEK_SET) < 0)
		return rdb_server_fail_temporary();
	return CTL_EXIT_OK;
}

/* A server that does not know an option rejects it, which is harmless. */
static bool set_option(struct redis_link *l, const char *name, const char *value)
{
	redis_link_send(l, "REPLCONF %s %s", name, value);
	return redis_link_read(l) != NULL;
}

static bool introduce(struct redis_link *l, const char *version, bool follows)
{
	return set_option(l, "capa", "eof") && (follows || set_option(l, "rdb-only", "1")) &&
	       (!version[0] || set_option(l, "version", version));
}

int rdb_source_fetch(struct redis_link *l, const char *version, int fd)
{
	if (!introduce(l, version, false))
		return l->rc;
	redis_link_send(l, "SYNC");
	return receive_data(l, fd, INT64_MAX);
}

bool rdb_source_connect(const struct ctl_call *call, struct redis_link *l, struct redis_info *info)
{
	redis_link_take_options(l, call);
	l->timeout_ms = TIMEOUT_MS;
	l->rc = redis_url_parse(args_option(call, "from"), &l->url);
	return redis_link_open(l) && redis_info_refresh(info, l);
}

int rdb_source_read_activity(const struct ctl_call *call, bool is_quiet,
			     struct redis_activity *ret_activity)
{
	struct redis_link l = { .is_quiet = is_quiet };
	struct redis_info info = { 0 };

	if (rdb_source_connect(call, &l, &info))
		*ret_activity = redis_activity_of(&info);
	free(info.text);
	redis_link_close(&l);
	return l.rc;
}

/*
 * A replica may lack acknowledged writes at the cutover. Its stream also starts without a SELECT,
 * so a converted snapshot or an export would apply the writes to database 0.
 */
static bool require_primary(struct redis_link *l, const struct redis_info *info)
{
	if (redis_info_field(info, "master_host").bytes > 0)
		l->rc = output_fail(
			CTL_EXIT_FAILED, ERROR_HOSTED_SOURCE_UNUSABLE, "name its primary in --from",
			"--follow needs a primary, but %s is a replica of %.*s", l->url.shown,
			TEXT_SHOWN(redis_info_field(info, "master_host")));
	return !l->rc;
}

/* Valkey 9 introduced both a new format and the conversion to an older one. */
static bool converts_data(const struct redis_info *source, const char *version)
{
	struct text rest = redis_info_field(source, "valkey_version");
	int64_t major = 0;

	return text_integer(text_split(&rest, '.'), &major) && major >= 9 &&
	       major > strtol(version, NULL, 10);
}

/*
 * Requests a snapshot as the replica `program` would. Valkey writes the format of the version that
 * a replica announces, or else that of Redis 7.2, and disconnects if the data does not fit it.
 */
static int download(struct rdb_source *s, const struct ctl_call *call, struct redis_link *l, int fd,
		    const char *program, uint64_t memory_bytes)
{
	char version[RDB_SERVER_VERSION_BYTES];
	struct redis_info info = { 0 };

	rdb_server_valkey_version(program, version);
	bool ok = rdb_source_connect(call, l, &info) && (!s->stream || require_primary(l, &info));
	bool converts = ok && converts_data(&info, version);

	if (ok) {
		s->release = redis_info_release(&info);
		s->copied = redis_activity_of(&info);
	}
	free(info.text);
	if (!ok || !introduce(l, version, s->stream != NULL))
		return l->rc;
	output_note("copying the data of %s%s", l->url.shown,
		    s->stream ? "" : "; later writes to it are not included");
	redis_link_send(l, s->stream ? "PSYNC ? -1" : "SYNC");
	int rc = s->stream ? receive_offset(l, &s->offset) : CTL_EXIT_OK;

	rc = rc ? rc : receive_data(l, fd, memory_bytes);
	if (converts && l->rc == CTL_EXIT_UNREACHABLE)
		output_note(
			"the source also disconnects if its data, such as a hash field with a TTL, "
			"needs a newer server than the nodes have; if its log reports \"Can't "
			"store key\", install its release of Valkey on all nodes");
	return rc;
}

/* ---- validation ------------------------------------------------------------------------------ */

static int check_contents(const struct redis_info *info, const char *name, uint64_t memory_bytes)
{
	struct redis_database db;
	uint64_t keys = 0;
	int64_t used = 0, empty = 0, expired;

	if (redis_info_database(info, RDB_SOURCE_DATABASES, &db))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_HOSTED_SOURCE_UNUSABLE,
			"move those keys with SWAPDB or MOVE, or delete them",
			"%s has keys in database %u, but a hosted database has only 0 to %u", name,
			db.number, RDB_SOURCE_DATABASES - 1);
	/* An empty hosted server needs 1 MiB, but this one has 4,096 databases. */
	(void)text_integer(redis_info_field(info, "used_memory"), &used);
	(void)text_integer(redis_info_field(info, "used_memory_startup"), &empty);
	used = max_i64(used - empty, 0) + MIB;
	if ((uint64_t)used > memory_bytes)
		return fail_size(name, (uint64_t)used);
	for (uint32_t from = 0; redis_info_database(info, from, &db); from = db.number + 1)
		keys += db.keys;
	if (text_integer(redis_info_field(info, "rdb_last_load_keys_expired"), &expired) &&
	    expired > 0)
		output_note("%" PRId64 " keys in the file have expired by this machine's clock",
			    expired);
	output_note("loading %" PRIu64 " keys", keys);
	return CTL_EXIT_OK;
}

/* The nodes' servers check the format's version, so they get a file in their own format. */
static int convert(struct rdb_source *s, struct redis_link *l, const struct redis_info *info)
{
	char version[RDB_SERVER_VERSION_BYTES];

	snprintf(version, sizeof(version), "%.*s",
		 TEXT_SHOWN(redis_info_field(info, "valkey_version")));
	s->fd = rdb_server_temporary_file();
	s->modified.tv_sec = 0;
	return s->fd < 0 ? rdb_server_fail_temporary() : rdb_source_fetch(l, version, s->fd);
}

static int inspect(struct rdb_source *s, const struct rdb_server *server, struct redis_link *l,
		   uint64_t memory_bytes)
{
	struct redis_info info = { 0 };
	struct stat st;
	int rc = redis_link_open(l) && redis_info_refresh(&info, l)
			 ? check_contents(&info, l->url.shown, memory_bytes)
			 : l->rc;

	if (!rc && server->is_relaxed)
		rc = convert(s, l, &info);
	else if (!rc)
		s->fd = fcntl(server->data, F_DUPFD_CLOEXEC, 0);
	free(info.text);
	redis_link_close(l);
	if (rc)
		return rc;
	if (s->fd < 0 || fstat(s->fd, &st) < 0)
		return rdb_server_fail_temporary();
	s->bytes = (uint64_t)st.st_size;
	if (s->modified.tv_sec == 0) /* this is a private copy */
		s->modified = st.st_mtim;
	return s->bytes > memory_bytes ? fail_size(l->url.shown, s->bytes) : CTL_EXIT_OK;
}

static int validate(struct rdb_source *s, const char *name, int fd, const char *program,
		    uint64_t memory_bytes)
{
	static struct redis_link link = { .timeout_ms = TIMEOUT_MS };
	struct rdb_server server = { .program = program,
				     .is_strict = true,
				     .keeps_expired = s->stream != NULL };
	struct kv_reader reader;
	struct stat st;
	int rc;

	if (kv_reader_open(&reader, fd, NULL, 0) < 0)
		output_no_memory();
	if (reader.start == 0 && fstat(fd, &st) == 0)
		s->modified = st.st_mtim;
	if (foreign_is_rdb((struct cairn_bytes) { reader.buffer, reader.bytes })) {
		rc = rdb_server_start(&server, name, &reader, &link.url);
		if (!rc)
			rc = inspect(s, &server, &link, memory_bytes);
		rdb_server_stop(&server);
	} else {
		rc = output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_SOURCE_UNUSABLE,
				 "specify an uncompressed file such as dump.rdb, or a redis:// URL",
				 "'%s' is not an RDB file", name);
	}
	kv_reader_close(&reader);
	return rc;
}

int rdb_source_open(struct rdb_source *s, const struct ctl_call *call, const char *program,
		    uint64_t memory_bytes)
{
	static struct redis_link link;
	const char *from = args_option(call, "from");
	bool is_url = redis_url_is(from);
	uint32_t unused;
	int fd = is_url ? rdb_server_temporary_file() : user_open(from, &unused), rc = CTL_EXIT_OK;

	*s = (struct rdb_source) { .fd = -1 };
	if (fd < 0)
		return is_url ? rdb_server_fail_temporary()
			      : output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_SOURCE_UNUSABLE,
					    "specify a readable RDB file, or a redis:// URL",
					    "--from '%s': %s", from, strerror(errno));
	if (program && access(program, X_OK) != 0)
		program = NULL;
	if (is_url) {
		s->stream = args_option(call, "follow") ? &link : NULL;
		rc = download(s, call, &link, fd, program, memory_bytes);
		if (!s->stream)
			redis_link_close(&link);
		else if (!rc)
			redis_keepalive_start(&s->keepalive, &link);
	}
	if (!rc)
		rc = validate(s, is_url ? link.url.shown : from, fd, program, memory_bytes);
	if (fd > STDIN_FILENO)
		close(fd);
	return rc;
}

bool rdb_source_is_unchanged(const struct rdb_source *s)
{
	struct stat st;

	return fstat(s->fd, &st) == 0 && (uint64_t)st.st_size == s->bytes &&
	       st.st_mtim.tv_sec == s->modified.tv_sec && st.st_mtim.tv_nsec == s->modified.tv_nsec;
}

void rdb_source_close(struct rdb_source *s)
{
	if (s->fd >= 0)
		close(s->fd);
	s->fd = -1;
	redis_keepalive_stop(&s->keepalive);
	if (s->stream)
		redis_link_close(s->stream);
}
