/* The mount, the serving threads, and those parts of the FUSE protocol that libfuse 3.14 does not know. */
#include "access-server/fuse/fs_internal.h"

#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "access-server/fuse/mount/mount.h"
#include "common/base/log.h"
#include "common/base/mem.h"

/* Not in this system's linux/fuse.h yet: files opened with FOPEN_DIRECT_IO can be mapped shared. */
#define FUSE_INIT_ALLOW_MMAP ((uint64_t)1 << 36)

/* What is asked of the kernel beyond libfuse's flags:
 * PARALLEL_DIROPS     libfuse 3.14.0 has it in its API and forgets to send it;
 * HANDLE_KILLPRIV_V2  otherwise every write(2) asks for security.capability first;
 * SETXATTR_EXT        says when setgid goes with an ACL that is set;
 * ALLOW_MMAP          a file open with O_DIRECT or O_APPEND can be mapped through that handle. */
#define FLAGS_MORE \
	(FUSE_PARALLEL_DIROPS | FUSE_HANDLE_KILLPRIV_V2 | FUSE_SETXATTR_EXT | FUSE_INIT_ALLOW_MMAP)

/* FUSE_INIT is the first request of a connection, and is answered on the thread that read it. */
static void add_flags(struct fs *fs, const struct iovec *iov, int n)
{
	const struct fuse_out_header *head = iov[0].iov_base;
	struct fuse_init_out *out;
	uint64_t flags;

	if (n != 2 || head->error || iov[1].iov_len < sizeof(*out))
		return;
	out = iov[1].iov_base;
	flags = fs->kernel_flags & FLAGS_MORE;
	out->flags |= (uint32_t)flags;
	if (fs->kernel_flags & FUSE_INIT_EXT) {
		out->flags |= FUSE_INIT_EXT;
		out->flags2 |= (uint32_t)(flags >> 32);
	}
}

static ssize_t io_writev(int fd, struct iovec *iov, int n, void *ctx)
{
	const struct fuse_in_header *in = fs_raw_request();
	const struct fuse_out_header *out = iov[0].iov_base;

	if (in && in->opcode == FUSE_INIT && out->unique == in->unique)
		add_flags(ctx, iov, n);
	else if (out->unique)
		return saved_answer(fd, iov, n);
	return invalidator_line() < 0 ? writev(fd, iov, n) : notifier_write(invalidator_line(), iov, n);
}

static ssize_t io_read(int fd, void *buf, size_t len, void *ctx)
{
	(void)ctx;
	return read(fd, buf, MIN(len, (size_t)SAVED_READER_BYTES));
}

static void op_init(void *ctx, struct fuse_conn_info *conn)
{
	struct fs *fs = ctx;
	const struct fuse_init_in *in = (const void *)(fs_raw_request() + 1);
	struct utsname system;

	fs->kernel_flags = in->flags;
	if (in->flags & FUSE_INIT_EXT)
		fs->kernel_flags |= (uint64_t)in->flags2 << 32;
	uname(&system);
	fs->kernel_names = kernel_names(in->minor, system.release);
	conn->max_write = FS_REQUEST_BYTES_MAX;
	conn->max_background = BACKGROUND_LEAST;
	conn->congestion_threshold = BACKGROUND_LEAST / 4 * 3;
	/* With its writeback cache the kernel trusts its own size and times, which is wrong with several
	 * writers. */
	conn->want &= ~(unsigned)(FUSE_CAP_WRITEBACK_CACHE | FUSE_CAP_SPLICE_READ |
	                          FUSE_CAP_HANDLE_KILLPRIV | FUSE_CAP_READDIRPLUS_AUTO);
	conn->want |= conn->capable & (FUSE_CAP_ASYNC_READ | FUSE_CAP_AUTO_INVAL_DATA |
	                               FUSE_CAP_ASYNC_DIO | FUSE_CAP_ATOMIC_O_TRUNC |
	                               FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS |
	                               FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK |
	                               FUSE_CAP_EXPORT_SUPPORT);
}

static void deliver_gone(struct letter *letter);

static void threads_end(struct fs *fs, unsigned n)
{
	if (__atomic_add_fetch(&fs->threads_ended, n, __ATOMIC_ACQ_REL) == fs->threads)
		mailbox_post(&fs->mailbox, &fs->gone, deliver_gone);
}

static void *serve(void *arg)
{
	struct fs *fs = arg;
	const unsigned reader = __atomic_add_fetch(&fs->saving.readers, 1, __ATOMIC_RELAXED);

	pthread_setname_np(pthread_self(), "fuse");
	saved_prepare(fs, reader);
	for (;;) {
		int n;

		serving_park(fs);
		if (fuse_session_exited(fs->session))
			break;
		n = saved_serve_one(fs, reader);
		if (n == -EINTR || n == -EAGAIN)
			continue;
		if (n <= 0)
			break;
	}
	fuse_session_exit(fs->session);
	threads_end(fs, 1);
	return NULL;
}

static void deliver_gone(struct letter *letter)
{
	struct fs *fs = container_of(letter, struct fs, gone);

	for (unsigned i = 0; i < fs->threads_started; i++)
		pthread_join(fs->thread[i], NULL);
	invalidators_stop(fs);
	fs->mounted = false;
	fs->gone_seen = true;
	if (fs->stop_done)
		fs_close(fs);
	else if (!fs->stopping)
		fs->ops->unmounted(fs->ctx);
}

int fs_new(struct fs **out, uv_loop_t *loop, const struct fs_config *c, const struct fs_ops *ops,
           void *ctx)
{
	struct fs *fs = mem_new(sizeof(*fs));
	int rc;

	fs->config = *c;
	fs->saving.memory = c->memory;
	fs->inherited.successor = c->device >= 0;
	fs->loop = loop;
	fs->ops = ops;
	fs->ctx = ctx;
	fs->page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
	if (!fs->config.threads)
		fs->config.threads = 4;
	fs->config.threads = MIN(fs->config.threads, FS_THREADS_MAX);
	if (!fs->config.readahead_kib)
		fs->config.readahead_kib = 4096;
	rc = mailbox_open(&fs->mailbox, loop);
	if (rc < 0) {
		mem_free(fs);
		return rc;
	}
	serving_init(fs);
	fs->sizes.askers = (struct askers){.ask = -1, .look = -1};
	fs->abort_file = -1;
	background_init(&fs->background);
	*out = fs;
	return 0;
}

static void on_kick(int signum)
{
	(void)signum; /* the signal is only there to interrupt a read(2) */
}

static void catch_kick(void)
{
	struct sigaction sa = {.sa_handler = on_kick}; /* no SA_RESTART, so that read(2) returns */

	sigaction(SIGUSR2, &sa, NULL);
}

/* Escapes a value for mount options, where a comma would begin the next option. */
static void escape(char *out, size_t size, const char *text)
{
	size_t n = 0;

	for (; *text && n + 3 <= size; text++) {
		if (*text == ',' || *text == '\\')
			out[n++] = '\\';
		out[n++] = *text;
	}
	out[n] = '\0';
}

/* libfuse would write to standard error by itself, and wait for its reader. */
static void PRINTF(2, 0) on_fuse_log(enum fuse_log_level level, const char *fmt, va_list ap)
{
	char text[512];

	vsnprintf(text, sizeof(text), fmt, ap);
	log_plain(level <= FUSE_LOG_ERR ? LOG_ERROR : LOG_INFO, "%s", text);
}

static struct fuse_session *new_session(struct fs *fs)
{
	const char *source = fs->config.source && fs->config.source[0] ? fs->config.source : "distcloud";
	const char *more = fs->config.options ? fs->config.options : "";
	const char *mark = fs->config.as_glusterfs ? MOUNT_SOURCE_MARK : "";
	const char *type = fs->config.as_glusterfs ? MOUNT_TYPE_GLUSTERFS : MOUNT_TYPE;
	const char *project = fs->config.project ? fs->config.project_name : NULL;
	char options[360], name[128];
	char *argv[] = {"distcloud-access", "-o", options, fs->config.debug ? "-d" : NULL, NULL};
	struct fuse_args args = FUSE_ARGS_INIT(fs->config.debug ? 4 : 3, argv);
	struct fuse_lowlevel_ops ops = {.init = op_init};
	struct fuse_session *se;

	/* default_permissions: the kernel checks modes; root's mount may carry devices and setuid. */
	escape(name, sizeof(name), source);
	snprintf(options, sizeof(options), "fsname=%s%s%s%s,subtype=%s,default_permissions%s%s%s", mark, name,
	         project ? MOUNT_PROJECT_MARK : "", project ? project : "",
	         strchr(type, '.') + 1, geteuid() == 0 ? ",allow_other,suid,dev" : "",
	         more[0] ? "," : "", more);
	fs_fill_ops(&ops);
	fs_fill_data_ops(&ops);
	fuse_set_log_func(on_fuse_log);
	se = fuse_session_new(&args, &ops, sizeof(ops), fs);
	fuse_opt_free_args(&args);
	return se;
}

/* Files that programs wrote there while the server was stopped are hidden by the mount. */
static void tell_hidden(const char *path)
{
	char one[256];
	unsigned n = mount_would_hide(path, one, sizeof(one));

	if (n > 0)
		log_warn("mount.hides", "%u file%s in %s, such as %s, not in the datastore: written while it "
		         "was not mounted; stop this server to move them", n, n > 1 ? "s lie" : " lies", path,
		         one);
}

static int prepare_mount_point(struct fs *fs, const char **why)
{
	int rc = mount_path(fs->config.mount, fs->path, sizeof(fs->path));
	struct stat st = {.st_mode = S_IFDIR};

	*why = "the directory above the mount point cannot be reached: make it, or correct the path";
	if (rc < 0)
		return rc;
	*why = "another server is mounted there: stop it, or give this one a mount point of its own";
	if (mount_lives(fs->path))
		return -EBUSY;
	*why = "a stale mount of an earlier process cannot be detached";
	rc = mount_clean(fs->path);
	if (rc < 0)
		return rc;
	*why = "the mount point cannot be created";
	if (mkdir(fs->path, 0755) < 0 && errno != EEXIST)
		return -errno;
	*why = "another filesystem is mounted there, and dead: umount it first";
	if (stat(fs->path, &st) < 0 && errno == ENOTCONN)
		return -ENOTCONN;
	*why = "a file is there: name a directory, or a path that does not exist yet";
	if (!S_ISDIR(st.st_mode))
		return -ENOTDIR;
	tell_hidden(fs->path);
	return 0;
}

void fs_start_threads(struct fs *fs)
{
	saved_prepare(fs, 0);
	fs->threads = fs->config.threads; /* set first, because the threads read it */
	for (; fs->threads_started < fs->threads; fs->threads_started++)
		CHECK(pthread_create(&fs->thread[fs->threads_started], NULL, serve, fs) == 0);
}

static int mount_new(struct fs *fs, const char **why)
{
	int rc;

	*why = "mounting failed: is /dev/fuse there, and are you root or in group fuse?";
	if (fuse_session_mount(fs->session, fs->path) != 0)
		return errno ? -errno : -EIO;
	fs->mounted = true;
	*why = "out of threads or memory";
	rc = mount_find(fs->path, &fs->connection);
	if (rc < 0)
		return rc;
	memcpy(fs->saving.memory->path, fs->path, sizeof(fs->path));
	fs->saving.memory->connection = fs->connection;
	background_open(fs);
	fs->abort_file = mount_control(&fs->connection, "abort");
	fs->guard = fs->config.kept ? 0 : guard_start(fs->abort_file);
	return MIN(fs->guard, 0);
}

/* Nothing here may touch the mount: nobody would answer. */
static void mount_inherited(struct fs *fs)
{
	memcpy(fs->path, fs->saving.memory->path, sizeof(fs->path));
	fs->connection = fs->saving.memory->connection;
	fs->abort_file = fs->config.abort_file;
	fs->mounted = true;
	if (fs_is_there(fs))
		background_open(fs);
	background_forget(&fs->background); /* the predecessor may have raised the limit */
}

static void take_over(struct fs *fs)
{
	inherit_prepare(fs);
	writebacks_inherit(fs);
	fs->inherited.dropping = true;
}

bool fs_inherit(struct fs *fs, bool blame)
{
	bool blamed;

	failed_writes_inherit(fs);
	blamed = inherit_blame(fs, blame);
	fs->inherited.dropping = false;
	return blamed;
}

static const struct fuse_custom_io custom_io = {.read = io_read, .writev = io_writev};

int fs_start(struct fs *fs, struct volume *v, const char **why)
{
	const bool successor = fs->inherited.successor;
	int rc = successor ? 0 : prepare_mount_point(fs, why);

	if (rc < 0)
		return rc;
	catch_kick();
	fs->volume = v;
	known_attach(fs, v, &fs_front_ops);
	fs->session = new_session(fs);
	*why = "libfuse refuses its options";
	if (!fs->session)
		return -EINVAL;
	*why = "out of threads or memory";
	if (successor)
		mount_inherited(fs);
	else
		rc = mount_new(fs, why);
	if (rc == 0)
		rc = fuse_session_custom_io(fs->session, &custom_io,
		                            successor ? fs->config.device : fuse_session_fd(fs->session));
	if (rc == 0)
		rc = size_start(fs);
	if (rc == 0)
		rc = invalidators_start(fs);
	if (rc == 0)
		rc = serving_start(fs);
	if (rc == 0 && successor)
		take_over(fs);
	if (rc < 0 && fs->mounted && !successor) {
		umount2(fs->path, MNT_FORCE | MNT_DETACH);
		fs->mounted = false;
	}
	return rc;
}

void fs_serve(struct fs *fs, bool careful)
{
	if (fs->inherited.successor)
		inherit_begin(fs, careful);
	else
		fs_start_threads(fs);
}

void fs_descriptors(const struct fs *fs, int *device, int *abort_file)
{
	*device = fuse_session_fd(fs->session);
	*abort_file = MAX(fs->abort_file, -1);
}

nsec_t fs_watch(struct fs *fs, nsec_t now)
{
	nsec_t due = MIN(serving_tick(fs, now), MIN(places_watch(fs, now), size_watch(fs, now)));

	due = MIN(due, MIN(background_watch(fs, now), MIN(appends_watch(fs, now), recalls_watch(fs, now))));
	due = MIN(due, MIN(looks_watch(fs, now), MIN(known_watch(fs, now), forget_watch(fs, now))));
	due = MIN(due, inherit_watch(fs, now));
	return MIN(due, calls_watch(fs, now));
}
