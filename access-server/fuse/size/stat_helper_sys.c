#include "access-server/fuse/size/stat_helper_sys.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#define FILE_HANDLE_WORDS 3
#define FILE_HANDLE_FUSE 0x81 /* FILEID_INO64_GEN of the kernel */

/* The handle that name_to_handle_at(2) gives for a file of a FUSE mount. */
struct fuse_file_handle {
	struct file_handle head;
	uint32_t word[FILE_HANDLE_WORDS];
};

static int open_inode(const char *path, uint64_t ino, uint32_t generation)
{
	struct fuse_file_handle h = {
		.head = {.handle_bytes = sizeof(h.word), .handle_type = FILE_HANDLE_FUSE},
		.word = {(uint32_t)(ino >> 32), (uint32_t)ino, generation},
	};
	/* An open descriptor would keep the mount busy when it is unmounted. */
	int root = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), fd, error;

	if (root < 0)
		return -errno;
	fd = open_by_handle_at(root, &h.head, O_PATH | O_CLOEXEC);
	error = errno;
	close(root);
	return fd < 0 ? -error : fd;
}

static int get_size(int fd, int how, uint64_t *size)
{
	struct statx st;

	if (statx(fd, "", AT_EMPTY_PATH | how, STATX_SIZE, &st) < 0)
		return -errno;
	*size = st.stx_size;
	return 0;
}

/* Reaching an inode by its number makes its name expire. Closes `fd` before the lookup: if a directory above
 * has been renamed, the lookup ends there, and the kernel drops only what is unused below it. */
static int ask_name(int fd)
{
	char link[32], path[4096];
	struct statx st;
	ssize_t n;
	int rc;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	n = readlink(link, path, sizeof(path) - 1);
	rc = n < 0 ? -errno : 0;
	close(fd);
	if (rc < 0)
		return rc;
	path[n] = '\0';
	return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, 0, &st) < 0 ? -errno : 0;
}

/* Every change of an inode takes the inode's lock first, also the removal of an attribute that it does not
 * have. */
static void wait_for_lock(int fd)
{
	char link[32];

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (removexattr(link, "trusted.distcloud-size") < 0)
		errno = 0;
}

/* Unlike mount(2), this leaves all options as they are. Another mount may cover ours. */
static int remount(const char *path, dev_t device)
{
	int root = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC), fs = -1, rc = 0;
	struct statx st;

	if (root < 0)
		return -errno;
	if (statx(root, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) < 0)
		rc = -errno;
	else if (makedev(st.stx_dev_major, st.stx_dev_minor) != device)
		rc = -EXDEV;
	else if ((fs = fspick(root, "", FSPICK_EMPTY_PATH | FSPICK_CLOEXEC)) < 0)
		rc = -errno;
	close(root);
	if (fs < 0)
		return rc;
	rc = fsconfig(fs, FSCONFIG_CMD_RECONFIGURE, NULL, NULL, 0) < 0 ? -errno : 0;
	close(fs);
	return rc;
}

static void answer(const char *path, struct asked *q)
{
	int fd = open_inode(path, q->ino, (uint32_t)q->generation);

	if (fd < 0) {
		q->rc = fd;
		return;
	}
	if (q->what == ASK_NAME) {
		q->rc = ask_name(fd);
		return;
	}
	if (q->what == ASK_LAST || q->what == ASK_LOCK)
		wait_for_lock(fd);
	q->rc = q->what == ASK_SIZE || q->what == ASK_LAST ? get_size(fd, AT_STATX_FORCE_SYNC, &q->size) : 0;
	if (q->rc == 0)
		q->rc = get_size(fd, AT_STATX_DONT_SYNC, &q->size);
	close(fd);
}

/* System calls only, because this is a forked copy of a process with threads. */
static void NORETURN serve(const char *path, uint32_t by, int questions, int answers)
{
	struct asked q;

	/* A signal to the whole service is meant for the server, which still needs this process. */
	for (int s = 1; s < SIGRTMIN; s++)
		signal(s, s == SIGSEGV || s == SIGBUS ? SIG_DFL : SIG_IGN);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	prctl(PR_SET_NAME, "distcloud-size");
	dup2(questions, 0);
	dup2(answers, 1);
	close_range(2, ~0u, 0); /* above all the FUSE connection */
	while (read(0, &q, sizeof(q)) == sizeof(q)) {
		if (q.what == ASK_FORGET)
			q.rc = remount(path, q.size);
		else
			answer(path, &q);
		q.by = by;
		if (write(1, &q, sizeof(q)) != sizeof(q))
			break;
	}
	_exit(0);
}

static int open_pair(int pair[2])
{
	return socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0 ? -errno : 0;
}

int askers_start(struct askers *a, const char *path)
{
	int ask[2], look[2], rc = open_pair(ask);

	*a = (struct askers){.ask = -1, .look = -1};
	if (rc < 0)
		return rc;
	rc = open_pair(look);
	if (rc < 0) {
		close(ask[0]);
		close(ask[1]);
		return rc;
	}
	a->ask = ask[0];
	a->look = look[0];
	for (unsigned i = 0; i < ASKERS && rc == 0; i++) {
		a->pid[i] = fork();
		if (a->pid[i] == 0)
			serve(path, i, i == 0 ? look[1] : ask[1], ask[1]);
		if (a->pid[i] < 0)
			rc = -errno;
	}
	close(ask[1]);
	close(look[1]);
	if (rc < 0)
		askers_stop(a);
	return rc;
}

void askers_stop(struct askers *a)
{
	if (a->ask >= 0)
		close(a->ask);
	if (a->look >= 0)
		close(a->look);
	for (unsigned i = 0; i < ASKERS; i++) {
		if (a->pid[i] <= 0)
			continue;
		kill(a->pid[i], SIGKILL);
		while (waitpid(a->pid[i], NULL, 0) < 0 && errno == EINTR)
			;
	}
	*a = (struct askers){.ask = -1, .look = -1};
}
