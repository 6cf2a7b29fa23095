/* Files in places where others may have put links. */
#include "cli/backup/private.h"

#include "cli/mount/discard.h"

#include <openssl/evp.h>
#include <stdlib.h>

#define LINKS_MAX 40
#define READ_BYTES (1u << 20)

/* --- paths --- */

static bool is_trusted(const struct stat *st)
{
	return st->st_uid == 0 || st->st_uid == geteuid();
}

/* Whoever may write in a directory can move one of root's links there, or give it another name. */
static int read_link(int dir, const char *name, char out[PATH_MAX])
{
	const int fd = openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	struct stat in, link;
	int rc = 0;

	memset(out, 0, PATH_MAX);
	if (fd < 0 || fstat(fd, &link) < 0 || fstat(dir, &in) < 0 || !S_ISLNK(link.st_mode))
		rc = -ENOTDIR;
	else if (!is_trusted(&link) || !is_trusted(&in) ||
	         (in.st_mode & (S_IWGRP | S_IWOTH) && !(in.st_mode & S_ISVTX)))
		rc = -ELOOP;
	else if (readlinkat(fd, "", out, PATH_MAX - 1) < 0)
		rc = -errno;
	shut(fd);
	return rc;
}

/* Takes over `dir`, and goes on by the first part of *rest. */
static int step(int dir, char **rest, unsigned *links)
{
	const size_t len = **rest == '/' ? 1 : strcspn(*rest, "/");
	const char *behind = *rest + len + strspn(*rest + len, "/");
	char *name = mem_printf("%.*s", (int)len, *rest), link[PATH_MAX] = "", *then;
	int next = openat(dir, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (next < 0)
		next = errno != ENOTDIR ? -errno : ++*links > LINKS_MAX ? -ELOOP : read_link(dir, name, link);
	if (link[0])
		next = dir;
	else
		close(dir);
	then = mem_printf("%s%s%s", link, link[0] ? "/" : "", behind);
	mem_free(name);
	mem_free(*rest);
	*rest = then;
	return next;
}

int path_open(const char *path, char **real)
{
	char *rest = mem_printf("%s", path), own[32], found[PATH_MAX] = "";
	int at = open(path[0] == '/' ? "/" : ".", O_PATH | O_CLOEXEC), fd;
	unsigned links = 0;

	at = at < 0 ? -errno : at;
	while (at >= 0 && *rest)
		at = step(at, &rest, &links);
	fd = at < 0 ? at : *path ? dir_open(at, ".") : -ENOENT;
	snprintf(own, sizeof(own), "/proc/self/fd/%d", fd);
	if (fd >= 0 && readlink(own, found, sizeof(found) - 1) < 0) {
		const int rc = -errno;

		close(fd);
		fd = rc;
	}
	*real = mem_printf("%s", fd < 0 ? path : found);
	mem_free(rest);
	shut(at);
	return fd;
}

const char *path_why(int rc)
{
	if (rc == -ELOOP)
		return "it leads through a symbolic link that another user may have made, or through too many; "
		       "give the path without links";
	return err_text(rc);
}

/* --- directories --- */

int dir_make(int dir, const char *name)
{
	return mkdirat(dir, name, 0700) < 0 && errno != EEXIST ? -errno : dir_open(dir, name);
}

int dir_remove(int dir, const char *name)
{
	const int fd = dir_open(dir, name);
	struct names names = {0};
	int rc = fd < 0 ? fd : names_read(fd, &names);

	for (unsigned i = 0; i < names.n; i++)
		if (discard_at(fd, names.entry[i]->d_name, 0) < 0)
			rc = -errno;
	names_free(&names);
	shut(fd);
	return rc == 0 && discard_at(dir, name, AT_REMOVEDIR) < 0 ? -errno : rc;
}

/* --- files --- */

/* A file system's EBADMSG would be taken for that of damaged tables. */
int plain_write(int dir, const char *name, struct span text)
{
	char *part = mem_printf("%s" PART_ENDING, name);
	int fd, rc;

	(void)discard_at(dir, part, 0);
	fd = openat(dir, part, O_WRONLY | O_CREAT | O_EXCL | OPEN_FILE, 0600);
	rc = fd < 0 ? -errno : write_all(fd, text.p, text.len, 0);
	if (rc == 0)
		rc = file_commit(fd, dir, part, name);
	if (rc < 0)
		(void)discard_at(dir, part, 0);
	shut(fd);
	mem_free(part);
	return rc < 0 ? rc : dir_sync(dir);
}

int plain_touch(int dir, const char *name, const char *like)
{
	int fd = openat(dir, name, O_RDWR | O_CREAT | O_EXCL | OPEN_FILE, 0600);
	struct stat st;

	if (fd >= 0 && geteuid() == 0 && fstatat(dir, like, &st, AT_SYMLINK_NOFOLLOW) == 0)
		(void)!fchown(fd, st.st_uid, st.st_gid);
	if (fd < 0 && errno == EEXIST) {
		if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISREG(st.st_mode))
			return -EMEDIUMTYPE;
		fd = openat(dir, name, O_RDWR | OPEN_FILE);
	}
	return fd < 0 ? -errno : fd;
}

/* From the disk, and not from what the kernel remembers of it. */
int plain_measure(int dir, const char *name, struct stored *out)
{
	const int fd = plain_open(dir, name);
	uint8_t *bytes, *digest = arena_alloc(ctl_arena(), TLS_DIGEST_BYTES);
	EVP_MD_CTX *sum;
	ssize_t n;
	int rc;

	if (fd < 0)
		return fd;
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	bytes = mem_new(READ_BYTES);
	sum = EVP_MD_CTX_new();
	CHECK(sum && EVP_DigestInit_ex(sum, EVP_sha256(), NULL));
	for (out->bytes = 0; (n = read(fd, bytes, READ_BYTES)) > 0; out->bytes += (uint64_t)n)
		CHECK(EVP_DigestUpdate(sum, bytes, (size_t)n));
	rc = n < 0 ? -errno : 0;
	CHECK(EVP_DigestFinal_ex(sum, digest, NULL));
	out->sha256 = (struct span){digest, TLS_DIGEST_BYTES};
	EVP_MD_CTX_free(sum);
	mem_free(bytes);
	close(fd);
	return rc;
}
