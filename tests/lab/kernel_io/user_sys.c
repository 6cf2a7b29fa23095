#include "tests/lab/kernel_io/user.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/mem.h"
#include "common/base/random.h"

#define PAGE ((uint64_t)getpagesize())
#define FILE_BYTES_MAX ((uint64_t)1 << 46) /* a write from there on fails */

struct user {
	struct round *r;
	const struct plan *plan;
	struct io_log *log;
	const struct way *way;
	struct handle *h;
	struct random random;
	unsigned number;
	bool looks;  /* can only read */
	bool writes;
	uint64_t size;   /* as it was last seen */
	uint64_t mapped; /* bytes that a mapping covers */
	uint8_t *data;   /* HANDLE_DEPTH_MAX buffers of `room` bytes */
	size_t room;
	bool write_failed; /* since its last truncate */
};

static uint64_t below(struct user *u, uint64_t n)
{
	return n ? random_below(&u->random, n) : 0;
}

/* 1 ... max, small ones as often as large ones. */
static uint64_t some_length(struct user *u, uint64_t max)
{
	unsigned bits = 64 - (unsigned)__builtin_clzll(max);
	uint64_t top = (uint64_t)1 << (below(u, bits) + 1);

	uint64_t length = top / 2 + below(u, top / 2);

	return MIN(max, length);
}

static void trouble(struct user *u, const char *what, uint64_t off, uint64_t len, int64_t result)
{
	char *text = u->r->user[u->number].trouble;

	if (!text[0])
		snprintf(text, sizeof(u->r->user[0].trouble),
			 "%s of %" PRIu64 " bytes at %" PRIu64 " gave %" PRId64 " (%s)", what, len,
			 off, result, result < 0 ? strerror((int)-result) : "short");
}

/* --- the log --- */

static struct io_call *begin(struct user *u, enum io_type type, uint64_t off, uint64_t len)
{
	struct io_call *c = &u->log->call[u->log->calls];

	*c = (struct io_call){.type = (uint8_t)type,
			      .off = off,
			      .len = len,
			      .begun = monotonic_ns(),
			      .ended = IO_NEVER,
			      .result = -EINPROGRESS,
			      .first_run = u->log->runs};
	__atomic_store_n(&u->log->calls, u->log->calls + 1,
			 __ATOMIC_RELEASE); /* whoever kills us wants it */
	return c;
}

static io_id id_of(const struct user *u, const struct io_call *c)
{
	return io_id_of(u->number, (uint32_t)(c - u->log->call));
}

static void end(struct io_call *c, int64_t result)
{
	c->result = result;
	c->ended = monotonic_ns();
}

/* Once the log is full, what is read is not judged any more. */
static void keep(struct user *u, struct io_call *c, const void *data)
{
	int n = 0;

	c->first_run = u->log->runs;
	if (c->result > 0)
		n = io_keep(data, c->off, (size_t)c->result, u->log->run + u->log->runs,
			    USER_RUNS_MAX - u->log->runs);
	if (n < 0)
		u->log->runs = USER_RUNS_MAX;
	else
		u->log->runs += c->runs = (uint32_t)n;
}

/* --- claims --- */

static int *claim_of(struct user *u, uint64_t off)
{
	uint64_t chunk = MAX(ALIGN_UP(u->plan->span / (CLAIMS - 1), PAGE), PAGE);

	return &u->r->claim[MIN(off / chunk, CLAIMS - 1)];
}

static bool take(int *claim, bool alone)
{
	int now = __atomic_load_n(claim, __ATOMIC_ACQUIRE);

	do {
		if (now < 0 || (alone && now > 0))
			return false;
	} while (!__atomic_compare_exchange_n(claim, &now, alone ? -1 : now + 1, false,
					      __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE));
	return true;
}

static void give(int *claim, const int *last, bool alone)
{
	for (; claim <= last; claim++)
		__atomic_fetch_add(claim, alone ? 1 : -1, __ATOMIC_ACQ_REL);
}

static bool claim_range(struct user *u, uint64_t off, uint64_t len, bool alone)
{
	int *first = claim_of(u, off), *last = claim_of(u, off + len - 1);

	for (int *c = first; c <= last; c++) {
		if (!take(c, alone)) {
			give(first, c - 1, alone);
			return false;
		}
	}
	return true;
}

static void release_range(struct user *u, uint64_t off, uint64_t len, bool alone)
{
	give(claim_of(u, off), claim_of(u, off + len - 1), alone);
}

/* --- mappings --- */

static void ask_size(struct user *u)
{
	struct io_call *c = begin(u, IO_SIZE, 0, 0);
	struct stat st;
	int rc = fstat(handle_fd(u->h), &st);

	end(c, rc < 0 ? -errno : st.st_size);
	if (rc < 0)
		trouble(u, "fstat", 0, 0, c->result);
	else
		u->size = (uint64_t)st.st_size;
}

static void load(struct user *u, uint64_t off, uint64_t len)
{
	uint64_t stop;
	struct io_call *c;
	int rc;

	if (u->size == 0 || below(u, 1000) >= u->plan->unasked)
		ask_size(u);
	off = ALIGN_DOWN(off, IO_WORD);
	stop = ALIGN_DOWN(MIN(off + len + IO_WORD, MIN(u->size, u->mapped)), IO_WORD);
	if (off >= stop)
		return;
	c = begin(u, IO_LOAD, off, stop - off);
	rc = handle_load(u->h, off, u->data, stop - off);
	end(c, rc < 0 ? rc : (int64_t)c->len);
	keep(u, c, u->data);
}

/* The range is claimed. `between`, unless NULL, is called while the page is dirty. */
static void store_claimed(struct user *u, uint64_t off, uint64_t len, void (*between)(struct user *u))
{
	struct io_call *c;
	int rc;

	c = begin(u, IO_STORE, off, len);
	io_fill(u->data, off, len, id_of(u, c));
	rc = handle_store(u->h, off, u->data, len);
	if (between)
		between(u);
	if (rc == 0)
		rc = handle_msync(u->h, off, len);
	end(c, rc < 0 ? rc : (int64_t)len);
	if (rc < 0)
		trouble(u, "a store to the mapping", off, len, rc);
}

static void store(struct user *u, uint64_t off, uint64_t len)
{
	off = ALIGN_DOWN(off, IO_WORD);
	len = ALIGN_UP(len, IO_WORD);
	if (off + len > u->plan->kept || !claim_range(u, off, len, true))
		return;
	store_claimed(u, off, len, NULL);
	release_range(u, off, len, true);
}

/* --- calls --- */

static void read_some(struct user *u, uint64_t off, uint64_t len, unsigned n)
{
	struct handle_request r[HANDLE_DEPTH_MAX];
	struct io_call *c[HANDLE_DEPTH_MAX];

	for (unsigned i = 0; i < n; i++) {
		uint8_t *data = u->data + i * u->room + off % IO_WORD;

		c[i] = begin(u, IO_READ, off, len);
		r[i] = (struct handle_request){.data = data, .len = len, .off = off};
	}
	handle_run(u->h, r, n);
	for (unsigned i = 0; i < n; i++) {
		c[i]->begun = r[i].begun;
		c[i]->ended = r[i].ended;
		c[i]->result = r[i].result;
		if (r[i].result < 0)
			trouble(u, "a read", off, len, r[i].result);
		else if ((uint64_t)r[i].result < len)
			u->size = off + (uint64_t)r[i].result;
		keep(u, c[i], r[i].data);
	}
}

static void written(struct user *u, struct io_call *c, const struct handle_request *r)
{
	c->begun = r->begun;
	c->ended = r->ended;
	c->result = r->result;
	if (c->off >= FILE_BYTES_MAX && c->off != IO_NO_PLACE ? c->result != -EFBIG
							      : c->result != (int64_t)c->len)
		trouble(u, "a write", c->off, c->len, c->result);
}

static void write_some(struct user *u, uint64_t off, uint64_t len, unsigned n)
{
	struct handle_request r[HANDLE_DEPTH_MAX];
	struct io_call *c[HANDLE_DEPTH_MAX];

	if (!claim_range(u, off, len, false))
		return;
	for (unsigned i = 0; i < n; i++) {
		uint8_t *data = u->data + i * u->room + off % IO_WORD;

		c[i] = begin(u, IO_WRITE, off, len);
		io_fill(data, off, len, id_of(u, c[i]));
		r[i] = (struct handle_request){.write = true, .data = data, .len = len, .off = off};
	}
	handle_run(u->h, r, n);
	for (unsigned i = 0; i < n; i++)
		written(u, c[i], &r[i]);
	if (off < FILE_BYTES_MAX)
		u->size = MAX(u->size, off + len);
	release_range(u, off, len, false);
}

/* One call; what the kernel cuts it into has a number each. */
static void append(struct user *u, uint64_t len)
{
	struct handle_request r = {.write = true, .data = u->data, .len = len};
	struct io_call *first = NULL;
	unsigned parts = 0;

	for (uint64_t done = 0; done < len; parts++) {
		uint64_t part = MIN(len - done, IO_APPEND_BYTES_MAX);
		struct io_call *c = begin(u, IO_APPEND, IO_NO_PLACE, part);

		c->part = (uint8_t)parts;
		io_fill(u->data + done, 0, part, id_of(u, c));
		first = first ? first : c;
		done += part;
	}
	handle_run(u->h, &r, 1);
	if (r.result != (int64_t)len)
		trouble(u, "an append", 0, len, r.result);
	for (unsigned i = 0; i < parts; i++) {
		first[i].begun = r.begun;
		first[i].ended = r.ended;
		first[i].result = r.result < 0 ? r.result : (int64_t)first[i].len;
	}
}

static void cut_claimed(struct user *u)
{
	uint64_t more = below(u, u->plan->span),
		 to = u->plan->kept + ALIGN_DOWN(more, u->plan->unit);
	struct io_call *c = begin(u, IO_CUT, to, 0);
	int rc = ftruncate(handle_fd(u->h), (off_t)to);

	if (rc < 0 && errno == EINTR && u->write_failed) /* it was taken for the kernel's */
		rc = ftruncate(handle_fd(u->h), (off_t)to);
	u->write_failed = false;
	end(c, rc < 0 ? -errno : 0);
	if (rc < 0)
		trouble(u, "ftruncate", to, 0, c->result);
	u->size = to;
}

/* It may change the page at `kept`, to which mappings store unless the page begins there. */
static void cut(struct user *u)
{
	const uint64_t kept = u->plan->kept;

	if (kept % PAGE == 0) {
		cut_claimed(u);
	} else if (claim_range(u, kept, 1, false)) {
		cut_claimed(u);
		release_range(u, kept, 1, false);
	}
}

static void punch(struct user *u, uint64_t off, uint64_t len)
{
	struct io_call *c;
	int rc;

	if (!claim_range(u, off, len, false))
		return;
	c = begin(u, IO_PUNCH, off, len);
	rc = fallocate(handle_fd(u->h), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)off,
		       (off_t)len);
	end(c, rc < 0 ? -errno : 0);
	if (rc < 0)
		trouble(u, "punching a hole", off, len, c->result);
	release_range(u, off, len, false);
}

static void sync_file(struct user *u)
{
	struct io_call *c = begin(u, IO_SYNC, 0, 0);
	int rc = below(u, 2) ? fsync(handle_fd(u->h)) : fdatasync(handle_fd(u->h));

	end(c, rc < 0 ? -errno : 0);
	if (rc < 0)
		trouble(u, "fsync", 0, 0, c->result);
}

/* --- a mapping whose kernel may have an old size --- */

/* One word behind `kept`, in the same page. For the checker, to allocate up to its end first is part of the
 * write. */
static void write_word(struct user *u, bool allocates)
{
	const uint64_t kept = ALIGN_UP(u->plan->kept, IO_WORD);
	const uint64_t off = kept + IO_WORD * below(u, (ALIGN_UP(kept, PAGE) - kept) / IO_WORD);
	struct io_call *c = begin(u, IO_WRITE, off, IO_WORD);
	uint64_t word;
	ssize_t n = allocates ? fallocate(handle_fd(u->h), 0, (off_t)off, IO_WORD) : 0;

	io_fill(&word, off, IO_WORD, id_of(u, c));
	if (n == 0)
		n = pwrite(handle_fd(u->h), &word, IO_WORD, (off_t)off);
	end(c, n < 0 ? -errno : n);
	if (n != IO_WORD)
		trouble(u, "a write", off, IO_WORD, c->result);
	u->size = MAX(u->size, off + IO_WORD);
}

/* Each of these calls may give the kernel a new size. */
static void change_size(struct user *u)
{
	const int fd = handle_fd(u->h);
	const uint64_t how = below(u, 5);

	if (how < 2)
		write_word(u, how == 1);
	else if (how == 2)
		cut_claimed(u);
	else if ((how == 3 ? fchmod(fd, 0644) : futimens(fd, NULL)) < 0)
		trouble(u, "a change of attributes", 0, 0, -errno);
}

/* The page at `kept` is brought in by a fault, which asks for no size. Then comes a call that changes the size,
 * before a store or between the store and its msync. */
static void store_blindly(struct user *u)
{
	const uint64_t page = ALIGN_DOWN(u->plan->kept, PAGE), words = (u->plan->kept - page) / IO_WORD;
	const bool before = below(u, 2);
	uint64_t word;

	if (u->way->engine != ENGINE_MAPPING || words == 0 || !claim_range(u, page, 1, true))
		return;
	if (handle_load(u->h, page, &word, IO_WORD) < 0)
		trouble(u, "a load from the mapping", page, IO_WORD, -EFAULT);
	if (before)
		change_size(u);
	store_claimed(u, page + IO_WORD * below(u, words), IO_WORD, before ? NULL : change_size);
	release_range(u, page, 1, true);
}

/* --- choices --- */

static bool open_file(struct user *u)
{
	u->h = handle_open(u->r->user[u->number].path, u->way, u->mapped, u->looks);
	if (!u->h)
		trouble(u, "open", 0, 0, -errno);
	return u->h;
}

static void write_one(struct user *u, uint64_t off, uint64_t len)
{
	uint64_t unit = u->way->flags & O_DIRECT ? MAX(u->plan->unit, 512) : u->plan->unit;

	if (way_appends(u->way)) {
		if (u->size < 4 * u->plan->span + PAGE)
			append(u, ALIGN_UP(len, unit));
		else
			ask_size(u);
		return;
	}
	if (below(u, 1000) < u->plan->tail) /* a file that grows */
		off = u->size < u->plan->span ? u->size : 0;
	off = ALIGN_DOWN(off, unit);
	len = ALIGN_UP(len, unit);
	if (u->way->engine == ENGINE_MAPPING)
		store(u, off, len);
	else
		write_some(u, off, len, 1 + (unsigned)below(u, u->plan->depth));
}

static void read_one(struct user *u, uint64_t off, uint64_t len)
{
	if (below(u, 1000) < u->plan->tail) {
		off = u->size > len / 2 ? u->size - below(u, len) / 2 : 0;
		len += 64;
	}
	if (u->way->flags & O_DIRECT) {
		off = ALIGN_DOWN(off, 512u);
		len = ALIGN_UP(len, 512u);
	}
	if (u->way->engine == ENGINE_MAPPING)
		load(u, off, len);
	else
		read_some(u, off, len, 1 + (unsigned)below(u, u->plan->depth));
}

static enum act choose(struct user *u)
{
	uint64_t dice = below(u, 1000);
	unsigned act = 0;

	while (act < ACTS && dice >= u->plan->chance[act])
		dice -= u->plan->chance[act++];
	return act >= ACT_WRITE && !u->writes ? ACTS : act;
}

static void step(struct user *u)
{
	uint64_t off = below(u, u->plan->span), len = some_length(u, u->plan->length);

	switch (choose(u)) {
	case ACT_SYNC:
		sync_file(u);
		break;
	case ACT_ASK:
		ask_size(u);
		break;
	case ACT_REOPEN:
		handle_close(u->h);
		open_file(u);
		break;
	case ACT_WRITE:
		write_one(u, off, len);
		break;
	case ACT_CUT:
		cut(u);
		break;
	case ACT_PUNCH:
		punch(u, ALIGN_DOWN(off, u->plan->unit), ALIGN_UP(len, u->plan->unit));
		break;
	case ACT_FAIL:
		if (u->way->flags & O_DIRECT && !(way_appends(u->way))) {
			write_some(u, FILE_BYTES_MAX, 512, 1);
			u->write_failed = true;
		}
		break;
	case ACT_BLIND:
		store_blindly(u);
		break;
	case ACTS:
		read_one(u, off, len);
		break;
	}
}

static void start(struct user *u, struct round *r, unsigned number)
{
	*u = (struct user){.r = r,
			   .plan = &r->plan,
			   .log = &r->history.user[number],
			   .way = r->user[number].way,
			   .number = number};
	random_seed(&u->random, r->plan.seed * IO_USERS_MAX + number);
	u->looks = r->plan.lookers && u->log->site == 1;
	u->writes = below(u, 1000) < r->plan.writers && !way_reads_only(u->way) && !u->looks;
	u->mapped = ALIGN_UP(8 * r->plan.span + r->plan.kept + r->plan.length, PAGE);
	u->room = (size_t)ALIGN_UP(r->plan.length + 3 * PAGE, PAGE);
	u->data = mmap(NULL, u->room * HANDLE_DEPTH_MAX, PROT_READ | PROT_WRITE,
		       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	CHECK(u->data != MAP_FAILED);
}

static bool log_is_full(const struct user *u)
{
	return u->log->calls + 32 > USER_CALLS_MAX || u->log->runs == USER_RUNS_MAX;
}

void user_run(struct round *r, unsigned number)
{
	struct user u;

	start(&u, r, number);
	if (!open_file(&u))
		return;
	while (monotonic_ns() < r->plan.ends && !log_is_full(&u) && !r->user[number].trouble[0]) {
		step(&u);
		if (r->plan.pause)
			usleep((useconds_t)below(&u, 2 * r->plan.pause));
	}
	if (u.h)
		handle_close(u.h);
}

void user_read_all(struct round *r, unsigned number)
{
	struct user u;

	start(&u, r, number);
	if (!open_file(&u))
		return;
	ask_size(&u);
	for (uint64_t off = 0, end_of = u.size, step_bytes = ALIGN_UP(r->plan.length, PAGE);
	     off <= end_of && !log_is_full(&u); off += step_bytes) {
		if (u.way->engine == ENGINE_MAPPING)
			load(&u, off, step_bytes - IO_WORD);
		else
			read_some(&u, off, step_bytes, 1);
	}
	handle_close(u.h);
}
