#include "access-server/nbd/sockets.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "access-server/nbd/peers.h"
#include "common/base/descriptors.h"
#include "common/config/config.h"
#include "common/tls/digest.h"
#include "common/wire/external/nbd_protocol.h"

#define HASH_BYTES 12
#define NOTES "writers"
#define NOTE_BYTES (2 * 21 + SOCKET_NAME_BYTES)
#define BACKLOG 128

static_assert(sizeof(NBD_IMAGE_SOCKET) + 2 * HASH_BYTES == SOCKET_NAME_BYTES, "with its NUL");
static_assert(CONFIG_NBD_DIRECTORY_MAX + SOCKET_NAME_BYTES <= NBD_SOCKET_PATH_BYTES, "every path fits");

static DIR *list(int dir)
{
	const int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *entries = fd < 0 ? NULL : fdopendir(fd);

	if (fd >= 0 && !entries)
		close(fd);
	return entries;
}

/* --- notes --- */

static const char *note_name(struct nbd_process p, const char *export, char out[NOTE_BYTES])
{
	char image[SOCKET_NAME_BYTES];

	socket_name(export, image);
	snprintf(out, NOTE_BYTES, "%" PRIu64 "-%" PRIu64 "-%s", p.pid, p.started, image);
	return out;
}

int note_add(const struct sockets *s, struct nbd_process p, const char *export)
{
	char name[NOTE_BYTES];
	const int fd = openat(s->notes, note_name(p, export, name), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return -errno;
	close(fd);
	return 0;
}

void note_remove(const struct sockets *s, struct nbd_process p, const char *export)
{
	char name[NOTE_BYTES];

	(void)unlinkat(s->notes, note_name(p, export, name), 0);
}

bool note_exists(const struct sockets *s, struct nbd_process p, const char *export)
{
	char name[NOTE_BYTES];

	return faccessat(s->notes, note_name(p, export, name), F_OK, 0) == 0;
}

static void prune_notes(const struct sockets *s)
{
	DIR *entries = list(s->notes);
	const struct dirent *e;
	struct nbd_process p;

	while (entries && (e = readdir(entries)))
		if (sscanf(e->d_name, "%" SCNu64 "-%" SCNu64 "-", &p.pid, &p.started) == 2 && !peer_lives(p))
			(void)unlinkat(s->notes, e->d_name, 0);
	if (entries)
		closedir(entries);
}

/* --- the directory --- */

static int open_dir(int at, const char *path, mode_t mode)
{
	if (mkdirat(at, path, mode) == 0 ? fchmodat(at, path, mode, 0) < 0 : errno != EEXIST)
		return -1;
	return openat(at, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static int fail(const struct sockets *s, char *why, size_t why_size, const char *reason)
{
	const int rc = -errno;

	snprintf(why, why_size, "nbd_directory %s: %s", s->path, reason ? reason : err_text(rc));
	return rc;
}

/* The lock is one of fcntl(2), which no child of the server inherits. */
int sockets_open(struct sockets *s, char *why, size_t why_size)
{
	struct stat st;

	s->dir = open_dir(AT_FDCWD, s->path, 0755);
	if (s->dir < 0 || fstat(s->dir, &st) < 0)
		return fail(s, why, why_size, NULL);
	errno = EPERM;
	if (st.st_uid != geteuid() || st.st_mode & (S_IWGRP | S_IWOTH))
		return fail(s, why, why_size, "other users than the server's can write there");
	s->lock = openat(s->dir, "lock", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (s->lock < 0)
		return fail(s, why, why_size, NULL);
	if (fcntl(s->lock, F_SETLK, &(struct flock){.l_type = F_WRLCK}) < 0)
		return fail(s, why, why_size, "another access server uses it, and each needs its own");
	s->notes = open_dir(s->dir, NOTES, 0700);
	if (s->notes < 0)
		return fail(s, why, why_size, NULL);
	prune_notes(s);
	return 0;
}

void sockets_close(struct sockets *s)
{
	const int fds[] = {s->dir, s->notes, s->lock};

	for (unsigned i = 0; i < ARRAY_LEN(fds); i++)
		if (fds[i] >= 0)
			close(fds[i]);
	s->dir = s->notes = s->lock = -1;
}

/* --- sockets --- */

/* A guest must not find another export with the same hash. */
void socket_name(const char *export, char name[SOCKET_NAME_BYTES])
{
	uint8_t hash[TLS_DIGEST_BYTES];
	char *at = stpcpy(name, NBD_IMAGE_SOCKET);

	tls_digest((struct span){(const uint8_t *)export, (uint32_t)strlen(export)}, hash);
	for (unsigned i = 0; i < HASH_BYTES; i++)
		at += snprintf(at, 3, "%02x", hash[i]);
}

static struct sockaddr_un address_of(const struct sockets *s, const char *name)
{
	struct sockaddr_un a = {.sun_family = AF_UNIX};

	snprintf(a.sun_path, sizeof(a.sun_path), "%s/%s", s->path, name);
	return a;
}

static bool let_in(const struct sockets *s, const char *name)
{
	return (!s->has_group || fchownat(s->dir, name, (uid_t)-1, s->group, 0) == 0) &&
	       fchmodat(s->dir, name, s->has_group ? 0660 : 0600, 0) == 0;
}

int socket_listen(const struct sockets *s, const char *name)
{
	const struct sockaddr_un a = address_of(s, name);
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int rc;

	if (fd < 0)
		return -errno;
	socket_remove(s, name);
	if (bind(fd, (const struct sockaddr *)&a, sizeof(a)) == 0 && let_in(s, name) &&
	    listen(fd, BACKLOG) == 0)
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

bool socket_is_there(const struct sockets *s, const char *name)
{
	struct stat st;

	return fstatat(s->dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISSOCK(st.st_mode);
}

void socket_remove(const struct sockets *s, const char *name)
{
	(void)unlinkat(s->dir, name, 0);
}

/* --- what the keeper holds. A socket that a crash loses here is made again from the directory --- */

static bool take_stored(const struct sockets *s, int fd[DESCRIPTORS_MAX], unsigned *n)
{
	char byte;

	return s->store[1] >= 0 && descriptors_receive(s->store[1], &byte, 1, fd, n) > 0;
}

void sockets_keep(const struct sockets *s, const int *fd, unsigned n)
{
	int old[DESCRIPTORS_MAX];
	unsigned olds;

	while (take_stored(s, old, &olds))
		while (olds > 0)
			close(old[--olds]);
	for (unsigned i = 0; i < n && s->store[0] >= 0; i += DESCRIPTORS_MAX)
		(void)!descriptors_send(s->store[0], "s", 1, fd + i, MIN(n - i, (unsigned)DESCRIPTORS_MAX));
}

/* False if its file is not among these, as after a change of nbd_directory. */
static bool adopt(const struct sockets *s, int fd, struct socket_file *file, unsigned files)
{
	struct sockaddr_un is = {0};
	socklen_t len = sizeof(is) - 1;

	(void)getsockname(fd, (struct sockaddr *)&is, &len);
	for (struct socket_file *f = file; f < file + files; f++) {
		const struct sockaddr_un wanted = address_of(s, f->name);

		if (f->fd < 0 && strcmp(is.sun_path, wanted.sun_path) == 0 && let_in(s, f->name)) {
			f->fd = fd;
			return true;
		}
	}
	return false;
}

unsigned sockets_resume(const struct sockets *s, struct socket_file out[NBD_SOCKETS_MAX])
{
	DIR *entries = list(s->dir);
	int fd[DESCRIPTORS_MAX];
	const struct dirent *e;
	unsigned n = 1, fds;

	out[0] = (struct socket_file){NBD_COMMON_SOCKET, -1};
	while (entries && n < NBD_SOCKETS_MAX && (e = readdir(entries))) {
		if (strlen(e->d_name) != SOCKET_NAME_BYTES - 1 ||
		    strncmp(e->d_name, NBD_IMAGE_SOCKET, strlen(NBD_IMAGE_SOCKET)) != 0)
			continue;
		memcpy(out[n].name, e->d_name, SOCKET_NAME_BYTES);
		out[n++].fd = -1;
	}
	if (entries)
		closedir(entries);
	while (take_stored(s, fd, &fds))
		for (unsigned i = 0; i < fds; i++)
			if (!adopt(s, fd[i], out, n))
				close(fd[i]);
	for (unsigned i = 0; i < n; i++)
		if (out[i].fd < 0)
			out[i].fd = socket_listen(s, out[i].name);
	return n;
}
