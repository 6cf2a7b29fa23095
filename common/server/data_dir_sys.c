#include "common/server/data_dir.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/disk/file_system.h"
#include "common/server/dir_lock.h"
#include "common/server/state_dir.h"

#define PATH_BYTES (CONFIG_PATH_MAX + 32)
#define REFUSE(rc, ...) (snprintf(why, why_size, __VA_ARGS__), (rc))

static const char *below(const char *dir, const char *name, char path[PATH_BYTES])
{
	snprintf(path, PATH_BYTES, "%s/%s", dir, name);
	return path;
}

/* --- the label --- */

size_t data_label_text(const struct data_label *l, char out[DATA_LABEL_BYTES])
{
	return (size_t)snprintf(out, DATA_LABEL_BYTES,
	                        "data of core server %" PRIu32 " of cluster %" PRIu64 "\nstore %016" PRIx64
	                        "\ndirectory %s\ndata_directory %s\n",
	                        l->server, l->cluster, l->store, l->directory, l->data_directory);
}

/* These two pass over `before` and the value behind it. */
static bool take_number(char **at, const char *before, int base, uint64_t *out)
{
	if (strncmp(*at, before, strlen(before)) != 0)
		return false;
	*out = strtoull(*at + strlen(before), at, base);
	return *out != 0;
}

static bool take_path(char **at, const char *before, char out[CONFIG_PATH_MAX])
{
	size_t len;

	if (strncmp(*at, before, strlen(before)) != 0)
		return false;
	*at += strlen(before);
	len = strcspn(*at, "\n");
	snprintf(out, CONFIG_PATH_MAX, "%.*s", (int)len, *at);
	*at += len;
	return **at == '\n';
}

static int read_label(const char *path, struct data_label *out)
{
	const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	char text[DATA_LABEL_BYTES], *at = text;
	uint64_t server;
	ssize_t n;

	if (fd < 0)
		return -errno;
	n = read(fd, text, sizeof(text) - 1);
	n = n < 0 ? -errno : n;
	close(fd);
	if (n < 0)
		return (int)n;
	text[n] = '\0';
	if (!take_number(&at, "data of core server ", 10, &server))
		return at == text && strstr(text, " of cluster ") ? -EISDIR : ERR_CORRUPT;
	out->server = (server_id_t)server;
	if (!take_number(&at, " of cluster ", 10, &out->cluster) ||
	    !take_number(&at, "\nstore ", 16, &out->store) || !take_path(&at, "\ndirectory ", out->directory) ||
	    !take_path(&at, "\ndata_directory ", out->data_directory))
		return ERR_CORRUPT;
	return 0;
}

int data_label_read(const char *data_dir, struct data_label *out)
{
	char path[PATH_BYTES];

	return read_label(below(data_dir, "identity", path), out);
}

int data_label_read_mark(const char *dir, struct data_label *out)
{
	char path[PATH_BYTES];

	return read_label(below(dir, DATA_DIR_MARK "/identity", path), out);
}

static void set_paths(struct data_label *l, const struct config *c)
{
	memcpy(l->directory, c->directory, CONFIG_PATH_MAX);
	memcpy(l->data_directory, c->data_directory, CONFIG_PATH_MAX);
}

int data_label_new(struct data_label *out, const struct config *c)
{
	*out = (struct data_label){.cluster = c->cluster, .server = c->id};
	set_paths(out, c);
	while (out->store == 0)
		if (getrandom(&out->store, sizeof(out->store), 0) < 0)
			return -errno;
	return 0;
}

static int write_labels(const struct data_label *l)
{
	char text[DATA_LABEL_BYTES], mark[PATH_BYTES];
	const size_t len = data_label_text(l, text);
	int rc = state_dir_make(below(l->directory, DATA_DIR_MARK, mark));

	if (rc == 0)
		rc = state_dir_write(mark, "identity", text, len);
	return rc < 0 ? rc : state_dir_write(l->data_directory, "identity", text, len);
}

/* --- checks --- */

static bool is_of(const struct data_label *l, const struct config *c)
{
	return l->cluster == c->cluster && l->server == c->id;
}

static int refuse_foreign(const struct config *c, const struct data_label *l, char *why, size_t why_size)
{
	return REFUSE(-EEXIST,
	              "%s holds the data of core server %" PRIu32 " of cluster %" PRIu64
	              ", but this is core server %" PRIu32 " of cluster %" PRIu64
	              ": is the right disk mounted there? Give each server a data_directory of its own",
	              c->data_directory, l->server, l->cluster, c->id, c->cluster);
}

static int refuse_unreadable(const struct config *c, int rc, char *why, size_t why_size)
{
	if (rc == -EISDIR)
		return REFUSE(rc,
		              "the data_directory %s is a server's own directory: is the right disk mounted "
		              "there? To move that server's journal and index to %s, run distcloud disk "
		              "move-index",
		              c->data_directory, c->directory);
	if (rc == ERR_CORRUPT)
		return REFUSE(rc,
		              "%s/identity is damaged: if the disk is this server's, copy %s/" DATA_DIR_MARK
		              "/identity over it",
		              c->data_directory, c->directory);
	return REFUSE(rc, "cannot read %s/identity: %s; check the disk, and owner and rights of the directory",
	              c->data_directory, err_text(rc));
}

/* Left by an interrupted format, made by the file system, or hidden. */
static bool may_stay(const char *name)
{
	return name[0] == '.' || strcmp(name, "lost+found") == 0 || strcmp(name, "lock") == 0 ||
	       strcmp(name, "identity") == 0 || strcmp(name, "identity.new") == 0;
}

/* Through a link or a second mount, which the configuration cannot see. */
static bool is_one_directory(const struct config *c)
{
	struct stat own, data;

	return stat(c->directory, &own) == 0 && stat(c->data_directory, &data) == 0 &&
	       own.st_dev == data.st_dev && own.st_ino == data.st_ino;
}

static int check_new(const struct config *c, char *why, size_t why_size)
{
	struct data_label found;
	const struct dirent *e;
	int rc = data_label_read(c->data_directory, &found);
	DIR *dir;

	if (is_one_directory(c))
		return REFUSE(-EINVAL, "%s and %s are the same directory: take data_directory out",
		              c->directory, c->data_directory);
	if (rc == 0 && !is_of(&found, c))
		return refuse_foreign(c, &found, why, why_size);
	if (rc < 0 && rc != -ENOENT)
		return refuse_unreadable(c, rc, why, why_size);
	dir = opendir(c->data_directory);
	if (!dir && errno == ENOENT)
		return 0;
	if (!dir) {
		rc = -errno;
		return REFUSE(rc, "cannot use %s: %s", c->data_directory, err_text(rc));
	}
	while ((e = readdir(dir)) && may_stay(e->d_name))
		;
	if (e && rc == 0)
		snprintf(why, why_size,
		         "%s holds this server's data already; to lose it, empty that directory and %s, and "
		         "format again",
		         c->data_directory, c->directory);
	else if (e)
		snprintf(why, why_size,
		         "%s holds other files, such as %s: name an empty directory, or one that is not there "
		         "yet",
		         c->data_directory, e->d_name);
	closedir(dir);
	return e ? -ENOTEMPTY : 0;
}

static int check_mark(const struct config *c, const struct data_label *data, char *why, size_t why_size)
{
	char path[PATH_BYTES];
	struct data_label mark;
	const int rc = data_label_read_mark(c->directory, &mark);

	if (rc == 0 && mark.store != data->store && is_of(&mark, c))
		return REFUSE(-EEXIST,
		              "the data in %s is not that of the index in %s: this server was formatted anew "
		              "between the two. Mount the disks that belong together",
		              c->data_directory, c->directory);
	if (rc == 0 || access(below(c->directory, "index", path), F_OK) < 0)
		return 0; /* state_dir_take() refuses a directory that is foreign or not mounted */
	return REFUSE(rc,
	              "cannot read %s/" DATA_DIR_MARK "/identity: %s; if the data in %s belongs to this index, "
	              "copy %s/identity there",
	              c->directory, err_text(rc), c->data_directory, c->data_directory);
}

static int check_used(const struct config *c, char *why, size_t why_size)
{
	struct data_label data;
	const int rc = data_label_read(c->data_directory, &data);

	if (rc == -ENOENT)
		return REFUSE(rc,
		              "the data_directory %s does not have this server's data: is its disk mounted? "
		              "If that disk is lost, see how-to/replace-a-disk.md in the manual",
		              c->data_directory);
	if (rc < 0)
		return refuse_unreadable(c, rc, why, why_size);
	return is_of(&data, c) ? check_mark(c, &data, why, why_size) : refuse_foreign(c, &data, why, why_size);
}

int data_dir_check(const struct config *c, bool format, char *why, size_t why_size)
{
	char path[PATH_BYTES];
	struct data_label l;
	int rc;

	if (data_label_read(c->directory, &l) == 0)
		return REFUSE(-EEXIST,
		              "%s holds only the data of core server %" PRIu32 ", whose journal and index were "
		              "last in %s: that server needs this as data_directory, and that as its directory",
		              c->directory, l.server, l.directory);
	if (access(below(c->directory, DATA_DIR_MOVING, path), F_OK) == 0)
		return REFUSE(-EBUSY,
		              "the move of the journal and index to %s has not ended: repeat distcloud disk "
		              "move-index, or distcloud-core --move-index",
		              c->directory);
	rc = data_label_read_mark(c->directory, &l);
	if (!c->data_directory[0] && rc == 0 && is_of(&l, c))
		return REFUSE(-EINVAL,
		              "%s has only this server's journal and index, and its data was last in %s: add "
		              "data_directory = %s to its configuration",
		              c->directory, l.data_directory, l.data_directory);
	if (!c->data_directory[0])
		return 0;
	if (rc == -ENOTDIR && access(below(c->directory, "identity", path), F_OK) == 0)
		return REFUSE(-EINVAL,
		              "%s has its data itself: take data_directory = %s out of the configuration. "
		              "distcloud disk move-index moves the journal and index to another disk",
		              c->directory, c->data_directory);
	return format ? check_new(c, why, why_size) : check_used(c, why, why_size);
}

/* --- taking it --- */

int data_dir_lock(const char *path, char *why, size_t why_size)
{
	char lock[PATH_BYTES];
	const int fd = open(below(path, "lock", lock), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0640);
	const int rc = fd < 0 ? -errno : dir_lock_take(fd, LOCK_EX);

	if (rc == 0)
		return fd;
	if (fd >= 0)
		close(fd);
	if (rc == -EWOULDBLOCK)
		return REFUSE(rc, "%s is in use by another process; stop that one first", path);
	return REFUSE(rc, "cannot lock %s: %s; check the disk, and owner and rights of the directory", lock,
	              err_text(rc));
}

static int label_new_server(const struct config *c, char *why, size_t why_size)
{
	struct data_label l;
	int rc = file_system_write_in_place(c->data_directory);

	if (rc < 0)
		log_warn("server.directory", "cannot turn off copy-on-write in %s: %s", c->data_directory,
		         err_text(rc));
	rc = data_label_new(&l, c);
	if (rc == 0)
		rc = write_labels(&l);
	if (rc < 0)
		return REFUSE(rc, "cannot write the identities in %s and %s: %s", c->directory,
		              c->data_directory, err_text(rc));
	return 0;
}

/* The disks may be mounted elsewhere now. Nothing depends on the paths, so the server starts without them. */
static void note_paths(const struct config *c)
{
	struct data_label l;
	int rc = data_label_read(c->data_directory, &l);

	if (rc < 0 || (!strcmp(l.directory, c->directory) && !strcmp(l.data_directory, c->data_directory)))
		return;
	set_paths(&l, c);
	rc = write_labels(&l);
	if (rc < 0)
		log_warn("server.directory", "cannot note the new paths of %s and %s in them: %s", c->directory,
		         c->data_directory, err_text(rc));
}

int data_dir_take(const struct config *c, bool format, char *why, size_t why_size)
{
	int lock, rc = format ? state_dir_make(c->data_directory) : 0;

	if (rc < 0)
		return REFUSE(rc, "cannot make the directory %s: %s", c->data_directory, err_text(rc));
	lock = data_dir_lock(c->data_directory, why, why_size);
	if (lock < 0)
		return lock;
	rc = data_dir_check(c, format, why, why_size);
	if (rc == 0 && format)
		rc = label_new_server(c, why, why_size);
	else if (rc == 0)
		note_paths(c);
	if (rc < 0)
		close(lock);
	return rc < 0 ? rc : lock;
}
