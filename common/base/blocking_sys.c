#include "common/base/blocking.h"

#include "common/base/mem.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

struct blocking {
	void (*run)(void *data);
	void *data;
	atomic_bool done;
	atomic_uint users; /* the owner and the thread */
};

void blocking_free(struct blocking *b)
{
	if (!b || atomic_fetch_sub(&b->users, 1) > 1)
		return;
	mem_free(b->data);
	mem_free(b);
}

static void *in_thread(void *arg)
{
	struct blocking *b = arg;

	b->run(b->data);
	atomic_store(&b->done, true);
	blocking_free(b);
	return NULL;
}

struct blocking *blocking_start(void (*run)(void *data), const void *data, size_t bytes)
{
	struct blocking *b = mem_new(sizeof(*b));
	sigset_t all, before;
	pthread_t thread;
	int rc;

	b->run = run;
	b->data = mem_dup(data, bytes);
	atomic_init(&b->users, 2);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	rc = pthread_create(&thread, NULL, in_thread, b);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (rc == 0) {
		pthread_detach(thread);
		return b;
	}
	mem_free(b->data);
	mem_free(b);
	return NULL;
}

const void *blocking_result(const struct blocking *b)
{
	return atomic_load(&b->done) ? b->data : NULL;
}
