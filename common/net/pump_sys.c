/* Each thread has one mutex for all that it shares with the owner. It is never held while bytes are copied,
 * encrypted or passed to the kernel. A mailbox would not do: pump_stop() has to wait for the thread. */
#include "common/net/pump_sys.h"

#include "common/base/mem.h"

#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define RING_BYTES ((size_t)512 << 10) /* decrypted ahead */
#define PIECES_MAX 64

struct pump_thread {
	struct pumps *all;
	pthread_t id;
	int bell;                  /* an eventfd */
	unsigned pumps;            /* the owner's count of the slots in use */

	pthread_mutex_t lock;
	pthread_cond_t stepped;
	struct pump *slot[PUMPS_PER_THREAD];
	const struct pump *at;     /* the one that it works on */
	bool called;               /* there is something new since its round began */
	bool sleeps, ends;
};

struct pumps {
	void (*wake)(void *ctx);
	void *ctx;
	unsigned most, started;
	struct pump_thread thread[PUMP_THREADS_MAX];
};

struct pump {
	struct pump_config config;
	struct pump_thread *thread;
	unsigned slot;
	uint8_t *ring;             /* NULL: it does not read */

	/* Under the thread's lock. */
	struct tx given;
	struct pump_news news;
	size_t head, len;          /* the part of the ring that waits for the owner */
	size_t needed;             /* there, before the owner is woken */
	bool awaited;
	bool failed;               /* TLS has */

	/* The thread's. */
	struct tx plain;
	bool blocked;              /* the socket takes no more */
	bool undecrypted;          /* the link may have more */
};

struct step {
	short ready;               /* what poll() has said */
	uint8_t *to;
	size_t room, decrypted;
	struct pump_news news;
	bool failed;
};

/* --- on a thread --- */

static struct tx *wire_of(struct pump *p)
{
	return p->config.link ? p->config.wire : &p->plain;
}

static void receive(struct pump *p, struct step *s)
{
	size_t space;
	uint8_t *to;
	ssize_t n;

	tls_space(p->config.link, &to, &space);
	n = recv(p->config.fd, to, space, MSG_DONTWAIT);
	if (n <= 0) {
		s->news.ended = n == 0 || (errno != EAGAIN && errno != EINTR);
		return;
	}
	tls_filled(p->config.link, (size_t)n);
	s->news.received = (uint64_t)n;
	p->undecrypted = true;
}

static void decrypt(struct pump *p, struct step *s)
{
	while (p->undecrypted && s->decrypted < s->room) {
		const int got = tls_read(p->config.link, s->to + s->decrypted, s->room - s->decrypted);

		p->undecrypted = got > 0;
		s->failed = got < 0;
		s->decrypted += (size_t)MAX(got, 0);
	}
}

static void transmit(struct pump *p, struct step *s)
{
	struct tx *wire = wire_of(p);
	struct iovec iov[PIECES_MAX];
	const struct msghdr m = {.msg_iov = iov, .msg_iovlen = tx_seal(wire, PIECES_MAX)};
	size_t total = 0;
	ssize_t n;

	for (unsigned i = 0; i < m.msg_iovlen; i++) {
		iov[i] = (struct iovec){(void *)(uintptr_t)tx_piece(wire, i)->p, tx_piece(wire, i)->len};
		total += iov[i].iov_len;
	}
	n = sendmsg(p->config.fd, &m, MSG_DONTWAIT | MSG_NOSIGNAL);
	p->blocked = n < 0 || (size_t)n < total;
	if (n < 0) {
		s->news.ended = errno != EAGAIN && errno != EINTR;
		return;
	}
	tx_consume(wire, (size_t)n);
	s->news.written = (uint64_t)n;
}

/* Little at a time, so that the thread's other pumps have their turns. */
static void work(struct pump *p, struct step *s)
{
	const struct pump_config *c = &p->config;
	const uint64_t before = p->plain.bytes;

	if (s->ready & ~POLLIN)
		p->blocked = false;
	if (c->link && !p->undecrypted && s->ready & ~POLLOUT)
		receive(p, s);
	decrypt(p, s);
	if (c->link && !s->failed)
		s->failed = records_encrypt(c->link, &p->plain, c->wire, c->rekey_bytes) < 0;
	if (!s->failed && !s->news.ended && !p->blocked && wire_of(p)->bytes > 0)
		transmit(p, s);
	s->news.taken = before - p->plain.bytes;
}

static void begin_step(struct pump *p, struct step *s)
{
	for (unsigned i = 0; i < p->given.n; i++)
		tx_add_borrowed(&p->plain, tx_piece(&p->given, i));
	tx_consume(&p->given, (size_t)p->given.bytes);
	if (!p->ring)
		return;
	if (p->len == 0)
		p->head = 0; /* that part is in the processor's cache */
	const size_t end = (p->head + p->len) % RING_BYTES;

	s->to = p->ring + end;
	s->room = MIN(RING_BYTES - p->len, RING_BYTES - end);
}

/* True if the owner has to be woken. */
static bool end_step(struct pump *p, const struct step *s)
{
	const bool awaited = p->awaited && s->news.taken + s->news.written > 0;

	p->len += s->decrypted;
	p->failed = s->failed;
	p->awaited &= !awaited;
	p->news.taken += s->news.taken;
	p->news.written += s->news.written;
	p->news.received += s->news.received;
	p->news.unwritten = p->config.link ? p->config.wire->bytes : 0;
	p->news.ended = s->news.ended || s->failed;
	return awaited || (s->decrypted > 0 && p->len >= p->needed) || p->news.ended;
}

/* Notes what the pump waits for. True if it can go on without waiting. */
static bool plan(struct pump *p, struct pollfd *watch)
{
	if (p->news.ended)
		return false;
	watch->events = (short)((p->ring && !p->undecrypted ? POLLIN : 0) | (p->blocked ? POLLOUT : 0));
	watch->fd = watch->events ? p->config.fd : -1;
	return (p->undecrypted && p->len < RING_BYTES) ||
	       (!p->blocked && p->plain.bytes + wire_of(p)->bytes > 0);
}

/* With the lock, which it gives up meanwhile. `watch` may still be that of an earlier pump in this slot, which
 * costs a call in vain. Returns as plan(). */
static bool serve(struct pump_thread *t, struct pump *p, struct pollfd *watch)
{
	struct step s = {.ready = watch->revents};
	bool tell, more;

	*watch = (struct pollfd){.fd = -1};
	if (!p || p->news.ended)
		return false;
	begin_step(p, &s);
	t->at = p;
	pthread_mutex_unlock(&t->lock);
	work(p, &s);
	pthread_mutex_lock(&t->lock);
	t->at = NULL;
	tell = end_step(p, &s);
	more = plan(p, watch);
	pthread_cond_signal(&t->stepped);
	if (tell) {
		pthread_mutex_unlock(&t->lock);
		t->all->wake(t->all->ctx);
		pthread_mutex_lock(&t->lock);
	}
	return more;
}

static void *run(void *arg)
{
	struct pump_thread *t = arg;
	struct pollfd watch[1 + PUMPS_PER_THREAD] = {{.fd = t->bell, .events = POLLIN}};
	eventfd_t rung;

	pthread_mutex_lock(&t->lock);
	while (!t->ends) {
		bool more = false;
		nfds_t n = 1;

		t->sleeps = t->called = false;
		for (unsigned i = 0; i < PUMPS_PER_THREAD; i++) {
			more |= serve(t, t->slot[i], &watch[1 + i]);
			n = watch[1 + i].fd < 0 ? n : i + 2;
		}
		more |= t->called;
		t->sleeps = !more;
		pthread_mutex_unlock(&t->lock);
		if (poll(watch, n, more ? 0 : -1) > 0 && watch[0].revents)
			(void)eventfd_read(t->bell, &rung);
		pthread_mutex_lock(&t->lock);
	}
	pthread_mutex_unlock(&t->lock);
	return NULL;
}

/* --- the threads --- */

static void unlock_and_call(struct pump_thread *t)
{
	const bool sleeps = t->sleeps;

	t->called = true;
	t->sleeps = false;
	pthread_mutex_unlock(&t->lock);
	if (sleeps)
		(void)eventfd_write(t->bell, 1);
}

unsigned pumps_threads_wanted(void)
{
	cpu_set_t usable;

	if (sched_getaffinity(0, sizeof(usable), &usable) < 0) /* there are more than the set holds */
		return PUMP_THREADS_MAX;
	return MIN((unsigned)CPU_COUNT(&usable) - 1, PUMP_THREADS_MAX);
}

struct pumps *pumps_new(unsigned threads, void (*wake)(void *ctx), void *ctx)
{
	struct pumps *all = mem_new(sizeof(*all));

	all->wake = wake;
	all->ctx = ctx;
	all->most = MIN(threads, PUMP_THREADS_MAX);
	return all;
}

void pumps_free(struct pumps *all)
{
	for (struct pump_thread *t = all->thread; t < all->thread + all->started; t++) {
		CHECK(t->pumps == 0);
		pthread_mutex_lock(&t->lock);
		t->ends = true;
		unlock_and_call(t);
		pthread_join(t->id, NULL);
		close(t->bell);
	}
	mem_free(all);
}

/* NULL: the system has no thread or descriptor for it. */
static struct pump_thread *start_thread(struct pumps *all)
{
	struct pump_thread *t = &all->thread[all->started];
	sigset_t every, before;
	int rc;

	*t = (struct pump_thread){.all = all, .bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
	                          .lock = PTHREAD_MUTEX_INITIALIZER, .stepped = PTHREAD_COND_INITIALIZER};
	if (t->bell < 0)
		return NULL;
	sigfillset(&every);
	pthread_sigmask(SIG_SETMASK, &every, &before);
	rc = pthread_create(&t->id, NULL, run, t);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (rc != 0) {
		close(t->bell);
		return NULL;
	}
	(void)pthread_setname_np(t->id, "net");
	all->started++;
	return t;
}

static struct pump_thread *least_used(struct pumps *all)
{
	struct pump_thread *best = NULL, *added;

	for (struct pump_thread *t = all->thread; t < all->thread + all->started; t++)
		if (t->pumps < (best ? best->pumps : PUMPS_PER_THREAD))
			best = t;
	if ((!best || best->pumps > 0) && all->started < all->most && (added = start_thread(all)))
		return added;
	return best;
}

/* --- for the owner --- */

struct pump *pump_start(struct pumps *all, const struct pump_config *c)
{
	struct pump_thread *t = least_used(all);
	struct pump *p;

	if (!t)
		return NULL;
	p = mem_new(sizeof(*p));
	*p = (struct pump){.config = *c, .thread = t, .undecrypted = c->link != NULL};
	p->ring = c->link ? mem_new(RING_BYTES) : NULL;
	p->news.unwritten = c->link ? c->wire->bytes : 0;
	tx_init(&p->given);
	tx_init(&p->plain);
	t->pumps++;
	pthread_mutex_lock(&t->lock);
	while (t->slot[p->slot])
		p->slot++;
	t->slot[p->slot] = p;
	unlock_and_call(t);
	return p;
}

/* The thread is called since its poll() keeps the socket open. */
void pump_stop(struct pump *p)
{
	struct pump_thread *t = p->thread;

	t->pumps--;
	pthread_mutex_lock(&t->lock);
	t->slot[p->slot] = NULL;
	while (t->at == p)
		pthread_cond_wait(&t->stepped, &t->lock);
	unlock_and_call(t);
}

void pump_free(struct pump *p)
{
	tx_fini(&p->given);
	tx_fini(&p->plain);
	mem_free(p->ring);
	mem_free(p);
}

void pump_give(struct pump *p, const struct tx *from, unsigned first)
{
	if (first == from->n)
		return;
	pthread_mutex_lock(&p->thread->lock);
	for (unsigned i = first; i < from->n; i++)
		tx_add_borrowed(&p->given, tx_piece(from, i));
	unlock_and_call(p->thread);
}

void pump_get_news(struct pump *p, bool waits, struct pump_news *out)
{
	pthread_mutex_lock(&p->thread->lock);
	*out = p->news;
	p->news.taken = p->news.written = p->news.received = 0;
	p->awaited = waits;
	pthread_mutex_unlock(&p->thread->lock);
}

int pump_read(struct pump *p, uint8_t *to, size_t len, size_t needed)
{
	struct pump_thread *t = p->thread;
	size_t head;
	bool failed, was_full;

	pthread_mutex_lock(&t->lock);
	head = p->head;
	failed = p->failed;
	len = MIN(len, MIN(p->len, RING_BYTES - head));
	p->needed = len == 0 ? MIN(needed, RING_BYTES / 4) : 0;
	pthread_mutex_unlock(&t->lock);
	if (len == 0)
		return failed ? -EPROTO : 0;
	memcpy(to, p->ring + head, len);
	pthread_mutex_lock(&t->lock);
	was_full = p->len == RING_BYTES;
	p->head = (head + len) % RING_BYTES;
	p->len -= len;
	if (was_full)
		unlock_and_call(t);
	else
		pthread_mutex_unlock(&t->lock);
	return (int)len;
}
