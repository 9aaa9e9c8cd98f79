/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/certificate.h"

#include <errno.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/cli/output.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/redis/net/tls_files.h"

static X509 *parse_certificate(const char *text)
{
	BIO *input = BIO_new_mem_buf(text, -1);
	X509 *certificate = PEM_read_bio_X509(input, NULL, NULL, NULL);

	BIO_free(input);
	return certificate;
}

/* The empty passphrase prevents a prompt. */
static EVP_PKEY *parse_key(const char *text)
{
	BIO *input = BIO_new_mem_buf(text, -1);
	EVP_PKEY *key = PEM_read_bio_PrivateKey(input, NULL, NULL, (void *)"");

	BIO_free(input);
	return key;
}

static int fail(const char *path, const char *reason)
{
	return output_fail(CTL_EXIT_USAGE, ERROR_CERTIFICATE_INVALID,
			   "use PEM files with a valid certificate and its unencrypted private key",
			   "'%s': %s; nothing was changed", path, reason);
}

/* Returns the file from its first PEM block on, which skips a byte order mark. */
static int read_pem(const char *path, const char **ret_text)
{
	const char *text = pool_read_file(path);

	if (!text)
		return fail(path, strerror(errno));
	text = strstr(text, "-----BEGIN ");
	if (!text || !pool_keep(json_string(text)))
		return fail(path, "the file is not in PEM format");
	*ret_text = text;
	return CTL_EXIT_OK;
}

/* Explains the usual mistakes better than OpenSSL does. Returns NULL if there is none. */
static const char *find_mistake(const char *text)
{
	X509 *certificate = parse_certificate(text);
	EVP_PKEY *key = parse_key(text);
	const char *reason = NULL;

	if (!certificate)
		reason = "the file contains no certificate";
	else if (!key)
		reason = "the certificate's private key is missing or encrypted";
	else if (X509_check_private_key(certificate, key) != 1)
		reason = "the private key belongs to another certificate";
	else if (X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0)
		reason = "the certificate has expired";
	X509_free(certificate);
	EVP_PKEY_free(key);
	return reason;
}

/* Returns the path of a file in memory that has the text. The caller closes *ret_fd. */
static const char *path_of_text(const char *text, int *ret_fd)
{
	*ret_fd = memfd_create("pem", MFD_CLOEXEC);
	if (*ret_fd < 0 || write(*ret_fd, text, strlen(text)) != (ssize_t)strlen(text))
		output_no_memory();
	return text[0] ? pool_text("/proc/self/fd/%d", *ret_fd) : "";
}

static SSL_CTX *load(const struct certificate_files *files, struct tls_fault *ret_fault)
{
	int own, authorities;
	const char *path = path_of_text(files->certificate, &own);
	const char *const paths[TLS_FILES] = {
		path, path, path_of_text(files->authorities ? files->authorities : "", &authorities)
	};
	SSL_CTX *context = tls_files_load(paths, ret_fault);

	close(own);
	close(authorities);
	return context;
}

static int check_dates(const char *path, struct tls_validity valid)
{
	int64_t now = time(NULL);

	if (now > valid.until)
		return output_fail(
			CTL_EXIT_USAGE, ERROR_CERTIFICATE_INVALID,
			"remove it from the file, or get the current chain from the "
			"authority",
			"'%s': a certificate of the chain has expired; nothing was changed", path);
	if (now < valid.from)
		return output_fail(
			CTL_EXIT_USAGE, ERROR_CERTIFICATE_INVALID,
			"check this machine's clock, or run the command again later",
			"'%s': a certificate is not valid for another %lld s; nothing was "
			"changed",
			path, (long long)(valid.from - now));
	return CTL_EXIT_OK;
}

int certificate_read(struct certificate_paths paths, struct certificate_files *ret_files)
{
	struct certificate_files files = { .certificate = "" };
	const char *key = "";
	struct tls_fault fault;
	int rc = read_pem(paths.certificate, &files.certificate);

	if (!rc && paths.key)
		rc = read_pem(paths.key, &key);
	if (!rc && paths.authorities)
		rc = read_pem(paths.authorities, &files.authorities);
	if (rc)
		return rc;
	if (paths.key)
		files.certificate = pool_text("%s\n%s", files.certificate, key);
	const char *mistake = find_mistake(files.certificate);

	if (mistake)
		return fail(paths.certificate, mistake);
	SSL_CTX *context = load(&files, &fault);

	if (!context)
		return fail(fault.file == TLS_FILE_CA ? paths.authorities : paths.certificate,
			    fault.reason);
	files.fingerprint = tls_files_fingerprint(SSL_CTX_get0_certificate(context));
	rc = check_dates(paths.certificate, tls_files_validity(context));
	SSL_CTX_free(context);
	if (!rc)
		*ret_files = files;
	return rc;
}

bool certificate_covers(const char *text, const char *name)
{
	X509 *certificate = name && name[0] ? parse_certificate(text) : NULL;
	bool covered = certificate && (X509_check_host(certificate, name, 0, 0, NULL) == 1 ||
				       X509_check_ip_asc(certificate, name, 0) == 1);

	X509_free(certificate);
	return covered;
}
