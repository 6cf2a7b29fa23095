/* The end of a mount: first dirty pages are written, then the mount, the threads and the memory go. */
#include "access-server/fuse/fs_internal.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "access-server/fuse/mount/mount.h"
#include "common/base/mem.h"

#define UNMOUNT_TRIES 4

static void deliver_quiesced(struct letter *letter)
{
	struct fs *fs = container_of(letter, struct fs, quiesced);

	pthread_join(fs->quiescer, NULL);
	fs->quiesce_done(fs->quiesce_ctx, fs->quiesce_free);
}

/* Both calls wait for requests that the serving threads and the loop answer. So another process makes them: a
 * thread of the server that waits for the server's own mount could not be killed, and would keep the
 * connection open that it waits for. The process shares the server's memory (vfork(2)). With a copy, the
 * kernel would have to copy each page that the loop writes to, and a server that knew 160,000 files did not
 * manage to give any of them back in time. Therefore it may only make system calls and use its own stack. */
static void NORETURN quiesce_child(const char *path)
{
	int fd;

	/* If the server is killed meanwhile, the next one may soon be mounted at this path. */
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	close_range(3, ~0u, 0); /* above all the FUSE connection */
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd >= 0) {
		syncfs(fd);
		close(fd);
	}
	/* An asker opens it for a moment now and then (stat_helper_sys.c). */
	for (unsigned i = 0; i < UNMOUNT_TRIES; i++) {
		if (umount2(path, 0) == 0)
			_exit(0);
		nanosleep(&(struct timespec){.tv_nsec = 10 * NSEC_MSEC}, NULL);
	}
	_exit(1);
}

static void *quiesce(void *arg)
{
	struct fs *fs = arg;
	int status = 1;
	sigset_t all;
	pid_t pid;

	sigfillset(&all); /* the child must not run our handlers; the mask ends with this thread */
	pthread_sigmask(SIG_BLOCK, &all, NULL);
	pid = vfork();
	if (pid == 0)
		quiesce_child(fs->path);
	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	fs->quiesce_free = pid > 0 && status == 0;
	mailbox_post(&fs->mailbox, &fs->quiesced, deliver_quiesced);
	return NULL;
}

void fs_quiesce(struct fs *fs, void (*done)(void *ctx, bool free), void *ctx)
{
	fs->stopping = true; /* the end of the mount is expected from here on */
	fs->quiesce_done = done;
	fs->quiesce_ctx = ctx;
	CHECK(pthread_create(&fs->quiescer, NULL, quiesce, fs) == 0);
}

static void on_closed(void *ctx)
{
	struct fs *fs = ctx;

	fs->stop_done(fs->stop_ctx);
}

static void close_mailbox(struct fs *fs)
{
	mailbox_close(&fs->mailbox, on_closed, fs);
}

static void close_sizes(struct fs *fs)
{
	guard_stop(fs->guard);
	size_close(fs, close_mailbox);
}

/* All threads that could post have ended. Closing the mailbox delivers what they posted. */
void fs_close(struct fs *fs)
{
	serving_close(fs, close_sizes);
}

/* If somebody detached the mount while it was in use, it cannot be aborted through its path. So signals
 * interrupt the threads in read(2). A thread that was just about to read needs another signal. */
void fs_kick(struct fs *fs)
{
	if (fs->gone_seen)
		return;
	serving_stop(fs);
	for (unsigned i = 0; i < fs->threads_started; i++)
		pthread_kill(fs->thread[i], SIGUSR2);
}

/* The path is not enough: another server may have been mounted there since. */
bool fs_is_there(const struct fs *fs)
{
	struct mount_id id;

	return mount_find(fs->path, &id) == 0 && id.major == fs->connection.major &&
	       id.minor == fs->connection.minor;
}

void fs_stop(struct fs *fs, void (*done)(void *ctx), void *ctx)
{
	fs->stopping = true;
	fs->cut_off = fs->mounted;
	fs->stop_done = done;
	fs->stop_ctx = ctx;
	/* Those who wait for the connection get ENOTCONN, the serving threads ENODEV. */
	if (fs->session)
		fuse_session_exit(fs->session);
	if (fs_is_there(fs))
		umount2(fs->path, MNT_FORCE | MNT_DETACH);
	if (!fs->threads || fs->gone_seen) {
		fs_close(fs);
		return;
	}
	mount_abort(fs->abort_file);
	fs_kick(fs);
}

/* To be called when the volume has been freed, with the calls that it had. */
void fs_free(struct fs *fs)
{
	fs->volume = NULL;
	calls_abandon(fs);
	if (fs->inherited.successor && geteuid() != 0 && fs_is_there(fs))
		mount_detach_as_user(fs->path);
	if (fs->session) {
		fuse_session_unmount(fs->session); /* It is unmounted already; this frees the name. */
		fuse_session_destroy(fs->session);
	}
	writebacks_free(fs);
	forget_free(fs);
	known_free(fs);
	looks_free(fs);
	size_free(fs);
	if (fs->abort_file >= 0)
		close(fs->abort_file);
	background_close(&fs->background);
	serving_free(fs);
	mem_free(fs);
}

bool fs_mounted(const struct fs *fs)
{
	return fs->mounted;
}

void fs_abort(struct fs *fs)
{
	if (!fs->mounted)
		return;
	/* MNT_FORCE aborts the connection even if the mount is busy and stays. */
	if (!fs_is_there(fs) || umount2(fs->path, MNT_FORCE) < 0)
		mount_abort(fs->abort_file);
}

void fs_get_stats(const struct fs *fs, struct fs_stats *out)
{
	*out = fs->stats;
}
