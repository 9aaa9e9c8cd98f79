/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/certificate.h"

#include <errno.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "mgmt/cli/output.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"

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

int certificate_read(const char *path, const char *key_path, const char **ret_text)
{
	const char *chain = "", *key_text = "", *reason = NULL;
	int rc = read_pem(path, &chain);

	if (!rc && key_path)
		rc = read_pem(key_path, &key_text);
	if (rc)
		return rc;
	*ret_text = key_path ? pool_text("%s\n%s", chain, key_text) : chain;
	X509 *certificate = parse_certificate(*ret_text);
	EVP_PKEY *key = parse_key(*ret_text);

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
	return reason ? fail(path, reason) : CTL_EXIT_OK;
}

int certificate_read_authorities(const char *path, const char **ret_text)
{
	int rc = read_pem(path, ret_text);
	X509 *certificate = rc ? NULL : parse_certificate(*ret_text);

	if (!rc && !certificate)
		rc = fail(path, "the file contains no certificate");
	X509_free(certificate);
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
