/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/redis.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "mgmt/cairnctl/hosted/connect.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/os/saved_text.h"
#include "mgmt/redis/data/call.h"

#define TIMEOUT_S	    600 /* FLUSHALL can take minutes */
#define DEPTH_MAX	    16u
#define BYTES_MAX	    (64 << 20)
#define PASSWORD_BYTES_MAX  1024u
#define PASSWORD_BYTES_TEXT "1024"
#define PASSWORD_LINE_BYTES (PASSWORD_BYTES_MAX + 5) /* with a byte order mark and CRLF */

_Static_assert(PASSWORD_LINE_BYTES < REDIS_PASSWORD_BYTES, "the line needs a terminator");

struct answer {
	FILE *in;
	bool prints; /* print each element on a line while parsing */
	bool is_raw; /* keep the bytes of each string, for a reply that is not printed */
	char *line;
	size_t capacity;
};

static int connect_to(const char *path)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	struct timeval timeout = { .tv_sec = TIMEOUT_S };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	snprintf(address.sun_path, sizeof(address.sun_path), "%.107s", path);
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
	if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	close(fd);
	return -1;
}

int redis_open_gateway(const struct ctl_call *call, struct redis_gateway *ret_gateway)
{
	json_t *sockets;
	int rc = ask_sockets(call, &sockets), fd = -1;

	if (rc)
		return rc;
	const struct status_set *answers = ask_statuses(sockets);
	size_t answered = answers->answered;

	STATUS_SET_FOREACH (answer, answers) {
		const char *path = answer->redis.operator_socket;

		fd = path[0] ? connect_to(path) : -1;
		if (fd < 0)
			continue;
		*ret_gateway = (struct redis_gateway) { fdopen(fd, "r+"),
							json_incref(answer->redis.json) };
		if (!ret_gateway->stream)
			output_no_memory();
		signal(SIGPIPE, SIG_IGN);
		break;
	}
	status_set_free(answers);
	json_decref(sockets);
	if (answered == 0)
		return ask_fail_silent(call);
	return fd >= 0 ? CTL_EXIT_OK
		       : output_fail(CTL_EXIT_UNREACHABLE, ERROR_NO_GATEWAY,
				     "set [redis] listen and run 'systemctl reload cairn'; if it "
				     "is already set, check cairnctl health",
				     "no Redis gateway is running on this machine");
}

void redis_close_gateway(struct redis_gateway *g)
{
	if (g->stream)
		fclose(g->stream);
	json_decref(g->status);
}

static json_t *element(const struct answer *a, const char *data, size_t bytes, json_t *otherwise)
{
	if (a->prints) {
		kv_print_value((struct cairn_bytes) { data, bytes });
		fputc('\n', stdout);
	}
	if (otherwise)
		return otherwise;
	return a->is_raw ? json_stringn_nocheck(data, bytes) : kv_text(data, bytes);
}

static json_t *read_bulk(const struct answer *a, size_t bytes)
{
	char *data = malloc(bytes + 2);
	json_t *read = data && fread(data, 1, bytes + 2, a->in) == bytes + 2
			       ? element(a, data, bytes, NULL)
			       : NULL;

	free(data);
	return read;
}

/* Returns NULL if the reply is truncated or is an error, which is then in a->line. */
static json_t *read_reply(struct answer *a, uint32_t depth)
{
	ssize_t bytes = getline(&a->line, &a->capacity, a->in);

	if (bytes < 3 || depth > DEPTH_MAX || (a->line[0] == '-' && depth == 0))
		return NULL;
	long long number = strtoll(a->line + 1, NULL, 10);

	if (a->line[0] != '$' && a->line[0] != '*')
		return element(a, a->line + 1, (size_t)bytes - 3,
			       a->line[0] == ':' ? json_integer(number) : NULL);
	if (number < 0)
		return element(a, "", 0, json_null());
	if (a->line[0] == '$')
		return number <= BYTES_MAX ? read_bulk(a, (size_t)number) : NULL;
	json_t *array = json_array();

	while (number-- > 0 && json_array_append_new(array, read_reply(a, depth + 1)) == 0)
		continue;
	if (number < 0)
		return array;
	json_decref(array);
	return NULL;
}

static int fail_reply(const char *line)
{
	static const struct {
		const char *kind;
		enum ctl_exit code;
	} kinds[] = { { "-UNKNOWN ", CTL_EXIT_UNKNOWN },
		      { "-CLUSTERDOWN ", CTL_EXIT_UNREACHABLE },
		      { "-TRYAGAIN ", CTL_EXIT_UNREACHABLE },
		      { "-", CTL_EXIT_FAILED } };

	for (size_t i = 0; line && i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (strncmp(line, kinds[i].kind, strlen(kinds[i].kind)) == 0)
			return output_fail(kinds[i].code, ERROR_REDIS_REPLY,
					   strstr(line, "use a hosted database")
						   ? "pass --hosted NAME, after cairnctl hosted "
						     "create if there is none"
						   : NULL,
					   "%.*s", (int)strcspn(line + 1, "\r\n"), line + 1);
	return output_fail(CTL_EXIT_UNKNOWN, ERROR_REDIS_NO_RESPONSE,
			   "check cairnctl health, and verify the result before retrying",
			   "the server did not respond; the command may have been executed");
}

/* Reads the first line into `line`, without its line end. Returns its length, or -1 with errno. */
static ssize_t read_line(const char *path, char *line, size_t capacity)
{
	uint32_t unused;
	int fd = user_open(path, &unused), error;
	ssize_t count = fd < 0 ? -1 : 1;
	size_t bytes = 0;

	while (count > 0 && bytes < capacity) {
		count = TEMP_FAILURE_RETRY(read(fd, line + bytes, 1));
		if (count > 0 && line[bytes] == '\n')
			break;
		bytes += count > 0;
	}
	error = count < 0 ? user_errno(errno) : count == 0 ? user_errno(0) : 0;
	if (fd > STDIN_FILENO)
		close(fd);
	errno = error;
	return error ? -1 : (ssize_t)(bytes - (bytes > 0 && line[bytes - 1] == '\r'));
}

/* Removes a byte order mark. Returns NULL, or why the line is not the password that it shows. */
static const char *check_password(char *line, size_t bytes)
{
	size_t mark = saved_text_mark_bytes(line);

	if (saved_text_is_utf16(line, bytes))
		return "the file is in UTF-16; save it as UTF-8";
	bytes -= mark;
	memmove(line, line + mark, bytes + 1);
	if (bytes == 0 || bytes > PASSWORD_BYTES_MAX || strlen(line) != bytes)
		return "the first line must be 1 to " PASSWORD_BYTES_TEXT " bytes of text";
	if (saved_text_blank_bytes(line) != 0 || saved_text_trimmed_bytes(line) != bytes)
		return "the password starts or ends with white space; remove it";
	return strchr(line, '\r') ? "the first line contains a carriage return" : NULL;
}

static int check_password_option(const struct ctl_call *call)
{
	bool sets_user = call->argument_count >= 3 && strcasecmp(call->argument[0], "acl") == 0 &&
			 strcasecmp(call->argument[1], "setuser") == 0;

	if (!args_option(call, "password-file") || args_option(call, "hosted") || sets_user)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_REDIS_USAGE, "omit the option",
			   "--password-file applies only to 'acl setuser NAME' and --hosted");
}

int redis_read_password(const struct ctl_call *call, char password[REDIS_PASSWORD_BYTES])
{
	const char *path = args_option(call, "password-file");
	ssize_t bytes;

	if (!path)
		return CTL_EXIT_OK;
	bytes = read_line(path, password, PASSWORD_LINE_BYTES);
	if (bytes < 0)
		return output_fail(CTL_EXIT_FAILED, ERROR_REDIS_USAGE,
				   "specify a readable file, or - for standard input",
				   "--password-file '%s': %s", path, strerror(errno));
	password[bytes] = 0;
	const char *error = check_password(password, (size_t)bytes);

	if (error)
		return output_fail(CTL_EXIT_USAGE, ERROR_REDIS_USAGE,
				   "correct the file, or generate a password with: cairnctl redis "
				   "acl genpass",
				   "--password-file '%s': %s", path, error);
	return CTL_EXIT_OK;
}

/* A password becomes the last rule of ACL SETUSER. After a failure, no reply arrives. */
static void send_command(FILE *out, const char *const *words, unsigned count, const char *password)
{
	fprintf(out, "*%u\r\n", count + (password[0] != 0));
	for (unsigned i = 0; i < count; i++)
		fprintf(out, "$%zu\r\n%s\r\n", strlen(words[i]), words[i]);
	if (password[0])
		fprintf(out, "$%zu\r\n>%s\r\n", strlen(password) + 1, password);
	(void)fflush(out);
	clearerr(out);
}

int redis_request(struct redis_gateway *g, const char *const *words, json_t **ret_reply)
{
	struct answer a = { .in = g->stream, .is_raw = true };
	unsigned count = 0;

	while (words[count])
		count++;
	send_command(g->stream, words, count, "");
	json_t *reply = read_reply(&a, 0);
	int rc = reply ? CTL_EXIT_OK : fail_reply(a.line);

	free(a.line);
	if (reply && ret_reply)
		*ret_reply = reply;
	else
		json_decref(reply);
	return rc;
}

int redis_read_db(const struct ctl_call *call, uint64_t min, uint8_t *ret_db)
{
	uint64_t db = 0;
	int rc = args_number(call, "db", (struct ctl_range) { min, CALL_DATABASES - 1 }, &db);

	*ret_db = (uint8_t)db;
	return rc;
}

static int select_db(struct redis_gateway *server, uint8_t db)
{
	return redis_request(server, (const char *[]) { "SELECT", pool_text("%u", db), NULL },
			     NULL);
}

int redis_run(const struct ctl_call *call)
{
	struct answer a = { .prints = call->format != CTL_JSON };
	struct redis_gateway server = { 0 };
	char password[REDIS_PASSWORD_BYTES] = "";
	bool is_hosted = args_option(call, "hosted") != NULL;
	int rc = connect_check_options(call);
	uint8_t db = 0;

	signal(SIGPIPE, SIG_IGN);
	if (!rc)
		rc = redis_read_db(call, 0, &db);
	if (!rc)
		rc = check_password_option(call);
	if (!rc)
		rc = redis_read_password(call, password);
	if (!rc)
		rc = is_hosted ? connect_to_owner(call, password, &server.stream)
			       : redis_open_gateway(call, &server);
	if (rc)
		return rc;
	a.in = server.stream;
	if (!a.in)
		output_no_memory();
	if (db != 0 && (rc = select_db(&server, db)) != CTL_EXIT_OK) {
		redis_close_gateway(&server);
		return rc;
	}
	send_command(a.in, call->argument, call->argument_count, is_hosted ? "" : password);
	explicit_bzero(password, sizeof(password));
	json_t *reply = read_reply(&a, 0);

	if (!reply)
		rc = fail_reply(a.line);
	else if (a.prints)
		rc = output_flush();
	else
		rc = output_json("cairn.redis/1", json_pack("{s:O}", "reply", reply));
	json_decref(reply);
	free(a.line);
	redis_close_gateway(&server);
	return rc;
}
