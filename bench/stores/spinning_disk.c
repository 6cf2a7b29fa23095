/* A model of a spinning disk, for a loop device. It serves one request at a time, at 200 MB/s, without a cache.
 * The head passes over a short gap ahead of it as if it read, and any other place takes a seek of 5 ms.
 *
 * usage: spinning_disk IMAGE FILE     shows IMAGE as FILE, in the foreground, until that is unmounted
 *
 * It is as fast as IMAGE until `chmod 600 FILE`, and after `chmod 700 FILE`, to prepare a store. */
#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"

#define SEEK_NS 5000000
#define BYTE_NS 5
#define GAP_MAX (256 << 10)

static int image;
static bool spins;
static off_t head;

static void move_head(off_t off, size_t size)
{
	const off_t reach = off >= head && off - head <= GAP_MAX ? (off - head) * BYTE_NS : SEEK_NS;

	if (spins)
		nanosleep(&(struct timespec){.tv_nsec = reach + (off_t)size * BYTE_NS}, NULL);
	head = off + (off_t)size;
}

static int result_of(ssize_t n)
{
	return n < 0 ? -errno : (int)n;
}

static int get_attr(const char *path UNUSED, struct stat *st, struct fuse_file_info *fi UNUSED)
{
	return result_of(fstat(image, st));
}

static int set_mode(const char *path UNUSED, mode_t mode, struct fuse_file_info *fi UNUSED)
{
	spins = !(mode & S_IXUSR);
	return 0;
}

static int open_file(const char *path UNUSED, struct fuse_file_info *fi)
{
	fi->direct_io = 1;
	return 0;
}

static int read_file(const char *path UNUSED, char *to, size_t size, off_t off,
                     struct fuse_file_info *fi UNUSED)
{
	move_head(off, size);
	return result_of(pread(image, to, size, off));
}

static int write_file(const char *path UNUSED, const char *from, size_t size, off_t off,
                      struct fuse_file_info *fi UNUSED)
{
	move_head(off, size);
	return result_of(pwrite(image, from, size, off));
}

int main(int argc, char **argv)
{
	static const struct fuse_operations ops = {.getattr = get_attr,
	                                           .chmod = set_mode,
	                                           .open = open_file,
	                                           .read = read_file,
	                                           .write = write_file};
	char one_thread[] = "-s", foreground[] = "-f";
	char *words[] = {argv[0], one_thread, foreground, argv[argc - 1], NULL};

	if (argc != 3) {
		fputs("usage: spinning_disk IMAGE FILE\n", stderr);
		return 2;
	}
	image = open(argv[1], O_RDWR | O_CLOEXEC);
	if (image < 0) {
		perror(argv[1]);
		return 1;
	}
	return fuse_main(4, words, &ops, NULL);
}
