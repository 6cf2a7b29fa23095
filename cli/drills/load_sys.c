/* The load of a drill: ten times a second it writes and syncs a new page, reads an earlier one, and changes the
 * catalog. No page is written twice, so at the end every confirmed write can be compared. */
#include "cli/drills/private.h"

#include "cli/mount/discard.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#define BLOCKS 32u /* so that most core servers of a site have some */
#define BLOCK_STRIDE (4u << 20)
#define PAGES_MAX (BLOCKS * (BLOCK_STRIDE / PAGE_BYTES))
#define PAUSE_US 100000
#define END_LOOKS 100

enum order { ORDER_WORK, ORDER_CHECK, ORDER_REMOVE, ORDER_KEEP };
enum operation { WRITE, READ, CHANGE };

static const char *const operation_name[] = {"a write with fsync", "a read", "a change of the catalog"};

/* In memory that both processes share. */
struct load {
	pid_t pid;
	uint64_t seed;
	atomic_int order, state;
	atomic_bool kept;
	_Atomic uint64_t ino, pages;
	_Atomic nsec_t from;  /* operations that end later count; 0: none yet */
	_Atomic nsec_t began; /* of the present operation; 0: there is none */
	_Atomic nsec_t longest;
	atomic_int doing, longest_was;
	char why[WHY_BYTES]; /* valid in LOAD_FAILED */
};

/* --- the child --- */

static off_t place_of(uint64_t page)
{
	return (off_t)(page % BLOCKS * BLOCK_STRIDE + page / BLOCKS * PAGE_BYTES);
}

static void fill(const struct load *l, uint64_t page, uint64_t out[PAGE_BYTES / 8])
{
	uint64_t x = l->seed ^ page << 32;

	for (unsigned i = 0; i < PAGE_BYTES / 8; i++) {
		x = x * UINT64_C(6364136223846793005) + 1;
		out[i] = x ^ x >> 32;
	}
}

static bool operate(struct load *l, int fd, enum operation what, uint64_t page)
{
	static _Alignas(PAGE_BYTES) uint64_t wanted[PAGE_BYTES / 8], found[PAGE_BYTES / 8];
	bool good;

	fill(l, page, wanted);
	errno = EIO; /* of a short one */
	if (what == WRITE)
		good = pwrite(fd, wanted, PAGE_BYTES, place_of(page)) == PAGE_BYTES && fsync(fd) == 0;
	else if (what == READ)
		good = pread(fd, found, PAGE_BYTES, place_of(page)) == PAGE_BYTES;
	else
		good = fsetxattr(fd, "user.distcloud.drill", &page, sizeof(page), 0) == 0;
	if (!good)
		return fail_into(l->why, "%s has failed: %s", operation_name[what], err_text(-errno));
	return what != READ || memcmp(wanted, found, PAGE_BYTES) == 0 ||
	       fail_into(l->why, "the page at byte %jd of /" LOAD_FILE " is not what was written and confirmed",
	                 (intmax_t)place_of(page));
}

static bool timed(struct load *l, int fd, enum operation what, uint64_t page)
{
	const nsec_t began = clock_boottime();
	nsec_t took;
	bool good;

	l->doing = what;
	l->began = began;
	good = operate(l, fd, what, page);
	took = clock_boottime() - began;
	if (l->from && took > l->longest) {
		l->longest_was = what;
		l->longest = took;
	}
	l->began = 0;
	return good;
}

static bool work(struct load *l, int fd)
{
	for (uint64_t n = 0; l->order == ORDER_WORK; usleep(PAUSE_US)) {
		if (n < PAGES_MAX && !timed(l, fd, WRITE, n))
			return false;
		l->pages = n = MIN(n + 1, PAGES_MAX);
		if (!timed(l, fd, READ, n / 2) || !timed(l, fd, CHANGE, n))
			return false;
		l->state = LOAD_WORKS;
	}
	for (uint64_t n = 0; l->order == ORDER_CHECK && n < l->pages; n++)
		if (!operate(l, fd, READ, n))
			return false;
	return true;
}

/* What has that name is left from a drill that died. */
static int make_file(struct load *l, int dir, const char *mount)
{
	struct statfs fs;
	struct stat st;
	int fd;

	if (dir < 0 || fstatfs(dir, &fs) < 0 || fs.f_type != FUSE_SUPER_MAGIC) {
		fail_into(l->why, "the datastore is not mounted on %s", mount);
		return -1;
	}
	(void)discard_at(dir, LOAD_FILE, 0);
	fd = openat(dir, LOAD_FILE, O_RDWR | O_CREAT | O_EXCL | O_DIRECT, 0600);
	if (fd < 0 || ftruncate(fd, (off_t)BLOCKS * BLOCK_STRIDE) < 0 || fstat(fd, &st) < 0) {
		fail_into(l->why, "%s/" LOAD_FILE " cannot be made: %s", mount, err_text(-errno));
		return -1;
	}
	l->ino = st.st_ino;
	return fd;
}

static _Noreturn void be_child(struct load *l, const char *mount, pid_t parent)
{
	char kept[64];
	int dir, fd;

	if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != parent)
		_exit(1);
	closefrom(STDIN_FILENO);
	dir = open(mount, O_RDONLY | O_DIRECTORY);
	fd = make_file(l, dir, mount);
	l->state = fd >= 0 && work(l, fd) ? LOAD_CHECKED : LOAD_FAILED;
	while (l->order < ORDER_REMOVE)
		usleep(PAUSE_US);
	snprintf(kept, sizeof(kept), LOAD_FILE_KEPT, l->seed);
	if (l->ino && l->order == ORDER_KEEP)
		l->kept = renameat(dir, LOAD_FILE, dir, kept) == 0 && fsync(dir) == 0;
	else if (l->ino && discard_at(dir, LOAD_FILE, 0) == 0)
		(void)fsync(dir);
	_exit(0);
}

/* --- the runner --- */

struct load *load_start(const char *mount, uint64_t seed)
{
	struct load *l = mmap(NULL, sizeof(*l), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	const pid_t parent = getpid();
	pid_t pid;

	CHECK(l != MAP_FAILED);
	l->seed = seed;
	pid = fork();
	if (pid == 0)
		be_child(l, mount, parent);
	l->pid = MAX(pid, 0);
	if (pid < 0) {
		fail_into(l->why, "its load cannot be started: %s", err_text(-errno));
		l->state = LOAD_FAILED;
	}
	return l;
}

void load_measure(struct load *l)
{
	l->from = clock_boottime();
}

void load_check(struct load *l)
{
	l->order = ORDER_CHECK;
}

static bool has_ended(struct load *l)
{
	if (l->pid && waitpid(l->pid, NULL, WNOHANG) != 0)
		l->pid = 0;
	return !l->pid;
}

void load_get(struct load *l, struct load_figures *out)
{
	const nsec_t now = clock_boottime(), began = l->began;
	const bool lasts = l->from && began && now - began > l->longest;

	if (has_ended(l) && l->state != LOAD_FAILED) {
		fail_into(l->why, "the process of its load was killed");
		l->state = LOAD_FAILED;
	}
	*out = (struct load_figures){.state = (enum load_state)l->state, .ino = l->ino, .pages = l->pages,
	                             .stall = lasts ? now - began : l->longest,
	                             .stalled = operation_name[lasts ? l->doing : l->longest_was]};
	if (out->state == LOAD_FAILED)
		memcpy(out->why, l->why, sizeof(out->why));
}

/* A process that waits for the mount may outlast even SIGKILL, so nobody waits for it. */
bool load_end(struct load *l, bool keep_file)
{
	bool kept;

	l->order = keep_file ? ORDER_KEEP : ORDER_REMOVE;
	for (unsigned i = 0; i < END_LOOKS && !has_ended(l); i++)
		usleep(PAUSE_US);
	if (l->pid)
		(void)kill(l->pid, SIGKILL);
	kept = l->kept;
	(void)munmap(l, sizeof(*l));
	return kept;
}
