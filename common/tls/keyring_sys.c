#include "common/tls/keyring.h"

#include "common/base/mem.h"
#include "common/tls/openssl.h"

#include <fcntl.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define PART_BYTES_MAX TRUST_BYTES_MAX

/* In the order of reading and writing: the others are judged by the trust. */
static const struct file {
	enum keyring_part part;
	const char *name;
} files[] = {{KEYRING_TRUST, "trust"}, {KEYRING_CERT, "cert.pem"}, {KEYRING_CA_KEY, "ca.pem"}};

void keyring_machine(char out[TLS_MACHINE_BYTES])
{
	char name[256] = "";

	(void)gethostname(name, sizeof(name) - 1);
	tls_machine_set(out, (struct span){(const uint8_t *)name, (uint32_t)strlen(name)});
}

/* --- reading --- */

/* `cert` NULL: the text has only a key. */
static int parse_pem(struct span text, struct tls_key *key, struct tls_cert *cert)
{
	static char no_password[] = ""; /* or OpenSSL would ask for one */
	BIO *in = BIO_new_mem_buf(text.p, (int)text.len);
	EVP_PKEY *pkey = in ? PEM_read_bio_PrivateKey(in, NULL, NULL, no_password) : NULL;
	X509 *x = pkey && cert ? PEM_read_bio_X509(in, NULL, NULL, no_password) : NULL;
	const bool good = key_from_pkey(pkey, key) && (!cert || cert_from_x509(x, cert));

	X509_free(x);
	EVP_PKEY_free(pkey);
	BIO_free(in);
	ERR_clear_error();
	return good ? 0 : ERR_CORRUPT;
}

/* What belongs to another CA is left out: a crash came between two files. */
static int parse(struct keyring *k, enum keyring_part part, struct span bytes)
{
	struct tls_cert cert;
	struct tls_key key;
	int rc;

	if (part == KEYRING_TRUST)
		return trust_decode(bytes, &k->trust);
	if (part == KEYRING_CA_KEY) {
		rc = parse_pem(bytes, &k->ca_key, NULL);
		k->has_ca_key =
			rc == 0 && (k->trust.mode == TLS_OFF || tls_cert_has_key(&k->trust.ca, &k->ca_key));
		return rc;
	}
	rc = parse_pem(bytes, &key, &cert);
	if (rc == 0 && k->trust.version == 0)
		return -ENOKEY; /* without the trust it would forget that TLS is demanded */
	if (rc == 0 && keyring_set_cert(k, &cert, &key) < 0)
		k->cert.len = 0;
	return rc;
}

static int load_file(struct keyring *k, const char *dir, const struct file *f)
{
	char *path = mem_printf("%s/%s", dir, f->name);
	uint8_t *bytes = mem_new(PART_BYTES_MAX);
	const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC); /* a pipe would wait for a writer */
	const ssize_t len = fd < 0 ? -1 : read(fd, bytes, PART_BYTES_MAX);
	const int rc = len < 0 ? -errno : parse(k, f->part, (struct span){bytes, (uint32_t)len});

	if (fd >= 0)
		close(fd);
	OPENSSL_cleanse(bytes, len > 0 ? (size_t)len : 0);
	mem_free(bytes);
	mem_free(path);
	return rc == -ENOENT || rc == -ENOTDIR ? 0 : rc;
}

int keyring_load(struct keyring *k, const char *dir, char *why, size_t why_size)
{
	memset(k, 0, sizeof(*k));
	for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
		const int rc = load_file(k, dir, &files[i]);

		if (rc == 0)
			continue;
		snprintf(why, why_size, "cannot use %s/%s: %s", dir, files[i].name,
		         rc == -ENOKEY ? "the file trust beside it is missing" : err_text(rc));
		memset(k, 0, sizeof(*k));
		return rc;
	}
	return 0;
}

unsigned keyring_salvage(struct keyring *k, const char *dir, const struct trust *spare)
{
	unsigned bad = 0;

	memset(k, 0, sizeof(*k));
	if (load_file(k, dir, &files[0]) < 0 || k->trust.version == 0) {
		memset(&k->trust, 0, sizeof(k->trust));
		if (spare)
			k->trust = *spare;
		bad = KEYRING_TRUST;
	}
	for (unsigned i = 1; i < ARRAY_LEN(files); i++)
		if (load_file(k, dir, &files[i]) < 0)
			bad |= files[i].part;
	return bad;
}

/* --- writing --- */

/* Returns the length. */
static int print_pem(const struct tls_key *key, const struct tls_cert *cert, uint8_t out[PART_BYTES_MAX])
{
	BIO *text = BIO_new(BIO_s_secmem());
	EVP_PKEY *pkey = key_to_pkey(key);
	X509 *x = cert ? cert_to_x509(cert) : NULL;
	const bool good = text && pkey && PEM_write_bio_PrivateKey(text, pkey, NULL, NULL, 0, NULL, NULL) &&
	                  (!cert || (x && PEM_write_bio_X509(text, x)));
	const int len = good ? BIO_read(text, out, PART_BYTES_MAX) : 0;

	X509_free(x);
	EVP_PKEY_free(pkey);
	BIO_free(text);
	ERR_clear_error();
	return len > 0 ? len : -EIO;
}

/* Returns the length; 0: there is no such part. */
static int print(const struct keyring *k, enum keyring_part part, uint8_t out[PART_BYTES_MAX])
{
	if (part == KEYRING_TRUST)
		return k->trust.version ? (int)trust_encode(&k->trust, out) : 0;
	if (part == KEYRING_CERT)
		return k->cert.len > 0 ? print_pem(&k->key, &k->cert, out) : 0;
	return k->has_ca_key ? print_pem(&k->ca_key, NULL, out) : 0;
}

/* Root writes for servers that run as another user. */
static int give(int fd, const struct stat *owner)
{
	if (geteuid() != 0 || owner->st_uid == 0)
		return 0;
	return fchown(fd, owner->st_uid, owner->st_gid) < 0 ? -errno : 0;
}

static int replace(int dir, const struct stat *owner, const char *name, const uint8_t *bytes, size_t len)
{
	char aside[32];
	ssize_t written;
	int fd, rc;

	snprintf(aside, sizeof(aside), "%s.new", name);
	(void)unlinkat(dir, aside, 0);
	fd = openat(dir, aside, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	written = write(fd, bytes, len);
	rc = written < 0 ? -errno : (size_t)written < len ? -ENOSPC : give(fd, owner);
	if (rc == 0 && (fsync(fd) < 0 || renameat(dir, aside, dir, name) < 0))
		rc = -errno;
	close(fd);
	return rc;
}

static int save_file(const struct keyring *k, int dir, const struct stat *owner, const struct file *f)
{
	uint8_t *bytes = mem_new(PART_BYTES_MAX);
	const int len = print(k, f->part, bytes);
	int rc = len;

	if (len > 0)
		rc = replace(dir, owner, f->name, bytes, (size_t)len);
	else if (len == 0 && unlinkat(dir, f->name, 0) < 0 && errno != ENOENT)
		rc = -errno;
	OPENSSL_cleanse(bytes, len > 0 ? (size_t)len : 0);
	mem_free(bytes);
	return rc == 0 && fsync(dir) < 0 ? -errno : rc;
}

/* Returns its descriptor. */
static int open_dir(const char *path, struct stat *owner)
{
	int dir, parent, rc;

	if (mkdir(path, 0700) < 0 && errno != EEXIST)
		return -errno;
	dir = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (dir < 0)
		return -errno;
	parent = openat(dir, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	rc = parent < 0 || fstat(parent, owner) < 0 || fsync(parent) < 0 ? -errno : give(dir, owner);
	if (parent >= 0)
		close(parent);
	if (rc < 0)
		close(dir);
	return rc < 0 ? rc : dir;
}

int keyring_save(const struct keyring *k, unsigned parts, const char *path, char *why, size_t why_size)
{
	struct stat owner;
	const int dir = open_dir(path, &owner);
	int rc = MIN(dir, 0);

	if (rc == 0)
		(void)flock(dir, LOCK_EX); /* two commands would write the same file aside */
	for (unsigned i = 0; rc == 0 && i < ARRAY_LEN(files); i++)
		if (parts & files[i].part)
			rc = save_file(k, dir, &owner, &files[i]);
	if (dir >= 0)
		close(dir);
	if (rc < 0)
		snprintf(why, why_size, "cannot write to %s: %s", path, err_text(rc));
	return rc;
}
