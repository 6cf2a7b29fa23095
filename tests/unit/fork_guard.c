/* Criterion forks each test while another of its threads allocates, and the child calls malloc before its exec.
 * The address sanitizer of GCC 12 does not lock its allocator around a fork, so that child can inherit a lock
 * and wait for ever. Here a fork waits until no thread is in the allocator. */
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>

#ifdef __SANITIZE_ADDRESS__

/* The loader allocates before the sanitizer has its shadow memory. */
#define UNCHECKED __attribute__((no_sanitize("address", "undefined")))

void *__interceptor_malloc(size_t bytes);
void *__interceptor_calloc(size_t n, size_t bytes);
void *__interceptor_realloc(void *p, size_t bytes);
void __interceptor_free(void *p);

static pthread_rwlock_t forking = PTHREAD_RWLOCK_INITIALIZER;

/* False in the thread that forks, which has the lock already. */
static UNCHECKED bool enter(void)
{
	return pthread_rwlock_rdlock(&forking) == 0;
}

static UNCHECKED void *leave(bool entered, void *result)
{
	if (entered)
		pthread_rwlock_unlock(&forking);
	return result;
}

UNCHECKED void *malloc(size_t bytes)
{
	const bool entered = enter();

	return leave(entered, __interceptor_malloc(bytes));
}

UNCHECKED void *calloc(size_t n, size_t bytes)
{
	const bool entered = enter();

	return leave(entered, __interceptor_calloc(n, bytes));
}

UNCHECKED void *realloc(void *p, size_t bytes)
{
	const bool entered = enter();

	return leave(entered, __interceptor_realloc(p, bytes));
}

UNCHECKED void free(void *p)
{
	const bool entered = enter();

	__interceptor_free(p);
	leave(entered, NULL);
}

static void before_fork(void)
{
	pthread_rwlock_wrlock(&forking);
}

static void in_parent(void)
{
	pthread_rwlock_unlock(&forking);
}

/* The lock knows its owner by an id that the child does not have. */
static void in_child(void)
{
	forking = (pthread_rwlock_t)PTHREAD_RWLOCK_INITIALIZER;
}

static __attribute__((constructor)) void guard_forks(void)
{
	pthread_atfork(before_fork, in_parent, in_child);
}

#endif
