/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_link.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>

#include "mgmt/cli/output.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_signal.h"
#include "replication/core/time_units.h"

#define POLL_MS		100
#define IO_BYTES	16384
#define REPLY_BYTES_MAX (128u << 20) /* a page of SCAN in which every key has the maximum size */

#define FIX_CONNECTION "check the server and the URL (TLS needs rediss://), then try again"
#define FIX_TLS                                                                                    \
	"check that the port uses TLS; pass a private CA with --cacert, and a client certificate " \
	"with --cert and --key"
#define FIX_LOGIN "put USER:PASSWORD@ in the URL, or set CAIRN_REDIS_USER and CAIRN_REDIS_PASSWORD"

bool redis_link_ok(struct redis_link *l)
{
	if (!l->rc && kv_signal_caught())
		l->rc = CTL_EXIT_FAILED;
	return !l->rc;
}

static bool fail(struct redis_link *l, const char *fix, const char *what, const char *reason)
{
	if (redis_link_ok(l))
		l->rc = l->is_quiet ? CTL_EXIT_UNREACHABLE
				    : output_fail(CTL_EXIT_UNREACHABLE, ERROR_SOURCE_UNREACHABLE,
						  fix, "%s: %s: %s", l->url.shown, what, reason);
	return false;
}

static const char *login_fix(const struct redis_link *l)
{
	return l->login_fix ? l->login_fix : FIX_LOGIN;
}

bool redis_link_reject(struct redis_link *l, const char *command, const redisReply *reply)
{
	bool anonymous = redis_link_is_error(reply, "NOAUTH");

	if (!reply || l->rc)
		return false;
	if (!anonymous && !redis_link_is_error(reply, "NOPERM"))
		return fail(l, "check the server, then import again", command,
			    reply->type == REDIS_REPLY_ERROR ? reply->str : "unexpected reply");
	l->rc = output_fail(CTL_EXIT_DENIED, ERROR_SOURCE_DENIED,
			    anonymous ? login_fix(l) : "grant the user ~* +@read +info +select",
			    "%s: %s: %s", l->url.shown, command, reply->str);
	return false;
}

/* ---- transport ---- */

static const char *tls_reason(void)
{
	unsigned long error = ERR_peek_error();
	const char *text = ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error))
						   : ERR_reason_error_string(error);

	return text ? text : "unknown error";
}

static bool fail_stream(struct redis_link *l)
{
	const char *reason = errno ? strerror(errno) : "closed by the server";
	SSL *ssl = NULL;

	if (l->url.tls)
		BIO_get_ssl(l->stream, &ssl);
	if (ssl && SSL_get_verify_result(ssl) != X509_V_OK)
		return fail(l,
			    "pass a private CA with --cacert, and the name in the certificate with "
			    "--server-name",
			    "cannot verify the server's certificate",
			    X509_verify_cert_error_string(SSL_get_verify_result(ssl)));
	return fail(l, ssl ? FIX_TLS : FIX_CONNECTION, "the connection failed",
		    ERR_peek_error() ? tls_reason() : reason);
}

/* Wait until a read or write can be retried. Time spent suspended does not count. */
static bool await_stream(struct redis_link *l)
{
	struct pollfd p = { .fd = l->context->fd,
			    .events = BIO_should_write(l->stream) ? POLLOUT : POLLIN };

	if (!BIO_should_retry(l->stream))
		return fail_stream(l);
	for (uint64_t ms = 0; ms < l->timeout_ms && redis_link_ok(l); ms += POLL_MS)
		if (poll(&p, 1, POLL_MS) > 0)
			return true;
	return fail(l, FIX_CONNECTION, "timed out", "no response within --patience");
}

static void flush(struct redis_link *l)
{
	for (size_t at = 0; at < l->output.bytes && redis_link_ok(l);) {
		errno = 0;
		int n = BIO_write(l->stream, l->output.data + at,
				  (int)min_u64(l->output.bytes - at, IO_BYTES));

		if (n > 0)
			at += (size_t)n;
		else
			await_stream(l);
	}
	l->output.bytes = 0;
}

void redis_link_send(struct redis_link *l, const char *format, ...)
{
	char *command = NULL;
	va_list arguments;

	va_start(arguments, format);
	int bytes = redisvFormatCommand(&command, format, arguments);

	va_end(arguments);
	must(bytes > 0);
	buffer_add(&l->output, (struct text) { (const uint8_t *)command, (size_t)bytes });
	redisFreeCommand(command);
}

/* Queues a RESP header, such as "$5\r\n". */
static void queue_length(struct redis_link *l, char type, size_t length)
{
	uint8_t line[sizeof("$18446744073709551615\r\n")], *end = line + sizeof(line), *at = end;

	*--at = '\n';
	*--at = '\r';
	do
		*--at = (uint8_t)('0' + length % 10);
	while ((length /= 10) != 0);
	*--at = (uint8_t)type;
	buffer_add(&l->output, (struct text) { at, (size_t)(end - at) });
}

/* An import sends several commands for each key, and hiredis allocates memory for each word. */
void redis_link_send_words(struct redis_link *l, int count, const char **words, const size_t *bytes)
{
	queue_length(l, '*', (size_t)count);
	for (int i = 0; i < count; i++) {
		queue_length(l, '$', bytes[i]);
		buffer_add(&l->output, (struct text) { (const uint8_t *)words[i], bytes[i] });
		buffer_add(&l->output, text_of("\r\n"));
	}
}

size_t redis_link_try_receive(struct redis_link *l, void *data, size_t max)
{
	flush(l);
	if (!redis_link_ok(l))
		return 0;
	errno = 0;
	int n = BIO_read(l->stream, data, (int)min_u64(max, INT32_MAX));

	if (n <= 0 && !BIO_should_retry(l->stream))
		fail_stream(l);
	return n > 0 ? (size_t)n : 0;
}

size_t redis_link_receive(struct redis_link *l, void *data, size_t max)
{
	size_t bytes;

	while ((bytes = redis_link_try_receive(l, data, max)) == 0 && !l->rc)
		await_stream(l);
	return bytes;
}

const redisReply *redis_link_read_up_to(struct redis_link *l, size_t bytes_max)
{
	char data[IO_BYTES];
	void *reply = NULL;

	freeReplyObject(l->reply);
	flush(l);
	for (size_t bytes = 0; redis_link_ok(l);) {
		redisReader *reader = l->context->reader;

		if (redisReaderGetReply(reader, &reply) != REDIS_OK)
			fail(l, FIX_CONNECTION, "invalid reply", reader->errstr);
		if (reply || l->rc || bytes > bytes_max)
			break;
		errno = 0;
		int n = BIO_read(l->stream, data, sizeof(data));

		if (n > 0) {
			redisReaderFeed(reader, data, (size_t)n); /* the reader keeps any error */
			bytes += (size_t)n;
		} else {
			await_stream(l);
		}
	}
	l->reply = reply;
	return l->reply;
}

const redisReply *redis_link_read(struct redis_link *l)
{
	const redisReply *reply = redis_link_read_up_to(l, REPLY_BYTES_MAX);

	if (!reply)
		fail(l, "delete keys with extremely long names from the source", "invalid reply",
		     "it exceeds 128 MiB");
	return reply;
}

/* ---- connecting ---- */

/* OpenSSL does not check an empty name, and treats a leading dot as a wildcard. */
int redis_link_check_name(const char *name)
{
	if (!name || (name[0] != '\0' && name[0] != '.'))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_VALUE_INVALID,
			   "specify the host name or address in the server's certificate",
			   "--server-name '%s' is not a host name", name);
}

void redis_link_take_options(struct redis_link *l, const struct ctl_call *call)
{
	l->ca_file = args_option(call, "cacert");
	l->server_name = args_option(call, "server-name");
	l->cert_file = args_option(call, "cert");
	l->key_file = args_option(call, "key");
}

/* Return the name of the file that could not be loaded, or NULL. */
static const char *load_certificates(const struct redis_link *l, SSL_CTX *tls)
{
	const char *key_file = l->key_file ? l->key_file : l->cert_file;

	if (!l->ca_file)
		SSL_CTX_set_default_verify_paths(tls);
	else if (SSL_CTX_load_verify_file(tls, l->ca_file) != 1)
		return l->ca_file;
	if (l->cert_file && SSL_CTX_use_certificate_chain_file(tls, l->cert_file) != 1)
		return l->cert_file;
	if (key_file && SSL_CTX_use_PrivateKey_file(tls, key_file, SSL_FILETYPE_PEM) != 1)
		return key_file;
	return NULL;
}

/* The handshake takes place before the first write. */
static bool add_tls(struct redis_link *l)
{
	const char *name = l->server_name ? l->server_name : l->url.address;
	SSL_CTX *tls = SSL_CTX_new(TLS_client_method());
	SSL *ssl = NULL;

	if (!tls)
		return fail(l, NULL, "cannot initialise TLS", tls_reason());
	const char *unusable = load_certificates(l, tls);

	SSL_CTX_set_min_proto_version(tls, TLS1_2_VERSION);
	SSL_CTX_set_verify(tls, SSL_VERIFY_PEER, NULL);
	BIO *filter = unusable ? NULL : BIO_new_ssl(tls, 1);

	SSL_CTX_free(tls);
	if (!filter)
		return fail(l, "specify readable PEM files", unusable ? unusable : "TLS",
			    tls_reason());
	l->stream = BIO_push(filter, l->stream);
	BIO_get_ssl(filter, &ssl);
	if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) != 1 &&
	    (SSL_set1_host(ssl, name) != 1 || SSL_set_tlsext_host_name(ssl, name) != 1))
		return fail(l, NULL, "invalid host name", tls_reason());
	ERR_clear_error();
	return true;
}

static bool authenticate(struct redis_link *l)
{
	const struct redis_login *login = &l->url.login;

	/* Servers before Redis 6 accept no user name. */
	if (login->user[0] && strcmp(login->user, "default") != 0)
		redis_link_send(l, "AUTH %s %s", login->user, login->password);
	else if (login->password[0])
		redis_link_send(l, "AUTH %s", login->password);
	else
		return true;
	const redisReply *reply = redis_link_read(l);

	if (!reply || reply->type == REDIS_REPLY_STATUS)
		return reply != NULL;
	if (redis_link_is_error(reply, "DENIED") || redis_link_is_error(reply, "ERR max number"))
		return redis_link_reject(l, "AUTH", reply);
	/* Other errors are not printed, because they may quote the command's arguments. */
	l->rc = output_fail(
		CTL_EXIT_DENIED, ERROR_SOURCE_DENIED, login_fix(l),
		"%s: the server rejected the user or password%s", l->url.shown,
		redis_link_is_error(reply, "WRONGPASS") ? "" : ", or does not use passwords");
	return false;
}

bool redis_link_select(struct redis_link *l, uint32_t db)
{
	if (db == l->db)
		return true;
	redis_link_send(l, "SELECT %u", db);
	const redisReply *reply = redis_link_read(l);

	l->db = db;
	return (reply && reply->type == REDIS_REPLY_STATUS) ||
	       redis_link_reject(l, "SELECT", reply);
}

bool redis_link_open(struct redis_link *l)
{
	struct timeval timeout = { (time_t)(l->timeout_ms / MSEC_PER_SEC),
				   (suseconds_t)(l->timeout_ms % MSEC_PER_SEC * USEC_PER_MSEC) };
	uint32_t db = l->db;

	redis_link_close(l);
	if (!redis_link_ok(l))
		return false;
	l->context = l->url.port ? redisConnectWithTimeout(l->url.address, l->url.port, timeout)
				 : redisConnectUnixWithTimeout(l->url.address, timeout);
	must(l->context != NULL);
	if (l->context->err)
		return fail(l, FIX_CONNECTION, "cannot connect", l->context->errstr);
	BIO_socket_nbio(l->context->fd, 1);
	l->stream = BIO_new_socket(l->context->fd, BIO_NOCLOSE);
	must(l->stream != NULL);
	return (!l->url.tls || add_tls(l)) && authenticate(l) && redis_link_select(l, db);
}

void redis_link_close(struct redis_link *l)
{
	freeReplyObject(l->reply);
	BIO_free_all(l->stream);
	redisFree(l->context);
	buffer_free(&l->output);
	l->reply = NULL;
	l->stream = NULL;
	l->context = NULL;
	l->db = 0;
}
