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
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/os/saved_text.h"

#define TIMEOUT_S	    600 /* FLUSHALL can take minutes */
#define DEPTH_MAX	    16u
#define BYTES_MAX	    (64 << 20)
#define PASSWORD_BYTES_MAX  1024u
#define PASSWORD_BYTES_TEXT "1024"
#define PASSWORD_LINE_BYTES (PASSWORD_BYTES_MAX + 5) /* with a byte order mark and CRLF */

struct answer {
	FILE *in;
	bool prints; /* print each element on a line while parsing */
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

/* Connect to the first gateway that accepts. */
static int find_gateway(const struct ctl_call *call, FILE **ret_stream)
{
	json_t *sockets, *answers;
	const json_t *answer;
	uint32_t answered;
	int rc = ask_sockets(call, &sockets), fd = -1;
	size_t i;

	if (rc)
		return rc;
	answers = ask_all(sockets, CTL_PATH_STATUS, &answered);
	json_array_foreach(answers, i, answer)
	{
		const char *path =
			ask_text(json_object_get(answer, CTL_FIELD_REDIS), "operator_socket", NULL);

		fd = fd < 0 && path ? connect_to(path) : fd;
	}
	json_decref(answers);
	json_decref(sockets);
	if (answered == 0)
		return ask_fail_silent(call);
	*ret_stream = fd >= 0 ? fdopen(fd, "r+") : NULL;
	return fd >= 0 ? CTL_EXIT_OK
		       : output_fail(CTL_EXIT_UNREACHABLE, ERROR_NO_GATEWAY,
				     "set [redis] listen and run 'systemctl reload cairn'; if it "
				     "is already set, check cairnctl health",
				     "no Redis gateway is running on this machine");
}

static json_t *element(const struct answer *a, const char *data, size_t bytes, json_t *otherwise)
{
	if (a->prints) {
		kv_print_value((struct cairn_bytes) { data, bytes });
		fputc('\n', stdout);
	}
	return otherwise ? otherwise : kv_text(data, bytes);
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

/* Fills `password` from --password-file, or leaves it empty if that option is absent. */
static int read_password(const struct ctl_call *call, char password[PASSWORD_LINE_BYTES + 1])
{
	const char *path = args_option(call, "password-file");
	ssize_t bytes;

	if (!path)
		return CTL_EXIT_OK;
	if (!args_option(call, "hosted") &&
	    (call->argument_count < 3 || strcasecmp(call->argument[0], "acl") != 0 ||
	     strcasecmp(call->argument[1], "setuser") != 0))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_REDIS_USAGE, "omit the option",
			"--password-file applies only to 'acl setuser NAME' and --hosted");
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
static void send_command(FILE *out, const struct ctl_call *call, const char *password)
{
	fprintf(out, "*%u\r\n", call->argument_count + (password[0] != 0));
	for (unsigned i = 0; i < call->argument_count; i++)
		fprintf(out, "$%zu\r\n%s\r\n", strlen(call->argument[i]), call->argument[i]);
	if (password[0])
		fprintf(out, "$%zu\r\n>%s\r\n", strlen(password) + 1, password);
	(void)fflush(out);
	clearerr(out);
}

int redis_run(const struct ctl_call *call)
{
	struct answer a = { .prints = call->format != CTL_JSON };
	char password[PASSWORD_LINE_BYTES + 1] = "";
	bool is_hosted = args_option(call, "hosted") != NULL;
	int rc = connect_check_options(call);

	signal(SIGPIPE, SIG_IGN);
	if (!rc)
		rc = read_password(call, password);
	if (!rc)
		rc = is_hosted ? connect_to_owner(call, password, &a.in)
			       : find_gateway(call, &a.in);
	if (rc)
		return rc;
	if (!a.in)
		output_no_memory();
	send_command(a.in, call, is_hosted ? "" : password);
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
	fclose(a.in);
	return rc;
}
