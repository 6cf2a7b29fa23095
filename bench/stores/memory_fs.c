/* The quickest FUSE server there can be: a directory of empty files that it makes up. What `ls -l` takes on it
 * is the kernel's and ls' part. Files may have ACLs, as in a datastore, so the kernel asks for each one's.
 *
 * usage: memory_fs FILES MOUNT     in the foreground, until it is unmounted */
#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fuse_lowlevel.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"

#define VALID 1.0 /* s, as by default in libfuse */

static uint64_t files;

static struct fuse_entry_param entry_of(fuse_ino_t ino)
{
	struct fuse_entry_param e = {.ino = ino, .attr_timeout = VALID, .entry_timeout = VALID};

	e.attr.st_ino = ino;
	e.attr.st_mode = ino == FUSE_ROOT_ID ? S_IFDIR | 0755 : S_IFREG | 0644;
	e.attr.st_nlink = 1;
	return e;
}

static void get_attr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi UNUSED)
{
	const struct fuse_entry_param e = entry_of(ino);

	fuse_reply_attr(req, &e.attr, VALID);
}

static void init(void *ctx UNUSED, struct fuse_conn_info *conn)
{
	conn->want |= conn->capable & FUSE_CAP_POSIX_ACL;
}

static void get_xattr(fuse_req_t req, fuse_ino_t ino UNUSED, const char *name, size_t size UNUSED)
{
	fuse_reply_err(req, strncmp(name, "system.posix_acl", 16) == 0 ? ENODATA : EOPNOTSUPP);
}

/* Names are the numbers of inodes. */
static void look_up(fuse_req_t req, fuse_ino_t dir UNUSED, const char *name)
{
	const fuse_ino_t ino = strtoull(name, NULL, 10);
	const struct fuse_entry_param e = entry_of(ino);

	if (ino > FUSE_ROOT_ID && ino <= files + 1)
		fuse_reply_entry(req, &e);
	else
		fuse_reply_err(req, ENOENT);
}

static void read_dir(fuse_req_t req, size_t size, off_t off, bool plus)
{
	char *out = malloc(size), name[24];
	size_t used = 0;

	for (uint64_t i = (uint64_t)off; i < files; i++) {
		const struct fuse_entry_param e = entry_of(i + 2);
		const off_t next = (off_t)i + 1;
		size_t need;

		snprintf(name, sizeof(name), "%llu", (unsigned long long)e.ino);
		need = plus ? fuse_add_direntry_plus(req, out + used, size - used, name, &e, next) :
		              fuse_add_direntry(req, out + used, size - used, name, &e.attr, next);
		if (need > size - used)
			break;
		used += need;
	}
	fuse_reply_buf(req, out, used);
	free(out);
}

static void read_names(fuse_req_t req, fuse_ino_t ino UNUSED, size_t size, off_t off,
                       struct fuse_file_info *fi UNUSED)
{
	read_dir(req, size, off, false);
}

static void read_all(fuse_req_t req, fuse_ino_t ino UNUSED, size_t size, off_t off,
                     struct fuse_file_info *fi UNUSED)
{
	read_dir(req, size, off, true);
}

int main(int argc, char **argv)
{
	const struct fuse_lowlevel_ops ops = {
		.init = init,
		.lookup = look_up, .getattr = get_attr, .getxattr = get_xattr,
		.readdir = read_names, .readdirplus = read_all,
	};
	struct fuse_args args = FUSE_ARGS_INIT(1, argv);
	struct fuse_session *session;
	int rc;

	if (argc != 3 || (files = strtoull(argv[1], NULL, 10)) == 0) {
		fprintf(stderr, "usage: memory_fs FILES MOUNT\n");
		return 2;
	}
	session = fuse_session_new(&args, &ops, sizeof(ops), NULL);
	if (!session || fuse_session_mount(session, argv[2]) != 0)
		return 1;
	rc = fuse_session_loop(session);
	fuse_session_unmount(session);
	fuse_session_destroy(session);
	return rc != 0;
}
