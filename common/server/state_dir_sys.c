#include "common/server/state_dir.h"

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/log.h"
#include "common/disk/file_system.h"
#include "common/server/dir_lock.h"
#include "common/tls/keyring.h"
#include "common/topology/hint_list.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define IDENTITY_BYTES 128
#define PATH_BYTES (CONFIG_PATH_MAX + 32)

int state_dir_make(const char *path)
{
	char part[sizeof(((struct state_dir *)0)->below)];
	size_t len = strlen(path);

	for (size_t i = 1; i <= len; i++) {
		if (path[i] != '/' && path[i] != '\0')
			continue;
		snprintf(part, sizeof(part), "%.*s", (int)i, path);
		if (mkdir(part, 0750) < 0 && errno != EEXIST)
			return -errno;
	}
	return 0;
}

static int find_dir(const char *path, bool make, char *why, size_t why_size)
{
	int rc = make ? state_dir_make(path) : 0;

	if (rc < 0) {
		snprintf(why, why_size, "cannot make the directory %s: %s", path, err_text(rc));
		return rc;
	}
	if (access(path, R_OK | W_OK | X_OK) < 0) {
		rc = -errno;
		snprintf(why, why_size, "cannot use %s: %s%s", path, err_text(rc),
		         rc == -ENOENT ? "; is its disk mounted? Only a new server's directory is made by "
		                         "--format"
		                       : "; check owner and rights of the directory");
	}
	return rc;
}

/* Left by an earlier, interrupted run, made by the file system, hidden, or its certificate. */
static bool is_ours(const struct state_dir *d, const char *name)
{
	size_t len = strlen(d->path);

	return name[0] == '.' || strcmp(name, "lost+found") == 0 || strcmp(name, "lock") == 0 ||
	       strcmp(name, KEYRING_BELOW) == 0 ||
	       (strlen(d->below) > len && strcmp(name, d->below + len + 1) == 0);
}

/* A new server's directory has to be empty: other files might be taken for the server's, or deleted with
 * them. One that was formatted has an identity. */
static int find_empty(const struct state_dir *d, char *why, size_t why_size)
{
	char identity[sizeof(d->below)];
	struct dirent *e;
	int rc = 0;
	DIR *dir;

	snprintf(identity, sizeof(identity), "%s/identity", d->path);
	if (access(identity, F_OK) == 0)
		return 0;
	dir = opendir(d->path);
	while (dir && rc == 0 && (e = readdir(dir)))
		if (!is_ours(d, e->d_name))
			rc = -ENOTEMPTY;
	if (rc < 0)
		snprintf(why, why_size, "%s holds other files, such as %s: name an empty directory, or one "
		         "that is not there yet", d->path, e->d_name);
	if (dir)
		closedir(dir);
	return rc;
}

/* Without it the server works too, and `distcloud check` tells. */
static void write_in_place(const char *path)
{
	const int rc = file_system_write_in_place(path);

	if (rc < 0)
		log_warn("server.directory", "cannot turn off copy-on-write in %s: %s", path, err_text(rc));
}

static int take_lock(struct state_dir *d, char *why, size_t why_size)
{
	char path[sizeof(d->below)];
	int rc;

	if (d->inherited_lock) {
		d->lock_fd = d->inherited_lock;
		return 0;
	}
	snprintf(path, sizeof(path), "%s/lock", d->path);
	d->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
	if (d->lock_fd < 0) {
		rc = -errno;
		snprintf(why, why_size, "cannot open %s: %s; check owner and rights of the directory",
		         path, err_text(rc));
		return rc;
	}
	rc = dir_lock_take(d->lock_fd, LOCK_EX);
	if (rc == 0)
		return 0;
	if (rc == -EWOULDBLOCK)
		snprintf(why, why_size, "%s is in use by another process; stop that one first, or wait "
		         "until it has ended if it is stopping", d->path);
	else
		snprintf(why, why_size, "cannot lock %s: %s", path, err_text(rc));
	state_dir_leave(d);
	return rc;
}

static int write_synced(const char *path, const void *bytes, size_t len)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640), rc = 0;
	ssize_t n;

	if (fd < 0)
		return -errno;
	n = write(fd, bytes, len);
	if (n != (ssize_t)len)
		rc = n < 0 ? -errno : -ENOSPC;
	if (rc == 0 && fsync(fd) < 0)
		rc = -errno;
	close(fd);
	return rc;
}

static int sync_dir(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = 0;

	if (fd < 0)
		return -errno;
	if (fsync(fd) < 0)
		rc = -errno;
	close(fd);
	return rc;
}

/* Whole or not at all: written aside, then renamed. */
int state_dir_write(const char *dir, const char *name, const void *bytes, size_t len)
{
	char path[PATH_BYTES], aside[PATH_BYTES];
	int rc;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	snprintf(aside, sizeof(aside), "%s/%s.new", dir, name);
	rc = write_synced(aside, bytes, len);
	if (rc == 0 && rename(aside, path) < 0)
		rc = -errno;
	return rc == 0 ? sync_dir(dir) : rc;
}

/* Length of the text in buf, which gets a NUL behind it; a negative errno. */
static int read_identity(const char *path, char buf[IDENTITY_BYTES])
{
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC), rc;

	if (fd < 0)
		return -errno;
	rc = (int)read(fd, buf, IDENTITY_BYTES - 1);
	if (rc < 0)
		rc = -errno;
	else
		buf[rc] = '\0';
	close(fd);
	return rc;
}

/* Its own number, behind the line that names the server. Earlier releases wrote only that line: 0. */
static uint64_t parse_number(const char *text)
{
	static const char word[] = "identity ";
	const char *line = strchr(text, '\n');

	return line && strncmp(line + 1, word, sizeof(word) - 1) == 0
	               ? strtoull(line + sizeof(word), NULL, 16) : 0;
}

static int draw_identity(struct state_dir *d, const char *path, const char *mine, char *why, size_t why_size)
{
	char text[IDENTITY_BYTES];
	int rc = 0;

	while (rc == 0 && d->identity == 0)
		if (getrandom(&d->identity, sizeof(d->identity), 0) != sizeof(d->identity))
			rc = -errno;
	snprintf(text, sizeof(text), "%sidentity %016" PRIx64 "\n", mine, d->identity);
	if (rc == 0)
		rc = state_dir_write(d->path, "identity", text, strlen(text));
	if (rc < 0)
		snprintf(why, why_size, "cannot write %s: %s", path, err_text(rc));
	return rc;
}

static void name_owner(const struct config *c, char out[IDENTITY_BYTES / 2])
{
	snprintf(out, IDENTITY_BYTES / 2, "%s server %" PRIu32 " of cluster %" PRIu64 "\n",
	         config_kind_name(c->kind), c->id, c->cluster);
}

static int check_identity(struct state_dir *d, const struct config *c, char *why, size_t why_size)
{
	char path[sizeof(d->below)], mine[IDENTITY_BYTES / 2], found[IDENTITY_BYTES];
	int rc;

	d->identity = 0;
	snprintf(path, sizeof(path), "%s/identity", d->path);
	name_owner(c, mine);
	rc = read_identity(path, found);
	if (rc == -ENOENT)
		return draw_identity(d, path, mine, why, why_size);
	if (rc < 0) {
		snprintf(why, why_size, "cannot read %s: %s", path, err_text(rc));
		return rc;
	}
	if (strncmp(found, mine, strlen(mine)) == 0) {
		d->identity = parse_number(found);
		return d->identity ? 0 : draw_identity(d, path, mine, why, why_size);
	}
	if (!strstr(found, " of cluster ") || !strchr(found, '\n')) {
		snprintf(why, why_size, "%s is damaged: if the directory is this server's, delete that file",
		         path);
		return ERR_CORRUPT;
	}
	found[strcspn(found, "\n")] = '\0';
	mine[strcspn(mine, "\n")] = '\0';
	snprintf(why, why_size, "%s says that the directory belongs to \"%s\", but this is %s; give each "
	         "server a directory of its own", path, found, mine);
	return -EEXIST;
}

/* The number in the directory, if that is this server's; otherwise 0. *foreign: it names another server. */
static uint64_t stored_identity(const struct config *c, bool *foreign)
{
	char path[PATH_BYTES], mine[IDENTITY_BYTES / 2], found[IDENTITY_BYTES];
	bool own;

	snprintf(path, sizeof(path), "%s/identity", c->directory);
	name_owner(c, mine);
	if (read_identity(path, found) < 0)
		found[0] = '\0';
	own = strncmp(found, mine, strlen(mine)) == 0;
	*foreign = !own && parse_number(found) && strstr(found, " of cluster ");
	return own ? parse_number(found) : 0;
}

int state_dir_check(const struct config *c, char *why, size_t why_size)
{
	const int rc = find_dir(c->directory, false, why, why_size);
	bool foreign;

	if (rc == -ENOENT || (rc == 0 && !stored_identity(c, &foreign))) {
		snprintf(why, why_size,
		         "%s/identity is missing or damaged: put it back, or move the guests, stop "
		         "this server, delete that file, and start it",
		         c->directory);
		return ERR_CORRUPT;
	}
	return rc;
}

static void inherit(struct state_dir *d, const struct config *c, char *why, size_t why_size)
{
	char path[PATH_BYTES], mine[IDENTITY_BYTES / 2];

	d->lock_fd = d->inherited_lock;
	d->identity = d->inherited_identity;
	if (stored_identity(c, &d->foreign) == d->identity)
		return;
	snprintf(path, sizeof(path), "%s/identity", d->path);
	name_owner(c, mine);
	if (d->foreign)
		log_error("server.directory",
		          "%s names another server: this one goes on, but will not start again "
		          "until its own directory is back",
		          path);
	else if (find_dir(d->path, true, why, why_size) < 0 || draw_identity(d, path, mine, why, why_size) < 0)
		log_error("server.directory", "%s; this server goes on without that file", why);
	else
		log_warn("server.directory", "%s was missing or damaged, and is written again", path);
}

int state_dir_take(struct state_dir *d, const struct config *c, const char *below, bool format,
                   char *why, size_t why_size)
{
	int rc;

	d->lock_fd = -1;
	snprintf(d->path, sizeof(d->path), "%s", c->directory);
	snprintf(d->below, sizeof(d->below), "%s%s%s", c->directory, below ? "/" : "",
	         below ? below : "");
	if (d->inherited_lock && d->inherited_identity) {
		inherit(d, c, why, why_size);
		return 0;
	}
	rc = format ? find_empty(d, why, why_size) : 0;
	if (rc == 0)
		rc = find_dir(d->below, format || !below, why, why_size);
	if (rc == 0)
		rc = take_lock(d, why, why_size);
	if (rc < 0)
		return rc;
	if (format && below) {
		write_in_place(d->path);
		write_in_place(d->below);
	}
	rc = check_identity(d, c, why, why_size);
	if (rc < 0)
		state_dir_leave(d);
	return rc;
}

void state_dir_leave(struct state_dir *d)
{
	if (d->lock_fd >= 0)
		close(d->lock_fd);
	d->lock_fd = -1;
}

int state_dir_read_hints(const char *dir, struct hint_list *out)
{
	uint8_t bytes[HINT_LIST_BYTES_MAX + 8];
	char path[PATH_BYTES];
	int fd, n;

	*out = (struct hint_list){0};
	snprintf(path, sizeof(path), "%s/hints", dir);
	fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	n = (int)read(fd, bytes, sizeof(bytes));
	n = n < 0 ? -errno : n;
	close(fd);
	if (n < 0)
		return n;
	if (n >= 8 && get_u64le(bytes + n - 8) == hash64(bytes, (size_t)n - 8) &&
	    hint_list_decode((struct span){bytes, (uint32_t)n - 8}, out) == 0)
		return 0;
	*out = (struct hint_list){0};
	return ERR_CORRUPT;
}

int state_dir_write_hints(const char *dir, const struct hint_list *list)
{
	uint8_t bytes[HINT_LIST_BYTES_MAX + 8];
	const size_t len = hint_list_encode(list, bytes);

	put_u64le(bytes + len, hash64(bytes, len));
	return state_dir_write(dir, "hints", bytes, len + 8);
}

void state_dir_note_stop(const struct state_dir *d)
{
	const int rc = d->foreign ? 0 : state_dir_write(d->path, "stopped", "", 0);

	(void)rc; /* the stop then counts as a crash */
}

bool state_dir_take_stop(const struct state_dir *d)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof(path), "%s/stopped", d->path);
	return unlink(path) == 0 && sync_dir(d->path) == 0;
}
